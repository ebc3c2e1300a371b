# shellcheck shell=bash
# Some objects or cells go on with an older copy, while the others are newer. After the repair they agree.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests older_directory older_cells older_orphans older_arrays older_stripes older_rollback older_superblock older_parity

first_orphan_object=$((0x0508000100000002)).0
superblock_hi=$((0x0008000100000000))

setup() {
	qs --ranks 4 --size 1GiB --no-copy
	no_rebuilds
	mkdir m
	head -c 300000 /dev/urandom >data
}

mounted() {
	DFS_WIDEN_NAMES=16 dfuse -m "$work/m" --pool "$pool" --cont "${cont:-c}" --disable-caching
	"$@"
	unmount "$work/m"
}
fresh() { # fresh POOL OPTION-OF-CREATE...
	pool=$1
	dmg system start
	eventually dmg pool create --ranks=0-3 --scm-size=16MiB --nvme-size=48MiB --properties=self_heal:exclude "$pool"
	daos container create --type=POSIX --properties=rd_fac:1,ec_cell_sz:32768 "${@:2}" "$pool" c
}
oid_of() { daos filesystem get-attr "$pool" c --dfs-path "$1" | awk '/^OID/ { print $3 }'; }
ranks_find() { mapfile -t ranks < <(daos object query "$pool" c --oid "$1" | awk -F'[ :]' '/^replica/ { print $3 }'); }
is_rebuilt() { dmg pool query "$pool" | grep 'Rebuild done'; }
go_back() { # go_back STOPPED-RANK LOST-RANK
	dmg system stop --force --ranks="$2"
	dmg system start --ranks="$1"
	eventually dmg pool exclude "$pool" --ranks="$2" --force
	fails_with 'makes the loss final' daos filesystem scan "$pool" c
	fails_with 'which is UNCLEAN' daos filesystem copy --src "daos://$pool/c" --dst copy
	daos container set-prop "$pool" c status:HEALTHY
	dmg system history --pool "$pool" | grep accept-exclusion
	eventually is_rebuilt
}
with_library() { # with_library PYTHON: it finds the library in `daos`, and the container's handle in `cont`
	python3 -c 'import ctypes as c, sys
daos, pool, cont = c.CDLL(sys.argv[1]), c.c_uint64(), c.c_uint64()
READ_WRITE = 2
assert daos.daos_init() == 0
assert daos.daos_pool_connect2(sys.argv[2].encode(), None, READ_WRITE, c.byref(pool), None, None) == 0
assert daos.daos_cont_open2(pool, b"c", READ_WRITE, c.byref(cont), None, None) == 0
'"$1"'
assert daos.daos_cont_close(cont, None) == 0' "$(dirname "$(type -P daos)")/../lib64/libdaos.so" "$pool"
}
library_rollback() { # library_rollback SNAPSHOT: prints the result
	local epoch
	epoch=$(daos container list-snaps "$pool" c | grep -w "$1" | grep -o '0x[0-9a-f]*')
	with_library "print(daos.daos_cont_rollback(cont, c.c_uint64($epoch), None))"
}

