/* Writes to an array of bytes that never undo what another client writes. libdaos exports these for
 * libdfs. They give -DER_AGAIN if they cannot do that, and may then have written some chunks. */
#ifndef CLIENT_ARRAY_MERGE_H
#define CLIENT_ARRAY_MERGE_H

#include <daos_types.h>

#pragma GCC visibility push(default)

/* Return an epoch that is at least that of every write which this client has made or read. */
daos_epoch_t dc_epoch_seen(void);
/* Return the newest epoch of an array. Every write that the array lacks afterwards gets a higher
 * epoch than dc_epoch_seen() had before. */
int dc_array_fence(daos_handle_t oh, daos_epoch_t *ret_epoch);
/* Write a range if nobody has changed it after that epoch. */
int dc_array_write_unchanged(daos_handle_t oh, const void *data, daos_off_t off, daos_size_t len,
			     daos_epoch_t since);
/* Write the bytes of data that differ from the original, as one extent in each chunk. */
int dc_array_merge(daos_handle_t oh, const void *data, const void *original, daos_off_t off,
		   daos_size_t len);

#pragma GCC visibility pop

#endif
