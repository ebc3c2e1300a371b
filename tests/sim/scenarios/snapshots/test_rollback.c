/* A rollback has the container to itself, and nobody sees what an interrupted one has left. */
#include <string.h>

#include "client/object/whole/rollback.h"
#include "cluster.h"
#include "findings.h"
#include "proto/feature.h"

enum { ENGINE_NR = 3, OBJ_NR = 40, OLD = 1, NEW = 2 };
enum { OWNER, OTHER };

static struct site {
	struct sc sc;
	daos_obj_id_t oids[OBJ_NR];
	daos_epoch_t epoch;
} s;

static int
open_as(uint32_t client, unsigned flags, daos_handle_t *ret_coh)
{
	sc_use(&s.sc, client);
	return daos_cont_open(s.sc.clients[client].poh, "home", flags, ret_coh, NULL, NULL);
}

static daos_handle_t
use(uint32_t client)
{
	sc_use(&s.sc, client);
	return s.sc.clients[client].coh;
}

/* Store the value in an object, or with 0 read it. Returns the value, or an error. */
static int64_t
value_io(daos_handle_t coh, daos_handle_t th, uint32_t i, uint64_t value)
{
	struct sc_value v;
	daos_handle_t oh;
	int rc;

	sc_value_init(&v, &value, sizeof(value));
	SC_RC(daos_obj_open(coh, s.oids[i], value != 0 ? DAOS_OO_RW : DAOS_OO_RO, &oh, NULL));
	rc = value != 0 ? daos_obj_update(oh, th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL)
			: daos_obj_fetch(oh, th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
	SC_RC(daos_obj_close(oh, NULL));
	return rc != 0 ? rc : (int64_t)value;
}

static uint32_t
old_count(daos_handle_t coh, daos_handle_t th)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < OBJ_NR; i++) {
		const int64_t value = value_io(coh, th, i, 0);

		SC_CHECK(value == OLD || value == NEW);
		nr += value == OLD;
	}
	return nr;
}

static void
snapshot_check(daos_handle_t coh)
{
	daos_handle_t th;

	SC_RC(daos_tx_open_snap(coh, s.epoch, &th, NULL));
	SC_CHECK(old_count(coh, th) == OBJ_NR);
	SC_RC(daos_tx_close(th, NULL));
}

static void
site_open(uint64_t seed, uint64_t held_back)
{
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = ENGINE_NR,
				     .target_nr = 1,
				     .client_nr = 2,
				     .features_held_back = held_back};

	memset(&s, 0, sizeof(s));
	sc_open_tank(&s.sc, &conf, 16 << 20, 16 << 20);
	sc_connect(&s.sc, "tank", "home", NULL);
	SC_CHECK(sc_wait_replicas(&s.sc, ENGINE_NR, 60 * SC_SEC));
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		s.oids[i].lo = 1 + i;
		SC_RC(daos_obj_generate_oid(use(OWNER), &s.oids[i], DAOS_OT_MULTI_HASHED, OC_RP_2G1,
					    0, 0));
		SC_CHECK(value_io(use(OWNER), DAOS_TX_NONE, i, OLD) == OLD);
	}
	SC_RC(daos_cont_create_snap(use(OWNER), &s.epoch, NULL, NULL));
	for (uint32_t i = 0; i < OBJ_NR; i++)
		SC_CHECK(value_io(use(OTHER), DAOS_TX_NONE, i, NEW) == NEW);
}

static void
site_close(void)
{
	sc_disconnect(&s.sc);
	sc_close(&s.sc);
}

static void
scene_alone(uint64_t seed)
{
	for (int level = 10; level <= 11; level++) {
		daos_handle_t reader;

		site_open(seed, level == 10 ? FEAT_LEVEL_11 : 0);
		SC_RC(open_as(OTHER, DAOS_COO_RO | COO_SNAPSHOTS, &reader));
		SC_CHECK(daos_cont_rollback(use(OWNER), s.epoch, NULL) == -DER_BUSY);
		SC_CHECK(old_count(use(OTHER), DAOS_TX_NONE) == 0);
		SC_RC(dc_cont_rollback(use(OWNER), s.epoch, ROLLBACK_FORCE, NULL, NULL));
		SC_CHECK(value_io(use(OTHER), DAOS_TX_NONE, 0, NEW) == -DER_NO_HDL);
		snapshot_check(reader);
		SC_RC(daos_cont_rollback(use(OWNER), s.epoch, NULL));
		SC_RC(daos_cont_close(use(OTHER), NULL));
		snapshot_check(reader);
		SC_RC(daos_cont_close(reader, NULL));
		SC_RC(open_as(OTHER, DAOS_COO_RW, &s.sc.clients[OTHER].coh));
		SC_CHECK(old_count(use(OTHER), DAOS_TX_NONE) == OBJ_NR);
		site_close();
	}
}

static daos_handle_t
handle_copy(daos_handle_t coh)
{
	char bytes[4096];
	d_iov_t glob = {bytes, sizeof(bytes)};
	daos_handle_t copy;

	SC_RC(daos_cont_local2global(coh, &glob));
	SC_RC(daos_cont_global2local(s.sc.clients[OTHER].poh, glob, &copy));
	return copy;
}

/* Replace the second client's handle by a read-only one. */
static daos_handle_t
reader_open(void)
{
	SC_RC(daos_cont_close(use(OTHER), NULL));
	SC_RC(open_as(OTHER, DAOS_COO_RO, &s.sc.clients[OTHER].coh));
	return use(OTHER);
}

