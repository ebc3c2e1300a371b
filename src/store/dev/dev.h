/*
 * Device edge: where bytes become durable. A dev is a file or block device of fixed size, or its
 * in-memory twin; a dev_dir is a named collection of them (a directory of files; in the simulator a
 * node's "disk").
 *
 * All I/O is by whole blocks of DEV_BLOCK bytes: offset, length and every buffer segment are
 * multiples of it, buffers are aligned to it (dev_buf_alloc). Completion of a plain write promises
 * nothing after a crash: until a later dev_sync() returns, or unless the write carried
 * DEV_WRITE_SYNC, it may be lost, torn at sector (512 B) granularity or reordered against other
 * unsynced writes. A synchronous write makes only itself durable.
 *
 * A dev belongs to one xstream and is used only from its coroutines.
 */
#ifndef STORE_DEV_H
#define STORE_DEV_H

#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include "runtime/co.h"

enum {
	DEV_BLOCK = 4096,
	DEV_SECTOR = 512,
	DEV_IOV_MAX = 256, /* segments per call */
};

enum dev_write_flags {
	DEV_WRITE_SYNC = 1 << 0, /* durable when the call returns (RWF_DSYNC) */
};

struct dev;

struct dev_ops {
	/* All return 0 or -DER_IO / -DER_NOSPACE / -DER_SHUTDOWN (the device was stopped). A short
	 * transfer is an error. */
	int co_fn (*readv)(struct dev *dev, uint64_t off, const struct iovec *iov, int iov_nr);
	int co_fn (*writev)(struct dev *dev, uint64_t off, const struct iovec *iov, int iov_nr,
			    uint32_t flags);
	int co_fn (*sync)(struct dev *dev);
	/* Give space back (hole punch); later reads return zeros or old bytes. Best effort. */
	int co_fn (*discard)(struct dev *dev, uint64_t off, uint64_t len);
	/* Will a write to this block cost more for being the first? A hint. May be NULL. */
	bool co_fn (*unwritten)(struct dev *dev, uint64_t off);
	void co_fn (*close)(struct dev *dev); /* no I/O may be under way */
};

struct dev {
	const struct dev_ops *ops;
	uint64_t size_bytes;
	bool thin; /* not all of it is backed: a write may give -DER_NOSPACE */
	/* Not NULL: the device is memory, and these are its bytes. A store there is as durable as a
	 * synchronous write, but a crash may tear it at any byte. Not for use after a discard. */
	uint8_t *map;
	char name[64]; /* for messages */
	/* NULL, or where transfers wait for their turn (queue.h). Reads do that by themselves. A
	 * writer takes its ticket before a log record can depend on the write. */
	struct dev_queue *queue;
};

int co_fn dev_read(struct dev *dev, uint64_t off, void *buf, size_t len);
/* One block, to tell a bad one from a device that is out of order. -DER_CSUM: it was refused
 * between two reads of other blocks that gave data. -DER_IO: no such block was found. */
int co_fn dev_read_block(struct dev *dev, uint64_t off, void *buf);
[[nodiscard]] int co_fn dev_write(struct dev *dev, uint64_t off, const void *buf, size_t len,
				  uint32_t flags);
int co_fn dev_readv(struct dev *dev, uint64_t off, const struct iovec *iov, int iov_nr);
[[nodiscard]] int co_fn dev_writev(struct dev *dev, uint64_t off, const struct iovec *iov,
				   int iov_nr, uint32_t flags);
[[nodiscard]] int co_fn dev_sync(struct dev *dev);
int co_fn dev_discard(struct dev *dev, uint64_t off, uint64_t len);
bool co_fn dev_unwritten(struct dev *dev, uint64_t off);
void co_fn dev_close(struct dev *dev);   /* NULL is fine */
void co_fn dev_closep(struct dev **dev); /* for CLEANUP() */

/* Aligned buffers (not zeroed), to be released with free(). NULL when there is no memory. */
void *dev_buf_alloc(size_t len);

