/* dmg pool exclude, drain, reintegrate, extend, release, accept-loss, rebuild and query-targets;
 * dmg system remove. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "cli/dmg/dmg.h"
#include "cli/pool/pool_text.h"
#include "toolkit/cmdline/units.h"

enum { WAIT_POLL_MS = 250, WAIT_PRINT_MS = 2000, WARNING_PAUSE_S = 10 };

static int
indexes_opt(struct cli *cli, json_t *req)
{
	const char *text = cli_value(cli, "target-idx");
	uint32_t *indexes = NULL, nr = 0;

	if (text == NULL)
		return 0;
	if (cli_ranks_parse(text, &indexes, &nr) != 0)
		return cli_fail(cli, -DER_INVAL,
				"--target-idx: '%s' is not a list of targets (as in 0-3,7)", text);
	json_object_set_new(req, "targets", cli_json_ranks(indexes, nr));
	free(indexes);
	return 0;
}

/* Query the pool's rebuild once. Returns 1 while it goes on, 0 when it is done, or an error. */
static int
rebuild_poll(struct cli *cli, const char *pool, bool print)
{
	json_auto_t *rep = NULL;
	const json_t *rebuild;
	const char *state;
	int status;
	int rc = dmg_call(cli, "pool-query", json_pack("{s:s,s:b}", "pool", pool, "health_only", 1),
			  DMG_QUERY_MS, NULL, &rep);

	if (rc != 0)
		return rc;
	rebuild = json_object_get(rep, "rebuild");
	state = json_str(rebuild, "derived_state");
	status = (int)json_integer_value(json_object_get(rebuild, "status"));
	rc = strcmp(state, "busy") == 0;
	if (print || rc == 0)
		pool_rebuild_print(cli_out(cli), rebuild);
	fflush(cli_out(cli));
	if (strcmp(state, "failed") == 0)
		rc = cli_fail(
		    cli, status, "the rebuild of pool %s failed: %s(%d): %s", pool,
		    err_name(status), status,
		    status == -DER_DOMAIN
			? "some objects have a class that needs more fault domains than would "
			  "be left; add a server with 'dmg pool extend', or give those files a "
			  "narrower class with 'daos filesystem migrate'"
			: err_text(status));
	else if (strcmp(state, "stopped") == 0)
		rc = cli_fail(cli, -DER_OP_CANCELED,
			      "the rebuild is stopped; 'dmg pool rebuild start %s' resumes it",
			      pool);
	return rc;
}

static int
rebuild_await(struct cli *cli, const char *pool)
{
	int rc = 1;

	for (uint32_t ms = 0; rc == 1; ms += WAIT_POLL_MS) {
		rc = rebuild_poll(cli, pool, ms % WAIT_PRINT_MS == 0);
		if (rc == 1)
			usleep(WAIT_POLL_MS * 1000);
	}
	return rc;
}

static int
wait_if_asked(struct cli *cli, const char *pool)
{
	return cli_flag(cli, "wait") ? rebuild_await(cli, pool) : 0;
}

static int
request_call(struct cli *cli, json_t *req, json_t **ret_rep)
{
	int rc = dmg_call(cli, "pool-targets", json_incref(req), DMG_CHANGE_MS, NULL, ret_rep);

	if (rc == 0 && json_str(*ret_rep, "unprotected")[0] != '\0')
		cli_warn(cli, "in pool %s, %s", json_str(req, "pool"),
			 json_str(*ret_rep, "unprotected"));
	return rc;
}

/* Send the request. If it would end a promise of the pool, say so before the change is made, and
 * give a person at a terminal the time to interrupt the command. */
static int
request_send(struct cli *cli, json_t *req)
{
	const bool dry = json_object_get(req, "supposed_ranks") != NULL;
	json_auto_t *rep = NULL, *second = NULL;
	int rc;

	json_object_set_new(req, "stops_at_warning", json_true());
	rc = request_call(cli, req, &rep);
	if (rc != 0 || json_str(rep, "warning")[0] == '\0')
		return rc;
	cli_warn(cli, "with this change, pool %s %s", json_str(req, "pool"),
		 json_str(rep, "warning"));
	cli_notes_flush(cli);
	if (dry)
		return 0;
	if (isatty(STDERR_FILENO)) {
		fprintf(stderr,
			"The change begins in %d s. Press Ctrl-C to leave the pool as it is.\n",
			WARNING_PAUSE_S);
		sleep(WARNING_PAUSE_S);
	}
	json_object_del(req, "stops_at_warning");
	return request_call(cli, req, &second);
}

/* Send a request that changes ranks of a pool, and add a result for each rank. It takes over the
 * reference to `req`. */
