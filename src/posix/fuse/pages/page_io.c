/* See page_io.h. */
#include "posix/fuse/pages/page_io.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "posix/fuse/ops/ops.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/serve/serve.h"

/* Under the node's lock. */
struct traffic {
	struct list ios;
	struct recent_writes recent;
};

static void
page_io_init(void *state, struct node *n)
{
	list_init(&((struct traffic *)state)->ios);
}

struct mechanism page_io_mechanism = {.bytes = sizeof(struct traffic), .init = page_io_init};

static struct traffic *
traffic_of(const struct opened *o)
{
	return mechanism_state(o, &page_io_mechanism);
}

/* The bytes of one page that a direct write shares with a writeback or a load. */
struct overlap {
	off_t off;
	size_t len, page_idx; /* counted from the first page of the write */
};

static bool
overlap_next(const struct page_io *write, off_t off, size_t len, struct overlap *v)
{
	const off_t page_bytes = getpagesize();
	const off_t end = MIN(write->off + (off_t)write->size, off + (off_t)len);

	v->off = v->len == 0 ? MAX(write->off, off) : v->off + (off_t)v->len;
	v->len = MIN(end - v->off, page_bytes - v->off % page_bytes);
	v->page_idx = v->off / page_bytes - write->off / page_bytes;
	return v->off < end;
}

static void
copy_overlap(const struct page_io *from, struct page_io *to)
{
	for (struct overlap v = {}; overlap_next(from, to->off, to->size, &v);) {
		char *bytes = to->data + (v.off - to->off);

		if (v.page_idx < WRITE_PAGES_MAX && isset(from->reloaded, v.page_idx))
			continue;
		if (from->data == NULL)
			memset(bytes, 0, v.len);
		else
			memcpy(bytes, from->data + (v.off - from->off), v.len);
	}
}

/* With data NULL the load begins after the write was stored. */
static void
reloaded_note(struct page_io *write, off_t off, const char *data, size_t len)
{
	for (struct overlap v = {}; overlap_next(write, off, len, &v);)
		if (v.page_idx < WRITE_PAGES_MAX &&
		    (data == NULL ||
		     memcmp(data + (v.off - off), write->data + (v.off - write->off), v.len) == 0))
			setbit(write->reloaded, v.page_idx);
}

const struct recent_writes *
recent_writes(const struct opened *o)
{
	return &traffic_of(o)->recent;
}

struct list *
page_ios(const struct opened *o)
{
	return &traffic_of(o)->ios;
}

void
page_io_loaded(struct node *n, const struct page_io *load, const char *data, size_t len)
{
	struct list *pos;

	node_lock(n);
	list_for_each (pos, page_ios(n->opened)) {
		struct page_io *write = list_entry(pos, struct page_io, link);

		if (write->kind == PAGE_IO_DIRECT && write->data != NULL)
			reloaded_note(write, load->off, data, len);
	}
	node_unlock(n);
}

static bool
load_needs(const struct page_io *load, const struct page_io *write)
{
	return load->kind == PAGE_IO_LOAD && write->kind == PAGE_IO_CACHED &&
	       load->off - write->off < (off_t)write->size &&
	       write->off - load->off < (off_t)load->size;
}

static bool
must_wait_locked(const struct opened *o, const struct page_io *pio)
{
	const bool may_be_undone = pio->kind == PAGE_IO_DIRECT || pio->is_reloaded;

	for (struct list *pos = page_ios(o)->next; pos != &pio->link; pos = pos->next) {
		const struct page_io *t = list_entry(pos, struct page_io, link);

		if (t->tells)
			continue;
		if ((may_be_undone && t->kind == PAGE_IO_WRITEBACK) ||
		    (pio->kind == PAGE_IO_WRITEBACK && t->kind == PAGE_IO_DIRECT && !t->stored) ||
		    (pio->kind == PAGE_IO_WRITEBACK && t->kind == PAGE_IO_CACHED) ||
		    load_needs(pio, t))
			return true;
	}
	return false;
}

void
page_io_set_waiting(const struct opened *o, struct page_io *pio, bool waits)
{
	const bool begins = waits && !pio->waits;

	pio->waits = waits;
	if (begins && pio->kind == PAGE_IO_LOAD)
		job_wake(page_ios(o));
}

