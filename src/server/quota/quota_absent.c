/*
 * Counts the directory entries that members miss while they are down. Each replica counts an entry
 * as a fraction of a file. Without this, a new file would count only with the fractions of its live
 * replicas.
 *
 * The first live member of a group adds the missing fractions to its own figures, until the other
 * member has resynced or has left the layout. These sums are only in memory.
 */
#include "server/quota/quota_slot.h"

#include "base/mem.h"

static void
row_add(struct quota_target *qt, const struct quota_key *key, uint32_t target_id, int64_t entries)
{
	struct quota_slot *slot = quota_slot_get(qt, key);
	uint32_t i = 0;

	if (slot == NULL)
		return;
	while (i < slot->absent_nr && slot->absent[i].target_id != target_id)
		i++;
	if (mem_grow(&slot->absent, NULL, &slot->absent_cap, i + 1, sizeof(*slot->absent)) != 0)
		return;
	if (i == slot->absent_nr)
		slot->absent[slot->absent_nr++] = (struct quota_absent){.target_id = target_id};
	slot->absent[i].entries += entries;
	qt->has_absent = true;
}

void
quota_absent_note(void *arg, const struct vos_pool *vos, const uuid_t cont,
		  const struct vos_oid *oid, int64_t entries)
{
	struct quota_target *qt = arg;
	uint32_t ids[PLACE_SHARD_MAX], nr;
	uuid_t pool;

	vos_pool_uuid(vos, pool);
	nr = qt->ops->down_members(qt->ops_arg, pool, cont, oid, ids);
	for (uint32_t i = 0; i < nr; i++) {
		struct quota_key key = quota_key_of(pool, cont, 0);

		if (!usage_is_stand_ins(oid->id))
			row_add(qt, &key, ids[i], entries);
		key.project = project_of(oid->id);
		if (key.project != 0)
			row_add(qt, &key, ids[i], entries);
	}
}

uint64_t
quota_absent_add(const struct quota_slot *slot, uint64_t entries)
{
	int64_t sum = (int64_t)entries;

	for (uint32_t i = 0; i < slot->absent_nr; i++)
		sum += slot->absent[i].entries;
	return sum > 0 ? sum : 0;
}

bool
quota_absent_follow(struct quota_target *qt, const struct pool_shard *shard)
{
	if (!qt->has_absent)
		return false;
	qt->has_absent = false;
	htable_for_each (slot, struct quota_slot, node.hnode, &qt->slots) {
		bool is_of_pool = uuid_compare(slot->node.key.pool, shard->uuid) == 0;

		for (uint32_t i = slot->absent_nr; is_of_pool && i-- > 0;) {
			struct map_target t =
			    pool_map_target_find(shard->map, slot->absent[i].target_id);

			if (t.role != TGT_ROLE_IN ||
			    (t.state != TGT_ST_DOWN && t.state != TGT_ST_UP))
				slot->absent[i] = slot->absent[--slot->absent_nr];
		}
		qt->has_absent |= slot->absent_nr > 0;
	}
	return true;
}
