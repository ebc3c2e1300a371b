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

#include "posix/fuse/names/kernel_cache.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/serve/serve.h"

enum { APPLIED_MAX = 32 }; /* the last of them also stands for all further answers */

/* An answer with a size that may be smaller than the kernel's. */
struct zeroing {
	struct list link; /* of its file's */
	struct node *node;
	uint64_t size;       /* SIZE_UNKNOWN: any */
	uint64_t applied_ns; /* 0: its job still waits for that */
	pid_t tid;           /* has got the answer */
	pid_t later_writer;  /* has begun a write after applied_ns */
	bool harmless;
	bool watched; /* its job still uses it */
};

static void
zeroing_init(void *state, struct node *n)
{
	list_init(state);
}

static void
zeroing_fini(void *state)
{
	struct list *pos, *next, *zeroings = state;

	list_for_each_safe (pos, next, zeroings)
		free(list_entry(pos, struct zeroing, link));
}

struct mechanism zeroing_mechanism = {
    .bytes = sizeof(struct list), .init = zeroing_init, .fini = zeroing_fini};

static struct list *
zeroings_of(const struct opened *o)
{
	return mechanism_state(o, &zeroing_mechanism);
}

/* Only a write or a free lock ends the suspicion, because a writer can stand still for any time. */
static void
prune_locked(struct opened *o)
{
	struct zeroing *last = NULL;
	struct list *pos, *next;
	int nr = 0;

	list_for_each_safe (pos, next, zeroings_of(o)) {
		struct zeroing *z = list_entry(pos, struct zeroing, link);

		if (z->watched)
			continue;
		if (!z->harmless && ++nr <= APPLIED_MAX) {
			last = z;
			continue;
		}
		if (!z->harmless && last != NULL) {
			last->size = last->size == z->size ? z->size : SIZE_UNKNOWN;
			last->tid = last->tid == z->tid ? z->tid : 0;
			last->later_writer =
			    last->later_writer == z->later_writer ? z->later_writer : 0;
			last->applied_ns = MAX(last->applied_ns, z->applied_ns);
		}
		list_del(&z->link);
		free(z);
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
	bool has_passed;

	answer_await(d, z->tid, sent_ns);
	node_lock(n);
	page_ios_await_locked(n, PAGE_IO_LOAD);
	node_unlock(n);
	answer_await(d, z->tid, sent_ns);
	node_lock(n);
	z->applied_ns = dfuse_now_ns();
	node_unlock(n);
	has_passed = n->opened->cached_writer_nr > 0 &&
		     inode_lock_pass(n, 0, z->applied_ns + SECOND_NS) == 0;
	node_lock(n);
	z->harmless |= has_passed;
	z->watched = false;
	node_unlock(n);
	node_close(n);
}

void
zeroing_begin_locked(struct node *n, uint64_t size)
{
	struct zeroing *z = malloc(sizeof(*z));

	prune_locked(n->opened);
	if (z == NULL || job_start(watch, z) != 0) {
		free(z);
		return;
	}
	*z = (struct zeroing){.node = n, .size = size, .tid = request_tid(), .watched = true};
	list_push_back(zeroings_of(n->opened), &z->link);
	node_reopen_locked(n);
}

void
zeroing_note_writer(struct node *n)
{
	struct list *pos;

	node_lock(n);
	if (n->opened != NULL) {
		list_for_each (pos, zeroings_of(n->opened)) {
			struct zeroing *z = list_entry(pos, struct zeroing, link);

			z->later_writer = z->applied_ns != 0 ? request_tid() : 0;
		}
	}
	node_unlock(n);
}

static bool
has_page_ending_in_zero(const char *data, uint64_t off, size_t len)
{
	for (uint64_t end = off; end < off + len;) {
		end = MIN(roundup(end + 1, getpagesize()), off + len);
		if (data[end - 1 - off] == 0)
			return true;
	}
	return false;
}

static bool
looks_zeroed(const struct zeroing *z, const char *data, uint64_t off, size_t len)
{
	uint64_t from = MAX(off, z->size), to = MIN(off + len, roundup(z->size, getpagesize()));
	bool zeroed = from < to;

	if (z->size == SIZE_UNKNOWN)
		return has_page_ending_in_zero(data, off, len);
	for (; zeroed && from < to; from++)
		zeroed = data[from - off] == 0;
	return zeroed;
}

/* Callers in another PID namespace all look the same. */
static bool
has_begun_later(const struct zeroing *z, pid_t tid)
{
	return tid > 0 && (tid == z->tid || tid == z->later_writer);
}

/* An answer causes only one refusal, because the program may really be writing zeros. */
int
zeroing_check_write(struct node *n, const char *data, uint64_t off, size_t len)
{
	pid_t tid = request_tid();
	struct list *pos;
	int rc = 0;

	node_lock(n);
	prune_locked(n->opened);
	list_for_each (pos, zeroings_of(n->opened)) {
		struct zeroing *z = list_entry(pos, struct zeroing, link);

		z->harmless |= has_begun_later(z, tid);
		if (!z->harmless && looks_zeroed(z, data, off, len)) {
			z->harmless = true;
			rc = EINTR;
		}
		z->harmless |= z->applied_ns != 0;
	}
	node_unlock(n);
	return rc;
}
