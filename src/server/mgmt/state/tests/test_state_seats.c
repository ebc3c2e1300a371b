/* The state machine: ranks take over seats, and no shard changes its target without a rebuild. */
#include "server/mgmt/state/tests/test_state.h"

#include <stdcountof.h>

#include <sys/param.h>

#include "cluster/map/racks.h"
#include "proto/undelete.h"
#include "server/mgmt/state/pools/state_groups.h"
#include "server/mgmt/state/pools/state_rebuild.h"
#include "server/mgmt/state/pools/state_seats.h"

enum { RACK_NR = 3, SAMPLE_NR = 240, MEMBER_MAX = 4 };

static const daos_oclass_id_t classes[] = {OC_S1,       OC_SX,     OC_RP_2G1,
					   OC_EC_2P1G1, OC_RP_2GX, OC_EC_2P1GX};
enum { CLASS_NR = countof(classes) };

struct layout {
	struct {
		uint32_t rank, index;
	} of[SAMPLE_NR][MEMBER_MAX];
};

struct site {
	struct twin *t;
	struct oclass_shape shapes[SAMPLE_NR];
	struct layout now;
	uint32_t rank_nr, node_nr;
	uint64_t random;
};

static uint32_t
draw(struct site *s, uint32_t below)
{
	return (uint32_t)(hash_u64(s->random++) % below);
}

static struct st_pool *
pool_in(const struct site *s)
{
	return state_pool(s->t->a, P1);
}

/* --- placement --- */

static void
describe(const struct st_pool *pool, const void *arg, const struct st_target *t, Mgmt__Target *m)
{
	m->state = t->state;
	m->fseq = t->fseq;
	m->goal = t->goal;
}

static struct pool_map *
map_make(const struct site *s)
{
	struct arena arena = {0};
	Mgmt__PoolMap *msg = state_layout_msg(&arena, s->t->a, pool_in(s), describe, NULL);
	struct pool_map *map;

	msg->goal_rest = pool_in(s)->move.goal_rest;
	msg->drops_rules = state_rebuild_drops_rules(pool_in(s));
	assert_int_equal(pool_map_from_msg(msg, &map), 0);
	arena_fini(&arena);
	return map;
}

static void
layout_compute(const struct site *s, const struct pool_map *map, struct layout *l)
{
	memset(l, 0, sizeof(*l));
	for (uint32_t i = 0; i < SAMPLE_NR; i++) {
		const struct oclass_shape *shape = &s->shapes[i];
		struct place_shard members[PLACE_SHARD_MAX];

		assert_int_equal(
		    place_group(map, (daos_obj_id_t){.lo = i}, shape, i % shape->group_nr, members),
		    0);
		for (uint32_t m = 0; m < shape->group_size; m++) {
			const struct map_target t = place_record(map, &members[m]);

			assert_true(members[m].vacant || map_role_has_shards(t.role));
			l->of[i][m].rank = t.rank;
			l->of[i][m].index = t.index;
		}
	}
}

/* Create every so many objects anew, as wide as the pool is now. */
static void
objects_create(struct site *s, uint32_t every)
{
	struct pool_map *map = map_make(s);

	for (uint32_t i = draw(s, every); i < SAMPLE_NR; i += every)
		assert_int_equal(
		    oclass_shape(map, classes[i % CLASS_NR], i / CLASS_NR % 4, &s->shapes[i]), 0);
	layout_compute(s, map, &s->now);
	pool_map_put(map);
}

/* Apply a command. The layout must stay, or become the goal if the command ends a SWITCH. */
static int
command(struct site *s, Ms__Cmd *cmd)
{
	const uint32_t layout_ver = pool_in(s)->move.layout_ver;
	struct pool_map *before = map_make(s), *after;
	struct layout now;
	int rc;

	bytes16(&cmd->pool, P1);
	rc = apply(s->t, cmd, NULL);
	if (pool_in(s)->move.layout_ver != layout_ver)
		layout_compute(s, pool_map_goal(before), &s->now);
	after = map_make(s);
	layout_compute(s, after, &now);
	assert_memory_equal(&now, &s->now, sizeof(now));
	pool_map_put(before);
	pool_map_put(after);
	return rc;
}

