# shellcheck shell=bash
# Exclusive pages: stores into shared mappings that no msync follows.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

default_tests later_write_wins
full_tests later_store_wins write_beats_two_nodes
full_tests many_files_are_exclusive slices_stay_with_their_nodes moves_keep_the_time
full_tests stores_are_seen written_page_is_taken increments_are_atomic
default_tests lmdb_sees_every_commit
full_tests readers_keep_their_pages
full_tests first_store_meets_no_timeout
full_tests removed_before_writeback first_node_returns replaced_beside_stores stores_outlast_restarts write_wins_after_replacement
full_tests replaced_beside_moving_pages

setup() {
	qs --ranks 3 --no-copy
	start-dfuse.sh -m "$work/second" --pool tank --cont home
	start-dfuse.sh -m "$work/third" --pool tank --cont home
}
stores() { /usr/bin/python3 "$helpers/programs/stores.py" "${FUNCNAME[1]}" "$mnt" "$work/second" "$work/third"; }

many_files_are_exclusive() { stores; }
slices_stay_with_their_nodes() { stores; }
replaced_beside_stores() { stores; }
replaced_beside_moving_pages() { stores; }
write_wins_after_replacement() { stores; }
later_write_wins() { stores; }
moves_keep_the_time() { stores; }
later_store_wins() { stores; }
write_beats_two_nodes() { stores; }
first_store_meets_no_timeout() { stores; }
first_node_returns() { stores; }
stores_are_seen() { stores; }
written_page_is_taken() { stores; }
increments_are_atomic() { stores; }
lmdb_sees_every_commit() { stores; }
readers_keep_their_pages() { stores; }
stores_outlast_restarts() { CONTROL_FILE=$work/sys/etc/daos_control.yml stores; }

removed_before_writeback() {
	local mnt=$work/removed
	daos container create --type=POSIX tank removed
	start-dfuse.sh -m "$mnt" --pool tank --cont removed
	stores
	unmount "$mnt"
	says 'leaked OIDs in namespace = 0' daos filesystem check tank removed --flags=print
}
