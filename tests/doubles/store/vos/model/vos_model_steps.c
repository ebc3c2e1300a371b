/* What the steps of the model test do, but for transactions and copies; vos_model_run.h. */
#include "store/vos/model/vos_model_run.h"
#include "store/vos/aggregate/vos_compact.h"
#include "store/vos/usage/vos_usage.h"
#include "store/vos/dtx/vos_slot.h"
#include "store/vos/test_vos_older.h"

static const uuid_t cont_uuid = {0xc0};

/* --- epochs --- */

bool
run_in_reach(const struct run *r, uint64_t epoch)
{
	uint32_t i;

	for (i = 0; i < r->keep_nr; i++)
		if (r->keep[i] == epoch)
			return true;
	return epoch == UINT64_MAX || (epoch >= r->below && epoch >= r->floor && epoch >= r->exact);
}

static uint64_t
some_epoch(struct run *r)
{
	if (rnd(r, 4) == 0)
		return UINT64_MAX;
	if (r->keep_nr != 0 && rnd(r, 3) == 0)
		return r->keep[rnd(r, r->keep_nr)];
	return 1 + rnd(r, r->now);
}

/* Add one to those that must stay readable, if it is still. They ascend. */
static void
keep_add(struct run *r, uint64_t epoch)
{
	if (r->keep_nr < KEEP_MAX && run_in_reach(r, epoch) &&
	    (r->keep_nr == 0 || r->keep[r->keep_nr - 1] < epoch)) {
		r->keep[r->keep_nr++] = epoch;
		r->history = true;
	}
}

/* --- comparing --- */

/* dkey VM_DKEYS: all. */
static int co_fn
compare_at(struct run *r, uint64_t epoch, uint32_t obj, uint32_t dkey)
{
	int rc;

	if (dkey < VM_DKEYS)
		rc = vm_compare_dkey(r->model, r->cont, epoch, obj, dkey, &r->rng, false);
	else
		rc = vm_compare(r->model, r->cont, epoch, obj, &r->rng, false);
	if (rc == -DER_TX_RESTART && !run_in_reach(r, epoch)) {
		r->restarted++;
		return 0;
	}
	check_rc(rc, 0);
	return 0;
}

/* What parity refers to is there. obj VM_OBJS: of all cells. */
static int co_fn
compare_cells(struct run *r, uint32_t obj)
{
	uint32_t i, j;

	for (i = 0; i < r->cell_nr; i++) {
		const struct cell *c = &r->cell[i];

		for (j = 0; j < c->needed_nr && (obj == VM_OBJS || obj == c->at.obj); j++)
			check_rc(vm_compare_held(r->model, r->cont, &c->at, c->needed[j]), 0);
	}
	return 0;
}

int co_fn
run_verify(struct run *r)
{
	return r->bounded ? 0 : vos_pool_verify(r->t.pool);
}

/* Where nobody needs history, records have no more versions than this. */
static int co_fn
check_depth(struct run *r, const struct vm_place *p, uint32_t max)
{
	uint32_t nr;

	if (r->history)
		return 0;
	vos_pool_settle(r->t.pool);
	check_rc(vm_depth(r->cont, p, &nr), 0);
	check(nr <= max);
	return 0;
}

/* --- changes --- */

void
run_op_random(struct run *r, uint64_t epoch, uint64_t max_bytes, struct vm_op *op)
{
	vm_op_random(&r->rng, epoch, max_bytes, op);
	if (r->coded)
		vm_op_coded(&r->rng, op);
}

/* An update that holds nothing came on top: all that was held there is gone. */
static int co_fn
check_alone(struct run *r, const struct vm_op *op)
{
	uint32_t i, j;

	for (i = 0; op->kind == VM_UPDATE && op->hold == 0 && i < op->iod_nr; i++)
		for (j = 0; j < op->iod[i].recx_nr; j++) {
			struct vm_place p = {op->obj, op->dkey, op->iod[i].akey,
					     op->iod[i].recx[j]};

			check_rc(check_depth(r, &p, 1), 0);
		}
	return 0;
}

