/* Between the files that run a pass on the target that copies. */
#ifndef SERVER_RESYNC_PASS_H
#define SERVER_RESYNC_PASS_H

#include "server/rebuild/catch.h"

/* Must the pass end? Without a lease this target does not know which snapshots there are: newer
 * versions would push out what they need. */
static inline bool
over(const struct pass *p)
{
	return p->svc->stopping || p->pool->map_ver != p->map_ver ||
	       p->pool->state != POOL_SHARD_OPEN || !p->svc->ops->may_serve(p->svc->ops_arg);
}

/* Is the resync for the groups in which this record stands for the target? */
static inline bool
pass_covers(const struct pass *p, struct map_target t)
{
	return t.id == p->own.id && map_target_resyncs(&t) && t.fseq == p->own.fseq;
}

/* --- resync_ask.c --- */

/* A question to a source, and its latest answer. */
struct ask {
	struct pass *p;
	uint32_t target_id;
	struct catch_req m;
	uint8_t *buf;
	uint64_t size;
	uint64_t need;  /* size for the next answer */
	uint64_t taken; /* of the pass's budget */
	uint8_t pos[CATCH_POS_MAX];
	bool garbled; /* the last answer was damaged on the way */
	bool more;
	uint64_t len;
	bool found; /* as in struct catch_rep */
	uint64_t exact_from;
};

/* ask_fini() follows whatever the result. cont may be NULL. */
int ask_init(struct ask *a, struct pass *p, uint32_t target_id, uint8_t verb, const uuid_t cont);
void ask_fini(struct ask *a);
/* Get the memory for the next answer, if that needs more; it may wait for others to give theirs
 * back. ask_next() does it too. */
int co_fn ask_grow(struct ask *a);
/* Fetch the next answer into a->buf. a->more: there is another one. */
int co_fn ask_next(struct ask *a);

/* --- resync_sources.c --- */

struct resync_source {
	uint32_t id;          /* MAP_NO_TARGET: this target is no source */
	uint32_t whole_since; /* it changes with each of its returns; 0: it has a gap */
	uint64_t hi;          /* it has nothing above this epoch that was missed here; 0: unknown */
	uint32_t first_cont, cont_nr; /* in resync_pos.conts */
	struct resync_progress {      /* in the present step */
		bool done;
		bool beyond; /* it is past the position that an earlier attempt has stored */
		uint32_t cont_idx;
		struct vos_anchor objs;
		uuid_t cont; /* its objects before this one are here: */
		daos_obj_id_t id;
	} at;
};

/* Begin the resync under the pass's map, with the bounds that still hold. */
int resync_begin(struct pass *p);
/* Let the next step begin with the first container of each source. */
void resync_rewind(struct pass *p, bool forgets_bounds);
/* Call fn for every container that the sources have named, from where each has stopped. It skips
 * containers that are gone. */
int co_fn each_cont(struct pass *p, resync_cont_fn *fn);

/* --- resync_stale.c --- */

/* Commit or abort the transactions that this target prepared before it went down. */
int co_fn drop_all_stale(struct pass *p);
/* The same, except for those that the copy of the objects replaces. */
int co_fn drop_old_stale(struct pass *p);
/* The same after a copy that found no room: what another member has is committed. */
int co_fn settle_uncopied(struct pass *p);

/* --- resync_undo.c --- */

int co_fn undo_half_filled(struct pass *p);

/* --- resync_diverged.c --- */

int co_fn copy_diverged(struct pass *p);

/* --- resync_fetch.c --- */

/* Copy what a target that is behind has from after that epoch, in the erasure-coded groups that
 * need both.
 */
int co_fn resync_diverged(struct pass *p, uint32_t target_id, struct cont_shard *cont,
			  uint64_t from);

/* --- catch_run.c --- */

/* Call fn for every container that this target stores. */
int co_fn each_own_cont(struct pass *p, int co_fn (*fn)(struct pass *p, struct cont_shard *cont,
							struct vos_cont *vos));
/* The same for those with a prepared transaction. */
int co_fn each_prepared_cont(struct pass *p,
			     int co_fn (*fn)(struct pass *p, struct cont_shard *cont,
					     struct vos_cont *vos));
/* Return how long to wait after a pass that ended with rc, when so many failed before it. */
uint64_t catch_pause_ns(uint32_t failed_nr, int rc);

/* --- move_run.c --- */

/* Run the rebuild's purge early, because the rebuild may wait for the resync of this target, which
 * is full. */
void co_fn resync_make_room(struct pass *p);

/* --- catch_give.c --- */

/* Ask the service to leave the group out of this map's goal. */
void catch_group_hold(struct pool_shard *pool, daos_obj_id_t oid, const struct dtx_group *g);

#endif
