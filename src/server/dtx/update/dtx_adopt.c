/*
 * What a new leader finds undecided: intents of attempts that another leader, by an older map, may
 * have committed. README.md, "When the leader is down".
 *
 * Deciding one: every other member of the group that is there is asked what it has, with our map's
 * version, and answers only by that version: from then on it says yes to nobody who has an older
 * map, so what it does not hold now, the former leader never had a yes for. The answers do not
 * change any more, except that somebody decides; and whoever decides comes to the same end.
 */
#define LOG_FACILITY "dtx"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "base/code_probe.h"
#include "server/dtx/dtx_absence.h"
#include "server/dtx/dtx_internal.h"
#include "server/dtx/tx/tx.h"
#include "server/dtx/move.h"
#include "store/vos/vos.h"

struct vos_dtx_ref
dtx_vos_ref(const struct dtx_ref *ref)
{
	return (struct vos_dtx_ref){
	    .id = {.client = {ref->client[0], ref->client[1]}, .seq = ref->seq},
	    .map_ver = ref->map_ver,
	    .attempt = ref->epoch,
	    .epoch = ref->epoch,
	};
}

struct dtx_ref
dtx_wire_ref(const struct vos_dtx_ref *ref)
{
	return (struct dtx_ref){
	    .client = {ref->id.client[0], ref->id.client[1]},
	    .seq = ref->id.seq,
	    .map_ver = ref->map_ver,
	    .epoch = ref->epoch,
	};
}

/* --- whose it is --- */

bool
dtx_of_group(const struct vos_dtx_info *info, uint32_t *ret_among)
{
	struct dtx_part part;

	*ret_among = 0;
	if (info->key_nr == 0 || info->part_len == sizeof(part.none))
		return info->key_nr > 0;
	if (info->part_len != sizeof(part))
		return false;
	memcpy(&part, info->part, sizeof(part));
	*ret_among = le32toh(part.among);
	return le32toh(part.none) == PLACE_NONE;
}

/* The group that an intent belongs to, whom of it it concerns, and which of them decides. */
static int
group_of(const struct cont_shard *cont, const struct vos_dtx_info *info, struct dtx_group *group,
	 uint32_t *ret_among, uint32_t *ret_leader)
{
	const struct vos_dtx_key *key = &info->keys[0];
	int rc;

	if (!dtx_of_group(info, ret_among))
		return -DER_NONEXIST;
	rc = dtx_group_of(cont, key->oid.id, key->oid.shard, group);
	if (rc == 0)
		*ret_leader = dtx_leader_of(group, key->oid.id, key->dkey,
					    key->dkey != NULL ? key->dkey_len : 0, *ret_among);
	return rc;
}

uint32_t
dtx_decider(const struct cont_shard *cont, const struct vos_dtx_info *info)
{
	struct dtx_group group;
	uint32_t leader, among;

	if (!dtx_of_group(info, &among))
		return tx_decider(cont, info->part, info->part_len, info->ref.map_ver);
	if (group_of(cont, info, &group, &among, &leader) != 0)
		return PLACE_NONE;
	return leader == PLACE_NONE ? PLACE_NONE : group.members[leader].target_id;
}

/* --- one intent --- */

struct orphan {
	struct vos_dtx_id id;
	bool found;
	struct cont_shard *cont;
	struct dtx_ref ref;
	daos_obj_id_t oid;
	struct dtx_group group;
	uint32_t leader;
	uint32_t among;
	bool lost; /* its group is: members with new storage count as up to date, but are empty */
	bool went_back;   /* its group is coded, and goes on with older copies */
	bool dispensable; /* is_dispensable() */
	int rc;
};

/* Does this member lead the key whenever it is up to date? */
static bool
leads_first(struct dtx_group group, const struct vos_dtx_key *key)
{
	for (uint32_t i = 0; i < group.shape.group_size; i++)
		group.members[i].absent = group.members[i].behind = false;
	return key->oid.shard == group.first + dtx_leader_of(&group, key->oid.id, key->dkey,
							     key->dkey != NULL ? key->dkey_len : 0,
							     0);
}

/* This member has given the attempt up, and has been the leader ever since, so nobody has
 * acknowledged it. */
static bool
is_dispensable(const struct orphan *o, const struct vos_dtx_info *info)
{
	const struct pool_shard *pool = o->cont->pool;

	return info->given_up && leads_first(o->group, &info->keys[0]) &&
	       info->ref.map_ver >= pool_map_target_find(pool->map, pool->self_id).up_ver;
}

