/*
 * Corrupt metadata that cannot be repaired at once, for lack of space or of a current copy.
 *
 *	test_sim_unrepaired [SCENE...]	SIM_SEED, SIM_FIRST and SIM_RUNS choose the seeds
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_prop.h>

#include "drives.h"
#include "findings.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"
#include "stores.h"

enum { TIER_BYTES = 16 << 20, CELL_BYTES = 64 << 10, PAGE_KEY_NR = 200 };

/* Nodes. Each object has a replica or its parity on CORRUPT. */
enum { CORRUPT = 1, GOOD = 2, ENGINE_NR = 5 };

struct run {
	struct sc sc;
	char pool[37];
	daos_handle_t coh;
	uint64_t serial;
};

static struct run *
begin(uint64_t seed)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = ENGINE_NR, .target_nr = 1, .client_nr = 1};
	struct daos_prop_entry props[] = {
	    {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = 1},
	    {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = CELL_BYTES},
	    {.dpe_type = DAOS_PROP_CO_CSUM, .dpe_val = DAOS_PROP_CO_CSUM_CRC32}};
	struct run *r = calloc(1, sizeof(*r));

	SC_CHECK(r != NULL);
	sc_open_tank(&r->sc, &conf, TIER_BYTES, TIER_BYTES);
	sc_pool_set(&r->sc, "tank", DAOS_PROP_PO_SCRUB_MODE, DAOS_SCRUB_MODE_OFF);
	sc_connect(&r->sc, "tank", "c", &(daos_prop_t){.dpp_nr = 3, .dpp_entries = props});
	SC_CHECK(sc_wait_replicas(&r->sc, 5, 60 * SC_SEC));
	stores_pool(&r->sc, 0, r->pool);
	r->coh = r->sc.clients[0].coh;
	return r;
}

static void
end(struct run *r)
{
	sc_disconnect(&r->sc);
	sc_close(&r->sc);
	free(r);
}

static daos_obj_id_t
place(struct run *r, daos_oclass_id_t class)
{
	static const uint32_t nodes[] = {CORRUPT, GOOD};
	struct sc_value v;

	sc_value_init(&v, NULL, 0);
	return sc_place(&r->sc, DAOS_OT_MULTI_HASHED, class, &v.dkey, nodes, 2, &r->serial);
}

/* Write or compare the first bytes of a cell of an array. */
static int
transfer(struct run *r, daos_obj_id_t oid, uint32_t akey, uint64_t cell, size_t bytes, bool write)
{
	static uint8_t buf[CELL_BYTES], want[CELL_BYTES];
	daos_recx_t recx = {.rx_idx = cell * CELL_BYTES, .rx_nr = bytes};
	struct sc_value v;
	daos_handle_t oh;
	int rc;

	memset(want, (int)cell + 1, bytes);
	memset(buf, 0, bytes);
	sc_value_init(&v, write ? want : buf, bytes);
	v.iod = (daos_iod_t){
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_set(&v.iod.iod_name, &akey, sizeof(akey));
	SC_RC(daos_obj_open(r->coh, oid, DAOS_OO_RW, &oh, NULL));
	rc = write ? daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL)
		   : daos_obj_fetch(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
	SC_RC(daos_obj_close(oh, NULL));
	return rc == 0 && !write && memcmp(buf, want, bytes) != 0 ? -DER_MISMATCH : rc;
}

static void
cells_transfer(struct run *r, daos_obj_id_t oid, uint32_t nr, bool write)
{
	for (uint32_t i = 0; i < nr; i++)
		SC_RC(transfer(r, oid, 0, i, CELL_BYTES, write));
}

static void
page_fill(struct run *r)
{
	for (uint32_t i = 0; i < PAGE_KEY_NR; i++)
		SC_RC(transfer(r, place(r, OC_RP_2G1), 0, 0, 1, true));
}

/* Write an object whose keys share their pages only with objects that nobody uses. */
static daos_obj_id_t
victim_create(struct run *r, daos_oclass_id_t class, uint32_t cell_nr)
{
	const daos_obj_id_t oid = place(r, class);

	page_fill(r);
	cells_transfer(r, oid, cell_nr, true);
	page_fill(r);
	sim_run_for(r->sc.sim, 30 * SC_SEC);
	return oid;
}

static void
index_corrupt(struct run *r, uint32_t node, daos_obj_id_t oid)
{
	sc_stop(&r->sc, node);
	SC_CHECK(stores_rot_index(&r->sc, node, 0, r->pool, &oid, 1));
	sc_start(&r->sc, node);
	SC_CHECK(sc_wait_joined(&r->sc, 60 * SC_SEC));
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 60 * SC_SEC));
}

static const struct target *
corrupt_target(const struct run *r)
{
	return &r->sc.nodes[CORRUPT].engine->targets[0];
}

/* Return the number of objects in a snapshot, or an error. */
static int
objects_count(struct run *r, daos_epoch_t epoch)
{
	daos_anchor_t anchor = {0};
	daos_handle_t oh;
	int rc = 0, sum = 0;

	SC_RC(daos_oit_open(r->coh, epoch, &oh, NULL));
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		daos_obj_id_t oids[16];
		uint32_t nr = 16;

		rc = daos_oit_list(oh, oids, &nr, &anchor, NULL);
		sum += (int)nr;
	}
	SC_RC(daos_oit_close(oh, NULL));
	return rc != 0 ? rc : sum;
}

