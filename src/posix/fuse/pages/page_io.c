/* See page_io.h. */
#include "posix/fuse/pages/page_io.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "posix/fuse/pages/pages.h"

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

void
page_io_loaded(struct node *n, const struct page_io *load, const char *data, size_t len)
{
	struct list *pos;

	node_lock(n);
	list_for_each (pos, &n->opened->page_ios) {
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
	for (struct list *pos = o->page_ios.next; pos != &pio->link; pos = pos->next) {
		const struct page_io *t = list_entry(pos, struct page_io, link);

		if (t->tells)
			continue;
		if ((pio->kind == PAGE_IO_DIRECT && t->kind == PAGE_IO_WRITEBACK) ||
		    (pio->kind == PAGE_IO_WRITEBACK && t->kind == PAGE_IO_DIRECT && !t->stored) ||
		    (pio->kind == PAGE_IO_WRITEBACK && t->kind == PAGE_IO_CACHED) ||
		    load_needs(pio, t))
			return true;
	}
	return false;
}

int
page_io_begin(struct node *n, struct page_io *pio)
{
	struct dfuse *d = n->vol->d;
	struct opened *o = n->opened;
	/* A notification keeps the page locked that it writes back. Any other writeback does not.
	 */
	const bool locks = pio->kind != PAGE_IO_WRITEBACK ||
			   (o->drop_nr > 0 && pio->size <= (size_t)getpagesize());
	struct list *pos;
	int rc = 0;

	node_lock(n);
	if (pio->kind == PAGE_IO_DIRECT)
		none_await_locked(&n->lock, &o->starved_nr);
	list_for_each (pos, &o->page_ios) {
		struct page_io *earlier = list_entry(pos, struct page_io, link);

		if (pio->kind == PAGE_IO_WRITEBACK && earlier->stored)
			copy_overlap(earlier, pio);
		if (pio->kind == PAGE_IO_LOAD && earlier->stored)
			reloaded_note(earlier, pio->off, NULL, pio->size);
		if (load_needs(earlier, pio))
			earlier->stale = true;
	}
	list_push_back(&o->page_ios, &pio->link);
	writeback_arrived();
	pio->recorded = pio->kind == PAGE_IO_LOAD && o->mapper_nr > 0;
	if (pio->kind == PAGE_IO_LOAD && !pio->recorded)
		n->unrecorded = true;
	if (pio->kind == PAGE_IO_WRITEBACK) {
		o->written_back_ns = dfuse_now_ns();
		d->mapping_ns = o->written_back_ns;
		mapping_written_locked(n, pio->off, pio->size);
	}
	if ((!o->shrunk || o->set_by_write) &&
	    (pio->kind == PAGE_IO_DIRECT || pio->kind == PAGE_IO_CACHED))
		o->set_ns = 0; /* it has the file's lock, which the last setter has released */
	while (rc == 0 && must_wait_locked(o, pio)) {
		pio->waits = locks;
		node_unlock(n);
		rc = job_await(&o->page_ios);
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
	for (struct list *pos = pio->link.next; pos != &o->page_ios; pos = pos->next) {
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
	bool paged, mapped, cached, leftover;
	int rc = 0;

	node_lock(n);
	mark_stored_locked(o, pio, at);
	least = (off_t)n->size.least;
	paged = n->paged;
	mapped = paged && o->mapper_nr > 0;
	leftover = o->bypass.page_io_nr == 1 && o->cached_nr == 0;
	cached = paged || o->cached_nr > 0;
	if (cached)
		size_expect_locked(n, end, request_began_ns());
	node_unlock(n);
	if (paged && leftover) { /* else each further write would have to drop some */
		job_wake(&o->page_ios);
		rc = pages_evict(n, 0, 0);
		node_lock(n);
		n->paged = rc != 0 || o->bypass.page_io_nr > 1;
		node_unlock(n);
	} else if (paged) {
		job_wake(&o->page_ios);
		rc = pages_evict(n, MIN(at, least), end - MIN(at, least));
	}
	if (mapped)
		writebacks_await(n->vol->d);
	if (rc == 0 && cached && end > least)
		size_raise(n, end, request_began_ns());
	if (rc != 0)
		pages_distrust(n);
	/* A mapping that is in use could still undo the write. */
	return o->written_back_ns > request_began_ns() ? rc : 0;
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
		job_wake(&n->opened->page_ios);
		rc = pages_evict(n, pio->off, (off_t)pio->size);
		writebacks_await(d);
	}
	node_lock(n);
	list_del(&pio->link);
	node_unlock(n);
	job_wake(&n->opened->page_ios);
	return rc;
}

bool
has_page_io_locked(const struct opened *o, enum page_io_kind kind)
{
	const struct list *pos;

	list_for_each (pos, &o->page_ios)
		if (list_entry(pos, struct page_io, link)->kind == kind)
			return true;
	return false;
}

void
page_ios_await_locked(struct node *n, enum page_io_kind kind)
{
	struct opened *o = n->opened;
	bool any = true;
	struct list *pos;

	for (bool first = true; any; first = false) {
		any = false;
		list_for_each (pos, &o->page_ios) {
			struct page_io *t = list_entry(pos, struct page_io, link);

			if (t->kind == kind)
				any |= t->awaited |= first;
		}
		node_unlock(n);
		any = any && job_await(&o->page_ios) == 0;
		node_lock(n);
	}
}

/* The answer to a write keeps the kernel from taking a smaller size, and that to an append brings
 * the old size back. No page may then end in zeros. */
static void
shrunk_finish_locked(struct node *n, struct page_io *pio, uint64_t end)
{
	struct opened *o = n->opened;
	bool drops;

	if (pio->kind == PAGE_IO_DIRECT)
		size_await_locked(n);
	else
		setters_await_locked(n);
	drops = n->paged && pio->kind == PAGE_IO_DIRECT;
	while (drops) {
		uint32_t short_nr = o->short_nr;
		off_t least = (off_t)n->size.least;

		node_unlock(n);
		drops = pages_evict(n, least, 0) == 0;
		node_lock(n);
		drops &= short_nr != o->short_nr;
	}
	n->size.most = MAX(n->size.most, end);
	o->lower_to = MAX(o->lower_to, end);
	o->shrunk = n->size.most > n->size.newest || o->lowering_nr > 0;
	pio->setting = size_set_begin_locked(n);
}

/* A write through the cache may hold the lock of a page, so it cannot wait for pages to go. */
int
page_io_end(struct node *n, struct page_io *pio, off_t at, int rc)
{
	bool is_call = pio->kind == PAGE_IO_DIRECT || pio->kind == PAGE_IO_CACHED, others;
	struct opened *o = n->opened;
	off_t off = pio->off;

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
	if (is_call && rc == 0)
		size_written_locked(n, off, at, pio->size);
	if (pio->kind == PAGE_IO_CACHED && rc == 0) {
		o->cached_end = off + pio->size;
		o->cached_ns = request_began_ns();
	}
	if (is_call && rc == 0 && o->shrunk)
		shrunk_finish_locked(n, pio, off + pio->size);
	if (is_call) {
		o->overtaken = true;
		o->wrote_ns = dfuse_now_ns();
	}
	pio->counted = is_call && o->cached_nr > 0;
	if (pio->counted) {
		o->unanswered_nr++;
		o->handle_nr++;
		n->refs++;
	}
	list_del(&pio->link);
	others = !list_empty(&o->page_ios);
	node_unlock(n);
	if (pio->awaited || (others && pio->kind != PAGE_IO_LOAD))
		job_wake(&o->page_ios);
	return rc;
}

void
page_io_answered(struct node *n, struct page_io *pio)
{
	size_set_end(pio->setting);
	if (!pio->counted)
		return;
	node_lock(n);
	n->opened->unanswered_nr--;
	n->opened->writer = request_tid();
	n->opened->wrote_ns = dfuse_now_ns();
	node_unlock(n);
	node_close(n);
}
