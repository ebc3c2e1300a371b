/*
 * One fault at the one moment where it matters, for many objects at once.
 *
 *	test_sim_moments [SCENE...]	all scenes, or those; SIM_SEED, SIM_FIRST, SIM_RUNS
 *					as elsewhere
 *
 * Each scene is about one promise (server/dtx/README.md), and brings about the only moment at which
 * the code that keeps it is needed. Objects differ in who leads them and who has copies; so whoever
 * the fault meets, some of them depend on it.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_prop.h>

#include "cluster.h"
#include "proto/dtx_proto.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "stores.h"

enum {
	CLIENT_NR = 2,
	OBJ_MAX = 96,
	SCM_BYTES = 32 << 20, /* per target */
	NVME_BYTES = 128 << 20,
	BIG_BYTES = 256 << 10,
	CELL_REC = 4096,
	OPEN_FOR_MS = 20, /* how late a second copy of a message may be */
	STARVED_ONE_IN = 50,
	LONG_WAY_MS = 20,
};

struct stage;
struct obj {
	struct stage *s;
	uint32_t nr;
	daos_obj_id_t oid;
	daos_handle_t oh[CLIENT_NR];
	uint32_t value; /* to write */
	int rc;
};

struct stage {
	struct sc sc;
	uint32_t obj_nr;
	struct obj objs[OBJ_MAX];
	uint32_t deaf; /* an engine that does not get everything */
	bool silent;   /* nor do others hear it */
	bool healed;
};

static uint64_t
roll(struct stage *s, uint64_t below)
{
	return sim_rand_below(s->sc.sim, below);
}

/* --- one key in each object ---
 *
 * Programs of the first client may have run since the last call, so each says whose it is. */

static int co_fn
put(const struct obj *o, uint32_t client, daos_handle_t th, uint64_t cond, uint32_t value)
{
	struct sc_value v;

	sc_value_init(&v, &value, sizeof(uint32_t));
	sc_use(&o->s->sc, client);
	return daos_obj_update(o->oh[client], th, cond, &v.dkey, 1, &v.iod, &v.sgl, NULL);
}

static uint32_t co_fn
get(const struct obj *o, uint32_t client, daos_handle_t th)
{
	uint32_t value = 0;
	struct sc_value v;

	sc_value_init(&v, &value, sizeof(uint32_t));
	sc_use(&o->s->sc, client);
	SC_RC(daos_obj_fetch(o->oh[client], th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL));
	return value;
}

static void
expect(const struct obj *o, daos_handle_t th, uint32_t want, const char *when)
{
	uint32_t value = get(o, 1, th);
	char text[160];

	if (value == want)
		return;
	snprintf(text, sizeof(text), "object %u, %s: %u instead of %u", o->nr, when, value, want);
	sc_fail(__FILE__, __LINE__, text);
}

static void
put_all(struct stage *s, uint32_t client, uint32_t value)
{
	for (uint32_t i = 0; i < s->obj_nr; i++)
		SC_RC(put(&s->objs[i], client, DAOS_TX_NONE, 0, value));
}

static void
expect_all(struct stage *s, daos_handle_t th, uint32_t want, const char *when)
{
	for (uint32_t i = 0; i < s->obj_nr; i++)
		expect(&s->objs[i], th, want, when);
}

/* --- the stage --- */

/* The container survives the loss of so many engines. */
static void
connect(struct stage *s, uint64_t losses)
{
	daos_prop_t *prop = daos_prop_alloc(2);

	SC_CHECK(prop != NULL);
	prop->dpp_entries[0] = (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_REDUN_FAC,
							.dpe_val = DAOS_PROP_CO_REDUN_RF0 + losses};
	prop->dpp_entries[1] =
	    (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = CELL_REC};
	sc_connect(&s->sc, "tank", "moments", prop);
	daos_prop_free(prop);
}

static struct stage *
stage_open(uint64_t seed, uint32_t engine_nr, uint64_t losses, const daos_oclass_id_t *classes,
	   uint32_t class_nr, uint32_t obj_nr)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = engine_nr, .target_nr = 1, .client_nr = CLIENT_NR};
	struct stage *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	sc_open_tank(&s->sc, &conf, SCM_BYTES, NVME_BYTES);
	connect(s, losses);
	s->obj_nr = obj_nr;
	for (uint32_t i = 0; i < obj_nr; i++) {
		daos_obj_id_t oid = {.lo = i + 1};

		s->objs[i] = (struct obj){.s = s, .nr = i};
		sc_use(&s->sc, 0);
		SC_RC(daos_obj_generate_oid(s->sc.clients[0].coh, &oid, DAOS_OT_MULTI_HASHED,
					    classes[i % class_nr], 0, 0));
		s->objs[i].oid = oid;
		for (uint32_t c = 0; c < CLIENT_NR; c++) {
			sc_use(&s->sc, c);
			SC_RC(daos_obj_open(s->sc.clients[c].coh, oid, DAOS_OO_RW,
					    &s->objs[i].oh[c], NULL));
		}
	}
	return s;
}

