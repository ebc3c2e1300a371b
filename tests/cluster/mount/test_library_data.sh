# shellcheck shell=bash
# Data that the libraries must handle themselves: appends, special memory, children, and writes that nobody polls for.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
without_redundancy "an erasure-coded write of over 46 KiB arrives only if its program polls"

full_tests early_fini
full_tests long_hole long_appends_keep_their_order library_unpolled library_driver_buffers
full_tests library_appends library_append_without_room library_reads_into_mapping library_lazy_children
full_tests library_killed_with_successor library_killed_in_outage library_killed_beside_absent_server library_killed_with_local_lock

sources=$helpers/interception
pil4dfs=$prefix/lib64/libpil4dfs.so ioil=$prefix/lib64/libioil.so

with_second_mount() { # with_second_mount CASE [NAME=VALUE...]: run that case of exact_writes.py
	local dir
	dir=$(mktemp -d "$mnt/XXXXXX")
	mkdir -p second
	dfuse -m "$work/second" --pool tank --cont home
	env "${@:2}" python3 -B "$sources/exact_writes.py" "$1" "$dir" "$work/second/${dir##*/}"
	unmount "$work/second"
}

long_appends_keep_their_order() {
	gcc -O1 -o async_append "$helpers/mount/programs/async_append.c"
	head -c 48M /dev/urandom >source
	./async_append source "$mnt/appended"
	cmp source "$mnt/appended"
	rm source "$mnt/appended"
}

library_unpolled() {
	gcc -O1 -o unpolled "$helpers/mount/programs/unpolled.c" -I"$prefix/include" -L"$prefix/lib64" -Wl,-rpath,"$prefix/lib64" -ldfs -ldaos
	./unpolled tank home "$mnt"
}

library_driver_buffers() {
	gcc -D_GNU_SOURCE -O1 -o driver_buffers "$sources/driver_buffers.c"
	./driver_buffers || skip "memfd_secret() gives no memory here"
	for library in "$ioil" "$pil4dfs"; do
		env -C "$(mktemp -d "$mnt/XXXXXX")" LD_PRELOAD="$library" "$work/driver_buffers"
	done
	LD_PRELOAD=$pil4dfs D_IL_MOUNT_POINT=$work/none D_IL_POOL=tank D_IL_CONTAINER=home bash -c "cd '$work/none' && '$work/driver_buffers'"
	mkdir cached
	fails_with "--driver-buffers" dfuse -m "$work/cached" --pool tank --cont home --driver-buffers --disable-caching
	dfuse -m "$work/cached" --pool tank --cont home --driver-buffers
	env -C "$(mktemp -d cached/XXXXXX)" "$work/driver_buffers" mount
	unmount "$work/cached"
}

library_appends() {
	with_second_mount appends LD_PRELOAD="$ioil"
	with_second_mount appends LD_PRELOAD="$pil4dfs"
	with_second_mount beside_kernel_appends LD_PRELOAD="$ioil"
}

library_append_without_room() {
	dmg pool create --scm-size=32MiB --nvme-size=128MiB --ranks=0 small
	daos container create --type=POSIX small full
	start-dfuse.sh -m "$work/full" --pool small --cont full
	LD_PRELOAD=$ioil python3 -B "$sources/exact_writes.py" append_without_room full full
	unmount "$work/full"
	dmg pool destroy --recursive small
	dmg pool create --scm-size=32MiB --nvme-size=128MiB --ranks=0 small
	daos container create --type=POSIX small full
	LD_PRELOAD=$pil4dfs D_IL_MOUNT_POINT=$work/none D_IL_POOL=small D_IL_CONTAINER=full \
		python3 -B "$sources/exact_writes.py" append_without_room "$work/none" "$work/none"
	dmg pool destroy --recursive small
}

library_reads_into_mapping() { with_second_mount mapping LD_PRELOAD="$ioil"; }

library_lazy_children() { with_second_mount children LD_PRELOAD="$pil4dfs" D_IL_LAZY_OPEN=1; }

mount_killer() { # mount_killer CONTAINER [OPTION...]: at killer, whose process is $dfuse, and at next
	daos container create --type=POSIX --file-oclass=SX tank "$1"
	mkdir -p killer
	dfuse -f -m "$work/killer" --pool tank --cont "$1" "${@:2}" 2>>killer.log &
	dfuse=$!
	eventually mountpoint -q killer
	start-dfuse.sh -m "$work/next" --pool tank --cont "$1"
	no_rebuilds
}

kill_writers() { # kill_writers CASE...: of killed_writes.py
	local case
	for case; do
		whole tank
		# shellcheck disable=SC2046
		LD_PRELOAD=$ioil python3 -B "$sources/killed_writes.py" "$case" killer next $(engines)
	done
	unmount "$work/killer"
	unmount "$work/next"
}

library_killed_with_successor() {
	mount_killer succession
	kill_writers next_step terminated not_appended two_threads closed_meanwhile lock_file other_lock shared_descriptor replaced_meanwhile
}

library_killed_beside_absent_server() {
	mount_killer absence
	kill_writers handled absent_server
}

library_killed_with_local_lock() {
	mount_killer local --enable-local-flock
	kill_writers local_lock
}

# The job hangs in a write, and is killed. Its mount is paused while the rank returns, so the next job comes first.
# The cut needs the ranks of the directory, the delegations and the first chunk, so at least one of four ranks is left.
library_killed_in_outage() { # the next job finds a beginning of the write, also before dfuse has looked at the file
	local rank job
	mount_killer outage
	mkfifo step
	for rank in 0 1 2 3; do
		LD_PRELOAD=$ioil python3 -B "$sources/killed_writes.py" hanging_write killer next &
		job=$!
		cat step
		dmg system stop --ranks $rank
		: >step
		sleep 2 # the job gets into its write, which shows nowhere
		kill -KILL $job
		not wait $job
		kill -STOP $dfuse
		dmg system start --ranks $rank
		whole tank
		cp next/saved found
		kill -CONT $dfuse
		[[ $(tr -d k <found | wc -c) = 1000 && $(head -c 1000 found | tr -d a | wc -c) = 0 ]]
		cmp found killer/saved
	done
	unmount "$work/killer"
	unmount "$work/next"
}

early_fini() {
	gcc -D_GNU_SOURCE -O1 -o early_fini "$helpers/mount/programs/early_fini.c" -I"$prefix/include" -L"$prefix/lib64" -Wl,-rpath,"$prefix/lib64" -ldaos
	# shellcheck disable=SC2046
	./early_fini tank $(engines)
}

long_hole() { # it costs only the chunks that exist, and ends where it should
	python3 - "$mnt/sparse" <<-'END'
		import os, subprocess, sys
		fd, far = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT), 1 << 50
		for at in 100, 5 << 20, far // 2, far, far + (9 << 20):
		    os.pwrite(fd, b"abcd", at)
		subprocess.run(["fallocate", "-p", "-o", "102", "-l", str(far - 100), sys.argv[1]], check=True)
		found = [os.pread(fd, 4, at) for at in (100, 5 << 20, far // 2, far, far + (9 << 20))]
		assert found == [b"ab\0\0", bytes(4), bytes(4), b"\0\0cd", b"abcd"], found
		assert os.fstat(fd).st_size == far + (9 << 20) + 4
	END
	rm "$mnt/sparse"
}
