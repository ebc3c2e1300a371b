# shellcheck shell=bash
# Power cuts that lose every write which was not flushed. Engine 0 has its files on ext4, engine 1 has its metadata on XFS and its data
# on a raw namespace, and engine 2 has its files on another ext4. README.md explains the volatile cache.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

host_tests power_cut_in_writes power_cut_in_rebuild

drives=(0 1 2 3 4) # the last one is for the control
mib=1048576

setup() {
	drives_blank "${drives[@]}"
	power_on "${drives[@]}"
	guest system_create
}

# --- drives with a volatile cache: /dev/cachedN ---

namespace_link() { # namespace_link N: fails until the kernel has found it
	local path=/dev/nvme${#drives[@]}n$(($1 + 1))
	[ -b "$path" ] && ln -s "$path" "/dev/cached$1"
}
caches_add() {
	local target=/sys/kernel/config/nvmet n
	local subsystem=$target/subsystems/cached
	drives_await "${drives[@]}"
	load crc32c_generic nvme-tcp nvmet-tcp ext4 xfs
	sysctl --quiet vm.dirty_writeback_centisecs=0 vm.dirty_ratio=90 vm.dirty_background_ratio=80
	mount -t configfs configfs /sys/kernel/config
	mkdir $subsystem $target/ports/1
	set_all $subsystem attr_allow_any_host=1
	for n in "${drives[@]}"; do
		mkdir "$subsystem/namespaces/$((n + 1))"
		set_all "$subsystem/namespaces/$((n + 1))" "device_path=$(drive_path "$n")" buffered_io=1 enable=1
	done
	set_all $target/ports/1 addr_trtype=tcp addr_adrfam=ipv4 addr_traddr=127.0.0.1 addr_trsvcid=4420
	ln -s $subsystem $target/ports/1/subsystems/cached
	echo transport=tcp,traddr=127.0.0.1,trsvcid=4420,nqn=cached >/dev/nvme-fabrics
	for n in "${drives[@]}"; do eventually namespace_link "$n"; done
}
set_all() { # set_all DIRECTORY FILE=VALUE...
	local pair
	for pair in "${@:2}"; do printf %s "${pair#*=}" >"$1/${pair%%=*}"; done
}

# The control: of a synchronous write and a later plain one, the cut must lose the second and only that.
marks_write() {
	printf %4096s "kept$1" | dd of=/dev/cached4 bs=4096 seek=0 iflag=fullblock oflag=direct,dsync status=none
	printf %4096s "lost$1" | dd of=/dev/cached4 bs=4096 seek=1 iflag=fullblock oflag=direct status=none
}
marks_check() { [ "$(head -c 8192 /dev/cached4 | tr -d ' \0')" = "kept$1" ]; }

# --- the system ---

# The target of Linux 6.1 fails a read of which only a part is cached. So requests are of one block, except where a test only writes.
requests_limit() { # requests_limit KIB
	local queue
	for queue in /sys/block/nvme*c*n*/queue; do echo "$1" >"$queue/max_sectors_kb"; done
}
quickly() { # quickly COMMAND...: it must not read from the drives
	requests_limit 256
	"$@"
	requests_limit 4
}
system_mount() {
	requests_limit 4
	mkdir -p /mnt/{0,1,2}
	mount -o noinit_itable /dev/cached0 /mnt/0
	mount /dev/cached1 /mnt/1
	mount -o noinit_itable /dev/cached3 /mnt/2
	configure ofi+tcp lo 1 /mnt/0/scm '/mnt/1/scm class: kdev, bdev_list: [/dev/cached2]' /mnt/2/scm
	daemons_start
}
system_create() {
	local n
	caches_add
	for n in 0 3; do mkfs.ext4 -q -N 4096 -E nodiscard,lazy_journal_init=1 /dev/cached$n; done
	mkfs.xfs -q -K /dev/cached1
	system_mount
	dmg storage format
	eventually joined 3
}
system_resume() { # system_resume MARK
	caches_add
	system_mount
	marks_check "$1"
	eventually joined 3
}

# --- on the host ---

cut_during() { # cut_during FUNCTION ARGUMENT...: its output is in $scratch/output afterwards, and the system runs again
	local mark=$RANDOM
	guest marks_write $mark
	guest_until_cut "$@" >"${scratch:?}/output"
	grep -v '^written' "$scratch/output" || true
	power_on "${drives[@]}"
	guest system_resume $mark
}
acknowledged() { # acknowledged FIRST: how many files from that number on were written before the cut
	awk -v first="$1" '$1 == "written" && $2 == first + nr { nr++ } END { print nr + 0 }' "$scratch/output"
}

# --- cuts while programs write: no redundancy can hide a loss ---

power_cut_in_writes() {
	local round engine first nr reads=("" "")
	guest single_pools_create
	for round in $(seq $((${DAOS_TEST_LONG:-0} ? 10 : 2))); do
		cut_during writers_run "$round"
		for engine in 0 1; do
			first=$((round * 100000 + engine * 50000)) nr=$(acknowledged $first)
			echo "round $round: engine $engine has acknowledged $nr files"
			[ "$nr" -ge 16 ]
			reads[engine]+=" read $first $nr 0"
			guest files "only$engine" home "${reads[engine]}"
		done
	done
}
single_pools_create() {
	local engine
	for engine in 0 1; do
		quickly dmg pool create --ranks="$(rank_of $engine)" --scm-size=64MiB --nvme-size=128MiB only$engine
		daos container create --type=POSIX only$engine home
	done
}
writers_run() { # writers_run ROUND: until each has written 16 files, and a few more in later rounds
	local engine line left=2
	for engine in 0 1; do
		files only$engine home announce $(($1 * 100000 + engine * 50000)) 1000 0 &
	done | while read -r line; do
		echo "$line"
		[[ $line = written* ]]
		[ $((${line#written } % 50000)) != $((16 + 3 * $1)) ] || left=$((left - 1))
		[ $left != 0 ] || cut_power
	done
}

# --- a cut in the middle of a rebuild ---

power_cut_in_rebuild() {
	local nr engine
	guest mirrors_fill
	cut_during rebuild_start
	nr=$(acknowledged 1000)
	echo "$nr files were written during the rebuild"
	guest rebuild_end
	for engine in 0 1; do guest read_without $engine "$nr"; done
}
mirrors_fill() {
	quickly dmg pool create --scm-size=64MiB --nvme-size=128MiB tank
	container tank home RP_2G1
	files tank home write 0 8 0 write 100 36 $((mib / 2))
}
received_mib() { awk '{ print int($7 / 2048) }' /sys/block/nvme*c*n3/stat; } # by the data drive of engine 1
rebuild_start() { # engine 1 gets about 6 MiB; the new files go to the metadata tier
	local before engines
	before=$(received_mib)
	mapfile -t engines < <(pgrep --parent "$(</run/server.pid)")
	files tank home announce 1000 10000 104 &
	dmg pool exclude --ranks="$(rank_of 2)" tank &
	until [ $(($(received_mib) - before)) -ge 2 ]; do sleep 0.02; done
	kill -STOP "${engines[@]}" # the cut takes a moment to arrive
	echo "engine 1 has received $(($(received_mib) - before)) MiB"
	[ $(($(received_mib) - before)) -le 4 ]
	cut_power
}
rebuild_end() {
	dmg pool query tank
	eventually pool_shows tank 'Rebuild done'
	eventually pool_shows tank 'redundancy: normal'
}
read_without() { # read_without ENGINE NR: the other one has a copy of everything
	local rank
	rank=$(rank_of "$1")
	dmg system stop --ranks="$rank"
	files tank home read 0 8 0 read 100 36 $((mib / 2)) read 1000 "$2" 104
	dmg system start --ranks="$rank"
	eventually pool_shows tank 'redundancy: normal'
}
