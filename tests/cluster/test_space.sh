# shellcheck shell=bash
# Using a pool's space: defaults that fit, new files beside full targets, raw sizes, and migration.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
without_redundancy "the tests compare the space of named classes with that of one copy"

full_tests chunks_fit migrate_refusals
full_tests migrate_tree migrate_in_use migrate_killed migrate_without_room migrate_sparse migrate_backup migrate_warns migrate_leaves_room class_widens fills_evenly one_file_fills

m=$work/m

setup() {
	qs --ranks 6 --size 1GiB --no-copy
	mkdir -p "$m"
}

fresh() { # fresh POOL CONTAINER [OPTION...]: on $m
	if mountpoint -q "$m"; then unmount "$m"; fi
	daos container create --type=POSIX "${@:3}" "$1" "$2"
	dfuse -m "$m" --pool "$1" --cont "$2"
}
layout() { daos -j filesystem get-attr --path="$1" | jq -r '.response.object | "\(.oclass) \(.chunk_size)"'; }
random() { head -c "$1" /dev/urandom | tee "${@:2}" >/dev/null; } # random BYTES FILE...
migrates() { # migrates CONDITION ARGUMENT...
	daos -j filesystem migrate "${@:2}" >"$work/result" || true
	jq -e ".response | $1" "$work/result"
}
uses() { daos -j container query tank "$1" | jq -e ".response.usage.bytes | $2"; }
no_leaks() {
	unmount "$m"
	daos filesystem check tank "$1" --flags=print,verify | grep 'leaked OIDs in namespace = 0'
}

chunks_fit() {
	fresh tank fit --properties=ec_cell_sz:524288
	mkdir "$m/coded"
	daos filesystem set-attr --path="$m/coded" --oclass=EC_4P2G1 2>"$work/said"
	not test -s "$work/said"
	random 2M "$m/coded/f" "$m/f"
	[ "$(layout "$m/coded/f")" = "EC_4P2G1 4194304" ]
	layout "$m/f" | grep ' 1048576$'
	[ "$(daos filesystem du --raw -c "$m/coded/f" "$m/f" | cut -f 1,2 | xargs)" = "2048 3072 2048 2048 4096 5120" ]
	daos filesystem set-attr --path="$m/coded" --chunk-size=1MiB 2>&1 | grep 'WARNING.* 2.00 times .* 1.50;'
	daos container create --type=POSIX --file-oclass=EC_4P2G1 --chunk-size=128KiB tank wasteful 2>&1 | grep 'WARNING.* 3.00 times'
	daos container get-prop --properties=ec_cell_sz tank wasteful | grep '32 KiB'
	daos container create --type=POSIX --file-oclass=EC_4P2G1 --chunk-size=128KiB --properties=ec_cell_sz:131072 tank named 2>&1 |
		grep 'WARNING.* 3.00 times .* multiple of 512 KiB'
}

refused() { # refused PATTERN ARGUMENT...
	not daos filesystem migrate "${@:2}" 2>"$work/said"
	grep -- "$1" "$work/said"
}
migrate_refusals() {
	fresh tank refusals --properties=rd_fac:1
	daos container create-snap tank refusals --snap=s
	refused 'no path'
	refused 'No such file' "$m/missing"
	refused 'does not fit' --oclass=S1 "$m"
	refused 'does not fit' --oclass=EC_16P2GX "$m"
	refused 'at least 4KiB' --chunk-size=1 "$m"
	refused 'in a snapshot' daos://tank/refusals@s
}

