# shellcheck shell=bash
# File handles, offsets in listings, and the recipes of docs/setup/site-mounts.md.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests export_handles export_offsets export_cost export_nfs export_smb

handles() { python3 "$root/tests/cluster/mount/programs/handles.py" "$@"; }
mount_at() { # mount_at NAME CONTAINER [OPTION...]
	mkdir -p "$work/$1"
	dfuse -m "$work/$1" --pool tank --cont "${@:2}"
}
mount_again() {
	unmount "$work/$1"
	mount_at "$@"
}

export_handles() { # with hints and without, after changes on another mount, and after a rollback
	daos container create --type=POSIX tank handles
	mount_at first handles --export
	mount_at second handles
	handles change first model 1 60
	handles change second model 2 60
	mount -i -o remount "$work/first" # the kernel forgets its files
	handles check first model
	mount_again second handles --read-only
	handles check second model
	handles change "$mnt" elsewhere 1 30
	handles foreign first elsewhere
	daos container create-snap --snap before tank handles
	cp model before
	handles change first model 3 60
	mount_again first handles --export
	handles check first model
	unmount "$work/second"
	unmounted_for "$work/first" daos container rollback --snap before tank handles
	handles check first before
	unmount "$work/first"
	daos filesystem check tank handles
}

export_offsets() {
	local class
	for class in S1 SX; do
		daos container create --type=POSIX --dir-oclass="$class" --properties=rd_fac:0 tank "$class"
		mount_at here "$class"
		mount_at there "$class"
		mkdir here/dir
		handles offsets here/dir there/dir
		unmount "$work/here"
		unmount "$work/there"
	done
}

export_cost() { # with hints, the requests for a handle do not grow with the container
	local size before costs=()
	daos container create --type=POSIX tank cost
	mount_at cost cost --export
	handles change cost counted 1 60
	for size in 10 1000; do
		seq -f "cost/$size/%g" "$size" | xargs mkdir -p
		mount_again cost cost --export
		sleep 2 # the engines report their counters once a second
		before=$(metric daos_target_requests_total)
		handles check cost counted
		sleep 2 # the engines report their counters once a second
		costs+=($(($(metric daos_target_requests_total) - before)))
	done
	echo "requests: ${costs[*]}"
	[ "${costs[1]}" -lt $((costs[0] + 300)) ]
	unmount "$work/cost"
}

recipe() { # recipe KIND DIR: that block of the manual
	sed -n "/^\`\`\`$1/,/^\`\`\`\$/p" "$root/docs/setup/site-mounts.md" | sed -e '1d;$d' -e "s,/srv/home,$2," -e 's,192.0.2.0/24,127.0.0.1,'
}
network_start() { # a network that has only loopback; "${inside[@]}" COMMAND runs there
	unshare -n true || skip "this machine does not allow a network namespace"
	rm -f network.up
	unshare -n sh -c 'ip link set lo up && touch network.up && exec sleep infinity' &
	inside=(nsenter -n -t $!)
	eventually test -e network.up
}
gateway_start() { # gateway_start SCRIPT: with its own /run, /var and processes, which all end with $gateway
	"${inside[@]}" unshare --mount-proc --pid --kill-child sh -ec \
		"for d in /run /var/lib /var/log /var/cache; do mount -t tmpfs none \$d; done; $1" &
	gateway=$!
}
gateway_kill() {
	kill -KILL "$(pgrep -P "$gateway")"
	wait "$gateway" || true
}
ganesha_start() {
	: >ganesha.log
	gateway_start "mkdir -p /run/rpcbind /var/lib/nfs/ganesha; rpcbind
		ganesha.nfsd -F -f $work/ganesha.conf -L $work/ganesha.log -p /run/ganesha.pid"
	eventually grep -q 'NFS SERVER INITIALIZED' ganesha.log
}
has_rounds() { [ "$(wc -l <"rounds$1")" -ge "$2" ] || not kill -0 "${clients[$1]}"; }
clients_advance() {
	local v
	for v in 3 4; do
		eventually has_rounds "$v" $(($(wc -l <"rounds$v") + 2))
		kill -0 "${clients[$v]}"
	done
}

export_nfs() { # verifying clients go on across a restart of Ganesha, and of its mount
	local clients=() exports=([3]="$work/nfs" [4]=/home) loop v i
	command -v ganesha.nfsd || skip "nfs-ganesha is not installed"
	daos container create --type=POSIX tank nfs
	truncate -s 1M nfs.loop
	loop=$(losetup --find --show nfs.loop) || skip "this machine has no loop devices"
	exec 7<"$loop"
	losetup --detach "$loop" # when its last user has gone
	mount_at nfs nfs --multi-user --export -o "blkdev,fsname=$loop"
	mkdir -m 777 nfs/v3 nfs/v4
	recipe ganesha "$work/nfs" >ganesha.conf
	echo 'NFSV4 { Graceless = true; }' >>ganesha.conf
	network_start
	ganesha_start
	for v in 3 4; do
		: >"rounds$v"
		"${inside[@]}" python3 "$root/tests/cluster/mount/programs/nfs_client.py" "$v" "${exports[v]}" >"rounds$v" &
		clients[v]=$!
	done
	clients_advance
	gateway_kill
	ganesha_start
	clients_advance
	gateway_kill
	unmount "$work/nfs"
	mount_at other nfs
	mv other/v3 other/moved
	mount_at nfs nfs --multi-user --export -o "blkdev,fsname=$loop"
	ganesha_start
	clients_advance
	touch stop
	mv other/moved other/v3
	for v in 3 4; do
		wait "${clients[v]}"
		for i in $(seq 0 29); do [ "$(head -n 1 "other/v$v/f$i")" = "$v $i $(tail -n 1 "rounds$v")" ]; done
	done
	gateway_kill
	unmount "$work/nfs"
	unmount "$work/other"
}

smb() { "${inside[@]}" smbclient -s "$work/smb.conf" -U root%test //127.0.0.1/home -c "$1"; }

export_smb() { # files, streams and Previous Versions
	command -v smbd || skip "Samba is not installed"
	daos container create --type=POSIX tank smb
	mount_at smb smb --multi-user --export
	printf '[global]\ninterfaces = 127.0.0.1\nbind interfaces only = yes\nload printers = no\n' >smb.conf
	recipe samba "$work/smb" >>smb.conf
	network_start
	gateway_start "mkdir -p /run/samba /var/lib/samba/private /var/log/samba /var/cache/samba
		printf 'test\ntest\n' | smbpasswd -c $work/smb.conf -s -a root; smbd -F -s $work/smb.conf"
	eventually smb ls
	seq 50000 >old
	echo new >new
	smb 'mkdir dir; put old dir/file; put new dir/file:stream; get dir/file:stream stream'
	cmp old smb/dir/file
	cmp new stream
	daos container create-snap --snap auto-2026-01-02T030405Z tank smb
	smb 'put new dir/file'
	smb 'allinfo dir/file' | grep @GMT-2026.01.02-03.04.05
	smb 'get @GMT-2026.01.02-03.04.05/dir/file previous; get dir/file present'
	cmp old previous
	cmp new present
	gateway_kill
	unmount "$work/smb"
}
