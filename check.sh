#!/usr/bin/env bash
# Install, build and test. The last line printed is "N passed, N failed, N skipped"; exit status 1 if any failed.
#
#   ./check.sh                 a sample of every kind of test, as CI runs it
#   ./check.sh --quick         the style checks and the unit tests (a minute or two on a warm build)
#   ./check.sh --quick AREA    the tests of one area, such as store, client, sim, or mount
#   ./check.sh --full          every test, also TSan, the static analyzer, fuzzing, mutants, a virtual machine and aarch64
#   ./check.sh --long          every test with long soaks, all mutants and 20,000 seeds of the simulator (hours)
#   ./check.sh --only PART     one part of the tier: style, lint, gcc, clang, asan, tsan, fuzz, mutants, system, vm, arm, released, storms
#
# docs/testing.md says what each tier runs.
set -uo pipefail
cd "$(dirname "$0")" || exit 1
export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=safe.directory GIT_CONFIG_VALUE_0=$PWD # a clone may belong to another user

refuse() { echo "check.sh: $*" >&2; exit 2; }
tier=default only="" area=""
while [ $# -gt 0 ]; do
	case $1 in
	--quick | --full | --long)
		[ "$tier" = default ] || refuse "--$tier and $1 cannot be combined"
		tier=${1#--}
		if [ "$tier" = quick ] && [[ ${2:--} != -* ]]; then area=$2; shift; fi
		;;
	--only) [ $# -ge 2 ] || refuse "--only needs a name"; only=$2; shift ;;
	-h | --help) exec sed -n '2,11s/^# \{0,1\}//p' "${0##*/}" ;;
	*) refuse "unknown option '$1' (--help shows them)" ;;
	esac
	shift
done
[[ $only =~ ^(|style|lint|gcc|clang|asan|tsan|fuzz|mutants|system|vm|arm|released|storms)$ ]] || refuse "no part is called '$only' (--help shows them)"
[ -z "$only" ] || [ -z "$area" ] || refuse "an area and --only cannot be combined"
long=0 full=0
[ "$tier" != long ] || long=1 full=1
[ "$tier" != full ] || full=1
export DAOS_TEST_LONG=$long
unset DAOS_TEST_BRIEF
# Clones share one cache, and a miss does not run the preprocessor twice.
export PATH=/usr/lib/ccache:$PATH CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
durations=() # "SECONDS NAME" of every test
passed=0 failed=0 skipped=0
declare -A digests # of the simulator's fixed scenarios and single storms, by build that ran them
jobs=$(nproc)
# Page faults would take a third of the time: huge pages, and what is freed stays in the process.
searching=glibc.malloc.hugetlb=1:glibc.malloc.mmap_threshold=0x2000000:glibc.malloc.trim_threshold=0x40000000
start=$SECONDS

say() { printf '[%4ds] %s\n' $((SECONDS - start)) "$*"; }
count() { # count STATUS NAME
	case $1 in
	ok) passed=$((passed + 1)) ;;
	skip) skipped=$((skipped + 1)); say "SKIPPED $2" ;;
	*) failed=$((failed + 1)); say "FAILED  $2" ;;
	esac
}
step() { # step NAME COMMAND...: one check that passes or fails as a whole
	local name=$1 log=build/${1//[^a-z0-9]/-}.log begin=$SECONDS status; shift
	"$@" >"$log" 2>&1
	status=$?
	[ $status -eq 0 ] || { tail -n 40 "$log" && say "the whole log: $log"; }
	case $status in
	0) count ok "$name" ;;
	77) count skip "$name" ;;
	*) count fail "$name" ;;
	esac
	durations+=("$((SECONDS - begin)) $name")
}

# The builds by name: folder, compiler, options. -g1: lines for backtraces are enough, and it compiles in half the time.
declare -A builds=(
	[gcc]="build/quick gcc --buildtype=release" # as quickstart.sh has it: built once
	[clang]="build/clang clang -Dbuildtype=debugoptimized"
	[asan]="build/asan gcc -Dbuildtype=debugoptimized -Doptimization=1 -Dc_args=-g1 -Db_sanitize=address,undefined -Db_lundef=false"
	[tsan]="build/tsan clang -Dbuildtype=debugoptimized -Doptimization=1 -Dc_args=-g1 -Db_sanitize=thread -Db_lundef=false"
	[fuzz]="build/fuzz clang -Dbuildtype=plain -Doptimization=$long -Dfuzz=true -Db_lundef=false" # short runs are mostly building
)
# For the default tier's short runs the compiler takes most of the time, and this halves it. The build "gcc" checks the warnings.
[ $full = 1 ] || builds[asan]="build/asan-sample gcc -Dbuildtype=custom -Ddebug=false -Doptimization=g -Dwarning_level=0 -Dwerror=false \
	-Dc_args=-fno-sanitize-recover=all -Db_sanitize=address,undefined -Db_lundef=false"
