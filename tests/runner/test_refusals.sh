#!/usr/bin/env bash
# test_refusals.sh STORM SCENES CRASH: arguments with which a test would check nothing, or something else, are errors.
set -euo pipefail
root=$(dirname "$0")/../..
refuses() { # refuses TEXT COMMAND...
	local said status=0
	said=$("${@:2}" 2>&1) || status=$?
	[[ $status = [12] && $said = *"$1"* ]] || { echo "${*:2}: status $status: $said"; exit 1; }
}
refuses 'use --seed N' "$1" 17
refuses 'only a series' "$1" --seed 17 --runs 2
refuses 'only --seed' "$1" --trace /dev/null
refuses 'must be a number' "$1" --seed 17x
refuses '1 or more' env SIM_RUNS=0 "$2"
refuses 'the scenarios are: mixed' "$3" nonesuch
refuses 'fails or prints nothing' "$root/docs/man/check.sh" /nonexistent "$root/docs/man/daos.1"
