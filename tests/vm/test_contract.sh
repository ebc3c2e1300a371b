# shellcheck shell=bash
# The models of tests/cluster/contract on Debian's own kernel, which cannot map a direct file as shared. It preempts threads anywhere.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

host_tests contract_on_debian_kernel faults_on_debian_kernel

setup() {
	"${root:?}/tests/cluster/contract/concurrent/build.sh" "${image:?}"
	cp -r "$root"/tests/cluster/{shape.sh,contract} "$image"
	kernel_options=preempt=full power_on
	guest system_start
}
system_start() {
	mount -t debugfs debugfs /sys/kernel/debug
	grep -F '(full)' /sys/kernel/debug/sched/preempt
	load fuse
	configure ofi+tcp lo 1 /tmp/engine0
	daemons_start
	dmg storage format
	dmg pool create --scm-size=256MiB --nvme-size=1GiB tank
	daos container create --type=POSIX tank model
}
model() {
	uname -r
	bash /build/vm/contract/concurrent/run.sh /build/vm /tmp /etc/daos/daos_agent.yml tank model --nodes=2 "$@"
}

# Each pass is one round of every scenario. The host counts the time, because the guest's clock runs slower.
contract_on_debian_kernel() {
	local seed=${DAOS_TEST_SEED:-1} end=$((SECONDS + ${DAOS_TEST_SECONDS:-0}))
	while :; do
		guest model --seed="$seed" --delay=$((seed % 2 ? 0 : 5)) "${DAOS_TEST_MODEL:-}"
		guest model --seed="$seed" --pid-namespace truncate rewrite emptied
		[ $SECONDS -lt $end ] || break
		seed=$((seed + 1))
	done
}

ranks_start() {
	daos-local start --dir /tmp/sys --no-mount --insecure --port 12001 --ranks 3 --size 1GiB
	command dmg -o /tmp/sys/etc/daos_control.yml pool set-prop tank self_heal:exclude
}
round() { # round SEED: without histories, because their reference needs extended attributes, which this kernel's tmpfs lacks
	export DAOS_AGENT_DRPC_DIR=/tmp/sys/run/agent CONTRACT_BEFORE_6_6=1 CONTRACT_CONTAINER=tank/round$1
	daos container create --type=POSIX --properties=rd_fac:1 tank "round$1"
	PYTHONPATH=$(echo /prefix/lib64/python3*/site-packages) python3 -B /build/vm/contract/main.py tank "round$1" --prefix /prefix \
		--system /tmp/sys --scratch "/tmp/round$1" --seed "$1" --histories 0 --jobs 0 --races data size appends counter pairs copies \
		--faults killed_writers missed_restart
	daos container destroy --force tank "round$1"
}

# The other model: a read-only user and a hidden one in each round, and in turns killed writers and a restart of all engines.
faults_on_debian_kernel() {
	local seed=${DAOS_TEST_SEED:-1} end=$((SECONDS + ${DAOS_TEST_SECONDS:-0}))
	guest ranks_start
	while :; do
		guest round "$seed"
		guest round $((seed + 1))
		[ $SECONDS -lt $end ] || break
		seed=$((seed + 2))
	done
}
