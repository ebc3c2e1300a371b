#!/usr/bin/env bash
# Install, build and test. The last line printed is "N passed, N failed, N skipped"; exit status 1 if any failed.
#
#   ./check.sh                 the unit tests, a sample of the simulator, and real servers, as CI runs them
#   ./check.sh --quick         the style checks and the unit tests (a minute or two on a warm build)
#   ./check.sh --quick AREA    the tests of one area, such as store, client, sim, or mount
#   ./check.sh --full          every scenario with fixed seeds, also with sanitizers
#   ./check.sh --long [TIME]   new seeds, mutants, the largest systems and other machines, for a time such as 30m (default: 2h)
#   ./check.sh --only PART     one part of the tier: style lint gcc system released deploy asan tsan fuzz storms vm arm mutants clang
#   ./check.sh --restart       with --full or --long: also repeat the tests that have passed on this commit
#
# tests/README.md says what each tier runs.
set -uo pipefail
cd "$(dirname "$0")" || exit 1
export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=safe.directory GIT_CONFIG_VALUE_0=$PWD # a clone may belong to another user

refuse() { echo "check.sh: $*" >&2; exit 2; }
parts="style lint gcc system released deploy asan tsan fuzz storms vm arm mutants clang"
tier=default only="" area="" budget=2h restart=0
while [ $# -gt 0 ]; do
	case $1 in
	--quick | --full | --long)
		[ "$tier" = default ] || refuse "--$tier and $1 cannot be combined"
		tier=${1#--}
		if [[ $tier = quick && ${2:--} != -* ]]; then area=$2; shift; fi
		if [[ $tier = long && ${2:---} != --* ]]; then budget=$2; shift; fi
		;;
	--only)
		[[ ${2:-} =~ ^(${parts// /|})$ ]] || refuse "no part is called '${2:-}'; the parts are: $parts"
		only=$2
		shift
		;;
	--restart) restart=1 ;;
	-h | --help) exec sed -n '2,12s/^# \{0,1\}//p' "${0##*/}" ;;
	*) refuse "unknown option '$1' (--help shows them)" ;;
	esac
	shift
done
[[ -z $only || -z $area ]] || refuse "an area and --only cannot be combined"
[[ $budget =~ ^([1-9][0-9]{0,5})([smh])$ ]] || refuse "--long takes a time such as 90s, 30m or 8h, not '$budget'"
declare -A unit_s=([s]=1 [m]=60 [h]=3600)
budget_s=$((BASH_REMATCH[1] * ${unit_s[${BASH_REMATCH[2]}]}))
long=0 full=0 tier_option=() in_tier=()
case $tier in
full) full=1 tier_option=(--full) in_tier=(--tier={default,full}) ;;
long) full=1 long=1 tier_option=(--long) in_tier=(--tier={default,full,long}) ;;
esac
unreleased=()
[ $full = 1 ] || unreleased=(--unreleased)
[ $restart -le $full ] || refuse "--restart needs --full or --long"

export DAOS_TEST_LONG=$long
# These narrow a test to one seed or case, and may be left from debugging.
unset DAOS_TEST_{BRIEF,SEED} TEST_{FILTER,SEED} EC_{OPS,SEED} MGMT_SEED STORE_CRASH_STATES "${!SIM_@}" "${!VOS_@}" "${!RDB_@}" "${!CMOCKA_@}"
# Clones share one cache, and a miss does not run the preprocessor twice.
export PATH=/usr/lib/ccache:$PATH CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
# Page faults would take a third of the time: huge pages, and what is freed stays in the process.
tuned=(env GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.mmap_threshold=0x2000000:glibc.malloc.trim_threshold=0x40000000)
idly=("${tuned[@]}" nice -n 19) # for work that has no real timeouts, and so can run beside real servers

. tests/runner/results.sh
command_for() { echo ./check.sh "${tier_option[@]}" --only "${1%%[ :]*}"; }

# --- builds, and the tests that the meson files declare ---

