/*
 * The kernel's pages of a file. They need no recall: without attributes the kernel asks dfuse
 * before each read, and dfuse first drops the pages if the file may have changed.
 */
#include <sys/param.h>

#include "posix/fuse/dfuse.h"

/*
 * The version of an array is its size and its newest epoch. Without a cover that misses a write
 * whose target has a slower clock. An older pool has no covers, and takes that risk for files that
 * are open only for reading.
 */
static bool
is_same_locked(const struct node *n, const struct dfs_known *known)
{
	bool same = n->data_ns != 0 && n->version == known->version;

	if ((known->e.flags & E_SMALL) != 0 || !others_may_write(n->vol))
		return same;
	if (!n->vol->dfs->delegates)
		return same && (n->opened == NULL || n->opened->mapper_nr == 0);
	return n->cover != 0 && known->cover != 0 && (same || n->cover == known->cover);
}

bool
pages_are_good_locked(struct node *n)
{
	struct dfs_known known;

	dfs_obj_known(n->obj, &known);
	return is_same_locked(n, &known);
}

static void
version_note_locked(struct node *n, const struct dfs_known *known)
{
	n->data_ns = dfuse_now_ns();
	n->version = known->version;
	n->cover = known->cover;
}

bool
pages_still_good(struct node *n)
{
	struct dfs_known known;
	bool good;

	dfs_obj_known(n->obj, &known);
	dfuse_lock(n->vol->d);
	good = is_same_locked(n, &known) &&
	       (double)(dfuse_now_ns() - n->data_ns) / SECOND_NS < n->vol->cache.data;
	version_note_locked(n, &known);
	dfuse_unlock(n->vol->d);
	return good;
}

/* The version counts only once the pages are gone, because other requests rely on it at once. */
bool
pages_refresh(struct node *n)
{
	struct dfuse *d = n->vol->d;
	struct dfs_known known;
	bool good, paged;
	uint32_t io_nr;

	dfs_obj_known(n->obj, &known);
	dfuse_lock(d);
	good = is_same_locked(n, &known);
	paged = n->paged;
	io_nr = n->opened->bypass.page_io_nr;
	dfuse_unlock(d);
	if (!good)
		node_outdated(n);
	if (!good && paged && !notify_range(n, 0, 0))
		return false;
	dfuse_lock(d);
	if (!good && io_nr == n->opened->bypass.page_io_nr)
		n->paged = false;
	version_note_locked(n, &known);
	dfuse_unlock(d);
	return true;
}

void
pages_write_begin(struct node *n, struct dfs_known *ret_before)
{
	dfs_obj_known(n->obj, ret_before);
	dfuse_lock(n->vol->d);
	n->opened->page_write_nr++;
	dfuse_unlock(n->vol->d);
}

/* The pages of a small file stay right if the write was its only change. After a failure they
 * may have bytes that the file lacks. The writer can hold a page's lock, so nobody waits here. */
void
pages_write_end(struct node *n, const struct dfs_known *before, int rc)
{
	struct dfs_known known;

	dfs_obj_known(n->obj, &known);
	dfuse_lock(n->vol->d);
	if (rc == 0 && (before->e.flags & known.e.flags & E_SMALL) != 0 &&
	    n->version == before->version && known.e.serial == before->e.serial + 1)
		n->version = known.version;
	if (rc != 0)
		n->data_ns = n->cover = 0;
	n->opened->page_written_nr++;
	dfuse_unlock(n->vol->d);
	job_wake(&n->opened->page_written_nr);
	if (rc != 0) {
		node_attrs_drop(n);
		notify_pages(n, NULL);
	}
}

/* The kernel unlocks a page before it sends the write. A page that is dropped and loaded again
 * meanwhile would lack the data. */
void
pages_writes_await(struct node *n)
{
	const struct opened *o = n->opened;
	uint32_t begun_nr;
	int rc = 0;

	dfuse_lock(n->vol->d);
	for (begun_nr = o->page_write_nr;
	     rc == 0 && (int32_t)(begun_nr - o->page_written_nr) > 0;) {
		dfuse_unlock(n->vol->d);
		rc = job_await(&o->page_written_nr);
		dfuse_lock(n->vol->d);
	}
	dfuse_unlock(n->vol->d);
}

void
size_told_locked(struct node *n, uint64_t size)
{
	n->most_size = size;
	n->least_size = n->told == 0 ? size : MIN(n->least_size, size);
}

void
size_written(struct node *n, uint64_t end)
{
	dfuse_lock(n->vol->d);
	n->most_size = MAX(n->most_size, end);
	n->least_size = MAX(n->least_size, end);
	dfuse_unlock(n->vol->d);
}

/* FUSE has no other way to raise the size than to give the kernel the last byte. */
static void
size_raise(struct handle *h, uint64_t size)
{
	struct node *n = h->node;
	daos_size_t got = 0;
	char byte;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, &byte, 1);
	if (!dfs_read_known(h->obj, &byte, 1, size - 1, UINT64_MAX, &got))
		dfs_read(n->vol->dfs, h->obj, &sgl, size - 1, &got, NULL);
	bypass_page_io(n, true);
	if (got == 1 && notify_last_byte(n, size, byte))
		size_written(n, size);
}

/*
 * The kernel ignores an answer if it has heard anything else of the file since it asked, even that
 * it is to drop the pages. It would then read up to its former size. A smaller size is left to the
 * answer, with which the kernel drops the pages by itself.
 */
void
pages_before_read(struct handle *h)
{
	struct node *n = h->node;
	bool grown, shrunk;
	struct stat st;

	pages_writes_await(n);
	dfs_stat_known(n->obj, &st);
	dfuse_lock(n->vol->d);
	grown = (uint64_t)st.st_size > n->least_size;
	shrunk = (uint64_t)st.st_size < n->most_size;
	dfuse_unlock(n->vol->d);
	if (shrunk) {
		node_outdated(n);
		return;
	}
	pages_refresh(n);
	if (grown)
		size_raise(h, st.st_size);
}

/* No answer will make the kernel drop the pages of a file that has shrunk. */
void
pages_before_copy(struct handle *h)
{
	pages_before_read(h);
	pages_refresh(h->node);
}
