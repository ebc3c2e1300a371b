/*
 * The site of the tests of writes of several chunks. Their client or servers die or stall after
 * each number of messages. A seed tries every STRIDE-th moment, so that many seeds in a row try
 * all.
 */
#ifndef SIM_LONG_WRITES_WINDOWS_H
#define SIM_LONG_WRITES_WINDOWS_H

#include "../scale/array_site.h"

/* The windows have three pieces, and the servers' clocks differ. */
static inline void
windows_open(uint64_t seed, uint64_t features_held_back, uint64_t nvme_bytes)
{
	site_open_with((struct sc_conf){.seed = seed,
					.skew_ns = 200 * SC_MS,
					.window_pieces = 3,
					.features_held_back = features_held_back},
		       nvme_bytes);
}

static inline struct obj_svc *
objs_of(uint32_t target)
{
	return &site.sc.nodes[target / 2].engine->targets[target % 2].objs;
}

static inline struct obj_staging *
staging_of(uint32_t target)
{
	return &objs_of(target)->staging;
}

static inline uint64_t
staged_nr(void)
{
	uint64_t nr = 0;

	for (uint32_t target = 0; target < 2 * ENGINE_NR; target++)
		nr += htable_nr(&staging_of(target)->parts);
	return nr;
}

enum { LARGE_CHUNK = 256 << 10, LARGE = 8 * LARGE_CHUNK };

static inline void
large_array_open(daos_oclass_id_t class)
{
	site.len = LARGE;
	array_open(class, LARGE_CHUNK, DC_OO_IN_ORDER);
	SC_RC(call((daos_range_t){0, LARGE})); /* the targets meet */
	SC_RC(call((daos_range_t){0}));
}

static inline void
large_open(uint64_t seed, daos_oclass_id_t class)
{
	windows_open(seed, 0, 64 * MIB);
	large_array_open(class);
}

static const daos_oclass_id_t every_kind[] = {OC_EC_2P1GX, OC_RP_2GX, OC_SX, OC_RP_2G1};

enum { CROWD = 12 };

static inline void co_fn
share_write(void *arg)
{
	SC_RC(put(site.other, (uintptr_t)arg * LARGE, LARGE, site.data));
}

#endif
