#!/usr/bin/env bash
# A short run of each libFuzzer target. Prints one line for each: "ok fuzz_wire", "fail fuzz_wire"; what a failing one said, and
# the input that did it, are in BUILDDIR/fuzz. At the end "fuzz runs: N".
#
#   tests/fuzz/run.sh BUILDDIR [SECONDS]     BUILDDIR: meson setup with CC=clang-22 and -Dfuzz=true -Db_lundef=false; ninja fuzzers. 3 seconds each
set -uo pipefail
case ${1:-} in -h | --help) sed -n '2,5s/^# \{0,1\}//p' "$0"; exit 0 ;; esac
[ $# -ge 1 ] || { sed -n '5s/^# *//p' "$0" >&2; exit 2; }
kept=$(cd "$(dirname "$0")/modules/corpus" && pwd)
build=$1 seconds=${2:-3} all=0 failed=0
new=$(mktemp -d) # inputs found on the way are not kept
trap 'rm -rf "$new"' EXIT
mkdir -p "$build/fuzz"

# target, kept inputs; those without make their own
while read -r target corpus; do
	name=$(basename "$target")
	log=$build/fuzz/$name.log
	mkdir "$new/$name"
	if "$build/$target" -seed=1 -len_control=0 -max_total_time="$seconds" -timeout=30 -rss_limit_mb=1024 -print_final_stats=1 \
		-artifact_prefix="$build/fuzz/$name-" "$new/$name" ${corpus:+"$kept/$corpus"} >"$log" 2>&1; then
		echo "ok $name"
	else
		echo "fail $name"
		tail -n 20 "$log" >&2
		failed=1
	fi
	runs=$(awk '/^stat::number_of_executed_units:/ { print $2 }' "$log")
	all=$((all + ${runs:-0}))
done <<-END
	tests/fuzz/modules/fuzz_wire wire
	tests/fuzz/modules/fuzz_tcp tcp
	tests/fuzz/modules/fuzz_obj_proto obj_proto
	tests/fuzz/modules/fuzz_pipeline pipeline
	tests/fuzz/modules/fuzz_rcodec rcodec
	tests/fuzz/modules/fuzz_agent agent
	tests/fuzz/modules/fuzz_s3_wire s3_wire
	tests/fuzz/modules/fuzz_remote
	tests/fuzz/fuzz_store
	tests/fuzz/fuzz_control
	tests/fuzz/parsers/fuzz_label
	tests/fuzz/parsers/fuzz_superblock
	tests/fuzz/parsers/fuzz_handles
	tests/fuzz/parsers/fuzz_takeover
	tests/fuzz/parsers/fuzz_backup
	tests/fuzz/parsers/fuzz_bucket
	tests/fuzz/parsers/fuzz_child
	tests/fuzz/parsers/fuzz_fault_paths
END
echo "fuzz runs: $all"
exit $failed
