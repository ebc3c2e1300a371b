/* daos pool list, daos pool query-targets and daos health check. */
#include <stdlib.h>
#include <string.h>
#include <uuid/uuid.h>

#include <gurt/common.h>
#include <daos_mgmt.h>

#include "cli/daos/daos_cmd.h"
#include "cli/pool/pool_text.h"
#include "toolkit/cmdline/json_fields.h"
#include "toolkit/health/show.h"
#include "client/lib/health.h"

/* --- all pools --- */

static const char no_pools[] = "No pools in system that you may use; an administrator can give you "
			       "access with `dmg pool update-acl`.\n";

/* Adds what a query says about each pool that the caller may connect to, and what `more` adds. */
static int
pools_query(struct cli *cli, bool space,
	    int (*more)(struct cli *cli, struct target *t, json_t *pool), json_t *list)
{
	daos_mgmt_pool_info_t *pools = NULL;
	daos_size_t nr = 0;
	int rc = pools_fetch(cli, &pools, &nr);

	for (daos_size_t i = 0; rc == 0 && i < nr; i++) {
		struct target t = {0};
		json_t *pool = NULL;

		uuid_unparse_lower(pools[i].mgpi_uuid, t.pool);
		rc = daos_pool_connect(t.pool, cli_value(cli, "sys-name"), DAOS_PC_RO, &t.poh, NULL,
				       NULL);
		t.connected = rc == 0;
		if (rc == -DER_NO_PERM || rc == -DER_NONEXIST)
			rc = 0;
		else if (rc != 0)
			rc = cli_fail_der(cli, rc, "failed to connect to pool %s", t.pool);
		else
			rc = pool_query_json(cli, &t, space, false, &pool);
		if (pool != NULL)
			json_array_append_new(list, pool);
		if (pool != NULL && more != NULL)
			rc = more(cli, &t, pool);
		target_close(&t);
	}
	pools_free(pools, nr);
	return rc;
}

int
run_pool_list(struct cli *cli)
{
	json_auto_t *pools = json_array();
	int rc = pools_query(cli, !cli_flag(cli, "no-query"), NULL, pools);

	if (rc == 0) {
		if (json_array_size(pools) == 0)
			fputs(no_pools, cli_out(cli));
		else
			pool_list_print(cli, pools, cli_flag(cli, "no-query"),
					cli_flag(cli, "verbose"));
		cli_respond(cli, json_pack("{s:O}", "pools", pools));
	}
	return rc;
}

/* --- targets --- */

static json_t *
tier_json(const daos_target_info_t *info, int media, const char *name)
{
	return json_pack("{s:I,s:I,s:s}", "total", (json_int_t)info->ta_space.s_total[media],
			 "free", (json_int_t)info->ta_space.s_free[media], "media_type", name);
}

static json_t *
target_json(const daos_target_info_t *info)
{
	static const char *const states[] = {
	    [DAOS_TS_UNKNOWN] = "unknown", [DAOS_TS_DOWN_OUT] = "down_out", [DAOS_TS_DOWN] = "down",
	    [DAOS_TS_UP] = "up",           [DAOS_TS_UP_IN] = "up_in",       [DAOS_TS_NEW] = "new",
	    [DAOS_TS_DRAIN] = "drain",
	};

	return json_pack("{s:s,s:s,s:[o,o]}", "target_type", "unknown", "target_state",
			 states[info->ta_state], "space", tier_json(info, DAOS_MEDIA_SCM, "scm"),
			 tier_json(info, DAOS_MEDIA_NVME, "nvme"));
}

/* Query nr targets of a rank, or all of them if nr is 0, and append the results to `infos`. */
static int
targets_query(struct cli *cli, struct target *t, uint32_t rank, const uint32_t *indexes,
	      uint32_t nr, json_t *infos)
{
	bool all = nr == 0;

	if (all) /* every rank of a pool has the same number */
		nr = t->pool_info.pi_ntargets / t->pool_info.pi_nnodes;
	for (uint32_t i = 0; i < nr; i++) {
		daos_target_info_t info;
		uint32_t index = all ? i : indexes[i];
		int rc = daos_pool_query_target(t->poh, index, rank, &info, NULL);

		if (rc != 0)
			cli_fail_der(cli, rc, "failed to query target %u of rank %u", index, rank);
		if (rc == -DER_NONEXIST)
			cli_explain(cli,
				    "; pool %s has no such rank or target; `daos pool query -e %s` "
				    "shows its ranks",
				    t->pool, t->pool);
		if (rc != 0)
			return rc;
		json_array_append_new(infos, target_json(&info));
	}
	return 0;
}

