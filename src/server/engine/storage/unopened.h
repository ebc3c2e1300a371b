/* The shards that an engine cannot open, for its request to join. */
#ifndef SERVER_ENGINE_UNOPENED_H
#define SERVER_ENGINE_UNOPENED_H

#include "server/engine/engine_internal.h"

/* List the pool shards that the engine could not open. The caller frees the data of *ret_list. */
int co_fn engine_unopened(struct engine *e, ProtobufCBinaryData *ret_list);

#endif
