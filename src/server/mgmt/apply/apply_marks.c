/*
 * Applies the commands about storage marks. A mark is an epoch that a rank's storage is known to
 * have reached, so storage below it has been reverted (leader/marks.c). The commands record new
 * marks, record that a rank has outdated storage, and record that an administrator accepts such
 * storage. Like all commands, these must be deterministic (apply.c).
 */
#define LOG_FACILITY "mgmt"

#include <stdcountof.h>

#include <daos_errno.h>

#include "server/mgmt/apply/apply.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/pools/state_cost.h"
#include "server/mgmt/state/old_hooks.h"

/* Record the time of the last command that changed what users store. A recovery uses that time to
 * choose between two histories. Membership, maps, handles and scheduled snapshots do not count,
 * because they change by themselves. */
void
apply_note_change(struct ap *a)
{
	static const uint32_t kinds[] = {
	    MS_CMD_POOL_READY,    MS_CMD_POOL_DESTROY,     MS_CMD_POOL_PROP_SET,
	    MS_CMD_POOL_ATTR_SET, MS_CMD_POOL_ATTR_DEL,    MS_CMD_CONT_CREATE,
	    MS_CMD_CONT_DESTROY,  MS_CMD_CONT_PROP_SET,    MS_CMD_CONT_ATTR_SET,
	    MS_CMD_CONT_ATTR_DEL, MS_CMD_CONT_SNAP_CREATE, MS_CMD_CONT_SNAP_DESTROY,
	    MS_CMD_QUOTA_SET,     MS_CMD_CONT_UNDELETE,    MS_CMD_KEYS_SET,
	    MS_CMD_CONT_ROLLBACK};

	for (size_t i = 0; i < countof(kinds); i++)
		if (a->cmd->kind == kinds[i])
			a->st->changed_ms = a->st->now_ms;
}

/* Record higher marks. A higher mark comes from an engine that has joined, which shows that the
 * decisions in mark_flags have been carried out. */
int
apply_storage_marks(struct ap *a)
{
	for (size_t i = 0; i < a->cmd->n_ranks && i < a->cmd->n_marks; i++) {
		struct st_rank *rank = state_rank(a->st, a->cmd->ranks[i]);

		if (rank == NULL || a->cmd->marks[i] <= rank->mark)
			continue;
		rank->mark = a->cmd->marks[i];
		rank->mark_flags = 0;
	}
	return 0;
}

/* Raise the mark of the command's rank to the command's mark, and return the rank or NULL. */
static struct st_rank *
rank_mark_raise(struct ap *a)
{
	struct st_rank *rank = a->cmd->n_marks == 1 ? state_rank(a->st, a->cmd->rank) : NULL;

	if (rank != NULL && a->cmd->marks[0] > rank->mark)
		rank->mark = a->cmd->marks[0];
	return rank;
}

/* Note in each container without redundancy that its data on this rank went back to this epoch.
 * From level 10 on, such a container records a loss instead. */
static void
unprotected_rollback_note(struct st_pool *pool, uint32_t rank, uint64_t epoch)
{
	uvec_for_each (cont, struct st_cont, &pool->conts) {
		if (prop_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, 0) != 0 ||
		    (cont->older_epoch != 0 && cont->older_epoch < epoch))
			continue;
		cont->older_epoch = epoch;
		cont->older_rank = rank;
	}
}

static bool
is_in_doubt(const void *arg, const struct st_target *t)
{
	const Ms__Cmd *cmd = arg;

	return t->state == TGT_ST_DOWN || st_target_failed(t) ||
	       u32s_has(cmd->ranks, (uint32_t)cmd->n_ranks, t->rank);
}

/* With MARK_SPARING, the rank keeps the shards of which it may have the last copy. cmd->ranks then
 * lists the other ranks whose storage is in doubt. */
int
apply_storage_outdated(struct ap *a)
{
	struct st_rank *rank = rank_mark_raise(a);
	struct target_set set = {.ranks = &a->cmd->rank, .rank_nr = 1};
	struct loss_question q = {.set = &set, .in_doubt = is_in_doubt, .arg = a->cmd};
	struct storage_outdated_args args = storage_outdated_args_get(a->cmd);
	uint64_t epoch = args.epoch != 0 ? args.epoch : 1;
	bool records, notes = old_system_rule(a->st, OLD_RELEASE_9);

	if (rank == NULL)
		return -DER_NONEXIST;
	rank->diverged_at = 0; /* from now on the mark alone shows that the storage is outdated */
	if ((rank->mark_flags & MARK_SPARING) != 0)
		return 0; /* a repetition: the first record of the loss stays valid */
	records = args.flags != 0 || (!notes && (rank->mark_flags & MARK_DISCARDING) == 0);
	rank->mark_flags |= MARK_DISCARDING | args.flags;
	uvec_for_each (pool, struct st_pool, &a->st->pools) {
		if (pool->state == POOL_ST_DESTROYING ||
		    !u32s_has(pool->ranks, pool->rank_nr, rank->rank))
			continue;
		state_targets_outdated(a->st, pool, &q, records ? epoch : 0, args.flags != 0);
		if (notes)
			unprotected_rollback_note(pool, rank->rank, epoch);
	}
	rank->parted_at = 0;
	return 0;
}

int
apply_storage_accept(struct ap *a)
{
	struct st_rank *rank = rank_mark_raise(a);

	if (rank == NULL)
		return -DER_NONEXIST;
	rank->mark_flags |= storage_accept_args_get(a->cmd).flags;
	uvec_for_each (pool, struct st_pool, &a->st->pools) {
		uvec_for_each (cont, struct st_cont, &pool->conts)
			if (cont->older_rank == rank->rank)
				cont->older_epoch = cont->older_rank = 0;
	}
	return 0;
}
