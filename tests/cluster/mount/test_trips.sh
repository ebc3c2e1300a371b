# shellcheck shell=bash
# The round trips that programs wait for, one after another. `bench/run trips` has more of them.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

export DAOS_TEST_TRANSPORT=tcp # the counter forwards TCP
default_tests write_takes_one_trip cold_tree_takes_few_trips
full_tests open_file_is_not_delayed
full_tests first_read_takes_no_trip library_streams_in_few_trips checkpoint_is_saved_again writers_do_not_take_turns

# The counter takes a thread that waits for a drive as asleep, so each flush could add a round trip. The storage is therefore in memory.
setup() {
	mkdir "$work/sys"
	mount -t tmpfs -o mode=755 tmpfs "$work/sys"
	DAOS_LOCAL_TARGETS=3 qs --ranks 1 --size 1GiB --no-copy
	gcc -O2 -o "$work/count_trips" "$helpers/programs/count_trips.c"
}

# Mount the container at $work/far, in a network namespace behind the counter.
far_mount() { # far_mount [OPTION-OF-DFUSE...]
	local first
	unshare --net true || skip "the machine allows no network namespace"
	first=$(sed -n 's/^ *fabric_iface_port: //p' "$work/sys/etc/daos_server.yml")
	unshare --net sh -c 'ip link set lo up && touch linked && exec sleep infinity' &
	far_pids=("$!")
	far_net=/proc/$!/ns/net
	eventually rm linked
	rm -f counts
	# shellcheck disable=SC2046
	"$work/count_trips" "$far_net" counts "$BASHPID,$(engines | xargs | tr ' ' ,)" $(seq "$first" $((first + 3))) &
	far_pids+=("$!")
	eventually test -s counts
	mkdir -p far
	far dfuse --foreground -m "$work/far" --pool tank --cont home "$@" &
	trap 'umount -l "$work/far"' EXIT
	eventually mountpoint -q far
}
far_unmount() {
	unmount "$work/far"
	trap - EXIT
	kill "${far_pids[@]}"
	wait "${far_pids[@]}" || true
}
far() { nsenter --net="$far_net" "$@"; }
trips() { od -An -tu8 -N8 counts; }

# On a busy machine the renewals of leases add to a count, so the least of several attempts counts.
trips_at_most() { # trips_at_most LIMIT COMMAND...: NR in the command stands for the number of the attempt
	local attempt nr command=("${@:2}")
	for attempt in 1 2 3 4; do
		nr=$(trips)
		far "${command[@]//NR/$attempt}"
		nr=$(($(trips) - nr))
		echo "${command[*]}: $nr round trips, of at most $1"
		[ "$nr" -gt 0 ]
		[ "$nr" -gt "$1" ] || return 0
	done
	return 1
}

write_takes_one_trip() {
	head -c 64M /dev/urandom >data
	far_mount
	trips_at_most 80 dd if=data of=far/writtenNR bs=1M status=none
	cmp data "$mnt/written1"
	rm "$mnt"/written*
}

cold_tree_takes_few_trips() {
	mkdir -p "$mnt"/tree{1..4}/{1..6}/{1..6}/only
	far_mount
	trips_at_most 86 du -s far/treeNR # 79 directories
}

first_read_takes_no_trip() {
	local i
	head -c 110000 /dev/urandom >sample
	mkdir "$mnt"/samples{1..4}
	for i in "$mnt"/samples{1..4}/{1..40}; do cp sample "$i"; done
	far_mount
	# shellcheck disable=SC2016
	trips_at_most 70 sh -c 'for i in $(seq 40); do cmp sample "$0/$i" || exit; done' far/samplesNR
}

library_streams_in_few_trips() {
	local i
	head -c 64M /dev/urandom >data
	for i in 1 2 3 4; do cp data "$mnt/stream$i"; done
	far_mount
	trips_at_most 45 env LD_PRELOAD="$prefix/lib64/libpil4dfs.so" dd if=far/streamNR of=copy bs=128k status=none
	cmp data copy
	rm "$mnt"/stream*
}

checkpoint_is_saved_again() {
	local mode
	for mode in all on; do
		head -c 64M /dev/urandom >data
		far_mount --write-behind=$mode
		trips_at_most 70 dd if=data of="far/$mode.NR" bs=256k conv=fsync status=none
		head -c 63M /dev/urandom >data
		trips_at_most 70 dd if=data of="far/$mode.1" bs=256k conv=fsync status=none
		cmp data "$mnt/$mode.1"
		rm "$mnt/$mode".*
		far_unmount
	done
}

writers_do_not_take_turns() {
	cat >writers.py <<-'END'
		import mmap, os, sys, threading
		from concurrent.futures import ThreadPoolExecutor
		top, size = sys.argv[1], int(sys.argv[2])
		gate = threading.Barrier(16)
		def write(i: int) -> None:
		    with open(f"{top}/{i}", "wb", 0) as file, mmap.mmap(-1, size) as block:
		        block.write(bytes([i]) * size)
		        gate.wait()
		        for _ in range((4 << 20) // size):
		            file.write(block)
		os.mkdir(top)
		list(ThreadPoolExecutor(16).map(write, range(16)))
		os.fsync(os.open(top, os.O_RDONLY))
	END
	far_mount --write-behind=all
	trips_at_most 24 python3 writers.py far/writersNR 1048576
	trips_at_most 75 python3 writers.py far/writers-smallNR 131072
	cmp <(head -c 4M /dev/zero | tr '\0' '\7') "$mnt/writers1/7"
	cmp "$mnt/writers1/7" "$mnt/writers-small1/7"
	rm -r "$mnt"/writers*
}

# The library reads past the mount, and the other mount would not look at the entry again.
open_file_is_not_delayed() {
	local reader
	far_mount --write-behind=on
	for reader in "$mnt/file" far/file; do
		head -c 2M /dev/zero >far/file
		far env D_IL_NO_BYPASS=1 LD_PRELOAD="$prefix/lib64/libpil4dfs.so" python3 - "$reader" <<-'END'
			import os, subprocess, sys
			fd = os.open(sys.argv[1], os.O_RDONLY)
			assert os.pread(fd, 1 << 20, 0) == bytes(1 << 20)
			writer = subprocess.Popen("exec >far/file; printf new; printf . >&2; read line", shell=True, env={},
			                          stdin=subprocess.PIPE, stderr=subprocess.PIPE)
			assert writer.stderr.read(1) == b"."
			assert os.pread(fd, 1 << 20, 0) == b"new"
			writer.communicate(b"\n")
		END
	done
}
