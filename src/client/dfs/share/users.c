/*
 * Open files.
 *
 * A mount registers as a user of each open file whose data is in an array
 * (server/object/obj_users.c), and the file is not freed while it has users. A small file needs no
 * registration, because the mount keeps a copy of it (revive() in edit.c).
 */
#include <errno.h>
#include <stdlib.h>

#include <daos/common.h>

#include "client/dfs/dfs_internal.h"

enum {
	WAIT_MIN_NS = 1000000,
	WAIT_MAX_NS = 50000000,
	ALIVE_CHECK_MS = 1000,
	UNCLAIMED_MS = 5000, /* a mount that delays writes registers well before this */
};

int
file_enter(dfs_t *dfs, struct dfs_inode *inode, bool user)
{
	struct dfs_open *o;

	dfs_lock(DFS_LOCK_INODES);
	if (inode->open == NULL) {
		inode->open = calloc(1, sizeof(*inode->open));
		if (inode->open != NULL && inode->e.body_len == 0 &&
		    (inode->e.flags & E_SMALL) != 0)
			inode->open->copy_serial = inode->e.serial;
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
	}
	dfs_unlock(DFS_LOCK_INODES);
	return o != NULL ? 0 : ENOMEM;
}

/* A child of fork() leaves its parent's registration alone. */
static void
user_leave(dfs_t *dfs, struct dfs_inode *inode)
{
	struct dfs_open *o = inode->open;
	bool wanted = false, orphan = false;
	uint64_t user = 0;
	struct dfs_entry e;

	if (!dfs->unmounted)
		file_settle(dfs, inode);
	dfs_lock(DFS_LOCK_INODES);
	if (--o->user_nr == 0) {
		atomic_fetch_sub(&dfs->open_names[o->name_slot], 1);
		user = o->user_process == this_process() ? o->user : 0;
		orphan = inode->at == AT_ORPHAN && !inode->gone && (user != 0 || o->user == 0);
		o->user = 0;
		atomic_store(&o->renew_ns, 0);
	}
	e = inode->e;
	dfs_unlock(DFS_LOCK_INODES);
	if (dfs->unmounted)
		return;
	if (user != 0)
		dc_obj_use_end(dfs->coh, inode->oid, user, &wanted);
	if ((orphan || wanted) && dfs->amode != O_RDONLY)
		orphan_try(dfs, &e);
}

