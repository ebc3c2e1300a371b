/*
 * Directories that spread over more targets as they grow (README.md). A directory begins as one
 * object, its base. When it widens, it gets a second one, its extension, and a layout that says
 * which of them has a name. Each layout has a generation, which requests name. Results are errno
 * values, unless noted.
 */
#ifndef CLIENT_DFS_WIDEN_H
#define CLIENT_DFS_WIDEN_H

#include "client/dfs/core/core.h"
#include "client/lib/directory.h"

/* --- layout.c --- */

/* Open a directory's object or header for requests that assume this generation. Returns a DER code.
 */
int dir_object_open(dfs_t *dfs, daos_obj_id_t oid, uint32_t generation, daos_handle_t *ret_oh);
/* Open and close the objects of a directory's inode that nobody else uses. */
int dir_init(struct dfs_inode *dir);
void dir_fini(struct dfs_inode *dir);
/* Drop the cached layouts at unmount. */
void layouts_forget(dfs_t *dfs);
/* Has the directory widened, as far as the mount knows? */
static inline bool
dir_is_widened(const struct dfs_inode *dir)
{
	return dir->layout != NULL;
}
/* Ask the servers for the id of a directory's extension. It is nil if there is none. */
int dir_extension_read(dfs_t *dfs, daos_obj_id_t dir, daos_obj_id_t *ret_extension);

/* --- route.c --- */

/* The objects of a directory: its base, and perhaps its extension. */
struct dir_objects {
	uint32_t generation, nr;
	daos_obj_id_t oids[2];
	daos_handle_t ohs[2];
};

/* A redundancy group of a directory. */
struct dir_group {
	daos_obj_id_t dir, object; /* the object is the directory's base or its extension */
	uint32_t number;
};

/* Call fn with the directory's objects. This and the next three functions call fn again if it
 * returns -DER_MISMATCH because the layout has changed. All results are DER codes. */
int dir_call(struct dfs_inode *dir, daos_handle_t th,
	     int (*fn)(const struct dir_objects *objects, void *arg), void *arg);
/* Call fn with a slot that has the id and the handle of the object that holds the name. */
int slot_call(struct slot s, daos_handle_t th, int (*fn)(struct slot s, void *arg), void *arg);
/* The same for an insert outside transactions. There the targets report a changed layout as
 * -DER_NONEXIST. */
int slot_insert(struct slot s, int (*fn)(struct slot s, void *arg), void *arg);
/* Call fn to list the next names from the object in which the anchor lies. At the end of the
 * listing it is not called. */
int dir_list(struct dfs_inode *dir, daos_handle_t th, daos_anchor_t *anchor,
	     int (*fn)(daos_handle_t oh, daos_anchor_t *anchor, void *arg), void *arg);

/* daos_obj_list_dkey() of a directory. An empty page is not the end. */
int dir_names_read(struct dfs_inode *dir, daos_handle_t th, daos_anchor_t *anchor, uint32_t *nr,
		   daos_key_desc_t *kds, char *buf, size_t size);
int dir_has_names(struct dfs_inode *dir, daos_handle_t th, bool *ret_has);
/* Get an anchor before the name. */
int dir_anchor_of(struct dfs_inode *dir, const char *name, daos_anchor_t *ret_anchor);

/* Return the object or position of a name, or the anchor at a position, without a request. The
 * results are right for a name that the mount has read or written. */
daos_obj_id_t slot_object(struct slot s);
uint64_t dir_position(const struct dfs_inode *dir, const char *name);
daos_anchor_t dir_anchor_at(const struct dfs_inode *dir, uint64_t position);
struct dir_group dir_group_at(const struct dfs_inode *dir, uint64_t position);
/* Was this position computed without knowing that the directory has widened? */
bool dir_position_is_outdated(const struct dfs_inode *dir, uint64_t position);

/* --- budget.c --- */

/* Remember the advice that the targets have sent with their replies on that handle: to widen the
 * directory, or to keep data out of its entries. */
void dir_advice_take(struct dfs_inode *dir, daos_handle_t oh);
/* Should the directory's new files store their data in their arrays? dir may be NULL. */
bool dir_is_over_budget(const struct dfs_inode *dir);
/* A file has moved between these directories. If `to` is over its budget of bytes, treat `from` so
 * too for a while, since more files will follow. */
void dir_budget_extend(const struct dfs_inode *from, const struct dfs_inode *to);

#endif
