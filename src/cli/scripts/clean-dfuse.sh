#!/usr/bin/env bash
# Unmount what launch-dfuse.sh or start-dfuse.sh mounted, on every node of the job (see job-nodes.sh).
# POOL:CONT stands for /tmp/POOL/CONT and /tmp/daos/POOL/CONT. Without an argument, the mount of the working directory is meant.
set -uo pipefail
complain() { echo "ERROR: clean-dfuse.sh: $1" >&2; rc=1; }
usage() { echo "Usage: clean-dfuse.sh [POOL:CONT | MOUNT-POINT]..."; }
case ${1:-} in -h | --help) usage; exit 0 ;; esac
# A copy of this script in another folder uses the installed programs.
bin=$(dirname "$(realpath "$0")")
[ "$(stat -Lc %u "$bin/dfuse" 2>/dev/null)" = "$(stat -Lc %u "$0")" ] ||
	bin=$(dirname "$(PATH="$PATH:@bindir@" command -v dfuse || echo "@bindir@/dfuse")")
# shellcheck source=mount-points.sh
. "$bin/../share/daos/mount-points.sh" || exit 1

# Print the line of /proc/mounts for a mount of dfuse at the directory $1. It asks no dfuse.
mount_entry() {
	local listed
	listed=$(realpath -m -- "${1%/*}/")/${1##*/}
	listed=${listed//\\/\\134}
	grep -sF " ${listed// /\\040} fuse.daos " /proc/mounts
}
# Print the mount point of the dfuse mount that holds the absolute path $1.
mount_above() {
	local dir=$1
	while [ -n "$dir" ] && ! mount_entry "$dir" >/dev/null; do dir=${dir%/*}; done
	[ -n "$dir" ] && echo "$dir"
}

rc=0
err=$(abort_dead_mounts "$EUID") || { complain "$err"; exit 1; } # any use of such a mount would wait for ever
if [ "${1:-}" != --here ]; then
	if [ $# = 0 ] && here=$(mount_above "$(pwd -P)"); then set -- "$here"; fi
	[ -n "${1:-}" ] || { usage >&2; exit 1; }
	mounts=()
	for arg in "$@"; do
		[[ ! $arg =~ ^daos://([^/]+)/([^/]+)/?$ ]] || arg=${BASH_REMATCH[1]}:${BASH_REMATCH[2]}
		if [[ $arg =~ ^[^:/]+:[^:/]+$ ]]; then
			mounts+=("$arg")
		elif [[ $arg = */* || -d $arg ]]; then
			mounts+=("$(realpath -m -- "$arg")")
		else
			complain "'$arg' is neither a mount point nor of the form POOL:CONT"
		fi
	done
	[ $rc = 0 ] || exit 1
	[ -z "${PBS_NODEFILE:-}" ] || PBS_NODEFILE=$(realpath -ms -- "$PBS_NODEFILE")
	[ -z "${DAOS_HOSTFILE:-}" ] || DAOS_HOSTFILE=$(realpath -ms -- "$DAOS_HOSTFILE")
	cd / && exec "$bin/job-nodes.sh" "$bin/clean-dfuse.sh" --here "${mounts[@]}"
fi
shift
keep=0 # the epilogue gives up the share of a job, and unmounts nothing
[ "${1:-}" != --keep ] || { keep=1; shift; }

# Leave the mount $1 to the other jobs. If this job's dfuse serves it, one of their standbys takes over.
leave() {
	local proc heir="" serves=0 err
	for proc in "${theirs[@]}"; do # a stopped heir would hold the locks until it continues, even after its successor's death
		[ "$(<"$proc/comm")" = dfuse-standby ] || continue
		heir=$(variable_of "$proc" DFUSE_STANDBY)
		grep -q '^State:.T' "$proc/status" || break
	done 2>/dev/null
	[ ${#ours[@]} -gt 0 ] || echo "clean-dfuse.sh: $1 stays mounted for another job; if that has ended, run this outside a job" >&2
	for proc in "${ours[@]}"; do
		case $(<"$proc/comm") in dfuse-standby) kill -KILL "${proc#/proc/}" ;; dfuse) serves=1 ;; esac
	done 2>/dev/null
	[ $serves = 1 ] || return 0
	err=$(DFUSE_STANDBY=${heir:-none} "$bin/dfuse" --replace "$1" 2>&1) || { complain "cannot pass $1 to another job: ${err#ERROR: }"; return; }
	for _ in {1..1500}; do
		for proc in "${ours[@]}"; do [ ! -e "$proc/exe" ] || { sleep 0.02; continue 2; }; done
		break
	done
	timeout 60 stat -f -- "$1" >/dev/null || complain "the dfuse of another job has not taken $1 over"
}
# Working directories keep the mount $1 busy, and would keep the container open after a lazy unmount. So dfuse is asked to end, which
# it does only if no file is open. The kernel tells it of a closed file a moment late. Prints the reason of a failure.
unmount_busy() {
	local listed=${1//\\/\\134} err holders
	! grep -qF " ${listed// /\\040}/" /proc/mounts || { echo "another file system is mounted inside it; unmount that first"; return 1; }
	for _ in {1..10}; do
		err=$("$bin/daos" filesystem unmount "$1" 2>&1) && break
		sleep 0.1
	done
	for _ in {1..1500}; do
		mount_entry "$1" >/dev/null || return 0
		[ -z "$err" ] || break
		sleep 0.02
	done
	holders=$(find /proc/[0-9]*/fd -lname "$1/*" 2>/dev/null | cut -d / -f 3 | uniq | head -n 5 | xargs)
	err=${err#ERROR: daos: }
	echo "${err:-it is busy; leave its directories}${holders:+ (process ${holders// /, })}"
	return 1
}
# Unmount $1 and wait until dfuse has closed the container, so that the caller can destroy it at once.
unmount() {
	local procs proc err usage device deadline=$((SECONDS + 30))
	mount_lock "$1"
	procs=$(own_dfuse_processes "$1") device=$(mount_device "$(realpath -m "${1%/*}")/${1##*/}")
	# The exit of dfuse stores delayed changes too, but nobody would hear of an error.
	err=$(LC_ALL=C sync -- "$1" 2>&1)
	usage=$("$bin/daos" filesystem query "$1" 2>/dev/null)
	if [[ $usage = *"Changes fail with EROFS"* ]]; then
		complain "delayed changes in $1 are lost, in these paths: $(sed -n 's/^ *Lost path: //p' <<<"$usage" | paste -sd ' '). Run their programs again. A mount that is still needed takes changes again after: $(sed -n 's/^Changes fail with EROFS[^:]*: //p' <<<"$usage")"
	elif [[ $err = *"error syncing"* && $err != *"not connected"* ]]; then
		complain "delayed changes in $1 are lost (${err##*: }); the log of dfuse, or syslog, names the files"
	elif [[ $usage = *Losses:* ]]; then # another sync has got the error
		complain "delayed changes in $1 are lost; the log of dfuse, or syslog, names the files"
	fi
	mount_users "$1"
	# Outside a job the command ends any mount. A job ends one that nobody else shares, or that no job has made.
	for proc in "${theirs[@]}"; do
		[[ -z $(job_task) || ( ${#ours[@]} = 0 && -z $(variable_of "$proc" DAOS_JOB_TASK) ) ]] || { leave "$1"; return; }
	done
	if [ $keep = 1 ]; then # the signal stays pending in these processes, which shows that their job has ended
		for proc in "${ours[@]}"; do ! grep -qszxF -e --job -e dfuse-standby "$proc/cmdline" || kill -TERM "${proc#/proc/}"; done 2>/dev/null
		return 0
	fi
	err=$(LC_ALL=C fusermount3 -u "$1" 2>&1) || { [[ $err = *busy* ]] && err=$(unmount_busy "$1"); } ||
		{ complain "cannot unmount $1: $err"; return; }
	for proc in $procs; do
		for _ in {1..100}; do [ ! -e "$proc/exe" ] || sleep 0.02; done
		if [ -e "$proc/exe" ] && err=$(mount_survivor "$1" "$device"); then
			echo "clean-dfuse.sh: $err; end one of the two" >&2
			return
		fi
		while [ -e "$proc/exe" ] && [ $SECONDS -lt $deadline ]; do sleep 0.02; done
		[ ! -e "$proc/exe" ] || echo "clean-dfuse.sh: $1 is unmounted; dfuse (process ${proc#/proc/}) is still ending" >&2
	done
	mount_point_remove "$1"
}

for arg in "$@"; do
	dirs=("/tmp/${arg/://}" "/tmp/daos/${arg/://}") found=0
	reason="$arg is mounted neither at ${dirs[0]} nor at ${dirs[1]}; name its mount point if it is elsewhere"
	if [[ $arg = /* ]]; then
		dirs=("$arg") reason="$arg is not a mount point of dfuse; 'mount | grep dfuse' lists those"
		if top=$(mount_above "$arg"); then reason="$arg is not a mount point; name $top, which holds it"; fi
	fi
	for dir in "${dirs[@]}"; do
		entry=$(mount_entry "$dir") || continue
		if [[ $EUID != 0 && $entry =~ user_id=([0-9]+) && ${BASH_REMATCH[1]} != "$EUID" ]]; then
			reason="$dir is a mount of user $(id -nu "${BASH_REMATCH[1]}" 2>/dev/null); only that user can unmount it"
			continue
		fi
		found=1
		unmount "$dir"
	done
	[ $found = 1 ] || complain "$reason"
done
exit $rc
