# shellcheck shell=bash disable=SC2016
# .snapshots, CONTAINER@SNAPSHOT, schedules and rollbacks, for users who are not root. The programs are in snapshots/.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests snapdir_restore
full_tests snapdir_names snapdir_permissions snapshot_schedule
full_tests snapshot_urls rollback_times rollback_full_pool

setup() {
	qs --ranks 1 --size 2GiB --no-copy
	[ ! -d "$home1" ] || allow_users tank
}
own_mount() { # own_mount CONTAINER: the user's new container, at $at
	need_users
	at=$home1/$1
	as_user daos container create --type=POSIX tank "$1"
	as_user mkdir "$at"
	as_user dfuse -m "$at" --pool tank --cont "$1"
}
in_mount() { as_user env -C "$at" "${@:2}" bash -euxo pipefail -c "$1"; } # in_mount SCRIPT [NAME=VALUE...]
refused() {                                                               # refused TEXT COMMAND...
	not "${@:2}" 2>"$work/refusal"
	grep -- "$1" "$work/refusal" || not cat "$work/refusal"
}

snapdir_restore() {
	own_mount lost
	in_mount 'mkdir -p a/b; cp -a "$TREE" a/b/tree; echo old >a/text; test ! -e .snapshots' TREE="$small_tree"
	as_user daos container create-snap tank lost --snap=then
	in_mount 'echo new >a/text; mkdir later'
	for library in "" "$prefix/lib64/libioil.so" "$prefix/lib64/libpil4dfs.so"; do
		in_mount 'rm -r a/b/tree
			test "$(ls a/b/.snapshots) $(ls -A a/b) $(ls -l later/.snapshots)" = "then  total 0"
			diff -r --no-dereference "$TREE" .snapshots/then/a/b/tree
			cp -a a/b/.snapshots/then/tree a/b/
			diff -r --no-dereference "$TREE" a/b/tree
			test "$(cat a/.snapshots/then/text .snapshots/then/a/text a/text | xargs)" = "old old new"
			test a/.snapshots/then/text -ef .snapshots/then/a/text -a ! a/text -ef a/.snapshots/then/text
			test "$(cd a/.snapshots/then/b && ls ~-/a/b/.snapshots/then >/dev/null && /bin/pwd)" = "$PWD/a/.snapshots/then/b"
			test -z "$(find . -name ".snap*")"' TREE="$small_tree" LD_PRELOAD="$library"
		for change in 'echo x >>text' 'touch new' 'mkdir new' 'rm text' 'mv text new' 'chmod 600 text' 'ln text new' 'setfattr -n user.a text'; do
			refused 'Read-only file system' in_mount "cd a/.snapshots/then; $change" LD_PRELOAD="$library"
		done
		refused 'File exists' in_mount 'mkdir a/.snapshots' LD_PRELOAD="$library"
	done
	in_mount 'daos filesystem copy --src a/.snapshots/then/text --dst ~/one; daos filesystem copy --src .snapshots/then/a/text --dst ~/two'
	[ "$(cat "$home1/one" "$home1/two" | xargs)" = "old old" ]
	in_mount 'daos container destroy-snap tank lost --snap=then'
	eventually in_mount 'test ! -e a/.snapshots'
	as_user daos container create-snap tank lost --snap=then
	in_mount 'test "$(cat a/.snapshots/then/text)" = new'
	unmount "$at"
	as_user daos container destroy tank lost
}

snapdir_names() {
	local epoch
	own_mount names
	in_mount 'mkdir -p real/.snapshots; touch real/.snapshots/mine'
	epoch=$(as_user daos -j container create-snap tank names --snap=a/b | grep -o '"epoch": *[0-9]*' | tr -dc 0-9)
	as_user daos container create-snap tank names --snap='ü b'
	[ "$(in_mount 'ls .snapshots real/.snapshots | xargs')" = ".snapshots: $(printf 0x%x "$epoch") ü b real/.snapshots: mine" ]
	in_mount 'test -e ".snapshots/ü b/real/.snapshots/mine" -a ! -e ".snapshots/ü b/.snapshots" -a ! -e .snapshots/other'
	remount() {
		unmount "$at"
		as_user daos container set-attr tank names "dfuse-snapshot-dir:$1"
		as_user dfuse -m "$at" --pool tank --cont names
	}
	remount .old
	in_mount 'test -d "real/.old/ü b" -a ! -e .snapshots' LD_PRELOAD="$prefix/lib64/libpil4dfs.so"
	remount off
	in_mount 'test ! -e .old -a ! -e off; mkdir .snapshots'
	refused 'neither off nor a file name' remount a/b
}

