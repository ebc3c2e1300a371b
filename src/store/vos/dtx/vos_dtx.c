/*
 * Intents: prepare, move, commit, abort.
 *
 * Prepare makes sure, in one turn of the loop, that everything commit will do can be done: the
 * order is checked, then the conditions and the space that is held for the commit. Mostly reading
 * is enough for that (vos_check.c); otherwise the operations are entered into the index for trial
 * and taken back. What is kept is a record, in a slot if one is free (vos_slot.c), and the encoded
 * operations (vos_dtx_rec.c); the data are on the device when the record counts, and their blocks
 * allocated, so a crash loses nothing. Commit decodes the operations, enters them for good, drops
 * what prepare kept and notes the id as done, all in one transaction; abort frees instead. The
 * table in memory (vos_intent.c) changes in the same turn.
 *
 * Whoever decides may be overtaken while it waits for log space; so what is to be decided is looked
 * up again inside the transaction.
 */
#define LOG_FACILITY "vos"
#include "store/vos/dtx/vos_coordinator.h"
#include "store/vos/dtx/vos_order.h"
#include "store/vos/io/vos_update.h"
#include "store/vos/usage/vos_charge.h"

#include "base/cleanup.h"
#include "base/err.h"
#include "base/hlc.h"
#include "base/invariant.h"
#include "base/log.h"

enum {
	LOG_MAX = HEAP_TX_LOG_MAX - 4096,
	RECORD_LOG = BTREE_OP_LOG_BYTES + 4096,
	RECORD_HEAP = BTREE_OP_HEAP_BYTES,
	DEP_LOG = 64, /* what says that the record depends on blocks */
	HELD_MORE = 4096,
	/* Refusals: a client that goes on writing to a full pool must not fill the rest of it. */
	ABORTED_SEQS = 1024, /* of a client, those further back than this are forgotten ... */
	FORGET_PER_ABORT = 2,
	FORGET_LOG = 4096, /* ... with a later one */
};

static int
record_find(const struct vos_cont *cont, const struct vos_dtx_id *id, uint64_t *ret_off)
{
	uint8_t buf[VOS_DTX_KEY];
	struct btree_key key = btree_key_buf(buf, sizeof(buf));

	vos_dtx_key(id, buf);
	return btree_lookup(vos_dtx_tree(cont), &key, ret_off);
}

int
vos_dtx_record(const struct vos_cont *cont, const struct vos_dtx_id *id, struct vos_dtx_df *ret_df)
{
	const struct vos_intent *in = vos_intent_find(cont, id);
	uint64_t off;
	int rc;

	if (in != NULL && in->slot_off != 0) {
		off = in->slot_off + offsetof(struct vos_slot_df, dtx);
		rc = heap_try(cont->pool->heap, off, sizeof(*ret_df)) != NULL ? 0 : HEAP_MISS;
	} else {
		rc = record_find(cont, id, &off);
	}
	*ret_df = (struct vos_dtx_df){.state = VOS_DTX_UNKNOWN};
	if (rc == 0)
		memcpy(ret_df, heap_ptr(cont->pool->heap, off), sizeof(*ret_df));
	return rc == -DER_NONEXIST ? vos_refusal_find(cont, id, ret_df) : rc;
}

static int
record_del(struct vos_tx *t, const struct vos_dtx_id *id)
{
	uint8_t buf[VOS_DTX_KEY];
	struct btree_key key = btree_key_buf(buf, sizeof(buf));

	vos_dtx_key(id, buf);
	return btree_delete(t->tx, vos_dtx_tree(t->cont), &key, NULL);
}

static int
record_set(struct vos_tx *t, const struct vos_dtx_id *id, const struct vos_dtx_df *df)
{
	uint8_t buf[VOS_DTX_KEY];
	struct btree_key key = btree_key_buf(buf, sizeof(buf));

	vos_dtx_key(id, buf);
	return btree_upsert(t->tx, vos_dtx_tree(t->cont), &key, df);
}

/* Write the record of an intent in its place. If df->body is 0, this stores the body too. */
static int
intent_write(struct vos_tx *t, const struct vos_intent *in, struct vos_dtx_df *df)
{
	int rc = 0;

	if (in->slot_off != 0)
		return vos_slot_write(t, in, df);
	if (df->body == 0)
		rc = vos_body_store(t, in->body, in->body_bytes, &df->body);
	return rc != 0 ? rc : record_set(t, &in->ref.id, df);
}