use_gcc_16() { # the builds and the tests call it gcc
	local gcc
	gcc=$(tools/find-compiler.sh) || return
	[ "$gcc" = gcc ] || PATH=/usr/lib/ccache:${gcc%/*}:$PATH
}
# Other releases of the compiler, of clang-format and of the linters find other things to warn of.
with_gcc_16() { [[ $(gcc -dumpfullversion) = 16.* ]]; }
on_debian_12() { grep -qsx VERSION_CODENAME=bookworm /etc/os-release; }
# The builds by name: folder, compiler, options. -g1: lines for backtraces are enough, and it compiles in half the time.
declare -A builds=(
	[gcc]="build/quick gcc --buildtype=release" # as quickstart.sh has it: built once
	[clang]="build/clang clang-22 -Dbuildtype=debugoptimized"
	[asan]="build/asan gcc -Dbuildtype=debugoptimized -Doptimization=1 -Dc_args=-g1 -Db_sanitize=address,undefined -Db_lundef=false"
	[tsan]="build/tsan clang-22 -Dbuildtype=debugoptimized -Doptimization=1 -Dc_args=-g1 -Db_sanitize=thread -Db_lundef=false"
	[fuzz]="build/fuzz clang-22 -Dbuildtype=plain -Doptimization=$long -Dfuzz=true -Db_lundef=false" # short runs are mostly building
)
configure() { # configure BUILD
	local dir compiler options
	read -r dir compiler options <<<"${builds[$1]}"
	with_gcc_16 || options+=" -Dwerror=false"
	# shellcheck disable=SC2086
	[ -f "$dir/build.ninja" ] || journal="" step "$1: configure" env CC="$compiler" meson setup "$dir" --prefix="$PWD/out" $options || return
	# quickstart.sh may have turned these off.
	! grep -qsxi 'tests = false' "$dir/meson-private/cmd_line.txt" || meson configure "$dir" -Dtests=true
	! with_gcc_16 || ! grep -qsxi 'werror = false' "$dir/meson-private/cmd_line.txt" || meson configure "$dir" -Dwerror=true
}
build_product() { configure gcc && journal="" results "gcc: product" "${idly[@]}" tests/runner/run.py --product; }
install_product() {
	build_product && journal="" step "gcc: install" sh -c 'meson install -C build/quick --no-rebuild --quiet && ln -sfn lib64 out/lib'
}
build_tests() { # build_tests BUILD OPTION-OF-RUNNER...
	configure "$1" && results "$1: test programs" "${idly[@]}" tests/runner/run.py --build "${builds[$1]%% *}" --build-only "${@:2}"
}
run_tests() { # run_tests BUILD TITLE OPTION-OF-RUNNER...
	local brief=(DAOS_TEST_BRIEF=1) # shorter searches
	case $1,$full in gcc,1 | tsan,*) brief=() ;; esac
	configure "$1" && results "$1: $2" "${tuned[@]}" "${brief[@]}" nice -n "${niceness:-0}" \
		tests/runner/run.py --build "${builds[$1]%% *}" --except "$(passed_in "$1: $2")" "${@:3}"
}
searches=(--suite={sim,crash}) # they run on virtual time
units=(--no-suite={sim,crash})
compare_digests() { # compare_digests BUILD: one seed gives one run, whatever compiled it
	step "$1: same digests as gcc" tests/runner/same_digests.sh build/quick "${builds[$1]%% *}"
}

# --- parts ---

part_style() {
	on_debian_12 || { count skip "style (runs on Debian 12 only)"; return; }
	step "style: layers" "${idly[@]}" python3 tools/check-layers.py
	step "style: format" "${idly[@]}" tools/check-format.sh "${unreleased[@]}"
	step "style: the mutants fit the source" "${idly[@]}" tests/mutants/run.py --all --check
	step "style: the manual and its links" "${idly[@]}" tools/manual/build.py
}
begin_lint() {
	on_debian_12 || { count skip "lint (runs on Debian 12 only)"; return; }
	local depth=()
	[ $long = 1 ] || depth+=(--no-analyzer)
	[ $full = 1 ] || depth+=(--no-sourced)
	configure gcc && begin_step lint "${idly[@]}" tools/lint.py "${depth[@]}" "${unreleased[@]}"
}
part_lint() { begin_lint && finish lint; }
gcc_units() { run_tests gcc "unit tests" "${units[@]}" "${in_tier[@]}"; }
gcc_searches() { niceness=19 run_tests gcc "simulator and crash tests" "${searches[@]}" "${in_tier[@]}"; }
gcc_rest() {
	[ $full = 1 ] || return 0
	step "gcc: all other programs" "${idly[@]}" tools/build.py build/quick
	step "gcc: each file compiles alone" "${idly[@]}" tools/build.py --each build/quick
}
part_gcc() {
	gcc_units
	[ "$tier" = quick ] || gcc_searches
	gcc_rest
}
part_clang() { run_tests clang tests --tier={default,full} && compare_digests clang; }
part_asan() {
	# Freed memory that is held back costs page faults.
	local -x ASAN_OPTIONS=detect_stack_use_after_return=0:abort_on_error=1:allocator_release_to_os_interval_ms=-1
	if [ $long = 1 ]; then
		run_tests asan tests "${in_tier[@]}"
		return
	fi
	ASAN_OPTIONS+=:quarantine_size_mb=32:malloc_context_size=12
	# Tests of the suite "bulk" take the same paths as others, only more often.
	run_tests asan "unit and crash tests" --no-suite={sim,bulk}
	run_tests asan simulator --suite sanitized "${in_tier[@]}" && compare_digests asan
}
part_tsan() {
	# What has threads: the rest is one thread by construction, and takes minutes under this one.
	run_tests tsan tests --tier={default,full} --suite={base,runtime,net,client,gurt,common,dfs,api}
}
part_fuzz() {
	configure fuzz && journal="" step "fuzz: build" "${idly[@]}" tools/build.py build/fuzz fuzzers &&
		results fuzz nice -n 19 tests/fuzz/run.sh build/fuzz
}
part_mutants() { results mutants "${idly[@]}" tests/mutants/run.py --all --except "$(passed_in mutants)"; }
new_seeds() { # new_seeds PART SECONDS OPTION...
	[ "$2" -le 0 ] || results "$1" nice -n 19 tests/sim/run --long --first random --results --seconds "${@:2}"
}
part_storms() { # part_storms [SECONDS]: new seeds. The time ends a search, so that is no unfinished part.
	local end=$((SECONDS + ${1:-$((budget_s - SECONDS))})) journal="" unfinished=()
	[ "$end" -gt $SECONDS ] || return 0
	local deadline=$((SECONDS + (end - SECONDS) / 4))
	niceness=19 run_tests gcc "scenarios with new seeds" --tier new-seeds
	deadline="" # these end by themselves, after the seeds that have begun
	new_seeds "storms: all features" $(((end - SECONDS) * 2 / 3)) --load mixed
	new_seeds "storms: other workloads" $((end - SECONDS))
}
begin_system() {
	local build=()
	[ "$tier" != full ] || build=(--packaged)
	begin system tests/cluster/run.sh "${tier_option[@]}" "${build[@]}" --except "$(passed_in system)" "$@"
}
part_system() { build_product && begin_system "$@" && finish system; }
part_deploy() { install_product && step deploy tests/install/deploy/run.sh; }
part_vm() { results vm tests/vm/run.sh; }
part_arm() { install_product && results arm tests/arm/run.sh; }
part_released() { # programs and stored data of every release still work
	local check=../shared/released/check depth=()
	[ $full = 1 ] || depth=(--ends) # the oldest and the latest
	if [ ! -e $check ]; then
		count skip "released (there is no $check)"
	elif ! src/cli/local/daos-local.sh check --size 1GiB --dir /tmp/daos-none.$$ --mount /tmp/daos-none.$$.mnt >/dev/null 2>&1; then
		count skip "released (this machine allows no mount)"
	else
		step released bash $check "${depth[@]}"
	fi
}

# --- tiers ---

run_area() { # an area is a suite of meson, or a file of tests/cluster
	local suites files
	configure gcc || return
	suites=$(tests/runner/run.py --list | cut -s -d ' ' -f 3- | tr ' ' '\n' | sort -u | xargs)
	files=$(tests/cluster/run.sh --full --list | cut -d ' ' -f 1 | uniq | xargs)
	[[ " $suites $files " = *" $area "* ]] || refuse "no area is called '$area'. In one process: $suites. On real processes: $files"
	[[ " $suites " != *" $area "* ]] || run_tests gcc "$area" --suite "$area"
	[[ " $files " = *" $area "* ]] || return 0
	tests/cluster/run.sh --list "$area" >/dev/null 2>&1 || tier_option=(--full) # the file has no test in the default tier
	part_system "$area"
}

run_fixed_seeds() { # the tests on real processes often wait, so other parts run beside them
	build_product || return
	begin_system
	# Two ninjas must not work in one folder. The runner prints its first line when it has built what it needs.
	while kill -0 "${pid_of[system]:-}" 2>/dev/null && [ ! -s "$(log_of system)" ]; do sleep 0.2; done
	part_style
	build_tests gcc "${units[@]}" "${in_tier[@]}"
	gcc_searches
	gcc_rest
	begin_lint # it takes the processors while the remaining tests wait
	part_released
	[ $full = 0 ] || build_tests asan --no-suite={sim,bulk}
	finish system
	gcc_units
	finish lint
	[ $full = 0 ] || part_deploy
	[ $full = 0 ] || part_asan
	[ $full = 0 ] || part_tsan
}

run_long() { # new seeds get a third of the time, and whatever the other parts leave
	local part
	build_product || return
	part_storms $(((budget_s - SECONDS) / 3))
	for part in vm fuzz arm mutants lint gcc system asan clang; do "part_$part"; done
	part_storms
}

source_state() { # prints a name for the commit with the changes and new files of the work tree
	{ git rev-parse HEAD || date +%s%N; git diff --binary HEAD; git ls-files -oz --exclude-standard | xargs -0r sha256sum; } 2>/dev/null |
		sha256sum | cut -c 1-16
}

mkdir -p build
tools/forget-moved-builds.sh
if [ $full = 1 ]; then
	open_journal "build/passed/$tier"
	[ $restart = 0 ] || rm -f "$journal/$only"*
fi
[ $long = 0 ] || deadline=$budget_s
say "installing"
if ! tools/install-packages.sh --test; then
	count fail installing
elif ! use_gcc_16; then
	count fail "finding GCC 16"
elif [ -n "$only" ]; then
	"part_$only"
elif [ -n "$area" ]; then
	run_area
elif [ "$tier" = quick ]; then
	part_style
	gcc_units
elif [ "$tier" = long ]; then
	run_long
else
	run_fixed_seeds
fi
summary
