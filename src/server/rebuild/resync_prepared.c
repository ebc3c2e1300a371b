/*
 * Resolves the stale transactions of a resyncing target: those that it prepared before it went
 * down, and that its groups have since decided without it. See README.md, "Resolving old prepared
 * transactions".
 *
 * The resync (catch_run.c) calls this file before and after it copies the objects. The target lists
 * its prepared transactions, STALE_MAX at a time, and commits or aborts each one:
 *
 * 1. A recent one, above the epoch from which the resync copies (p->lo), is aborted once the copy
 *    has ended. The copy has brought its writes if it committed.
 * 2. For an old one the target asks the up-to-date members, because the copy does not include it.
 *    They know only whether some attempt of its request has committed. If a snapshot could show
 *    which one, the target copies the objects whole instead.
 * 3. One whose group is unavailable stays prepared, because it may be the only copy of its writes.
 *
 * Parity members have further cases (enum stale_kind), because parity cannot always be copied.
 */
#define LOG_FACILITY "dtx"

#include <stdlib.h>
#include <string.h>

#include "base/code_probe.h"
#include "base/invariant.h"
#include "base/time_units.h"
#include "server/cont/cont_snaps.h"
#include "server/dtx/tx/tx.h"
#include "server/rebuild/catch_apply.h"
#include "server/rebuild/resync_pass.h"

enum { STALE_MAX = 64 };

/* See stale_kind() and copies_unavailable(). */
enum stale_kind {
	STALE_PLAIN,
	STALE_FIRST_PARITY,   /* an update, on the first parity member to return */
	STALE_AGG_COMMIT,     /* an EC aggregation, on that member */
	STALE_AGG_ASK_SOURCE, /* an EC aggregation, on a parity member that returns later */
	STALE_UNAVAILABLE,    /* in an unavailable group, from which this target still copies */
};

/* A value that a prepared transaction writes. `keys` has the dkey and then the akey. */
struct stale_value {
	struct vos_oid oid;
	uint8_t *keys;
	uint32_t dkey_len, akey_len;
	daos_recx_t *recx; /* only in an unavailable group */
	uint32_t recx_nr;
	uint64_t rec_size;
};

/* The stale transactions that one look at a container has found. */
struct stale {
	struct pass *p;
	struct cont_shard *cont;
	uint32_t nr;
	struct {
		struct vos_dtx_ref ref;
		struct vos_oid oid;
		struct stale_value *values; /* only if other members will be asked */
		uint32_t value_nr;
		struct vos_oid *oids; /* of its keys; likewise */
		uint32_t oid_nr;
		bool unverifiable; /* it also has punches or long keys, which cannot be checked */
		uint32_t among;    /* the members that it concerns */
		bool aggregation;
		bool maybe_undecided; /* it stays if the group of `oid` has not decided it either */
		enum stale_kind kind;
	} v[STALE_MAX];
};

static void
stale_fini(struct stale *s)
{
	while (s->nr > 0) {
		s->nr--;
		for (uint32_t k = 0; k < s->v[s->nr].value_nr; k++) {
			free(s->v[s->nr].values[k].keys);
			free(s->v[s->nr].values[k].recx);
		}
		free(s->v[s->nr].values);
		free(s->v[s->nr].oids);
	}
}

/* Return whether other members of the key's group know the outcome. They do if the group is
 * available. An unavailable group has decided nothing without this target, or it would belong to a
 * gap. */
static bool
group_knows_outcome(const struct stale *s, const struct vos_dtx_key *key)
{
	struct dtx_group group;

	return dtx_redundant(key->oid.id) &&
	       dtx_group_of(s->cont, key->oid.id, key->oid.shard, &group) == 0 &&
	       place_goes_on(&group.shape, group.members);
}

