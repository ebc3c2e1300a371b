#!/usr/bin/env bash
# Add a sample of today's formats, after the version in a format header was raised. The earlier samples stay.
#
#   tests/formats/add_sample.sh [--extended] BUILDDIR     (--extended: a version has gained a structure)
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
extended=false
if [ "${1:-}" = --extended ]; then
	extended=true
	shift
fi
if [ $# -ne 1 ] || [ ! -d "$1" ]; then
	sed -n '2,4s/^# \{0,1\}//p' "$0" >&2
	exit 2
fi
build=$1
python3 "$here/headers.py" update
versions=$(python3 "$here/headers.py" versions)
for ((n = 1; ; n++)); do
	[ -d "$here/samples/$n" ] || break
	if ! $extended && [ "$versions" = "$(cat "$here/samples/$n/versions.txt")" ]; then
		echo "samples/$n has today's format versions already, and a sample is never replaced" >&2
		exit 1
	fi
done
"$here/../../tools/build.py" "$build" tests/formats/format_sample src/server/vos_dump/vos_dump >/dev/null
dir=$(mktemp -d "${TMPDIR:-/var/tmp}/formats.XXXXXX")
trap 'rm -rf "$dir"' EXIT
mkdir "$dir/scm" "$dir/sample"
"$build/tests/formats/format_sample" make "$dir/scm"
"$build/src/server/vos_dump/vos_dump" verify "$dir/scm"
tar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner -C "$dir/scm" -cf - . | xz -9e >"$dir/sample/files.tar.xz"
"$here/show.sh" "$build/src/server/vos_dump/vos_dump" "$dir/scm" >"$dir/sample/dump.txt"
echo "$versions" >"$dir/sample/versions.txt"
mv "$dir/sample" "$here/samples/$n"
echo "added samples/$n; compare its dump.txt with that of samples/$((n - 1)) before you commit"
