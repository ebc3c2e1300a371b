/*
 * Methods of the management API on this server's storage: format, usage of the tiers, pools on its
 * devices.
 */
#define LOG_FACILITY "control"
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include <jansson.h>
#include <uuid/uuid.h>

#include <daos_errno.h>

#include "base/err.h"
#include "proto/mgmt.pb-c.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/control/api_internal.h"
#include "server/control/smd.h"

/* Let the running ranks of this server format the parts of pools that they cannot open. */
static int
replace_failed(struct call *call, uint32_t *ret_nr)
{
	Mgmt__PoolListReq list_req = MGMT__POOL_LIST_REQ__INIT;
	Mgmt__PoolTargetsReq req = MGMT__POOL_TARGETS_REQ__INIT;
	uint32_t ranks[SERVER_ENGINE_MAX];
	Mgmt__PoolListRep *list = NULL;
	char uuid[37];
	int rc;

	for (uint32_t i = 0; i < sup_engine_nr(call->api->c.sup); i++) {
		struct sup_engine e;

		sup_snapshot(call->api->c.sup, i, &e);
		if (e.state == SYS_ST_JOINED)
			ranks[req.n_ranks++] = e.rank;
	}
	if (req.n_ranks == 0)
		return 0;
	rc = ms_ask(call, OPC_MS_POOL_LIST, &list_req.base, &mgmt__pool_list_rep__descriptor,
		    (ProtobufCMessage **)&list, MS_QUERY_MS);
	if (rc != 0)
		return fail_der(call, rc, "storage format failed");
	req.op = TARGETS_REPLACE;
	req.ranks = ranks;
	req.pool = uuid;
	for (size_t i = 0; rc == 0 && i < list->n_pools; i++) {
		uuid_text(&list->pools[i]->uuid, uuid);
		if (list->pools[i]->state == POOL_ST_READY)
			rc = targets_change(call, &req, ret_nr);
	}
	mgmt__pool_list_rep__free_unpacked(list, NULL);
	return rc;
}

/* The first server may be formatting at this moment. If it is not, waiting to join is in vain. */
static bool
system_appears(struct peers *peers)
{
	enum { PAUSE_MS = 50, WAIT_MS = 10000 };

	for (uint32_t ms = 0; ms < WAIT_MS; ms += PAUSE_MS) {
		struct peers_view view;

		peers_view(peers, &view);
		if (peers_first(peers) || view.nr > 0)
			return true;
		usleep(PAUSE_MS * 1000);
	}
	return false;
}

int
do_storage_format(struct call *call)
{
	struct sup *sup = call->api->c.sup;
	bool replace = bool_of(call, "replace");
	uint32_t target_nr = 0, waiting_nr = 0, nr;
	int rc = replace ? replace_failed(call, &target_nr) : 0;

	if (rc != 0)
		return rc;
	if (sup_engine_nr(sup) == 0)
		return fail(call, -DER_NONEXIST, "the configuration of this server has no engines");
	nr = sup_format(sup, replace);
	if (nr == 0 && target_nr == 0)
		return fail(call, -DER_ALREADY,
			    replace ? "no storage of this server is empty or damaged"
				    : "storage format invoked on a running system");
	if (nr > 0 && system_appears(call->api->c.peers))
		wait_states(call, NULL, 0, true);
	for (uint32_t i = 0; i < sup_engine_nr(sup); i++) {
		struct sup_engine e;

		sup_snapshot(sup, i, &e);
		if (e.state == SYS_ST_AWAIT_FORMAT)
			return fail(call, -DER_EXIST, "engine %u: %s", i, e.error);
		waiting_nr += e.state == SYS_ST_STARTING || e.state == SYS_ST_READY;
	}
	call->response = json_pack("{s:s,s:I,s:I,s:I}", "host", call->api->c.control_addr,
				   "engines", (json_int_t)nr, "pool_targets", (json_int_t)target_nr,
				   "waiting", (json_int_t)waiting_nr);
	return 0;
}

/* Capacity of one tier of one engine: what is configured, else what the file system has; free: what
 * pools left of it. */
static json_t *
tier_json(const char *dir, uint64_t configured, uint32_t rank)
{
	struct statvfs vfs;
	uint64_t total = configured, avail = 0;

	if (dir != NULL && statvfs(dir, &vfs) == 0) {
		if (total == 0)
			total = (uint64_t)vfs.f_blocks * vfs.f_frsize;
		avail = (uint64_t)vfs.f_bavail * vfs.f_frsize;
	}
	return json_pack("{s:s,s:I,s:I,s:I}", "path", dir == NULL ? "" : dir, "rank",
			 rank == MGMT_RANK_NONE ? (json_int_t)-1 : (json_int_t)rank, "total_bytes",
			 (json_int_t)total, "avail_bytes",
			 (json_int_t)(avail < total ? avail : total));
}

