/* daos container: create, destroy, list, query, properties, attributes. */
#include <stdlib.h>
#include <string.h>
#include <uuid/uuid.h>

#include "base/bytes.h"
#include "cli/acl/acl_file.h"
#include "cli/daos/bench/command.h"
#include "cli/daos/cell_fit.h"
#include "cli/daos/chunk_advice.h"
#include "cli/daos/cont_destroy.h"
#include "toolkit/cmdline/units.h"
#include "toolkit/target/explain.h"
#include "client/lib/cont_private.h"
#include "cli/daos/daos_cmd.h"
#include "cli/daos/mover_cmd.h"
#include "cli/daos/quota.h"
#include "cli/daos/redundancy_notice.h"
#include "client/dfs/dfs_ext.h"
#include "proto/ms_limits.h"
#include "proto/snap_schedule.h"
#include "proto/undelete.h"
#include "toolkit/target/create_advice.h"

int run_list_containers(struct cli *cli);

/* --- query --- */

struct posix_info {
	bool valid;
	dfs_attr_t attr;
};

static void
class_add(json_t *o, const char *key, daos_oclass_id_t cid)
{
	char name[MAX_OBJ_CLASS_NAME_LEN];

	if (cid != OC_UNKNOWN && daos_oclass_id2name(cid, name) >= 0)
		json_object_set_new(o, key, json_string(name));
}

static void
posix_query(struct target *t, struct posix_info *p)
{
	dfs_t *dfs = NULL;

	p->valid = dfs_mount_as_made(t->poh, t->coh, O_RDONLY, &dfs) == 0;
	if (p->valid) {
		p->valid = dfs_query(dfs, &p->attr) == 0;
		dfs_umount(dfs);
	}
}

static json_t *
query_json(struct target *t, daos_prop_t *prop, const struct posix_info *p)
{
	const struct daos_prop_entry *e;
	char pool[37], cont[37], time[64];
	json_t *o = json_object();

	uuid_unparse_lower(t->pool_info.pi_uuid, pool);
	uuid_unparse_lower(t->cont_info.ci_uuid, cont);
	json_object_set_new(o, "pool_uuid", json_string(pool));
	json_object_set_new(o, "container_uuid", json_string(cont));
	e = daos_prop_entry_get(prop, DAOS_PROP_CO_LABEL);
	if (e != NULL && e->dpe_str != NULL && strcmp(e->dpe_str, DAOS_PROP_NO_CO_LABEL) != 0)
		json_object_set_new(o, "container_label", json_string(e->dpe_str));
	if (t->cont_info.ci_lsnapshot != 0)
		json_object_set_new(o, "latest_snapshot", json_integer(t->cont_info.ci_lsnapshot));
	json_object_set_new(
	    o, "redundancy_factor",
	    json_integer(daos_prop_entry_get(prop, DAOS_PROP_CO_REDUN_FAC)->dpe_val));
	json_object_set_new(o, "num_handles", json_integer(t->cont_info.ci_nhandles));
	json_object_set_new(o, "num_snapshots", json_integer(t->cont_info.ci_nsnapshots));
	json_object_set_new(o, "container_type",
			    json_string(cont_layout_name(
				daos_prop_entry_get(prop, DAOS_PROP_CO_LAYOUT_TYPE)->dpe_val)));
	json_object_set_new(
	    o, "health",
	    json_string(cont_health_name(daos_prop_entry_get(prop, DAOS_PROP_CO_STATUS)->dpe_val)));
	if (p->valid) {
		json_object_set_new(o, "chunk_size", json_integer(p->attr.da_chunk_size));
		class_add(o, "object_class", p->attr.da_oclass_id);
		class_add(o, "dir_object_class", p->attr.da_dir_oclass_id);
		class_add(o, "file_object_class", p->attr.da_file_oclass_id);
		if (p->attr.da_mode != DFS_RELAXED)
			json_object_set_new(o, "cons_mode", json_integer(p->attr.da_mode));
		if (p->attr.da_hints[0] != '\0')
			json_object_set_new(o, "hints", json_string(p->attr.da_hints));
	}
	if (t->cont_info.ci_md_otime != 0)
		json_object_set_new(
		    o, "open_time",
		    json_string(hlc_text(t->cont_info.ci_md_otime, time, sizeof(time))));
	json_object_set_new(o, "close_modify_time",
			    json_string(hlc_text(t->cont_info.ci_md_mtime, time, sizeof(time))));
	return o;
}

static const char *
str_of(const json_t *o, const char *key)
{
	return json_string_value(json_object_get(o, key));
}

