#!/usr/bin/env bash
# private_symbols.sh LIST: print the linker's version script for a library that exports the names in LIST.
# A name gets the version DAOS_PRIVATE unless a public header has it.
set -euo pipefail
here=$(dirname "$0")
find "$here/../../../include" -name '*.h' -exec cat {} + | grep -oE '\w+' | awk -v list="$1" '
	BEGIN { print "DAOS_PRIVATE {" }
	FILENAME != list { promised[$1] }
	FILENAME == list && !($1 in promised) { print "\t" $1 ";" }
	END { print "};" }' - "$1"
