/*
 * Reads and writes whose data is copied through a buffer of the library. Two kinds of the program's
 * memory need that:
 *
 * - Memory that belongs to a driver (VM_PFNMAP). The kernel pins the buffer of an uncached
 *   transfer, and fails with EFAULT for such memory.
 * - A shared mapping of a file on a mount. The kernel can pin that, but dfuse may drop the pages
 *   before the data arrives in them.
 */
#include <string.h>
#include <sys/param.h>

#include "posix/preload/preload.h"

enum { PIECE_BYTES = 32 << 20 };

static THREAD_LOCAL bool copying;

/* Copy between the program's memory and the library's, and return the number of bytes. A bad
 * pointer gives a short count, and no fault. The kernel treats the local side of
 * process_vm_writev() and process_vm_readv() as a system call's buffer, without pinning it. */
static size_t
bytes_copy(void *theirs, void *ours, size_t len, bool to_ours)
{
	const struct iovec local = {theirs, len}, remote = {ours, len};
	ssize_t done =
	    (to_ours ? process_vm_writev : process_vm_readv)(getpid(), &local, 1, &remote, 1, 0);

	if (done >= 0 || errno == EFAULT)
		return MAX(done, 0);
	if (!(to_ours ? memory_readable(theirs, len) : memory_writable(theirs, len)))
		return 0;
	memcpy(to_ours ? ours : theirs, to_ours ? theirs : ours, len);
	return len;
}

/* Copy len bytes of the vector from skip on. Returns how many were copied. */
static size_t
vector_copy(const struct transfer *t, size_t skip, char *ours, size_t len, bool to_ours)
{
	size_t done = 0;

	for (const struct iovec *v = t->iov; v < t->iov + t->iov_nr && done < len; v++) {
		const size_t from = MIN(skip, v->iov_len), nr = MIN(v->iov_len - from, len - done);
		size_t copied =
		    nr > 0 ? bytes_copy((char *)v->iov_base + from, ours + done, nr, to_ours) : 0;

		skip -= from;
		done += copied;
		if (copied < nr)
			break;
	}
	return done;
}

static size_t
vector_bytes(const struct transfer *t)
{
	size_t bytes = 0;

	for (int i = 0; i < t->iov_nr; i++)
		bytes += MIN(t->iov[i].iov_len, IL_CALL_BYTES_MAX);
	return MIN(bytes, IL_CALL_BYTES_MAX);
}

static ssize_t
piece_move(const struct transfer *t, size_t skip, char *buf, size_t len)
{
	const struct iovec iov = {buf, len};
	const off_t off = t->off == AT_POSITION ? AT_POSITION : t->off + (off_t)skip;
	ssize_t ret;
	bool done;

	copying = true;
	if (flags_ignorable(t->flags))
		done = data_io(t->fd, &iov, 1, off, t->write, &ret);
	else
		done = t->write &&
		       append_io(&(struct transfer){t->fd, &iov, 1, off, true, t->flags}, &ret);
	copying = false;
	return done ? ret
		    : (t->write ? REAL(pwritev2) : REAL(preadv2))(t->fd, &iov, 1, off, t->flags);
}

static ssize_t
piece_run(const struct transfer *t, size_t skip, char *buf, size_t len)
{
	/* A read checks one byte, so that a bad pointer consumes no data. */
	const size_t first = t->write ? len : 1;
	ssize_t got, copied;

	if (vector_copy(t, skip, buf, first, true) < first)
		return result_of(EFAULT);
	got = piece_move(t, skip, buf, len);
	if (t->write || got <= 0)
		return got;
	copied = (ssize_t)vector_copy(t, skip, buf, got, false);
	if (copied < got && t->off == AT_POSITION &&
	    !lazy_seek(t->fd, copied - got, SEEK_CUR, &(off_t){0}))
		REAL(lseek)(t->fd, copied - got, SEEK_CUR);
	return copied > 0 ? copied : result_of(EFAULT);
}

/* Transfer all but the first `done` bytes. An append is one piece. */
static ssize_t
copy_from(const struct transfer *t, size_t done)
{
	const int saved_errno = errno;
	const size_t bytes = vector_bytes(t);
	const bool appends = t->write && ((t->flags & RWF_APPEND) != 0 ||
					  (REAL(fcntl)(t->fd, F_GETFL) & O_APPEND) != 0);
	const size_t room = appends ? bytes - done : MIN(bytes - done, PIECE_BYTES);
	char *buf =
	    REAL(mmap)(NULL, room, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	ssize_t moved = (ssize_t)room;

	if (buf == MAP_FAILED)
		return done > 0 ? (ssize_t)done : -1;
	while (done < bytes && moved == (ssize_t)room) {
		moved = piece_run(t, done, buf, MIN(bytes - done, room));
		done += MAX(moved, 0);
	}
	REAL(munmap)(buf, room);
	if (done == 0 && moved < 0)
		return -1;
	errno = saved_errno;
	return (ssize_t)done;
}

bool
copy_if_mapped(const struct transfer *t, ssize_t *ret)
{
	bool mapped = false;
	struct statx stx;

	if (!mapping_exists() || copying || guard_current != NULL)
		return false;
	for (const struct iovec *v = t->iov; !mapped && v < t->iov + t->iov_nr; v++)
		mapped = v->iov_len > 0 && mapping_overlaps(v->iov_base, v->iov_len);
	if (!mapped || !identify(t->fd, "", &stx) ||
	    !(S_ISREG(stx.stx_mode) || S_ISBLK(stx.stx_mode)))
		return false;
	*ret = copy_from(t, 0);
	return true;
}

static bool
is_in_container(int fd)
{
	const int saved_errno = errno;
	struct statx stx;
	bool inside;

	lazy_end(fd);
	inside = standalone_refuses(fd) ||
		 (identify(fd, "", &stx) && S_ISREG(stx.stx_mode) && mount_met(dev_of(&stx)));
	errno = saved_errno;
	return inside;
}

bool
copy_if_unpinned(const struct transfer *t, ssize_t *ret)
{
	if (guard_current != NULL || copying || !fd_may_be_mounted(t->fd) ||
	    vector_check(t->iov, t->iov_nr, t->write) >= 0 || !is_in_container(t->fd))
		return false;
	*ret = copy_from(t, 0);
	return true;
}

/* Has the transfer ended at a buffer that the kernel cannot pin? It returns a short count then. */
static bool
has_stopped_at_buffer(const struct transfer *t, size_t done)
{
	for (const struct iovec *v = t->iov; v < t->iov + t->iov_nr; done -= v->iov_len, v++)
		if (done < v->iov_len)
			return done == 0 && !memory_readable(v->iov_base, 1);
	return false;
}

ssize_t
copy_rest(const struct transfer *t, ssize_t ret)
{
	if (ret < 0 ? errno != EFAULT : ret == 0 || t->iov_nr == 1 || !fd_may_be_mounted(t->fd))
		return ret;
	if (guard_current != NULL || t->iov_nr <= 0 || t->iov_nr > IOV_MAX ||
	    (ret < 0 ? !memory_readable(t->iov, t->iov_nr * sizeof(*t->iov))
		     : !has_stopped_at_buffer(t, ret)) ||
	    vector_bytes(t) <= (size_t)MAX(ret, 0) || !is_in_container(t->fd))
		return ret;
	return copy_from(t, MAX(ret, 0));
}
