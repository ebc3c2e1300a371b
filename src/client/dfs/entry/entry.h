/*
 * Reading and writing directory entries on the servers, without any cache. FORMAT.md describes the
 * bytes, and ../dfs_types.h defines the terms. Results are errno values.
 */
#ifndef CLIENT_DFS_ENTRY_ENTRY_H
#define CLIENT_DFS_ENTRY_ENTRY_H

#include "client/dfs/core/core.h"

#define BODY_AKEY    "DFS_SLINK" /* layout 3 had only the targets of links there */
#define INODE_AKEY   "DFS_INODE"
#define LOCKS_AKEY   "DFS_LOCKS"
#define XATTR_PREFIX "x:"

/* The state of a request that reads or creates an entry, and may also get the file's open
 * delegation (../inode/opens.h). */
struct opening {
	struct dc_note note;
	bool found; /* the request has found the inode in its slot */
	uint64_t began_ns;
	/* The value of dfs.left_nr when the request began. */
	uint32_t left_nr;
};

/* Writes to a file's array. */
struct array_data {
	struct dfs_inode *inode;
	const daos_array_iod_t *iod;
	const void *bytes;
	uint32_t len;
};

/* What is read or written in the same request as the inode. */
struct entry_more {
	/* The body, or NULL. For a read it is a buffer of DFS_SMALL_MAX bytes. A write stores its
	 * bytes between the offsets `from` and `to`. */
	uint8_t *body;
	uint32_t from, to;
	/* For entry_fetch(): the size of the buffer if that is smaller, and otherwise 0. */
	uint32_t room;
	bool cut; /* remove the bytes between from and to, instead of writing them */
	/* For inode_read(): also ask for the open delegation, at the place where the inode was last
	 * seen. */
	struct opening *opening;
	/* For inode_read(): do not use the remembered inode, even if a delegation vouches for
	 * it. */
	bool fresh;
	/* For inode_read(): a group of a directory whose entry the inode has left, or NULL. */
	const struct dir_group *left;
	uint32_t value_nr;
	struct value values[2];
	bool born;      /* the insert creates a new file or directory, whose id nobody knows yet */
	bool only_ends; /* the change only ends a delay, so no program sees a difference */
	/* Data to write together with the inode. The call fails with ENOTSUP unless both can be
	 * delayed. */
	const struct array_data *data;
};

void entry_encode(const struct dfs_entry *e, uint8_t buf[DFS_INODE_BYTES]);
/* Decode a stored inode. EIO: these bytes are no inode. */
int entry_decode(const uint8_t buf[DFS_INODE_BYTES], struct dfs_entry *ret_e);
/* Mark e as a new version of itself. */
void entry_advance(struct dfs_entry *e);

/* In all of these, th is a transaction or DAOS_TX_NONE, and more may be NULL. */

/* Read, create, replace or remove an entry on the servers. Unlike entry_read() and the others of
 * delegation/change.c, these ignore the mount's delegations. */
int entry_fetch(struct slot s, daos_handle_t th, struct entry_more *more, struct dfs_entry *ret_e);
int entry_store_new(struct slot s, daos_handle_t th, const struct dfs_entry *e,
		    const struct entry_more *more);
int entry_store_over(struct slot s, daos_handle_t th, const struct dfs_entry *old,
		     const struct dfs_entry *e, const struct entry_more *more);
int entry_punch(struct slot s, daos_handle_t th, const struct dfs_entry *old);

/* What a slot has to hold when a transaction commits. */
struct expected_entry {
	struct slot s;
	uint32_t len; /* the length of inode; 0: the slot must be empty */
	uint8_t inode[DFS_INODE_BYTES];
};
/* Prepare the condition that the slot holds e, or nothing if e is NULL. */
void expected_init(struct expected_entry *x, struct slot s, const struct dfs_entry *e);
/* Make the transaction depend on that condition. x must last until the commit. ERESTART: the
 * transaction has not changed the slot. */
int entry_expect(daos_handle_t th, const struct expected_entry *x);

/* Call fn with the akey of each extended attribute, until it returns an error. */
int entry_each_xattr(struct slot s, daos_handle_t th, int (*fn)(const char *akey, void *arg),
		     void *arg);
/* Read a value of any size into memory from malloc(). v->len is 0 if there is none. */
int entry_value_read(struct slot s, daos_handle_t th, struct value *v);

/* --- listing.c --- */

enum { ENTRIES_PAGE = 128 }; /* names of one request that brings their entries along */

/* Read up to *nr names with their entries from the servers. */
int dir_entries_read(struct dfs_inode *dir, daos_anchor_t *anchor, uint32_t *nr,
		     struct dirent *dirs, struct dfs_entry *entries);
/* Count the subdirectories with one request. The count is -1 if that does not list all names. */
int dir_subdirs_read(struct dfs_inode *dir, int *ret_nr);
void dirent_fill(struct dirent *d, const char *name, size_t len, const struct dfs_entry *e);

/* --- to_stat.c --- */

/* Fill a struct stat from an entry. m has the size and time from its array or directory, and is
 * NULL if nobody has asked for them. */
void entry_to_stat(const dfs_t *dfs, const struct dfs_entry *e, const struct measure *m,
		   struct stat *ret_st);
/* Does E_SETTLED show that nobody has written since? */
bool time_is_final(const dfs_t *dfs, const struct dfs_entry *e);
/* Has the array or directory changed after the stored mtime? If so, *ret_time gets the time of that
 * change. */
bool changed_since(const dfs_t *dfs, const struct dfs_entry *e, const struct measure *m,
		   struct timespec *ret_time);
/* Set the mtime, and advance the ctime to it. */
void stat_changed(struct stat *st, struct timespec time);

/* --- dir_writes.c --- */

/* Take or renew the write delegation of a directory's object that has several groups. Call it
 * before an entry changes there. of_names is set if names are added or removed, and not only inodes
 * changed. */
int dir_write_begin(dfs_t *dfs, daos_obj_id_t dir, bool of_names);
/* Call after the changes that began at began_ns. If a delegation has expired meanwhile, this asks
 * for it again, so that readers hear of the change. */
int dir_writes_end(dfs_t *dfs, uint64_t began_ns);
void dir_writes_free(dfs_t *dfs);

#endif
