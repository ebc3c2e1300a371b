/*
 * Storing the dirty pages of mappings.
 *
 * The kernel writes a page back whole, though another node may have written other bytes of it.
 * dfuse stores it whole only if the delegation under which it was loaded still holds. Otherwise it
 * stores the bytes that differ from the page's original (originals.h).
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "client/dfs/data/changes.h"
#include "posix/fuse/delay.h"
#include "posix/fuse/pages/holes.h"
#include "posix/fuse/pages/interest.h"
#include "posix/fuse/pages/originals.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pages/range_set.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/session.h"

struct writeback {
	struct handle *handle;
	off_t off;
	struct dfs_size_mark mark;
	size_t size;  /* that the kernel has sent */
	size_t bytes; /* of whole pages, as the following are */
	char *pages, *originals, *stored;
	/* Of the page delegation after the kernel has sent the pages. Only the followed writes of
	 * this tenure had not returned by then. */
	uint64_t tenure;
	bool yields;           /* to the changes of other nodes that have yet to tell */
	struct range_set told; /* the bytes that those which are telling may have changed */
	off_t conflict_off;    /* of the first page that cannot be stored, or -1 */
};

/* Under the node's lock. */
struct conflicts {
	uint32_t nr; /* writebacks that have failed for a write of another node, or unreported */
	bool has_failed; /* the originals may lack some bytes that this node has stored */
};

struct mechanism writeback_mechanism = {.bytes = sizeof(struct conflicts)};

static struct conflicts *
conflicts_of(const struct opened *o)
{
	return mechanism_state(o, &writeback_mechanism);
}

/* Returns the bytes and zeros beyond the end, for free(). */
static int
stored_read(struct handle *h, off_t off, size_t bytes, char **ret_stored)
{
	char *stored = malloc(bytes);
	daos_size_t got = 0;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int rc = stored != NULL ? delay_drain(h->node) : ENOMEM;

	d_iov_set(&iov, stored, bytes);
	if (rc == 0)
		rc = dfs_read(h->node->vol->dfs, h->obj, &sgl, off, &got, NULL);
	if (rc != 0) {
		free(stored);
		return rc;
	}
	memset(stored + got, 0, bytes - got);
	*ret_stored = stored;
	return 0;
}

/* --- keeping the originals up to date --- */

int
mapper_open(struct handle *h)
{
	struct node *n = h->node;
	uint32_t io_nr;
	int rc;

	if ((h->flags & O_ACCMODE) != O_RDWR || !n->unrecorded)
		return 0;
	node_lock(n);
	io_nr = n->opened->bypass.page_io_nr;
	node_unlock(n);
	rc = pages_evict(n, 0, 0);
	if (rc != 0)
		return rc;
	n->unrecorded = false;
	node_lock(n);
	if (io_nr == n->opened->bypass.page_io_nr && list_empty(page_ios(n->opened))) {
		holes_forget_locked(n);
		interest_begin_locked(n);
	}
	node_unlock(n);
	return 0;
}

void
load_begin(struct node *n, struct page_io *load)
{
	load->generation = load->recorded ? (uint32_t)pages_generation(n, true) : 0;
}

int
load_record(struct node *n, const struct page_io *load, const char *data, size_t len)
{
	told_note_loaded(n, load->off + len);
	if (!load->recorded)
		return 0;
	told_note_seen(n, true);
	page_io_loaded(n, load, data, len);
	return originals_put(n, load->off, load->size, data, len, load->generation);
}

/* The bytes lie in one page. A page that was loaded under this generation is current. */
static bool
original_differs(const struct node *n, off_t off, const char *data, size_t len, uint32_t generation)
{
	const struct saved_page original = original_find(n, off);
	CLEANUP(freep)
	char *page = NULL;

	if (original.hash == 0 || (generation != 0 && original.generation == generation))
		return false;
	if (len == (size_t)getpagesize())
		return original_hash(data) != original.hash;
	page = malloc(getpagesize());
	return page == NULL || !original_read(original, page) ||
	       memcmp(page + off % getpagesize(), data, len) != 0;
}

