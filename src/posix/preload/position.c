/*
 * The file position of a read.
 *
 * The kernel reads and advances in one step, so processes that share a descriptor get each byte
 * once. The library reads first, and then advances only if the position is still where it read. It
 * cannot reserve the range beforehand, as a write does: a read may be short, and others would
 * skip what it has not yet given back.
 */
#include <sched.h>

#include "posix/preload/preload.h"

enum { PATIENCE_MS = 1000 };

/* Take the turn, which is the right to move the file's position. The count of moves is odd while a
 * process has it. A process that is stopped keeps it, so after PATIENCE_MS the file is marked as
 * contended and false is returned. */
static bool
turn_take(struct il_file *file, uint32_t *ret_moves)
{
	uint32_t until_ms = 0;

	for (uint32_t try = 0; !file->contended; try++) {
		*ret_moves = file->moves & ~1U;
		if (atomic_compare_exchange_strong(&file->moves, ret_moves, *ret_moves + 1))
			return true;
		if (try == 0)
			until_ms = il_now_ms() + PATIENCE_MS;
		else if (!il_before(until_ms, PATIENCE_MS))
			file->contended = true;
		sched_yield();
	}
	return false;
}

struct position
position_get(const struct file *f, int fd)
{
	uint32_t moves = f->shared->moves;

	return (struct position){.moves = moves,
				 .off = f->shared->contended ? -1 : REAL(lseek)(fd, 0, SEEK_CUR)};
}

/* A process without the library does not wait for the turn. Once such a process has moved the
 * position in between, every process leaves the file's reads to the kernel. */
off_t
position_advance(struct file *f, int fd, struct position from, size_t len)
{
	struct il_file *file = f->shared;
	uint32_t moves;
	off_t off = -1;

	if (!turn_take(file, &moves))
		return -1;
	if (!file->contended && (moves == from.moves || REAL(lseek)(fd, 0, SEEK_CUR) == from.off))
		off = REAL(lseek)(fd, (off_t)len, SEEK_CUR) - (off_t)len;
	if (off >= 0 && off != from.off)
		file->contended = true;
	atomic_store(&file->moves, moves + 2);
	return off;
}

/* A record lock keeps other processes away, but not the other threads, so `holder` locks those out.
 * It holds the process id, so that the child of a fork() ignores a lock that a thread of its parent
 * held. */
bool
position_advance_alone(int fd, off_t from, size_t len)
{
	static _Atomic pid_t holder;
	struct flock lock = {.l_type = F_WRLCK};
	pid_t pid = getpid();
	bool same;

	while (atomic_exchange(&holder, pid) == pid)
		sched_yield();
	REAL(fcntl)(fd, F_SETLKW, &lock);
	same = REAL(lseek)(fd, 0, SEEK_CUR) == from;
	if (same)
		REAL(lseek)(fd, (off_t)len, SEEK_CUR);
	lock.l_type = F_UNLCK;
	REAL(fcntl)(fd, F_SETLK, &lock);
	holder = 0;
	return same;
}
