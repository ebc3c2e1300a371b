/*
 * The caller's side of sending bulk data ahead (rpc_credit.h). A server grants credits, which are
 * buffers that the caller may write without being asked. This file keeps the credits that the
 * caller holds, and starts the puts (remote writes) that use them.
 */
#include <stdlib.h>
#include <string.h>

#include "base/codec.h"
#include "base/iov.h"
#include "base/mem.h"
#include "net/rpc/rpc_internal.h"

enum { PUT_BYTES = 1 << 20 }; /* the server can use a put only when all of it is there */

struct put {
	struct list link; /* in the list of its bulk's puts */
	struct rpc_peer *peer;
	struct fab_rma op;
};

/* --- credits --- */

static void
allowance_drop(struct rpc_peer *peer, uint32_t idx)
{
	peer->allowance_nr--;
	memmove(peer->allowances + idx, peer->allowances + idx + 1,
		(peer->allowance_nr - idx) * sizeof(*peer->allowances));
}

void
rpc_allowances_forget(struct rpc_peer *peer)
{
	free(peer->allowances);
	peer->allowances = NULL;
	peer->allowance_nr = peer->allowance_room = 0;
}

/* If the credits now exceed RPC_CREDIT_PEER_BYTES, the server has withdrawn the oldest ones, so
 * they are dropped here too. */
void
rpc_allowance_add(struct rpc_peer *peer, const struct wire_frame *frame)
{
	struct rpc_allowance a;
	struct codec_rd rd;
	uint64_t bytes;

	codec_rd_init(&rd, frame->body, frame->body_len);
	a.key = codec_rd_u64(&rd);
	a.addr = codec_rd_u64(&rd);
	bytes = a.bytes = codec_rd_u64(&rd);
	if (!peer->ep->fab->ordered || bytes < RPC_INLINE_MAX || bytes > RPC_CREDIT_PEER_BYTES)
		return;
	for (uint32_t i = peer->allowance_nr; i-- > 0;)
		if ((bytes += peer->allowances[i].bytes) > RPC_CREDIT_PEER_BYTES)
			allowance_drop(peer, i);
	if (mem_grow(&peer->allowances, NULL, &peer->allowance_room, peer->allowance_nr + 1,
		     sizeof(a)) == 0)
		peer->allowances[peer->allowance_nr++] = a;
}

/* The newest credit that is large enough is taken, because it is the least likely to have been
 * withdrawn. */
struct rpc_allowance
rpc_allowance_take(struct rpc_peer *peer, uint64_t bytes)
{
	for (uint32_t i = peer->allowance_nr; bytes > 0 && i-- > 0;) {
		const struct rpc_allowance a = peer->allowances[i];

		if (a.bytes < bytes)
			continue;
		allowance_drop(peer, i);
		return a;
	}
	return (struct rpc_allowance){0};
}

/* --- puts --- */

static void
put_done(struct fab_rma *op, int rc)
{
	struct put *p = op->arg;

	list_del(&p->link);
	rpc_peer_put(p->peer);
	free(p);
}

void
rpc_puts_cancel(struct list *puts)
{
	struct put *p;

	while ((p = list_first(puts, struct put, link)) != NULL) {
		(void)fab_rma_cancel(p->peer->ep->fab, &p->op);
		put_done(&p->op, 0);
	}
}

/* Start one put. Returns how many bytes it has taken from the iterator, or 0 after an error. */
static uint64_t
put_start(struct rpc_peer *peer, struct rpc_allowance to, struct iov_iter *it, struct list *puts)
{
	struct fab_ep *fab = peer->ep->fab;
	struct put *p = mem_new(struct put);
	uint64_t len = 0;

	if (p == NULL)
		return 0;
	p->op.put = p->op.unconfirmed = true;
	p->op.key = to.key;
	p->op.addr = to.addr;
	p->op.done = put_done;
	p->op.arg = p;
	for (struct iovec *v = p->op.iov;
	     len < PUT_BYTES && p->op.iov_nr < fab->rma_iov_max &&
	     iov_iter_next(it, PUT_BYTES - len, &v->iov_base, &v->iov_len);
	     v++, p->op.iov_nr++)
		len += v->iov_len;
	if (fab_rma(fab, peer->fab, &p->op) != 0) {
		free(p);
		return 0;
	}
	p->peer = peer;
	rpc_peer_hold(peer);
	list_push_back(puts, &p->link);
	return len;
}

void
rpc_puts_start(struct rpc_peer *peer, struct rpc_allowance to, const struct iovec *iov,
	       uint32_t iov_nr, struct list *puts)
{
	uint64_t left = iov_total(iov, (int)iov_nr), len = 1;
	struct iov_iter it;

	iov_iter_init(&it, iov, (int)iov_nr);
	for (; left > 0 && len > 0; left -= len, to.addr += len)
		len = put_start(peer, to, &it, puts);
	if (left > 0) { /* a ping makes the server stop waiting */
		peer->ping_now = true;
		rpc_ep_tick_by(peer->ep, xs_now_ns(peer->ep->xs));
	}
}