declare -A built # the exit status of each build command that was tried

compile() { # compile NAME COMMAND...: ninja or meson, in the build's folder, after everybody else who wants a processor
	local dir compiler options
	read -r dir compiler options <<<"${builds[$1]}"
	# shellcheck disable=SC2086
	{ { [ -f "$dir/build.ninja" ] || CC=$compiler meson setup "$dir" --prefix="$PWD/out" $options; } &&
		GLIBC_TUNABLES=$searching nice -n 19 "${@:2}" -C "$dir"; } >"build/$1.log" 2>&1
}

build() { # build NAME COMMAND...: the same once, and counted
	local name=$1 log=build/$1.log command=$*
	[ -z "${built[$command]:-}" ] || return "${built[$command]}"
	say "$name: building"
	compile "$@"
	built[$command]=$?
	if [ "${built[$command]}" -eq 0 ]; then
		count ok "$name: build"
	else
		grep -E 'error|FAILED|ERROR' "$log" | head -n 20
		say "the whole log: $log"
		count fail "$name: build"
	fi
	return "${built[$command]}"
}

run_tests() { # run_tests BUILD [OPTION-OF-MESON-TEST...]
	local name=$1 dir=${builds[$1]%% *} log=build/$1.log before=$failed rc result seconds test
	say "$name: testing ${*:2}"
	rm -f "$dir"/meson-logs/testlog.*
	[ -v "digests[$name]" ] || : >"$log.tests" # the log has every run of this build
	digests[$name]+=""
	local -x DAOS_TEST_BRIEF=1 # shorter searches
	case $name,$full in gcc,1 | tsan,*) unset DAOS_TEST_BRIEF ;; esac
	# one more than there are processors: some tests wait most of the time
	GLIBC_TUNABLES=$searching nice -n "${niceness:-0}" meson test -C "$dir" --no-rebuild --num-processes $((jobs + 1)) --timeout-multiplier 10 --print-errorlogs "${@:2}" >>"$log.tests" 2>&1
	rc=$?
	local json=$dir/meson-logs/testlog.json
	[ -s "$json" ] || { tail -n 20 "$log.tests"; count fail "$name: no tests ran"; return; }
	while read -r result seconds test; do
		durations+=("$seconds $name: $test")
		case $result in
		OK | EXPECTEDFAIL) count ok "$name: $test" ;;
		SKIP) count skip "$name: $test" ;;
		*) count fail "$name: $test ($result)" ;;
		esac
	done < <(python3 -c '
import json, sys
for line in open(sys.argv[1]):
    r = json.loads(line)
    print(r["result"], round(r["duration"]), r["name"].replace(" ", ""))
' "$json")
	[ $rc -eq 0 ] || [ "$failed" -gt "$before" ] || count fail "$name: meson test broke off"
	[ $full = 0 ] || grep -hE '^(crash states|verified states|fuzz runs|model steps|sim seed|sim:|planted)' "$dir/meson-logs/testlog.txt" 2>/dev/null | grep -v 'seeds done' | sort -u | head -n 60
	digests[$name]+=$(grep -h '^sim: \(fixed scenario.*\)\?digest' "$dir/meson-logs/testlog.txt" | sort -u)
	[ $full = 0 ] || grep -h '^sim: .*seeds from' "$dir/meson-logs/testlog.txt" | sort -u
	# the same counted together
	awk '/^(crash states|verified states|fuzz runs|model steps): [0-9]/ { n[$1 " " $2] += $3 }
		/^sim: [0-9]+ seeds,/ { n["random runs of the simulator:"] += $2 } END { for (k in n) print k, n[k], "in all" }' \
		"$dir/meson-logs/testlog.txt" 2>/dev/null
}

