#!/usr/bin/env bash
# check.sh TOOL PAGE: every command and every global option that TOOL --help names stands in its manual page.
set -uo pipefail
tool=$1 name=$(basename "$2") rc=0
page=$(sed 's/\\-/-/g; s/\\f[BIRP]//g' "$2")
has() { grep -qE -- "(^|[^[:alnum:]_-])$1($|[^[:alnum:]_-])" <<<"$page" || { echo "$name lacks $1"; rc=1; }; }
walk() { # walk COMMAND...: what stands below it
	local c help
	help=$("$tool" "$@" --help) && [ -n "$help" ] || { echo "$tool $* --help fails or prints nothing"; rc=1; }
	for c in $(sed -n '/^Available commands:/,$ s/^  \([a-z][a-z-]*\) .*/\1/p' <<<"$help"); do
		has "$c"
		walk "$@" "$c"
	done
}
for o in $("$tool" --help | sed -nE 's/^ +(-[a-zA-Z],?)? *(--[a-z_-]+).*/\2/p'); do
	[ "$o" = --help ] || has "$o"
done
walk
exit $rc
