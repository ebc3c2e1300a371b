/*
 * Reads and writes.
 *
 * The file position stays the kernel's, so that dup(), fork() and exec() share it as they should.
 * A call reserves its range with one lseek(), which is atomic and does not reach dfuse, and gives
 * back what it did not use.
 */
#include <limits.h>

#include "posix/preload/preload.h"

enum {
	CALL_BYTES_MAX = 0x7ffff000, /* the kernel shortens longer calls */
	STACK_IOV_NR = 8,
};

ssize_t
vector_check(const struct iovec *iov, int iov_nr, bool write)
{
	size_t bytes = 0;

	if (iov_nr < 0 || iov_nr > IOV_MAX)
		return -1;
	for (int i = 0; i < iov_nr; i++) {
		if (iov[i].iov_len > SSIZE_MAX - bytes)
			return -1;
		if (write ? !memory_readable(iov[i].iov_base, iov[i].iov_len)
			  : !memory_writable(iov[i].iov_base, iov[i].iov_len))
			return -1;
		bytes += iov[i].iov_len;
	}
	return bytes < CALL_BYTES_MAX ? (ssize_t)bytes : CALL_BYTES_MAX;
}

int
vector_io(dfs_t *dfs, dfs_obj_t *obj, const struct iovec *iov, int iov_nr, off_t *off, bool write,
	  size_t *ret_bytes)
{
	d_iov_t few[STACK_IOV_NR];
	d_sg_list_t sgl = {.sg_iovs = iov_nr <= STACK_IOV_NR ? few : calloc(iov_nr, sizeof(*few))};
	daos_size_t bytes = 0;
	int err;

	if (sgl.sg_iovs == NULL)
		return ENOMEM;
	for (int i = 0; i < iov_nr; i++) {
		size_t room = CALL_BYTES_MAX - bytes;
		size_t len = iov[i].iov_len < room ? iov[i].iov_len : room;

		if (len > 0)
			d_iov_set(&sgl.sg_iovs[sgl.sg_nr++], iov[i].iov_base, len);
		bytes += len;
	}
	if (*off == AT_END)
		err = libdfs.dfs_append(dfs, obj, &sgl, (daos_off_t *)off);
	else if (write)
		err = libdfs.dfs_write(dfs, obj, &sgl, *off, NULL);
	else
		err = libdfs.dfs_read(dfs, obj, &sgl, *off, &bytes, NULL);
	if (sgl.sg_iovs != few)
		free(sgl.sg_iovs);
	*ret_bytes = err == 0 ? bytes : 0;
	return err;
}

/* The mount may succeed where this process cannot, and it fails in its own way: with a short
 * write on a full pool, for one. */
bool
mount_decides(int *err)
{
	if (guard_give_up())
		*err = EINTR;
	return *err != EINTR && !guard_waited();
}

static bool
may_write(const struct file *f, int fd)
{
	if ((f->shared->flags & (IL_FILE_CACHED | IL_FILE_KERNEL_WRITES)) == IL_FILE_CACHED)
		ioctl(fd, IL_IOC_WRITE);
	return (f->shared->flags & (IL_FILE_CACHED | IL_FILE_KERNEL_WRITES)) == 0;
}

/* The flags are read at every call: a process that shares the descriptor may change them. */
static bool
may_bypass(struct file *f, int fd, int flags, bool write)
{
	int refused_mode = write ? O_RDONLY : O_WRONLY;

	if (flags < 0 || (flags & O_PATH) != 0 || (flags & O_ACCMODE) == refused_mode ||
	    (flags & O_ACCMODE) == O_ACCMODE)
		return false;
	/* Only the kernel can find the end and write there in one step. */
	if ((flags & O_APPEND) != 0) {
		file_disown(fd);
		fd_table_set(fd, FD_OTHER);
		return false;
	}
	if (file_object(f, fd) == NULL)
		return false;
	return write ? may_write(f, fd) : (f->shared->flags & IL_FILE_KERNEL_READS) == 0;
}

static int
direct_write(struct file *f, int fd, const struct iovec *iov, int iov_nr, off_t off,
	     size_t *ret_bytes)
{
	int err = vector_io(f->mount->dfs, f->obj, iov, iov_nr, &off, true, ret_bytes);

	f->shared->version++;
	if (err != ESTALE) /* else dfuse's copy of a removed small file is still right */
		f->shared->written = true;
	/* The kernel has begun to use the file meanwhile, and may have read the old bytes. Writing
	 * the new ones through it corrects its pages and its size. */
	if (err == 0 && (f->shared->flags & (IL_FILE_CACHED | IL_FILE_KERNEL_WRITES)) != 0)
		REAL(pwritev)(fd, iov, iov_nr, off);
	return err;
}

static int
direct_read(struct file *f, int flags, const struct iovec *iov, int iov_nr, off_t off,
	    size_t *ret_bytes)
{
	int err = 0;

	*ret_bytes = 0;
	if (iov_nr > 1 || (flags & O_DIRECT) != 0 ||
	    !read_ahead(f, iov->iov_base, iov->iov_len, off, ret_bytes))
		err = guard_waited()
			  ? EIO /* the read-ahead has waited in vain */
			  : vector_io(f->mount->dfs, f->obj, iov, iov_nr, &off, false, ret_bytes);
	f->read_end = off + (off_t)*ret_bytes;
	return err;
}

static bool
mounted_io(struct file *f, int fd, const struct iovec *iov, int iov_nr, off_t at, bool write,
	   ssize_t *ret)
{
	ssize_t len = vector_check(iov, iov_nr, write);
	int flags = REAL(fcntl)(fd, F_GETFL);
	size_t bytes;
	off_t off = at;
	int err;

	if (len <= 0 || !may_bypass(f, fd, flags, write))
		return false;
	if (at == AT_POSITION)
		off = REAL(lseek)(fd, len, SEEK_CUR) - len;
	if (off < 0 || off > LONG_MAX - len)
		return false;
	err = write ? direct_write(f, fd, iov, iov_nr, off, &bytes)
		    : direct_read(f, flags, iov, iov_nr, off, &bytes);
	if (at == AT_POSITION && (ssize_t)bytes < len)
		REAL(lseek)(fd, (ssize_t)bytes - len, SEEK_CUR);
	if (err != 0 && mount_decides(&err))
		return false;
	*ret = err == 0 ? (ssize_t)bytes : -err;
	return true;
}

bool
data_io(int fd, const struct iovec *iov, int iov_nr, off_t off, bool write, ssize_t *ret)
{
	struct guard g;
	struct file *f = file_enter(fd, &g);
	bool done;

	if (f == NULL)
		return false;
	done = f->mount != NULL ? mounted_io(f, fd, iov, iov_nr, off, write, ret)
				: standalone_io(f, fd, iov, iov_nr, off, write, ret);
	if (done && *ret >= 0)
		count_io(write, *ret);
	file_leave(f, &g);
	if (done && *ret < 0)
		*ret = result_of((int)-*ret);
	return done;
}
