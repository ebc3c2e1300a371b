# shellcheck shell=bash disable=SC2016
# bdev_roles puts logs and metadata on drives, and formatting spares what the original DAOS has stored. The drives are loop devices.
. "$(dirname "${BASH_SOURCE[0]}")/nodes.sh"

full_tests original_spared roles_on_drives
full_tests original_on_pmem roles_encrypted roles_on_directories roles_come_later

setup() { :; }

ram='{class: ram, scm_mount: /srv/daos0}'
all='bdev_roles: [wal, meta, data]'
files_on() { head -c 8192 "$1" | grep -aoE '\.[0-9]\.(wal|heap|data)' | sort | xargs; } # by the label of a device
restart() {
	start_server srv1
	eventually joined srv1 1
}
original_files() { # original_files DIR
	on srv1 sh -ec 'mkdir -p "$1/control_raft" "$1/$2"; echo "version: 1" >"$1/superblock"; echo pool >"$1/$2/vos-0"' \
		- "$1" 3f1c2a64-5b0e-4c57-9d11-7a8e6f20b9c3
}

original_spared() {
	local ssd
	make_nodes srv1
	make_device ssd 100M
	printf SPDKBLOB >"$ssd"
	original_files /srv/daos0
	cp -a "$nodes/srv1/srv/daos0" "$nodes/before"
	configure_tiers srv1 '{class: file, scm_mount: /srv/daos0}' "{class: kdev, bdev_list: [$ssd]}"
	start_server srv1 --auto-format
	fails_with "/srv/daos0 holds data of DAOS" on srv1 dmg storage format
	fails_with "/srv/daos0 holds data of DAOS" on srv1 dmg storage format --replace
	diff -r "$nodes/before" "$nodes/srv1/srv/daos0"
	on srv1 mv /srv/daos0 /srv/aside
	fails_with "$ssd holds data of DAOS" on srv1 dmg storage format
	[ "$(head -c 8 "$ssd")" = SPDKBLOB ]
	on srv1 mv /srv/aside /srv/daos0
	on srv1 dmg storage format --force
	joined srv1 1
	on srv1 test ! -e /srv/daos0/superblock
}

original_on_pmem() {
	local pmem
	make_nodes srv1
	make_device pmem 300M
	mkfs.ext4 -q -L daos "$pmem"
	on srv1 mount --mkdir "$pmem" /srv/daos0
	original_files /srv/daos0
	configure_tiers srv1 "{class: dcpm, scm_mount: /srv/daos0, scm_list: [$pmem]}"
	start_server srv1
	fails_with "holds data of DAOS" on srv1 dmg storage format
	on srv1 dmg storage format --force
	stop_server srv1
	on srv1 umount /srv/daos0 # as a reboot does
	restart
}

roles_on_drives() {
	local small log0 log1 a b
	make_nodes srv1
	make_device small 50M
	make_device log0 100M
	make_device log1 100M
	make_device a 300M
	make_device b 300M
	configure_tiers srv1 "$ram" "{class: kdev, bdev_list: [$log0, $small], bdev_roles: [wal]}" \
		"{class: kdev, bdev_list: [$a, $b], bdev_roles: [meta, data]}"
	on srv1 sed -i '1a control_metadata: {path: /srv/control}' /etc/daos/daos_server.yml
	start_server srv1
	fails_with "$small is too small for the roles wal: it has 50 MiB, and needs 80" on srv1 dmg storage format
	cmp -n 2M "$log0" /dev/zero
	stop_server srv1

	on srv1 sed -i "s|$small]|$log1]|" /etc/daos/daos_server.yml
	start_server srv1
	on srv1 dmg storage format
	head -c 40M /dev/urandom | dd of="$a" bs=1M seek=260 conv=fsync status=none # the metadata will lie there
	fill --size=100%
	on srv1 dmg storage query list-devices | grep -A 1 -F "TrAddr:$log1]" | grep -F 'Roles:wal Targets:[1 3]'
	omits bdev_roles on srv1 dmg system query
	on srv1 dmg system stop --force
	stop_server srv1
	[ "$(files_on "$log0") / $(files_on "$log1")" = ".0.wal .2.wal / .1.wal .3.wal" ]
	[ "$(files_on "$b")" = ".1.data .1.heap .3.data .3.heap" ]
	[ -z "$(on srv1 find /srv -name '*.heap' -o -name '*.wal' -o -name daos0)" ]
	on srv1 vos_dump verify /srv/control/daos_engine0 --nvme "$a" --nvme "$b" --nvme "$log0" --nvme "$log1"

	on srv1 sed -i "s|$log0, $log1|$b, $log0|; s|$a, $b|$log1, $a|" /etc/daos/daos_server.yml # the kernel has renamed them
	restart
	verify srv1 tank files
	on srv1 sed -i "s|$b, $log0|$b|" /etc/daos/daos_server.yml
	fails_with "formatted with 4 devices, and 3 are listed" on srv1 daos_server start --check
}

