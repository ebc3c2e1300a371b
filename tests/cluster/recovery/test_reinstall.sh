# shellcheck shell=bash disable=SC2016
# Servers lose their system disks, and return from their drives. The drives are loop devices.
. "$(dirname "${BASH_SOURCE[0]}")/../cluster.sh"

full_tests server_reinstalled all_reinstalled reinstalled_with_older_drives reinstalled_with_other_drives
full_tests keys_on_every_drive mirrors_after_conversion updates_write_no_mirror replica_without_log system_disk_from_backup
full_tests drives_describe_their_engine full_system_disk reinstalled_with_another_ca reinstalled_at_new_addresses

target_nr=2 drive_size=200M
conf=/etc/daos/daos_server.yml
declare -A a b # the two drives of each server

give_drives() { # give_drives NODE FIRST SECOND [CLASS]
	on "$1" sed -i '/^  - /,$d; /^control_metadata/d' $conf
	on "$1" tee -a $conf <<-END
		  - {class: ram, scm_mount: /srv/daos0}
		  - {class: ${4:-kdev}, bdev_list: [$2, $3], bdev_roles: [wal, meta, data]}
		control_metadata: {path: /srv/control}
	END
}
make_servers() { # make_servers COUNT
	local node
	make_cluster "$1"
	for node in "${servers[@]}"; do
		make_device "a[$node]" $drive_size
		make_device "b[$node]" $drive_size
		give_drives "$node" "${a[$node]}" "${b[$node]}"
	done
}
set_keys() { # set_keys KEY...: on all servers
	local node
	for node in "${servers[@]}"; do
		on "$node" sh -ec 'umask 077; printf "%s\n" "$@" >/srv/key' - "$@"
		on "$node" sed -i '/^encryption_key_file/d; 1a encryption_key_file: /srv/key' $conf
	done
}
make_pool() { # make_pool CONTAINER...: rp has two replicas, and plain has one
	local name
	dmg pool create --meta-size=64MiB --data-size=128MiB tank
	for name; do
		[ "$name" = plain ] || on c1 daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=RP_2GX tank rp
		[ "$name" = rp ] || on c1 daos container create --type=POSIX --properties=rd_fac:0 --file-oclass=SX tank plain
		mount_on c1 tank "$name" --disable-caching
	done
}
write() { # write CONTAINER: new contents
	head -c 9000000 /dev/urandom >"$work/$1"
	on c1 cp "$work/$1" "/srv/$1/file"
}
is_whole() { with_mount c2 tank "$1" cmp "$work/$1" /srv/mnt/file; }
reinstall() { # reinstall NODE [OPTION...]: it has ended
	on "$1" rm -r /srv/control
	launch "$1" daos_server start "${@:2}"
	eventually listens "$1"
}
recover_on() {
	stop_server "$1"
	on "$1" daos_server ms recover
	start_server "$1"
}
healthy() { dmg -j system query | jq -e .response.healthy; }
finding() { dmg -j system query | jq -er --arg kind "$1" '.response.findings[] | select(.kind == $kind) | .text'; }
logged() { grep -q -- "$2" "$(log_of "$1" daos_server)"; }
service_is() { on "$1" daos_server -j ms status | jq -e --arg state "$2" '.response.service == $state'; }
save() { dd if="$1" of="$work/${1##*/}.image" bs=1M iflag=direct conv=sparse status=none; }
put_back() { dd if="$work/${1##*/}.image" of="$1" bs=1M oflag=direct status=none; }

server_reinstalled() {
	make_servers 3
	give_drives s2 /srv/a /srv/b file
	format_cluster
	make_pool rp plain
	write plain
	for node in s1 s2; do # the first server, and one whose drives are directories
		start_writers c1:rp
		kill_server $node
		write rp
		reinstall $node --auto-format
		eventually healthy # this needs three replicas of the service
		stop_writers
		logged $node "was restored from its drives"
		not logged $node "is older than"
	done
	is_whole plain
	dmg pool create --meta-size=32MiB --data-size=32MiB other
	stop_server s3
	is_whole rp
	says "data of pools, and a mirror" on s3 daos_server nvme inspect "${a[s3]}"

	on s3 sed -i "s|${a[s3]},|/dev/dead,|" $conf
	on s3 mv /srv/control /srv/aside
	on s3 daos_server start --check
	on s3 mv /srv/aside /srv/control
	reinstall s3
	eventually rank_is 2 joined
	eventually says "Device /dev/dead of rank 2" finding device_failed
	not logged s3 "is older than"
}

