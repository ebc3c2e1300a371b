/*
 * Changes an array's summary, which names the groups that the array uses (README.md, "Summaries").
 * The summary's leader reads it, applies the request's verb, writes it, and reads it again.
 *
 * The second read is needed because the write carries the client's request id. If an earlier
 * attempt of that request has committed, the write does nothing, and others may have changed the
 * summary since. The client sees that in the reply, and asks again under a new id.
 */
#define LOG_FACILITY "object"

#include <string.h>

#include <daos_errno.h>

#include "base/invariant.h"
#include "server/dtx/dtx_group.h"
#include "server/object/wide/wide_internal.h"
#include "server/dtx/move.h"

#define KEY_OF(text)                                                                               \
	((daos_key_t){.iov_buf = (text), .iov_buf_len = strlen(text), .iov_len = strlen(text)})

enum { IOD_SUMMARY, IOD_OPEN, IOD_NR };

static void
iods_init(daos_iod_t iods[IOD_NR])
{
	iods[IOD_SUMMARY] = (daos_iod_t){.iod_name = KEY_OF(SUMMARY_AKEY),
					 .iod_type = DAOS_IOD_SINGLE,
					 .iod_size = SUMMARY_BYTES,
					 .iod_nr = 1};
	iods[IOD_OPEN] = (daos_iod_t){.iod_name = KEY_OF(SUMMARY_OPEN_AKEY),
				      .iod_type = DAOS_IOD_SINGLE,
				      .iod_size = 1,
				      .iod_nr = 1};
}

/* --- reading --- */

static int
fetched_take(const struct vos_fetch *f, struct summary *ret_summary)
{
	uint8_t bytes[SUMMARY_BYTES];
	const struct iovec *iov;
	uint32_t nr;
	int rc;

	if (vos_fetch_size(f, IOD_SUMMARY) == 0)
		return 0;
	if (vos_fetch_size(f, IOD_SUMMARY) != sizeof(bytes))
		return -DER_DF_INVAL;
	iov = vos_fetch_iov(f, IOD_SUMMARY, &nr);
	if (iov_to_buf(iov, (int)nr, 0, bytes, sizeof(bytes)) != sizeof(bytes))
		return -DER_DF_INVAL;
	rc = summary_load(bytes, ret_summary);
	ret_summary->closed = vos_fetch_size(f, IOD_OPEN) == 0;
	return rc;
}

/* Read the stored summary. head names the summary's own object, and not the array. */
static int co_fn
stored_read(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head,
	    struct obj_read_order *ro, struct summary *ret_summary)
{
	const daos_key_t dkey = KEY_OF(SUMMARY_DKEY);
	daos_iod_t iods[IOD_NR];
	struct vos_io io = {.oid = obj_oid(head),
			    .epoch = head->epoch != 0 ? head->epoch : UINT64_MAX,
			    .dkey = &dkey,
			    .iods = iods,
			    .iod_nr = IOD_NR,
			    .order = &ro->order};
	struct vos_cont *vos;
	struct vos_fetch *f;
	int rc = cont_vos(cont, false, &vos);

	*ret_summary = (struct summary){0};
	if (rc != 0 || vos == NULL)
		return rc;
	iods_init(iods);
	do
		rc = vos_fetch_begin(vos, &io, 0, &f);
	while (obj_read_again(svc, cont, ro, &rc));
	if (rc == 0) {
		rc = fetched_take(f, ret_summary);
		vos_fetch_end(f);
	}
	return obj_read_damaged(svc, cont, head, rc);
}

int co_fn
obj_summary_read(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		 const struct obj_head *head, struct summary *ret_summary)
{
	const struct obj_head own = {
	    .oid = summary_oid(head->oid), .shard = head->shard, .epoch = head->epoch};
	struct obj_read_order ro;

	if (!summary_possible(head->oid))
		return -DER_INVAL;
	obj_read_order(&ro, in, &own);
	return stored_read(svc, cont, &own, &ro, ret_summary);
}

/* --- changing --- */

struct call {
	struct obj_svc *svc;
	struct rpc_in *in;
	struct cont_shard *cont;
	struct summary_req m;
	struct summary summary;
	uint64_t epoch; /* at which the summary was read; above its generation */
};

/* Read the summary at a new epoch, so that the read waits for what an earlier leader or attempt has
 * left undecided. */
