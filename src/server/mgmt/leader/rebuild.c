/*
 * The leader's work for rebuilds, which watch.c polls. It stops waiting for targets that have been
 * down for rebuild_delay, starts interim rebuilds, and drives each rebuild through its phases.
 *
 * A pool's driver is a coroutine that polls the engines. When all targets have finished the phase
 * of the current map version, it commits the next phase. The polls are also the barrier at the
 * start of a round of copying, so the targets need not ask each other. The driver's state need not
 * survive: a new leader starts its own driver, which goes on with the phase in the map.
 */
#define LOG_FACILITY "mgmt"

#include <daos_errno.h>
#include <sys/param.h>

#include "base/compare.h"
#include "base/err.h"
#include "base/code_probe.h"
#include "base/invariant.h"
#include "base/log.h"
#include "base/time_units.h"
#include "proto/object/catch_proto.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "server/mgmt/leader/forecast.h"
#include "server/mgmt/leader/provision.h"
#include "server/mgmt/leader/leader.h"
#include "server/mgmt/state/pools/state_rebuild.h"
#include "server/mgmt/state/pools/state_interim.h"
#include "server/mgmt/state/pools/state_rule.h"
#include "server/mgmt/state/pools/state_seats.h"

enum {
	POLL_MIN_MS = 10, /* the pause between polls grows with the duration of the phase */
	POLL_MAX_MS = 500,
	POLL_CALL_MAX_MS = 32000,
	PROVISION_MS = 5000,
	TOGETHER_MS = 3 * HEARTBEAT_MS, /* failures this close are rebuilt together */
	SHORT_ROUND_MS = 1000, /* after a round of copying this short, the last one follows */
	SWITCH_MS = 5000,      /* the least time that the last round gets before it is given up */
	GRACE_MS = 5000,       /* groups and rebuilds wait so long for a quick restart or resync */
	BATCH_NR = 8, /* a large rebuild has about so many batches, and one more per margin */
	TIGHT_BATCH_NR = 32, /* the same for one that does not fit */
	/* So small a batch may take the writers' space, or a full pool could not be extended. */
	SMALL_BUCKET_NR = MAP_BUCKET_NR / 512,
	SKIPPED_WORDS = 512, /* two words name one skipped group */
	RATE_MIN_MS = 2000,  /* the time left is estimated only after so much copying */
	RATE_MS = 15000,     /* the rate is that of the last one to two such periods */
};

/* How much work was done at a moment. */
struct sample {
	uint64_t ns; /* 0: none */
	uint64_t work;
};

struct driver {
	struct list link; /* mgmt->drivers */
	struct mgmt *mgmt;
	uuid_t pool;
	uint64_t epoch;     /* mgmt->epoch of the leadership that has started it */
	uint32_t map_ver;   /* the map version whose phase is under way */
	uint64_t since_ns;  /* when the driver first saw that version */
	uint64_t round_ms;  /* how long the last round of copying took; 0: there was none */
	uint64_t switch_ms; /* how long the last round may take */
	uint32_t call_ms;   /* timeout of a poll; it grows for overloaded engines */
	uint32_t start_ver; /* all targets were ready for the round of this map version */
	uint64_t start_clock;
	uint64_t provision_ns; /* when ranks that could not create the pool try again */
	uint32_t begin_ver;    /* identifies the rebuild that the next fields describe */
	struct ms_progress progress;
	struct ms_progress earlier; /* of a renewal's finished batches */
	uint32_t width;
	uint64_t total_work; /* the most that the sources have counted */
	uint64_t later_work; /* of the batches after the present one */
	double least_fill;   /* of the fullest target, since the driver began */
	double split_fill;   /* the same since an extension's batches replace failed targets */
	bool had_room;       /* the targets that stay could hold all data at some time */
	bool saw_start;      /* the driver began before the rebuild had made any copies */
	uint64_t resume_ns;  /* a rebuild that does not fit begins no batch before then */
	float leave_free;    /* as Eng.PoolQueryReq.move_leave_free */
	struct sample older, newer; /* progress within this map version */
};

/* The sum of the targets' reports about one map version. */
struct poll {
	bool all_ready, all_done;
	uint64_t ready_clock; /* the highest clock of the ready targets */
	int rc;               /* the error of a target that has failed, or 0 */
	uint64_t copied_to;   /* 0: not known */
	struct ms_progress progress;
	uint32_t width;
	bool all_counted;         /* all sources have counted the work of the first round */
	uint64_t work, work_done; /* in units of move_work() */
	uint64_t margin_work[MAP_MARGIN_NR];
	uint32_t skipped[SKIPPED_WORDS], skipped_nr;
	uint64_t stored_work; /* the data on the members that have answered */
	uint32_t stored_nr;   /* the number of those targets */
	double fill;          /* the used share of the fullest tier among them */
	bool all_told;        /* no member that works is missing from `fill` */
	double room[2];       /* left in each tier, in targets, if the data spreads evenly */
	bool drains;          /* a target that works is to leave */
	bool fits;            /* the rest of the rebuild has room, as far as is known */
};