roles_encrypted() { # also: a pool grows, and one that does not fit leaves nothing behind
	local a
	make_nodes srv1
	make_device a 600M
	configure_tiers srv1 "$ram" "{class: kdev, bdev_list: [$a], $all}"
	on srv1 sh -ec 'umask 077; openssl rand -hex 32 >/srv/key; sed -i "1a encryption_key_file: /srv/key" /etc/daos/daos_server.yml'
	on srv1 mount --mkdir -t tmpfs tmpfs /srv/daos0
	start_server srv1
	fails_with "/srv/daos0 is a tmpfs" on srv1 dmg storage format
	on srv1 umount /srv/daos0
	on srv1 dmg storage format
	fails_with DER_NOSPACE on srv1 dmg pool create --meta-size=300MiB --data-size=400MiB large
	fill --meta-size=64MiB --data-size=100MiB
	fails_with DER_NOSPACE on srv1 dmg pool resize tank --scm-size=400MiB --nvme-size=400MiB
	on srv1 dmg pool resize tank --scm-size=128MiB --nvme-size=300MiB
	on srv1 daos container create --type=POSIX tank more
	with_mount srv1 tank more sh -c 'echo plain-text-marker >/srv/mnt/plain-text-marker'
	stop_server srv1
	not grep -aq plain-text-marker "$(file_of "$a")"
	restart
	verify srv1 tank files
}

roles_on_directories() {
	make_nodes srv1
	configure_tiers srv1 "$ram" "{class: file, bdev_list: [/srv/a, /srv/b], bdev_size: 1, $all}"
	start_server srv1
	on srv1 dmg storage format
	fill --meta-size=64MiB --data-size=100MiB
	[ "$(on srv1 ls -I "mirror.*" /srv/b | cut -d . -f 2- | xargs)" = "1.data 1.heap 1.wal 3.data 3.heap 3.wal" ]
	stop_server srv1
	configure_tiers srv1 "$ram" "{class: file, bdev_list: [/srv/b, /srv/a], bdev_size: 1}"
	restart
	verify srv1 tank files
	says "not where bdev_roles says" on srv1 dmg system query
}

roles_come_later() { # the two layouts that releases up to 4.0.0 gave to an engine with roles
	local meta a
	make_nodes srv1
	make_device meta 400M
	make_device a 300M
	configure_tiers srv1 "{class: dcpm, scm_mount: /srv/daos0, scm_list: [$meta]}" "{class: kdev, bdev_list: [$a]}"
	start_server srv1
	on srv1 dmg storage format
	fill --meta-size=64MiB --data-size=100MiB
	stop_server srv1
	on srv1 umount /srv/daos0

	configure_tiers srv1 "$ram" "{class: kdev, bdev_list: [$meta], bdev_roles: [wal, meta]}" "{class: kdev, bdev_list: [$a], bdev_roles: [data]}"
	restart
	verify srv1 tank files
	stop_server srv1

	on srv1 sh -ec 'cp -a /srv/daos0 /srv/plain; umount /srv/daos0; mv -T /srv/plain /srv/daos0'
	configure_tiers srv1 "$ram" "{class: kdev, bdev_list: [$a], $all}"
	restart
	verify srv1 tank files
	on srv1 dmg -j system query | jq -e '.response | .healthy and any(.findings[]; .kind == "roles_not_applied")'
}
