/* The wrappers of the calls that move data. Reads and writes are cancellation points. */
#include "posix/preload/preload.h"

static bool
buffer_io(int fd, const void *buf, size_t len, off_t off, bool write, ssize_t *ret)
{
	struct iovec iov = {.iov_base = (void *)buf, .iov_len = len};

	pthread_testcancel();
	return data_io(fd, &iov, 1, off, write, ret);
}

/* The vector is the program's, and may be a bad pointer. */
static bool
vector_call(int fd, const struct iovec *iov, int nr, off_t off, bool write, ssize_t *ret)
{
	if (guard_current != NULL)
		return false;
	if (fd_table_get(fd) == FD_OTHER && !standalone_configured())
		return false;
	pthread_testcancel();
	return nr >= 0 && nr <= IOV_MAX && memory_readable(iov, nr * sizeof(*iov)) &&
	       data_io(fd, iov, nr, off, write, ret);
}

static ssize_t
wrap_read(int fd, void *buf, size_t len)
{
	ssize_t ret;

	return buffer_io(fd, buf, len, AT_POSITION, false, &ret) ? ret : REAL(read)(fd, buf, len);
}
WRAP(read, wrap_read);

static ssize_t
wrap_read_chk(int fd, void *buf, size_t len, size_t room)
{
	room_check(len, room);
	return wrap_read(fd, buf, len);
}
WRAP(__read_chk, wrap_read_chk);

static ssize_t
wrap_write(int fd, const void *buf, size_t len)
{
	ssize_t ret;

	return buffer_io(fd, buf, len, AT_POSITION, true, &ret) ? ret : REAL(write)(fd, buf, len);
}
WRAP(write, wrap_write);

static ssize_t
wrap_pread(int fd, void *buf, size_t len, off_t off)
{
	ssize_t ret;

	if (off >= 0 && buffer_io(fd, buf, len, off, false, &ret))
		return ret;
	return REAL(pread)(fd, buf, len, off);
}
WRAP(pread, wrap_pread);
WRAP(pread64, wrap_pread);

static ssize_t
wrap_pread_chk(int fd, void *buf, size_t len, off_t off, size_t room)
{
	room_check(len, room);
	return wrap_pread(fd, buf, len, off);
}
WRAP(__pread_chk, wrap_pread_chk);
WRAP(__pread64_chk, wrap_pread_chk);

static ssize_t
wrap_pwrite(int fd, const void *buf, size_t len, off_t off)
{
	ssize_t ret;

	if (off >= 0 && buffer_io(fd, buf, len, off, true, &ret))
		return ret;
	return REAL(pwrite)(fd, buf, len, off);
}
WRAP(pwrite, wrap_pwrite);
WRAP(pwrite64, wrap_pwrite);

static ssize_t
wrap_readv(int fd, const struct iovec *iov, int nr)
{
	ssize_t ret;

	return vector_call(fd, iov, nr, AT_POSITION, false, &ret) ? ret : REAL(readv)(fd, iov, nr);
}
WRAP(readv, wrap_readv);

static ssize_t
wrap_writev(int fd, const struct iovec *iov, int nr)
{
	ssize_t ret;

	return vector_call(fd, iov, nr, AT_POSITION, true, &ret) ? ret : REAL(writev)(fd, iov, nr);
}
WRAP(writev, wrap_writev);

static ssize_t
wrap_preadv(int fd, const struct iovec *iov, int nr, off_t off)
{
	ssize_t ret;

	if (off >= 0 && vector_call(fd, iov, nr, off, false, &ret))
		return ret;
	return REAL(preadv)(fd, iov, nr, off);
}
WRAP(preadv, wrap_preadv);
WRAP(preadv64, wrap_preadv);

static ssize_t
wrap_pwritev(int fd, const struct iovec *iov, int nr, off_t off)
{
	ssize_t ret;

	if (off >= 0 && vector_call(fd, iov, nr, off, true, &ret))
		return ret;
	return REAL(pwritev)(fd, iov, nr, off);
}
WRAP(pwritev, wrap_pwritev);
WRAP(pwritev64, wrap_pwritev);

