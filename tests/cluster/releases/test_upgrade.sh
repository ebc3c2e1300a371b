# shellcheck shell=bash
# Rolling restarts, and the upgrade of a running system from the previous release.
. "$(dirname "${BASH_SOURCE[0]}")/../cluster.sh"

full_tests rolling_restart
full_tests hung_engine_stops restart_meets_trouble restart_is_careful upgrade_from_10_0_0 long_writes_with_10_0_0 shared_with_10_0_0 defaults_of_9_0_0

incarnations() { dmg -j system query | jq -r '.response.members[].incarnation' | sort; }
never_rebuilt() { dmg -j pool query tank | jq -e '.response.rebuild | .state == "idle" or (.state == "done" and .objects == 0 and (.degraded | not))'; }
releases_are() { [ "$(dmg -j system query -v | jq -r '[.response.members[].release] | join(" ")')" = "$*" ]; }
has_finding() { dmg -j system query | jq -e --arg kind "$1" 'any(..; .kind? == $kind)' >/dev/null; }

rolling_restart() {
	local before
	server_yml="rebuild_delay: 1"
	start_cluster 3
	make_containers
	fails_with "add --rolling" dmg system restart
	fails_with "not a member" dmg system restart --rolling --ranks=7
	before=$(incarnations)
	on c1 daos container create --type=POSIX --properties=rd_fac:0 tank plain
	fails_with "container tank/plain (its rd_fac is 0)" dmg system restart --rolling
	[ "$(incarnations)" = "$before" ]
	on c1 daos container destroy tank plain

	on s2 sed -i 's/^telemetry_port: .*/telemetry_port: 9292/' /etc/daos/daos_server.yml
	start_writers
	says "[3/3]" dmg system restart --rolling
	stop_writers
	[ -z "$(comm -12 <(incarnations) <(echo "$before"))" ]
	[ -n "$(on s2 ss -Hltn 'sport = 9292')" ] # daos_server has read its file again
	never_rebuilt
	not has_finding rolling_restart
}

hung_engine_stops() {
	local pid
	start_cluster 3
	make_containers
	pid=$(engine_pid s3)
	kill -STOP "$pid"
	dmg system stop --ranks=2
	[ -z "$(engine_pid s3)" ]
	dmg system start --ranks=2
	says "[0-2] Joined" dmg system query
}

restart_meets_trouble() {
	local before
	server_yml="rebuild_delay: 1"
	start_cluster 4
	make_containers

	# What a killed dmg leaves behind: no rebuild begins, and the next run starts the rank.
	dmg system set-attr rolling_restart:3
	dmg system stop --ranks=3
	eventually redundancy_is tank degraded
	sleep 5 # no rebuild may begin in this time
	never_rebuilt
	has_finding rolling_restart
	says "An earlier restart ended at ranks 3" dmg system restart --rolling --ranks=3
	not has_finding rolling_restart

	# An engine that does not come back ends the restart before the next one is stopped.
	dmg pool set-prop tank self_heal:exclude
	before=$(incarnations)
	for node in s2 s3 s4; do on "$node" sed -i 's/targets: 1/targets: 2/' /etc/daos/daos_server.yml; done
	fails_with "has not come back" dmg system restart --rolling --ranks=1-3
	joined adm 3
	[ "$(comm -12 <(incarnations) <(echo "$before") | wc -l)" -ge 3 ]
	fails_with "lacks redundancy" dmg system restart --rolling --force
	joined adm 3
}

