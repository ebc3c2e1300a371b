/*
 * What the rest of libdfs needs to know of delegations (README.md). Most callers need only
 * entry_read() and the three functions after it, which use the cache and the log of delayed changes
 * by themselves. On a mount without delegations, those go straight to the servers, and the
 * delegs_*() functions do nothing. ../dfs_types.h defines the terms.
 */
#ifndef CLIENT_DFS_DELEGS_H
#define CLIENT_DFS_DELEGS_H

#include "client/dfs/entry/inode_table.h"
#include "client/dfs/delegation/host.h"

/* A result beside the errno values: the cache cannot do this, so the caller has to ask the
 * servers. */
enum { DELEGS_MISS = 1000 };

/* Callbacks into ../inode, which is a higher layer. */
struct delegs_inodes {
	/* Check that the directory still exists, or return ENOENT. */
	int (*dir_there)(dfs_t *dfs, daos_handle_t th, struct dfs_inode *dir);
	/* Tell the servers which files the mount has open in the directories and homes that `among`
	 * accepts. The mount is about to give up their delegations. */
	void (*announce)(dfs_t *dfs, bool (*among)(daos_obj_id_t oid, void *arg), void *arg);
};

/* Do the work of dfs_rights_begin(). */
int delegs_start(dfs_t *dfs, const struct delegs_inodes *inodes, const struct dfs_host *ops,
		 void *host, bool delays);
/* Store what is delayed, release all delegations, and free them. */
void delegs_end(dfs_t *dfs);

/* --- before the servers are asked --- */

/* Store all delayed changes. */
int delegs_settle_all(dfs_t *dfs);
/* Store the delayed changes of this object, if it has any. */
int delegs_settle(dfs_t *dfs, daos_obj_id_t oid);
/* Return the number of the object's last delayed change, or 0. */
uint64_t delegs_seq(dfs_t *dfs, daos_obj_id_t oid);
bool delegs_is_delayed(dfs_t *dfs, daos_obj_id_t oid);
/* Like delegs_settle() and delegs_is_delayed(), for the data of a file's array. */
int delegs_settle_data(dfs_t *dfs, const struct dfs_inode *inode);
bool delegs_data_is_delayed(dfs_t *dfs, const struct dfs_inode *inode);
/* Does this mount delay changes of names at all? */
bool delegs_delays(const dfs_t *dfs);

/* --- transactions --- */

struct room;
struct txn;

/* Run fn as a transaction on the cache, and delay its changes. DELEGS_MISS: nothing was done. */
int delegs_tx_delay(dfs_t *dfs, int (*fn)(dfs_t *dfs, daos_handle_t th, void *arg), void *arg);
bool delegs_tx_is_delayed(dfs_t *dfs, daos_handle_t th);
/* Mark such a transaction as one that cannot be delayed after all. Returns DELEGS_MISS. */
int delegs_tx_miss(dfs_t *dfs, daos_handle_t th);
/* Begin and end one attempt at a transaction on the servers, so that the cache follows its
 * changes. */
int delegs_tx_begin(dfs_t *dfs, daos_handle_t th, struct txn **ret_txn);
void delegs_tx_end(dfs_t *dfs, struct txn *txn, int rc);
/* Punch an object, which has to be empty if it is a directory. DELEGS_MISS: the transaction runs on
 * the servers, so the caller has to send the punch. */
int delegs_tx_punch(dfs_t *dfs, daos_handle_t th, daos_obj_id_t oid);

/* --- extended attributes --- */

/* entry_value_read() and entry_each_xattr(), through the cache. */
int xattr_read(struct slot s, daos_handle_t th, struct value *v);
int xattrs_each(struct slot s, daos_handle_t th, int (*fn)(const char *akey, void *arg), void *arg);
/* Can a change with these values be delayed? */
bool values_are_acls(const struct value *values, uint32_t nr);

/* --- files --- */

enum generation_kind {
	/* Use only a delegation that the mount already holds. */
	GENERATION_KNOWN,
	GENERATION_OBTAIN,  /* ask for the delegation if that is worth a request */
	GENERATION_IN_TURN, /* ask for it even after a refusal, and in spite of recent changes */
	GENERATION_OPENS,   /* use only a delegation that also keeps the file open */
};
/* Return a number that stays the same while no other client can have changed the file's array, or
 * its inode in the side object. 0: the mount has no read delegation of the file. */
uint64_t delegs_generation(dfs_t *dfs, daos_obj_id_t oid, enum generation_kind kind);
/* May other mounts have files of the slot's directory open? */
bool delegs_others_open(struct slot s);
/* The mount has got a lock of the slot's file. If nodes take turns in that directory, its target
 * now grants the read delegation that it may have refused just before. */
void delegs_note_lock(struct slot s);

enum { FIRST_CHUNK_BYTES = 256 << 10 };
/* Should the running job fetch the beginning of a file together with its size? */
bool first_chunk_is_wanted(const dfs_t *dfs);
/* Cache the first bytes of a file, which came with the request for its size that began at asked_ns.
 * It takes ownership of data, which may be NULL. */
void first_chunk_keep(struct dfs_inode *inode, uint64_t asked_ns, char *data, size_t len);

/* Record that the size of this file is not known. Returns up to `most` files of the directory whose
 * sizes are now worth fetching together, or 0. */
uint32_t delegs_sizes_ahead(struct dfs_inode *dir, const char *name, struct dirent *dirs,
			    struct dfs_entry *entries, uint32_t most);

