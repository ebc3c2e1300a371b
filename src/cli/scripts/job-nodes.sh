#!/usr/bin/env bash
# Run a command on every node of the job: job-nodes.sh COMMAND [ARGUMENT...]
# PBS_NODEFILE or SLURM_JOB_NODELIST names the nodes; clush, pdsh or ssh reaches them. Without a job, or if its only node is
# this machine, the command runs here. Exit status 0 if it was 0 everywhere.
set -uo pipefail
die() { echo "ERROR: job-nodes.sh: $1" >&2; exit 1; }
usage() { echo "Usage: job-nodes.sh COMMAND [ARGUMENT...]"; }
case ${1:-} in -h | --help) usage; exit 0 ;; "") usage >&2; exit 1 ;; esac
fanout=64
ssh_options=(-oBatchMode=yes -oConnectTimeout=15)

if [ -n "${PBS_NODEFILE:-}" ]; then
	origin="PBS_NODEFILE ($PBS_NODEFILE)"
	list=$(cat -- "$PBS_NODEFILE" 2>/dev/null) || die "cannot read $origin; unset it outside a job"
elif [[ ${SLURM_JOB_NODELIST:-} = *\[* ]]; then
	origin="SLURM_JOB_NODELIST ($SLURM_JOB_NODELIST)"
	list=$(scontrol show hostnames "$SLURM_JOB_NODELIST" 2>/dev/null) || die "scontrol cannot expand $origin; is it in PATH?"
else
	origin=SLURM_JOB_NODELIST
	list=$(tr , '\n' <<<"${SLURM_JOB_NODELIST:-}")
fi
# The first word of each line counts. A file from an editor may have a byte order mark, carriage returns and comments.
mapfile -t nodes < <(tr '\r' '\n' <<<"${list#$'\xef\xbb\xbf'}" | awk '$1 != "" && $1 !~ /^#/ && !seen[$1]++ { print $1 }')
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
[[ $shell =~ ^(clush|pdsh|ssh)$ ]] || die "DAOS_REMOTE_SHELL is '$shell'; it must be clush, pdsh or ssh"
command -v "$shell" >/dev/null || die "the job has other nodes than this one, but $shell is not in PATH; install clush, pdsh or ssh"

# The client's settings go along, and the job's id, by which the epilogue recognizes the job's dfuse.
words=(env)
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

# The names of a large job do not fit into one argument.
hostfile=$(mktemp) || die "cannot create a temporary file; check TMPDIR"
trap 'rm -f "$hostfile"' EXIT
printf '%s\n' "${nodes[@]}" >"$hostfile"
case $shell in
clush) clush -S -N --nostdin --hostfile "$hostfile" "$command" ;;
pdsh)
	# Unless the site has chosen otherwise, pdsh would use rsh.
	[ -e /etc/pdsh/rcmd_default ] || export PDSH_RCMD_TYPE=${PDSH_RCMD_TYPE:-ssh}
	PDSH_SSH_ARGS_APPEND=${PDSH_SSH_ARGS_APPEND:-${ssh_options[*]}} pdsh -S -N -f $fanout -w "^$hostfile" "$command"
	;;
ssh) by_ssh "$1" ;;
esac </dev/null || exit 1
