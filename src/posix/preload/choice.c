/*
 * Which reads and writes go to the servers, and which to the mount. The mount keeps what its caches
 * serve: small files, files that are read again, and the pages of a locked file. It also serves a
 * process that reads little.
 * Either way gives the right result.
 */
#include <string.h>
#include <sys/param.h>

#include "posix/preload/preload.h"

enum { LARGE_BYTES = 1 << 20, SLOT_NR = 1024, REPEAT_MIN_BYTES = 64 << 10, REPEAT_FACTOR = 64 };

/* The inode numbers of files whose writes the mount delays, by descriptor. */
static _Atomic uint64_t delayed_inos[SLOT_NR];
static bool always_direct;

void
choice_init(void)
{
	const char *value = getenv("D_IL_NO_BYPASS");

	always_direct =
	    value != NULL && (strcmp(value, "1") == 0 || strcasecmp(value, "true") == 0);
}

bool
mount_caches(const struct mount *m)
{
	return m->info.attr_ms > 0 && !always_direct;
}

bool
library_is_eager(void)
{
	return always_direct || report.summary;
}

/* Should the mount get the files that it can cache or delay? Not while a report is asked for,
 * unless it delays writes: users try the library on small files, and expect their calls in the
 * report. */
bool
mount_keeps_files(const struct mount *m)
{
	return m->info.delays || (mount_caches(m) && !report.summary && report.line_nr == 0);
}

bool
call_is_small(const struct data_call *call)
{
	return !call->write || call->bytes < LARGE_BYTES;
}

bool
file_uses_mount(int fd, const struct statx *stx, const struct data_call *call)
{
	uint64_t end = call->write ? call->bytes + (call->off >= 0 ? call->off : 0) : 0;

	return (stx->stx_size < LARGE_BYTES && end < LARGE_BYTES) ||
	       (delayed_inos[fd % SLOT_NR] == stx->stx_ino && call_is_small(call));
}

void
file_note_delayed(int fd, uint64_t ino)
{
	delayed_inos[fd % SLOT_NR] = ino;
}

bool
file_may_keep(const struct file *f, int fd)
{
	if (!f->mount->info.coherent)
		return f->mount->info.data_ms != 0;
	if (!il_before(f->shared->read_ms, IL_LEASE_MS) &&
	    !il_before(f->shared->refused_ms, IL_REFUSED_MS))
		ioctl(fd, IL_IOC_READ);
	return il_before(f->shared->read_ms, IL_LEASE_MS);
}

/* A database asks for the size at every lock, and reads the same pages again. The mount knows
 * neither while a library writes the file. */
bool
locked_call_uses_mount(const struct file *f, int flags, size_t bytes)
{
	return f->shared->session != 0 && (flags & O_ACCMODE) == O_RDWR && bytes < LARGE_BYTES &&
	       mount_keeps_files(f->mount);
}

static bool
cache_serves(const struct file *f, int fd, int flags)
{
	return (flags & (O_ACCMODE | O_DIRECT)) == O_RDONLY && mount_keeps_files(f->mount) &&
	       file_may_keep(f, fd);
}

bool
read_uses_mount(const struct file *f, int fd, int flags, uint64_t size)
{
	return (f->shared->flags & IL_FILE_FITS) != 0 && f->shared->read_kib >= size >> 10 &&
	       cache_serves(f, fd, flags);
}

/*
 * Count a read, and tell whether the mount should serve it because the node reads these bytes
 * again. The file is divided into 64 parts. The node reads bytes again if it has fetched as many as
 * the parts hold that it has touched. A read is counted before it begins, because the ranks of a
 * job load a model at the same moment.
 */
static bool
reread_uses_mount(struct file *f, int fd, int flags, uint64_t off, uint64_t len)
{
	const uint64_t size = f->size, end = MIN(off + len, size), part = howmany(size, 64);
	const uint32_t kib = (end >> 10) - (off >> 10);
	uint64_t before_kib, bytes;

	if (off >= end)
		return false;
	f->shared->read_parts |= (2ULL << (end - 1) / part) - (1ULL << off / part);
	before_kib = atomic_fetch_add(&f->shared->read_kib, kib);
	bytes = MIN(__builtin_popcountll(f->shared->read_parts) * part, size);
	if (before_kib < bytes >> 10 || !read_uses_mount(f, fd, flags, bytes))
		return false;
	f->shared->read_kib -= kib;
	return true;
}

/* The first reads of a process use the mount, because connecting takes longer than the mount needs
 * for a small file's bytes, or for 64 small reads. More would delay a stream, whose read-ahead
 * begins again when it leaves the mount. */
bool
first_read_uses_mount(struct file *f, int fd, int flags, off_t off, size_t len)
{
	struct mount *m = f->mount;

	if (m->dfs != NULL || !mount_keeps_files(m) ||
	    (m->passed_bytes += MAX(len, LARGE_BYTES / 64)) > LARGE_BYTES)
		return false;
	/* It counts towards what the node has read of the file. */
	reread_uses_mount(f, fd, flags, off != AT_POSITION ? off : REAL(lseek)(fd, 0, SEEK_CUR),
			  len);
	return true;
}

/* Use the mount for a while after a read that overlaps one of the last two. Python fills a buffer
 * of one chunk after every seek, so a reader of an archive asks for the same bytes again and again.
 * The amount is limited, so that one repeated header does not move a long pass to the mount. */
bool
repeat_uses_mount(struct file *f, int fd, int flags, int64_t off, int64_t len)
{
	for (int i = 0; i < 2; i++) {
		int64_t both = MIN(off + len, f->last_reads[i][1]) - MAX(off, f->last_reads[i][0]);

		if (both >= REPEAT_MIN_BYTES)
			f->repeat_bytes = MAX(f->repeat_bytes, REPEAT_FACTOR * both);
	}
	for (int i = 0; i < 2; i++)
		f->last_reads[1][i] = atomic_exchange(&f->last_reads[0][i], off + i * len);
	if (f->repeat_bytes >= len && cache_serves(f, fd, flags)) {
		f->repeat_bytes -= len;
		return true;
	}
	return reread_uses_mount(f, fd, flags, off, len);
}
