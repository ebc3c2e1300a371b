# shellcheck shell=bash disable=SC2016
# What a site puts around a job: modules, launch scripts, prologue and epilogue, and the examples.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests modules job_nodes launch_on_nodes clean_up_forms
full_tests launch_options launch_two_users job_hooks
full_tests script_of_the_manual
default_tests example_job
full_tests example_programs
full_tests job_array
full_tests job_hooks_busy job_hooks_requeued
mountless_tests job_nodes

pool=jobs-${shared##*[./]} # /tmp is the machine's, so /tmp/POOL needs a name of its own
examples=$prefix/share/daos/examples
unset PBS_NODEFILE PBS_JOBID SLURM_JOB_NODELIST SLURM_JOB_ID SLURM_JOB_USER DAOS_REMOTE_SHELL

setup() {
	qs --ranks 4 --size 1GiB --no-copy
	dmg pool create --size 1GiB "$pool"
	allow_users "$pool"
	daos container create --type=POSIX "$pool" root
	[ -d "$home1" ] || return 0
	as_user daos container create --type=POSIX "$pool" one
	as_other_user daos container create --type=POSIX "$pool" two
}

mounts_below() { awk -v top="$1/" 'index($2, top) == 1 { print $2 }' /proc/mounts; }
leave_tmp_clean() {
	mounts_below "/tmp/$pool" | xargs -rn 1 umount --lazy --no-canonicalize
	rm -rf --one-file-system "/tmp/$pool"
}
refuses() { # refuses TEXT COMMAND...: status 1 and one line that contains the text
	local said status=0
	said=$("${@:2}" 2>&1) || status=$?
	[[ $status = 1 && $said = ERROR:*"$1"* && $said != *$'\n'* ]] || { echo "status $status: $said"; return 1; }
}
with_modules() { # with_modules SCRIPT: as the first user, with nothing of DAOS in the environment
	as_user env -u DAOS_AGENT_DRPC_DIR PATH=/usr/bin:/bin UCX_NET_DEVICES=lo HYDRA_IFACE=lo bash -c \
		'cd; . /usr/share/modules/init/bash; module use "$1"; set -ex; eval "$2"' - "$prefix/share/modulefiles" "$1"
}

# An ssh that never leaves this machine. It notes the node and runs the command as a login shell would, in the node's mount
# namespace if it has one. The names end in .invalid, so they resolve to no host.
fake_ssh() {
	mkdir -p "$work/bin"
	cat >"$work/bin/ssh" <<-SH
		#!/bin/sh
		while :; do case \$1 in -l | -o) shift 2 ;; -*) shift ;; *) break ;; esac; done
		node=\$1 enter=
		shift
		echo "\$node" >>"$work/visited"
		[ "\$node" != down.invalid ] || exit 255
		[ ! -e "$work/\$node.pid" ] || enter="nsenter --mount --target \$(cat "$work/\$node.pid")"
		exec \$enter env -i PATH=/usr/bin:/bin NODE="\$node" sh -c "\$*"
	SH
	chmod +x "$work/bin/ssh"
	PATH=$work/bin:$PATH
}

