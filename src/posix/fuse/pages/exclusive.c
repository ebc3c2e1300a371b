/*
 * Exclusive pages. The kernel reports no store into a mapping, so other nodes see one only if they
 * have to ask for the page. A page that a mapping has stored into is therefore on one node at a
 * time, and a load first takes it from the others. README.md has the protocol.
 */
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pages/range_set.h"
#include "posix/fuse/serve/serve.h"

enum {
	/* A program keeps a new page for so long that it gets to use it. The time doubles whenever
	 * it has not stored into it. */
	HOLD_MIN_NS = 200000,
	HOLD_DOUBLINGS_MAX = 5,
	ANSWER_NS = MS_NS,
	/* Programs that coordinate through a mapping store into a few pages. More are an array,
	 * whose readers would have to take it page by page. */
	WRITEBACK_PAGES_MAX = 16,
	EXCLUSIVE_PAGES_MAX = 64, /* of one node */
};

/* Under the node's lock. */
struct exclusive {
	struct range_set *stored;     /* the pages that the node has made exclusive; may be NULL */
	struct deleg_range span;      /* of the exclusive pages that it has heard of */
	struct deleg_range announced; /* by itself, and surely exclusive since then */
	bool has_rivals;              /* other nodes may have some */
	struct deleg_range shared;    /* has none, as far as the node has heard */
	uint64_t heard_number, taken_number; /* of the last event in the span, and take */
	uint32_t taking_nr;                  /* loads that wait for other nodes */
	uint64_t ahead_end;                  /* of the last read-ahead */
	struct deleg_range loaded;           /* by the last load, at loaded_ns */
	uint64_t loaded_ns;
	uint32_t unused_nr; /* loads in a row whose pages have gone without a store */
};

static void
exclusive_fini(void *state)
{
	free(((struct exclusive *)state)->stored);
}

struct mechanism exclusive_mechanism = {.bytes = sizeof(struct exclusive), .fini = exclusive_fini};

static struct exclusive *
exclusive_of(const struct opened *o)
{
	return mechanism_state(o, &exclusive_mechanism);
}

static struct deleg_range
load_range(const struct page_io *load)
{
	return (struct deleg_range){load->off, load->off + load->size};
}

/* --- stores --- */

bool
exclusive_admit(struct node *n, struct deleg_range range)
{
	const uint64_t page_bytes = getpagesize();
	struct exclusive *x = exclusive_of(n->opened);
	struct range_set stored = {};
	bool is_admitted;

	if (range.end - range.off > WRITEBACK_PAGES_MAX * page_bytes)
		return false;
	node_lock(n);
	if (x->stored != NULL)
		stored = *x->stored;
	range_set_add(&stored, range);
	is_admitted = range_set_bytes(&stored) <= EXCLUSIVE_PAGES_MAX * page_bytes;
	if (is_admitted && (x->stored != NULL || (x->stored = malloc(sizeof(stored))) != NULL))
		*x->stored = stored;
	node_unlock(n);
	return is_admitted;
}

int
exclusive_announce(struct node *n, struct deleg_range range, struct deleg_range changed)
{
	struct exclusive *x = exclusive_of(n->opened);
	bool is_known;

	node_lock(n);
	is_known = x->announced.off <= range.off && range.end <= x->announced.end;
	if (!is_known)
		x->announced = range;
	x->span = deleg_ranges_span(x->span, range);
	mapping_watch(n->opened)->needs_pages = true;
	node_unlock(n);
	if (!mapping_watch_pages(n)) {
		node_lock(n);
		x->announced = (struct deleg_range){};
		node_unlock(n);
	}
	return is_known && !dfs_obj_must_tell(n->obj) ? 0
						      : dfs_obj_tell(n->obj, PAGES_STORED, changed);
}

void
exclusive_note_truncated_locked(struct opened *o)
{
	exclusive_of(o)->announced = (struct deleg_range){};
}

/* --- taking --- */

bool
exclusive_is_taking_locked(const struct opened *o)
{
	return exclusive_of(o)->taking_nr > 0;
}

