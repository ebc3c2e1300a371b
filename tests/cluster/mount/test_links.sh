# shellcheck shell=bash
# Links to containers, and reserved names: a path names the same place in every front end, or gives an error that names the link.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/../s3/lib.sh"

full_tests links_in_commands links_in_copies links_hide_files links_to_nothing links_in_python_and_s3
full_tests links_on_a_site_mount links_of_a_user links_refuse_new_names

linked() { # linked NAME: $top/link leads to the container NAME, which has dir/file. It sets $top and its $url
	top=$MNT/$1 url=daos://tank/home/$1
	mkdir "$top"
	daos container create --type=POSIX --path "$top/link" tank "$1"
	mkdir "$top/link/dir"
	echo inside >"$top/link/dir/file"
}
copy() { daos filesystem copy --src "$1" --dst "${@:2}"; }
is_link() { getfattr -n user.daos "$1"; }

links_in_commands() {
	linked followed
	daos container create --type=POSIX --path "$top/link/next" tank nested
	daos container create --type=PYTHON --path "$top/dicts" tank dicts
	ln -s link/dir "$top/short"
	daos container query --path "$url/link" | grep -w followed
	daos container query --path "$url/link/next/" | grep -w nested
	daos container query --path "$url/dicts" | grep -w dicts
	diff <(daos filesystem get-attr --path "$top/link/dir/file") <(daos filesystem get-attr --path "$url/short/file")
	[ "$(daos filesystem find "$url/link" -type f)" = "$url/link/dir/file" ]
	[ "$(daos filesystem find "$url/short")" = "$url/short" ]
	daos filesystem scan tank home --dfs-path /followed/link/dir
	daos filesystem set-attr tank home --dfs-path /followed/link/new --oclass S1
	daos filesystem chmod --path "$url/link/new" --mode 0604
	[ "$(stat -c %a "$top/link/new")" = 604 ]
	fails_with "/followed/link links to" daos filesystem du "$url/link/.."
	fails_with "is a link to container" daos container destroy --path "$url/link"
	fails_with "/followed/link links to" daos filesystem unlink --path "$url/link/dir/file"
	fails_with "/followed/link links to" daos filesystem fix-link --path "$url/link/next"
	mkdir point
	fails_with "/followed/link links to" dfuse -m point --path "$url/link"

	daos container create-snap tank home -s outer
	fails_with "not part of the snapshot" copy daos://tank/home@outer/followed/link old
	fails_with "not part of the snapshot" daos filesystem find daos://tank/home@outer/followed/link/dir
	fails_with "not part of the snapshot" copy "$top/.snapshots/outer/link" old
	fails_with "not part of the snapshot" daos filesystem du "$top/.snapshots/outer/link"
	fails_with "not part of the snapshot" daos container destroy --force --path "$top/.snapshots/outer/link"
	says "link/: it links to another container" copy "$top/.snapshots/outer" old
	says "link leads to another container" daos filesystem scan --path "$url"
	daos container create-snap --path "$url/link" -s inner
	rm "$top/link/dir/file"
	daos filesystem restore --path "$url/link/dir/file" --snap inner
	daos filesystem backup "$url/link" backup
	grep inside backup/dir/file
}

links_in_copies() {
	linked copied
	copy "$url/link" contents
	grep inside contents/dir/file
	not is_link contents
	copy contents/dir/file "$url/link"
	grep inside "$top/link/file"
	for _ in first again; do says "link/: it links to another container" copy "$url/." "$url.2"; done
	grep inside "$top.2/link/file"

	mkdir -p plain/link
	touch plain/link/own plain/beside
	fails_with "links to another container" copy plain/. "$url" --dry-run
	fails_with "plain/./link: cannot create the copy" copy plain/. "$url"
	fails_with "links to another container" copy plain/link "$url"
	test -e "$top/beside"
	daos filesystem fix-link --path "$top/link" | grep "hides no files"
	says "it would hide the files" copy "$url/." plain
	not is_link plain/link
}

links_hide_files() {
	linked hiding
	daos container create --type=POSIX tank outer
	start-dfuse.sh -m "$work/outer" --pool tank --cont outer
	mkdir outer/old
	touch outer/old/{1..70}
	setfattr -n user.daos -v "$(getfattr --only-values -n user.daos "$top/link")" outer/old
	unmount "$work/outer"
	daos filesystem check --flags=evict tank outer | grep "hidden beneath a link.*: /old$"
	says "gets these files, and no link" copy daos://tank/outer both
	says "gets these files, and no link" daos filesystem backup daos://tank/outer saved
	daos filesystem backup --check daos://tank/outer saved
	for name in both saved; do
		test -e $name/old/70
		not is_link $name/old
	done
	fails_with "/old links to" daos filesystem fix-entry tank outer --dfs-path /old/dir --type
	daos -j filesystem fix-link tank outer --dfs-path /old | jq -e '.response.moved == 70'
	daos filesystem check tank outer | not grep beneath
	daos filesystem backup daos://tank/outer saved
	test -e saved/old.hidden/70
	is_link saved/old
	fails_with "is no link" daos filesystem fix-link --path daos://tank/outer/old.hidden
}

