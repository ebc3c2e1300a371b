#!/usr/bin/env bash
# test_sources.sh SOURCE BUILD: the packages are built from a copy of some folders, which must hold all that meson reads or installs.
set -euo pipefail
copied=$(sed -n 's/^sources=(\(.*\))$/\1/p' "$1/tools/build-packages.sh" | xargs -n 1)
used=$(jq -r --arg source "$1/" --arg build "$2/" '
	.. | (strings, (objects | keys[])) | select(startswith($source) and (. + "/" | startswith($build) | not)) | ltrimstr($source)' \
	"$2"/meson-info/intro-{targets,buildsystem_files,install_plan}.json | cut -d / -f 1 | sort -u)
grep -qx src <<<"$used"
for name in $used; do
	case $name in build | out) continue ;; esac # the prefixes of the builds
	grep -qxF "$name" <<<"$copied" || { echo "tools/build-packages.sh does not copy '$name'; add it to its sources" >&2; exit 1; }
done
