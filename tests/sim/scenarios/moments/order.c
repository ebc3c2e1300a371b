/* Scenes about order: what was answered stays true, whoever decides in the end. */
#include <stdlib.h>

#include "moments.h"
#include "proto/object/dtx_proto.h"
#include "proto/opcodes.h"
#include "server/dtx/dtx_resolve.h"
#include "server/engine/engine_internal.h"
#include "stores.h"

enum {
	BIG_BYTES = 256 << 10,
	OPEN_FOR_MS = 20, /* how late a second copy of a message may be */
};

static uint64_t
roll(struct stage *s, uint64_t below)
{
	return sim_rand_below(s->sc.sim, below);
}

/* What was refused stays refused: a second copy of the request comes when its condition holds. */
void
scene_refused(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1, OC_RP_2G1, OC_EC_2P1G1};
	struct sim_link twice = sim_link_default;
	struct stage *s = stage_open(seed, 3, 0, classes, 3, 12);

	put_all(s, 1, 1);
	twice.dup = 1;
	twice.reorder = 1;
	twice.reorder_ns = OPEN_FOR_MS * SC_MS;
	for (uint32_t i = 0; i < 3; i++)
		SC_RC(sim_net_set_link(s->sc.sn, SC_CLIENT_NODE, i, &twice));
	for (uint32_t i = 0; i < s->obj_nr; i++) {
		struct obj *o = &s->objs[i];
		daos_key_t dkey;

		SC_CHECK(put(o, 0, DAOS_TX_NONE, DAOS_COND_DKEY_INSERT, 2) == -DER_EXIST);
		d_iov_set(&dkey, "dkey", 4);
		sc_use(&s->sc, 1);
		SC_RC(daos_obj_punch_dkeys(o->oh[1], DAOS_TX_NONE, 0, 1, &dkey, NULL));
		sim_run_for(s->sc.sim, 2 * OPEN_FOR_MS * SC_MS);
		expect(o, DAOS_TX_NONE, 0, "punched after an insert was refused");
	}
	stage_close(s);
}

enum { SIZES = 8 };

