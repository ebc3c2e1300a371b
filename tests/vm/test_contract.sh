# shellcheck shell=bash
# The concurrent model of tests/cluster/contract on Debian's own kernel, which cannot map a direct file as shared.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

host_tests contract_on_debian_kernel

setup() {
	local model=${root:?}/tests/cluster/contract/concurrent
	"$model/build.sh" "${image:?}"
	cp "$model/run.sh" "$image/model.sh"
	power_on
	guest system_start
}
system_start() {
	load fuse
	configure ofi+tcp lo 1 /tmp/engine0
	daemons_start
	dmg storage format
	dmg pool create --scm-size=256MiB --nvme-size=1GiB tank
	daos container create --type=POSIX tank model
}
model() {
	uname -r
	bash /build/vm/model.sh /build/vm /tmp /etc/daos/daos_agent.yml tank model --nodes=2 "$@"
}

# Each pass is one round of every scenario. The host counts the time, because the guest's clock runs slower.
contract_on_debian_kernel() {
	local seed=${DAOS_TEST_SEED:-1} end=$((SECONDS + ${DAOS_TEST_SECONDS:-0}))
	while :; do
		guest model --seed="$seed" --delay=$((seed % 2 ? 0 : 5)) -append_plus "${DAOS_TEST_MODEL:-}"
		guest model --seed="$seed" --dfuse-option=--atomic-append append_plus
		[ $SECONDS -lt $end ] || break
		seed=$((seed + 1))
	done
}