before() { # only d has two replicas
	mkdir m/other
	daos filesystem set-attr --path m --oclass=RP_2G1
	mkdir m/d
	daos filesystem set-attr --path m/d --oclass=RP_3G1
	for name in renamed linked linked_later migrated deleted; do cp data m/d/$name; done
	ln m/d/linked m/other/linked
	daos filesystem set-attr --path m/d --oclass=RP_2G1
	for i in {1..8}; do head -c 100 data >"m/d/grown$i"; done
}
meanwhile() {
	mv m/d/renamed m/other
	ln m/d/linked_later m/other
	rm m/d/linked m/d/deleted
	daos filesystem migrate --chunk-size=2MiB m/d/migrated
	for i in {1..8}; do tail -c +101 data >>"m/d/grown$i"; done
	touch m/d/later{1..80}
}
afterwards() {
	[ ! -e m/d/renamed ]
	[ ! -e m/d/migrated ]
	[ "$(stat -c %h m/d/linked_later)" = 2 ]
	rm m/other/linked_later
	cmp data m/d/linked_later
	cmp data m/lost+found/*/*
	rm -r m/d/linked m/lost+found
	cmp data m/other/linked
	cmp data m/other/renamed
	for i in {1..8}; do # the array of some has an older copy too
		cmp -s data "m/d/grown$i" && continue
		truncate -s 200000 "m/d/grown$i"
		cmp -i 100 -n 199900 /dev/zero "m/d/grown$i"
	done
	touch m/d/new{1..80}
	[ "$(find m/d -name 'new*' | wc -l)" = 80 ]
}
older_directory() {
	fresh old --dir-oclass=RP_3G1
	mounted before
	daos container create-snap old c --snap=before
	ranks_find "$(oid_of /d)"
	dmg system stop --ranks="${ranks[0]}"
	mounted meanwhile
	daos container create-snap old c --snap=meanwhile
	go_back "${ranks[0]}" "${ranks[1]}"
	fails_with 'Number of damaged files' daos filesystem check --flags=evict old c
	daos filesystem check --flags=evict,unlink,relink old c | tee said
	[ "$(sed -n 's/.*empty file that may have been deleted or replaced: //p' said | sort -u)" = /d/deleted ]
	daos filesystem check --flags=remove old c
	daos filesystem check old c | grep 'leaked OIDs in namespace = 0'
	fails_with 'which is unchanged' daos container rollback old c --snap=meanwhile
	fails_with DER_NONEXIST daos container rollback old c --epc=12345
	[ "$(library_rollback meanwhile)" = -2026 ] # DER_DATA_LOSS
	daos container create-snap old c --snap=repaired
	[ "$(library_rollback repaired)" = 0 ]
	mounted afterwards
	daos container rollback old c --snap=before 2>said
	grep 'a rollback can undo the repair' said
	mounted cmp data m/d/deleted
}

cells_store() { for i in {1..24}; do cp data "m/$i"; done; }
cells_cut() { for i in {1..24}; do truncate -s $((i % 2 * 1000)) "m/$i"; done; }
cells_are_gone() {
	truncate -s 300000 m/{1..24}
	for i in {1..24}; do cmp -i 1000 -n 299000 /dev/zero "m/$i"; done
	cmp -n 1000 data m/1
}
older_cells() { # the parity is lost, and only one data member has seen a truncation
	fresh cells --dir-oclass=RP_3G1 --file-oclass=EC_2P1G1 --chunk-size=128KiB
	mounted cells_store
	ranks_find "$(oid_of /1)"
	dmg system stop --ranks="${ranks[0]}"
	mounted cells_cut
	go_back "${ranks[0]}" "${ranks[2]}"
	daos container check cells c
	mounted cells_are_gone
}

replicas_store() {
	daos filesystem set-attr --path m --oclass=RP_3G1
	mkdir m/d
	daos filesystem set-attr --path m/d --oclass=RP_3G1
	for i in {1..20}; do cp data "m/d/$i"; done
}
object_nr() { daos container list-objects "$pool" c | wc -l; }
has_more_objects() { [ "$(object_nr)" -gt "$1" ]; }
stop_while_migrating() {
	local nr
	nr=$(object_nr)
	daos filesystem migrate --oclass=RP_3G1 --chunk-size=2MiB m/d/* &
	eventually has_more_objects $((nr + 10))
	dmg system stop --ranks="${ranks[0]}"
	wait $!
}
replicas_are_intact() { for i in {1..20}; do cmp data "m/d/$i"; done; }
original_and_clone_are_intact() {
	daos container clone --src "daos://$pool/c" --dst "daos://$pool/clone"
	local cont
	for cont in c clone; do
		daos filesystem check --flags=evict,unlink,relink "$pool" $cont
		mounted replicas_are_intact
	done
}
older_orphans() { # an orphan object has missed the end of migrations
	fresh orphans
	mounted replicas_store
	ranks_find $first_orphan_object
	mounted stop_while_migrating
	go_back "${ranks[0]}" "${ranks[1]}"
	original_and_clone_are_intact
}

arrays_store() {
	for i in {1..40}; do head -c 100000 data >"m/$i"; done
	cp data m/migrated
}
arrays_change() {
	for i in {1..40}; do tail -c 100000 data >>"m/$i"; done
	daos filesystem migrate --oclass=RP_3G1 m/migrated
}
arrays_hide_nothing() {
	truncate -s 0 m/{1..40}
	truncate -s 250000 m/{1..40}
	for i in {1..40}; do cmp -n 250000 /dev/zero "m/$i"; done
	touch m/migrated
}
older_arrays() { # home groups have missed their summaries, and a migration has kept a file's times
	local began written
	fresh arrays --dir-oclass=RP_3G1 --file-oclass=RP_2G2 --chunk-size=128KiB
	mounted arrays_store
	ranks_find "$(oid_of /1)"
	dmg system stop --ranks="${ranks[0]}"
	began=$(date +%s)
	mounted arrays_change
	go_back "${ranks[0]}" "${ranks[1]}"
	daos filesystem check --flags=evict,unlink,relink arrays c | tee said
	mounted arrays_hide_nothing
	grep 'migrated before the loss = 1$' said
	written=$(grep -oP -m1 'data was written at \K.*(?=: /migrated$)' said)
	[ "$(date -d "$written" +%s)" -ge $((began - 1)) ]
	daos filesystem check --flags=evict arrays c >said
	[ "$(grep -c migrated said)" = 0 ]
}

stripes_overwrite() { for i in {1..24}; do dd if=/dev/urandom of="m/$i" bs=128k count=1 conv=notrunc; done; }
stripes_are_intact() { for i in {1..24}; do cmp data "m/$i"; done; }
older_stripes() { # a snapshot has lost stripes, which no size shows
	fresh stripes --dir-oclass=RP_3G1 --file-oclass=EC_2P1G1 --chunk-size=128KiB
	mounted cells_store
	ranks_find "$(oid_of /1)"
	dmg system stop --ranks="${ranks[0]}"
	mounted stripes_overwrite
	daos container create-snap stripes c --snap=meanwhile
	go_back "${ranks[0]}" "${ranks[1]}"
	daos filesystem check --flags=evict,unlink,relink stripes c
	daos filesystem check --flags=evict,remove stripes c
	mounted cells_store
	fails_with 'which is unchanged' daos container rollback stripes c --snap=meanwhile
	mounted stripes_are_intact
}

stop_with_orphans() (
	# shellcheck disable=SC2034 # the files stay open until the subshell ends
	for name in m/d/*; do exec {fd}<"$name"; done
	rm m/d/*
	dmg system stop --ranks="${ranks[0]}"
)
rollback_miss() { # rollback_miss OBJECT-WITH-ORPHANS
	mounted replicas_store
	daos container create-snap "$pool" c --snap=before
	ranks_find "$1"
	mounted stop_with_orphans
	daos container rollback "$pool" c --snap=before
	go_back "${ranks[0]}" "${ranks[1]}"
	original_and_clone_are_intact
}
older_rollback() { # an orphan object has missed the rollback that brought its files back
	fresh rolled
	rollback_miss $first_orphan_object
}
older_superblock() { # the same in a container without orphan objects, as earlier releases made it
	fresh super
	with_library "
class Oid(c.Structure): _fields_ = [('lo', c.c_uint64), ('hi', c.c_uint64)]
class Key(c.Structure): _fields_ = [('buf', c.c_char_p), ('room', c.c_size_t), ('len', c.c_size_t)]
def key(name): return c.byref(Key(name, len(name), len(name)))
obj, none = c.c_uint64(), c.c_uint64()
assert daos.daos_obj_open(cont, Oid(0, $superblock_hi), 4, c.byref(obj), None) == 0
assert daos.daos_obj_punch_akeys(obj, none, c.c_uint64(1), key(b'DFS_SB_METADATA'), 1, key(b'DFS_ORPHAN_OBJECTS'), None) == 0
assert daos.daos_obj_close(obj, None) == 0"
	rollback_miss $superblock_hi.0
}

stripes_patch() {
	for i in {1..24}; do printf patch | dd of="m/$i" bs=5 seek=7000 conv=notrunc; done
	cp m/1 patched
}
snapshots_are_intact() {
	for i in {1..24}; do
		cmp data "m/.snapshots/first/$i"
		cmp patched "m/.snapshots/second/$i"
	done
	fails_with 'Input/output error' md5sum m/.snapshots/meanwhile/1
	fails_with 'Input/output error' md5sum m/1
}
older_parity() { # the parity has missed writes of full stripes, and earlier snapshots need it for a lost member
	fresh parity --dir-oclass=RP_4G1 --file-oclass=EC_2P1G1 --chunk-size=128KiB
	mounted cells_store
	daos container create-snap parity c --snap=first
	mounted stripes_patch
	daos container create-snap parity c --snap=second
	ranks_find "$(oid_of /1)"
	dmg system stop --ranks="${ranks[2]}"
	mounted stripes_overwrite
	daos container create-snap parity c --snap=meanwhile
	mounted stripes_overwrite
	go_back "${ranks[2]}" "${ranks[0]}"
	mounted snapshots_are_intact
	fails_with 'data is lost (see' daos filesystem copy --src daos://parity/c --dst copy
	fails_with 'removes the damaged files' daos filesystem check --flags=evict parity c
	fails_with 'leave verify out' daos filesystem check --flags=evict,verify parity c # three ranks are left for RP_4
	daos filesystem check --flags=evict,unlink,relink parity c
	daos filesystem check --flags=evict,remove parity c
	daos container rollback parity c --snap=first
	mounted stripes_are_intact
}
