/* The service with one replica and with three, on stubs, in the simulator. */
#include "requests.h"
#include "server/mgmt/leader/leader.h"
#include "server/mgmt/state/prop.h"

static const uint8_t ph[16] = {1};
static const uint8_t ch[16] = {2};
static const uint8_t cu[16] = {3};

/* MGMT_SEED=N replays, or explores, another schedule. */
static uint64_t
seed_of(uint64_t otherwise)
{
	const char *s = getenv("MGMT_SEED");
	uint64_t seed = s != NULL ? strtoull(s, NULL, 0) : otherwise;

	print_message("seed %llu (MGMT_SEED)\n", (unsigned long long)seed);
	return seed;
}

/* --- one replica ----------------------------------------------------------------------------- */

static void
body_single(struct sc *sc)
{
	uint8_t raw[CAP_BYTES];
	uint8_t ph2[16] = {9};
	uint8_t ch2[16] = {8};
	uint64_t first = 0;
	uuid_t pool;
	uuid_t other;

	tc_settle(sc, 2, 1);
	assert_int_equal(tc_pool_create(sc, "tank", SC_GIB, pool), 0);
	assert_int_equal(sc->nodes[0].stub->pool_nr, 1);
	assert_int_equal(sc->nodes[1].stub->pool_nr, 1);
	assert_int_equal(tc_pool_create(sc, "tank", SC_GIB, other), -DER_EXIST);
	assert_int_equal(tc_pool_create(sc, "huge", 100 * SC_GIB, other), -DER_NOSPACE);
	/* 9 of 10 are left. */
	assert_int_equal(tc_pool_create(sc, "big", 10 * SC_GIB, other), -DER_NOSPACE);
	assert_int_equal(tc_pool_create(sc, "big", 9 * SC_GIB, other), 0);
	assert_int_equal(tc_pool_destroy(sc, "big", false, false), 0);
	assert_int_equal(tc_pool_destroy(sc, "big", false, false), -DER_NONEXIST);
	assert_int_equal(tc_pool_create(sc, "big", 9 * SC_GIB, other), 0);
	assert_int_equal(tc_pool_nr(sc), 2);

	assert_int_equal(tc_connect(sc, "nopool", ph, DAOS_PC_RW), -DER_NONEXIST);
	assert_int_equal(tc_connect(sc, "tank", ph, 0), -DER_INVAL);
	assert_int_equal(tc_connect(sc, "tank", ph, DAOS_PC_RW), 0);
	assert_int_equal(tc_connect(sc, "tank", ph2, DAOS_PC_EX), -DER_BUSY);
	assert_int_equal(tc_connect(sc, "tank", ph2, DAOS_PC_RO), 0);
	assert_int_equal(tc_cont_create(sc, pool, ph2, cu, "home"), -DER_NO_PERM);
	assert_int_equal(tc_cont_create(sc, pool, cu, cu, "home"), -DER_NO_HDL);
	assert_int_equal(tc_cont_create(sc, pool, ph, cu, "home"), 0);
	assert_int_equal(tc_cont_create(sc, pool, ph, cu, "home2"), -DER_EXIST);
	assert_int_equal(tc_cont_create(sc, pool, ph, ch, "home"), -DER_EXIST);
	assert_int_equal(tc_cont_create(sc, pool, ph, ch, "a/b"), -DER_INVAL);
	assert_int_equal(tc_cont_open(sc, pool, ph, "nocont", ch, DAOS_COO_RW, NULL, NULL),
			 -DER_NONEXIST);
	/* the mode of a connection is about the pool: making and destroying containers */
	assert_int_equal(tc_cont_open(sc, pool, ph2, "home", ch2, DAOS_COO_RW, NULL, NULL), 0);
	assert_int_equal(tc_cont_close(sc, pool, ch2), 0);
	assert_int_equal(
	    tc_cont_open(sc, pool, ph, "home", ch, DAOS_COO_RO | DAOS_COO_EVICT_ALL, NULL, NULL),
	    -DER_INVAL);
	assert_int_equal(tc_cont_open(sc, pool, ph, "home", ch, DAOS_COO_RW, NULL, raw), 0);
	assert_int_equal(tc_cont_open(sc, pool, ph, "home", ch2, DAOS_COO_EX, NULL, NULL),
			 -DER_BUSY);
	assert_int_equal(tc_alloc(sc, pool, ch, 10, &first), 0);
	assert_int_equal(first, 1);
	assert_int_equal(tc_alloc(sc, pool, ch, 5, &first), 0);
	assert_int_equal(first, 11);
	assert_int_equal(tc_cont_destroy(sc, pool, ph, "home", false), -DER_BUSY);
	assert_int_equal(tc_cont_close(sc, pool, ch), 0);
	assert_int_equal(tc_cont_close(sc, pool, ch), 0);
	assert_int_equal(tc_pool_destroy(sc, "tank", false, true), -DER_BUSY);
	assert_int_equal(tc_disconnect(sc, pool, ph2), 0);

	/* Everything is there after a restart of everything. */
	sc_power_off(sc, 1, false);
	sc_power_off(sc, 0, false);
	sc_start(sc, 0);
	sc_start(sc, 1);
	assert_int_equal(tc_pool_nr(sc), 2);
	assert_int_equal(tc_cont_open(sc, pool, ph, "home", ch, DAOS_COO_EX, NULL, raw), 0);
	assert_int_equal(tc_alloc(sc, pool, ch, 1, &first), 0);
	assert_int_equal(first, 16);
	assert_int_equal(tc_cont_destroy(sc, pool, ph, "home", true), 0);
	assert_int_equal(tc_cont_destroy(sc, pool, ph, "home", true), -DER_NONEXIST);
	assert_int_equal(tc_alloc(sc, pool, ch, 1, &first), -DER_NO_HDL);
	tc_settle(sc, 2, 1);
	co_sleep_ns(5000000000ull);
	assert_int_equal(sc->nodes[0].stub->dead_cont_nr, 1);
	assert_int_equal(sc->nodes[1].stub->dead_cont_nr, 1);
	assert_int_equal(tc_disconnect(sc, pool, ph), 0);
	assert_int_equal(tc_pool_destroy(sc, "tank", false, false), 0);
	assert_int_equal(sc->nodes[0].stub->pool_nr, 1);
}

