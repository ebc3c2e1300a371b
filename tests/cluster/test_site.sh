# shellcheck shell=bash
# The installed shell completion and pkg-config files.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests completion pkg_config

setup() { :; }

offers() { # offers 'EXPECTED WORDS' WORD...: what Tab offers for the last word
	local got
	# shellcheck disable=SC2016
	got=$(bash -c '. "$0/share/bash-completion/completions/$1"
		COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
		_daos_complete "$1" "${COMP_WORDS[-1]}" "${COMP_WORDS[-2]}"
		echo "${COMPREPLY[*]}"' "$prefix" "${@:2}")
	[ "$got" = "$1" ] || { echo "${*:2}: got '$got', expected '$1'"; return 1; }
}

completion() {
	offers container daos cont
	offers "create create-snap" daos cont crea
	offers --type daos -j container create tank --ty
	offers create dmg -o file.yml pool crea
	offers "" dmg pool create ""
	offers --auto-format daos_server start --auto
	offers dump-attachinfo daos_agent dump-a
	offers --mountpoint dfuse --mountp
	offers "start stop status" daos-local st
	offers "" daos-local start st
	offers --ranks daos-local start --ra
}

pkg_config() {
	local -a flags
	read -ra flags < <(PKG_CONFIG_PATH=$prefix/share/pkgconfig pkg-config --cflags --libs dfs duns)
	printf '%s\n' '#include <daos.h>' '#include <daos_fs.h>' '#include <daos_uns.h>' '#include <stdio.h>' \
		'void *used[] = {dfs_mount, duns_resolve_path, daos_init};' \
		'int main(void) { return puts(d_errstr(-DER_NOMEM)) < 0; }' >"$work/program.c"
	gcc -o "$work/program" "$work/program.c" "${flags[@]}"
	[ "$(LD_LIBRARY_PATH=$prefix/lib64 "$work/program")" = DER_NOMEM ]
}
