/* Systems of three racks: where the service keeps its replicas, and the loss of each rack in turn.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_fs.h>
#include <fcntl.h>

#include "base/code_probe.h"
#include "findings.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"

enum { RACK_NR = 3, WRITER_NR = 4, FILE_NR = 24, FILE_BYTES = 40000, PAUSE_MS = 300 };

#define LIMIT_NS (300 * SC_SEC)

/* --- the service --- */

static uint64_t
replica_nodes(struct sc *sc)
{
	Mgmt__PoolQueryRep *rep = sc_pool_query(sc, "tank");
	uint64_t nodes = 0;

	for (size_t i = 0; i < rep->info->n_svc_ranks; i++)
		for (uint32_t n = 0; n < sc->conf.engine_nr; n++)
			nodes |= (uint64_t)(sc->nodes[n].rank == rep->info->svc_ranks[i]) << n;
	mgmt__pool_query_rep__free_unpacked(rep, NULL);
	return nodes;
}

static void
restart(struct sc *sc, uint32_t node)
{
	sc_stop(sc, node);
	sc_start(sc, node);
	SC_CHECK(sc_wait_joined(sc, LIMIT_NS));
}

/* The replicas move to the listed servers, unless those share a rack. They then stay there. */
static void
scene_replicas(uint64_t seed)
{
	enum {
		RACK_0 = 1 << 0 | 1 << 3 | 1 << 6 | 1 << 9,
		LISTED = 1 << 3 | 1 << 6 | 1 << 7 | 1 << 9
	};
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = 10, .target_nr = 1, .client_nr = 1, .rack_nr = RACK_NR};
	uint64_t nodes;
	struct sc sc;

	sc_open_tank(&sc, &conf, 16 << 20, 0);
	for (uint32_t node = 0; node < conf.engine_nr; node++) {
		sc.nodes[node].listed = (LISTED >> node & 1) != 0;
		if (sc.nodes[node].listed)
			restart(&sc, node);
	}
	sim_run_for(sc.sim, 90 * SC_SEC);
	nodes = replica_nodes(&sc);
	SC_CHECK(__builtin_popcountll(nodes) == 5 && __builtin_popcountll(nodes & LISTED) == 3);
	for (uint32_t rack = 0; rack < RACK_NR; rack++)
		SC_CHECK(__builtin_popcountll(nodes & RACK_0 << rack) <= 2);
	sim_run_for(sc.sim, 90 * SC_SEC);
	SC_CHECK(replica_nodes(&sc) == nodes && sc_finding_nr(&sc, NULL, SC_ANY_NODE) == 0);

	strcpy(sc.nodes[1].domain, "/rack2/node1");
	restart(&sc, 1);
	SC_CHECK(sc_wait_finding(&sc, "fault_path_changed", 1, true, LIMIT_NS));
	sc_close(&sc);
}

static bool
is_heartbeat_of(const struct sim_net_msg *msg, void *arg)
{
	return msg->from_node == *(const uint32_t *)arg && sc_msg_has(msg, OPC_MS_HEARTBEAT, 0);
}

/* A new leader hears a rank join before a heartbeat tells it that the rank's server is listed. */
static void
scene_restarted(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed, .engine_nr = 4, .target_nr = 1, .client_nr = 1};
	uint64_t nodes;
	struct sc sc;

	sc_open_tank(&sc, &conf, 16 << 20, 0);
	for (uint32_t node = 0; node < conf.engine_nr; node++) {
		sc.nodes[node].listed = true;
		restart(&sc, node);
	}
	sim_run_for(sc.sim, 90 * SC_SEC);
	nodes = replica_nodes(&sc);
	for (uint32_t node = 0; node < conf.engine_nr; node++) {
		sc_stop(&sc, node);
		sim_run_for(sc.sim, 10 * SC_SEC);
		sim_net_lose_if(sc.sn, is_heartbeat_of, &node);
		sc_start(&sc, node);
		sim_run_for(sc.sim, 2 * SC_SEC);
		sim_net_lose_if(sc.sn, NULL, NULL);
		sim_run_for(sc.sim, 20 * SC_SEC);
		SC_CHECK(replica_nodes(&sc) == nodes);
	}
	sc_close(&sc);
}

