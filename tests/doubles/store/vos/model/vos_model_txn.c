/*
 * Transactions of the model test: done at once, or kept as intents and moved, committed (late, or
 * later than they were prepared for) or aborted. The model knows an intent when it is committed.
 *
 * Whoever is refused does what a client does: it takes the epoch that the answer names, or decides
 * an intent that stands in the way, and tries again.
 */
#include "store/vos/model/vos_model_run.h"

enum { TRIES = 30 };

static const struct vos_dtx_id client = {.client = {1, 2}};

static bool
conditional(const struct txn *t)
{
	uint32_t i;

	for (i = 0; i < t->nr; i++)
		if (t->op[i].cond != 0)
			return true;
	return false;
}

static void
txn_random(struct run *r, const struct step *s, struct txn *t)
{
	uint64_t epoch = r->now - rnd(r, 8);
	uint32_t i;

	if (epoch <= r->closed)
		epoch = r->closed + 1;
	t->nr = 1 + rnd(r, TXN_OPS);
	t->repair = false;
	t->ref = (struct vos_dtx_ref){.id = client, .map_ver = 3, .attempt = 1, .epoch = epoch};
	t->ref.id.seq = ++r->seq;
	for (i = 0; i < t->nr; i++) {
		run_op_random(r, epoch, rnd(r, 6) ? 300 : 9000, &t->op[i]);
		if (rnd(r, 2)) {
			t->op[i].obj = s->obj;
			t->op[i].dkey = s->dkey;
		}
	}
}

static void
txn_epoch(struct txn *t, uint64_t epoch)
{
	uint32_t i;

	t->ref.epoch = epoch;
	for (i = 0; i < t->nr; i++) {
		t->op[i].epoch = epoch;
		t->op[i].op_nr = i + 1;
	}
}

/* What its conditions say to this model; each operation sees those before. */
static int
txn_expect(const struct vm_model *m, const struct txn *t)
{
	struct vm_model *c;
	uint32_t i;
	int rc = 0;

	if (!conditional(t))
		return 0;
	c = vm_clone(m);
	for (i = 0; rc == 0 && i < t->nr; i++) {
		rc = vm_expect(c, &t->op[i]);
		if (rc == 0)
			vm_apply(c, &t->op[i]);
	}
	vm_destroy(c);
	return rc;
}

static void
seen_epoch(struct run *r, uint64_t epoch)
{
	if (epoch > r->now)
		r->now = epoch;
}

void
txn_remember(struct run *r, const struct txn *t)
{
	if (r->done_nr == r->done_cap) {
		r->done_cap = r->done_cap * 2 + 64;
		r->done = realloc(r->done, r->done_cap * sizeof(*r->done));
		if (r->done == NULL)
			abort();
	}
	r->done[r->done_nr++] = *t;
}

static void
txn_done(struct run *r, const struct txn *t)
{
	uint32_t i;

	for (i = 0; i < t->nr; i++)
		vm_apply(r->model, &t->op[i]);
	seen_epoch(r, t->ref.epoch);
	txn_remember(r, t);
}

/* --- deciding --- */

static int co_fn
decide(struct run *r, uint32_t i)
{
	struct txn t = r->pending[i];
	struct vos_dtx_ref ref = t.ref;

	r->pending[i] = r->pending[--r->pending_nr];
	if (rnd(r, 3) == 0) {
		check_rc(vos_dtx_abort(r->cont, &ref), 0);
		check_rc(vos_dtx_commit(r->cont, &ref), -DER_MISMATCH);
		return 0;
	}
	ref.epoch = 0;
	/* later than it was prepared for: only what depends on nothing, and is above all others */
	if (!conditional(&t) && rnd(r, 6) == 0) {
		ref.epoch = r->now + 1;
		txn_epoch(&t, ref.epoch);
	}
	check_rc(rnd(r, 2) ? vos_dtx_commit(r->cont, &ref) : vos_dtx_enter(r->cont, &ref), 0);
	txn_done(r, &t);
	if (rnd(r, 8) == 0)
		check_rc(vos_dtx_commit(r->cont, &ref), 0);
	return 0;
}

