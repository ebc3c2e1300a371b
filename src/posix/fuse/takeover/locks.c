/* How the locks of programs outlive a dfuse that has died (README.md). */
#include <stdlib.h>

#include <daos/common.h>

#include "client/cont/adopt.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/takeover/takeover.h"

enum {
	RETRY_MS = 100, /* while the agent is slow */
	END_S = 5,      /* for the agent to end a session that nobody holds */
};

/* --- the records --- */

struct saved_lock *
lock_record(struct saved_lock *former, const struct saved_lock *lock)
{
	struct saved_lock *s = former;

	if (s != NULL && s->head.local == NULL && s->fh == lock->fh && s->owner == lock->owner &&
	    s->session == lock->session && s->range.first == lock->range.first &&
	    s->range.last == lock->range.last && s->range.exclusive == lock->range.exclusive) {
		s->range.closing = lock->range.closing;
	} else if ((s = record_alloc(sizeof(*s))) != NULL) {
		s->fh = lock->fh;
		s->owner = lock->owner;
		s->session = lock->session;
		s->range = lock->range;
		s->head.kind = RECORD_LOCK;
	} else {
		if (fh_record(lock->fh) != NULL)
			fh_record(lock->fh)->has_unsaved_lock = true;
		return NULL;
	}
	s->head.local = s;
	return s;
}

/* --- in the successor --- */

static void
handle_lose(struct saved_handle *s)
{
	if (s->loss != LOST_NOTHING)
		return;
	s->err = EIO;
	s->loss = LOST_LOCKS;
}

/* Return the file of a lock that a program may believe to have, or NULL. */
static struct node *
file_of(struct dfuse *d, const struct saved_lock *lock)
{
	const struct saved_handle *s = fh_record(lock->fh);

	return s != NULL && s->locked && s->loss != LOST_LOCKS ? node_of(d, s->node_id) : NULL;
}

/* A handle keeps its locks only if all are saved, in the session that the state names. Earlier
 * releases save them only for a replacement. */
static void
locks_sift(struct dfuse *d)
{
	struct saved_handle *s = NULL;
	struct saved_lock *lock = NULL;

	while ((s = record_next(s, RECORD_HANDLE)) != NULL)
		s->head.local = NULL;
	while ((lock = record_next(lock, RECORD_LOCK)) != NULL) {
		const struct node *n = file_of(d, lock);

		if (n != NULL && lock->session == n->vol->saved->lock_session) {
			fh_record(lock->fh)->head.local = lock;
			continue;
		}
		if (n != NULL)
			handle_lose(fh_record(lock->fh));
		record_free(lock);
	}
	while ((s = record_next(s, RECORD_HANDLE)) != NULL) {
		if (s->locked && (s->head.local == NULL || s->has_unsaved_lock))
			handle_lose(s);
		s->head.local = NULL;
	}
	while ((lock = record_next(lock, RECORD_LOCK)) != NULL)
		if (file_of(d, lock) == NULL)
			record_free(lock);
}

struct held {
	struct node *node;
	struct saved_lock *lock; /* NULL: its file has gone */
};

static int
held_cmp(const void *p, const void *q)
{
	const struct held *a = p, *b = q;

	return (a->node->id > b->node->id) - (a->node->id < b->node->id);
}

/* Count the volume's locks, and list them unless v is NULL. */
static uint32_t
held_list(struct volume *vol, struct held *v)
{
	uint32_t nr = 0;

	for (struct saved_lock *s = NULL; (s = record_next(s, RECORD_LOCK)) != NULL;) {
		struct node *n = file_of(vol->d, s);

		if (n->vol == vol && v != NULL)
			v[nr] = (struct held){n, s};
		nr += n->vol == vol;
	}
	return nr;
}

static int
session_await(const struct volume *vol, uint64_t *ret_session)
{
	const uint64_t until_ns = dfuse_now_ns() + RESERVE_S * SECOND_NS;
	int rc;

	while ((rc = dc_session_get(vol->coh, ret_session)) == -DER_AGAIN &&
	       dfuse_now_ns() < until_ns)
		job_wait(ret_session, RETRY_MS * MS_NS);
	return daos_der2errno(rc);
}

