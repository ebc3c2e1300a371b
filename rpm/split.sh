#!/usr/bin/env bash
# split.sh ROOT: add what ties the staged installation to an RPM system, and write the lists PART.files for the spec.
set -euo pipefail
root=$1
(
	cd "$root"
	mkdir -p etc/daos etc/logrotate.d usr/lib/systemd/system
	cp usr/share/daos/config/* etc/daos
	mv usr/share/daos/systemd/* usr/lib/systemd/system
	mv usr/share/daos/logrotate/* etc/logrotate.d
	mv usr/share/daos/sysctl usr/lib/sysctl.d
	find . -type d -empty -delete
)

rm -f ./*.files
tools/package-contents.sh "$root" | while read -r part path; do
	{
		case $path in
		/etc/*) echo "%config(noreplace) $path" ;;
		/usr/share/man/*) echo "$path*" ;; # rpmbuild compresses it
		*/site-packages/*) echo "${path%/site-packages/*}/site-packages/pydaos*" && continue ;; # and may add byte code
		*) echo "$path" ;;
		esac
		# A package owns the directories that no base system has.
		while path=${path%/*} && [[ $path =~ /(daos|cart|gurt|modulefiles) ]]; do echo "%dir $path"; done
	} >>"$part.files"
done
for list in ./*.files; do sort -u -o "$list" "$list"; done
