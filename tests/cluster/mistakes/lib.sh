# shellcheck shell=bash disable=SC2154
# What the tests of this folder share, besides ../lib.sh.

refusal() { # refusal PATTERN COMMAND...: it fails, and says so
	not "${@:2}" 2>"$work/said"
	grep -- "$1" "$work/said" || { cat "$work/said" && return 1; }
}
history_is() { # history_is EXPRESSION OPTION...
	dmg -j system history "${@:2}" | jq -e ".response.changes | $1" || { dmg system history "${@:2}" | tail -n 20 && return 1; }
}