static bool
is_log_for(const struct sim_net_msg *msg, void *arg)
{
	return msg->to_node == *(const uint32_t *)arg && sc_msg_has(msg, OPC_RAFT_MSG, 0);
}

static bool
has_replica(void *node)
{
	return ((const struct sc_node *)node)->engine->mgmt != NULL;
}

/* A lost replica returns while its successor is being added. One of the four voters then goes. */
static void
scene_returned(uint64_t seed)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = 4, .target_nr = 1, .client_nr = 1, .rebuild_delay_s = 5};
	uint32_t lost, successor;
	struct sc sc;

	sc_open_tank(&sc, &conf, 16 << 20, 0);
	sc_let_go(&sc, "tank", true);
	SC_CHECK(sc_wait_replicas(&sc, 3, LIMIT_NS));
	successor = __builtin_ctzll(~replica_nodes(&sc));
	lost = 63 - __builtin_clzll(replica_nodes(&sc));
	sc_stop(&sc, successor);
	sc_stop(&sc, lost);
	sim_run_for(sc.sim, 20 * SC_SEC);
	sim_net_lose_if(sc.sn, is_log_for, &successor);
	sc_start(&sc, successor);
	SC_RC(sim_run_until(sc.sim, has_replica, &sc.nodes[successor],
			    sim_now_ns(sc.sim) + LIMIT_NS));
	sc_start(&sc, lost);
	sim_run_for(sc.sim, SC_SEC);
	sim_net_lose_if(sc.sn, NULL, NULL);
	sim_run_for(sc.sim, 30 * SC_SEC);
	SC_CHECK(__builtin_popcountll(replica_nodes(&sc)) == 3);
	sc_close(&sc);
}

/* --- a rack fails --- */

enum { DELAY_S = 60 }; /* after which the service replaces a replica that is gone */

struct writer {
	struct site *s;
	uint32_t idx;
	dfs_t *dfs;
};

struct site {
	struct sc sc;
	struct writer writers[WRITER_NR];
	uint8_t fills[WRITER_NR][FILE_NR]; /* of each file; 0: it does not exist */
	uint32_t call_nr;
	bool stop;
	daos_handle_t cohs[2];
	dfs_t *mounts[2];
};

/* Check a file, and then write it again or remove it. */
static void
file_visit(struct writer *w, uint32_t nr, bool changes)
{
	const uint32_t bytes = nr % 3 == 0 ? 100 : FILE_BYTES;
	uint8_t *fill = &w->s->fills[w->idx][nr], buf[FILE_BYTES];
	d_iov_t iov = {.iov_buf = buf, .iov_buf_len = bytes, .iov_len = bytes};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got = 0;
	dfs_obj_t *file;
	char name[24];

	if (*fill == 0 && !changes)
		return;
	snprintf(name, sizeof(name), "f%u.%u", w->idx, nr);
	SC_RC(dfs_open(w->dfs, NULL, name, S_IFREG | 0644,
		       O_RDWR | (*fill == 0 ? O_CREAT | O_EXCL : 0), 0, 0, NULL, &file));
	SC_RC(dfs_read(w->dfs, file, &sgl, 0, &got, NULL));
	SC_CHECK(got == (*fill != 0 ? bytes : 0));
	for (uint32_t i = 0; i < got; i++)
		SC_CHECK(buf[i] == (uint8_t)(*fill + i / 251));
	if (changes) {
		*fill = 1 + sim_rand_below(w->s->sc.sim, 255);
		for (uint32_t i = 0; i < bytes; i++)
			buf[i] = *fill + i / 251;
		d_iov_set(&iov, buf, bytes);
		SC_RC(dfs_write(w->dfs, file, &sgl, 0, NULL));
	}
	SC_RC(dfs_release(file));
	if (changes && *fill % 8 == 0) {
		SC_RC(dfs_remove(w->dfs, NULL, name, false, NULL));
		*fill = 0;
	}
	w->s->call_nr++;
}

