# shellcheck shell=bash
# The counts of `bench/run cores` that do not depend on the machine's speed.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

unset DAOS_TEST_KERNEL
full_tests calls_share_little

setup() { :; } # the benchmark starts its own system

count_is_within() { # count_is_within ROW COLUMN LEAST MOST
	python3 - "$@" <<-'END'
		import json, sys
		name, column, least, most = sys.argv[1:]
		count, = (row[column] for row in json.load(open("rows.json")) if row["name"] == name)
		print(f"{name}: {column} {count:.2f}, from {least} to {most}")
		sys.exit(not float(least) <= count <= float(most))
	END
}

calls_share_little() {
	[ -f "$root/build/quick/build.ninja" ] || skip "there is no build directory for the benchmark's programs"
	need_kernel 6.6
	"$root/tools/build.py" "$root/build/quick" bench_cores
	"$root/bench/run" cores -t 1 --no-build --prefix "$prefix" --dir "$work" -j rows.json \
		--only '^(mount|library|library threads|libdfs threads): (create|remove) empty$'
	count_is_within "mount: create empty" fuse 2 5.5
	count_is_within "library: remove empty" fuse 0 2.5
	count_is_within "libdfs threads: create empty" fuse 0 0
	count_is_within "libdfs threads: create empty" calls_per_trip 8 32
	count_is_within "library: create empty" calls_per_trip 4 32
}
