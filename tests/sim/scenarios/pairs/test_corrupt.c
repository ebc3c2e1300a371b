/*
 * Pairs of faults that the model of test_pairs.c cannot judge: corrupt data, a half-filled copy,
 * and a pool with too few fault domains.
 *
 *	test_sim_corrupt [SCENE...]	SIM_SEED, SIM_FIRST and SIM_RUNS choose the seeds
 */
#include <stdlib.h>
#include <string.h>

#include <daos_prop.h>

#include "findings.h"
#include "proto/object/catch_proto.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "server/mgmt/leader/leader.h"
#include "store/dev/mem.h"
#include "stores.h"

enum { ENGINE_NR = 7, TIER_BYTES = 16 << 20, OBJ_NR = 4, VALUE_BYTES = 32 << 10 };

/* The members of all objects begin with these nodes, and OTHER is none of them. */
enum { CORRUPT = 1, GOOD = 5, CORRUPT_TOO = 2, OTHER = 6 };

struct run {
	struct sc sc;
	char pool[37];
	daos_handle_t objs[OBJ_NR];
	uint64_t deaf_ns; /* until then the client gets no reply */
};

static int
transfer(struct run *r, uint32_t obj, const char *akey, bool write)
{
	static uint8_t buf[VALUE_BYTES], want[VALUE_BYTES];
	struct sc_value v;
	int rc;

	memset(want, (int)obj + 1, sizeof(want));
	memset(buf, 0, sizeof(buf));
	sc_value_init(&v, write ? want : buf, VALUE_BYTES);
	d_iov_set(&v.iod.iod_name, (void *)akey, strlen(akey));
	if (write)
		return daos_obj_update(r->objs[obj], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl,
				       NULL);
	rc = daos_obj_fetch(r->objs[obj], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
	return rc == 0 && memcmp(buf, want, sizeof(buf)) != 0 ? -DER_MISMATCH : rc;
}

static struct run *
begin_with_delay(uint64_t seed, daos_oclass_id_t class, uint32_t rd_fac, uint32_t rebuild_delay_s)
{
	static const uint32_t members[] = {CORRUPT, GOOD, CORRUPT_TOO, 3};
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = ENGINE_NR,
			       .target_nr = 1,
			       .client_nr = 1,
			       .rebuild_delay_s = rebuild_delay_s};
	struct daos_prop_entry props[] = {
	    {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = rd_fac},
	    {.dpe_type = DAOS_PROP_CO_CSUM, .dpe_val = DAOS_PROP_CO_CSUM_CRC32}};
	struct run *r = calloc(1, sizeof(*r));
	uint64_t serial = 0;
	struct sc_value v;

	SC_CHECK(r != NULL);
	sc_open_tank(&r->sc, &conf, TIER_BYTES, TIER_BYTES);
	sc_connect(&r->sc, "tank", "c", &(daos_prop_t){.dpp_nr = 2, .dpp_entries = props});
	SC_CHECK(sc_wait_replicas(&r->sc, 5, 60 * SC_SEC));
	stores_pool(&r->sc, 0, r->pool);
	sc_value_init(&v, NULL, 0);
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		daos_obj_id_t oid = sc_place(&r->sc, DAOS_OT_MULTI_HASHED, class, &v.dkey, members,
					     rd_fac + 1 + oclass_is_ec(class), &serial);

		SC_RC(daos_obj_open(r->sc.clients[0].coh, oid, DAOS_OO_RW, &r->objs[i], NULL));
		SC_RC(transfer(r, i, "a", true));
	}
	sim_run_for(r->sc.sim, 30 * SC_SEC);
	return r;
}

static struct run *
begin(uint64_t seed, daos_oclass_id_t class, uint32_t rd_fac)
{
	return begin_with_delay(seed, class, rd_fac, 0);
}