int
outdated_pages_drop(struct node *n, off_t off, const char *data, size_t len)
{
	struct deleg_range outdated = {};
	const struct list *pos;
	uint32_t generation;
	bool is_mapped;

	if (!n->paged)
		return 0;
	node_lock(n);
	is_mapped = n->opened->mapper_nr > 0;
	list_for_each (pos, page_ios(n->opened)) {
		const struct page_io *pio = list_entry(pos, const struct page_io, link);
		const struct deleg_range range = {pio->off, pio->off + pio->size};

		/* Any part of a write on this node shows that all of it is there. */
		if (pio->kind == PAGE_IO_DIRECT && range.off < off + len &&
		    (uint64_t)off < range.end)
			outdated = deleg_ranges_span(outdated, range);
	}
	node_unlock(n);
	if (!is_mapped)
		return 0;
	told_note_seen(n, true);
	generation = (uint32_t)pages_generation(n, false);
	for (size_t done = 0, part; done < len; done += part) {
		const uint64_t at = off + done;

		part = MIN(len - done, getpagesize() - at % getpagesize());
		if (original_differs(n, (off_t)at, data + done, part, generation))
			outdated = deleg_ranges_span(outdated, (struct deleg_range){at, at + part});
	}
	return outdated.end != 0 ? pages_drop_range(n, outdated.off, outdated.end) : 0;
}

/* If another node has changed a page whose copy is gone, its original stays unknown. */
static int
original_patch(struct handle *h, off_t off, const char *data, size_t len)
{
	const size_t page_bytes = getpagesize(), skip = off % page_bytes;
	const struct saved_page original = original_find(h->node, off);
	char *page = original.hash != 0 ? malloc(page_bytes) : NULL;
	bool known;
	int rc = 0;

	if (page == NULL)
		return original.hash != 0 ? ENOMEM : 0;
	off -= (off_t)skip;
	known = original_read(original, page);
	if (!known) {
		free(page);
		rc = stored_read(h, off, page_bytes, &page);
		if (rc != 0)
			return rc;
		known = original_hash(page) == original.hash;
	}
	if (data != NULL)
		memcpy(page + skip, data, len);
	else
		memset(page + skip, 0, len);
	if (known)
		rc = originals_put(h->node, off, page_bytes, page, page_bytes, original.generation);
	free(page);
	return rc;
}

/* With data NULL the kernel clears parts of pages, and drops the whole ones. */
int
cache_change_record(struct handle *h, off_t off, const char *data, size_t len)
{
	const size_t page_bytes = getpagesize();
	const size_t head = MIN(len, -(size_t)off % page_bytes), tail = (len - head) % page_bytes;
	const size_t whole = len - head - tail;
	int rc = head > 0 ? original_patch(h, off, data, head) : 0;

	if (rc == 0 && whole > 0 && data != NULL)
		rc = originals_put(h->node, off + (off_t)head, whole, data + head, whole,
				   (uint32_t)pages_generation(h->node, false));
	if (rc == 0 && tail > 0)
		rc = original_patch(h, off + (off_t)(len - tail),
				    data != NULL ? data + len - tail : NULL, tail);
	return rc;
}

/* --- storing --- */

/* Find the original if each node has changed one end of the page, as neighbouring ranks do. It then
 * begins as one version does, and ends as the other. */
static bool
original_search(uint64_t hash, const char *head, const char *tail, char *ret_page)
{
	memcpy(ret_page, tail, getpagesize());
	for (int i = 0; i < getpagesize(); i++) {
		if (ret_page[i] == head[i])
			continue;
		ret_page[i] = head[i];
		if (original_hash(ret_page) == hash)
			return true;
	}
	return false;
}

/* Only a predecessor of an earlier release leaves a page without a record. */
static bool
original_get(struct writeback *w, size_t skip)
{
	const struct saved_page o = original_find(w->handle->node, w->off + (off_t)skip);
	const char *page = w->pages + skip, *stored = w->stored + skip;
	char *original = w->originals + skip;

	INVARIANT(o.hash != 0 || state_get()->start_nr > 0);
	if (original_read(o, original))
		return true;
	memcpy(original, original_hash(page) == o.hash ? page : stored, getpagesize());
	if (o.hash == 0 || original_hash(original) == o.hash ||
	    memcmp(page, stored, getpagesize()) == 0)
		return true;
	job_wait(w, 1); /* a search can take a millisecond */
	return original_search(o.hash, page, stored, original) ||
	       original_search(o.hash, stored, page, original);
}

/*
 * A program may have stored the value that a byte of its outdated page had already. If it has
 * overwritten some bytes of another node, nobody can tell whether it has overwritten the others
 * too.
 */
