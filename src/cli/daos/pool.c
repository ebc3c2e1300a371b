/* daos pool: query, containers, attributes. */
#include <stdlib.h>
#include <string.h>
#include <uuid/uuid.h>

#include <gurt/common.h>

#include "cli/daos/cont_destroy.h"
#include "cli/daos/daos_cmd.h"
#include "cli/daos/mover_cmd.h"
#include "cli/daos/quota.h"
#include "cli/pool/pool_text.h"
#include "toolkit/cmdline/json_fields.h"
#include "client/quota/room.h"
#include "proto/feature.h"
#include "client/pool/redundancy.h"

static json_t *
tier_json(const daos_pool_info_t *info, const uint64_t *reserves, int media, const char *name)
{
	const struct daos_pool_space *s = &info->pi_space;

	return json_pack(
	    "{s:I,s:I,s:I,s:I,s:I,s:s,s:I}", "total", (json_int_t)s->ps_space.s_total[media],
	    "free", (json_int_t)s->ps_space.s_free[media], "min", (json_int_t)s->ps_free_min[media],
	    "max", (json_int_t)s->ps_free_max[media], "mean", (json_int_t)s->ps_free_mean[media],
	    "media_type", name, "reserve", (json_int_t)reserves[media]);
}

static json_t *
usage_json(const daos_pool_info_t *info, int media, const char *name)
{
	const struct daos_pool_space *s = &info->pi_space;
	uint64_t per_target = s->ps_ntargets == 0 ? 0 : s->ps_space.s_total[media] / s->ps_ntargets;

	return json_pack(
	    "{s:s,s:I,s:I,s:I}", "tier_name", name, "size", (json_int_t)s->ps_space.s_total[media],
	    "free", (json_int_t)s->ps_space.s_free[media], "imbalance",
	    (json_int_t)(per_target == 0
			     ? 0
			     : (s->ps_free_max[media] - s->ps_free_min[media]) * 100 / per_target));
}

static json_t *
rank_list_json(const d_rank_list_t *list)
{
	return list != NULL ? cli_json_ranks(list->rl_ranks, list->rl_nr) : json_array();
}

static const char *
rebuild_word(const struct daos_rebuild_status *rs)
{
	if (rs->rs_state == DRS_IN_PROGRESS)
		return "busy";
	if (rs->rs_version == 0 || rs->rs_state == DRS_NOT_STARTED)
		return "idle";
	return rs->rs_errno == 0 ? "done" : "failed";
}

