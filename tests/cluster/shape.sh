# shellcheck shell=bash
# The shape of a file's system. A seed draws it, so that the tests do not all run on the shape of one machine.

draw_shape() { # draw_shape SEED FILE: exports it. Seed 0 leaves everything to the machine
	local digest
	unset "${shape_variables[@]}"
	[ "$1" != 0 ] || return 0
	digest=$(md5sum <<<"$1 $2")
	draw DAOS_TEST_THREADS 1 2 4 16 32
	draw DAOS_TEST_TARGETS 1 1 2 3
	draw DAOS_TEST_TRANSPORT local local tcp tcp libfabric
	draw DAOS_TEST_KERNEL "" "" 6.8 6.5 5.14
	[[ -n ${DAOS_TEST_FULL:-} && " ${any_shape[*]} " != *" $2 "* ]] || return 0
	unset DAOS_TEST_{TARGETS,KERNEL}
	[ "$DAOS_TEST_TRANSPORT" != libfabric ] || DAOS_TEST_TRANSPORT=tcp
}
# The full tier of the other files may assume one target, the machine's kernel and the built-in TCP.
any_shape=(pages takeover)
shape_variables=(DAOS_TEST_{THREADS,TARGETS,TRANSPORT,KERNEL})
draw() { # draw VARIABLE CHOICE...: uses up a part of the caller's digest
	local choices=("${@:2}")
	export "$1=${choices[16#${digest:0:4} % ${#choices[@]}]}"
	digest=${digest:4}
}
shape() { # prints the settings that are in force, one on each line
	local name
	for name in "${shape_variables[@]}"; do [ -z "${!name:-}" ] || echo "$name=${!name}"; done
}

kernel_is_at_least() { # kernel_is_at_least VERSION: both the real one and the one that dfuse assumes
	local version
	for version in "$(uname -r)" ${DAOS_TEST_KERNEL:+"$DAOS_TEST_KERNEL"}; do printf '%s\n' "$1" "$version" | sort -CV || return; done
}
need_kernel() { kernel_is_at_least "$1" || skip "the kernel is older than $1"; }
