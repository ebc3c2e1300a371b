/* One array that two clients have open, and a call of the first that can stop at any message. */
#ifndef SIM_ARRAY_SITE_H
#define SIM_ARRAY_SITE_H

#include <string.h>
#include <sys/param.h>

#include "client/array/order.h"
#include "client/lib/for_dfs.h"
#include "client/lib/writes.h"
#include "client/quota/quota.h"
#include "proto/feature.h"
#include "proto/opcodes.h"
#include "proto/quota_defs.h"
#include "server/engine/engine_internal.h"
#include "server/mgmt/leader/leader.h"
#include "traffic.h"

enum {
	ENGINE_NR = 4,
	CHUNK = 4096,
	CHUNK_NR = 10,
	OLD = CHUNK_NR * CHUNK - 100,
	STRIDE = 13,
	MIB = 1 << 20,
	LATE_BYTE = 0xff, /* no byte of the data is this, or 0 */
};

static struct site {
	struct sc sc;
	daos_obj_id_t oid;
	daos_handle_t doomed, other; /* the array, in clients 0 and 1 */
	struct traffic traffic;
	uint64_t until_nr;
	uint32_t leader, request_nr, commit_nr;
	uint64_t len;       /* of the whole data */
	daos_range_t range; /* of the doomed write; rg_len 0: it truncates to rg_idx */
	int (*punch)(daos_handle_t oh, daos_range_t range); /* not NULL: it does this instead */
	uint64_t session, revoked_version;
	uint64_t name; /* of the doomed write */
	struct dc_job *job;
	bool is_done;
	int rc;
	uint8_t data[3 * MIB], buf[3 * MIB];
} site;

static inline void
request_note(const struct traffic_request *req)
{
	site.request_nr += req->from_client && req->tag != 0;
	site.commit_nr += req->opc == OPC_TX_COMMIT;
	if (req->from_client && (req->opc == OPC_OBJ_APPEND_LOCK || req->opc == OPC_OBJ_PUNCH))
		site.leader = req->server;
}

static inline void
message_note(const struct sim_net_msg *msg, void *sc)
{
	traffic_add(&site.traffic, sc, msg);
}

static inline void
site_open_with(struct sc_conf conf, uint64_t nvme_bytes)
{
	conf.engine_nr = ENGINE_NR;
	conf.target_nr = 2;
	conf.client_nr = 2;
	conf.on_message = message_note;
	site.name = 0;
	site.len = OLD;
	site.session = 0;
	site.traffic = (struct traffic){.on_request = request_note};
	for (size_t i = 0; i < sizeof(site.data); i++)
		site.data[i] = 1 + i % 251;
	sc_open_tank(&site.sc, &conf, 8 * MIB, nvme_bytes);
	sc_connect(&site.sc, "tank", "home", NULL);
}

static inline void
site_open(uint64_t seed, uint64_t features_held_back)
{
	site_open_with((struct sc_conf){.seed = seed, .features_held_back = features_held_back}, 0);
}

static inline void
site_close(void)
{
	sc_disconnect(&site.sc);
	sc_close(&site.sc);
}

/* Client 1 is in use afterwards. */
static inline void
array_open(daos_oclass_id_t class, uint64_t chunk, uint32_t mode)
{
	daos_obj_id_t oid = {.lo = 1 + sim_rand_below(site.sc.sim, UINT32_MAX)};

	sc_use(&site.sc, 0);
	SC_RC(daos_obj_generate_oid(site.sc.clients[0].coh, &oid, DAOS_OT_ARRAY_BYTE, class, 0, 0));
	site.oid = oid;
	for (uint32_t i = 0; i < 2; i++) {
		sc_use(&site.sc, i);
		SC_RC(daos_array_open_with_attr(site.sc.clients[i].coh, oid, DAOS_TX_NONE,
						DAOS_OO_RW | mode, 1, chunk,
						i == 0 ? &site.doomed : &site.other, NULL));
	}
}

static inline void
array_close(void)
{
	for (uint32_t i = 0; i < 2; i++) {
		sc_use(&site.sc, i);
		SC_RC(daos_array_close(i == 0 ? site.doomed : site.other, NULL));
	}
}

static inline int
put(daos_handle_t oh, uint64_t off, uint64_t len, void *data)
{
	return daos_array_write(
	    oh, DAOS_TX_NONE,
	    &(daos_array_iod_t){.arr_nr = 1, .arr_rgs = &(daos_range_t){off, len}},
	    &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &(d_iov_t){data, len, len}}, NULL);
}

static inline int
fill(daos_handle_t oh, uint64_t off, uint64_t len)
{
	return put(oh, off, len, site.data + off);
}