/* How many tiers of this server's engines are on the same file system as dir. */
static uint32_t
tiers_sharing(const struct server_conf *conf, const char *dir)
{
	struct stat own, other;
	uint32_t nr = 0, i, j;

	if (stat(dir, &own) != 0)
		return 1;
	for (i = 0; i < conf->engines_count; i++) {
		const char *const dirs[] = {conf->engines[i].scm_dir, conf->engines[i].nvme_dir};

		for (j = 0; j < 2; j++)
			if (dirs[j] != NULL && stat(dirs[j], &other) == 0 &&
			    other.st_dev == own.st_dev)
				nr++;
	}
	return nr;
}

/* Without a configured size a tier is a whole file system, to its engine as well. When several
 * tiers are on it, each is shown with its part, so that the sum is what there is. */
static void
tier_divide(const struct server_conf *conf, const char *dir, uint64_t configured, json_t *tier)
{
	static const char *const keys[] = {"total_bytes", "avail_bytes"};
	uint32_t nr = dir == NULL || configured != 0 ? 1 : tiers_sharing(conf, dir);
	size_t i;

	for (i = 0; i < 2; i++) {
		json_t *n = json_object_get(tier, keys[i]);

		json_integer_set(n, json_integer_value(n) / nr);
	}
}

int
do_storage_usage(struct call *call)
{
	struct api *api = call->api;
	Mgmt__SystemQueryReq req = MGMT__SYSTEM_QUERY_REQ__INIT;
	Mgmt__SystemQueryRep *rep = NULL;
	json_t *engines = json_array();
	uint32_t i;
	size_t r;

	req.ranks = "";
	if (ms_ask(call, OPC_MS_SYSTEM_QUERY, &req.base, &mgmt__system_query_rep__descriptor,
		   (ProtobufCMessage **)&rep, MS_SHORT_MS) != 0)
		rep = NULL;
	for (i = 0; i < sup_engine_nr(api->c.sup); i++) {
		const struct conf_engine *ce = &api->c.conf->engines[i];
		json_t *scm, *nvme;
		struct sup_engine e;

		sup_snapshot(api->c.sup, i, &e);
		scm = tier_json(ce->scm_dir, ce->scm_bytes, e.rank);
		nvme = tier_json(ce->nvme_dir, ce->nvme_bytes, e.rank);
		for (r = 0; rep != NULL && r < rep->n_ranks; r++) {
			if (rep->ranks[r]->rank != e.rank)
				continue;
			json_object_set_new(scm, "total_bytes",
					    json_integer(rep->ranks[r]->scm_total));
			json_object_set_new(scm, "avail_bytes",
					    json_integer(rep->ranks[r]->scm_free));
			json_object_set_new(nvme, "total_bytes",
					    json_integer(rep->ranks[r]->nvme_total));
			json_object_set_new(nvme, "avail_bytes",
					    json_integer(rep->ranks[r]->nvme_free));
		}
		tier_divide(api->c.conf, ce->scm_dir, ce->scm_bytes, scm);
		tier_divide(api->c.conf, ce->nvme_dir, ce->nvme_bytes, nvme);
		json_array_append_new(engines, json_pack("{s:o,s:o}", "scm", scm, "nvme", nvme));
	}
	if (rep != NULL)
		mgmt__system_query_rep__free_unpacked(rep, NULL);
	call->response = json_pack("{s:s,s:o}", "host", api->c.control_addr, "engines", engines);
	return 0;
}

/* Uuid of a rank's storage; "" while the service cannot be asked. */
static void
storage_uuid(const Mgmt__SystemQueryRep *rep, uint32_t rank, char uuid[37])
{
	size_t r;

	uuid[0] = '\0';
	for (r = 0; rep != NULL && r < rep->n_ranks; r++)
		if (rep->ranks[r]->rank == rank)
			uuid_text(&rep->ranks[r]->uuid, uuid);
}

int
do_storage_smd(struct call *call)
{
	struct api *api = call->api;
	Mgmt__SystemQueryReq req = MGMT__SYSTEM_QUERY_REQ__INIT;
	Mgmt__SystemQueryRep *rep = NULL;
	json_t *devices = json_array(), *pools = json_array();
	uint32_t i;

	req.ranks = "";
	if (ms_ask(call, OPC_MS_SYSTEM_QUERY, &req.base, &mgmt__system_query_rep__descriptor,
		   (ProtobufCMessage **)&rep, MS_SHORT_MS) != 0)
		rep = NULL;
	for (i = 0; i < sup_engine_nr(api->c.sup); i++) {
		const struct conf_engine *ce = &api->c.conf->engines[i];
		struct sup_engine e;
		char uuid[37];
		int64_t rank;

		if (ce->nvme_dir == NULL)
			continue;
		sup_snapshot(api->c.sup, i, &e);
		rank = e.rank == MGMT_RANK_NONE ? -1 : (int64_t)e.rank;
		storage_uuid(rep, e.rank, uuid);
		json_array_append_new(devices, smd_device(ce->nvme_dir, uuid, rank, *ce->targets));
		smd_pools(ce->nvme_dir, rank, pools);
	}
	if (rep != NULL)
		mgmt__system_query_rep__free_unpacked(rep, NULL);
	call->response = json_pack("{s:s,s:o,s:o}", "host", api->c.control_addr, "devices", devices,
				   "pools", pools);
	return 0;
}
