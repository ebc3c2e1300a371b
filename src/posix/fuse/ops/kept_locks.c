/*
 * See kept_locks.h.
 *
 * If a mount does not answer a recall, nobody else knows whether a program holds the lock. Others
 * therefore get it only with the end of the session, which must cost no program a lock:
 *
 * - While the session has only kept locks, its hold has a time limit. The agent then ends it if
 *   dfuse is stopped, and never while a program holds a lock.
 * - The mount keeps nothing beside another process's stored or lasting lock, and no idle lock
 * beside any held one. A lock that is held for long is thus stored as it is.
 */
#include "posix/fuse/ops/kept_locks.h"

#include <time.h>
#include <unistd.h>

#include "client/cont/adopt.h"
#include "client/core/hold_watch.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/takeover/takeover.h"
#include "proto/feature.h"
#include "proto/hold_time.h"

enum {
	FILES_MAX = 32, /* each occupies a handler of a target */
	CONTENDED_MS = 2000,
	CLOSED_MS = 1000, /* for programs that open the file for each lock */
	LIMIT_S = 2,
};

bool
keep_is_worthwhile(struct node *n)
{
	const bool is_first = n->keep_ns == 0;

	if (is_first)
		n->keep_ns = 1;
	return !is_first && dfuse_now_ns() >= n->keep_ns;
}

void
keep_contended(struct node *n)
{
	n->keep_ns = dfuse_now_ns() + CONTENDED_MS * MS_NS;
}

/* --- the time limit (proto/hold_time.h) --- */

static void
limit_set_locked(struct keeping *k, bool limited)
{
	const off_t limit = limited ? HOLD_TIMES_OFF + time(NULL) + LIMIT_S : 0;
	bool done;

	if (limit == k->limit || k->lapsed == k->session)
		return;
	done = hold_limit_set(k->hold_fd, limit);
	if (k->limit != 0 && (!done || HOLD_TIMES_OFF + time(NULL) > k->limit))
		k->lapsed = k->session;
	k->limit = done ? limit : 0;
}

static void
keeping_change(struct volume *vol, int taker_nr, uint32_t ended_nr)
{
	struct keeping *k = &vol->keeping;
	uint64_t lapsed;

	dfuse_lock(vol->d);
	k->taker_nr += taker_nr;
	if (k->file_nr > 0)
		limit_set_locked(k, k->file_nr > ended_nr && k->taker_nr + vol->holder_nr == 0);
	k->file_nr -= ended_nr;
	if (ended_nr > 0 && k->file_nr == 0)
		close(k->hold_fd);
	lapsed = k->lapsed;
	dfuse_unlock(vol->d);
	if (lapsed != 0 && !dc_session_ended(vol->coh, lapsed, false))
		dc_session_abandon(vol->coh, lapsed);
}

void
keeping_update(struct volume *vol, int taker_nr)
{
	keeping_change(vol, taker_nr, 0);
}

/* --- keeping --- */

/* May the mount keep n? A fence for its sake must not take a stored or lasting lock from another
 * process. */
static bool
is_allowed_locked(const struct node *n, pid_t pid)
{
	const uint64_t lasting_ns = dfuse_now_ns() - KEEP_CHECK_MS * MS_NS;
	struct dfuse *d = n->vol->d;
	const struct list *pos;

	for (uint32_t b = 0; n->vol->holder_nr > 0 && b < HOLDER_BUCKET_NR; b++) {
		list_for_each (pos, &d->holders[b]) {
			const struct holder_key *key = list_entry(pos, struct holder_key, link);
			const struct handle *h = key->handle;

			if (key == &h->holder.keys[BY_LOCKER] && key->value != (uint64_t)pid &&
			    h->node->vol == n->vol &&
			    (h->holder.held_ns < lasting_ns ||
			     (h->node != n && !h->node->opened->is_kept)))
				return false;
		}
	}
	return d->leaving == LEAVING_NOT && !serve_ending(d);
}

bool
keep_begin(struct node *n, uint64_t session, pid_t pid)
{
	const void *hold = dc_session_hold(n->vol->coh, session);
	struct keeping *k = &n->vol->keeping;
	struct dfuse *d = n->vol->d;
	bool begins;

	dfuse_lock(d);
	begins = k->file_nr < FILES_MAX && is_allowed_locked(n, pid) &&
		 (k->file_nr > 0 ? k->session == session : (k->hold_fd = hold_dup(hold)) >= 0);
	if (begins && k->file_nr++ == 0) {
		k->session = session;
		k->limit = 0;
	}
	n->opened->is_kept = begins;
	d->unstored_lock_nr += begins;
	dfuse_unlock(d);
	return begins;
}

void
keep_end(struct node *n)
{
	n->opened->is_kept = false;
	keeping_change(n->vol, 0, 1);
	n->vol->d->unstored_lock_nr--;
}

bool
keep_has_expired(struct node *n, pid_t pid, uint64_t used_ns)
{
	const uint64_t idle_ms = (dfuse_now_ns() - used_ns) / MS_NS;
	bool expired;

	keeping_update(n->vol, 0);
	dfuse_lock(n->vol->d);
	node_lock(n);
	expired = !is_allowed_locked(n, pid) ||
		  (idle_ms >= KEEP_CHECK_MS && n->vol->holder_nr > 0) ||
		  (idle_ms >= CLOSED_MS && list_empty(&n->opened->handles));
	node_unlock(n);
	dfuse_unlock(n->vol->d);
	return expired;
}
