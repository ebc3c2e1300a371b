# shellcheck shell=bash
# The worker threads of long calls, in an erasure-coded container with checksums.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

default_tests workers_of_libraries
full_tests workers_bad_variable
full_tests workers_beside_forks workers_of_pydaos workers_do_not_race

export DAOS_WORKER_THREADS=3
export DAOS_TEST_TRANSPORT=tcp # so that the workers also get the records of TLS

need_two_cores() { [ "$(nproc)" -gt 1 ] || skip "a thread on one core has no workers"; }

long_calls_build() { # long_calls_build COMPILER [OPTION...]
	need_two_cores
	"$@" -D_GNU_SOURCE -O1 -pthread -rdynamic -o long_calls "$helpers/interception/long_calls.c" -ldl
}

long_calls() { env -C "$(mktemp -d "$mnt/XXXXXX")" LD_PRELOAD="$1" "$work/long_calls" "${@:2}"; } # long_calls LIBRARY TEST...

workers_of_libraries() {
	long_calls_build gcc
	long_calls "$prefix/lib64/libioil.so" end_with_the_call
	long_calls "$prefix/lib64/libpil4dfs.so" end_with_the_call pinned turned_off beside_signals
}

workers_bad_variable() {
	local value
	for value in 17 -1 3x " 3" 18446744073709551617; do
		fails_with "DAOS_WORKER_THREADS='$value' is not a number from 0 to 16" env DAOS_WORKER_THREADS="$value" daos pool query tank
	done
	DAOS_WORKER_THREADS='' daos pool query tank
}

workers_beside_forks() {
	long_calls_build gcc
	long_calls "$prefix/lib64/libioil.so" beside_forks
	long_calls "$prefix/lib64/libpil4dfs.so" beside_forks
}

workers_of_pydaos() {
	need_two_cores
	PYTHONPATH=$(echo "$prefix"/lib64/python3*/site-packages) strace -f -qq -e trace=prctl -o trace /usr/bin/python3 -c '
import os, fsspec, pydaos.fsspec
data = os.urandom(20 << 20)
with fsspec.open("daos://tank/home/long", "wb") as file:
    file.write(data)
with fsspec.open("daos://tank/home/long", "rb") as file:
    assert file.read() == data'
	[ "$(grep -c daos-worker trace)" -ge 6 ]
}

# The interception libraries are never built with a sanitizer, but a copy without a libdfs beside it loads the one in the search path.
workers_do_not_race() {
	long_calls_build clang-22 -fsanitize=thread
	tsan_build src/client/dfs/libdfs.so
	mkdir -p sanitized
	cp "$prefix/lib64/libpil4dfs.so" sanitized
	LD_LIBRARY_PATH=$tsan/src/client/dfs TSAN_OPTIONS="suppressions=$root/tools/tsan.supp die_after_fork=0" \
		long_calls "$work/sanitized/libpil4dfs.so"
}
