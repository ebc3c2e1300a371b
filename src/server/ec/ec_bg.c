/*
 * Folding in the background, on the leader of a dkey.
 *
 * When a dkey that was written is due (ec_note.c) its arrays are looked through for stripes to
 * fold, one after the other. A fold is led like any change that runs alone on its key (dtx_lead()):
 * it is worked out when its epoch is known and before members are asked, so a second attempt works
 * it out anew. Only parity members take part; before, data members are asked to hold what it refers
 * to, and when it is decided, to let go of the rest.
 *
 * What is not noted any more finds ec_scan.c. Asleep when nothing is noted. While a snapshot is
 * being taken (history is held from some epoch on) nothing is folded: its epoch is not known yet. A
 * fold that cannot be done now is noted again.
 */
#define LOG_FACILITY "ec"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/code_probe.h"
#include "base/coding/crc.h"
#include "base/err.h"
#include "base/invariant.h"
#include "base/iov.h"
#include "base/log.h"
#include "base/mem.h"
#include "proto/object/ec_proto.h"
#include "proto/object/obj_text.h"
#include "proto/opcodes.h"
#include "server/cont/cont_snaps.h"
#include "server/dtx/dtx_group.h"
#include "server/ec/ec_internal.h"
#include "server/ec/ec_note.h"
#include "server/share/steps.h"
#include "store/vos/vos_modified.h"

enum {
	FOLD_CALL_MS = 10000,
	FOLD_INLINE_MAX = 32 << 10, /* parity sent in a message, beside 15 KiB of keys */
};

/* Do these extents of a fold end with an extent list? */
static bool
is_short(const daos_recx_t *recxs, uint32_t nr)
{
	return nr > 0 && recxs[nr - 1].rx_idx >= EC_EXTENTS_IDX;
}

/* --- one fold, leader --- */

struct fold {
	struct dtx_change c;
	bool let_go; /* there was nothing to fold, and data members were told so */
	bool again;  /* tell them also if there is nothing at all */
	struct ec_bound *b;
	const struct ec_key *key;
	uint64_t stripe;
	struct rpc_in in; /* what dtx_lead() wants to know of a request */
	struct obj_head head;
	struct ec_fold f;
	struct vos_update *up;
	struct rpc_bulk *bulk[EC_PARITY_MAX];
	struct vos_conflict conflict;
	struct vos_order order;
	struct vos_opid opid;
	struct ec_write write;
};

static void
fold_drop(struct fold *x)
{
	if (x->up != NULL)
		vos_update_cancel(x->up);
	x->up = NULL;
	for (uint32_t i = 0; i < EC_PARITY_MAX; i++) {
		rpc_bulk_destroy(x->bulk[i]);
		x->bulk[i] = NULL;
	}
	ec_fold_fini(&x->f);
}

static bool
needs_bulk(const struct ec_fold *f)
{
	return f->data_nr > 0 &&
	       f->data_bytes + (f->data_nr + f->punch_nr - 2) * sizeof(*f->recxs) > FOLD_INLINE_MAX;
}

/* The own part into VOS's buffers; the others' where they can be fetched. */
static int co_fn
fold_ready(struct fold *x)
{
	struct ec_bound *b = x->b;
	int rc;

	x->write = (struct ec_write){.g = &b->g,
				     .key = *x->key,
				     .origin = EC_ORIGIN_AGGREGATION,
				     .io = {.oid = b->g.oid,
					    .epoch = 1, /* replaced at the commit */
					    .opid = &x->opid,
					    .order = &x->order,
					    .gives_back = x->f.gives_back},
				     .data = ec_fold_data(&x->f, b->g.me - b->g.l.k)};
	rc = ec_write(&x->write, &x->f, &x->up);
	for (uint32_t i = 0; rc == 0 && needs_bulk(&x->f) && i < b->g.l.p; i++) {
		struct iovec one = {.iov_base = (void *)ec_fold_data(&x->f, i),
				    .iov_len = x->f.data_bytes};

		if (b->g.l.k + i != b->g.me)
			rc = rpc_bulk_create(b->svc->ep, &one, 1, RPC_BULK_READ, &x->bulk[i]);
	}
	return rc;
}