static int
stale_values(struct stale *s, const struct vos_dtx_info *info)
{
	struct stale_value *values = mem_calloc(info->key_nr, sizeof(*values));
	uint32_t nr = 0;

	if (values == NULL)
		return -DER_NOMEM;
	s->v[s->nr - 1].values = values;
	for (uint32_t i = 0; i < info->key_nr; i++) {
		const struct vos_dtx_key *k = &info->keys[i];
		uint8_t *keys;

		if (k->punch || k->akey == NULL || k->dkey_len + k->akey_len > CATCH_KEYS_MAX) {
			s->v[s->nr - 1].unverifiable = true;
			continue;
		}
		keys = mem_alloc(k->dkey_len + k->akey_len);
		if (keys == NULL)
			return -DER_NOMEM;
		memcpy(keys, k->dkey, k->dkey_len);
		memcpy(keys + k->dkey_len, k->akey, k->akey_len);
		values[nr++] = (struct stale_value){
		    .oid = k->oid,
		    .keys = keys,
		    .dkey_len = k->dkey_len,
		    .akey_len = k->akey_len,
		};
		s->v[s->nr - 1].value_nr = nr;
		if (s->v[s->nr - 1].kind != STALE_UNAVAILABLE || k->rec_size == 0 ||
		    k->recx_nr == 0)
			continue;
		values[nr - 1].recx = mem_dup(k->recx, k->recx_nr * sizeof(*k->recx));
		if (values[nr - 1].recx == NULL)
			return -DER_NOMEM;
		values[nr - 1].recx_nr = k->recx_nr;
		values[nr - 1].rec_size = k->rec_size;
	}
	return 0;
}

static int
stale_oids(struct stale *s, const struct vos_dtx_info *info)
{
	struct vos_oid *oids = mem_calloc(info->key_nr, sizeof(*oids));
	uint32_t nr = 0;

	if (oids == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < info->key_nr; i++) {
		const struct vos_oid oid = info->keys[i].oid;
		uint32_t at = 0;

		while (at < nr && (oids[at].id.lo != oid.id.lo || oids[at].id.hi != oid.id.hi ||
				   oids[at].shard != oid.shard))
			at++;
		if (at == nr)
			oids[nr++] = oid;
	}
	s->v[s->nr - 1].oids = oids;
	s->v[s->nr - 1].oid_nr = nr;
	return 0;
}

/* Returns true if the transaction is an EC aggregation: an update whose participants are only
 * parity members. */
static bool
is_aggregation(const struct stale *s, const struct vos_dtx_info *info)
{
	struct dtx_group g;
	uint32_t among;

	return dtx_of_group(info, &among) && among != 0 &&
	       dtx_group_of(s->cont, info->keys[0].oid.id, info->keys[0].oid.shard, &g) == 0 &&
	       among % (1u << g.shape.data_nr) == 0;
}

/*
 * Classify a transaction. Only groups with several parity members have special cases.
 *
 * The first parity member to return copies from the data members, which gives it no parity. Another
 * parity member may have committed the parity that is only prepared here, and both must end up with
 * the same.
 *
 * An EC aggregation is never left to the copy, even if the source is a parity member. If that
 * source lost its storage first, this member would have only the older parity, whose cells are
 * gone.
 */
static enum stale_kind
stale_kind(const struct stale *s, const struct vos_dtx_info *info)
{
	const struct vos_oid *oid = &info->keys[0].oid;
	struct dtx_group g;
	uint32_t among, self;
	bool first;

	if (!dtx_of_group(info, &among) || among == 0 ||
	    dtx_group_of(s->cont, oid->id, oid->shard, &g) != 0 || g.shape.parity_nr < 2)
		return STALE_PLAIN;
	self = oid->shard - g.first;
	if (self < g.shape.data_nr)
		return STALE_PLAIN;
	first = move_next_source(&g, self, self) == PLACE_NONE;
	if (is_aggregation(s, info))
		return first ? STALE_AGG_COMMIT : STALE_AGG_ASK_SOURCE;
	return first ? STALE_FIRST_PARITY : STALE_PLAIN;
}

