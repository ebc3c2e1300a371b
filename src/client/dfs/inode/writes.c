/*
 * The write delegation of a file. A mount gets it at the file's home, the group that keeps its
 * delegations, before it changes anything that no directory holds: the array, or an inode with hard
 * links. The home first recalls the read delegations of others, and grants none while the lease
 * lasts. Any number of mounts may have it.
 */
#include <daos/common.h>

#include "base/hash.h"
#include "client/cont/adopt.h"
#include "client/dfs/inode/guard.h"
#include "client/dfs/inode/opens.h"
#include "client/dfs/inode/orphan.h"
#include "proto/feature.h"

enum {
	FRESH_NS = DELEG_WRITE_MS * 100000ULL,
	RENEW_NS = DELEG_WRITE_MS * 600000ULL,
	VALID_NS = LEASE_VALID_NS(DELEG_WRITE_MS),
};

/* Note that this mount has changed the file. Nothing that it has read of the file so far may be
 * used again. */
static void
own_change_note(struct dfs_inode *inode)
{
	inode_lock(inode);
	inode->change_nr++;
	inode->generation = inode->measure.generation = 0;
	inode_unlock(inode);
}

/* --- files for which file_enter() has been called --- */

/* Get or renew the write delegation. */
static int
write_renew(dfs_t *dfs, struct dfs_inode *inode, uint32_t tag)
{
	struct dc_deleg_call call = home_call(dfs, inode->oid, DELEG_CHANGE);
	struct dfs_open *o = inode->open;
	const uint64_t marks_met = dc_marks_met(dfs->coh);
	uint64_t sent_ns = mono_ns(), last_ns;
	int rc;

	inode_lock(inode);
	last_ns = o->writing.user == call.user ? o->write_ns : 0;
	if (o->writing.grant == 0 || o->writing.user != call.user)
		o->writing = (struct file_grant){.user = call.user, .grant = dc_random() | 1};
	call.grant = o->writing.grant;
	call.tag = tag;
	inode_unlock(inode);
	rc = change_send(dfs, &call);
	/* A migration can have begun only while the mount had no delegation. */
	if (rc == 0 && (last_ns == 0 || mono_ns() - last_ns >= VALID_NS))
		array_doubt(inode, (call.flags & DELEG_SET_ID) != 0 ? 0 : ARRAY_TRUST_MS);
	/* See set_id.h. Nobody else changes the mode of a delayed file. */
	if (rc == 0 && (call.flags & DELEG_SET_ID) != 0 && !o->delaying)
		(void)inode_read(dfs, inode, DAOS_TX_NONE, NULL, &(struct dfs_entry){0}, NULL);
	inode_lock(inode);
	if (rc == 0 && o->writing.grant == call.grant && sent_ns > o->write_ns) {
		o->writing.target = call.target;
		o->paged = (call.flags & DELEG_PAGED) != 0;
		o->marks_met = marks_met;
		o->write_ns = sent_ns;
	}
	inode_unlock(inode);
	return rc;
}

bool
write_is_lent(const dfs_t *dfs, const struct dfs_inode *inode)
{
	return dfs->helps && inode->open->user_nr == 0;
}

static bool
is_younger(dfs_t *dfs, const struct dfs_inode *inode, uint64_t age_ns)
{
	const struct dfs_open *o = inode->open;
	uint64_t write_ns = o->write_ns;

	return write_is_lent(dfs, inode) ||
	       (write_ns != 0 && mono_ns() - write_ns < age_ns && o->writing.user == dfs_user(dfs));
}

bool
write_is_covered(dfs_t *dfs, const struct dfs_inode *inode)
{
	return is_younger(dfs, inode, RENEW_NS);
}

int
write_begin(dfs_t *dfs, struct dfs_inode *inode)
{
	struct dfs_open *o = inode->open;

	inode_lock(inode);
	if (inode->write_ns != 0 && o->write_ns == 0) {
		o->writing.user = dfs_user(dfs);
		o->marks_met = inode->marks_met;
		o->write_ns = inode->write_ns;
	}
	inode->write_ns = 0;
	inode_unlock(inode);
	return write_is_covered(dfs, inode) ? 0 : write_renew(dfs, inode, 0);
}

