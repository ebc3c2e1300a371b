/*
 * Stores the files of a dev_dir on a raw block device, without a file system (block.h).
 *
 * A label at the start of the device names the files and their extents. Extents are added or cut
 * only at a file's end, so I/O needs no lock: it is I/O on the whole device at a translated offset.
 * The functions of the directory block; threaded.c runs them on I/O threads.
 */
#define LOG_FACILITY "dev"
#include <errno.h>
#include <fcntl.h>
#include <linux/blkzoned.h>
#include <linux/fs.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/iov.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/os/vmem.h"
#include "runtime/xs.h"
#include "store/dev/block_label.h"
#include "store/dev/dev_internal.h"
#include "store/dev/discard.h"
#include "store/dev/roles.h"

struct block_dir {
	struct dev_dir dir;
	int fd;
	bool read_only;
	struct discards *discards;
	pthread_mutex_t lock; /* guards the label */
	struct block_label label;
	char path[];
};

struct block_dev {
	struct dev dev;
	struct dev *whole;
	struct discards *discards;
	bool read_only;
	struct block_extent extents[];
};

/* --- transfers --- */

static struct block_dev *
to_block(struct dev *dev)
{
	return container_of(dev, struct block_dev, dev);
}

/* Return where a byte of the file is on the device. *len shrinks to what is contiguous there. */
static uint64_t
translate(const struct block_dev *b, uint64_t off, uint64_t *len)
{
	const struct block_extent *x = b->extents;

	for (; off >= x->nr * BLOCK_UNIT_BYTES; x++)
		off -= x->nr * BLOCK_UNIT_BYTES;
	if (*len > x->nr * BLOCK_UNIT_BYTES - off)
		*len = x->nr * BLOCK_UNIT_BYTES - off;
	return x->start * BLOCK_UNIT_BYTES + off;
}

static int co_fn
transfer(struct block_dev *b, bool write, uint64_t off, const struct iovec *iov, int iov_nr,
	 uint32_t flags)
{
	CLEANUP(freep)
	struct iovec *slice = NULL;
	uint64_t total = iov_total(iov, iov_nr), len;
	int rc = 0;

	for (uint64_t done = 0; rc == 0 && done < total; done += len) {
		const struct iovec *part = iov;
		int nr = iov_nr;
		uint64_t at;

		len = total - done;
		at = translate(b, off + done, &len);
		if (len < total) {
			if (slice == NULL && (slice = mem_calloc(iov_nr, sizeof(*slice))) == NULL)
				return -DER_NOMEM;
			nr = iov_slice(iov, iov_nr, done, len, slice, iov_nr);
			part = slice;
		}
		if (write)
			discards_cancel(b->discards, at, len);
		rc = write ? b->whole->ops->writev(b->whole, at, part, nr, flags)
			   : b->whole->ops->readv(b->whole, at, part, nr);
	}
	/* The kernel sets the size of a drive that is gone to zero, so writes give ENOSPC. */
	return rc == -DER_NOSPACE ? -DER_IO : rc;
}

static int co_fn
block_readv(struct dev *dev, uint64_t off, const struct iovec *iov, int iov_nr)
{
	return transfer(to_block(dev), false, off, iov, iov_nr, 0);
}

static int co_fn
block_writev(struct dev *dev, uint64_t off, const struct iovec *iov, int iov_nr, uint32_t flags)
{
	struct block_dev *b = to_block(dev);

	return b->read_only ? -DER_IO : transfer(b, true, off, iov, iov_nr, flags);
}

static int co_fn
block_sync(struct dev *dev)
{
	return dev_sync(to_block(dev)->whole);
}

static int co_fn
block_discard(struct dev *dev, uint64_t off, uint64_t total)
{
	struct block_dev *b = to_block(dev);
	uint64_t len;
	int rc = 0;

	for (uint64_t done = 0; rc == 0 && !b->read_only && done < total; done += len) {
		uint64_t at;

		len = total - done;
		at = translate(b, off + done, &len);
		rc = dev_discard(b->whole, at, len);
	}
	return rc;
}

static void
block_close(struct dev *dev)
{
	dev_close(to_block(dev)->whole);
	discards_put(to_block(dev)->discards);
	free(to_block(dev));
}

static const struct dev_ops block_dev_ops = {
    .readv = block_readv,
    .writev = block_writev,
    .sync = block_sync,
    .discard = block_discard,
    .close = block_close,
};

