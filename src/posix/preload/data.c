/*
 * Direct reads and writes, which go to libdfs instead of the kernel (README.md).
 *
 * The file position stays the kernel's, so that dup(), fork() and exec() share it as they should. A
 * write reserves its range with one lseek(), which is atomic and does not reach dfuse. For reads,
 * see position.c.
 */
#include <limits.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <time.h>

#include "base/time_units.h"
#include "posix/preload/preload.h"

enum { STACK_IOV_NR = 8 };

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
	return bytes < IL_CALL_BYTES_MAX ? (ssize_t)bytes : IL_CALL_BYTES_MAX;
}

int
vector_io(dfs_obj_t *obj, const struct iovec *iov, int iov_nr, off_t *off,
	  const struct libdfs_changes *permit, size_t *inout_bytes)
{
	const size_t most = *inout_bytes;
	dfs_t *dfs = obj->dfs;
	d_iov_t few[STACK_IOV_NR];
	d_sg_list_t sgl = {.sg_iovs = iov_nr <= STACK_IOV_NR ? few : calloc(iov_nr, sizeof(*few))};
	daos_size_t bytes = 0;
	int err;

	INVARIANT(guard_holds());
	*inout_bytes = 0;
	if (sgl.sg_iovs == NULL)
		return ENOMEM;
	for (int i = 0; i < iov_nr; i++) {
		size_t room = most - bytes;
		size_t len = iov[i].iov_len < room ? iov[i].iov_len : room;

		if (len > 0)
			d_iov_set(&sgl.sg_iovs[sgl.sg_nr++], iov[i].iov_base, len);
		bytes += len;
	}
	if (permit == NULL)
		err = libdfs.dfs_read(dfs, obj, &sgl, *off, &bytes, NULL);
	else if (*off == AT_END)
		err = permit->dfs_append(dfs, obj, &sgl, (daos_off_t *)off);
	else
		err = permit->dfs_write(dfs, obj, &sgl, *off, NULL);
	/* Only an append stores its first parts without the rest. */
	if (permit != NULL && (err == ENOSPC || err == EDQUOT) && sgl.sg_nr_out > 0) {
		err = 0;
		for (bytes = 0; sgl.sg_nr_out > 0;)
			bytes += sgl.sg_iovs[--sgl.sg_nr_out].iov_len;
	}
	if (sgl.sg_iovs != few)
		free(sgl.sg_iovs);
	INVARIANT(err != 0 || bytes <= most);
	*inout_bytes = err == 0 ? bytes : 0;
	return err;
}

static bool
is_answer(int err)
{
	return err == ESTALE || err == ENOSPC || err == EDQUOT;
}

/* After an error of libdfs: should the call be repeated through the mount? The mount may succeed
 * where this process cannot, and it fails in its own way, such as with a short write on a full
 * pool. But it must not repeat a long wait for servers that have not answered. */
bool
mount_decides(int *err)
{
	if (guard_give_up())
		*err = EINTR;
	return is_answer(*err) || (*err != EINTR && !guard_waited());
}

uint64_t
size_limit(void)
{
	struct rlimit limit;

	return getrlimit(RLIMIT_FSIZE, &limit) == 0 ? limit.rlim_cur : 0;
}

static bool
kernel_uses(const struct file *f)
{
	return (f->shared->flags & (IL_FILE_CACHED | IL_FILE_KERNEL_WRITES)) != 0;
}

/* A process with a limit on the size of files writes through the kernel, which enforces that with a
 * signal. */
const struct libdfs_changes *
write_permit(const struct mount *m)
{
	return m->dfs->amode != O_RDONLY && size_limit() == RLIM_INFINITY ? changes_permit(m, true)
									  : NULL;
}

static bool
may_write(const struct file *f, int fd)
{
	if ((f->shared->flags & IL_FILE_KERNEL_WRITES) == 0 &&
	    (kernel_uses(f) || !il_before(f->shared->write_ms - IL_RENEW_MS, IL_LEASE_MS)))
		ioctl(fd, IL_IOC_WRITE);
	return !kernel_uses(f) && il_before(f->shared->write_ms, IL_LEASE_MS);
}

static uint64_t
wall_ns(void)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	return (uint64_t)now.tv_sec * SECOND_NS + (uint64_t)now.tv_nsec;
}

/* A read or a write. */
struct io {
	int fd, flags;
	const struct iovec *iov;
	int iov_nr;
	off_t at;
	bool write;
	const struct libdfs_changes *permit; /* for a write: the functions that it may call */
	uint64_t session;                    /* the session in which it runs, or 0 */
	size_t bytes; /* as many as are asked for, and then as many as were moved */
	bool done;
	ssize_t ret;
};