static int co_fn
do_op(struct run *r, const struct step *s)
{
	uint64_t epoch = r->now - rnd(r, rnd(r, 2) ? 3 : LAG);
	uint32_t done_nr = r->done_nr;
	bool top;

	if (epoch <= r->closed)
		epoch = r->closed + 1;
	top = rnd(r, 8) == 0;
	run_op_random(r, top ? ++r->now : epoch, 9000, &r->op);
	r->op.obj = s->obj;
	r->op.dkey = s->dkey;
	check_rc(txn_plain(r, &r->op), 0);
	/* done, and no transaction was committed to make way for it */
	top = top && r->op.epoch == r->now && r->done_nr == done_nr + 1 &&
	      r->done[done_nr].ref.id.seq == 0;
	return top ? check_alone(r, &r->op) : 0;
}

static int co_fn
do_repair(struct run *r, const struct step *s)
{
	struct vm_place p = {.obj = s->obj, .dkey = s->dkey, .akey = rnd(r, VM_AKEYS)};
	struct txn t = {.nr = 1, .repair = true};
	int rc = vm_repair(r->model, r->cont, &p, &r->rng, &t.op[0]);

	if (rc == 0) {
		t.ref.epoch = t.op[0].epoch;
		txn_remember(r, &t);
	}
	if (rc != -DER_NONEXIST)
		check_rc(rc, txn_over(r, &p, UINT64_MAX) != 0 ? -DER_INPROGRESS : 0);
	return 0;
}

/* The akey's cell, perhaps in the place of another one. */
static struct cell *
cell_get(struct run *r, const struct vm_place *at)
{
	struct cell *c;
	uint32_t i;

	for (i = 0; i < r->cell_nr; i++) {
		c = &r->cell[i];
		if (c->at.obj == at->obj && c->at.dkey == at->dkey && c->at.akey == at->akey)
			return c;
	}
	c = &r->cell[r->cell_nr < CELLS_MAX ? r->cell_nr++ : rnd(r, CELLS_MAX)];
	*c = (struct cell){.at = *at};
	return c;
}

/* Parity is computed from a whole cell, as it is at an epoch at or below which nothing comes any
 * more. Of what older parity was computed from, some is still needed. */
static int co_fn
do_hold(struct run *r, const struct step *s)
{
	uint32_t akey = 2 + rnd(r, VM_AKEYS - 2), i, nr = 0;
	struct vm_place at = {s->obj, s->dkey, akey, vm_cell(akey)};
	struct cell *c;

	if (!r->coded)
		return 0;
	check_rc(txn_decide_all(r), 0);
	if (!vm_whole(r->model, &at)) {
		struct vm_op op = {.kind = VM_UPDATE,
				   .obj = s->obj,
				   .dkey = s->dkey,
				   .epoch = ++r->now,
				   .seed = vm_rand(&r->rng),
				   .iod = {{.akey = akey, .recx = {at.recx}, .recx_nr = 1}},
				   .iod_nr = 1,
				   .hold = VOS_HOLD_HIDDEN};

		check_rc(txn_plain(r, &op), 0);
	}
	c = cell_get(r, &at);
	r->closed = r->now;
	for (i = 0; i < c->needed_nr; i++)
		if (c->needed[i] < r->closed && nr < NEEDED_MAX - 1 && rnd(r, 2))
			c->needed[nr++] = c->needed[i];
	c->needed[nr++] = r->closed;
	c->needed_nr = nr;
	check_rc(vm_hold(r->cont, &at, r->closed, c->needed, nr), 0);
	check_rc(check_depth(r, &at, nr), 0);
	return compare_cells(r, s->obj);
}

/* --- history --- */

