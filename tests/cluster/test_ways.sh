# shellcheck shell=bash
# The requests that `bench/run ways` counts for one file.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

unset DAOS_TEST_KERNEL
full_tests interfaces_take_few_requests

setup() { :; } # the benchmark starts its own system

# A deep path has four directories, and a shallow one has one. A call of fsspec with one path looks each of them up.
interfaces_take_few_requests() {
	[ -f "$root/build/quick/build.ninja" ] || skip "there is no build directory for the benchmark's programs"
	"$root/tools/build.py" "$root/build/quick" bench/limits
	"$root/bench/run" ways --no-build --prefix "$prefix" --dir "$work" -j rows.json \
		--only '^(libdfs|mount|fsspec.*|s3|mover): (?!lock).* (small deep|medium shallow)|mover: read large shallow'
	python3 - <<-'END'
		import json, sys
		requests, missed = {row["name"]: row["requests"] for row in json.load(open("rows.json"))}, False
		limits = {"libdfs: create": (2, 4.6), "libdfs: read": (2, 3), "libdfs: rename": (3, 3), "libdfs: remove": (1, 3),
		          "mount: create": (2.4, 4.6), "mount: read": (1.4, 3.2), "mount: rename": (2.5, 2.3), "mount: remove": (1.5, 2.3),
		          "fsspec: create": (6, 5), "fsspec: read": (5, 5), "fsspec: append": (7, 13.3), "fsspec: list": (0, 1),
		          "fsspec: rename": (7, 4), "fsspec: remove": (5, 5),
		          "fsspec lists: create": (1.5, 3.5), "fsspec lists: read": (1.5, 4.5), "fsspec lists: remove": (1.5, 4.5),
		          "s3: create": (2.6, 4), "s3: read": (2, 5), "s3: list": (1, 2), "s3: remove": (3, 4),
		          "mover: create": (3, 4), "mover: read": (2.5, 4.6)}
		for name, counts in limits.items():
		    for files, count in zip(("small deep", "medium shallow"), counts):
		        value, most = requests[f"{name} {files}"], count + 0.9  # the rest is for delegations and directories
		        print(f"{name} {files}: {value:.2f} requests, at most {most}")
		        missed |= not 0 < value <= most
		print("mover: read large shallow:", value := requests["mover: read large shallow"], "requests, at most 30")
		sys.exit(missed or value > 30)
	END
}