static inline daos_size_t
size_of(daos_handle_t th)
{
	daos_size_t size;

	SC_RC(daos_array_get_size(site.other, th, &size, NULL));
	return size;
}

/* Read up to len cells into site.buf, and return how many there are. */
static inline daos_size_t
get(daos_handle_t th, uint64_t off, uint64_t len)
{
	daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &(daos_range_t){off, len}};

	memset(site.buf, 0, len);
	SC_RC(daos_array_read(site.other, th, &iod,
			      &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &(d_iov_t){site.buf, len, len}},
			      NULL));
	return iod.arr_nr_read;
}

/* Return the size of an array that has to be a beginning of the data. */
static inline daos_size_t
prefix_check(daos_handle_t th)
{
	const daos_size_t size = size_of(th);

	SC_CHECK(get(th, 0, site.len) == size && memcmp(site.buf, site.data, size) == 0);
	return size;
}

/* --- a call that is interrupted --- */

static inline int
doomed_job(void *arg)
{
	site.job = dc_job_self();
	dc_array_write_name(site.name);
	site.rc = site.punch != NULL ? site.punch(site.doomed, site.range)
		  : site.range.rg_len > 0
		      ? fill(site.doomed, site.range.rg_idx, site.range.rg_len)
		      : daos_array_set_size(site.doomed, DAOS_TX_NONE, site.range.rg_idx, NULL);
	dc_array_write_name(0);
	site.job = NULL;
	site.is_done = true;
	return 0;
}

static inline void co_fn
doomed_run(void *arg)
{
	SC_RC(dc_session_run(site.session, doomed_job, NULL));
}

static inline bool
is_due(void *arg)
{
	return site.is_done || site.traffic.message_nr >= site.until_nr;
}

/* Returns whether the call has ended before. */
static inline bool
call_until(daos_range_t range, uint64_t message_nr)
{
	site.range = range;
	site.is_done = false;
	site.until_nr = site.traffic.message_nr + message_nr;
	sc_spawn(&site.sc, 0, doomed_run, NULL);
	SC_RC(sim_run_until(site.sc.sim, is_due, NULL, sim_now_ns(site.sc.sim) + 600 * SC_SEC));
	return site.is_done;
}

static inline int
call(daos_range_t range)
{
	SC_CHECK(call_until(range, UINT32_MAX) && sc_join(&site.sc, SC_SEC));
	return site.rc;
}

static inline void
links_cut(bool cut)
{
	for (uint32_t node = 0; node < ENGINE_NR; node++) {
		SC_RC(sim_net_cut(site.sc.sn, SC_CLIENT_NODE, node, cut));
		SC_RC(sim_net_cut(site.sc.sn, node, SC_CLIENT_NODE, cut));
	}
}

/* No engine hears of the client again, not even that it has cancelled its call. */
static inline void
client_cut(bool cut)
{
	links_cut(cut);
	if (cut && site.job != NULL)
		dc_job_cancel(site.job, true);
}

static inline daos_size_t
snapshot_check(void)
{
	const daos_handle_t coh = site.sc.clients[1].coh;
	daos_handle_t th;
	daos_epoch_t epoch;
	daos_size_t found;

	SC_RC(daos_cont_create_snap(coh, &epoch, NULL, NULL));
	SC_RC(daos_tx_open_snap(coh, epoch, &th, NULL));
	found = prefix_check(th);
	SC_RC(daos_tx_close(th, NULL));
	SC_RC(daos_cont_destroy_snap(coh, (daos_epoch_range_t){epoch, epoch}, NULL));
	return found;
}

static inline void
targets_change(uint32_t op, uint32_t node)
{
	SC_CHECK(op != TARGETS_DRAIN || sc_wait_whole(&site.sc, "tank", 300 * SC_SEC));
	SC_RC(sc_targets(&site.sc, "tank", op, 1u << node, false, 60 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&site.sc, "tank", 300 * SC_SEC));
}

/* Call it on a target's xstream. The target refuses the capabilities from before
 * site.revoked_version. */
static inline int
eviction_note(void *target)
{
	struct target *t = target;
	const struct st_pool *pool = NULL;

	for (uint32_t i = 0; pool == NULL; i++)
		if (site.sc.nodes[i].engine->mgmt != NULL)
			pool = state_pool_by_name(site.sc.nodes[i].engine->mgmt->st, "tank");
	return cont_tab_revoke(&t->conts, pool->uuid, NULL, site.revoked_version,
			       env_real_ns(xs_env(t->xs)) / SC_MS);
}

#endif
