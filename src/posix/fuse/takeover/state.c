/* The memory of the state: a sparse file, and a free list for each size of record. */
#include "posix/fuse/takeover/state.h"

#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>

#define STATE_MAX_BYTES 0xffff0000ULL

enum { GRAIN_BYTES = 16, FINE_NR = 32, CLASS_NR = FINE_NR + 24, STATE_MIN_BYTES = 64 << 20 };

static struct {
	struct state *state;
	size_t bytes;
	int fd;
	pthread_mutex_t lock;
	struct record *free[CLASS_NR];
} memory = {.fd = -1, .lock = PTHREAD_MUTEX_INITIALIZER};

struct state *
state_get(void)
{
	return memory.state;
}

int
state_fd(void)
{
	return memory.fd;
}

size_t
state_bytes(void)
{
	return memory.bytes;
}

static int
state_map(int fd, size_t bytes)
{
	void *map =
	    mmap(NULL, bytes, PROT_READ | PROT_WRITE,
		 MAP_NORESERVE | (fd >= 0 ? MAP_SHARED : MAP_PRIVATE | MAP_ANONYMOUS), fd, 0);

	if (map == MAP_FAILED)
		return ENOMEM;
	madvise(map, bytes, MADV_DONTDUMP);
	memory.state = map;
	memory.bytes = bytes;
	memory.fd = fd;
	return 0;
}

int
state_create(void)
{
	struct rlimit space, file;
	size_t bytes;
	int fd;

	getrlimit(RLIMIT_AS, &space);
	getrlimit(RLIMIT_FSIZE, &file);
	bytes = MIN(STATE_MAX_BYTES, MAX(MIN(space.rlim_cur / 16, file.rlim_cur), STATE_MIN_BYTES));
	fd = file.rlim_cur >= bytes ? memfd_create("dfuse-state", MFD_CLOEXEC) : -1;
	if ((fd >= 0 && ftruncate(fd, (off_t)bytes) != 0) || state_map(fd, bytes) != 0)
		return ENOMEM;
	memory.state->version = STATE_VERSION;
	memory.state->used_bytes = sizeof(struct state);
	memory.state->unstored = 1ULL << 32;
	return 0;
}

int
state_attach(int fd)
{
	struct stat st;

	if (fstat(fd, &st) != 0 || st.st_size < STATE_MIN_BYTES || state_map(fd, st.st_size) != 0)
		return EBADF;
	fcntl(fd, F_SETFD, FD_CLOEXEC);
	return memory.state->version == STATE_VERSION ? 0 : EPROTO;
}

void *
record_at(uint32_t off)
{
	return (char *)memory.state + off;
}

uint32_t
record_off(const void *record)
{
	return (const char *)record - (const char *)memory.state;
}

static size_t
class_bytes(uint32_t size_idx)
{
	return size_idx <= FINE_NR ? (size_t)size_idx * GRAIN_BYTES
				   : (size_t)FINE_NR * GRAIN_BYTES << (size_idx - FINE_NR);
}

static uint32_t
class_of(size_t bytes)
{
	uint32_t size_idx = MIN(howmany(bytes, GRAIN_BYTES), FINE_NR);

	while (class_bytes(size_idx) < bytes)
		size_idx += 1;
	return size_idx;
}

void *
record_alloc(size_t bytes)
{
	uint32_t size_idx = class_of(bytes);
	struct record *r;

	pthread_mutex_lock(&memory.lock);
	r = memory.free[size_idx];
	if (r != NULL) {
		memory.free[size_idx] = r->local;
	} else if (memory.state->used_bytes + class_bytes(size_idx) <= memory.bytes) {
		r = record_at(memory.state->used_bytes);
		r->bytes = class_bytes(size_idx);
		memory.state->used_bytes += r->bytes;
	}
	pthread_mutex_unlock(&memory.lock);
	if (r != NULL) {
		r->local = NULL;
		memset(r + 1, 0, bytes - sizeof(*r));
	}
	return r;
}

void
record_free(void *record)
{
	struct record *r = record;

	if (r == NULL)
		return;
	r->kind = RECORD_FREE;
	pthread_mutex_lock(&memory.lock);
	r->local = memory.free[class_of(r->bytes)];
	memory.free[class_of(r->bytes)] = r;
	pthread_mutex_unlock(&memory.lock);
}

static struct record *
record_after(const struct record *r)
{
	uint32_t off = r != NULL ? record_off(r) + r->bytes : sizeof(struct state);

	return off < memory.state->used_bytes ? record_at(off) : NULL;
}

void *
record_next(const void *after, enum record_kind kind)
{
	struct record *r = record_after(after);

	while (r != NULL && r->kind != kind)
		r = record_after(r);
	return r;
}

void
state_adopt(void)
{
	memory.state->start_nr++;
	for (struct record *r = NULL; (r = record_after(r)) != NULL;) {
		r->local = NULL;
		if (r->kind == RECORD_FREE)
			record_free(r);
	}
}
