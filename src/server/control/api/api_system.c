/*
 * Methods of the management API on ranks: query, stop, start. Without a management service a query
 * is answered from what this server knows of its own engines.
 */
#define LOG_FACILITY "control"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <jansson.h>
#include <uuid/uuid.h>

#include <daos_errno.h>

#include "toolkit/cmdline/cli.h"
#include "net/rpc/rpc.h"
#include "proto/mgmt.pb-c.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/control/api/api_internal.h"
#include "server/control/health/health.h"
#include "server/mgmt/state/state.h"

static json_t *
member_json(uint32_t rank, const char *uuid, const char *addr, const char *domain,
	    const char *state, const char *uri, uint32_t contexts, uint64_t incarnation,
	    const char *info)
{
	struct timespec now;
	struct tm tm;
	char when[64], full[96];

	clock_gettime(CLOCK_REALTIME, &now);
	gmtime_r(&now.tv_sec, &tm);
	strftime(when, sizeof(when), "%Y-%m-%dT%H:%M:%S", &tm);
	snprintf(full, sizeof(full), "%s.%09ldZ", when, now.tv_nsec);
	/* a random number of 64 bits; JSON has room for 63, which tell as much */
	incarnation &= INT64_MAX;
	return json_pack("{s:s,s:s,s:s,s:I,s:I,s:s,s:s,s:n,s:I,s:n,s:o,s:s}", "addr", addr, "state",
			 state, "fault_domain", domain, "rank", (json_int_t)rank, "incarnation",
			 (json_int_t)incarnation, "uuid", uuid, "fabric_uri", uri,
			 "secondary_fabric_uris", "fabric_contexts", (json_int_t)contexts,
			 "secondary_fabric_contexts", "info", cli_json_text(info), "last_update",
			 full);
}

static bool
has_given_up(const struct sup_engine *e)
{
	return e->state == SYS_ST_AWAIT_FORMAT || e->state == SYS_ST_ERRORED;
}

/* An engine that has not run since this server began has not told its rank. */
static bool
had_address(const struct api *api, uint32_t engine, const Mgmt__Rank *rank)
{
	const char *port = strrchr(rank->uri, ':');

	return strcmp(rank->control_addr, api->c.control_addr) == 0 && port != NULL &&
	       strtoul(port + 1, NULL, 10) == *api->c.conf->engines[engine].fabric_iface_port;
}

/* If it is an engine of this server, the supervisor may know why it does not come back. */
static bool
find_given_up(const struct api *api, const Mgmt__Rank *rank, struct sup_engine *ret_engine)
{
	for (uint32_t i = 0; rank->state != SYS_ST_JOINED && i < sup_engine_nr(api->c.sup); i++) {
		sup_snapshot(api->c.sup, i, ret_engine);
		if (has_given_up(ret_engine) &&
		    (ret_engine->rank == rank->rank || strcmp(ret_engine->uri, rank->uri) == 0 ||
		     (ret_engine->rank == MGMT_RANK_NONE && had_address(api, i, rank))))
			return true;
	}
	return false;
}

/* What the supervisor knows, for when the whole system is down. */
static json_t *
members_local(struct call *call)
{
	struct api *api = call->api;
	json_t *members = json_array();
	uint32_t i;

	for (i = 0; i < sup_engine_nr(api->c.sup); i++) {
		struct sup_engine e;

		sup_snapshot(api->c.sup, i, &e);
		if (e.rank == MGMT_RANK_NONE && e.state != SYS_ST_AWAIT_FORMAT &&
		    e.state != SYS_ST_ERRORED)
			continue;
		json_array_append_new(
		    members, member_json(e.rank == MGMT_RANK_NONE ? i : e.rank,
					 "00000000-0000-0000-0000-000000000000",
					 api->c.control_addr, api->c.conf->engines[i].domain,
					 rank_state_name(e.state), e.uri, 0, 0, e.error));
	}
	return members;
}

/* JSON's null if it is not known. */
static json_t *
encryption_json(const Mgmt__Encryption *msg)
{
	if (msg == NULL)
		return json_null();
	return json_pack("{s:b,s:o,s:b}", "storage", msg->storage, "key_id",
			 msg->storage ? json_sprintf("%08x", msg->key_id) : json_null(), "fabric",
			 msg->fabric);
}

static json_t *
members_ms(const struct api *api, const Mgmt__SystemQueryRep *rep)
{
	json_t *members = json_array();
	size_t i;

	for (i = 0; i < rep->n_ranks; i++) {
		const Mgmt__Rank *r = rep->ranks[i];
		struct sup_engine e;
		bool known = find_given_up(api, r, &e);
		char uuid[37];

		uuid_text(&r->uuid, uuid);
		json_array_append_new(
		    members, member_json(r->rank, uuid, r->control_addr, r->fault_domain,
					 rank_state_name(known ? e.state : r->state), r->uri,
					 r->target_nr + 1, r->incarnation, known ? e.error : ""));
		json_object_set_new(json_array_get(members, i), "release",
				    json_string(r->state == SYS_ST_JOINED ? r->release : ""));
		json_object_set_new(json_array_get(members, i), "encryption",
				    encryption_json(r->encryption));
	}
	return members;
}

