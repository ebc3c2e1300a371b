# shellcheck shell=bash disable=SC2016
# The hook for PBS, under a stand-in that gives it the events of one node in the orders of OpenPBS.
. "$(dirname "${BASH_SOURCE[0]}")/cluster.sh"

full_tests pbs_hook

pool=pbs-${shared##*[./]} # /tmp is the machine's
mom() { on c1 python3 "$helpers/programs/pbs_mom.py" "$prefix/share/daos/pbs/hooks.qmgr" "execjob_$1" "$2" "$user1" "${@:3}"; } # mom EVENT JOB [FILESYSTEMS]
in_job() { on c1 setpriv --reuid "$user1" --regid "$(id -g "$user1")" --clear-groups env -C / PBS_JOBID="$1" "${@:2}"; }
agents_are() { [ "$(on c1 ss -Hlx | grep -c daos_agent.sock)" = "$1" ]; }
is_clean() { agents_are 0 && [ -z "$(on c1 ls /run/daos_jobs/users)" ] && not on c1 grep fuse.daos /proc/mounts; }

pbs_hook() {
	local names event
	need_users
	trap 'rm -rf "/tmp/$pool"' EXIT
	make_cluster 1
	launch s1 daos_server start
	eventually listens s1
	dmg storage format
	dmg pool create --size 1GiB --properties=rd_fac:0 --user "$user1" "$pool"
	printf 'access_points: [s1]\nruntime_dir: /run/daos_perf\n' | configure c1 agent_perf

	for names in "" flare flare:daos_user_fs2; do
		mom begin 1.pbs ${names:+"$names"}
		agents_are 0
		omits epilogue mom end 1.pbs ${names:+"$names"}
	done

	# A job that ends, is deleted or is requeued leaves its mount. That is gone before the cgroups hook kills dfuse.
	mom begin '2[1].pbs' flare:daos_user_fs
	in_job '2[1].pbs' daos container create --type=POSIX "$pool" job
	in_job '2[1].pbs' launch-dfuse.sh "$pool:job"
	in_job '2[1].pbs' sh -c 'echo kept >"$1"' - "/tmp/$pool/job/file"
	CGROUPS_HOOK='! grep fuse.daos /proc/mounts' mom epilogue '2[1].pbs' flare:daos_user_fs
	is_clean
	mom end '2[1].pbs' flare:daos_user_fs

	# The same job runs again, until the server discards it.
	mom begin '2[1].pbs' daos_user
	in_job '2[1].pbs' launch-dfuse.sh "$pool:job"
	says kept in_job '2[1].pbs' cat "/tmp/$pool/job/file"
	mom end '2[1].pbs' daos_user
	is_clean

	# One of two jobs cannot start.
	mom begin 3.pbs flare,daos_perf_fs
	agents_are 1
	on c1 test -S /run/daos_perf/daos_agent.sock
	mom begin 4.pbs daos_user:daos_user_fs:daos_perf_fs
	agents_are 2
	mom abort 4.pbs daos_user:daos_user_fs:daos_perf_fs
	in_job 3.pbs env DAOS_AGENT_DRPC_DIR=/run/daos_perf daos pool query "$pool"
	mom abort 3.pbs flare,daos_perf_fs
	is_clean

	# No event follows a rejection on the first node.
	CGROUPS_HOOK=false fails_with 'by the cgroups hook' mom begin 5.pbs daos_user_fs
	is_clean
	echo 'access_points: [' | configure c1 agent
	fails_with 'rejected: ERROR: daos-prologue.sh: the agent of /etc/daos/daos_agent.yml did not start' mom begin 6.pbs daos_user_fs
	is_clean

	# An epilogue that fails does not keep the cgroups hook from running.
	on c1 chmod 777 /run/daos_jobs
	for event in epilogue end abort; do
		CGROUPS_HOOK="touch $work/$event" says 'log: job 7.pbs: ERROR' mom $event 7.pbs daos_user_fs
		test -e "$work/$event"
	done
}
