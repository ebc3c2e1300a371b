/*
 * The simulated cluster at work, the fixed scenario: three engines, two clients; make a pool and a
 * container, write, crash an engine, restart it, read back. Then arrays whose records change their
 * size. storm.h has what comes with faults.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "client/core/ms.h"
#include "proto/opcodes.h"
#include "workload.h"

enum {
	ENGINE_NR = 3,
	TARGET_NR = 2,
	CLIENT_NR = 2,
	SCM_BYTES = 24 << 20, /* per target */
	NVME_BYTES = 64 << 20,
};

static void
make_pool(struct sc *sc)
{
	SC_RC(sc_pool_create(sc, "tank", (uint64_t)SCM_BYTES * TARGET_NR,
			     (uint64_t)NVME_BYTES * TARGET_NR));
}

/* Replicated objects are read with any one engine away, from the copies that are left. (What a
 * leader decided and could not tell, members ask about within seconds.) */
static void
verify_copies(struct sc *sc, struct wl *wl)
{
	sim_run_for(sc->sim, 5 * SC_SEC);
	for (uint32_t node = 0; node < ENGINE_NR; node++) {
		sc_stop(sc, node);
		wl_verify(wl);
		sc_start(sc, node);
		SC_CHECK(sc_wait_joined(sc, 60 * SC_SEC));
	}
}

/* --- the fixed scenario --- */

static uint64_t
run_fixed(uint64_t seed, bool replicated)
{
	struct sc_conf conf = {
	    .seed = seed,
	    .engine_nr = ENGINE_NR,
	    .target_nr = TARGET_NR,
	    .client_nr = CLIENT_NR,
	};
	struct sc sc;
	struct wl wl;

	sc_open(&sc, &conf);
	SC_CHECK(sc_wait_replicas(&sc, 3, 60 * SC_SEC));
	make_pool(&sc);
	wl_open(&wl, &sc, "tank", NULL, replicated);
	while (wl.done_nr < 300)
		wl_turn(&wl, 8, 2 * SC_MS);
	for (uint32_t node = 0; node < ENGINE_NR; node++) {
		uint64_t enough = wl.done_nr + 50;

		/* operations are under way: those that need the lost engine wait for it */
		sc_crash(&sc, node);
		for (int i = 0; i < 100; i++)
			wl_turn(&wl, 8, 5 * SC_MS);
		sc_start(&sc, node);
		while (wl.done_nr < enough)
			wl_turn(&wl, 8, 5 * SC_MS);
	}
	SC_CHECK(wl_drain(&wl, 60 * SC_SEC));
	wl_verify(&wl);
	if (replicated)
		verify_copies(&sc, &wl);
	wl_close(&wl);
	return sc_close(&sc);
}

/* --- records that change their size --- */

static void
array_write(daos_handle_t oh, uint64_t rec_size)
{
	static uint8_t data[64];
	daos_key_t dkey;
	daos_recx_t recx = {.rx_nr = 4};
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = rec_size, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&dkey, "d", 1);
	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, data, 4 * rec_size);
	SC_RC(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL));
}

/* The members hear of a punch some time after the program does that writes on. */
static void
run_resize(void)
{
	struct sc_conf conf = {
	    .seed = 1, .engine_nr = ENGINE_NR, .target_nr = TARGET_NR, .client_nr = 1};
	static const daos_oclass_id_t classes[] = {OC_S1, OC_RP_3G1, OC_EC_2P1G1};
	static const uint64_t sizes[] = {1, 8, 4};
	daos_key_t dkey, akey;
	struct sc sc;

	sc_open(&sc, &conf);
	SC_CHECK(sc_wait_replicas(&sc, 3, 60 * SC_SEC));
	make_pool(&sc);
	sc_connect(&sc, "tank", "home", NULL);
	d_iov_set(&dkey, "d", 1);
	d_iov_set(&akey, "a", 1);
	for (uint32_t i = 0; i < 3; i++) {
		daos_obj_id_t oid = {.lo = i + 1};
		daos_handle_t oh;

		SC_RC(daos_obj_generate_oid(sc.clients[0].coh, &oid, DAOS_OT_MULTI_HASHED,
					    classes[i], 0, 0));
		SC_RC(daos_obj_open(sc.clients[0].coh, oid, DAOS_OO_RW, &oh, NULL));
		for (uint64_t n = 0; n < 12; n++) {
			array_write(oh, sizes[n % 3]);
			SC_RC(n % 2 == 0
				  ? daos_obj_punch_akeys(oh, DAOS_TX_NONE, 0, &dkey, 1, &akey, NULL)
				  : daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, &dkey, NULL));
		}
		SC_RC(daos_obj_close(oh, NULL));
	}
	sc_disconnect(&sc);
	sc_close(&sc);
}

