/* The paths of find and du: resolving them, walking them, and reporting what cannot be read. */
#include "cli/daos/find/search.h"

#include <errno.h>
#include <grp.h>
#include <libgen.h>
#include <locale.h>
#include <pwd.h>
#include <string.h>

#include "base/hash.h"
#include "base/list.h"
#include "toolkit/target/links.h"
#include "client/dfs/dfs_types.h"
#include "client/dfs/names/cont_link.h"

const char *
owner_name(uint32_t id, bool group)
{
	static struct {
		uint32_t id;
		char name[64];
	} known[2][16];
	typeof(&known[0][0]) k = &known[group][id % 16];
	const struct passwd *pw;
	const struct group *gr;

	if (k->name[0] != '\0' && k->id == id)
		return k->name;
	k->id = id;
	pw = group ? NULL : getpwuid(id);
	gr = group ? getgrgid(id) : NULL;
	if (pw != NULL || gr != NULL)
		snprintf(k->name, sizeof(k->name), "%s", pw != NULL ? pw->pw_name : gr->gr_name);
	else
		snprintf(k->name, sizeof(k->name), "%u", id);
	return k->name;
}

FILE *
search_out(struct search *s)
{
	if (s->progress.standing)
		progress_clear(&s->progress);
	return cli_out(s->cli);
}

void
search_fail(struct search *s, const char *path, int rc)
{
	progress_clear(&s->progress);
	fprintf(stderr, "daos: '%s': %s\n", path, place_error_text(rc));
	if (s->failed_nr++ == 0)
		snprintf(s->first_failure, sizeof(s->first_failure), "; '%.400s': %s", path,
			 place_error_text(rc));
}

bool
search_leads_away(struct search *s, const struct dfs_found *f)
{
	if (!f->has_xattrs || !S_ISDIR(f->st.st_mode) ||
	    dfs_cont_link_read(f->obj, &(struct dfs_cont_link){0}) != 0)
		return false;
	progress_clear(&s->progress);
	fprintf(stderr, "NOTE: daos: '%s' leads to another container, which is left out\n",
		f->path);
	return true;
}

static enum dfs_walk_next
walk_visit(struct dfs_walk *w, struct dfs_found *f)
{
	struct search *s = container_of(w, struct search, walk);
	const char *below;

	if (f->depth == 0)
		s->top_len = strlen(f->path);
	below = f->path + s->top_len;
	if (!mounts_have(&s->mounts, below + strspn(below, "/")))
		return s->visit(w, f);
	progress_clear(&s->progress);
	fprintf(stderr, "NOTE: daos: '%s' is another mount, which is left out\n", f->path);
	return DFS_WALK_PRUNE;
}

static void
walk_fail(struct dfs_walk *w, const char *path, int rc)
{
	search_fail(container_of(w, struct search, walk), path, rc);
}

static void
walk_progress(struct dfs_walk *w)
{
	struct search *s = container_of(w, struct search, walk);

	progress_tell(&s->progress, (struct progress_count){.done = w->scanned_nr}, monotonic_ns());
}

/* Find the container that holds a path, the path within it, and the mounts below it. A symbolic
 * link at the end of the path is not followed. Returns an errno value. */
static int
path_resolve(const char *path, struct fs_target *f, struct mounts *ret_mounts)
{
	char dir[PATH_MAX], name[PATH_MAX] = "";
	struct duns_attr_t attr = {0};
	struct stat st;
	bool is_link = lstat(path, &st) == 0 && S_ISLNK(st.st_mode);
	int rc;

	if (snprintf(dir, sizeof(dir), "%s", path) >= (int)sizeof(dir))
		return ENAMETOOLONG;
	if (is_link)
		strcpy(name, path);
	rc = place_resolve(is_link ? dirname(dir) : path, &attr, &f->t.snap);
	if (rc != 0)
		return rc;
	snprintf(f->t.pool, sizeof(f->t.pool), "%s", attr.da_pool);
	snprintf(f->t.cont, sizeof(f->t.cont), "%s", attr.da_cont);
	if (snprintf(f->path, sizeof(f->path), "/%s%s%s",
		     attr.da_rel_path != NULL ? attr.da_rel_path : "", is_link ? "/" : "",
		     is_link ? basename(name) : "") >= (int)sizeof(f->path))
		rc = ENAMETOOLONG;
	duns_destroy_attr(&attr);
	mounts_fini(ret_mounts);
	if (rc == 0 && !is_link && !path_is_url(path))
		rc = mounts_list(path, ret_mounts);
	return rc == 0 && f->t.cont[0] == '\0' ? ENODATA : rc;
}

