/*
 * The open and write delegations of files. An open delegation keeps other clients from freeing a
 * file, and a write delegation keeps them from caching it. Every mount has these, with or without a
 * cache. server/object/delegation/README.md has the protocol, and ../dfs_types.h the terms.
 */
#ifndef CLIENT_DFS_INODE_OPENS_H
#define CLIENT_DFS_INODE_OPENS_H

#include "client/dfs/inode/inode.h"

#define OPENED_AKEY "DFS_OPENED"

enum { OPENED_BYTES = sizeof(daos_obj_id_t) + DFS_MAX_NAME };

/* --- closing.c --- */

/* Queue the return of a delegation, for the next such request to its target. oid is the file's
 * id. */
void grant_close_later(dfs_t *dfs, daos_obj_id_t oid, struct file_grant g);
/* Queue the return of an open delegation, and send the request now without waiting for it. */
void grant_close_soon(dfs_t *dfs, daos_obj_id_t oid, struct file_grant g);
/* The same, and wait. Returns whether somebody has wanted to free the file. */
bool grant_close(dfs_t *dfs, daos_obj_id_t oid, struct file_grant g);

/* --- opens.c --- */

/* Prepare a request that opens a file by the slot; oid is nil if that is not known yet. */
void opening_begin(dfs_t *dfs, struct opening *op, struct slot *s, daos_obj_id_t oid);
/* Give the delegation that the request has got to the file, which the caller has entered. With
 * inode NULL, return the delegation instead. */
void opening_end(dfs_t *dfs, struct opening *op, struct dfs_inode *inode);
/* Get or renew the open delegation of a file that has users, if that is due. With body it reads the
 * inode in any case. ESTALE: the file is gone. */
int open_keep(dfs_t *dfs, struct dfs_inode *inode, uint8_t *body);
/* The same for a job under dc_impatient(). Returns the monotonic time at which the last successful
 * renewal began, or the present if no target in service could keep the file. */
uint64_t open_renew(dfs_t *dfs, struct dfs_inode *inode);
/* Get the open delegation at the entry where the inode was last seen, or at the home, without
 * searching for the inode. */
int open_announce(dfs_t *dfs, struct dfs_inode *inode);
/* With the inode's lock: does the file need an open delegation at its home, and lack it? */
bool open_lacks_home_locked(const struct dfs_inode *inode);
/* Return the file's open delegations after its last user has left. The result is whether somebody
 * has wanted to free the file. */
bool open_end(dfs_t *dfs, struct dfs_inode *inode, bool in_series);

/* Block this mount's opens of an inode until leaving_end(), because it is about to be removed or
 * moved. */
void leaving_begin(dfs_t *dfs, uint32_t slot);
void leaving_end(dfs_t *dfs, uint32_t slot);
/* Let the removal of a name with this name_slot() end the open delegation of the last file that was
 * closed there. Its queued return would come too late for another node that creates and removes the
 * same name next, as with a journal or a lock file. That node would have to make an orphan. */
void closed_note_add(dfs_t *dfs, uint32_t slot, struct dc_note *note);
/* Prepare a transaction in which the inode e leaves the slot. *ret_opened: it may be open, so the
 * caller has to use opened_record(). */
int inode_leaves(dfs_t *dfs, daos_handle_t th, struct name_change *nc, struct slot s,
		 const struct dfs_entry *e, bool *ret_opened);
/* Store with the inode that it may have open delegations at that slot. */
int opened_record(struct entry_copy *copy, struct dfs_entry *e, struct slot s);

/* --- keep.c --- */

/* This is delegs_inodes.announce. */
void files_announce(dfs_t *dfs, bool (*among)(daos_obj_id_t oid, void *arg), void *arg);
/* With the inode's lock: make the next dfs_opens_renew() examine a file, because its delegations or
 * users have changed. */
void keep_due_locked(struct dfs_open *o);
/* Have files_announce() look at a file that a delayed change moves, if it is open. */
void keep_moved(dfs_t *dfs, daos_obj_id_t oid);
/* With the inode's lock: stop renewing a file whose last user has left. */
void keep_end_locked(struct dfs_open *o);

/* --- execution.c --- */

/* With the inode's lock: is the file running, and may its home not know that? */
bool execution_is_unknown_locked(const struct dfs_open *o);
/* Tell the home that the file is running, unless it knows that. */
void execution_announce(struct dfs_inode *inode);

/* --- writes.c --- */

/* Call these before and after a change of a file's array, or of its inode in the side object. They
 * take or renew the write delegation. The caller has entered the file. */
int write_begin(dfs_t *dfs, struct dfs_inode *inode);
int write_end(dfs_t *dfs, struct dfs_inode *inode, int rc);
/* After write_end(): wait until other mounts have dropped their pages of these bytes, and know the
 * size. Returns the result of the change, which has been rc so far. */
int write_tell(dfs_t *dfs, struct dfs_inode *inode, uint64_t off, uint64_t end, int rc);
/* The same if the caller has given every byte of the range its value. */
int write_tell_exact(dfs_t *dfs, struct dfs_inode *inode, uint64_t off, uint64_t end, int rc);
/* write_begin() that makes sure that nearly a whole lease is left. *ret_until_ns gets the end of
 * that lease. */
int write_refresh(dfs_t *dfs, struct dfs_inode *inode, uint64_t *ret_until_ns);
/* From now until the last close, dfs_write_return() ends no lease early. */
void write_keep(struct dfs_inode *inode);
/* write_begin() for a change of the inode alone, for which other mounts keep their pages. */
int inode_write_begin(dfs_t *dfs, struct dfs_inode *inode);
/* Is this a library that writes under the delegation of its dfuse, which has the file open? */
bool write_is_lent(const dfs_t *dfs, const struct dfs_inode *inode);
/* Would write_begin() do nothing? */
bool write_is_covered(dfs_t *dfs, const struct dfs_inode *inode);
void write_close(dfs_t *dfs, struct dfs_inode *inode, bool later);
/* Like write_begin() and write_end(), for an inode in its side object that a change of names
 * alters. */
int side_change_begin(dfs_t *dfs, daos_handle_t th, struct name_change *nc,
		      const struct dfs_entry *e);
void side_changes_end(dfs_t *dfs, struct name_change *nc);

#endif
