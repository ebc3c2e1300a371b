/*
 * The parts of write-behind that concern a whole mount: starting and ending it, waiting until the
 * delayed changes are stored, and failing them after the mount's session was fenced.
 * ../delayed/state.h defines the terms, such as delay, grant, loss and host.
 */
#include "base/time_units.h"
#include "client/dfs/behind/behind.h"
#include "client/dfs/inode/inode.h"
#include "proto/session.h"

enum { PAUSE_NS = MS_NS };

int
dfs_behind_begin(dfs_t *dfs, const struct dfs_behind_host *ops, void *host)
{
	static const struct buffer_ops buffers = {
	    .pass = buffers_pass, .drop = buffers_drop, .recalled = delay_recalled};
	struct behind *b = aligned_alloc(_Alignof(struct behind), sizeof(*b));

	if (b == NULL)
		return ENOMEM;
	/* The servers reserve space only for a session that may hold delegations. Ask for one even
	 * if the container is too old to have delegations. */
	if (dfs->delegs == NULL)
		dc_rights_intend(dfs->coh, SESSION_MAY_CACHE);
	*b = (struct behind){.dfs = dfs,
			     .buffers = &buffers,
			     .ops = ops,
			     .host = host,
			     .ordered = delegs_delays(dfs)};
	pthread_mutex_init(&b->lock, NULL);
	for (struct delay_shard *s = b->shards; s < b->shards + DELAY_SHARD_NR; s++) {
		pthread_mutex_init(&s->lock, NULL);
		s->behind = b;
		list_init(&s->delays);
	}
	list_init(&b->all_grants);
	list_init(&b->losses_by_age);
	htable_init(&b->grants);
	htable_init(&b->losses);
	dfs->behind = b;
	return 0;
}

/* Pause while the background jobs end. They use the mount, so even a cancelled caller has to
 * wait. */
static void
pause_for_jobs(void)
{
	if (dc_sleep(PAUSE_NS) != 0)
		dc_job_cancel(dc_job_self(), false);
}

/* The first step of an unmount: tell the background jobs to end all delays, and wait for them. */
void
behind_stop(dfs_t *dfs)
{
	struct behind *b = dfs->behind;

	if (b == NULL)
		return;
	b->ending = true;
	while (b->job_nr > 0)
		pause_for_jobs();
	INVARIANT(b->delay_nr == 0 && b->bytes == 0 && b->owner == NULL);
}

/* The last step: wait for the job that maintains the grants (b->tending), and free the state. */
void
behind_end(dfs_t *dfs)
{
	struct behind *b = dfs->behind;

	if (b == NULL)
		return;
	behind_lock(b);
	while (b->tending) {
		behind_unlock(b);
		pause_for_jobs();
		behind_lock(b);
	}
	behind_unlock(b);
	dfs_losses_forget(dfs);
	dfs->behind = NULL;
	htable_fini(&b->losses);
	htable_fini(&b->grants);
	pthread_mutex_destroy(&b->lock);
	free(b);
}

/* Store the delayed changes, so that another process can use the file's array. */
int
dfs_obj_settle(dfs_obj_t *obj)
{
	return behind_settle(obj->dfs, false);
}

/* Store the delayed changes, and report once if any of obj or of something below it were lost. */
int
dfs_obj_sync(dfs_obj_t *obj)
{
	int rc = obj->dfs->behind != NULL ? delegs_settle_all(obj->dfs) : 0;

	return rc != 0 ? rc : loss_get(obj->dfs->behind, obj->oid, true);
}

/* Fail the files whose session has ended. The lock is released for each, so the search restarts. */
static void
fenced_fail(struct delay_shard *s)
{
	delays_lock(s);
	for (struct list *pos = s->delays.next; pos != &s->delays; pos = pos->next) {
		struct delay *dl = list_entry(pos, struct delay, link);

		if (dl->counted && !dl->failed &&
		    dc_session_ended(s->behind->dfs->coh, dl->session, false)) {
			delay_fail(dl, ESTALE);
			pos = &s->delays;
		}
	}
	delays_unlock(s);
}

void
dfs_behind_check(dfs_t *dfs)
{
	struct behind *b = dfs->behind;

	if (b == NULL || b->unstored_nr == 0)
		return;
	log_check(dfs);
	if (b->delay_nr > 0 && session_is_fenced(b, b->session))
		for (uint32_t i = 0; i < DELAY_SHARD_NR; i++)
			fenced_fail(&b->shards[i]);
}
