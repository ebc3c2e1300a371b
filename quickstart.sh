#!/usr/bin/env bash
# From a fresh clone to files in a POSIX container, in one command.
#
#   ./quickstart.sh             install, build, start a local system of 4 ranks, mount, do real work
#   ./quickstart.sh --ranks N   with N ranks (1 to 20)
#   ./quickstart.sh --dir DIR   keep the system's files in DIR (default: local/ in this clone)
#   ./quickstart.sh --mount DIR mount there (default: where it was last; at first /tmp/daos/tank/home)
#   ./quickstart.sh --port N    management API on port N (default: 10001); each N has its own ports for engines
#   ./quickstart.sh --size SIZE space to reserve, as in 8GiB (default: 4 GiB with the logs, or half of what is free)
#   ./quickstart.sh --no-copy   without the first run's work through the mount and under libpil4dfs.so
#   ./quickstart.sh --stop      unmount and stop; everything stored stays
#   ./quickstart.sh --clean     stop and delete everything stored
#
# A later run finds the system as it was left: same ranks, same files.
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd)

ranks="" dir=$here/local action=start
pool=tank cont=home mnt="" port=""
stride=4 copy=1 size=""

usage() { sed -n '2,14p' "$0" | sed 's/^# \{0,1\}//'; }
die() { # die WHAT [LOG]: one clear line, and where to look
	printf 'ERROR: quickstart: %s\n' "$1" >&2
	if [ $# -ge 2 ] && [ -s "$2" ]; then
		printf 'The log is %s; its end:\n' "$2" >&2
		tail -n 5 "$2" | sed 's/^/  /' >&2
	fi
	exit 1
}
t0=$(date +%s.%N)
since() { awk -v a="$t0" -v b="$(date +%s.%N)" 'BEGIN { printf "%5.1f s", b - a }'; }
say() { printf '[%s] %s\n' "$(since)" "$*"; }

needs() { [ -n "${3:-}" ] || die "$2 needs $1"; }
while [ $# -gt 0 ]; do
	case $1 in --*=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" ;; esac
	case $1 in
	--ranks) needs "a number from 1 to 20" "$@"; ranks=$2; shift ;;
	--dir) needs "a directory" "$@"; dir=$2; shift ;;
	--mount) needs "a directory" "$@"; mnt=$(realpath -m -- "$2"); shift ;;
	--port) needs "a port" "$@"; port=$2; shift ;;
	--size) needs "a size, as in 8GiB" "$@"; size=$2; shift ;;
	--no-copy) copy=0 ;;
	--stop) [ $action = clean ] || action=stop ;;
	--clean) action=clean ;;
	-h | --help) usage; exit 0 ;;
	*) die "unknown option '$1' (--help shows them)" ;;
	esac
	shift
done
if [ -n "$ranks" ]; then
	[[ $ranks =~ ^[1-9][0-9]?$ ]] && [ "$ranks" -le 20 ] || die "--ranks takes 1 to 20, not '$ranks'"
fi
if [ -n "$port" ]; then
	[[ $port =~ ^[1-9][0-9]{3,4}$ ]] && [ "$port" -ge 1024 ] && [ "$port" -le 19999 ] ||
		die "--port takes 1024 to 19999, not '$port'"
fi
[ "$(id -u)" -eq 0 ] || die "run it as root: mounting and installing packages need it"
dir=$(realpath -m -- "$dir") && cd "$here" || exit 1
# a clone may belong to another user than root
export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=safe.directory GIT_CONFIG_VALUE_0=$here
# run/mountpoint is there since it was mounted until it is unmounted here; etc/mountpoint remembers where it was
last_mnt=$(cat "$dir/run/mountpoint" 2>/dev/null || cat "$dir/etc/mountpoint" 2>/dev/null)
last_mnt=$(realpath -m -- "${last_mnt:-/tmp/daos/$pool/$cont}")
[ -n "$mnt" ] || mnt=$last_mnt
again=./quickstart.sh # with what it needs to find this system again
[ "$dir" = "$here/local" ] || again+=" --dir $(printf %q "$dir")"