static void
test_single(void **state)
{
	tc_run((struct sc_conf){.seed = seed_of(1), .engine_nr = 2}, body_single);
}

/* --- three replicas -------------------------------------------------------------------------- */

static uint32_t
leader_node(struct sc *sc)
{
	uint32_t i;
	uint32_t tries;

	for (tries = 0; tries < 1000; tries++) {
		for (i = 0; i < sc->conf.engine_nr; i++)
			if (sc->nodes[i].stub->up && sc->nodes[i].stub->mgmt != NULL &&
			    mgmt_is_leader(sc->nodes[i].stub->mgmt))
				return i;
		co_sleep_ns(10000000);
	}
	fail_msg("no leader");
	return 0;
}

static void
body_three(struct sc *sc)
{
	uint8_t raw[CAP_BYTES];
	uint64_t first = 0;
	uint64_t last = 0;
	uuid_t pool;
	uint32_t round;

	tc_settle(sc, 3, 3);
	assert_int_equal(tc_pool_create(sc, "tank", SC_GIB, pool), 0);
	assert_int_equal(tc_connect(sc, "tank", ph, DAOS_PC_RW), 0);
	assert_int_equal(tc_cont_create(sc, pool, ph, cu, "home"), 0);
	assert_int_equal(tc_cont_open(sc, pool, ph, "home", ch, DAOS_COO_RW, NULL, raw), 0);

	/* Whoever leads dies; the others go on, and it comes back. */
	for (round = 0; round < 6; round++) {
		uint32_t l = leader_node(sc);
		uint32_t i;

		if (round % 2 == 0)
			sc_power_off(sc, l, false);
		else
			sc_stop(sc, l);
		for (i = 0; i < 20; i++) {
			assert_int_equal(tc_alloc(sc, pool, ch, 1, &first), 0);
			assert_true(first > last); /* never given twice */
			last = first;
		}
		sc_start(sc, l);
		assert_int_equal(tc_alloc(sc, pool, ch, 1, &first), 0);
		assert_true(first > last);
		last = first;
	}
	/* All at once. */
	sc_power_off(sc, 0, false);
	sc_power_off(sc, 1, false);
	sc_power_off(sc, 2, false);
	sc_start(sc, 2);
	sc_start(sc, 1);
	assert_int_equal(tc_alloc(sc, pool, ch, 1, &first), 0);
	assert_int_equal(first, last + 1);
	sc_start(sc, 0);
	tc_settle(sc, 3, 3);
	/* Four of five calls and the rest: exactly as many ids as were asked for. */
	assert_int_equal(first, 6 * 21 + 1);
	assert_int_equal(tc_pool_nr(sc), 1);
}

static void
test_three(void **state)
{
	tc_run((struct sc_conf){.seed = seed_of(7), .engine_nr = 3}, body_three);
}

/* A leader cut off from the others must not answer, and serves again as a follower. */
static void
body_partition(struct sc *sc)
{
	uint64_t first = 0;
	uuid_t pool;
	uint32_t round;
	uint64_t last = 0;

	tc_settle(sc, 3, 3);
	assert_int_equal(tc_pool_create(sc, "tank", SC_GIB, pool), 0);
	assert_int_equal(tc_connect(sc, "tank", ph, DAOS_PC_RW), 0);
	assert_int_equal(tc_cont_create(sc, pool, ph, cu, "home"), 0);
	assert_int_equal(tc_cont_open(sc, pool, ph, "home", ch, DAOS_COO_RW, NULL, NULL), 0);
	for (round = 0; round < 4; round++) {
		uint32_t l = leader_node(sc);
		uint32_t i;

		for (i = 0; i < 3; i++) {
			if (i == l)
				continue;
			sim_net_cut(sc->sn, l, i, true);
			sim_net_cut(sc->sn, i, l, true);
		}
		/* The client still reaches both sides. */
		for (i = 0; i < 10; i++) {
			assert_int_equal(tc_alloc(sc, pool, ch, 1, &first), 0);
			assert_int_equal(first, last + 1);
			last = first;
		}
		assert_false(mgmt_is_leader(sc->nodes[l].stub->mgmt));
		sim_net_heal(sc->sn);
		co_sleep_ns(2000000000ull);
	}
	tc_settle(sc, 3, 3);
}

static void
test_partition(void **state)
{
	tc_run((struct sc_conf){.seed = seed_of(11), .engine_nr = 3}, body_partition);
}