static void
stage_close(struct stage *s)
{
	for (uint32_t i = 0; i < s->obj_nr; i++) {
		for (uint32_t c = 0; c < CLIENT_NR; c++) {
			sc_use(&s->sc, c);
			SC_RC(daos_obj_close(s->objs[i].oh[c], NULL));
		}
	}
	sc_disconnect(&s->sc);
	sc_close(&s->sc);
	free(s);
}

/* The first client's requests do not arrive any more, or the answers to them. */
static void
cut_client(struct stage *s, bool requests, bool answers)
{
	for (uint32_t i = 0; i < s->sc.conf.engine_nr; i++) {
		SC_RC(sim_net_cut(s->sc.sn, SC_CLIENT_NODE, i, requests));
		SC_RC(sim_net_cut(s->sc.sn, i, SC_CLIENT_NODE, answers));
	}
}

static void co_fn
writer(void *arg)
{
	struct obj *o = arg;

	SC_RC(put(o, 0, DAOS_TX_NONE, 0, o->value));
}

static void co_fn
tx_writer(void *arg)
{
	struct obj *o = arg;
	daos_handle_t th;

	SC_RC(daos_tx_open(o->s->sc.clients[0].coh, &th, 0, NULL));
	SC_RC(put(o, 0, th, 0, o->value));
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
}

/* The first client begins to write to all objects, every other time by a transaction. */
static void
spawn_writers(struct stage *s, uint32_t value, bool tx)
{
	for (uint32_t i = 0; i < s->obj_nr; i++) {
		s->objs[i].value = value;
		sc_spawn(&s->sc, 0, tx && i % 2 != 0 ? tx_writer : writer, &s->objs[i]);
	}
}

/* --- scenes --- */

/* What was refused stays refused: a second copy of the request comes when its condition holds. */
static void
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
static void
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

/*
 * An engine is away while changes are made whose answers get lost, and others that overwrite them.
 * When it is back and leads again it gets the first ones once more: it knows that they were done.
 * It also has what a snapshot shows that was taken without it.
 */
static void
scene_back(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_RP_3G1};
	enum { AWAY = 3 };
	daos_epoch_t epoch;
	daos_handle_t th;
	struct stage *s = stage_open(seed, 4, 1, classes, 2, 32);

	put_all(s, 0, 1);
	sc_crash(&s->sc, AWAY);
	sim_run_for(s->sc.sim, 8 * SC_SEC);
	put_all(s, 0, 1); /* it knows the map */
	cut_client(s, false, true);
	spawn_writers(s, 2, true);
	sim_run_for(s->sc.sim, 50 * SC_MS);
	cut_client(s, true, true);
	expect_all(s, DAOS_TX_NONE, 2, "written, not answered");
	put_all(s, 1, 3);
	sc_use(&s->sc, 1);
	SC_RC(daos_cont_create_snap(s->sc.clients[1].coh, &epoch, NULL, NULL));
	put_all(s, 1, 4);
	sc_start(&s->sc, AWAY);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	cut_client(s, false, false);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	expect_all(s, DAOS_TX_NONE, 4, "overwritten before the first answer");
	sc_use(&s->sc, 1);
	SC_RC(daos_tx_open_snap(s->sc.clients[1].coh, epoch, &th, NULL));
	expect_all(s, th, 3, "in a snapshot");
	sc_use(&s->sc, 1);
	SC_RC(daos_tx_close(th, NULL));
	stage_close(s);
}

