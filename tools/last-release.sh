#!/usr/bin/env bash
# Print the commit of the last release before HEAD, which has the subject "release: X.Y.Z". Its files have passed lint and the
# format check, because ./check.sh --full precedes a release. The exit status is 1 if this clone lacks such a commit.
cd "$(dirname "$0")/.." || exit
git log -1 --format=%H -E --grep='^release: [0-9]+\.[0-9]+\.[0-9]+$' 'HEAD^@' -- 2>/dev/null | grep .
