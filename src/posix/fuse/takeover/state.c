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

/* A thread keeps some small free records, and exchanges them with the free lists in batches. */
enum { BATCH_NR = 16, BATCH_CLASS_MAX = FINE_NR + 1 };

static _Thread_local struct spares {
	struct record *first;
	uint32_t nr;
} spares[CLASS_NR];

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
	return memory.state->version == STATE_VERSION_REPLACING ||
		       memory.state->version == STATE_VERSION - 1 || /* a keeper of release 10 */
		       memory.state->version == STATE_VERSION
		   ? 0
		   : EPROTO;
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

static void
push(struct record **first, struct record *r)
{
	r->local = *first;
	*first = r;
}

static struct record *
pop(struct record **first)
{
	struct record *r = *first;

	if (r != NULL)
		*first = r->local;
	return r;
}

static struct record *
record_append_locked(size_t bytes)
{
	struct record *r = record_at(memory.state->used_bytes);

	if (memory.state->used_bytes + bytes > memory.bytes)
		return NULL;
	r->bytes = bytes;
	r->kind = RECORD_FREE;
	memory.state->used_bytes += r->bytes;
	return r;
}

/* Allocate the pages that the next records will get, so that their faults are not under the lock.
 */
static void
pages_prepare(size_t former_bytes, size_t used_bytes)
{
#ifdef MADV_POPULATE_WRITE
	const size_t step_bytes = 64 << 10, off = roundup(used_bytes, step_bytes);

	if (off != roundup(former_bytes, step_bytes) && off + step_bytes <= memory.bytes)
		madvise(record_at(off), step_bytes, MADV_POPULATE_WRITE);
#endif
}

/* Take or return records until the thread has nr of this size, or the state is full. */
static void
spares_adjust(uint32_t size_idx, uint32_t nr)
{
	struct spares *own = &spares[size_idx];
	size_t former_bytes, used_bytes;
	struct record *r;

	pthread_mutex_lock(&memory.lock);
	former_bytes = memory.state->used_bytes;
	for (; own->nr > nr && (r = pop(&own->first)) != NULL; own->nr--)
		push(&memory.free[size_idx], r);
	for (; own->nr < nr && (r = pop(&memory.free[size_idx])) != NULL; own->nr++)
		push(&own->first, r);
	for (; own->nr < nr && (r = record_append_locked(class_bytes(size_idx))) != NULL; own->nr++)
		push(&own->first, r);
	used_bytes = memory.state->used_bytes;
	pthread_mutex_unlock(&memory.lock);
	pages_prepare(former_bytes, used_bytes);
}

static uint32_t
batch_nr(uint32_t size_idx)
{
	return size_idx <= BATCH_CLASS_MAX ? BATCH_NR : 0;
}

void *
record_alloc(size_t bytes)
{
	uint32_t size_idx = class_of(bytes);
	struct record *r;

	if (spares[size_idx].nr == 0)
		spares_adjust(size_idx, batch_nr(size_idx) + 1);
	r = pop(&spares[size_idx].first);
	if (r != NULL) {
		INVARIANT(r->kind == RECORD_FREE && r->bytes >= bytes);
		spares[size_idx].nr--;
		r->local = NULL;
		memset(r + 1, 0, bytes - sizeof(*r));
	}
	return r;
}

void
record_free(void *record)
{
	struct record *r = record;
	uint32_t size_idx;

	if (r == NULL)
		return;
	r->kind = RECORD_FREE;
	size_idx = class_of(r->bytes);
	push(&spares[size_idx].first, r);
	if (++spares[size_idx].nr > 2 * batch_nr(size_idx))
		spares_adjust(size_idx, batch_nr(size_idx));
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

bool
state_bounds_are_sound(void)
{
	const size_t end = memory.state->used_bytes;
	size_t off = sizeof(struct state);

	while (end <= memory.bytes && off + sizeof(struct record) <= end) {
		const struct record *r = record_at(off);

		if (r->bytes == 0 || r->bytes > end - off ||
		    class_bytes(class_of(r->bytes)) != r->bytes)
			return false;
		off += r->bytes;
	}
	return off == end;
}

bool
state_adopt(void)
{
	if (!state_bounds_are_sound())
		return false;
	for (struct record *r = NULL; (r = record_after(r)) != NULL;)
		r->local = r;
	if (!records_are_sound())
		return false;
	memory.state->start_nr++;
	for (struct record *r = NULL; (r = record_after(r)) != NULL;) {
		r->local = NULL;
		if (r->kind == RECORD_FREE)
			record_free(r);
	}
	return true;
}
