/*
 * Serves an administrator's requests about the targets of a pool: exclude, drain, reintegrate,
 * extend, replace, release, accepting a loss, and starting or stopping a rebuild.
 *
 * The leader first checks that the ranks run, that the data will fit, and that nothing is lost
 * without --force. It then commits one command (apply/apply_rebuild.c) and sends the new map. A
 * refusal is a normal reply, whose `reason` has a line for the administrator.
 */
#define LOG_FACILITY "mgmt"

#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/bounds.h"
#include "base/bytes.h"
#include "base/time_units.h"
#include "proto/feature.h"
#include "proto/msg.h"
#include "server/mgmt/apply/apply.h"
#include "server/mgmt/leader/cost.h"
#include "server/mgmt/leader/forecast.h"
#include "server/mgmt/requests/default_redundancy.h"
#include "server/mgmt/requests/drain_classes.h"
#include "server/mgmt/requests/requests.h"
#include "server/mgmt/state/pools/state_exclusion.h"
#include "server/mgmt/state/pools/state_groups.h"
#include "server/mgmt/state/pools/pool_size.h"

enum {
	MISFIT_BYTES = 400,
	REASON_BYTES = COST_TEXT_LEN + MISFIT_BYTES,
	QUIET_MS = 3 * HEARTBEAT_MS, /* a rank that has been silent for so long may be gone */
	QUIET_PAUSE_MS = 100,
};

struct change {
	struct mgmt *mgmt;
	struct ms_req *req;
	const Mgmt__PoolTargetsReq *msg;
	uuid_t uuid;
	struct target_set set;
	char *reason;
	uint32_t failed_rank; /* the rank whose drive causes the refusal, or MGMT_RANK_NONE */
};

static int __attribute__((format(printf, 3, 4)))
refuse(struct change *c, int rc, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(c->reason, REASON_BYTES, fmt, ap);
	va_end(ap);
	return rc;
}

static const struct st_pool *
change_pool(const struct change *c)
{
	const struct st_pool *pool = state_pool(c->mgmt->st, c->uuid);

	return pool != NULL && pool->state == POOL_ST_READY ? pool : NULL;
}

/* --- checks --- */

static int
check_members(struct change *c, const struct st_pool *pool)
{
	for (uint32_t i = 0; i < c->set.rank_nr; i++) {
		uint32_t rank = c->set.ranks[i];

		if (state_rank_is_removed(c->mgmt->st, rank))
			return refuse(c, -DER_NONEXIST, "rank %u was removed from the system",
				      rank);
		if (!u32s_has(pool->ranks, pool->rank_nr, rank))
			return refuse(c, -DER_NONEXIST, "rank %u has no targets in this pool",
				      rank);
		for (uint32_t k = 0; k < c->set.index_nr; k++)
			if (state_target(pool, rank, c->set.indexes[k]) == NULL)
				return refuse(c, -DER_NONEXIST, "rank %u has no target %u", rank,
					      c->set.indexes[k]);
	}
	return 0;
}

/* Tell whether the targets enter the layout without waiting for the ranks that are down. */
static bool
enters_despite_down(const struct change *c, const struct st_pool *pool)
{
	if (c->msg->op == TARGETS_REINTEGRATE)
		return state_rebuild_may_rejoin(pool);
	return c->msg->op == TARGETS_EXTEND;
}

static int
refuse_down(struct change *c, const struct st_target *t)
{
	const struct st_rank *rank = state_rank(c->mgmt->st, t->rank);
	const char *name = c->msg->pool;

	if (!st_target_broken(t) || !ms_rank_alive(c->mgmt, rank))
		return refuse(
		    c, -DER_UNREACH,
		    "rank %u is down; start it, replace its storage with 'dmg storage format "
		    "--replace', or give it up with 'dmg pool exclude'",
		    t->rank);
	c->failed_rank = t->rank;
	if (map_role_keeps(t->role))
		return refuse(
		    c, -DER_UNREACH,
		    "target %u of rank %u has failed, and may have the only copy of some data; "
		    "bring its drive back, or give that data up with 'dmg pool exclude %s "
		    "--ranks=%u --target-idx=%u --force'",
		    t->index, t->rank, name, t->rank, t->index);
	if (t->role == TGT_ROLE_IN && c->msg->op == TARGETS_DRAIN)
		return refuse(c, -DER_UNREACH,
			      "target %u of rank %u has failed, and is not rebuilt yet; run "
			      "'dmg pool rebuild start %s --wait' first",
			      t->index, t->rank, name);
	return refuse(c, -DER_UNREACH, "target %u of rank %u has failed", t->index, t->rank);
}

