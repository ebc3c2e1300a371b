# shellcheck shell=bash
# Client nodes that are frozen, cut off or without their agent, and come back.
# DAOS_TEST_SECONDS sets how long nodes_come_and_go does harm, and DAOS_TEST_SEED repeats its faults.
. "$(dirname "${BASH_SOURCE[0]}")/../cluster.sh"

full_tests nodes_come_and_go lock_is_lost lock_protects_other_files lease_expires hard_mount_waits

pid_of() { cat "$nodes/$1.$2.pid"; } # pid_of NODE PROGRAM: the one that was launched last
kill_agent() {
	kill -KILL "$(pid_of "$1" daos_agent)"
	wait "$(pid_of "$1" daos_agent)" || true
	on "$1" rm /var/run/daos_agent/daos_agent.sock
}
small_system() { # small_system MOUNT-OPTION...: one server, and the container home on both nodes
	start_cluster 1
	dmg pool create --size=1GiB tank
	on c1 daos container create --type=POSIX tank home
	mount_on c1 tank home "$@"
	mount_on c2 tank home "$@"
}

declare -A programs=() # process ids, by node
be_away() {            # be_away NODE HOW SECONDS
	echo "$SECONDS s: $*"
	# shellcheck disable=SC2086
	case $2 in
	frozen)
		kill -STOP ${programs[$1]} "$(pid_of "$1" daos_agent)"
		sleep "$3"
		kill -CONT ${programs[$1]} "$(pid_of "$1" daos_agent)"
		;;
	cut-off)
		isolate "$1"
		sleep "$3"
		heal
		;;
	agentless)
		kill_agent "$1"
		sleep "$3"
		start_agent "$1"
		;;
	esac
}

