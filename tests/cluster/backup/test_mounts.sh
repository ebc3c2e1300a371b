# shellcheck shell=bash disable=SC2016,SC2119
# A path means what the kernel shows there, and a restore checks the backups below its source.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests disk_in_container
full_tests binds_resolve snapshot_mounts_resolve names_that_mislead covered_copy_stays mount_in_destination
full_tests covered_copy_follows covered_copy_outlasts_interruption mount_after_interruption disk_in_backup_is_apart backups_below_are_verified large_backup_below_is_copied_once
full_tests bound_backup_is_verified holes_are_blocks

setup() { qs --ranks 1 --size 2GiB --no-copy; }
copy() { daos filesystem copy --src "$1" --dst "$2" "${@:3}"; }
disk() { # disk DIRECTORY: a file system with the file "shown"
	mount -t tmpfs disk "$1" || skip "cannot mount a tmpfs"
	echo shown >"$1/shown"
}
names() { daos filesystem find "$@" -type f -printf '%P\n' | sort | xargs; }
resolved() { # resolved PATH: the result of duns_resolve_path()
	python3 - "$prefix/lib64/libduns.so" "$1" <<-'P'
		import ctypes, os, sys
		attr = (ctypes.c_void_p * 256)()
		print(ctypes.CDLL(sys.argv[1]).duns_resolve_path(os.fsencode(sys.argv[2]), attr))
	P
}

disk_in_container() {
	mounted tank house
	mkdir -p 'house/a b/disk'
	echo covered >'house/a b/disk/covered'
	echo own >house/own
	disk 'house/a b/disk'
	[ "$(resolved 'house/a b/disk/shown')" = 61 ] # ENODATA
	copy 'house/a b/disk' disk.copy
	equal 'house/a b/disk' disk.copy
	says 'a b/disk: it is a mount point' copy house house.copy
	equal house house.copy
	omits 'mount point' copy house house.part --exclude disk/
	says "'house/a b/disk' is another mount" daos filesystem find house/ -name covered -delete
	[ "$(names house)" = own ]
	fails_with 'not in a container' daos filesystem find 'house/a b/disk' -delete
	fails_with 'covers' daos container clone --src house --dst daos://tank/house2

	says 'a b/disk: it was a mount point' backup house 'house/a b/disk/backup'
	cmp house/own 'house/a b/disk/backup/own'
	not test -e 'house/a b/disk/backup/a b/disk'
	echo new >'house.copy/a b/disk/new'
	copy house.copy/. house
	[ -e 'house/a b/disk/new' ]

	daos container create-snap tank house --snap before
	daos filesystem copy --src house/own --dst 'daos://tank/house/a b/disk/covered'
	omits covered daos filesystem diff house --from before
	says 'is a mount point' daos filesystem restore --path house --snap before
	not test -e 'house/a b/disk/covered'
	umount 'house/a b/disk'
	[ "$(ls 'house/a b/disk')" = covered ]
	cmp house/own 'house/a b/disk/covered'
}

binds_resolve() {
	mounted tank bound
	daos container create --type=POSIX tank lodger
	mkdir -p bound/{part/deep,over,inner} outside
	touch bound/part/deep/file bound/over/covered bound/inner/covered bound/target
	mount --bind bound/part outside
	mount --bind bound/part/deep bound/over
	dfuse -m "$work/bound/inner" --pool tank --cont lodger
	touch bound/inner/lodged
	echo bound >plain
	mount --bind plain bound/target
	[ "$(names outside)" = deep/file ]
	dfuse --replace "$work/bound"
	[ "$(names outside)" = deep/file ]
	[ "$(names bound/over)" = file ]
	[ "$(names bound/inner)" = lodged ]
	[ "$(names bound)" = part/deep/file ]
	copy bound/target target.copy
	cmp plain target.copy
	copy bound bound.copy
	equal bound bound.copy
	backup bound/over over.backup
	equal bound/over over.backup
	refused 'into itself' copy daos://tank/bound/part outside/deep
	refused 'in the container that it would back up' backup bound/part/deep outside --full --force
	refused 'into itself' copy outside daos://tank/bound/part/deep

	mount --bind outside bound/inner # on top of the other container
	[ "$(names bound/inner)" = deep/file ]
	umount bound/inner bound/over bound/target outside
	unmount "$work/bound/inner"
}

