/*
 * Notifications that remove names or pages from the kernel's caches.
 *
 * Such a notification waits for the lock of a directory or a page, and the holder of that lock may
 * be waiting for dfuse. A thread that serves no requests therefore sends them.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/uio.h>

#include "posix/fuse/callers/caller.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/serve/serve.h"

enum { STOP_POLL_NS = 250000 };
enum { THREADLESS_S = 10 };    /* for a thread that the system refuses to start */
enum { LOCKED_WAIT_MS = 100 }; /* for a notification that may be waiting for its own request */

struct notice_wait {
	void *worker;
	_Atomic bool has_thread;
	bool done;
	void *result;             /* gets the data of a struct call */
	bool (*stops)(void *arg); /* may be NULL; it counts once the notice has a sender */
	void *arg;
};

struct call {
	struct notice notice;
	void (*fn)(const struct dfuse *d, void *data);
	size_t bytes;
	max_align_t data[];
};

/* A load may wait for a range's notification or for a stat(), and leaves earlier ones blocked on
 * its own page. Those threads therefore have no fixed bound. There is one for each waiting request,
 * and one for each change of the size during a load, until that is answered. */
bool
notifier_lacks_thread(const struct notifier *t)
{
	enum { CALL_THREADS_MAX = 32 };
	const struct dfuse *d = t->d;

	if (t->unsent_nr <= t->thread_nr)
		return false;
	if (t == &d->range_notifier || t == &d->stat_threads)
		return true;
	if (t == &d->call_threads || t == &d->inode_lock_threads)
		return t->thread_nr < CALL_THREADS_MAX;
	return t->thread_nr == 0;
}

void
notice_send(struct notifier *t, struct notice *notice)
{
	pthread_mutex_lock(&t->lock);
	if (notice->wait != NULL)
		notice->wait->has_thread = true;
	if (notice->wait != NULL && notice->sender != NULL)
		*notice->sender = thread_self();
	pthread_mutex_unlock(&t->lock);
	notice->send(t->d, notice);
	pthread_mutex_lock(&t->lock);
	t->unsent_nr--;
	if (notice->wait != NULL) {
		if (notice->wait->result != NULL)
			memcpy(notice->wait->result, ((struct call *)notice)->data,
			       ((struct call *)notice)->bytes);
		notice->wait->done = true;
		job_kick(notice->wait->worker);
	}
	pthread_mutex_unlock(&t->lock);
	free(notice);
	t->d->notice_nr--;
}

struct invalidation {
	fuse_ino_t id;
	const char *name; /* in the directory id; NULL: the pages of id */
	int rc;
};

static void
invalidation_send(struct dfuse *d, void *arg)
{
	struct invalidation *v = arg;

	if (v->name != NULL)
		v->rc =
		    -fuse_lowlevel_notify_inval_entry(d->session, v->id, v->name, strlen(v->name));
	else
		v->rc = -fuse_lowlevel_notify_inval_inode(d->session, v->id, 0, 0);
}

int
name_invalidate(struct dfuse *d, fuse_ino_t dir, const char *name)
{
	struct invalidation v = {.id = dir, .name = name, .rc = ENOTCONN};

	notify_relay(d, invalidation_send, &v);
	return v.rc;
}

int
pages_invalidate(struct dfuse *d, fuse_ino_t id)
{
	struct invalidation v = {.id = id, .rc = ENOTCONN};

	notify_relay(d, invalidation_send, &v);
	return v.rc;
}

void
notify(struct dfuse *d, struct notice *notice)
{
	notifier_queue(&d->notifier, notice);
}

/*
 * Returns EAGAIN if wait.stops has ended the wait, EIO if the notice is still to be sent for
 * another reason, and ENOMEM if it never will be.
 *
 * If the system refuses a further thread, all others may be blocked on the page of the waiting
 * request. That request then has to fail, and one of them sends the notice afterwards.
 */