/* A replica whose disk was lost is replaced under a new id. */
static void
body_lost_disk(struct sc *sc)
{
	uint64_t before;
	uint32_t l;
	uint32_t i;
	uuid_t pool;

	tc_settle(sc, 3, 3);
	l = leader_node(sc);
	i = (l + 1) % 3;
	before = mgmt_raft_id(sc->nodes[i].stub->mgmt);
	sc_power_off(sc, i, false);
	sc_wipe(sc, i);
	sc_start(sc, i);
	co_sleep_ns(30000000000ull);
	tc_settle(sc, 3, 3);
	assert_non_null(sc->nodes[i].stub->mgmt);
	assert_true(mgmt_raft_id(sc->nodes[i].stub->mgmt) != before);
	/* It counts again: the service survives the loss of another one. */
	assert_int_equal(tc_pool_create(sc, "tank", SC_GIB, pool), 0);
	sc_power_off(sc, l, false);
	assert_int_equal(tc_connect(sc, "tank", ph, DAOS_PC_RW), 0);
	sc_start(sc, l);
}

static void
test_lost_disk(void **state)
{
	tc_run((struct sc_conf){.seed = seed_of(13), .engine_nr = 3}, body_lost_disk);
}

/* --- pools that fail or are left half way ---------------------------------------------------- */

struct create {
	struct sc *sc;
	const char *label;
	uuid_t uuid;
	int rc;
	bool over;
};

static void
create_run(void *arg)
{
	struct create *c = arg;

	c->rc = tc_pool_create(c->sc, c->label, SC_GIB, c->uuid);
	c->over = true;
}

static uint32_t
parts(const struct sc *sc)
{
	uint32_t nr = 0;
	uint32_t i;

	for (i = 0; i < sc->conf.engine_nr; i++)
		nr += sc->nodes[i].stub->pool_nr;
	return nr;
}

static void co_fn
restart_promptly(struct sc *sc, uint32_t node)
{
	uint64_t begin_ns = xs_now_fresh_ns(sc->admin_xs);

	sc_stop(sc, node);
	assert_true(xs_now_fresh_ns(sc->admin_xs) - begin_ns < 2000000000ull);
	sc_start(sc, node);
}

static void
body_creation(struct sc *sc)
{
	struct create c = {.sc = sc, .label = "tank"};
	uuid_t uuid;
	uint32_t l;
	uint32_t i;

	tc_settle(sc, 3, 3);
	/* One engine has no room: nothing is left anywhere. */
	sc->nodes[1].stub->fail_create = -DER_NOSPACE;
	assert_int_equal(tc_pool_create(sc, "tank", SC_GIB, uuid), -DER_NOSPACE);
	co_sleep_ns(5000000000ull);
	assert_int_equal(tc_pool_nr(sc), 0);
	assert_int_equal(parts(sc), 0);

	/* The leader dies in the middle: its successor finishes, and the client hears of one pool.
	 */
	l = leader_node(sc);
	sc->nodes[(l + 1) % 3].stub->hang_create = true;
	assert_int_equal(co_spawn(sc->admin_xs, create_run, &c), 0);
	co_sleep_ns(500000000ull);
	assert_int_equal(tc_pool_nr(sc), 1);
	assert_false(c.over);
	sc_power_off(sc, l, false);
	co_sleep_ns(1500000000ull);
	sc_start(sc, l);
	assert_false(c.over);
	sc->nodes[(l + 1) % 3].stub->hang_create = false;
	while (!c.over)
		co_sleep_ns(10000000);
	assert_int_equal(c.rc, 0);
	assert_int_equal(tc_pool_nr(sc), 1);
	for (i = 0; i < 3; i++) {
		assert_int_equal(sc->nodes[i].stub->pool_nr, 1);
		assert_memory_equal(sc->nodes[i].stub->pools[0], c.uuid, 16);
	}

	/* Destroyed while a rank is away: it is told when it comes back. */
	l = leader_node(sc);
	sc_power_off(sc, (l + 1) % 3, false);
	assert_int_equal(tc_pool_destroy(sc, "tank", false, false), 0);
	assert_int_equal(tc_pool_nr(sc), 1); /* destroying */
	/* A new pool leaves that rank out, so it needs none of it to go. */
	assert_int_equal(tc_pool_create(sc, "less", SC_GIB, uuid), 0);
	assert_int_equal(tc_pool_destroy(sc, "less", false, false), 0);
	assert_int_equal(tc_pool_nr(sc), 1);
	sc_start(sc, (l + 1) % 3);
	co_sleep_ns(8000000000ull);
	assert_int_equal(tc_pool_nr(sc), 0);
	assert_int_equal(parts(sc), 0);

	/* A leader that is to stop does not wait for an engine that hangs. */
	c = (struct create){.sc = sc, .label = "tank"};
	l = leader_node(sc);
	sc->nodes[(l + 1) % 3].stub->hang_create = true;
	assert_int_equal(co_spawn(sc->admin_xs, create_run, &c), 0);
	co_sleep_ns(500000000ull);
	restart_promptly(sc, l);
	sc->nodes[(l + 1) % 3].stub->hang_create = false;
	while (!c.over)
		co_sleep_ns(10000000);
	assert_int_equal(c.rc, 0);

	/* Nor when it is to remove a pool: the next leader does that. */
	l = leader_node(sc);
	sc->nodes[(l + 1) % 3].stub->hang_destroy = true;
	assert_int_equal(tc_pool_destroy(sc, "tank", false, false), 0);
	co_sleep_ns(3000000000ull);
	restart_promptly(sc, l);
	sc->nodes[(l + 1) % 3].stub->hang_destroy = false;
	co_sleep_ns(8000000000ull);
	assert_int_equal(tc_pool_nr(sc), 0);
	assert_int_equal(parts(sc), 0);
}

static void
test_creation(void **state)
{
	tc_run((struct sc_conf){.seed = seed_of(17), .engine_nr = 3}, body_creation);
}

/* --- what is shown --------------------------------------------------------------------------- */