/* --- commands --- */

static uint32_t
rank_join(struct site *s, uint32_t node, uint32_t target_nr)
{
	Mgmt__JoinReq req = MGMT__JOIN_REQ__INIT;
	uint8_t uuid[16] = {0xee, s->rank_nr, s->rank_nr >> 8}, buf[512];
	char uri[16], path[32];
	Ms__Cmd cmd;

	snprintf(uri, sizeof(uri), "at%u", s->rank_nr);
	snprintf(path, sizeof(path), "/rack%u/node%u", node % RACK_NR, node);
	start(&cmd, s->t, MS_CMD_JOIN);
	bytes16(&req.uuid, uuid);
	req.rank = s->rank_nr;
	req.uri = req.control_addr = uri;
	req.fault_domain = path;
	req.target_nr = target_nr;
	req.scm_total = req.nvme_total = 100 * GIB;
	PUT_REQ(&cmd, &req, buf);
	assert_int_equal(apply(s->t, &cmd, NULL), 0);
	return s->rank_nr++;
}

static void
ask(struct site *s, uint32_t op, uint32_t *ranks, uint32_t nr)
{
	Mgmt__PoolTargetsReq req = MGMT__POOL_TARGETS_REQ__INIT;
	uint8_t buf[512];
	Ms__Cmd cmd;

	start(&cmd, s->t, MS_CMD_POOL_TARGETS);
	req.op = op;
	req.ranks = ranks;
	req.n_ranks = nr;
	PUT_REQ(&cmd, &req, buf);
	assert_int_equal(command(s, &cmd), 0);
}

/* Let the rebuild finish its phase, or fail with rc. Returns false if it cannot go on. */
static bool
step(struct site *s, int rc)
{
	const struct st_pool *pool = pool_in(s);
	const uint32_t phase = state_rebuild_phase(pool);
	Ms__MoveStep msg = MS__MOVE_STEP__INIT;
	Ms__Cmd cmd;

	if (phase == MOVE_NONE || phase == MOVE_WAIT)
		return false;
	msg.map_version = pool->map_version;
	msg.phase = phase == MOVE_COPY             ? MOVE_SWITCH
		    : phase == MOVE_SWITCH         ? MOVE_PURGE
		    : state_rebuild_has_goal(pool) ? MOVE_COPY
						   : MOVE_NONE;
	start(&cmd, s->t, MS_CMD_MOVE_STEP);
	cmd.step = &msg;
	cmd.rc = rc;
	assert_int_equal(command(s, &cmd), 0);
	return true;
}

static void
settle(struct site *s)
{
	for (uint32_t nr = 0; step(s, 0); nr++)
		assert_true(nr < 1000);
}

static int
rank_remove(struct site *s, uint32_t rank)
{
	Ms__Cmd cmd;

	start(&cmd, s->t, MS_CMD_RANK_REMOVE);
	cmd.ranks = &rank;
	cmd.n_ranks = 1;
	return command(s, &cmd);
}

static void
upgrade(struct site *s)
{
	Ms__Cmd cmd;

	start(&cmd, s->t, MS_CMD_POOL_UPGRADE);
	cmd.features = features_of(FEATURE_OF_POOL);
	assert_int_equal(command(s, &cmd), 0);
}

