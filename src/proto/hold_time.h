/*
 * A hold with a time limit (server/agent/README.md). Its process locks the byte of each second up
 * to the limit in the hold's file, and unlocks all bytes below HOLD_TIMES_OFF. The agent reads the
 * clock before it tests the locks. A process that has changed its locks, and then finds that the
 * limit has not passed, therefore still has the hold.
 */
#ifndef PROTO_HOLD_TIME_H
#define PROTO_HOLD_TIME_H

#include <sys/types.h>

/* The byte of second 0 of the real-time clock, which all time namespaces share. */
#define HOLD_TIMES_OFF ((off_t)1 << 32)

#endif