/* Every write is durable when it returns, so the flags that ask for that change nothing. */
static bool
flags_ignorable(int flags)
{
	return (flags & ~(RWF_DSYNC | RWF_SYNC | RWF_HIPRI)) == 0;
}

static ssize_t
wrap_preadv2(int fd, const struct iovec *iov, int nr, off_t off, int flags)
{
	ssize_t ret;

	if (off >= AT_POSITION && flags_ignorable(flags) &&
	    vector_call(fd, iov, nr, off, false, &ret))
		return ret;
	return standalone_refuses(fd) ? -1 : REAL(preadv2)(fd, iov, nr, off, flags);
}
WRAP(preadv2, wrap_preadv2);
WRAP(preadv64v2, wrap_preadv2);

static ssize_t
wrap_pwritev2(int fd, const struct iovec *iov, int nr, off_t off, int flags)
{
	ssize_t ret;

	if (off >= AT_POSITION && flags_ignorable(flags) &&
	    vector_call(fd, iov, nr, off, true, &ret))
		return ret;
	lazy_end(fd);
	if ((flags & RWF_APPEND) != 0)
		file_disown(fd);
	return standalone_refuses(fd) ? -1 : REAL(pwritev2)(fd, iov, nr, off, flags);
}
WRAP(pwritev2, wrap_pwritev2);
WRAP(pwritev64v2, wrap_pwritev2);

static off_t
wrap_lseek(int fd, off_t off, int whence)
{
	const struct file *known = fd_table_get(fd);
	off_t ret;

	if (known != FD_UNKNOWN && known != FD_OTHER)
		count(COUNT_SEEK);
	if (lazy_seek(fd, off, whence, &ret))
		return ret;
	return standalone_seek(fd, off, whence, &ret) ? ret : REAL(lseek)(fd, off, whence);
}
WRAP(lseek, wrap_lseek);
WRAP(lseek64, wrap_lseek);

/* --- calls that the kernel serves from its own pages --- */

static void *
wrap_mmap(void *address, size_t len, int protection, int flags, int fd, off_t off)
{
	const struct file *known = fd_table_get(fd);

	if ((flags & MAP_ANONYMOUS) == 0 && guard_current == NULL) {
		if (standalone_refuses(fd))
			return MAP_FAILED;
		if (known != FD_UNKNOWN && known != FD_OTHER)
			count(COUNT_MMAP);
		file_disown(fd);
	}
	return REAL(mmap)(address, len, protection, flags, fd, off);
}
WRAP(mmap, wrap_mmap);
WRAP(mmap64, wrap_mmap);

static bool
may_transfer(int in_fd, int out_fd)
{
	if (standalone_refuses(in_fd) || standalone_refuses(out_fd))
		return false;
	file_refresh(in_fd);
	return true;
}

static ssize_t
wrap_sendfile(int out_fd, int in_fd, off_t *off, size_t len)
{
	return may_transfer(in_fd, out_fd) ? REAL(sendfile)(out_fd, in_fd, off, len) : -1;
}
WRAP(sendfile, wrap_sendfile);
WRAP(sendfile64, wrap_sendfile);

static ssize_t
wrap_splice(int in_fd, off_t *in_off, int out_fd, off_t *out_off, size_t len, unsigned int flags)
{
	if (!may_transfer(in_fd, out_fd))
		return -1;
	return REAL(splice)(in_fd, in_off, out_fd, out_off, len, flags);
}
WRAP(splice, wrap_splice);

static ssize_t
wrap_copy_file_range(int in_fd, off_t *in_off, int out_fd, off_t *out_off, size_t len,
		     unsigned int flags)
{
	if (!may_transfer(in_fd, out_fd))
		return -1;
	return REAL(copy_file_range)(in_fd, in_off, out_fd, out_off, len, flags);
}
WRAP(copy_file_range, wrap_copy_file_range);