static uint32_t
state_of(struct sc *sc, uint32_t rank)
{
	Mgmt__SystemQueryRep *rep = tc_system(sc, "");
	uint32_t st = SYS_ST_UNKNOWN;
	size_t i;

	for (i = 0; i < rep->n_ranks; i++)
		if (rep->ranks[i]->rank == rank)
			st = rep->ranks[i]->state;
	mgmt__system_query_rep__free_unpacked(rep, NULL);
	return st;
}

static void
check_pool_query(struct sc *sc)
{
	Mgmt__PoolQueryReq req = MGMT__POOL_QUERY_REQ__INIT;
	Mgmt__PoolQueryRep *rep = NULL;

	req.pool = "tank";
	req.mask = UINT64_MAX;
	assert_int_equal(
	    TC_CALL(sc, OPC_MS_POOL_QUERY, &req, &mgmt__pool_query_rep__descriptor, &rep), 0);
	assert_int_equal(rep->target_nr, 3 * TC_TARGETS);
	assert_int_equal(rep->rank_nr, 3);
	assert_int_equal(rep->disabled_nr, 0);
	assert_int_equal(rep->n_enabled_ranks, 3);
	assert_int_equal(rep->n_dead_ranks, 0);
	assert_int_equal(rep->scm->total, 3 * TC_TARGETS * 100);
	assert_int_equal(rep->scm->min, 50);
	assert_int_equal(rep->scm->max, 50 + TC_TARGETS - 1);
	assert_int_equal(rep->nvme->free, 3 * TC_TARGETS * 900);
	assert_int_equal(rep->info->n_svc_ranks, 3);
	assert_string_equal(rep->info->label, "tank");
	mgmt__pool_query_rep__free_unpacked(rep, NULL);
}

static void
check_system(struct sc *sc)
{
	Mgmt__SystemQueryRep *rep = tc_system(sc, "0,2-7");
	Mgmt__SystemQueryReq req = MGMT__SYSTEM_QUERY_REQ__INIT;
	Mgmt__AttachInfoReq areq = MGMT__ATTACH_INFO_REQ__INIT;
	Mgmt__AttachInfoRep *arep = NULL;
	void *none = NULL;

	assert_int_equal(rep->n_ranks, 2);
	assert_int_equal(rep->ranks[1]->rank, 2);
	assert_int_equal(rep->n_replica_ranks, 3);
	assert_string_equal(rep->name, "daos_server");
	mgmt__system_query_rep__free_unpacked(rep, NULL);
	req.ranks = "1-";
	assert_int_equal(
	    TC_CALL(sc, OPC_MS_SYSTEM_QUERY, &req, &mgmt__system_query_rep__descriptor, &none),
	    -DER_INVAL);
	assert_int_equal(
	    TC_CALL(sc, OPC_MS_ATTACH_INFO, &areq, &mgmt__attach_info_rep__descriptor, &arep), 0);
	assert_int_equal(arep->n_ranks, 3);
	assert_string_equal(arep->provider, "sim");
	mgmt__attach_info_rep__free_unpacked(arep, NULL);
}

static int
set_prop(struct sc *sc, const char *cont, uint32_t type, uint64_t v)
{
	Mgmt__PropSetReq req = MGMT__PROP_SET_REQ__INIT;
	Mgmt__Prop prop = MGMT__PROP__INIT;
	Mgmt__Prop *ptr = &prop;

	req.pool = "tank";
	req.cont = (char *)cont;
	prop.type = type;
	prop.kind = PROP_KIND_NUM;
	prop.num = v;
	req.n_props = 1;
	req.props = &ptr;
	return TC_COMMAND(sc, cont[0] != 0 ? OPC_MS_CONT_SET_PROP : OPC_MS_POOL_SET_PROP, &req,
			  NULL, NULL);
}

static uint64_t
get_prop(struct sc *sc, const char *cont, uint32_t type, size_t *ret_nr)
{
	Mgmt__PropGetReq req = MGMT__PROP_GET_REQ__INIT;
	Mgmt__PropGetRep *rep = NULL;
	uint64_t v = UINT64_MAX;
	size_t i;

	req.pool = "tank";
	req.cont = (char *)cont;
	assert_int_equal(TC_CALL(sc, cont[0] != 0 ? OPC_MS_CONT_GET_PROP : OPC_MS_POOL_GET_PROP,
				 &req, &mgmt__prop_get_rep__descriptor, &rep),
			 0);
	for (i = 0; i < rep->n_props; i++)
		if (rep->props[i]->type == type)
			v = rep->props[i]->num;
	*ret_nr = rep->n_props;
	mgmt__prop_get_rep__free_unpacked(rep, NULL);
	return v;
}

static int
attr_call(struct sc *sc, uint32_t opc, const void *handle, const char *name, const char *value,
	  Mgmt__AttrRep **ret_rep)
{
	Mgmt__AttrReq req = MGMT__ATTR_REQ__INIT;
	Mgmt__Attr attr = MGMT__ATTR__INIT;
	Mgmt__Attr *ptr = &attr;

	req.pool = "tank";
	req.cont = "home";
	tc_bytes(&req.cont_handle, handle);
	attr.name = (char *)name;
	attr.value.data = (uint8_t *)value;
	attr.value.len = strlen(value);
	req.n_attrs = name[0] != 0 ? 1 : 0;
	req.attrs = &ptr;
	return TC_COMMAND(sc, opc, &req, ret_rep != NULL ? &mgmt__attr_rep__descriptor : NULL,
			  ret_rep);
}

