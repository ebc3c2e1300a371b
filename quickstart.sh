#!/usr/bin/env bash
# From a fresh clone to files in a POSIX container, in one command.
#
#   ./quickstart.sh             install, build, start a local system of 4 ranks, mount, do real work
#   ./quickstart.sh --ranks N   with N ranks (1 to 20)
#   ./quickstart.sh --dir DIR   keep the system's files in DIR (default: local/ in this clone)
#   ./quickstart.sh --mount DIR mount there (default: where it was last; at first /tmp/daos-USER/tank/home, or root's /tmp/daos/tank/home)
#   ./quickstart.sh --no-mount  mount nothing; the default where this machine allows no mount, as in plain Docker
#   ./quickstart.sh --port N    management API on port N (default: 10001); each N has its own ports for engines
#   ./quickstart.sh --size SIZE space to reserve, as in 8GiB (default: about 6 GiB, or half of what is free)
#   ./quickstart.sh --no-copy   without the first run's copies, and without the engine that it then kills
#   ./quickstart.sh --no-narrow refuse a class or rd_fac that is too wide for the pool, instead of narrowing it
#   ./quickstart.sh --insecure  create the system without certificates; any user can then administer it
#   ./quickstart.sh --encrypt   create the system with encrypted storage
#   ./quickstart.sh --no-start  only install the packages and build into out/
#   ./quickstart.sh --stop      unmount and stop; everything stored stays
#   ./quickstart.sh --clean     stop and delete everything stored
#
# It builds into out/ and calls out/bin/daos-local. A later run finds the system as it was left: same ranks, same files.
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd) caller=$PWD
source_command=$here/src/cli/local/daos-local.sh # all but "start" works without a build

dir=$here/local action=start options=(--narrow) copy=(--copy "$here/src" --copy "$here/include")

usage() { sed -n '2,/^set /s/^# \{0,1\}//p' "$0"; }
die() { # die WHAT [LOG]: one clear line, and where to look
	printf 'ERROR: quickstart: %s\n' "$1" >&2
	if [ $# -ge 2 ] && [ -s "$2" ]; then
		printf 'The log is %s; its end:\n' "$2" >&2
		tail -n 5 "$2" | sed 's/^/  /' >&2
	fi
	exit 1
}
t0=$(date +%s.%N)
since() { awk -v a="$t0" -v b="$(date +%s.%N)" 'BEGIN { printf "%5.1f s", b - a }'; }
say() { printf '[%s] %s\n' "$(since)" "$*"; }

while [ $# -gt 0 ]; do
	case $1 in --*=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" ;; esac
	case $1 in
	--ranks | --mount | --port | --size) options+=("$1" "${2:-}"); shift ;;
	--dir) dir=${2:-}; shift ;;
	--no-copy) copy=() ;;
	--insecure | --encrypt | --no-mount | --narrow | --no-narrow) options+=("$1") ;;
	--no-start) action=build ;;
	--stop) [ $action = remove ] || action=stop ;;
	--clean) action=remove ;;
	-h | --help) usage; exit 0 ;;
	*) die "unknown option '$1' (--help shows them)" ;;
	esac
	shift
done
options+=(--dir "$dir")
case $action in
start) "$source_command" check "${options[@]}" || exit 1 ;;
build) [ ${#options[@]} = 3 ] && [ "$dir" = "$here/local" ] || die "--no-start starts no system, so it takes no other option" ;;
*) exec "$source_command" $action "${options[@]}" ;;
esac
dir=$(realpath -m -- "$dir")

# --- build ---------------------------------------------------------------------------------------------------------
cd "$here" || exit 1
# a clone may belong to another user than root
export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=safe.directory GIT_CONFIG_VALUE_0=$here
mkdir -p build || die "cannot create $here/build"
without_root="docs/setup/install.md#without-root shows how to get everything without root"
if [ "$EUID" = 0 ]; then tools/install-packages.sh || exit 1; fi # otherwise meson says what is missing
[ -n "${DAOS_TEST_PREFIX:-}" ] || tools/forget-moved-builds.sh
built_state() { { git rev-parse HEAD || date +%N; git status --porcelain -uno; git diff HEAD; } 2>/dev/null | sha256sum; }
configure() {
	local program setup=(--prefix="$here/out" --buildtype=release)
	CC=${CC:-$(tools/find-compiler.sh)} || exit 1
	for program in "$CC" meson ninja pkg-config python3; do
		command -v "${program%% *}" >/dev/null || die "$program is not installed; $without_root"
	done
	# check.sh shares this build, and with GCC 16 its warnings are errors. Other compilers and headers find other things to warn of.
	[[ $EUID = 0 && $($CC -dumpversion) = 16* && $(cat /etc/debian_version 2>/dev/null) = 12.* ]] || setup+=(-Dwerror=false)
	pkg-config --exists cmocka || setup+=(-Dtests=false)
	CC=$CC meson setup build/quick "${setup[@]}" >build/quick.log 2>&1 && return
	sed -n '/ERROR: /,/^$/p' build/quick.log >&2
	die "cannot configure the build (log: $here/build/quick.log); $without_root"
}
out=${DAOS_TEST_PREFIX:-$here/out} # the tests name an installation that they have built
if [ -z "${DAOS_TEST_PREFIX:-}" ] && { [ ! -x out/bin/daos-local ] || [ "$(cat build/quick.stamp 2>/dev/null)" != "$(built_state)" ]; }; then
	say "building (log: build/quick.log)"
	[ -f build/quick/build.ninja ] || configure
	tools/build.py --install build/quick 2>build/quick.log || die "the build failed" "$here/build/quick.log"
	ln -sfn lib64 out/lib
	built_state >build/quick.stamp
	say "built into out/"
fi
if [ $action = build ]; then
	echo "The commands are in $out/bin. Add that to PATH, and go on with docs/tutorial.md."
	exit 0
fi

# --- start ---------------------------------------------------------------------------------------------------------
cd "$caller" && "$out/bin/daos-local" start "${options[@]}" "${copy[@]}" || exit 1
# "module load daos" finds the agent through this link. Another system of this clone keeps it while it is running.
link=$out/etc/daos/daos_agent.yml
if [ ! -e "$link" ] || { [ -L "$link" ] && [ ! -S "$("$out/bin/daos-agent-dir.sh" "$link")/daos_agent.sock" ]; }; then
	mkdir -p "${link%/*}" && ln -sfn "$dir/etc/daos_agent.yml" "$link"
fi
again=./quickstart.sh # with what it needs to find this system again
[ "$dir" = "$here/local" ] || again+=" --dir $(printf %q "$dir")"
echo "From this clone, $again --stop stops the system, and --clean deletes it."
