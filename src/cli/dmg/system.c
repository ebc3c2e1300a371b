/* dmg system: the ranks of the system, starting and stopping them. */
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "cli/dmg/dmg.h"
#include "toolkit/cmdline/units.h"
#include "toolkit/control/hostlist.h"
#include "toolkit/health/show.h"

static const struct {
	const char *word;  /* in JSON */
	const char *title; /* for people */
} states[] = {
    {"unknown", "Unknown"},
    {"awaitformat", "AwaitFormat"},
    {"starting", "Starting"},
    {"ready", "Ready"},
    {"joined", "Joined"},
    {"stopping", "Stopping"},
    {"stopped", "Stopped"},
    {"excluded", "Excluded"},
    {"adminexcluded", "AdminExcluded"},
    {"errored", "Errored"},
    {"unresponsive", "Unresponsive"},
    {"checkerstarted", "CheckerStarted"},
};

static const char *
state_title(const char *word)
{
	size_t i;

	for (i = 0; i < sizeof(states) / sizeof(states[0]); i++)
		if (strcasecmp(states[i].word, word) == 0)
			return states[i].title;
	return "Unknown";
}

/* --- which members are shown --- */

static int
check_states(struct cli *cli)
{
	const char *p = cli_value(cli, "with-states");

	while (p != NULL && *p != '\0') {
		size_t n = strcspn(p, ",");
		size_t i;

		for (i = 0; i < sizeof(states) / sizeof(states[0]); i++)
			if (strlen(states[i].word) == n && strncasecmp(states[i].word, p, n) == 0)
				break;
		if (i == sizeof(states) / sizeof(states[0]))
			return cli_fail(cli, -DER_INVAL, "--with-states: '%.*s' is not a state",
					(int)n, p);
		p += n + (p[n] == ',');
	}
	return 0;
}

static bool
in_states(const char *list, const char *word)
{
	size_t len = strlen(word);

	while (*list != '\0') {
		size_t n = strcspn(list, ",");

		if (n == len && strncasecmp(list, word, n) == 0)
			return true;
		list += n + (list[n] == ',');
	}
	return false;
}

/* No ranks mean all. A server whose engines are all stopped answers with all that it has. */
static bool
shown(struct cli *cli, const json_t *member, const json_t *ranks)
{
	const char *state = json_str(member, "state");
	const char *list = cli_value(cli, "with-states");

	if (json_array_size(ranks) > 0 && !json_array_has(ranks, json_object_get(member, "rank")))
		return false;
	if (cli_flag(cli, "not-ok") && strcmp(state, "joined") == 0)
		return false;
	return list == NULL || in_states(list, state);
}

static void
members_filter(struct cli *cli, json_t *members, const json_t *ranks)
{
	size_t i = 0;

	while (i < json_array_size(members)) {
		if (shown(cli, json_array_get(members, i), ranks))
			i++;
		else
			json_array_remove(members, i);
	}
}

/* --- ranks by host --- */

/* addr: "ADDRESS:PORT" of a member; host: a name or an address, a port after it counts for nothing.
 */
static bool
addr_is_of(const char *addr, const char *host)
{
	char name[HOST_NAME_LEN], other[HOST_NAME_LEN];
	uint16_t port;

	return host_split(addr, name, &port) && host_split(host, other, &port) &&
	       hosts_same(name, other);
}

static int
ranks_of_hosts(struct cli *cli, const char *list, json_t **ret)
{
	json_auto_t *rep = NULL, *ranks = json_array();
	char **hosts = NULL;
	uint32_t nr = 0, i;
	int rc = hosts_expand(list, &hosts, &nr);

	if (rc != 0)
		rc = cli_fail(cli, rc, "--rank-hosts: '%s' is not a list of hosts", list);
	if (rc == 0)
		rc = dmg_call(cli, "system-query", NULL, DMG_QUERY_MS, NULL, &rep);
	for (i = 0; rc == 0 && i < nr; i++) {
		size_t before = json_array_size(ranks);

		json_array_each (m, json_object_get(rep, "members"))
			if (addr_is_of(json_str(m, "addr"), hosts[i]))
				json_array_append(ranks, json_object_get(m, "rank"));
		if (json_array_size(ranks) == before)
			rc = cli_fail(cli, -DER_NONEXIST, "--rank-hosts: '%s' has no ranks",
				      hosts[i]);
	}
	hosts_free(hosts, nr);
	if (rc == 0)
		*ret = json_incref(ranks);
	return rc;
}

