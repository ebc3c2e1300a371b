# shellcheck shell=bash
# Servers return to a pool: with new storage when it is nearly full, after an exclusion by mistake, and after a revocation.
. "$(dirname "${BASH_SOURCE[0]}")/../cluster.sh"

full_tests full_pool_refilled exclusion_taken_back wrong_rank_excluded revocation_missed

used_percent() { dmg -j pool query tank | jq '.response.tier_stats[1] | 100 - 100 * .free / .total | floor'; }
all_intact() { on c2 sh -c "for file in /srv/c/file.*; do cmp '$work/data' \$file || exit; done"; }
finds() { { dmg system query 2>&1 || true; } | grep -- "$1"; }

# The files have the default class, with one parity cell. Every third is written in parts of stripes.
full_pool_refilled() {
	local node free_mib i
	server_yml="rebuild_delay: 0"
	start_cluster 6
	dmg pool create --scm-size=32MiB --nvme-size=256MiB tank
	on c1 daos container create --type=POSIX --properties=rd_fac:1 tank c
	for node in c1 c2; do mount_on "$node" tank c --disable-caching; done
	head -c 1M /dev/urandom >"$work/data"
	free_mib=$(dmg -j pool query tank | jq '.response.tier_stats[1].free / 1048576 | floor')
	for i in $(seq $((free_mib * 85 / 125 + 1))); do
		on c1 dd if="$work/data" of="/srv/c/file.$i" bs=$((i % 3 == 0 ? 384 : 1024))K status=none
	done
	[ "$(used_percent)" -ge 85 ]
	start_writers c1:c c2:c
	for node in "${servers[@]}"; do
		eventually has_replicas 3
		kill_server "$node"
		rm -r "$nodes/$node/srv/daos"
		launch "$node" daos_server start
		eventually listens "$node"
		eventually dmg -l "$node" storage format --replace
		eventually joined adm 6
		eventually redundancy_is tank normal
	done
	stop_writers
	not grep -r 'cannot resync' "$work/sys/log"
	on c1 daos container check tank c
	dmg system stop --ranks=0
	all_intact
}

start_with_files() {
	local i
	server_yml="rebuild_delay: 0"
	start_cluster 6
	dmg pool create --scm-size=32MiB --nvme-size=64MiB --properties=svc_rf:2 tank
	eventually has_replicas 5
	on c1 daos container create --type=POSIX --properties=rd_fac:1 "$@" tank c
	mount_on c2 tank c --disable-caching
	head -c 1M /dev/urandom >"$work/data"
	for i in $(seq 20); do on c2 cp "$work/data" "/srv/c/file.$i"; done
}

exclusion_taken_back() {
	start_with_files
	dmg system stop --ranks=4
	head -c 1M /dev/urandom >"$work/data"
	on c2 sh -c "for file in /srv/c/file.*; do cp '$work/data' \$file; done"
	dmg system stop --ranks=5
	dmg pool exclude tank --ranks=4-5 --force --wait
	finds 'UNCLEAN.*can still be taken back'
	dmg system start --ranks=4
	says UNCLEAN on c1 daos container get-prop tank c # rank 4 has missed writes
	dmg system start --ranks=5
	says HEALTHY on c1 daos container get-prop tank c
	all_intact
	eventually finds 'dmg pool reintegrate tank --ranks=4-5'
	dmg pool reintegrate tank --ranks=4-5 --wait
	redundancy_is tank normal
	on c1 daos container check tank c
	dmg system stop --ranks=0
	all_intact
}

# Rank 4 is dead, and the operator excludes rank 5.
wrong_rank_excluded() {
	start_with_files --file-oclass=EC_2P1G1
	kill_server s5
	eventually redundancy_is tank degraded
	dmg pool exclude tank --ranks=5
	dmg system stop --ranks=5
	dmg pool rebuild start tank
	eventually says 'Rebuild done' dmg pool query tank
	dmg system start --ranks=5
	eventually finds 'dmg pool reintegrate tank --ranks=5'
	not finds 'exclude --force'
	dmg pool reintegrate tank --ranks=5 --wait
	eventually redundancy_is tank normal
	all_intact
}

# A server returns while the management service is stopped, so only the other servers can tell it.
revocation_missed() {
	three_replicas() { [ "$(replica_servers | wc -l)" -ge 3 ]; }
	other() { on adm dmg -o /etc/daos/other.yml "$@"; }
	start_cluster 4
	on adm daos_server generate-certs --dir /etc/daos/certs --admin other
	printf 'hostlist: [s1]\ntransport_config: {cert: %s.crt, key: %s.key}\n' /etc/daos/certs/admins/other{,} | on adm tee /etc/daos/other.yml
	other pool list
	eventually three_replicas
	kill_server s4
	dmg system revoke-key other
	dmg system stop --force --ranks=0-2
	launch s4 daos_server start
	eventually dmg -l s4 storage scan
	fails_with revoked other -l s4 storage format --force
	dmg system start
	eventually joined adm 4
}
