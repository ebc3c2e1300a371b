/*
 * Following the changes of other nodes, whose calls wait for that.
 *
 * A request of this node may hold the lock of a page while it waits for one of those nodes in turn.
 * Nobody can read a locked page, so it counts as dropped. A notification locks a page before it
 * waits for the page's writeback, so each such page gets one of its own.
 */
#include <sys/param.h>
#include <unistd.h>

#include "client/array/merge.h"
#include "posix/fuse/pages/interest.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/serve/serve.h"

enum {
	IDLE_TOLD_NR = 64, /* changes without a load, after which the node gives its pages up */
	/* A writer that has read only a little gives it up after so many extensions by others. */
	FEW_TOLD_NR = 2,
	FEW_BYTES = 4 << 20,
	GROWTH_BESIDE_MS = 5, /* the wait for a size that a call of this node may hold up */
};

/* Under the node's lock. */
struct told {
	_Atomic uint32_t nr;         /* changes of other nodes since the last load */
	struct list followed;        /* struct followed_write */
	uint64_t seen_epoch;         /* for the next of them */
	uint64_t grown_to, grown_ns; /* the size after another node's change, and when asked */
	uint64_t loaded_end;         /* of all data that loads have given the kernel */
	bool growing;                /* a job gives grown_to to the kernel */
	struct deleg_range growth;   /* from the kernel's size to the one that this job is at */
};

static void
told_init(void *state, struct node *n)
{
	list_init(&((struct told *)state)->followed);
}

struct mechanism told_mechanism = {.bytes = sizeof(struct told), .init = told_init};

static struct told *
told_of(const struct opened *o)
{
	return mechanism_state(o, &told_mechanism);
}

/* A notification could wait for a request that only a successor will read, and that could then not
 * start. The successor checks the pages instead. */
static int
replacement_await(struct dfuse *d)
{
	while (d->is_drained)
		if (serve_ending(d) || job_await(&d->is_drained) != 0)
			return ECANCELED;
	return 0;
}

/* --- pages --- */

/* The requests whose locked pages count as dropped. */
enum skipped : uint8_t {
	SKIPS_WAITING, /* all that may be waiting for another node */
	SKIPS_WAITING_LOADS,
	SKIPS_ALL_LOADS, /* and the waiting ones */
};

struct page_range {
	struct node *node;
	uint64_t off, end;
	enum skipped skipped;
};

/* Return the request that holds the lowest pages of the range, and those in *ret_held. A write
 * through the cache keeps the lock of its last page if it fills only a part of that. */
static struct page_io *
holder_find_locked(const struct page_range *range, struct page_range *ret_held)
{
	const uint64_t page_bytes = getpagesize();
	struct page_io *found = NULL;
	struct list *pos;

	list_for_each (pos, page_ios(range->node->opened)) {
		struct page_io *pio = list_entry(pos, struct page_io, link);
		const uint64_t end = pio->off + pio->size;
		const uint64_t last = (end - 1) / page_bytes * page_bytes;
		const bool is_partial = end % page_bytes != 0 || (uint64_t)pio->off > last;
		const uint64_t off = pio->kind == PAGE_IO_CACHED ? last : (uint64_t)pio->off;
		const bool waits =
		    pio->waits || (pio->kind == PAGE_IO_LOAD && range->skipped == SKIPS_ALL_LOADS);
		const bool holds =
		    pio->kind == PAGE_IO_CACHED ? is_partial : waits && pio->kind != PAGE_IO_DIRECT;
		const struct page_range held = {range->node, MAX(off, range->off),
						MIN(roundup(end, page_bytes), range->end)};

		if (holds && (pio->kind == PAGE_IO_LOAD || range->skipped != SKIPS_WAITING_LOADS) &&
		    held.off < held.end && (found == NULL || held.off < ret_held->off)) {
			found = pio;
			*ret_held = held;
		}
	}
	return found;
}

static bool
is_held_up(void *arg)
{
	const struct page_range *range = arg;
	bool is_held;

	node_lock(range->node);
	is_held = holder_find_locked(range, &(struct page_range){0}) != NULL;
	node_unlock(range->node);
	return is_held;
}

