/*
 * The open delegation of a file, which keeps other clients from freeing it.
 *
 * It comes with the request that reads or creates the inode, so the target of that entry has it. A
 * client that would take the inode from there is refused. It then records the entry in the inode
 * and sets E_OPENED. From then on the delegation is at the file's home, and whoever frees the file
 * asks both places. A read delegation of the entry includes the open one. ../dfs_types.h defines
 * the terms.
 */
#include "client/dfs/inode/opens.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/cont/adopt.h"
#include "client/dfs/delegation/table.h"
#include "client/dfs/inode/orphan.h"
#include "proto/feature.h"

enum { MOVES_MAX = 100, LEAVING_PAUSE_NS = 100000 };

/* --- threads of this mount that remove what another opens --- */

static struct leaving_slot *
leaving_of(dfs_t *dfs, uint32_t slot)
{
	return &dfs->leaving[slot % DFS_LEAVING_SLOTS];
}

void
leaving_begin(dfs_t *dfs, uint32_t slot)
{
	leaving_of(dfs, slot)->nr++;
}

void
leaving_end(dfs_t *dfs, uint32_t slot)
{
	leaving_of(dfs, slot)->ended = ++dfs->left_nr;
	leaving_of(dfs, slot)->nr--;
}

void
closed_note_add(dfs_t *dfs, uint32_t slot, struct dc_note *note)
{
	_Atomic uint64_t *grant = &leaving_of(dfs, slot)->closed_grant;

	if (*grant == 0 || !dc_cont_has_feature(dfs->coh, FEAT_LEVEL_11))
		return;
	note->m.flags |= NOTE_CLOSES;
	note->m.grant = atomic_exchange(grant, 0);
}

/* May another thread of this mount be removing or moving the file, or have done so since *since? A
 * target does not refuse a removal for the sake of the same mount. The remover looks at the mount's
 * open files instead, and may have done so before this one was entered. */
static bool
may_have_left(dfs_t *dfs, const struct dfs_inode *inode, const uint32_t *since)
{
	const struct leaving_slot *slots[] = {leaving_of(dfs, file_tag(inode->oid) >> 1),
					      leaving_of(dfs, inode->open->name_slot)};

	for (int i = 0; i < 2; i++)
		if (slots[i]->nr > 0 || (since != NULL && (int32_t)(slots[i]->ended - *since) > 0))
			return true;
	return false;
}

bool
opens_exclude(struct dfs_inode *inode)
{
	const uint32_t slot = file_tag(inode->oid) >> 1;
	bool used;

	leaving_begin(inode->dfs, slot);
	inode_lock(inode);
	used = inode->open != NULL && inode->open->user_nr > 0;
	if (inode->open != NULL && !used) {
		inode->open->kept = false;
		inode->open->renew_ns = 0;
	}
	inode_unlock(inode);
	leaving_end(inode->dfs, slot);
	return !used;
}

/* --- at the entry --- */

static bool
needs_home_locked(const struct dfs_inode *inode)
{
	return inode->at == AT_ORPHAN || (inode->e.flags & E_OPENED) != 0;
}

bool
open_lacks_home_locked(const struct dfs_inode *inode)
{
	return needs_home_locked(inode) && !inode->open->at_home_asked;
}

static bool
needs_home(const struct dfs_inode *inode)
{
	bool needs;

	inode_lock(inode);
	needs = needs_home_locked(inode);
	inode_unlock(inode);
	return needs;
}

void
opening_begin(dfs_t *dfs, struct opening *op, struct slot *s, daos_obj_id_t oid)
{
	*op = (struct opening){
	    .note.m = {.user = dfs_user(dfs),
		       .flags = NOTE_OPENS,
		       .tag = daos_obj_id_is_nil(oid) ? 0 : file_tag(oid),
		       .grant = dc_random() | 1},
	    .began_ns = mono_ns(),
	    .left_nr = dfs->left_nr,
	};
	s->note = &op->note;
}

/* Replace the file's delegation at its entry by g, and return the old one. */
static struct file_grant
entry_grant_swap(struct dfs_inode *inode, struct file_grant g)
{
	struct file_grant old;

	inode_lock(inode);
	old = inode->open->at_entry;
	inode->open->at_entry = g;
	inode_unlock(inode);
	return old;
}

static void
kept_note(struct dfs_inode *inode, uint64_t began_ns)
{
	inode->open->user_process = inode->dfs->user_process;
	inode->open->kept = true;
	inode->open->renew_ns = began_ns + DFS_USE_RENEW_MS * MS_NS;
}