int
write_refresh(dfs_t *dfs, struct dfs_inode *inode, uint64_t *ret_until_ns)
{
	const int rc = is_younger(dfs, inode, FRESH_NS) ? 0 : write_renew(dfs, inode, 0);

	*ret_until_ns = inode->open->write_ns + VALID_NS;
	return rc;
}

int
inode_write_begin(dfs_t *dfs, struct dfs_inode *inode)
{
	return write_is_covered(dfs, inode) ? 0 : write_renew(dfs, inode, DELEG_INODE_ONLY);
}

/*
 * The home is asked again in two cases. A change that has outlasted the lease may have come after
 * another mount's grant. And if the change has met a mark, another mount has got the page
 * delegation since. Both also hold for a change that has failed for lack of space, which may have
 * been made in part.
 */
int
write_end(dfs_t *dfs, struct dfs_inode *inode, int rc)
{
	const struct dfs_open *o = inode->open;
	const bool is_informed = o->paged || o->marks_met == dc_marks_met(dfs->coh);
	int rc2 = (is_informed && is_younger(dfs, inode, VALID_NS)) || (rc != 0 && !no_room(rc))
		      ? 0
		      : write_renew(dfs, inode, 0);

	if (dfs->delegs != NULL)
		own_change_note(inode);
	return rc != 0 ? rc : rc2;
}

/* Tell the file's home of an event in this range of bytes, for the mounts that cache its pages. */
static int
tell(dfs_t *dfs, struct dfs_inode *inode, enum pages_event event, struct deleg_range range)
{
	struct dc_deleg_call call = home_call(dfs, inode->oid, DELEG_TELL);
	struct dfs_open *o = inode->open;
	const uint64_t sent_ns = mono_ns();
	int der;

	if ((!o->paged && event != PAGES_STORED) || range.off >= range.end)
		return 0;
	if (event == PAGES_REPLACED && !dc_cont_has_feature(dfs->coh, FEAT_LEVEL_11))
		event = PAGES_WRITTEN;
	call.tag = event;
	call.grant = range.off;
	call.files = range.end;
	der = dc_deleg_call(dfs->coh, &call);
	inode_lock(inode);
	if (der == 0 && (call.flags & DELEG_PAGED) == 0 && sent_ns > o->write_ns)
		o->paged = false;
	inode_unlock(inode);
	return der == -DER_NONEXIST ? 0 : daos_der2errno(der);
}

int
write_tell(dfs_t *dfs, struct dfs_inode *inode, uint64_t off, uint64_t end, int rc)
{
	const int rc2 = rc == 0 || no_room(rc)
			    ? tell(dfs, inode, PAGES_WRITTEN, (struct deleg_range){off, end})
			    : 0;

	return rc ?: rc2;
}

int
write_tell_exact(dfs_t *dfs, struct dfs_inode *inode, uint64_t off, uint64_t end, int rc)
{
	return rc == 0 ? tell(dfs, inode, PAGES_REPLACED, (struct deleg_range){off, end})
		       : write_tell(dfs, inode, off, end, rc);
}

bool
dfs_obj_must_tell(const dfs_obj_t *obj)
{
	bool must;

	if (obj->dfs->delegs == NULL)
		return false;
	inode_lock(obj->inode);
	must = obj->inode->open == NULL || obj->inode->open->paged; /* it may have been closed */
	inode_unlock(obj->inode);
	return must;
}

int
dfs_obj_tell(dfs_obj_t *obj, enum pages_event event, struct deleg_range range)
{
	int rc = file_enter(obj->dfs, obj->inode, false);

	if (rc != 0)
		return rc;
	rc = tell(obj->dfs, obj->inode, event, range);
	file_leave(obj->dfs, obj->inode, false);
	return rc;
}

/* A program that opens its log for each line soon needs the delegation again. So after appends in
 * two opens in a row, it is not given back, and only expires. */
void
write_close(dfs_t *dfs, struct dfs_inode *inode, bool later)
{
	struct dfs_open *o = inode->open;
	struct file_grant g = {0};

	inode_lock(inode);
	if (o->open_nr == 1 && o->write_ns != 0) {
		inode->marks_met = o->marks_met;
		if (o->appended && inode->was_appended && !o->paged)
			inode->write_ns = o->write_ns;
		else
			g = o->writing;
		inode->was_appended = o->appended;
		o->writing.grant = 0;
		o->write_ns = 0;
	}
	inode_unlock(inode);
	if (later)
		grant_close_gathered(dfs, inode->oid, g);
	else
		grant_close_soon(dfs, inode->oid, g);
}