static int
piece_drop(struct page_range *piece)
{
	return replacement_await(piece->node->vol->d)
		   ?: notify_range_unless(piece->node, (off_t)piece->off,
					  (off_t)(piece->end - piece->off), is_held_up, piece);
}

static int
range_drop(struct node *n, uint64_t off, uint64_t end, enum skipped skipped)
{
	const uint64_t page_bytes = getpagesize(), last = INT64_MAX / page_bytes * page_bytes;
	struct page_range left = {n, off - off % page_bytes, roundup(MIN(end, last), page_bytes),
				  skipped};
	int rc = 0;

	while (rc == 0 && left.off < left.end) {
		struct page_range piece = left, held;
		struct page_io *holder;
		bool is_held, is_load, is_writeback;

		node_lock(n);
		rc = lowerings_await_locked(n);
		holder = holder_find_locked(&left, &held);
		is_held = holder != NULL && held.off == left.off;
		is_load = is_held && holder->kind == PAGE_IO_LOAD;
		is_writeback = is_held && holder->kind == PAGE_IO_WRITEBACK;
		if (holder != NULL)
			piece.end = is_held ? held.end : held.off;
		if (is_writeback)
			piece.end = piece.off + page_bytes;
		if (is_load && holder->takes)
			holder->is_wanted = true;
		else if (is_load)
			holder->stale = true;
		node_unlock(n);
		if (rc == 0 && !is_load)
			rc = piece_drop(&piece);
		/* A fault may have mapped the page again just before the kernel locked it. */
		if (rc == EAGAIN && is_writeback)
			rc = piece_drop(&piece);
		if (rc != EAGAIN || is_held)
			left.off = piece.end;
		rc = rc == EAGAIN ? 0 : rc;
	}
	return rc;
}

int
pages_drop_range(struct node *n, uint64_t off, uint64_t end)
{
	return range_drop(n, off, end, SKIPS_WAITING);
}

int
pages_store_and_drop(struct node *n, struct deleg_range range)
{
	return range_drop(n, range.off, range.end, SKIPS_WAITING_LOADS);
}

int
pages_drop_loaded(struct node *n, struct deleg_range range)
{
	return range_drop(n, range.off, range.end, SKIPS_ALL_LOADS);
}

/* --- the size --- */

/* The result is due for growth_run(), unless a later one is. */
static int
growth_ask(struct node *n, daos_size_t *ret_size)
{
	const uint64_t asked_ns = dfuse_now_ns();
	struct told *told = told_of(n->opened);
	const int rc = dfs_obj_size(n->obj, ret_size);

	node_lock(n);
	if (rc == 0 && asked_ns > told->grown_ns) {
		told->grown_to = *ret_size;
		told->grown_ns = asked_ns;
	}
	node_unlock(n);
	return rc;
}

static int
growth_apply_locked(struct node *n, uint64_t size, uint64_t asked_ns)
{
	const uint64_t least = n->size.least;
	int rc;

	if (size <= least)
		return 0;
	size_expect_locked(n, size, asked_ns);
	node_unlock(n);
	rc = pages_drop_range(n, least, size) ?: replacement_await(n->vol->d) ?: size_raise(n, size, asked_ns);
	if (rc == EAGAIN)
		rc = growth_ask(n, &(daos_size_t){0});
	node_lock(n);
	return rc;
}

/* A raise may wait long for a page, with a thread, so a file has one at a time. */
static void
growth_run(void *arg)
{
	struct node *n = arg;
	struct told *told = told_of(n->opened);

	node_lock(n);
	for (uint64_t applied_ns = 0; applied_ns != told->grown_ns;) {
		applied_ns = told->grown_ns;
		told->growth = (struct deleg_range){n->size.least, told->grown_to};
		if (growth_apply_locked(n, told->grown_to, applied_ns) != 0)
			break;
	}
	told->growth = (struct deleg_range){};
	told->growing = false;
	node_unlock(n);
	job_wake(&told->growing);
	node_close(n);
}

