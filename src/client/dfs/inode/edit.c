/*
 * Changing one inode atomically, by compare and swap.
 *
 * The first attempt uses the inode that the mount remembers, so a change usually takes one request.
 * If the stored inode differs, or has moved, the client reads it and applies the change again.
 */
#include <errno.h>
#include <stdlib.h>

#include <daos/common.h>

#include "client/dfs/inode/inode.h"
#include "client/dfs/inode/opens.h"
#include "client/dfs/stream/buffered.h"
#include "client/object/receipt.h"

enum { EDIT_AGAIN = -3, PAUSE_MIN_NS = 100000, PAUSE_DOUBLINGS = 9 };

struct editor {
	struct edit ed;
	struct dfs_inode *inode;
	uint8_t *body;
	struct place place;
	bool tracked, overtakes;
	bool entered; /* it has called write_begin() */
};

static bool
wants_body(const struct editor *r)
{
	return r->body != NULL && (r->ed.e.flags & E_SMALL) != 0;
}

/* Load the inode from the mount's memory. Returns false if the mount does not remember enough. */
static bool
load_known(struct editor *r)
{
	uint64_t serial = 0;
	uint32_t len;
	bool known;

	inode_lock(r->inode);
	r->ed.e = r->inode->e;
	known = r->inode->at != AT_UNKNOWN && !r->inode->gone;
	inode_unlock(r->inode);
	if (known && wants_body(r) && r->ed.e.body_len > 0)
		known = small_copy(r->inode, r->body, &len, &serial) && serial == r->ed.e.serial;
	return known && place_last(r->ed.dfs, r->inode, &r->place) == 0;
}

static int
load_stored(struct editor *r)
{
	dfs_t *dfs = r->ed.dfs;
	int rc =
	    inode_read(dfs, r->inode, DAOS_TX_NONE,
		       &(struct entry_more){.body = r->body, .fresh = true}, &r->ed.e, &r->place);

	if (rc != ENOENT || !S_ISREG(r->inode->type))
		return rc;
	return dfs->helps || file_has_users(dfs, r->inode->oid) ? ESTALE : ENOENT;
}

/* Take the file's write delegation if the edit needs it. The delegations of a directory cover the
 * inodes in it, but not one with hard links, nor an orphan. Of a file that has yet to get a name,
 * others cache only the data. */
static int
side_prepare(struct editor *r)
{
	const bool of_orphan =
	    r->place.at == AT_ORPHAN && (wants_body(r) || (r->ed.e.flags & E_LINKABLE) == 0);
	int rc = 0;

	if ((r->place.at != AT_SIDE && !of_orphan) || !S_ISREG(r->inode->type))
		return 0;
	if (!r->entered)
		r->entered = (rc = file_enter(r->ed.dfs, r->inode, false)) == 0;
	return rc == 0 ? inode_write_begin(r->ed.dfs, r->inode) : rc;
}

struct replacement {
	struct edit *ed;
	const struct dfs_entry *old;
};

/* Replace the inode in a transaction. ENOENT: the stored inode has changed. */
static int
replace_tx(dfs_t *dfs, daos_handle_t th, void *arg)
{
	const struct replacement *r = arg;
	struct dfs_entry e;
	int rc = entry_read(r->ed->slot, th, NULL, &e);

	if (rc == 0 && (!same_oid(e.oid, r->old->oid) || e.serial != r->old->serial))
		rc = ENOENT;
	return rc ?: entry_replace(r->ed->slot, th, r->old, &r->ed->e, &r->ed->more);
}

static int
store(struct editor *r, const struct dfs_entry *old)
{
	struct edit *ed = &r->ed;
	struct sighting seen = {.at = r->place.at,
				.dir = r->place.dir,
				.name = r->place.at == AT_NAME ? r->place.key : NULL,
				.body = wants_body(r) ? r->body : NULL,
				.began_ns = mono_ns(),
				.own = true};
	struct dc_note note = {.m = {.user = dfs_user(ed->dfs), .flags = NOTE_OVERTAKES}};
	struct slot slot = ed->slot;
	int rc;

	entry_advance(&ed->e);
	if (r->tracked)
		dc_receipt_track(true);
	if (r->overtakes)
		slot.note = &note;
	rc = entry_replace(slot, DAOS_TX_NONE, old, &ed->e, &ed->more);
	if (r->tracked)
		dc_receipt_track(false);
	/* A file cannot be removed until its flag of chattr is cleared. In a full pool, clearing it
	 * may therefore use the space that is kept for removals. */
	if (rc == ENOSPC && (old->flags & ~ed->e.flags & E_PROTECTED) != 0)
		rc = tx_run_names(ed->dfs, replace_tx, &(struct replacement){ed, old},
				  &(struct name_change){.removes = true});
	if (rc == 0)
		inode_note(ed->dfs, r->inode, &ed->e, old, &seen);
	ed->conflict_nr += rc == ENOENT && ed->fresh;
	return rc == ENOENT ? EDIT_AGAIN : rc;
}

static int
attempt(struct editor *r, int (*fn)(struct edit *ed, void *arg), void *arg)
{
	struct edit *ed = &r->ed;
	struct dfs_entry old;
	int rc = 0;

	if (ed->fresh || !load_known(r)) {
		ed->fresh = true;
		rc = load_stored(r);
	}
	if (rc != 0)
		return rc;
	old = ed->e;
	ed->slot = r->place.slot;
	ed->more = (struct entry_more){.body = r->body};
	ed->now = ctime_next(&old);
	rc = fn(ed, arg);
	/* The remembered inode may be out of date, so a refusal that rests on it is checked with
	 * the stored one. */
	if (rc != 0 && rc != EDIT_ARRAY && !ed->fresh)
		rc = EDIT_AGAIN;
	if (rc == 0)
		rc = side_prepare(r);
	if (rc == 0)
		rc = store(r, &old);
	place_put(ed->dfs, &r->place);
	return rc;
}

int
inode_edit(dfs_t *dfs, struct dfs_inode *inode, uint32_t flags,
	   int (*fn)(struct edit *ed, void *arg), void *arg)
{
	struct editor r = {.ed = {.dfs = dfs, .fresh = (flags & EDIT_FRESH) != 0},
			   .inode = inode,
			   .tracked = (flags & EDIT_TRACKED) != 0,
			   .overtakes = (flags & EDIT_OVERTAKES) != 0};
	int rc = (flags & EDIT_AT_ONCE) == 0 ? file_recall(dfs, inode) : 0;

	if (rc != 0)
		return rc;
	if ((flags & EDIT_BODY) != 0) {
		r.body = malloc(DFS_SMALL_MAX);
		if (r.body == NULL)
			return ENOMEM;
	}
	while ((rc = attempt(&r, fn, arg)) == EDIT_AGAIN) {
		uint32_t nr =
		    r.ed.conflict_nr < PAUSE_DOUBLINGS ? r.ed.conflict_nr : PAUSE_DOUBLINGS;

		r.ed.fresh = true;
		rc = nr > 1 ? daos_der2errno(dc_sleep(dc_random() % ((uint64_t)PAUSE_MIN_NS << nr)))
			    : 0;
		if (rc != 0)
			break;
	}
	free(r.body);
	buffered_changed(inode);
	if (r.entered) {
		rc = write_end(dfs, inode, rc);
		if ((flags & EDIT_BODY) != 0)
			rc = write_tell(dfs, inode, 0, DFS_SMALL_MAX, rc);
		file_leave(dfs, inode, false);
	}
	return rc == EDIT_NOTHING ? 0 : rc;
}
