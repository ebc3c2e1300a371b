# shellcheck shell=bash disable=SC2154
# Storage that hangs, or that would not survive a restart. The engines run without io_uring.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
without_redundancy "health advises a drain only for deleted storage that has the only copy"

full_tests io_threads_serve restart_is_checked keyless_rank_keeps_running
full_tests metadata_and_log_hang deleted_storage_is_drained replica_leaves_crowded_domain

export DAOS_IO_URING=0
sys=$work/sys

setup() { qs --ranks 4 --size 1GiB --no-copy --encrypt; }
kinds() { dmg -j system query | jq -r '[.response.findings[].kind] | unique - ["io_threads"] | join(" ")'; }
finds() { [ "$(kinds)" = "$*" ]; }
finds_also() { kinds | grep -w "$1"; }
same_tree() {
	start-dfuse.sh -m "$work/again" --pool tank --cont home
	diff -r "$tree" "$work/again/tree"
	unmount "$work/again"
}

io_threads_serve() {
	eventually finds
	health_says '^notice: Ranks 0-3 have no io_uring'
	cp -r "$tree" "$mnt/tree"
	sync -f "$mnt"
	signal_engines KILL
	same_tree
}

while_moved() { # while_moved PATH KIND
	eventually finds
	mv "$1" "$1.moved"
	eventually finds_also "$2"
	mv "$1.moved" "$1"
	eventually finds
}

restart_is_checked() {
	while_moved "$sys/etc/storage.key" master_key_missing
	while_moved "$sys/storage/engine1/nvme" storage_deleted
	while_moved "$sys/storage/engine2/scm/engine.keys" storage_deleted
}

keyless_rank_keeps_running() { # no health check has looked for the key before these commands
	local before
	before=$(engines)
	mv "$sys/etc/storage.key" "$sys/etc/storage.moved"
	sleep 1 # an engine repeats its last answer for so long
	fails_with 'would not start again without its master key' dmg system stop
	fails_with 'rank 1 would not start again' dmg system stop --ranks=1
	fails_with 'would not start again' dmg system restart --force
	fails_with 'would not start again' dmg system restart --rolling --force
	[ "$(engines)" = "$before" ]
	dmg system stop --ranks=1 --force
	mv "$sys/etc/storage.moved" "$sys/etc/storage.key"
	dmg system start
	whole tank
	dmg system stop --ranks=2
	dmg system start
	whole tank
}

metadata_and_log_hang() {
	local scm=$sys/storage/engine3/scm log=$sys/log/engine3.log rank
	rank=$(ranks_of 3)
	no_rebuilds
	mkdir "$work/disk"
	truncate -s 400M "$work/image"
	mkfs.ext4 -q "$work/image"
	mount -o loop "$work/image" "$work/disk" || skip "this machine has no loop devices"
	trap 'fsfreeze -u "$work/disk" 2>/dev/null || true; umount -l "$work/disk"' EXIT
	daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=RP_2GX tank safe
	start-dfuse.sh -m "$work/safe" --pool tank --cont safe
	dmg system stop --ranks="$rank"
	mv "$scm" "$log" "$work/disk"
	ln -s "$work/disk/scm" "$scm"
	ln -s "$work/disk/engine3.log" "$log"
	dmg system start --ranks="$rank"
	eventually finds

	fsfreeze -f "$work/disk"
	daos container set-attr tank safe note:1
	timeout 100 cp -r "$small_tree" "$work/safe/tree"
	eventually finds_also metadata_device_failed
	not finds_also rank_silent
	fsfreeze -u "$work/disk"
	eventually finds
	diff -r "$small_tree" "$work/safe/tree"
	grep 'metadata device of target 0 hangs' "$log"

	unmount "$work/safe"
	dmg system stop --ranks="$rank"
	rm "$scm" "$log"
	mv "$work/disk/scm" "$scm"
	dmg system start --ranks="$rank"
}

advises() { [ "$(dmg -j system query | jq -r '.response.findings[] | select(.kind == "storage_deleted").command')" = "dmg $*" ]; }
follow() {
	eventually advises "$@"
	dmg "$@"
}

# The container has no redundancy, so the deleted files hold the only copy.
deleted_storage_is_drained() {
	local rank
	rank=$(ranks_of 0)
	eventually finds
	cp -rT "$tree" "$mnt/tree"
	find "$sys/storage/engine0" -type f -delete
	follow system drain --ranks="$rank"
	follow system stop --ranks="$rank"
	same_tree
	find "$sys/storage/engine0" -type f | grep . # the engine has created files since
	dmg storage format --replace
	eventually dmg system reintegrate --ranks="$rank" --wait
	eventually finds
	same_tree
}

replica_domains() {
	local ranks
	ranks=$(daos_server ms status -j -o "$work/four.yml" | jq -c '[.response.ranks[] | select(.is_replica).rank]') || return
	[ "$(dmg -j system query | jq -r --argjson ranks "$ranks" '[.response.members[$ranks[]].fault_domain] | sort | join(" ")')" = "$*" ]
}

# The third fault domain joins when the service has all its replicas.
replica_leaves_crowded_domain() {
	local yml=$sys/etc/daos_server.yml
	qs --stop
	rm -r "$sys"/storage/engine*/*/*
	sed 's|/local/rank1$|/local/rank0|' "$yml" >"$work/four.yml"
	awk '/^[^ ]/ { last = /^- / && ++n == 4 } !last' "$work/four.yml" >"$yml"
	daos_server start --auto-format -o "$yml" &
	eventually replica_domains /local/rank{0,0,2}
	kill $!
	wait $!
	daos_server start --auto-format -o "$work/four.yml" &
	eventually replica_domains /local/rank{0,2,3}
	eventually finds
}
