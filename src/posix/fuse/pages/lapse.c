/*
 * Dropping the pages of a file whose lease has run out, so that a mapping waits for the servers as
 * a read() does.
 *
 * A notification spares no page. A running program would die if the servers stayed away, so its
 * file keeps all pages. So does a file with an O_RDWR handle: only a writeback shows which pages
 * are dirty, and one that fails for lack of servers loses their changes.
 */
#include <elf.h>
#include <string.h>

#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pages/range_set.h"

/* The kernel opens a shared library like any other file. */
void
lapse_note_load(struct node *n, off_t off, const char *data, size_t len)
{
	if (off == 0 && len >= SELFMAG)
		n->is_elf = memcmp(data, ELFMAG, SELFMAG) == 0;
}

/* A predecessor has not said what it has loaded. */
static bool
must_stay(struct node *n)
{
	const struct list *pos;
	bool stays;

	node_lock(n);
	stays = n->is_elf || n->size.is_inherited || n->opened->mapper_nr > 0;
	list_for_each (pos, &n->opened->handles)
		stays |= (list_entry(pos, const struct handle, link)->flags & O_EXECUTE) != 0;
	node_unlock(n);
	return stays;
}

void
lapse_run(void *arg)
{
	struct node *n = arg;

	if (node_open(n) == 0) {
		if (!must_stay(n) && !mapping_is_covered(n->opened)) {
			mapping_note_change(n);
			pages_drop_loaded(n, RANGE_ALL);
		}
		node_close(n);
	}
	node_forget(n, 1);
}
