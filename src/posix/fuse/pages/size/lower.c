/*
 * Lowering the size that the kernel has of a file that another node has truncated.
 *
 * An answer with attributes does that, and the kernel does not say whether it has taken one. A
 * thread of dfuse therefore calls stat() on the caller's descriptor, or else on the file's alias,
 * until the kernel's cached size is right. The kernel stores the size first, and then waits for the
 * pages beyond it. A load of those pages can thus hold back its answer until no reader will look at
 * their zeros.
 */
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "posix/fuse/callers/caller.h"
#include "posix/fuse/names/kernel_cache.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/serve/serve.h"

enum {
	ATTEMPT_NR = 16, /* the kernel ignores answers while a cached write extends the file */
	PATIENT_NR = 2,  /* after this attempt of a load, direct writes wait for it */
	SEARCH_NR = 256, /* descriptors in one call of a thread */
	OPENER_NR = 64,
	POLL_NS = 100000,
	PATIENCE_S = 8,
	POLL_NR = 400, /* with growing pauses, they take as long */
};

struct probe {
	pid_t tid;       /* 0: it uses the alias */
	bool has_handle; /* without one, the thread probably has no descriptor of the file */
	bool allowed;    /* dfuse may see the thread's descriptors */
	int fd;          /* -1: not found */
	long position;   /* in their directory, where the search goes on; 0: it has ended */
	uint64_t ino, size;
	fuse_ino_t id;
	_Atomic pid_t *runner; /* gets the id of the thread that asks dfuse */
};

/* One stat() that asks dfuse. */
struct lowering {
	struct list link; /* in struct lowerings */
	_Atomic pid_t runner;
	struct node *node;
	struct probe probe;
	bool *done; /* of the request that waits for it, on the same thread; NULL: none does */
};

/* Under the node's lock. */
struct lowerings {
	uint32_t nr; /* jobs that are lowering the kernel's size */
	struct list threads;
	uint32_t starved_nr; /* loads that wait for that, and for which direct writes wait */
	uint64_t target;
	uint64_t dropped_end; /* a size whose last page was dropped since the file shrank, or 0 */
	bool unreached;       /* the last attempt has found no path to the file */
	pid_t reader;         /* the last thread that has asked for the size through a descriptor */
	_Atomic pid_t lowerer; /* the thread of dfuse that last got a size, and when */
	_Atomic uint64_t lowered_ns;
};

static void
lower_init(void *state, struct node *n)
{
	list_init(&((struct lowerings *)state)->threads);
}

struct mechanism lower_mechanism = {.bytes = sizeof(struct lowerings), .init = lower_init};

static struct lowerings *
lowerings_of(const struct opened *o)
{
	return mechanism_state(o, &lower_mechanism);
}

static bool
path_stat(const struct dfuse *d, struct probe *p, const char *path, bool asks)
{
	struct path_status st;

	if (!kernel_stat(path, asks, &st))
		return false;
	p->size = st.size;
	return st.ino == p->ino && st.device == d->device;
}

static bool
alias_stat(const struct dfuse *d, struct probe *p, bool asks)
{
	char path[PATH_MAX];

	return alias_path(d, p->id, path) && path_stat(d, p, path, asks);
}

static bool
descriptor_stat(const struct dfuse *d, struct probe *p, int fd, bool asks)
{
	char path[48];
	uint64_t ino;

	snprintf(path, sizeof(path), "/proc/%d/fd/%d", p->tid, fd);
	return caller_descriptor(p->tid, fd, &ino, &(off_t){0}) && ino == p->ino &&
	       path_stat(d, p, path, asks);
}

/* Try the descriptor that was found last, and then the first argument of the thread's call. */
static bool
likely_descriptor_stat(const struct dfuse *d, struct probe *p)
{
	unsigned long args[SYSCALL_ARG_NR];

	if (p->fd >= 0 && descriptor_stat(d, p, p->fd, false))
		return true;
	p->fd = caller_syscall(p->tid, args) >= 0 && args[0] <= INT_MAX ? (int)args[0] : -1;
	return p->fd >= 0 && descriptor_stat(d, p, p->fd, false);
}

struct descriptor_search {
	const struct dfuse *d;
	struct probe *probe;
	int left_nr;
};

