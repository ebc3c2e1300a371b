/*
 * Two nodes change one file at the same time: the user who holds its name, and the partner. They
 * either write alternate pieces of a range without a lock, or append records under one. Both build
 * the expected file in the user's `next`, so all other checks cover the result.
 */
#include <string.h>
#include <sys/param.h>

#include "mixed.h"

enum { LOOK_MS = 10, PIECES_MAX = 8, TURNS_MAX = 3, RECORD_BYTES = 9000, HOLD_MS = 40 };

/* --- without a lock --- */

static int
pieces_write(struct share *s, dfs_obj_t *obj, bool is_partner)
{
	int rc = 0;

	for (size_t at = is_partner * s->piece; rc == 0 && at < s->len; at += 2 * s->piece)
		rc = piece_write(s->user, obj, (off_t)(s->off + at), MIN(s->piece, s->len - at));
	return rc;
}

/* --- under a lock --- */

struct turn {
	struct actor *actor;
	dfs_obj_t *obj;
};

static int
lock_set(dfs_obj_t *obj, uint64_t session, bool takes, uint32_t waited_ms)
{
	static const struct dfs_range_lock whole = {.last = UINT64_MAX, .exclusive = true};
	const int rc = dfs_locks_set(obj, &(struct dfs_locks){session, &whole, takes},
				     takes ? &whole : NULL, NULL);

	if (rc == EAGAIN && dfs_lock_wait(obj, session, &whole, waited_ms) != 0)
		dc_sleep(LOOK_MS * SC_MS);
	return rc;
}

/* The holder of a lock sees all that the earlier ones have written. */
static int
record_append(void *arg)
{
	const struct turn *t = arg;
	struct mixed *mx = t->actor->mx;
	struct share *s = &mx->share;
	struct file *f = &s->user->next;
	const size_t off = f->size, len = 1 + roll(mx, RECORD_BYTES);
	daos_size_t got;
	int rc = io_buffer(t->obj->dfs, t->obj, t->actor->buf, FILE_BYTES, 0, &got, false, NULL);

	if (rc != 0 || s->has_failed || off + len > FILE_BYTES)
		return rc;
	if (got != off || memcmp(t->actor->buf, f->data, got) != 0)
		mixed_fail(mx, "under the lock of %s, node %d reads %zu other bytes instead of %zu",
			   FILE_NAME(s->name), t->actor->role, got, off);
	dc_sleep(roll(mx, HOLD_MS * SC_MS));
	if (s->has_failed)
		return 0;
	bytes_draw(mx, f, off, len);
	version_add(mx, f);
	return io_buffer(t->obj->dfs, t->obj, f->data + off, len, off, NULL, true, NULL);
}

/* Only a fence ends a lock early. ENOLCK: that has happened, and the file may lack a record. */
static int
turn_take(struct actor *a, dfs_obj_t *obj)
{
	const daos_handle_t coh = a->host.process.coh;
	const uint64_t begin_ns = now_of(a->mx);
	struct share *s = &a->mx->share;
	uint64_t session;
	int rc;

	do {
		call_check_time(a->mx, begin_ns, "lock");
		rc = dc_session_get(coh, &session);
		if (rc == -DER_AGAIN)
			dc_sleep(LOOK_MS * SC_MS);
		else if (rc == 0)
			rc = lock_set(obj, session, true, (now_of(a->mx) - begin_ns) / SC_MS);
	} while (rc == -DER_AGAIN || rc == EAGAIN);
	if (rc == 0 && s->holder != NULL) {
		reasons_check_outage(a->mx, s->holder->locked_ns, "two nodes hold one lock");
		s->has_failed = true;
	}
	if (rc == 0) {
		s->holder = a;
		a->locked_ns = now_of(a->mx);
		rc = dc_session_run(session, record_append, &(struct turn){a, obj});
		s->has_failed |= rc != 0;
		s->holder = s->holder == a ? NULL : s->holder;
		rc = lock_set(obj, session, false, 0) ?: rc;
	}
	if (rc == 0 || rc == EDQUOT || rc == ENOSPC || !dc_session_ended(coh, session, true))
		return rc;
	reasons_check_outage(a->mx, a->locked_ns, "a lock is lost");
	a->locked_ns = now_of(a->mx);
	s->has_failed = true;
	return ENOLCK;
}