static void
servers_remember(struct peers *peers, const Mgmt__SystemQueryRep *rep)
{
	json_auto_t *servers = json_array(), *seen = json_object();

	for (size_t i = 0; i < rep->n_ranks; i++) {
		const char *addr = rep->ranks[i]->control_addr;

		if (json_object_get(seen, addr) == NULL &&
		    json_object_set_new(seen, addr, json_true()) == 0)
			json_array_append_new(servers, json_string(addr));
	}
	peers_set_servers(peers, servers);
}

/* For other servers (peers.h). It needs no management service. */
int
do_server_engines(struct call *call)
{
	call->response = peers_answer(call->api->c.peers, call->req);
	return 0;
}

int
do_system_query(struct call *call)
{
	Mgmt__SystemQueryReq req = MGMT__SYSTEM_QUERY_REQ__INIT;
	Mgmt__SystemQueryRep *rep = NULL;
	struct session *s = NULL;
	json_t *members, *replicas;
	char provider[32] = "";
	uint32_t leader = MGMT_RANK_NONE;
	int rc;

	req.ranks = (char *)str_of(call, "ranks");
	rc = call_session(call, &s);
	if (rc == 0)
		rc = session_call(s, OPC_MS_SYSTEM_QUERY, &req.base,
				  &mgmt__system_query_rep__descriptor, (ProtobufCMessage **)&rep,
				  MS_SHORT_MS);
	if (rc == -DER_INVAL) {
		call_session_end(call, s);
		return fail(call, rc, "'%s' is not a list of ranks", req.ranks);
	}
	if (rc == 0) {
		members = members_ms(call->api, rep);
		leader = rep->leader_rank;
		if (req.ranks[0] == '\0')
			servers_remember(call->api->c.peers, rep);
		replicas = cli_json_ranks(rep->replica_ranks, rep->n_replica_ranks);
		mgmt__system_query_rep__free_unpacked(rep, NULL);
	} else {
		members = members_local(call);
		replicas = json_array();
	}
	if (call->api->c.net != NULL)
		snprintf(provider, sizeof(provider), "ofi+%s", net_provider(call->api->c.net));
	call->response = json_pack(
	    "{s:o,s:[s],s:s,s:o,s:I,s:b,s:o}", "members", members, "providers", provider,
	    "sys_self_heal_policy", "exclude;pool_exclude;pool_rebuild", "replicas", replicas,
	    "leader", leader == MGMT_RANK_NONE ? (json_int_t)-1 : (json_int_t)leader, "service_up",
	    rc == 0, "servers", peers_servers(call->api->c.peers));
	json_object_set_new(call->response, "formatted",
			    json_boolean(sup_is_member(call->api->c.sup)));
	if (bool_of(call, "health"))
		verdict_add(call->api, rc == 0 ? s : NULL, call->response);
	call_session_end(call, s);
	return 0;
}

static json_t *
stop_results(struct call *call, const char *action, const uint32_t *ranks, size_t nr)
{
	json_t *results = json_array();
	uint32_t i;

	for (i = 0; i < sup_engine_nr(call->api->c.sup); i++) {
		struct sup_engine e;
		bool failed;

		sup_snapshot(call->api->c.sup, i, &e);
		if (e.rank == MGMT_RANK_NONE || (nr != 0 && !u32s_has(ranks, nr, e.rank)))
			continue;
		failed = strcmp(action, "start") == 0 && has_given_up(&e);
		if (strcmp(action, "start") == 0 && e.state == SYS_ST_READY) {
			failed = true;
			snprintf(
			    e.error, sizeof(e.error),
			    "it runs, but has not joined; the management service may need more "
			    "of its ranks");
		}
		if (strcmp(action, "stop") == 0 && e.pid != 0) {
			failed = true;
			snprintf(e.error, sizeof(e.error),
				 "its process %d still runs; if a device hangs, restart the node",
				 e.pid);
		}
		if (failed && e.state == SYS_ST_AWAIT_FORMAT &&
		    !storage_formatted(call->api->c.conf->engines[i].scm_dir))
			snprintf(e.error, sizeof(e.error),
				 "storage is empty or incomplete; mount it, or run 'dmg storage "
				 "format --replace'");
		json_array_append_new(results,
				      json_pack("{s:s,s:I,s:s,s:b,s:o,s:s}", "addr",
						call->api->c.control_addr, "rank",
						(json_int_t)e.rank, "action", action, "errored",
						failed, "msg", cli_json_text(failed ? e.error : ""),
						"state", rank_state_name(e.state)));
	}
	return results;
}

