#!/usr/bin/env bash
# build-oldest.sh ENVIRONMENT PREFIX: build the client with an environment of tools/packages-oldest.txt, and install it.
set -euo pipefail
old=$1 prefix=$2
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$root/build/oldest

# Only protobuf-c comes from this system, because conda-forge has no older one.
mkdir -p "$build/system"
ln -sfn /usr/include/protobuf-c "$(gcc -print-file-name=libprotobuf-c.so)"{,.1} "$build/system"
printf '%s\n' "Name: protobuf-c" "Description: protobuf-c" "Version: $(pkg-config --modversion libprotobuf-c)" \
	"Cflags: -I$build/system" "Libs: $build/system/libprotobuf-c.so" >"$build/system/libprotobuf-c.pc"
# Some of these name private dependencies that the environment lacks.
for file in "$old"/lib/pkgconfig/*.pc; do sed '/\.private:/d' "$file" >"$build/system/${file##*/}"; done

export PATH=$old/bin:$PATH CPATH=$old/include PKG_CONFIG_LIBDIR=$build/system
# After "meson configure", the oldest ninja may miss the change of the prefix, because it compares whole seconds.
again=()
[ ! -f "$build/build.ninja" ] || again=(--reconfigure)
CC="ccache gcc --sysroot=$old/$(uname -m)-conda-linux-gnu/sysroot" LDFLAGS="-L$old/lib -Wl,-rpath,$old/lib -Wl,-rpath-link,$old/lib:$build/system" \
	meson setup "${again[@]}" "$build" "$root" --prefix="$prefix" -Dserver=false -Dtests=false -Dwerror=false -Dlibfabric=enabled -Dverbs=disabled -Doptimization=0
ninja -C "$build" -j "$(nproc)" -k 0
meson install -C "$build" --quiet