all_reinstalled() { # after a power cut; encrypted, and one drive has died
	local node key
	key=$(openssl rand -hex 32)
	make_servers 3
	set_keys "$key"
	format_cluster
	make_pool rp
	on c1 daos container create-snap --snap=kept tank rp
	dmg pool create --meta-size=32MiB --data-size=32MiB other
	write rp
	for node in s1 s2 s3; do kill -STOP "$(engine_pid $node)"; done
	for node in s1 s2 s3; do kill_server $node; done
	on s2 sed -i "s|${a[s2]},|/dev/dead,|" $conf
	set_keys "$(openssl rand -hex 32)"
	reinstall s1
	eventually logged s1 "wrong key"
	fails_with "was restored from its drives" dmg -l s1 storage format
	stop_server s1
	set_keys "$key"
	for node in s1 s2 s3; do reinstall $node --auto-format; done
	eventually service_is s3 lost
	fails_with "was restored from its drives" dmg storage format
	fails_with "was restored from its drives" dmg -l s3 storage format --replace
	recover_on s3
	eventually joined adm 3
	says other dmg pool list
	says kept on c2 daos container list-snaps tank rp
	is_whole rp
	for node in s1 s2 s3; do not logged $node "is older than"; done

	for node in s1 s2 s3; do stop_server $node; done # the way to start again
	on s2 sed -i "s|/dev/dead,|${a[s2]},|" $conf
	for node in s1 s2 s3; do reinstall $node; done
	dmg storage format --force
	eventually joined adm 3
	omits tank dmg pool list
}

reinstalled_at_new_addresses() { # no list names the third server
	local node
	make_servers 3
	format_cluster
	make_pool plain
	write plain
	dmg system stop
	for node in s1 s2 s3; do stop_server $node; done
	for node in s1 s2 s3; do
		on $node ip address flush dev eth0
		on $node ip address add "10.0.0.10${node#s}/24" dev eth0
		on $node sed -i 's/^mgmt_svc_replicas:.*/mgmt_svc_replicas: [10.0.0.101, 10.0.0.102]/' $conf
		reinstall $node
	done
	eventually service_is s1 lost
	stop_server s1
	eventually on s1 daos_server ms recover
	start_server s1
	echo 'hostlist: ["10.0.0.[101-103]"]' | configure adm control
	eventually joined adm 3
	echo 'access_points: [10.0.0.101]' | configure c2 agent
	kill "$(cat "$nodes/c2.daos_agent.pid")"
	wait "$(cat "$nodes/c2.daos_agent.pid")"
	start_agent c2
	is_whole plain
}

system_disk_from_backup() { # the backup knows neither the pool nor its key
	make_servers 1
	set_keys "$(openssl rand -hex 32)"
	format_cluster
	stop_server s1
	on s1 cp -a /srv/control /srv/backup
	start_server s1
	eventually healthy
	make_pool plain
	write plain
	on s1 daos_server start --check
	stop_server s1
	on s1 rm /srv/control/daos_engine0/engine.keys
	fails_with "daos_engine0 has lost its engine.keys; move" on s1 daos_server start
	on s1 truncate -s 0 /srv/control/daos_engine0/engine.sb
	fails_with "daos_engine0 has lost its engine.sb; move" on s1 daos_server start
	on s1 sh -ec 'rm -r /srv/control; mv /srv/backup /srv/control'
	start_server s1
	eventually logged s1 "daos_engine0 is older than its drives"
	stop_server s1
	reinstall s1
	recover_on s1
	eventually joined adm 1
	is_whole plain
}

reinstalled_with_older_drives() {
	make_servers 3
	format_cluster
	make_pool rp
	write rp
	stop_server s3
	save "${a[s3]}"
	save "${b[s3]}"
	start_server s3
	eventually healthy

	write rp
	stop_server s3
	put_back "${a[s3]}"
	reinstall s3
	eventually logged s3 "${a[s3]} is older than the others"
	eventually healthy

	write rp
	kill_server s3
	put_back "${a[s3]}"
	put_back "${b[s3]}"
	reinstall s3
	eventually logged s3 "older than what its rank has stored"
	eventually healthy
	stop_server s2
	is_whole rp
}

