/* Jobs, and what code may ask of the one that it runs in. */
#include <stdlib.h>

#include "client/object/caller.h"
#include "posix/fuse/serve/worker.h"
#include "posix/fuse/takeover/takeover.h"

struct server *
server_create(struct dfuse *d, uint32_t worker_nr)
{
	struct server *s = d->server = calloc(1, sizeof(*s) + worker_nr * sizeof(s->workers[0]));

	if (s == NULL)
		return NULL;
	s->began_ns = dfuse_now_ns();
	s->fd = fuse_session_fd(d->session);
	s->worker_nr = worker_nr;
	for (struct worker *w = s->workers; w < s->workers + worker_nr; w++) {
		w->d = d;
		w->main.worker = w;
		pthread_mutex_init(&w->jobs_lock, NULL);
		list_init(&w->jobs);
		list_init(&w->waiting);
	}
	return s;
}

bool
serve_ending(const struct dfuse *d)
{
	return atomic_load(&d->server->ending);
}

void
serve_calls(const struct dfuse *d, struct dfuse_calls *sum)
{
	const struct server *s = d->server;
	const struct dc_waits waits = dc_waits();

	*sum = (struct dfuse_calls){s->began_ns, dfuse_now_ns() - s->began_ns, waits.recall_ns,
				    waits.limit_ns, waits.absence_ns};
	for (uint32_t i = 0; i < s->worker_nr; i++)
		calls_add(&s->workers[i].calls, sum);
}

/* --- starting --- */

static int
job_run(void *arg)
{
	struct job *job = arg;

	if (job->fn != NULL)
		job->fn(job->arg);
	else
		request_run(job);
	pthread_mutex_lock(&job->worker->jobs_lock);
	list_del(&job->link);
	pthread_mutex_unlock(&job->worker->jobs_lock);
	job->worker->transfer_nr -= job->transfers;
	if (--job->worker->job_nr == 0 && serve_ending(job->worker->d))
		worker_wake(job->worker, job->worker);
	free(job);
	return 0;
}

int
job_spawn(struct worker *w, struct job *job)
{
	job->worker = w;
	if (dc_job_spawn(job_run, job, &job->dc) != 0) {
		free(job);
		return ENOMEM;
	}
	pthread_mutex_lock(&w->jobs_lock);
	list_push_back(&w->jobs, &job->link);
	pthread_mutex_unlock(&w->jobs_lock);
	w->job_nr++;
	return 0;
}

int
job_start_on(struct worker *w, void (*fn)(void *arg), void *arg, bool lasting)
{
	struct job *job = malloc(sizeof(*job));

	if (job == NULL)
		return ENOMEM;
	*job = (struct job){.fn = fn, .arg = arg, .lasting = lasting};
	return job_spawn(w, job);
}

int
job_start(void (*fn)(void *arg), void *arg)
{
	return job_start_on(job_self()->worker, fn, arg, false);
}

int
job_start_lasting(void (*fn)(void *arg), void *arg)
{
	return job_start_on(job_self()->worker, fn, arg, true);
}

/* --- the running job --- */

uint32_t
job_thread_idx(void)
{
	const struct worker *w = job_self()->worker;

	return w - w->d->server->workers;
}

struct node *
request_node(void)
{
	return job_self()->node;
}

uint32_t
request_opcode(void)
{
	const struct job *job = job_self();

	return job != NULL && job->in != NULL ? job->in->opcode : 0;
}

const void *
request_body(void)
{
	return job_self()->in + 1;
}

uint64_t
request_began_ns(void)
{
	return job_self()->began_ns;
}

bool
request_may_be_async(void)
{
	const struct fuse_in_header *in = job_self()->in;

	return in != NULL && in->opcode == FUSE_WRITE &&
	       ((((const struct fuse_write_in *)(in + 1))->flags & O_DIRECT) != 0 ||
		job_self()->worker->d->async_direct);
}

bool
is_write_part(const struct dfuse *d, const struct fuse_in_header *in)
{
	const struct fuse_write_in *write = (const void *)(in + 1);

	/* Only a write that bypasses the kernel's cache names its lock owner. */
	return in->opcode == FUSE_WRITE && write->size > 0 &&
	       (write->write_flags & FUSE_WRITE_CACHE) == 0 &&
	       ((write->flags & O_DIRECT) != 0 ||
		(d->async_direct && (write->write_flags & FUSE_WRITE_LOCKOWNER) != 0));
}