/* Would a reintegration bring any target of the set back now? */
static bool
any_returns(const struct change *c, const struct st_pool *pool)
{
	for (const struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++)
		if (target_set_has(&c->set, t) && !st_target_broken(t) &&
		    (t->role != TGT_ROLE_IN || st_target_wanted_out(t)))
			return true;
	return false;
}

/* Tell whether the request cannot go on while this target of the set is down. A drain does not need
 * a target that has left. A reintegration skips a failed drive if other targets return, and brings
 * that drive in when it works again. */
static bool
is_needed(const struct change *c, const struct st_target *t, bool others_return)
{
	if (!target_set_has(&c->set, t) || map_role_has_shards(t->role))
		return target_set_has(&c->set, t);
	if (c->msg->op == TARGETS_DRAIN || t->storage == TGT_STORAGE_RELEASED)
		return false;
	return !st_target_broken(t) || !others_return ||
	       !ms_rank_alive(c->mgmt, state_rank(c->mgmt->st, t->rank));
}

/* Refuse if a target is down that the rebuild would need. That can be any target with shards. */
static int
check_running(struct change *c, const struct st_pool *pool)
{
	bool others_return = any_returns(c, pool), anyway = enters_despite_down(c, pool);

	for (uint32_t i = 0; i < pool->target_nr; i++) {
		const struct st_target *t = &pool->targets[i];
		bool stuck =
		    !anyway && t->exclusion != EXCLUSION_PENDING &&
		    (map_role_keeps(t->role) || (t->role == TGT_ROLE_IN && pool->move.status != 0));

		if (t->state == TGT_ST_DOWN && (stuck || is_needed(c, t, others_return)))
			return refuse_down(c, t);
	}
	return 0;
}

static int
check_new_ranks(struct change *c, const struct st_pool *pool)
{
	const struct state *st = c->mgmt->st;

	for (uint32_t i = 0; i < c->set.rank_nr; i++) {
		const struct st_rank *rank = state_rank(st, c->set.ranks[i]);
		const struct st_target *t = state_target(pool, c->set.ranks[i], 0);

		if (rank == NULL || !ms_rank_alive(c->mgmt, rank))
			return refuse(c, -DER_UNREACH,
				      "rank %u is not a running member of the system",
				      c->set.ranks[i]);
		if (t != NULL && t->role != TGT_ROLE_NEW && t->storage != TGT_STORAGE_RELEASED)
			return refuse(c, -DER_ALREADY, "rank %u is in this pool already",
				      rank->rank);
	}
	return 0;
}

/* Refuse unless the rank can create its storage for the pool. */
static int
check_storage(struct change *c, const struct st_pool *pool, const struct st_rank *rank)
{
	struct tiers room = state_rank_room(c->mgmt->st, rank, pool);
	struct tiers share = tiers_times(pool->size, rank->target_nr);
	char needs[BYTES_STR_LEN], has[BYTES_STR_LEN];
	bool scm = room.scm < share.scm;

	if (!ms_rank_alive(c->mgmt, rank))
		return refuse(c, -DER_UNREACH, "rank %u is down; start it", rank->rank);
	if (ms_device_failed(c->mgmt, rank->rank)) {
		c->failed_rank = rank->rank;
		return refuse(
		    c, -DER_UNREACH,
		    "rank %u cannot enter a pool while one of its drives is out of service",
		    rank->rank);
	}
	if (!scm && room.nvme >= share.nvme)
		return 0;
	return refuse(c, -DER_NOSPACE, "the pool needs %s of the %s tier, rank %u has %s free",
		      bytes_fmt_dec(scm ? share.scm : share.nvme, needs), scm ? "SCM" : "NVMe",
		      rank->rank, bytes_fmt_dec(scm ? room.scm : room.nvme, has));
}

