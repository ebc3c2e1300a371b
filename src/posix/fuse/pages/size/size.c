/* The size that the kernel has of a file (struct kernel_size). ../README.md has the reasons. */
#include <sys/param.h>

#include "posix/fuse/callers/caller.h"
#include "posix/fuse/names/kernel_cache.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pages/size/size.h"
#include "posix/fuse/serve/serve.h"

/* A notification that raises the size, while it is under way. */
struct raise {
	struct list link;
	_Atomic pid_t sender; /* 0: no thread has begun to send it */
};

/* Under the node's lock. */
struct sizing {
	bool shrunk; /* its size has been too large, and no write has shown it right since */

	uint32_t raise_nr;
	struct list raises;
	uint64_t raised_to;   /* the size that the last raise has given the kernel */
	uint64_t raised_from; /* the kernel's size before it; see failed_write.c */

	/* Setters are the requests within size_set_begin(). */
	uint32_t setter_nr;
	uint32_t awaiting_nr; /* requests that wait for them */
	pid_t setter;         /* the thread of the last one, and when it was answered */
	uint64_t set_ns;
	bool set_by_write;
};

static void
size_init(void *state, struct node *n)
{
	struct sizing *z = state;

	list_init(&z->raises);
	z->raised_from = SIZE_UNKNOWN;
}

struct mechanism size_mechanism = {.bytes = sizeof(struct sizing), .init = size_init};

static struct sizing *
sizing_of(const struct opened *o)
{
	return mechanism_state(o, &size_mechanism);
}

static void
grown_locked(struct kernel_size *s, uint64_t size)
{
	if (size <= s->newest)
		return;
	s->newest = size;
	s->most = MAX(s->most, size);
	s->grown_ns = dfuse_now_ns();
}

static void
set_locked(struct kernel_size *s, uint64_t size)
{
	grown_locked(s, size);
	s->newest = s->least = size;
	s->most = s->coming = size;
	s->too_large = s->unchecked = false;
}

void
size_found_locked(struct node *n, uint64_t size, uint64_t asked_ns)
{
	struct kernel_size *s = &n->size;

	if (size >= MAX(s->newest, s->coming) || asked_ns <= s->grown_ns)
		return;
	s->newest = s->coming = MIN(s->newest, size);
	s->least = MIN(s->least, size);
	s->shrunk_ns = dfuse_now_ns();
	s->truncated_s = s->shrunk_ns / SECOND_NS;
	s->too_large = s->unchecked = true;
	if (n->opened != NULL) {
		sizing_of(n->opened)->shrunk = true;
		lowering_note_shrunk_locked(n->opened, size);
		former_size_note_locked(n);
		unproven_size_note_locked(n);
	}
}

void
size_expect_locked(struct node *n, uint64_t size, uint64_t asked_ns)
{
	struct kernel_size *s = &n->size;

	if (size <= MAX(s->newest, s->coming) || asked_ns <= s->shrunk_ns)
		return;
	s->coming = size;
	s->grown_ns = dfuse_now_ns();
}

bool
has_grown_locked(const struct node *n, uint64_t end, uint64_t asked_ns)
{
	return end < MAX(n->size.newest, n->size.coming) && asked_ns <= n->size.grown_ns;
}

bool
is_being_written_locked(const struct opened *o)
{
	return has_page_io_locked(o, PAGE_IO_DIRECT) || has_page_io_locked(o, PAGE_IO_CACHED) ||
	       request_began_ns() < recent_writes(o)->wrote_ns + APPLY_MS * MS_NS;
}

bool
has_shrunk_locked(const struct opened *o)
{
	return sizing_of(o)->shrunk;
}

void
shrunk_note_locked(struct opened *o)
{
	sizing_of(o)->shrunk = true;
}

bool
has_setter_locked(const struct opened *o)
{
	return sizing_of(o)->setter_nr > 0;
}

