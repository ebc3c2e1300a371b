/*
 * What a child of fork() has inherited and must not take for its own.
 *
 * The pid alone does not tell processes apart: a child in a new pid namespace may have that of its
 * parent, and a grandchild that of an ancestor that has ended. So forks are counted. The pid is
 * looked at too, for children made without the handlers of fork().
 */
#include <unistd.h>

#include "client/dfs/dfs_internal.h"

static pthread_once_t watch_once = PTHREAD_ONCE_INIT;
static uint32_t fork_nr; /* changes only while the process has one thread */

static void
fork_child(void)
{
	fork_nr++;
}

static void
watch(void)
{
	pthread_atfork(NULL, NULL, fork_child);
}

uint64_t
this_process(void)
{
	pthread_once(&watch_once, watch);
	return (uint64_t)fork_nr << 32 | (uint32_t)getpid();
}
