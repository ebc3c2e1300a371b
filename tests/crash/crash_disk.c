/* Recording disk: the image, its journal, and the devices; crash_disk.h says how it is used. */
#include "tests/crash/crash_disk.h"

#include <assert.h>
#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/list.h"
#include "runtime/sim.h"
#include "runtime/xs.h"
#include "tests/crash/crash_disk_internal.h"
#include "tests/crash/fixed_keyring.h"

enum {
	READ_NS = 80000,
	WRITE_NS = 60000,
	SYNC_NS = 120000,
};

/* --- the image ------------------------------------------------------------------------------- */

static void
file_free(struct cfile *file)
{
	munmap(file->data, file->size_bytes);
	free(file->hash);
	free(file->written);
	free(file);
}

static struct cfile *
file_by_name(struct crash_disk *disk, const char *name)
{
	struct list *pos;

	list_for_each (pos, &disk->files) {
		struct cfile *file = list_entry(pos, struct cfile, link);

		if (strcmp(file->name, name) == 0)
			return file;
	}
	return NULL;
}

struct cfile *
file_by_id(struct crash_disk *disk, uint32_t fid)
{
	struct list *pos;

	list_for_each (pos, &disk->files) {
		struct cfile *file = list_entry(pos, struct cfile, link);

		if (file->fid == fid)
			return file;
	}
	abort();
}

static struct undo *
undo_push(struct crash_disk *disk, int kind, struct cfile *file)
{
	if (disk->undo_nr == disk->undo_cap) {
		disk->undo_cap = disk->undo_cap == 0 ? 1024 : disk->undo_cap * 2;
		disk->undo = must(realloc(disk->undo, disk->undo_cap * sizeof(*disk->undo)));
		memset(disk->undo + disk->undo_nr, 0,
		       (disk->undo_cap - disk->undo_nr) * sizeof(*disk->undo));
	}
	if (disk->undo[disk->undo_nr] == NULL)
		disk->undo[disk->undo_nr] = must(malloc(sizeof(struct undo)));
	disk->undo[disk->undo_nr]->kind = kind;
	disk->undo[disk->undo_nr]->file = file;
	return disk->undo[disk->undo_nr++];
}

