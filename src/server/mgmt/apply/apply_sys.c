/*
 * Commands that change the system: ranks that join, leave and catch up, and replicas of the
 * service. The rules of apply.c hold.
 */
#define LOG_FACILITY "mgmt"

#include <string.h>

#include <daos_errno.h>

#include "server/mgmt/apply/apply.h"
#include "server/mgmt/state/pools/state_rebuild.h"

int
apply_init(struct ap *a)
{
	struct state *st = a->st;

	if (st->inited)
		return -DER_ALREADY;
	if (!uuid_of(&a->cmd->pool, st->uuid) || a->cmd->blob.len != CAP_KEY_BYTES)
		return -DER_PROTO;
	memcpy(st->cap_key, a->cmd->blob.data, CAP_KEY_BYTES);
	replace_str(&st->name, a->cmd->name);
	replace_str(&st->boot_uri, a->cmd->user);
	st->boot_raft_id = init_args_get(a->cmd).raft_id;
	st->sys_version = 1;
	st->features = a->cmd->features;
	st->inited = true;
	return 0;
}

static uint32_t
rank_free_number(const struct state *st)
{
	uint32_t n = 0;

	while (state_rank(st, n) != NULL)
		n++;
	return n;
}

/* Maps that name the rank carry its address: those who have them must fetch them again. */
static void
rank_moved(struct state *st, const struct st_rank *rank)
{
	uvec_for_each (pool, struct st_pool, &st->pools) {
		if (!u32s_has(pool->ranks, pool->rank_nr, rank->rank))
			continue;
		pool->map_version++;
		pool->changed_at = st->sys_version;
	}
}

int
ap_join_check(const struct state *st, const Mgmt__JoinReq *req, const struct st_rank *known)
{
	if (req->uuid.len != sizeof(uuid_t) || req->uri == NULL || req->uri[0] == '\0' ||
	    req->target_nr == 0)
		return -DER_INVAL;
	if (known != NULL && known->state == SYS_ST_REMOVED)
		return -DER_OP_NOT_PERMITTED;
	if (known != NULL && known->state == SYS_ST_ADMIN_EXCLUDED)
		return -DER_EXCLUDED;
	/* Pools count on the number of targets. */
	if (known != NULL && known->target_nr != req->target_nr)
		return -DER_MISMATCH;
	if (known == NULL && req->rank != MGMT_RANK_NONE && state_rank(st, req->rank) != NULL)
		return -DER_EXIST;
	return 0;
}

/* The rank keeps its number and its targets, and has nothing of what they stored. */
static void
rank_replaced(struct state *st, struct st_rank *rank, const uuid_t uuid)
{
	struct target_set set = {.ranks = &rank->rank, .rank_nr = 1};

	uuid_copy(rank->uuid, uuid);
	rank->mark = rank->diverged_at = rank->parted_at = rank->mark_flags = 0;
	uvec_for_each (pool, struct st_pool, &st->pools)
		if (pool->state != POOL_ST_DESTROYING &&
		    u32s_has(pool->ranks, pool->rank_nr, rank->rank))
			state_targets_wiped(st, pool, &set);
}

/* A PARTIAL target serves as soon as it is back, and the vacant members of its groups then give up
 * their copies. One that cannot open its shard must therefore stay down. */
static void
unopened_keep_down(struct state *st, uint32_t rank, const ProtobufCBinaryData *list)
{
	const struct mgmt_unopened *shards = (const struct mgmt_unopened *)list->data;

	for (size_t i = 0; i < list->len / sizeof(*shards); i++) {
		struct st_pool *pool = state_pool(st, shards[i].pool);
		uint32_t index = shards[i].index[0] | (uint32_t)shards[i].index[1] << 8;
		struct st_target *t = pool != NULL ? state_target(pool, rank, index) : NULL;

		if (t != NULL && t->role == TGT_ROLE_PARTIAL && t->state == TGT_ST_DOWN &&
		    !st_target_blank(t))
			state_target_failed(st, pool, t, 0);
	}
}