nodes_come_and_go() { # nothing that was acknowledged is lost, and the same mounts work at the end
	local kinds=(sqlite flock lockf ofd drafts) ways=(frozen cut-off agentless) seed=${DAOS_TEST_SEED:-$((${DAOS_TEST_LONG:-0} ? RANDOM : 1))}
	local node kind end workers=() pid
	server_yml="client_lease_timeout: 15"
	start_cluster 5
	dmg pool create --size=2GiB --tier-ratio=20,80 tank
	for kind in locks drafts; do on c1 daos container create --type=POSIX --properties=rd_fac:1 tank $kind; done
	on c1 daos container set-attr tank drafts dfuse-write-behind:on
	rm -f "$work"/*.record "$work/enough"
	for node in c1 c2; do
		for kind in locks drafts; do
			mount_on $node tank $kind
			programs[$node]+=" $(pid_of $node dfuse)"
		done
		for kind in "${kinds[@]}"; do
			launch $node env -C "$work" python3 "$helpers/mount/programs/absent.py" "$kind" "/srv/$([ "$kind" = drafts ] && echo drafts || echo locks)" $node
			programs[$node]+=" $!" workers+=($!)
		done
	done
	echo "DAOS_TEST_SEED=$seed"
	RANDOM=$seed end=$((SECONDS + ${DAOS_TEST_SECONDS:-60}))
	while [ $SECONDS -lt $end ]; do
		sleep $((2 + RANDOM % 4))
		be_away c$((1 + RANDOM % 2)) "${ways[RANDOM % 3]}" $((RANDOM % 4 == 0 ? 20 : 2 + RANDOM % 12))
		for pid in "${workers[@]}"; do kill -0 "$pid"; done
	done
	rm -f "$work"/round.*.record
	for node in c1 c2; do
		for kind in "${kinds[@]}"; do eventually test -e "$work/round.$node.$kind.record"; done
	done
	touch "$work/enough"
	for pid in "${workers[@]}"; do wait "$pid"; done
	for node in c1 c2; do on $node python3 "$helpers/mount/programs/absent.py" check /srv/locks /srv/drafts; done
	grep -h "session of this node has ended" "$work"/sys/log/c?.dfuse.log
}

lock_is_lost() { # its process writes again after the close, the node says so once, and it grants no lock without its agent
	local holder
	small_system
	rm -f "$work/locked" "$work/taken"
	# shellcheck disable=SC2016
	on c1 bash -ec 'exec 3<>/srv/home/f 4>/srv/home/other; flock 3; touch locked
		until [ -e taken ]; do sleep 0.1; done
		echo late >&3 && exit 1
		echo late >&4 && exit 1
		exec 3>&-
		echo fine >&4' &
	holder=$!
	eventually test -e "$work/locked"
	kill_agent c1
	on c2 flock -w 10 /srv/home/f sh -c 'echo newer >/srv/home/f'
	touch "$work/taken"
	wait $holder
	[ "$(on c1 cat /srv/home/f /srv/home/other | xargs)" = "newer fine" ]
	[ "$(grep -c "session of this node has ended" "$(log_of c1 dfuse)")" = 1 ]
	says "No locks available" not on c1 flock -n /srv/home/f true
	start_agent c1
	on c1 flock /srv/home/f true
}

lock_protects_other_files() { # however a process came by the lock, and also if it writes before dfuse knows of the loss
	local name holders=() pid
	# shellcheck disable=SC2016
	local pause='touch "$work/$1.locked"; until [ -e "$work/taken" ]; do sleep 0.1; done'
	# shellcheck disable=SC2016
	local -A scripts=(
		[shell]='exec 9>$1.lock; flock 9; '$pause'; echo late >$1'
		[subshell]='(flock 9; '$pause'; sed -i s/newer/late/ $1) 9>$1.lock'
		[daemon]='for n in {1..200}; do exec {fd}</dev/null; done; exec {fd}>$1.lock; flock $fd; ('$pause'; echo late >$1; touch "$work/daemon.ended") &'
		[itself]='exec 9<$1; flock 9; '$pause'; echo late >$1'
		[successor]='exec 9>$1.lock; flock 9; '$pause'; until [ -e "$work/successor.ended" ]; do sleep 0.1; done; echo late >$1'
		[relock]='exec 9>$1.lock; flock 9; '$pause'; until [ -e "$work/successor.ended" ]; do sleep 0.1; done; exec 8>$1.second; flock 8; echo late >$1'
		[rename]='exec 9>$1.lock; flock 9; '$pause'; mv $1 $1.old'
		[attribute]='exec 9>$1.lock; flock 9; '$pause'; setfattr -n user.late $1'
		[library]='LD_PRELOAD=$library exec python3 -c "$writer" $1'
		[bystander]='LD_PRELOAD=$library exec python3 -c "$writer" $1'
	)
	local writer='
import fcntl, os, sys, time
name, work = sys.argv[1], os.environ["work"]
data = os.open(name, os.O_WRONLY)
if name == "library":
    fcntl.flock(os.open(name + ".lock", os.O_CREAT), fcntl.LOCK_EX)
os.pwrite(data, b"first", 0)
open(f"{work}/{name}.locked", "w").close()
while not os.path.exists(work + "/taken"):
    time.sleep(0.1)
open(f"{work}/{name}.writes", "w").close()
os.pwrite(data, b"later", 0)'
	small_system
	rm -f "$work"/*.{locked,writes,ended} "$work/taken"
	for name in "${!scripts[@]}"; do
		on c1 sh -c "echo first >/srv/home/$name"
		on c1 env -C /srv/home work="$work" writer="$writer" library="$prefix/lib64/libpil4dfs.so" bash -c "${scripts[$name]}" - "$name" &
		holders+=($!)
		eventually test -e "$work/$name.locked"
	done
	kill -STOP "$(pid_of c1 dfuse)" "$(pid_of c1 daos_agent)"
	for name in "${!scripts[@]}"; do on c2 flock "/srv/home/$name.lock" sh -c "echo newer >/srv/home/$name"; done
	touch "$work/taken"
	for name in library bystander; do eventually test -e "$work/$name.writes"; done
	sleep 1 # their writes must not get through in this time
	kill -CONT "$(pid_of c1 dfuse)" "$(pid_of c1 daos_agent)"
	on c1 flock /srv/home/successor.lock sh -c 'echo newer >/srv/home/successor'
	touch "$work/successor.ended"
	for pid in "${holders[@]}"; do wait "$pid" || true; done
	eventually test -e "$work/daemon.ended"
	[ "$(on c2 cat /srv/home/bystander)" = later ]
	unset 'scripts[bystander]'
	not on c2 env -C /srv/home grep -v newer "${!scripts[@]}"
	[ "$(on c2 env -C /srv/home cat "${!scripts[@]}" | wc -l)" = ${#scripts[@]} ]
	[ -z "$(on c2 getfattr /srv/home/attribute)" ]
}

no_handles_but() { [ "$(on c2 daos -j container query tank home | jq .response.num_handles)" = "$1" ]; }

lease_expires() { # the mount goes on afterwards; an eviction ends it
	server_yml="client_lease_timeout: 3"
	small_system
	on c1 sh -c 'echo before >/srv/home/f'
	kill_agent c1
	eventually no_handles_but 2
	start_agent c1
	on c1 flock /srv/home/f sh -c 'echo after >>/srv/home/f'
	[ "$(on c2 cat /srv/home/f | xargs)" = "before after" ]
	no_handles_but 3
	dmg pool evict tank
	eventually fails_with "after transport endpoint shutdown" on c1 cat /srv/home/f # it has a right to the directory
	grep evicted "$(log_of c1 dfuse)"
}

hard_mount_waits() { # for longer than another mount would, and a signal ends the wait
	local reader status=0
	export DAOS_SILENCE_TIMEOUT=5
	small_system --hard
	on c2 sh -c 'echo text >/srv/home/f'
	isolate c1
	# One after the other: in the kernel, a lookup waits for an earlier one of that name without regard to signals.
	on c1 timeout 2 cat /srv/home/f || status=$?
	[ $status = 124 ]
	on c1 cat /srv/home/f >"$work/read" &
	reader=$!
	sleep 15 # the length of the outage
	heal
	wait $reader
	[ "$(cat "$work/read")" = text ]
}