/* Return whether the key's group is unavailable, but this target copies from it anyway
 * (resync_copies_unavailable()). A cell that is only prepared here would then count as lost. */
static bool
copies_unavailable(const struct stale *s, const struct vos_dtx_key *key)
{
	struct dtx_group g;

	return dtx_group_of(s->cont, key->oid.id, key->oid.shard, &g) == 0 &&
	       resync_copies_unavailable(s->p, s->cont, key->oid.id, &g, key->oid.shard - g.first);
}

/* Add a prepared transaction to the list if this step can resolve it. Return 1 if the list is
 * full. */
static int
stale_collect(const struct vos_dtx_info *info, void *arg)
{
	struct stale *s = arg;
	bool known = s->p->lo == 0 || !tx_awaits_group(s->cont, info), unavailable = false;
	bool kept = false, maybe_undecided;
	const struct vos_oid *witness = NULL;

	/* Transactions since the return are decided as usual. The exception is an EC aggregation
	 * whose leader has gone down, because no other member can decide it. */
	if (info->ref.map_ver >= s->p->up_ver && stale_kind(s, info) != STALE_AGG_COMMIT)
		return 0;
	for (uint32_t i = 0; i < info->key_nr; i++) {
		const struct vos_dtx_key *key = &info->keys[i];
		struct map_target t = dtx_owner_of(s->cont, &key->oid);

		if (t.id != s->p->own.id) /* this target no longer owns the shard */
			t = pool_map_target_find(s->p->pool->map, s->p->own.id);
		/* An earlier resync of this group has kept the transaction, or came before it. */
		if (t.state == TGT_ST_UPIN)
			return 0;
		if (!pass_is_for_record(s->p, t)) {
			known = false;
		} else if (group_knows_outcome(s, key)) {
			witness = &key->oid;
		} else {
			known = false;
			kept = true;
			unavailable |= copies_unavailable(s, key);
		}
	}
	/* A group that is unavailable now may have been available when the transaction was decided,
	 * so the `witness` group is asked. */
	maybe_undecided = !known && !kept && witness != NULL && s->p->before_copy;
	if (!known && !unavailable && !maybe_undecided)
		return 0;
	if (known && s->p->keeps_recent && info->ref.epoch > s->p->lo &&
	    stale_kind(s, info) == STALE_PLAIN)
		return 0;
	if (s->nr == STALE_MAX)
		return 1;
	s->v[s->nr].ref = info->ref;
	s->v[s->nr].kind = stale_kind(s, info);
	/* Parity members can decode cells together only if they agree about each EC aggregation. */
	if (unavailable && s->v[s->nr].kind != STALE_AGG_ASK_SOURCE)
		s->v[s->nr].kind = STALE_UNAVAILABLE;
	s->v[s->nr].aggregation = is_aggregation(s, info);
	(void)dtx_of_group(info, &s->v[s->nr].among);
	s->v[s->nr].maybe_undecided = maybe_undecided;
	s->v[s->nr++].oid = maybe_undecided ? *witness : info->keys[0].oid;
	if (info->ref.epoch > s->p->lo && s->v[s->nr - 1].kind == STALE_PLAIN && !s->p->asks_recent)
		return 0;
	return stale_values(s, info) ?: stale_oids(s, info);
}

/* Ask member m whether it still has the value, with exactly the attempt's epoch. */
static int co_fn
has_value(const struct stale *s, uint64_t epoch, const struct stale_value *value,
	  const struct dtx_group *g, uint32_t m, bool *ret_yes)
{
	struct source_req a;
	int rc = source_req_init(&a, s->p, g->members[m].target_id, CATCH_WAS, s->cont->uuid);

	a.m.oid = value->oid.id;
	a.m.shard = g->first + m;
	a.m.lo = epoch;
	a.m.dkey = value->keys;
	a.m.dkey_len = value->dkey_len;
	a.m.akey = value->keys + value->dkey_len;
	a.m.akey_len = value->akey_len;
	if (rc == 0)
		rc = source_req_next(&a);
	source_req_fini(&a);
	/* If the member has aggregated that epoch, it cannot tell, and the answer counts as yes. */
	*ret_yes = (rc == -DER_TX_RESTART && !s->p->asks_recent) || a.found;
	return rc == -DER_TX_RESTART ? 0 : rc;
}

