#!/usr/bin/env bash
# check-linking.sh DIR: the programs and libraries below DIR must need nothing from the compiler's own folders, which users do not have.
set -euo pipefail
[ -d "${1:-}" ] || { echo "usage: check-linking.sh DIR" >&2; exit 2; }
find "$1" -type f | while IFS= read -r file; do
	{ LC_ALL=C readelf --dynamic "$file" 2>/dev/null || true; } | awk -F '[][]' -v file="$file" '
		/\(NEEDED\)/ && $2 ~ /\/|^lib(atomic|gcc_s|stdc\+\+)\./ { print file " needs " $2 }
		/\(R(UN)?PATH\)/ { for (i = split($2, dirs, ":"); i > 0; i--) if (dirs[i] !~ /^\$ORIGIN/) print file " searches " dirs[i] }'
done | awk 'NR == 1 { print "ERROR: " $0 "; build with a compiler of the distribution, or that of tools/install-toolchain.sh" } END { exit NR > 0 }' >&2
