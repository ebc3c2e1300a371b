/*
 * Cache of places: (container, object, dkey) -> heap offsets of the object's and the dkey's record.
 *
 * Direct-mapped. Whoever frees a record, or gives its key another one, removes its entry; removing
 * one too many does no harm. Lookups within a transaction may see what an abort takes back, so the
 * entries made since it began go with an abort. Container ids are never used again, so a destroyed
 * container's entries can stay.
 *
 * A slot is looked at only when it is asked for what was last found for it. Keys that are absent or
 * come once, as in a scan or in random access to many, so cost no miss of the processor's cache and
 * displace nothing.
 */
#include "store/vos/index/vos_cache.h"

void
vos_cache_fill(struct vos_pool *pool, struct vos_cache_ent *ent, uint64_t cont_id,
	       const struct vos_oid *oid, const struct vos_key *dkey, uint64_t obj,
	       uint64_t dkey_off)
{
	if (ent == NULL) {
		uint64_t h = vos_cache_hash(cont_id, oid, dkey);

		pool->cache_asked[h % VOS_CACHE_SLOTS] = h >> 56;
		return;
	}
	if (heap_tx_current(pool->heap) != NULL) {
		if (pool->cache_tx_nr < VOS_CACHE_TX)
			pool->cache_tx[pool->cache_tx_nr] = ent;
		pool->cache_tx_nr++;
	}
	ent->cont_id = cont_id;
	ent->oid = *oid;
	ent->obj = obj;
	ent->dkey = dkey_off;
	ent->key_len = 0;
	if (dkey != NULL) {
		ent->key_len = dkey->len;
		memcpy(ent->key, dkey->buf, dkey->len);
	}
}

void
vos_cache_del(struct vos_pool *pool, uint64_t cont_id, const struct vos_oid *oid,
	      const struct vos_key *dkey)
{
	struct vos_cache_ent *ent =
	    &pool->cache[vos_cache_hash(cont_id, oid, dkey) % VOS_CACHE_SLOTS];

	if (vos_cache_match(ent, cont_id, oid, dkey))
		ent->cont_id = 0;
}

void
vos_cache_clear(struct vos_pool *pool)
{
	memset(pool->cache, 0, VOS_CACHE_SLOTS * sizeof(*pool->cache));
}

void
vos_cache_begin(struct vos_pool *pool)
{
	pool->cache_tx_nr = 0;
}

void
vos_cache_abort(struct vos_pool *pool)
{
	uint32_t i;

	pool->opid_moves++;
	if (pool->cache_tx_nr > VOS_CACHE_TX)
		vos_cache_clear(pool);
	for (i = 0; i < pool->cache_tx_nr && i < VOS_CACHE_TX; i++)
		pool->cache_tx[i]->cont_id = 0;
	pool->cache_tx_nr = 0;
}
