/*
 * Pool maps: checking what came over the wire and preparing what placement needs.
 *
 * A map keeps the packed message it was made from, so that what this version of the program does
 * not know about is passed on. Fault domains are numbered in the order of their paths; a rank
 * without a path is a domain of its own. For both levels at which a container may ask for
 * separation (node and rank) the members of each domain are listed. Targets stay in the runs in
 * which they came, so a map needs only twelve bytes for each target.
 */
#include "cluster/map/map_internal.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/compare.h"
#include "base/hash.h"
#include "base/mem.h"
#include "proto/fault_path.h"
#include "cluster/map/map_msg.h"
#include "cluster/map/ring.h"

static void
map_free(struct pool_map *map)
{
	if (map == NULL)
		return;
	for (uint32_t i = 0; map->ranks != NULL && i < map->rank_nr; i++)
		free((char *)map->ranks[i].uri);
	for (int lvl = 0; lvl < MAP_LVL_NR; lvl++) {
		free(map->doms[lvl]);
		free(map->dom_runs[lvl]);
	}
	rings_destroy(map);
	map_free(map->goal);
	map_free(map->former);
	map_free(map->before);
	map_free(map->rest);
	free(map->rack_member_nr);
	free(map->ranks);
	free(map->runs);
	free(map->gaps);
	free(map->has_gap);
	free(map->rules);
	free(map->run_of_id);
	free(map->packed);
	free(map);
}

static void
map_freep(struct pool_map **map)
{
	map_free(*map);
}

struct pool_map *
pool_map_get(struct pool_map *map)
{
	atomic_fetch_add_explicit(&map->refs, 1, memory_order_relaxed);
	return map;
}

void
pool_map_put(struct pool_map *map)
{
	if (map != NULL && atomic_fetch_sub_explicit(&map->refs, 1, memory_order_acq_rel) == 1)
		map_free(map);
}

/* --- from the wire --- */

/* One rank of the message with what is needed to number the domains. */
struct rank_src {
	uint32_t rank;
	const Mgmt__Rank *msg;
	char path[24]; /* for a rank without a fault domain */
	uint32_t domain;
};

static const char *
rank_path(const struct rank_src *src)
{
	return src->path[0] != '\0' ? src->path : src->msg->fault_domain;
}

static int
cmp_path(const void *a, const void *b)
{
	const struct rank_src *x = *(const struct rank_src *const *)a;
	const struct rank_src *y = *(const struct rank_src *const *)b;

	return strcmp(rank_path(x), rank_path(y));
}

static int
cmp_rack(const void *a, const void *b)
{
	return fault_path_cmp_racks(rank_path(*(const struct rank_src *const *)a),
				    rank_path(*(const struct rank_src *const *)b));
}

static int
sort_ranks(const Mgmt__PoolMap *msg, struct rank_src **ret_srcs)
{
	CLEANUP(freep)
	struct rank_src *srcs = NULL;

	srcs = mem_calloc(msg->n_ranks, sizeof(*srcs));
	if (srcs == NULL)
		return -DER_NOMEM;
	for (size_t i = 0; i < msg->n_ranks; i++) {
		const Mgmt__Rank *r = msg->ranks[i];

		if (r->rank == MGMT_RANK_NONE || r->target_nr == 0)
			return -DER_INVAL;
		srcs[i].rank = r->rank;
		srcs[i].msg = r;
		if (r->fault_domain == NULL || r->fault_domain[0] == '\0')
			snprintf(srcs[i].path, sizeof(srcs[i].path), "/rank%u", r->rank);
	}
	qsort(srcs, msg->n_ranks, sizeof(*srcs), compare_u32);
	for (size_t i = 1; i < msg->n_ranks; i++)
		if (srcs[i].rank == srcs[i - 1].rank)
			return -DER_INVAL;
	*ret_srcs = steal_ptr(srcs);
	return 0;
}

/* It sorts the list. */
static void
number_racks(struct pool_map *map, const struct rank_src *srcs, struct rank_src **list)
{
	uint32_t rack = 0;

	qsort(list, map->rank_nr, sizeof(struct rank_src *), cmp_rack);
	for (uint32_t i = 0; i < map->rank_nr; i++) {
		rack += i > 0 && cmp_rack(&list[i - 1], &list[i]) != 0;
		map->doms[MAP_LVL_NODE][list[i]->domain].rack = rack;
		map->doms[MAP_LVL_RANK][list[i] - srcs].rack = rack;
	}
}

