/* See holes.h. The pages that a write has put into the cache are data anyway. */
#include "posix/fuse/pages/holes.h"

#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/dfs/data/seek.h"
#include "posix/fuse/delay.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pages/range_set.h"
#include "posix/fuse/serve/serve.h"

/* Under the node's lock. */
struct holes {
	struct range_set *mappable; /* may be NULL */
};

static void
holes_fini(void *state)
{
	free(((struct holes *)state)->mappable);
}

struct mechanism holes_mechanism = {.bytes = sizeof(struct holes), .fini = holes_fini};

static struct holes *
holes_of(const struct opened *o)
{
	return mechanism_state(o, &holes_mechanism);
}

/* Without a set, the pages of an earlier open may be anywhere. */
static struct range_set
mappable_get_locked(const struct node *n)
{
	struct holes *holes = holes_of(n->opened);

	if (holes->mappable != NULL)
		return *holes->mappable;
	return (struct range_set){.nr = n->has_mappable, .v = {RANGE_ALL}};
}

void
holes_note_load(struct node *n, const struct page_io *load)
{
	struct holes *holes = holes_of(n->opened);
	struct range_set *set;

	if (!load->recorded)
		return;
	node_lock(n);
	if (holes->mappable == NULL && (set = malloc(sizeof(*set))) != NULL) {
		*set = mappable_get_locked(n);
		holes->mappable = set;
	}
	if (holes->mappable != NULL)
		range_set_add(holes->mappable,
			      (struct deleg_range){load->off, load->off + load->size});
	n->has_mappable = true;
	node_unlock(n);
}

void
holes_forget_locked(struct node *n)
{
	struct holes *holes = holes_of(n->opened);

	n->has_mappable = false;
	if (holes->mappable != NULL)
		holes->mappable->nr = 0;
}

bool
holes_may_be_filled_locked(const struct node *n)
{
	return n->opened != NULL && n->opened->mapper_nr > 0 && n->paged && n->has_mappable;
}

/* A page that has gone may still be on its way to the servers. */
static struct range_set
unstored_get(struct node *n)
{
	struct range_set set = {};

	node_lock(n);
	if (holes_may_be_filled_locked(n))
		set = mappable_get_locked(n);
	node_unlock(n);
	if (n->opened->mapper_nr == 0)
		return set;
	writebacks_await(n->vol->d);
	node_lock(n);
	page_ios_await_locked(n, PAGE_IO_WRITEBACK);
	node_unlock(n);
	return set;
}

static int
stored_seek(struct handle *h, uint64_t off, int whence, uint64_t *ret_off)
{
	return delay_drain(h->node)
		   ?: dfs_seek_blocks(h->node->vol->dfs, h->obj, off, whence, ret_off);
}

static int
data_seek(struct handle *h, const struct range_set *unstored, uint64_t off, uint64_t *ret_off)
{
	const struct deleg_range next = range_set_next(unstored, off);
	const uint64_t first = MAX(next.off, off);
	const int rc = stored_seek(h, off, SEEK_DATA, ret_off);

	if (next.end == 0 || (rc != 0 && rc != ENXIO))
		return rc;
	if (first >= (rc == 0 ? *ret_off : file_state_known(h->node, 0).size))
		return rc;
	*ret_off = first;
	return 0;
}

static int
hole_seek(struct handle *h, const struct range_set *unstored, uint64_t off, uint64_t *ret_off)
{
	int rc = stored_seek(h, off, SEEK_HOLE, ret_off);

	while (rc == 0 && range_set_has(unstored, (struct deleg_range){*ret_off, *ret_off + 1})) {
		const uint64_t size = file_state_known(h->node, 0).size;

		off = range_set_next(unstored, *ret_off).end;
		rc = off < size ? stored_seek(h, off, SEEK_HOLE, ret_off) : ENXIO;
		if (rc == ENXIO) {
			*ret_off = MAX(*ret_off, MIN(off, size));
			return 0;
		}
	}
	return rc;
}

int
holes_seek(struct handle *h, uint64_t off, int whence, uint64_t *ret_off)
{
	const struct range_set unstored = unstored_get(h->node);

	return (whence == SEEK_DATA ? data_seek : hole_seek)(h, &unstored, off, ret_off);
}
