# shellcheck shell=bash disable=SC2016
# The job scripts under Slurm, on two nodes without ssh. Each node is a mount namespace, and all addresses are on loopback.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests slurm_job slurm_array

pool=slurm-${shared##*[./]}
export SLURM_CONF=$work/slurm.conf

setup() { :; }

slurm_start() { # slurm_start [PROCTRACK-PLUGIN SECONDS-BEFORE-SIGKILL]
	local node hook
	for hook in prologue epilogue; do
		printf '#!/bin/sh\nexec %s --state-dir %s --system %s\n' "$prefix/bin/daos-$hook.sh" "$work/state.\$SLURMD_NODENAME" \
			"$work/sys/etc/daos_agent.yml" | install /dev/stdin $hook
	done
	cat >slurm.conf <<-CONF
		ClusterName=test
		SlurmctldHost=${HOSTNAME%%.*}(127.0.0.1)
		AuthType=auth/none
		CredType=cred/none
		ProctrackType=proctrack/${1:-linuxproc}
		KillWait=${2:-30}
		StateSaveLocation=$work/slurm
		SlurmdSpoolDir=$work/slurm.%n
		SlurmctldPidFile=$work/slurmctld.pid
		SlurmdPidFile=$work/slurmd.%n.pid
		SlurmdParameters=config_overrides
		SelectType=select/cons_tres
		SelectTypeParameters=CR_CPU
		MailProg=/bin/true
		Prolog=$work/prologue
		Epilog=$work/epilogue
		NodeName=a NodeHostname=a.invalid NodeAddr=127.0.0.1 Port=6821 CPUs=4
		NodeName=b NodeHostname=b.invalid NodeAddr=127.0.0.1 Port=6822 CPUs=4
		PartitionName=all Nodes=a,b Default=YES Hidden=YES
		PrivateData=jobs
	CONF
	rm -rf slurm slurm.{a,b} state.{a,b} bin "$home1/job.out"
	mkdir slurm slurm.{a,b} bin
	for hook in ssh clush pdsh; do ln -s /bin/false bin/$hook; done
	printf '#!/bin/sh -x\nexec %s "$@"\n' "$(command -v srun)" | install -D /dev/stdin traced/srun
	slurmctld -D &
	for node in a b; do unshare --mount slurmd -D -N $node & done
}

submit() { # submit SCRIPT [OPTION...]: prints the job's id
	as_user env SLURM_CONF="$SLURM_CONF" PATH="$work/bin:$prefix/bin:/usr/bin:/bin" pool="$pool" dir="/tmp/$pool/job" \
		sbatch --parsable -N 2 -D "$home1" -o job.out "${@:2}" <<<"#!/bin/bash -x"$'\n'"$1"
}
jobs_are() { [ "$(squeue -h | wc -l)" = "$1" ]; }
is_idle() { [ -z "$(squeue -h)" ]; }

site_start() { # site_start [ARGUMENT-OF-SLURM_START...]
	ip link set lo up
	ip address add 192.0.2.1/32 dev lo # Slurm resolves no address on a machine that has only 127.0.0.1
	qs --ranks 1 --size 1GiB --no-copy
	unmount "$mnt"
	dmg pool set-prop tank "label:$pool"
	allow_users "$pool"
	as_user daos container create --type=POSIX "$pool" job
	slurm_start "$@"
	trap 'cat "$home1/job.out"' EXIT
}

slurm_steps() {
	local job nodes task
	site_start

	submit 'set -e
		said=$(launch-dfuse.sh $pool:job 2>&1)
		srun sh -c "touch $dir/\$SLURMD_NODENAME"
		[ "$(job-nodes.sh ls $dir | sort | xargs)" = "a a b b" ]
		PATH=$PWD/../traced:$PATH job-nodes.sh true 2>&1 | grep -e --network=no_vni
		launch-dfuse.sh $pool:nosuch 2>said || grep "failed on b" said
		clean-dfuse.sh $pool:job
		touch first'
	eventually is_idle
	test -e "$home1/first"
	grep nosuch "$home1/said"

	# With logins, the prologue has run on the other node before the first command does.
	printf '#!/bin/sh\nshift 3\nexec sh -c "$1"\n' | install -D /dev/stdin logins/ssh
	sed -i '1a touch '"$work"'/prologue.$SLURMD_NODENAME' prologue
	submit "PATH=$work/logins:\$PATH DAOS_REMOTE_SHELL=ssh job-nodes.sh test -e $work/prologue.b && touch second"
	eventually is_idle
	test -e "$home1/second"

	# As at the time limit, all processes get SIGTERM, srun too. Both nodes still have their mounts, until the epilogue.
	job=$(submit 'launch-dfuse.sh $pool:job || exit
		trap "sleep 5; touch $dir/checkpoint; until [ -e seen ]; do sleep 0.1; done; exit" TERM
		touch running
		sleep 200 & wait')
	eventually test -e "$home1/running"
	scancel "$job"
	eventually nsenter --mount --target "$(cat slurmd.b.pid)" --setuid "$(id -u "$user1")" --setgid "$(id -g "$user1")" \
		test -e "/tmp/$pool/job/checkpoint"
	touch "$home1/seen"
	eventually is_idle
	not grep -F "/tmp/$pool" "/proc/$(cat slurmd.a.pid)/mounts" "/proc/$(cat slurmd.b.pid)/mounts"
	as_user daos filesystem find "daos://$pool/job/checkpoint"

	# A job array, on one node and on both. The first task ends, the second is cancelled, and the others go on writing.
	for nodes in 1 2; do
		job=$(submit 'set -e
			me=$SLURM_NNODES.$SLURM_ARRAY_TASK_ID
			[ $SLURM_ARRAY_TASK_ID = 1 ] || until [ -e up.$SLURM_NNODES.1 ]; do sleep 0.3; done
			launch-dfuse.sh $pool:job
			touch up.$me
			srun sh -ec "exec >$dir/$me.\$SLURMD_NODENAME; until [ -e stop.$me ]; do echo line; sleep 0.3; done; echo end"
			clean-dfuse.sh $pool:job
			touch done.$me' --array=1-4 -N $nodes -w a --open-mode=append)
		for task in 1 2 3 4; do eventually test -e "$home1/up.$nodes.$task"; done
		touch "$home1/stop.$nodes.1"
		eventually test -e "$home1/done.$nodes.1"
		scancel "${job}_2"
		eventually jobs_are 2
		touch "$home1/stop.$nodes".{3,4}
		eventually is_idle
		ls "$home1/done.$nodes".{3,4}
		not grep -F "/tmp/$pool" "/proc/$(cat slurmd.a.pid)/mounts" "/proc/$(cat slurmd.b.pid)/mounts"
	done
	as_user daos filesystem copy "daos://$pool/job" "$home1/results"
	[ "$(grep -rlx end "$home1/results" | wc -l)" = 9 ]
	slurm_logins
}

# No scheduler ends what a login has started, and the epilogue is switched off. The test's own namespace stands for node b.
slurm_logins() {
	local first second
	sed -i '2i exit' epilogue prologue
	mkfifo -m 666 logins/requests
	install -d -m 777 logins/commands
	install /dev/stdin logins/ssh <<-END
		#!/bin/sh
		[ "\$3" = b ] || exit 0
		file=\$(mktemp -p $work/logins/commands) && echo "\$4" >"\$file" && echo "\$file" >$work/logins/requests
		until [ -s "\$file.status" ]; do sleep 0.1; done
		cat "\$file.out" >&2
		exit "\$(cat "\$file.status")"
	END
	(set +e; while read -r file; do as_user sh -c 'sh "$0" >"$0.out" 2>&1; echo $? >"$0.status"' "$file" </dev/null; done <>logins/requests) &
	mounted() { grep -qF " /tmp/$pool/job " /proc/mounts; }
	has_ended() { [ -z "$(squeue -h -j "$1")" ]; }
	start() { # start NAME [OPTION-OF-DFUSE]: sets `job`
		job=$(submit "export PATH=$work/logins:\$PATH DAOS_REMOTE_SHELL=ssh
			launch-dfuse.sh \$pool:job ${2:-} && touch up.$1 && until [ -e stop.$1 ]; do sleep 0.3; done &&
			clean-dfuse.sh \$pool:job && touch done.$1" --open-mode=append)
		eventually test -e "$home1/up.$1"
	}
	kill_job() { scancel "$1"; eventually has_ended "$1"; }
	finish() { touch "$home1/stop.$1"; eventually test -e "$home1/done.$1"; }
	runs() { as_user env SLURM_CONF="$SLURM_CONF" SLURM_CLUSTER_NAME=test bash -c '. "$0" && runs "$1"' "$prefix/share/daos/mount-points.sh" "$1"; }

	not runs ,test:99999 # Slurm has forgotten it
	runs ,elsewhere:99999
	start killed; kill_job "$job"
	start other --read-only # it replaces the mount that only a killed job has
	first=$job
	start last --read-only; kill_job "$first"
	as_user ls "/tmp/$pool/job/checkpoint"
	finish last
	not mounted

	start stays; first=$job
	start leaves; finish leaves
	start unanswered # a controller that does not answer is no evidence
	install /dev/stdin bin/squeue <<<$'#!/bin/sh\necho "slurm_load_jobs error: Unable to contact slurm controller (connect failure)"; exit 1'
	finish unanswered
	rm bin/squeue
	as_user ls "/tmp/$pool/job/checkpoint"
	kill_job "$first" # the last job
	eventually not mounted

	# The step that has mounted ends before its job does.
	first=$(submit 'srun bash -c "launch-dfuse.sh $pool:job; true" && touch up.step && sleep 200' -N 1 -w a)
	eventually test -e "$home1/up.step"
	second=$(submit 'launch-dfuse.sh $pool:job && clean-dfuse.sh $pool:job && ls $dir/checkpoint && touch kept' -N 1 -w a)
	eventually has_ended "$second"
	test -e "$home1/kept"
	kill_job "$first"
	eventually not grep -F "/tmp/$pool" "/proc/$(cat slurmd.a.pid)/mounts"
}

# Slurm finds dfuse by its cgroup. It is in the first task when that is cancelled, and in the second when that reaches its limit.
# Only their scripts get SIGTERM, so dfuse is killed without warning.
array_steps() {
	local job task standby
	echo $$ >"$group/cgroup.procs"
	mkdir -p cgroup/freezer
	mount --bind "$group" cgroup/freezer
	printf 'CgroupPlugin=cgroup/v1\nCgroupMountpoint=%s\n' "$work/cgroup" >cgroup.conf
	site_start cgroup 10
	install -m 644 "$root/tests/cluster/programs/neighbour.py" "$home1"
	job=$(submit 'me=$SLURM_ARRAY_TASK_ID
		[ $me = 1 ] || until [ -e up.1 ]; do sleep 0.3; done
		launch-dfuse.sh $pool:job || exit
		[ $me != 2 ] || trap "sleep 1; echo last >$dir/checkpoint; sleep 600" TERM
		if [ $me = 3 ]; then
			/usr/bin/python3 neighbour.py $dir >steps && clean-dfuse.sh $pool:job && touch done
		else
			flock $dir/lock.$me sh -c "touch up.$me; sleep 600" & wait
		fi' --array=1-3 -N 1 -w a --time=10 --open-mode=append)
	process_of() { # process_of TASK NAME
		# shellcheck disable=SC2033 # it is the program grep
		pgrep -x "$2" | sed 's|.*|/proc/&/environ|' | xargs -r grep -lszx "SLURM_ARRAY_TASK_ID=$1" | cut -d / -f 3 | grep .
	}
	has_steps() { [ "$(wc -l <"$home1/steps")" -ge "$1" ]; }
	goes_on() { eventually has_steps $(($(wc -l <"$home1/steps") + 3)); }
	state_is() { scontrol show job "${job}_$1" | grep "JobState=$2"; }
	eventually test -e "$home1/up.2" -a -s "$home1/steps"
	process_of 1 dfuse

	standby=$(process_of 3 dfuse-standby)
	kill -STOP "$standby"
	scancel "${job}_1"
	eventually process_of 2 dfuse
	kill -CONT "$standby"
	eventually state_is 1 CANCELLED
	goes_on

	scontrol update "JobId=${job}_2" EndTime=now+1
	eventually process_of 3 dfuse
	eventually state_is 2 TIMEOUT
	goes_on

	touch "$home1/stop"
	eventually is_idle
	test -e "$home1/done"
	not grep -F "/tmp/$pool" "/proc/$(cat slurmd.a.pid)/mounts"
	as_user daos filesystem find "daos://$pool/job/checkpoint"
}

in_namespaces() { # Slurm has no authentication, so it gets a network of its own; everything ends with its namespace of processes
	env root="$root" shared="$shared" work="$work" port="$port" group="${group:-}" unshare --net --pid --kill-child --mount-proc \
		bash -exc '. "$0"; "$1"' "${BASH_SOURCE[0]}" "$1"
}
need_slurm() {
	need_users
	command -v slurmd slurmctld || skip "Slurm is not installed"
	trap 'rm -rf --one-file-system "/tmp/$pool" "$work/sys"; [ -z "${group:-}" ] || eventually find "$group" -depth -type d -delete' EXIT
}
slurm_job() {
	need_slurm
	in_namespaces slurm_steps
}
slurm_array() {
	need_slurm
	/usr/bin/python3 -c 'import h5py' || skip "h5py is not installed"
	local path
	path=/sys/fs/cgroup/freezer$(sed -n 's/^[0-9]*:freezer://p' /proc/self/cgroup)/daos-test-$$
	mkdir "$path" || skip "it needs the freezer of cgroup v1"
	group=$path
	in_namespaces array_steps
}
