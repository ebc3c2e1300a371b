#!/usr/bin/env bash
# What vos_dump says when files are missing, cut short, named twice, or still locked.
#
#   test_files.sh VOS_DUMP SAMPLE     (the program; tests/formats/samples/1/files.tar.xz: one pool with one target)
set -euo pipefail
vos_dump=$1 sample=$2 pool=5a5a5a5a-0000-4000-8000-000000000001
dir=$(mktemp -d "${TMPDIR:-/var/tmp}/vos_dump.XXXXXX")
trap 'rm -rf "$dir"' EXIT
fresh() {
	rm -rf "$dir/scm"
	mkdir "$dir/scm"
	tar -xJf "$sample" -C "$dir/scm"
}
finds() { # finds WHAT TEXT [ARGUMENT...]: after WHAT was done, verify fails and says TEXT
	local what=$1 text=$2 out status=0
	shift 2
	out=$("$vos_dump" verify "$dir/scm" "$@" 2>&1) || status=$?
	[ "$status" -eq 1 ] || { echo "$what: exit status $status"; exit 1; }
	grep -qF -- "$text" <<<"$out" || { printf '%s: no "%s" in:\n%s\n' "$what" "$text" "$out"; exit 1; }
}

fresh
"$vos_dump" list "$dir/scm" >"$dir/once"
"$vos_dump" -n "$dir/scm/." list "$dir/scm" | diff -u "$dir/once" -
flock "$dir/scm" sh -c 'touch "$1"; sleep 0.3' - "$dir/locked" & # as an engine that was killed, and still waits for its disk
until [ -e "$dir/locked" ]; do sleep 0.01; done
"$vos_dump" list "$dir/scm" | diff -u "$dir/once" -
for file in "$pool.0.heap" "$pool.0.wal" "$pool.0.data"; do
	size=$(stat -c %s "$dir/scm/$file")
	for left in $((size / 2)) 4096 100 0; do
		truncate -s "$left" "$dir/scm/$file"
		finds "$file has $left bytes" "$file"
		fresh
	done
	rm "$dir/scm/$file"
	finds "$file is gone" "$file is missing"
	finds "$file is gone" "$file is missing" "$pool.0"
	fresh
done
# Without the data file, the values of the metadata tier read as before.
values() {
	for cont in $("$vos_dump" -j list "$dir/scm" "$pool" | jq -r '.response.containers[] | select(.destroyed | not).container'); do
		"$vos_dump" -j show --value "$dir/scm" "$pool" "$cont" | jq -c '.. | objects | select(.value_hex)'
	done
}
values >"$dir/all"
grep -qi nvme "$dir/all"
grep -vi nvme "$dir/all" >"$dir/small"
rm "$dir/scm/$pool.0.data"
values | diff -u "$dir/small" -
rm "$dir/scm/$pool".*
finds "the target is gone" "$pool.0.heap is missing"
finds "the target is gone" '"status": -1005' -j
rm "$dir/scm/engine.sb"
finds "there is no engine" "no target of a pool is here"
