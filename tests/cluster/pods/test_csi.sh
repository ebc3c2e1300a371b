# shellcheck shell=bash
# The driver for Kubernetes, called as the kubelet and the sidecars call it.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

default_tests csi_controller csi_node
full_tests csi_takeover csi_without_servers csi_delayed

driver() { GRPC_ENABLE_FORK_SUPPORT=0 /usr/bin/python3 -B "$helpers/pods/driver.py" -v "$1"; }

csi_controller() {
	dmg pool set-prop tank keep_destroyed:1d
	driver Controller
}
csi_node() { driver Node; }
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
