# shellcheck shell=bash disable=SC2154
# Debian packages for the test, made without compiling.

package_installation() { # package_installation PREFIX DIR [COMMIT]: runs debian/rules on a copy of an installation
	mkdir -p "$2/source"
	if [ -n "${3:-}" ]; then
		git -C "$top" archive "$3" debian tools CHANGELOG.md | tar -x -C "$2/source"
	else
		cp -a "$top"/{debian,tools,CHANGELOG.md} "$2/source"
	fi
	cp -a "$1" "$2/source/usr"
	rm -f "$2/source/usr/lib"
	grep -rlIZF "$1" "$2/source/usr" | xargs -0 sed -i "s|$1|/usr|g"
	sed -i -e 's|^\tmeson install.*|\tmkdir -p debian/daos-client; mv usr debian/daos-client|' -e '/^\tmeson /{:a;/\\$/{N;ba};d}' "$2/source/debian/rules"
	(cd "$2/source" && DEB_BUILD_OPTIONS=nostrip DPKG_DEB_COMPRESSOR_TYPE=gzip DPKG_DEB_COMPRESSOR_LEVEL=1 \
		DH_OPTIONS="${DH_OPTIONS:--Npython3-daos}" debian/rules binary)
	rm -rf "$2/source"
}

dependencies_of() { # dependencies_of DIR: prints the packages of Debian that ours need
	local file
	for file in "$1"/daos-{client,server,deploy,dev,examples}_*.deb; do dpkg-deb --field "$file" Depends; done |
		tr , '\n' | awk '$1 !~ /^daos/ { print $1 }' | LC_ALL=C sort -u
}