snapshot_mounts_resolve() {
	mounted tank aging
	mkdir -p aging/{dir,v1} v1.dir
	echo published >aging/dir/file
	daos container create-snap tank aging --snap v1
	mv aging/dir/file aging/dir/later
	dfuse -m "$work/aging/v1" --pool tank --cont aging --snap v1
	mount --bind aging/v1/dir v1.dir
	for from in aging/v1/dir v1.dir aging/.snapshots/v1/dir aging/dir/.snapshots/v1; do
		refused 'is in a snapshot already' backup $from never
		[ "$(names $from)" = file ]
		[ "$(resolved $from)" = 18 ] # EXDEV
		rm -rf v1.copy
		copy $from v1.copy
		equal $from v1.copy
	done
	not test -e never
	daos container clone --src aging/v1 --dst daos://tank/published
	[ "$(names daos://tank/published)" = dir/file ]
	daos container query --path aging/v1 | grep -w aging
	umount v1.dir
	unmount "$work/aging/v1"
}

names_that_mislead() {
	local pid
	mounted tank moving
	mkdir -p moving/{first,here} second bind
	touch moving/first/meant moving/here/meant
	mount --bind moving/first bind
	dfuse -m "$work/second" --pool tank --cont moving
	mv second/first second/renamed
	mkdir second/first
	touch second/first/other
	fails_with 'leads elsewhere' daos filesystem find bind -type f -delete
	[ -e second/first/other ]
	copy bind bind.copy
	[ "$(ls bind.copy)" = meant ]
	umount bind

	(cd moving/here && disk "$PWD" && copy . "$work/here.copy")
	[ "$(ls here.copy)" = meant ]
	umount moving/here

	unshare --mount sh -c 'mount -t tmpfs other moving/here && touch moving/here/shown ready && exec sleep 600' &
	pid=$!
	eventually test -e ready
	copy "/proc/$pid/root$work/moving/here" other.copy
	[ "$(ls other.copy)" = shown ]
	backup moving/renamed "/proc/$pid/root$work/moving/here/backup"
	[ -e "/proc/$pid/root$work/moving/here/backup/meant" ]
	[ "$(ls moving/here)" = meant ]
	fails_with 'leads elsewhere' daos filesystem find "/proc/$pid/root$work/moving" -delete
}

covered_copy_stays() {
	local to places=(kept.dir daos://tank/kept.shelf s3://bucket/kept)
	moody_s3
	mounted tank kept
	mkdir -p kept/a/m/deep
	echo first | tee kept/a/m/{changed,removed,linked,deep/file}
	ln kept/a/m/linked kept/link
	for to in "${places[@]}"; do backup kept "$to"; done
	cp -a kept wanted

	touch -r kept/a/m/changed time
	echo later | tee kept/{a/m/changed,a/m/new,link} wanted/new.link
	touch -r time kept/a/m/changed
	rm kept/a/m/removed
	mv wanted/new.link wanted/link
	disk kept/a/m
	for to in "${places[@]}"; do
		for option in --threads=2 --threads=1 --full --check; do says 'a/m: it was a mount point' backup kept "$to" $option; done
		rm -rf back
		omits verif copy "$to" back
		diff -r wanted back
	done
	echo wrong >kept.dir/a/m/deep/file
	fails_with 'a/m/deep/file: cannot restore it' copy kept.dir damaged
	echo first >kept.dir/a/m/deep/file

	mv kept/a kept/b
	mv wanted/a wanted/b
	backup kept kept.dir
	rm -rf back
	omits verif copy kept.dir back
	diff -r wanted back
	umount kept/b/m
	for to in "${places[@]}"; do
		omits 'mount point' backup kept "$to" --force
		comes_back kept "$to"
		backup kept "$to" --check
	done
}

covered_copy_follows() { # a rename above the mount, or of its mount point
	local to state places=(led.dir daos://tank/led.shelf s3://versioned/led)
	all_have_it() { # all_have_it [OPTION...]
		for to in "${places[@]}"; do
			backup led "$to" "$@"
			backup led "$to" --check
			rm -rf back
			omits 'verif\|no part' copy "$to" back
			diff -r led.wanted back
			[ "$(stat -c %a.%Y back/*/m*/deep back/*/m*/deep/file)" = "$(stat -c %a.%Y led.wanted/*/m*/deep led.wanted/*/m*/deep/file)" ]
		done
	}
	moved() { mv "led/$1" "led/$2" && mv "led.wanted/$1" "led.wanted/$2"; }
	moody_s3
	mounted tank led
	mkdir -p led/a/m/deep
	(cd led && seq 12 | split -l 1)
	echo first | tee led/a/m/{file,deep/file} led/a/single
	ln -s file led/a/m/link
	cp -a led led.wanted
	all_have_it

	echo bound >plain
	mount --bind plain led/a/single
	disk led/a/m
	moved a b
	all_have_it
	moved b c
	all_have_it --full
	umount led/c/m
	moved c/m c/m1
	disk led/c/m1
	all_have_it --full
	umount led/c/m1
	moved c/m1 c/m2
	disk led/c/m2
	all_have_it

	mkdir -p led/d/m2
	echo other >led/d/m2/file
	state=$(backup -j led s3://versioned/led | jq -r .response.snapshot)
	mv led/d led/e
	mv led/c led/d
	fails_with 'd/m2: cannot keep its earlier copy' backup led s3://versioned/led
	copy s3://versioned/led/c/m2 before
	diff -r led.wanted/c/m2 before
	says 'd/m2: its earlier copy is given up' backup led s3://versioned/led --force
	umount led/d/{m2,single}
	backup led s3://versioned/led
	comes_back led s3://versioned/led
	mv led/d led/c
	echo later >led/c/m2/file
	backup led s3://versioned/led
	copy s3://versioned/led/c/m2 earlier --snap "$state"
	diff -r led.wanted/c/m2 earlier
}

covered_copy_outlasts_interruption() { # between two renames above the mount
	local at=0 stop option
	command -v strace >/dev/null || skip "strace is not installed"
	moved() { mv "torn/$at" "torn/$((at + 1))" && at=$((at + 1)); }
	mounted tank torn
	mkdir -p torn/0/m/deep
	(cd torn && seq 6 | split -l 1)
	echo first | tee torn/0/m/{file,deep/file}
	cp -a torn/0 torn.wanted
	backup torn torn.dir
	disk torn/0/m
	backup torn torn.dir
	for option in --threads=1 --full; do
		for stop in detach attach send; do
			moved
			case $stop in
			detach) not strace -fo trace -P $((at - 1)) -e inject=renameat:error=EIO daos filesystem backup torn torn.dir ;;
			attach) not strace -fo trace -P $at -e inject=renameat:error=EIO daos filesystem backup torn torn.dir ;;
			send) says incomplete backup torn torn.dir --part 1/16 ;;
			esac
			moved
			backup torn torn.dir $option
			rm -rf back
			omits verif copy torn.dir back
			diff -r torn.wanted back/$at
		done
	done
	rm -r torn.dir/$at # as --force does to make room
	moved
	says "$at/m: its earlier copy is given up" backup torn torn.dir --full
	copy torn.dir torn.back
	umount torn/$at/m
}

