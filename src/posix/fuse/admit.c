/*
 * Which requests rely on a lock, and which of them may go on after a fence.
 *
 * A request is bound to the session of the locks if it uses a handle with a lock, or if it is a
 * change (request.h) by a process that has such a handle (enum holder_by) or by a descendant of
 * that. The engines refuse such a request after the fence, however late it arrives. Other requests
 * rely on no lock, and are never refused.
 *
 * A handle that has lost a lock or delayed writes fails until it is closed. A lock often protects
 * other files too, such as SQLite's journal. So until that close, its processes change nothing on
 * the mount. A caller that dfuse cannot see in /proc counts as the process of every handle.
 *
 * Mapped pages come without a caller, so the processes that have opened their file stand for it.
 */
#include <fcntl.h>
#include <stdio.h>
#include <sys/param.h>

#include "posix/fuse/callers/caller.h"
#include "posix/fuse/delay.h"
#include "posix/fuse/loss.h"
#include "posix/fuse/request.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/session.h"

enum {
	PROCESSES_MAX = 64,
	RELEASE_ARRIVES_MS = 200, /* after close() has returned */
	RELEASE_ENDS_MS = 5000,
};

struct request {
	bool changes;
	struct node *node;
	struct handle *handle; /* or NULL */
	pid_t tid;
	uint32_t pid_nr; /* 0: the caller is unknown */
	pid_t pids[LINEAGE_MAX];
};

/* What the requester holds, or has lost. */
struct standing {
	uint64_t session; /* of a lock that it is believed to hold */
	bool has_lost;
	uint64_t release_due_ns; /* until when that handle may turn out to be closed */
	fuse_ino_t untold;       /* the file of a lost lock that the log has yet to name, or 0 */
};

static void
standing_add_locked(struct standing *s, const struct request *r, struct handle *h)
{
	const uint64_t due_ns =
	    h->closing ? UINT64_MAX : h->flushed_ns + RELEASE_ARRIVES_MS * MS_NS;

	if (h->holder.loss == LOST_NOTHING) {
		if (h->node->vol == r->node->vol)
			s->session = h->holder.session;
		return;
	}
	if (!s->has_lost || due_ns < s->release_due_ns)
		s->release_due_ns = due_ns;
	s->has_lost = true;
	if (!h->holder.told && !h->closing)
		s->untold = node_id(h->node);
}

/* /proc does not tell which handle a descriptor belongs to. Has the requester or an ancestor opened
 * the file of h another time? */
static bool
has_own_handle_locked(const struct request *r, const struct handle *h)
{
	const struct list *pos;
	bool found = false;

	node_lock(h->node);
	list_for_each (pos, &h->node->opened->handles) {
		const struct handle *other = list_entry(pos, struct handle, link);

		if (other->holder.loss != LOST_NOTHING)
			continue;
		found |= other->opener == r->tid;
		for (uint32_t i = 0; i < r->pid_nr; i++)
			found |= other->opener == r->pids[i];
	}
	node_unlock(h->node);
	return found;
}

/* Add the holders that have this process id, or with by_descriptor this inode number. */
static void
standing_find_locked(struct standing *s, const struct request *r, uint64_t value,
		     bool by_descriptor)
{
	const struct list *pos;

	list_for_each (pos, holders_of(r->node->vol->d, value)) {
		const struct holder_key *key = list_entry(pos, struct holder_key, link);
		struct handle *h = key->handle;

		if (key->value != value || by_descriptor != (key == &h->holder.keys[BY_DESCRIPTOR]))
			continue;
		if (!by_descriptor || h->holder.loss == LOST_NOTHING ||
		    !has_own_handle_locked(r, h))
			standing_add_locked(s, r, h);
	}
}

/* An unknown caller may have any handle. */
static void
standing_assume_locked(struct standing *s, const struct request *r)
{
	const struct list *pos;

	for (uint32_t b = 0; b < HOLDER_BUCKET_NR; b++)
		list_for_each (pos, &r->node->vol->d->holders[b])
			standing_add_locked(s, r, list_entry(pos, struct holder_key, link)->handle);
}

/* A daemon, for one, keeps the lock of a parent that has ended. */
static void
standing_inherit(struct standing *s, const struct request *r)
{
	struct dfuse *d = r->node->vol->d;

	for (uint32_t i = 0; i < r->pid_nr; i++) {
		const uint64_t *inos;
		uint32_t nr = caller_inodes(r->pids[i], &inos);

		dfuse_lock(d);
		for (uint32_t k = 0; k < nr; k++)
			standing_find_locked(s, r, inos[k], true);
		dfuse_unlock(d);
	}
}

