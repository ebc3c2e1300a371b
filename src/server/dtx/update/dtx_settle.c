/*
 * The member's side: keeping intents, and finding out what became of them.
 *
 * Who leads is found from the key that the intent changes, by the map of the moment. Questions are
 * asked by whoever meets an intent in the way, and by a background coroutine about intents that
 * were not told about for a second; it sleeps when there are none.
 */
#define LOG_FACILITY "dtx"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "base/hlc.h"
#include "server/cont/cont_change.h"
#include "server/dtx/dtx_internal.h"
#include "server/dtx/move.h"
#include "store/vos/vos.h"
#include "store/vos/vos_modified.h"

/* --- keeping --- */

void
dtx_intents_there(struct dtx_svc *svc, struct cont_shard *cont)
{
	cont_work_set(cont, CONT_INTENTS, true);
	if (svc->intents)
		return;
	svc->intents = true;
	co_waitq_wake_all(&svc->work);
}

/* What stands in the way may be decided already, and not told here: then once more. Not while we
 * lack what was decided without us. */
static int co_fn
keep_past(struct dtx_svc *svc, struct cont_shard *cont, const struct vos_dtx_ref *ref,
	  uint64_t low_seq, const void *part, uint32_t part_len, struct vos_op *op, uint32_t op_nr,
	  struct vos_conflict *conflict)
{
	enum { LOOKS = 4 };
	struct vos_cont *vos;
	int rc = -DER_INPROGRESS;

	for (uint32_t i = 0; rc == -DER_INPROGRESS && i < LOOKS; i++) {
		struct vos_dtx_id undecided[VOS_CONFLICT_MAX];
		uint32_t nr = 0;

		if (i > 0) {
			if (dtx_self_of(svc, cont->pool, NULL) != DTX_SELF_LIVE)
				return -DER_AGAIN;
			rc = dtx_settle(svc, cont, conflict, undecided, &nr);
			if (rc != 0 || nr > 0)
				return rc != 0 ? rc : -DER_AGAIN;
		}
		rc = cont_vos(cont, true, &vos);
		if (rc == 0)
			rc =
			    vos_dtx_prepare(vos, ref, low_seq, part, part_len, op, op_nr, conflict);
	}
	return rc;
}

/* What the leader is told. */
static int co_fn
kept(struct dtx_svc *svc, struct cont_shard *cont, const struct obj_head *head, uint32_t map_ver,
     int rc, const struct vos_conflict *conflict, uint64_t *ret_clock)
{
	/* Never a yes to a leader by an older map (dtx_adopt.c): the intent stays, and is asked
	 * about. */
	if ((rc == 0 || rc == -DER_ALREADY) && cont->pool->map_ver != map_ver) {
		dtx_intents_there(svc, cont);
		return -DER_STALE;
	}
	switch (rc) {
	case 0:
		dtx_intents_there(svc, cont);
		svc->ops->wrote(svc->ops_arg, cont);
		return 0;
	case -DER_ALREADY:
		return 0;
	case -DER_TX_RESTART:
		*ret_clock = conflict->min_epoch;
		return rc;
	case -DER_INPROGRESS:
	case -DER_STALE: /* a late copy: nobody waits for its answer */
		return -DER_AGAIN;
	case -DER_INVAL: /* what does not fit here may have been punched while we were away */
		return dtx_is_current(svc, cont, head->oid, head->shard) ? rc : -DER_AGAIN;
	case -DER_CSUM:
		return dtx_mend_used(svc, cont, head->oid, head->shard) ? -DER_AGAIN : rc;
	default:
		return rc;
	}
}

static struct vos_dtx_ref
kept_ref(const struct obj_head *head, uint32_t map_ver, uint64_t epoch)
{
	return (struct vos_dtx_ref){
	    .id = {.client = {head->client[0], head->client[1]}, .seq = head->seq},
	    .map_ver = map_ver,
	    .attempt = epoch,
	    .epoch = epoch,
	};
}

