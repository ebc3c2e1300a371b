# shellcheck shell=bash
# The parts into which the kernel cuts a long write store whole chunks.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

default_tests long_write_stores_whole_chunks
full_tests long_write_ends_exactly long_write_fills_pool long_write_beside_truncation

second=$work/second
second_mount() { mountpoint -q "$second" || start-dfuse.sh -m "$second" --pool tank --cont home; }
long_write() { python3 "$helpers/mount/programs/long_writes.py" "$1" "$mnt/$1" "$second/$1"; }

# A busy machine can hide a call from dfuse for a moment.
few_updates() {
	local before nr
	before=$(metric daos_engine_requests_total 'op=obj_update')
	long_write whole || exit
	nr=$(($(metric daos_engine_requests_total 'op=obj_update') - before))
	echo "32 MiB took $nr updates; parts as they come need over 48"
	[ $nr -ge 32 ] && [ $nr -le 46 ]
}

long_write_stores_whole_chunks() {
	second_mount
	eventually few_updates
}

long_write_ends_exactly() {
	second_mount
	long_write bad_pointer
	long_write size_limit
	long_write killed
}

fills_exactly() {
	local beyond
	dmg pool create --scm-size=32MiB --nvme-size=32MiB small
	daos container create --type=POSIX small full
	start-dfuse.sh -m "$work/full" --pool small --cont full
	beyond=$(python3 "$helpers/mount/programs/long_writes.py" full_pool full/file full/file) || exit
	unmount "$work/full"
	dmg pool destroy --recursive small
	[ "$beyond" = 0 ]
}

long_write_fills_pool() { eventually fills_exactly; }

long_write_beside_truncation() {
	[ -e /proc/sys/vm/unprivileged_userfaultfd ] || skip "this kernel has no userfaultfd"
	[ "$(sysctl -n fs.fuse.max_pages_limit || echo 256)" = $((1048576 / $(getconf PAGESIZE))) ] || skip "the kernel's parts are longer"
	second_mount
	python3 "$helpers/programs/split_calls.py" early_bytes "$second" "$mnt"
}
