# shellcheck shell=bash
# Rolling restarts, and the upgrade of a running system from earlier releases.
. "$(dirname "${BASH_SOURCE[0]}")/cluster.sh"

default_tests rolling_restart
full_tests restart_meets_trouble restart_is_careful upgrade_while_running upgrade_from_5e59c7e2 upgrade_from_4_0_0 upgrade_from_5_0_0
full_tests upgrade_from_6_0_0 shared_with_5_0_0 back_to_5_0_0 shared_with_6_0_0

last_release=750b0af9

incarnations() { dmg -j system query | jq -r '.response.members[].incarnation' | sort; }
never_rebuilt() { dmg -j pool query tank | jq -e '.response.rebuild | .state == "idle" or (.state == "done" and .objects == 0 and (.degraded | not))'; }
releases_are() { eventually shows_releases "$@"; } # dmg waits only 3 s for a server of 750b0af9
shows_releases() { [ "$(dmg -j system query -v | jq -r '[.response.members[].release] | join(" ")')" = "$*" ]; }
has_finding() { dmg -j system query | jq -e --arg kind "$1" 'any(..; .kind? == $kind)' >/dev/null; }
all_whole() { dmg -j pool list | jq -e 'all(.response.pools[].rebuild; .degraded == false and .state != "busy")' >/dev/null; }

rolling_restart() {
	local before
	server_yml="rebuild_delay: 1"
	start_cluster 3
	make_containers
	fails_with "add --rolling" dmg system restart
	fails_with "not a member" dmg system restart --rolling --ranks=7
	before=$(incarnations)
	on c1 daos container create --type=POSIX tank plain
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
	dmg system restart --rolling --ranks=1
	says "No system attributes" dmg system get-attr
}

replace_server() { # replace_server NODE PREFIX, as in the manual
	stop_server "$1"
	PATH=$2/bin:$PATH launch "$1" daos_server start
	eventually joined adm 5
	eventually all_whole
}
replace_client() { # replace_client NODE PREFIX [OPTION-OF-DFUSE]
	local cont agent
	agent=$(cat "$nodes/$1.daos_agent.pid")
	for cont in rp ec; do on "$1" fusermount3 -u "/srv/$cont"; done
	kill "$agent"
	wait "$agent"
	PATH=$2/bin:$PATH start_agent "$1"
	for cont in rp ec; do PATH=$2/bin:$PATH mount_on "$1" tank $cont "${3:---disable-caching}"; done
}
checksums() { on "$1" sh -c 'cd /srv && find rp ec -type f | sort | xargs md5sum'; }

