/*
 * The calls of calls.c in real processes, for real_counts.sh.
 *
 *	real_job NODES RANKS AGENT_DIR_PREFIX COUNT_COMMAND CALL...
 *
 * Node N uses the agent in AGENT_DIR_PREFIXN. COUNT_COMMAND prints how many requests the system has
 * got so far. Each row of the output has a call and its requests.
 */
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/lib/for_dfs.h"
#include "job.h"

enum { FOLLOW_US = 800000, SETTLE_S = 2 };

static struct shared {
	pthread_barrier_t barrier;
	struct job_rank ranks[];
} * shared;
static uint32_t node_nr, rank_nr;
static char **wanted;

/* The first two are always made. Returns NULL after the last. */
static const struct job_call *
call_after(const struct job_call *call)
{
	while ((++call)->name != NULL)
		for (char **name = wanted; *name != NULL; name++)
			if (call == &job_calls[1] || strcmp(*name, call->name) == 0)
				return call;
	return NULL;
}

static void
meet(void)
{
	pthread_barrier_wait(&shared->barrier);
}

static bool
takes_part(const struct job_call *call, uint32_t idx)
{
	if (call <= &job_calls[1])
		return (idx < node_nr) == (call == &job_calls[0]);
	return call->rank_max == 0 || idx < call->rank_max;
}

static void
rank_run(struct job_rank *r, const char *agent_prefix)
{
	char dir[200];
	daos_handle_t pool;

	snprintf(dir, sizeof(dir), "%s%u", agent_prefix, r->idx % node_nr);
	SC_RC(setenv("DAOS_AGENT_DRPC_DIR", dir, 1));
	SC_RC(daos_init());
	if (r->idx == 0) {
		SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &pool, NULL, NULL));
		guide_container(pool, "job", OC_EC_16P3GX);
	}
	for (const struct job_call *call = job_calls; call != NULL; call = call_after(call)) {
		if (r->idx == 0 && call->setup != NULL)
			call->setup(r);
		meet();
		if (takes_part(call, r->idx) && call->prepare != NULL)
			call->prepare(r);
		SC_RC(dc_later_wait(0));
		meet();
		meet();
		if (takes_part(call, r->idx))
			call->run(r);
		SC_RC(dc_later_wait(0)); /* or the next call would count these requests */
		meet();
		meet();
		if (r->file != NULL)
			SC_RC(dfs_release(r->file));
		r->file = NULL;
	}
}

static double
requests_so_far(const char *command)
{
	/* NOLINTNEXTLINE(bugprone-command-processor): the commands are those of this test */
	FILE *out = popen(command, "r");
	char line[64];

	SC_CHECK(out != NULL && fgets(line, sizeof(line), out) != NULL && pclose(out) == 0);
	return strtod(line, NULL);
}

static void
calls_count(const char *command)
{
	for (const struct job_call *call = job_calls; call != NULL; call = call_after(call)) {
		double call_nr = 0, before;

		for (uint32_t i = 0; i < rank_nr; i++)
			if (takes_part(call, i))
				call_nr += call->repeat_nr > 0 ? call->repeat_nr : 1;
		meet();
		meet();
		sleep(SETTLE_S);
		before = requests_so_far(command);
		meet();
		meet();
		usleep(FOLLOW_US);
		printf("%s\t%.2f\n", call->name, (requests_so_far(command) - before) / call_nr);
		fflush(stdout);
		meet();
	}
}

int
main(int argc, char **argv)
{
	pthread_barrierattr_t attr;
	int status;

	SC_CHECK(argc > 5);
	wanted = argv + 5;
	node_nr = strtoul(argv[1], NULL, 10);
	rank_nr = node_nr * strtoul(argv[2], NULL, 10);
	shared = mmap(NULL, sizeof(*shared) + rank_nr * sizeof(shared->ranks[0]),
		      PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	SC_CHECK(shared != MAP_FAILED);
	pthread_barrierattr_init(&attr);
	pthread_barrierattr_setpshared(&attr, PTHREAD_PROCESS_SHARED);
	SC_RC(pthread_barrier_init(&shared->barrier, &attr, rank_nr + 1));
	for (uint32_t i = 0; i <= rank_nr; i++) {
		pid_t pid = fork();

		SC_CHECK(pid >= 0);
		if (pid > 0)
			continue;
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		if (i == rank_nr) {
			calls_count(argv[4]);
			_exit(0);
		}
		job_rank_init(shared->ranks, i, node_nr, rank_nr);
		rank_run(&shared->ranks[i], argv[3]);
		_exit(0);
	}
	while (wait(&status) > 0)
		SC_CHECK(status == 0);
	return 0;
}
