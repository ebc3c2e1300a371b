# shellcheck shell=bash
# The smaller commands of `daos`: the system, links, attributes of paths, repairs and questions to a mount.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests daos_first_look daos_redundancy_notice
full_tests daos_system daos_names_from_env daos_link daos_reset_and_chmod daos_mount_usage daos_fix_sb daos_fix_entry daos_net_test
full_tests daos_fix_sb_lost

setup() {
	qs --ranks 2 --size 2GiB --no-copy
	gcc -o "$work/damage" "$helpers/programs/damage.c" -I"$prefix/include" -L"$prefix/lib64" -Wl,-rpath,"$prefix/lib64" -ldaos
}

field() { python3 -c 'import json, sys; r = json.load(sys.stdin)["response"]; print(eval(sys.argv[1]))' "$1"; }

daos_first_look() {
	local tool
	for tool in dmg daos; do
		$tool pool list | grep -E '^tank .* Ready +0% '
		$tool pool query tank | grep -F -- '- Reserve (space_rb): '
		$tool -j pool query tank | jq -e '.response.tier_stats | .[0].reserve == 0 and (.[1] | .reserve / .total * 100 | round) == 5'
	done
	dmg -j system query | jq -e '.response.members | all(.fault_domain == "/local/rank\(.rank)")'
	[ "$(daos container get-prop tank home | wc -L)" -le 100 ]
}

notices() { # notices OPTION...: how often the creation of a container speaks of missing redundancy
	daos container create --type=POSIX "$@" 2>said >/dev/null && awk '/NOTICE: .* no redundancy.*rd_fac:1/ { nr++ } END { print nr + 0 }' said
}

daos_redundancy_notice() {
	local pool
	without_redundancy "the notice is about containers that have none"
	dmg pool create --size 256MiB bare
	dmg pool create --size 256MiB --ranks 0 single
	dmg pool create --size 256MiB --properties rd_fac:1 safe
	[ "$(notices -j bare)" = 0 ]
	[ "$(notices safe)" = 0 ]
	[ "$(notices single)" = 0 ]
	[ "$(notices --properties=rd_fac:1 bare)" = 0 ]
	[ "$(notices --oclass=RP_2G1 bare)" = 0 ]
	[ "$(notices --properties=rd_fac:0 safe)" = 1 ]
	[ "$(notices bare)" = 1 ]
	[ "$(notices --file-oclass=RP_2G1 bare)" = 1 ]
	grep 'the directories of' said
	for pool in bare single safe; do dmg pool destroy --recursive $pool; done
}

daos_system() {
	daos system query | grep 'name: daos_server'
	[ "$(daos -j sys query | field '[u["rank"] for u in r["rank_uris"]]')" = '[0, 1]' ]
	[ "$(daos -j server-version | field 'r["version"]')" = "$(daos -j version | field 'r["version"]')" ]
	fails_with DER_NONEXIST daos system query --sys-name other
	daos health check -v | grep HEALTHY
}

daos_names_from_env() {
	DAOS_POOL=tank DAOS_CONT=home daos container check | grep -x 'inconsistent: 0'
	DAOS_POOL=tank DAOS_CONTAINER=home daos container check | grep 'container home'
	DAOS_POOL=tank daos pool autotest --skip-big
	DAOS_POOL=tank DAOS_CONT=home not daos container destroy --force 2>said
	grep 'no pool label' said
}

daos_link() {
	daos container link tank home --path "$work/link"
	daos container stat --path "$work/link" | grep -w home
	fails_with 'File exists' daos container link tank home --path "$work/link"
	fails_with DER_NONEXIST daos container link tank missing --path "$work/other"
	not test -e "$work/other"
	daos container create --type=POSIX tank inner
	daos container link tank inner --path "$mnt/inner"
	daos container query --path "$mnt/inner" | grep -w inner
}

daos_reset_and_chmod() {
	local at=(tank classes --dfs-path /dir) mnt=$work/classes before
	daos container create --type=POSIX --properties=rd_fac:0 tank classes
	start-dfuse.sh -m "$mnt" --pool tank --cont classes
	mkdir -p "$mnt/dir/sub"
	before=$(daos filesystem get-attr "${at[@]}")
	daos filesystem set-attr "${at[@]}" --oclass RP_2G1 --chunk-size 4KiB
	daos filesystem reset-oclass "${at[@]}"
	daos filesystem get-attr "${at[@]}" >said
	not grep RP_2G1 said
	grep 'Chunk Size = 4096' said
	daos filesystem set-attr "${at[@]}" --oclass RP_2G1
	daos filesystem reset-chunk-size "${at[@]}"
	daos filesystem get-attr "${at[@]}" >said
	grep RP_2G1 said
	not grep 'Chunk Size = 4096' said
	daos filesystem set-attr "${at[@]}" --chunk-size 4KiB
	daos filesystem reset-attr --path "$mnt/dir"
	[ "$(daos filesystem get-attr "${at[@]}")" = "$before" ]

	daos filesystem chmod --path "$mnt/dir" --mode 1750
	[ "$(stat -c %a "$mnt/dir")" = 1750 ]
	fails_with 'not an octal mode' daos filesystem chmod "${at[@]}" --mode 789
	daos filesystem scan tank classes --dir-name /dir
	unmount "$mnt"
}