static void
check_attrs(struct sc *sc)
{
	Mgmt__AttrRep *rep = NULL;

	assert_int_equal(attr_call(sc, OPC_MS_CONT_ATTR_SET, ch, "b", "two", NULL), 0);
	assert_int_equal(attr_call(sc, OPC_MS_CONT_ATTR_SET, ch, "a", "one", NULL), 0);
	assert_int_equal(attr_call(sc, OPC_MS_CONT_ATTR_SET, ph, "a", "one", NULL), -DER_NO_HDL);
	assert_int_equal(attr_call(sc, OPC_MS_CONT_ATTR_GET, ch, "b", "", &rep), 0);
	assert_int_equal(rep->n_attrs, 1);
	assert_memory_equal(rep->attrs[0]->value.data, "two", 3);
	mgmt__attr_rep__free_unpacked(rep, NULL);
	assert_int_equal(attr_call(sc, OPC_MS_CONT_ATTR_LIST, ch, "", "", &rep), 0);
	assert_int_equal(rep->n_attrs, 2);
	assert_string_equal(rep->attrs[0]->name, "a");
	mgmt__attr_rep__free_unpacked(rep, NULL);
	assert_int_equal(attr_call(sc, OPC_MS_CONT_ATTR_DEL, ch, "a", "", NULL), 0);
	assert_int_equal(attr_call(sc, OPC_MS_CONT_ATTR_GET, ch, "a", "", &rep), 0);
	assert_int_equal(rep->n_attrs, 0);
	mgmt__attr_rep__free_unpacked(rep, NULL);
}

/* More containers than fit into one answer. */
static void
check_list(struct sc *sc, const uuid_t pool)
{
	Mgmt__ContListReq req = MGMT__CONT_LIST_REQ__INIT;
	uint8_t after[16];
	uint32_t pages = 0;
	uint32_t nr = 0;
	bool more = true;
	uint32_t i;

	for (i = 0; i < 1000; i++) {
		uint8_t uuid[16] = {0x77};
		uint64_t h = hash_u64(i);
		char label[32];

		memcpy(uuid + 2, &h, 8);
		snprintf(label, sizeof(label), "list-%u", i);
		assert_int_equal(tc_cont_create(sc, pool, ph, uuid, label), 0);
	}
	req.pool = "tank";
	while (more) {
		Mgmt__ContListRep *rep = NULL;

		assert_int_equal(
		    TC_CALL(sc, OPC_MS_CONT_LIST, &req, &mgmt__cont_list_rep__descriptor, &rep), 0);
		assert_true(rep->n_conts > 0);
		assert_int_equal(rep->n_layouts, rep->n_conts);
		nr += (uint32_t)rep->n_conts;
		pages++;
		more = rep->more;
		memcpy(after, rep->conts[rep->n_conts - 1]->uuid.data, 16);
		tc_bytes(&req.after, after);
		mgmt__cont_list_rep__free_unpacked(rep, NULL);
	}
	assert_int_equal(nr, 1001);
	assert_true(pages > 1);
}

static void
check_capability(struct sc *sc, const uuid_t pool)
{
	Mgmt__ContRenewReq req = MGMT__CONT_RENEW_REQ__INIT;
	Mgmt__ContRenewRep *rep = NULL;

	tc_bytes(&req.pool, pool);
	tc_bytes(&req.cont_handle, ch);
	assert_int_equal(
	    TC_CALL(sc, OPC_MS_CONT_RENEW, &req, &mgmt__cont_renew_rep__descriptor, &rep), 0);
	assert_int_equal(rep->capability.len, CAP_BYTES);
	assert_int_equal(rep->cap_expire_ms, CAP_LIFE_MS);
	mgmt__cont_renew_rep__free_unpacked(rep, NULL);
	tc_bytes(&req.cont_handle, ph);
	assert_int_equal(
	    TC_CALL(sc, OPC_MS_CONT_RENEW, &req, &mgmt__cont_renew_rep__descriptor, &rep),
	    -DER_NO_HDL);
}

static void
check_evict(struct sc *sc)
{
	Mgmt__PoolEvictReq req = MGMT__POOL_EVICT_REQ__INIT;
	uint64_t first;
	uuid_t none = {0};

	req.pool = "tank";
	assert_int_equal(TC_COMMAND(sc, OPC_MS_POOL_EVICT, &req, NULL, NULL), 0);
	assert_int_equal(tc_alloc(sc, none, ch, 1, &first), -DER_NO_HDL);
}

static int
nonsense(void *arg)
{
	static const uint32_t opcs[] = {OPC_MS_JOIN, OPC_MS_POOL_CREATE, OPC_MS_CONT_OPEN,
					OPC_RAFT_MSG};
	struct sc *sc = arg;
	uint8_t junk[100];
	uint32_t i;
	uint32_t k;

	for (i = 0; i < 200; i++) {
		struct iovec iov = {.iov_base = junk, .iov_len = 1 + i % sizeof(junk)};
		struct rpc_call call = {.opc = opcs[i % 4], .body = &iov, .body_nr = 1};
		struct rpc_peer *peer;

		for (k = 0; k < sizeof(junk); k++)
			junk[k] = (uint8_t)sim_rand_u64(sc->sim);
		junk[0] = i % 4 == 3 ? (uint8_t)(i / 4 % 5) : junk[0];
		assert_int_equal(rpc_peer_get(sc->admin_ep, sc->nodes[i % 3].uri, &peer), 0);
		assert_int_equal(rpc_call_send(sc->admin_ep, peer, &call), 0);
		rpc_call_fini(&call);
		rpc_peer_put(peer);
	}
	return 0;
}