int
apply_join(struct ap *a)
{
	struct state *st = a->st;
	struct st_rank *rank = NULL;
	bool moved = false;
	bool fresh = false;
	bool replaces;
	int rc;

	REQ(Mgmt__JoinReq, mgmt__join_req);
	if (req->uuid.len == sizeof(uuid_t))
		rank = state_rank_by_uuid(st, req->uuid.data);
	replaces = rank == NULL && req->replace;
	if (replaces)
		rank = state_rank_replaced_by(st, req);
	rc = replaces && rank == NULL ? -DER_NONEXIST : ap_join_check(st, req, rank);
	if (rc != 0)
		return rc;
	if (replaces)
		rank_replaced(st, rank, req->uuid.data);
	else if (rank != NULL && rank->incarnation != req->incarnation)
		state_rank_restarted(st, rank);
	if (rank == NULL) {
		rank = must(mem_new(struct st_rank));
		rank->rank = req->rank != MGMT_RANK_NONE ? req->rank : rank_free_number(st);
		memcpy(rank->uuid, req->uuid.data, sizeof(uuid_t));
		rank->target_nr = req->target_nr;
		must0(state_rank_add(st, rank));
		fresh = true;
	}
	if (fresh || strcmp(rank->uri, req->uri) != 0) {
		replace_str(&rank->uri, req->uri);
		moved = !fresh;
		st->sys_version++;
	}
	if (rank->raft_id == 0 && strcmp(req->uri, st->boot_uri) == 0 &&
	    state_rank_by_raft_id(st, st->boot_raft_id) == NULL)
		rank->raft_id = st->boot_raft_id;
	replace_str(&rank->fault_domain, req->fault_domain);
	replace_str(&rank->control_addr, req->control_addr);
	rank->incarnation = req->incarnation;
	rank->scm_total = req->scm_total;
	rank->nvme_total = req->nvme_total;
	rank->state = SYS_ST_JOINED;
	if (moved)
		rank_moved(st, rank);
	if (rank_absence_args_get(a->cmd).lacks_from != 0) /* leader/restart.c */
		state_rank_doubt(st, rank, rank_absence_args_get(a->cmd).lacks_from,
				 rank_absence_args_get(a->cmd).unsure, a->cmd->ranks,
				 (uint32_t)a->cmd->n_ranks);
	unopened_keep_down(st, rank->rank, &req->unopened);
	state_rank_up(st, rank, req->whole_to);
	rank->handed_over = false;
	ap_reply_rep(a, rank->rank, NULL);
	return 0;
}

int
apply_rank_state(struct ap *a)
{
	size_t i;

	for (i = 0; i < a->cmd->n_ranks; i++) {
		struct st_rank *rank = state_member(a->st, a->cmd->ranks[i]);
		bool excluded = rank != NULL && rank->state == SYS_ST_ADMIN_EXCLUDED;

		/* Only SYS_ST_EXCLUDED ends an administrator's exclusion, and it changes nothing
		 * else. */
		if (rank != NULL &&
		    excluded == (rank_state_args_get(a->cmd).state == SYS_ST_EXCLUDED))
			rank->state = rank_state_args_get(a->cmd).state;
	}
	return 0;
}

static bool
rank_is_needed(const struct state *st, const struct st_rank *rank)
{
	for (uint32_t i = 0; i < st->pools.nr; i++)
		if (state_pool_needs(st->pools.v[i], rank->rank))
			return true;
	return rank->raft_id != 0;
}

/* Nobody waits any more for removed ranks to give space back. */
static void
forget_pending(struct state *st)
{
	list_for_each_entry (tomb, struct st_tomb, link, &st->tombs)
		state_drop_removed(st, tomb->pending, &tomb->pending_nr);
	for (uint32_t i = st->pools.nr; i-- > 0;) {
		struct st_pool *pool = st->pools.v[i];

		state_drop_removed(st, pool->pending, &pool->pending_nr);
		if (pool->state == POOL_ST_DESTROYING && pool->pending_nr == 0)
			state_pool_free(st, pool);
	}
}

