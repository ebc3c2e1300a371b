/*
 * Dropping the pages of a mapping when other nodes may change its file.
 *
 * dfuse cannot tell the changes in an outdated page if they overlap those of another node. Nodes
 * that take turns, and call msync() at the end of each, therefore have to load their pages again.
 *
 * The kernel asks for nothing before it uses a mapped page, and does not say which files are
 * mapped. The pages of every file that is open only for reading therefore go when its delegation is
 * recalled. Without a delegation, dfuse polls the file. It leaves a writable mapping alone:
 * the kernel would also drop the pages that a direct read or an adapter is filling.
 */
#include <sys/param.h>

#include "posix/fuse/pages/pages.h"

enum { POLL_MS = 3000, POLLS_AT_ONCE = 1024 };

uint64_t
pages_generation(struct node *n, bool obtain)
{
	struct dfs_known known;

	dfs_obj_known(n->obj, &known);
	return others_may_write(n->vol) && (known.e.flags & (E_SMALL | E_DELAYED)) == 0
		   ? dfs_obj_cover(n->obj, obtain)
		   : 0;
}

void
mapping_note(struct node *n, uint64_t generation, off_t written_off, size_t written_len)
{
	struct mapped_pages *m = &n->opened->mapped;

	node_lock(n);
	m->in_doubt |= generation == 0 || (m->generation != 0 && m->generation != generation);
	m->generation = generation;
	if (written_len > 0) {
		m->written_off =
		    m->written_end != 0 ? MIN(m->written_off, written_off) : written_off;
		m->written_end = MAX(m->written_end, written_off + (off_t)written_len);
	}
	node_unlock(n);
	if (written_len > 0)
		job_wake(&n->opened->mapped_drop_nr);
}

static void
watch(struct node *n, uint64_t generation)
{
	node_lock(n);
	n->opened->mapped_generation = generation;
	node_unlock(n);
}

static void
drops_run(void *arg)
{
	struct node *n = arg;
	struct opened *o = n->opened;

	node_lock(n);
	while (o->mapped_drop_nr > 0) {
		uint32_t nr = o->mapped_drop_nr;

		node_unlock(n);
		pages_evict(n, 0, 0);
		node_lock(n);
		o->mapped_drop_nr -= nr;
	}
	node_unlock(n);
	job_wake(&o->mapped_drop_nr);
	node_close(n);
}

/* The range stays on record meanwhile, so that the msync() of another process waits too. */
static int
written_pages_drop(struct node *n)
{
	struct opened *o = n->opened;
	struct mapped_pages m;
	uint64_t written_ns;
	int rc;

	node_lock(n);
	m = o->mapped;
	written_ns = o->written_back_ns;
	node_unlock(n);
	rc = m.written_end != 0 ? pages_evict(n, m.written_off, m.written_end - m.written_off) : 0;
	node_lock(n);
	if (rc == 0 && written_ns == o->written_back_ns && m.written_off == o->mapped.written_off &&
	    m.written_end == o->mapped.written_end)
		o->mapped.written_end = 0;
	node_unlock(n);
	return rc;
}

/* The kernel stores dirty pages one at a time before it drops them, which can take minutes. The
 * first writeback therefore ends the wait for the pages that were only read. */
static int
pages_drop(struct node *n)
{
	int rc = written_pages_drop(n);
	const uint64_t began_ns = dfuse_now_ns();
	struct opened *o = n->opened;

	if (rc != 0)
		return rc;
	node_lock(n);
	if (o->mapped_drop_nr == 0 && (rc = job_start(drops_run, n)) == 0) {
		o->handle_nr++;
		n->refs++;
	}
	o->mapped_drop_nr += rc == 0;
	while (rc == 0 && o->mapped_drop_nr > 0 && o->written_back_ns < began_ns) {
		node_unlock(n);
		rc = job_await(&o->mapped_drop_nr);
		node_lock(n);
	}
	node_unlock(n);
	return rc;
}

/* A mount without delegations would never keep a page, so it drops only those that were written. */
int
mapping_synced(struct node *n)
{
	struct mapped_pages m;
	uint64_t generation;
	bool may_be_mapped;

	node_lock(n);
	m = n->opened->mapped;
	n->opened->mapped.generation = 0;
	n->opened->mapped.in_doubt = false;
	may_be_mapped = n->paged && n->opened->mapper_nr > 0;
	if (m.generation == 0)
		m.generation = n->opened->mapped_generation;
	node_unlock(n);
	if (!may_be_mapped)
		return 0;
	if (!others_may_write(n->vol) || n->vol->dfs->delegs == NULL)
		return written_pages_drop(n);
	generation = pages_generation(n, true);
	if (m.in_doubt || generation == 0 || generation != (m.generation ?: n->generation))
		return pages_drop(n);
	watch(n, generation);
	return 0;
}

