/*
 * Sends the requests (OPC_CATCH) with which a resync, rebuild or repair reads from a source.
 * catch_give.c answers them.
 *
 * The source writes its result into a buffer of this target by bulk transfer. The reply gives the
 * length, a checksum, and a position at which the next request continues. The buffer starts small,
 * because most objects are, and grows within the memory budget of the pass.
 */
#define LOG_FACILITY "dtx"

#include <stdlib.h>
#include <string.h>

#include "base/coding/crc.h"
#include "base/invariant.h"
#include "base/time_units.h"
#include "server/rebuild/resync_pass.h"

void
source_req_fini(struct source_req *a)
{
	free(a->buf);
	if (a->budget_bytes != 0)
		byte_sem_put(&a->p->budget->bytes, a->budget_bytes);
}

int
source_req_init(struct source_req *a, struct pass *p, uint32_t target_id, uint8_t verb,
		const uuid_t cont)
{
	memset(a, 0, sizeof(*a));
	a->p = p;
	a->target_id = target_id;
	a->m.verb = verb;
	a->m.up_ver = p->up_ver;
	a->m.lo = p->diverged_from != 0 ? p->diverged_from : p->lo;
	a->m.hi = p->hi;
	uuid_copy(a->m.pool, p->pool->uuid);
	if (cont != NULL)
		uuid_copy(a->m.cont, cont);
	a->size = a->need =
	    verb == CATCH_OBJS || verb == CATCH_IDS ? CATCH_BUF_BYTES : CATCH_FIRST_BYTES;
	a->buf = mem_alloc(a->size);
	return a->buf == NULL ? -DER_NOMEM : 0;
}

static int
reply_accept(struct source_req *a, const struct catch_rep *rep)
{
	if (rep->len > a->size || (rep->more && rep->pos_len == 0))
		return -DER_PROTO;
	a->bad_crc = rep->crc != crc32c(0, a->buf, rep->len);
	if (a->bad_crc)
		return -DER_AGAIN;
	memcpy(a->pos, rep->pos, rep->pos_len);
	a->m.pos = a->pos;
	a->m.pos_len = rep->pos_len;
	a->more = rep->more;
	a->len = rep->len;
	a->found = rep->found;
	a->exact_from = rep->exact_from;
	return 0;
}

static int co_fn
request_send(struct source_req *a, struct rpc_peer *peer, uint64_t *ret_need)
{
	struct dtx_svc *svc = a->p->svc;
	struct rpc_call call = {.opc = OPC_CATCH,
				.map_ver = a->p->map_ver,
				.deadline_ns = xs_now_ns(svc->xs) + CATCH_CALL_MS * MS_NS};
	struct iovec mem = {.iov_base = a->buf, .iov_len = a->size}, body;
	struct rpc_bulk *bulk;
	struct rpc_bulk_desc desc;
	struct catch_rep rep;
	struct codec_wr w;
	int rc = rpc_bulk_create(svc->ep, &mem, 1, RPC_BULK_WRITE, &bulk);

	INVARIANT(a->size >= a->need && a->size <= CATCH_BUF_MAX);
	if (rc != 0)
		return rc;
	desc = rpc_bulk_describe(bulk);
	a->m.bulk = desc.bytes;
	a->m.bulk_len = desc.len;
	codec_wr_init(&w, RPC_INLINE_MAX);
	catch_req_encode(&w, &a->m);
	rc = codec_wr_err(&w);
	if (rc == 0) {
		body = (struct iovec){.iov_base = w.base, .iov_len = w.len};
		call.body = &body;
		call.body_nr = 1;
		rc = rpc_call_send(svc->ep, peer, &call);
	}
	codec_wr_fini(&w);
	rpc_bulk_destroy(bulk);
	if (rc != 0)
		return rc;
	rc = call.status;
	if (rc == 0)
		rc = catch_rep_decode(call.reply, call.reply_len, &rep);
	if (rc == 0)
		rc = reply_accept(a, &rep);
	if (rc == 0)
		*ret_need = rep.need;
	rpc_call_fini(&call);
	return rc;
}

/* Retry a request that was lost or corrupted in transit. A pass has thousands of requests, and
 * would never finish on a lossy network if each loss ended it. */
static int co_fn
request_retry(struct source_req *a, struct rpc_peer *peer, uint64_t *ret_need)
{
	uint32_t tries = 0;
	int rc;

	do {
		a->bad_crc = false;
		rc = request_send(a, peer, ret_need);
	} while ((rc == -DER_UNREACH || a->bad_crc) && ++tries < CATCH_TRIES &&
		 !pass_is_over(a->p));
	return rc;
}

int co_fn
source_req_grow(struct source_req *a)
{
	if (a->need <= a->size)
		return 0;
	if (a->need > CATCH_BUF_MAX)
		return -DER_NOMEM;
	/* Free the old buffer first, because waiting for the budget while holding a part of it
	 * could deadlock. */
	source_req_fini(a);
	a->budget_bytes = byte_sem_get(&a->p->budget->bytes, a->need);
	a->buf = mem_alloc(a->need);
	a->size = a->buf != NULL ? a->need : 0;
	return a->buf != NULL ? 0 : -DER_NOMEM;
}

int co_fn
source_req_next(struct source_req *a)
{
	struct dtx_svc *svc = a->p->svc;
	struct map_target t;
	const struct map_rank *rank;
	struct rpc_peer *peer;
	char uri[RPC_URI_MAX];
	uint64_t need = 0;
	int rc = source_req_grow(a);

	if (rc != 0 || pass_is_over(a->p))
		return rc != 0 ? rc : -DER_AGAIN;
	t = pool_map_target_find(a->p->pool->map, a->target_id);
	rank = t.id == MAP_NO_TARGET ? NULL : pool_map_rank_find(a->p->pool->map, t.rank);
	if (rank == NULL)
		return -DER_NONEXIST;
	rc = rpc_uri_of_tag(rank->uri, t.index + 1, uri, sizeof(uri));
	if (rc == 0)
		rc = rpc_peer_get(svc->ep, uri, &peer);
	if (rc != 0)
		return rc;
	rc = request_retry(a, peer, &need);
	rpc_peer_put(peer);
	if (rc == 0 && pass_is_over(a->p))
		rc = -DER_AGAIN;
	/* A large object gets large replies, so that the budget admits only a few such objects at
	 * once. The indexes of many would evict each other from the source's cache, because hashed
	 * keys are read in random order. */
	if (a->m.verb == CATCH_PULL && a->size >= CATCH_BUF_BYTES && need < CATCH_BULK_BYTES)
		need = CATCH_BULK_BYTES;
	if (rc == 0 && a->more && (a->m.verb == CATCH_PULL || a->m.verb == CATCH_HEADS))
		a->need = need > CATCH_BUF_BYTES ? need : CATCH_BUF_BYTES;
	return rc;
}
