/*
 * Telling members what was decided.
 *
 * Commits for one target and container gather in a queue. They leave with the next prepare request
 * for that target, and so share its log write. If none comes in time, they get a message of their
 * own. Nobody waits for them, and none is repeated: a member that was not told asks.
 */
#define LOG_FACILITY "dtx"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/iov.h"
#include "net/rpc/rpc_start.h"
#include "server/dtx/dtx_internal.h"

enum { REFS_FIXED = 4 };

struct outq {
	struct hnode node; /* svc->outq_of */
	struct list link;  /* svc->outqs or svc->patient_outqs, which are in the order of due_ns */
	struct dtx_svc *svc;
	uuid_t pool, cont;
	uint32_t target_id;
	uint64_t due_ns;
	uint32_t nr, cap;
	struct dtx_ref *refs;
	struct dtx_ref fixed[REFS_FIXED];
};

/* --- one message --- */

static int
states_take(const struct rpc_call *call, uint32_t nr, uint8_t *states)
{
	uint8_t all[DTX_REFS_MAX];
	struct dtx_resolve_rep rep;
	int rc = dtx_resolve_rep_decode(call->reply, call->reply_len, all, &rep);

	if (rc == 0 && rep.nr != nr)
		rc = -DER_PROTO;
	if (rc == 0)
		memcpy(states, all, nr);
	return rc;
}

static int co_fn
resolve_send(struct dtx_svc *svc, struct rpc_peer *peer, const struct dtx_resolve *m,
	     uint32_t map_ver, uint64_t deadline_ns, uint8_t *states)
{
	struct rpc_call call = {
	    .opc = OPC_DTX_RESOLVE, .map_ver = map_ver, .deadline_ns = deadline_ns};
	struct codec_wr w;
	struct iovec body;
	int rc;

	codec_wr_init(&w, RPC_INLINE_MAX);
	dtx_resolve_encode(&w, m);
	rc = codec_wr_err(&w);
	if (rc == 0) {
		body = (struct iovec){.iov_base = w.base, .iov_len = w.len};
		call.body = &body;
		call.body_nr = 1;
		rc = rpc_call_send(svc->ep, peer, &call);
	}
	codec_wr_fini(&w);
	if (rc != 0)
		return rc;
	rc = call.status;
	if (rc == 0 && states != NULL)
		rc = states_take(&call, m->nr, states);
	rpc_call_fini(&call);
	return rc;
}

int co_fn
dtx_resolve_call(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
		 uint8_t verb, struct dtx_ref *refs, uint32_t nr, uint32_t map_ver,
		 uint64_t deadline_ns, uint8_t *states)
{
	struct dtx_resolve m = {.verb = verb, .nr = nr, .refs = refs};
	struct rpc_peer *peer;
	int rc;

	uuid_copy(m.pool, cont->pool->uuid);
	uuid_copy(m.cont, cont->uuid);
	rc = dtx_peer(svc, cont, target_id, &peer);
	if (rc != 0)
		return rc;
	rc = resolve_send(svc, peer, &m, map_ver, deadline_ns, states);
	rpc_peer_put(peer);
	return rc;
}

/* --- queues --- */

static struct outq *
outq_find(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id)
{
	return HTABLE_FIND(q, struct outq, node, &svc->outq_of, hash_u64(target_id),
			   q->target_id == target_id &&
			       memcmp(q->cont, cont->uuid, sizeof(uuid_t)) == 0 &&
			       memcmp(q->pool, cont->pool->uuid, sizeof(uuid_t)) == 0);
}

static struct outq *
outq_get(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id)
{
	struct outq *q = outq_find(svc, cont, target_id);

	if (q != NULL || (q = mem_new(struct outq)) == NULL)
		return q;
	*q = (struct outq){.svc = svc,
			   .target_id = target_id,
			   .due_ns = UINT64_MAX,
			   .cap = REFS_FIXED,
			   .refs = q->fixed};
	uuid_copy(q->pool, cont->pool->uuid);
	uuid_copy(q->cont, cont->uuid);
	list_init(&q->link);
	htable_insert(&svc->outq_of, &q->node, hash_u64(target_id));
	return q;
}

static void
outq_unlink(struct outq *q)
{
	htable_remove(&q->svc->outq_of, &q->node);
	list_del(&q->link);
	q->svc->outq_nr -= q->nr;
}

static void
outq_free(struct outq *q)
{
	if (q->refs != q->fixed)
		free(q->refs);
	free(q);
}

static struct outq *
outq_next(struct dtx_svc *svc)
{
	struct outq *a = list_first(&svc->outqs, struct outq, link);
	struct outq *b = list_first(&svc->patient_outqs, struct outq, link);

	return a == NULL || (b != NULL && b->due_ns < a->due_ns) ? b : a;
}

/* The container is only looked for: one that is gone has nobody to be told. */
static void co_fn
outq_send(void *arg)
{
	struct outq *q = arg;
	struct dtx_svc *svc = q->svc;
	struct cont_shard *cont;
	uint64_t deadline = xs_now_ns(svc->xs) + DTX_ASK_MS * 1000000ull;
	int rc;

	if (cont_enter_known(svc->conts, q->pool, q->cont, &cont) == 0) {
		rc = dtx_resolve_call(svc, cont, q->target_id, DTX_COMMIT, q->refs, q->nr,
				      cont->pool->map_ver, deadline, NULL);
		if (rc != 0)
			log_debug("%u decisions not told to target %u: " ERR_F, q->nr, q->target_id,
				  ERR_P(rc));
		cont_leave(cont);
	}
	outq_free(q);
	if (--svc->tell_nr == 0)
		co_waitq_wake_all(&svc->work);
}