/* Return an up-to-date data member that took part in a parity member's attempt, or PLACE_NONE. */
static uint32_t
data_witness(const struct stale *s, uint32_t i, const struct dtx_group *g, uint32_t self)
{
	for (uint32_t m = 0; self >= g->shape.data_nr && m < g->shape.data_nr; m++)
		if (!g->members[m].absent && dtx_concerns(s->v[i].among, m))
			return m;
	return PLACE_NONE;
}

/*
 * The request was committed. Find out whether this attempt was, or a later one that the client's
 * retry began without this target. The resync copies a later attempt, but not this one. So the
 * target asks one up-to-date member for each value, since any of them may be the one that was not
 * overwritten.
 *
 * Erasure-coded data does not keep its epochs, and punches cannot be checked, so both count as a
 * match. That is the safer error: a surplus attempt is hidden by the committed one, but a missing
 * one is lost. The exception is parity in an unavailable group: a lost cell is decoded from it and
 * from the cells of its epoch, which a later attempt has not written.
 */
static int co_fn
attempt_matches(const struct stale *s, uint32_t i, bool *ret_yes)
{
	int rc = 0;

	*ret_yes = s->v[i].unverifiable;
	for (uint32_t k = 0; rc == 0 && !*ret_yes && k < s->v[i].value_nr; k++) {
		const struct stale_value *value = &s->v[i].values[k];
		struct dtx_group g;
		uint32_t m = 0;

		rc = dtx_group_of(s->cont, value->oid.id, value->oid.shard, &g);
		if (rc != 0)
			break;
		*ret_yes = g.shape.parity_nr != 0;
		while (m < g.shape.group_size &&
		       (g.members[m].absent ||
			dtx_is_self(s->p->svc, s->cont, g.members[m].target_id)))
			m++;
		if (*ret_yes && s->v[i].kind == STALE_UNAVAILABLE) {
			m = data_witness(s, i, &g, value->oid.shard - g.first);
			*ret_yes = m == PLACE_NONE;
		}
		if (!*ret_yes && m < g.shape.group_size)
			rc = has_value(s, s->v[i].ref.epoch, value, &g, m, ret_yes);
		CODE_PROBE("intent-known-by-later-value", k > 0 && *ret_yes);
	}
	return rc;
}

/* Find out whether an attempt committed that is older than what the resync copies. It was decided
 * while this target was still running. A request that an up-to-date member has forgotten was
 * committed, because a refusal would have been answered only after this target had aborted too.
 * *ret_request says whether any attempt of the request has committed. */
static int co_fn
old_committed(const struct stale *s, uint32_t i, bool *ret_yes, bool *ret_request)
{
	struct dtx_svc *svc = s->p->svc;
	struct dtx_ref ref = dtx_wire_ref(&s->v[i].ref);
	uint64_t deadline = xs_now_ns(svc->xs) + DTX_ASK_MS * MS_NS;
	struct dtx_group g;
	int rc = dtx_group_of(s->cont, s->v[i].oid.id, s->v[i].oid.shard, &g);

	*ret_yes = *ret_request = false;
	for (uint32_t m = 0; rc == 0 && !*ret_yes && m < g.shape.group_size; m++) {
		uint8_t state;

		if (g.members[m].absent || dtx_is_self(svc, s->cont, g.members[m].target_id))
			continue;
		rc = dtx_resolve_call(svc, s->cont, g.members[m].target_id, DTX_COLLECT, &ref, 1,
				      s->p->map_ver, deadline, &state);
		if (rc == 0 && (state == DTX_ST_ACTIVE || state == DTX_ST_PREPARED))
			rc = -DER_AGAIN;
		*ret_yes = *ret_request = rc == 0 && state == DTX_ST_COMMITTED;
		if (*ret_yes && s->v[i].value_nr > 0)
			return attempt_matches(s, i, ret_yes);
	}
	return rc;
}

