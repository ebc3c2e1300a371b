#!/usr/bin/env bash
# Print the directory of the agent's socket for a module: the value that DAOS_AGENT_DRPC_DIR should have.
# The module files, launch-dfuse_perf.sh and the prologue all ask here, so the site states it once, in the agent's configuration.
set -uo pipefail
die() { echo "ERROR: daos-agent-dir.sh: $1" >&2; exit 1; }
usage() { echo "Usage: daos-agent-dir.sh [--config] [daos | daos_perf | FILE]"; }
# A copy of this script in another folder uses the installed programs.
bin=$(dirname "$(realpath "$0")")
[ "$(stat -Lc %u "$bin/dfuse" 2>/dev/null)" = "$(stat -Lc %u "$0")" ] ||
	bin=$(dirname "$(PATH="$PATH:@bindir@" command -v dfuse || echo "@bindir@/dfuse")")

print=directory
case ${1:-} in -h | --help) usage; exit 0 ;; --config) print=config; shift ;; esac
[ $# -le 1 ] || { usage >&2; exit 1; }

find_config() {
	local file
	for file in "${bin%/*}/etc/daos/$1" "/etc/daos/$1"; do
		[ -e "$file" ] && config=$file && return
	done
}
config=""
case ${1:-daos} in
daos) ;;
daos_perf) find_config daos_agent_perf.yml ;;
*) config=$1 ;;
esac
if [ -z "$config" ]; then # a site with one system serves both modules from it
	[ $print = directory ] && [ -n "${DAOS_AGENT_DRPC_DIR:-}" ] && exec printf '%s\n' "$DAOS_AGENT_DRPC_DIR"
	find_config daos_agent.yml
fi
if [ -n "$config" ] && ! { [ -f "$config" ] && [ -r "$config" ]; }; then
	die "cannot read the agent's configuration $config"
fi

if [ $print = config ]; then
	[ -n "$config" ] || die "neither ${bin%/*}/etc/daos nor /etc/daos has a daos_agent.yml; see daos_agent(8)"
	exec printf '%s\n' "$config"
fi
dir=$(tr '\r' '\n' <"${config:-/dev/null}" | LC_ALL=C sed -nE 's/^\xef\xbb\xbf//; s/[[:space:]]+$//; /^runtime_dir *:/ {
	s/^[^:]*:[[:space:]]*//; t value; :value
	s/^"([^"]*)".*/\1/p; t
	/^'\''/ { s/^'\''(([^'\'']|'\'\'')*)'\''.*/\1/; s/'\'\''/'\''/g; p; b; }
	s/(^|[[:space:]]+)#.*//; p
}')
printf '%s\n' "${dir:-/var/run/daos_agent}"
