/*
 * Keeping the pages of open files current, in case they are mapped.
 *
 * The kernel asks for nothing before it uses a mapped page, and does not say which files are
 * mapped. Every open file with pages therefore has a watch on a delegation. Before that is released
 * for a writer, the file gets a page delegation. A small one gets its entry instead, and loses its
 * pages when that is recalled for any change, because a write may follow at once.
 *
 * Where no delegation is to be had, the file is *unchecked*, and dfuse compares its version from
 * time to time. Only a lock or an fsync() drops the pages of a writable mapping then.
 *
 * A mapping gets SIGBUS beyond the size that the kernel has, even if it has no page yet. While
 * programs take locks, all readable files are therefore tracked. Only a lock checks those without
 * pages.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "client/dfs/data/changes.h"
#include "client/dfs/mount/resume.h"
#include "posix/fuse/pages/interest.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/rights.h"
#include "posix/fuse/serve/serve.h"

enum {
	AGAIN_MS = 3000, /* between the checks of a file whose delegation is refused */
	PROBE_MS = 20,   /* the same for one file, after its watch has ended */
	FUTILE_MAX = 10, /* such checks of a file that can never have one */
	LOCKING_S = 60,  /* after a lock, files without pages are tracked for this long */
	CHECK_JOBS_MAX = 1024,
	AT_ONCE = 16,
};

/* How dfuse knows that the pages and the size of an open file are current. */
enum coherence_state : uint8_t {
	UNTRACKED,    /* it need not know: nobody can map the file, or it has no pages */
	UNCHECKED,    /* it does not know, so a check is due */
	UNTIL_LOCKED, /* it does not know, and only a lock checks */
	TOLD,         /* the watch tells of all changes, unless their writer dies; a lock checks */
	VOUCHED_FOR,  /* the watch is on a read delegation, so nothing has changed */
	COHERENCE_STATE_NR,
};

enum coherence_event : uint8_t {
	NEED_ENDS,
	DOUBT_ARISES, /* the watch has ended, or has yet to begin */
	CHECK_IS_PUT_OFF,
	WATCH_TELLS,
	WATCH_VOUCHES,
	COHERENCE_EVENT_NR,
};

static const enum coherence_state moves[COHERENCE_STATE_NR][COHERENCE_EVENT_NR] = {
    /* The columns are in the order of the events. */
    [UNTRACKED] = {UNTRACKED, UNCHECKED, UNTRACKED, TOLD, VOUCHED_FOR},
    [UNCHECKED] = {UNTRACKED, UNCHECKED, UNTIL_LOCKED, TOLD, VOUCHED_FOR},
    [UNTIL_LOCKED] = {UNTRACKED, UNCHECKED, UNTIL_LOCKED, TOLD, VOUCHED_FOR},
    [TOLD] = {UNTRACKED, UNCHECKED, TOLD, TOLD, VOUCHED_FOR},
    [VOUCHED_FOR] = {UNTRACKED, UNCHECKED, VOUCHED_FOR, TOLD, VOUCHED_FOR},
};

struct coherence {
	struct node *node;
	struct dfs_watch watch;
	_Atomic bool filled;         /* the kernel may have valid pages */
	_Atomic bool writable;       /* it is in that list of the mount */
	_Atomic bool synced;         /* a program has called fsync() since its pages were dropped */
	_Atomic bool contended;      /* another node has changed the small file under its pages */
	_Atomic uint64_t changed_ns; /* the data of a small file is good only if it is newer */
	/* Under the lock of the mount's mappings: */
	_Atomic enum coherence_state state; /* only state_move() changes it */
	struct list of_unchecked, of_writable;
	_Atomic uint32_t doubt_nr;
	_Atomic uint64_t doubt_ended_ns; /* when it last left a state without a watch */
	_Atomic uint64_t ended_nr;       /* watches that libdfs has ended */
	uint64_t check_ns; /* when the next check is due; UINT64_MAX: a job is at it */
	uint64_t lapse_ns; /* when the lease of its last watch ends; 0: that is dealt with */
	_Atomic uint32_t futile_nr;
	/* Under the node's lock: */
	bool covering;                  /* the first load is getting the watch */
	uint32_t giving_nr;             /* jobs in entry_give_up() */
	off_t written_off, written_end; /* by writebacks since the last fsync() */
};