static void
end(struct run *r)
{
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		SC_RC(transfer(r, i, "a", false));
		SC_RC(daos_obj_close(r->objs[i], NULL));
	}
	sc_disconnect(&r->sc);
	sc_close(&r->sc);
	free(r);
}

static uint64_t
roll(void *sim)
{
	return sim_rand_below(sim, UINT64_MAX);
}

/* All values of the node. The restart empties its cache. */
static void
corrupt(struct run *r, uint32_t node)
{
	struct mem_disk *disk = r->sc.nodes[node].disk;
	char name[STORES_NAME];

	sc_stop(&r->sc, node);
	sc_start(&r->sc, node);
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 60 * SC_SEC));
	sim_run_for(r->sc.sim, 10 * SC_SEC);
	stores_data_name(r->pool, 0, name);
	mem_disk_rest(disk);
	SC_CHECK(mem_disk_rot(disk, name, MEM_ROT_BIT, 1, roll, r->sc.sim) >= OBJ_NR);
}

static void
take_down(struct run *r, uint32_t node)
{
	sc_stop(&r->sc, node);
	sim_run_for(r->sc.sim, 8 * SC_SEC);
}

/* Returns the result of the rebuild. */
static int
exclude_good(struct run *r)
{
	struct sc_whole whole;

	take_down(r, GOOD);
	SC_RC(sc_targets(&r->sc, "tank", TARGETS_EXCLUDE, 1u << GOOD, false, 10 * SC_SEC));
	if (r->sc.nodes[OTHER].engine == NULL)
		sc_start(&r->sc, OTHER);
	sim_run_for(r->sc.sim, 15 * SC_SEC);
	SC_RC(sc_ask_whole(&r->sc, "tank", &whole));
	return whole.rebuild_rc;
}

/* Too few good copies are left without the rank that is down. */
static void
good_copy_of(uint64_t seed, daos_oclass_id_t class, uint32_t rd_fac, bool other_away)
{
	struct run *r = begin(seed, class, rd_fac);

	corrupt(r, CORRUPT);
	if (rd_fac == 2)
		corrupt(r, CORRUPT_TOO);
	if (other_away)
		take_down(r, OTHER);
	SC_CHECK(exclude_good(r) == -DER_RF);
	SC_CHECK(sc_finding_nr(&r->sc, "rebuild_failed", GOOD) == 1);
	sc_start(&r->sc, GOOD);
	SC_CHECK(sc_wait_rebuilt(&r->sc, "tank", 120 * SC_SEC));
	end(r);
}

static void
good_copy(uint64_t seed)
{
	good_copy_of(seed, OC_RP_2G1, 1, false);
	good_copy_of(seed, OC_EC_2P1G1, 1, false);
	good_copy_of(seed, OC_RP_3G1, 2, false);
}

static void
others_away(uint64_t seed)
{
	good_copy_of(seed, OC_RP_3G1, 2, true);
	good_copy_of(seed, OC_EC_2P2G1, 2, true);
}

/* The rebuild takes the value from the replica that is not corrupt. */
static void
other_source(uint64_t seed)
{
	struct run *r = begin(seed, OC_RP_3G1, 2);

	corrupt(r, CORRUPT_TOO);
	SC_RC(exclude_good(r));
	end(r);
}

/* One read meets the damage. Health warns until all of it is repaired. */
static void
unrepaired(uint64_t seed)
{
	struct run *r = begin(seed, OC_RP_2G1, 1);

	corrupt(r, CORRUPT);
	SC_CHECK(sc_wait_finding(&r->sc, NULL, SC_ANY_NODE, false, 60 * SC_SEC));
	/* For a while the client avoids an engine that has restarted. */
	for (uint32_t i = 0; stores_repairs(&r->sc).found_nr == 0; i++) {
		SC_CHECK(i < 60);
		sim_run_for(r->sc.sim, SC_SEC);
		SC_RC(transfer(r, 0, "a", false));
	}
	SC_CHECK(sc_wait_finding(&r->sc, "data_corrupt", CORRUPT, true, 2 * SC_SEC));
	SC_CHECK(sc_wait_finding(&r->sc, NULL, SC_ANY_NODE, false, 60 * SC_SEC));
	sc_crash(&r->sc, GOOD);
	end(r);
}

