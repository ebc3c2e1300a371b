/*
 * The watches of one target (proto/watch.h).
 *
 * The table is in memory and has a fixed size. It may name a watcher in vain, which costs the
 * writer some time, but must not miss a reader of the last WATCH_LEASE_MS. So everything counts as
 * watched in a bucket that has overflowed, and after a start or a new map. The watch of a dkey's
 * creator gives way instead, because nearly all of those are never needed.
 */
#define LOG_FACILITY "object"

#include <string.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/mem.h"
#include "proto/watch.h"
#include "server/dtx/dtx_internal.h"
#include "server/object/obj_internal.h"

enum { BUCKET_NR = 1 << 15, WAY_NR = 5, LIFE_MS = 600000, SEVERAL = 0 };

struct watch {
	uint32_t tag : 31; /* 0: free */
	uint32_t of_creator : 1;
	uint32_t watcher; /* or SEVERAL */
	uint32_t at_ms;   /* wraps around */
};

struct obj_watch_bucket {
	struct watch ways[WAY_NR];
	uint32_t overflow_ms; /* 0: never */
};

struct lookup {
	struct obj_watch_bucket *bucket;
	struct watch *found; /* or NULL */
	uint32_t tag, caller, now_ms;
};

static struct lookup
look_up(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_head *head,
	const daos_key_t *dkey)
{
	uint64_t seed = hash_combine(cont->node.hash, hash_combine(head->oid.lo, head->oid.hi));
	uint64_t hash = hash_bytes(dkey->iov_buf, dkey->iov_len, seed);
	struct lookup l = {.tag = (uint32_t)(hash >> 33) | 1,
			   .caller = (uint32_t)(head->flags >> 32),
			   .now_ms = (uint32_t)(xs_now_ns(svc->xs) / 1000000) | 1};

	if (svc->watches == NULL)
		return l;
	l.bucket = &svc->watches[hash % BUCKET_NR];
	for (struct watch *w = l.bucket->ways; w < l.bucket->ways + WAY_NR; w++) {
		if (w->tag != 0 && l.now_ms - w->at_ms > LIFE_MS)
			w->tag = 0;
		if (w->tag == l.tag)
			l.found = w;
	}
	return l;
}

static bool
is_promised(const struct watch *w, uint32_t now_ms)
{
	return w->tag != 0 && !w->of_creator && now_ms - w->at_ms <= WATCH_LEASE_MS;
}

/* A free way, or else the oldest that may go. NULL: there is none. */
static struct watch *
way_take(const struct lookup *l)
{
	struct watch *best = NULL;

	for (struct watch *w = l->bucket->ways; w < l->bucket->ways + WAY_NR; w++) {
		if (w->tag == 0)
			return w;
		if (!is_promised(w, l->now_ms) &&
		    (best == NULL || l->now_ms - w->at_ms > l->now_ms - best->at_ms))
			best = w;
	}
	return best;
}

static int
table_make(struct obj_svc *svc)
{
	if (svc->watches == NULL)
		svc->watches = mem_calloc(BUCKET_NR, sizeof(*svc->watches));
	return svc->watches != NULL ? 0 : -DER_NOMEM;
}

bool
obj_watch_refuses(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_head *head,
		  const daos_key_t *dkey)
{
	uint64_t map_ns = cont->pool->map_ns;
	struct lookup l;

	if ((head->flags & OBJ_UNWATCHED) == 0)
		return false;
	if (map_ns != 0 && xs_now_ns(svc->xs) - map_ns <= WATCH_LEASE_MS * 1000000ull)
		return true;
	if (obj_delegs_watched(svc, cont, head->oid))
		return true;
	l = look_up(svc, cont, head, dkey);
	if (l.bucket != NULL && l.bucket->overflow_ms != 0 &&
	    l.now_ms - l.bucket->overflow_ms <= WATCH_LEASE_MS)
		return true;
	return l.found != NULL && l.found->watcher != l.caller;
}

