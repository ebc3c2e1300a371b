#!/usr/bin/env bash
# Tests on a real local system: processes, ports, a mount. Run by check.sh; prints one line per test: "ok NAME", "fail NAME",
# "skip NAME"; what a failing test said is in the log named on stderr.
#
#   tests/cluster/run.sh            all of them (--long in DAOS_TEST_LONG=1: also a build inside the mount, wide classes, more flips)
#   tests/cluster/run.sh NAME...    some of them
set -uo pipefail
case ${1:-} in -h | --help) sed -n '2,6s/^# \{0,1\}//p' "$0"; exit 0 ;; esac
root=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d /tmp/daos-cluster.XXXXXX)
port=${DAOS_TEST_PORT:-12001}
mnt=$work/mnt
qs() { "$root/quickstart.sh" --dir "$work/sys" --mount "$mnt" --port "$port" "$@"; }
export PATH=$root/out/bin:$PATH DAOS_AGENT_DRPC_DIR=$work/sys/run/agent
dmg() { command dmg -o "$work/sys/etc/daos_control.yml" "$@"; }
engines() { ps -o pid= --ppid "$(cat "$work/sys/run/daos_server.pid")"; }
not() { ! "$@"; } # `! command` alone does not fail a test
unmount() { # and wait until dfuse has ended: it still closes what it had open
	local pid
	pid=$(pgrep -f -- "^dfuse -m $1 ")
	fusermount3 -u "$1"
	while [ -e "/proc/$pid/exe" ]; do sleep 0.05; done
}
cleanup() {
	local m
	for m in $(awk -v w="$work/" 'index($2, w) == 1 { print $2 }' /proc/mounts); do # of tests that failed
		[ "$m" = "$mnt" ] || fusermount3 -uz "$m"
	done
	[ -z "${keep:-}" ] || cp -r "$work/sys/log" "$work/log"
	qs --clean >/dev/null 2>&1
	[ -n "${keep:-}" ] || rm -rf "$work"
}
trap cleanup EXIT
trap 'kill ${other:-} ${test:-} 2>/dev/null; exit 1' INT TERM

# --- the tests: a function each; any failing command fails it ---------------------------------------------------------------

