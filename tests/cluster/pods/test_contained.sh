# shellcheck shell=bash
# The agent and dfuse in containers.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests agent_container_replaced dfuse_within_cgroup

contained_agent() { # contained_agent [SETTING]: with a new /dev/shm
	{ grep -vE '^(log_file|runtime_dir)' "$work/sys/etc/daos_agent.yml" && echo "${1:-}"; } >agent.yml
	# shellcheck disable=SC2016
	unshare --mount sh -c 'umount -ql node; mount -t tmpfs tmpfs /dev/shm && exec daos_agent -o agent.yml -s "$0"' "$work/volume" 9>&- &
	agent=$!
	eventually env DAOS_AGENT_DRPC_DIR="$work/volume" daos pool query tank
}

agent_container_replaced() {
	local signal node
	mkdir volume node elsewhere
	mount -t tmpfs tmpfs volume
	contained_agent
	node=$(readlink volume/daos_agent.*/node)
	dfuse --agent-dir "$work/volume" -m node --pool tank --cont home
	exec 9>node/db
	flock 9
	for signal in TERM KILL; do
		kill -$signal "$agent"
		wait "$agent" || true
		contained_agent
		[ "$(readlink volume/daos_agent.*/node)" = "$node" ]
	done
	not flock -w 15 "$mnt/db" true 9>&- # longer than a node may be silent
	echo kept >&9
	exec 9>&-
	unmount node
	kill "$agent"
	wait "$agent"
	contained_agent "handles_dir: $work/elsewhere"
	test -L elsewhere/daos_agent.*/node
	sed -i 's|/elsewhere|/absent|' agent.yml
	fails_with "handles_dir $work/absent" daos_agent -o agent.yml -s "$work/second"
	kill "$agent"
	wait "$agent"
	umount volume
}

dfuse_within_cgroup() { # more names and small files than fit; their reader is outside of the group
	local kernel
	group=/sys/fs/cgroup/memory$(sed -n 's/^[0-9]*:memory://p' /proc/self/cgroup)/daos-test-$$
	mkdir "$group" || skip "it needs the memory controller of cgroup v1"
	trap 'fusermount3 -uqz small || true; eventually rmdir "$group"' EXIT
	echo 48M >"$group/memory.limit_in_bytes"
	mkdir small
	daos container create --type=POSIX tank many
	for kernel in "" 6.17; do
		(echo 0 >"$group/cgroup.procs" && DAOS_TEST_KERNEL=$kernel dfuse --no-keeper --write-behind=all -m small --pool tank --cont many)
		python3 -c 'import os
for d in range(36):
    os.makedirs(f"small/{d}", exist_ok=True)
    for name in (f"small/{d}/{n}" for n in range(1000)):
        if not os.path.exists(name):
            with open(name, "w") as file:
                file.write(name)
        assert os.stat(name).st_size == len(name)'
		unmount small
	done
	grep -x 'oom_kill 0' "$group/memory.oom_control"
}