/* Give every rank the number of its node-level domain. */
static int
number_domains(struct pool_map *map, struct rank_src *srcs)
{
	CLEANUP(freep)
	struct rank_src **by_path = NULL;
	uint32_t nr = 0;

	by_path = mem_calloc(map->rank_nr, sizeof(struct rank_src *));
	map->doms[MAP_LVL_NODE] = mem_calloc(map->rank_nr, sizeof(struct map_domain));
	map->doms[MAP_LVL_RANK] = mem_calloc(map->rank_nr, sizeof(struct map_domain));
	if (by_path == NULL || map->doms[MAP_LVL_NODE] == NULL || map->doms[MAP_LVL_RANK] == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < map->rank_nr; i++)
		by_path[i] = &srcs[i];
	qsort(by_path, map->rank_nr, sizeof(struct rank_src *), cmp_path);
	for (uint32_t i = 0; i < map->rank_nr; i++) {
		const char *path = rank_path(by_path[i]);

		if (i == 0 || strcmp(path, rank_path(by_path[i - 1])) != 0)
			map->doms[MAP_LVL_NODE][nr++].key = hash_bytes(path, strlen(path), 0);
		by_path[i]->domain = nr - 1;
	}
	map->dom_nr[MAP_LVL_NODE] = nr;
	map->dom_nr[MAP_LVL_RANK] = map->rank_nr;
	for (uint32_t i = 0; i < map->rank_nr; i++)
		map->doms[MAP_LVL_RANK][i].key = hash_u64(srcs[i].msg->rank);
	if (!map->by_racks)
		return 0;
	number_racks(map, srcs, by_path);
	map->rack_member_nr = mem_calloc(nr, sizeof(*map->rack_member_nr));
	return map->rack_member_nr != NULL ? 0 : -DER_NOMEM;
}

static int
take_ranks(struct pool_map *map, const Mgmt__PoolMap *msg)
{
	CLEANUP(freep)
	struct rank_src *srcs = NULL;
	int rc;

	map->rank_nr = (uint32_t)msg->n_ranks;
	rc = sort_ranks(msg, &srcs) ?: number_domains(map, srcs);
	if (rc != 0)
		return rc;
	map->ranks = mem_calloc(map->rank_nr, sizeof(*map->ranks));
	if (map->ranks == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < map->rank_nr; i++) {
		const Mgmt__Rank *r = srcs[i].msg;

		map->ranks[i] = (struct map_rank){
		    .rank = r->rank,
		    .target_nr = r->target_nr,
		    .domain = srcs[i].domain,
		    .state = r->state,
		    .uri = mem_strdup(r->uri != NULL ? r->uri : ""),
		};
		if (map->ranks[i].uri == NULL)
			return -DER_NOMEM;
	}
	return 0;
}

static bool
state_valid(uint32_t state)
{
	return state == TGT_ST_UP || state == TGT_ST_UPIN || state == TGT_ST_DOWN ||
	       state == TGT_ST_DRAIN;
}

static struct map_target
target_of(const Mgmt__Target *t, const struct map_rank *rank)
{
	return (struct map_target){
	    .id = t->id,
	    .rank = t->rank,
	    .index = t->index,
	    .state = t->state,
	    .fseq = t->fseq,
	    .in_ver = t->in_ver,
	    .up_ver = t->up_ver,
	    .lacks_from = t->lacks_from,
	    .lacks_unsure = t->lacks_unsure,
	    .domain = rank->domain,
	    .role = t->role,
	    .out_seq = t->out_seq,
	    .in_seq = t->in_seq,
	    .goal = t->goal,
	    .copy = t->copy,
	};
}