/* What engines need to know of the properties reaches them at once; those that are away, later. */
static void
check_settings(struct sc *sc)
{
	uint32_t away = (leader_node(sc) + 1) % 3;
	uint32_t i;

	assert_int_equal(set_prop(sc, "", DAOS_PROP_PO_DATA_THRESH, 0), 0);
	for (i = 0; i < 3; i++) {
		assert_int_equal(sc->nodes[i].stub->settings.data_thresh, 0);
		assert_int_equal(sc->nodes[i].stub->settings.reclaim, DAOS_RECLAIM_LAZY);
		assert_int_equal(sc->nodes[i].stub->settings.scrub, DAOS_SCRUB_MODE_TIMED);
		assert_int_equal(sc->nodes[i].stub->settings.scrub_freq, 7 * 24 * 3600);
		assert_int_equal(sc->nodes[i].stub->settings.scrub_thresh, 0);
		assert_int_equal(sc->nodes[i].stub->settings.checkpoint, DAOS_CHECKPOINT_TIMED);
		assert_int_equal(sc->nodes[i].stub->settings.checkpoint_freq, 5);
		assert_int_equal(sc->nodes[i].stub->settings.checkpoint_thresh, 50);
	}
	/* each of them alone */
	assert_int_equal(set_prop(sc, "", DAOS_PROP_PO_SCRUB_FREQ, 77), 0);
	for (i = 0; i < 3; i++)
		assert_int_equal(sc->nodes[i].stub->settings.scrub_freq, 77);
	assert_int_equal(set_prop(sc, "", DAOS_PROP_PO_SCRUB_THRESH, 5), 0);
	for (i = 0; i < 3; i++)
		assert_int_equal(sc->nodes[i].stub->settings.scrub_thresh, 5);
	assert_int_equal(set_prop(sc, "", DAOS_PROP_PO_CHECKPOINT_MODE, DAOS_CHECKPOINT_LAZY), 0);
	for (i = 0; i < 3; i++)
		assert_int_equal(sc->nodes[i].stub->settings.checkpoint, DAOS_CHECKPOINT_LAZY);
	assert_int_equal(set_prop(sc, "", DAOS_PROP_PO_CHECKPOINT_FREQ, 60), 0);
	for (i = 0; i < 3; i++)
		assert_int_equal(sc->nodes[i].stub->settings.checkpoint_freq, 60);
	assert_int_equal(set_prop(sc, "", DAOS_PROP_PO_CHECKPOINT_THRESH, 70), 0);
	for (i = 0; i < 3; i++)
		assert_int_equal(sc->nodes[i].stub->settings.checkpoint_thresh, 70);
	sc_power_off(sc, away, false);
	assert_int_equal(set_prop(sc, "", DAOS_PROP_PO_RECLAIM, DAOS_RECLAIM_DISABLED), 0);
	assert_int_equal(set_prop(sc, "", DAOS_PROP_PO_DATA_THRESH, UINT32_MAX), 0);
	assert_int_equal(set_prop(sc, "", DAOS_PROP_PO_SCRUB_MODE, DAOS_SCRUB_MODE_TIMED), 0);
	sc_start(sc, away);
	tc_settle(sc, 3, 3);
	co_sleep_ns(2000000000ull);
	for (i = 0; i < 3; i++) {
		assert_int_equal(sc->nodes[i].stub->settings.data_thresh, UINT32_MAX);
		assert_int_equal(sc->nodes[i].stub->settings.reclaim, DAOS_RECLAIM_DISABLED);
		assert_int_equal(sc->nodes[i].stub->settings.scrub, DAOS_SCRUB_MODE_TIMED);
		assert_int_equal(sc->nodes[i].stub->settings.scrub_freq, 77);
		assert_int_equal(sc->nodes[i].stub->settings.scrub_thresh, 5);
	}
	assert_int_equal(set_prop(sc, "", DAOS_PROP_PO_RECLAIM, 9), -DER_INVAL);
}

/* What was once stored as asked for, though nothing did it. */
static void
store_undone(struct sc *sc, const uuid_t pool)
{
	for (int i = 0; i < sc->conf.engine_nr; i++) {
		struct st_cont *cont;

		if (sc->nodes[i].stub->mgmt == NULL)
			continue;
		cont = state_cont_by_name(state_pool(sc->nodes[i].stub->mgmt->st, pool), "home");
		assert_int_equal(
		    prop_set_num(&cont->props, DAOS_PROP_CO_COMPRESS, DAOS_PROP_CO_COMPRESS_LZ4),
		    0);
	}
}

/* Programs that copy a container give the new one all properties of the old one. */
static void
check_cont_copy(struct sc *sc, const uuid_t pool)
{
	static const uint8_t copy[16] = {0xc0}, handle[16] = {0xc1};
	Mgmt__PropGetReq req = MGMT__PROP_GET_REQ__INIT;
	Mgmt__PropGetRep *rep = NULL;
	uint64_t first = 0, next = 0;
	size_t i, nr = 0;

	store_undone(sc, pool);
	assert_int_equal(tc_alloc(sc, pool, ch, 1000, &first), 0);
	req.pool = "tank";
	req.cont = "home";
	assert_int_equal(
	    TC_CALL(sc, OPC_MS_CONT_GET_PROP, &req, &mgmt__prop_get_rep__descriptor, &rep), 0);
	for (i = 0; i < rep->n_props; i++) {
		Mgmt__Prop *p = rep->props[i];

		if (p->type == DAOS_PROP_CO_LABEL)
			strcpy(p->str, "copy");
		/* the versions belong to the pool */
		if (p->type != DAOS_PROP_CO_GLOBAL_VERSION && p->type != DAOS_PROP_CO_OBJ_VERSION) {
			rep->props[i] = rep->props[nr];
			rep->props[nr++] = p;
		}
	}
	assert_int_equal(tc_cont_create_with(sc, pool, ph, copy, rep->props, nr), 0);
	mgmt__prop_get_rep__free_unpacked(rep, NULL);
	assert_int_equal(tc_cont_open(sc, pool, ph, "copy", handle, DAOS_COO_RW, NULL, NULL), 0);
	assert_int_equal(tc_alloc(sc, pool, handle, 1, &next), 0);
	assert_int_equal(next, first + 1000);
}

