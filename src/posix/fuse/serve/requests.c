/* A request from its arrival to its answer. */
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include "client/dfs/delegation/helper/helper.h"
#include "client/object/caller.h"
#include "posix/fuse/callers/caller.h"
#include "posix/fuse/callers/charge.h"
#include "posix/fuse/callers/idmap.h"
#include "posix/fuse/names/kernel_cache.h"
#include "posix/fuse/names/second_id.h"
#include "posix/fuse/request.h"
#include "posix/fuse/serve/worker.h"
#include "posix/fuse/snapshots/snapshots.h"
#include "posix/fuse/takeover/takeover.h"

enum {
	WATCH_MS = 1000,
	CRASHES_MAX = 32, /* a request that has outlasted so many is taken for their cause */
};

static void
reply_raw(const struct fuse_in_header *in, int err)
{
	journal_answer(in->unique, -err);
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

void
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

/* --- requests that nobody waits for --- */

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
	journal_answer(job->in->unique, -EINTR);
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

/* --- arrivals --- */

/* The kernel sends some other requests in the background, long after their thread has made them. */
static bool
is_awaited(uint32_t opcode)
{
	return opcode != FUSE_READ && opcode != FUSE_WRITE && opcode != FUSE_RELEASE &&
	       opcode != FUSE_RELEASEDIR;
}

/* After EAGAIN the kernel sends the interrupt again, unless the request has its answer. */
void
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

void
request_start(struct worker *w, struct fuse_in_header *in, struct request_buffer *buffer)
{
	bool large = buffer != NULL && in->len > COPY_MAX;
	struct saved_request *saved = journal_begin(in);
	/* NOLINTNEXTLINE: in is never NULL */
	struct job *job = malloc(sizeof(*job) + (large ? 0 : in->len));

	if (job != NULL) {
		*job = (struct job){.in = large ? in : memcpy(job + 1, in, in->len),
				    .buffer = large ? buffer : NULL,
				    .unique = in->unique,
				    .began_ns = dfuse_now_ns(),
				    .absence_nr = dc_absence_nr(),
				    .saved = saved,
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

/* --- answers --- */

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
	if (out->unique != 0)
		journal_answer(out->unique, out->error);
	ANSWER_LEAVES((struct dfuse *)userdata);
	len = device_write(fd, iov, nr);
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

int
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
	return device_write(fd, iov, nr);
}

int
replies_intercept(struct dfuse *d)
{
	intercepted = d;
	intercepted_fd = fuse_session_fd(d->session);
	return 0;
}
#endif
