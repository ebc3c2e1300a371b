# shellcheck shell=bash
# Redundancy that nobody has asked for, and classes that are too wide for the quickstart's system.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

default_tests guides_job weaker_classes
full_tests running_mounts_follow_the_binding
full_tests weaker_classes_elsewhere weaker_files_go owner_decides weakened_is_unprotected named_rd_fac_is_kept narrowing
full_tests copies_tell df_says_what_fits df_after_shrinking snapshots_hold promises one_finding_on_top default_by_domains

guides_options=(--type=POSIX --chunk-size=2097152 "--properties=rd_fac:3,ec_cell_sz:131072,cksum:crc32,srv_cksum:on"
	--file-oclass=EC_16P3GX --dir-oclass=RP_4G1)

setup() {
	DAOS_LOCAL_TARGETS=${DAOS_TEST_TARGETS:-1} qs --size 2GiB --no-copy --narrow
	eventually has_replicas 3
	gcc -o named_class "$helpers/programs/named_class.c" -I"$prefix/include" -L"$prefix/lib64" -Wl,-rpath,"$prefix/lib64" -ldaos -ldfs
}

rd_fac_of() { daos -j container query "$1" "$2" | jq .response.redundancy_factor; }
pool_rd_fac() { dmg -j pool get-prop "$1" rd_fac | jq -r '.response[0].value'; }
weakens() { # weakens CONTAINER COMMAND...: the command succeeds with one notice, and leaves the container with rd_fac 0
	"${@:2}" 2>said || { cat said && false; }
	[ "$(grep -c NOTICE said)" = 1 ]
	grep 'has less redundancy than the default rd_fac 1' said
	[ "$(rd_fac_of tank "$1")" = 0 ]
}
plain() { daos container create --type=POSIX tank "$1" && [ "$(rd_fac_of tank "$1")" = 1 ]; }

guides_job() { # an engine is killed between the job's first and last write
	local job
	need_users
	allow_users tank
	pool=site$$ # the job mounts below /tmp/POOL, and another system may have a pool tank
	dmg pool set-prop tank "label:$pool"
	trap 'dmg pool set-prop "$pool" label:tank; rm -rf --one-file-system "/tmp/$pool"' EXIT
	cat >job.sh <<-'JOB'
		set -e
		daos container create "$@" "$DAOS_POOL" "$DAOS_CONT"
		launch-dfuse.sh "$DAOS_POOL:$DAOS_CONT"
		cd "/tmp/$DAOS_POOL/$DAOS_CONT"
		round=0
		until [ -e "$HOME/killed" ] && ((++round > 2)); do
			if command -v ior; then
				LD_PRELOAD=$DAOS_PRELOAD ior -a POSIX -t 1m -b 4m -w -W -r -R -e -o file
			else
				head -c 4M /dev/urandom >"$HOME/source"
				LD_PRELOAD=$DAOS_PRELOAD dd if="$HOME/source" of=file bs=1M conv=fsync
				LD_PRELOAD=$DAOS_PRELOAD cmp "$HOME/source" file
			fi
			touch "$HOME/writing"
		done
		clean-dfuse.sh "$DAOS_POOL:$DAOS_CONT"
	JOB
	as_user env DAOS_POOL="$pool" DAOS_CONT="job$$" DAOS_PRELOAD="$prefix/lib64/libpil4dfs.so" bash job.sh "${guides_options[@]}" 2>said &
	job=$!
	eventually test -e "$home1/writing" -o ! -e "/proc/$job/exe"
	kill -KILL "$(engine_process "$(dispensable | cut -d ' ' -f 2)")"
	touch "$home1/killed"
	wait $job || { cat said && false; }
	grep 'EC_16P3GX is too wide for this pool, so it is narrowed to RP_4GX' said
	not grep "/tmp/$pool/job$$" /proc/mounts
	as_user daos container destroy "$pool" "job$$"
	whole "$pool"
}

weaker_classes() { # as in the scripts and programs of 7.0.0
	[ "$(rd_fac_of tank home)" = 1 ]
	says ' on' daos container get-prop tank home srv_cksum
	weakens striped daos container create --type=POSIX --file-oclass=SX --dir-oclass=S1 tank striped
	daos filesystem copy --src "$small_tree" --dst daos://tank/striped
	daos container create tank objects
	weakens objects ./named_class tank objects put
	omits NOTICE ./named_class tank objects get # the same ids, although rd_fac has changed
	plain files
	weakens files ./named_class tank files SX
	says ' S' daos filesystem get-attr tank files --dfs-path=/SX
}

