#!/usr/bin/env bash
# A batch job on DAOS: create a container, mount it on the job's nodes, run an MPI program under the
# interception library, verify what it wrote, and unmount. It also runs without a scheduler, on one machine.
#
#   job.sh [POOL [CONT]]      default: $DAOS_POOL or tank, and $DAOS_CONT or job-USER
#
# NRANKS is the number of MPI ranks (4). With D_IL_REPORT=1 each rank reports the calls that the library intercepted.
#PBS -l select=1
#PBS -l walltime=00:10:00
#SBATCH --nodes=1
#SBATCH --time=00:10:00
set -eo pipefail
case ${1:-} in -h | --help) sed -n '2,7s/^# \{0,1\}//p' "$0"; exit 0 ;; esac
die() { echo "ERROR: job.sh: $1" >&2; exit 1; }

DAOS_POOL=${1:-${DAOS_POOL:-tank}}
DAOS_CONT=${2:-${DAOS_CONT:-job-$(id -nu)}}
NRANKS=${NRANKS:-4}
[[ $NRANKS =~ ^[1-9][0-9]*$ ]] || die "NRANKS must be a positive number, not '$NRANKS'"
records=262144 # for each rank: 4 MiB

# Load the module. In your own script, name the directory: module use PREFIX/share/modulefiles
for init in /usr/share/{modules,Modules,lmod/lmod}/init/bash; do
	# shellcheck source=/dev/null
	command -v module >/dev/null || [ ! -e "$init" ] || . "$init"
done
command -v module >/dev/null || die "install the package environment-modules"
here=$(dirname "$(realpath "$0")")
for dir in "$here/../../modulefiles" "$here/../out/share/modulefiles"; do # installed, or in the source tree
	[ ! -d "$dir/daos" ] || module use "$(realpath "$dir")"
done
module load daos || die "cannot load the module daos; first run: module use PREFIX/share/modulefiles"

# Debian gives MPICH's programs a suffix. EL and SLES give them a directory of their own.
mpicc=mpicc.mpich mpiexec=mpiexec.mpich
if ! command -v $mpicc >/dev/null; then
	found=$(PATH=$PATH:/usr/lib64/mpich/bin:/usr/lib64/mpi/gcc/mpich/bin command -v mpichversion) ||
		die "install MPICH: the packages mpich and libmpich-dev, or mpich-devel"
	mpich=${found%/bin/*}
	mpicc=$mpich/bin/mpicc mpiexec=$mpich/bin/mpiexec
	export LD_LIBRARY_PATH=${LD_LIBRARY_PATH:+$LD_LIBRARY_PATH:}$mpich/lib64:$mpich/lib
fi

# The container gets the pool's default redundancy.
if daos container query "$DAOS_POOL" "$DAOS_CONT" >/dev/null 2>&1; then
	echo "Using container $DAOS_CONT in pool $DAOS_POOL"
else
	daos container create --type=POSIX "$DAOS_POOL" "$DAOS_CONT"
fi

# Write-behind speeds up the programs that write through the mount.
launch-dfuse.sh "$DAOS_POOL:$DAOS_CONT" --enable-wb-cache --hard
trap 'clean-dfuse.sh "$DAOS_POOL:$DAOS_CONT" || exit 1' EXIT
trap 'exit 1' INT TERM
run=$(mktemp -d "/tmp/$DAOS_POOL/$DAOS_CONT/run.XXXXXX")

# The program is stored in the container, where every node sees it.
"$mpicc" -O2 -o "$run/posix_io" "$DAOS_PREFIX/share/daos/examples/posix_io.c"

# --env preloads the library into the ranks only.
echo "Running $NRANKS ranks in $run"
"$mpiexec" -np "$NRANKS" --env LD_PRELOAD="$DAOS_PRELOAD" "$run/posix_io" "$run" $records

# Read the files again, through the mount. Together they hold consecutive numbers.
for ((rank = 0; rank < NRANKS; rank++)); do
	seq -f %015.0f $((rank * records)) $(((rank + 1) * records - 1)) | cmp - "$run/rank.$rank" ||
		die "$run/rank.$rank does not hold what rank $rank wrote"
done
echo "Verified $NRANKS files; they stay in ${run##*/} of container $DAOS_CONT"