/* Remember that it is committed, as if it were a plain operation. */
static int
committed_set(struct vos_tx *t, const struct vos_intent *in)
{
	struct vos_opid opid = {
	    .client = {in->ref.id.client[0], in->ref.id.client[1]},
	    .seq = in->ref.id.seq,
	    .low_seq = in->low_seq,
	};

	return vos_opid_record(t, &opid);
}

/* --- prepare --- */

struct prepare {
	struct vos_cont *cont;
	struct vos_ops ops;
	struct vos_intent *in;         /* what is going to be there */
	const struct vos_intent *from; /* move: the attempt whose data it takes over */
	struct vos_update *beside;     /* its data are being written beside the record, or NULL */
	const void *part;
	uint32_t apart;   /* vos_body_apart() */
	bool slot_missed; /* the last attempt has ended at the page of a free slot */
	struct vos_order order;
	struct heap_resv resv; /* for the record */
	bool holes;            /* no slab is free for it: it must find place beside others */
	bool unsynced;         /* the caller waits for the log */
	struct vos_update **ret_writing; /* not NULL: the caller waits for beside too */
	uint32_t resv_flags;
	uint64_t takes; /* heap space that the commit needs as things are */
	uint64_t lsn;
};

static struct vos_tx
tx_of(const struct prepare *p)
{
	return (struct vos_tx){
	    .heap = p->cont->pool->heap,
	    .pool = p->cont->pool,
	    .cont = p->cont,
	    .ord = {.epoch = p->in->ref.epoch},
	};
}

/* May this attempt be prepared, for all that is known of its id? */
static int
record_allows(const struct prepare *p, const struct vos_dtx_df *df)
{
	const struct vos_dtx_ref *ref = &p->in->ref;
	int c = vos_dtx_try_cmp(df->map_ver, df->attempt, ref->map_ver, ref->attempt);

	switch (df->state) {
	case VOS_DTX_UNKNOWN:
		return p->from != NULL ? -DER_NONEXIST : 0;
	case VOS_DTX_PREPARED:
		if (p->from != NULL && p->from->gone)
			return c == 0 ? -DER_ALREADY : -DER_NONEXIST;
		return c == 0 ? -DER_ALREADY : c > 0 ? -DER_STALE : 0;
	case VOS_DTX_ABORTED:
		return c >= 0 ? -DER_STALE : p->from != NULL ? -DER_NONEXIST : 0;
	default:
		log_err("pool %s: transaction in state %u", p->cont->pool->name, df->state);
		return -DER_CSUM;
	}
}

/* Do what commit will do, with the space it will have, and take it back. */
static int
trial(struct prepare *p)
{
	struct heap_resv resv = {
	    .log_bytes = p->resv.log_bytes,
	    .heap_bytes = p->holes ? 0 : p->in->resv.heap_bytes,
	    .flags = p->holes ? p->resv_flags : HEAP_RESV_RECLAIM,
	};
	struct vos_tx t = tx_of(p);
	uint64_t data = vos_ops_inline_bytes(&p->ops), used;
	int64_t net;
	int rc = vos_intent_hold_runs(p->cont, p->in, &p->ops);

	if (rc != 0)
		return rc;
	resv.runs = p->in->resv.runs;
	vos_cache_begin(t.pool);
	t.tx = heap_tx_begin(t.heap, &resv);
	rc = committed_set(&t, p->in);
	if (rc == 0)
		rc = vos_ops_apply(&t, &p->ops, true);
	used = heap_tx_log_bytes(t.tx);
	net = heap_tx_net_bytes(t.tx);
	p->takes = net > 0 && (uint64_t)net > data ? (uint64_t)net : data;
	vos_entries_tx_end(&t, false);
	heap_tx_abort(t.tx);
	vos_cache_abort(t.pool);
	vos_ops_unpublish(&p->ops);
	/* what is there may change until the commit: it must not be tight */
	if (rc == 0 && used > data && used - data > (LOG_MAX - data) / 2)
		rc = -DER_REC2BIG;
	return rc;
}

static int
publish(struct vos_tx *t, struct vos_ops *ops)
{
	uint32_t i, j;
	int rc = 0;

	for (i = 0; i < ops->nr; i++) {
		struct vos_update *up = ops->one[i].up;

		for (j = 0; rc == 0 && up != NULL && j < up->piece_nr; j++)
			rc = vos_piece_publish(t, &up->pieces[j]);
	}
	return rc;
}

