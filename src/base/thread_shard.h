/*
 * Avoids contention on data that all threads would otherwise change in one place. The data is split
 * into shards, and each thread uses one of them.
 */
#ifndef BASE_THREAD_SHARD_H
#define BASE_THREAD_SHARD_H

#include <stdint.h>

enum { THREAD_SHARD_NR = 32, CACHE_LINE = 64 };

/* Threads get the shards in turn. Each file that calls this has an assignment of its own. */
static inline uint32_t
thread_shard(void)
{
	static _Atomic uint32_t thread_nr;
	static _Thread_local uint32_t number;

	if (number == 0)
		number = ++thread_nr;
	return number % THREAD_SHARD_NR;
}

#endif
