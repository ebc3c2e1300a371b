/*
 * What a member answered stays true when it is gone (server/dtx/README.md, "Read timestamps").
 *
 *	test_sim_fences [SCENE...]	SIM_SEED, SIM_FIRST, SIM_RUNS as elsewhere
 *
 * A transaction inserts a key. All members keep it but one, the deaf one, which never gets it.
 * Meanwhile a second client looks at that key; then the coordinator and the deaf member lose their
 * power, and those that are left, who all hold the transaction, commit it. The deaf member has
 * every place in a group, of copies and of coded data, for each way of looking.
 */
#include <stdio.h>
#include <stdlib.h>

#include <daos_prop.h>

#include "cluster.h"
#include "net/rpc/wire.h"
#include "proto/object/dtx_proto.h"
#include "proto/opcodes.h"
#include "proto/object/tx_proto.h"

enum {
	ENGINE_NR = 8, /* five replicas of the management service bear the loss of two */
	COORDINATOR = 6,
	DEAF = 7,
	BEHIND = 5,
	GROUP_SIZE = 3,
	CELL_REC = 4096,
	SCM_BYTES = 32 << 20,
	NVME_BYTES = 64 << 20,
	GIVE_WAY_MS = 500, /* longer than a member waits for what is undecided */
	APART_MS = 5,      /* so that no packet is lost that has a message of another one */
};

enum look { READ, LIST, INSERT, TX_INSERT, LOOK_NR };
static const char *const look_names[LOOK_NR] = {"read", "listing", "insert", "transaction"};
enum { CASE_NR = LOOK_NR * GROUP_SIZE * 2 };

struct stage;
struct kase {
	struct stage *s;
	enum look look;
	daos_handle_t lead_oh; /* first client: what the coordinator leads */
	daos_handle_t oh[2];
	daos_handle_t th; /* of the second client */
	int rc[2];        /* of each one's insert */
	bool seen;        /* by the first look */
};

struct stage {
	struct sc sc;
	struct kase cases[CASE_NR];
	uint32_t case_nr;
	uint64_t serial; /* of objects */
	uint32_t lost_nr;
	bool stays_behind;
};

/* Changes for the deaf member; and the coordinator cannot take back what the others hold. */
static bool
gets_lost(const struct sim_net_msg *msg, void *arg)
{
	struct stage *s = arg;
	struct wire_frame f;
	struct wire_pkt pkt;
	struct tx_msg m;
	bool known;

	if (msg->from_node == COORDINATOR && sc_msg_has(msg, OPC_DTX_RESOLVE, DTX_ABORT))
		return true;
	if (s->stays_behind && sc_msg_has(msg, OPC_CATCH, 0))
		return true;
	if (msg->to_node != DEAF || wire_pkt_decode(msg->buf, msg->len, &pkt) != 0)
		return false;
	while (wire_frame_next(&pkt, &f, &known) == 1) {
		struct dtx_commits commits;

		if (f.type != WIRE_REQUEST || f.opc_status != OPC_TX_PREPARE)
			continue;
		dtx_commits_decode(f.body, f.body_len, &commits);
		if (tx_msg_decode(commits.rest, commits.rest_len, &m) == 0 && m.op_nr > 0) {
			s->lost_nr++;
			return true;
		}
	}
	return false;
}

/* --- one record --- */

struct record {
	struct sc_value v;
	daos_recx_t recx;
	uint8_t byte;
};

static void
record_init(struct record *r, uint64_t idx, uint8_t byte)
{
	r->byte = byte;
	r->recx = (daos_recx_t){.rx_idx = idx, .rx_nr = 1};
	sc_value_init(&r->v, &r->byte, 1);
	r->v.iod.iod_type = DAOS_IOD_ARRAY;
	r->v.iod.iod_recxs = &r->recx;
}

/* Each client into another cell. */
static int co_fn
insert(struct kase *k, uint32_t client, daos_handle_t oh, daos_handle_t th)
{
	struct record r;

	record_init(&r, client * CELL_REC, 1);
	sc_use(&k->s->sc, client);
	return daos_obj_update(oh, th, DAOS_COND_DKEY_INSERT, &r.v.dkey, 1, &r.v.iod, &r.v.sgl,
			       NULL);
}

/* Is the first client's record there, at the epoch of the second one's transaction? */
static bool co_fn
sees(struct kase *k)
{
	daos_anchor_t anchor = {0};
	daos_key_desc_t kd;
	struct record r;
	char keys[16];
	uint32_t nr = 1;

	record_init(&r, 0, 0);
	sc_use(&k->s->sc, 1);
	if (k->look == READ) {
		SC_RC(daos_obj_fetch(k->oh[1], k->th, 0, &r.v.dkey, 1, &r.v.iod, &r.v.sgl, NULL,
				     NULL));
		return r.byte != 0;
	}
	d_iov_set(&r.v.iov, keys, sizeof(keys));
	SC_RC(daos_obj_list_dkey(k->oh[1], k->th, &nr, &kd, &r.v.sgl, &anchor, NULL));
	return nr > 0;
}

/* --- the two programs --- */

