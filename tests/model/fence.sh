#!/usr/bin/env bash
# usage: fence.sh FAILURES
# Check fence.pml with the product's rules, and check that it finds the fault of each weaker set of rules.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
command -v spin >/dev/null || { echo "skipped: spin is not installed"; exit 77; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cp "$here/fence.pml" .

expect() { # expect RULES FAILURES PATTERN
	spin -DRULES="$1" -DFAILURES="$2" -a fence.pml
	gcc -w -O1 -DSAFETY -DNOREDUCE -o pan pan.c
	./pan -n -m100000 -w22 >out || true
	if ! grep -qE "$3" out || grep -qE 'too small|out of memory' out; then
		cat out
		echo "model: the rules $1 do not give '$3'"
		exit 1
	fi
	echo "model: $1: as expected after $(awk '/states, stored/ { print $1 }' out) states"
}

expect PRESENT "$1" 'errors: 0'
for rules in TIMER SAME_MAP ENDED_IGNORED IDLE_UNCHECKED RETURN_IGNORED ANY_MEMBER; do
	expect "$rules" 2 'assertion violated.*used'
done