static int
check_storages(struct change *c, const struct st_pool *pool)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < c->set.rank_nr; i++)
		if (c->msg->op == TARGETS_EXTEND || state_rank_released(pool, c->set.ranks[i]))
			rc = check_storage(c, pool, state_rank(c->mgmt->st, c->set.ranks[i]));
	return rc;
}

static int
check_release(struct change *c, const struct st_pool *pool)
{
	if (c->set.index_nr != 0)
		return refuse(c, -DER_INVAL, "only a whole rank can give its space back");
	for (uint32_t i = 0; i < c->set.rank_nr; i++)
		if (!state_rank_may_release(pool, c->set.ranks[i]))
			return refuse(c, -DER_BUSY,
				      "rank %u holds data of this pool; run 'dmg pool drain %s "
				      "--ranks=%u --wait' first",
				      c->set.ranks[i], c->msg->pool, c->set.ranks[i]);
	return 0;
}

/* Will the target have shards after this change and the pending extensions and reintegrations? */
static bool
will_have_shards(const struct change *c, const struct st_target *t)
{
	return (t->role == TGT_ROLE_IN || t->role == TGT_ROLE_NEW || st_target_works(t)) &&
	       !st_target_wanted_out(t) && t->leave == 0 && !target_set_has(&c->set, t) &&
	       t->gap == 0;
}

/* Will the target keep shards after this change? */
static bool
stays(const void *change, const struct st_target *t)
{
	return t->role == TGT_ROLE_IN && will_have_shards(change, t);
}

static int
check_ranks_left(struct change *c, const struct st_pool *pool)
{
	uint32_t left = state_census(c->mgmt->st, pool, BY_RANK, stays, c), rd_fac = 0;

	for (uint32_t i = 0; i < pool->conts.nr; i++)
		rd_fac = MAX(rd_fac, state_protection(pool->conts.v[i]).rd_fac);
	if (left == 0)
		return refuse(c, -DER_DOMAIN, "no rank would be left in the pool");
	if (left <= rd_fac && !c->msg->force)
		return refuse(
		    c, -DER_DOMAIN,
		    "rd_fac %u needs %u ranks, and pool %s would keep %u; extend it first", rd_fac,
		    rd_fac + 1, pool->label, left);
	return 0;
}

/* Refuse if the data of one tier does not fit on the targets that stay or enter. Those that do not
 * answer are assumed to hold as much as the others. */
static int
check_tier(struct change *c, const struct st_pool *pool, const Mgmt__TierSpace *tier, uint64_t size,
	   const char *name)
{
	char used_text[BYTES_STR_LEN], room_text[BYTES_STR_LEN];
	uint64_t before = 0, after = 0, used;

	if (tier == NULL || tier->total == 0)
		return 0;
	for (uint32_t i = 0; i < pool->target_nr; i++) {
		before += pool->targets[i].role == TGT_ROLE_IN ? size : 0;
		after += will_have_shards(c, &pool->targets[i]) ? size : 0;
	}
	used = (uint64_t)(tier_fill(tier->total, tier->free) * (double)before);
	if (used <= after)
		return 0;
	return refuse(
	    c, -DER_NOSPACE,
	    "the pool holds %s in its %s tier, and the targets that stay have room for %s",
	    bytes_fmt_dec(used, used_text), name, bytes_fmt_dec(after, room_text));
}

