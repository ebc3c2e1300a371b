/* The complete backups that a destination keeps: daos filesystem list-backups, and --snap. */
#include <errno.h>
#include <stdlib.h>

#include "mover/backup/state.h"
#include "mover/side.h"
#include "toolkit/cmdline/times.h"

struct history {
	/* One complete backup. */
	struct kept {
		char name[DAOS_SNAPSHOT_MAX_LEN];
		uint64_t stored_ms; /* by the clock of the server */
	} * v;
	size_t nr;
	int err;                   /* why a state could not be read */
	const char *wanted;        /* the name to look for, or NULL for all */
	struct backup_state state; /* the state of the backup with that name */
};

static int
kept_add(struct history *h, const char *name, uint64_t stored_ms)
{
	struct kept *v = reallocarray(h->v, h->nr + 1, sizeof(*v));

	if (v == NULL)
		return ENOMEM;
	h->v = v;
	v[h->nr].stored_ms = stored_ms;
	snprintf(v[h->nr++].name, sizeof(v->name), "%s", name);
	return 0;
}

static struct kept *
kept_find(const struct history *h, const char *name)
{
	for (size_t i = h->nr; i-- > 0;)
		if (strcmp(h->v[i].name, name) == 0)
			return &h->v[i];
	return NULL;
}

/*
 * Add the backup that one version of the state file describes. Returns ECANCELED once the wanted
 * one is found.
 *
 * A run that finds no changes may store the same state again. The earliest time counts, because
 * others can have written to the destination in between.
 */
static int
version_take(void *arg, struct fs_range bytes, uint64_t stored_ms)
{
	struct history *h = arg;
	struct backup_state s;
	struct kept *known;

	if (!state_parse(bytes, &s)) {
		h->err = EBADMSG;
		return 0;
	}
	if (!state_is_complete(&s))
		return 0;
	if (h->wanted != NULL && strcmp(s.name, h->wanted) == 0)
		h->state = s;
	known = kept_find(h, s.name);
	if (known != NULL && stored_ms < known->stored_ms)
		known->stored_ms = stored_ms;
	if (known == NULL && kept_add(h, s.name, stored_ms) != 0)
		return ENOMEM;
	return h->wanted != NULL && strcmp(s.name, h->wanted) == 0 ? ECANCELED : 0;
}

/* Go up from `path` to the top of the backup, and read the versions of its state file. The present
 * state file may be deleted, so only its versions tell where the top is. */
static int
versions_search(const struct fs *fs, char *path, struct fs_node *ret_top, struct history *h)
{
	for (bool is_first = true;; is_first = false) {
		char *slash = strrchr(path, '/');
		scoped_node dir = {0};
		int rc = fs_open_place(fs, path, ret_top);

		if (rc == 0)
			rc = fs_open(ret_top, BACKUP_DIR, O_DIRECTORY, &dir);
		if (rc == 0)
			rc = fs_versions(fs)->read(&dir, STATE_FILE, version_take, h);
		if (rc == ECANCELED) /* it is found */
			return 0;
		if (h->wanted == NULL && h->nr > 0)
			return rc;
		h->err = h->err ?: rc;
		if (rc == ETIMEDOUT || strcmp(path, "/") == 0 || (rc == EACCES && !is_first))
			return h->nr > 0 && h->err == EACCES ? 0 : h->err;
		fs_close(ret_top);
		slash[slash == path] = '\0';
	}
}

static int
search_fail(struct ui *ui, const struct side *s, int err)
{
	if (fs_trouble(&s->fs) != NULL)
		return ui_fail(ui, err == EACCES ? -DER_NO_PERM : -DER_UNREACH,
			       "cannot list the backups in %s: %s", s->text, fs_trouble(&s->fs));
	if (err == EBADMSG || err == EUCLEAN)
		return ui_fail(
		    ui, -DER_IO,
		    "cannot list the backups in %s: its state is damaged or of a later release%s",
		    s->text,
		    fs_is_container(&s->fs) ? "; `daos container list-snaps` shows its snapshots"
					    : "");
	return ui_fail_errno(ui, err, "cannot list the backups in %s", s->text);
}

