/*
 * The steps of a resync and of a rebuild, and their requests to the sources, which are the targets
 * that they copy from. A pass (struct pass in catch.h) is one attempt to do a target's work for one
 * pool under one map version. A new map ends the pass, and the next pass continues from the saved
 * position.
 */
#ifndef SERVER_RESYNC_PASS_H
#define SERVER_RESYNC_PASS_H

#include "server/rebuild/catch.h"

/* Return whether the pass must end. It also ends with the engine's lease, because the target then
 * no longer learns of new snapshots, and copied versions could replace those that a snapshot
 * needs. */
static inline bool
pass_is_over(const struct pass *p)
{
	return p->svc->stopping || p->pool->map_ver != p->map_ver ||
	       p->pool->state != POOL_SHARD_OPEN || !p->svc->ops->may_serve(p->svc->ops_arg);
}

/* Return whether this pass resyncs the groups of record t. A target can have several records in the
 * map (gaps, in cluster/map/README.md), which resync separately. */
static inline bool
pass_is_for_record(const struct pass *p, struct map_target t)
{
	return t.id == p->own.id && map_target_resyncs(&t) && t.fseq == p->own.fseq;
}

/* --- source_request.c --- */

/* A request to a source, and its latest reply. A long result takes several replies. */
struct source_req {
	struct pass *p;
	uint32_t target_id;
	struct catch_req m;
	uint8_t *buf;
	uint64_t size;
	uint64_t need;         /* buffer size for the next reply */
	uint64_t budget_bytes; /* taken from the pass's budget */
	uint8_t pos[CATCH_POS_MAX];
	bool bad_crc; /* the last reply was corrupted in transit */
	bool more;
	uint64_t len;
	bool found; /* as in struct catch_rep */
	uint64_t exact_from;
};

/* Prepare a request. Call source_req_fini() even after an error. cont may be NULL. */
int source_req_init(struct source_req *a, struct pass *p, uint32_t target_id, uint8_t verb,
		    const uuid_t cont);
void source_req_fini(struct source_req *a);
/* Enlarge the buffer if the next reply needs that, which may wait for the pass's budget.
 * source_req_next() also does this. */
int co_fn source_req_grow(struct source_req *a);
/* Fetch the next reply into a->buf. a->more then says whether another one follows. */
int co_fn source_req_next(struct source_req *a);

/* --- resync_sources.c --- */

struct resync_source {
	uint32_t id;             /* MAP_NO_TARGET: this target is no source */
	uint32_t complete_since; /* changes whenever the source returns; 0: the source has a gap */
	/* The source's bound: this target has missed nothing above this epoch there. 0: unknown. */
	uint64_t hi;
	uint32_t first_cont, cont_nr; /* in resync_pos.conts */
	struct resync_progress {      /* how far the present step has come */
		bool done;
		bool past_position; /* the copy has passed the stored position */
		uint32_t cont_idx;
		struct vos_anchor objs;
		uuid_t cont; /* the objects before this container and id have been copied */
		daos_obj_id_t id;
	} at;
};

/* Build the table of sources for the pass's map. Bounds that are still valid are kept. */
int resync_begin(struct pass *p);
/* Let the next step begin with the first container of each source. */
void resync_rewind(struct pass *p, bool forgets_bounds);
/* Call fn for every container that the sources have named, from where each has stopped. It skips
 * containers that are gone. */
int co_fn each_cont(struct pass *p, resync_cont_fn *fn);

/* --- resync_prepared.c --- */

/* Commit or abort the transactions that this target prepared before it went down. */
int co_fn resync_resolve_all(struct pass *p);
/* Do the same before the copy, but keep the recent ones, which the copy will bring if they
 * committed. */
int co_fn resync_resolve_old(struct pass *p);
/* Do the same after a copy that ran out of space. Commit those that another member has. */
int co_fn resync_resolve_uncopied(struct pass *p);

/* --- resync_discard.c --- */

/* Empty or replace the shards that have writes which their groups have given up. */
int co_fn resync_discard_incomplete(struct pass *p);

/* --- resync_diverged.c --- */

/* On reverted storage, copy the later writes that only diverged copies have. */
int co_fn resync_copy_diverged(struct pass *p);

/* --- resync_fetch.c --- */

/* Copy the versions after `from` from another resyncing target, in the erasure-coded groups that
 * need both targets. */
int co_fn resync_fetch_diverged(struct pass *p, uint32_t target_id, struct cont_shard *cont,
				uint64_t from);

/* --- catch_run.c --- */

/* Call fn for every container that this target stores. */
int co_fn each_own_cont(struct pass *p, int co_fn (*fn)(struct pass *p, struct cont_shard *cont,
							struct vos_cont *vos));
/* The same for those with a prepared transaction. */
int co_fn each_prepared_cont(struct pass *p,
			     int co_fn (*fn)(struct pass *p, struct cont_shard *cont,
					     struct vos_cont *vos));
/* Return how long to wait after a pass that ended with rc, if failed_nr passes have failed before
 * it. */
uint64_t catch_pause_ns(uint32_t failed_nr, int rc);

/* --- rebuild_phases.c --- */

/* Free space for a resync by running the rebuild's purge early. The rebuild may be waiting for this
 * resync, so its own purge would never come. */
void co_fn resync_make_room(struct pass *p);

/* --- catch_give.c --- */

/* Ask the service to skip the group in this rebuild (RULE_SKIP). */
void move_group_skip(struct pool_shard *pool, daos_obj_id_t oid, const struct dtx_group *g);

#endif