static struct standing
standing_of(const struct request *r)
{
	struct dfuse *d = r->node->vol->d;
	const uint64_t own_session = r->handle != NULL ? r->handle->holder.session : 0;
	struct standing s = {.session = own_session};

	if (!r->changes || (own_session != 0 && d->lost_nr == 0))
		return s;
	dfuse_lock(d);
	if (r->pid_nr == 0)
		standing_assume_locked(&s, r);
	for (uint32_t i = 0; i < r->pid_nr; i++)
		standing_find_locked(&s, r, (uint64_t)r->pids[i], false);
	dfuse_unlock(d);
	if (!s.has_lost && (s.session == 0 || d->lost_nr > 0) && d->inherited_nr > 0)
		standing_inherit(&s, r);
	s.session = own_session ?: s.session;
	return s;
}

/* Returns the file with a reference, unless the log has named it meanwhile. */
static struct node *
untold_take(struct dfuse *d, fuse_ino_t id)
{
	struct node *n = NULL;
	const struct list *pos;

	dfuse_lock(d);
	for (uint32_t b = 0; b < HOLDER_BUCKET_NR; b++) {
		list_for_each (pos, &d->holders[b]) {
			struct handle *h = list_entry(pos, struct holder_key, link)->handle;

			if (node_id(h->node) == id && h->holder.loss != LOST_NOTHING &&
			    !atomic_exchange(&h->holder.told, true))
				n = h->node;
		}
	}
	if (n != NULL)
		node_ref(n);
	dfuse_unlock(d);
	return n;
}

/* The program sees EIO for a file that it has never locked, so the log explains that, once for each
 * lost lock. */
static void
refusal_tell(const struct request *r, const struct standing *s)
{
	struct dfuse *d = r->node->vol->d;
	struct node *n = s->untold != 0 ? untold_take(d, s->untold) : NULL;
	char name[DFS_MAX_NAME + 1] = "", who[128], path[PATH_MAX], text[PATH_MAX + 512];
	struct node *dir = NULL;
	dfs_obj_t *parent;

	if (n == NULL)
		return;
	if (dfs_obj_parent(n->obj, &parent, name) == 0) {
		dir = node_by_oid(n->vol, parent->oid);
		dfs_release(parent);
	}
	snprintf(who, sizeof(who),
		 r->pid_nr > 0 ? "process %u gets EIO for all changes, because it or an ancestor"
			       : "programs that dfuse cannot identify get EIO for all changes, "
				 "because a program",
		 (unsigned)r->tid);
	snprintf(
	    text, sizeof(text),
	    "%s has lost its lock on '%s'; close that file, or end the program that has it open",
	    who, dir != NULL && node_path(dir, name, path) ? path : name);
	user_tell(d, text);
	if (dir != NULL)
		node_forget(dir, 1);
	node_forget(n, 1);
}

static bool
handle_has_lost(const struct handle *h)
{
	return h != NULL && h->holder.loss != LOST_NOTHING;
}

/* Judge a request on a mount that has locks, or has lost some. */
static int
holder_admit(struct request *r, struct admission *a)
{
	const uint64_t give_up_ns = dfuse_now_ns() + RELEASE_ENDS_MS * MS_NS;
	struct standing s;

	if (r->changes)
		r->pid_nr = caller_lineage(caller_id(r->node->vol->d, r->tid), r->pids);
	s = standing_of(r);
	if (!s.has_lost && !handle_has_lost(r->handle) &&
	    session_lost(r->node->vol, s.session, true))
		s = standing_of(r);
	if (handle_has_lost(r->handle))
		return delay_error(r->handle) ?: EIO;
	/* close() does not wait for the release of its handle. */
	while (s.has_lost && dfuse_now_ns() < MIN(s.release_due_ns, give_up_ns) &&
	       job_wait(&s, 2 * MS_NS) == 0)
		s = standing_of(r);
	if (s.has_lost) {
		refusal_tell(r, &s);
		return (r->handle != NULL ? delay_error(r->handle) : 0) ?: EIO;
	}
	a->session = s.session;
	a->under_lock = s.session != 0 && r->changes;
	dc_session_bind(s.session);
	/* A request that is given up can still arrive, after the next holder's changes. */
	if (a->under_lock)
		request_insist();
	return 0;
}

int
session_admit(struct dfuse *d, const struct fuse_in_header *in, struct admission *ret_admission)
{
	struct volume *vol = request_node()->vol;
	const enum effect effect = request_effect(in);
	struct request r;
	bool uses;

	if (in->opcode == FUSE_FLUSH || request_node()->obj == NULL ||
	    (d->holder_nr == 0 && d->lost_nr == 0 && !vol->cache.write_behind &&
	     !vol->refusal.is_on))
		return 0;
	r = (struct request){.changes = effect != CHANGES_NOTHING,
			     .node = request_node(),
			     .handle = request_handle(in),
			     .tid = (pid_t)in->pid};
	uses = r.handle != NULL || r.changes;
	/* A file that is opened after a loss must not share in it. */
	if (uses || in->opcode == FUSE_OPEN || in->opcode == FUSE_OPENDIR)
		dfs_behind_check(vol->dfs);
	ret_admission->handle = r.handle;
	ret_admission->changes = r.changes;
	if (effect == CHANGES_PAGES) /* pages_admit() follows */
		return r.node->opened->lost_writer_nr > 0 ? delay_error(r.handle) ?: EIO : 0;
	if (r.changes && !handle_has_lost(r.handle) && loss_refusal(vol) != 0)
		return EROFS;
	return uses && (d->holder_nr > 0 || d->lost_nr > 0) ? holder_admit(&r, ret_admission) : 0;
}