results() { # results PART COMMAND...: counts the lines "ok|fail|skip NAME" that it prints, shows others; one that breaks off has failed
	local result test nr=0 before=$failed
	while read -r result test; do
		case $result in
		ok | fail | skip) count "$result" "$1: $test"; nr=$((nr + 1)) ;;&
		ok | fail) [[ ! $test =~ ^(.*)\ \(([0-9]+)\ s\)$ ]] || durations+=("${BASH_REMATCH[2]} $1: ${BASH_REMATCH[1]}") ;;
		skip) ;;
		*) echo "$result $test" ;;
		esac
	done < <("${@:2}")
	if ! wait $! && [ "$failed" -eq "$before" ]; then count fail "$1: broke off"; fi
	[ $nr -gt 0 ] || count fail "$1: no tests ran"
}

same_run() { # same_run BUILD BUILD: one seed gives one run, whatever compiled it
	printf '%s\n' "$1:" "${digests[$1]}" "$2:" "${digests[$2]}"
	[ -n "${digests[$1]}" ] && [ "${digests[$1]}" = "${digests[$2]}" ]
}

# Suites of meson. The searches run on virtual time, so they can have a low priority beside a real system.
searches=(--suite sim --suite crash)
units=(--no-suite sim --no-suite crash)
in_tier=(--no-suite full)
[ $full = 0 ] || in_tier=()
system_tier=()
[ $full = 0 ] || system_tier=("--$tier")

# Other releases of clang-format and of the linters give other results.
on_debian_12() { grep -qsx VERSION_CODENAME=bookworm /etc/os-release; }
part_style() {
	on_debian_12 || { count skip "style: runs on Debian 12 only"; return; }
	say "style: layers, format"
	step "style: layers" python3 tools/check-layers.py
	step "style: format" tools/check-format.sh
	step "style: the mutants fit the source" tests/mutants/run.py --all --check
	step "style: the manual and its links" tools/manual/build.py
}
part_lint() {
	on_debian_12 || { count skip "lint: runs on Debian 12 only"; return; }
	say "lint: new files"
	compile gcc ninja build.ninja # for the compiler's flags
	local depth=(--no-analyzer --unreleased)
	[ $full = 0 ] || depth=()
	step lint env GLIBC_TUNABLES=$searching nice -n 19 tools/lint.py "${depth[@]}"
}
gcc_units() { build gcc ninja && run_tests gcc "${units[@]}" "${in_tier[@]}"; }
gcc_searches() { build gcc ninja && niceness=19 run_tests gcc "${searches[@]}" "${in_tier[@]}"; }
part_gcc() {
	gcc_units
	[ "$tier" = quick ] || gcc_searches
}
part_clang() { build clang ninja && run_tests clang "${in_tier[@]}"; }

# Tests of the suite "bulk" take the same paths as others, only more often.
asan_suites=("${in_tier[@]}")
[ $long = 1 ] || asan_suites+=(--no-suite bulk)
[ $full = 1 ] || asan_suites+=("${units[@]}")
# The default tier takes the code that reads messages or runs inside programs, and so need not build the servers a second time.
[ $full = 1 ] || [ "$only" = asan ] || asan_suites+=(--suite={base,runtime,net,proto,common,gurt,dfs})
only_build=(meson test --wrapper true) # builds what the selected tests need, and runs nothing
asan_build() { build asan "${only_build[@]}" "${asan_suites[@]}"; }
run_sanitized() { # run_sanitized OPTION-OF-MESON-TEST...
	# Freed memory that is held back costs page faults.
	local -x ASAN_OPTIONS=detect_stack_use_after_return=0:abort_on_error=1:allocator_release_to_os_interval_ms=-1
	[ $long = 1 ] || ASAN_OPTIONS+=:quarantine_size_mb=32:malloc_context_size=12
	local -x UBSAN_OPTIONS=print_stacktrace=1:halt_on_error=1
	build asan "${only_build[@]}" "$@" && run_tests asan "$@"
}
asan_tests() { run_sanitized "${asan_suites[@]}"; }
asan_sim_sample() { niceness=19 run_sanitized --suite sanitized; }
part_asan() {
	[ $full = 1 ] || asan_sim_sample
	asan_tests
}
part_tsan() {
	local -x TSAN_OPTIONS=halt_on_error=1:suppressions=$PWD/tools/tsan.supp
	# What has threads: the rest is one thread by construction, and takes minutes under this one.
	local suite threads=()
	for suite in base runtime net client gurt common dfs api; do threads+=(--suite "$suite"); done
	build tsan "${only_build[@]}" "${threads[@]}" && run_tests tsan "${threads[@]}"
}
part_fuzz() {
	build fuzz ninja fuzzers || return
	say "fuzz: a short run of each target"
	results fuzz nice -n 19 tests/fuzz/run.sh build/fuzz
}
part_mutants() {
	build gcc ninja || return
	say "mutants: $([ $long = 1 ] && echo all || echo every third) of tests/mutants"
	if GLIBC_TUNABLES=$searching nice -n 19 tests/mutants/run.py --all --every $((long ? 1 : 3)) --jobs "$jobs" | tee build/mutants.log; then count ok mutants; else count fail mutants; fi
}
part_storms() {
	say "storms: 20,000 seeds of the simulator"
	if tests/sim/run --first 301 --runs 20000 | tee build/storms.log; then count ok storms; else count fail storms; fi
}
part_system() { # part_system [NAME]
	say "system: real processes"
	results system tests/cluster/run.sh "${system_tier[@]}" "$@"
}
part_vm() {
	build gcc ninja || return
	say "vm: RDMA, NVMe drives and power cuts in a virtual machine"
	results vm tests/vm/run.sh
}
part_arm() {
	build gcc meson install --quiet || return
	say "arm: a cross-build for aarch64, under QEMU"
	results arm tests/arm/run.sh
}
part_released() { # programs and stored data of every release still work
	local check=../shared/released/check
	if [ -e $check ]; then
		say "released: the names and the stored data of every release"
		step released bash $check
	else
		count skip "released: there is no $check"
	fi
}

