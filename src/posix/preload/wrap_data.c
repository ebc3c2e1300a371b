/* The wrappers of the calls that move data. Reads and writes are cancellation points. */
#include "posix/preload/preload.h"

static bool
buffer_io(const struct transfer *t, ssize_t *ret)
{
	pthread_testcancel();
	return data_io(t->fd, t->iov, t->iov_nr, t->off, t->write, ret);
}

/* Might the library serve this call, and can its vector be read? The vector comes from the program,
 * and may be a bad pointer. */
static bool
vector_matters(const struct transfer *t)
{
	if (guard_current != NULL)
		return false;
	if (fd_table_get(t->fd) == FD_OTHER && !standalone_configured() &&
	    !(t->write ? fd_may_be_mounted(t->fd) : mapping_exists()))
		return false;
	return t->iov_nr >= 0 && t->iov_nr <= IOV_MAX &&
	       memory_readable(t->iov, t->iov_nr * sizeof(*t->iov));
}

static bool
vector_call(const struct transfer *t, ssize_t *ret)
{
	return vector_matters(t) && buffer_io(t, ret);
}

static ssize_t
wrap_read(int fd, void *buf, size_t len)
{
	const struct transfer t = {fd, &(struct iovec){(void *)buf, len}, 1, AT_POSITION, false, 0};
	ssize_t ret;

	if (!buffer_io(&t, &ret))
		ret = REAL(read)(fd, buf, len);
	return copy_rest(&t, ret);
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
	const struct transfer t = {fd, &(struct iovec){(void *)buf, len}, 1, AT_POSITION, true, 0};
	ssize_t ret;

	if (!buffer_io(&t, &ret))
		ret = REAL(write)(fd, buf, len);
	return copy_rest(&t, ret);
}
WRAP(write, wrap_write);

static ssize_t
wrap_pread(int fd, void *buf, size_t len, off_t off)
{
	const struct transfer t = {fd, &(struct iovec){(void *)buf, len}, 1, off, false, 0};
	ssize_t ret;

	if (off < 0 || !buffer_io(&t, &ret))
		ret = REAL(pread)(fd, buf, len, off);
	return copy_rest(&t, ret);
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
	const struct transfer t = {fd, &(struct iovec){(void *)buf, len}, 1, off, true, 0};
	ssize_t ret;

	if (off < 0 || !buffer_io(&t, &ret))
		ret = REAL(pwrite)(fd, buf, len, off);
	return copy_rest(&t, ret);
}
WRAP(pwrite, wrap_pwrite);
WRAP(pwrite64, wrap_pwrite);

static ssize_t
wrap_readv(int fd, const struct iovec *iov, int nr)
{
	const struct transfer t = {fd, iov, nr, AT_POSITION, false, 0};
	ssize_t ret;

	if (!vector_call(&t, &ret))
		ret = REAL(readv)(fd, iov, nr);
	return copy_rest(&t, ret);
}
WRAP(readv, wrap_readv);

static ssize_t
wrap_writev(int fd, const struct iovec *iov, int nr)
{
	const struct transfer t = {fd, iov, nr, AT_POSITION, true, 0};
	ssize_t ret;

	if (!vector_call(&t, &ret))
		ret = REAL(writev)(fd, iov, nr);
	return copy_rest(&t, ret);
}
WRAP(writev, wrap_writev);

static ssize_t
wrap_preadv(int fd, const struct iovec *iov, int nr, off_t off)
{
	const struct transfer t = {fd, iov, nr, off, false, 0};
	ssize_t ret;

	if (off < 0 || !vector_call(&t, &ret))
		ret = REAL(preadv)(fd, iov, nr, off);
	return copy_rest(&t, ret);
}
WRAP(preadv, wrap_preadv);
WRAP(preadv64, wrap_preadv);

static ssize_t
wrap_pwritev(int fd, const struct iovec *iov, int nr, off_t off)
{
	const struct transfer t = {fd, iov, nr, off, true, 0};
	ssize_t ret;

	if (off < 0 || !vector_call(&t, &ret))
		ret = REAL(pwritev)(fd, iov, nr, off);
	return copy_rest(&t, ret);
}
WRAP(pwritev, wrap_pwritev);
WRAP(pwritev64, wrap_pwritev);

static ssize_t
wrap_preadv2(int fd, const struct iovec *iov, int nr, off_t off, int flags)
{
	const struct transfer t = {fd, iov, nr, off, false, flags};
	ssize_t ret;

	if (off < AT_POSITION || !flags_ignorable(flags) || !vector_call(&t, &ret))
		ret = standalone_refuses(fd) ? -1 : REAL(preadv2)(fd, iov, nr, off, flags);
	return copy_rest(&t, ret);
}
WRAP(preadv2, wrap_preadv2);
WRAP(preadv64v2, wrap_preadv2);

static ssize_t
wrap_pwritev2(int fd, const struct iovec *iov, int nr, off_t off, int flags)
{
	const struct transfer t = {fd, iov, nr, off, true, flags};
	ssize_t ret;

	if (off >= AT_POSITION && flags_ignorable(flags) && vector_call(&t, &ret))
		return copy_rest(&t, ret);
	lazy_end(fd);
	if (standalone_refuses(fd))
		return -1;
	if (off >= AT_POSITION && !flags_ignorable(flags) && vector_matters(&t) &&
	    append_io(&t, &ret))
		return ret;
	if ((flags & RWF_APPEND) != 0)
		file_disown(fd);
	return copy_rest(&t, REAL(pwritev2)(fd, iov, nr, off, flags));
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
	bool mounted = false;

	if ((flags & MAP_ANONYMOUS) == 0 && guard_current == NULL) {
		if (standalone_refuses(fd))
			return MAP_FAILED;
		if (known != FD_UNKNOWN && known != FD_OTHER)
			count(COUNT_MMAP);
		mounted = file_disown(fd);
	}
	address = REAL(mmap)(address, len, protection, flags, fd, off);
	if (address != MAP_FAILED && mounted && (flags & MAP_SHARED) != 0 &&
	    (REAL(fcntl)(fd, F_GETFL) & O_ACCMODE) == O_RDWR)
		mapping_add(address, len);
	return address;
}
WRAP(mmap, wrap_mmap);
WRAP(mmap64, wrap_mmap);

/* The note of the mapping is removed first, because once the range is free, another thread may map
 * a file there. */
static int
wrap_munmap(void *address, size_t len)
{
	mapping_remove(address, len);
	return REAL(munmap)(address, len);
}
WRAP(munmap, wrap_munmap);

static void *
wrap_mremap(void *address, size_t len, size_t new_len, int flags, void *new_address)
{
	const bool noted = mapping_overlaps(address, 1);

	if (noted && (flags & MREMAP_DONTUNMAP) == 0)
		mapping_remove(address, len);
	new_address = REAL(mremap)(address, len, new_len, flags, new_address);
	if (noted && new_address == MAP_FAILED)
		mapping_add(address, len);
	else if (noted)
		mapping_add(new_address, new_len);
	return new_address;
}
WRAP(mremap, wrap_mremap);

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