static void co_fn
writer_run(void *arg)
{
	struct writer *w = arg;

	while (!w->s->stop) {
		file_visit(w, sim_rand_below(w->s->sc.sim, FILE_NR), true);
		co_sleep_ns(PAUSE_MS * SC_MS);
	}
	for (uint32_t nr = 0; nr < FILE_NR; nr++)
		file_visit(w, nr, false);
}

/* It has the default classes, and small cells so that the files have full stripes. */
static dfs_t *
cont_mount(struct sc *sc, const char *label, uint64_t rd_fac, daos_handle_t *ret_coh)
{
	struct daos_prop_entry entries[] = {{.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = rd_fac},
					    {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = 4096}};
	dfs_attr_t attr = {.da_props = &(daos_prop_t){.dpp_nr = 2, .dpp_entries = entries},
			   .da_chunk_size = 16384};
	dfs_t *dfs;

	SC_RC(dfs_cont_create_with_label(sc->clients[0].poh, label, &attr, NULL, ret_coh, &dfs));
	return dfs;
}

static bool
has_worked(void *arg)
{
	return ((struct site *)arg)->call_nr >= 2 * WRITER_NR * FILE_NR;
}

static void
work(struct site *s)
{
	s->call_nr = 0;
	sc_await(&s->sc, has_worked, s);
}

static void
rack_lose(struct site *s, uint32_t rack, uint32_t gone)
{
	struct sc *sc = &s->sc;
	daos_epoch_t epoch;
	daos_handle_t coh;
	char label[16];

	for (uint32_t n = rack; n < sc->conf.engine_nr; n += RACK_NR)
		if (n != gone)
			sc_power_off(sc, n, rack == 1);
	work(s);
	SC_CHECK(sc_finding_nr(sc, "rack_down", SC_ANY_NODE) > 0);
	SC_CHECK(sc_finding_nr(sc, "container_unreadable", SC_ANY_NODE) == 0);
	snprintf(label, sizeof(label), "without%u", rack);
	sc_use(sc, 0);
	SC_RC(dfs_umount(cont_mount(sc, label, 2, &coh)));
	SC_RC(daos_cont_create_snap(coh, &epoch, NULL, NULL));
	SC_RC(daos_cont_close(coh, NULL));
	for (uint32_t n = rack; n < sc->conf.engine_nr; n += RACK_NR)
		if (n != gone)
			sc_start(sc, n);
	SC_CHECK(sc_wait_joined(sc, LIMIT_NS) && sc_wait_rebuilt(sc, "tank", LIMIT_NS));
}

static struct site *
site_open(uint64_t seed, uint32_t server_nr, uint32_t delay_s)
{
	struct sc_conf conf = sc_conf_large(RACK_NR * server_nr, 1, 1);
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	conf.seed = seed;
	conf.rack_nr = RACK_NR;
	conf.rebuild_delay_s = delay_s;
	sc_open_tank(&s->sc, &conf, SC_LARGE_TIER_BYTES / 2, SC_LARGE_TIER_BYTES / 2);
	sc_connect(&s->sc, "tank", "first",
		   &(daos_prop_t){.dpp_nr = 1,
				  .dpp_entries = &(struct daos_prop_entry){
				      .dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = 2}});
	for (uint32_t i = 0; i < 2; i++)
		s->mounts[i] = cont_mount(&s->sc, i == 0 ? "one" : "two", i + 1, &s->cohs[i]);
	for (uint32_t i = 0; i < WRITER_NR; i++) {
		s->writers[i] = (struct writer){s, i, s->mounts[i % 2]};
		sc_spawn(&s->sc, 0, writer_run, &s->writers[i]);
	}
	work(s);
	return s;
}

static void
site_close(struct site *s)
{
	s->stop = true;
	SC_CHECK(sc_join(&s->sc, LIMIT_NS));
	sc_use(&s->sc, 0);
	for (uint32_t i = 0; i < 2; i++) {
		SC_RC(dfs_umount(s->mounts[i]));
		SC_RC(daos_cont_close(s->cohs[i], NULL));
	}
	sc_disconnect(&s->sc);
	sc_close(&s->sc);
	free(s);
}

