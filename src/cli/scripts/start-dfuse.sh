#!/usr/bin/env bash
# Mount a POSIX container: start-dfuse.sh -m DIR --pool POOL --cont CONT [dfuse options]
# Creates DIR if missing, write-protected, so that it takes no files without the mount. Exit 0 once the mount works.
set -uo pipefail
die() { echo "ERROR: start-dfuse.sh: $1" >&2; exit 1; }
usage() { echo "Usage: start-dfuse.sh [SYSTEM] [--shared-dir] -m DIR --pool POOL --cont CONT [further dfuse options]"; }
# A copy of this script in another folder uses the installed programs.
bin=$(dirname "$(realpath "$0")")
[ "$(stat -Lc %u "$bin/dfuse" 2>/dev/null)" = "$(stat -Lc %u "$0")" ] ||
	bin=$(dirname "$(PATH="$PATH:@bindir@" command -v dfuse || echo "@bindir@/dfuse")")
# shellcheck source=mount-points.sh
. "$bin/../share/daos/mount-points.sh" || exit 1

# Some sites name the agent first, which is then the one in /run/daos_agent_SYSTEM or that of a module.
if [[ ${1:-} =~ ^[[:alnum:]][[:alnum:]_-]*$ ]]; then
	case $1 in perf | daos_perf) module=daos_perf ;; *) module=daos ;; esac
	agent=/run/daos_agent_$1
	[ -d "$agent" ] || agent=$("$bin/daos-agent-dir.sh" $module) || exit 1
	export DAOS_AGENT_DRPC_DIR=$agent
	shift
fi

dir="" pool="" cont="" shared=0
rest=() given=("$@")
while [ $# -gt 0 ]; do
	case $1 in
	-m | --mountpoint | --pool | --cont | --container)
		[ $# -ge 2 ] || die "$1 needs a value"
		case $1 in -m | --mountpoint) dir=$2 ;; --pool) pool=$2 ;; *) cont=$2 ;; esac
		shift
		;;
	--mountpoint=*) dir=${1#*=} ;;
	--pool=*) pool=${1#*=} ;;
	--cont=* | --container=*) cont=${1#*=} ;;
	--shared-dir) shared=1 ;;
	daos://*/*) IFS=/ read -r pool cont <<<"${1#daos://}"; cont=${cont%/} ;;
	-h | --help) usage; exit 0 ;;
	*) rest+=("$1") ;;
	esac
	shift
done
if [ -z "$dir" ] || [ -z "$pool" ] || [ -z "$cont" ]; then
	usage >&2
	exit 1
fi

elsewhere="mount elsewhere with start-dfuse.sh -m DIR"
# share PATH MODE: create a directory that the node's other users can use too, or check one that another user created.
# That user must not lead the mount to another place, and third users must not be able to replace what is in the parent.
share() {
	local owner name
	mkdir -m "$2" -- "$1" 2>/dev/null && return
	read -r owner name < <(stat -c '%u %U' -- "$1" 2>/dev/null) || die "cannot create $1; $elsewhere"
	[ "$owner" = "$EUID" ] && return
	[ ! -L "$1" ] || [ "$owner" = 0 ] || die "$1 is a symbolic link of user $name; $elsewhere"
	[ -d "$1" ] || die "$1 is a file of user $name; $elsewhere"
	[ "$owner" != 0 ] || [ ! -w "$1" ] || return 0
	[ "$2" = 1777 ] && [ "$owner" = 0 ] && [ -e "$dir" ] && return # the administrator made the mount point too
	[ $((0$(stat -Lc %a -- "$1") & 01077)) = $((0$2 & 01077)) ] ||
		die "$1 belongs to user $name, who has not shared it (chmod $2 $1); $elsewhere"
}