/* What nothing here would do is not taken as if it were done. */
static void
check_undone(struct sc *sc, const uuid_t pool)
{
	static const struct {
		uint32_t type;
		uint64_t num;
	} undone[] = {
	    {DAOS_PROP_CO_COMPRESS, DAOS_PROP_CO_COMPRESS_LZ4},
	    {DAOS_PROP_CO_ENCRYPT, DAOS_PROP_CO_ENCRYPT_AES_XTS128},
	    {DAOS_PROP_CO_DEDUP, DAOS_PROP_CO_DEDUP_HASH},
	    {DAOS_PROP_CO_DEDUP_THRESHOLD, 8192},
	};
	static const uint8_t uuid[16] = {0xc2};
	size_t i;

	for (i = 0; i < sizeof(undone) / sizeof(undone[0]); i++) {
		Mgmt__Prop prop = MGMT__PROP__INIT;
		Mgmt__Prop *ptr = &prop;

		prop.type = undone[i].type;
		prop.kind = PROP_KIND_NUM;
		prop.num = undone[i].num;
		assert_int_equal(tc_cont_create_with(sc, pool, ph, uuid, &ptr, 1),
				 -DER_NOTSUPPORTED);
		assert_int_equal(set_prop(sc, "home", prop.type, prop.num), -DER_NOTSUPPORTED);
	}
}

static bool
scrub_disabled(struct sc *sc, const uuid_t pool)
{
	Mgmt__ContConfReq req = MGMT__CONT_CONF_REQ__INIT;
	Mgmt__ContConfRep *rep = NULL;
	bool disabled;

	tc_bytes(&req.pool, pool);
	tc_bytes(&req.cont, cu);
	assert_int_equal(
	    TC_CALL(sc, OPC_MS_CONT_CONF, &req, &mgmt__cont_conf_rep__descriptor, &rep), 0);
	disabled = rep->scrub_disabled;
	mgmt__cont_conf_rep__free_unpacked(rep, NULL);
	return disabled;
}

static void
body_shown(struct sc *sc)
{
	Mgmt__SystemStopReq stop = MGMT__SYSTEM_STOP_REQ__INIT;
	uint32_t ranks[] = {0, 99};
	uint32_t l;
	uint32_t i;
	uuid_t pool;
	size_t nr;

	tc_settle(sc, 3, 3);
	nonsense(sc);
	assert_int_equal(tc_pool_create(sc, "tank", SC_GIB, pool), 0);
	check_system(sc);
	check_pool_query(sc);
	assert_int_equal(tc_connect(sc, "tank", ph, DAOS_PC_RW), 0);
	assert_int_equal(tc_cont_create(sc, pool, ph, cu, "home"), 0);
	assert_int_equal(tc_cont_open(sc, pool, ph, "home", ch, DAOS_COO_RW, NULL, NULL), 0);
	assert_int_equal(set_prop(sc, "", DAOS_PROP_PO_SPACE_RB, 7), 0);
	assert_int_equal(set_prop(sc, "", DAOS_PROP_PO_SPACE_RB, 101), -DER_INVAL);
	check_settings(sc);
	assert_int_equal(get_prop(sc, "", DAOS_PROP_PO_SPACE_RB, &nr), 7);
	assert_true(nr >= DAOS_PROP_PO_NUM - 1); /* all but the list of service ranks */
	assert_int_equal(set_prop(sc, "home", DAOS_PROP_CO_STATUS, 0), 0);
	assert_int_equal(set_prop(sc, "home", DAOS_PROP_CO_CSUM, 1), -DER_INVAL);
	assert_int_equal(get_prop(sc, "home", DAOS_PROP_CO_STATUS, &nr), 1); /* map version 1 */
	assert_true(nr >= DAOS_PROP_CO_NUM - 1); /* all but the roots, which are not set */
	check_attrs(sc);
	check_capability(sc, pool);
	check_list(sc, pool);
	co_sleep_ns(1500000000ull); /* heartbeats */
	for (i = 0; i < 3; i++)
		assert_true(sc->nodes[i].stub->map_nr > 0);
	check_cont_copy(sc, pool);
	check_undone(sc, pool);
	assert_false(scrub_disabled(sc, pool));
	assert_int_equal(set_prop(sc, "home", DAOS_PROP_CO_SCRUBBER_DISABLED, 1), 0);
	assert_true(scrub_disabled(sc, pool));

	/* Silence is shown; nothing else happens. */
	l = leader_node(sc);
	i = (l + 1) % 3;
	sc_power_off(sc, i, false);
	co_sleep_ns(7000000000ull);
	assert_int_equal(state_of(sc, sc->nodes[i].rank), SYS_ST_UNRESPONSIVE);
	sc_start(sc, i);
	tc_settle(sc, 3, 3);
	check_evict(sc);

	/* Stop. */
	stop.ranks = ranks;
	stop.n_ranks = 2;
	assert_int_equal(TC_CALL(sc, OPC_MS_SYSTEM_STOP, &stop, NULL, NULL), -DER_NONEXIST);
	stop.n_ranks = 0;
	assert_int_equal(TC_CALL(sc, OPC_MS_SYSTEM_STOP, &stop, NULL, NULL), 0);
	assert_int_equal(state_of(sc, 0), SYS_ST_STOPPED);
	co_sleep_ns(500000000ull);
	for (i = 0; i < 3; i++)
		assert_int_equal(sc->nodes[i].stub->stop_nr, 1);
}

