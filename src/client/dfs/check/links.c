/* Reporting the files that lie beneath a link to a container, where no mount shows them. */
#include "client/dfs/check/checker.h"
#include "client/dfs/names/cont_link.h"

/* A directory that cannot be read is skipped, because the walk itself reports it. The walk's
 * objects do not know their entries, so the directory is looked up again. */
void
link_report(const struct walk *w, const struct dfs_found *f)
{
	struct dfs_cont_link link = {0};
	dfs_obj_t *dir;
	int rc;

	if (!S_ISDIR(f->st.st_mode) || !f->has_xattrs ||
	    dfs_lookup_rel(f->parent->dfs, f->parent, f->name, O_PATH | O_NOFOLLOW, &dir, NULL,
			   NULL) != 0)
		return;
	rc = dfs_cont_link_read(dir, &link);
	dfs_release(dir);
	if (rc == 0)
		fprintf(stderr, "%s: %s leads to another container, which is left out\n", w->title,
			f->path);
	if (!link.has_entries)
		return;
	if (rc == 0)
		walk_print(w,
			   "files hidden beneath a link to container %s; `daos filesystem "
			   "fix-link` moves them out: %s",
			   link.cont, f->path);
	else
		walk_print(w,
			   "files beneath a link to the missing container %s; `daos filesystem "
			   "fix-link` removes the link: %s",
			   link.cont, f->path);
}
