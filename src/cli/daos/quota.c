/* daos: the usage of containers and project directories, and their quotas. */
#include "cli/daos/quota.h"

#include <errno.h>
#include <stdcountof.h>
#include <string.h>
#include <strings.h>

#include "base/ids/usage.h"
#include "client/dfs/core/space.h"
#include "client/quota/quota.h"
#include "base/bytes.h"
#include "toolkit/cmdline/json_fields.h"
#include "client/dfs/dfs_ext.h"
#include "toolkit/target/links.h"

/* --- usage --- */

static int
usage_fetch(int (*ask)(daos_handle_t, Quota__UsageReq *, Quota__UsageRep **), daos_handle_t handle,
	    bool overhead, json_t **ret_report)
{
	Quota__UsageReq req = QUOTA__USAGE_REQ__INIT;
	json_t *report = NULL;
	bool more = true;

	while (more) {
		Quota__UsageRep *rep;
		int rc;

		req.fresh = req.skip == 0;
		req.overhead = overhead && req.skip == 0;
		rc = ask(handle, &req, &rep);
		if (rc != 0) {
			json_decref(report);
			return rc;
		}
		report = usage_report_add(report, rep);
		req.skip += (uint32_t)rep->n_rows;
		more = rep->more && rep->n_rows > 0;
		protobuf_c_message_free_unpacked(&rep->base, NULL);
	}
	*ret_report = report;
	return 0;
}

json_t *
cont_usage_fetch(struct target *t, bool overhead)
{
	json_t *report;

	return usage_fetch(dc_cont_usage, t->coh, overhead, &report) == 0 ? report : NULL;
}

json_t *
pool_usage_fetch(struct target *t)
{
	json_t *report;

	return usage_fetch(dc_pool_usage, t->poh, false, &report) == 0 ? report : NULL;
}

void
quota_usable_print(FILE *out, const struct target *t, const json_t *row)
{
	struct dfs_space space = {.bytes = json_u64(row, "quota_bytes")};
	const uint64_t used = json_u64(row, "bytes");
	char all[BYTES_STR_LEN], left[BYTES_STR_LEN];
	uint64_t rd_fac;
	dfs_t *dfs;

	if (space.bytes == 0 || cont_number_get(t->coh, DAOS_PROP_CO_REDUN_FAC, &rd_fac) != 0 ||
	    !cont_is_posix(t->coh) || dfs_mount_as_made(t->poh, t->coh, O_RDONLY, &dfs) != 0)
		return;
	space.free_bytes = space.bytes > used ? space.bytes - used : 0;
	dfs_space_scale(dfs, NULL, &space);
	dfs_umount(dfs);
	fprintf(
	    out,
	    "The container has rd_fac %u. Its quota makes %s usable for large files, of which %s "
	    "are free.\n",
	    (unsigned)rd_fac, bytes_fmt_bin(space.bytes, all),
	    bytes_fmt_bin(space.free_bytes, left));
}

void
usage_merge(json_t *cont, json_t *row)
{
	static const char *const members[] = {
	    "bytes",          "metadata_bytes",    "files",   "quota_bytes", "quota_files",
	    "snapshot_bytes", "parity_wait_bytes", "estimate"};
	json_t *usage;

	if (row == NULL)
		return;
	usage = json_object();
	for (size_t i = 0; i < countof(members); i++)
		json_object_set(usage, members[i], json_object_get(row, members[i]));
	json_object_set_new(cont, "usage", usage);
}

static const char *
why_text(int der)
{
	return der == -DER_NO_PERM ? " (that is for the container's owner)" : "";
}

const char *
quota_owner_advice(bool applies)
{
	return applies ? " (in a pool with quotas, only `dmg container set-owner` can give a "
			 "container to another user or to a group that you are not in)"
		       : "";
}

int
run_list_quotas(struct cli *cli)
{
	struct target t = {0};
	json_t *report = NULL;
	int rc = target_cont_open(cli, &t, DAOS_COO_RO);
	if (rc == 0 && (rc = usage_fetch(dc_cont_usage, t.coh, true, &report)) != 0)
		rc = cli_fail_der(cli, rc, "failed to get the usage of container %s%s", t.cont,
				  why_text(rc));
	if (rc == 0) {
		usage_table_print(cli_out(cli), report);
		usage_notes_print(cli_out(cli), report);
		usage_overhead_print(cli_out(cli), usage_row_find(report, QUOTA_CONTAINER, NULL));
		quota_usable_print(cli_out(cli), &t, usage_row_find(report, QUOTA_CONTAINER, NULL));
		cli_respond(cli, report);
	}
	target_close(&t);
	return rc;
}