static int
take_targets(struct pool_map *map, const Mgmt__PoolMap *msg)
{
	map->runs = mem_calloc(msg->n_targets, sizeof(*map->runs));
	if (map->runs == NULL)
		return -DER_NOMEM;
	for (size_t r = 0; r < msg->n_targets; r++) {
		const Mgmt__Target *t = msg->targets[r];
		struct map_run *run = &map->runs[map->run_nr++];
		const struct map_rank *rank = pool_map_rank_find(map, t->rank);

		if (rank == NULL || (uint64_t)t->index + t->more >= rank->target_nr ||
		    !state_valid(t->state) || t->role > TGT_ROLE_PARTIAL ||
		    t->goal > TGT_ROLE_PARTIAL || (uint64_t)t->id + t->more >= MAP_TARGET_ID_MAX ||
		    t->id < map->id_nr)
			return -DER_INVAL;
		run->first = target_of(t, rank);
		run->nr = t->more + 1;
		run->dom[MAP_LVL_NODE] = rank->domain;
		run->dom[MAP_LVL_RANK] = (uint32_t)(rank - map->ranks);
		run->rack = map->doms[MAP_LVL_NODE][rank->domain].rack;
		map->target_nr += run->nr;
		map->id_nr = t->id + run->nr;
	}
	return 0;
}

static int
take_gaps(struct pool_map *map, const Mgmt__PoolMap *msg)
{
	uint64_t nr = 0;

	for (size_t r = 0; r < msg->n_gaps; r++)
		nr += (uint64_t)msg->gaps[r]->more + 1;
	if (nr == 0 || nr > MAP_TARGET_ID_MAX)
		return nr == 0 ? 0 : -DER_INVAL;
	map->gaps = mem_calloc(nr, sizeof(*map->gaps));
	map->has_gap = mem_calloc(map->id_nr, sizeof(*map->has_gap));
	if (map->gaps == NULL || map->has_gap == NULL)
		return -DER_NOMEM;
	for (size_t r = 0; r < msg->n_gaps; r++) {
		const Mgmt__Target *run = msg->gaps[r];
		const struct map_rank *rank = pool_map_rank_find(map, run->rank);

		if (rank == NULL || run->gap == 0 || (uint64_t)run->id + run->more >= map->id_nr ||
		    !state_valid(run->state))
			return -DER_INVAL;
		for (uint32_t i = 0; i <= run->more; i++) {
			struct map_target *t = &map->gaps[map->gap_nr++];

			*t = target_of(run, rank);
			t->id += i;
			t->index += i;
			t->gap = run->gap;
			map->has_gap[t->id] = true;
		}
	}
	return 0;
}

static int
take_rules(struct pool_map *map, const Mgmt__PoolMap *msg)
{
	if (msg->n_rules % MAP_RULE_WORDS != 0)
		return -DER_INVAL;
	if (msg->n_rules == 0)
		return 0;
	map->rules = mem_dup(msg->rules, msg->n_rules * sizeof(*msg->rules));
	if (map->rules == NULL)
		return -DER_NOMEM;
	map->rule_nr = (uint32_t)(msg->n_rules / MAP_RULE_WORDS);
	return take_gaps(map, msg);
}

/* Give every target its goal as its role. Those that leave do so after all that left or entered
 * before, and new ones enter after that. If only a part moves, nobody leaves yet. Nor does
 * anybody before the last batch of a renewal. */
static void
reach_goals(struct pool_map *map, const Mgmt__PoolMap *msg, uint32_t below_seq)
{
	const bool drains_wait = map->renews && msg->goal_rest != 0 && msg->goal_rest != msg->rest;
	uint32_t last_seq = 0;
	bool kept = false, part = false, stay_out = false;

	for (uint32_t i = 0; i < map->run_nr; i++) {
		const struct map_target *t = &map->runs[i].first;

		last_seq = MAX(last_seq, MAX(t->out_seq, t->in_seq));
		kept |= map_role_keeps(t->goal);
	}
	for (uint32_t i = 0; i < map->rule_nr; i++)
		last_seq = MAX(last_seq, map_rule_seq(&map->rules[i]));
	for (uint32_t i = 0; i < map->rule_nr; i++) {
		if (map->rules[i].out_seq != 0)
			continue;
		map->rules[i].out_seq = last_seq + 1;
		part |= map->rules[i].kind == RULE_BATCH;
		stay_out |= map->rules[i].kind == RULE_STAYS && below_seq <= last_seq + 2;
	}
	if (msg->drops_rules && !part)
		map->rule_nr = map->gap_nr = 0;
	for (uint32_t i = 0; i < map->run_nr + map->gap_nr; i++) {
		struct map_target *t =
		    i < map->run_nr ? &map->runs[i].first : &map->gaps[i - map->run_nr];

		if ((part && t->role != TGT_ROLE_NEW) || (drains_wait && t->role == TGT_ROLE_IN))
			continue;
		if (t->role == TGT_ROLE_IN && t->goal != TGT_ROLE_IN)
			t->out_seq = last_seq + 1;
		if (t->role == TGT_ROLE_NEW && t->goal == TGT_ROLE_IN && kept)
			t->in_seq = last_seq + 2;
		if (!stay_out || t->goal != TGT_ROLE_IN)
			t->role = t->goal;
	}
}

