# shellcheck shell=bash
# What dfuse keeps of its caller, and how it ends.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests inherits_only_what_it_needs
full_tests ends_without_servers stores_before_it_ends surviving_mount_is_named

setup() { qs --ranks 1 --size 1GiB --no-copy; }

inherits_only_what_it_needs() {
	mkdir first second
	dfuse -m "$work/first" --pool tank --cont home --dump-handles "$work/handles"
	flock lock dfuse -m "$work/second" --read-handles /dev/fd/7 7<handles 8<first
	flock -n lock true
	unmount "$work/first"
	unmount "$work/second"
}

mount_hard() { # mount_hard DIR [OPTION...]: sets $pid
	mkdir "$1"
	dfuse -f -m "$work/$1" --pool tank --cont home --hard "${@:2}" &
	pid=$!
	eventually mountpoint -q "$1"
}

ends_without_servers() {
	mount_hard hard
	echo data >hard/file
	signal_engines STOP
	umount -c "$work/hard"
	eventually not kill -0 "$pid"
	signal_engines CONT
	wait "$pid"
}

stores_before_it_ends() {
	mount_hard behind --write-behind=all
	mkdir behind/new
	echo first >behind/new/first
	signal_engines STOP
	echo delayed >behind/new/file
	umount -c "$work/behind"
	sleep 18 # PATIENCE_S of ending.c
	signal_engines CONT
	wait "$pid"
	[ "$(cat "$mnt/new/file")" = delayed ]
}

surviving_mount_is_named() {
	local pool=ending$$ holder
	dmg pool create --size=200MiB "$pool"
	daos container create --type=POSIX "$pool" c
	launch-dfuse.sh "$pool:c"
	unshare --mount --propagation private sleep 600 &
	holder=$!
	eventually grep -x sleep "/proc/$holder/comm"
	clean-dfuse.sh "$pool:c" 2>&1 | grep "namespace of process $holder (sleep) has a copy"
	kill $holder
	eventually daos container destroy "$pool" c
	rmdir "/tmp/$pool/c" "/tmp/$pool"
}
