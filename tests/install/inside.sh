#!/usr/bin/env bash
# The steps of run.sh that run inside a bare system: inside STEP
set -euo pipefail
trap 'echo "failed at line $LINENO: $BASH_COMMAND" >&2' ERR
set -E
export DEBIAN_FRONTEND=noninteractive
packages=(daos-client daos-server daos-s3 daos-csi daos-deploy daos-dev python3-daos daos-examples)

install() { apt-get install -y -qq --no-install-recommends "$@" >/tmp/apt.log 2>&1 || { tail /tmp/apt.log; return 1; }; }

run_example() { # run_example PREFIX
	[ "$EUID" != 0 ]
	"$1/bin/daos-local" start --size 2GiB
	eval "$("$1/bin/daos-local" env)"
	"$1/share/daos/examples/job.sh"
	LD_PRELOAD=$1/lib64/libpil4dfs.so cp /etc/os-release /tmp/daos-user/tank/home/kept
	cmp /etc/os-release /tmp/daos-user/tank/home/kept
}

# --- packages ---

install_packages() {
	apt-get update -qq
	install /srv/daos-{client,server}_*.deb # these two must bring all that they need
	daos_server version
	rm -f /srv/*-dbgsym_*
	install /srv/*.deb systemd
	systemd-analyze verify --man=no /lib/systemd/system/daos_{server,agent}.service
}
use_packages() {
	run_example /usr
	daos container create --type=PYTHON tank dicts
	python3 -c 'import pydaos; assert pydaos.DCont("tank", "dicts").dict("d", {"a": "b"})["a"] == b"b"'
	mpicc.mpich -o dfs_io /usr/share/daos/examples/dfs_io.c -ldfs -ldaos
	ldd dfs_io | grep /usr/lib64/libdfs.so
	bash -lec '. /usr/share/modules/init/bash; module load daos; [ "$DAOS_PREFIX" = /usr ]'
	daos-local stop
}
as_user() { runuser -u user -- "$@"; }
restarted() { [ "$(systemctl show --value -p NRestarts "$1")" = 1 ] && systemctl -q is-active "$1"; }
use_services() { # with the sample configuration, as docs/setup/install.md describes it
	local unit
	trap 'journalctl -n 40 -u daos_server -u daos_agent' EXIT
	daos_server generate-certs
	systemctl enable --now daos_server daos_agent
	dmg storage format
	dmg pool create --size 1GiB --user user@ tank
	as_user daos container create --type=POSIX tank mine
	as_user daos container set-attr tank mine kept:yes
	for unit in daos_server daos_agent; do
		systemctl kill --kill-whom=main --signal=KILL $unit
		for _ in $(seq 300); do restarted $unit && break; sleep 0.2; done
		restarted $unit
		as_user daos container get-attr tank mine kept | grep yes
	done
	systemctl reload daos_server daos_agent
	test -f /etc/logrotate.d/daos_server -a -f /etc/logrotate.d/daos_agent
	as_user daos container get-attr tank mine kept | grep yes
	as_user env -C /home/user /usr/share/daos/examples/job.sh
	systemctl stop daos_server daos_agent
	[ "$(systemctl show --value -p Result daos_server daos_agent | xargs)" = "success success" ]
	systemctl start daos_server daos_agent # it does not wait for the engines
	for _ in $(seq 300); do dmg system query 2>&1 | grep Joined && break; sleep 0.2; done
	as_user daos container get-attr tank mine kept | grep yes
	trap - EXIT
}
stored() { find /var/lib/daos_server /etc/daos/certs /home/user/.local -type f -printf '%p %s %T@ %u\n' | sort; }
remove_packages() {
	local before
	before=$(stored)
	grep -q engine0/scm/ <<<"$before"
	apt-get purge -y -qq "${packages[@]}" >/tmp/apt.log 2>&1
	if find /usr -name '*daos*' -o -name 'libpil4dfs*' | grep .; then false; fi
	[ "$(stored)" = "$before" ]
	install /srv/daos-{client,server}_*.deb
}
find_data() {
	daos-local start
	cmp /etc/os-release /tmp/daos-user/tank/home/kept
	daos-local remove
}

fetch_upgrade() { install --download-only /srv/new/*.deb; }
upgrade_services() { # as docs/operation/upgrade.md describes it
	local mount=/home/user/mine old
	old=$(dpkg-query -Wf '${Version}' daos-server)
	trap 'journalctl -n 40 -u daos_server -u daos_agent' EXIT
	echo '# edited' >>/etc/daos/daos_server.yml
	daos_server generate-certs
	systemctl enable --now daos_server daos_agent
	dmg storage format
	dmg pool create --size 1GiB --user user@ tank
	as_user daos container create --type=POSIX tank mine
	as_user mkdir $mount
	as_user dfuse -m $mount --pool tank --cont mine --disable-caching
	as_user cp /bin/bash $mount/before

	install -o Dpkg::Options::=--force-confold /srv/new/*.deb
	grep -x '# edited' /etc/daos/daos_server.yml
	dmg system query -v | grep -F "$old"
	dmg system restart --rolling --force
	dmg system query -v | grep -F "$(dpkg-query -Wf '${Version}' daos-server)"
	systemctl restart daos_agent
	as_user cp /bin/bash $mount/between
	as_user dfuse --replace $mount
	dmg system upgrade
	dmg pool upgrade tank
	as_user cmp /bin/bash $mount/before
	as_user cmp /bin/bash $mount/between
	as_user fusermount3 -u $mount
	as_user env -C /home/user /usr/share/daos/examples/job.sh
	trap - EXIT
}

install_rpms() {
	local libraries
	mapfile -t libraries < <(grep -e '-dev$' /srv/packages.txt)
	apt-get update -qq
	install "${libraries[@]}" rpm fuse3 systemd environment-modules gcc make mpich libmpich-dev
	# EL and SLES search these places by themselves.
	echo /usr/lib64 >/etc/ld.so.conf.d/lib64.conf
	echo /usr/lib64/python3.11/site-packages >/usr/lib/python3/dist-packages/lib64.pth
	echo /usr/share/modulefiles >>/etc/environment-modules/modulespath
	ln -sf ../proc/self/mounts /etc/mtab
	rpm --install --nodeps /srv/*.rpm
	id daos_server daos_agent daos_s3
	systemd-analyze verify --man=no /usr/lib/systemd/system/daos_{server,agent,s3}.service
}
remove_rpms() {
	local before
	before=$(stored)
	echo '# edited' >>/etc/daos/daos_server.yml
	rpm --reinstall --nodeps /srv/*.rpm
	grep -x '# edited' /etc/daos/daos_server.yml
	rpm --erase "${packages[@]/%-dev/-devel}"
	if find /usr -name '*daos*' -o -name 'libpil4dfs*' | grep .; then false; fi
	[ "$(stored)" = "$before" ]
	rpm --install --nodeps /srv/daos-{client,server}-*.rpm
}

# --- from a clone ---

install_git() {
	apt-get update -qq
	install git
}
clone() {
	git clone -q file:///srv/daos.git daos
	if [ ! -e /usr/bin/meson ]; then # an ordinary user is told what to ask for, and nothing is built
		daos/quickstart.sh 2>refusal && return 1
		grep 'is not installed; docs/setup/install.md#without-root' refusal
		[ ! -e daos/build/quick ]
	fi
}
install_for_build() { /home/user/daos/tools/install-packages.sh; }
install_dependencies() {
	install_for_build
	install environment-modules mpich libmpich-dev # for the example job
}
use_prefix() {
	meson setup daos/build daos --prefix="$HOME/opt" -Dtests=false -Dwerror=false -Doptimization=0 >setup.log
	meson install -C daos/build >install.log
	rm -rf daos # the installation must not need its sources
	run_example "$HOME/opt"
	daos-local remove
}
run_quickstart() {
	/home/user/daos/quickstart.sh --size 2GiB | tee started
	grep 'is back with all that it missed' started
	/home/user/daos/quickstart.sh --clean
}
install_for_tests() { # debootstrap omits the security updates, which have clang 22
	echo "deb http://deb.debian.org/debian-security $(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)-security main" >>/etc/apt/sources.list
	/home/user/daos/tools/install-packages.sh --test
}
run_tests() { /home/user/daos/check.sh; }
contained() { time /home/user/daos/tests/install/contained.py "/home/user/daos/$1" "${@:2}"; }
start_contained() {
	contained quickstart.sh | tee started
	grep 'all copies equal their sources' started
	contained quickstart.sh --clean
}
test_contained() {
	contained check.sh
	grep '^ok rebuilt_without_mount' /home/user/daos/build/system.log
}

"$1"
