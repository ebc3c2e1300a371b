/*
 * The truncation with which the kernel follows a failed write.
 *
 * When a direct or asynchronous write beyond the kernel's size fails, the kernel truncates the file
 * to that size (fuse_do_truncate), which may be outdated. dfuse need not have seen the write: a bad
 * pointer or a kill ends it before its first request.
 *
 * The request is the same as that of ftruncate(). The caller's system call tells them apart, if
 * dfuse may trace it. Otherwise ftruncate() shows itself by asking for the file's capabilities
 * first, unless a write through the cache has asked since the last attributes. A truncation that is
 * still in doubt never removes a byte. It fails with EINTR instead, and dfuse corrects the kernel's
 * size, so that a program can repeat it.
 */
#include <fcntl.h>
#include <sys/param.h>

#include "base/hash.h"
#include "posix/fuse/callers/caller.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/serve/serve.h"

/* The last requests of a thread about one file. Threads that dfuse cannot see count as one. */
struct history {
	uint32_t key;
	int16_t query_nr; /* for capabilities, less those that other requests explain */
	bool has_failed;
	bool is_asked; /* since the last write through the cache was answered */
};

static _Atomic struct history histories[THREAD_SLOT_NR];

/* Returns the history as it was before the event. */
static struct history
history_add(const struct node *n, enum write_event event)
{
	const uint32_t key = hash_u64(hash_u64(node_id(n)) + (uint32_t)request_tid());
	_Atomic struct history *slot = &histories[key % THREAD_SLOT_NR];
	struct history old = *slot, was, now;

	do {
		now = was = old.key == key ? old : (struct history){.key = key};
		now.has_failed = event == WRITE_FAILED;
		if (event == CAPABILITIES_ASKED) {
			now.query_nr += now.query_nr < (request_tid() > 0 ? 1 : INT8_MAX);
			now.is_asked = true;
		} else if (event == CACHED_WRITE_ENDS) {
			now.is_asked = false;
		} else if (event != WRITE_FAILED &&
			   (event != CACHED_WRITE_BEGINS || now.is_asked)) {
			now.query_nr -= now.query_nr > (event == OPEN_TRUNCATED ? -1 : 0);
		}
	} while (!atomic_compare_exchange_weak(slot, &old, now));
	return was;
}

void
write_event_note(const struct node *n, enum write_event event)
{
	history_add(n, event);
}

/* The kernel has read its size before it sent the request, and a raise may have come since. A
 * write through the cache has ended by then, and has made the kernel ignore all earlier answers. */
static bool
was_kernels_size(struct node *n, uint64_t size)
{
	const struct recent_writes *recent = recent_writes(n->opened);
	uint64_t least;
	bool was;

	node_lock(n);
	least = n->size.least;
	if (recent->cached_ns > n->size.shrunk_ns &&
	    !was_lowered_since_locked(n->opened, recent->cached_ns))
		least = MAX(least, recent->cached_end);
	/* The caller has the lock of the inode, so the raise cannot matter again. */
	was = size == raised_from_take_locked(n->opened) || (size >= least && size <= n->size.most);
	node_unlock(n);
	return was;
}

/* Gives the file that size if this removes nothing. *state gets the size that it had. */
static int
grow_to(struct handle *h, uint64_t size, bool may_grow, struct file_state *state)
{
	struct node *n = h->node;
	int rc = dfs_delay_resizing(n->obj, (off_t)size);

	*state = file_state_known(n, request_began_ns());
	state->known.generation = state->known.version = 0;
	if (rc == 0)
		rc = dfs_get_size(n->vol->dfs, h->obj, &state->size);
	if (rc != 0 || state->size == size)
		return rc;
	if (state->size > size || !may_grow)
		return EINTR;
	rc = dfs_grow(n->vol->dfs, h->obj, size);
	if (rc == 0)
		dfs_delay_resized(n->obj, (off_t)size, true);
	return rc;
}

/* Without O_DIRECT, only the asynchronous writes of newer kernels are followed by a truncation. */
static bool
may_follow_failed_write(const struct handle *h)
{
	return h->has_o_direct || (h->direct && h->node->vol->d->async_direct);
}

int
truncation_check(struct handle *h, uint64_t size, struct file_state *ret_state)
{
	const struct history was = history_add(h->node, CAPABILITIES_USED);
	/* After a failure, the size may be one that the file has had only during that write. */
	const bool is_kernels_size = was_kernels_size(h->node, size) || was.has_failed;
	const int in_ftruncate = caller_in_ftruncate(caller_id(h->node->vol->d, request_tid()));

	/* A core dump empties its new file outside of ftruncate(), and that has to succeed. */
	if (in_ftruncate >= 0)
		return in_ftruncate ? TRUNCATION_WANTED : grow_to(h, size, false, ret_state);
	/* A write with O_DIRECT through a cached handle asks for the capabilities too. */
	if (!is_kernels_size || !may_follow_failed_write(h) || (h->direct && was.query_nr > 0))
		return TRUNCATION_WANTED;
	return grow_to(h, size, !was.has_failed, ret_state);
}
