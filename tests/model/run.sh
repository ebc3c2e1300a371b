#!/usr/bin/env bash
# usage: run.sh CRASHES WRITES
# Check resync.pml with the product's rules, and check that it finds the fault of each weaker set of rules.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
command -v spin >/dev/null || { echo "skipped: spin is not installed"; exit 77; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cp "$here/resync.pml" .
spin -o2 -a resync.pml
gcc -Og -w -DSAFETY -DNOREDUCE -I"$here/../../src" -o pan pan.c
export CRASHES=$1 WRITES=$2 WIPES=1

expect() { # expect RULES NAME PATTERN
	RULES=$1 ./pan -n -w22 >out || true
	if ! grep -qE "$3" out || grep -qE 'too small|out of memory' out; then
		cat out
		echo "model: the $2 rules do not give '$3'"
		exit 1
	fi
	echo "model: $2: as expected after $(awk '/states, stored/ { print $1 }' out) states"
}

expect 0 present 'errors: 0'
CRASHES=$((CRASHES - 1)) WIPES=0 expect 7 slow 'errors: 0'
export CRASHES=2 WRITES=1
expect 6 silent-loss 'assertion violated.*stale'
export WIPES=0
WRITES=0 expect 1 bounded 'assertion violated.*dead'
WRITES=0 expect 2 unconfirmed 'assertion violated.*members.*dead'
expect 3 trusting 'assertion violated.*stale'
expect 4 whole-targets 'assertion violated.*away'
expect 5 hasty-move 'assertion violated.*copy_lags'
expect 8 slow-whole 'assertion violated.*members.*dead'
