/*
 * Storing the changes in mappings before a lock ends.
 *
 * The only notification that writes dirty pages back also drops the clean ones. A descriptor can
 * write them and drop none, so a thread of dfuse opens the alias of each file. README.md says why
 * nothing does that for the whole mount.
 *
 * Before Linux 6.16 only a close waits for those writes. Later sync_file_range() does, and needs no
 * request for a clean file, so the thread keeps the descriptor. That would make an unmount fail,
 * and is therefore allowed only while a program is still to close a descriptor of the file.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/lib/delegation.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/serve/serve.h"

struct flushing {
	size_t nr;
	struct flushed {
		struct node *node; /* open */
		uint32_t error_nr;
		bool reached;
	} v[];
};

/* Under the node's lock. */
struct flushes {
	uint32_t nr;    /* for which a thread of dfuse may open the file */
	int fd;         /* that the thread has kept, or -1 */
	int page_error; /* of the last mapped page that could not be written */
	_Atomic uint32_t page_error_nr;
};

static void
flush_init(void *state, struct node *n)
{
	((struct flushes *)state)->fd = -1;
}

struct mechanism flush_mechanism = {.bytes = sizeof(struct flushes), .init = flush_init};

static struct flushes *
flushes_of(const struct opened *o)
{
	return mechanism_state(o, &flush_mechanism);
}

static bool
awaits_close_locked(const struct opened *o)
{
	const struct list *pos;

	list_for_each (pos, &o->handles) {
		const struct handle *h = list_entry(pos, const struct handle, link);

		if (h->unclosed && (h->flags & O_ACCMODE) == O_RDWR)
			return true;
	}
	return false;
}

/* The error of a page also reaches page_error. */
static bool
file_flush(const struct dfuse *d, struct node *n, int kept_fd_max)
{
	struct flushes *all = flushes_of(n->opened);
	char path[PATH_MAX];
	int fd = all->fd;

	if (fd < 0 && alias_path(d, node_id(n), path))
		fd = kernel_open(path);
	if (fd < 0)
		return false;
	kernel_write_back(fd);
	node_lock(n);
	all->fd = fd <= kept_fd_max && awaits_close_locked(n->opened) ? fd : -1;
	node_unlock(n);
	if (all->fd < 0)
		kernel_close(fd);
	return true;
}

static void
files_flush(const struct dfuse *d, void *data)
{
	const bool keeps = FUSE_MINOR_VERSION >= 11 && d->waits_for_pages;
	const int kept_fd_max = keeps ? getdtablesize() - 2 : -1;
	struct flushing *f = data;

	for (size_t i = 0; i < f->nr; i++)
		f->v[i].reached = file_flush(d, f->v[i].node, kept_fd_max);
}

static void
descriptor_close(const struct dfuse *d, void *data)
{
	struct node *n = *(struct node **)data;

	if (flushes_of(n->opened)->fd >= 0)
		file_flush(d, n, -1);
}

void
flush_descriptor_end(struct handle *h)
{
	struct node *n = h->node;
	bool closes;

	node_lock(n);
	h->unclosed = false;
	closes = flushes_of(n->opened)->fd >= 0 && !awaits_close_locked(n->opened);
	node_unlock(n);
	/* If the mount is ending, the thread may still use the file. */
	if (closes && node_open(n) == 0 &&
	    call_in_thread(&n->vol->d->flush_thread, descriptor_close, &n, sizeof(struct node *),
			   UINT64_MAX) != EIO)
		node_close(n);
}

bool
flush_open(fuse_req_t req, struct node *n, struct fuse_file_info *fi)
{
	bool expected;

	node_lock(n);
	expected = n->opened != NULL && flushes_of(n->opened)->nr > 0;
	node_unlock(n);
	if (!expected || !request_is_own())
		return false;
	fi->fh = 0;
	fi->direct_io = fi->keep_cache = 1;
#if FUSE_MINOR_VERSION >= 11
	fi->noflush = n->vol->d->waits_for_pages; /* a killed dfuse could not answer it */
#endif
	fuse_reply_open(req, fi);
	return true;
}

void
flush_note_error(struct node *n, int rc, bool fails_unlock)
{
	struct flushes *all = flushes_of(n->opened);

	node_lock(n);
	all->page_error = rc;
	all->page_error_nr += fails_unlock;
	node_unlock(n);
}

/* A library gives a descriptor back to the kernel before it is mapped. */
static void
flush_begin(struct flushing *f, struct node *n)
{
	struct opened *o = n->opened;
	struct flushes *all = flushes_of(o);
	bool may_be_dirty;

	node_lock(n);
	mapping_track_locked(n, false);
	may_be_dirty = mapping_is_writable(o) && o->bypass.kernel_writer_nr > 0;
	if (may_be_dirty)
		f->v[f->nr++] = (struct flushed){.node = n, .error_nr = all->page_error_nr};
	all->nr += may_be_dirty;
	node_unlock(n);
	if (!may_be_dirty)
		node_close(n);
}

static int
flush_end(const struct flushed *file, bool for_unlock)
{
	struct node *n = file->node;
	int rc = file->reached ? 0 : ENOENT;

	if (for_unlock)
		rc = (file->reached ? 0 : pages_evict(n, 0, 0)) ?: writeback_tells_await(n);
	node_lock(n);
	flushes_of(n->opened)->nr--;
	if (rc == 0 && flushes_of(n->opened)->page_error_nr != file->error_nr)
		rc = flushes_of(n->opened)->page_error;
	node_unlock(n);
	node_close(n);
	return rc;
}

/* It takes the references and the memory of the set. */
static int
set_flush(struct dfuse *d, struct node_set set, bool for_unlock)
{
	struct flushing *f;
	size_t bytes;
	int rc;

	rc = set.rc;
	bytes = sizeof(*f) + set.nr * sizeof(*f->v);
	f = calloc(1, bytes);
	for (size_t i = 0; i < set.nr; i++) {
		if (f != NULL && node_open(set.v[i]) == 0)
			flush_begin(f, set.v[i]);
		else
			rc = ENOMEM;
		node_forget(set.v[i], 1);
	}
	free(set.v);
	if (f == NULL)
		return rc;
	if (f->nr > 0 && d->device != 0 &&
	    call_in_thread(&d->flush_thread, files_flush, f, bytes, UINT64_MAX) == EIO) {
		f->nr = 0; /* the mount is ending, and the thread may still use the files */
		rc = EIO;
	}
	for (size_t i = 0; i < f->nr; i++)
		rc = flush_end(&f->v[i], for_unlock) ?: rc;
	free(f);
	return rc;
}

int
mappings_flush(struct dfuse *d, const struct node *except)
{
	struct node_set set = {0};

	mappings_collect_writable(d, except, &set);
	return set_flush(d, set, true);
}

/* The flush takes the error of a page from the kernel, which then does not give it to close(). */
int
mapping_write_back(struct node *n)
{
	const uint32_t error_nr = flushes_of(n->opened)->page_error_nr;
	struct node_set set = {0};
	int rc;

	node_set_add(&set, n);
	rc = set_flush(n->vol->d, set, false);
	if (flushes_of(n->opened)->page_error_nr != error_nr)
		writeback_note_unreported(n);
	writebacks_await(n->vol->d);
	return rc;
}
