#!/usr/bin/env bash
# The work of "daos-local start --copy": local-trial.sh POOL CONTAINER MOUNT SCRATCH_FILE DIRECTORY...
# Copies the directories and one large file into the container, through the mount, under libpil4dfs.so and through a second mount
# with --write-behind=all. Prints the rates and compares the copies with their sources. Stops at the first error.
set -euo pipefail
pool=$1 cont=$2 mnt=$3 stream=$4 sources=("${@:5}")
behind=$stream.mount
prefix=$(realpath "$(dirname "$0")/../..")
stream_mib=64

per_second() { # per_second AMOUNT BEGIN_NS
	echo $(($1 * 1000000000 / ($(date +%s%N) - $2 + 1)))
}
work() { # work DIRECTORY HOW [LIBRARY]: write into a directory at the top of a mount and print the rates
	local to=$1 entries begin small large source
	entries=$(find "${sources[@]}" | wc -l)
	echo "$2: copying $entries files and directories, then writing $stream_mib MiB"
	rm -rf -- "$to"
	mkdir "$to"
	begin=$(date +%s%N)
	LD_PRELOAD=${3:-} cp -r "${sources[@]}" "$to/"
	sync "$to"
	small=$(per_second "$entries" "$begin")
	begin=$(date +%s%N)
	LD_PRELOAD=${3:-} dd if="$stream" of="$to/stream" bs=1M status=none conv=fsync
	large=$(per_second $stream_mib "$begin")
	echo "$2: $small files per second, $large MiB per second"
	for source in "${sources[@]}" "$stream"; do # always through the first mount
		diff -r --no-dereference "$source" "$mnt/${to##*/}/${source##*/}" >&2
	done
	rm "$to/stream"
}

trap 'rm -f "$stream"; fusermount3 -uqz "$behind" || true; [ ! -d "$behind" ] || rmdir "$behind"' EXIT
head -c ${stream_mib}M /dev/urandom >"$stream"
work "$mnt/through-mount" "through the mount"
# LD_PRELOAD cannot name a path with spaces or colons; the loader finds the library through this descriptor.
exec {lib_dir}<"$prefix/lib64"
work "$mnt/under-library" "under libpil4dfs.so" "/proc/self/fd/$lib_dir/libpil4dfs.so"
"$prefix/bin/start-dfuse.sh" -m "$behind" --pool "$pool" --cont "$cont" --write-behind=all >&2
work "$behind/write-behind" "with --write-behind=all"
rm -r "$behind/write-behind"
sync "$behind"
echo "all copies equal their sources, byte for byte"
