/*
 * The goals and phases of a pool's rebuild.
 *
 * No command sets a goal. Commands record what is wanted of a target (leave, retire), and
 * state_move_plan() derives the goals from that. Targets that are DOWN and no longer waited for
 * come first, and alone: then only their own shards move, and each of those has a giver. Drain,
 * reintegration and extension may move any shard, so they need every target that has shards.
 */
#include "server/mgmt/state/state_move.h"

void
state_map_changed(struct state *st, struct st_pool *pool)
{
	pool->map_version++;
	pool->changed_at = ++st->sys_version;
}

static bool
any_target(const struct st_pool *pool, bool (*test)(const struct st_target *t))
{
	for (uint32_t i = 0; i < pool->target_nr; i++)
		if (test(&pool->targets[i]))
			return true;
	return false;
}

static bool
is_leaving(const struct st_target *t)
{
	return t->leave > t->role;
}

/* It has shards of which there is no other copy, and cannot give them. */
static bool
is_stranded(const struct st_target *t)
{
	return t->role == TGT_ROLE_EXCLUDED && t->state == TGT_ST_DOWN;
}

static bool
has_goal(const struct st_target *t)
{
	return t->goal != t->role;
}

bool
state_move_has_goal(const struct st_pool *pool)
{
	return any_target(pool, has_goal);
}

static uint32_t
wished_role(const struct st_target *t)
{
	if (t->retire)
		return t->role == TGT_ROLE_NEW ? TGT_ROLE_NEW : TGT_ROLE_OUT;
	return t->state == TGT_ST_UPIN && !t->failed ? TGT_ROLE_IN : t->role;
}

void
state_move_plan(const struct state *st, struct st_pool *pool, bool restart)
{
	struct st_move *move = &pool->move;
	bool urgent = any_target(pool, is_leaving), stranded = any_target(pool, is_stranded);

	for (uint32_t i = 0; i < pool->target_nr; i++) {
		struct st_target *t = &pool->targets[i];
		uint32_t goal = t->role;

		if (move->status == 0 && is_leaving(t))
			goal = t->leave;
		else if (move->status == 0 && !urgent && !stranded)
			goal = wished_role(t);
		restart |= goal != t->goal;
		t->goal = goal;
	}
	if (restart) {
		move->phase = MOVE_PURGE;
		move->copied_to = 0;
		move->begin_ver = pool->map_version;
		move->begin_ms = st->now_ms;
		move->obj_nr = move->rec_nr = move->bytes = 0;
	} else if (move->phase == MOVE_SWITCH) {
		move->phase = MOVE_COPY; /* requests shall not wait for whoever has changed */
	}
}

const struct st_target *
state_move_waits_for(const struct st_pool *pool)
{
	for (uint32_t i = 0; i < pool->target_nr; i++) {
		const struct st_target *t = &pool->targets[i];
		bool needed = t->role <= TGT_ROLE_EXCLUDED || t->goal == TGT_ROLE_IN;

		if (needed && t->leave == 0 && (t->state != TGT_ST_UPIN || t->failed))
			return t;
	}
	return NULL;
}

uint32_t
state_move_phase(const struct st_pool *pool)
{
	if (pool->move.phase == MOVE_NONE)
		return MOVE_NONE;
	return pool->move.stopped || state_move_waits_for(pool) != NULL ? MOVE_WAIT
									: pool->move.phase;
}

/* As cluster/map has computed the goal: those that leave do so after all that left before. */
static void
reach_goals(struct st_pool *pool)
{
	uint32_t last_seq = 0;

	for (uint32_t i = 0; i < pool->target_nr; i++)
		if (pool->targets[i].out_seq > last_seq)
			last_seq = pool->targets[i].out_seq;
	for (uint32_t i = 0; i < pool->target_nr; i++) {
		struct st_target *t = &pool->targets[i];

		if (t->role == TGT_ROLE_IN && t->goal != TGT_ROLE_IN) {
			t->out_seq = last_seq + 1;
			t->lacks_from = 0; /* nobody keeps history for it any longer */
			t->lacks_unsure = false;
		}
		t->role = t->goal;
	}
	pool->move.layout_ver = pool->map_version;
	pool->move.copied_to = 0;
}

void
state_move_step(struct state *st, struct st_pool *pool, uint32_t next, uint64_t copied_to)
{
	struct st_move *move = &pool->move;
	bool cut_over = move->phase == MOVE_SWITCH && next == MOVE_PURGE;

	state_map_changed(st, pool);
	/* Each of these has done a phase, so it has its storage. */
	for (uint32_t i = 0; i < pool->target_nr; i++)
		if (pool->targets[i].state == TGT_ST_UPIN && !pool->targets[i].failed)
			pool->targets[i].blank = false;
	move->phase = next;
	if (copied_to > move->copied_to)
		move->copied_to = copied_to;
	if (cut_over) {
		reach_goals(pool);
		state_move_plan(st, pool, false);
	}
}

void
state_move_fail(struct state *st, struct st_pool *pool, int rc)
{
	state_map_changed(st, pool);
	/* A drain, reintegration or extension is withdrawn. */
	for (uint32_t i = 0; i < pool->target_nr; i++) {
		struct st_target *t = &pool->targets[i];

		if (has_goal(t) && !is_leaving(t))
			t->retire = t->role != TGT_ROLE_IN;
	}
	pool->move.status = rc;
	state_move_plan(st, pool, false);
}