/* Bring back the targets that left at out_seq or later. */
static void
undo_departures(struct pool_map *map, uint32_t out_seq)
{
	for (uint32_t i = 0; i < map->run_nr; i++) {
		struct map_target *t = &map->runs[i].first;

		if (t->role != TGT_ROLE_NEW && t->out_seq >= out_seq)
			t->role = TGT_ROLE_IN;
	}
}

/* Give the record the role that it had before it entered again at below_seq or later. */
static void
undo_return(const struct pool_map *map, struct map_target *t, uint32_t below_seq)
{
	const struct map_target *was = NULL;

	for (const struct map_target *g = map->gaps; g < map->gaps + map->gap_nr; g++)
		if (g->id == t->id && g->in_seq >= below_seq &&
		    (was == NULL || g->in_seq < was->in_seq))
			was = g;
	if (was == NULL)
		return;
	t->role = was->role;
	t->out_seq = was->out_seq;
	t->fseq = was->fseq;
	if (was->state != TGT_ST_UPIN) {
		t->state = was->state;
		t->gap = was->gap;
	}
}

/* Each target with a gap gets a run of its own for that. */
static int
undo_returns(struct pool_map *map, uint32_t below_seq)
{
	struct map_run *runs = mem_calloc(map->run_nr + 2 * (size_t)map->gap_nr, sizeof(*runs));
	uint32_t nr = 0;

	if (runs == NULL)
		return -DER_NOMEM;
	for (const struct map_run *run = map->runs; run < map->runs + map->run_nr; run++) {
		for (uint32_t i = 0, id = run->first.id; i < run->nr; i++, id++) {
			if (i > 0 && !map->has_gap[id] && !map->has_gap[id - 1]) {
				runs[nr - 1].nr++;
				continue;
			}
			runs[nr] = *run;
			runs[nr].first.id += i;
			runs[nr].first.index += i;
			runs[nr].nr = 1;
			undo_return(map, &runs[nr++].first, below_seq);
		}
	}
	free(map->runs);
	map->runs = runs;
	map->run_nr = nr;
	return 0;
}

/* Make new again what entered at below_seq or later. Returns the last in_seq of the others, or 0 if
 * no target that left before it keeps any shards. */
static uint32_t
undo_entries(struct pool_map *map, uint32_t below_seq)
{
	uint32_t join_seq = 0, kept_seq = UINT32_MAX;

	for (uint32_t i = 0; i < map->run_nr; i++) {
		struct map_target *t = &map->runs[i].first;

		if (t->in_seq >= below_seq)
			t->role = TGT_ROLE_NEW;
		else
			join_seq = MAX(join_seq, t->in_seq);
		if (map_role_keeps(t->role))
			kept_seq = MIN(kept_seq, t->out_seq);
	}
	join_seq = kept_seq < join_seq ? join_seq : 0;
	for (uint32_t i = 0; i < map->rule_nr; i++) {
		uint32_t seq = map_rule_seq(&map->rules[i]);

		if (seq > map->rules[i].out_seq && seq >= join_seq && seq < below_seq) {
			join_seq = seq;
			map->rejoins = true;
		}
	}
	return join_seq;
}

