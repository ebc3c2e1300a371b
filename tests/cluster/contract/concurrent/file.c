/* The calls on a round's file. Each is recorded in the history. */
#include "model.h"

#include <setjmp.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/sendfile.h>
#include <sys/uio.h>

static sigjmp_buf before_access;

static void
on_bus_error(int number)
{
	siglongjmp(before_access, number);
}

void
file_init(struct process *p)
{
	p->fd = -1;
	p->sink_fd = memfd_create("sink", 0);
	sigaction(SIGBUS, &(struct sigaction){.sa_handler = on_bus_error, .sa_flags = SA_NODEFER},
		  NULL);
}

static const char *
mode_of(const struct process *p)
{
	if ((p->flags & O_APPEND) != 0)
		return (p->flags & O_RDWR) != 0 ? "a+" : "a";
	return p->flags == O_RDONLY ? "O_RDONLY" : p->flags == O_WRONLY ? "O_WRONLY" : "O_RDWR";
}

static void
grown(struct process *p, long end)
{
	long size = shared->round.size;

	while (size < end && !atomic_compare_exchange_weak(&shared->round.size, &size, end))
		;
	p->known_bytes = MAX(p->known_bytes, end);
}

static void
stores_publish(const struct process *p, const struct call *sync)
{
	for (struct call *c = shared->calls; c < sync; c++)
		if (c->kind == STORE && c->process == p->idx && c->published == NEVER)
			c->published = sync->returned;
}

bool
file_open(struct process *p, int flags)
{
	char path[PATH_MAX];
	struct call *c;

	file_close(p);
	p->flags = flags;
	p->known_bytes = shared->round.size;
	c = call_begin(p, OTHER, 0, 0, "open %s", mode_of(p));
	p->refreshed = c->began;
	p->fd = open(path_of(p, "file", path), flags);
	return call_end(c, p->fd);
}

void
file_close(struct process *p)
{
	struct call *c;

	if (p->fd < 0)
		return;
	if (p->map != NULL) {
		file_sync(p);
		munmap(p->map, FILE_MAX_BYTES);
		p->map = NULL;
	}
	c = call_begin(p, OTHER, 0, 0, "close");
	call_end(c, close(p->fd));
	p->fd = -1;
}

void
file_write(struct process *p, long off, long len)
{
	struct call *c = call_begin(p, WRITE, off, len, "pwrite %s", mode_of(p));

	c->split = p->flags == O_RDWR && getenv("MODEL_DIRECT") == NULL;
	if (call_end(c, pwrite(p->fd, data_of(c), len, off)))
		grown(p, off + len);
}

/* Nobody could tell how much of one is stored if a crash has failed a part. */
bool
appends_may_be_long(void)
{
	return getenv("MODEL_CRASH") == NULL || getenv("MODEL_RESENDS") != NULL;
}

static long
write_in_pieces(int fd, const char *data, long len)
{
	enum { PIECE_NR = 600 };
	struct iovec pieces[PIECE_NR];

	for (long i = 0; i < PIECE_NR; i++)
		pieces[i] = (struct iovec){(char *)data + len * i / PIECE_NR,
					   len * (i + 1) / PIECE_NR - len * i / PIECE_NR};
	return writev(fd, pieces, PIECE_NR);
}

/* On a passed mount, nothing shows that a short request is a part. */
static bool
may_have_pieces(void)
{
	return appends_may_be_long() && getenv("MODEL_PASSED") == NULL;
}

/* At the beginning of the file. */
void
file_write_pieces(struct process *p, long len)
{
	struct call *c;

	if (!may_have_pieces() || lseek(p->fd, 0, SEEK_SET) != 0)
		return;
	c = call_begin(p, WRITE, 0, len, "writev %s", mode_of(p));
	c->split = p->flags == O_RDWR && getenv("MODEL_DIRECT") == NULL;
	if (call_end(c, write_in_pieces(p->fd, (const char *)data_of(c), len)))
		grown(p, len);
}

struct call *
file_append(struct process *p, long off, long len)
{
	struct call *c = call_begin(p, APPEND, off, len, "append %s", mode_of(p));

	c->split = (p->flags & O_RDWR) != 0 && getenv("MODEL_SPLITS") != NULL;
	if (call_end(c, may_have_pieces() && chance(p, 20)
			    ? write_in_pieces(p->fd, (const char *)data_of(c), len)
			    : write(p->fd, data_of(c), len)))
		shared->round.size += len;
	return c;
}

void
file_truncate(struct process *p, long size)
{
	struct call *c = call_begin(p, TRUNCATE, size, 0, "ftruncate");

	if (size < shared->round.size)
		shared->round.shrunk = true;
	if (call_end(c, ftruncate(p->fd, size)))
		shared->round.size = p->known_bytes = size;
}

