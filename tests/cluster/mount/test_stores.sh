# shellcheck shell=bash
# Exclusive pages: stores into shared mappings that no msync follows.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

default_tests stores_are_seen increments_are_atomic lmdb_sees_every_commit readers_keep_their_pages
full_tests stores_outlast_restarts

setup() {
	qs --ranks 3 --no-copy
	start-dfuse.sh -m "$work/second" --pool tank --cont home
	start-dfuse.sh -m "$work/third" --pool tank --cont home
}
stores() { /usr/bin/python3 "$helpers/programs/stores.py" "${FUNCNAME[1]}" "$mnt" "$work/second" "$work/third"; }

stores_are_seen() { stores; }
increments_are_atomic() { stores; }
lmdb_sees_every_commit() { stores; }
readers_keep_their_pages() { stores; }
stores_outlast_restarts() { CONTROL_FILE=$work/sys/etc/daos_control.yml stores; }