/* What the node has heard since the home has answered is newer than that answer. */
static void
take_note_locked(struct node *n, const struct dfs_take *take)
{
	struct exclusive *x = exclusive_of(n->opened);

	if (take->extent.end != 0)
		x->span = deleg_ranges_span(x->span, take->extent);
	if (x->heard_number > take->number)
		return;
	x->has_rivals = take->is_shared && take->is_exclusive;
	if (!take->is_exclusive && x->announced.end == 0) {
		x->span = (struct deleg_range){};
		mapping_watch(n->opened)->needs_pages = false;
	}
}

/* Wait for the home's answer, with the lock released. Meanwhile the load's pages count as dropped.
 */
static int
take_send_locked(struct node *n, struct page_io *load, struct deleg_range range, bool only_asks,
		 struct dfs_take *ret_take)
{
	struct exclusive *x = exclusive_of(n->opened);
	int rc;

	load->takes = true;
	page_io_set_waiting(n->opened, load, true);
	load->is_wanted = false;
	x->taking_nr += !only_asks;
	growth_waiters_wake_locked(n->opened);
	node_unlock(n);
	rc = dfs_obj_take(n->obj, range, only_asks, ret_take);
	if (deleg_ranges_meet(ret_take->extent, load_range(load)))
		ahead_drop(n);
	node_lock(n);
	x->taking_nr -= !only_asks;
	load->waits = load->takes = false;
	if (rc != 0)
		return rc;
	if (only_asks && x->heard_number <= ret_take->number)
		x->shared = (struct deleg_range){
		    range.off, ret_take->extent.end != 0 ? ret_take->extent.off : range.end};
	if (!deleg_ranges_meet(ret_take->extent, load_range(load)))
		ret_take->extent = (struct deleg_range){};
	take_note_locked(n, ret_take);
	return 0;
}

/* A read-ahead would take the pages that other nodes are using. It therefore only asks, unless it
 * continues the last one or is the first and begins the file, which shows that a program needs them
 * all. The kernel follows its failure with a load of each page that a program needs. */
int
exclusive_take(struct node *n, struct page_io *load)
{
	const struct deleg_range range = load_range(load);
	struct exclusive *x = exclusive_of(n->opened);
	bool only_asks = load->size > (size_t)getpagesize(), is_stream, is_due;
	int rc = 0;

	node_lock(n);
	is_stream = x->ahead_end == range.off;
	if (only_asks)
		x->ahead_end = range.end;
	is_due = mapping_watch(n->opened)->may_be_exclusive ||
		 (x->has_rivals && (range.off < x->shared.off || range.end > x->shared.end));
	while (is_due) {
		const struct deleg_range asked = {range.off, only_asks ? UINT64_MAX : range.end};
		struct dfs_take take;

		rc = take_send_locked(n, load, asked, only_asks, &take);
		if (rc == 0 && only_asks && take.extent.end != 0) {
			rc = is_stream ? 0 : EINTR;
			only_asks = false;
			is_due = is_stream;
			continue;
		}
		is_due = rc == 0 && load->is_wanted &&
			 (take.extent.end != 0 ? x->taken_number : x->heard_number) > take.number;
	}
	node_unlock(n);
	return rc;
}

void
exclusive_loaded(struct node *n, const struct page_io *load)
{
	struct exclusive *x = exclusive_of(n->opened);

	node_lock(n);
	x->loaded = load_range(load);
	x->loaded_ns = dfuse_now_ns();
	node_unlock(n);
}

/* The home may have lost its table, and no take has reached this node without a watch. */
void
exclusive_join(struct node *n, bool has_pages)
{
	struct exclusive *x = exclusive_of(n->opened);
	struct deleg_range known = {};
	struct dfs_take take = {};
	bool is_due;

	node_lock(n);
	is_due = mapping_watch(n->opened)->may_be_exclusive;
	mapping_watch(n->opened)->may_be_exclusive = false;
	if (is_due) {
		known = n->opened->mapper_nr > 0 ? x->span : known;
		x->has_rivals = mapping_watch(n->opened)->needs_pages = true;
		x->heard_number = x->taken_number = 0;
		x->shared = (struct deleg_range){};
	}
	node_unlock(n);
	if (known.end != 0)
		(void)dfs_obj_tell(n->obj, PAGES_STORED, known);
	while (is_due && has_pages &&
	       dfs_obj_take(n->obj, (struct deleg_range){take.extent.end, UINT64_MAX}, true,
			    &take) == 0) {
		node_lock(n);
		take_note_locked(n, &take);
		node_unlock(n);
		is_due = take.extent.end != 0 &&
			 pages_drop_range(n, take.extent.off, take.extent.end) == 0;
	}
}

