# shellcheck shell=bash disable=SC2034
# What the files of tests share. tests/README.md describes it.
#
# run.sh sets these variables before it reads a file:
root=${root:?}     # the checkout
shared=${shared:?} # what all files of one run share; ordinary users can read it
work=${work:?}     # this file's scratch directory; the system is in $work/sys
port=${port:?}     # of the management API; $port + 1 is free for the test

mnt=$work/mnt                                    # container "home" of pool "tank", mounted by root
prefix=$shared/out                               # a copy of out/
helpers=$shared/helpers                          # a copy of this directory
tree=$shared/tree small_tree=$shared/small_tree # generated: 800 files with 6 MiB, and 40 files
user1=user1 user2=user2 user3=user3 home1=$work/user1 home2=$work/user2 home3=$work/user3
export PATH=$prefix/bin:$PATH DAOS_AGENT_DRPC_DIR=$work/sys/run/agent DAOS_CHECK_INVARIANTS=$work/violations
without_redundancy() { export DAOS_DEFAULT_RD_FAC=0; } # without_redundancy REASON: for the pools that a file or a test creates from here on
unset DAOS_DEFAULT_RD_FAC DAOS_CONTROL_CONFIG
. "$(dirname "${BASH_SOURCE[0]}")/shape.sh"

# --- how a file declares its tests ---

declared=() # "TIER NAME", in the order in which they run
default_tests() { declared+=("${@/#/default }"); }
full_tests() { declared+=("${@/#/full }"); }
long_tests() { declared+=("${@/#/long }"); }
mountless=() # these also run where the machine allows no mount; run.sh then sets DAOS_TEST_NO_MOUNT
mountless_tests() { mountless+=("$@"); }

# Runs before a file's first test, with the names of the selected tests. A file may define its own.
setup() { start_system; }

# --- assertions ---

not() { # not COMMAND...: it exists, and fails without a crash. `! command` alone does not fail a test
	local not_status=0
	"$@" || not_status=$?
	case $not_status in
	0) return 1 ;;
	127 | 132 | 134 | 136 | 139) echo "status $not_status is a crash or an unknown command: $*" >&2 && return 1 ;;
	esac
	# grep fails in the same way if its file is missing, and then it has proved nothing.
	[[ $1 != grep || $not_status = 1 ]] || { echo "grep could not search (status $not_status): $*" >&2 && return 1; }
}
fails_with() { # fails_with TEXT COMMAND...: its status is 1, or 2 as for wrong usage, and its output contains the text
	local said status=0
	said=$("${@:2}" 2>&1) || status=$?
	[[ $status = [12] && $said = *"$1"* ]] || { echo "expected a failure with '$1', but got status $status: $said"; return 1; }
}
says() { # says TEXT COMMAND...: it succeeds, and its output contains the text
	local said
	{ said=$("${@:2}" 2>&1) && [[ $said = *"$1"* ]]; } || { echo "expected '$1' in: $said"; return 1; }
}
omits() { # omits TEXT COMMAND...: it succeeds, and its output lacks the text
	local said
	{ said=$("${@:2}" 2>&1) && [[ $said != *"$1"* ]]; } || { echo "expected success without '$1' in: $said"; return 1; }
}
# With -q or -m, grep leaves a pipe early. On a busy machine the writer then gets SIGPIPE, and pipefail fails the test.
grep() {
	local status=0 word operand_nr=0 previous=""
	for word; do
		if [[ $previous = -- || $previous = -e || ($word != -* && $previous != -[mABC]) ]]; then operand_nr=$((operand_nr + 1)); fi
		previous=$word
	done
	command grep "$@" || status=$?
	if [[ $operand_nr = 1 && " $* " != *" -r"* && -p /dev/stdin ]]; then cat >/dev/null; fi
	return $status
}
skip() {          # skip REASON: ends the test
	echo "$*"
	exit 77
}
eventually() { # eventually COMMAND...: repeats it until it succeeds, for at least two minutes
	local give_up_at=$((SECONDS + 120)) tried_nr=0
	while [ $SECONDS -le $give_up_at ]; do
		if "$@"; then return 0; fi
		sleep "0.$((++tried_nr < 20 ? 1 : 4))" # a long wait must leave the CPU to the servers
	done
	echo "never succeeded: $*" >&2
	return 1
}
within() { # within SECONDS COMMAND...: for a time that the product promises. The attempt that begins after it has to succeed
	local end_us=$((${EPOCHREALTIME/[.,]/} + $1 * 1000000))
	while [ "${EPOCHREALTIME/[.,]/}" -lt $end_us ]; do
		if "${@:2}"; then return 0; fi
		sleep 0.5
	done
	"${@:2}"
}
has_entries() { [ "$(find "$1" 2>/dev/null | wc -l)" -ge "$2" ]; } # has_entries TREE N: a copy has come that far

