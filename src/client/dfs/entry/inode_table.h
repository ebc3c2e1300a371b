/*
 * The inodes that a mount has in memory. ../dfs_types.h has their struct and defines the terms.
 * Results are errno values.
 */
#ifndef CLIENT_DFS_ENTRY_INODE_TABLE_H
#define CLIENT_DFS_ENTRY_INODE_TABLE_H

#include "client/dfs/entry/entry.h"
#include "client/dfs/widen/widen.h"

/* --- inode_table.c --- */

/* The handle of an array that a migration has replaced. It stays open, because other threads may
 * still be using it. */
struct retired_array {
	struct retired_array *next;
	daos_handle_t oh;
};

/* Where an entry was found, and when the request for it began (monotonic). */
struct sighting {
	enum place_kind at;
	struct dfs_inode *dir;
	const char *name;    /* with dir; both may be NULL unless at is AT_NAME */
	const uint8_t *body; /* NULL: it was not read */
	uint64_t began_ns;
	bool own; /* this mount has made the change */
};

/* Get the inode of an object, with a new reference. A new one knows only its id and type. */
int inode_get(dfs_t *dfs, daos_obj_id_t oid, mode_t mode, struct dfs_inode **ret_inode);
/* The same if the mount has it, else NULL. */
struct dfs_inode *inode_find(dfs_t *dfs, daos_obj_id_t oid);
struct dfs_inode *inode_ref(struct dfs_inode *inode);
void inode_put(dfs_t *dfs, struct dfs_inode *inode); /* accepts NULL */
/* Record e as the inode's present version, unless a newer one is known. old is the version that e
 * has replaced, or NULL. */
void inode_note(dfs_t *dfs, struct dfs_inode *inode, const struct dfs_entry *e,
		const struct dfs_entry *old, const struct sighting *seen);
/* Call inode_note() if the mount has the inode. */
void inode_note_by_id(dfs_t *dfs, const struct dfs_entry *e, const struct dfs_entry *old,
		      const struct sighting *seen);
/* Remember the body that was read with e: a link's target, or the data of an open small file. */
void inode_note_body(struct dfs_inode *inode, const struct dfs_entry *e, const uint8_t *body);
/* May the data of an open small file be unchanged, although its inode has changed? That is so if
 * the new inode has the same size and mtime, and the mount has not read its data yet. */
bool inode_body_may_be_same(const struct dfs_inode *inode);
/* Replace the inode's early_body, and return the former one for free(). Both may be NULL. */
struct early_body *early_body_swap(struct dfs_inode *inode, struct early_body *body);
/* Record that the inode no longer exists. own is set if this mount has removed it. */
void inode_note_gone(struct dfs_inode *inode, bool own);
/* Return a copy of the remembered entry. */
struct dfs_entry inode_entry(const struct dfs_inode *inode);
/* file_settles() of its entry. */
bool inode_settles(const struct dfs_inode *inode);
daos_obj_id_t inode_array(const struct dfs_inode *inode); /* entry_array() of its entry */
/* Return the directory above, with a reference, or NULL; and the name there. */
struct dfs_inode *inode_parent(const struct dfs_inode *inode, char name[DFS_MAX_NAME + 1]);
void inode_rename(dfs_t *dfs, struct dfs_inode *inode, struct dfs_inode *dir, const char *name);
/* Is the inode the object oid, or below that directory as far as the mount knows? */
bool inode_is_below(const struct dfs_inode *inode, daos_obj_id_t oid);
/* Drop the mount's own reference at unmount. The mount is freed now or with its last inode. */
void inodes_abandon(dfs_t *dfs);
/* Move the handle of the file's array to the list of retired ones, before the inode names another
 * array. The caller holds the inode's lock. */
void array_retire_locked(struct dfs_inode *inode);
/* Copy the remembered data of an open small file to body. Returns false if the mount has none. */
bool small_copy(struct dfs_inode *inode, uint8_t *body, uint32_t *ret_len, uint64_t *ret_serial);
/* Free a mount that has no inodes left. */
void mount_free(dfs_t *dfs);

#endif
