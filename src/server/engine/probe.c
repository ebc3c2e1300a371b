/* What any client may ask of any endpoint of an engine: an echo, and the version. */
#include <string.h>

#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"

/* A caller without rights has a short queue. One that does not read is not waited for long. */
enum { ROOM_WAIT_NS = 100000, ROOM_WAIT_NR = 2000 };

static void co_fn
echo(struct rpc_in *in, void *arg)
{
	const struct iovec body = {.iov_base = (void *)in->body, .iov_len = in->body_len};

	for (uint32_t i = 0; i < ROOM_WAIT_NR && !rpc_reply_has_room(in, in->body_len); i++)
		co_sleep_ns(ROOM_WAIT_NS);
	rpc_reply(in, 0, &body, 1);
}

static void
version(struct rpc_in *in, void *arg)
{
	const struct iovec body = {.iov_base = DAOS_VERSION_STR,
				   .iov_len = strlen(DAOS_VERSION_STR)};

	rpc_reply(in, 0, &body, 1);
}

int
engine_probe_register(struct rpc_ep *ep)
{
	int rc = rpc_register(ep, OPC_ENG_ECHO, echo, NULL);

	return rc != 0 ? rc : rpc_register(ep, OPC_ENG_VERSION, version, NULL);
}