/* The block of create and, with full, of query. report: of its usage, or NULL. */
static void
query_print(struct cli *cli, const struct target *t, const json_t *o, bool full,
	    const json_t *report)
{
	const json_t *usage = json_object_get(o, "usage");
	char used[QUOTA_UNIT_NR][USAGE_TEXT_LEN];
	struct cli_pair pairs[24];
	char rf[16], handles[16], snaps[16], snap[32], otime[128], mtime[128], text[64],
	    chunk[BYTES_STR_LEN];
	uint32_t nr = 0;
	static const char *const classes[][2] = {{"object_class", "Object Class"},
						 {"dir_object_class", "Dir Object Class"},
						 {"file_object_class", "File Object Class"},
						 {"hints", "Hints"}};
	size_t i;

	/* as wide as with a label: scripts look for "Container UUID :" */
	pairs[nr++] = (struct cli_pair){"Container UUID ", str_of(o, "container_uuid")};
	if (str_of(o, "container_label") != NULL)
		pairs[nr++] = (struct cli_pair){"Container Label", str_of(o, "container_label")};
	pairs[nr++] = (struct cli_pair){"Container Type", str_of(o, "container_type")};
	if (full) {
		snprintf(rf, sizeof(rf), "%lld",
			 (long long)json_integer_value(json_object_get(o, "redundancy_factor")));
		snprintf(handles, sizeof(handles), "%u", t->cont_info.ci_nhandles);
		snprintf(snaps, sizeof(snaps), "%u", t->cont_info.ci_nsnapshots);
		snprintf(otime, sizeof(otime), "%s (0x%llx)",
			 hlc_text(t->cont_info.ci_md_otime, text, sizeof(text)),
			 (unsigned long long)t->cont_info.ci_md_otime);
		snprintf(mtime, sizeof(mtime), "%s (0x%llx)",
			 hlc_text(t->cont_info.ci_md_mtime, text, sizeof(text)),
			 (unsigned long long)t->cont_info.ci_md_mtime);
		pairs[nr++] = (struct cli_pair){"Pool UUID", str_of(o, "pool_uuid")};
		pairs[nr++] = (struct cli_pair){"Container redundancy factor ", rf};
		pairs[nr++] = (struct cli_pair){"Number of open handles", handles};
		pairs[nr++] = (struct cli_pair){"Latest open time", otime};
		pairs[nr++] = (struct cli_pair){"Latest close/modify time", mtime};
		pairs[nr++] = (struct cli_pair){"Number of snapshots", snaps};
		if (t->cont_info.ci_lsnapshot != 0) {
			snprintf(snap, sizeof(snap), "0x%llx",
				 (unsigned long long)t->cont_info.ci_lsnapshot);
			pairs[nr++] = (struct cli_pair){"Latest Persistent Snapshot", snap};
		}
		for (i = 0; i < 4; i++)
			if (str_of(o, classes[i][0]) != NULL)
				pairs[nr++] =
				    (struct cli_pair){classes[i][1], str_of(o, classes[i][0])};
		if (json_object_get(o, "chunk_size") != NULL) {
			bytes_fmt_bin(json_integer_value(json_object_get(o, "chunk_size")), chunk);
			pairs[nr++] = (struct cli_pair){"Chunk Size", chunk};
		}
	}
	if (usage != NULL)
		pairs[nr++] =
		    (struct cli_pair){"Space used", usage_text(usage, QUOTA_BYTES, used[0])};
	if (json_is_integer(json_object_get(usage, "files")))
		pairs[nr++] =
		    (struct cli_pair){"Number of files", usage_text(usage, QUOTA_FILES, used[1])};
	cli_pairs_print(cli_out(cli), "  ", pairs, nr);
	if (usage != NULL) {
		usage_notes_print(cli_out(cli), report);
		usage_overhead_print(cli_out(cli), usage);
		quota_usable_print(cli_out(cli), t, usage);
	}
	fprintf(cli_out(cli), "\n");
}

static int
query_opened(struct cli *cli, struct target *t, json_t **ret)
{
	daos_prop_t *prop = daos_prop_alloc(4);
	struct posix_info posix = {0};
	int rc;

	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_LABEL;
	prop->dpp_entries[1].dpe_type = DAOS_PROP_CO_REDUN_FAC;
	prop->dpp_entries[2].dpe_type = DAOS_PROP_CO_LAYOUT_TYPE;
	prop->dpp_entries[3].dpe_type = DAOS_PROP_CO_STATUS;
	rc = daos_cont_query(t->coh, &t->cont_info, prop, NULL);
	if (rc != 0) {
		daos_prop_free(prop);
		return cli_fail_der(cli, rc, "failed to query container %s", t->cont);
	}
	if (prop->dpp_entries[2].dpe_val == DAOS_PROP_CO_LAYOUT_POSIX)
		posix_query(t, &posix);
	*ret = query_json(t, prop, &posix);
	daos_prop_free(prop);
	return 0;
}

static int
run_query(struct cli *cli)
{
	struct target t = {0};
	json_t *o = NULL;
	int rc;

	rc = target_cont_open(cli, &t, DAOS_COO_RO);
	if (rc == 0)
		rc = query_opened(cli, &t, &o);
	if (rc == 0) {
		json_auto_t *report = cont_usage_fetch(&t, true);

		usage_merge(o, usage_row_find(report, QUOTA_CONTAINER, NULL));
		query_print(cli, &t, o, true, report);
		cli_respond(cli, o);
	}
	target_close(&t);
	return rc;
}