static void
check_end(struct node *n)
{
	dfuse_lock(n->vol->d);
	n->vol->d->mapping_check_nr--;
	dfuse_unlock(n->vol->d);
	job_wake(&n->vol->d->mapping_check_nr);
	node_close(n);
}

/* A delegation that has only lapsed comes back with the same generation. */
static void
mapping_check(void *arg)
{
	struct node *n = arg;
	uint64_t generation;

	node_lock(n);
	generation = n->opened->mapped_generation;
	n->opened->mapped_generation = 0;
	node_unlock(n);
	if (generation != 0 && generation == dfs_obj_cover(n->obj, true))
		watch(n, generation);
	else if (generation != 0)
		pages_drop(n);
	check_end(n);
}

/* The change that has recalled the delegation is still to come, so a poll would not find it. */
static void
reader_recall(void *arg)
{
	struct node *n = arg;

	if (pages_generation(n, true) != n->generation) {
		pages_distrust(n);
		pages_evict(n, 0, 0);
	}
	check_end(n);
}

/* The version can miss a write (pages.c), so a new delegation drops the pages too. */
static void
reader_poll(void *arg)
{
	struct node *n = arg;
	const uint64_t generation = pages_generation(n, true), asked_ns = dfuse_now_ns();
	struct file_state state;
	struct stat st;
	bool changed;

	if ((generation == 0 || generation != n->generation) &&
	    dfs_ostat(n->vol->dfs, n->obj, &st) == 0) {
		state = file_state_known(n, asked_ns);
		node_lock(n);
		changed = n->data_ns == 0 || n->version != state.known.version;
		node_unlock(n);
		if (changed && !others_may_write(n->vol) && !pages_still_good(n))
			pages_evict(n, 0, 0);
		else if (changed || generation != 0)
			pages_refresh(n, &state, FOR_MAPPING);
	}
	node_lock(n);
	n->opened->polled_ns = dfuse_now_ns();
	node_unlock(n);
	node_close(n);
}

struct round {
	bool of_recall;
	uint32_t poll_nr;
};

static bool
job_start_locked(void (*fn)(void *arg), struct node *n)
{
	if (job_start(fn, n) != 0)
		return false;
	n->opened->handle_nr++;
	n->refs++;
	return true;
}

/* A read() checks the pages too, and sets data_ns. */
static void
poll_if_due(struct node *n, struct round *r)
{
	struct opened *o = n->opened;

	if (!r->of_recall && MAX(o->polled_ns, n->data_ns) < dfuse_now_ns() - POLL_MS * MS_NS &&
	    r->poll_nr++ < POLLS_AT_ONCE && job_start_locked(reader_poll, n))
		o->polled_ns = UINT64_MAX;
}

static void
reader_maintain(struct node *n, struct round *r)
{
	const uint64_t generation = n->generation;
	struct opened *o = n->opened;

	if (generation != 0 && generation == dfs_obj_cover(n->obj, false)) {
		o->ended_generation = 0;
	} else if (r->of_recall) {
		if (generation == 0 || generation == o->ended_generation)
			return;
		o->ended_generation = generation;
		n->vol->d->mapping_check_nr += job_start_locked(reader_recall, n);
	} else {
		poll_if_due(n, r);
	}
}

static void
mapping_maintain(struct handle *h, void *round)
{
	struct node *n = h->node;
	struct opened *o = n->opened;
	const bool is_read = o->mapper_nr == 0 && o->reader_nr > 0 && n->paged;

	if (is_read && others_may_write(n->vol))
		reader_maintain(n, round);
	else if (is_read && n->vol->d->conf.disable_caching && n->vol->dfs->epoch == 0)
		poll_if_due(n, round);
	else if (o->mapper_nr > 0 && o->mapped_generation != 0 &&
		 o->mapped_generation != dfs_obj_cover(n->obj, false))
		n->vol->d->mapping_check_nr += job_start_locked(mapping_check, n);
}

void
mappings_maintain(struct dfuse *d, bool of_recall)
{
	if (d->leaving != LEAVING_NOT)
		return;
	dfuse_lock(d);
	handles_visit(d, mapping_maintain, &(struct round){.of_recall = of_recall});
	if (of_recall)
		none_await_locked(&d->lock, &d->mapping_check_nr);
	dfuse_unlock(d);
}
