# shellcheck shell=bash disable=SC2034,SC2154
# Servers whose fault paths name racks.
. "$(dirname "${BASH_SOURCE[0]}")/../cluster.sh"

full_tests each_rack_is_lost

set_path() { on "$1" sed -i -e "1i fault_path: $2" -e '/^fault_path:/d' /etc/daos/daos_server.yml; }
query_says() { dmg pool query "$1" | grep "$2"; }
finding() { dmg -j system query | jq -r ".response.findings[] | select(.kind == \"$1\").text" | grep "$2"; }
no_findings() { [ "$(dmg -j system query | jq '.response.findings | length')" = 0 ]; }
sums() { on "$1" sh -c 'cd /srv && find one/tree two/tree -type f -exec md5sum {} + | sort -k 2'; }
stays_usable() { # stays_usable NAME: beside the writers
	local cont
	for cont in one two; do on c1 sh -c "mkdir -p /srv/$cont/tree && head -c 3M /dev/urandom | split -b 700k - /srv/$cont/tree/$1"; done
	sums c1 >"$work/now"
	sums c2 | cmp - "$work/now"
	not grep -vxFf "$work/now" "$work/sums"
	mv "$work/now" "$work/sums"
}

# All three servers of mgmt_svc_replicas are in the first rack.
each_rack_is_lost() {
	local n rack cont
	server_yml="rebuild_delay: 3600"
	make_cluster 9
	for n in {1..9}; do set_path "s$n" "/rack$(((n - 1) / 3))/s$n"; done
	format_cluster
	dmg pool create --size=2GiB --tier-ratio=20,80 tank >"$work/created"
	grep 'rd_fac 1: EC_2P1 (1.50 times the data) instead of EC_4P1 (1.25 times the data); survives' "$work/created"
	grep 'by_racks:off' "$work/created"
	dmg pool create --size=1GiB --tier-ratio=40,60 --properties=by_racks:off plain | not grep rack
	query_says plain 'containers survive only rd_fac servers (by_racks is off)'
	fails_with fixed dmg pool set-prop plain by_racks:on
	dmg pool destroy plain
	[ "$(dmg -j pool create --scm-size=32MiB --nvme-size=32MiB --nranks=4 four | jq -c .response.tgt_ranks)" = '[0,1,3,6]' ]
	dmg pool destroy four
	on c1 daos container create --type=POSIX --properties=rd_fac:1 tank one
	on c1 daos container create --type=POSIX --properties=rd_fac:2 tank two
	for n in c1 c2; do
		for cont in one two; do mount_on "$n" tank "$cont" --disable-caching; done
	done
	touch "$work/sums"
	stays_usable first
	start_writers c1:one c2:two
	for rack in 0 1 2; do
		eventually query_says tank 'default classes survive it with rd_fac 1, 2.*the management service survives it'
		eventually no_findings
		for n in 1 2 3; do kill_server "s$((3 * rack + n))"; done
		stays_usable "without$rack"
		eventually finding rack_down "all in rack /rack$rack"
		for n in 1 2 3; do start_server "s$((3 * rack + n))"; done
		eventually redundancy_is tank normal
	done
	stop_writers
	stays_usable last
	on c1 daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=EC_4P1G1 tank wide
	on c1 daos filesystem copy --src "$small_tree" --dst daos://tank/wide
	query_says tank 'but the wider ones in container wide may not'
	stop_server s9
	# RP_4 has at most two members in one rack, so it tolerates one further server, but not two.
	eventually query_says tank 'already lacks data on 1 server): the default classes survive it with rd_fac 3, but'
	stop_server s8
	eventually query_says tank 'already lacks data on 2 servers): containers survive only rd_fac servers'
	start_server s8
	set_path s9 /rack0/s9
	start_server s9
	eventually finding fault_path_changed 'has the fault_path /rack0/s9, but /rack2/s9 stays in force'
	dmg pool destroy --force --recursive tank
	stop_server s9
	set_path s9 /s9
	start_server s9
	eventually finding fault_paths_differ 'For rank 8 with /s9, the rack /s9 is in force'
}
