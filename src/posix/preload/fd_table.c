/*
 * The table of what the library knows about each descriptor. It is a cache: a program can close and
 * reopen descriptors in ways that no wrapper sees, so every use of a file first compares it with
 * what the kernel says. A stale FD_OTHER, which means "not a file of ours", sends I/O through the
 * mount, which is slower and still right.
 *
 * The table has two levels and covers every possible descriptor; only pages in use are resident.
 */
#include "posix/preload/preload.h"

enum { CHUNK_BITS = 16, CHUNK_NR = 1 << (31 - CHUNK_BITS), CHUNK_FD_NR = 1 << CHUNK_BITS };

typedef struct file *_Atomic entry_t;

struct file fd_other, fd_hidden;

static entry_t first_chunk[CHUNK_FD_NR];
static entry_t *_Atomic chunks[CHUNK_NR];
static _Atomic int highest = -1;

static entry_t *
entry_of(int fd, bool create)
{
	entry_t *chunk, *none = NULL;

	if (fd < CHUNK_FD_NR)
		return fd < 0 ? NULL : &first_chunk[fd];
	chunk = chunks[fd >> CHUNK_BITS];
	if (chunk == NULL && create) {
		chunk = REAL(mmap)(NULL, sizeof(first_chunk), PROT_READ | PROT_WRITE,
				   MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
		if (chunk == MAP_FAILED)
			return NULL;
		if (!atomic_compare_exchange_strong(&chunks[fd >> CHUNK_BITS], &none, chunk)) {
			munmap((void *)chunk, sizeof(first_chunk));
			chunk = none;
		}
	}
	return chunk == NULL ? NULL : &chunk[fd & (CHUNK_FD_NR - 1)];
}

static bool
is_file(const struct file *f)
{
	return f != FD_UNKNOWN && f != FD_OTHER && f != FD_HIDDEN;
}

struct file *
fd_table_get(int fd)
{
	entry_t *entry = entry_of(fd, false);

	return entry == NULL ? FD_UNKNOWN : *entry;
}

struct file *
fd_table_ref(int fd)
{
	struct file *f;

	guard_current->context->takes_ref = true;
	f = fd_table_get(fd);
	if (is_file(f))
		f->refs++;
	guard_current->context->takes_ref = false;
	return is_file(f) ? f : NULL;
}

/* The files that have left the table, until the end of the guard releases them. That cannot happen
 * at once: the caller may be libdaos, closing a number that has a stale entry, and must not be
 * entered again. */
static THREAD_LOCAL struct file *replaced;

void
fd_table_release(void)
{
	while (replaced != NULL) {
		struct file *f = replaced;

		replaced = f->next;
		file_put(f);
	}
}

struct replacement {
	entry_t *entry;
	struct file *f;
};

static void
replace_guarded(void *arg)
{
	const struct replacement *r = arg;
	struct file *old = atomic_exchange(r->entry, r->f);

	if (is_file(old)) {
		contexts_await(true);
		old->next = replaced;
		replaced = old;
	}
}

void
fd_table_set(int fd, struct file *f)
{
	entry_t *entry = entry_of(fd, f != FD_UNKNOWN);
	struct file *old;

	if (entry == NULL) {
		if (is_file(f))
			file_put(f);
		return;
	}
	for (int seen = highest; f != FD_UNKNOWN && f != FD_HIDDEN && fd > seen;)
		if (atomic_compare_exchange_weak(&highest, &seen, fd))
			break;
	old = atomic_load(entry);
	while (!is_file(old))
		if (atomic_compare_exchange_weak(entry, &old, f))
			return;
	/* If the guard is refused, the file stays until its next use finds it stale. */
	if (guard_current != NULL)
		replace_guarded(&(struct replacement){entry, f});
	else
		guard_run(replace_guarded, &(struct replacement){entry, f});
}

void
fd_table_forget(unsigned int first, unsigned int last)
{
	lazy_close(first, last);
	for (long fd = first; fd <= highest && fd <= last; fd++) {
		const struct file *f = fd_table_get((int)fd);

		if (f != FD_UNKNOWN && f != FD_HIDDEN)
			fd_table_set((int)fd, FD_UNKNOWN);
	}
}