int co_fn
dtx_keep(struct dtx_svc *svc, struct cont_shard *cont, const struct obj_head *head,
	 uint32_t map_ver, uint32_t parts, struct vos_op *op, uint32_t op_nr, uint64_t *ret_clock)
{
	struct vos_dtx_ref ref = kept_ref(head, map_ver, head->epoch);
	struct vos_conflict conflict = {0};
	struct dtx_part part = {.none = htole32(PLACE_NONE), .among = htole32(parts)};
	struct dtx_group group;
	uint32_t part_len = sizeof(part), m;
	int rc;

	if (head->seq == 0 || head->epoch == 0 || head->epoch == UINT64_MAX)
		return -DER_INVAL;
	if (cont->pool->map_ver != map_ver)
		return -DER_STALE;
	rc = dtx_group_of(cont, head->oid, head->shard, &group);
	if (rc != 0)
		return rc;
	m = dtx_leader_of(&group, head->oid, op->dkey != NULL ? op->dkey->iov_buf : NULL,
			  op->dkey != NULL ? op->dkey->iov_len : 0, 0);
	if (m == PLACE_NONE)
		return -DER_STALE;
	/* A new leader asks only the participants that the attempt names. */
	INVARIANT(group.shape.parity_nr == 0 || dtx_concerns(parts, head->shard - group.first));
	if (group.shape.parity_nr == 0) { /* concerns all of them: its leader is named */
		part.none = htole32(group.members[m].target_id);
		part_len = sizeof(part.none);
	}
	rc = keep_past(svc, cont, &ref, head->low_seq, &part, part_len, op, op_nr, &conflict);
	if (rc == 0)
		log_debug(CHANGE_F ": intent kept, " SHARD_F, CHANGE_P(head, head->epoch),
			  SHARD_P(head->oid, head->shard));
	else
		dtx_log_state(&ref, "kept", rc);
	if (rc == 0 && !vos_op_is_encoding(op->op_nr))
		cont_note_change(cont, head->oid);
	rc = kept(svc, cont, head, map_ver, rc, &conflict, ret_clock);
	INVARIANT(rc != 0 || cont->pool->map_ver == map_ver); /* a yes needs the leader's map */
	return rc;
}

int co_fn
dtx_keep_moved(struct dtx_svc *svc, struct cont_shard *cont, const struct obj_head *head,
	       uint32_t map_ver, uint64_t before, uint64_t *ret_clock)
{
	struct vos_dtx_ref from = kept_ref(head, map_ver, before);
	struct vos_dtx_ref to = kept_ref(head, map_ver, head->epoch);
	struct vos_conflict conflict = {0};
	struct vos_cont *vos;
	int rc;

	if (cont->pool->map_ver != map_ver)
		return -DER_STALE;
	rc = cont_vos(cont, true, &vos);
	if (rc == 0)
		rc = vos_dtx_move(vos, &from, &to, &conflict);
	dtx_log_state(&to, "kept in the place of the attempt before", rc);
	return kept(svc, cont, head, map_ver, rc == -DER_NONEXIST ? -DER_AGAIN : rc, &conflict,
		    ret_clock);
}

/* --- asking --- */

enum { ASK_NR = 64 };

/* Intents and whom to ask about them. */
struct found {
	const struct cont_shard *cont;
	uint32_t map_ver; /* by this map they are found, and asked about */
	uint32_t nr;
	uint64_t before;          /* only those of an older epoch */
	const daos_obj_id_t *oid; /* only those that change it; NULL: all */
	uint32_t stale_ver; /* of older maps: what came of them while we were away is fetched */
	bool all;           /* those too, but nobody is to be asked about them */
	struct dtx_ref refs[ASK_NR];
	uint32_t leaders[ASK_NR];
	bool stale[ASK_NR];
	bool emptied[ASK_NR]; /* leader_is_emptied() */
};

