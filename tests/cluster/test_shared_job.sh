# shellcheck shell=bash
# An MPI job of an ordinary user on four client nodes, in a container with wide erasure coding. A node is an agent and a mount.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests shared_job_on_four_nodes

setup() { qs --ranks 20 --no-copy; }

start_client_node() { # start_client_node NUMBER
	local run=$work/agent$1
	mkdir "$run"
	sed -E "s|^runtime_dir:.*|runtime_dir: $run|; /^(log_file|telemetry)/d" "$work/sys/etc/daos_agent.yml" >"$run.yml"
	daos_agent -o "$run.yml" >"$run.log" 2>&1 &
	eventually test -S "$run/daos_agent.sock"
	DAOS_AGENT_DRPC_DIR=$run as_user start-dfuse.sh -m "$home1/node$1" --pool tank --cont job
}

run_ranks() { # run_ranks LIBRARY ARGUMENT...: one on each node
	local n ranks=()
	for n in 1 2 3 4; do
		ranks+=(: -n 1 env -C "$home1/node$n" DAOS_AGENT_DRPC_DIR="$work/agent$n" LD_PRELOAD="$1" "$work/ranks_verify" "${@:2}")
	done
	as_user UCX_TLS=self,sm D_IL_REPORT=1 mpiexec.mpich -launcher fork -hosts 127.0.0.1 "${ranks[@]:1}"
}

shared_job_on_four_nodes() {
	local n api
	need_users
	allow_users tank
	h5pcc.mpich -shlib -O2 -Wall -Werror -o ranks_verify "$helpers/programs/ranks_verify.c"
	as_user daos container create --type=POSIX --chunk-size=2097152 --properties=rd_fac:3,ec_cell_sz:131072,cksum:crc32,srv_cksum:on \
		--file-oclass=EC_16P3GX --dir-oclass=RP_4G1 tank job
	for n in 1 2 3 4; do start_client_node $n; done
	for api in mpi hdf5; do
		run_ranks "" $api plain.$api
		run_ranks "$prefix/lib64/libpil4dfs.so" $api intercepted.$api 2>&1 | tee report
		grep -E '^\[write +\] +[1-9]' report
		grep -E '^\[read +\] +[1-9]' report
	done
	for n in 1 2 3 4; do as_user fusermount3 -u "$home1/node$n"; done
}