/* --- setting limits --- */

/*
 * Set the limits of the container or of a project. If s is NULL, the project is forgotten.
 *
 * *project is 0 to create a project, and then receives its number. A new project counts for the
 * user of the project `within`.
 */
static int
limit_set(struct target *t, enum quota_kind kind, const char *path, const struct quota_setting *s,
	  uint32_t within, uint32_t *project)
{
	Quota__SetReq req = QUOTA__SET_REQ__INIT;
	Quota__Limit limit = QUOTA__LIMIT__INIT;

	req.limit = &limit;
	limit.kind = kind;
	limit.name = (char *)path;
	limit.project = *project;
	req.within = within;
	req.remove = s == NULL;
	if (s != NULL) {
		limit.bytes = s->value[QUOTA_BYTES];
		limit.files = s->value[QUOTA_FILES];
		req.keep_bytes = !s->given[QUOTA_BYTES];
		req.keep_files = !s->given[QUOTA_FILES];
	}
	return dc_cont_quota_set(t->coh, &req, project);
}

/* --- of containers --- */

static const char *const prop_names[] = {"quota", "quota_files"};

/* Move the quota properties from a list of properties into `s`. Afterwards *list holds the other
 * properties, or is NULL. */
static int
list_take(struct cli *cli, const char **list, bool with_values, struct quota_setting *s)
{
	char copy[sizeof(s->rest)], *save = NULL;
	size_t len = 0;
	int rc = 0;

	if (*list == NULL || strcasestr(*list, prop_names[0]) == NULL)
		return 0;
	if (snprintf(copy, sizeof(copy), "%s", *list) >= (int)sizeof(copy))
		return cli_fail(cli, -DER_INVAL, "the list of properties is too long");
	for (char *item = strtok_r(copy, ",", &save); rc == 0 && item != NULL;
	     item = strtok_r(NULL, ",", &save)) {
		size_t name_len = with_values ? strcspn(item, ":") : strlen(item);
		int u = 0;

		while (u < QUOTA_UNIT_NR && (strlen(prop_names[u]) != name_len ||
					     strncasecmp(item, prop_names[u], name_len) != 0))
			u++;
		if (u == QUOTA_UNIT_NR) {
			len += sprintf(s->rest + len, "%s%s", len > 0 ? "," : "", item);
			continue;
		}
		if (with_values && s->given[u])
			return cli_fail(cli, 0, "a property is given twice in \"%s\"", *list);
		s->given[u] = true;
		if (with_values)
			rc = quota_value_parse(cli, prop_names[u],
					       item + name_len + (item[name_len] == ':'), u,
					       &s->value[u]);
	}
	*list = len > 0 ? s->rest : NULL;
	return rc;
}

int
quota_props_take(struct cli *cli, const char **list, struct quota_setting *s)
{
	return list_take(cli, list, true, s);
}

int
quota_names_take(struct cli *cli, const char **list, struct quota_setting *s)
{
	return list_take(cli, list, false, s);
}

int
quota_props_set(struct cli *cli, struct target *t, const struct quota_setting *s)
{
	json_auto_t *report = NULL;
	uint32_t project = 0;
	uint64_t layout;
	int rc;

	if (!s->given[QUOTA_BYTES] && !s->given[QUOTA_FILES])
		return 0;
	if (s->value[QUOTA_FILES] != 0 &&
	    cont_number_get(t->coh, DAOS_PROP_CO_LAYOUT_TYPE, &layout) == 0 &&
	    layout != DAOS_PROP_CO_LAYOUT_POSIX)
		return cli_fail(cli, -DER_INVAL, "quota_files: only a POSIX container has files");
	rc = limit_set(t, QUOTA_CONTAINER, "", s, 0, &project);
	if (rc != 0)
		return cli_fail_der(cli, rc, "failed to set the quota of container %s%s", t->cont,
				    why_text(rc));
	report = cont_usage_fetch(t, false);
	usage_warn_if_over(usage_row_find(report, QUOTA_CONTAINER, NULL));
	return 0;
}

