/*
 * Loads that end before the kernel's size. The kernel fills their pages with zeros, so such a load
 * is answered only once that size has fallen, or if the answer itself is sure to lower it.
 */
#include <sys/param.h>
#include <unistd.h>

#include "posix/fuse/callers/caller.h"
#include "posix/fuse/names/kernel_cache.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pages/size/size.h"
#include "posix/fuse/pages/split_call.h"
#include "posix/fuse/serve/serve.h"

/* Under the node's lock. */
struct short_loads {
	_Atomic bool overtaken; /* the kernel has heard of the file since a load has last failed */
	/* On a passed mount the kernel may have this size, until a load has lowered it. A thread
	 * reads the version of the attributes before it sends its request, so any answer may be
	 * ignored. */
	uint64_t unproven_size;
	/* Of the read that has last failed. A read within it is its second attempt. */
	uint64_t refused_off, refused_end;
	uint32_t short_nr; /* reads of pages that have ended early */
};

struct mechanism short_load_mechanism = {.bytes = sizeof(struct short_loads)};

static struct short_loads *
short_loads_of(const struct opened *o)
{
	return mechanism_state(o, &short_load_mechanism);
}

void
short_loads_disturb(struct opened *o)
{
	short_loads_of(o)->overtaken = true;
}

uint32_t
short_load_nr_locked(const struct opened *o)
{
	return short_loads_of(o)->short_nr;
}

void
unproven_size_note_locked(struct node *n)
{
	struct short_loads *all = short_loads_of(n->opened);

	if (n->vol->d->device == 0 && n->size.most != SIZE_UNKNOWN)
		all->unproven_size = MAX(all->unproven_size, n->size.most);
}

void
unproven_size_forget_locked(struct opened *o)
{
	short_loads_of(o)->unproven_size = 0;
}

/* The lowest pages count, because the reader waits for those. Their second attempt may be on its
 * way, and a notification for higher pages then overtakes it. */
static void
refusal_note_locked(struct opened *o, const struct page_io *load, bool notifies)
{
	struct short_loads *all = short_loads_of(o);
	const bool counts =
	    all->overtaken || (uint64_t)load->off <= all->refused_off || all->refused_end == 0;

	if (counts) {
		all->refused_off = load->off;
		all->refused_end = load->off + load->size;
	}
	all->overtaken = notifies && !counts;
	setter_note_locked(o, false);
}

static bool
is_undisturbed_locked(const struct opened *o, const struct page_io *load)
{
	struct short_loads *all = short_loads_of(o);

	return !all->overtaken && !is_notifying(o) && !has_page_io_locked(o, PAGE_IO_CACHED) &&
	       (uint64_t)load->off >= all->refused_off && (uint64_t)load->off < all->refused_end;
}

/* Does dfuse lower the size neither before this handle's reads nor at its open? */
static bool
is_unchecked(const struct handle *h)
{
	return h->direct || h->node->vol->d->device == 0;
}

/* May a notification, or an answer with a larger size, have come since the kernel sent this load?
 */
static bool
may_be_overtaken_locked(const struct handle *h)
{
	const struct node *n = h->node;
	const uint64_t last_ns = MAX(n->size.shrunk_ns, last_overtaking_ns(n->opened));

	return is_notifying(n->opened) ||
	       (last_ns > h->ready_ns && request_began_ns() < last_ns + APPLY_MS * MS_NS);
}

/* The reader of a single page lowers the size itself, whenever it runs. A mapping has no right to a
 * page beyond the end, so that load can fail for as long as the file is likely to grow again. */
static bool
is_cut_off_locked(const struct handle *h, const struct page_io *load, uint64_t end)
{
	const uint64_t shrunk_ns = h->node->size.shrunk_ns;

	return is_unchecked(h) && load->size <= (size_t)getpagesize() &&
	       end == (uint64_t)load->off && shrunk_ns > h->ready_ns &&
	       dfuse_now_ns() < shrunk_ns + SECOND_NS;
}

/*
 * Without the caller's descriptor, the short read itself has to lower the size. Beside writes,
 * dfuse knows only for a second attempt what has happened since the kernel asked. A page fault must
 * not fail, and may have zeros beyond the end. But it looks like sendfile(), which must get
 * none, so it fails if both its attempts meet a truncation.
 */
static int
short_read_check_locked(struct handle *h, const struct page_io *load, uint64_t end, bool found,
			bool *unsure)
{
	struct opened *o = h->node->opened;
	struct short_loads *all = short_loads_of(o);
	const bool overtaken = is_unchecked(h) && may_be_overtaken_locked(h);
	const bool must_succeed =
	    (!h->in_read || h->holder.keeps) && load->size <= (size_t)getpagesize() && !overtaken;

	*unsure |= (overtaken || is_being_written_locked(o)) && !is_undisturbed_locked(o, load);
	*unsure |= h->node->is_truncating;
	if ((*unsure && !must_succeed) || is_cut_off_locked(h, load, end)) {
		refusal_note_locked(o, load, found);
		/* The answer before the next read() gets another chance to lower the size. */
		h->node->size.too_large |=
		    !h->direct && is_unchecked(h) && end < h->node->size.most;
		return EINTR;
	}
	if (!*unsure && !is_notifying(o)) {
		h->node->size.most = end;
		all->unproven_size = 0;
	}
	return 0;
}