static bool
is_ambiguous(const struct writeback *w, size_t skip, size_t end)
{
	bool overwrites = false, keeps = false;

	if (memcmp(w->stored + skip, w->originals + skip, end - skip) == 0)
		return false;
	for (size_t i = skip; i < end; i++) {
		if (w->stored[i] == w->originals[i] || w->stored[i] == w->pages[i])
			continue;
		overwrites |= w->pages[i] != w->originals[i];
		keeps |= w->pages[i] == w->originals[i];
	}
	return overwrites && keeps;
}

/* A write that waits for this page has not returned, so it comes after every store into it unless
 * a program has seen it. A read that shows it drops the page first, but a read of another page or
 * one by a library does not. */
static void
overwritten_forget(struct writeback *w, size_t skip, size_t end)
{
	struct node *n = w->handle->node;
	const struct list *pos;

	node_lock(n);
	list_for_each (pos, followed_writes_locked(n->opened)) {
		const struct followed_write *write =
		    list_entry(pos, const struct followed_write, link);
		const struct deleg_range range = write->range;

		if (write->event != PAGES_WRITTEN || write->tenure != w->tenure ||
		    range.off < w->off + skip || range.end > w->off + skip + getpagesize() ||
		    n->opened->bypass.library_nr > 0)
			continue;
		for (size_t i = skip; i < end; i++)
			if (range.off <= w->off + i && w->off + i < range.end &&
			    w->stored[i] != w->originals[i])
				w->originals[i] = w->pages[i];
	}
	node_unlock(n);
}

/* Get the part of the writeback that the idx-th exact write has replaced, and its epoch. */
static bool
exact_write_get(const struct writeback *w, size_t len, uint32_t idx,
		struct followed_write *ret_write)
{
	const struct deleg_range own = {w->off, w->off + len};
	struct node *n = w->handle->node;
	const struct list *pos;
	bool is_found = false;

	node_lock(n);
	list_for_each (pos, followed_writes_locked(n->opened)) {
		const struct followed_write *write =
		    list_entry(pos, const struct followed_write, link);

		if (write->tenure != w->tenure || !write->is_exact ||
		    !deleg_ranges_meet(write->range, own) || idx-- != 0)
			continue;
		ret_write->range = (struct deleg_range){MAX(write->range.off, own.off),
							MIN(write->range.end, own.end)};
		ret_write->seen_epoch = write->seen_epoch;
		is_found = write->seen_epoch != 0 && n->opened->bypass.library_nr == 0;
		break;
	}
	node_unlock(n);
	return is_found;
}

/* The bytes cannot tell whether a page has shown a write that has left them as they were, or
 * whether another page has shown a long one. The servers know whether it is newer than all that
 * this node has read. */
static void
unseen_writes_prefer(struct writeback *w, size_t len)
{
	struct followed_write write;

	for (uint32_t idx = 0; exact_write_get(w, len, idx, &write); idx++) {
		const size_t end = write.range.end - w->off;
		size_t first = write.range.off - w->off;

		while (first < end && w->pages[first] == w->originals[first])
			first++;
		if (first == end)
			continue;
		if (dfs_is_written_since(w->handle->obj, w->off + first, write.seen_epoch))
			memcpy(w->originals + first, w->pages + first, end - first);
		else
			told_note_seen(w->handle->node, true);
	}
}

static bool
may_lack_write(const struct node *n, off_t off, size_t len)
{
	for (size_t skip = 0; skip < len; skip += getpagesize())
		if (original_find(n, off + (off_t)skip).generation == GENERATION_LACKS_WRITE)
			return true;
	return false;
}

/* Only a data race could store into the bytes of a write that the page lacks. After such a store,
 * the page therefore counts as one that has shown this node's write. */
static void
shown_write_adopt(struct writeback *w, size_t skip, size_t page_end)
{
	const struct deleg_range write = doubted_write_get(w->handle->node);
	const uint64_t page_off = w->off + skip;
	bool has_store = false;
	size_t first, end;

	if (!may_lack_write(w->handle->node, page_off, 1) ||
	    !deleg_ranges_meet(write, (struct deleg_range){page_off, w->off + page_end}))
		return;
	first = MAX(write.off, page_off) - w->off;
	end = MIN(write.end - w->off, page_end);
	for (size_t i = first; i < end; i++)
		has_store |= w->pages[i] != w->originals[i] && w->pages[i] != w->stored[i];
	if (has_store)
		memcpy(w->originals + first, w->stored + first, end - first);
}

