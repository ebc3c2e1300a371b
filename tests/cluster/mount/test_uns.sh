# shellcheck shell=bash
# libduns on a real system, through the commands that take --path.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests uns_paths uns_destroy_refused

uns_paths() {
	mkdir "$mnt/dir"
	daos container query --path="$mnt/dir" | grep -w home
	not daos container query --path="$mnt/dir/missing" 2>said
	grep 'DER_NONEXIST\|No such file' said
	# set-attr creates the file that a missing path names, but not its parent
	daos filesystem set-attr --path="$mnt/dir/new" --oclass=RP_2G1
	(cd "$mnt" && daos filesystem set-attr --path=relative --oclass=RP_2G1)
	daos filesystem get-attr --path="$mnt/dir/new" | grep -x 'Object Class = RP_2G1'
	test -f "$mnt/relative"
	fails_with 'No such file' daos filesystem set-attr --path="$mnt/missing/new" --oclass=RP_2G1

	daos container create --type=POSIX tank direct
	daos container destroy --path=daos://tank/direct
	fails_with DER_NONEXIST daos container query tank direct
}

uns_destroy_refused() { # either the path and the container both go, or both stay
	echo kept >"$mnt/kept"
	fails_with 'resource busy' daos container destroy --path="$mnt"
	daos container query tank home
	[ "$(cat "$mnt/kept")" = kept ]

	need_users
	allow_users tank
	as_user daos container create --type=POSIX --path="$home1/link" tank linked
	chmod 555 "$home1"
	fails_with 'Permission denied' as_user daos container destroy --path="$home1/link"
	as_user daos container query tank linked
	# The other user may remove the path, but not destroy the container.
	chmod 777 "$home1"
	dmg pool update-acl tank -e "A::$user2@:ct"
	not as_other_user daos container destroy --path="$home1/link" 2>said
	grep "failed to destroy container at path" said
	as_user daos container query --path="$home1/link" | grep -w linked
	as_user daos container destroy --path="$home1/link"
	not test -e "$home1/link"
	fails_with DER_NONEXIST as_user daos container query tank linked
}
