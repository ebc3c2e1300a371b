#!/usr/bin/env bash
# run.sh PROGRAMS SCRATCH AGENT-CONFIGURATION POOL CONTAINER [OPTION...] [SCENARIO...] [-SCENARIO...]
#
# Run the concurrent model on new client nodes. build.sh fills PROGRAMS. -SCENARIO leaves one out.
#
#   --calls=N, --seconds=N     the least for all scenarios together (default: one round of each)
#   --seed=N                   of each scenario's first round (1)
#   --nodes=N, --processes=N   the nodes (3), and the processes on each (3)
#   --rest=PERCENT             of the rounds first wait until the servers grant delegations (10)
#   --delay=PERCENT            of dfuse's messages are delayed (0)
#   --kernel=6.1|5.14          imitate that kernel
#   --preempt                  any other thread interrupts the model, also inside the kernel
#   --libraries                one process on each node uses an interception library
#   --replace, --crash         a takeover in every fourth round
#   --pid-namespace            hide the callers from dfuse; not with takeovers
#   --passed-mount             pass dfuse its mount, as Apptainer does; not with takeovers
#   --dfuse-option=OPTION      for the nodes' mounts; may be repeated
#   --keep-going               go on with a scenario after a round has failed
set -euo pipefail
usage() {
	sed -n '2,18s/^# \{0,1\}//p' "$0" >&2
	exit 2
}
[ $# -ge 5 ] || usage
programs=$(realpath "$1") scratch=$(realpath -m "$2") agent_configuration=$3 pool=$4 container=$5
export scratch MODEL_SEED=1 MODEL_NODES=3 MODEL_PROCESSES=3 MODEL_REST=10 MODEL_DELAY=0
kernel="" wrapper=() scheduler=() dfuse_options=() scenarios=() agents=() mounts=()
for word in "${@:6}"; do
	name=${word#--} name=${name%%=*} name=${name//-/_}
	case $word in
	--calls=* | --seconds=* | --seed=* | --nodes=* | --processes=* | --rest=* | --delay=*)
		[[ ${word#*=} =~ ^[0-9]+$ ]] || usage
		export "MODEL_${name^^}=${word#*=}"
		;;
	--replace | --crash | --keep-going) export "MODEL_${name^^}=1" ;;
	--kernel=6.1 | --kernel=5.14) kernel=${word#*=} ;;
	--preempt) scheduler=(chrt --idle 0) ;;
	--libraries) MODEL_LIBRARIES=$(dirname "$(command -v dfuse)")/../lib64 && export MODEL_LIBRARIES ;;
	--pid-namespace) wrapper=(unshare --pid --fork) ;;
	--passed-mount) wrapper=(passing) && export MODEL_PASSED=1 ;;
	--dfuse-option=*) dfuse_options+=("${word#*=}") ;;
	--*) usage ;;
	*) scenarios+=("$word") ;;
	esac
done
[[ ${#wrapper[@]} = 0 || -z ${MODEL_CRASH:-}${MODEL_REPLACE:-} ]] || usage
. "$(dirname "$0")/../../shape.sh"
[ ${#wrapper[@]} = 0 ] || export MODEL_HIDDEN=1
[ -z "$kernel" ] || export DAOS_TEST_KERNEL=$kernel
if kernel_is_at_least 6.9; then export MODEL_RESENDS=1; fi
kernel_is_at_least 6.6 || export MODEL_SPLITS=1
[[ " ${dfuse_options[*]} " != *" --disable-caching "* ]] || export MODEL_DIRECT=1
export channel="" CHANNEL_KERNEL=$kernel CHANNEL_DELAY=$MODEL_DELAY CHANNEL_SEED=$MODEL_SEED
[[ -z $kernel && $MODEL_DELAY = 0 ]] || channel=$programs/fuse_channel.so

dfuse_pids() { pgrep "${@:2}" -f -- "^([^ ]*/)?dfuse -m $scratch/$1 "; }
on_node() { DAOS_AGENT_DRPC_DIR=$scratch/$1.agent LD_PRELOAD=$channel "${@:2}"; }
await() {
	local give_up_at=$((SECONDS + 60))
	until "$@"; do
		[ $SECONDS -lt $give_up_at ] || { echo "never succeeded: $*" && return 1; }
		sleep 0.1
	done
}
# The model calls these two.
replace() { on_node "$1" timeout 120 dfuse --replace "$scratch/$1"; }
crash() { kill -KILL "$(dfuse_pids "$1" --oldest)" && await timeout 60 stat -f --printf '' "$scratch/$1"; }
export -f dfuse_pids on_node await replace crash

passing() { # passing dfuse -m DIR OPTION...: the name of the process is for dfuse_pids
	exec 7<>/dev/fuse
	mount -i -t fuse -o fd=7,rootmode=40000,user_id=0,group_id=0 passed "$3"
	exec -a "${*:1:3}" dfuse /dev/fd/7 "${@:4}"
}
mount_start() { # mount_start NAME OPTION...
	mkdir -p "$scratch/$1"
	("${wrapper[@]}" dfuse -m "$scratch/$1" --pool "$pool" --cont "$container" --foreground "${@:2}" >"$scratch/$1.log" 2>&1 &)
}
is_mounted() {
	grep -qF " $scratch/$1 " /proc/mounts && return
	! has_ended "$1" || [ ! -s "$scratch/$1.log" ] || { cat "$scratch/$1.log" && exit 1; }
	return 1
}
has_ended() { ! dfuse_pids "$1" >/dev/null; }
stop() {
	local status=$? name
	for name in "${mounts[@]}"; do
		grep -qF " $scratch/$name " /proc/mounts || continue
		# Forcing ends the calls that hang.
		umount --no-canonicalize "$scratch/$name" || umount --no-canonicalize --force --lazy "$scratch/$name" || status=1
	done
	for name in "${mounts[@]}"; do
		await has_ended "$name" || { status=1 && dfuse_pids "$name" | xargs -r kill -KILL; }
	done
	[ ${#agents[@]} = 0 ] || kill "${agents[@]}"
	wait
	exit "$status"
}
trap stop EXIT
trap 'exit 1' INT TERM

# Without --crash no keeper runs, because it would hide a crash.
[ -z "${MODEL_CRASH:-}" ] || dfuse_options+=(--keeper)
for ((n = 0; n < MODEL_NODES; n++)); do
	run=$scratch/node$n.agent
	mkdir -p "$run"
	{ sed -E '/^(runtime_dir|log_file|telemetry)/d' "$agent_configuration" && echo "runtime_dir: $run"; } >"$run.yml"
	daos_agent -o "$run.yml" >"$run.log" 2>&1 &
	agents+=($!) mounts+=("node$n")
	await test -S "$run/daos_agent.sock"
	CHANNEL_SEED=$MODEL_SEED$n on_node "node$n" mount_start "node$n" "${dfuse_options[@]}"
done
mounts+=(witness) wrapper=()
mount_start witness --disable-caching
for name in "${mounts[@]}"; do await is_mounted "$name"; done
"${scheduler[@]}" "$programs/model" "$scratch" "${scenarios[@]}"