/* Write the record; `old` is the attempt it replaces, or NULL. */
static int
keep(struct prepare *p, struct vos_tx *t, const struct vos_intent *old)
{
	struct vos_intent *in = p->in;
	struct vos_dtx_df df = {
	    .epoch = in->ref.epoch,
	    .map_ver = in->ref.map_ver,
	    .attempt = in->ref.attempt,
	    .low_seq = in->low_seq,
	    .body_bytes = in->body_bytes,
	    .state = VOS_DTX_PREPARED,
	};
	int rc = 0;

	if (p->from != NULL) {
		df.body = p->from->body_off;
	} else {
		rc = publish(t, &p->ops);
		if (rc == 0 && p->beside != NULL)
			rc = vos_update_depend(t, p->beside);
		if (rc == 0 && old != NULL)
			rc = vos_intent_drop(t, old);
		if (rc == 0)
			rc = vos_body_encode(t, &p->ops, p->part, p->apart, in);
	}
	if (rc == 0)
		rc = intent_write(t, in, &df);
	in->body_off = df.body;
	return rc != 0 ? rc : vos_cont_follow(t, t->ord.epoch);
}

/* An id has one record, so a further attempt takes the place of the one before. */
static int
place_choose(struct prepare *p, const struct vos_dtx_df *df, const struct vos_intent *old)
{
	struct vos_pool *pool = p->cont->pool;
	struct vos_intent *in = p->in;

	if (df->state != VOS_DTX_UNKNOWN) {
		in->slot_off = old != NULL ? old->slot_off : 0;
		return 0;
	}
	in->slot_off = vos_slot_find_free(pool);
	p->slot_missed =
	    in->slot_off != 0 && heap_try_df(pool->heap, in->slot_off, VOS_SLOT_BYTES) == NULL;
	return p->slot_missed ? HEAP_MISS : 0;
}

static bool
is_newer(const struct vos_dtx_ref *a, const struct vos_dtx_ref *b)
{
	return vos_dtx_try_cmp(a->map_ver, a->attempt, b->map_ver, b->attempt) > 0;
}

/* One attempt, without a yield. */
static int
prepare_once(struct prepare *p)
{
	struct vos_cont *cont = p->cont;
	struct vos_intent *old;
	struct vos_tx t = tx_of(p);
	struct vos_dtx_df df;
	int rc;

	p->slot_missed = false;
	rc = vos_cont_check(cont);
	if (rc == 0)
		rc = vos_dtx_record(cont, &p->in->ref.id, &df);
	if (rc == 0)
		rc = record_allows(p, &df);
	if (rc == 0)
		rc = vos_opid_known(cont, p->in->ref.id.client, p->in->ref.id.seq);
	if (rc == 0)
		rc = vos_order_ops(&t, &p->ops, &p->order);
	if (rc == 0)
		rc = vos_order_cuts(cont, p->in, &p->order);
	if (rc == 0)
		rc = p->holes ? VOS_NEEDS_TRIAL : vos_ops_check(&t, &p->ops, &p->takes);
	if (rc == VOS_NEEDS_TRIAL)
		rc = trial(p);
	/* records of another size may come when the punch of those there is decided */
	if (rc == -DER_INVAL && vos_order_hidden(&t, &p->ops, &p->order) != 0)
		rc = -DER_INPROGRESS;
	if (rc != 0)
		return rc;
	old = vos_intent_find(cont, &p->in->ref.id);
	/* An attempt replaces only an older one, and cannot change what a snapshot sees. */
	INVARIANT(old == NULL || is_newer(&p->in->ref, &old->ref));
	INVARIANT(p->in->ref.epoch > cont->closed);
	rc = place_choose(p, &df, old);
	if (rc != 0)
		return rc;
	t.tx = heap_tx_begin(t.heap, &p->resv);
	rc = keep(p, &t, old);
	if (rc != 0) {
		heap_tx_abort(t.tx);
		vos_ops_unpublish(&p->ops);
		return rc;
	}
	heap_tx_commit(t.tx, &p->lsn);
	if (p->in->ref.epoch > cont->pool->max_epoch)
		cont->pool->max_epoch = p->in->ref.epoch;
	p->in->arrival = old != NULL ? old->arrival : ++cont->pool->arrival_nr;
	vos_intent_get(p->in);
	vos_intent_insert(cont, p->in);
	if (old != NULL)
		vos_intent_remove(cont, old);
	return 0;
}

/* Of the body and the data outside it, at most. */
static uint64_t
kept_bytes(const struct prepare *p)
{
	return p->in->body_bytes + (p->apart != 0 ? p->ops.one[0].up->buf_bytes : 0);
}

static uint64_t
keep_log_bytes(const struct prepare *p)
{
	uint64_t sum = RECORD_LOG + kept_bytes(p) + 1024 + p->in->ext_nr * DEP_LOG;
	uint32_t i;

	for (i = 0; i < p->in->ext_nr; i++)
		sum += SPACE_OP_LOG_BYTES + p->in->ext[i].blk_nr / 8;
	return p->in->ext_nr != 0 ? sum + SPACE_GROUP_LOG_BYTES : sum;
}

