/*
 * A program that ends the library too early gets an error, and does not crash.
 * Usage: POOL PID-OF-ENGINE...
 */
#include <assert.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <daos.h>

static daos_handle_t poh;
static atomic_int caller_tid;
static atomic_bool handled;

static int
query(daos_event_t *ev)
{
	static daos_pool_info_t info = {.pi_bits = DPI_SPACE};

	return daos_pool_query(poh, NULL, &info, NULL, ev);
}

static int
fini_in_callback(void *arg, daos_event_t *ev, int rc)
{
	assert(daos_fini() == -DER_BUSY);
	return rc;
}

static int
destroy_in_callback(void *eq, daos_event_t *ev, int rc)
{
	assert(daos_eq_destroy(*(daos_handle_t *)eq, DAOS_EQ_DESTROY_FORCE) == -DER_BUSY);
	return rc;
}

static void
queue_outlives_callback(void)
{
	daos_event_t ev, *done;
	daos_handle_t eq;

	assert(daos_eq_create(&eq) == 0 && daos_event_init(&ev, eq, NULL) == 0);
	assert(daos_event_register_comp_cb(&ev, destroy_in_callback, &eq) == 0);
	assert(query(&ev) == 0 && daos_eq_poll(eq, 1, DAOS_EQ_WAIT, 1, &done) == 1);
	assert(daos_event_fini(&ev) == 0 && daos_eq_destroy(eq, 0) == 0);
}

static void
fini_in_handler(int number)
{
	assert(daos_fini() == -DER_BUSY);
	assert(query(NULL) == -DER_BUSY);
	handled = true;
}

static void *
caller_run(void *arg)
{
	caller_tid = gettid();
	assert(query(NULL) == 0);
	return NULL;
}

static bool
caller_sleeps(void)
{
	char path[64], state = 0;
	FILE *stat;

	snprintf(path, sizeof(path), "/proc/self/task/%d/stat", caller_tid);
	stat = fopen(path, "r");
	if (stat != NULL) {
		assert(fscanf(stat, "%*s %*s %c", &state) == 1);
		fclose(stat);
	}
	return state == 'S';
}

static void
engines_signal(char **pids, int number)
{
	for (; *pids != NULL; pids++)
		assert(kill((pid_t)strtol(*pids, NULL, 10), number) == 0);
}

int
main(int argc, char **argv)
{
	daos_event_t ev;
	pthread_t caller;
	bool done;

	assert(daos_init() == 0);
	assert(daos_pool_connect(argv[1], NULL, DAOS_PC_RO, &poh, NULL, NULL) == 0);
	assert(daos_event_init(&ev, DAOS_HDL_INVAL, NULL) == 0);
	assert(daos_event_register_comp_cb(&ev, fini_in_callback, NULL) == 0);
	assert(query(&ev) == 0 && daos_event_test(&ev, DAOS_EQ_WAIT, &done) == 0 && done);
	queue_outlives_callback();

	assert(sigaction(SIGUSR1, &(struct sigaction){.sa_handler = fini_in_handler}, NULL) == 0);
	engines_signal(argv + 2, SIGSTOP);
	assert(pthread_create(&caller, NULL, caller_run, NULL) == 0);
	while (!caller_sleeps())
		usleep(1000);
	assert(daos_fini() == -DER_BUSY);
	assert(pthread_kill(caller, SIGUSR1) == 0);
	while (!handled)
		usleep(1000);
	engines_signal(argv + 2, SIGCONT);
	assert(pthread_join(caller, NULL) == 0);

	assert(query(&ev) == 0); /* the end aborts it */
	assert(daos_fini() == 0);
	assert(daos_event_test(&ev, 0, &done) == -DER_UNINIT);
	return 0;
}
