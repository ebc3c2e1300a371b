# shellcheck shell=bash disable=SC2016
# Servers with block devices, several NUMA nodes and several interfaces. All devices are loop devices that the test makes.
. "$(dirname "${BASH_SOURCE[0]}")/../nodes.sh"

full_tests three_servers_job device_guards replaced_device resized_pool mounted_tiers generated_file client_interfaces mount_interfaces mount_silent_link
full_tests joined_drive_is_signed joined_drive_suits_older_system

setup() { :; }

on_devices() { echo "s|bdev_list:.*|bdev_list: [$1]|; /bdev_size/d; /scm_mount/{n;s/file/kdev/}"; } # a script for configure_site
scm='{class: file, scm_mount: /srv/daos/scm, scm_size: 1}'

# A job on two client nodes writes and reads erasure-coded files while a server is cut off.
three_servers_job() {
	local node a b pool=job-${shared##*[./]}
	make_nodes srv1 srv2 srv3 client1 client2
	configure_site 's/srv\[1-2\]/srv[1-3]/' client1 client2
	for node in srv1 srv2 srv3; do
		make_device a 300M
		make_device b 300M
		configure_site "s/srv\[1-2\]/srv[1-3]/; $(on_devices "$a, $b")" $node
		start_server $node
	done
	on client1 dmg storage format
	start_agent client1
	start_agent client2
	on client1 dmg pool create --scm-size=64MiB --nvme-size=500MiB "$pool"
	on client1 daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=EC_2P1GX "$pool" data
	eventually says 10.0.0.3 on client1 dmg system leader-query

	mkdir -p "$work/bin"
	cat >"$work/bin/ssh" <<-SH
		#!/bin/sh
		while :; do case \$1 in -*) shift ;; *) break ;; esac; done
		exec nsenter --target "\$(cat "$nodes/\$1.pid")" --net --uts --mount sh -c "\$2"
	SH
	chmod +x "$work/bin/ssh"
	printf '%s\n' client1 client2 >"$work/nodefile"
	local job=(on client1 env PATH="$work/bin:$PATH" PBS_NODEFILE="$work/nodefile" DAOS_REMOTE_SHELL=ssh) dir=/tmp/$pool/data
	# shellcheck disable=SC2064
	trap "$(printf '%q ' "${job[@]}") clean-dfuse.sh $pool:data; rm -rf --one-file-system /tmp/$pool" EXIT
	"${job[@]}" launch-dfuse.sh "$pool:data"
	head -c 20000000 /dev/urandom >"$work/input"
	"${job[@]}" job-nodes.sh sh -c 'cp "$1" "$2/before.$(hostname)"' - "$work/input" "$dir"

	"${job[@]}" job-nodes.sh sh -ec 'touch "$3/$(hostname).runs"
		until [ -e "$3/enough" ]; do dd if="$1" of="$2/during.$(hostname)" bs=1M conv=fsync status=none; done' \
		- "$work/input" "$dir" "$nodes" &
	local writers=$!
	eventually test -e "$nodes/client1.runs" -a -e "$nodes/client2.runs"
	set_link srv3 down
	eventually says "disabled=2" on client1 dmg pool query "$pool"
	touch "$nodes/enough"
	wait $writers
	local compare=("${job[@]}" job-nodes.sh sh -ec 'for f in before.client1 before.client2 during.client1 during.client2; do
		dd if="$2/$f" bs=1M iflag=direct status=none | cmp - "$1"; done' - "$work/input" "$dir")
	"${compare[@]}"

	set_link srv3 up
	eventually joined client1 3
	eventually says "disabled=0" on client1 dmg pool query "$pool"
	eventually says "Data redundancy: normal" on client1 dmg pool query "$pool"
	"${compare[@]}"
}

