#!/usr/bin/env bash
# Run a command on every node of the job: job-nodes.sh COMMAND [ARGUMENT...]
# DAOS_HOSTFILE or the scheduler names the nodes; clush, pdsh, ssh or srun reaches them. Without a job, or if its only node is
# this machine, the command runs here. Exit status 0 if it was 0 everywhere.
set -uo pipefail
die() { echo "ERROR: job-nodes.sh: $1" >&2; exit 1; }
usage() { echo "Usage: job-nodes.sh COMMAND [ARGUMENT...]"; }
case ${1:-} in -h | --help) usage; exit 0 ;; "") usage >&2; exit 1 ;; esac

# shellcheck source=mount-points.sh
. "$(dirname "$0")/../share/daos/mount-points.sh" || exit 1

# As the task of a Slurm step: run the command, and report its errors and status on marked lines. Slurm kills what a task leaves
# behind, so the task then stays for as long as a dfuse that it has started.
if [ "$1" = --task ]; then
	export DAOS_TASK_MARK=$2
	own_dfuse() {
		local proc
		for proc in $(dfuse_processes); do
			grep -qszxF "DAOS_TASK_MARK=$DAOS_TASK_MARK" "$proc/environ" && echo "${proc#/proc/}" && return
		done
		return 1
	}
	{ "${@:3}" 2>&1 >&3 3>&- | while IFS= read -r line || [ -n "$line" ]; do printf '%s\n' "$2 error $line"; done; } 3>&1 ||
		echo "$2 failed ${SLURMD_NODENAME:-$HOSTNAME}"
	trap '' HUP INT QUIT TERM USR1 USR2 ALRM XCPU PIPE {34..64}
	echo "$2 done $(own_dfuse)"
	exec >/dev/null 2>&1
	cd /
	while pid=$(own_dfuse); do tail --pid="$pid" -s 2 -f /dev/null; done
	exit 0
fi
fanout=64
ssh_options=(-oBatchMode=yes -oConnectTimeout=15)

origin="" list="" components=() # the number of nodes in each component of a Slurm job
for name in DAOS_HOSTFILE PBS_NODEFILE LSB_DJOB_HOSTFILE PE_HOSTFILE; do
	[[ -z $origin && -n ${!name:-} ]] || continue
	origin="$name (${!name})"
	list=$(cat -- "${!name}" 2>/dev/null) || die "cannot read $origin; unset it outside a job"
