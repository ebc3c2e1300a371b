/*
 * What a child of fork() has inherited and must not take for its own.
 *
 * The pid alone does not tell processes apart: a child in a new pid namespace may have that of its
 * parent, and a grandchild that of an ancestor that has ended. So forks are counted. The pid is
 * looked at too, for children made without the handlers of fork(). It is kept in a page that every
 * child finds empty, because a small file would else cost a dozen calls of getpid().
 *
 * The locks are the library's, not a mount's, so that fork() can take them: the child finds them
 * free and what they guard whole. It does not wait for DFS_LOCK_CONNECTING, which is held as long
 * as servers take; the child gets a new one. Handlers are registered after those of libdaos and so
 * run before them, because the locks of libdaos come last.
 *
 * ThreadSanitizer follows only 64 locks of a thread, so fork() does not hold those of the shards.
 * It waits for their holders, and later threads wait for DFS_LOCK_TREE before they change anything.
 */
#include <sys/mman.h>
#include <unistd.h>

#include "client/dfs/core/core.h"
#include "client/dfs/core/exit.h"

static pthread_once_t watch_once = PTHREAD_ONCE_INIT;
static uint32_t fork_nr;            /* changes only while the process has one thread */
static _Atomic uint32_t *known_pid; /* NULL: the kernel has no such pages */
static _Thread_local volatile uint32_t held_nr;
static _Thread_local int cancel_state; /* libdaos is called under DFS_LOCK_CONNECTING */
static pthread_mutex_t locks[DFS_LOCK_NR] = {[0 ... DFS_LOCK_NR - 1] = PTHREAD_MUTEX_INITIALIZER};

static _Atomic bool forking; /* changes under DFS_LOCK_TREE */
static struct {
	_Alignas(64) pthread_mutex_t lock; /* a cache line each */
} shards[DFS_SHARD_NR] = {[0 ... DFS_SHARD_NR - 1] = {PTHREAD_MUTEX_INITIALIZER}};

static void
shards_drain(void)
{
	forking = true;
	for (int i = 0; i < DFS_SHARD_NR; i++) {
		pthread_mutex_lock(&shards[i].lock);
		pthread_mutex_unlock(&shards[i].lock);
	}
}

static void
fork_prepare(void)
{
	for (int i = DFS_LOCK_CONNECTING + 1; i < DFS_LOCK_NR; i++) {
		pthread_mutex_lock(&locks[i]);
		if (i == DFS_LOCK_TREE)
			shards_drain();
	}
}

static void
fork_over(void)
{
	forking = false;
	for (int i = DFS_LOCK_CONNECTING + 1; i < DFS_LOCK_NR; i++)
		pthread_mutex_unlock(&locks[i]);
}

static void
fork_child(void)
{
	fork_nr++;
	if (known_pid != NULL) /* an emulator may ignore the advice */
		*known_pid = 0;
	pthread_mutex_init(&locks[DFS_LOCK_CONNECTING], NULL);
	for (int i = 0; i < DFS_SHARD_NR; i++)
		pthread_mutex_init(&shards[i].lock, NULL);
	fork_over();
}

static void
watch(void)
{
	void *page = mmap(NULL, sizeof(*known_pid), PROT_READ | PROT_WRITE,
			  MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (page != MAP_FAILED && madvise(page, sizeof(*known_pid), MADV_WIPEONFORK) == 0)
		known_pid = page;
	pthread_atfork(fork_prepare, fork_over, fork_child);
}

uint64_t
this_process(void)
{
	pthread_once(&watch_once, watch);
	if (known_pid != NULL && *known_pid == 0)
		*known_pid = (uint32_t)getpid();
	return (uint64_t)fork_nr << 32 | (known_pid != NULL ? *known_pid : (uint32_t)getpid());
}

bool
is_of_a_parent(uint64_t process)
{
	return process >> 32 != fork_nr;
}

void
dfs_lock(enum dfs_lock lock)
{
	pthread_once(&watch_once, watch);
	if (lock == DFS_LOCK_CONNECTING)
		pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
	held_nr++;
	pthread_mutex_lock(&locks[lock]);
}

bool
thread_has_lock(void)
{
	return held_nr > 0;
}

void
dfs_unlock(enum dfs_lock lock)
{
	pthread_mutex_unlock(&locks[lock]);
	held_nr--;
	if (lock == DFS_LOCK_CONNECTING)
		pthread_setcancelstate(cancel_state, NULL);
}

void
shard_lock(uint32_t idx)
{
	pthread_once(&watch_once, watch);
	held_nr++;
	pthread_mutex_lock(&shards[idx].lock);
	if (!forking)
		return;
	pthread_mutex_unlock(&shards[idx].lock);
	pthread_mutex_lock(&locks[DFS_LOCK_TREE]);
	pthread_mutex_lock(&shards[idx].lock);
	pthread_mutex_unlock(&locks[DFS_LOCK_TREE]);
}

/* A fork() is still waiting for the caller's first shard. */
bool
shard_trylock(uint32_t idx)
{
	if (pthread_mutex_trylock(&shards[idx].lock) != 0)
		return false;
	held_nr++;
	return true;
}

void
shard_unlock(uint32_t idx)
{
	pthread_mutex_unlock(&shards[idx].lock);
	held_nr--;
}
