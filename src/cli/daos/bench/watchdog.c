/*
 * A time limit for `daos container bench`. A thread calls a function when the limit has passed,
 * even while the command waits in the client library (watchdog.h).
 */
#include "cli/daos/bench/watchdog.h"

#include <pthread.h>
#include <unistd.h>

static struct {
	pthread_mutex_t lock;
	pthread_cond_t armed;
	bool is_armed;
	uint32_t seconds;
	void (*expire)(void *arg);
} watchdog = {.lock = PTHREAD_MUTEX_INITIALIZER, .armed = PTHREAD_COND_INITIALIZER};

static void *
watchdog_run(void *arg)
{
	for (uint32_t left = watchdog.seconds; left > 0;)
		left = sleep(left);
	pthread_mutex_lock(&watchdog.lock);
	while (!watchdog.is_armed)
		pthread_cond_wait(&watchdog.armed, &watchdog.lock);
	watchdog.expire(arg);
	pthread_mutex_unlock(&watchdog.lock);
	return NULL;
}

int
watchdog_start(uint32_t seconds, void (*expire)(void *arg), void *arg)
{
	pthread_t thread;
	int rc;

	watchdog.seconds = seconds;
	watchdog.expire = expire;
	rc = pthread_create(&thread, NULL, watchdog_run, arg);
	return rc != 0 ? rc : pthread_detach(thread);
}

static void
armed_set(bool is_armed)
{
	pthread_mutex_lock(&watchdog.lock);
	watchdog.is_armed = is_armed;
	pthread_cond_signal(&watchdog.armed);
	pthread_mutex_unlock(&watchdog.lock);
}

void
watchdog_arm(void)
{
	armed_set(true);
}

void
watchdog_disarm(void)
{
	armed_set(false);
}