static int co_fn
check_room(struct change *c)
{
	Mgmt__PoolQueryRep space = MGMT__POOL_QUERY_REP__INIT;
	const struct st_pool *pool;
	int rc = c->msg->force ? 0 : ms_pool_space(c->mgmt, c->req, c->uuid, &space);

	pool = change_pool(c);
	if (rc != 0 || pool == NULL)
		return rc != 0 ? rc : -DER_NONEXIST;
	rc = check_ranks_left(c, pool);
	if (rc == 0 && !c->msg->force)
		rc = check_tier(c, pool, space.scm, pool->size.scm, "SCM");
	if (rc == 0 && !c->msg->force)
		rc = check_tier(c, pool, space.nvme, pool->size.nvme, "NVMe");
	return rc;
}

/* Return the used share of the tier's fullest target. */
static double
fullest_of(const Mgmt__TierSpace *tier)
{
	uint64_t nr = tier->mean > 0 ? tier->free / tier->mean : 0;

	return tier_fill(tier->total, tier->min * nr + tier->reserve);
}

/* Return the first step that would lack room, as the end of a sentence about the pool, or "". */
static const char *
room_warning(const struct st_pool *pool, const struct forecast *ahead, double fill, bool drains)
{
	const double after = fill * ahead->pending_growth;

	if (!forecast_has_room(pool, fill, ahead->pending_growth, drains))
		return "may run out of space on its fullest target";
	if (!forecast_has_room(pool, after, ahead->renewal_growth, false))
		return "may run out of space on its fullest target once the servers that have left "
		       "are removed";
	if (!forecast_has_room(pool, after, ahead->growth[LOSS_SERVER], false))
		return "will have too little free space to rebuild a server";
	return "";
}

/* Cancel a drain or an extension after which the pool would not survive a rack's loss, or have room
 * for a rebuild. The caller shows the reason as a warning, and may then ask again. */
static int co_fn
check_promises(struct change *c)
{
	Mgmt__PoolQueryRep space = MGMT__POOL_QUERY_REP__INIT;
	struct forecast ahead;
	struct st_pool after;
	const char *room;
	int rc = ms_pool_space(c->mgmt, c->req, c->uuid, &space);

	if (rc != 0 || change_pool(c) == NULL)
		return 0;
	after = ap_pool_suppose(c->mgmt->st, change_pool(c), &c->set, c->msg->op == TARGETS_DRAIN);
	rc = forecast_get(c->mgmt, &after, true, &ahead);
	state_pool_map_fini(&after);
	if (rc != 0 || change_pool(c) == NULL)
		return 0;
	room =
	    room_warning(change_pool(c), &ahead, MAX(fullest_of(space.scm), fullest_of(space.nvme)),
			 c->msg->op == TARGETS_DRAIN);
	if (!ahead.needs_every_rack && room[0] == '\0')
		return 0;
	return refuse(c, -DER_OP_CANCELED, "%s%s%s",
		      ahead.needs_every_rack ? "will not survive the loss of every rack" : "",
		      ahead.needs_every_rack && room[0] != '\0' ? ", and " : "", room);
}

static bool
stays_or_enters(const void *change, const struct st_target *t)
{
	return will_have_shards(change, t);
}

/* Refuse a drain that would fail for a class. A dry run gets the same text as a warning. */
static int co_fn
check_classes(struct change *c)
{
	char text[MISFIT_BYTES];

	if (c->msg->force ||
	    !drain_meets_class(c->mgmt, change_pool(c), stays_or_enters, c, text, sizeof(text)))
		return 0;
	return c->msg->n_supposed_ranks > 0
		   ? refuse(c, -DER_OP_CANCELED, "will fail to drain, because %s", text)
		   : refuse(c, -DER_DOMAIN, "%s", text);
}

static int
check_acceptance(struct change *c, const struct st_pool *pool)
{
	if ((c->mgmt->st->features & FEAT_LEVEL_11) == 0)
		return refuse(c, -DER_NOTSUPPORTED,
			      "this needs 'dmg system upgrade'; until then, set an UNCLEAN "
			      "container to status:HEALTHY");
	if (!state_exclusions_pend(pool))
		return refuse(c, -DER_ALREADY,
			      "pool %s has no forced exclusion that could be taken back; the owner "
			      "of an UNCLEAN container sets it to status:HEALTHY",
			      pool->label);
	return 0;
}

