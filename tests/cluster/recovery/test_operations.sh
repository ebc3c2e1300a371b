# shellcheck shell=bash
# Every feature works during and after every operation: programs/workload.sh runs across each of them, and may see no error.
. "$(dirname "${BASH_SOURCE[0]}")/../cluster.sh"

full_tests across_administration across_moves across_faults across_recoveries

parts=(files quotas snapshots others)

attach() { # the mounts and the gateway
	local name
	for name in rp tight undo; do mount_on c1 tank $name; done
	mount_on c1 tank ec --write-behind=all
	mount_on c2 tank rp
	launch c1 daos_s3 start --pool tank
	eventually on c1 bash -c ': </dev/tcp/127.0.0.1/9000' 2>/dev/null
}
detach() {
	local name
	for name in rp tight undo ec; do on c1 fusermount3 -u /srv/$name; done
	on c2 fusermount3 -u /srv/rp
	kill "$(cat "$nodes/c1.daos_s3.pid")"
	wait "$(cat "$nodes/c1.daos_s3.pid")" || true
}
start_workload() {
	local part
	rm -f enough
	workers=()
	for part in "${parts[@]}"; do
		: >"$part.rounds"
		on c1 "$helpers/programs/workload.sh" "$part" &
		workers+=($!)
	done
}
stop_workload() {
	local pid
	touch enough
	for pid in "${workers[@]}"; do wait "$pid"; done
}
whole_round() { # every part has begun and ended one from now on
	local i wanted=()
	for i in "${!parts[@]}"; do wanted[i]=$(($(wc -l <"${parts[i]}.rounds") + 2)); done
	for i in "${!parts[@]}"; do
		until [ "$(wc -l <"${parts[i]}.rounds")" -ge "${wanted[i]}" ]; do
			kill -0 "${workers[i]}"
			sleep 0.5
		done
	done
	on c2 diff -r --no-dereference ref /srv/rp/project/ref
}
during() { # during COMMAND...
	echo "$(date +%T) during: $*"
	"$@"
	whole_round
}
after() { # after COMMAND...: one that ends all handles. It finds files open and locked
	local holder
	stop_workload
	launch c2 flock /srv/rp/ref/sub/1 sleep infinity
	holder=$!
	eventually fails_with 'failed to get lock' on c1 flock --verbose -n /srv/rp/ref/sub/1 true
	echo "$(date +%T) after: $*"
	"$@"
	pkill -P $holder
	wait $holder || true
	detach
	attach
	on c1 flock -w 60 /srv/rp/ref/sub/1 true
	start_workload
	whole_round
}
begin() { # begin SERVER-COUNT POOL-RANKS
	command -v setfacl >/dev/null || skip "this machine has no setfacl"
	rm -rf ref backup
	start_cluster "$1"
	eventually has_replicas 3
	dmg pool create --size=1536MiB --tier-ratio=20,80 --ranks="$2" --properties=svc_rf:1 tank
	dmg pool set-quota tank --default --size=100GiB
	on c1 "$helpers/programs/workload.sh" setup
	attach
	on c1 "$helpers/programs/workload.sh" fill
	start_workload
	whole_round
}
finish() {
	local name
	stop_workload
	detach
	for name in rp ec undo; do on c1 daos filesystem check --flags=evict,verify tank $name; done
	not grep -E "EC aggregation has failed|server\.key" "$work"/sys/log/s?.daos_server.log
}
has_replicas() { [ "$(dmg -j system leader-query | jq '.response.replicas | length')" -ge "$1" ]; }
is_normal() {
	local said
	said=$(dmg pool query tank) && [[ $said != *busy* && $said = *"redundancy: normal"* ]]
}
settled() { # settled COMMAND...: and wait until the pool is whole
	"$@"
	eventually is_normal
}

settings() {
	dmg pool set-prop tank scrub:timed,scrub_freq:60
	dmg pool update-acl tank -e A::nobody@:rw
	dmg pool get-acl tank >acl
	dmg pool overwrite-acl tank -a acl
	dmg pool delete-acl tank -p u:nobody@
	dmg pool set-quota tank --group root@ --files 1M
	dmg container set-owner tank rp -g daemon
	dmg system set-attr note:1
	dmg system del-attr note
	dmg server set-logmasks -m INFO
	dmg pool create --scm-size=64MiB --nvme-size=0 other
	dmg pool destroy other
	dmg system upgrade
	dmg pool upgrade tank
	dmg pool resize tank --size=2GiB
	dmg system backup service.backup
	dmg support collect-log --target-folder "$work/logs"
}
stop_and_start() {
	dmg system stop
	dmg system start
}
across_administration() {
	begin 4 0-3
	during settings
	during settled dmg system restart --rolling
	during settled stop_and_start
	after dmg pool evict tank
	after dmg system cleanup c2
	finish
}

paused_drain() {
	dmg pool drain tank --ranks=1
	dmg pool rebuild stop tank || is_normal
	whole_round
	dmg pool rebuild start tank || is_normal
}
retire() {
	dmg system drain --ranks=2 --wait
	dmg system remove --ranks=2
}
across_moves() {
	begin 5 0-3
	during dmg pool drain tank --ranks=3 --wait
	during dmg pool reintegrate tank --ranks=3 --wait
	during dmg pool extend tank --ranks=4 --wait
	during settled paused_drain
	during dmg system reintegrate --ranks=1 --wait
	during retire
	finish
}

lose_storage() { # lose_storage SERVER...
	local node
	for node; do kill_server "$node"; done
	for node; do
		rm -r "$nodes/$node/srv/daos"
		start_server "$node"
	done
}
rebuild_without() {
	kill_server s4
	eventually redundancy_is tank degraded
	dmg pool exclude tank --ranks=3 --wait
}
take_back() {
	start_server s4
	eventually rank_is 3 joined
	dmg pool reintegrate tank --ranks=3 --wait
}
exclude_for_a_while() {
	dmg system exclude --ranks=2
	whole_round
	dmg system clear-exclude --ranks=2
	dmg system start --ranks=2
}
replace_storage() {
	lose_storage s2
	dmg -l s2 storage format --replace
}
fail_device() {
	local uuid
	uuid=$(dmg -j -l s3 storage query list-devices | jq -r '[.response.host_storage_map[].storage.smd_info.devices[].uuid] | last')
	dmg storage set nvme-faulty -f -u "$uuid"
	whole_round
	dmg storage replace nvme -l s3 --old-uuid="$uuid" --new-uuid="$uuid"
}
across_faults() {
	begin 4 0-3
	during rebuild_without
	during settled take_back
	during settled exclude_for_a_while
	during settled replace_storage
	during settled fail_device
	finish
}

recover() { # recover ARGUMENT...: of daos_server ms. One replica is left
	local node last=""
	for node in "${servers[@]}"; do kill_server "$node"; done
	for node in "${servers[@]}"; do
		[ -e "$nodes/$node/srv/daos/scm/ms.meta" ] || continue
		[ -z "$last" ] || rm "$nodes/$last"/srv/daos/scm/ms.*
		last=$node
	done
	for node in "${servers[@]}"; do [ "$node" = "$last" ] || launch "$node" daos_server start; done
	for node in "${servers[@]}"; do [ "$node" = "$last" ] || eventually listens "$node"; done
	on "$last" daos_server ms "$@"
	launch "$last" daos_server start
	eventually has_replicas 3
	eventually is_normal
}
across_recoveries() {
	begin 4 0-3
	dmg system backup service.backup
	after recover recover
	during dmg pool drain tank --ranks=3 --wait
	after recover restore --path "$work/service.backup"
	finish
}