int
history_open(struct ui *ui, const struct side *s, const char *name, char path[PATH_MAX],
	     struct backup_state *ret, struct manifest **ret_manifest)
{
	struct history h = {.wanted = name};
	scoped_node top = {0};
	int rc = versions_search(&s->fs, path, &top, &h);
	const struct kept *kept = kept_find(&h, name);

	if (rc != 0)
		rc = search_fail(ui, s, rc);
	else if (kept == NULL)
		rc = ui_fail(
		    ui, -DER_NONEXIST,
		    "%s has no complete backup \"%s\"; `daos filesystem list-backups` lists them",
		    s->text, name);
	else if (h.state.manifest == 0 ||
		 fs_versions(&s->fs)->show(&top, h.state.manifest, kept->stored_ms, ret_manifest) !=
		     0)
		rc = ui_fail(
		    ui, -DER_IO,
		    "cannot restore backup \"%s\" from %s: its manifest is missing or damaged%s%s",
		    name, s->text, fs_trouble(&s->fs) != NULL ? "; " : "",
		    fs_trouble(&s->fs) != NULL ? fs_trouble(&s->fs) : "");
	*ret = h.state;
	free(h.v);
	return rc;
}

/* --- the command --- */

/* Add the snapshots of the complete backups with this id. The container may hold several backups,
 * and be the source of others. */
static int
snapshots_take(struct ui *ui, const struct side *s, const char *id, struct history *h)
{
	struct dfs_snapshot *v = NULL;
	uint32_t nr = 0;
	int rc = side_snapshots(ui, s, &v, &nr);

	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		if (snapshot_is_of(v[i].name, id) && strstr(v[i].name, PARTIAL) == NULL &&
		    kept_add(h, v[i].name, 0) != 0)
			rc = search_fail(ui, s, ENOMEM);
	free(v);
	return rc;
}

static int
history_read(struct ui *ui, const struct side *s, struct history *h)
{
	scoped_node top = {0};
	char path[PATH_MAX];
	const bool has_versions = fs_versions(&s->fs) != NULL;
	int rc;

	snprintf(path, sizeof(path), "%s", s->path);
	rc = has_versions ? versions_search(&s->fs, path, &top, h)
			  : state_find(&s->fs, path, &top, &h->state);
	if (fs_is_container(&s->fs) && (rc == 0 || rc == ENOENT))
		return snapshots_take(ui, s, rc == 0 ? h->state.id : "", h);
	if (!has_versions && rc == 0 && state_is_complete(&h->state))
		rc = kept_add(h, h->state.name, 0);
	if (rc == ENOENT)
		return ui_fail(ui, -DER_NONEXIST, "%s is not a backup", s->text);
	return rc == 0 ? 0 : search_fail(ui, s, rc);
}

/* The part of a snapshot's name that gives its time. */
static const char *
time_in(const char *name)
{
	return name + strnlen(name, strlen(SNAPSHOT_PREFIX) + BACKUP_ID_SIZE);
}

static int
kept_cmp(const void *a, const void *b)
{
	return strcmp(time_in(((const struct kept *)a)->name),
		      time_in(((const struct kept *)b)->name));
}

static json_t *
history_json(const struct history *h)
{
	json_t *list = json_array();

	for (size_t i = 0; i < h->nr; i++) {
		const char *name = h->v[i].name;
		char text[CLI_TIME_LEN];
		struct tm tm = {0};

		strptime(time_in(name), "%Y%m%dT%H%M%S", &tm);
		cli_time_text(timegm(&tm), text);
		json_array_append_new(
		    list, json_pack("{s:o,s:s}", "snapshot", cli_json_text(name), "time", text));
	}
	return list;
}

int
mover_list_backups(struct mover *mover)
{
	struct ui *ui = mover->ui;
	struct history h = {0};
	struct side s = {0};
	int rc = side_parse(mover, "the destination", mover->opt.dst, false, &s);

	if (rc == 0)
		rc = side_open(ui, &s, false);
	if (rc == 0)
		rc = history_read(ui, &s, &h);
	if (rc == 0 && h.nr > 0)
		qsort(h.v, h.nr, sizeof(*h.v), kept_cmp);
	if (rc == 0)
		mover->response = history_json(&h);
	free(h.v);
	rc = side_result(ui, &s, rc);
	side_close(&s);
	return rc;
}
