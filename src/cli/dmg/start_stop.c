/*
 * dmg system start and stop over several servers. Each server starts its own engines and knows when
 * they have ended, so dmg asks all of them and merges their results by rank.
 */
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "cli/dmg/dmg.h"

struct change {
	struct cli *cli;
	const char *action;
	const json_t *req;
	json_t *system;  /* the last answer to system-query */
	json_t *asked;   /* by host: its error, or null */
	json_t *results; /* ordered by rank */
};

static bool
wanted(const struct change *c, const json_t *member)
{
	const json_t *ranks = json_object_get(c->req, "ranks");

	return ranks == NULL || json_array_has(ranks, json_object_get(member, "rank"));
}

/* Insert a rank's result in order. Returns false if the rank has one already. */
static bool
result_add(struct change *c, json_t *result)
{
	size_t i = json_array_size(c->results);
	uint64_t rank = json_u64(result, "rank");

	while (i > 0 && json_u64(json_array_get(c->results, i - 1), "rank") > rank)
		i--;
	if (i > 0 && json_u64(json_array_get(c->results, i - 1), "rank") == rank)
		return false;
	return json_array_insert(c->results, i, result) == 0;
}

static void
results_add(struct change *c, const json_t *rep)
{
	const json_t *results = json_object_get(rep, "results");

	for (size_t i = 0; i < json_array_size(results); i++)
		result_add(c, json_array_get(results, i));
}

static bool
service_up(const struct change *c)
{
	return json_is_true(json_object_get(c->system, "service_up"));
}

static int
system_query(struct change *c, const char *what)
{
	json_decref(c->system);
	c->system = NULL;
	return dmg_call(c->cli, "system-query", NULL, DMG_QUERY_MS, what, &c->system);
}

static void
host_add(struct change *c, json_t *hosts, json_t *host)
{
	const char *name = json_string_value(host);

	if (name != NULL && json_object_get(c->asked, name) == NULL &&
	    json_object_set_new(c->asked, name, json_null()) == 0)
		json_array_append(hosts, host);
}

/* Add the servers of the wanted ranks that have no result yet to `hosts`. Without the management
 * service nobody knows which those are, so it then adds all servers that dmg or the answering
 * server has heard of. */
static int
hosts_left(struct change *c, json_t *hosts)
{
	const json_t *members = json_object_get(c->system, "members");
	json_auto_t *all = NULL;
	int rc;

	for (size_t i = 0; service_up(c) && i < json_array_size(members); i++) {
		const json_t *m = json_array_get(members, i);

		if (wanted(c, m) && !dmg_has_rank(c->results, json_u64(m, "rank")))
			host_add(c, hosts, json_object_get(m, "addr"));
	}
	if (service_up(c))
		return 0;
	rc = dmg_hosts(c->cli, &all);
	json_array_extend(all, json_object_get(c->system, "servers"));
	for (size_t i = 0; i < json_array_size(all); i++)
		host_add(c, hosts, json_array_get(all, i));
	return rc;
}

/* Call a method on these hosts, and collect their results. It takes over the reference to
 * `hosts`. */
static int
call_hosts(struct change *c, json_t *hosts, const char *method)
{
	struct dmg_answers answers;
	int rc = dmg_call_all(c->cli, hosts, method, c->req, DMG_CHANGE_MS, &answers);

	for (uint32_t i = 0; i < answers.nr; i++) {
		const struct http_answer *a = &answers.all[i];

		json_object_set_new(c->asked, a->host,
				    a->rc != 0 ? json_string(a->err) : json_null());
		results_add(c, a->response);
	}
	dmg_answers_free(&answers);
	json_decref(hosts);
	return rc;
}

static int
call_hosts_left(struct change *c, const char *method)
{
	json_auto_t *hosts = json_array();
	int rc = hosts_left(c, hosts);

	return rc != 0 ? rc : call_hosts(c, json_incref(hosts), method);
}

/* Drop the results of ranks that are no longer members. The server of a removed rank may still run,
 * and answers for it. */
static void
removed_drop(struct change *c)
{
	const json_t *members = json_object_get(c->system, "members");
	size_t i = 0;

	while (i < json_array_size(c->results)) {
		if (dmg_has_rank(members, json_u64(json_array_get(c->results, i), "rank")))
			i++;
		else
			json_array_remove(c->results, i);
	}
}

/* Complete the results and free the state. Each wanted rank that has no result gets an error,
 * usually because its server has not answered. */
static int
finish(struct change *c, int rc, json_t **ret)
{
	const json_t *members = json_object_get(c->system, "members");
	uint32_t missing = 0;

	if (service_up(c) && json_object_get(c->req, "ranks") == NULL)
		removed_drop(c);
	for (size_t i = 0; rc == 0 && service_up(c) && i < json_array_size(members); i++) {
		const json_t *m = json_array_get(members, i);
		const char *why = json_str(c->asked, json_str(m, "addr"));
		json_auto_t *result = NULL;

		if (!wanted(c, m))
			continue;
		result =
		    json_pack("{s:s,s:O,s:s,s:b,s:s,s:s}", "addr", json_str(m, "addr"), "rank",
			      json_object_get(m, "rank"), "action", c->action, "errored", 1, "msg",
			      why[0] != '\0' ? why : "its server does not run this rank", "state",
			      json_str(m, "state"));
		missing += result_add(c, result) && why[0] != '\0';
	}
	if (rc == 0)
		*ret = json_pack("{s:O}", "results", c->results);
	if (rc == 0 && missing > 0)
		rc = cli_fail(c->cli, -DER_UNREACH, "the servers of %u ranks did not answer",
			      missing);
	json_decref(c->system);
	json_decref(c->asked);
	json_decref(c->results);
	return rc;
}

int
dmg_ranks_start(struct cli *cli, json_t *req, json_t **ret)
{
	struct change c = {cli, "start", req, .asked = json_object(), .results = json_array()};
	json_t *hosts = NULL;
	int rc = system_query(&c, "system start failed");
	bool was_up = service_up(&c);

	/* Ask the configured host list first, because dmg may not reach a server under the address
	 * that the server gives for itself. */
	if (rc == 0 && was_up && (rc = dmg_hosts(cli, &hosts)) == 0)
		rc = call_hosts(&c, hosts, "system-start");
	if (rc == 0)
		rc = call_hosts_left(&c, "system-start");
	if (rc == 0 && !was_up)
		rc = system_query(&c, "system start failed");
	if (rc == 0 && !was_up)
		rc = call_hosts_left(&c, "system-start");
	rc = finish(&c, rc, ret);
	json_decref(req);
	return rc;
}

int
dmg_ranks_stop(struct cli *cli, json_t *req, json_t **ret)
{
	struct change c = {cli, "stop", req, .asked = json_object(), .results = json_array()};
	json_auto_t *rep = NULL;
	int rc = system_query(&c, "system stop failed");

	if (rc == 0)
		rc = dmg_call(cli, "system-stop", json_incref(req), DMG_CHANGE_MS,
			      "system stop failed", &rep);
	results_add(&c, rep);
	if (rc == 0)
		rc = call_hosts_left(&c, "system-stopped");
	rc = finish(&c, rc, ret);
	json_decref(req);
	return rc;
}
