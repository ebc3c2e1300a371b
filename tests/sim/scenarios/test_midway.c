/*
 * Changes that lose one of those who carry them out, midway.
 *
 *	test_sim_midway			a few seeds; SIM_RUNS=n, SIM_FIRST=n: those
 *	SIM_SEED=0x1234 test_sim_midway	that seed alone
 *
 * Pairs of keys in two objects are written again and again, many pairs at the same time: both by
 * one transaction, or plainly one after the other. While that is on its way an engine loses power,
 * for longer than its lease; often it could not reach one of the others any more, or did not hear
 * its answers; or some of the messages about changes were lost, so that a few members have one, or
 * all, but nobody is told that it is committed; or the client cannot repeat what it began. So each
 * time some changes are without their leader, some without one that agreed, some are known to a few
 * only, and some were given up before.
 *
 *	- both keys of a pair have the number that was written last; with copies also while that
 *	  engine is away, and so on every copy, because each engine is away once in a while
 *	- whoever has seen a pair at an epoch sees the same there for ever, and both keys alike if
 *	  they are written by transactions
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster.h"
#include "proto/object/dtx_proto.h"
#include "proto/opcodes.h"

enum {
	ENGINE_NR = 4,
	CLIENT_NR = 2,
	PAIR_NR = 48,
	ROUND_NR = 8,
	SCM_BYTES = 24 << 20, /* per target */
	NVME_BYTES = 64 << 20,
	START_US = 2000, /* when they begin, at random up to */
	/* Until an engine that does not reach another one goes, at random up to: less than a lease
	   if one of the two leads the management service, else long enough to give up. */
	SHORT_MS = 1500,
	LONG_MS = 8000,
};

struct run;
struct pair {
	struct run *r;
	uint32_t nr;
	bool plain;  /* no transactions */
	bool copies; /* both have some, or parity */
	daos_handle_t oh[CLIENT_NR][2];
	uint32_t number; /* written last */
	bool writing;
};

struct run {
	struct sc sc;
	struct pair pairs[PAIR_NR];
	/* of this round */
	uint64_t crash_ns; /* from its beginning on */
	uint32_t lose_nr;  /* one in so many of the messages that hand a change on; 0: none */
	bool untold;       /* nobody hears what was decided */
	bool healed;
	uint64_t seen_nr;
};

static uint64_t
roll(struct run *r, uint64_t below)
{
	return sim_rand_below(r->sc.sim, below);
}

/* --- one key --- */

static int co_fn
key_write(daos_handle_t oh, daos_handle_t th, uint32_t value)
{
	struct sc_value v;

	sc_value_init(&v, &value, sizeof(uint32_t));
	return daos_obj_update(oh, th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL);
}

