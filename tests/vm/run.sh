#!/usr/bin/env bash
# Run the tests that need a virtual machine (tests/vm/test_*.sh). README.md describes them.
#
#   tests/vm/run.sh              all tests
#   tests/vm/run.sh NAME...      these tests, or those of test_NAME.sh
#   tests/vm/run.sh --list       print file and name of the selected tests, and run nothing
#   tests/vm/run.sh --no-build   use out/ and build/quick as they are
#
# Each test prints "ok NAME (N s)", "fail NAME (N s)" or "skip NAME (REASON)", and logs to build/vm-NAME.log.
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=${here%/tests/vm}
build=$root/build/quick
die() {
	echo "run.sh: $*" >&2
	exit 2
}

list=0 building=1 names=()
for word; do
	case $word in
	--list) list=1 ;;
	--no-build) building=0 ;;
	-h | --help) exec sed -n '2,9s/^# \{0,1\}//p' "$0" ;;
	-*) die "unknown option '$word' (--help shows them)" ;;
	*) names+=("$word") ;;
	esac
done

all=$(for path in "$here"/test_*.sh; do # "FILE PLACE NAME"
	name=${path##*/test_}
	bash -euc '. "$1"; printf "$2 %s\n" "${declared[@]}"' - "$path" "${name%.sh}" || exit
done) || die "a file of tests cannot be read"
for name in "${names[@]}"; do
	grep -qwF -- "$name" < <(cut -d ' ' -f 1,3 <<<"$all") || die "no test and no file is called '$name' (--list shows them)"
done
selected=$(awk -v names=" ${names[*]} " 'names == "  " || index(names, " " $1 " ") || index(names, " " $3 " ")' <<<"$all")
[ $list = 0 ] || exec cut -d ' ' -f 1,3 <<<"$selected"
if [ "$(dpkg --print-architecture 2>/dev/null)" != amd64 ] || ! grep -qsx VERSION_CODENAME=bookworm /etc/os-release; then
	exec awk '{ print "skip", $3, "(the guest is made from Debian 12 for amd64)" }' <<<"$selected"
fi

mkdir -p "$root/build"
scratch=$(mktemp -d "$root/build/vm.XXXXXX")
. "$here/machine.sh"
trap 'power_off; rm -rf "$scratch"' EXIT
trap 'trap "" INT TERM HUP; exit 1' INT TERM HUP

prepare() {
	if [ "$building" = 1 ]; then
		"$root/tools/install-packages.sh" --vm
		[ -f "$build/build.ninja" ] || CC=gcc meson setup "$build" "$root" --prefix="$root/out" --buildtype=release
		"$root/tools/build.py" --install "$build"
		"$root/tools/build.py" "$build" src/net/test_{verbs,rpc_fabric}
	fi
	image_make
}
call() { # call NAME COMMAND...: on the host, where any failing command ends it
	local log=$root/build/vm-$1.log
	(
		set -e
		# shellcheck source=/dev/null
		[ -z "$file" ] || . "$here/$file"
		"${@:2}"
	) >"$log" 2>&1 </dev/null
	outcome=$?
	[ $outcome = 0 ] && return
	status=1
	{ echo "--- $1 failed. Its log is $log; the end of it:" && tail -n 15 "$log" | sed 's/^/| /'; } >&2
	! is_on || guest logs >>"$log"
}

status=0 file=""
call prepare prepare
[ $outcome = 0 ] || { echo "fail build and image" && exit 1; }
for area in $(cut -d ' ' -f 1 <<<"$selected" | uniq); do
	file=test_$area.sh
	call "$area.setup" setup
	setup_outcome=$outcome
	while read -r _ place name; do
		begin=$SECONDS
		if [ $setup_outcome != 0 ] || ! is_on; then
			echo "fail $name (no guest)"
			continue
		fi
		if [ "$place" = guest ]; then call "$name" guest "$name"; else call "$name" "$name"; fi
		echo "$([ $outcome = 0 ] && echo ok || echo fail) $name ($((SECONDS - begin)) s)"
	done < <(grep "^$area " <<<"$selected")
	power_off
done
exit $status