/* The engines of a server do not have consecutive ranks. */
static void
site_open(struct site *s, void **state, uint32_t node_nr, uint32_t engine_nr, bool by_racks)
{
	Mgmt__PoolCreateReq req = MGMT__POOL_CREATE_REQ__INIT;
	struct blob props = {0};
	uint32_t ranks[64];
	uint8_t buf[512];
	Ms__Cmd cmd;

	*s = (struct site){.t = *state, .node_nr = node_nr};
	for (uint32_t i = 0; i < node_nr * engine_nr; i++)
		ranks[i] = rank_join(s, i % node_nr, 2);
	start(&cmd, s->t, MS_CMD_POOL_BEGIN);
	bytes16(&req.uuid, P1);
	req.scm_bytes = req.nvme_bytes = GIB;
	assert_int_equal(prop_complete(NULL, 0, false, NULL, &props), 0);
	assert_int_equal(prop_set_num(&props, PROP_PO_BY_RACKS, by_racks), 0);
	cmd.features = features_of(FEATURE_OF_POOL);
	cmd.ranks = ranks;
	cmd.n_ranks = s->rank_nr;
	cmd.blob = (ProtobufCBinaryData){.data = props.data, .len = props.len};
	PUT_REQ(&cmd, &req, buf);
	assert_int_equal(apply(s->t, &cmd, NULL), 0);
	assert_int_equal(pool_cmd(s->t, MS_CMD_POOL_READY, P1, 0), 0);
	blob_fini(&props);
	objects_create(s, 1);
}

/* --- tests --- */

/* Two servers of one rack, with two engines each, are replaced at once. */
static void
test_engines_of_a_server_stay_together(void **state)
{
	uint32_t old[] = {0, 3, 9, 12}, new[4], heirs[18];
	const uint32_t nodes[] = {9, 9, 12, 12};
	struct layout first;
	struct site s;

	site_open(&s, state, 9, 2, true);
	first = s.now;
	for (uint32_t i = 0; i < 18; i++)
		heirs[i] = i;
	for (uint32_t i = 0; i < 4; i++)
		new[i] = heirs[old[i % 2 * 2 + i / 2]] = rank_join(&s, nodes[i], 2);
	ask(&s, TARGETS_EXTEND, new, 4);
	ask(&s, TARGETS_DRAIN, old, 4);
	settle(&s);
	for (uint32_t i = 0; i < SAMPLE_NR; i++)
		for (uint32_t m = 0; m < s.shapes[i].group_size; m++)
			first.of[i][m].rank = heirs[first.of[i][m].rank];
	assert_memory_equal(&first, &s.now, sizeof(first));
}

static void
test_a_further_engine_moves_nothing_by_itself(void **state)
{
	struct site s;
	uint32_t rank;

	site_open(&s, state, 9, 1, true);
	rank = rank_join(&s, 4, 2);
	ask(&s, TARGETS_EXTEND, &rank, 1);
	settle(&s);
}

/* Larger servers fit no seat. The pool gets a new layout before a rack has lost its share. */
static void
test_larger_servers_keep_the_promise(void **state)
{
	struct site s;

	site_open(&s, state, 12, 1, true);
	for (uint32_t old = 0; old < 12; old++) {
		uint32_t new = rank_join(&s, 12 + old, 3);
		struct pool_map *map;

		ask(&s, TARGETS_EXTEND, &new, 1);
		ask(&s, TARGETS_DRAIN, &old, 1);
		settle(&s);
		assert_int_equal(rank_remove(&s, old), 0);
		settle(&s);
		map = map_make(&s);
		assert_true(pool_map_rack_survives(map, 2, 1, 0, false));
		assert_true(pool_map_rank_nr(map) <= 14);
		pool_map_put(map);
	}
	upgrade(&s);
	settle(&s);
	assert_int_equal(pool_in(&s)->rank_nr, 12);
	assert_int_equal(state_renewal_pct(s.t->a, pool_in(&s)), 0);
}

static bool
is_wanted(const void *arg, const struct st_target *t)
{
	return !st_target_wanted_out(t) && t->role == TGT_ROLE_IN && t->state == TGT_ST_UPIN;
}