/* Store the locks in that session too, a file at a time. fenced is for locks_store(). */
static int
held_copy(struct held *v, uint32_t nr, uint64_t session, uint64_t fenced)
{
	struct dfs_range_lock *ranges = calloc(nr, sizeof(*ranges));
	int rc = ranges == NULL ? ENOMEM : 0;

	qsort(v, nr, sizeof(*v), held_cmp);
	for (uint32_t first = 0, end = 0; rc == 0 && first < nr; first = end) {
		dfs_obj_t *obj = v[first].node->obj;

		for (; end < nr && v[end].node == v[first].node; end++)
			ranges[end - first] = v[end].lock->range;
		rc = dfs_obj_load(obj);
		if (rc == 0 || rc == ENOENT)
			rc = locks_store(obj, session, fenced, ranges, end - first);
		if (rc != ESTALE)
			continue;
		for (rc = 0; first < end; first++)
			v[first].lock = NULL;
	}
	free(ranges);
	return rc;
}

/* Nobody takes the locks of a session that is open. If the former one has outlasted the copying,
 * they have therefore been held all along. Returns the new session, or 0. */
static uint64_t
locks_move(struct volume *vol, uint64_t former)
{
	const uint32_t nr = held_list(vol, NULL);
	struct held *v = nr > 0 ? calloc(nr, sizeof(*v)) : NULL;
	uint32_t silent_ms = DC_CLIENT_ENDED;
	uint64_t session = 0;

	if (v != NULL && session_await(vol, &session) == 0 &&
	    held_copy(v, held_list(vol, v), session, 0) == 0 &&
	    dc_cont_silence(vol->coh, former, &silent_ms) == 0 && silent_ms != DC_CLIENT_ENDED) {
		session_reserve(vol, session);
		for (const struct held *h = v; h < v + nr; h++)
			if (h->lock != NULL)
				fh_record(h->lock->fh)->session = h->lock->session = session;
	} else {
		dc_session_abandon(vol->coh, session);
		session = 0;
	}
	free(v);
	return session;
}

/* A mount that may only read cannot fence, and has to wait for the agent. */
static bool
former_has_ended(const struct volume *vol, uint64_t former)
{
	const uint64_t until_ns = dfuse_now_ns() + END_S * SECOND_NS;
	uint32_t silent_ms;

	if (vol->dfs->amode != O_RDONLY)
		return dc_session_fence(vol->coh, former, true) == 0;
	while (dc_cont_silence(vol->coh, former, &silent_ms) == 0 && dfuse_now_ns() < until_ns) {
		if (silent_ms == DC_CLIENT_ENDED)
			return true;
		job_wait(&silent_ms, RETRY_MS * MS_NS);
	}
	return false;
}

/* The originals would refuse a lock that their copy has given up, and add up with each crash. */
static void
former_remove(struct volume *vol, uint64_t former)
{
	const uint32_t nr = held_list(vol, NULL);
	struct held *v = nr > 0 ? calloc(nr, sizeof(*v)) : NULL;

	if (v != NULL && former_has_ended(vol, former))
		(void)held_copy(v, held_list(vol, v), vol->lock_session, former);
	free(v);
}

/* The fence keeps a dead predecessor's last writes from arriving after later ones. With
 * write-behind `all`, no program may go on under its locks once changes are lost. */
void
sessions_resume(struct dfuse *d)
{
	locks_sift(d);
	for (struct volume *vol = NULL; (vol = volume_next(d, vol)) != NULL;) {
		const uint64_t former = vol->saved->lock_session;
		const bool has_lost = vol->saved->unstored_round == state_get()->unstored >> 32;

		if (former != 0 && !(state_get()->clean && vol->inherited)) {
			vol->saved->lock_session = has_lost ? 0 : locks_move(vol, former);
			dc_session_fence(vol->coh, former, true);
		}
		vol->lock_session = former;
		session_reserve(vol, vol->saved->lock_session);
	}
	reserves_resumed();
	locks_sift(d);
	for (struct volume *vol = NULL; (vol = volume_next(d, vol)) != NULL;) {
		const uint64_t former =
		    atomic_exchange(&vol->lock_session, vol->saved->lock_session);

		if (former != vol->lock_session)
			former_remove(vol, former);
	}
}