static int
enqueue_until(struct notifier *t, struct notice *notice, uint64_t until_ns, struct notice_wait wait)
{
	const _Atomic pid_t *sender = notice->sender;
	const uint64_t pause_ns = wait.stops != NULL ? STOP_POLL_NS : SECOND_NS;
	uint64_t now_ns = dfuse_now_ns(), grown_ns = now_ns;
	bool over = false, stops = false;

	wait.worker = job_worker();
	notice->wait = &wait;
	if (!notifier_queue(t, notice)) {
		free(notice);
		return ENOMEM;
	}
	while (!over) {
		if (job_wait(wait.worker,
			     until_ns > now_ns ? MIN(until_ns - now_ns, pause_ns) : 1) != 0)
			request_insist();
		now_ns = dfuse_now_ns();
		if (wait.has_thread || notifier_grow(t))
			grown_ns = now_ns;
		stops = wait.stops != NULL && *sender != 0 && wait.stops(wait.arg) &&
			!own_thread_may_run(t->d, *sender);
		pthread_mutex_lock(&t->lock);
		over = stops || wait.done || serve_ending(t->d) || now_ns >= until_ns ||
		       now_ns >= grown_ns + THREADLESS_S * SECOND_NS;
		if (over && !wait.done)
			notice->wait = NULL;
		pthread_mutex_unlock(&t->lock);
	}
	if (wait.done)
		return 0;
	return stops ? EAGAIN : EIO;
}

bool
notify_until(struct dfuse *d, struct notice *notice, uint64_t until_ns)
{
	return enqueue_until(&d->notifier, notice, until_ns, (struct notice_wait){0}) == 0;
}

static void
call_send(struct dfuse *d, struct notice *notice)
{
	struct call *call = (struct call *)notice;

	call->fn(d, call->data);
}

int
call_in_thread(struct notifier *t, void (*fn)(const struct dfuse *d, void *data), void *data,
	       size_t bytes, uint64_t until_ns)
{
	struct call *call = malloc(sizeof(*call) + bytes);

	if (call == NULL)
		return ENOMEM;
	*call = (struct call){.notice.send = call_send, .fn = fn, .bytes = bytes};
	memcpy(call->data, data, bytes);
	return enqueue_until(t, &call->notice, until_ns, (struct notice_wait){.result = data});
}

/* Not every libfuse can send the flag. */
void
name_expire(struct dfuse *d, fuse_ino_t dir, const char *name)
{
	enum { EXPIRE_ONLY = 1 };
	struct {
		struct fuse_out_header out;
		uint64_t dir;
		uint32_t len, flags;
	} m = {.out = {.len = sizeof(m) + strlen(name) + 1, .error = FUSE_NOTIFY_INVAL_ENTRY},
	       .dir = dir,
	       .len = strlen(name),
	       .flags = EXPIRE_ONLY};
	const struct iovec iov[] = {{&m, sizeof(m)}, {(char *)name, m.len + 1}};

	if (device_write(fuse_session_fd(d->session), iov, 2) < 0)
		return; /* the kernel does not have the name */
}

/* The kernel ignores an id that it has forgotten. */
struct drop {
	struct notice notice;
	fuse_ino_t id;
	char name[DFS_MAX_NAME + 1]; /* in the directory id; "": the pages of id */
};

static void
drop_send(struct dfuse *d, struct notice *notice)
{
	const struct drop *drop = (struct drop *)notice;

	if (drop->name[0] != '\0')
		name_invalidate(d, drop->id, drop->name);
	else
		pages_invalidate(d, drop->id);
	if (notice->req != NULL)
		fuse_reply_err(notice->req, 0);
}

/* NULL: there is no memory. */
static struct notice *
drop_new(fuse_ino_t id, const char *name, fuse_req_t req)
{
	struct drop *drop = malloc(sizeof(*drop));

	if (drop == NULL)
		return NULL;
	*drop = (struct drop){.notice = {.send = drop_send, .req = req}, .id = id};
	snprintf(drop->name, sizeof(drop->name), "%s", name);
	return &drop->notice;
}

static void
drop_queue(struct dfuse *d, fuse_ino_t id, const char *name, fuse_req_t req)
{
	struct notice *notice = drop_new(id, name, req);

	if (notice != NULL)
		notify(d, notice);
	else if (req != NULL)
		fuse_reply_err(req, ENOMEM);
}

void
notify_pages(struct node *n, fuse_req_t req)
{
	drop_queue(n->vol->d, node_id(n), "", req);
}

struct flush {
	struct notice notice;
	fuse_ino_t id;
	off_t off, len;
};

static void
flush_send(struct dfuse *d, struct notice *notice)
{
	const struct flush *flush = (struct flush *)notice;

	if (!d->range_notifier.ending)
		fuse_lowlevel_notify_inval_inode(d->session, flush->id, flush->off, flush->len);
}