mount_after_interruption() { # seeded: changes, a run that stops, further changes, and a new mount
	local round to at=0 first next places=(cut.dir daos://tank/cut.shelf s3://bucket/cut) options=(--threads=2 --full)
	moved() { mv "cut/$at" "cut/$((at + 1))" && at=$((at + 1)); }
	RANDOM=${DAOS_TEST_SEED:-1}
	moody_s3
	mounted tank cut
	mkdir -p cut/0/m/deep
	(cd cut && seq 30 | split -l 1 && seq 4 | split -l 1 - 0/m/ && seq 4 | split -l 1 - 0/m/deep/)
	for to in "${places[@]}"; do backup cut "$to"; done
	for round in 0 1 2 3 4 5 6 7; do
		first=${options[round % 2]} next=${options[round / 2 % 2]}
		echo "round $round: $first, then $next"
		((round >= 4 && RANDOM % 2)) || moved
		echo "$round" | tee -a "cut/$at/m/ab" "cut/$at/m/deep/new$round"
		for to in "${places[@]}"; do says incomplete backup cut "$to" --part $((RANDOM % 16 + 1))/16 "$first"; done
		((RANDOM % 2)) || moved
		rm -rf cut.wanted
		cp -a cut cut.wanted
		if ((RANDOM % 2)); then disk "cut/$at/m"; else disk "cut/$at"; fi
		for to in "${places[@]}"; do
			omits 'can lack' backup cut "$to" "$next"
			backup cut "$to" --check
			rm -rf back
			omits 'verif\|no part' copy "$to" back
			diff -r cut.wanted back
		done
		umount "cut/$at/m" || umount "cut/$at"
		((RANDOM % 2)) || for to in "${places[@]}"; do backup cut "$to"; done
	done
}

disk_in_backup_is_apart() {
	mounted tank host
	touch host/file
	backup host host.dir
	mkdir host.dir/disk
	disk host.dir/disk
	omits NOTICE copy host.dir/disk apart.copy
	backup host host.dir/disk/second
	backup host host.dir --full
	backup host host.dir/disk/second --check
	umount host.dir/disk
	refused 'is inside the backup' backup host host.dir/disk/second
}

mount_in_destination() {
	mounted tank spread
	mkdir -p spread/large spread.dir/{large,foreign}
	touch spread/large/{stays,goes} spread/{1,2,3}
	disk spread.dir/large
	disk spread.dir/foreign
	says 'in the destination it is a mount point' backup spread spread.dir --full --force
	rm spread/large/goes
	backup spread spread.dir --exclude nothing
	[ "$(echo spread.dir/{large,foreign}/*)" = 'spread.dir/large/shown spread.dir/large/stays spread.dir/foreign/shown' ]
	mv spread/large large
	not backup spread spread.dir --exclude nothing
	backup spread spread.dir --exclude nothing
	[ -e spread.dir/large/shown ]
	umount spread.dir/{large,foreign}

	mkdir -p "$mnt/shelf/large"
	disk "$mnt/shelf/large"
	refused 'is another mount' backup spread "$mnt/shelf" --full
	umount "$mnt/shelf/large"
}

backups_below_are_verified() {
	local all
	moody_s3
	mounted tank project
	(cd project && seq 300 | split -l 1) # more than one page of a listing
	mkdir -p all/group
	daos container create --type=POSIX tank all
	copy all/. daos://tank/all
	for all in all daos://tank/all s3://bucket/all; do
		backup project "$all/group/one"
		backup project "$all/two"
		rm -rf back
		omits NOTICE copy "$all" back
		equal project back/group/one
		equal project back/two
		cp -p project/xaa spoiled
		printf X | dd of=spoiled conv=notrunc status=none
		fails_with 'two/xaa: cannot restore it: it is damaged' bash -ec 'daos filesystem copy --src spoiled --dst "$0/two/xaa"
			daos filesystem copy --src "$0/." --dst back' "$all"
		cmp project/xaa back/two/xaa
		fails_with 'two/xaa: cannot restore it' copy "$all" fresh --dry-run --verify
	done
	rm all/group/one/xab
	fails_with 'group/one/xab: cannot restore it: it is missing' copy all back2
	rm all/two/xaa all/group/one/.daos-backup/state.json
	cp -p project/xaa all/two
	says 'group/one/: the state of the backup is missing' copy all back3
	copy all/. project --exclude one
	backup project outer
	says 'two/: it is a backup inside another' copy outer back4
	daos container create-snap tank all --snap mine
	says 'verifies no checksums' daos filesystem restore --path daos://tank/all --snap mine --dst back5
}

large_backup_below_is_copied_once() { # its state is not in the first page of the listing
	moody_s3
	mounted tank many
	mkdir many/links
	(cd many && seq 300 | split -l 1 - '#' && ln ./#a? links)
	backup many s3://bucket/above/one
	rm -rf back
	copy s3://bucket/above back -j >said
	said ".copy_stats | .num_unchanged == 0 and .num_files == $(find back -type f | wc -l)"
	equal many back/one
}

bound_backup_is_verified() { # the bind shows a directory of the backup, but not its top
	local to
	mounted tank notes
	mkdir notes/dir notes.bind
	echo right | tee notes/dir/{file,other}
	for to in notes.dir "$mnt/notes.shelf"; do
		backup notes "$to"
		mount --bind "$to/dir" notes.bind
		omits NOTICE copy notes.bind/. notes.back
		echo wrong >notes.bind/file
		fails_with 'file: cannot restore it: it is damaged' copy notes.bind/. notes.back
		fails_with 'file: cannot restore it: it is damaged' copy notes.bind/file notes.back
		diff -r notes/dir notes.back
		umount notes.bind
	done
}

holes_are_blocks() {
	local extents='import os, sys
fd, at = os.open(sys.argv[1], os.O_RDONLY), 0
while at < os.fstat(fd).st_size:
    print(data := os.lseek(fd, at, os.SEEK_DATA), at := os.lseek(fd, data, os.SEEK_HOLE), end=" ")'
	local wanted='0 12288 1998848 2002944 7999488 8000005 '
	for at in 10 5000 8200 2000000 8000004; do printf x | dd of="$mnt/sparse" bs=1 seek=$at conv=notrunc status=none; done
	[ "$(python3 -c "$extents" "$mnt/sparse")" = "$wanted" ]
	[ "$(LD_PRELOAD=$prefix/lib64/libpil4dfs.so python3 -c "$extents" "$mnt/sparse")" = "$wanted" ]
	[ "$(D_IL_MOUNT_POINT=/unmounted D_IL_POOL=tank D_IL_CONTAINER=home LD_PRELOAD=$prefix/lib64/libpil4dfs.so \
		python3 -c "$extents" /unmounted/sparse)" = "$wanted" ]
}
