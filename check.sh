#!/usr/bin/env bash
# Install, build and run every test. The last line printed is "N passed, N failed, N skipped"; exit status 1 if any failed.
#
#   ./check.sh              everything
#   ./check.sh --quick      one build (gcc), its tests and the style checks
#   ./check.sh --long       everything with long soaks, all planted bugs and 20,000 storms of the simulator (hours)
#   ./check.sh --only NAME  one part: style, gcc, clang, asan, tsan, fuzz, mutants, system, beside (the last four and gcc's crash searches at once), storms
set -uo pipefail
cd "$(dirname "$0")" || exit 1
export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=safe.directory GIT_CONFIG_VALUE_0=$PWD # a clone may belong to another user

usage() { sed -n '2,7s/^# \{0,1\}//p' "${0##*/}"; }
parts=(style gcc beside asan)
long=0
while [ $# -gt 0 ]; do
	case $1 in
	--quick) parts=(style gcc) ;;
	--long) long=1; parts+=(clang storms) ;;
	--only) [ $# -ge 2 ] || { echo "check.sh: --only needs a name" >&2; exit 2; }; parts=("$2"); shift ;;
	-h | --help) usage; exit 0 ;;
	*) echo "check.sh: unknown option '$1' (--help shows them)" >&2; exit 2 ;;
	esac
	shift
done
export DAOS_TEST_LONG=$long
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
	local name=$1 log; shift
	log=$(mktemp)
	if "$@" >"$log" 2>&1; then count ok "$name"; else tail -n 40 "$log"; count fail "$name"; fi
	rm -f "$log"
}

# The builds by name: folder, compiler, options. -g1: lines for backtraces are enough, and it compiles in half the time.
declare -A builds=(
	[gcc]="build/quick gcc --buildtype=release" # as quickstart.sh has it: built once
	[clang]="build/clang clang -Dbuildtype=debugoptimized"
	[asan]="build/asan gcc -Dbuildtype=debugoptimized -Doptimization=1 -Dc_args=-g1 -Db_sanitize=address,undefined -Db_lundef=false"
	[tsan]="build/tsan clang -Dbuildtype=debugoptimized -Doptimization=1 -Dc_args=-g1 -Db_sanitize=thread -Db_lundef=false"
	[fuzz]="build/fuzz clang -Dbuildtype=plain -Doptimization=$long -Dfuzz=true -Db_lundef=false" # short runs are mostly building
)
declare -A built # the exit status of those that were tried

compile() { # compile NAME COMMAND...: ninja or meson, in the build's folder, after everybody else who wants a processor
	local dir compiler options
	read -r dir compiler options <<<"${builds[$1]}"
	# shellcheck disable=SC2086
	{ { [ -f "$dir/build.ninja" ] || CC=$compiler meson setup "$dir" --prefix="$PWD/out" $options; } &&
		nice -n 19 "${@:2}" -C "$dir"; } >"build/$1.log" 2>&1
}

build() { # build NAME COMMAND...: the same once, and counted
	local name=$1 log=build/$1.log
	[ ! -v "built[$name]" ] || return "${built[$name]}"
	say "$name: building"
	compile "$@"
	built[$name]=$?
	if [ "${built[$name]}" -eq 0 ]; then
		count ok "$name: build"
	else
		grep -E 'error|FAILED|ERROR' "$log" | head -n 20
		say "the whole log: $log"
		count fail "$name: build"
	fi
	return "${built[$name]}"
}

run_tests() { # run_tests BUILD [OPTION-OF-MESON-TEST...]
	local name=$1 dir=${builds[$1]%% *} log=build/$1.log before=$failed rc
	say "$name: testing ${*:2}"
	rm -f "$dir"/meson-logs/testlog.*
	# one more than there are processors: some tests wait most of the time
	GLIBC_TUNABLES=$searching nice -n "${niceness:-0}" meson test -C "$dir" --no-rebuild --num-processes $((jobs + 1)) --timeout-multiplier 10 --print-errorlogs "${@:2}" >"$log.tests" 2>&1
	rc=$?
	local json=$dir/meson-logs/testlog.json
	[ -s "$json" ] || { tail -n 20 "$log.tests"; count fail "$name: no tests ran"; return; }
	while read -r result test; do
		case $result in
		OK | EXPECTEDFAIL) count ok "$name: $test" ;;
		SKIP) count skip "$name: $test" ;;
		*) count fail "$name: $test ($result)" ;;
		esac
	done < <(python3 -c '
import json, sys
for line in open(sys.argv[1]):
    r = json.loads(line)
    print(r["result"], r["name"].replace(" ", ""))
' "$json")
	[ $rc -eq 0 ] || [ "$failed" -gt "$before" ] || count fail "$name: meson test broke off"
	grep -hE '^(crash states|verified states|fuzz runs|model steps|sim seed|sim:|planted)' "$dir/meson-logs/testlog.txt" 2>/dev/null | grep -v 'seeds done' | sort -u | head -n 60
	digests[$name]+=$(grep -h '^sim: \(fixed scenario.*\)\?digest' "$dir/meson-logs/testlog.txt" | sort -u)
	# the same counted together
	awk '/^(crash states|verified states|fuzz runs|model steps): [0-9]/ { n[$1 " " $2] += $3 } END { for (k in n) print k, n[k], "in all" }' \
		"$dir/meson-logs/testlog.txt" 2>/dev/null
}