/* --- files --- */

static struct block_dir *
to_dir(struct dev_dir *dir)
{
	return container_of(dir, struct block_dir, dir);
}

static int
open_locked(struct block_dir *d, struct xs *xs, const struct block_file *f, bool read_only,
	    struct dev **ret_dev)
{
	size_t bytes = f->extent_nr * sizeof(*f->extents);
	struct block_dev *b = mem_calloc(1, sizeof(*b) + bytes);
	int rc = b == NULL ? -DER_NOMEM
			   : dev_open_fd(xs, d->fd, f->name, d->label.unit_nr * BLOCK_UNIT_BYTES,
					 &b->whole);

	if (rc != 0) {
		free(b);
		return rc;
	}
	b->dev = (struct dev){.ops = &block_dev_ops, .size_bytes = f->size_bytes};
	strcpy(b->dev.name, f->name);
	b->read_only = read_only;
	b->discards = discards_get(d->discards);
	memcpy(b->extents, f->extents, bytes);
	*ret_dev = &b->dev;
	return 0;
}

static int
dir_open(struct dev_dir *dir, struct xs *xs, const char *name, bool read_only, struct dev **ret_dev)
{
	struct block_dir *d = to_dir(dir);
	const struct block_file *f;
	int rc;

	if (!dev_name_ok(name))
		return -DER_INVAL;
	if (d->read_only && !read_only)
		return -DER_NO_PERM;
	pthread_mutex_lock(&d->lock);
	f = block_label_find(&d->label, name);
	rc = f != NULL ? open_locked(d, xs, f, read_only, ret_dev) : -DER_NONEXIST;
	pthread_mutex_unlock(&d->lock);
	return rc;
}

static int
extents_zero(int fd, const struct block_file *f)
{
	void *zeros = vmem_map(BLOCK_UNIT_BYTES);
	int rc = 0;

	if (zeros == NULL)
		return -DER_NOMEM;
	for (const struct block_extent *x = f->extents; x < f->extents + f->extent_nr; x++)
		for (uint64_t u = x->start; rc == 0 && u < x->start + x->nr; u++)
			if (pwrite(fd, zeros, BLOCK_UNIT_BYTES, u * BLOCK_UNIT_BYTES) !=
			    BLOCK_UNIT_BYTES)
				rc = -DER_IO;
	vmem_unmap(zeros, BLOCK_UNIT_BYTES);
	return rc == 0 && fdatasync(fd) != 0 ? -DER_IO : rc;
}

static int
create_locked(struct block_dir *d, struct xs *xs, struct block_file *f, bool zeroed,
	      struct dev **ret_dev)
{
	struct dev *dev = NULL;
	int rc = block_label_find(&d->label, f->name) != NULL ? -DER_EXIST
							      : block_label_allocate(&d->label, f);

	for (uint32_t i = 0; rc == 0 && zeroed && i < f->extent_nr; i++)
		discards_cancel(d->discards, f->extents[i].start * BLOCK_UNIT_BYTES,
				f->extents[i].nr * BLOCK_UNIT_BYTES);
	if (rc == 0 && zeroed)
		rc = extents_zero(d->fd, f);
	if (rc == 0)
		rc = open_locked(d, xs, f, false, &dev);
	if (rc == 0)
		rc = block_label_insert(&d->label, f);
	if (rc == 0 && (rc = block_label_write(d->fd, &d->label)) != 0)
		block_label_remove(&d->label, block_label_find(&d->label, f->name));
	if (rc == 0) {
		*ret_dev = dev;
	} else {
		dev_close(dev);
		free(f->extents);
	}
	return rc;
}

static int
dir_create(struct dev_dir *dir, struct xs *xs, const char *name, uint64_t size, bool zeroed,
	   struct dev **ret_dev)
{
	struct block_dir *d = to_dir(dir);
	struct block_file f = {.size_bytes = size};
	int rc;

	if (!dev_name_ok(name) || size == 0 || size % DEV_BLOCK != 0)
		return -DER_INVAL;
	if (d->read_only)
		return -DER_NO_PERM;
	strcpy(f.name, name);
	pthread_mutex_lock(&d->lock);
	rc = create_locked(d, xs, &f, zeroed, ret_dev);
	pthread_mutex_unlock(&d->lock);
	return rc;
}

