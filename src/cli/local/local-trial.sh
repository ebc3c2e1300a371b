#!/usr/bin/env bash
# The work of "daos-local start --copy": local-trial.sh POOL CONTAINER MOUNT SCRATCH_FILE DIRECTORY...
# Copies the directories and one large file into the container, through the mount, under libpil4dfs.so and through a second mount
# with --write-behind=all. If MOUNT is empty, it copies them under the library alone, and fetches them with "daos filesystem copy".
# Prints the rates and compares the copies with their sources. Stops at the first error.
set -euo pipefail
pool=$1 cont=$2 mnt=$3 stream=$4 sources=("${@:5}")
behind=$stream.mount fetched=$stream.fetched
prefix=$(realpath "$(dirname "$0")/../..")
stream_mib=64

per_second() { # per_second AMOUNT BEGIN_NS
	echo $(($1 * 1000000000 / ($(date +%s%N) - $2 + 1)))
}
work() { # work DIRECTORY HOW [LIBRARY]: write into a directory at the top of the container and print the rates
	local to=$1 copy=$mnt/${1##*/} entries begin small large source # in the first mount
	entries=$(find "${sources[@]}" | wc -l)
	echo "$2: copying $entries files and directories, then writing $stream_mib MiB"
	LD_PRELOAD=${3:-} rm -rf -- "$to"
	LD_PRELOAD=${3:-} mkdir "$to"
	begin=$(date +%s%N)
	LD_PRELOAD=${3:-} cp -r "${sources[@]}" "$to/"
	LD_PRELOAD=${3:-} sync "$to"
	small=$(per_second "$entries" "$begin")
	begin=$(date +%s%N)
	LD_PRELOAD=${3:-} dd if="$stream" of="$to/stream" bs=1M status=none conv=fsync
	large=$(per_second $stream_mib "$begin")
	echo "$2: $small files per second, $large MiB per second"
	if [ -z "$mnt" ]; then
		copy=$fetched
		"$prefix/bin/daos" filesystem copy --src "daos://$pool/$cont/${to##*/}/." --dst "$copy" >&2
	fi
	for source in "${sources[@]}" "$stream"; do
		diff -r --no-dereference "$source" "$copy/${source##*/}" >&2
	done
	LD_PRELOAD=${3:-} rm "$to/stream"
}
clean_up() {
	trap '' TERM
	[ ! -d "$fetched" ] || chmod -R u+w "$fetched"
	rm -rf -- "$stream" "$fetched"
	[ -z "$mnt" ] || fusermount3 -uqz "$behind" || true
	[ ! -d "$behind" ] || rmdir "$behind"
}

trap clean_up EXIT
trap 'exit 1' TERM # only when the present command has ended
head -c ${stream_mib}M /dev/urandom >"$stream"
# LD_PRELOAD cannot name a path with spaces or colons; the loader finds the library through this descriptor.
exec {lib_dir}<"$prefix/@libdir@"
library=/proc/self/fd/$lib_dir/libpil4dfs.so
if [ -z "$mnt" ]; then
	D_IL_MOUNT_POINT=/daos-trial D_IL_POOL=$pool D_IL_CONTAINER=$cont work /daos-trial/under-library "under libpil4dfs.so" "$library"
else
	work "$mnt/through-mount" "through the mount"
	work "$mnt/under-library" "under libpil4dfs.so" "$library"
	"$prefix/bin/start-dfuse.sh" -m "$behind" --pool "$pool" --cont "$cont" --write-behind=all >&2
	work "$behind/write-behind" "with --write-behind=all"
	rm -r "$behind/write-behind"
	sync "$behind"
fi
echo "all copies equal their sources, byte for byte"
