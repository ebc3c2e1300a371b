/*
 * Methods of the management API on this server's hardware: format, usage of the tiers, pools on its
 * devices, and scans.
 */
#define LOG_FACILITY "control"
#include <string.h>
#include <unistd.h>
#include <jansson.h>
#include <uuid/uuid.h>

#include <daos_errno.h>

#include "toolkit/health/show.h"
#include "proto/mgmt.pb-c.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/control/api/api_internal.h"
#include "server/control/storage/bulk.h"
#include "server/control/storage/disks.h"
#include "server/control/storage/restore.h"
#include "server/topo/topo.h"

int
pools_replace(struct call *call, Mgmt__PoolTargetsReq *req, uint32_t *nr)
{
	Mgmt__PoolListReq list_req = MGMT__POOL_LIST_REQ__INIT;
	Mgmt__PoolTargetsReq one = *req;
	Mgmt__PoolListRep *list = NULL;
	char uuid[37];
	int rc = call_ask(call, OPC_MS_POOL_LIST, &list_req.base, &mgmt__pool_list_rep__descriptor,
			  &list, MS_QUERY_MS);

	if (rc != 0)
		return fail_der(call, rc, "storage format failed");
	one.op = TARGETS_REPLACE;
	one.pool = uuid;
	for (size_t i = 0; rc == 0 && i < list->n_pools; i++) {
		uuid_text(&list->pools[i]->uuid, uuid);
		if (list->pools[i]->state == POOL_ST_READY)
			rc = targets_change(call, &one, nr);
	}
	return rc;
}

/* Let the running ranks of this server format the parts of pools that they cannot open. */
static int
replace_failed(struct call *call, uint32_t *nr)
{
	Mgmt__PoolTargetsReq req = MGMT__POOL_TARGETS_REQ__INIT;
	uint32_t ranks[SERVER_ENGINE_MAX];

	for (uint32_t i = 0; i < sup_engine_nr(call->api->c.sup); i++) {
		struct sup_engine e;

		sup_snapshot(call->api->c.sup, i, &e);
		if (e.state == SYS_ST_JOINED)
			ranks[req.n_ranks++] = e.rank;
	}
	req.ranks = ranks;
	req.force = bool_of(call, "force");
	return req.n_ranks > 0 ? pools_replace(call, &req, nr) : 0;
}

