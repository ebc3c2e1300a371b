/* The size that the kernel has of a file (struct kernel_size). README.md gives the reasons. */
#include <sys/param.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "posix/fuse/names/kernel_cache.h"
#include "posix/fuse/pages/pages.h"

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

static bool
may_keep_former_size_locked(const struct opened *o)
{
	return o->answered_ns == UINT64_MAX ||
	       request_began_ns() < o->answered_ns + APPLY_MS * MS_NS;
}

static void
former_size_note_locked(struct node *n)
{
	struct opened *o = n->opened;

	o->former_size = MAX(may_keep_former_size_locked(o) ? o->former_size : 0, n->size.most);
	o->answered_ns = UINT64_MAX;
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
		n->opened->shrunk = true;
		n->opened->lower_to = MIN(n->opened->lower_to, size);
		n->opened->dropped_end = 0;
		former_size_note_locked(n);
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
	       request_began_ns() < o->wrote_ns + APPLY_MS * MS_NS;
}

static uint64_t
other_asker_ns_locked(const struct opened *o)
{
	return o->asker > 0 && o->asker == request_tid() ? o->other_asker_ns : o->asker_ns;
}

bool
has_other_askers_locked(const struct opened *o)
{
	return request_began_ns() < other_asker_ns_locked(o) + APPLY_MS * MS_NS;
}

int
setters_await_locked(struct node *n)
{
	struct dfuse *d = n->vol->d;
	struct opened *o = n->opened;
	int rc = 0;

	o->awaiting_nr++;
	while (rc == 0 && (o->setter_nr > 0 || o->set_ns != 0)) {
		uint64_t set_ns = o->setter_nr > 0 ? 0 : o->set_ns;
		pid_t tid = o->setter > 0 && o->setter == request_tid() ? 0 : o->setter;

		node_unlock(n);
		rc = set_ns != 0 ? answer_await(d, tid, set_ns) : job_await(&o->setter_nr);
		node_lock(n);
		if (rc == 0 && o->set_ns == set_ns)
			o->set_ns = 0;
	}
	if (--o->awaiting_nr == 0)
		job_wake(&o->awaiting_nr);
	return rc;
}

int
size_await_locked(struct node *n)
{
	int rc;

	none_await_locked(&n->lock, &n->opened->lowering_nr);
	rc = setters_await_locked(n);
	none_await_locked(&n->lock, &n->opened->lowering_nr);
	return rc;
}