/* Data members let go of what they held for older parity. Who is not told is with the next one, or
 * asks (ec_release_again). */
static void co_fn
release_all(struct ec_bound *b, const struct ec_key *key, uint64_t stripe, uint64_t epoch)
{
	uint64_t *needed;
	uint32_t nr;
	int rc = ec_needed(&b->g, key, stripe, epoch, &needed, &nr);

	/* Nothing is released while a member may need the old parity. */
	INVARIANT(b->away == 0 && !b->moves);
	if (rc != 0)
		return;
	INVARIANT(nr == 0 || needed[nr - 1] < epoch); /* what snapshots keep is older parity */
	for (uint32_t m = 0; m < b->g.l.k; m++)
		if ((b->unpinned & 1u << m) == 0)
			(void)ec_release(b, key, stripe, m, epoch, needed, nr);
	free(needed);
}

/*
 * A stripe that stays without parity: nobody needs its older cells, as soon as no other member has
 * parity of it that is undecided (asking for parity of this epoch has that settled first).
 */
static int co_fn
fold_let_go(struct fold *x, uint64_t epoch)
{
	const struct ec_group *g = &x->b->g;
	daos_recx_t recx = ec_parity_recx(&g->l, x->stripe);
	uint8_t rec;
	int rc = -DER_NONEXIST;

	recx.rx_nr = 1;
	for (uint32_t m = g->l.k; rc == -DER_NONEXIST && m < g->l.k + g->l.p; m++)
		if (m != g->me)
			rc = g->ops->read(g->arg, m, x->key, &recx, epoch, 1, &rec);
	if (rc != -DER_NONEXIST)
		return -DER_AGAIN;
	release_all(x->b, x->key, x->stripe, epoch);
	x->let_go = true;
	return 0;
}

/* The new copy of a sole parity member has parity of its own, whose cells must stay pinned. */
static bool
is_being_replaced(const struct ec_bound *b)
{
	const struct vos_oid *oid = b->cont->replaced;

	return b->g.l.p == 1 && oid != NULL && oid->id.hi == b->oid.hi && oid->id.lo == b->oid.lo;
}

/* Alone on the key, at an epoch above everything decided: what is to be written? */
static int co_fn
fold_would(struct dtx_change *c, uint64_t epoch)
{
	struct fold *x = container_of(c, struct fold, c);
	int rc;

	fold_drop(x);
	if (x->b->copied != 0 && x->b->map_ver != x->b->cont->pool->map_ver)
		return -DER_STALE;
	if (is_being_replaced(x->b))
		return -DER_AGAIN;
	x->b->unpinned = 0;
	if (cont_snaps_unsure(x->b->cont, x->b->g.vos))
		return -DER_AGAIN; /* a snapshot is being taken */
	/* A transaction's changes do not come through us: from now on none is kept here below this
	 * epoch, and none is committed that is not kept here. */
	x->b->g.fixed = true;
	rc = ec_fold_make(&x->b->g, x->key, x->stripe, epoch - 1, &x->f);
	x->b->g.fixed = false;
	if (rc == 0 && (x->f.step == EC_STEP_WAIT || x->f.step == EC_STEP_GROWING ||
			(x->again && x->f.step == EC_STEP_NONE))) {
		rc = fold_let_go(x, epoch);
		return rc != 0 ? rc : -DER_AGAIN; /* nothing to be written */
	}
	if (rc == 0 && x->f.step != EC_STEP_FOLD && x->f.step != EC_STEP_UNFOLD)
		return -DER_NONEXIST;
	if (rc == 0 && x->f.data_nr + x->f.punch_nr > EC_RECX_MAX)
		return -DER_NONEXIST; /* in too many pieces: until more of it is written */
	if (rc == 0)
		rc = fold_ready(x);
	return (rc == -DER_NONEXIST && x->f.delta.base == 0) || rc == -DER_EXIST ? -DER_AGAIN : rc;
}

