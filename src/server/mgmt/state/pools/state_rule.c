/*
 * Edits the list of a pool's rules and the records of its gaps (state_rule.h). Rules are only
 * appended, and placement replays them in that order. Those of the next departure can still be
 * canceled. state_resync_order.c decides about gaps, and state_rebuild.c about most other rules.
 */
#define LOG_FACILITY "mgmt"

#include "server/mgmt/state/pools/state_rule.h"

#include <string.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/hash.h"
#include "cluster/map/map.h"
#include "server/mgmt/state/must.h"
#include "server/mgmt/state/pools/state_rebuild.h"

bool
state_rules_have(const struct st_pool *pool, uint32_t kind, enum rules_age age)
{
	for (uint32_t i = 0; i < pool->rule_nr; i++)
		if ((kind == RULE_ANY || pool->rules[i].kind == kind) &&
		    (pool->rules[i].out_seq == 0) == (age == RULES_NEXT))
			return true;
	return false;
}

bool
state_rules_leave_vacant(const struct st_pool *pool)
{
	const struct map_rule *rules = pool->rules;
	bool skips = false, is_batch = false;

	for (uint32_t i = 0; i < pool->rule_nr && rules[i].out_seq != 0; i++) {
		skips |= rules[i].kind == RULE_SKIP;
		is_batch |= rules[i].kind == RULE_BATCH;
		if (i + 1 < pool->rule_nr && rules[i + 1].out_seq == rules[i].out_seq)
			continue;
		if (skips && !is_batch)
			return true;
		skips = is_batch = false;
	}
	return false;
}

void
state_rule_add(struct st_pool *pool, struct map_rule rule)
{
	struct map_rule *last = pool->rule_nr > 0 ? &pool->rules[pool->rule_nr - 1] : NULL;

	if (last != NULL && last->out_seq == 0 && last->kind == rule.kind &&
	    last->gap == rule.gap && last->value == rule.value && last->id + last->nr == rule.id) {
		last->nr += rule.nr;
		return;
	}
	pool->rules = must(mem_realloc(pool->rules, pool->rule_nr + 1, sizeof(rule)));
	pool->rules[pool->rule_nr++] = rule;
}

void
state_rules_cancel(struct st_pool *pool, uint32_t kind)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < pool->rule_nr; i++)
		if (pool->rules[i].kind != kind || pool->rules[i].out_seq != 0)
			pool->rules[nr++] = pool->rules[i];
	pool->rule_nr = nr;
}

uint32_t
state_rules_depart(struct st_pool *pool)
{
	uint32_t last_seq = 0;

	for (uint32_t i = 0; i < pool->target_nr; i++)
		last_seq = MAX(last_seq, MAX(pool->targets[i].out_seq, pool->targets[i].in_seq));
	for (uint32_t i = 0; i < pool->rule_nr; i++)
		last_seq = MAX(last_seq, map_rule_seq(&pool->rules[i]));
	for (uint32_t i = 0; i < pool->rule_nr; i++)
		if (pool->rules[i].out_seq == 0)
			pool->rules[i].out_seq = last_seq + 1;
	return last_seq + 1;
}

static uint64_t
rejoin_hash(const struct st_pool *pool)
{
	uint64_t hash = 0;

	for (uint32_t i = 0; i < pool->rule_nr; i++)
		if (pool->rules[i].kind == RULE_STAYS || pool->rules[i].kind == RULE_ORDER)
			hash = hash_bytes(&pool->rules[i], sizeof(*pool->rules), hash);
	return hash;
}

bool
state_rules_rejoin(struct st_pool *pool, bool any)
{
	uint64_t before = rejoin_hash(pool);

	state_rules_cancel(pool, RULE_STAYS);
	state_rules_cancel(pool, RULE_ORDER);
	for (uint32_t i = 0; any && i < pool->target_nr; i++)
		if (map_role_keeps(pool->targets[i].goal))
			state_rule_add(pool, (struct map_rule){.kind = RULE_STAYS,
							       .id = pool->targets[i].id,
							       .nr = 1});
	for (const struct st_target *t = pool->targets; any && t < st_records_end(pool); t++) {
		struct map_rule rule = {.kind = RULE_ORDER, .id = t->id, .nr = 1, .value = t->fseq};

		rule.gap = t->gap != 0 && t->in_seq == 0 ? t->gap : map_rule_own_record(t->out_seq);
		if (t->role == TGT_ROLE_PARTIAL)
			state_rule_add(pool, rule);
	}
	return rejoin_hash(pool) != before;
}

