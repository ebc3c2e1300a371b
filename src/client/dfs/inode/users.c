/*
 * Open files. This file counts the objects and running calls that use a file. The users among them
 * keep it from being freed, for which opens.c gets a delegation.
 */
#include <errno.h>
#include <stdlib.h>

#include <daos/common.h>

#include "client/array/listed.h"
#include "client/array/order.h"
#include "client/dfs/core/series.h"
#include "client/dfs/delegation/helper/hooks.h"
#include "client/dfs/inode/guard.h"
#include "client/dfs/inode/inode.h"
#include "client/dfs/inode/opens.h"

enum { FIRST_WATCH_MS = 1000 };

static struct inode_shard *
inode_shard(const struct dfs_inode *inode)
{
	return &inode->dfs->shards[shard_idx(inode->by_id.hash)];
}

static struct dfs_open *
open_new(dfs_t *dfs, struct dfs_inode *inode)
{
	struct dfs_open *o = calloc(1, sizeof(*o));

	if (o == NULL)
		return NULL;
	o->inode = inode;
	list_init(&o->link);
	list_init(&o->of_due);
	if (dfs->serves)
		list_push_back(&inode_shard(inode)->opens, &o->link);
	return o;
}

int
file_enter(dfs_t *dfs, struct dfs_inode *inode, bool user)
{
	struct dfs_open *o;

	inode_lock(inode);
	if (inode->open == NULL) {
		inode->open = open_new(dfs, inode);
		if (inode->open != NULL && inode->e.body_len == 0 &&
		    (inode->e.flags & E_SMALL) != 0)
			inode->open->copy_serial = inode->e.serial;
		/* A library may get the file long after dfuse has opened it. */
		if (inode->open != NULL && (user || !dfs->helps))
			inode->open->watch_ns = mono_ns() + FIRST_WATCH_MS * MS_NS;
	}
	o = inode->open;
	if (o != NULL) {
		inode->refs++;
		o->open_nr++;
		atomic_store(&o->settled, (inode->e.flags & E_SETTLED) != 0);
	}
	if (o != NULL && user && o->user_nr++ == 0) {
		o->name_slot = inode->name != NULL ? name_slot(inode->dir, inode->name) : 0;
		atomic_fetch_add(&dfs->open_names[o->name_slot], 1);
		helpers_open_count(inode, 1);
		keep_due_locked(o);
	}
	inode_unlock(inode);
	if (user)
		dfs_helpers_follow(dfs);
	return o != NULL ? 0 : ENOMEM;
}

static void
user_leave(dfs_t *dfs, struct dfs_inode *inode)
{
	struct dfs_open *o = inode->open;
	bool orphan = false, later = false;

	inode_lock(inode);
	if (--o->user_nr == 0) {
		atomic_fetch_sub(&dfs->open_names[o->name_slot], 1);
		helpers_open_count(inode, -1);
		keep_end_locked(o);
		orphan = inode->at == AT_ORPHAN && !inode->gone;
		later = series_closed_locked(inode);
		o->kept = false;
		atomic_store(&o->renew_ns, 0);
	}
	inode_unlock(inode);
	if (dfs->unmounted || !dfs_delegates(dfs))
		return;
	write_close(dfs, inode, later);
	if (open_end(dfs, inode, later) || orphan)
		orphan_closed(dfs, inode->oid);
}

void
file_leave(dfs_t *dfs, struct dfs_inode *inode, bool user)
{
	struct dfs_open *o;

	if (user)
		user_leave(dfs, inode);
	else if (dfs_delegates(dfs))
		write_close(dfs, inode, false);
	inode_lock(inode);
	o = --inode->open->open_nr == 0 ? inode->open : NULL;
	if (o != NULL) {
		inode->open = NULL;
		list_del(&o->link);
	}
	inode_unlock(inode);
	if (o != NULL) {
		arrays_close(o);
		free(o->copy);
		free(o);
	}
	inode_put(dfs, inode);
}

bool
file_has_users(dfs_t *dfs, daos_obj_id_t oid)
{
	struct dfs_inode *inode = inode_find(dfs, oid);
	bool used;

	if (inode == NULL)
		return false;
	inode_lock(inode);
	used = S_ISREG(inode->type) && inode->open != NULL && inode->open->user_nr > 0;
	inode_unlock(inode);
	inode_put(dfs, inode);
	return used;
}

/* Open the file's array. The handle is dropped if another thread has been faster, or has learned
 * that the file has another array. */
static int
array_open(dfs_t *dfs, struct dfs_inode *inode)
{
	const struct dfs_entry e = inode_entry(inode);
	daos_handle_t oh;
	bool wanted;
	int rc = daos_array_open_with_attr(dfs->coh, entry_array(&e), DAOS_TX_NONE,
					   (dfs->amode == O_RDONLY ? DAOS_OO_RO : DAOS_OO_RW) |
					       DC_OO_STORED_SIZE | DC_OO_IN_ORDER,
					   1, chunk_for_new(dfs, NULL, e.chunk_size), &oh, NULL);

	if (rc != 0)
		return open_errno(rc);
	inode_lock(inode);
	wanted = inode->open->array == 0 && same_oid(entry_array(&e), entry_array(&inode->e));
	if (wanted)
		inode->open->array = oh.cookie;
	inode_unlock(inode);
	if (!wanted)
		daos_array_close(oh, NULL);
	return 0;
}

int
file_array(dfs_t *dfs, struct dfs_inode *inode, daos_handle_t *ret_oh)
{
	int rc = 0;

	while (rc == 0 && (ret_oh->cookie = atomic_load(&inode->open->array)) == 0)
		if ((rc = delegs_settle_data(dfs, inode)) == 0)
			rc = array_open(dfs, inode);
	return rc;
}

/* Only ENOENT counts as an error, because the data may be within reach while the directory is
 * not. */
int
file_confirm(dfs_t *dfs, struct dfs_inode *inode)
{
	struct dfs_entry e;

	return inode_read(dfs, inode, DAOS_TX_NONE, NULL, &e, NULL) == ENOENT ? ESTALE : 0;
}

/* Check from time to time that the file still exists. Another process has it open, so this one
 * sends no renewal that would notice when it is gone. */
static int
unregistered_confirm(dfs_t *dfs, struct dfs_inode *inode, uint64_t now_ns)
{
	int rc = file_confirm(dfs, inode);

	inode_lock(inode);
	if (rc == 0)
		inode->open->watch_ns = now_ns + DFS_USE_RENEW_MS * MS_NS;
	inode_unlock(inode);
	return rc;
}

int
file_register(dfs_t *dfs, struct dfs_inode *inode)
{
	const struct dfs_open *o = inode->open;
	uint64_t now_ns = mono_ns();
	bool used, due;

	if (dfs->epoch != 0)
		return 0;
	inode_lock(inode);
	used = o->user_nr > 0 || o->lost;
	due = (inode->e.flags & E_SMALL) == 0 && now_ns >= o->watch_ns;
	inode_unlock(inode);
	if (used)
		return open_keep(dfs, inode, NULL);
	return due ? unregistered_confirm(dfs, inode, now_ns) : 0;
}

/* --- for dfuse --- */

int
dfs_obj_renew(dfs_obj_t *obj)
{
	return file_register(obj->dfs, obj->inode);
}

int
dfs_rights_begin(dfs_t *dfs, const struct dfs_host *ops, void *host, bool delays)
{
	static const struct delegs_inodes inodes = {.dir_there = dir_there,
						    .announce = files_announce};

	return delegs_start(dfs, &inodes, ops, host, delays);
}