static int
fold_build(struct dtx_change *c, const struct obj_head *head, struct codec_wr *w,
	   const struct iovec **ret_tail, uint32_t *ret_tail_nr)
{
	struct fold *x = container_of(c, struct fold, c);
	uint32_t member = head->shard - x->b->first, i = member - x->b->g.l.k;
	daos_recx_t recx = ec_stripe_recx(&x->b->g.l, x->stripe);
	struct ec_msg m = ec_msg_of(x->b, member, x->key, &recx, head->epoch);

	m.rec_size = x->f.rec_size;
	m.client[0] = head->client[0];
	m.client[1] = head->client[1];
	m.seq = head->seq;
	m.flags = (m.flags & EC_COPIED) | (x->f.gives_back ? EC_GIVES_BACK : 0);
	m.flags |= x->f.delta.base != 0 ? EC_DELTA : 0;
	m.delta = x->f.delta;
	m.data_nr = x->f.data_nr;
	m.recx_nr = x->f.data_nr + x->f.punch_nr;
	m.recxs = x->f.recxs;
	if (x->bulk[i] != NULL) {
		struct rpc_bulk_desc desc = rpc_bulk_describe(x->bulk[i]);

		m.bulk = desc.bytes;
		m.bulk_len = desc.len;
		m.crc = crc32c(0, ec_fold_data(&x->f, i), x->f.data_bytes);
	} else if (x->f.data_nr > 0) {
		m.inl = ec_fold_data(&x->f, i);
		m.inl_len = (uint32_t)x->f.data_bytes;
	}
	*ret_tail_nr = 0;
	ec_msg_encode(w, &m);
	return 0;
}

static int co_fn
fold_commit(struct dtx_change *c, uint64_t epoch)
{
	struct fold *x = container_of(c, struct fold, c);
	struct vos_update *up = x->up;
	int rc;

	INVARIANT(epoch == x->f.epoch + 1); /* the cells were read and pinned for this epoch */
	x->up = NULL;
	vos_update_set_epoch(up, epoch);
	rc = vos_update_end(up);
	return rc == -DER_ALREADY ? 0 : rc;
}

