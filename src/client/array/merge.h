/*
 * Writes to an array of bytes that never undo what another client writes. libdaos exports these for
 * libdfs. They fail with -DER_AGAIN if another client's write is in the way, and may then have
 * written some chunks. That includes a truncation that may have ended after the epoch uncut_since,
 * unless this is 0.
 */
#ifndef CLIENT_ARRAY_MERGE_H
#define CLIENT_ARRAY_MERGE_H

#include <daos_types.h>

#pragma GCC visibility push(default)

/* Return an epoch that is at least that of every write which this client has made or read. */
daos_epoch_t dc_epoch_seen(void);
/* Get the newest epoch of an array. It also advances the targets' clocks: every write that they
 * have not stored yet gets a higher epoch than dc_epoch_seen() returned before the call. */
int dc_array_fence(daos_handle_t oh, daos_epoch_t *ret_epoch);
/* Write a range if nobody has changed it after that epoch. */
int dc_array_write_unchanged(daos_handle_t oh, const void *data, daos_off_t off, daos_size_t len,
			     daos_epoch_t since, daos_epoch_t uncut_since);
/* Write the bytes of data that differ from the original, as one extent in each chunk. With
 * `yields`, only those that still have their original value.
 * -DER_NONEXIST: the array ends before the range does, and uncut_since is not 0. */
int dc_array_merge(daos_handle_t oh, const void *data, const void *original, daos_off_t off,
		   daos_size_t len, daos_epoch_t uncut_since, bool yields);

#pragma GCC visibility pop

#endif