/* --- mapped pages --- */

struct processes {
	uint32_t nr;
	pid_t v[PROCESSES_MAX];
};

/* Those that do not fit are represented by an unknown one. */
static void
process_add(struct processes *p, pid_t pid)
{
	for (uint32_t i = 0; i < p->nr; i++)
		if (p->v[i] == pid)
			return;
	if (p->nr < PROCESSES_MAX)
		p->v[p->nr++] = pid;
	else
		p->v[0] = 0;
}

/* Get the threads that have opened n for a writable mapping, and the processes that have lost a
 * lock. Returns the standing of all those. */
static struct standing
suspects_find(struct node *n, struct processes *mappers, struct processes *losers)
{
	struct dfuse *d = n->vol->d;
	struct standing all = {0};
	const struct list *pos;

	dfuse_lock(d);
	standing_assume_locked(&all, &(struct request){.node = n});
	for (uint32_t b = 0; b < HOLDER_BUCKET_NR; b++) {
		list_for_each (pos, &d->holders[b]) {
			const struct holder_key *key = list_entry(pos, struct holder_key, link);
			const struct handle *h = key->handle;

			if (h->holder.loss != LOST_NOTHING && key == &h->holder.keys[BY_LOCKER])
				process_add(losers, caller_id(d, (pid_t)key->value));
		}
	}
	dfuse_unlock(d);
	node_lock(n);
	list_for_each (pos, &n->opened->handles) {
		const struct handle *h = list_entry(pos, struct handle, link);

		if ((h->flags & O_ACCMODE) == O_RDWR)
			process_add(mappers, h->opener);
	}
	node_unlock(n);
	return all;
}

enum share { SHARE_NONE, SHARE_POSSIBLE, SHARE_CERTAIN };

/* Has a process that has lost a lock inherited the mapper's file? A mapping needs no descriptor. */
static enum share
heirs_share(const struct request *mapper, const struct processes *losers)
{
	enum share share = SHARE_NONE;

	for (uint32_t i = 0; i < losers->nr; i++) {
		pid_t pids[LINEAGE_MAX];
		uint32_t nr = caller_lineage(losers->v[i], pids);
		const uint64_t *inos;

		while (nr > 0 && pids[nr - 1] != mapper->pids[0])
			nr--;
		if (nr == 0 && losers->v[i] != 0)
			continue;
		share = SHARE_POSSIBLE;
		for (uint32_t k = nr > 0 ? caller_inodes(pids[0], &inos) : 0; k > 0; k--)
			if (inos[k - 1] == node_ino(mapper->node))
				return SHARE_CERTAIN;
	}
	return share;
}

/* May the pages of n have changes by a process that has lost a lock? */
static bool
pages_are_fenced(struct node *n, struct admission *a)
{
	struct processes mappers = {0}, losers = {0};
	const struct standing all = suspects_find(n, &mappers, &losers);
	struct request r = {.changes = true, .node = n};
	uint32_t certain_nr = 0;
	bool is_fenced = false;

	for (uint32_t i = 0; all.has_lost && i < mappers.nr; i++) {
		struct standing s;
		enum share share;

		r.tid = mappers.v[i];
		r.pid_nr = caller_lineage(caller_id(n->vol->d, r.tid), r.pids);
		s = standing_of(&r);
		share = r.pid_nr == 0 ? SHARE_POSSIBLE
			: s.has_lost  ? SHARE_CERTAIN
				      : heirs_share(&r, &losers);
		certain_nr += share == SHARE_CERTAIN;
		is_fenced |= share != SHARE_NONE;
		refusal_tell(&r, &s);
	}
	a->only_lost = certain_nr > 0 && certain_nr == mappers.nr;
	return is_fenced;
}

/* Any lock of the mount may protect the pages. Finding their processes has to wait until that lock
 * is lost, because it is too slow for every writeback. */
int
pages_admit(struct node *n, struct admission *a)
{
	struct volume *vol = n->vol;
	uint64_t session = locks_session(vol);

	a->session = 0;
	dc_session_bind(0);
	if (session_lost(vol, session, true))
		session = 0;
	if (n->opened->lost_writer_nr > 0 || (vol->d->lost_nr > 0 && pages_are_fenced(n, a)))
		return EIO;
	if (loss_refusal(vol) != 0)
		return EROFS;
	a->session = session;
	dc_session_bind(session);
	return 0;
}

bool
pages_readmit(struct node *n, struct admission *a)
{
	return session_lost(n->vol, a->session, false) && pages_admit(n, a) == 0;
}