# --- earlier releases ---

need_release() { # need_release COMMIT [PREFIX]: sets $old to the prefix of that release, and builds it if none is given
	local status=0
	old=${2:-}
	[ -n "$old" ] || old=$("$root/tools/build-commit.sh" --unoptimized "$1") || status=$?
	[ $status != 77 ] || skip "this clone lacks $1"
	return $status
}

# --- ThreadSanitizer ---

tsan=$root/build/tsan # check.sh uses it too, with the same options

tsan_build() { # tsan_build TARGET...: files below $tsan. Two test files may ask at once.
	(
		flock 9
		[ -f "$tsan/build.ninja" ] || CC=clang-22 meson setup "$tsan" "$root" --prefix="$root/out" \
			-Dbuildtype=debugoptimized -Doptimization=1 -Dc_args=-g1 -Db_sanitize=thread -Db_lundef=false
		nice "$root/tools/build.py" "$tsan" "$@"
	) 9>"$tsan.lock"
}

# --- ordinary users ---

need_users() { [ -d "$home1" ] || skip "this machine does not allow a private mount namespace"; }
run_as() { # run_as USER COMMAND...: in a clean environment
	# shellcheck disable=SC2046
	setpriv --reuid="$1" --regid="$1" --init-groups env -i $(shape) HOME="$work/$1" USER="$1" LOGNAME="$1" LANG=C.UTF-8 \
		PATH="$prefix/bin:/usr/local/bin:/usr/bin:/bin" DAOS_AGENT_DRPC_DIR="$DAOS_AGENT_DRPC_DIR" DAOS_CHECK_INVARIANTS="$DAOS_CHECK_INVARIANTS" \
		${DAOS_DEFAULT_RD_FAC:+"DAOS_DEFAULT_RD_FAC=$DAOS_DEFAULT_RD_FAC"} "${@:2}"
}
as_user() { run_as "$user1" "$@"; }
as_other_user() { run_as "$user2" "$@"; }
as_third_user() { run_as "$user3" "$@"; }
allow_users() { # allow_users POOL: the first two users may connect and create containers
	dmg pool update-acl "$1" -e "A::$user1@:rw"
	dmg pool update-acl "$1" -e "A::$user2@:rw"
}

# --- the system ---