upgrade_while_running() {
	local old new node sums
	need_release $last_release "${DAOS_TEST_LAST_RELEASE:-}"
	PATH=$old/bin:$PATH start_cluster 5
	PATH=$old/bin:$PATH make_containers
	start_writers c1:rp c1:ec c2:rp c2:ec
	releases_are $last_release{,,,,}
	fails_with "runs an earlier release" dmg system restart --rolling

	for node in s4 s1; do replace_server $node "$prefix"; done
	new=$(dmg -j system query -v | jq -r '.response.members[0].release')
	releases_are "$new" $last_release $last_release "$new" $last_release
	fails_with $last_release dmg system upgrade
	for node in s2 s3; do replace_server $node "$prefix"; done
	fails_with "rank 4 ($last_release)" dmg pool upgrade tank
	fails_with "dmg pool upgrade tank" dmg pool resize tank --size=2GiB
	replace_server s5 "$prefix"
	says "1->6" dmg pool list
	has_finding pool_not_upgraded

	# A rolling restart goes back to the release that is installed.
	ln -s "$prefix" "$work/installed"
	replace_server s1 "$work/installed"
	ln -sfn "$old" "$work/installed"
	dmg system restart --rolling --ranks=0
	releases_are $last_release "$new"{,,,}
	replace_server s1 "$prefix"
	fails_with "root@c1, root@c2" dmg pool upgrade tank

	# Mounts of both releases work together. The pool is then upgraded under the new ones.
	stop_writers
	sums=$(checksums c1)
	replace_client c1 "$prefix"
	[ "$(checksums c1)" = "$sums" ]
	start_writers c1:rp c1:ec c2:rp c2:ec
	on c2 flock /srv/rp/lock sh -c "! nsenter --target $(cat "$nodes/c1.pid") --mount flock -n /srv/rp/lock true"
	on c1 flock /srv/rp/lock sh -c "! nsenter --target $(cat "$nodes/c2.pid") --mount flock -n /srv/rp/lock true"
	says "System upgraded" dmg system upgrade
	fails_with "release: root@c2;" dmg pool upgrade tank
	stop_writers
	replace_client c2 "$prefix"
	start_writers c1:rp c1:ec c2:rp c2:ec
	on c1 flock /srv/rp/lock sh -c 'touch locked; until [ -e upgraded ]; do sleep 0.1; done' &
	eventually test -e "$work/locked"
	eventually says fencing dmg pool upgrade tank
	fails_with 'failed to get lock' on c2 flock --verbose -n /srv/rp/lock true
	touch "$work/upgraded"
	wait $!
	on c2 flock /srv/rp/lock true
	says "needs no upgrade" dmg pool upgrade tank
	omits UpgradeNeeded dmg pool list
	not has_finding pool_not_upgraded
	dmg system restart --rolling
	stop_writers
	[ "$(checksums c2 | grep -cFx "$sums")" = "$(wc -l <<<"$sums")" ]

	# There is no way back now, and both releases are named.
	fails_with DER_NOTSUPPORTED on c1 "$old/bin/daos" pool query tank
	for node in s{1..5}; do cat "$(log_of "$node" daos_server)"; done | grep "a client on c1: .*$last_release.*$new"
	stop_server s5
	PATH=$old/bin:$PATH launch s5 daos_server start
	eventually says Errored dmg -l s5 system query
	replace_server s5 "$prefix"
}

feature_names() { sed -n 's/^ *{FEAT_[A-Z_0-9]*, "\([^"]*\)".*/\1/p' | sort; } # in a version of feature.c

upgrade_from_5e59c7e2() { # the steps of docs/operation/upgrade.md, with mounts that cache
	local old new sums
	need_release 5e59c7e2
	ln -sfn "$old" "$work/installed"
	PATH=$work/installed/bin:$PATH start_cluster 5
	PATH=$old/bin:$PATH make_containers
	replace_client c1 "$old" --write-behind=all
	replace_client c2 "$old" --enable-caching
	on c2 cp -r "$shared/small_tree" /srv/ec/tree
	on c2 "$old/bin/daos" container create-snap tank ec --snap=before
	start_writers c1:rp c1:ec c2:rp c2:ec
	releases_are 2.8.0-3{,,,,}

	ln -sfn "$prefix" "$work/installed"
	new=$(dmg -j version | jq -r .response.release)
	says "waiting 10 s for the mounts" dmg system restart --rolling --ranks=0-3
	fails_with 2.8.0-3 dmg pool upgrade tank # whichever release leads the service
	dmg system restart --rolling --ranks=4
	releases_are "$new"{,,,,}
	stop_writers
	replace_client c1 "$prefix" --write-behind=all
	start_writers c1:rp c1:ec c2:rp c2:ec
	dmg -j system upgrade >gained
	fails_with "root@c2" dmg pool upgrade tank
	stop_writers
	replace_client c2 "$prefix" --enable-caching
	sums=$(checksums c2)

	start_writers c1:rp c1:ec c2:rp c2:ec
	upgrade_pool() { dmg -j pool upgrade tank >>gained; }
	eventually upgrade_pool # the handles of the old mounts end a moment after the unmount
	diff <(jq -r '.response | .system_features_enabled[]?, .pool_features_enabled[]?' gained | sort -u) \
		<(comm -13 <(feature_names <"$old/../source/src/proto/feature.c") <(feature_names <"$root/src/proto/feature.c"))
	not has_finding pool_not_upgraded
	on c2 daos filesystem migrate --oclass=RP_2G2 /srv/ec/tree # marked ids beside older ones
	dmg system restart --rolling
	dmg pool exclude tank --ranks=4 --wait
	stop_writers
	[ "$(checksums c1 | grep -cFx "$sums")" = "$(wc -l <<<"$sums")" ]
	[ "$(checksums c1)" = "$(checksums c2)" ]
	on c1 diff -r --no-dereference "$shared/small_tree" /srv/ec/.snapshots/before/tree
	on c1 diff -r --no-dereference "$shared/small_tree" /srv/ec/tree
	fails_with DER_NOTSUPPORTED on c1 "$old/bin/daos" pool query tank
}