static json_t *
info_json(const struct target *t, daos_prop_t *prop, const d_rank_list_t *enabled,
	  const d_rank_list_t *disabled, const d_rank_list_t *dead, const uint64_t *reserves)
{
	bool space = reserves != NULL;
	const struct daos_prop_entry *label = daos_prop_entry_get(prop, DAOS_PROP_PO_LABEL);
	const struct daos_prop_entry *svc = daos_prop_entry_get(prop, DAOS_PROP_PO_SVC_LIST);
	const struct daos_prop_entry *layout =
	    daos_prop_entry_get(prop, DAOS_PROP_PO_GLOBAL_VERSION);
	const daos_pool_info_t *info = &t->pool_info;
	const struct daos_rebuild_status *rs = &info->pi_rebuild_st;
	char uuid[37];
	json_t *o;

	uuid_unparse_lower(info->pi_uuid, uuid);
	o = json_pack(
	    "{s:s,s:s,s:s,s:s,s:I,s:I,s:I,s:I,s:I,s:I,s:o}", "query_mask",
	    space ? "disabled_engines,rebuild,space" : "dead_engines,disabled_engines,rebuild",
	    "state", info->pi_ndisabled != 0 ? "TargetsExcluded" : "Ready", "uuid", uuid, "label",
	    label->dpe_str == NULL ? "" : label->dpe_str, "total_targets",
	    (json_int_t)info->pi_ntargets, "active_targets",
	    (json_int_t)(space ? info->pi_space.ps_ntargets
			       : info->pi_ntargets - info->pi_ndisabled),
	    "total_engines", (json_int_t)info->pi_nnodes, "disabled_targets",
	    (json_int_t)info->pi_ndisabled, "version", (json_int_t)info->pi_map_ver, "svc_ldr",
	    (json_int_t)info->pi_leader, "svc_reps", rank_list_json(svc->dpe_val_ptr));
	json_object_set_new(
	    o, "rebuild",
	    json_pack("{s:I,s:s,s:s,s:I,s:I,s:I,s:b,s:I,s:I}", "status", (json_int_t)rs->rs_errno,
		      "state", rebuild_word(rs), "derived_state",
		      rs->rs_errno == -DER_OP_CANCELED ? "stopped" : rebuild_word(rs), "objects",
		      (json_int_t)rs->rs_obj_nr, "records", (json_int_t)rs->rs_rec_nr,
		      "total_objects", (json_int_t)rs->rs_toberb_obj_nr, "degraded",
		      (rs->rs_flags & DAOS_RSF_DEGRADED) != 0, "bytes", (json_int_t)rs->rs_size,
		      "seconds", (json_int_t)rs->rs_seconds));
	json_object_set_new(o, "tier_stats",
			    space ? json_pack("[o,o]",
					      tier_json(info, reserves, DAOS_MEDIA_SCM, "scm"),
					      tier_json(info, reserves, DAOS_MEDIA_NVME, "nvme"))
				  : json_null());
	if (enabled != NULL)
		json_object_set_new(o, "enabled_ranks", rank_list_json(enabled));
	json_object_set_new(o, "disabled_ranks", rank_list_json(disabled));
	if (dead->rl_nr > 0)
		json_object_set_new(o, "dead_ranks", rank_list_json(dead));
	json_object_set_new(o, "pool_layout_ver", json_integer((json_int_t)layout->dpe_val));
	json_object_set_new(o, "upgrade_layout_ver",
			    json_integer(features_layout(features_supported())));
	json_object_set_new(o, "mem_file_bytes",
			    json_integer(info->pi_space.ps_space.s_total[DAOS_MEDIA_SCM]));
	json_object_set_new(o, "md_on_ssd_active", json_false());
	json_object_set_new(o, "self_heal_policy", json_string(""));
	if (space)
		json_object_set_new(o, "usage",
				    json_pack("[o,o]", usage_json(info, DAOS_MEDIA_SCM, "SCM"),
					      usage_json(info, DAOS_MEDIA_NVME, "NVME")));
	return o;
}

static int
query_ranks(struct cli *cli, struct target *t, uint64_t bits, d_rank_list_t **ret)
{
	daos_pool_info_t info = {.pi_bits = bits};
	int rc = daos_pool_query(t->poh, ret, &info, NULL, NULL);

	return rc == 0 ? 0 : cli_fail_der(cli, rc, "failed to query pool %s", t->pool);
}

static void
redundancy_add(daos_handle_t poh, json_t *pool)
{
	struct dc_redundancy r;

	if (dc_pool_redundancy(poh, 0, &r) == 0)
		json_object_set_new(pool, "redundancy",
				    json_pack("{s:i,s:i,s:i,s:I}", "rd_fac", (int)r.rd_fac,
					      "fault_domains", (int)r.domain_nr, "data_members",
					      (int)r.data_nr, "usable_bytes",
					      (json_int_t)r.usable_bytes));
}