static bool
descriptor_try(int fd, void *arg)
{
	struct descriptor_search *s = arg;

	if (descriptor_stat(s->d, s->probe, fd, false))
		s->probe->fd = fd;
	return s->probe->fd < 0 && --s->left_nr > 0;
}

static void
cached_size_get(const struct dfuse *d, void *data)
{
	struct probe *p = data;
	char path[32];

	p->allowed = true;
	if (p->position == 0 && likely_descriptor_stat(d, p))
		return;
	p->fd = -1;
	snprintf(path, sizeof(path), "/proc/%d/fd", p->tid);
	p->allowed = proc_list(path, &p->position, descriptor_try,
			       &(struct descriptor_search){d, p, SEARCH_NR});
	if (p->fd >= 0)
		p->position = 0;
}

static bool
inode_lock_await(const struct dfuse *d, pid_t tid, uint64_t ino, fuse_ino_t id)
{
	struct probe p = {.tid = tid, .fd = -1, .ino = ino, .id = id};
	char path[PATH_MAX];

	do
		cached_size_get(d, &p);
	while (p.position != 0);
	if (p.fd >= 0)
		snprintf(path, sizeof(path), "/proc/%d/fd/%d", tid, p.fd);
	else if (!alias_path(d, id, path) || !path_stat(d, &p, path, false))
		return false;
	kernel_pass_lock(path);
	return true;
}

static void
lock_pass(const struct dfuse *d, void *data)
{
	struct probe *p = data;

	p->allowed = inode_lock_await(d, p->tid, p->ino, p->id);
}

int
inode_lock_pass(struct node *n, pid_t tid, uint64_t until_ns)
{
	struct probe p = {.tid = tid, .ino = node_ino(n), .id = node_id(n)};
	struct dfuse *d = n->vol->d;

	if (d->device == 0 || d->leaving == LEAVING_NOW)
		return ENOENT;
	return call_in_thread(&d->inode_lock_threads, lock_pass, &p, sizeof(p), until_ns)
		   ?: p.allowed ? 0
				: ENOENT;
}

static struct probe
probe_of(const struct node *n, pid_t requester, bool has_handle)
{
	pid_t tid = caller_id(n->vol->d, requester);

	return (struct probe){.tid = tid,
			      .has_handle = has_handle,
			      .fd = n->vol->d->found_fds[tid % THREAD_SLOT_NR],
			      .ino = node_ino(n),
			      .id = node_id(n)};
}

static void
alias_size_get(const struct dfuse *d, void *data)
{
	struct probe *p = data;

	p->allowed = alias_stat(d, p, false);
}

/* The walk of the path asks dfuse, and may wait for the lock of the top directory. */
static bool
alias_probe_run(struct node *n, struct probe *p)
{
	p->tid = 0;
	p->allowed = false;
	if (n->vol->d->device != 0)
		call_in_thread(&n->vol->d->stat_threads, alias_size_get, p, sizeof(*p),
			       dfuse_now_ns() + SECOND_NS);
	return p->allowed;
}

/* A thread in execve() can hold up /proc while it waits for a page. */
static bool
probe_run(struct node *n, struct probe *p)
{
	if (p->tid == 0)
		return alias_probe_run(n, p);
	do
		if (call_in_thread(&n->vol->d->call_threads, cached_size_get, p, sizeof(*p),
				   dfuse_now_ns() + SECOND_NS) != 0)
			return false;
	while (p->position != 0 && p->has_handle);
	if (p->fd >= 0)
		n->vol->d->found_fds[p->tid % THREAD_SLOT_NR] = p->fd;
	return p->allowed ? p->fd >= 0 : alias_probe_run(n, p);
}

static void
lowering_begin_locked(struct node *n)
{
	struct lowerings *all = lowerings_of(n->opened);

	if (all->nr++ == 0)
		all->target = n->size.newest;
}

static void
lowering_end(struct node *n)
{
	struct lowerings *all = lowerings_of(n->opened);

	node_lock(n);
	all->nr--;
	node_unlock(n);
	job_wake(&all->nr);
}

static void
size_refresh(const struct dfuse *d, void *data)
{
	struct probe *p = data;

	*p->runner = thread_self();
	if (p->tid != 0)
		descriptor_stat(d, p, p->fd, true);
	else
		alias_stat(d, p, true);
}