/* --- create --- */

static const char *const posix_only[] = {"chunk-size",  "oclass", "dir-oclass",
					 "file-oclass", "hints",  "mode"};

int
cont_posix_options(struct cli *cli, bool posix, dfs_attr_t *attr)
{
	const char *mode = cli_value(cli, "mode");
	const char *hints = cli_value(cli, "hints");
	uint64_t chunk = 0;
	size_t i;
	int rc;

	for (i = 0; !posix && i < sizeof(posix_only) / sizeof(posix_only[0]); i++)
		if (cli_value(cli, posix_only[i]) != NULL)
			return cli_fail(cli, 0, "--%s may only be set for container type POSIX",
					posix_only[i]);
	if ((rc = size_value(cli, "chunk-size", &chunk)) != 0 ||
	    (rc = oclass_value(cli, "oclass", &attr->da_oclass_id)) != 0 ||
	    (rc = oclass_value(cli, "dir-oclass", &attr->da_dir_oclass_id)) != 0 ||
	    (rc = oclass_value(cli, "file-oclass", &attr->da_file_oclass_id)) != 0)
		return rc;
	if (attr->da_dir_oclass_id != 0 && strncmp(cli_value(cli, "dir-oclass"), "EC_", 3) == 0)
		fprintf(
		    stderr,
		    "WARNING: directories cannot be erasure-coded: they get the default class\n");
	attr->da_chunk_size = chunk;
	if (hints != NULL) {
		if (strlen(hints) >= sizeof(attr->da_hints))
			return cli_fail(cli, 0, "--hints: the text is too long");
		snprintf(attr->da_hints, sizeof(attr->da_hints), "%s", hints);
	}
	attr->da_mode = DFS_RELAXED;
	if (mode != NULL && strcasecmp(mode, "balanced") == 0)
		attr->da_mode = DFS_BALANCED;
	else if (mode != NULL && strcasecmp(mode, "relaxed") != 0)
		return cli_fail(
		    cli, 0, "--mode: unknown consistency mode \"%s\" (relaxed, balanced)", mode);
	return 0;
}

/* Add the entries of extra to *prop, whose own are kept; extra is freed. */
static int
props_add(struct cli *cli, daos_prop_t **prop, daos_prop_t *extra)
{
	daos_prop_t *merged;

	if (*prop == NULL) {
		*prop = extra;
		return 0;
	}
	merged = daos_prop_merge(*prop, extra);
	daos_prop_free(*prop);
	daos_prop_free(extra);
	*prop = merged;
	return merged == NULL ? cli_fail(cli, -DER_NOMEM, "out of memory") : 0;
}

static int
create_props(struct cli *cli, const char *label, const char *list, uint64_t layout,
	     daos_prop_t **ret)
{
	char group[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN] = "";
	struct daos_acl *acl = NULL;
	daos_prop_t *extra;
	uint32_t nr = 0;
	int rc = 0;

	if (cli_value(cli, "group") != NULL)
		rc = acl_owner_value(cli, cli_value(cli, "group"), group);
	if (rc != 0)
		return rc;
	acl_name_check(cli, group, true);
	if (list != NULL) {
		rc = cont_props_parse(cli, list, false, ret);
		if (rc != 0)
			return rc;
		if (label[0] != '\0' && daos_prop_entry_get(*ret, DAOS_PROP_CO_LABEL) != NULL)
			return cli_fail(cli, 0, "can't supply label argument and label property");
	}
	if (cli_value(cli, "acl-file") != NULL)
		rc = acl_file_read(cli, cli_value(cli, "acl-file"), ACL_OF_CONT, &acl);
	if (rc != 0)
		return rc;
	extra = daos_prop_alloc(4);
	if (extra == NULL) {
		daos_acl_free(acl);
		return cli_fail(cli, -DER_NOMEM, "out of memory");
	}
	if (label[0] != '\0') {
		extra->dpp_entries[nr].dpe_type = DAOS_PROP_CO_LABEL;
		extra->dpp_entries[nr++].dpe_str = strdup(label);
	}
	if (layout != DAOS_PROP_CO_LAYOUT_POSIX) {
		extra->dpp_entries[nr].dpe_type = DAOS_PROP_CO_LAYOUT_TYPE;
		extra->dpp_entries[nr++].dpe_val = layout;
	}
	if (acl != NULL) {
		extra->dpp_entries[nr].dpe_type = DAOS_PROP_CO_ACL;
		extra->dpp_entries[nr++].dpe_val_ptr = acl;
	}
	if (group[0] != '\0') {
		extra->dpp_entries[nr].dpe_type = DAOS_PROP_CO_OWNER_GROUP;
		extra->dpp_entries[nr++].dpe_str = strdup(group);
	}
	extra->dpp_nr = nr;
	if (nr == 0) {
		daos_prop_free(extra);
		return 0;
	}
	return props_add(cli, ret, extra);
}

