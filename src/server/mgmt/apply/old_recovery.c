/*
 * The rules by which releases before 8.0.0 recovered pools (old_rules.h). Each one is stated as its
 * difference from the present rule in state/pools: a wrapper refuses a command, hides from it what
 * the old rule did not know, or takes back what the old rule did not record.
 */
#define LOG_FACILITY "mgmt"

#include "server/mgmt/apply/old_rules.h"

#include "server/mgmt/apply/apply.h"

static bool
is_running_member(const void *arg, const struct st_target *t)
{
	return t->role == TGT_ROLE_IN && t->gap == 0 && t->state != TGT_ST_DOWN;
}

/* Old rules: the shards that an engine could not open played no part in its join. Its restart ended
 * every consent to format failed storage. */
static int
old_join(struct ap *a, int (*fn)(struct ap *a))
{
	const struct st_rank *rank = NULL;
	struct mgmt_unopened *shards;

	REQ(Mgmt__JoinReq, mgmt__join_req);
	shards = (struct mgmt_unopened *)req->unopened.data;
	for (size_t i = 0; i < req->unopened.len / sizeof(*shards); i++) {
		const struct st_pool *pool = state_pool(a->st, shards[i].pool);

		if (pool != NULL && old_pool_rule(pool, OLD_NO_GROUPS))
			uuid_clear(shards[i].pool);
	}
	if (req->unopened.len > 0 && mgmt__join_req__get_packed_size(req) == a->cmd->req.len)
		(void)mgmt__join_req__pack(req, a->cmd->req.data);
	if (old_system_rule(a->st, OLD_BOUNDED_ABSENCES) && req->uuid.len == sizeof(uuid_t))
		rank = state_rank_by_uuid(a->st, req->uuid.data);
	if (rank == NULL || rank->incarnation == req->incarnation ||
	    ap_join_check(a->st, req, rank) != 0)
		return fn(a);
	uvec_for_each (pool, struct st_pool, &a->st->pools)
		for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
			if (t->rank == rank->rank && st_target_broken(t))
				st_target_on(t, EV_STORAGE_USED);
	return fn(a);
}

/* Old rule: a target that was down could not start empty. */
static int
old_target_anew(struct ap *a, const struct st_pool *pool, int (*fn)(struct ap *a))
{
	const uint32_t index = target_anew_args_get(a->cmd).index;
	const struct st_target *t = state_target(pool, a->cmd->rank, index);

	if (t != NULL && t->state == TGT_ST_DOWN &&
	    state_rank(a->st, t->rank)->incarnation == a->cmd->incarnation &&
	    state_target_may_anew(a->st, pool, t->rank, index) == 0)
		return -DER_BUSY;
	return fn(a);
}

/* Old rule: no exclusion could be taken back. */
static int
old_pool_targets(struct ap *a, struct st_pool *pool)
{
	REQ(Mgmt__PoolTargetsReq, mgmt__pool_targets_req);
	req->revocable = false;
	return ap_pool_targets(a, pool, req);
}

/* Old rules: there were no interim rebuilds. In the earliest releases, targets left only if all
 * groups could do without them. */
static int
old_targets_leave(struct ap *a, const struct st_pool *pool, int (*fn)(struct ap *a))
{
	if (targets_leave_args_get(a->cmd).interim)
		return -DER_ALREADY;
	if (!old_pool_rule(pool, OLD_WHOLE_REBUILDS))
		return fn(a);
	for (uint32_t i = 0; i < pool->conts.nr; i++)
		if (!state_cont_tolerates_without(a->st, pool->conts.v[i], old_is_absent_or_of,
						  NULL))
			return -DER_RF;
	if (state_census(a->st, pool, BY_RANK, is_running_member, NULL) <=
	    state_pool_tolerated(pool))
		return -DER_RF;
	return fn(a);
}

/* Old rules: a failure ended the rebuild, and a change of the layout retired no PARTIAL target. In
 * the earliest releases, such a target's earlier return still counted. */