export PATH=$here/out/bin:$PATH
export DAOS_AGENT_DRPC_DIR=$dir/run/agent
log=$dir/log
server_pid_file=$dir/run/daos_server.pid
agent_pid_file=$dir/run/daos_agent.pid

running() { # running PIDFILE PROGRAM: is the process of the pid file that program?
	local pid
	# one that has ended, but that nobody has asked for its status, still has a comm, but no exe
	pid=$(cat "$1" 2>/dev/null) && [ -n "$pid" ] && [ "$(cat "/proc/$pid/comm" 2>/dev/null)" = "$2" ] &&
		[ -e "/proc/$pid/exe" ]
}
launch() { # launch PIDFILE LOG PROGRAM ARGS...: a daemon; for a moment after the fork it is not that program yet
	setsid "${@:3}" >"$2" 2>&1 </dev/null &
	echo $! >"$1"
	while [ -e "/proc/$!/exe" ] && ! running "$1" "$3"; do sleep 0.01; done
}
mounted() { grep -qsF " ${1// /\\040} fuse" /proc/mounts; }
ours() { # is the dfuse there this system's? One that has ended is nobody's
	local p
	for p in $(grep -lsx dfuse /proc/[0-9]*/comm); do
		grep -qszxF -- "$1" "${p%comm}cmdline" || continue
		grep -qszxF "DAOS_AGENT_DRPC_DIR=$DAOS_AGENT_DRPC_DIR" "${p%comm}environ"
		return
	done
}
unmount() { # where this system is mounted, if it is; another one may be there when it is not
	[ -e "$dir/run/mountpoint" ] || return 0
	if mounted "$last_mnt" && ours "$last_mnt"; then
		fusermount3 "$@" "$last_mnt" || die "cannot unmount $last_mnt (is a program still using it?)"
	fi
	mv "$dir/run/mountpoint" "$dir/etc/mountpoint"
}
stop_pid() { # stop_pid PIDFILE PROGRAM SECONDS: ask, wait, insist
	local pid
	running "$1" "$2" || { rm -f "$1"; return 0; }
	pid=$(cat "$1")
	kill -TERM "$pid" 2>/dev/null
	for _ in $(seq $(($3 * 10))); do
		running "$1" "$2" || { rm -f "$1"; return 0; }
		sleep 0.1
	done
	echo "quickstart: $2 (process $pid) did not end within $3 s; killing it" >&2
	kill -KILL "$pid" 2>/dev/null
	rm -f "$1"
}
stop_all() {
	unmount -u
	stop_pid "$agent_pid_file" daos_agent 10
	stop_pid "$server_pid_file" daos_server 60
}

case $action in
stop)
	said="nothing was running in $dir"
	if running "$server_pid_file" daos_server || running "$agent_pid_file" daos_agent; then
		said="stopped; everything stored is kept in $dir"
	fi
	stop_all
	say "$said"
	exit 0
	;;