/* No place of a rank may hold two targets. */
static int
check_places(const struct pool_map *map)
{
	CLEANUP(freep)
	uint32_t *first = NULL;
	CLEANUP(freep)
	uint8_t *taken = NULL;
	uint64_t nr = 0;

	first = mem_calloc(map->rank_nr, sizeof(*first));
	if (first == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < map->rank_nr; i++) {
		first[i] = (uint32_t)nr;
		nr += map->ranks[i].target_nr;
		if (nr > MAP_TARGET_ID_MAX)
			return -DER_INVAL;
	}
	taken = mem_calloc(nr, 1);
	if (taken == NULL)
		return -DER_NOMEM;
	for (uint32_t r = 0; r < map->run_nr; r++) {
		const struct map_run *run = &map->runs[r];
		uint8_t *places = &taken[first[run->dom[MAP_LVL_RANK]] + run->first.index];

		if (memchr(places, 1, run->nr) != NULL)
			return -DER_INVAL;
		memset(places, 1, run->nr);
	}
	return 0;
}

/* --- what placement needs --- */

static int
list_members(struct pool_map *map, enum map_level lvl)
{
	struct map_domain *doms = map->doms[lvl];
	uint32_t *runs = mem_calloc(map->run_nr, sizeof(uint32_t));
	uint32_t off = 0;

	map->dom_runs[lvl] = runs;
	if (runs == NULL)
		return -DER_NOMEM;
	for (uint32_t r = 0; r < map->run_nr; r++)
		doms[map->runs[r].dom[lvl]].run_nr += map->runs[r].first.role != TGT_ROLE_NEW;
	for (uint32_t d = 0; d < map->dom_nr[lvl]; d++) {
		doms[d].runs = runs + off;
		off += doms[d].run_nr;
		if (doms[d].run_nr > 0)
			map->member_dom_nr[lvl]++;
		doms[d].run_nr = 0;
	}
	for (uint32_t r = 0; r < map->run_nr; r++) {
		struct map_domain *dom = &doms[map->runs[r].dom[lvl]];

		if (map->runs[r].first.role == TGT_ROLE_NEW)
			continue;
		runs[dom->runs - runs + dom->run_nr++] = r;
		dom->member_nr += map->runs[r].nr;
		map->usable_dom_nr[lvl] += !dom->usable && map->runs[r].first.role == TGT_ROLE_IN;
		dom->usable |= map->runs[r].first.role == TGT_ROLE_IN;
	}
	return 0;
}

/*
 * log2 of the slots: at least four times the targets that the pool was made with, so that it can
 * grow without moving what it need not. This changes only with other seats, or when a pool
 * grows beyond all its slots: then everything moves, once.
 */
static uint32_t
slot_bits(const struct pool_map *map)
{
	uint32_t last_id = 0;
	uint32_t first_nr = 0;
	uint32_t bits = 0;

	for (uint32_t i = 0; i < map->run_nr; i++) {
		if (map->runs[i].seat.in_ver == 1)
			first_nr = map->runs[i].slot + map->runs[i].nr;
		if (map->runs[i].first.role != TGT_ROLE_NEW)
			last_id = map->runs[i].slot + map->runs[i].nr - 1;
	}
	while ((1u << bits) < first_nr)
		bits++;
	bits += 2;
	while ((1u << bits) <= last_id)
		bits++;
	return bits;
}

/* Shuffled with fixed numbers: the same in every process. */
static void
make_sbox(struct pool_map *map)
{
	uint32_t nr = map->slot_bits < 8 ? 1u << map->slot_bits : 256;

	for (uint32_t i = 0; i < nr; i++) {
		uint32_t j = (uint32_t)(hash_u64(0x5b0c5b0c + i) % (i + 1));

		map->sbox[i] = map->sbox[j];
		map->sbox[j] = (uint8_t)i;
	}
}

/* Fill the three tables for lookups, which share one allocation. */
static int
index_runs(struct pool_map *map)
{
	const size_t size = ((size_t)map->id_nr + map->slot_nr + map->target_nr) * sizeof(uint32_t);

	map->run_of_id = mem_alloc(size);
	if (map->run_of_id == NULL)
		return -DER_NOMEM;
	memset(map->run_of_id, 0xff, size);
	map->run_of_slot = map->run_of_id + map->id_nr;
	map->ids = map->run_of_slot + map->slot_nr;
	for (uint32_t r = 0; r < map->all_run_nr; r++) {
		for (uint32_t i = 0; i < map->runs[r].nr; i++) {
			map->run_of_id[map->runs[r].first.id + i] = r;
			if (r < map->run_nr)
				map->run_of_slot[map->runs[r].slot + i] = r;
		}
	}
	for (uint32_t id = 0, nr = 0; id < map->id_nr; id++)
		if (map->run_of_id[id] != MAP_NO_RUN)
			map->ids[nr++] = id;
	return 0;
}

