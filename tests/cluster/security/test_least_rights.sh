# shellcheck shell=bash
# Users with few rights: to a container's data but not its properties, or only through a group or an ACL that changes.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests data_without_properties owner_alone snapshots_of_others changed_acls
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

as_colleague() { setpriv --reuid="$user2" --regid="$user1" --clear-groups "$@"; } # in the first user's primary group
connect_exclusively() { # connect_exclusively AS POOL: prints the result
	"$1" python3 -c 'import ctypes, sys
lib = ctypes.CDLL(sys.argv[1])
print(lib.daos_init() or lib.daos_pool_connect2(sys.argv[2].encode(), None, 4, ctypes.byref(ctypes.c_uint64()), None, None))' \
		"$prefix/lib64/libdaos.so" "$2"
}

owner_alone() {
	need_users
	dmg pool create --size=1GiB --group="$user1@" project
	says 'A:G:GROUP@:rc' dmg pool get-acl project
	fails_with 'not a settable property' dmg pool set-prop project private_containers:on
	as_user daos container create --type=POSIX --group="$user1@" project mine
	[ "$(as_user daos container get-acl project mine | grep -v '^#')" = A::OWNER@:rwdtTaAo ]
	fails_with NO_PERM as_colleague daos container query project mine
	fails_with NO_PERM as_colleague daos container destroy project mine
	as_colleague daos container create project other
	as_colleague daos container destroy project other
	[ "$(connect_exclusively as_user project)" = -1001 ]
	[ "$(connect_exclusively command project)" = 0 ]
	dmg pool evict project

	omits GROUP@ dmg pool upgrade project
	as_user daos container update-acl project mine -e A:G:GROUP@:rwtT
	dmg pool update-acl project -e A:G:GROUP@:rw
	says "daos container delete-acl project mine --principal=GROUP@ # $user1@" dmg pool upgrade project
	says "dmg pool update-acl project --entry=A:G:GROUP@:rc" dmg pool upgrade project
	dmg pool destroy --force --recursive project
}

snapshots_of_others() {
	as_writer() { as_other_user daos container "$1" tank shared "${@:2}"; }
	need_users
	dmg pool update-acl tank -e "A::$user1@:rc"
	dmg pool update-acl tank -e "A::$user2@:r"
	as_user daos container create --type=POSIX tank shared
	as_user daos container set-prop tank shared snap_schedule:7d
	as_user daos container update-acl tank shared -e "A::$user2@:rwtT"
	eventually says auto- as_writer list-snap
	as_user daos container create-snap tank shared --snap=backup.of.the.owner
	as_writer create-snap --snap=own
	fails_with 'also d on the container' as_writer destroy-snap --snap=backup.of.the.owner
	fails_with NO_PERM as_writer destroy-snap --snap="$(as_writer list-snap | grep -o 'auto-[^ ]*')"
	fails_with NO_PERM as_writer destroy-snap --epcrange=1-0xfffffffffffffff0
	[[ $(as_writer destroy-snap --snap=backup.of.the.owner 2>&1) != *'w (write)'* ]] # it has that
	fails_with 'd (destroy)' as_writer rollback --snap=own --force
	as_writer destroy-snap --snap=own
	as_writer set-prop snap_schedule:24h+7d
	fails_with 'also d on the container' as_writer set-prop snap_schedule:48h+6d
	fails_with NO_PERM as_writer set-prop snap_schedule:off
	as_user daos container set-prop tank shared snap_schedule:off
	fails_with NO_PERM as_writer set-prop snap_schedule:1min
	dmg pool update-acl tank -e "A::$user2@:rd"
	as_writer destroy-snap --epcrange=1-0xfffffffffffffff0
	omits auto- as_writer list-snap
}

changed_acls() {
	handle_nr() { daos -j container query tank changing | jq '.response.num_handles - 1'; }
	mount_as() { run_as "$1" mkdir -p "$work/$1/m" && run_as "$1" dfuse -m "$work/$1/m" --pool tank --cont changing --disable-caching; }
	need_users
	allow_users tank
	daos container create --type=POSIX tank changing
	daos filesystem chmod --path daos://tank/changing --mode 0777
	for user in "$user1" "$user2"; do
		daos container update-acl tank changing -e "A::$user@:rwtTa"
		mount_as "$user"
	done
	daos container update-acl tank changing -e "A::$user1@:rw" # it would still admit that mount
	dmg pool update-acl tank -e "A::$user1@:r" # a mount creates no containers
	as_user touch "$home1/m/kept"
	daos container update-acl tank changing -e "A::$user2@:rtT"
	[ "$(handle_nr)" = 1 ]
	not as_other_user touch "$home2/m/late"
	dmg pool delete-acl tank -p "u:$user1@"
	[ "$(handle_nr)" = 0 ]
	not as_user touch "$home1/m/late"
	unmount "$home1/m"
	unmount "$home2/m"
}

older_dmg() { "$old/bin/dmg" -o "$work/older/etc/daos_control.yml" "$@"; }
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