qs() {
	local where=(--mount "$mnt")
	[ -z "${DAOS_TEST_NO_MOUNT:-}" ] || where=(--no-mount)
	[[ ${DAOS_TEST_TRANSPORT:-} != libfabric || " $* " = *" --encrypt "* ]] || local -x DAOS_LOCAL_PROVIDER=ofi+net
	"$root/quickstart.sh" --dir "$work/sys" "${where[@]}" --port "$port" --no-narrow "$@"
}
# shellcheck disable=SC2120
start_system() { # start_system [OPTION-OF-QUICKSTART...]
	DAOS_LOCAL_TARGETS=${DAOS_TEST_TARGETS:-1} qs --ranks 4 --size 4GiB --no-copy "$@"
	eventually has_replicas 3 # or a test might stop the only one
}
dmg() { command dmg -o "$work/sys/etc/daos_control.yml" "$@"; }
engines() { ps -o pid= --ppid "$(cat "$work/sys/run/daos_server.pid")"; }
engine_process() { pgrep -P "$(cat "$work/sys/run/daos_server.pid")" -f -- "--fault-domain=/local/rank$1( |\$)"; }
signal_engines() { # signal_engines SIGNAL: all that run; waits for one if the server is just restarting them
	local pids
	pids=$(eventually engines)
	# shellcheck disable=SC2086
	kill "-$1" $pids
}
unmount() { # unmount DIR, and wait until dfuse has ended: it still closes what it had open
	local pid
	pid=$(pgrep -f -- "^([^ ]*/)?dfuse (.* )?(-m |--mountpoint[= ])?$1( |\$)")
	fusermount3 -u "$1"
	while [ -e "/proc/$pid/exe" ]; do sleep 0.05; done
}
unmounted_for() { # unmounted_for DIR COMMAND...: run the command between an unmount and the same mount
	local pid again status=0
	pid=$(pgrep -f -- "^([^ ]*/)?dfuse (.* )?(-m |--mountpoint[= ])?$1( |\$)")
	mapfile -d '' again <"/proc/$pid/cmdline"
	[ "$(awk '/^Uid/ { print $2 }' "/proc/$pid/status")" = "$EUID" ] || again=(as_user "${again[@]}")
	unmount "$1"
	"${@:2}" || status=$?
	"${again[@]}"
	return $status
}
kill_mount() { # kill_mount PID: that dfuse and its keeper
	kill -KILL "$(pgrep -P "$1" -x dfuse-keeper)" "$1"
}
verify_targets() { # every target's files, with the system stopped or dead, before anything recovers them
	local s
	for s in "$work"/sys/storage/engine*/scm; do vos_dump verify "$s"; done
}
whole() { # whole POOL: wait until every engine is there and has what it missed
	local i
	for i in $(seq 240); do
		daos pool query "$1" >"$work/query"
		! grep -q 'disabled=[1-9]' "$work/query" && grep -q 'Data redundancy: normal' "$work/query" && return
		sleep 0.5
	done
	cat "$work/query"
	return 1
}
has_replicas() { # has_replicas N: at least so many replicas of the management service vote
	[ "$(dmg -j pool query tank | jq '.response.svc_reps | length')" -ge "$1" ]
}
health_says() { { daos health check || true; } | grep -- "$1"; }
telemetry_port() { sed -n 's/^telemetry_port: //p' "$work/sys/etc/daos_server.yml"; }
has_event() { # has_event PATTERN: among the recent events of the status page
	python3 -c 'import json, sys, urllib.request
page = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(sys.argv[1])
print(*(event["text"] for event in json.load(page)["events"]), sep="\n")' "http://127.0.0.1:$(telemetry_port)/status.json" | grep -- "$1"
}
metric() { # metric NAME [PATTERN]: the sum of its samples, or of those whose labels match; 0 if there are none
	dmg telemetry metrics query -p "$(telemetry_port)" -m "$1" |
		awk -v pattern="${2:-}" '/^ +(Counter|Gauge) / && $0 ~ pattern { sum += $NF } END { printf "%.0f\n", sum }'
}
dispensable() { # all engines, first those without which the management service has a majority: one with a replica, and all without
	local i with=() others=()
	for i in "$work"/sys/storage/engine*; do
		if compgen -G "$i/scm/ms*" >/dev/null; then with+=("${i##*engine}"); else others+=("${i##*engine}"); fi
	done
	echo "${with[0]}" "${others[@]}" "${with[@]:1}"
}
ranks_of() { # ENGINE...: as a list for dmg; older releases gave ranks in the order of joining
	dmg -j system query | python3 -c 'import json, sys
rank = {m["fault_domain"]: m["rank"] for m in json.load(sys.stdin)["response"]["members"]}
print(*(rank["/local/rank" + engine] for engine in sys.argv[1:]), sep=",")' "$@"
}
no_rebuilds() { # the pools wait for ranks that are away, however long a test takes
	local pool
	for pool in $(dmg pool list --no-query | awk '$2 == "Ready" { print $1 }'); do
		dmg pool set-prop "$pool" self_heal:exclude >/dev/null
	done
}
without() { # without still|stopped 'ENGINE...' COMMAND...: while these stand still, or are stopped by dmg
	local how=$1 ranks i pids=()
	echo "$(date +%T) $how: engines $2"
	no_rebuilds
	for i in $2; do
		pids+=("$(engine_process "$i")")
	done
	if [ "$how" = still ]; then
		kill -STOP "${pids[@]}"
		"${@:3}"
		kill -CONT "${pids[@]}"
	else
		# shellcheck disable=SC2086
		ranks=$(ranks_of $2)
		dmg system stop --ranks="$ranks"
		for i in "${pids[@]}"; do not test -e "/proc/$i/exe"; done
		"${@:3}"
		dmg system start --ranks="$ranks"
	fi
}