void
wait_states(struct call *call, const uint32_t *ranks, size_t nr, bool running)
{
	uint32_t tries, i;

	for (tries = 0; tries < 600; tries++) {
		bool all = true;

		for (i = 0; i < sup_engine_nr(call->api->c.sup); i++) {
			struct sup_engine e;

			sup_snapshot(call->api->c.sup, i, &e);
			if (nr != 0 && !u32s_has(ranks, nr, e.rank))
				continue;
			all = all && (running ? e.state == SYS_ST_JOINED ||
						    e.state == SYS_ST_STOPPED || has_given_up(&e)
					      : e.pid == 0);
		}
		if (all)
			return;
		usleep(50000);
	}
}

int
do_system_stop(struct call *call)
{
	Mgmt__SystemStopReq req = MGMT__SYSTEM_STOP_REQ__INIT;
	Mgmt__SystemStopRep *rep = NULL;
	int rc;

	req.ranks = ranks_of(call, "ranks", &req.n_ranks);
	req.force = bool_of(call, "force");
	req.may_refuse = true;
	rc = call_ask(call, OPC_MS_SYSTEM_STOP, &req.base, &mgmt__system_stop_rep__descriptor, &rep,
		      MS_CHANGE_MS);
	if (rc == 0 && rep->status != 0)
		rc = fail(call, rep->status, "system stop failed: %s", rep->reason);
	else if (rc == -DER_NONEXIST)
		rc = fail(call, rc, "a rank in the list is not a member of the system");
	else if (rc != 0 && call->error[0] == '\0')
		rc = fail_der(call, rc, "system stop failed");
	return rc != 0 ? rc : do_system_stopped(call);
}

int
do_system_stopped(struct call *call)
{
	size_t nr;
	uint32_t *ranks = ranks_of(call, "ranks", &nr);
	struct sup *sup = call->api->c.sup;
	int pids[SERVER_ENGINE_MAX];

	for (uint32_t i = 0; i < sup_engine_nr(sup); i++) {
		struct sup_engine e;

		sup_snapshot(sup, i, &e);
		pids[i] = nr == 0 || u32s_has(ranks, nr, e.rank) ? e.pid : 0;
	}
	wait_states(call, ranks, nr, false);
	for (uint32_t i = 0; i < sup_engine_nr(sup); i++)
		sup_kill(sup, i, pids[i]);
	call->response = json_pack("{s:o}", "results", stop_results(call, "stop", ranks, nr));
	return 0;
}

int
do_system_start(struct call *call)
{
	size_t nr;
	uint32_t *ranks = ranks_of(call, "ranks", &nr);

	/* dmg may ask a server under two names, and both answers must be final. */
	sup_start_ranks(call->api->c.sup, ranks, nr);
	wait_states(call, ranks, nr, true);
	call->response = json_pack("{s:o}", "results", stop_results(call, "start", ranks, nr));
	return 0;
}

static void
results_respond(struct call *call, const uint32_t *ranks, size_t nr, const char *action)
{
	json_t *results = json_array();

	for (size_t i = 0; i < nr; i++)
		json_array_append_new(results,
				      json_pack("{s:I,s:s,s:b,s:s}", "rank", (json_int_t)ranks[i],
						"action", action, "errored", 0, "msg", ""));
	call->response = json_pack("{s:o}", "results", results);
}

int
do_system_accept_storage(struct call *call)
{
	Mgmt__StorageAcceptReq req = MGMT__STORAGE_ACCEPT_REQ__INIT;
	int rc;

	req.ranks = ranks_of(call, "ranks", &req.n_ranks);
	if (req.n_ranks == 0)
		return fail(call, -DER_INVAL, "name the ranks with --ranks or --rank-hosts");
	rc = call_ask(call, OPC_MS_STORAGE_ACCEPT, &req.base, NULL, NULL, MS_CHANGE_MS);
	if (rc == -DER_NONEXIST)
		rc = fail(call, rc, "a rank in the list is not a member of the system");
	else if (rc == -DER_MISMATCH)
		rc = fail(
		    call, rc,
		    "a rank in the list is newer than the management service, so that would mix "
		    "old and new data; 'dmg system query' says how to recover the service");
	else if (rc != 0 && call->error[0] == '\0')
		rc = fail_der(call, rc, "system accept-storage failed");
	results_respond(call, req.ranks, req.n_ranks, "accept-storage");
	return rc;
}

int
do_system_exclude(struct call *call)
{
	Mgmt__SystemExcludeReq req = MGMT__SYSTEM_EXCLUDE_REQ__INIT;
	int rc;

	req.clear = bool_of(call, "clear");
	req.ranks = ranks_of(call, "ranks", &req.n_ranks);
	if (req.n_ranks == 0)
		return fail(call, -DER_INVAL, "name the ranks with --ranks or --rank-hosts");
	rc = call_ask(call, OPC_MS_SYSTEM_EXCLUDE, &req.base, NULL, NULL, MS_CHANGE_MS);
	if (rc == -DER_NONEXIST)
		rc = fail(call, rc, "a rank in the list is not a member of the system");
	results_respond(call, req.ranks, req.n_ranks, req.clear ? "clear-exclude" : "exclude");
	return rc;
}
