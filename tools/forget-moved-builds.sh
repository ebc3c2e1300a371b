#!/usr/bin/env bash
# Delete the build directories that were configured before this clone was moved or copied. They would build and install the original.
cd "$(dirname "$0")/.." || exit 1
for info in build/*/meson-info/meson-info.json; do
	[ -f "$info" ] || continue
	build=${info%/meson-info/*}
	was=$(python3 -c 'import json, sys; print(json.load(open(sys.argv[1]))["directories"]["build"])' "$info" 2>/dev/null) || continue
	[[ ! $was -ef $build ]] || continue
	echo "$build was configured in $was, so it is made anew"
	rm -rf -- "$build" "$build.stamp"
done