static int co_fn
fold_stripe(struct ec_bound *b, const struct ec_key *key, uint64_t stripe, bool again)
{
	struct ec_svc *svc = b->svc;
	struct fold *x = mem_new(struct fold);
	uint64_t epoch;
	bool anew;
	int rc;

	/* All members take part, of which one may be resyncing and have copied this dkey. */
	INVARIANT(ec_is_parity(&b->g.l, b->g.me) && b->away == 0 && !b->moves);
	INVARIANT(__builtin_popcount(b->copied) <= 1 && (b->copied == 0 || b->g.older_to == 0));
	if (x == NULL)
		return -DER_NOMEM;
	x->b = b;
	x->key = key;
	x->stripe = stripe;
	x->again = again;
	x->in = (struct rpc_in){.ep = svc->ep,
				.map_ver = b->cont->pool->map_ver,
				.deadline_ns = xs_now_ns(svc->xs) + FOLD_CALL_MS * 1000000ull};
	b->deadline_ns = x->in.deadline_ns;
	x->head = (struct obj_head){.oid = b->oid,
				    .shard = b->g.oid.shard,
				    .client = {svc->client[0], svc->client[1]},
				    .seq = ++svc->seq,
				    .low_seq = 1};
	x->opid = (struct vos_opid){
	    .client = {svc->client[0], svc->client[1]}, .seq = x->head.seq, .low_seq = 1};
	/* not beside a transaction of the same epoch, which it would hide */
	x->order =
	    (struct vos_order){.flags = VOS_ORDER_LATE | VOS_ORDER_WRITE, .conflict = &x->conflict};
	x->c = (struct dtx_change){
	    .in = &x->in,
	    .cont = b->cont,
	    .head = &x->head,
	    .dkey = key->dkey,
	    .conditional = true,
	    .whole = b->copied == 0,
	    .parts = ((1u << b->g.l.p) - 1) << b->g.l.k,
	    .opc = OPC_EC_FOLD,
	    .build = fold_build,
	    .would = fold_would,
	    .commit = fold_commit,
	};
	rc = dtx_lead(svc->dtx, &x->c, &epoch);
	anew = rc == -DER_NONEXIST && x->f.delta.base != 0;
	if (x->let_go) {
		rc = 0;
	} else if (rc == -DER_NOSPACE && is_short(x->f.recxs, x->f.data_nr + x->f.punch_nr)) {
		ec_scan_later(svc); /* the following stripes may make room */
		rc = 0;
	} else if (rc == -DER_NOSPACE && x->f.gives_back) {
		rc = -DER_AGAIN; /* the folds of other leaders have a member's reserve */
	} else if (rc == 0) {
		svc->stats.delta_nr += x->f.delta.base != 0;
		svc->stats.folded_nr += x->f.step == EC_STEP_FOLD;
		svc->stats.unfolded_nr += x->f.step == EC_STEP_UNFOLD;
		log_debug(CHANGE_F ": stripe %lu %s, " SHARD_F, CHANGE_P(&x->head, epoch), stripe,
			  x->f.step == EC_STEP_UNFOLD ? "unfolded" : "folded",
			  SHARD_P(b->oid, x->head.shard));
		release_all(x->b, x->key, x->stripe, epoch);
	}
	b->unpinned = 0;
	fold_drop(x);
	free(x);
	if (anew) { /* a parity member could not verify its old parity */
		CODE_PROBE("delta-refused", true);
		b->g.adds_deltas = false;
		rc = fold_stripe(b, key, stripe, again);
		b->g.adds_deltas = true;
	}
	return rc;
}

/* Small changes wait for more, and keep what they hide pinned. A note would not end that wait,
 * because it counts as a write. */
static int co_fn
fold_small_changes(struct ec_bound *b, const struct ec_key *key, uint64_t stripe)
{
	enum ec_step usual = EC_STEP_NONE, forced = EC_STEP_NONE;
	int rc;

	b->g.overwrites_wait = true;
	rc = ec_fold_peek(&b->g, key, stripe, &usual, NULL);
	b->g.encodes = EC_SHORT_ALL;
	if (rc == 0)
		rc = ec_fold_peek(&b->g, key, stripe, &forced, NULL);
	return rc == 0 && forced != usual ? fold_stripe(b, key, stripe, false) : rc;
}

static int co_fn
first_needed(const struct ec_bound *b, const struct ec_key *key, const struct ec_msg *m,
	     uint64_t *ret_parity)
{
	uint64_t *needed;
	uint32_t nr;
	int rc =
	    ec_needed(&b->g, key, ec_stripe_of(&b->g.l, m->recx.rx_idx), UINT64_MAX, &needed, &nr);

	if (rc != 0)
		return rc;
	*ret_parity = 0;
	while (nr > 0 && needed[nr - 1] >= m->epoch)
		*ret_parity = needed[--nr];
	free(needed);
	return 0;
}

