/*
 * More engines away, and for longer, than an object bears.
 *
 *	test_sim_gone			a few seeds; SIM_RUNS=n, SIM_FIRST=n: those
 *	SIM_SEED=0x1234 test_sim_gone	that seed alone
 *
 * Two of eight engines are stopped and stay away. What needs both waits for a minute and ends with
 * -DER_DATA_LOSS and a line that names them, what needs neither goes on, and after that minute
 * everything that needs them ends soon. When they are back all is there that was acknowledged, and
 * the same handles work.
 *
 * An engine that is away for less than that is waited for, and so is a whole system. Without a
 * majority of the management service everything ends with -DER_NO_SERVICE after that minute, with
 * a line that names the replicas that are away. What was changed by a transaction of which only
 * those know what became that are gone is an error too. So is what needs an engine that runs,
 * but has no memory, or a disk that hangs.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "client/core/client.h"
#include "client/pool/pool.h"
#include "cluster.h"
#include "cluster/map/map.h"
#include "proto/object/dtx_proto.h"
#include "proto/object/obj_proto.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"

enum {
	ENGINE_NR = 8, /* five replicas of the management service bear the loss of two */
	SCM_BYTES = 48 << 20,
	NVME_BYTES = 128 << 20,
	FILE_BYTES = 700000, /* whole and partial stripes */
	SOON_MS = 1000,
	PUT_OFF_MS = 6500, /* reads behind changes that nobody can decide */
	OID_TRIES = 100000,
};

enum which { ONE, RP, EC, RP_FIRST, RP_SECOND, RP_OTHERS, OBJ_NR };
static const struct {
	const char *name;
	daos_oclass_id_t class;
	bool first, second; /* are those that go away members? */
	bool read, change;  /* possible without them */
} kinds[OBJ_NR] = {
    [ONE] = {"S1, on the second one", OC_S1, false, true, false, false},
    [RP] = {"RP_2 on both", OC_RP_2G1, true, true, false, false},
    [EC] = {"EC_2P1 on both", OC_EC_2P1G1, true, true, false, false},
    [RP_FIRST] = {"RP_2 on the first one", OC_RP_2G1, true, false, true, true},
    /* the pool's self_heal keeps this one in the map */
    [RP_SECOND] = {"RP_2 on the second one", OC_RP_2G1, false, true, true, false},
    [RP_OTHERS] = {"RP_2 on others", OC_RP_2G1, false, false, true, true},
};

struct run {
	struct sc sc;
	uint32_t first, second;      /* nodes that go away */
	daos_handle_t oh[2][OBJ_NR]; /* the second client only runs those that wait */
	uint8_t want[FILE_BYTES], got[FILE_BYTES];
	char named[32]; /* "--ranks=1,2" in any order */
	char named2[32];
	uint32_t named_nr;
	uint32_t missing[3]; /* replicas of the management service that are away */
	bool missing_named;
	bool stuck_named; /* the second engine, as one that is of no use */
	uint64_t value;   /* what transactions write */
	bool tried;       /* to change what cannot be changed */
};

/* --- objects that are where they should be --- */

static bool
is_member(struct run *r, const struct pool_map *map, const struct place_shard *members, uint32_t nr,
	  uint32_t node)
{
	for (uint32_t i = 0; i < nr; i++)
		if (pool_map_target_find(map, members[i].target_id).rank == r->sc.nodes[node].rank)
			return true;
	return false;
}

