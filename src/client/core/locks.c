/*
 * Shared locks, see locks.h. Like fork() they belong to the process, not to a client.
 */
#include "base/thread_shard.h"
#include "client/core/locks.h"

/* Few enough for ThreadSanitizer, which follows 64 locks held by one thread. */
enum { LOCK_NR = 41 };

static const struct {
	uint32_t first_idx, nr;
} kinds[LOCK_KIND_NR] = {
    [LOCK_OBJ] = {0, 32},
    [LOCK_CONT] = {32, 4},
    [LOCK_POOL] = {36, 4},
    [LOCK_HANDLES] = {40, 1},
};

static struct {
	_Alignas(64) pthread_mutex_t mutex; /* a cache line each */
} locks[LOCK_NR] = {[0 ... LOCK_NR - 1] = {PTHREAD_MUTEX_INITIALIZER}};

pthread_mutex_t *
locks_share(enum lock_kind kind)
{
	static _Thread_local uint32_t shared_nr[LOCK_KIND_NR];
	uint32_t turn = thread_shard() + shared_nr[kind]++;

	return &locks[kinds[kind].first_idx + turn % kinds[kind].nr].mutex;
}

void
locks_take_all(void)
{
	for (uint32_t i = 0; i < LOCK_NR; i++)
		pthread_mutex_lock(&locks[i].mutex);
}

void
locks_release_all(void)
{
	for (uint32_t i = 0; i < LOCK_NR; i++)
		pthread_mutex_unlock(&locks[i].mutex);
}
