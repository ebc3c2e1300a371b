/* What lies on the disks of the engines: rot, scrubbing, looking into stores from outside. */
#ifndef SIM_STORES_H
#define SIM_STORES_H

#include "cluster.h"
#include "server/object/obj_repair.h"

enum { STORES_NAME = 64 };
/* The device with the large values of a pool on a target; pool: as text. */
void stores_data_name(const char *pool, uint32_t target, char name[STORES_NAME]);
/* The first pool of an engine that runs. */
void stores_pool(const struct sc *sc, uint32_t node, char pool[37]);

/* What all targets have found damaged since their engines started, and did about it. */
struct obj_repair_stats stores_repairs(const struct sc *sc);
/* Stripes of which they compared the parity with the data, and those that they found wrong. */
uint64_t stores_compared(const struct sc *sc, uint64_t *ret_bad);
/* Have all targets that run compare the first pool with its checksums, and parity with data, every
 * so many seconds; 0: no more. */
void stores_scrub(struct sc *sc, uint32_t every_sec);

/*
 * A dkey whose record fills whole pages of the heap (it is that long): one of them is dropped from
 * the memory of an engine that runs, and damaged on its disk. The first container of its first
 * target; the key is there, and nothing changes meanwhile.
 */
enum { STORES_LONG_KEY = 12000 };
void stores_spoil_key(struct sc *sc, uint32_t node, daos_obj_id_t oid, daos_key_t *dkey);
/* Has that container intents that are not decided? */
bool stores_undecided(struct sc *sc, uint32_t node);
/* Commit them on this engine alone, whatever their leaders decide. */
void stores_commit_undecided(struct sc *sc, uint32_t node);

/*
 * All engines are stopped: each target's part of the pool is verified as vos_dump does it. Without
 * values (of this engine; UINT32_MAX: of none) their checksums are left out: of what has rotted
 * only what can be read is made good. The index of another engine was damaged: what that led to
 * stays allocated, so its stores are not verified. alike: each copy of a replicated key must have
 * the same.
 */
void stores_verify(struct sc *sc, const char *pool, uint32_t without_values, uint32_t spoilt,
		   bool alike);

/* An engine was stopped in order: a bit flips in so many records of keys, on the device, that an
 * object of the pool (NULL: coded ones) has on a target. False: there are none. */
bool stores_rot_index(struct sc *sc, uint32_t node, uint32_t target, const char *pool,
		      const daos_obj_id_t *oid, uint32_t nr);
/* The same in a node of a container's tree of objects, of identities or of attempts. */
bool stores_rot_common(struct sc *sc, uint32_t node, uint32_t target, const char *pool);

#endif
