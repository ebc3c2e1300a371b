/*
 * The commands daos container destroy, undelete, purge and list --destroyed, and the property
 * `protect` of a new container.
 */
#include "cli/daos/cont_destroy.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <daos_uns.h>

#include "base/duration.h"
#include "toolkit/target/links.h"
#include "cli/daos/quota.h"
#include "client/core/advice.h"
#include "client/duns/usage.h"
#include "client/quota/quota.h"
#include "toolkit/reports/undelete.h"
#include "client/undelete/undelete.h"
#include "proto/undelete.h"

const struct cli_opt cont_destroy_opts[] = {
    TARGET_OPTS,
    {"force", 'f', NULL, "although it is open somewhere", false},
    {0},
};
const struct cli_opt cont_undelete_opts[] = {
    {"label", 'l', "LABEL", "a new label instead of its former one", false},
    {"path", 'p', "PATH", "path to make, which names the container from then on", false},
    {0},
};

static int
page_fetch(void *poh, Undelete__ListReq *req, Undelete__ListRep **ret_rep)
{
	return dc_kept_list(*(daos_handle_t *)poh, req, ret_rep);
}

/* Returns how many protected containers have the name. */
static size_t
count_named(daos_handle_t poh, const char *name)
{
	json_auto_t *list = NULL;

	(void)kept_fetch(page_fetch, &poh, name, true, &list);
	return json_array_size(list);
}

static int
kept_change(daos_handle_t poh, bool purge, const char *cont, const char *label,
	    char ret_uuid[UUID_STR_LEN])
{
	Undelete__ChangeReq req = UNDELETE__CHANGE_REQ__INIT;
	Undelete__ChangeRep *rep = NULL;
	int rc;

	req.cont = (char *)cont;
	req.label = (char *)label;
	rc = dc_kept_change(poh, purge, &req, &rep);
	if (rc != 0)
		return rc;
	snprintf(ret_uuid, UUID_STR_LEN, "%s", rep->uuid);
	protobuf_c_message_free_unpacked(&rep->base, NULL);
	return 0;
}

/* --- destroy --- */

/* Check whether the path is only another spelling of the pool and the label. duns_destroy_path()
 * would destroy that container although it is in use. */
static bool
is_plain_url(const char *path)
{
	struct duns_attr_t attr = {0};
	const bool plain =
	    path_is_url(path) && duns_resolve_path(path, &attr) == 0 && attr.da_rel_path == NULL;

	duns_destroy_attr(&attr);
	return plain;
}

static bool
has_more_handles(const struct target *t, uint32_t nr)
{
	Quota__HandlesRep *rep;
	bool has_more;

	if (dc_cont_handles(t->poh, t->cont, &rep) != 0)
		return false;
	has_more = rep->handle_nr > nr;
	protobuf_c_message_free_unpacked(&rep->base, NULL);
	return has_more;
}

/*
 * duns_destroy_path() always evicts, because a mount has the containers behind its links open.
 * Check for handles besides that one. The descriptor makes the mount keep it. The mount may still
 * be closing those of earlier lookups, so a refusal waits for that.
 */
static bool
is_used_elsewhere(const struct target *t, const char *link)
{
	enum { LOOK_NR = 60, PAUSE_MS = 50 };
	const int fd = open(link, O_PATH | O_CLOEXEC);
	struct dfuse_usage usage;
	const bool in_mount = getxattr(link, USAGE_XATTR "0", &usage, sizeof(usage)) > 0;
	bool used = has_more_handles(t, in_mount ? 1 : 0);

	for (int i = 0; used && in_mount && i < LOOK_NR; i++) {
		usleep(PAUSE_MS * 1000);
		used = has_more_handles(t, 1);
	}
	if (fd >= 0)
		close(fd);
	return used;
}

static int
destroy(struct cli *cli, const struct target *t, const char *path)
{
	const bool force = cli_flag(cli, "force");
	char busy[BUSY_TEXT_LEN], advice[ADVICE_LEN];
	int rc = -DER_BUSY;

	if (path == NULL)
		rc = daos_cont_destroy(t->poh, t->cont, force, NULL);
	else if (force || path_is_url(path) || !is_used_elsewhere(t, path))
		rc = duns_destroy_path(t->poh, path);
	if (rc == 0)
		return 0;
	/* Neither a mount point nor a container's directory in its pool's mount can be removed. */
	if (path != NULL && ((rc == EBUSY && force) || rc == ENOTSUP))
		return destroy(cli, t, NULL);
	if ((rc == EPERM || rc == -DER_NO_PERM) && count_named(t->poh, t->cont) > 0)
		return cli_fail_der(
		    cli, -DER_NO_PERM,
		    "failed to destroy container %s: it is protected; its owner can lift that with "
		    "`daos container set-prop %s %s protect:off`",
		    t->cont, t->pool, t->cont);
	if (rc == EINVAL && path != NULL && path_is_url(path) && t->rel_path == NULL)
		return cli_fail(
		    cli, -DER_INVAL,
		    "%s is a link to container %s; give its path in a mount to destroy both", path,
		    t->cont);
	if (rc == ENOTEMPTY && path != NULL)
		return cli_fail_errno(
		    cli, rc,
		    "failed to destroy container at path %s (files lie beneath the link; in a "
		    "container, `daos filesystem fix-link` moves them out)",
		    path);
	if (rc > 0)
		return cli_fail_errno(cli, rc, "failed to destroy container at path %s%s", path,
				      busy_advice(rc == EBUSY ? -DER_BUSY : 0, t, busy));
	cli_fail_der(cli, rc, "failed to destroy container %s%s", t->cont,
		     busy_advice(rc, t, busy));
	if (rc == -DER_BUSY)
		return cli_explain(cli, "; unmount it and end its programs, or give --force");
	return cli_explain(cli, "%s", cont_advice(rc, t->pool, t->cont, "d (destroy)", advice));
}