struct mappings {
	pthread_mutex_t lock;
	struct list unchecked;      /* no delegation vouches for their pages */
	struct list until_locked;   /* only a lock checks them */
	struct list writable;       /* they may have dirty pages */
	_Atomic uint32_t drop_nr;   /* jobs for which the release of a delegation waits */
	_Atomic bool is_probing;    /* a job finds out when delegations are to be had again */
	_Atomic uint64_t locked_ns; /* when a program last got a lock on the mount */
};

static void
coherence_init(void *state, struct node *n)
{
	struct coherence *m = state;

	m->node = n;
	m->filled = n->paged;
	list_init(&m->of_unchecked);
	list_init(&m->of_writable);
}

struct mechanism coherence_mechanism = {.bytes = sizeof(struct coherence), .init = coherence_init};

static struct coherence *
coherence_of(const struct opened *o)
{
	return mechanism_state(o, &coherence_mechanism);
}

int
mappings_init(struct dfuse *d)
{
	struct mappings *all = d->mappings = malloc(sizeof(*all));

	if (all == NULL)
		return ENOMEM;
	*all = (struct mappings){.lock = BRIEF_LOCK};
	list_init(&all->unchecked);
	list_init(&all->until_locked);
	list_init(&all->writable);
	return 0;
}

/* --- for the other mechanisms --- */

bool
mapping_has_pages(const struct opened *o)
{
	return coherence_of(o)->filled;
}

bool
mapping_is_writable(const struct opened *o)
{
	return coherence_of(o)->writable;
}

struct dfs_watch *
mapping_watch(const struct opened *o)
{
	return &coherence_of(o)->watch;
}

void
mapping_note_change(struct node *n)
{
	coherence_of(n->opened)->changed_ns = dfuse_now_ns();
	ahead_drop(n);
}

uint64_t
mapping_changed_ns(const struct node *n)
{
	return MAX(n->vol->d->mappings->locked_ns, coherence_of(n->opened)->changed_ns);
}

/* --- tracking --- */

static struct mappings *
mappings_lock(const struct node *n)
{
	pthread_mutex_lock(&n->vol->d->mappings->lock);
	return n->vol->d->mappings;
}

static void
mappings_unlock(struct mappings *all)
{
	pthread_mutex_unlock(&all->lock);
}

static bool
is_tracked(const struct coherence *m)
{
	return m->state != UNTRACKED;
}

/* Has the watch seen every change since the pages were right? */
static bool
is_covered(const struct coherence *m)
{
	const enum coherence_state state = m->state;

	return state == TOLD || state == VOUCHED_FOR;
}

bool
mapping_is_covered(const struct opened *o)
{
	return is_covered(coherence_of(o));
}

bool
mapping_is_covered_since(const struct opened *o, uint64_t ns)
{
	return is_covered(coherence_of(o)) && coherence_of(o)->doubt_ended_ns < ns;
}

/* The caller has the lock of the mount's mappings. The state decides which list the file is in. */
static void
state_move(struct mappings *all, struct coherence *m, enum coherence_event event)
{
	const enum coherence_state state = moves[m->state][event];

	m->doubt_nr += event == DOUBT_ARISES;
	if (!is_covered(m))
		m->doubt_ended_ns = dfuse_now_ns();
	m->state = state;
	if (state != UNCHECKED)
		m->lapse_ns = 0;
	list_del(&m->of_unchecked);
	if (state == UNCHECKED)
		list_push_back(&all->unchecked, &m->of_unchecked);
	else if (state == UNTIL_LOCKED || state == TOLD)
		list_push_back(&all->until_locked, &m->of_unchecked);
}

