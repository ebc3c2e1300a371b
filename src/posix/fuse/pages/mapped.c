/*
 * Dropping the pages of a mapping that a program writes, when other nodes may change its file.
 *
 * dfuse cannot tell the changes in an outdated page if they overlap those of another node. Nodes
 * that take turns, and call msync() at the end of each, therefore have to load their pages again.
 */
#include "posix/fuse/pages/pages.h"

void
mapping_note(struct node *n, uint64_t generation)
{
	if (!others_may_write(n->vol) || !n->vol->dfs->delegates)
		return;
	dfuse_lock(n->vol->d);
	n->opened->mapped_generation = generation;
	n->opened->mapped_in_doubt |= generation == 0;
	if (generation != 0)
		n->vol->d->has_mappings = true;
	dfuse_unlock(n->vol->d);
}

int
mapping_synced(struct node *n)
{
	bool in_doubt;

	dfuse_lock(n->vol->d);
	in_doubt = n->opened->mapped_in_doubt;
	n->opened->mapped_in_doubt = false;
	dfuse_unlock(n->vol->d);
	return in_doubt ? pages_evict(n, 0, 0) : 0;
}

/* A delegation that has only lapsed comes back with the same generation. */
static void
mapping_check(void *arg)
{
	struct node *n = arg;
	uint64_t generation;

	dfuse_lock(n->vol->d);
	generation = n->opened->mapped_generation;
	n->opened->mapped_generation = 0;
	dfuse_unlock(n->vol->d);
	if (generation != 0 && generation == dfs_obj_cover(n->obj, true))
		mapping_note(n, generation);
	else if (generation != 0)
		pages_evict(n, 0, 0);
	dfuse_lock(n->vol->d);
	n->vol->d->mapping_check_nr--;
	dfuse_unlock(n->vol->d);
	job_wake(&n->vol->d->mapping_check_nr);
	node_close(n);
}

void
mappings_tend(struct dfuse *d, bool waits)
{
	bool any = false;
	struct list *pos;

	if (!d->has_mappings || d->leaving != LEAVING_NOT)
		return;
	dfuse_lock(d);
	list_for_each (pos, &d->handles) {
		struct node *n = list_entry(pos, struct handle, link)->node;
		struct opened *o = n->opened;

		if (o->mapped_generation == 0 || o->mapper_nr == 0)
			continue;
		any = true;
		if (o->mapped_generation != dfs_obj_cover(n->obj, false) &&
		    job_start(mapping_check, n) == 0) {
			o->handle_nr++;
			n->refs++;
			d->mapping_check_nr++;
		}
	}
	d->has_mappings = any || d->mapping_check_nr > 0;
	if (waits)
		none_await_locked(d, &d->mapping_check_nr);
	dfuse_unlock(d);
}