static void
lowering_run(void *arg)
{
	struct lowering *l = arg;
	int rc;

	l->probe.runner = &l->runner;
	rc = call_in_thread(&l->node->vol->d->stat_threads, size_refresh, &l->probe,
			    sizeof(l->probe), UINT64_MAX);
	node_lock(l->node);
	list_del(&l->link);
	node_unlock(l->node);
	if (l->done != NULL) {
		*l->done = true;
		job_wake(&lowerings_of(l->node->opened)->lowered_ns);
	}
	lowering_end(l->node);
	node_close(l->node);
	if (rc != EIO) /* else dfuse is ending, and the thread may still start */
		free(l);
}

static bool
has_running_lowerer_locked(const struct node *n)
{
	const struct list *pos;

	list_for_each (pos, &lowerings_of(n->opened)->threads)
		if (own_thread_may_run(n->vol->d,
				       list_entry(pos, const struct lowering, link)->runner))
			return true;
	return false;
}

bool
is_lowering_locked(const struct opened *o)
{
	return lowerings_of(o)->nr > 0;
}

bool
was_lowered_since_locked(const struct opened *o, uint64_t ns)
{
	struct lowerings *all = lowerings_of(o);

	return all->nr > 0 || all->lowered_ns >= ns;
}

void
lowering_note_shrunk_locked(struct opened *o, uint64_t size)
{
	struct lowerings *all = lowerings_of(o);

	all->target = MIN(all->target, size);
	all->dropped_end = 0;
}

void
lowering_note_grown_locked(struct opened *o, uint64_t size)
{
	struct lowerings *all = lowerings_of(o);

	all->target = MAX(all->target, size);
}

void
lowerings_outlast_locked(struct node *n)
{
	none_await_locked(&n->lock, &lowerings_of(n->opened)->nr);
}

void
starved_loads_await_locked(struct node *n)
{
	none_await_locked(&n->lock, &lowerings_of(n->opened)->starved_nr);
}

int
lowerings_await_locked(struct node *n)
{
	int rc = 0;

	while (rc == 0 && has_running_lowerer_locked(n)) {
		node_unlock(n);
		rc = job_wait(&lowerings_of(n->opened)->nr, 10 * MS_NS);
		node_lock(n);
	}
	return rc;
}

/* One step of a wait for another job. EBUSY: it has taken too long. */
static int
event_await(const void *key, uint64_t began_ns)
{
	return dfuse_now_ns() < began_ns + PATIENCE_S * SECOND_NS ? job_await(key) : EBUSY;
}

/* The same for a thread that may block in the kernel, of which nothing tells. */
static int
blocking_await(const void *key, uint64_t step)
{
	return step < POLL_NR ? job_wait(key, step * POLL_NS) : EBUSY;
}

/* Have the kernel ask for the size. Wait until the thread has applied the answer, or waits for a
 * page. */
static bool
lower_once(struct node *n, const struct probe *p)
{
	struct lowering *l = malloc(sizeof(*l));
	const uint64_t began_ns = dfuse_now_ns();
	struct opened *o = n->opened;
	bool done = false;
	int rc = 0;

	if (l == NULL || job_start(lowering_run, l) != 0) {
		free(l);
		return false;
	}
	*l = (struct lowering){.node = n, .probe = *p, .done = &done};
	node_open(n);
	node_lock(n);
	lowering_begin_locked(n);
	list_push_back(&lowerings_of(o)->threads, &l->link);
	node_unlock(n);
	while (rc == 0 && !done && lowerings_of(o)->lowered_ns < began_ns)
		rc = event_await(&lowerings_of(o)->lowered_ns, began_ns);
	for (uint64_t i = 1;
	     rc == 0 && !done && own_thread_may_run(n->vol->d, lowerings_of(o)->lowerer); i++)
		rc = blocking_await(&lowerings_of(o)->lowered_ns, i);
	if (!done)
		l->done = NULL;
	return rc == 0;
}

static uint64_t
target_locked(const struct node *n)
{
	return MIN(n->size.newest, lowerings_of(n->opened)->target);
}

/*
 * With a smaller size the kernel clears the rest of the last page, which a reader may be copying or
 * may have in a pipe. It leaves a page alone that has been dropped. A later load of that page waits
 * for the size, and nobody can read the page meanwhile.
 */
