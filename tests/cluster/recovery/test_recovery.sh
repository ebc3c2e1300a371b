# shellcheck shell=bash
# The management service loses its replicas, and is recovered as docs/operation/recovery.md says.
. "$(dirname "${BASH_SOURCE[0]}")/../cluster.sh"

full_tests restored_locally
full_tests copies_stalled recovered_from_replica restored_from_backup old_replicas_return overlooked_ranks

new_files() { # new_files NAME: $work/NAME has files of many sizes
	local i
	rm -rf "${work:?}/$1"
	mkdir -p "$work/$1/sub"
	for i in $(seq 12); do head -c $((i * i * i * 1009)) /dev/urandom >"$work/$1/sub/$i"; done
}

# --- one server with four ranks ---

local_dmg() { command dmg -o "$work/sys/etc/daos_control.yml" "$@"; }
local_ms() { daos_server ms "$@" -o "$work/sys/etc/daos_server.yml"; }
in_container() { # in_container POOL CONTAINER [DFUSE-OPTION] -- COMMAND...: while it is mounted at $work/m
	local options=()
	[ "$3" = -- ] || options=("$3")
	start-dfuse.sh -m "$work/m" --pool "$1" --cont "$2" "${options[@]}"
	"${@:4+${#options[@]}}"
	unmount "$work/m"
}
same() { diff -r "$work/$1" "$work/m/$1"; }
start_local() {
	qs --clean
	qs --ranks 4 --size 1GiB --no-copy
	new_files a
	new_files b
}

restored_locally() {
	local dir
	start_local
	local_dmg system backup backup
	[ "$(stat -c %a backup)" = 600 ]
	fails_with "is running" local_ms recover --force
	cp -r a "$mnt"
	daos container create --type=POSIX --properties=rd_fac:1,ec_cell_sz:64KiB --file-oclass=EC_2P1GX tank late
	in_container tank late -- cp -r a m
	qs --stop
	fails_with "replicas of the management service are intact" local_ms restore --path backup
	rm "$work"/sys/storage/engine*/scm/ms.*
	says "lost its majority" local_ms status

	head -c 100 backup >short
	fails_with "short: the backup is damaged or incomplete" local_ms restore -p short
	fails_with "this is no file of 'dmg system backup'" local_ms restore -p a/sub/3
	fails_with "this is no file of 'dmg system backup'" local_ms restore -p /dev/zero
	says "container tank/late: created" local_ms restore --path backup
	local_ms -j restore --path backup | jq -e .response.complete # it may be run again
	qs --no-copy
	local_dmg system history | grep "$(id -un)@.*ms restore"
	cp -r b "$mnt"
	for dir in a b; do diff -r $dir "$mnt/$dir"; done
	in_container tank late -- same a
	qs --clean
}

# The engines cannot write their copies. Only their news has the snapshot and the layout after the drain.
copies_stalled() {
	local scm epoch
	start_local
	daos container create --type=POSIX --properties=rd_fac:0 --file-oclass=SX tank plain
	in_container tank plain -- cp -r a m
	local_dmg system backup backup
	for scm in "$work"/sys/storage/engine*/scm; do eventually mkdir "$scm/service.copy.new"; done
	epoch=$(daos -j container create-snap tank plain | python3 -c 'import json, sys; print(json.load(sys.stdin)["response"]["epoch"])')
	in_container tank plain -- sh -c 'rm -r m/a && cp -r b m'
	local_dmg pool drain --wait --ranks=1 tank
	qs --stop
	rm "$work"/sys/storage/engine*/scm/ms.*
	rmdir "$work"/sys/storage/engine*/scm/service.copy.new
	local_ms restore -p backup | tee said
	grep "pool tank: map version .*; data has moved" said
	grep "container tank/plain: snapshots: 1 created, 0 destroyed" said
	qs --no-copy
	in_container tank plain -- same b
	in_container tank plain "--snap-epoch=$epoch" -- same a
	[ "$(local_dmg -j pool query tank | jq .response.disabled_targets)" = 1 ]
	qs --clean
}

