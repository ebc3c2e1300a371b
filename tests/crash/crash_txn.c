/*
 * Transactions in the scenarios. Each worker has one at a time, of changes to its own object: it is
 * prepared, later committed or aborted, and other changes come in between.
 *
 * After a crash an acknowledged state is what vos_dtx_status() tells; while one is being reached it
 * may be that or the one before. Only what is committed is in the model.
 */
#include "tests/crash/crash_internal.h"

#include <stdio.h>
#include <string.h>

static void
reached(struct crash_run *r, uint32_t worker, enum crash_txn_state state)
{
	struct crash_mark m = {.kind = MARK_TXN, .worker = worker, .txn = r->ex.txn[worker]};

	m.txn.state = state;
	crash_mark(r, m);
}

/* Each operation sees those before it. */
static int
expect(const struct vm_model *model, const struct crash_txn *txn)
{
	struct vm_model *m = vm_clone(model);
	uint32_t i;
	int rc = 0;

	for (i = 0; rc == 0 && i < txn->op_nr; i++) {
		rc = vm_expect(m, &txn->op[i]);
		if (rc == 0)
			vm_apply(m, &txn->op[i]);
	}
	vm_destroy(m);
	return rc;
}

static int co_fn
run(struct crash_run *r, const struct crash_txn *txn)
{
	struct vm_built *built[CRASH_TXN_OPS];
	struct vos_op ops[CRASH_TXN_OPS];
	struct vos_conflict conflict;
	uint32_t nr, i;
	int rc = 0;

	for (nr = 0; nr < txn->op_nr; nr++) {
		rc = vm_build(r->cont, &txn->op[nr], &built[nr]);
		if (rc != 0)
			break;
		ops[nr] = *vm_built_op(built[nr]);
	}
	if (rc == 0)
		rc = vos_dtx_prepare(r->cont, &txn->ref, 1, NULL, 0, ops, nr, &conflict);
	for (i = 0; i < nr; i++) {
		if (ops[i].kind == VOS_OP_UPDATE)
			vos_update_cancel(ops[i].up);
		vm_built_free(built[i]);
	}
	return rc;
}

static void co_fn
prepare(struct crash_run *r, uint32_t worker)
{
	struct crash_txn txn = {
	    .state = TXN_PREPARING,
	    .ref = {.id = {.client = {8, worker}, .seq = r->ex.seq + 1},
		    .attempt = 1,
		    .epoch = r->ex.epoch + 1,
		    .map_ver = 1},
	    .op_nr = r->sc->lone ? 1 : 1 + vm_below(&r->rng, CRASH_TXN_OPS),
	};
	uint32_t i;
	int want, rc;

	for (i = 0; i < txn.op_nr; i++) {
		vm_op_random(&r->rng, txn.ref.epoch, r->sc->max_bytes, &txn.op[i]);
		txn.op[i].obj = worker;
		txn.op[i].op_nr = i + 1;
	}
	want = expect(r->ex.model[worker], &txn);
	crash_mark(r, (struct crash_mark){.kind = MARK_TXN, .worker = worker, .txn = txn});
	rc = run(r, &txn);
	if (crash_by_fault(r, rc))
		return;
	if (rc != want)
		crash_fail(r, "answer to a prepare", rc);
	reached(r, worker, rc == 0 ? TXN_PREPARED : TXN_NONE);
}

static void co_fn
commit(struct crash_run *r, uint32_t worker)
{
	struct vos_dtx_ref ref = r->ex.txn[worker].ref;
	int rc;

	reached(r, worker, TXN_COMMITTING);
	if (vm_below(&r->rng, 2) == 0) {
		rc = vos_dtx_commit(r->cont, &ref);
	} else {
		rc = vos_dtx_enter(r->cont, &ref);
		if (rc == 0)
			rc = vos_dtx_sync(r->cont);
	}
	if (crash_must(r, rc, "committing"))
		reached(r, worker, TXN_COMMITTED);
}

void co_fn
crash_txn_step(struct crash_run *r, uint32_t worker)
{
	switch (r->ex.txn[worker].state) {
	case TXN_NONE:
	case TXN_COMMITTED:
	case TXN_ABORTED:
		prepare(r, worker);
		break;
	case TXN_PREPARED:
		if (vm_below(&r->rng, 3) != 0) {
			commit(r, worker);
			break;
		}
		reached(r, worker, TXN_ABORTING);
		if (crash_must(r, vos_dtx_abort(r->cont, &r->ex.txn[worker].ref), "aborting"))
			reached(r, worker, TXN_ABORTED);
		break;
	default: /* it met a fault: nobody knows what became of it */
		break;
	}
}

int co_fn
crash_txn_check(struct crash_run *r, uint32_t worker)
{
	enum {
		U = 1 << VOS_DTX_UNKNOWN,
		P = 1 << VOS_DTX_PREPARED,
		C = 1 << VOS_DTX_COMMITTED,
		A = 1 << VOS_DTX_ABORTED
	};
	static const uint32_t may_be[] = {
	    [TXN_PREPARING] = U | P, [TXN_PREPARED] = P,     [TXN_COMMITTING] = P | C,
	    [TXN_COMMITTED] = C,     [TXN_ABORTING] = P | A, [TXN_ABORTED] = A,
	};
	static const enum crash_txn_state found[] = {
	    [VOS_DTX_UNKNOWN] = TXN_NONE,
	    [VOS_DTX_PREPARED] = TXN_PREPARED,
	    [VOS_DTX_COMMITTED] = TXN_COMMITTED,
	    [VOS_DTX_ABORTED] = TXN_ABORTED,
	};
	const struct crash_txn *txn = &r->ex.txn[worker];
	struct vos_dtx_info info;
	int rc;

	if (txn->state == TXN_NONE)
		return 0;
	rc = vos_dtx_status(r->cont, &txn->ref.id, &info);
	if (rc != 0)
		return rc;
	if ((may_be[txn->state] >> info.state & 1) == 0 ||
	    (info.state == VOS_DTX_PREPARED &&
	     memcmp(&info.ref, &txn->ref, sizeof(info.ref)) != 0)) {
		fprintf(stderr, "transaction of worker %u: its state was %d, VOS says %d\n", worker,
			txn->state, info.state);
		return 1;
	}
	if (found[info.state] != txn->state)
		reached(r, worker, found[info.state]);
	return 0;
}