int
page_io_begin(struct node *n, struct page_io *pio)
{
	struct dfuse *d = n->vol->d;
	struct opened *o = n->opened;
	struct traffic *traffic = traffic_of(o);
	/* A notification keeps the page locked that it writes back. Any other writeback does not.
	 */
	const bool locks = pio->kind != PAGE_IO_WRITEBACK ||
			   (is_notifying(o) && pio->size <= (size_t)getpagesize());
	struct list *pos;
	int rc = 0;

	node_lock(n);
	if (pio->kind == PAGE_IO_DIRECT)
		starved_loads_await_locked(n);
	list_for_each (pos, page_ios(o)) {
		struct page_io *earlier = list_entry(pos, struct page_io, link);

		if (pio->kind == PAGE_IO_WRITEBACK && earlier->stored)
			copy_overlap(earlier, pio);
		if (pio->kind == PAGE_IO_LOAD && earlier->stored)
			reloaded_note(earlier, pio->off, NULL, pio->size);
		if (load_needs(earlier, pio))
			earlier->stale = true;
	}
	list_push_back(page_ios(o), &pio->link);
	writeback_arrived();
	growth_waiters_wake_locked(o);
	pio->recorded = pio->kind == PAGE_IO_LOAD && o->mapper_nr > 0;
	if (pio->kind == PAGE_IO_LOAD && !pio->recorded)
		n->unrecorded = true;
	if (pio->kind == PAGE_IO_LOAD)
		rc = reload_note_locked(n, pio);
	pio->is_reloaded = pio->kind == PAGE_IO_CACHED && may_be_reloaded_locked(o, pio);
	if (pio->kind == PAGE_IO_WRITEBACK) {
		traffic->recent.written_back_ns = dfuse_now_ns();
		d->mapping_ns = traffic->recent.written_back_ns;
		mapping_written_locked(n, pio->off, pio->size);
	}
	if (pio->kind == PAGE_IO_DIRECT || pio->kind == PAGE_IO_CACHED)
		size_write_begin_locked(o);
	while (rc == 0 && must_wait_locked(o, pio)) {
		page_io_set_waiting(o, pio, locks);
		node_unlock(n);
		rc = job_await(page_ios(o));
		node_lock(n);
	}
	/* The change of a small file recalls its entry, and a notification waits for a writeback.
	 */
	pio->waits = pio->kind == PAGE_IO_WRITEBACK && obj_has_flag(n->obj, E_SMALL);
	node_unlock(n);
	return rc;
}

static void
mark_stored_locked(struct opened *o, struct page_io *pio, off_t at)
{
	INVARIANT(pio->kind == PAGE_IO_DIRECT && !pio->stored);
	if (at != pio->off)
		memset(pio->reloaded, 0, sizeof(pio->reloaded));
	pio->off = at;
	pio->stored = true;
	for (struct list *pos = pio->link.next; pos != page_ios(o); pos = pos->next) {
		struct page_io *later = list_entry(pos, struct page_io, link);

		if (later->kind == PAGE_IO_WRITEBACK)
			copy_overlap(pio, later);
	}
}

/* A write beyond the kernel's size also outdates the zeros at the end of the last page. */
static int
direct_finish(struct node *n, struct page_io *pio, off_t at)
{
	off_t end = at + (off_t)pio->size, least;
	struct opened *o = n->opened;
	struct traffic *traffic = traffic_of(o);
	bool paged, mapped, cached, leftover;
	int rc = 0;

	node_lock(n);
	mark_stored_locked(o, pio, at);
	pio->stored_ns = dfuse_now_ns();
	least = (off_t)n->size.least;
	paged = n->paged;
	mapped = paged && o->mapper_nr > 0;
	leftover = o->bypass.page_io_nr == 1 && o->cached_nr == 0;
	cached = paged || o->cached_nr > 0;
	if (cached)
		size_expect_locked(n, end, request_began_ns());
	node_unlock(n);
	if (paged && leftover) { /* else each further write would have to drop some */
		job_wake(page_ios(o));
		rc = pages_evict(n, 0, 0);
		node_lock(n);
		n->paged = rc != 0 || o->bypass.page_io_nr > 1;
		node_unlock(n);
	} else if (paged) {
		job_wake(page_ios(o));
		rc = pages_evict(n, MIN(at, least), end - MIN(at, least));
	}
	if (mapped)
		writebacks_await(n->vol->d);
	if (rc == 0 && cached && end > least)
		size_raise(n, end, request_began_ns());
	if (rc != 0)
		pages_distrust(n);
	/* A mapping that is in use could still undo the write. */
	return traffic->recent.written_back_ns > request_began_ns() ? rc : 0;
}

int
page_io_zero_end(struct node *n, struct page_io *pio, int rc)
{
	struct dfuse *d = n->vol->d;
	bool drops;

	node_lock(n);
	if (rc == 0)
		mark_stored_locked(n->opened, pio, pio->off);
	drops = rc == 0 && n->paged;
	node_unlock(n);
	if (drops) {
		job_wake(page_ios(n->opened));
		rc = pages_evict(n, pio->off, (off_t)pio->size);
		writebacks_await(d);
	}
	node_lock(n);
	list_del(&pio->link);
	node_unlock(n);
	job_wake(page_ios(n->opened));
	return rc;
}