restart_is_careful() {
	local before first
	start_cluster 3
	make_containers

	# A server that would not start again is not stopped.
	before=$(incarnations)
	on s2 sh -c 'echo "prot: 1" >>/etc/daos/daos_server.yml'
	fails_with "unknown key 'prot'" dmg system restart --rolling --ranks=1
	on s2 sed -i /^prot:/d /etc/daos/daos_server.yml
	on s2 sh -c 'echo junk >/etc/daos/certs/server.crt'
	fails_with "server.crt" dmg system restart --rolling --ranks=1
	on s2 cp "$work/certs/server.crt" /etc/daos/certs/
	says "is valid" on s2 daos_server start --check
	[ "$(incarnations)" = "$before" ]

	# dmg passes over a server that closes the connection, as one does while it stops.
	on s1 python3 -c 'import socket
s = socket.create_server(("10.0.0.1", 10009))
for _ in range(2): s.accept()[0].close()' &
	first=$!
	closer_listens() { [ -n "$(on s1 ss -Hltn 'sport = 10009')" ]; }
	eventually closer_listens
	fails_with "is stopping" dmg -l s1:10009,s1:10008 pool list
	says tank dmg -l s1:10009,s2 pool list
	wait $first

	# Another run that is alive is left alone. One that is silent is replaced.
	dmg system set-attr rolling_restart_run_x:0
	(for ((n = 1; ; n++)); do
		[ ! -e "$work/silent" ] || exit 0
		dmg system set-attr "rolling_restart_run_x:$n"
		sleep 0.5
	done) &
	first=$!
	fails_with "another rolling restart is running" dmg system restart --rolling
	[ "$(incarnations)" = "$before" ]
	touch "$work/silent"
	wait $first
	omits "only the engines" dmg system restart --rolling --ranks=1
	says "No system attributes" dmg system get-attr
}

replace_agent() { # replace_agent NODE PREFIX
	local agent
	agent=$(cat "$nodes/$1.daos_agent.pid")
	kill "$agent"
	wait "$agent"
	PATH=$2/bin:$PATH start_agent "$1"
}
replace_client() { # replace_client NODE PREFIX [OPTION-OF-DFUSE...]
	local cont
	for cont in rp ec; do on "$1" fusermount3 -u "/srv/$cont"; done
	replace_agent "$1" "$2"
	for cont in rp ec; do PATH=$2/bin:$PATH mount_on "$1" tank $cont "${3:---disable-caching}" "${@:4}"; done
}
checksums() { on "$1" sh -c 'cd /srv && find rp ec -type f | sort | xargs md5sum'; }

replace_programs() { # replace_programs NODE PREFIX: the agent, and dfuse under its mounts
	local cont
	replace_agent "$1" "$2"
	for cont in rp ec; do on "$1" "$2/bin/dfuse" --replace /srv/$cont; done
}

upgrade_from_10_0_0() { # no writer stops, and no mount is made again
	local old new node
	need_release ceeaf65ba "${DAOS_TEST_10_0_0:-}"
	new=$(command dmg -j version | jq -r .response.release)
	ln -sfn "$old" "$work/installed"
	PATH=$work/installed/bin:$PATH start_cluster 5
	PATH=$old/bin:$PATH make_containers --size=3GiB
	replace_client c1 "$old" --write-behind=all
	replace_client c2 "$old" --write-behind=on
	on c2 cp -r "$shared/small_tree" /srv/ec/tree
	on c2 "$old/bin/daos" container create-snap tank ec --snap=before
	start_writers c1:rp c1:ec c2:rp c2:ec
	on c2 mkdir /srv/ec/intercepted /srv/{rp,ec}/long
	on c2 env LD_PRELOAD="$old/lib64/libpil4dfs.so" LD_LIBRARY_PATH="$old/lib64" \
		python3 "$helpers/programs/rewriter.py" /srv/ec/intercepted "$work/enough" --long &
	writers+=($!)
	for node in c1:ec c2:rp; do
		on "${node%:*}" python3 "$helpers/programs/rewriter.py" "/srv/${node#*:}/long" "$work/enough" --long &
		writers+=($!)
	done
	releases_are 10.0.0{,,,,}

	ln -sfn "$prefix" "$work/installed"
	dmg system restart --rolling --ranks=4
	fails_with 10.0.0 dmg -l s1 system upgrade
	fails_with 10.0.0 dmg -l s1 pool upgrade tank
	for node in s1 s5; do fails_with "dmg system upgrade" dmg -l $node pool accept-loss tank; done
	dmg system restart --rolling --ranks=0-3
	releases_are "$new"{,,,,}
	replace_programs c1 "$prefix"
	on c1 daos container create --type=POSIX --properties=rd_fac:1 tank between
	says "9->10" dmg pool list

	# Everything can go back until the features are enabled.
	replace_programs c1 "$old"
	ln -sfn "$old" "$work/installed"
	dmg system restart --rolling
	releases_are 10.0.0{,,,,}
	on c1 "$old/bin/daos" container query tank between

	ln -sfn "$prefix" "$work/installed"
	dmg system restart --rolling
	says "System upgraded" dmg system upgrade
	for node in c1 c2; do
		fails_with "root@$node" dmg pool upgrade tank
		replace_programs $node "$prefix"
	done
	says "release 11" dmg pool upgrade tank
	says "needs no upgrade" dmg pool upgrade tank
	not has_finding pool_not_upgraded
	dmg pool exclude tank --ranks=4 --wait
	stop_writers
	[ "$(checksums c1)" = "$(checksums c2)" ]
	on c1 diff -r --no-dereference "$shared/small_tree" /srv/ec/tree
	on c1 diff -r --no-dereference "$shared/small_tree" /srv/ec/.snapshots/before/tree

	# There is no way back now, and the refusal names the remedy.
	fails_with DER_NOTSUPPORTED on c1 "$old/bin/daos" pool query tank
	for node in s{1..5}; do cat "$(log_of "$node" daos_server)"; done | grep "a client on c1: .*10.0.0.*Install release $new"
	stop_server s5
	PATH=$old/bin:$PATH launch s5 daos_server start
	eventually says Errored dmg -l s5 system query
}

