# shellcheck shell=bash
# Engines and servers that are killed, stopped or suspended.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests kill_all_engines
full_tests kill_system
full_tests killed_engine_noticed system_stop servers_away service_away
full_tests stood_still

setup() {
	start_system
	cp -a "$tree" "$mnt/tree"
}

kill_all_engines() { # kill -9 of every engine during a copy: it finishes, and nothing differs
	local pid i
	cp -a "$tree" "$mnt/killed" &
	pid=$!
	for i in 20 300; do
		eventually has_entries "$mnt/killed" $i
		signal_engines KILL
	done
	wait $pid
	diff -r --no-dereference "$tree" "$mnt/killed"
	[ "$(metric daos_engine_restarts_total)" -ge 4 ]
}

kill_system() { # kill -9 of server and engines during a copy: the files are sound before and after recovery
	local server pids p copy
	cp -a "$small_tree" "$mnt/kept"
	cp -a "$tree" "$mnt/cut" 2>/dev/null &
	copy=$!
	eventually has_entries "$mnt/cut" 20
	server=$(cat "$work/sys/run/daos_server.pid")
	pids=$(engines)
	# shellcheck disable=SC2086
	kill -9 "$server" $pids
	for p in $server $pids; do while [ -e "/proc/$p/exe" ]; do sleep 0.05; done; done
	for p in "$work"/sys/storage/engine*/*/; do flock -w 120 "$p" true; done # other threads than the first may wait for the disk
	verify_targets
	md5sum "$work"/sys/storage/engine*/scm/*.wal >"$work/wal.md5"
	verify_targets
	md5sum --quiet -c "$work/wal.md5"
	qs --no-copy
	wait $copy || true
	diff -r --no-dereference "$small_tree" "$mnt/kept"
	diff -r --no-dereference "$tree" "$mnt/tree"
	err=$(vos_dump list "$work/sys/storage/engine0/scm" 2>&1 >/dev/null) && return 1
	grep -q 'an engine has these files open' <<<"$err"
}

killed_engine_noticed() { # an engine that is killed and not restarted at once is off the map before its lease has run out
	local conf=$work/sys/etc/daos_server.yml leader engine=0
	qs --stop
	echo 'engine_auto_restart_min_delay: 10' >>"$conf"
	qs --no-copy
	whole tank
	leader=$(dmg -j pool query tank | jq .response.svc_ldr)
	[ "$(ranks_of 0)" != "$leader" ] || engine=1 # an election would take its own time
	kill -9 "$(engine_process $engine)"
	eventually has_event "rank $(ranks_of $engine) is .*its process has ended"
	sed -i '$d' "$conf"
	qs --stop
	qs --no-copy
	whole tank
}

system_stop() { # stop by dmg, orderly and at once: no restarts; start again
	dmg system stop
	dmg -j system query | grep -q '"state": "stopped"'
	not env DAOS_OP_TIMEOUT=1 daos pool query tank 2>"$work/stopped.err"
	grep -q 'ERROR: .*DER_TIMEDOUT.*dmg system query' "$work/stopped.err"
	dmg system start
	[ "$(dmg -j system query | grep -c '"state": "joined"')" -eq 4 ]
	cp -a "$tree" "$mnt/at_once"
	dmg system stop --force
	dmg system query --ranks=1 >"$work/stopped" 2>"$work/stopped.err"
	grep -q '^1 *Stopped' "$work/stopped"
	grep -q 'NOTE: the management service does not answer' "$work/stopped.err"
	qs --no-copy
	[ "$(dmg -j system query | grep -c '"state": "joined"')" -eq 4 ]
	diff -r --no-dereference "$tree" "$mnt/tree"
	diff -r --no-dereference "$tree" "$mnt/at_once"
	rm -r "$mnt/at_once"
}

servers_away() { # with all engines stopped, what is killed or asked to end does; then all is as before
	local pids=() p left said=0
	dmg system stop
	for _ in $(seq 12); do # more than dfuse has threads
		ls -l "$mnt/tree" >/dev/null &
		pids+=($!)
	done
	echo x >"$mnt/away" &
	pids+=($!)
	df "$mnt" &
	pids+=($!)
	sleep 1 # none of them may end in this time
	left=$(for p in "${pids[@]}"; do [ ! -e "/proc/$p/exe" ] || echo "$p"; done)
	kill -9 "${pids[@]}"
	[ "$(wc -w <<<"$left")" -eq ${#pids[@]} ] || said=1 # they did not have to wait
	for _ in $(seq 100); do
		left=$(for p in "${pids[@]}"; do [ ! -e "/proc/$p/exe" ] || echo "$p"; done)
		[ -n "$left" ] || break
		sleep 0.1
	done
	[ $said -ne 0 ] || timeout -s KILL 60 python3 -c '
import os, signal, sys
signal.signal(signal.SIGINT, lambda *_: sys.exit(7))
os.system("(sleep 1; kill -INT %d) &" % os.getpid())
os.stat(sys.argv[1])' "$mnt/tree/file0" || said=$?
	dmg system start
	echo "left: '$left', python3 ended with $said"
	[ -z "$left" ]
	[ $said -eq 7 ]
	[ "$(dmg -j system query | grep -c '"state": "joined"')" -eq 4 ]
	diff -r --no-dereference "$tree" "$mnt/tree"
	rm -f "$mnt/away"
}

service_away() { # without a majority of the management service: errors after a while that say who is missing; then all goes on
	local pids=() p begin start gone
	gone=$work/gone
	mkdir "$gone" "$gone.mnt"
	export DAOS_SILENCE_TIMEOUT=8
	mkdir "$gone.writer"
	dfuse -m "$gone.writer" --pool tank --cont home
	dmg system stop --ranks=0,1,2
	begin=$SECONDS
	cp "$tree/file0" "$gone.writer/gone" 2>"$gone/write" &
	pids+=($!)
	dfuse -m "$gone.mnt" --pool tank --cont home 2>"$gone/mount" &
	pids+=($!)
	DAOS_OP_TIMEOUT=8 daos pool query tank 2>"$gone/query" &
	pids+=($!)
	not dmg pool query tank 2>"$gone/dmg"
	start=$(grep -o 'system start --ranks=[0-9,]*$' "$gone/dmg")
	for p in "${pids[@]}"; do not wait "$p"; done
	tail "$gone"/[a-z]*
	[ $((SECONDS - begin)) -ge 7 ]
	grep -q 'Input/output error' "$gone/write"
	grep -q 'DER_NO_SERVICE.*dmg system start' "$gone/mount"
	grep -q 'ERROR: .*dmg system query' "$gone/query"
	[ "$(cat "$gone/query" "$gone/mount" | wc -l)" -eq 2 ] # one line each
	# shellcheck disable=SC2086
	dmg $start
	dmg system start
	until echo x >"$gone.writer/gone"; do sleep 0.5; done # errors come at once until the service has a leader again
	rm "$gone.writer/gone"
	unmount "$gone.writer"
	diff -r --no-dereference "$tree" "$mnt/tree"
}

stood_still() { # all engines at once, for longer than a silent one is waited for: nobody was silent, and a copy goes on
	local m=$work/still
	mkdir "$m"
	DAOS_SILENCE_TIMEOUT=20 dfuse -m "$m" --pool tank --cont home
	signal_engines STOP
	sleep 17 # most of the timeout passes without a request
	cp -a "$tree" "$m/still" &
	sleep 5 # the engines have now stood for 22 s, but the client has waited for only 5
	signal_engines CONT
	wait $!
	diff -r --no-dereference "$tree" "$m/still"
	unmount "$m"
}
