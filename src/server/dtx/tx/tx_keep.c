/*
 * A participant's side of a transaction.
 *
 * Reads are looked at again at the transaction's epoch: read timestamps go up to it first, so that
 * what is found cannot become wrong any more. An intent below the epoch must be decided before:
 * that is waited for, by asking its leader now and then. Whoever waits, waits for an intent of a
 * lower epoch than its own, so nobody waits in a circle; it is bounded all the same.
 *
 * With an intent is kept who else has one (tx_who.h): so dtx_settle.c finds out what became of it
 * as of any other, and one of them decides if the coordinator cannot (tx_adopt.c).
 */
#define LOG_FACILITY "dtx"

#include <stdlib.h>
#include <string.h>

#include "server/dtx/dtx_internal.h"
#include "server/dtx/tx/tx.h"
#include "server/dtx/tx/tx_who.h"
#include "store/vos/dtx/vos_coordinator.h"

enum {
	WAIT_MS = 300, /* for what is undecided */
	LOOK_MIN_MS = 1,
	LOOK_MAX_MS = 16,
};

/* Somebody's intents are in the way. 0: look again. */
struct wait {
	struct dtx_svc *svc;
	struct cont_shard *cont;
	uint64_t until;
	uint32_t look_ms;
	bool damaged; /* one of them could not be entered */
};

static void
wait_begin(struct wait *w, struct dtx_svc *svc, struct cont_shard *cont)
{
	*w = (struct wait){
	    .svc = svc,
	    .cont = cont,
	    .until = xs_now_ns(svc->xs) + WAIT_MS * 1000000ull,
	    .look_ms = LOOK_MIN_MS,
	};
}

static int co_fn
wait_for(struct wait *w, const struct vos_conflict *conflict)
{
	struct vos_dtx_id undecided[VOS_CONFLICT_MAX];
	uint32_t nr = 0;
	int rc = dtx_settle(w->svc, w->cont, conflict, undecided, &nr);

	if (rc != 0)
		return rc;
	if (w->svc->stopping)
		return -DER_SHUTDOWN;
	if (nr == 0)
		return 0;
	if (xs_now_ns(w->svc->xs) >= w->until)
		return -DER_TIMEDOUT;
	co_sleep_ns(w->look_ms * 1000000ull);
	if (w->look_ms < LOOK_MAX_MS)
		w->look_ms *= 2;
	return 0;
}

/* Intents that fences leave out of sight. */
struct passed {
	struct vos_dtx_id *ids;
	uint32_t nr;
};

/* Is it ours to wait for? Not what we held before we were away (server/rebuild), and not what
 * is decided and cannot be entered for damage. */
static bool co_fn
may_pass(const struct wait *w, struct vos_cont *vos, const struct vos_dtx_ref *ref)
{
	struct vos_conflict one = {.dtx_nr = 1, .dtx = {*ref}};
	struct vos_dtx_id undecided[VOS_CONFLICT_MAX];
	uint32_t nr = 0;

	return dtx_is_stale(w->svc, w->cont, vos, ref) ||
	       (w->damaged && dtx_settle(w->svc, w->cont, &one, undecided, &nr) == -DER_CSUM);
}

/* wait_for(), of fences alone. */
static int co_fn
fences_wait_for(struct wait *w, struct vos_cont *vos, const struct vos_conflict *conflict,
		struct passed *passed)
{
	uint32_t before = passed->nr;
	int rc;

	for (uint32_t i = 0; i < conflict->dtx_nr; i++) {
		struct vos_dtx_id *ids;

		if (!may_pass(w, vos, &conflict->dtx[i]))
			continue;
		ids = mem_realloc(passed->ids, passed->nr + 1, sizeof(*ids));
		if (ids == NULL)
			return -DER_NOMEM;
		ids[passed->nr++] = conflict->dtx[i].id;
		passed->ids = ids;
	}
	if (passed->nr > before)
		return 0;
	rc = wait_for(w, conflict);
	if (rc != -DER_CSUM || w->damaged)
		return rc;
	w->damaged = true;
	return 0;
}

static bool
only_fences(const struct vos_read *reads, uint32_t nr)
{
	for (uint32_t i = 0; i < nr; i++)
		if (!reads[i].fence)
			return false;
	return true;
}

