# shellcheck shell=bash
# The concurrent model of docs/use/consistency.md. Its programs are in contract/concurrent/.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests contract_concurrent
full_tests concurrent_on_local_files concurrent_with_delays concurrent_on_older_kernels concurrent_with_libraries concurrent_with_takeovers \
	concurrent_with_hidden_callers concurrent_on_cached_files concurrent_with_remedies
long_tests concurrent_at_length

setup() {
	qs --ranks 3 --size 2GiB --no-copy
	eventually has_replicas 3
	no_rebuilds
	"$helpers/contract/concurrent/build.sh" "$work"
}

check_concurrent() { # check_concurrent CONTAINER OPTION...: the runner keeps sys/log after a failure
	daos container create --type=POSIX --properties=rd_fac:1 tank "$1"
	"$helpers/contract/concurrent/run.sh" "$work" "$work/sys/log/$1" "$work/sys/etc/daos_agent.yml" tank "$1" \
		--seed="${DAOS_TEST_SEED:-1}" "${@:2}"
	daos container destroy --force tank "$1"
}

contract_concurrent() {
	check_concurrent concurrent --rest=0
	check_concurrent cached --rest=0 --kernel=6.1 rewrite emptied parted cut_appends
}

concurrent_on_cached_files() { check_concurrent rested --calls=30000 --rest=100 -names -contested; }

concurrent_on_local_files() { # the control: the model demands nothing that a local file system does not give
	mkdir -p local/witness
	ln -s witness local/node0
	ln -s witness local/node1
	MODEL_LOCAL=1 MODEL_NODES=2 MODEL_PROCESSES=4 MODEL_CALLS=100000 ./model "$work/local"
}

concurrent_with_delays() { check_concurrent delays --calls=40000 --delay=5; }

concurrent_on_older_kernels() {
	check_concurrent linux_6_1 --calls=30000 --kernel=6.1 --delay=2
	check_concurrent linux_5_14 --calls=30000 --kernel=5.14
}

concurrent_with_libraries() { check_concurrent libraries --calls=30000 --libraries; }

concurrent_with_takeovers() {
	check_concurrent takeovers --replace --crash --rest=0
	check_concurrent older_takeovers --replace --crash --rest=0 --kernel=6.1 records modes append truncate locked
}

concurrent_with_hidden_callers() {
	unshare --pid --fork true || skip "this machine does not allow PID namespaces"
	check_concurrent hidden --calls=12000 --rest=50 --pid-namespace records modes locked truncate rewrite emptied sendfile parted cut_appends names contested
	check_concurrent hidden_6_1 --calls=8000 --rest=0 --pid-namespace --kernel=6.1 locked truncate rewrite emptied
	check_concurrent passed --calls=12000 --rest=50 --passed-mount modes locked truncate rewrite emptied sendfile parted cut_appends append
}

concurrent_with_remedies() { # the manual's options help also where dfuse knows nothing of its callers
	unshare --pid --fork true || skip "this machine does not allow PID namespaces"
	check_concurrent uncached --calls=9000 --rest=0 --passed-mount --kernel=6.1 --dfuse-option=--disable-caching truncate rewrite emptied
	check_concurrent parallel --calls=6000 --rest=100 --pid-namespace --dfuse-option=--parallel-writes records modes
}

concurrent_at_length() {
	check_concurrent long --calls=200000 --delay=2 --libraries --replace --crash
	check_concurrent long_6_1 --calls=200000 --delay=2 --kernel=6.1
	check_concurrent preempted --calls=200000 --preempt --rest=0 --kernel=5.14 modes truncate
}
