/*
 * Open files: whose I/O goes through the kernel and whose a library does, and what the kernel may
 * cache of a file that libraries write directly.
 */
#include <fcntl.h>
#include <stdlib.h>

#include "posix/fuse/dfuse.h"

static struct il_file *
file_alloc(struct bypass *b)
{
	struct il_file *file = NULL;

	pthread_mutex_lock(&b->lock);
	if (b->free_nr > 0)
		file = &b->shared->files[b->free_files[--b->free_nr]];
	else if (b->file_nr < IL_FILE_NR)
		file = &b->shared->files[b->file_nr++];
	pthread_mutex_unlock(&b->lock);
	return file;
}

static void
file_free(struct bypass *b, struct il_file *file)
{
	atomic_store(&file->ino, 0);
	pthread_mutex_lock(&b->lock);
	b->free_files[b->free_nr++] = (uint32_t)(file - b->shared->files);
	pthread_mutex_unlock(&b->lock);
}

static void
publish_locked(const struct node *n)
{
	const struct bypass_node *b = &n->bypass;
	uint32_t flags = 0;

	if (b->file == NULL)
		return;
	if (!b->written || b->paged)
		flags |= IL_FILE_CACHED;
	if (b->kernel_nr > 0 || (n->mode & (S_ISUID | S_ISGID)) != 0)
		flags |= IL_FILE_KERNEL_WRITES;
	if (b->kernel_writer_nr > 0)
		flags |= IL_FILE_KERNEL_READS;
	atomic_store(&b->file->flags, flags);
}

/* Add a handle to the node's counts (delta 1), or take it away (-1). */
static void
count_locked(const struct handle *h, int delta)
{
	struct bypass_node *b = &h->node->bypass;

	if (h->user == HANDLE_LIBRARY) {
		b->library_nr += delta;
	} else {
		b->kernel_nr += delta;
		b->kernel_writer_nr += h->writes ? delta : 0;
	}
}

static bool
adopt_locked(struct dfuse *d, struct handle *h)
{
	struct bypass_node *b = &h->node->bypass;

	if (h->user == HANDLE_DISOWNED)
		return false;
	if (b->file == NULL)
		b->file = file_alloc(&d->bypass);
	if (b->file == NULL)
		return false;
	count_locked(h, -1);
	h->user = HANDLE_LIBRARY;
	count_locked(h, 1);
	publish_locked(h->node);
	atomic_store(&b->file->ino, node_ino(h->node));
	return true;
}

struct handle *
bypass_open(struct dfuse *d, struct node *n, int flags, struct il_mailbox *opener)
{
	struct handle *h = malloc(sizeof(*h));
	struct bypass_node *b = &n->bypass;
	bool append = (flags & O_APPEND) != 0;
	struct il_object object = {0};

	if (h == NULL)
		return NULL;
	*h = (struct handle){.node = n,
			     .writes = (flags & O_ACCMODE) != O_RDONLY,
			     .user = append ? HANDLE_DISOWNED : HANDLE_KERNEL};
	bypass_busy(d, n->oid, 1);
	if (opener != NULL && bypass_describe(d, n, &object) != 0)
		opener = NULL;
	pthread_mutex_lock(&n->lock);
	count_locked(h, 1);
	if (opener != NULL && adopt_locked(d, h)) {
		object.file_idx = (uint32_t)(b->file - d->bypass.shared->files);
		opener->object = object;
	}
	publish_locked(n);
	pthread_mutex_unlock(&n->lock);
	return h;
}

void
bypass_release(struct dfuse *d, struct handle *h)
{
	struct node *n = h->node;
	struct bypass_node *b = &n->bypass;

	pthread_mutex_lock(&n->lock);
	count_locked(h, -1);
	if (b->library_nr == 0 && b->written) {
		b->written = false;
		b->changed_ns = dfuse_now_ns();
	}
	publish_locked(n);
	if (b->library_nr + b->kernel_nr == 0 && b->file != NULL) {
		file_free(&d->bypass, b->file);
		b->file = NULL;
	}
	pthread_mutex_unlock(&n->lock);
	bypass_busy(d, n->oid, -1);
	free(h);
}

void
bypass_page_io(struct node *n)
{
	pthread_mutex_lock(&n->lock);
	n->bypass.paged = true;
	n->bypass.page_io_nr++;
	publish_locked(n);
	pthread_mutex_unlock(&n->lock);
}