static void
open_one(struct run *r, enum which k, uint32_t *serial)
{
	struct sc_client *c = &r->sc.clients[0];
	POOL_PIN(pool, c->client, c->poh);
	struct pool_map *map = pool_cur_map(pool);
	struct place_shard members[PLACE_SHARD_MAX];
	struct oclass_shape shape;
	daos_obj_id_t oid;
	uint64_t dkey = 1;
	bool found = false;

	for (uint32_t i = 0; !found && i < OID_TRIES; i++) {
		oid = (daos_obj_id_t){.lo = ++*serial};
		SC_RC(daos_obj_generate_oid(c->coh, &oid, DAOS_OT_MULTI_UINT64, kinds[k].class, 0,
					    0));
		SC_RC(oclass_shape(map, daos_obj_id2class(oid), false, &shape));
		SC_RC(place_group(map, oid, &shape, 0, members));
		found = is_member(r, map, members, shape.group_size, r->first) == kinds[k].first &&
			is_member(r, map, members, shape.group_size, r->second) == kinds[k].second;
		if (found && k == RP_FIRST) /* who leads its changes, too */
			found = is_member(r, map,
					  &members[place_leader(oid, &shape, &dkey, sizeof(dkey))],
					  1, r->first);
	}
	SC_CHECK(found);
	pool_map_put(map);
	for (uint32_t i = 0; i < 2; i++) {
		sc_use(&r->sc, i);
		SC_RC(daos_obj_open(r->sc.clients[i].coh, oid, DAOS_OO_RW, &r->oh[i][k], NULL));
	}
	sc_use(&r->sc, 0);
}

/* --- operations: by the first client, while the other one may wait --- */

static int
rw(daos_handle_t oh, uint8_t *buf, bool change)
{
	uint64_t dkey = 1, akey = 2;
	daos_key_t d;
	daos_recx_t recx = {0, FILE_BYTES};
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_size = 1, .iod_recxs = &recx};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&d, &dkey, sizeof(dkey));
	d_iov_set(&iod.iod_name, &akey, sizeof(akey));
	d_iov_set(&iov, buf, FILE_BYTES);
	return change ? daos_obj_update(oh, DAOS_TX_NONE, 0, &d, 1, &iod, &sgl, NULL)
		      : daos_obj_fetch(oh, DAOS_TX_NONE, 0, &d, 1, &iod, &sgl, NULL, NULL);
}

static int
op_write(struct run *r, enum which k)
{
	sc_use(&r->sc, 0);
	return rw(r->oh[0][k], r->want, true);
}

static int
op_read(struct run *r, enum which k)
{
	int rc;

	memset(r->got, 0xee, FILE_BYTES);
	sc_use(&r->sc, 0);
	rc = rw(r->oh[0][k], r->got, false);
	SC_CHECK(rc != 0 || memcmp(r->got, r->want, FILE_BYTES) == 0);
	return rc;
}

static int
op_list(struct run *r, enum which k)
{
	daos_key_desc_t kds[4];
	daos_anchor_t anchor = {0};
	uint8_t buf[64];
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	uint32_t nr = 4;
	int rc;

	d_iov_set(&iov, buf, sizeof(buf));
	sc_use(&r->sc, 0);
	rc = daos_obj_list_dkey(r->oh[0][k], DAOS_TX_NONE, &nr, kds, &sgl, &anchor, NULL);
	SC_CHECK(rc != 0 || nr == 1);
	return rc;
}

static int
op_query(struct run *r, enum which k)
{
	uint64_t dkey = 1, akey = 1;
	daos_key_t d, a;
	daos_recx_t recx = {0};
	int rc;

	d_iov_set(&d, &dkey, sizeof(dkey));
	d_iov_set(&a, &akey, sizeof(akey));
	sc_use(&r->sc, 0);
	rc = daos_obj_query_key(r->oh[0][k], DAOS_TX_NONE,
				DAOS_GET_MAX | DAOS_GET_DKEY | DAOS_GET_AKEY | DAOS_GET_RECX, &d,
				&a, &recx, NULL);
	SC_CHECK(rc != 0 || recx.rx_idx + recx.rx_nr == FILE_BYTES);
	return rc;
}

/* Of a key that was never there. */
static int
op_punch(struct run *r, enum which k)
{
	uint64_t dkey = 77;
	daos_key_t d;

	d_iov_set(&d, &dkey, sizeof(dkey));
	sc_use(&r->sc, 0);
	return daos_obj_punch_dkeys(r->oh[0][k], DAOS_TX_NONE, 0, 1, &d, NULL);
}

