/*
 * Cleans up outdated storage before the engine joins. Storage is outdated if it is from the past,
 * such as a restored backup (server/mgmt/leader/marks.c).
 *
 * A resync of what it has missed would not do, because the other ranks have long dropped the record
 * of what they deleted. So the engine discards every shard that has redundancy, and the pools and
 * containers that no longer exist. The resync then copies everything. Data without redundancy
 * stays, and so do the last copies that an administrator has accepted.
 *
 * Erasure-coded shards that a forked history has changed do not count as such copies. The service
 * records their groups as lost, and only then does the engine delete them.
 *
 * The engine's epoch ceiling is raised last. Until then the service recognizes the storage as
 * outdated again after a crash.
 */
#define LOG_FACILITY "engine"

#include "server/engine/life.h"

#include <stdlib.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/leases.h"
#include "proto/msg.h"
#include "proto/object/obj_groups.h"
#include "proto/opcodes.h"
#include "server/pool/cont_list.h"
#include "server/dtx/move.h"
#include "store/vos/vos_modified.h"

enum { BATCH_NR = 256 }; /* intents or objects between two yields */

struct batch {
	const struct target *t;
	const struct cont_shard *spared; /* NULL, or the container whose last copies stay */
	/* The epoch at which the history has forked, as the loss loss_idx records it, or 0. */
	uint64_t parted_at;
	uint32_t loss_idx;
	uint32_t parted_nr; /* shards that the service has yet to hear of */
	struct vos_oid parted[LOSS_HASHES_PAGE];
	uint64_t parted_groups[LOSS_HASHES_PAGE];
	uint32_t nr;
	union {
		struct vos_dtx_ref refs[BATCH_NR];
		struct vos_oid oids[BATCH_NR];
	};
};

static bool
is_discarded(const struct batch *b, const struct vos_oid *oid)
{
	return dtx_redundant(oid->id) &&
	       (b->spared == NULL ||
		!loss_keeps_reverted_shard(b->spared, atomic_load(&b->t->engine->rank), b->t->idx,
					   oid));
}

static int
intent_add(const struct vos_dtx_info *info, void *arg)
{
	struct batch *b = arg;
	bool redundant = false;

	if (b->nr == BATCH_NR)
		return 1;
	for (uint32_t i = 0; i < info->key_nr; i++)
		redundant |= is_discarded(b, &info->keys[i].oid);
	if (redundant || (b->parted_at != 0 && info->ref.epoch > b->parted_at))
		b->refs[b->nr++] = info->ref;
	return 0;
}

/* Abort the prepared transactions on data that is discarded. One that is committed later would
 * bring old data back. The resync brings those that count. */
static int co_fn
intents_abort(struct vos_cont *vos, struct batch *b)
{
	struct vos_dtx_id after = {{0}};
	int rc;

	do {
		b->nr = 0;
		rc = vos_dtx_list(vos, 1u << VOS_DTX_PREPARED, &after, intent_add, b);
		for (uint32_t i = 0; rc == 0 && i < b->nr; i++)
			rc = vos_dtx_abort(vos, &b->refs[i]);
	} while (rc == 0 && b->nr == BATCH_NR);
	return rc;
}

static int
object_add(const struct vos_change *ch, void *arg)
{
	struct batch *b = arg;

	if (b->nr == BATCH_NR)
		return 1;
	b->oids[b->nr++] = ch->oid;
	return 0;
}

static int co_fn
parted_tell(void *arg)
{
	Mgmt__LossPartedReq req = MGMT__LOSS_PARTED_REQ__INIT;
	struct batch *b = arg;
	struct engine *e = b->t->engine;

	req.pool = msg_uuid(b->spared->pool->uuid);
	req.cont = msg_uuid(b->spared->uuid);
	req.loss_idx = b->loss_idx;
	req.groups = b->parted_groups;
	req.n_groups = b->parted_nr;
	return ms_call(e->ms, OPC_MS_LOSS_PARTED, &req.base, NULL, NULL,
		       xs_now_ns(e->sys) + LEASE_MS * MS_NS);
}