static int co_fn
pair_read(const struct pair *p, uint32_t client, daos_handle_t th, uint32_t ret_value[2])
{
	int rc = 0;

	for (int i = 0; rc == 0 && i < 2; i++) {
		struct sc_value v;

		sc_value_init(&v, &ret_value[i], sizeof(uint32_t));
		rc =
		    daos_obj_fetch(p->oh[client][i], th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
	}
	return rc;
}

static void
expect(const struct pair *p, const uint32_t value[2], const uint32_t want[2], const char *when)
{
	char text[200];

	if (value[0] == want[0] && value[1] == want[1])
		return;
	snprintf(text, sizeof(text), "pair %u %s: %u and %u instead of %u and %u", p->nr, when,
		 value[0], value[1], want[0], want[1]);
	sc_fail(__FILE__, __LINE__, text);
}

/* --- programs --- */

static void co_fn
transact(struct pair *p, uint32_t next)
{
	daos_handle_t th;
	int rc;

	SC_RC(daos_tx_open(p->r->sc.clients[0].coh, &th, 0, NULL));
	for (;;) {
		SC_RC(key_write(p->oh[0][0], th, next));
		SC_RC(key_write(p->oh[0][1], th, next));
		rc = daos_tx_commit(th, NULL);
		if (rc != -DER_TX_RESTART)
			break;
		SC_RC(daos_tx_restart(th, NULL));
	}
	SC_RC(rc);
	SC_RC(daos_tx_close(th, NULL));
}

static void co_fn
writer(void *arg)
{
	struct pair *p = arg;
	uint32_t next = p->number + 1;

	co_sleep_ns(roll(p->r, START_US * 1000ull));
	if (p->plain) {
		SC_RC(key_write(p->oh[0][0], DAOS_TX_NONE, next));
		SC_RC(key_write(p->oh[0][1], DAOS_TX_NONE, next));
	} else {
		transact(p, next);
	}
	p->number = next;
	p->writing = false;
}

/* Look while it is written, and at the same epoch again when everybody is back. */
static void co_fn
reader(void *arg)
{
	struct pair *p = arg;
	uint32_t first[2], again[2];
	daos_handle_t th;
	int rc;

	co_sleep_ns(roll(p->r, p->r->crash_ns + START_US * 1000ull));
	SC_RC(daos_tx_open(p->r->sc.clients[1].coh, &th, DAOS_TF_RDONLY, NULL));
	while ((rc = pair_read(p, 1, th, first)) == -DER_TX_RESTART)
		SC_RC(daos_tx_restart(th, NULL));
	SC_RC(rc);
	if (!p->plain)
		expect(p, first, (uint32_t[]){first[0], first[0]}, "read at one epoch");
	while (!p->r->healed)
		co_sleep_ns(100 * SC_MS);
	rc = pair_read(p, 1, th, again);
	if (rc != -DER_TX_RESTART) { /* the versions are gone */
		SC_RC(rc);
		expect(p, again, first, "read at the same epoch again");
		p->r->seen_nr++;
	}
	SC_RC(daos_tx_close(th, NULL));
}

/* --- rounds --- */

static void
verify(struct run *r, bool copies, const char *when)
{
	sc_use(&r->sc, 1);
	for (uint32_t i = 0; i < PAIR_NR; i++) {
		struct pair *p = &r->pairs[i];
		uint32_t value[2];

		if (copies && !p->copies)
			continue;
		if (p->writing)
			sc_fail(__FILE__, __LINE__, "a commit does not end");
		SC_RC(pair_read(p, 1, DAOS_TX_NONE, value));
		expect(p, value, (uint32_t[]){p->number, p->number}, when);
	}
}

static bool
leads_service(struct run *r, uint32_t node)
{
	const char *uri = ms_conn_leader(r->sc.admin_ms);

	return uri == NULL || strcmp(uri, r->sc.nodes[node].uri) == 0;
}

/* Between the engines. */
static bool
gets_lost(const struct sim_net_msg *msg, void *arg)
{
	struct run *r = arg;

	if (msg->from_node >= ENGINE_NR || msg->to_node >= ENGINE_NR)
		return false;
	if (r->untold && sc_msg_has(msg, OPC_DTX_RESOLVE, DTX_COMMIT))
		return true;
	return r->lose_nr != 0 &&
	       (sc_msg_has(msg, OPC_DTX_UPDATE, 0) || sc_msg_has(msg, OPC_TX_PREPARE, 0)) &&
	       roll(r, r->lose_nr) == 0;
}

/* The writers can begin what they want to, and then say nothing more. */
static void
mute(struct run *r, bool yes)
{
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		SC_RC(sim_net_cut(r->sc.sn, SC_CLIENT_NODE, i, yes));
}

static void
one_round(struct run *r, uint32_t away)
{
	uint32_t other = (away + 1 + (uint32_t)roll(r, ENGINE_NR - 1)) % ENGINE_NR;
	bool deaf = roll(r, 2) == 0, cut = roll(r, 2) != 0;

	r->healed = false;
	r->crash_ns = (START_US + roll(r, 2 * START_US)) * 1000ull;
	r->untold = roll(r, 2) == 0;
	r->lose_nr = cut ? 0 : (uint32_t)roll(r, 6);
	sim_net_lose_if(r->sc.sn, gets_lost, r);
	if (r->lose_nr != 0 && roll(r, 2) == 0)
		r->crash_ns += SC_MS * roll(r, SHORT_MS);
	/* For a long cut the service would take out an engine, perhaps the other one. */
	sc_let_go(&r->sc, "tank", !cut);
	if (cut) {
		SC_RC(sim_net_cut(r->sc.sn, deaf ? other : away, deaf ? away : other, true));
		if (roll(r, 2) == 0)
			r->crash_ns +=
			    SC_MS * roll(r, leads_service(r, away) || leads_service(r, other)
						? SHORT_MS
						: LONG_MS);
	}
	for (uint32_t i = 0; i < PAIR_NR; i++) {
		r->pairs[i].writing = true;
		sc_spawn(&r->sc, 0, writer, &r->pairs[i]);
		sc_spawn(&r->sc, 1, reader, &r->pairs[i]);
	}
	sim_run_for(r->sc.sim, START_US * 1000ull);
	mute(r, roll(r, 2) == 0);
	sim_run_for(r->sc.sim, r->crash_ns - START_US * 1000ull);
	sc_crash(&r->sc, away);
	mute(r, false);
	sim_net_lose_if(r->sc.sn, NULL, NULL);
	if (cut)
		SC_RC(sim_net_cut(r->sc.sn, deaf ? other : away, deaf ? away : other, false));
	sc_let_go(&r->sc, "tank", true);
	sim_run_for(r->sc.sim, 8 * SC_SEC);
	verify(r, true, "without an engine");
	sc_start(&r->sc, away);
	SC_CHECK(sc_wait_joined(&r->sc, 60 * SC_SEC));
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 120 * SC_SEC));
	r->healed = true;
	SC_CHECK(sc_join(&r->sc, 60 * SC_SEC));
	verify(r, false, "with all engines");
}