static void
writer_leave(struct il_file *file)
{
	uint16_t nr = file->writer_nr;

	while (nr > 0 && !atomic_compare_exchange_weak(&file->writer_nr, &nr, nr - 1))
		;
}

static bool
is_fenced(const struct file *f, const struct io *io)
{
	return libdfs.dc_session_ended(f->mount->dfs->coh, io->session, false);
}

/* Find a free record in the shared memory for a direct write, and lock it. That of a killed write
 * is not free until dfuse has seen it. */
struct il_write *
record_claim(const struct mount *m)
{
	static THREAD_LOCAL uint32_t idx;
	struct il_shared *shared = m->shared;

	for (uint32_t i = 0; i < shared->write_nr; i++, idx++) {
		struct il_write *w = &shared->writes[idx % IL_WRITE_NR];
		int err = w->name == 0 ? pthread_mutex_trylock(&w->running) : EBUSY;

		if (err == EOWNERDEAD)
			err = pthread_mutex_consistent(&w->running);
		if (err == 0)
			w->turn = 0;
		if (err == 0 && w->name == 0) {
			for (uint64_t end = shared->write_end;
			     end <= idx % IL_WRITE_NR &&
			     !atomic_compare_exchange_weak(&shared->write_end, &end,
							   idx % IL_WRITE_NR + 1);)
				;
			w->pid = m->other_tids ? 0 : guard_pid();
			return w;
		}
		if (err == 0)
			pthread_mutex_unlock(&w->running);
	}
	return NULL;
}

void
record_release(struct il_write *w, int fd)
{
	const bool stays = w->name != 0;

	INVARIANT(!stays || w->has_failed);
	w->turn = 0;
	pthread_mutex_unlock(&w->running);
	if (stays)
		ioctl(fd, IL_IOC_CUT);
}

/* If the process is killed meanwhile, dfuse finds the record (fuse/bypass/killed.c). A signal or an
 * absent server also stops the undo of the write, so the record then stays too. */
int
recorded_write(const struct libdfs_changes *permit, struct il_write *w, uint64_t ino,
	       dfs_obj_t *obj, const struct transfer *t, off_t *off, size_t *bytes)
{
	const uint64_t name = libdfs.dc_random() | 1;
	int err;

	/* The record is this thread's, and replaces none that dfuse has yet to finish. */
	INVARIANT(il_is_held(&w->running) && w->name == 0);
	INVARIANT(*off != AT_END || w->turn != 0);
	w->ino = ino;
	w->off = *off != AT_END ? *off : 0;
	w->len = *off != AT_END ? *bytes : 0;
	w->cut = UINT64_MAX;
	w->has_failed = false;
	w->name = name;
	libdfs.dc_array_write_name(name);
	err = vector_io(obj, t->iov, t->iov_nr, off, permit, bytes);
	libdfs.dc_array_write_name(0);
	if (err != 0 && (guard_give_up() || (guard_waited() && !is_answer(err)))) {
		w->cut = w->off;
		w->has_failed = true;
	} else {
		w->name = 0;
	}
	return err;
}

static int
file_write(struct file *f, struct io *io, off_t off)
{
	const struct transfer t = {io->fd, io->iov, io->iov_nr, off, true, 0};
	struct il_write *w = record_claim(f->mount);
	int err;

	if (w == NULL)
		return PASS;
	w->has_offset = io->at != AT_POSITION;
	err = recorded_write(io->permit, w, f->ino, f->obj, &t, &off, &io->bytes);
	record_release(w, io->fd);
	return err;
}

