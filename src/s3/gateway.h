/* What all threads of a gateway share. README.md explains the design. */
#ifndef S3_GATEWAY_H
#define S3_GATEWAY_H

#include <signal.h>

#include <daos/common.h>

#include "base/time_units.h"
#include "client/dfs/names/whole.h"
#include "toolkit/s3_wire/text.h"
#include "runtime/os_clock.h"

enum { BLOCK_SIZES = 3 };

/* The gateway's settings, which do not change while it runs. */
struct settings {
	const char *pool, *system;
	const char *domain;     /* NULL: no bucket is named by the Host header */
	const char *cert, *key; /* paths; NULL: plain HTTP */
	char owner[64];         /* the user's name */
	mode_t umask;
	uint32_t thread_nr, connection_max, timeout_s;
	uint64_t upload_expiry_s;
	bool log_requests, follow_symlinks;
};

struct gateway {
	struct settings conf;
	struct worker *workers;
	struct buckets *buckets;
	struct keyring *keyring;
	struct users *users;
	struct cors_cache *cors;
	struct cursors *cursors;
	struct metrics *metrics;
	_Atomic uint32_t connection_nr, request_nr;
	_Atomic uint32_t block_users[BLOCK_SIZES]; /* see request_block_bytes() */
	_Atomic bool ending;
};

/* Return the system time, which the files have too. */
static inline struct timespec
wall_time(void)
{
	return time_of_ns(dc_clock_ns(true));
}

/* Write one line to standard error. */
void say(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

#endif
