/* Punching a short array in a transaction, as libdaos exports it for libdfs. */
#ifndef CLIENT_LIB_SHORT_PUNCH_H
#define CLIENT_LIB_SHORT_PUNCH_H

#include <daos_types.h>

#pragma GCC visibility push(default)

enum { DC_SHORT_BYTES = 1 << 20 };
#define DC_SIZE_UNKNOWN UINT64_MAX

/*
 * Punch a redundant byte array of one chunk and at most DC_SHORT_BYTES, only on the members that
 * store it. An unknown size costs one query. If the size is too low, the commit fails with
 * -DER_TX_RESTART.
 *
 * After an error the transaction is unchanged. -DER_OVERFLOW: the array is longer. -DER_NOSYS: the
 * pool or the container is too old, or a member is absent.
 */
int dc_tx_punch_short(daos_handle_t th, daos_handle_t oh, daos_size_t size);

#pragma GCC visibility pop

#endif