/* Does it change anything of which there is no other copy? Then it was not refused without us. */
static bool
only_here(const struct vos_dtx_info *info)
{
	for (uint32_t i = 0; i < info->key_nr; i++)
		if (!dtx_redundant(info->keys[i].oid.id))
			return true;
	return false;
}

static bool
is_stale(const struct cont_shard *cont, const struct vos_dtx_info *info, uint32_t stale_ver)
{
	return (info->ref.map_ver < stale_ver && !only_here(info)) || dtx_in_gap(cont, info);
}

/* "Forgotten" means "committed" only of intents by this map or a newer one. */
static uint32_t
stale_ver(struct dtx_svc *svc, const struct cont_shard *cont)
{
	uint32_t up_ver;
	enum dtx_self self = dtx_self_of(svc, cont->pool, &up_ver);

	return self == DTX_SELF_LIVE ? 0 : self == DTX_SELF_BEHIND ? up_ver : UINT32_MAX;
}

/* In any of its groups. */
static bool
is_behind(struct dtx_svc *svc, const struct cont_shard *cont)
{
	return dtx_self_of(svc, cont->pool, NULL) != DTX_SELF_AWAY &&
	       !dtx_is_whole(svc, cont->pool);
}

static bool
is_about(const struct vos_dtx_info *info, const daos_obj_id_t *oid)
{
	for (uint32_t i = 0; oid != NULL && i < info->key_nr; i++)
		if (info->keys[i].oid.id.lo == oid->lo && info->keys[i].oid.id.hi == oid->hi)
			return true;
	return oid == NULL;
}

/* In a lost group, a leader with new storage knows nothing of what it has committed before. A
 * member then decides in its place, which the last owner of a vacant one cannot. */
static bool
leader_is_emptied(const struct cont_shard *cont, const struct vos_dtx_info *info, uint32_t leader)
{
	const struct vos_oid *oid;
	struct dtx_group g;
	uint32_t among;

	if (cont->losses.nr == 0 || leader == PLACE_NONE || !dtx_of_group(info, &among))
		return false;
	oid = &info->keys[0].oid;
	return info->ref.map_ver < pool_map_target_find(cont->pool->map, leader).up_ver &&
	       loss_group_is_lost(cont, oid->id, oid->shard) &&
	       dtx_group_of(cont, oid->id, oid->shard, &g) == 0 &&
	       g.members[oid->shard - g.first].target_id == cont->pool->self_id;
}

static int
found_add(const struct vos_dtx_info *info, void *arg)
{
	struct found *f = arg;
	bool stale = is_stale(f->cont, info, f->stale_ver);

	if (f->nr == ASK_NR)
		return 1;
	if (info->ref.epoch >= f->before || info->part_len < sizeof(uint32_t) ||
	    (stale && !f->all) || !is_about(info, f->oid))
		return 0;
	f->leaders[f->nr] = stale ? PLACE_NONE : dtx_decider(f->cont, info);
	f->stale[f->nr] = stale;
	f->emptied[f->nr] = leader_is_emptied(f->cont, info, f->leaders[f->nr]);
	f->refs[f->nr++] = dtx_wire_ref(&info->ref);
	return 0;
}