static struct driver *
driver_find(struct mgmt *mgmt, const uuid_t pool)
{
	list_for_each_entry (d, struct driver, link, &mgmt->drivers)
		if (uuid_compare(d->pool, pool) == 0)
			return d;
	return NULL;
}

struct ms_progress
ms_rebuild_progress(struct mgmt *mgmt, const struct st_pool *pool)
{
	const struct driver *d = driver_find(mgmt, pool->uuid);
	struct ms_progress done = {
	    .obj_nr = pool->move.obj_nr, .rec_nr = pool->move.rec_nr, .bytes = pool->move.bytes};

	if (d != NULL && d->begin_ver == pool->move.begin_ver && d->progress.bytes >= done.bytes)
		done = d->progress;
	done.seconds_left =
	    d != NULL && d->map_ver == pool->map_version ? d->progress.seconds_left : 0;
	done.full = d != NULL && d->map_ver == pool->map_version && d->progress.full;
	return done;
}

/* --- polling --- */

static bool
needs_storage(const struct st_target *t)
{
	return t->storage == TGT_STORAGE_BLANK && t->state != TGT_ST_DOWN;
}

static bool
needs_driver(struct mgmt *mgmt, const struct st_pool *pool)
{
	uint32_t phase = state_rebuild_phase(pool);

	for (uint32_t i = 0; phase == MOVE_WAIT && i < pool->target_nr; i++)
		if (needs_storage(&pool->targets[i]))
			return true;
	return (phase != MOVE_NONE && phase != MOVE_WAIT) || ms_provision_pending(mgmt, pool);
}

/* Return the driver's pool, or NULL if the driver is to end. */
static const struct st_pool *
driver_pool(const struct driver *d)
{
	const struct mgmt *mgmt = d->mgmt;
	const struct st_pool *pool = state_pool(mgmt->st, d->pool);

	if (mgmt->stopping || !mgmt->leading || mgmt->epoch != d->epoch)
		return NULL;
	return pool != NULL && pool->state == POOL_ST_READY && needs_driver(d->mgmt, pool) ? pool
											   : NULL;
}

static const Eng__TargetSpace *
answer_of(const struct ms_answer *answers, uint32_t nr, const struct st_target *t)
{
	const struct ms_answer *a = bsearch(&t->rank, answers, nr, sizeof(*a), compare_u32);
	const Eng__PoolQueryRep *rep = a != NULL ? (const Eng__PoolQueryRep *)a->rep : NULL;

	for (size_t k = 0; rep != NULL && k < rep->n_targets; k++)
		if (rep->targets[k]->index == t->index)
			return rep->targets[k];
	return NULL;
}

static void
poll_add(struct poll *poll, const struct st_pool *pool, const struct st_target *t,
	 const Eng__TargetSpace *report)
{
	bool done = report != NULL && report->move_done_ver == pool->map_version;

	if (st_target_works(t)) {
		poll->all_ready &= report != NULL && report->move_ready_ver == pool->map_version;
		poll->all_done &= done;
		poll->all_told &= report != NULL || t->role != TGT_ROLE_IN;
		poll->all_counted &= report != NULL && report->map_version == pool->map_version &&
				     report->move_counted;
	}
	if (report == NULL)
		return;
	if (report->move_ready_clock > poll->ready_clock)
		poll->ready_clock = report->move_ready_clock;
	if (done && report->move_rc != 0)
		poll->rc = report->move_rc;
	poll->progress.full |=
	    !done && report->move_ready_ver == pool->map_version && report->move_rc == -DER_NOSPACE;
	if (t->state == TGT_ST_UPIN && map_role_has_shards(t->role) &&
	    report->map_clock < poll->copied_to)
		poll->copied_to = report->map_clock;
	if (report->move_begin_ver == pool->move.begin_ver) {
		poll->progress.obj_nr += report->move_objs;
		poll->progress.rec_nr += report->move_recs;
		poll->progress.bytes += report->move_bytes;
		if (report->move_width > poll->width)
			poll->width = report->move_width;
	}
	if (report->map_version == pool->map_version) {
		poll->work += report->move_counted ? report->move_work : 0;
		poll->work_done += report->move_work_done;
		for (size_t i = 0; i < report->n_move_margin_work && i < MAP_MARGIN_NR; i++)
			poll->margin_work[i] += report->move_margin_work[i];
		for (size_t i = 0; i < report->n_move_held && poll->skipped_nr < SKIPPED_WORDS; i++)
			poll->skipped[poll->skipped_nr++] = report->move_held[i];
	}
	poll->room[0] += t->goal == TGT_ROLE_IN;
	poll->room[1] += t->goal == TGT_ROLE_IN;
	if (t->state == TGT_ST_UPIN && t->role == TGT_ROLE_IN) {
		const double scm = tier_fill(report->scm_total, report->scm_free);
		const double nvme = tier_fill(report->nvme_total, report->nvme_free);

		poll->stored_work += move_work(report->scm_total - report->scm_free,
					       report->nvme_total - report->nvme_free);
		poll->stored_nr++;
		poll->fill = MAX(poll->fill, MAX(scm, nvme));
		poll->room[0] -= scm;
		poll->room[1] -= nvme;
		poll->drains |= t->goal != TGT_ROLE_IN;
	}
}

