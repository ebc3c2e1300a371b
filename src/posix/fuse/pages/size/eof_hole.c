/*
 * The bytes between the kernel's size of a file and a write through the cache beyond it.
 *
 * Recent kernels clear them in the cache before they send any request (fuse_perform_write), though
 * another node may have written them. A writer that has read the size before a raise can do that
 * long after the raise. It holds the lock of the inode all that time, so dfuse waits for this lock
 * and drops the pages again before it lets a program read them.
 */
#include <fcntl.h>
#include <sys/param.h>
#include <sys/syscall.h>

#include "posix/fuse/callers/caller.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/serve/serve.h"

struct mechanism eof_hole_mechanism = {.bytes = sizeof(struct deleg_range)};

static struct deleg_range *
eof_hole_of(const struct opened *o)
{
	return mechanism_state(o, &eof_hole_mechanism);
}

static bool
may_be_in_write_locked(const struct opened *o)
{
	const struct list *pos;

	list_for_each (pos, &o->handles) {
		const struct handle *h = list_entry(pos, struct handle, link);

		if (!h->direct && (h->flags & O_ACCMODE) != O_RDONLY && !h->opening)
			return true;
	}
	return false;
}

void
eof_hole_note_locked(struct node *n, uint64_t off, uint64_t end)
{
	struct opened *o = n->opened;
	struct deleg_range *hole = eof_hole_of(o);

	if (o->cached_writer_nr == 0 || !may_be_in_write_locked(o))
		return;
	hole->off = hole->off < hole->end ? MIN(hole->off, off) : off;
	hole->end = MAX(hole->end, end);
}

bool
has_eof_hole_locked(const struct node *n)
{
	struct deleg_range *hole = eof_hole_of(n->opened);

	return hole->off < MIN(hole->end, n->size.least);
}

/*
 * A seek sends the same request as a read, but holds the lock itself. If the call is unknown, a
 * seek therefore waits in vain, and has to go on. That would be frequent before Linux 6.6, where
 * appenders use the cache too.
 */
static int
writer_await(struct node *n, bool for_lock)
{
	enum { STALL_S = 30, I386_LSEEK = 19, I386_LLSEEK = 140 };
	const struct dfuse *d = n->vol->d;
	const pid_t tid = caller_id(d, request_tid());
	unsigned long args[SYSCALL_ARG_NR];
	long call = for_lock ? SYS_flock : SYSCALL_RUNNING;
	bool may_seek;
	int rc = 0;

	while (rc == 0 && call == SYSCALL_RUNNING) /* it will sleep until it has the answer */
		if ((call = caller_syscall_settled(tid, args)) == SYSCALL_RUNNING)
			rc = job_wait(args, MS_NS);
	/* The second argument tells the 32-bit seeks from readv(), which has the same number. */
	may_seek =
	    rc == 0 &&
	    (call < 0 || ((call == I386_LSEEK || call == I386_LLSEEK) && args[1] <= UINT32_MAX));
	if (rc == 0 && call != SYS_lseek && (call >= 0 || d->direct_maps))
		rc = inode_lock_pass(n, tid, dfuse_now_ns() + (may_seek ? 1 : STALL_S) * SECOND_NS);
	return may_seek || rc == ENOENT ? 0 : rc;
}

int
eof_hole_drop(struct node *n, bool for_lock)
{
	struct opened *o = n->opened;
	struct deleg_range *hole = eof_hole_of(o);
	uint64_t off, end, shrunk_ns;
	bool has_cleared;
	int rc;

	node_lock(n);
	off = hole->off;
	end = MIN(hole->end, n->size.least);
	shrunk_ns = n->size.shrunk_ns;
	has_cleared = o->cached_writer_nr == 0 || has_page_io_locked(o, PAGE_IO_CACHED);
	node_unlock(n);
	if (off >= end)
		return 0;
	rc = !has_cleared && n->vol->d->device != 0 ? writer_await(n, for_lock) : 0;
	if (rc == 0)
		rc = pages_evict(n, (off_t)off, (off_t)(end - off));
	node_lock(n);
	if (rc == 0 && shrunk_ns == n->size.shrunk_ns)
		hole->off = MAX(hole->off, end);
	node_unlock(n);
	return rc;
}
