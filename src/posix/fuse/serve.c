/*
 * Serving requests.
 *
 * A thread runs the event loop of its client context, and /dev/fuse is one more source of that
 * loop. Each request becomes a job, so one thread has any number of them in flight, and a request
 * that waits for a lock or a dead server holds up no other. The first thread always reads requests.
 * Another joins it while requests queue up, and leaves when they no longer do. Threads take the
 * node's interfaces in turn, so one for each also joins while large transfers overlap.
 */
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/os/compat.h"
#include "base/sanitize.h"
#include "client/dfs/delegation/helper/helper.h"
#include "client/object/caller.h"
#include "client/lib/interfaces.h"
#include "posix/fuse/callers/caller.h"
#include "posix/fuse/callers/charge.h"
#include "posix/fuse/callers/idmap.h"
#include "posix/fuse/calls.h"
#include "posix/fuse/names/kernel_cache.h"
#include "posix/fuse/names/second_id.h"
#include "posix/fuse/request.h"
#include "posix/fuse/serve.h"
#include "posix/fuse/session.h"
#include "posix/fuse/snapshots/snapshots.h"
#include "posix/fuse/takeover/takeover.h"
#include "posix/fuse/tend.h"

/* The kernel orders an answer before the requests that it causes, which ThreadSanitizer cannot see.
 */
#ifdef WITH_TSAN
#include <sanitizer/tsan_interface.h>
#define ANSWER_LEAVES(d)   __tsan_release(&(d)->session)
#define REQUEST_ARRIVES(d) __tsan_acquire(&(d)->session)
#else
#define ANSWER_LEAVES(d)
#define REQUEST_ARRIVES(d)
#endif

enum {
	BUF_BYTES = DFUSE_WRITE_MAX + 4096,
	COPY_MAX = 64 << 10, /* a smaller request leaves the large buffer to the next one */
	SPARE_MAX = 16,      /* a stream with write-behind uses nine */
	JOBS_MAX = 8192,     /* of one thread; further requests wait in the kernel */
	BACKLOG_NR = 16,     /* requests in a row that were waiting already */
	OVERLAP_NR = 2,      /* large transfers of one thread that call for another interface */
	CALM_MS = 100,       /* without such a backlog, a further thread leaves */
	AWAIT_NS = 200000,   /* between two looks at what another thread is doing */
	WATCH_MS = 1000,
	CRASHES_MAX = 32, /* a request that has outlasted so many is taken for their cause */
	END_MS = 5000,    /* jobs get this long to finish at the end, before they are cancelled */
};

/* Requests are read into these. */
struct request_buffer {
	_Atomic uint64_t holder_nr;
	char bytes[BUF_BYTES];
};

struct job {
	struct list link; /* of its worker's jobs */
	struct worker *worker;
	struct dc_job *dc;
	void (*fn)(void *arg); /* NULL: it serves a request */
	void *arg;
	struct fuse_in_header *in;
	struct node *node;             /* that in names, or NULL */
	struct request_buffer *buffer; /* that in points into; NULL: the job has a copy */
	uint64_t unique, began_ns;
	uint64_t request_nr; /* dc_thread_request_nr() when it began to run */
	uid_t charged_uid;
	uint32_t absence_nr;      /* dc_absence_nr() at the last look */
	bool optional;            /* it may end when its caller has left */
	bool interruptible;       /* request_interruptible() */
	_Atomic bool interrupted; /* its caller has had a signal */
	bool given_up;
	bool lasting;
	bool transfers;               /* it counts in its worker's transfer_nr */
	_Atomic uint64_t arriving_id; /* its node while it counts in arriving_nr, or else 0 */
	bool answered;
	bool left_behind; /* its program was answered early, and it holds what its request names */
	struct admission admission;
	struct cache_entry *cache_entries;
	struct saved_request *saved; /* until the answer */
	uint64_t grace_ns;           /* until then it goes on although its program has left */
};

struct worker {
	struct dfuse *d;
	pthread_t thread;
	int event_fd;
	_Atomic uint64_t kick_nr;
	_Atomic bool reading;
	_Atomic bool receiving; /* it may have read a request that is no job yet */
	struct job main;
	pthread_mutex_t jobs_lock; /* for changing that list, and for other threads */
	struct list jobs, waiting;
	uint32_t job_nr, run_nr, transfer_nr;
	bool watching; /* the job that looks after waiting programs exists */
	uint64_t backlog_ns;
	struct request_buffer *spares[SPARE_MAX];
	uint32_t spare_nr;
	struct call_counts calls;
};