/* Other reads must be answered, from here on: somebody was away, or is back. */
static int co_fn
do_keep(struct run *r)
{
	uint64_t floor = rnd(r, 3) == 0 ? UINT64_MAX : r->now - rnd(r, 60);

	if (rnd(r, 3) == 0)
		keep_add(r, r->now);
	else if (r->keep_nr != 0 && rnd(r, 2))
		r->keep_nr--;
	check_rc(vos_cont_set_keep(r->cont, floor, r->keep, r->keep_nr), 0);
	/* lower than it was: what is older than the old one may be gone */
	if (floor < r->floor && r->exact < r->floor)
		r->exact = r->floor < r->now ? r->floor : r->now;
	r->floor = floor;
	check_rc(vos_pool_add_slots(r->t.pool), 0); /* as an upgrade does, after some writes */
	r->history |= floor != UINT64_MAX;
	/* what is stored stays readable, and merges, under another threshold */
	if (r->now % 2 == 0)
		vos_pool_set_data_thresh(r->t.pool, r->now % 4 == 0 ? 100 : VOS_THRESH_SCM);
	for (bool more = r->now % 3 == 0; more;)
		check_rc(vos_sweep(r->cont, 0, &more), 0);
	return 0;
}

static int co_fn do_restart(struct run *r);

/* A pass that begins now stays below the prepared transactions. */
static uint64_t
pass_reach(const struct run *r, uint64_t below)
{
	uint64_t oldest = vos_dtx_oldest(r->cont);

	return oldest <= below ? oldest - 1 : below;
}

static void
note_aggregated(struct run *r, uint64_t below)
{
	r->below = below;
	if (below > r->closed)
		r->closed = below;
}

static int co_fn
do_aggregate(struct run *r, const struct step *s)
{
	uint64_t below = r->now - rnd(r, LAG + 60);
	uint64_t actual = pass_reach(r, below), keep[KEEP_MAX], budget_ns;
	uint32_t keep_nr, op_nr = 0, i;
	bool more;

	if (actual <= r->below + 1 || below > r->now)
		return 0;
	/* only epochs that are still whole can be kept */
	for (i = 0, keep_nr = r->keep_nr, r->keep_nr = 0; i < keep_nr; i++)
		if (rnd(r, 3) != 0)
			r->keep[r->keep_nr++] = r->keep[i];
	keep_add(r, r->below + 1 + rnd(r, actual - r->below - 1));
	note_aggregated(r, actual);
	/* an operation between two parts may not see others than these */
	memcpy(keep, r->keep, sizeof(keep));
	keep_nr = r->keep_nr;
	/* All at once or step by step, so that a seed's run does not depend on the clock.
	 * Operations between the steps get rarer: each makes the next pass longer, until the pool
	 * is full. */
	budget_ns = rnd(r, 4) == 0 ? UINT64_MAX / 2 : 0;
	do {
		check_rc(vos_aggregate(r->cont, below, keep, keep_nr, budget_ns, &more), 0);
		if (more && rnd(r, 2 + op_nr / 2) == 0) {
			op_nr++;
			check_rc(do_op(r, s), 0);
			if (op_nr == 2 && r->now % 8 == 0) {
				check_rc(do_restart(r), 0);
				note_aggregated(r, pass_reach(r, below));
			}
		}
	} while (more);
	return 0;
}

static int co_fn
do_restart(struct run *r)
{
	struct tpool *t = &r->t;

	if (rnd(r, 2))
		vos_pool_settle(t->pool);
	check_rc(run_verify(r), 0);
	vos_cont_close(r->cont);
	vos_pool_close(t->pool);
	/* what transactions read until now is not known any more */
	t->conf.ts_floor = r->seq != 0 ? r->now : 0;
	check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &t->pool), 0);
	r->bounded = t->conf.scm_cache_bytes != 0;
	check_rc(vos_cont_open(t->pool, cont_uuid, &r->cont), 0);
	check_rc(run_verify(r), 0);
	check_rc(survey_all(r), 0);
	return txn_check(r);
}

/* --- a run --- */

