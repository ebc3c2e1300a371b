# shellcheck shell=bash
# libpil4dfs and libioil, for a user who is not root, on a redundant container.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/../interception/old_glibc.sh"

full_tests il_system_calls
default_tests il_same_calls il_reports il_reads_little il_untouched il_fs_type il_exec il_two_mounts
full_tests il_random_calls il_no_mount il_space_freed il_replaced
default_tests il_bad_input
full_tests il_few_descriptors
default_tests il_read_only il_mount_dies
full_tests il_programs il_rollback il_random_calls_long il_same_calls_long il_same_calls_no_mount il_programs_ioil il_uncached il_servers_silent
default_tests il_symbol_versions il_handles
full_tests il_removed_at_birth
full_tests il_glibc_2_34 il_glibc_2_28

sources=$helpers/interception
pil4dfs=$prefix/lib64/libpil4dfs.so ioil=$prefix/lib64/libioil.so
place=$home1/il

user_mount() { # user_mount DIR CONTAINER [OPTION...]
	as_user mkdir -p "$1"
	as_user dfuse -m "$1" --pool tank --cont "${@:2}"
}
setup() {
	start_system
	[ -d "$home1" ] || return 0
	allow_users tank
	as_user daos container create --type=POSIX --properties=rd_fac:1 tank il
	user_mount "$place" il
	for program in descriptors kernel_paths same_calls; do
		gcc -D_GNU_SOURCE -D_FORTIFY_SOURCE=2 -O1 -g -pthread -Wl,-z,now -o "$work/$program" "$sources/$program.c" -luring
	done
	make -s -j2 -f "$sources/streams.mk" VPATH="$sources"
}
under() { # under LIBRARY [NAME=VALUE...] COMMAND...: as the user, in a new directory of the mount; "" is no library
	local dir
	dir=$(as_user mktemp -d "$place/XXXXXX")
	as_user env -C "$dir" LD_PRELOAD="$1" D_IL_NO_BYPASS=1 "${@:2}"
}
counted() { # counted NAME FILE: the sum of that counter in the reports
	awk -v name="$1" -F '[][ ]+' '$2 == name { sum += $3 } END { print sum + 0 }' "$2"
}
one_line() { # one_line PATTERN FILE: the library said one line, and that matches
	cat "$2"
	[ "$(wc -l <"$2")" = 1 ] && grep -q "^libpil4dfs: .*$1" "$2"
}
random_calls() { # random_calls LIBRARY SEED STEPS
	under "$1" /usr/bin/python3 "$sources/random_calls.py" . "$(as_user mktemp -d "$home1/XXXXXX")" "$2" "$3"
}
unmounted() { # unmounted CONTAINER COMMAND...: the container is at $home1/none, for the library alone
	as_user env -C "$home1" LD_PRELOAD="$pil4dfs" D_IL_MOUNT_POINT="$home1/none/" D_IL_POOL=tank D_IL_CONTAINER="$1" "${@:2}"
}

