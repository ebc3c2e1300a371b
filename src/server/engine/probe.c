/* What any client may ask of any endpoint of an engine: an echo, and the version. */
#include <string.h>

#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"

static void
echo(struct rpc_in *in, void *arg)
{
	const struct iovec body = {.iov_base = (void *)in->body, .iov_len = in->body_len};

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
