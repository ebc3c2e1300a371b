/*
 * Storing the changes in mappings before a lock ends.
 *
 * The only notification that writes dirty pages back also drops the clean ones. The close of any
 * descriptor writes them and drops none, so a thread of dfuse opens the file's alias and closes it.
 */
#include <fcntl.h>
#include <unistd.h>

#include "posix/fuse/pages/pages.h"

struct alias_flush {
	fuse_ino_t id;
	bool done;
};

/* The error of a page also reaches page_error. */
static void
alias_open_and_close(const struct dfuse *d, void *data)
{
	struct alias_flush *f = data;
	char path[PATH_MAX];
	int fd = alias_path(d, f->id, path) ? open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW) : -1;

	f->done = fd >= 0;
	if (fd >= 0)
		close(fd);
}

bool
flush_open(fuse_req_t req, struct node *n, struct fuse_file_info *fi)
{
	bool expected;

	node_lock(n);
	expected = n->opened != NULL && n->opened->flush_nr > 0;
	node_unlock(n);
	if (!expected || !request_is_own())
		return false;
	fi->fh = 0;
	fi->direct_io = fi->keep_cache = 1;
	fuse_reply_open(req, fi);
	return true;
}

/* A library gives a descriptor back to the kernel before it is mapped. */
static int
pages_flush(struct node *n, void *except)
{
	struct alias_flush f = {.id = node_id(n)};
	struct opened *o = n->opened;
	uint32_t error_nr;
	bool may_be_dirty;
	int rc = 0;

	node_lock(n);
	mapping_track_locked(n, false);
	may_be_dirty = n != except && o->coherence.writable && o->bypass.kernel_writer_nr > 0;
	error_nr = o->page_error_nr;
	o->flush_nr += may_be_dirty;
	node_unlock(n);
	if (!may_be_dirty)
		return 0;
	if (n->vol->d->device != 0)
		call_with_inode_lock(n->vol->d, alias_open_and_close, &f, sizeof(f), UINT64_MAX);
	if (!f.done)
		rc = pages_evict(n, 0, 0);
	node_lock(n);
	o->flush_nr--;
	rc = rc == 0 && o->page_error_nr != error_nr ? o->page_error : rc;
	node_unlock(n);
	return rc;
}

int
mappings_flush(struct dfuse *d, const struct node *except)
{
	return mappings_each_writable(d, pages_flush, (void *)except);
}
