#!/usr/bin/env bash
# Cross-build for aarch64 with branch protection. Run the unit tests of units.txt and a small system under QEMU. Needs root.
# Each test prints "ok NAME (N s)", "fail NAME (N s)" or "skip NAME (REASON)". The logs are build/arm-*.log.
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=${here%/tests/arm}
build=$root/build/arm
mapfile -t units < <(grep -v '^#' "$here/units.txt" | xargs -n 1)

step() { # step NAME COMMAND...
	local log=$root/build/arm-$1.log begin=$SECONDS
	if "${@:2}" >"$log" 2>&1; then
		echo "ok $1 ($((SECONDS - begin)) s)"
	elif [ $? = 77 ]; then
		echo "skip $1 ($(tail -n 1 "$log"))"
		exit 0
	else
		tail -n 30 "$log" | sed 's/^/| /'
		echo "fail $1 ($((SECONDS - begin)) s)"
		return 1
	fi
}

# Programs start each other, so the kernel must hand them to QEMU. The rule holds only in this user namespace.
register_qemu() {
	mount -t binfmt_misc none /proc/sys/fs/binfmt_misc &&
		printf ':aarch64:M:18:\\xb7\\x00::%s:PF' /usr/libexec/qemu-binfmt/aarch64-binfmt-P >/proc/sys/fs/binfmt_misc/register
}

unit_tests() {
	local status=0
	rm -f "$build/meson-logs/testlog.json"
	DAOS_TEST_BRIEF=1 meson test -C "$build" --no-rebuild --timeout-multiplier 10 --print-errorlogs "${units[@]}" \
		>"$root/build/arm-units.log" 2>&1 || status=1
	jq -r '"\({OK: "ok", SKIP: "skip"}[.result] // "fail") \(.name | sub(".* "; "")) (\(.duration | round) s)"' "$build/meson-logs/testlog.json"
	return $status
}

if [ "${1:-}" != --inside ]; then
	[ $# = 0 ] || exec sed -n '2,3s/^# //p' "$0"
	[ "$(uname -m)" = x86_64 ] || exec echo "skip build (the cross-build runs on x86-64)"
	command -v micromamba >/dev/null || exec echo "skip build (micromamba is not installed, and the compiler comes from conda-forge)"
	mkdir -p "$root/build"
	step build "$here/build.sh" "${units[@]}" || exit 1
	isolate=(unshare --map-root-user --mount --net --pid --kill-child --mount-proc)
	"${isolate[@]}" true || exec echo "skip tests (this machine allows no user namespace)"
	exec "${isolate[@]}" "$here/run.sh" --inside
fi

trap 'exit 1' INT TERM HUP # the first process of a namespace would ignore them

# The architecture's own algorithm of pointer authentication is slow to emulate.
export QEMU_CPU=max,pauth-impdef=on,sve=off,sme=off QEMU_LD_PREFIX=$root/build/arm-sysroot
export QEMU_SET_ENV=LD_PRELOAD=$build/tests/arm/libpwritev2.so
ulimit -c 0
ip link set lo up
"$build/out/bin/daos" version >/dev/null 2>&1 || register_qemu ||
	exec echo "skip tests (they need Linux 6.7, or a rule of binfmt_misc for aarch64)"
status=0
unit_tests || status=1
step system "$here/system.sh" "$build/out" "$root/out" || status=1
exit $status
