/*
 * The background jobs of a file whose changes are delayed (README.md). They store changes that have
 * waited long enough, and end the delay when another client needs the file.
 */
#include "client/dfs/behind/behind.h"
#include "client/dfs/delegation/table.h"
#include "client/dfs/inode/inode.h"

enum {
	CLAIM_MS = 10, /* it then gets a delegation; most files are closed before */
	TICK_MS = 100,
	AGE_MS = 800,   /* after this a change is stored */
	IDLE_MS = 1000, /* the tick of a file that has not changed for so long */
	/* While a delay is ending, the mount signals its progress this often. */
	SIGN_MS = 1000,
	STALLED_MS = 5000,
};

static bool
job_begin(struct delay *dl, void (*fn)(void *arg))
{
	struct behind *b = dl->behind;
	bool started = b->ops->start(b->host, fn, dl) == 0;

	dl->job_nr += started;
	b->job_nr += started;
	return started;
}

/* End a job of the delay. It releases the lock. */
static void
job_end(struct delay *dl)
{
	struct behind *b = dl->behind;
	const bool is_last = --dl->job_nr == 0;

	delays_unlock(dl->shard);
	if (is_last)
		free(dl);
	b->job_nr--;
}

/* --- ending --- */

static void
end_job(void *arg)
{
	struct delay *dl = arg;

	delays_lock(dl->shard);
	if (!dl->ending)
		delay_end(dl);
	job_end(dl);
}

static void
end_soon(struct delay *dl)
{
	if (!dl->ending && !dl->recalled)
		dl->recalled = job_begin(dl, end_job);
}

void
delay_recalled(struct delay *dl)
{
	delays_lock(dl->shard);
	end_soon(dl);
	delays_unlock(dl->shard);
}

/* --- the delegation by which others recall the delay (its home); without the lock --- */

/* Get or keep that delegation. Returns false if the mount does not have it, and so would miss a
 * recall. */
static bool
home_keep(struct delay *dl)
{
	struct delegs *r = dl->behind->dfs->delegs;
	const daos_obj_id_t home = delay_call(r->dfs, dl->oid, DELEG_GET).oid;
	struct cached *c;
	bool holds;

	if (dl->home == NULL)
		deleg_obtain_file(r, home, 0, WANT_FILE);
	delegs_lock(r);
	c = cached_find(r, home, false);
	holds = deleg_holds(r, c) && (c->delay == NULL || c->delay == dl);
	if (holds) {
		cached_use(r, c);
		c->delay = dl;
		dl->home = c;
	}
	/* The mount is still returning the home of the file's last delay, so nobody can recall it.
	 */
	holds |= c != NULL && c->removed && c->state == DELEG_LEAVING;
	delegs_unlock(r);
	return holds;
}

void
delay_release(struct delay *dl)
{
	struct delegs *r = dl->behind->dfs->delegs;
	struct cached *c = dl->home;

	if (c == NULL)
		return;
	delegs_lock(r);
	c->delay = NULL;
	c->recalled = false;
	c->removed = true;
	deleg_leave(r, c, false);
	delegs_unlock(r);
	jobs_start(r);
}

/* Must the delay end because another client could want the file, and could not recall it? */
static bool
is_wanted(struct delay *dl)
{
	const struct delegs *r = dl->behind->dfs->delegs;

	return r == NULL || (dl->hidden_seq <= r->stored_seq && !home_keep(dl));
}

/* Tell the clients that wait for the file that the mount is alive, by asking for a write
 * delegation, which simply expires. A mount that is stuck because it cannot reach a working server
 * does not, and so is fenced. */
static void
sign_give(const struct delay *dl)
{
	dfs_t *dfs = dl->behind->dfs;
	struct dc_deleg_call call = delay_call(dfs, dl->oid, DELEG_CHANGE);

	call.grant = (call.oid.hi ^ call.oid.lo << 32) & ~1ULL;
	if (mono_ns() < dl->progress_ns + STALLED_MS * MS_NS || !dc_misses_working_rank(dfs->coh))
		(void)dc_deleg_call(dfs->coh, &call);
}

/* --- watching --- */

static void
watch_round(struct delay *dl)
{
	struct behind *b = dl->behind;
	uint64_t now_ns = mono_ns();
	bool ends = b->ending || b->ops->ending(b->host) || dl->failed ||
		    (dl->set_ns != 0 && now_ns > dl->set_ns + AGE_MS * MS_NS);

	if (dl->open != NULL && now_ns > dl->open->began_ns + AGE_MS * MS_NS)
		buffer_seal(dl);
	dl->user_nr++;
	delays_unlock(dl->shard);
	ends = ends || session_is_fenced(b, dl->session) || is_wanted(dl);
	delays_lock(dl->shard);
	dl->user_nr--;
	if (dl->ending)
		b->ops->wake(dl->inode);
	else if (ends)
		end_soon(dl);
	else
		dl->watched_ns = now_ns;
}

static void
watch_job(void *arg)
{
	struct delay *dl = arg;
	struct behind *b = dl->behind;
	uint64_t tick_ms = CLAIM_MS, signed_ns = 0;

	delays_lock(dl->shard);
	while (!dl->ended) {
		if (delays_wait(dl->shard, dl, tick_ms * MS_NS) != 0)
			b->ops->insist();
		if (!dl->ending) {
			watch_round(dl);
		} else if (!dl->ended &&
			   mono_ns() > max(signed_ns, dl->ending_ns) + SIGN_MS * MS_NS) {
			signed_ns = mono_ns();
			delays_unlock(dl->shard);
			sign_give(dl);
			delays_lock(dl->shard);
		}
		tick_ms =
		    mono_ns() > dl->changed_ns + IDLE_MS * MS_NS && !dl->ending && !dl->recalled
			? IDLE_MS
		    : b->ordered && dl->home == NULL ? CLAIM_MS
						     : TICK_MS;
	}
	job_end(dl);
}

bool
delay_watch_start(struct delay *dl)
{
	return job_begin(dl, watch_job);
}
