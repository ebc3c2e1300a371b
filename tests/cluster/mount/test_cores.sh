# shellcheck shell=bash
# The counts of `bench/run cores` that do not depend on the machine's speed.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

unset DAOS_TEST_KERNEL
full_tests calls_share_little

setup() { :; } # the benchmark starts its own system

# - A name that the kernel has cached takes an unlink, and at most a lookup and a forget.
# - The floor of the holds only shows that the meter works: no lock of write-behind is taken by every call.
# - Creates with "all" may end without any round trip. A counter that does not work would fail the rows with an upper limit.
counts_hold() {
	"$root/bench/run" cores -t 1 --no-build --prefix "$prefix" --dir "$work" -j rows.json \
		--only '^mount: create empty$|^library: (create|open|remove) empty|^library threads: stat empty,|^libdfs threads: create empty$|^(on|all): create 3901 B$' || return
	python3 - <<-'END'
		import json, math, sys
		rows, missed = {row["name"]: row for row in json.load(open("rows.json"))}, False
		for name, column, least, most in (("library: create empty", "fuse", 4, 5.6), ("library: open empty", "fuse", 3, 4.6),
		                                  ("mount: create empty", "fuse", 2, 5.5), ("library: remove empty", "fuse", 0, 3),
		                                  ("libdfs threads: create empty", "fuse", 0, 0),
		                                  ("library: create empty", "calls_per_trip", 8, 32),
		                                  ("library: create empty, one directory", "fuse", 4, 5.6),
		                                  ("library: create empty, one directory", "calls_per_trip", 8, 32),
		                                  ("library threads: stat empty, one directory", "program_holds", 0, 0.5),
		                                  ("on: create 3901 B", "holds", 0.01, 14), ("all: create 3901 B", "holds", 0.01, 14),
		                                  ("all: create 3901 B", "calls_per_trip", 16, math.inf),
		                                  ("libdfs threads: create empty", "calls_per_trip", 8, 32)):
		    value = math.inf if rows[name][column] is None else rows[name][column]  # the calls took no round trip
		    print(f"{name}: {column} {value:.2f}, from {least} to {most}")
		    missed |= not least <= value <= most
		sys.exit(missed)
	END
}

# On a busy machine a delegation can lapse, which adds to the counts. So two of three attempts have to pass.
calls_share_little() {
	[ -f "$root/build/quick/build.ninja" ] || skip "there is no build directory for the benchmark's programs"
	"$root/tools/build.py" "$root/build/quick" bench_cores
	if counts_hold; then
		counts_hold || counts_hold
	else
		counts_hold
		counts_hold
	fi
}
