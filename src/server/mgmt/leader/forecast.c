/*
 * Forecasts how full a pool's targets get after a rebuild (health/README.md, "Forecasts"), for
 * health, drains and rebuilds. The service knows no objects, so it places samples of the default
 * classes, with and without the lost servers. It uses a copy of the layout, so that it can yield.
 * That copy is also the key of the cached result.
 */
#include "server/mgmt/leader/forecast.h"

#include <sys/param.h>

#include "base/hash.h"
#include "proto/default_class.h"
#include "cluster/map/map_msg.h"
#include "cluster/map/racks.h"
#include "proto/fault_path.h"
#include "proto/object/catch_proto.h"
#include "runtime/answers.h"
#include "server/mgmt/state/old_hooks.h"
#include "server/mgmt/state/pools/state_groups.h"
#include "server/mgmt/state/pools/state_seats.h"

enum {
	SAMPLE_GROUP_NR = 4096, /* the least size of a sample */
	SAMPLE_OBJECT_NR = 8,
	SLICE_NR = 256,     /* groups that are placed between two yields */
	SERVER_KIND_NR = 8, /* so many different servers are tried */
};

struct key {
	uint8_t rd_facs; /* a bit for each */
	bool rank_level, with_losses, may_renew;
	uint8_t layout[]; /* a packed Mgmt.PoolMap */
};

/* Consecutive targets of a rank. */
struct run {
	Mgmt__Target *t;
	const char *path;
	uint32_t server, rack;           /* numbers that identify them */
	uint32_t server_size, rack_size; /* in targets, after the pending changes */
	uint32_t goal;                   /* without a further loss */
};

struct study {
	struct arena arena;
	struct key *key;
	size_t layout_len;
	Mgmt__PoolMap *msg;
	struct run *runs; /* by rack, and then with the largest server first */
	uint32_t *loads;  /* by target id */
	uint32_t run_nr, id_nr, class_nr;
	struct sample {
		struct oclass_shape shape;
		double settled; /* the load of the fullest target after the pending changes */
	} classes[2 * DAOS_PROP_CO_REDUN_RF4];
	struct forecast *result;
};

static int
rack_compare(const struct study *s, const struct run *x, const struct run *y)
{
	return s->msg->by_racks ? fault_path_cmp_racks(x->path, y->path) : 0;
}

static int
run_compare(const void *a, const void *b, void *s)
{
	const struct run *x = a, *y = b;
	int order = rack_compare(s, x, y) ?: (int)y->server_size - (int)x->server_size;

	return order ?: strcmp(x->path, y->path) ?: (int)x->t->id - (int)y->t->id;
}

static void
runs_arrange(struct study *s, const struct pool_map *map)
{
	struct run *v = s->runs;

	for (uint32_t i = 0; i < s->run_nr; i++) {
		Mgmt__Target *t = s->msg->targets[i];
		size_t idx = pool_map_rank_find(map, t->rank) - pool_map_rank(map, 0);

		v[i] = (struct run){t, s->msg->ranks[idx]->fault_domain, .goal = t->goal};
	}
	qsort_r(v, s->run_nr, sizeof(*v), run_compare, s);
	for (struct run *r = v; r < v + s->run_nr; r++) {
		bool joins = r > v && (s->key->rank_level ? r[-1].t->rank == r->t->rank
							  : strcmp(r[-1].path, r->path) == 0);

		r->server = joins ? r[-1].server : r - v;
		r->rack = r > v && rack_compare(s, r - 1, r) == 0 ? r[-1].rack : r - v;
		v[r->server].server_size += r->goal == TGT_ROLE_IN ? r->t->more + 1 : 0;
		v[r->rack].rack_size += r->goal == TGT_ROLE_IN ? r->t->more + 1 : 0;
	}
	for (struct run *r = v; r < v + s->run_nr; r++) {
		r->server_size = v[r->server].server_size;
		r->rack_size = v[r->rack].rack_size;
	}
	qsort_r(v, s->run_nr, sizeof(*v), run_compare, s);
}

/* Return how many members of the sample the fullest target has. Equal servers of one rack get the
 * same share, and counting them together keeps the error of a small sample low. */
