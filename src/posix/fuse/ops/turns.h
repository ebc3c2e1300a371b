/*
 * Caching a file that the programs of several nodes lock often and change rarely, as SQLite's do.
 *
 * The targets refuse the delegations of what another node has changed lately, so every lock and
 * stat would ask the servers. A mount that sees several locks for each change insists on them after
 * a lock, and gives its write delegation back before it releases one. That decides only what is
 * asked for: the cache is as coherent as under any other delegation.
 */
#ifndef POSIX_FUSE_OPS_TURNS_H
#define POSIX_FUSE_OPS_TURNS_H

#include <stdint.h>
#include <sys/stat.h>

struct handle;

/* Of one open file, under its node's lock. */
struct turns {
	uint32_t credit;    /* rises with each lock, and falls with each change and refusal */
	uint32_t return_nr; /* the next write delegations that go back early */
	uint64_t ctime_ns;  /* at the last lock */
};

/* A program has got a lock, and the mount is about to examine the file. */
void turn_begin(struct handle *h, struct turns *t);
/* The mount has examined it. */
void turn_note_state(struct handle *h, struct turns *t, const struct stat *st);
/* The mount has stored what was written under a lock, and is about to release that. */
void turn_end(struct handle *h, struct turns *t);

#endif