void
obj_watch_inserted(struct obj_svc *svc, const struct rpc_in *in, const struct cont_shard *cont,
		   const struct obj_rw *m)
{
	uint32_t begin_ms =
	    (uint32_t)(((const struct obj_frame *)in->priv)->begin_ns / 1000000) | 1;
	struct watch *w;
	struct lookup l;

	if ((m->head.flags & OBJ_WATCH) == 0 || table_make(svc) != 0)
		return;
	l = look_up(svc, cont, &m->head, &m->dkey);
	if (l.found != NULL && l.now_ms - l.found->at_ms <= l.now_ms - begin_ms) {
		l.found->watcher = l.found->watcher == l.caller ? l.caller : SEVERAL;
		return; /* a reader may have seen the new dkey already */
	}
	w = l.found != NULL ? l.found : way_take(&l);
	if (w != NULL && l.caller != 0)
		*w = (struct watch){
		    .tag = l.tag, .of_creator = 1, .watcher = l.caller, .at_ms = l.now_ms};
	else if (l.found != NULL)
		l.found->tag = 0;
}

/* --- readers --- */

static bool
is_unwatched_update(const struct obj_head *head, const daos_key_t *dkey, const struct obj_rw *m)
{
	return (head->flags & OBJ_UNWATCHED) != 0 && head->oid.lo == m->head.oid.lo &&
	       head->oid.hi == m->head.oid.hi && dkey != NULL && dkey->iov_len == m->dkey.iov_len &&
	       memcmp(dkey->iov_buf, m->dkey.iov_buf, dkey->iov_len) == 0;
}

/* Where to wait for an update that may have found the dkey unwatched; NULL: there is none. */
static struct co_waitq *
update_under_way(struct obj_svc *svc, const struct obj_rw *m)
{
	const struct list *pos;

	list_for_each (pos, &svc->flights) {
		const struct obj_flight *f = list_entry(pos, const struct obj_flight, link);

		if (is_unwatched_update(f->head, f->dkey, m))
			return &svc->landed;
	}
	list_for_each (pos, &svc->dtx->by_age) {
		const struct dtx_change *c = list_entry(pos, const struct dtx_change, age);

		if (is_unwatched_update(c->head, c->dkey, m))
			return &svc->dtx->left;
	}
	return NULL;
}

static int co_fn
watch_begin(struct obj_svc *svc, const struct rpc_in *in, const struct cont_shard *cont,
	    const struct obj_rw *m)
{
	struct co_waitq *wq;
	struct lookup l;
	struct watch *w;
	bool alone;
	int rc = table_make(svc);

	if (rc != 0)
		return rc;
	l = look_up(svc, cont, &m->head, &m->dkey);
	alone = l.found == NULL || l.found->watcher == l.caller;
	w = l.found != NULL ? l.found : way_take(&l);
	if (w != NULL)
		*w = (struct watch){
		    .tag = l.tag, .watcher = alone ? l.caller : SEVERAL, .at_ms = l.now_ms};
	else
		l.bucket->overflow_ms = l.now_ms;
	/* Such an update is not told of this reader, so the reader has to see it. */
	while (rc == 0 && (wq = update_under_way(svc, m)) != NULL)
		rc = co_waitq_wait(wq, in->deadline_ns) != 0 ? -DER_AGAIN : 0;
	return rc;
}

int co_fn
obj_watch_fetch(struct obj_svc *svc, const struct rpc_in *in, const struct cont_shard *cont,
		struct obj_rw *m)
{
	int rc = obj_watch_refuses(svc, cont, &m->head, &m->dkey) ? -DER_EXIST : 0;

	if (rc == 0 && (m->head.flags & OBJ_WATCH) != 0)
		rc = watch_begin(svc, in, cont, m);
	m->head.flags &= ~watch_part(m->head.flags);
	return rc;
}