int
pool_query_json(struct cli *cli, struct target *t, bool space, bool show_enabled, json_t **ret_pool)
{
	d_rank_list_t *enabled = NULL, *disabled = NULL, *dead = NULL;
	daos_prop_t *prop = daos_prop_alloc(3);
	uint64_t reserves[DAOS_MEDIA_MAX];
	int rc;

	if (prop == NULL)
		return cli_fail(cli, -DER_NOMEM, "out of memory");
	prop->dpp_entries[0].dpe_type = DAOS_PROP_PO_SVC_LIST;
	prop->dpp_entries[1].dpe_type = DAOS_PROP_PO_LABEL;
	prop->dpp_entries[2].dpe_type = DAOS_PROP_PO_GLOBAL_VERSION;
	t->pool_info.pi_bits = DPI_REBUILD_STATUS | DPI_ENGINES_DISABLED | (space ? DPI_SPACE : 0);
	rc = dc_pool_query_reserves(t->poh, &disabled, &t->pool_info, prop, reserves);
	if (rc != 0)
		rc = cli_fail_der(cli, rc, "failed to query pool %s", t->pool);
	if (rc == 0)
		rc = query_ranks(cli, t, DPI_ENGINES_DEAD, &dead);
	if (rc == 0 && show_enabled)
		rc = query_ranks(cli, t, DPI_ENGINES_ENABLED, &enabled);
	if (rc == 0) {
		*ret_pool = info_json(t, prop, enabled, disabled, dead, space ? reserves : NULL);
		redundancy_add(t->poh, *ret_pool);
	}
	daos_prop_free(prop);
	d_rank_list_free(enabled);
	d_rank_list_free(disabled);
	d_rank_list_free(dead);
	return rc;
}

static int
run_query(struct cli *cli)
{
	struct target t = {0};
	json_t *o = NULL;
	int rc;

	rc = target_pool_connect(cli, &t, DAOS_PC_RO);
	if (rc == 0)
		rc = pool_query_json(cli, &t, !cli_flag(cli, "health-only"),
				     cli_flag(cli, "show-enabled"), &o);
	if (rc == 0) {
		pool_query_print(cli, o, cli_flag(cli, "show-enabled"));
		cli_respond(cli, o);
	}
	target_close(&t);
	return rc;
}

/* Also "daos container list". */
int run_list_containers(struct cli *cli);

int
run_list_containers(struct cli *cli)
{
	static const char *const titles[] = {"Label", "UUID", "Layout", "Used", "Files"};
	json_auto_t *report = NULL, *rows = json_object();
	bool verbose = cli_flag(cli, "verbose");
	struct daos_pool_cont_info *v = NULL;
	struct target t = {0};
	struct cli_table *table;
	daos_size_t nr = 0, i;
	json_t *list;
	int rc;

	if (cli_flag(cli, "destroyed"))
		return run_list_destroyed(cli);
	rc = target_pool_connect(cli, &t, DAOS_PC_RO);
	if (rc == 0)
		rc = pool_conts_fetch(cli, &t, &v, &nr);
	if (rc != 0) {
		target_close(&t);
		return rc;
	}
	list = json_array();
	report = verbose ? pool_usage_fetch(&t) : NULL;
	json_array_each (row, json_object_get(report, "usage"))
		json_object_set(rows, json_string_value(json_object_get(row, "container_uuid")),
				row);
	table = cli_table_create(titles, report != NULL ? 5 : verbose ? 3 : 2);
	for (i = 0; i < nr; i++) {
		const char *label =
		    strcmp(v[i].pci_label, DAOS_PROP_NO_CO_LABEL) == 0 ? "" : v[i].pci_label;
		const char *layout = "unknown";
		uint64_t type;
		char uuid[37], used[QUOTA_UNIT_NR][USAGE_TEXT_LEN];
		json_t *o, *row;

		uuid_unparse_lower(v[i].pci_uuid, uuid);
		if (verbose && cont_number_peek(t.poh, uuid, DAOS_PROP_CO_LAYOUT_TYPE, &type) == 0)
			layout = cont_layout_name(type);
		row = json_object_get(rows, uuid);
		cli_table_row(table, (const char *[]){label, uuid, layout,
						      usage_text(row, QUOTA_BYTES, used[0]),
						      usage_text(row, QUOTA_FILES, used[1])});
		o = json_pack("{s:s,s:s}", "uuid", uuid, "label", label);
		usage_merge(o, row);
		if (verbose)
			json_object_set_new(o, "layout", json_string(layout));
		json_array_append_new(list, o);
	}
	if (nr == 0) {
		fprintf(cli_out(cli), "No containers.\n");
	} else {
		fprintf(cli_out(cli), "Containers in pool %s:\n", t.pool);
		cli_table_print(table, cli_out(cli), "  ");
		if (report != NULL)
			usage_notes_print(cli_out(cli), report);
	}
	cli_table_destroy(table);
	cli_respond(cli, list);
	free(v);
	target_close(&t);
	return 0;
}

