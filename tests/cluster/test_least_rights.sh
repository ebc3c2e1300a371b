# shellcheck shell=bash
# Users with few rights: to a container's data but not its properties, or only through its owner's group.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

default_tests data_without_properties private_containers
full_tests misplaced_data_is_read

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

misplaced_data_is_read() { # what such a user has written with the servers of 6.0.0
	local old dir=$work/older i
	need_users
	need_release d372f110 "${DAOS_TEST_6_0_0:-}"
	trap 'daos-local remove --dir "$work/older"' EXIT
	mkdir -m 755 given
	for i in 1 2 3 4 5 6; do head -c $((i * 900000)) /dev/urandom >"given/$i"; done
	"$old/bin/daos-local" start --dir "$dir" --mount "$dir.mnt" --port $((port + 1)) --ranks 7 --size 1GiB
	local -x DAOS_AGENT_DRPC_DIR=$dir/run/agent
	command dmg -o "$dir/etc/daos_control.yml" pool update-acl tank -e "A::$user2@:r"
	daos container update-acl tank home -e "A::$user2@:rw"
	chmod 777 "$dir.mnt"
	as_other_user daos filesystem copy --src "$work/given" --dst daos://tank/home
	"$old/bin/daos-local" stop --dir "$dir"
	daos-local start --dir "$dir"
	not diff -r given "$dir.mnt/given"
	DAOS_READ_OBJ_VERSION_1=1 daos filesystem copy --src daos://tank/home/given --dst rescued
	diff -r given rescued
}