int co_fn
tx_reads_hold(struct dtx_svc *svc, struct cont_shard *cont, const struct obj_head *head,
	      const struct vos_read *reads, uint32_t nr, uint64_t since, uint64_t epoch)
{
	struct vos_dtx_id self = {.client = {head->client[0], head->client[1]}, .seq = head->seq};
	struct vos_conflict conflict = {0};
	struct vos_order order = {.self = &self, .conflict = &conflict};
	struct passed passed = {0};
	struct vos_cont *vos;
	struct wait wait;
	int rc;

	if (nr == 0)
		return 0;
	wait_begin(&wait, svc, cont);
	do {
		order.ignore = passed.ids;
		order.ignore_nr = passed.nr;
		/* also where nothing was ever written: what was read must stay so */
		rc = cont_vos(cont, true, &vos);
		if (rc == 0)
			rc = vos_unchanged(vos, reads, nr, since, epoch, &order);
		if (rc != -DER_INPROGRESS)
			break;
		rc = only_fences(reads, nr) ? fences_wait_for(&wait, vos, &conflict, &passed)
					    : wait_for(&wait, &conflict);
	} while (rc == 0);
	free(passed.ids);
	for (uint32_t i = 0; rc == -DER_CSUM && i < nr; i++)
		if (!reads[i].fence &&
		    dtx_mend_used(svc, cont, reads[i].oid.id, reads[i].oid.shard))
			return -DER_AGAIN;
	/* when time is up, one of the two must give way */
	return rc == -DER_TX_RESTART || rc == -DER_TIMEDOUT ? -DER_MISMATCH : rc;
}

/*
 * The attempt was refused without a look at its changes. Committed before: a coordinator that knew
 * of it would not have asked; it looks again when its client repeats the commit. Refused for good,
 * by one that could not tell everybody before its client did: the answer stays no.
 */
static int co_fn
too_late(struct vos_cont *vos, const struct vos_dtx_ref *ref)
{
	struct vos_dtx_info info;
	int rc = vos_dtx_status(vos, &ref->id, &info);

	if (rc == 0 && info.state == VOS_DTX_PREPARED && info.ref.attempt == ref->attempt &&
	    info.ref.map_ver == ref->map_ver)
		return 0; /* another copy of the message */
	if (rc == 0 && info.state == VOS_DTX_ABORTED && info.ref.attempt == UINT64_MAX)
		return -DER_MISMATCH;
	return -DER_AGAIN;
}

/* A line for each object; changes of the same one mostly follow each other. */
static void
log_kept(const struct tx_keep *k)
{
	for (uint32_t i = 0; i < k->op_nr; i++) {
		const struct vos_oid *oid = &k->ops[i].oid;

		if (i == 0 || memcmp(&oid->id, &k->ops[i - 1].oid.id, sizeof(oid->id)) != 0)
			log_debug(CHANGE_F ": intent kept, " SHARD_F,
				  CHANGE_P(k->head, k->head->epoch), SHARD_P(oid->id, oid->shard));
	}
}

int co_fn
tx_keep(struct dtx_svc *svc, struct cont_shard *cont, const struct tx_keep *k, uint64_t *ret_clock)
{
	const struct obj_head *head = k->head;
	struct vos_dtx_ref ref = {
	    .id = {.client = {head->client[0], head->client[1]}, .seq = head->seq},
	    .map_ver = k->map_ver,
	    .attempt = head->epoch,
	    .epoch = head->epoch,
	};
	struct vos_conflict conflict = {0};
	struct vos_cont *vos;
	struct wait wait;
	int rc;

	if (!tx_who_valid(k->who, k->who_len))
		return -DER_INVAL;
	if (cont->pool->map_ver != k->map_ver)
		return -DER_STALE;
	wait_begin(&wait, svc, cont);
	do {
		rc = cont_vos(cont, true, &vos);
		if (rc != 0)
			return rc;
		if (k->own != NULL)
			rc =
			    vos_dtx_prepare_unsynced(vos, &ref, head->low_seq, k->who, k->who_len,
						     k->ops, k->op_nr, &conflict, &k->own->writing);
		else
			rc = vos_dtx_prepare(vos, &ref, head->low_seq, k->who, k->who_len, k->ops,
					     k->op_nr, &conflict);
	} while (rc == -DER_INPROGRESS && (rc = wait_for(&wait, &conflict)) == 0);
	if (rc != 0)
		dtx_log_state(&ref, "kept", rc);
	else if (log_enabled(LOG_LVL_DEBUG))
		log_kept(k);
	if (rc == 0)
		dtx_intents_there(svc, cont);
	if (rc == -DER_ALREADY || rc == -DER_STALE)
		rc = too_late(vos, &ref);
	switch (rc) {
	case 0:
		cont->user_wrote = true;
		svc->ops->wrote(svc->ops_arg, cont);
		/* Yes only to those who have our map; an intent that stays is asked about. */
		return cont->pool->map_ver == k->map_ver ? 0 : -DER_STALE;
	case -DER_TX_RESTART:
		*ret_clock = conflict.min_epoch;
		return rc;
	case -DER_TIMEDOUT:
		return -DER_AGAIN;
	case -DER_CSUM:
		for (uint32_t i = 0; i < k->op_nr; i++)
			if (dtx_mend_used(svc, cont, k->ops[i].oid.id, k->ops[i].oid.shard))
				return -DER_AGAIN;
		return rc;
	case -DER_INVAL: /* what does not fit here may have been punched while we were away */
		return dtx_is_whole(svc, cont->pool) ? rc : -DER_AGAIN;
	default:
		return rc;
	}
}