/* --- a seed --- */

static void
pair_open(struct run *r, uint32_t nr)
{
	static const struct {
		bool plain, copies;
		daos_oclass_id_t classes[2];
	} sorts[] = {
	    {false, true, {OC_RP_2G1, OC_RP_3G1}},   {true, true, {OC_RP_2G1, OC_RP_3G1}},
	    {false, true, {OC_RP_2G1, OC_RP_2G1}},   {false, false, {OC_RP_2G1, OC_S1}},
	    {true, true, {OC_EC_2P1G1, OC_RP_2G1}},  {false, false, {OC_S1, OC_RP_3G1}},
	    {false, true, {OC_EC_2P1G1, OC_RP_2G1}}, {false, true, {OC_RP_3G1, OC_EC_2P1G1}},
	};
	uint32_t sort = nr % (sizeof(sorts) / sizeof(sorts[0]));
	struct pair *p = &r->pairs[nr];

	*p = (struct pair){
	    .r = r, .nr = nr, .plain = sorts[sort].plain, .copies = sorts[sort].copies};
	for (uint32_t i = 0; i < 2; i++) {
		daos_obj_id_t oid = {.lo = 1 + 2 * nr + i};

		sc_use(&r->sc, 0);
		SC_RC(daos_obj_generate_oid(r->sc.clients[0].coh, &oid, DAOS_OT_MULTI_HASHED,
					    sorts[sort].classes[i], 0, 0));
		for (uint32_t c = 0; c < CLIENT_NR; c++) {
			sc_use(&r->sc, c);
			SC_RC(daos_obj_open(r->sc.clients[c].coh, oid, DAOS_OO_RW, &p->oh[c][i],
					    NULL));
		}
		sc_use(&r->sc, 0);
		SC_RC(key_write(p->oh[0][i], DAOS_TX_NONE, 0));
	}
}

static void
run_seed(uint64_t seed)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = ENGINE_NR, .target_nr = 1, .client_nr = CLIENT_NR};
	struct run *r = calloc(1, sizeof(*r));

	SC_CHECK(r != NULL);
	sc_open_tank(&r->sc, &conf, SCM_BYTES, NVME_BYTES);
	sc_connect(&r->sc, "tank", "pairs", NULL);
	for (uint32_t i = 0; i < PAIR_NR; i++)
		pair_open(r, i);
	for (uint32_t i = 0; i < ROUND_NR; i++)
		one_round(r, i % ENGINE_NR);
	for (uint32_t i = 0; i < PAIR_NR; i++) {
		for (uint32_t c = 0; c < CLIENT_NR; c++) {
			sc_use(&r->sc, c);
			for (int k = 0; k < 2; k++)
				SC_RC(daos_obj_close(r->pairs[i].oh[c][k], NULL));
		}
	}
	printf("sim: seed %#" PRIx64 ": %d changes, %" PRIu64 " seen twice, %" PRIu64 " s\n", seed,
	       PAIR_NR * ROUND_NR, r->seen_nr, (uint64_t)(sim_now_ns(r->sc.sim) / SC_SEC));
	sc_disconnect(&r->sc);
	sc_close(&r->sc);
	free(r);
}

int
main(int argc, char **argv)
{
	sc_run_seeds(argv[0], 16, run_seed);
	return 0;
}
