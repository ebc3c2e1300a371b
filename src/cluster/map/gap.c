/*
 * Answers queries about the gaps and rules of a pool map (rule.h), for placement and for resyncs.
 *
 * A target has its own record, and one more for each gap. A gap stands for the target in the groups
 * whose resync must wait for other members. This file finds the record that counts in a given
 * group, and the record that resyncs next. The last functions look for the rules of an interim
 * rebuild (interim.h).
 */
#include <string.h>

#include "cluster/map/absence.h"
#include "cluster/map/interim.h"
#include "cluster/map/map_internal.h"

static bool
has_gap(const struct pool_map *map, uint32_t id)
{
	return map->gap_nr > 0 && id < map->id_nr && map->has_gap[id];
}

/* Replay the rules for one group. The RULE_ABSENT rules describe the members that were absent, and
 * the RULE_SPLIT after them moves a member into a gap if it had to wait in this group. A RULE_MERGE
 * moves it back. */
void
map_gaps_at(const struct pool_map *map, uint32_t out_seq, const uint32_t *ids, uint32_t nr,
	    uint32_t tolerated, uint32_t *ret_gaps)
{
	struct absence_group group = {.tolerated = tolerated};
	bool any = out_seq != 0; /* the gaps of an earlier departure may be gone by now */
	bool resyncs = false;

	memset(ret_gaps, 0, nr * sizeof(*ret_gaps));
	for (uint32_t m = 0; m < nr; m++)
		any |= has_gap(map, ids[m]);
	for (uint32_t i = 0; any && i < map->rule_nr; i++) {
		const struct map_rule *rule = &map->rules[i];

		if (rule->out_seq != out_seq)
			continue;
		for (uint32_t m = 0; m < nr; m++) {
			if (!map_rule_has_target(rule, ids[m]) || rule->gap != ret_gaps[m])
				continue;
			if (rule->kind == RULE_ABSENT && rule->value == ABSENCE_NEED_RESYNC)
				resyncs = true;
			else if (rule->kind == RULE_ABSENT)
				absence_group_add(&group, rule->value);
			else if (rule->kind == RULE_SPLIT &&
				 (resyncs ? !absence_group_missed_nothing(&group)
					  : absence_group_waits(&group)))
				ret_gaps[m] = rule->value;
			else if (rule->kind == RULE_MERGE)
				ret_gaps[m] = 0;
		}
		if (rule->kind == RULE_SPLIT) {
			group = (struct absence_group){.tolerated = tolerated};
			resyncs = false;
		}
	}
}

void
pool_map_gaps_of(const struct pool_map *map, const uint32_t *ids, uint32_t nr, uint32_t tolerated,
		 uint32_t *ret_gaps)
{
	map_gaps_at(map, 0, ids, nr, tolerated, ret_gaps);
}

const struct map_target *
map_gap_find(const struct pool_map *map, uint32_t id, uint32_t gap)
{
	for (uint32_t i = 0; gap != 0 && i < map->gap_nr; i++)
		if (map->gaps[i].id == id && map->gaps[i].gap == gap)
			return &map->gaps[i];
	return NULL;
}

uint32_t
pool_map_record_nr(const struct pool_map *map)
{
	return map->target_nr + map->gap_nr;
}

struct map_target
pool_map_record(const struct pool_map *map, uint32_t idx)
{
	return idx < map->target_nr ? pool_map_target(map, idx) : map->gaps[idx - map->target_nr];
}

struct map_target
pool_map_record_find(const struct pool_map *map, uint32_t id, uint32_t gap)
{
	const struct map_target *t = map_gap_find(map, id, gap);

	return t != NULL ? *t : pool_map_target_find(map, id);
}

struct map_target
pool_map_lagging(const struct pool_map *map, uint32_t id)
{
	for (uint32_t i = 0; has_gap(map, id) && i < map->gap_nr; i++)
		if (map->gaps[i].id == id && map->gaps[i].lacks_from != 0)
			return map->gaps[i];
	return pool_map_target_find(map, id);
}

struct map_target
pool_map_resyncing(const struct pool_map *map, uint32_t id)
{
	struct map_target next = pool_map_target_find(map, id);

	for (uint32_t i = 0; has_gap(map, id) && i < map->gap_nr; i++) {
		const struct map_target *t = &map->gaps[i];

		if (t->id == id && map_target_resyncs(t) &&
		    (!map_target_resyncs(&next) || t->fseq > next.fseq ||
		     (t->fseq == next.fseq && t->lacks_from < next.lacks_from)))
			next = *t;
	}
	return next;
}

/* A resync waits for the targets that failed later, because they may have newer writes. Targets of
 * one rank share no group. So a target does not wait for a failed device of its own rank while all
 * other ranks are up to date. */
bool
pool_map_waits_for_later(const struct pool_map *map, const struct map_target *own)
{
	bool later = false, needed = false;

	if ((own->copy & TGT_COPY_OVERTAKES) != 0)
		return false;
	for (uint32_t i = 0; i < map->all_run_nr + map->gap_nr; i++) {
		const struct map_target *t =
		    i < map->all_run_nr ? &map->runs[i].first : &map->gaps[i - map->all_run_nr];

		if (t->lacks_from == 0)
			continue;
		later |= t->fseq > own->fseq;
		needed |= t->rank != own->rank || (t->fseq > own->fseq && t->state != TGT_ST_DOWN);
	}
	return later && needed;
}

bool
pool_map_may_skip(const struct pool_map *map)
{
	for (uint32_t i = 0; i < map->rule_nr; i++)
		if (map->rules[i].kind == RULE_INTERIM && map->rules[i].out_seq == 0)
			return map->rule_nr < SKIP_RULE_MAX;
	return false;
}

/* The result is an upper bound, and not an exact count. */
uint32_t
pool_map_interim_rank_nr(const struct pool_map *map)
{
	uint32_t nr = 0, last = UINT32_MAX;

	for (uint32_t i = 0; i < map->rule_nr; i++) {
		const struct map_rule *rule = &map->rules[i];

		for (uint32_t k = 0;
		     rule->kind == RULE_INTERIM && rule->out_seq == 0 && k < rule->nr; k++) {
			uint32_t rank = pool_map_target_find(map, rule->id + k).rank;

			nr += rank != last;
			last = rank;
		}
	}
	return nr;
}

bool
pool_map_has_skipped(const struct pool_map *map)
{
	for (uint32_t i = 0; i < map->rule_nr; i++)
		if (map->rules[i].kind == RULE_SKIP)
			return true;
	return false;
}
