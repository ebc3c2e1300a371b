# shellcheck shell=bash
# Mounts whose dfuse cannot see its callers, because it has a PID namespace of its own, or may not trace them.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests held_directories_move_on spliced_page_keeps_its_bytes bad_pointer_cuts_nothing
full_tests truncation_ends_split_write refusal_is_remembered
full_tests split_calls_of_unknown_callers split_calls_outlast_crashes passed_mount_seeks_to_the_end
full_tests full_quota_cuts_nothing unappended_writes_keep_their_offset
full_tests hidden_callers_succeed untraced_callers_are_safe hidden_callers_are_safe passed_mount_is_safe
full_tests remedies_bring_the_cache_back hidden_caller_keeps_setgid hidden_caller_reads_snapshots
full_tests hidden_caller_is_interrupted hidden_caller_is_fenced former_holder_changes_nothing
full_tests protected_links_are_renamed mkdir_meets_moved_directory opens_outlast_renames

setup() { qs --ranks 1 --size 1GiB --no-copy; }

mount_hidden() { # mount_hidden NAME [OPTION...]: sets $pid
	unshare --pid --fork true || skip "this machine does not allow PID namespaces"
	mkdir "$1"
	unshare --pid --fork dfuse -f -m "$work/$1" --pool tank --cont "${container:-home}" "${@:2}" &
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

hidden_caller_reads_snapshots() { # a supplementary group admits it, as fsGroup does in a pod
	local member=(setpriv --reuid 1234 --regid 1234 --groups 5000)
	mkdir -p "$mnt"/{team,opened}/sub
	echo old | tee "$mnt"/{team,opened}/sub/file
	chgrp 5000 "$mnt/team"
	chmod 2770 "$mnt"/{team,opened}
	daos container create-snap tank home --snap=before
	chgrp 5000 "$mnt/opened"
	mount_hidden groups --multi-user
	says old "${member[@]}" cat groups/team/sub/.snapshots/before/file
	fails_with "Permission denied" "${member[@]}" cat groups/opened/sub/.snapshots/before/file
	fusermount3 -u groups
	wait "$pid"
	daos container destroy-snap tank home --snap=before
}

mount_untraced() { # mount_untraced NAME [OPTION...]: sets $pid
	[ -e untraced.so ] || gcc -shared -fPIC -o untraced.so "$helpers/programs/untraced.c"
	mkdir "$1"
	LD_PRELOAD=$work/untraced.so dfuse -f -m "$work/$1" --pool tank --cont "${container:-home}" "${@:2}" &
	pid=$!
	eventually mountpoint -q "$1"
}
mount_passed() { # mount_passed NAME [OPTION...]: as Apptainer does it; sets $pid
	mkdir "$1"
	{
		mount -i -t fuse -o fd=7,rootmode=40000,user_id=0,group_id=0 "$1" "$1"
		dfuse --pool tank --cont "${container:-home}" /dev/fd/7 -f "${@:2}" &
	} 7<>/dev/fuse
	pid=$!
}

refusal_is_remembered() { # for the rest of a minute
	local i began=$SECONDS
	: >refusals
	REFUSALS=$work/refusals mount_untraced refused
	for i in $(seq 50); do echo "$i" >>refused/log; done
	[ -s refusals ]
	[ "$(wc -l <refusals)" -le $((2 + (SECONDS - began) / 60)) ]
	mount_end refused
}

unappended_writes_keep_their_offset() {
	need_kernel 6.9
	start-dfuse.sh -m "$work/other" --pool tank --cont home
	python3 "$helpers/programs/no_append.py" traced "$mnt" other
	mount_passed passed
	python3 "$helpers/programs/no_append.py" passed passed other
	mount_end passed
	unmount "$work/other"
}

split_calls() { # split_calls MOUNT CASE...
	local case
	[ -e /proc/sys/vm/unprivileged_userfaultfd ] || skip "this kernel has no userfaultfd"
	for case in "${@:2}"; do python3 "$helpers/programs/split_calls.py" "$case" "$work/$1" "$mnt"; done
}
truncation_ends_split_write() {
	DAOS_TEST_KERNEL=6.5 start-dfuse.sh -m "$work/split" --pool tank --cont home
	CACHES_WRITES=1 split_calls split truncations separate_calls
	unmount "$work/split"
}
split_calls_of_unknown_callers() {
	local setting
	for setting in untraced hidden; do
		"mount_$setting" "$setting"
		split_calls "$setting" truncations separate_calls
		mount_end "$setting"
	done
	mount_passed passed
	IS_PASSED=1 split_calls passed truncations separate_calls stalled_append
	mount_end passed
}
split_calls_outlast_crashes() {
	mkdir crashing
	dfuse -m "$work/crashing" --pool tank --cont home --keeper
	split_calls crashing crashes
	unmount "$work/crashing"
}

held_directories_move_on() {
	local setting
	start-dfuse.sh -m "$work/other" --pool tank --cont home
	python3 "$helpers/programs/held_directories.py" "$mnt" other traced
	for setting in untraced hidden; do
		"mount_$setting" "$setting"
		python3 "$helpers/programs/held_directories.py" "$setting" other "$setting"
		mount_end "$setting"
	done
	unmount "$work/other"
}

protected_links_are_renamed() { # Linux does nothing, and checks no permission
	mkdir "$mnt/links"
	touch "$mnt/links/"{a,other}
	ln "$mnt/links/a" "$mnt/links/b"
	chattr +i "$mnt/links"
	for _ in 1 2 3; do python3 -c 'import os, sys; os.rename(*sys.argv[1:])' "$mnt"/links/{a,b}; done
	fails_with 'not permitted' mv "$mnt"/links/{a,other}
	[ "$mnt/links/a" -ef "$mnt/links/b" ]
	chattr -i "$mnt/links"
}

mkdir_meets_moved_directory() { # during any rename on the mount, the kernel cannot move a directory to its new name
	start-dfuse.sh -m "$work/mover" --pool tank --cont home
	mkdir -p "$mnt"/moved/{a/c,b,x/file,y}
	python3 - "$mnt/moved" "$work/mover/moved" <<-'END'
		import ctypes, itertools, os, sys, threading
		here, there = sys.argv[1:]

		def rename_for_ever():
		    for names in itertools.cycle(["xy", "yx"]):
		        os.rename(*(f"{here}/{name}/file" for name in names))

		threading.Thread(target=rename_for_ever, daemon=True).start()
		for name, create in itertools.product(["b", "a/c"] * 2, [os.mkdir, os.mkfifo, lambda path: os.symlink("b", path)]):
		    held = [os.open(f"{here}/{name}", os.O_RDONLY) for name in ("b", "a/c")]
		    assert ctypes.CDLL(None).renameat2(-100, f"{there}/b".encode(), -100, f"{there}/a/c".encode(), 2) == 0
		    try:
		        create(f"{here}/{name}")
		        sys.exit(f"{name} was created twice")
		    except FileExistsError:
		        pass
		    for fd in held:
		        os.close(fd)
	END
	unmount "$work/mover"
}

opens_outlast_renames() {
	local setting status=0
	start-dfuse.sh -m "$work/traced" --pool tank --cont home
	python3 "$helpers/mount/programs/repeated_opens.py" traced "$mnt" || status=$?
	unmount "$work/traced"
	[ $status != 77 ] || skip "fanotify cannot stop an open on this machine"
	for setting in untraced hidden; do
		"mount_$setting" "$setting"
		python3 "$helpers/mount/programs/repeated_opens.py" "$setting" "$mnt" || status=$?
		mount_end "$setting"
	done
	[ $status = 0 ]
}

mount_end() {
	umount "$1"
	wait "$pid"
	rmdir "$1"
}
uninspected() { # uninspected MOUNT CASE...
	local case
	for case in "${@:2}"; do python3 "$helpers/programs/uninspected.py" "$case" "$work/$1" "$mnt"; done
}

spliced_page_keeps_its_bytes() {
	mount_untraced untraced
	DFUSE_PID=$pid uninspected untraced page_in_pipe
	mount_end untraced
	mount_hidden hidden --disable-caching
	DFUSE_PID=$(pgrep -P "$pid") uninspected hidden page_in_pipe
	mount_end hidden
}

passed_mount_seeks_to_the_end() {
	local kernel
	for kernel in "${DAOS_TEST_KERNEL:-}" 6.5; do
		DAOS_TEST_KERNEL=$kernel mount_passed passed
		DFUSE_PID=$pid uninspected passed seeks
		mount_end passed
	done
}

check_failed_writes() { # check_failed_writes FAILURE SETTING...
	local setting
	python3 "$helpers/programs/failed_writes.py" "$1" traced "$work/traced" "$mnt"
	for setting in "${@:2}"; do
		"mount_$setting" "$setting"
		python3 "$helpers/programs/failed_writes.py" "$1" "$setting" "$work/$setting" "$mnt"
		mount_end "$setting"
	done
}
bad_pointer_cuts_nothing() {
	start-dfuse.sh -m "$work/traced" --pool tank --cont home
	check_failed_writes pointer untraced hidden passed
	unmount "$work/traced"
}
full_quota_cuts_nothing() {
	start-dfuse.sh -m "$work/traced" --pool tank --cont home
	check_failed_writes quota untraced hidden passed
	DAOS_TEST_KERNEL=6.1 check_failed_writes quota hidden
	unmount "$work/traced"
}

is_safe() { # is_safe SETTING [CASE...]: also tries each remedy of the manual, on this kernel and on one before 6.6
	local case kernel remedies=(mapping_remedies claim_remedies extension_remedy append_remedies follower_remedy)
	"mount_$1" "$1"
	[ "$1" = passed ] || uninspected "$1" driver_buffer
	! kernel_is_at_least 6.6 || uninspected "$1" extensions
	uninspected "$1" execution input_as_before shrunk_mapping size_after_truncation copies "${remedies[@]}" "${@:2}"
	for case in appends mapping; do
		mkdir "$mnt/$1.$case"
		LD_PRELOAD=$prefix/lib64/libioil.so python3 -B "$helpers/interception/exact_writes.py" $case {"$work/$1","$mnt"}/"$1.$case"
		rm -r "$mnt/$1.$case"
	done
	mount_end "$1"
	DAOS_TEST_KERNEL=6.5 "mount_$1" "$1"
	uninspected "$1" all_cache shrunk_mapping copies "${remedies[@]}" appends_that_can_read "${@:2}"
	mount_end "$1"
	for kernel in "${DAOS_TEST_KERNEL:-}" 6.5; do
		DAOS_TEST_KERNEL=$kernel "mount_$1" "$1" --disable-caching
		uninspected "$1" copies size_after_truncation extensions
		mount_end "$1"
	done
}
untraced_callers_are_safe() { is_safe untraced trimmed_mapping; }
hidden_callers_are_safe() { is_safe hidden trimmed_mapping; }
passed_mount_is_safe() {
	is_safe passed
	mount_passed buffers --driver-buffers
	uninspected buffers driver_buffer
	mount_end buffers
}

hidden_caller_keeps_setgid() {
	need_users
	mount_hidden pod --multi-user
	install -d -m 2770 -o "$user1" -g 4242 pod/shared
	setpriv --reuid "$user1" --regid "$user1" --groups 4242 setfacl -m u:4243:r pod/shared
	test -g "$mnt/shared"
	mount_end pod
}

remedies_bring_the_cache_back() { # a site-wide mount, also where a runtime binds it; cache times
	local program=(/usr/bin/python3 "$helpers/programs/uninspected.py" all_cache)
	need_users
	daos container create --type=POSIX tank inputs
	for name in site other; do start-dfuse.sh -m "$work/$name" --pool tank --cont inputs --multi-user; done
	chmod 777 site
	as_user "${program[@]}" "$work/site" "$work/other"
	mkdir bound
	unshare --pid --fork --mount-proc sh -c 'mount --bind site bound && exec "$@"' - "${program[@]}" bound other
	unmount "$work/site"
	daos container set-attr tank inputs dfuse-attr-time:5m,dfuse-dentry-time:5m,dfuse-data-cache:on
	for setting in untraced hidden passed; do
		container=inputs "mount_$setting" timed
		"${program[@]}" timed other
		mount_end timed
	done
	unmount "$work/other"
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

second_agent() { # sets $agent
	mkdir -p agent
	rm -f agent/daos_agent.sock
	sed -E "s|^runtime_dir:.*|runtime_dir: $work/agent|; /^(log_file|telemetry)/d" sys/etc/daos_agent.yml >agent.yml
	daos_agent -o agent.yml &
	agent=$!
	eventually test -S agent/daos_agent.sock
}

hidden_caller_is_fenced() {
	local agent
	second_agent
	mount_hidden away --agent-dir="$work/agent"
	exec 9>away/lock
	flock 9
	kill -STOP "$agent"
	flock "$mnt/lock" sh -c "echo newer >$mnt/journal" 9>&-
	kill -CONT "$agent"
	fails_with 'Input/output error' sh -c 'echo late >away/journal'
	fails_with 'Input/output error' rm away/journal
	[ "$(cat "$mnt/journal")" = newer ]
	fails_with 'Input/output error' mkdir away/unrelated
	exec 9>&-
	rm away/journal
	fusermount3 -u away
	wait "$pid"
}

former_holder_changes_nothing() { # until it closes the lock, and its neighbour goes on
	local agent neighbour
	second_agent
	mkdir former
	D_LOG_FILE=$work/former.log dfuse -m "$work/former" --pool tank --cont home --agent-dir="$work/agent" --write-behind=on
	mkfifo go
	mkdir former/job
	echo first >"$mnt/job/own"
	read -r <go && echo neighbour >former/job/beside &
	neighbour=$!
	(
		cd former/job || exit
		exec 9>turn 8>>own
		flock 9
		kill -STOP "$agent"
		flock "$mnt/job/turn" true 9>&- 8>&-
		kill -CONT "$agent"
		eventually not eval 'echo >&9'
		flock 8
		for change in 'echo late >&8' 'echo late >>own' ': >own' ': >fresh' 'mkdir fresh' 'ln own fresh' 'mv own fresh' 'rm own' \
			'chmod 600 own' 'touch own' 'fallocate -l 1M own' 'setfattr -n user.late own'; do
			for library in '' "$prefix/lib64/libpil4dfs.so"; do
				LD_PRELOAD=$library fails_with 'Input/output error' bash -c "$change"
			done
		done
		echo >"$OLDPWD/go"
		eventually grep -q neighbour "$mnt/job/beside"
		[ "$(cat own)" = first ]
		[ "$(grep -c "has lost its lock on '/job/turn'; close that file" "$work/former.log")" = 1 ]
		exec 9>&-
		echo again >&8
	)
	wait $neighbour
	[ "$(cat "$mnt"/job/{own,beside} | xargs)" = "first again neighbour" ]
	[ ! -e "$mnt/job/fresh" ]
	unmount "$work/former"
}