snapdir_permissions() { # what was closed then stays closed, also by a directory above
	local top=$work/several
	need_users
	daos container create --type=POSIX tank several
	mkdir "$top"
	dfuse -m "$top" --pool tank --cont several --multi-user
	chmod 755 "$top"
	mkdir -p "$top"/{owner,group,acl,denied,open}/sub
	for name in owner group acl denied open; do echo "$name" >"$top/$name/sub/text"; done
	install -m 600 -o "$user1" /etc/passwd "$top/open/sub/private"
	chown "$user1" "$top/owner"
	chgrp "$user1" "$top/group"
	chmod 700 "$top/owner" "$top/acl"
	chmod 750 "$top/group"
	setfacl -m "u:$user1:x" "$top/acl"
	setfacl -m "u:$user2:-" "$top/denied"
	daos container create-snap tank several --snap=then
	setfacl -b "$top/acl" "$top/denied"
	chmod -R a+rX "$top"
	for name in owner group acl denied; do
		as_other_user cat "$top/$name/sub/text"
		for path in ".snapshots/then/$name/sub" "$name/.snapshots/then/sub" "$name/sub/.snapshots/then"; do
			[ "$(as_user cat "$top/$path/text")" = "$name" ]
			refused 'Permission denied' as_other_user cat "$top/$path/text"
		done
		[ "$(as_user ls -l "$top/$name/sub/.snapshots" | grep -c 'then') $(as_other_user ls "$top/$name/sub/.snapshots")" = "1 " ]
	done
	as_other_user cat "$top/open/sub/.snapshots/then/text"
	as_user cmp /etc/passwd "$top/open/sub/.snapshots/then/private"
	refused 'Permission denied' as_other_user cat "$top/open/sub/.snapshots/then/private"
	unmount "$top"
}

snapshot_schedule() {
	schedule() { as_user daos -j container get-prop tank "$1" snap_schedule | jq -r '.response[0].value'; }
	has_scheduled() { as_user daos container list-snap tank "$1" | grep -E ' auto-20[0-9-]{8}T[0-9]{6}Z *$'; }
	own_mount timed
	in_mount 'echo old >text'
	[ "$(schedule timed)" = off ]
	refused 'as in 24h+7d+4w' as_user daos container set-prop tank timed snap_schedule:hourly
	as_user daos container set-prop tank timed snap_schedule:4w+24h+7d
	[ "$(schedule timed)" = 24h+7d+4w ]
	eventually has_scheduled timed
	in_mount 'echo new >text; grep -x old .snapshots/auto-*/text'
	as_user daos container set-prop tank timed snap_schedule:off
	[ "$(schedule timed)" = off ]
	has_scheduled timed
	unmount "$at"
	as_user daos container create --type=POSIX --properties=snap_schedule:5min tank timed2
	[ "$(schedule timed2)" = 5min ]
}

snapshot_urls() {
	own_mount urls
	in_mount 'echo old >text; daos container create-snap tank urls --snap=then; echo new >text'
	[ "$(as_user env LD_PRELOAD="$prefix/lib64/libpil4dfs.so" D_IL_MOUNT_POINT=/none D_IL_POOL=tank D_IL_CONTAINER=urls@then cat /none/text)" = old ]
	as_user env PYTHONPATH="$(echo "$prefix"/lib64/python3*/site-packages)" /usr/bin/python3 "$helpers/snapshots/urls.py" urls
	unmount "$at"
}

# A directory that has changed since the snapshot gets its old time back.
rollback_times() {
	own_mount times
	has_old_time() { [ "$(as_user stat -c %y "$at/dir")" = "$(as_user stat -c %y "$at/.snapshots/old/dir")" ]; }
	as_user mkdir -p "$at/dir/first"
	as_user daos container create-snap tank times --snap=old
	as_user mkdir "$at/dir/second"
	not has_old_time
	unmounted_for "$at" as_user daos container rollback tank times --snap=old
	within 1 has_old_time
	unmount "$at"
}

rollback_full_pool() {
	local top=$work/tight
	state() { (cd "$top" && find . -type f | sort | xargs cksum); }
	dmg pool create --scm-size=32MiB --nvme-size=64MiB tight
	daos container create --type=POSIX tight files
	mkdir "$top"
	dfuse -m "$top" --pool tight --cont files --disable-caching
	head -c 20M /dev/urandom >"$top/large"
	cp -r "$small_tree" "$top/tree"
	state >"$work/then"
	daos container create-snap tight files --snap=then
	rm -r "$top/large" "$top/tree"
	fails_with 'No space left' dd if=/dev/zero of="$top/filler" bs=1M
	state >"$work/now"
	refused 'unchanged: the bulk tier of rank 0' daos container rollback tight files --snap=then --force
	state | cmp - "$work/now"
	rm "$top/filler"
	unmounted_for "$top" eventually daos container rollback tight files --snap=then
	state | cmp - "$work/then"
	unmount "$top"
}
