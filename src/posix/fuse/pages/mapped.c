/*
 * Dropping the pages of a writable mapping when other nodes may change its file.
 *
 * dfuse cannot tell the changes in an outdated page if they overlap those of another node. Nodes
 * that take turns, and call msync() at the end of each, therefore have to load their pages again.
 */
#include <sys/param.h>

#include "posix/fuse/pages/pages.h"

uint64_t
pages_generation(struct node *n, bool obtain)
{
	return others_may_write(n->vol) && !obj_has_flag(n->obj, E_SMALL | E_DELAYED)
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
int
mapping_drop(struct node *n)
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
		m.generation = n->opened->synced_generation;
	node_unlock(n);
	if (!may_be_mapped)
		return 0;
	if (!others_may_write(n->vol) || n->vol->dfs->delegs == NULL)
		return written_pages_drop(n);
	generation = pages_generation(n, true);
	if (m.in_doubt || generation == 0 || generation != (m.generation ?: n->generation))
		return mapping_drop(n);
	node_lock(n);
	n->opened->synced_generation = generation;
	mapping_track_locked(n, true);
	node_unlock(n);
	return 0;
}