/* The kernel has this page already, if a load asks for it. A raise would wait for that load. */
static bool
last_page_is_loading_locked(const struct opened *o, uint64_t size)
{
	const struct list *pos;

	list_for_each (pos, page_ios(o)) {
		const struct page_io *pio = list_entry(pos, const struct page_io, link);

		if (pio->kind == PAGE_IO_LOAD && pio->off + pio->size >= size)
			return true;
	}
	return false;
}

/* The size may be due after an earlier one, whose job waits for all the pages that it adds. */
static bool
growth_needs_load_locked(const struct opened *o, uint64_t size)
{
	const struct deleg_range earlier = told_of(o)->growth;
	const bool is_queued = earlier.off < earlier.end && earlier.end < size;

	return last_page_is_loading_locked(o, is_queued ? earlier.off + 1 : size);
}

/* A mapping gets SIGBUS beyond the kernel's size, so it reads nothing wrong if that comes late. */
static void
growth_await_locked(struct node *n, uint64_t size, bool in_load)
{
	const uint64_t began_ns = dfuse_now_ns();
	struct opened *o = n->opened;
	struct told *told = told_of(o);

	while (told->growing && raised_to_locked(o) < size) {
		const bool is_beside =
		    has_setter_locked(o) || has_page_io_locked(o, PAGE_IO_CACHED) ||
		    exclusive_is_taking_locked(o) || (in_load && growth_needs_load_locked(o, size));
		const uint64_t wait_ns = is_beside ? GROWTH_BESIDE_MS * MS_NS : SECOND_NS;
		const uint64_t waited_ns = dfuse_now_ns() - began_ns;
		int rc;

		if (waited_ns >= wait_ns)
			return;
		node_unlock(n);
		rc = job_await_within(&told->growing, wait_ns - waited_ns);
		node_lock(n);
		if (rc != 0)
			return;
	}
}

void
growth_waiters_wake_locked(const struct opened *o)
{
	if (told_of(o)->growing)
		job_wake(&told_of(o)->growing);
}

void
size_follow(struct node *n, bool in_load)
{
	struct opened *o = n->opened;
	struct told *told = told_of(o);
	daos_size_t size;

	if (growth_ask(n, &size) != 0)
		return;
	node_lock(n);
	if (size > (in_load ? roundup(n->size.least, getpagesize()) : n->size.least) &&
	    !(in_load && last_page_is_loading_locked(o, size))) {
		if (!told->growing && job_start(growth_run, n) == 0) {
			told->growing = true;
			raises_forget_locked(n);
			node_reopen_locked(n);
		}
		growth_await_locked(n, size, in_load);
	}
	node_unlock(n);
}

void
size_follow_cut(struct node *n, uint64_t size)
{
	if (n->opened == NULL || !dfs_ranges_are_named(n->obj) || node_open(n) != 0)
		return;
	if (interest_cut(n, size))
		size_follow(n, false);
	node_close(n);
}

/* --- nodes that do not use their pages --- */

void
told_note_load(struct opened *o)
{
	told_of(o)->nr = 0;
}

void
told_note_loaded(struct node *n, uint64_t end)
{
	struct told *told = told_of(n->opened);

	node_lock(n);
	told->loaded_end = MAX(told->loaded_end, end);
	node_unlock(n);
}

/* The kernel makes a page dirty when it pins it for a transfer, so a file without any writeback
 * after a flush has no such page. The flush may wait for other nodes, and so is a job. */
static void
unstored_discard(void *arg)
{
	struct node *n = arg;
	struct opened *o = n->opened;
	struct told *told = told_of(o);

	if (mapping_write_back(n) == 0 && recent_writes(o)->written_back_ns == 0 &&
	    told->nr >= IDLE_TOLD_NR)
		pages_discard(n);
	node_close(n);
}

/* Count a change. Returns whether the node has to give its pages up now. A writable mapping can
 * have pinned pages, which must stay. */
