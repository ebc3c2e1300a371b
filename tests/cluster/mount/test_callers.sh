# shellcheck shell=bash
# Mounts whose dfuse cannot see its callers, because it has a PID namespace of its own, or may not trace them.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests hidden_callers_succeed untraced_callers_are_safe hidden_callers_are_safe
full_tests hidden_caller_is_interrupted hidden_caller_is_fenced

setup() { qs --ranks 1 --size 1GiB --no-copy; }

mount_hidden() { # mount_hidden NAME [OPTION...]: sets $pid
	unshare --pid --fork true || skip "this machine does not allow PID namespaces"
	mkdir "$1"
	unshare --pid --fork dfuse -f -m "$work/$1" --pool tank --cont home "${@:2}" &
	pid=$!
	eventually mountpoint -q "$1"
}

hidden_callers_succeed() {
	local case
	mount_hidden plain
	for case in renames replaced fifo stat_after_lookup; do python3 "$helpers/programs/callers.py" $case "$work/plain" "$mnt"; done
	LD_PRELOAD=$prefix/lib64/libpil4dfs.so cp -r "$helpers/programs" plain/copy
	diff -r "$helpers/programs" "$mnt/copy"
	fusermount3 -u plain
	wait "$pid"
}

uninspected() { # uninspected MOUNT CASE...
	local case
	for case in "${@:2}" mapping_remedies shrunk_mapping claim_remedies; do
		python3 "$helpers/programs/uninspected.py" "$case" "$work/$1" "$mnt"
	done
}
maps_direct_files() { kernel_is_at_least 6.6; }

untraced_callers_are_safe() {
	maps_direct_files || skip "before Linux 6.6, all descriptors that can read are cached"
	gcc -shared -fPIC -o untraced.so "$helpers/programs/untraced.c"
	LD_PRELOAD=$work/untraced.so start-dfuse.sh -m "$work/untraced" --pool tank --cont home
	uninspected untraced untraced
	unmount "$work/untraced"
}

hidden_callers_are_safe() {
	maps_direct_files || skip "before Linux 6.6, all descriptors that can read are cached"
	need_users
	mount_hidden pod --multi-user
	uninspected pod hidden
	install -d -m 2770 -o "$user1" -g 4242 pod/shared
	setpriv --reuid "$user1" --regid "$user1" --groups 4242 setfacl -m u:4243:r pod/shared
	test -g "$mnt/shared"
	fusermount3 -u pod
	wait "$pid"
}

hidden_caller_is_interrupted() { # only the one that gets a signal
	local patient
	mount_hidden hard --hard
	mkdir hard/a hard/b
	signal_engines STOP
	mkdir hard/a/new &
	patient=$!
	not timeout 1 mkdir hard/b/new
	kill -0 $patient
	signal_engines CONT
	wait $patient
	fusermount3 -u hard
	wait "$pid"
}

hidden_caller_is_fenced() {
	local agent
	mkdir agent
	sed -E "s|^runtime_dir:.*|runtime_dir: $work/agent|; /^(log_file|telemetry)/d" sys/etc/daos_agent.yml >agent.yml
	daos_agent -o agent.yml &
	agent=$!
	eventually test -S agent/daos_agent.sock
	mount_hidden away --agent-dir="$work/agent"
	exec 9>away/lock
	flock 9
	kill -STOP $agent
	flock "$mnt/lock" sh -c "echo newer >$mnt/journal" 9>&-
	kill -CONT $agent
	not sh -c 'echo late >away/journal'
	not rm away/journal
	[ "$(cat "$mnt/journal")" = newer ]
	exec 9>&-
	eventually rm away/journal
	fusermount3 -u away
	wait "$pid"
}
