# shellcheck shell=bash
# dfuse: POSIX calls, caching, and several mounts of one container.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

default_tests copy_compare posix_calls in_background caching defaults created_beside two_mounts
default_tests close_to_open renamed_elsewhere one_name ordinary_users

copy_compare() {
	cp -a "$tree" "$mnt/tree"
	diff -r --no-dereference "$tree" "$mnt/tree"
}

posix_calls() { python3 "$root/tests/cluster/posix.py" "$mnt/posix"; }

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
	printf '6.6\n%s\n' "$(uname -r)" | sort -CV || uncached=not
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
		off off $uncached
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

close_to_open() { # two mounts with the default caching
	mkdir -p "$work/m1" "$work/m2"
	dfuse -m "$work/m1" --pool tank --cont home --multi-user
	dfuse -m "$work/m2" --pool tank --cont home --multi-user
	mkdir "$work/m1/consistency"
	python3 "$helpers/consistency.py" "$work/m1/consistency" "$work/m2/consistency"
	mkdir "$work/m1/intercepted"
	LD_PRELOAD=$prefix/lib64/libpil4dfs.so python3 "$helpers/consistency.py" "$work/m1/intercepted" "$work/m2/intercepted"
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
	not as_other_user ls "$m"
	as_other_user daos container list tank | grep mine
	unmount "$m"
	as_user daos container destroy tank mine
}