bool
request_is_write_part(void)
{
	return is_write_part(job_self()->worker->d, job_self()->in);
}

static bool
has_arrival_before(struct worker *w, const struct job *later)
{
	bool has = w->receiving;
	const struct list *pos;

	pthread_mutex_lock(&w->jobs_lock);
	list_for_each (pos, &w->jobs) {
		const struct job *job = list_entry(pos, const struct job, link);

		has |= job->arriving_id == later->in->nodeid && job->unique < later->unique;
	}
	pthread_mutex_unlock(&w->jobs_lock);
	return has;
}

int
arrivals_await(struct dfuse *d)
{
	struct server *s = d->server;
	int rc = 0;

	s->arrival_waiter_nr++;
	for (struct worker *w = s->workers; w < s->workers + s->worker_nr; w++)
		while (rc == 0 && s->arriving_nr > 0 && has_arrival_before(w, job_self()))
			rc = job_await(&s->arrival_waiter_nr);
	s->arrival_waiter_nr--;
	return rc;
}

void
arrival_end(struct worker *w)
{
	struct server *s = w->d->server;

	s->arriving_nr--;
	if (s->arrival_waiter_nr > 0)
		waiters_wake(w, &s->arrival_waiter_nr);
}

void
writeback_arrived(void)
{
	struct job *job = job_self();

	if (job->arriving_id == 0)
		return;
	job->arriving_id = 0;
	arrival_end(job->worker);
}

bool
requests_are_arriving(const struct dfuse *d)
{
	return device_has_request(d->server->fd) || d->server->arriving_nr > 0;
}

/* Before Linux 6.16 a writeback is a copy, so dropping its page does not wait for it. Each turn of
 * the event loop reads one request. */
void
writebacks_await(struct dfuse *d)
{
	for (uint32_t i = 0; i < JOBS_MAX; i++)
		if (!requests_are_arriving(d) || job_wait(&i, 1) != 0)
			return;
}

struct intent *
request_intent(void)
{
	return &job_self()->saved->intent;
}

bool
request_is_repeated(void)
{
	return job_self()->saved != NULL && job_self()->saved->crash_nr > 0;
}

pid_t
request_tid(void)
{
	return job_self()->in != NULL && job_self()->in->pid != 0 ? (pid_t)job_self()->in->pid : -1;
}

uid_t
request_charged_uid(void)
{
	return job_self()->charged_uid;
}

bool
request_is_own(void)
{
	return job_self()->worker->d->device != 0 && thread_is_own(request_tid());
}

struct cache_entry **
request_cache_entries(void)
{
	return &job_self()->cache_entries;
}

struct admission *
request_admission(void)
{
	struct job *job = job_self();

	return job != NULL && job->in != NULL ? &job->admission : NULL;
}

void
job_insist(struct job *job)
{
	job->optional = false;
	dc_job_cancel(job->dc, false);
	job->given_up = false;
}

bool
request_is_interrupted(void)
{
	return job_self()->interrupted;
}

void
request_interruptible(bool on)
{
	struct job *job = job_self();

	job->interruptible = on;
	dc_job_cancel(job->dc, job->given_up || (on && job->interrupted));
}

void
request_insist(void)
{
	job_insist(job_self());
}

void
request_grace(uint64_t ns)
{
	struct job *job = job_self();

	job->grace_ns = job->began_ns + ns;
	job->given_up = false;
	dc_job_cancel(job->dc, false);
}

struct request_buffer *
request_hold(const char *data, size_t size, size_t room)
{
	const struct job *job = job_self();
	struct request_buffer *buffer = job->buffer;

	if (buffer == NULL || data + size != buffer->bytes + job->in->len ||
	    job->in->len - size + room > BUF_BYTES)
		return NULL;
	atomic_fetch_add(&buffer->holder_nr, 1);
	return buffer;
}

void
request_release(struct request_buffer *buffer)
{
	struct worker *w = job_self()->worker;

	if (buffer == NULL || atomic_fetch_sub(&buffer->holder_nr, 1) > 1)
		return;
	if (w->spare_nr < SPARE_MAX)
		w->spares[w->spare_nr++] = buffer;
	else
		free(buffer);
}
