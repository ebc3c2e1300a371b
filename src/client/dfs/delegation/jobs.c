/* The beginning and end of a mount's delegations, and the jobs that exist while it has any. */
#include "base/time_units.h"
#include "client/dfs/delegation/helper/hooks.h"
#include "client/dfs/delegation/table.h"

enum {
	DELAY_MS = 500, /* after this a change is stored, whether or not a batch is full */
	IDLE_MS = 4000, /* after this an unused delegation is given up */
	EXPIRE_TICKS = 10,
	PAUSE_MIN_NS = 100000,
	PAUSE_MAX_NS = MS_NS,
};

/* One tick of JOB_KEEP. It has old changes stored and unused delegations given up, and all of them
 * if the mount or its session is ending. */
static void
keep(struct delegs *r, uint32_t tick)
{
	uint64_t now_ns, session;
	struct cached *c;
	bool all;

	r->ops->sleep(r->host, DELEGS_TICK_MS * MS_NS);
	first_chunks_trim(r, false);
	delegs_lock(r);
	links_follow_map(r);
	session = r->session;
	r->ending |= r->ops->ending(r->host);
	all = r->ending;
	delegs_unlock(r);
	all = all || dc_session_ended(r->dfs->coh, session, true);
	now_ns = mono_ns();
	delegs_lock(r);
	if (!report_is_owing(r))
		r->progress_ns = now_ns;
	if (r->first != NULL && (all || r->first->made_ns + DELAY_MS * MS_NS < now_ns))
		r->wanted_seq = r->seq;
	for (struct list *pos = r->held.next, *next; pos != &r->held; pos = next) {
		next = pos->next;
		c = list_entry(pos, struct cached, of_state);
		if (!all && (tick % EXPIRE_TICKS != 0 || c->used_ns + IDLE_MS * MS_NS > now_ns))
			break;
		if (!all && !c->write && !list_empty(&c->watches))
			cached_use(r, c);
		else
			deleg_leave(r, c, false);
	}
	delegs_unlock(r);
	if (all)
		dc_sleep(MS_NS);
}

static bool
has_work(const struct delegs *r, enum job job)
{
	switch (job) {
	case JOB_KEEP:
		return r->deleg_nr > 0 || r->first != NULL ||
		       (r->report.sent_ns != 0 && !r->ending);
	case JOB_REPORT:
		return report_is_due(r);
	case JOB_STORE:
		return log_is_due(r);
	case JOB_CLAIM:
		return !list_empty(&r->claims);
	case JOB_RELEASE_READ:
	case JOB_RELEASE_WRITE:
		return !list_empty(&r->releasing[job == JOB_RELEASE_WRITE]);
	default:
		return !list_empty(&r->leaving[job == JOB_LEAVE_WRITE]);
	}
}

static void
job_run(void *arg)
{
	struct delegs *r = ((struct job_state *)arg)->delegs;
	const enum job job = (struct job_state *)arg - r->jobs;

	delegs_lock(r);
	for (uint32_t round = 1; has_work(r, job); round++) {
		delegs_unlock(r);
		if (job == JOB_KEEP)
			keep(r, round);
		else if (job == JOB_STORE)
			log_store(r);
		else if (job == JOB_CLAIM)
			claims_make(r);
		else if (job == JOB_REPORT)
			report_job(r);
		else if (job == JOB_RELEASE_READ || job == JOB_RELEASE_WRITE)
			delegs_release(r, job == JOB_RELEASE_WRITE);
		else
			delegs_leave(r, job == JOB_LEAVE_WRITE);
		jobs_start(r);
		delegs_lock(r);
	}
	r->jobs[job].running = false;
	delegs_unlock(r);
}

void
jobs_start(struct delegs *r)
{
	delegs_lock(r);
	for (enum job job = 0; job < JOB_NR; job++)
		if (!r->jobs[job].running && has_work(r, job))
			r->jobs[job].running = r->ops->start(r->host, job_run, &r->jobs[job]) == 0;
	delegs_unlock(r);
}

int
jobs_pause(uint64_t *ns)
{
	*ns = *ns == 0 ? PAUSE_MIN_NS : min(*ns + *ns / 4, PAUSE_MAX_NS);
	return dc_sleep(*ns) != 0 ? ECANCELED : 0;
}

int
delegs_start(dfs_t *dfs, const struct delegs_inodes *inodes, const struct dfs_host *ops, void *host,
	     bool delays)
{
	uint64_t kinds = delays && dfs->amode != O_RDONLY ? SESSION_KINDS : SESSION_MAY_CACHE;
	struct delegs *r;

	/* Release 9 changes a container of layout 3 without recalling anything. */
	if (dfs->layout < 4 || (dfs->epoch == 0 && dc_rights_intend(dfs->coh, kinds) != 0))
		return ENOTSUP;
	r = calloc(1, sizeof(*r));
	if (r == NULL)
		return ENOMEM;
	r->dfs = dfs;
	r->inodes = inodes;
	r->ops = ops;
	r->host = host;
	r->delays = kinds == SESSION_KINDS;
	r->last = &r->first;
	pthread_mutex_init(&r->lock, NULL);
	pthread_mutex_init(&r->log_lock, NULL);
	htable_init(&r->objects);
	delegs_shards_init(r);
	for (struct list **l = (struct list *[]){&r->by_use, &r->held, &r->leaving[0],
						 &r->leaving[1], &r->releasing[0], &r->releasing[1],
						 &r->claims, &r->links, &r->first_chunks, NULL};
	     *l != NULL; l++)
		list_init(*l);
	for (enum job job = 0; job < JOB_NR; job++)
		r->jobs[job].delegs = r;
	dfs->delegs = r;
	return 0;
}

static bool
is_busy(struct delegs *r)
{
	bool busy;

	delegs_lock(r);
	r->ending = true;
	busy = r->link_nr > 0;
	for (enum job job = 0; job < JOB_NR; job++)
		busy |= r->jobs[job].running;
	delegs_unlock(r);
	return busy;
}

void
delegs_end(dfs_t *dfs)
{
	struct delegs *r = dfs->delegs;
	uint64_t pause_ns = 0;

	helpers_free(dfs);
	if (r == NULL)
		return;
	while (is_busy(r)) {
		if (jobs_pause(&pause_ns) != 0) /* the jobs use the mount, so it has to wait */
			dc_job_cancel(dc_job_self(), false);
	}
	dfs->delegs = NULL;
	batch_arrays_close(r);
	changes_free(dfs, r->first);
	table_free(r);
	pthread_mutex_destroy(&r->lock);
	free(r);
}

bool
delegs_delays(const dfs_t *dfs)
{
	return dfs->delegs != NULL && dfs->delegs->delays;
}