/* Tell whether a snapshot may lie between this old attempt and a later one that has committed in
 * its place, and whether the other members can give all of its objects. The first of several parity
 * members to return must keep its parity, because that of the others has to fit it. */
static bool
needs_new_copies(const struct stale *s, uint32_t i)
{
	if (s->v[i].aggregation || s->v[i].maybe_undecided ||
	    cont_snaps_next(s->cont, s->v[i].ref.epoch) == UINT64_MAX)
		return false;
	for (const struct vos_oid *oid = s->v[i].oids; oid < s->v[i].oids + s->v[i].oid_nr; oid++) {
		struct dtx_group g;

		if (dtx_group_of(s->cont, oid->id, oid->shard, &g) != 0 ||
		    !place_goes_on(&g.shape, g.members) ||
		    (g.shape.parity_nr > 1 && move_next_source(&g, oid->shard - g.first,
							       oid->shard - g.first) == PLACE_NONE))
			return false;
	}
	return true;
}

/* The new copies have the attempt's writes if it has committed, so it can then be aborted. */
static int co_fn
objects_replace(const struct stale *s, struct vos_cont *vos, uint32_t i)
{
	int rc = 0;

	CODE_PROBE("old-attempt-under-snapshot", true);
	for (uint32_t k = 0; rc == 0 && k < s->v[i].oid_nr; k++)
		rc = catch_replace(s->p->svc, s->cont, vos, &s->v[i].oids[k]);
	return rc == 0 && pass_is_over(s->p) ? -DER_AGAIN : rc;
}

/* Ask the sources whether one has a value of exactly this attempt. They have decided it by now, and
 * aggregate nothing that this target lacks. If none has one, it was aborted, or the copy brings
 * what has overwritten it. */
static int co_fn
sources_have(const struct stale *s, uint32_t i, bool *ret_yes)
{
	struct dtx_group g;
	uint32_t self, source, first, end;
	int rc = dtx_group_of(s->cont, s->v[i].oid.id, s->v[i].oid.shard, &g);

	*ret_yes = false;
	if (rc != 0)
		return rc;
	self = s->v[i].oid.shard - g.first;
	source = move_next_source(&g, self, self);
	first = source == PLACE_NONE ? 0 : source;
	end = source == PLACE_NONE ? g.shape.data_nr : source + 1;
	for (uint32_t k = 0; rc == 0 && k < s->v[i].value_nr; k++)
		for (uint32_t m = first; rc == 0 && !*ret_yes && m < end; m++)
			rc = has_value(s, s->v[i].ref.epoch, &s->v[i].values[k], &g, m, ret_yes);
	return rc;
}

/* Ask all up-to-date members whether one has a value of exactly this attempt. */
static int co_fn
any_member_has(const struct stale *s, uint32_t i, bool *ret_yes)
{
	int rc = 0;

	*ret_yes = false;
	for (uint32_t k = 0; rc == 0 && !*ret_yes && k < s->v[i].value_nr; k++) {
		const struct stale_value *value = &s->v[i].values[k];
		struct dtx_group g;

		rc = dtx_group_of(s->cont, value->oid.id, value->oid.shard, &g);
		for (uint32_t m = 0; rc == 0 && !*ret_yes && m < g.shape.group_size; m++)
			if (!g.members[m].absent)
				rc = has_value(s, s->v[i].ref.epoch, value, &g, m, ret_yes);
	}
	return rc;
}

