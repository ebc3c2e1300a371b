# shellcheck shell=bash
# Redundancy that nobody has asked for, and classes that are too wide for the quickstart's system.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

default_tests guides_job
full_tests weaker_classes
full_tests weaker_classes_elsewhere pool_grows named_rd_fac_is_kept narrowing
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
refuses() { # refuses CONTAINER COMMAND...: the command fails with advice, and leaves the container with rd_fac 1
	fails_with 'rd_fac:0' "${@:2}"
	[ "$(rd_fac_of tank "$1")" = 1 ]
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

weaker_classes() {
	[ "$(rd_fac_of tank home)" = 1 ]
	says ' on' daos container get-prop tank home srv_cksum
	says 'has no redundancy' daos container create --type=POSIX --file-oclass=SX tank striped
	[ "$(rd_fac_of tank striped)" = 0 ]
	./named_class tank striped S1
	daos container create tank objects
	refuses objects ./named_class tank objects put
	plain files
	refuses files ./named_class tank files SX
}

weaker_classes_elsewhere() {
	daos container create tank by_id
	refuses by_id ./named_class tank by_id stored-id
	plain commands
	refuses commands daos filesystem set-attr tank commands --dfs-path=/ --oclass=S1
	refuses commands daos filesystem set-attr tank commands --dfs-path=/new --oclass=SX
	refuses commands daos filesystem migrate daos://tank/commands --oclass=SX
	refuses commands daos container set-prop tank commands rd_fac:0
	daos container set-prop tank commands rd_fac:1
	daos container create --type=PYTHON tank python
	refuses python env PYTHONPATH="$(echo "$prefix"/lib64/python3*/site-packages)" /usr/bin/python3 -c 'import pydaos
pydaos.DCont("tank", "python").dict("d", {"k": b"v"}, cid="OC_SX")'
	daos container create --properties=rd_fac:0 tank source
	./named_class tank source put
	daos container clone --src daos://tank/source --dst daos://tank/clone
	./named_class tank clone get
}

mount_plain() { plain "$1" && start-dfuse.sh -m "$work/$1" --pool tank --cont "$1"; }

pool_grows() {
	local pool
	dmg pool create --size 256MiB --ranks 0 grown
	daos container create --type=POSIX grown early
	dmg pool extend grown --ranks 1-3 --wait 2>&1 | grep 'stay unprotected: early\.'
	daos container create --type=POSIX grown late
	[ "$(pool_rd_fac grown) $(rd_fac_of grown early) $(rd_fac_of grown late)" = '1 0 1' ]
	dmg pool destroy --recursive grown
	dmg pool create --size 256MiB --ranks 0 --properties=rd_fac:0 named
	dmg pool create --size 256MiB --ranks 0 later
	dmg pool set-prop later rd_fac:0
	for pool in named later; do
		dmg pool extend $pool --ranks 1 --wait
		[ "$(pool_rd_fac $pool)" = 0 ]
		dmg pool destroy $pool
	done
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
	unmount "$work/shrunk"
	dmg pool destroy --recursive shrunk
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