static int
orphan_see(const struct vos_dtx_info *info, void *arg)
{
	struct orphan *o = arg;

	if (info->ref.id.seq != o->id.seq || info->ref.id.client[0] != o->id.client[0] ||
	    info->ref.id.client[1] != o->id.client[1])
		return 1;
	o->found = true;
	o->ref = dtx_wire_ref(&info->ref);
	o->rc = group_of(o->cont, info, &o->group, &o->among, &o->leader);
	if (o->rc == 0)
		o->oid = info->keys[0].oid.id;
	o->lost = o->rc == 0 &&
		  loss_group_is_lost(o->cont, info->keys[0].oid.id, info->keys[0].oid.shard);
	o->went_back = o->rc == 0 && o->group.shape.parity_nr > 0 &&
		       loss_rolled_back(o->cont, info->keys[0].oid.id, info->keys[0].oid.shard,
					info->ref.epoch);
	o->dispensable = o->rc == 0 && is_dispensable(o, info);
	/* kept by an older version, which did not say whom it concerns: its leader knows */
	if (o->rc == 0 && o->group.shape.parity_nr > 0 && info->part_len != sizeof(struct dtx_part))
		o->rc = -DER_AGAIN;
	return 1;
}

/* Is there another one of those concerned? */
static bool
is_other(const struct orphan *o, uint32_t member)
{
	return member != o->leader && dtx_concerns(o->among, member);
}

/* The attempt may then have waited for a target for which the pool kept no history. */
static bool
is_stranded(const struct orphan *o, const struct pool_map *map)
{
	for (uint32_t m = 0; m < o->group.shape.group_size; m++)
		if (o->group.members[m].vacant ||
		    map_role_keeps(place_record(map, &o->group.members[m]).role))
			return true;
	return false;
}

/* What the answers come to. */
enum fate { FATE_COMMIT, FATE_ABORT, FATE_WAIT };

/* A member that is away cannot be asked. It may be left out, unless it may be without the change
 * and never hear of it: what it lacks is looked for from an epoch on only. */
static enum fate
fate_without(const struct map_target *t, const struct dtx_ref *ref)
{
	return ref->epoch <= t->lacks_from ? FATE_WAIT : FATE_COMMIT;
}

static enum fate
fate_by(const struct map_target *t, bool behind, const struct dtx_ref *ref, uint8_t state)
{
	switch (state) {
	case DTX_ST_PREPARED:
		return FATE_COMMIT;
	case DTX_ST_UNKNOWN:
		/* It was away since, and may have had it and dropped it. */
		if (behind && ref->map_ver < t->up_ver && ref->epoch > t->lacks_from)
			return FATE_COMMIT;
		return FATE_ABORT;
	default:
		return FATE_WAIT;
	}
}

/* May the member lack an attempt that was acknowledged? After a loss, nobody could give a coded
 * member its part, so the word of one that had to vote counts. */
static bool
is_excused(const struct orphan *o, const struct place_shard *m)
{
	if (o->dispensable || (o->went_back && loss_member_kept_writes(o->cont, m, o->ref.map_ver)))
		return false;
	return m->behind || o->lost;
}

static int co_fn
collect(struct dtx_svc *svc, struct orphan *o, uint32_t map_ver, enum fate *ret_fate)
{
	uint64_t deadline = xs_now_ns(svc->xs) + DTX_ASK_MS * 1000000ull;
	struct cont_shard *cont = o->cont;
	enum fate fate = FATE_COMMIT;
	bool shared = false;

	for (uint32_t i = 0; i < o->group.shape.group_size; i++) {
		const struct place_shard *m = &o->group.members[i];
		struct map_target t;
		enum fate one;
		uint8_t state;

		if (!is_other(o, i))
			continue;
		if (cont->pool->map_ver != map_ver)
			return -DER_AGAIN;
		t = place_record(cont->pool->map, m);
		if (!dtx_takes_part(m)) {
			one = fate_without(&t, &o->ref);
			dtx_absence_cover(svc, cont->pool, &t, o->ref.epoch,
					  is_stranded(o, cont->pool->map) ? ABSENCE_COVER_EVERYTHING
									  : ABSENCE_COVER_ANY);
		} else {
			int rc = dtx_resolve_call(svc, cont, m->target_id, DTX_COLLECT, &o->ref, 1,
						  map_ver, deadline, &state);

			/* Its records are damaged: as good as away. */
			if (rc == -DER_CSUM)
				continue;
			if (rc != 0)
				return -DER_AGAIN;
			if (state == DTX_ST_COMMITTED) {
				*ret_fate = FATE_COMMIT;
				return 0;
			}
			if (state == DTX_ST_UNKNOWN &&
			    loss_shard_lost_since(cont, o->oid, o->group.first + i, o->ref.map_ver))
				continue;
			shared |= state == DTX_ST_PREPARED;
			one = fate_by(&t, is_excused(o, m), &o->ref, state);
		}
		if (one == FATE_WAIT || (one == FATE_ABORT && fate == FATE_COMMIT))
			fate = one;
	}
	/* A commit here alone would hide readable cells behind parity from which nothing can be
	 * computed. */
	*ret_fate =
	    fate == FATE_COMMIT && o->went_back && o->dispensable && !shared ? FATE_ABORT : fate;
	return 0;
}