static void
outq_flush(struct outq *q)
{
	outq_unlink(q);
	q->svc->tell_nr++;
	if (co_spawn(q->svc->xs, outq_send, q) != 0) {
		q->svc->tell_nr--;
		outq_free(q);
	}
}

static void
enqueue(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
	const struct dtx_ref *ref, bool patient)
{
	uint64_t due_ns = xs_now_ns(svc->xs) + (patient ? DTX_RIDE_MS : DTX_TELL_MS) * 1000000ull;
	struct outq *q = outq_get(svc, cont, target_id);

	if (q == NULL || mem_grow(&q->refs, q->fixed, &q->cap, q->nr + 1, sizeof(*ref)) != 0)
		return; /* it will ask */
	q->refs[q->nr++] = *ref;
	svc->outq_nr++;
	if (due_ns < q->due_ns) {
		q->due_ns = due_ns;
		list_del(&q->link);
		list_push_back(patient ? &svc->patient_outqs : &svc->outqs, &q->link);
	}
	if (svc->tell_wake_ns == 0 || due_ns < svc->tell_wake_ns)
		co_waitq_wake_all(&svc->work);
	if (!svc->stopping && (q->nr == DTX_TELL_NR || svc->outq_nr > DTX_UNTOLD_MAX))
		outq_flush(q->nr == DTX_TELL_NR ? q : outq_next(svc));
}

void
dtx_tell(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
	 const struct dtx_ref *ref)
{
	enqueue(svc, cont, target_id, ref, false);
}

void
dtx_tell_later(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
	       const struct dtx_ref *ref)
{
	enqueue(svc, cont, target_id, ref, true);
}

bool
dtx_is_untold(const struct dtx_svc *svc, const struct dtx_ref *ref)
{
	const struct list *pos;

	list_for_each (pos, &svc->patient_outqs) {
		const struct outq *q = list_entry(pos, const struct outq, link);

		for (const struct dtx_ref *r = q->refs; r < q->refs + q->nr; r++)
			if (r->epoch == ref->epoch && r->seq == ref->seq &&
			    memcmp(r->client, ref->client, sizeof(r->client)) == 0)
				return true;
	}
	return false;
}

static size_t
commits_take(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id, uint8_t *buf,
	     size_t room)
{
	struct outq *q = outq_find(svc, cont, target_id);
	struct codec_wr w;
	uint32_t nr;

	if (q == NULL)
		return 0;
	codec_wr_init_fixed(&w, buf, room);
	nr = dtx_commits_encode(&w, room, q->refs, q->nr);
	q->nr -= nr;
	svc->outq_nr -= nr;
	memmove(q->refs, q->refs + nr, q->nr * sizeof(*q->refs));
	if (q->nr == 0) {
		outq_unlink(q);
		outq_free(q);
	}
	return w.len;
}

int co_fn
dtx_prepare_start(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
		  struct rpc_peer *peer, struct dtx_prepare *p, struct iovec *first)
{
	size_t len = iov_total(p->call.body, (int)p->call.body_nr);
	uint8_t buf[DTX_COMMITS_BYTES];
	int rc;

	len = len < RPC_INLINE_MAX
		  ? commits_take(svc, cont, target_id, buf, MIN(RPC_INLINE_MAX - len, sizeof(buf)))
		  : 0;
	if (len > 0) {
		*first = (struct iovec){.iov_base = buf, .iov_len = len};
		p->call.body = first;
		p->call.body_nr++;
	}
	rc = rpc_call_start(svc->ep, peer, &p->call);
	*first = (struct iovec){0};
	p->call.body = NULL;
	p->commits = rc == 0 && len > 0 ? mem_dup(buf, len) : NULL;
	p->commits_len = len;
	return rc;
}

int co_fn
dtx_prepare_wait(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
		 struct dtx_prepare *p)
{
	int rc = rpc_call_wait(&p->call);

	/* The member may have refused the request before it looked at the commits. */
	if (rc == 0 && p->call.status != 0 && p->commits != NULL) {
		struct dtx_commits commits;

		dtx_commits_decode(p->commits, p->commits_len, &commits);
		for (uint32_t i = 0; i < commits.nr; i++)
			dtx_tell(svc, cont, target_id, &commits.refs[i]);
	}
	free(p->commits);
	return rc;
}

void
dtx_tell_now(struct dtx_svc *svc)
{
	struct outq *q;

	while ((q = outq_next(svc)) != NULL)
		outq_flush(q);
}

void co_fn
dtx_tell_run(struct dtx_svc *svc)
{
	while (!svc->stopping) {
		struct outq *q = outq_next(svc);
		uint64_t now_ns = xs_now_ns(svc->xs);

		if (q != NULL && q->due_ns <= now_ns) {
			outq_flush(q);
			continue;
		}
		svc->tell_wake_ns = q != NULL ? q->due_ns : 0;
		co_waitq_wait(&svc->work, svc->tell_wake_ns);
	}
	while (svc->tell_nr > 0)
		co_waitq_wait(&svc->work, 0);
}

void co_fn
dtx_tell_rest(struct dtx_svc *svc)
{
	uint64_t until = xs_now_ns(svc->xs) + DTX_REST_MS * 1000000ull;

	dtx_tell_now(svc);
	while (svc->tell_nr > 0 && xs_now_ns(svc->xs) < until)
		co_waitq_wait(&svc->work, until);
}

void
dtx_tell_fini(struct dtx_svc *svc)
{
	struct outq *q;

	while ((q = outq_next(svc)) != NULL) {
		outq_unlink(q);
		outq_free(q);
	}
	htable_fini(&svc->outq_of);
}
