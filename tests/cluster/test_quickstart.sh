# shellcheck shell=bash
# quickstart.sh and daos-local: the first run, stopping and starting, and two systems on one machine.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

default_tests first_run stop_start
full_tests two_systems
full_tests ordinary_user twenty_ranks

setup() { # first_run starts the system itself
	[ "$1" != first_run ] || return 0
	start_system
	cp -a "$tree" "$mnt/tree"
}

first_run() { # a system from nothing, with several thousand files copied and compared
	qs --ranks 4 --size 4GiB
	[ "$(dmg -j system query | grep -c '"state": "joined"')" -eq 4 ]
	daos pool query tank | grep -q 'ntarget=4, disabled=0'
	cp -a "$tree" "$mnt/tree" # for the tests that follow
}

stop_start() { # everything is still there
	local before after
	before=$(cd "$mnt" && find . | sort | md5sum)
	"$root/quickstart.sh" --dir "$work/sys" --stop | grep 'stopped;'
	qs --stop | grep 'nothing was running'
	verify_targets
	mkdir "$work/slow" # as on a busy machine: a daemon is itself only a while after its fork
	printf '#!/bin/sh\nsleep 0.5\nexec %s "$@"\n' "$(command -v setsid)" >"$work/slow/setsid"
	chmod +x "$work/slow/setsid"
	PATH=$work/slow:$PATH qs --no-copy >"$work/start.log"
	grep -F "./quickstart.sh --dir $work/sys --stop " "$work/start.log"
	after=$(cd "$mnt" && find . | sort | md5sum)
	[ "$before" = "$after" ]
	diff -r --no-dereference "$tree" "$mnt/tree"
}

two_systems() { # one leaves the mount of the other alone; the other comes back when its dfuse was killed
	local other=$work/other
	not "$root/quickstart.sh" --dir "$other" --mount "$mnt" --port $((port + 1)) 2>"$work/other.err"
	grep "$mnt is mounted already" "$work/other.err"
	echo "$mnt" >"$other/run/mountpoint" # it was there once, and nobody unmounted it
	"$root/quickstart.sh" --dir "$other" --stop
	"$root/quickstart.sh" --dir "$other" --clean --stop # in whatever order
	not ls "$other"
	mountpoint "$mnt"
	kill_mount "$(pgrep -f -- "dfuse -m $mnt --pool")"
	qs --no-copy
	ls "$mnt/tree"
	qs --no-copy --mount "$work/moved"
	ls "$work/moved/tree"
	not mountpoint "$mnt"
	qs --no-copy
}

ordinary_user() { # the installed command needs no root, and keeps its files in the user's home
	local dir=$home1/.local/share/daos/local status=0
	need_users
	as_user daos-local start --ranks 2 --size 1GiB --port $((port + 1)) --mount "$home1/mnt" --copy "$small_tree"
	as_user daos-local status | grep "mounted at $home1/mnt"
	# shellcheck disable=SC2016
	as_user bash -c 'eval "$(daos-local env)" && daos pool query tank' | grep 'ntarget=2,'
	fails_with 'belongs to user' as_other_user daos-local stop --dir "$dir"
	as_user daos-local stop
	as_user daos-local status || status=$?
	[ $status = 3 ]
	as_user daos-local start
	as_user diff -r --no-dereference "$small_tree" "$home1/mnt/under-library/small_tree"
	as_user daos-local remove
	not ls "$dir"
	not as_user daos-local start --mount /proc/mnt 2>"$work/user.err"
	grep 'cannot mount at /proc/mnt' "$work/user.err"
	not unshare -m sh -c 'mount --bind /etc/hostname /dev/fuse && exec "$@"' - daos-local start --dir "$dir" 2>"$work/user.err"
	grep 'there is no /dev/fuse' "$work/user.err"
	not ls "$dir"
}

twenty_ranks() {
	qs --clean
	qs --ranks 20 --size=20GiB
	[ "$(dmg -j system query | grep -c '"state": "joined"')" -eq 20 ]
	daos -j pool query tank | python3 -c 'import json, sys
size = sum(t["total"] for t in json.load(sys.stdin)["response"]["tier_stats"]) / 2**30
assert 18 < size <= 20, size'
}