static const struct cli_opt autotest_opts[] = {
    {"skip-big", 'S', NULL, "without the largest values", false},
    {"deadline-limit", 'D', "SECONDS", "give up after so long", false},
    {0},
};
static const struct cli_opt query_opts[] = {
    {"show-enabled", 'e', NULL, "show the enabled ranks", false},
    {"health-only", 't', NULL, "without the space", false},
    {0},
};
static const struct cli_opt list_opts[] = {
    {"verbose", 'v', NULL, "show the layout of each", false},
    DESTROYED_OPT,
    {0},
};
static const struct cli_opt list_attr_opts[] = {
    {"verbose", 'V', NULL, "show the values", false},
    {0},
};
static const struct cli_opt pools_opts[] = {
    {"verbose", 'v', NULL, "UUIDs, replicas, tiers", false},
    {"no-query", 'n', NULL, "without the space", false},
    {0},
};
static const struct cli_opt targets_opts[] = {
    {"rank", 0, "RANK", "whose targets", false},
    {"target-idx", 0, "TARGETS", "only these, as in 0-3,7", false},
    {0},
};
static const struct cli_opt move_opts[] = {
    {"src", 's', "POOL", "[USER@]HOST:daos://POOL[/CONTAINER] on the old system", false},
    {"dst", 'd', "POOL", "daos://POOL on this system", false},
    {"final", 0, NULL, "the old containers are unused: hand the copies over", false},
    {"dry-run", 'n', NULL, "change nothing, and show what would be moved", false},
    {"part", 0, "I/N", "only this share of the containers", false},
    {"ignore-links", 0, NULL, "copy links to containers that were not moved as they are", false},
    {"ignore-objects", 0, NULL, "leave out objects beside the files of POSIX containers", false},
    {"ignore-snapshots", 0, NULL, "leave out the snapshots that have not been moved yet", false},
    {"exclude", 0, "PATTERN", "leave out the files that match", true},
    {"threads", 0, "N", "for the files of a container (default: 4)", false},
    REMOTE_OPTS,
    {0},
};
#define POOL_ARG "<pool label or UUID>"
const struct cli_cmd daos_pool_cmds[] = {
    {"autotest", NULL, "try everything a user does, in a pool", POOL_ARG, autotest_opts, NULL,
     run_autotest, 0, 1},
    {"del-attr", "delattr", "delete attributes", POOL_ARG " key[,key...]", NULL, NULL,
     run_pool_attr, 2, 2},
    {"get-attr", "getattr", "values of attributes", POOL_ARG " [key[,key...]]", NULL, NULL,
     run_pool_attr, 1, 2},
    {"list", "ls", "the pools that you may connect to", NULL, pools_opts, NULL, run_pool_list, 0,
     0},
    {"list-attr", "list-attrs,lsattr", "names of attributes", POOL_ARG, list_attr_opts, NULL,
     run_pool_attr, 1, 1},
    {"list-containers", "list-cont", "containers of the pool", POOL_ARG, list_opts, NULL,
     run_list_containers, 0, 1},
    {"move", NULL, "move the containers of a pool of another system here", "<source> <destination>",
     move_opts, NULL, run_pool_move, 0, 0},
    {"query", NULL, "health and space of the pool", POOL_ARG, query_opts, NULL, run_query, 0, 1},
    {"query-targets", NULL, "state and space of the targets of a rank", POOL_ARG, targets_opts,
     NULL, run_query_targets, 0, 1},
    {"set-attr", "setattr", "set attributes", POOL_ARG " key:val[,key:val...]", NULL, NULL,
     run_pool_attr, 2, 2},
    {0},
};