clean)
	stop_all
	if [ -e "$dir/etc/daos_server.yml" ] && [ -d "$dir/storage" ]; then
		rm -rf -- "$dir"/storage/* "$dir/log" "$dir/run" "$dir/etc" "$dir/storage" # so that it can be finished later
		rmdir -- "$dir" 2>/dev/null
		say "stopped, and everything in $dir deleted"
	else
		say "there is no system in $dir"
	fi
	exit 0
	;;
esac

# --- build ---------------------------------------------------------------------------------------------------------
mkdir -p build "$dir" || die "cannot create $dir"
# --clean deletes what is there
[ -e "$dir/etc/daos_server.yml" ] || [ -z "$(find "$dir" ! -type d -print -quit)" ] ||
	die "$dir has files, but no system: choose a directory that is empty or does not exist"
tools/install-packages.sh || exit 1
built_state() { { git rev-parse HEAD || date +%N; git status --porcelain -uno; git diff HEAD; } 2>/dev/null | sha256sum; }
build_installed() { # what is installed, and not the tests
	local -a files
	local line
	ninja -C build/quick build.ninja >>build/quick.log 2>&1 || return 1 # the targets of what is there now
	mapfile -t files < <(meson introspect build/quick --targets | python3 -c '
import json, os, sys
for target in json.load(sys.stdin):
    if target["installed"]:
        print(*(os.path.relpath(name, "build/quick") for name in target["filename"]), sep="\n")')
	ninja -C build/quick "${files[@]}" 2>&1 | tee -a build/quick.log | while read -r line; do
		[[ -t 1 && $line =~ ^\[([0-9]+)/([0-9]+)\] ]] &&
			printf '\r  built %d of %d files   ' "${BASH_REMATCH[1]}" "${BASH_REMATCH[2]}"
	done
	local rc=${PIPESTATUS[0]}
	[ -t 1 ] && echo
	return "$rc"
}
if [ ! -x out/bin/daos_server ] || [ "$(cat build/quick.stamp 2>/dev/null)" != "$(built_state)" ]; then
	say "building (log: build/quick.log)"
	{ [ -f build/quick/build.ninja ] || CC=gcc meson setup build/quick --prefix="$here/out" --buildtype=release; } \
		>build/quick.log 2>&1 && build_installed && meson install -C build/quick --no-rebuild --quiet >>build/quick.log 2>&1 ||
		die "the build failed" "$here/build/quick.log"
	ln -sfn lib64 out/lib
	built_state >build/quick.stamp
	say "built into out/"
fi

# --- configuration: written once, then the user's to edit --------------------------------------------------------------
write_config() {
	local n=${ranks:-4} control_port=${port:-10001} i
	# One of 127 blocks below 32768, from where on the kernel gives ports to anybody's connections; 31416 by default.
	local base_port=$((20016 + (control_port + 19) % 127 * 100))
	{
		cat <<YAML
name: daos_server
mgmt_svc_replicas: [localhost]
port: $control_port
provider: ofi+tcp
socket_dir: $dir/run
control_log_file: $log/daos_server.log
transport_config:
  allow_insecure: true
engines:
YAML
		for ((i = 0; i < n; i++)); do
			cat <<YAML
- targets: 1
  fault_path: /local/rank$i
  fabric_iface: lo
  fabric_iface_port: $((base_port + i * stride))
  log_file: $log/engine$i.log
  storage:
  - class: file
    scm_mount: $dir/storage/engine$i/scm
  - class: file
    bdev_list: [$dir/storage/engine$i/nvme]
YAML
		done
	} >"$dir/etc/daos_server.yml"
	cat >"$dir/etc/daos_agent.yml" <<YAML
name: daos_server
access_points: [localhost]
port: $control_port
runtime_dir: $dir/run/agent
log_file: $log/daos_agent.log
transport_config:
  allow_insecure: true
YAML
	cat >"$dir/etc/daos_control.yml" <<YAML
name: daos_server
port: $control_port
hostlist: [localhost]
transport_config:
  allow_insecure: true
YAML
}
mkdir -p "$dir"/{etc,log,run,storage,run/agent} || die "cannot create directories in $dir"
# as long as nothing is stored, ranks and port may still be chosen
[ -s "$dir/etc/daos_server.yml" ] && { [ -z "$port$ranks" ] || [ -n "$(ls -A "$dir/storage")" ]; } || write_config
has_port=$(sed -n 's/^port: *//p' "$dir/etc/daos_server.yml")
if [ -n "$ranks" ] && [ "$(grep -c '^- targets' "$dir/etc/daos_server.yml")" != "$ranks" ]; then
	die "$dir holds a system of $(grep -c '^- targets' "$dir/etc/daos_server.yml") ranks; use --dir for another one, or --clean first"
elif [ -n "$port" ] && [ "$port" != "$has_port" ]; then
	die "$dir holds a system with port $has_port; use --dir for another one, or --clean first"
fi
n=$(grep -c '^- targets' "$dir/etc/daos_server.yml")
dmg() { command dmg -o "$dir/etc/daos_control.yml" "$@"; }

