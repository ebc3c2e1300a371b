/* Appending without the append lock, for libdfs. */
#ifndef CLIENT_ARRAY_KNOWN_END_H
#define CLIENT_ARRAY_KNOWN_END_H

#include <daos_array.h>

/* Append with one update, and get its epoch. The array must have had this size at some moment of
 * the caller's call, because the servers check only the end of that chunk. -DER_TX_RESTART: nothing
 * was written, and dc_array_append() has to do it. */
__attribute__((visibility("default"))) int
dc_array_append_at(daos_handle_t oh, d_sg_list_t *sgl, daos_size_t size, daos_epoch_t *ret_epoch);

#endif