static void
busy_check(void)
{
	SC_CHECK(daos_cont_rollback(use(OWNER), s.epoch, NULL) == -DER_BUSY);
}

/* A plain read-only handle blocks a rollback, unless it has read snapshots and nothing else. */
static void
scene_readers(uint64_t seed)
{
	daos_handle_t copy, th;

	site_open(seed, 0);
	reader_open();
	busy_check();
	SC_CHECK(old_count(use(OTHER), DAOS_TX_NONE) == 0);
	snapshot_check(use(OTHER));
	busy_check();

	copy = handle_copy(reader_open());
	snapshot_check(use(OTHER));
	busy_check();
	sc_use(&s.sc, OTHER);
	SC_RC(daos_cont_close(copy, NULL));

	snapshot_check(reader_open());
	copy = handle_copy(use(OTHER));
	SC_RC(dc_cont_rollback(use(OWNER), s.epoch, ROLLBACK_STAYS, NULL, NULL));
	snapshot_check(use(OTHER));
	SC_CHECK(value_io(use(OTHER), DAOS_TX_NONE, 0, 0) == -DER_ROLLING_BACK);
	SC_RC(daos_tx_open(copy, &th, DAOS_TF_RDONLY, NULL));
	SC_CHECK(value_io(copy, th, 0, 0) == -DER_ROLLING_BACK);
	SC_RC(daos_tx_close(th, NULL));
	SC_RC(dc_cont_rollback(use(OWNER), s.epoch, ROLLBACK_FORCE, NULL, NULL));
	snapshot_check(use(OTHER));
	SC_CHECK(old_count(copy, DAOS_TX_NONE) == OBJ_NR);
	SC_RC(daos_cont_close(copy, NULL));
	snapshot_check(use(OTHER));
	busy_check();
	site_close();
}

/* Leave a mixed state, and no open handle but the owner's, which cannot use the present. */
static void
interrupt(void)
{
	daos_handle_t *coh = &s.sc.clients[OWNER].coh, refused;
	daos_epoch_t epoch;

	SC_RC(dc_cont_rollback(use(OWNER), s.epoch, ROLLBACK_FORCE | ROLLBACK_STAYS, NULL, NULL));
	SC_CHECK(value_io(*coh, DAOS_TX_NONE, 0, NEW) == NEW);
	SC_RC(open_as(OTHER, DAOS_COO_RW | DAOS_COO_FORCE, &refused));
	SC_CHECK(daos_cont_rollback(refused, s.epoch, NULL) == -DER_BUSY);
	SC_CHECK(dc_cont_rollback_end(refused, ROLLBACK_ACCEPTS) == -DER_BUSY);
	SC_CHECK(value_io(refused, DAOS_TX_NONE, 0, 0) == -DER_ROLLING_BACK);
	SC_RC(daos_cont_close(refused, NULL));
	SC_RC(daos_cont_close(use(OWNER), NULL));
	for (uint32_t node = 0; node < ENGINE_NR; node++)
		sc_crash(&s.sc, node);
	for (uint32_t node = 0; node < ENGINE_NR; node++)
		sc_start(&s.sc, node);
	SC_CHECK(sc_wait_whole(&s.sc, "tank", 120 * SC_SEC));

	SC_CHECK(sc_finding_nr(&s.sc, "rollback_unfinished", SC_ANY_NODE) == 1);
	SC_CHECK(open_as(OTHER, DAOS_COO_RO, &refused) == -DER_ROLLING_BACK);
	SC_CHECK(open_as(OWNER, DAOS_COO_EX, &refused) == -DER_ROLLING_BACK);
	SC_RC(open_as(OWNER, DAOS_COO_RW | DAOS_COO_FORCE, coh));
	SC_CHECK(value_io(*coh, DAOS_TX_NONE, 1, NEW) == -DER_ROLLING_BACK);
	SC_CHECK(daos_cont_create_snap(*coh, &epoch, NULL, NULL) == -DER_ROLLING_BACK);
	SC_CHECK(daos_cont_destroy_snap(*coh, (daos_epoch_range_t){s.epoch, s.epoch}, NULL) ==
		 -DER_ROLLING_BACK);
	snapshot_check(*coh);
}

static void
end_check(uint32_t old_nr)
{
	SC_CHECK(sc_finding_nr(&s.sc, "rollback_unfinished", SC_ANY_NODE) == 0);
	SC_CHECK(old_count(use(OWNER), DAOS_TX_NONE) == old_nr);
	SC_RC(daos_cont_close(use(OTHER), NULL));
	SC_RC(open_as(OTHER, DAOS_COO_RW, &s.sc.clients[OTHER].coh));
	SC_CHECK(old_count(use(OTHER), DAOS_TX_NONE) == old_nr);
	site_close();
}

static void
scene_finished(uint64_t seed)
{
	site_open(seed, 0);
	interrupt();
	SC_RC(daos_cont_rollback(use(OWNER), s.epoch, NULL));
	end_check(OBJ_NR);
}

static void
scene_accepted(uint64_t seed)
{
	site_open(seed, 0);
	interrupt();
	SC_RC(dc_cont_rollback_end(use(OWNER), ROLLBACK_ACCEPTS));
	end_check(OBJ_NR - 1);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"alone", scene_alone},
	    {"readers", scene_readers},
	    {"finished", scene_finished},
	    {"accepted", scene_accepted},
	    {0},
	};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}