/* Record when the mount asked for the open delegation. asked_ns is 0 if that may be missing, or in
 * the wrong place. */
static void
granted_note(struct dfs_inode *inode, uint64_t asked_ns)
{
	if (!inode->dfs->serves)
		return;
	inode_lock(inode);
	inode->open->granted_ns = asked_ns;
	keep_due_locked(inode->open);
	inode_unlock(inode);
}

static struct file_grant
grant_of(const struct opening *op)
{
	return (struct file_grant){op->note.m.user, op->note.m.grant, op->note.target};
}

/* Close the delegation at the targets of earlier attempts. A target whose reply was lost has
 * granted it too, and it would never expire. */
static void
formers_close(dfs_t *dfs, struct opening *op)
{
	struct file_grant g = grant_of(op);

	while (op->note.former_nr > 0) {
		g.target = op->note.former[--op->note.former_nr];
		grant_close_later(dfs, (daos_obj_id_t){0}, g);
	}
}

void
opening_end(dfs_t *dfs, struct opening *op, struct dfs_inode *inode)
{
	struct file_grant g = grant_of(op);

	if (!op->note.sent)
		return;
	op->note.sent = false;
	formers_close(dfs, op);
	if (inode != NULL && op->found) {
		bool keeps;

		g = entry_grant_swap(inode, g);
		keeps = !needs_home(inode) && !may_have_left(dfs, inode, &op->left_nr);
		granted_note(inode, keeps ? op->began_ns : 0);
		if (keeps) {
			kept_note(inode, op->began_ns);
			inode->open->asked_ns = inode->open->named_ns = op->began_ns;
		}
	}
	grant_close_later(dfs, inode != NULL ? inode->oid : (daos_obj_id_t){0}, g);
}

/* Ask for the open delegation at the entry in which the inode was last seen. */
static int
entry_ask(dfs_t *dfs, struct dfs_inode *inode)
{
	struct opening op;
	struct dfs_entry e;
	struct place p;
	uint64_t renew_ns;
	int rc;

	granted_note(inode, 0);
	rc = place_last(dfs, inode, &p);
	if (rc != 0)
		return rc;
	opening_begin(dfs, &op, &p.slot, inode->oid);
	rc = entry_fetch(p.slot, DAOS_TX_NONE, NULL, &e);
	place_put(dfs, &p);
	op.found = rc == 0 || rc == ENOENT;
	/* The delegation keeps a file that was open before, but it makes no new open safe. */
	if (op.found && op.note.sent && (rc != 0 || !same_oid(e.oid, inode->oid))) {
		formers_close(dfs, &op);
		grant_close_later(dfs, inode->oid, entry_grant_swap(inode, grant_of(&op)));
		return 0;
	}
	renew_ns = inode->open->renew_ns;
	opening_end(dfs, &op, inode);
	if (renew_ns != 0) /* only a renewal notices that a rollback has removed the file */
		inode->open->renew_ns = renew_ns;
	return op.found ? 0 : rc;
}

/* --- at the home --- */

/* Ask for the open delegation at the file's home. *ret_freed tells whether the home has allowed
 * somebody to free the file. An absent home is no error, because it cannot allow that either. */
static int
home_ask(dfs_t *dfs, struct dfs_inode *inode, bool *ret_freed)
{
	struct dc_deleg_call call = home_call(dfs, inode->oid, DELEG_OPEN);
	struct file_grant *g = &inode->open->at_home, old;
	const uint64_t asked_ns = mono_ns();
	int rc;

	inode_lock(inode);
	old = *g;
	if (g->grant == 0 || g->user != call.user)
		*g = (struct file_grant){.user = call.user, .grant = dc_random() | 1};
	call.grant = g->grant;
	inode_unlock(inode);
	rc = dc_deleg_call(dfs->coh, &call);
	inode_lock(inode);
	if (!inode->open->at_home_asked || !call.sent ||
	    (old.user != call.user ? rc != 0
				   : memcmp(&old.target, &call.target, sizeof(old.target)) == 0))
		old.grant = 0;
	if (call.sent)
		g->target = call.target;
	inode->open->at_home_asked = true;
	inode_unlock(inode);
	grant_close_later(dfs, inode->oid, old);
	granted_note(inode, rc == 0 ? asked_ns : 0);
	*ret_freed = (call.flags & DELEG_FREED) != 0;
	/* If the file has had a name since then, it exists after all, as when a rollback has
	 * brought it back. */
	if (*ret_freed && inode->open->named_ns != 0 &&
	    mono_ns() - inode->open->named_ns < call.age_ms * MS_NS)
		inode->open->named_though_freed = true;
	if (rc == -DER_UNREACH)
		inode->open->unheard_ns = mono_ns();
	return rc == -DER_NONEXIST || (rc == -DER_UNREACH && !inode->open->resumed)
		   ? 0
		   : daos_der2errno(rc);
}

