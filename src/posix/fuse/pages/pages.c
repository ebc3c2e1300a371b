/*
 * The kernel's pages of a file. They need no recall: without attributes the kernel asks dfuse
 * before each read, and dfuse first drops the pages if the file may have changed.
 */
#include "posix/fuse/pages/pages.h"

#include <stdlib.h>
#include <unistd.h>

#include "client/dfs/mount/resume.h"
#include "posix/fuse/rights.h"
#include "posix/fuse/serve/serve.h"

/* Under the node's lock. */
struct refreshes {
	uint32_t nr;          /* requests that may be about to send a notification */
	uint32_t distrust_nr; /* calls of pages_distrust() */
};

struct mechanism pages_mechanism = {.bytes = sizeof(struct refreshes)};

static struct refreshes *
refreshes_of(const struct opened *o)
{
	return mechanism_state(o, &pages_mechanism);
}

struct file_state
file_state_known(struct node *n, uint64_t asked_ns)
{
	struct file_state state = {.asked_ns = asked_ns};
	struct stat st = {0};

	dfs_obj_known(n->obj, &state.known);
	if (!dfs_delay_stat(n->obj, &st))
		dfs_stat_known(n->obj, &st);
	state.size = st.st_size;
	return state;
}

/*
 * The version of an array is its size and its newest epoch, which can miss a write whose target has
 * a slower clock. It therefore counts only if it was noted under a delegation, which every later
 * writer has had to recall, or by dfs_version_fix().
 */
static bool
is_same_locked(const struct node *n, const struct dfs_known *known)
{
	bool same = n->data_ns != 0 && n->version == known->version;

	if ((known->e.flags & E_SMALL) != 0 || !others_may_write(n->vol))
		return same;
	return n->generation != 0 && (known->e.flags & E_HANDED_OUT) == 0 &&
	       (same || n->generation == known->generation);
}

bool
pages_are_good_locked(struct node *n)
{
	struct dfs_known known;

	dfs_obj_known(n->obj, &known);
	return is_same_locked(n, &known);
}

void
pages_version_follow_locked(struct node *n)
{
	struct dfs_known known;

	if (!n->paged || n->opened == NULL || !others_may_write(n->vol))
		return;
	dfs_obj_known(n->obj, &known);
	if (is_same_locked(n, &known))
		n->version = known.version;
	else
		mapping_track_locked(n, true);
}

uint64_t
pages_generation(struct node *n, bool obtain)
{
	return others_may_write(n->vol) && !obj_has_flag(n->obj, E_SMALL | E_DELAYED)
		   ? right_get(n, CACHED_ARRAY, obtain ? RIGHT_OBTAIN : RIGHT_IF_HELD).generation
		   : 0;
}

static void
version_note_locked(struct node *n, const struct dfs_known *known)
{
	if (known->generation != 0 || !is_same_locked(n, known))
		n->generation = known->generation;
	n->data_ns = dfuse_now_ns();
	n->version = known->version;
}

bool
pages_still_good(struct node *n)
{
	struct dfs_known known;
	bool good;

	dfs_obj_known(n->obj, &known);
	node_lock(n);
	good = is_same_locked(n, &known) &&
	       (double)(dfuse_now_ns() - n->data_ns) / SECOND_NS < n->vol->cache.data;
	version_note_locked(n, &known);
	node_unlock(n);
	return good;
}

void
pages_distrust_locked(struct node *n)
{
	n->generation = n->data_ns = 0;
	refreshes_of(n->opened)->distrust_nr++;
	mapping_distrust_locked(n);
}

void
pages_distrust(struct node *n)
{
	node_lock(n);
	pages_distrust_locked(n);
	node_unlock(n);
}

/* A load that finds the file shorter needs two attempts. */
int
pages_evict(struct node *n, off_t off, off_t len)
{
	node_lock(n);
	for (int attempt = 0; attempt < 2 && has_shrunk_locked(n->opened); attempt++) {
		node_unlock(n);
		writebacks_await(n->vol->d);
		node_lock(n);
		page_ios_await_locked(n, PAGE_IO_LOAD);
		size_await_locked(n);
	}
	node_unlock(n);
	return notify_range(n, off, len);
}

/* A notification would make the kernel ignore the answer, which alone can lower the size at once.
 * With a new size the kernel drops the pages by itself. */
static bool
is_left_to_answer_locked(const struct node *n, uint64_t size)
{
	return n->size.too_large && !size_lower_is_due_locked(n) && size >= n->size.newest &&
	       size < n->size.most && n->changed_ns < request_began_ns() &&
	       !is_notifying(n->opened) && list_empty(page_ios(n->opened));
}

/* With the smaller size the kernel would clear the rest of the last page, which sendfile() may have
 * in its pipe. */
static bool
must_cut_locked(const struct node *n)
{
	return n->size.too_large && n->paged && n->opened->reader_nr > 0 &&
	       (n->opened->cached_nr == 0 ||
		(!size_lower_is_due_locked(n) && n->size.newest % getpagesize() != 0));
}