static int co_fn
call_read(struct call *c)
{
	struct obj_head head = c->m.head;
	struct obj_read_order ro;
	int rc = obj_epoch_next(c->svc, &c->epoch);

	if (rc != 0)
		return rc;
	head.epoch = c->epoch;
	obj_would_order(&ro, c->in, c->epoch);
	rc = stored_read(c->svc, c->cont, &head, &ro, &c->summary);
	/* The client asks again after the repair. */
	return rc == -DER_CSUM && dtx_redundant(head.oid) ? -DER_AGAIN : rc;
}

int co_fn
obj_summary_read_decided(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
			 const struct obj_head *head, struct summary *ret_summary)
{
	struct call c = {.svc = svc, .in = in, .cont = cont, .m.head = *head};
	struct co_mutex *lock = obj_groups_lock(svc, head);
	int rc;

	co_mutex_lock(lock);
	rc = call_read(&c);
	co_mutex_unlock(lock);
	*ret_summary = c.summary;
	return rc;
}

/* Store the summary. Every write opens it, and gives it a new generation. */
static int co_fn
call_write(struct call *c)
{
	uint8_t bytes[SUMMARY_BYTES + 1] = {0};
	daos_iod_t iods[IOD_NR];
	const struct obj_rw m = {.head = c->m.head,
				 .dkey = KEY_OF(SUMMARY_DKEY),
				 .iod_nr = IOD_NR,
				 .iods = iods,
				 .inl = bytes,
				 .inl_len = sizeof(bytes)};
	uint64_t epoch;

	INVARIANT(c->summary.generation < c->epoch && c->summary.lowering <= c->epoch);
	INVARIANT(obj_groups_valid(&c->summary.set) && c->summary.limit != 0);
	c->summary.generation = c->epoch;
	iods_init(iods);
	summary_store(&c->summary, bytes);
	return obj_update_entered(c->svc, c->in, &m, c->cont, &epoch);
}

static int co_fn
call_punch(struct call *c, bool whole)
{
	daos_key_t akey = KEY_OF(SUMMARY_OPEN_AKEY);
	struct obj_punch m = {.head = c->m.head, .has_dkey = !whole};

	if (!whole) {
		m.dkey = KEY_OF(SUMMARY_DKEY);
		m.akeys = &akey;
		m.akey_nr = 1;
	}
	return obj_punch_entered(c->svc, c->in, &m, c->cont, &(struct obj_punch_rep){0});
}

static void
cover(struct summary *s, const struct summary_req *m)
{
	if (s->set.prefix == 0)
		*s = (struct summary){.set = obj_groups_first(1), .limit = 1};
	obj_groups_add(&s->set, daos_obj_id2grp_nr(m->head.oid), m->first, m->last, true);
	if (m->dkey <= s->limit)
		return;
	s->limit = m->verb == SUMMARY_EXTEND ? m->dkey : SUMMARY_NO_LIMIT;
}

/* Does the summary still cover all that the proofs of an earlier one let in? */
static bool
includes(const struct summary *s, const struct summary *earlier)
{
	for (uint32_t i = 0; i < obj_groups_nr(&earlier->set); i++) {
		const uint32_t group = obj_groups_at(&earlier->set, i);

		if (!obj_groups_have(&s->set, group, group))
			return false;
	}
	return s->limit >= earlier->limit && s->lowering == earlier->lowering;
}

/* Return whether the summary names a lost group. An intact array must not grow into one, because
 * its size could then no longer be read. */
static bool
reaches_lost_group(const struct call *c)
{
	const struct obj_head *head = &c->m.head;
	const struct obj_groups *set = &c->summary.set;
	struct dtx_group home;

	if (c->cont->losses.nr == 0 || dtx_group_of(c->cont, head->oid, head->shard, &home) != 0)
		return false;
	for (uint32_t i = 0; i < obj_groups_nr(set); i++) {
		const uint32_t number = obj_groups_at(set, i), size = home.shape.group_size;

		if (loss_group_is_lost(c->cont, head->oid,
				       (home.first / size + number) % home.shape.group_nr * size))
			return true;
	}
	return false;
}

enum { UNCHANGED = 1 };

static int co_fn
verb_apply(struct call *c)
{
	const struct summary_req *m = &c->m;
	struct summary *s = &c->summary;
	const struct summary stored = *s;

	if (m->verb == SUMMARY_ENTER || m->verb == SUMMARY_EXTEND) {
		if (summary_covers(s, m->first, m->last, m->dkey) && s->generation > m->generation)
			return UNCHANGED;
		cover(s, m);
		INVARIANT(includes(s, &stored));
		INVARIANT(obj_groups_have(&s->set, m->first, m->last) && m->dkey <= s->limit);
		return reaches_lost_group(c) ? -DER_DATA_LOSS : call_write(c);
	}
	if (s->set.prefix == 0)
		return UNCHANGED;
	switch (m->verb) {
	case SUMMARY_LOWER:
		s->limit = m->dkey > 0 ? m->dkey : 1;
		s->lowering = c->epoch;
		return call_write(c);
	case SUMMARY_CONFIRM:
		if (s->lowering == 0 || s->lowering != m->generation)
			return UNCHANGED;
		s->lowering = 0;
		return call_write(c);
	case SUMMARY_CLOSE:
		return s->closed ? UNCHANGED : call_punch(c, false);
	default:
		return s->closed && s->generation == m->generation ? call_punch(c, true)
								   : UNCHANGED;
	}
}

