/*
 * The threads that read and serve requests.
 *
 * A thread runs the event loop of its client context, and /dev/fuse is one more source of that
 * loop. Each request becomes a job, so one thread has any number of them in flight, and a request
 * that waits for a lock or a dead server holds up no other. The first thread always reads requests.
 * Another joins it while requests queue up, and leaves when they no longer do. Threads take the
 * node's interfaces in turn, so one for each also joins while large transfers overlap.
 */
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/os/compat.h"
#include "base/time_units.h"
#include "client/lib/interfaces.h"
#include "posix/fuse/serve/worker.h"
#include "posix/fuse/takeover/takeover.h"
#include "posix/fuse/tend.h"

enum {
	BACKLOG_NR = 16, /* requests in a row that were waiting already */
	OVERLAP_NR = 2,  /* large transfers of one thread that call for another interface */
	CALM_MS = 100,   /* without such a backlog, a further thread leaves */
	END_MS = 5000,   /* jobs get this long to finish at the end, before they are cancelled */
};

static struct server *signalled; /* for the signal handler */

void
worker_kick(struct worker *w)
{
	atomic_fetch_add(&w->kick_nr, 1);
	eventfd_write(w->event_fd, 1);
}

static void
server_end(struct server *s)
{
	atomic_store(&s->ending, true);
	for (uint32_t i = 0; i < s->worker_nr; i++)
		worker_kick(&s->workers[i]);
}

static void
on_signal(int sig)
{
	int saved_errno = errno;

	state_get()->ending = true;
	server_end(signalled);
	errno = saved_errno;
}

void
serve_end(struct dfuse *d)
{
	server_end(d->server);
}

void *
job_worker(void)
{
	return job_self()->worker;
}

void
job_kick(void *worker)
{
	worker_kick(worker);
}

/* Return the lowest descriptor from `from` on that has to stay, or UINT32_MAX. */
static uint32_t
descriptor_next(const struct server *s, const int *further, uint32_t nr, uint32_t from)
{
	uint32_t next = UINT32_MAX;

	for (uint32_t i = 0; i < s->worker_nr + nr; i++) {
		const uint32_t fd = i < nr ? further[i] : s->workers[i - nr].event_fd;

		if (fd >= from)
			next = MIN(next, fd);
	}
	return next;
}

bool
descriptors_unshare(const struct dfuse *d, const int *further, uint32_t nr)
{
#ifdef SYS_close_range
	enum { UNSHARE = 2 };

	for (uint32_t from = 0, kept = 0; kept != UINT32_MAX; from = kept + 1) {
		kept = descriptor_next(d->server, further, nr, from);
		if (kept > from && syscall(SYS_close_range, from, kept - 1, UNSHARE) != 0)
			return false;
	}
	return true;
#else
	return false;
#endif
}

/* --- reading requests --- */

/* One more of the first so many threads begins to read. */
static void
backlog_met(struct worker *w, uint32_t worker_nr)
{
	struct server *s = w->d->server;

	w->backlog_ns = dfuse_now_ns();
	for (uint32_t i = 1; i < worker_nr; i++) {
		if (!s->workers[i].reading && !atomic_exchange(&s->workers[i].reading, true)) {
			worker_kick(&s->workers[i]);
			return;
		}
	}
}