described() {
	find "$m" -printf '%p %i %n %m %U %s %T@ %C@ %l\n' | sort
	find "$m" -type f -size -1000M -exec md5sum {} + | sort
	python3 -c 'import os, sys
fd = os.open(sys.argv[1] + "/sparse", os.O_RDONLY)
print(os.lseek(fd, 0, os.SEEK_DATA), os.pread(fd, 9, 1 << 35), os.getxattr(sys.argv[1] + "/9000000", "user.a"))' "$m/d"
}
migrate_tree() {
	local size
	fresh tank tree
	mkdir "$m/d"
	for size in 0 100 32768 40000 1048576 9000000; do random $size "$m/d/$size"; done
	echo middle | dd of="$m/d/sparse" bs=1G seek=32
	truncate -s 1T "$m/d/sparse"
	ln "$m/d/40000" "$m/outside"
	ln "$m/d/40000" "$m/d/inside"
	ln -s 100 "$m/d/symbolic"
	chown 1234 "$m/d/9000000"
	chmod 4751 "$m/d/9000000"
	python3 -c 'import os, sys; os.setxattr(sys.argv[1], "user.a", b"b")' "$m/d/9000000"
	described >"$work/before"
	migrates '.migrated == 7' --oclass=RP_3G2 --chunk-size=300000 "$m/d"
	[ "$(layout "$m/outside")" = "RP_3G2 300000" ]
	described | diff "$work/before" -
	migrates '.migrated == 7' --oclass=EC_4P2G1 daos://tank/tree
	[ "$(layout "$m/d/100")" = "EC_4P2G1 1048576" ]
	migrates '.migrated == 0 and .unchanged == 7' --oclass=EC_4P2G1 "$m"
	no_leaks tree
	dfuse -m "$m" --pool tank --cont tree
	described | diff "$work/before" -
	eventually uses tree '. < 17e6'
	rm -r "${m:?}"/*
	eventually uses tree '. < 1e5'
}

migrate_in_use() {
	fresh tank used
	random 1M "$m"/{idle,read,locked,log} "$work/log"
	(
		exec 3<"$m/read" 4>>"$m/locked"
		flock 4
		while [ ! -e "$work/stop" ]; do
			date +%N | LD_PRELOAD=$prefix/lib64/libpil4dfs.so tee -a "$m/log" >>"$work/log"
			sleep 0.5
		done
	) &
	migrates '.migrated == 1 and ([.skipped[].path | sub(".*/"; "")] | sort) == ["locked", "log", "read"]' --oclass=RP_2GX "$m"
	touch "$work/stop"
	wait $!
	migrates '.migrated == 3' --oclass=RP_2GX "$m"
	head -c 3M /dev/urandom | LD_PRELOAD=$prefix/lib64/libioil.so tee -a "$m/log" >>"$work/log"
	cmp "$m/log" "$work/log"
}

