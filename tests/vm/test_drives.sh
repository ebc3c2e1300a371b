# shellcheck shell=bash
# NVMe drives with blocks of 4 KiB, of which one is pulled out while its engine runs.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

host_tests nvme_pulled

setup() {
	drives_blank 0 1 2 3 4
	power_on 0 1 2 3
	guest system_start
}
by_address() { echo "/tmp/engine1 class: nvme, bdev_list: ['0000:00:12.0', '0000:00:1$1.0']"; }
system_configure() { # system_configure DRIVE: one engine names its drives by path, and the other by address
	configure ofi+tcp lo 2 "/tmp/engine0 class: kdev, bdev_list: [$(drive_path 0), $(drive_path 1)]" "$(by_address "$1")"
}
system_start() {
	drives_await 0 1 2 3
	system_configure 3
	daemons_start
	dmg storage scan --verbose | tee /tmp/scan
	grep -q 0000:00:13.0 /tmp/scan
	dmg storage format
	dmg pool create --scm-size=64MiB --nvme-size=512MiB tank
	container tank home RP_2GX
	files tank home both 0 16 0 both 20 1 8388608
}

nvme_pulled() {
	drive_pull 3
	guest work_without 3
	drive_plug 4
	guest replace_by 4
	drive_pull 0
	drive_pull 1
	guest read_without 0 1
}
is_gone() { [ ! -e "/sys/bus/pci/devices/0000:00:1$1.0" ]; }
work_without() {
	eventually is_gone "$1"
	files tank home read 0 16 0 read 20 1 8388608 both 30 8 0 both 40 1 4194304
	eventually pool_shows tank disabled=1
	joined 2
}
replace_by() {
	drives_await "$1"
	system_configure "$1"
	dmg storage format --replace
	eventually pool_shows tank disabled=0
	eventually pool_shows tank 'redundancy: normal'
}
read_without() { # the engine with the new drive has everything
	eventually is_gone "$1"
	eventually is_gone "$2"
	files tank home read 0 16 0 read 20 1 8388608 read 30 8 0 read 40 1 4194304
}