/* One request a turn, so that the replies of the servers get their turn too. */
static int
device_poll(void *arg)
{
	struct worker *w = arg;
	struct server *s = w->d->server;
	struct request_buffer *buffer;
	struct fuse_in_header *in;
	ssize_t len;

	if (atomic_load(&s->ending) || w->d->leaving >= LEAVING_PAUSED || w->job_nr >= JOBS_MAX ||
	    (w != s->workers && dfuse_now_ns() - w->backlog_ns > CALM_MS * MS_NS))
		return -1;
	if (w->spare_nr == 0 && (w->spares[0] = malloc(sizeof(**w->spares))) != NULL)
		w->spare_nr = 1;
	if (w->spare_nr == 0)
		return -1;
	buffer = w->spares[w->spare_nr - 1];
	s->arriving_nr++;
	w->receiving = true;
	len = journal_read(w - s->workers, buffer->bytes, BUF_BYTES);
	REQUEST_ARRIVES(w->d);
	in = len >= (ssize_t)sizeof(*in) ? (struct fuse_in_header *)buffer->bytes : NULL;
	if (in != NULL && in->opcode == FUSE_INTERRUPT)
		interrupt_serve(s, in);
	else if (in != NULL)
		request_start(w, in, buffer);
	w->receiving = false;
	arrival_end(w);
	if (in != NULL) {
		if (++w->run_nr % BACKLOG_NR == 0 || (len > COPY_MAX && w->run_nr > 1))
			backlog_met(w, s->worker_nr);
		else if (w->transfer_nr >= OVERLAP_NR && w < s->workers + s->interface_nr)
			backlog_met(w, s->interface_nr);
		return 1;
	}
	w->run_nr = 0;
	if (len < 0 && (errno == EAGAIN || errno == EINTR || errno == ENOENT))
		return 0;
	if (len >= 0 || errno != ENODEV)
		atomic_store(&s->error, len < 0 ? errno : EIO);
	else
		ending_watch(w->d);
	/* The next mount may get this one's device number before this process has ended. */
	bypass_unmounted(w->d);
	server_end(s);
	return -1;
}

/* --- threads --- */

static void
interrupted_cancel(struct worker *w)
{
	const struct list *pos;

	list_for_each (pos, &w->jobs) {
		const struct job *job = list_entry(pos, struct job, link);

		if (job->interruptible && (serve_ending(w->d) || job->interrupted))
			dc_job_cancel(job->dc, true);
	}
}

static int
kick_poll(void *arg)
{
	struct worker *w = arg;
	eventfd_t nr;

	/* The write may still be to come. */
	if (atomic_load(&w->kick_nr) == 0 || eventfd_read(w->event_fd, &nr) != 0)
		return 0;
	atomic_fetch_sub(&w->kick_nr, nr);
	interrupted_cancel(w);
	if (!serve_ending(w->d)) {
		worker_wake(w, w);
		return 1;
	}
	worker_wake(w, NULL);
	return -1;
}

static void
kicks_watch(void *arg)
{
	struct worker *w = arg;

	if (dc_job_watch(w->event_fd, kick_poll, w) != 0)
		server_end(w->d->server);
}

/* What programs have written and not closed yet gets a last chance. */
static void
worker_finish(struct worker *w)
{
	uint64_t until_ns = dfuse_now_ns() + END_MS * MS_NS;
	struct list *pos;

	while (w->job_nr > 0) {
		worker_wake(w, NULL);
		job_wait(w, CALM_MS * MS_NS);
		if (dfuse_now_ns() > until_ns)
			list_for_each (pos, &w->jobs) {
				const struct job *job = list_entry(pos, struct job, link);

				dc_job_cancel(job->dc, !job->lasting);
			}
	}
	dc_later_wait(END_MS);
}

/* libfuse learns what was agreed by serving the first request again. The kernel ignores the answer.
 */
static void
worker_resume(struct worker *w)
{
	struct short_request init = state_get()->init;
	int rc;

	init.in.len = MIN(init.in.len, sizeof(init));
	w->main.in = &init.in;
	fuse_session_process_buf(w->d->session,
				 &(struct fuse_buf){.mem = &init, .size = init.in.len});
	w->main.in = NULL;
	rc = mount_resume(w->d);
	if (rc != 0)
		successor_fail(w->d, strerror(rc));
}