done
slurm_lists=$(compgen -v SLURM_JOB_NODELIST_HET_GROUP_ | sort -V)
for name in ${slurm_lists:-SLURM_JOB_NODELIST}; do
	[[ ( -z $origin || $origin = SLURM* ) && -n ${!name:-} ]] || continue
	origin="$name (${!name})" more=$(tr , '\n' <<<"${!name}")
	[[ $more != *\[* ]] || more=$(scontrol show hostnames "${!name}" 2>/dev/null) || die "scontrol cannot expand $origin; is it in PATH?"
	list+=$more$'\n' components+=("$(wc -l <<<"$more")")
done
# Grid Engine has no file for a job on one node, and Flux has none at all.
for name in LSB_JOBID FLUX_JOB_ID FLUX_URI COBALT_JOBID OAR_JOB_ID; do
	[[ -n $origin || -z ${!name:-} ]] || die "this job has $name, but no list of nodes; set DAOS_HOSTFILE to a file with one host on each line"
done
[[ -n $origin || ${NHOSTS:-1} = 1 ]] || die "this job has $NHOSTS nodes, but no list of them; set DAOS_HOSTFILE to a file with one host on each line"
# The first word of each line counts. A file from an editor may have a byte order mark, carriage returns and comments.
mapfile -t nodes < <(tr '\r' '\n' <<<"${list#$'\xef\xbb\xbf'}" | awk '$1 != "" && $1 !~ /^#/ && !seen[$1]++ { print $1 }')
[ ${#nodes[@]} -gt 0 ] || [ -z "$origin" ] || die "$origin names no node; unset it to run on this machine alone"
for node in "${nodes[@]}"; do
	[[ $node =~ ^[[:alnum:]_][[:alnum:]_.:@-]*$ ]] || die "'$node' in $origin is not a host name"
done
is_here() { # is_here NODE: by one of this machine's names, or by an address that it has
	local name=${1,,} own=${HOSTNAME,,} address
	case ${name%%.*} in localhost | "${own%%.*}") return 0 ;; esac
	[ "$1" != "${SLURMD_NODENAME:-}" ] || return 0
	own=" $(hostname -I 2>/dev/null) ::1 "
	while read -r address _; do
		[[ $address != 127.* && $own != *" $address "* ]] || return 0
	done < <(getent ahosts "$1" 2>/dev/null)
	return 1
}
if [ ${#nodes[@]} -eq 0 ] || { [ ${#nodes[@]} -eq 1 ] && is_here "${nodes[0]}"; }; then exec "$@"; fi

shell=${DAOS_REMOTE_SHELL:-}
if [ -z "$shell" ]; then
	for shell in clush pdsh ssh; do command -v $shell >/dev/null && break; done
fi
[[ $shell =~ ^(clush|pdsh|ssh|srun)$ ]] || die "DAOS_REMOTE_SHELL is '$shell'; it must be srun, clush, pdsh or ssh"

# The client's settings go along, and the job's id, by which the epilogue recognizes the job's dfuse.
words=(env)
if [[ $origin = SLURM* && -n ${SLURM_CLUSTER_NAME:-} && -n ${SLURM_JOB_ID:-} ]]; then # the nodes cannot see the job's script, but they can ask Slurm
	DAOS_SQUEUE=$(command -v squeue)
	export DAOS_SQUEUE DAOS_JOB_SCRIPT=,$SLURM_CLUSTER_NAME:$SLURM_JOB_ID
	words+=("SLURM_CLUSTER_NAME=$SLURM_CLUSTER_NAME" ${SLURM_CONF:+"SLURM_CONF=$SLURM_CONF"})
else
	unset DAOS_JOB_SCRIPT
fi
DAOS_JOB_TASK=$(job_task)
[ -z "$DAOS_JOB_TASK" ] || export DAOS_JOB_TASK
for name in $(compgen -e); do
	case $name in DAOS_* | DFS_* | D_* | DD_* | CRT_* | PBS_JOBID | SLURM_JOB_ID) words+=("$name=${!name}") ;; esac
done
# Quote for any POSIX shell. pdsh would replace %h, %n and %u, so the remote shell produces each percent sign.
quote="'\\''" percent="'\"\$(printf '\\045')\"'" command=""
for word in "${words[@]}" "$@"; do
	word=${word//\'/"$quote"}
	command+="${command:+ }'${word//%/"$percent"}'"
done

by_ssh() {
	local node waited=0 rc=0
	local -a pids=()
	for node in "${nodes[@]}"; do
		if [ ${#pids[@]} -ge $((waited + fanout)) ]; then
			wait "${pids[waited++]}" || rc=1
		fi
		# shellcheck disable=SC2029 # the command is quoted for the remote shell
		ssh "${ssh_options[@]}" "$node" "$command" || { echo "ERROR: ${1##*/}: failed on $node" >&2; exit 1; } &
		pids+=($!)
	done
	while [ $waited -lt ${#pids[@]} ]; do wait "${pids[waited++]}" || rc=1; done
	return $rc
}

# srun kills its step when it gets the SIGTERM of the job's time limit, and its child does so when srun dies. A step that holds
# mounts therefore goes on without the two, until the mounts or the job end.
srun_leave() {
	local child
	[[ $(readlink "/proc/$1/exe") = */srun ]] || return 0
	for child in $(cat "/proc/$1"/task/*/children 2>/dev/null || pgrep -P "$1") "$1"; do kill -KILL "$child"; done
}

[ ${#components[@]} -gt 1 ] || components=("${#nodes[@]}")
# With a VNI of its own, a step could not reach the servers on Slingshot. Other networks ignore that option.
step_for() { # step_for COMPONENT: sets `step` to the srun with one task on each of its nodes
	step=(env -u LD_PRELOAD -u SLURM_LABELIO srun --job-name=daos --nodes="${components[$1]}" --ntasks="${components[$1]}"
		--ntasks-per-node=1 --overlap --whole --cpu-bind=none --mpi=none --network=no_vni --kill-on-bad-exit=0 --wait=0 --export=ALL --chdir=/)
	[ ${#components[@]} = 1 ] || step+=(--het-group="$1")
}

by_srun() { # by_srun COMPONENT COMMAND...
	local mark=daos-$$-$RANDOM$RANDOM line pid mounts="" left=${components[$1]} rc=0
	step_for "$1"
	shift
	exec 3< <(exec "${step[@]}" "$(realpath "$0")" --task "$mark" "$@" 2>"$scratch")
	pid=$!
	while [ "$left" -gt 0 ] && IFS= read -r -u 3 line; do
		printf %s "${line%%"$mark "*}"
		case $line in
		*"$mark error "*) printf '%s\n' "${line#*"$mark error "}" >&2 ;;
		*"$mark failed "*) echo "ERROR: ${1##*/}: failed on ${line##* }" >&2; rc=1 ;;
		*"$mark done "*) left=$((left - 1)) mounts+=${line##* } ;;
		*) echo ;;
		esac
	done
	if [ "$left" = 0 ] && [ -n "$mounts" ]; then srun_leave $pid; else wait $pid || rc=1; fi
	cat "$scratch" >&2
	return $rc
}

run() {
	# The names of a large job do not fit into one argument.
	printf '%s\n' "${nodes[@]}" >"$scratch"
	case $shell in
	clush) clush -S -N --nostdin --hostfile "$scratch" "$command" ;;
	pdsh)
		# Unless the site has chosen otherwise, pdsh would use rsh.
		[ -e /etc/pdsh/rcmd_default ] || export PDSH_RCMD_TYPE=${PDSH_RCMD_TYPE:-ssh}
		PDSH_SSH_ARGS_APPEND=${PDSH_SSH_ARGS_APPEND:-${ssh_options[*]}} pdsh -S -N -f $fanout -w "^$scratch" "$command"
		;;
	ssh) by_ssh "$1" ;;
	srun)
		local component rc=0
		for component in "${!components[@]}"; do by_srun "$component" "$@" || rc=1; done
		return $rc
		;;
	esac </dev/null
}

login_works() {
	local command=true nodes=("${nodes[-1]}")
	run true >/dev/null 2>&1
}

scratch=$(mktemp) || die "cannot create a temporary file; check TMPDIR"
trap 'rm -f "$scratch"' EXIT
if [ -z "${DAOS_REMOTE_SHELL:-}" ] && [ -n "${SLURM_JOB_ID:-}" ] && command -v srun >/dev/null && ! login_works; then shell=srun; fi
[ "$shell" != srun ] || [ -n "${SLURM_JOB_ID:-}" ] || die "DAOS_REMOTE_SHELL is srun, but this is no job of Slurm"
command -v "$shell" >/dev/null || die "the job has other nodes than this one, but $shell is not in PATH; install clush, pdsh or ssh"
# Without PrologFlags=Alloc, Slurm runs a node's prologue, which starts the agent, only for the job's first step there.
# If this step fails, the command itself says what is missing.
if [ "$shell" != srun ] && [ -n "${SLURM_JOB_ID:-}" ] && command -v srun >/dev/null; then
	for component in "${!components[@]}"; do
		step_for "$component"
		"${step[@]}" --immediate=60 true </dev/null >/dev/null 2>&1
	done
fi
run "$@" || exit 1
