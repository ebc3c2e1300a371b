# shellcheck shell=bash
# What a program costs that is alone with its file, in requests. contract/ tests what other nodes see meanwhile.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests alone_locks lasting_lock_is_stored alone_appends alone_reads alone_closes alone_punches
full_tests libraries_cost_no_more library_removes_its_new_files medium_files_are_examined_together

setup() {
	qs --ranks 3 --size 2GiB --no-copy
	eventually has_replicas 3
	mkdir -p "$work/other"
	dfuse -m "$work/other" --pool tank --cont home
}

requests() { metric daos_engine_requests_total 'kind=client'; }
kernel_requests() { daos -j filesystem query "$mnt" | grep -o '"calls": *[0-9]\+' | awk -F: '{ sum += $2 } END { print sum }'; }
costs() { # [meter=METER] costs MOST COMMAND...
	local before nr
	before=$(${meter:-requests})
	"${@:2}" || return
	nr=$(($(${meter:-requests}) - before))
	echo "${*:2}: $nr requests"
	[ "$before" -gt 0 ] && [ "$nr" -le "$1" ]
}

queries() {
	python3 -c 'import sqlite3, sys
db = sqlite3.connect(sys.argv[1], isolation_level=None)
db.execute("create table if not exists t(a)")
for _ in range(300):
    db.execute("select count(*) from t").fetchall()' "$1"
}
lock_files() { for _ in $(seq 100); do flock "$1" true; done; }

lasting_lock_is_stored() { # beside another process's brief locks, so a stopped mount holds up no lock of other bytes
	local pid
	mkdir stopped
	dfuse -f -m "$work/stopped" --pool tank --cont home &
	pid=$!
	eventually mountpoint -q stopped
	python3 -c 'import fcntl, os, signal, sys, time
fd = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
fcntl.lockf(fd, fcntl.LOCK_EX, 1, 0)
if os.fork() == 0:
    fd = os.open(sys.argv[1], os.O_RDWR)
    for _ in range(50):
        fcntl.lockf(fd, fcntl.LOCK_EX, 1, 1)
        time.sleep(0.02)
        fcntl.lockf(fd, fcntl.LOCK_UN, 1, 1)
    other = os.open(sys.argv[2], os.O_RDWR)
    os.kill(int(sys.argv[3]), signal.SIGSTOP)
    try:
        fcntl.lockf(other, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, 5)
    finally:
        os.kill(int(sys.argv[3]), signal.SIGCONT)
    sys.exit()
assert os.wait()[1] == 0
os.write(fd, b"still held")' stopped/lasting "$mnt/lasting" "$pid"
	unmount "$work/stopped"
}

alone_locks() {
	eventually costs 30 queries "$mnt/db"
	touch "$mnt/lock"
	eventually costs 30 lock_files "$mnt/lock"
	flock -n other/lock true
}

lines_kept_open() { for n in $(seq 100); do echo "line $n"; done >>"$1"; }
lines_reopened() { for n in $(seq 100); do echo "line $n" >>"$1"; done; }

alone_appends() { # a replicated file shows the epoch of its last write as its time
	local log
	mkdir "$mnt"/{coded,replicated}
	daos filesystem set-attr --path="$mnt/replicated" --oclass=RP_2G1
	for log in {coded,replicated}/{1000000,30000000}; do
		head -c "${log#*/}" /dev/zero >"$mnt/$log"
		eventually costs 130 lines_kept_open "$mnt/$log"
		eventually costs 400 lines_reopened "$mnt/$log"
		[ "$(stat -c '%s %b %y' "$mnt/$log")" = "$(stat -c '%s %b %y' "other/$log")" ]
		tail -n 100 "other/$log" | cmp - <(seq -f 'line %g' 100)
	done
}