device_guards() {
	local a b
	make_nodes srv1
	make_device a 100M
	make_device b 200M
	configure_tiers srv1 "$scm" "{class: kdev, bdev_list: [$a, $work/absent]}"
	fails_with "line 9: key 'engines[0].storage[1].bdev_list': $work/absent: No such file" on srv1 daos_server start
	configure_tiers srv1 "$scm" "{class: kdev, bdev_list: [$a, $a]}"
	fails_with "$a is named for the second time" on srv1 daos_server start
	configure_tiers srv1 "$scm" "{class: file, bdev_list: [$a]}"
	fails_with "a block device needs 'class: kdev'" on srv1 daos_server start

	mkfs.ext4 -q "$b"
	cksum "$a" "$b" >"$work/sums"
	configure_tiers srv1 "$scm" "{class: kdev, bdev_list: [$a, $b]}"
	start_server srv1 --auto-format
	fails_with "$b holds ext4; to overwrite it, add --force" on srv1 dmg storage format
	cksum "$a" "$b" | cmp - "$work/sums"
	on srv1 sh -c "mkdir /srv/used; mount $b /srv/used"
	fails_with "$b: it is mounted or in use" on srv1 dmg storage format --force
	on srv1 umount /srv/used
	on srv1 dmg storage format --force
	[ "$(blkid -p -o value -s TYPE "$b")" = jbd ]

	fails_with "each rank needs 64 MB of SCM and 1.0 GB of NVMe, and rank 0 has" on srv1 dmg pool create --scm-size=64MB --nvme-size=1GB big
	fill --size=100%
	on srv1 dmg -j storage query usage | grep -A 3 "\"path\": \"$a\"" | grep '"avail_bytes": 0'
	on srv1 dmg storage query list-devices | grep -A 1 "TrAddr:$b" | grep -F 'Targets:[1 3] Rank:0 State:NORMAL'
	says "Targets:[0 1 2 3]" on srv1 dmg storage query list-pools
	stop_server srv1
	on srv1 vos_dump verify /srv/daos/scm --nvme "$a" --nvme "$b"

	configure_tiers srv1 "$scm" "{class: kdev, bdev_list: [$b, $a]}" # the names have changed places
	start_server srv1
	eventually joined srv1 1
	verify srv1 tank files
	stop_server srv1

	mv "$nodes/srv1/srv/daos" "$nodes/srv1/srv/unmounted"
	start_server srv1 --auto-format
	fails_with "holds data of pools, whose metadata is not in /srv/daos/scm" on srv1 dmg storage format
}

resized_pool() { # another pool lies behind it on the devices, and its metadata is on tmpfs
	local a b
	make_nodes srv1
	make_device a 300M
	make_device b 300M
	configure_tiers srv1 '{class: ram, scm_mount: /srv/daos/scm, scm_size: 1}' "{class: kdev, bdev_list: [$a, $b]}"
	start_server srv1
	on srv1 dmg storage format
	fill --scm-size=64MiB --nvme-size=64MiB
	on srv1 dmg pool create --scm-size=16MiB --nvme-size=100MiB behind
	not on srv1 dmg pool resize tank --nvme-size=550MiB 2>"$work/said"
	grep 'more of NVMe, and rank 0 has' "$work/said"
	on srv1 dmg pool resize tank --scm-size=128MiB --nvme-size=400MiB
	on srv1 daos container create --type=POSIX --file-oclass=SX tank more
	head -c 300000000 /dev/urandom >"$work/large"
	on srv1 daos filesystem copy --src="$work/large" --dst=daos://tank/more
	on srv1 dmg system stop
	on srv1 dmg system start
	verify srv1 tank files
	on srv1 daos filesystem copy --src=daos://tank/more/large --dst="$work/back"
	cmp "$work/large" "$work/back"
}

replaced_device() {
	local node a b new
	make_nodes srv1 srv2
	make_device new 200M
	for node in srv1 srv2; do
		make_device a 200M
		make_device b 200M
		configure_site "$(on_devices "$a, $b")" $node
		start_server $node
	done
	on srv1 dmg storage format
	start_agent srv1
	on srv1 dmg pool create --scm-size=64MiB --nvme-size=300MiB tank
	on srv1 daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=RP_2G2 tank files
	store srv1 tank files

	stop_server srv2
	on srv2 sed -i "s|$b]|$new]|" /etc/daos/daos_server.yml
	start_server srv2 --auto-format
	eventually says "State:NEW" on srv1 dmg -l srv2 storage query list-devices
	on srv1 dmg -l srv2 storage format
	eventually says "formatted 1 damaged targets" on srv1 dmg -l srv2 storage format --replace
	eventually says "disabled=0" on srv1 dmg pool query tank
	eventually says "Data redundancy: normal" on srv1 dmg pool query tank
	verify srv1 tank files
	not cmp -s -n 198MiB -i 2MiB:0 "$new" /dev/zero
}