migrate_killed() {
	local after f
	fresh tank killed
	random 1M "$m"/{1..20} "$work/data"
	for after in 0.3 2 6.3; do
		timeout -s KILL $after daos filesystem migrate --oclass=RP_2GX "$m" || true
	done
	migrates '.migrated + .unchanged == 20' --oclass=RP_2G1 "$m"
	for f in "$m"/*; do cmp "$f" "$work/data"; done
	eventually uses killed '. < 44e6'
	no_leaks killed
}

# The short files fit only one after the other.
migrate_without_room() {
	fresh tank tight --file-oclass=RP_2GX --properties=quota:78MiB
	random 20M "$m/long" "$work/data"
	random 4M "$m"/{1,2,3}
	migrates '.migrated == 3 and (.failed | length == 1 and (.[0].reason | test("quota")))' --oclass=RP_2G1 "$m"
	cmp "$m/long" "$work/data"
	eventually uses tight '. < 70e6'
	no_leaks tight
}

# It comes a batch after a file that has found no room, and has more chunks.
migrate_sparse() {
	local i
	fresh tank sparse --file-oclass=RP_2GX --properties=quota:78MiB
	random 20M "$m/long"
	touch "$m"/empty{1..130}
	for i in {0..39}; do dd if=/dev/urandom of="$m/sparse" bs=4K seek=$((i * 256)) count=1 status=none; done
	migrates '.migrated == 131 and (.failed | length == 1)' --oclass=RP_3G1 "$m/long" "$m"/empty* "$m/sparse"
}

migrate_backup() {
	fresh tank saved
	random 3M "$m"/{a,b} "$work/data"
	ln "$m/b" "$m/c"
	daos container create-snap tank saved --snap=before
	daos filesystem backup "$m" "$work/backup"
	echo early | dd of="$m/a" conv=notrunc
	migrates '.migrated == 2' --chunk-size=2MiB "$m"
	daos filesystem backup "$m" "$work/backup"
	cmp "$m/a" "$work/backup/a"
	echo late | dd of="$m/a" conv=notrunc
	echo late | dd of="$m/b" conv=notrunc
	daos filesystem backup "$m" "$work/backup"
	cmp "$m/a" "$work/backup/a"
	cmp "$m/c" "$work/backup/c"
	cmp "$m/.snapshots/before/a" "$work/data"
	unmounted_for "$m" daos container rollback tank saved --snap=before
	cmp "$m/c" "$work/data"
}

migrate_warns() {
	fresh tank exposed
	mkdir "$m/d"
	random 1M "$m/d/f"
	migrates '.migrated == 1 and .unprotected == 1' --oclass=RP_2G1 "$m/d/f" 2>"$work/said"
	grep "WARNING: the directories of '$m/d/f'.*rd_fac" "$work/said"
	fresh tank protected --properties=rd_fac:1
	random 1M "$m/f"
	migrates '.migrated == 1 and .unprotected == 0' --oclass=RP_2G1 "$m" 2>"$work/said"
	not grep WARNING "$work/said"
	migrates '.migrated == 1 and .unprotected == 1' --oclass=RP_3G1 "$m" 2>"$work/said"
	grep 'only as many failures as their directories.*a higher rd_fac' "$work/said"
}

migrate_leaves_room() {
	tenth_is_free() { dmg -j pool query shared | jq -e '.response.tier_stats[1] | .free >= 0.09 * .total'; }
	dmg pool create --ranks=0-1 --scm-size=32MiB --nvme-size=64MiB shared
	fresh shared c
	random 2M "$m"/{1..36}
	sync "$m"/*
	daos container create-snap shared c --snap=monday
	migrates '.migrated > 10 and .migrated < 36 and .snapshots == ["monday"]' --chunk-size=512KiB "$m" 2>"$work/said"
	grep 'snapshots exist: monday' "$work/said"
	jq -e '.error | test("a tenth of the pool")' "$work/result"
	tenth_is_free
	daos container destroy-snap shared c --snap=monday
	migrates '.migrated + .unchanged == 36' --chunk-size=512KiB "$m"
	migrates '.migrated > 10 and .migrated < 36' --oclass=RP_2G1 "$m"
	tenth_is_free
}

class_widens() {
	dmg pool create --ranks=0-1 --scm-size=32MiB --nvme-size=32MiB narrow
	daos container create --type=POSIX --file-oclass=S2 narrow named
	fresh narrow automatic
	random 3M "$m/old" "$work/data"
	dmg pool extend narrow --ranks=2-3 --wait
	cmp "$m/old" "$work/data"
	random 1M "$m/new"
	[ "$(layout "$m/old") $(layout "$m/new")" = "S2 1048576 S4 1048576" ]
	daos container query narrow named | grep 'File Object Class *: S2'
	migrates '.migrated == 1 and .unchanged == 1' "$m"
	[ "$(layout "$m/old")" = "S4 1048576" ]
	cmp "$m/old" "$work/data"
}

one_file_fills() { # where the class needs every server
	local other=(--dir "$work/three" --mount "$work/three.mount" --port $((port + 1)))
	trap 'daos-local remove --dir "$work/three"' EXIT
	DAOS_LOCAL_TARGETS=3 env -u DAOS_DEFAULT_RD_FAC daos-local start "${other[@]}" --ranks 3 --size 2GiB
	dd if=/dev/zero of="$work/three.mount/f" bs=2M count=$(($(df -B2M --output=avail "$work/three.mount" | tail -n 1) * 85 / 100))
	DAOS_AGENT_DRPC_DIR=$work/three/run/agent eventually health_says 'only if its data is replicated'
}

# One target begins half full. The mount that fills the pool has not seen that happen.
fills_evenly() {
	local i=0
	dmg pool create --scm-size=32MiB --nvme-size=32MiB uneven
	fresh uneven ballast --file-oclass=S1
	random 16M "$m/f"
	fresh uneven mixed
	while dd if=/dev/zero of="$m/$((++i))" bs=$((40000 + i * 104729 % 600000)) count=1 status=none; do :; done
	dmg -j pool query uneven | jq -e '.response.tier_stats[1] | debug | .free <= 0.12 * .total'
}