upgrade_under_writers() { # upgrade_under_writers RELEASE COMMIT PREFIX: no writer stops, and no mount is made again
	local old commit=$2 node cont agent
	need_release "$commit" "$3"
	ln -sfn "$old" "$work/installed"
	PATH=$work/installed/bin:$PATH start_cluster 5
	PATH=$old/bin:$PATH make_containers
	replace_client c1 "$old" --write-behind=all
	replace_client c2 "$old" --enable-caching
	on c2 cp -r "$shared/small_tree" /srv/ec/tree
	on c2 "$old/bin/daos" container create-snap tank ec --snap=before
	start_writers c1:rp c1:ec c2:rp c2:ec
	on c2 mkdir /srv/ec/intercepted
	on c2 env LD_PRELOAD="$old/lib64/libpil4dfs.so" LD_LIBRARY_PATH="$old/lib64" \
		python3 "$helpers/programs/rewriter.py" /srv/ec/intercepted "$work/enough" &
	writers+=($!)
	releases_are "$1"{,,,,}

	ln -sfn "$prefix" "$work/installed"
	dmg system restart --rolling --ranks=4
	fails_with "$1" dmg -l s1 system upgrade
	fails_with "$1" dmg -l s1 pool upgrade tank
	dmg system restart --rolling --ranks=0-3
	releases_are "$(dmg -j version | jq -r .response.release)"{,,,,}
	dmg -j system upgrade >gained
	for node in c1 c2; do
		fails_with "root@$node" dmg pool upgrade tank
		agent=$(cat "$nodes/$node.daos_agent.pid")
		kill "$agent"
		wait "$agent"
		start_agent $node
		for cont in rp ec; do on $node dfuse --replace /srv/$cont; done
	done
	dmg -j pool upgrade tank >>gained
	diff <(jq -r '.response | .system_features_enabled[]?, .pool_features_enabled[]?' gained | sort -u) \
		<(comm -13 <(git -C "$root" show "$commit:src/proto/feature.c" | feature_names) <(feature_names <"$root/src/proto/feature.c"))
	not has_finding pool_not_upgraded

	on c1 sh -c 'cd /srv/rp && mkdir many && seq -f many/%g 500 | xargs touch'
	dmg system restart --rolling --ranks=0-1
	dmg pool exclude tank --ranks=4 --wait
	stop_writers
	[ "$(checksums c1)" = "$(checksums c2)" ]
	on c1 diff -r --no-dereference "$shared/small_tree" /srv/ec/tree
	on c1 diff -r --no-dereference "$shared/small_tree" /srv/ec/.snapshots/before/tree
	fails_with DER_NOTSUPPORTED on c1 "$old/bin/daos" pool query tank
}
upgrade_from_4_0_0() { upgrade_under_writers 4.0.0 55226260 "${DAOS_TEST_4_0_0:-}"; }
upgrade_from_5_0_0() { upgrade_under_writers 5.0.0 1cfd71b3 "${DAOS_TEST_5_0_0:-}"; }
upgrade_from_6_0_0() { upgrade_under_writers 6.0.0 d372f110 "${DAOS_TEST_6_0_0:-}"; }