/* Space for the record, and for the commit of the intent. */
static int co_fn
prepare_reserve(struct prepare *p, uint64_t log_bytes)
{
	struct heap *heap = p->cont->pool->heap;
	struct heap_resv *held = &p->in->resv;
	uint32_t tries = 0;
	int rc;

	heap_unreserve(heap, held);
	heap_unreserve(heap, &p->resv);
	do
		rc = heap_reserve(heap, HEAP_LOG_LATER, p->in->heap_bytes, p->resv_flags, held);
	while (rc == -DER_NOSPACE && vos_space_comes(p->cont->pool, &tries));
	/* There may be holes of the right sizes: the trial will say. If they are gone when it is
	 * committed, the reserve has room. Half of that stays for what gives space back. */
	p->holes = rc == -DER_NOSPACE;
	if (p->holes && p->resv_flags == 0 && heap_reserve_low(heap))
		return rc;
	if (p->holes)
		rc = heap_reserve(heap, HEAP_LOG_LATER, p->in->heap_bytes, HEAP_RESV_RECLAIM, held);
	if (rc != 0)
		return rc;
	if (log_bytes > LOG_MAX)
		log_bytes = LOG_MAX;
	do
		rc = heap_reserve(heap, log_bytes, RECORD_HEAP + kept_bytes(p) + 256, p->resv_flags,
				  &p->resv);
	while (rc == -DER_NOSPACE && vos_space_comes(p->cont->pool, &tries));
	return rc == -DER_NOSPACE ? heap_reserve(heap, log_bytes, 0, p->resv_flags, &p->resv) : rc;
}

static int co_fn
prepare_try(struct prepare *p)
{
	struct heap *heap = p->cont->pool->heap;
	uint64_t log_bytes = vos_ops_log_bytes(&p->ops), keep_bytes = keep_log_bytes(p);
	bool largest = false;
	int rc, rc2;

	if (keep_bytes > log_bytes)
		log_bytes = keep_bytes;
	rc = prepare_reserve(p, log_bytes);
	while (rc == 0) {
		do
			rc = prepare_once(p);
		while (heap_retry(heap, &rc));
		if (rc == -DER_CSUM && p->slot_missed) {
			p->cont->pool->slots_damaged = true;
			rc = 0;
			continue;
		}
		if (rc == -DER_NOSPACE && largest && heap_tx_log_short(heap))
			rc = -DER_REC2BIG;
		if (rc != -DER_NOSPACE || largest)
			break;
		largest = true;
		p->in->heap_bytes *= 4;
		rc = prepare_reserve(p, LOG_MAX);
	}
	heap_unreserve(heap, &p->resv);
	/* Many are held at a time: not for the worst case, as it was tried. What others change
	 * until the commit may make it a little more, for which there is the reserve. */
	if (rc == 0)
		heap_reserve_less(heap, &p->in->resv, p->takes + HELD_MORE);
	if (rc == 0 && p->beside != NULL)
		vos_update_settle(p->beside);
	if (rc == 0 && p->unsynced)
		return 0;
	/* a refusal too tells of what was seen */
	rc2 = heap_wait_durable(heap, rc == 0 ? p->lsn : heap_seen_lsn(heap));
	return rc2 != 0 ? rc2 : rc;
}

/* The data of one small update are written while the record is. */
static int co_fn
write_begin(struct prepare *p)
{
	struct vos_update *up = NULL;
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < p->ops.nr; i++) {
		struct vos_update *one = p->ops.one[i].up;

		if (one != NULL && up == NULL && vos_update_overlaps(one))
			up = one;
		else if (one != NULL)
			rc = vos_update_write(one);
	}
	if (rc != 0 || up == NULL)
		return rc;
	rc = vos_update_write_start(up);
	p->beside = rc == 0 ? up : NULL;
	return rc;
}

static int co_fn
prepare_run(struct prepare *p)
{
	int rc = prepare_try(p);

	if (rc != -DER_REC2BIG || !p->cont->deep)
		return rc;
	rc = 0;
	for (uint32_t i = 0; rc == 0 && i < p->ops.nr; i++) {
		const struct vos_update *up = p->ops.one[i].up;

		if (up == NULL)
			continue;
		p->cont->deep = true; /* under which of them is not known */
		rc = vos_shorten(p->cont, &up->io.oid, &up->dkey);
	}
	if (rc == 0)
		rc = prepare_try(p);
	return rc == -DER_REC2BIG ? vos_too_big(p->cont) : rc;
}