static bool
end_may_be_in_use_locked(const struct node *n, uint64_t size)
{
	const struct opened *o = n->opened;
	const struct lowerings *all = lowerings_of(o);
	const struct list *pos;

	list_for_each (pos, page_ios(o)) {
		const struct page_io *load = list_entry(pos, const struct page_io, link);

		if (load->lowers && size - load->off < load->size)
			return false;
	}
	return n->paged && size % getpagesize() != 0 && size != all->dropped_end;
}

/* Drop len bytes from the new end on, or all with 0. The lock is released meanwhile. */
static int
end_drop_locked(struct node *n, off_t len)
{
	const uint64_t size = target_locked(n), shrunk_ns = n->size.shrunk_ns;
	int rc;

	node_unlock(n);
	rc = notify_range(n, (off_t)size, len);
	node_lock(n);
	if (rc == 0 && shrunk_ns == n->size.shrunk_ns)
		lowerings_of(n->opened)->dropped_end = size;
	return rc;
}

/* The kernel would ignore an answer after a drop, so the thread's job has to try again. */
bool
size_lower_answer(fuse_req_t req, struct node *n)
{
	struct kernel_size *s = &n->size;
	struct stat st;
	bool lowers;

	node_lock(n);
	lowers = n->opened != NULL && lowerings_of(n->opened)->nr > 0;
	node_unlock(n);
	if (!lowers || !request_is_own() || node_open(n) != 0)
		return false;
	node_stat_known(n, &st);
	node_lock(n);
	st.st_size = (off_t)target_locked(n);
	s->least = MIN(s->least, (uint64_t)st.st_size);
	lowers = !end_may_be_in_use_locked(n, st.st_size);
	if (!lowers)
		end_drop_locked(n, 1);
	else if (n->opened->cached_writer_nr > 0)
		zeroing_begin_locked(n, st.st_size);
	node_unlock(n);
	if (lowers)
		fuse_reply_attr(req, &st, 0);
	else
		fuse_reply_err(req, EAGAIN);
	lowerings_of(n->opened)->lowerer = request_tid();
	lowerings_of(n->opened)->lowered_ns = dfuse_now_ns();
	job_wake(&lowerings_of(n->opened)->lowered_ns);
	node_close(n);
	return true;
}

static void
size_inherit(struct node *n, const struct probe *p, uint64_t size)
{
	node_lock(n);
	if (size_inherit_locked(n, p->size, size))
		lowerings_of(n->opened)->target = n->size.newest;
	node_unlock(n);
}

static bool
lower_for_caller(struct node *n, struct probe *p, uint64_t size, bool is_news)
{
	uint64_t probed_ns = dfuse_now_ns();
	bool visible = probe_run(n, p) || (p->tid != 0 && alias_probe_run(n, p));
	int i = 0;

	if (visible)
		size_inherit(n, p, size);
	node_lock(n);
	if (is_news && visible && p->size > n->size.newest && n->paged && n->opened->reader_nr > 0)
		end_drop_locked(n, 0);
	node_unlock(n);
	while (visible && !size_has_followed(n, p->size, probed_ns) && i++ < ATTEMPT_NR) {
		visible = lower_once(n, p);
		probed_ns = dfuse_now_ns();
		visible = visible && probe_run(n, p);
	}
	node_lock(n);
	lowerings_of(n->opened)->unreached = !visible;
	node_unlock(n);
	return visible && i <= ATTEMPT_NR;
}

bool
size_lower_is_due_locked(const struct node *n)
{
	return n->size.too_large && n->vol->d->device != 0 && n->opened != NULL &&
	       n->opened->reader_nr > 0 && !lowerings_of(n->opened)->unreached;
}

bool
size_lower(struct node *n, const struct file_state *state, bool has_handle)
{
	struct probe p = probe_of(n, request_tid(), has_handle);
	struct kernel_size *s = &n->size;
	bool lowers = false, is_news = false, is_lowered;

	node_lock(n);
	if (n->opened != NULL && n->vol->d->device != 0 &&
	    (state->asked_ns != 0 || s->most != SIZE_UNKNOWN)) {
		size_found_locked(n, state->size, state->asked_ns);
		is_news = s->too_large;
		if (has_handle)
			lowerings_of(n->opened)->reader = p.tid;
		lowers = has_handle ? s->unchecked || s->most == SIZE_UNKNOWN
				    : is_news && n->opened->cached_nr + n->opened->reader_nr > 0;
	}
	if (lowers) {
		node_reopen_locked(n);
	}
	if (lowers && is_news)
		lowering_begin_locked(n);
	node_unlock(n);
	if (!lowers)
		return n->vol->d->device != 0;
	is_lowered = lower_for_caller(n, &p, state->size, is_news);
	if (is_news)
		lowering_end(n);
	node_close(n);
	return is_lowered;
}