int co_fn
ec_release_again(struct ec_svc *svc, struct cont_shard *cont, const struct ec_msg *m,
		 uint64_t deadline_ns, uint64_t *ret_parity)
{
	struct ec_key key = {.dkey = &m->dkey, .akey = &m->akey};
	struct ec_bound *b = mem_new(struct ec_bound);
	uint64_t stripe, epoch;
	int rc = b == NULL ? -DER_NOMEM : ec_bind(svc, cont, m->oid, m->shard, deadline_ns, b);

	if (rc == 0 && is_being_replaced(b))
		rc = -DER_AGAIN;
	/* as for a fold: nobody is away, and no snapshot is being taken */
	if (rc == 0 && b->away == 0 && !b->moves && ec_leads(b, key.dkey) &&
	    !cont_snaps_unsure(cont, b->g.vos)) {
		stripe = ec_stripe_of(&b->g.l, m->recx.rx_idx);
		(void)fold_small_changes(b, &key, stripe);
		rc = ec_parity_epoch(&b->g, &key, stripe, &epoch);
		if (rc == 0)
			release_all(b, &key, stripe, epoch);
		else if (rc == -DER_NONEXIST)
			rc = fold_stripe(b, &key, stripe, true);
	}
	if (rc == 0)
		rc = first_needed(b, &key, m, ret_parity);
	free(b);
	return rc;
}

/* --- a member --- */

struct request {
	struct rpc_in *in;
	const struct ec_msg *m;
};

/* Bring the data of the message into this memory, which has their size. */
static int co_fn
data_take(void *arg, const struct iovec *iov, uint32_t nr)
{
	struct rpc_in *in = ((const struct request *)arg)->in;
	const struct ec_msg *m = ((const struct request *)arg)->m;
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	uint64_t bytes = 0;
	uint32_t crc = 0;
	int rc;

	for (uint32_t i = 0; i < nr; i++)
		bytes += iov[i].iov_len;
	if (m->bulk_len > 0) {
		if (rpc_bulk_desc_size(&desc) < bytes)
			return -DER_INVAL;
		rc = rpc_bulk_pull(in, &desc, 0, iov, nr, in->deadline_ns);
		for (uint32_t i = 0; rc == 0 && i < nr; i++)
			crc = crc32c(crc, iov[i].iov_base, iov[i].iov_len);
		return rc == 0 && crc != m->crc ? -DER_AGAIN : rc;
	}
	if (m->inl_len != bytes)
		return -DER_INVAL;
	iov_from_buf(iov, (int)nr, 0, m->inl, bytes);
	return 0;
}

static int co_fn
keep_fold(struct ec_svc *svc, struct rpc_in *in, const struct ec_msg *m, struct cont_shard *cont,
	  daos_recx_t *recxs, uint64_t *ret_clock)
{
	const struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	const struct vos_range stripe = {
	    {.id = m->oid, .shard = m->shard}, &m->dkey, &m->akey, m->recx};
	struct obj_head head = {.oid = m->oid,
				.shard = m->shard,
				.epoch = m->epoch,
				.client = {m->client[0], m->client[1]},
				.seq = m->seq,
				.low_seq = 1};
	struct ec_fold f = {.rec_size = m->rec_size,
			    .recxs = recxs,
			    .data_nr = m->data_nr,
			    .punch_nr = m->recx_nr - m->data_nr,
			    .data_bytes = m->bulk_len > 0 ? rpc_bulk_desc_size(&desc) : m->inl_len,
			    .delta = m->delta};
	struct ec_bound b;
	struct ec_write w = {
	    .g = &b.g,
	    .key = {&m->dkey, &m->akey},
	    .origin = EC_ORIGIN_AGGREGATION,
	    .io = {.oid = stripe.oid, .epoch = m->epoch, .gives_back = m->flags & EC_GIVES_BACK},
	    .pull = data_take,
	    .arg = &(struct request){in, m}};
	struct vos_op op = {.kind = VOS_OP_UPDATE,
			    .op_nr = ec_origin_op(w.origin),
			    .oid = stripe.oid,
			    .dkey = &m->dkey};
	struct vos_cont *vos;
	int rc;

	if (f.delta.base != 0 && (f.data_bytes == 0 || f.data_bytes > recxs->rx_nr * f.rec_size))
		return -DER_INVAL;
	if (is_short(recxs, m->recx_nr) && !ec_short_has_room(cont->pool->vos, w.io.gives_back))
		return -DER_NOSPACE;
	rc = ec_fence_begin(svc, cont, m->epoch);
	if (rc == 0)
		rc = cont_vos(cont, true, &vos);
	if (rc == 0)
		rc = ec_bind(svc, cont, m->oid, m->shard, 0, &b);
	/* The leader folds alone, so it has decided or given up the stripe's changes. They must be
	 * gone here, and no more may come, or another leader could commit them beneath the parity.
	 */
	if (rc == 0)
		rc = ec_local_settle(vos, &stripe, m->epoch - 1, VOS_ORDER_READ, b.g.ops, b.g.arg);
	if (rc != 0)
		return rc == -DER_TX_RESTART || cont->pool->map_ver != in->map_ver ? -DER_AGAIN
										   : rc;
	f.stripe = ec_stripe_of(&b.g.l, m->recx.rx_idx);
	rc = ec_write(&w, &f, &op.up);
	if (rc == 0)
		rc = dtx_keep(svc->dtx, cont, &head, in->map_ver, ((1u << b.g.l.p) - 1) << b.g.l.k,
			      &op, 1, ret_clock);
	if (op.up != NULL)
		vos_update_cancel(op.up);
	return rc;
}

