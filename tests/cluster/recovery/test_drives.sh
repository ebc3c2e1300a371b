# shellcheck shell=bash
# One drive of an engine fails, is marked as faulty, is replaced, or becomes somebody else's. The drives are loop devices.
. "$(dirname "${BASH_SOURCE[0]}")/../cluster.sh"

full_tests drive_replaced drive_marked_faulty drive_with_only_copy drive_from_the_past drive_taken_over directory_replaced
full_tests drives_with_roles_replaced roles_applied_later

target_nr=2

start_with() { # start_with CLASS FIRST SECOND: three servers, of which s3 has these two; the containers are mounted
	on s3 sed -i "/scm_mount/{n;s/file/$1/}; s|bdev_list:.*|bdev_list: [$2, $3]|" /etc/daos/daos_server.yml
	format_cluster
	dmg pool create --scm-size=64MiB --nvme-size=300MiB tank
	on c1 daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=RP_2GX tank rp
	on c1 daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=EC_2P1GX tank ec
	mount_on c1 tank rp --disable-caching
	mount_on c2 tank ec --disable-caching
	head -c 20000000 /dev/urandom >"$work/large"
	on c1 cp "$work/large" /srv/rp
	on c2 cp "$work/large" /srv/ec
}
start_with_drives() { # sets a and b
	make_cluster 3
	make_device a 200M
	make_device b 200M
	start_with kdev "$a" "$b"
}
pull() { # pull DEVICE: the kernel sets its size to zero, as for a drive that is gone
	until [ "$(blockdev --getsize64 "$1")" = 0 ]; do # a write between these two extends the file again
		truncate -s 0 "$(file_of "$1")"
		losetup --set-capacity "$1"
	done
}
drive() { # drive NAME STATE [FIELD]: prints its uuid, or that field; fails if s3 lists no such device
	dmg -j -l s3 storage query list-devices --health | jq -er --arg name "$1" --arg state "$2" \
		".response.host_storage_map[].storage.smd_info.devices[] | select(.ctrlr.pci_addr == \$name and .ctrlr.dev_state == \$state) | .${3:-uuid}"
}
disabled() { [ "$(dmg -j pool query tank | jq .response.disabled_targets)" = "$1" ]; }
all_back() { disabled 0 && redundancy_is tank normal; }
finding() { { on c1 daos health check || true; } | tee "$work/health" | grep -- "$1" || { cat "$work/health" && false; }; }
only_s3_has_it() { # the files are whole without s2, so s3 has all that it should
	dmg system stop --ranks=1
	on c1 cmp "$work/large" /srv/rp/large
	on c2 cmp "$work/large" /srv/ec/large
}

drive_replaced() { # under verifying writers, without a restart
	local a b new engine old
	start_with_drives
	make_device new 200M
	engine=$(engine_pid s3) old=$(drive "$b" NORMAL)
	start_writers
	pull "$b"
	eventually disabled 1
	rank_is 2 joined
	finding "Device $b of rank 2 .* out of service: 1\."
	drive "$a" NORMAL
	[ "$(drive "$b" EVICTED 'ctrlr.health_stats | .bio_read_errs + .bio_write_errs')" -gt 0 ]
	on c1 cp "$work/large" /srv/rp/meanwhile
	[ "$(dmg -j pool create --scm-size=64MiB --nvme-size=64MiB other | jq -c .response.tgt_ranks)" = "[0,1]" ]

	on s3 sed -i "s|$b]|$new]|" /etc/daos/daos_server.yml
	dmg storage replace nvme --host=s3 --old-uuid="$old" --new-uuid="$(drive "$new" NEW)"
	eventually all_back
	stop_writers
	[ "$(engine_pid s3)" = "$engine" ]
	[ "$(drive "$new" NORMAL)" != "$old" ]
	not finding Device
	only_s3_has_it
	on c1 cmp "$work/large" /srv/rp/meanwhile
}

