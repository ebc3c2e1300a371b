/* The end of dfuse after its unmount. The agent closes the handles of a process that has not. */
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "posix/fuse/session.h"
#include "posix/fuse/takeover/takeover.h"

enum { PATIENCE_S = 15 };

static pthread_mutex_t dfuse_in_use = PTHREAD_MUTEX_INITIALIZER;

static void *
watch_run(void *d)
{
	sigset_t all;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, NULL);
	for (int s = 0; s < PATIENCE_S; s = (uint32_t)state_get()->unstored != 0 ? 0 : s + 1)
		poll(NULL, 0, 1000);
	pthread_mutex_lock(&dfuse_in_use);
	user_tell(d, "it is unmounted and all its data is stored, so dfuse ends without waiting "
		     "longer for the servers");
	_exit(0);
}

void
ending_watch(const struct dfuse *d)
{
	static atomic_flag watching = ATOMIC_FLAG_INIT;
	pthread_t thread;

	if (!atomic_flag_test_and_set(&watching) &&
	    pthread_create(&thread, NULL, watch_run, (void *)d) == 0)
		pthread_detach(thread);
}

void
ending_unwatch(void)
{
	pthread_mutex_lock(&dfuse_in_use);
}
