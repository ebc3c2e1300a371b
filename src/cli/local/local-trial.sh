#!/usr/bin/env bash
# The work of "daos-local start --copy": local-trial.sh MOUNT SCRATCH_FILE DIRECTORY...
# Copies the directories and one large file into the container, once through the mount and once under libpil4dfs.so. Prints the
# rates and compares the copies with their sources. Stops at the first error.
set -euo pipefail
mnt=$1 stream=$2 sources=("${@:3}")
prefix=$(realpath "$(dirname "$0")/../..")
stream_mib=64

per_second() { # per_second AMOUNT BEGIN_NS
	echo $(($1 * 1000000000 / ($(date +%s%N) - $2 + 1)))
}
work() { # work NAME HOW [LIBRARY]: write into $mnt/NAME and print the rates
	local to=$mnt/$1 entries begin small large source
	entries=$(find "${sources[@]}" | wc -l)
	echo "$2: copying $entries files and directories, then writing $stream_mib MiB"
	rm -rf -- "$to"
	mkdir "$to"
	begin=$(date +%s%N)
	LD_PRELOAD=${3:-} cp -r "${sources[@]}" "$to/"
	small=$(per_second "$entries" "$begin")
	begin=$(date +%s%N)
	LD_PRELOAD=${3:-} dd if="$stream" of="$to/stream" bs=1M status=none
	large=$(per_second $stream_mib "$begin")
	echo "$2: $small files per second, $large MiB per second"
	for source in "${sources[@]}" "$stream"; do # always through the mount
		diff -r --no-dereference "$source" "$to/${source##*/}" >&2
	done
	rm "$to/stream"
}

trap 'rm -f "$stream"' EXIT
head -c ${stream_mib}M /dev/urandom >"$stream"
work through-mount "through the mount"
# LD_PRELOAD cannot name a path with spaces or colons; the loader finds the library through this descriptor.
exec {lib_dir}<"$prefix/lib64"
work under-library "under libpil4dfs.so" "/proc/self/fd/$lib_dir/libpil4dfs.so"
echo "both copies equal their sources, byte for byte"
