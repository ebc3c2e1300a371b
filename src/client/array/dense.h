/* Reads of an array of bytes that take one round trip, for libdfs. */
#ifndef CLIENT_ARRAY_DENSE_H
#define CLIENT_ARRAY_DENSE_H

#include <daos_types.h>

/* Ask for the data and the size of an array of bytes at the same time. -DER_MISMATCH: it has
 * another size, or a hole; buf is undefined then. */
__attribute__((visibility("default"))) int dc_array_read_dense(daos_handle_t oh, void *buf,
							       daos_size_t size);
/* Read from the beginning up to the first hole or the end, and at most *inout_len bytes. */
__attribute__((visibility("default"))) int dc_array_read_first(daos_handle_t oh, daos_handle_t th,
							       void *buf, daos_size_t *inout_len);

#endif