# shellcheck disable=SC2154 # make_device sets drive
second_server_joins() { # second_server_joins PREFIX: of the first one. $drive is that of the second
	local node
	make_nodes srv1 srv2
	for node in srv1 srv2; do
		make_device drive 200M
		configure_site "s/^mgmt_svc_replicas:.*/mgmt_svc_replicas: [srv1]/; $(on_devices "$drive")" $node
	done
	PATH=$1/bin:$PATH start_server srv1 --auto-format
	eventually says Joined on srv1 dmg -l srv1 system query
	start_server srv2 --auto-format
	eventually joined srv1 2
}
joined_drive_is_signed() {
	second_server_joins "$prefix"
	[ "$(blkid -p -o value -s TYPE "$drive")" = jbd ]
}
joined_drive_suits_older_system() { # 10.0.0 does not open a drive with the signature
	need_release ceeaf65ba "${DAOS_TEST_10_0_0:-}"
	second_server_joins "$old"
	not blkid -p "$drive"
}

mounted_tiers() {
	local pmem
	make_nodes srv1
	make_device pmem 500M
	configure_tiers srv1 "{class: dcpm, scm_mount: /srv/pmem, scm_list: [$pmem]}"
	start_server srv1
	on srv1 dmg storage format
	fill --size=100%
	stop_server srv1
	on srv1 umount /srv/pmem # as a reboot does
	start_server srv1
	eventually joined srv1 1
	verify srv1 tank files
	stop_server srv1
	on srv1 umount /srv/pmem

	configure_tiers srv1 "{class: ram, scm_mount: /srv/ram, scm_size: 1}"
	start_server srv1
	on srv1 dmg storage format
	says "tmpfs 1G" on srv1 findmnt -rno FSTYPE,SIZE /srv/ram
	on srv1 dmg pool create --size=100% all
	stop_server srv1

	# The first release kept such a tier in a plain directory.
	on srv1 sh -ec 'cp -a --sparse=always /srv/ram /srv/kept; umount /srv/ram; rmdir /srv/ram; mv /srv/kept /srv/ram'
	start_server srv1
	eventually joined srv1 1
	not on srv1 mountpoint -q /srv/ram
	grep "/srv/ram holds data, so nothing is mounted on it" "$(log_of srv1 daos_server)"
}

# Two sockets with one of this machine's first two CPUs each, and the interfaces eth0 to eth3 and eth4 to eth7.
two_sockets() {
	local socket nic sets
	{ taskset -c 0 true && taskset -c 1 true; } || skip "the test needs CPUs 0 and 1"
	export HWLOC_XMLFILE=$work/topology.xml
	{
		echo '<?xml version="1.0" encoding="UTF-8"?>'
		echo '<!DOCTYPE topology SYSTEM "hwloc2.dtd">'
		echo '<topology version="2.0">'
		echo '<object type="Machine" os_index="0" cpuset="0x3" complete_cpuset="0x3" nodeset="0x3" complete_nodeset="0x3">'
		for socket in 0 1; do
			sets=$(printf ' %s="0x%x"' cpuset $((1 << socket)) complete_cpuset $((1 << socket)) nodeset $((1 << socket)) \
				complete_nodeset $((1 << socket)))
			echo "<object type=\"Package\" os_index=\"$socket\"$sets><object type=\"NUMANode\" os_index=\"$socket\"$sets/>"
			echo "<object type=\"Core\" os_index=\"$socket\"$sets><object type=\"PU\" os_index=\"$socket\"$sets/></object>"
			for nic in 0 1 2 3; do echo "<object type=\"OSDev\" name=\"eth$((4 * socket + nic))\" osdev_type=\"2\"/>"; done
			echo '</object>'
		done
		echo '</object></topology>'
	} >"$HWLOC_XMLFILE"
}
fake_nvme() { # fake_nvme NODE NUMBER PCI-ADDRESS NUMA-NODE DEVICE: in a /sys of the node's own
	on "$1" sh -ec 'dir=/sys/bus/pci/devices/$2/nvme/nvme$1
		mkdir -p "$dir/nvme$1n1" /sys/class/nvme; ln -s "$dir" /sys/class/nvme; cd "$dir"
		echo "$2" >address; echo "$3" >numa_node; echo "Test SSD  " >model; echo 1.0 >firmware_rev
		echo 409600 >"nvme$1n1/size"; echo "DEVNAME=${4#/dev/}" >"nvme$1n1/uevent"' - "${@:2}"
}

