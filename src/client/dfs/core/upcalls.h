/*
 * All calls from a folder of libdfs into a higher one (../README.md has the order). Most of them
 * notify a feature that a mount may lack. The headers named below describe the functions.
 *
 * An upcall may enter the calling layer again. Before you add one, try to move the function down.
 */
#ifndef CLIENT_DFS_CORE_UPCALLS_H
#define CLIENT_DFS_CORE_UPCALLS_H

#include "client/dfs/core/core.h"

struct cached;
struct delay;
struct delegs;
struct edit;
struct item;

struct dfs_upcalls {
	/* delegation/delegation.h */
	int (*delegs_settle_all)(dfs_t *dfs);

	/* inode/inode.h */
	int (*dir_there)(dfs_t *dfs, daos_handle_t th, struct dfs_inode *dir);
	void (*files_announce)(dfs_t *dfs, bool (*among)(daos_obj_id_t oid, void *arg), void *arg);

	/* older_pools/older_pools.h */
	void (*older_announce)(dfs_t *dfs, struct dfs_inode *inode);
	int (*older_delay_ask)(dfs_t *dfs, struct dfs_inode *inode, bool *ret_busy);
	int (*older_register)(dfs_t *dfs, struct dfs_inode *inode, bool force, bool is_new,
			      bool *ret_others);
	int (*older_replace)(struct dfs_inode *inode, struct edit *ed, const struct dfs_entry *old,
			     enum place_kind at);
	int (*older_revive)(dfs_t *dfs, struct dfs_inode *inode);
	void (*older_room_check)(struct delegs *r);
	void (*older_watch_renew)(dfs_t *dfs, struct dfs_inode *inode);

	/* attr/attr.h */
	int (*file_settle)(dfs_t *dfs, struct dfs_inode *inode);

	/* attr/permit.h */
	int (*may_access)(dfs_t *dfs, struct dfs_inode *inode, int access);

	/* helper/helper.h */
	void (*dfs_helpers_follow)(dfs_t *dfs);

	/* helper/hooks.h */
	void (*attrs_republish)(dfs_obj_t *obj);
	int (*helper_entry_check)(const dfs_t *dfs, const struct dfs_entry *e);
	bool (*helper_is_calling)(const dfs_t *dfs);
	int (*helper_request_begin)(struct slot s, const struct dfs_entry *e, bool born);
	void (*helper_request_end)(const dfs_t *dfs, int rc);
	bool (*helper_yields)(const dfs_t *dfs);
	void (*helpers_free)(dfs_t *dfs);
	void (*helpers_open_count)(struct dfs_inode *inode, int delta);
	void (*item_publish)(struct delegs *r, struct item *item, daos_obj_id_t dir);
	void (*item_withdraw)(struct delegs *r, struct item *item);
	void (*lease_publish)(struct delegs *r, const struct cached *c, uint64_t until_ns);

	/* data/data.h */
	int (*io_unbuffered)(dfs_obj_t *obj, dfs_iod_t *iod, d_sg_list_t *sgl,
			     daos_size_t *read_size);

	/* names/names.h */
	int (*dir_entries_read)(struct dfs_inode *dir, daos_anchor_t *anchor, uint32_t *nr,
				struct dirent *dirs, struct dfs_entry *entries);

	/* behind/behind.h */
	int (*behind_settle)(dfs_t *dfs);
	bool (*buffers_drop)(struct delay *dl);
	int (*buffers_pass)(dfs_t *dfs);
	void (*delay_recalled)(struct delay *dl);
};

/* mount/upcalls.c fills it. */
extern const struct dfs_upcalls dfs_upcalls;

#endif
