/*
 * Decides when an interim rebuild (state_interim.h) begins, whether it may go on, and which targets
 * it replaces. The leader proposes it when it is due, and state_rebuild_plan() cancels it.
 *
 * An interim rebuild begins when the ordinary rebuild is blocked by an absent target or by corrupt
 * data. A RULE_INTERIM in the pool map then names each absent target, and says whether the pool
 * waits for it or replaces it. Those rules are the only record: comparing them with the targets
 * shows whether the running interim rebuild is still valid, and whether a new one would achieve
 * more than the last.
 */
#include "server/mgmt/state/pools/state_interim.h"

#include <sys/param.h>

#include <daos_errno.h>

#include "server/mgmt/state/pools/state_rebuild.h"
#include "server/mgmt/state/pools/state_rule.h"

bool
state_interim_runs(const struct st_pool *pool)
{
	return state_rules_have(pool, RULE_INTERIM, RULES_NEXT);
}

/* Return the target's RULE_INTERIM of the batch out_seq, where 0 is the running batch. The result
 * is all zero if there is none. */
static struct map_rule
rule_of(const struct st_pool *pool, uint32_t out_seq, const struct st_target *t)
{
	for (uint32_t i = pool->rule_nr; t->gap == 0 && i-- > 0;) {
		const struct map_rule *rule = &pool->rules[i];

		if (rule->kind == RULE_INTERIM && rule->out_seq == out_seq &&
		    map_rule_has_target(rule, t->id))
			return *rule;
	}
	return (struct map_rule){0};
}

bool
state_interim_replaces(const struct st_pool *pool, const struct st_target *t)
{
	return t->state != TGT_ST_UPIN && rule_of(pool, 0, t).value == INTERIM_REPLACED;
}

/* Tell whether the target serves a few groups early, while a gap (cluster/map/rule.h) continues its
 * resync. Most new shards would then belong to that gap, so the target still counts as absent. */
static bool
resyncs_as_gap(const struct st_pool *pool, const struct st_target *t)
{
	bool resyncs = false;

	for (const struct st_target *g = pool->targets + pool->target_nr; g < st_records_end(pool);
	     g++)
		resyncs |= g->id == t->id && g->state == TGT_ST_UP && g->order != ORDER_WAITS;
	for (uint32_t i = 0; resyncs && i < pool->rule_nr; i++) {
		const struct map_rule *rule = &pool->rules[i];

		if (rule->kind == RULE_ABSENT && rule->value == ABSENCE_NEED_RESYNC &&
		    rule->out_seq == 0 && map_rule_has_target(rule, t->id))
			return true;
	}
	return false;
}

static bool
gets_no_shard(const struct st_pool *pool, const struct st_target *t)
{
	return t->gap == 0 && map_role_has_shards(t->role) &&
	       (!st_target_works(t) || resyncs_as_gap(pool, t));
}

bool
state_interim_is_valid(const struct st_pool *pool)
{
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		struct map_rule rule = rule_of(pool, 0, t);

		if (gets_no_shard(pool, t) != (rule.value != INTERIM_NONE) ||
		    (rule.value == INTERIM_REPLACED && t->up_ver > rule.map_ver))
			return false;
	}
	/* With -DER_RF, a corrupt value needs a target that is down. */
	return pool->move.status == 0 || pool->move.status == -DER_RF;
}

/* What matters about all targets of the pool together. */
struct survey {
	uint64_t down_by_ms; /* targets that were down by then have outlasted rebuild_delay */
	bool awaited;        /* some target blocks the ordinary rebuild */
	bool impossible;     /* the engines could not tell from the map which groups may move */
	bool has_last_copy;  /* a member has a last copy, so no target may leave */
	uint32_t stuck_fseq; /* the latest fseq of a failure that has outlasted rebuild_delay */
};