static int
records_append(struct actor *a, dfs_obj_t *obj)
{
	int rc = 0;

	for (uint64_t nr = 1 + roll(a->mx, TURNS_MAX);
	     nr > 0 && !a->mx->share.has_failed && rc == 0; nr--)
		rc = turn_take(a, obj);
	return rc ?: a->mx->share.has_failed ? ENOLCK : 0;
}

/* --- the two sides --- */

static int
partner_join(struct actor *a, struct share *s)
{
	const uint64_t begin_ns = now_of(a->mx);
	dfs_obj_t *obj;
	int rc = dfs_lookup_rel(a->host.dfs, a->dirs[s->name % DIR_NR], FILE_NAME(s->name), O_RDWR,
				&obj, NULL, NULL);

	if (rc != 0)
		return rc;
	/* The name is still another file's if the user has lost a delayed change. */
	rc = !same_oid(obj->oid, s->user->next.oid) ? ESTALE
	     : s->locks                             ? records_append(a, obj)
						    : pieces_write(s, obj, true);
	SC_RC(dfs_release(obj));
	call_check_time(a->mx, begin_ns, "change a shared file");
	a->has_unclosed = dfs_closings_send(a->host.dfs, &(bool){false});
	return rc;
}

int
partner_run(void *actor)
{
	struct actor *a = actor;
	struct mixed *mx = a->mx;
	struct share *s = &mx->share;

	for (; !mx->stop || s->is_wanted;
	     dc_sleep((plan_shares(&mx->plan) ? LOOK_MS : 500) * SC_MS)) {
		if (s->is_wanted) {
			mx->reasons.busy_ns[PARTNER] = now_of(mx);
			s->rc = partner_join(a, s);
			s->is_wanted = false;
			mx->reasons.busy_ns[PARTNER] = 0;
		} else if (roll(mx, plan_shares(&mx->plan) ? 50 : 1) == 0) {
			clients_look_at_absent(a);
		}
	}
	return dc_later_wait(0);
}

bool
share_is_possible(const struct actor *a)
{
	const struct mixed *mx = a->mx;

	return plan_shares(&mx->plan) && mx->share.user == NULL && !mx->stop && !mx->has_promise;
}

int
change_shared(struct actor *a, dfs_obj_t *obj, uint32_t name)
{
	struct mixed *mx = a->mx;
	struct share *s = &mx->share;
	const bool locks = plan_has(&mx->plan, WITH_LOCKS) && !obj->dfs->buffered &&
			   (!plan_has(&mx->plan, WITH_SHARING) || roll(mx, 2) == 0);
	int rc = 0;

	*s = (struct share){.user = a, .name = name, .locks = locks};
	trace_note(&mx->st, "user %d shares %lx.%lx %s a lock", a->role, obj->oid.hi, obj->oid.lo,
		   locks ? "under" : "without");
	took_effect(mx, locks ? WITH_LOCKS : WITH_SHARING);
	if (!locks) {
		s->len = 2 + roll(mx, roll(mx, 2) == 0 ? FILE_BYTES - 1 : RECORD_BYTES);
		s->off = roll(mx, 1 + MIN(a->next.size, FILE_BYTES - s->len));
		s->piece = 1 + s->len / (2 + roll(mx, PIECES_MAX - 1));
		bytes_draw(mx, &a->next, s->off, s->len);
	}
	s->is_wanted = true;
	while (mx->reasons.busy_ns[PARTNER] == 0 && s->is_wanted)
		dc_sleep(SC_MS / 4);
	if (locks) /* dfuse delays nothing more of a file that is locked */
		rc = dfs_delay_flush(obj, DFS_FLUSH_END) ?: dfs_obj_sync(obj);
	s->is_synced = true;
	if (rc == 0)
		rc = locks ? records_append(a, obj) : pieces_write(s, obj, false);
	while (s->is_wanted)
		dc_sleep(SC_MS);
	rc = rc == 0 || (rc == ENOLCK && s->rc != 0) ? s->rc : rc;
	s->user = NULL;
	/* A loss must be known in this step, because the partner has written on top of it. */
	return dfs_obj_sync(a->host.dfs->root) ?: rc;
}
