# shellcheck shell=bash
# Stored POSIX containers of every layout (tests/formats/README.md), and their upgrade.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests stored_layouts upgrade stored_usage

sample=$root/tests/formats/posix_sample.py

setup() {
	mkdir -p "$work/sys" "$work/m"
	tar -C "$work/sys" -xf "$root/tests/formats/posix/system.tar.xz"
	sed -i "s|@DIR@|$work/sys|; s|@PORT@|$port|" "$work"/sys/etc/*.yml
	qs --no-copy
	daos container create-snap tank layout3 --snap=old
}

stored_layouts() {
	local n
	for n in 3 4; do
		start-dfuse.sh -m "$work/m" --pool tank --cont "layout$n"
		"$sample" check "$work/m" "$n"
		[ $n = 3 ] || cp "$sample" "$work/m/new"
		unmount "$work/m"
		daos filesystem check tank "layout$n" --flags=print
	done
}

upgrade() {
	dfuse -m "$work/m" --pool tank --cont layout3 2>"$work/said"
	grep 'read-only.*daos filesystem upgrade' "$work/said"
	fails_with 'Read-only file system' touch "$work/m/new"
	dfuse --replace "$work/m"
	fails_with 'daos filesystem upgrade' daos filesystem copy -s "$sample" -d daos://tank/layout3/new
	fails_with DER_BUSY daos fs upgrade tank layout3
	unmount "$work/m"
	daos container clone --src daos://tank/layout3 --dst daos://tank/cloned
	start-dfuse.sh -m "$work/m" --pool tank --cont cloned
	"$sample" check "$work/m" 3
	unmount "$work/m"
	daos container destroy tank cloned
	daos fs upgrade tank layout3 | grep 'it had layout 3'
	daos fs upgrade tank layout3 | grep 'it had layout 4'
	start-dfuse.sh -m "$work/m" --pool tank --cont layout3
	ln "$work/m/d/small" "$work/m/second"
	"$sample" check "$work/m" 3
	"$sample" check "$work/m/.snapshots/old" 3
	unmount "$work/m"

	# A rollback brings the old layout back, and a repair raises it.
	daos container rollback tank layout3 --snap=old
	says 'raises the container' daos filesystem check tank layout3 --flags=relink
	daos fs upgrade tank layout3 | grep 'it had layout 4'
	start-dfuse.sh -m "$work/m" --pool tank --cont layout3
	diff -r "$work/m" "$work/m/.snapshots/old"
	ln "$work/m/d/small" "$work/m/second"
	unmount "$work/m"
}

usage_is() { daos -j container query tank "$1" | jq -e ".response.usage | $2"; }

# Bytes need no new format. Files are counted once, after the conversion.
stored_usage() {
	local n
	eventually usage_is layout3 '.bytes > 0'
	for n in 3 4; do
		start-dfuse.sh -m "$work/m" --pool tank --cont "layout$n"
		eventually usage_is "layout$n" ".files == $(find "$work/m" -mindepth 1 -printf x | wc -c)"
		unmount "$work/m"
	done
}
