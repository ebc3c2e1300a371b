/* Large buffers that a context keeps for its next requests. malloc() would return them to the
 * kernel, and the page faults of a new one cost more than the parity that fills it. */
#ifndef CLIENT_SPARE_H
#define CLIENT_SPARE_H

#include "client/core/client.h"

/* Returns a buffer of that size, or nullptr without memory. */
[[nodiscard]] void *ctx_spare_get(struct ctx *ctx, size_t bytes);
/* Give back a buffer of ctx_spare_get(). */
void ctx_spare_put(struct ctx *ctx, void *buf, size_t bytes);

#endif