static void
event_note(struct coherence *m, enum coherence_event event)
{
	struct mappings *all = mappings_lock(m->node);

	state_move(all, m, event);
	mappings_unlock(all);
}

/* Record that the watch covers the pages, unless it has ended since doubt_nr was read. */
static void
covered_locked(struct coherence *m, uint32_t doubt_nr, bool is_vouched_for)
{
	struct mappings *all = mappings_lock(m->node);

	if (doubt_nr == m->doubt_nr)
		state_move(all, m,
			   is_vouched_for && m->watch.kind != WATCHES_PAGES ? WATCH_VOUCHES
									    : WATCH_TELLS);
	mappings_unlock(all);
}

/* With cache times, the user has given up seeing the changes of other nodes in time. A lock still
 * refreshes writable mappings, because an outdated page would lose those changes. */
static bool
is_coherent(const struct volume *vol)
{
	return others_may_write(vol) || (vol->d->conf.disable_caching && vol->dfs->epoch == 0);
}

/* Does a delegation vouch for the pages, and does dfuse know their version for when it ends? */
static bool
is_vouched_for_locked(struct node *n)
{
	if (obj_has_flag(n->obj, E_SMALL))
		return right_get(n, CACHED_INODE, RIGHT_IF_HELD).is_held &&
		       pages_are_good_locked(n);
	return n->data_ns != 0 && n->generation != 0 &&
	       n->generation == right_get(n, CACHED_ARRAY, RIGHT_IF_HELD).generation;
}

static void
untrack_locked(struct coherence *m)
{
	dfs_watch_end(m->node->vol->dfs, &m->watch);
	if (is_tracked(m))
		event_note(m, NEED_ENDS);
}

void
mapping_track_locked(struct node *n, bool again)
{
	struct opened *o = n->opened;
	struct coherence *m = coherence_of(o);
	const bool writable = n->paged && o->mapper_nr > 0;
	const bool may_be_mapped =
	    m->filled || dfuse_now_ns() < n->vol->d->mappings->locked_ns + LOCKING_S * SECOND_NS;
	const bool tracked = writable || (may_be_mapped && o->reader_nr > 0 && is_coherent(n->vol));
	const uint32_t doubt_nr = m->doubt_nr;

	if (writable != m->writable) {
		struct mappings *all = mappings_lock(n);

		list_del(&m->of_writable);
		if (writable)
			list_push_back(&all->writable, &m->of_writable);
		mappings_unlock(all);
		m->writable = writable;
		again = true;
	}
	if (tracked == is_tracked(m) && !again)
		return;
	if (!tracked)
		untrack_locked(m);
	else if (is_covered(m))
		covered_locked(m, doubt_nr, is_vouched_for_locked(n));
	else if (others_may_write(n->vol) && dfs_watch_begin(n->obj, &m->watch, m->filled) &&
		 is_vouched_for_locked(n))
		covered_locked(m, doubt_nr, true);
	else
		event_note(m, DOUBT_ARISES);
}

void
mapping_fill_locked(struct node *n)
{
	coherence_of(n->opened)->filled = true;
	interest_begin_locked(n);
	mapping_track_locked(n, true);
}

void
mapping_distrust_locked(struct node *n)
{
	struct coherence *m = coherence_of(n->opened);

	if (n->opened->mapper_nr == 0 && is_covered(m))
		event_note(m, DOUBT_ARISES);
	mapping_track_locked(n, true);
}

/* --- loads --- */

