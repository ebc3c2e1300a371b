# shellcheck shell=bash
# A system that grows old: engines of different sizes, a drive that stays dead, ranks that give their space back, more redundancy.
. "$(dirname "${BASH_SOURCE[0]}")/../cluster.sh"

full_tests unequal_engines drive_stays_dead redundancy_raised

MIB=$((1 << 20))

query() { dmg -j pool query "$1" | jq -c ".response | $2"; }
active_are() { [ "$(query tank .active_targets)" = "$1" ]; }
bulk_used_mib() { query tank '.tier_stats[1] | (.total - .free - .reserve) / 1048576 | floor'; }
used_everywhere() { # used_everywhere LEAST MOST: MiB of the bulk tier, as dmg and daos tell them
	local by_dmg by_daos
	by_dmg=$(bulk_used_mib)
	by_daos=$(on c1 daos -j pool query tank | jq '.response.tier_stats[1] | (.total - .free - .reserve) / 1048576 | floor')
	echo "used: $by_dmg and $by_daos MiB"
	[ "$by_dmg" -ge "$1" ] && [ "$by_dmg" -le "$2" ] && [ "$by_daos" = "$by_dmg" ]
}
# shellcheck disable=SC2016 # the variables are those of jq
fills_evenly() { # equal shares for the ranks would give some targets twice as much as others
	query tank '.active_targets as $n | .tier_stats[1] | ((.total - .reserve) / $n) as $size | [$size - .max, $size - .min]' | jq -ec 'debug | .[1] < .[0] * 7 / 4'
}
has_part() { [ -n "$(on "$1" find /srv/daos -name "$(query tank .uuid | tr -d '"')*")" ]; }
make_files() { # make_files CLASS NUMBER KIB: in the container rp, mounted on c1, with their sums in $work/sums
	on c1 daos container create --type=POSIX --properties=rd_fac:1 --file-oclass="$1" --chunk-size=64KiB tank rp
	mount_on c1 tank rp --disable-caching
	on c1 bash -c "cd /srv/rp && head -c $(($2 * $3))K /dev/urandom | split -a 4 -b $3K && md5sum x*" >"$work/sums"
}
files_are_whole() { on c1 bash -c "cd /srv/rp && md5sum --quiet -c $work/sums"; }

unequal_engines() {
	make_cluster 5
	on s2 sed -i 's/targets: 1/targets: 2/' /etc/daos/daos_server.yml
	on s4 sed -i 's/targets: 1/targets: 2/' /etc/daos/daos_server.yml
	format_cluster
	dmg pool create --size=640MiB --tier-ratio=25,75 --ranks=0-2,4 tank | grep 'NVMe): 503 MB (101 MB / target)'
	dmg pool extend tank --ranks=3 --wait
	make_files RP_2GX 300 256
	eventually fills_evenly

	# New drives of s1 join as a further engine, by the steps of the manual.
	on s1 sed -i '/fabric_iface:/a\  fabric_iface_port: 31416' /etc/daos/daos_server.yml
	on s1 tee -a /etc/daos/daos_server.yml <<-END
		- targets: 2
		  fabric_iface: eth0
		  fabric_iface_port: 31516
		  storage:
		  - {class: file, scm_mount: /srv/daos/scm1}
		  - {class: file, bdev_list: [/srv/daos/nvme1]}
	END
	stop_server s1
	start_server s1
	eventually rank_is 0 joined
	dmg -l s1 storage format
	eventually rank_is 5 joined
	dmg pool extend tank --ranks=5 --wait
	eventually fills_evenly
	dmg pool resize tank --size=1440MiB | grep 'has 1.5 GB: 42 MB of SCM and 126 MB of NVMe on each target'
	fails_with 'a rank with so many targets needs' dmg pool resize tank --nvme-size=100TiB
	[ "$(dmg -j pool create --size=1% small | jq .response.total_targets)" = 9 ]
	dmg pool destroy small

	fails_with "rank 1 holds data of this pool; run 'dmg pool drain" dmg pool release tank --ranks=1
	start_writers c1:rp
	dmg pool drain tank --ranks=1 --wait
	has_part s2
	dmg pool release tank --ranks=1
	not has_part s2
	dmg pool release tank --ranks=1
	[ "$(query tank '[.total_targets, .disabled_targets, .state]')" = '[7,0,"Ready"]' ]
	on c1 daos container create-snap tank rp
	dmg pool resize tank --nvme-size=128MiB
	stop_server s2
	start_server s2
	eventually rank_is 1 joined
	dmg pool drain tank --ranks=2 --wait
	not has_part s2
	dmg pool extend tank --ranks=1 --wait
	has_part s2
	active_are 8
	stop_writers
	dmg system stop --ranks=0,5
	files_are_whole
}

