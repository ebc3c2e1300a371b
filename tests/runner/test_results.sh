#!/usr/bin/env bash
# Tests of results.sh with a fake runner: counts, resuming, the time budget and an interrupt.
set -euo pipefail
trap 'echo "failed at line $LINENO"; cat said' ERR
library=$(realpath "$(dirname "$0")/results.sh") work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir build
echo first >state

# The file NAME.does says what a test does instead of passing.
cat >runner <<'END'
trap 'trap "" TERM; sleep 0.2; touch cleaned; exit 1' TERM
for name in one two three; do
	grep -qx $name "$2" && continue
	echo $name >>ran
	if [ -e $name.does ]; then . ./$name.does; else echo "ok $name (0 s)"; fi
done
END
check() { # check STATUS [DEADLINE]
	local status=0
	: >ran
	# shellcheck disable=SC2016
	bash -uc '. "$0"; deadline=$1; export top=$$
		source_state() { cat state; }
		open_journal journal
		command_for() { echo "again $1"; }
		results part bash runner --except "$(passed_in part)"
		summary' "$library" "${2:-}" >said || status=$?
	[ $status = "$1" ]
}
ended_with() { [[ $(tail -n 1 said) = "$1" && $(xargs <ran) = "$2" ]]; }

# shellcheck disable=SC2016
echo 'sleep 0.5; kill $top; while :; do sleep 0.1; done' >two.does
check 130
rm cleaned

echo 'while :; do sleep 0.1; done' >two.does
check 0 2
grep -q 'time was too short' said
grep -q '0 failed, 1 skipped' said

echo 'exit 3' >two.does
check 1
ended_with "1 passed, 1 failed, 0 skipped" two
grep -qx '  again part' said

echo 'echo "repeat this command"; echo "fail two (0 s)"' >two.does
check 1
ended_with "2 passed, 1 failed, 0 skipped" "two three"
grep -qx '  this command' said

rm two.does
check 0
ended_with "3 passed, 0 failed, 0 skipped" two
grep -A 1 'failed in an earlier run' said | grep 'part: two'
check 0
ended_with "3 passed, 0 failed, 0 skipped" ""

# An edit during a run voids its results, also if the edit is undone later.
echo second >state
echo 'echo edited >state; echo "ok two (0 s)"' >two.does
check 0
echo second >state
check 0
ended_with "3 passed, 0 failed, 0 skipped" "one two three"

# The summary groups what was skipped by the reason.
echo third >state
# shellcheck disable=SC2016
echo 'echo "skip $name (no such device (yet))"' | tee one.does >three.does
rm two.does
check 0
grep -A 1 -xF '  no such device (yet) (2):' said | grep -qx '    one three'

# The end of the time is no failure of a step, whatever status its command then has.
echo 'trap "exit 2" TERM; for _ in {1..100}; do sleep 0.1; done' >builder
# shellcheck disable=SC2016
bash -uc '. "$0"; deadline=2; step part bash builder; summary' "$library" >said
