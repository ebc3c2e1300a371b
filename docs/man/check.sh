#!/usr/bin/env bash
# check.sh [--write] TOOL PAGE: every command and every option that TOOL --help names stands in its manual page.
# A page's section OPTIONS OF THE COMMANDS must be what the help says, and --write makes it so.
set -uo pipefail
write=false
[ "$1" != --write ] || { write=true; shift; }
tool=$1 name=$(basename "$2") rc=0 heading='.SH OPTIONS OF THE COMMANDS' section=""
page=$(sed 's/\\-/-/g; s/\\f[BIRP]//g' "$2")
has() { grep -qE -- "(^|[^[:alnum:]_-])$1($|[^[:alnum:]_-])" <<<"$page" || { echo "$name lacks $1"; rc=1; }; }
options_in() { sed -nE 's/^ +(-[a-zA-Z],?)? *(--[a-z0-9_-]+).*/\2/p' | grep -vx -e --help; }
walk() { # walk COMMAND...: what stands below it
	local c help own below
	if ! help=$("$tool" "$@" --help) || [ -z "$help" ]; then
		echo "$tool $* --help fails or prints nothing"
		rc=1
	fi
	own=$(sed -n '/^Command Options:/,/^$/ { /^ /p }' <<<"$help")
	[ -z "$own" ] || section+=$'\n'".SS $*"$'\n'$(sed -E 's/\\/\\e/g; s/^ +((-., )?--[^ ]+) +(.*)/.TP\n.B \1\n\\\&\3/; s/-/\\-/g' <<<"$own")
	if [[ $page != *"$heading"* ]]; then for c in $(options_in <<<"$own"); do has "$c"; done; fi
	below=$(sed -nE '/^(Available commands|Commands [^:]*):/,/^$/ s/^  ([a-z][a-z-]*) .*/\1/p' <<<"$help")
	for c in $below; do
		has "$c"
		walk "$@" "$c"
	done
}
for o in $("$tool" --help | options_in); do has "$o"; done
walk
[[ $page = *"$heading"* ]] || exit $rc
wanted=$(SECTION=$heading$section awk -v heading="$heading" '/^\.SH / { skips = $0 == heading; if (skips) print ENVIRON["SECTION"] } !skips' "$2")
if $write; then
	echo "$wanted" >"$2"
elif ! diff "$2" - <<<"$wanted"; then
	echo "$name differs from the help; run docs/man/check.sh --write out/bin/${tool##*/} docs/man/$name"
	rc=1
fi
exit $rc
