# shellcheck shell=bash
# Bash completion for the DAOS commands. It takes the subcommands and options from their --help, so it has no list of its own.
# Other arguments complete as file names.

# Print "NAME ALIAS..." for each subcommand in the help text on standard input.
_daos_subcommands() {
	sed -nE -e 's/^  daos-local ([a-z]+).*/\1/p' \
		-e '/^(Available commands|Commands [^:]*):/,/^$/ { s/^  ([a-z][a-z0-9-]*) .*\(aliases: (.*)\)$/\1 \2/p; s/^  ([a-z][a-z0-9-]*) .*/\1/p; }' | tr -d ,
}

_daos_complete() {
	local current=$2 previous=$3 word help words
	local -a command=("$1")
	COMPREPLY=()
	[[ $current != = && $previous != = ]] || return 0
	help=$("${command[@]}" --help 2>/dev/null)
	# Only words that the help lists as subcommands are passed on.
	for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
		_daos_subcommands <<<"$help" | tr ' ' '\n' | grep -qxF -- "$word" || continue
		command+=("$word")
		help=$("${command[@]}" --help 2>/dev/null)
	done
	if [[ $current = -* ]]; then
		words=$(sed -nE 's/^ +(-[[:alnum:]],? )?(--[[:alnum:]_-]+).*/\2/p' <<<"$help")
	elif [[ ${1##*/} != daos-local || ${#command[@]} = 1 ]]; then # its help is the same for all subcommands
		words=$(_daos_subcommands <<<"$help" | cut -d ' ' -f 1)
	fi
	mapfile -t COMPREPLY < <(compgen -W "$words" -- "$current")
}

complete -o default -F _daos_complete daos dmg daos_server daos_agent daos_s3 dfuse daos-deploy daos-local self_test
