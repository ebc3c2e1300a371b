# shellcheck shell=bash
# The driver for Kubernetes, called as the kubelet and the sidecars call it.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests csi_man_page csi_controller csi_node
full_tests csi_administration csi_user_namespaces csi_takeover csi_without_servers csi_delayed csi_unreadable

driver() { DMG_CONFIG=$work/sys/etc/daos_control.yml GRPC_ENABLE_FORK_SUPPORT=0 /usr/bin/python3 -B "$helpers/pods/driver.py" -v "$1"; }

csi_man_page() { # it has the options of every command
	local command
	diff <(for command in '' controller node mounts check; do daos-csi $command --help; done | grep -oE -- '--[a-z-]+' | grep -vx -e --help | sort -u) \
		<(sed 's/\\-/-/g' "$root/docs/man/daos-csi.8" | grep -oE -- '--[a-z-]+' | sort -u)
}
csi_controller() {
	dmg pool set-prop tank keep_destroyed:1d
	dmg pool create --ranks=0 --size=256MiB second
	driver Controller
	dmg pool destroy second
}
csi_node() { driver Node; }
csi_administration() { driver Administration; }
csi_user_namespaces() {
	need_kernel 6.12
	driver UserNamespaces
}
csi_takeover() {
	no_rebuilds
	ENGINES=$(engines) driver Takeover
}
csi_without_servers() {
	no_rebuilds
	ENGINES=$(engines) driver WithoutServers
}
csi_delayed() {
	no_rebuilds
	ENGINES=$(engines) driver Delayed
}
csi_unreadable() {
	dmg pool create --ranks=3 --size=256MiB lonely
	daos container create --type=POSIX lonely fragile
	no_rebuilds
	driver Unreadable
}