modules() {
	need_users
	trap 'leave_tmp_clean; rm -f "$prefix/etc/daos/daos_agent_perf.yml"' EXIT
	mkdir -p "$prefix/etc/daos"
	ln -sfn "$work/sys/etc/daos_agent.yml" "$prefix/etc/daos/daos_agent.yml"
	local module
	for module in daos daos/base daos_perf; do # a site with one system
		with_modules "module load $module
			[ \$DAOS_AGENT_DRPC_DIR = $DAOS_AGENT_DRPC_DIR ]
			[ \$DAOS_PREFIX = $prefix ]
			[ \$DAOS_PRELOAD -ef $prefix/lib64/libpil4dfs.so ]
			daos pool query $pool
			module unload $module
			[ -z \"\$(env | grep DAOS_ | grep -v -e DAOS_TEST_ -e DAOS_CHECK_INVARIANTS)\$(command -v daos)\" ]"
	done

	with_modules "module load daos
		echo 'int main(void) { return 0; }' | gcc -xc - -o linked -Wl,--no-as-needed -ldaos -lgurt -lcart -lduns -ldfs -ldaos_common
		./linked"

	with_modules "mkdir -p venv/lib/python3.11/site-packages/pydaos
		export VIRTUAL_ENV=\$PWD/venv
		module load daos
		[ -z \"\${PYTHONPATH:-}\" ]
		rm -r venv"

	# A second system. Its directory is another name for the same agent's.
	ln -s "$DAOS_AGENT_DRPC_DIR" "$work/perf agent"
	printf '\xef\xbb\xbfruntime_dir: "%s" # comment\r\nname: perf\r\n' "$work/perf agent" >"$prefix/etc/daos/daos_agent_perf.yml"
	with_modules "export DAOS_AGENT_DRPC_DIR=/earlier
		module load daos
		[ \$DAOS_AGENT_DRPC_DIR = /earlier ]
		launch-dfuse_perf.sh $pool:one
		clean-dfuse.sh $pool:one
		module load daos_perf
		[ \"\$DAOS_AGENT_DRPC_DIR\" = '$work/perf agent' ]
		module load daos
		[ \$DAOS_AGENT_DRPC_DIR = /earlier ]
		module purge
		[ \$DAOS_AGENT_DRPC_DIR = /earlier ]"

	local line
	for line in "runtime_dir: /a b" "runtime_dir:  /a b  # c" "runtime_dir: '/a b'"; do
		printf '# runtime_dir: /no\n%s' "$line" >agent.yml
		[ "$(daos-agent-dir.sh agent.yml)" = "/a b" ]
	done
	echo 'name: x' >agent.yml
	[ "$(daos-agent-dir.sh agent.yml)" = /var/run/daos_agent ]
	refuses "nosuch.yml" daos-agent-dir.sh nosuch.yml
}

job_nodes() { # with each remote shell: every node once, the arguments unchanged, and a failure noticed
	local shell node text=$'it\'s "%h" 100% $HOME `id` \\n * ;\n&'
	fake_ssh
	printf '\xef\xbb\xbfa.invalid\r\n\r\n# comment\r\nb.invalid slots=2\r\na.invalid' >nodes
	printf 'a.invalid\ndown.invalid\n' >broken
	for shell in clush pdsh ssh ""; do
		export DAOS_REMOTE_SHELL=$shell
		rm -f visited ./*.got
		PBS_NODEFILE=nodes D_LOG_MASK=$text job-nodes.sh sh -c 'printf "%s|%s" "$2" "$D_LOG_MASK" >"$1/$NODE.got"' - "$work" "$text"
		[ "$(sort visited | xargs)" = "a.invalid b.invalid" ]
		[ "$(cat a.invalid.got b.invalid.got)" = "$text|$text$text|$text" ]
		PBS_NODEFILE=broken not job-nodes.sh true 2>said
		grep -q down said
	done

	export DAOS_REMOTE_SHELL=ssh
	seq -f 'n%g.invalid' 70 >many # more than run at a time
	[ "$(PBS_NODEFILE=many job-nodes.sh printenv NODE | sort -V)" = "$(cat many)" ]
	[ "$(SLURM_JOB_NODELIST=a.invalid,b.invalid job-nodes.sh printenv NODE | sort | xargs)" = "a.invalid b.invalid" ]
	printf '#!/bin/sh\n[ "$*" = "show hostnames n[1-2].invalid" ] && seq -f n%%g.invalid 2\n' >bin/scontrol
	chmod +x bin/scontrol
	[ "$(SLURM_JOB_NODELIST='n[1-2].invalid' job-nodes.sh printenv NODE | sort | xargs)" = "n1.invalid n2.invalid" ]
	[ "$(SLURM_JOB_NODELIST=a.invalid SLURM_JOB_NODELIST_HET_GROUP_0=a.invalid SLURM_JOB_NODELIST_HET_GROUP_1='n[1-2].invalid' \
		job-nodes.sh printenv NODE | sort | xargs)" = "a.invalid n1.invalid n2.invalid" ]
	for node in LSB_DJOB_HOSTFILE PE_HOSTFILE DAOS_HOSTFILE; do
		[ "$(env FLUX_JOB_ID=f1 $node=nodes job-nodes.sh printenv NODE | sort | xargs)" = "a.invalid b.invalid" ]
	done
	refuses DAOS_HOSTFILE env FLUX_JOB_ID=f1 job-nodes.sh true
	[ "$(job-nodes.sh echo here)" = here ]
	# One node: from a login node, and from that node under several of its names.
	printf '#!/bin/sh\n[ "$2" != alias.invalid ] || echo 127.0.1.1 STREAM\n' >bin/getent
	chmod +x bin/getent
	[ "$(SLURM_JOB_NODELIST=a.invalid job-nodes.sh printenv NODE)" = a.invalid ]
	[ "$(SLURM_JOB_NODELIST=a.invalid SLURMD_NODENAME=a.invalid NODE=here job-nodes.sh printenv NODE)" = here ]
	for node in "$HOSTNAME" "${HOSTNAME^^}.site.invalid" localhost alias.invalid; do
		[ "$(PBS_NODEFILE=<(printf '%s\n' "$node" "$node") NODE=here job-nodes.sh printenv NODE)" = here ]
	done
	refuses "cannot expand" env SLURM_JOB_NODELIST='n[1' job-nodes.sh true
	refuses "cannot read PBS_NODEFILE" env PBS_NODEFILE=nosuch job-nodes.sh true
	refuses "PBS_NODEFILE (/dev/null) names no node" env PBS_NODEFILE=/dev/null job-nodes.sh true
	refuses "names no node" env SLURM_JOB_NODELIST=, job-nodes.sh true
	refuses "clush, pdsh or ssh" env PBS_NODEFILE=nodes DAOS_REMOTE_SHELL=rsh job-nodes.sh true
	printf 'a.invalid\n-v\n' >broken
	refuses "'-v' in PBS_NODEFILE" env PBS_NODEFILE=broken job-nodes.sh true
}

launch_on_nodes() { # two nodes, each a mount namespace
	need_users
	local node shell dir=/tmp/$pool/root
	on() { nsenter --mount --target "$(cat "$work/$1.invalid.pid")" "${@:2}"; }
	trap 'for node in a b; do on $node umount -lq "/tmp/$pool/root" || :; done; rm -f ./*.invalid.pid; leave_tmp_clean' EXIT
	fake_ssh
	for node in a b; do
		unshare --mount sh -c 'umount -l "$1" && echo $$ >"$2" && exec sleep infinity' - "$mnt" "$node.invalid.pid" &
		eventually test -s $node.invalid.pid
	done
	printf 'a.invalid\nb.invalid\n' >nodes
	export PBS_NODEFILE=$work/nodes
	for shell in clush pdsh ssh; do
		export DAOS_REMOTE_SHELL=$shell
		launch-dfuse.sh "$pool:root"
		on a sh -c "echo $shell >$dir/$shell"
		[ "$(on b cat "$dir/$shell")" = $shell ]
		[ -z "$(mounts_below "/tmp/$pool")" ]
		clean-dfuse.sh "$pool:root"
		not on a mountpoint -q "$dir"
		not on b mountpoint -q "$dir"
	done
	# The other nodes are served when one does not answer.
	printf 'a.invalid\ndown.invalid\n' >nodes
	fails_with 'down.invalid' launch-dfuse.sh "$pool:root"
	on a test -e "$dir/ssh"
	fails_with 'down.invalid' clean-dfuse.sh "$pool:root"
	not on a mountpoint -q "$dir"
}

clean_up_forms() { # as the job scripts of other sites end
	need_users
	trap leave_tmp_clean EXIT
	local dir=/tmp/$pool/one form
	for form in "$pool:one" .. ""; do
		as_user bash -ec 'launch-dfuse-with-caching.sh "$1:one" --write-behind=all
			mkdir -p "$2/in"; cd "$2/in"; echo "form $3" >>forms
			clean-dfuse.sh $3' - "$pool" "$dir" "$form"
		[ -z "$(mounts_below "/tmp/$pool")" ]
	done
	as_user start-dfuse.sh oneScratch --pool "$pool" --cont one -m "$home1/a b/"
	[ "$(as_user cat "$home1/a b/in/forms" | wc -l)" = 3 ]
	refuses "name $home1/a b, which holds it" as_user clean-dfuse.sh "$home1/a b/in"
	refuses "not a mount point of dfuse" clean-dfuse.sh /proc
	refuses "1 open file" as_user bash -c 'exec 3<"$1/in/forms"; clean-dfuse.sh "$1" 3<&-; exit' - "$home1/a b"
	as_user bash -ec 'cd "$1"; clean-dfuse.sh "$1"; daos container check "$2" one' - "$home1/a b" "$pool"
	[ -z "$(mounts_below "$home1")" ]
}

script_of_the_manual() {
	need_users
	trap leave_tmp_clean EXIT
	pool=$pool-page # redundant, as a new pool is by default
	dmg pool create --size 512MiB --properties rd_fac:1 "$pool"
	allow_users "$pool"
	sed -n "s/=tank$/=$pool/; /^## A script from another site/,\$p" "$root/docs/use/jobs.md" >page.md
	sed -n '/^```sh$/,/^```$/{/^```/!p}' page.md >"$home1/job.sh"
	with_modules "export DAOS_AGENT_DRPC_DIR=$DAOS_AGENT_DRPC_DIR; python3 $helpers/programs/transcript.py" <page.md
}

task_processes() { grep -lszxF "SLURM_JOB_ID=$1-$$" /proc/[0-9]*/environ | cut -d / -f 3 || true; }
job_array() { # the tasks of one user on one node
	trap leave_tmp_clean EXIT
	local dir=/tmp/$pool/root
	task() { SLURM_JOB_ID=$1-$$ SLURM_JOB_NODELIST=localhost "$2" "daos://$pool/root" "${@:3}"; }
	ended() { [ -z "$(task_processes "$1")" ]; }
	killed() { task_processes "$1" | xargs -r kill -KILL || true; ended "$1"; } # as by a scheduler; a keeper may start a further dfuse
	task 1 launch-dfuse.sh & task 2 launch-dfuse.sh && wait $!
	task 1 clean-dfuse.sh && task 2 clean-dfuse.sh
	[ -z "$(mounts_below "/tmp/$pool")" ]

	for id in 1 2 3 4; do task $id launch-dfuse.sh; done
	refuses "other options" task 5 launch-dfuse.sh --read-only
	DAOS_AGENT_DRPC_DIR=$work refuses "other options" task 5 launch-dfuse.sh # it may be that of another system
	refuses "by this job" task 2 launch-dfuse.sh
	exec 5>"$dir/log"
	flock 5
	task 4 clean-dfuse.sh 5>&-
	task 1 clean-dfuse.sh 5>&- # its dfuse passes the mount on, with the lock
	ended 1
	ended 4
	echo one >&5
	not flock -n "$dir/log" true
	local serving=2 other=3
	task_processes 2 | xargs -I{} cat /proc/{}/comm | grep -x dfuse || serving=3 other=2
	( # the locks do not depend on how soon the standby runs
		exec 5>&-
		task_processes $other | xargs kill -STOP
		eventually killed $serving
		sleep 1
		task_processes $other | xargs kill -CONT
	)
	echo two >&5
	not flock -n "$dir/log" true
	exec 5>&-
	[ "$(xargs <"$dir/log")" = "one two" ]
	task $other clean-dfuse.sh
	[ -z "$(mounts_below "/tmp/$pool")" ]
	ended $other

	# Two of three tasks are warned. The third keeps its delayed writes, and they keep their shares.
	serves() { task_processes "$1" | xargs -I{} cat /proc/{}/comm | grep -x "${2:-dfuse}"; }
	for id in 11 12 13; do task $id launch-dfuse.sh --write-behind=on; done
	exec 5>"$dir/delayed"
	flock 5
	echo one >&5
	{ task_processes 11; task_processes 12; } | xargs kill -TERM
	eventually serves 13
	eventually serves 11 dfuse-standby
	eventually killed 12
	echo two >&5
	exec 5>&-
	task 13 clean-dfuse.sh
	[ "$(xargs <"$dir/delayed")" = "one two" ]
	task 11 clean-dfuse.sh
	[ -z "$(mounts_below "/tmp/$pool")" ]
	ended 11

	# A warned task keeps the mount if the other one is killed during the handover.
	for id in 14 15; do task $id launch-dfuse.sh; done
	other=$(grep -lsx dfuse-standby /proc/[0-9]*/comm | cut -d / -f 3 | grep -xF "$(task_processes 15)" || :)
	local children=() deadline=$((SECONDS + 60))
	stat "$dir/log" # the handover waits until the kernel has forgotten this
	task_processes 14 | xargs kill -TERM
	until [[ ${#children[@]} -ge 2 || $SECONDS -ge $deadline ]]; do read -ra children <"/proc/$other/task/$other/children" || :; done
	kill -KILL "$other" "${children[@]}" || :
	eventually killed 15
	eventually serves 14 dfuse-standby
	echo checkpoint >"$dir/last"
	task 14 clean-dfuse.sh
	eventually ended 14

	# A warned task keeps its locks if the one that has dfuse is killed first.
	for id in 19 20; do task $id launch-dfuse.sh; done
	(exec 5>"$dir/last" && flock 5 && mkfifo go && read -r <go && echo checkpoint >&5) &
	eventually test -p go
	{ task_processes 20; task_processes 19; } | xargs kill -TERM
	task_processes 19 | xargs kill -STOP
	eventually killed 19
	eventually serves 20
	echo >go
	wait $!
	task 20 clean-dfuse.sh
	eventually ended 20

	# The locks of a killed task end, although a task that was suspended during the handover still is.
	for id in 16 17 18; do task $id launch-dfuse.sh; done
	start-dfuse.sh -m "$work/second" --pool "$pool" --cont root
	SLURM_JOB_ID=18-$$ flock "$dir/log" sh -c 'touch holding; exec sleep 600' &
	eventually test -e holding
	task_processes 17 | xargs kill -STOP
	task 16 clean-dfuse.sh
	task_processes 18 | xargs kill -STOP
	task_processes 18 | xargs kill -KILL
	flock -w 60 "$work/second/log" true
	task_processes 17 | xargs kill -CONT
	task 17 clean-dfuse.sh
	unmount "$work/second"

	task 6 launch-dfuse.sh
	eventually killed 6
	task 7 launch-dfuse.sh # in place of the dead mount
	SLURM_JOB_ID=8-$$ bash -c 'launch-dfuse.sh "$0" && touch begun && exec sleep 600' "$pool:root" &
	eventually test -e begun
	task 7 clean-dfuse.sh
	grep two "$dir/log"
	kill -KILL $! # the last task, of which nothing else is ended
	eventually ended 8
	[ -z "$(mounts_below "/tmp/$pool")" ]

	SLURM_JOB_ID=9-$$ bash -c 'launch-dfuse.sh "$0" -t 2 -e 1 && touch first && exec sleep 600' "$pool:root" &
	eventually test -e first
	refuses "other options" task 10 launch-dfuse.sh -t 1 -e 2
	SLURM_JOB_ID=10-$$ bash -ec 'exec 5>lock; flock 5; launch-dfuse.sh "$0" -e 1 -t 2; exec 5>&-; flock -n lock clean-dfuse.sh "$0"; :' "$pool:root"
	kill -KILL $! # the first task is the last
	eventually ended 9
	[ -z "$(mounts_below "/tmp/$pool")" ]
}

launch_options() {
	trap leave_tmp_clean EXIT
	local dir=/tmp/$pool/root script
	daos container create --type=POSIX "$pool" brief
	launch-dfuse.sh -t 2 "$pool:root" "$pool:brief" --read-only
	[ "$(grep -c "^dfuse:$pool/[a-z]* /tmp/$pool/[a-z]* fuse.daos ro," /proc/mounts)" = 2 ]
	refuses "mounted already" launch-dfuse.sh "$pool:root"
	clean-dfuse.sh "$pool:root" "$pool:brief"
	daos container destroy "$pool" brief # dfuse has closed it
	refuses "mounted neither" clean-dfuse.sh "$pool:root"

	# Edited copies, with nothing of DAOS in PATH
	mkdir copies
	cp "$prefix"/bin/{launch,clean}-dfuse.sh copies
	sed -i 's/^dfuse_options=()/dfuse_options=(-o multi-user --enable-caching)/' copies/launch-dfuse.sh
	env PATH=/usr/bin:/bin copies/launch-dfuse.sh "$pool:root"
	grep -q "^dfuse:$pool/root $dir .*allow_other" /proc/mounts
	env PATH=/usr/bin:/bin copies/clean-dfuse.sh "$pool:root"
	[ -z "$(mounts_below "/tmp/$pool")" ]

	refuses "POOL:CONT" launch-dfuse.sh "$pool:root" root
	refuses "POOL:CONT" launch-dfuse.sh "$pool:.."
	refuses "POOL:CONT" clean-dfuse.sh root
	refuses "--pool=x" launch-dfuse.sh "$pool:root" --pool=x
	refuses "--frobnicate" launch-dfuse.sh "$pool:root" --frobnicate
	refuses "nosuch" launch-dfuse.sh "$pool:nosuch"
	[ -z "$(mounts_below "/tmp/$pool")" ]
	for script in "$prefix"/bin/*.sh; do
		"$script" --help | grep "^Usage: ${script##*/} "
		test -s "$prefix/share/man/man1/${script##*/}.1" || test -s "$prefix/share/man/man8/${script##*/}.8"
	done
}

launch_two_users() {
	need_users
	trap leave_tmp_clean EXIT
	local top=/tmp/$pool
	as_user sh -c 'umask 077; launch-dfuse.sh "$1"' - "$pool:one"
	as_other_user launch-dfuse.sh "$pool:two"
	as_other_user touch "$top/two/file"
	fails_with 'Permission denied' as_other_user ls "$top/one"
	refuses "mounted already by user $user1" as_other_user launch-dfuse.sh "$pool:one"
	refuses "mount of user $user1" as_other_user clean-dfuse.sh "$pool:one"
	as_user clean-dfuse.sh "$pool:one"
	not test -e "$top/one"

	# The next user of the same container
	as_user daos container update-acl "$pool" one -e "A::$user2@:rwt"
	as_other_user launch-dfuse.sh "$pool:one"
	as_other_user clean-dfuse.sh "$pool:one" "$pool:two"

	# What another user left there is not followed, and not used if it is private or unprotected.
	leave_tmp_clean
	as_user ln -s "$home2" "$top"
	refuses "symbolic link of user $user1" as_other_user launch-dfuse.sh "$pool:two"
	rm "$top"
	as_user mkdir -m 755 "$top"
	refuses "chmod 1777 $top" as_other_user launch-dfuse.sh "$pool:two"
	chmod 777 "$top"
	refuses "chmod 1777 $top" as_other_user launch-dfuse.sh "$pool:two"
	chmod 1777 "$top"
	as_user ln -s "$home2" "$top/two"
	refuses "symbolic link of user $user1" as_other_user launch-dfuse.sh "$pool:two"
	[ -z "$(mounts_below "$top")$(mounts_below "$work" | grep -vxF "$mnt")" ]
}

# The prologue's agent is a second one for the same system.
hooks_begin() {
	need_users
	trap hooks_end EXIT
	sed "s|^runtime_dir:.*|runtime_dir: $work/job_agent|; s|^log_file:.*|log_file: $work/job_agent.log|" \
		sys/etc/daos_agent.yml >job_agent.yml
}
hooks_end() { # of a test that failed in the middle of a job
	local job
	for job in state/users/*/running/*; do
		[ ! -e "$job" ] || epilogue "${job##*/}" "$(id -nu "$(cut -d / -f 3 <<<"$job")")"
	done
	leave_tmp_clean
}
prologue() { env -i "$prefix/bin/daos-prologue.sh" --state-dir "$work/state" --system "$work/job_agent.yml" "$@"; }
epilogue() { env -i "$prefix/bin/daos-epilogue.sh" --state-dir="$work/state" "$@"; }
in_job() { run_as "$2" env PBS_JOBID="$1" DAOS_AGENT_DRPC_DIR="$work/job_agent" "${@:3}"; } # in_job ID USER COMMAND...
is_running() { [ -e "/proc/$1" ] && [[ $(ps -o stat= -p "$1") != Z* ]]; }

job_hooks() {
	hooks_begin
	local agent
	as_user start-dfuse.sh -m "$home1/before" --pool "$pool" --cont one
	prologue "1.$pool" "$user1" group name # PBS passes more arguments
	[ "$(stat -c %U:%a "/tmp/$pool")" = root:1777 ]
	chown "$user2" "/tmp/$pool"
	prologue "2.$pool" "$user1"
	[ "$(stat -c %U:%a "/tmp/$pool")" = root:1777 ]
	SLURM_JOB_ID=3.$pool SLURM_JOB_USER=$user2 daos-prologue.sh --state-dir state --system job_agent.yml
	agent=$(ls state/agents)
	is_running "$agent"
	in_job "1.$pool" "$user1" launch-dfuse.sh "$pool:one"
	in_job "2.$pool" "$user1" start-dfuse.sh -m "$home1/a b" --pool "$pool" --cont one
	in_job "3.$pool" "$user2" launch-dfuse.sh "$pool:two"
	as_user sh -c 'echo kept >"$1"' - "/tmp/$pool/one/kept"

	in_job "2.$pool" "$user1" launch-dfuse.sh "$pool:one"
	epilogue "1.$pool" "$user1" # it hands the mount over, so the job can be killed or requeued
	[ -z "$(grep -lszxF "PBS_JOBID=1.$pool" /proc/[0-9]*/environ || :)" ]
	prologue "1.$pool" "$user1"
	in_job "1.$pool" "$user1" launch-dfuse.sh "$pool:one"
	in_job "2.$pool" "$user1" clean-dfuse.sh "$pool:one"

	epilogue "1.$pool" "$user1" # the user's other job may use the mount
	as_user test -e "/tmp/$pool/one/kept"
	epilogue "2.$pool" "$user1"
	[ "$(mounts_below "/tmp/$pool")" = "/tmp/$pool/two" ]
	[ "$(mounts_below "$home1")" = "$home1/before" ]
	[ "$(as_user cat "$home1/before/kept")" = kept ]
	epilogue "2.$pool" "$user1" 2>&1 | grep 'nothing to do'
	in_job "3.$pool" "$user2" daos pool query "$pool"
	epilogue "3.$pool" "$user2"
	[ -z "$(mounts_below "/tmp/$pool")" ]
	not is_running "$agent"
	unmount "$home1/before"

	# An agent that was running before the job stays.
	daos-prologue.sh --state-dir state --system sys/etc/daos_agent.yml "4.$pool" "$user1"
	[ -z "$(ls state/agents)" ]
	epilogue "4.$pool" "$user1"
	daos pool query "$pool"

	# A recorded id that now belongs to another process is left alone.
	sleep infinity &
	prologue "5.$pool" "$user1"
	echo 1 >"state/agents/$!"
	epilogue "5.$pool" "$user1"
	is_running $!

	# A prologue that fails leaves nothing.
	printf 'runtime_dir: %s\nprot: 1\n' "$work/bad_agent" >bad_agent.yml
	refuses "bad_agent.yml did not start" prologue --system bad_agent.yml "6.$pool" "$user1"
	[ -z "$(find state/agents state/users -mindepth 1)" ]
	not test -e job_agent/daos_agent.sock
	refuses "id and user" prologue
	refuses "no user 'nosuch'" prologue 7 nosuch
	refuses "not a job id" prologue ../7 "$user1"
	refuses "only root" as_user daos-epilogue.sh 7 "$user2"
	refuses "writable by nobody else" daos-prologue.sh --state-dir "$home1" 7 "$user1"
}

job_hooks_requeued() { # PBS runs a job again under its id, while the user's other job has kept its mounts on the node
	hooks_begin
	local run dir=/tmp/$pool/one
	prologue "9.$pool" "$user1"
	for run in 1 2 3; do
		prologue "10.$pool" "$user1"
		in_job "10.$pool" "$user1" launch-dfuse.sh "$pool:one" --thread-count=$((run < 3 ? 2 : 3))
		refuses "by this job" in_job "10.$pool" "$user1" launch-dfuse.sh "$pool:one"
		in_job "10.$pool" "$user1" env PBS_JOBCOOKIE=$run start-dfuse.sh -m "$home1/own" --pool "$pool" --cont one
		refuses "by this job" in_job "10.$pool" "$user1" env PBS_JOBCOOKIE=$run start-dfuse.sh -m "$home1/own" --pool "$pool" --cont one
		as_user sh -c 'echo "$1" >>"$2/runs"' - $run "$dir"
		[ $run = 3 ] || epilogue "10.$pool" "$user1"
	done
	[ "$(as_user xargs -a "$home1/own/runs")" = "1 2 3" ]
	in_job "10.$pool" "$user1" clean-dfuse.sh "$pool:one" "$home1/own"
	[ -z "$(mounts_below "/tmp/$pool")$(mounts_below "$home1")" ]
	epilogue "10.$pool" "$user1"
	epilogue "9.$pool" "$user1"
}

job_hooks_busy() { # the job leaves a mount in use and a mount whose dfuse was killed
	hooks_begin
	local busy
	prologue "8.$pool" "$user1"
	in_job "8.$pool" "$user1" start-dfuse.sh -m "$home1/busy" --pool "$pool" --cont one
	in_job "8.$pool" "$user1" start-dfuse.sh -m "$home1/dead" --pool "$pool" --cont one
	busy=$(pgrep -f -- "dfuse -m $home1/busy ")
	kill_mount "$(pgrep -f -- "dfuse -m $home1/dead ")"
	as_user sh -c 'exec 3>"$1/busy/held" && : >"$1/holding" && exec sleep infinity' - "$home1" &
	eventually test -e "$home1/holding"
	epilogue "8.$pool" "$user1"
	[ -z "$(mounts_below "$home1")" ]
	not is_running "$busy"
	is_running $!
}

example_job() { # the batch script, by an ordinary user
	need_users
	trap leave_tmp_clean EXIT
	as_user env PATH=/usr/bin:/bin UCX_NET_DEVICES=lo HYDRA_IFACE=lo D_IL_REPORT=1 "$examples/job.sh" "$pool" >job.out 2>job.err ||
		{ cat job.out job.err; false; }
	cat job.out job.err
	grep -q '^Verified 4 files' job.out
	# Each rank wrote and read four blocks, all through the library.
	[ "$(grep -c '^libpil4dfs intercepting summary' job.err)" = 4 ]
	[ "$(grep -cE '^\[read +\] +4$' job.err)" = 4 ]
	[ "$(grep -cE '^\[write +\] +4$' job.err)" = 4 ]
	[ -z "$(mounts_below "/tmp/$pool")" ]
	as_user daos container get-prop "$pool" "job-$user1" | grep -E '\(rd_fac\) +1 *$'
	as_user daos container destroy "$pool" "job-$user1" # nothing has it open any more
}

example_programs() {
	need_users
	trap leave_tmp_clean EXIT
	local dir=/tmp/$pool/mpi
	with_modules "export DAOS_AGENT_DRPC_DIR=$DAOS_AGENT_DRPC_DIR
		module load daos
		make -f $examples/Makefile CFLAGS='-O1 -Wall -Wextra -Werror' dfs_io mpi_io hdf5_io counter
		daos container create $pool objects
		{ ./counter $pool objects && ./counter $pool objects; } >runs
		daos container create --type=POSIX --properties=rd_fac:1 $pool mpi
		launch-dfuse.sh $pool:mpi
		mpiexec.mpich -np 3 ./dfs_io $pool mpi dfs.dat
		export ROMIO_HINTS=$examples/romio_hints.txt
		ROMIO_PRINT_HINTS=1 mpiexec.mpich -np 3 ./mpi_io $dir/mpi.dat >hints
		D_IL_REPORT=1 LD_PRELOAD=$prefix/lib64/libpil4dfs.so mpiexec.mpich -np 3 ./hdf5_io $dir/values.h5 2>report"
	diff "$home1/runs" <(printf 'run %s\n' 1 2)
	grep -E '^\[write +\] +[1-9]' "$home1/report"
	grep -E 'romio_cb_write +value = enable' "$home1/hints"
	grep -E 'striping_unit +value = 2097152' "$home1/hints"
	# All three programs store the same numbers.
	as_user python3 -c 'import array, pathlib, sys
values = array.array("Q", range(3 * 262144)).tobytes()
dfs, mpi, hdf5 = (pathlib.Path(sys.argv[1], name).read_bytes() for name in ("dfs.dat", "mpi.dat", "values.h5"))
assert dfs == values and mpi == values and hdf5.startswith(b"\x89HDF") and values in hdf5' "$dir"
	as_user clean-dfuse.sh "$pool:mpi"
	as_user daos container destroy "$pool" mpi
}