# --- start -------------------------------------------------------------------------------------------------------------
if ! running "$server_pid_file" daos_server; then
	unmount -uz # left behind by a system that died
	if (: <>"/dev/tcp/localhost/$has_port") 2>/dev/null; then
		die "port $has_port is in use, perhaps by another system: stop that one, or give a new one its own --port and --dir"
	fi
elif [ "$mnt" != "$last_mnt" ]; then
	unmount -u
fi
if mounted "$mnt" && [ ! -e "$dir/run/mountpoint" ]; then
	die "$mnt is mounted already, perhaps by another system: stop that one, or choose another place with --mount"
fi
if ! running "$server_pid_file" daos_server; then
	say "starting $n ranks"
	launch "$server_pid_file" "$log/daos_server.out" daos_server start -o "$dir/etc/daos_server.yml" --auto-format
elif dmg -j system query 2>/dev/null | grep -q '"state": "stopped"'; then
	say "starting the ranks that were stopped"
	dmg system start >"$log/quickstart.log" 2>&1 || die "cannot start the ranks" "$log/quickstart.log"
fi
if ! running "$agent_pid_file" daos_agent; then
	rm -f "$DAOS_AGENT_DRPC_DIR/daos_agent.sock" # of one that was killed
	launch "$agent_pid_file" "$log/daos_agent.out" daos_agent -o "$dir/etc/daos_agent.yml"
fi
for ((i = 0; ; i++)); do
	joined=$(dmg -j system query 2>/dev/null | grep -c '"state": "joined"')
	[ "${joined:-0}" -ge "$n" ] && break
	running "$server_pid_file" daos_server || die "daos_server ended" "$log/daos_server.out"
	[ $i -lt 1200 ] || die "only ${joined:-0} of $n ranks joined within 60 s" "$log/daos_server.log"
	sleep 0.05
done
for ((i = 0; ; i++)); do
	[ -S "$DAOS_AGENT_DRPC_DIR/daos_agent.sock" ] && break
	[ $i -lt 400 ] || die "daos_agent has no socket in $DAOS_AGENT_DRPC_DIR" "$log/daos_agent.out"
	running "$agent_pid_file" daos_agent || die "daos_agent ended" "$log/daos_agent.out"
	sleep 0.05
done
say "$n ranks have joined"
# "module load daos" finds the agent through this link. Another system of this clone keeps it while it is running.
link=$here/out/etc/daos/daos_agent.yml
if [ ! -e "$link" ] || { [ -L "$link" ] && [ ! -S "$(daos-agent-dir.sh "$link")/daos_agent.sock" ]; }; then
	mkdir -p "${link%/*}" && ln -sfn "$dir/etc/daos_agent.yml" "$link"
fi

step_log=$log/quickstart.log
if ! daos pool query "$pool" >"$step_log" 2>&1; then
	grep -q DER_NONEXIST "$step_log" || die "cannot look for pool $pool" "$step_log"
	free_mib=$(($(df -B1 --output=avail "$dir" | tail -n 1) / 1048576))
	if [ -n "$size" ]; then
		sizes=(--size="$size" --tier-ratio=12.5,87.5)
	else
		# per rank, in MiB: at most half of what is free now, and no more than a trial needs
		[ $((free_mib / 2 / n)) -ge 192 ] || die "$dir has only $free_mib MiB free; $n ranks need $((n * 400))"
		nvme=$(((free_mib / 2 < 4096 ? free_mib / 2 : 4096) / n - 40)) # the logs take the rest
		scm=$((nvme / 8 > 64 ? nvme / 8 : 64))
		nvme=$((nvme - scm))
		sizes=(--scm-size="${scm}MiB" --nvme-size="${nvme}MiB")
		size="$(((scm + nvme) * n)) MiB"
	fi
	dmg pool create "${sizes[@]}" "$pool" >"$step_log" 2>&1 || die "cannot create pool $pool" "$step_log"
	say "created pool $pool: $size reserved on $n ranks; $free_mib MiB were free"
elif [ -n "$size" ]; then
	say "pool $pool is there already; --size has no effect"