static bool
is_idle(struct node *n, bool extends_elsewhere)
{
	struct opened *o = n->opened;
	const bool only_writes =
	    recent_writes(o)->wrote_ns != 0 && recent_writes(o)->written_back_ns == 0;
	const bool is_cheap = only_writes && extends_elsewhere && interest_bytes(n) <= FEW_BYTES;
	const uint32_t told_nr = told_of(o)->nr += is_cheap ? IDLE_TOLD_NR / FEW_TOLD_NR : 1;

	if (told_nr < IDLE_TOLD_NR)
		return false;
	if (o->mapper_nr == 0 || only_writes)
		return true;
	if (told_nr % IDLE_TOLD_NR == 0 && recent_writes(o)->written_back_ns == 0 &&
	    n->vol->d->device != 0 && n->vol->d->leaving == LEAVING_NOT &&
	    job_start(unstored_discard, n) == 0)
		node_open(n);
	return false;
}

/* --- changes --- */

const struct list *
followed_writes_locked(const struct opened *o)
{
	return &told_of(o)->followed;
}

bool
drops_late_locked(const struct opened *o)
{
	return is_lowering_locked(o) || told_of(o)->growing;
}

/* The writebacks that a write causes show nothing of it to a program. */
void
told_note_seen(struct node *n, bool is_read)
{
	struct told *told = told_of(n->opened);
	struct list *pos;

	node_lock(n);
	told->seen_epoch = dc_epoch_seen();
	if (is_read)
		list_for_each (pos, &told->followed)
			list_entry(pos, struct followed_write, link)->seen_epoch = told->seen_epoch;
	node_unlock(n);
}

static void
follow_begin(struct node *n, struct followed_write *write)
{
	list_init(&write->link);
	node_lock(n);
	write->seen_epoch = told_of(n->opened)->seen_epoch;
	write->tenure = mapping_tenure_locked(n);
	if (write->tenure != 0)
		list_push_back(&told_of(n->opened)->followed, &write->link);
	node_unlock(n);
}

static void
follow_end(struct node *n, struct followed_write *write)
{
	node_lock(n);
	list_del(&write->link);
	node_unlock(n);
}

/* The kernel holds a file's writebacks back while it truncates it. Two nodes that set one size at
 * once would therefore wait for each other's dirty last page, although that does not change. */
static bool
cuts_no_cached_byte(struct node *n, struct deleg_range range)
{
	const struct opened *o = n->opened;
	bool is_beyond;

	node_lock(n);
	is_beyond = range.end == UINT64_MAX && !n->size.is_inherited &&
		    range.off >= MAX(n->size.most, n->size.coming) &&
		    range.off >= told_of(o)->loaded_end && !has_page_io_locked(o, PAGE_IO_LOAD) &&
		    !has_page_io_locked(o, PAGE_IO_CACHED);
	node_unlock(n);
	return is_beyond;
}

static void
change_follow(struct node *n, struct followed_write write, bool is_elsewhere)
{
	const struct deleg_range range = write.range;

	mapping_note_change(n);
	if (!mapping_has_pages(n->opened))
		return;
	follow_begin(n, &write);
	if (range.end == UINT64_MAX)
		interest_cut(n, range.off);
	if (is_idle(n, is_elsewhere && range.end > n->size.least) ||
	    (!cuts_no_cached_byte(n, range) && pages_drop_range(n, range.off, range.end) != 0))
		pages_discard(n);
	else if (range.end > n->size.least)
		size_follow(n, false);
	follow_end(n, &write);
}

static bool
take_follow(struct node *n, struct followed_write take)
{
	bool was_dirty;

	follow_begin(n, &take);
	was_dirty = exclusive_give_up(n, take.range);
	follow_end(n, &take);
	return was_dirty;
}

bool
pages_changed(void *vol, daos_obj_id_t file, struct deleg_range range, uint64_t number,
	      bool is_exact)
{
	const struct followed_write news = {
	    .event = number % PAGES_EVENT_NR, .range = range, .is_exact = is_exact};
	struct node *n = node_by_oid(vol, file);
	bool was_dirty = false;

	if (n == NULL)
		return false;
	if (n->opened != NULL && node_open(n) == 0) {
		const bool is_elsewhere = interest_hear(n, range);

		exclusive_hear(
		    n, news.event == PAGES_STORED ? deleg_range_pages(range, getpagesize()) : range,
		    number);
		if (news.event == PAGES_TAKEN)
			was_dirty = take_follow(n, news);
		else
			change_follow(n, news, is_elsewhere);
		node_close(n);
	}
	node_forget(n, 1);
	return was_dirty;
}