static struct block_file
take_out(struct block_label *label, const char *name)
{
	struct block_file *f = name != NULL ? block_label_find(label, name) : NULL;

	return f != NULL ? block_label_remove(label, f) : (struct block_file){.extents = NULL};
}

/* Rename a file, or remove it if `to` is NULL. *ret_gone is the file whose space has become free.
 * If the label cannot be written, nothing changes. */
static int
rename_locked(struct block_dir *d, const char *from, const char *to, struct block_file *ret_gone)
{
	struct block_file moved = take_out(&d->label, from), replaced, renamed = moved;
	int rc;

	if (moved.extents == NULL)
		return -DER_NONEXIST;
	replaced = take_out(&d->label, to);
	if (to != NULL) {
		strcpy(renamed.name, to);
		block_label_insert(&d->label, &renamed);
	}
	rc = block_label_write(d->fd, &d->label);
	if (rc == 0) {
		*ret_gone = to != NULL ? replaced : moved;
		return 0;
	}
	take_out(&d->label, to);
	block_label_insert(&d->label, &moved);
	if (replaced.extents != NULL)
		block_label_insert(&d->label, &replaced);
	return rc;
}

static int
dir_rename(struct dev_dir *dir, const char *from, const char *to)
{
	struct block_dir *d = to_dir(dir);
	struct block_file gone = {.extents = NULL};
	int rc;

	if (!dev_name_ok(from) || (to != NULL && !dev_name_ok(to)))
		return -DER_INVAL;
	if (d->read_only)
		return -DER_NO_PERM;
	pthread_mutex_lock(&d->lock);
	rc = rename_locked(d, from, to, &gone);
	discards_add(d->discards, gone.extents, gone.extent_nr);
	pthread_mutex_unlock(&d->lock);
	free(gone.extents);
	return rc;
}

static int
dir_unlink(struct dev_dir *dir, const char *name)
{
	return dir_rename(dir, name, NULL);
}

/* If the label cannot be written, the file stays as it was. */
static int
resize_locked(struct block_dir *d, struct block_file *f, uint64_t size)
{
	struct block_file was = *f;
	int rc = block_label_resized(&d->label, &was, size, f);

	if (rc != 0)
		return rc;
	rc = block_label_write(d->fd, &d->label);
	free(rc == 0 ? was.extents : f->extents);
	if (rc != 0)
		*f = was;
	return rc;
}

static int
dir_resize(struct dev_dir *dir, const char *name, uint64_t size)
{
	struct block_dir *d = to_dir(dir);
	struct block_file *f;
	int rc = 0;

	if (d->read_only)
		return -DER_NO_PERM;
	pthread_mutex_lock(&d->lock);
	f = block_label_find(&d->label, name);
	if (f == NULL)
		rc = -DER_NONEXIST;
	else if (f->size_bytes != size)
		rc = resize_locked(d, f, size);
	pthread_mutex_unlock(&d->lock);
	return rc;
}

static int
dir_list(struct dev_dir *dir, int (*fn)(const char *name, uint64_t size, void *arg), void *arg)
{
	struct block_dir *d = to_dir(dir);
	struct block_file *files = NULL;
	uint32_t nr;
	int rc;

	pthread_mutex_lock(&d->lock);
	nr = d->label.file_nr;
	if (nr > 0)
		files = mem_dup(d->label.files, nr * sizeof(*files));
	pthread_mutex_unlock(&d->lock);
	rc = nr > 0 && files == NULL ? -DER_NOMEM : 0;
	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		rc = fn(files[i].name, files[i].size_bytes, arg);
	free(files);
	return rc;
}

static int
dir_space(struct dev_dir *dir, uint64_t *ret_free, uint64_t *ret_total)
{
	struct block_dir *d = to_dir(dir);

	pthread_mutex_lock(&d->lock);
	*ret_free = block_label_free_units(&d->label) * BLOCK_UNIT_BYTES;
	*ret_total = (d->label.unit_nr - BLOCK_LABEL_UNITS) * BLOCK_UNIT_BYTES;
	pthread_mutex_unlock(&d->lock);
	return 0;
}

/* Check that the device still has its label. The read takes no lock, because it may hang. One copy
 * of the label is valid at all times. */
