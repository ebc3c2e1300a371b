#!/usr/bin/env bash
# A complete DAOS system on this machine, for one user: servers, agent, the pool tank, and its container home mounted.
#
#   daos-local start [OPTIONS]   start the system; the first start creates it
#   daos-local stop              unmount and stop; everything stored stays
#   daos-local remove            stop, and delete everything stored
#   daos-local status            say what is running; exit status 0 if all of it is, else 3
#   daos-local env               print the settings for a shell: eval "$(daos-local env)"
#   daos-local check [OPTIONS]   check the options, the directory and the right to mount, and change nothing
#
#   --dir DIR     the system's files (default: $XDG_DATA_HOME/daos/local, or ~/.local/share/daos/local)
#   --ranks N     1 to 20 ranks (default: 4)
#   --mount DIR   mount there (default: where it was last; at first /tmp/daos-USER/tank/home, or root's /tmp/daos/tank/home)
#   --no-mount    mount nothing; the default where this machine allows no mount
#   --port N      management API on port N (default: 10001); each N has its own ports for engines
#   --size SIZE   space to reserve, as in 8GiB (default: 4 GiB with the logs and more for redundancy, or half of what is free)
#   --insecure    create the system without certificates; any user can then administer it
#   --encrypt     create the system with encrypted storage; the key is DIR/etc/storage.key
#   --s3          also start an S3 gateway for the pool, and print the settings for aws
#   --narrow      from now on, narrow a class or rd_fac that is too wide for its pool, with a notice
#   --no-narrow   refuse those again, as other systems do
#   --copy DIR    if the container is empty, copy DIR into it and print the rates; may be repeated.
#                 If the system has no other data, then kill an engine under a writer
#
# The pool gets the default rd_fac for its number of ranks, or DAOS_DEFAULT_RD_FAC if that is set.
# A later start finds the system as it was left: same ranks, same files.
set -uo pipefail
# Only "start" needs installed files. quickstart.sh runs the other commands from the source tree, before there is a build.
bin=$(dirname "$(realpath "$0")")
prefix=${bin%/*}

default_dir=$(realpath -m -- "${XDG_DATA_HOME:-${HOME:-}/.local/share}/daos/local")
ranks="" dir=$default_dir action=""
pool=tank cont=home mnt="" port=""
must_mount=false no_mount="" # if set, why nothing is mounted
stride=4 size="" insecure=false encrypt=false s3=false narrow="" sources=()

usage() { sed -n '2,/^set /s/^# \{0,1\}//p' "$0"; }
die() { # die WHAT [LOG]: one clear line, and where to look
	printf 'ERROR: daos-local: %s\n' "$1" >&2
	if [ $# -ge 2 ] && [ -s "$2" ]; then
		printf 'The log is %s; its end:\n' "$2" >&2
		tail -n 5 "$2" | sed 's/^/  /' >&2
	fi
	exit 1
}
t0=$(date +%s.%N)
since() { awk -v a="$t0" -v b="$(date +%s.%N)" 'BEGIN { printf "%5.1f s", b - a }'; }
say() { (printf '[%s] %s\n' "$(since)" "$*") 2>/dev/null || :; } # a pipe that its reader has closed ends only the subshell

needs() { [ -n "${3:-}" ] || die "$2 needs $1"; }
while [ $# -gt 0 ]; do
	case $1 in --*=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" ;; esac
	case $1 in
	--ranks) needs "a number from 1 to 20" "$@"; ranks=$2; shift ;;
	--dir) needs "a directory" "$@"; dir=$(realpath -m -- "$2"); shift ;;
	--mount) needs "a directory" "$@"; mnt=$(realpath -m -- "$2") must_mount=true; shift ;;
	--no-mount) no_mount="--no-mount was given" ;;
	--port) needs "a port" "$@"; port=$2; shift ;;
	--size) needs "a size, as in 8GiB" "$@"; size=$2; shift ;;
	--copy)
		needs "a directory" "$@"
		[ -d "$2" ] || die "--copy needs a directory, and '$2' is none"
		sources+=("$(realpath -- "$2")")
		shift
		;;
	--insecure) insecure=true ;;
	--encrypt) encrypt=true ;;
	--s3) s3=true ;;
	--narrow) narrow=true ;;
	--no-narrow) narrow=false ;;
	-h | --help) usage; exit 0 ;;
	--version) echo "daos-local, $("$bin/daos" version 2>&1 >/dev/null)"; exit 0 ;;
	-*) die "unknown option '$1' (--help shows them)" ;;
	start | stop | remove | status | env | check)
		[ -z "$action" ] || die "$action and $1 cannot be combined"
		action=$1
		;;
	*) die "unknown command '$1' (--help shows them)" ;;
	esac
	shift
done
[ -n "$action" ] || die "give a command: start, stop, remove, status, env or check (--help describes them)"
if $must_mount && [ -n "$no_mount" ]; then
	die "--mount and --no-mount cannot be combined"
fi
if $encrypt && $insecure; then
	die "--encrypt needs certificates, so leave out --insecure"
fi
if [ -n "$ranks" ] && ! [[ $ranks =~ ^[1-9][0-9]?$ && $ranks -le 20 ]]; then
	die "--ranks takes 1 to 20, not '$ranks'"
fi
if [ -n "$port" ] && ! [[ $port =~ ^[1-9][0-9]{3,4}$ && $port -ge 1024 && $port -le 19999 ]]; then
	die "--port takes 1024 to 19999, not '$port'"
fi
if [ -e "$dir/etc/daos_server.yml" ] && [ "$EUID" != 0 ] && [ ! -O "$dir/etc/daos_server.yml" ] && [ "$action" != env ]; then
	die "the system in $dir belongs to user $(stat -c %U "$dir/etc/daos_server.yml"); use --dir for one of your own"
fi
cd / || exit 1 # the daemons must not keep the caller's directory in use
# run/mountpoint names the mount point until this script unmounts it. After that, etc/mountpoint remembers it.
last_mnt=$(cat "$dir/run/mountpoint" 2>/dev/null || cat "$dir/etc/mountpoint" 2>/dev/null)
mounts=/tmp/daos
# Each user gets a directory of their own, because a login node may have many.
[ "$EUID" = 0 ] || mounts+=-$(id -un 2>/dev/null)
last_mnt=$(realpath -m -- "${last_mnt:-$mounts/$pool/$cont}")
[ -n "$mnt" ] || mnt=$last_mnt
where="" # the option that finds this system again
[ "$dir" = "$default_dir" ] || where=" --dir $(printf %q "$dir")"

export PATH=$bin:$PATH
export DAOS_AGENT_DRPC_DIR=$dir/run/agent DAOS_CONTROL_CONFIG=$dir/etc/daos_control.yml
log=$dir/log certs=$dir/etc/certs storage_key=$dir/etc/storage.key
server_pid_file=$dir/run/daos_server.pid server_lock=$dir/run/daos_server.lock
agent_pid_file=$dir/run/daos_agent.pid
s3_pid_file=$dir/run/daos_s3.pid s3_settings=$dir/etc/s3.env

# dir_of PID: print the directory of the local system that this process belongs to.
# It reads the arguments too, because a daemon with keys hides its environment.
dir_of() {
	{
		sed -zn 's|^DAOS_AGENT_DRPC_DIR=\(.*\)/run/agent$|\1|p' "/proc/$1/environ"
		sed -zn 's,/etc/daos_\(server\|agent\)\.yml$,,p' "/proc/$1/cmdline"
	} 2>/dev/null | sed -zn 1p | tr -d '\0'
}
# is_foreign DIR: is DIR the directory of another system? If it is gone, it may have been moved here, and does not count.
is_foreign() { [[ -d $1 && ! $1 -ef $dir ]]; }
running() { # running PIDFILE PROGRAM: is the process of the pid file that program, and not another system's?
	local pid
	# A zombie still has a comm, so the state is checked too.
	pid=$(cat "$1" 2>/dev/null) && [ -n "$pid" ] && [ "$(cat "/proc/$pid/comm" 2>/dev/null)" = "$2" ] &&
		grep -qs '^State:[[:space:]]*[^ZX[:space:]]' "/proc/$pid/status" || return 1
	! is_foreign "$(dir_of "$pid")" # the pid file may be a copy
}
# The programs that this command has started, the latest first.
launched=()
# launch PIDFILE LOG PROGRAM ARGS...: start a daemon, and wait until the new process runs that program.
launch() {
	launched=("$3" "${launched[@]}")
	setsid "${@:3}" >"$2" 2>&1 </dev/null 9<&- &
	echo $! >"$1"
	while [ -e "/proc/$!/exe" ] && ! running "$1" "$3"; do sleep 0.01; done
}
mounted() {
	local listed=${1//\\/\\134}
	grep -qsF " ${listed// /\\040} fuse" /proc/mounts
}
# ours DIR: does the mount at DIR count as this system's? It does unless the dfuse of another system serves it.
ours() {
	local p its rc=0
	while read -r p; do
		grep -qszxF -- "$1" "${p%comm}cmdline" || continue
		its=$(dir_of "${p//[^0-9]/}")
		[ -z "$its" ] || is_foreign "$its" || return 0
		rc=1 # another mount namespace may have another dfuse at that path
	done < <(grep -lsx dfuse /proc/[0-9]*/comm)
	return $rc
}
# mount_paths /proc/PID: print strings of that dfuse, among which is its mount point. Each ends in a NUL.
mount_paths() {
	# The state that dfuse keeps for its successor has the resolved path. Under a low "ulimit -f" there is no such file.
	find "$1/fd" -lname '/memfd:dfuse-state*' -exec head -c 64K {} \; -quit
	sed -zE 's/^(--mountpoint=|-m)//; s,/+$,,' "$1/cmdline"
}
other_mounts() { # prints where users have mounted containers of this system
	local p at type own=()
	while read -r p; do
		[ ! "$(dir_of "${p//[^0-9]/}")" -ef "$dir" ] || own+=("${p%/comm}")
	done < <(grep -lsx dfuse /proc/[0-9]*/comm)
	while read -r _ at type _; do
		[ "$type" = fuse.daos ] || continue
		printf -v at %b "${at//\\/\\0}" # the table has octal escapes
		if grep -qzxF -- "$at" < <(for p in "${own[@]}"; do mount_paths "$p"; done); then echo "$at"; fi
	done <<<"$(</proc/mounts)"
} 2>/dev/null
this_place() { cat /proc/sys/kernel/random/boot_id && readlink /proc/self/ns/pid; } 2>/dev/null
# Fail if the system runs on another machine or in another container. Its server holds a lock, which is visible from here.
check_not_elsewhere() {
	[[ -s $server_lock && $(<"$server_lock") != "$(this_place)" ]] || return 0
	flock -sn -E 75 "$server_lock" true 2>/dev/null
	[ $? != 75 ] || running "$server_pid_file" daos_server ||
		die "the system in $dir runs on another machine or in another container; use it there, or give this one its own --dir"
}
# unmount OPTION: unmount this system, if it is mounted. Another system's mount at the same place stays.
unmount() {
	local device said shared=$prefix/share/daos/mount-points.sh
	[ -e "$dir/run/mountpoint" ] || return 0
	if mounted "$last_mnt" && ours "$last_mnt"; then
		[ -e "$shared" ] || shared=$prefix/scripts/mount-points.sh
		# shellcheck source=../scripts/mount-points.sh
		. "$shared"
		device=$(mount_device "$last_mnt")
		fusermount3 "$@" "$last_mnt" || die "cannot unmount $last_mnt (is a program still using it?)"
		for _ in {1..20}; do
			said=$(mount_survivor "$last_mnt" "$device") || break
			sleep 0.1
		done
		[ -z "$said" ] || echo "daos-local: $said; end one of the two" >&2
	fi
	mv "$dir/run/mountpoint" "$dir/etc/mountpoint"
}
# stop_pid PIDFILE PROGRAM SECONDS: send SIGTERM, and SIGKILL if the program has not ended after that time.
stop_pid() {
	local pid
	running "$1" "$2" || { rm -f "$1"; return 0; }
	pid=$(cat "$1")
	kill -TERM "$pid" 2>/dev/null
	for _ in $(seq $(($3 * 10))); do
		running "$1" "$2" || { rm -f "$1"; return 0; }
		sleep 0.1
	done
	echo "daos-local: $2 (process $pid) did not end within $3 s; killing it" >&2
	kill -KILL "$pid" 2>/dev/null
	rm -f "$1"
}
# Remove the second mount of --copy, which a killed trial may have left.
unmount_trial() { ! mounted "$dir/run/stream.mount" || fusermount3 -uz "$dir/run/stream.mount"; }
stop_all() {
	local other
	check_not_elsewhere
	unmount -u
	unmount_trial
	while IFS= read -r other; do
		[ "$action" = remove ] && fusermount3 -uz "$other" && say "unmounted $other" && continue
		echo "daos-local: $other is still mounted, and waits for the servers; end it with: fusermount3 -u $(printf %q "$other")" >&2
	done < <(other_mounts)
	stop_pid "$s3_pid_file" daos_s3 20
	stop_pid "$agent_pid_file" daos_agent 10
	stop_pid "$server_pid_file" daos_server 60
	rm -f "$dir/run/no-mount"
}

mount_obstacle() { # prints why this process cannot mount, as far as that is known without trying
	local err cap_sys_admin=21
	if [ ! -c /dev/fuse ]; then
		echo "there is no /dev/fuse: as root run 'modprobe fuse', or give the container that device"
	elif ! err=$({ : <>/dev/fuse; } 2>&1); then
		echo "cannot open /dev/fuse (${err##*: }): it needs mode 0666, and a container needs permission to use it"
	elif (((0x$(sed -n 's/^CapBnd:\s*//p' /proc/self/status) >> cap_sys_admin & 1) == 0)); then
		echo "mounting needs the capability CAP_SYS_ADMIN: start the container with --cap-add SYS_ADMIN"
	elif [ "$EUID" != 0 ] && grep -q '^NoNewPrivs:\s*1' /proc/self/status; then
		echo "fusermount3 cannot gain the right to mount, because this process has no_new_privs: run it as root, or without that setting"
	elif ! id -un >/dev/null 2>&1 && [ "$EUID" != 0 ]; then
		echo "fusermount3 needs a name for the user id $EUID: add one to /etc/passwd"
	fi
}
nearest() { # nearest DIR: prints it, or the nearest path above it that exists
	local at=$1
	while [ ! -e "$at" ] && [ "$at" != / ]; do at=$(dirname -- "$at"); done
	echo "$at"
}
creatable() { [[ -d $(nearest "$1") && -w $(nearest "$1") ]]; }
mib_free() { echo $(($(df -B1 --output=avail "$(nearest "$dir")" | tail -n 1) / 1048576)); }
need_room() { [ $(($(mib_free) / 2 / $1)) -ge 192 ] || die "$dir has only $(mib_free) MiB free; $1 ranks need $(($1 * 400))"; }
# default_sizes RANKS: set scm and nvme, in MiB for each rank. They are enlarged so that redundancy costs no usable space.
default_sizes() {
	local rd_fac data most=$(($(mib_free) / 2 / $1 - 40)) plain
	read -r rd_fac data < <("$prefix/@libdir@/daos/daos-local-redundancy" "$1" ${DAOS_DEFAULT_RD_FAC:+"$DAOS_DEFAULT_RD_FAC"}) ||
		die "the installation in $prefix is incomplete"
	plain=$((4096 / $1 - 40 < most ? 4096 / $1 - 40 : most)) # the logs take the rest
	scm=$((plain / 8 > 64 ? plain / 8 : 64))
	nvme=$(((plain - scm) * (data + rd_fac) / data))
	scm=$((scm * (1 + rd_fac))) # metadata is replicated
	if ((scm + nvme > most)); then
		scm=$((scm * most / (scm + nvme) > 64 ? scm * most / (scm + nvme) : 64))
		nvme=$((most - scm))
	fi
}
# Fail if the system was copied or moved. Its configuration has absolute paths, so a copy would run on the original's files.
check_place() {
	local was
	was=$(sed -nE "s/^runtime_dir: *'?(\/.*)\/run\/agent'?\$/\1/p" "$dir/etc/daos_agent.yml" 2>/dev/null | sed "s/''/'/g")
	[[ -z $was || $was -ef $dir ]] ||
		die "the system in $dir was created in $was: move it back, or replace that path in $dir/etc/*.yml"
}
# check_size NUMBER UNIT: check --size for a new system. An eighth of it is for metadata, of which a target needs 4 MiB.
check_size() {
	local mib least=$((32 * ${ranks:-4})) letters=kmgtpe
	if [ "$2" = % ]; then
		awk -v n="$1" 'BEGIN { exit !(n > 0 && n <= 100) }' || die "--size takes 1% to 100%, not '$size'"
		return
	fi
	[[ $2 = [$letters]* ]] && letters=${letters%%"${2:0:1}"*}. || letters=""
	mib=$(awk -v n="$1" -v unit="$2" -v power=${#letters} 'BEGIN { printf "%.0f", n * (unit ~ /i/ ? 1024 : 1000) ^ power / 2 ^ 20 }')
	[[ ${#mib} -le 15 && $mib -le $(mib_free) ]] || die "$dir has only $(mib_free) MiB free; lower --size, or choose another --dir"
	[ "$mib" -ge $least ] || die "--size must be at least ${least}MiB for ${ranks:-4} ranks, not '$size'"
}
# Check all that can be known before anything is started.
check_start() {
	local path
	for path in "$dir" "$mnt"; do # YAML holds only UTF-8, and the records of this script are lines
		if [[ $path = *[[:cntrl:]]* ]] || ! iconv -f UTF-8 -t UTF-16 <<<"$path" >/dev/null 2>&1; then
			die "$(printf %q "$path") has a control character or is not UTF-8; choose another directory"
		fi
	done
	[ "$(printf %s "$dir" | wc -c)" -le 81 ] ||
		die "$dir has more than 81 bytes, which is too long for the agent's socket; choose a shorter --dir"
	if [ -n "$size" ]; then
		[[ ${size,,} =~ ^([0-9]+\.?[0-9]*|\.[0-9]+)\ *([kmgtpe]?i?b?|%)$ ]] || die "--size takes a size such as 8GiB, not '$size'"
		[ -e "$dir/etc/daos_server.yml" ] || check_size "${BASH_REMATCH[@]:1}"
	fi
	[[ ${DAOS_DEFAULT_RD_FAC:-0} = [0-4] ]] || die "DAOS_DEFAULT_RD_FAC is '$DAOS_DEFAULT_RD_FAC'; set it to a number from 0 to 4, or unset it"
	check_place
	[ -n "$no_mount" ] || no_mount=$(mount_obstacle)
	! $must_mount || [ -z "$no_mount" ] || die "$no_mount"
	for path in "$dir" "$prefix"; do
		[[ -n $no_mount || $path/ != "${mnt%/}"/* ]] || die "a mount at $mnt would hide $path; choose another place with --mount"
	done
	path=$(printf '%s\n' "${sources[@]##*/}" | sort | uniq -d | head -n 1)
	[ -z "$path" ] || die "two directories of --copy are called '$path'; leave one out"
	creatable "$dir" || die "cannot create $dir; choose another directory with --dir"
	[[ -n $size || -e $dir/etc/daos_server.yml ]] || need_room "${ranks:-4}"
	if [[ -z $size && ! -e $dir/etc/daos_server.yml && -x $bin/dmg ]]; then # the quickstart checks before its build, and again after it
		default_sizes "${ranks:-4}"
		[[ $(ulimit -f) = unlimited || $(ulimit -f) -ge $(((scm + nvme + 40) * 1024)) ]] ||
			die "files may have only $(ulimit -f) KiB; raise the limit with 'ulimit -f unlimited', or give a --size that stays below it on each rank"
	fi
	# A directory with other files is refused, because "remove" would delete them.
	[ -e "$dir/etc/daos_server.yml" ] || [ ! -e "$dir" ] || [ -z "$(find "$dir" ! -type d -print -quit)" ] ||
		die "$dir has files, but no system: choose a directory that is empty or does not exist"
	# start-dfuse.sh write-protects the mount point, and its owner can still mount there
	[ -n "$no_mount" ] || mounted "$mnt" || [[ -d $mnt && -O $mnt ]] || creatable "$mnt" ||
		die "cannot mount at $mnt, which you cannot write; choose another place with --mount"
}
status() {
	local program rc=0
	for program in daos_server daos_agent daos_s3; do
		[ $program != daos_s3 ] || [ -e "$s3_pid_file" ] || continue
		if running "$dir/run/$program.pid" $program; then
			printf '%-12s running (process %s)\n' $program "$(cat "$dir/run/$program.pid")"
		else
			printf '%-12s stopped\n' $program
			rc=3
		fi
	done
	if [ -e "$dir/run/mountpoint" ] && mounted "$last_mnt" && ours "$last_mnt" && stat "$last_mnt" >/dev/null 2>&1; then
		printf '%-12s mounted at %s\n' $pool/$cont "$last_mnt"
	elif [ -e "$dir/run/no-mount" ]; then
		printf '%-12s not mounted; %s\n' $pool/$cont "$(cat "$dir/run/no-mount")"
	else
		printf '%-12s not mounted\n' $pool/$cont
		rc=3
	fi
	return $rc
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
remove)
	stop_all
	if [ -e "$dir/etc/daos_server.yml" ] && [ -d "$dir/storage" ]; then
		# The directory storage goes last, so that a later "remove" can finish an interrupted one.
		rm -rf -- "${dir:?}"/{storage/*,log,run,etc,storage}
		rmdir -- "$dir" 2>/dev/null
		say "stopped, and everything in $dir deleted"
	else
		say "there is no system in $dir"
	fi
	exit 0
	;;
status)
	[ -e "$dir/etc/daos_server.yml" ] || { echo "There is no system in $dir."; exit 3; }
	check_not_elsewhere
	status
	exit
	;;
env)
	[ -e "$dir/etc/daos_server.yml" ] || die "there is no system in $dir; 'daos-local start$where' creates one"
	# shellcheck disable=SC2016 # the caller's shell expands it
	printf 'export PATH=%q:$PATH\nexport DAOS_AGENT_DRPC_DIR=%q\nexport DAOS_CONTROL_CONFIG=%q\n' \
		"$bin" "$DAOS_AGENT_DRPC_DIR" "$DAOS_CONTROL_CONFIG"
	# Python searches /usr anyway, and PYTHONPATH would hide the wheel in an active virtual environment.
	packages=("$prefix"/@libdir@/python3*/site-packages) wheels=("${VIRTUAL_ENV:-/dev/null}"/lib/python*/site-packages/pydaos)
	# shellcheck disable=SC2016
	[ "$prefix" = /usr ] || [ -d "${wheels[0]}" ] || [ ! -d "${packages[0]}/pydaos" ] ||
		printf 'export PYTHONPATH=%q${PYTHONPATH:+:$PYTHONPATH}\n' "${packages[0]}"
	! running "$s3_pid_file" daos_s3 || [ ! -r "$s3_settings" ] || cat "$s3_settings"
	exit 0
	;;
esac
check_start
if [ "$action" = check ]; then
	[ -z "$no_mount" ] || echo "The system will run without a mount; $no_mount."
	exit 0
fi
programs=(daos_server:daos-server daos_agent:daos-client)
[ -n "$no_mount" ] || programs+=(dfuse:daos-client fusermount3:fuse3)
for program in "${programs[@]}"; do
	command -v "${program%:*}" >/dev/null || die "${program%:*} is not installed; it is in the package ${program#*:}"
done
[ "$EUID" = 0 ] || [ -n "$no_mount" ] || [ -e /etc/mtab ] ||
	die "there is no /etc/mtab, so you could not unmount: as root run 'ln -s ../proc/self/mounts /etc/mtab'"

# --- configuration: written once, then the user's to edit --------------------------------------------------------------
# yaml PATH: print the path as a YAML value, in quotes if it needs them.
yaml() {
	local LC_ALL=C quote="'"
	if [[ $1 = *[^[:alnum:]_./+-]* ]]; then echo "'${1//$quote/$quote$quote}'"; else echo "$1"; fi
}
transport_config() { # transport_config ROLE
	echo "transport_config:"
	echo "  allow_insecure: $insecure"
	$insecure || printf '  %s\n' "ca_cert: $(yaml "$certs/daosCA.crt")" "cert: $(yaml "$certs/$1.crt")" "key: $(yaml "$certs/$1.key")"
}
write_config() {
	local n=${ranks:-4} control_port=${port:-10001} i
	# The engines get one of 127 blocks of 100 ports, by default that from 31416 on.
	# All lie below 32768, where the ports begin that the kernel gives to outgoing connections.
	local base_port=$((20016 + (control_port + 19) % 127 * 100))
	local telemetry_port=$((control_port == 10001 ? 9191 : base_port + 99)) # no engine takes that one
	{
		cat <<YAML
name: daos_server
mgmt_svc_replicas: [localhost]
port: $control_port
telemetry_port: $telemetry_port
provider: ${DAOS_LOCAL_PROVIDER:-ofi+tcp}
control_log_file: $(yaml "$log/daos_server.log")
$(transport_config server)
YAML
		! $encrypt || echo "encryption_key_file: $(yaml "$storage_key")"
		echo engines:
		for ((i = 0; i < n; i++)); do
			cat <<YAML
- targets: ${DAOS_LOCAL_TARGETS:-1}
  rank: $i
  fault_path: /local/rank$i
  fabric_iface: lo
  fabric_iface_port: $((base_port + i * stride))
  log_file: $(yaml "$log/engine$i.log")
  storage:
  - class: file
    scm_mount: $(yaml "$dir/storage/engine$i/scm")
  - class: file
    bdev_list: [$(yaml "$dir/storage/engine$i/nvme")]
YAML
		done
	} >"$dir/etc/daos_server.yml"
	cat >"$dir/etc/daos_agent.yml" <<YAML
name: daos_server
access_points: [localhost]
port: $control_port
runtime_dir: $(yaml "$dir/run/agent")
log_file: $(yaml "$log/daos_agent.log")
$(transport_config agent)
YAML
	cat >"$dir/etc/daos_control.yml" <<YAML
name: daos_server
port: $control_port
hostlist: [localhost]
$(transport_config admin)
YAML
}
mkdir -p "$dir"/{etc,log,run,storage,run/agent} || die "cannot create directories in $dir"
exec 9<"$dir/run" # the daemons must not inherit it
flock -n -E 75 9 2>/dev/null || [ $? != 75 ] || { say "waiting for another start of this system" && flock 9; }
check_not_elsewhere
# as long as nothing is stored, ranks and port may still be chosen
has_key() { grep -qsE '^[ -]*encryption_key_(file|command):' "$dir/etc/daos_server.yml"; }
if [ ! -s "$dir/etc/daos_server.yml" ] || { [ -n "$port$ranks" ] && [ -z "$(ls -A "$dir/storage")" ]; }; then
	! has_key || encrypt=true
	stop_pid "$agent_pid_file" daos_agent 10 # it may have outlived its server, and has the former port
	write_config
	if $encrypt && [ ! -s "$storage_key" ]; then
		(umask 077 && od -An -N32 -tx1 -w32 /dev/urandom | tr -d ' ' >"$storage_key" && sync "$storage_key" "$dir/etc") ||
			die "cannot write $storage_key"
	fi
fi
if $encrypt && ! has_key; then
	die "$dir holds a system that is not encrypted; use --dir for another one, or leave out --encrypt"
fi
has_port=$(sed -n 's/^port: *//p' "$dir/etc/daos_server.yml")
page_port=$(sed -n 's/^telemetry_port: *\([1-9][0-9]*\).*/\1/p' "$dir/etc/daos_server.yml")
if [ -n "$ranks" ] && [ "$(grep -c '^- targets' "$dir/etc/daos_server.yml")" != "$ranks" ]; then
	die "$dir holds a system of $(grep -c '^- targets' "$dir/etc/daos_server.yml") ranks; use --dir for another one, or delete this one first"
elif [ -n "$port" ] && [ "$port" != "$has_port" ]; then
	die "$dir holds a system with port $has_port; use --dir for another one, or delete this one first"
fi
if grep -qiE '^ +allow_insecure: *(true|yes|on)' "$dir/etc/daos_server.yml"; then
	say "this system has no certificates: every user of this machine can administer it and read its data (see daos_server(8))"
elif $insecure; then
	die "$dir holds a system with certificates; use --dir for another one, or leave out --insecure"
elif grep -qF -e "$certs/" -e "$(yaml "$certs/server.crt")" "$dir/etc/daos_server.yml"; then # also renews those that expire soon
	daos_server generate-certs --dir "$certs" >"$log/daos-local.log" 2>&1 ||
		die "cannot generate the certificates" "$log/daos-local.log"
fi
n=$(grep -c '^- targets' "$dir/etc/daos_server.yml")

# --- start -------------------------------------------------------------------------------------------------------------
has_mounted=false
undo_start() { # ends what this command has started, and leaves what was running before
	local program trial
	trap '' INT TERM HUP PIPE
	if trial=$(pgrep -o -P $$ -f '/local-trial(-failure)?\.sh') && kill "$trial"; then # it needs the servers to end its step and to unmount
		for _ in {1..600}; do [ ! -e "/proc/$trial/exe" ] || sleep 0.1; done
	fi
	unmount_trial
	! $has_mounted || (unmount -uz)
	for program in "${launched[@]}"; do stop_pid "$dir/run/$program.pid" "$program" 60; done
}
trap undo_start EXIT
# ranks_fail WHAT: print the state of the ranks, and fail. The exit stops the servers, so nobody could ask them afterwards.
ranks_fail() {
	{
		dmg system query -v
		echo "To mend the ranks with dmg, run: daos_server start -o $(printf %q "$dir")/etc/daos_server.yml"
	} >&2
	die "$1" "$log/daos_server.log"
}
if ! running "$server_pid_file" daos_server; then
	unmount -uz # left behind by a system that died
	if (: <>"/dev/tcp/localhost/$has_port") 2>/dev/null; then
		die "port $has_port is in use, perhaps by another system: stop that one, or give a new one its own --port and --dir"
	fi
elif [ "$mnt" != "$last_mnt" ]; then
	unmount -u
fi
if [ -z "$no_mount" ] && mounted "$mnt" && [ ! -e "$dir/run/mountpoint" ]; then
	die "$mnt is mounted already, perhaps by another system: stop that one, or choose another place with --mount"
fi
if ! running "$server_pid_file" daos_server; then
	if has_key || compgen -G "$dir/storage/*/scm/engine.keys" >/dev/null; then
		said=$(daos_server start --check -o "$dir/etc/daos_server.yml" 2>&1) || die "${said#ERROR: daos_server: }"
	fi
	say "starting $n ranks"
	if [ -n "$page_port" ] && (: <>"/dev/tcp/localhost/$page_port") 2>/dev/null; then
		say "port $page_port is in use, so there is no status page; change telemetry_port in $dir/etc/daos_server.yml"
		page_port=""
	fi
	{
		flock -w 10 8 2>/dev/null # not every file system has locks
		this_place >&8
		launch "$server_pid_file" "$log/daos_server.out" daos_server start -o "$dir/etc/daos_server.yml" --auto-format
	} 8>"$server_lock"
elif dmg -j system query 2>/dev/null | grep -q '"state": "stopped"'; then
	say "starting the ranks that were stopped"
	dmg system start >"$log/daos-local.log" 2>&1 || die "cannot start the ranks" "$log/daos-local.log"
fi
if ! running "$agent_pid_file" daos_agent; then
	rm -f "$DAOS_AGENT_DRPC_DIR/daos_agent.sock" # of one that was killed
	launch "$agent_pid_file" "$log/daos_agent.out" daos_agent -o "$dir/etc/daos_agent.yml"
fi
# Does the server's log say that an engine has stopped? dmg may not show that, because the service may need that engine.
engine_gave_up() {
	grep -s "daos_server\[$(head -n 1 "$server_pid_file")/.* engine [0-9]*: st" "$log/daos_server.log" | tail -n 1 | grep -q ': stopped: '
}
began_at=$SECONDS sound_at=$SECONDS
while true; do
	states=$(dmg -j system query 2>/dev/null)
	joined=$(grep -c '"state": "joined"' <<<"$states")
	[ "${joined:-0}" -ge "$n" ] && break
	if [[ $states = *'"kind": "conversion_needed"'* ]]; then
		say "this system or one of its pools is from a release before 10.0.0; converting it, after which no earlier release can start it"
		said=$(dmg system upgrade 2>&1) || die "cannot convert the system: ${said#ERROR: dmg: }"
		say "converted; the earlier state of its management service is in $(echo "$dir"/storage/*/scm/service.unconverted)"
	fi
	running "$server_pid_file" daos_server || die "daos_server ended" "$log/daos_server.out"
	[[ $states = *'"state": "errored"'* ]] || engine_gave_up || sound_at=$SECONDS
	[ $((SECONDS - sound_at)) -lt 15 ] || ranks_fail "a rank has failed"
	[ $((SECONDS - began_at)) -lt 90 ] || ranks_fail "only ${joined:-0} of $n ranks joined within 90 s"
	sleep 0.05
done
for ((i = 0; ; i++)); do
	[ -S "$DAOS_AGENT_DRPC_DIR/daos_agent.sock" ] && break
	[ $i -lt 400 ] || die "daos_agent has no socket in $DAOS_AGENT_DRPC_DIR" "$log/daos_agent.out"
	running "$agent_pid_file" daos_agent || die "daos_agent ended" "$log/daos_agent.out"
	sleep 0.05
done
say "$n ranks have joined"

step_log=$log/daos-local.log
# Has the last step failed with DER_NONEXIST? Only the line with ERROR counts, because a log line may say that of an interface.
is_missing() { grep -q '^ERROR.*DER_NONEXIST' "$step_log"; }
# Does the pool exist? It waits while the service finishes a creation that an earlier start has begun.
has_pool() {
	local give_up_at=$((SECONDS + 60))
	until daos pool query "$pool" >"$step_log" 2>&1; do
		[ $SECONDS -lt $give_up_at ] && grep -q '^ERROR.*DER_BUSY' "$step_log" || return 1
		sleep 0.2
	done
}
if ! has_pool; then
	is_missing || die "cannot look for pool $pool" "$step_log"
	free_mib=$(mib_free)
	if [ -n "$size" ]; then
		sizes=(--size="$size" "--tier-ratio=12.5,87.5")
	else
		need_room "$n"
		default_sizes "$n"
		sizes=(--scm-size="${scm}MiB" --nvme-size="${nvme}MiB")
		size="$(((scm + nvme) * n)) MiB"
	fi
	dmg pool create "${sizes[@]}" "$pool" >"$step_log" 2>&1 || die "cannot create pool $pool" "$step_log"
	say "created pool $pool: $size reserved on $n ranks; $free_mib MiB were free"
	sed -n '/^The pool has rd_fac/,$p' "$step_log" | while read -r line; do
		say "${line/create the pool with --properties=rd_fac:0, or set DAOS_DEFAULT_RD_FAC=0/remove the system, and start it with DAOS_DEFAULT_RD_FAC=0}"
	done
	[ "$n" = 1 ] || say "All $n ranks share one disk, so this system does not survive the failure of that disk."
elif [ -n "$size" ]; then
	say "pool $pool is there already; --size has no effect"
fi
if [[ $narrow = true && ! -e $dir/etc/narrow ]]; then
	dmg system set-attr local_narrow_classes:on >"$step_log" 2>&1 || die "cannot turn on --narrow" "$step_log"
	: >"$dir/etc/narrow"
	say "a class or rd_fac that is too wide for its pool will be narrowed; a start with --no-narrow ends that"
elif [[ $narrow = false && -e $dir/etc/narrow ]]; then
	dmg system del-attr local_narrow_classes >"$step_log" 2>&1 || die "cannot turn off --narrow" "$step_log"
	rm "$dir/etc/narrow"
fi
if ! daos container query "$pool" "$cont" >"$step_log" 2>&1; then
	is_missing || die "cannot look for container $cont" "$step_log"
	daos container create --type=POSIX "$pool" "$cont" >"$step_log" 2>&1 ||
		die "cannot create container $cont" "$step_log"
	say "created container $cont"
fi
# Mount the container. It sets no_mount if the machine turns out to forbid that, as AppArmor and seccomp can.
mount_home() {
	if mounted "$mnt" && ! stat "$mnt" >/dev/null 2>&1; then
		unmount -uz # its dfuse was killed
	fi
	mounted "$mnt" && return
	echo "$mnt" >"$dir/run/mountpoint"
	has_mounted=true last_mnt=$mnt
	LC_ALL=C start-dfuse.sh -m "$mnt" --pool "$pool" --cont "$cont" >"$step_log" 2>&1 9<&- && return
	rm "$dir/run/mountpoint"
	no_mount=$(grep -m 1 -oE 'mount failed: (Operation not permitted|Permission denied)' "$step_log") || die "cannot mount $mnt" "$step_log"
	no_mount="this machine forbids it ($no_mount): in a container, check its AppArmor or seccomp profile"
	! $must_mount || die "cannot mount $mnt; $no_mount"
}
[ -n "$no_mount" ] || mount_home
if [ -z "$no_mount" ]; then
	rm -f "$dir/run/no-mount"
	say "mounted at $mnt"
else
	echo "$no_mount" >"$dir/run/no-mount"
	say "going on without a mount; $no_mount"
	mnt=""
fi

# Start the S3 gateway, on a port that no engine takes. Its key is made only once.
start_s3() {
	local s3_port=$((has_port == 10001 ? 9000 : 20016 + (has_port + 19) % 127 * 100 + 98)) key
	key=$(sed -n 's/^export AWS_ACCESS_KEY_ID=//p' "$s3_settings" 2>/dev/null)
	daos s3 key list "$pool" >"$step_log" 2>&1 || die "cannot list the S3 keys" "$step_log"
	if [ -z "$key" ] || ! grep -qF "$key" "$step_log"; then
		key=$(daos s3 key create "$pool" --buckets '*' 2>"$step_log") || die "cannot create an S3 key" "$step_log"
		(umask 077 && printf '%s\nexport AWS_DEFAULT_REGION=us-east-1\nexport AWS_ENDPOINT_URL=http://127.0.0.1:%s\n' "$key" $s3_port >"$s3_settings") ||
			die "cannot write $s3_settings"
	fi
	running "$s3_pid_file" daos_s3 || launch "$s3_pid_file" "$log/daos_s3.log" daos_s3 start --pool "$pool" --listen $s3_port
	for ((i = 0; ; i++)); do
		running "$s3_pid_file" daos_s3 || die "daos_s3 ended" "$log/daos_s3.log"
		! grep -q 'serving pool' "$log/daos_s3.log" || break
		[ $i -lt 1200 ] || die "daos_s3 does not serve after 60 s" "$log/daos_s3.log"
		sleep 0.05
	done
	say "S3 gateway at http://127.0.0.1:$s3_port"
}
! $s3 || start_s3
running "$s3_pid_file" daos_s3 || rm -f "$s3_pid_file" # of one that was killed

stored() { daos filesystem find "daos://$pool/$cont" -mindepth 1 "$@"; }
has_only_home() { # is the container the only one of the only pool, and without snapshots?
	[ "$(dmg -j pool list --no-query | grep -c '"uuid":')" = 1 ] && [ "$(daos -j container list "$pool" | grep -ci '"uuid":')" = 1 ] &&
		[[ $(daos -j container query "$pool" "$cont") = *'"num_snapshots": 0'* ]]
} 2>/dev/null
# trial SCRIPT WHAT ARGUMENT...: run a script of --copy, and print its output as steps.
trial() {
	"$prefix/share/daos/$1" "$pool" "$cont" "$mnt" "$dir/run/stream" "${@:3}" 2>"$step_log" 9<&- |
		while read -r line; do say "$line"; done || die "$2 failed" "$step_log"
}
if [ ${#sources[@]} -eq 0 ]; then
	outcome=ready
elif [ -e "$dir/etc/copying" ] || { entry=$(stored -print -quit 2>"$step_log") && [ -z "$entry" ]; }; then
	outcome=ready unused=false
	[ -e "$dir/etc/copying" ] || ! has_only_home || unused=true
	: >"$dir/etc/copying" # an interrupted trial starts again
	trial local-trial.sh "the trial copy" "${sources[@]}"
	rm "$dir/etc/copying"
	! $unused || trial local-trial-failure.sh "the trial of a killed engine" "$(cat "$server_pid_file")"
else
	file_nr=$(stored -type f -printf . 2>"$step_log" | wc -c) || die "cannot list the files of container $cont" "$step_log"
	outcome="found $file_nr files"
fi
pool_state=$(daos pool query "$pool" 2>"$step_log") || die "cannot query pool $pool" "$step_log"
trap - EXIT
trap 'exit 0' PIPE # a reader such as "grep -q ready" has seen enough
say "$outcome"
printf '\n%s\n' "$pool_state" 2>/dev/null
q() { printf %q "$1"; }
preload="LD_PRELOAD=$(q "$prefix")/@libdir@/libpil4dfs.so"
[[ $prefix != *' '* ]] || preload="LD_LIBRARY_PATH=$(q "$prefix")/@libdir@ LD_PRELOAD=libpil4dfs.so" # spaces separate its libraries
if [ -n "$mnt" ]; then
	store="cp -r SOMETHING $(q "$mnt")/                          use it as any file system"
	intercept="$preload PROGRAM   run a program on the fast path"
else
	store="daos filesystem copy --src SOMETHING --dst daos://$pool/$cont   store files; the other way round fetches them
  daos filesystem find daos://$pool/$cont   list them"
	intercept="D_IL_MOUNT_POINT=/daos D_IL_POOL=$pool D_IL_CONTAINER=$cont $preload PROGRAM   run a program that finds them in /daos"
fi
cat <<TXT || exit 0

The system is up. What you can do next:
  export PATH=$(q "$prefix")/bin:\$PATH
  export DAOS_AGENT_DRPC_DIR=$(q "$DAOS_AGENT_DRPC_DIR")
  export DAOS_CONTROL_CONFIG=$(q "$DAOS_CONTROL_CONFIG")
  $store
  module use $(q "$prefix")/share/modulefiles; module load daos   with Environment Modules: headers, libraries and pydaos
  dmg pool update-acl $pool -e A::USER@:rc   let USER create containers
  daos container create --type=POSIX $pool mine   another container
  daos container list $pool
  $intercept
  dmg system query   state of the ranks
$(printf '  %-47s' "daos-local stop$where") stop it (files are kept); "remove" deletes everything
Logs: $log
TXT
if $s3; then
	echo "Settings for aws (\"daos-local env$where\" prints them too):"
	sed 's/^/  /' "$s3_settings"
	echo "  aws --endpoint-url \"\$AWS_ENDPOINT_URL\" s3 ls s3://$cont"
fi
[ -z "$page_port" ] || echo "Status page and metrics: http://localhost:$page_port/"
