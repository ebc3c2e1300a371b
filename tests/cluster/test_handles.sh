# shellcheck shell=bash
# What becomes of the handles of ordinary users: programs that are killed, fork or share them, agents that restart, nodes
# that die, eviction. Also who owns a new pool, and a user who may only read.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

default_tests pool_of_caller reader_only
full_tests killed_programs
default_tests agent_restart evictions
default_tests job_start
full_tests shared_rights shared_ends shared_successor shared_unknown lone_processes
full_tests dead_node shared_files_of_killed
full_tests many_handles

setup() {
	start_system
	gcc -O2 -Wall -Wextra -Werror -o "$work/holder" "$root/tests/cluster/programs/holder.c" -I"$prefix/include" \
		-L"$prefix/lib64" -Wl,-rpath,"$prefix/lib64" -ldaos -ldfs -lgurt
	install -d -m 777 "$work/h"
	[ ! -d "$home1" ] || allow_users tank
}

hold() { # hold NAME MODE POOL CONT: a program of the first user (or of $who), see holder.c
	run_as "${who:-$user1}" "$work/holder" "$2" "$3" "$4" "$work/h/$1" 2>"$work/h/$1.log" &
	eventually test -e "$work/h/$1.pid"
}
end() { # end NAME: kill the program, and wait until the kernel has released all that it had
	local pid
	pid=$(cat "$work/h/$1.pid")
	kill -KILL "$pid"
	eventually not is_running "$pid"
}
is_running() { grep -qs '^State:\s*[^Z[:space:]]' "/proc/$1/status"; }
stores() { # stores NAME RESULT: the program stores a value, with that result
	rm -f "$work/h/$1.result"
	kill -USR1 "$(cat "$work/h/$1.pid")"
	eventually test -e "$work/h/$1.result"
	[ "$(cat "$work/h/$1.result")" = "$2" ]
}
has_handles() { # has_handles CONT NUMBER: besides the one of this query
	as_user daos -j container query tank "$1" | grep -q "\"num_handles\": $(($2 + 1)),"
}
create() { for c in "$@"; do as_user daos container create tank "$c"; done; }
witness() { # witness NAME: wait until the service has closed the handles of a program that is killed now
	create "$1"
	hold "$1" open tank "$1"
	end "$1"
	eventually has_handles "$1" 0
}
agent_start() { # agent_start NODE: the agent of another node, in the background
	daos_agent -o "$work/sys/etc/daos_agent.yml" -s "$work/$1" -l "$work/sys/log/agent-$1.log" &
	agent=$!
	eventually env DAOS_AGENT_DRPC_DIR="$work/$1" daos pool query tank
}
agent_stop() { # with SIGTERM, so that it removes what it has in /dev/shm
	kill "$agent"
	wait "$agent"
}

pool_of_caller() {
	need_users
	local own=(dmg -o "$work/own.yml")
	install -m 400 -o "$user1" "$work/sys/etc/certs/admin.key" "$home1" # an administrator who is not root
	sed "s|key: .*|key: $home1/admin.key|" "$work/sys/etc/daos_control.yml" >"$work/own.yml"
	as_user "${own[@]}" pool create --size=$((${DAOS_TEST_TARGETS:-1} * 512))MiB mine
	dmg pool get-acl mine | tee acl
	grep -qx "# Owner: $user1@" acl
	grep -qx "# Owner Group: $user1@" acl
	as_user daos container create mine c
	fails_with DER_NO_PERM as_other_user daos pool query mine
	dmg pool destroy --recursive mine
	as_user "${own[@]}" pool create --size=$((${DAOS_TEST_TARGETS:-1} * 512))MiB --user="$user2" theirs
	dmg pool get-acl theirs | tee acl
	grep -qx "# Owner: $user2@" acl
	grep -qx "# Owner Group: $user1@" acl
	dmg pool destroy theirs
}

reader_only() {
	need_users
	echo "for reading" >"$mnt/readme"
	dmg pool update-acl tank -e "A::$user2@:r"
	daos container update-acl tank home -e "A::$user2@:r"
	as_other_user "$work/holder" readonly tank home readme >got
	allow_users tank
	cmp got "$mnt/readme"
}

killed_programs() {
	need_users
	create killed execed forked shared
	hold killed open tank killed
	not as_user daos container destroy tank killed 2>err
	grep DER_BUSY err
	end killed
	hold execed exec tank execed
	hold forked daemon tank forked
	agent_start second
	hold first open tank shared
	DAOS_AGENT_DRPC_DIR=$work/second hold rank import "$work/h/first.pool" "$work/h/first.cont"
	end first
	eventually as_user daos container destroy tank killed
	eventually has_handles execed 0
	witness after_first
	has_handles forked 1
	has_handles shared 1
	stores forked DER_SUCCESS
	stores rank DER_SUCCESS
	end forked
	end rank
	agent_stop # at once, as a job's epilogue does
	eventually has_handles forked 0
	eventually has_handles shared 0
}