/* The first three ranks have the replicas of the management service, which needs two of them. */
static uint32_t
node_of(const struct stage *s, uint32_t rank)
{
	uint32_t i = 0;

	while (s->sc.nodes[i].rank != rank)
		SC_CHECK(++i < s->sc.conf.engine_nr);
	return i;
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
static void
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
static void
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

/* Nobody tells it what became of changes, or hears it ask. */
static bool
untold(const struct sim_net_msg *msg, void *arg)
{
	const struct stage *s = arg;

	return (msg->to_node == s->deaf || msg->from_node == s->deaf) &&
	       sc_msg_has(msg, OPC_DTX_RESOLVE, 0);
}

/* One object of two gets a value, the other one loses its key. */
static void co_fn
half_puncher(void *arg)
{
	struct obj *o = arg;
	daos_handle_t th;
	daos_key_t dkey;

	d_iov_set(&dkey, "dkey", 4);
	SC_RC(daos_tx_open(o->s->sc.clients[0].coh, &th, 0, NULL));
	SC_RC(put(o, 0, th, 0, 2));
	SC_RC(daos_obj_punch_dkeys(o[1].oh[0], th, 0, 1, &dkey, NULL));
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
}

/*
 * An engine does not hear for long that transactions were committed, and is gone; then what they
 * wrote is overwritten. When it is back, it has what they punched punched as well.
 */
static void
scene_untold(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	enum { DEAF = 2 };
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 32);

	put_all(s, 0, 1);
	sim_run_for(s->sc.sim, SC_SEC);
	s->deaf = DEAF;
	sim_net_lose_if(s->sc.sn, untold, s);
	for (uint32_t i = 0; i < s->obj_nr; i += 2)
		sc_spawn(&s->sc, 0, half_puncher, &s->objs[i]);
	sim_run_for(s->sc.sim, 40 * SC_SEC);
	sc_crash(&s->sc, DEAF);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	sim_run_for(s->sc.sim, 8 * SC_SEC);
	for (uint32_t i = 0; i < s->obj_nr; i += 2)
		SC_RC(put(&s->objs[i], 1, DAOS_TX_NONE, 0, 3));
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	sc_start(&s->sc, DEAF);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	sc_crash(&s->sc, 0); /* some are read from who was not told */
	sim_run_for(s->sc.sim, 12 * SC_SEC);
	for (uint32_t i = 0; i < s->obj_nr; i++)
		expect(&s->objs[i], DAOS_TX_NONE, i % 2 == 0 ? 3 : 0, "after the return");
	stage_close(s);
}

/* The same, and nothing is written later: what it was not told is older than all that it fetches.
 */
static void
scene_unheard(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	enum { DEAF = 2 };
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 32);

	put_all(s, 0, 1);
	sim_run_for(s->sc.sim, SC_SEC);
	s->deaf = DEAF;
	sim_net_lose_if(s->sc.sn, untold, s);
	put_all(s, 0, 2);
	sim_run_for(s->sc.sim, 40 * SC_SEC);
	sc_crash(&s->sc, DEAF);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	SC_CHECK(sc_wait_one_lacks(&s->sc, "tank", 60 * SC_SEC));
	sc_start(&s->sc, DEAF);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	sc_crash(&s->sc, 0); /* some are read from who was not told */
	sim_run_for(s->sc.sim, 12 * SC_SEC);
	expect_all(s, DAOS_TX_NONE, 2, "after the return");
	stage_close(s);
}

static int
cells_io(const struct obj *o, uint32_t client, daos_handle_t th, bool write, uint32_t rec,
	 uint32_t nr, uint8_t *buf)
{
	daos_recx_t recx = {.rx_idx = rec, .rx_nr = nr};
	struct sc_value v;

	sc_value_init(&v, buf, nr);
	d_iov_set(&v.dkey, "cells", 5);
	v.iod.iod_type = DAOS_IOD_ARRAY;
	v.iod.iod_size = 1;
	v.iod.iod_recxs = &recx;
	sc_use(&o->s->sc, client);
	return write ? daos_obj_update(o->oh[client], th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL)
		     : daos_obj_fetch(o->oh[client], th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
}

static uint8_t any_cells[2 * CELL_REC]; /* nobody looks at these */

static bool
catches_up(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_CATCH, 0);
}

static void co_fn
cells_reader(void *arg)
{
	SC_RC(cells_io(arg, 1, DAOS_TX_NONE, false, 0, 2 * CELL_REC, any_cells));
}

/*
 * Without the member that has parity nobody alone knows of all changes of a stripe: a transaction
 * that read it must hear of one in whatever cell. And while a member is back, but has not got what
 * it lacks, nobody waits for its cells.
 */