static int
ref_check(const struct vos_dtx_ref *ref)
{
	return ref->epoch == 0 || ref->epoch == UINT64_MAX || ref->id.seq == 0 ? -DER_INVAL : 0;
}

static int
intent_new(struct prepare *p, const struct vos_dtx_ref *ref, uint64_t low_seq, const void *part,
	   uint32_t part_len)
{
	uint64_t bytes;
	int rc;

	p->part = part;
	p->apart = vos_body_apart(&p->ops);
	bytes = vos_body_bytes(&p->ops, part_len, p->apart);
	if (bytes > HEAP_TX_LOG_MAX)
		return -DER_REC2BIG;
	rc = vos_intent_of_ops(ref, &p->ops, bytes, part_len, &p->in);
	if (rc == 0)
		p->in->low_seq = low_seq;
	return rc != 0 ? rc : vos_intents_ready(p->cont);
}

static struct vos_order
prepare_order(const struct vos_dtx_ref *ref, struct vos_conflict *conflict)
{
	return (struct vos_order){
	    .flags = VOS_ORDER_READ | VOS_ORDER_WRITE,
	    .self = &ref->id,
	    .conflict = conflict,
	};
}

/* Does one of them change an object that waits for its copy? */
static bool
must_wait(const struct vos_cont *cont, const struct vos_op *ops, uint32_t nr)
{
	for (uint32_t i = 0; cont->anew.on && cont->anew.closed && i < nr; i++)
		if (vos_anew_of(cont, ops[i].up != NULL ? &ops[i].up->io.oid : &ops[i].oid))
			return true;
	return false;
}

static int co_fn
prepare_new(struct prepare p, const struct vos_dtx_ref *ref, uint64_t low_seq, const void *part,
	    uint32_t part_len, struct vos_op *ops, uint32_t op_nr)
{
	struct vos_cont *cont = p.cont;
	struct vos_flight flight;
	bool waits_last = false;
	int rc, rc2;

	rc = vos_cont_check(cont);
	if (rc == 0)
		rc = ref_check(ref);
	if (rc == 0 && must_wait(cont, ops, op_nr))
		rc = -DER_AGAIN;
	if (rc == 0)
		rc = vos_ops_make(cont, ops, op_nr, &p.ops);
	if (rc != 0)
		return rc;
	cont->refs++;
	p.ops.owner = vos_ts_owner(&ref->id);
	vos_ops_set_epoch(&p.ops, ref->epoch);
	vos_flight_begin(cont, &flight, ref->epoch);
	rc = write_begin(&p);
	if (rc == 0)
		rc = intent_new(&p, ref, low_seq, part, part_len);
	if (rc == 0) {
		p.in->led = ops[0].led;
		/* punches alone may empty a full pool */
		p.resv_flags = vos_ops_unreserve(&p.ops) ? 0 : HEAP_RESV_RECLAIM;
		/* Small updates are released before the wait for the log, so that the next ones
		 * find their memory in the processor's cache. */
		waits_last = !p.unsynced && p.in->ext_nr == 0;
		p.unsynced |= waits_last;
		rc = prepare_run(&p);
	}
	if (rc == 0 && p.beside != NULL && p.ret_writing != NULL) {
		for (struct vos_op *op = ops; op < ops + op_nr; op++)
			if (op->kind == VOS_OP_UPDATE && op->up == p.beside)
				*p.ret_writing = steal_ptr(op->up);
	} else if (p.beside != NULL) {
		rc2 = vos_update_write_end(p.beside);
		rc = rc != 0 ? rc : rc2;
	}
	if (rc == 0)
		vos_ops_consume(ops, op_nr);
	vos_ops_fini(&p.ops);
	vos_intent_put(cont, p.in);
	if (rc == 0 && waits_last)
		rc = heap_wait_durable(cont->pool->heap, p.lsn);
	vos_flight_end(&flight);
	vos_cont_close(cont);
	return rc;
}

int co_fn
vos_dtx_prepare(struct vos_cont *cont, const struct vos_dtx_ref *ref, uint64_t low_seq,
		const void *part, uint32_t part_len, struct vos_op *ops, uint32_t op_nr,
		struct vos_conflict *conflict)
{
	struct prepare p = {.cont = cont, .order = prepare_order(ref, conflict)};

	return prepare_new(p, ref, low_seq, part, part_len, ops, op_nr);
}

