/*
 * Tracks the changes of a pool's map after which a target may have to enforce delegations that it
 * does not know of (server/object/delegation/README.md). That happens when it takes over a group
 * from another target, or has restarted.
 */
#ifndef SERVER_POOL_OWNERS_H
#define SERVER_POOL_OWNERS_H

#include "cluster/map/map.h"

struct pool_shard;

enum { FORMER_LAYOUTS = 3 };

/* The last map before a planned rebuild changed the owners of groups. */
struct former_layout {
	struct pool_map *map; /* NULL: none */
	uint64_t until_ns;
};

struct pool_owners {
	/* The target may not know the read delegations that were granted before reads_ns, nor the
	 * write delegations of directories from before writes_ns. writes_ns is never the earlier
	 * one. */
	uint64_t reads_ns, writes_ns;
	uint32_t unknown_ver; /* the map version that has set those times */
	uint32_t dropped_ver; /* the last map version that has ended the delegations it does know */
	/* A holder that has confirmed this map version has no unknown delegations. 0: no map
	 * version shows that. */
	uint32_t confirm_ver;
	uint64_t unannounced_ns; /* when it restarted, if no map has told the others; or 0 */
	/* The target may not know any open delegation from before this time. A later planned
	 * rebuild concerns only the groups that it has changed, which `former` shows. */
	uint64_t opens_ns;
	struct former_layout former[FORMER_LAYOUTS]; /* the newest first */
};

/* Record how the next map changes the owners of groups. Call before the shard gets its next map. */
void pool_owners_note(struct pool_shard *shard, const struct pool_map *next, uint64_t now_ns);
void pool_owners_fini(struct pool_owners *o);
/* Are all targets that have shards in service? */
bool pool_owners_present(const struct pool_map *map);

#endif