/* The request has written these stripes, so they must not read as holes without its attempt. */
static int co_fn
parity_give_up(const struct stale *s, struct vos_cont *vos, uint32_t i, const struct dtx_group *g)
{
	struct ec_layout l;
	int rc = ec_layout_init(&l, &g->shape, s->cont->ec_cell);

	for (uint32_t k = 0; rc == 0 && k < s->v[i].value_nr; k++) {
		const struct stale_value *value = &s->v[i].values[k];
		daos_key_t dkey, akey;
		struct vos_range range = {.oid = value->oid, .dkey = &dkey, .akey = &akey};

		d_iov_set(&dkey, value->keys, value->dkey_len);
		d_iov_set(&akey, value->keys + value->dkey_len, value->akey_len);
		for (uint32_t r = 0; rc == 0 && r < value->recx_nr; r++) {
			range.recx = value->recx[r];
			rc = catch_parity_lose(vos, &l, range, s->v[i].ref.epoch, value->rec_size);
		}
	}
	return rc;
}

/* Resolve a transaction of an unavailable group. Commit it if another member has committed it, or
 * if it is an EC aggregation on which no up-to-date member has voted. Parity that committed later
 * would escape the comparison with the others' cells. Abort a parity member's attempt if a later
 * one has committed, because the group's next leader cannot tell the two apart. It decides the
 * rest. */
static int co_fn
resolve_unavailable(const struct stale *s, struct vos_cont *vos, uint32_t i)
{
	bool committed = s->v[i].aggregation, request_committed = false;
	int rc = committed ? 0 : old_committed(s, i, &committed, &request_committed);
	struct dtx_group g;

	if (rc == 0 && !committed)
		rc = any_member_has(s, i, &committed);
	if (rc == 0 && !committed && request_committed && !s->p->asks_recent &&
	    dtx_group_of(s->cont, s->v[i].oid.id, s->v[i].oid.shard, &g) == 0 &&
	    g.shape.parity_nr != 0) {
		CODE_PROBE("parity-of-superseded-attempt", true);
		rc = parity_give_up(s, vos, i, &g);
		if (rc != 0)
			return rc;
		rc = vos_dtx_abort(vos, &s->v[i].ref);
		dtx_log_state(&s->v[i].ref, "aborted on return", rc);
		return rc == -DER_MISMATCH || rc == -DER_NONEXIST ? 0 : rc;
	}
	if (rc != 0 || !committed)
		return rc;
	rc = vos_dtx_commit(vos, &s->v[i].ref);
	dtx_log_state(&s->v[i].ref, "committed on return", rc);
	s->p->svc->ops->wrote(s->p->svc->ops_arg, s->cont);
	return rc == -DER_MISMATCH || rc == -DER_NONEXIST ? 0 : rc;
}

/* Ask whether the attempt is still undecided on an up-to-date member. */
static int co_fn
is_undecided(const struct stale *s, uint32_t i, bool *ret_yes)
{
	struct dtx_ref ref = dtx_wire_ref(&s->v[i].ref);
	uint64_t deadline = xs_now_ns(s->p->svc->xs) + DTX_ASK_MS * MS_NS;
	struct dtx_group g;
	int rc = dtx_group_of(s->cont, s->v[i].oid.id, s->v[i].oid.shard, &g);

	*ret_yes = false;
	for (uint32_t m = 0; rc == 0 && !*ret_yes && m < g.shape.group_size; m++) {
		uint8_t state = DTX_ST_UNKNOWN;

		if (!g.members[m].absent)
			rc =
			    dtx_resolve_call(s->p->svc, s->cont, g.members[m].target_id,
					     DTX_COLLECT, &ref, 1, s->p->map_ver, deadline, &state);
		*ret_yes = state == DTX_ST_PREPARED || state == DTX_ST_ACTIVE;
	}
	return rc;
}