rereads() { python3 -c 'import os
for _ in range(2000):
    assert len(os.pread(3, 4096, 0)) == 4096'; }
beside_changes() { # the other mount keeps the directory from being cached
	while [ ! -e enough ]; do
		touch other/job/log
		rm other/job/log
		sleep 0.2
	done
}

alone_reads() { # also after another node has renamed or removed the file, whose changes still show at once
	local size change changer fd
	local -A mine theirs
	mkdir other/job
	for size in 8192 1000000; do head -c "$size" /dev/zero >"other/job/$size"; done
	sleep 9 # a descriptor is cached only if it is opened under a delegation
	ls -l "$mnt/job"
	for size in 8192 1000000; do
		exec {fd}<"$mnt/job/$size" && mine[$size]=$fd
		exec {fd}<"other/job/$size" && theirs[$size]=$fd
	done
	beside_changes &
	changer=$!
	for size in 8192 1000000; do
		for change in 'touch other/job/new' "mv other/job/$size other/job/moved" 'rm other/job/moved'; do
			$change
			meter=kernel_requests eventually costs 150 rereads 3<&"${mine[$size]}"
			chmod 600 "/proc/self/fd/${theirs[$size]}"
			[ "$(stat -L -c %a "/proc/self/fd/${mine[$size]}")" = 600 ]
			chmod 644 "/proc/self/fd/${theirs[$size]}"
		done
	done
	touch enough
	wait "$changer"
}

reads() { metric daos_engine_requests_total 'obj_(fetch|query_key)'; }
series() { python3 -c 'import os, tempfile, sys
os.chdir(tempfile.mkdtemp(dir=sys.argv[1]))
for n in range(60):
    with open(str(n), "wb", 0) as file:
        file.write(bytes(900000 if n % 2 else 40000))' "$mnt"; }

alone_closes() { meter=reads eventually costs 10 series; } # also of a file that outgrows its series

alone_punches() { # a program that trims its log punches from the beginning each time
	local mib
	for mib in 100 3000; do
		truncate -s "$((mib + 8))M" "$mnt/trimmed$mib"
		dd if=/dev/urandom of="$mnt/trimmed$mib" bs=1M seek="$mib" count=8 conv=notrunc status=none
		costs 30 fallocate --punch-hole -o 0 -l "$((mib + 4))M" "$mnt/trimmed$mib"
		cmp -i "${mib}M:0" -n 4M "other/trimmed$mib" /dev/zero
		not cmp -s -i "$((mib + 4))M:0" -n 4M "other/trimmed$mib" /dev/zero
	done
}

# Renewals of leases depend on the machine's speed.
data_requests() { echo $(($(requests) - $(metric daos_engine_requests_total 'op=obj_deleg'))); }
requests_in_new_directory() { # requests_in_new_directory LIBRARY SCRIPT
	local dir before
	dir=$(mktemp -d "$mnt/programs/XXXXXX")
	before=$(data_requests)
	env -C "$dir" LD_PRELOAD="${1:+$prefix/lib64/$1}" "$2" || return
	echo $(($(data_requests) - before))
}

# A library connects with up to ten requests. On a busy machine a delegation can lapse, so it has three attempts.
libraries_cost_no_more() {
	local script library most
	mkdir -p "$mnt/programs/shared"
	env -C "$mnt/programs/shared" "$root/bench/programs/git/prepare.sh"
	cat >redirected <<-'END'
		#!/bin/sh -e
		# An inherited output, and a large file that is read before it is written.
		head -c 4M /dev/zero | dd of=large bs=4M iflag=fullblock status=none
		python3 -c 'import os
		print("begin", flush=True)
		fd = os.open("large", os.O_RDWR)
		os.pwrite(fd, os.pread(fd, 2 << 20, 0), 0)
		for i in range(100):
		    open(f"{i}.new", "w").close()
		    os.rename(f"{i}.new", str(i))
		    os.stat(str(i))' >log
	END
	chmod +x redirected
	is_within() { [ "$(requests_in_new_directory "$library" "$script" | tee /dev/stderr)" -le "$most" ]; }
	for script in "$PWD/redirected" "$root"/bench/programs/{sqlite,git}/run.sh; do
		most=$(($(requests_in_new_directory '' "$script") * 102 / 100 + 10))
		for library in libpil4dfs.so libioil.so; do
			echo "$script under $library: at most $most"
			is_within || is_within || is_within
		done
	done
}

library_removes_its_new_files() { # after the 64 calls that pay for a connection
	kernel_removals() { echo $((1 + $(daos -j filesystem query "$mnt" | jq .response.activity.calls.remove.calls))); }
	mkdir "$mnt/brief"
	meter=kernel_removals costs 80 env LD_PRELOAD="$prefix/lib64/libpil4dfs.so" python3 -c 'import os, sys
names = [f"{sys.argv[1]}/{i}" for i in range(400)]
for name in names:
    os.close(os.open(name, os.O_CREAT | os.O_WRONLY))
for name in names:
    os.unlink(name)' "$mnt/brief"
	rmdir "$mnt/brief"
}

medium_files_are_examined_together() {
	local command
	mkdir "$mnt/images" cold
	python3 -c 'import sys; [open(f"{sys.argv[1]}/{i}", "wb").write(bytes(40000 + i)) for i in range(600)]' "$mnt/images"
	sleep 6 # the write delegations end
	listed() { find cold/images -type f -printf '%s\n' >sizes; }
	numbered() { stat -c %s cold/images/{0..599} >sizes; }
	for command in listed numbered; do
		dfuse -m "$work/cold" --pool tank --cont home
		meter=data_requests costs 120 "$command"
		sort -n sizes | cmp - <(seq 40000 40599)
		unmount "$work/cold"
	done
}