static int
value_rw(daos_handle_t oh, daos_handle_t th, uint64_t *value, bool change)
{
	uint64_t dkey = 1, akey = 1;
	daos_key_t d;
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1, .iod_size = sizeof(*value)};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&d, &dkey, sizeof(dkey));
	d_iov_set(&iod.iod_name, &akey, sizeof(akey));
	d_iov_set(&iov, value, sizeof(*value));
	return change ? daos_obj_update(oh, th, 0, &d, 1, &iod, &sgl, NULL)
		      : daos_obj_fetch(oh, th, 0, &d, 1, &iod, &sgl, NULL, NULL);
}

/* Change the value of two objects at once. */
static int
put_both(struct run *r, enum which a, enum which b)
{
	daos_handle_t th;
	int rc, rc2;

	sc_use(&r->sc, 0);
	SC_RC(daos_tx_open(r->sc.clients[0].coh, &th, 0, NULL));
	r->value++;
	rc = value_rw(r->oh[0][a], th, &r->value, true);
	if (rc == 0 && b != a)
		rc = value_rw(r->oh[0][b], th, &r->value, true);
	sc_use(&r->sc, 0);
	if (rc == 0)
		rc = daos_tx_commit(th, NULL);
	sc_use(&r->sc, 0);
	rc2 = daos_tx_close(th, NULL);
	return rc != 0 ? rc : rc2;
}

/* Led where all is well, but the other object takes part. */
static int
op_tx(struct run *r, enum which k)
{
	return put_both(r, RP_OTHERS, k);
}

static const struct {
	const char *name;
	int (*fn)(struct run *r, enum which k);
	bool change;
} ops[] = {
    {"read", op_read, false},  {"list", op_list, false},  {"query", op_query, false},
    {"write", op_write, true}, {"punch", op_punch, true}, {"transaction", op_tx, true},
};

/* Each operation on each object: result and time. */
static void
try_all(struct run *r, bool lost)
{
	for (uint32_t k = 0; k < OBJ_NR; k++) {
		for (uint32_t o = 0; o < sizeof(ops) / sizeof(ops[0]); o++) {
			uint64_t begin = sim_now_ns(r->sc.sim), soon_ms = SOON_MS, ms;
			bool can = !lost || (ops[o].change ? kinds[k].change : kinds[k].read);
			int rc = ops[o].fn(r, k);

			ms = (sim_now_ns(r->sc.sim) - begin) / SC_MS;
			if (k == RP_SECOND && r->tried)
				soon_ms = PUT_OFF_MS;
			/* Changes that failed may be undecided, and in the way of reads; of coded
			 * objects one member may be enough for what does not concern all. */
			if (lost && rc == -DER_DATA_LOSS && k == RP_SECOND && r->tried)
				can = false;
			if (lost && rc == 0 && k == EC && ops[o].fn != op_read &&
			    ops[o].fn != op_write)
				can = true;
			if (getenv("SIM_VERBOSE") != NULL || rc != (can ? 0 : -DER_DATA_LOSS) ||
			    ms > soon_ms)
				printf("sim: %s: %s: %d after %" PRIu64 " ms\n", kinds[k].name,
				       ops[o].name, rc, ms);
			SC_CHECK(rc == (can ? 0 : -DER_DATA_LOSS));
			SC_CHECK(ms <= soon_ms);
		}
	}
	r->tried = lost;
}

/* --- operations that wait while the test does harm --- */

struct waiter {
	struct run *r;
	enum which k;
	bool change, ended;
	bool value; /* reads that */
	int rc;
	uint64_t end_ns;
	uint8_t buf[FILE_BYTES];
};

static void co_fn
waiter_run(void *arg)
{
	struct waiter *w = arg;

	w->rc = w->value ? value_rw(w->r->oh[1][w->k], DAOS_TX_NONE, (uint64_t *)w->buf, false)
			 : rw(w->r->oh[1][w->k], w->buf, w->change);
	w->end_ns = sim_now_ns(w->r->sc.sim);
	w->ended = true;
}

