/*
 * Writes through the cache whose data the kernel has replaced by zeros.
 *
 * A thread that applies a smaller size clears the rest of the last page, without the lock of the
 * inode. A writer may have copied its data there, and may send its request much later. It holds
 * that lock, so no write after the next one can be affected.
 */
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "posix/fuse/kernel_cache.h"
#include "posix/fuse/pages/pages.h"

/* An answer with a size that may be smaller than the kernel's. */
struct zeroing {
	struct list link; /* in zeroings of struct opened */
	struct node *node;
	uint64_t size;
	uint64_t applied_ns; /* 0: its job still waits for that */
	pid_t tid;           /* has got the answer */
	pid_t later_writer;  /* has begun a write after applied_ns */
	bool harmless;
};

/* The kernel may have ignored the answer. It then gives no sign of a later write. */
static void
prune_locked(struct opened *o)
{
	struct list *pos, *next;

	list_for_each_safe (pos, next, &o->zeroings) {
		struct zeroing *z = list_entry(pos, struct zeroing, link);

		if (z->applied_ns != 0 &&
		    (z->harmless || dfuse_now_ns() > z->applied_ns + SECOND_NS)) {
			list_del(&z->link);
			free(z);
		}
	}
}

/* The thread clears the page when it has applied the answer, and has got the page's lock. */
static void
watch(void *arg)
{
	struct zeroing *z = arg;
	struct node *n = z->node;
	struct dfuse *d = n->vol->d;
	uint64_t sent_ns = dfuse_now_ns();

	answer_await(d, z->tid, sent_ns);
	dfuse_lock(d);
	loads_await_locked(n);
	dfuse_unlock(d);
	answer_await(d, z->tid, sent_ns);
	dfuse_lock(d);
	z->applied_ns = dfuse_now_ns();
	dfuse_unlock(d);
	node_close(n);
}

void
zeroing_begin_locked(struct node *n)
{
	struct zeroing *z = malloc(sizeof(*z));

	prune_locked(n->opened);
	if (z == NULL || job_start(watch, z) != 0) {
		free(z);
		return;
	}
	*z = (struct zeroing){.node = n, .size = n->size.newest, .tid = request_tid()};
	list_push_back(&n->opened->zeroings, &z->link);
	n->opened->handle_nr++;
	n->refs++;
}

void
zeroing_note_writer(struct node *n)
{
	struct list *pos;

	dfuse_lock(n->vol->d);
	if (n->opened != NULL) {
		list_for_each (pos, &n->opened->zeroings) {
			struct zeroing *z = list_entry(pos, struct zeroing, link);

			z->later_writer = z->applied_ns != 0 ? request_tid() : 0;
		}
	}
	dfuse_unlock(n->vol->d);
}

static bool
looks_zeroed(const struct zeroing *z, const char *data, uint64_t off, size_t len)
{
	uint64_t from = MAX(off, z->size), to = MIN(off + len, roundup(z->size, getpagesize()));
	bool zeroed = from < to;

	for (; zeroed && from < to; from++)
		zeroed = data[from - off] == 0;
	return zeroed;
}

/* An answer causes only one refusal, because the program may really be writing zeros. */
int
zeroing_check_write(struct node *n, const char *data, uint64_t off, size_t len)
{
	pid_t tid = request_tid();
	struct list *pos;
	int rc = 0;

	dfuse_lock(n->vol->d);
	prune_locked(n->opened);
	list_for_each (pos, &n->opened->zeroings) {
		struct zeroing *z = list_entry(pos, struct zeroing, link);

		z->harmless |= tid > 0 && (tid == z->tid || tid == z->later_writer);
		if (!z->harmless && looks_zeroed(z, data, off, len)) {
			z->harmless = true;
			rc = EINTR;
		}
		z->harmless |= z->applied_ns != 0;
	}
	dfuse_unlock(n->vol->d);
	return rc;
}

void
zeroings_free(struct opened *o)
{
	struct list *pos, *next;

	list_for_each_safe (pos, next, &o->zeroings)
		free(list_entry(pos, struct zeroing, link));
}