/* --ranks or --rank-hosts; NULL in *ret: all. */
static int
ranks_wanted(struct cli *cli, json_t **ret)
{
	const char *hosts = cli_value(cli, "rank-hosts");

	if (hosts == NULL)
		return dmg_ranks_opt(cli, ret);
	if (cli_value(cli, "ranks") != NULL)
		return cli_fail(cli, -DER_INVAL, "--ranks and --rank-hosts cannot be combined");
	return ranks_of_hosts(cli, hosts, ret);
}

/* --- output --- */

/* Ranks grouped by what value() says of each; one row per group, in order of first appearance. */
static void
print_grouped(struct cli *cli, const json_t *list, const char *const *titles, uint32_t col_nr,
	      void (*cells)(const json_t *m, const char **out))
{
	struct cli_table *t = cli_table_create(titles, col_nr);
	size_t nr = json_array_size(list);
	bool *done = calloc(nr + 1, sizeof(*done));
	uint32_t *ranks = calloc(nr + 1, sizeof(*ranks));
	size_t i, j;
	uint32_t c;

	for (i = 0; t != NULL && done != NULL && ranks != NULL && i < nr; i++) {
		const char *mine[8] = {NULL}, *other[8] = {NULL};
		uint32_t rank_nr = 0;
		char *text;

		if (done[i])
			continue;
		cells(json_array_get(list, i), mine + 1);
		for (j = i; j < nr; j++) {
			bool same = true;

			cells(json_array_get(list, j), other + 1);
			for (c = 1; c < col_nr; c++)
				same = same && strcmp(mine[c], other[c]) == 0;
			if (!same)
				continue;
			done[j] = true;
			ranks[rank_nr++] = json_u64(json_array_get(list, j), "rank");
		}
		text = cli_ranks_text(ranks, rank_nr, true);
		mine[0] = text;
		cli_table_row(t, mine);
		free(text);
	}
	cli_table_end(t, cli_out(cli), NULL);
	free(done);
	free(ranks);
	fprintf(cli_out(cli), "\n");
}

static void
cells_state(const json_t *m, const char **out)
{
	out[0] = state_title(json_str(m, "state"));
}

static void
cells_result(const json_t *m, const char **out)
{
	out[0] = json_str(m, "action");
	out[1] = json_is_true(json_object_get(m, "errored")) ? json_str(m, "msg") : "OK";
}

static const char *
encryption_text(const json_t *member, char text[48])
{
	const json_t *what = json_object_get(member, "encryption");
	bool fabric = json_is_true(json_object_get(what, "fabric"));

	if (!json_is_object(what))
		return "unknown";
	if (!json_is_true(json_object_get(what, "storage")))
		return fabric ? "fabric" : "none";
	snprintf(text, 48, "storage:%.8s%s", json_str(what, "key_id"), fabric ? ",fabric" : "");
	return text;
}

static void
print_members(struct cli *cli, const json_t *members)
{
	static const char *const titles[] = {"Rank",         "UUID",  "Control Address",
					     "Fault Domain", "State", "Release",
					     "Encryption",   "API",   "Reason"};
	struct cli_table *t = cli_table_create(titles, 9);

	json_array_each (m, members) {
		char rank[16], encryption[48];
		const char *row[] = {rank,
				     json_str(m, "uuid"),
				     json_str(m, "addr"),
				     json_str(m, "fault_domain"),
				     state_title(json_str(m, "state")),
				     json_str(m, "release")[0] != '\0' ? json_str(m, "release")
								       : "unknown",
				     encryption_text(m, encryption),
				     DAOS_VERSION_STR, /* the same in every release */
				     json_str(m, "info")};

		snprintf(rank, sizeof(rank), "%u", (unsigned)json_u64(m, "rank"));
		cli_table_row(t, row);
	}
	cli_table_end(t, cli_out(cli), NULL);
	fprintf(cli_out(cli), "\n");
}