json_t *
quota_props_get(struct target *t, const struct quota_setting *s, bool all)
{
	static const char *const members[] = {"quota_bytes", "quota_files"};
	static const char *const titles[] = {"Quota", "File Quota"};
	json_t *rows = json_array(), *row;
	json_auto_t *report = NULL;
	char text[USAGE_TEXT_LEN];

	if (all || s->given[QUOTA_BYTES] || s->given[QUOTA_FILES])
		report = cont_usage_fetch(t, false);
	row = usage_row_find(report, QUOTA_CONTAINER, NULL);
	for (int u = 0; u < QUOTA_UNIT_NR; u++) {
		json_int_t limit = json_integer_value(json_object_get(row, members[u]));

		if (s->given[u] || (all && limit != 0))
			json_array_append_new(
			    rows, json_pack("{s:I,s:s,s:s,s:s}", "value", limit, "name",
					    prop_names[u], "description", titles[u], "text",
					    limit != 0 ? usage_value_text(row, members[u], text)
						       : "none"));
	}
	return rows;
}

/* --- of directories --- */

#define DIR_OPTS                                                                                   \
	{"path", 'p', "PATH", "directory in a mounted container", false, 2},                       \
	    {"dfs-path", 'H', "PATH", "path inside the container", false},                         \
	{                                                                                          \
		"dfs-prefix", 'I', "PREFIX", "what to take off --dfs-path", false                  \
	}

const struct cli_opt fs_set_quota_opts[] = {
    DIR_OPTS,
    {"size", 'z', "SIZE", "limit of its raw size, or none", false},
    {"files", 'f', "NUMBER", "limit of the number of its files, or none", false},
    {0},
};
const struct cli_opt fs_remove_quota_opts[] = {DIR_OPTS, {0}};

struct directory {
	dfs_obj_t *parent;
	const char *name;
	uint32_t project; /* the project directory that it is in, or 0 */
	uint32_t within;  /* the project in its object id, which may be a user's */
	bool is_nested;   /* its parent is in a project directory */
};

static int
directory_find(struct fs_target *f, struct directory *d)
{
	daos_obj_id_t oid = {0};
	dfs_obj_t *obj;
	mode_t mode;
	int rc = fs_target_parent(f, &d->parent, &d->name);

	if (rc == 0)
		rc = dfs_lookup(f->dfs, f->path, O_PATH | O_NOFOLLOW, &obj, &mode, NULL);
	if (rc != 0)
		return rc;
	dfs_obj2id(d->parent, &oid);
	d->is_nested = dfs_project_of(f->dfs, oid) != 0;
	dfs_obj2id(obj, &oid);
	d->project = dfs_project_of(f->dfs, oid);
	d->within = project_of(oid);
	dfs_release(obj);
	return S_ISDIR(mode) ? 0 : ENOTDIR;
}

static int
project_begin(struct cli *cli, struct fs_target *f, struct directory *d)
{
	int rc = dfs_project_begin(f->dfs, d->parent, d->name, d->project);

	if (rc == 0) {
		mount_look_again(cli_value(cli, "path"));
		return 0;
	}
	limit_set(&f->t, QUOTA_PROJECT, "", NULL, 0, &d->project);
	if (rc == ENOTEMPTY)
		return cli_fail(cli, -DER_INVAL,
				"%s is not empty; set the quota on a new directory, and move the "
				"files there with mv",
				f->path);
	return fs_target_fail(cli, f, rc, "set the quota of");
}

static uint32_t
project_of_row(const json_t *row)
{
	return (uint32_t)json_integer_value(json_object_get(row, "project"));
}

/* Find the row of a project by its number. The path would not do: several rows can have one path,
 * after a project directory was renamed or deleted. */
static json_t *
project_row(const json_t *report, uint32_t project)
{
	json_array_each (row, json_object_get(report, "usage"))
		if (project_of_row(row) == project)
			return row;
	return NULL;
}

