/* Sending the requests of one size, and timing them. */
#include <stdlib.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "cli/self_test/self_test.h"
#include "client/event/event.h"
#include "proto/security/credential.h"
#include "proto/opcodes.h"
#include "proto/transfer.pb-c.h"
#include "runtime/os_clock.h"

#define ROUND_NS (CREDENTIAL_LIFE_S / 5 * SECOND_NS) /* each round gets a new credential */

struct run {
	struct measurement *m;
	Mgmt__Credential *cred;
	struct iovec buffer; /* of all requests, because its content does not matter */
	uint64_t next, total;
	uint64_t round_end_ns;
};

static int co_fn
call_send(struct op *op, struct rpc_peer *peer, uint32_t opc, struct iovec body)
{
	struct rpc_call call = {.opc = opc, .body = &body, .body_nr = 1};
	int rc = op_rpc(op, peer, &call);

	if (rc == 0)
		rc = call.status;
	rpc_call_fini(&call);
	return rc;
}

static int co_fn
transfer_send(struct op *op, struct rpc_peer *peer, const struct run *r,
	      const struct rpc_bulk *bulk)
{
	struct payload out = r->m->request, in = r->m->reply;
	Transfer__Request req = TRANSFER__REQUEST__INIT;
	CLEANUP(freep)
	uint8_t *body = NULL;

	req.cred = r->cred;
	req.payload = (ProtobufCBinaryData){out.bulk ? 0 : out.bytes, r->buffer.iov_base};
	req.pull_bytes = out.bulk ? out.bytes : 0;
	req.reply_bytes = in.bulk ? 0 : in.bytes;
	req.push_bytes = in.bulk ? in.bytes : 0;
	if (bulk != NULL) {
		struct rpc_bulk_desc desc = rpc_bulk_describe(bulk);

		req.bulk = (ProtobufCBinaryData){desc.len, (uint8_t *)desc.bytes};
	}
	body = mem_alloc(transfer__request__get_packed_size(&req));
	if (body == NULL)
		return -DER_NOMEM;
	return call_send(op, peer, OPC_ENG_TRANSFER,
			 (struct iovec){body, transfer__request__pack(&req, body)});
}

/* Send one request and wait for its reply. If no bulk is needed and both have the same size, it
 * sends an echo. That carries no credential, and so shows the cost of the network alone. */
static int co_fn
round_trip(struct op *op, const struct run *r, const struct endpoint *e)
{
	struct payload out = r->m->request, in = r->m->reply;
	uint32_t access = (out.bulk ? RPC_BULK_READ : 0) | (in.bulk ? RPC_BULK_WRITE : 0);
	struct rpc_bulk *bulk = NULL;
	struct rpc_peer *peer;
	int rc = ctx_peer(op->ctx, e->rank->dru_rank, e->rank->dru_uri, MAX(e->tag, 1) - 1, &peer);

	if (rc == 0 && access == 0 && out.bytes == in.bytes)
		return call_send(op, peer, OPC_ENG_ECHO,
				 (struct iovec){r->buffer.iov_base, out.bytes});
	if (rc == 0 && access != 0)
		rc = rpc_bulk_create(op->ctx->ep, &r->buffer, 1, access, &bulk);
	if (rc == 0)
		rc = transfer_send(op, peer, r, bulk);
	if (bulk != NULL)
		rpc_bulk_destroy(bulk);
	return rc;
}

struct trip {
	const struct run *run;
	struct endpoint *to;
};

static int co_fn
trip_time(struct op *op, void *arg)
{
	const struct trip *trip = arg;
	struct endpoint *e = trip->to;
	uint64_t begin_ns = xs_now_fresh_ns(xs_self()), ns;
	int rc = e->rc != 0 ? e->rc : round_trip(op, trip->run, e);

	if (rc != 0) {
		e->rc = rc;
		return 0;
	}
	ns = xs_now_fresh_ns(xs_self()) - begin_ns;
	e->min_ns = e->done_nr++ == 0 ? ns : MIN(e->min_ns, ns);
	e->max_ns = MAX(e->max_ns, ns);
	e->sum_ns += ns;
	return 0;
}

static int
lane_run(void *arg, uint32_t lane)
{
	struct run *r = arg;
	int rc = 0;

	for (uint64_t now;
	     rc == 0 && r->next < r->total && (now = monotonic_ns()) < r->round_end_ns;) {
		struct trip trip = {r, &r->m->endpoints[r->next++ % r->m->endpoint_nr]};

		progress_tell(&r->m->progress, (struct progress_count){r->next, r->total}, now);
		rc = op_run(NULL, trip_time, &trip, sizeof(trip));
	}
	return rc;
}

static int
repeat(struct run *r, uint32_t repetition_nr)
{
	struct measurement *m = r->m;
	int rc = 0;

	r->next = m->took_ns = 0;
	r->total = (uint64_t)repetition_nr * m->endpoint_nr;
	m->progress.begin_ns = monotonic_ns();
	for (struct endpoint *e = m->endpoints; e < m->endpoints + m->endpoint_nr; e++)
		*e = (struct endpoint){e->rank, e->tag, e->rc};
	while (rc == 0 && r->next < r->total &&
	       (rc = client_credential(client_default(), &r->cred)) == 0) {
		uint64_t begin_ns = monotonic_ns();

		r->round_end_ns = begin_ns + ROUND_NS;
		rc = dc_together(MIN(m->in_flight, r->total), lane_run, r);
		m->took_ns += monotonic_ns() - begin_ns;
		mgmt__credential__free_unpacked(r->cred, NULL);
	}
	progress_clear(&m->progress);
	return rc;
}

int
measure(struct measurement *m)
{
	struct run r = {.m = m, .buffer.iov_len = MAX(m->request.bytes, m->reply.bytes)};
	int rc;

	r.buffer.iov_base = mem_calloc(1, r.buffer.iov_len + 1);
	if (r.buffer.iov_base == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < m->endpoint_nr; i++)
		m->endpoints[i].rc = 0;
	rc = repeat(&r, 1); /* makes the connections, and does not count */
	if (rc == 0)
		rc = repeat(&r, m->repetition_nr);
	free(r.buffer.iov_base);
	return rc;
}