static struct waiter *
waiter_start(struct run *r, enum which k, bool change)
{
	struct waiter *w = calloc(1, sizeof(*w));

	SC_CHECK(w != NULL);
	*w = (struct waiter){.r = r, .k = k, .change = change};
	memcpy(w->buf, r->want, FILE_BYTES);
	sc_spawn(&r->sc, 1, waiter_run, w);
	return w;
}

/* --- the log --- */

/* Does a line name those three replicas, in whatever order? */
static bool
names_missing(const struct run *r, const char *text)
{
	const char *list = strstr(text, "management service does not answer; silent: rank ");
	unsigned v[3], found_nr = 0;
	char end;

	if (list == NULL || strchr(list, '=') == NULL ||
	    sscanf(strrchr(list, '=') + 1, "%u,%u,%u%c", &v[0], &v[1], &v[2], &end) != 3)
		return false;
	for (uint32_t i = 0; i < 9; i++)
		found_nr += v[i / 3] == r->missing[i % 3];
	return found_nr == 3;
}

static void
on_log(void *arg, const struct log_rec *rec)
{
	struct run *r = arg;
	char stuck[32];

	snprintf(stuck, sizeof(stuck), "given up: rank %u ", r->sc.nodes[r->second].rank);
	r->stuck_named |= strstr(rec->text, stuck) != NULL;
	if (getenv("SIM_VERBOSE") != NULL)
		printf("%7.1f s: %s\n", (double)sim_now_ns(r->sc.sim) / SC_SEC, rec->text);
	r->named_nr += strstr(rec->text, r->named) != NULL || strstr(rec->text, r->named2) != NULL;
	r->missing_named |= names_missing(r, rec->text);
}

/* --- scenes --- */

/* What the service said before holds for a second. */
static void
all_back(struct run *r)
{
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 120 * SC_SEC));
	sim_run_for(r->sc.sim, SC_SEC);
}

/* Back before the minute is over: nobody notices. */
static void
short_absence(struct run *r)
{
	struct waiter *w[2];

	sc_stop(&r->sc, r->second);
	w[0] = waiter_start(r, ONE, false);
	w[1] = waiter_start(r, ONE, true);
	sim_run_for(r->sc.sim, 50 * SC_SEC);
	SC_CHECK(!w[0]->ended && !w[1]->ended);
	sc_start(&r->sc, r->second);
	SC_CHECK(sc_join(&r->sc, 20 * SC_SEC));
	for (int i = 0; i < 2; i++) {
		SC_RC(w[i]->rc);
		free(w[i]);
	}
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 60 * SC_SEC));
}

/* Who stood still when a rank went that is not needed has not tried in vain. */
static void
stopped_client(struct run *r)
{
	struct waiter *w;

	sc_crash(&r->sc, r->first);
	w = waiter_start(r, RP_FIRST, true);
	sim_run_for(r->sc.sim, SC_SEC / 10);
	SC_CHECK(!w->ended);
	sim_freeze(r->sc.clients[1].ctx->xs, true);
	sim_run_for(r->sc.sim, 90 * SC_SEC);
	sim_freeze(r->sc.clients[1].ctx->xs, false);
	SC_CHECK(sc_join(&r->sc, 20 * SC_SEC));
	SC_RC(w->rc);
	free(w);
	sc_start(&r->sc, r->first);
	all_back(r);
}

/* A read in a transaction needs the fences of all members that the map counts on. */
static int
read_in_tx(struct run *r, enum which k)
{
	uint64_t begin = sim_now_ns(r->sc.sim), value;
	daos_handle_t th;
	int rc;

	sc_use(&r->sc, 0);
	SC_RC(daos_tx_open(r->sc.clients[0].coh, &th, 0, NULL));
	rc = value_rw(r->oh[0][k], th, &value, false);
	SC_RC(daos_tx_close(th, NULL));
	SC_CHECK(sim_now_ns(r->sc.sim) < begin + PUT_OFF_MS * SC_MS);
	return rc;
}