/* Values that differ in size, each made of the byte that its size is in KiB. */
static void co_fn
resizer(void *arg)
{
	static uint8_t buf[SIZES << 10];
	struct obj *o = arg;

	while (!o->s->healed) {
		size_t kib = 1 + roll(o->s, SIZES);
		struct sc_value v;

		memset(buf, (int)kib, kib << 10);
		sc_value_init(&v, buf, kib << 10);
		SC_RC(daos_obj_update(o->oh[0], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	}
}

/* A fetch arrives twice while its value changes: the reader's memory has what the reply tells of,
 * and nothing else. */
void
scene_fetched_twice(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1};
	static uint8_t buf[64 << 10]; /* more than a reply takes */
	enum { READS = 200 };
	struct sim_link twice = sim_link_default;
	struct stage *s = stage_open(seed, 3, 0, classes, 1, 1);

	twice.dup = 1;
	twice.delay_max_ns = SC_MS;
	for (uint32_t i = 0; i < 3; i++) {
		SC_RC(sim_net_set_link(s->sc.sn, SC_CLIENT_NODE + 1, i, &twice));
		SC_RC(sim_net_set_link(s->sc.sn, i, SC_CLIENT_NODE + 1, &twice));
	}
	sc_spawn(&s->sc, 0, resizer, &s->objs[0]);
	for (uint32_t n = 0; n < READS; n++) {
		struct sc_value v;

		memset(buf, 0, sizeof(buf));
		sc_value_init(&v, buf, sizeof(buf));
		v.iod.iod_size = DAOS_REC_ANY;
		sc_use(&s->sc, 1);
		SC_RC(daos_obj_fetch(s->objs[0].oh[1], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl,
				     NULL, NULL));
		for (size_t i = 0; i < sizeof(buf); i++)
			SC_CHECK(buf[i] == (i < v.iod.iod_size ? v.iod.iod_size >> 10 : 0));
	}
	s->healed = true;
	SC_CHECK(sc_join(&s->sc, 10 * SC_SEC));
	stage_close(s);
}

static void co_fn
big_writer(void *arg)
{
	struct obj *o = arg;
	void *buf = calloc(1, BIG_BYTES);
	struct sc_value v;

	SC_CHECK(buf != NULL);
	co_sleep_ns(roll(o->s, SC_MS));
	sc_value_init(&v, buf, BIG_BYTES);
	SC_RC(daos_obj_update(o->oh[0], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	free(buf);
}

static void co_fn
inserter(void *arg)
{
	struct obj *o = arg;

	co_sleep_ns(roll(o->s, 3 * SC_MS));
	o->rc = put(o, 1, DAOS_TX_NONE, DAOS_COND_DKEY_INSERT, 1);
}

/*
 * An insert beside a write that takes its time. Either it was first, and is overwritten; or it
 * finds the key, and is refused. So the large value is there in the end.
 */
void
scene_order(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1, OC_S1, OC_RP_2G1};
	uint32_t refused_nr = 0;
	struct stage *s = stage_open(seed, 3, 0, classes, 3, OBJ_MAX);

	for (uint32_t i = 0; i < s->obj_nr; i++) {
		sc_spawn(&s->sc, 0, big_writer, &s->objs[i]);
		sc_spawn(&s->sc, 1, inserter, &s->objs[i]);
	}
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	sc_use(&s->sc, 1);
	for (uint32_t i = 0; i < s->obj_nr; i++) {
		struct obj *o = &s->objs[i];
		struct sc_value v;

		SC_CHECK(o->rc == 0 || o->rc == -DER_EXIST);
		refused_nr += o->rc != 0;
		sc_value_init(&v, NULL, 0);
		v.iod.iod_size = DAOS_REC_ANY;
		SC_RC(daos_obj_fetch(o->oh[1], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, NULL, NULL,
				     NULL));
		if (v.iod.iod_size != BIG_BYTES)
			sc_fail(__FILE__, __LINE__, "an insert succeeded above an earlier write");
	}
	SC_CHECK(refused_nr > 0 && refused_nr < s->obj_nr);
	stage_close(s);
}

static bool
not_to_deaf(const struct sim_net_msg *msg, void *arg)
{
	const struct stage *s = arg;

	return msg->to_node == s->deaf && sc_msg_has(msg, OPC_DTX_UPDATE, 0);
}

/*
 * A change that one of three members never gets. Its leader gives it up, and answers reads as if it
 * had not been begun; then both are gone. The third one, who had it, must not bring it back.
 */
void
scene_given_up(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	enum { CLIENT_QUIET_US = 2000, GIVEN_UP_MS = 350 };
	uint32_t seen[OBJ_MAX], leader;
	daos_handle_t th;
	struct stage *s = stage_open(seed, 5, 2, classes, 1, OBJ_MAX);

	put_all(s, 0, 1);
	expect_all(s, DAOS_TX_NONE, 1, "at first");
	leader = node_of(s, 3);
	s->deaf = node_of(s, 4);
	sim_net_lose_if(s->sc.sn, not_to_deaf, s);
	spawn_writers(s, 2, false);
	sim_run_for(s->sc.sim, CLIENT_QUIET_US * 1000ull);
	cut_client(s, true, false);
	sim_run_for(s->sc.sim, GIVEN_UP_MS * SC_MS);
	sc_use(&s->sc, 1);
	SC_RC(daos_tx_open(s->sc.clients[1].coh, &th, DAOS_TF_RDONLY, NULL));
	for (uint32_t i = 0; i < s->obj_nr; i++)
		seen[i] = get(&s->objs[i], 1, th);
	sc_crash(&s->sc, leader);
	sc_crash(&s->sc, s->deaf);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	sim_run_for(s->sc.sim, 12 * SC_SEC);
	for (uint32_t i = 0; i < s->obj_nr; i++)
		expect(&s->objs[i], th, seen[i], "at the same epoch, without two");
	cut_client(s, false, false);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	expect_all(s, DAOS_TX_NONE, 2, "repeated");
	sc_use(&s->sc, 1);
	SC_RC(daos_tx_close(th, NULL));
	stage_close(s);
}

/* The deaf engine gets no changes, nobody can ask about one, and at first nobody hears of aborts.
 */
static bool
abort_held_up(const struct sim_net_msg *msg, void *arg)
{
	const struct stage *s = arg;

	return not_to_deaf(msg, arg) ||
	       (msg->to_node == s->deaf && sc_msg_has(msg, OPC_TX_PREPARE, 0)) ||
	       sc_msg_has(msg, OPC_DTX_RESOLVE, DTX_ASK) ||
	       (!s->healed && sc_msg_has(msg, OPC_DTX_RESOLVE, DTX_ABORT));
}

static void
last_to_go(uint64_t seed, bool tx)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	enum { LEADING, HOLDER, DEAF, BEGUN_MS = 3 };
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 1);
	uint32_t nodes[SC_ENGINES_MAX], value;
	struct sc_value v;

	put_all(s, 0, 1);
	sim_run_for(s->sc.sim, SC_SEC);
	sc_value_init(&v, &value, sizeof(value));
	sc_members(&s->sc, s->objs[0].oid, &v.dkey, nodes);
	s->deaf = nodes[DEAF];
	sim_net_lose_if(s->sc.sn, abort_held_up, s);
	spawn_writer(&s->objs[0], 2, tx);
	sim_run_for(s->sc.sim, BEGUN_MS * SC_MS);
	cut_client(s, true, false);
	sim_run_for(s->sc.sim, 20 * SC_SEC);
	SC_CHECK(stores_undecided(&s->sc, nodes[HOLDER]));
	SC_CHECK(stores_undecided(&s->sc, nodes[LEADING]));
	s->healed = true;
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	SC_CHECK(!stores_undecided(&s->sc, nodes[HOLDER]));
	SC_CHECK(!stores_undecided(&s->sc, nodes[LEADING]));
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	expect_all(s, DAOS_TX_NONE, 1, "given up");
	cut_client(s, false, false);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	expect_all(s, DAOS_TX_NONE, 2, "repeated");
	stage_close(s);
}