kill_long_writers() { # kill_long_writers PREFIX-OF-C1 SERVER:PREFIX...: the servers are killed too, one after the other
	local node cont library server pid pids=()
	rm -f "$work/long.stop"
	for node in c1 c2; do
		library=$prefix/lib64
		[ $node = c2 ] || library=$1/lib64
		for cont in rp ec; do
			on $node env LD_PRELOAD="$library/libpil4dfs.so" LD_LIBRARY_PATH="$library" \
				python3 "$helpers/releases/long_writers.py" "/srv/$cont/$node" "$work/long.stop" &
			pids+=($!)
		done
	done
	for server in "${@:2}"; do
		sleep 5 # for the writers
		kill_server "${server%%:*}"
		PATH=${server#*:}/bin:$PATH start_server "${server%%:*}"
		eventually joined adm 4
		eventually redundancy_is tank normal
	done
	touch "$work/long.stop"
	for pid in "${pids[@]}"; do wait "$pid"; done
	[ "$(checksums c1)" = "$(checksums c2)" ]
}

long_writes_with_10_0_0() { # servers of both releases serve clients of both, and then all have the windows of level 11
	local old
	need_release ceeaf65ba "${DAOS_TEST_10_0_0:-}"
	ln -sfn "$old" "$work/installed"
	PATH=$work/installed/bin:$PATH start_cluster 4
	PATH=$old/bin:$PATH make_containers --size=3GiB
	ln -sfn "$prefix" "$work/installed"
	dmg system restart --rolling --ranks=2-3
	replace_client c2 "$prefix"
	kill_long_writers "$old" "s2:$old" "s4:$prefix"

	dmg system restart --rolling --ranks=0
	stop_server s2
	start_server s2
	eventually redundancy_is tank normal
	replace_client c1 "$prefix"
	eventually dmg system upgrade
	eventually dmg pool upgrade tank
	kill_long_writers "$prefix" "s2:$prefix" "s3:$prefix"
}

write_across_replacement() { # write_across_replacement FROM TO: the library is suspended for longer than its lease, mostly in a write
	on c1 env LD_PRELOAD="$1/lib64/libpil4dfs.so" python3 "$helpers/releases/suspended_writer.py" /srv/rp/suspended \
		"env -u LD_PRELOAD $2/bin/dfuse --replace /srv/rp && sleep 6"
}

shared_with_10_0_0() { # a client that gets its handles from a mount does not connect, and still has to fit the pool
	local old
	need_release ceeaf65ba "${DAOS_TEST_10_0_0:-}"
	ln -sfn "$old" "$work/installed"
	PATH=$work/installed/bin:$PATH start_cluster 3
	PATH=$old/bin:$PATH make_containers
	ln -sfn "$prefix" "$work/installed"
	dmg system restart --rolling
	says "a dfuse of another version" write_across_replacement "$old" "$prefix"
	says "a dfuse of another version" write_across_replacement "$prefix" "$old"
	on c1 mkdir /srv/other
	on c1 dfuse -m /srv/other --pool tank --cont rp
	on c1 python3 "$helpers/releases/mapped_holder.py" /srv/rp /srv/other {"$prefix","$old","$prefix","$old"}/bin/dfuse
	on c1 fusermount3 -u /srv/other
	fails_with root@c1 dmg pool upgrade tank
	replace_client c1 "$prefix" --enable-caching
	replace_client c2 "$prefix"
	eventually dmg pool upgrade tank
	fails_with "cannot use an upgraded pool" on c1 "$old/bin/dfuse" --replace /srv/rp
	says "a dfuse of another version" on c1 env D_IL_REPORT=1 D_IL_NO_BYPASS=1 LD_PRELOAD="$old/lib64/libpil4dfs.so" \
		dd if=/bin/bash of=/srv/rp/copy bs=1M
	on c2 cmp /bin/bash /srv/rp/copy

	on c1 mkdir /srv/first /srv/second
	on c1 dfuse -m /srv/first --pool tank --cont rp --dump-handles "$work/handles"
	fails_with "cannot use an upgraded pool; install release" on c1 "$old/bin/dfuse" --replace /srv/first
	fails_with handles on c1 "$old/bin/dfuse" -m /srv/second --read-handles "$work/handles"
	on c1 dfuse -m /srv/second --read-handles "$work/handles"
	on c1 cmp /bin/bash /srv/second/copy
}

defaults_of_9_0_0() { # a conversion keeps its ACLs, its snapshots without a user, and its containers with older data
	local old node dir=$nodes/s3/srv/daos
	as_writer() { on c1 setpriv --reuid=nobody --regid=root --clear-groups daos container "$1" tank plain "${@:2}"; }
	need_release 330b9248 "${DAOS_TEST_9_0_0:-}"
	ln -sfn "$old" "$work/installed"
	PATH=$work/installed/bin:$PATH
	start_cluster 3
	dmg pool create --size=600MiB tank
	dmg pool set-prop tank self_heal:exclude
	on c1 daos container create --type=POSIX --properties=rd_fac:0 tank plain
	on c1 daos container create-snap tank plain --snap=friday
	on c1 daos container create-snap tank plain --snap=backup.0123.old
	stop_server s3
	cp -a --sparse=always "$dir" "$dir.copy"
	launch s3 daos_server start
	eventually redundancy_is tank normal
	with_mount c1 tank plain cp -r "$shared/small_tree" /srv/mnt/tree
	stop_server s3
	rm -r "$dir"
	mv "$dir.copy" "$dir"
	launch s3 daos_server start
	eventually has_finding data_older
	eventually redundancy_is tank normal

	for node in s{1..3}; do stop_server "$node"; done
	PATH=${PATH#*:}
	for node in s{1..3}; do launch "$node" daos_server start; done
	eventually says converted dmg system upgrade
	replace_agent c1 "$prefix"
	eventually has_finding data_older
	eventually fails_with "plain (rank 2); have their files checked" dmg pool upgrade tank
	dmg system accept-storage --ranks=2
	says "delete-acl tank plain --principal=GROUP@" dmg pool upgrade tank
	dmg pool update-acl tank --entry=A:G:GROUP@:rc
	fails_with NO_PERM as_writer destroy-snap --snap=friday
	as_writer destroy-snap --snap=backup.0123.old
	on c1 daos container delete-acl tank plain --principal=GROUP@
	omits GROUP@ dmg pool upgrade tank
}
