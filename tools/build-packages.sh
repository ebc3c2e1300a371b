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

# dpkg-buildpackage writes beside the source directory, so it gets a copy. Unchanged files keep their times, and so their objects.
source=build/packages/source
mkdir -p $source
find build/packages $source -mindepth 1 -maxdepth 1 ! -path $source ! -path $source/build -prune -exec rm -rf {} +
cp -a debian docs examples include src tests meson.build meson_options.txt $source
(cd $source && dpkg-buildpackage --build=binary --no-sign --no-pre-clean)
echo "The packages:"
ls build/packages/*.deb