/* Returns true if the rank's answer shows a target without any map of the pool. A map that arrives
 * while the rank creates the pool reaches only some of its targets. */
static bool
has_no_map(const struct ms_answer *answer)
{
	const Eng__PoolQueryRep *rep = (const Eng__PoolQueryRep *)answer->rep;

	for (size_t i = 0; rep != NULL && i < rep->n_targets; i++) {
		if (rep->targets[i]->map_version == 0) {
			CODE_PROBE("later-target-lacks-map", i > 0);
			return true;
		}
	}
	return false;
}

/* Ask all running ranks for their progress. Also create the pool on ranks that lack it, and send
 * the map to those that have none. Returns false if the map has changed meanwhile, or without
 * memory. */
static bool co_fn
poll_targets(struct driver *d, const struct st_pool *pool, struct poll *ret_poll)
{
	struct ms_answer *answers = mem_calloc(pool->rank_nr + 1, sizeof(*answers));
	Eng__PoolQueryReq msg = ENG__POOL_QUERY_REQ__INIT;
	bool valid, pending, spread = false, late = false;
	bool retry = xs_now_ns(d->mgmt->xs) >= d->provision_ns;
	uint32_t nr = 0;

	if (answers == NULL)
		return false;
	for (uint32_t i = 0; i < pool->rank_nr; i++)
		if (!ms_rank_gone(d->mgmt, pool->ranks[i]))
			answers[nr++].rank = pool->ranks[i];
	msg.pool = msg_uuid(d->pool);
	msg.move_start_ver = d->start_ver;
	msg.move_start_clock = d->start_clock;
	msg.move_leave_free = d->leave_free;
	ms_fanout(d->mgmt, OPC_ENG_POOL_QUERY, &msg.base, &eng__pool_query_rep__descriptor, answers,
		  nr, d->call_ms);
	for (uint32_t i = 0; i < nr; i++)
		late |= answers[i].rc == -DER_TIMEDOUT;
	if (late && d->call_ms < POLL_CALL_MAX_MS)
		d->call_ms *= 2;
	pool = driver_pool(d);
	valid = pool != NULL && pool->map_version == d->map_ver;
	*ret_poll = (struct poll){.progress = d->earlier,
				  .all_ready = true,
				  .all_done = true,
				  .all_counted = true,
				  .all_told = true,
				  .copied_to = UINT64_MAX};
	for (uint32_t i = 0; valid && i < pool->target_nr; i++)
		poll_add(ret_poll, pool, &pool->targets[i],
			 answer_of(answers, nr, &pool->targets[i]));
	if (retry)
		d->provision_ns = xs_now_ns(d->mgmt->xs) + PROVISION_MS * MS_NS;
	pending = valid && ms_provision_pending(d->mgmt, pool);
	for (uint32_t i = 0; valid && i < nr; i++) {
		if (pending || answers[i].rc == -DER_NONEXIST)
			ms_provision(d->mgmt, d->pool, &answers[i], retry);
		spread |= has_no_map(&answers[i]);
	}
	if (spread)
		ms_map_spread(d->mgmt, d->pool);
	ms_answers_free(answers, nr);
	return valid;
}

/* --- the time left --- */

/* Return the expected work of the first round, or 0 if it is not known. While empty targets resync,
 * each is assumed to get the average of the others. */
static uint64_t
work_expected(const struct driver *d, const struct st_pool *pool, const struct poll *poll)
{
	uint32_t blank_nr = 0;

	if (state_rebuild_phase(pool) == MOVE_COPY)
		return poll->all_counted ? poll->work + d->later_work : 0;
	for (uint32_t i = 0; i < pool->target_nr; i++)
		blank_nr +=
		    pool->targets[i].state == TGT_ST_UP && st_target_blank(&pool->targets[i]);
	return poll->stored_nr != 0 ? poll->stored_work / poll->stored_nr * blank_nr : 0;
}

/* Estimate the time left from the recent rate, so that a pause or a skip over copied data soon
 * stops counting. 0: not known. */