/* The other replica lists a corrupt object. If that is corrupt too, the listing fails. */
static void
listing(uint64_t seed)
{
	struct run *r = begin(seed);
	const daos_obj_id_t oid = victim_create(r, OC_RP_2G1, 1);
	daos_epoch_t epoch;

	SC_RC(daos_cont_create_snap(r->coh, &epoch, NULL, NULL));
	index_corrupt(r, CORRUPT, oid);
	SC_CHECK(objects_count(r, epoch) == 1 + 2 * PAGE_KEY_NR);
	index_corrupt(r, GOOD, oid);
	SC_CHECK(objects_count(r, epoch) == -DER_CSUM);
	end(r);
}

/* EC aggregation reaches the objects behind a corrupt one. */
static void
aggregation(uint64_t seed)
{
	struct run *r = begin(seed);
	const daos_obj_id_t oid = victim_create(r, OC_EC_2P1G1, 1), next = place(r, OC_EC_2P1G1);

	cells_transfer(r, next, 2, true);
	sim_run_for(r->sc.sim, 2 * SC_SEC); /* the writes are committed, and not yet aggregated */
	index_corrupt(r, CORRUPT, oid);
	sim_run_for(r->sc.sim, 20 * SC_SEC);
	SC_CHECK(corrupt_target(r)->dtx.stats.anew_nr == 0);
	SC_CHECK(corrupt_target(r)->ec.stats.folded_nr > 0);
	cells_transfer(r, next, 2, false);
	end(r);
}

/* Health names a repair that has no room, and the repair goes on by itself when there is some. */
static void
no_room(uint64_t seed)
{
	enum { CELL_NR = TIER_BYTES / CELL_BYTES * 6 / 10 };
	struct run *r = begin(seed);
	const daos_obj_id_t oid = victim_create(r, OC_RP_2G1, CELL_NR);

	index_corrupt(r, CORRUPT, oid);
	SC_CHECK(transfer(r, oid, 0, 0, CELL_BYTES, true) == -DER_CSUM);
	sim_run_for(r->sc.sim, 70 * SC_SEC);
	SC_CHECK(sc_finding_nr(&r->sc, "repair_waits", CORRUPT) == 1);
	SC_RC(sc_resize(&r->sc, "tank", TIER_BYTES, 2ull * TIER_BYTES, 30 * SC_SEC));
	SC_CHECK(sc_wait_finding(&r->sc, "repair_waits", CORRUPT, false, 70 * SC_SEC));
	sc_crash(&r->sc, GOOD);
	cells_transfer(r, oid, CELL_NR, false);
	end(r);
}

/* A resync needs the corrupt metadata of the only current copy. Health says so, and its remedy
 * brings the older copy back into service. */
static void
last_copy(uint64_t seed)
{
	struct daos_prop_entry status = {.dpe_type = DAOS_PROP_CO_STATUS,
					 .dpe_val =
					     DAOS_PROP_CO_STATUS_VAL(DAOS_PROP_CO_HEALTHY, 0, 0)};
	struct run *r = begin(seed);
	const daos_obj_id_t oid = place(r, OC_RP_2G1);
	char heap[STORES_NAME];

	snprintf(heap, sizeof(heap), "%s.0.heap", r->pool);
	cells_transfer(r, oid, 1, true);
	sim_run_for(r->sc.sim, 5 * SC_SEC);
	sc_stop(&r->sc, GOOD);
	SC_RC(transfer(r, oid, 1, 0, 1, true));
	sc_stop(&r->sc, CORRUPT);
	for (uint32_t i = 0; !stores_rot_common(&r->sc, CORRUPT, 0, r->pool); i++)
		SC_CHECK(i < 100);
	sc_start(&r->sc, CORRUPT);
	sc_start(&r->sc, GOOD);
	sim_run_for(r->sc.sim, 40 * SC_SEC);
	/* The page may also be one without which the shard does not open. */
	if (drive_shard(&r->sc, (struct drive){CORRUPT, 0}, r->pool)->state == POOL_SHARD_OPEN) {
		SC_CHECK(sc_finding_nr(&r->sc, "metadata_corrupt", CORRUPT) == 1);
		SC_CHECK(sc_finding_nr(&r->sc, "pool_degraded", SC_ANY_NODE) == 0);
		sc_stop(&r->sc, CORRUPT);
		SC_RC(mem_disk_replace(r->sc.nodes[CORRUPT].disk, heap));
		sc_start(&r->sc, CORRUPT);
		sim_run_for(r->sc.sim, 10 * SC_SEC);
	}
	SC_CHECK(sc_finding_nr(&r->sc, "target_failed", CORRUPT) == 1);
	SC_RC(sc_targets(&r->sc, "tank", TARGETS_REPLACE, 1u << CORRUPT, true, 10 * SC_SEC));
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 120 * SC_SEC));
	SC_RC(
	    daos_cont_set_prop(r->coh, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &status}, NULL));
	SC_CHECK(sc_finding_nr(&r->sc, "metadata_corrupt", CORRUPT) == 0);
	cells_transfer(r, oid, 1, false);
	cells_transfer(r, oid, 2, true);
	end(r);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"listing", listing},
	    {"aggregation", aggregation},
	    {"no-room", no_room},
	    {"last-copy", last_copy},
	    {NULL},
	};

	sc_run_scenes(argc, argv, 3, scenes);
	return 0;
}