/* Get the delegation at the home, and check that the file still exists. A file that has a name
 * after the request cannot have been freed before it. */
static int
home_keep(dfs_t *dfs, struct dfs_inode *inode, uint8_t *body)
{
	struct dfs_entry e;
	bool freed;
	int rc = home_ask(dfs, inode, &freed);

	if (rc == 0)
		rc = inode_read(dfs, inode, DAOS_TX_NONE, &(struct entry_more){.body = body}, &e,
				NULL);
	if (rc == 0 && e.nlink != 0)
		inode->open->named_though_freed = freed;
	else if (rc == 0 && ((freed && !inode->open->named_though_freed) || !inode->open->kept))
		rc = ENOENT;
	/* A migration, or a removal from a full pool, that has asked the home already is refused
	 * only by the entry. */
	if (rc == 0 && ((e.flags & E_MIGRATING) != 0 || (freed && e.nlink != 0)) &&
	    (rc = entry_ask(dfs, inode)) == 0)
		return inode_read(dfs, inode, DAOS_TX_NONE, &(struct entry_more){.body = body}, &e,
				  NULL);
	if (rc == 0)
		grant_close_soon(dfs, inode->oid, entry_grant_swap(inode, (struct file_grant){0}));
	return rc;
}

/* --- either --- */

/* Record that the file no longer needs the open delegation of an earlier dfuse process. */
static void
resumed_end(dfs_t *dfs, struct dfs_open *o)
{
	if (o->resumed && atomic_exchange(&o->resumed, false))
		dfs->resumed_nr--;
}

static int
keep_now(dfs_t *dfs, struct dfs_inode *inode, uint8_t *body)
{
	int rc = 0;

	while (rc == 0 && !inode->open->kept && may_have_left(dfs, inode, NULL))
		rc = daos_der2errno(dc_sleep(LEAVING_PAUSE_NS));
	for (uint32_t i = 0; rc == 0 && !needs_home(inode); i++) {
		const uint64_t began_ns = mono_ns();
		struct opening op = {0};
		struct dfs_entry e;

		if (i == MOVES_MAX)
			return EAGAIN;
		rc = inode_read(dfs, inode, DAOS_TX_NONE,
				&(struct entry_more){.body = body, .opening = &op}, &e, NULL);
		opening_end(dfs, &op, inode);
		if (rc == 0 && op.found && !needs_home(inode)) {
			inode->open->named_ns = began_ns; /* also if the cache has answered */
			return 0;
		}
	}
	return rc == 0 ? home_keep(dfs, inode, body) : rc;
}

/* Renew the open delegation if that is due. With for_use, a call on the file follows, which may
 * succeed even if the renewal fails. */
static int
keep_if_due(dfs_t *dfs, struct dfs_inode *inode, uint8_t *body, bool for_use)
{
	struct dfs_open *o = inode->open;
	uint64_t now_ns = mono_ns();
	bool due, lost;
	int rc;

	inode_lock(inode);
	if (o->kept && is_of_a_parent(o->user_process))
		o->renew_ns = 0;
	due = body != NULL || now_ns >= o->renew_ns || open_lacks_home_locked(inode);
	lost = o->lost;
	inode_unlock(inode);
	if (lost || !due)
		return lost ? ESTALE : 0;
	if (o->resumed) /* before the predecessor's delegations end */
		execution_announce(inode);
	rc = keep_now(dfs, inode, body);
	if (rc == 0 || rc == ENOENT)
		resumed_end(dfs, o);
	if (rc == ENOENT)
		return ESTALE;
	if ((rc == 0 || rc == ENOTSUP) && o->unheard_ns < now_ns)
		o->asked_ns = now_ns;
	/* The data may be within reach while the directory is not. */
	if (rc == 0 ||
	    (body == NULL && rc != ECANCELED && ((for_use && o->kept) || rc == ENOTSUP))) {
		kept_note(inode, now_ns);
		return 0;
	}
	return rc;
}