static int co_fn
do_since(struct run *r, const struct step *s)
{
	struct vm_place p = {s->obj, s->dkey, 2 + rnd(r, VM_AKEYS - 2), {.rx_nr = 12000}};

	/* below, holes were forgotten */
	check_rc(vm_compare_since(r->model, r->cont, &p, r->below + rnd(r, r->now - r->below + 1)),
		 0);
	return 0;
}

static int co_fn
step_do(struct run *r, const struct step *s)
{
	switch (s->kind) {
	case STEP_OP:
		return do_op(r, s);
	case STEP_APPLY:
		return txn_apply(r, s);
	case STEP_PREPARE:
		return txn_prepare(r, s);
	case STEP_DECIDE:
		return txn_decide(r);
	case STEP_MOVE:
		return txn_move(r);
	case STEP_MEET:
		return txn_meet(r);
	case STEP_REREAD:
		return txn_reread(r, s);
	case STEP_READ_OBJ:
		return compare_at(r, some_epoch(r), s->obj, VM_DKEYS);
	case STEP_READ_ALL:
		return compare_at(r, some_epoch(r), VM_OBJS, VM_DKEYS);
	case STEP_SINCE:
		return do_since(r, s);
	case STEP_DIFF:
		return diff_all(r, r->cont);
	case STEP_COPY:
		return copy_all(r);
	case STEP_REPAIR:
		return do_repair(r, s);
	case STEP_HOLD:
		return do_hold(r, s);
	case STEP_KEEP:
		return do_keep(r);
	case STEP_AGGREGATE:
		return do_aggregate(r, s);
	case STEP_RESTART:
		return do_restart(r);
	case STEP_KINDS:
		break;
	}
	return -DER_INVAL;
}

int co_fn
run_step(struct run *r, const struct step *s)
{
	r->rng.state = s->seed;
	if (s->now > r->now)
		r->now = s->now;
	check_rc(step_do(r, s), 0);
	if (s->seed % 16 == 0)
		check_rc(vos_compact(r->t.pool, 0, true, &(bool){false}), 0);
	if (s->look == 0)
		return 0;
	check_rc(compare_at(r, UINT64_MAX, s->obj, s->look == 1 ? s->dkey : VM_DKEYS), 0);
	if (r->op.epoch > 1)
		check_rc(compare_at(r, r->op.epoch, s->obj, s->dkey), 0);
	return compare_cells(r, s->obj);
}

int co_fn
run_begin(struct run *r)
{
	struct tpool *t = &r->t;

	r->model = vm_create();
	check_rc(vos_pool_create(t->dir, t->xs, &t->conf), 0);
	check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &t->pool), 0);
	check_rc(vos_pool_make_older(t->pool), 0);
	check_rc(vos_pool_count_usage(t->pool), 0);
	r->bounded = t->conf.scm_cache_bytes != 0;
	check_rc(vos_cont_create_with(t->pool, cont_uuid, &r->conf), 0);
	check_rc(vos_cont_open(t->pool, cont_uuid, &r->cont), 0);
	r->floor = r->all ? 1 : UINT64_MAX;
	r->history = r->all;
	if (r->all)
		check_rc(vos_cont_set_keep(r->cont, r->floor, NULL, 0), 0);
	r->now = 100;
	r->op.epoch = 1;
	return 0;
}

int co_fn
run_end(struct run *r)
{
	check_rc(txn_decide_all(r), 0);
	check_rc(compare_at(r, UINT64_MAX, VM_OBJS, VM_DKEYS), 0);
	check_rc(compare_cells(r, VM_OBJS), 0);
	check_rc(txn_check_order(r), 0);
	check_rc(survey_all(r), 0);
	check_rc(survey_scrub(r), 0);
	r->t.conf.scm_cache_bytes = 0;
	check_rc(do_restart(r), 0);
	vos_cont_close(r->cont);
	vos_pool_close(r->t.pool);
	vm_destroy(r->model);
	free(r->done);
	return 0;
}
