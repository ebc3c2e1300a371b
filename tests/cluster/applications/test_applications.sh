# shellcheck shell=bash disable=SC2016,SC2154
# Jobs that user guides of DAOS sites warn about, as an ordinary user on an erasure-coded container.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests torch_disconnects udevadm_in_wrapper scattered_mpi_io scattered_daos_driver darshan_preloaded

programs=$helpers/applications
files=$home1/files other_node=$home1/other # two mounts of one container
pil4dfs=$prefix/lib64/libpil4dfs.so

setup() {
	qs --ranks 4 --size 2GiB --no-copy
	[ -d "$home1" ] || return 0
	allow_users tank
	as_user daos container create --type=POSIX --properties=rd_fac:1 tank files
	as_user start-dfuse.sh -m "$files" --pool tank --cont files
	as_user start-dfuse.sh -m "$other_node" --pool tank --cont files
}

in_job() { as_user env -C "$files" UCX_NET_DEVICES=lo HYDRA_IFACE=lo "$@"; }

# The agent would close the handles that a program leaves, so it stands still while the program ends.
torch_disconnects() {
	local ending agent job
	need_users
	as_user daos container create --type=PYTHON tank dicts
	agent=$(cat "$work/sys/run/daos_agent.pid")
	# shellcheck disable=SC2064
	trap "kill -CONT $agent" EXIT
	for ending in abrupt return close exception mid_epoch daemon_thread reading_thread; do
		echo "ending: $ending"
		as_user env DAOS_JOBID=$ending OMP_NUM_THREADS=1 PYTHONPATH="$(echo "$prefix"/lib64/python3*/site-packages)" \
			/usr/bin/python3 "$programs/torch_job.py" $ending "$work/$ending.go" >$ending.out 2>$ending.err &
		job=$!
		eventually test -s $ending.out -o -s $ending.err
		kill -STOP "$agent"
		touch $ending.go
		if [ $ending = exception ]; then
			not wait $job
			[ "$(grep -v '^ ' $ending.err)" = $'Traceback (most recent call last):\nArithmeticError: diverged' ]
		else
			wait $job
			diff /dev/null $ending.err
		fi
		if [ $ending = abrupt ]; then # the control: handles that are left do show
			dmg system evict --job $ending --user "$user1"
		elif [ $ending != reading_thread ]; then # nothing may be closed under that thread
			not dmg system evict --job $ending --user "$user1" 2>evicted
			grep 'no .*handle' evicted
		fi
		kill -CONT "$agent"
	done
	[ -z "$(as_user find "$files" -name '.pydaos-*')" ]
}

find_udevadm() { # installing the package would start a daemon, so a machine without it gets only the program
	local cache=$root/build/udev
	command -v udevadm && return
	if [ ! -d "$cache/files" ]; then
		(mkdir -p "$cache" && cd "$cache" && apt-get download -qq udev && dpkg-deb -x udev_*.deb files) >&2 || return
	fi
	find "$cache/files" -type f -path '*bin/udevadm' -exec cp {} "$work" \;
	echo "$work/udevadm"
}

udevadm_in_wrapper() {
	local udevadm library rank
	need_users
	udevadm=$(find_udevadm)
	mpicc.mpich -o posix_io "$prefix/share/daos/examples/posix_io.c"
	in_job mpiexec.mpich -np 4 "$programs/wrapper.sh" "$udevadm" plain true
	for library in pil4dfs ioil; do
		for _ in 1 2 3 4 5; do
			in_job mpiexec.mpich -np 4 --env LD_PRELOAD="$prefix/lib64/lib$library.so" "$programs/wrapper.sh" "$udevadm" $library \
				env D_IL_REPORT=1 "$work/posix_io" "$files" 65536 2>report | grep '4 ranks wrote and verified'
			grep -E '^\[write +\] +[1-9]|Intercepting write' report
			for rank in 0 1 2 3; do as_user cmp "$other_node/plain.$rank" "$other_node/$library.$rank"; done
		done
	done
	as_user grep -x 'DEVNAME=/dev/null' "$other_node/plain.0"
	as_user grep -x 'device 3' "$other_node/plain.3"
}