int
run_query_targets(struct cli *cli)
{
	const char *rank_text = cli_value(cli, "rank"), *index_text = cli_value(cli, "target-idx");
	uint32_t *ranks = NULL, *indexes = NULL, rank_nr = 0, index_nr = 0;
	json_auto_t *infos = json_array();
	struct target t = {0};
	int rc = target_pool(cli, &t);

	if (rc == 0 && (rank_text == NULL || cli_ranks_parse(rank_text, &ranks, &rank_nr) != 0 ||
			rank_nr != 1))
		rc = cli_fail(cli, -DER_INVAL, "name one rank with --rank");
	if (rc == 0 && index_text != NULL && cli_ranks_parse(index_text, &indexes, &index_nr) != 0)
		rc = cli_fail(cli, -DER_INVAL,
			      "--target-idx: '%s' is not a list of targets (as in 0-3,7)",
			      index_text);
	if (rc == 0)
		rc = target_connect(cli, &t, DAOS_PC_RO);
	if (rc == 0 && ranks != NULL)
		rc = targets_query(cli, &t, ranks[0], indexes, index_nr, infos);
	if (rc == 0) {
		pool_targets_print(cli, infos);
		cli_respond(cli, json_incref(infos));
	}
	free(ranks);
	free(indexes);
	target_close(&t);
	return rc;
}

/* --- health --- */

/* Return the name of a container's health, or "unknown" if the caller may not open it. */
static const char *
cont_health(struct target *t, const char *uuid)
{
	uint64_t status;
	int rc = cont_number_peek(t->poh, uuid, DAOS_PROP_CO_STATUS, &status);

	return rc == 0 ? cont_health_name(status) : "unknown";
}

static int
label_compare(const void *a, const void *b)
{
	const struct daos_pool_cont_info *x = a, *y = b;

	return strcmp(x->pci_label, y->pci_label);
}

static int
conts_add(struct cli *cli, struct target *t, json_t *pool)
{
	struct daos_pool_cont_info *conts = NULL;
	json_t *list = json_array();
	daos_size_t nr = 0;
	int rc = pool_conts_fetch(cli, t, &conts, &nr);

	if (nr > 1)
		qsort(conts, nr, sizeof(*conts), label_compare);
	json_object_set_new(pool, "containers", list);
	for (daos_size_t i = 0; rc == 0 && i < nr; i++) {
		bool named = conts[i].pci_label[0] != '\0' &&
			     strcmp(conts[i].pci_label, DAOS_PROP_NO_CO_LABEL) != 0;
		char uuid[37];

		uuid_unparse_lower(conts[i].pci_uuid, uuid);
		json_array_append_new(list, json_pack("{s:s,s:s,s:s}", "uuid", uuid, "label",
						      named ? conts[i].pci_label : uuid, "health",
						      cont_health(t, uuid)));
	}
	free(conts);
	return rc;
}

/* Does the management service's reply count the pool as troubled? `rep` may be NULL. */
static bool
is_troubled(const Health__Reply *rep, const json_t *pool)
{
	for (size_t i = 0; rep != NULL && i < rep->n_troubled_pools; i++)
		if (strcmp(rep->troubled_pools[i], json_str(pool, "uuid")) == 0)
			return true;
	return false;
}

/* Does a finding that is at least a warning name this container? */
static bool
is_named(const Health__Reply *rep, const json_t *pool, const json_t *cont)
{
	for (size_t i = 0; rep != NULL && i < rep->n_findings; i++) {
		const Health__Finding *f = rep->findings[i];

		if (f->severity >= HEALTH_WARNING &&
		    (strcmp(f->pool, json_str(pool, "label")) == 0 ||
		     strcmp(f->pool, json_str(pool, "uuid")) == 0) &&
		    (strcmp(f->container, json_str(cont, "label")) == 0 ||
		     strcmp(f->container, json_str(cont, "uuid")) == 0))
			return true;
	}
	return false;
}

/* Does `name` mean this pool or container? A finding names one by its label, or else by its
 * uuid. */
static bool
is_called(const char *name, const daos_prop_t *label, const uuid_t uuid)
{
	char text[37];

	uuid_unparse_lower(uuid, text);
	return strcmp(name, text) == 0 || (label->dpp_entries->dpe_str != NULL &&
					   strcmp(name, label->dpp_entries->dpe_str) == 0);
}

bool
health_warn_unreadable(struct cli *cli, const struct target *t)
{
	daos_prop_t *pool = daos_prop_alloc(1), *cont = daos_prop_alloc(1);
	Health__Reply *rep = NULL;
	bool found = false;

	if (pool != NULL && cont != NULL) {
		pool->dpp_entries->dpe_type = DAOS_PROP_PO_LABEL;
		cont->dpp_entries->dpe_type = DAOS_PROP_CO_LABEL;
		if (daos_pool_query(t->poh, NULL, NULL, pool, NULL) == 0 &&
		    daos_cont_query(t->coh, NULL, cont, NULL) == 0)
			(void)dc_mgmt_health(cli_value(cli, "sys-name"), &rep);
	}
	for (size_t i = 0; rep != NULL && i < rep->n_findings; i++) {
		const Health__Finding *f = rep->findings[i];

		if ((strcmp(f->kind, "container_unreadable") == 0 ||
		     strcmp(f->kind, "container_unprotected") == 0) &&
		    is_called(f->pool, pool, t->pool_info.pi_uuid) &&
		    is_called(f->container, cont, t->cont_info.ci_uuid)) {
			fprintf(stderr, "WARNING: %s\n", f->text);
			found = true;
		}
	}
	protobuf_c_message_free_unpacked((ProtobufCMessage *)rep, NULL);
	daos_prop_free(pool);
	daos_prop_free(cont);
	return found;
}

