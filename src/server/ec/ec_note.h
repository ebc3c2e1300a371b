/* Dkeys that wait to be folded (ec_note.c), as ec_bg.c takes them. */
#ifndef SERVER_EC_NOTE_H
#define SERVER_EC_NOTE_H

#include "proto/feature.h"
#include "server/ec/ec_svc.h"

struct ec_noted {
	struct list age;
	struct hnode node;
	uuid_t pool, cont;
	daos_obj_id_t oid;
	uint32_t shard;
	uint64_t first_ns, last_ns;
	uint64_t bytes;                          /* of replicas that a fold may remove now */
	uint64_t bulk_bytes;                     /* those of them that are in the bulk tier */
	bool retried;                            /* a fold has failed */
	uint32_t target[EC_CELL_MAX], target_nr; /* of the group's members */
	uint32_t quiet_nr;                       /* times that it was due since its last write */
	bool lacks_parity;                       /* see ec_note_lost() */
	uint32_t len;
	uint8_t dkey[];
};

/* Note a dkey that has a stripe whose parity only EC aggregation can replace (ec_is_lost()). */
void ec_note_lost(struct ec_svc *svc, const struct cont_shard *cont, daos_obj_id_t oid,
		  uint32_t shard, const daos_key_t *dkey);
void ec_notes_init(struct ec_svc *svc);
void ec_notes_fini(struct ec_svc *svc);
/* Waits until one is due; what is written to it from then on is noted anew. It lasts until
 * ec_noted_done(). NULL: the service stops. */
struct ec_noted *co_fn ec_noted_next(struct ec_svc *svc);
void ec_noted_done(struct ec_svc *svc);
/* Has nobody written it for so long that its incomplete stripes are worth encoding? */
bool ec_noted_rests(const struct ec_svc *svc, const struct ec_noted *e);
/* Note it again, to wait for that with so many bytes of replicas. */
void ec_noted_wait(struct ec_svc *svc, const struct cont_shard *cont, const struct ec_noted *e,
		   uint64_t bytes);
/* Note it again after a failure. With keeps_bytes, a full member may wait for the next attempt. */
void ec_noted_retry(struct ec_svc *svc, const struct cont_shard *cont, const struct ec_noted *e,
		    bool keeps_bytes);
/* May small overwrites in the container wait for more? */
bool ec_overwrites_may_wait(const struct ec_svc *svc, const struct cont_shard *cont);
/* Return what waits here in the groups of a full target, and end the patience if that is any. */
struct ec_waiting ec_notes_hurry(struct ec_svc *svc, const uuid_t pool, uint32_t target_id);
bool ec_is_hurried(const struct ec_svc *svc);
/* Returns how long the oldest dkey has waited beyond the longest time that is usual. */
uint64_t ec_notes_overdue_ms(const struct ec_svc *svc);
/* Returns what writers have left of the tier that takes the replicas. */
uint64_t ec_room_bytes(const struct pool_shard *pool);
/* May a dkey of the pool wait that was not written in the last half minute? */
bool ec_notes_wait_long(const struct ec_svc *svc, const uuid_t pool);

/* The key of vos_pool_folded(). It changes when shards move. */
uint32_t ec_folded_key(const struct pool_shard *pool);

#endif