/* The file may have grown, or have left its entry, while the node had no watch. */
static void
cover_first(struct node *n)
{
	enum { ATTEMPT_NR = 8 };
	struct coherence *m = coherence_of(n->opened);

	/* The writebacks of two nodes would wait for each other's entry. */
	if (m->contended && n->opened->mapper_nr > 0 && obj_has_flag(n->obj, E_SMALL))
		(void)dfs_obj_prepare_array(n->obj);
	for (int i = 0; i < ATTEMPT_NR && !is_covered(m) && m->filled; i++) {
		uint32_t doubt_nr;
		bool is_watched, is_vouched_for;

		if (!obj_has_flag(n->obj, E_SMALL))
			dfs_watch_prepare(n->obj);
		if (!dfs_watch_obtain(n->obj, &m->watch, false))
			return;
		node_lock(n);
		doubt_nr = m->doubt_nr;
		is_watched = is_tracked(m) && dfs_watch_begin(n->obj, &m->watch, true);
		is_vouched_for = is_watched && is_vouched_for_locked(n);
		node_unlock(n);
		if (is_watched && !is_vouched_for) {
			mapping_note_change(n);
			size_follow(n, true);
		}
		node_lock(n);
		if (is_watched && is_tracked(m) && dfs_watch_is_current(n->obj, &m->watch))
			covered_locked(m, doubt_nr, is_vouched_for);
		node_unlock(n);
	}
}

void
mapping_cover(struct node *n, struct page_io *load)
{
	struct coherence *m = coherence_of(n->opened);

	told_note_load(n->opened);
	node_lock(n);
	while (m->covering) {
		page_io_set_waiting(n->opened, load, true);
		node_unlock(n);
		if (job_await(&m->covering) != 0)
			request_insist();
		node_lock(n);
	}
	if (!m->filled) {
		mapping_fill_locked(n);
		m->covering = is_tracked(m) && !is_covered(m) && others_may_write(n->vol);
		page_io_set_waiting(n->opened, load, m->covering);
	}
	if (m->covering) {
		node_unlock(n);
		cover_first(n);
		exclusive_join(n, false);
		node_lock(n);
		m->covering = false;
		job_wake(&m->covering);
	}
	load->waits = false;
	node_unlock(n);
}

/* --- dropping and checking --- */

int
pages_discard(struct node *n)
{
	struct coherence *m = coherence_of(n->opened);
	uint32_t io_nr;
	int rc;

	node_lock(n);
	io_nr = n->opened->bypass.page_io_nr;
	m->filled = m->synced = false;
	m->doubt_nr++;
	untrack_locked(m);
	pages_distrust_locked(n);
	node_unlock(n);
	rc = pages_drop_range(n, 0, UINT64_MAX);
	node_lock(n);
	if (rc == 0 && io_nr == n->opened->bypass.page_io_nr && list_empty(page_ios(n->opened)))
		n->paged = false;
	if (rc != 0) {
		m->filled = true;
		interest_lose_locked(n);
	}
	mapping_track_locked(n, rc != 0);
	node_unlock(n);
	return rc;
}

void
mapping_written_locked(struct node *n, off_t off, size_t len)
{
	struct coherence *m = coherence_of(n->opened);

	m->written_off = m->written_end != 0 ? MIN(m->written_off, off) : off;
	m->written_end = MAX(m->written_end, off + (off_t)len);
}

/* A mount without delegations would never keep a page, so it drops only those that were written. */
int
mapping_synced(struct node *n)
{
	struct coherence *m = coherence_of(n->opened);
	off_t off, end;

	node_lock(n);
	off = m->written_off;
	end = m->written_end;
	m->written_end = 0;
	node_unlock(n);
	m->synced = true;
	if (!n->paged || n->opened->mapper_nr == 0 || is_covered(m))
		return 0;
	if (!others_may_write(n->vol) || n->vol->dfs->delegs == NULL)
		return end != 0 ? pages_evict(n, off, end - off) : 0;
	return m->filled ? pages_discard(n) : 0;
}

bool
mapping_may_drop(const struct opened *o)
{
	return o->mapper_nr == 0 || coherence_of(o)->synced;
}