int co_fn
txn_decide(struct run *r)
{
	return r->pending_nr == 0 ? 0 : decide(r, rnd(r, r->pending_nr));
}

int co_fn
txn_decide_all(struct run *r)
{
	while (r->pending_nr != 0)
		check_rc(decide(r, 0), 0);
	return 0;
}

/* Decide one of those that are in the way. */
static int co_fn
decide_one_of(struct run *r, const struct vos_conflict *c)
{
	uint32_t i, j;

	for (i = 0; i < c->dtx_nr; i++)
		for (j = 0; j < r->pending_nr; j++)
			if (r->pending[j].ref.id.seq == c->dtx[i].id.seq) {
				check(r->pending[j].ref.epoch == c->dtx[i].epoch);
				return decide(r, j);
			}
	check(!"an intent that is not there");
	return 0;
}

/* --- beginning --- */

/* It was refused at epoch: at which one may it try again? */
static int
next_epoch(struct run *r, const struct vos_conflict *c, uint64_t epoch, uint64_t *ret_epoch)
{
	/* nothing is named: what a condition asks for is no longer known there */
	check(c->min_epoch > epoch || (c->min_epoch == 0 && !run_in_reach(r, epoch)));
	*ret_epoch = c->min_epoch != 0 ? c->min_epoch : r->now + 1;
	seen_epoch(r, *ret_epoch);
	return 0;
}

int co_fn
txn_plain(struct run *r, struct vm_op *op)
{
	struct vos_conflict c = {0};
	struct vos_order order = {.flags = VOS_ORDER_LATE, .conflict = &c};
	struct txn t = {.nr = 1};
	int want, would, rc;
	uint32_t i;

	for (i = 0; i < TRIES; i++) {
		c = (struct vos_conflict){0};
		op->order = &order;
		want = vm_expect(r->model, op);
		would = op->cond != 0 ? vm_would(r->cont, op) : 0;
		rc = vm_run(r->cont, op, NULL);
		op->order = NULL;
		if (rc == -DER_INPROGRESS) {
			check_rc(decide_one_of(r, &c), 0);
		} else if (rc == -DER_TX_RESTART) {
			check_rc(next_epoch(r, &c, op->epoch, &op->epoch), 0);
		} else {
			check_rc(rc, want);
			check_rc(would, want);
			t.ref.epoch = op->epoch;
			t.op[0] = *op;
			if (rc == 0)
				txn_done(r, &t);
			return 0;
		}
	}
	check(!"refused again and again");
	return 0;
}

/* Prepare it, or do it at once, until it is there (*ret_done) or a condition said no. */
static int co_fn
txn_try(struct run *r, struct txn *t, struct vos_op *ops, bool at_once, bool *ret_done)
{
	struct vos_opid opid = {.client = {1, 2}, .seq = t->ref.id.seq, .low_seq = 1};
	struct vos_conflict c;
	struct vos_order order = {
	    .flags = VOS_ORDER_READ | VOS_ORDER_WRITE, .self = &t->ref.id, .conflict = &c};
	uint64_t epoch;
	uint32_t i;
	int rc, want;

	for (i = 0; i < TRIES; i++) {
		c = (struct vos_conflict){0};
		want = txn_expect(r->model, t);
		if (at_once)
			rc = vos_apply(r->cont, t->ref.epoch, ops, t->nr, &opid, &order);
		else
			rc = vos_dtx_prepare(r->cont, &t->ref, 1, "abc", 3, ops, t->nr, &c);
		if (rc == -DER_INPROGRESS) {
			check_rc(decide_one_of(r, &c), 0);
		} else if (rc == -DER_TX_RESTART) {
			check_rc(next_epoch(r, &c, t->ref.epoch, &epoch), 0);
			t->ref.attempt++;
			txn_epoch(t, epoch);
		} else if (rc == -DER_REC2BIG && !at_once && want == 0) {
			/* The limit of half a log record, which the model cannot foresee: it
			 * depends on what the background has dropped. It must be rare, and change
			 * nothing. */
			check(++r->too_big_nr <= 2);
			*ret_done = false;
			return 0;
		} else {
			check_rc(rc, want);
			*ret_done = rc == 0;
			return 0;
		}
	}
	check(!"refused again and again");
	return 0;
}