# --- five servers ---

has_replica() { [ -e "$nodes/$1/srv/daos/scm/ms.meta" ]; }
has_replicas() { [ "$(dmg -j system leader-query | jq '.response.replicas | length')" = "$1" ]; }
replicas_are_on() { [ "$(replica_servers | xargs)" = "$*" ]; }
rank_list() { # rank_list SERVER...
	local node list=""
	for node; do list+=,$((${node#s} - 1)); done
	echo "${list#,}"
}
start_five() { # sets with and without: the servers that have a replica, and the two others
	start_cluster 5
	with=(s1 s2 s3) without=(s4 s5)
	eventually replicas_are_on "${with[@]}"
	new_files a
	new_files b
}
# The default rd_fac of five servers would give the service five replicas.
make_pool() { dmg pool create --size=512MiB --tier-ratio=40,60 --properties=svc_rf:1,rd_fac:1 --ranks="$(rank_list "${@:2}")" "$1"; }
make_container() { on c1 daos container create --type=POSIX --properties=rd_fac:1 "$@"; }
put() { with_mount c1 "$1" "$2" cp -r "$work/$3" /srv/mnt/; }                 # put POOL CONTAINER NAME
check() { with_mount c2 "$1" "$2" diff -r "$work/$3" "/srv/mnt/$3"; }       # check POOL CONTAINER NAME
start() { for node; do launch "$node" daos_server start; done; }
wipe() { # wipe SERVER...: they start again with empty disks
	local node
	for node; do kill -KILL "$(server_pid "$node")" "$(engine_pid "$node")"; done
	for node; do
		wait "$(server_pid "$node")" || true
		rm -r "$nodes/$node/srv/daos"
		start "$node"
	done
	for node; do eventually listens "$node"; done
}
replace() { dmg -l "$(IFS=, && echo "$*")" storage format --replace; }

recovered_from_replica() {
	local with without last
	start_five
	last=${with[2]}
	make_pool tank "${with[0]}" "${without[@]}"
	make_container --file-oclass=EC_2P1GX tank ec
	make_pool wide "${servers[@]}"
	dmg pool set-prop wide self_heal:rebuild # so the rank that is stopped next stays up to date
	make_container --dir-oclass=RP_3G1 --file-oclass=RP_3GX wide rp
	put tank ec a
	put wide rp a

	stop_server "$last"
	fails_with "the management service is running" on "$last" daos_server ms recover --force
	make_container tank late # the surviving replica misses this
	put tank late b
	wipe "${with[0]}" "${with[1]}"

	on "$last" daos_server ms status | tee said
	grep "Replicas intact: 1 of 3. The service has lost its majority" said
	fails_with "no storage of this server belongs to a system" on "${with[0]}" daos_server ms recover
	on "$last" daos_server ms recover | tee said
	grep "container tank/late: created" said
	start "$last"
	eventually joined adm 3
	check tank ec a
	replace "${with[0]}" "${with[1]}"
	eventually joined adm 5
	eventually has_replicas 3
	eventually redundancy_is tank normal
	put tank ec b
	check tank ec a
	check tank late b
	eventually redundancy_is wide normal
	on c1 daos container set-prop wide rp status:HEALTHY
	check wide rp a
}

restored_from_backup() {
	local with without node line
	start_five
	make_pool tank "${with[0]}" "${without[@]}"
	make_pool gone "${without[@]}"
	make_container tank rp
	make_container tank scratch
	put tank rp a
	dmg system backup "$work/backup"

	dmg pool destroy gone
	on c1 daos container destroy tank scratch
	make_pool late "${with[1]}" "${without[@]}"
	on c1 daos container create --type=POSIX --properties=rd_fac:0 --file-oclass=SX late plain
	put late plain a
	dmg pool drain --wait --ranks="$(rank_list "${with[1]}")" late
	with_mount c1 tank rp mkdir /srv/mnt/d # the engines' copies learn of its object id with the snapshot
	on c1 daos container create-snap --snap=kept tank rp
	with_mount c1 tank rp rm -r /srv/mnt/a
	put tank rp b # no copy need know these ids
	mount_on c1 tank rp --disable-caching
	wipe "${with[@]}"

	says "not joined yet" dmg -l s1 storage format # and it forms no second system
	for node in "${with[@]}"; do not has_replica "$node"; done
	fails_with "stop daos_server here first" on "${without[0]}" daos_server ms restore --path "$work/backup"
	stop_server "${without[0]}"
	on "${without[0]}" daos_server ms restore --path "$work/backup" | tee said
	for line in "pool gone: destroyed" "container tank/scratch: destroyed" "pool late: created" "container late/plain: created" \
		"container tank/rp: snapshots: 1 created" "container tank/rp: object ids given out"; do grep "$line" said; done
	start "${without[0]}"
	eventually joined adm 2
	replace "${with[@]}"
	eventually joined adm 5
	not on c1 touch /srv/rp/by-old-handle
	put tank rp a
	check tank rp a
	check tank rp b
	check late plain a
	mount_on c2 tank rp --snap=kept
	on c2 diff -r "$work/a" /srv/rp/a
	[ "$(dmg -j pool list --no-query | jq -r '.response.pools[].label' | sort | xargs)" = "late tank" ]
}

# Two replicas were only switched off. They return together after a forced recovery, with a majority of the old service.
old_replicas_return() {
	local with without node
	start_five
	make_pool tank "${with[@]:1}" "${without[@]}"
	make_container tank rp
	put tank rp a
	dmg system stop
	for node in "${servers[@]}"; do stop_server "$node"; done
	fails_with "the servers of 4 of the 5 ranks" on "${with[2]}" daos_server ms recover
	says "Start the other servers" on "${with[2]}" daos_server ms recover --force
	says "A recovery is unfinished" on "${with[2]}" daos_server ms status
	start "${with[2]}" "${without[@]}"
	eventually joined adm 3
	put tank rp b
	start "${with[0]}" "${with[1]}"
	eventually joined adm 5
	eventually redundancy_is tank normal
	for node in "${servers[@]}"; do on "$node" dmg -l localhost -j system query | jq -e '[.response.members[].state] == [range(5) | "joined"]'; done
	check tank rp a
	check tank rp b
}

# A server that has been down for long is recovered alone. The others know more, and must not serve under it.
overlooked_ranks() {
	local with without node stale
	start_five
	stale=${with[2]}
	make_pool tank "${without[@]}"
	stop_server "$stale"
	on c1 daos container create --type=POSIX --properties=rd_fac:0 --file-oclass=SX tank plain
	put tank plain a
	dmg pool drain --wait --ranks="$(rank_list "${without[0]}")" tank
	for node in "${with[@]:0:2}" "${without[@]}"; do kill_server "$node"; done
	rm -r "$nodes/${with[0]}/srv/daos" "$nodes/${with[1]}/srv/daos"
	on "$stale" daos_server ms recover --force
	start "$stale"
	eventually joined "$stale" 1
	start "${with[@]:0:2}" "${without[@]}"
	for node in "${without[@]}"; do
		eventually says "storage is newer than the recovered management service" dmg -l "$node" system query -v
	done

	dmg -l "$stale" system stop --ranks="$(rank_list "$stale" "${without[@]}")"
	stop_server "$stale"
	fails_with "knows changes that the last recovery did not" on "$stale" daos_server ms recover
	says "container tank/plain: created" on "$stale" daos_server ms recover --force
	start "$stale"
	dmg system start --ranks="$(rank_list "${without[@]}")"
	check tank plain a
}
