#!/usr/bin/env bash
# Divide the installation in debian/daos-client among the packages, and add what ties it to a Debian system.
set -euo pipefail
cd debian/daos-client

move() { # move PACKAGE PATH...
	mkdir -p "../$1"
	cp -a --parents "${@:2}" "../$1"
	rm -r "${@:2}"
}
write() { # write FILE LINE
	mkdir -p "${1%/*}"
	echo "$2" >"$1"
}

mkdir -p etc/daos etc/logrotate.d lib/systemd/system usr/share/modules/modulefiles
cp usr/share/daos/config/* etc/daos
mv usr/share/daos/systemd/* lib/systemd/system
mv usr/share/daos/logrotate/* etc/logrotate.d
ln -s ../../modulefiles/daos ../../modulefiles/daos_perf usr/share/modules/modulefiles
# Job scripts name the libraries in /usr/lib64, where Debian's loader and Python do not look.
write etc/ld.so.conf.d/daos.conf /usr/lib64
write usr/lib/python3/dist-packages/pydaos.pth "/$(echo usr/lib64/python3*/site-packages)"

move python3-daos usr/lib64/python3* usr/lib/python3
move daos-examples usr/share/daos/examples
move daos-dev usr/include usr/share/pkgconfig # not the links *.so: the interception libraries load libdfs.so
# The server's programs, with their manual pages, completions, configuration and unit.
mapfile -t server < <(find . ! -type d -regextype posix-extended \
	-regex '.*/(daos_server|daos_engine|vos_dump|daos-local|local-trial)(\.[^/]*)?')
move daos-server "${server[@]}" usr/share/daos/monitoring
mapfile -t gateway < <(find . ! -type d -regextype posix-extended -regex '.*/daos_s3(\.[^/]*)?')
move daos-s3 "${gateway[@]}"
find . -type d -empty -delete
