/*
 * Attempts at transactions that their coordinator did not commit: it gave them up, was restarted in
 * the middle, or is away.
 *
 * The coordinator marks its own intent as abandoned before it tells anybody to abort, and drops it
 * last. So if it is there and has such an intent, the attempt is aborted.
 *
 * Otherwise their fate follows from what those who were asked to keep changes have of the
 * attempt, as that of a single change does (dtx_adopt.c). The coordinator commits only what all of
 * them hold, after all reads were found to hold. So one that does not have it, and would, is proof
 * that it was not committed; and what everybody has that can be asked may have been, so it is.
 *
 * Of each group somebody must be heard who lacks nothing: members that are away or catching up
 * fetch what comes of it from that one. Nobody does in a group of coded data that has lost more
 * than it bears: that is waited for. The only member of a group has nobody to fetch from; it
 * keeps its intents as long as it is away, and is waited for.
 *
 * Everybody with the same map finds the same one to decide: the coordinator, or else the first in
 * the order of leading of its group, who is also the one to whom the client turns.
 */
#define LOG_FACILITY "dtx"

#include <stdlib.h>
#include <sys/param.h>

#include "cluster/map/absence.h"
#include "server/dtx/dtx_absence.h"
#include "server/dtx/dtx_internal.h"
#include "server/dtx/dtx_vote.h"
#include "server/dtx/tx/tx.h"
#include "server/dtx/tx/tx_who.h"
#include "store/vos/dtx/vos_coordinator.h"

static bool
catches_up(const struct map_target *t)
{
	return t->state == TGT_ST_UP && t->lacks_from != 0;
}

static bool
is_there(const struct map_target *t)
{
	return tx_lacks_nothing(t) || catches_up(t);
}

/* --- what they have --- */

struct fellow {
	struct dtx_vote vote;
	struct orphan *o;
	struct map_target t; /* by the map of the question */
	uint8_t state;       /* enum dtx_state; 0: not heard */
};

/* One that is being decided here. */
struct orphan {
	struct list link; /* svc->adopting */
	struct dtx_svc *svc;
	struct cont_shard *cont;
	struct vos_dtx_id id;
	bool found, is_tx;
	bool begun_here; /* we are its coordinator */
	bool abandoned;  /* and know that we have not committed it */
	struct dtx_ref ref;
	uint32_t map_ver;
	uint8_t *who;
	uint32_t who_len;
	uint32_t nr;
	struct fellow *fellows;
	uint8_t verb; /* what they are asked, or told */
};

static int
orphan_see(const struct vos_dtx_info *info, void *arg)
{
	struct orphan *o = arg;
	uint32_t among;

	if (info->ref.id.seq != o->id.seq || info->ref.id.client[0] != o->id.client[0] ||
	    info->ref.id.client[1] != o->id.client[1])
		return 1;
	o->found = true;
	o->is_tx = !dtx_of_group(info, &among);
	if (!o->is_tx || !tx_who_valid(info->part, info->part_len))
		return 1;
	o->ref = dtx_wire_ref(&info->ref);
	o->who = mem_dup(info->part, info->part_len);
	o->who_len = o->who == NULL ? 0 : info->part_len;
	return 1;
}

static struct fellow *
fellow_find(const struct orphan *o, uint32_t id)
{
	for (uint32_t i = 0; i < o->nr; i++)
		if (o->fellows[i].t.id == id)
			return &o->fellows[i];
	return NULL;
}

static int
fellows_make(struct orphan *o)
{
	uint32_t words = o->who_len / sizeof(uint32_t);

	o->fellows = mem_calloc(words, sizeof(*o->fellows));
	if (o->fellows == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < words; i++) {
		uint32_t id = tx_who_at(o->who, i);
		struct map_target t;

		if ((id & TX_WHO_OTHER) != 0 || fellow_find(o, id) != NULL)
			continue;
		t = pool_map_target_find(o->cont->pool->map, id);
		if (t.id == MAP_NO_TARGET && t.role != TGT_ROLE_OUT)
			return -DER_NONEXIST;
		t.id = id; /* the map may have dropped it */
		o->fellows[o->nr++] = (struct fellow){.o = o, .t = t};
	}
	return 0;
}

