# shellcheck shell=bash
# What the scripts that mount and unmount share. They source this file.

# dfuse_processes [DIR]: print the /proc directories of all dfuse processes, or of those that have DIR as an argument.
dfuse_processes() {
	local comm
	while read -r comm; do
		if [ $# = 0 ] || grep -qszxF -- "$1" "${comm%/comm}/cmdline"; then echo "${comm%/comm}"; fi
	done < <(grep -lsxE 'dfuse(-.*)?' /proc/[0-9]*/comm </dev/null)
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

# --- mounts that several jobs of a user share. Each job has a dfuse or a standby, whose environment names the job. ---

# Print what tells this job from the user's others on the node; nothing outside a job.
job_task() {
	local name id=""
	for name in SLURM_JOB_ID SLURM_ARRAY_TASK_ID PBS_JOBID LSB_JOBID LSB_JOBINDEX JOB_ID SGE_TASK_ID FLUX_JOB_ID; do id+=${!name:+${!name}.}; done
	echo "${DAOS_JOB_TASK:-$id}"
}
variable_of() { sed -zn "s/^$2=//p" "$1/environ" 2>/dev/null | tr -d '\0'; } # variable_of /proc/PID NAME
# Print when the process /proc/PID started; nothing if it has ended.
started() { sed -nE 's/.*\) [^Z] ([^ ]+ ){18}([0-9]+) .*/\2/p' "$1/stat" 2>/dev/null; }

# own_dfuse_processes DIR: those of the caller, in this mount namespace.
own_dfuse_processes() {
	local proc
	for proc in $(dfuse_processes "$1"); do
		if [ -O "$proc" ] && [ "$proc/ns/mnt" -ef /proc/self/ns/mnt ]; then echo "$proc"; fi
	done
}

# mount_users DIR: sort them into the arrays `ours`, of this job and of jobs whose script has died, and `theirs`.
mount_users() {
	local proc script task
	task=$(job_task) ours=() theirs=()
	for proc in $(own_dfuse_processes "$1"); do
		script=$(variable_of "$proc" DAOS_JOB_SCRIPT)
		if [[ $(variable_of "$proc" DAOS_JOB_TASK) = "$task" || ( -n $script && $(started "${script%:*}") != "${script#*:}" ) ]]; then
			ours+=("$proc")
		else
			theirs+=("$proc")
		fi
	done
}

# mount_lock DIR: wait for other jobs that mount or unmount beside DIR, but not for ever, because any user can take the lock.
mount_lock() { [ -z "$(job_task)" ] || ! { exec 9<"${1%/*}/"; } 2>/dev/null || flock -w 60 9 || :; }
