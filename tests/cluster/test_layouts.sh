# shellcheck shell=bash
# Stored POSIX containers of every layout (tests/formats/README.md), and their upgrade.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

default_tests stored_layouts upgrade stored_usage

sample=$root/tests/formats/posix_sample.py

setup() {
	mkdir -p "$work/sys"
	tar -C "$work/sys" -xf "$root/tests/formats/posix/system.tar.xz"
	sed -i "s|@DIR@|$work/sys|; s|@PORT@|$port|" "$work"/sys/etc/*.yml
	qs --no-copy
}

stored_layouts() {
	local n
	for n in 3 4; do
		start-dfuse.sh -m "$work/m" --pool tank --cont "layout$n"
		"$sample" check "$work/m" "$n"
		cp "$sample" "$work/m/new"
		unmount "$work/m"
		daos filesystem check tank "layout$n" --flags=print
	done
}

upgrade() {
	D_LOG_FILE=$work/dfuse.log start-dfuse.sh -m "$work/m" --pool tank --cont layout3
	fails_with 'not supported' ln "$work/m/d/small" "$work/m/second"
	grep 'daos fs upgrade' "$work"/dfuse.log*
	mkdir "$work/special"
	mkfifo "$work/special/fifo"
	not daos filesystem copy -s "$work/special" -d daos://tank/layout3/strict 2>"$work/said"
	grep 'fifo.*--ignore-unsupported' "$work/said"
	daos -j filesystem copy -s "$work/special" -d daos://tank/layout3/lax --ignore-unsupported | grep '"num_unsupported": 1'
	fails_with DER_BUSY daos fs upgrade tank layout3
	unmount "$work/m"
	daos fs upgrade tank layout3 | grep 'it had layout 3'
	daos fs upgrade tank layout3 | grep 'it had layout 4'
	start-dfuse.sh -m "$work/m" --pool tank --cont layout3
	ln "$work/m/d/small" "$work/m/second"
	"$sample" check "$work/m" 3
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
