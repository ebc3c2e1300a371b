/* Fetching the system's health report from the management service, for `daos health check`. */
#include "client/lib/health.h"

#include "client/event/event.h"
#include "proto/opcodes.h"

struct health_args {
	Mgmt__Credential *cred;
	Health__Reply **ret_reply;
};

static int co_fn
health_op(struct op *op, void *arg)
{
	const struct health_args *args = arg;
	Health__Request req = HEALTH__REQUEST__INIT;

	req.cred = args->cred;
	return op_ms_call(op, OPC_MS_HEALTH, &req.base, &health__reply__descriptor,
			  (ProtobufCMessage **)args->ret_reply);
}

int
dc_mgmt_health(const char *sys, Health__Reply **ret_reply)
{
	struct health_args args = {.ret_reply = ret_reply};
	struct client *client = client_default();
	int rc = client != NULL ? client_attach(client, sys) : -DER_UNINIT;

	if (rc == 0)
		rc = client_credential(client, &args.cred);
	if (rc != 0)
		return rc;
	rc = op_run(NULL, health_op, &args, sizeof(args));
	mgmt__credential__free_unpacked(args.cred, NULL);
	return rc;
}
