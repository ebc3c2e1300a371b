# shellcheck shell=bash disable=SC2154
# Servers that are built with AddressSanitizer, while jobs run and the monitoring reads everything.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests watched_jobs_harm_no_server

asan=$root/build/asan # check.sh uses it too, with the same options
export ASAN_OPTIONS=detect_stack_use_after_return=0:detect_leaks=0:quarantine_size_mb=32:log_path=$work/sanitizer
export UBSAN_OPTIONS=log_path=$work/sanitizer

setup() {
	[ -f "$asan/build.ninja" ] || CC=gcc meson setup "$asan" "$root" --prefix="$root/out" \
		-Dbuildtype=debugoptimized -Doptimization=1 -Dc_args=-g1 -Db_sanitize=address,undefined -Db_lundef=false
	nice "$root/tools/build.py" "$asan" src/server/engine/daos_engine src/server/control/daos_server
	cp -a "$prefix" "$work/out"
	cp "$asan/src/server/engine/daos_engine" "$asan/src/server/control/daos_server" "$work/out/bin"
	DAOS_TEST_PREFIX=$work/out LD_LIBRARY_PATH=$work/out/lib64 qs --ranks 4 --size 2GiB --no-copy
}

page() { # page PATH
	python3 -c 'import sys, urllib.request as r; print(r.build_opener(r.ProxyHandler({})).open(sys.argv[1]).read().decode())' \
		"http://127.0.0.1:$(telemetry_port)$1"
}

watch_all() {
	local by
	says daos_engine_up page /metrics
	for by in job user container node; do dmg system top --by $by; done
	page / >/dev/null
	page /status.json | jq -e '.ranks | length == 4'
	{ daos health check || true; } | grep .
	dmg system query --verbose
}

# The copy names its job to every rank. The mount is older than the job, so some ranks know the library's requests only by a number.
run_job() { # run_job NUMBER
	export SLURM_JOB_ID=$((4700 + $1))
	daos filesystem copy --src "$work/input" --dst "daos://tank/home/input$1"
	LD_PRELOAD=$prefix/lib64/libpil4dfs.so dd if=/dev/zero of="$mnt/output$1" bs=1M count=1 status=none
	flock "$mnt/lock" cp "$mnt/output$1" "$mnt/result$1"
	diff -r "$work/input" "$mnt/input$1"
}

watched_jobs_harm_no_server() {
	local n job running
	running=$(engines)
	grep -q libasan "/proc/$(engine_process 0)/maps"
	trap 'cat "$work"/sanitizer.* 2>/dev/null || true' EXIT
	mkdir input
	for n in 1 2 3 4; do head -c 1M /dev/urandom >input/$n; done
	for n in $(seq 8); do
		run_job "$n" &
		job=$!
		watch_all
		wait "$job"
		watch_all
		not compgen -G "$work/sanitizer.*"
	done
	[ "$(engines)" = "$running" ]
}
