/*
 * Links to containers inside a tree. The directory of a link is empty, and a copy takes the link.
 * If the source shows entries there, the copy takes those instead, because the link would hide
 * them.
 */
#include <errno.h>
#include <string.h>

#include <daos_uns.h>

#include "mover/copy.h"
#include "client/dfs/names/cont_link.h"

/* Is the node a directory with entries? One that cannot be listed counts as empty, and the walk
 * reports it. */
static bool
has_entries(const struct fs_node *node)
{
	CLEANUP(freep)
	struct fs_entry *page = NULL;
	struct stat st;

	return fs_stat(node, NULL, &st) == 0 && S_ISDIR(st.st_mode) &&
	       fs_first_page(node, &page) > 0;
}

bool
link_would_hide(const struct fs_node *node, const char *xattr)
{
	return strcmp(xattr, DUNS_XATTR_NAME) == 0 && has_entries(node);
}

/* Is this directory a link? It is for one that libdfs has not opened in this process. */
static bool
foreign_dir_is_link(const struct fs_node *dir)
{
	return dir->fs != NULL && dir->obj == NULL && fs_can(dir->fs).renames &&
	       fs_get_xattr(dir, DUNS_XATTR_NAME, NULL, &(size_t){0}) == 0;
}

int
link_notice(struct copy *c, const struct copy_dir *dir, const char *name,
	    const struct fs_node *node)
{
	bool is_link, is_filled;
	int rc = container_has_xattr(node, DUNS_XATTR_NAME, &is_link);

	if (copy_has_records(c) || copy_moves(c) ||
	    !(is_link || (name[0] == '\0' && foreign_dir_is_link(node))))
		return rc;
	is_filled = has_entries(node);
	if (!is_filled ||
	    (is_link && dfs_cont_link_read(node->obj, &(struct dfs_cont_link){0}) != ENODATA))
		copy_left_out(c, dir, name, NOTE_LINK);
	if (is_filled && !copy_is_in_place(c))
		copy_notice(c, dir, name,
			    "it has both files and a link to a container; the copy gets these "
			    "files, and no link");
	return rc;
}

/* A backup or a move owns its destination, and removes the link if the source has none. */
int
link_guard(const struct copy *c, const struct copy_dir *dir)
{
	bool was_link = false;
	int rc;

	if (!copy_backs_up(c) && fs_can(dir->dst.fs).is_far)
		return foreign_dir_is_link(&dir->dst) && has_entries(&dir->src) &&
			       !has_entries(&dir->dst)
			   ? EREMOTE
			   : 0;
	if (copy_backs_up(c) || copy_moves(c) || dir->dst.obj == NULL)
		return 0;
	rc = dfs_cont_link_read(dir->dst.obj, &(struct dfs_cont_link){0});
	if (rc == 0 && copy_is_in_place(c))
		rc = container_has_xattr(&dir->src, DUNS_XATTR_NAME, &was_link);
	if (rc != 0)
		return rc == ENODATA ? 0 : rc;
	return was_link || (!copy_is_in_place(c) && !has_entries(&dir->src)) ? 0 : EREMOTE;
}