int co_fn
vos_dtx_prepare_unsynced(struct vos_cont *cont, const struct vos_dtx_ref *ref, uint64_t low_seq,
			 const void *part, uint32_t part_len, struct vos_op *ops, uint32_t op_nr,
			 struct vos_conflict *conflict, struct vos_update **ret_writing)
{
	struct prepare p = {.cont = cont,
			    .order = prepare_order(ref, conflict),
			    .unsynced = true,
			    .ret_writing = ret_writing};

	return prepare_new(p, ref, low_seq, part, part_len, ops, op_nr);
}

void co_fn
vos_dtx_write_end(struct vos_update *up)
{
	if (up == NULL)
		return;
	(void)vos_update_write_end(up);
	vos_update_release(up);
}

int co_fn
vos_dtx_move(struct vos_cont *cont, const struct vos_dtx_ref *from, const struct vos_dtx_ref *to,
	     struct vos_conflict *conflict)
{
	struct prepare p = {.cont = cont, .order = prepare_order(to, conflict)};
	struct vos_intent *old;
	struct vos_flight flight;
	uint8_t *body;
	int rc;

	rc = vos_cont_check(cont);
	if (rc == 0)
		rc = ref_check(to);
	if (rc == 0 && vos_dtx_id_cmp(&from->id, &to->id) != 0)
		rc = -DER_INVAL;
	if (rc != 0)
		return rc;
	old = vos_intent_find(cont, &from->id);
	if (old == NULL ||
	    vos_dtx_try_cmp(old->ref.map_ver, old->ref.attempt, from->map_ver, from->attempt) != 0)
		return -DER_NONEXIST;
	cont->refs++;
	vos_intent_get(old);
	p.from = old;
	vos_flight_begin(cont, &flight, to->epoch);
	body = mem_dup(old->body, old->body_bytes);
	rc = body == NULL ? -DER_NOMEM : vos_intent_create(cont, to, body, old->body_bytes, &p.in);
	if (rc == 0) {
		p.in->low_seq = old->low_seq;
		p.in->led = old->led;
		rc = vos_intents_ready(cont);
	}
	if (rc == 0)
		rc = vos_body_decode(cont, p.in->body, p.in->body_bytes, &p.ops, NULL, NULL);
	if (rc == 0) {
		p.ops.owner = vos_ts_owner(&to->id);
		vos_ops_set_epoch(&p.ops, to->epoch);
		p.resv_flags = HEAP_RESV_RECLAIM;
		rc = prepare_run(&p);
	}
	vos_flight_end(&flight);
	vos_ops_fini(&p.ops);
	vos_intent_put(cont, p.in);
	vos_intent_put(cont, old);
	vos_cont_close(cont);
	return rc;
}

/* --- deciding --- */

/* Takes a decided intent out of the table in the turn of the transaction that decided it. */
struct decided {
	struct heap_tx_hook hook;
	struct vos_cont *cont;
	struct vos_intent *in;
};

static void
decided_fn(struct heap_tx_hook *hook, bool committed, uint64_t lsn)
{
	struct decided *d = container_of(hook, struct decided, hook);

	if (committed)
		vos_intent_remove(d->cont, d->in);
}

static void
decided_add(struct vos_tx *t, struct decided *d, struct vos_intent *in)
{
	d->hook.fn = decided_fn;
	d->cont = t->cont;
	d->in = in;
	heap_tx_hook_add(t->tx, &d->hook);
}

struct commit {
	struct vos_intent *in;
	struct vos_ops ops;
	struct decided decided;
};

/* Nothing is prepared: what is known of it? */
static int
commit_known(struct vos_cont *cont, const struct vos_dtx_ref *ref)
{
	struct vos_dtx_df df;
	int rc;

	rc = vos_opid_known(cont, ref->id.client, ref->id.seq);
	if (rc != 0)
		return rc == -DER_ALREADY ? 0 : rc;
	rc = vos_dtx_record(cont, &ref->id, &df);
	if (rc != 0)
		return rc;
	return df.state == VOS_DTX_UNKNOWN ? -DER_NONEXIST : -DER_MISMATCH;
}

static int
commit_tx(struct vos_tx *t, void *arg)
{
	struct commit *c = arg;
	int rc;

	if (c->in->gone)
		return -DER_AGAIN; /* somebody else decided meanwhile */
	rc = committed_set(t, c->in);
	if (rc == -DER_STALE) /* the client has had its answer */
		rc = 0;
	if (rc == 0)
		rc = vos_ops_apply(t, &c->ops, false);
	if (rc == 0)
		rc = vos_body_free(t, c->in->body_off);
	if (rc == 0)
		rc = c->in->slot_off != 0 ? vos_slot_free(t, c->in->slot_off)
					  : record_del(t, &c->in->ref.id);
	if (rc == 0)
		decided_add(t, &c->decided, c->in);
	return rc;
}