write_across_replacement() { # write_across_replacement FROM TO: the library is suspended for longer than its lease, mostly in a write
	on c1 env LD_PRELOAD="$1/lib64/libpil4dfs.so" python3 "$helpers/programs/suspended_writer.py" /srv/rp/suspended \
		"env -u LD_PRELOAD $2/bin/dfuse --replace /srv/rp && sleep 6"
}

shared_with_5_0_0() { # a client that gets its handles from a mount does not connect, and still has to fit the pool
	local old older
	need_release 55226260 "${DAOS_TEST_4_0_0:-}"
	older=$old
	need_release 1cfd71b3 "${DAOS_TEST_5_0_0:-}"
	ln -sfn "$older" "$work/installed"
	PATH=$work/installed/bin:$PATH start_cluster 3
	PATH=$older/bin:$PATH make_containers
	ln -sfn "$old" "$work/installed"
	dmg system restart --rolling
	replace_client c1 "$old"
	replace_client c2 "$old"
	eventually dmg pool upgrade tank
	ln -sfn "$prefix" "$work/installed"
	dmg system restart --rolling
	replace_client c1 "$prefix" --enable-caching
	replace_client c2 "$prefix" --enable-caching
	fails_with "cannot use an upgraded pool" on c1 "$older/bin/dfuse" --replace /srv/rp
	uses_mount() { # uses_mount PREFIX: the library of that release
		says "a dfuse of another version" on c1 env D_IL_REPORT=1 D_IL_NO_BYPASS=1 LD_PRELOAD="$1/lib64/libpil4dfs.so" \
			dd if=/bin/bash of=/srv/rp/copy bs=1M
		on c2 cmp /bin/bash /srv/rp/copy
	}
	uses_mount "$old"
	# Without a mount, a child inherits descriptors from another release.
	[ "$(on c1 env D_IL_MOUNT_POINT=/none D_IL_POOL=tank D_IL_CONTAINER=rp LD_PRELOAD="$old/lib64/libpil4dfs.so" \
		bash -c "LD_PRELOAD=$prefix/lib64/libpil4dfs.so md5sum </none/copy")" = "$(md5sum </bin/bash)" ]

	says "a dfuse of another version" write_across_replacement "$prefix" "$old"
	uses_mount "$prefix"
	fails_with root@c1 dmg pool upgrade tank
	says "a dfuse of another version" write_across_replacement "$old" "$prefix"
	eventually dmg pool upgrade tank
	fails_with "cannot use an upgraded pool" on c1 "$old/bin/dfuse" --replace /srv/rp
	uses_mount "$old"

	on c1 mkdir /srv/first /srv/second
	on c1 dfuse -m /srv/first --pool tank --cont rp --dump-handles "$work/handles"
	fails_with handles on c1 "$old/bin/dfuse" -m /srv/second --read-handles "$work/handles"
	on c1 dfuse -m /srv/second --read-handles "$work/handles"
	on c1 cmp /bin/bash /srv/second/copy
}

shared_with_6_0_0() { # the library of one release never uses the handles of the other
	local old
	need_release d372f110 "${DAOS_TEST_6_0_0:-}"
	ln -sfn "$old" "$work/installed"
	PATH=$work/installed/bin:$PATH start_cluster 3
	PATH=$old/bin:$PATH make_containers
	ln -sfn "$prefix" "$work/installed"
	dmg system restart --rolling
	says "a dfuse of another version" write_across_replacement "$old" "$prefix"
	says "a dfuse of another version" write_across_replacement "$prefix" "$old"
	fails_with root@c1 dmg pool upgrade tank
	replace_client c1 "$prefix"
	replace_client c2 "$prefix"
	on c1 touch /srv/rp/locked
	on c2 mkdir /srv/reader
	on c2 dfuse -m /srv/reader --pool tank --cont rp --read-only
	mkfifo go
	on c2 flock -s /srv/reader/locked sh -c "echo >$work/go; read -r _ <$work/go" &
	read -r _ <go
	eventually dmg pool upgrade tank
	keeps_writer_out() { # the next lock reaches the servers, and takes the older one along
		on c2 flock -s /srv/reader/locked true
		not on c1 flock -n -x /srv/rp/locked true
	}
	eventually keeps_writer_out
	echo >go
	wait $!
	on c1 flock -w 30 -x /srv/rp/locked true
	on c2 fusermount3 -u /srv/reader
	fails_with "cannot use an upgraded pool" on c1 "$old/bin/dfuse" --replace /srv/rp
}

