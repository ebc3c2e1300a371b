#!/usr/bin/env bash
# Run tests of one file on a system of its own. run.sh calls this in a new mount namespace, if the machine allows one.
#
#   run_file.sh SHARED PORT SECONDS-PER-TEST FILE TEST...
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=${here%/tests/cluster} shared=$1 port=$2 limit_s=$3 file=$4 work=$1/$4.work
shift 4
mkdir "$work" && cd "$work" || exit 1
. "$here/lib.sh"
seed=${DAOS_TEST_SHAPE:-0}
draw_shape "$seed" "$file"

fuse_mounts() { # each ends with NUL; the kernel writes a space as \040
	local m
	awk '$3 ~ /^fuse(blk)?(\.|$)/ { print $2 }' /proc/mounts | tac | while read -r m; do printf '%b\0' "${m//\\/\\0}"; done
}

# Gives this mount namespace a /dev/fuse that everyone may open, and three more users. The machine's own files stay as they are.
add_users() {
	local private=$shared/$file.private name id=60000 m
	# The namespace began with copies of all mounts. A copy would keep another system's dfuse alive after its unmount.
	fuse_mounts | while IFS= read -r -d '' m; do [[ $root/ = "$m"/* ]] || umount --lazy --no-canonicalize "$m"; done
	mkdir "$private" && mount -t tmpfs -o mode=755 tmpfs "$private" && cp /etc/passwd /etc/group "$private" &&
		mknod -m 666 "$private/fuse" c 10 229 || return
	for name in "$user1" "$user2" "$user3"; do
		while getent passwd $((++id)) || getent group $id; do :; done >/dev/null
		sed -i "/^$name:/d" "$private/passwd" "$private/group"
		echo "$name:x:$id:$id::$work/$name:/bin/bash" >>"$private/passwd"
		echo "$name:x:$id:" >>"$private/group"
	done
	mount --bind "$private/fuse" /dev/fuse && mount --bind "$private/passwd" /etc/passwd && mount --bind "$private/group" /etc/group &&
		umount "$private" && rmdir "$private" || return
	for name in "$user1" "$user2" "$user3"; do install -d -o "$name" -g "$name" "$work/$name"; done
}

failed=0 isolated=0
exit_trap_s=30 # after that, the EXIT trap of a test counts as hung
group="" # the process group of the test that is running
[ "$(readlink /proc/self/ns/mnt)" = "$(readlink "/proc/$PPID/ns/mnt")" ] || isolated=1
cleanup() {
	local m
	trap '' INT TERM HUP # an interrupt may come from both the terminal and run.sh
	interrupt_test
	end_group
	fuse_mounts | while IFS= read -r -d '' m; do # what a failed test left mounted
		[[ $m = "$mnt" || $root/ = "$m"/* ]] || [[ $isolated = 0 && $m != "$work"/* ]] || fusermount3 -uz "$m"
	done
	resume_engines
	qs --clean >/dev/null 2>&1 || { fusermount3 -uz "$mnt" && qs --clean; } >/dev/null 2>&1
	! mountpoint -q "$work/sys" || umount --lazy "$work/sys"
	rm -rf --one-file-system "$work"
}
interrupt_test() { # lets its EXIT trap run, which may have to thaw a file system or remove a control group
	local give_up_at=$((SECONDS + exit_trap_s))
	[ -n "$group" ] || return 0
	resume_engines
	# timeout would repeat the signal, and so end the commands of the trap.
	pgrep -g "$group" | sed "/^$group\$/d" | xargs -r kill 2>/dev/null
	while kill -0 "$group" 2>/dev/null && ((SECONDS < give_up_at)); do sleep 0.1; done
}
end_group() { # what a test left in the background; daemons have sessions of their own
	local give_up_at=$((SECONDS + exit_trap_s))
	if [ -n "$group" ] && kill -KILL -- "-$group" 2>/dev/null; then # a dying process keeps its ports
		while pgrep -g "$group" -r D,R,S >/dev/null && ((SECONDS < give_up_at)); do sleep 0.05; done
	fi
	group=""
}
resume_engines() { engines 2>/dev/null | xargs -r kill -CONT; }
trap cleanup EXIT
trap 'trap "" INT TERM HUP; exit 1' INT TERM HUP

call() { # call LOG FUNCTION ARGUMENT...: in a shell of its own, where any failing command ends it
	install -m 666 /dev/null "$DAOS_CHECK_INVARIANTS"
	# shellcheck disable=SC2016
	timeout --kill-after=$exit_trap_s "$limit_s" bash -c "$(declare -p root shared work port)"'
		set -Eeuo pipefail
		trap '\''[ $BASH_SUBSHELL -gt 0 ] || echo "failed at ${BASH_SOURCE[0]##*/}:$LINENO: $BASH_COMMAND" >&2'\'' ERR
		. "$1"
		"${@:2}"' - "$(find "$here" -name "test_$file.sh")" "${@:2}" >"$1" 2>&1 </dev/null &
	group=$!
	wait "$group"
	local status=$?
	end_group
	# A test may not notice that a daemon has aborted and was started again.
	! grep . "$DAOS_CHECK_INVARIANTS" >>"$1" || status=1
	return $status
}

explain() { # explain NAME LOG
	local log kept=$shared/${2##*/system-}
	cp -r --one-file-system "$work/sys/log" "$kept" # the next test may remove them
	echo "--- $1 failed. Its log is $2; the daemons' logs are in $kept. The end of its log:"
	tail -n 15 "$2" | sed 's/^/| /'
	echo "--- Seed $seed has drawn: $(shape | xargs)"
	echo "--- The last warnings of each daemon:"
	for log in "$work"/sys/log/*.log; do
		grep -sE ' (WARN|ERR|CRIT) ' "$log" | tail -n 3 | cut -c 1-400 | sed "s/^/| ${log##*/}: /"
	done
} >&2
repeat() { echo "repeat tests/cluster/run.sh --seed $seed ${DAOS_TEST_FULL:+--full }$([ "${DAOS_TEST_LONG:-0}" = 0 ] || echo '--long ')$*"; }

[ $isolated = 0 ] || add_users
# libfabric searches the kernel's symbols in every process, for its verbs provider. That takes five times as long as a command.
[[ $isolated = 0 || ${DAOS_TEST_TRANSPORT:-} != libfabric ]] || mount --bind /dev/null /proc/kallsyms
log=$root/build/system-$file.setup.log
if ! call "$log" setup "$@"; then
	failed=1
	printf 'fail %s (setup)\n' "$@"
	explain "the setup of test_$file.sh" "$log"
	repeat "$@"
	exit 1
fi
for name in "$@"; do
	log=$root/build/system-$name.log begin=$SECONDS
	call "$log" "$name"
	case $? in
	0) echo "ok $name ($((SECONDS - begin)) s)" ;;
	77) echo "skip $name ($(tail -n 1 "$log"))" ;;
	*)
		failed=1
		echo "fail $name ($((SECONDS - begin)) s)"
		explain "$name" "$log"
		repeat "$name"
		resume_engines # the next test needs those that this one suspended or stopped
		dmg system start >/dev/null 2>&1
		;;
	esac
done
exit $failed