static int co_fn
fellow_run(void *arg)
{
	struct fellow *f = container_of(arg, struct fellow, vote);
	struct orphan *o = f->o;
	uint64_t deadline = xs_now_ns(o->svc->xs) + DTX_ASK_MS * 1000000ull;
	struct dtx_ref ref = o->ref;
	uint8_t state = 0;

	f->vote.rc = dtx_resolve_call(o->svc, o->cont, f->t.id, o->verb, &ref, 1, o->map_ver,
				      deadline, o->verb == DTX_COLLECT ? &state : NULL);
	if (f->vote.rc == 0)
		f->state = state;
	return 0;
}

/* Ask, or tell, all others that are there. Returns whether all of them answered. */
static bool co_fn
fellows_call(struct orphan *o, uint8_t verb)
{
	struct list votes;
	bool all = true;

	list_init(&votes);
	o->verb = verb;
	for (uint32_t i = 0; i < o->nr; i++) {
		struct fellow *f = &o->fellows[i];

		if (is_there(&f->t) && !dtx_is_self(o->svc, o->cont, f->t.id))
			list_push_back(&votes, &f->vote.link);
	}
	dtx_ask_all(&votes, fellow_run);
	for (struct list *l = votes.next; l != &votes; l = l->next)
		all = all && list_entry(l, struct dtx_vote, link)->rc == 0;
	return all;
}

/* --- what that comes to --- */

/* Of several the latest counts. */
enum fate {
	FATE_COMMIT,
	FATE_WAIT, /* perhaps committed */
	FATE_ABORT,
	FATE_NOT_NOW,
};

static enum fate
later(enum fate a, enum fate b)
{
	return a > b ? a : b;
}

/* It was away since, and may have had it and dropped it, or will look for it. */
static bool
fetches_it(const struct orphan *o, const struct map_target *t)
{
	return o->ref.epoch > t->lacks_from && (!catches_up(t) || o->ref.map_ver < t->up_ver);
}

/* By one of a group, whose record there is t. */
static enum fate
fate_by(const struct orphan *o, const struct fellow *f, const struct map_target *t, bool alone)
{
	if (f->state == DTX_ST_PREPARED)
		return FATE_COMMIT;
	if (f->state == DTX_ST_UNKNOWN)
		return !alone && !tx_lacks_nothing(t) && fetches_it(o, t) ? FATE_COMMIT
									  : FATE_ABORT;
	if (alone || is_there(t))
		return FATE_WAIT;
	/* It will take what is forgotten for committed (catch_run.c: old_committed()). */
	return fetches_it(o, t) ? FATE_COMMIT : FATE_NOT_NOW;
}

static enum fate
fate_of_group(const struct orphan *o, const struct tx_group *g)
{
	bool lost = tx_group_is_lost(g), alone = g->nr == 1 && !lost, heard = false;
	enum fate fate = FATE_COMMIT;

	for (uint32_t i = 0; i < g->nr; i++) {
		const struct fellow *f = fellow_find(o, g->words[i]);
		struct map_target t = tx_group_member(g, i);

		if (f == NULL)
			continue;
		fate = later(fate, fate_by(o, f, &t, alone));
		if (f->state == DTX_ST_PREPARED && (alone || tx_lacks_nothing(&t)))
			heard = true;
	}
	if (lost || (heard && (alone || tx_group_absent_nr(g) <= g->bears)))
		return fate;
	return later(fate, FATE_WAIT);
}

static enum fate
fate_of(const struct orphan *o)
{
	enum fate fate = o->abandoned ? FATE_ABORT : FATE_COMMIT;
	struct tx_group g = {.map = o->cont->pool->map, .attempt_ver = o->ref.map_ver};

	for (uint32_t i = 0; i < o->nr; i++)
		if (o->fellows[i].state == DTX_ST_COMMITTED)
			return FATE_COMMIT;
	while (tx_group_next(&g, o->who, o->who_len))
		fate = later(fate, fate_of_group(o, &g));
	return fate;
}

