# shellcheck shell=bash
# What daos-prologue.sh and daos-epilogue.sh share: their arguments and their records. They source this file.
#
# The records are in the state directory, under its lock:
#   agents/PID          the start time of an agent that a prologue started
#   users/UID/mounts    the user's mounts from before the first of these jobs
#   users/UID/jobs      the ids of the user's jobs since then
#   users/UID/running/  a file for each of them that has not ended

# Schedulers give their hooks little or no environment.
export PATH=$PATH:/usr/sbin:/usr/bin:/sbin:/bin
umask 022
name=${0##*/}
complain() { echo "ERROR: $name: $1" >&2; }
die() { complain "$1"; exit 1; }

# Set job, user, uid, state, record and the array systems, then take the lock. The script defines usage.
hook_begin() {
	systems=() state=/run/daos_jobs
	while [[ ${1:-} = -* ]]; do
		case $1 in --*=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" ;; esac
		case $1 in
		-h | --help) usage; exit 0 ;;
		--system | --state-dir) [ -n "${2:-}" ] || die "$1 needs a value" ;;
		*) die "unknown option '$1' (--help shows them)" ;;
		esac
		if [ "$1" = --system ]; then systems+=("$2"); else state=$2; fi
		shift 2
	done
	job=${1:-${SLURM_JOB_ID:-}} user=${2:-${SLURM_JOB_USER:-}}
	if [ -z "$job" ] || [ -z "$user" ]; then
		die "give the job's id and user as arguments, or in SLURM_JOB_ID and SLURM_JOB_USER"
	fi
	[[ $job =~ ^[[:alnum:]][^/[:space:]]*$ ]] || die "'$job' is not a job id"
	uid=$(id -u -- "$user" 2>/dev/null) || die "there is no user '$user'"
	[ "$EUID" = 0 ] || [ "$EUID" = "$uid" ] || die "only root can act for user $user"
	mkdir -p -- "$state" 2>/dev/null || die "cannot create $state; run as root, or give --state-dir"
	# Whoever can write the records chooses which processes the epilogue ends.
	if [ ! -O "$state" ] || [ $((0$(stat -Lc %a -- "$state") & 022)) != 0 ]; then
		die "$state must belong to $(id -nu) and be writable by nobody else"
	fi
	state=$(realpath -- "$state")
	# shellcheck disable=SC2034 # both scripts use it
	record=$state/users/$uid
	(umask 077 && : >>"$state/lock") || die "cannot write in $state"
	exec 9>>"$state/lock"
	flock -w 120 9 || die "another prologue or epilogue has held $state/lock for two minutes"
}

# as_user COMMAND...: run a command with the user's rights.
# The user controls the paths of the mounts, so root does not act on them with its own.
as_user() {
	local -a prefix
	mapfile -t prefix < <(user_prefix)
	"${prefix[@]}" "$@" 9>&-
}
# Print the words that give a command the user's rights, one on each line.
user_prefix() { [ "$EUID" = "$uid" ] || printf '%s\n' setpriv --reuid "$uid" --regid "$(id -g -- "$user")" --init-groups; }

# Print the user's dfuse mounts as "DEVICE MOUNT_POINT", with the mount point escaped as in /proc.
user_mounts() {
	awk -v owner="user_id=$uid" '$(NF - 2) == "fuse.daos" && index("," $NF ",", "," owner ",") { print $3, $5 }' \
		/proc/self/mountinfo
}

# Print when the process $1 started; fail if it has ended. The time tells it from a later process with the same id.
start_time() {
	local stat
	local -a fields
	{ read -r stat <"/proc/$1/stat"; } 2>/dev/null || return 1
	read -ra fields <<<"${stat##*) }"
	[ "${fields[0]}" != Z ] && echo "${fields[19]}"
}