static bool
is_repair(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_OBJ_COPY, 0);
}

/* The search for damage ends, but the repair gets no answer. Health goes on warning. */
static void
slow_repair(uint64_t seed)
{
	struct run *r = begin(seed, OC_RP_2G1, 1);

	corrupt(r, CORRUPT);
	sim_net_lose_if(r->sc.sn, is_repair, NULL);
	for (uint32_t i = 0; stores_repairs(&r->sc).found_nr == 0; i++) {
		SC_CHECK(i < 60);
		sim_run_for(r->sc.sim, SC_SEC);
		SC_RC(transfer(r, 0, "a", false));
	}
	for (uint32_t i = 0; i < 60; i++) {
		sim_run_for(r->sc.sim, SC_SEC);
		SC_CHECK(sc_finding_nr(&r->sc, "data_corrupt", CORRUPT) == 1);
	}
	sim_net_lose_if(r->sc.sn, NULL, NULL);
	SC_CHECK(sc_wait_finding(&r->sc, "data_corrupt", CORRUPT, false, 120 * SC_SEC));
	end(r);
}

static bool
ends_resync(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_CATCH, CATCH_IDS);
}

static void
replace(struct run *r, uint32_t node)
{
	sc_crash(&r->sc, node);
	sc_wipe(&r->sc, node);
	sc_start(&r->sc, node);
	sim_run_for(r->sc.sim, 15 * SC_SEC);
}

static void
accept_loss(struct run *r)
{
	struct daos_prop_entry status = {.dpe_type = DAOS_PROP_CO_STATUS,
					 .dpe_val =
					     DAOS_PROP_CO_STATUS_VAL(DAOS_PROP_CO_HEALTHY, 0, 0)};

	SC_RC(daos_cont_set_prop(r->sc.clients[0].coh,
				 &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &status}, NULL));
}

/* The source of a resync is lost. What has arrived is read, and nothing passes for absent. */
static void
half_filled(uint64_t seed)
{
	struct run *r = begin(seed, OC_RP_2G1, 1);

	sim_net_lose_if(r->sc.sn, ends_resync, NULL);
	replace(r, GOOD);
	replace(r, CORRUPT);
	sim_net_lose_if(r->sc.sn, NULL, NULL);
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 60 * SC_SEC));
	SC_CHECK(transfer(r, 0, "a", false) == -DER_DATA_LOSS);
	accept_loss(r);
	SC_RC(sc_targets(&r->sc, "tank", TARGETS_DRAIN, 1u << GOOD, false, 10 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&r->sc, "tank", 60 * SC_SEC));
	SC_CHECK(transfer(r, 0, "b", false) == -DER_DATA_LOSS);
	end(r);
}

/* No fault domain is left for the shards of an excluded rank. */
static struct run *
narrow_begin(uint64_t seed, uint32_t excluded)
{
	const uint32_t members = 1u << CORRUPT | 1u << GOOD | 1u << CORRUPT_TOO;
	struct run *r = begin(seed, OC_EC_2P1G1, 1);

	SC_RC(sc_targets(&r->sc, "tank", TARGETS_DRAIN, ((1u << ENGINE_NR) - 1) & ~members, false,
			 10 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&r->sc, "tank", 60 * SC_SEC));
	take_down(r, excluded);
	SC_RC(sc_targets(&r->sc, "tank", TARGETS_EXCLUDE, 1u << excluded, false, 10 * SC_SEC));
	sim_run_for(r->sc.sim, 15 * SC_SEC);
	return r;
}

/* Another rank of a narrow pool loses its disk. The excluded rank stands in, the rebuild ends, and
 * the groups get their redundancy back. */