bool
size_is_falling(struct node *n)
{
	bool falling;

	if (n->opened == NULL)
		return false;
	node_lock(n);
	falling =
	    n->opened != NULL && n->opened->shrunk &&
	    (n->opened->setter_nr > 0 || n->opened->set_ns != 0 || n->opened->lowering_nr > 0);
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

/*
 * The raise leaves an empty page, for which the kernel would not repeat a failed read. A write
 * through the cache may also have cleared what lay between the old size and its offset.
 */
static int
raise_locked(struct node *n, uint64_t size)
{
	struct kernel_size *s = &n->size;
	uint64_t shrunk_ns = s->shrunk_ns, from = s->least;
	struct opened *o = n->opened;
	bool is_unknown = size > s->newest;
	struct raise raise = {0};
	int rc;

	if (is_unknown)
		eof_hole_note_locked(n, from, size);
	grown_locked(s, size);
	o->lower_to = MAX(o->lower_to, size);
	o->raise_nr++;
	list_push_back(&o->raises, &raise.link);
	node_unlock(n);
	rc = notify_size(n, size, &raise.sender);
	node_lock(n);
	o->raise_nr--;
	o->raised_to = size;
	list_del(&raise.link);
	if (is_unknown) /* a writer may have opened the file meanwhile */
		eof_hole_note_locked(n, from, size);
	s->most = MAX(s->most, size);
	job_wake(&o->raise_nr);
	if (rc == 0 && (o->cached_nr > 0 || n->paged)) {
		node_unlock(n);
		rc = pages_evict(n, (off_t)from, (off_t)(size - from));
		node_lock(n);
	}
	if (rc == 0 && s->shrunk_ns == shrunk_ns && size > s->least) {
		o->raised_from = s->least;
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

struct node *
size_set_begin_locked(struct node *n)
{
	n->opened->handle_nr++;
	n->opened->setter_nr++;
	n->refs++;
	return n;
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
		o->handle_nr++;
		n->refs++;
		none_await_locked(&n->lock, &o->awaiting_nr);
		o->setter_nr++;
		none_await_locked(&n->lock, &o->raise_nr);
		while (has_running_raise_locked(n->vol->d, o) && !serve_ending(n->vol->d))
			none_await_locked(&n->lock, &o->raise_nr);
	}
	node_unlock(n);
	return o != NULL ? n : NULL;
}

void
size_set_end(struct node *n)
{
	if (n == NULL)
		return;
	node_lock(n);
	INVARIANT(n->opened->setter_nr > 0);
	n->opened->setter_nr--;
	n->opened->overtaken = true;
	n->opened->setter = request_tid();
	n->opened->set_by_write =
	    ((const struct fuse_in_header *)request_body())[-1].opcode == FUSE_WRITE;
	n->opened->set_ns = dfuse_now_ns();
	node_unlock(n);
	job_wake(&n->opened->setter_nr);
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
	if (n->opened != NULL)
		n->opened->former_size = 0;
	n->size.shrunk_ns = n->size.grown_ns = dfuse_now_ns(); /* it may have been shorter */
	if (n->opened != NULL)
		n->opened->coherence.exclusive.announced = (struct deleg_range){};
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
	else if ((s->too_large || s->most > s->newest || (s->unchecked && o->shrunk)) &&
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
	if (n->opened != NULL) {
		n->opened->other_asker_ns = other_asker_ns_locked(n->opened);
		n->opened->asker = request_tid();
		n->opened->asker_ns = dfuse_now_ns();
	}
	raising = n->opened != NULL && n->opened->raise_nr > 0;
	same = (uint64_t)*size == s->newest;
	is_too_large = (uint64_t)*size < s->newest;
	ignored = raising || (!same && (shown || s->most == SIZE_UNKNOWN)) ||
		  (size_lower_is_due_locked(n) && n->opened->setter_nr == 0);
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
		n->opened->fresh_asker = request_tid();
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
	n->opened->shrunk |= at < off;
}

void
size_note_notified(struct node *n)
{
	const bool may_be_unread = S_ISREG(n->mode) && n->opened != NULL &&
				   (n->vol->d->device == 0 || n->size.truncated_s != 0) &&
				   requests_are_arriving(n->vol->d);
	const uint64_t now_ns = dfuse_now_ns();
	struct opened *o;

	node_lock(n);
	o = n->opened;
	if (o != NULL) {
		o->fresh_asker = 0;
		o->overtakes_ns =
		    MAX(o->overtakes_ns, now_ns + (may_be_unread ? APPLY_MS * MS_NS : 0));
		if (o->answered_ns != UINT64_MAX && now_ns < o->answered_ns + APPLY_MS * MS_NS)
			o->answered_ns = UINT64_MAX;
	}
	node_unlock(n);
}

bool
is_overtaken_locked(const struct opened *o)
{
	return o->drop_nr > 0 || (request_began_ns() <= o->overtakes_ns &&
				  (o->fresh_asker <= 0 || o->fresh_asker != request_tid()));
}

/* A read sends the same request through a cached handle, and its loads have their own check. No
 * write disturbs a seek, which has the lock of the inode. */
int
size_check_seek(struct handle *h, struct file_state *state)
{
	struct node *n = h->node;
	struct kernel_size *s = &n->size;
	struct opened *o = n->opened;
	unsigned long args[SYSCALL_ARG_NR];
	bool is_ignored;
	long call;

	node_lock(n);
	if (!others_may_write(n->vol) || o->former_size <= state->size ||
	    !may_keep_former_size_locked(o) || has_page_io_locked(o, PAGE_IO_CACHED)) {
		node_unlock(n);
		return 0;
	}
	is_ignored = is_overtaken_locked(o) || o->raise_nr > 0 || state->size != s->newest;
	s->too_large |= is_ignored && s->most > s->newest;
	if (!is_ignored && o->answered_ns == UINT64_MAX)
		o->answered_ns = dfuse_now_ns();
	if (!is_ignored && state->setting == NULL)
		state->setting = size_set_begin_locked(n);
	node_unlock(n);
	if (!is_ignored || h->direct)
		return is_ignored ? EINTR : 0;
	call = caller_syscall_settled(caller_id(n->vol->d, request_tid()), args);
	return call < 0 || call == SYS_lseek ? EINTR : 0;
}

/* The lowest pages count, because the reader waits for those. Their second attempt may be on its
 * way, and a notification for higher pages then overtakes it. */
static void
refusal_note_locked(struct opened *o, const struct page_io *load, bool notifies)
{
	const bool counts =
	    o->overtaken || (uint64_t)load->off <= o->refused_off || o->refused_end == 0;

	if (counts) {
		o->refused_off = load->off;
		o->refused_end = load->off + load->size;
	}
	o->overtaken = notifies && !counts;
	o->setter = request_tid();
	o->set_by_write = false;
	o->set_ns = dfuse_now_ns();
}

static bool
is_undisturbed_locked(const struct opened *o, const struct page_io *load)
{
	return !o->overtaken && o->drop_nr == 0 && !has_page_io_locked(o, PAGE_IO_CACHED) &&
	       (uint64_t)load->off >= o->refused_off && (uint64_t)load->off < o->refused_end;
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
	const uint64_t last_ns = MAX(n->size.shrunk_ns, n->opened->notified_ns);

	return n->opened->drop_nr > 0 ||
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
	const bool overtaken = is_unchecked(h) && may_be_overtaken_locked(h);
	const bool must_succeed =
	    (!h->in_read || h->holder.keeps) && load->size <= (size_t)getpagesize() && !overtaken;

	*unsure |= (overtaken || is_being_written_locked(o)) && !is_undisturbed_locked(o, load);
	*unsure |= h->node->is_truncating;
	if ((*unsure && !must_succeed) || is_cut_off_locked(h, load, end)) {
		refusal_note_locked(o, load, found);
		/* The answer before the next read() gets another chance to lower the size. */
		h->node->size.too_large |= !h->direct && is_unchecked(h);
		return EINTR;
	}
	if (!*unsure && o->drop_nr == 0)
		h->node->size.most = end;
	return 0;
}

/* The data of a page that the kernel is about to cut must not reach a reader before the size. */
void
size_check_full_read(struct node *n, struct page_io *load)
{
	node_lock(n);
	if (n->size.unchecked && n->size.most != SIZE_UNKNOWN &&
	    load->off + load->size > n->size.newest)
		size_lower_for_load_locked(n, load, n->size.newest, dfuse_now_ns());
	node_unlock(n);
}

/* The kernel takes no size during a truncation on this node, whose request may be yet to come. One
 * that has no lock, or has lost it, may be waiting for this load. */
static bool
may_be_truncating_locked(const struct opened *o)
{
	enum { PATIENCE_S = 10 };

	return (o->call.kind == CALL_TRUNCATES || o->cached_writer_nr == 0) &&
	       dfuse_now_ns() < request_began_ns() + PATIENCE_S * SECOND_NS;
}

/* The kernel ignores a short read until a writer has applied its answer, between the parts of a
 * cached write, and from before it sends a truncation. The lock is released meanwhile. */
static int
calls_await_locked(struct node *n)
{
	const uint64_t wrote_ns = n->opened->wrote_ns;
	const pid_t writer = n->opened->writer;
	int rc;

	node_unlock(n);
	rc = answer_await(n->vol->d, writer, wrote_ns);
	writebacks_await(n->vol->d);
	node_lock(n);
	return rc;
}

int
size_check_read(struct handle *h, struct page_io *load, uint64_t end, uint64_t asked_ns)
{
	bool found = false, unsure = false, too_large;
	struct node *n = h->node;
	struct kernel_size *s = &n->size;
	struct opened *o = n->opened;
	uint64_t wrote_ns;
	bool is_blind;
	int rc;

	node_lock(n);
	wrote_ns = o->wrote_ns;
	is_blind = n->vol->d->device == 0 && end < s->most;
	rc = is_blind ? calls_await_locked(n) : 0;
	/* A setter may be waiting for a raise, and that for this page. */
	if (rc == 0 && o->raise_nr == 0)
		rc = setters_await_locked(n);
	if (rc == 0 && has_grown_locked(n, end, asked_ns))
		rc = EAGAIN;
	if (rc == 0) {
		found = end < s->newest;
		size_found_locked(n, end, asked_ns);
	}
	if (rc == 0 && (end < s->most || s->unchecked)) {
		rc = size_lower_for_load_locked(n, load, end, asked_ns);
		too_large = s->most != SIZE_UNKNOWN ? end < s->most : found;
		if (rc == EBUSY && may_be_truncating_locked(o))
			rc = EAGAIN;
		unsure = rc == EBUSY || (rc == ENOENT && found);
		if (rc == EBUSY || (rc == ENOENT && too_large))
			rc = short_read_check_locked(h, load, end, found, &unsure);
		else if (rc == ENOENT)
			rc = 0;
		if (rc == 0 && too_large) {
			o->shrunk = true;
			if (end > s->newest) /* it overtakes the loads of lower pages */
				o->notified_ns = dfuse_now_ns();
			load->setting = size_set_begin_locked(n);
		}
	}
	o->overtaken |= is_blind && (wrote_ns != o->wrote_ns || o->unanswered_nr > 0);
	o->short_nr += rc == 0;
	node_unlock(n);
	if (rc == 0 && unsure)
		pages_distrust(n);
	if (rc == EINTR && found) { /* so that no earlier answer disturbs the second attempt */
		fuse_lowlevel_notify_inval_inode(n->vol->d->session, node_id(n), -1, 0);
		size_note_notified(n);
	}
	return rc;
}