il_system_calls() {
	need_users
	for library in "" "$ioil" "$pil4dfs"; do
		echo "under '$library'"
		under "$library" "$work/descriptors"
		under "$library" "$work/kernel_paths"
	done
}
il_removed_at_birth() { # a new descriptor works, however soon this mount or another removes its name
	local remover
	need_users
	user_mount "$home1/remover" il
	for remover in "$place" "$home1/remover"; do
		under "$pil4dfs" /usr/bin/python3 "$sources/removed_at_birth.py" "$remover" 150
	done
	unmount "$home1/remover"
}
il_random_calls() {
	need_users
	random_calls "$pil4dfs" 1 2000
	random_calls "$ioil" 2 1000
}
il_random_calls_long() {
	need_users
	for seed in 3 4 5 6; do random_calls "$pil4dfs" "$seed" 10000; done
}
same_calls() { # same_calls LIBRARY STEPS 'SEED...' [OPTION-OF-DFUSE]: as root, on a mount for all users
	local seed library # the program makes its mounts in dfuse's namespace, since it would be a guest in another
	mkdir -p "$work/for_all"
	dfuse -m "$work/for_all" --pool tank --cont home --multi-user "${@:4}"
	for seed in $3; do
		for library in "" "$1"; do
			env -C "$(mktemp -d "$work/for_all/XXXXXX")" LD_PRELOAD="$library" D_IL_NO_BYPASS=$((1 - seed % 2)) "${same_calls_program:-$work/same_calls}" "$seed" "$2" >"calls${library##*/}" ||
				{ tail "calls${library##*/}"; return 1; }
			while awk -v top="$work/for_all/" 'index($2, top) == 1 { print $2; exit }' <(tac /proc/mounts) | grep . >bound; do
				umount --lazy --no-canonicalize "$(<bound)"
			done
		done
		diff calls "calls${1##*/}" | head -n 10
	done
	unmount "$work/for_all"
}
il_same_calls() {
	need_users
	same_calls "$pil4dfs" 1500 2
}
il_same_calls_long() {
	need_users
	same_calls "$pil4dfs" 3000 "$(seq 3 $((${DAOS_TEST_LONG:-0} ? 100 : 6)))"
	same_calls "$pil4dfs" 2000 101 --disable-caching
	same_calls "$pil4dfs" 2000 102 --enable-wb-cache
	same_calls "$ioil" 2000 103
	same_calls "$pil4dfs" 2000 104 --write-behind=all
}
il_same_calls_no_mount() { # the permission checks of libdfs agree with the kernel's
	need_users
	local seed
	mkdir -p "$work/for_all"
	dfuse -m "$work/for_all" --pool tank --cont home --multi-user
	for seed in 1 2 3; do
		mkdir "$work/for_all/"{kernel,library}$seed
		env -C "$work/for_all/kernel$seed" "$work/same_calls" $seed 1500 --no-mount >calls
		LD_PRELOAD=$pil4dfs D_IL_MOUNT_POINT=$work/none D_IL_POOL=tank D_IL_CONTAINER=home \
			bash -c "cd $work/none/library$seed && exec $work/same_calls $seed 1500 --no-mount" | diff calls - | head -n 10
	done
	unmount "$work/for_all"
}
same_as_on_mount() { # same_as_on_mount LIBRARY
	[ -s programs.want ] || under "" "$sources/programs.sh" "$small_tree" >programs.want 2>&1
	under "$1" D_IL_NO_BYPASS=0 D_IL_COMPATIBLE=1 "$sources/programs.sh" "$small_tree" 2>&1 | diff programs.want -
}
il_programs() {
	need_users
	same_as_on_mount "$pil4dfs"
}
il_programs_ioil() {
	need_users
	same_as_on_mount "$ioil"
}
il_uncached() {
	need_users
	local place=$home1/uncached
	user_mount "$place" il --disable-caching --thread-count=1
	random_calls "$pil4dfs" 7 2000
	under "$pil4dfs" "$work/descriptors"
	unmount "$place"
}

il_symbol_versions() { versions_known "$(gcc -print-file-name=libc.so.6)"; }
il_glibc_2_34() { # as in RHEL 9; the installed libraries need nothing newer
	need_users
	need_glibc 2.34
	versions_known "$sysroot/lib64/libc.so.6"
	mkdir "$work/2.34"
	cp -L "$prefix"/lib64/lib*.so* "$work/2.34"
	programs_pass "$work/2.34"
}
il_glibc_2_28() { # as in RHEL 8
	need_users
	need_glibc 2.28
	versions_known "$sysroot"/lib64/lib{c.so.6,pthread.so.0}
	mkdir -p "$work/old/2.28"
	libraries_build "$work/old/2.28"
	programs_pass "$work/old/2.28"
}