first_run() { # a system from nothing, with several thousand files copied and compared
	qs --ranks 4
	[ "$(dmg -j system query | grep -c '"state": "joined"')" -eq 4 ]
	daos pool query tank | grep -q 'ntarget=4, disabled=0'
}
copy_compare() {
	cp -a /usr/include/linux "$mnt/linux"
	diff -r --no-dereference /usr/include/linux "$mnt/linux"
}
two_mounts() { # the same container mounted twice without caching: coherent
	mkdir -p "$work/m1" "$work/m2"
	dfuse -m "$work/m1" --pool tank --cont home --disable-caching
	dfuse -m "$work/m2" --pool tank --cont home --disable-caching
	mkdir "$work/m1/shared"
	python3 "$root/tests/cluster/mounts.py" "$work/m1/shared" "$work/m2/shared"
	for _ in 1 2; do # a link is replaced by one that says the same
		ln -sfn target "$work/m1/shared/link"
		touch -h "$work/m2/shared/link"
	done
	unmount "$work/m1"
	unmount "$work/m2"
}
renamed_elsewhere() { # a directory that another mount renamed is where a listing finds it
	mkdir -p "$work/m1" "$work/m2"
	dfuse -m "$work/m1" --pool tank --cont home
	dfuse -m "$work/m2" --pool tank --cont home
	mkdir "$work/m1/listed"
	python3 "$root/tests/cluster/listed.py" "$work/m1/listed" "$work/m2/listed"
	unmount "$work/m1"
	unmount "$work/m2"
}
one_name() { # dfuse is killed in the middle of renames: the file has one name, not two and not none
	local m=$work/renames mode ms
	mkdir -p "$m"
	for mode in relaxed balanced; do
		daos container create --type=POSIX --mode="$mode" tank "$mode"
		for ms in 0 0.3 0.6 1 2 5; do
			dfuse -m "$m" --pool tank --cont "$mode"
			[ "$ms" != 0 ] || echo content >"$m/start"
			[ "$(find "$m" -type f | wc -l)" = 1 ]
			python3 "$root/tests/cluster/renames.py" "$m" "$(pgrep -f -- "^dfuse -m $m ")" "$ms"
			fusermount3 -uz "$m"
		done
		dfuse -m "$m" --pool tank --cont "$mode"
		[ "$(cat "$m"/*)" = content ]
		unmount "$m"
		daos container destroy --force tank "$mode" # the killed ones still have it open
	done
}
posix_calls() { python3 "$root/tests/cluster/posix.py" "$mnt/posix"; }
in_background() { # whoever reads what dfuse prints need not wait until it ends, and reads why it fails
	mkdir -p "$work/back"
	# shellcheck disable=SC2016
	[ -z "$(timeout 20 bash -c 'echo "$(dfuse -m "$1" --pool tank --cont home 2>&1)"' - "$work/back")" ]
	mountpoint -q "$work/back"
	unmount "$work/back"
	[[ $(dfuse -m "$work/back" --pool tank --cont nosuch 2>&1) = *nosuch* ]]
}
caching() { # as the container's attributes say: shared mappings need the page cache
	local cache direct want
	mkdir -p "$work/cache"
	daos container create --type=POSIX tank cache
	while read -r cache direct want; do
		daos container set-attr tank cache "dfuse-data-cache:$cache,dfuse-direct-io-disable:$direct"
		not daos container get-attr tank cache dfuse-data-cache,nosuch 2>/dev/null
		dfuse -m "$work/cache" --pool tank --cont cache
		echo "$cache" >"$work/cache/f"
		[ "$(cat "$work/cache/f")" = "$cache" ]
		$want python3 -c 'import mmap, sys; f = open(sys.argv[1], "r+b"); mmap.mmap(f.fileno(), 0)' "$work/cache/f"
		unmount "$work/cache"
	done <<-TXT
		otoc off
		5m off
		off on
		off off not
	TXT
	daos container destroy tank cache
}
defaults() { # class and chunk size that somebody gives a directory hold in a running mount
	local d
	mkdir -p "$work/defaults"
	daos container create --type=POSIX tank defaults
	dfuse -m "$work/defaults" --pool tank --cont defaults
	mkdir "$work/defaults/d"
	for d in "$work/defaults/d" "$work/defaults"; do
		daos filesystem set-attr --path="$d" --oclass=S2 --chunk-size=2MiB
		echo x >"$d/f"
		daos filesystem get-attr --path="$d/f" | grep -qx 'Object Class = S2'
		daos filesystem get-attr --path="$d/f" | grep -qx 'Object Chunk Size = 2097152'
	done
	unmount "$work/defaults"
	daos container destroy tank defaults
}
created_beside() { # a file that daos makes is there at once; a class that the pool cannot hold is refused
	mkdir "$mnt/beside"
	daos filesystem set-attr --path="$mnt/beside/new" --oclass=S1
	cat "$mnt/beside/new"
	not daos filesystem set-attr --path="$mnt/beside" --oclass=EC_16P2GX
	echo x >"$mnt/beside/f"
}
git_clone() {
	git clone -q "$root" "$mnt/clone"
	git -C "$mnt/clone" fsck
	git -C "$mnt/clone" status --porcelain | wc -l | grep -qx 0
}
sqlite() {
	local mode
	for mode in delete wal; do
		sqlite3 "$mnt/$mode.db" "pragma journal_mode=$mode; create table t(a integer primary key, b);
			with recursive c(i) as (select 1 union all select i + 1 from c where i < 5000)
			insert into t select i, hex(randomblob(40)) from c;
			create index tb on t(b); update t set b = a where a % 3 = 0; delete from t where a % 7 = 0;
			pragma integrity_check;" | grep -qx ok
	done
}
tar_both_ways() {
	tar cf "$mnt/linux.tar" -C /usr/include linux
	mkdir "$mnt/untar"
	tar xf "$mnt/linux.tar" -C "$mnt/untar"
	tar df "$mnt/linux.tar" -C "$mnt/untar"
	tar df "$mnt/linux.tar" -C /usr/include
}
fio_verify() {
	fio --name=v --directory="$mnt" --rw=randrw --bs=4k-64k --bsrange=4k-64k --size=16m --numjobs=2 --verify=crc32c --verify_state_save=0 \
		--do_verify=1 --verify_fatal=1 --group_reporting
}
verify_targets() { # every target's files, with the system stopped or dead, before anything recovers them
	local s
	for s in "$work"/sys/storage/engine*/scm; do vos_dump verify "$s"; done
}
kill_all_engines() { # kill -9 of every engine during a copy: it finishes, and nothing differs
	local pid i
	cp -a /usr/include/x86_64-linux-gnu "$mnt/killed" &
	pid=$!
	for i in 1 2; do
		sleep 0.7
		# shellcheck disable=SC2046
		kill -9 $(engines)
	done
	wait $pid
	diff -r --no-dereference /usr/include/x86_64-linux-gnu "$mnt/killed"
	grep -hm 1 'recovered in [0-9]* ms, from [0-9]* KiB of its log' "$work"/sys/log/engine*.log
}
kill_system() { # kill -9 of server and engines during a copy: the files are sound before and after recovery
	local server pids p copy
	cp -a /usr/include/asm-generic "$mnt/kept"
	cp -a /usr/include/x86_64-linux-gnu "$mnt/cut" 2>/dev/null &
	copy=$!
	sleep 0.5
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
	diff -r --no-dereference /usr/include/asm-generic "$mnt/kept"
	diff -r --no-dereference /usr/include/linux "$mnt/linux"
	err=$(vos_dump list "$work/sys/storage/engine0/scm" 2>&1 >/dev/null) && return 1
	grep -q 'an engine has these files open' <<<"$err"
}
snapshots() { # taken while files are written, mounted, kept over kill -9 and changes, destroyed
	local e err oid
	json() { python3 -c 'import json, sys; d = json.load(sys.stdin); print(eval(sys.argv[1]))' "$1"; }
	fails() { # fails TEXT COMMAND...: status 1, and TEXT in what it says
		local text=$1
		shift
		err=$("$@" 2>&1 >/dev/null) && { echo "no failure: $*"; return 1; }
		grep -q -- "$text" <<<"$err" || { echo "not as expected: $*: $err"; return 1; }
	}
	mkdir -p "$work/snap" "$mnt/snap"
	daos container list-snap tank home | grep -qx 'No snapshots.'
	[ "$(daos -j container list-snap tank home | json 'd["response"]')" = "[]" ]
	cp -a /usr/include/asm-generic "$mnt/snap/a"
	echo one >"$mnt/snap/text"
	daos container create-snap tank home --snap=first |
		grep -Eqx 'snapshot/epoch 0x[0-9a-f]+ has been created \(timestamp: 20[0-9-]+T[0-9:.]+[+-][0-9:]+\)'
	(for i in $(seq 200); do echo "$i" >"$mnt/snap/f$i"; done) &
	sleep 0.2
	e=$(daos -j container create-snap tank home | json 'd["response"]["epoch"]')
	wait
	echo two >"$mnt/snap/text"
	rm -r "$mnt/snap/a"
	daos container list-snap tank home | grep -Eq '^20[^ ]+ +0x[0-9a-f]+ +first *$'
	[ "$(daos -j container list-snap tank home | json '[len(d["response"]), d["response"][0]["name"], d["response"][1]["epoch"]]')" = \
		"[2, 'first', $e]" ]
	daos container query tank home | grep -Eq 'Number of snapshots +: 2'
	fails DER_EXIST daos container create-snap tank home --snap=first
	fails 'not found' daos container rollback tank home --snap=second
	fails 'not found' daos container destroy-snap tank home --snap=second
	fails DER_NONEXIST daos container destroy-snap tank home --epc=1
	fails 'A-B' daos container destroy-snap tank home --epcrange=7
	fails 'no such snapshot' dfuse -m "$work/snap" --pool tank --cont home --snap=second
	# the second one: the files up to some number, and the same ones every time
	dfuse -m "$work/snap" --pool tank --cont home --snap-epoch="$e"
	(cd "$work/snap/snap" && ls && cat f*) >"$work/seen" 2>&1
	unmount "$work/snap"
	for turn in 1 2; do
		dfuse -m "$work/snap" --pool tank --cont home --snap=first
		diff -r --no-dereference /usr/include/asm-generic "$work/snap/snap/a"
		[ "$(cat "$work/snap/snap/text")" = one ]
		fails 'Read-only file system' touch "$work/snap/x"
		fails 'Read-only file system' rm "$work/snap/snap/text"
		unmount "$work/snap"
		dfuse -m "$work/snap" --pool tank --cont home --snap-epoch="$e"
		(cd "$work/snap/snap" && ls && cat f*) 2>&1 | cmp - "$work/seen"
		unmount "$work/snap"
		# shellcheck disable=SC2046
		[ "$turn" = 2 ] || kill -9 $(engines)
	done
	[ "$(daos container list-objects tank home | sort -u | wc -l)" -eq "$(daos container list-obj tank home | wc -l)" ]
	[ "$(daos container list-objects tank home | wc -l)" -ge 200 ]
	fails 'no snapshot at 0x5' daos container check tank home --epc=5
	fails 'at most 127' daos container create-snap tank home --snap="$(printf %0128d 0)"
	fails 'rd_fac asks for 1' daos container create tank weak --type=POSIX --file-oclass=S1 --properties=rd_fac:1
	fails 'single or max' daos container create tank weak --type=POSIX --oclass=S1 --hints=file:bogus
	fails rd_lvl daos container create tank weak --properties=rd_lvl:3
	# a pass that nobody reads to its end leaves no snapshot
	{ sleep 0.1; daos container list-objects tank home; } | true || true
	[ "$(daos -j container list-snap tank home | json 'len(d["response"])')" = 2 ]
	daos container create tank copies --type=POSIX --dir-oclass=RP_3G1 --properties=rd_lvl:rank
	oid=$(daos container list-objects tank copies)
	[ "$(daos container check tank copies | grep -cx 'checked: 1\|inconsistent: 0')" = 2 ]
	[ "$(daos object query tank copies "$oid" | grep -c '^replica [012] [0-9]*:[0-9]*$')" = 3 ]
	[ "$(daos -j object query tank copies --oid "$oid" | json 'len({r["rank"] for r in d["response"]["shards"][0]["replicas"]})')" = 3 ]
	fails 'expected HI.LO' daos object query tank copies 12
	fails 'no layout' daos object query tank copies 1.2
	daos container destroy tank copies
	# engines die while snapshots are taken
	(sleep 0.3; kill -9 $(engines)) &
	for i in $(seq 10); do daos container create-snap tank home --snap="n$i" >/dev/null; done
	wait
	[ "$(daos -j container list-snap tank home | json 'len(d["response"])')" = 12 ]
	# back to the first, and back again
	daos container create-snap tank home --snap=before
	daos container rollback tank home --snap=first
	dfuse -m "$work/snap" --pool tank --cont home --disable-caching
	diff -r --no-dereference /usr/include/asm-generic "$work/snap/snap/a"
	[ "$(cat "$work/snap/snap/text")" = one ]
	[ ! -e "$work/snap/snap/f1" ]
	daos container rollback tank home --snap=before
	[ ! -e "$work/snap/snap/a" ]
	[ "$(cat "$work/snap/snap/f200")" = 200 ]
	unmount "$work/snap"
	dfuse -m "$work/snap" --pool tank --cont home --snap=first --disable-caching
	daos container destroy-snap tank home --snap=first
	for ((i = 0; i < 300; i++)); do cat "$work/snap/snap/text" >/dev/null || break; sleep 0.1; done
	fails 'Stale file handle' cat "$work/snap/snap/text"
	unmount "$work/snap"
	daos container destroy-snap tank home --epc="$e"
	daos container destroy-snap tank home --epcrange=1-0xfffffffffffffffe
	daos container list-snap tank home | grep -qx 'No snapshots.'
	[ "$(cat "$mnt/snap/text")" = two ]
}
stop_start() { # everything is still there, and soon
	local before after begin
	before=$(cd "$mnt" && find . | sort | md5sum)
	"$root/quickstart.sh" --dir "$work/sys" --stop | grep 'stopped;'
	qs --stop | grep 'nothing was running'
	verify_targets
	mkdir "$work/slow" # as on a busy machine: a daemon is itself only a while after its fork
	printf '#!/bin/sh\nsleep 0.5\nexec %s "$@"\n' "$(command -v setsid)" >"$work/slow/setsid"
	chmod +x "$work/slow/setsid"
	begin=$(date +%s%N)
	PATH=$work/slow:$PATH qs --no-copy >"$work/start.log"
	[ $((($(date +%s%N) - begin) / 1000000)) -lt 10000 ]
	grep -F "./quickstart.sh --dir $work/sys --stop " "$work/start.log"
	after=$(cd "$mnt" && find . | sort | md5sum)
	[ "$before" = "$after" ]
	diff -r --no-dereference /usr/include/linux "$mnt/linux"
}
two_systems() { # one leaves the mount of the other alone; the other comes back when its dfuse was killed
	local other=$work/other
	not "$root/quickstart.sh" --dir "$other" --mount "$mnt" --port $((port + 200)) 2>"$work/other.err"
	grep "$mnt is mounted already" "$work/other.err"
	echo "$mnt" >"$other/run/mountpoint" # it was there once, and nobody unmounted it
	"$root/quickstart.sh" --dir "$other" --stop
	"$root/quickstart.sh" --dir "$other" --clean --stop # in whatever order
	not ls "$other"
	mountpoint "$mnt"
	kill -9 "$(pgrep -f -- "dfuse -m $mnt --pool")"
	qs --no-copy
	ls "$mnt/linux"
	qs --no-copy --mount "$work/moved"
	ls "$work/moved/linux"
	not mountpoint "$mnt"
	qs --no-copy
}
killed_engine_noticed() { # an engine that is killed and not restarted at once is off the map before its lease has run out
	local conf=$work/sys/etc/daos_server.yml leader log begin ms
	qs --stop
	echo 'engine_auto_restart_min_delay: 10' >>"$conf"
	qs --no-copy
	whole tank
	leader=$(daos pool query tank | grep -o 'leader=[0-9]*') # an election would take its own time
	log=$(grep -L "joined as rank ${leader#*=}\$" "$work"/sys/log/engine*.log | head -n 1)
	begin=$(date +%s%N)
	kill -9 "$(pgrep -f -- "--log-file=$log")"
	until daos pool query tank | grep -q 'disabled=1'; do sleep 0.05; done
	ms=$((($(date +%s%N) - begin) / 1000000))
	echo "off the map after $ms ms"
	[ $ms -lt 2500 ] # the lease and its margin: 2800 to 3300 ms
	sed -i '$d' "$conf"
	qs --stop
	qs --no-copy
	whole tank
}
bad_input() { # each fails with status 1 and one clear line on stderr
	local line err
	while read -r line; do
		err=$($line 2>&1 >/dev/null) && { echo "no failure: $line"; return 1; }
		[ "$(grep -c . <<<"$err")" -eq 1 ] || { echo "not one line: $line: $err"; return 1; }
		grep -q '^ERROR: ' <<<"$err" || { echo "no ERROR: $line: $err"; return 1; }
	done <<TXT
daos pool query nosuch
daos pool query
daos pool frobnicate
daos pool query --frobnicate tank
daos container create --type=POSIX tank home
daos container create --type=NOSUCH tank x
daos container create --type=POSIX --oclass=NOSUCH tank x
daos container create --properties=nosuch:1 tank x
daos container create tank bad/label
daos container create --attrs=bad tank unmade
daos container create --properties=encryption:aes-xts128 tank unmade
daos container create --properties=compression:lz4 tank unmade
daos container create --properties=dedup:hash tank unmade
daos container create --properties=dedup_threshold:8KiB tank unmade
daos container set-prop tank home compression:lz4
daos container create --type=POSIX --mode=strict tank unmade
daos container query tank unmade
daos container query tank nosuch
daos container destroy tank nosuch
daos container destroy tank home
daos container query --pool=tank --cont=$(printf 'x%.0s' {1..200})
daos container query --pool=tank home more
daos container destroy --path=$mnt tank nosuch
daos container destroy --path=$mnt --pool=tank --cont=nosuch
daos container set-prop tank home cksum:crc32
daos fs set-attr tank home --dfs-path /nosuch/x --oclass S1
dmg pool create tank --size=1G
dmg pool create huge --size=1000TB
dmg pool create small --size=1M
dmg pool create bad/label --size=1G
dmg pool create small --size=1G --properties=label:other
dmg pool create small --size=1% --tier-ratio=50,50
dmg pool create x
dmg pool destroy nosuch
dmg pool query nosuch
dmg storage query list-devices --health
dmg storage query list-pools --rank x
dmg system query --ranks=x
dmg system stop --rank-hosts=192.0.2.1
dmg pool list --rebuild-only --no-query
dmg -l localhost:1 system query
command dmg -o /nonexistent.yml system query
dfuse -m /nonexistent --pool tank --cont home
dfuse --frobnicate -m $work --pool tank --cont home
dfuse -x -m $work --pool tank --cont home
dfuse -m $work --pool tank --cont
dfuse -m $mnt --pool tank --cont home
dfuse -m $work --pool nosuch --cont home
dfuse -m $work --pool tank --cont nosuch
daos_server start -o $work/bad.yml
daos_server start -o $work/sys/etc/daos_server.yml --targets=0
daos_server start -o $work/sys/etc/daos_server.yml --storage=$work
daos_agent -o $work/bad.yml
env DAOS_AGENT_DRPC_DIR=/nonexistent daos pool query tank
env DAOS_AGENT_DRPC_DIR=/nonexistent dfuse -m $work --pool tank --cont home
start-dfuse.sh -m $mnt --pool tank --cont home
$root/quickstart.sh --frobnicate
$root/quickstart.sh --ranks 21
$root/quickstart.sh --port=x
$root/quickstart.sh --dir= --clean
$root/quickstart.sh --dir $root
$root/quickstart.sh --dir $work/sys --ranks 3
$root/quickstart.sh --dir $work/sys --port 1024
$root/quickstart.sh --dir $work/second --port $port --mount $work/second.mnt
TXT
	not env DAOS_AGENT_DRPC_DIR=/nonexistent daos pool query tank 2>"$work/bad.err"
	grep -q 'DER_AGENT_COMM.* is daos_agent running' "$work/bad.err"
	printf 'access_points: [localhost]\nport: 1\ntransport_config:\n  allow_insecure: true\n' >"$work/alone.yml"
	timeout 30 daos_agent -o "$work/alone.yml" -s "$work/alone" 2>"$work/alone.log" &
	while [ ! -S "$work/alone/daos_agent.sock" ]; do sleep 0.05; done
	not env DAOS_AGENT_DRPC_DIR="$work/alone" daos pool query tank 2>"$work/bad.err"
	kill $!
	[ "$(grep -c . "$work/bad.err")" -eq 1 ]
	grep -q 'ERROR: .* is daos_server running' "$work/bad.err"
	daos_server start -o "$work/bad.yml" 2>"$work/bad.err" || true
	grep -q 'line 2.*prot' "$work/bad.err"
	not dmg pool create --size=1M small 2>"$work/bad.err"
	grep -q 'at least 268 MiB' "$work/bad.err" # 4 MiB for each of 4 targets are 6 %
	not dmg pool create --size=1G --ranks=0-9 small 2>"$work/bad.err"
	grep -q 'a rank .* is not a member' "$work/bad.err"
	not dmg pool create --size=1G 01234567-89ab-cdef-0123-456789abcdef 2>"$work/bad.err"
	grep -q 'invalid label' "$work/bad.err"
	dmg --debug --log-file="$work/dmg.log" --allow-proxy system query 2>"$work/bad.err"
	grep -q 'v1/system-query: .*HTTP 200' "$work/dmg.log"
	grep -q 'NOTE: dmg: --allow-proxy has no effect' "$work/bad.err"
	daos --debug pool query tank 2>&1 >/dev/null | grep 'request .* to ofi+tcp://' >/dev/null
	daos --verbose pool query tank 2>&1 >/dev/null | grep 'attached to system' >/dev/null
	not daos container create --properties=compression:lz4 tank plain 2>"$work/bad.err"
	grep -q 'compression:lz4 is not supported' "$work/bad.err"
	daos container create --properties=compression:off,encryption:off,dedup:off,dedup_threshold:4KiB tank plain
	daos container destroy tank plain
}
says() { # says EXPRESSION COMMAND...: python, about the response r of a command with -j
	local r=$1; shift
	"$@" | python3 -c "import json, sys; r = json.load(sys.stdin)['response']; assert $r, r"
}
outputs() { # what scripts read, as they know it
	local about="r['svc_reps'] and r['uuid']" uuid
	says "$about and r['label'] == 'tank'" daos -j pool query tank
	says "$about and r['self_heal_policy'] == 'exclude;rebuild'" dmg -j pool query tank
	says "r['dead_ranks'] == []" dmg -j pool query --health-only tank
	says "r['providers'] == ['ofi+tcp'] and all(m['incarnation'] > 0 for m in r['members'])" dmg -j system query
	says "len(r['members']) == 4" dmg -j system query --rank-hosts=localhost
	says "r['replicas'] == [r['current_leader']]" dmg -j system leader-query
	uuid=$(daos container create tank | sed -n 's/^  Container UUID : //p')
	daos container destroy tank "$uuid"
	daos container create --pool=tank outputs # as old scripts name things
	daos container destroy --pool=tank outputs
	daos container create --attrs=a:b,c:d tank outputs
	says "r == {'a': 'Yg==', 'c': 'ZA=='}" daos -j container list-attr --verbose tank outputs
	daos container destroy tank outputs
	daos container create --type=POSIX --mode=balanced tank outputs
	says "r['cons_mode'] == 4" daos -j container query tank outputs
	daos container destroy tank outputs
	says "'cons_mode' not in r" daos -j container query tank home
	not daos container query tank nosuch 2>"$work/nosuch.err"
	grep 'DER_NONEXIST(-1005): The specified entity does not exist' "$work/nosuch.err"
}
full_pool() { # a full pool tells the writer, and keeps what it has
	dmg pool create --scm-size=64MiB --nvme-size=256MiB full
	daos container create --type=POSIX full c
	mkdir -p "$work/full"
	dfuse -m "$work/full" --pool full --cont c
	cp -a /usr/include/linux "$work/full/before"
	not dd if=/dev/zero of="$work/full/fill" bs=1M count=4096 2>"$work/dd.err"
	grep -q 'No space left on device' "$work/dd.err"
	diff -r --no-dereference /usr/include/linux "$work/full/before"
	rm "$work/full/fill"
	cp -a /usr/include/linux "$work/full/after"
	diff -r --no-dereference /usr/include/linux "$work/full/after"
	unmount "$work/full"
	dmg pool destroy --recursive full
}
checkpoints() { # as the pool's properties say: each one is noted in the first blocks of a log
	local uuid before
	noted() { for log in "$work"/sys/storage/engine*/scm/"$uuid".*.wal; do head -c 8192 "$log" | md5sum; done; }
	dmg pool create --size=1GiB --properties=checkpoint:disabled ckpt
	uuid=$(dmg -j pool query ckpt | grep -m 1 -o '"uuid": "[^"]*"' | cut -d '"' -f 4)
	before=$(noted)
	[ "$(wc -l <<<"$before")" -ge 4 ]
	daos container create --type=POSIX ckpt c
	sleep 7 # by default it would be 5 seconds
	[ "$(noted)" = "$before" ]
	dmg pool set-prop ckpt checkpoint:timed,checkpoint_freq:1
	sleep 3
	[ "$(noted)" != "$before" ]
	dmg pool destroy --recursive ckpt
}
thresholds() { # what is smaller than the pool's data_thresh stays in the SCM tier: from the next write on, and after a kill -9
	local m=$work/thresh i used
	nvme() { daos -j pool query thresh | python3 -c 'import json, sys; t = json.load(sys.stdin)["response"]["tier_stats"][1]; print((t["total"] - t["free"]) >> 10)'; }
	add() { # add KIB: writes 200 KiB; that much more of the NVMe tier is used
		local before
		before=$(nvme)
		i=$((${i:-0} + 1))
		dd if=/dev/urandom of="$m/$i" bs=200K count=1 iflag=fullblock
		echo "$(nvme) of the NVMe tier after $before"
		[ $(($(nvme) - before)) -eq "$1" ]
	}
	dmg pool create --size=1GiB --properties=data_thresh:256KiB thresh
	dmg pool get-prop thresh data_thresh | grep -q '(data_thresh) *256 KiB'
	daos container create --type=POSIX thresh c
	mkdir -p "$m"
	dfuse -m "$m" --pool thresh --cont c
	add 0
	dmg pool set-prop thresh data_thresh:8KiB
	add 200
	dmg pool set-prop thresh data_thresh:0 # all that can stay there
	add 0
	used=$(nvme)
	# shellcheck disable=SC2046
	kill -9 $(engines)
	for _ in $(seq 100); do [ "$(nvme)" != "$used" ] || break; sleep 0.2; done
	add 0
	unmount "$m"
	dmg pool destroy --recursive thresh
}
scrubbed() { # a byte that changes on the disk is found by the engines, without a reader
	local log=$work/sys/log i uuid
	dmg pool create --size=1GiB --properties=scrub:lazy,scrub_freq:1,scrub_thresh:1 rot
	daos container create --type=POSIX --properties=cksum:crc32 rot c
	mkdir -p "$work/rot"
	dfuse -m "$work/rot" --pool rot --cont c
	python3 -c 'for i in range(4096): print("scrub me, line %05d of a file that nobody reads" % i)' >"$work/rot/file"
	unmount "$work/rot"
	uuid=$(dmg -j pool query rot | grep -m 1 -o '"uuid": "[^"]*"' | cut -d '"' -f 4)
	python3 - "$uuid" "$work"/sys/storage/engine*/ <<-'PY'
		import glob, mmap, os, sys, time
		needle = b"line %05d of a file that nobody reads" % 2000
		changed = 0
		for second in range(60): # small writes lie in the other tier until aggregation has merged them
		    for name in [n for d in sys.argv[2:] for n in glob.glob(d + "**/" + sys.argv[1] + "*.data", recursive=True)]:
		        fd = os.open(name, os.O_RDWR)
		        disk = mmap.mmap(fd, 0, access=mmap.ACCESS_READ)
		        at = disk.find(needle)
		        while at >= 0:
		            os.pwrite(fd, b"L", at)
		            print("changed", name, at)
		            changed += 1
		            at = disk.find(needle, at)
		        os.fsync(fd)
		    if changed:
		        break
		    time.sleep(1)
		assert changed, "not on any disk"
	PY
	for i in $(seq 300); do
		grep -q 'Evicting a target is not implemented' "$log"/engine*.log && break
		sleep 0.2
	done
	grep -h 'Evicting a target is not implemented' "$log"/engine*.log
	grep -h 'crc32 checksum mismatch when scrubbed: container .* object .* dkey .* akey .* records .*, data offset 0x' "$log"/engine*.log |
		sed 's/.*checksum mismatch//' | sort -u
	dmg pool set-prop rot scrub:off
	dmg pool destroy --recursive rot
}
dispensable() { # all engines, first those without which the management service has a majority: one with a replica, and all without
	local i with=() others=()
	for i in "$work"/sys/storage/engine*; do
		if compgen -G "$i/scm/ms*" >/dev/null; then with+=("${i##*engine}"); else others+=("${i##*engine}"); fi
	done
	echo "${with[0]}" "${others[@]}" "${with[@]:1}"
}
ranks_of() { # ENGINE...: as a list for dmg; ranks are given in the order of joining
	dmg -j system query | python3 -c 'import json, sys
rank = {m["fault_domain"]: m["rank"] for m in json.load(sys.stdin)["response"]["members"]}
print(*(rank["/local/rank" + engine] for engine in sys.argv[1:]), sep=",")' "$@"
}
without() { # without still|stopped 'ENGINE...' COMMAND...: while these stand still, or are stopped by dmg
	local how=$1 ranks i pids=()
	echo "$(date +%T) $how: engines $2"
	for i in $2; do
		pids+=("$(pgrep -P "$(cat "$work/sys/run/daos_server.pid")" -f -- "--fault-domain=/local/rank$i( |\$)")")
	done
	if [ "$how" = still ]; then
		kill -STOP "${pids[@]}"
		"${@:3}"
		kill -CONT "${pids[@]}"
	else
		# shellcheck disable=SC2086
		ranks=$(ranks_of $2)
		dmg system stop --ranks="$ranks"
		for i in "${pids[@]}"; do not test -e "/proc/$i/exe"; done
		"${@:3}"
		dmg system start --ranks="$ranks"
	fi
}
flip_under_load() { # POOL CLASS K P: under load bytes change on the disks of P engines, of groups of K + P; all is read right and made good
	local pool=$1 class=$2 k=$3 p=$4 m=$work/$1 log=$work/sys/log seconds=4 uuid lost_before group victims rounds flips load line sum i n
	[ "${DAOS_TEST_LONG:-0}" = 0 ] || seconds=30
	lost() { cat "$log"/engine*.log | grep -cE 'no other copy to repair|no undamaged copy|are lost, more than' || true; }
	bad() { cat "$log"/engine*.log | grep -c 'checksum mismatch when scrubbed' || true; }
	forget() { for i in "${victims[@]}"; do without stopped "$i" true; whole "$pool"; done; } # or reads would come from their caches
	stripes() { fio --name=k --rw=write --bs=$((k * 65536)) --size=$(($1 * k * 65536)) --verify=crc32c --verify_state_save=0 "${@:2}"; }
	# shellcheck disable=SC2317
	same() {
		cmp "$work/known" "$m/known"
		[ "$(cksum <"$m/v.0.0")" = "$sum" ]
	}
	# A pool of one group, so that every engine has a part of everything. Its first engine, which has no replica of the management
	# service, is never damaged: it can be stopped together with any other one.
	read -r -a group <<<"$(dispensable)"
	group=("${group[1]}" "${group[0]}" "${group[@]:2:k+p-2}")
	victims=("${group[@]:1:p}")
	dmg pool create --size=$((256 * (k + p)))MiB --ranks="$(ranks_of "${group[@]}")" "$pool"
	uuid=$(dmg -j pool query "$pool" | grep -m 1 -o '"uuid": "[^"]*"' | cut -d '"' -f 4)
	daos container create --type=POSIX --properties="rd_fac:$p,cksum:crc32,srv_cksum:on,ec_cell_sz:65536" --file-oclass="$class" \
		--dir-oclass="RP_$((p + 1))G1" "$pool" c
	mkdir -p "$m"
	dfuse -m "$m" --pool "$pool" --cont c --disable-caching
	lost_before=$(lost) # by tests before this one, in pools without copies

	# a stripe is a chunk, and is written at once: nothing is merged or folded, so it stays where it is
	rm -f "$work/known"
	stripes 64 --filename="$work/known" --do_verify=0 >/dev/null
	daos filesystem set-attr --path="$m/known" --oclass="$class" --chunk-size=$((k * 65536))
	dd if="$work/known" of="$m/known" bs=$((k * 65536)) conv=notrunc,fsync status=none
	forget
	exec {flips}< <(python3 "$root/tests/cluster/flips.py" flip "$work/sys" "$uuid" "$work/flips" $((64 * 65536)) $seconds "${victims[@]}")
	read -r -u "$flips" line
	fio --name=v --directory="$m" --rw=randrw --direct=1 --bsrange=4k-128k --size=16m --time_based --runtime=$seconds --verify=crc32c \
		--do_verify=1 --verify_fatal=1 --verify_backlog=64 --verify_state_save=0 >"$work/fio.out" &
	load=$!
	read -r -u "$flips" line
	echo "$(date +%T) $line"
	stripes 32 --filename="$m/known" --verify_only | grep 'err= 0' # the other half is left to scrubbing
	wait "$load"
	grep -q 'err= 0' "$work/fio.out"
	read -r -u "$flips" line
	echo "$(date +%T) $line"
	sum=$(cksum <"$m/v.0.0")

	dmg pool set-prop "$pool" scrub:lazy,scrub_freq:1
	python3 "$root/tests/cluster/flips.py" check "$work/sys" "$uuid" "$work/flips"
	for i in $(seq 30); do # until passes find nothing more
		n=$(bad)
		sleep 4
		[ "$(bad)" -ne "$n" ] || break
	done
	grep -ho 'checksum mismatch when [a-z]*\|damaged, [a-z ]*' "$log"/engine*.log | sort | uniq -c
	[ "$(bad)" -eq "$n" ]
	dmg pool set-prop "$pool" scrub:off

	forget
	# with K engines left everything is needed that they have; each repaired one is among them once
	case $k+$p in
	?+1) rounds=("${group[0]}") ;;
	1+2) rounds=("${group[0]} ${victims[0]}" "${group[0]} ${victims[1]}") ;;
	2+2) rounds=("${group[0]} ${group[3]}") ;;
	esac
	for i in "${rounds[@]}"; do
		without stopped "$i" same
		whole "$pool"
	done
	[ "$(lost)" -eq "$lost_before" ]
	unmount "$m"
	dmg pool destroy --recursive "$pool"
}
flipped() { flip_under_load rot2 RP_2GX 1 1; }
flipped_coded() { flip_under_load rot3 EC_2P1GX 2 1; }
flipped_twice() { flip_under_load rot4 RP_3G1 1 2; }
flipped_coded_twice() { flip_under_load rot5 EC_2P2GX 2 2; }
flipped_metadata() { # under load bits change in small files on the metadata tier of one engine; all is read right and made good
	local m=$work/rot6 log group uuid load i n
	bad() { grep -cE "$uuid.*page .*(does not match|is rotten)" "$log" || true; }
	read -r -a group <<<"$(dispensable)"
	log=$work/sys/log/engine${group[0]}.log
	dmg pool create --size=512MiB --ranks="$(ranks_of "${group[@]:0:2}")" rot6
	uuid=$(dmg -j pool query rot6 | grep -m 1 -o '"uuid": "[^"]*"' | cut -d '"' -f 4)
	daos container create --type=POSIX --properties=rd_fac:1,cksum:crc32 --file-oclass=RP_2G1 --dir-oclass=RP_2G1 rot6 c
	mkdir -p "$m" "$work/small"
	dfuse -m "$m" --pool rot6 --cont c --disable-caching
	for i in $(seq 200); do printf 'marked %03d %01000d\n' "$i" 0 >"$work/small/$i"; done
	cp -r "$work/small" "$m"
	without stopped "${group[0]}" true # now they are in its file
	whole rot6
	fio --name=v --directory="$m" --rw=randrw --direct=1 --bsrange=512-8k --size=2m --time_based --runtime=3 --verify=crc32c \
		--do_verify=1 --verify_fatal=1 --verify_backlog=64 --verify_state_save=0 >"$work/fio.out" &
	load=$!
	python3 "$root/tests/cluster/flips.py" flip-marked "$work/sys" "$uuid" "${group[0]}" 'marked ??0'
	diff -r "$work/small" "$m/small"
	wait "$load"
	grep -q 'err= 0' "$work/fio.out"
	dmg pool set-prop rot6 scrub:lazy,scrub_freq:1
	for i in $(seq 20); do # until passes find nothing more
		n=$(bad)
		sleep 3
		[ "$n" -eq 0 ] || [ "$(bad)" -ne "$n" ] || break
	done
	[ "$i" -lt 20 ]
	echo "$n pages were found"
	dmg pool set-prop rot6 scrub:off
	whole rot6
	without stopped "${group[0]}" true
	whole rot6
	without stopped "${group[1]}" diff -r "$work/small" "$m/small"
	[ "$(bad)" -eq "$n" ]
	unmount "$m"
	dmg pool destroy --recursive rot6
}
whole() { # whole POOL: wait until every engine is there and has what it missed
	local i
	for i in $(seq 240); do
		daos pool query "$1" >"$work/query"
		! grep -q 'disabled=[1-9]' "$work/query" && grep -q 'Data redundancy: normal' "$work/query" && return
		sleep 0.5
	done
	cat "$work/query"
	return 1
}
engine_away() { # an engine that stands still: writing goes on without it; back again, it catches up and is as good as the others
	local m=$work/away pids victim begin i
	dmg pool create --size=2GiB away
	daos container create --type=POSIX --properties=rd_lvl:1,rd_fac:1 --file-oclass=RP_2GX --dir-oclass=RP_2G1 away c
	mkdir -p "$m"
	dfuse -m "$m" --pool away --cont c --disable-caching
	cp -a /usr/include/asm-generic "$m/before"
	read -r -a pids <<<"$(engines | xargs)"
	for i in 1 2; do # one, and then one of those that had to do without it
		victim=${pids[$i]}
		begin=$(date +%s%N)
		kill -STOP "$victim"
		timeout 60 cp -a /usr/include/asm-generic "$m/during$i"
		echo "copied beside a silent engine in $((($(date +%s%N) - begin) / 1000000)) ms"
		timeout 60 diff -r /usr/include/asm-generic "$m/before"
		timeout 60 diff -r /usr/include/asm-generic "$m/during$i"
		daos pool query away | grep -q 'disabled=1'
		if [ $i = 1 ]; then
			until daos pool query away >"$work/query" && grep -q 'Dead ranks: [0-3]$' "$work/query"; do sleep 0.2; done
			grep -q 'state=TargetsExcluded' "$work/query"
			grep -q 'Data redundancy: degraded' "$work/query"
			daos pool query --health-only away >"$work/query"
			dmg pool query --health-only away | diff "$work/query" -
		fi
		kill -CONT "$victim"
		whole away
	done
	diff -r /usr/include/asm-generic "$m/during1"
	unmount "$m"
	dmg pool destroy --recursive away
}
stood_still() { # all engines at once, for longer than a silent one is waited for: nobody was silent, and a copy goes on
	# shellcheck disable=SC2046
	kill -STOP $(engines)
	cp -a /usr/include/linux "$mnt/still" &
	sleep 62 # from 64 s on clients of the stopped service give up
	# shellcheck disable=SC2046
	kill -CONT $(engines)
	wait $!
	diff -r --no-dereference /usr/include/linux "$mnt/still"
}
coded() { # files of an erasure-coded container are written while an engine stands still, and right while another one does
	local m=$work/coded pids i f
	job() { timeout 180 fio --directory="$m" --rw=randwrite --bs=47008 --size=12032048 --verify=crc32c --verify_fatal=1 --verify_state_save=0 "$@"; }
	dmg pool create --size=2GiB coded
	daos container create --type=POSIX --properties=rd_lvl:1,rd_fac:1,ec_cell_sz:65536 --file-oclass=EC_2P1GX --dir-oclass=RP_2G1 coded c
	mkdir -p "$m"
	dfuse -m "$m" --pool coded --cont c --disable-caching
	cp -a /usr/include/asm-generic "$m/tree"
	job --name=before --do_verify=1
	read -r -a pids <<<"$(engines | xargs)"
	for i in 1 3; do
		whole coded
		kill -STOP "${pids[$i]}"
		timeout 120 diff -r /usr/include/asm-generic "$m/tree"
		job --name=during$i --do_verify=1
		job --name=before --do_verify=1 # what was there is written over
		cp "$m/before.0.0" "$work/coded$i"
		timeout 60 cp "$work/coded$i" "$m/cut$i"
		truncate -s $((5000000 + i)) "$work/coded$i"
		timeout 60 truncate -s $((5000000 + i)) "$m/cut$i"
		cmp "$work/coded$i" "$m/cut$i"
		daos pool query coded | grep -q 'disabled=1'
		kill -CONT "${pids[$i]}"
	done
	for i in 0 1 2 3; do # any one may be missing now
		whole coded
		kill -STOP "${pids[$i]}"
		for f in before during1 during3; do job --name=$f --verify_only; done
		cmp "$work/coded1" "$m/cut1"
		cmp "$work/coded3" "$m/cut3"
		kill -CONT "${pids[$i]}"
	done
	unmount "$m"
	dmg pool destroy --recursive coded
}
whole_stripes=(-t $((2 << 20)) -s $((8 << 20))) # for shared_file: the widest stripe is a chunk
jobs_init() { # the programs of the next functions, a pool, and nothing written yet
	gcc -O2 -Wall -Wextra -Werror -o "$work/shared_file" "$root/tests/cluster/shared_file.c" -I"$root/out/include" \
		-L"$root/out/lib64" -Wl,-rpath,"$root/out/lib64" -ldaos -ldfs
	"$root/tests/clients/fio.sh" --build-only | tail -n 1 >"$work/fio.path"
	dmg pool create --size="$1" jobs
}
fio_job() { # fio_job OPTIONS...: unaligned writes in random order, each compared
	timeout 60 "$(cat "$work/fio.path")" --name=j --thread --rw=randwrite --bs=47008 --size=$((178 * 47008)) --verify=crc32c --do_verify=1 \
		--verify_fatal=1 --verify_state_save=0 --minimal "$@" | cut -d ';' -f 1-8
}
jobs_write() { # CLASS RD_FAC: in a container of that name fio and processes that share a file, through libdfs and through dfuse
	local c=$1 m=$work/jobs.$1
	echo "$(date +%T) writing in $c"
	daos container create --type=POSIX --chunk-size=2097152 --properties="rd_fac:$2,ec_cell_sz:131072,cksum:crc32,srv_cksum:on" \
		--file-oclass="$c" --dir-oclass="RP_$(($2 + 1))G1" jobs "$c"
	mkdir -p "$m"
	dfuse -m "$m" --pool jobs --cont "$c" --disable-caching
	"$work/shared_file" by_libdfs jobs "$c"
	"$work/shared_file" "$m/by_dfuse"
	"$work/shared_file" "${whole_stripes[@]}" stripes jobs "$c"
	fio_job --filename="$m/fio.stripes" --bs=2m --size=8m
	fio_job --ioengine=dfs --pool=jobs --cont="$c" --filename=fio.dfs --iodepth=8
	fio_job --filename="$m/fio.dfuse" --bsrange=512-256k --verify_backlog=16
}
jobs_read() { # all of it, each file on the way on which it was not written
	local c=$1 m=$work/jobs.$1
	echo "$(date +%T) reading in $c"
	timeout 60 "$work/shared_file" -r "$m/by_libdfs"
	timeout 60 "$work/shared_file" -r by_dfuse jobs "$c"
	timeout 60 "$work/shared_file" -r "${whole_stripes[@]}" "$m/stripes"
	fio_job --ioengine=dfs --pool=jobs --cont="$c" --filename=fio.stripes --bs=2m --size=8m --verify_only
	fio_job --filename="$m/fio.dfs" --verify_only
	fio_job --ioengine=dfs --pool=jobs --cont="$c" --filename=fio.dfuse --iodepth=8 --bsrange=512-256k --verify_only
}
jobs_without() { # jobs_without still|stopped N CONTAINER...: read and write without N engines, one replica of the management service among them
	local how=$1 n=$2 name=$1$2 c
	shift 2
	# shellcheck disable=SC2317
	meanwhile() {
		for c in "$@"; do
			jobs_read "$c"
			timeout 60 "$work/shared_file" -s 1000000 "$name.libdfs" jobs "$c"
			fio_job --ioengine=dfs --pool=jobs --cont="$c" --filename="$name.stripes" --bs=2m --size=4m
			timeout 60 "$work/shared_file" -s 1000000 "$work/jobs.$c/$name.dfuse"
		done
	}
	without "$how" "$(dispensable | cut -d ' ' -f "1-$n")" meanwhile "$@"
	whole jobs
	for c in "$@"; do
		"$work/shared_file" -r -s 1000000 "$work/jobs.$c/$name.libdfs"
		"$work/shared_file" -r -s 1000000 "$name.dfuse" jobs "$c"
		fio_job --filename="$work/jobs.$c/$name.stripes" --bs=2m --size=4m --verify_only
	done
}
jobs_end() {
	local c
	for c in "$@"; do
		jobs_read "$c"
		unmount "$work/jobs.$c"
	done
	dmg pool destroy --recursive jobs
}
classes() { # real jobs on replicas and erasure code, also without as many engines as each class bears
	local how
	jobs_init 4GiB
	jobs_write RP_2GX 1
	jobs_write RP_3G1 2
	jobs_write EC_2P1GX 1
	for how in still stopped; do
		jobs_without $how 1 RP_2GX EC_2P1GX
		jobs_without $how 2 RP_3G1
	done
	jobs_end RP_2GX RP_3G1 EC_2P1GX
}
wide_classes() { # the same on twenty ranks, with wide stripes
	local how
	[ -e "$work/sys/storage/engine19" ] || { qs --clean; qs --ranks 20 --no-copy; }
	jobs_init 12GiB
	jobs_write EC_4P2GX 2
	jobs_write EC_8P2G2 2
	jobs_write EC_16P3GX 3
	for how in still stopped; do
		jobs_without $how 2 EC_4P2GX EC_8P2G2
		jobs_without $how 3 EC_16P3GX
	done
	jobs_end EC_4P2GX EC_8P2G2 EC_16P3GX
}
acls() { # access control lists and owners, and that they decide who gets in
	local f=$work/acl err
	as_nobody() { runuser -u nobody -- env PATH="$PATH" DAOS_AGENT_DRPC_DIR="$DAOS_AGENT_DRPC_DIR" "$@"; }
	fails() { # fails with status 1 and one line on stderr that has this text
		local text=$1
		shift
		err=$("$@" 2>&1 >/dev/null) && { echo "no failure: $*"; return 1; }
		[ "$(grep -c . <<<"$err")" -eq 1 ] && grep -qF -- "$text" <<<"$err" || { echo "$*: $err"; return 1; }
	}
	chmod 755 "$work" # for others to reach the agent
	printf '# who\n\nA::OWNER@:rw\nA:G:GROUP@:r\n' >"$f"
	dmg pool create --size=1GiB --acl-file="$f" -u root -g daemon -P reclaim:disabled -P scrub:lazy --nsvc=3 secret
	[ "$(dmg pool get-prop secret reclaim,scrub | grep -cw 'disabled\|lazy')" = 2 ]
	diff - <(dmg pool get-acl secret) <<-TXT
		# Owner: root@
		# Owner Group: daemon@
		# Entries:
		A::OWNER@:rw
		A:G:GROUP@:r
	TXT
	fails DER_NO_PERM as_nobody daos container list secret
	diff - <(dmg pool update-acl secret -e A::nobody@:r) <<-TXT
		Pool-update-ACL command succeeded, ID: secret
		# Owner: root@
		# Owner Group: daemon@
		# Entries:
		A::OWNER@:rw
		A::nobody@:r
		A:G:GROUP@:r
	TXT
	as_nobody daos container list secret
	fails DER_NO_PERM as_nobody daos container create secret c
	printf 'A::OWNER@:r\nA::nobody@:rc\n' >"$f"
	dmg -j pool update-acl secret -a "$f" | python3 -c 'import json, sys; assert json.load(sys.stdin) == {"response": {"ACL": {"entries": ["A::OWNER@:r", "A::nobody@:rc", "A:G:GROUP@:r"],
	"owner_user": "root@", "owner_group": "daemon@"}}, "error": None, "status": 0}'
	as_nobody daos container create secret his
	dmg pool delete-acl secret -p GROUP@ | grep -c . | grep -qx 6
	fails DER_NONEXIST dmg pool delete-acl secret -p GROUP@
	printf 'A::OWNER@:rwd\nA::nobody@:rwcd\n' >"$f"
	dmg pool overwrite-acl secret -a "$f" >/dev/null
	dmg pool get-acl secret -O "$work/acl.out"
	fails 'file already exists' dmg pool get-acl secret -O "$work/acl.out"
	dmg pool get-acl secret -v -f -O "$work/acl.out"
	grep -q '^# Allow::Owner:Read/Write/Delete-Container$' "$work/acl.out"
	[ "$(dmg pool overwrite-acl secret -a "$work/acl.out" | tail -n +2)" = "$(dmg pool get-acl secret)" ]

	# containers
	diff - <(daos container get-acl tank home) <<-TXT
		# Owner: root@
		# Owner Group: root@
		# Entries:
		A::OWNER@:rwdtTaAo
		A:G:GROUP@:rwtT
	TXT
	fails DER_NO_PERM daos container get-acl secret his
	[ "$(as_nobody daos container get-acl secret his | head -1)" = '# Owner: nobody@' ]
	as_nobody daos container update-acl secret his -e A::root@:rt >/dev/null
	daos container get-prop secret his status >/dev/null
	fails DER_NO_PERM daos container get-acl secret his # may look at properties, but not at this one
	not grep -q 'OWNER@' <(daos container get-prop secret his)
	fails DER_NO_PERM daos container update-acl secret his -e A::root@:rw
	as_nobody daos container update-acl secret his -e A::root@:tT >/dev/null # attributes and snapshots are data
	fails DER_NO_PERM daos container list-attr secret his
	fails DER_NO_PERM daos container set-attr secret his a:b
	fails DER_NO_PERM daos container list-snap secret his
	as_nobody daos container update-acl secret his -e A::root@:rwdtTaAo >/dev/null
	daos -j container get-acl secret his | python3 -c 'import json, sys; assert json.load(sys.stdin)["response"] == {"entries": ["A::OWNER@:rwdtTaAo", "A::root@:rwdtTaAo", "A:G:GROUP@:rwtT"],
	"owner_user": "nobody@", "owner_group": sys.argv[1] + "@"}' "$(id -gn nobody)"
	daos container delete-acl secret his -P u:root@ >/dev/null
	fails DER_NO_PERM daos container delete-acl secret his -P u:root@
	fails 'DER_NONEXIST(-1005)' as_nobody daos container delete-acl secret his -P u:root@
	dmg container set-owner secret his -u root
	[ "$(daos container get-acl secret his | head -1)" = '# Owner: root@' ]
	daos container set-owner secret his --user daemon --group daemon
	fails DER_NO_PERM daos container set-owner secret his --user root
	printf 'A::OWNER@:rwo\nA::nobody@:r\nA::root@:rw\n' >"$f"
	daos container create --type=POSIX --acl-file="$f" tank ours
	daos container get-acl tank ours | grep -qx 'A::nobody@:r'
	daos container set-owner tank ours --user nobody
	mkdir -p "$work/ours"
	dfuse -m "$work/ours" --pool tank --cont ours
	[ "$(stat -c %U "$work/ours")" = nobody ]
	unmount "$work/ours"
	fails 'no user "nosuch@"' daos container set-owner tank ours --user nosuch

	# what is wrong, and where
	printf 'A::OWNER@:rw\n# x\nA::bob:rw\n' >"$f"
	fails "ACL file '$f', line 3: \"A::bob:rw\": invalid principal" dmg pool create --size=1GiB --acl-file="$f" x
	fails "ACL file '$f', line 3: \"A::bob:rw\": invalid principal" dmg pool overwrite-acl secret -a "$f"
	fails "ACL file '$f', line 3: \"A::bob:rw\": invalid principal" daos container create -A "$f" tank x
	fails "ACL file '$f', line 3: \"A::bob:rw\": invalid principal" daos container overwrite-acl -f "$f" tank home
	fails 'permission c is for pools' daos container update-acl tank home -e A::bob@:c
	fails "unknown permission 'q'" dmg pool update-acl secret -e A::bob@:q
	fails 'unable to find pool service with label "nosuch"' dmg pool get-acl nosuch
	fails 'unable to find pool service with label "nosuch"' dmg pool update-acl nosuch -e A::bob@:r
	fails 'cannot be opened' daos container update-acl tank home -f /nonexistent

	# properties of pools
	dmg pool get-prop secret | grep -Eq '^Checksum scrubbing frequency \(scrub_freq\) +604800 *$'
	dmg pool set-prop secret scrub:timed,scrub_freq:77 | grep -qx 'pool set-prop succeeded'
	[ "$(dmg -j pool get-prop secret scrub,scrub_freq | grep -cE '"value": ("timed"|77)')" -eq 2 ]
	fails 'fixed' dmg pool set-prop secret rd_fac:2
	dmg pool destroy --recursive secret
}
job_scripts() { # mounting and unmounting on the nodes of a job, one of which does not answer
	local c=scripts$$
	daos container create --type=POSIX tank $c
	launch-dfuse.sh tank:$c
	touch /tmp/tank/$c/file
	clean-dfuse.sh tank:$c
	not test -e /tmp/tank/$c/file
	mkdir "$work/bin"
	printf '#!/bin/sh\n[ "$3" = here ] && exec sh -c "$4"\n' >"$work/bin/ssh"
	chmod +x "$work/bin/ssh"
	printf 'here\naway\n' >"$work/nodes"
	not env PATH="$work/bin:$PATH" PBS_NODEFILE="$work/nodes" launch-dfuse.sh tank:$c
	test -e /tmp/tank/$c/file
	not env PATH="$work/bin:$PATH" PBS_NODEFILE="$work/nodes" clean-dfuse.sh tank:$c
	not test -e /tmp/tank/$c/file
	not clean-dfuse.sh tank:$c
	job-nodes.sh --help | grep -q '^Usage: job-nodes.sh COMMAND'
	rmdir /tmp/tank/$c
	rmdir --ignore-fail-on-non-empty /tmp/tank
}
autotest() { daos pool autotest --skip-big tank; }
dfs_sample() {
	gcc -o "$work/sample" "$root/tests/api/dfs_sample.c" -I"$root/out/include" -L"$root/out/lib64" \
		-Wl,-rpath,"$root/out/lib64" -ldaos -ldfs
	"$work/sample" tank home
}
fio_dfs_engine() { "$root/tests/clients/fio.sh" tank home; }
system_stop() { # stop by dmg, orderly and at once: no restarts; start again
	dmg system stop
	dmg -j system query | grep -q '"state": "stopped"'
	not env DAOS_OP_TIMEOUT=1 daos pool query tank 2>"$work/stopped.err"
	grep -q 'ERROR: .*DER_TIMEDOUT.*dmg system query' "$work/stopped.err"
	dmg system start
	[ "$(dmg -j system query | grep -c '"state": "joined"')" -eq 4 ]
	cp -a /usr/include/linux "$mnt/at_once"
	dmg system stop --force
	dmg system query --ranks=1 >"$work/stopped" 2>"$work/stopped.err"
	grep -q '^1 *Stopped' "$work/stopped"
	grep -q 'NOTE: the management service does not answer' "$work/stopped.err"
	qs --no-copy
	[ "$(dmg -j system query | grep -c '"state": "joined"')" -eq 4 ]
	diff -r --no-dereference /usr/include/linux "$mnt/linux"
	diff -r --no-dereference /usr/include/linux "$mnt/at_once"
	rm -r "$mnt/at_once"
}
servers_away() { # with all engines stopped, what is killed or asked to end does; then all is as before
	local pids=() p left said=0
	dmg system stop
	for _ in $(seq 12); do # more than dfuse has threads
		ls -l "$mnt/linux" >/dev/null &
		pids+=($!)
	done
	echo x >"$mnt/away" &
	pids+=($!)
	df "$mnt" &
	pids+=($!)
	sleep 1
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
os.stat(sys.argv[1])' "$mnt/linux/fuse.h" || said=$?
	dmg system start
	echo "left: '$left', python3 ended with $said"
	[ -z "$left" ] && [ $said -eq 7 ]
	[ "$(dmg -j system query | grep -c '"state": "joined"')" -eq 4 ]
	diff -r --no-dereference /usr/include/linux "$mnt/linux"
	rm -f "$mnt/away"
}
service_away() { # without a majority of the management service: errors after a minute that say who is missing; then all goes on
	local pids=() p begin=$SECONDS start
	gone=$work/gone
	mkdir "$gone" "$gone.mnt"
	dmg system stop --ranks=0,1,2
	cp /etc/fstab "$mnt/gone" 2>"$gone/write" &
	pids+=($!)
	dfuse -m "$gone.mnt" --pool tank --cont home 2>"$gone/mount" &
	pids+=($!)
	daos pool query tank 2>"$gone/query" &
	pids+=($!)
	not dmg pool query tank 2>"$gone/dmg"
	[ $((SECONDS - begin)) -lt 30 ]
	start=$(grep -o 'system start --ranks=[0-9,]*$' "$gone/dmg")
	for p in "${pids[@]}"; do not wait "$p"; done
	tail "$gone"/[a-z]*
	[ $((SECONDS - begin)) -gt 55 ] && [ $((SECONDS - begin)) -lt 100 ]
	grep -q 'Input/output error' "$gone/write"
	grep -q 'DER_NO_SERVICE.*dmg system start' "$gone/mount"
	grep -q 'ERROR: .*dmg system query' "$gone/query"
	[ "$(cat "$gone/query" "$gone/mount" | wc -l)" -eq 2 ] # one line each
	# shellcheck disable=SC2086
	dmg $start
	dmg system start
	until echo x >"$mnt/gone"; do sleep 0.5; done # errors come at once until the service has a leader again
	rm "$mnt/gone"
	diff -r --no-dereference /usr/include/linux "$mnt/linux"
}
storage_query() { # what dmg says of the NVMe tier is what lies in it
	local uuid
	uuid=$(dmg -j pool list | grep -m 1 -o '"uuid": "[^"]*"' | cut -d '"' -f 4)
	dmg storage query list-pools | grep -q "^    UUID:$uuid\$"
	[ "$(dmg storage query list-pools -u "$uuid" | grep -c '^      Rank:[0-3] Targets:\[0\]$')" -eq 4 ]
	[ "$(dmg storage query list-pools -v -r 2 | grep -c 'Rank:2 Targets:\[0\] Blobs:\[[0-9]*\]')" -eq 1 ]
	dmg storage query list-pools -u 00000000-0000-0000-0000-000000000001 | grep -q 'No pools with NVMe found'
	[ "$(dmg storage query list-devices | grep -c 'Roles:data Targets:\[0\] Rank:[0-3] State:NORMAL')" -eq 4 ]
	dmg -j storage query list-devices -r 1 | grep -q '"rank": 1'
	dmg storage query list-devices -e | grep -q 'No devices found'
	# all tiers together are the one disk that they are on
	dmg -j storage query usage | python3 -c 'import json, os, sys
h = json.load(sys.stdin)["response"]["HostStorage"]["1"]["storage"]
tiers = [n["mount"] for n in h["scm_namespaces"]] + h["nvme_devices"]
disk = os.statvfs(sys.argv[1])
assert len(tiers) == 8 and 0.99 < sum(t["total_bytes"] for t in tiers) / (disk.f_blocks * disk.f_frsize) <= 1, tiers' "$work"
}
given_back() { # with bdev_discard the space of what is deleted goes back to the file system below
	local conf=$work/sys/etc/daos_server.yml m=$work/back uuid full i
	backed() { du -ck "$work"/sys/storage/engine*/nvme/"$uuid".* | tail -n 1 | cut -f 1; }
	cp "$conf" "$work/conf.before"
	sed -i 's/^\( *\)bdev_list: .*/&\n\1bdev_discard: true/' "$conf"
	qs --stop
	qs --no-copy
	dmg pool create --size=2GiB given # where nothing else is moved into holes meanwhile
	uuid=$(dmg -j pool query given | grep -m 1 -o '"uuid": "[^"]*"' | cut -d '"' -f 4)
	daos container create --type=POSIX given c
	mkdir -p "$m"
	dfuse -m "$m" --pool given --cont c
	head -c 200M /dev/urandom >"$m/large"
	full=$(backed)
	rm "$m/large"
	for ((i = 0; i < 100; i++)); do
		[ "$(backed)" -lt $((full - 190000)) ] && break
		sleep 1
	done
	echo "$((full - $(backed))) KiB given back after $i s"
	[ "$i" -lt 100 ]
	unmount "$m"
	dmg pool destroy --recursive given
	cp "$work/conf.before" "$conf"
	qs --stop
	qs --no-copy
}
idle() { # under 1 % of one core in total, under 64 MiB per engine
	local pids p before after rss
	pids="$(engines) $(cat "$work/sys/run/daos_server.pid") $(cat "$work/sys/run/daos_agent.pid") $(pgrep -f -- "-m $mnt ")"
	ticks() { local t=0 u; for p in $pids; do u=$(awk '{print $14 + $15}' "/proc/$p/stat"); t=$((t + u)); done; echo $t; }
	sleep 45 # caches are given back
	for _ in $(seq 9); do # aggregation looks once more at what was written, a minute after that
		before=$(ticks)
		sleep 10
		after=$(ticks)
		echo "idle: $((after - before)) of 1000 ticks"
		[ $((after - before)) -ge 10 ] || break
	done
	[ $((after - before)) -lt 10 ]
	for _ in $(seq 60); do # what they looked at last is forgotten after a while, too
		rss=$(for p in $(engines); do awk '/VmRSS/ {print $2}' "/proc/$p/status"; done | sort -n | tail -n 1)
		[ "$rss" -ge 65536 ] || break
		sleep 1
	done
	echo "the largest engine has $rss kB"
	[ "$rss" -lt 65536 ]
}
build_in_mount() {
	[ -d "$mnt/clone" ] || git clone -q "$root" "$mnt/clone"
	(cd "$mnt/clone" && CC=gcc meson setup build/x && ninja -C build/x)
	"$mnt/clone/build/x/src/client/cmdline/test_cli"
}
twenty_ranks() {
	qs --clean
	qs --ranks 20 --size=20GiB
	[ "$(dmg -j system query | grep -c '"state": "joined"')" -eq 20 ]
	daos -j pool query tank | python3 -c 'import json, sys
size = sum(t["total"] for t in json.load(sys.stdin)["response"]["tier_stats"]) / 2**30
assert 18 < size <= 20, size'
}
all=(first_run copy_compare posix_calls in_background caching defaults created_beside two_mounts renamed_elsewhere one_name git_clone sqlite tar_both_ways
	fio_verify kill_all_engines kill_system snapshots stop_start two_systems killed_engine_noticed bad_input outputs full_pool acls job_scripts
	autotest dfs_sample fio_dfs_engine system_stop servers_away service_away storage_query given_back idle)
