/* Directory entries as they are stored. FORMAT.md describes the bytes. Results are errno values. */
#ifndef CLIENT_DFS_ENTRY_H
#define CLIENT_DFS_ENTRY_H

#include "client/dfs/dfs_types.h"

#define INODE_AKEY   "DFS_INODE"
#define LOCKS_AKEY   "DFS_LOCKS"
#define XATTR_PREFIX "x:"

/* A dkey that holds an entry. */
struct slot {
	daos_handle_t oh;
	const char *key;
	dfs_t *dfs; /* NULL: no cache knows of the slot, and the rest is not set */
	daos_obj_id_t oid;
	struct dfs_inode *dir; /* if the object is a directory */
	struct dc_note *note;  /* for a request outside transactions, or NULL */
};

/* A request that may get the open delegation of a file (share/opens.h). */
struct opening {
	struct dc_note note;
	bool found; /* the inode was in that slot */
	uint64_t began_ns;
	uint32_t left_nr;
};

/* Writes to a file's array. */
struct array_data {
	struct dfs_inode *inode;
	const daos_array_iod_t *iod;
	const void *bytes;
	uint32_t len;
};

/* A single value of an entry. To read: len is the room, and becomes the size, 0 if there is none.
 * To write: len 0 removes the value. */
struct value {
	const char *akey;
	void *buf;
	size_t len;
};

/* What is read or written in the same request as the inode. */
struct entry_more {
	/* To read: room for DFS_SMALL_MAX bytes. To write: bytes from .. to of it. May be NULL. */
	uint8_t *body;
	uint32_t from, to;
	uint32_t room;           /* entry_fetch(): not 0 if body is shorter than that */
	bool cut;                /* remove those bytes instead */
	uint64_t watch;          /* flags of proto/watch.h; only outside transactions */
	struct opening *opening; /* inode_read(): it asks for that where the inode was last seen */
	bool fresh;              /* inode_read(): no generation may answer */
	uint32_t value_nr;
	struct value values[2];
	bool born; /* an insert: nobody knows the id yet */
	/* To write with the inode, if both can be delayed. Otherwise the call fails with ENOTSUP.
	 */
	const struct array_data *data;
};

void entry_encode(const struct dfs_entry *e, uint8_t buf[DFS_INODE_BYTES]);
/* EIO: these bytes are no inode. */
int entry_decode(const uint8_t buf[DFS_INODE_BYTES], struct dfs_entry *ret_e);
/* Mark e as a new version of itself. */
void entry_advance(struct dfs_entry *e);

/* In all of these, th is a transaction or DAOS_TX_NONE, and more may be NULL. */

/* ENOENT; ERANGE if a value is larger than its room, and then only its len is set. */
int entry_read(struct slot s, daos_handle_t th, struct entry_more *more, struct dfs_entry *ret_e);
/* Outside a transaction: EEXIST, and ENOENT if the directory was removed. */
int entry_insert(struct slot s, daos_handle_t th, const struct dfs_entry *e,
		 const struct entry_more *more);
/* Outside a transaction: ENOENT unless the stored inode is still old; EEXIST for OBJ_UNWATCHED. */
int entry_replace(struct slot s, daos_handle_t th, const struct dfs_entry *old,
		  const struct dfs_entry *e, const struct entry_more *more);
/* Outside a transaction: ENOENT unless the stored inode is old or, with old NULL, E_PLAIN_SMALL.
 * EEXIST for NOTE_UNOPENED. */
int entry_remove(struct slot s, daos_handle_t th, const struct dfs_entry *old);
/* Those four use the mount's rights (delegation/change.c). These are their requests to the servers.
 */
int entry_fetch(struct slot s, daos_handle_t th, struct entry_more *more, struct dfs_entry *ret_e);
int entry_store_new(struct slot s, daos_handle_t th, const struct dfs_entry *e,
		    const struct entry_more *more);
int entry_store_over(struct slot s, daos_handle_t th, const struct dfs_entry *old,
		     const struct dfs_entry *e, const struct entry_more *more);
int entry_punch(struct slot s, daos_handle_t th, const struct dfs_entry *old);

/* What a slot has to hold when a transaction commits. */
struct expected_entry {
	struct slot s;
	uint32_t len; /* of inode; 0: nothing */
	uint8_t inode[DFS_INODE_BYTES];
};
/* e may be NULL. */
void expected_init(struct expected_entry *x, struct slot s, const struct dfs_entry *e);
/* x must last until the commit. ERESTART: the transaction has not changed the slot. */
int entry_expect(daos_handle_t th, const struct expected_entry *x);

/* Call fn with the akey of each extended attribute, until it returns an error. */
int entry_each_xattr(struct slot s, daos_handle_t th, int (*fn)(const char *akey, void *arg),
		     void *arg);
/* Read a value of any size into memory from malloc(). v->len is 0 if there is none. */
int entry_value_read(struct slot s, daos_handle_t th, struct value *v);
/* The same under any dkey. v->len is a guess at first. Returns a DER code. */
int value_fetch(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, struct value *v);

/* An entry with its body and all its values, to be written elsewhere in the same transaction. */
struct entry_copy;
/* body: that of e if the caller has read it, else NULL. */
int entry_copy_read(struct slot s, daos_handle_t th, const struct dfs_entry *e, const uint8_t *body,
		    struct entry_copy **ret_c);
int entry_copy_add(struct entry_copy *c, const char *akey, const void *value, size_t len);
int entry_copy_write(struct entry_copy *c, const struct dfs_entry *e, struct slot s,
		     daos_handle_t th);
void entry_copy_free(struct entry_copy *c); /* accepts NULL */

#endif
