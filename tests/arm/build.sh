#!/usr/bin/env bash
# build.sh TEST...: cross-build the product and these unit tests in build/arm, and install the product in build/arm/out.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=${here%/tests/arm}
build=$root/build/arm sysroot=$root/build/arm-sysroot compiler=$root/build/arm-compiler

# apt works with lists of its own here, so this system gets no second architecture.
make_sysroot() {
	local state=$sysroot.apt package link apt libraries
	mapfile -t libraries < <(grep -e '-dev$' "$root/tools/packages.txt" | grep -vx python3-dev; echo libcmocka-dev)
	[ "$(cat "$sysroot/contents" 2>/dev/null)" != "${libraries[*]}" ] || return 0
	rm -rf "$sysroot" "$state"
	mkdir -p "$state"/{lists,archives}/partial
	touch "$state/status"
	apt=(apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o Dir::State="$state" -o Dir::Cache="$state"
		-o Dir::State::status="$state/status")
	"${apt[@]}" update
	"${apt[@]}" install --download-only --no-install-recommends "${libraries[@]}"
	for package in "$state"/archives/*.deb; do dpkg --extract "$package" "$sysroot"; done
	find "$sysroot" -lname '/*' | while read -r link; do ln -sfn "$sysroot$(readlink "$link")" "$link"; done
	[ -e "$sysroot/lib" ] || ln -s usr/lib "$sysroot/lib"
	# QEMU looks there first for every path that a program opens.
	find "$sysroot" -mindepth 1 -maxdepth 1 -not -name lib -not -name usr -exec rm -r {} +
	rm -r "$state"
	echo "${libraries[*]}" >"$sysroot/contents"
}

make_compiler() { # Debian's cross compiler is too old
	[ ! -e "$compiler/installed" ] || return 0
	rm -rf "$compiler" "$build"
	micromamba create -q -y -p "$compiler" --override-channels -c conda-forge gcc_impl_linux-aarch64=16 ||
		{ echo "conda-forge's GCC 16 for aarch64 cannot be installed"; exit 77; }
	rm -f "$compiler"/lib/gcc/*/*/specs # it adds the environment to every program's search path
	touch "$compiler/installed"
}

configure() {
	local arch=aarch64-linux-gnu # the compiler does not know these folders of Debian
	mkdir -p "$build"
	cat >"$build/cross.ini" <<-EOF
		[binaries]
		c = ['ccache', '$compiler/bin/aarch64-conda-linux-gnu-gcc', '--sysroot=$sysroot', '-idirafter', '$sysroot/usr/include/$arch',
		  '-B$sysroot/usr/lib/$arch', '-Wl,-rpath-link,$sysroot/usr/lib/$arch:$sysroot/lib/$arch']
		ar = '$compiler/bin/aarch64-conda-linux-gnu-ar'
		pkgconfig = 'pkg-config'
		exe_wrapper = ['qemu-aarch64-static', '-L', '$sysroot']
		[properties]
		sys_root = '$sysroot'
		pkg_config_libdir = '$sysroot/usr/lib/$arch/pkgconfig'
		[host_machine]
		system = 'linux'
		cpu_family = 'aarch64'
		cpu = 'aarch64'
		endian = 'little'
	EOF
	meson setup "$build" "$root" --cross-file "$build/cross.ini" --prefix="$build/out" -Dpython=false -Doptimization=0 \
		-Dc_args='-g0 -mbranch-protection=standard -mno-outline-atomics'
}

"$root/tools/install-packages.sh" --arm
make_sysroot
make_compiler
[ -f "$build/build.ninja" ] || configure
"$root/tools/build.py" --install "$build" tests/arm/libpwritev2.so
"$root/tests/runner/run.py" --build "$build" --build-only "$@"
