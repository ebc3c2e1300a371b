/* Questions to an engine that need no pool: an echo, and its version. They are not repeated. */
#include "client/lib/probe.h"

#include <assert.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include <daos_mgmt.h>

#include "client/event/event.h"
#include "proto/opcodes.h"

static_assert((int)ECHO_MAX_BYTES == RPC_INLINE_MAX, "an echo travels in its message");

struct probe {
	const struct daos_rank_uri *rank;
	uint32_t tag, opc;
	struct iovec body;
	char text[32]; /* the beginning of the reply */
	bool echoed;   /* the reply is the request */
};

static int co_fn
probe_op(struct op *op, void *arg)
{
	struct probe *p = arg;
	struct rpc_call call = {.opc = p->opc, .body = &p->body, .body_nr = 1};
	struct rpc_peer *peer;
	int rc = ctx_peer(op->ctx, p->rank->dru_rank, p->rank->dru_uri, p->tag, &peer);

	if (rc == 0)
		rc = op_rpc(op, peer, &call);
	if (rc == 0)
		rc = call.status;
	p->echoed = call.reply_len == p->body.iov_len;
	if (rc == 0 && call.reply_len > 0) {
		p->echoed = p->echoed && memcmp(call.reply, p->body.iov_base, call.reply_len) == 0;
		memcpy(p->text, call.reply,
		       call.reply_len < sizeof(p->text) ? call.reply_len : sizeof(p->text) - 1);
	}
	rpc_call_fini(&call);
	return rc;
}

int
dc_net_echo(const struct daos_rank_uri *rank, uint32_t tag, const void *buf, size_t len)
{
	struct probe p = {
	    .rank = rank, .tag = tag, .opc = OPC_ENG_ECHO, .body = {(void *)buf, len}};
	int rc = op_run(NULL, probe_op, &p, sizeof(p));

	return rc == 0 && !p.echoed ? -DER_MISMATCH : rc;
}

/* The version of the first rank that answers. */
int
dc_mgmt_srv_version(uint32_t *major, uint32_t *minor, uint32_t *patch, char **tag)
{
	static char no_tag[] = "";
	uint32_t *const parts[] = {major, minor, patch};
	struct probe p = {.opc = OPC_ENG_VERSION, .body.iov_base = no_tag};
	struct daos_sys_info *info;
	char *at = p.text;
	int rc;

	if (major == NULL || minor == NULL || patch == NULL || tag == NULL)
		return -DER_INVAL;
	rc = daos_mgmt_get_sys_info(NULL, &info);
	if (rc != 0)
		return rc;
	rc = -DER_UNREACH;
	for (uint32_t i = 0; rc != 0 && i < info->dsi_nr_ranks; i++) {
		p.rank = &info->dsi_ranks[i];
		rc = op_run(NULL, probe_op, &p, sizeof(p));
	}
	daos_mgmt_put_sys_info(info);
	for (size_t i = 0; rc == 0 && i < countof(parts); i++) {
		*parts[i] = (uint32_t)strtoul(at, &at, 10);
		at += *at == '.';
	}
	*tag = no_tag;
	return rc;
}