void
file_empty(struct process *p)
{
	char path[PATH_MAX];
	struct call *c;

	file_close(p);
	p->flags = O_WRONLY;
	c = call_begin(p, TRUNCATE, 0, 0, "open O_TRUNC");
	p->fd = open(path_of(p, "file", path), O_WRONLY | O_TRUNC);
	if (call_end(c, p->fd))
		shared->round.size = p->known_bytes = 0;
}

void
file_allocate(struct process *p, long size)
{
	struct call *c = call_begin(p, ALLOCATE, size, 0, "fallocate");

	if (call_end(c, fallocate(p->fd, 0, 0, size)))
		grown(p, size);
}

static long
send_and_fetch(const struct process *p, void *buf, long len, off_t off)
{
	long got;

	lseek(p->sink_fd, 0, SEEK_SET);
	got = sendfile(p->sink_fd, p->fd, &off, len);
	return got <= 0 ? got : pread(p->sink_fd, buf, got, 0);
}

long
file_read(struct process *p, enum kind kind, long off, long len)
{
	struct call *c =
	    call_begin(p, kind, off, len, "%s %s", kind == SEND ? "sendfile" : "pread", mode_of(p));

	call_end(c, kind == SEND ? send_and_fetch(p, data_of(c), len, off)
				 : pread(p->fd, data_of(c), len, off));
	return MAX(c->result, 0);
}

void
file_size(struct process *p)
{
	char path[PATH_MAX];
	struct stat st;
	struct call *c;

	if (chance(p, 75)) {
		c = call_begin(p, SIZE, 0, 0, "fstat");
		call_end(c, fstat(p->fd, &st) == 0 ? st.st_size : -1);
	} else {
		c = call_begin(p, SIZE, 0, 0, "stat");
		call_end(c, stat(path_of(p, "file", path), &st) == 0 ? st.st_size : -1);
	}
}

void
file_seek_end(struct process *p)
{
	struct call *c = call_begin(p, SIZE, 0, 0, "lseek SEEK_END %s", mode_of(p));

	call_end(c, lseek(p->fd, 0, SEEK_END));
}

/* The mapping is larger than the file, as that of LMDB is. */
static bool
map(struct process *p)
{
	struct call *c = call_begin(p, OTHER, 0, 0, "mmap %s", mode_of(p));
	void *at = mmap(NULL, FILE_MAX_BYTES, PROT_READ | (p->flags == O_RDONLY ? 0 : PROT_WRITE),
			MAP_SHARED, p->fd, 0);

	p->map = at == MAP_FAILED ? NULL : at;
	return call_end(c, at == MAP_FAILED ? -1 : 0);
}

static void
map_copy(const struct process *p, struct call *c)
{
	if (sigsetjmp(before_access, 0) != 0) {
		errno = EFAULT;
		call_end(c, -1);
		complain(c, "SIGBUS, although the file has at least %ld bytes", p->known_bytes);
		return;
	}
	if (c->kind == STORE)
		memcpy(p->map + c->off, data_of(c), c->len);
	else
		memcpy(data_of(c), p->map + c->off, c->len);
	call_end(c, c->len);
}

void
file_access_map(struct process *p, enum kind kind, long off, long len)
{
	len = MIN(len, p->known_bytes - off);
	if (len > 0 && (p->map != NULL || map(p)))
		map_copy(p, call_begin(p, kind, off, len,
				       kind == STORE ? "store in mapping" : "load from mapping"));
}

void
file_sync(struct process *p)
{
	struct call *c = call_begin(p, OTHER, 0, 0, p->map != NULL ? "msync" : "fsync");

	if (call_end(c, p->map != NULL ? msync(p->map, FILE_MAX_BYTES, MS_SYNC) : fsync(p->fd)))
		stores_publish(p, c);
}

/* All processes of a round use the same kind of lock. */
struct call *
file_lock(struct process *p, short type)
{
	static const char *const kinds[] = {"flock", "F_SETLKW", "F_OFD_SETLKW"};
	int kind = shared->round.seed % COUNT(kinds);
	struct call *c = call_begin(p, OTHER, 0, 0, "%s %s", kinds[kind],
				    type == F_UNLCK   ? "unlock"
				    : type == F_RDLCK ? "shared"
						      : "exclusive");

	if (kind == 0)
		call_end(c, flock(p->fd, type == F_UNLCK   ? LOCK_UN
					 : type == F_RDLCK ? LOCK_SH
							   : LOCK_EX));
	else
		call_end(c, fcntl(p->fd, kind == 1 ? F_SETLKW : F_OFD_SETLKW,
				  &(struct flock){.l_type = type}));
	if (type == F_UNLCK) {
		stores_publish(p, c);
	} else {
		p->refreshed = c->returned;
		p->known_bytes = shared->round.size;
	}
	p->locked = type != F_UNLCK;
	return c;
}