static int
prepare(struct pool_map *map, struct map_seats seats)
{
	int rc;

	map_seats_apply(map, seats);
	rc = map->run_nr > 0 ? index_runs(map) : -DER_INVAL;
	if (rc != 0)
		return rc;
	map->slot_bits = slot_bits(map);
	make_sbox(map);
	for (const struct map_run *run = map->runs; run < map->runs + map->run_nr; run++) {
		if (run->first.role != TGT_ROLE_NEW)
			map->member_nr += run->nr;
		if (run->first.role != TGT_ROLE_NEW && map->by_racks)
			map->rack_member_nr[run->rack] += run->nr;
		if (map_target_active(&run->first))
			map->active_nr += run->nr;
	}
	return list_members(map, MAP_LVL_NODE) ?: list_members(map, MAP_LVL_RANK) ?: rings_create(map);
}

/* Which layout of a message is meant. All zero is the present one. */
struct moment {
	bool of_goals;
	bool of_rest;
	uint32_t before_out_seq;
};

/* During a renewal, the buckets that have moved have the next seats. */
static struct map_seats
seats_at(const Mgmt__PoolMap *msg, struct moment at)
{
	if (msg->n_next_seats > 0 && !at.of_rest && (at.of_goals || msg->rest != 0))
		return map_seats_of(msg->next_seats, msg->n_next_seats);
	return map_seats_of(msg->seats, msg->n_seats);
}

static int
layout_create(const Mgmt__PoolMap *msg, struct moment at, uint32_t below_seq,
	      struct pool_map **ret_map)
{
	CLEANUP(map_freep)
	struct pool_map *map = NULL;
	int rc;

	if (msg->base_version != 0 || msg->pool_uuid.len != sizeof(uuid_t) || msg->n_targets == 0 ||
	    msg->n_ranks == 0 || msg->n_targets > MAP_TARGET_ID_MAX ||
	    msg->n_ranks > MAP_TARGET_ID_MAX || msg->n_seats % MAP_SEAT_WORDS != 0 ||
	    msg->n_next_seats % MAP_SEAT_WORDS != 0)
		return -DER_INVAL;
	map = mem_new(struct pool_map);
	if (map == NULL)
		return -DER_NOMEM;
	atomic_init(&map->refs, 1);
	map->version = msg->version;
	map->features = msg->features;
	map->by_racks = msg->by_racks;
	map->renews = msg->n_next_seats > 0;
	memcpy(map->uuid, msg->pool_uuid.data, sizeof(uuid_t));
	rc = take_ranks(map, msg) ?: take_targets(map, msg) ?: check_places(map);
	if (rc == 0 && at.before_out_seq == 0)
		rc = take_rules(map, msg);
	if (rc == 0 && at.of_goals)
		reach_goals(map, msg, below_seq);
	if (rc == 0 && below_seq != UINT32_MAX && map->gap_nr > 0)
		rc = undo_returns(map, below_seq);
	if (rc == 0 && at.before_out_seq != 0)
		undo_departures(map, at.before_out_seq);
	for (uint32_t i = 0; rc == 0 && at.of_rest && i < map->run_nr; i++)
		if ((map->runs[i].first.copy & TGT_COPY_ENTERING) != 0)
			map->runs[i].first.role = TGT_ROLE_NEW;
	/* A part without an end is that which an extension has moved. */
	for (uint32_t i = 0; rc == 0 && at.of_rest && i < map->rule_nr; i++)
		if (map->rules[i].kind == RULE_BATCH && map->rules[i].value == UINT32_MAX)
			map->rules[i].nr = 0;
	if (rc == 0) {
		map->join_seq = undo_entries(map, below_seq);
		map->rows_by_node =
		    msg->rows_by_node ||
		    (seats_at(msg, at).nr == 0 && map->rank_nr == map->dom_nr[MAP_LVL_NODE]);
		rc = prepare(map, seats_at(msg, at));
	}
	if (rc == 0)
		*ret_map = steal_ptr(map);
	return rc;
}