static int
direct_write(struct file *f, struct io *io)
{
	const off_t len = (off_t)io->bytes;
	/* The write's time is limited, so that dfuse does not mistake the next lock holder's change
	 * for this one if its reply is late. */
	const uint64_t latest_ns = io->session != 0 ? wall_ns() + 1000 * MS_NS : UINT64_MAX;
	off_t off = -1;
	int err;

	INVARIANT((io->flags & O_APPEND) == 0 && (io->flags & O_ACCMODE) != O_RDONLY);
	/* dfuse sets a flag and then waits for the writers, so one of the two sees the other. */
	f->shared->writer_nr++;
	if (!kernel_uses(f))
		off = io->at == AT_POSITION ? REAL(lseek)(io->fd, len, SEEK_CUR) - len : io->at;
	if (off < 0 || off > LONG_MAX - len) {
		writer_leave(f->shared);
		return PASS;
	}
	err = file_write(f, io, off);
	f->shared->version++;
	/* After ESTALE, dfuse's copy of a removed small file is still right. */
	if (err == 0 || (err != ESTALE && err != ENOSPC && err != EDQUOT && !is_fenced(f, io)))
		f->shared->written_ns = MIN(wall_ns(), latest_ns);
	writer_leave(f->shared);
	/* Another node may have got the read delegation since the lease has ended. */
	if (err == 0 && !il_before(f->shared->write_ms, IL_LEASE_MS) &&
	    ioctl(io->fd, IL_IOC_WRITE) != 0)
		err = EIO;
	/* The kernel has begun to use the file meanwhile, and may have read the old bytes. Writing
	 * the new ones through it corrects its pages and its size, and those of other nodes. */
	if (err == 0 && (kernel_uses(f) || !il_before(f->shared->write_ms, IL_LEASE_MS)))
		REAL(pwritev)(io->fd, io->iov, io->iov_nr, off);
	if (err != 0 && io->at == AT_POSITION)
		REAL(lseek)(io->fd, -len, SEEK_CUR);
	return err;
}

/* Fetch data for the read-ahead. It uses the public calls, so that a profiler sees them. */
static int
ahead_fetch(dfs_obj_t *obj, dfs_iod_t *iod, d_sg_list_t *sgl, daos_size_t *ret_bytes)
{
	return iod->iod_nr == 1
		   ? libdfs.dfs_read(obj->dfs, obj, sgl, iod->iod_rgs->rg_idx, ret_bytes, NULL)
		   : libdfs.dfs_readx(obj->dfs, obj, iod, sgl, ret_bytes, NULL);
}

/* Try to serve a read from the read-ahead. Its data is valid while no process of this node has
 * changed the file, and for as long as dfuse's delegation, or the cache time that the user has set,
 * allows. */
static bool
ahead_serves(struct file *f, const struct io *io, struct dfs_ahead_read *rd)
{
	static struct dfs_ahead_host host = {.window_bytes = 512 << 10,
					     .depth_bytes = 512 << 10,
					     .credit_bytes = 64 << 10,
					     .max_bytes = 2 << 20,
					     .scale_max = 8,
					     .fetch = ahead_fetch};

	if (io->iov_nr > 1 || (io->flags & O_DIRECT) != 0 ||
	    !libdfs.dfs_ahead_note(&host, &f->ahead, rd) || !file_may_keep(f, io->fd))
		return false;
	rd->version[0] = f->shared->version;
	rd->max_age_ns = f->mount->info.coherent ? 0 : f->mount->info.data_ms * MS_NS;
	return libdfs.dfs_ahead_copy(rd, io->iov->iov_base);
}

static int
read_at(struct file *f, struct io *io, off_t off, bool may_pass)
{
	struct dfs_ahead_read rd = {.obj = f->obj,
				    .off = off,
				    .len = (int64_t)io->bytes,
				    .round_trip_ns = f->mount->state->round_trip_us * US_NS};
	int err = 0;

	if (off < 0 || off > LONG_MAX - (off_t)io->bytes ||
	    (may_pass && repeat_uses_mount(f, io->fd, io->flags, off, rd.len)))
		return PASS;
	if (ahead_serves(f, io, &rd))
		io->bytes = rd.bytes;
	else
		err = rd.err != 0 && guard_waited()
			  ? EIO /* the read-ahead has waited in vain */
			  : vector_io(f->obj, io->iov, io->iov_nr, &off, NULL, &io->bytes);
	return err;
}

static int
direct_read(struct file *f, struct io *io)
{
	const size_t len = io->bytes;
	struct position from;
	off_t off, taken;
	int err;

	if (io->at != AT_POSITION)
		return read_at(f, io, io->at, true);
	do {
		from = position_get(f, io->fd);
		io->bytes = len;
		err = read_at(f, io, from.off, true);
		if (err != 0 || io->bytes == 0)
			return err;
		off = position_advance(f, io->fd, from, io->bytes);
	} while (off < 0);
	if (off == from.off)
		return 0;
	/* Another process has moved the position, so this call has consumed other bytes than it has
	 * read. Read those. */
	taken = (off_t)io->bytes;
	err = read_at(f, io, off, false);
	if (err != 0 || (off_t)io->bytes < taken)
		REAL(lseek)(io->fd, (err == 0 ? (off_t)io->bytes : 0) - taken, SEEK_CUR);
	return err;
}

