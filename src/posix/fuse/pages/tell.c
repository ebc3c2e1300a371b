/* Telling other nodes of this one's writes. libdfs tells them of all other changes by itself. */
#include <sys/param.h>
#include <unistd.h>

#include "posix/fuse/pages/interest.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/serve/serve.h"

/* Under the node's lock. */
struct tells {
	struct list list; /* struct writeback_tell, oldest first */
	int rc;           /* of one that has failed, until a program hears of it */
};

static void
tell_init(void *state, struct node *n)
{
	list_init(&((struct tells *)state)->list);
}

struct mechanism tell_mechanism = {.bytes = sizeof(struct tells), .init = tell_init};

static struct tells *
tells_of(const struct opened *o)
{
	return mechanism_state(o, &tell_mechanism);
}

/* A small file has told them already, or has recalled them. */
static bool
must_tell(const struct node *n)
{
	return !obj_has_flag(n->obj, E_SMALL) && dfs_obj_must_tell(n->obj);
}

/* A node that only writes would otherwise hear of every write of the others. Returns whether the
 * whole pages of the write have to go for that. */
static bool
written_pages_go_locked(struct node *n, struct deleg_range pages)
{
	struct opened *o = n->opened;

	if (mapping_has_pages(o))
		return !interest_keeps_locked(n, pages);
	if (others_may_write(n->vol) && n->vol->dfs->delegs != NULL && o->reader_nr > 0 &&
	    !dfs_is_delaying(n->obj))
		return true;
	mapping_fill_locked(n);
	return !interest_keeps_locked(n, pages);
}

int
write_tell_others(struct node *n, struct page_io *write, off_t at)
{
	const uint64_t first = roundup(write->off, getpagesize());
	const uint64_t last = (write->off + write->size) / getpagesize() * getpagesize();
	const bool tells = must_tell(n);
	bool drops;
	int rc;

	node_lock(n);
	drops = write->kind == PAGE_IO_CACHED && first < last &&
		written_pages_go_locked(n, (struct deleg_range){first, last});
	write->tells = tells || drops || write->is_reloaded;
	write->stored_ns = write->stored_ns ?: dfuse_now_ns();
	node_unlock(n);
	if (!write->tells)
		return 0;
	job_wake(page_ios(n->opened));
	if (write->is_reloaded)
		rc = pages_drop_range(n, write->off, write->off + write->size);
	else
		rc = drops ? pages_drop_range(n, first, last) : 0;
	return rc == 0 && tells ? dfs_obj_tell(n->obj, PAGES_REPLACED,
					       (struct deleg_range){at, at + write->size})
				: rc;
}

/* Two nodes whose writebacks waited for each other could drop neither page. */
void
writeback_tell_begin(struct node *n, struct writeback_tell *tell, struct deleg_range range)
{
	const bool is_exclusive = others_may_write(n->vol) && !dfs_is_delaying(n->obj) &&
				  dfs_watch_is_possible(n->obj) && exclusive_admit(n, range);

	if (!(is_exclusive || must_tell(n)) || node_open(n) != 0)
		return;
	tell->range = range;
	tell->event = is_exclusive ? PAGES_STORED : PAGES_WRITTEN;
	node_lock(n);
	tell->began_ns = dfuse_now_ns();
	list_push_back(&tells_of(n->opened)->list, &tell->link);
	node_unlock(n);
}

static bool
tell_meets(const struct writeback_tell *tell, uint64_t off, size_t len)
{
	return tell->range.off < off + len && off < roundup(tell->range.end, getpagesize());
}

static bool
has_earlier_write_locked(const struct opened *o, const struct writeback_tell *tell)
{
	const struct list *pos;

	list_for_each (pos, page_ios(o)) {
		const struct page_io *write = list_entry(pos, const struct page_io, link);

		if (write->stored_ns != 0 && write->stored_ns <= tell->began_ns &&
		    tell_meets(tell, write->off, write->size))
			return true;
	}
	return false;
}

/* A write drops its own node's pages before it tells. If other nodes heard of their writebacks
 * first, they would store their dirty pages without knowing of that write. */
static void
earlier_writes_outlast(struct node *n, const struct writeback_tell *tell)
{
	node_lock(n);
	while (has_earlier_write_locked(n->opened, tell)) {
		node_unlock(n);
		if (job_await(&tells_of(n->opened)->list) != 0)
			request_insist();
		node_lock(n);
	}
	node_unlock(n);
}

void
writeback_tells_wake_locked(const struct opened *o)
{
	if (!list_empty(&tells_of(o)->list))
		job_wake(&tells_of(o)->list);
}

void
writeback_tell_end(struct node *n, struct writeback_tell *tell)
{
	struct tells *all;
	int rc;

	if (tell->began_ns == 0)
		return;
	all = tells_of(n->opened);
	earlier_writes_outlast(n, tell);
	rc = tell->event == PAGES_STORED ? exclusive_announce(n, tell->range, tell->changed)
					 : dfs_obj_tell(n->obj, tell->event, tell->changed);
	node_lock(n);
	all->rc = all->rc ?: rc;
	list_del(&tell->link);
	node_unlock(n);
	job_wake(&all->list);
	node_close(n);
}

static bool
has_earlier_tell_locked(const struct opened *o, uint64_t began_ns, uint64_t off, size_t len)
{
	const struct list *pos;

	list_for_each (pos, &tells_of(o)->list) {
		const struct writeback_tell *tell =
		    list_entry(pos, const struct writeback_tell, link);

		if (tell->began_ns <= began_ns && tell_meets(tell, off, len))
			return true;
	}
	return false;
}

static int
tells_await_locked(struct node *n, uint64_t off, size_t len)
{
	const uint64_t began_ns = dfuse_now_ns();
	int rc = 0;

	while (rc == 0 && has_earlier_tell_locked(n->opened, began_ns, off, len)) {
		node_unlock(n);
		rc = job_await(&tells_of(n->opened)->list);
		node_lock(n);
	}
	return rc;
}

int
writeback_tells_await_range(struct node *n, uint64_t off, size_t len)
{
	int rc;

	node_lock(n);
	rc = tells_await_locked(n, off, len);
	node_unlock(n);
	return rc;
}

void
writeback_tells_outlast(struct node *n)
{
	node_lock(n);
	while (tells_await_locked(n, 0, SIZE_MAX) != 0)
		request_insist();
	node_unlock(n);
}

int
writeback_tells_await(struct node *n)
{
	struct tells *all = tells_of(n->opened);
	int rc;

	node_lock(n);
	rc = tells_await_locked(n, 0, SIZE_MAX);
	if (rc == 0 && all->rc != 0) {
		rc = EIO;
		all->rc = 0;
	}
	node_unlock(n);
	return rc;
}
