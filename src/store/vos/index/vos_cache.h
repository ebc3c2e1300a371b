/* Cache of places (vos_cache.c): what lookups of keys need of it. Inline, as each of them asks. */
#ifndef STORE_VOS_CACHE_H
#define STORE_VOS_CACHE_H

#include "base/hash.h"
#include "store/vos/vos_internal.h"

static inline uint64_t
vos_cache_hash(uint64_t cont_id, const struct vos_oid *oid, const struct vos_key *dkey)
{
	uint64_t h = hash_u64(oid->id.lo + (cont_id << 40) +
			      (oid->id.hi + oid->shard * 0x9e37ull) * 0x9e3779b97f4a7c15);

	return dkey == NULL ? h : h ^ hash_bytes(dkey->buf, dkey->len, 0);
}

/* Where the place is if it is cached, and is to be put if not. NULL: it is not worth caching. */
static inline struct vos_cache_ent *
vos_cache_slot(struct vos_pool *pool, uint64_t cont_id, const struct vos_oid *oid,
	       const struct vos_key *dkey)
{
	uint64_t h;

	if (dkey != NULL && dkey->len > VOS_CACHE_KEY)
		return NULL;
	h = vos_cache_hash(cont_id, oid, dkey);
	return pool->cache_asked[h % VOS_CACHE_SLOTS] == h >> 56 ? &pool->cache[h % VOS_CACHE_SLOTS]
								 : NULL;
}

/* Whether the slot holds it. */
static inline bool
vos_cache_match(const struct vos_cache_ent *ent, uint64_t cont_id, const struct vos_oid *oid,
		const struct vos_key *dkey)
{
	if (ent == NULL || ent->cont_id != cont_id || ent->oid.id.lo != oid->id.lo ||
	    ent->oid.id.hi != oid->id.hi || ent->oid.shard != oid->shard)
		return false;
	if (dkey == NULL)
		return ent->dkey == 0;
	return ent->dkey != 0 && ent->key_len == dkey->len &&
	       memcmp(ent->key, dkey->buf, dkey->len) == 0;
}

void vos_cache_fill(struct vos_pool *pool, struct vos_cache_ent *ent, uint64_t cont_id,
		    const struct vos_oid *oid, const struct vos_key *dkey, uint64_t obj,
		    uint64_t dkey_off);
/* dkey NULL: the object alone (those of its dkeys are gone before). */
void vos_cache_del(struct vos_pool *pool, uint64_t cont_id, const struct vos_oid *oid,
		   const struct vos_key *dkey);

#endif
