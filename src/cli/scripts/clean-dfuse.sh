#!/usr/bin/env bash
# Unmount what launch-dfuse.sh or start-dfuse.sh mounted: clean-dfuse.sh POOL:CONT [POOL:CONT...]
# Looks at /tmp/POOL/CONT and /tmp/daos/POOL/CONT, on every node of the job (see job-nodes.sh).
set -uo pipefail
complain() { echo "ERROR: clean-dfuse.sh: $1" >&2; rc=1; }
usage() { echo "Usage: clean-dfuse.sh POOL:CONT [POOL:CONT...]"; }
case ${1:-} in -h | --help) usage; exit 0 ;; "") usage >&2; exit 1 ;; esac
# A copy of this script in another folder uses the installed programs.
bin=$(dirname "$(realpath "$0")")
[ "$(stat -Lc %u "$bin/dfuse" 2>/dev/null)" = "$(stat -Lc %u "$0")" ] ||
	bin=$(dirname "$(PATH="$PATH:@bindir@" command -v dfuse || echo "@bindir@/dfuse")")
# shellcheck source=mount-points.sh
. "$bin/../share/daos/mount-points.sh" || exit 1

rc=0
if [ "$1" != --here ]; then
	for pc in "$@"; do
		[[ $pc =~ ^[^:/]+:[^:/]+$ ]] || complain "'$pc' is not of the form POOL:CONT"
	done
	[ $rc = 0 ] || exit 1
	exec "$bin/job-nodes.sh" "$bin/clean-dfuse.sh" --here "$@"
fi
shift

# Print the /proc directories of the caller's dfuse processes that serve the directory $1, in this mount namespace.
servers() {
	local proc
	for proc in $(dfuse_processes "$1"); do
		[ -O "$proc" ] && [ "$proc/ns/mnt" -ef /proc/self/ns/mnt ] && echo "$proc"
	done
}
# Unmount $1 and wait until dfuse has closed the container, so that the caller can destroy it at once.
unmount() {
	local procs proc err device deadline=$((SECONDS + 30))
	procs=$(servers "$1") device=$(mount_device "$(realpath -m "${1%/*}")/${1##*/}")
	# The exit of dfuse stores delayed changes too, but nobody would hear of an error.
	if ! err=$(LC_ALL=C sync -- "$1" 2>&1) && [[ $err = *"error syncing"* && $err != *"not connected"* ]]; then
		complain "delayed changes in $1 are lost (${err##*: }); the log of dfuse, or syslog, names the files"
	elif [[ $("$bin/daos" filesystem query "$1" 2>/dev/null) = *Losses:* ]]; then # another sync has got the error
		complain "delayed changes in $1 are lost; the log of dfuse, or syslog, names the files"
	fi
	err=$(fusermount3 -u "$1" 2>&1) || { complain "cannot unmount $1: $err"; return; }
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

for pc in "$@"; do
	pool=${pc%%:*} cont=${pc#*:} found=0 reason=""
	for dir in "/tmp/$pool/$cont" "/tmp/daos/$pool/$cont"; do
		entry=$(grep -sF " $(realpath -m "${dir%/*}")/$cont fuse" /proc/mounts) || continue
		if [[ $EUID != 0 && $entry =~ user_id=([0-9]+) && ${BASH_REMATCH[1]} != "$EUID" ]]; then
			reason="$dir is a mount of user $(id -nu "${BASH_REMATCH[1]}" 2>/dev/null); only that user can unmount it"
			continue
		fi
		found=1
		unmount "$dir"
	done
	[ $found = 1 ] || complain "${reason:-$pc is mounted neither at /tmp/$pool/$cont nor at /tmp/daos/$pool/$cont}"
done
exit $rc
