/*
 * Ranks that are gone, as the leader sees them.
 *
 * A rank may be put DOWN only when it cannot answer a client any more: its lease has run out, which
 * is MS_GONE_MS after it was last heard of, or it is known to have ended (handover.c). From the
 * moment it is decided until the command was applied or failed, the rank's heartbeats and joins are
 * sent away: an answer would extend its lease without telling it of the map that is about to be
 * made.
 *
 * A new leader does not know when it heard of a rank last: it waits as if that had been the moment
 * it began to lead, and says with the command that the epoch from which the rank lacks changes is
 * an estimate, which the rank corrects when it comes back.
 */
#define LOG_FACILITY "mgmt"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/invariant.h"
#include "base/log.h"
#include "base/mem.h"
#include "proto/opcodes.h"
#include "runtime/system_clock.h"
#include "server/mgmt/leader/cost.h"
#include "server/mgmt/leader/reach.h"

enum { PUSH_MS = 2000 };

void
ms_heard(struct mgmt *mgmt, struct beat *b)
{
	b->heard_ns = xs_now_fresh_ns(mgmt->xs);
	b->seen_ns = b->heard_ns;
	b->responds = true;
	b->seen_hlc = hlc_from_ns(env_unstepped_ns(xs_env(mgmt->xs), MS_LACKS_MS));
}

/* --- new maps -------------------------------------------------------------------------------- */

struct spread {
	struct mgmt *mgmt;
	uuid_t pool;
};

/* Nobody depends on it: who is not reached learns of it with the next heartbeat. */
static void co_fn
spread_run(void *arg)
{
	struct spread *s = arg;
	struct mgmt *mgmt = s->mgmt;
	const struct st_pool *pool = state_pool(mgmt->st, s->pool);
	Eng__MapPushReq msg = ENG__MAP_PUSH_REQ__INIT;
	struct arena arena = {0};
	struct ms_answer *answers = NULL;
	uint32_t nr = 0;
	uint32_t i;

	if (pool != NULL && pool->state == POOL_ST_READY && mgmt->leading) {
		answers = mem_calloc(pool->rank_nr + 1, sizeof(*answers));
		for (i = 0; answers != NULL && i < pool->rank_nr; i++) {
			const struct st_rank *rank = state_rank(mgmt->st, pool->ranks[i]);
			struct beat *b = ms_beat(mgmt, pool->ranks[i], false);

			if (rank != NULL && ms_rank_alive(mgmt, rank) && b != NULL &&
			    b->died_ns == 0) {
				answers[nr++].rank = rank->rank;
				b->responds = false;
			}
		}
	}
	if (answers != NULL && ms_map_push_msg(mgmt, &arena, pool, &msg) == 0)
		ms_fanout(mgmt, OPC_ENG_MAP_PUSH, &msg.base, NULL, answers, nr, PUSH_MS);
	if (answers != NULL)
		ms_answers_free(answers, nr);
	arena_fini(&arena);
	free(s);
	ms_leave(mgmt);
}

void
ms_map_spread(struct mgmt *mgmt, const uuid_t pool)
{
	struct spread *s = mem_new(struct spread);

	if (s == NULL)
		return;
	s->mgmt = mgmt;
	uuid_copy(s->pool, pool);
	if (ms_spawn(mgmt, spread_run, s) != 0)
		free(s);
	co_waitq_wake_all(&mgmt->watch_wq); /* a rebuild may begin, or go on */
}

void
ms_maps_spread(struct mgmt *mgmt, uint32_t rank)
{
	uvec_for_each (pool, const struct st_pool, &mgmt->st->pools)
		if (u32s_has(pool->ranks, pool->rank_nr, rank))
			ms_map_spread(mgmt, pool->uuid);
}

/* --- who is gone ----------------------------------------------------------------------------- */

/*
 * Before anybody is judged by when he was heard of. The leader looks at least every
 * MS_LOOK_AFTER_MS; when it did not, it stood still itself (a machine that was suspended, a process
 * that was stopped, mostly with all others), and in that time nobody was silent.
 */
void
ms_look_again(struct mgmt *mgmt)
{
	uint64_t now = xs_now_fresh_ns(mgmt->xs);
	uint64_t still = now - mgmt->looked_ns;

	mgmt->looked_ns = now;
	if (still < MS_STILL_MS * 1000000ull)
		return;
	for (uint32_t i = 0; i < mgmt->beat_nr; i++) {
		struct beat *b = &mgmt->beats[i];

		if (b->heard_ns != 0)
			b->heard_ns = b->heard_ns + still < now ? b->heard_ns + still : now;
		b->stability.heard_ns = 0;
	}
}

/* When the rank may be put DOWN; monotonic. */
static uint64_t
gone_at(const struct beat *b)
{
	uint64_t silent = b->heard_ns + MS_GONE_MS * 1000000ull;

	if (b->yielded)
		return 0;
	return b->died_ns != 0 && b->died_ns < silent ? b->died_ns : silent;
}

