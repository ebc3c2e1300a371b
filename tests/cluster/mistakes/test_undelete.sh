# shellcheck shell=bash
# The properties keep_destroyed and protect (docs/use/snapshots.md).
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests destroy_is_undone protected_ones_stay
full_tests leftovers_are_not_kept undeleted_links kept_space_is_charged kept_through_recovery kept_after_conversion

mounted() { # mounted POOL CONTAINER COMMAND...: at m
	mkdir -p "$work/m"
	dfuse -m "$work/m" --pool "$1" --cont "$2" --disable-caching
	"${@:3}"
	unmount "$work/m"
}
filled() { # filled POOL CONTAINER OPTION...: its snapshot has a file that it has no longer
	daos container create --type=POSIX "$@"
	mounted "$1" "$2" sh -c "cp -r $small_tree m/tree && echo old >m/gone && daos container create-snap $1 $2 --snap=monday && rm m/gone"
}
is_whole() { mounted "$1" "$2" sh -c "diff -r --no-dereference $small_tree m/tree && grep old m/.snapshots/monday/gone"; }
kept_are() { daos -j container list --destroyed "$1" | jq -e ".response | $2"; }

destroy_is_undone() {
	local uuid
	need_users
	allow_users tank
	dmg pool get-prop tank keep_destroyed | grep -w off
	daos container create tank brief
	daos container destroy tank brief
	refusal 'keeps no destroyed container' daos container undelete tank brief
	for time in 7 -1d 1.5h 3651d 7days; do refusal 'a time such as' dmg pool set-prop tank "keep_destroyed:$time"; done
	dmg pool set-prop tank keep_destroyed:1w
	dmg pool get-prop tank | grep 'keep_destroyed) *7d'

	filled tank thesis
	daos container update-acl tank thesis -e "A::$user2@:rt"
	daos container get-acl tank thesis >acl
	dfuse -m "$work/m" --pool tank --cont thesis --disable-caching
	refusal DER_BUSY daos container destroy tank thesis
	as_user daos container destroy --force tank thesis 2>&1 | grep 'keeps it for 7d'
	fails_with 'endpoint shutdown' sh -c 'echo late >m/tree/late'
	unmount "$work/m"
	daos container list tank | not grep thesis
	daos container list --destroyed tank | grep "thesis .*iB *root@ *$user1@"
	as_other_user daos container list --destroyed tank | not grep @
	uuid=$(kept_are tank '.[0].uuid' | tr -d '"')
	for verb in query destroy; do refusal DER_NONEXIST daos container $verb tank "$uuid"; done
	for verb in undelete purge; do refusal 'only its owner' as_user daos container $verb tank thesis; done

	daos container create tank thesis
	refusal 'another label with --label' daos container undelete tank thesis
	for verb in undelete purge; do refusal 'unable to find pool' dmg container $verb nowhere thesis; done
	refusal 'not a valid label' dmg container undelete tank thesis --label 'a b'
	daos container destroy tank thesis
	refusal 'give the UUID' daos container purge tank thesis
	daos container undelete tank "$uuid" --label first
	is_whole tank first
	daos container get-acl tank first | diff acl -
	refusal 'keeps no destroyed container' daos container purge tank first
	dmg container undelete tank thesis

	as_user daos container create tank hers
	as_user daos container destroy tank hers
	as_user daos container undelete tank hers
	as_user daos container destroy tank hers
	dmg container list-destroyed tank | grep "hers .*$user1@"
	dmg container purge tank hers
	dmg pool set-prop tank keep_destroyed:1s
	daos container destroy tank thesis
	eventually kept_are tank 'length == 0'
	history_is 'any(.details | endswith("expired"))' --container thesis --operation purge
}

protected_ones_stay() {
	need_users
	dmg pool create --size=256MiB --ranks=0 --properties=protect:on,keep_destroyed:1h vault
	allow_users vault
	refusal 'the pool is protected' dmg pool destroy --force --recursive vault
	dmg pool set-prop vault protect:off
	fails_with 'No such file' daos container create --type=POSIX --properties=protect:on --path=/nonexistent/link vault gold
	kept_are vault 'length == 0'
	daos container create --type=POSIX --properties=protect:on --group="$user1@" --path="$work/gold" vault gold
	daos container get-prop vault gold | grep '(protect) *on'
	daos container update-acl vault gold -e A:G:GROUP@:rwtT
	refusal 'it is protected' as_other_user daos container destroy --force vault gold
	refusal 'it is protected' daos container destroy --path="$work/gold"
	daos container query --path="$work/gold"
	refusal DER_NO_PERM as_user daos container set-prop vault gold protect:off
	refusal 'container gold is protected' dmg pool destroy --force --recursive vault
	dmg container unprotect vault gold
	daos container destroy vault gold
	refusal 'keeps destroyed containers' dmg pool destroy vault
	dmg pool destroy --recursive vault
}