/* --- giving up --- */

void
exclusive_hear(struct node *n, struct deleg_range range, uint64_t number)
{
	struct exclusive *x = exclusive_of(n->opened);

	node_lock(n);
	if (number % PAGES_EVENT_NR != PAGES_WRITTEN)
		x->span = deleg_ranges_span(x->span, range);
	if (deleg_ranges_meet(x->span, range)) { /* a write can leave pages on its node too */
		exclusive_suspect_locked(n, number);
		x->announced = (struct deleg_range){}; /* a take or a truncation may end it */
	}
	if (number % PAGES_EVENT_NR == PAGES_TAKEN)
		x->taken_number = MAX(x->taken_number, number);
	node_unlock(n);
}

void
exclusive_suspect_locked(struct node *n, uint64_t number)
{
	struct exclusive *x = exclusive_of(n->opened);

	x->has_rivals = mapping_watch(n->opened)->needs_pages = true;
	x->heard_number = MAX(x->heard_number, number);
	x->shared = (struct deleg_range){};
}

/*
 * Return for how much longer this node keeps pages that another node began to take at began_ns. A
 * program gets to use a load, unless that waits. Even then, the answer to a take of this node may
 * be right behind the news of the next one.
 */
static uint64_t
hold_left_ns(struct node *n, struct deleg_range range, uint64_t began_ns)
{
	const uint64_t latest_ns = began_ns + DELEG_WAIT_MS / 10 * MS_NS, now_ns = dfuse_now_ns();
	const struct exclusive *x = exclusive_of(n->opened);
	const struct list *pos;
	uint64_t until_ns = 0;

	node_lock(n);
	if (deleg_ranges_meet(x->loaded, range))
		until_ns = x->loaded_ns + ((uint64_t)HOLD_MIN_NS << x->unused_nr);
	list_for_each (pos, page_ios(n->opened)) {
		const struct page_io *pio = list_entry(pos, const struct page_io, link);

		if (pio->kind == PAGE_IO_LOAD && deleg_ranges_meet(load_range(pio), range))
			until_ns = MAX(until_ns, pio->waits ? began_ns + ANSWER_NS : latest_ns);
	}
	node_unlock(n);
	until_ns = MIN(until_ns, latest_ns);
	return until_ns > now_ns ? until_ns - now_ns : 0;
}

bool
exclusive_give_up(struct node *n, struct deleg_range range)
{
	struct exclusive *x = exclusive_of(n->opened);
	const uint64_t began_ns = dfuse_now_ns();
	uint64_t left_ns;
	bool was_dirty;

	while ((left_ns = hold_left_ns(n, range, began_ns)) > 0)
		if (job_await_within(page_ios(n->opened), left_ns) != 0)
			break;
	if (pages_store_and_drop(n, range) != 0)
		pages_discard(n);
	/* Before Linux 6.16, a page goes while an earlier writeback of it is on its way. */
	writebacks_await(n->vol->d);
	node_lock(n);
	page_ios_await_locked(n, PAGE_IO_WRITEBACK);
	was_dirty = recent_writes(n->opened)->written_back_ns >= began_ns;
	if (deleg_ranges_meet(x->loaded, range)) {
		x->unused_nr = recent_writes(n->opened)->written_back_ns > x->loaded_ns
				   ? 0
				   : MIN(x->unused_nr + 1, HOLD_DOUBLINGS_MAX);
		x->loaded = (struct deleg_range){};
	}
	node_unlock(n);
	return was_dirty;
}