static int co_fn
check(struct change *c, const struct st_pool *pool)
{
	uint32_t op = c->msg->op;
	int rc;

	if (op == TARGETS_REBUILD_START || op == TARGETS_REBUILD_STOP)
		return 0;
	if (op == TARGETS_ACCEPT_LOSS)
		return check_acceptance(c, pool);
	if (c->set.rank_nr == 0)
		return refuse(c, -DER_INVAL, "no ranks are named");
	if (op == TARGETS_REPLACE)
		return 0;
	rc = op == TARGETS_EXTEND ? check_new_ranks(c, pool) : check_members(c, pool);
	if (rc == 0 && op == TARGETS_RELEASE)
		return check_release(c, pool);
	if (rc == 0 && (op == TARGETS_EXTEND || op == TARGETS_REINTEGRATE))
		rc = check_storages(c, pool);
	if (rc == 0 && op != TARGETS_EXCLUDE)
		rc = check_running(c, pool);
	if (rc == 0 && (op == TARGETS_EXCLUDE || op == TARGETS_DRAIN))
		rc = check_room(c);
	if (rc == 0 && c->msg->stops_at_warning && op == TARGETS_DRAIN)
		rc = check_classes(c);
	if (rc == 0 && c->msg->stops_at_warning && (op == TARGETS_DRAIN || op == TARGETS_EXTEND))
		rc = check_promises(c);
	return rc;
}

/* --- committing --- */

/* Tell whether one of these ranks has been silent since that time, but may still have its lease. */
static bool
any_in_doubt(struct change *c, const uint32_t *ranks, uint32_t nr, uint64_t since_ns)
{
	for (uint32_t i = 0; i < nr; i++) {
		const struct beat *b = ms_beat(c->mgmt, ranks[i], false);
		const struct st_rank *rank = state_rank(c->mgmt->st, ranks[i]);

		if (b != NULL && rank != NULL && !ms_rank_gone(c->mgmt, rank->rank) &&
		    (rank->state != SYS_ST_JOINED || b->died_ns != 0 || b->seen_ns == 0 ||
		     b->heard_ns < since_ns))
			return true;
	}
	return false;
}

static void
set_going(struct mgmt *mgmt, const Ms__Cmd *cmd, bool going)
{
	for (size_t i = 0; i < cmd->n_ranks; i++) {
		struct beat *b = ms_beat(mgmt, cmd->ranks[i], false);

		if (b != NULL)
			b->going = going;
	}
}

/* List in cmd->ranks the ranks of the set that have no lease. Wait first for silent ones whose
 * lease may still run. As in leader/watch.c, the listed ranks get none until the command is
 * applied. A rank that has just died would otherwise be drained, which waits for its return, so
 * only a heartbeat that was sent after the request counts. */
static int co_fn
find_gone(struct change *c, Ms__Cmd *cmd)
{
	const uint64_t since_ns = xs_now_fresh_ns(c->mgmt->xs) + QUIET_PAUSE_MS * MS_NS;

	for (uint32_t ms = 0;
	     ms < MS_SILENT_MS && any_in_doubt(c, c->set.ranks, c->set.rank_nr, since_ns);
	     ms += QUIET_PAUSE_MS)
		co_sleep_ns(QUIET_PAUSE_MS * MS_NS);
	cmd->ranks = arena_alloc(&c->req->arena, c->set.rank_nr * sizeof(*cmd->ranks));
	if (cmd->ranks == NULL)
		return -DER_NOMEM;
	ms_look_again(c->mgmt);
	for (uint32_t i = 0; i < c->set.rank_nr; i++)
		if (ms_rank_gone(c->mgmt, c->set.ranks[i]))
			cmd->ranks[cmd->n_ranks++] = c->set.ranks[i];
	return 0;
}

