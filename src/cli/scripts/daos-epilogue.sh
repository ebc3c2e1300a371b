#!/usr/bin/env bash
# The scheduler runs this on each node after a job. It hands the job's shared mounts to the user's other jobs.
# After a user's last job it removes the mounts that the user's jobs made.
# After the node's last job it stops the agents that a prologue started.
set -uo pipefail
shopt -s nullglob
usage() { echo "Usage: daos-epilogue.sh [--state-dir DIR] [JOB_ID USER]"; }
PATH=${PATH:-}:/usr/bin:/bin
# A copy of this script in another folder uses the installed programs.
bin=$(dirname "$(realpath "$0")")
[ "$(stat -Lc %u "$bin/dfuse" 2>/dev/null)" = "$(stat -Lc %u "$0")" ] ||
	bin=$(dirname "$(PATH="$PATH:@bindir@" command -v dfuse || echo "@bindir@/dfuse")")
# shellcheck source=job-hooks.sh
. "$bin/../share/daos/job-hooks.sh" || exit 1
# shellcheck source=mount-points.sh
. "$bin/../share/daos/mount-points.sh" || exit 1
hook_begin "$@"
rc=0

# wait_for TENTHS PID:START...: wait that many tenths of a second at most until the processes have ended.
wait_for() {
	local left=$(($1 * 5)) process
	for process in "${@:2}"; do
		while [ "$(start_time "${process%:*}")" = "${process#*:}" ]; do
			[ $((left--)) -gt 0 ] || return 1
			sleep 0.02
		done
	done
}

# stop PID:START...: ask the processes to end, then kill those that do not.
stop() {
	local signal process
	for signal in TERM KILL; do
		for process in "$@"; do
			wait_for 0 "$process" || kill -"$signal" "${process%:*}" 2>/dev/null
		done
		wait_for 50 "$@" && return
	done
	complain "not all of these processes have ended: ${*%:*}"
	rc=1
}

# Print PID:START of the user's dfuse processes that have the id of one of the recorded jobs in their environment.
job_daemons() {
	local proc start
	local -a marks=()
	while read -r id; do marks+=(-e "PBS_JOBID=$id" -e "SLURM_JOB_ID=$id"); done <"$record/jobs"
	for proc in $(dfuse_processes); do
		start=$(start_time "${proc#/proc/}") && [ "$(stat -c %u "$proc" 2>/dev/null)" = "$uid" ] &&
			as_user grep -qszxF "${marks[@]}" "$proc/environ" && echo "${proc#/proc/}:$start"
	done
}

abort_dead() {
	local err
	local -a prefix
	mapfile -t prefix < <(user_prefix)
	err=$(abort_dead_mounts "$uid" "${prefix[@]}" 9>&-) || { complain "$err"; rc=1; }
}

# The scheduler may kill this job's dfuse next, or may never do so. A failure here is the user's, and must not drain the node.
leave_mounts() {
	local escaped dir proc task
	while read -r _ escaped; do
		printf -v dir %b "${escaped//\\/\\0}"
		for proc in $(dfuse_processes "$dir"); do
			as_user grep -qszxF -e "PBS_JOBID=$job" -e "SLURM_JOB_ID=$job" "$proc/environ" || continue
			task=$(as_user grep -szm 1 '^DAOS_JOB_TASK=.' "$proc/environ" | tr -d '\0') || continue
			as_user env -C / "$task" timeout -s KILL 60 "$bin/clean-dfuse.sh" --here --keep "$dir" </dev/null
			break
		done
	done < <(user_mounts)
}

remove_mounts() {
	local escaped dir err i
	local -a daemons dirs=() devices=()
	mapfile -t daemons < <(job_daemons)
	# The last mount goes first, as it may be inside an earlier one. A lazy unmount also works while a program uses the mount.
	while read -r _ escaped; do
		printf -v dir %b "${escaped//\\/\\0}"
		dirs+=("$dir") devices+=("$(mount_device "$dir")")
		# A dfuse whose mount is still in use ends only by SIGKILL, so its delayed changes are stored first.
		as_user timeout -s KILL 10 sync -- "$dir" 2>/dev/null </dev/null
		err=$(as_user timeout -s KILL 10 fusermount3 -uz -- "$dir" 2>&1 </dev/null) && continue
		complain "cannot unmount $dir: ${err:-no answer within 10 s}"
		rc=1
	done < <(user_mounts | grep -vxFf "$record/mounts" | tac)
	if ! wait_for 20 "${daemons[@]}"; then
		for i in "${!dirs[@]}"; do
			err=$(mount_survivor "${dirs[i]}" "${devices[i]}") && echo "$name: $err; ending it" >&2
		done
		stop "${daemons[@]}"
		mapfile -t daemons < <(job_daemons) # a keeper may have started another dfuse just before its own end
		stop "${daemons[@]}"
		abort_dead
	fi
	for dir in "${dirs[@]}"; do mount_point_remove "$dir" as_user; done
}

if [ ! -e "$record/running/$job" ]; then
	echo "$name: the prologue has no record of job $job of user $user; nothing to do" >&2
	exit 0
fi
abort_dead
running=("$record"/running/*)
if [ ${#running[@]} -gt 1 ]; then # the user's other jobs may use the same mounts
	leave_mounts
	rm -- "$record/running/$job"
	exit
fi
remove_mounts
rm -r -- "$record"

users=("$state"/users/*)
if [ ${#users[@]} = 0 ]; then
	agents=()
	for file in "$state"/agents/*; do
		[ ! -s "$file" ] || agents+=("${file##*/}:$(<"$file")")
	done
	stop "${agents[@]}"
	rm -f -- "$state"/agents/*
fi
exit $rc
