/*
 * Adds the findings of health to this server's answers. They normally come from the management
 * service. If that does not answer, the server makes a finding of that, and adds those that follow
 * from the states of the ranks.
 */
#include <stdcountof.h>

#include <daos_errno.h>

#include "toolkit/cmdline/cli.h"
#include "toolkit/health/show.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/control/health/health.h"
#include "server/control/monitor/monitor_internal.h"
#include "server/mgmt/health/findings.h"

enum { JUDGE_MS = 5000 };

static const char *const state_names[] = {
    [SYS_ST_UNKNOWN] = "unknown",
    [SYS_ST_AWAIT_FORMAT] = "awaitformat",
    [SYS_ST_STARTING] = "starting",
    [SYS_ST_READY] = "ready",
    [SYS_ST_JOINED] = "joined",
    [SYS_ST_STOPPING] = "stopping",
    [SYS_ST_STOPPED] = "stopped",
    [SYS_ST_EXCLUDED] = "excluded",
    [SYS_ST_ERRORED] = "errored",
    [SYS_ST_UNRESPONSIVE] = "unresponsive",
    [SYS_ST_ADMIN_EXCLUDED] = "adminexcluded",
};
#define STATE_NR (countof(state_names))

const char *
rank_state_name(uint32_t state)
{
	return state_names[state < STATE_NR ? state : SYS_ST_UNKNOWN];
}

static uint32_t
state_of(const json_t *member)
{
	uint32_t state = STATE_NR - 1;

	while (state > 0 && strcmp(json_str(member, "state"), state_names[state]) != 0)
		state--;
	return state;
}

/* --- when the service gives no findings --- */

/* Add the findings that follow from the ranks' states. Empty storage is left out while the service
 * is down, because it can be replaced only while the service is up. */
static void
members_judge(struct findings *f, const json_t *members, bool up)
{
	size_t nr = json_array_size(members);
	Health__RankState *states = arena_alloc(f->arena, nr * sizeof(*states));
	Health__RankState **list = arena_alloc(f->arena, nr * sizeof(Health__RankState *));

	if (states == NULL || list == NULL)
		return;
	for (size_t i = 0; i < nr; i++) {
		states[i].rank = (uint32_t)number_at(json_array_get(members, i), "rank");
		states[i].state = state_of(json_array_get(members, i));
		if (!up && states[i].state == SYS_ST_AWAIT_FORMAT)
			states[i].state = SYS_ST_UNKNOWN;
		list[i] = &states[i];
	}
	findings_add_states(f, list, nr);
}

static size_t
empty_nr(const json_t *members)
{
	size_t nr = 0;

	for (size_t i = 0; i < json_array_size(members); i++)
		nr += state_of(json_array_get(members, i)) == SYS_ST_AWAIT_FORMAT;
	return nr;
}

json_t *
verdict_of_own(const json_t *system, int rc, bool no_system)
{
	static const Health__Finding empty = {
	    .kind = "server_empty",
	    .severity = HEALTH_CRITICAL,
	    .text = "The storage of this server is empty. Mount it, or format it if it is meant to "
		    "be new.",
	    .command = "dmg storage format"};
	static const Health__Finding lost = {
	    .kind = "server_empty",
	    .severity = HEALTH_CRITICAL,
	    .text =
		"This server finds storage empty, and other servers may have a system. Mount the "
		"storage and start all servers. If it is lost, see on any server what is left.",
	    .command = "daos_server ms status"};
	static const Health__Finding down = {
	    .kind = "service_down",
	    .severity = HEALTH_CRITICAL,
	    .text =
		"The management service does not answer. Without a majority of its replicas, no "
		"engine serves I/O. If their storage is lost, run 'daos_server ms status' on a "
		"server.",
	    .command = "dmg system start"};
	static const Health__Finding late = {
	    .kind = "service_slow",
	    .severity = HEALTH_WARNING,
	    .text = "The management service has not judged the system's health in time.",
	    .command = "dmg system query"};
	const json_t *members = json_object_get(system, "members");
	bool up = json_flag(system, "service_up");
	struct arena arena = {0};
	struct findings f = {.arena = &arena};
	json_t *list;

	if (!up && no_system && empty_nr(members) > 0 &&
	    empty_nr(members) == json_array_size(members)) {
		findings_add(&f, &empty);
	} else {
		findings_add(&f, up ? &late : &down);
		if (!up && empty_nr(members) > 0)
			findings_add(&f, &lost);
		members_judge(&f, members, up);
	}
	list = findings_json(f.list, f.nr);
	arena_fini(&arena);
	return list;
}

/* If the "empty" storage holds data of the original DAOS, say that in the finding's text. Its kind
 * and command stay, because playbooks act on them. The format then refuses. */
static void
original_explain(const struct api *api, json_t *finding)
{
	if (strcmp(json_str(finding, "kind"), "server_empty") != 0)
		return;
	for (uint32_t i = 0; i < sup_engine_nr(api->c.sup); i++) {
		const char *dir = api->c.conf->engines[i].scm_mount;
		char text[CONF_ERR_LEN];

		if (!original_found(dir))
			continue;
		snprintf(text, sizeof(text),
			 "%.200s holds data of DAOS, which this server cannot read. Copy that data "
			 "first: a format needs --force, and erases it.",
			 dir);
		json_object_set_new(finding, "text", cli_json_text(text));
		return;
	}
}

static json_t *
judge_here(struct api *api, const json_t *system, int rc)
{
	struct peers_view others;
	json_t *findings;

	peers_view(api->c.peers, &others);
	findings = verdict_of_own(system, rc, others.member[0] == '\0' && others.silent[0] == '\0');
	for (size_t i = 0; i < json_array_size(findings); i++)
		original_explain(api, json_array_get(findings, i));
	return findings;
}

/* --- when it does --- */

static void
members_update(json_t *members, const Health__Reply *rep)
{
	json_array_each (member, members) {
		for (size_t k = 0; k < rep->n_ranks; k++) {
			if (rep->ranks[k]->rank != number_at(member, "rank"))
				continue;
			json_object_set_new(member, "state",
					    json_string(rank_state_name(rep->ranks[k]->state)));
			json_object_set_new(member, "info", cli_json_text(rep->ranks[k]->reason));
		}
	}
}

void
verdict_add(struct api *api, struct session *s, json_t *system)
{
	struct report *report = s != NULL ? mem_new(struct report) : NULL;
	Health__Request req = HEALTH__REQUEST__INIT;
	Health__Reply *rep = NULL;
	json_t *findings;
	int rc = -DER_UNREACH;

	if (report != NULL) {
		report_make(api, report);
		req.report = &report->msg;
		rc = session_call(s, OPC_MS_HEALTH, &req.base, &health__reply__descriptor,
				  (ProtobufCMessage **)&rep, JUDGE_MS);
		free(report);
	}
	if (rc == 0) {
		members_update(json_object_get(system, "members"), rep);
		findings = findings_json(rep->findings, rep->n_findings);
		if (rep->clients_case == HEALTH__REPLY__CLIENTS_CLIENT_NODE_NR)
			json_object_set_new(system, "client_nodes",
					    json_integer(rep->client_node_nr));
		health__reply__free_unpacked(rep, NULL);
	} else {
		findings = judge_here(api, system, rc);
	}
	json_object_set_new(system, "healthy", json_boolean(findings_healthy(findings)));
	json_object_set_new(system, "findings", findings);
}