static void
narrow_recall_of(uint64_t seed, uint32_t excluded, uint32_t lost)
{
	struct run *r = narrow_begin(seed, excluded);
	struct sc_whole whole;

	sc_start(&r->sc, excluded);
	replace(r, lost);
	accept_loss(r);
	sim_run_for(r->sc.sim, 15 * SC_SEC);
	SC_RC(sc_ask_whole(&r->sc, "tank", &whole));
	SC_RC(whole.rebuild_rc);
	SC_CHECK(!whole.rebuilds);
	SC_RC(sc_targets(&r->sc, "tank", TARGETS_REINTEGRATE, 1u << excluded, false, 10 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&r->sc, "tank", 60 * SC_SEC));
	take_down(r, lost);
	end(r);
}

static void
narrow_recall(uint64_t seed)
{
	narrow_recall_of(seed, GOOD, CORRUPT);
	narrow_recall_of(seed, CORRUPT_TOO, GOOD);
	narrow_recall_of(seed, CORRUPT, CORRUPT_TOO);
}

static bool
is_to_client(const struct sim_net_msg *msg, void *arg)
{
	const struct run *r = arg;

	return msg->to_node == SC_CLIENT_NODE && sim_now_ns(r->sc.sim) < r->deaf_ns;
}

/* The excluded rank's older copy is no further member, so the loss of a write is recorded. A write
 * that begins after that loss may be repeated. */
static void
narrow_loss(uint64_t seed)
{
	struct run *r = narrow_begin(seed, GOOD);

	SC_RC(transfer(r, 0, "b", true));
	sc_start(&r->sc, GOOD);
	replace(r, CORRUPT);
	SC_CHECK(sc_finding_nr(&r->sc, "container_unclean", SC_ANY_NODE) == 1);
	accept_loss(r);
	sim_run_for(r->sc.sim, 15 * SC_SEC);
	SC_RC(transfer(r, 1, "c", true));
	r->deaf_ns = sim_now_ns(r->sc.sim) + 100 * SC_MS;
	sim_net_lose_if(r->sc.sn, is_to_client, r);
	SC_RC(transfer(r, 1, "d", true));
	SC_RC(transfer(r, 1, "d", false));
	end(r);
}

/* A rank of a narrow pool returns with older storage. The record of that loss says that groups may
 * be gone, because only then may the checker reset them. */
static void
narrow_reverted(uint64_t seed)
{
	Mgmt__StorageAcceptReq req = MGMT__STORAGE_ACCEPT_REQ__INIT;
	struct run *r = narrow_begin(seed, GOOD);
	struct mem_disk *copy;
	bool gone = false;

	SC_RC(mem_disk_copy(r->sc.nodes[CORRUPT].disk, &copy));
	sim_run_for(r->sc.sim, 15 * SC_SEC);
	SC_RC(transfer(r, 0, "b", true));
	sim_run_for(r->sc.sim, 15 * SC_SEC);
	sc_crash(&r->sc, CORRUPT);
	sc_restore(&r->sc, CORRUPT, copy);
	sc_start(&r->sc, CORRUPT);
	sim_run_for(r->sc.sim, 15 * SC_SEC);
	req.ranks = &r->sc.nodes[CORRUPT].rank;
	req.n_ranks = 1;
	SC_RC(sc_call(&r->sc, OPC_MS_STORAGE_ACCEPT, &req.base, NULL, NULL, NULL, 30 * SC_SEC));
	sim_run_for(r->sc.sim, 15 * SC_SEC);
	for (const struct sc_node *n = r->sc.nodes; n < r->sc.nodes + ENGINE_NR; n++) {
		const struct st_cont *cont;
		Mgmt__Losses *all;

		if (n->engine == NULL || n->engine->mgmt == NULL || !n->engine->mgmt->leading)
			continue;
		cont = state_pool_by_name(n->engine->mgmt->st, "tank")->conts.v[0];
		all = mgmt__losses__unpack(NULL, cont->losses.len, cont->losses.data);
		gone = all->n_losses == 1 && all->losses[0]->gone;
		mgmt__losses__free_unpacked(all, NULL);
	}
	SC_CHECK(gone && sc_finding_nr(&r->sc, "container_unclean", SC_ANY_NODE) == 1);
	accept_loss(r);
	end(r);
}