static void
long_absence(struct run *r)
{
	struct waiter *w[6];
	uint64_t begin;

	sc_stop(&r->sc, r->first);
	sim_run_for(r->sc.sim, 20 * SC_SEC); /* it is taken off the map */
	sc_let_go(&r->sc, "tank", false);
	sc_crash(&r->sc, r->second);
	begin = sim_now_ns(r->sc.sim);
	for (int i = 0; i < 6; i++)
		w[i] = waiter_start(r, (enum which)(i / 2), i % 2);
	sim_run_for(r->sc.sim, 55 * SC_SEC);
	for (int i = 0; i < 6; i++)
		SC_CHECK(!w[i]->ended);
	SC_CHECK(sc_join(&r->sc, 15 * SC_SEC));
	for (int i = 0; i < 6; i++) {
		SC_CHECK(w[i]->rc == -DER_DATA_LOSS);
		SC_CHECK(w[i]->end_ns > begin + 59 * SC_SEC);
		free(w[i]);
	}
	sim_run_for(r->sc.sim, 2 * SC_SEC); /* one line a second */
	SC_CHECK(op_read(r, RP) == -DER_DATA_LOSS);
	SC_CHECK(r->named_nr > 0);
	SC_RC(read_in_tx(r, RP_FIRST));
	SC_CHECK(read_in_tx(r, RP_SECOND) == -DER_DATA_LOSS);
	try_all(r, true);
	sim_run_for(r->sc.sim, 600 * SC_SEC);
	try_all(r, true);

	/* One is back: what the other one has, or had last, is still out of reach. */
	sc_start(&r->sc, r->first);
	sim_run_for(r->sc.sim, 20 * SC_SEC);
	begin = sim_now_ns(r->sc.sim);
	SC_CHECK(op_read(r, RP) == -DER_DATA_LOSS);
	SC_CHECK(op_read(r, ONE) == -DER_DATA_LOSS);
	SC_CHECK(sim_now_ns(r->sc.sim) < begin + SOON_MS * SC_MS);
	sc_start(&r->sc, r->second);
	all_back(r);
	sc_let_go(&r->sc, "tank", true);
	try_all(r, false);
}

static bool
untold(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_DTX_RESOLVE, DTX_COMMIT) ||
	       sc_msg_has(msg, OPC_DTX_RESOLVE, DTX_COLLECT);
}

/*
 * Who decided a transaction is gone, and so is the only other one who knows whether it agreed. The
 * first is off the map by then, so the group that is read lacks nobody who should be there: that it
 * cannot be read has no other reason.
 */
static void
undecided(struct run *r)
{
	struct waiter *w;
	uint64_t value = 0;

	sim_net_lose_if(r->sc.sn, untold, NULL);
	SC_RC(put_both(r, RP_FIRST, ONE));
	sc_crash(&r->sc, r->first);
	SC_CHECK(sc_wait_one_lacks(&r->sc, "tank", 60 * SC_SEC));
	sc_crash(&r->sc, r->second);
	sim_net_lose_if(r->sc.sn, NULL, NULL);
	w = waiter_start(r, RP_FIRST, false);
	w->value = true;
	sim_run_for(r->sc.sim, 59 * SC_SEC);
	SC_CHECK(!w->ended);
	SC_CHECK(sc_join(&r->sc, 15 * SC_SEC));
	SC_CHECK(w->rc == -DER_DATA_LOSS);
	free(w);
	sc_start(&r->sc, r->second);
	sc_start(&r->sc, r->first);
	all_back(r);
	sc_use(&r->sc, 0);
	SC_RC(value_rw(r->oh[0][RP_FIRST], DAOS_TX_NONE, &value, false));
	SC_CHECK(value == r->value);
	SC_RC(value_rw(r->oh[0][ONE], DAOS_TX_NONE, &value, false));
	SC_CHECK(value == r->value);
}