[ "${DAOS_TEST_LONG:-0}" = 1 ] && all+=(build_in_mount)
all+=(twenty_ranks)
[ "${DAOS_TEST_LONG:-0}" = 1 ] && all+=(wide_classes)
# on another system beside the first, once that is built: they wait most of the time
beside=(checkpoints thresholds scrubbed flipped flipped_coded flipped_coded_twice flipped_metadata engine_away stood_still coded classes)
[ "${DAOS_TEST_LONG:-0}" = 1 ] && beside+=(flipped_twice)
[ $# -gt 0 ] && all=("$@") beside=()
printf 'name: x\nprot: 1\n' >"$work/bad.yml"
[ -e /dev/fuse ] || { for t in "${all[@]}" "${beside[@]}"; do echo "skip $t (no /dev/fuse)"; done; exit 0; }
if [ "${all[0]}" != first_run ]; then
	qs --ranks 4 --no-copy >"$work/start.log" 2>&1 || { cat "$work/start.log" >&2; echo "fail start"; exit 1; }
	cp -a /usr/include/linux "$mnt/linux"
fi
mkdir -p "$root/build"
for t in "${all[@]}"; do
	log=$root/build/system-$t.log
	# a subshell of its own, so that set -e works inside
	timeout 600 bash -c "$(declare -f qs dmg engines not says unmount whole dispensable ranks_of without verify_targets jobs_{init,write,read,without,end} fio_job flip_under_load "$t"); $(declare -p root work mnt port); set -euo pipefail; $t" \
		>"$log" 2>&1 &
	test=$!
	if wait "$test"; then
		echo "ok $t"
	else
		echo "fail $t"
		keep=1
		# shellcheck disable=SC2046
		kill -CONT $(engines) # those that the test let stand still
		dmg system start >/dev/null 2>&1 # or stopped
		{ echo "--- $t failed; its log is $log; what the daemons logged will be in $work/log; the end:"; tail -n 15 "$log" | sed 's/^/| /'
			echo "--- the last warnings of each daemon:"
			for log in "$work"/sys/log/*.log; do grep -E ' (WARN|ERR|CRIT) ' "$log" | tail -n 3 | cut -c 1-400 | sed "s/^/| ${log##*/}: /"; done; } >&2
	fi
	if [ "$t" = first_run ] && [ ${#beside[@]} -gt 0 ]; then
		DAOS_TEST_PORT=$((port + 1000)) "$0" "${beside[@]}" &
		other=$!
	fi
done
[ -z "${other:-}" ] || wait "$other"