/* A server advises a plain format only if no other server may have a system. Playbooks format when
 * they see the error, so it must not appear otherwise. */
static bool
is_uninitialized(const json_t *system)
{
	const json_t *first = json_array_get(json_object_get(system, "findings"), 0);

	return !json_is_true(json_object_get(system, "formatted")) &&
	       strcmp(json_str(first, "kind"), "server_empty") == 0 &&
	       strcmp(json_str(first, "command"), "dmg storage format") == 0;
}

static int
run_query(struct cli *cli)
{
	static const char *const titles[] = {"Rank", "State"};
	json_auto_t *ranks = NULL;
	json_t *rep = NULL, *members;
	char *text;
	int rc;

	rc = check_states(cli);
	if (rc == 0)
		rc = ranks_wanted(cli, &ranks);
	if (rc != 0)
		return rc;
	text = cli_json_ranks_text(ranks, false);
	rc = dmg_call(cli, "system-query",
		      json_pack("{s:s,s:b}", "ranks", text == NULL ? "" : text, "health", 1),
		      DMG_QUERY_MS, "system query failed", &rep);
	free(text);
	if (rc != 0)
		return rc;
	if (is_uninitialized(rep))
		rc = cli_fail(cli, -DER_MISC, "system is uninitialized (storage format required?)");
	else if (!json_is_true(json_object_get(rep, "service_up")))
		fprintf(stderr, "NOTE: the management service does not answer; this is what the "
				"server itself knows of its ranks\n");
	members = json_object_get(rep, "members");
	members_filter(cli, members, ranks);
	if (cli_flag(cli, "verbose"))
		dmg_releases_add(cli, members);
	if (json_array_size(members) == 0)
		fprintf(cli_out(cli), "Query matches no ranks in system\n");
	else if (cli_flag(cli, "verbose"))
		print_members(cli, members);
	else
		print_grouped(cli, members, titles, 2, cells_state);
	/* Not among the tables, which scripts read. */
	fflush(cli_out(cli));
	if (!cli_json(cli))
		findings_print(stderr, json_object_get(rep, "findings"), cli_flag(cli, "verbose"));
	json_object_del(rep, "replicas");
	json_object_del(rep, "leader");
	json_object_del(rep, "formatted");
	json_object_del(rep, "service_up");
	json_object_del(rep, "servers");
	cli_respond(cli, rep);
	return rc;
}

static int
fail_for_results(struct cli *cli, const json_t *results)
{
	size_t nr = 0;

	for (size_t i = 0; i < json_array_size(results); i++)
		nr += json_is_true(json_object_get(json_array_get(results, i), "errored"));
	if (nr == 0)
		return 0;
	return cli_fail(cli, -DER_MISC, "%zu of %zu ranks failed; their results say why", nr,
			json_array_size(results));
}

/* req: what the method takes besides the ranks. */
static int
run_change(struct cli *cli, int (*call)(struct cli *cli, json_t *req, json_t **ret), json_t *req)
{
	static const char *const titles[] = {"Rank", "Operation", "Result"};
	json_t *ranks = NULL;
	json_t *rep = NULL;
	json_t *results;
	char *unknown = NULL;
	size_t rank_nr;
	int rc;

	rc = ranks_wanted(cli, &ranks);
	if (rc != 0) {
		json_decref(req);
		return rc;
	}
	rank_nr = json_array_size(ranks);
	if (ranks != NULL)
		json_object_set_new(req, "ranks", ranks);
	rc = call(cli, req, &rep);
	if (rep == NULL)
		return rc;
	results = json_object_get(rep, "results");
	if (json_array_size(results) == 0)
		fprintf(cli_out(cli), "No results returned\n");
	else
		print_grouped(cli, results, titles, 3, cells_result);
	if (rc == 0)
		rc = fail_for_results(cli, results);
	if (rc == 0 && json_array_size(results) < rank_nr &&
	    (unknown = dmg_unknown_ranks(cli)) != NULL)
		cli_warn(cli, DMG_UNKNOWN_RANKS_F, unknown);
	free(unknown);
	cli_respond(cli, rep);
	return rc;
}

