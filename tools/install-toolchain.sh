#!/usr/bin/env bash
# Install GCC 16 and CMake 4.4 from conda-forge, for use with this system's headers and libraries. It needs micromamba or conda.
#
#   tools/install-toolchain.sh [PREFIX]
#
# The commands go to PREFIX/bin (default: /usr/local/bin), which must come before /usr/bin in PATH. All else goes to PREFIX/lib/daos-toolchain.
set -euo pipefail
die() { echo "ERROR: install-toolchain.sh: $1" >&2; exit 1; }
case $#,${1:-} in
1,-h | 1,--help) exec sed -n '2,6s/^# \{0,1\}//p' "$0" ;;
0, | 1,[!-]*) ;;
*) die "the only argument is a prefix (see --help)" ;;
esac
prefix=$(realpath -m -- "${1:-/usr/local}") folder=lib/daos-toolchain machine=$(uname -m)
installer=$(command -v micromamba || command -v conda) || die "it needs micromamba or conda; see https://conda-forge.org/download/"
for name in gcc cc g++ c++ cmake; do
	[[ ! -e $prefix/bin/$name && ! -L $prefix/bin/$name ]] || grep -qsF "/../$folder/" "$prefix/bin/$name" ||
		die "$prefix/bin/$name belongs to another installation; remove it, or choose another prefix"
done
mkdir -p "$prefix/bin" "$prefix/$folder" 2>/dev/null || die "cannot write to $prefix; run this as root, or choose another prefix"

create() { # create NAME PACKAGE...
	rm -rf "${prefix:?}/$folder/$1"
	"$installer" create --quiet --yes --prefix "$prefix/$folder/$1" --override-channels --channel conda-forge "${@:2}"
}
# shellcheck disable=SC2016
write_command() { # write_command NAME LINE...: a script that knows the folder as $top, wherever the prefix is moved
	printf '%s\n' '#!/bin/sh' 'top=${0%/*}/../'"$folder/" "${@:2}" >"$prefix/bin/$1"
	chmod 755 "$prefix/bin/$1"
}

# They are apart, so that the linker does not find CMake's libraries.
create gcc {gcc,gxx}_impl_linux-"${machine/x86_64/64}"=16
create cmake cmake=4.4
# This file makes every program look for its libraries in the environment. Only C++ and the sanitizers need those.
rm "$prefix/$folder"/gcc/lib/gcc/*/*/specs
# shellcheck disable=SC2016
{
	own_libraries='set -- "$@" -Wl,-rpath,"$(realpath "$top/gcc/lib")"'
	for name in gcc cc; do
		write_command $name 'case $* in *-fsanitize=*) '"$own_libraries ;; esac" 'exec "$top/gcc/bin/'"$machine"'-conda-linux-gnu-gcc" --sysroot=/ "$@"'
	done
	for name in g++ c++; do
		write_command $name "$own_libraries" 'exec "$top/gcc/bin/'"$machine"'-conda-linux-gnu-g++" --sysroot=/ "$@"'
	done
	write_command cmake 'exec "$top/cmake/bin/cmake" "$@"'
}
echo "GCC $("$prefix/bin/gcc" -dumpfullversion) and CMake are in $prefix/bin. Delete the build directories that another compiler has made."