/*
 * dfuse drops pages for another node's news, and for a new size when the program has gone on. Such
 * a writeback can meet a later write that has yet to tell. Under the page delegation, any change of
 * these pages that had returned would have dropped them, so such bytes may count as later than the
 * stores. Other writebacks do not assume that, because the write of a node that has died never
 * tells.
 */
static bool
must_yield_locked(struct writeback *w)
{
	const struct deleg_range own = {w->off, w->off + w->bytes};
	const struct opened *o = w->handle->node->opened;
	bool is_caused = drops_late_locked(o);
	const struct list *pos;

	list_for_each (pos, followed_writes_locked(o)) {
		const struct followed_write *write =
		    list_entry(pos, const struct followed_write, link);

		if (!deleg_ranges_meet(write->range, own))
			continue;
		is_caused = true;
		if (write->event != PAGES_TAKEN)
			range_set_add(&w->told, write->range);
	}
	return is_caused && w->tenure != 0 && mapping_is_covered_since(o, request_began_ns()) &&
	       !conflicts_of(o)->has_failed && o->bypass.library_nr == 0;
}

static void
untold_changes_prefer(struct writeback *w, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if (w->stored[i] != w->originals[i] &&
		    !range_set_meets(&w->told, (struct deleg_range){w->off + i, w->off + i + 1}))
			w->originals[i] = w->pages[i];
}

/* A merge that yields writes only over original bytes. What is left of the stores is to replace the
 * bytes that were just read. */
static void
originals_advance(struct writeback *w, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if (w->pages[i] != w->originals[i])
			w->originals[i] = w->stored[i];
}

/* A page with a conflict keeps its record, and nothing of it is stored. */
static int
changes_store(struct writeback *w, size_t len, bool *known)
{
	const size_t page_bytes = getpagesize();
	int rc = stored_read(w->handle, w->off, w->bytes, &w->stored);

	for (size_t skip = 0; rc == 0 && skip < len; skip += page_bytes) {
		known[skip / page_bytes] = original_get(w, skip);
		if (!known[skip / page_bytes])
			continue;
		shown_write_adopt(w, skip, MIN(len, skip + page_bytes));
		overwritten_forget(w, skip, MIN(len, skip + page_bytes));
	}
	if (rc == 0 && w->yields)
		untold_changes_prefer(w, len);
	if (rc == 0)
		unseen_writes_prefer(w, len);
	for (size_t skip = 0; rc == 0 && skip < len; skip += page_bytes) {
		if (known[skip / page_bytes] && !is_ambiguous(w, skip, MIN(len, skip + page_bytes)))
			continue;
		known[skip / page_bytes] = false;
		memcpy(w->originals + skip, w->pages + skip, page_bytes);
		if (w->conflict_off < 0)
			w->conflict_off = w->off + (off_t)skip;
	}
	if (rc == 0 && w->yields)
		originals_advance(w, len);
	if (rc == 0)
		rc = dfs_write_changes(w->handle->obj, w->pages, w->originals, w->off, len, w->mark,
				       w->yields);
	/* The kernel does not send what lies beyond its size. */
	memcpy(w->originals, w->pages, w->size);
	for (size_t skip = 0; rc == 0 && skip < len; skip += page_bytes) {
		struct node *n = w->handle->node;
		const off_t off = w->off + (off_t)skip;

		if (known[skip / page_bytes])
			rc = originals_put(n, off, page_bytes, w->originals + skip, page_bytes,
					   may_lack_write(n, off, 1) ? GENERATION_LACKS_WRITE : 0);
	}
	return rc;
}

static void
conflict_tell(struct node *n, off_t off)
{
	char name[DFS_MAX_NAME + 1] = "", text[DFS_MAX_NAME + 256];
	bool is_first;

	node_lock(n);
	is_first = conflicts_of(n->opened)->nr++ == 0;
	node_unlock(n);
	if (!is_first)
		return;
	node_parent_id(n, name);
	snprintf(
	    text, sizeof(text),
	    "changes to a mapping of '%s' (inode %lu) at offset %ld were not stored, because "
	    "another node has written the same page; give each node whole pages, or use a lock",
	    name, (unsigned long)node_ino(n), (long)off);
	user_tell(n->vol->d, text);
}