results() { # results PART COMMAND...: counts the lines "ok|fail|skip NAME" that it prints, shows others; one that breaks off has failed
	local result test nr=0 before=$failed
	while read -r result test; do
		case $result in
		ok | fail | skip) count "$result" "$1: $test"; nr=$((nr + 1)) ;;
		*) echo "$result $test" ;;
		esac
	done < <("${@:2}")
	if ! wait $! && [ "$failed" -eq "$before" ]; then count fail "$1: broke off"; fi
	[ $nr -gt 0 ] || count fail "$1: no tests ran"
}

ended() { # ended STATUS LOG: what a command said that has ended
	cat "$2"
	return "$1"
}

same_run() { # same_run BUILD BUILD: one seed gives one run, whatever compiled it
	printf '%s\n' "$1:" "${digests[$1]}" "$2:" "${digests[$2]}"
	[ -n "${digests[$1]}" ] && [ "${digests[$1]}" = "${digests[$2]}" ]
}

run_part() {
	case $1 in
	style)
		say "style: layers, format"
		step "style: layers" python3 tools/check-layers.py
		step "style: format" tools/check-format.sh
		;;
	gcc)
		local later=()
		[[ " ${parts[*]} " != *" beside "* ]] || later=(--no-suite crash)
		build gcc ninja && run_tests gcc "${later[@]}"
		;;
	clang) build clang ninja && DAOS_TEST_BRIEF=1 run_tests clang ;;
	asan) # The long searches of gcc's build need no repetition. Freed memory that is held back costs page faults.
		export ASAN_OPTIONS=detect_stack_use_after_return=0:abort_on_error=1:allocator_release_to_os_interval_ms=-1
		[ $long = 1 ] || ASAN_OPTIONS+=:quarantine_size_mb=32:malloc_context_size=12
		export UBSAN_OPTIONS=print_stacktrace=1:halt_on_error=1
		local without=(--no-suite bulk) # what others run through too, only more often
		[ $long = 0 ] || without=()
		build asan ninja meson-test-prereq && DAOS_TEST_BRIEF=1 run_tests asan "${without[@]}"
		;;
	tsan)
		export TSAN_OPTIONS=halt_on_error=1:suppressions=$PWD/tools/tsan.supp
		# What has threads: the rest is one thread by construction, and takes minutes under this one.
		local suite threads=()
		for suite in base runtime net client gurt common dfs api; do threads+=(--suite "$suite"); done
		build tsan meson test --wrapper true "${threads[@]}" && # builds what these need, and runs nothing
			run_tests tsan "${threads[@]}"
		;;
	fuzz)
		build fuzz ninja fuzzers || return
		say "fuzz: a short run of each target"
		results fuzz nice -n 19 tests/fuzz/run.sh build/fuzz
		;;
	mutants)
		say "mutants: planted bugs, $([ $long = 1 ] && echo all || echo every third) of tests/mutants"
		if GLIBC_TUNABLES=$searching nice -n 19 tests/mutants/run.py --all --every $((long ? 1 : 3)) --jobs "$jobs" | tee build/mutants.log; then count ok mutants; else count fail mutants; fi
		;;
	system)
		say "system: a real local cluster"
		results system tests/cluster/run.sh --full
		;;
	beside) # a real system waits most of the time
		local system ahead
		say "system: a real local cluster, meanwhile:"
		tests/cluster/run.sh --full >build/system.log 2>&1 &
		system=$!
		trap 'kill "$system"; wait "$system"' EXIT # it cleans up
		build gcc ninja && niceness=19 run_tests gcc --suite crash
		run_part mutants
		compile asan ninja meson-test-prereq & # takes what the next two leave idle
		ahead=$!
		run_part fuzz
		run_part tsan
		wait "$ahead"
		wait "$system"
		results system ended $? build/system.log
		trap - EXIT
		;;
	storms)
		say "storms: 20,000 seeds of the simulator"
		if tests/sim/run --first 301 --runs 20000 | tee build/storms.log; then count ok storms; else count fail storms; fi
		;;
	*) echo "check.sh: no part is called '$1'" >&2; exit 2 ;;
	esac
}

mkdir -p build
say "installing"
tools/install-packages.sh --test || { count fail installing; parts=(); }
for p in "${parts[@]}"; do run_part "$p"; done
for p in asan clang; do
	if [ -v 'digests[gcc]' ] && [ -v "digests[$p]" ]; then step "sim: a seed's run, gcc and $p" same_run gcc "$p"; fi
done
say "done"
echo "$passed passed, $failed failed, $skipped skipped"
[ "$failed" -eq 0 ]