static uint32_t
seconds_left(struct driver *d, uint64_t work, uint64_t done)
{
	struct sample now = {xs_now_fresh_ns(d->mgmt->xs), done};
	double left;

	if (done == 0 || work == 0)
		return 0;
	if (d->newer.ns == 0 || done < d->newer.work)
		d->older = d->newer = now;
	if (now.ns - d->newer.ns >= RATE_MS * MS_NS) {
		d->older = d->newer;
		d->newer = now;
	}
	if (done >= work || done == d->older.work || now.ns - d->older.ns < RATE_MIN_MS * MS_NS)
		return 0;
	left = (double)(work - done) / (double)(done - d->older.work) *
	       (double)(now.ns - d->older.ns) / SECOND_NS;
	return left < INT32_MAX ? 1 + (uint32_t)left : 0;
}

/* --- phases --- */

static int co_fn
step_commit(struct driver *d, Ms__MoveStep *msg, int failed)
{
	Ms__Cmd cmd;
	int rc;

	msg->map_version = d->map_ver;
	ms_cmd_start(d->mgmt, &cmd, MS_CMD_MOVE_STEP);
	cmd.pool = msg_uuid(d->pool);
	cmd.step = msg;
	cmd.rc = failed;
	rc = ms_commit(d->mgmt, &cmd, NULL);
	if (rc == 0)
		ms_map_spread(d->mgmt, d->pool);
	return rc;
}

static void co_fn
step(struct driver *d, uint32_t next, uint64_t copied_to, int failed)
{
	Ms__MoveStep msg = MS__MOVE_STEP__INIT;
	const struct st_pool *pool;

	msg.phase = next;
	msg.copied_to = copied_to;
	msg.obj_nr = d->progress.obj_nr;
	msg.rec_nr = d->progress.rec_nr;
	msg.bytes = d->progress.bytes;
	msg.width = d->width;
	if (step_commit(d, &msg, failed) != 0)
		return;
	pool = state_pool(d->mgmt->st, d->pool);
	if (failed == -DER_RF && pool != NULL && state_interim_runs(pool))
		log_err("pool " UUID_F
			": the rebuild has met corrupt data, and goes on with the other objects",
			UUID_P(d->pool));
	else if (failed != 0 && pool != NULL && pool->move.status == 0)
		log_note("pool " UUID_F ": the extension goes on in smaller parts",
			 UUID_P(d->pool));
	else if (failed != 0)
		log_err("pool " UUID_F ": the rebuild has failed: " ERR_F, UUID_P(d->pool),
			ERR_P(failed));
	else if (next == MOVE_NONE && pool != NULL && pool->move.status != 0)
		log_note("pool " UUID_F ": the rebuild has ended, and is incomplete: " ERR_F,
			 UUID_P(d->pool), ERR_P(pool->move.status));
	else if (next == MOVE_NONE && pool != NULL)
		log_note("pool " UUID_F ": the rebuild has ended, %llu bytes were copied",
			 UUID_P(d->pool), (unsigned long long)pool->move.bytes);
}

/* Begin the next round while the rounds get shorter. Otherwise begin the last one (MOVE_SWITCH),
 * which blocks the groups that move. */
static void co_fn
round_ended(struct driver *d, const struct poll *poll, uint64_t took_ms)
{
	bool shrinks = d->round_ms == 0 || took_ms < d->round_ms * 3 / 4;
	bool last = poll->copied_to != 0 && (took_ms <= SHORT_ROUND_MS || !shrinks);

	d->round_ms = took_ms + 1;
	if (d->switch_ms < 2 * took_ms && last)
		d->switch_ms = 2 * took_ms;
	step(d, last ? MOVE_SWITCH : MOVE_COPY, poll->copied_to, 0);
}

/* Tell whether the end of a purge must wait. Former owners delete their shards after it, which is
 * safe only if all members work. A member whose device has just died still answers, so the devices
 * are tested first. A dead one is soon marked down. */
static bool co_fn
may_need_formers(struct driver *d, const struct st_pool *pool, uint64_t took_ms)
{
	enum { WAIT_MAX_MS = 60000 };
	bool any = false;

	for (uint32_t i = 0; i < pool->target_nr; i++)
		any |= st_target_former(&pool->targets[i]) && pool->targets[i].state == TGT_ST_UPIN;
	if (!any || took_ms > WAIT_MAX_MS)
		return false;
	pool = ms_survey(d->mgmt) == 0 ? driver_pool(d) : NULL;
	if (pool == NULL || pool->map_version != d->map_ver)
		return true;
	for (const struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++)
		if (t->role == TGT_ROLE_IN && t->state == TGT_ST_UPIN &&
		    ms_device_doubted(d->mgmt, t->rank, t->index))
			return true;
	return false;
}