static int
dir_verify(struct dev_dir *dir, dev_lost_fn *lost, void *arg)
{
	struct block_dir *d = to_dir(dir);
	struct block_label label = {.seq = 0};
	bool both;
	int rc = block_label_read(d->fd, &label, &both);

	if (rc == -DER_IO || rc == -DER_NOMEM)
		return rc;
	if (rc != 0 || memcmp(label.set, d->label.set, sizeof(label.set)) != 0 ||
	    dev_path_has_changed(d->path, d->fd))
		(void)lost(d->path, arg);
	block_label_fini(&label);
	return 0;
}

static void
dir_close(struct dev_dir *dir)
{
	struct block_dir *d = to_dir(dir);

	if (d->discards != NULL)
		discards_stop(d->discards);
	discards_put(d->discards);
	close_fdp(&d->fd);
	block_label_fini(&d->label);
	free(d);
}

static const struct dev_dir_ops block_dir_ops = {
    .create = dir_create,
    .open = dir_open,
    .unlink = dir_unlink,
    .rename = dir_rename,
    .resize = dir_resize,
    .list = dir_list,
    .space = dir_space,
    .verify = dir_verify,
    .close = dir_close,
};

/* --- the device --- */

/* Open the device. For writing it uses O_EXCL, which keeps mounts and other engines off a block
 * device until the last write has ended. */
static int
device_open(const char *path, bool read_only, int *ret_fd, uint64_t *ret_unit_nr)
{
	int flags = O_CLOEXEC | (read_only ? O_RDONLY : O_RDWR | O_EXCL);
	int fd = open(path, flags | O_DIRECT);
	struct stat st;

	if (fd < 0 && errno == EINVAL)
		fd = open(path, flags);
	if (fd < 0)
		return errno == EBUSY ? -DER_BUSY : err_from_errno(errno);
	*ret_fd = fd;
	if (!read_only && fstat(fd, &st) == 0 && S_ISREG(st.st_mode) &&
	    flock(fd, LOCK_EX | LOCK_NB) != 0)
		return -DER_BUSY;
	*ret_unit_nr = lseek(fd, 0, SEEK_END) / BLOCK_UNIT_BYTES;
	return 0;
}

int
dev_block_format(const char *path, const struct dev_block_id *id, bool with_signature)
{
	CLEANUP(close_fdp)
	int fd = -1;
	struct block_extent labels = {.nr = BLOCK_LABEL_UNITS};
	struct block_label label = {.seq = (uint64_t)id->generation << BLOCK_GENERATION_SHIFT,
				    .used_nr = BLOCK_LABEL_UNITS,
				    .has_signature = with_signature};
	int rc = dev_signatures_wipe(path);

	if (rc == 0)
		rc = device_open(path, false, &fd, &label.unit_nr);
	if (rc == 0 && label.unit_nr < DEV_BLOCK_DEVICE_MIN / BLOCK_UNIT_BYTES)
		rc = -DER_NOSPACE;
	if (rc == 0) /* so that no copy of an old label, with its higher sequence, is left */
		rc = extents_zero(fd, &(struct block_file){.extents = &labels, .extent_nr = 1});
	memcpy(label.set, id->set, sizeof(label.set));
	return rc != 0 ? rc : block_label_write(fd, &label);
}

static bool
is_own_signature(const struct dev_signature *sig)
{
	return strcmp(sig->type, BLOCK_SIGNATURE_TYPE) == 0 &&
	       strcmp(sig->label, BLOCK_SIGNATURE_LABEL) == 0;
}

static bool
outside_label(const struct dev_signature *sig, void *arg)
{
	return !is_own_signature(sig) && !block_label_covers(arg, sig->off, false);
}

/* Return whether a foreign signature lies outside the label and all space that files have used.
 * Users may store anything there, such as disk images, and it stays when their pool is
 * destroyed. */
static bool
outside_files(const struct dev_signature *sig, void *arg)
{
	return !is_own_signature(sig) && !block_label_covers(arg, sig->off, true);
}

static void
find_unusable(int fd, char *why, size_t size)
{
	int sector_bytes = 0, read_only = 0;
	uint32_t zone_sectors = 0;

	if (ioctl(fd, BLKSSZGET, &sector_bytes) == 0 && sector_bytes > DEV_BLOCK)
		snprintf(why, size,
			 "has sectors of %d bytes, and an engine needs at most %d; choose another "
			 "sector size with 'nvme format --lbaf'",
			 sector_bytes, DEV_BLOCK);
	else if (ioctl(fd, BLKGETZONESZ, &zone_sectors) == 0 && zone_sectors != 0)
		snprintf(why, size, "is zoned, and an engine writes at random; use another device");
	else if (ioctl(fd, BLKROGET, &read_only) == 0 && read_only)
		snprintf(why, size, "is read-only; run 'blockdev --setrw', or use another device");
}

