#!/usr/bin/env bash
# build-commit.sh COMMIT: builds a commit of this repository under build/versus, once, and prints the prefix that it is installed in.
# The exit status is 77 if this clone lacks the commit.
set -euo pipefail
cd "$(dirname "$0")/.."
name=$(git rev-parse --quiet --verify --short=12 "${1:?usage: build-commit.sh COMMIT}^{commit}") ||
	{ echo "build-commit.sh: this clone has no commit $1" >&2; exit 77; }
mkdir -p build/versus
top=$(realpath build/versus)/$name
if [ ! -e "$top/installed" ]; then
	echo "building $1 in $top" >&2
	rm -rf "$top"
	mkdir -p "$top/source"
	git archive "$name" | tar -x -C "$top/source"
	cd "$top"
	trap '[ -e installed ] || tail -n 20 log >&2' EXIT
	meson setup build source --prefix="$top/out" --buildtype=release >log 2>&1
	meson introspect build --targets | jq -r --arg dir "$top/build/" '.[] | select(.installed).filename[] | ltrimstr($dir)' |
		xargs ninja -C build >>log 2>&1
	meson install -C build --no-rebuild --quiet >>log 2>&1
	touch installed
fi
echo "$top/out"