# From a file of comments, through the scans, to a running system on NVMe devices.
generated_file() {
	local a b pid
	make_nodes srv1
	two_sockets
	add_link srv1 eth4 10.0.0.14/24
	make_device a 200M
	make_device b 200M
	on srv1 sh -ec 'mount -t tmpfs tmpfs /sys; mkdir -p /sys/class/net/lo; echo 772 >/sys/class/net/lo/type'
	fake_nvme srv1 0 0000:01:00.0 0 "$a"
	fake_nvme srv1 1 0000:81:00.0 1 "$b"
	configure_site 's/srv\[1-2\]/srv1/' srv1
	echo "# nothing yet" | configure srv1 server
	start_server srv1
	says "0 B (0 modules) 419 MB (2 controllers)" on srv1 dmg -l localhost storage scan
	on srv1 dmg -l localhost storage scan -v | grep -E '^0000:81:00.0 +Test SSD +1.0 +1 +210 MB +no'
	on srv1 dmg -l localhost network scan | grep -A 5 "NUMA Socket 1" | grep -E 'ofi\+tcp +eth4'
	fails_with "3 engines need a drive each, and there are 2" on srv1 dmg -l localhost config generate -e 3
	on srv1 dmg -l localhost config generate | grep -F 'bdev_roles: [wal, meta, data]'
	on srv1 dmg -l localhost config generate --ms-replicas=srv1 --use-tmpfs-scm | sed 's|/mnt/|/srv/|' >"$work/generated.yml"
	stop_server srv1

	configure srv1 server <"$work/generated.yml"
	start_server srv1
	on srv1 dmg storage format
	fill --scm-size=32MiB --nvme-size=100MiB
	verify srv1 tank files
	[ "$(blkid -p -o value -s LABEL "$a" "$b" | xargs)" = "daos_engine daos_engine" ]
	pid=$(pgrep -P "$(cat "$nodes/srv1.daos_server.pid")" -f -- "--interface=eth4 .*--nvme=$b ")
	grep -A 100 tgt0 "$(grep -l tgt0 /proc/"$pid"/task/*/status)" | grep -P '^Cpus_allowed_list:\t1$'
}

interface_of_client() { # interface_of_client PREFIX...: what a new client says that it uses
	on client "$@" env D_LOG_MASK=INFO daos pool query tank 2>&1 | sed -n 's/.*network interface \(eth[0-9]\).*/\1/p'
}
clients_get() { # clients_get "INTERFACE..." PREFIX...: so many clients, one after the other, get these in some order
	local got
	got=$(for _ in $1; do interface_of_client "${@:2}"; done | sort | xargs)
	[ "$got" = "$1" ] || { echo "got '$got', expected '$1'"; return 1; }
}
client_interfaces() {
	local i
	make_nodes srv1 client
	two_sockets
	for i in 1 2 3 4 5 6 7; do add_link client eth$i 10.0.0.1$i/24; done
	add_link client other0 10.9.0.1/24
	configure_site 's/srv\[1-2\]/srv1/' srv1 client
	start_server srv1 --auto-format
	eventually joined client 1
	on client dmg pool create --size=1GiB tank
	start_agent client
	clients_get "eth0 eth1 eth2 eth3" taskset -c 0
	clients_get "eth4 eth4 eth5 eth5 eth6 eth6 eth7 eth7" taskset -c 1
	clients_get "eth0 eth1 eth2 eth3 eth4 eth5 eth6 eth7" taskset -c 0,1
	clients_get "eth1 eth1" env D_INTERFACE=eth1 taskset -c 1
	on client daos_agent net-scan | grep -A 5 "NUMA Socket 1" | grep -E 'ofi\+tcp +eth4, eth5, eth6, eth7'
	on client daos_agent dump-topology | grep -A 3 "NUMA Node 1" | xargs | grep -x "NUMA Node 1 CPU cores: 1 Network interfaces: eth4"

	kill "$(cat "$nodes/client.daos_agent.pid")"
	wait "$(cat "$nodes/client.daos_agent.pid")"
	on client tee -a /etc/daos/daos_agent.yml <<-YAML
		exclude_fabric_ifaces: [eth2]
		fabric_ifaces:
		- {numa_node: 1, devices: [{iface: eth0}, {iface: eth2}, {iface: eth3}]}
		- {numa_node: 0, devices: [{iface: eth7}]}
	YAML
	start_agent client
	clients_get "eth0 eth0 eth3 eth3" taskset -c 1

	kill "$(cat "$nodes/client.daos_agent.pid")"
	wait "$(cat "$nodes/client.daos_agent.pid")"
	on client sed -i '/^fabric_ifaces:/,$d; s/\[eth2\]/[eth0, eth1, eth2, eth3, eth4, eth5, eth6, eth7]/' /etc/daos/daos_agent.yml
	start_agent client --logfile="$nodes/excluding.log"
	on client daos pool query tank
	grep "exclude_fabric_ifaces leaves no interface" "$nodes/excluding.log"
}