int
setters_await_locked(struct node *n)
{
	struct dfuse *d = n->vol->d;
	struct sizing *z = sizing_of(n->opened);
	int rc = 0;

	z->awaiting_nr++;
	while (rc == 0 && (z->setter_nr > 0 || z->set_ns != 0)) {
		uint64_t set_ns = z->setter_nr > 0 ? 0 : z->set_ns;
		pid_t tid = z->setter > 0 && z->setter == request_tid() ? 0 : z->setter;

		node_unlock(n);
		rc = set_ns != 0 ? answer_await(d, tid, set_ns) : job_await(&z->setter_nr);
		node_lock(n);
		if (rc == 0 && z->set_ns == set_ns)
			z->set_ns = 0;
	}
	if (--z->awaiting_nr == 0)
		job_wake(&z->awaiting_nr);
	return rc;
}

int
size_await_locked(struct node *n)
{
	int rc;

	lowerings_outlast_locked(n);
	rc = setters_await_locked(n);
	lowerings_outlast_locked(n);
	return rc;
}

bool
size_is_falling(struct node *n)
{
	bool falling;

	if (n->opened == NULL)
		return false;
	node_lock(n);
	falling = n->opened != NULL && sizing_of(n->opened)->shrunk &&
		  (sizing_of(n->opened)->setter_nr > 0 || sizing_of(n->opened)->set_ns != 0 ||
		   is_lowering_locked(n->opened));
	node_unlock(n);
	return falling;
}

void
size_fall_await(struct node *n)
{
	if (!size_is_falling(n) || node_open(n) != 0)
		return;
	node_lock(n);
	size_await_locked(n);
	node_unlock(n);
	node_close(n);
}

/* The lock is released meanwhile. */
static int
raise_send_locked(struct node *n, uint64_t size, bool in_load)
{
	struct kernel_size *s = &n->size;
	const uint64_t from = s->least;
	struct opened *o = n->opened;
	struct sizing *z = sizing_of(o);
	bool is_unknown = size > s->newest;
	struct raise raise = {0};
	int rc;

	if (is_unknown)
		eof_hole_note_locked(n, from, size);
	grown_locked(s, size);
	lowering_note_grown_locked(o, size);
	z->raise_nr++;
	list_push_back(&z->raises, &raise.link);
	node_unlock(n);
	rc = notify_size(n, size, in_load, &raise.sender);
	node_lock(n);
	z->raise_nr--;
	z->raised_to = size;
	list_del(&raise.link);
	if (is_unknown) /* a writer may have opened the file meanwhile */
		eof_hole_note_locked(n, from, size);
	s->most = MAX(s->most, size);
	job_wake(&z->raise_nr);
	growth_waiters_wake_locked(o);
	return rc;
}

/*
 * The raise leaves an empty page, for which the kernel would not repeat a failed read. A write
 * through the cache may also have cleared what lay between the old size and its offset.
 */
static int
raise_locked(struct node *n, uint64_t size)
{
	struct kernel_size *s = &n->size;
	const uint64_t shrunk_ns = s->shrunk_ns, from = s->least;
	struct opened *o = n->opened;
	struct sizing *z = sizing_of(o);
	int rc = raise_send_locked(n, size, false);

	if (rc == 0 && (o->cached_nr > 0 || n->paged)) {
		node_unlock(n);
		rc = pages_evict(n, (off_t)from, (off_t)(size - from));
		node_lock(n);
	}
	if (rc == 0 && s->shrunk_ns == shrunk_ns && size > s->least) {
		z->raised_from = s->least;
		s->least = size;
	}
	return rc;
}

int
size_raise(struct node *n, uint64_t size, uint64_t asked_ns)
{
	int rc;

	node_lock(n);
	rc = size_await_locked(n);
	if (rc == 0)
		rc = lowerings_await_locked(n);
	if (rc == 0 && size > n->size.newest && asked_ns <= n->size.shrunk_ns)
		rc = EAGAIN;
	if (rc == 0 && size > n->size.least)
		rc = raise_locked(n, size);
	node_unlock(n);
	return rc;
}

