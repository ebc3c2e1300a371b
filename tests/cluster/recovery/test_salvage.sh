# shellcheck shell=bash
# After an accepted loss, the manual's steps bring back every file that is left, and the container works as before.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
without_redundancy "the tests lose data by losing one rank"

full_tests lost_root
full_tests create_while_excluded accept_while_protected found_project_file relink_over_quota lost_root_entry chunk_sizes_are_proven lost_superblock widened_directory small_files_grow rank_only_stopped salvage_refusals

setup() {
	qs --ranks 4 --size 1GiB --no-copy
	no_rebuilds
	mkdir m
	head -c 300000 /dev/urandom >data
	head -c 5M /dev/urandom >large
}

mounted() { # mounted COMMAND...: with $pool/c at m
	start-dfuse.sh -m "$work/m" --pool "$pool" --cont c
	"$@"
	unmount "$work/m"
}
fresh() { # fresh POOL [OPTION...]: with the container c
	pool=$1
	dmg pool create --scm-size=16MiB --nvme-size=64MiB --properties=self_heal:exclude "$pool"
	daos container create --type=POSIX "${@:2}" "$pool" c
}
check() { daos filesystem check "$@" "$pool" c; }
rank_of_id() { daos object query "$pool" c --oid "$1" | awk -F'[ :]' '/^replica/ { print $3 }'; }
id_of() { daos filesystem get-attr "$pool" c --dfs-path "$1" | awk '/^OID/ { print $3 }'; }
rank_of() { rank_of_id "$(id_of "$1")"; }
superblock_rank() { rank_of_id "$(($(id_of / | cut -d . -f 1) - 1)).0"; }
spare_rank() { seq 0 3 | grep -vxF "$(superblock_rank && rank_of / && rank_of "$1")" | tail -n 1; } # also without that path
lose() { # a rank that starts before the loss is accepted would bring its data back
	dmg system stop --ranks="$1"
	dmg pool exclude "$pool" --ranks="$1" --force --wait
	daos container set-prop "$pool" c status:HEALTHY
	dmg system start --ranks="$1"
}
repair() {
	check --flags=evict,unlink,relink | tee said
	check --flags=remove | tee -a said
	grep 'The repair is complete' said
	check | grep 'leaked OIDs in namespace = 0'
}

copies_store() { for i in {1..8}; do install -D data "m/d$i/f"; done; }
copies_found() { [ "$(find m -type f -exec cmp -s data {} \; -print | wc -l)" = "$1" ]; }
lost_root() {
	fresh root --file-oclass=EC_2P1G1
	mounted copies_store
	daos container create-snap root c --snap=old
	daos filesystem backup daos://root/c backup
	daos filesystem backup daos://root/c abandoned
	lose "$(rank_of /)"
	fails_with 'damaged files and directories = 1' check
	repair
	grep 'repairing damaged directory: /$' said
	dmg system history | grep 'container repair'
	mounted copies_found 8
	not daos container rollback root c --snap=old 2>said
	grep 'which is unchanged: it or the snapshot has lost data' said
	fails_with 'give them up with --accept-loss' daos filesystem backup daos://root/c backup --full --force
	[ "$(find backup/d? -type f | wc -l)" = 8 ]
	daos filesystem backup daos://root/c abandoned --accept-loss --force
	not test -e abandoned/d8
	daos filesystem backup daos://root/c abandoned
	daos filesystem copy --src backup --dst daos://root/c
	mounted copies_found 16
	touch empty
	cat data data >appended
	daos filesystem copy --src empty --dst daos://root/c/d8/f
	cp large anew
	daos filesystem copy --src anew --dst daos://root/c/d7/f
	fails_with 'last good copies of 2 entries' daos filesystem backup daos://root/c backup
	daos filesystem copy --src backup --dst daos://root/c --replace-newer
	daos filesystem copy --src appended --dst daos://root/c/d6/f
	daos filesystem backup daos://root/c backup
	cmp data backup/d8/f
	cmp appended backup/d6/f
}