reinstalled_with_other_drives() {
	local blank x y sum
	make_servers 2
	make_device blank 200M
	make_device x 200M
	make_device y 200M
	give_drives s1 "$x" "$y"
	start_server s1
	dmg -l s1 storage format --new-system
	dmg -l s1 pool create --meta-size=64MiB --data-size=64MiB foreign
	stop_server s1
	on s1 rm -r /srv/control
	give_drives s1 "${a[s1]}" "${b[s1]}"
	format_cluster
	make_pool plain
	stop_server s2
	on s2 rm -r /srv/control
	sum=$(md5sum "$x" "$y")

	refused() { # refused TEXT
		start_server s2 --auto-format
		fails_with "$1" dmg -l s2 storage format
		stop_server s2
		on s2 test ! -e /srv/control/daos_engine0/engine.sb
	}
	give_drives s2 "${a[s2]}" "$y"
	refused "$y of another engine, rank 0 from host s1"
	give_drives s2 "$blank" "$y"
	refused "only 1 of its 2 drives"
	give_drives s2 "$x" "$y"
	on s2 sed -i 's/targets: 2/targets: 4/' $conf
	refused "which has 2 targets and 2 drives"
	on s2 sed -i 's/targets: 4/targets: 2/' $conf
	[ "$(md5sum "$x" "$y")" = "$sum" ]

	start_server s2
	eventually logged s2 "belongs to another system of the same name"
	dmg -l s2 storage format --replace
	joined adm 2
}

keys_on_every_drive() {
	local old new uuid
	old=$(openssl rand -hex 32) new=$(openssl rand -hex 32)
	rings() { python3 -c 'import re, sys # the key id and the length of each ring on a drive
data = open(sys.argv[1], "rb").read(16 << 20)
print(*sorted({m.group(1).hex() for m in re.finditer(b"DAOSENV1.{8}(.{8})", data, re.S)}))' "$(file_of "$1")"; }
	ring() { on s1 od -An -tx1 -j 16 -N 8 /srv/control/daos_engine0/engine.keys | tr -d ' '; }
	is_current() { [ "$(rings "$1")" = "$(ring)" ]; }
	make_servers 1
	set_keys "$old"
	format_cluster
	make_pool plain
	write plain
	dmg pool create --meta-size=32MiB --data-size=32MiB other
	dmg pool destroy other
	is_current "${a[s1]}"
	is_current "${b[s1]}"

	uuid=$(dmg -j storage query list-devices | jq -r "..| select(.ctrlr?.pci_addr == \"${b[s1]}\") | .uuid")
	dmg storage set nvme-faulty --host=s1 --uuid="$uuid" --force
	not finding device_has_old_keys
	stop_server s1
	set_keys "$new" "$old"
	start_server s1
	eventually says "Device ${b[s1]} of rank 0" finding device_has_old_keys
	is_current "${a[s1]}"
	not is_current "${b[s1]}"

	stop_server s1
	set_keys "$new"
	reinstall s1
	recover_on s1
	eventually says "Device ${b[s1]} of rank 0" finding device_has_old_keys
	dmg storage replace nvme --host=s1 --old-uuid="$uuid" --new-uuid="$uuid"
	is_current "${b[s1]}"
	not finding device_has_old_keys
	eventually healthy
	is_whole plain
}

mirrors_after_conversion() { # of release 6.0.0, whose pools have filled the drives
	local mib
	need_release d372f110 "${DAOS_TEST_6_0_0:-}"
	make_servers 1
	# shellcheck disable=SC2154
	PATH=$old/bin:$PATH format_cluster
	PATH=$old/bin:$PATH make_pool plain
	write plain
	on c1 fusermount3 -u /srv/plain
	for mib in {80..40}; do dmg pool create --meta-size=32MiB --data-size=$((2 * mib))MiB rest && break; done
	stop_server s1
	start_server s1
	eventually finding conversion_needed
	omits "a mirror" on s1 daos_server nvme inspect "${a[s1]}"
	dmg system upgrade
	kill "$(cat "$nodes/c2.daos_agent.pid")" # the converted pool refuses an agent of 6.0.0
	wait "$(cat "$nodes/c2.daos_agent.pid")"
	start_agent c2
	eventually says "has no room" finding drives_not_enough
	dmg pool destroy rest
	eventually not finding drives_not_enough
	kill_server s1
	reinstall s1
	recover_on s1
	eventually joined adm 1
	is_whole plain
}

updates_write_no_mirror() { # no target uses the second drive, so it gets only the mirrors
	local before began
	writes() { awk '{ print $5 }' "/sys/block/${b[s1]##*/}/stat"; }
	target_nr=1 drive_size=300M
	make_servers 1
	on s1 sed -i "s|, ${b[s1]}]|]|; /^control_metadata/i\  - {class: kdev, bdev_list: [${b[s1]}], bdev_roles: [wal]}" $conf
	format_cluster
	make_pool plain
	before=$(writes) began=$SECONDS
	on c1 dd if=/dev/zero of=/srv/plain/file bs=4k count=5000 oflag=sync
	echo "$(($(writes) - before)) writes in $((SECONDS - began)) s"
	[ $(($(writes) - before)) -le $((10 * (SECONDS - began + 2))) ]
}

drives_describe_their_engine() { # daos-deploy makes a lost configuration again from this
	make_servers 1
	on s1 sed -i "s|, ${b[s1]}], bdev_roles: .*|], bdev_roles: [wal]}\n  - {class: kdev, bdev_list: [${b[s1]}], bdev_roles: [meta, data]}|" $conf
	set_keys "$(openssl rand -hex 32)"
	format_cluster
	dmg pool create --meta-size=32MiB --data-size=64MiB tank
	on s1 daos_server -j nvme inspect "${a[s1]}" "${b[s1]}" | jq -e '[.response[].engine] == ([true, false] |
		map({system: "daos_server", host: "s1", rank: 0, targets: 2, roles: ["wal", "data,meta"], only_logs: ., encrypted: true, copy: null}))'
}

