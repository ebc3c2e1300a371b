#!/usr/bin/env bash
# build-commit.sh [--unoptimized] COMMIT: builds a commit of this repository under build/versus, once, and prints its prefix.
# An unoptimized build is ready much sooner. The exit status is 77 if this clone lacks the commit.
set -euo pipefail
cd "$(dirname "$0")/.."
builder=$PWD/tools/build.py suffix="" options=(--buildtype=release)
if [ "${1:-}" = --unoptimized ]; then
	suffix=-O0 options=(-Doptimization=0 -Ddebug=false)
	shift
fi
name=$(git rev-parse --quiet --verify --short=12 "${1:?usage: build-commit.sh [--unoptimized] COMMIT}^{commit}") ||
	{ echo "build-commit.sh: this clone has no commit $1" >&2; exit 77; }
mkdir -p build/versus
top=$(realpath build/versus)/$name$suffix
exec 9>"$top.lock" # another caller may be building the same commit
flock 9
if [ ! -e "$top/installed" ]; then
	echo "building $1 in $top" >&2
	rm -rf "$top"
	mkdir -p "$top/source"
	git archive "$name" | tar -x -C "$top/source"
	cd "$top"
	trap '[ -e installed ] || tail -n 20 log >&2' EXIT
	! grep -qs "^option(.quick." source/meson_options.txt || options+=(-Dquick=enabled) # like the build that it is compared with
	# The compiler may be newer than the commit, and its linker may have other defaults (see meson.build).
	LDFLAGS="-Wl,--enable-new-dtags ${LDFLAGS:-}" meson setup build source --prefix="$top/out" -Dwerror=false "${options[@]}" >log 2>&1
	"$builder" --install build >>log 2>&1
	touch installed
fi
echo "$top/out"