static struct survey
survey_of(const struct st_pool *pool, uint64_t down_by_ms)
{
	struct survey s = {.down_by_ms = down_by_ms};
	bool overtakes = false, recalls = false, former_absent = false;

	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		s.awaited |= st_target_blocks_rebuild(t);
		s.impossible |= st_target_failed(t) && t->state == TGT_ST_UPIN &&
				gets_no_shard(pool, t); /* failed, but up in the map */
		recalls |= t->recalled != 0;
		former_absent |=
		    t->recalled != 0 && t->state != TGT_ST_UPIN && t->leave == 0 && t->copy_to != 0;
		s.has_last_copy |= st_target_has_last_copy(t) && t->role == TGT_ROLE_IN;
		overtakes |= t->order == ORDER_OVERTAKES;
		if (st_target_absent(t) && t->state == TGT_ST_DOWN && t->down_ms <= down_by_ms)
			s.stuck_fseq = MAX(s.stuck_fseq, t->fseq);
	}
	/* Engines leave the groups of recalled former owners in place only while one of those
	 * owners is absent. Otherwise they would move these groups. */
	s.impossible |= recalls && !former_absent;
	s.stuck_fseq = overtakes ? 0 : s.stuck_fseq;
	return s;
}

/* Decide whether an interim rebuild waits for the target or replaces it. It replaces a target that
 * is due to leave, or that is stuck. A target is stuck if only some member's last copy keeps it
 * from leaving, or if its resync cannot go on. */
static enum interim_reason
reason_for(const struct st_pool *pool, const struct survey *s, const struct st_target *t)
{
	bool stuck = t->state == TGT_ST_DOWN
			 ? s->has_last_copy && t->down_ms <= s->down_by_ms
			 : t->order == ORDER_WAITS || (s->has_last_copy && t->fseq < s->stuck_fseq);

	if (!gets_no_shard(pool, t))
		return INTERIM_NONE;
	return t->role == TGT_ROLE_IN && t->state != TGT_ST_UPIN && t->recalled == 0 &&
		       (t->leave != 0 || (stuck && s->down_by_ms != 0))
		   ? INTERIM_REPLACED
		   : INTERIM_AWAITED;
}

/* Return the out_seq of the final batch of the last interim rebuild. It is 0 if there is none, or
 * if the gaps have changed since, because other groups may be able to move then. */
static uint32_t
last_finished_seq(const struct st_pool *pool)
{
	uint32_t seq = 0, then_nr = 0, now_nr = 0;

	for (uint32_t i = 0; i < pool->rule_nr; i++)
		if (pool->rules[i].kind == RULE_BATCH && pool->rules[i].value == INTERIM_LAST_BATCH)
			seq = pool->rules[i].out_seq;
	for (uint32_t i = 0; i < pool->rule_nr; i++) { /* the kinds up to RULE_MERGE concern gaps */
		then_nr += pool->rules[i].kind <= RULE_MERGE && pool->rules[i].out_seq == seq;
		now_nr += pool->rules[i].kind <= RULE_MERGE && pool->rules[i].out_seq == 0;
	}
	return then_nr == now_nr ? seq : 0;
}

bool
state_interim_due(const struct st_pool *pool, uint64_t down_by_ms)
{
	struct survey s = survey_of(pool, down_by_ms);
	uint32_t seq = last_finished_seq(pool);
	bool is_blocked = pool->move.status == 0 ? s.awaited : pool->move.status == -DER_RF;
	bool any = false, moves_more = false;

	if (!is_blocked || s.impossible || pool->move.stopped || state_interim_runs(pool))
		return false;
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		enum interim_reason now = reason_for(pool, &s, t);
		struct map_rule then = rule_of(pool, seq, t);

		any |= now == INTERIM_REPLACED;
		moves_more |= now != INTERIM_AWAITED && now != then.value;
		moves_more |= now == INTERIM_REPLACED && t->fseq > then.map_ver;
	}
	return any && moves_more;
}

int
state_interim_begin(struct state *st, struct st_pool *pool, uint64_t down_by_ms)
{
	struct survey s = survey_of(pool, down_by_ms);

	if (!state_interim_due(pool, down_by_ms))
		return -DER_ALREADY;
	state_map_changed(st, pool);
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (gets_no_shard(pool, t))
			state_rule_add(pool, (struct map_rule){.kind = RULE_INTERIM,
							       .id = t->id,
							       .nr = 1,
							       .map_ver = pool->map_version,
							       .value = reason_for(pool, &s, t)});
	state_goals_plan(st, pool, true);
	return 0;
}