static void
ec_fold_handle(struct rpc_in *in, void *arg)
{
	uint64_t *needed = mem_calloc(EC_NEEDED_MAX, sizeof(*needed)), clock = 0;
	struct ec_svc *svc = arg;
	struct cont_shard *cont;
	daos_recx_t *recxs = NULL;
	struct ec_msg m;
	struct dtx_commits commits;
	int rc;

	dtx_commits_decode(in->body, in->body_len, &commits);
	rc =
	    needed == NULL ? -DER_NOMEM : ec_msg_decode(commits.rest, commits.rest_len, needed, &m);
	if (rc == 0 && (m.recx_nr == 0 || m.seq == 0 || (m.data_nr > 0 && m.rec_size == 0)))
		rc = -DER_INVAL;
	if (rc == 0) {
		recxs = mem_calloc(m.recx_nr, sizeof(*recxs));
		rc = recxs == NULL ? -DER_NOMEM : ec_admit(svc, in, &m, &cont);
	}
	if (rc == 0) {
		for (uint32_t i = 0; i < m.recx_nr; i++)
			recxs[i] = ec_msg_recx(&m, i);
		rc = dtx_told(svc->dtx, cont, commits.refs, commits.nr);
		if (rc == 0)
			rc = keep_fold(svc, in, &m, cont, recxs, &clock);
		rpc_reply_set(in, cont->pool->map_ver, clock);
		cont_leave(cont);
	}
	if (rc == 0 && !svc->dtx->ops->may_serve(svc->dtx->ops_arg))
		rc = -DER_AGAIN;
	rpc_reply(in, rc, NULL, 0);
	free(recxs);
	free(needed);
}

/* --- a dkey --- */

/* Encode a stripe again if its parity is lost. One that has lost a cell too stays as it is. */
static int co_fn
lost_stripe_replace(struct ec_bound *b, const struct ec_key *key, uint64_t stripe)
{
	const daos_recx_t cell = ec_parity_recx(&b->g.l, stripe);
	CLEANUP(freep)
	struct vos_part *part = NULL;
	uint32_t nr;
	int rc = ec_since(&b->g, key, &cell, 0, UINT64_MAX, 1, false, &part, &nr);

	if (rc != 0 || nr == 0 || !ec_is_lost(b->g.vos, part))
		return rc;
	rc = fold_stripe(b, key, stripe, false);
	CODE_PROBE("lost-parity-replaced", rc == 0);
	return rc == -DER_DATA_LOSS || rc == -DER_NONEXIST ? 0 : rc;
}