static bool
asks_encryption(daos_prop_t *prop)
{
	const struct daos_prop_entry *e = daos_prop_entry_get(prop, DAOS_PROP_CO_ENCRYPT);

	return e != NULL && e->dpe_val != DAOS_PROP_CO_ENCRYPT_OFF;
}

static int
fail_unencrypted(struct cli *cli)
{
	return cli_fail(cli, -DER_NOTSUPPORTED,
			"failed to create container: not every rank is known to encrypt its "
			"storage; 'dmg system query -v' shows which do");
}

static int
fail_excluded(struct cli *cli)
{
	return cli_fail(cli, -DER_BUSY, "failed to create container: " CREATE_BUSY_ADVICE);
}

static int
create_in_pool(struct cli *cli, struct target *t, uint64_t layout, dfs_attr_t *attr,
	       daos_prop_t *prop)
{
	bool names_owner = cli_value(cli, "group") != NULL;
	uuid_t uuid;
	int rc;

	if (layout == DAOS_PROP_CO_LAYOUT_POSIX) {
		attr->da_props = prop;
		rc = dfs_cont_create(t->poh, &uuid, attr, NULL, NULL);
		if (rc == ENOTSUP && asks_encryption(prop))
			return fail_unencrypted(cli);
		if (rc == EBUSY)
			return fail_excluded(cli);
		if (rc == EDQUOT)
			return cli_fail_errno(cli, rc,
					      "failed to create container (its owner is over a "
					      "quota, or " MS_RECORDS_FULL_TEXT ")");
		if (rc == EEXIST)
			return cli_fail_der(cli, -DER_EXIST, "failed to create container");
		if (rc == EINVAL)
			return cli_fail_der(cli, -DER_INVAL, "failed to create container");
		if (rc != 0)
			return cli_fail_errno(cli, rc, "failed to create container%s",
					      quota_owner_advice(rc == EPERM && names_owner));
	} else {
		rc = daos_cont_create(t->poh, &uuid, prop, NULL);
		if (rc == -DER_NOTSUPPORTED && asks_encryption(prop))
			return fail_unencrypted(cli);
		if (rc == -DER_BUSY)
			return fail_excluded(cli);
		if (rc != 0)
			return cli_fail_der(cli, rc, "failed to create container%s%s",
					    ms_records_advice(rc == -DER_QUOTA_LIMIT),
					    quota_owner_advice(rc == -DER_NO_PERM && names_owner));
	}
	/* by uuid from here on: it may have no label */
	uuid_unparse_lower(uuid, t->cont);
	return 0;
}

static void
explain_label_taken(struct cli *cli, const struct target *t, daos_prop_t *prop)
{
	const struct daos_prop_entry *e = daos_prop_entry_get(prop, DAOS_PROP_CO_LABEL);

	if (e != NULL)
		cli_explain(cli,
			    "; pool \"%s\" has a container \"%s\" already; use that one, or choose "
			    "another label",
			    t->pool, e->dpe_str);
}

/* With --path: a directory (or file) whose attribute names the container. */
static int
fail_link(struct cli *cli, int en, const char *what, const char *path)
{
	if (en == EREMOTE)
		return cli_fail(cli, -DER_NOTSUPPORTED,
				"%s: the mount would not follow a link at %s; mount the container "
				"yourself, or see --multi-user and --disable-links in dfuse(1)",
				what, path);
	cli_fail_errno(cli, en, "%s: path %s", what, path);
	return explain_path(cli, en, path);
}

static int
create_path(struct cli *cli, struct target *t)
{
	const char *path = cli_value(cli, "path");
	int rc;

	if (path == NULL)
		return 0;
	rc = duns_link_cont(t->poh, t->cont, path);
	if (rc == 0)
		return 0;
	dc_cont_discard(t->poh, t->cont, true);
	return fail_link(cli, rc, "failed to create container", path);
}