static bool
has_rising_write_locked(const struct opened *o)
{
	return recent_writes(o)->unanswered_nr > 0 || has_page_io_locked(o, PAGE_IO_CACHED);
}

/* Wait, with the lock released, until the kernel has applied what may raise its size. */
static int
rises_await_locked(struct node *n)
{
	struct dfuse *d = n->vol->d;
	struct opened *o = n->opened;
	int rc = !is_raising_locked(o) ? setters_await_locked(n) : 0;
	const uint64_t began_ns = dfuse_now_ns();
	uint64_t wrote_ns;
	pid_t writer;

	for (uint64_t step = 1; rc == 0;) {
		const bool has_write = has_rising_write_locked(o);

		if (!has_write && !has_running_raise_locked(d, o))
			break;
		node_unlock(n);
		rc = has_write ? event_await(page_ios(o), began_ns) : blocking_await(&rc, step++);
		node_lock(n);
	}
	writer = recent_writes(o)->writer;
	wrote_ns = recent_writes(o)->wrote_ns;
	node_unlock(n);
	if (rc == 0)
		rc = answer_await(d, writer, wrote_ns);
	node_lock(n);
	return rc;
}

/* The caller may only have a mapping. Then the descriptor of any reader of these pages serves. */
static bool
probe_run_any(struct node *n, struct probe *p)
{
	pid_t tids[OPENER_NR];
	size_t nr = 0;

	if (p->tid != 0 && probe_run(n, p))
		return true;
	node_lock(n);
	tids[nr++] = lowerings_of(n->opened)->reader;
	for (struct list *pos = n->opened->handles.prev;
	     pos != &n->opened->handles && nr < OPENER_NR; pos = pos->prev) {
		const struct handle *h = list_entry(pos, struct handle, link);

		if (!h->direct && h->opener != tids[nr - 1])
			tids[nr++] = h->opener;
	}
	node_unlock(n);
	for (size_t i = 0; i < nr; i++) {
		*p = probe_of(n, tids[i], true);
		if (p->tid != 0 && probe_run(n, p))
			return true;
	}
	return alias_probe_run(n, p);
}

/* The file may have been shorter than the load has found it, and the kernel is to get that size. */
static int
lower_for_load_locked(struct node *n, struct page_io *load, uint64_t end, uint64_t asked_ns)
{
	struct probe p = probe_of(n, request_tid(), true);
	struct opened *o = n->opened;
	struct lowerings *all = lowerings_of(o);

	for (int i = 0; n->vol->d->device != 0 && i < ATTEMPT_NR; i++) {
		uint64_t wrote_ns = recent_writes(o)->wrote_ns;
		int rc = rises_await_locked(n);
		bool visible, lowered;

		if (rc != 0)
			return rc;
		if (has_grown_locked(n, end, asked_ns))
			return EAGAIN;
		node_unlock(n);
		visible = probe_run_any(n, &p);
		if (visible)
			size_inherit(n, &p, end);
		lowered = p.size <= MIN(end, n->size.newest);
		rc = !visible ? ENOENT : lowered || lower_once(n, &p) ? 0 : EBUSY;
		node_lock(n);
		if (rc != 0)
			return rc;
		if (lowered && p.size <= n->size.newest && wrote_ns == recent_writes(o)->wrote_ns)
			return has_grown_locked(n, end, asked_ns) ? EAGAIN : 0;
		if (i == PATIENT_NR) { /* a steady writer would spoil every attempt */
			load->starved = true;
			all->starved_nr++;
		}
	}
	return n->vol->d->device != 0 ? EBUSY : ENOENT;
}

int
size_lower_for_load_locked(struct node *n, struct page_io *load, uint64_t end, uint64_t asked_ns)
{
	struct lowerings *all = lowerings_of(n->opened);
	int rc;

	load->lowers = true;
	rc = lower_for_load_locked(n, load, end, asked_ns);
	if (load->starved && --all->starved_nr == 0)
		job_wake(&all->starved_nr);
	load->lowers = load->starved = false;
	return rc;
}
