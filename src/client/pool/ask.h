/* A blocking request to the management service, for commands that have a pool handle. */
#ifndef CLIENT_POOL_ASK_H
#define CLIENT_POOL_ASK_H

#include "client/pool/pool.h"

/* Sends the request. It first fills in two of its fields: *handle_field with the handle, and
 * *pool_field with the pool's uuid as text. pool_field may be NULL. */
int pool_ask(daos_handle_t poh, struct ms_request request, ProtobufCBinaryData *handle_field,
	     char **pool_field);

#endif
