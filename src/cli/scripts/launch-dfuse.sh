#!/usr/bin/env bash
# Mount each POOL:CONT at /tmp/POOL/CONT, on every node of the job (see job-nodes.sh). Further options go to dfuse.
set -uo pipefail

# Options for every mount. In your own copy of this script, write for example (-o multi-user --write-behind=all).
dfuse_options=()

die() { echo "ERROR: ${0##*/}: $1" >&2; exit 1; }
usage() { echo "Usage: ${0##*/} POOL:CONT [POOL:CONT...] [further dfuse options]"; }
# A copy of this script in another folder uses the installed programs.
bin=$(dirname "$(realpath "$0")")
[ "$(stat -Lc %u "$bin/dfuse" 2>/dev/null)" = "$(stat -Lc %u "$0")" ] ||
	bin=$(dirname "$(PATH="$PATH:@bindir@" command -v dfuse || echo "@bindir@/dfuse")")

containers=() previous=""
for arg in "$@"; do
	case $arg in
	-h | --help) usage; exit 0 ;;
	--) ;;
	-m* | --mountpoint* | --pool* | --cont* | --path* | -f | --foreground)
		die "option $arg cannot be used here; start-dfuse.sh takes it" ;;
	-*) dfuse_options+=("$arg") ;;
	*)
		[[ ! $arg =~ ^daos://([^/]+)/([^/]+)/?$ ]] || arg=${BASH_REMATCH[1]}:${BASH_REMATCH[2]}
		if [[ $arg != *:* && $previous = -* && $previous != *=* ]]; then
			dfuse_options+=("$arg") # the value of the previous option
		elif [[ $arg =~ ^[^:/]+:[^:/]+$ && ! :$arg: =~ :\.\.?: ]]; then
			containers+=("$arg")
		else
			die "'$arg' is not of the form POOL:CONT"
		fi
		;;
	esac
	previous=$arg
done
[ ${#containers[@]} -gt 0 ] || { usage >&2; exit 1; }

# The job's script is the topmost of our ancestors that are in the job. When it has died, the job no longer needs its mounts.
# shellcheck source=mount-points.sh
. "$bin/../share/daos/mount-points.sh" || exit 1
proc=/proc/$PPID mark=""
for name in SLURM_JOB_ID PBS_JOBID LSB_JOBID JOB_ID FLUX_JOB_ID; do
	while [ -n "${!name:-}" ] && [ "$(variable_of "$proc" $name)" = "${!name}" ]; do
		started "$proc"
		proc=/proc/$(sed -n 's/^PPid:\s*//p' "$proc/status")
	done
done
export DAOS_JOB_SCRIPT=$mark,${SLURM_CLUSTER_NAME:+${SLURM_JOB_ID:+$SLURM_CLUSTER_NAME:$SLURM_JOB_ID}}

rc=0
for pc in "${containers[@]}"; do
	pool=${pc%%:*} cont=${pc#*:}
	"$bin/job-nodes.sh" "$bin/start-dfuse.sh" --shared-dir -m "/tmp/$pool/$cont" --pool "$pool" --cont "$cont" \
		--job "${dfuse_options[@]}" || rc=1
done
exit $rc