int
state_rules_load(struct st_pool *pool, const uint32_t *words, size_t nr)
{
	if (nr % MAP_RULE_WORDS != 0)
		return -DER_PROTO;
	free(pool->rules);
	pool->rules = nr > 0 ? mem_dup(words, nr * sizeof(*words)) : NULL;
	pool->rule_nr = pool->rules != NULL ? (uint32_t)(nr / MAP_RULE_WORDS) : 0;
	return nr > 0 && pool->rules == NULL ? -DER_NOMEM : 0;
}

/* Recorded losses refer to gaps by number, so a number must never be used again. Starting at the
 * map's version ensures that. */
uint32_t
state_gap_number(const struct st_pool *pool)
{
	uint32_t gap = pool->map_version;

	for (uint32_t i = 0; i < pool->rule_nr; i++)
		if (pool->rules[i].kind == RULE_SPLIT)
			gap = MAX(gap, pool->rules[i].value + 1);
	for (uint32_t i = pool->target_nr; i < st_record_nr(pool); i++)
		gap = MAX(gap, pool->targets[i].gap + 1);
	return gap;
}

struct st_target *
state_gap_to_share(const struct st_pool *pool, const struct st_target *t)
{
	for (struct st_target *g = pool->targets + pool->target_nr; g < st_records_end(pool); g++)
		if (g->id == t->id && g->order == ORDER_WAITS && g->fseq == t->fseq &&
		    g->lacks_from == t->lacks_from && g->copy_to == t->copy_to &&
		    memcmp(&g->absence, &t->absence, sizeof(t->absence)) == 0)
			return g;
	return NULL;
}

static void
gap_add(struct st_pool *pool, struct st_target t)
{
	pool->targets = must(mem_realloc(pool->targets, st_record_nr(pool) + 1, sizeof(t)));
	pool->targets[pool->target_nr + pool->gap_nr++] = t;
}

void
state_gap_open(struct st_pool *pool, uint32_t idx, uint32_t gap)
{
	struct st_target t = pool->targets[idx], *shared = state_gap_to_share(pool, &t);

	state_rule_add(
	    pool,
	    (struct map_rule){.kind = RULE_SPLIT, .id = t.id, .nr = 1, .gap = t.gap, .value = gap});
	if (shared != NULL) {
		st_target_set_decided(shared, MAX(shared->decided_fseq, t.decided_fseq));
		return;
	}
	st_target_on(&t, EV_WAIT);
	gap_add(pool, st_target_gap(&t, gap, 0));
}

void
state_gap_resyncing(struct st_pool *pool, uint32_t idx, uint32_t gap)
{
	struct st_target t = pool->targets[idx];

	state_rule_add(pool,
		       (struct map_rule){.kind = RULE_SPLIT, .id = t.id, .nr = 1, .value = gap});
	gap_add(pool, st_target_gap(&t, gap, 0));
}

void
state_gaps_rejoin(struct st_pool *pool, uint32_t in_seq)
{
	uint32_t gap = state_gap_number(pool);

	for (uint32_t i = 0; i < pool->target_nr; i++) {
		struct st_target t = pool->targets[i];

		if (!st_target_rejoins(&t))
			continue;
		st_target_set_goal(&t, t.role);
		gap_add(pool, st_target_gap(&t, gap, in_seq));
	}
}

void
state_gaps_close(struct st_pool *pool)
{
	uint32_t nr = 0;
	bool open = false;

	for (uint32_t i = pool->target_nr; i < st_record_nr(pool); i++) {
		const struct st_target *t = &pool->targets[i];

		if (t->role == TGT_ROLE_IN && t->state == TGT_ST_UPIN) {
			state_rule_add(
			    pool, (struct map_rule){
				      .kind = RULE_MERGE, .id = t->id, .nr = 1, .gap = t->gap});
			continue;
		}
		open |= t->role == TGT_ROLE_IN;
		pool->targets[pool->target_nr + nr++] = *t;
	}
	pool->gap_nr = nr;
	for (uint32_t kind = RULE_ABSENT; !open && kind <= RULE_MERGE; kind++)
		state_rules_cancel(pool, kind);
}
