/* A blocking call that moves much data gets worker threads (runtime/workers.h) until it returns. */
#ifndef CLIENT_LONG_CALL_H
#define CLIENT_LONG_CALL_H

#include "client/core/client.h"

constexpr uint64_t LONG_CALL_BYTES = 8 << 20;

/* Count a request of op that moves so many bytes. call_bytes is the length of the whole call, or 0
 * if that is unknown. */
void long_call_count(struct op *op, uint64_t bytes, uint64_t call_bytes);

#endif
