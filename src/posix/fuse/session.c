/*
 * What the mount holds in its sessions (proto/session.h), and what becomes of it after a fence.
 * admit.c judges requests by that.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <syslog.h>

#include <daos/common.h>

#include "posix/fuse/callers/caller.h"
#include "posix/fuse/session.h"
#include "posix/fuse/takeover/takeover.h"

enum { NAME_BYTES = DFS_MAX_NAME + 1, TENDED_MAX = 16 };

static bool
can_write(const struct handle *h)
{
	return (h->flags & O_ACCMODE) != O_RDONLY;
}

static void
key_unlink_locked(struct holder_key *key)
{
	if (key->handle != NULL)
		list_del(&key->link);
	key->handle = NULL;
}

static void
key_set_locked(struct handle *h, enum holder_by by, uint64_t value)
{
	struct holder_key *key = &h->holder.keys[by];

	key_unlink_locked(key);
	key->handle = h;
	key->value = value;
	list_push_back(holders_of(h->node->vol->d, value), &key->link);
}

static bool
has_key(const struct handle *h, enum holder_by by)
{
	return h->holder.keys[by].handle != NULL;
}

static void
holder_unlink_locked(struct handle *h)
{
	struct dfuse *d = h->node->vol->d;

	if (!has_key(h, BY_LOCKER))
		return;
	d->inherited_nr -= has_key(h, BY_DESCRIPTOR);
	for (int by = 0; by < HOLDER_KEY_NR; by++)
		key_unlink_locked(&h->holder.keys[by]);
	d->holder_nr--;
	h->node->vol->holder_nr--;
	bypass_holders_changed_locked(d);
}

void
holder_set_locked(struct handle *h, uint64_t session, pid_t pid)
{
	struct volume *vol = h->node->vol;
	struct holder *o = &h->holder;

	if (o->loss != LOST_NOTHING)
		return;
	o->session = session;
	if (session == 0) {
		holder_unlink_locked(h);
		return;
	}
	if (!has_key(h, BY_LOCKER)) {
		vol->d->holder_nr++;
		vol->holder_nr++;
		o->held_ns = dfuse_now_ns();
		vol->lock_session = session;
		bypass_holders_changed_locked(vol->d);
	}
	key_set_locked(h, BY_LOCKER, (uint64_t)pid);
}

void
holder_add_opener(struct handle *h, pid_t pid)
{
	pid_t pids[LINEAGE_MAX];

	if (h->opener == pid || caller_lineage(caller_id(h->node->vol->d, h->opener), pids) == 0 ||
	    pids[0] == pid)
		return;
	dfuse_lock(h->node->vol->d);
	node_lock(h->node);
	if (has_key(h, BY_LOCKER))
		key_set_locked(h, BY_OPENER, (uint64_t)pids[0]);
	handle_save_locked(h);
	node_unlock(h->node);
	dfuse_unlock(h->node->vol->d);
}

void
holder_inherited(struct handle *h)
{
	struct dfuse *d = h->node->vol->d;

	dfuse_lock(d);
	node_lock(h->node);
	if (has_key(h, BY_LOCKER) && !has_key(h, BY_DESCRIPTOR)) {
		key_set_locked(h, BY_DESCRIPTOR, node_ino(h->node));
		d->inherited_nr++;
		handle_save_locked(h);
	}
	node_unlock(h->node);
	dfuse_unlock(d);
}

void
holder_end(struct handle *h)
{
	struct opened *opened = h->node->opened;
	struct dfuse *d = h->node->vol->d;
	bool lost = h->holder.loss != LOST_NOTHING;

	if (!lost && h->holder.session == 0)
		return;
	dfuse_lock(d);
	node_lock(h->node);
	holder_unlink_locked(h);
	opened->lost_nr -= lost;
	opened->lost_writer_nr -= lost && can_write(h);
	d->lost_nr -= lost;
	node_unlock(h->node);
	if (lost)
		bypass_losses_changed_locked(d);
	dfuse_unlock(d);
}

/* --- losing --- */

/* The kernel drops the pages, and dfuse refuses the dirty ones among them. */
static void
lose_locked(struct handle *h, enum loss loss)
{
	struct node *n = h->node;

	h->holder.loss = loss;
	n->changed_ns = dfuse_now_ns();
	n->data_ns = 0;
	n->opened->lost_nr++;
	n->opened->lost_writer_nr += can_write(h);
	n->vol->d->lost_nr++;
	handle_save_locked(h);
	notify_pages(n, NULL);
}

void
holder_resume_locked(struct handle *h, const struct saved_handle *s)
{
	const struct saved_handle was = *s;
	struct volume *vol = h->node->vol;
	uint64_t live_session = vol->lock_session;

	if (was.session != 0) {
		holder_set_locked(h, was.session, (pid_t)was.keys[BY_LOCKER]);
		for (enum holder_by by = BY_OPENER; by < HOLDER_KEY_NR; by++)
			if (was.keys[by] != 0)
				key_set_locked(h, by, was.keys[by]);
		vol->d->inherited_nr += has_key(h, BY_DESCRIPTOR);
		vol->lock_session = live_session;
	}
	h->holder.keeps = was.locked;
	h->holder.err = was.err;
	if (was.loss != LOST_NOTHING)
		lose_locked(h, was.loss);
}