/* --- directories --- */

/* As entry_read(), on a mount that has delegations and delays nothing. It asks for the delegation
 * of a subdirectory's entry, and never for that of the whole directory. */
int subdir_entry_read(struct slot s, struct dfs_entry *ret_e);

struct listed_name {
	uint64_t position; /* set by dfs_listing_sorted() */
	struct dfs_entry e;
	const char *name;
};
struct dfs_listing {
	uint64_t began_ns;
	uint64_t content_nr, set_nr; /* those of its directory's struct cached */
	uint32_t nr;
	struct listed_name v[];
};

/* Begin and end a listing by the servers. Its entries are cached if a delegation has covered it all
 * along. */
uint64_t delegs_listing_begin(struct dfs_inode *dir);
void delegs_listing_end(struct dfs_inode *dir, uint64_t begun, const struct dirent *dirs,
			const struct dfs_entry *entries, uint32_t nr);
/* Count the subdirectories from the cache, or return false. The count is -1 for a directory with
 * more than `most` names. After false, the caller asks the servers, and passes *ret_begun to the
 * next function. */
bool delegs_subdirs(struct dfs_inode *dir, uint32_t most, int *ret_nr, uint64_t *ret_begun);
/* Cache the count that the servers have given since delegs_subdirs() returned `begun`. */
void delegs_subdirs_note(struct dfs_inode *dir, uint64_t begun, int nr);
/* Get the time of the directory's last change. DELEGS_MISS: no delegation covers it. */
int delegs_stamp(struct dfs_inode *dir, uint64_t *ret_ns);
/* Cache ns as the directory's time. It is the answer to a request that began at asked_ns, or with
 * asked_ns 0 the time of this mount's own change. */
void delegs_stamp_note(struct dfs_inode *dir, uint64_t ns, uint64_t asked_ns);
/* Add the directory's time ns to the log of delayed changes. Returns false if the caller has to
 * store it. */
bool delegs_stamp_delay(struct dfs_inode *dir, uint64_t ns);

/* --- dir_times.c --- */

/* Return the time that the next change of a name in the directory should carry. It is 0 if the time
 * of the last change is recent enough. */
uint64_t dir_time_next(dfs_t *dfs, struct dfs_inode *dir);
/* Advance the directory's time to ns, the time that a change of a name has carried. */
void dir_stamp_at(dfs_t *dfs, struct dfs_inode *dir, uint64_t ns);
/* Advance the directory's time after a change that has carried no time. */
void dir_stamp(dfs_t *dfs, struct dfs_inode *dir);
/* Store the directory's time after delayed changes. Set `exclusive` if the mount still holds the
 * write delegation. */
void dir_time_store(struct dfs_inode *dir, bool exclusive);
/* Get the time of the last change of a name, also if that is not stored yet. */
int dir_time_read(dfs_t *dfs, daos_obj_id_t oid, uint64_t *ret_ns);
int dir_stamps_read(dfs_t *dfs, daos_obj_id_t oid, uint64_t *ret_ns);
/* Return the object that gets the time: the header, or else the side object. */
daos_obj_id_t dir_stamp_object(const dfs_t *dfs, daos_obj_id_t dir);
/* Write a directory's time stamp in a transaction. oh is the handle of object, a result of
 * dir_stamp_object(). */
int dir_stamp_write(dfs_t *dfs, daos_handle_t th, daos_handle_t oh, daos_obj_id_t object,
		    uint64_t ns);

/* --- log.c --- */

/* Make the log use this session. Returns false if the mount still has delegations or changes of
 * another one, or if the log takes no more changes. */
bool log_adopt_session(dfs_t *dfs, uint64_t session);
/* Append writes to the array of a file that has E_DELAYED. */
int log_add_data(dfs_t *dfs, const struct array_data *data);
/* Hand reserved space to the log, which keeps it until all its present changes are stored. */
void log_keep_room(dfs_t *dfs, struct room **room);
/* Store the delayed changes that must be durable before a direct change. With only_calls, it need
 * not wait for those that only end a delay or store a directory's time. */
int behind_settle(dfs_t *dfs, bool only_calls);
/* Begin to store the changes up to seq, without waiting. */
void log_hurry(dfs_t *dfs, uint64_t seq);
/* Wait for the log, but only if it has changes and its session has ended. */
void log_check(dfs_t *dfs);

/* --- change.c --- */

/* Read an entry, from the cache if possible. ENOENT: there is none. ERANGE: a value is larger than
 * its buffer, and only its len is set. */
int entry_read(struct slot s, daos_handle_t th, struct entry_more *more, struct dfs_entry *ret_e);
/* Create an entry. Outside a transaction: EEXIST, and ENOENT if the directory was removed. */
int entry_insert(struct slot s, daos_handle_t th, const struct dfs_entry *e,
		 const struct entry_more *more);
/* Replace an entry. Outside a transaction: ENOENT unless the stored inode is still old. EEXIST for
 * NOTE_UNOPENED. */
int entry_replace(struct slot s, daos_handle_t th, const struct dfs_entry *old,
		  const struct dfs_entry *e, const struct entry_more *more);
/* Remove an entry. Outside a transaction: ENOENT unless the stored inode is old or, with old NULL,
 * E_PLAIN_SMALL. EEXIST for NOTE_UNOPENED. */
int entry_remove(struct slot s, daos_handle_t th, const struct dfs_entry *old);

#endif
