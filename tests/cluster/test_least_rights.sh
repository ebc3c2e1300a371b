# shellcheck shell=bash
# Users with few rights: to a container's data but not its properties, or only through its owner's group.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

default_tests data_without_properties private_containers
full_tests misplaced_data_is_read misplaced_by_4_0_0

setup() { DAOS_LOCAL_TARGETS=3 qs --ranks 4 --size 1GiB --no-copy; } # with few targets, the versions of placement often agree

data_without_properties() { # they find data where the owner has put it, and the owner finds theirs
	local i
	need_users
	allow_users tank
	mkdir -m 755 files
	for i in 1 2 3 4 5 6; do head -c $((i * 700000)) /dev/urandom >"files/$i"; done
	daos container create --type=POSIX --properties=rd_fac:1 tank lent
	daos container update-acl tank lent -e "A::$user1@:r"
	daos container update-acl tank lent -e "A::$user2@:rw"
	daos filesystem copy --src files/. --dst daos://tank/lent
	daos filesystem chmod --path daos://tank/lent --mode 0777
	as_user daos filesystem copy --src daos://tank/lent --dst "$home1/read"
	diff -r files "$home1/read"
	as_other_user daos filesystem copy --src "$work/files" --dst daos://tank/lent/written
	daos filesystem copy --src daos://tank/lent/written --dst written
	diff -r files written
}

private_containers() { # a colleague has the owner's primary group
	as_colleague() { setpriv --reuid="$user2" --regid="$user1" --clear-groups "$@"; }
	need_users
	allow_users tank
	as_user daos container create --type=POSIX tank before
	dmg pool set-prop tank private_containers:on
	as_user daos container create --type=POSIX tank after
	as_user daos container query tank after
	omits GROUP@ as_user daos container get-acl tank after
	as_colleague daos container query tank before
	fails_with NO_PERM as_colleague daos container query tank after
	dmg pool set-prop tank private_containers:off
}

older_dmg() { command dmg -o "$work/older/etc/daos_control.yml" "$@"; }
older_start() { # older_start COMMIT PREFIX: a system of that release, on which such a user has written files
	local i
	need_users
	need_release "$@"
	trap 'umount -l "$home2/m" || true; daos-local remove --dir "$work/older"' EXIT
	rm -rf given release rescued
	cp -a "$old" release # the user may be unable to read the original
	mkdir -m 755 given
	for i in 1 2 3 4 5 6; do head -c $((i * 900000)) /dev/urandom >"given/$i"; done
	"$old/bin/daos-local" start --dir "$work/older" --mount "$work/older.mnt" --port $((port + 1)) --ranks 7 --size 1GiB
	export DAOS_AGENT_DRPC_DIR=$work/older/run/agent
	older_dmg pool update-acl tank -e "A::$user2@:r"
	"$old/bin/daos" container update-acl tank home -e "A::$user2@:rw"
	chmod 777 older.mnt
	as_other_user mkdir -p "$home2/m"
	as_other_user env LD_LIBRARY_PATH="$work/release/lib64" "$work/release/bin/dfuse" -m "$home2/m" --pool tank --cont home
	as_other_user cp -r given "$home2/m"
	as_other_user fusermount3 -u "$home2/m"
}
older_convert() { # that user's files can be rescued
	"$old/bin/daos-local" stop --dir "$work/older"
	daos-local start --dir "$work/older"
	not diff -r given older.mnt/given
	DAOS_READ_OBJ_VERSION_1=1 daos filesystem copy --src daos://tank/home/given --dst rescued
	diff -r given rescued
}

misplaced_data_is_read() {
	local old
	older_start d372f110 "${DAOS_TEST_6_0_0:-}"
	older_convert
}

misplaced_by_4_0_0() { # there the data is in its place, but no summary names it
	local old
	older_start 55226260 "${DAOS_TEST_4_0_0:-}"
	older_convert
}