bool
ms_rank_gone(struct mgmt *mgmt, uint32_t rank)
{
	const struct beat *b = ms_beat(mgmt, rank, false);

	if (b == NULL || b->heard_ns == 0)
		return state_rank_is_removed(mgmt->st, rank);
	return gone_at(b) <= xs_now_fresh_ns(mgmt->xs);
}

bool
mgmt_misses_rank(struct mgmt *mgmt)
{
	uint32_t there_nr = 0;

	if (mgmt == NULL || !mgmt->leading)
		return false;
	for (const struct beat *b = mgmt->beats; b < mgmt->beats + mgmt->beat_nr; b++)
		there_nr += b->seen_ns != 0 && b->died_ns == 0 &&
			    xs_now_fresh_ns(mgmt->xs) - b->seen_ns < 2ull * HEARTBEAT_MS * 1000000;
	return there_nr < mgmt->st->rank_nr;
}

static const char *
cause_of(const struct beat *b)
{
	if (b->died_ns == 0)
		return b->barred ? "other ranks cannot work with it" : "its lease has expired";
	return b->left ? "it was stopped" : "its process has ended";
}

void
ms_lack_describe(struct mgmt *mgmt, const struct beat *b, Ms__Cmd *cmd)
{
	uint64_t back = (uint64_t)MS_LACKS_MS * 1000000 * HLC_UNITS_PER_NS;
	uint64_t since;

	if (b->seen_ns != 0) {
		since = b->seen_hlc;
	} else {
		uint64_t led = xs_now_fresh_ns(mgmt->xs) - mgmt->lead_since_ns;

		since = hlc_from_ns(
		    env_unstepped_ns(xs_env(mgmt->xs), led / 1000000 + MS_LACKS_MS) - led);
	}
	rank_absence_args_set(
	    cmd, (struct rank_absence_args){.lacks_from = since > back ? since - back : 1,
					    .unsure = b->seen_ns == 0});
}

static int co_fn
put_down(struct mgmt *mgmt, uint32_t rank)
{
	const struct st_rank *r = state_rank(mgmt->st, rank);
	struct beat *b = ms_beat(mgmt, rank, false);
	uint64_t changed = 0;
	const char *cause = cause_of(b);
	Ms__Cmd cmd;
	int rc;

	/* The rank can no longer serve under a lease of this leader or of an earlier one. */
	INVARIANT(b->died_ns != 0 || b->yielded ||
		  xs_now_fresh_ns(mgmt->xs) - MAX(b->served_ns, mgmt->lead_since_ns) >
		      LEASE_MS * 1000000ull);
	ms_cmd_start(mgmt, &cmd, MS_CMD_RANK_DOWN);
	cmd.rank = rank;
	cmd.incarnation = r->incarnation;
	ms_lack_describe(mgmt, b, &cmd);
	cmd.handed_over = b->died_ns != 0 && b->left;
	b->going = true;
	rc = ms_commit_number(mgmt, &cmd, &changed);
	b = ms_beat(mgmt, rank, false);
	if (b != NULL)
		b->going = false;
	if (rc != 0)
		return rc;
	mgmt->dead_rank_nr += !cmd.handed_over;
	log_note("rank %u is down in %lu pool%s: %s", rank, (unsigned long)changed,
		 changed == 1 ? "" : "s", cause);
	if (changed != 0)
		ms_maps_spread(mgmt, rank);
	return 0;
}

/* Put one rank down that is to be; *ret_next: when to look again. */
static int co_fn
look(struct mgmt *mgmt, uint64_t *ret_next)
{
	uint64_t now = xs_now_fresh_ns(mgmt->xs);
	uint32_t i;

	ms_look_again(mgmt);
	*ret_next = now + MS_LOOK_AFTER_MS * 1000000ull;
	for (i = 0; i < mgmt->st->rank_nr; i++) {
		uint32_t rank = mgmt->st->ranks[i]->rank;
		const struct beat *b = ms_beat(mgmt, rank, false);
		uint64_t at;

		if (b == NULL || b->heard_ns == 0)
			continue;
		at = gone_at(b);
		if (at > now) {
			if (at < *ret_next)
				*ret_next = at;
			continue;
		}
		if (state_rank_may_go(mgmt->st, rank)) {
			int rc = put_down(mgmt, rank);

			return rc != 0 ? rc : 1;
		}
	}
	if (ms_reach_poll(mgmt) && *ret_next > now + HEARTBEAT_MS * 1000000ull)
		*ret_next = now + HEARTBEAT_MS * 1000000ull;
	ms_rebuilds_poll(mgmt);
	return 0;
}

void co_fn
ms_watch(void *arg)
{
	struct mgmt *mgmt = arg;

	while (!mgmt->stopping) {
		uint64_t next = 0;
		int rc = 0;

		if (mgmt->leading && mgmt->opened && mgmt->st->inited &&
		    mgmt->watch_epoch == mgmt->epoch)
			rc = look(mgmt, &next);
		if (rc == 0 && !mgmt->stopping)
			co_waitq_wait(&mgmt->watch_wq, next);
		else if (rc < 0 && !mgmt->stopping)
			co_waitq_wait(&mgmt->watch_wq,
				      xs_now_fresh_ns(mgmt->xs) + HEARTBEAT_MS * 1000000ull);
	}
	ms_leave(mgmt);
}