static int co_fn
parted_drop(struct vos_cont *vos, struct batch *b)
{
	int rc = b->parted_nr > 0 ? xs_call_remote(b->t->engine->sys, parted_tell, b) : 0;

	while (rc == 0 && b->parted_nr > 0)
		rc = vos_obj_drop(vos, &b->parted[--b->parted_nr]);
	return rc;
}

static int co_fn
shard_judge(struct vos_cont *vos, struct batch *b, const struct vos_oid *oid)
{
	const daos_oclass_id_t class = daos_obj_id2class(oid->id);
	struct oclass_shape shape;
	uint64_t modified = UINT64_MAX; /* it stays so if the shard's index is corrupt */
	int rc;

	if (is_discarded(b, oid))
		return vos_obj_drop(vos, oid);
	if (b->parted_at == 0 || !oclass_is_ec(class) || oid->shard == OBJ_SHARD_GROUPS)
		return 0;
	rc = vos_modified_get(vos, oid, &modified);
	if (rc == 0 || rc == -DER_CSUM)
		rc = oclass_shape(b->spared->losses.v[b->loss_idx].map, class,
				  b->spared->place_flags, &shape);
	if (rc != 0 || modified <= b->parted_at)
		return rc;
	b->parted_groups[b->parted_nr] = loss_hash(oid->id, oid->shard / shape.group_size);
	b->parted[b->parted_nr++] = *oid;
	return b->parted_nr == LOSS_HASHES_PAGE ? parted_drop(vos, b) : 0;
}

static int co_fn
objects_drop(struct target *t, struct vos_cont *vos, struct batch *b)
{
	static const struct vos_order blind = {.flags = VOS_ORDER_IGNORE};
	struct vos_changes all = {.kind = VOS_LIST_OBJ, .hi = UINT64_MAX, .order = &blind};
	struct vos_anchor anchor = {0};
	int rc = 0;

	while (rc == 0 && anchor.state != VOS_ANCHOR_END) {
		b->nr = 0;
		rc = atomic_load(&t->engine->ending)
			 ? -DER_SHUTDOWN
			 : vos_changes(vos, &all, &anchor, object_add, b);
		for (uint32_t i = 0; rc == 0 && i < b->nr; i++)
			rc = shard_judge(vos, b, &b->oids[i]);
		co_yield();
	}
	return rc == 0 ? parted_drop(vos, b) : rc;
}

/* Discard a container's redundant shards. With `spare`, accepted last copies stay. The container's
 * mutex keeps aggregation out meanwhile. */
static int co_fn
cont_discard(struct target *t, struct cont_shard *cont, bool spare)
{
	struct batch *b = mem_new(struct batch);
	struct vos_cont *vos = NULL;
	int rc = b != NULL ? cont_vos(cont, false, &vos) : -DER_NOMEM;

	if (rc == 0 && spare) {
		b->t = t;
		b->spared = cont;
		rc = t->dtx.ops->learn(t->dtx.ops_arg, cont);
		b->parted_at =
		    loss_forked_at(cont, atomic_load(&t->engine->rank), t->idx, &b->loss_idx);
	}
	if (rc == 0 && vos != NULL)
		rc = intents_abort(vos, b);
	if (rc == 0 && vos != NULL) {
		co_mutex_lock(&cont->opening);
		rc = objects_drop(t, vos, b);
		if (rc == 0)
			rc = vos_aggregate_again(vos);
		co_mutex_unlock(&cont->opening);
	}
	if (rc == 0 && vos != NULL)
		rc = vos_dtx_sync(vos);
	free(b);
	return rc;
}

