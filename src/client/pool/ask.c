/* Sending a blocking request to the management service with a pool handle (ask.h). */
#include "client/pool/ask.h"

#include "client/event/event.h"
#include "proto/msg.h"

struct asking {
	daos_handle_t poh;
	struct ms_request request;
	ProtobufCBinaryData *handle_field;
	char **pool_field;
};

static int co_fn
ask_op(struct op *op, void *arg)
{
	const struct asking *a = arg;
	POOL_PIN(pool, op->ctx->client, a->poh);

	if (pool == NULL)
		return -DER_NO_HDL;
	*a->handle_field = msg_uuid(pool->handle);
	if (a->pool_field != NULL)
		*a->pool_field = pool->uuid_str;
	return pool_request(op, pool, &a->request);
}

int
pool_ask(daos_handle_t poh, struct ms_request request, ProtobufCBinaryData *handle_field,
	 char **pool_field)
{
	struct asking a = {poh, request, handle_field, pool_field};

	return op_run(NULL, ask_op, &a, sizeof(a));
}