drives_with_roles_replaced() { # first the drive with the logs of both targets, then one with the metadata and data of one
	local log a b new failing others out old
	make_cluster 3
	make_device log 100M
	make_device a 250M
	make_device b 250M
	on s3 tee -a /etc/daos/daos_server.yml <<<"    bdev_roles: [meta, data]
  - {class: kdev, 'bdev_list': [$log], bdev_roles: [wal]}"
	start_with kdev "$a" "$b"
	start_writers
	out=0,1 others=$b
	for failing in "$log" "$b"; do
		make_device new 250M
		old=$(drive "$failing" NORMAL)
		pull "$failing"
		eventually finding "Device $failing of rank 2 .* out of service: $out\."
		drive "$a" NORMAL
		drive "$others" NORMAL
		on c1 cp "$work/large" "/srv/rp/without$out"
		on s3 sed -i "s|$failing]|$new]|" /etc/daos/daos_server.yml
		dmg storage replace nvme --host=s3 --old-uuid="$old" --new-uuid="$(drive "$new" NEW)"
		eventually all_back
		out=1 others=$new
	done
	stop_writers
	stop_server s3
	start_server s3
	eventually rank_is 2 joined
	eventually all_back
	only_s3_has_it
}

roles_applied_later() { # by the steps of the manual
	local a b
	make_cluster 3
	make_device a 250M
	make_device b 250M
	start_with kdev "$a" "$b"
	eventually has_replicas 3
	stop_server s3
	on s3 tee -a /etc/daos/daos_server.yml <<<"    bdev_roles: [wal, meta, data]"
	on s3 find /srv/daos/scm -mindepth 1 -delete
	start_server s3
	dmg -l s3 storage format --replace
	eventually all_back
	[ "$(drive "$a" NORMAL roles)" = data,meta,wal ]
	eventually has_replicas 3
	only_s3_has_it
}

drive_marked_faulty() {
	local a b small new uuid
	start_with_drives
	make_device small 100M
	make_device new 200M
	uuid=$(drive "$a" NORMAL)
	fails_with "is in service" dmg storage replace nvme --old-uuid="$uuid" --new-uuid="$uuid"
	fails_with "no device in use has the uuid" dmg storage set nvme-faulty -f -u nothing
	fails_with "consent not given" dmg storage set nvme-faulty -u "$uuid"
	start_writers
	echo yes | dmg storage set nvme-faulty -u "$uuid"
	eventually disabled 1
	says "$uuid" dmg storage query list-devices --show-evicted
	on c1 daos container create tank brief
	on c1 daos container create-snap tank rp
	on c1 daos container destroy tank brief

	stop_server s3 # the mark stays with the device, also if the names change places
	on s3 sed -i "s|$a, $b|$b, $a|" /etc/daos/daos_server.yml
	start_server s3
	eventually rank_is 2 joined
	eventually disabled 1
	[ "$(drive "$a" EVICTED)" = "$uuid" ]
	dmg storage replace nvme -l s3 --old-uuid="$uuid" --new-uuid="$uuid"
	eventually all_back

	dmg storage set nvme-faulty -f -u "$uuid"
	on s3 sed -i "s|$a]|$small]|" /etc/daos/daos_server.yml
	fails_with "too small" dmg storage replace nvme --old-uuid="$uuid" --new-uuid="$(drive "$small" NEW)"
	mkfs.ext4 -q "$new"
	on s3 sed -i "s|$small]|$new]|" /etc/daos/daos_server.yml
	fails_with "holds ext4" dmg storage replace nvme --old-uuid="$uuid" --new-uuid="$(drive "$new" NEW)"
	wipefs -aq "$new"
	dmg storage replace nvme --old-uuid="$uuid" --new-uuid="$(drive "$new" NEW)"
	eventually all_back

	stop_server s3 # the old drive turns up again
	on s3 sed -i "s|$new]|$a]|" /etc/daos/daos_server.yml
	start_server s3
	eventually rank_is 2 joined
	eventually disabled 1
	fails_with "from before it was replaced; that may be the only copy" dmg -l s3 storage format --replace
	on s3 sed -i "s|$a]|$new]|" /etc/daos/daos_server.yml
	uuid=$(drive "$a" EVICTED)
	dmg storage replace nvme --old-uuid="$uuid" --new-uuid="$uuid"
	eventually all_back
	stop_writers
	only_s3_has_it
}

