#!/usr/bin/env bash
# archive.sh FILE [glibc-2.34] [debian13]: an ordinary user unpacks the archive in these roots (default: both), and runs a job on a local system.
# It needs root, and a network for its first run. The first root comes from conda-forge, and is skipped without micromamba.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
top=${here%/tests/install}
. "$here/roots.sh"
if [ ! -f "${1:-}" ] || [ "$EUID" != 0 ]; then exec sed -n '2,3s/^# //p' "$0"; fi
archive=$(realpath "$1")
shift
[ $# -gt 0 ] || set -- glibc-2.34 debian13
umask 022

# The root has the C library, the libraries that the archive takes from the host, and a shell with its tools.
make_glibc-2.34() {
	local tools=$roots/conda-tools host=$roots/conda-host oldest
	mapfile -t oldest < <(grep -E '^(expat|gmp|gnutls|libcurl|libuuid|openssl)' "$top/tools/packages-oldest.txt")
	[ -d "$host" ] || micromamba create -q -y -p "$host" -c conda-forge "${oldest[@]}"
	[ -d "$tools" ] || micromamba create -q -y -p "$tools" -c conda-forge -f "$top/tools/packages-archive.txt"
	mkdir -p "$root"/{usr/{bin,lib64},etc,proc,sys,dev,run,tools} && mkdir -m 1777 "$root/tmp"
	cp -a "$tools"/*-conda-linux-gnu/sysroot/{lib64/*.so*,usr/lib64/gconv} "$host"/lib/*.so* "$root/usr/lib64"
	cp -a "$tools"/{bin,sbin,lib} "$root/tools"
	ln -s usr/{bin,lib64} "$root"
	ln -srf "$root"/tools/{sbin,bin}/* "$root/usr/bin"
	cp "$tools"/*-conda-linux-gnu/sysroot/usr/bin/{getconf,getent,iconv} "$root/usr/bin"
	ln -sf bash "$root/usr/bin/sh"
	chmod 4755 "$root/usr/bin/fusermount3"
	echo root:x:0:0::/:/bin/sh >"$root/etc/passwd"
	echo root:x:0: >"$root/etc/group"
	echo 127.0.0.1 localhost >"$root/etc/hosts"
	"$root/usr/lib64/ld-linux-x86-64.so.2" --version | grep 'version 2.34'
}

make_debian13() {
	bootstrap trixie
	cp -a "$roots/trixie" "$root"
	cp /etc/resolv.conf /etc/hosts "$root/etc"
	enter online sh -ec 'apt-get update -qq; apt-get install -y -qq --no-install-recommends fuse3 libcurl4t64 libexpat1 libgnutls30t64 procps' \
		>/dev/null
}

job() { # runs inside, as the user; it is examples/job.sh without MPI
	local daos=$HOME/elsewhere
	"$daos/bin/daos-local" start --size 1GiB 2>&1 | tee "$HOME/said"
	eval "$("$daos/bin/daos-local" env)"
	export PATH=$daos/bin:$PATH
	daos container create --type=POSIX --properties=rd_fac:1 tank job 2>>"$HOME/said"
	launch-dfuse.sh tank:job --enable-wb-cache --hard
	seq 1000000 | D_IL_REPORT=1 LD_PRELOAD=$daos/lib64/libpil4dfs.so dd of=/tmp/tank/job/out bs=1M iflag=fullblock 2>"$HOME/report"
	grep -E '^\[write +\] +7$' "$HOME/report"
	seq 1000000 | cmp - /tmp/tank/job/out
	clean-dfuse.sh tank:job
	daos-local remove
	if grep 'no version information' "$HOME/said"; then return 1; fi
}

# A program that is linked with libdaos finds no symbol of a library that the archive carries.
is_hidden() {
	python3 - "$1/lib64/libdfs.so" <<-'END'
		import ctypes, sys
		ctypes.CDLL(sys.argv[1], ctypes.RTLD_GLOBAL)
		found = [name for name in ("daos_init", "crc32_iscsi", "io_uring_submit", "protobuf_c_version", "yaml_parser_parse")
		         if hasattr(ctypes.CDLL(None), name)]
		assert found == ["daos_init"], found
	END
}

root=$roots/archive.$$
trap 'rm -rf --one-file-system "$root"' EXIT
for kind; do
	declare -F "make_$kind" >/dev/null || { echo "ERROR: archive.sh: no root is called '$kind'" >&2 && exit 2; }
	rm -rf --one-file-system "$root"
	[ "$kind" != glibc-2.34 ] || command -v micromamba >/dev/null || { echo "skip $kind: micromamba is not installed" && continue; }
	"make_$kind"
	mkdir -p "$root/home/user/elsewhere"
	tar -xf "$archive" -C "$root/home/user/elsewhere" --strip-components=1
	is_hidden "$root/home/user/elsewhere"
	echo user:x:1000:1000::/home/user:/bin/bash >>"$root/etc/passwd"
	echo user:x:1000: >>"$root/etc/group"
	chown -R 1000:1000 "$root/home/user"
	ln -sf ../proc/self/mounts "$root/etc/mtab"
	enter offline /usr/bin/env -i HOME=/home/user PATH=/usr/bin:/usr/sbin chroot --userspec=1000:1000 / \
		bash -euo pipefail -c "$(declare -f job); job"
	echo "ok $kind"
done