/* No call fails. gone: a server that is rebuilt elsewhere first, or SC_ANY_NODE. */
static void
racks_fail(uint64_t seed, uint32_t server_nr, uint32_t gone)
{
	struct site *s = site_open(seed, server_nr, gone != SC_ANY_NODE ? DELAY_S : 0);
	Mgmt__PoolQueryRep *rep;

	if (gone != SC_ANY_NODE) {
		sc_power_off(&s->sc, gone, false);
		sim_run_for(s->sc.sim, 10 * SC_SEC);
		SC_RC(sc_targets(&s->sc, "tank", TARGETS_EXCLUDE, 1u << gone, false, LIMIT_NS));
		SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", LIMIT_NS));
		sim_run_for(s->sc.sim, DELAY_S * SC_SEC);
	}
	for (uint32_t rack = 0; rack < RACK_NR; rack++) {
		rep = sc_pool_query(&s->sc, "tank");
		SC_CHECK(rep->racks->service_survives && rep->racks->classes[0]->survives &&
			 rep->racks->classes[1]->survives && rep->racks->classes[1]->data_nr == 4);
		mgmt__pool_query_rep__free_unpacked(rep, NULL);
		rack_lose(s, rack, gone);
	}
	site_close(s);
}

/* EC_4P1 has two members in some rack of three. */
static void
wide_write(struct sc *sc, bool in_tx)
{
	daos_handle_t oh, th = DAOS_TX_NONE;
	daos_obj_id_t oid = {.lo = 1};
	uint64_t value = 7;
	struct sc_value v;

	sc_value_init(&v, &value, sizeof(value));
	sc_use(sc, 0);
	SC_RC(daos_obj_generate_oid(sc->clients[0].coh, &oid, DAOS_OT_MULTI_HASHED, OC_EC_4P1G1, 0,
				    0));
	SC_RC(daos_obj_open(sc->clients[0].coh, oid, DAOS_OO_RW, &oh, NULL));
	if (in_tx)
		SC_RC(daos_tx_open(sc->clients[0].coh, &th, 0, NULL));
	SC_RC(daos_obj_update(oh, th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	if (in_tx) {
		SC_RC(daos_tx_commit(th, NULL));
		SC_RC(daos_tx_close(th, NULL));
	}
	SC_RC(daos_obj_close(oh, NULL));
}

static void
rack_power(struct sc *sc, uint32_t rack, bool on)
{
	for (uint32_t n = rack; n < sc->conf.engine_nr; n += RACK_NR)
		on ? sc_start(sc, n) : sc_power_off(sc, n, false);
	sim_run_for(sc->sim, 15 * SC_SEC);
}

/* A rack is rebuilt on the others, which then bear a further failure. Another is given up. */
static void
scene_burnt(uint64_t seed)
{
	enum { RACK_0 = 1 << 0 | 1 << 3 | 1 << 6 };
	struct site *s = site_open(seed, 3, DELAY_S);
	struct sc *sc = &s->sc;
	struct sc_whole whole;

	for (uint32_t rack = 0; rack < 2; rack++) {
		sim_run_for(sc->sim, 60 * SC_SEC); /* the service's replicas spread */
		rack_power(sc, rack, false);
		SC_RC(sc_targets(sc, "tank", rack == 0 ? TARGETS_REBUILD_START : TARGETS_EXCLUDE,
				 rack == 0 ? 0 : RACK_0 << rack, false, LIMIT_NS));
		SC_CHECK(sc_wait_rebuilt(sc, "tank", LIMIT_NS));
		SC_RC(sc_ask_whole(sc, "tank", &whole));
		SC_CHECK(!whole.degraded &&
			 sc_finding_nr(sc, "container_unreadable", SC_ANY_NODE) == 0);
		sim_run_for(sc->sim, 2 * DELAY_S * SC_SEC);
		sc_crash(sc, 8);
		work(s);
		sc_start(sc, 8);
		rack_power(sc, rack, true);
		SC_CHECK(sc_wait_joined(sc, LIMIT_NS) && sc_wait_rebuilt(sc, "tank", LIMIT_NS));
		(void)sc_targets(sc, "tank", TARGETS_REINTEGRATE, RACK_0 << rack, false, LIMIT_NS);
		SC_CHECK(sc_wait_whole(sc, "tank", LIMIT_NS) &&
			 sc_wait_rebuilt(sc, "tank", LIMIT_NS));
	}
	site_close(s);
}

static void
scene_nine(uint64_t seed)
{
	racks_fail(seed, 3, SC_ANY_NODE);
}

static void
scene_rebuilt(uint64_t seed)
{
	racks_fail(seed, 3, 8);
}

static void
scene_large(uint64_t seed)
{
	racks_fail(seed, 12, SC_ANY_NODE);
}

/* --- the first wide objects of a container --- */

enum { WIDE_NR = 12, MOMENT_US = 3000 };

struct wide {
	struct sc *sc;
	uint64_t nr, delay_ns;
};

static void
wide_visit(struct wide *w, bool writes)
{
	const daos_handle_t coh = w->sc->clients[0].coh;
	daos_obj_id_t oid = {.lo = w->nr};
	uint64_t value = writes ? w->nr : 0;
	struct sc_value v;
	daos_handle_t oh;

	sc_value_init(&v, &value, sizeof(value));
	SC_RC(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, OC_EC_4P1G1, 0, 0));
	SC_RC(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL));
	SC_RC(writes ? daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL)
		     : daos_obj_fetch(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL));
	SC_CHECK(value == w->nr);
	SC_RC(daos_obj_close(oh, NULL));
}