static int co_fn
resolve_one(const struct stale *s, struct vos_cont *vos, uint32_t i)
{
	const struct vos_dtx_ref *ref = &s->v[i].ref;
	bool uncopied = s->p->asks_recent && s->v[i].kind == STALE_PLAIN && ref->epoch > s->p->lo;
	bool committed = false, undecided = false;
	int rc = s->v[i].maybe_undecided ? is_undecided(s, i, &undecided) : 0;

	/* This may abort it, so it must not be the only copy, nor be decided as usual. */
	INVARIANT(s->v[i].kind != STALE_UNAVAILABLE &&
		  (ref->map_ver < s->p->up_ver || s->v[i].kind == STALE_AGG_COMMIT));
	if (rc != 0 || undecided)
		return rc;
	if (s->v[i].kind == STALE_AGG_COMMIT)
		committed = true; /* a new leader would commit it too */
	else if (ref->epoch <= s->p->lo)
		rc = old_committed(s, i, &committed, &(bool){false});
	else if (s->v[i].kind != STALE_PLAIN)
		rc = sources_have(s, i, &committed);
	else if (uncopied)
		rc = any_member_has(s, i, &committed);
	if (rc == 0 && committed && ref->epoch <= s->p->lo && needs_new_copies(s, i)) {
		rc = objects_replace(s, vos, i);
		if (rc != 0 && rc != -DER_CSUM)
			return rc;
		committed = rc != 0; /* a corrupt source may need this copy for its own repair */
		rc = 0;
	}
	if (rc == 0 && uncopied && s->v[i].value_nr == 0)
		return 0; /* it has only punches, and stays prepared until they are copied */
	if (rc == 0 && !committed && s->p->keeps_recent && ref->epoch > s->p->lo &&
	    s->v[i].kind == STALE_FIRST_PARITY)
		return 0; /* it stays until the copy has brought what overwrote it */
	if (rc == -DER_CSUM && s->v[i].kind == STALE_AGG_ASK_SOURCE)
		rc = 0; /* the copy will have that source repaired, and use another one */
	if (rc == 0)
		rc = committed ? vos_dtx_commit(vos, ref) : vos_dtx_abort(vos, ref);
	dtx_log_state(ref, committed ? "committed on return" : "aborted on return", rc);
	if (rc == 0 && committed)
		s->p->svc->ops->wrote(s->p->svc->ops_arg, s->cont);
	/* These two codes mean that the leader's decision has arrived meanwhile. */
	return rc == -DER_MISMATCH || rc == -DER_NONEXIST ? 0 : rc;
}

static int co_fn
resolve_in_cont(struct pass *p, struct cont_shard *cont, struct vos_cont *vos)
{
	struct stale *s = mem_new(struct stale);
	struct vos_dtx_id after = {{0}};
	bool full = true;
	int rc = s == NULL ? -DER_NOMEM : 0;

	while (rc == 0 && full && !pass_is_over(p)) {
		*s = (struct stale){.p = p, .cont = cont};
		rc = vos_dtx_list(vos, 1u << VOS_DTX_PREPARED, &after, stale_collect, s);
		for (uint32_t i = 0; rc == 0 && i < s->nr; i++)
			rc = s->v[i].kind == STALE_UNAVAILABLE ? resolve_unavailable(s, vos, i)
							       : resolve_one(s, vos, i);
		full = s->nr == STALE_MAX;
		stale_fini(s);
	}
	free(s);
	return rc;
}

int co_fn
resync_resolve_all(struct pass *p)
{
	int rc = each_prepared_cont(p, resolve_in_cont);

	return rc == 0 && pass_is_over(p) ? -DER_AGAIN : rc;
}

/* Recent transactions stay, because they would be the last copy of their writes if the source were
 * lost before the copy ends. */
int co_fn
resync_resolve_old(struct pass *p)
{
	int rc;

	p->keeps_recent = (p->own.copy & TGT_COPY_KEPT) != 0;
	p->before_copy = true;
	rc = resync_resolve_all(p);
	p->keeps_recent = p->before_copy = false;
	return rc;
}

int co_fn
resync_resolve_uncopied(struct pass *p)
{
	int rc;

	p->asks_recent = true;
	rc = resync_resolve_all(p);
	p->asks_recent = false;
	return rc;
}