/* Enter the intent into the index. certain: what is prepared is bound to be committed, whatever
 * becomes of this record; so nobody waits for it. */
static int co_fn
commit_intent(struct vos_cont *cont, struct commit *c, uint64_t epoch, bool certain)
{
	struct vos_intent *in = c->in;
	struct heap_resv resv = in->resv;
	struct vos_tx_args args = {
	    .pool = cont->pool,
	    .cont = cont,
	    .ord = {.epoch = epoch},
	    .flags = HEAP_RESV_RECLAIM,
	    .resv = &resv,
	    .fn = commit_tx,
	    .arg = c,
	    .wait = !certain,
	    .certain = certain,
	};
	int rc;

	rc = vos_body_decode(cont, in->body, in->body_bytes, &c->ops, NULL, NULL);
	if (rc != 0)
		return rc;
	/* what was held becomes this transaction's */
	in->resv = (struct heap_resv){0};
	if (resv.log_bytes != 0)
		resv.flags |= HEAP_RESV_RECLAIM;
	vos_ops_set_epoch(&c->ops, epoch);
	args.log_bytes = vos_ops_log_bytes(&c->ops) + RECORD_LOG;
	if (args.log_bytes > LOG_MAX)
		args.log_bytes = LOG_MAX;
	rc = vos_tx_run(&args);
	if (args.committed) {
		vos_ops_reclaim(&c->ops, epoch);
	} else if (!in->gone && in->resv.log_bytes == 0) {
		vos_intent_hold(cont, in);
	}
	vos_ops_fini(&c->ops);
	return rc;
}

static int co_fn
commit_one(struct vos_cont *cont, const struct vos_dtx_ref *ref, bool certain)
{
	struct heap *heap = cont->pool->heap;
	struct commit c = {0};
	uint64_t epoch;
	int rc, rc2;

	do {
		rc = vos_cont_check(cont);
		if (rc != 0)
			return rc;
		c.in = vos_intent_find(cont, &ref->id);
		if (c.in == NULL) {
			do
				rc = commit_known(cont, ref);
			while (heap_retry(heap, &rc));
			rc2 = certain ? 0 : heap_wait_durable(heap, heap_seen_lsn(heap));
			return rc2 != 0 ? rc2 : rc;
		}
		if (vos_dtx_try_cmp(c.in->ref.map_ver, c.in->ref.attempt, ref->map_ver,
				    ref->attempt) != 0)
			return -DER_MISMATCH;
		epoch = ref->epoch != 0 ? ref->epoch : c.in->ref.epoch;
		if (epoch < c.in->ref.epoch || epoch == UINT64_MAX)
			return -DER_INVAL;
		vos_intent_get(c.in);
		rc = commit_intent(cont, &c, epoch, certain);
		vos_intent_put(cont, c.in);
	} while (rc == -DER_AGAIN);
	return rc;
}

int co_fn
vos_dtx_commit(struct vos_cont *cont, const struct vos_dtx_ref *ref)
{
	int rc;

	cont->refs++;
	rc = commit_one(cont, ref, false);
	vos_cont_close(cont);
	return rc;
}

int co_fn
vos_dtx_enter(struct vos_cont *cont, const struct vos_dtx_ref *ref)
{
	int rc;

	cont->refs++;
	rc = commit_one(cont, ref, true);
	vos_cont_close(cont);
	return rc;
}

int co_fn
vos_dtx_sync(struct vos_cont *cont)
{
	struct heap *heap = cont->pool->heap;

	return heap_wait_durable(heap, heap_last_lsn(heap));
}

static int
abandon_tx(struct vos_tx *t, void *id)
{
	const struct vos_intent *in = vos_intent_find(t->cont, id);
	struct vos_dtx_df df;
	int rc = vos_dtx_record(t->cont, id, &df);

	if (rc != 0 || df.state != VOS_DTX_PREPARED || df.abandoned)
		return rc;
	df.abandoned = true;
	return in != NULL ? intent_write(t, in, &df) : -DER_CSUM;
}

int co_fn
vos_dtx_abandon(struct vos_cont *cont, const struct vos_dtx_id *id)
{
	struct vos_tx_args args = {
	    .pool = cont->pool,
	    .cont = cont,
	    .log_bytes = RECORD_LOG,
	    .flags = HEAP_RESV_TRIM,
	    .fn = abandon_tx,
	    .arg = (void *)id,
	    .wait = true,
	};
	int rc;

	if (vos_intent_find(cont, id) == NULL)
		return 0;
	cont->refs++;
	rc = vos_tx_call(&args);
	vos_cont_close(cont);
	return rc;
}

