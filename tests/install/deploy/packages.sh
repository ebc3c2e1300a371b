# shellcheck shell=bash disable=SC2154
# Debian packages for the test, made without compiling.

package_installation() { # package_installation PREFIX DIR: runs debian/rules on a copy of an installation
	mkdir -p "$2/source"
	cp -a "$top"/{debian,tools,CHANGELOG.md} "$2/source"
	cp -a "$1" "$2/source/usr"
	rm -f "$2/source/usr/lib"
	grep -rlIZF "$1" "$2/source/usr" | xargs -0 sed -i "s|$1|/usr|g"
	sed -i -e 's|^\tmeson install.*|\tmkdir -p debian/daos-client; mv usr debian/daos-client|' -e '/^\tmeson /{:a;/\\$/{N;ba};d}' "$2/source/debian/rules"
	(cd "$2/source" && DEB_BUILD_OPTIONS=nostrip DPKG_DEB_COMPRESSOR_TYPE=gzip DPKG_DEB_COMPRESSOR_LEVEL=1 \
		DH_OPTIONS='-Ndaos-s3 -Ndaos-examples -Npython3-daos' debian/rules binary)
	rm -rf "$2/source"
}

repackage() { # repackage FROM TO SUFFIX: the same programs, with a suffix on their version
	local file version
	mkdir "$2"
	for file in "$1"/daos-{client,server}_*.deb; do
		version=$(dpkg-deb --field "$file" Version)
		dpkg-deb --raw-extract "$file" "$2/tree"
		sed -i -e "/^Version:/s/\$/$3/" -e "s/(= $version)/(= $version$3)/" "$2/tree/DEBIAN/control"
		dpkg-deb -Zgzip -z1 --build "$2/tree" "$2"
		rm -r "$2/tree"
	done
}

dependencies_of() { # dependencies_of DIR: prints the packages of Debian that ours need
	local file
	for file in "$1"/daos-{client,server,deploy}_*.deb; do dpkg-deb --field "$file" Depends; done |
		tr , '\n' | awk '$1 !~ /^daos/ { print $1 }' | LC_ALL=C sort -u
}
