#!/usr/bin/env bash
# The scheduler runs this on each node before a job. It records the job, starts the agents that are not running,
# and creates /tmp/POOL for the pools of the job's user.
set -uo pipefail
usage() { echo "Usage: daos-prologue.sh [--system daos|daos_perf|FILE]... [--state-dir DIR] [JOB_ID USER]"; }
PATH=${PATH:-}:/usr/bin:/bin
# A copy of this script in another folder uses the installed programs.
bin=$(dirname "$(realpath "$0")")
[ "$(stat -Lc %u "$bin/dfuse" 2>/dev/null)" = "$(stat -Lc %u "$0")" ] ||
	bin=$(dirname "$(PATH="$PATH:@bindir@" command -v dfuse || echo "@bindir@/dfuse")")
# shellcheck source=job-hooks.sh
. "$bin/../share/daos/job-hooks.sh" || exit 1
hook_begin "$@"

# Does a process listen on the socket $1? An agent that was killed leaves the file behind.
is_served() {
	local flags path
	while read -r _ _ _ flags _ _ _ path; do
		[ "$flags" = 00010000 ] && [ "$path" -ef "$1" ] && return
	done < <(grep -F /daos_agent.sock /proc/net/unix)
	return 1
}

start_agent() {
	local config dir pid deadline=$((SECONDS + 20))
	config=$("$bin/daos-agent-dir.sh" --config "$1") && config=$(realpath -- "$config") &&
		dir=$("$bin/daos-agent-dir.sh" "$config") || return 1
	agent_dirs+=("$dir")
	is_served "$dir/daos_agent.sock" && return
	local output=$state/${config##*/}.out
	setsid env -C / "$bin/daos_agent" --config-path="$config" --runtime_dir="$dir" >"$output" 2>&1 </dev/null 9>&- &
	pid=$!
	start_time $pid >"$state/agents/$pid"
	until is_served "$dir/daos_agent.sock"; do
		if ! start_time $pid >/dev/null; then
			complain "the agent of $config did not start: $(tail -n 1 "$output")"
			return 1
		elif [ $SECONDS -ge $deadline ]; then
			complain "the agent of $config has no socket in $dir after 20 s; see $output"
			return 1
		fi
		sleep 0.02
	done
}

# Whoever owns /tmp/POOL can replace the mount points of other users, so root creates it, or takes over a shared one.
# The job starts even if the servers do not answer.
own_pool_dirs() {
	local pool
	while read -r pool _; do
		[[ $pool =~ ^[[:alnum:]_][[:alnum:]_.:-]*$ ]] || continue
		mkdir -m 1777 -- "/tmp/$pool" 2>/dev/null || [ "$(stat -c %u -- "/tmp/$pool")" = 0 ] ||
			(cd -P -- "/tmp/$pool" 2>/dev/null && [ "$PWD" = "$(realpath /tmp)/$pool" ] && [ "$(stat -c %a .)" = 1777 ] && chown 0:0 .) ||
			echo "$name: warning: /tmp/$pool belongs to a user who has not shared it; remove it" >&2
	done < <(DAOS_AGENT_DRPC_DIR=$1 as_user timeout -s KILL 5 "$bin/daos" pool list --no-query 2>/dev/null </dev/null | tail -n +3)
}

agent_dirs=()
mkdir -p "$state/agents" "$record/running" || die "cannot write in $state"
[ -e "$record/mounts" ] || user_mounts >"$record/mounts"
{ echo "$job" >>"$record/jobs" && : >"$record/running/$job"; } || die "cannot write in $state"
for system in "${systems[@]:-daos}"; do
	start_agent "$system" && continue
	# A scheduler may skip the epilogue of a job whose prologue failed.
	exec 9>&-
	"$bin/daos-epilogue.sh" --state-dir "$state" "$job" "$user"
	exit 1
done
exec 9>&-
[ "$EUID" != 0 ] || for dir in "${agent_dirs[@]}"; do own_pool_dirs "$dir"; done