/* No one may hold it when this ends: ours is the last to go. */
static int co_fn
abort_all(struct dtx_svc *svc, struct orphan *o, uint32_t map_ver)
{
	uint64_t deadline = xs_now_ns(svc->xs) + DTX_ASK_MS * 1000000ull;
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < o->group.shape.group_size; i++) {
		if (is_other(o, i) && dtx_takes_part(&o->group.members[i]))
			rc = dtx_resolve_call(svc, o->cont, o->group.members[i].target_id,
					      DTX_ABORT, &o->ref, 1, map_ver, deadline, NULL);
		if (rc == -DER_CSUM) /* it cannot commit it either */
			rc = 0;
	}
	return rc;
}

static int co_fn
decide(struct dtx_svc *svc, struct orphan *o, struct vos_cont *vos, uint32_t map_ver)
{
	struct vos_dtx_ref vref = dtx_vos_ref(&o->ref);
	enum fate fate = FATE_WAIT;
	int rc = dtx_absence_confirm(svc, o->cont->pool, map_ver, dtx_absence_tolerance(&o->group));

	if (rc == 0)
		rc = collect(svc, o, map_ver, &fate);
	if (rc == 0 && fate == FATE_WAIT)
		rc = -DER_AGAIN;
	if (rc == 0 && fate == FATE_ABORT)
		rc = abort_all(svc, o, map_ver);
	if (rc != 0 || o->cont->pool->map_ver != map_ver || !svc->ops->may_serve(svc->ops_arg))
		return -DER_AGAIN;
	/* An up-to-date member decides. */
	INVARIANT(!o->group.members[o->leader].absent);
	rc = fate == FATE_COMMIT ? vos_dtx_commit(vos, &vref) : vos_dtx_abort(vos, &vref);
	INVARIANT(rc != -DER_NOSPACE);
	dtx_log_state(&vref, fate == FATE_COMMIT ? "committed by adoption" : "aborted by adoption",
		      rc);
	/* somebody else was quicker */
	if (rc == -DER_NONEXIST || rc == -DER_MISMATCH)
		return 0;
	/* It is decided, also if our index is damaged there: the others shall not wait for us. */
	if (rc != 0 && rc != -DER_CSUM)
		return rc;
	if (fate != FATE_COMMIT)
		return rc;
	svc->ops->wrote(svc->ops_arg, o->cont);
	for (uint32_t i = 0; i < o->group.shape.group_size; i++) {
		if (is_other(o, i) && dtx_takes_part(&o->group.members[i]))
			dtx_tell(svc, o->cont, o->group.members[i].target_id, &o->ref);
	}
	return rc;
}

/* Is it ours to decide? Instead of the leader anybody may who holds it. */
static bool
may_decide(const struct dtx_svc *svc, struct orphan *o, bool instead)
{
	for (uint32_t i = 0; instead && i < o->group.shape.group_size; i++)
		if (!o->group.members[i].absent &&
		    dtx_is_self(svc, o->cont, o->group.members[i].target_id))
			o->leader = i;
	return o->leader != PLACE_NONE &&
	       dtx_is_self(svc, o->cont, o->group.members[o->leader].target_id);
}

/* An attempt under way here is decided by its leader alone. It may have begun while the caller
 * waited to decide the attempt before it. */
static bool
is_being_led(struct dtx_svc *svc, const struct orphan *o)
{
	const struct dtx_change *c = dtx_active_find(svc, o->cont, o->id.client, o->id.seq);

	CODE_PROBE("adopted-while-led", c != NULL && c->settled);
	return c != NULL && c->settled;
}

static int co_fn
adopt_locked(struct dtx_svc *svc, struct cont_shard *cont, const struct vos_dtx_id *id,
	     bool instead)
{
	struct vos_dtx_id after = *id;
	struct orphan *o = mem_new(struct orphan);
	uint32_t map_ver = cont->pool->map_ver;
	struct vos_cont *vos;
	int rc = o == NULL ? -DER_NOMEM : cont_vos(cont, false, &vos);

	if (rc == 0 && vos != NULL) {
		o->id = *id;
		o->cont = cont;
		after.seq--; /* its record is the first one behind its predecessor */
		rc = vos_dtx_list(vos, 1u << VOS_DTX_PREPARED, &after, orphan_see, o);
		if (rc == 0 && o->found)
			rc = o->rc;
		if (rc == 0 && o->found) {
			if (cont->pool->map_ver != map_ver || !may_decide(svc, o, instead) ||
			    is_being_led(svc, o))
				rc = -DER_AGAIN;
			else
				rc = decide(svc, o, vos, map_ver);
		}
	}
	free(o);
	return rc;
}