/* The least dtx_absence_tolerance() of its groups, whether they go on or not. */
static uint32_t
absence_of(const struct orphan *o)
{
	struct tx_group g = {.map = o->cont->pool->map, .attempt_ver = o->ref.map_ver};
	uint32_t least = DTX_NOBODY_ABSENT;

	while (tx_group_next(&g, o->who, o->who_len))
		if (g.nr > 1 && tx_group_absent_nr(&g) > 0)
			least = MIN(least, MAX(g.bears, 1));
	return least == DTX_NOBODY_ABSENT ? least : MIN(least, ABSENCE_TOLERATED_MAX);
}

int co_fn
tx_abandon(struct cont_shard *cont, const struct vos_dtx_id *id)
{
	struct vos_cont *vos = NULL;
	int rc = cont_vos(cont, false, &vos);

	return rc != 0 || vos == NULL ? rc : vos_dtx_abandon(vos, id);
}

/* It may have waited for a target that has left, for which the pool kept no history. While a group
 * is not available, it will mostly stay undecided anyway. */
static void co_fn
absences_cover(const struct orphan *o)
{
	struct tx_group g = {.map = o->cont->pool->map, .attempt_ver = o->ref.map_ver};
	bool stranded = false, waits = false;

	while (tx_group_next(&g, o->who, o->who_len))
		waits |= !tx_group_is_lost(&g) && tx_group_absent_nr(&g) > g.bears;
	for (const struct fellow *f = o->fellows; f < o->fellows + o->nr; f++)
		stranded |= map_role_keeps(f->t.role);
	for (uint32_t i = 0;
	     !(stranded && waits) && i < o->nr && o->cont->pool->map_ver == o->map_ver; i++)
		dtx_absence_cover(o->svc, o->cont->pool, &o->fellows[i].t, o->ref.epoch,
				  stranded ? ABSENCE_COVER_EVERYTHING
				  : waits  ? ABSENCE_COVER_ESTIMATE
					   : ABSENCE_COVER_ANY);
}

/* A commit anywhere is final. Without one, an abandoned attempt never commits. */
static bool
fate_is_allowed(const struct orphan *o, enum fate fate)
{
	for (const struct fellow *f = o->fellows; f < o->fellows + o->nr; f++)
		if (f->state == DTX_ST_COMMITTED)
			return fate == FATE_COMMIT;
	return fate == FATE_ABORT || (fate == FATE_COMMIT && !o->abandoned);
}

static int co_fn
decide(struct orphan *o)
{
	struct vos_dtx_ref vref = dtx_vos_ref(&o->ref);
	struct dtx_svc *svc = o->svc;
	struct vos_cont *vos;
	enum fate fate;
	int rc;

	for (uint32_t i = 0; i < o->nr; i++)
		if (dtx_is_self(svc, o->cont, o->fellows[i].t.id))
			o->fellows[i].state = DTX_ST_PREPARED;
	/* A coordinator that was there ever since need not ask. */
	if (!o->abandoned || o->ref.map_ver < o->fellows[0].t.up_ver)
		(void)fellows_call(o, DTX_COLLECT);
	if (o->cont->pool->map_ver != o->map_ver)
		return -DER_AGAIN;
	fate = fate_of(o);
	if (fate == FATE_NOT_NOW)
		absences_cover(o);
	if (fate == FATE_WAIT || fate == FATE_NOT_NOW ||
	    dtx_absence_confirm(svc, o->cont->pool, o->map_ver, absence_of(o)) != 0)
		return -DER_AGAIN;
	INVARIANT(fate_is_allowed(o, fate));
	if (fate == FATE_ABORT && o->begun_here &&
	    (o->cont->pool->map_ver != o->map_ver || tx_abandon(o->cont, &o->id) != 0))
		return -DER_AGAIN;
	/* Ours is the last to go: until then somebody knows that it is not decided. */
	if (fate == FATE_ABORT && !fellows_call(o, DTX_ABORT))
		return -DER_AGAIN;
	if (o->cont->pool->map_ver != o->map_ver || !svc->ops->may_serve(svc->ops_arg))
		return -DER_AGAIN;
	rc = cont_vos(o->cont, false, &vos);
	if (rc != 0 || vos == NULL)
		return rc;
	rc = fate == FATE_COMMIT ? vos_dtx_commit(vos, &vref) : vos_dtx_abort(vos, &vref);
	INVARIANT(rc != -DER_NOSPACE);
	if (o->begun_here)
		dtx_log_state(&vref,
			      fate == FATE_COMMIT ? "committed where it began"
						  : "aborted where it began",
			      rc);
	else
		dtx_log_state(&vref,
			      fate == FATE_COMMIT ? "committed without its coordinator"
						  : "aborted without its coordinator",
			      rc);
	if (rc == -DER_NONEXIST || rc == -DER_MISMATCH)
		return 0; /* told of in this moment */
	/* Damage here is no reason for the others to wait, as in dtx_adopt.c. */
	if (rc != 0 && rc != -DER_CSUM)
		return rc;
	if (fate != FATE_COMMIT)
		return rc;
	svc->ops->wrote(svc->ops_arg, o->cont);
	for (uint32_t i = 0; i < o->nr; i++) {
		const struct map_target *t = &o->fellows[i].t;

		if (is_there(t) && !dtx_is_self(svc, o->cont, t->id))
			dtx_tell(svc, o->cont, t->id, &o->ref);
	}
	return rc;
}