/* An engine that is just starting may turn out to have a new device. */
static void
await_started(struct sup *sup)
{
	enum { PAUSE_MS = 50, WAIT_MS = 10000 };
	uint32_t ms = 0;

	for (uint32_t i = 0; i < sup_engine_nr(sup); i++) {
		struct sup_engine e;

		for (sup_snapshot(sup, i, &e); e.state == SYS_ST_STARTING && ms < WAIT_MS;
		     sup_snapshot(sup, i, &e), ms += PAUSE_MS)
			usleep(PAUSE_MS * 1000);
	}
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

/* The findings about containers that are UNCLEAN; none if the service does not answer. */
static json_t *
unclean_containers(struct call *call)
{
	Health__Request req = HEALTH__REQUEST__INIT;
	Health__Reply *rep = NULL;
	json_t *list = json_array();

	if (call_ask(call, OPC_MS_HEALTH, &req.base, &health__reply__descriptor, &rep,
		     MS_QUERY_MS) != 0)
		return list;
	for (size_t i = 0; i < rep->n_findings; i++)
		if (strcmp(rep->findings[i]->kind, "container_unclean") == 0)
			json_array_append_new(list, finding_json(rep->findings[i]));
	return list;
}

/* The number of engines that have yet to join, or the error of one that cannot. */
static int
waiting_count(struct call *call, bool formatted)
{
	struct sup *sup = call->api->c.sup;
	int nr = 0;

	for (uint32_t i = 0; i < sup_engine_nr(sup); i++) {
		struct sup_engine e;

		sup_snapshot(sup, i, &e);
		if (e.state == SYS_ST_AWAIT_FORMAT ||
		    (formatted && e.state == SYS_ST_ERRORED && e.rank == MGMT_RANK_NONE))
			return fail(call, -DER_EXIST, "engine %u: %s", i, e.error);
		nr += e.state == SYS_ST_STARTING || e.state == SYS_ST_READY;
	}
	return nr;
}

static int
nothing_to_format(struct call *call, bool replace)
{
	const struct server_conf *conf = call->api->c.conf;
	char text[CONF_ERR_LEN];

	for (uint32_t i = 0; i < conf->engines_count; i++)
		if (restore_is_pending(&conf->engines[i], text))
			return fail(
			    call, -DER_EXIST,
			    "engine %u: %.200s, and waits to join; see 'dmg system query' and "
			    "'daos_server ms status'",
			    i, text);
	return fail(call, -DER_ALREADY,
		    replace ? "no storage of this server is empty or damaged"
			    : "storage format invoked on a running system");
}

int
do_storage_format(struct call *call)
{
	struct sup *sup = call->api->c.sup;
	bool replace = bool_of(call, "replace");
	struct format_opts opts = {bool_of(call, "force"), replace, bool_of(call, "new_system")};
	struct formatted done = {0};
	char err[CONF_ERR_LEN];
	int nr, waiting_nr, rc;

	await_started(sup);
	opts.signs = sup_signs_devices(sup, bool_of(call, "new_system"));
	if (opts.force)
		sup_stop_restored(sup);
	rc = devices_format(call, opts, &done);
	if (rc == 0 && replace)
		rc = replace_failed(call, &done.target_nr);
	/* Targets that may have the last copy stay, and the empty engines are still replaced. */
	if (rc != 0 && rc != -DER_RF)
		return rc;
	if (sup_engine_nr(sup) == 0)
		return fail(call, -DER_NONEXIST, "the configuration of this server has no engines");
	nr = sup_format(sup, opts, err);
	if (nr < 0)
		return fail(call, nr, "%s", err);
	if (rc == 0 && nr == 0 && done.target_nr == 0 && done.device_nr == 0)
		return nothing_to_format(call, replace);
	if (nr > 0 && system_appears(call->api->c.peers))
		wait_states(call, NULL, 0, true);
	waiting_nr = waiting_count(call, nr > 0);
	if (waiting_nr < 0)
		return waiting_nr;
	if (rc != 0)
		return rc;
	call->response =
	    json_pack("{s:s,s:I,s:I,s:I,s:I}", "host", call->api->c.control_addr, "engines",
		      (json_int_t)nr, "pool_targets", (json_int_t)done.target_nr, "devices",
		      (json_int_t)done.device_nr, "waiting", (json_int_t)waiting_nr);
	if (replace)
		json_object_set_new(call->response, "unclean", unclean_containers(call));
	return 0;
}

int
do_storage_await_join(struct call *call)
{
	int nr;

	wait_states(call, NULL, 0, true);
	nr = waiting_count(call, true);
	if (nr < 0)
		return nr;
	call->response = json_pack("{s:i}", "waiting", nr);
	return 0;
}

static json_t *
tier_json(const char *path, struct tier_space space, uint32_t rank)
{
	return json_pack("{s:s,s:I,s:I,s:I}", "path", path, "rank",
			 rank == MGMT_RANK_NONE ? (json_int_t)-1 : (json_int_t)rank, "total_bytes",
			 (json_int_t)space.total_bytes, "avail_bytes",
			 (json_int_t)space.avail_bytes);
}

int
do_storage_usage(struct call *call)
{
	const struct server_conf *conf = call->api->c.conf;
	json_t *engines = json_array();

	for (uint32_t i = 0; i < conf->engines_count; i++) {
		const struct conf_engine *ce = &conf->engines[i];
		struct sup_engine e;

		sup_snapshot(call->api->c.sup, i, &e);
		json_array_append_new(
		    engines, json_pack("{s:I,s:o,s:o}", "targets", (json_int_t)*ce->targets, "scm",
				       tier_json(bulk_name_for(ce, DEV_ROLE_META, 0),
						 storage_scm_space(conf, ce), e.rank),
				       "nvme",
				       tier_json(bulk_name_for(ce, DEV_ROLE_DATA, 0),
						 storage_bulk_space(conf, ce), e.rank)));
	}
	call->response =
	    json_pack("{s:s,s:o}", "host", call->api->c.control_addr, "engines", engines);
	return 0;
}

int
do_storage_scan(struct call *call)
{
	call->response = json_pack("{s:o,s:s}", "storage", disks_scan("/sys"), "hosts",
				   call->api->c.control_addr);
	return 0;
}

/* With the settings that a generated configuration keeps. */
int
do_network_scan(struct call *call)
{
	const struct server_conf *conf = call->api->c.conf;
	json_t *fabric = topo_scan_network(str_of(call, "provider"));

	if (fabric == NULL)
		return fail(call, -DER_MISC, "hwloc cannot read the topology of this machine");
	call->response = json_pack("{s:o,s:s,s:s,s:i,s:s?}", "HostFabric", fabric, "HostSet",
				   call->api->c.control_addr, "name", conf->name, "port",
				   (int)*conf->port, "control_iface", conf->control_iface);
	return 0;
}
