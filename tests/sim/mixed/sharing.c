/*
 * Two nodes change one file at the same time: the user who holds its name, and the partner. They
 * either write alternate pieces of a range without a lock, or append records under one, or the
 * partner moves the end between the user's appends. Both build
 * the expected file in the user's `next`, so all other checks cover the result.
 */
#include <string.h>
#include <sys/param.h>

#include "client/cont/adopt.h"
#include "mixed.h"
#include "proto/feature.h"

enum { LOOK_MS = 10, PIECES_MAX = 8, TURNS_MAX = 3, RECORD_BYTES = 9000, HOLD_MS = 40 };
enum { LINE_BYTES = 500 };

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
	uint64_t session;
	bool keeps; /* the lock, until the other node wants it */
};

static int
lock_set(const struct turn *t, bool takes, uint32_t waited_ms)
{
	const struct dfs_range_lock whole = {
	    .last = UINT64_MAX, .exclusive = true, .kept = t->keeps};
	struct dfs_range_lock other = {};
	const int rc = dfs_locks_set(t->obj, &(struct dfs_locks){t->session, &whole, takes},
				     takes ? &whole : NULL, &other);

	if (rc == EAGAIN && (other.kept && roll(t->actor->mx, 2) == 0
				 ? dfs_lock_recall(t->obj, t->session, &whole)
				 : dfs_lock_wait(t->obj, t->session, &whole, waited_ms)) != 0)
		dc_sleep(LOOK_MS * SC_MS);
	return rc;
}

/* One part waits for the recall. The other ends that wait if no recall can come any more. */
static int
keep_part(void *arg, uint32_t i)
{
	struct turn *t = arg;
	struct mixed *mx = t->actor->mx;
	const bool *is_wanted =
	    t->actor->role == PARTNER ? &mx->share.user_locks : &mx->share.is_wanted;
	int rc = 0;

	while (i == 0 && t->keeps && rc == 0)
		rc = dfs_lock_watch(t->obj, t->session);
	while (i == 1 && t->keeps && *is_wanted && mx->dead == NULL)
		dc_sleep(LOOK_MS * SC_MS);
	if (rc == EAGAIN)
		took_effect(mx, WITH_KEPT_LOCKS);
	if (i == 1 && t->keeps)
		dc_job_cancel(dc_job_self(), true);
	t->keeps = false;
	return 0;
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
	struct turn t = {.actor = a,
			 .obj = obj,
			 .keeps = plan_has(&a->mx->plan, WITH_KEPT_LOCKS) && roll(a->mx, 4) != 0};
	int rc;

	do {
		call_check_time(a->mx, begin_ns, "lock");
		rc = dc_session_get(coh, &t.session);
		if (rc == -DER_AGAIN)
			dc_sleep(LOOK_MS * SC_MS);
		else if (rc == 0)
			rc = lock_set(&t, true, (now_of(a->mx) - begin_ns) / SC_MS);
	} while (rc == -DER_AGAIN || rc == EAGAIN);
	if (rc == 0 && s->holder != NULL) {
		reasons_check_outage(a->mx, s->holder->locked_ns, "two nodes hold one lock");
		s->has_failed = true;
	}
	if (rc == 0) {
		s->holder = a;
		a->locked_ns = now_of(a->mx);
		rc = dc_session_run(t.session, record_append, &t);
		s->has_failed |= rc != 0;
		s->holder = s->holder == a ? NULL : s->holder;
		if (rc == 0 && t.keeps) {
			dc_together(2, keep_part, &t);
			dc_job_cancel(dc_job_self(), false);
		}
		rc = lock_set(&t, false, 0) ?: rc;
	}
	if (rc == 0 || rc == EDQUOT || rc == ENOSPC || !dc_session_ended(coh, t.session, true))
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

/* --- appends --- */

static int
lines_append(struct actor *a, dfs_obj_t *obj)
{
	struct file *f = &a->next;
	int rc = 0;

	for (uint64_t nr = 2 + roll(a->mx, TURNS_MAX);
	     rc == 0 && nr > 0 && f->size + LINE_BYTES <= FILE_BYTES; nr--) {
		const size_t off = f->size, len = 1 + roll(a->mx, LINE_BYTES);
		daos_off_t got;

		bytes_draw(a->mx, f, off, len);
		version_add(a->mx, f);
		rc = dfs_append(
		    obj->dfs, obj,
		    &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &(d_iov_t){f->data + off, len, len}},
		    &got);
		if (rc == 0 && got != off && a->host.loss_nr == a->known_loss_nr)
			mixed_fail(a->mx, "user %d appends at %lu instead of %zu", a->role, got,
				   off);
		if (obj->inode->open->appended)
			took_effect(a->mx, WITH_APPENDS);
	}
	return rc ?: dfs_obj_sync(obj);
}

/* The partner writes one piece, which may leave the end of the last chunk as it is. */
static int
change_appended(struct actor *a, dfs_obj_t *obj, uint32_t name)
{
	struct mixed *mx = a->mx;
	struct share *s = &mx->share;
	struct file *f = &a->next;
	size_t off;
	int rc;

	*s = (struct share){.user = a, .name = name, .is_synced = true};
	trace_note(&mx->st, "user %d appends to %lx.%lx", a->role, obj->oid.hi, obj->oid.lo);
	rc = dfs_delay_flush(obj, DFS_FLUSH_END) ?: dfs_obj_sync(obj) ?: lines_append(a, obj);
	if (rc == 0 && !mx->stop && f->size + LINE_BYTES < FILE_BYTES) {
		off = f->size + roll(mx, 2) * roll(mx, FILE_BYTES - LINE_BYTES - f->size);
		s->piece = 1 + roll(mx, MIN(off, LINE_BYTES));
		s->off = off - s->piece;
		s->len = 2 * s->piece;
		bytes_draw(mx, f, off, s->piece);
		version_add(mx, f);
		for (s->is_wanted = true; s->is_wanted;)
			dc_sleep(SC_MS);
		rc = s->rc ?: lines_append(a, obj);
	}
	s->user = NULL;
	return dfs_obj_sync(a->host.dfs->root) ?: rc;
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

	if (plan_has(&mx->plan, WITH_APPENDS) && a->role == DELAYING_USER && roll(mx, 3) != 0)
		return change_appended(a, obj, name);
	if (!plan_has(&mx->plan, WITH_SHARING) && !plan_has(&mx->plan, WITH_LOCKS))
		return 0;
	*s = (struct share){.user = a, .name = name, .locks = locks, .user_locks = locks};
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
	s->user_locks = false;
	while (s->is_wanted)
		dc_sleep(SC_MS);
	rc = rc == 0 || (rc == ENOLCK && s->rc != 0) ? s->rc : rc;
	s->user = NULL;
	/* A loss must be known in this step, because the partner has written on top of it. */
	return dfs_obj_sync(a->host.dfs->root) ?: rc;
}
