# shellcheck shell=bash
# dfuse: POSIX calls, caching, and several mounts of one container.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests copy_compare
default_tests posix_calls in_background caching defaults created_beside two_mounts
full_tests close_to_open write_behind
full_tests one_name
default_tests ordinary_users without_container saved_handles
full_tests renamed_elsewhere write_behind_when_full dead_mount busy_mapping

copy_compare() {
	cp -a "$tree" "$mnt/tree"
	diff -r --no-dereference "$tree" "$mnt/tree"
}

posix_calls() { python3 "$root/tests/cluster/mount/programs/posix.py" "$mnt/posix"; }

in_background() { # whoever reads what dfuse prints need not wait until it ends, and reads why it fails
	mkdir -p "$work/back"
	# shellcheck disable=SC2016
	[ -z "$(timeout 120 bash -c 'echo "$(dfuse -m "$1" --pool tank --cont home 2>&1)"' - "$work/back")" ]
	mountpoint -q "$work/back"
	unmount "$work/back"
	[[ $(dfuse -m "$work/back" --pool tank --cont nosuch 2>&1) = *nosuch* ]]
}

caching() { # as the container's attributes say: before Linux 6.6, shared mappings need the page cache
	local cache direct want uncached=""
	kernel_is_at_least 6.6 || uncached=not
	mkdir -p "$work/cache"
	daos container create --type=POSIX tank cache
	while read -r cache direct want; do
		daos container set-attr tank cache "dfuse-data-cache:$cache,dfuse-direct-io-disable:$direct"
		fails_with DER_NONEXIST daos container get-attr tank cache dfuse-data-cache,nosuch
		dfuse -m "$work/cache" --pool tank --cont cache
		echo "$cache" >"$work/cache/f"
		[ "$(cat "$work/cache/f")" = "$cache" ]
		$want python3 -c 'import mmap, sys; f = open(sys.argv[1], "r+b"); mmap.mmap(f.fileno(), 0)' "$work/cache/f"
		unmount "$work/cache"
	done <<-TXT
		otoc off
		5m off
		off on
		off off $uncached
	TXT
	daos container destroy tank cache
}

defaults() { # class and chunk size that somebody gives a directory hold in a running mount
	local d
	mkdir -p "$work/defaults"
	daos container create --type=POSIX --properties=rd_fac:0 tank defaults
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
	daos filesystem set-attr --path="$mnt/beside/new" --oclass=RP_2G1
	cat "$mnt/beside/new"
	fails_with 'needs 18 fault domains' daos filesystem set-attr --path="$mnt/beside" --oclass=EC_16P2GX
	echo x >"$mnt/beside/f"
}

two_mounts() { # the same container mounted twice without caching: coherent
	mkdir -p "$work/m1" "$work/m2"
	dfuse -m "$work/m1" --pool tank --cont home --disable-caching
	dfuse -m "$work/m2" --pool tank --cont home --disable-caching
	mkdir "$work/m1/shared"
	python3 "$root/tests/cluster/mount/programs/mounts.py" "$work/m1/shared" "$work/m2/shared"
	for _ in 1 2; do # a link is replaced by one that says the same
		ln -sfn target "$work/m1/shared/link"
		touch -h "$work/m2/shared/link"
	done
	unmount "$work/m1"
	unmount "$work/m2"
}

close_to_open() { # two mounts with the default caching
	mkdir -p "$work/m1" "$work/m2"
	dfuse -m "$work/m1" --pool tank --cont home --multi-user
	dfuse -m "$work/m2" --pool tank --cont home --multi-user
	mkdir "$work/m1/consistency"
	python3 "$helpers/mount/programs/consistency.py" "$work/m1/consistency" "$work/m2/consistency"
	mkdir "$work/m1/intercepted"
	LD_PRELOAD=$prefix/lib64/libpil4dfs.so python3 "$helpers/mount/programs/consistency.py" "$work/m1/intercepted" "$work/m2/intercepted"
	unmount "$work/m1"
	unmount "$work/m2"
}

write_behind() { # the same with write-behind, by the container's attribute, on coded files; their times outlast aggregation
	local before
	mkdir -p "$work/m1" "$work/m2"
	daos container create --type=POSIX --properties=rd_fac:1 tank behind
	daos container set-attr tank behind dfuse-write-behind:on
	dfuse -m "$work/m1" --pool tank --cont behind --multi-user
	dfuse -m "$work/m2" --pool tank --cont behind --multi-user
	head -c 100000 /dev/urandom | tee "$work/m1/written" >"$work/dated"
	touch -d 2001-01-01 "$work/dated"
	cp -p "$work/dated" "$work/m1"
	cmp "$work/m2/written" "$work/m2/dated"
	before=$(stat -c %y "$work/m2/written" "$work/dated")
	python3 "$helpers/mount/programs/consistency.py" "$work/m1" "$work/m2"
	[ "$(stat --cached=never -c %y "$work/m2/written" "$work/m2/dated")" = "$before" ]
	unmount "$work/m1"
	unmount "$work/m2"
	daos container destroy tank behind
}

busy_mapping() { # a mapping does not undo the writes that bypass the page cache
	local mode
	mkdir -p "$work/m1"
	for mode in off all; do
		dfuse -m "$work/m1" --pool tank --cont home --write-behind="$mode"
		mkdir "$mnt/busy-$mode"
		python3 "$helpers/mount/programs/consistency.py" "$work/m1/busy-$mode" "$mnt/busy-$mode" writes_stand_beside_a_busy_mapping
		unmount "$work/m1"
	done
}