static int
run_stop(struct cli *cli)
{
	return run_change(cli, dmg_ranks_stop, json_pack("{s:b}", "force", cli_flag(cli, "force")));
}

static int
run_start(struct cli *cli)
{
	return run_change(cli, dmg_ranks_start, json_object());
}

static int
call_restart(struct cli *cli, json_t *req, json_t **ret)
{
	json_auto_t *stopped = NULL;
	int rc = dmg_ranks_stop(cli, json_incref(req), &stopped);

	if (rc == 0)
		return dmg_ranks_start(cli, req, ret);
	json_decref(req);
	return rc;
}

static int
run_restart(struct cli *cli)
{
	json_auto_t *ranks = NULL;
	int rc;

	if (!cli_flag(cli, "rolling") && !cli_flag(cli, "force"))
		return cli_fail(
		    cli, -DER_INVAL,
		    "add --rolling to keep the system serving, or --force to restart the "
		    "ranks all at once");
	if (!cli_flag(cli, "rolling"))
		return run_change(cli, call_restart, json_object());
	rc = ranks_wanted(cli, &ranks);
	return rc != 0 ? rc : dmg_restart_rolling(cli, ranks);
}

/* exclude, clear-exclude and accept-storage, which only the management service has to know. */
static int
call_service(struct cli *cli, json_t *req, json_t **ret)
{
	const char *verb = cli_command(cli);
	char what[48];

	snprintf(what, sizeof(what), "system %s failed", verb);
	if (strcmp(verb, "clear-exclude") == 0)
		json_object_set_new(req, "clear", json_true());
	return dmg_call(
	    cli, strcmp(verb, "accept-storage") == 0 ? "system-accept-storage" : "system-exclude",
	    req, DMG_CHANGE_MS, what, ret);
}

static int
run_on_service(struct cli *cli)
{
	return run_change(cli, call_service, json_object());
}

/* drain, reintegrate and remove */
static int
run_on_pools(struct cli *cli)
{
	const char *op = cli_command(cli);
	json_t *ranks = NULL;
	int rc = ranks_wanted(cli, &ranks);

	if (rc == 0 && ranks == NULL)
		rc = cli_fail(cli, -DER_INVAL, "name the ranks with --ranks or --rank-hosts");
	if (rc != 0)
		return rc;
	return strcmp(op, "remove") == 0 ? dmg_ranks_remove(cli, ranks)
					 : dmg_all_pools_change(cli, op, ranks);
}

static void
addrs_print(FILE *out, const char *title, const json_t *addrs)
{
	fputs(title, out);
	for (size_t i = 0; i < json_array_size(addrs); i++)
		fprintf(out, "%s%s", i == 0 ? "" : ",",
			json_string_value(json_array_get(addrs, i)));
	fputc('\n', out);
}

static int
run_leader(struct cli *cli)
{
	json_auto_t *rep = NULL;
	json_auto_t *addrs = json_array();
	json_auto_t *down = json_array();
	const char *leader = "";
	int rc;

	rc = dmg_call(cli, "system-query", NULL, DMG_QUERY_MS, "system leader-query failed", &rep);
	if (rc != 0)
		return rc;
	json_array_each (m, json_object_get(rep, "members")) {
		json_t *addr = json_object_get(m, "addr");

		if (json_equal(json_object_get(m, "rank"), json_object_get(rep, "leader")))
			leader = json_str(m, "addr");
		json_array_each (replica, json_object_get(rep, "replicas")) {
			if (!json_equal(json_object_get(m, "rank"), replica))
				continue;
			/* Ranks of one server have one address. */
			if (!json_array_has(addrs, addr))
				json_array_append(addrs, addr);
			if (strcmp(json_str(m, "state"), "joined") != 0 &&
			    !json_array_has(down, addr))
				json_array_append(down, addr);
		}
	}
	if (!cli_flag(cli, "down-replicas")) {
		fprintf(cli_out(cli), "Current Leader: %s\n", leader);
		addrs_print(cli_out(cli), "   Replica Set: ", addrs);
	}
	addrs_print(cli_out(cli), "  Unresponsive Replicas: ", down);
	cli_respond(cli, json_pack("{s:s,s:O,s:O?}", "current_leader", leader, "replicas", addrs,
				   "down_replicas", json_array_size(down) > 0 ? down : NULL));
	return 0;
}