static void
scene_cells(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1G1};
	enum { AWAY = 2 };
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 24);

	for (uint32_t i = 0; i < s->obj_nr; i++)
		SC_RC(cells_io(&s->objs[i], 0, DAOS_TX_NONE, true, 0, 2 * CELL_REC, any_cells));
	sc_crash(&s->sc, AWAY);
	sim_run_for(s->sc.sim, 8 * SC_SEC);
	for (uint32_t i = 0; i < s->obj_nr; i++) {
		const struct obj *o = &s->objs[i];
		daos_handle_t th;

		sc_use(&s->sc, 0);
		SC_RC(daos_tx_open(s->sc.clients[0].coh, &th, 0, NULL));
		SC_RC(cells_io(o, 0, th, false, 0, 2 * CELL_REC, any_cells));
		SC_RC(cells_io(o, 1, DAOS_TX_NONE, true, i % 2 * CELL_REC + 7, 1, any_cells));
		SC_RC(put(o, 0, th, 0, 1));
		SC_CHECK(daos_tx_commit(th, NULL) == -DER_TX_RESTART);
		SC_RC(daos_tx_close(th, NULL));
	}
	sim_net_lose_if(s->sc.sn, catches_up, NULL);
	sc_start(&s->sc, AWAY);
	SC_CHECK(sc_wait_joined(&s->sc, 60 * SC_SEC));
	sim_run_for(s->sc.sim, 2 * SC_SEC);
	for (uint32_t i = 0; i < s->obj_nr; i++)
		sc_spawn(&s->sc, 1, cells_reader, &s->objs[i]);
	SC_CHECK(sc_join(&s->sc, 10 * SC_SEC));
	stage_close(s);
}

/* The first cell of a stripe is written anew, and when the stripe is about to be folded, the second
 * one in a transaction that somebody else leads. */
static void co_fn
folder(void *arg)
{
	enum { FOLD_MS = 3000, EARLIER_MS = LONG_WAY_MS / 2, PAUSE_MS = 8 * LONG_WAY_MS };
	struct obj *o = arg;
	uint8_t *cell = malloc(CELL_REC);
	daos_handle_t th;
	int rc;

	SC_CHECK(cell != NULL);
	memset(cell, 2, CELL_REC);
	co_sleep_ns(o->nr * PAUSE_MS * SC_MS);
	SC_RC(cells_io(o, 0, DAOS_TX_NONE, true, 0, CELL_REC, cell));
	co_sleep_ns((FOLD_MS - EARLIER_MS) * SC_MS); /* server/ec: FOLD_QUIET_MS */
	SC_RC(daos_tx_open(o->s->sc.clients[0].coh, &th, 0, NULL));
	do {
		SC_RC(put(&o[1], 0, th, 0, 2));
		SC_RC(cells_io(o, 0, th, true, CELL_REC, CELL_REC, cell));
		rc = daos_tx_commit(th, NULL);
	} while (rc == -DER_TX_RESTART && (rc = daos_tx_restart(th, NULL)) == 0);
	SC_RC(rc);
	SC_RC(daos_tx_close(th, NULL));
	free(cell);
}

static void
expect_cells(struct stage *s, uint8_t want)
{
	static uint8_t cells[2 * CELL_REC];

	for (uint32_t i = 0; i < s->obj_nr; i += 2) {
		memset(cells, 0, sizeof(cells));
		SC_RC(cells_io(&s->objs[i], 1, DAOS_TX_NONE, false, 0, sizeof(cells), cells));
		for (uint32_t k = 0; k < sizeof(cells); k++)
			if (cells[k] != want)
				sc_fail(__FILE__, __LINE__, "a cell that nobody wrote like this");
	}
}

/* Transactions that began again. */
static uint64_t
retry_nr(const struct stage *s)
{
	uint64_t nr = 0;

	for (uint32_t i = 0; i < s->sc.conf.engine_nr; i++)
		nr += s->sc.nodes[i].engine->targets[0].dtx.stats.retry_nr;
	return nr;
}

/*
 * While the first member with parity folds a stripe, the change of a transaction arrives that has a
 * lower epoch than the fold. It is not in the new parity, so it must not come beneath that.
 * Messages between engines take long, so each of these lasts long enough to meet the other.
 */
static void
scene_fold(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1G1, OC_RP_2G1};
	struct sim_link slow = {.delay_min_ns = LONG_WAY_MS * SC_MS,
				.delay_max_ns = LONG_WAY_MS * SC_MS + SC_MS};
	uint64_t before;
	struct stage *s = stage_open(seed, 4, 1, classes, 2, 32);

	memset(any_cells, 1, sizeof(any_cells));
	for (uint32_t i = 0; i < s->obj_nr; i += 2)
		SC_RC(cells_io(&s->objs[i], 0, DAOS_TX_NONE, true, 0, 2 * CELL_REC, any_cells));
	sim_run_for(s->sc.sim, 10 * SC_SEC); /* nothing is left to fold */
	expect_cells(s, 1);
	for (uint32_t i = 0; i < 4; i++)
		for (uint32_t k = 0; k < 4; k++)
			SC_RC(i == k ? 0 : sim_net_set_link(s->sc.sn, i, k, &slow));
	before = retry_nr(s);
	for (uint32_t i = 0; i < s->obj_nr; i += 2)
		sc_spawn(&s->sc, 0, folder, &s->objs[i]);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	/* one in four or so is led by the member that folds: those do not meet */
	SC_CHECK(retry_nr(s) >= before + s->obj_nr / 8);
	for (uint32_t i = 0; i < 4; i++)
		for (uint32_t k = 0; k < 4; k++)
			SC_RC(i == k ? 0 : sim_net_set_link(s->sc.sn, i, k, &sim_link_default));
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	for (uint32_t i = 0; i < 4; i++) {
		sc_crash(&s->sc, i);
		sim_run_for(s->sc.sim, 8 * SC_SEC);
		expect_cells(s, 2);
		sc_start(&s->sc, i);
		SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	}
	stage_close(s);
}