/* A rank keeps groups that had two vacant members when it left. Other ranks enter while it is down,
 * but those groups still need it, so the pool does not give up its storage without being asked. */
static void
narrow_widened_of(uint64_t seed, bool to_full_width, bool reverted)
{
	Mgmt__StorageAcceptReq req = MGMT__STORAGE_ACCEPT_REQ__INIT;
	struct run *r = begin_with_delay(seed, OC_EC_4P2G1, 2, 5);
	struct mem_disk *copy = NULL;

	SC_RC(sc_targets(&r->sc, "tank", TARGETS_DRAIN, 1u << OTHER, false, 10 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&r->sc, "tank", 60 * SC_SEC));
	sc_stop(&r->sc, GOOD);
	sc_stop(&r->sc, CORRUPT_TOO);
	sim_run_for(r->sc.sim, 20 * SC_SEC);
	SC_RC(transfer(r, 0, "b", true));
	sim_run_for(r->sc.sim, 15 * SC_SEC);
	if (reverted)
		SC_RC(mem_disk_copy(r->sc.nodes[CORRUPT].disk, &copy));
	SC_RC(transfer(r, 1, "c", true));
	sim_run_for(r->sc.sim, 30 * SC_SEC);
	sc_crash(&r->sc, CORRUPT);
	sc_start(&r->sc, GOOD);
	sc_start(&r->sc, CORRUPT_TOO);
	sim_run_for(r->sc.sim, 30 * SC_SEC);
	if (to_full_width) {
		SC_RC(sc_targets(&r->sc, "tank", TARGETS_REINTEGRATE, 1u << OTHER, false,
				 10 * SC_SEC));
		sim_run_for(r->sc.sim, 30 * SC_SEC);
	}
	SC_CHECK(sc_finding_nr(&r->sc, "container_unreadable", CORRUPT) == 1);
	if (reverted)
		sc_restore(&r->sc, CORRUPT, copy);
	sc_start(&r->sc, CORRUPT);
	sim_run_for(r->sc.sim, 15 * SC_SEC);
	if (reverted) {
		SC_CHECK(sc_finding_nr(&r->sc, "storage_outdated", CORRUPT) == 1);
		req.ranks = &r->sc.nodes[CORRUPT].rank;
		req.n_ranks = 1;
		SC_RC(sc_call(&r->sc, OPC_MS_STORAGE_ACCEPT, &req.base, NULL, NULL, NULL,
			      30 * SC_SEC));
	}
	SC_CHECK(sc_wait_rebuilt(&r->sc, "tank", 120 * SC_SEC));
	SC_CHECK(sc_finding_nr(&r->sc, "container_unclean", SC_ANY_NODE) == reverted);
	if (reverted)
		accept_loss(r);
	SC_RC(transfer(r, 0, "b", false));
	if (!reverted)
		SC_RC(transfer(r, 1, "c", false));
	end(r);
}

static void
narrow_widened(uint64_t seed)
{
	narrow_widened_of(seed, false, true);
	narrow_widened_of(seed, true, false);
	narrow_widened_of(seed, true, true);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"good-copy", good_copy},
	    {"others-away", others_away},
	    {"other-source", other_source},
	    {"unrepaired", unrepaired},
	    {"slow-repair", slow_repair},
	    {"half-filled", half_filled},
	    {"narrow-recall", narrow_recall},
	    {"narrow-loss", narrow_loss},
	    {"narrow-reverted", narrow_reverted},
	    {"narrow-widened", narrow_widened},
	    {NULL},
	};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}
