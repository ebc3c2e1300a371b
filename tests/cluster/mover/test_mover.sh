# shellcheck shell=bash disable=SC2016
# daos filesystem copy and daos container clone, as an ordinary user.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

default_tests copy_round_trip
full_tests copy_refused copy_shared clone_posix
full_tests other_source_spares_the_root copy_beside_stopped_mount
full_tests copy_again copy_goes_on copy_mounts copy_props copy_owners copy_killed copy_resumed copy_no_space
full_tests clone_any_type clone_killed

setup() {
	qs --ranks 3 --size 4GiB --no-copy
	[ -d "$home1" ] || return 0
	allow_users tank
	cp -r "$small_tree" "$home1/odd"
	chown -hR "$user1:" "$home1/odd"
	as_user python3 - "$home1/odd" <<'PYTHON'
import os, random, sys
os.chdir(sys.argv[1])
rng = random.Random(1)
for name, size in ("large", 9_500_001), ("two\nlines", 3), (b"caf\xe9", 5), ("-Grüße $x", 70_000), ("n" * 255, 1):
    with open(name, "wb") as f:
        f.write(rng.randbytes(size))
with open("sparse", "wb") as f:
    for off in 5000, 3 << 20, 17 << 20:
        f.seek(off)
        f.write(rng.randbytes(10_000))
    f.truncate(24 << 20)
os.makedirs("locked/empty")
os.link("file1", "locked/second")
os.symlink("nowhere", "locked/dangling")
for name, value in ("file0", b"\0\xff"), ("locked", b""), (".", b"top"):
    os.setxattr(name, "user.note", value)
for name, mode in ("file0", 0o400), ("file3", 0o4751), ("locked", 0o550):
    os.chmod(name, mode)
os.utime("file4", ns=(0, 1_000_000_123))
PYTHON
}

copy() { as_user daos filesystem copy "$@"; }
same() { python3 "$helpers/mover/same_tree.py" "$@"; }
count() { python3 -c 'import json, sys; print(json.load(sys.stdin)["response"]["copy_stats"][sys.argv[1]])' "$1"; }
kib() { du -k "$1" | cut -f 1; }
refused() { # refused TEXT COMMAND...: one line that has the text
	not "${@:2}" 2>said
	[ "$(wc -l <said)" = 1 ]
	grep -- "$1" said
}

copy_round_trip() {
	need_users
	copy --src "$home1/odd" --dst daos://tank/trip | tee said
	grep -x 'Successfully copied to DAOS: daos://tank/trip' said
	grep -x " *Files: *$(find "$home1/odd" -type f -printf x | wc -c)" said
	grep -x ' *Links: *2' said
	copy -s daos://tank/trip/odd -d daos://tank/second/renamed --verify
	copy -s daos://tank/second/renamed -d "$home1/back"
	same "$home1/odd" "$home1/back"
	[ "$(kib "$home1/back/sparse")" -lt 100 ]

	copy -s "$home1/odd" -d "$home1/local"
	same "$home1/odd" "$home1/local" --links
	[ "$(kib "$home1/local/sparse")" -lt 100 ]
	as_user sh -ec 'for at in 0 500G 500002M; do echo "$at" | dd of="$1" bs=1 seek="$at" conv=notrunc status=none; done; truncate -s 1T "$1"' - "$home1/huge"
	copy -s "$home1/huge" -d daos://tank/second/huge
	as_user timeout 60 daos filesystem copy -s daos://tank/second/huge -d "$home1/huge2" --verify
	[ "$(stat -c %s "$home1/huge2")" = $((1 << 40)) ]
	[ "$(dd if="$home1/huge2" bs=1 skip=500002M count=8 status=none)" = 500002M ]
	copy -s daos://tank/trip/odd/large -d "$home1/one"
	same "$home1/odd/large" "$home1/one"
	as_user mkdir "$home1/whole"
	copy -s daos://tank/trip -d "$home1/whole"
	[ "$(ls -A "$home1/whole")" = odd ]
}