/* A successor that has yet to learn the size raises it in pages_resume(). */
bool
needs_raise_locked(const struct node *n, const struct page_io *load, uint64_t end)
{
	const struct kernel_size *s = &n->size;

	if (!load->recorded || (s->most == SIZE_UNKNOWN && s->newest == 0))
		return false;
	return end > MAX(s->least, (uint64_t)load->off) &&
	       (end > s->newest || has_running_raise_locked(n->vol->d, n->opened));
}

/* The load has locked the old last page, unless the size has fallen since the kernel sent it. */
static int
load_raise_prepare_locked(struct node *n, struct page_io *load, uint64_t end, uint64_t asked_ns)
{
	const uint64_t newest = n->size.newest;
	int rc = 0;

	page_io_set_waiting(n->opened, load, true);
	size_expect_locked(n, end, asked_ns);
	if (newest < (uint64_t)load->off) {
		node_unlock(n);
		rc = pages_drop_range(n, newest, load->off);
		node_lock(n);
	}
	do
		rc = rc ?: setters_await_locked(n) ?: lowerings_await_locked(n);
	while (rc == 0 && has_setter_locked(n->opened));
	page_io_set_waiting(n->opened, load, false);
	return rc == 0 && asked_ns <= n->size.shrunk_ns ? EAGAIN : rc;
}

/* It leaves size.least alone, so the next refresh drops the pages as after any other raise. */
int
size_raise_for_load(struct node *n, struct page_io *load, uint64_t end, uint64_t asked_ns)
{
	int rc = 0;

	node_lock(n);
	if (needs_raise_locked(n, load, end))
		rc = load_raise_prepare_locked(n, load, end, asked_ns);
	if (rc == 0 && !load->stale && needs_raise_locked(n, load, end))
		rc = raise_send_locked(n, end, true);
	node_unlock(n);
	return rc;
}

bool
is_raising_locked(const struct opened *o)
{
	return sizing_of(o)->raise_nr > 0;
}

void
raises_forget_locked(struct node *n)
{
	struct sizing *z = sizing_of(n->opened);

	z->raised_to = MIN(z->raised_to, n->size.least);
}

uint64_t
raised_to_locked(const struct opened *o)
{
	return sizing_of(o)->raised_to;
}

uint64_t
raised_from_take_locked(struct opened *o)
{
	struct sizing *z = sizing_of(o);
	const uint64_t size = z->raised_from;

	z->raised_from = SIZE_UNKNOWN;
	return size;
}

struct node *
size_set_begin_locked(struct node *n)
{
	n->opened->handle_nr++;
	sizing_of(n->opened)->setter_nr++;
	growth_waiters_wake_locked(n->opened);
	n->refs++;
	return n;
}

/* The thread of a raise has stored the size when it waits for a page. */
bool
has_running_raise_locked(const struct dfuse *d, const struct opened *o)
{
	const struct list *pos;

	list_for_each (pos, &sizing_of(o)->raises) {
		pid_t sender = list_entry(pos, const struct raise, link)->sender;

		if (sender == 0 || own_thread_may_run(d, sender))
			return true;
	}
	return false;
}

void
none_await_locked(pthread_mutex_t *lock, const uint32_t *nr)
{
	uint64_t until_ns = dfuse_now_ns() + SECOND_NS;

	while (*nr > 0 && dfuse_now_ns() < until_ns) {
		pthread_mutex_unlock(lock);
		if (job_await(nr) != 0)
			request_insist();
		pthread_mutex_lock(lock);
	}
}

/* Those who have waited for the last setter come first. A raise sets the size and then waits for a
 * page, which may wait for this truncation. Only its first step therefore has to end. */