agent_restart() {
	local -x RUNTIME_DIRECTORY=$work/third # systemd says so, and an agent in a container then keeps its holds elsewhere
	need_users
	create lives dies
	agent_start third
	DAOS_AGENT_DRPC_DIR=$work/third hold lives open tank lives
	DAOS_AGENT_DRPC_DIR=$work/third hold dies open tank dies
	kill -KILL "$agent"
	wait "$agent" || true
	end dies
	rm -r "$work/third" # as systemd does with a RuntimeDirectory
	agent_start third
	eventually has_handles dies 0
	has_handles lives 1
	stores lives DER_SUCCESS
	end lives
	agent_stop
}

evictions() {
	need_users
	create both
	as_user daos container update-acl tank both -e "A::$user2@:rwt"
	hold own open tank both
	who=$user2 hold other open tank both
	as_user daos container evict tank both >out
	not test -s out
	has_handles both 1
	eventually stores own DER_NO_HDL
	grep 'it was evicted' "$work/h/own.log"
	stores own DER_NO_HDL
	stores other DER_SUCCESS

	not as_other_user daos container evict --all tank both 2>err
	grep -- '--all is for its owner.*DER_NO_PERM' err
	not as_user daos container evict tank nothing 2>err
	grep DER_NONEXIST err
	as_user daos -j container evict -a tank both | grep '"status": 0'
	has_handles both 0

	dmg pool create --size=$((${DAOS_TEST_TARGETS:-1} * 512))MiB --user="$user1" spare
	as_user daos container create spare c
	hold spare open spare c
	fails_with DER_BUSY dmg pool destroy --recursive spare
	[ "$(dmg pool evict spare)" = "Pool-evict command succeeded" ]
	dmg -j pool evict spare | grep '"status": 0'
	eventually stores spare DER_NO_HDL
	dmg pool destroy --recursive spare
	not dmg pool evict spare 2>err
	grep -x 'ERROR: dmg: pool evict failed: unable to find pool service with label "spare"' err
}

leave() { # leave NAME: the program disconnects and exits
	local pid
	pid=$(cat "$work/h/$1.pid")
	kill -USR2 "$pid"
	eventually not is_running "$pid"
	not grep '^holder:' "$work/h/$1.log"
}
refused() { # refused ERRNO POOL CONT: dfs_connect() of the first user (or of $who) fails
	fails_with "&connected): $1" run_as "${who:-$user1}" "$work/holder" connect "$2" "$3" "$work/h/refused"
}
create_posix() { for c in "$@"; do as_user daos container create --type=POSIX tank "$c"; done; }
service_requests() { metric daos_engine_requests_total 'ms_(pool_connect|cont_(open|query|alloc)|relayed|node_hold)'; }

job_start() {
	need_users
	local before i
	create_posix job
	before=$(service_requests)
	for i in {1..12}; do
		as_user "$work/holder" connect tank job "$work/h/job$i" 2>"$work/h/job$i.log" &
	done
	for i in {1..12}; do eventually test -e "$work/h/job$i.pid"; done
	i=$(($(service_requests) - before))
	echo "$i requests for 12 processes"
	[ "$i" -ge 4 ]
	[ "$i" -le 8 ] # beside the renewals of the lease
	has_handles job 1
	hold next connect tank job
	as_user env DAOS_JOBID=other "$work/holder" connect tank job "$work/h/named" 2>"$work/h/named.log" &
	eventually test -e "$work/h/named.pid"
	has_handles job 2
	leave named
	for i in {1..12}; do leave "job$i"; done
	stores next DER_SUCCESS
	fails_with DER_BUSY as_user daos container destroy tank job
	leave next
	as_user daos container destroy tank job
}

# The second process of each pair makes an engine keep the service's answer.
shared_rights() {
	need_users
	create_posix rights
	as_user daos container update-acl tank rights -e "A::$user2@:rwt"
	who=$user2 hold r1 connect tank rights
	who=$user2 hold r2 connect tank rights
	hold owner connect tank rights
	has_handles rights 2
	as_user daos container update-acl tank rights -e "A::$user2@:rt"
	who=$user2 refused 1 tank rights
	stores r2 DER_NO_HDL # the new list would refuse its handle

	hold o2 connect tank rights
	dmg pool delete-acl tank --principal "u:$user1@"
	refused 1 tank rights
	allow_users tank

	hold o3 connect tank rights
	hold o4 connect tank rights
	as_user daos container set-prop tank rights label:renamed
	refused 2 tank rights

	hold e1 connect tank renamed
	hold e2 connect tank renamed
	as_user daos container evict --all tank renamed
	hold e3 connect tank renamed
	stores e3 DER_SUCCESS
	eventually stores e2 DER_NO_HDL
	for name in r1 r2 owner o2 o3 o4 e1 e2; do leave "$name"; done
	stores e3 DER_SUCCESS
	leave e3
	as_user daos container destroy tank renamed
}