full_system_disk() { # the drives get the service's state although the directory does not; it stays encrypted
	local disk
	make_servers 1
	set_keys "$(openssl rand -hex 32)"
	make_device disk 200M
	mkfs.ext4 -q -m0 "$disk"
	on s1 mkdir -p /srv/control
	on s1 mount "$disk" /srv/control
	format_cluster
	make_pool plain
	not on s1 sh -c 'fallocate -l 300M /srv/control/log; cat /dev/zero >>/srv/control/log'
	not on s1 sh -ec 'sync -f /srv/control; for i in $(seq 9999); do head -c 1024 /dev/zero >/srv/control/log$i; done'
	on c1 daos container create --type=POSIX tank made_while_full
	mount_on c1 tank made_while_full --disable-caching
	write made_while_full
	eventually logged s1 "cannot keep a copy"
	eventually finding file_system_full
	sleep 10 # nothing shows when the encrypted copy has the container
	not finding drives_not_enough
	stop_server s1
	not grep -qa made_while_full "$(file_of "${a[s1]}")"
	on s1 umount /srv/control
	reinstall s1
	recover_on s1
	eventually healthy
	is_whole made_while_full
}

reinstalled_with_another_ca() { # the other servers go on, and nothing advises a recovery by force
	describes() { on s1 daos_server -j nvme inspect "${a[s1]}" | jq -e '.response[0].engine.copy | .ranks == "0-2" and .fault_path == "/r1/s1"'; }
	make_servers 3
	for i in 1 2 3; do on s$i sed -i "1a fault_path: /r$i/s$i" $conf; done
	format_cluster
	eventually healthy
	eventually describes
	stop_server s1
	on s1 rm -r /etc/daos/certs /srv/control
	on s1 daos_server generate-certs --dir /etc/daos/certs
	launch s1 daos_server start
	eventually logged s1 "was restored from its drives"
	eventually dmg -l s1,s2 pool list
	says "certificates do not fit" on s1 daos_server ms status
	stop_server s1
	fails_with "may still be running on ranks 1-2; give all servers" on s1 daos_server ms recover
}

replica_without_log() { # its term, its vote and its id are still there
	start_cluster 3
	eventually healthy
	stop_server s3
	on s3 sh -c 'rm /srv/daos/scm/ms.log.*'
	start_server s3
	eventually logged s3 "the replica of the management service stored here does not start"
	eventually healthy
}
