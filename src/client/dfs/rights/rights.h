/*
 * What the rest of libdfs needs to know of rights (README.md). The functions of names/entry.h do
 * most of it unseen. On a mount without rights these do nothing.
 */
#ifndef CLIENT_DFS_RIGHTS_H
#define CLIENT_DFS_RIGHTS_H

#include "client/dfs/names/entry.h"
#include "client/dfs/rights/host.h"

/* A result beside the errno values: only the servers can do this. */
enum { RIGHTS_MISS = 1000 };

/* Store what is delayed, release all rights, and free them. */
void rights_end(dfs_t *dfs);

/* --- before the servers are asked --- */

int rights_settle_all(dfs_t *dfs);
/* Store the delayed changes of this object, if it has any. */
int rights_settle(dfs_t *dfs, daos_obj_id_t oid);
bool rights_is_delayed(dfs_t *dfs, daos_obj_id_t oid);
int rights_settle_slot(struct slot s);
/* The same for the data of a file's array. */
int rights_settle_data(dfs_t *dfs, const struct dfs_inode *inode);
bool rights_data_is_delayed(dfs_t *dfs, const struct dfs_inode *inode);
bool rights_delays(const dfs_t *dfs);

/* --- transactions --- */

struct txn;

/* Run fn on the cache and delay its changes. RIGHTS_MISS: nothing was done. */
int rights_tx_delay(dfs_t *dfs, int (*fn)(dfs_t *dfs, daos_handle_t th, void *arg), void *arg);
bool rights_tx_is_delayed(dfs_t *dfs, daos_handle_t th);
/* Around one attempt at a transaction of the servers. The cache follows its changes. */
int rights_tx_begin(dfs_t *dfs, daos_handle_t th, struct txn **ret_txn);
void rights_tx_end(dfs_t *dfs, struct txn *txn, int rc);
/* Punch an object, which has to be empty if it is a directory. RIGHTS_MISS: the transaction is one
 * of the servers, so the caller does that. */
int rights_tx_punch(dfs_t *dfs, daos_handle_t th, daos_obj_id_t oid);

/* --- directories --- */

struct listed_name {
	struct dfs_entry e;
	const char *name;
};
struct dfs_listing {
	uint64_t began_ns;
	uint32_t nr, next;
	struct listed_name v[];
};

/* These return false if the cache does not know. A directory with more than `most` names has -1. */
bool rights_subdirs(struct dfs_inode *dir, uint32_t most, int *ret_nr);
bool rights_stamp(struct dfs_inode *dir, uint64_t *ret_ns);
/* This mount has changed the directory at ns; or with asked_ns, has read that from the servers. */
void rights_stamp_note(struct dfs_inode *dir, uint64_t ns, uint64_t asked_ns);
/* Store that time with the delayed changes. False: the caller has to. */
bool rights_stamp_delay(struct dfs_inode *dir, uint64_t ns);

#endif