static int
old_move_step(struct ap *a, struct st_pool *pool, int (*fn)(struct ap *a))
{
	Ms__MoveStep *step = a->cmd->step;
	struct st_target *before;

	if (old_pool_rule(pool, OLD_WHOLE_REBUILDS))
		step->width = 0;
	if (a->cmd->rc != 0) {
		state_map_changed(a->st, pool);
		state_rebuild_cancel(pool, a->cmd->rc);
		state_rebuild_plan(a->st, pool, false);
		return 0;
	}
	if (step->part_end != 0)
		return fn(a);
	before = must(mem_dup(pool->targets, pool->target_nr * sizeof(*before)));
	if (state_rebuild_step(a->st, pool, step)) {
		for (uint32_t i = 0;
		     old_system_rule(a->st, OLD_NO_OLDER_COPIES) && i < pool->target_nr; i++)
			st_target_restart_resync(&pool->targets[i], before[i].up_ver);
		state_rebuild_plan(a->st, pool, false);
	}
	free(before);
	return 0;
}

/* Old rule: a group that was skipped stayed so after a reintegration. */
static int
old_skip(struct ap *a, struct st_pool *pool, int (*fn)(struct ap *a))
{
	int rc = fn(a);

	for (uint32_t i = 0; i < pool->rule_nr; i++)
		if (pool->rules[i].kind == RULE_SKIP)
			pool->rules[i].nr = 0;
	return rc;
}

/* Old rule: nothing recorded that a loss had been accepted. */
static int
old_cont_prop_set(struct ap *a, struct st_cont *cont, int (*fn)(struct ap *a))
{
	const uint32_t accepted_ver = cont->accepted_ver;
	int rc;

	cont->accepted_ver = cont->loss_ver;
	rc = fn(a);
	cont->accepted_ver = accepted_ver;
	return rc;
}

/* Old rule: it did not matter that other ranks had followed a discarded history. */
static int
old_storage_outdated(struct ap *a, int (*fn)(struct ap *a))
{
	struct state *st = a->st;
	uint64_t *diverged_at = must(mem_calloc(st->rank_nr + 1, sizeof(*diverged_at)));
	int rc;

	for (uint32_t i = 0; i < st->rank_nr; i++) {
		diverged_at[i] = st->ranks[i]->diverged_at;
		if (st->ranks[i]->rank != a->cmd->rank)
			st->ranks[i]->diverged_at = 0;
	}
	rc = fn(a);
	for (uint32_t i = 0; i < st->rank_nr; i++)
		if (st->ranks[i]->rank != a->cmd->rank)
			st->ranks[i]->diverged_at = diverged_at[i];
	free(diverged_at);
	return rc;
}

int
old_recovery_apply(struct ap *a, int (*fn)(struct ap *a))
{
	const uint32_t kind = a->cmd->kind;
	const Ms__MoveStep *step = a->cmd->step;
	struct st_pool *pool = pool_of(a);

	if (kind == MS_CMD_JOIN)
		return old_join(a, fn);
	if (kind == MS_CMD_STORAGE_OUTDATED && old_system_rule(a->st, OLD_RECLAIMS))
		return old_storage_outdated(a, fn);
	if (pool == NULL)
		return fn(a);
	if (old_system_rule(a->st, OLD_NO_OLDER_COPIES)) {
		if (kind == MS_CMD_TARGET_ANEW)
			return old_target_anew(a, pool, fn);
		if (kind == MS_CMD_CONT_PROP_SET && cont_of(a) != NULL)
			return old_cont_prop_set(a, cont_of(a), fn);
	}
	if (pool->state != POOL_ST_READY || !old_pool_rule(pool, OLD_FINAL_EXCLUSIONS))
		return fn(a);
	if (kind == MS_CMD_POOL_TARGETS)
		return old_pool_targets(a, pool);
	if (kind == MS_CMD_TARGETS_LEAVE && old_pool_rule(pool, OLD_NO_GROUPS))
		return old_targets_leave(a, pool, fn);
	if (kind != MS_CMD_MOVE_STEP || step == NULL || step->map_version != pool->map_version)
		return fn(a);
	if (a->cmd->rc == 0 && step->n_held > 0)
		return old_skip(a, pool, fn);
	return old_pool_rule(pool, OLD_NO_GROUPS) ? old_move_step(a, pool, fn) : fn(a);
}