static void co_fn
advance(struct driver *d, const struct st_pool *pool, const struct poll *poll)
{
	uint64_t took_ms = (xs_now_fresh_ns(d->mgmt->xs) - d->since_ns) / MS_NS;
	uint32_t phase = state_rebuild_phase(pool);

	if (phase == MOVE_WAIT)
		return;
	if (poll->rc != 0) {
		step(d, phase, 0, poll->rc);
	} else if (!poll->all_done && phase == MOVE_SWITCH && took_ms > d->switch_ms) {
		d->switch_ms *= 2;
		step(d, MOVE_COPY, 0, 0);
	} else if (poll->all_done && phase == MOVE_PURGE) {
		uint32_t next = state_rebuild_has_goal(pool) ? MOVE_COPY : MOVE_NONE;

		if (!may_need_formers(d, pool, took_ms))
			step(d, next, 0, 0);
	} else if (poll->all_done && phase == MOVE_COPY) {
		round_ended(d, poll, took_ms);
	} else if (poll->all_done) {
		/* The layout changes only after a last round, and with no member left to wait for.
		 * A previous leader may have begun that round. */
		INVARIANT(phase == MOVE_SWITCH && pool->move.copied_to != 0);
		INVARIANT((d->start_ver == pool->map_version || d->start_ver == 0) &&
			  state_rebuild_waits_for(pool) == NULL);
		d->round_ms = 0;
		step(d, MOVE_PURGE, 0, 0);
	}
}

/* Return the map_batch_key() at which the next batch ends, or 0 if all the rest moves at once. The
 * groups with the least margin come first. Each batch costs a scan of all objects, so less work
 * than an eighth of one target is not divided. */
static uint32_t
batch_choose(struct driver *d, const struct st_pool *pool, const struct poll *poll)
{
	const uint32_t batch_nr = poll->fits ? BATCH_NR : TIGHT_BATCH_NR;
	uint64_t least = (pool->size.scm + pool->size.nvme) / batch_nr;
	uint32_t margin = pool->move.part_end / MAP_BUCKET_NR, from, end;
	uint64_t nr;

	d->total_work = MAX(d->total_work, poll->work);
	d->later_work = 0;
	while (margin < MAP_MARGIN_NR && poll->margin_work[margin] == 0)
		margin++;
	if (margin >= MAP_MARGIN_NR || poll->work <= least)
		return 0;
	nr = 1 + poll->margin_work[margin] / (MAX(least, d->total_work / batch_nr) + 1);
	d->later_work = poll->work - poll->margin_work[margin] / nr;
	from = MAX(pool->move.part_end, margin * MAP_BUCKET_NR);
	end = (margin + 1) * MAP_BUCKET_NR;
	return d->later_work == 0 ? 0 : from + (uint32_t)((end - from + nr - 1) / nr);
}

static bool
batch_is_due(const struct driver *d, const struct st_pool *pool, const struct poll *poll)
{
	return poll->all_ready && d->start_ver != d->map_ver && state_rebuild_may_batch(pool);
}

/* Tell whether the pending changes fit if the fullest target has this fill before them. They do
 * while all targets are below half full. */
static bool co_fn
rest_fits(struct driver *d, const struct st_pool *pool, const struct poll *poll, double fill)
{
	struct forecast ahead;

	return fill < 0.5 || forecast_get(d->mgmt, pool, false, &ahead) != 0 ||
	       (pool = driver_pool(d)) == NULL ||
	       forecast_has_room(pool, fill, ahead.pending_growth, poll->drains);
}

/* A move leaves writers half of the free space, unless it fits as a whole. An extension does so by
 * the size of its batches. Batches that replace failed targets or renew the layout can take more
 * than they free, so the move waits between two of them (goal_shrink()). In any other move the
 * targets stop copying. Only a driver that saw the start can tell their data from the copies. */
static void co_fn
room_check(struct driver *d, const struct st_pool *pool, struct poll *poll)
{
	const bool first = state_rebuild_phase(pool) == MOVE_COPY && pool->move.copied_to == 0;
	const bool begins = d->start_ver != d->map_ver;
	const uint32_t bucket_nr = state_extension_batch_nr(pool);
	const bool whole = first && bucket_nr == 0 && pool->move.part_end == 0;
	const bool renews = state_renews(pool) && pool->move.goal_rest != pool->move.rest;
	const bool replaces = pool->move.goal_rest != pool->move.rest &&
			      state_rules_have(pool, RULE_BATCH, RULES_NEXT);
	const bool waits =
	    batch_is_due(d, pool, poll) || (first && begins && (replaces || state_renews(pool)));
	const bool has_fill = poll->all_told && poll->fill > 0;
	const float reserve = (float)move_writers_reserve(100) / 100;

	/* Without the fullest target, a poll would make the pool seem to have been emptier. */
	if (has_fill)
		d->least_fill = MIN(d->least_fill, poll->fill);
	d->had_room |= poll->drains && poll->all_ready && MIN(poll->room[0], poll->room[1]) > 0;
	poll->fits = !waits || rest_fits(d, pool, poll, poll->fill);
	/* Whatever the forecast says, such batches stop once they have taken half of the room. */
	if (waits && replaces && has_fill) {
		d->split_fill = MIN(d->split_fill ?: 1, poll->fill);
		poll->fits &= d->split_fill >= 1 - 2 * reserve ||
			      poll->fill <= MAX(REBUILD_FILL, (1 + d->split_fill) / 2);
	}
	if ((pool = driver_pool(d)) == NULL || !(begins ? poll->all_ready : poll->progress.full))
		return;
	/* The forecast assumes the worst class, so it alone must not make a drain fail. */
	if (whole && !(poll->drains && d->had_room) && !rest_fits(d, pool, poll, d->least_fill))
		d->leave_free = d->saw_start ? (float)(1 - d->least_fill) / 2 : -1;
	else if (first && bucket_nr > SMALL_BUCKET_NR && poll->fill < 1 - 2 * reserve)
		d->leave_free = (float)(1 - poll->fill) / 2;
	else
		d->leave_free =
		    renews && (bucket_nr == 0 || bucket_nr > SMALL_BUCKET_NR) ? reserve : 0;
}