static void co_fn
first_run(void *arg)
{
	struct kase *k = arg;
	daos_handle_t th;

	SC_RC(daos_tx_open(k->s->sc.clients[0].coh, &th, 0, NULL));
	SC_RC(insert(k, 0, k->lead_oh, th));
	SC_RC(insert(k, 0, k->oh[0], th));
	sc_use(&k->s->sc, 0);
	k->rc[0] = daos_tx_commit(th, NULL);
	sc_use(&k->s->sc, 0);
	SC_RC(daos_tx_close(th, NULL));
}

static void co_fn
second_run(void *arg)
{
	struct kase *k = arg;

	if (k->look == INSERT)
		k->rc[1] = insert(k, 1, k->oh[1], DAOS_TX_NONE);
	else if (k->look == TX_INSERT)
		k->rc[1] = daos_tx_commit(k->th, NULL);
	else
		k->seen = sees(k);
}

/* --- the stage --- */

/* All members hear of the client's capability; else they would refuse its first change. */
static void
make_known(struct sc *sc, uint32_t client, daos_handle_t oh)
{
	daos_key_t dkey;

	d_iov_set(&dkey, "none", 4);
	sc_use(sc, client);
	SC_RC(daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, &dkey, NULL));
}

static daos_handle_t
open_known(struct sc *sc, uint32_t client, daos_obj_id_t oid)
{
	daos_handle_t oh;

	sc_use(sc, client);
	SC_RC(daos_obj_open(sc->clients[client].coh, oid, DAOS_OO_RW, &oh, NULL));
	make_known(sc, client, oh);
	return oh;
}

/* A case for each way of looking, on objects with those members. */
static void
cases_add(struct stage *s, daos_oclass_id_t class, const uint32_t *members, uint32_t nr)
{
	static const uint32_t leading[] = {COORDINATOR, 0, 1};
	struct sc *sc = &s->sc;
	struct record r;

	record_init(&r, 0, 0);
	for (enum look look = 0; look < LOOK_NR; look++) {
		struct kase *k = &s->cases[s->case_nr++];
		daos_obj_id_t oid;

		*k = (struct kase){.s = s, .look = look};
		sc_use(sc, 0);
		oid = sc_place(sc, DAOS_OT_MULTI_HASHED, OC_RP_3G1, &r.v.dkey, leading, GROUP_SIZE,
			       &s->serial);
		k->lead_oh = open_known(sc, 0, oid);
		oid = sc_place(sc, DAOS_OT_MULTI_HASHED, class, &r.v.dkey, members, nr, &s->serial);
		for (uint32_t c = 0; c < 2; c++)
			k->oh[c] = open_known(sc, c, oid);
		SC_RC(daos_tx_open(sc->clients[1].coh, &k->th, 0, NULL));
		if (look == TX_INSERT)
			SC_RC(insert(k, 1, k->oh[1], k->th));
	}
}

static void
case_check(struct kase *k, uint32_t i)
{
	bool inserts = k->look == INSERT || k->look == TX_INSERT;
	char text[120];

	for (uint32_t c = 0; c < 2; c++)
		SC_CHECK(k->rc[c] == 0 || k->rc[c] == -DER_EXIST || k->rc[c] == -DER_TX_RESTART);
	if (inserts ? k->rc[0] != 0 || k->rc[1] != 0 : sees(k) == k->seen)
		return;
	snprintf(text, sizeof(text), "case %u, %s: %s", i, look_names[k->look],
		 inserts ? "both inserted the key" : "not the same the second time");
	sc_fail(__FILE__, __LINE__, text);
}

static void
case_close(struct kase *k)
{
	sc_use(&k->s->sc, 0);
	SC_RC(daos_obj_close(k->lead_oh, NULL));
	SC_RC(daos_obj_close(k->oh[0], NULL));
	sc_use(&k->s->sc, 1);
	SC_RC(daos_tx_close(k->th, NULL));
	SC_RC(daos_obj_close(k->oh[1], NULL));
}

static struct stage *
stage_open(uint64_t seed)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = ENGINE_NR, .target_nr = 1, .client_nr = 2};
	struct stage *s = calloc(1, sizeof(*s));
	daos_prop_t *prop = daos_prop_alloc(1);

	SC_CHECK(s != NULL && prop != NULL);
	prop->dpp_entries[0] =
	    (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = CELL_REC};
	sc_open_tank(&s->sc, &conf, SCM_BYTES, NVME_BYTES);
	SC_CHECK(sc_wait_replicas(&s->sc, 5, 60 * SC_SEC));
	sc_connect(&s->sc, "tank", "fences", prop);
	sc_let_two_go(&s->sc);
	daos_prop_free(prop);
	return s;
}

static void
stage_close(struct stage *s)
{
	for (uint32_t i = 0; i < s->case_nr; i++)
		case_close(&s->cases[i]);
	sc_disconnect(&s->sc);
	sc_close(&s->sc);
	free(s);
}