static void
test_shown(void **state)
{
	tc_run((struct sc_conf){.seed = seed_of(19), .engine_nr = 3}, body_shown);
}

/* --- a process that ended -------------------------------------------------------------------- */

static void
tell_died(struct sc *sc, uint32_t rank, uint64_t incarnation)
{
	Mgmt__RankDiedReq req = MGMT__RANK_DIED_REQ__INIT;

	req.rank = rank;
	req.incarnation = incarnation;
	assert_int_equal(TC_CALL(sc, OPC_MS_RANK_DIED, &req, NULL, NULL), 0);
}

static bool
is_down(struct sc *sc, const uuid_t pool, uint32_t rank)
{
	Mgmt__PoolMapGetReq req = MGMT__POOL_MAP_GET_REQ__INIT;
	Mgmt__PoolMapGetRep *rep = NULL;
	uint32_t nr = 0;

	tc_bytes(&req.pool, pool);
	assert_int_equal(
	    TC_CALL(sc, OPC_MS_POOL_MAP_GET, &req, &mgmt__pool_map_get_rep__descriptor, &rep), 0);
	for (size_t i = 0; i < rep->map->n_targets; i++)
		if (rep->map->targets[i]->rank == rank &&
		    rep->map->targets[i]->state == TGT_ST_DOWN)
			nr += rep->map->targets[i]->more + 1;
	mgmt__pool_map_get_rep__free_unpacked(rep, NULL);
	assert_true(nr == 0 || nr == TC_TARGETS);
	return nr != 0;
}

/* It goes at once, and a leader is replaced before any election timeout. A report that names
 * another process than the one that joined last changes nothing. */
static void
body_died(struct sc *sc)
{
	struct sc_node *n;
	uint64_t former;
	uuid_t pool;

	tc_settle(sc, 3, 3);
	assert_int_equal(tc_pool_create(sc, "tank", SC_GIB, pool), 0);
	n = &sc->nodes[(leader_node(sc) + 1) % 3];
	former = n->start_nr;
	sc_power_off(sc, n->idx, false);
	tell_died(sc, n->rank, former);
	sc_start(sc, n->idx);
	co_sleep_ns(1000000000);
	tell_died(sc, n->rank, former);
	co_sleep_ns(2000000000);
	assert_false(is_down(sc, pool, n->rank));

	sc_power_off(sc, n->idx, false);
	tell_died(sc, n->rank, n->start_nr);
	co_sleep_ns(50000000);
	assert_true(is_down(sc, pool, n->rank));
	sc_start(sc, n->idx);
	co_sleep_ns(1000000000);
	assert_false(is_down(sc, pool, n->rank));
}

static void
body_leader_died(struct sc *sc)
{
	struct sc_node *n;
	uint64_t died_ns;
	uuid_t pool;

	tc_settle(sc, 3, 3);
	assert_int_equal(tc_pool_create(sc, "tank", SC_GIB, pool), 0);
	n = &sc->nodes[leader_node(sc)];
	sc_power_off(sc, n->idx, false);
	died_ns = xs_now_ns(co_xs());
	tell_died(sc, n->rank, n->start_nr);
	co_sleep_ns(50000000);
	assert_true(is_down(sc, pool, n->rank));
	assert_true(xs_now_ns(co_xs()) - died_ns < 300000000);
	sc_start(sc, n->idx);
}

static void
test_died(void **state)
{
	tc_run((struct sc_conf){.seed = seed_of(23), .engine_nr = 3}, body_died);
	tc_run((struct sc_conf){.seed = seed_of(23), .engine_nr = 3}, body_leader_died);
}

/* --- nonsense ------------------------------------------------------------------------------- */

/* What no engine has is refused before it is in the state, where a pool would count on it. */
static void
body_absurd(struct sc *sc)
{
	static const uuid_t uuid = {9};
	Mgmt__JoinReq req = MGMT__JOIN_REQ__INIT;
	uuid_t pool;

	tc_settle(sc, 1, 1);
	tc_bytes(&req.uuid, uuid);
	req.rank = MGMT_RANK_NONE;
	req.uri = "sim://9";
	req.fault_domain = "/host9";
	req.control_addr = "host9:10001";
	req.target_nr = UINT32_MAX;
	assert_int_equal(TC_CALL(sc, OPC_MS_JOIN, &req, NULL, NULL), -DER_INVAL);
	assert_int_equal(tc_pool_create(sc, "tank", SC_GIB, pool), 0);
}

static void
test_absurd(void **state)
{
	tc_run((struct sc_conf){.seed = seed_of(29), .engine_nr = 1}, body_absurd);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_single),    cmocka_unit_test(test_three),
	    cmocka_unit_test(test_partition), cmocka_unit_test(test_lost_disk),
	    cmocka_unit_test(test_creation),  cmocka_unit_test(test_shown),
	    cmocka_unit_test(test_died),      cmocka_unit_test(test_absurd),
	};

	if (getenv("D_LOG_MASK") != NULL)
		log_set_mask(getenv("D_LOG_MASK"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