lost_superblock() {
	fresh super --file-oclass=RP_2G1
	mounted copies_store
	lose "$(superblock_rank)"
	not check 2>said
	grep 'has lost its superblock.*fix-sb super c' said
	daos filesystem fix-sb --chunk-size=2MiB super c
	repair
	mounted copies_found 8
	daos container query super c | grep 'Chunk Size *: 2.0 MiB'
}

relink_over_quota() {
	fresh quota --file-oclass=RP_2G1
	mounted copies_store
	daos container set-prop quota c quota_files:1
	lose "$(rank_of /)"
	not check --flags=evict,unlink,relink 2>said
	grep 'have the quota raised' said
	not check --flags=remove 2>said
	grep 'last relink has not ended' said
	daos container set-prop quota c quota_files:100
	repair
	mounted copies_found 8
}

create_while_excluded() { # a user cannot give up the data of others
	local rank
	need_users
	fresh shared
	allow_users shared
	as_user daos container create shared early
	mounted copies_store
	rank=$(rank_of /)
	fails_with 'no forced exclusion' dmg pool accept-loss shared
	dmg system stop --ranks="$rank"
	dmg pool exclude shared --ranks="$rank" --force --wait
	fails_with 'dmg pool accept-loss' as_user daos container create --type=POSIX shared scratch
	fails_with 'dmg pool accept-loss' daos container create shared scratch
	fails_with 'dmg pool accept-loss' daos filesystem copy --src "$small_tree" --dst daos://shared/scratch
	dmg pool create --scm-size=16MiB --nvme-size=16MiB --ranks=$(((rank + 1) % 2)) aside
	daos container create aside plain
	fails_with 'dmg pool accept-loss' daos container clone --src daos://aside/plain --dst daos://shared/scratch
	dmg pool destroy --recursive aside
	fails_with "other users' data" as_user daos container set-prop shared early status:HEALTHY
	as_user daos container create --type=POSIX --properties=rd_fac:1 shared covered
	dmg system start --ranks="$rank"
	dmg pool reintegrate shared --ranks="$rank" --wait
	mounted copies_found 8

	dmg system stop --ranks="$rank"
	dmg pool exclude shared --ranks="$rank" --force --wait
	dmg pool accept-loss shared
	dmg system history --pool shared | grep 'pool accept-loss'
	daos container get-prop shared c status | grep UNCLEAN
	as_user daos container create --type=POSIX shared own
	as_user daos container set-prop shared early status:HEALTHY
	dmg system start --ranks="$rank"
}

accept_while_protected() { # an owner gives up what is hers, and protect changes nothing
	need_users
	fresh guarded --properties=protect:on
	allow_users guarded
	as_user daos container create guarded theirs
	dmg system stop --ranks=3
	dmg pool exclude guarded --ranks=3 --force --wait
	fails_with "other users' data" daos container set-prop guarded c status:HEALTHY
	dmg pool set-prop guarded protect:off
	fails_with "other users' data" daos container set-prop guarded c status:HEALTHY
	daos container get-prop guarded c status | grep UNCLEAN
	dmg container set-owner guarded theirs --user root@
	daos container set-prop guarded c status:HEALTHY
	dmg system history --container c | grep accept-exclusion
	daos container set-prop guarded theirs status:HEALTHY
	dmg system start --ranks=3
}