/* The transactions stay undecided, and the second client looks. */
static void
begin_all(struct stage *s)
{
	for (uint32_t i = 0; i < s->case_nr; i++) {
		sc_spawn(&s->sc, 0, first_run, &s->cases[i]);
		sim_run_for(s->sc.sim, APART_MS * SC_MS);
		sc_spawn(&s->sc, 1, second_run, &s->cases[i]);
		sim_run_for(s->sc.sim, APART_MS * SC_MS);
	}
	sim_run_for(s->sc.sim, GIVE_WAY_MS * SC_MS);
	SC_CHECK(s->lost_nr >= s->case_nr / 2);
}

/* Those who are left decide. */
static void
end_all(struct stage *s)
{
	struct sc *sc = &s->sc;

	sc_crash(sc, COORDINATOR);
	sc_crash(sc, DEAF);
	sim_net_lose_if(sc->sn, NULL, NULL);
	SC_CHECK(sc_join(sc, 60 * SC_SEC));
	for (uint32_t i = 0; i < s->case_nr; i++)
		case_check(&s->cases[i], i);
	sc_start(sc, COORDINATOR);
	sc_start(sc, DEAF);
	SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
}

/* --- scenes --- */

static void
scene_places(uint64_t seed)
{
	struct stage *s = stage_open(seed);

	for (uint32_t place = 0; place < GROUP_SIZE; place++) {
		uint32_t members[GROUP_SIZE] = {2, 3, 4};

		members[place] = DEAF;
		cases_add(s, OC_RP_3G1, members, GROUP_SIZE);
		cases_add(s, OC_EC_2P1G1, members, GROUP_SIZE);
	}
	sim_net_lose_if(s->sc.sn, gets_lost, s);
	begin_all(s);
	end_all(s);
	stage_close(s);
}

/* Take the member away that is to be behind, and have it back; it does not catch up. */
static void
leave_behind(struct stage *s)
{
	struct sc *sc = &s->sc;

	sc_crash(sc, BEHIND);
	SC_CHECK(sc_wait_one_lacks(sc, "tank", 60 * SC_SEC));
	s->stays_behind = true;
	sim_net_lose_if(sc->sn, gets_lost, s);
	sc_start(sc, BEHIND);
	sim_run_for(sc->sim, 5 * SC_SEC);
}

/* The only other member is behind while the second client looks, and live when it decides. */
static void
scene_behind(uint64_t seed)
{
	static const uint32_t members[] = {DEAF, BEHIND};
	struct stage *s = stage_open(seed);
	struct sc *sc = &s->sc;

	cases_add(s, OC_RP_2G1, members, 2);
	leave_behind(s);
	for (uint32_t c = 0; c < 2; c++)
		make_known(sc, c, s->cases[0].oh[c]);
	begin_all(s);
	s->stays_behind = false;
	SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
	end_all(s);
	stage_close(s);
}

static bool
untold(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_DTX_RESOLVE, 0);
}

/* What a member held when it went away, however much, is not in the way while it is behind. */
static void
scene_stale(uint64_t seed)
{
	enum { STALE_NR = 200 };
	static const uint32_t members[] = {DEAF, BEHIND};
	struct stage *s = stage_open(seed);
	struct kase *k = &s->cases[READ];

	cases_add(s, OC_RP_2G1, members, 2);
	sim_net_lose_if(s->sc.sn, untold, NULL);
	sc_use(&s->sc, 0);
	for (uint32_t i = 0; i < STALE_NR; i++) {
		struct record r;

		record_init(&r, i, 1);
		SC_RC(daos_obj_update(k->oh[0], DAOS_TX_NONE, 0, &r.v.dkey, 1, &r.v.iod, &r.v.sgl,
				      NULL));
	}
	leave_behind(s);
	sc_spawn(&s->sc, 1, second_run, k);
	SC_CHECK(sc_join(&s->sc, SC_SEC) && k->seen);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	stage_close(s);
}

static void
count_fetches(const struct sim_net_msg *msg, void *arg)
{
	*(uint32_t *)arg += msg->event == SIM_NET_SENT && sc_msg_has(msg, OPC_OBJ_FETCH, 0);
}

/* A fence is the first that members hear of a container: they must learn how to keep it. */
static void
scene_first(uint64_t seed)
{
	struct stage *s = stage_open(seed);
	struct kase k = {.s = s, .look = READ};
	daos_handle_t coh = s->sc.clients[1].coh;
	daos_obj_id_t oid = {.lo = 1};
	uint32_t fetch_nr = 0;

	sc_use(&s->sc, 1);
	SC_RC(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, OC_RP_3G1, 0, 0));
	SC_RC(daos_obj_open(coh, oid, DAOS_OO_RW, &k.oh[1], NULL));
	SC_RC(daos_tx_open(coh, &k.th, 0, NULL));
	sim_net_on_message(s->sc.sn, count_fetches, &fetch_nr);
	(void)sees(&k);
	sim_net_on_message(s->sc.sn, NULL, NULL);
	SC_CHECK(fetch_nr <= 2); /* without its capability and with it; not each member in turn */
	SC_RC(daos_tx_close(k.th, NULL));
	SC_RC(daos_obj_close(k.oh[1], NULL));
	stage_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"places", scene_places},
	    {"behind", scene_behind},
	    {"stale", scene_stale},
	    {"first", scene_first},
	    {NULL, NULL},
	};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}