/* With the layouts before it. */
static int
chain_create(const Mgmt__PoolMap *msg, struct moment at, struct pool_map **ret_map)
{
	int rc = layout_create(msg, at, UINT32_MAX, ret_map);

	for (struct pool_map *map = *ret_map; rc == 0 && map->join_seq != 0; map = map->before)
		rc = layout_create(msg, at, map->join_seq, &map->before);
	return rc;
}

/* Also with that of the groups which an extension has not moved yet. */
static int
layouts_create(const Mgmt__PoolMap *msg, struct moment at, struct pool_map **ret_map)
{
	uint32_t rest_nr = at.of_goals ? msg->goal_rest : msg->rest;
	int rc = chain_create(msg, at, ret_map);

	if (rc != 0 || rest_nr == 0)
		return rc;
	at.of_rest = true;
	(*ret_map)->rest_nr = rest_nr;
	return chain_create(msg, at, &(*ret_map)->rest);
}

static bool
has_goals(const struct pool_map *map)
{
	for (uint32_t i = 0; i < map->all_run_nr; i++)
		if (map->runs[i].first.goal != map->runs[i].first.role)
			return true;
	return false;
}

/* The last departure of a target with all of these flags, or 0. */
static uint32_t
last_departure(const struct pool_map *map, uint32_t flags)
{
	uint32_t seq = 0;

	for (uint32_t i = 0; i < map->all_run_nr; i++) {
		const struct map_target *t = &map->runs[i].first;

		if ((t->copy & flags) == flags && t->role != TGT_ROLE_IN && t->role != TGT_ROLE_NEW)
			seq = MAX(seq, t->out_seq);
	}
	return seq;
}

static int
formers_create(const Mgmt__PoolMap *msg, struct pool_map *map)
{
	int rc = 0;

	for (; rc == 0 && map != NULL; map = map->former) {
		uint32_t seq = last_departure(map, TGT_COPY_FORMER | TGT_COPY_RECALLED);

		if (seq != 0)
			rc = layouts_create(msg, (struct moment){.before_out_seq = seq},
					    &map->former);
	}
	return rc;
}

int
pool_map_from_msg(const struct Mgmt__PoolMap *msg, struct pool_map **ret_map)
{
	CLEANUP(map_freep)
	struct pool_map *map = NULL;
	int rc = layouts_create(msg, (struct moment){0}, &map);
	bool recalls = rc == 0 && last_departure(map, TGT_COPY_RECALLED) != 0;

	if (rc == 0 &&
	    (recalls || has_goals(map) || msg->drops_rules || msg->goal_rest != msg->rest))
		rc = layouts_create(msg, (struct moment){.of_goals = true}, &map->goal);
	if (rc == 0 && recalls)
		rc = formers_create(msg, map);
	if (rc != 0)
		return rc;
	map->move = (struct map_move){
	    .phase = msg->move_phase,
	    .copied_to = msg->copied_to,
	    .begin_ver = msg->move_begin_ver,
	    .layout_ver = msg->layout_ver,
	    .loss_ver = msg->loss_ver,
	    .width = msg->width,
	    .partial_fac = {msg->partial_node_fac, msg->partial_rank_fac},
	    .recalls = recalls,
	    .unconfirmed = msg->unconfirmed,
	    .kept_ver = msg->kept_ver,
	    .rest = msg->rest,
	    .goal_rest = msg->goal_rest,
	};
	map->packed_len = mgmt__pool_map__get_packed_size(msg);
	map->packed = mem_alloc(map->packed_len);
	if (map->packed == NULL)
		return -DER_NOMEM;
	mgmt__pool_map__pack(msg, map->packed);
	*ret_map = steal_ptr(map);
	return 0;
}

int
pool_map_pack(const struct pool_map *map, uint8_t **ret_buf, size_t *ret_len)
{
	uint8_t *buf = mem_dup(map->packed, map->packed_len);

	if (buf == NULL)
		return -DER_NOMEM;
	*ret_buf = buf;
	*ret_len = map->packed_len;
	return 0;
}

