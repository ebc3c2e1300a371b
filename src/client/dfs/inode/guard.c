/*
 * What readers and writers do so that a migration of their file loses nothing (guard.h). They read
 * the inode again when their copy may name the old array, and a writer cancels a migration that is
 * under way. ../migrate/README.md has the protocol.
 */
#include "client/dfs/inode/guard.h"

#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/lib/placement.h"

void
arrays_close(struct dfs_open *o)
{
	if (o->array != 0)
		daos_array_close((daos_handle_t){o->array}, NULL);
	for (struct retired_array *r = o->retired, *next; r != NULL; r = next) {
		next = r->next;
		daos_array_close(r->oh, NULL);
		free(r);
	}
}

/* --- how old the mount's knowledge is --- */

/* Was the inode last read before this time, so that the file may have got another array since? */
static bool
is_read_before_locked(const struct dfs_inode *inode, uint64_t ns)
{
	const struct dfs_open *o = inode->open;

	return inode->sure_ns < ns && inode->at != AT_ORPHAN &&
	       (o == NULL || (o->confirmed_ns < ns && !o->delaying));
}

static uint64_t
ago_ns(uint32_t ms)
{
	const uint64_t now_ns = mono_ns();

	return now_ns > ms * MS_NS ? now_ns - ms * MS_NS : 1;
}

bool
array_is_doubtful(const struct dfs_inode *inode)
{
	const uint64_t ns = ago_ns(ARRAY_TRUST_MS);
	bool old;

	inode_lock(inode);
	old = is_read_before_locked(inode, ns);
	inode_unlock(inode);
	return old && inode->dfs->epoch == 0;
}

void
array_doubt(struct dfs_inode *inode, uint32_t ms)
{
	const uint64_t ns = ago_ns(ms);

	inode_lock(inode);
	if (is_read_before_locked(inode, ns))
		inode->open->doubted_ns = max(inode->open->doubted_ns, ns);
	inode_unlock(inode);
}

/* --- readers and writers --- */

int
place_side_key(dfs_t *dfs, daos_obj_id_t oid, const char *key, struct place *ret_p)
{
	int rc = place_side(dfs, oid, ret_p);

	snprintf(ret_p->key, sizeof(ret_p->key), "%s", key);
	ret_p->slot.dfs = NULL;
	return rc;
}

int
ticket_revoke(daos_handle_t coh, daos_obj_id_t side, const struct dfs_entry *ticket)
{
	struct slot s = {.key = TICKET_DKEY};
	struct dfs_entry any;
	int rc = daos_der2errno(daos_obj_open(coh, side, DAOS_OO_RW, &s.oh, NULL));

	if (rc != 0)
		return rc;
	if (ticket == NULL)
		rc = entry_fetch(s, DAOS_TX_NONE, NULL, &any);
	if (rc == 0)
		rc = entry_punch(s, DAOS_TX_NONE, ticket != NULL ? ticket : &any);
	daos_obj_close(s.oh, NULL);
	return rc;
}

static int
inode_reread(dfs_t *dfs, struct dfs_inode *inode)
{
	int rc = inode_read(dfs, inode, DAOS_TX_NONE, NULL, &(struct dfs_entry){0}, NULL);

	return rc == ENOENT || rc == ENOTSUP ? 0 : rc; /* the renewal reports a file that is gone */
}

int
read_guard(dfs_t *dfs, struct dfs_inode *inode)
{
	return (inode_entry(inode).flags & E_MIGRATING) != 0 && dfs->epoch == 0 &&
		       !file_has_users(dfs, inode->oid)
		   ? inode_reread(dfs, inode)
		   : 0;
}

static int
cancel_fn(struct edit *ed, void *arg)
{
	if ((ed->e.flags & E_MIGRATING) == 0)
		return EDIT_NOTHING;
	ed->e.flags &= ~E_MIGRATING;
	return 0;
}

/* Clear E_MIGRATING. In a full pool, punch the migration's ticket instead, which needs no space. */
int
migration_cancel(dfs_t *dfs, struct dfs_inode *inode)
{
	int rc = inode_edit(dfs, inode, 0, cancel_fn, NULL);

	if (!no_room(rc))
		return rc;
	rc = ticket_revoke(dfs->coh, side_oid(dfs->super_oid, inode->oid), NULL);
	return rc == 0 || rc == ENOENT ? inode_reread(dfs, inode) : rc;
}

bool
write_needs_guard_locked(const struct dfs_inode *inode)
{
	return (inode->e.flags & E_MIGRATING) != 0 ||
	       is_read_before_locked(inode, inode->open->doubted_ns);
}

int
write_guard(dfs_t *dfs, struct dfs_inode *inode)
{
	uint64_t began_ns;
	bool needed;
	int rc;

	inode_lock(inode);
	needed = write_needs_guard_locked(inode);
	inode_unlock(inode);
	if (!needed)
		return 0;
	began_ns = mono_ns();
	rc = inode_reread(dfs, inode);
	if (rc != 0)
		return rc;
	inode_lock(inode);
	inode->open->confirmed_ns = max(inode->open->confirmed_ns, began_ns);
	inode_unlock(inode);
	return (inode_entry(inode).flags & E_MIGRATING) != 0 ? migration_cancel(dfs, inode) : 0;
}