int
apply_rank_remove(struct ap *a)
{
	for (size_t i = 0; i < a->cmd->n_ranks; i++) {
		const struct st_rank *rank = state_member(a->st, a->cmd->ranks[i]);

		if (rank != NULL && rank_is_needed(a->st, rank))
			return -DER_BUSY;
	}
	for (size_t i = 0; i < a->cmd->n_ranks; i++) {
		struct st_rank *rank = state_member(a->st, a->cmd->ranks[i]);

		if (rank == NULL)
			continue;
		state_rank_down(a->st, rank, a->cmd->now_hlc, false);
		must0(state_rank_remove(a->st, rank));
	}
	uvec_for_each (pool, struct st_pool, &a->st->pools) {
		bool had_any = false;

		for (size_t k = 0; k < a->cmd->n_ranks; k++)
			had_any |= u32s_has(pool->ranks, pool->rank_nr, a->cmd->ranks[k]);
		if (!had_any)
			continue;
		ap_default_rd_fac_lower(a->st, pool);
		state_rebuild_renew(a->st, pool);
	}
	forget_pending(a->st);
	a->st->sys_version++;
	return 0;
}

int
apply_rank_down(struct ap *a)
{
	struct st_rank *rank = state_rank(a->st, a->cmd->rank);

	/* It may have started anew since. */
	if (rank == NULL || rank->incarnation != a->cmd->incarnation)
		return -DER_STALE;
	rank->handed_over = a->cmd->handed_over;
	ap_reply_rep(a,
		     state_rank_down(a->st, rank, rank_absence_args_get(a->cmd).lacks_from,
				     rank_absence_args_get(a->cmd).unsure),
		     NULL);
	return 0;
}

int
apply_caught_up(struct ap *a)
{
	struct st_rank *rank = state_rank(a->st, a->cmd->rank);
	struct st_pool *pool = pool_of(a);

	if (rank == NULL || pool == NULL)
		return -DER_NONEXIST;
	if (rank->incarnation != a->cmd->incarnation)
		return -DER_STALE;
	if (caught_up_args_get(a->cmd).report == RESYNC_SLOW)
		return state_rank_serve_early(a->st, pool, rank->rank);
	if (caught_up_args_get(a->cmd).report == RESYNC_BLOCKED)
		return state_rank_blocked(a->st, pool, rank->rank,
					  caught_up_args_get(a->cmd).up_ver);
	return state_rank_caught_up(a->st, pool, rank->rank, caught_up_args_get(a->cmd).up_ver);
}

int
apply_target_anew(struct ap *a)
{
	struct st_rank *rank = state_rank(a->st, a->cmd->rank);
	struct st_pool *pool = pool_of(a);
	int rc;

	if (rank == NULL || pool == NULL)
		return -DER_NONEXIST;
	if (rank->incarnation != a->cmd->incarnation)
		return -DER_STALE;
	rc = state_target_anew(a->st, pool, rank->rank, target_anew_args_get(a->cmd).index);
	if (rc == 0)
		ap_reply_rep(a, pool->map_version, NULL);
	return rc;
}

int
apply_replica_add(struct ap *a)
{
	struct st_rank *rank = state_member(a->st, a->cmd->rank);

	if (rank == NULL)
		return -DER_NONEXIST;
	if (rank->raft_id == 0)
		rank->raft_id = replica_add_args_get(a->cmd).raft_id;
	a->st->sys_version++;
	ap_reply_rep(a, rank->raft_id, NULL);
	return 0;
}

int
apply_replica_del(struct ap *a)
{
	struct st_rank *rank = state_rank_by_raft_id(a->st, replica_del_args_get(a->cmd).raft_id);

	if (rank == NULL)
		return 0;
	rank->raft_id = 0;
	/* Otherwise the first rank gets that id back whenever it joins. */
	if (replica_del_args_get(a->cmd).raft_id == a->st->boot_raft_id)
		a->st->boot_uri[0] = '\0';
	a->st->sys_version++;
	return 0;
}

int
apply_sys_changed(struct ap *a)
{
	a->st->sys_version++;
	return 0;
}