/* FUSE raises a size only to store bytes up to it. It raises the size first, so the store of a byte
 * without an address does just that, and ends with EFAULT. */
static void
size_send(struct dfuse *d, struct notice *notice)
{
	const struct flush *flush = (struct flush *)notice;
	struct {
		struct fuse_out_header out;
		struct fuse_notify_store_out store;
	} m = {.out = {.len = sizeof(m) + 1, .error = FUSE_NOTIFY_STORE},
	       .store = {.nodeid = flush->id, .offset = flush->off, .size = 1}};
	const struct iovec iov[] = {{&m, sizeof(m)}, {NULL, 1}};

	if (d->range_notifier.ending || device_write(fuse_session_fd(d->session), iov, 2) < 0)
		return;
}

/*
 * Ranges have threads of their own: the other one may wait for the lock of a directory, whose
 * holder waits for the caller's file. Asynchronous writes that wait here could also take all the
 * places that the kernel has for the requests of the pages, so only half as many wait without
 * limit.
 */
static int
range_send(struct node *n, struct flush like, struct notice_wait wait)
{
	struct flush *flush = malloc(sizeof(*flush));
	bool async = request_may_be_async();
	struct dfuse *d = n->vol->d;
	uint64_t until_ns = UINT64_MAX;
	int rc;

	if (flush == NULL)
		return ENOMEM;
	*flush = like;
	flush->id = node_id(n);
	if (async && d->range_waiter_nr++ >= DFUSE_BACKGROUND_NR / 2)
		until_ns = dfuse_now_ns() + LOCKED_WAIT_MS * MS_NS;
	size_notification_begin(n);
	rc = enqueue_until(&d->range_notifier, &flush->notice, until_ns, wait);
	size_notification_end(n);
	d->range_waiter_nr -= async;
	return rc == ENOMEM ? EIO : rc;
}

int
notify_range(struct node *n, off_t off, off_t len)
{
	return range_send(n, (struct flush){.notice.send = flush_send, .off = off, .len = len},
			  (struct notice_wait){0});
}

int
notify_range_unless(struct node *n, off_t off, off_t len, bool (*stops)(void *arg), void *arg)
{
	_Atomic pid_t sender = 0;

	return range_send(n,
			  (struct flush){.notice = {.send = flush_send, .sender = &sender},
					 .off = off,
					 .len = len},
			  (struct notice_wait){.stops = stops, .arg = arg});
}

static bool
always(void *arg)
{
	return true;
}

int
notify_size(struct node *n, uint64_t size, bool in_load, _Atomic pid_t *ret_sender)
{
	const int rc =
	    range_send(n,
		       (struct flush){.notice = {.send = size_send, .sender = ret_sender},
				      .off = (off_t)size - 1},
		       (struct notice_wait){.stops = in_load ? always : NULL});

	return rc == EAGAIN ? 0 : rc;
}

void
notify_entry(struct node *dir, const char *name)
{
	drop_queue(dir->vol->d, node_id(dir), name, NULL);
}

void
notify_name(struct node *n)
{
	char name[DFS_MAX_NAME + 1];
	const fuse_ino_t dir = node_parent_id(n, name);

	if (dir != 0)
		drop_queue(n->vol->d, dir, name, NULL);
}

static _Atomic uint32_t moved_nr; /* former names that are yet to be dropped */

static void
moved_send(struct dfuse *d, struct notice *notice)
{
	drop_send(d, notice);
	moved_nr--;
}

static void
nothing_send(struct dfuse *d, struct notice *notice)
{
}

/* A rename may hold the lock of the former parent. Its second attempt looks up the parents again
 * without that lock, and waits here until the name has gone. */
void
former_names_await(struct dfuse *d)
{
	struct notice *last = moved_nr > 0 ? calloc(1, sizeof(*last)) : NULL;

	if (last != NULL) {
		last->send = nothing_send;
		notify_until(d, last, dfuse_now_ns() + LOCKED_WAIT_MS * MS_NS);
	}
}

void
notify_former_name(struct node *dir, const char *name)
{
	struct notice *notice = drop_new(node_id(dir), name, NULL);

	if (notice == NULL)
		return;
	notice->send = moved_send;
	moved_nr++;
	notify_until(dir->vol->d, notice, dfuse_now_ns() + LOCKED_WAIT_MS * MS_NS);
}