daos_mount_usage() {
	local ino
	echo data >"$mnt/known"
	ino=$(stat -c %i "$mnt/known")
	resident() { [ "$(daos -j filesystem query "$mnt" --inode "$ino" | field 'r["resident"]')" = "$1" ]; }
	resident True
	[ "$(daos -j filesystem query "$mnt" 3<"$mnt/known" | field 'r["open_files"]')" -ge 1 ]
	daos filesystem evict "$mnt/known" | grep "Evicted inode: $ino"
	eventually resident False
	[ "$(cat "$mnt/known")" = data ]
	daos filesystem evict "$mnt"
	not daos filesystem query "$work" 2>said
	grep 'not in a mount of dfuse' said
}

reads_whole() { # reads_whole CONTAINER: it holds $small_tree
	rm -rf back
	daos filesystem copy -s "daos://tank/$1" -d back && diff -r --no-dereference "$small_tree" back
}

daos_fix_sb() {
	daos filesystem copy -s "$small_tree/." -d daos://tank/super
	not daos filesystem fix-sb tank super 2>said
	grep 'not damaged' said
	"$work/damage" tank super punch /
	fails_with 'failed to mount' reads_whole super
	daos filesystem fix-root tank super
	reads_whole super
	"$work/damage" tank super punch DFS_SB_METADATA
	not daos filesystem fix-root tank super 2>said
	grep fix-sb said
	daos filesystem fix-sb tank super --chunk-size 2MiB
	reads_whole super
	daos container query tank super | grep 'Chunk Size *: 2.0 MiB'
	not daos filesystem fix-root tank home 2>said # it is mounted
	grep DER_BUSY said
}

daos_fix_entry() {
	local name
	daos filesystem copy -s "$small_tree/." -d daos://tank/entries
	for name in file1 dir2 link; do
		"$work/damage" tank entries mode $name
		fails_with '1 error' reads_whole entries
		daos filesystem fix-entry tank entries --dfs-path /$name --type
		reads_whole entries
	done
	fails_with 'only a file has a chunk size' daos filesystem fix-entry tank entries --dfs-path /dir2 --chunk-size 1MiB
	fails_with 'No such file' daos filesystem fix-entry tank entries --dfs-path /missing --type

	head -c 3M /dev/urandom >large
	daos filesystem copy -s large -d daos://tank/entries
	daos filesystem fix-entry tank entries --dfs-path /large --chunk-size 2MiB
	daos filesystem copy -s daos://tank/entries/large -d wrong
	not cmp large wrong
	daos filesystem fix-entry tank entries --dfs-path /large --chunk-size 1MiB
	daos filesystem copy -s daos://tank/entries/large -d right
	cmp large right
}

daos_net_test() {
	[ "$(daos -j health net-test -c 50 -t 0-1 -s 48KiB | field '[e["status"] for e in r["results"]]')" = '[0, 0, 0, 0]' ]
	daos health net-test -c 50 -r 1 -m 1 -s 0 -yv | grep '^1  *0 .*MB/s.* us.* us.* us'
	fails_with 'no rank 9' daos health net-test -r 9
	fails_with 'not a size of up to' daos health net-test -s 1MiB
	dmg system stop --ranks 1
	not daos health net-test -c 5 >said
	grep '^1  *0  *DER_UNREACH' said
	grep '^0  *0 .*Mbps' said
	dmg system start --ranks 1
}

rebuilt() { dmg pool query tank | grep 'Rebuild done'; }
daos_fix_sb_lost() { # the last one: the pool loses a rank
	local cont ids ranks
	rank_of() { daos object query tank "$cont" "$1" | awk -F '[ :]+' '/replica/ { print $3 }'; }
	for cont in lost{1..9}; do # until the superblock and the root lie on different ranks
		daos container create --type=POSIX --properties=rd_fac:0 tank "$cont" # one rank takes the superblock with it
		daos filesystem copy -s "$small_tree/link" -d "daos://tank/$cont/name"
		mapfile -t ids < <(daos container list-objects tank "$cont" | grep '\.0$' | sort)
		ranks=("$(rank_of "${ids[0]}")" "$(rank_of "${ids[1]}")")
		[ "${ranks[0]}" = "${ranks[1]}" ] || break
	done
	[ "${ranks[0]}" != "${ranks[1]}" ] || skip "the superblock and the root share a rank"
	dmg system stop --ranks "${ranks[0]}"
	dmg pool exclude tank --ranks "${ranks[0]}" --force --wait
	daos container set-prop tank "$cont" status:HEALTHY
	eventually rebuilt
	fails_with 'Input/output error' daos filesystem get-attr tank "$cont" --dfs-path /name
	daos filesystem fix-sb tank "$cont"
	daos filesystem get-attr tank "$cont" --dfs-path /name
}