/* One part has the parity of all stripes of an update, but tells only of the first. */
static int co_fn
lost_parity_replace(struct ec_bound *b, const struct ec_key *key)
{
	const daos_recx_t all = {EC_PARITY_BIT, EC_PARITY_BIT - 1};
	CLEANUP(freep)
	struct vos_part *parts = NULL;
	uint32_t nr;
	int rc = ec_since(&b->g, key, &all, 0, UINT64_MAX, 0, false, &parts, &nr);

	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		const daos_recx_t r = parts[i].recx;
		const uint64_t last = ec_parity_stripe(&b->g.l, r.rx_idx + r.rx_nr - 1);

		for (uint64_t stripe = ec_parity_stripe(&b->g.l, r.rx_idx);
		     rc == 0 && !parts[i].hole && stripe <= last; stripe++)
			rc = lost_stripe_replace(b, key, stripe);
	}
	return rc;
}

static int co_fn
fold_akey(struct ec_bound *b, const struct ec_key *key, void *arg)
{
	const bool *written = arg;
	uint64_t stripe;
	int rc = b->svc->stopping ? -DER_CANCELED : 0;

	if (rc == 0 && b->g.older_to != 0)
		rc = lost_parity_replace(b, key);
	for (stripe = 0; rc == 0 && !b->svc->stopping && !cont_closing(b->cont); stripe++) {
		enum ec_step step = EC_STEP_NONE;
		uint64_t bytes = 0;

		rc = ec_fold_next(&b->g, key, &stripe);
		if (rc == 0)
			rc = ec_fold_peek(&b->g, key, stripe, &step, &bytes);
		if (rc == 0 && (step == EC_STEP_FOLD || step == EC_STEP_UNFOLD ||
				(step == EC_STEP_WAIT && *written)))
			rc = fold_stripe(b, key, stripe, false);
		if (step == EC_STEP_BUSY)
			b->busy_bytes += bytes;
		if (step == EC_STEP_NO_ROOM)
			ec_scan_later(b->svc);
		if (rc == -DER_NONEXIST && step != EC_STEP_NONE)
			rc = 0; /* it changed meanwhile */
	}
	/* -DER_INVAL: holds a single value */
	return rc == -DER_NONEXIST || rc == -DER_INVAL ? 0 : rc;
}

bool
ec_leads(const struct ec_bound *b, const daos_key_t *dkey)
{
	struct dtx_group group;

	return dtx_group_of(b->cont, b->oid, b->g.oid.shard, &group) == 0 &&
	       dtx_leader_of(&group, b->oid, dkey->iov_buf, dkey->iov_len, 0) == b->g.me;
}

int co_fn
ec_fold_dkey(struct ec_bound *b, const daos_key_t *dkey, bool written, bool rests)
{
	if (rests)
		b->g.encodes = EC_SHORT_RESTING;
	return ec_each_array(b, dkey, fold_akey, &written);
}

/* 0: done, or not ours any more. Else: to be noted again. *ret_piles: the group is not whole. */
static int co_fn
fold_noted(struct ec_svc *svc, const struct ec_noted *e, bool *ret_piles)
{
	daos_key_t dkey = {.iov_buf = (void *)e->dkey, .iov_len = e->len, .iov_buf_len = e->len};
	struct cont_shard *cont;
	struct ec_bound *b;
	int rc;

	*ret_piles = false;
	rc = cont_enter_known(svc->dtx->conts, e->pool, e->cont, &cont);
	if (rc != 0)
		return rc == -DER_AGAIN ? rc : 0;
	b = mem_new(struct ec_bound);
	rc = b == NULL ? -DER_NOMEM : ec_bind(svc, cont, e->oid, e->shard, 0, b);
	*ret_piles = rc == 0 && (b->moves || b->away != 0);
	if (*ret_piles)
		cont->pool->piled_bytes += e->bytes;
	/* A rebuild has moved the shard, is moving it, or has made another member the leader. The
	 * scan that follows each new map finds the dkey where it is. */
	if (rc == -DER_INVAL || rc == -DER_NONEXIST ||
	    (rc == 0 && (b->moves || !ec_leads(b, &dkey)))) {
		rc = 0;
	} else if (rc == 0 && b->away != 0) {
		rc = -DER_AGAIN;
	} else if (rc == 0) {
		b->g.overwrites_wait = e->bytes > 0 && ec_overwrites_may_wait(svc, cont);
		rc = ec_fold_dkey(b, &dkey, e->quiet_nr == 0, ec_noted_rests(svc, e));
	}
	if (rc == 0 && b->busy_bytes > 0)
		ec_noted_wait(svc, cont, e, b->busy_bytes);
	cont_leave(cont);
	free(b);
	if (rc != 0 && rc != -DER_AGAIN && rc != -DER_NO_HDL && !svc->stopping)
		log_every(60000, LOG_LVL_WARN,
			  "object %016lx.%016lx: EC aggregation has failed: " ERR_F, e->oid.hi,
			  e->oid.lo, ERR_P(rc));
	return rc == -DER_NONEXIST || rc == -DER_NO_HDL || rc == -DER_INVAL ? 0 : rc;
}