project_store() {
	mkdir m/p
	daos filesystem set-quota --path m/p --size 1GiB
	cp data m/p/f
}
found_link() { for dir in m/lost+found/*/; do find "$dir" -maxdepth 1 -type f -exec ln {} "$dir/link" \;; done; }
found_project_file() {
	fresh project --file-oclass=RP_2G1
	mounted project_store
	lose "$(rank_of /p)"
	repair
	mounted found_link
	mounted copies_found 2
}

lost_root_entry() { # each rank has another part of a wide superblock
	for rank in 0 1 2 3; do
		fresh "entry$rank" --dir-oclass=SX
		lose "$rank"
		if ! check 2>said && grep fix-sb said; then daos filesystem fix-sb "$pool" c; fi
		check --flags=unlink,relink
		mounted touch m/new
		dmg pool destroy --recursive "$pool"
	done
}

chunks_store() { # with chunks of 1 MiB, "holes" would look like a file without any
	cp large m/large
	daos filesystem set-attr --path m/holes --chunk-size=4MiB
	daos filesystem set-attr --path m/largest --chunk-size=4MiB
	for file in holes m/holes; do
		dd if=large of=$file bs=1M count=1 conv=notrunc
		dd if=data of=$file bs=1M seek=4 conv=notrunc
	done
	cat large >>m/largest
}
chunk_sizes_are_proven() {
	local holes large largest
	fresh sizes --file-oclass=RP_2G1
	mounted chunks_store
	holes=$(id_of /holes) large=$(id_of /large) largest=$(id_of /largest)
	lose "$(rank_of /)"
	not check --flags=evict,unlink,relink --dir-name=f >said
	[ "$(grep -c 'chunk size is unknown' said)" = 2 ]
	fails_with 'is not removed: its chunk size is unknown' check --flags=remove
	fails_with 'kept without a name' check --flags=relink --dir-name=f --chunk-size=4MiB --oid="$holes"
	check --flags=relink --dir-name=f --chunk-size=1MiB
	mounted sh -ec "cd m/lost+found/f; cmp $holes $work/holes; cmp $large $work/large; cmp $largest $work/large"
}

names_store() {
	mkdir m/d
	for i in $(seq "$1"); do echo "$i" >"m/d/$i"; done
}
listings_fail() {
	fails_with 'Input/output error' ls -f m/d
	fails_with 'Input/output error' env LD_PRELOAD="$prefix/lib64/libpil4dfs.so" ls -f "$work/m/d"
	fails_with 'Input/output error' daos filesystem find "$work/m/d"
	fails_with 'Input/output error' daos filesystem copy --src "daos://$pool/c/d" --dst copy
	{ cat m/d/{1..200} 2>/dev/null || true; } | sort >readable
}
names_are_left() {
	cat m/d/* | sort | diff readable -
	touch m/d/{1..200}
	rm -r m/d
}
widened_directory() {
	fresh wide
	DFS_WIDEN_NAMES=16 dfuse -m "$work/m" --pool wide --cont c --disable-caching
	names_store 200
	unmount "$work/m"
	daos filesystem fix-entry --type wide c --dfs-path=/d/200
	lose "$(spare_rank /d)"
	mounted listings_fail
	[ "$(wc -l <readable)" -gt 100 ]
	repair
	grep 'repairing damaged directory: /d$' said
	mounted names_are_left
}

growth_harms_nothing() {
	for i in {1..12}; do
		not dd if=large of="m/d/$i" bs=5M oflag=append conv=notrunc,fsync
		[ "$(head -n 1 "m/d/$i")" = "$i" ]
	done
}
all_grow() {
	for i in {1..12}; do
		cp large "m/d/$i"
		cmp large "m/d/$i"
	done
}
small_files_grow() {
	fresh small
	mounted names_store 12
	daos container create-snap small c --snap=old
	lose "$(spare_rank /d)"
	mounted growth_harms_nothing
	check | grep 'The repair is complete'
	mounted all_grow
	daos container rollback small c --snap=old
	mounted grep -x 12 m/d/12
}

superblock_stays() { # at first the command only times out
	DAOS_SILENCE_TIMEOUT=5 DAOS_OP_TIMEOUT=5 not daos filesystem fix-sb stopped c 2>said
	grep 'is not replaced while a rank' said
}
rank_only_stopped() {
	local rank
	fresh stopped
	mounted copies_store
	rank=$(superblock_rank)
	dmg system stop --ranks="$rank"
	eventually superblock_stays
	dmg system start --ranks="$rank"
	mounted copies_found 8
}

salvage_refusals() {
	refused() { # refused PATTERN OPTION...
		not check "${@:2}" 2>said
		grep -- "$1" said
	}
	fresh refusals
	mounted copies_store
	refused 'cannot be combined' --flags=unlink,remove
	refused 'expected the id of a file' --flags=relink --chunk-size=1MiB --oid=12
	refused 'needs --chunk-size' --flags=relink --oid="$(id_of /d1/f)"
	refused 'no file without a name' --flags=relink --chunk-size=1MiB --oid="$(id_of /d1/f)"
	not daos filesystem unlink --dfs-path=/ refusals c 2>said
	grep 'relink` repairs it' said
}