static int co_fn
ask_leader(struct dtx_svc *svc, struct cont_shard *cont, struct found *f, uint32_t i,
	   uint8_t *ret_state)
{
	uint64_t deadline = xs_now_ns(svc->xs) + DTX_ASK_MS * 1000000ull;
	uint32_t leader = f->leaders[i];
	int rc;

	if (leader == PLACE_NONE || cont->pool->map_ver != f->map_ver)
		return -DER_AGAIN;
	/* "Forgotten" would not mean "committed" for an attempt from before an absence. */
	INVARIANT(!f->stale[i]);
	if (dtx_is_self(svc, cont, leader))
		return dtx_state_of(svc, cont, &f->refs[i], ret_state);
	rc = dtx_resolve_call(svc, cont, leader, DTX_ASK, &f->refs[i], 1, f->map_ver, deadline,
			      ret_state);
	/* damaged or lost there, not here */
	if (rc == -DER_CSUM || (rc == 0 && *ret_state == DTX_ST_UNKNOWN && f->emptied[i])) {
		struct vos_dtx_ref ref = dtx_vos_ref(&f->refs[i]);

		(void)dtx_adopt_instead(svc, cont, &ref.id);
		return -DER_AGAIN; /* look again */
	}
	/* A new leader may have heard meanwhile that it is prepared here. */
	if (rc == 0 && *ret_state == DTX_ST_UNKNOWN && cont->pool->map_ver != f->map_ver)
		return -DER_AGAIN;
	return rc;
}

/* What the answer means for the intent here. */
static int co_fn
apply_state(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_ref *ref, uint8_t state)
{
	struct vos_dtx_ref vref = dtx_vos_ref(ref);
	struct vos_cont *vos;
	int rc = cont_vos(cont, false, &vos);

	if (rc != 0 || vos == NULL)
		return rc;
	switch (state) {
	case DTX_ST_COMMITTED:
		rc = vos_dtx_enter(vos, &vref);
		INVARIANT(rc != -DER_NOSPACE);
		dtx_log_state(&vref, "committed after asking", rc);
		svc->ops->wrote(svc->ops_arg, cont);
		break;
	case DTX_ST_UNKNOWN:
		rc = vos_dtx_abort(vos, &vref);
		dtx_log_state(&vref, "aborted after asking", rc);
		break;
	default:
		return 0;
	}
	/* Settled meanwhile, this way or that. */
	return rc == -DER_NONEXIST || rc == -DER_MISMATCH ? 0 : rc;
}

/* The intent of an identity, first in *ret_f; none is there if it was settled meanwhile. */
static int co_fn
find_one(struct dtx_svc *svc, const struct cont_shard *cont, struct vos_cont *vos,
	 const struct vos_dtx_id *id, struct found *ret_f)
{
	struct vos_dtx_id after = *id;
	struct found *f = ret_f;
	int rc;

	*f = (struct found){.cont = cont,
			    .map_ver = cont->pool->map_ver,
			    .before = UINT64_MAX,
			    .stale_ver = stale_ver(svc, cont),
			    .all = true};
	after.seq--; /* its record is the first one behind its predecessor */
	rc = vos_dtx_list(vos, 1u << VOS_DTX_PREPARED, &after, found_add, f);
	if (f->nr > 0 && (f->refs[0].seq != id->seq || f->refs[0].client[0] != id->client[0] ||
			  f->refs[0].client[1] != id->client[1]))
		f->nr = 0;
	return rc;
}

bool co_fn
dtx_is_stale(struct dtx_svc *svc, const struct cont_shard *cont, struct vos_cont *vos,
	     const struct vos_dtx_ref *ref)
{
	struct found f;

	return is_behind(svc, cont) && find_one(svc, cont, vos, &ref->id, &f) == 0 && f.nr > 0 &&
	       f.leaders[0] == PLACE_NONE && (ref->map_ver < f.stale_ver || f.stale[0]);
}

int co_fn
dtx_settle(struct dtx_svc *svc, struct cont_shard *cont, const struct vos_conflict *conflict,
	   struct vos_dtx_id *ignore, uint32_t *ret_ignore_nr)
{
	struct vos_cont *vos = NULL;
	int rc =
	    dtx_self_of(svc, cont->pool, NULL) != DTX_SELF_AWAY ? dtx_know(svc, cont) : -DER_AGAIN;