/* --- both members with parity are away --- */

enum { PARITY_A, PARITY_B, DATA_A, DATA_B }; /* in the order of leading */

/* One object, and so many engines that the management service bears the loss of any two. */
static struct stage *
stage_2p2(uint64_t seed, uint32_t nodes[SC_ENGINES_MAX])
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P2G1};
	struct stage *s = stage_open(seed, 8, 2, classes, 1, 1);
	daos_key_t dkey;

	SC_CHECK(sc_wait_replicas(&s->sc, 5, 60 * SC_SEC));
	d_iov_set(&dkey, "cells", 5);
	sc_members(&s->sc, s->objs[0].oid, &dkey, nodes);
	return s;
}

static void
write_cells(struct stage *s, uint32_t nr, uint8_t byte)
{
	memset(any_cells, byte, sizeof(any_cells));
	SC_RC(cells_io(&s->objs[0], 0, DAOS_TX_NONE, true, 0, nr, any_cells));
}

static void
expect_from_parity(struct stage *s, const uint32_t *nodes, uint8_t byte)
{
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	sim_run_for(s->sc.sim, 30 * SC_SEC); /* what is to be folded */
	sc_stop(&s->sc, nodes[DATA_A]);
	sc_stop(&s->sc, nodes[DATA_B]);
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	memset(any_cells, 0, sizeof(any_cells));
	SC_RC(cells_io(&s->objs[0], 1, DAOS_TX_NONE, false, 0, 2 * CELL_REC, any_cells));
	for (uint32_t i = 0; i < sizeof(any_cells); i++)
		SC_CHECK(any_cells[i] == byte);
}

/* A whole stripe is written while one is back and waits for the other, who went after it. In the
 * end the two alone have it. */
static void
scene_parity_behind(uint64_t seed)
{
	uint32_t nodes[SC_ENGINES_MAX];
	struct stage *s = stage_2p2(seed, nodes);

	for (uint32_t m = PARITY_A; m <= PARITY_B; m++) {
		sc_crash(&s->sc, nodes[m]);
		sim_run_for(s->sc.sim, 10 * SC_SEC);
	}
	sc_start(&s->sc, nodes[PARITY_A]);
	sim_run_for(s->sc.sim, 5 * SC_SEC);
	write_cells(s, 2 * CELL_REC, 1);
	sc_start(&s->sc, nodes[PARITY_B]);
	expect_from_parity(s, nodes, 1);
	stage_close(s);
}

static bool
has_folded(void *arg)
{
	return sc_folded_nr(arg) > 0;
}

/* The leader has entered parity, of a whole stripe or of a fold, and the other one holds it,
 * untold, when they go in this order. */
static void
parity_untold(uint64_t seed, bool fold)
{
	uint32_t nodes[SC_ENGINES_MAX];
	struct stage *s = stage_2p2(seed, nodes);

	if (fold) {
		write_cells(s, CELL_REC, 1);
		SC_RC(cells_io(&s->objs[0], 0, DAOS_TX_NONE, true, CELL_REC, CELL_REC, any_cells));
		sim_run_for(s->sc.sim, SC_SEC);
	}
	s->deaf = nodes[PARITY_B];
	sim_net_lose_if(s->sc.sn, untold, s);
	if (fold)
		SC_RC(sim_run_until(s->sc.sim, has_folded, &s->sc,
				    sim_now_ns(s->sc.sim) + 20 * SC_SEC));
	else
		write_cells(s, 2 * CELL_REC, 1);
	sim_run_for(s->sc.sim, 200 * SC_MS);
	sc_crash(&s->sc, nodes[PARITY_A]);
	sim_run_for(s->sc.sim, 1500 * SC_MS);
	sc_crash(&s->sc, nodes[PARITY_B]);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	sim_run_for(s->sc.sim, 15 * SC_SEC);
	sc_start(&s->sc, nodes[PARITY_A]);
	sc_start(&s->sc, nodes[PARITY_B]);
	expect_from_parity(s, nodes, 1);
	stage_close(s);
}

