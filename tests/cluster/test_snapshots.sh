# shellcheck shell=bash
# Snapshots and rollback through the daos command and dfuse.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests snapshots empty_file_rolled_back rollback_is_alone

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
	cp -a "$small_tree" "$mnt/snap/a"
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
		diff -r --no-dereference "$small_tree" "$work/snap/snap/a"
		[ "$(cat "$work/snap/snap/text")" = one ]
		fails 'Read-only file system' touch "$work/snap/x"
		fails 'Read-only file system' rm "$work/snap/snap/text"
		unmount "$work/snap"
		dfuse -m "$work/snap" --pool tank --cont home --snap-epoch="$e"
		(cd "$work/snap/snap" && ls && cat f*) 2>&1 | cmp - "$work/seen"
		unmount "$work/snap"
		[ "$turn" = 2 ] || signal_engines KILL
	done
	[ "$(daos container list-objects tank home | sort -u | wc -l)" -eq "$(daos container list-obj tank home | wc -l)" ]
	[ "$(daos container list-objects tank home | wc -l)" -ge "$(find "$mnt" -type f -size +32k | wc -l)" ]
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
	(sleep 0.3; signal_engines KILL) &
	for i in $(seq 10); do daos container create-snap tank home --snap="n$i" >/dev/null; done
	wait
	[ "$(daos -j container list-snap tank home | json 'len(d["response"])')" = 12 ]
	# back to the first, and back again
	daos container create-snap tank home --snap=before
	unmount "$mnt"
	daos container rollback tank home --snap=first
	dfuse -m "$work/snap" --pool tank --cont home --disable-caching
	diff -r --no-dereference "$small_tree" "$work/snap/snap/a"
	[ "$(cat "$work/snap/snap/text")" = one ]
	[ ! -e "$work/snap/snap/f1" ]
	unmount "$work/snap"
	daos container rollback tank home --snap=before
	dfuse -m "$mnt" --pool tank --cont home
	dfuse -m "$work/snap" --pool tank --cont home --disable-caching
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

empty_file_rolled_back() { # it has its old time, and not that of a change that was undone
	local dir=$work/emptied before
	daos container create --type=POSIX tank emptied
	mkdir "$dir"
	dfuse -m "$dir" --pool tank --cont emptied
	head -c 100000 /dev/urandom | tee "$dir/removed" >"$dir/written"
	truncate -s 0 "$dir/removed" "$dir/written"
	before=$(stat -c '%s %y' "$dir"/*)
	daos container create-snap tank emptied --snap=empty
	echo more | tee -a "$dir/removed" >>"$dir/written"
	daos container create-snap tank emptied --snap=filled # aggregation must keep the arrays
	rm "$dir/removed"
	unmounted_for "$dir" daos container rollback tank emptied --snap=empty
	diff <(echo "$before") <(stat -c '%s %y' "$dir"/*)
	unmount "$dir"
}

rollback_is_alone() { # and an interrupted one keeps everybody out
	local dir=$work/alone old=$work/alone.old rollback=(daos container rollback tank alone) pid
	interrupt() { # while it waits at its end
		"${rollback[@]}" --snap=old &
		pid=$!
		eventually health_says 'until its rollback has ended'
		kill -KILL $pid
		not wait $pid
		fails_with 'daos container rollback tank alone' dfuse -m "$dir" --pool tank --cont alone
	}
	daos container create --type=POSIX tank alone
	mkdir "$dir" "$old"
	dfuse -m "$dir" --pool tank --cont alone
	echo old >"$dir/file"
	sync "$dir/file"
	daos container create-snap tank alone --snap=old
	echo new >"$dir/file"
	sync "$dir/file"
	dfuse -m "$old" --pool tank --cont alone --snap=old --disable-caching
	fails_with "open on $(hostname) " "${rollback[@]}" --snap=old
	fails_with "evicted mounts must be made again" "${rollback[@]}" --snap=old
	grep -x new "$dir/file"
	daos container update-acl tank alone -e A::nobody@:r
	"${rollback[@]}" --snap=old --force
	not cat "$dir/file"
	not touch "$dir/other"
	unmount "$dir"
	grep -x old "$old/file"
	python3 - "$prefix/lib64" <<-'END' # a plain read-only handle that has mounted only a snapshot
		import ctypes, os, subprocess, sys
		daos, dfs = (ctypes.CDLL(f"{sys.argv[1]}/lib{name}.so") for name in ("daos", "dfs"))
		poh, coh, fs, obj = (ctypes.c_uint64() for _ in range(4))
		ref, rollback = ctypes.byref, ["daos", "container", "rollback", "tank", "alone", "--snap=old"]
		assert daos.daos_init() == 0
		assert daos.daos_pool_connect2(b"tank", None, 1, ref(poh), None, None) == 0
		assert daos.daos_cont_open2(poh, b"alone", 1, ref(coh), None, None) == 0
		assert dfs.dfs_mount_snap(poh, coh, os.O_RDONLY, ctypes.c_uint64(0), b"old", ref(fs)) == 0
		assert dfs.dfs_lookup(fs, b"/file", os.O_RDONLY, ref(obj), None, None) == 0
		assert subprocess.call(rollback) == 0
		assert dfs.dfs_lookup(fs, b"/file", os.O_RDONLY, ref(obj), None, None) == 0
		assert dfs.dfs_mount(poh, coh, os.O_RDONLY, ref(fs)) == 0
		assert subprocess.call(rollback) == 1
		assert daos.daos_cont_close(coh, None) == 0
	END

	interrupt
	fails_with 'finishes it' daos filesystem copy --src daos://tank/alone --dst "$work/present"
	fails_with 'finishes it' daos container destroy-snap tank alone --snap=old
	fails_with 'finish its rollback' daos container create-snap tank alone
	daos container query tank alone
	daos filesystem copy --src daos://tank/alone@old/file --dst "$work/copied"
	grep -x old "$work/copied"
	daos filesystem find daos://tank/alone@old | grep file
	daos container clone --src daos://tank/alone --snap=old --dst daos://tank/cloned
	unmount "$old"
	dfuse -m "$old" --pool tank --cont alone --snap=old
	grep -x old "$old/file"
	"${rollback[@]}"
	fails_with 'no unfinished rollback' "${rollback[@]}" --accept-mixed
	daos container evict --all tank alone
	fails_with 'endpoint shutdown' cat "$old/other"
	unmount "$old"
	interrupt
	"${rollback[@]}" --accept-mixed
	dmg system history | grep 'container accept-mixed'
	daos filesystem find daos://tank/alone
	interrupt
	daos container destroy --force tank alone
}