struct node *
size_set_begin(struct node *n)
{
	struct opened *o;

	size_fall_await(n);
	node_lock(n);
	o = S_ISREG(n->mode) ? n->opened : NULL;
	if (o != NULL) {
		node_reopen_locked(n);
		none_await_locked(&n->lock, &sizing_of(o)->awaiting_nr);
		sizing_of(o)->setter_nr++;
		growth_waiters_wake_locked(o);
		none_await_locked(&n->lock, &sizing_of(o)->raise_nr);
		while (has_running_raise_locked(n->vol->d, o) && !serve_ending(n->vol->d))
			none_await_locked(&n->lock, &sizing_of(o)->raise_nr);
	}
	node_unlock(n);
	return o != NULL ? n : NULL;
}

void
setter_note_locked(struct opened *o, bool is_write)
{
	struct sizing *z = sizing_of(o);

	z->setter = request_tid();
	z->set_by_write = is_write;
	z->set_ns = dfuse_now_ns();
}

void
size_set_end(struct node *n)
{
	struct sizing *z;

	if (n == NULL)
		return;
	node_lock(n);
	z = sizing_of(n->opened);
	INVARIANT(z->setter_nr > 0);
	z->setter_nr--;
	short_loads_disturb(n->opened);
	setter_note_locked(n->opened, ((const struct fuse_in_header *)request_body())[-1].opcode ==
					  FUSE_WRITE);
	node_unlock(n);
	job_wake(&z->setter_nr);
	node_close(n);
}

/* The kernel keeps a smaller size until the thread has applied the answer, and ignores other
 * answers meanwhile. A reader therefore still needs a raise, which waits for that thread. */
void
size_set(struct node *n, uint64_t size)
{
	uint64_t least;

	node_lock(n);
	least = MIN(n->size.least, size);
	set_locked(&n->size, size);
	n->size.least = least;
	n->size.shrunk_ns = n->size.grown_ns = dfuse_now_ns(); /* it may have been shorter */
	if (n->opened != NULL) {
		former_size_forget_locked(n->opened);
		unproven_size_forget_locked(n->opened);
		exclusive_note_truncated_locked(n->opened);
	}
	node_unlock(n);
}

/* The answer has the newest size, and the kernel may take it. */
static void
answered_locked(struct node *n)
{
	struct kernel_size *s = &n->size;
	struct opened *o = n->opened;

	if (o == NULL || o->reader_nr == 0 || s->most == SIZE_UNKNOWN)
		s->most = s->newest;
	else if ((s->too_large || s->most > s->newest || (s->unchecked && sizing_of(o)->shrunk)) &&
		 o->cached_writer_nr > 0)
		zeroing_begin_locked(n, s->newest);
	s->too_large = false;
}

bool
size_answer(struct node *n, off_t *size, uint64_t asked_ns, bool shown)
{
	struct kernel_size *s = &n->size;
	bool raising, same, ignored, is_too_large;

	node_lock(n);
	if (n->told == 0 && s->most == 0) {
		set_locked(s, *size);
	} else if (n->opened == NULL && !n->paged) {
		size_found_locked(n, *size, asked_ns);
		if (asked_ns > s->shrunk_ns)
			grown_locked(s, *size);
	}
	if (n->opened != NULL)
		asker_note_locked(n->opened);
	raising = n->opened != NULL && sizing_of(n->opened)->raise_nr > 0;
	same = (uint64_t)*size == s->newest;
	is_too_large = (uint64_t)*size < s->newest;
	ignored = raising || (!same && (shown || s->most == SIZE_UNKNOWN)) ||
		  (size_lower_is_due_locked(n) && sizing_of(n->opened)->setter_nr == 0);
	if (!shown && (s->most != SIZE_UNKNOWN || (uint64_t)*size < s->newest))
		*size = (off_t)s->newest;
	if (!ignored)
		answered_locked(n);
	INVARIANT(s->least <= s->newest && s->least <= s->most);
	same &= s->most == s->newest;
	node_unlock(n);
	if (ignored)
		node_attrs_drop(n);
	else if (is_too_large) /* this answer overtakes others as a notification does */
		size_note_notified(n);
	node_lock(n);
	if (n->opened != NULL)
		asker_note_fresh_locked(n->opened);
	node_unlock(n);
	return same && !ignored;
}