	if (rc == 0)
		rc = cont_vos(cont, false, &vos);
	for (uint32_t i = 0; rc == 0 && vos != NULL && i < conflict->dtx_nr; i++) {
		uint8_t state = DTX_ST_UNKNOWN;
		struct found f;

		rc = find_one(svc, cont, vos, &conflict->dtx[i].id, &f);
		if (rc == 0 && f.nr == 0)
			continue;
		if (rc == 0)
			rc = ask_leader(svc, cont, &f, 0, &state);
		if (rc == 0)
			rc = apply_state(svc, cont, &f.refs[0], state);
		if (rc == 0 && state == DTX_ST_ACTIVE)
			ignore[(*ret_ignore_nr)++] = conflict->dtx[i].id;
		if (rc != 0)
			dtx_log_state(&conflict->dtx[i], "settled for one who met it", rc);
	}
	return rc == 0 || rc == -DER_CSUM ? rc : -DER_AGAIN;
}

/* --- in the background --- */

static bool
is_over(const struct dtx_svc *svc, const struct cont_shard *cont, uint64_t until_ns)
{
	return svc->stopping || cont_closing(cont) || xs_now_ns(svc->xs) >= until_ns;
}

struct asking {
	struct dtx_svc *svc;
	struct cont_shard *cont;
	struct found *f;
	uint32_t next;
	uint64_t until_ns;
};

static int co_fn
ask_next(void *arg)
{
	struct asking *a = arg;

	while (a->next < a->f->nr && !is_over(a->svc, a->cont, a->until_ns)) {
		uint32_t i = a->next++;
		uint8_t state;

		if (ask_leader(a->svc, a->cont, a->f, i, &state) == 0)
			(void)apply_state(a->svc, a->cont, &a->f->refs[i], state);
	}
	return 0;
}

/* Several at once: on a busy leader every answer waits for the disk. */
static void co_fn
ask_found(struct asking *a)
{
	enum { EACH_NR = 2 };
	struct co_group g;

	co_group_init(&g);
	for (uint32_t i = EACH_NR; i < a->f->nr; i += EACH_NR)
		(void)co_group_spawn(&g, ask_next, a);
	(void)ask_next(a);
	(void)co_group_join(&g);
}

/* Ask about the intents of one container, or of an object, that are older than an epoch. No
 * question begins after until_ns. */
static int co_fn
ask_older(struct dtx_svc *svc, struct cont_shard *cont, const daos_obj_id_t *oid, uint64_t before,
	  uint64_t until_ns)
{
	struct found *f = mem_new(struct found);
	struct vos_dtx_id after = {{0}};
	struct vos_cont *vos = NULL;
	int rc = f == NULL ? -DER_NOMEM : cont_vos(cont, false, &vos);

	if (rc == 0 && vos != NULL && vos_dtx_oldest(vos) != UINT64_MAX)
		rc = dtx_know(svc, cont);
	while (rc == 0 && vos != NULL && !is_over(svc, cont, until_ns)) {
		f->cont = cont;
		f->map_ver = cont->pool->map_ver;
		f->stale_ver = stale_ver(svc, cont);
		f->nr = 0;
		f->before = before;
		f->oid = oid;
		rc = vos_dtx_list(vos, 1u << VOS_DTX_PREPARED, &after, found_add, f);
		if (rc != 0 || f->nr == 0)
			break;
		ask_found(&(struct asking){.svc = svc, .cont = cont, .f = f, .until_ns = until_ns});
	}
	free(f);
	return rc;
}

struct left {
	const daos_obj_id_t *oid;
	uint64_t epoch;
	const struct cont_shard *behind; /* not NULL: its stale intents do not count */
	uint32_t stale_ver;              /* as in struct found */
	bool any;
};

static int
left_see(const struct vos_dtx_info *info, void *arg)
{
	struct left *left = arg;

	left->any = info->ref.epoch <= left->epoch && is_about(info, left->oid) &&
		    (left->behind == NULL || !is_stale(left->behind, info, left->stale_ver));
	return left->any ? 1 : 0;
}

static int co_fn
left_below(struct dtx_svc *svc, const struct cont_shard *cont, struct vos_cont *vos,
	   struct left *left)
{
	bool behind = is_behind(svc, cont);
	struct vos_dtx_id after = {{0}};