il_reports() { # the calls do take the fast path, those of streams too
	need_users
	local dir=$place/reports name
	as_user mkdir "$dir"
	for name in c cxx fortran; do
		as_user env -C "$dir" LD_PRELOAD="$pil4dfs" D_IL_REPORT=1 "$work/streams-$name" >sum 2>report
		[ "$(cat sum)" = 1250025000 ]
		grep -qx 'libpil4dfs intercepting summary for ops on DFS:' report
		[ "$(counted read report)" -ge 30 ]
		[ "$(counted write report)" -ge 30 ]
	done
	[ "$(as_user tail -n 1 "$dir/fortran.txt")" = end ]
	under "$pil4dfs" D_IL_REPORT=true /usr/bin/python3 -c 'import os
for i in range(20):
    os.close(os.open(f"f{i}", os.O_CREAT | os.O_WRONLY))
    os.mkdir(f"d{i}")
    os.rename(f"f{i}", f"g{i}")
    os.stat(f"g{i}")
    os.unlink(f"g{i}")
for i in range(20):
    os.rmdir(f"d{i}")' 2>report
	for name in open mkdir rename stat unlink rmdir; do [ "$(counted $name report)" -ge 5 ]; done
	local connects='import os, sys
for i in range(int(sys.argv[1])):
    os.mkdir(f"d{i}")
print("libdfs" in open("/proc/self/maps").read())'
	[ "$(under "$pil4dfs" D_IL_NO_BYPASS=0 /usr/bin/python3 -c "$connects" 20)" = False ]
	[ "$(under "$pil4dfs" D_IL_NO_BYPASS=0 /usr/bin/python3 -c "$connects" 400)" = True ]
	under "$ioil" D_IL_REPORT=3 dd if=/dev/zero of=f bs=5000 count=10 status=none 2>report
	[ "$(uniq -c report | xargs)" = "3 [libioil] Intercepting write of size 5000" ]
}
il_reads_little() { # only a process that reads more than a little connects, unless the node has the data
	need_users
	local library reads='import os, sys
size, nr = map(int, sys.argv[2:])
fd, whole = os.open(sys.argv[1], os.O_RDONLY), open(os.environ["WHOLE"], "rb")
for _ in range(nr):
    assert os.read(fd, size) == whole.read(size)
print("libdfs" in open("/proc/self/maps").read())'
	connects() { under "$library" D_IL_NO_BYPASS=0 WHOLE="$home1/large" /usr/bin/python3 -c "$reads" "$place/$1" "${@:2}"; }
	as_user dd if=/dev/urandom of="$home1/large" bs=1M count=5 status=none
	for library in "$ioil" "$pil4dfs"; do
		as_user cp "$home1/large" "$place/large"
		[ "$(connects large 100 64)" = False ]
		[ "$(connects large 100 65)" = True ]
		as_user cp "$home1/large" "$place/large"
		[ "$(connects large $((1 << 20)) 1)" = False ]
		as_user cp "$home1/large" "$place/large"
		[ "$(connects large $((1 << 20)) 5)" = True ]
	done
	not_again() { [ "$(connects large $((1 << 20)) 5)" = False ]; }
	eventually not_again # a file that has just changed gets no delegation
	as_user rm "$home1/large" "$place/large"
}
il_untouched() { # a process that touches no container loads nothing, opens no socket and says nothing
	need_users
	# shellcheck disable=SC2016
	as_user env -C "$home1" LD_PRELOAD="$pil4dfs" D_IL_REPORT=1 bash -c \
		'echo a >local; stat local /dev/shm >/dev/null; rm local; cat /proc/$$/maps; ls -l /proc/$$/fd; true' >state 2>said
	grep -q libpil4dfs state
	not grep -E 'libdfs|libdaos|SYSV|socket:|eventpoll' state
	[ ! -s said ]
}
il_no_mount() {
	need_users
	unmounted il "$sources/no_mount.sh" "$home1/none" "$small_tree"
	as_user diff -r --no-dereference "$small_tree" "$place/a/b/moved"
	unmounted il mkdir none/random none/calls
	unmounted il /usr/bin/python3 "$sources/random_calls.py" none/random "$(as_user mktemp -d "$home1/XXXXXX")" 8 1000 \
		--library-only
	[ "$(unmounted il bash -c "cd none/calls && $work/streams-c && $work/streams-fortran" | xargs)" = "1250025000 1250025000" ]
	[ "$(unmounted il tail -n 1 none/calls/fortran.txt)" = end ]
	[ ! -e "$home1/none" ]
	unmounted il bash -c "cd none/calls && $work/descriptors shared_reads small_stack cancelled late_size_limit"
	unmounted il /usr/bin/python3 "$sources/inherited.py" none/calls
	as_user sh -c "cd $place && chmod 755 . && echo text >by_acl && chmod 600 by_acl && cp -p by_acl private && setfacl -m u:$user3:r by_acl"
	as_user daos container update-acl tank il -e "A::$user3@:rwt"
	dmg pool update-acl tank -e "A::$user3@:r"
	[ "$(user1=$user3 unmounted il cat none/by_acl)" = text ]
	user1=$user3 fails_with 'Permission denied' unmounted il cat none/private
	[ "$(unmounted il dd if=none/by_acl iflag=noatime status=none)" = text ]
	[[ $(user1=$user3 unmounted il dd if=none/by_acl iflag=noatime 2>&1) = *"not permitted"* ]]
	# A mount at that place serves all calls.
	as_user env LD_PRELOAD="$pil4dfs" D_IL_MOUNT_POINT="$place" D_IL_POOL=tank D_IL_CONTAINER=il flock "$place/a/b/lines" true
}
il_replaced() {
	need_users
	unmounted il /usr/bin/python3 "$sources/replaced.py" "$place" none 50
}
il_rollback() { # it evicts the holders of open files: through dfuse, both libraries, and libdfs without a mount
	need_users
	local at=$home1/rolled pids=() pid name
	holder() { "${@:2}" /usr/bin/python3 "$sources/rolled_back.py" "$dir/$1" "$home1/rolled.$1" "$home1/rolled.done" & pids+=($!); }
	as_user daos container create --type=POSIX tank rolled
	user_mount "$at" rolled
	for name in kernel ioil pil4dfs alone; do as_user sh -c "mkdir $at/$name && printf old | tee $at/$name/kept >$at/$name/grown"; done
	as_user daos container create-snap tank rolled --snap=then
	dir=$at holder kernel as_user
	dir=$at holder ioil as_user env LD_PRELOAD="$ioil"
	dir=$at holder pil4dfs as_user env LD_PRELOAD="$pil4dfs"
	dir=none holder alone unmounted rolled
	for name in kernel ioil pil4dfs alone; do eventually as_user test -e "$home1/rolled.$name"; done
	as_user daos container rollback tank rolled --snap=then --force
	as_user touch "$home1/rolled.done"
	for pid in "${pids[@]}"; do wait "$pid"; done
	unmounted_for "$at" true
	for name in kernel ioil pil4dfs alone; do [ "$(as_user sh -c "cat $at/$name/*")" = oldold ]; done
	as_user fusermount3 -u "$at"
}
il_fs_type() { # example_programs in test_jobs.sh has a caller that must not see it
	need_users
	local by_fd='import ctypes, os
open("f", "w").close()
answer = (ctypes.c_long * 32)()
assert ctypes.CDLL(None).fstatfs(os.open("f", os.O_PATH), answer) == 0
print(f"{answer[0]:x}")'
	[ "$(under "$pil4dfs" stat -f -c %t . "$home1" | xargs)" = "da05ad10 $(stat -f -c %t "$home1")" ]
	[ "$(under "$pil4dfs" /usr/bin/python3 -c "$by_fd")" = da05ad10 ]
	[ "$(under "$ioil" stat -f -c %t .)" = 65735546 ]
	[ "$(unmounted il stat -f -c %t none)" = da05ad10 ]
	# A stand-in for a ROMIO that has the DAOS driver.
	gcc -x c -o "$work/romio" - <<<'#include <stdio.h>
#include <sys/vfs.h>
int main(void) { struct statfs st; return statfs(".", &st) || !printf("ROMIO_FSTYPE_FORCE romio_daos_chunk_size %lx", st.f_type); }'
	[[ $(under "$pil4dfs" "$work/romio") = *da05ad10 ]]
}
il_exec() { # without a mount, a program with an environment of its own still finds the container
	need_users
	local run='import os, subprocess, sys
subprocess.run(["/bin/cat", sys.argv[1]], env={}, check=True)
os.waitpid(os.posix_spawn("/bin/cat", ["cat", sys.argv[1]], {}), 0)
os.waitpid(os.posix_spawnp("cat", ["cat", sys.argv[1]], {}), 0)
os.execve(os.open("/bin/cat", os.O_RDONLY), ["cat", sys.argv[1]], {"LD_PRELOAD": "libm.so.6"})'
	as_user tee "$place/for-child" <<<found
	[ "$(unmounted il env -i cat "$home1/none/for-child")" = found ]
	[ "$(unmounted il /usr/bin/python3 -c "$run" "$home1/none/for-child" | xargs)" = "found found found found" ]
	[ -z "$(under "$pil4dfs" env -i /usr/bin/env)" ]
}
free_mib() { daos -j pool query tank | python3 -c 'import json, sys
print(sum(t["free"] for t in json.load(sys.stdin)["response"]["tier_stats"]) >> 20)'; }
has_free() { [ "$(free_mib)" -ge "$1" ]; }
il_space_freed() { # by dfuse, although the process that unlinked the file ended at once
	need_users
	local before
	before=$(free_mib)
	under "$pil4dfs" bash -c 'dd if=/dev/urandom of=f bs=1M count=40 status=none && touch g && mv g f &&
		dd if=/dev/urandom of=f bs=1M count=40 status=none && rm f'
	eventually has_free $((before - 20))
}
il_two_mounts() { # the mount of another node gets what the library wrote
	need_users
	user_mount "$home1/second" il
	as_user env LD_PRELOAD="$pil4dfs" cp -r "$small_tree" "$place/across"
	as_user env LD_PRELOAD="$pil4dfs" diff -r --no-dereference "$small_tree" "$home1/second/across"
	# A process under the library does not keep a mount busy.
	as_user env LD_PRELOAD="$pil4dfs" bash -c "echo a >$home1/second/f && fusermount3 -u $home1/second && [ ! -e $home1/second/f ]"
}

il_few_descriptors() { # with a low limit, and when the program uses up a higher one before or after its first call
	need_users
	local limit left
	for limit in 5 12 40 140; do
		# shellcheck disable=SC2016
		under "" bash -c 'ulimit -n "$0" && LD_PRELOAD=$1 timeout 20 dd if=/dev/zero of=f bs=1M count=9 status=none && [ "$(stat -c %s f)" = 9437184 ]' \
			"$limit" "$pil4dfs"
	done
	for left in "1 before" "5 before" "12 before" "1 after" "3 after" "6 after" "20 after"; do
		# shellcheck disable=SC2086
		under "$pil4dfs" timeout 20 prlimit --nofile=200 /usr/bin/python3 -c '
import contextlib, os, sys
if sys.argv[2] == "after":
    open("first", "w").close()
held = []
with contextlib.suppress(OSError):
    while True:
        held.append(os.open("/dev/null", os.O_RDONLY))
for fd in held[-int(sys.argv[1]):]:
    os.close(fd)
with open("f", "wb+") as f:
    f.write(b"x" * 9_000_000)
    f.seek(0)
    assert f.read() == b"x" * 9_000_000' $left
	done
}

il_bad_input() {
	need_users
	# shellcheck disable=SC2016
	under "$pil4dfs" DAOS_AGENT_DRPC_DIR="$home1" bash -c 'echo a >f && echo b >g && read -r x <f && echo "$x"' >got 2>said
	[ "$(cat got)" = a ]
	one_line "no daos_agent .*DAOS_AGENT_DRPC_DIR=$DAOS_AGENT_DRPC_DIR; using the mount" said

	not unmounted nosuch bash -c 'exec 3<none/f || exec 3<none/g' 2>all
	grep -v '^bash: .*No such file' all >said
	one_line "cannot open container 'nosuch'.*D_IL_CONTAINER" said
	not unmounted home cat none/f 2>all
	grep -vx 'cat: none/f: Permission denied' all >said
	one_line "cannot open container 'home'.*ACL" said
	as_user env LD_PRELOAD="$pil4dfs" D_IL_POOL=tank true 2>said
	one_line "D_IL_MOUNT_POINT is not set" said

	user_mount "$home1/wb" il --enable-wb-cache
	as_user env LD_PRELOAD="$pil4dfs" D_IL_REPORT=1 dd if=/dev/zero of="$home1/wb/direct" count=5 status=none 2>report
	[ "$(counted write report)" = 5 ]
	unmount "$home1/wb"

	# Other users of a multi-user mount get neither dfuse's handles nor more rights than the modes give them.
	mkdir -p "$work/multi"
	dfuse -m "$work/multi" --pool tank --cont home --multi-user
	install -d -m 1777 "$work/multi/public"
	echo secret | install -m 600 /dev/stdin "$work/multi/public/secret"
	as_user env LD_PRELOAD="$pil4dfs" dd if=/dev/zero of="$work/multi/public/own" bs=1M count=1 status=none 2>said
	one_line "another user" said
	fails_with 'Permission denied' as_user env LD_PRELOAD="$pil4dfs" cat "$work/multi/public/secret"
	fails_with 'not permitted' as_user env LD_PRELOAD="$pil4dfs" rm -f "$work/multi/public/secret"
	# IL_IOC_WRITE is refused for a file that no library has adopted, and dfuse outlives the close.
	fails_with 'Invalid argument' python3 -c 'import fcntl, sys; fcntl.ioctl(open(sys.argv[1], "a"), 0xa303)' "$work/multi/public/plain"
	fails_with 'not permitted' as_user getfattr -n system.daos.cont "$work/multi"
	unmount "$work/multi"
}
il_handles() { # the uid alone gets no handle
	need_users
	local name
	for name in pool cont dfs 'pool 0000000000000000'; do
		fails_with 'not permitted' as_user getfattr -n "system.daos.$name" "$place"
	done
	user_mount "$home1/guarded" il --disable-handle-sharing
	as_user env D_IL_REPORT=1 LD_PRELOAD="$pil4dfs" strace -o "$home1/calls" -e trace=getxattr,fgetxattr,write \
		dd if=/dev/zero of="$home1/guarded/direct" bs=1M count=3 status=none
	not grep -E 'system.daos.pool|^write\(1,' "$home1/calls"
	as_user cmp -n 3M /dev/zero "$place/direct"
	as_user rm "$place/direct"
	unmount "$home1/guarded"

	# A library may read the secret before a replacement of dfuse, and ask after it.
	user_mount "$home1/replaced" il
	as_user env LD_PRELOAD="$pil4dfs" strace -s 99 -o "$home1/calls" -e trace=getxattr,fgetxattr \
		dd if=/dev/zero of="$home1/replaced/direct" bs=1M count=3 status=none
	name=$(grep -om 1 'system.daos.pool [0-9a-f]*' "$home1/calls")
	as_user dfuse --replace "$home1/replaced"
	as_user getfattr -n "$name" "$home1/replaced" >/dev/null

	# In another mount namespace the secret is not enough, and a library opens the container itself.
	confined() { unshare --mount setpriv --reuid="$user1" --regid="$user1" --clear-groups "$@"; }
	fails_with 'not permitted' confined getfattr -n "$name" "$home1/replaced"
	confined env LD_PRELOAD="$pil4dfs" strace -o "$home1/calls" -e trace=getxattr,fgetxattr,write \
		dd if=/dev/zero of="$home1/replaced/direct" bs=1M count=4 status=none
	not grep -E 'system.daos.pool|^write\(1,' "$home1/calls"
	as_user cmp -n 4M /dev/zero "$place/direct"
	as_user rm "$place/direct"
	unmount "$home1/replaced"
}
il_read_only() { # a user whose ACL is r
	need_users
	as_user daos container update-acl tank il -e "A::$user2@:r"
	dmg pool update-acl tank -e "A::$user2@:r"
	as_user sh -c "chmod 755 $place && echo shared >$place/public"
	as_other_user mkdir "$home2/ro"
	as_other_user dfuse -m "$home2/ro" --pool tank --cont il 2>said
	[[ $(wc -l <said) = 1 && $(<said) = *"is read-only"* ]]
	[ "$(as_other_user env LD_PRELOAD="$pil4dfs" D_IL_REPORT=1 cat "$home2/ro/public" 2>report)" = shared ]
	[ "$(counted read report)" -gt 0 ]
	for command in "touch $home2/ro/new" "rm $home2/ro/public" "mkdir $home2/ro/dir"; do
		# shellcheck disable=SC2086
		not as_other_user env LD_PRELOAD="$pil4dfs" $command 2>said
		grep -q 'Read-only file system' said
	done
	unmount "$home2/ro"
}
il_mount_dies() { # a write fails as it does on the mount, and nothing that was acknowledged is lost
	need_users
	user_mount "$home1/dying" il --no-keeper
	as_user env LD_PRELOAD="$pil4dfs" /usr/bin/python3 - "$home1/dying/last" "$(pgrep -f -- "^dfuse -m $home1/dying ")" 2>said <<-'PY'
		import errno, os, select, sys
		fd = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT)
		os.write(fd, b"acknowledged")
		daemon = os.pidfd_open(int(sys.argv[2]))
		os.kill(int(sys.argv[2]), 9)
		select.select([daemon], [], [])
		for _ in range(2):
		    try:
		        sys.exit(os.write(fd, b"more"))
		    except OSError as e:
		        assert e.errno == errno.ENOTCONN, e
	PY
	one_line "has ended; unmount it" said
	fusermount3 -uz "$home1/dying"
	[ "$(as_user cat "$place/last")" = acknowledged ]
}
il_servers_silent() { # a program that waits for the servers can be ended
	need_users
	local status=0
	as_user env LD_PRELOAD="$pil4dfs" dd if=/dev/zero of="$place/endless" bs=1 status=none &
	eventually as_user test -s "$place/endless"
	signal_engines STOP
	kill -TERM "$(pgrep -f -- "^dd .*$place/endless")"
	wait $! || status=$?
	signal_engines CONT
	[ "$status" = 143 ]
	whole tank
}