void
file_leave(dfs_t *dfs, struct dfs_inode *inode, bool user)
{
	struct dfs_open *o;

	if (user)
		user_leave(dfs, inode);
	dfs_lock(DFS_LOCK_INODES);
	o = --inode->open->open_nr == 0 ? inode->open : NULL;
	if (o != NULL)
		inode->open = NULL;
	dfs_unlock(DFS_LOCK_INODES);
	if (o != NULL) {
		if (o->array != 0)
			daos_array_close((daos_handle_t){o->array}, NULL);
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
	dfs_lock(DFS_LOCK_INODES);
	used = S_ISREG(inode->type) && inode->open != NULL && inode->open->user_nr > 0;
	dfs_unlock(DFS_LOCK_INODES);
	inode_put(dfs, inode);
	return used;
}

int
file_array(dfs_t *dfs, struct dfs_inode *inode, daos_handle_t *ret_oh)
{
	uint64_t none = 0;
	int rc;

	ret_oh->cookie = atomic_load(&inode->open->array);
	if (ret_oh->cookie != 0)
		return 0;
	rc = daos_array_open_with_attr(
	    dfs->coh, inode->oid, DAOS_TX_NONE, dfs->amode == O_RDONLY ? DAOS_OO_RO : DAOS_OO_RW, 1,
	    chunk_for_new(dfs, NULL, inode_entry(inode).chunk_size), ret_oh, NULL);
	if (rc == 0 &&
	    !atomic_compare_exchange_strong(&inode->open->array, &none, ret_oh->cookie)) {
		daos_array_close(*ret_oh, NULL);
		ret_oh->cookie = none;
	}
	return open_errno(rc);
}

/* The target has not known this user all along. Was the file freed meanwhile? */
static int
doubt_resolve(dfs_t *dfs, struct dfs_inode *inode, bool orphan_is_lost)
{
	struct dfs_entry e;
	int rc = inode_read(dfs, inode, DAOS_TX_NONE, NULL, &e, NULL);

	if (rc == ENOENT || (rc == 0 && e.nlink == 0 && orphan_is_lost)) {
		dfs_lock(DFS_LOCK_INODES);
		inode->open->lost = true;
		dfs_unlock(DFS_LOCK_INODES);
		return ESTALE;
	}
	return rc;
}

static int
use_begin(dfs_t *dfs, struct dfs_inode *inode, bool force, bool is_new, bool *ret_others)
{
	struct dfs_open *o = inode->open;
	uint64_t now_ns = mono_ns(), renew_ns, sure_ns, user;
	struct dc_use use = {0};
	bool small, due, lost;
	int rc;

	dfs_lock(DFS_LOCK_INODES);
	small = (inode->e.flags & E_SMALL) != 0;
	renew_ns = atomic_load(&o->renew_ns);
	due = o->user_nr > 0 && dfs->epoch == 0 && (ret_others != NULL || now_ns >= renew_ns) &&
	      (force || !small || o->shared || o->user != 0 || inode->at == AT_ORPHAN);
	if (due && o->user == 0) {
		o->user = dc_random() | 1;
		o->user_process = this_process();
	}
	user = o->user;
	sure_ns = renew_ns == 0 ? inode->sure_ns : renew_ns - DFS_USE_RENEW_MS * MS_NS;
	lost = o->lost;
	dfs_unlock(DFS_LOCK_INODES);
	if (lost || !due)
		return lost ? ESTALE : 0;
	rc = dc_obj_use_begin(dfs->coh, inode->oid, user, sure_ns, &use);
	/* A target that is away cannot allow anybody to free the file either. */
	rc = rc == -DER_UNREACH ? 0 : daos_der2errno(rc);
	if (rc == 0 && !small && !is_new && (use.freed || use.new_map))
		rc = doubt_resolve(dfs, inode, use.freed || renew_ns == 0);
	if (rc == 0)
		atomic_store(&o->renew_ns, now_ns + DFS_USE_RENEW_MS * MS_NS);
	if (ret_others != NULL)
		*ret_others = use.others;
	return rc;
}

int
file_register(dfs_t *dfs, struct dfs_inode *inode, bool force, bool *ret_others)
{
	return use_begin(dfs, inode, force, false, ret_others);
}

int
file_register_new(dfs_t *dfs, struct dfs_inode *inode)
{
	return use_begin(dfs, inode, false, true, NULL);
}

/* --- writes that another mount delays --- */

static int
delay_break_fn(struct edit *ed, void *arg)
{
	if ((ed->e.flags & E_DELAYED) == 0 || ed->e.delayer != *(const uint64_t *)arg)
		return EDIT_NOTHING;
	ed->e.flags &= ~E_DELAYED;
	ed->e.delayer = 0;
	return 0;
}

struct waiting {
	uint64_t pause_ns, checked_ns, claimed_ns;
	uint8_t *body;
};

/* One round. *ret_over: the other mount is dead, or does not have the file open. */
static int
delay_wait(dfs_t *dfs, struct dfs_inode *inode, struct waiting *w, struct dfs_entry *e,
	   bool *ret_over)
{
	uint32_t silent_ms = 0;
	bool others = false;
	int rc = file_register(dfs, inode, true, &others);

	if (others)
		w->claimed_ns = mono_ns();
	if (rc == 0 && mono_ns() - w->checked_ns >= ALIVE_CHECK_MS * MS_NS) {
		w->checked_ns = mono_ns();
		rc = daos_der2errno(dc_cont_silence(dfs->coh, e->delayer, &silent_ms));
	}
	*ret_over = silent_ms >= DFS_SILENT_MS || mono_ns() - w->claimed_ns >= UNCLAIMED_MS * MS_NS;
	if (rc == 0 && !*ret_over)
		rc = daos_der2errno(dc_sleep(w->pause_ns));
	if (w->pause_ns < WAIT_MAX_NS)
		w->pause_ns *= 2;
	if (rc == 0 && !*ret_over)
		rc = inode_read(dfs, inode, DAOS_TX_NONE, &(struct entry_more){.body = w->body}, e,
				NULL);
	return rc;
}

int
file_opened(dfs_t *dfs, struct dfs_inode *inode)
{
	struct waiting w = {.pause_ns = WAIT_MIN_NS};
	bool over = false, waits;
	struct dfs_entry e;
	int rc = 0;

	dfs_lock(DFS_LOCK_INODES);
	e = inode->e;
	waits = (e.flags & E_DELAYED) != 0 && !inode->open->delaying && dfs->epoch == 0;
	dfs_unlock(DFS_LOCK_INODES);
	if (!waits)
		return file_register(dfs, inode, false, NULL);
	w.claimed_ns = mono_ns();
	w.body = malloc(DFS_SMALL_MAX);
	if (w.body == NULL)
		return ENOMEM;
	while (rc == 0 && !over && (e.flags & E_DELAYED) != 0)
		rc = delay_wait(dfs, inode, &w, &e, &over);
	free(w.body);
	if (rc == 0 && over && dfs->amode != O_RDONLY)
		inode_edit(dfs, inode, 0, delay_break_fn, &e.delayer);
	return rc;
}

/* --- for dfuse --- */

struct reopening {
	dfs_t *dfs;
	struct dfs_inode *inode;
	uint8_t *body;
};

static int
reopen_part(void *arg, uint32_t i)
{
	struct reopening *r = arg;

	return i == 0 ? inode_refresh(r->dfs, r->inode, r->body)
		      : file_register(r->dfs, r->inode, false, NULL);
}

static int
reopen(dfs_obj_t *obj, bool known)
{
	struct reopening r = {.dfs = obj->dfs, .inode = obj->inode};
	struct dfs_entry e = inode_entry(r.inode);
	bool small = (e.flags & E_SMALL) != 0;
	int rc = 0;

	if (small && (!known || e.body_len > 0)) {
		r.body = malloc(DFS_SMALL_MAX);
		rc = r.body == NULL ? ENOMEM : reopen_part(&r, 0);
		free(r.body);
	} else if (!known) {
		rc = together(2, reopen_part, &r);
	}
	e = inode_entry(r.inode);
	if (rc == 0)
		rc = file_opened(r.dfs, r.inode);
	if (rc == 0 && (e.flags & E_DELAYED) != 0)
		rc = inode_measure(r.dfs, r.inode);
	return rc;
}

int
dfs_reopen(dfs_obj_t *obj, enum dfs_reopen how, dfs_obj_t **ret_obj)
{
	bool was_open = file_has_users(obj->dfs, obj->oid);
	int rc = obj_new(obj->dfs, inode_ref(obj->inode), obj->dfs->amode, ret_obj);

	if (rc != 0)
		return rc;
	rc = obj_enter(*ret_obj, true, NULL, NULL);
	if (rc == 0)
		rc = how == DFS_REOPEN_NEW ? file_register_new(obj->dfs, obj->inode)
					   : reopen(*ret_obj, how == DFS_REOPEN_KNOWN);
	if (rc == ENOENT && was_open)
		rc = 0;
	/* A file whose size cannot be had may still be readable in part. */
	if (rc == EIO && (inode_entry(obj->inode).flags & E_SMALL) == 0)
		rc = 0;
	if (rc != 0)
		dfs_release(*ret_obj);
	return rc == ESTALE ? ENOENT : rc;
}

void
dfs_obj_share(dfs_obj_t *obj)
{
	dfs_lock(DFS_LOCK_INODES);
	obj->inode->open->shared = true;
	dfs_unlock(DFS_LOCK_INODES);
}

int
dfs_obj_renew(dfs_obj_t *obj, bool *ret_others)
{
	return file_register(obj->dfs, obj->inode, ret_others != NULL, ret_others);
}
