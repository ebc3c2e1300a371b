# shellcheck shell=bash
# libpil4dfs.so works under the delegations of its mount, for a user who is not root.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests library_agrees_with_kernel library_paths_end library_creates_once lazy_descriptors
full_tests library_keeps_bind_mounts library_threads_agree
full_tests exchanges_happen stalled_rename_loses hidden_rename_wins library_in_user_namespace library_follows_a_recall rename_as_mutex calls_after_a_move library_removes_delayed library_suspended one_rename_wins library_stopped_or_killed library_keeps_the_cache

setup() {
	local side
	qs --ranks 1 --size 1GiB --no-copy
	[ -d "$home1" ] || return 0
	allow_users tank
	as_user daos container create --type=POSIX tank one
	for side in here there; do
		as_user mkdir -p "$home1/one_$side"
		as_user dfuse -m "$home1/one_$side" --pool tank --cont one
	done
}
run_case() { # run_case NAME [NAME=VALUE...]
	need_users
	as_user mkdir "$home1/one_here/$1"
	as_user env LD_PRELOAD="$prefix/lib64/libpil4dfs.so" D_IL_REPORT=1 "${@:2}" \
		/usr/bin/python3 "$helpers/interception/one_client.py" "$1" "$home1"/one_{here,"${there:-there}"}/"$1" 2>&1 | tee report
}
served() { grep -Eq "^\[$1 *\] +[1-9]" report; }

library_agrees_with_kernel() {
	run_case views
	served stat && served mkdir && served rename
}
library_paths_end() { run_case paths; }
library_creates_once() { run_case exclusive; }
library_stopped_or_killed() { run_case signalled; }
one_rename_wins() { run_case claimed; }
stalled_rename_loses() { run_case stalled; }
hidden_rename_wins() { # dfuse has a PID namespace of its own
	local side
	need_users
	for side in a b; do
		mkdir "$home1/hidden_$side"
		unshare --pid --fork dfuse -f -m "$home1/hidden_$side" --pool tank --cont home >"$side.log" 2>&1 &
		eventually mountpoint -q "$home1/hidden_$side"
	done
	/usr/bin/python3 "$helpers/interception/one_client.py" hidden "$home1"/hidden_{a,b}
	umount "$home1"/hidden_{a,b}
}
library_in_user_namespace() { # an owner without a mapping appears as the kernel shows it
	need_users
	unshare --map-root-user true || skip "no user namespaces"
	mkdir "$home1/owners"
	dfuse -m "$home1/owners" --pool tank --cont home --multi-user
	touch "$home1/owners/theirs"
	chown 2:2 "$home1/owners/theirs"
	unshare --map-root-user env LD_PRELOAD="$prefix/lib64/libpil4dfs.so" /usr/bin/python3 -c \
		'import os, sys; assert {os.stat(sys.argv[1]).st_uid for _ in range(200)} == {65534}' "$home1/owners/theirs"
	umount "$home1/owners"
}
exchanges_happen() { run_case exchanged; }
library_keeps_bind_mounts() { # on a name that the library has removed, and that has come back
	echo above >above
	echo first >"$mnt/bound"
	LD_PRELOAD=$prefix/lib64/libpil4dfs.so D_IL_NO_BYPASS=1 unlink "$mnt/bound"
	echo beneath >"$mnt/bound"
	[ "$(unshare --mount sh -c "mount --bind above $mnt/bound && sleep 4 && cat $mnt/bound")" = above ]
}
library_threads_agree() {
	mkdir "$mnt/threads"
	LD_PRELOAD=$prefix/lib64/libpil4dfs.so D_IL_REPORT=1 \
		/usr/bin/python3 "$helpers/interception/one_client.py" threads "$mnt"/threads{,} 2>&1 | tee report
	served stat && served read
}
rename_as_mutex() { run_case token; }
calls_after_a_move() { run_case moved; }
library_suspended() { run_case suspended; }
library_follows_a_recall() {
	run_case recalled
	grep -Eq '^\[stat *\] +1[0-9][0-9]$' report
}
library_removes_delayed() {
	need_users
	as_user mkdir -p "$home1/one_delaying"
	as_user dfuse -m "$home1/one_delaying" --pool tank --cont one --write-behind=on
	there=delaying run_case delayed
}
lazy_descriptors() { run_case lazy D_IL_LAZY_OPEN=1; }
library_keeps_the_cache() { # 800 files are looked at, half of them are removed, and the others are read
	local before
	before=$(metric daos_target_requests_total fetch)
	run_case phases D_IL_REPORT=0
	[ $(($(metric daos_target_requests_total fetch) - before)) -lt 100 ]
}