struct cfile *
image_create(struct crash_disk *disk, const char *name, uint64_t size, uint32_t fid)
{
	struct cfile *file = must(calloc(1, sizeof(*file)));

	file->fid = fid;
	strcpy(file->name, name);
	file->size_bytes = size;
	file->data = mmap(NULL, size, PROT_READ | PROT_WRITE,
			  MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	if (file->data == MAP_FAILED)
		abort();
	file->hash = must(calloc(size / DEV_BLOCK, sizeof(*file->hash)));
	file->written = must(calloc(size / DEV_BLOCK, 1));
	list_push_back(&disk->files, &file->link);
	undo_push(disk, UNDO_CREATE, file);
	return file;
}

void
image_unlink(struct crash_disk *disk, struct cfile *file)
{
	uint64_t i;

	for (i = 0; i < file->size_bytes / DEV_BLOCK; i++)
		disk->hash_sum -= file->hash[i];
	list_del(&file->link);
	undo_push(disk, UNDO_UNLINK, file);
}

void
image_rename(struct crash_disk *disk, struct cfile *file, const char *to)
{
	struct undo *u = undo_push(disk, UNDO_RENAME, file);

	strcpy((char *)u->old, file->name);
	strcpy(file->name, to);
}

/* Before block blk changes. */
void
image_touch(struct crash_disk *disk, struct cfile *file, uint64_t blk)
{
	struct undo *u = undo_push(disk, UNDO_BLOCK, file);

	u->blk = blk;
	u->hash = file->hash[blk];
	u->written = file->written[blk];
	if (u->written)
		memcpy(u->old, file->data + blk * DEV_BLOCK, DEV_BLOCK);
	file->written[blk] = 1;
}

static uint64_t
block_hash(const struct cfile *file, uint64_t blk)
{
	const uint8_t *p = file->data + blk * DEV_BLOCK;

	if (p[0] == 0 && memcmp(p, p + 1, DEV_BLOCK - 1) == 0)
		return 0;
	return hash_bytes(p, DEV_BLOCK, hash_combine(file->size_bytes, blk));
}

/* Bring a block's hash up to date. */
void
image_rehash(struct crash_disk *disk, struct cfile *file, uint64_t blk)
{
	disk->hash_sum -= file->hash[blk];
	file->hash[blk] = block_hash(file, blk);
	disk->hash_sum += file->hash[blk];
}

static void
undo_one(struct crash_disk *disk, struct undo *u)
{
	struct cfile *file = u->file;
	uint64_t i;

	switch (u->kind) {
	case UNDO_BLOCK:
		if (u->written)
			memcpy(file->data + u->blk * DEV_BLOCK, u->old, DEV_BLOCK);
		else
			memset(file->data + u->blk * DEV_BLOCK, 0, DEV_BLOCK);
		file->written[u->blk] = u->written;
		disk->hash_sum += u->hash - file->hash[u->blk];
		file->hash[u->blk] = u->hash;
		break;
	case UNDO_CREATE:
		list_del(&file->link);
		file_free(file);
		break;
	case UNDO_UNLINK:
		list_push_back(&disk->files, &file->link);
		for (i = 0; i < file->size_bytes / DEV_BLOCK; i++)
			disk->hash_sum += file->hash[i];
		break;
	case UNDO_RENAME:
		strcpy(file->name, (char *)u->old);
		break;
	}
}

size_t
crash_disk_height(const struct crash_disk *disk)
{
	return disk->undo_nr;
}

void
crash_disk_rollback(struct crash_disk *disk, size_t height)
{
	while (disk->undo_nr > height)
		undo_one(disk, disk->undo[--disk->undo_nr]);
}

void
crash_disk_commit(struct crash_disk *disk)
{
	size_t i;

	for (i = 0; i < disk->undo_nr; i++)
		if (disk->undo[i]->kind == UNDO_UNLINK)
			file_free(disk->undo[i]->file);
	disk->undo_nr = 0;
}

uint64_t
crash_disk_hash(const struct crash_disk *disk)
{
	uint64_t sum = disk->hash_sum;
	struct list *pos;

	list_for_each (pos, &disk->files) {
		const struct cfile *file = list_entry(pos, struct cfile, link);

		sum += hash_bytes(file->name, strlen(file->name), file->size_bytes);
	}
	return hash_u64(sum);
}

/* --- the journal ----------------------------------------------------------------------------- */

struct crash_journal *
crash_journal_create(void)
{
	return must(calloc(1, sizeof(struct crash_journal)));
}

void
crash_journal_destroy(struct crash_journal *journal)
{
	uint32_t i;

	if (journal == NULL)
		return;
	for (i = 0; i < journal->nr; i++)
		free(journal->ev[i].data);
	free(journal->ev);
	free(journal);
}

static void
add_event(struct crash_journal *journal, struct event ev)
{
	if (journal == NULL) {
		free(ev.data);
		return;
	}
	if (journal->nr == journal->cap) {
		journal->cap = journal->cap == 0 ? 256 : journal->cap * 2;
		journal->ev = must(realloc(journal->ev, journal->cap * sizeof(*journal->ev)));
	}
	journal->ev[journal->nr++] = ev;
}

void
crash_journal_mark(struct crash_journal *journal, void *mark)
{
	add_event(journal, (struct event){.kind = EV_MARK, .data = mark});
}

uint32_t
crash_journal_len(const struct crash_journal *journal)
{
	return journal->nr;
}

/* --- faults ---------------------------------------------------------------------------------- */

void
crash_disk_fail_at(struct crash_disk *disk, uint64_t nth)
{
	disk->fail_in = nth;
	if (nth != 0)
		disk->fail_fired = false;
}

bool
crash_disk_fail_fired(const struct crash_disk *disk)
{
	return disk->fail_fired;
}

void
crash_disk_fail_if(struct crash_disk *disk, bool (*fn)(void *arg), void *arg)
{
	disk->fail_fn = fn;
	disk->fail_arg = arg;
}

static bool
fail_now(struct crash_disk *disk)
{
	if (disk->fail_fn != NULL)
		return disk->fail_fn(disk->fail_arg);
	return disk->fail_in != 0 && --disk->fail_in == 0;
}

/* What an operation that begins now returns. */
static int
begin_op(struct crash_disk *disk)
{
	if (disk->off)
		return -DER_SHUTDOWN;
	if (!fail_now(disk))
		return 0;
	disk->fail_fired = true;
	return -DER_IO;
}

void
crash_disk_flip(struct crash_disk *disk, const char *name, uint64_t bit)
{
	struct cfile *file = file_by_name(disk, name);

	if (file == NULL || bit / 8 >= file->size_bytes)
		abort();
	image_touch(disk, file, bit / 8 / DEV_BLOCK);
	file->data[bit / 8] ^= 1u << (bit % 8);
}

void
crash_disk_peek(struct crash_disk *disk, const char *name, uint64_t off, void *buf, size_t len)
{
	struct cfile *file = file_by_name(disk, name);

	if (file == NULL || off > file->size_bytes || len > file->size_bytes - off)
		abort();
	memcpy(buf, file->data + off, len);
}

void
crash_disk_poke(struct crash_disk *disk, const char *name, uint64_t off, const void *buf,
		size_t len)
{
	struct cfile *file = file_by_name(disk, name);

	if (file == NULL || len == 0 || off > file->size_bytes || len > file->size_bytes - off ||
	    off / DEV_BLOCK != (off + len - 1) / DEV_BLOCK)
		abort();
	image_touch(disk, file, off / DEV_BLOCK);
	memcpy(file->data + off, buf, len);
}

void
crash_disk_blocks(struct crash_disk *disk, void (*fn)(const char *name, uint64_t blk, void *arg),
		  void *arg)
{
	struct list *pos;
	uint64_t blk;

	list_for_each (pos, &disk->files) {
		struct cfile *file = list_entry(pos, struct cfile, link);

		for (blk = 0; blk < file->size_bytes / DEV_BLOCK; blk++)
			if (file->written[blk])
				fn(file->name, blk, arg);
	}
}

/* --- devices --------------------------------------------------------------------------------- */

struct cdev {
	struct dev dev;
	struct crash_disk *disk;
	struct cfile *file;
};

struct cdir {
	struct dev_dir dir;
	struct crash_disk *disk;
};

static struct cdev *
to_cdev(struct dev *dev)
{
	return container_of(dev, struct cdev, dev);
}

static int co_fn
cdev_readv(struct dev *dev, uint64_t off, const struct iovec *iov, int iov_nr)
{
	struct cdev *cd = to_cdev(dev);
	uint64_t done;
	int i, rc;

	rc = begin_op(cd->disk);
	if (rc != 0)
		return rc;
	sim_delay(cd->disk->sim, READ_NS);
	/* Blocks never written are not even looked at: most of a log is. */
	for (i = 0; i < iov_nr; i++) {
		for (done = 0; done < iov[i].iov_len; done += DEV_BLOCK, off += DEV_BLOCK) {
			uint8_t *to = (uint8_t *)iov[i].iov_base + done;

			if (cd->file->written[off / DEV_BLOCK])
				memcpy(to, cd->file->data + off, DEV_BLOCK);
			else
				memset(to, 0, DEV_BLOCK);
		}
	}
	return cd->disk->off ? -DER_SHUTDOWN : 0;
}

static int co_fn
cdev_writev(struct dev *dev, uint64_t off, const struct iovec *iov, int iov_nr, uint32_t flags)
{
	struct cdev *cd = to_cdev(dev);
	struct crash_disk *disk = cd->disk;
	struct cfile *file = cd->file;
	uint32_t len = 0, done = 0, nr = disk->next_write++;
	uint8_t *data;
	int i, rc;

	rc = begin_op(disk);
	if (rc != 0)
		return rc;
	for (i = 0; i < iov_nr; i++)
		len += iov[i].iov_len;
	data = must(malloc(len));
	for (i = 0; i < iov_nr; i++) {
		memcpy(data + done, iov[i].iov_base, iov[i].iov_len);
		done += iov[i].iov_len;
	}
	add_event(disk->journal, (struct event){.kind = EV_SUBMIT,
						.fid = file->fid,
						.write = nr,
						.off = off,
						.len = len,
						.data = disk->journal != NULL ? data : NULL});
	sim_delay(disk->sim, WRITE_NS);
	if (!disk->off) {
		/* the buffer must stay unchanged while the write is under way */
		for (done = 0; done < len; done += DEV_BLOCK) {
			image_touch(disk, file, (off + done) / DEV_BLOCK);
			memcpy(file->data + off + done, data + done, DEV_BLOCK);
		}
		disk->done_nr++;
		add_event(disk->journal, (struct event){.kind = EV_DONE,
							.fid = file->fid,
							.write = nr,
							.upto = disk->done_nr,
							.sync = flags & DEV_WRITE_SYNC});
	}
	if (disk->journal == NULL)
		free(data);
	return disk->off ? -DER_SHUTDOWN : 0;
}

static int co_fn
cdev_sync(struct dev *dev)
{
	struct cdev *cd = to_cdev(dev);
	uint32_t upto = cd->disk->done_nr;
	int rc;

	rc = begin_op(cd->disk);
	if (rc != 0)
		return rc;
	sim_delay(cd->disk->sim, SYNC_NS);
	if (cd->disk->off)
		return -DER_SHUTDOWN;
	add_event(cd->disk->journal,
		  (struct event){.kind = EV_SYNC, .fid = cd->file->fid, .upto = upto});
	return 0;
}

/* What is given back reads as zeros, or as before, or some of it so: a write of zeros that nobody
 * waits for. */
static int co_fn
cdev_discard(struct dev *dev, uint64_t off, uint64_t len)
{
	static const uint8_t zeros[64 * DEV_BLOCK] __attribute__((aligned(DEV_BLOCK)));
	int rc = 0;

	while (rc == 0 && len > 0) {
		uint64_t n = len < sizeof(zeros) ? len : sizeof(zeros);

		rc = cdev_writev(dev, off, &(struct iovec){(void *)zeros, n}, 1, 0);
		off += n;
		len -= n;
	}
	return rc;
}

static bool
cdev_unwritten(struct dev *dev, uint64_t off)
{
	const struct cdev *cd = to_cdev(dev);

	return cd->disk->tells_unwritten && !cd->file->written[off / DEV_BLOCK];
}

static void
cdev_close(struct dev *dev)
{
	struct cdev *cd = to_cdev(dev);

	cd->file->open_nr--;
	free(cd);
}

static const struct dev_ops cdev_ops = {
    .readv = cdev_readv,
    .writev = cdev_writev,
    .sync = cdev_sync,
    .discard = cdev_discard,
    .unwritten = cdev_unwritten,
    .close = cdev_close,
};

static struct crash_disk *
dir_disk(struct dev_dir *dir)
{
	return container_of(dir, struct cdir, dir)->disk;
}

static struct dev *
file_open(struct crash_disk *disk, struct cfile *file)
{
	struct cdev *cd = must(calloc(1, sizeof(*cd)));

	cd->dev.ops = &cdev_ops;
	cd->dev.size_bytes = file->size_bytes;
	strcpy(cd->dev.name, file->name);
	cd->disk = disk;
	cd->file = file;
	file->open_nr++;
	return &cd->dev;
}

static int co_fn
cdir_create(struct dev_dir *dir, struct xs *xs, const char *name, uint64_t size, bool zeroed,
	    struct dev **ret_dev)
{
	struct crash_disk *disk = dir_disk(dir);
	struct cfile *file;
	int rc;

	rc = begin_op(disk);
	if (rc != 0)
		return rc;
	if (file_by_name(disk, name) != NULL)
		return -DER_EXIST;
	file = image_create(disk, name, size, ++disk->next_fid);
	add_event(disk->journal, (struct event){.kind = EV_CREATE,
						.fid = file->fid,
						.off = size,
						.data = must(strdup(name))});
	*ret_dev = file_open(disk, file);
	sim_delay(disk->sim, SYNC_NS);
	return 0;
}

static int co_fn
cdir_open(struct dev_dir *dir, struct xs *xs, const char *name, bool read_only,
	  struct dev **ret_dev)
{
	struct crash_disk *disk = dir_disk(dir);
	struct cfile *file = file_by_name(disk, name);
	int rc;

	rc = begin_op(disk);
	if (rc != 0)
		return rc;
	if (file == NULL)
		return -DER_NONEXIST;
	*ret_dev = file_open(disk, file);
	return 0;
}

static int co_fn
cdir_unlink(struct dev_dir *dir, const char *name)
{
	struct crash_disk *disk = dir_disk(dir);
	struct cfile *file = file_by_name(disk, name);
	int rc;

	rc = begin_op(disk);
	if (rc != 0)
		return rc;
	if (file == NULL)
		return -DER_NONEXIST;
	if (file->open_nr > 0)
		return -DER_BUSY;
	add_event(disk->journal, (struct event){.kind = EV_UNLINK, .fid = file->fid});
	image_unlink(disk, file);
	return 0;
}

static int co_fn
cdir_rename(struct dev_dir *dir, const char *from, const char *to)
{
	struct crash_disk *disk = dir_disk(dir);
	struct cfile *file = file_by_name(disk, from), *old = file_by_name(disk, to);
	int rc;

	rc = begin_op(disk);
	if (rc != 0)
		return rc;
	if (file == NULL)
		return -DER_NONEXIST;
	if (old != NULL && old != file)
		image_unlink(disk, old);
	image_rename(disk, file, to);
	add_event(disk->journal, (struct event){.kind = EV_RENAME,
						.fid = file->fid,
						.upto = old != NULL && old != file ? old->fid : 0,
						.data = must(strdup(to))});
	return 0;
}

static int co_fn
cdir_list(struct dev_dir *dir, int (*fn)(const char *name, uint64_t size, void *arg), void *arg)
{
	struct crash_disk *disk = dir_disk(dir);
	struct list *pos, *tmp;
	int rc = begin_op(disk);

	list_for_each_safe (pos, tmp, &disk->files) {
		struct cfile *file = list_entry(pos, struct cfile, link);

		if (rc == 0)
			rc = fn(file->name, file->size_bytes, arg);
	}
	return rc;
}

static int
cdir_space(struct dev_dir *dir, uint64_t *ret_free, uint64_t *ret_total)
{
	*ret_free = 1ull << 40;
	*ret_total = 1ull << 40;
	return 0;
}

static void
cdir_close(struct dev_dir *dir)
{
	free(container_of(dir, struct cdir, dir));
}

static const struct dev_dir_ops cdir_ops = {
    .create = cdir_create,
    .open = cdir_open,
    .unlink = cdir_unlink,
    .rename = cdir_rename,
    .list = cdir_list,
    .space = cdir_space,
    .close = cdir_close,
};

void
crash_keep_memory(void)
{
	mallopt(M_MMAP_MAX, 0);
	mallopt(M_TRIM_THRESHOLD, 1 << 30);
	prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
}

static struct keyring *ring; /* NULL: the files are plain */

void
crash_encrypt(void)
{
	ring = fixed_keyring();
}

struct crash_disk *
crash_disk_create(void)
{
	struct crash_disk *disk = must(calloc(1, sizeof(*disk)));

	list_init(&disk->files);
	return disk;
}

void
crash_disk_destroy(struct crash_disk *disk)
{
	size_t i;

	if (disk == NULL)
		return;
	crash_disk_rollback(disk, 0);
	while (!list_empty(&disk->files)) {
		struct cfile *file = list_entry(disk->files.next, struct cfile, link);

		list_del(&file->link);
		file_free(file);
	}
	for (i = 0; i < disk->undo_cap; i++)
		free(disk->undo[i]);
	free(disk->undo);
	dev_dir_close(disk->plain);
	free(disk);
}

static struct dev_dir *
plain_open(struct crash_disk *disk)
{
	struct cdir *cd = must(calloc(1, sizeof(*cd)));

	cd->dir.ops = &cdir_ops;
	cd->disk = disk;
	return &cd->dir;
}

struct dev_dir *
crash_disk_open(struct crash_disk *disk, struct sim *delays)
{
	struct dev_dir *dir;

	disk->sim = delays;
	if (ring == NULL)
		return plain_open(disk);
	if (disk->plain == NULL)
		disk->plain = plain_open(disk);
	if (dev_dir_crypt(disk->plain, ring, &dir) != 0)
		abort();
	return dir;
}

void
crash_disk_tell_unwritten(struct crash_disk *disk, bool on)
{
	disk->tells_unwritten = on;
}

void
crash_disk_record(struct crash_disk *disk, struct crash_journal *journal)
{
	disk->journal = journal;
}

void
crash_disk_power(struct crash_disk *disk, bool on)
{
	disk->off = !on;
}