/* Print the health of a pool and its containers. Returns how many of them are degraded or
 * UNCLEAN. */
static uint32_t
health_print(FILE *out, const Health__Reply *rep, const json_t *pool)
{
	const json_t *rebuild = json_object_get(pool, "rebuild");
	const json_t *conts = json_object_get(pool, "containers");
	bool degraded = json_is_true(json_object_get(rebuild, "degraded"));
	const char *state = is_troubled(rep, pool) ? "needs attention" : "healthy";
	uint32_t bad_nr = degraded;

	fprintf(out, "Pool %s: %s, rebuild %s\n", json_str(pool, "label"),
		degraded ? "degraded" : state, json_str(rebuild, "derived_state"));
	json_array_each (cont, conts) {
		bool unclean = strcmp(json_str(cont, "health"), "UNCLEAN") == 0;

		fprintf(out, "  Container %s: %s\n", json_str(cont, "label"),
			!unclean && is_named(rep, pool, cont) ? "needs attention"
							      : json_str(cont, "health"));
		bad_nr += unclean;
	}
	return bad_nr;
}

static int
fail_on_critical(struct cli *cli, const json_t *findings)
{
	json_auto_t *groups = findings_group(findings, true);
	const json_t *worst = json_array_get(groups, 0);

	if (strcmp(json_str(worst, "severity"), "critical") != 0)
		return 0;
	return cli_fail(cli, 0, "a finding is critical: %s", json_str(worst, "text"));
}

/* The findings come first, because they may say why a pool cannot be opened. */
static int
run_health_check(struct cli *cli)
{
	json_auto_t *pools = json_array();
	json_auto_t *findings = NULL;
	Health__Reply *rep = NULL;
	uint32_t bad_nr = 0;
	int rc = dc_mgmt_health(cli_value(cli, "sys-name"), &rep);

	if (rc != 0)
		return cli_fail_der(cli, rc, "failed to check the health of the system");
	findings = findings_json(rep->findings, rep->n_findings);
	findings_print(cli_out(cli), findings, cli_flag(cli, "verbose"));
	fflush(cli_out(cli));
	rc = pools_query(cli, false, conts_add, pools);
	for (size_t i = 0; rc == 0 && i < json_array_size(pools); i++)
		bad_nr += health_print(cli_out(cli), rep, json_array_get(pools, i));
	if (rc == 0 && json_array_size(pools) == 0)
		fputs(no_pools, cli_out(cli));
	if (rc == 0)
		cli_respond(cli, json_pack("{s:O,s:O,s:b}", "pools", pools, "findings", findings,
					   "healthy", bad_nr == 0 && findings_healthy(findings)));
	if (rc == 0 && cli_flag(cli, "fail-on-critical"))
		rc = fail_on_critical(cli, findings);
	protobuf_c_message_free_unpacked((ProtobufCMessage *)rep, NULL);
	return rc;
}

static const struct cli_opt check_opts[] = {
    {"verbose", 'v', NULL, "show each effect of a cause on a line of its own", false},
    {"fail-on-critical", 0, NULL, "exit with status 1 if a finding is critical", false},
    {0},
};
static const struct cli_opt net_test_opts[] = {
    {"ranks", 'r', "RANKS", "ranks to test, as in 0-3,7 (default: all)", false},
    {"tags", 't', "TAGS", "endpoints of each: 0 is its own (default), N that of target N-1", false},
    {"size", 's', "SIZE", "bytes in each direction (default: 1 KiB, at most 48 KiB)", false},
    {"max-inflight", 'm', "NUMBER", "requests in flight (default: 16)", false},
    {"rep-count", 'c', "NUMBER", "requests to each endpoint (default: 10000)", false},
    {"bytes", 'y', NULL, "show throughput in bytes instead of bits", false},
    {"verbose", 'v', NULL, "also show the lowest and highest latency", false},
    {0},
};
const struct cli_cmd daos_health_cmds[] = {
    {"check", NULL, "health of the system, and of the pools and containers that you may use", NULL,
     check_opts, NULL, run_health_check, 0, 0},
    {"net-test", NULL, "measure round trips to the ranks", NULL, net_test_opts, NULL, run_net_test,
     0, 0},
    {0},
};