/* The version counts only once the pages are gone, because other requests rely on it at once. */
static int
refresh_once(struct node *n, struct file_state *state, enum refresh_for purpose)
{
	const bool checks = purpose != FOR_STAT && purpose != FOR_SEEK && others_may_write(n->vol);
	bool stale, paged, left, alone, cuts;
	struct opened *o = n->opened;
	struct refreshes *r = refreshes_of(o);
	uint32_t io_nr, distrust_nr;
	uint64_t least;
	int rc = 0;

	node_lock(n);
	if (has_shrunk_locked(o))
		rc = size_await_locked(n);
	if (state->asked_ns == 0)
		state->size = n->size.newest;
	size_found_locked(n, state->size, state->asked_ns);
	cuts = purpose != FOR_SEEK && must_cut_locked(n);
	left =
	    rc == 0 && purpose != FOR_MAPPING && !cuts && is_left_to_answer_locked(n, state->size);
	alone = left && !is_being_written_locked(o) && !has_other_askers_locked(o) &&
		!is_overtaken_locked(o);
	if (checks && n->paged && o->lock_session == 0 && has_other_askers_locked(o))
		left = false; /* if the answer were overtaken, the old pages would be read */
	if (left)
		state->setting = size_leave_to_answer_locked(n, state->size, alone);
	size_expect_locked(n, state->size, state->asked_ns);
	least = n->size.least;
	stale = (checks || state->size > least) && !is_same_locked(n, &state->known);
	paged = n->paged;
	io_nr = o->bypass.page_io_nr;
	distrust_nr = r->distrust_nr;
	r->nr += !left && rc == 0;
	node_unlock(n);
	if (stale || left)
		node_outdated(n);
	if (left || rc != 0)
		return rc;
	if (paged && (stale || cuts || state->size > least))
		rc = pages_evict(n, stale ? 0 : (off_t)least, 0);
	if (rc == 0 && state->size > least)
		rc = size_raise(n, state->size, state->asked_ns);
	node_lock(n);
	if (rc == 0 && stale && io_nr == o->bypass.page_io_nr)
		n->paged = false;
	if (rc == 0 && checks && distrust_nr == r->distrust_nr)
		version_note_locked(n, &state->known);
	if (--r->nr == 0 && has_shrunk_locked(o))
		job_wake(&r->nr);
	/* A short read has to lower the size, and the kernel ignores it after a notification. */
	if (rc == 0 && purpose == FOR_MAPPING && has_shrunk_locked(o) &&
	    n->size.most > n->size.newest)
		none_await_locked(&n->lock, &r->nr);
	/* The kernel will ignore this answer, and the request may be that of a seek to the end. */
	if (rc == 0 && cuts && purpose == FOR_READ && n->vol->d->device == 0) {
		n->size.too_large &= !n->paged; /* the next attempt must not cut again */
		rc = EINTR;
	}
	node_unlock(n);
	return rc;
}

int
pages_refresh(struct node *n, struct file_state *state, enum refresh_for purpose)
{
	struct stat st;
	bool in_use;
	int rc;

	node_lock(n);
	in_use = n->opened != NULL || n->paged;
	node_unlock(n);
	rc = in_use ? node_open(n) : 0;
	if (!in_use || rc != 0)
		return rc;
	while (rc == 0 && (rc = refresh_once(n, state, purpose)) == EAGAIN) {
		uint64_t asked_ns = dfuse_now_ns();

		rc = dfs_ostat(n->vol->dfs, n->obj, &st);
		*state = file_state_known(n, asked_ns);
	}
	node_close(n);
	return rc;
}

int
pages_extend(struct node *n, uint64_t size)
{
	uint64_t least;
	bool paged;
	int rc;

	node_lock(n);
	size_extension_begin_locked(n, size);
	least = n->size.least;
	paged = n->paged;
	node_unlock(n);
	rc = paged && size > least ? pages_evict(n, (off_t)least, 0) : 0;
	return rc == 0 && size > least ? size_raise(n, size, UINT64_MAX) : rc;
}

/* A successor has yet to store the dirty pages that it has found. */
static _Atomic bool has_inherited_stores;

static void
resumed_add(struct handle *h, void *set)
{
	node_set_add(set, h->node);
}

static void
resumed_refresh(void *arg)
{
	struct node_set set = {0};
	struct dfuse *d = arg;

	handles_visit(d, resumed_add, &set);
	for (size_t i = 0; i < set.nr && !serve_ending(d) && d->leaving == LEAVING_NOT; i++)
		mapping_resume(set.v[i]);
	has_inherited_stores = false;
	job_wake(&has_inherited_stores);
	while (set.next < set.nr) {
		uint64_t asked_ns = dfuse_now_ns();
		struct node *n = set.v[set.next++];

		if (!serve_ending(d) && d->leaving == LEAVING_NOT && n->opened != NULL &&
		    n->size.newest == 0 && dfs_obj_load(n->obj) == 0) {
			struct file_state state = file_state_known(n, asked_ns);

			pages_refresh(n, &state, FOR_MAPPING);
		}
		node_forget(n, 1);
	}
	free(set.v);
}

void
pages_resume(struct dfuse *d)
{
	has_inherited_stores = true;
	if (job_start(resumed_refresh, d) != 0)
		has_inherited_stores = false;
}

int
pages_resume_await(void)
{
	int rc = 0;

	while (rc == 0 && has_inherited_stores)
		rc = job_await(&has_inherited_stores);
	return rc;
}