struct direct {
	struct file *f;
	struct io *io;
	int err; /* may be PASS */
};

static int
direct_run(void *arg)
{
	struct direct *d = arg;

	d->err = d->io->write ? direct_write(d->f, d->io) : direct_read(d->f, d->io);
	return 0;
}

/* Call fn under this session of the mount, or with 0 under none. The engines refuse the I/O once
 * the session is fenced. */
void
session_run(const struct mount *m, uint64_t session, int (*fn)(void *arg), void *arg)
{
	INVARIANT(session == 0 || m->info.cont[0] == '\0'); /* a guest joins no session */
	if (session == 0)
		fn(arg);
	else if (libdfs.dc_session_join(m->dfs->coh, session) == 0)
		libdfs.dc_session_run(session, fn, arg);
}

static int
direct_in(uint64_t session, struct file *f, struct io *io)
{
	struct direct d = {f, io, EIO};

	session_run(f->mount, session, direct_run, &d);
	return d.err;
}

/* May the call bypass the kernel? The descriptor's flags are read at every call, because a process
 * that shares it may change them. */
static bool
may_bypass(struct file *f, struct io *io)
{
	const int fd = io->fd, flags = io->flags, refused_mode = io->write ? O_RDONLY : O_WRONLY;

	if (flags < 0 || (flags & O_PATH) != 0 || (flags & O_ACCMODE) == refused_mode ||
	    (flags & O_ACCMODE) == O_ACCMODE)
		return false;
	/* Only the kernel can find the end and write there in one step. */
	if ((flags & O_APPEND) != 0) {
		file_disown(fd);
		fd_table_set(fd, FD_OTHER);
		return false;
	}
	if (locked_call_uses_mount(f, flags, io->bytes))
		return false;
	if (!io->write)
		return !read_uses_mount(f, fd, flags, f->size) &&
		       !first_read_uses_mount(f, fd, flags, io->at, io->bytes) &&
		       file_object(f, fd) != NULL && (f->shared->flags & IL_FILE_KERNEL_READS) == 0;
	io->permit = file_object(f, fd) != NULL ? write_permit(f->mount) : NULL;
	return io->permit != NULL && may_write(f, fd);
}

static bool
mounted_io(struct file *f, struct io *io)
{
	ssize_t len = vector_check(io->iov, io->iov_nr, io->write);
	uint64_t session = f->shared->session;
	bool as_precaution = session == 0 && io->write;
	int err;

	io->session = as_precaution ? f->mount->state->lock_session : session;
	io->flags = REAL(fcntl)(io->fd, F_GETFL);
	/* Only the owner's handles can join the mount's session. */
	if (io->session != 0 && f->mount->info.cont[0] != '\0')
		return false;
	io->bytes = len;
	if (len <= 0 || !may_bypass(f, io))
		return false;
	INVARIANT(il_ino(f->obj->oid) == f->ino);
	err = direct_in(io->session, f, io);
	/* Only dfuse knows whether this process has lost a lock with the session. */
	if (err != 0 && as_precaution && is_fenced(f, io))
		return false;
	if (err == PASS || (err != 0 && mount_decides(&err)))
		return false;
	io->ret = err == 0 ? (ssize_t)io->bytes : -err;
	return true;
}

static void
io_run(struct file *f, void *arg)
{
	struct io *io = arg;

	io->done = f->mount != NULL
		       ? mounted_io(f, io)
		       : standalone_io(f, io->fd, io->iov, io->iov_nr, io->at, io->write, &io->ret);
	if (io->done && io->ret >= 0)
		count_io(io->write, io->ret);
}

bool
data_io(int fd, const struct iovec *iov, int iov_nr, off_t off, bool write, ssize_t *ret)
{
	struct io io = {.fd = fd, .iov = iov, .iov_nr = iov_nr, .at = off, .write = write};
	struct data_call call = {.write = write, .off = off};
	const struct transfer t = {fd, iov, iov_nr, off, write, 0};

	if ((!write && copy_if_mapped(&t, ret)) || lazy_io(fd, iov, iov_nr, off, write, ret) ||
	    (write && append_io(&t, ret)))
		return true;
	for (int i = 0; i < iov_nr; i++)
		call.bytes += iov[i].iov_len;
	if (!file_run_io(fd, &call, io_run, &io) || !io.done)
		return false;
	*ret = io.ret < 0 ? result_of((int)-io.ret) : io.ret;
	return true;
}