static double co_fn
fullest_load(struct study *s, const struct pool_map *map, const struct oclass_shape *shape)
{
	struct place_shard members[PLACE_SHARD_MAX];
	/* Between two batches, entering targets have only a part of their share, so they are summed
	 * apart. Those that leave have the size 0. Either kind may be the fullest. */
	const bool is_midway = pool_map_goal(map) != NULL && s->msg->rest != 0;
	struct {
		double load;
		uint32_t target_nr;
	} sums[2] = {};
	double most = 0;

	memset(s->loads, 0, s->id_nr * sizeof(*s->loads));
	for (uint32_t i = 0; i < MAX(SAMPLE_GROUP_NR, SAMPLE_OBJECT_NR * shape->group_nr); i++) {
		const daos_obj_id_t oid = {.lo = 1 + i / shape->group_nr};

		if (i % SLICE_NR == 0)
			co_yield();
		if (place_group(map, oid, shape, i % shape->group_nr, members) != 0)
			return 0;
		for (uint32_t m = 0; m < shape->group_size; m++)
			s->loads[members[m].target_id] += !members[m].vacant;
	}
	for (const struct run *r = s->runs, *last = r + s->run_nr - 1; r <= last; r++) {
		const struct map_target t = pool_map_target_find(map, r->t->id);
		auto sum = &sums[is_midway && (t.copy & TGT_COPY_ENTERING) != 0];

		if (t.role == TGT_ROLE_IN && t.state != TGT_ST_DOWN) {
			for (uint32_t id = t.id; id <= t.id + r->t->more; id++, sum->target_nr++)
				sum->load += s->loads[id];
		}
		if (r == last || r[1].rack != r->rack || r[1].server_size != r->server_size) {
			for (sum = sums; sum < sums + 2; sum++)
				most = MAX(most, sum->load / MAX(sum->target_nr, 1));
			memset(sums, 0, sizeof(sums));
		}
	}
	return most;
}

/* Raise *growth to that of the worst class under the goals of this map. */
static void co_fn
growth_measure(struct study *s, const struct pool_map *map, double *growth)
{
	for (const struct sample *c = s->classes; c < s->classes + s->class_nr; c++) {
		const double load = fullest_load(s, pool_map_goal(map), &c->shape);

		*growth = MAX(*growth, load / c->settled);
	}
}

/* Tell whether the goals take most of the seats from some rack. */
static bool
depletes_rack(const struct study *s)
{
	const struct map_seats seats = s->msg->n_next_seats > 0
					   ? map_seats_of(s->msg->next_seats, s->msg->n_next_seats)
					   : map_seats_of(s->msg->seats, s->msg->n_seats);
	int64_t excess = 0;

	for (const struct run *r = s->runs, *last = r + s->run_nr - 1; r <= last; r++) {
		if (r->t->goal != TGT_ROLE_NEW && !state_seat_is_gone(seats, r->t->rank))
			excess += (r->t->goal == TGT_ROLE_IN ? -1 : 1) * ((int64_t)r->t->more + 1);
		if (r < last && r[1].rack == r->rack)
			continue;
		if (excess > 0)
			return true;
		excess = 0;
	}
	return false;
}

/* A rebuild spreads the data of a depleted rack over all racks. Once its servers are removed, the
 * pool gets the seats of a new one (state_seats.c), and the rack may get its whole share back. */
static int co_fn
renewal_measure(struct study *s, double *growth)
{
	Mgmt__PoolMap renewed = *s->msg;
	struct map_seats seats = {.nr = renewed.n_ranks};
	struct pool_map *map;
	int rc;

	if (!s->key->may_renew || !renewed.by_racks || !depletes_rack(s))
		return 0;
	seats.v = arena_alloc(&s->arena, seats.nr * sizeof(*seats.v));
	if (seats.v == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < seats.nr; i++)
		seats.v[i].holder = renewed.ranks[i]->rank;
	for (const struct run *r = s->runs; r < s->runs + s->run_nr; r++) {
		struct map_seat *seat = map_seat_find(seats, r->t->rank);

		if (r->t->goal != TGT_ROLE_IN)
			continue;
		*seat = map_seat_of((struct map_seats){0}, r->t->rank, r->t->id - r->t->index, 1,
				    hash_bytes(r->path, strlen(r->path), 0));
		seat->shard_max = s->id_nr;
	}
	renewed.next_seats = (uint32_t *)seats.v;
	renewed.n_next_seats = (size_t)seats.nr * MAP_SEAT_WORDS;
	renewed.rest = 0;
	/* No renewal begins with seats that make no valid map, or that make a class wide. */
	rc = pool_map_from_msg(&renewed, &map);
	if (rc != 0)
		return rc == -DER_NOMEM ? rc : 0;
	if (!pool_map_rack_renewal_widens(map, false) && !pool_map_rack_renewal_widens(map, true))
		growth_measure(s, map, growth);
	pool_map_put(map);
	return 0;
}

/* Try the loss of a rack, or of the servers from this one on. Servers of one rack are the worst,
 * because their data may have to stay in that rack. */