/* Tell the user for how long the pool keeps the destroyed container, if it does. Scripts read the
 * standard output, so this goes to standard error. */
static void
kept_tell(const struct target *t)
{
	struct daos_prop_entry keep = {.dpe_type = PROP_PO_KEEP_DESTROYED};
	char time[32];

	if (daos_pool_query(t->poh, NULL, NULL, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &keep},
			    NULL) != 0 ||
	    keep.dpe_val == 0)
		return;
	(void)duration_print(keep.dpe_val, time, sizeof(time));
	fprintf(stderr,
		"NOTICE: the pool keeps it for %s; `daos container undelete %s %s` brings it back, "
		"and `purge` frees its space\n",
		time, t->pool, t->cont);
}

int
run_destroy(struct cli *cli)
{
	const char *path = cli_value(cli, "path");
	struct target t = {0};
	int rc = target_cont(cli, &t);

	if (rc == 0)
		rc = target_connect(cli, &t, DAOS_PC_RW | DAOS_PC_RO);
	if (rc == 0)
		rc = destroy(cli, &t, path != NULL && is_plain_url(path) ? NULL : path);
	if (rc == 0 && !cli_json(cli)) {
		fprintf(cli_out(cli), "Successfully destroyed container %s\n",
			path != NULL ? path : t.cont);
		fflush(cli_out(cli));
		kept_tell(&t);
	}
	target_close(&t);
	return rc;
}

/* --- undelete, purge, list --- */

static int
change(struct cli *cli, struct target *t, bool purge, const char *label,
       char ret_uuid[UUID_STR_LEN])
{
	const char *verb = purge ? "purge" : "undelete";
	int rc = target_name(cli, cli_arg(cli, 0), t->pool, sizeof(t->pool));

	if (rc == 0)
		rc = target_name(cli, cli_arg(cli, 1), t->cont, sizeof(t->cont));
	if (rc == 0)
		rc = target_connect(cli, t, DAOS_PC_RW | DAOS_PC_RO);
	if (rc != 0)
		return rc;
	rc = kept_change(t->poh, purge, t->cont, label, ret_uuid);
	if (rc != 0)
		return cli_fail_der(cli, rc, "failed to %s container \"%s\"%s%s", verb, t->cont,
				    kept_error_text(rc) != NULL ? ": " : "",
				    kept_error_text(rc) ?: "");
	fprintf(cli_out(cli), "Successfully %sd container %s%s%s\n", verb, t->cont,
		label[0] != '\0' ? " as " : "", label);
	cli_respond(cli, json_pack("{s:s}", "container_uuid", ret_uuid));
	return 0;
}

int
run_undelete(struct cli *cli)
{
	const char *label = cli_value(cli, "label"), *path = cli_value(cli, "path");
	char uuid[UUID_STR_LEN];
	struct target t = {0};
	struct stat st;
	int rc;

	if (label != NULL && !daos_label_is_valid(label))
		return cli_fail_label(cli, -DER_INVAL, label);
	if (path != NULL && lstat(path, &st) == 0)
		return cli_fail(cli, -DER_EXIST,
				"%s exists; a link that is still there needs no --path", path);
	rc = change(cli, &t, false, label ?: "", uuid);
	if (rc == 0 && path != NULL && (rc = duns_link_cont(t.poh, uuid, path)) != 0)
		rc = cli_fail_errno(cli, rc,
				    "the container is back, but has no link at %s; make one with "
				    "`daos container link`",
				    path);
	target_close(&t);
	return rc;
}

int
run_purge(struct cli *cli)
{
	char uuid[UUID_STR_LEN];
	struct target t = {0};
	int rc = change(cli, &t, true, "", uuid);

	target_close(&t);
	return rc;
}

static int
destroyed_show(struct cli *cli, struct target *t)
{
	json_auto_t *list = NULL, *report = NULL;
	int rc = kept_fetch(page_fetch, &t->poh, "", false, &list);

	if (rc != 0)
		return cli_fail_der(cli, rc, "failed to list the destroyed containers");
	report = json_array_size(list) > 0 ? pool_usage_fetch(t) : NULL;
	kept_sizes_add(list, report);
	kept_show(cli, t->pool, list);
	return 0;
}

int
run_list_destroyed(struct cli *cli)
{
	struct target t = {0};
	int rc = target_pool_connect(cli, &t, DAOS_PC_RO);

	if (rc == 0)
		rc = destroyed_show(cli, &t);
	target_close(&t);
	return rc;
}

/* --- protect --- */

bool
protect_take(daos_prop_t *prop)
{
	struct daos_prop_entry *e = daos_prop_entry_get(prop, PROP_CO_PROTECT);
	bool on = e != NULL && e->dpe_val != 0;

	if (on)
		e->dpe_val = 0;
	return on;
}

int
protect_new(struct cli *cli, const struct target *t)
{
	struct daos_prop_entry on = {.dpe_type = PROP_CO_PROTECT, .dpe_val = 1};
	int rc = daos_cont_set_prop(t->coh, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &on}, NULL);

	return rc == 0 ? 0
		       : cli_fail_der(cli, rc,
				      "container %s was created, but not protected (that needs the "
				      "permissions T and A)",
				      t->cont);
}