void
write_keep(struct dfs_inode *inode)
{
	if (inode->open->keeps_writing)
		return;
	inode_lock(inode);
	inode->open->keeps_writing = true;
	inode_unlock(inode);
}

/* A write that is under way meets the same as if the lease had ended. Libraries and appends count
 * on the time that is left of it. */
bool
dfs_write_return(dfs_obj_t *obj)
{
	struct dfs_inode *inode = obj->inode;
	struct dfs_open *o = inode->open;
	struct file_grant g = {};

	inode_lock(inode);
	if (o->write_ns != 0 && !o->lent && !o->keeps_writing && !o->delaying) {
		g = o->writing;
		o->writing.grant = 0;
		o->write_ns = 0;
	}
	inode_unlock(inode);
	if (g.grant != 0)
		(void)grant_close(obj->dfs, inode->oid, g);
	return g.grant != 0;
}

int
dfs_obj_lend(dfs_obj_t *obj, uint64_t *ret_until_ns)
{
	struct dfs_open *o = obj->inode->open;
	int rc;

	o->lent = true;
	own_change_note(obj->inode);
	rc = write_begin(obj->dfs, obj->inode);
	if (rc == 0)
		rc = write_guard(obj->dfs, obj->inode);
	/* While other mounts cache pages, a library gets no time to write, because it would not
	 * know that it has to tell them of its writes. */
	inode_lock(obj->inode);
	*ret_until_ns = o->paged ? 0 : (o->write_ns != 0 ? o->write_ns : mono_ns()) + VALID_NS;
	inode_unlock(obj->inode);
	return rc;
}

void
dfs_obj_lend_publish(dfs_obj_t *obj, _Atomic uint32_t *lease_ms, uint64_t until_ns)
{
	struct dfs_open *o = obj->inode->open;

	inode_lock(obj->inode);
	o->lease_ms = lease_ms;
	if (!o->settled)
		*lease_ms = (uint32_t)(until_ns / MS_NS);
	inode_unlock(obj->inode);
}

void
dfs_obj_lend_end(dfs_obj_t *obj)
{
	inode_lock(obj->inode);
	obj->inode->open->lease_ms = nullptr;
	inode_unlock(obj->inode);
	own_change_note(obj->inode);
	obj->inode->open->lent = false;
}

/* --- inodes with hard links, in changes of names --- */

/* Get a write delegation for a change of an inode with hard links. Nobody closes this delegation,
 * so its grant need not be stored, and is computed from the file's id. */
static int
side_announce(dfs_t *dfs, daos_obj_id_t oid, bool *ret_opened)
{
	struct dc_deleg_call call = home_call(dfs, oid, DELEG_CHANGE);
	int rc;

	call.grant = hash_combine(oid.lo, oid.hi) & ~1ULL;
	call.tag = DELEG_INODE_ONLY;
	rc = change_send(dfs, &call);
	*ret_opened |= (call.flags & DELEG_OPENED) != 0;
	return rc;
}

/* A delayed change needs no delegation, because others reach its inode only through a directory
 * that this mount holds. */
int
side_change_begin(dfs_t *dfs, daos_handle_t th, struct name_change *nc, const struct dfs_entry *e)
{
	if (!S_ISREG(e->mode))
		return 0;
	nc->sides[nc->side_nr++] = e->oid;
	if (delegs_tx_is_delayed(dfs, th))
		return 0;
	if (nc->announced_ns == 0)
		nc->announced_ns = mono_ns();
	return side_announce(dfs, e->oid, &nc->keeps);
}

void
side_changes_end(dfs_t *dfs, struct name_change *nc)
{
	bool late = nc->announced_ns != 0 && mono_ns() - nc->announced_ns >= VALID_NS,
	     opened = false;

	for (uint32_t i = 0; i < nc->side_nr; i++) {
		struct dfs_inode *inode = inode_find(dfs, nc->sides[i]);

		if (late)
			side_announce(dfs, nc->sides[i], &opened);
		if (inode != NULL)
			own_change_note(inode);
		inode_put(dfs, inode);
	}
	nc->side_nr = 0;
	nc->announced_ns = 0;
}
