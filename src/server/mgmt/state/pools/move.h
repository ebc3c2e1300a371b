/*
 * The replicated record of a pool's rebuild to other targets, which the code calls a move
 * (server/rebuild/README.md). Only move.c writes these fields, and its table says which phases may
 * follow each other. state_rebuild.c decides when they change.
 */
#ifndef MGMT_STATE_MOVE_H
#define MGMT_STATE_MOVE_H

#include "proto/mgmt.pb-c.h"
#include "server/mgmt/mscmd.pb-c.h"

/* The rebuild of a pool that is under way, or the last one. */
struct st_move {
	uint32_t phase;     /* enum move_phase, never MOVE_WAIT */
	uint64_t copied_to; /* this and the next five are as in struct map_move */
	uint32_t begin_ver;
	uint32_t layout_ver;
	uint32_t loss_ver;
	uint32_t width;
	uint32_t partial_fac[2];
	uint32_t kept_ver;        /* as in struct map_move */
	uint32_t rest, goal_rest; /* likewise */
	/* How many buckets of groups an extension or renewal moves in one batch. 0: all. */
	uint32_t stride;
	uint32_t part_end;   /* where the last RULE_BATCH of this rebuild ends */
	uint32_t goal_width; /* the widest group that the sources have found for the goal so far */
	uint64_t begin_ms;   /* wall clock */
	uint64_t step_ms;    /* when its last phase ended, or it was stopped; 0: unknown */
	bool stopped;        /* by an administrator */
	bool renewal_requested; /* by dmg pool upgrade */
	/* If not 0, the rebuild has failed with this error, and no other begins until something
	 * changes. */
	int status;
	uint64_t obj_nr, rec_nr, bytes;
	bool illegal_step; /* a phase has followed one that cannot precede it; not stored */
};

/* Begin with the first phase, whatever the present one is. */
void st_move_begin(struct st_move *m, uint32_t map_version, uint64_t now_ms);
/* Record what the targets have reported at the end of a phase. */
void st_move_report(struct st_move *m, const Ms__MoveStep *step, uint64_t now_ms);
/* Enter a phase. After an illegal one, state_check() fails. The first MOVE_COPY sets kept_ver. */
void st_move_enter(struct st_move *m, uint32_t phase, uint32_t map_version);
/* Record that the shards of a batch, or all shards, have their new owners from this map version
 * on. */
void st_move_switched(struct st_move *m, uint32_t map_version);
/* Make this rebuild appear as a continuation of `done`, by taking over its start time and
 * counters. */
void st_move_continue(struct st_move *m, const struct st_move *done);
void st_move_stop(struct st_move *m, bool stop, uint64_t now_ms);
void st_move_fail(struct st_move *m, int rc);
/* Allow the next rebuild after a failure. */
void st_move_retry(struct st_move *m);
/* Record that a later attempt cannot reuse the copies that the new owners have made so far. */
void st_move_forget_copies(struct st_move *m);
void st_move_forget_time(struct st_move *m);
/* Make the engines load the pool's losses again. */
void st_move_loss(struct st_move *m, uint32_t map_version);

/* Choose the buckets of the next batch of an extension or renewal. */
void st_move_set_buckets(struct st_move *m, uint32_t stride, uint32_t goal_rest);
void st_move_set_part_end(struct st_move *m, uint32_t part_end);
void st_move_set_width(struct st_move *m, uint32_t width);
void st_move_set_partial(struct st_move *m, uint32_t node_fac, uint32_t rank_fac);
void st_move_set_renewal(struct st_move *m, bool requested);

/* Take over what a later map says about the layout. No phase is under way afterwards. */
void st_move_from_map(struct st_move *m, const Mgmt__PoolMap *map);
Ms__SnapMove st_move_store(const struct st_move *move);
struct st_move st_move_load(const Ms__SnapMove *m);

#endif