static int co_fn
txn_begin(struct run *r, struct txn *t, bool at_once, bool *ret_done)
{
	struct vm_built *built[TXN_OPS];
	struct vos_op ops[TXN_OPS];
	uint32_t i;

	txn_epoch(t, t->ref.epoch);
	for (i = 0; i < t->nr; i++) {
		check_rc(vm_build(r->cont, &t->op[i], &built[i]), 0);
		ops[i] = *vm_built_op(built[i]);
	}
	check_rc(txn_try(r, t, ops, at_once, ret_done), 0);
	for (i = 0; i < t->nr; i++) {
		if (ops[i].kind == VOS_OP_UPDATE)
			vos_update_cancel(ops[i].up);
		vm_built_free(built[i]);
	}
	return 0;
}

int co_fn
txn_apply(struct run *r, const struct step *s)
{
	struct txn t;
	bool done;

	txn_random(r, s, &t);
	check_rc(txn_begin(r, &t, true, &done), 0);
	if (done)
		txn_done(r, &t);
	return 0;
}

int co_fn
txn_prepare(struct run *r, const struct step *s)
{
	struct txn t;
	bool done;

	if (r->pending_nr == PENDING_MAX)
		return txn_decide(r);
	txn_random(r, s, &t);
	check_rc(txn_begin(r, &t, false, &done), 0);
	if (done)
		r->pending[r->pending_nr++] = t;
	return 0;
}

int co_fn
txn_move(struct run *r)
{
	struct vos_conflict c;
	struct txn *t, moved;
	int rc;

	if (r->pending_nr == 0)
		return 0;
	t = &r->pending[rnd(r, r->pending_nr)];
	moved = *t;
	moved.ref.attempt++;
	txn_epoch(&moved, t->ref.epoch + rnd(r, 8));
	rc = vos_dtx_move(r->cont, &t->ref, &moved.ref, &c);
	if (rc == -DER_TX_RESTART || rc == -DER_INPROGRESS)
		return 0;
	check_rc(rc, txn_expect(r->model, &moved));
	if (rc != 0)
		return 0;
	seen_epoch(r, moved.ref.epoch);
	*t = moved;
	return 0;
}

/* --- meeting intents --- */

static bool
op_covers(const struct vm_op *op, const struct vm_place *p)
{
	uint32_t i, j;

	if (op->obj != p->obj)
		return false;
	if (op->kind == VM_PUNCH_OBJ)
		return true;
	if (op->dkey != p->dkey)
		return false;
	if (op->kind == VM_PUNCH_DKEY)
		return true;
	for (i = 0; i < op->iod_nr; i++) {
		const struct vm_iod *iod = &op->iod[i];

		if (iod->akey != p->akey)
			continue;
		if (op->kind == VM_PUNCH_AKEYS || p->akey < 2)
			return true;
		for (j = 0; j < iod->recx_nr; j++)
			if (iod->recx[j].rx_idx < p->recx.rx_idx + p->recx.rx_nr &&
			    p->recx.rx_idx < iod->recx[j].rx_idx + iod->recx[j].rx_nr)
				return true;
	}
	return false;
}

uint32_t
txn_over(const struct run *r, const struct vm_place *p, uint64_t epoch)
{
	uint32_t i, j, nr = 0;

	for (i = 0; i < r->pending_nr; i++) {
		bool hit = false;

		for (j = 0; j < r->pending[i].nr; j++)
			hit = hit || op_covers(&r->pending[i].op[j], p);
		nr += hit && r->pending[i].ref.epoch <= epoch;
	}
	return nr;
}