int
open_keep(dfs_t *dfs, struct dfs_inode *inode, uint8_t *body)
{
	return keep_if_due(dfs, inode, body, true);
}

uint64_t
open_renew(dfs_t *dfs, struct dfs_inode *inode)
{
	const struct dfs_open *o = inode->open;
	int rc = keep_if_due(dfs, inode, NULL, false);

	/* EIO: its group is lost or down. One that returns waits for a later renewal. */
	return rc == ESTALE || (rc == EIO && o->unheard_ns <= o->asked_ns) ? mono_ns()
									   : o->asked_ns;
}

int
open_announce(dfs_t *dfs, struct dfs_inode *inode)
{
	bool freed;

	return needs_home(inode) ? home_ask(dfs, inode, &freed) : entry_ask(dfs, inode);
}

/* Only the delegation of a file that may have an array is closed by a request of its own. For a new
 * file in a series (../core/series.h), which is small, nobody waits for that request. */
bool
open_end(dfs_t *dfs, struct dfs_inode *inode, bool in_series)
{
	struct dfs_open *o = inode->open;
	struct file_grant at_entry = {0}, at_home = {0};
	bool small, wanted;

	inode_lock(inode);
	if (o->user_nr == 0) {
		at_entry = o->at_entry;
		at_home = o->at_home_asked ? o->at_home : at_home;
		o->at_entry = o->at_home = (struct file_grant){0};
		o->kept = o->at_home_asked = false;
		resumed_end(dfs, o);
	}
	small = (inode->e.flags & E_SMALL) != 0 && !needs_home_locked(inode);
	if (small && at_entry.grant != 0)
		leaving_of(dfs, o->name_slot)->closed_grant = at_entry.grant;
	inode_unlock(inode);
	if (small && at_home.grant == 0) {
		grant_close_later(dfs, inode->oid, at_entry);
		return false;
	}
	if (in_series && at_home.grant == 0) {
		(dfs->serves ? grant_close_gathered : grant_close_soon)(dfs, inode->oid, at_entry);
		return false;
	}
	wanted = grant_close(dfs, inode->oid, at_entry);
	return grant_close(dfs, inode->oid, at_home) || wanted;
}

/* --- the client that moves or removes a file --- */

/* If this mount has the file open, get an open delegation at its home. The read delegation of the
 * directory will no longer cover it. */
static int
own_move_home(dfs_t *dfs, daos_obj_id_t oid, bool *ret_open)
{
	struct dfs_inode *inode = file_has_users(dfs, oid) ? inode_find(dfs, oid) : NULL;
	bool freed;
	int rc = inode != NULL ? file_enter(dfs, inode, true) : 0;

	*ret_open = inode != NULL;
	if (inode != NULL && rc == 0) {
		rc = home_ask(dfs, inode, &freed);
		file_leave(dfs, inode, true);
	}
	inode_put(dfs, inode);
	return rc;
}

int
inode_leaves(dfs_t *dfs, daos_handle_t th, struct name_change *nc, struct slot s,
	     const struct dfs_entry *e, bool *ret_opened)
{
	int rc;

	*ret_opened = false;
	if (!S_ISREG(e->mode) || (e->flags & E_LINK) != 0)
		return 0;
	nc->leaving[nc->leaving_nr] = file_tag(e->oid) >> 1;
	leaving_begin(dfs, nc->leaving[nc->leaving_nr++]);
	if ((e->flags & E_OPENED) != 0)
		return 0;
	if (delegs_tx_is_delayed(dfs, th)) {
		keep_moved(dfs, e->oid);
		return delegs_others_open(s) ? delegs_tx_miss(dfs, th) : 0;
	}
	rc = own_move_home(dfs, e->oid, ret_opened);
	*ret_opened |= nc->keeps;
	nc->checks |= !*ret_opened;
	return rc;
}

int
opened_record(struct entry_copy *copy, struct dfs_entry *e, struct slot s)
{
	const daos_obj_id_t object = slot_object(s);
	const uint64_t id[2] = {htole64(object.lo), htole64(object.hi)};
	uint8_t value[OPENED_BYTES];

	memcpy(value, id, sizeof(id));
	memcpy(value + sizeof(id), s.key, strlen(s.key));
	e->flags |= E_OPENED;
	return entry_copy_add(copy, OPENED_AKEY, value, sizeof(id) + strlen(s.key));
}
