#!/usr/bin/env bash
# Build the Debian packages of this tree into build/packages. It needs root only to install what the build needs.
set -euo pipefail
case ${1:-} in
"") ;;
-h | --help) exec sed -n '2s/^# //p' "$0" ;;
*) echo "ERROR: build-packages.sh takes no arguments" >&2; exit 1 ;;
esac
cd "$(dirname "$0")/.."
command -v dpkg >/dev/null || { echo "ERROR: this system has no dpkg; docs/install.md describes meson install" >&2; exit 1; }
tools/install-packages.sh --packaging

# dpkg-buildpackage writes beside the source directory, so it gets a copy.
source=build/packages/source
rm -rf build/packages
mkdir -p $source
cp -a debian docs examples include src tests meson.build meson_options.txt $source
(cd $source && dpkg-buildpackage --build=binary --no-sign)
echo "The packages:"
ls build/packages/*.deb