static void co_fn
bg_run(void *arg)
{
	struct ec_svc *svc = arg;
	struct ec_noted *e;

	fair_work_as(FAIR_RECLAIM); /* it has to keep up with the writers */
	while ((e = ec_noted_next(svc)) != NULL) {
		daos_key_t dkey = {.iov_buf = e->dkey, .iov_len = e->len};
		bool piles;
		const int rc = fold_noted(svc, e, &piles);
		struct cont_shard *cont;

		if (rc != 0 && !svc->stopping &&
		    cont_enter_known(svc->dtx->conts, e->pool, e->cont, &cont) == 0) {
			CODE_PROBE("lost-cells-and-parity",
				   e->lacks_parity && rc == -DER_DATA_LOSS);
			/* A stripe that has lost cells too waits for the checker. */
			if (e->lacks_parity && rc != -DER_DATA_LOSS)
				ec_note_lost(svc, cont, e->oid, e->shard, &dkey);
			else
				ec_noted_retry(svc, cont, e, rc == -DER_AGAIN && !piles);
			cont_leave(cont);
		}
		ec_noted_done(svc);
		share_step(svc->dtx->steps);
	}
	co_future_complete(&svc->ended, 0);
}

static void co_fn
scan_run(void *arg)
{
	struct ec_svc *svc = arg;

	fair_work_as(FAIR_AGGREGATION);
	ec_scan_run(svc);
	co_future_complete(&svc->scan_ended, 0);
}

int
ec_bg_init(struct ec_svc *svc)
{
	int rc;

	ec_notes_init(svc);
	co_waitq_init(&svc->work);
	co_future_init(&svc->ended);
	co_future_init(&svc->scan_ended);
	env_rand_fill(xs_env(svc->xs), svc->client, sizeof(svc->client));
	rc = rpc_register(svc->ep, OPC_EC_FOLD, ec_fold_handle, svc);
	if (rc == 0)
		rc = co_spawn(svc->xs, bg_run, svc);
	svc->started = rc == 0;
	if (rc == 0)
		rc = co_spawn(svc->xs, scan_run, svc);
	if (rc != 0)
		co_future_complete(&svc->scan_ended, rc);
	return rc;
}

void co_fn
ec_svc_stop(struct ec_svc *svc)
{
	if (!svc->started)
		return;
	svc->stopping = true;
	co_waitq_wake_all(&svc->work);
	co_waitq_wake_all(&svc->dtx->catch_wake);
}

void
ec_bg_fini(struct ec_svc *svc)
{
	if (!svc->started)
		return;
	co_future_wait(&svc->ended, 0);
	co_future_wait(&svc->scan_ended, 0);
	while (svc->catching_nr > 0)
		co_waitq_wait(&svc->work, 0);
	ec_notes_fini(svc);
	svc->started = false;
}