drive_stays_dead() {
	local uuid named='Device /srv/daos/nvme of rank 3 is missing'
	target_nr=2 server_yml='rebuild_delay: 3600'
	make_cluster 4
	on s4 sed -i 's|bdev_list:.*|bdev_list: [/srv/daos/nvme, /srv/daos/nvme2]|' /etc/daos/daos_server.yml
	format_cluster
	dmg pool create --scm-size=64MiB --nvme-size=400MiB tank
	dmg pool create --scm-size=32MiB --nvme-size=32MiB --ranks=0-2 narrow
	make_files RP_2G1 48 256
	eventually used_everywhere 24 25
	uuid=$(dmg -l s4 storage query list-devices | grep -m 1 -oP 'UUID:\K\S+')
	dmg storage set nvme-faulty --host=s4 --uuid="$uuid" --force
	eventually redundancy_is tank degraded
	fails_with "run 'dmg pool rebuild start tank --wait' first: DER_UNREACH(-1006). $named" dmg system drain --ranks=3
	dmg pool rebuild start tank --wait
	eventually used_everywhere 24 25

	dmg pool resize tank --nvme-size=500MiB | not grep 'when they are back'
	[ "$(query tank '.tier_stats[1].total / .active_targets | floor')" -gt $((240 * MIB)) ]
	dmg pool create --scm-size=32MiB --nvme-size=32MiB other 2>&1 | grep "leaves out rank 3.*$named"
	fails_with "$named" dmg pool create --size=1GiB --ranks=0-3 third
	fails_with "$named" dmg pool create --size=1% --ranks=0-3 third
	fails_with "$named" dmg pool extend narrow --ranks=3
	fails_with "$named" dmg pool reintegrate tank --ranks=3
	dmg pool query-targets tank --rank=3
	dmg pool upgrade tank
	dmg system restart --rolling --ranks=3
	on c1 daos container create-snap tank rp
	dmg pool drain tank --ranks=0 --wait
	dmg pool reintegrate tank --ranks=0 --wait
	dmg system drain --ranks=3 --wait
	eventually used_everywhere 24 25
	dmg system reintegrate --ranks=3 --wait
	active_are 7

	dmg storage replace nvme --host=s4 --old-uuid="$uuid" --new-uuid="$uuid"
	eventually active_are 8
	eventually used_everywhere 24 25
	[ "$(query tank '.tier_stats[1].total / 8 | floor')" -gt $((240 * MIB)) ]
	dmg storage set nvme-faulty --host=s4 --uuid="$uuid" --force
	eventually redundancy_is tank degraded
	dmg pool exclude tank --ranks=3 --wait
	dmg pool release tank --ranks=3
	dmg system remove --ranks=3
	files_are_whole
}

redundancy_raised() { # by the commands of the manual
	local rank
	without_redundancy "the test begins with a pool that has none"
	start_cluster 3
	dmg pool create --size=1GiB --tier-ratio=20,80 tank
	on c1 daos container create --type=POSIX tank results
	mount_on c1 tank results
	on c1 cp -a "$small_tree" /srv/results/tree
	on c1 bash -c 'cd /srv/results && echo 1 >changed && echo 2 >removed && echo 3 >renamed'
	fails_with "rd_fac must be below the number of the pool's fault domains" dmg pool set-prop tank rd_fac:3
	dmg pool get-prop tank rd_fac | grep ' 0 *$'

	steps() { # steps NUMBER: that block of the section
		sed -n '/^## Raise the redundancy/,/^## Large/p' "$root/docs/use/redundancy.md" |
			awk -v nr="$1" '/^ *```/ { inside = !inside; blocks += inside; next } inside && blocks == nr' | sed 's|/mnt/|/srv/|g'
	}
	on adm bash -e -c "$(steps 1)"
	on c1 bash -e -c "cd /tmp; $(steps 2)"
	on c1 bash -c 'cd /srv/results && echo 4 >changed && rm removed && mv renamed tree && ln changed linked'
	on c1 cp -a /srv/results /srv/expected
	on c1 bash -e -c "$(steps 3)"
	on c1 bash -e -c "$(steps 4)"

	on c1 daos container get-prop tank results.old --properties=rd_fac | grep 'rd_fac) *0'
	on c1 daos container get-prop tank results --properties=rd_fac | grep 'rd_fac) *1'
	on c1 daos container destroy tank results.old
	for rank in 0 1 2; do
		dmg system stop --ranks=$rank
		mount_on c1 tank results --disable-caching
		on c1 diff -r --no-dereference /srv/expected /srv/results
		on c1 fusermount3 -u /srv/results
		dmg system start --ranks=$rank
		eventually redundancy_is tank normal
	done
}