static int
change(struct cli *cli, json_t *req, json_t *results)
{
	int rc = request_send(cli, req);

	json_array_each (rank, json_object_get(req, "ranks"))
		if (rc == 0)
			json_array_append_new(results, json_pack("{s:s,s:O,s:b,s:s}", "id",
								 json_str(req, "pool"), "rank",
								 rank, "errored", 0, "msg", ""));
	json_decref(req);
	return rc;
}

/* Print the results, with one row for each pool. */
static void
results_print(struct cli *cli, const json_t *results)
{
	static const char *const titles[] = {"Pool", "Ranks", "Result", "Reason"};
	struct cli_table *t = cli_table_create(titles, 4);
	size_t all = json_array_size(results);
	uint32_t *ranks = calloc(all + 1, sizeof(*ranks)), nr = 0;

	for (size_t i = 0; ranks != NULL && i < all; i++) {
		const char *pool = json_str(json_array_get(results, i), "id");
		char *text;

		ranks[nr++] = (uint32_t)json_u64(json_array_get(results, i), "rank");
		if (strcmp(pool, json_str(json_array_get(results, i + 1), "id")) == 0)
			continue;
		text = cli_ranks_text(ranks, nr, false);
		cli_table_row(t, (const char *[]){pool, text != NULL ? text : "", "OK", "-"});
		free(text);
		nr = 0;
	}
	cli_table_end(t, cli_out(cli), NULL);
	free(ranks);
}

int
run_pool_targets(struct cli *cli)
{
	const char *op = cli_command(cli), *pool = cli_arg(cli, 0);
	bool has_force = strcmp(op, "exclude") == 0 || strcmp(op, "drain") == 0;
	bool extends = strcmp(op, "extend") == 0, releases = strcmp(op, "release") == 0;
	json_auto_t *req = NULL, *results = json_array();
	json_t *ranks = NULL;
	int rc = dmg_ranks_opt(cli, &ranks);

	if (rc != 0)
		return rc;
	if (ranks == NULL)
		return cli_fail(cli, -DER_INVAL, "name the ranks with --ranks");
	req =
	    json_pack("{s:s,s:s,s:o,s:b,s:b}", "pool", pool, "op", op, "ranks", ranks, "force",
		      has_force && cli_flag(cli, "force"), "revocable", strcmp(op, "exclude") == 0);
	rc = extends || releases ? 0 : indexes_opt(cli, req);
	if (rc == 0)
		rc = change(cli, json_incref(req), results);
	if (rc == 0 && extends)
		fprintf(cli_out(cli), "Extend command succeeded\n");
	else if (rc == 0)
		results_print(cli, results);
	if (rc == 0 && !releases)
		rc = wait_if_asked(cli, pool);
	if (rc == 0)
		cli_respond(cli, json_pack("{s:s,s:O}", "id", pool, "results", results));
	return rc;
}

static json_t *
ranks_in_pool(const json_t *ranks, const json_t *pool)
{
	json_t *found = json_array();

	json_array_each (rank, ranks)
		if (json_array_has(json_object_get(pool, "enabled_ranks"), rank) ||
		    json_array_has(json_object_get(pool, "disabled_ranks"), rank))
			json_array_append(found, rank);
	return found;
}

int
dmg_all_pools_change(struct cli *cli, const char *op, json_t *ranks)
{
	const bool dry = strcmp(op, "drain") == 0 && cli_flag(cli, "dry-run");
	json_auto_t *list = NULL, *results = json_array(), *changed = json_array();
	int rc = dmg_call(cli, "pool-list", json_object(), DMG_QUERY_MS, NULL, &list);
	const json_t *pools = json_object_get(list, "pools");

	for (size_t i = 0; rc == 0 && i < json_array_size(pools); i++) {
		const json_t *pool = json_array_get(pools, i);
		const char *label = json_str(pool, "label");
		json_auto_t *own = ranks_in_pool(ranks, pool);

		if (!json_is_object(json_object_get(pool, "rebuild"))) {
			rc = cli_fail(cli, -DER_AGAIN, "pool %s cannot be queried; try again",
				      label);
		} else if (json_array_size(own) > 0) {
			rc = change(cli,
				    json_pack("{s:s,s:s,s:O}", "pool", label, "op", op,
					      dry ? "supposed_ranks" : "ranks", own),
				    results);
			json_array_append_new(changed, json_string(label));
		}
	}
	if (json_array_size(results) > 0)
		results_print(cli, results);
	else if (rc == 0 && json_array_size(changed) == 0)
		rc = cli_fail(cli, -DER_NONEXIST, "no pool has targets on these ranks");
	for (size_t i = 0; rc == 0 && !dry && i < json_array_size(changed); i++)
		rc = wait_if_asked(cli, json_string_value(json_array_get(changed, i)));
	if (rc == 0)
		cli_respond(cli, json_pack("{s:O}", "results", results));
	json_decref(ranks);
	return rc;
}