/* Refuse to give up the storage of the set, if that has one of these costs (enum loss_cost). */
static int
check_cost(struct change *c, const struct target_set *set, uint32_t refused, const char *remedy)
{
	const struct st_pool *pool = change_pool(c);
	char text[COST_TEXT_LEN];
	struct ms_cost cost = {0};

	if (pool == NULL || c->msg->force || state_result_known(c->mgmt->st, c->msg->id))
		return 0;
	ms_cost_add(c->mgmt, pool, set, &cost);
	if ((cost.flags & refused) == 0)
		return 0;
	return refuse(c, -DER_RF, "%s; %s, or give that data up with --force",
		      ms_cost_text(&cost, text), remedy);
}

static bool
is_unresponsive(const void *arg, const struct st_target *t)
{
	const Ms__Cmd *cmd = arg;

	if (t->state != TGT_ST_DOWN && u32s_has(cmd->ranks, (uint32_t)cmd->n_ranks, t->rank))
		return true;
	return st_target_unresponsive(t);
}

/* Refuse an exclusion that loses data. Only the unresponsive targets count, because the others are
 * drained. */
static int
check_exclusion(struct change *c, const Ms__Cmd *cmd)
{
	struct target_set dead = c->set;

	dead.only = is_unresponsive;
	dead.arg = cmd;
	return check_cost(c, &dead, UINT32_MAX, "bring the ranks back");
}

static bool
is_failed_with_data(const void *arg, const struct st_target *t)
{
	return t->storage == TGT_STORAGE_FAILED;
}

/* Refuse a replacement that destroys redundant data. The administrator has accepted the loss of the
 * missing files, but formatting also deletes the target's other files, which may be a last copy. */
static int
check_replacement(struct change *c)
{
	struct target_set failed = c->set;

	failed.only = is_failed_with_data;
	return check_cost(c, &failed, COST_GONE | COST_AT_RISK,
			  "put the missing files back, bring the other ranks back");
}

static int co_fn
commit(struct change *c, Mgmt__PoolTargetsRep *rep)
{
	struct blob reply = {0};
	Ms__CmdRep *counted;
	Ms__Cmd cmd;
	int rc;

	ms_cmd_start(c->mgmt, &cmd, MS_CMD_POOL_TARGETS);
	ms_cmd_ident(&cmd, c->msg->id);
	cmd.pool = msg_uuid(c->uuid);
	cmd.req = (ProtobufCBinaryData){.data = (uint8_t *)c->req->body, .len = c->req->body_len};
	rc = c->msg->op == TARGETS_EXCLUDE ? find_gone(c, &cmd) : 0;
	if (rc == 0 && c->msg->op == TARGETS_EXCLUDE)
		rc = check_exclusion(c, &cmd);
	if (rc == 0 && c->msg->op == TARGETS_REPLACE)
		rc = check_replacement(c);
	if (rc != 0)
		return rc;
	set_going(c->mgmt, &cmd, true);
	rc = ms_commit(c->mgmt, &cmd, &reply);
	set_going(c->mgmt, &cmd, false);
	counted = rc == 0 ? ms__cmd_rep__unpack(NULL, reply.len, reply.data) : NULL;
	if (counted != NULL) {
		rep->replaced_nr = (uint32_t)counted->number;
		ms__cmd_rep__free_unpacked(counted, NULL);
	}
	blob_fini(&reply);
	if (rc == 0)
		ms_map_spread(c->mgmt, c->uuid);
	if (rc == 0 && c->msg->op == TARGETS_RELEASE)
		ms_map_push(c->mgmt, c->uuid); /* the engines answer when the space is free */
	if (rc == -DER_RF)
		return refuse(c, rc, "another rank has failed meanwhile, and data would be lost");
	return rc;
}