/* Before a round begins, skip the groups that the sources have named, or limit the round to a
 * batch. A rebuild that does not fit begins no batch once it has taken half of the free space.
 * Nor does it go on at the first sign of room, because each batch makes the targets keep removed
 * files for a while, which would hold up the rest of a deletion.
 * Returns whether the round must not begin yet. */
static bool co_fn
goal_shrink(struct driver *d, const struct st_pool *pool, struct poll *poll)
{
	const uint64_t now_ns = xs_now_ns(d->mgmt->xs);
	Ms__MoveStep msg = MS__MOVE_STEP__INIT;

	if (!poll->fits && poll->fill > (1 + d->least_fill) / 2)
		d->resume_ns = now_ns + GRACE_MS * MS_NS;
	if (poll->skipped_nr > 0 && state_rebuild_may_skip(pool)) {
		msg.held = poll->skipped;
		msg.n_held = poll->skipped_nr;
	} else if (!poll->fits && poll->work > 0 && now_ns < d->resume_ns) {
		d->progress.full = true;
		return true;
	} else if (batch_is_due(d, pool, poll)) {
		msg.part_end = batch_choose(d, pool, poll);
	}
	if (msg.n_held == 0 && msg.part_end == 0)
		return false;
	if (step_commit(d, &msg, 0) == 0 && msg.n_held > 0)
		log_warn("pool " UUID_F ": some objects are not rebuilt, because they need ranks "
			 "that are down for a transaction or a corrupt value",
			 UUID_P(d->pool));
	return true;
}

/* Poll once, and commit the next phase if it is due. Returns true if the targets are waiting for
 * the next poll to start their round. */
static bool co_fn
drive_once(struct driver *d, const struct st_pool *pool)
{
	struct poll poll;

	if (d->begin_ver != pool->move.begin_ver) {
		d->begin_ver = pool->move.begin_ver;
		d->progress = d->earlier = (struct ms_progress){0};
		if (state_renews(pool))
			d->earlier = ms_rebuild_progress(d->mgmt, pool);
		d->round_ms = d->total_work = d->later_work = 0;
		d->switch_ms = SWITCH_MS;
	}
	if (d->map_ver != pool->map_version) {
		d->map_ver = pool->map_version;
		d->since_ns = xs_now_fresh_ns(d->mgmt->xs);
		d->newer.ns = 0;
		d->progress.seconds_left = 0;
		d->progress.full = false;
	}
	if (!poll_targets(d, pool, &poll) || (pool = driver_pool(d)) == NULL)
		return false;
	room_check(d, pool, &poll);
	pool = driver_pool(d);
	if (pool == NULL || pool->map_version != d->map_ver || pool->move.phase == MOVE_NONE)
		return false;
	if (poll.progress.full && state_extension_may_split(pool)) {
		poll.progress.full = false;
		poll.rc = -DER_NOSPACE;
	}
	d->progress = poll.progress;
	d->progress.seconds_left = seconds_left(d, work_expected(d, pool, &poll), poll.work_done);
	d->width = poll.width;
	if (goal_shrink(d, pool, &poll))
		return false;
	if (poll.all_ready && !poll.all_done && d->start_ver != d->map_ver) {
		d->start_ver = d->map_ver;
		d->start_clock = poll.ready_clock;
		return true;
	}
	advance(d, pool, &poll);
	return false;
}

static void co_fn
drive(void *arg)
{
	struct driver *d = arg;
	struct mgmt *mgmt = d->mgmt;
	const struct st_pool *pool;

	while ((pool = driver_pool(d)) != NULL) {
		uint64_t ms;

		if (drive_once(d, pool))
			continue;
		pool = driver_pool(d);
		ms = pool != NULL && pool->map_version == d->map_ver
			 ? (xs_now_fresh_ns(mgmt->xs) - d->since_ns) / MS_NS / 8
			 : 0;
		co_sleep_ns((ms < POLL_MIN_MS   ? POLL_MIN_MS
			     : ms > POLL_MAX_MS ? POLL_MAX_MS
						: ms) *
			    MS_NS);
	}
	list_del(&d->link);
	free(d);
	ms_leave(mgmt);
}