/* The kernel raises its size only when the call ends. Until then a reader may miss this write, but
 * not the bytes of another node before it. */
void
size_written_locked(struct node *n, uint64_t off, uint64_t at, uint64_t len)
{
	struct kernel_size *s = &n->size;

	if (at < off)
		size_found_locked(n, at + len, request_began_ns());
	else if (at == off && off <= s->least && n->opened->cached_nr == 0)
		s->least = MAX(s->least, off + len);
	grown_locked(s, MIN(at, off) + len);
	s->most = MAX(s->most, off + len);
	s->too_large |= at < off;
	s->unchecked |= at < off;
	sizing_of(n->opened)->shrunk |= at < off;
}

/* The answer to a write keeps the kernel from taking a smaller size, and that to an append brings
 * the old size back. No page may then end in zeros. */
struct node *
size_write_after_fall_locked(struct node *n, bool is_direct, uint64_t end)
{
	struct opened *o = n->opened;
	struct sizing *z = sizing_of(o);
	bool drops;

	if (is_direct)
		size_await_locked(n);
	else
		setters_await_locked(n);
	drops = n->paged && is_direct;
	while (drops) {
		uint32_t short_nr = short_load_nr_locked(o);
		off_t least = (off_t)n->size.least;

		node_unlock(n);
		drops = pages_evict(n, least, 0) == 0;
		node_lock(n);
		drops &= short_nr != short_load_nr_locked(o);
	}
	n->size.most = MAX(n->size.most, end);
	lowering_note_grown_locked(o, end);
	z->shrunk = n->size.most > n->size.newest || is_lowering_locked(o);
	return size_set_begin_locked(n);
}

/* The write has the file's lock, which the last setter has released. */
void
size_write_begin_locked(struct opened *o)
{
	struct sizing *z = sizing_of(o);

	if (!z->shrunk || z->set_by_write)
		z->set_ns = 0;
}

void
size_extension_begin_locked(struct node *n, uint64_t size)
{
	sizing_of(n->opened)->set_ns = 0; /* as for a write */
	size_expect_locked(n, size, UINT64_MAX);
}

struct node *
size_leave_to_answer_locked(struct node *n, uint64_t size, bool is_alone)
{
	n->size.newest = size;
	if (is_alone) {
		n->size.most = size;
		former_size_note_answer_locked(n->opened);
	}
	return size_set_begin_locked(n);
}

/* What both the file and the kernel have must stay. */
bool
size_inherit_locked(struct node *n, uint64_t kernels_size, uint64_t size)
{
	struct kernel_size *s = &n->size;

	if (s->most != SIZE_UNKNOWN)
		return false;
	s->newest = MAX(s->newest, MIN(kernels_size, size));
	sizing_of(n->opened)->shrunk |= kernels_size > s->newest;
	s->unchecked |= kernels_size > s->newest;
	return true;
}

/* The answer to a write may bring the old size back. */
bool
size_has_followed(struct node *n, uint64_t kernels_size, uint64_t probed_ns)
{
	struct sizing *z = sizing_of(n->opened);
	struct kernel_size *s = &n->size;
	bool followed;

	node_lock(n);
	followed = kernels_size <= s->newest;
	if (followed && s->shrunk_ns < probed_ns)
		former_size_forget_locked(n->opened);
	if (followed && s->shrunk_ns < probed_ns && z->raise_nr == 0 &&
	    !is_being_written_locked(n->opened)) {
		s->most = s->newest;
		s->unchecked = false;
	}
	s->too_large = false;
	node_unlock(n);
	return followed;
}