/* Who gives an attempt up holds it until all others have dropped it, also those that cannot ask. */
void
scene_last_to_go(uint64_t seed)
{
	last_to_go(seed, false);
	last_to_go(seed, true);
}

/* The second client reads at one epoch, and there again when all is over. */
static void co_fn
reader(void *arg)
{
	struct obj *o = arg;
	uint32_t first = 0, again = 0;
	struct sc_value v;
	daos_handle_t th;
	int rc;

	SC_RC(daos_tx_open(o->s->sc.clients[1].coh, &th, DAOS_TF_RDONLY, NULL));
	sc_value_init(&v, &first, sizeof(first));
	while ((rc = daos_obj_fetch(o->oh[1], th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL)) ==
	       -DER_TX_RESTART)
		SC_RC(daos_tx_restart(th, NULL));
	SC_RC(rc);
	while (!o->s->healed)
		co_sleep_ns(100 * SC_MS);
	sc_value_init(&v, &again, sizeof(again));
	rc = daos_obj_fetch(o->oh[1], th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
	if (rc != -DER_TX_RESTART) { /* the versions are gone */
		SC_RC(rc);
		if (first != again)
			sc_fail(__FILE__, __LINE__, "read at the same epoch again: another value");
	}
	SC_RC(daos_tx_close(th, NULL));
}

/* What other engines' targets say to it, questions and answers; later also what it says to them. */
static bool
to_deaf(const struct sim_net_msg *msg, void *arg)
{
	const struct stage *s = arg;

	if (msg->to_port == SC_PORT || msg->from_node >= s->sc.conf.engine_nr ||
	    msg->to_node >= s->sc.conf.engine_nr)
		return false;
	return msg->to_node == s->deaf || (s->silent && msg->from_node == s->deaf);
}

/*
 * An engine does not hear the others, but clients read from it; then it is gone. Of changes that it
 * led all have their part, and it does not know, nor can it take them back; what it answered then
 * must stay true when the others decide. Of changes that others led it has nothing, and says so;
 * they must not commit them below that.
 */
void
scene_deaf(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	enum { DEAF = 2, BEGUN_MS = 3, GIVEN_UP_MS = 5000, READ_MS = 9000 };
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 32);

	put_all(s, 0, 1);
	expect_all(s, DAOS_TX_NONE, 1, "at first");
	s->deaf = DEAF;
	sim_net_lose_if(s->sc.sn, to_deaf, s);
	spawn_writers(s, 2, true);
	sim_run_for(s->sc.sim, BEGUN_MS * SC_MS);
	s->silent = true;
	cut_client(s, true, false);
	sim_run_for(s->sc.sim, GIVEN_UP_MS * SC_MS);
	for (uint32_t i = 0; i < DEAF; i++)
		SC_RC(sim_net_cut(s->sc.sn, SC_CLIENT_NODE + 1, i, true));
	for (uint32_t i = 0; i < s->obj_nr; i++)
		sc_spawn(&s->sc, 1, reader, &s->objs[i]);
	sim_run_for(s->sc.sim, READ_MS * SC_MS);
	sc_crash(&s->sc, DEAF);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	for (uint32_t i = 0; i < DEAF; i++)
		SC_RC(sim_net_cut(s->sc.sn, SC_CLIENT_NODE + 1, i, false));
	sim_run_for(s->sc.sim, 8 * SC_SEC);
	s->healed = true;
	sim_run_for(s->sc.sim, SC_SEC);
	cut_client(s, false, false);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	expect_all(s, DAOS_TX_NONE, 2, "repeated");
	stage_close(s);
}