static int
run_create(struct cli *cli)
{
	const char *type = cli_value(cli, "type");
	const char *list = cli_value(cli, "properties");
	struct quota_setting quota = {0};
	const char *pool = cli_value(cli, "pool"), *label = cli_value(cli, "cont");
	uint64_t layout = DAOS_PROP_CO_LAYOUT_UNKNOWN;
	struct target t = {0};
	dfs_attr_t attr = {0};
	daos_prop_t *prop = NULL;
	json_t *o = NULL;
	uint32_t arg = 0;
	bool protect;
	int rc;

	if (type != NULL && !cont_layout_parse(type, &layout))
		return cli_fail(cli, 0,
				"unknown container type \"%s\"; write POSIX for files, or HDF5, "
				"PYTHON, SPARK, DATABASE, ROOT, SEISMIC or METEO",
				type);
	if (pool == NULL)
		pool = cli_arg(cli, arg++);
	if (pool == NULL)
		return cli_fail(cli, 0,
				"no pool label or UUID supplied; --help shows the arguments");
	rc = target_name(cli, pool, t.pool, sizeof(t.pool));
	if (rc != 0)
		return rc;
	if (label == NULL)
		label = cli_arg(cli, arg) != NULL ? cli_arg(cli, arg) : "";
	if (label[0] != '\0' && !daos_label_is_valid(label))
		return cli_fail_label(cli, 0, label);
	rc = cont_posix_options(cli, layout == DAOS_PROP_CO_LAYOUT_POSIX, &attr);
	if (rc == 0 && cli_value(cli, "attrs") != NULL)
		rc = attr_check(cli, cli_value(cli, "attrs"));
	if (rc == 0)
		rc = quota_props_take(cli, &list, &quota);
	if (rc == 0)
		rc = create_props(cli, label, list, layout, &prop);
	protect = protect_take(prop);
	if (rc == 0)
		rc = target_connect(cli, &t, DAOS_PC_RW);
	if (rc == 0)
		rc = cell_fit(cli, t.poh, &attr, &prop);
	if (rc == 0 && (rc = create_in_pool(cli, &t, layout, &attr, prop)) == -DER_EXIST)
		explain_label_taken(cli, &t, prop);
	if (rc == 0)
		rc = target_open(cli, &t, DAOS_COO_RW);
	if (rc == 0 && (rc = quota_props_set(cli, &t, &quota)) != 0)
		dc_cont_discard(t.poh, t.cont, true);
	if (rc == 0)
		rc = create_path(cli, &t);
	if (rc == 0 && protect)
		rc = protect_new(cli, &t);
	if (rc == 0 && cli_value(cli, "attrs") != NULL) {
		struct attr_target at = {.kind = "container",
					 .name = label[0] != '\0' ? label : t.cont,
					 .h = t.coh,
					 .set = daos_cont_set_attr};

		rc = attr_set(cli, &at, cli_value(cli, "attrs"));
	}
	if (rc == 0)
		rc = query_opened(cli, &t, &o);
	if (rc == 0 && attr.da_chunk_size != 0) {
		struct posix_info made;

		posix_query(&t, &made);
		if (made.valid)
			chunk_warn(t.coh, made.attr.da_file_oclass_id, attr.da_chunk_size);
	}
	if (rc == 0) {
		fprintf(cli_out(cli), "Successfully created container %s type %s\n",
			str_of(o, "container_uuid"), str_of(o, "container_type"));
		query_print(cli, &t, o, false, NULL);
		redundancy_notice(cli, &t, o,
				  daos_prop_entry_get(prop, DAOS_PROP_CO_REDUN_FAC) != NULL);
		if (type == NULL && strcmp(str_of(o, "container_type"), "POSIX") != 0)
			fprintf(cli_notes(cli),
				"NOTE: a container without a type cannot be mounted; "
				"for files, create one with --type=POSIX\n");
		cli_respond(cli, o);
	}
	daos_prop_free(prop);
	target_close(&t);
	return rc;
}

/* --- the others --- */

/* --path is the link to create here, so it does not name the container. */
static int
run_link(struct cli *cli)
{
	const char *path = cli_value(cli, "path");
	struct target t = {0};
	int rc = path != NULL ? 0 : cli_fail(cli, -DER_INVAL, "--path is required");

	if (rc == 0)
		rc = target_name(cli, cli_arg(cli, 0), t.pool, sizeof(t.pool));
	if (rc == 0)
		rc = target_name(cli, cli_arg(cli, 1), t.cont, sizeof(t.cont));
	if (rc == 0)
		rc = target_open(cli, &t, DAOS_COO_RO | DAOS_COO_FORCE);
	if (rc == 0 && (rc = duns_link_cont(t.poh, t.cont, path)) != 0)
		rc = fail_link(cli, rc, "failed to link the container", path);
	target_close(&t);
	return rc;
}

/* The service evicts as part of an open with one of the two flags. */
static int
run_evict(struct cli *cli)
{
	bool all = cli_flag(cli, "all");
	unsigned flags = all ? DAOS_COO_EX | DAOS_COO_EVICT_ALL : DAOS_COO_RO | DAOS_COO_EVICT;
	struct target t = {0};
	int rc;

	rc = target_cont(cli, &t);
	if (rc == 0)
		rc = target_connect(cli, &t, DAOS_PC_RO);
	if (rc == 0) {
		const char *why = "";

		rc = daos_cont_open(t.poh, t.cont, flags | DAOS_COO_FORCE, &t.coh, NULL, NULL);
		t.opened = rc == 0;
		if (rc == -DER_NO_PERM && all)
			why = " (--all is for its owner)";
		else if (rc == -DER_BUSY)
			why = " (another user has it open exclusively; its owner can use --all)";
		if (rc != 0)
			rc = cli_fail_der(cli, rc,
					  "failed to evict the handles of container \"%s\"%s",
					  t.cont, why);
		if (rc == -DER_NONEXIST)
			explain_cont(cli, rc, &t);
	}
	target_close(&t);
	return rc;
}

