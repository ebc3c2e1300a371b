/*
 * Pages that were loaded again under a write through the cache.
 *
 * The kernel copies such a write into its pages and unlocks them before it sends the request. If
 * one is dropped and loaded in between, the cache lacks the write. The writer holds the lock of the
 * inode, so its copy is later than the answer to the previous write, and than its own query for the
 * file's capabilities. Only a load after both, which has followed a drop, raises that doubt.
 */
#include <stdlib.h>
#include <unistd.h>

#include "posix/fuse/pages/originals.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pages/range_set.h"
#include "posix/fuse/serve/serve.h"

/* Under the node's lock. */
struct reloads {
	struct range_set *pages; /* since the last write through the cache; NULL: none */
	uint64_t written_ns;     /* the end of that write */
	bool has_asker; /* a thread has asked for the capabilities since the last of them */
	pid_t asker;
	struct deleg_range doubted; /* the last write that a page may lack */
};

static void
reloads_fini(void *state)
{
	free(((struct reloads *)state)->pages);
}

struct mechanism reloads_mechanism = {.bytes = sizeof(struct reloads), .fini = reloads_fini};

static struct reloads *
reloads_of(const struct opened *o)
{
	return mechanism_state(o, &reloads_mechanism);
}

/* The kernel also drops pages without any request, as when it maps a direct descriptor. */
static bool
has_earlier_page(const struct node *n, const struct page_io *load)
{
	for (size_t skip = 0; skip < load->size; skip += getpagesize()) {
		const struct saved_page original = original_find(n, load->off + (off_t)skip);

		if (original.hash != 0 && original.generation != GENERATION_LACKS_WRITE)
			return true;
	}
	return false;
}

int
reload_note_locked(struct node *n, const struct page_io *load)
{
	struct opened *o = n->opened;
	struct reloads *r = reloads_of(o);

	if (o->cached_writer_nr == 0)
		return 0;
	if (!may_have_dropped_since_locked(o, r->written_ns) && !has_earlier_page(n, load))
		return 0;
	if (r->pages == NULL && (r->pages = calloc(1, sizeof(*r->pages))) == NULL)
		return ENOMEM;
	range_set_add(r->pages, (struct deleg_range){load->off, load->off + load->size});
	r->has_asker = false;
	return 0;
}

void
reloads_note_writer(struct node *n)
{
	node_lock(n);
	if (n->opened != NULL) {
		reloads_of(n->opened)->has_asker = true;
		reloads_of(n->opened)->asker = request_tid();
	}
	node_unlock(n);
}

/* Callers in another PID namespace all look the same. */
bool
may_be_reloaded_locked(const struct opened *o, const struct page_io *write)
{
	const struct reloads *r = reloads_of(o);

	if (r->pages == NULL || (r->has_asker && r->asker == request_tid()))
		return false;
	return range_set_meets(r->pages,
			       (struct deleg_range){write->off, write->off + write->size});
}

void
write_doubt(struct node *n, off_t off, size_t size)
{
	node_lock(n);
	reloads_of(n->opened)->doubted = (struct deleg_range){off, off + size};
	node_unlock(n);
	originals_doubt(n, off, size);
}

struct deleg_range
doubted_write_get(struct node *n)
{
	struct deleg_range range;

	node_lock(n);
	range = reloads_of(n->opened)->doubted;
	node_unlock(n);
	return range;
}

void
reloads_forget_locked(struct opened *o)
{
	struct reloads *r = reloads_of(o);

	free(r->pages);
	*r = (struct reloads){.written_ns = dfuse_now_ns(), .doubted = r->doubted};
}