/* Nobody is told what was decided, nor can a new leader find it out. */
static bool
undecided(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_DTX_RESOLVE, DTX_COMMIT) ||
	       sc_msg_has(msg, OPC_DTX_RESOLVE, DTX_COLLECT);
}

static void co_fn
looker(void *arg)
{
	enum { LOOKS = 20, PAUSE_MS = 200 };

	for (uint32_t i = 0; i < LOOKS; i++) {
		expect(arg, DAOS_TX_NONE, 2, "read before the leader was lost");
		co_sleep_ns(PAUSE_MS * SC_MS);
	}
}

/*
 * Changes are done and seen, but not answered, when a leader is lost. Their client repeats them,
 * and the next leader does not know yet that they were done. Nobody may read what was there before.
 */
void
scene_seen(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	struct stage *s = stage_open(seed, 4, 1, classes, 1, OBJ_MAX);

	put_all(s, 0, 1);
	sim_net_lose_if(s->sc.sn, undecided, s);
	cut_client(s, false, true);
	spawn_writers(s, 2, false);
	sim_run_for(s->sc.sim, 50 * SC_MS);
	expect_all(s, DAOS_TX_NONE, 2, "written, not answered");
	sc_crash(&s->sc, node_of(s, 3));
	cut_client(s, false, false);
	for (uint32_t i = 0; i < s->obj_nr; i++)
		sc_spawn(&s->sc, 1, looker, &s->objs[i]);
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	stage_close(s);
}

static bool
abort_to_deaf(const struct sim_net_msg *msg, void *arg)
{
	const struct stage *s = arg;

	return msg->to_node == s->deaf && sc_msg_has(msg, OPC_DTX_RESOLVE, DTX_ABORT);
}

/* This stands for an adoption that was meant for an earlier attempt, and gets its lock only now. */
static int co_fn
adopt_active(void *arg)
{
	struct dtx_svc *svc = arg;
	const struct dtx_change *c;
	struct vos_dtx_id id;

	SC_CHECK(!list_empty(&svc->by_age));
	c = list_entry(svc->by_age.next, struct dtx_change, age);
	id = (struct vos_dtx_id){.client = {c->head->client[0], c->head->client[1]},
				 .seq = c->head->seq};
	return dtx_adopt(svc, c->cont, &id);
}

static void
adopted_while_led(uint64_t seed, uint32_t late, uint32_t holder)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	enum { BEGUN_MS = 10, LATE_MS = 50 };
	struct sim_link slow = {
	    .delay_min_ns = LATE_MS * SC_MS, .delay_max_ns = LATE_MS * SC_MS, .reorder = 1};
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 1);
	uint32_t nodes[SC_ENGINES_MAX], value;
	struct target *leader;
	struct sc_value v;

	put_all(s, 0, 1);
	sim_run_for(s->sc.sim, 2 * SC_SEC);
	sc_value_init(&v, &value, sizeof(value));
	sc_members(&s->sc, s->objs[0].oid, &v.dkey, nodes);
	leader = &s->sc.nodes[nodes[0]].engine->targets[0];
	s->deaf = nodes[late];
	sim_net_lose_if(s->sc.sn, abort_to_deaf, s);
	SC_RC(sim_net_set_link(s->sc.sn, nodes[0], nodes[late], &slow));
	spawn_writer(&s->objs[0], 2, false);
	sim_run_for(s->sc.sim, BEGUN_MS * SC_MS);
	SC_RC(sim_net_set_link(s->sc.sn, nodes[0], nodes[late], &sim_link_default));
	SC_CHECK(stores_undecided(&s->sc, nodes[holder]) && !stores_undecided(&s->sc, nodes[late]));
	(void)xs_call(leader->xs, adopt_active, &leader->dtx);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	sim_run_for(s->sc.sim, 2 * SC_SEC);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	SC_RC(sim_net_cut(s->sc.sn, SC_CLIENT_NODE + 1, nodes[0], true));
	SC_RC(sim_net_cut(s->sc.sn, SC_CLIENT_NODE + 1, nodes[late], true));
	expect_all(s, DAOS_TX_NONE, 2, "on the member that voted first");
	SC_RC(sim_net_cut(s->sc.sn, SC_CLIENT_NODE + 1, nodes[0], false));
	SC_RC(sim_net_cut(s->sc.sn, SC_CLIENT_NODE + 1, nodes[late], false));
	stage_close(s);
}

/* One member has voted for an update that is still on its way to the other. An adoption must not
 * abort it, because the leader is about to commit it. */
void
scene_adopted_while_led(uint64_t seed)
{
	adopted_while_led(seed, 1, 2);
	adopted_while_led(seed, 2, 1);
}