int co_fn
vos_dtx_is_abandoned(struct vos_cont *cont, const struct vos_dtx_id *id, bool *ret_yes)
{
	struct vos_dtx_df df = {0};
	int rc;

	do {
		rc = vos_cont_check(cont);
		if (rc == 0)
			rc = vos_dtx_record(cont, id, &df);
	} while (heap_retry(cont->pool->heap, &rc));
	*ret_yes = df.state == VOS_DTX_PREPARED && df.abandoned;
	return rc;
}

bool
vos_dtx_is_prepared(const struct vos_cont *cont, const struct vos_dtx_id *id)
{
	return vos_intent_find(cont, id) != NULL;
}

static bool
holds_up_to(const struct vos_cont *cont, const struct vos_dtx_ref *ref)
{
	const struct vos_intent *in = vos_intent_find(cont, &ref->id);

	return in != NULL && !is_newer(&in->ref, ref);
}

struct abort {
	const struct vos_dtx_ref *ref;
	struct decided decided;
};

static int
abort_tx(struct vos_tx *t, void *arg)
{
	struct abort *a = arg;
	struct vos_intent *in = vos_intent_find(t->cont, &a->ref->id);
	struct vos_dtx_df df;
	uint64_t off;
	bool below, in_slot = in != NULL && in->slot_off != 0;
	int c, rc;

	rc = vos_dtx_record(t->cont, &a->ref->id, &df);
	if (rc != 0)
		return rc;
	rc = vos_opid_known(t->cont, a->ref->id.client, a->ref->id.seq);
	if (rc != 0 && rc != -DER_STALE)
		return rc == -DER_ALREADY ? -DER_MISMATCH : rc;
	below = rc == -DER_STALE; /* refused whatever is recorded */
	c = vos_dtx_try_cmp(df.map_ver, df.attempt, a->ref->map_ver, a->ref->attempt);
	if ((df.state == VOS_DTX_PREPARED && c > 0) || (df.state == VOS_DTX_ABORTED && c >= 0) ||
	    (df.state == VOS_DTX_UNKNOWN && below))
		return 0;
	if (df.state == VOS_DTX_PREPARED) {
		if (in == NULL)
			return -DER_CSUM;
		rc = vos_intent_drop(t, in);
		if (rc == 0 && in_slot)
			rc = vos_slot_free(t, in->slot_off);
		if (rc != 0)
			return rc;
		decided_add(t, &a->decided, in);
	}
	if (below)
		return in_slot ? 0 : record_del(t, &a->ref->id);
	if (!heap_has_room(t->heap, RECORD_HEAP)) {
		int noted = vos_refusal_note(t->cont, a->ref);

		/* a record that is there can be changed without room; the slots are few */
		rc = in_slot ? 0 : record_find(t->cont, &a->ref->id, &off);
		if (rc != 0)
			return rc == -DER_NONEXIST ? noted : rc;
		if (noted == 0)
			return in_slot ? 0 : record_del(t, &a->ref->id);
	}
	df = (struct vos_dtx_df){
	    .epoch = hlc_from_ns(env_real_ns(xs_env(t->pool->xs))),
	    .map_ver = a->ref->map_ver,
	    .attempt = a->ref->attempt,
	    .low_seq = df.low_seq,
	    .state = VOS_DTX_ABORTED,
	};
	rc = record_set(t, &a->ref->id, &df);
	if (rc != 0 || a->ref->id.seq <= ABORTED_SEQS)
		return rc;
	return vos_refusal_forget_below(t, a->ref->id.client, a->ref->id.seq - ABORTED_SEQS,
					FORGET_PER_ABORT);
}

int co_fn
vos_dtx_abort(struct vos_cont *cont, const struct vos_dtx_ref *ref)
{
	struct abort a = {.ref = ref};
	struct vos_tx_args args = {
	    .pool = cont->pool,
	    .cont = cont,
	    .log_bytes = RECORD_LOG + 8192 + FORGET_PER_ABORT * FORGET_LOG,
	    .flags = HEAP_RESV_TRIM,
	    .fn = abort_tx,
	    .arg = &a,
	    .wait = true,
	};
	int rc;

	cont->refs++;
	cont->aborting_nr++;
	rc = vos_tx_call(&args);
	cont->aborting_nr--;
	/* An abort needs no space, and leaves no attempt up to this one. */
	INVARIANT(rc != -DER_NOSPACE && (rc != 0 || !holds_up_to(cont, ref)));
	vos_cont_close(cont);
	return rc;
}
