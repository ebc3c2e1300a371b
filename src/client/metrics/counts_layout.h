/*
 * The file in which a client process counts its requests. Only programs on the same machine read
 * it, so it has the machine's byte order. It is not kept across a reboot.
 */
#ifndef CLIENT_METRICS_COUNTS_LAYOUT_H
#define CLIENT_METRICS_COUNTS_LAYOUT_H

#include <stdint.h>
#include <sys/types.h>

#include "proto/metrics/op_stats.h"

#define COUNTS_DIR    "/dev/shm"
#define COUNTS_PREFIX "daos_metrics."
#define COUNTS_MAGIC  0x31746e6f63736f64ull /* another layout needs another number */

enum {
	COUNTS_POOL_MAX = 16, /* further pools are counted together in one more slot */
	COUNTS_KEEP_S = 3600, /* how long a retained file stays after its process has ended */
};
enum counts_flag { COUNTS_RETAINED = 1, COUNTS_REGISTERED = 2 };
enum counts_slot { COUNTS_SLOT_FREE, COUNTS_SLOT_TAKEN, COUNTS_SLOT_NAMED };

struct counts_pool {
	uint64_t state;   /* enum counts_slot */
	uint8_t uuid[16]; /* zero in the last slot */
	struct op_stats ops[OP_KIND_NR];
};
struct counts {
	uint64_t magic;     /* written last */
	uint64_t active_ns; /* CLOCK_MONOTONIC: the start, the last request or the exit */
	uint32_t pid;
	uint32_t flags;
	char jobid[256];
	char program[64];
	struct counts_pool pools[COUNTS_POOL_MAX + 1];
};

/* --- counts_file.c --- */

/* A copy of one file. Its strings are terminated, and have no control characters. */
struct counts_found {
	struct counts counts;
	const char *path;
	uid_t uid;
	bool running;    /* a process has the file mapped */
	uint64_t idle_s; /* since active_ns */
};
/* Calls fn for each valid file that this user can read. Stops at the first result other than 0. */
int counts_each(int (*fn)(const struct counts_found *found, void *arg), void *arg);

/* The size of the path that counts_create() returns. */
enum { COUNTS_PATH_LEN = 80 };
/* Returns the new file, mapped and filled from head. After an error it returns NULL, with errno
 * set. */
struct counts *counts_create(const struct counts *head, char path[COUNTS_PATH_LEN]);

/* --- counts_csv.c --- */

/* Write the counts to a CSV file in dir. path is "" at first, and then names the file that was
 * chosen. Returns 0 or an errno value. */
int counts_write_csv(const struct counts *counts, const char *dir, char *path, size_t path_len);

#endif