static int
run_get_prop(struct cli *cli)
{
	struct target t = {0};
	daos_prop_t *prop = NULL;
	struct daos_prop_entry *e;
	daos_prop_t *acl = NULL;
	struct quota_setting quota = {0};
	bool all;
	const char *names;
	uint32_t type, i = 0;
	int rc;

	rc = target_cont_open(cli, &t, DAOS_COO_RO);
	if (rc != 0)
		goto out;
	prop = daos_prop_alloc(DAOS_PROP_CO_NUM + 3);
	for (type = DAOS_PROP_CO_MIN + 1; type < DAOS_PROP_CO_MAX; type++)
		prop->dpp_entries[i++].dpe_type = type;
	prop->dpp_entries[i++].dpe_type = PROP_CO_SNAP_SCHEDULE;
	prop->dpp_entries[i++].dpe_type = PROP_CO_PROTECT;
	prop->dpp_entries[i++].dpe_type = PROP_CO_USER_DIRECTORIES;
	rc = daos_cont_query(t.coh, NULL, prop, NULL);
	if (rc != 0) {
		rc = cli_fail_der(cli, rc, "failed to get properties for container %s", t.cont);
		goto out;
	}
	e = daos_prop_entry_get(prop, DAOS_PROP_CO_ACL);
	if (e != NULL && e->dpe_val_ptr == NULL && daos_cont_get_acl(t.coh, &acl, NULL) == 0) {
		struct daos_prop_entry *from = daos_prop_entry_get(acl, DAOS_PROP_CO_ACL);

		if (from != NULL && from->dpe_val_ptr != NULL)
			e->dpe_val_ptr = daos_acl_dup(from->dpe_val_ptr);
	}
	names = cli_value(cli, "properties") != NULL ? cli_value(cli, "properties")
						     : cli_arg(cli, t.arg_next);
	all = names == NULL || names[0] == '\0' || strcmp(names, "all") == 0;
	rc = quota_names_take(cli, &names, &quota);
	if (rc == 0)
		rc = cont_props_print(cli, t.cont, all || names != NULL ? prop : NULL, names,
				      quota_props_get(&t, &quota, all),
				      t.pool_info.pi_ndisabled > 0 &&
					  health_warn_unreadable(cli, &t));
out:
	daos_prop_free(acl);
	daos_prop_free(prop);
	target_close(&t);
	return rc;
}

static int
run_set_prop(struct cli *cli)
{
	struct target t = {0};
	daos_prop_t *prop = NULL;
	struct quota_setting quota = {0};
	const char *text;
	int rc;

	rc = target_cont(cli, &t);
	if (rc != 0)
		return rc;
	text = cli_value(cli, "properties") != NULL ? cli_value(cli, "properties")
						    : cli_arg(cli, t.arg_next);
	rc = text == NULL ? cli_fail(cli, 0, "no property is given (key:val)")
			  : quota_props_take(cli, &text, &quota);
	if (rc == 0 && text != NULL)
		rc = cont_props_parse(cli, text, true, &prop);
	if (rc == 0)
		rc = target_open(cli, &t, DAOS_COO_RW | DAOS_COO_FORCE);
	if (rc == 0)
		rc = quota_props_set(cli, &t, &quota);
	if (rc == 0 && prop != NULL)
		rc = rd_fac_take(cli, &t, prop);
	if (rc == 0 && prop != NULL && prop->dpp_nr > 0) {
		rc = daos_cont_set_prop(t.coh, prop, NULL);
		if (rc == -DER_BUSY && daos_prop_entry_get(prop, DAOS_PROP_CO_STATUS) != NULL)
			rc = cli_fail(cli, rc,
				      "failed to set container %s to HEALTHY: that would give up "
				      "other users' data on the pool's excluded ranks; ask the "
				      "administrator to reintegrate them, or to run 'dmg pool "
				      "accept-loss'",
				      t.cont);
		else if (rc != 0)
			rc = cli_fail_der(cli, rc, "failed to set properties on container %s%s",
					  t.cont, ms_records_advice(rc == -DER_QUOTA_LIMIT));
		if (rc == -DER_EXIST)
			explain_label_taken(cli, &t, prop);
		if (rc == -DER_NO_PERM && daos_prop_entry_get(prop, PROP_CO_SNAP_SCHEDULE) != NULL)
			cli_explain(cli,
				    "; a schedule needs the permissions w and T, and to keep fewer "
				    "snapshots also d on the container or its pool; ask the owner");
	}
	if (rc == 0)
		fprintf(cli_out(cli), "Properties were successfully set\n");
	daos_prop_free(prop);
	target_close(&t);
	return rc;
}

