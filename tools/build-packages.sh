#!/usr/bin/env bash
# Build the packages of this tree into build/packages. It needs root only to install what the build needs.
#
#   tools/build-packages.sh [--deb | --rpm | --archive] [--client]
#
#   --deb, --rpm   the format (default: --deb where dpkg is installed)
#   --archive      one archive for any Linux with glibc 2.34; build it on Debian 12
#   --client       omit daos-server, and do without its libraries
set -euo pipefail
die() { echo "ERROR: build-packages.sh: $1" >&2; exit 1; }
has() { command -v "$1" >/dev/null; }

format="" client=""
for word; do
	case $word in
	--deb | --rpm | --archive) [ -z "$format" ] || die "give only one of --deb, --rpm and --archive"; format=${word#--} ;;
	--client) client=yes ;;
	-h | --help) exec sed -n '2,8s/^# \{0,1\}//p' "$0" ;;
	*) die "unknown option '$word' (--help shows them)" ;;
	esac
done
if [ -z "$format" ]; then
	if has dpkg; then format=deb; else format=rpm; fi
fi
cd "$(dirname "$0")/.."
out=$PWD/build/packages
work=$out/$format
sources=(bench debian docs examples include rpm src tests tools meson.build meson_options.txt CHANGELOG.md LICENSE)

build_deb() {
	has dpkg || die "this system has no dpkg; try --rpm"
	# dpkg-buildpackage writes beside the source directory, so it gets a copy.
	cp -a "${sources[@]}" "$work"
	(cd "$work" && dpkg-buildpackage --build=binary --no-sign ${client:+--build-profiles=pkg.daos.noserver})
}

build_rpm() {
	local version options
	has rpmbuild || die "rpmbuild is not installed; it is in the package rpm-build"
	[[ $out != *[[:space:]%]* ]] || die "rpmbuild cannot work in '$out'; move the clone to a path without spaces or %"
	version=$(sed -n "s/^  version: '\(.*\)',/\1/p" meson.build)
	tar -czf "$work/daos-$version.tar.gz" --transform "s,^,daos-$version/,S" "${sources[@]}"
	sed "s/@VERSION@/$version/" rpm/daos.spec.in >"$work/daos.spec"
	options=(--define "_topdir $work" --define "_sourcedir $work" ${client:+--without server})
	! has dpkg || options+=(--nodeps) # rpm does not know what dpkg has installed
	if pkg-config --exists raft && ! rpm --quiet -q --whatprovides 'pkgconfig(raft)'; then options+=(--without packaged_raft); fi
	rpmbuild -ba "${options[@]}" "$work/daos.spec"
	mv "$work"/RPMS/*/*.rpm "$out"
}

build_archive() {
	meson setup "$work" --prefix=/opt/daos -Dtests=false -Dwerror=false
	meson install -C "$work" --quiet --destdir "$work/root"
	tools/check-linking.sh "$work/root"
	tools/archive/make.py "$work/root/opt/daos" "$out" >/dev/null
}

suffix=$format
if [ "$format" = archive ]; then
	suffix=tar.gz
	[ -z "$client" ] || die "the archive always has the server; leave out --client"
	has dpkg || die "build the archive on Debian 12, whose libraries it carries"
fi
! has dpkg || tools/install-packages.sh --packaging ${client:+--client}
CC=${CC:-$(tools/find-compiler.sh)}
export CC
rm -rf "$work" "$out"/*."$suffix"
mkdir -p "$work"
"build_$format"
echo "The packages:"
ls build/packages/*."$suffix"