write_behind_when_full() { # the writer learns of it, what was synced stays, and removing makes room
	local m=$work/full
	mkdir -p "$m"
	dmg pool create --ranks=0 --scm-size=32MiB --nvme-size=64MiB tiny
	daos container create --type=POSIX tiny home
	dfuse -m "$m" --pool tiny --cont home --enable-wb-cache
	head -c 8M /dev/urandom >"$work/synced"
	dd if="$work/synced" of="$m/synced" conv=fsync bs=100k
	not dd if=/dev/zero of="$m/large" bs=1M count=100 2>"$work/said"
	grep 'No space left' "$work/said"
	rm "$m/large"
	eventually dd if=/dev/zero of="$m/later" bs=1M count=30
	dd if="$m/synced" iflag=direct bs=1M | cmp - "$work/synced"
	unmount "$m"
	dmg pool destroy --recursive tiny
}

dead_mount() { # a killed dfuse leaves its lock, its delayed file and its removed open file to the others
	local m=$work/dead pid
	mkdir -p "$m"
	dfuse -f -m "$m" --pool tank --cont home --enable-wb-cache &
	pid=$!
	eventually mountpoint -q "$m"
	head -c 1M /dev/zero >"$mnt/removed"
	exec 7>"$m/locked" 8>"$m/delayed" 9<"$m/removed"
	flock 7
	fails_with 'failed to get lock' flock --verbose -n "$mnt/locked" true
	rm "$mnt/removed"
	kill -9 "$pid"
	timeout 10 flock "$mnt/locked" cat "$mnt/delayed"
	exec 7>&- 8>&- 9<&-
	fusermount3 -uz "$m"
}

without_container() { # containers by name, and through a link in another one
	local m=$work/all
	mkdir -p "$m"
	daos container create --type=POSIX --path="$mnt/linked" tank inner
	echo inside >"$mnt/linked/f"
	dfuse -m "$m"
	[ "$(cat "$m/tank/inner/f" "$m/tank/home/linked/f")" = $'inside\ninside' ]
	fails_with 'No such file' stat "$m/tank/nosuch"
	fails_with 'not supported' mkdir "$m/tank/new"
	mv "$m/tank/inner/f" "$m/tank/home/moved"
	unmount "$m"
	dfuse -m "$m" --pool tank
	[ "$(cat "$m/home/moved")" = inside ]
	unmount "$m"
	daos container destroy --force --path="$mnt/linked"
	fails_with 'No such file' stat "$mnt/linked"
}

saved_handles() {
	mkdir -p "$work/m1" "$work/m2"
	dfuse -m "$work/m1" --pool tank --cont home --dump-handles="$work/handles"
	[ "$(stat -c %a "$work/handles")" = 600 ]
	dfuse -m "$work/m2" --read-handles="$work/handles"
	echo second >"$work/m2/by-handles"
	fails_with 'failed to get lock' flock "$work/m1/by-handles" flock --verbose -n "$work/m2/by-handles" true
	unmount "$work/m2"
	[ "$(cat "$work/m1/by-handles")" = second ]
	unmount "$work/m1"
	head -c 100 "$work/handles" >"$work/cut"
	fails_with 'holds no open handles' dfuse -m "$work/m2" --read-handles="$work/cut"
}

renamed_elsewhere() { # a directory that another mount renamed is where a listing finds it
	mkdir -p "$work/m1" "$work/m2"
	dfuse -m "$work/m1" --pool tank --cont home
	dfuse -m "$work/m2" --pool tank --cont home
	mkdir "$work/m1/listed"
	python3 "$root/tests/cluster/mount/programs/listed.py" "$work/m1/listed" "$work/m2/listed"
	unmount "$work/m1"
	unmount "$work/m2"
}

one_name() { # dfuse is killed in the middle of renames: the file has one name, not two and not none
	local m=$work/renames mode ms
	mkdir -p "$m"
	for mode in relaxed balanced; do
		daos container create --type=POSIX --mode="$mode" tank "$mode"
		for ms in 0 0.3 0.6 1 2 5; do
			dfuse -m "$m" --pool tank --cont "$mode" --no-keeper
			[ "$ms" != 0 ] || echo content >"$m/start"
			[ "$(find "$m" -type f | wc -l)" = 1 ]
			python3 "$root/tests/cluster/mount/programs/renames.py" "$m" "$(pgrep -f -- "^dfuse -m $m ")" "$ms"
			fusermount3 -uz "$m"
		done
		dfuse -m "$m" --pool tank --cont "$mode"
		[ "$(cat "$m"/*)" = content ]
		unmount "$m"
		daos container destroy --force tank "$mode" # the killed ones still have it open
	done
}

ordinary_users() { # a user creates a container and mounts it; another user cannot enter that mount
	local m=$home1/mnt
	need_users
	allow_users tank
	as_user daos container create --type=POSIX tank mine
	as_user mkdir "$m"
	as_user dfuse -m "$m" --pool tank --cont mine
	as_user cp -r "$small_tree" "$m/tree"
	as_user diff -r --no-dereference "$small_tree" "$m/tree"
	[ "$(as_user stat -c %U "$m/tree/file0")" = "$user1" ]
	fails_with 'Permission denied' as_other_user ls "$m"
	as_other_user daos container list tank | grep mine
	unmount "$m"
	as_user daos container destroy tank mine
}