	left->behind = left->oid == NULL && behind ? cont : NULL;
	left->stale_ver = stale_ver(svc, cont);
	left->any = vos_dtx_oldest(vos) <= left->epoch;
	if (!left->any || (left->oid == NULL && !behind))
		return 0;
	return vos_dtx_list(vos, 1u << VOS_DTX_PREPARED, &after, left_see, left);
}

int co_fn
dtx_settle_below(struct dtx_svc *svc, struct cont_shard *cont, const daos_obj_id_t *oid,
		 uint64_t epoch, uint64_t until_ns)
{
	struct left left = {.oid = oid, .epoch = epoch};
	struct vos_cont *vos;
	int rc = cont_vos(cont, false, &vos);

	if (rc == 0 && vos != NULL)
		rc = left_below(svc, cont, vos, &left);
	while (rc == 0 && left.any) {
		if (is_over(svc, cont, until_ns))
			return -DER_AGAIN;
		rc = ask_older(svc, cont, oid, epoch + 1, until_ns);
		if (rc == 0)
			rc = left_below(svc, cont, vos, &left);
		if (rc == 0 && left.any)
			co_sleep_ns(DTX_SETTLE_PAUSE_MS * 1000000ull);
	}
	return rc == 0 && vos != NULL ? vos_dtx_sync(vos) : rc;
}

/* Ask about old intents of one container. Returns whether some are left. */
static bool co_fn
ask_container(struct dtx_svc *svc, struct cont_shard *cont)
{
	uint64_t now = hlc_from_ns(env_real_ns(xs_env(svc->xs)));
	struct vos_cont *vos;
	int rc = ask_older(svc, cont, NULL, now - DTX_ASK_AGE_MS * 1000000ull * HLC_UNITS_PER_NS,
			   UINT64_MAX);

	if (rc == 0)
		rc = cont_vos(cont, false, &vos);
	return rc != 0 || (vos != NULL && vos_dtx_oldest(vos) != UINT64_MAX);
}

void co_fn
dtx_ask_run(struct dtx_svc *svc)
{
	uint32_t round = 0;

	while (!svc->stopping) {
		struct cont_shard *cont;
		uint64_t until;

		if (!svc->intents) {
			co_waitq_wait(&svc->work, 0);
			continue;
		}
		until = xs_now_ns(svc->xs) + DTX_ASK_AGE_MS * 1000000ull;
		while (!svc->stopping && xs_now_ns(svc->xs) < until)
			co_waitq_wait(&svc->work, until);
		svc->intents = false;
		round++;
		while (!svc->stopping &&
		       (cont = cont_tab_next(svc->conts, CONT_INTENTS, round)) != NULL) {
			cont_work_set(cont, CONT_INTENTS, false);
			if (ask_container(svc, cont)) {
				cont_work_set(cont, CONT_INTENTS, true);
				svc->intents = true;
			}
			cont_leave(cont);
		}
	}
}

/* --- messages --- */

static int co_fn
resolve_told(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_resolve *m)
{
	struct vos_cont *vos;
	int rc = cont_vos(cont, false, &vos);

	if (rc != 0 || vos == NULL)
		return rc;
	for (uint32_t i = 0; rc == 0 && i < m->nr; i++) {
		struct vos_dtx_ref ref = dtx_vos_ref(&m->refs[i]);

		/* One that is not here was decided before. */
		if (m->verb == DTX_COMMIT) {
			int entered = vos_dtx_enter(vos, &ref);

			INVARIANT(entered != -DER_NOSPACE);
			dtx_log_state(&ref, "committed as told", entered);
		} else {
			rc = vos_dtx_abort(vos, &ref);
			dtx_log_state(&ref, "aborted as told", rc);
		}
	}
	if (m->verb == DTX_COMMIT && m->nr > 0)
		svc->ops->wrote(svc->ops_arg, cont);
	return rc;
}