static void
rank_lose(struct site *s, uint32_t rank)
{
	Ms__Cmd cmd;

	start(&cmd, s->t, MS_CMD_RANK_DOWN);
	cmd.rank = rank;
	cmd.number = 500;
	assert_int_equal(command(s, &cmd), 0);
	if (draw(s, 2) == 0)
		ask(s, TARGETS_EXCLUDE, &rank, 1);
}

static void
act(struct site *s)
{
	const struct st_pool *pool = pool_in(s);
	uint32_t rank = pool->ranks[draw(s, pool->rank_nr)];
	const struct st_target *t = state_target(pool, rank, 0);
	const bool may_shrink = state_census(s->t->a, pool, BY_DOMAIN, is_wanted, NULL) > 6;
	const bool runs = t->state == TGT_ST_UPIN;

	switch (draw(s, 12)) {
	case 0:
	case 1:
		rank = rank_join(s, draw(s, 8) == 0 ? draw(s, s->node_nr) : s->node_nr++,
				 draw(s, 8) == 0 ? 3 : 2);
		ask(s, TARGETS_EXTEND, &rank, 1);
		break;
	case 2:
	case 3:
	case 4:
		if (may_shrink && runs)
			ask(s, TARGETS_DRAIN, &rank, 1);
		break;
	case 5:
		if (runs)
			ask(s, TARGETS_REINTEGRATE, &rank, 1);
		break;
	case 6:
		for (uint32_t r = 0; r < s->rank_nr; r++)
			if (state_member(s->t->a, r) != NULL && !state_pool_needs(pool, r))
				assert_int_equal(rank_remove(s, r), 0);
		break;
	case 7:
		if (may_shrink && runs)
			rank_lose(s, rank);
		break;
	case 8:
		step(s, draw(s, 2) == 0 ? -DER_NOSPACE : -DER_DOMAIN);
		break;
	case 9:
		upgrade(s);
		break;
	case 10:
		objects_create(s, 7);
		break;
	default:
		settle(s);
	}
}

/* Exclude the ranks that are down, so that all moves can end. */
static void
calm(struct site *s)
{
	for (uint32_t rank = 0; rank < s->rank_nr; rank++) {
		const struct st_target *t = state_target(pool_in(s), rank, 0);

		if (t != NULL && t->state == TGT_ST_DOWN && !state_rank_is_removed(s->t->a, rank))
			ask(s, TARGETS_EXCLUDE, &rank, 1);
	}
	ask(s, TARGETS_REBUILD_START, NULL, 0);
	settle(s);
}

static void
test_random_histories(void **state)
{
	const char *runs = getenv("SIM_RUNS");

	for (uint64_t seed = 1; seed <= (runs != NULL ? strtoull(runs, NULL, 0) : 8); seed++) {
		struct site s;

		teardown(state);
		setup(state);
		site_open(&s, state, 9, 1 + seed % 5 / 4, seed % 3 != 0);
		s.random = seed << 32;
		for (uint32_t i = 0; i < 60; i++) {
			act(&s);
			for (uint32_t nr = draw(&s, 14); nr > 0 && step(&s, 0);)
				nr--;
			if (i % 15 == 14)
				calm(&s);
		}
		upgrade(&s);
		settle(&s);
		assert_false(state_rebuild_has_goal(pool_in(&s)) || state_renews(pool_in(&s)));
		assert_int_equal(pool_in(&s)->move.rest, 0);
		assert_int_equal(state_renewal_pct(s.t->a, pool_in(&s)), 0);
	}
}

int
seats_tests(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test_setup_teardown(test_engines_of_a_server_stay_together, setup,
					    teardown),
	    cmocka_unit_test_setup_teardown(test_a_further_engine_moves_nothing_by_itself, setup,
					    teardown),
	    cmocka_unit_test_setup_teardown(test_larger_servers_keep_the_promise, setup, teardown),
	    cmocka_unit_test_setup_teardown(test_random_histories, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