/* The data of a page that the kernel is about to cut must not reach a reader before the size. */
void
size_check_full_read(struct node *n, struct page_io *load)
{
	node_lock(n);
	if (n->size.unchecked && n->size.most != SIZE_UNKNOWN &&
	    load->off + load->size > n->size.newest) {
		job_wake(page_ios(n->opened)); /* the load waits */
		size_lower_for_load_locked(n, load, n->size.newest, dfuse_now_ns());
	}
	node_unlock(n);
}

/* The kernel takes no size during a truncation on this node, whose request may be yet to come. One
 * that has no lock, or has lost it, may be waiting for this load. */
static bool
may_be_truncating_locked(const struct opened *o)
{
	enum { PATIENCE_S = 10 };

	return (truncation_holds_lock_locked(o) || o->cached_writer_nr == 0) &&
	       dfuse_now_ns() < request_began_ns() + PATIENCE_S * SECOND_NS;
}

/* The kernel ignores a short read until a writer has applied its answer, between the parts of a
 * cached write, and from before it sends a truncation. The lock is released meanwhile. */
static int
writers_await_locked(struct node *n)
{
	const uint64_t wrote_ns = recent_writes(n->opened)->wrote_ns;
	const pid_t writer = recent_writes(n->opened)->writer;
	int rc;

	node_unlock(n);
	rc = answer_await(n->vol->d, writer, wrote_ns);
	writebacks_await(n->vol->d);
	node_lock(n);
	return rc;
}

static uint64_t
largest_size_locked(const struct node *n)
{
	return MAX(n->size.most, short_loads_of(n->opened)->unproven_size);
}

void
size_note_refused(const struct handle *h, const struct page_io *load)
{
	struct node *n = h->node;

	node_lock(n);
	if (is_unchecked(h) && n->size.most != SIZE_UNKNOWN &&
	    n->size.newest < MIN(largest_size_locked(n), load->off + load->size))
		refusal_note_locked(n->opened, load, false);
	node_unlock(n);
}

int
size_check_read(struct handle *h, struct page_io *load, uint64_t end, uint64_t asked_ns)
{
	bool found = false, unsure = false, too_large;
	struct node *n = h->node;
	struct kernel_size *s = &n->size;
	struct opened *o = n->opened;
	struct short_loads *all = short_loads_of(o);
	uint64_t wrote_ns;
	bool is_blind;
	int rc;

	job_wake(page_ios(o)); /* the load may wait */
	node_lock(n);
	wrote_ns = recent_writes(o)->wrote_ns;
	is_blind = n->vol->d->device == 0 && end < largest_size_locked(n);
	rc = is_blind ? writers_await_locked(n) : 0;
	/* A setter may be waiting for a raise, and that for this page. */
	if (rc == 0 && !is_raising_locked(o))
		rc = setters_await_locked(n);
	if (rc == 0 && has_grown_locked(n, end, asked_ns))
		rc = EAGAIN;
	if (rc == 0) {
		found = end < s->newest;
		size_found_locked(n, end, asked_ns);
	}
	if (rc == 0 && (end < largest_size_locked(n) || s->unchecked)) {
		rc = size_lower_for_load_locked(n, load, end, asked_ns);
		too_large = s->most != SIZE_UNKNOWN ? end < largest_size_locked(n) : found;
		if (rc == EBUSY && may_be_truncating_locked(o))
			rc = EAGAIN;
		unsure = rc == EBUSY || (rc == ENOENT && found);
		if (rc == EBUSY || (rc == ENOENT && too_large))
			rc = short_read_check_locked(h, load, end, found, &unsure);
		else if (rc == ENOENT)
			rc = 0;
		if (rc == 0 && too_large) {
			shrunk_note_locked(o);
			if (end > s->newest) /* it overtakes the loads of lower pages */
				overtaking_note(o);
			load->setting = size_set_begin_locked(n);
		}
	}
	all->overtaken |= is_blind && (wrote_ns != recent_writes(o)->wrote_ns ||
				       recent_writes(o)->unanswered_nr > 0);
	all->short_nr += rc == 0;
	node_unlock(n);
	if (rc == 0 && unsure)
		pages_distrust(n);
	if (rc == EINTR && found) { /* so that no earlier answer disturbs the second attempt */
		fuse_lowlevel_notify_inval_inode(n->vol->d->session, node_id(n), -1, 0);
		size_note_notified(n);
	}
	return rc;
}