/* The watch comes first, so that no change can fall between the comparison and the watch. */
static void
check(struct node *n, bool for_lock)
{
	struct coherence *m = coherence_of(n->opened);
	struct mappings *all;
	uint32_t doubt_nr;
	bool watched, current;

	if (others_may_write(n->vol) && is_tracked(m))
		dfs_watch_prepare(n->obj);
	if (others_may_write(n->vol) && is_tracked(m) && m->filled)
		dfs_watch_obtain(n->obj, &m->watch, false);
	node_lock(n);
	mapping_track_locked(n, false);
	doubt_nr = m->doubt_nr;
	watched = is_tracked(m) && others_may_write(n->vol) &&
		  dfs_watch_begin(n->obj, &m->watch, m->filled);
	current =
	    !is_tracked(m) || (watched && is_vouched_for_locked(n)) || dfs_is_delaying(n->obj);
	node_unlock(n);
	if (!current && (for_lock || watched || mapping_may_drop(n->opened)))
		current = pages_compare(n, for_lock, watched);
	node_lock(n);
	mapping_track_locked(n, false);
	watched = watched && current && is_tracked(m) && dfs_watch_is_current(n->obj, &m->watch);
	if (watched)
		covered_locked(m, doubt_nr, true);
	all = mappings_lock(n);
	if (!for_lock)
		m->check_ns = watched ? 0 : dfuse_now_ns() + AGAIN_MS * MS_NS;
	mappings_unlock(all);
	if (!watched) /* the comparison may have found the file under another name */
		mapping_follow_locked(n);
	node_unlock(n);
	exclusive_join(n, true);
}

/* A file without pages waits for a lock. So does a writable mapping that can have no watch. */
static bool
check_is_put_off(struct node *n)
{
	struct coherence *m = coherence_of(n->opened);
	struct mappings *all;
	bool is_put_off;

	node_lock(n);
	is_put_off = !m->filled || is_covered(m) ||
		     (n->opened->mapper_nr > 0 &&
		      (!others_may_write(n->vol) || n->vol->dfs->delegs == NULL));
	all = mappings_lock(n);
	if (is_put_off)
		state_move(all, m, CHECK_IS_PUT_OFF);
	if (is_put_off || m->covering)
		m->check_ns = 0;
	mappings_unlock(all);
	is_put_off |= m->covering;
	node_unlock(n);
	return is_put_off;
}

/* A file that can never have a watch must not cost requests for as long as it is open. */
static bool
checks_are_futile(struct node *n)
{
	return (n->vol->dfs->delegs == NULL || obj_has_flag(n->obj, E_HANDED_OUT)) &&
	       n->opened->mapper_nr == 0 && ++coherence_of(n->opened)->futile_nr % FUTILE_MAX == 0;
}

static void
check_job(void *arg)
{
	struct node *n = arg;

	if (node_open(n) == 0) {
		if (n->paged && checks_are_futile(n))
			pages_discard(n);
		if (!check_is_put_off(n))
			check(n, false);
		node_close(n);
	}
	node_forget(n, 1);
}

void
mapping_resume(struct node *n)
{
	if (n->opened == NULL || node_open(n) != 0)
		return;
	if (n->opened->mapper_nr > 0 && dfs_obj_load(n->obj) == 0 && !check_is_put_off(n))
		check(n, false);
	node_close(n);
}

void
mapping_open(struct node *n)
{
	struct coherence *m = coherence_of(n->opened);
	bool is_unchecked;

	node_lock(n);
	if (!n->paged && !is_covered(m))
		m->filled = false;
	is_unchecked = !is_tracked(m);
	mapping_track_locked(n, false);
	is_unchecked &= is_tracked(m) && m->filled && !is_covered(m) && others_may_write(n->vol);
	node_unlock(n);
	if (is_unchecked && dfs_watch_obtain(n->obj, &m->watch, false))
		check(n, false);
	exclusive_join(n, true);
}

