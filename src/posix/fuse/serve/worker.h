/* What the files of this folder share. A worker is a thread that runs jobs. */
#ifndef POSIX_FUSE_SERVE_WORKER_H
#define POSIX_FUSE_SERVE_WORKER_H

#include "base/sanitize.h"
#include "posix/fuse/calls.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/session.h"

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
	const void *awaited_key; /* of its last job_await(), and the wake-ups until its return */
	uint64_t wake_nr;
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
	_Atomic uint32_t
	    arriving_nr; /* requests that are being read, and writebacks and parts without a turn */
	_Atomic uint32_t arrival_waiter_nr; /* jobs in arrivals_await() */
	uint32_t worker_nr, interface_nr;
	uint64_t began_ns;
	struct worker workers[];
};

static inline struct job *
job_self(void)
{
	return dc_job_arg();
}

/* --- jobs.c --- */

/* Set dfuse.server, for free(). NULL: no memory. */
struct server *server_create(struct dfuse *d, uint32_t worker_nr);
/* Frees the job if it fails. */
int job_spawn(struct worker *w, struct job *job);
int job_start_on(struct worker *w, void (*fn)(void *arg), void *arg, bool lasting);
void job_insist(struct job *job);
bool is_write_part(const struct dfuse *d, const struct fuse_in_header *in);

/* --- waits.c --- */

/* job_wake() for any code on the thread of that worker. */
void waiters_wake(const struct worker *own, const void *key);
/* A request no longer counts in arriving_nr. Call it on the thread of that worker. */
void arrival_end(struct worker *w);
/* On the worker's thread: wake its jobs that wait for the key, or with NULL all. It also wakes
 * those that other threads have woken. */
void worker_wake(struct worker *w, const void *key);

/* --- requests.c --- */

/* Start the job of a request. buffer is the worker's top spare one, which has the request, or
 * NULL. */
void request_start(struct worker *w, struct fuse_in_header *in, struct request_buffer *buffer);
void request_run(struct job *job);
void interrupt_serve(struct server *s, const struct fuse_in_header *in);
/* Have all that libfuse sends pass through dfuse. */
int replies_intercept(struct dfuse *d);

/* --- threads.c --- */

/* From any thread: make the worker call worker_wake() with itself as the key. */
void worker_kick(struct worker *w);

#endif