static int
differences_store(struct handle *h, const char *data, size_t size, size_t len, off_t off,
		  struct dfs_size_mark mark)
{
	struct writeback w = {.handle = h,
			      .off = off,
			      .mark = mark,
			      .size = size,
			      .bytes = roundup(size, getpagesize()),
			      .conflict_off = -1};
	bool *known = calloc(w.bytes / getpagesize(), sizeof(*known));
	int rc = ENOMEM;

	node_lock(h->node);
	w.tenure = mapping_tenure_locked(h->node);
	w.yields = must_yield_locked(&w);
	node_unlock(h->node);
	w.yields &= !may_lack_write(h->node, off, len);
	w.pages = calloc(2, w.bytes);
	if (w.pages != NULL && known != NULL) {
		w.originals = w.pages + w.bytes;
		memcpy(w.pages, data, size);
		rc = changes_store(&w, len, known);
	}
	free(w.pages);
	free(w.stored);
	free(known);
	if (rc == EAGAIN)
		w.conflict_off = off;
	else if (rc != 0 || w.conflict_off < 0)
		return rc;
	conflict_tell(h->node, w.conflict_off);
	return EIO;
}

int
writeback_store(struct handle *h, const char *data, size_t size, size_t len, off_t off,
		struct dfs_size_mark mark)
{
	struct node *n = h->node;
	uint64_t generation = 0;
	int rc = 0;

	INVARIANT(off % getpagesize() == 0 && len <= size);
	if (may_lack_write(n, off, len))
		return h->holder.loss == LOST_NOTHING
			   ? differences_store(h, data, size, len, off, mark)
			   : EIO;
	if (!dfs_delay_write(n->obj, data, len, &(off_t){off}, false, &rc)) {
		if (h->holder.loss != LOST_NOTHING)
			return EIO;
		generation = pages_generation(n, true);
		for (size_t skip = 0; generation != 0 && skip < len; skip += getpagesize())
			if (original_find(n, off + (off_t)skip).generation != (uint32_t)generation)
				generation = 0;
		rc = dfs_write_covered(h->obj, data, off, len, generation);
	}
	if (rc == EAGAIN)
		return differences_store(h, data, size, len, off, mark);
	return rc != 0 ? rc : originals_put(n, off, size, data, size, (uint32_t)generation);
}

/* Return the span of the bytes of one page that differ from its original. It is all of them if none
 * does, or if the copy of the original is gone. */
static struct deleg_range
page_changes(const struct node *n, const char *data, size_t len, off_t off)
{
	CLEANUP(freep)
	char *original = malloc(getpagesize());
	size_t first = 0, end = len;

	if (original == NULL || !original_read(original_find(n, off), original) ||
	    memcmp(data, original, len) == 0)
		return (struct deleg_range){off, off + len};
	while (data[first] == original[first])
		first++;
	while (data[end - 1] == original[end - 1])
		end--;
	return (struct deleg_range){off + first, off + end};
}

/* Below level 11, the servers and other nodes take the range for whole pages. */
struct deleg_range
writeback_changes(const struct node *n, const char *data, size_t size, off_t off)
{
	const size_t last = size > 0 ? (size - 1) / getpagesize() * getpagesize() : 0;

	if (size == 0 || !dfs_ranges_are_possible(n->obj))
		return (struct deleg_range){off, off + size};
	return (struct deleg_range){
	    page_changes(n, data, MIN(size, getpagesize()), off).off,
	    page_changes(n, data + last, size - last, off + (off_t)last).end};
}

void
writeback_note_failed(struct node *n)
{
	node_lock(n);
	conflicts_of(n->opened)->has_failed = true;
	node_unlock(n);
}

void
writeback_note_unreported(struct node *n)
{
	node_lock(n);
	conflicts_of(n->opened)->nr++;
	node_unlock(n);
}

void
conflicts_forget_locked(struct handle *h)
{
	h->conflict_nr = conflicts_of(h->node->opened)->nr;
}

/* The kernel reports it to every msync() and fsync(), but only to the first close() on the node. */
int
conflict_report(struct handle *h)
{
	bool is_new;

	if ((h->flags & O_ACCMODE) != O_RDWR)
		return 0;
	node_lock(h->node);
	is_new = h->conflict_nr != conflicts_of(h->node->opened)->nr;
	conflicts_forget_locked(h);
	node_unlock(h->node);
	return is_new ? EIO : 0;
}