static void
project_show(struct cli *cli, struct fs_target *f, uint32_t project)
{
	json_auto_t *report = cont_usage_fetch(&f->t, false);
	json_t *row = project_row(report, project);
	char text[QUOTA_UNIT_NR][USAGE_TEXT_LEN];

	fprintf(cli_out(cli), "Quota of %s was set; size: %s, files: %s\n", f->path,
		usage_text(row, QUOTA_BYTES, text[0]), usage_text(row, QUOTA_FILES, text[1]));
	usage_warn_if_over(row);
	if (row != NULL)
		cli_respond(cli, json_incref(row));
}

static int
project_set(struct cli *cli, struct fs_target *f, struct directory *d,
	    const struct quota_setting *s)
{
	bool is_new;
	int rc;

	if (strcmp(f->path, "/") == 0)
		return cli_fail(cli, -DER_INVAL,
				"the root's quota is the container's; set it with `daos container "
				"set-prop %s %s quota:SIZE`",
				f->t.pool, f->t.cont);
	rc = strlen(f->path) > QUOTA_NAME_MAX ? ENAMETOOLONG : directory_find(f, d);
	if (rc != 0)
		return fs_target_fail(cli, f, rc, "set the quota of");
	if (d->is_nested)
		return cli_fail(cli, -DER_INVAL,
				"%s is inside a project directory, and projects do not nest; `daos "
				"container list-quotas %s %s` shows them",
				f->path, f->t.pool, f->t.cont);
	is_new = d->project == 0;
	rc = limit_set(&f->t, QUOTA_PROJECT, f->path, s, d->within, &d->project);
	if (rc == -DER_OVERFLOW)
		return cli_fail(cli, rc,
				"the container has %d project directories already; forget old ones "
				"with `daos filesystem remove-quota`",
				QUOTA_LIMIT_NR_MAX);
	if (rc != 0)
		return cli_fail_der(cli, rc, "failed to set the quota of %s%s", f->path,
				    why_text(rc));
	rc = is_new ? project_begin(cli, f, d) : 0;
	if (rc == 0)
		project_show(cli, f, d->project);
	return rc;
}

int
run_fs_set_quota(struct cli *cli)
{
	static const char *const opts[] = {"--size", "--files"};
	struct quota_setting s = {0};
	struct directory d = {0};
	struct fs_target f = {0};
	int rc = 0;

	for (int u = 0; rc == 0 && u < QUOTA_UNIT_NR; u++) {
		s.given[u] = cli_value(cli, opts[u] + 2) != NULL;
		if (s.given[u])
			rc = quota_value_parse(cli, opts[u], cli_value(cli, opts[u] + 2), u,
					       &s.value[u]);
	}
	if (rc == 0 && !s.given[QUOTA_BYTES] && !s.given[QUOTA_FILES])
		rc = cli_fail(cli, 0, "nothing to set: give --size, --files or both");
	if (rc == 0)
		rc = fs_target_open(cli, &f, DAOS_COO_RW);
	if (rc == 0)
		rc = project_set(cli, &f, &d, &s);
	if (d.parent != NULL)
		dfs_release(d.parent);
	fs_target_close(&f);
	return rc;
}

/* Remove a directory's quota. If the directory is gone, its project is found by the path that it
 * had when the quota was set. */
int
run_fs_remove_quota(struct cli *cli)
{
	struct fs_target f = {.t.path_may_be_new = true};
	json_auto_t *report = NULL;
	struct directory d = {0};
	int rc = fs_target_open(cli, &f, DAOS_COO_RW);

	if (rc == 0 && (directory_find(&f, &d) != 0 || d.project == 0 || d.is_nested)) {
		report = cont_usage_fetch(&f.t, false);
		d.project = project_of_row(usage_row_find(report, QUOTA_PROJECT, f.path));
	}
	if (rc == 0) {
		rc = d.project != 0 ? limit_set(&f.t, QUOTA_PROJECT, "", NULL, 0, &d.project)
				    : -DER_NONEXIST;
		if (rc == -DER_NONEXIST)
			cli_fail(cli, rc,
				 "%s has no quota; `daos container list-quotas %s %s` shows them",
				 f.path, f.t.pool, f.t.cont);
		else if (rc != 0)
			cli_fail_der(cli, rc, "failed to remove the quota of %s%s", f.path,
				     why_text(rc));
		else
			fprintf(cli_out(cli), "Quota of %s was removed\n", f.path);
	}
	if (d.parent != NULL)
		dfs_release(d.parent);
	fs_target_close(&f);
	return rc;
}