/* --- requests -------------------------------------------------------------------------------- */

/* Nothing was decided without the target's word while it counted as working. */
static int co_fn
target_failed(struct mgmt *mgmt, const Mgmt__TargetAnewReq *msg, uint64_t *ret_version)
{
	struct target_failed_args args = {.index = msg->index};
	const struct st_pool *pool = state_pool(mgmt->st, msg->pool.data);
	const struct st_target *t = pool != NULL ? state_target(pool, msg->rank, msg->index) : NULL;
	Ms__Cmd cmd;
	int rc;

	if (t == NULL)
		return -DER_NONEXIST;
	if (!st_target_blank(t) && !state_target_may_fail(mgmt->st, pool, t))
		return -DER_BUSY;
	ms_cmd_start(mgmt, &cmd, MS_CMD_TARGET_FAILED);
	cmd.rank = msg->rank;
	cmd.incarnation = msg->incarnation;
	cmd.pool = msg->pool;
	args.lacks_from =
	    hlc_from_ns(env_unstepped_ns(xs_env(mgmt->xs), MS_LACKS_MS) - MS_LACKS_MS * 1000000ull);
	target_failed_args_set(&cmd, args);
	rc = ms_commit_number(mgmt, &cmd, ret_version);
	if (rc == -DER_BUSY) {
		log_warn("rank %u, target %u: its part of pool " UUID_F " cannot be opened",
			 msg->rank, msg->index, UUID_P(msg->pool.data));
		ms_map_spread(mgmt, msg->pool.data);
	}
	return rc;
}

/* A damaged target gives up what it can still read only if the others are known to have it. */
static int
anew_check(struct mgmt *mgmt, const Mgmt__TargetAnewReq *msg)
{
	const struct st_pool *pool = state_pool(mgmt->st, msg->pool.data);
	struct target_set set = {
	    .ranks = &msg->rank, .rank_nr = 1, .indexes = &msg->index, .index_nr = 1};
	struct ms_cost cost = {0};
	int rc = pool != NULL ? state_target_may_anew(mgmt->st, pool, msg->rank, msg->index)
			      : -DER_NONEXIST;

	if (rc == 0)
		ms_cost_add(mgmt, pool, &set, &cost);
	return cost.flags != 0 ? -DER_BUSY : rc;
}

int co_fn
svc_target_anew(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__TargetAnewReq *msg = req->msg;
	Mgmt__TargetAnewRep *rep = ms_new(req, Mgmt__TargetAnewRep, mgmt__target_anew_rep__init);
	uint64_t version = 0;
	uuid_t pool;
	Ms__Cmd cmd;
	int rc;

	if (rep == NULL)
		return -DER_NOMEM;
	if (msg->pool.len != sizeof(uuid_t))
		return -DER_INVAL;
	memcpy(pool, msg->pool.data, sizeof(uuid_t));
	req->reply = &rep->base;
	rc = msg->failed ? 0 : anew_check(mgmt, msg);
	if (rc != 0 || msg->only_ask)
		return rc;
	ms_cmd_start(mgmt, &cmd, MS_CMD_TARGET_ANEW);
	cmd.rank = msg->rank;
	cmd.incarnation = msg->incarnation;
	cmd.pool = msg->pool;
	target_anew_args_set(&cmd, (struct target_anew_args){.index = msg->index});
	rc = msg->failed ? target_failed(mgmt, msg, &version)
			 : ms_commit_number(mgmt, &cmd, &version);
	if (rc != 0)
		return rc;
	log_note("rank %u, target %u: its part of a pool is lost, and is rebuilt", msg->rank,
		 msg->index);
	ms_map_spread(mgmt, pool);
	rep->map_version = (uint32_t)version;
	return 0;
}

int co_fn
svc_caught_up(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__CaughtUpReq *msg = req->msg;
	uuid_t pool;
	Ms__Cmd cmd;
	int rc;

	if (msg->pool.len != sizeof(uuid_t))
		return -DER_INVAL;
	memcpy(pool, msg->pool.data, sizeof(uuid_t));
	ms_cmd_start(mgmt, &cmd, MS_CMD_CAUGHT_UP);
	cmd.rank = msg->rank;
	cmd.incarnation = msg->incarnation;
	cmd.pool = msg->pool;
	caught_up_args_set(
	    &cmd, (struct caught_up_args){.up_ver = msg->up_ver,
					  .report = msg->blocked ? RESYNC_BLOCKED : RESYNC_DONE});
	rc = ms_commit(mgmt, &cmd, NULL);
	if (rc == 0) {
		log_note("rank %u %s", msg->rank,
			 msg->blocked ? "cannot resync before a transaction is decided"
				      : "has finished its resync");
		ms_map_spread(mgmt, pool);
	}
	return rc;
}
