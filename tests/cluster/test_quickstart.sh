# shellcheck shell=bash
# quickstart.sh and daos-local: the first run, stopping and starting, and two systems on one machine.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"


default_tests first_run stop_start socket_means_ready
full_tests two_systems no_right_to_mount two_starts trial_is_ended moved_while_running other_namespaces unfit_places failed_start compiler_warns
full_tests closed_pipe ordinary_user twenty_ranks plain_file_system

setup() { # first_run starts the system itself
	[ "$1" != first_run ] || return 0
	start_system
	cp -a "$tree" "$mnt/tree"
}

first_run() { # a system from nothing, with files copied and compared: several thousand in the full tier
	if [ -n "${DAOS_TEST_FULL:-}" ]; then
		qs --ranks 4 --size 4GiB
	else
		daos-local start --dir "$work/sys" --mount "$mnt" --port "$port" --ranks 4 --size 4GiB --copy "$small_tree"
	fi | tee said
	grep 'rd_fac 1, the default for 4 fault domains' said
	grep 'ranks share one disk' said
	grep 'killing the engine of rank' said
	grep 'no write failed; the longest pause was' said
	grep 'files of that program equal their source' said
	whole tank
	not ls "$mnt/killed-engine"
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
	as_user bash -c 'eval "$(daos-local env)" && daos pool query tank && dmg pool query tank' | grep -c 'ntarget=2,' | grep -x 2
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
	fails_with 'there is no /dev/fuse' contained daos-local start --dir "$dir" --mount "$home1/mnt"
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

contained() { "$root/tests/install/contained.py" "$@"; }
own_processes() { grep -lszxF "DAOS_AGENT_DRPC_DIR=$1/run/agent" /proc/[0-9]*/environ; } # own_processes DIR

no_right_to_mount() { # it says why and goes on; with --mount it fails, and leaves nothing running
	local own=(--dir "$work/plain" --port $((port + 1)) --ranks 1 --size 256MiB) setting
	local -A reasons=([--]='there is no /dev/fuse' [--fuse]=CAP_SYS_ADMIN ['--fuse --sys-admin']='this machine forbids it')
	need_users
	trap 'daos-local remove --dir "$work/plain"' EXIT
	for setting in "${!reasons[@]}"; do
		# shellcheck disable=SC2086
		set -- ${setting%--}
		fails_with "${reasons[$setting]}" contained "$@" "$root/quickstart.sh" "${own[@]}" --mount "$work/plain.mnt"
		not own_processes "$work/plain"
		[ ! -d "$work/plain" ] || echo "$work/plain.mnt" >"$work/plain/etc/mountpoint" # instead of /tmp/daos
		contained "$@" "$root/quickstart.sh" "${own[@]}" --no-copy >said
		grep "going on without a mount; .*${reasons[$setting]}" said
		[ "$*" = '--fuse --sys-admin' ] || head -n 1 said | grep 'will run without a mount'
		daos-local status "${own[@]}"
		daos-local stop "${own[@]}"
	done
}

two_starts() { # of one system at once; then with a foreign interface, and of a copy
	local own=(--dir "$work/twice" --no-mount --port $((port + 1)) --ranks 1 --size 256MiB)
	trap 'daos-local remove --dir "$work/twice"' EXIT
	daos-local start "${own[@]}" &
	daos-local start "${own[@]}"
	wait $!
	DAOS_AGENT_DRPC_DIR=$work/twice/run/agent daos container query tank home
	flock -n "$work/twice/run" true # no daemon holds the lock
	D_INTERFACE=nosuch0 fails_with nosuch0 daos-local start "${own[@]}"
	mkdir -p "$work/copied/storage"
	cp -a "$work"/twice/{etc,run} "$work/copied"
	fails_with "was created in $work/twice" daos-local start --no-mount --dir "$work/copied"
	daos-local remove --dir "$work/copied"
	DAOS_AGENT_DRPC_DIR=$work/twice/run/agent daos container query tank home
}

closed_pipe() { # the start goes on without its reader. A trial kills no engine of a system that has data
	local own=(--dir "$work/piped" --no-mount --port $((port + 1)) --ranks 3 --size 1GiB)
	trap 'daos-local remove --dir "$work/piped"' EXIT
	daos-local start "${own[@]}" | head -n 1
	daos-local status "${own[@]}"
	daos-local stop "${own[@]}"
	daos-local start "${own[@]}" | command grep -q ready
	DAOS_AGENT_DRPC_DIR=$work/piped/run/agent daos container create tank other
	omits killing daos-local start "${own[@]}" --copy "$small_tree"
}

trial_is_ended() { # by a signal to daos-local alone. The lines of a log do not pass for stored files
	trap 'daos-local remove --dir "$work/ended"' EXIT
	D_LOG_MASK=INFO daos-local start --dir "$work/ended" --mount "$work/ended.mnt" --port $((port + 1)) --ranks 1 --size 1GiB \
		--copy "$small_tree" >said 2>&1 &
	eventually grep 'write-behind=all: copying' said
	kill $!
	not wait $!
	not grep 'did not end' said
	not grep "$work/ended" /proc/mounts
	eventually not own_processes "$work/ended"
}

moved_while_running() { # the stop still finds the daemons and the mount
	trap 'daos-local remove --dir "$work/after"' EXIT
	daos-local start --dir "$work/before" --mount "$work/before.mnt" --port $((port + 1)) --ranks 1 --size 256MiB
	mv "$work/before" "$work/after"
	daos-local stop --dir "$work/after"
	not grep "$work/before" /proc/mounts
	eventually not own_processes "$work/before"
}

other_namespaces() { # a start from another container, a foreign dfuse at the same path, and a second mount
	local dir=$work/shared action
	trap 'daos-local remove --dir "$work/shared"' EXIT
	fails_with "would hide $dir/sys" daos-local check --dir "$dir/sys" --mount "$dir"
	cp "$(type -P bash)" dfuse
	DAOS_AGENT_DRPC_DIR=$work/sys/run/agent ./dfuse -c 'sleep infinity; :' "$dir.mnt" &
	daos-local start --dir "$dir" --mount "$dir.mnt" --port $((port + 1)) --ranks 1 --size 256MiB
	for action in start remove; do
		fails_with 'runs on another machine or in another container' unshare -npf --mount-proc daos-local $action --dir "$dir"
	done
	says "mounted at $dir.mnt" daos-local status --dir "$dir"
	DAOS_AGENT_DRPC_DIR=$dir/run/agent start-dfuse.sh -m "$dir.second" --pool tank --cont home
	mkdir "$dir.a third"
	DAOS_AGENT_DRPC_DIR=$dir/run/agent dfuse --mountpoint="./shared.a third/" --pool tank --cont home
	daos-local remove --dir "$dir" >said
	grep "unmounted $dir.second" said
	grep "unmounted $dir.a third" said
	mountpoint "$mnt" # of another system
	not grep "$dir" /proc/mounts
}

unfit_places() { # they are refused before the build
	fails_with 'choose a shorter --dir' "$root/quickstart.sh" --no-mount --dir "/tmp/$(printf %077d 0)"
	daos-local check --no-mount --dir "/tmp/$(printf %076d 0)"
	fails_with "not '8XB'" "$root/quickstart.sh" --no-mount --dir "$work/limited" --size 8XB
	fails_with 'at least 128MiB for 4 ranks' "$root/quickstart.sh" --no-mount --dir "$work/limited" --size 1KiB
	fails_with 'MiB free; lower --size' "$root/quickstart.sh" --no-mount --dir "$work/limited" --size 900EiB
	fails_with '1% to 100%' "$root/quickstart.sh" --no-mount --dir "$work/limited" --size 101%
	daos-local check --no-mount --dir "$work/limited" --size 0.14GB
	fails_with "two directories of --copy are called 'bin'" daos-local check --no-mount --dir "$work/limited" --copy /usr/bin --copy "$prefix/bin"
	fails_with 'ulimit -f' prlimit --fsize=100000000 "$root/quickstart.sh" --no-mount --dir "$work/limited"
}

failed_start() { # it ends what it began, and nothing else
	local own=(--dir "$work/failed" --mount "$work/failed.mnt" --port $((port + 1)) --ranks 1)
	trap 'daos-local remove --dir "$work/failed"' EXIT
	fails_with 'cannot create pool' prlimit --fsize=100000000 daos-local start "${own[@]}" --size 256MiB
	not own_processes "$work/failed"
	mkdir -p unfit
	mkfifo unfit/pipe # diff takes no two pipes for equal
	fails_with 'the trial copy failed' daos-local start "${own[@]}" --size 256MiB --copy unfit
	not mountpoint "$work/failed.mnt"
	eventually not own_processes "$work/failed"
	daos-local start "${own[@]}"
	fails_with 'the trial copy failed' daos-local start "${own[@]}" --copy unfit
	daos-local status "${own[@]}"
	# Without its only engine, the service cannot report the failure.
	daos-local stop --dir "$work/failed"
	truncate -s 0 "$work"/failed/storage/*/scm/engine.sb
	fails_with 'a rank has failed' daos-local start "${own[@]}"
}

compiler_warns() { # a project of one file with a warning stands for this one
	mkdir -p "a clone"/{tools,src/cli/local}
	cd "a clone" || return
	cp "$root/quickstart.sh" .
	cp "$root"/tools/{forget-moved-builds.sh,build.py,unity.py} tools
	ln -s /bin/true tools/install-packages.sh
	ln -s /bin/true src/cli/local/daos-local.sh
	echo 'int main(void) { int unused; return 0; }' >main.c
	printf '%s\n' "project('warns', 'c', default_options: ['werror=true'])" "executable('daos-local', 'main.c', install: true)" >meson.build
	# shellcheck disable=SC2016
	printf '#!/bin/sh\n[ "$1" != -dumpversion ] || exec echo 14\nexec gcc "$@"\n' >"$work/cc"
	chmod +x "$work/cc"
	env -u DAOS_TEST_PREFIX CC="$work/cc" ./quickstart.sh
	says 'go on with docs/tutorial.md' env -u DAOS_TEST_PREFIX ./quickstart.sh --no-start
	fails_with 'takes no other option' ./quickstart.sh --no-start --ranks 2
	cp -a . ../copy
	says 'build/quick was configured in' env -u DAOS_TEST_PREFIX CC="$work/cc" ../copy/quickstart.sh
	echo broken >>main.c
	fails_with 'the build failed' env -u DAOS_TEST_PREFIX ./quickstart.sh
}

socket_means_ready() { # the agent's socket appears only after listen()
	strace -f -o /dev/null -e trace=listen -e inject=listen:delay_enter=500ms daos_agent -o "$work/sys/etc/daos_agent.yml" -s "$work/late" &
	eventually test -S late/daos_agent.sock
	DAOS_AGENT_DRPC_DIR=$work/late daos pool query tank
	kill "$(pgrep -P $!)"
	wait $!
	not compgen -G 'late/*.sock*'
}

plain_file_system() { # as a home directory on NFS or Lustre is
	cc -shared -fPIC -o plain.so "$helpers/programs/plain_file_system.c"
	plain() { LD_PRELOAD=$work/plain.so daos-local "$1" --dir "$work/plain" "${@:2}" </dev/null; }
	start() { plain start --mount "$work/plain.mnt" --port $((port + 1)) --size 256MiB --ranks 1; }
	start
	echo kept >plain.mnt/file
	plain stop
	NO_LOCKS=1 fails_with 'storage needs flock()' start
	start
	[ "$(cat plain.mnt/file)" = kept ]
	plain remove
}