static void
driver_start(struct mgmt *mgmt, const struct st_pool *pool)
{
	struct driver *d = mem_new(struct driver);

	if (d == NULL)
		return; /* the next ms_rebuilds_poll() tries again */
	*d = (struct driver){
	    .mgmt = mgmt, .epoch = mgmt->epoch, .call_ms = MS_POOL_QUERY_CALL_MS, .least_fill = 1};
	d->saw_start = pool->move.kept_ver == 0;
	uuid_copy(d->pool, pool->uuid);
	list_push_back(&mgmt->drivers, &d->link);
	if (ms_spawn(mgmt, drive, d) != 0) {
		list_del(&d->link);
		free(d);
	}
}

/* --- targets that stay absent --- */

static bool
has_overdue(const struct st_pool *pool, uint64_t down_by_ms)
{
	for (uint32_t i = 0; i < pool->target_nr; i++)
		if (st_target_waited_for(&pool->targets[i]) &&
		    pool->targets[i].down_ms <= down_by_ms)
			return true;
	return false;
}

/* Begin an ordinary or an interim rebuild of the targets that were down by that time. */
static int co_fn
leave_commit(struct mgmt *mgmt, const struct st_pool *pool, struct targets_leave_args args)
{
	uuid_t uuid;
	Ms__Cmd cmd;
	int rc;

	uuid_copy(uuid, pool->uuid);
	ms_cmd_start(mgmt, &cmd, MS_CMD_TARGETS_LEAVE);
	cmd.pool = msg_uuid(uuid);
	targets_leave_args_set(&cmd, args);
	rc = ms_commit(mgmt, &cmd, NULL);
	if (rc == 0) {
		log_note("pool " UUID_F ": %s", UUID_P(uuid),
			 args.interim ? "the rebuild goes on without the targets that are away"
				      : "targets that are down are rebuilt elsewhere");
		ms_map_spread(mgmt, uuid);
	}
	return rc;
}

int co_fn
ms_targets_leave(struct mgmt *mgmt, const struct st_pool *pool, uint64_t down_by_ms)
{
	if (!has_overdue(pool, down_by_ms))
		return -DER_ALREADY;
	if (!state_may_leave(pool))
		return -DER_RF;
	return leave_commit(mgmt, pool, (struct targets_leave_args){.down_by_ms = down_by_ms});
}

bool
ms_heals_itself(const struct st_pool *pool)
{
	uint64_t flags =
	    prop_num(&pool->props, DAOS_PROP_PO_SELF_HEAL, DAOS_SELF_HEAL_AUTO_REBUILD);

	return (flags & DAOS_SELF_HEAL_AUTO_REBUILD) != 0 &&
	       (flags & DAOS_SELF_HEAL_DELAY_REBUILD) == 0;
}

bool
ms_rolling_restart(const struct mgmt *mgmt)
{
	Mgmt__AttrRep *attrs =
	    mgmt__attr_rep__unpack(NULL, mgmt->st->attrs.len, mgmt->st->attrs.data);
	bool found =
	    attrs != NULL && attr_find(attrs->attrs, attrs->n_attrs, ROLLING_RESTART_ATTR) != NULL;

	mgmt__attr_rep__free_unpacked(attrs, NULL);
	return found;
}

static uint64_t
delay_s(const struct mgmt *mgmt)
{
	uint64_t delay = mgmt->conf.rebuild_delay_s;

	return delay != 0 && delay < ROLLING_RESTART_S && ms_rolling_restart(mgmt)
		   ? ROLLING_RESTART_S
		   : delay;
}

bool
ms_rebuild_due(struct mgmt *mgmt, uint64_t since_ns)
{
	uint64_t delay_ns = delay_s(mgmt) * 1000 * MS_NS;

	/* After a restart of the whole system every rank gets the full time to come back. */
	if (since_ns < mgmt->lead_since_ns)
		since_ns = mgmt->lead_since_ns;
	return delay_ns != 0 && xs_now_fresh_ns(mgmt->xs) - since_ns >= delay_ns;
}

static bool
is_member(const void *arg, const struct st_target *t)
{
	return t->role == TGT_ROLE_IN;
}

/* Tell whether a member is down because its rank is. A member whose rebuild has failed does not
 * count, because it may stay down for long and is unrelated to later faults. */
static bool
is_down_with_rank(const void *arg, const struct st_target *t)
{
	const struct st_pool *pool = arg;

	if (t->leave != 0 && pool->move.status != 0)
		return false;
	return t->role == TGT_ROLE_IN && t->state == TGT_ST_DOWN && !st_target_failed(t);
}

/* If more than a third of the fault domains are down, the cause is mostly power or a switch. Those
 * ranks will return, so the delay is longer. */