scatter() { # scatter MPIEXEC NAME SIEVING PATH-PREFIX OPTION...: two ranks on each mount
	in_job "$1" "${@:5}" -np 2 "$work/scattered" "$4$files/$2" "$3" : -np 2 "$work/scattered" "$4$other_node/$2" "$3"
	as_user python3 -c 'import array, sys
assert open(sys.argv[1], "rb").read() == array.array("I", range(1, 4 * 4000 * 75 + 1)).tobytes()' "$files/$2"
}

scattered_mpi_io() { # with data sieving, ROMIO locks, reads and rewrites the ranges of other ranks
	local sieving
	need_users
	mpicc.mpich -Wall -Wextra -Werror -o scattered "$programs/scattered.c"
	for sieving in enable disable; do
		scatter mpiexec.mpich mount.$sieving $sieving ""
		scatter mpiexec.mpich library.$sieving $sieving "" -genv LD_PRELOAD "$pil4dfs"
	done
}

scattered_daos_driver() { # the driver passes all pieces of a rank to one call of libdfs
	local mpich=${DAOS_TEST_MPICH:-}
	[ -n "$mpich" ] || skip "DAOS_TEST_MPICH names no MPICH with the DAOS driver"
	need_users
	LD_LIBRARY_PATH=$prefix/lib64 "$mpich/bin/mpicc" -o scattered "$programs/scattered.c"
	scatter "$mpich/bin/mpiexec" driver disable daos: -genv LD_LIBRARY_PATH "$prefix/lib64"
}

counted() { # counted COUNTER FILE: the sum over the ranks, in Darshan's log
	awk -v counter="$1" -v file="$2\$" '$4 == counter && $6 ~ file { sum += $5 } END { print sum + 0 }' counters
}

profile() { # profile PROGRAM FILE MODULE VARIABLE...: every layer has counted the program's data
	local tools=$DAOS_TEST_DARSHAN bytes=$((3 * 262144 * 8)) layer
	in_job "${@:4}" DARSHAN_LOGFILE="$files/$2.darshan" LD_LIBRARY_PATH="$prefix/lib64:$tools/lib" "$tools/bin/mpiexec" -np 3 \
		--env LD_PRELOAD="$tools/lib/libdarshan.so:$tools/lib/libhdf5.so:$tools/lib/libpnetcdf.so:$pil4dfs" "$work/$1" "$files/$2"
	as_user "$tools/bin/darshan-parser" "$other_node/$2.darshan" >counters
	grep -E '^[A-Z].*_BYTES_' counters
	[ "$(counted "$3_BYTES_WRITTEN" "$2:.*")" = $bytes ]
	[ "$(counted "$3_BYTES_READ" "$2:.*")" = $bytes ]
	for layer in MPIIO POSIX DFS; do [ "$(counted ${layer}_BYTES_WRITTEN "$2")" -ge $bytes ]; done
	[ "$(counted DAOS_BYTES_WRITTEN "")" -ge $bytes ]
}

darshan_preloaded() {
	local job program module
	[ -n "${DAOS_TEST_DARSHAN:-}" ] || skip "DAOS_TEST_DARSHAN names no installation of Darshan"
	need_users
	MPICH_CC=gcc "$DAOS_TEST_DARSHAN/bin/mpicc" -o hdf5_io "$prefix/share/daos/examples/hdf5_io.c" -lhdf5
	MPICH_CC=gcc "$DAOS_TEST_DARSHAN/bin/mpicc" -o pnetcdf_io "$programs/pnetcdf_io.c" -lpnetcdf
	for job in hdf5_io:H5D pnetcdf_io:PNETCDF_VAR; do
		program=${job%:*} module=${job#*:}
		profile "$program" "$program.default" "$module" # the mount serves small headers and repeated reads
		profile "$program" "$program.direct" "$module" D_IL_NO_BYPASS=1
		[ "$(counted DFS_BYTES_WRITTEN direct)" = "$(counted POSIX_BYTES_WRITTEN direct)" ]
		[ "$(counted DFS_BYTES_READ direct)" -ge "$(counted POSIX_BYTES_READ direct)" ] # with the read-ahead
	done
}