static void co_fn
wide_run(void *arg)
{
	co_sleep_ns(((struct wide *)arg)->delay_ns);
	wide_visit(arg, true);
}

/* Let them begin shortly before or after the moment at which this returns. */
static void
wides_start(struct sc *sc, struct wide *wides)
{
	const uint64_t delay_ns = sim_rand_below(sc->sim, 4 * MOMENT_US) * 1000;

	for (uint32_t i = 0; i < WIDE_NR; i++) {
		wides[i] = (struct wide){sc, i + 1, delay_ns};
		sc_spawn(sc, 0, wide_run, &wides[i]);
	}
	sim_run_for(sc->sim, 2 * MOMENT_US * 1000);
}

/* They race with the loss of a rack, or with its exclusion. If that needs no force, all are read
 * without the rack and a further server. */
static void
scene_marked(uint64_t seed)
{
	enum { RACK_0 = 1 << 0 | 1 << 3 | 1 << 6 };
	struct sc_conf conf = sc_conf_large(RACK_NR * 3, 1, 1);
	struct wide wides[WIDE_NR];
	struct sc sc;
	int rc;

	conf.seed = seed;
	conf.rack_nr = RACK_NR;
	conf.rebuild_delay_s = 60; /* then the service replaces its replicas in that rack */
	sc_open_tank(&sc, &conf, 32 << 20, 0);
	sc_connect(&sc, "tank", "one",
		   &(daos_prop_t){.dpp_nr = 1,
				  .dpp_entries = &(struct daos_prop_entry){
				      .dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = 1}});
	sim_run_for(sc.sim, 60 * SC_SEC); /* the service's replicas spread */
	if (seed % 2 == 0)
		wides_start(&sc, wides);
	rack_power(&sc, 0, false);
	if (seed % 2 != 0)
		wides_start(&sc, wides);
	rc = sc_targets(&sc, "tank", TARGETS_EXCLUDE, RACK_0, false, LIMIT_NS);
	CODE_PROBE("rack-excluded-before-mark", rc == 0);
	if (rc == -DER_RF)
		rack_power(&sc, 0, true);
	else
		SC_RC(rc);
	SC_CHECK(sc_wait_rebuilt(&sc, "tank", LIMIT_NS) && sc_join(&sc, LIMIT_NS));
	sim_run_for(sc.sim, 120 * SC_SEC);
	SC_CHECK(sc_finding_nr(&sc, "container_unreadable", SC_ANY_NODE) == 0);
	sc_crash(&sc, 1 + seed / 2 % 3 * RACK_NR);
	sc_use(&sc, 0);
	for (uint32_t i = 0; i < WIDE_NR; i++)
		wide_visit(&wides[i], false);
	sc_disconnect(&sc);
	sc_close(&sc);
}

/* --- what a query promises --- */