copy_again() {
	need_users
	local src=$home1/again name
	as_user cp -a "$home1/odd" "$src"
	copy -s "$src" -d daos://tank/again
	[ "$(copy -j -s "$src" -d daos://tank/again | count bytes_written)" = 0 ]
	echo more >>"$src/file6"
	chmod 600 "$src/file7"
	[ "$(copy -j -s "$src" -d daos://tank/again | count bytes_written)" = "$(stat -c %s "$src/file6")" ]
	# Only --verify finds a change that keeps the size and the time.
	printf X | dd of="$src/large" bs=1 seek=9000000 conv=notrunc
	touch -r "$home1/odd/large" "$src/large"
	[ "$(copy -j -s "$src" -d daos://tank/again | count bytes_written)" = 0 ]
	[ "$(copy -j -s "$src" -d daos://tank/again --verify | count bytes_written)" = 9500001 ]
	copy -s daos://tank/again/again/. -d "$src.back"
	copy -s daos://tank/again/again/. -d "$src.back"
	same "$src" "$src.back"
	# A killed run may have left either name of a file, and the next one may begin with the other.
	for name in file1 locked/second; do
		rm "$src.back/$name"
		copy -s daos://tank/again/again/. -d "$src.back" --threads 1
		[ "$src.back/file1" -ef "$src.back/locked/second" ]
	done
}

copy_refused() {
	need_users
	local src=$home1/odd
	copy -s "$small_tree" -d daos://tank/refused/top
	as_user daos container create --type=PYTHON tank python
	as_user ln -s odd/dir2 "$home1/inside"
	refused 'into itself' copy -s "$src" -d "$home1/inside/new"
	refused 'into itself' copy -s "$src" -d "$home1"
	refused 'into itself' copy -s "$src/file1" -d "$src"
	refused 'into itself' copy -s daos://tank/refused -d daos://tank/refused/top/new
	refused 'into itself' copy -s daos://tank/refused/top -d daos://tank/refused/top/dir2
	refused 'No such file' copy -s "$home1/missing" -d daos://tank/unmade
	fails_with DER_NONEXIST as_user daos container query tank unmade
	refused 'Not a directory' copy -s "$src" -d daos://tank/refused/top/file0
	refused 'No such file' copy -s "$src/file1" -d "$home1/missing/"
	refused 'container "nothing".*DER_NONEXIST' copy -s daos://tank/nothing -d "$home1/new"
	refused 'pool "tmp"' copy -s "$src" -d daos://tmp/tank/refused
	refused 'not a POSIX container' copy -s "$src" -d daos://tank/python
	refused 'daos://POOL/CONTAINER' copy -s "$src" -d daos://
	refused '--dst is required' copy -s "$src"
	refused '--threads' copy -s "$src" -d "$home1/new" --threads 0
	not test -e "$home1/new"
}

copy_shared() { # the modes hold for another user, who needs only to read the pool
	need_users
	local inside=(tank shared --dfs-path)
	as_user sh -ec "cd $home1; mkdir -p seed/closed seed/drop; cd seed; chmod 700 closed; chmod 1777 drop
		for name in public private by_acl closed/f drop/f; do echo \$name >\$name; done
		chmod 600 private by_acl; setfacl -m u:$user3:r by_acl"
	copy -s "$home1/seed" -d daos://tank/shared
	dmg pool update-acl tank -e "A::$user3@:r"
	as_user daos container update-acl tank shared -e "A::$user3@:rwdtTaA"
	not as_third_user daos filesystem copy -s daos://tank/shared/seed -d "$home3" 2>said
	[ "$(grep -c 'Permission denied' said)" = 2 ]
	[ "$(cd "$home3/seed" && find . -type f | sort | xargs)" = "./by_acl ./drop/f ./public" ]
	as_third_user sh -c "echo other >$home3/f"
	fails_with 'Permission denied' as_third_user daos filesystem copy -s "$home3/f" -d daos://tank/shared/seed/public
	fails_with 'not permitted' as_third_user daos filesystem copy -s "$home3/f" -d daos://tank/shared/seed/drop/f
	as_third_user daos filesystem copy -s "$home3/f" -d daos://tank/shared/seed/drop/own
	refused 'not permitted' as_third_user daos filesystem chmod "${inside[@]}" /seed/private --mode 644
	refused 'denied' as_third_user daos filesystem set-attr "${inside[@]}" /seed --chunk-size 2MiB
	as_third_user daos filesystem chmod "${inside[@]}" /seed/drop/own --mode 600
	as_third_user daos container set-attr tank shared a:b
	as_third_user daos container set-prop tank shared label:shared
	as_third_user daos container create-snap tank shared
	as_third_user daos container update-acl tank shared -e "A::$user3@:rwtaA"
	refused DER_NO_PERM as_third_user daos container destroy tank shared
	as_third_user daos container update-acl tank shared -e "A::$user3@:rd"
	as_third_user daos container destroy tank shared
}