weaker_classes_elsewhere() {
	need_users
	daos container create tank by_id
	weakens by_id ./named_class tank by_id stored-id
	plain mounted
	start-dfuse.sh -m "$work/mounted" --pool tank --cont mounted
	mkdir mounted/dir
	daos filesystem set-attr --path mounted/dir --oclass S1
	[ "$(rd_fac_of tank mounted)" = 1 ]
	cp -r "$small_tree" mounted/dir # through a handle that is older than the change
	[ "$(rd_fac_of tank mounted)" = 0 ]
	diff -r --no-dereference "$small_tree" mounted/dir/small_tree
	unmount "$work/mounted"
	daos container create --type=PYTHON tank python
	weakens python env PYTHONPATH="$(echo "$prefix"/lib64/python3*/site-packages)" /usr/bin/python3 -c 'import pydaos
pydaos.DCont("tank", "python").dict("d", {"k": b"v"}, cid="OC_SX")'
	allow_users tank
	plain shared # a user who may write, but not set properties
	daos container update-acl tank shared -e "A::$user1@:rw"
	daos filesystem chmod tank shared --dfs-path=/ --mode=0755 # a command that is refused weakens nothing
	fails_with 'does not let user' as_user daos filesystem set-attr tank shared --dfs-path=/ --oclass=SX
	fails_with 'does not let user' as_user daos filesystem set-attr tank shared --dfs-path=/new --oclass=SX
	fails_with 'No such file' daos filesystem migrate daos://tank/shared/absent --oclass=SX
	[ "$(rd_fac_of tank shared)" = 1 ]
	daos filesystem chmod tank shared --dfs-path=/ --mode=0777
	weakens shared as_user ./named_class tank shared S1
	daos container create tank source # a clone inherits both the default and its loss
	daos container clone --src daos://tank/source --dst daos://tank/clone
	weakens clone ./named_class tank clone put
	daos container clone --src daos://tank/clone --dst daos://tank/second_clone
	./named_class tank second_clone get
}

has_rd_fac() { [ "$(rd_fac_of tank "$1")" = "$2" ]; }
mount_plain() { plain "$1" && start-dfuse.sh -m "$work/$1" --pool tank --cont "$1"; }