void
user_tell(const struct dfuse *d, const char *text)
{
	if (getenv("D_LOG_FILE") != NULL)
		D_ERROR("%s: %s\n", d->conf.mountpoint, text);
	else if (d->conf.foreground)
		fprintf(stderr, "dfuse: %s: %s\n", d->conf.mountpoint, text);
	if (!d->conf.foreground)
		syslog(LOG_ERR | LOG_DAEMON, "%s: %s", d->conf.mountpoint, text);
}

static void
loss_tell(struct volume *vol, uint32_t nr, const char *name, bool abandoned)
{
	char text[1024];

	snprintf(
	    text, sizeof(text),
	    "the session of this node has ended, because %s. Descriptors that lost their "
	    "locks: %u; the first is of file '%s'. They give EIO until they are closed; run their "
	    "programs again",
	    dc_cont_evicted(vol->coh) ? "the mount was evicted"
	    : abandoned
		? "delayed changes were lost"
		: "the node or its daos_agent was silent and another node fenced it, its lease "
		  "expired, or the container was rolled back",
	    nr, name);
	user_tell(vol->d, text);
}

struct lock_loss {
	const struct volume *vol;
	uint64_t session;
	struct node *first; /* with a reference */
	uint32_t nr;
};

static void
handle_locks_lose(struct handle *h, void *arg)
{
	struct lock_loss *l = arg;

	if (h->node->vol != l->vol || h->holder.session != l->session ||
	    h->holder.loss != LOST_NOTHING)
		return;
	lose_locked(h, LOST_LOCKS);
	if (l->nr++ == 0)
		node_ref(l->first = h->node);
}

static void
locks_lose(struct volume *vol, uint64_t session, bool abandoned)
{
	struct lock_loss l = {.vol = vol, .session = session};
	char name[NAME_BYTES] = "";

	dfuse_lock(vol->d);
	handles_visit(vol->d, handle_locks_lose, &l);
	if (l.first != NULL)
		bypass_losses_changed_locked(vol->d);
	dfuse_unlock(vol->d);
	if (l.first != NULL) {
		node_parent_id(l.first, name);
		loss_tell(vol, l.nr, name, abandoned);
		node_forget(l.first, 1);
	}
}

uint64_t
locks_session(struct volume *vol)
{
	uint64_t session;

	if (vol->d->holder_nr == 0)
		return 0;
	dfuse_lock(vol->d);
	session = vol->holder_nr > 0 ? vol->lock_session : 0;
	dfuse_unlock(vol->d);
	return session;
}

bool
session_lost(struct volume *vol, uint64_t session, bool ask)
{
	if (session == 0 || !dc_session_ended(vol->coh, session, ask))
		return false;
	locks_lose(vol, session, false);
	return true;
}

void
locks_abandon(struct volume *vol)
{
	uint64_t session = vol->lock_session;

	if (session_lost(vol, session, false))
		return;
	dc_session_abandon(vol->coh, session);
	if (session != 0 && dc_session_ended(vol->coh, session, false))
		locks_lose(vol, session, true);
}

static bool
writers_lose_locked(struct node *n, int err)
{
	struct list *pos;
	bool any = false;

	list_for_each (pos, &n->opened->handles) {
		struct handle *h = list_entry(pos, struct handle, link);

		if (!(can_write(h) || h->delays))
			continue;
		any = true;
		if (h->holder.loss == LOST_WRITES)
			continue;
		h->holder.err = err;
		if (h->holder.loss == LOST_NOTHING)
			lose_locked(h, LOST_WRITES);
		h->holder.loss = LOST_WRITES;
	}
	return any;
}

bool
writes_lost(struct node *n, int err)
{
	struct dfuse *d = n->vol->d;
	bool any;

	dfuse_lock(d);
	node_lock(n);
	any = n->opened != NULL && writers_lose_locked(n, err);
	node_unlock(n);
	if (any)
		bypass_losses_changed_locked(d);
	else if (n->opened != NULL)
		notify_pages(n, NULL);
	dfuse_unlock(d);
	return any;
}

/* A volume has one live session, so one of its holders stands for all. */
void
sessions_maintain(struct dfuse *d)
{
	struct volume *vols[TENDED_MAX];
	uint64_t sessions[TENDED_MAX];
	uint32_t nr = 0;
	struct list *pos;

	dfuse_lock(d);
	for (uint32_t b = 0; d->holder_nr > 0 && b < HOLDER_BUCKET_NR; b++) {
		list_for_each (pos, &d->holders[b]) {
			const struct handle *h = list_entry(pos, struct holder_key, link)->handle;
			uint32_t i = 0;

			while (i < nr && sessions[i] != h->holder.session)
				i++;
			if (i < nr || nr == TENDED_MAX || h->holder.loss != LOST_NOTHING)
				continue;
			sessions[nr] = h->holder.session;
			(vols[nr++] = h->node->vol)->refs++;
		}
	}
	dfuse_unlock(d);
	for (uint32_t i = 0; i < nr; i++) {
		if (!session_lost(vols[i], sessions[i], true))
			session_reserve(vols[i], sessions[i]); /* if the agent was slow */
		volume_put(vols[i]);
	}
}