bool
has_page_io_locked(const struct opened *o, enum page_io_kind kind)
{
	const struct list *pos;

	list_for_each (pos, page_ios(o))
		if (list_entry(pos, struct page_io, link)->kind == kind)
			return true;
	return false;
}

static void
ios_await_locked(struct node *n, enum page_io_kind kind, bool until_stored)
{
	struct opened *o = n->opened;
	bool any = true;
	struct list *pos;

	for (bool first = true; any; first = false) {
		any = false;
		list_for_each (pos, page_ios(o)) {
			struct page_io *t = list_entry(pos, struct page_io, link);

			if (t->kind == kind && !(until_stored && t->has_overtaken))
				any |= t->awaited |= first;
		}
		node_unlock(n);
		any = any && job_await(page_ios(o)) == 0;
		node_lock(n);
	}
}

void
page_ios_await_locked(struct node *n, enum page_io_kind kind)
{
	ios_await_locked(n, kind, false);
}

void
writebacks_stored_await_locked(struct node *n)
{
	ios_await_locked(n, PAGE_IO_WRITEBACK, true);
}

static bool
has_earlier_writeback_locked(const struct opened *o, const struct page_io *pio)
{
	for (struct list *pos = page_ios(o)->next; pos != &pio->link; pos = pos->next) {
		const struct page_io *t = list_entry(pos, struct page_io, link);

		if (t->kind == PAGE_IO_WRITEBACK && !t->has_overtaken)
			return true;
	}
	return false;
}

void
page_io_await_turn(struct node *n, const struct page_io *writeback)
{
	int rc = 0;

	node_lock(n);
	while (rc == 0 && has_earlier_writeback_locked(n->opened, writeback)) {
		node_unlock(n);
		rc = job_await(page_ios(n->opened));
		node_lock(n);
	}
	node_unlock(n);
}

void
page_io_note_overtaking(struct node *n, struct page_io *writeback)
{
	node_lock(n);
	writeback->has_overtaken = true;
	node_unlock(n);
	job_wake(page_ios(n->opened));
}

/* A write through the cache may hold the lock of a page, so it cannot wait for pages to go. */
int
page_io_end(struct node *n, struct page_io *pio, off_t at, int rc)
{
	bool is_call = pio->kind == PAGE_IO_DIRECT || pio->kind == PAGE_IO_CACHED, others;
	struct opened *o = n->opened;
	struct traffic *traffic = traffic_of(o);
	off_t off = pio->off;

	if (rc != 0 && pio->kind != PAGE_IO_LOAD)
		writeback_note_failed(n);
	if (rc == 0 && pio->kind == PAGE_IO_DIRECT)
		rc = direct_finish(n, pio, at);
	else if (is_call)
		pages_distrust(n);
	if (is_call && rc == 0)
		rc = write_tell_others(n, pio, at);
	if (is_call && (rc != 0 || (pio->kind == PAGE_IO_CACHED && at != off))) {
		node_attrs_drop(n);
		notify_pages(n, NULL);
	}
	node_lock(n);
	INVARIANT(rc != 0 || !must_wait_locked(o, pio)); /* it has overtaken nothing */
	pio->stored_ns = 0;
	if (is_call)
		writeback_tells_wake_locked(o);
	if (is_call && rc == 0)
		size_written_locked(n, off, at, pio->size);
	if (pio->kind == PAGE_IO_CACHED && rc == 0) {
		traffic->recent.cached_end = off + pio->size;
		traffic->recent.cached_ns = request_began_ns();
	}
	if (is_call && rc == 0 && has_shrunk_locked(o))
		pio->setting =
		    size_write_after_fall_locked(n, pio->kind == PAGE_IO_DIRECT, off + pio->size);
	if (pio->kind == PAGE_IO_CACHED)
		reloads_forget_locked(o);
	if (is_call) {
		short_loads_disturb(o);
		traffic->recent.wrote_ns = dfuse_now_ns();
	}
	pio->counted = is_call && o->cached_nr > 0;
	if (pio->counted) {
		traffic->recent.unanswered_nr++;
		node_reopen_locked(n);
	}
	list_del(&pio->link);
	others = !list_empty(page_ios(o));
	node_unlock(n);
	if (pio->awaited || others || pio->kind == PAGE_IO_LOAD)
		job_wake(page_ios(o));
	return rc;
}

void
page_io_answered(struct node *n, struct page_io *pio)
{
	struct traffic *traffic = traffic_of(n->opened);

	size_set_end(pio->setting);
	if (!pio->counted)
		return;
	node_lock(n);
	traffic->recent.unanswered_nr--;
	traffic->recent.writer = request_tid();
	traffic->recent.wrote_ns = dfuse_now_ns();
	node_unlock(n);
	job_wake(page_ios(n->opened));
	node_close(n);
}