/* The page delegation comes first, so that the watch misses no change on its way. */
bool
mapping_watch_pages(struct node *n)
{
	struct coherence *m = coherence_of(n->opened);
	uint32_t doubt_nr;
	bool has_moved;

	node_lock(n);
	while (m->giving_nr > 0) { /* the entry would not hold up a write to the array */
		node_unlock(n);
		if (job_await(&m->giving_nr) != 0)
			request_insist();
		node_lock(n);
	}
	node_unlock(n);
	if (obj_has_flag(n->obj, E_SMALL) && dfs_obj_prepare_array(n->obj) != 0)
		return false;
	if (!is_tracked(m) || !m->filled || !dfs_watch_obtain(n->obj, &m->watch, false))
		return false;
	node_lock(n);
	doubt_nr = m->doubt_nr;
	has_moved = is_covered(m) && dfs_watch_is_current(n->obj, &m->watch) &&
		    dfs_watch_begin(n->obj, &m->watch, true);
	if (has_moved)
		covered_locked(m, doubt_nr, false);
	else if (is_tracked(m))
		event_note(m, DOUBT_ARISES);
	node_unlock(n);
	if (!has_moved)
		check(n, false);
	return is_covered(m) && m->watch.kind == WATCHES_PAGES;
}

/* --- the end of a watch --- */

struct ending {
	struct node *node;
	uint64_t until_ns; /* as in struct dfs_watch */
	bool is_entry_changing, is_changing;
};

static bool
is_awaited(const struct ending *e)
{
	return e->is_entry_changing || e->is_changing || e->until_ns != 0;
}

static bool
watch_continue(struct node *n, uint64_t until_ns)
{
	struct coherence *m = coherence_of(n->opened);
	uint32_t doubt_nr;

	if (until_ns == 0 || !dfs_watch_obtain(n->obj, &m->watch, true))
		return false;
	node_lock(n);
	doubt_nr = m->doubt_nr;
	if (is_tracked(m) && dfs_watch_begin(n->obj, &m->watch, m->filled) &&
	    dfuse_now_ns() < until_ns)
		covered_locked(m, doubt_nr, false);
	node_unlock(n);
	return is_covered(m);
}

/* A stop or a move ends the watches of many files, and writers no longer wait for their pages. One
 * of the files therefore keeps asking, and has all checked as soon as it gets a delegation. */
static void
delegations_probe(struct node *n)
{
	struct coherence *m = coherence_of(n->opened);
	struct dfuse *d = n->vol->d;
	bool has_one = false;
	struct list *pos;

	if (is_covered(m) || !dfs_watch_is_possible(n->obj) ||
	    atomic_exchange(&d->mappings->is_probing, true))
		return;
	for (int ms = 0; ms < AGAIN_MS && !has_one && is_tracked(m) && m->filled; ms += PROBE_MS) {
		if (d->leaving != LEAVING_NOT || serve_ending(d) ||
		    job_wait(m, PROBE_MS * MS_NS) != 0)
			break;
		has_one = dfs_watch_obtain(n->obj, &m->watch, false);
	}
	pthread_mutex_lock(&d->mappings->lock);
	d->mappings->is_probing = false;
	list_for_each (pos, &d->mappings->unchecked) {
		m = list_entry(pos, struct coherence, of_unchecked);
		m->check_ns = has_one && m->check_ns != UINT64_MAX ? 0 : m->check_ns;
	}
	mappings_unlock(d->mappings);
	mappings_check_due(d);
}

/* Nothing tells which bytes of a small file the other node changes, so the earlier stores have to
 * reach the servers first. A write of this node that is under way may have recalled that node, and
 * be waiting for its stores in the same way. So may a writeback that cannot overtake. */
static void
entry_give_up(struct node *n)
{
	struct opened *o = n->opened;
	struct coherence *m = coherence_of(o);
	bool is_writing;

	node_lock(n);
	is_writing = (has_page_io_locked(o, PAGE_IO_WRITEBACK) && !dfs_may_overtake(n->obj)) ||
		     has_page_io_locked(o, PAGE_IO_DIRECT) || has_page_io_locked(o, PAGE_IO_CACHED);
	m->giving_nr++;
	node_unlock(n);
	pages_discard(n);
	node_lock(n);
	if (!is_writing)
		writebacks_stored_await_locked(n);
	m->giving_nr--;
	node_unlock(n);
	job_wake(&m->giving_nr);
}