/* --- a client whose leader of the service has become silent --- */

static void
cut_off(struct sc *sc, uint32_t node, bool cut)
{
	for (uint32_t i = 0; i < SC_CLIENT_NODE + CLIENT_NR; i++) {
		if (i == node || (i >= ENGINE_NR && i < SC_CLIENT_NODE))
			continue;
		SC_RC(sim_net_cut(sc->sn, node, i, cut));
		SC_RC(sim_net_cut(sc->sn, i, node, cut));
	}
}

static void
run_silent(void)
{
	struct sc_conf conf = {
	    .seed = 1, .engine_nr = ENGINE_NR, .target_nr = TARGET_NR, .client_nr = 1};
	daos_pool_info_t info = {0};
	struct sc sc;
	uint64_t begin;

	sc_open(&sc, &conf);
	SC_CHECK(sc_wait_replicas(&sc, 3, 60 * SC_SEC));
	make_pool(&sc);
	sc_connect(&sc, "tank", "home", NULL);
	cut_off(&sc, 0, true);
	sim_run_for(sc.sim, 10 * SC_SEC); /* another one leads by now */
	begin = sim_now_ns(sc.sim);
	SC_RC(daos_pool_query(sc.clients[0].poh, NULL, &info, NULL, NULL));
	/* the 3 s after which a silent peer counts as dead are not waited for */
	SC_CHECK(sim_now_ns(sc.sim) - begin < 2 * SC_SEC);
	cut_off(&sc, 0, false);
	sc_disconnect(&sc);
	sc_close(&sc);
}

static uint32_t
system_tag(struct sc *sc)
{
	Mgmt__AttachInfoReq req = MGMT__ATTACH_INFO_REQ__INIT;
	Mgmt__AttachInfoRep *rep;
	uint32_t tag;

	SC_RC(sc_call(sc, OPC_MS_ATTACH_INFO, &req.base, NULL, &mgmt__attach_info_rep__descriptor,
		      &rep, 60 * SC_SEC));
	tag = ms_system_tag(rep->system_uuid.data, rep->system_uuid.len);
	mgmt__attach_info_rep__free_unpacked(rep, NULL);
	return tag;
}

/* The first server forms another system while the others are off. They return and ignore it. */
static void
run_foreign(void)
{
	struct sc_conf conf = {
	    .seed = 1, .engine_nr = ENGINE_NR, .target_nr = TARGET_NR, .client_nr = 1};
	uint32_t own, foreign;
	struct sc_whole whole;
	struct sc sc;

	sc_open(&sc, &conf);
	SC_CHECK(sc_wait_replicas(&sc, 3, 60 * SC_SEC));
	make_pool(&sc);
	own = system_tag(&sc);
	for (uint32_t node = 0; node < ENGINE_NR; node++)
		sc_power_off(&sc, node, false);
	sc_wipe(&sc, 0);
	sc.nodes[0].replace = false;
	sc_start(&sc, 0);
	foreign = system_tag(&sc);
	SC_CHECK(foreign != own);

	for (uint32_t node = 1; node < ENGINE_NR; node++)
		sc_start(&sc, node);
	SC_CHECK(sc_wait_joined(&sc, 60 * SC_SEC));
	for (int i = 0; i < 3; i++) {
		ms_conn_set_system(sc.admin_ms, foreign);
		SC_CHECK(system_tag(&sc) == foreign);
		ms_conn_set_system(sc.admin_ms, own);
		SC_RC(sc_ask_whole(&sc, "tank", &whole));
		sim_run_for(sc.sim, 2 * SC_SEC);
	}

	sc_stop(&sc, 0);
	sc_wipe(&sc, 0);
	sc_start(&sc, 0);
	SC_CHECK(sc_wait_whole(&sc, "tank", 120 * SC_SEC));
	sc_close(&sc);
}

/* An argument is the seed of the fixed scenario. */
int
main(int argc, char **argv)
{
	uint64_t seed = argc > 1 ? strtoull(argv[1], NULL, 0) : 1;
	uint64_t a, b;

	setvbuf(stdout, NULL, _IOLBF, 0);
	log_set_level(LOG_LVL_NONE);
	if (getenv("D_LOG_MASK") != NULL)
		log_set_mask(getenv("D_LOG_MASK"));
	a = run_fixed(seed, false);
	b = run_fixed(seed, false);
	printf("sim: fixed scenario, seed %#" PRIx64 ": digest %#" PRIx64 ", replayed: %#" PRIx64
	       "\n",
	       seed, a, b);
	SC_CHECK(a == b);
	printf("sim: fixed scenario, replicated, seed %#" PRIx64 ": digest %#" PRIx64 "\n", seed,
	       run_fixed(seed, true));
	run_resize();
	run_silent();
	run_foreign();
	return 0;
}