static void
scene_parity_untold(uint64_t seed)
{
	parity_untold(seed, false);
}

static void
scene_fold_untold(uint64_t seed)
{
	parity_untold(seed, true);
}

/* A key whose record has pages of the heap for itself. */
static daos_key_t
long_key(void)
{
	static char bytes[STORES_LONG_KEY] = "long";
	daos_key_t key;

	d_iov_set(&key, bytes, sizeof(bytes));
	return key;
}

static void
put_long(struct stage *s, uint32_t value)
{
	for (uint32_t i = 0; i < s->obj_nr; i += 2) {
		struct sc_value v;

		sc_value_init(&v, &value, sizeof(value));
		v.dkey = long_key();
		sc_use(&s->sc, 0);
		SC_RC(daos_obj_update(s->objs[i].oh[0], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl,
				      NULL));
	}
}

static bool
untold_or_mended(const struct sim_net_msg *msg, void *arg)
{
	return untold(msg, arg) || catches_up(msg, NULL);
}

/*
 * An engine holds changes of keys that are damaged there, and nobody can repair them now; then it
 * is to lead in the place of another one. Those changes stay in the way of who needs these keys,
 * and of nobody else.
 */
static void
scene_damaged(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	enum { LEADER = 2, DAMAGED = 1 };
	daos_key_t key = long_key();
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 64);

	put_all(s, 0, 1);
	put_long(s, 1);
	sim_run_for(s->sc.sim, 5 * SC_SEC);
	s->deaf = DAMAGED;
	sim_net_lose_if(s->sc.sn, untold_or_mended, s);
	put_long(s, 2);
	sim_run_for(s->sc.sim, 8 * SC_SEC); /* a checkpoint: what is in memory can be dropped */
	for (uint32_t i = 0; i < s->obj_nr; i += 2)
		stores_spoil_key(&s->sc, DAMAGED, s->objs[i].oid, &key);
	sc_crash(&s->sc, LEADER);
	sim_net_lose_if(s->sc.sn, catches_up, NULL);
	sim_run_for(s->sc.sim, 8 * SC_SEC);
	SC_CHECK(stores_undecided(&s->sc, DAMAGED));
	for (uint32_t i = 1; i < s->obj_nr; i += 2)
		SC_RC(put(&s->objs[i], 1, DAOS_TX_NONE, 0, 2));
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	stage_close(s);
}

static bool
nobody_told(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_DTX_RESOLVE, 0) || catches_up(msg, NULL);
}