copy_goes_on() { # and the same command then completes the copy
	need_users
	local src=$home1/partly
	as_user cp -a "$home1/odd" "$src"
	chmod 0 "$src/two"* "$src/dir2"
	not copy -s "$src" -d daos://tank/partly/new 2>said
	grep -F "$src/two\\x0alines: cannot open it: Permission denied" said
	grep -F "$src/dir2/: cannot list it: Permission denied" said
	[ "$(wc -l <said)" = 3 ]
	chmod 700 "$src/two"* "$src/dir2"
	copy -s "$src" -d daos://tank/partly/new
	copy -s daos://tank/partly/new -d "$src.back"
	same "$src" "$src.back"
}

copy_beside_stopped_mount() { # it syncs only the mounts that it has entered
	local stopped status=0
	mkdir -p beside/mount
	dfuse -f -m "$PWD/beside/mount" --pool tank --cont home &
	stopped=$!
	eventually mountpoint -q beside/mount
	echo data >"$mnt/single"
	kill -STOP $stopped
	timeout -s KILL 120 daos filesystem copy --src daos://tank/home/single --dst beside/copy || status=$?
	kill -CONT $stopped
	unmount "$PWD/beside/mount"
	[ $status = 0 ]
	cmp "$mnt/single" beside/copy
}

copy_mounts() {
	need_users
	local at=$home1/mounted
	as_user daos container create --type=POSIX --mode=balanced tank mounted
	as_user mkdir "$at" "$at.then"
	as_user dfuse -m "$at" --pool tank --cont mounted
	trap 'unmount "$home1/mounted"' EXIT
	not as_user test -e "$at/new"
	copy -s "$home1/odd" -d "$at/new" | grep 'copied to DAOS'
	as_user python3 "$helpers/mover/same_tree.py" "$home1/odd" "$at/new"
	refused 'into itself' copy -s daos://tank/mounted/new -d "$at/new/dir2"

	as_user daos container create-snap tank mounted --snap 'then'
	as_user rm "$at/new/large"
	as_user dfuse -m "$at.then" --pool tank --cont mounted --snap 'then'
	trap 'unmount "$home1/mounted"; unmount "$home1/mounted.then"' EXIT
	copy -s "$at.then/new" -d "$home1/restored"
	same "$home1/odd" "$home1/restored"
	refused 'Read-only' copy -s "$home1/odd" -d "$at.then"
}

copy_props() {
	need_users
	as_user daos container create --type=POSIX --properties=cksum:crc64,rd_fac:1 --attrs=color:blue tank props
	as_user daos container update-acl tank props -e "A::$user2@:rt"
	as_user mkdir "$home1/props"
	copy -s daos://tank/props -d "$home1/props" --preserve-props "$home1/props.json"
	copy -s "$home1/props" -d daos://tank/restored --preserve-props "$home1/props.json"
	copy -s daos://tank/props -d daos://tank/direct
	for cont in restored direct; do
		as_user daos container get-prop tank $cont cksum | grep crc64
		as_user daos container get-attr tank $cont color | grep blue
		as_other_user daos container query tank $cont | grep 'redundancy factor *: 1'
	done
	refused 'exactly one side' copy -s daos://tank/props -d daos://tank/direct -m "$home1/props.json"
	refused 'preserve-props' copy -s "$home1/props" -d daos://tank/unmade -m "$home1/odd/large"
	sed 's/"cksum": [0-9]*/"cksum": 99/' "$home1/props.json" >"$home1/wrong.json"
	refused "'cksum' is unknown or has a wrong value" copy -s "$home1/props" -d daos://tank/unmade -m "$home1/wrong.json"
}

copy_owners() { # root keeps them, a user becomes the owner; an ACL cannot go into a container
	need_users
	daos filesystem copy -s "$home1/odd" -d daos://tank/home
	[ "$(stat -c '%U %a' "$mnt/odd/file3" "$mnt/odd/link" | xargs)" = "$user1 4751 $user1 777" ]
	as_other_user mkdir -m 755 "$home2/given"
	install -o "$user1" -m 4755 /dev/null "$home2/given/tool"
	as_other_user daos filesystem copy -s "$home2/given" -d "$home2/taken"
	[ "$(stat -c '%U %a' "$home2/taken/tool")" = "$user2 755" ]
	python3 -c 'import os, struct, sys
entries = (1, 6, -1), (2, 4, 7), (4, 4, -1), (16, 4, -1), (32, 0, -1)
os.setxattr(sys.argv[1], "system.posix_acl_access", b"\2\0\0\0" + b"".join(struct.pack("<HHi", *e) for e in entries))' "$home2/given/tool"
	mknod "$home2/given/device" c 240 7
	ln "$home2/given/tool" "$home2/given/again"
	daos filesystem copy -s "$home2/given" -d daos://tank/home/all
	python3 -c 'import os, sys; assert len({os.getxattr(p, "system.posix_acl_access") for p in sys.argv[1:]}) == 1' "$home2/given/tool" "$mnt/all/tool"
	[ "$(stat -c '%t:%T %h' "$mnt/all/device" "$mnt/all/again" | xargs)" = 'f0:7 1 0:0 2' ]
}