static const struct cli_opt target_opts[] = {TARGET_OPTS, {0}};
static const struct cli_opt create_opts[] = {
    {"path", 'p', "PATH", "path to make, which names the container from then on", false},
    {"pool", 0, "POOL", "pool label or UUID", false, 1},
    {"cont", 0, "CONT", "container label", false, 1},
    {"type", 't', "TYPE", "POSIX, HDF5, PYTHON, SPARK, DATABASE, ROOT, SEISMIC, METEO", false},
    {"chunk-size", 'z', "SIZE", "chunk size of files (POSIX)", false},
    {"oclass", 'o', "CLASS", "object class (POSIX)", false},
    {"dir-oclass", 'd', "CLASS", "object class of directories (POSIX)", false},
    {"file-oclass", 'f', "CLASS", "object class of files (POSIX)", false},
    {"hints", 'H', "HINTS", "hints for automatic classes, as in file:max,dir:single (POSIX)",
     false},
    {"mode", 'M', "MODE", "consistency: relaxed or balanced (POSIX)", false},
    {"properties", 0, "NAME:VALUE,...", "properties", false},
    {"attrs", 'a', "KEY:VALUE,...", "attributes", false},
    {"acl-file", 'A', "FILE", "access control list", false},
    {"group", 'g', "NAME@", "owner group", false},
    {0},
};
static const struct cli_opt prop_opts[] = {
    TARGET_OPTS,
    {"properties", 0, "NAMES", "names (get) or name:value pairs (set)", false},
    {0},
};
static const struct cli_opt attr_opts[] = {
    TARGET_OPTS,
    {"attr", 'a', "NAME", "attribute", false},
    {0},
};
static const struct cli_opt set_attr_opts[] = {
    TARGET_OPTS,
    {"attr", 'a', "NAME", "attribute", false},
    {"value", 'v', "VALUE", "its value", false},
    {0},
};
static const struct cli_opt list_attr_opts[] = {
    TARGET_OPTS,
    {"verbose", 'V', NULL, "show the values", false},
    {0},
};
static const struct cli_opt list_opts[] = {
    TARGET_OPTS,
    {"verbose", 'v', NULL, "show the layout and the usage of each", false},
    DESTROYED_OPT,
    {0},
};
static const struct cli_opt get_acl_opts[] = {
    TARGET_OPTS,
    {"outfile", 'O', "FILE", "write the list to a file", false},
    {"force", 'f', NULL, "although the file exists", false},
    {"verbose", 'V', NULL, "explain each entry", false},
    {0},
};
static const struct cli_opt overwrite_acl_opts[] = {
    TARGET_OPTS,
    {"acl-file", 'f', "FILE", "the new list", false},
    {0},
};
static const struct cli_opt update_acl_opts[] = {
    TARGET_OPTS,
    {"acl-file", 'f', "FILE", "entries to add or replace", false},
    {"entry", 'e', "ENTRY", "one entry to add or replace, as in A::name@:rw", false},
    {0},
};
static const struct cli_opt delete_acl_opts[] = {
    TARGET_OPTS,
    {"principal", 'P', "PRINCIPAL", "whose entry: u:name@, g:name@, OWNER@, GROUP@, EVERYONE@",
     false},
    {0},
};
static const struct cli_opt owner_opts[] = {
    TARGET_OPTS,
    {"user", 'u', "NAME@", "new owner", false},
    {"group", 'g', "NAME@", "new owner group", false},
    {"no-check", 0, NULL, "although this system does not know them", false},
    {"uid", 0, "NUMBER", "with --no-check: the user's number in a POSIX container", false},
    {"gid", 0, "NUMBER", "with --no-check: the group's number in a POSIX container", false},
    {0},
};
static const struct cli_opt create_snap_opts[] = {
    TARGET_OPTS,
    {"snap", 's', "NAME", "name of the snapshot", false},
    {0},
};
static const struct cli_opt destroy_snap_opts[] = {
    TARGET_OPTS,
    {"epc", 'e', "EPOCH", "epoch of the snapshot", false},
    {"epcrange", 'r', "A-B", "all snapshots in a range of epochs", false},
    {"snap", 's', "NAME", "name of the snapshot", false},
    {0},
};
static const struct cli_opt evict_opts[] = {
    TARGET_OPTS,
    {"all", 'a', NULL, "the handles of all users (only for the owner)", false},
    {0},
};
static const struct cli_opt rollback_opts[] = {
    TARGET_OPTS,
    {"epc", 'e', "EPOCH", "epoch of the snapshot", false},
    {"snap", 's', "NAME", "name of the snapshot (default: that of an interrupted rollback)", false},
    {"force", 'f', NULL, "evict the programs and mounts that have the container open", false},
    {"no-snapshot", 0, NULL, "take no snapshot of the present state, which is then lost", false},
    {"accept-mixed", 0, NULL, "give up an interrupted rollback, and keep the mixed state", false},
    {0},
};
static const struct cli_opt list_obj_opts[] = {
    TARGET_OPTS,
    {"epc", 'e', "EPOCH", "epoch of a snapshot", false},
    {0},
};
static const struct cli_opt clone_opts[] = {
    {"src", 'S', "CONTAINER", "daos://POOL/CONTAINER, or a path that names one", false},
    {"dst", 'D', "CONTAINER", "daos://POOL[/LABEL], or a new path", false},
    {"epc", 'e', "EPOCH", "clone this snapshot instead of a new one", false},
    {"snap", 's', "NAME", "the same, by name", false},
    {0},
};
static const struct cli_opt link_opts[] = {
    {"path", 'p', "PATH", "path to make, which names the container from then on", false},
    {0},
};
#define CONT_ARGS "<pool> <container>"
const struct cli_cmd daos_cont_cmds[] = {
    {"bench", NULL, "measure bandwidth, small I/O and metadata from this node", CONT_ARGS,
     cont_bench_opts, NULL, run_cont_bench, 0, 2},
    {"check", NULL, "compare the copies, or parity and data, of all objects", CONT_ARGS,
     list_obj_opts, NULL, run_check, 0, 2},
    {"clone", NULL, "copy a container of any type into a new one", "<source> <destination>",
     clone_opts, NULL, run_clone, 0, 0},
    {"create", NULL, "create a container", "<pool> [label]", create_opts, NULL, run_create, 0, 2,
     .help_more = cont_props_help},
    {"create-snap", "snap", "take a snapshot", CONT_ARGS, create_snap_opts, NULL, run_create_snap,
     0, 2},
    {"delete-acl", NULL, "remove an entry of the access control list", CONT_ARGS, delete_acl_opts,
     NULL, run_delete_acl, 0, 2, .whole_container = true},
    {"del-attr", "delattr", "delete attributes", CONT_ARGS " key[,key...]", attr_opts, NULL,
     run_cont_attr, 0, 3, .whole_container = true},
    {"destroy", NULL, "destroy a container and everything in it", CONT_ARGS, cont_destroy_opts,
     NULL, run_destroy, 0, 2, .whole_container = true},
    {"destroy-snap", NULL, "destroy snapshots", CONT_ARGS, destroy_snap_opts, NULL,
     run_destroy_snap, 0, 2, .whole_container = true},
    {"evict", NULL, "close the caller's handles of a container, on all nodes", CONT_ARGS,
     evict_opts, NULL, run_evict, 0, 2, .whole_container = true},
    {"get-acl", NULL, "the access control list", CONT_ARGS, get_acl_opts, NULL, run_get_acl, 0, 2},
    {"get-attr", "getattr", "values of attributes", CONT_ARGS " [key[,key...]]", attr_opts, NULL,
     run_cont_attr, 0, 3},
    {"get-prop", "getprop", "properties", CONT_ARGS " [name[,name...]]", prop_opts, NULL,
     run_get_prop, 0, 3, .help_more = cont_props_help},
    {"link", NULL, "make a path that names a container", CONT_ARGS, link_opts, NULL, run_link, 2,
     2},
    {"list", "ls", "containers of a pool", "<pool>", list_opts, NULL, run_list_containers, 0, 1},
    {"list-attr", "list-attrs,lsattr", "names of attributes", CONT_ARGS, list_attr_opts, NULL,
     run_cont_attr, 0, 2},
    {"list-handles", NULL, "who has a container open", CONT_ARGS, target_opts, NULL,
     run_list_handles, 0, 2},
    {"list-objects", "list-obj", "ids of all objects", CONT_ARGS, list_obj_opts, NULL,
     run_list_objects, 0, 2},
    {"list-quotas", NULL, "usage and quotas of a container and its project directories", CONT_ARGS,
     target_opts, NULL, run_list_quotas, 0, 2},
    {"list-snap", "list-snaps", "snapshots of a container", CONT_ARGS, target_opts, NULL,
     run_list_snap, 0, 2},
    {"overwrite-acl", "replace", "replace the access control list", CONT_ARGS, overwrite_acl_opts,
     NULL, run_change_acl, 0, 2, .whole_container = true},
    {"purge", NULL, "free the space of a destroyed container; there is no way back", CONT_ARGS,
     NULL, NULL, run_purge, 2, 2},
    {"query", NULL, "state of a container", CONT_ARGS, target_opts, NULL, run_query, 0, 2},
    {"rollback", NULL, "go back to a snapshot", CONT_ARGS, rollback_opts, NULL, run_rollback, 0, 2,
     .whole_container = true},
    {"set-attr", "setattr", "set attributes", CONT_ARGS " key:val[,key:val...]", set_attr_opts,
     NULL, run_cont_attr, 0, 3, .whole_container = true},
    {"set-owner", "chown", "change the owner", CONT_ARGS, owner_opts, NULL, run_set_owner, 0, 2,
     .whole_container = true},
    {"set-prop", "setprop",
     "change label, status, protect, rd_fac, snap_schedule, user_directories, quota, quota_files",
     CONT_ARGS " name:value[,name:value...]", prop_opts, NULL, run_set_prop, 0, 3,
     .whole_container = true},
    {"stat", NULL, "the same as query", CONT_ARGS, target_opts, NULL, run_query, 0, 2},
    {"undelete", NULL, "bring back a destroyed container that the pool still keeps", CONT_ARGS,
     cont_undelete_opts, NULL, run_undelete, 2, 2},
    {"update-acl", NULL, "add or replace entries of the access control list", CONT_ARGS,
     update_acl_opts, NULL, run_change_acl, 0, 2, .whole_container = true},
    {0},
};