/* All are killed, and started again as a supervisor does: nobody notices. */
static void
all_killed(struct run *r)
{
	struct waiter *w[2];

	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sc_crash(&r->sc, i);
	w[0] = waiter_start(r, ONE, false);
	w[1] = waiter_start(r, RP, true);
	sim_run_for(r->sc.sim, 40 * SC_SEC);
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sc_start(&r->sc, i);
	SC_CHECK(sc_join(&r->sc, 20 * SC_SEC));
	for (int i = 0; i < 2; i++) {
		SC_RC(w[i]->rc);
		free(w[i]);
	}
	all_back(r);
	try_all(r, false);
}

struct replicas {
	uint32_t nr;
	uint32_t ranks[ENGINE_NR];
};

static int co_fn
replicas_ask(struct sc *sc, void *arg)
{
	Mgmt__SystemQueryReq req = MGMT__SYSTEM_QUERY_REQ__INIT;
	struct replicas *found = arg;
	ProtobufCMessage *msg = NULL;
	const Mgmt__SystemQueryRep *rep;
	int rc = ms_call(sc->admin_ms, OPC_MS_SYSTEM_QUERY, &req.base,
			 &mgmt__system_query_rep__descriptor, &msg,
			 xs_now_ns(sc->admin_xs) + 10 * SC_SEC);

	if (rc != 0)
		return rc;
	rep = (const Mgmt__SystemQueryRep *)msg;
	SC_CHECK(rep->n_replica_ranks <= ENGINE_NR);
	for (found->nr = 0; found->nr < rep->n_replica_ranks; found->nr++)
		found->ranks[found->nr] = rep->replica_ranks[found->nr];
	protobuf_c_message_free_unpacked(msg, NULL);
	return 0;
}

/* Nothing can be done now, and who asks hears so soon, from the first client, who has waited. */
static void
try_without_service(struct run *r)
{
	daos_handle_t poh;

	for (uint32_t i = 0; i < 4; i++) {
		uint64_t begin = sim_now_ns(r->sc.sim);
		int rc;

		sc_use(&r->sc, 0);
		if (i < 2)
			rc = i == 0 ? op_read(r, RP_OTHERS) : op_write(r, ONE);
		else if (i == 2)
			rc = daos_pool_connect("tank", NULL, DAOS_PC_RO, &poh, NULL, NULL);
		else
			rc = daos_pool_query(r->sc.clients[0].poh, NULL, NULL, NULL, NULL);
		SC_CHECK(rc == -DER_NO_SERVICE);
		SC_CHECK(sim_now_ns(r->sc.sim) < begin + 2 * SOON_MS * SC_MS);
	}
}

/* The first engines go away and stay there. Whoever waits hears of it after a minute. */
static void
without_service(struct run *r, const uint32_t *nodes, uint32_t nr, bool in_order)
{
	struct waiter *w[4];
	daos_handle_t poh;
	uint64_t begin;

	for (uint32_t i = 0; i < nr; i++)
		(in_order ? sc_stop : sc_crash)(&r->sc, nodes[i]);
	sim_run_for(r->sc.sim, 5 * SC_SEC); /* leases end */
	begin = sim_now_ns(r->sc.sim);
	for (int i = 0; i < 4; i++)
		w[i] = waiter_start(r, i / 2 == 0 ? RP_OTHERS : EC, i % 2);
	sc_use(&r->sc, 0);
	SC_CHECK(daos_pool_connect("tank", NULL, DAOS_PC_RO, &poh, NULL, NULL) == -DER_NO_SERVICE);
	SC_CHECK(sim_now_ns(r->sc.sim) > begin + 59 * SC_SEC);
	SC_CHECK(sim_now_ns(r->sc.sim) < begin + 70 * SC_SEC);
	SC_CHECK(sc_join(&r->sc, 10 * SC_SEC));
	for (int i = 0; i < 4; i++) {
		SC_CHECK(w[i]->rc == -DER_NO_SERVICE);
		SC_CHECK(w[i]->end_ns > begin + 59 * SC_SEC);
		free(w[i]);
	}
	try_without_service(r);
	sim_run_for(r->sc.sim, 300 * SC_SEC);
	for (uint32_t i = 0; i < nr; i++)
		sc_start(&r->sc, nodes[i]);
	all_back(r);
	try_all(r, false);
	sc_use(&r->sc, 0);
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RO, &poh, NULL, NULL));
	SC_RC(daos_pool_disconnect(poh, NULL));
}

