#!/usr/bin/env bash
# Divide the installation in debian/daos-client among the packages, and add what ties it to a Debian system.
set -euo pipefail
cd debian/daos-client

write() { # write FILE LINE
	mkdir -p "${1%/*}"
	echo "$2" >"$1"
}

mkdir -p etc/daos etc/logrotate.d lib/systemd/system usr/lib usr/share/modules/modulefiles
cp usr/share/daos/config/* etc/daos
mv usr/share/daos/systemd/* lib/systemd/system
mv usr/share/daos/logrotate/* etc/logrotate.d
mv usr/share/daos/sysctl usr/lib/sysctl.d
ln -s ../../modulefiles/daos ../../modulefiles/daos_perf usr/share/modules/modulefiles
# Job scripts name the libraries in /usr/lib64, where Debian's loader and Python do not look.
write etc/ld.so.conf.d/daos.conf /usr/lib64
write usr/lib/python3/dist-packages/pydaos.pth "/$(echo usr/lib64/python3*/site-packages)"

declare -A packages=([python]=python3-daos)
../../tools/package-contents.sh . | while read -r part path; do
	[ "$part" != client ] || continue
	destination=../${packages[$part]:-daos-$part}$path
	mkdir -p "${destination%/*}"
	mv ".$path" "$destination"
done
find . -type d -empty -delete
