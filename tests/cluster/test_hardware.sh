# shellcheck shell=bash disable=SC2016
# Servers as sites have them: busy and unusable drives, no system disk, Intel VMD, and several interfaces in one subnet.
. "$(dirname "${BASH_SOURCE[0]}")/nodes.sh"

full_tests diskless_server
full_tests busy_drive unusable_drives control_device_spares dir_in_memory freed_space_discarded behind_vmd one_subnet
full_tests large_write_unit log_from_tier log_on_own_drive

setup() { :; }

ram='{class: ram, scm_mount: /srv/daos0}'
all='bdev_roles: [wal, meta, data]'
conf=/etc/daos/daos_server.yml
one_target() { # one_target TIER...
	configure_tiers srv1 "$@"
	on srv1 sed -i 's/targets: 4/targets: 1/' $conf
}
one_drive() { # one_drive SIZE [KEYS]: srv1 has the drive $ssd, with all roles
	make_nodes srv1
	make_device ssd "$1"
	one_target "$ram" "{class: kdev, bdev_list: [$ssd], $all${2:+, $2}}"
}
control_metadata() { on srv1 sed -i "/^control_metadata/d; 1a control_metadata: {$1}" $conf; }
restart() {
	start_server srv1 "$@"
	eventually joined srv1 1
}
format_refused() { # format_refused TEXT: also with --force, and before it writes to $ssd
	start_server srv1
	fails_with "$1" on srv1 dmg storage format --force
	stop_server srv1
	cmp -n 2M "$ssd" /dev/zero
}
discarded() { [ "$(awk '{ print int($14 / 2048) }' "/sys/block/${ssd##*/}/stat")" -ge "$1" ]; } # at least so many MiB

diskless_server() {
	local ssd part
	one_drive 200M
	make_device part 200M
	on srv1 mount --mkdir -t tmpfs tmpfs /srv/root
	control_metadata "path: /srv/root/control"
	format_refused "a reboot would lose the engine"
	control_metadata "path: /srv/root/control, device: $part"
	restart --auto-format
	on srv1 dmg pool create --meta-size=32MiB --data-size=64MiB tank
	stop_server srv1
	on srv1 umount -R /srv/root
	on srv1 mount -t tmpfs tmpfs /srv/root
	restart
	eventually says tank on srv1 dmg pool list
}

control_device_spares() {
	local ssd part
	one_drive 200M
	make_device part 200M
	control_metadata "path: /srv/control, device: $ssd"
	format_refused "is also in a storage tier"
	control_metadata "path: /srv/control, device: $part"
	on srv1 sh -c 'mkdir -p /srv/control; echo kept >/srv/control/notes'
	format_refused "would hide the files in /srv/control"
	on srv1 mv /srv/control /srv/aside
	mkswap "$part"
	format_refused "$part holds swap"
	on srv1 mkfs.ext4 -qF -d /srv/aside "$part"
	restart --auto-format
	stop_server srv1
	restart
	says kept on srv1 cat /srv/control/notes
	[ "$(on srv1 grep -c " /srv/control " /proc/mounts)" = 1 ]
}

dir_in_memory() { # as release 5.0.0 formatted it; the steps of the manual correct that
	local ssd part
	one_drive 200M
	make_device part 200M
	on srv1 sh -ec 'mount --mkdir -t tmpfs tmpfs /srv/root; cd /srv/root; mkdir low up work
		mount --mkdir -t overlay -o lowerdir=$PWD/low,upperdir=$PWD/up,workdir=$PWD/work overlay /srv/live'
	control_metadata "path: /srv/live/control"
	format_refused "an overlay in memory"
	control_metadata "path: /srv/control"
	restart --auto-format
	fill --meta-size=32MiB --data-size=64MiB
	stop_server srv1
	on srv1 mv /srv/control /srv/root
	control_metadata "path: /srv/root/control, device: $part"
	restart
	eventually says engine_dir_in_memory on srv1 dmg -j system query
	stop_server srv1
	cmp -n 2M "$part" /dev/zero
	on srv1 mkfs.ext4 -q -d /srv/root/control "$part"
	on srv1 mv /srv/root/control /srv/root/old
	restart
	verify srv1 tank files
	on srv1 dmg -j system query | jq -e 'all(.response.findings[]; .kind != "engine_dir_in_memory")'
}

busy_drive() {
	local ssd
	one_drive 200M
	cc -D_GNU_SOURCE -shared -fPIC -o "$work/busy_ring.so" "$root/tests/cluster/programs/busy_ring.c" -ldl
	on srv1 tee -a $conf <<<"  env_vars: [LD_PRELOAD=$work/busy_ring.so, BUSY_RING_SEEN=/srv/seen]"
	restart --auto-format
	fill --meta-size=32MiB --data-size=64MiB
	on srv1 test -e /srv/seen || skip "this machine does not allow io_uring"
	stop_server srv1
	restart
	verify srv1 tank files
	[ "$(on srv1 dmg storage query list-devices --health | grep -cE '(Read|Write) Errors: *0$')" = 2 ]
}

unusable_drives() {
	local ssd bad
	one_drive 200M
	make_device bad 200M --read-only
	configure_tiers srv1 '{class: file, scm_mount: /srv/daos0}' "{class: kdev, bdev_list: [$ssd, $bad]}"
	format_refused "$bad is read-only"
	make_device bad 200M
	losetup --sector-size 16384 "$bad" || skip "this kernel has no sectors above the page size"
	configure_tiers srv1 '{class: file, scm_mount: /srv/daos0}' "{class: kdev, bdev_list: [$ssd, $bad]}"
	format_refused "$bad has sectors of 16384 bytes"
}

freed_space_discarded() {
	local ssd mib
	one_drive 200M "bdev_discard: true"
	blkdiscard "$ssd" || skip "loop devices cannot discard here"
	mib=$(awk '{ print int($14 / 2048) }' "/sys/block/${ssd##*/}/stat")
	restart --auto-format
	eventually discarded $((mib += 196))
	fill --meta-size=32MiB --data-size=64MiB
	on srv1 dmg pool create --meta-size=16MiB --data-size=32MiB other
	on srv1 dmg pool destroy other
	eventually discarded $((mib += 56))
	with_mount srv1 tank files rm /srv/mnt/in/large "$work/in/large"
	eventually discarded $((mib + 7))
	stop_server srv1
	restart
	verify srv1 tank files
}

large_write_unit() { # as a large QLC drive
	local ssd
	one_drive 200M
	echo 65536 >"$work/unit"
	on srv1 mount --bind "$work/unit" "/sys/block/${ssd##*/}/queue/minimum_io_size"
	says "$ssd prefers writes of 64 KiB" on srv1 daos_server start --check
	restart --auto-format
	says '"preferred_write_size": 65536' on srv1 dmg -j storage scan
	on srv1 dmg -j system query | jq -e '.response | .healthy and any(.findings[]; .kind == "large_write_unit")'
}

behind_vmd() { # in a /sys/bus of the node's own
	local a b vmd=/sys/bus/pci/devices/0000:5d:05.5
	plug() { # plug DOMAIN BUS DEVICE
		on srv1 sh -ec 'mkdir -p $1; echo DEVNAME=$2 >$1/uevent' - "$vmd/pci$1:00/$1:00:$2.0/$1:$2:00.0/nvme/nvme$2/nvme$2n1" "${3##*/}"
	}
	make_nodes srv1
	make_device a 200M
	make_device b 200M
	on srv1 sh -ec 'mount -t tmpfs tmpfs /sys/bus; mkdir -p $1/driver; cd $1; touch ../../drivers_probe driver/unbind driver_override
		echo DRIVER=vfio-pci >uevent; echo 0x010400 >class; echo 0x8086 >vendor' - $vmd
	says "Gave 0000:5d:05.5 back" on srv1 daos_server nvme reset
	says vmd on srv1 cat $vmd/driver_override
	plug 10000 01 "$a"
	plug 10000 03 "$b"
	configure_tiers srv1 "$ram" "{class: nvme, bdev_list: ['0000:5d:05.5'], $all}"
	restart --auto-format
	fill --meta-size=64MiB --data-size=100MiB
	says 5d0505:03:00.0 on srv1 dmg storage query list-devices
	stop_server srv1

	on srv1 rm -r $vmd/pci10000:00 # after a reboot the VMD has another domain, and one drive is missing
	plug 10001 03 "$b"
	restart
	grep "starts without a device.*5d0505:01:00.0" "$(log_of srv1 daos_server)"
	stop_server srv1
	plug 10001 05 "$a"
	restart
	verify srv1 tank files
}

one_subnet() { # the commands in the warning end it
	local said
	make_nodes srv1
	one_target '{class: file, scm_mount: /srv/daos0}'
	said=$(on srv1 daos_server start --check 2>&1)
	[[ $said != *subnet* ]]
	add_link srv1 eth1 10.0.0.101/24
	on srv1 sed -i 's/fabric_iface: eth0/fabric_iface: eth1/' $conf
	says "eth1 shares its subnet with eth0" on srv1 daos_agent net-scan
	said=$(on srv1 daos_server start --check 2>&1 | tee /dev/stderr | sed -n "s/.*subnet.*; run '\(.*\)'$/\1/p")
	[[ $said = *"ip rule add from 10.0.0.101 "* ]]
	on srv1 sh -ec "$said"
	says "dev eth1" on srv1 ip route get 10.0.0.2 from 10.0.0.101
	said=$(on srv1 daos_server start --check 2>&1 && on srv1 daos_agent net-scan 2>&1)
	[[ $said != *subnet* ]]
}

uuid_of() { on srv1 dmg -j pool query "$1" | jq -r .response.uuid; }
stop_with_logs() { # stop_with_logs LARGE-POOL OTHER-POOL DEVICE...: stops the server; only the first pool's log has grown
	local uuid uuids sizes=() devices=("${@:3}")
	uuids="$(uuid_of "$1") $(uuid_of "$2")"
	stop_server srv1
	for uuid in $uuids; do
		sizes+=("$(on srv1 vos_dump -j wal /srv/daos0/daos_engine "$uuid.0" "${devices[@]/#/--nvme=}" |
			jq '[.. | .ring_bytes? // empty][0] | tonumber / 1048576 | ceil')")
	done
	[ "${sizes[*]}" = "128 32" ]
}
log_from_tier() { # two pools fill the drive to its last MiB, with 2 MiB for the mirrors and 32 MiB for each log
	local ssd
	one_drive $((2 + 2 + 9216 + 1024 + 2 * (32 + 64)))M
	restart --auto-format
	fill --meta-size=8GiB --data-size=64MiB
	on srv1 dmg pool resize tank --scm-size=9GiB --nvme-size=64MiB
	on srv1 dmg system stop --force
	stop_server srv1
	restart
	on srv1 dmg pool create --meta-size=1GiB --data-size=64MiB rest
	verify srv1 tank files
	stop_with_logs tank rest "$ssd"
}

log_on_own_drive() { # only the first pool finds space that no later one can need
	local ssd log
	one_drive 17G
	make_device log $((32768 + 150))M
	one_target "$ram" "{class: kdev, bdev_list: [$log], bdev_roles: [wal]}" "{class: kdev, bdev_list: [$ssd], bdev_roles: [meta, data]}"
	restart --auto-format
	on srv1 dmg pool create --meta-size=8GiB --data-size=64MiB first
	on srv1 dmg pool create --meta-size=8GiB --data-size=64MiB second
	stop_with_logs first second "$ssd" "$log"
}