static void
no_service(struct run *r)
{
	uint32_t nodes[ENGINE_NR];
	struct replicas found;

	/* three of its five replicas */
	SC_RC(sc_admin(&r->sc, replicas_ask, &found));
	SC_CHECK(found.nr == 5);
	for (uint32_t i = 0; i < 3; i++) {
		r->missing[i] = found.ranks[i];
		nodes[i] = 0;
		while (r->sc.nodes[nodes[i]].rank != found.ranks[i])
			nodes[i]++;
	}
	without_service(r, nodes, 3, false);
	SC_CHECK(r->missing_named);
	/* an administrator stops everything for some minutes */
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		nodes[i] = i;
	without_service(r, nodes, ENGINE_NR, true);
}

/* Operations that need the second engine, which is not gone but of no use, end after so long. */
static void
expect_stuck(struct run *r, uint64_t after_sec, int rc)
{
	struct waiter *w[] = {waiter_start(r, ONE, false), waiter_start(r, ONE, true),
			      waiter_start(r, RP_SECOND, true), waiter_start(r, EC, true)};
	uint64_t begin = sim_now_ns(r->sc.sim);

	r->stuck_named = false;
	SC_CHECK(sc_join(&r->sc, 140 * SC_SEC));
	SC_CHECK(r->stuck_named);
	/* with the next answer: who lacks memory drops connections too, which costs seconds each */
	SC_CHECK(w[0]->rc == rc && w[0]->end_ns < begin + (after_sec + 50) * SC_SEC);
	for (uint32_t i = 0; i < sizeof(w) / sizeof(w[0]); i++) {
		/* a leader does not pass on what its members said */
		SC_CHECK(w[i]->rc == rc || w[i]->rc == -DER_TIMEDOUT);
		SC_CHECK(w[i]->end_ns >= begin + after_sec * SC_SEC);
		free(w[i]);
	}
}

/* It stops without memory for a checkpoint, and starts with too little to open the pool; later it
 * has none even for answers. */
static void
no_memory(struct run *r)
{
	SC_RC(op_write(r, ONE));
	sc_let_go(&r->sc, "tank", false); /* or else it would be taken out */
	sc_starve(&r->sc, r->second, 1);
	sc_stop(&r->sc, r->second);
	sc_start(&r->sc, r->second);
	sim_run_for(r->sc.sim, SC_SEC);
	sc_starve(&r->sc, r->second, 4);
	sim_run_for(r->sc.sim, 3 * SC_SEC); /* until it has joined */
	expect_stuck(r, 60, -DER_NOMEM);
	sc_starve(&r->sc, r->second, 1);
	expect_stuck(r, 120, -DER_TIMEDOUT);
	sc_starve(&r->sc, r->second, 0);
	sc_let_go(&r->sc, "tank", true);
	sim_run_for(r->sc.sim, 30 * SC_SEC); /* the longest pause between attempts to open it */
	all_back(r);
	for (uint32_t k = 0; k < OBJ_NR; k++) {
		SC_RC(op_read(r, k));
		SC_RC(op_write(r, k));
	}
}

/* Its engine answers pings, but never these reads, of which one has nobody else to ask. Who stood
 * still meanwhile has not waited. */