static int co_fn
call_run_locked(struct call *c)
{
	int rc = xs_now_ns(c->svc->xs) < c->in->deadline_ns ? call_read(c) : -DER_AGAIN;

	if (rc == 0)
		rc = verb_apply(c);
	if (rc == UNCHANGED) {
		/* The client will not wait for a late copy of this request, which must not write.
		 */
		refused_note(c->svc->dtx->refused, &c->m.head, -DER_EXIST);
		return 0;
	}
	return rc == 0 || rc == -DER_EXIST ? call_read(c) : rc;
}

static int
request_check(const struct summary_req *m)
{
	return oid_is_summary(m->head.oid) && !oid_is_mark(m->head.oid) && m->head.flags == 0 &&
		       m->head.epoch == 0 && m->last < daos_obj_id2grp_nr(m->head.oid)
		   ? 0
		   : -DER_INVAL;
}

static uint64_t
truncated(const struct call *c)
{
	const struct obj_head array = {.oid = summary_array(c->m.head.oid),
				       .shard = c->m.head.shard};

	return obj_span_truncated(c->svc, c->cont, &array);
}

/* Return whether the client can use the reply as a proof for its writes. The reply to
 * obj_truncated_ask() is none. */
static bool
gives_proof(const struct summary_req *m)
{
	return m->verb < SUMMARY_CONFIRM || (m->verb == SUMMARY_CONFIRM && m->generation != 0);
}

/* Return whether the request must wait for a truncation. A truncation has told only the groups that
 * were used when it began, so no other group may come into use. */
static bool
must_wait(const struct call *c)
{
	if ((gives_proof(&c->m) || c->m.verb == SUMMARY_CLOSE) &&
	    obj_mark_is_near(c->svc, c->cont, summary_array(c->m.head.oid)))
		return true;
	return (c->m.verb == SUMMARY_ENTER || c->m.verb == SUMMARY_EXTEND) &&
	       truncated(c) == UINT64_MAX;
}

static int co_fn
call_run(struct call *c)
{
	const struct obj_head array = {.oid = summary_array(c->m.head.oid),
				       .shard = c->m.head.shard};
	struct co_mutex *lock = obj_groups_lock(c->svc, &c->m.head);
	const uint64_t fail_nr = c->svc->wide.cut_fail_nr;
	int rc;

	if (c->m.verb == SUMMARY_TRUNCATE)
		return obj_mark_truncate(c->svc, c->in, c->cont, &c->m);
	if (c->m.verb == SUMMARY_FINISH)
		return obj_mark_finish(c->svc, c->cont, &array);
	rc = gives_proof(&c->m) ? obj_mark_admit_proof(c->svc, c->cont, &array) : 0;
	if (rc != 0)
		return rc;
	co_mutex_lock(lock);
	/* A truncation may have left its mark while this request waited for the lock. */
	rc = must_wait(c) || fail_nr != c->svc->wide.cut_fail_nr ? -DER_AGAIN : call_run_locked(c);
	co_mutex_unlock(lock);
	if (rc == 0 && must_wait(c))
		rc = -DER_AGAIN;
	if (rc == 0 && c->m.want_truncated)
		c->summary.truncated = truncated(c);
	return rc;
}

void
obj_summary_handle(struct rpc_in *in, void *arg)
{
	struct call c = {.svc = arg, .in = in};
	uint8_t buf[1 + SUMMARY_BYTES + sizeof(uint64_t)];
	struct codec_wr w;
	int rc = summary_req_decode(in->body, in->body_len, &c.m);

	if (rc == 0)
		rc = obj_begin(c.svc, in, &c.m.head, CAP_WRITE, &c.cont);
	if (rc == 0)
		rc = request_check(&c.m);
	if (rc == 0)
		rc = call_run(&c);
	codec_wr_init_fixed(&w, buf, sizeof(buf));
	summary_rep_encode(&w, &c.summary);
	obj_finish(c.svc, in, c.cont, rc, &w);
}
