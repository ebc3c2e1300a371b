/*
 * Records the groups that a rebuild skips (state_skip.h) as rules of the pool map, when targets
 * report them. From those rules it also concludes which groups have certainly got a new member in
 * an interim rebuild. state_groups.c leaves such groups out when it judges a failure.
 */
#include "server/mgmt/state/pools/state_skip.h"

#include "server/mgmt/state/pools/state_interim.h"
#include "server/mgmt/state/pools/state_rebuild.h"
#include "server/mgmt/state/pools/state_rule.h"

/* The most rules for single groups. Each rule slows placement down. */
enum { SINGLE_MAX = 32 };

/* Beyond SINGLE_MAX groups, an existing rule is widened instead. Many corrupt groups mostly share
 * one bad device, so the rule then covers all groups with the ranks that these have in common. One
 * of those ranks must be up, or the rule would cover every group of the failed rank. */
bool
state_group_skip(struct st_pool *pool, uint32_t hash, uint32_t ranks)
{
	struct map_rule *similar = NULL;
	uint32_t down = 0, nr = 0;

	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (st_target_absent(t))
			down |= skip_rank_bit(t->rank);
	for (uint32_t i = 0; i < pool->rule_nr; i++) {
		struct map_rule *rule = &pool->rules[i];

		if (rule->kind != RULE_SKIP || rule->out_seq != 0)
			continue;
		if (rule->id == SKIP_BY_RANKS ? (rule->gap & ~ranks) == 0 : rule->value == hash)
			return false;
		if (similar == NULL && (rule->gap == ranks || (rule->gap & ranks & ~down) != 0))
			similar = rule;
		nr++;
	}
	if (nr < SINGLE_MAX || similar == NULL || !state_interim_runs(pool)) {
		state_rule_add(pool, (struct map_rule){.kind = RULE_SKIP,
						       .nr = SKIP_UNTIL_ENTRY,
						       .gap = ranks,
						       .value = hash});
		return true;
	}
	similar->id = SKIP_BY_RANKS;
	similar->gap &= ranks;
	return true;
}

/* Return the first RULE_INTERIM of a finished batch that names the target, or NULL. */
static const struct map_rule *
interim_rule_of(const struct st_pool *pool, const struct st_target *t)
{
	for (uint32_t i = 0; i < pool->rule_nr && pool->rules[i].out_seq != 0; i++)
		if (pool->rules[i].kind == RULE_INTERIM &&
		    map_rule_has_target(&pool->rules[i], t->id))
			return &pool->rules[i];
	return NULL;
}

static bool
could_get_shards(const void *pool, const struct st_target *t)
{
	return t->role == TGT_ROLE_IN && interim_rule_of(pool, t) == NULL;
}

/* The answer is false after any history in which groups may have stayed for another reason. It is
 * also false while the replaced targets are members, unless stored_only is set, because programs
 * can still create wide objects that need their fault domains. */
bool
state_interims_complete(const struct state *st, const struct st_pool *pool, bool rank_level,
			bool stored_only)
{
	uint32_t first_ver = 0, last_seq = 0;

	for (uint32_t i = 0; i < pool->rule_nr && pool->rules[i].out_seq != 0; i++) {
		const struct map_rule *rule = &pool->rules[i];

		if (rule->kind != RULE_BATCH && rule->kind != RULE_SKIP &&
		    (rule->kind != RULE_INTERIM || rule->value != INTERIM_REPLACED))
			return false;
		if (rule->kind == RULE_INTERIM && first_ver == 0)
			first_ver = rule->map_ver;
		last_seq = rule->out_seq;
	}
	if (first_ver == 0 || pool->move.rest != 0)
		return false;
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		const struct map_rule *rule = interim_rule_of(pool, t);

		if (t->in_ver > first_ver || t->in_seq != 0 || t->recalled != 0 ||
		    (t->role == TGT_ROLE_PARTIAL && t->out_seq < last_seq))
			return false;
		if (rule == NULL)
			continue;
		if (t->state != TGT_ST_DOWN || t->up_ver > rule->map_ver ||
		    (t->role != TGT_ROLE_PARTIAL && !(t->role == TGT_ROLE_IN && stored_only)))
			return false;
	}
	return pool->move.width <=
	       state_census(st, pool, rank_level ? BY_RANK : BY_DOMAIN, could_get_shards, pool);
}

/* Tell whether the final batch out_seq has given the group a new member. It has if no rule skips
 * the group, and the group could do without its replaced members. */
static bool
moved_in_batch(const struct st_pool *pool, uint32_t out_seq, const struct st_group *g)
{
	uint32_t ranks = 0, replaced_nr = 0;

	for (uint32_t m = 0; m < g->nr; m++)
		ranks |= skip_rank_bit(g->members[m].own->rank);
	for (uint32_t i = 0; i < pool->rule_nr; i++) {
		const struct map_rule *rule = &pool->rules[i];

		if (rule->out_seq != out_seq)
			continue;
		if (rule->kind == RULE_SKIP &&
		    (rule->id == SKIP_BY_RANKS || (ranks & ~rule->gap) == 0))
			return false;
		for (uint32_t m = 0; rule->kind == RULE_BATCH && m < g->nr; m++)
			replaced_nr += map_rule_has_target(rule, g->members[m].own->id);
	}
	return replaced_nr > 0 && replaced_nr <= g->tolerated;
}

bool
state_group_has_moved(const struct st_pool *pool, const struct st_group *g)
{
	for (uint32_t i = 0; i < pool->rule_nr && pool->rules[i].out_seq != 0; i++)
		if (pool->rules[i].kind == RULE_BATCH &&
		    pool->rules[i].value == INTERIM_LAST_BATCH &&
		    moved_in_batch(pool, pool->rules[i].out_seq, g))
			return true;
	return false;
}