static int co_fn
loss_try(struct study *s, enum loss_kind kind, const struct run *first)
{
	const uint32_t server_nr = kind == LOSS_SERVERS ? s->result->rd_fac : 1;
	struct pool_map *map = NULL;
	int rc;

	for (uint32_t i = 0, seen_nr = 0, last = UINT32_MAX; i < s->run_nr; i++) {
		const struct run *r = &s->runs[(first - s->runs + i) % s->run_nr];

		seen_nr += r->server != last && r->server_size > 0;
		last = r->server;
		r->t->goal = r->goal;
		if (kind == LOSS_RACK ? r->rack == first->rack : seen_nr <= server_nr)
			r->t->goal = r->t->role == TGT_ROLE_IN ? TGT_ROLE_OUT : r->t->role;
	}
	if (kind == LOSS_REMOVAL)
		return renewal_measure(s, &s->result->growth[kind]);
	rc = pool_map_from_msg(s->msg, &map);
	if (rc == 0)
		growth_measure(s, map, &s->result->growth[kind]);
	pool_map_put(map);
	return rc;
}

/* Order the servers by their share of their rack, and then by their size. */
static double
weight_of(const struct run *r)
{
	return r != NULL ? r->server_size * (1.0 / MAX(r->rack_size, 1) + 1e-6) : 0;
}

/* Try one server of each weight, because the others would give the same result. */
static int co_fn
losses_try(struct study *s, bool with_racks)
{
	double below = 2;
	int rc = 0;

	for (uint32_t k = 0; rc == 0 && k < SERVER_KIND_NR && below > 0; k++) {
		const struct run *next = NULL;

		for (const struct run *r = s->runs; r < s->runs + s->run_nr; r++)
			if (weight_of(r) > weight_of(next) && weight_of(r) < below)
				next = r;
		below = weight_of(next);
		for (enum loss_kind kind = 0; next != NULL && rc == 0 && kind < LOSS_KIND_NR;
		     kind++)
			if (kind == LOSS_RACK ? with_racks
					      : kind != LOSS_SERVERS || s->result->rd_fac > 1)
				rc = loss_try(s, kind, next);
	}
	return rc;
}

/* Add the replicated and the erasure-coded default class of one rd_fac. */
static void co_fn
classes_add(struct study *s, const struct pool_map *map, uint32_t rd_fac)
{
	const bool by_rank = s->key->rank_level;
	const struct pool_map *goal = pool_map_goal(map);
	const uint32_t coded = oclass_default_data_nr(CLASS_RULE_NEWEST, rd_fac,
						      pool_map_usable_domain_nr(map, by_rank),
						      pool_map_rack_width(map, rd_fac, by_rank));
	struct forecast *f = s->result;

	f->rd_fac = rd_fac;
	f->has_spare |= pool_map_usable_domain_nr(goal, by_rank) > coded + rd_fac;
	f->needs_every_rack |=
	    s->msg->by_racks && !pool_map_rack_narrow_survive(goal, rd_fac, by_rank, RACK_ANY);
	for (uint32_t k = 1; k <= coded; k = MAX(coded, k + 1)) {
		const struct oclass_shape shape = {
		    MAX(1, pool_map_target_active_nr(map) / (k + rd_fac)), k + rd_fac, k,
		    k > 1 ? rd_fac : 0, .rank_level = by_rank};
		const double present = fullest_load(s, map, &shape);
		const double settled = fullest_load(s, goal, &shape);

		if (present > 0 && settled > 0) {
			s->classes[s->class_nr++] = (struct sample){shape, settled};
			f->pending_growth = MAX(f->pending_growth, settled / present);
		}
	}
}

static int co_fn
forecast_compute(void *arg, struct answer *answer)
{
	struct study *s = arg;
	ProtobufCAllocator in_arena = {arena_pb_alloc, arena_pb_free, &s->arena};
	struct pool_map *map;
	int rc = -DER_NOMEM;

	answer->len = sizeof(*s->result);
	answer->data = s->result = mem_new(struct forecast);
	s->runs = arena_alloc(&s->arena, s->run_nr * sizeof(*s->runs));
	s->loads = arena_alloc(&s->arena, s->id_nr * sizeof(*s->loads));
	s->msg = mgmt__pool_map__unpack(&in_arena, s->layout_len, s->key->layout);
	if (s->result != NULL && s->runs != NULL && s->loads != NULL && s->msg != NULL)
		rc = pool_map_from_msg(s->msg, &map);
	if (rc != 0)
		return rc;
	runs_arrange(s, map);
	for (uint32_t rd_fac = 1; rd_fac <= DAOS_PROP_CO_REDUN_RF4; rd_fac++)
		if ((s->key->rd_facs >> rd_fac & 1) != 0)
			classes_add(s, map, rd_fac);
	if (s->class_nr == 0) /* data without redundancy spreads evenly */
		s->result->pending_growth = (double)pool_map_target_active_nr(map) /
					    MAX(pool_map_target_active_nr(pool_map_goal(map)), 1);
	if (s->key->with_losses)
		rc = renewal_measure(s, &s->result->renewal_growth);
	if (rc == 0 && s->key->with_losses && s->class_nr > 0)
		rc = losses_try(s, pool_map_rack_survives(pool_map_goal(map), 1, s->result->rd_fac,
							  0, s->key->rank_level));
	pool_map_put(map);
	return rc;
}