fill_service_log() { # fill_service_log PREFIX: the service takes a snapshot every 4,096 entries
	on c1 python3 - "$1/lib64/libdaos.so" <<-'END'
		import ctypes, sys, time
		daos, pool = ctypes.CDLL(sys.argv[1]), ctypes.c_uint64()
		assert daos.daos_init() == 0
		for _ in range(2100):
		    assert daos.daos_pool_connect2(b"tank", None, 2, ctypes.byref(pool), None, None) == 0
		    assert daos.daos_pool_disconnect(pool, None) == 0
		    time.sleep(0.004)
	END
}

back_to_5_0_0() { # a dfuse of 5.0.0 never serves an upgraded pool
	local old mount=$work/going_back package=$work/package agent pid replacing
	need_release 1cfd71b3 "${DAOS_TEST_5_0_0:-}"
	install_client() {
		cp --remove-destination "$1/bin/dfuse" "$package/bin"
		cp -a --remove-destination "$1/lib64" "$package"
	}
	serving_pid() { pgrep --oldest -f -- "^([^ ]*/)?dfuse -m $mount "; }
	has_keeper_and_trial() { [ "$(pgrep --count --parent "$pid")" = 2 ]; }
	ln -sfn "$old" "$work/installed"
	PATH=$work/installed/bin:$PATH start_cluster 3
	PATH=$old/bin:$PATH dmg pool create --size=1GiB --tier-ratio=20,80 tank
	on c1 "$old/bin/daos" container create --type=POSIX --properties=rd_fac:1 tank home
	mkdir -p "$mount" "$package/bin"
	agent=$(cat "$nodes/c1.daos_agent.pid")
	kill "$agent"
	wait "$agent"
	start_agent c1

	# The servers of 5.0.0 note the later release of a mount, but not its return.
	on c1 "$old/bin/dfuse" -m "$mount" --pool tank --cont home
	on c1 dfuse --replace "$mount"
	on c1 "$old/bin/dfuse" --replace "$mount"
	fill_service_log "$old"
	ln -sfn "$prefix" "$work/installed"
	dmg system restart --rolling
	fails_with root@c1 dmg pool upgrade tank
	install_client "$prefix"
	on c1 "$package/bin/dfuse" --replace "$mount"
	dmg pool upgrade tank

	# dfuse dies during the trial of 5.0.0, which waits for the agent.
	on c1 cp /bin/bash "$mount/copy"
	pid=$(serving_pid) agent=$(cat "$nodes/c1.daos_agent.pid")
	install_client "$old"
	kill -STOP "$agent"
	fails_with "cannot use an upgraded pool" on c1 "$old/bin/dfuse" --replace "$mount" &
	replacing=$!
	eventually has_keeper_and_trial
	kill -KILL "$pid"
	kill -CONT "$agent"
	sleep 5 # the keeper tries the installed program several times
	install_client "$prefix"
	wait "$replacing" # the successor repeats the request
	on c1 touch "$mount/new"
	on c1 cmp /bin/bash "$mount/copy"
	cmp "/proc/$(serving_pid)/exe" "$prefix/bin/dfuse"
	on c1 fusermount3 -u "$mount"
}
