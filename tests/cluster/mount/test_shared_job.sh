# shellcheck shell=bash
# An MPI job of an ordinary user on four client nodes, in a container with wide erasure coding. A node is an agent and a mount.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests shared_job_on_four_nodes shared_job_with_records shared_job_is_watched

setup() { qs --ranks 20 --no-copy; }

start_client_node() { # start_client_node NUMBER CONTAINER
	local run=$work/agent$1
	rm -rf "$run"
	mkdir "$run"
	sed -E "s|^runtime_dir:.*|runtime_dir: $run|; /^(log_file|telemetry)/d" "$work/sys/etc/daos_agent.yml" >"$run.yml"
	daos_agent -o "$run.yml" >"$run.log" 2>&1 &
	eventually test -S "$run/daos_agent.sock"
	DAOS_AGENT_DRPC_DIR=$run as_user start-dfuse.sh -m "$home1/node$1" --pool tank --cont "$2"
}

start_job() { # start_job CONTAINER
	local n
	need_users
	allow_users tank
	as_user daos container create --type=POSIX --chunk-size=2097152 --properties=rd_fac:3,ec_cell_sz:131072,cksum:crc32,srv_cksum:on \
		--file-oclass=EC_16P3GX --dir-oclass=RP_4G1 tank "$1"
	for n in 1 2 3 4; do start_client_node $n "$1"; done
}
end_job() {
	local n
	for n in 1 2 3 4; do as_user fusermount3 -u "$home1/node$n"; done
}

run_ranks() { # run_ranks RANKS-PER-NODE LIBRARY PROGRAM ARGUMENT...
	local n ranks=()
	for n in 1 2 3 4; do
		ranks+=(: -n "$1" env -C "$home1/node$n" DAOS_AGENT_DRPC_DIR="$work/agent$n" LD_PRELOAD="$2" "$work/$3" "${@:4}")
	done
	as_user UCX_TLS=self,sm D_IL_REPORT=1 mpiexec.mpich -launcher fork -hosts 127.0.0.1 "${ranks[@]:1}"
}
run_intercepted() { # run_intercepted RANKS-PER-NODE PROGRAM ARGUMENT...
	run_ranks "$1" "$prefix/lib64/libpil4dfs.so" "${@:2}" 2>&1 | tee report
	grep -E '^\[write +\] +[1-9]' report
	grep -E '^\[read +\] +[1-9]' report
}

shared_job_on_four_nodes() {
	local api
	start_job job
	h5pcc.mpich -shlib -O2 -Wall -Werror -o ranks_verify "$helpers/mount/programs/ranks_verify.c"
	for api in mpi hdf5; do
		run_ranks 1 "" ranks_verify $api plain.$api
		run_intercepted 1 ranks_verify $api intercepted.$api
	done
	end_job
}

shared_job_with_records() { # three ranks on each node; a mount without a cache then shows what is stored
	local run api bytes row_nr file
	start_job records
	as_user start-dfuse.sh -m "$home1/uncached" --pool tank --cont records --disable-caching
	mpicc.mpich -O2 -Wall -Werror -o ranks_records "$helpers/mount/programs/ranks_records.c"
	for run in "posix 100 100" "posix 47008 10" "mpi 100 100" "mpi 47008 10" "collective 100 32" "collective 47008 5"; do
		read -r api bytes row_nr <<<"$run"
		echo "after $SECONDS s: $run"
		run_ranks 3 "" ranks_records "$api" "plain.$api.$bytes" "$bytes" "$row_nr"
		run_intercepted 3 ranks_records "$api" "intercepted.$api.$bytes" "$bytes" "$row_nr"
		for file in "$home1"/uncached/{plain,intercepted}."$api.$bytes"; do
			as_user UCX_TLS=self,sm "$work/ranks_records" verify "$file" $((12 * bytes)) "$row_nr"
		done
	done
	as_user fusermount3 -u "$home1/uncached"
	end_job
}

shared_job_is_watched() { # a login node reads the files that the job rewrites and empties
	local library dir watcher
	start_job watched
	as_user start-dfuse.sh -m "$home1/login" --pool tank --cont watched
	mpicc.mpich -O2 -Wall -Werror -o ranks_records "$helpers/mount/programs/ranks_records.c"
	# shellcheck disable=SC2016
	printf '#!/bin/sh\n/usr/bin/python3 %s job "$1" && exec %s mpi "$1/result" 47008 5\n' \
		"$helpers/mount/programs/watched.py" "$work/ranks_records" >watched_job
	chmod 755 watched_job
	for library in "" "$prefix/lib64/libpil4dfs.so"; do
		dir=$home1/login/run${library:+.intercepted}
		as_user mkdir "$dir"
		as_user touch "$dir"/{status,table,log}
		as_user /usr/bin/python3 "$helpers/mount/programs/watched.py" watch "$dir" &
		watcher=$!
		eventually as_user test -e "$dir/watching"
		run_ranks 1 "$library" watched_job "${dir##*/}"
		as_user touch "$dir/ended"
		wait $watcher
		as_user UCX_TLS=self,sm "$work/ranks_records" verify "$dir/result" $((4 * 47008)) 5
	done
	as_user fusermount3 -u "$home1/login"
	end_job
}