/* A directory of devices. Names: [A-Za-z0-9._-]{1,60}, no slash; subdirectories do not exist. */
struct dev_dir;
/* May run on another thread while its caller waits. True: do not report this name again. */
typedef bool dev_lost_fn(const char *name, void *arg);
struct dev_dir_ops {
	/* Create a device of size bytes (multiple of DEV_BLOCK). zeroed: every block is written
	 * with zeros and synced, so that later overwrites change no file metadata (logs); otherwise
	 * space is only reserved. The name is durable on return. -DER_EXIST, -DER_NOSPACE. */
	int co_fn (*create)(struct dev_dir *dir, struct xs *xs, const char *name, uint64_t size,
			    bool zeroed, struct dev **ret_dev);
	int co_fn (*open)(struct dev_dir *dir, struct xs *xs, const char *name, bool read_only,
			  struct dev **ret_dev);
	/* Remove durably; -DER_NONEXIST. The device must not be open. */
	int co_fn (*unlink)(struct dev_dir *dir, const char *name);
	/* Atomically replace: rename(from, to), durable on return. */
	int co_fn (*rename)(struct dev_dir *dir, const char *from, const char *to);
	/* See dev_dir_resize(). May be NULL. */
	int co_fn (*resize)(struct dev_dir *dir, const char *name, uint64_t size);
	/* Call fn for each name in byte order; stops at the first non-zero result, returns it. */
	int co_fn (*list)(struct dev_dir *dir,
			  int (*fn)(const char *name, uint64_t size, void *arg), void *arg);
	/* Bytes a new device could still take, and the size of the whole. */
	int co_fn (*space)(struct dev_dir *dir, uint64_t *ret_free, uint64_t *ret_total);
	/* See dev_dir_verify(). May be NULL. */
	int co_fn (*verify)(struct dev_dir *dir, dev_lost_fn *lost, void *arg);
	void co_fn (*close)(struct dev_dir *dir);
};
struct dev_dir {
	const struct dev_dir_ops *ops;
};
/* Change the size of a device, durably; added space is reserved, and its content is undefined. It
 * may be open: that dev keeps its size_bytes, and must not touch what is cut off. After an error or
 * a crash the size is the old or the new one. -DER_NONEXIST, -DER_NOSPACE, -DER_NOTSUPPORTED. */
[[nodiscard]] int co_fn dev_dir_resize(struct dev_dir *dir, const char *name, uint64_t size);
/* Would the next process find what this one has stored? Calls lost for each device that somebody
 * else has deleted, replaced, cut or made inaccessible, or with a path if that no longer leads to
 * the directory. */
int co_fn dev_dir_verify(struct dev_dir *dir, dev_lost_fn *lost, void *arg);
/* A directory of ordinary files (created with mode 0700 if missing), direct I/O with a
 * buffered fallback where the file system has no direct I/O. Locked against a second opener:
 * -DER_BUSY. Thread-safe: shared by xstreams. -DER_NOTSUPPORTED: the file system cannot lock files
 * or sync directories. */
int dev_dir_open_files(const char *path, struct dev_dir **ret_dir);
/* The same for looking only: nothing is created, removed or changed, whatever is called
 * (-DER_NO_PERM), and devices are opened read_only. Locks are shared: -DER_BUSY while an engine has
 * the directory, which cannot get it before this is closed. unlocked: take no lock at all and look
 * at what may be changing. -DER_NONEXIST, -DER_NO_PERM. */
int dev_dir_open_files_ro(const char *path, bool unlocked, struct dev_dir **ret_dir);
/*
 * Copy on write: what lower holds, with every change kept in memory and gone when this is closed.
 * Blocks written, devices created, renamed and unlinked are seen through it and stay there when a
 * device is closed and opened again; lower is only ever opened read_only. It stays the caller's and
 * must outlive it. Belongs to one xstream.
 */
int dev_dir_overlay(struct dev_dir *lower, struct dev_dir **ret_dir);
/* Bytes of memory that changes take so far. */
uint64_t dev_overlay_bytes(const struct dev_dir *dir);
/* Devices named *.data are in the bulk tier, and all others in the metadata tier. */
enum dev_tier { DEV_TIER_META, DEV_TIER_BULK, DEV_TIER_NR };
enum dev_tier dev_tier_of(const char *name);
/* The two tiers of an engine as one directory. Both stay the caller's and must outlive it. */
int dev_dir_tiers(struct dev_dir *scm, struct dev_dir *nvme, struct dev_dir **ret_dir);
void co_fn dev_dir_close(struct dev_dir *dir);

#endif
