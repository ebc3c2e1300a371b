/*
 * A hold with a time limit (server/agent/README.md). Its process locks the byte of each second up
 * to the limit in the hold's file, and unlocks all bytes below HOLD_TIMES_OFF. The agent reads the
 * clock before it tests the locks. A process that has changed its locks, and then finds that the
 * limit has not passed, therefore still has the hold.
 *
 * A reserve is a hold that counts only for some seconds after the agent has found no other lock in
 * the file. It locks one byte for each of them, and no other.
 */
#ifndef PROTO_HOLD_TIME_H
#define PROTO_HOLD_TIME_H

#include <fcntl.h>
#include <sys/types.h>

/* The byte of second 0 of the real-time clock, which all time namespaces share. */
#define HOLD_TIMES_OFF ((off_t)1 << 32)
/* The byte of the first second of a reserve. */
#define HOLD_RESERVE_OFF ((off_t)1 << 48)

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

static inline bool
hold_reserve_set(int fd, off_t seconds)
{
	return hold_bytes_lock(fd, F_RDLCK, HOLD_RESERVE_OFF, HOLD_RESERVE_OFF + seconds) &&
	       hold_bytes_lock(fd, F_UNLCK, 0, HOLD_RESERVE_OFF);
}

#endif