static void co_fn
long_writer(void *arg)
{
	struct obj *o = arg;
	struct sc_value v;

	sc_value_init(&v, &o->value, sizeof(o->value));
	v.dkey = long_key();
	SC_RC(daos_obj_update(o->oh[0], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
}

/*
 * Two engines hold changes of keys that are damaged there, each of other objects, and each has what
 * the other needs for its repair. Neither waits for the other's.
 */
static void
scene_mutual(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	daos_key_t key = long_key();
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 64);

	put_long(s, 1);
	sim_run_for(s->sc.sim, 5 * SC_SEC);
	sim_net_lose_if(s->sc.sn, nobody_told, NULL);
	put_long(s, 2);
	sim_run_for(s->sc.sim, 8 * SC_SEC); /* a checkpoint: what is in memory can be dropped */
	for (uint32_t i = 0; i < s->obj_nr; i += 2)
		stores_spoil_key(&s->sc, 1 + i / 2 % 2, s->objs[i].oid, &key);
	sim_net_lose_if(s->sc.sn, catches_up, NULL); /* no repairs yet */
	sim_run_for(s->sc.sim, 3 * SC_SEC);
	SC_CHECK(stores_undecided(&s->sc, 1) && stores_undecided(&s->sc, 2));
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	for (uint32_t i = 0; i < s->obj_nr; i += 2) {
		s->objs[i].value = 3;
		sc_spawn(&s->sc, 0, long_writer, &s->objs[i]);
	}
	SC_CHECK(sc_join(&s->sc, 30 * SC_SEC));
	stage_close(s);
}

/* The engine that has the parity of a coded object. */
static uint32_t
parity_node(const struct stage *s, const struct obj *o)
{
	struct hnode *n = pool_tab_first(&s->sc.nodes[0].engine->targets[0].pools);
	const struct pool_map *map = container_of(n, struct pool_shard, node)->map;
	struct place_shard shards[PLACE_SHARD_MAX];
	struct oclass_shape shape;

	SC_RC(oclass_shape(map, daos_obj_id2class(o->oid), false, &shape));
	SC_RC(place_group(map, o->oid, &shape, 0, shards));
	return node_of(s, pool_map_target_find(map, shards[shape.data_nr].target_id)->rank);
}

/* A stripe, or not quite all of it: then every member keeps that as it is. */
static int co_fn
long_cells_put(struct obj *o, bool whole)
{
	static uint8_t buf[2 * CELL_REC];
	daos_recx_t recx = {.rx_idx = 0, .rx_nr = sizeof(buf) - !whole};
	struct sc_value v;

	sc_value_init(&v, buf, recx.rx_nr);
	v.dkey = long_key();
	v.iod.iod_type = DAOS_IOD_ARRAY;
	v.iod.iod_size = 1;
	v.iod.iod_recxs = &recx;
	return daos_obj_update(o->oh[0], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL);
}

static void co_fn
long_cells_writer(void *arg)
{
	SC_RC(long_cells_put(arg, false));
}

/*
 * A data member holds changes of keys that are damaged there, and another one was away: the first
 * needs the second for its repair, and the second becomes whole without the first.
 */
static void
scene_needed(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1G1};
	enum { PARITY = 0, DAMAGED = 1, AWAY = 2 };
	struct obj *chosen[OBJ_MAX];
	daos_key_t key = long_key();
	uint32_t nr = 0;
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 48);

	for (uint32_t i = 0; i < s->obj_nr; i++)
		if (parity_node(s, &s->objs[i]) == PARITY)
			chosen[nr++] = &s->objs[i];
	SC_CHECK(nr > 0);
	sc_use(&s->sc, 0);
	for (uint32_t i = 0; i < nr; i++)
		SC_RC(long_cells_put(chosen[i], true));
	sim_run_for(s->sc.sim, 5 * SC_SEC);
	sim_net_lose_if(s->sc.sn, nobody_told, NULL);
	for (uint32_t i = 0; i < nr; i++)
		SC_RC(long_cells_put(chosen[i], false));
	sim_run_for(s->sc.sim, 8 * SC_SEC); /* a checkpoint: what is in memory can be dropped */
	for (uint32_t i = 0; i < nr; i++)
		stores_spoil_key(&s->sc, DAMAGED, chosen[i]->oid, &key);
	sc_crash(&s->sc, AWAY);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	sim_run_for(s->sc.sim, 8 * SC_SEC);
	SC_CHECK(stores_undecided(&s->sc, DAMAGED));
	sc_start(&s->sc, AWAY);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 30 * SC_SEC));
	for (uint32_t i = 0; i < nr; i++)
		sc_spawn(&s->sc, 0, long_cells_writer, chosen[i]);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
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
static void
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

/* What an engine has no memory for it does later, and once. Clients do not notice. */
static void
scene_starved(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_RP_3G1, OC_EC_2P1G1};
	enum { ROUNDS = 4 };
	struct stage *s = stage_open(seed, 3, 0, classes, 3, OBJ_MAX);

	sc_starve(&s->sc, 2, STARVED_ONE_IN);
	for (uint32_t value = 1; value <= ROUNDS; value++) {
		put_all(s, 0, value);
		expect_all(s, DAOS_TX_NONE, value, "beside an engine without memory");
	}
	sc_starve(&s->sc, 2, 0);
	stage_close(s);
}

/* An engine with a full disk starts without memory. When it has some, what it keeps is read. */
static void
scene_starved_full(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1};
	enum { STARVED = 2 };
	struct stage *s = stage_open(seed, 3, 0, classes, 1, 16);

	put_all(s, 0, 1);
	sc_stop(&s->sc, STARVED);
	mem_disk_thin(s->sc.nodes[STARVED].disk);
	mem_disk_break(s->sc.nodes[STARVED].disk, ".data", -DER_NOSPACE);
	sc_start(&s->sc, STARVED);
	sc_starve(&s->sc, STARVED, 4);
	sim_run_for(s->sc.sim, 2 * SC_SEC);
	sc_starve(&s->sc, STARVED, 0);
	expect_all(s, DAOS_TX_NONE, 1, "on a full disk");
	stage_close(s);
}

static struct vos_pool *
store_of(struct stage *s, uint32_t node)
{
	struct hnode *n = pool_tab_first(&s->sc.nodes[node].engine->targets[0].pools);

	return container_of(n, struct pool_shard, node)->vos;
}