/* A change that has recalled the file is still to come, so a check would not find it. */
static void
ending_run(void *arg)
{
	const struct ending e = *(struct ending *)arg;
	struct node *n = e.node;
	const bool is_open = node_open(n) == 0;
	struct mappings *all;

	free(arg);
	if (is_open && e.is_entry_changing && e.is_changing && e.until_ns == 0)
		coherence_of(n->opened)->contended = true;
	if (is_open && !watch_continue(n, e.until_ns)) {
		if (e.is_entry_changing &&
		    (e.is_changing || e.until_ns != 0 || dfs_may_overtake(n->obj)))
			entry_give_up(n);
		else if (e.is_entry_changing || (e.is_changing && mapping_may_drop(n->opened)))
			pages_discard(n);
	}
	all = mappings_lock(n);
	all->drop_nr -= is_awaited(&e);
	mappings_unlock(all);
	job_wake(&all->drop_nr);
	if (is_open && !check_is_put_off(n)) {
		check(n, false);
		delegations_probe(n);
	}
	if (is_open) {
		exclusive_join(n, true);
		node_close(n);
	}
	node_forget(n, 1);
}

static void
ending_start(struct coherence *m, struct ending like)
{
	struct dfuse *d = m->node->vol->d;
	struct ending *e = NULL;
	struct mappings *all;

	event_note(m, DOUBT_ARISES);
	if (m->filled && d->leaving == LEAVING_NOT && !serve_ending(d))
		e = malloc(sizeof(*e));
	if (e == NULL)
		return;
	*e = like;
	all = mappings_lock(m->node);
	if (job_start(ending_run, e) == 0) {
		node_ref(m->node);
		all->drop_nr += is_awaited(&like);
	} else {
		free(e);
	}
	mappings_unlock(all);
}

void
mapping_watch_ended(void *vol, struct dfs_watch *watch, bool is_changing)
{
	struct coherence *m = container_of(watch, struct coherence, watch);
	struct mappings *all;

	m->ended_nr++;
	ending_start(m, (struct ending){.node = m->node,
					.until_ns = is_covered(m) ? watch->until_ns : 0,
					.is_entry_changing = watch->is_entry_changing,
					.is_changing = is_changing});
	all = mappings_lock(m->node);
	if (m->state == UNCHECKED && m->filled && m->lapse_ns == 0)
		m->lapse_ns = watch->lease_ns;
	mappings_unlock(all);
}

uint64_t
mapping_tenure_locked(const struct node *n)
{
	const struct coherence *m = coherence_of(n->opened);

	if (daos_obj_id_is_nil(m->watch.by) || m->watch.kind != WATCHES_PAGES ||
	    !dfs_watch_is_current(n->obj, &m->watch))
		return 0;
	return m->ended_nr + 1;
}

void
mapping_follow_locked(struct node *n)
{
	struct coherence *m = n->opened != NULL ? coherence_of(n->opened) : NULL;

	if (m == NULL || !is_tracked(m) || daos_obj_id_is_nil(m->watch.by) ||
	    m->watch.kind != WATCHES_ENTRY || dfs_watch_is_current(n->obj, &m->watch))
		return;
	dfs_watch_end(n->vol->dfs, &m->watch);
	ending_start(m, (struct ending){.node = n});
}

void
mapping_moved(struct node *n)
{
	struct coherence *m;

	if (n->opened == NULL || !others_may_write(n->vol) || !obj_has_flag(n->obj, E_SMALL) ||
	    node_open(n) != 0)
		return;
	m = coherence_of(n->opened);
	if (is_tracked(m) && m->filled && !is_covered(m) && !dfs_is_delaying(n->obj))
		pages_discard(n);
	node_close(n);
}

void
mappings_recalls_await(struct dfuse *d)
{
	const uint64_t until_ns = dfuse_now_ns() + DELEG_LEASE_MS * MS_NS;

	while (d->mappings->drop_nr > 0 && dfuse_now_ns() < until_ns)
		if (job_await(&d->mappings->drop_nr) != 0)
			request_insist();
}

/* --- all files --- */

