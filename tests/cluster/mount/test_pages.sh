# shellcheck shell=bash
# The kernel's pages and sizes of files that two mounts share.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

default_tests rewritten_under_dirty_page read_into_mapping
full_tests end_after_truncation
default_tests dirty_last_byte lock_gives_size unaligned_write_is_one_update
full_tests shared_last_page tail_asks_few_groups
default_tests shrunk_beside_writers
full_tests async_writes_beside_reader split_appends
default_tests neighbours_share_a_page mappings_take_turns
full_tests mappings_follow_a_writer
default_tests mapping_restores_old_bytes
full_tests mapping_without_copies copy_into_mapping
default_tests fstat_refreshes_the_size
default_tests lock_orders_other_mappings
full_tests lock_gives_mappings_their_size
default_tests running_program_is_protected
full_tests lock_gives_unread_mappings_their_size
default_tests open_files_cost_locks_no_request
full_tests seek_finds_mapped_stores
full_tests unchanged_pages_stay reader_mapping_follows uncached_mapping_follows turns_beside_dirty_pages rewritten_file_is_not_sparse
full_tests scattered_changes_beside_writer successor_keeps_dirty_pages punch_beside_mapping mapping_without_descriptor
full_tests moved_directory_beside_renames pages_stay_after_own_change mappings_follow_a_moved_file first_msyncs_meet
full_tests new_executables_ask_no_home closed_lock_flushes_once executable_input_stays_cached lock_orders_mappings_with_cache_times
full_tests mapping_beyond_the_hashes writes_run_in_parallel delegation_decides_caching stalled_write lockers_after_truncation

setup() {
	qs --ranks 6 --size 3GiB --no-copy
	start-dfuse.sh -m "$work/other" --pool tank --cont home
}
pages() { python3 "$helpers/programs/pages.py" "${FUNCNAME[1]}" "$mnt" "$work/other"; }

dirty_last_byte() { pages; }
reader_mapping_follows() { pages; }
lock_gives_size() { pages; }
seek_finds_mapped_stores() { pages; }
shared_last_page() { pages; }
rewritten_under_dirty_page() { pages; }
read_into_mapping() { pages; }
end_after_truncation() { pages; }
shrunk_beside_writers() { pages; }
neighbours_share_a_page() { pages; }
mapping_restores_old_bytes() { pages; }
mappings_take_turns() { pages; }
mappings_follow_a_writer() {
	pages
	rm "$mnt"/mappings_follow_a_writer.*
	LD_PRELOAD=$prefix/lib64/libioil.so pages
}
mappings_follow_a_moved_file() { pages; }
first_msyncs_meet() { pages; }
successor_keeps_dirty_pages() { pages; }
punch_beside_mapping() { pages; }
mapping_without_descriptor() { pages; }
scattered_changes_beside_writer() { pages; }
turns_beside_dirty_pages() { pages; }
rewritten_file_is_not_sparse() { pages; }
copy_into_mapping() { pages; }
fstat_refreshes_the_size() { pages; }
lock_orders_other_mappings() { pages; }
lock_gives_mappings_their_size() { pages; }
lock_gives_unread_mappings_their_size() {
	for caching in enable disable; do
		start-dfuse.sh -m "$work/unlocked" --pool tank --cont home "--$caching-caching"
		mnt=$work/unlocked pages
		unmount "$work/unlocked"
	done
}
open_files_cost_locks_no_request() { # on a mount of its own, which uses all features of the machine's kernel
	DAOS_TEST_KERNEL='' need_kernel 6.16
	DAOS_TEST_KERNEL='' start-dfuse.sh -m "$work/newest" --pool tank --cont home
	mnt=$work/newest pages
	unmount "$work/newest"
}
running_program_is_protected() { LIBRARIES="$prefix/lib64/libpil4dfs.so $prefix/lib64/libioil.so" pages; }
moved_directory_beside_renames() { pages; }
pages_stay_after_own_change() { pages; }
closed_lock_flushes_once() { pages; }
unchanged_pages_stay() { CONTROL_FILE=$work/sys/etc/daos_control.yml pages; }

new_executables_ask_no_home() { # the library creates a file, and the mount then opens it for writing
	local before
	mkdir "$mnt/built"
	before=$(metric daos_engine_requests_total obj_deleg)
	LD_PRELOAD=$prefix/lib64/libpil4dfs.so python3 -c '
import os, sys
for i in range(500):
    os.close(os.open(f"{sys.argv[1]}/{i}", os.O_CREAT | os.O_RDWR, 0o777))' "$mnt/built"
	[ $(($(metric daos_engine_requests_total obj_deleg) - before)) -lt 500 ]
}

executable_input_stays_cached() { # Fortran opens its inputs with O_RDWR
	local dir before
	need_kernel 6.6
	head -c 1M /dev/zero >"$mnt/mesh"
	chmod 755 "$mnt/mesh"
	is_cached() { cat <>"$1/mesh" >/dev/null && [ "$(fincore -nbo RES "$1/mesh")" -gt 0 ]; }
	eventually is_cached "$mnt"
	eventually is_cached "$work/other"
	before=$(metric daos_target_request_bytes_total fetch)
	for dir in "$mnt" "$work/other" "$mnt" "$work/other" "$mnt" "$work/other"; do
		cat <>"$dir/mesh" >/dev/null
	done
	[ $(($(metric daos_target_request_bytes_total fetch) - before)) -lt $((3 << 20)) ]
}