/* `rebuild start` does not wait for rebuild_delay, nor for the pool's self_heal. */
static int co_fn
leave_now(struct change *c)
{
	const struct st_pool *pool = change_pool(c);
	int rc = pool != NULL ? ms_targets_leave(c->mgmt, pool, UINT64_MAX) : -DER_NONEXIST;

	if (rc == -DER_RF)
		return refuse(
		    c, rc,
		    "too many ranks are down to rebuild them; bring them back, add others "
		    "with 'dmg pool extend', or give them up with 'dmg pool exclude --force'");
	return rc == -DER_ALREADY ? 0 : rc;
}

/* Is a rank of the pool about to be marked down? */
static bool
any_going(struct change *c, const struct st_pool *pool)
{
	for (uint32_t i = 0; i < pool->rank_nr; i++)
		if (ms_rank_gone(c->mgmt, pool->ranks[i]) &&
		    state_rank_may_go(c->mgmt->st, pool->ranks[i]))
			return true;
	return any_in_doubt(c, pool->ranks, pool->rank_nr,
			    sub_or_zero(xs_now_fresh_ns(c->mgmt->xs), QUIET_MS * MS_NS));
}

/* Stop waiting for the ranks that are down, so that an extension or reintegration can go on without
 * them. It still waits for ranks that the pool cannot do without, and for those that fail later. */
static int co_fn
extend_without_absent(struct change *c)
{
	const struct st_pool *pool = change_pool(c);
	int rc;

	if (pool == NULL || !enters_despite_down(c, pool))
		return 0;
	for (uint32_t ms = 0; pool != NULL && ms < MS_SILENT_MS && any_going(c, pool);
	     ms += QUIET_PAUSE_MS) {
		co_sleep_ns(QUIET_PAUSE_MS * MS_NS);
		pool = change_pool(c);
	}
	rc = pool != NULL ? ms_targets_leave(c->mgmt, pool, UINT64_MAX) : -DER_NONEXIST;
	return rc == -DER_ALREADY || rc == -DER_RF ? 0 : rc;
}

int co_fn
svc_pool_targets(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__PoolTargetsReq *msg = req->msg;
	const struct st_pool *pool = state_pool_by_name(mgmt->st, msg->pool);
	Mgmt__PoolTargetsRep *rep = ms_new(req, Mgmt__PoolTargetsRep, mgmt__pool_targets_rep__init);
	const bool dry = msg->n_supposed_ranks > 0;
	struct change c = {
	    .mgmt = mgmt,
	    .req = req,
	    .msg = msg,
	    .set = {.ranks = dry ? msg->supposed_ranks : msg->ranks,
		    .rank_nr = (uint32_t)(dry ? msg->n_supposed_ranks : msg->n_ranks),
		    .indexes = msg->indexes,
		    .index_nr = (uint32_t)msg->n_indexes},
	    .reason = arena_alloc(&req->arena, REASON_BYTES),
	    .failed_rank = MGMT_RANK_NONE,
	};
	int rc;

	if (rep == NULL || c.reason == NULL)
		return -DER_NOMEM;
	if (pool == NULL || pool->state != POOL_ST_READY)
		return -DER_NONEXIST;
	uuid_copy(c.uuid, pool->uuid);
	rc = state_result_known(mgmt->st, msg->id) ? 0 : check(&c, pool);
	if (rc == 0 && !dry)
		rc = commit(&c, rep);
	if (rc == 0 && !dry && msg->op == TARGETS_REBUILD_START)
		rc = leave_now(&c);
	if (rc == 0 && !dry)
		rc = extend_without_absent(&c);
	if (rc != 0 && c.reason[0] == '\0')
		return rc;
	rep->status = rc;
	rep->reason = c.reason;
	if (rc == 0 && !dry && msg->op == TARGETS_EXTEND && change_pool(&c) != NULL)
		rep->unprotected =
		    (char *)pool_unprotected_text(mgmt->st, &req->arena, change_pool(&c));
	if (c.failed_rank != MGMT_RANK_NONE)
		rep->failed_ranks = arena_dup(&req->arena, &c.failed_rank, sizeof(c.failed_rank));
	rep->n_failed_ranks = rep->failed_ranks != NULL;
	req->reply = &rep->base;
	return 0;
}