shared_ends() {
	need_users
	create_posix dead exported restarted
	hold d1 connect tank dead
	hold d2 connect tank dead
	end d1
	witness after_d1
	stores d2 DER_SUCCESS
	leave d2
	as_user daos container destroy tank dead

	agent_start fifth
	hold x1 connect tank exported
	hold x2 connect tank exported
	DAOS_AGENT_DRPC_DIR=$work/fifth hold x3 import "$work/h/x1.pool" "$work/h/x1.cont"
	end x1
	witness after_x1
	leave x2
	has_handles exported 1
	stores x3 DER_SUCCESS
	end x3

	DAOS_AGENT_DRPC_DIR=$work/fifth hold a1 connect tank restarted
	DAOS_AGENT_DRPC_DIR=$work/fifth hold a2 connect tank restarted
	kill -KILL "$agent"
	wait "$agent" || true
	agent_start fifth
	leave a1
	stores a2 DER_SUCCESS
	agent_stop
	leave a2
	as_user daos container destroy tank restarted
	agent_start fifth
	agent_stop
}

has_mib() { [ "$(as_user daos -j container query tank "$1" | jq '.response.usage.bytes / 1048576 | floor')" = "$2" ]; } # has_mib CONT NUMBER

shared_files_of_killed() { # the removed files of a killed process are freed, and those of the others stay
	need_users
	local name
	create_posix files
	as_user start-dfuse.sh -m "$home1/files" --pool tank --cont files
	for name in f8 f16 f32; do
		as_user dd if=/dev/urandom of="$home1/files/$name" bs=1M count="${name#f}" status=none
		hold $name keep tank files
	done
	has_handles files 2
	end f8 # it has opened the connection
	end f32
	as_user rm "$home1/files/"f{8,16,32}
	within 30 has_mib files 24 # f16 with its parity
	sleep 7 # two renewals of the lease
	as_user df "$home1/files"
	has_mib files 24
	end f16
	eventually has_mib files 0
	as_user clean-dfuse.sh "$home1/files"
}

# An engine has kept the answer for the predecessor. Its heartbeat would end that soon, so there are several rounds.
shared_successor() {
	local i user1=root
	successor_serves() { # successor_serves POOL NAME COMMAND...: the command destroys the container, or replaces its pool
		hold "$2-first" connect "$1" reborn
		hold "$2-second" connect "$1" reborn
		"${@:3}"
		as_user daos container create --type=POSIX "$1" reborn
		hold "$2-new" connect "$1" reborn
		stores "$2-new" DER_SUCCESS
		for name in first second new; do leave "$2-$name"; done
	}
	pool_create() {
		dmg pool create --size=$((${DAOS_TEST_TARGETS:-1} * 512))MiB reborn
	}
	pool_replace() { dmg pool destroy --force --recursive reborn && pool_create; }
	create_posix reborn
	for i in 1 2 3 4; do successor_serves tank "c$i" as_user daos container destroy --force tank reborn; done
	pool_create
	for i in {1..30}; do dmg pool set-prop reborn "space_rb:$i"; done # each makes a new map
	dmg pool evict reborn
	as_user daos container create --type=POSIX reborn reborn
	witness before_successor # the engines have heard of all that by then
	successor_serves reborn pool pool_replace
	dmg pool destroy --recursive reborn
}

# The second agent stands for a successor that has lost the record of the handles.
shared_unknown() {
	local user1=root
	create_posix unknown
	ln -s "$DAOS_AGENT_DRPC_DIR" "$work/replaced"
	DAOS_AGENT_DRPC_DIR=$work/replaced hold u1 connect tank unknown
	DAOS_AGENT_DRPC_DIR=$work/replaced hold u2 connect tank unknown
	agent_start sixth
	ln -sfn "$work/sixth" "$work/replaced"
	leave u1
	has_handles unknown 1
	leave u2
	eventually has_handles unknown 0
	agent_stop
}

# The upper half of an inode number counts the ranges of ids that the container has given out.
lone_processes() {
	local i user1=root
	for i in 1 2 3; do
		hold "lone$i" connect tank home
		leave "lone$i"
	done
	[ $((($(stat -c %i "$mnt/lone3") >> 32) - ($(stat -c %i "$mnt/lone1") >> 32))) = 2 ]
}

many_handles() {
	need_users
	create many
	hold many1 many tank many
	hold many2 many tank many
	has_handles many 3000
	end many1
	eventually has_handles many 1500
	end many2
	eventually has_handles many 0
}

dead_node() {
	need_users
	qs --stop
	echo 'client_lease_timeout: 5' >>"$work/sys/etc/daos_server.yml"
	qs --no-copy
	create silent dead
	hold silent open tank silent
	agent_start fourth
	DAOS_AGENT_DRPC_DIR=$work/fourth hold dead open tank dead
	kill -KILL "$agent"
	end dead
	eventually as_user daos container destroy tank dead
	eventually has_event 'has not renewed its lease for 5 s'
	has_handles silent 1
	stores silent DER_SUCCESS
	agent_start fourth
	agent_stop
}