static int
worker_main(void *arg)
{
	struct worker *w = ((struct job *)arg)->worker;
	struct server *s = w->d->server;
	const bool first = w == s->workers;
	int rc;

	w->main.dc = dc_job_self();
	rc = job_start(kicks_watch, w);
	if (first && w->d->resuming)
		worker_resume(w);
	if (first)
		tend_soon(w->d, true);
	while (rc == 0 && !atomic_load(&s->ending)) {
		if (!first && !atomic_load(&w->reading)) {
			while (w->spare_nr > 1)
				free(w->spares[--w->spare_nr]);
			job_wait(w, DAY_S * SECOND_NS);
			continue;
		}
		w->backlog_ns = dfuse_now_ns();
		rc = dc_job_watch(s->fd, device_poll, w) != 0 ? ENOMEM : 0;
		atomic_store(&w->reading, false);
		if (!first) /* the kernel may have woken only this thread for a request */
			worker_kick(s->workers);
		if (first && !atomic_load(&s->ending))
			job_wait(w, MS_NS); /* too many jobs, no memory, or a pause */
	}
	if (rc != 0) {
		atomic_store(&s->error, rc);
		server_end(s);
	}
	worker_finish(w);
	return 0;
}

static void *
worker_run(void *arg)
{
	struct worker *w = arg;

	if (dc_job_launch(NULL, worker_main, &w->main) != 0) {
		atomic_store(&w->d->server->error, ENOMEM);
		server_end(w->d->server);
	}
	while (w->spare_nr > 0)
		free(w->spares[--w->spare_nr]);
	return NULL;
}

static uint32_t
threads_default(struct dc_network network)
{
	const char *tested = getenv("DAOS_TEST_THREADS"); /* stands for a larger machine */
	cpu_set_t cpus;
	long half = tested != NULL                                   ? strtol(tested, NULL, 10)
		    : sched_getaffinity(0, sizeof(cpus), &cpus) == 0 ? CPU_COUNT(&cpus) / 2
								     : INT32_MAX;
	uint32_t nr = MAX(MIN((uint32_t)half, DFUSE_THREADS_DEFAULT), network.interface_nr);

	return MAX(MIN(nr, network.thread_max), 1);
}

static void
signals_set(void (*handler)(int))
{
	const struct sigaction action = {.sa_handler = handler};

	sigaction(SIGHUP, &action, NULL);
	sigaction(SIGINT, &action, NULL);
	sigaction(SIGTERM, &action, NULL);
	signal(SIGPIPE, SIG_IGN);
}

static int
server_run(struct server *s)
{
	uint32_t nr = 1;

	signalled = s;
	signals_set(on_signal);
	for (; nr < s->worker_nr; nr++)
		if (pthread_create(&s->workers[nr].thread, NULL, worker_run, &s->workers[nr]) != 0)
			break;
	worker_run(s->workers);
	while (--nr > 0)
		pthread_join(s->workers[nr].thread, NULL);
	signals_set(SIG_DFL);
	return atomic_load(&s->error);
}

int
serve(struct dfuse *d)
{
	const struct dc_network network = dc_use_all_interfaces();
	uint32_t nr = d->conf.thread_nr != 0 ? d->conf.thread_nr : threads_default(network);
	struct server *s = server_create(d, nr);
	int rc = s == NULL ? ENOMEM : replies_intercept(d);
	uint32_t ready_nr = 0;

	if (rc != 0)
		return rc;
	s->interface_nr = MIN(network.interface_nr, nr);
	rc = fcntl(s->fd, F_SETFL, fcntl(s->fd, F_GETFL) | O_NONBLOCK) != 0 ? errno : 0;
	for (; rc == 0 && ready_nr < nr; ready_nr += rc == 0) {
		s->workers[ready_nr].event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
		rc = s->workers[ready_nr].event_fd < 0 ? errno : 0;
	}
	if (rc == 0)
		rc = server_run(s);
	s->worker_nr = 0;
	while (ready_nr > 0)
		close(s->workers[--ready_nr].event_fd);
	return rc;
}