int
pool_map_unpack(const uint8_t *buf, size_t len, struct pool_map **ret_map)
{
	Mgmt__PoolMap *msg = mgmt__pool_map__unpack(NULL, len, buf);
	int rc;

	if (msg == NULL)
		return -DER_INVAL;
	rc = pool_map_from_msg(msg, ret_map);
	mgmt__pool_map__free_unpacked(msg, NULL);
	return rc;
}

int
pool_map_update(struct pool_map *base, const struct Mgmt__PoolMap *msg, struct pool_map **ret_map)
{
	CLEANUP(freep)
	uint8_t *whole = NULL;
	Mgmt__PoolMap *old;
	size_t len;
	int rc;

	if (msg->base_version == 0)
		return pool_map_from_msg(msg, ret_map);
	if (base == NULL || base->version < msg->base_version)
		return -DER_STALE;
	if (base->version >= msg->version) {
		*ret_map = pool_map_get(base);
		return 0;
	}
	old = mgmt__pool_map__unpack(NULL, base->packed_len, base->packed);
	if (old == NULL)
		return -DER_NOMEM;
	rc = map_msg_merge(old, msg, &whole, &len);
	mgmt__pool_map__free_unpacked(old, NULL);
	return rc != 0 ? rc : pool_map_unpack(whole, len, ret_map);
}

/* --- looking things up --- */

uint32_t
pool_map_version(const struct pool_map *map)
{
	return map->version;
}

uint64_t
pool_map_features(const struct pool_map *map)
{
	return map->features;
}

void
pool_map_uuid(const struct pool_map *map, uuid_t ret_uuid)
{
	memcpy(ret_uuid, map->uuid, sizeof(uuid_t));
}

uint32_t
pool_map_target_nr(const struct pool_map *map)
{
	return map->target_nr;
}

uint32_t
pool_map_target_active_nr(const struct pool_map *map)
{
	return map->active_nr;
}

uint32_t
pool_map_member_nr(const struct pool_map *map)
{
	return map->member_nr;
}

uint32_t
pool_map_rank_nr(const struct pool_map *map)
{
	return map->rank_nr;
}

uint32_t
pool_map_member_domain_nr(const struct pool_map *map, bool rank_level)
{
	return map->member_dom_nr[rank_level ? MAP_LVL_RANK : MAP_LVL_NODE];
}

uint32_t
pool_map_usable_domain_nr(const struct pool_map *map, bool rank_level)
{
	const enum map_level lvl = rank_level ? MAP_LVL_RANK : MAP_LVL_NODE;

	return MIN(map->usable_dom_nr[lvl], (map->rest ?: map)->usable_dom_nr[lvl]);
}

/* The last batch also drains the ranks that keep their seats, which concerns every bucket. */
const struct map_move *
pool_map_move(const struct pool_map *map)
{
	return &map->move;
}

const struct pool_map *
pool_map_goal(const struct pool_map *map)
{
	return map->goal;
}

const struct pool_map *
pool_map_former(const struct pool_map *map)
{
	return map->former;
}

struct map_target
pool_map_target(const struct pool_map *map, uint32_t idx)
{
	return pool_map_target_find(map, idx < map->target_nr ? map->ids[idx] : MAP_NO_TARGET);
}

struct map_target
pool_map_target_find(const struct pool_map *map, uint32_t id)
{
	struct map_target t = {.id = MAP_NO_TARGET};

	if (id >= map->id_nr)
		return t;
	if (map->run_of_id[id] == MAP_NO_RUN) { /* the pool has forgotten it */
		t.rank = MGMT_RANK_NONE;
		t.state = TGT_ST_DOWN;
		t.role = t.goal = TGT_ROLE_OUT;
		return t;
	}
	t = map_run_of(map, id)->first;
	t.index += id - t.id;
	t.id = id;
	return t;
}

const struct map_rank *
pool_map_rank(const struct pool_map *map, uint32_t idx)
{
	return idx < map->rank_nr ? &map->ranks[idx] : NULL;
}

const struct map_rank *
pool_map_rank_find(const struct pool_map *map, uint32_t rank)
{
	return bsearch(&rank, map->ranks, map->rank_nr, sizeof(*map->ranks), compare_u32);
}