uint64_t
mappings_lapse(struct dfuse *d)
{
	uint64_t next_ns = UINT64_MAX, now_ns;
	uint32_t job_nr = 0;
	struct list *pos;

	for (struct volume *vol = NULL; (vol = volume_next(d, vol)) != NULL;) {
		const uint64_t end_ns = dfs_watches_expire(vol->dfs);

		next_ns = MIN(next_ns, end_ns);
	}
	now_ns = dfuse_now_ns();
	pthread_mutex_lock(&d->mappings->lock);
	list_for_each (pos, &d->mappings->unchecked) {
		struct coherence *m = list_entry(pos, struct coherence, of_unchecked);

		if (m->lapse_ns == 0 || d->leaving != LEAVING_NOT)
			continue;
		if (now_ns < m->lapse_ns || job_nr == CHECK_JOBS_MAX) {
			next_ns = MIN(next_ns, MAX(m->lapse_ns, now_ns + PROBE_MS * MS_NS));
		} else if (job_start(lapse_run, m->node) == 0) {
			node_ref(m->node);
			m->lapse_ns = 0;
			job_nr++;
		}
	}
	mappings_unlock(d->mappings);
	return next_ns;
}

void
mappings_check_due(struct dfuse *d)
{
	const uint64_t now_ns = dfuse_now_ns();
	uint32_t job_nr = 0;
	struct list *pos;

	pthread_mutex_lock(&d->mappings->lock);
	list_for_each (pos, &d->mappings->unchecked) {
		struct coherence *m = list_entry(pos, struct coherence, of_unchecked);

		if (d->leaving != LEAVING_NOT || job_nr == CHECK_JOBS_MAX)
			break;
		if (now_ns < m->check_ns || job_start(check_job, m->node) != 0)
			continue;
		node_ref(m->node);
		m->check_ns = UINT64_MAX;
		job_nr++;
	}
	mappings_unlock(d->mappings);
}

void
mappings_collect_writable(struct dfuse *d, const struct node *except, struct node_set *set)
{
	const struct list *pos;

	pthread_mutex_lock(&d->mappings->lock);
	list_for_each (pos, &d->mappings->writable) {
		struct node *n = list_entry(pos, const struct coherence, of_writable)->node;

		if (n != except)
			node_set_add(set, n);
	}
	mappings_unlock(d->mappings);
}

static int
checks_run(void *arg, uint32_t worker)
{
	struct node_set *set = arg;

	while (set->next < set->nr) {
		struct node *n = set->v[set->next++];

		if (node_open(n) == 0) {
			check(n, true);
			node_close(n);
		}
		node_forget(n, 1);
	}
	return 0;
}

static void
handle_track(struct handle *h, void *arg)
{
	mapping_track_locked(h->node, false);
}

static void
unchecked_add(struct node_set *set, const struct list *list, const struct node *except)
{
	const struct list *pos;

	list_for_each (pos, list) {
		struct node *n = list_entry(pos, const struct coherence, of_unchecked)->node;

		if (n != except)
			node_set_add(set, n);
	}
}

void
mappings_refresh(struct node *n)
{
	const uint64_t now_ns = dfuse_now_ns();
	struct dfuse *d = n->vol->d;
	struct node_set set = {0};
	struct mappings *all;

	dfuse_lock(d);
	if (atomic_exchange(&d->mappings->locked_ns, now_ns) + LOCKING_S * SECOND_NS / 2 < now_ns)
		handles_visit(d, handle_track, NULL);
	dfuse_unlock(d);
	for (struct volume *vol = NULL; (vol = volume_next(d, vol)) != NULL;)
		dfs_watches_expire(vol->dfs);
	all = mappings_lock(n);
	unchecked_add(&set, &all->unchecked, n);
	unchecked_add(&set, &all->until_locked, n);
	mappings_unlock(all);
	if (set.nr <= 1 || dc_together(MIN(set.nr, AT_ONCE), checks_run, &set) != 0)
		checks_run(&set, 0);
	free(set.v);
}