lock_orders_mappings_with_cache_times() {
	daos container create --type=POSIX tank timed
	daos container set-attr tank timed dfuse-attr-time:5m,dfuse-dentry-time:5m,dfuse-data-cache:on
	start-dfuse.sh -m "$work/timed1" --pool tank --cont timed
	start-dfuse.sh -m "$work/timed2" --pool tank --cont timed
	python3 "$helpers/programs/pages.py" lock_orders_other_mappings "$work/timed1" "$work/timed2"
	unmount "$work/timed1"
	unmount "$work/timed2"
}

uncached_mapping_follows() {
	start-dfuse.sh -m "$work/uncached" --pool tank --cont home --disable-caching
	mnt=$work/uncached pages
	unmount "$work/uncached"
}

mapping_without_copies() {
	mkdir logged
	dfuse -f -m "$work/logged" --pool tank --cont home 2>logged.log &
	eventually mountpoint -q logged
	mnt=$work/logged pages
	grep "mapping of 'mapping_without_copies'.*another node" logged.log
	unmount "$work/logged"
}

mapping_beyond_the_hashes() { # this limit leaves dfuse a state of 64 MiB, with 8,192 records of pages
	mkdir limited
	prlimit --fsize=$((64 << 20)) dfuse -f -m "$work/limited" --pool tank --cont home &
	eventually mountpoint -q limited
	PAGE_COUNT=9000 mnt=$work/limited pages
	unmount "$work/limited"
}

stalled_write() { # older kernels let every writer use the cache
	gcc -U_FORTIFY_SOURCE -shared -fPIC -o stalled.so "$helpers/programs/fuse_channel.c" -ldl
	for dir in cached slow; do
		mkdir "$dir"
		CHANNEL_KERNEL=6.1 LD_PRELOAD=$work/stalled.so dfuse -f -m "$work/$dir" --pool tank --cont home &
		eventually mountpoint -q "$dir"
	done
	SLOW_DFUSE=$! SLOW_MOUNT=$work/slow mnt=$work/cached pages
	unmount "$work/cached"
	unmount "$work/slow"
}

lockers_after_truncation() { # on a mount that dfuse cannot reach, only a short read lowers the size
	mkdir passed
	{
		mount -i -t fuse -o fd=7,rootmode=40000,user_id=0,group_id=0 passed passed
		dfuse --pool tank --cont home /dev/fd/7 -f &
	} 7<>/dev/fuse
	mnt=$work/passed pages
	umount passed
	wait $!
}

async_writes_beside_reader() { # the writes can take all places that the kernel has for read-ahead
	head -c 4M /dev/zero >"$mnt/async"
	fio --filename="$mnt/async" --size=4M --bs=16k --name=reader --rw=read --loops=5 \
		--name=plain --rw=randwrite --ioengine=libaio --iodepth=128 --name=direct --rw=randwrite --ioengine=libaio --iodepth=128 --direct=1
}

unaligned_write_is_one_update() {
	local before
	need_kernel 6.6
	before=$(metric daos_target_requests_total update)
	dd if=/dev/zero bs=10001 count=100 1<>"$mnt/unaligned"
	[ $(($(metric daos_target_requests_total update) - before)) -lt 130 ]
}

delegation_decides_caching() {
	need_kernel 6.6
	fills_cache() { # its standard input
		dd if="$mnt/input" iflag=nocache count=0
		head -c 5000 >/dev/null
		[ "$(fincore -nbo RES "$mnt/input")" -gt 0 ]
	}
	opens_cached() { exec 7<>"$mnt/input" && fills_cache <&7; }
	head -c 1M /dev/urandom >"$mnt/input"
	eventually opens_cached
	(opens_cached) &
	wait $!
	exec 8>>"$work/other/input"
	echo more >&8
	not opens_cached
	not fills_cache <"$mnt/input"
}

tail_asks_few_groups() { # the size of a file that is appended to needs its first group and its last
	local before read_nr name
	daos container create --type=POSIX --file-oclass=SX --chunk-size=64KiB tank logs
	for name in writer reader; do start-dfuse.sh -m "$work/$name" --pool tank --cont logs; done
	head -c 3000000 /dev/zero >>"$work/writer/log"
	exec 7>>"$work/writer/log" 8<"$work/reader/log"
	echo more >&7
	before=$(metric daos_target_requests_total query)
	# The reads go on until dfuse has checked the reader's pages beside them.
	read_nr=$(python3 -c 'import os, time
nr, end = 0, time.monotonic() + 1.5
while nr < 100 or time.monotonic() < end: nr += len(os.read(8, 1))
print(nr)')
	[ $(($(metric daos_target_requests_total query) - before)) -lt $((3 * read_nr)) ]
	exec 7>&- 8<&-
	for name in writer reader; do unmount "$work/$name"; done
}

split_appends() { # the kernel divides them, also because of the cache of an older one
	mkdir older
	DAOS_TEST_KERNEL=6.1 dfuse -m "$work/older" --pool tank --cont home
	python3 "$helpers/programs/split_appends.py" "$work/older" "$mnt"
	unmount "$work/older"
}

writes_run_in_parallel() { # while the engines stand still, dfuse has the writes of all eight threads
	need_kernel 6.6
	start-dfuse.sh -m "$work/parallel" --pool tank --cont home --parallel-writes
	ENGINES=$(engines) mnt=$work/parallel pages
	unmount "$work/parallel"
}