int co_fn
txn_meet(struct run *r)
{
	struct vm_place p = {.obj = rnd(r, VM_OBJS),
			     .dkey = rnd(r, VM_DKEYS),
			     .akey = rnd(r, VM_AKEYS),
			     .recx = {.rx_idx = rnd(r, 3000), .rx_nr = 1 + rnd(r, 100)}};
	uint64_t epoch = rnd(r, 2) ? UINT64_MAX : r->now - rnd(r, 30);
	struct vos_conflict c = {0};
	struct vos_order order = {.conflict = &c};
	uint32_t over;
	int rc;

	/* one of those that an intent touches, most of the time */
	if (r->pending_nr != 0 && rnd(r, 4) != 0) {
		const struct vm_op *op = &r->pending[rnd(r, r->pending_nr)].op[0];

		p.obj = op->obj;
		p.dkey = op->dkey;
	}
	if (epoch <= r->below)
		epoch = r->below + 1;
	over = txn_over(r, &p, epoch);
	rc = vm_fetch_order(r->cont, p.obj, p.dkey, p.akey, p.akey < 2 ? NULL : &p.recx, epoch,
			    &order);
	if (rc == -DER_TX_RESTART && !run_in_reach(r, epoch))
		return 0;
	check_rc(rc, over == 0 ? 0 : -DER_INPROGRESS);
	if (over == 0)
		return 0;
	check(c.dtx_nr == (over < VOS_CONFLICT_MAX ? over : VOS_CONFLICT_MAX));
	check(c.more == (over > VOS_CONFLICT_MAX));
	return 0;
}

int co_fn
txn_reread(struct run *r, const struct step *s)
{
	struct vm_place p = {.obj = s->obj, .dkey = s->dkey, .akey = rnd(r, VM_AKEYS)};
	uint64_t at = r->now - rnd(r, 4), since = at - rnd(r, 40);
	struct vos_dtx_id self = client;
	struct vos_order order = {.self = &self};
	int rc;

	self.seq = ++r->seq;
	if (since == 0 || since > at)
		since = at;
	rc = vm_unchanged(r->cont, &p, since, at, &order);
	if (rc == -DER_TX_RESTART || rc == -DER_INPROGRESS)
		return 0;
	check_rc(rc, 0);
	check(!vm_changed(r->model, &p, since, at));
	if (r->read_nr < READS_MAX)
		r->read[r->read_nr++] = (struct read){p, since, at};
	return 0;
}

/* --- what is remembered --- */

int co_fn
txn_check(struct run *r)
{
	struct vos_dtx_info info;
	uint32_t i;

	for (i = 0; i < r->pending_nr; i++) {
		check_rc(vos_dtx_status(r->cont, &r->pending[i].ref.id, &info), 0);
		check(info.state == VOS_DTX_PREPARED);
		check(memcmp(&info.ref, &r->pending[i].ref, sizeof(info.ref)) == 0);
	}
	for (i = 0; i < 3 && r->done_nr != 0; i++) {
		const struct txn *t = &r->done[rnd(r, r->done_nr)];

		if (t->ref.id.seq == 0)
			continue;
		check_rc(vos_dtx_status(r->cont, &t->ref.id, &info), 0);
		check(info.state == VOS_DTX_COMMITTED);
	}
	return 0;
}

int
txn_check_order(const struct run *r)
{
	uint32_t i, j, k;

	for (i = 0; i < r->done_nr; i++) {
		const struct txn *t = &r->done[i];
		struct vm_model *m;

		if (t->ref.id.seq == 0 || !conditional(t))
			continue;
		m = vm_create();
		for (j = 0; j < r->done_nr; j++)
			for (k = 0; j != i && k < r->done[j].nr; k++)
				/* a repair changes nothing that t saw or did */
				if (r->done[j].ref.epoch + r->done[j].repair <= t->ref.epoch)
					vm_apply(m, &r->done[j].op[k]);
		check_rc(txn_expect(m, t), 0);
		vm_destroy(m);
	}
	for (i = 0; i < r->read_nr; i++)
		check(!vm_changed(r->model, &r->read[i].p, r->read[i].since, r->read[i].at));
	return 0;
}