#define RANK_HOSTS_OPT                                                                             \
	{                                                                                          \
		"rank-hosts", 0, "HOSTS", "only the ranks of these hosts, as in node[1-8]", false  \
	}

static const struct cli_opt query_opts[] = {
    {"ranks", 'r', "RANKS", "only these, as in 0-3,7", false},
    RANK_HOSTS_OPT,
    {"verbose", 'v', NULL, "one row per rank with its address, fault domain and release", false},
    {"not-ok", 0, NULL, "only ranks that are not joined", false},
    {"with-states", 0, "STATES", "only ranks in these states", false},
    {0},
};
#define IGNORE_EXCLUDED_OPT                                                                        \
	{                                                                                          \
		.name = "ignore-admin-excluded",                                                   \
		.help = "leave out ranks that were excluded by hand",                              \
		.no_effect = "such a rank may run, and cannot join"                                \
	}
static const struct cli_opt start_opts[] = {
    {"ranks", 'r', "RANKS", "only these, as in 0-3,7", false},
    RANK_HOSTS_OPT,
    IGNORE_EXCLUDED_OPT,
    {0},
};
static const struct cli_opt stop_opts[] = {
    {"ranks", 'r', "RANKS", "only these, as in 0-3,7", false},
    RANK_HOSTS_OPT,
    IGNORE_EXCLUDED_OPT,
    {"force", 0, NULL,
     "do not wait for requests under way, and also stop ranks that would not start again", false},
    {0},
};
static const struct cli_opt restart_opts[] = {
    {"rolling", 0, NULL, "one fault domain after the other, each time with full redundancy", false},
    {"ranks", 'r', "RANKS", "only these, as in 0-3,7", false},
    RANK_HOSTS_OPT,
    {"force", 0, NULL, "although I/O pauses meanwhile", false},
    {0},
};
static const struct cli_opt exclude_opts[] = {
    {"ranks", 'r', "RANKS", "as in 0-3,7", false},
    RANK_HOSTS_OPT,
    {0},
};
static const struct cli_opt drain_opts[] = {
    {"ranks", 'r', "RANKS", "as in 0-3,7", false},
    RANK_HOSTS_OPT,
    DMG_OPT_WAIT,
    {"dry-run", 'n', NULL, "only print the warnings or the refusal", false},
    {0},
};
static const struct cli_opt pools_opts[] = {
    {"ranks", 'r', "RANKS", "as in 0-3,7", false},
    RANK_HOSTS_OPT,
    DMG_OPT_WAIT,
    {0},
};
static const struct cli_opt remove_opts[] = {
    {"ranks", 'r', "RANKS", "as in 0-3,7", false},
    RANK_HOSTS_OPT,
    {"force", 'f', NULL, "although data on ranks that are down is lost, or may not fit", false},
    {0},
};
static const struct cli_opt leader_opts[] = {
    {"down-replicas", 'N', NULL, "only the servers whose replicas are down", false},
    {0},
};
static const struct cli_opt cleanup_opts[] = {
    {"verbose", 'v', NULL, "the number of handles for each pool", false},
    {0},
};
static const struct cli_opt backup_opts[] = {
    {"path", 'p', "FILE", "the file, as for daos_server ms restore", false, 1},
    {0},
};
const struct cli_cmd dmg_system_cmds[] = {
    {"backup", NULL, "write the state of the management service to a file", "<file>", backup_opts,
     NULL, run_system_backup, 0, 1},
    {"accept-storage", NULL, "go on with restored storage, although newer data is lost", NULL,
     exclude_opts, NULL, run_on_service, 0, 0},
    {"bench", NULL, "measure all drives and links, and name the slow ones", NULL, dmg_bench_opts,
     NULL, run_system_bench, 0, 0},
    {"cleanup", NULL, "close all handles that were opened on a client machine", "<machine>",
     cleanup_opts, NULL, run_system_cleanup, 1, 1},
    {"clear-exclude", NULL, "let excluded ranks join again", NULL, exclude_opts, NULL,
     run_on_service, 0, 0},
    {"del-attr", NULL, "delete attributes of the system", "<name[,name...]>", NULL, NULL,
     run_system_change_attr, 1, 1},
    {"del-limit", NULL, "remove the limit of a user or job", NULL, dmg_job_opts, NULL,
     run_system_del_limit, 0, 0},
    {"drain", NULL, "drain ranks in every pool", NULL, drain_opts, NULL, run_on_pools, 0, 0},
    {"erase", NULL, "refused: empty the storage instead", NULL, NULL, NULL, run_system_erase, 0, 0,
     .section = CLI_FOR_SCRIPTS},
    {"evict", NULL, "close the handles of a user or job in all pools", NULL, dmg_job_opts, NULL,
     run_system_evict, 0, 0},
    {"exclude", NULL, "take ranks out of service, and keep them from joining", NULL, exclude_opts,
     NULL, run_on_service, 0, 0},
    {"get-attr", NULL, "attributes of the system", "[name[,name...]]", NULL, NULL,
     run_system_get_attr, 0, 1},
    {"get-prop", NULL, "properties of the system", "[name[,name...]]", NULL, NULL,
     run_system_get_prop, 0, 1},
    {"history", NULL, "who has changed the system, its pools and its containers", NULL,
     dmg_history_opts, NULL, run_system_history, 0, 0},
    {"leader-query", NULL, "where the management service's leader is", NULL, leader_opts, NULL,
     run_leader, 0, 0},
    {"list-keys", NULL, "the keys of agents and administrators, with their last use", NULL, NULL,
     NULL, run_system_list_keys, 0, 0},
    {"list-limits", NULL, "the limits of users and jobs, and the share of rebuilds", NULL, NULL,
     NULL, run_system_list_limits, 0, 0},
    {"list-pools", NULL, "the same as 'pool list'", NULL, dmg_pool_list_opts, NULL, run_pool_list,
     0, 0},
    {"query", NULL, "state of the ranks", NULL, query_opts, NULL, run_query, 0, 0},
    {"rebuild", NULL, "start or stop the rebuilds of all pools", NULL, NULL,
     dmg_system_rebuild_cmds, NULL, 0, 0},
    {"reintegrate", "reint", "reintegrate ranks in every pool", NULL, pools_opts, NULL,
     run_on_pools, 0, 0},
    {"remove", NULL, "retire drained or lost ranks for good", NULL, remove_opts, NULL, run_on_pools,
     0, 0},
    {"restart", NULL, "stop ranks and start them again", NULL, restart_opts, NULL, run_restart, 0,
     0},
    {"revoke-key", NULL, "refuse a key for good, and close its handles", "[key or name]",
     dmg_revoke_key_opts, NULL, run_system_revoke_key, 0, 1},
    {"self-heal", NULL, "the policy for failed ranks", NULL, NULL, dmg_self_heal_cmds, NULL, 0, 0,
     .section = CLI_FOR_SCRIPTS},
    {"set-attr", NULL, "set attributes of the system", "<name:value[,name:value...]>", NULL, NULL,
     run_system_change_attr, 1, 1},
    {"set-limit", NULL, "limit the bytes and requests a second of a user or job", NULL,
     dmg_set_limit_opts, NULL, run_system_set_limit, 0, 0},
    {"set-prop", NULL, "refused for new values: pools have these properties",
     "<name:value[,name:value...]>", NULL, NULL, run_system_set_prop, 1, 1,
     .section = CLI_FOR_SCRIPTS},
    {"start", NULL, "start stopped ranks", NULL, start_opts, NULL, run_start, 0, 0},
    {"stop", NULL, "stop ranks in an orderly way", NULL, stop_opts, NULL, run_stop, 0, 0},
    {"top", NULL, "the busiest jobs, users, containers or nodes", NULL, dmg_top_opts, NULL,
     run_system_top, 0, 0},
    {"upgrade", NULL, "enable the features of the installed release; there is no way back", NULL,
     NULL, NULL, run_system_upgrade, 0, 0},
    {0},
};