void
bypass_node_changed(struct node *n)
{
	pthread_mutex_lock(&n->lock);
	if (n->bypass.file != NULL)
		atomic_fetch_add(&n->bypass.file->version, 1);
	publish_locked(n);
	pthread_mutex_unlock(&n->lock);
}

double
bypass_attr_timeout(struct dfuse *d, struct node *n, uint64_t asked_ns)
{
	enum { CREATE_NS = 10000000 }; /* about as long as a library's create may still take */
	double timeout = d->cache.attr;

	pthread_mutex_lock(&n->lock);
	if (!S_ISDIR(n->mode)) {
		if (n->bypass.written || asked_ns <= n->bypass.changed_ns)
			timeout = 0;
	} else if (asked_ns <= n->bypass.changed_ns + CREATE_NS && timeout > CREATE_NS / 1e9) {
		timeout = CREATE_NS / 1e9;
	}
	pthread_mutex_unlock(&n->lock);
	return timeout;
}

/* --- ioctls --- */

static void
ioctl_adopt(fuse_req_t req, struct dfuse *d, struct handle *h)
{
	struct il_object object = {0};
	struct node *n = h->node;
	bool adopted = false;

	if (bypass_describe(d, n, &object) == 0) {
		pthread_mutex_lock(&n->lock);
		adopted = adopt_locked(d, h);
		if (adopted)
			object.file_idx = (uint32_t)(n->bypass.file - d->bypass.shared->files);
		pthread_mutex_unlock(&n->lock);
	}
	if (adopted)
		fuse_reply_ioctl(req, 0, &object, sizeof(object));
	else
		fuse_reply_err(req, EBUSY);
}

static void
ioctl_disown(fuse_req_t req, struct handle *h)
{
	struct node *n = h->node;

	pthread_mutex_lock(&n->lock);
	count_locked(h, -1);
	h->user = HANDLE_DISOWNED;
	count_locked(h, 1);
	publish_locked(n);
	pthread_mutex_unlock(&n->lock);
	fuse_reply_ioctl(req, 0, NULL, 0);
}

struct page_drop {
	struct notice notice;
	struct node *node; /* the request keeps the file open */
};

/* Pages that the kernel read while the others were dropped may have stayed. */
static void
pages_drop(struct dfuse *d, struct notice *notice)
{
	struct node *n = ((struct page_drop *)notice)->node;
	uint32_t io_nr;
	int rc;

	pthread_mutex_lock(&n->lock);
	io_nr = n->bypass.page_io_nr;
	pthread_mutex_unlock(&n->lock);
	rc = fuse_lowlevel_notify_inval_inode(d->session, node_id(d, n), 0, 0);
	pthread_mutex_lock(&n->lock);
	if (rc == 0 && io_nr == n->bypass.page_io_nr)
		n->bypass.paged = false;
	publish_locked(n);
	pthread_mutex_unlock(&n->lock);
	fuse_reply_ioctl(notice->req, 0, NULL, 0);
}

/* The flags change only after the kernel's caches have: other writers watch them. */
static void
ioctl_write(fuse_req_t req, struct dfuse *d, struct node *n)
{
	struct page_drop *drop;
	bool paged;

	pthread_mutex_lock(&n->lock);
	n->bypass.written = n->size_unsure = true;
	n->told_pid = 0;
	paged = n->bypass.paged;
	pthread_mutex_unlock(&n->lock);
	if (!paged) {
		fuse_lowlevel_notify_inval_inode(d->session, node_id(d, n), -1, 0);
		bypass_node_changed(n);
		fuse_reply_ioctl(req, 0, NULL, 0);
		return;
	}
	drop = malloc(sizeof(*drop));
	if (drop == NULL) {
		fuse_reply_err(req, ENOMEM);
		return;
	}
	*drop = (struct page_drop){.notice = {.send = pages_drop, .req = req}, .node = n};
	bypass_notify(d, &drop->notice);
}

void
op_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned int cmd, void *arg, struct fuse_file_info *fi,
	 unsigned flags, const void *in_buf, size_t in_bytes, size_t out_bytes)
{
	struct dfuse *d = fuse_req_userdata(req);
	bool ours = (flags & FUSE_IOCTL_DIR) == 0 && bypass_allowed(req);

	if (ours && cmd == IL_IOC_ADOPT)
		ioctl_adopt(req, d, handle_of(fi));
	else if (ours && cmd == IL_IOC_DISOWN)
		ioctl_disown(req, handle_of(fi));
	else if (ours && cmd == IL_IOC_WRITE)
		ioctl_write(req, d, handle_of(fi)->node);
	else
		fuse_reply_err(req, ENOTTY);
}
