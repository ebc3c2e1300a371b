/*
 * The tokens that name clients (proto/object/use_proto.h), and asking how long such a client has
 * been silent.
 */
#define LOG_FACILITY "object"

#include "base/err.h"
#include "client/event/event.h"
#include "client/lib/for_dfs.h"
#include "client/lib/delegation.h"
#include "client/object/obj_internal.h"
#include "proto/hold_report.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "proto/object/use_proto.h"

uint64_t
cont_token(struct cont *cont)
{
	return client_token(cont->handle,
			    hold_node(&cont->hold).len != 0 ? cont->hold.node : NULL) ^
	       (uint64_t)cont->hold_number << TOKEN_HOLD_SHIFT;
}

static void
machines_print(const Mgmt__ContClientsRep *rep, char text[DC_MACHINES_BYTES])
{
	size_t len = 0;

	text[0] = '\0';
	for (size_t i = 0; i < rep->n_machines && i < rep->n_silent_ms; i++)
		if (rep->silent_ms[i] < SESSION_SILENT_MS &&
		    len + strlen(rep->machines[i]) + 2 <= DC_MACHINES_BYTES)
			len += snprintf(text + len, DC_MACHINES_BYTES - len, "%s%s",
					len > 0 ? "," : "", rep->machines[i]);
}

int co_fn
cont_silences(struct op *op, struct cont *cont, struct use_clients *clients, uint32_t *ret_ms,
	      char *ret_machines)
{
	Mgmt__ContClientsReq req = MGMT__CONT_CLIENTS_REQ__INIT;
	Mgmt__ContClientsRep *rep = NULL;
	int rc;

	req.cont_handle = msg_uuid(cont->handle);
	req.tokens = clients->tokens;
	req.n_tokens = clients->nr;
	rc = cont_request(op, cont,
			  &(struct ms_request){.opc = OPC_MS_CONT_CLIENTS,
					       .msg = &req.base,
					       .rep_desc = &mgmt__cont_clients_rep__descriptor,
					       .ret_rep = &rep});
	if (rc != 0)
		return rc;
	if (rep->n_silent_ms != clients->nr)
		rc = -DER_PROTO;
	for (uint32_t i = 0; rc == 0 && i < clients->nr; i++)
		ret_ms[i] = rep->silent_ms[i];
	if (rc == 0 && ret_machines != NULL)
		machines_print(rep, ret_machines);
	mgmt__cont_clients_rep__free_unpacked(rep, NULL);
	return rc;
}

int
dc_cont_token(daos_handle_t coh, uint64_t *ret_token)
{
	CONT_PIN(cont, client_default(), coh);

	if (cont == NULL)
		return -DER_NO_HDL;
	*ret_token = cont_token(cont);
	return 0;
}

void
dc_cont_uuids(daos_handle_t coh, uuid_t ret_pool, uuid_t ret_cont)
{
	CONT_PIN(cont, client_default(), coh);

	uuid_clear(ret_pool);
	uuid_clear(ret_cont);
	if (cont == NULL)
		return;
	uuid_copy(ret_pool, cont->pool->uuid);
	uuid_copy(ret_cont, cont->uuid);
}

struct silence {
	daos_handle_t coh;
	struct use_clients clients;
	uint32_t ms;
};

static int co_fn
silence_op(struct op *op, void *arg)
{
	struct silence *s = arg;
	CONT_PIN(cont, op->ctx->client, s->coh);

	return cont != NULL ? cont_silences(op, cont, &s->clients, &s->ms, NULL) : -DER_NO_HDL;
}

int
dc_cont_silence(daos_handle_t coh, uint64_t token, uint32_t *ret_ms)
{
	struct silence s = {.coh = coh, .clients = {.nr = 1, .tokens = {token}}};
	int rc = op_run(NULL, silence_op, &s, sizeof(s));

	*ret_ms = s.ms;
	return rc;
}
