#!/usr/bin/env bash
# Print the command of GCC 16 or later. If this machine has none, install it in build/toolchain with micromamba or conda.
set -euo pipefail
tools=$(cd "$(dirname "$0")" && pwd)
own=${tools%/tools}/build/toolchain

# By default install-toolchain.sh uses /usr/local, which PATH may lack.
for gcc in gcc /usr/local/bin/gcc "$own/bin/gcc"; do
	version=$("$gcc" -dumpversion 2>/dev/null) || continue
	[ "${version%%.*}" -lt 16 ] || exec echo "$gcc"
done
if ! command -v micromamba conda >/dev/null; then
	echo "ERROR: the build needs GCC 16; install that, or install micromamba or conda (https://conda-forge.org/download/) and run this again" >&2
	exit 1
fi
echo "installing GCC 16 from conda-forge in $own" >&2
"$tools/install-toolchain.sh" "$own" >/dev/null
echo "$own/bin/gcc"
