#!/usr/bin/env bash
# Run the tests on real processes (test_*.sh in tests/cluster and its folders), as root. Each file gets a system of its own.
#
#   tests/cluster/run.sh             the default tier
#   tests/cluster/run.sh --full      also the full tier; --long: all tests, with longer runs
#   tests/cluster/run.sh NAME...     these tests, or those of test_NAME.sh that are in the tier
#   tests/cluster/run.sh --list      print file, tier and name of the selected tests, and run nothing
#   tests/cluster/run.sh --jobs N    run N files at a time (default: 3, or 5 with --full)
#   tests/cluster/run.sh --seed N    draw the shapes of the systems from N; 0 draws nothing (default: 1)
#   tests/cluster/run.sh --except F  leave out the tests that file F names, one on each line
#   tests/cluster/run.sh --packaged  test a build with the packages' options (build/packaged) instead of the quickstart's
#
# Each test prints "ok NAME (N s)", "fail NAME (N s)" or "skip NAME (REASON)", and logs to build/system-NAME.log.
# The systems use the 2 * N ports from $DAOS_TEST_PORT on (default: 12001).
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=${here%/tests/cluster}
die() {
	echo "run.sh: $*" >&2
	exit 2
}

unset DAOS_TEST_FULL DAOS_TEST_PREFIX DAOS_TEST_NO_MOUNT
out=$root/out tiers=default jobs="" seed=1 list=0 except=/dev/null names=()
while [ $# -gt 0 ]; do
	case $1 in
	--full) tiers="default full" ;;
	--long) export DAOS_TEST_LONG=1 ;;
	--list) list=1 ;;
	--packaged) out=$root/build/packaged/out ;;
	--jobs)
		[[ ${2:-} =~ ^[1-9]$ ]] || die "--jobs needs a number from 1 to 9"
		jobs=$2
		shift
		;;
	--seed)
		[[ ${2:-} =~ ^(0|[1-9][0-9]*)$ ]] || die "--seed needs a number"
		seed=$2
		shift
		;;
	--except)
		[ -r "${2:-}" ] || die "--except needs a file that can be read"
		except=$2
		shift
		;;
	-h | --help) exec sed -n '2,14s/^# \{0,1\}//p' "$0" ;;
	-*) die "unknown option '$1' (--help shows them)" ;;
	*) names+=("$1") ;;
	esac
	shift
done
[ "${DAOS_TEST_LONG:-0}" = 0 ] || tiers="default full long"
if [ "$tiers" = "default full" ]; then : "${jobs:=5}"; else : "${jobs:=3}"; fi # many tests of the full tier mostly wait