static void
disk_hangs(struct run *r)
{
	struct mem_disk *disk = r->sc.nodes[r->second].disk;
	struct xs *client = r->sc.clients[1].ctx->xs;
	struct waiter *w[2];
	uint64_t begin;

	sc_stop(&r->sc, r->first);
	sim_run_for(r->sc.sim, 60 * SC_SEC);                /* the cache lets go of what it has */
	r->sc.nodes[r->second].engine->has_peers = false;   /* else it would take itself out */
	mem_disk_latency(disk, 600 * SC_SEC, SC_MS, SC_MS); /* half of that at least */
	begin = sim_now_ns(r->sc.sim);
	w[0] = waiter_start(r, ONE, false);
	w[1] = waiter_start(r, RP, false);
	sim_run_for(r->sc.sim, 70 * SC_SEC);
	sim_freeze(client, true);
	sim_run_for(r->sc.sim, 70 * SC_SEC);
	sim_freeze(client, false);
	r->stuck_named = false;
	SC_CHECK(sc_join(&r->sc, 150 * SC_SEC));
	SC_CHECK(r->stuck_named);
	for (int i = 0; i < 2; i++) {
		SC_CHECK(w[i]->rc == -DER_TIMEDOUT && w[i]->end_ns > begin + 190 * SC_SEC);
		free(w[i]);
	}
	mem_disk_latency(disk, SC_MS, SC_MS, SC_MS);
	sim_run_for(r->sc.sim, 900 * SC_SEC); /* what hangs ends */
	sc_start(&r->sc, r->first);
	all_back(r);
	SC_RC(op_read(r, ONE));
	SC_RC(op_read(r, RP));
}

static void
run_seed(uint64_t seed)
{
	struct sc_conf conf = {
	    .seed = seed,
	    .engine_nr = ENGINE_NR,
	    .target_nr = 1,
	    .client_nr = 2,
	    .skew_ns = 200 * SC_MS,
	};
	struct run *r = calloc(1, sizeof(*r));
	uint32_t serial = 0, a, b;

	SC_CHECK(r != NULL);
	sc_open(&r->sc, &conf);
	SC_CHECK(sc_wait_replicas(&r->sc, 5, 120 * SC_SEC));
	SC_RC(sc_pool_create(&r->sc, "tank", SCM_BYTES, NVME_BYTES));
	sc_connect(&r->sc, "tank", "c", NULL);
	sc_use(&r->sc, 0);
	r->first = (uint32_t)sim_rand_below(r->sc.sim, ENGINE_NR);
	r->second = (r->first + 1 + (uint32_t)sim_rand_below(r->sc.sim, ENGINE_NR - 1)) % ENGINE_NR;
	a = r->sc.nodes[r->first].rank;
	b = r->sc.nodes[r->second].rank;
	snprintf(r->named, sizeof(r->named), "--ranks=%u,%u", a, b);
	snprintf(r->named2, sizeof(r->named2), "--ranks=%u,%u", b, a);
	log_set_level(LOG_LVL_ERR);
	log_set_sink(on_log, r);
	for (uint32_t i = 0; i < FILE_BYTES; i++)
		r->want[i] = (uint8_t)(i * 31 + i / 251 + seed);
	for (uint32_t k = 0; k < OBJ_NR; k++) {
		open_one(r, (enum which)k, &serial);
		SC_RC(op_write(r, (enum which)k));
	}
	short_absence(r);
	stopped_client(r);
	long_absence(r);
	undecided(r);
	all_killed(r);
	no_service(r);
	no_memory(r);
	disk_hangs(r);
	for (uint32_t i = 0; i < 2; i++) {
		sc_use(&r->sc, i);
		for (uint32_t k = 0; k < OBJ_NR; k++)
			SC_RC(daos_obj_close(r->oh[i][k], NULL));
	}
	sc_disconnect(&r->sc);
	printf("sim: seed %#" PRIx64 ": %u lines name ranks %u and %u, %" PRIu64 " s\n", seed,
	       r->named_nr, a, b, (uint64_t)(sim_now_ns(r->sc.sim) / SC_SEC));
	sc_close(&r->sc);
	log_set_sink(NULL, NULL);
	free(r);
}

int
main(int argc, char **argv)
{
	sc_run_seeds(argv[0], 3, run_seed);
	return 0;
}