static int co_fn
adopt_one(struct dtx_svc *svc, struct cont_shard *cont, const struct vos_dtx_id *id, bool instead)
{
	struct co_mutex *lock = &cont->settling[(id->client[0] + id->seq) % CONT_SETTLING_NR];
	int rc;

	if (dtx_self_of(svc, cont->pool, NULL) != DTX_SELF_LIVE)
		return -DER_AGAIN;
	rc = dtx_know(svc, cont);
	if (rc != 0)
		return rc;
	co_mutex_lock(lock);
	/* many may have waited, and each would wait for answers that it cannot use any more */
	rc = cont_closing(cont) || !svc->ops->may_serve(svc->ops_arg)
		 ? -DER_AGAIN
		 : adopt_locked(svc, cont, id, instead);
	co_mutex_unlock(lock);
	return rc;
}

int co_fn
dtx_adopt(struct dtx_svc *svc, struct cont_shard *cont, const struct vos_dtx_id *id)
{
	bool is_tx;
	int rc = tx_adopt(svc, cont, id, false, &is_tx);

	return rc != 0 || is_tx ? rc : adopt_one(svc, cont, id, false);
}

int co_fn
dtx_adopt_instead(struct dtx_svc *svc, struct cont_shard *cont, const struct vos_dtx_id *id)
{
	return adopt_one(svc, cont, id, true);
}

/* --- the other side --- */

int co_fn
dtx_collected(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_ref *ref,
	      uint8_t *ret_state)
{
	struct vos_dtx_id id = {.client = {ref->client[0], ref->client[1]}, .seq = ref->seq};
	struct vos_dtx_info info;
	struct vos_cont *vos;
	int rc;

	*ret_state = DTX_ST_ACTIVE;
	if (dtx_active_find(svc, cont, ref->client, ref->seq) != NULL)
		return 0;
	rc = cont_vos(cont, false, &vos);
	if (rc != 0)
		return rc;
	*ret_state = DTX_ST_UNKNOWN;
	if (vos == NULL)
		return 0;
	rc = vos_dtx_status(vos, &id, &info);
	if (rc != 0)
		return rc;
	if (info.state == VOS_DTX_COMMITTED || info.state == VOS_DTX_FORGOTTEN)
		*ret_state = DTX_ST_COMMITTED;
	else if (info.state == VOS_DTX_PREPARED && info.ref.epoch == ref->epoch &&
		 info.ref.map_ver == ref->map_ver)
		*ret_state = DTX_ST_PREPARED;
	/* It may have begun while we looked. */
	if (dtx_active_find(svc, cont, ref->client, ref->seq) != NULL)
		*ret_state = DTX_ST_ACTIVE;
	return 0;
}

int co_fn
dtx_sought(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_ref *ref,
	   uint8_t *ret_state)
{
	struct vos_dtx_id id = {.client = {ref->client[0], ref->client[1]}, .seq = ref->seq};
	struct vos_dtx_id ignore[VOS_CONFLICT_MAX];
	struct vos_conflict found = {.dtx_nr = 1};
	struct vos_dtx_info info = {.state = VOS_DTX_UNKNOWN};
	struct vos_cont *vos;
	uint32_t ignore_nr = 0;
	int rc = cont_vos(cont, false, &vos);

	*ret_state = DTX_ST_ACTIVE;
	if (rc != 0 || dtx_active_find(svc, cont, ref->client, ref->seq) != NULL)
		return rc;
	if (vos != NULL)
		rc = vos_dtx_status(vos, &id, &info);
	if (rc == 0 && info.state == VOS_DTX_PREPARED && info.ref.map_ver < cont->pool->map_ver) {
		found.dtx[0].id = id;
		rc = dtx_settle(svc, cont, &found, ignore, &ignore_nr);
		if (rc == 0)
			rc = vos_dtx_status(vos, &id, &info);
		if (rc != 0 || info.state == VOS_DTX_PREPARED)
			return rc;
	}
	*ret_state = info.state == VOS_DTX_COMMITTED || info.state == VOS_DTX_FORGOTTEN
			 ? DTX_ST_COMMITTED
			 : DTX_ST_UNKNOWN;
	return 0;
}
