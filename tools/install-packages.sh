#!/usr/bin/env bash
# Install what building and running needs: the Debian packages named in tools/packages.txt, with --test also those of
# tools/packages-test.txt and of the manual, and with --full those of tools/packages-full.txt as well. --manual, --deploy, --packaging,
# --kubernetes, --vm and --arm add those of the list with that name. --client, as the last option, omits what only the server needs.
# Does nothing, and needs neither root nor a network, when all of them are there already.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
lists=("$here/packages.txt")
case ${1:-} in
--test) lists+=("$here"/packages-{test,manual}.txt) ;;
--full) lists+=("$here"/packages-{test,manual,full}.txt) ;;
--manual | --deploy | --packaging | --kubernetes | --vm | --arm) lists+=("$here/packages-${1#--}.txt") ;;
esac
command -v dpkg-query >/dev/null || exit 0 # "meson setup" names the libraries that are missing
omitted='#.*'
[[ " $* " != *" --client "* ]] || omitted+='|lib(blkid|raft|uring)-dev|e2fsprogs'
mapfile -t wanted < <(grep -hvxE "$omitted" "${lists[@]}" | sort -u)

missing=()
have=$({ dpkg-query -W -f '${Package} ${db:Status-Status}\n' "${wanted[@]}" 2>/dev/null || true; } | # fails when it misses one
	awk '$2 == "installed" {print $1}')
for p in "${wanted[@]}"; do
	grep -qxF "$p" <<<"$have" || missing+=("$p")
done
[ ${#missing[@]} -eq 0 ] && exit 0

if [ "$(id -u)" -ne 0 ]; then
	echo "ERROR: these Debian packages are missing; install them as root and try again:" >&2
	echo "  apt-get install -y ${missing[*]}" >&2
	exit 1
fi
echo "Installing ${#missing[@]} Debian packages: ${missing[*]}"
log=$(mktemp /tmp/daos-packages.XXXXXX.log)
export DEBIAN_FRONTEND=noninteractive
for try in 1 2 3; do # unattended upgrades hold dpkg's lock for minutes on a new machine
	if { apt-get update -q && apt-get install -y -q -o DPkg::Lock::Timeout=600 --no-install-recommends "${missing[@]}"; } >"$log" 2>&1; then
		rm -f "$log"
		# Without it, fusermount3 lets a user mount but not unmount. A system without systemd may lack it.
		[ -e /etc/mtab ] || [ -L /etc/mtab ] || ln -s ../proc/self/mounts /etc/mtab
		exit 0
	fi
	sleep $((try * 5))
done
echo "ERROR: installing packages failed; the log is $log; its end:" >&2
tail -n 5 "$log" >&2
exit 1
