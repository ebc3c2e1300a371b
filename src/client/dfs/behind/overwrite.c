/*
 * Write-behind for an existing file that is emptied and written anew. Another client that has the
 * file open would not read its entry again, and so would miss E_DELAYED. The targets therefore
 * refuse that flag while there may be such a client.
 */
#include "client/dfs/behind/behind.h"
#include "client/dfs/inode/inode.h"

/* A file with one of these flags is not delayed. Either others may use it without an open
 * delegation at its entry, or its inode has no free field for the delayer. */
enum {
	E_NEVER_DELAYED = E_DELAYED | E_LOCKS | E_WATCHED | E_OPENED | E_HANDED_OUT | E_EXPORTED |
			  E_MIGRATED | E_MIGRATING
};

struct marking {
	uint64_t session;
	struct dc_note note;
	struct name_change change;
};

static bool
may_delay(const struct dfs_entry *e)
{
	return (e->flags & (E_EXTENDED | E_NEVER_DELAYED)) == E_EXTENDED;
}

static int
mark_fn(struct edit *ed, void *arg)
{
	struct marking *m = arg;

	if (ed->slot.dir == NULL || !may_delay(&ed->e))
		return EBUSY;
	ed->e.flags |= E_DELAYED;
	ed->e.delayer = m->session;
	slot_note(&ed->slot, &m->note, NOTE_UNOPENED | NOTE_OF_FILES, &m->change);
	return 0;
}

bool
dfs_delay_overwrite(dfs_obj_t *obj)
{
	const struct dfs_entry e = inode_entry(obj->inode);
	dfs_t *dfs = obj->dfs;
	struct marking m = {0};
	struct place p;
	bool marked;

	if (dfs->behind == NULL || !may_delay(&e) || dfs_is_delaying(obj) ||
	    class_is_refused(dfs, daos_obj_id2class(entry_array(&e))) ||
	    place_last(dfs, obj->inode, &p) != 0)
		return false;
	if (p.at == AT_NAME)
		m.session = delay_session(dfs->behind, p.slot);
	place_put(dfs, &p);
	if (m.session == 0)
		return false;
	inode_lock(obj->inode);
	obj->inode->open->delaying = true;
	inode_unlock(obj->inode);
	marked = inode_edit(dfs, obj->inode, 0, mark_fn, &m) == 0;
	inode_lock(obj->inode);
	obj->inode->open->delaying = marked;
	inode_unlock(obj->inode);
	return marked && dfs_delay_begin(obj);
}