drive_with_only_copy() { # a replacement gives nothing up, and each finding names a command that helps
	local a b new uuid
	start_with_drives
	make_device new 200M
	uuid=$(drive "$a" NORMAL)
	dmg system stop --ranks=1
	on c1 cp "$work/large" /srv/rp/meanwhile
	dmg storage set nvme-faulty -f -u "$uuid"
	eventually finding "Container rp .* ranks 1-2"
	not finding "dmg system start --ranks=.*2"
	finding "dmg system start --ranks=1$"
	on s3 sed -i "s|$a,|$new,|" /etc/daos/daos_server.yml
	fails_with "may have the only copy of some data: in pool tank, container" dmg storage replace nvme --old-uuid="$uuid" --new-uuid="$(drive "$new" NEW)"
	on s3 sed -i "s|$new,|$a,|" /etc/daos/daos_server.yml
	dmg storage replace nvme --old-uuid="$uuid" --new-uuid="$uuid"
	dmg system start --ranks=1
	eventually all_back
	on c1 cmp "$work/large" /srv/rp/meanwhile

	on c1 daos container create --properties=rd_fac:0 tank plain
	dmg storage set nvme-faulty -f -u "$uuid"
	eventually finding "Container plain .* rank 2"
	not finding "dmg system start"
	dmg pool resize tank --nvme-size=320MiB
	[ "$(dmg -j pool create --size=1% other | jq -c '.response | [.tgt_ranks, .tier_bytes[1] > 0]')" = "[[0,1],true]" ]
	dmg pool destroy other
	on s3 sed -i "s|$a,|$new,|" /etc/daos/daos_server.yml
	fails_with "in pool tank, container plain has rd_fac 0" dmg storage replace nvme --old-uuid="$uuid" --new-uuid="$(drive "$new" NEW)"
	dmg -l s3 storage format --replace
	eventually all_back
	finding "Container plain .* is UNCLEAN"
	only_s3_has_it
}

drive_from_the_past() { # an older copy of the drive is taken back while the engine runs
	local a b copy uuid
	start_with_drives
	make_device copy 200M
	uuid=$(drive "$a" NORMAL)
	dd if="$a" of="$copy" bs=1M iflag=direct conv=sparse,fsync status=none
	start_writers
	sleep 4 # a copy that lacks only the last 2 s escapes
	stop_writers
	dmg storage set nvme-faulty -f -u "$uuid"
	eventually disabled 1
	on s3 sed -i "s|$a,|$copy,|" /etc/daos/daos_server.yml
	fails_with "damaged or from another time" dmg storage replace nvme --old-uuid="$uuid" --new-uuid="$uuid"
	finding "Run: dmg -l .* storage format --replace"
	dmg -l s3 storage format --replace
	eventually all_back
	only_s3_has_it
}

drive_taken_over() { # no start and no format writes to a drive that has since got a file system
	local a b
	start_with_drives
	stop_server s3
	mkfs.ext4 -qF -b 4096 -E nodiscard "$b"
	cksum "$b" >"$work/sum"
	start_server s3
	eventually rank_is 2 joined
	eventually disabled 1
	fails_with "$b holds ext4; to overwrite it, add --force" dmg -l s3 storage format --replace
	cksum "$b" | cmp - "$work/sum"
	says "formatted 1 damaged targets" dmg -l s3 storage format --replace --force
	[ "$(blkid -p -o value -s TYPE "$b")" = jbd ]
	eventually all_back
	only_s3_has_it

	stop_server s3 # with none of its drives left, the engine does not start
	mkswap -q "$a"
	mkswap -q "$b"
	cksum "$a" "$b" >"$work/sum"
	start_server s3 --auto-format
	eventually says "holds swap, and is left as it is" on s3 dmg -l s3 system query -v
	cksum "$a" "$b" | cmp - "$work/sum"
}

directory_replaced() {
	local uuid
	make_cluster 3
	on s3 sh -ec 'mkdir /srv/a /srv/b; mount -t tmpfs -o size=200m old /srv/b'
	start_with file /srv/a /srv/b
	start_writers
	uuid=$(drive /srv/b NORMAL)
	dmg storage set nvme-faulty -f -u "$uuid"
	on s3 sh -ec 'umount /srv/b; mount -t tmpfs -o size=200m new /srv/b'
	fails_with "the new device at /srv/b has the uuid" dmg storage replace nvme --old-uuid="$uuid" --new-uuid="$uuid"
	dmg storage replace nvme --old-uuid="$uuid" --new-uuid="$(drive /srv/b NEW)"
	eventually all_back
	stop_writers
	only_s3_has_it
}