static uint64_t
nvme_used(struct stage *s, uint32_t node)
{
	struct vos_space space;

	vos_pool_space(store_of(s, node), &space);
	return space.nvme_used;
}

static void co_fn
destroyer(void *arg)
{
	struct stage *s = arg;

	SC_RC(daos_cont_destroy(s->sc.clients[0].poh, "moments", 1, NULL));
}

/* Aggregation that had no memory is made up for, though nobody writes any more; so is the freeing
 * of a destroyed container. */
static void
scene_starved_space(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	enum { STARVED = 2, WRITES = 32 };
	struct stage *s = stage_open(seed, 3, 0, classes, 1, 1);

	for (uint32_t i = 0; i < WRITES; i++)
		SC_RC(cells_io(&s->objs[0], 0, DAOS_TX_NONE, true, i, 2 * CELL_REC, any_cells));
	sim_run_for(s->sc.sim, 6 * SC_SEC); /* a checkpoint */
	sc_starve(&s->sc, STARVED, 1);
	sim_run_for(s->sc.sim, 90 * SC_SEC);
	sc_starve(&s->sc, STARVED, 0);
	SC_CHECK(nvme_used(s, STARVED) > nvme_used(s, 0));
	sim_run_for(s->sc.sim, 30 * SC_SEC);
	SC_CHECK(nvme_used(s, STARVED) == nvme_used(s, 0));

	sc_spawn(&s->sc, 0, destroyer, s);
	sc_starve(&s->sc, STARVED, 2);
	sim_run_for(s->sc.sim, 4 * SC_SEC);
	sc_starve(&s->sc, STARVED, 0);
	sim_run_for(s->sc.sim, 30 * SC_SEC);
	SC_CHECK(nvme_used(s, STARVED) == 0);
	stage_close(s);
}

static bool
each_fifth_of_catch(const struct sim_net_msg *msg, void *arg)
{
	uint32_t *nr = arg;

	return sc_msg_has(msg, OPC_CATCH, 0) && ++*nr % 5 == 0;
}

/* Catching up takes more requests than get through in a row: one that is lost does not undo all. */
static void
scene_lossy(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	enum { AWAY = 2 };
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 8);
	uint32_t nr = 0;

	put_all(s, 0, 1);
	sc_crash(&s->sc, AWAY);
	put_all(s, 0, 2);
	sim_net_lose_if(s->sc.sn, each_fifth_of_catch, &nr);
	sc_start(&s->sc, AWAY);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	SC_CHECK(nr > 10);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	expect_all(s, DAOS_TX_NONE, 2, "caught up");
	stage_close(s);
}

static void co_fn
snapshots_always(void *arg)
{
	struct stage *s = arg;

	while (!s->healed) {
		daos_handle_t coh = s->sc.clients[0].coh;
		daos_epoch_t epoch;

		if (daos_cont_create_snap(coh, &epoch, NULL, NULL) == 0)
			SC_RC(
			    daos_cont_destroy_snap(coh, (daos_epoch_range_t){epoch, epoch}, NULL));
	}
}

/* Nobody joins while a snapshot is being taken; but one after the other must not keep it out. */
static void
scene_knocking(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	enum { AWAY = 2, PROGRAMS = 6 };
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 8);

	put_all(s, 0, 1);
	sc_crash(&s->sc, AWAY);
	put_all(s, 0, 2);
	for (uint32_t i = 0; i < PROGRAMS; i++)
		sc_spawn(&s->sc, 0, snapshots_always, s);
	sc_start(&s->sc, AWAY);
	SC_CHECK(sc_wait_joined(&s->sc, 5 * SC_SEC));
	s->healed = true;
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	expect_all(s, DAOS_TX_NONE, 2, "after the snapshots");
	stage_close(s);
}

/* --- */

static const struct sc_scene scenes[] = {
    {"refused", scene_refused},
    {"order", scene_order},
    {"back", scene_back},
    {"given-up", scene_given_up},
    {"deaf", scene_deaf},
    {"cells", scene_cells},
    {"untold", scene_untold},
    {"unheard", scene_unheard},
    {"damaged", scene_damaged},
    {"mutual", scene_mutual},
    {"needed", scene_needed},
    {"starved", scene_starved},
    {"seen", scene_seen},
    {"fold", scene_fold},
    {"parity-behind", scene_parity_behind},
    {"parity-untold", scene_parity_untold},
    {"fold-untold", scene_fold_untold},
    {"starved-full", scene_starved_full},
    {"starved-space", scene_starved_space},
    {"lossy", scene_lossy},
    {"knocking", scene_knocking},
    {NULL, NULL},
};

int
main(int argc, char **argv)
{
	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}
