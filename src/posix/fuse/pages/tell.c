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

void
writeback_tell_end(struct node *n, struct writeback_tell *tell)
{
	const struct deleg_range range = tell->range;
	struct tells *all;
	int rc;

	if (tell->began_ns == 0)
		return;
	all = tells_of(n->opened);
	rc = tell->event == PAGES_STORED ? exclusive_announce(n, range)
					 : dfs_obj_tell(n->obj, tell->event, range);
	node_lock(n);
	all->rc = all->rc ?: rc;
	list_del(&tell->link);
	node_unlock(n);
	job_wake(&all->list);
	node_close(n);
}

static int
tells_await_locked(struct node *n)
{
	const uint64_t began_ns = dfuse_now_ns();
	struct tells *all = tells_of(n->opened);
	const struct writeback_tell *tell;
	int rc = 0;

	while (rc == 0 && (tell = list_first(&all->list, struct writeback_tell, link)) != NULL &&
	       tell->began_ns <= began_ns) {
		node_unlock(n);
		rc = job_await(&all->list);
		node_lock(n);
	}
	return rc;
}

void
writeback_tells_outlast(struct node *n)
{
	node_lock(n);
	while (tells_await_locked(n) != 0)
		request_insist();
	node_unlock(n);
}

int
writeback_tells_await(struct node *n)
{
	struct tells *all = tells_of(n->opened);
	int rc;

	node_lock(n);
	rc = tells_await_locked(n);
	if (rc == 0 && all->rc != 0) {
		rc = EIO;
		all->rc = 0;
	}
	node_unlock(n);
	return rc;
}
