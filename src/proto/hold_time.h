/*
 * A hold with a time limit (server/agent/README.md). Its process locks the byte of each second up
 * to the limit in the hold's file, and unlocks all bytes below HOLD_TIMES_OFF. The agent reads the
 * clock before it tests the locks. A process that has changed its locks, and then finds that the
 * limit has not passed, therefore still has the hold.
 */
#ifndef PROTO_HOLD_TIME_H
#define PROTO_HOLD_TIME_H

#include <fcntl.h>
#include <sys/types.h>

/* The byte of second 0 of the real-time clock, which all time namespaces share. */
#define HOLD_TIMES_OFF ((off_t)1 << 32)

static inline bool
hold_bytes_lock(int fd, short type, off_t start, off_t end)
{
	const struct flock lock = {.l_type = type, .l_start = start, .l_len = end - start};

	return fcntl(fd, F_OFD_SETLK, &lock) == 0;
}

/* limit is the byte of the last second, or 0 for none. */
static inline bool
hold_limit_set(int fd, off_t limit)
{
	return limit != 0 ? hold_bytes_lock(fd, F_RDLCK, HOLD_TIMES_OFF, limit + 1) &&
				hold_bytes_lock(fd, F_UNLCK, 0, HOLD_TIMES_OFF)
			  : hold_bytes_lock(fd, F_RDLCK, 0, 1);
}

#endif