declared_tests() { # prints "FILE TIER NAME" for every test, and "mountless" after those that need no mount
	local file name
	for file in "$here"/{,*/}test_*.sh; do
		name=${file##*/test_}
		root=$root shared=/nonexistent work=/nonexistent port=0 bash -euc '. "$1"
			for test in "${declared[@]}"; do
				if [[ " ${mountless[*]} " = *" ${test#* } "* ]]; then echo "$2 $test mountless"; else echo "$2 $test"; fi
			done' - "$file" "${name%.sh}" || return
	done
}
all=$(declared_tests | sort -s -k 1,1) || die "a file of tests cannot be read"
twice=$(cut -d ' ' -f 3 <<<"$all" | sort | uniq -d | xargs)
[ -z "$twice" ] || die "more than one test is called: $twice"
for name in "${names[@]}"; do
	grep -qwF -- "$name" < <(cut -d ' ' -f 1,3 <<<"$all") ||
		die "no test and no file is called '$name' (--long --list shows the tests); the files are: $(cut -d ' ' -f 1 <<<"$all" | uniq | xargs)"
done
selected=$(awk -v tiers=" $tiers " -v names=" ${names[*]} " '
	index(names, " " $3 " ") || (index(tiers, " " $2 " ") && (names == "  " || index(names, " " $1 " ")))' <<<"$all")
for name in "${names[@]}"; do
	grep -qwF -- "$name" < <(cut -d ' ' -f 1,3 <<<"$selected") || die "the file '$name' has no test in this tier; add --full or --long"
done
selected=$(awk -v except=" $(xargs <"$except") " '!index(except, " " $3 " ")' <<<"$selected")
[ -n "$selected" ] || exec echo "plan 0"
if [ $list = 1 ]; then
	cut -d ' ' -f 1-3 <<<"$selected"
	exit 0
fi
export DAOS_TEST_SHAPE=$seed
if [ "$tiers" != default ] || grep -qE '^\S+ (full|long) ' <<<"$selected"; then export DAOS_TEST_FULL=1; fi
skipped=""
if ! obstacle=$("$root/src/cli/local/daos-local.sh" check --size 1GiB --dir "/tmp/daos-cluster.$$" --mount "/tmp/daos-cluster.$$.mnt" 2>&1); then
	export DAOS_TEST_NO_MOUNT=1
	obstacle=${obstacle#ERROR: daos-local: } runnable=mountless
	[ "$(id -u)" -eq 0 ] || obstacle="they need root" runnable=none
	skipped=$(awk -v runnable=$runnable -v why="${obstacle%%: *}" '$4 != runnable { print "skip", $3, "(" why ")" }' <<<"$selected")
	selected=$(awk -v runnable=$runnable '$4 == runnable' <<<"$selected")
	[ -n "$selected" ] || exec echo "$skipped"
fi
[ "$(id -u)" -eq 0 ] || die "run it as root: the tests start systems and switch users"

umask 022
first_port=${DAOS_TEST_PORT:-12001}
shared=$(mktemp -d /tmp/daos-cluster.XXXXXX)
chmod 755 "$shared"
declare -A lane_of=() # by process id, for the files that are running
end_strays() { # ends the daemons that an interrupted test has left; they have this run's folder in their PATH
	grep -lszE "^PATH=(.*:)?$shared/" /proc/[0-9]*/environ | cut -d / -f 3 | xargs -r kill -KILL 2>/dev/null
}
cleanup() {
	trap '' INT TERM HUP
	[ ${#lane_of[@]} -eq 0 ] || kill "${!lane_of[@]}" 2>/dev/null
	wait
	"$root/quickstart.sh" --dir "$shared/build" --clean >/dev/null 2>&1
	end_strays
	rm -rf "$shared"/{out,helpers,tree,small_tree,build}
	rmdir --ignore-fail-on-non-empty "$shared" # a file with a failure leaves its logs
}
trap cleanup EXIT
trap 'trap "" INT TERM HUP; exit 1' INT TERM HUP

build_packaged() {
	local build=${out%/out}
	{ [ -f "$build/build.ninja" ] || CC=gcc meson setup "$build" "$root" --prefix="$build/out" -Dtests=false -Dwerror=false; } &&
		meson install -C "$build" --quiet && ln -sfn lib64 "$build/out/lib"
}
prepare() { # build, and put what the tests need where ordinary users can read it
	local packages=--test
	! grep -qE '^(applications|python|status_page|s3_clients) (full|long) ' <<<"$selected" || packages=--full # only these need the large packages
	"$root/tools/install-packages.sh" $packages &&
		{ [ "$out" = "$root/out" ] || build_packaged; } &&
		{ [ ! -f "$root/build/quick/build.ninja" ] || "$root/tests/runner/run.py" --product; } && # quickstart.sh would accept warnings
		"$root/quickstart.sh" --dir "$shared/build" --no-mount --port "$first_port" --ranks 1 --size 1GiB --no-copy &&
		"$root/quickstart.sh" --dir "$shared/build" --clean &&
		cp -a "$out" "$shared/out" && cp -a "$here" "$shared/helpers" &&
		"$root/tools/build.py" "$root/build/quick" tests/cluster/outsider && cp "$root/build/quick/tests/cluster/outsider" "$shared/helpers" &&
		{ grep -rlIZF "$out" "$shared/out" || true; } | xargs -0r sed -i "s|$out|$shared/out|g" &&
		python3 "$here/programs/make_tree.py" "$shared/tree" 800 && python3 "$here/programs/make_tree.py" "$shared/small_tree" 40 &&
		chmod -R a+rX "$shared"
}
mkdir -p "$root/build"
if ! prepare >"$root/build/system.prepare.log" 2>&1; then
	tail -n 15 "$root/build/system.prepare.log" >&2
	echo "fail build and start"
	exit 1
fi

export DAOS_TEST_PREFIX=$out # quickstart.sh starts its systems from there, and builds nothing

echo "plan $(grep -c . <<<"$selected"$'\n'"$skipped")"
[ -z "$skipped" ] || echo "$skipped"

# A wrapper such as pyenv's takes ten times as long to start as Python itself.
python=$(python3 -c 'import sys; print(sys.executable)')
[ "$python" -ef "$(command -v python3)" ] || PATH=${python%/*}:$PATH

limit_s=900 # for one test; it only ends a test that hangs
! grep -q ' full ' <<<"$selected" || limit_s=2400
[ "${DAOS_TEST_LONG:-0}" = 0 ] || limit_s=3600

files_in_order() { # the longest begin first, so that none of them runs alone at the end
	local longest=(conversion contract operations concurrent upgrade python interception rebuild programs quotas takeover s3_site)
	printf '%s\n' "${longest[@]}" "$selected" | awk '!seen[$1]++ { print $1 }' | grep -xF "$(cut -d ' ' -f 1 <<<"$selected")"
}

status=0
mapfile -t free_lanes < <(seq 0 $((jobs - 1)))
wait_for_one() {
	local pid
	wait -n -p pid "${!lane_of[@]}" || status=1
	free_lanes+=("${lane_of[$pid]}")
	unset "lane_of[$pid]"
}
isolate=(unshare --mount --propagation private)
"${isolate[@]}" true 2>/dev/null || isolate=()
for file in $(files_in_order); do
	[ ${#free_lanes[@]} -gt 0 ] || wait_for_one
	lane=${free_lanes[-1]}
	unset 'free_lanes[-1]'
	mapfile -t tests < <(awk -v file="$file" '$1 == file { print $3 }' <<<"$selected")
	"${isolate[@]}" "$here/run_file.sh" "$shared" $((first_port + 2 * lane)) $limit_s "$file" "${tests[@]}" &
	lane_of[$!]=$lane
done
while [ ${#lane_of[@]} -gt 0 ]; do wait_for_one; done
exit $status