undeleted_links() {
	dmg pool set-prop tank keep_destroyed:1h
	filled tank linked --path="$mnt/link"
	diff -r --no-dereference "$small_tree" "$mnt/link/tree"
	daos container destroy --force tank linked
	refusal 'needs no --path' daos container undelete tank linked --path="$work"
	daos container undelete tank linked
	eventually touch "$mnt/link/again"
	daos container link tank linked --path="$work/link"
	refusal 'give --force' daos container destroy --path="$work/link" # the mount has it open
	daos container destroy --force --path="$work/link"
	not test -e "$work/link"
	daos container undelete tank linked --path="$work/link"
	daos container query --path="$work/link" | grep linked
	is_whole tank linked
}

kept_space_is_charged() {
	write() { mounted small "$1" sh -c "dd if=/dev/zero of=m/f bs=1M count=$2 conv=fsync 2>said || true"; }
	fits() { write next 20 && not grep '^dd:' said; }
	dmg pool create --scm-size=32MiB --nvme-size=64MiB --ranks=0 --properties=keep_destroyed:1h small
	for name in big next; do daos container create --type=POSIX small $name; done
	write big 100
	grep 'No space' said
	daos container create-snap small big
	eventually health_says 'largest containers: big ([0-9.]* MiB with 1 snapshot)'
	daos container destroy small big
	kept_are small '.[0].bytes > 4e7'
	eventually health_says 'MiB in destroyed containers: big'
	not health_says 'largest containers:.* big'
	dmg pool resize small --nvme-size=160MiB
	eventually not health_says 'destroyed containers\|largest containers'
	dmg pool set-quota small --user root --size 64MiB
	dmg pool list-quotas small | grep '(destroyed)'
	write next 40
	grep 'quota exceeded' said
	daos container purge small big
	eventually fits
	dmg pool destroy --recursive small
}

kept_through_recovery() {
	dmg pool create --size=512MiB --ranks=0-2 --properties=rd_fac:1,keep_destroyed:1h,protect:on moving
	filled moving data --file-oclass=EC_2P1GX
	daos container destroy moving data
	dmg pool extend --wait --ranks=3 moving
	dmg pool exclude --wait --ranks=1 moving
	dmg system backup backup
	qs --stop
	rm "$work"/sys/storage/engine*/scm/ms.*
	daos_server ms restore -o "$work/sys/etc/daos_server.yml" --path backup
	qs --no-copy
	history_is 'length == 1' --pool moving --operation destroy
	refusal 'the pool is protected' dmg pool destroy --recursive moving
	daos container undelete moving data
	is_whole moving data
	daos container check moving data
}

kept_after_conversion() {
	local old
	need_release 1cfd71b3 "${DAOS_TEST_5_0_0:-}"
	qs --clean
	"$old/bin/daos-local" start --dir "$work/sys" --mount "$mnt" --port "$port" --ranks 3 --size 1GiB
	PATH=$old/bin:$PATH filled tank data --properties=rd_fac:1
	refusal 'runs an earlier release' dmg pool destroy --force --recursive tank
	"$old/bin/dmg" -o "$work/sys/etc/daos_control.yml" pool set-prop tank scrub:lazy
	fails_with "is below level 10" daos container list --destroyed tank
	"$old/bin/daos-local" stop --dir "$work/sys"

	qs --no-copy
	dmg pool set-prop tank scrub:timed
	dmg pool set-prop tank keep_destroyed:1h
	fails_with "install the release of the servers" "$old/bin/daos" container destroy tank data
	daos container destroy tank data
	history_is 'map(.operation) == ["system upgrade", "pool set-prop", "pool set-prop", "container destroy"]'
	eventually has_replicas 3
	dmg system restart --rolling --force
	daos container undelete tank data
	is_whole tank data
}

leftovers_are_not_kept() {
	dmg pool create --scm-size=16MiB --nvme-size=16MiB --properties=keep_destroyed:1d tidy
	fails_with DER_INVAL daos container create --type=POSIX --properties=rd_fac:1 --dir-oclass=S1 tidy half
	history_is 'length == 1' --container half --operation destroy
	daos container create --type=POSIX tidy whole
	daos container clone --src daos://tidy/whole --dst daos://tidy/twin
	history_is 'map(select(.operation == "container destroy")) | length == 1' --pool tidy
	kept_are tidy 'length == 0'
	dmg pool destroy --recursive tidy
}