int co_fn
dtx_told(struct dtx_svc *svc, struct cont_shard *cont, struct dtx_ref *refs, uint32_t nr)
{
	const struct dtx_resolve m = {.verb = DTX_COMMIT, .nr = nr, .refs = refs};

	return nr > 0 ? resolve_told(svc, cont, &m) : 0;
}

/* Questions, and refusals, count only between two that have the same map. */
static int
resolve_admit(struct dtx_svc *svc, struct cont_shard *cont, uint8_t verb, uint32_t map_ver)
{
	uint32_t ours = cont->pool->map_ver;

	if (verb == DTX_COMMIT)
		return 0; /* true whoever says it */
	if (map_ver > ours)
		svc->ops->map_behind(svc->ops_arg, cont->pool, map_ver);
	return map_ver < ours ? -DER_STALE : map_ver > ours ? -DER_AGAIN : 0;
}

static int co_fn
resolve_serve(struct dtx_svc *svc, const struct dtx_resolve *m, uint32_t map_ver, uint8_t *states)
{
	struct cont_shard *cont;
	int rc;

	/* Only who holds a lease knows for certain what it decided. */
	if (!svc->ops->may_serve(svc->ops_arg))
		return -DER_AGAIN;
	rc = cont_enter_known(svc->conts, m->pool, m->cont, &cont);
	if (rc != 0)
		return rc;
	rc = resolve_admit(svc, cont, m->verb, map_ver);
	if (rc == 0 && (m->verb == DTX_COMMIT || m->verb == DTX_ABORT))
		rc = resolve_told(svc, cont, m);
	for (uint32_t i = 0; rc == 0 && m->verb == DTX_ASK && i < m->nr; i++)
		rc = dtx_state_of(svc, cont, &m->refs[i], &states[i]);
	for (uint32_t i = 0; rc == 0 && m->verb == DTX_COLLECT && i < m->nr; i++)
		rc = dtx_collected(svc, cont, &m->refs[i], &states[i]);
	for (uint32_t i = 0; rc == 0 && m->verb == DTX_SEEK && i < m->nr; i++)
		rc = dtx_sought(svc, cont, &m->refs[i], &states[i]);
	/* What was found belongs to the map it was asked by. */
	if (rc == 0)
		rc = resolve_admit(svc, cont, m->verb, map_ver);
	/* A corrupt target is about to be made anew, and the others then decide without it. */
	if (rc == -DER_CSUM && cont->pool->doubted)
		rc = -DER_AGAIN;
	cont_leave(cont);
	return rc != 0 || svc->ops->may_serve(svc->ops_arg) ? rc : -DER_AGAIN;
}

void
dtx_resolve_handle(struct rpc_in *in, void *arg)
{
	struct dtx_svc *svc = arg;
	struct dtx_ref *refs = mem_calloc(DTX_REFS_MAX, sizeof(*refs));
	uint8_t states[DTX_REFS_MAX];
	struct dtx_resolve_rep rep = {.states = states};
	struct codec_wr w;
	struct iovec body;
	struct dtx_resolve m;
	int rc;

	rc = refs == NULL ? -DER_NOMEM : dtx_resolve_decode(in->body, in->body_len, refs, &m);
	if (rc == 0)
		rc = resolve_serve(svc, &m, in->map_ver, states);
	codec_wr_init(&w, RPC_INLINE_MAX);
	if (rc == 0) {
		rep.nr = m.verb == DTX_COMMIT || m.verb == DTX_ABORT ? 0 : m.nr;
		dtx_resolve_rep_encode(&w, &rep);
		rc = codec_wr_err(&w);
	}
	body = (struct iovec){.iov_base = w.base, .iov_len = w.len};
	rpc_reply(in, rc, &body, rc == 0 ? 1 : 0);
	codec_wr_fini(&w);
	free(refs);
}