links_refuse_new_names() { # libdfs stops at no link, but puts nothing below one
	linked refusing
	python3 - "$prefix/lib64/libdfs.so" <<'P'
import ctypes, errno, os, sys
dfs, mount, link = ctypes.CDLL(sys.argv[1]), ctypes.c_void_p(), ctypes.c_void_p()
assert dfs.dfs_init() == 0 and dfs.dfs_connect(b"tank", None, b"home", os.O_RDWR, None, ctypes.byref(mount)) == 0
assert dfs.dfs_lookup(mount, b"/refusing/link", os.O_RDWR, ctypes.byref(link), None, None) == 0
assert dfs.dfs_mkdir(mount, link, b"new", 0o755, 0) == errno.EREMOTE
assert dfs.dfs_mkdir(mount, None, b"beside", 0o755, 0) == 0
assert dfs.dfs_move(mount, None, b"beside", link, b"moved", None) == errno.EREMOTE
assert dfs.dfs_release(link) == 0 and dfs.dfs_disconnect(mount) == 0 and dfs.dfs_fini() == 0
P
}

links_on_a_site_mount() {
	need_users
	allow_users tank
	local top=$work/site/her
	daos container create --type=POSIX tank site
	start-dfuse.sh -m "$work/site" --pool tank --cont site --multi-user
	install -d -o "$user1" "$top"
	fails_with 'would not follow' as_user daos container create --type=POSIX --path "$top/link" tank hers
	daos container list tank | not grep -w hers
	as_user daos container create --type=POSIX tank hers
	dmg container update-acl tank hers -e A::root@:rwt
	fails_with 'would not follow' as_user daos container link --path "$top/link" tank hers
	fails_with 'would not follow' daos container link --path "$top/link" tank site
	[ -z "$(ls -A "$top")" ]

	as_user daos container create --type=POSIX --path "$home1/ignored" tank ignored
	as_user mkdir -p "$top/old/a/b"
	as_user touch "$top/old/hidden" "$top/beside"
	as_user setfattr -n user.daos -v "$(getfattr --only-values -n user.daos "$home1/ignored" | tr -d '\0')" "$top/old"
	for command in touch mkdir mkfifo 'ln -s x' "ln $top/beside" "mv $top/beside"; do
		# shellcheck disable=SC2086
		for dir in old old/a/b; do fails_with 'Object is remote' as_user $command "$top/$dir/new"; done
	done
	as_user mv "$top/old/a" "$top/a"
	as_user touch "$top/a/b/new"
	as_user mv "$top/old/hidden" "$top/found"

	as_user daos container update-acl tank hers -e A::root@:rwt
	as_user daos container link --path "$top/link" tank hers
	fails_with 'has made an entry' dmg container update-acl tank hers -e A::root@:rt
	as_user touch "$top/link/file"
	as_user daos filesystem find daos://tank/hers | grep '/file$'
	install -d -o "$user2" "$work/site/his"
	as_user daos container update-acl tank hers -e "A::$user2@:rt"
	fails_with 'would not follow' runuser -u "$user2" -- env PATH="$PATH" DAOS_AGENT_DRPC_DIR="$DAOS_AGENT_DRPC_DIR" \
		daos container link --path "$work/site/his/link" tank hers
	unmount "$work/site"
}

links_of_a_user() {
	need_users
	allow_users tank
	local m=$home1/mine
	as_user daos container create --type=POSIX tank mine
	as_user daos container create --type=POSIX --path "$home1/model" tank behind
	as_user mkdir "$m"
	as_user dfuse -m "$m" --pool tank --cont mine
	as_user mkdir -p "$m/link/hidden"
	as_user setfattr -n user.daos -v "$(getfattr --only-values -n user.daos "$home1/model" | tr -d '\0')" "$m/link"
	as_user daos container create-snap tank mine -s both
	as_user daos filesystem restore --path "$m" --snap both
	as_user daos container clone --src daos://tank/mine/link --dst daos://tank/cloned
	fails_with fix-link as_user daos container destroy --path "$m/link"
	as_user daos filesystem fix-link --path "$m/link"
	as_user test -d "$m/link.hidden/hidden"
	as_user daos container destroy --path "$m/link"
	unmount "$m"
}

links_to_nothing() { # as in a copy from another system
	local nowhere=11111111-2222-3333-4444-555555555555 name
	mkdir -p {foreign,"$MNT"}/{filled,empty}
	touch {foreign,"$MNT"}/filled/file
	setfattr -n user.daos -v "DAOS.POSIX://$nowhere/$nowhere" {foreign,"$MNT"}/{filled,empty}
	for name in "$MNT/filled" daos://tank/home/filled; do
		[ "$(daos filesystem find "$name" -type f)" = "$name/file" ]
		daos container query --path "$name/file" | grep -w home
	done
	fails_with "which does not exist" copy foreign daos://tank/home/empty
	says "gets these files, and no link" copy foreign "$MNT"
	test -e "$MNT/foreign/filled/file"
	not is_link "$MNT/foreign/filled"
	is_link "$MNT/foreign/empty"
	daos filesystem fix-link --path "$MNT/filled" | grep "ordinary directory"
	not is_link "$MNT/filled"
}

links_in_python_and_s3() {
	linked refused
	mkdir "$top"/{.daos-backup,.daos-s3.7}
	touch "$top"/{own,.daos-copy.notes,.daos-backup/f,.daos-s3.7/f,.daos-copy.0123456789abcdef,.pydaos-0123456789abcdef.partial}
	use_gateway
	PYTHONPATH=$(echo "$prefix"/lib64/python3*/site-packages) /usr/bin/python3 "$helpers/s3/links.py"
	says "link: it links to another container" copy s3://home/refused fetched
	diff <(LC_ALL=C ls -A fetched) <(printf '%s\n' .daos-copy.notes own)
	mkdir -p sent/link
	fails_with "links to another container" copy sent/. s3://home/refused
	rm -f "$top/.daos-dir"
	daos filesystem fix-link --path "$url/link" | grep "hides no files"
	copy "$url" finished
	[ "$(find finished -type f -printf '%P\n' | LC_ALL=C sort | xargs)" = ".daos-backup/f .daos-copy.notes own" ]
}