static int co_fn
cont_discard_or_destroy(struct target *t, const uuid_t pool, const uuid_t uuid, bool spare)
{
	struct cont_shard *cont;
	struct cont_conf conf;
	int rc = target_cont_conf(t, pool, uuid, &conf);

	if (rc == -DER_NO_HDL)
		return cont_tab_destroy(&t->conts, pool, uuid, env_real_ns(t->engine->env) / MS_NS);
	if (rc == 0)
		rc = cont_enter_known(&t->conts, pool, uuid, &cont);
	if (rc != 0)
		return rc;
	rc = cont_discard(t, cont, spare);
	cont_leave(cont);
	return rc;
}

struct discarding {
	uuid_t pool;
	bool spare;
};

static int co_fn
discard_there(struct target *t, void *arg)
{
	const struct discarding *d = arg;
	struct pool_shard *shard = pool_shard_find(&t->pools, d->pool);
	struct catch_conts conts = {0};
	int rc;

	pool_shard_await(&t->pools, d->pool);
	/* A shard that cannot be opened needs nothing, because the map lets it start empty. */
	if (shard == NULL || shard->state == POOL_SHARD_FAILED)
		return 0;
	rc = pool_shard_reenter(shard);
	if (rc != 0)
		return rc;
	rc = vos_cont_list(shard->vos, catch_conts_add, &conts);
	for (uint32_t i = 0; rc == 0 && i < conts.nr; i++)
		rc = cont_discard_or_destroy(t, d->pool, conts.v[i], d->spare);
	pool_shard_leave(shard);
	free(conts.v);
	return rc;
}

static bool
pool_exists(const Mgmt__Outdated *outdated, const uuid_t uuid)
{
	for (size_t i = 0; i < outdated->n_pools; i++)
		if (outdated->pools[i].len == sizeof(uuid_t) &&
		    uuid_compare(outdated->pools[i].data, uuid) == 0)
			return true;
	return false;
}

static int co_fn
discard(struct engine *e, const Mgmt__Outdated *outdated)
{
	int rc = 0;

	co_mutex_lock(&e->pool_ops);
	/* Backwards, because the last pool takes the place of one that is destroyed. */
	for (uint32_t i = e->sb->pool_nr; rc == 0 && i-- > 0;) {
		struct discarding d = {.spare = outdated->verdict == OUTDATED_SPARE};

		uuid_copy(d.pool, e->sb->pools[i].uuid);
		rc = pool_exists(outdated, d.pool) ? engine_each_target(e, discard_there, &d)
						   : engine_pool_destroy_locked(e, d.pool);
	}
	co_mutex_unlock(&e->pool_ops);
	return rc;
}

void
life_note_outdated(struct engine *e, uint64_t mark)
{
	log_err("the storage of this engine is older than what its rank has stored since; it "
		"does not serve before it is resynced, see 'dmg system query'");
	e->outdated_mark = mark;
	e->storage_passed = false;
}

int co_fn
life_outdated(struct engine *e, const Mgmt__Outdated *outdated)
{
	int rc = 0;

	if (outdated->mark <= atomic_load(&e->epoch_ceiling))
		return -DER_PROTO;
	if (outdated->mark != e->outdated_mark) {
		life_note_outdated(e, outdated->mark);
		life_vetting_fail(e, outdated->mark);
		return 0;
	}
	if (outdated->verdict != OUTDATED_DISCARD && outdated->verdict != OUTDATED_SPARE)
		return -DER_AGAIN;
	rc = discard(e, outdated);
	if (rc == 0)
		rc = life_drop_outdated_replica(e);
	if (rc == 0)
		rc = life_ceiling_restore(e, outdated->mark);
	if (rc == 0)
		log_note(outdated->verdict != OUTDATED_DISCARD
			     ? "an administrator has accepted the older storage"
			     : "the older redundant data is discarded");
	else if (!e->stopping)
		log_every(10000, LOG_LVL_ERR, "the older data cannot be discarded yet: " ERR_F,
			  ERR_P(rc));
	return rc == 0 ? 0 : -DER_AGAIN;
}