static int
exclude_lost(struct cli *cli, const char *pool, json_t *ranks)
{
	json_auto_t *results = json_array();
	int rc = change(cli,
			json_pack("{s:s,s:s,s:O,s:b}", "pool", pool, "op", "exclude", "ranks",
				  ranks, "force", cli_flag(cli, "force")),
			results);

	if (rc != 0)
		return rc;
	fprintf(cli_out(cli), "Pool %s rebuilds the data of the ranks that are down\n", pool);
	return rebuild_await(cli, pool);
}

int
dmg_ranks_remove(struct cli *cli, json_t *ranks)
{
	json_auto_t *req = json_pack("{s:o}", "ranks", ranks);
	char *text;

	for (bool done = false; !done;) {
		json_auto_t *rep = NULL;
		int rc =
		    dmg_call(cli, "system-remove", json_incref(req), DMG_CHANGE_MS, NULL, &rep);
		const char *pool = json_str(rep, "pool");

		done = pool[0] == '\0';
		if (rc == 0 && !done)
			rc = exclude_lost(cli, pool, json_object_get(rep, "lost_ranks"));
		if (rc != 0)
			return rc;
		json_object_set_new(req, "excluded_in", json_string(pool));
	}
	text = cli_json_ranks_text(ranks, false);
	fprintf(cli_out(cli), "Removed from the system: rank%s %s\n",
		json_array_size(ranks) > 1 ? "s" : "", text != NULL ? text : "");
	free(text);
	cli_respond(cli, json_pack("{s:O}", "removed_ranks", ranks));
	return 0;
}

int
run_pool_query_targets(struct cli *cli)
{
	const char *text = cli_value(cli, "rank");
	CLEANUP(freep)
	uint32_t *ranks = NULL;
	json_auto_t *req = NULL;
	json_t *rep = NULL;
	uint32_t nr = 0;
	int rc;

	if (text == NULL || cli_ranks_parse(text, &ranks, &nr) != 0 || nr != 1)
		return cli_fail(cli, -DER_INVAL, "name one rank with --rank");
	req = json_pack("{s:s,s:I}", "pool", cli_arg(cli, 0), "rank", (json_int_t)ranks[0]);
	rc = indexes_opt(cli, req);
	if (rc == 0)
		rc =
		    dmg_call(cli, "pool-query-targets", json_incref(req), DMG_QUERY_MS, NULL, &rep);
	if (rc != 0)
		return rc;
	pool_targets_print(cli, json_object_get(rep, "Infos"));
	cli_respond(cli, rep);
	return 0;
}

int
run_pool_accept_loss(struct cli *cli)
{
	const char *pool = cli_arg(cli, 0);
	int rc =
	    dmg_call(cli, "pool-targets", json_pack("{s:s,s:s}", "pool", pool, "op", "accept-loss"),
		     DMG_CHANGE_MS, NULL, NULL);

	if (rc == -DER_INVAL) /* the answer of a server or a leader that lacks the operation */
		return cli_explain(cli, "; a server runs an earlier release, so finish the "
					"upgrade of all servers, and run 'dmg system upgrade'");
	if (rc == 0)
		fprintf(cli_out(cli),
			"The exclusion is final. 'dmg system query' lists the containers that stay "
			"UNCLEAN until their owners accept the loss.\n");
	return rc;
}

static int
run_rebuild(struct cli *cli)
{
	const char *pool = cli_arg(cli, 0);
	bool starts = strcmp(cli_command(cli), "start") == 0;
	const char *op = starts ? "rebuild start" : "rebuild stop";
	int rc = dmg_call(cli, "pool-targets", json_pack("{s:s,s:s}", "pool", pool, "op", op),
			  DMG_CHANGE_MS, NULL, NULL);

	if (rc == 0)
		fprintf(cli_out(cli), "Pool-%s request succeeded\n", op);
	return rc == 0 && starts ? wait_if_asked(cli, pool) : rc;
}

static const struct cli_opt start_opts[] = {DMG_OPT_WAIT, {0}};
static const struct cli_opt stop_opts[] = {DMG_OPT_FORCE_STOP, {0}};
const struct cli_cmd dmg_rebuild_cmds[] = {
    {"start", NULL, "rebuild the ranks that are down now, or resume a stopped or failed rebuild",
     "<pool label or UUID>", start_opts, NULL, run_rebuild, 1, 1},
    {"stop", NULL, "pause the rebuild until it is started again", "<pool label or UUID>", stop_opts,
     NULL, run_rebuild, 1, 1},
    {0},
};