uint64_t
ms_rebuild_delay_s(const struct mgmt *mgmt, const struct st_pool *pool)
{
	enum { MASS_FAILURE_FACTOR = 10 };
	const struct state *st = mgmt->st;
	uint32_t down_nr = state_census(st, pool, BY_DOMAIN, is_down_with_rank, pool);
	bool mass = down_nr > 1 && down_nr > state_pool_tolerated(pool) &&
		    3 * down_nr > state_census(st, pool, BY_DOMAIN, is_member, NULL);

	return delay_s(mgmt) * (mass ? MASS_FAILURE_FACTOR : 1);
}

static bool
grace_is_over(const struct st_pool *pool, uint64_t now_ms)
{
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (st_target_blocks_rebuild(t) &&
		    (t->first_down_ms != 0 ? t->first_down_ms : t->down_ms) + GRACE_MS <= now_ms)
			return true;
	return false;
}

/* Begin an ordinary or an interim rebuild if one is due. Returns whether one has begun. */
static bool co_fn
rebuild_begin(struct mgmt *mgmt, const struct st_pool *pool)
{
	uint64_t now_ms = env_real_ns(xs_env(mgmt->xs)) / MS_NS, down_by_ms = 0;
	bool due = ms_rebuild_due(mgmt, 0);

	if (mgmt->conf.rebuild_delay_s != 0 && ms_heals_itself(pool))
		down_by_ms = due ? now_ms - ms_rebuild_delay_s(mgmt, pool) * 1000 : 1;
	if (due && down_by_ms != 0 && has_overdue(pool, down_by_ms) && state_may_leave(pool))
		return ms_targets_leave(mgmt, pool, down_by_ms) == 0;
	/* Ranks that have failed together are rebuilt together, which decodes each stripe once. */
	if (down_by_ms > 1 && !has_overdue(pool, down_by_ms) &&
	    has_overdue(pool, down_by_ms + TOGETHER_MS))
		return false;
	return (grace_is_over(pool, now_ms) || pool->move.status != 0) &&
	       state_interim_due(pool, down_by_ms) &&
	       leave_commit(
		   mgmt, pool,
		   (struct targets_leave_args){.down_by_ms = down_by_ms, .interim = true}) == 0;
}

/* --- slow resyncs --- */

/* Let a rank whose resync is slow serve the groups in which it has missed nothing. Returns whether
 * the map has changed. */
static bool co_fn
serve_early(struct mgmt *mgmt, const struct st_pool *pool, uint32_t rank)
{
	uuid_t uuid;
	Ms__Cmd cmd;

	uuid_copy(uuid, pool->uuid);
	ms_cmd_start(mgmt, &cmd, MS_CMD_CAUGHT_UP);
	cmd.pool = msg_uuid(uuid);
	cmd.rank = rank;
	cmd.incarnation = state_rank(mgmt->st, rank)->incarnation;
	caught_up_args_set(&cmd, (struct caught_up_args){.report = RESYNC_SLOW});
	if (ms_commit(mgmt, &cmd, NULL) != 0)
		return false;
	log_note("pool " UUID_F ": rank %u serves the objects of which it has missed nothing",
		 UUID_P(uuid), rank);
	ms_map_spread(mgmt, uuid);
	return true;
}

/* Return a rank that has been resyncing for GRACE_MS and could serve some groups already, or
 * MGMT_RANK_NONE. */
static uint32_t
slow_rank(struct mgmt *mgmt, const struct st_pool *pool)
{
	uint32_t last = MGMT_RANK_NONE;

	for (const struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++) {
		const struct beat *b;

		if (t->state != TGT_ST_UP || t->rank == last)
			continue;
		last = t->rank;
		b = ms_beat(mgmt, last, false);
		if (b != NULL &&
		    b->stability.heard_ns >= b->stability.since_ns + GRACE_MS * MS_NS &&
		    state_rank_may_serve_early(mgmt->st, pool, last))
			return last;
	}
	return MGMT_RANK_NONE;
}

void co_fn
ms_rebuilds_poll(struct mgmt *mgmt)
{
	/* The array may change under a commit: a pool that is passed over gets its turn next time.
	 */
	for (uint32_t i = 0; mgmt->leading && i < mgmt->st->pools.nr; i++) {
		const struct st_pool *pool = mgmt->st->pools.v[i];
		uint32_t slow;

		if (pool->state != POOL_ST_READY)
			continue;
		if (needs_driver(mgmt, pool) && driver_find(mgmt, pool->uuid) == NULL)
			driver_start(mgmt, pool);
		slow = slow_rank(mgmt, pool);
		if (slow != MGMT_RANK_NONE ? serve_early(mgmt, pool, slow)
					   : rebuild_begin(mgmt, pool))
			i = UINT32_MAX; /* from the beginning, to start its driver */
	}
}