struct server {
	int fd;
	_Atomic bool ending;
	_Atomic int error;
	_Atomic uint32_t started_nr; /* threads that have read requests */
	_Atomic uint32_t
	    arriving_nr; /* requests that are being read, and writebacks and parts without a turn */
	uint32_t worker_nr, interface_nr;
	uint64_t began_ns;
	struct worker workers[];
};

static struct server *signalled; /* for the signal handler */

static void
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

/* --- jobs --- */

static struct job *
job_self(void)
{
	return dc_job_arg();
}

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

static bool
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

	for (struct worker *w = s->workers; w < s->workers + s->worker_nr; w++)
		while (rc == 0 && s->arriving_nr > 0 && has_arrival_before(w, job_self()))
			rc = job_wait(s, AWAIT_NS);
	return rc;
}

void
writeback_arrived(void)
{
	struct job *job = job_self();

	if (job->arriving_id == 0)
		return;
	job->arriving_id = 0;
	job->worker->d->server->arriving_nr--;
}

bool
requests_are_arriving(const struct dfuse *d)
{
	return poll(&(struct pollfd){.fd = d->server->fd, .events = POLLIN}, 1, 0) != 0 ||
	       d->server->arriving_nr > 0;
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
	return job_self()->worker->d->device != 0 && tgkill(getpid(), request_tid(), 0) == 0;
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

static void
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

/* Several coroutines of one job may wait at the same time. */
struct waiter {
	struct list link; /* in its worker's list */
	struct job *job;
	const void *key;
};

int
job_wait(const void *key, uint64_t ns)
{
	struct waiter waiter = {.job = job_self(), .key = key};
	int rc;

	list_push_back(&waiter.job->worker->waiting, &waiter.link);
	rc = dc_sleep(ns);
	list_del(&waiter.link);
	return rc != 0 ? ECANCELED : 0;
}

int
job_await(const void *key)
{
	const struct server *s = job_self()->worker->d->server;

	return job_wait(key, atomic_load(&s->started_nr) > 1 ? AWAIT_NS : SECOND_NS);
}

static void
worker_wake(struct worker *w, const void *key)
{
	struct list *pos;

	list_for_each (pos, &w->waiting) {
		const struct waiter *waiter = list_entry(pos, struct waiter, link);

		if (key == NULL || waiter->key == key)
			dc_job_wake(waiter->job->dc);
	}
}

void
job_wake(const void *key)
{
	worker_wake(job_self()->worker, key);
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

static void
reply_raw(const struct fuse_in_header *in, int err)
{
	device_send(in->unique, -err, NULL, 0);
	journal_end(in->unique);
}

/* The kernel has no reference to the node of such a request, which may not exist. */
static bool
is_by_handle(const struct fuse_in_header *in)
{
	return in->opcode == FUSE_LOOKUP && strcmp((const char *)(in + 1), ".") == 0;
}

/* The directories above containers can only be walked through. */
static int
frame_refusal(const struct node *n, const struct fuse_in_header *in)
{
	switch (in->opcode) {
	case FUSE_LOOKUP:
	case FUSE_GETATTR:
	case FUSE_FORGET:
	case FUSE_STATFS:
		return 0;
	default:
		if (n->obj != NULL)
			return 0;
		if (snapdir_is(n))
			return snapdir_refusal(in);
		if (in->opcode == FUSE_GETXATTR &&
		    usage_is_of_mount((const char *)(in + 1) + sizeof(struct fuse_getxattr_in)))
			return 0;
		if (in->nodeid == FUSE_ROOT_ID &&
		    (in->opcode == FUSE_OPENDIR || in->opcode == FUSE_IOCTL ||
		     in->opcode == FUSE_RELEASEDIR))
			return 0; /* for --replace */
		return in->opcode == FUSE_GETXATTR ? ENODATA : ENOTSUP;
	}
}

/* The kernel may forget the nodes of a request, and release its handle, once it has the answer. */
static void
request_pin(struct dfuse *d, const struct fuse_in_header *in, bool pin)
{
	bool renames = request_effect(in) == MOVES_NAME;
	uint64_t ids[] = {in->nodeid,
			  renames ? ((const struct fuse_rename_in *)(in + 1))->newdir : 0};
	struct handle *h = request_handle(in);

	if (h != NULL) {
		struct node *n = h->node;

		node_lock(n);
		h->pin_nr += pin ? 1 : -1;
		node_unlock(n);
	}
	for (int i = 0; i < 2 && ids[i] != 0; i++) {
		if (pin)
			node_ref(node_of(d, ids[i]));
		else
			node_forget(node_of(d, ids[i]), 1);
	}
}

/* 0, an error, or REPEAT_DONE. */
static int
request_admit(struct dfuse *d, struct job *job)
{
	const struct fuse_in_header *in = job->in;
	bool is_second;
	int rc;

	if (!call_is_known(in->opcode))
		return ENOSYS;
	if (in->nodeid == 0 || in->opcode == FUSE_FORGET)
		return 0;
	rc = second_id_admit(d, in, &is_second);
	if (is_second || is_by_handle(in))
		return rc;
	kernel_cache_yield(d);
	dfs_helpers_follow(d->home->dfs);
	job->node = node_of(d, in->nodeid);
	if (job->saved == NULL)
		return ENOMEM;
	if (job->saved->crash_nr >= CRASHES_MAX && in->opcode != FUSE_SETLKW)
		return EIO;
	if (d->conf.role == ROLE_SUCCESSOR)
		rc = resumed_admit(d, in);
	if (rc == 0)
		rc = frame_refusal(job->node, in);
	if (rc == 0)
		rc = bypass_killed_admit(job->node);
	if (rc == 0)
		rc = session_admit(d, in, &job->admission);
	return rc == 0 ? repeat_admit(d, in) : rc;
}

static void
request_charge(const struct fuse_in_header *in, uid_t uid)
{
	charge_to(uid);
	if (in->opcode == FUSE_OPEN || in->opcode == FUSE_GETATTR)
		charge_visit(uid, in->nodeid, in->opcode == FUSE_OPEN);
	if (in->opcode == FUSE_LOOKUP || in->opcode == FUSE_GETATTR)
		charge_name_call(false);
}

static void
request_run(struct job *job)
{
	struct dfuse *d = job->worker->d;
	struct fuse_buf buf = {.mem = job->in, .size = job->in->len};
	int refusal;

	/* libfuse 3.14 lacks this request. It has the form of a create, and O_TMPFILE in its flags.
	 */
	if (job->in->opcode == OPCODE_TMPFILE)
		job->in->opcode = FUSE_CREATE;
	job->request_nr = dc_thread_request_nr();
	refusal = request_admit(d, job);
	job->charged_uid = caller_to_charge(d, job->in);
	if (d->conf.multi_user)
		request_charge(job->in, job->charged_uid);
	charge_to_job(d->uid, job->charged_uid, job->in->pid);
	if (refusal == REPEAT_DONE)
		reply_raw(job->in, 0);
	else if (refusal != 0)
		reply_raw(job->in, job->given_up ? EINTR : repeat_error(job->in, refusal));
	else
		fuse_session_process_buf(d->session, &buf);
	writeback_arrived();
	dc_receipt_bind(NULL);
	job->answered = true;
	kernel_cache_sent(d, &job->cache_entries);
	if (job->left_behind && job->admission.under_lock)
		d->late_change_nr--;
	if (job->left_behind)
		request_pin(d, job->in, false);
	request_release(job->buffer);
}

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

/* Frees the job if it fails. */
static int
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

static int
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

/* A writeback can name the thread that has flushed, but the kernel never sends its pages again. */
static bool
has_caller(const struct fuse_in_header *in)
{
	return in->nodeid != 0 && in->opcode != FUSE_FORGET && in->opcode != FUSE_RELEASE &&
	       in->opcode != FUSE_RELEASEDIR && request_effect(in) != CHANGES_PAGES;
}

/* Read-ahead outlives its thread, and keeps pages locked. */
static bool
is_abandoned(const struct job *job)
{
	const struct fuse_read_in *read = (const void *)(job->in + 1);
	pid_t tid = caller_id(job->worker->d, (pid_t)job->in->pid);

	if (job->in->opcode == FUSE_READ && (read->read_flags & FUSE_READ_LOCKOWNER) == 0 &&
	    caller_is_gone(tid))
		return true;
	return caller_has_left(tid, job->interrupted, job->began_ns);
}

/* On a hard mount, a request that must be finished may take for ever. While servers are
 * absent, it goes on without its program. Returns whether that still waits. */
static bool
insisting_watch(struct job *job, uint64_t now_ns)
{
	struct dfuse *d = job->worker->d;
	uint32_t absence_nr = job->absence_nr;

	job->absence_nr = dc_absence_nr();
	if (!d->conf.hard || job->in == NULL || !has_caller(job->in) || job->answered ||
	    job->left_behind || job->in->opcode == FUSE_IOCTL || job->node == NULL)
		return false;
	if (now_ns - job->began_ns < WATCH_MS * MS_NS || job->absence_nr == absence_nr ||
	    !is_abandoned(job))
		return true;
	request_pin(d, job->in, true);
	job->left_behind = true;
	d->late_change_nr += job->admission.under_lock;
	device_send(job->in->unique, -EINTR, NULL, 0);
	return false;
}

/*
 * With servers away a request may wait for ever, and its program with it: not even SIGKILL ends one
 * before it has its answer. This job cancels the requests of programs that no longer wait.
 */
static void
callers_watch(void *arg)
{
	struct worker *w = arg;
	bool any = true;

	while (any && job_wait(&w->watching, WATCH_MS * MS_NS) == 0 && !serve_ending(w->d)) {
		uint64_t now_ns = dfuse_now_ns();
		struct list *pos;

		any = false;
		list_for_each (pos, &w->jobs) {
			struct job *job = list_entry(pos, struct job, link);

			any |= job->optional || insisting_watch(job, now_ns);
			if (!job->optional || job->given_up || now_ns < job->grace_ns ||
			    now_ns - job->began_ns < WATCH_MS * MS_NS / 2)
				continue;
			job->given_up = is_abandoned(job);
			if (job->given_up)
				dc_job_cancel(job->dc, true);
		}
	}
	w->watching = false;
}

/* --- reading requests --- */

/* The kernel sends some other requests in the background, long after their thread has made them. */
static bool
is_awaited(uint32_t opcode)
{
	return opcode != FUSE_READ && opcode != FUSE_WRITE && opcode != FUSE_RELEASE &&
	       opcode != FUSE_RELEASEDIR;
}

/* After EAGAIN the kernel sends the interrupt again, unless the request has its answer. */
static void
interrupt_serve(struct server *s, const struct fuse_in_header *in)
{
	uint64_t unique = ((const struct fuse_interrupt_in *)(in + 1))->unique;
	bool found = false;
	struct list *pos;

	for (struct worker *w = s->workers; !found && w < s->workers + s->worker_nr; w++) {
		pthread_mutex_lock(&w->jobs_lock);
		list_for_each (pos, &w->jobs) {
			struct job *job = list_entry(pos, struct job, link);

			if (job->unique == unique)
				job->interrupted = found = true;
		}
		pthread_mutex_unlock(&w->jobs_lock);
		if (found)
			worker_kick(w);
	}
	if (!found)
		device_send(in->unique, -EAGAIN, NULL, 0);
}

/* buffer is the worker's top spare one, which has the request, or NULL. */
static void
request_start(struct worker *w, struct fuse_in_header *in, struct request_buffer *buffer)
{
	bool large = buffer != NULL && in->len > COPY_MAX;
	/* NOLINTNEXTLINE: in is never NULL */
	struct job *job = malloc(sizeof(*job) + (large ? 0 : in->len));

	if (job != NULL) {
		*job = (struct job){.in = large ? in : memcpy(job + 1, in, in->len),
				    .buffer = large ? buffer : NULL,
				    .unique = in->unique,
				    .began_ns = dfuse_now_ns(),
				    .absence_nr = dc_absence_nr(),
				    .saved = journal_begin(in),
				    .optional = has_caller(in)};
		if (is_awaited(in->opcode)) {
			kernel_cache_applied(w->d, (pid_t)in->pid, job->began_ns);
			bypass_applied(w->d, (pid_t)in->pid);
		}
	}
	if (large)
		atomic_init(&buffer->holder_nr, 1);
	if (job == NULL || job_spawn(w, job) != 0) {
		reply_raw(in, ENOMEM);
		return;
	}
	if (request_effect(in) == CHANGES_PAGES || is_write_part(w->d, in)) {
		job->arriving_id = in->nodeid;
		w->d->server->arriving_nr++;
	}
	w->spare_nr -= large;
	job->transfers = large || (in->opcode == FUSE_READ &&
				   ((struct fuse_read_in *)(in + 1))->size > COPY_MAX);
	w->transfer_nr += job->transfers;
	if (!w->watching)
		w->watching = job_start_on(w, callers_watch, w, false) == 0;
}

void
request_replay(const struct fuse_in_header *in)
{
	request_start(job_self()->worker, (struct fuse_in_header *)in, NULL);
}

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
	s->arriving_nr--;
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

/* The descriptors that have lost their locks fail before their program hears of the first error.
 * libdfs reports an evicted handle as EINVAL, which tells a program nothing. */
static int
error_amend(struct dfuse *d, const struct job *job, int err)
{
	struct volume *vol;

	if (job->given_up)
		return EINTR;
	err = repeat_error(job->in, err);
	if (job->in->nodeid == 0 || is_by_handle(job->in) ||
	    (job->admission.session == 0 && err != EINVAL && err != EIO))
		return err;
	vol = node_of(d, job->in->nodeid)->vol;
	if (session_lost(vol, job->admission.session, false))
		return EIO;
	if (err == EIO && job->admission.changes && vol->refusal.is_on &&
	    job->admission.handle == NULL)
		return EROFS; /* it has waited for the lost changes */
	if (err != EINVAL && err != EIO)
		return err;
	/* The mount of a snapshot reads through a second handle, which learns of it first. */
	if (vol == d->home && vol->dfs != NULL && dc_cont_evicted(vol->dfs->coh))
		return ESHUTDOWN;
	return dc_cont_evicted(vol->coh) ? ESHUTDOWN : err;
}

/* All that libfuse sends passes here. What a job does after its reply is not given up. */
static ssize_t
reply_write(int fd, struct iovec *iov, int nr, void *userdata)
{
	struct fuse_out_header *out = iov[0].iov_base;
	struct job *job = job_self();
	bool answers = job != NULL && job->in != NULL && out->unique == job->in->unique;
	ssize_t len;
	int err;

	if (answers && job->in->opcode == FUSE_SETLKW && out->error == -ERESTART)
		return out->len; /* the successor goes on waiting */
	if (answers) {
		if (out->error != 0)
			out->error = -error_amend(userdata, job, -out->error);
		dc_session_bind(0);
		dc_receipt_bind(NULL);
		job->answered = true;
		if (job->in->opcode == FUSE_INIT && nr == 2 &&
		    iov[1].iov_len >= sizeof(struct fuse_init_out))
			init_amend(userdata, job->in, iov[1].iov_base);
		if ((job->in->opcode == FUSE_OPEN || job->in->opcode == FUSE_CREATE) && nr == 2)
			open_amend(userdata, &iov[1]);
		call_count(&job->worker->calls, job->in, out, dfuse_now_ns() - job->began_ns,
			   job->request_nr == dc_thread_request_nr());
		job_insist(job);
	}
	ANSWER_LEAVES((struct dfuse *)userdata);
	len = syscall(SYS_writev, fd, iov, nr);
	err = errno;
	if (out->unique != 0)
		journal_end(out->unique);
	if (answers)
		kernel_cache_sent(userdata, &job->cache_entries);
	errno = err;
	return len;
}

#if FUSE_MINOR_VERSION >= 13
static ssize_t
request_read(int fd, void *buf, size_t len, void *userdata)
{
	return read(fd, buf, len);
}

static int
replies_intercept(struct dfuse *d)
{
	static const struct fuse_custom_io io = {.read = request_read, .writev = reply_write};

	return -fuse_session_custom_io(d->session, &io, fuse_session_fd(d->session));
}
#else
/* An older libfuse has no hook. It calls writev(), and finds this program's before the C library's.
 */
static struct dfuse *intercepted;
static int intercepted_fd = -1;

__attribute__((visibility("default"))) ssize_t
writev(int fd, const struct iovec *iov, int nr)
{
	if (intercepted != NULL && fd == intercepted_fd)
		return reply_write(fd, (struct iovec *)iov, nr, intercepted);
	return syscall(SYS_writev, fd, iov, nr);
}

static int
replies_intercept(struct dfuse *d)
{
	intercepted = d;
	intercepted_fd = fuse_session_fd(d->session);
	return 0;
}
#endif

/* --- threads --- */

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
	bool first = w == s->workers, started = false;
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
			job_wait(w, 86400 * SECOND_NS);
			continue;
		}
		if (!started)
			atomic_fetch_add(&s->started_nr, 1);
		started = true;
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
	struct server *s = calloc(1, sizeof(*s) + nr * sizeof(s->workers[0]));
	int rc = s == NULL ? ENOMEM : replies_intercept(d);

	if (rc != 0) {
		free(s);
		return rc;
	}
	d->server = s;
	s->began_ns = dfuse_now_ns();
	s->interface_nr = MIN(network.interface_nr, nr);
	s->fd = fuse_session_fd(d->session);
	rc = fcntl(s->fd, F_SETFL, fcntl(s->fd, F_GETFL) | O_NONBLOCK) != 0 ? errno : 0;
	for (; rc == 0 && s->worker_nr < nr; s->worker_nr += rc == 0) {
		struct worker *w = &s->workers[s->worker_nr];

		w->d = d;
		w->main.worker = w;
		pthread_mutex_init(&w->jobs_lock, NULL);
		list_init(&w->jobs);
		list_init(&w->waiting);
		w->event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
		rc = w->event_fd < 0 ? errno : 0;
	}
	if (rc == 0)
		rc = server_run(s);
	while (s->worker_nr > 0)
		close(s->workers[--s->worker_nr].event_fd);
	return rc;
}