/* --- one at a time --- */

static bool
being_adopted(const struct dtx_svc *svc, const struct cont_shard *cont, const struct vos_dtx_id *id)
{
	const struct list *l;

	list_for_each (l, &svc->adopting) {
		const struct orphan *o = list_entry(l, const struct orphan, link);

		if (o->cont == cont && o->id.seq == id->seq && o->id.client[0] == id->client[0] &&
		    o->id.client[1] == id->client[1])
			return true;
	}
	return false;
}

static int co_fn
adopt(struct orphan *o, bool leading)
{
	struct vos_dtx_id after = o->id;
	struct vos_cont *vos;
	int rc = cont_vos(o->cont, false, &vos);

	if (rc != 0 || vos == NULL)
		return rc;
	after.seq--; /* its record is the first one behind its predecessor */
	rc = vos_dtx_list(vos, 1u << VOS_DTX_PREPARED, &after, orphan_see, o);
	if (rc != 0 || !o->found || !o->is_tx)
		return rc;
	if (vos_dtx_is_abandoned(vos, &o->id, &o->abandoned) != 0 || o->who == NULL ||
	    o->cont->pool->map == NULL)
		return -DER_AGAIN;
	/* An attempt under way here may still be decided by who began it. */
	if (!leading && dtx_active_find(o->svc, o->cont, o->id.client, o->id.seq) != NULL)
		return -DER_AGAIN;
	o->map_ver = o->cont->pool->map_ver;
	if (!dtx_is_self(o->svc, o->cont, tx_decider(o->cont, o->who, o->who_len, o->ref.map_ver)))
		return -DER_AGAIN;
	o->begun_here = dtx_is_self(o->svc, o->cont, tx_who_at(o->who, 0));
	rc = fellows_make(o);
	return rc != 0 ? rc : decide(o);
}

int co_fn
tx_adopt(struct dtx_svc *svc, struct cont_shard *cont, const struct vos_dtx_id *id, bool leading,
	 bool *ret_tx)
{
	struct orphan *o;
	int rc;

	*ret_tx = true;
	if (being_adopted(svc, cont, id))
		return -DER_AGAIN;
	o = mem_new(struct orphan);
	if (o == NULL)
		return -DER_NOMEM;
	o->svc = svc;
	o->cont = cont;
	o->id = *id;
	list_push_back(&svc->adopting, &o->link);
	rc = adopt(o, leading);
	list_del(&o->link);
	*ret_tx = !o->found || o->is_tx;
	free(o->fellows);
	free(o->who);
	free(o);
	return rc;
}