fi
if ! daos container query "$pool" "$cont" >"$step_log" 2>&1; then
	grep -q DER_NONEXIST "$step_log" || die "cannot look for container $cont" "$step_log"
	daos container create --type=POSIX "$pool" "$cont" >"$step_log" 2>&1 ||
		die "cannot create container $cont" "$step_log"
	say "created container $cont"
fi
if mounted "$mnt" && ! stat "$mnt" >/dev/null 2>&1; then
	unmount -uz # its dfuse was killed
fi
if ! mounted "$mnt"; then
	start-dfuse.sh -m "$mnt" --pool "$pool" --cont "$cont" >"$step_log" 2>&1 || die "cannot mount $mnt" "$step_log"
	echo "$mnt" >"$dir/run/mountpoint"
fi
say "mounted at $mnt"

# --- real work: once ------------------------------------------------------------------------------------------------------
# The work is the same on every machine: this project's sources, about a thousand small files, and one large file.
sources=("$here/src" "$here/include")
stream_mib=64
per_second() { # per_second AMOUNT BEGIN_NS
	echo $(($1 * 1000000000 / ($(date +%s%N) - $2 + 1)))
}
work() { # work NAME HOW [LIBRARY]: write into $mnt/NAME and print the rates
	local to=$mnt/$1 entries begin small large
	entries=$(find "${sources[@]}" | wc -l)
	say "$2: copying $entries files and directories, then writing $stream_mib MiB"
	{ rm -rf -- "$to" && mkdir "$to"; } 2>"$step_log" || die "cannot create $to" "$step_log"
	begin=$(date +%s%N)
	LD_PRELOAD=${3:-} cp -r "${sources[@]}" "$to/" 2>"$step_log" || die "the copy failed" "$step_log"
	small=$(per_second "$entries" "$begin")
	begin=$(date +%s%N)
	LD_PRELOAD=${3:-} dd if="$stream" of="$to/stream" bs=1M status=none 2>"$step_log" || die "the write failed" "$step_log"
	large=$(per_second $stream_mib "$begin")
	say "$2: $small files per second, $large MiB per second"
	for source in "${sources[@]}" "$stream"; do # always through the mount
		diff -r --no-dereference "$source" "$to/${source##*/}" >"$step_log" 2>&1 || die "the copy differs from $source" "$step_log"
	done
	rm "$to/stream"
}
if [ $copy -eq 0 ]; then
	say "ready"
elif [ -z "$(ls -A "$mnt")" ] || [ -e "$mnt/.quickstart-copying" ]; then
	: >"$mnt/.quickstart-copying"
	stream=$dir/run/stream
	head -c ${stream_mib}M /dev/urandom >"$stream" || die "cannot write $stream"
	work through-mount "through the mount"
	# LD_PRELOAD cannot name a path with spaces or colons; the loader finds the library through this one.
	exec {lib_dir}<"$here/out/lib64"
	work under-library "under libpil4dfs.so" "/proc/self/fd/$lib_dir/libpil4dfs.so"
	rm "$stream" "$mnt/.quickstart-copying"
	say "both copies equal their sources, byte for byte"
else
	say "found $(find "$mnt" -type f | wc -l) files"
fi
echo
daos pool query "$pool" || die "cannot query pool $pool"
cat <<TXT

The system is up. What you can do next:
  cp -r SOMETHING $mnt/                          use it as any file system
  export PATH=$here/out/bin:\$PATH
  export DAOS_AGENT_DRPC_DIR=$DAOS_AGENT_DRPC_DIR
  module use $here/out/share/modulefiles; module load daos   the same, by a module
  dmg -o $dir/etc/daos_control.yml pool update-acl $pool -e A::USER@:rw   let USER create containers
  daos container create --type=POSIX $pool mine   another container
  daos container list $pool
  LD_PRELOAD=$here/out/lib64/libpil4dfs.so PROGRAM   run a program on the fast path
  dmg -o $dir/etc/daos_control.yml system query   state of the ranks
$(printf '  %-47s' "$again --stop") stop it (files are kept);  --clean deletes everything
Logs: $log
TXT
