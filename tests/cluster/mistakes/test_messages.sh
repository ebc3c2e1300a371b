# shellcheck shell=bash disable=SC2016
# Commands say what a time or size means, and their errors name the thing, the reason and the remedy.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests units_in_words errors_name_their_cause permissions_are_named
mountless_tests units_in_words errors_name_their_cause permissions_are_named

json_error() { # json_error TEXT TOOL ARGUMENT...: the error in the JSON document has the text
	{ "$2" -j "${@:3}" 2>/dev/null || :; } | python3 -c 'import json, sys; print(json.load(sys.stdin)["error"])' | grep -F -- "$1"
}

units_in_words() {
	local set=(daos container set-prop tank units) create=(daos container create --type=POSIX tank)
	"${create[@]}" units
	fails_with 'no unit m; write 30min' "${set[@]}" snap_schedule:30m
	says 'every hour, kept for 2 hours; one snapshot every month, kept for 30 months' "${set[@]}" snap_schedule:30mo+2h
	says ' 2h+30mo ' daos container get-prop tank units snap_schedule
	omits WARNING "${set[@]}" snap_schedule:30mo
	says 'keep_destroyed 6m means only 6 minutes' dmg pool set-prop tank keep_destroyed:6m
	says 'keep_destroyed 6mo means 180 days' dmg pool set-prop tank keep_destroyed:6mo
	says 'scrub_freq 7 means only 7 seconds' dmg pool set-prop tank scrub_freq:7
	omits WARNING dmg pool set-prop tank scrub_freq:7d,keep_destroyed:off
	says 604800 dmg pool get-prop tank scrub_freq
	says '--chunk-size 4 means only 4 bytes' "${create[@]}" --chunk-size=4
	says 'write 2MiB' "${create[@]}" --chunk-size=2M
	omits WARNING "${create[@]}" --chunk-size=2097152
	says 'quota 100 means only 100 bytes' "${set[@]}" quota:100
	says 'in bytes and not in bits' dmg system set-limit --user nobody --bytes 100Mb/s
	says 'dfuse-attr-time 5min means 5 minutes' daos container set-attr tank units dfuse-attr-time:5min
	says 'is not a time' daos container set-attr tank units dfuse-attr-time:5x
	DAOS_OP_TIMEOUT=5m daos pool list
	fails_with "DAOS_OP_TIMEOUT='5x' is not a time" env DAOS_OP_TIMEOUT=5x daos pool list
}

errors_name_their_cause() {
	local create=(container create --type=POSIX tank) name
	daos "${create[@]}" errors
	json_error 'there is no pool "absent"; `daos pool list`' daos pool query absent
	json_error 'pool "tank" has no container "absent"' daos container destroy tank absent
	json_error 'has a container "errors" already' daos "${create[@]}" errors
	json_error 'it has no attribute "absent"' daos container get-attr tank errors absent
	json_error 'no snapshot at 0x5' daos container rollback tank errors --epc 5
	json_error 'the directory daos://tank/errors/a does not exist' daos filesystem copy --src "$small_tree" --dst daos://tank/errors/a/b
	json_error 'a label has 1 to 127' daos "${create[@]}" 'a b'
	json_error 'a label has 1 to 127' dmg pool set-prop tank label:a/b
	json_error 'write off, crc16' daos "${create[@]}" --properties=cksum:md5
	json_error 'the system has no rank 9' dmg system stop --ranks=0,9
	json_error 'such as RP_2GX' daos "${create[@]}" --properties=rd_fac:1 --file-oclass=SX
	json_error 'EC_16P3GX needs 19 fault domains (nodes); the pool has 4; the class RP_4GX fits' daos "${create[@]}" --file-oclass=EC_16P3GX
	json_error 'counts from the root of container "errors"' daos filesystem chmod tank errors --dfs-path=/absent --mode=0644
	json_error "'daos://tank/errors/absent': No such file" daos filesystem du daos://tank/errors/absent
	says 'rd_fac 4 needs 5 fault domains' daos container create --properties=rd_fac:4 tank too_redundant
	says 'DAOS CLI version' daos --version
	for name in daos-local daos_metrics self_test vos_dump; do says "$name, DAOS in C " $name --version; done
	says list-handles daos help container
}

permissions_are_named() {
	need_users
	daos container create --type=POSIX tank guarded
	fails_with "user $user3 needs the permission r (read) in the ACL of pool" as_third_user daos pool query tank
	allow_users tank
	printf 'A::OWNER@:rwdtTaAo\rA::%s@:rt\r\rA::misspelt@:r\r' "$user1" >acl
	says 'knows no user "misspelt"' daos container overwrite-acl tank guarded --acl-file acl
	as_user daos container get-prop tank guarded
	fails_with 'permission a (read the ACL)' as_user daos container get-acl tank guarded
	fails_with 'permission w (write)' as_user daos container create-snap tank guarded
	fails_with 'permission T (change' as_user daos container set-prop tank guarded label:mine
	fails_with 'ask its owner' as_user daos filesystem check tank guarded
	printf 'A::OWNER@:rw\rbad\r' >acl
	fails_with 'line 2' daos container overwrite-acl tank guarded --acl-file acl
}