void
dev_block_probe(const char *path, struct dev_block_info *ret_info)
{
	CLEANUP(close_fdp)
	int fd = -1;
	struct block_label label = {.seq = 0};
	struct dev_signature sig;
	uint64_t unit_nr = 0;
	bool both;
	int rc = device_open(path, true, &fd, &unit_nr);

	if (rc == 0)
		rc = block_label_read(fd, &label, &both);
	*ret_info = (struct dev_block_info){
	    .label_rc = rc == 0 && unit_nr < label.unit_nr ? -DER_DF_INVAL : rc,
	    .id.generation = label.seq >> BLOCK_GENERATION_SHIFT,
	    .size_bytes = unit_nr * BLOCK_UNIT_BYTES,
	};
	for (const struct block_file *f = label.files; f < label.files + label.file_nr; f++) {
		bool mirror = strncmp(f->name, DEV_MIRROR_PREFIX, strlen(DEV_MIRROR_PREFIX)) == 0;

		ret_info->has_files |= !mirror;
		ret_info->has_mirror |= mirror;
	}
	memcpy(ret_info->id.set, label.set, sizeof(label.set));
	find_unusable(fd, ret_info->unusable, sizeof(ret_info->unusable));
	rc = dev_signature_find(path, outside_label, &label, &sig);
	if (rc == 1) {
		strcpy(ret_info->any, sig.type);
		rc = dev_signature_find(path, outside_files, &label, &sig);
	}
	if (rc == 1)
		strcpy(ret_info->foreign, sig.type);
	if (rc == -DER_NOMEM)
		ret_info->label_rc = rc;
	ret_info->probed = rc >= 0;
	block_label_fini(&label);
}

/* Check that the device is still ours before writing to it, and repair a damaged copy of the label.
 * A copy of our label survives much of what others do to a disk, so this looks for their
 * signatures. An unreadable block elsewhere does not stop a device whose label is intact. */
static int
claim(const char *path, struct block_label *label, int fd, bool both)
{
	struct dev_signature sig;
	int rc = dev_signature_find(path, outside_files, label, &sig);

	if (rc == 1) {
		log_err("%s now holds %s, so nothing is written to it", path, sig.type);
		return -DER_EXIST;
	}
	if (both || rc != 0)
		return both ? 0 : rc;
	log_warn("%s: a copy of the label is damaged or old, and is written again", path);
	return block_label_write(fd, label);
}

/* Discard all free space. Nothing records how far the last process came with that. */
static void
free_space_discard(struct block_dir *d)
{
	CLEANUP(freep)
	struct block_extent *gaps = NULL;
	size_t nr;

	if (block_label_gaps(&d->label, &gaps, &nr) == 0)
		discards_add(d->discards, gaps, nr);
}

int
dev_dir_open_block(const char *path, bool read_only, struct dev_dir **ret_dir)
{
	struct block_dir *d = mem_calloc(1, sizeof(*d) + strlen(path) + 1);
	uint64_t unit_nr = 0;
	bool both = true;
	int rc;

	if (d == NULL)
		return -DER_NOMEM;
	*d = (struct block_dir){.dir.ops = &block_dir_ops, .fd = -1, .read_only = read_only};
	strcpy(d->path, path);
	pthread_mutex_init(&d->lock, NULL);
	rc = device_open(path, read_only, &d->fd, &unit_nr);
	if (rc == 0)
		rc = block_label_read(d->fd, &d->label, &both);
	if (rc == 0 && unit_nr < d->label.unit_nr) {
		log_err("%s is smaller than when it was formatted", path);
		rc = -DER_DF_INVAL;
	}
	if (rc == 0 && !read_only)
		rc = claim(path, &d->label, d->fd, both);
	if (rc == 0 && (d->discards = discards_create(d->fd)) == NULL)
		rc = -DER_NOMEM;
	if (rc != 0) {
		dir_close(&d->dir);
		return rc;
	}
	if (!read_only)
		free_space_discard(d);
	return dev_dir_threaded(&d->dir, ret_dir);
}
