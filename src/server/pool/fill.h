/* How full a target's part of a pool is (proto/fill_defs.h). */
#ifndef SERVER_POOL_FILL_H
#define SERVER_POOL_FILL_H

#include <sys/param.h>

#include "proto/fill_defs.h"
#include "server/pool/pool_shard.h"

static inline uint64_t
tier_fill(uint64_t total, uint64_t free_bytes)
{
	return free_bytes < total ? (total - free_bytes) * FILL_FULL / total : 0;
}

static inline uint8_t
pool_shard_fill(const struct pool_shard *shard)
{
	struct vos_space s;

	if (shard->state != POOL_SHARD_OPEN || shard->map == NULL)
		return FILL_UNKNOWN;
	vos_pool_space(shard->vos, &s);
	return (uint8_t)MAX(MAX(tier_fill(s.scm_total, s.scm_free), 1),
			    tier_fill(s.nvme_total, s.nvme_free));
}

#endif
