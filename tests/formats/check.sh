#!/usr/bin/env bash
# Every stored sample is opened, verified, shown and used, and today's format versions have a sample.
#
#   check.sh FORMAT_SAMPLE VOS_DUMP     (the two programs)
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
format_sample=$1 vos_dump=$2
dir=$(mktemp -d "${TMPDIR:-/var/tmp}/formats.XXXXXX")
trap 'rm -rf "$dir"' EXIT
fail() {
	echo "tests/formats: $*" >&2
	exit 1
}

python3 "$here/headers.py" check
python3 "$here/headers.py" versions >"$dir/versions"
current=""
mapfile -t samples < <(printf '%s\n' "$here"/samples/* | sort -V)
[ -z "${DAOS_TEST_BRIEF:-}" ] || samples=("${samples[0]}" "${samples[@]: -3}") # the oldest and the newest three
for sample in "${samples[@]}"; do
	name=samples/${sample##*/}
	if cmp -s "$dir/versions" "$sample/versions.txt"; then current=$name; fi
	rm -rf "$dir/scm"
	mkdir "$dir/scm"
	tar -xJf "$sample/files.tar.xz" -C "$dir/scm"
	files=("$dir"/scm/*)
	before=$(cksum "${files[@]}")
	"$vos_dump" verify "$dir/scm" || fail "$name does not verify; every release must read what an earlier one stored"
	"$here/show.sh" "$vos_dump" "$dir/scm" >"$dir/shown"
	diff -u "$sample/dump.txt" "$dir/shown" || fail "$name reads differently; edit its dump.txt only if vos_dump's wording changed"
	cp "$here"/recovery/* "$dir/scm"
	truncate -s %4096 "$dir"/scm/backup* # as an engine pads its copy
	"$format_sample" check "$dir/scm" || fail "the engine cannot use $name; every release must read what an earlier one stored"
	[ "$(cksum "${files[@]}")" = "$before" ] || fail "reading $name changed its files"
done
mkdir "$dir/encrypted"
tar -xJf "$here/encrypted/files.tar.xz" -C "$dir/encrypted"
install -m 600 "$here/encrypted/master.txt" "$dir/key"
with_key() { "$real_dump" --key-file "$key" "$@"; }
export -f with_key
export real_dump=$vos_dump key=$dir/key
"$here/show.sh" with_key "$dir/encrypted" >"$dir/shown"
diff -u "$here/samples/1/dump.txt" <(sed 's/engine\.keys, //' "$dir/shown") || fail "encrypted/ does not read as samples/1 does"
[ -n "$current" ] || fail "no sample has today's format versions; run tests/formats/add_sample.sh BUILDDIR"
