# shellcheck shell=bash
# What the scripts that mount and unmount share. They source this file.

# dfuse_processes [DIR]: print the /proc directories of all dfuse processes, or of those that have DIR as an argument.
dfuse_processes() {
	grep -lsxE 'dfuse(-.*)?' /proc/[0-9]*/comm </dev/null |
		if [ $# = 0 ]; then cat; else sed 's/comm$/cmdline/' | xargs -r grep -lszxF -e "$1"; fi | sed 's|/[a-z]*$||' || :
}

# mount_point_remove DIR [PREFIX-OF-RMDIR...]: remove an empty, write-protected /tmp/POOL/CONT, so that the next user creates and
# protects their own. It stays while a dfuse serves it in another mount namespace, whose mount the kernel would detach.
mount_point_remove() {
	[[ $1 =~ ^/tmp/[^/]+/[^/]+$ && -k ${1%/*} && -z $(dfuse_processes "$1") && $(stat -c %a -- "$1" 2>/dev/null) = 5?? ]] || return 0
	"${@:2}" rmdir -- "$1" 2>/dev/null || :
}

# mount_device DIR: print the device number of the mount at DIR. It asks no dfuse.
mount_device() {
	local listed=${1//\\/\\134}
	DIR=${listed// /\\040} awk '$5 == ENVIRON["DIR"] { device = $3 } END { print device }' /proc/self/mountinfo
}

# mount_survivor DIR DEVICE: after an unmount, print a line if another mount namespace has a copy of that mount. Fails if none has.
# Give dfuse time to end first, because the next mount may get the same number.
mount_survivor() {
	local info servers
	info=$(grep -lsE "^[0-9]+ [0-9]+ ${2:-none} .* - fuse\.daos " /proc/[0-9]*/mountinfo </dev/null | sed -n 1p) || :
	servers=$(dfuse_processes "$1" | sed 's|/proc/||' | xargs)
	[ -n "$info" ] && [ -n "$servers" ] || return 1
	info=${info%/mountinfo}
	echo "$1 is unmounted, but the mount namespace of process ${info#/proc/} ($(cat "$info/comm" 2>/dev/null)) has a copy," \
		"which keeps dfuse alive (process ${servers// /, })"
}

# --- mounts whose dfuse was killed while a thread of it waited in the kernel. That thread keeps the connection open, so it waits for
# ever, and so does every user of the mount. Its name is "notify" and the number of the connection. ---

# state_of /proc/PID: print the inode of the memory that the dfuse, the keeper and the standbys of one mount share.
state_of() { find "$1/fd" -lname '/memfd:dfuse-state*' -exec stat -Lc %i {} + 2>/dev/null; }

# is_served_by_others /proc/PID/task/TID CONNECTION: does a living process have the mount of that thread?
is_served_by_others() {
	local proc state escaped type dir
	state=$(state_of "$1")
	for proc in $(dfuse_processes); do
		[[ -z $state || $(state_of "$proc") != *"$state"* ]] || return 0
	done
	# A dfuse that has taken over a hidden mount has got the number of the mount that hides it.
	while read -r type escaped; do
		printf -v dir %b "${escaped//\\/\\0}"
		[[ $type = fuse.daos && -z $(dfuse_processes "$dir") ]] || return 0
	done < <(awk -v device="$(($2 >> 20)):$(($2 & 0xfffff))" '$3 == device { print $(NF - 2), $5 }' /proc/self/mountinfo)
	return 1
}

# connection_abort CONNECTION [PREFIX-OF-COMMAND...]: abort a FUSE connection.
# Root can do that even where the control file system of FUSE is not mounted.
connection_abort() {
	local control=/sys/fs/fuse/connections
	# shellcheck disable=SC2016
	local -a abort=("${@:2}" sh -c 'echo 1 >"$1"' - "$control/$1/abort")
	if [[ -d $control/$1 || $EUID != 0 ]]; then
		"${abort[@]}"
	else
		# shellcheck disable=SC2016
		unshare --mount sh -c 'mount -t fusectl fusectl "$0" && exec "$@"' "$control" "${abort[@]}"
	fi 2>/dev/null
}

# abort_dead_mounts UID [PREFIX-OF-COMMAND...]: end the user's connections of that kind. The prefix is a program that gives a command
# the user's rights, because the user chooses the names of threads. Prints the reason of a failure.
abort_dead_mounts() {
	local proc thread name status=0
	for proc in $(dfuse_processes); do
		grep -qs '^State:.Z' "$proc/status" || continue
		for thread in "$proc"/task/*; do
			{ read -r name <"$thread/comm"; } 2>/dev/null || continue
			[[ $name =~ ^notify([1-9][0-9]*)$ && $(stat -c %u "$thread" 2>/dev/null) = "$1" ]] || continue
			name=${BASH_REMATCH[1]}
			! is_served_by_others "$thread" "$name" || break
			connection_abort "$name" "${@:2}" || [ ! -e "$thread" ] || {
				echo "a killed dfuse (process ${proc#/proc/}) still holds its mount; ask root to run umount -f on that"
				status=1
			}
			break
		done
	done
	return $status
}

# --- mounts that several jobs of a user share. Each job has a dfuse or a standby, whose environment names the job. ---

# Print a text that distinguishes this job from the user's other jobs on the node. Outside a job it is empty.
job_task() {
	local name id=""
	for name in SLURM_JOB_ID SLURM_ARRAY_TASK_ID PBS_JOBID LSB_JOBID LSB_JOBINDEX JOB_ID SGE_TASK_ID FLUX_JOB_ID; do id+=${!name:+${!name}.}; done
	echo "${DAOS_JOB_TASK:-$id${SLURM_RESTART_COUNT:+restart$SLURM_RESTART_COUNT}}" # a requeued job keeps its id
}
variable_of() { sed -zn "s/^$2=//p" "$1/environ" 2>/dev/null | tr -d '\0'; } # variable_of /proc/PID NAME
# started /proc/PID: set `mark` to /proc/PID:START, which no later process has, or to nothing if the process has ended.
started() {
	local fields=()
	{ read -r mark <"$1/stat"; } 2>/dev/null && read -ra fields <<<"${mark##*) }"
	[ "${fields[0]:-Z}" = Z ] && mark="" || mark=$1:${fields[19]}
}
# runs [MARK],[CLUSTER:ID]: does the job with that script on this node, and that id of Slurm, still run? Without any evidence it does.
# Asking Slurm lengthens `pause`, the seconds until the next look.
runs() {
	local mark said script=${1%%,*} id=${1##*:}
	[ -z "$script" ] || { started "${script%:*}"; [ "$mark" != "$script" ]; } || return 0
	if [ "${1#*,}" = "${SLURM_CLUSTER_NAME:-}:$id" ]; then
		pause=$((${pause:-2} < 64 ? ${pause:-2} * 2 : 64))
		# The user's variables could filter the list. The id of an array's last task also selects the other tasks.
		said=$(env -i PATH="$PATH" ${SLURM_CONF:+"SLURM_CONF=$SLURM_CONF"} \
			timeout 10 "${DAOS_SQUEUE:-squeue}" -h -a -t all -j "$id" -o '%A %T' 2>&1)
		[ "$said" != "slurm_load_jobs error: Invalid job id specified" ] || return 1
		case $(sed -n "s/^$id //p" <<<"$said") in
		BOOT_FAIL | CANCELLED | COMPLETED | DEADLINE | FAILED | NODE_FAIL | OUT_OF_MEMORY | PREEMPTED | TIMEOUT) return 1 ;;
		RUNNING | SUSPENDED | STOPPED) return 0 ;; # what has ended was a step or a login
		esac
	fi
	[ -z "$script" ]
}

# is_of_this_run /proc/PID: is that dfuse or standby of this job, and not of its run before PBS requeued it?
# Each run has a cookie of its own, and the epilogue leaves SIGTERM pending. A keeper would consume that signal.
is_of_this_run() {
	local cookie pending
	[[ $(variable_of "$1" DAOS_JOB_TASK) = "$(job_task)" && $(<"$1/comm") != dfuse-keeper ]] || return 1
	cookie=$(variable_of "$1" PBS_JOBCOOKIE) pending=$(sed -n 's/^ShdPnd:\s*//p' "$1/status")
	[[ -z $cookie || $cookie = "${PBS_JOBCOOKIE:-$cookie}" ]] && (((16#${pending:-0} & 1 << 14) == 0))
} 2>/dev/null

# own_dfuse_processes DIR: print the caller's own dfuse processes of DIR in this mount namespace.
own_dfuse_processes() {
	local proc
	for proc in $(dfuse_processes "$1"); do
		if [ -O "$proc" ] && [ "$proc/ns/mnt" -ef /proc/self/ns/mnt ]; then echo "$proc"; fi
	done
}

# mount_users DIR: sort the caller's dfuse processes of DIR into two arrays.
# `ours` gets those of this job and of jobs that have ended, and `theirs` the others.
mount_users() {
	local proc procs line task
	local -A values=() ended=()
	task=$(job_task) ours=() theirs=()
	mapfile -t procs < <(own_dfuse_processes "$1")
	while IFS= read -rd '' line; do # one program for all, because a node may have a hundred tasks
		values[${line%%=*}]=${line#*=}
	done < <(grep -szHE '^DAOS_JOB_(TASK|SCRIPT)=' "${procs[@]/%//environ}" </dev/null)
	for proc in "${procs[@]}"; do
		line=${values[$proc/environ:DAOS_JOB_SCRIPT]:-,}
		if [[ ${values[$proc/environ:DAOS_JOB_TASK]:-} = "$task" || -n ${ended[$line]:-} ]]; then
			ours+=("$proc")
		elif [[ $line = /* || ${#theirs[@]} = 0 ]] && ! runs "$line"; then # one living job spares Slurm further questions
			ours+=("$proc") ended[$line]=1
		else
			theirs+=("$proc")
		fi
	done
}

# share_watch /proc/PID DIR BIN: give up the share of that dfuse or standby when its job has ended, since no scheduler may end it.
# One watcher for each is enough. It keeps none of the caller's files open.
share_watch() (
	for fd in /proc/self/fd/*; do fd=${fd##*/} && [ "$fd" -gt 2 ] && exec {fd}>&-; done
	script=$(variable_of "$1" DAOS_JOB_SCRIPT)
	# shellcheck disable=SC2016
	[ "${script:-,}" = , ] || DAOS_JOB_TASK=$(variable_of "$1" DAOS_JOB_TASK) LD_PRELOAD='' setsid -f bash -c '
		cd / && . "$0/../share/daos/mount-points.sh" && exec 8<"$1" && flock -n 8 || exit
		pause=2
		while [ -e /proc/self/fd/8/exe ]; do runs "$3" || exec "$0/clean-dfuse.sh" --here "$2"; sleep $pause; done' "$3" "$1" "$2" "$script"
) </dev/null >/dev/null 2>&1

# mount_lock DIR: wait for other jobs that mount or unmount beside DIR, but not for ever, because any user can take the lock.
mount_lock() { [ -z "$(job_task)" ] || ! { exec 9<"${1%/*}/"; } 2>/dev/null || flock -w 60 9 || :; }
