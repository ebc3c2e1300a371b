#!/usr/bin/env bash
# Every C file is formatted as .clang-format says. Prints the files that are not; `--fix [FILE...]` rewrites them.
# `--unreleased` omits the files that are the same as in the latest release, if the clone has that.
set -euo pipefail
cd "$(dirname "$0")/.."
mapfile -t files < <(git ls-files '*.c' '*.h')
[ ${#files[@]} -gt 0 ] || { echo "git names no files here"; exit 1; }
if [ "${1:-}" = --fix ]; then
	[ $# = 1 ] || files=("${@:2}")
	for file in "${files[@]}"; do [[ $file = *.[ch] ]] || { echo "check-format.sh: $file is not a C file" >&2; exit 2; }; done
	exec clang-format -i "${files[@]}"
fi
if [ "${1:-}" = --unreleased ] && release=$(tools/last-release.sh) && git diff --quiet "$release" -- .clang-format; then
	mapfile -t files < <(git diff --name-only --diff-filter=d "$release" -- '*.c' '*.h')
	[ ${#files[@]} -gt 0 ] || exit 0
fi
# many files a process: starting one takes longer than a file
said=$(printf '%s\0' "${files[@]}" | xargs -0 -n 50 -P "$(nproc)" clang-format --dry-run -Werror 2>&1) && exit 0
sed -n 's/^\([^ :]*\):[0-9]*:[0-9]*: error: .*/not formatted: \1/p' <<<"$said" | sort -u | grep . || echo "$said"
echo "tools/check-format.sh --fix rewrites them"
exit 1