/* survivors: a bit for each rd_fac from 1 on. */
static void
promise_check(struct sc *sc, uint32_t survivors, uint32_t wide_nr, uint32_t away_nr)
{
	Mgmt__PoolQueryRep *rep = sc_pool_query(sc, "tank");

	SC_CHECK((rep->racks->classes[0]->survives | rep->racks->classes[1]->survives << 1) ==
		 (int)survivors);
	SC_CHECK(rep->racks->wide_nr == wide_nr && rep->racks->away_nr == away_nr);
	mgmt__pool_query_rep__free_unpacked(rep, NULL);
}

static bool
service_is_promised(struct sc *sc)
{
	Mgmt__PoolQueryRep *rep = sc_pool_query(sc, "tank");
	const bool survives = rep->racks->service_survives;

	mgmt__pool_query_rep__free_unpacked(rep, NULL);
	return survives;
}

/* A container from the time of two racks keeps its wider class, and servers that are away count. */
static void
scene_promises(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = 9,
			       .spare_nr = 3,
			       .target_nr = 1,
			       .client_nr = 1,
			       .rack_nr = 2,
			       .rebuild_delay_s = 3600};
	daos_prop_t prop = {.dpp_nr = 1,
			    .dpp_entries = &(struct daos_prop_entry){
				.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = 1}};
	uint32_t replica;
	struct sc sc;

	sc_open(&sc, &conf);
	SC_CHECK(sc_wait_joined(&sc, LIMIT_NS));
	for (uint32_t n = 6; n < 9; n++) {
		sprintf(sc.nodes[n].domain, "/rack2/node%u", n);
		restart(&sc, n);
	}
	SC_RC(sc_pool_create(&sc, "tank", 32 << 20, 0));
	sc_connect(&sc, "tank", "old", &prop);
	promise_check(&sc, 2, 0, 0);
	wide_write(&sc, seed % 2 == 0);
	sc_disconnect(&sc);
	SC_RC(sc_extend(&sc, "tank"));
	SC_CHECK(sc_wait_rebuilt(&sc, "tank", LIMIT_NS));
	sc_connect(&sc, "tank", "new", &prop);
	sim_run_for(sc.sim, 120 * SC_SEC);
	for (uint32_t n = 0; n < 9; n++)
		restart(&sc, n);
	SC_CHECK(sc_wait_whole(&sc, "tank", LIMIT_NS));
	promise_check(&sc, 3, 1, 0);

	for (uint32_t n = 6; n < 9; n++)
		sc_crash(&sc, n);
	sim_run_for(sc.sim, 15 * SC_SEC);
	SC_CHECK(sc_wait_finding(&sc, "rack_down", 8, true, LIMIT_NS));
	SC_CHECK(sc_finding_nr(&sc, "container_unreadable", SC_ANY_NODE) == 1);
	SC_CHECK(sc_targets(&sc, "tank", TARGETS_EXCLUDE, 7 << 6, false, LIMIT_NS) == -DER_RF);
	for (uint32_t n = 6; n < 9; n++)
		sc_start(&sc, n);
	SC_CHECK(sc_wait_whole(&sc, "tank", LIMIT_NS));
	sc_use(&sc, 0);
	SC_RC(daos_cont_destroy(sc.clients[0].poh, "old", 0, NULL));
	sim_run_for(sc.sim, 120 * SC_SEC);
	promise_check(&sc, 3, 0, 0);

	SC_CHECK(service_is_promised(&sc));
	replica = __builtin_ctzll(replica_nodes(&sc));
	sc_crash(&sc, replica);
	SC_CHECK(sc_wait_one_lacks(&sc, "tank", LIMIT_NS));
	promise_check(&sc, 0, 0, 1);
	SC_CHECK(!service_is_promised(&sc));
	sc_disconnect(&sc);
	sc_close(&sc);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"replicas", scene_replicas}, {"nine", scene_nine},
	    {"rebuilt", scene_rebuilt},   {"large", scene_large},
	    {"promises", scene_promises}, {"burnt", scene_burnt},
	    {"marked", scene_marked},     {"restarted", scene_restarted},
	    {"returned", scene_returned}, {NULL, NULL},
	};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}
