/*
 * Dropping the pages of a file whose lease has run out, so that a mapping waits for the servers as
 * a read() does.
 *
 * A notification spares no page. A running program would die if the servers stayed away, and a
 * transfer into a pinned page would be lost, so dfuse leaves such pages out. Pinning makes a page
 * dirty. After a flush, only those that have ever been written back can therefore be pinned.
 */
#include <elf.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pages/range_set.h"

/* It has the pages that have been written back, under the node's lock. NULL: none, or unknown. */
static void
lapse_fini(void *state)
{
	free(*(struct range_set **)state);
}

struct mechanism lapse_mechanism = {.bytes = sizeof(struct range_set *), .fini = lapse_fini};

static struct range_set **
written_of(const struct opened *o)
{
	return mechanism_state(o, &lapse_mechanism);
}

void
lapse_note_writeback_locked(struct opened *o, struct deleg_range range)
{
	struct range_set **written = written_of(o);

	if (recent_writes(o)->written_back_ns == 0)
		*written = calloc(1, sizeof(**written));
	range.end = roundup(range.end, getpagesize());
	if (*written != NULL)
		range_set_add(*written, range);
}

/* The kernel opens a shared library like any other file. */
void
lapse_note_load(struct node *n, off_t off, const char *data, size_t len)
{
	if (off == 0 && len >= SELFMAG)
		n->is_elf = memcmp(data, ELFMAG, SELFMAG) == 0;
}

/* A predecessor has not said what it has loaded, or what was written back. */
static bool
must_stay(struct node *n)
{
	const struct list *pos;
	bool stays;

	node_lock(n);
	stays = n->is_elf || n->size.is_inherited;
	list_for_each (pos, &n->opened->handles)
		stays |= (list_entry(pos, const struct handle, link)->flags & O_EXECUTE) != 0;
	node_unlock(n);
	return stays;
}

/* Return the first range from off on that has never been written back. It may be empty. */
static struct deleg_range
unwritten_next(struct node *n, uint64_t off)
{
	const struct range_set *written;
	struct deleg_range next, gap = {};

	node_lock(n);
	written = *written_of(n->opened);
	if (written != NULL) {
		next = range_set_next(written, off);
		gap.off = next.end != 0 && next.off <= off ? next.end : off;
		next = range_set_next(written, gap.off);
		gap.end = next.end != 0 ? next.off : UINT64_MAX;
	}
	node_unlock(n);
	return gap;
}

static void
unwritten_drop(struct node *n)
{
	struct deleg_range gap = {};

	do
		gap = unwritten_next(n, gap.end);
	while (gap.off < gap.end && pages_drop_loaded(n, gap) == 0 && gap.end != UINT64_MAX);
}

/* The flush may last until the servers are back. */
static void
lapsed_drop(struct node *n)
{
	struct opened *o = n->opened;

	if (must_stay(n) || (o->mapper_nr > 0 && mapping_write_back(n) != 0))
		return;
	if (mapping_is_covered(o))
		return;
	mapping_note_change(n);
	if (o->mapper_nr > 0 && recent_writes(o)->written_back_ns != 0)
		unwritten_drop(n);
	else
		pages_drop_loaded(n, RANGE_ALL);
}

void
lapse_run(void *arg)
{
	struct node *n = arg;

	if (node_open(n) == 0) {
		lapsed_drop(n);
		node_close(n);
	}
	node_forget(n, 1);
}
