# shellcheck shell=bash
# Real programs on a mount and on libdfs, and what the system uses once they have ended.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

default_tests sqlite
full_tests fio_verify autotest
default_tests dfs_sample
full_tests git_clone tar_both_ways fio_dfs_engine idle
long_tests build_in_mount
mountless_tests autotest dfs_sample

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
	tar cf "$mnt/tree.tar" -C "$tree/.." tree
	mkdir "$mnt/untar"
	tar xf "$mnt/tree.tar" -C "$mnt/untar"
	tar df "$mnt/tree.tar" -C "$mnt/untar"
	tar df "$mnt/tree.tar" -C "$tree/.."
}

fio_verify() {
	fio --name=v --directory="$mnt" --rw=randrw --bs=4k-64k --bsrange=4k-64k --size=16m --numjobs=2 --verify=crc32c --verify_state_save=0 \
		--do_verify=1 --verify_fatal=1 --group_reporting
}

autotest() { omits $'\e' daos pool autotest --skip-big tank; } # a pipe gets no colours

dfs_sample() {
	gcc -o "$work/sample" "$root/tests/api/dfs_sample.c" -I"$root/out/include" -L"$root/out/lib64" \
		-Wl,-rpath,"$root/out/lib64" -ldaos -ldfs
	daos container create --type=POSIX --properties=rd_fac:0 tank sample # its file has the class SX
	"$work/sample" tank sample
}

fio_dfs_engine() { "$root/tests/clients/fio.sh" tank home; }

idle() { # under 1 % of one core in total, under 64 MiB per engine
	local pids p before after rss
	pids="$(engines) $(cat "$work/sys/run/daos_server.pid") $(cat "$work/sys/run/daos_agent.pid") $(pgrep -f -- "-m $mnt ")"
	ticks() { local t=0 u; for p in $pids; do u=$(awk '{print $14 + $15}' "/proc/$p/stat"); t=$((t + u)); done; echo $t; }
	for _ in $(seq 14); do # until aggregation is done with what was written
		before=$(ticks)
		sleep 10 # the time over which the CPU is measured
		after=$(ticks)
		echo "idle: $((after - before)) of 1000 ticks"
		[ $((after - before)) -ge 10 ] || break
	done
	[ $((after - before)) -lt 10 ]
	for _ in $(seq 180); do # what they looked at last is forgotten after a while, too
		rss=$(for p in $(engines); do awk '/VmRSS/ {print $2}' "/proc/$p/status"; done | sort -n | tail -n 1)
		[ "$rss" -ge 65536 ] || break
		sleep 1
	done
	echo "the largest engine has $rss kB"
	[ "$rss" -lt 65536 ]
}

build_in_mount() {
	[ -d "$mnt/clone" ] || git clone -q "$root" "$mnt/clone"
	(cd "$mnt/clone" && CCACHE_DISABLE=1 CC=gcc meson setup build/x -Dquick=enabled && ninja -C build/x)
	"$mnt/clone/build/x/src/toolkit/cmdline/test_cli"
}