err=$(abort_dead_mounts "$EUID") || echo "start-dfuse.sh: warning: $err" >&2
[ $shared = 0 ] || share "$(dirname -- "$dir")" 1777
real=$(realpath -m -- "$dir")
listed=${real//\\/\\134}
[[ $dir = /*[!/] ]] || dir=$real # clean-dfuse.sh finds the process by this argument
arguments=(-m "$dir" --pool "$pool" --cont "$cont" "${rest[@]}")
DAOS_JOB_TASK=$(job_task)
# Each option stays with its value. The agent decides which system the labels belong to.
DAOS_MOUNT_OPTIONS="$pool:$cont$(sed 's/=/ /g; s/ -/\n-/g' <<<" ${rest[*]}" | LC_ALL=C sort | paste -sd ' ')"
DAOS_MOUNT_OPTIONS+=", agent in $(realpath -m -- "${DAOS_AGENT_DRPC_DIR:-/var/run/daos_agent}")"
export DAOS_JOB_TASK DAOS_MOUNT_OPTIONS

join() { # the mount of the user's other jobs
	local options name proc
	options=$(variable_of "$1" DAOS_MOUNT_OPTIONS)
	if [[ $options != "$DAOS_MOUNT_OPTIONS" || " ${rest[*]} " != *" --job "* ]]; then
		mount_users "$dir"
		[[ ${#theirs[@]} = 0 || $options != "$DAOS_MOUNT_OPTIONS" ]] ||
			die "$dir is mounted already for another job; to share it, give --job in all of them"
		[ ${#theirs[@]} = 0 ] ||
			die "$dir is mounted already for another job, with other options (${options:-unknown}); give the same, or $elsewhere"
		exec 9>&- # only killed jobs and earlier runs have the mount
		"$bin/clean-dfuse.sh" --here "$real" && exec "$0" "${given[@]}"
		exit 1
	fi
	DFUSE_STANDBY=$$-$RANDOM$RANDOM "$bin/dfuse" "${arguments[@]}" 9>&- || exit 1
	for proc in $(own_dfuse_processes "$dir"); do # the new standby, and the dfuse of a job that has been alone
		read -r name <"$proc/comm"
		[[ $name != dfuse && " ${servers[*]} " = *" $proc "* ]] || share_watch "$proc" "$dir" "$bin"
	done 2>/dev/null
	exit 0
}
[[ " ${rest[*]} " = *" -f "* || " ${rest[*]} " = *" --foreground "* ]] || mount_lock "$real"
if entry=$(grep -sF " ${listed// /\\040} fuse" /proc/mounts); then
	[[ $entry =~ user_id=([0-9]+) ]] && [ "${BASH_REMATCH[1]}" != "$EUID" ] &&
		die "$dir is mounted already by user $(id -nu "${BASH_REMATCH[1]}" 2>/dev/null); $elsewhere"
	[[ -n $DAOS_JOB_TASK && $entry = *" fuse.daos "* ]] || die "$dir is mounted already; fusermount3 -u unmounts it"
	mapfile -t servers < <(own_dfuse_processes "$dir")
	mapfile -t own < <(grep -lszxF "DAOS_JOB_TASK=$DAOS_JOB_TASK" "${servers[@]/%//environ}" </dev/null)
	for proc in "${own[@]}"; do
		! is_of_this_run "${proc%/*}" || die "$dir is mounted already by this job"
	done
	[ ${#servers[@]} = 0 ] || join "${servers[0]}"
	# The scheduler has killed the last job's dfuse.
	[[ $(LC_ALL=C stat -f -- "$dir" 2>&1) = *"not connected"* ]] || die "$dir is mounted already; $elsewhere"
	fusermount3 -uz -- "$dir" || exit 1
fi
if [ $shared = 1 ]; then
	# fusermount3 lets a user mount on any writable directory without the sticky bit. So if nobody removes this one, the next user
	# can still mount. Root's mounts serve other users, who need the protection themselves.
	share "$dir" 577
	if [ -O "$dir" ] && [ ! -L "$dir" ]; then
		chmod "$([ "$EUID" = 0 ] && echo a || echo u)-w" -- "$dir"
	elif [ "$EUID" != 0 ]; then
		echo "start-dfuse.sh: warning: $dir belongs to another user, so it takes files once the mount is gone" >&2
	fi
else
	# shellcheck disable=SC2174 # the mode is for the mount point alone
	mkdir -p -m "$(printf %o $((0555 & ~0$(umask))))" -- "$dir" || die "cannot create $dir"
fi
[ -e /proc/self/fd/9 ] || exec "$bin/dfuse" "${arguments[@]}"
"$bin/dfuse" "${arguments[@]}" 9>&-