busy_addresses() { # the number of the client's addresses from which a connection has sent more than 1 MB
	on client ss -tinOH state established | awk '/bytes_acked:[0-9][0-9][0-9][0-9][0-9][0-9][0-9]/ { sub(/:[0-9]+$/, "", $3); print $3 }' | sort -u | wc -l
}
writers_run() { # eight processes at once
	on client bash -ec 'seq 8 | xargs -P 8 -I {} dd if="$1" of=/srv/mnt/{} bs=1M conv=notrunc status=none
		for n in {1..8}; do cmp "$1" /srv/mnt/$n; done' - "$work/random"
}
writers_use() { writers_run && [ "$(busy_addresses)" = "$1" ]; } # writers_use NR: of addresses
three_links_make() {
	make_nodes srv1 client
	add_link client eth1 10.0.0.11/24
	add_link client eth2 10.0.0.12/24
	configure_site 's/srv\[1-2\]/srv1/' srv1 client
	start_server srv1 --auto-format
	eventually joined client 1
	on client dmg pool create --size=1GiB tank
	start_agent client
	on client daos container create --type=POSIX tank home
	head -c 8M /dev/urandom >"$work/random"
	on client mkdir -p /srv/mnt
}
links_separate() { # each address uses only its own link
	local n
	on client sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2
	on srv1 ip neighbour flush all
	for n in 1 2; do
		on client ip rule add from "10.0.0.1$n" table "1$n"
		on client ip route add 10.0.0.0/24 dev "eth$n" table "1$n"
	done
}
link_carries() { # link_carries INTERFACE: the writers send more than 1 MB over it
	local counter=/sys/class/net/$1/statistics/tx_bytes before
	before=$(on client cat "$counter")
	writers_run && [ "$(on client cat "$counter")" -gt $((before + 1000000)) ]
}
# A port that is no part of the bridge keeps its carrier.
mount_silent_link() {
	three_links_make
	links_separate
	on client dfuse -m /srv/mnt --pool tank --cont home --thread-count=3
	eventually writers_use 3
	on_switch ip link set client-eth1 nomaster
	on_switch ip link set client-eth2 nomaster
	writers_run
	on_switch ip link set client-eth1 master br0
	eventually link_carries eth1
	on_switch ip link set client-eth0 nomaster # the agent's interface, for longer than its lease
	on client flock /srv/mnt/log sh -ec 'exec 9>>/srv/mnt/log; sleep 30; echo more >&9'
	writers_run
	on client umount /srv/mnt
}
mount_interfaces() {
	three_links_make
	on client dfuse -m /srv/mnt --pool tank --cont home
	eventually writers_use 3
	links_separate
	on_switch ip link set client-eth1 down # the cable is unplugged
	on_switch ip link set client-eth2 down
	writers_run
	on_switch ip link set client-eth1 up
	on client umount /srv/mnt
	on client env D_INTERFACE=eth1 dfuse -m /srv/mnt --pool tank --cont home --thread-count=3
	writers_use 1
	on client umount /srv/mnt

	on client dfuse -m /srv/mnt --pool tank --cont home --thread-count=3
	eventually writers_use 2
	set_link client down # the agent's interface, for longer than its lease
	on client flock /srv/mnt/log sh -ec 'exec 9>>/srv/mnt/log; sleep 30; echo more >&9'
	set_link client up
	eventually on client sh -c 'ip link show eth0 | grep "state UP"'
	on client ip address flush dev eth1
	writers_run
	on client umount /srv/mnt
}