static int
unmount(struct search *s)
{
	int rc = s->dfs != NULL && s->end != NULL ? s->end(s) : 0;

	fs_target_close(&s->mounted);
	s->mounted = (struct fs_target){0};
	s->dfs = NULL;
	return rc;
}

/* Mount the container of `f`, unless the previous path was in the same one. */
static int
mount_for(struct search *s, const struct fs_target *f)
{
	const struct target *t = &s->mounted.t;
	int rc;

	if (s->dfs != NULL && strcmp(t->pool, f->t.pool) == 0 && strcmp(t->cont, f->t.cont) == 0 &&
	    t->snap.epoch == f->t.snap.epoch && strcmp(t->snap.name, f->t.snap.name) == 0)
		return 0;
	rc = unmount(s);
	if (rc != 0)
		return rc;
	s->mounted = *f;
	rc = fs_target_mount(s->cli, &s->mounted, s->writes ? DAOS_COO_RW : DAOS_COO_RO);
	s->dfs = s->mounted.dfs;
	return rc;
}

static int
path_walk(struct search *s, const char *path)
{
	struct fs_target f = {0};
	dfs_obj_t *top;
	int en, rc = path_resolve(path, &f, &s->mounts);

	if (rc != 0) {
		search_fail(s, path, rc);
		return 0;
	}
	if (path_is_url(path) || target_is_snapshot(&f.t))
		rc = links_follow(s->cli, &f.t, f.path, O_NOFOLLOW);
	if (rc == 0)
		rc = mount_for(s, &f);
	if (rc != 0)
		return rc;
	s->cont_id = hash_bytes(s->mounted.t.cont_info.ci_uuid, sizeof(uuid_t), s->dfs->epoch);
	en = dfs_lookup(s->dfs, f.path, O_PATH | O_NOFOLLOW, &top, NULL, NULL);
	if (en == 0) {
		rc = s->begin != NULL ? s->begin(s, path) : 0;
		if (rc == 0)
			en = dfs_walk(s->dfs, top, path, &s->walk);
		dfs_release(top);
	}
	if (en != 0)
		search_fail(s, path, en);
	return rc;
}

static const char *
path_nth(const struct cli *cli, uint32_t arg_nr, uint32_t n)
{
	return n < arg_nr ? cli_arg(cli, n) : cli_value_nth(cli, "path", n - arg_nr);
}

int
search_run(struct search *s, uint32_t arg_nr)
{
	int rc = 0, end_rc;

	setlocale(LC_CTYPE, ""); /* for patterns */
	s->walk.fail = walk_fail;
	s->visit = s->walk.visit;
	s->walk.visit = walk_visit;
	if (s->progress.what == NULL) {
		s->walk.progress = walk_progress;
		s->progress = progress_begin(s->cli, "searching", "entries");
	}
	while (path_nth(s->cli, arg_nr, s->path_nr) != NULL)
		s->path_nr++;
	if (s->path_nr == 0)
		rc = path_walk(s, ".");
	for (uint32_t i = 0; rc == 0 && i < s->path_nr && !s->stopped; i++)
		rc = path_walk(s, path_nth(s->cli, arg_nr, i));
	mounts_fini(&s->mounts);
	end_rc = unmount(s);
	rc = rc != 0 ? rc : end_rc;
	progress_clear(&s->progress);
	if (rc == 0 && s->failed_nr > 0)
		rc =
		    cli_fail(s->cli, 0, "the result is incomplete: %llu %s could not be read%s%s",
			     (unsigned long long)s->failed_nr, s->failed_nr == 1 ? "path" : "paths",
			     s->writes && s->end == NULL ? " or deleted" : "",
			     cli_json(s->cli) ? s->first_failure : "");
	if (rc == 0 && (fflush(stdout) != 0 || ferror(stdout)))
		rc = cli_fail(s->cli, 0, "failed to write the result");
	return rc;
}