# Start COMMAND, and end it with SIGNAL as soon as CONDITION holds. It runs only in short turns, so that it cannot finish before.
interrupt() { # interrupt SIGNAL CONDITION COMMAND...
	local pid status=0
	rm -f "$home1/pid"
	as_user bash -c 'echo $$ >"$HOME/pid"; kill -STOP $$; exec "$@"' - "${@:3}" &
	eventually test -s "$home1/pid"
	pid=$(cat "$home1/pid")
	until eval "$2"; do
		kill -CONT "$pid"
		sleep 0.02
		kill -STOP "$pid"
	done
	kill "-$1" "$pid"
	kill -CONT "$pid" || true
	wait $! || status=$?
	[ "$status" = $((128 + $(kill -l "$1"))) ]
}
has_done() { # has_done r|w: the process of `interrupt` has read, or written, 100 MiB or 2,000 files
	awk -v bytes="$1char:" -v calls="sysc$1:" '($1 == bytes && $2 > 100 * 2^20) || ($1 == calls && $2 > 2000) { done = 1 }
		END { exit !done }' "/proc/$pid/io"
}

copy_killed() {
	need_users
	local src=$home1/big out=$home1/big.back size=$((320 << 20))
	as_user mkdir -p "$src/bulk" "$src"/small{0..19}
	as_user python3 -c 'import os, random, sys
os.chdir(sys.argv[1])
rng = random.Random(2)
for i in range(10_000):
    with open(f"small{i % 20}/{i}", "wb") as f:
        f.write(rng.randbytes(rng.randrange(3000)))
with open("bulk/large", "wb") as f:
    for _ in range(int(sys.argv[2]) >> 20):
        f.write(rng.randbytes(1 << 20))
with open("sparse", "wb") as f:
    f.seek(700 << 20)
    f.write(b"middle")
    f.truncate(1 << 30)' "$src" $size
	local in=(daos filesystem copy -s "$src" -d daos://tank/big/tree) back=(daos filesystem copy -s daos://tank/big/tree -d "$out")
	interrupt KILL 'has_done r' "${in[@]}"
	interrupt KILL 'has_done r' "${in[@]}"
	copy -s daos://tank/big/tree -d "$out"
	same "$src" "$out" --part
	rm -r "$out"
	as_user "${in[@]}"

	interrupt KILL 'has_done w' "${back[@]}"
	interrupt KILL 'has_done w' "${back[@]}"
	same "$src" "$out" --part
	[ "$(as_user "${back[@]}" -j | count num_files)" = 10002 ]
	same "$src" "$out"
	[ "$(kib "$out/sparse")" -lt 100 ]
	rm -r "$out" "$src"
	as_user daos container destroy --force tank big
}

has_record() { # has_record DIR: an unfinished file there says how far it is
	python3 -c 'import glob, os, sys
sys.exit(not any("user.daos-copy.resume" in os.listxattr(name) for name in glob.glob(sys.argv[1] + "/.daos-copy.*")))' "$1"
}

copy_resumed() { # a large file goes on where it was, unless the source has changed
	need_users
	local src=$home1/long size=$((256 << 20))
	local in=(daos filesystem copy -s "$src" -d daos://tank/home) back=(daos filesystem copy -s daos://tank/home/long -d "$src.back")
	daos container update-acl tank home -e "A::$user1@:rwtT"
	chmod 1777 "$mnt"
	as_user sh -c 'yes 123456 | head -c "$2" >"$1"' - "$src" $size
	interrupt KILL "has_record '$mnt'" "${in[@]}"
	[ "$(as_user "${in[@]}" -j | count bytes_written)" -lt $size ]
	interrupt KILL "has_record '$home1'" "${back[@]}"
	not test -e "$src.back"
	[ "$(as_user "${back[@]}" -j | count bytes_written)" -lt $size ]
	same "$src" "$src.back"

	touch "$src"
	interrupt KILL "has_record '$mnt'" "${in[@]}"
	touch "$src"
	[ "$(as_user "${in[@]}" -j | count bytes_written)" = $size ]
	rm "$src" "$src.back" "$mnt/long"
}

copy_no_space() {
	need_users
	copy -s "$home1/odd/." -d daos://tank/much
	mkdir "$work/little"
	mount -t tmpfs -o size=4m,mode=1777 little "$work/little"
	trap 'umount "$work/little"' EXIT
	not copy -s daos://tank/much/large -d "$work/little" 2>said
	grep 'much/large: cannot write the copy: No space left' said
	[ -z "$(ls -A "$work/little")" ]
}

clone() { as_user daos container clone "$@"; }
no_leftovers() { # of a clone of this container
	as_user daos container list-snap tank "$1" >said
	as_user daos container list tank >>said
	not grep unfinished said
}

clone_posix() {
	need_users
	copy -s "$home1/odd/." -d daos://tank/original
	clone --src daos://tank/original --dst daos://tank/twin | grep -x 'Successfully copied to destination container twin'
	no_leftovers original
	# New files must not get the ids of the cloned ones.
	copy -s "$small_tree" -d daos://tank/twin/dir2
	copy -s daos://tank/twin -d "$home1/twin"
	diff -r "$small_tree" "$home1/twin/dir2/small_tree"
	rm -r "$home1/twin/dir2/small_tree"
	touch -r "$home1/odd/dir2" "$home1/twin/dir2"
	same "$home1/odd" "$home1/twin"
	refused 'exists' clone -S daos://tank/original -D daos://tank/twin
	refused 'not a whole container' clone -S daos://tank/original/dir2 -D daos://tank/other
	refused 'not found' clone -S daos://tank/original -D daos://tank/other --snap missing
}

clone_any_type() {
	need_users
	local python=(env PYTHONPATH="$(echo "$prefix"/lib64/python3*/site-packages)" python3 -c) uuid
	as_user daos container create --type=PYTHON --properties=rd_fac:1 --attrs=color:red tank dicts
	as_user "${python[@]}" 'import pydaos
pydaos.DCont("tank", "dicts").dict("d", {str(i): bytes([i % 251]) * (1 + i * i) for i in range(300)})'
	as_user daos container create-snap tank dicts --snap before
	as_user "${python[@]}" 'import pydaos; pydaos.DCont("tank", "dicts")["d"]["later"] = b"x"'
	uuid=$(clone -S daos://tank/dicts -D daos://tank --snap before | awk '{ print $NF }')
	clone -S daos://tank/dicts -D "$home1/linked"
	as_user daos container get-attr --path "$home1/linked" color | grep red
	as_user "${python[@]}" 'import pydaos, sys
values = {str(i): bytes([i % 251]) * (1 + i * i) for i in range(300)}
assert pydaos.DCont("tank", sys.argv[1])["d"].dump() == values
assert pydaos.DCont(path=sys.argv[2])["d"].dump() == {**values, "later": b"x"}' "$uuid" "$home1/linked"
	no_leftovers dicts

	as_user daos container create --type=POSIX --file-oclass=EC_2P1GX --properties=rd_fac:1 tank coded
	copy -s "$home1/odd" -d daos://tank/coded
	clone -S daos://tank/coded -D daos://tank/coded2
	copy -s daos://tank/coded2/odd -d "$home1/coded"
	diff -r --no-dereference "$home1/odd" "$home1/coded"
}

clone_killed() {
	need_users
	local begun='as_user daos container list tank | grep -q unfinished' command=(daos container clone -S daos://tank/many -D daos://tank/many2)
	copy -s "$tree" -d daos://tank/many
	interrupt TERM "$begun" "${command[@]}"
	no_leftovers many
	interrupt KILL "$begun" "${command[@]}"
	fails_with DER_NONEXIST as_user daos container query tank many2
	as_user "${command[@]}" # it waits until the agent has closed the handles of the killed process
	no_leftovers many
	copy -s daos://tank/many2/tree -d "$home1/many"
	same "$tree" "$home1/many"
}

other_source_spares_the_root() { # of a container that an incomplete copy has created
	mkdir -m 700 private
	mkdir -m 777 public
	install -m 0 /dev/null private/unreadable
	echo text | tee private/unreadable >public/file
	not setpriv --bounding-set=-dac_override,-dac_read_search daos filesystem copy --src private/. --dst daos://tank/incomplete
	daos filesystem copy --src public/. --dst daos://tank/incomplete
	start-dfuse.sh -m "$work/incomplete" --pool tank --cont incomplete
	[ "$(stat -c %a incomplete)" = 700 ]
	unmount "$work/incomplete"
	daos container destroy --force tank incomplete
}
