#!/usr/bin/env bash
# Install and run the committed state of this clone on other systems. Needs root and a network; each check takes 5 to 15 minutes.
#
#   tests/install/run.sh CHECK...
#
#   packages        build the Debian packages; use them in a bare Debian 12, then remove them
#   rpm             the same with the RPM packages, which rpm installs there without their dependencies
#   archive         build the relocatable archive; use it with glibc 2.34, and in Debian 13
#   upgrade         replace the Debian packages of the last release while its services and a mount run
#   prefix          in a bare Debian 12, clone a file:// URL and install it to a prefix, as an ordinary user
#   debian13        run ./quickstart.sh in Debian 13; debian13_tests runs ./check.sh there
#   container       run ./quickstart.sh and ./check.sh in a bare Debian 12 with the restrictions of plain Docker
#
# The bare systems from debootstrap are kept in $DAOS_TEST_ROOTS (default: build/roots), and each check works on a copy.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
top=${here%/tests/install}
. "$here/roots.sh"
last_release=ceeaf65ba
die() { echo "ERROR: $1" >&2; exit 2; }

new_root() { # new_root RELEASE: sets root to a fresh copy, with the user "user", this clone as /srv/daos.git, and inside.sh
	bootstrap "$1"
	root=$roots/copy.$$
	trap 'rm -rf --one-file-system "$root"' EXIT
	cp -a "$roots/$1" "$root"
	cp /etc/resolv.conf /etc/hosts "$root/etc"
	cp "$here/inside.sh" "$root/usr/local/bin/inside"
	git clone -q --bare --depth 1 "file://$top" "$root/srv/daos.git"
	chroot "$root" sh -c 'useradd --create-home user && chown -R user /srv/daos.git'
}

inside() { # inside online|offline USER STEP: run a step of inside.sh
	echo "--- $3"
	enter "$1" runuser -l "$2" -s /bin/bash -c "inside $3"
}

booted() { # booted STEP: boot the root with systemd, offline and in a control group of its own, and run the step as a service
	local cgroup status=0
	echo "--- $1"
	cgroup=$(findmnt -nft cgroup2 -o TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)/daos-test.$$
	cat >"$root/etc/systemd/system/step.service" <<-EOF
		[Unit]
		SuccessAction=exit
		FailureAction=exit
		[Service]
		Type=oneshot
		ExecStart=inside $1
		StandardOutput=truncate:/srv/step.log
		TimeoutStartSec=600
	EOF
	mkdir "$cgroup"
	(
		echo $BASHPID >"$cgroup/cgroup.procs"
		enter offline sh -c 'mount -t cgroup2 cgroup2 /sys/fs/cgroup && exec env -i container=test /lib/systemd/systemd --unit=step.service'
	) || status=$?
	find "$cgroup" -depth -type d -delete
	cat "$root/srv/step.log"
	return $status
}

check_packages() {
	"$top/tools/build-packages.sh"
	new_root bookworm
	cp "$top"/build/packages/*.deb "$root/srv"
	inside online root install_packages
	inside offline user use_packages
	booted use_services
	inside online root remove_packages
	inside offline user find_data
}

check_rpm() {
	"$top/tools/build-packages.sh" --rpm
	new_root bookworm
	cp "$top"/build/packages/*.rpm "$top/tools/packages.txt" "$root/srv"
	inside online root install_rpms
	inside offline user use_packages
	booted use_services
	inside offline root remove_rpms
	inside offline user find_data
}

check_archive() {
	"$top/tools/build-packages.sh" --archive
	"$here/archive.sh" "$top"/build/packages/*.tar.gz
}

check_upgrade() {
	local old=$top/build/packages-$last_release
	if ! compgen -G "$old/build/packages/*.deb" >/dev/null; then
		mkdir -p "$old"
		git -C "$top" archive $last_release | tar -x -C "$old"
		DEB_CFLAGS_APPEND=-Wno-error=implicit-function-declaration "$old/tools/build-packages.sh" # 10.0.0 lacks an include
	fi
	"$top/tools/build-packages.sh"
	new_root bookworm
	mkdir "$root/srv/new"
	cp "$old"/build/packages/*.deb "$root/srv"
	cp "$top"/build/packages/*.deb "$root/srv/new"
	rm -f "$root"/srv/new/{*-dbgsym,daos-csi,daos-deploy}_*
	inside online root install_packages
	inside online root fetch_upgrade
	booted upgrade_services
}

check_prefix() {
	new_root bookworm
	"$top/tools/install-toolchain.sh" "$root/usr/local"
	inside online root install_git
	inside offline user clone
	inside online root install_dependencies
	inside offline user use_prefix
}

check_debian13() {
	new_root trixie
	"$top/tools/install-toolchain.sh" "$root/usr/local"
	inside online root install_git
	inside offline user clone
	inside online root install_for_build
	inside offline root run_quickstart
}

check_debian13_tests() {
	new_root trixie
	"$top/tools/install-toolchain.sh" "$root/usr/local"
	inside online root install_git
	inside offline user clone
	inside online root install_for_tests
	inside offline root run_tests
}

check_container() {
	new_root bookworm
	"$top/tools/install-toolchain.sh" "$root/usr/local"
	inside online root install_git
	inside offline user clone
	inside online root install_for_build
	inside offline root start_contained
	inside online root install_for_tests
	inside offline root test_contained
}

[ $# -gt 0 ] || set -- --help
for check in "$@"; do
	case $check in
	packages | rpm | archive | upgrade | prefix | debian13 | debian13_tests | container) [ "$EUID" = 0 ] || die "run it as root: it mounts, and enters other systems" ;;
	-h | --help) exec sed -n '2,14s/^# \{0,1\}//p' "$0" ;;
	*) die "no check is called '$check' (--help shows them)" ;;
	esac
done
for check in "$@"; do
	("check_$check")
	echo "ok $check"
done
