#!/usr/bin/env bash
# Test daos-deploy on Debian 12 machines in namespaces, with sshd and systemd. It needs root, and a network for its first run.
#
#   tests/install/deploy/run.sh [--packages DIR] [--shell]
#
#   --packages DIR   use these Debian packages, and the archive if it is there (default: they are made from out/)
#   --shell          run a shell instead of the steps; it has the functions of machines.sh and steps.sh, as in "on admin daos-deploy"
#
# Each step prints "ok NAME (N s)" or "fail NAME (N s)", and logs to build/deploy-NAME.log. A failure ends the test.
set -Eeuo pipefail
here=$(cd "$(dirname "$0")" && pwd)
top=${here%/tests/install/deploy}
die() { echo "run.sh: $*" >&2; exit 2; }

packages="" shell=0
while [ $# -gt 0 ]; do
	case $1 in
	--packages) compgen -G "${2:-}/daos-deploy_*.deb" >/dev/null || die "--packages needs a directory with our packages"; packages=$2; shift ;;
	--shell) shell=1 ;;
	-h | --help) exec sed -n '2,9s/^# \{0,1\}//p' "$0" ;;
	*) die "unknown option '$1' (--help shows them)" ;;
	esac
	shift
done
[ "$EUID" = 0 ] || die "run it as root: it mounts, and boots other systems"
[ -n "$packages" ] || [ -x "$top/out/bin/daos-deploy" ] || die "out/ has no installation; run ./quickstart.sh, or add --packages"
if ! { grep -qsx VERSION_CODENAME=bookworm /etc/os-release && [ -e /dev/fuse ] && [ -e /dev/loop-control ] && findmnt -t cgroup2 >/dev/null; }; then
	echo "it needs Debian 12, FUSE, loop devices and cgroup2"
	exit 77
fi

umask 022
mkdir -p "$top/build"
work=$(mktemp -d /var/tmp/daos-deploy-test.XXXXXX)
. "$here/machines.sh"
. "$here/packages.sh"
. "$here/steps.sh"

exec 3>&1
step=""
finish() {
	trap '' INT TERM HUP
	if [ -n "$step" ]; then
		tail -n 30 "$top/build/deploy-$step.log" | sed 's/^/| /' >&3
		echo "fail $step ($((SECONDS - began)) s)" >&3
	fi
	remove_machines
}
trap finish EXIT
trap 'exit 1' INT TERM HUP
trap 'echo "failed at ${BASH_SOURCE[0]##*/}:$LINENO: $BASH_COMMAND" >&2' ERR

[ $shell = 0 ] || steps=(machines)
echo "plan ${#steps[@]}"
for step in "${steps[@]}"; do
	began=$SECONDS
	"$step" </dev/null &>"$top/build/deploy-$step.log"
	echo "ok $step ($((SECONDS - began)) s)"
done
step=""
if [ $shell = 1 ]; then
	{ declare -p top work cgroups images number_of first; declare -f; } >"$work/functions"
	echo "Other shells get the functions with: . $work/functions"
	bash --rcfile "$work/functions" -i
fi