released_beside_asan_build() { # the check of the releases mostly waits
	compile asan "${only_build[@]}" "${asan_suites[@]}" &
	local pid=$!
	part_released
	wait "$pid"
	asan_build # only reports the result
}

beside_system() { # beside_system FUNCTION...: these run while the tests on real processes do, which often wait
	local pid part status
	say "system: real processes, in the background (build/system.log)"
	tests/cluster/run.sh "${system_tier[@]}" >build/system.log 2>&1 &
	pid=$!
	trap 'kill "$pid"; wait "$pid"' EXIT # it cleans up
	for part in "$@"; do "$part"; done
	say "system: waiting for its end"
	wait "$pid"
	status=$?
	trap - EXIT
	results system ended $status build/system.log
}
ended() { # ended STATUS LOG: what a command said that has ended
	cat "$2"
	return "$1"
}

run_area() { # an area is a suite of meson, or a file of tests/cluster
	local suites files
	build gcc ninja || return
	suites=$(meson introspect build/quick --tests | python3 -c '
import json, sys
print(*sorted({s.partition(":")[2] for t in json.load(sys.stdin) for s in t["suite"]} - {"", "full", "bulk", "sanitized"}))')
	files=$(tests/cluster/run.sh --list | cut -d ' ' -f 1 | uniq | xargs)
	[[ " $suites $files " = *" $area "* ]] || refuse "no area is called '$area'. In one process: $suites. On real processes: $files"
	[[ " $suites " != *" $area "* ]] || run_tests gcc --suite "$area" "${in_tier[@]}"
	[[ " $files " != *" $area "* ]] || part_system "$area"
}

run_tier() {
	local beside=(gcc_searches released_beside_asan_build part_lint)
	[ $full = 0 ] || beside+=(part_vm part_mutants part_fuzz)
	part_style
	if [ "$tier" = quick ]; then
		gcc_units
		return
	fi
	build gcc ninja || return
	beside_system "${beside[@]}"
	gcc_units
	asan_tests
	if [ $full = 1 ]; then
		part_tsan
		part_arm
		step "sim: a seed's run, gcc and asan" same_run gcc asan
	fi
	if [ $long = 1 ]; then
		part_clang
		step "sim: a seed's run, gcc and clang" same_run gcc clang
		part_storms
	fi
}

mkdir -p build
say "installing"
if ! tools/install-packages.sh --test; then
	count fail installing
elif [ -n "$only" ]; then
	"part_$only"
elif [ -n "$area" ]; then
	run_area
else
	run_tier
fi
if [ ${#durations[@]} -gt 1 ]; then
	echo "The slowest tests:"
	printf '%s\n' "${durations[@]}" | sort -rn | awk 'NR <= 10 { seconds = $1; $1 = ""; printf "%6d s %s\n", seconds, $0 }'
fi
say "done"
echo "$passed passed, $failed failed, $skipped skipped"
[ "$failed" -eq 0 ]