weaker_files_go() { # by removal and by migration
	mount_plain bench
	mkdir bench/scratch bench/kept
	daos filesystem set-attr --path bench/scratch --oclass SX
	daos filesystem set-attr --path bench/kept --oclass S1
	mkdir bench/scratch/tree
	touch bench/scratch/tree/file{1..20}
	head -c 3M /dev/urandom | tee source bench/scratch/tree/large bench/safe >bench/kept/file
	health_says "Container bench of pool tank has rd_fac 0 instead of 1, because user $(id -un)@* stored"
	rm -r bench/scratch/tree
	unmount "$work/bench"
	[ "$(daos filesystem find daos://tank/bench -type f -weaker)" = daos://tank/bench/kept/file ]
	omits 'redundancy' daos filesystem copy --src daos://tank/bench/kept --dst daos://tank/rescued
	has_rd_fac rescued 1
	fails_with 'holds weaker objects' daos container set-prop tank bench rd_fac:1
	daos filesystem migrate daos://tank/bench
	[ -z "$(daos filesystem find daos://tank/bench -weaker)" ]
	within 60 has_rd_fac bench 1
	not health_says 'Container bench of'
	daos filesystem copy --src daos://tank/bench/kept/file --dst copy
	cmp source copy
}

owner_decides() {
	daos container create tank lasting
	weakens lasting ./named_class tank lasting put
	daos container set-prop tank lasting rd_fac:0
	not health_says 'Container lasting of'
	plain regretted
	daos container set-prop tank regretted rd_fac:0
	head -c 1M /dev/urandom >weak
	daos filesystem copy --src weak --dst daos://tank/regretted
	daos filesystem migrate daos://tank/regretted --oclass=S1
	[ "$(daos filesystem find daos://tank/regretted -weaker)" = daos://tank/regretted/weak ]
	daos filesystem migrate daos://tank/regretted
	[ -z "$(daos filesystem find daos://tank/regretted -weaker)" ]
	plain binding
	daos filesystem set-attr tank binding --dfs-path=/ --oclass=S1
	fails_with 'can only be 0, or its default 1' daos container set-prop tank binding rd_fac:2
	daos container set-prop tank binding rd_fac:1
	not ./named_class tank binding SX
	daos filesystem copy --src "$small_tree" --dst daos://tank/binding # the directory's class gives way
	has_rd_fac binding 1
}

copies_tell() {
	daos container create --type=POSIX --properties=rd_fac:0 tank bare
	says 'has no redundancy' daos container clone --src daos://tank/bare --dst daos://tank/bare_clone
	daos -j filesystem copy --src daos://tank/bare --dst daos://tank/bare_copy | jq -e '.response.notices[0] | test("no redundancy")'
	omits 'no redundancy' daos filesystem copy --src daos://tank/bare --dst daos://tank/bare_copy
}

df_says_what_fits() { # EC_2P1 by default
	size_of() { df -B1M --output=size "$1" | tail -1 | tr -d ' '; }
	mount_plain sized
	mkdir sized/replicated
	daos filesystem set-attr --path sized/replicated --oclass RP_3G1
	daos container set-prop tank sized quota:90MiB
	unmount "$work/sized"
	start-dfuse.sh -m "$work/sized" --pool tank --cont sized
	[ "$(size_of sized)" = 60 ]
	[ "$(size_of sized/replicated)" = 30 ]
	unmount "$work/sized"
	says 'makes 60 MiB usable' daos container query tank sized
	says 'Usable for files with rd_fac 1' dmg pool query tank
}

snapshots_hold() { # what was overwritten, and what was removed
	held_mib() { daos -j container list-quotas tank held | jq '[.. | .snapshot_bytes? // empty][0] / 1048576 | round'; }
	holds() { [ "$(held_mib)" = "$1" ]; }
	mount_plain held
	mkdir held/dir
	daos filesystem set-attr --path held/dir --oclass RP_2G1
	head -c 4M /dev/urandom | tee held/dir/{kept,changed} >held/dir/removed
	daos container create-snap tank held
	holds 0
	dd if=/dev/urandom of=held/dir/changed bs=1M count=2 conv=notrunc,fsync
	rm held/dir/removed
	within 90 holds 12 # after a restart, only the mount can free the file, and that takes a while
	unmount "$work/held"
	says 'only snapshots hold 12 MiB' daos container query tank held
}

promises() {
	dmg pool create --size 768MiB --ranks 0-2 three
	daos container create --type=POSIX three coded
	head -c 4M /dev/urandom >large
	daos filesystem copy --src large --dst daos://three/coded
	says 'class EC_2P1, which needs 3 fault domains' dmg system drain --ranks 2 --dry-run
	fails_with 'class EC_2P1' dmg pool drain three --ranks 2
	dmg pool destroy --recursive three
}

df_after_shrinking() { # EC_2P1 no longer fits, so new files get two replicas
	dmg pool create --size 768MiB --ranks 0-2 shrunk
	daos container create --type=POSIX shrunk home
	daos container set-prop shrunk home quota:90MiB
	dmg pool drain shrunk --ranks 2 --wait
	start-dfuse.sh -m "$work/shrunk" --pool shrunk --cont home
	[ "$(df -B1M --output=size shrunk | tail -1 | tr -d ' ')" = 45 ]
	daos filesystem set-attr --path shrunk/weak --oclass=S1
	head -c 1M /dev/urandom >shrunk/weak
	unmount "$work/shrunk"
	daos filesystem migrate daos://shrunk/home
	[ -z "$(daos filesystem find daos://shrunk/home -weaker)" ]
	dmg pool destroy --recursive shrunk
}

weakened_is_unprotected() { # for health, for the guard of a restart, and for a listing through an older handle
	local epoch
	dmg pool create --size 1GiB --properties self_heal:exclude weak
	daos container create weak objects
	mkfifo epoch
	DAOS_SILENCE_TIMEOUT=2 ./named_class weak objects list <>epoch >listed 2>&1 &
	eventually grep open listed
	./named_class weak objects put
	fails_with 'weak/objects (its rd_fac is 0)' dmg -j system restart --rolling # the text names only ten containers
	epoch=$(daos -j container create-snap weak objects | jq -r .response.epoch)
	dmg system stop --ranks=3
	eventually health_says 'objects of pool weak has data without redundancy'
	printf '%x\n' "$epoch" >epoch
	sleep 1
	dmg system start --ranks=3
	wait $! || grep 'daos_oit_list' listed
	not grep -vx '22 objects' <(grep objects listed)
	dmg pool destroy --recursive --force weak
	whole tank
}

named_rd_fac_is_kept() {
	fails_with rd_fac daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=SX tank strict
	daos container create --properties=rd_fac:1 tank strict
	not ./named_class tank strict put
	omits 'the default for' dmg pool create --size 1GiB --properties=rd_fac:1 named
	fails_with rd_fac daos container create --type=POSIX --file-oclass=SX named strict
	dmg pool create --size 1GiB later
	dmg pool set-prop later rd_fac:1
	fails_with rd_fac daos container create --type=POSIX --file-oclass=SX later strict
	dmg pool destroy --recursive named
	dmg pool destroy --recursive later
}

narrowing() {
	dmg pool create --size 1GiB --ranks 0,1 two
	says 'rd_fac 1 needs 2 fault domains' dmg pool create --size 256MiB --ranks 0 --properties=rd_fac:1 one
	dmg pool destroy one
	daos container create "${guides_options[@]}" two guide 2>said
	[ "$(grep -c NOTICE said)" = 3 ]
	[ "$(rd_fac_of two guide)" = 1 ]
	says RP_2GX daos container query two guide
	daos filesystem copy --src "$small_tree" --dst daos://two/guide
	daos container create --type=POSIX --properties=rd_fac:2 tank wide
	says 'narrowed to EC_2P2GX' daos filesystem set-attr tank wide --dfs-path=/ --oclass=EC_16P2G32
	says 'narrowed to RP_3GX' ./named_class tank wide RP_3G32
	qs --no-copy
	not daos container create "${guides_options[@]}" tank refused
	not daos container create --type=POSIX --properties=rd_fac:3 two refused
	dmg pool destroy --recursive two
}

one_finding_on_top() { # during the rebuild, and after it
	has_one_finding() { daos health check >report && [ "$(grep -E '^(critical|warning)' report)" = 'warning: Rank 3 is stopped.' ]; }
	trap 'qs --clean' EXIT
	qs --clean
	qs --size 1GiB --no-copy --narrow
	eventually has_replicas 3
	daos filesystem copy --src "$small_tree" --dst daos://tank/home
	daos container create "${guides_options[@]}" tank guide
	dmg system stop --ranks=3
	eventually health_says 'Effect: Pool tank is degraded'
	dmg pool rebuild start tank
	until has_one_finding && grep 'Effect: Pool tank has objects that need 4' report; do
		has_one_finding || { cat report && false; }
	done
}

default_by_domains() { # and a local system has as much usable space as one without redundancy
	local pair plain_bytes
	trap 'qs --clean' EXIT
	qs --clean
	qs --ranks 8 --size 1GiB --no-copy
	for pair in 1:0 2:1 4:1 5:2 6:2 7:2 8:3; do
		says "rd_fac ${pair#*:}, the default for ${pair%:*} fault domain" dmg pool create --size 1GiB --nranks "${pair%:*}" "p${pair%:*}"
		[ "$(pool_rd_fac "p${pair%:*}")" = "${pair#*:}" ]
		dmg pool destroy "p${pair%:*}"
	done
	DAOS_DEFAULT_RD_FAC=4 dmg pool create --size 1GiB --nranks 3 asked
	[ "$(pool_rd_fac asked)" = 2 ]
	daos container create --type=POSIX --oclass=S1 asked weak
	DAOS_DEFAULT_RD_FAC=x fails_with 'from 0 to 4' dmg pool create --size 1GiB wrong
	qs --clean
	plain_bytes=$(DAOS_DEFAULT_RD_FAC=0 qs --no-copy | grep -o 'About .* are usable')
	qs --clean
	says "$plain_bytes" qs --no-copy
}

running_mounts_follow_the_binding() {
	local mode
	head -c 2M /dev/urandom >large
	for mode in off all; do
		daos container create --type=POSIX tank "follows-$mode"
		[ $mode = off ] || daos container set-prop tank "follows-$mode" rd_fac:0
		start-dfuse.sh -m "$work/follows" --pool tank --cont "follows-$mode" --write-behind=$mode
		mkdir follows/weak
		daos filesystem set-attr --path follows/weak --oclass=SX
		daos container set-prop tank "follows-$mode" rd_fac:1
		[ $mode = all ] || not cp large follows/weak/first
		cp large follows/weak/file
		sync follows/weak/file
		cmp large follows/weak/file
		mkdir -p follows/weak/new/below
		unmount "$work/follows"
	done
}