/* Give each target the goal that it has after all pending changes. A target that the pool still
 * waits for counts as up, so that a restart changes no forecast. */
static void
target_describe(const struct st_pool *pool, const void *arg, const struct st_target *t,
		Mgmt__Target *m)
{
	m->state = m->role == TGT_ROLE_IN && t->leave != 0 ? TGT_ST_DOWN : TGT_ST_UPIN;
	if (m->role != TGT_ROLE_IN)
		m->goal = t->goal == TGT_ROLE_IN ? TGT_ROLE_IN : m->role;
	else if (t->leave != 0 || st_target_wanted_out(t))
		m->goal = TGT_ROLE_OUT;
}

/* Create the cache's key, or leave it NULL without memory. Equal layouts give equal keys. */
static void
key_create(struct study *s, const struct state *st, const struct st_pool *pool)
{
	Mgmt__PoolMap *msg = state_layout_msg(&s->arena, st, pool, target_describe, NULL);
	uuid_t any_pool = {0};

	if (msg == NULL)
		return;
	for (size_t i = 0; i < msg->n_targets; i++)
		if (i == 0 || !map_run_extend(msg->targets[s->run_nr - 1], msg->targets[i]))
			msg->targets[s->run_nr++] = msg->targets[i];
	msg->n_targets = s->run_nr;
	/* The last rules are those of the unfinished batch. */
	while (msg->n_rules > 0 && pool->rules[msg->n_rules / MAP_RULE_WORDS - 1].out_seq == 0)
		msg->n_rules -= MAP_RULE_WORDS;
	msg->drops_rules = true;
	msg->version = msg->goal_rest = 0;
	msg->pool_uuid.data = any_pool;
	s->layout_len = mgmt__pool_map__get_packed_size(msg);
	s->key = arena_alloc(&s->arena, sizeof(*s->key) + s->layout_len);
	if (s->key == NULL)
		return;
	mgmt__pool_map__pack(msg, s->key->layout);
	s->key->rd_facs = pool->conts.nr == 0 ? 1u << state_pool_tolerated(pool) : 0;
	s->key->rank_level = pool->conts.nr > 0;
	s->key->may_renew = !old_placement_is_kept(pool);
	for (uint32_t i = 0; i < pool->conts.nr; i++) {
		const struct protection of = state_protection(pool->conts.v[i]);

		s->key->rd_facs |= 1u << of.rd_fac;
		s->key->rank_level &= of.rank_level || of.rd_fac == 0;
	}
}

int co_fn
forecast_get(struct mgmt *mgmt, const struct st_pool *pool, bool with_losses,
	     struct forecast *ret_forecast)
{
	struct study s = {.id_nr = pool->target_id_next};
	struct question q = {.fetch = forecast_compute, .arg = &s};
	struct answer *answer;
	int rc = -DER_NOMEM;

	key_create(&s, mgmt->st, pool);
	if (s.key != NULL) {
		s.key->with_losses = with_losses;
		q.key = s.key;
		q.key_len = sizeof(*s.key) + s.layout_len;
		rc = answers_get(&mgmt->spaces, &q, &answer);
	}
	if (rc == 0)
		*ret_forecast = *(const struct forecast *)answer->data;
	arena_fini(&s.arena);
	return rc;
}

double
forecast_fill_max(const struct st_pool *pool, double growth)
{
	const double kept = (double)prop_num(&pool->props, DAOS_PROP_PO_SPACE_RB, 0) / 100;
	const double full = (double)(100 - move_writers_reserve(100)) / 100;

	if (growth <= 1)
		return 1;
	return MIN(full / growth,
		   MAX(REBUILD_FILL / growth, MAX(1 / (2 * growth - 1), kept / (growth - 1))));
}

bool
forecast_has_room(const struct st_pool *pool, double fill, double growth, bool drains)
{
	return fill <= forecast_fill_max(pool, growth) ||
	       (drains && 100 * fill * growth <= 100 - move_writers_reserve(100));
}
