#!/usr/bin/env bash
# launch-dfuse.sh for the system of the module daos_perf, whichever module is loaded.
set -uo pipefail
usage() { echo "Usage: launch-dfuse_perf.sh POOL:CONT [POOL:CONT...] [further dfuse options]"; }
case ${1:-} in -h | --help) usage; exit 0 ;; "") usage >&2; exit 1 ;; esac
# A copy of this script in another folder uses the installed programs.
bin=$(dirname "$(realpath "$0")")
[ "$(stat -Lc %u "$bin/dfuse" 2>/dev/null)" = "$(stat -Lc %u "$0")" ] ||
	bin=$(dirname "$(PATH="$PATH:@bindir@" command -v dfuse || echo "@bindir@/dfuse")")

DAOS_AGENT_DRPC_DIR=$("$bin/daos-agent-dir.sh" daos_perf) || exit 1
export DAOS_AGENT_DRPC_DIR
exec "$bin/launch-dfuse.sh" "$@"
