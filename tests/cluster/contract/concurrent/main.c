/*
 * Starts the processes, leads them through the phases of each round, and causes the takeovers.
 * run.sh makes the mounts, and passes its options as variables MODEL_*.
 *
 *   model DIRECTORY [SCENARIO...]
 */
#include "model.h"

#include <err.h>
#include <ftw.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>

enum {
	SHARED_FD = 100,
	HANG_S = 90,
	REST_US = 2300000, /* the servers grant no delegation of what has just changed */
	TAKEOVER_ROUND_NR = 4,
};

static struct process witness = {.idx = WITNESS, .node = WITNESS, .fd = -1};
static pid_t pids[PROCESS_MAX], takeover_pid;
static int takeover_nr;

static long
option(const char *name)
{
	return strtol(getenv(name) ?: "0", NULL, 10);
}

static void
shared_map(void)
{
	shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED, SHARED_FD, 0);
	if (shared == MAP_FAILED)
		err(2, "mmap");
}

static int
process_serve(int idx)
{
	struct process p = {.idx = idx, .has_library = getenv("LD_PRELOAD") != NULL};

	shared_map();
	p.node = idx % shared->node_nr;
	p.local_idx = idx / shared->node_nr;
	/* The kernel applies a reply when its caller runs, so a low priority makes replies late. */
	if (p.local_idx == 1)
		setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + 10);
	file_init(&p);
	while (sem_wait(&shared->go[idx]) == 0 && shared->phase != PHASE_EXIT) {
		phase_play(&p);
		sem_post(&shared->done);
	}
	return 0;
}

static void
process_start(int idx)
{
	const char *libraries = getenv("MODEL_LIBRARIES");
	int node = idx % shared->node_nr;
	char text[PATH_MAX];

	sem_init(&shared->go[idx], 1, 0);
	pids[idx] = fork();
	if (pids[idx] < 0)
		err(2, "fork");
	if (pids[idx] > 0)
		return;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (libraries != NULL && idx >= shared->process_nr - shared->node_nr) {
		snprintf(text, sizeof(text), "%s/lib%s.so", libraries,
			 node % 3 == 1 ? "ioil" : "pil4dfs");
		if (access(text, R_OK) != 0)
			err(2, "%s", text);
		setenv("LD_PRELOAD", text, 1);
		setenv("D_IL_NO_BYPASS", node == 0 ? "0" : "1", 1);
		snprintf(text, sizeof(text), "%s/node%d.agent", shared->top, node);
		setenv("DAOS_AGENT_DRPC_DIR", text, 1);
	}
	snprintf(text, sizeof(text), "%d", idx);
	setenv("MODEL_PROCESS", text, 1);
	execl("/proc/self/exe", "model", NULL);
	err(2, "exec");
}

static void
give_up(const char *reason)
{
	printf("%s, seed %u: %s\n", scenarios[shared->scenario_idx].name, shared->round.seed,
	       reason);
	for (int i = 0; i < shared->round.call_nr; i++)
		if (shared->calls[i].returned == NEVER)
			call_print(&shared->calls[i], "");
	exit(1);
}

static void
phase_begin(enum phase phase)
{
	shared->phase = phase;
	for (int i = 0; i < shared->process_nr; i++)
		sem_post(&shared->go[i]);
}

static void
phase_end(void)
{
	for (int done_nr = 0, idle_s = 0; done_nr < shared->process_nr;) {
		unsigned clock = shared->clock;
		struct timespec until;

		clock_gettime(CLOCK_MONOTONIC, &until);
		until.tv_sec++;
		if (sem_clockwait(&shared->done, CLOCK_MONOTONIC, &until) == 0) {
			done_nr++;
			continue;
		}
		idle_s = clock == shared->clock ? idle_s + 1 : 0;
		if (idle_s == HANG_S)
			give_up("CALLS HANG");
		for (int i = 0; i < shared->process_nr; i++)
			if (waitpid(pids[i], NULL, WNOHANG) != 0)
				give_up("A PROCESS HAS DIED");
	}
}

static void
phase_run(enum phase phase)
{
	phase_begin(phase);
	phase_end();
}

/* Returns whether no takeover is under way any more. */
static bool
takeover_end(int wait_flags)
{
	int status = 0;

	if (takeover_pid != 0 && waitpid(takeover_pid, &status, wait_flags) == 0)
		return false;
	if (status != 0)
		give_up("THE TAKEOVER HAS FAILED");
	takeover_pid = 0;
	return true;
}

/* A replacement first waits for the kernel's caches, so further rounds run beside it. */
static void
takeover_begin(const struct scenario *s)
{
	struct round *r = &shared->round;
	bool may_crash =
	    option("MODEL_CRASH") && (s->crashes == CRASH_ALWAYS ||
				      (s->crashes == CRASH_IF_RESENT && option("MODEL_RESENDS")));
	bool crashes = may_crash && (!option("MODEL_REPLACE") || takeover_nr % 2 == 1);
	char command[32];

	if ((!crashes && !option("MODEL_REPLACE")) || !takeover_end(WNOHANG))
		return;
	takeover_nr++;
	if (crashes) {
		r->crashed_node = r->first_node;
		r->crashed = tick();
	}
	snprintf(command, sizeof(command), "%s node%d", crashes ? "crash" : "replace",
		 r->first_node);
	takeover_pid = fork();
	if (takeover_pid < 0 ||
	    (takeover_pid == 0 && execlp("bash", "bash", "-c", command, NULL) != 0))
		err(2, "%s", command);
	if (crashes) {
		takeover_end(0);
		r->recovered = tick();
	}
}

/* The first sizes lie before the limit of a small file, and before the end of a chunk. */
static void
round_init(const struct scenario *s, unsigned seed, bool is_of_file)
{
	static const long firsts[] = {0, 8000, 30000, 65536, 65536, 70001, CHUNK_BYTES - 5000};
	static const long records[] = {17, 100, 100, 100, 1000, 1000, 4096, 47008};
	struct round *r = &shared->round;
	char path[PATH_MAX];
	struct call *c;

	memset(shared->calls, 0, r->call_nr * sizeof(*c));
	*r = (struct round){.seed = seed, .crashed = NEVER, .recovered = NEVER};
	shared->clock = 0;
	witness.random = seed + ((uint64_t)shared->scenario_idx << 48);
	r->next_off = r->first_bytes = is_of_file ? firsts[pick(&witness, COUNT(firsts))] : 0;
	r->record_bytes = records[pick(&witness, COUNT(records))];
	r->step_nr = r->record_bytes > 4096 || !is_of_file ? ROUND_STEP_NR / 4 : ROUND_STEP_NR;
	r->change_percent = chance(&witness, 75) ? 90 : 20;
	r->first_node = pick(&witness, shared->node_nr);
	r->alone_step_nr = chance(&witness, 25) ? r->step_nr / 2 : 0;
	snprintf(r->dir, sizeof(r->dir), "%s.%u.%d", s->name, seed, getpid());
	if (mkdir(path_of(&witness, "", path), 0755) != 0 ||
	    (!is_of_file && mkdir(path_of(&witness, "sub", path), 0755) != 0))
		err(1, "%s", path);
	c = call_begin(&witness, TRUNCATE, 0, 0, "create");
	witness.fd = creat(path_of(&witness, "file", path), 0644);
	call_end(c, witness.fd);
	file_close(&witness);
}

static int
entry_remove(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
	return remove(path);
}

static void
history_save(void)
{
	char path[PATH_MAX];
	int out = dup(STDOUT_FILENO), fd;

	snprintf(path, sizeof(path), "%s/%s.history", shared->top, shared->round.dir);
	printf("  all calls of the round: %s\n", path);
	fd = creat(path, 0644);
	if (out < 0 || fd < 0 || dup2(fd, STDOUT_FILENO) < 0)
		err(2, "%s", path);
	for (int i = 0; i < shared->round.call_nr; i++)
		call_print(&shared->calls[i], "");
	dup2(out, STDOUT_FILENO);
	close(out);
	close(fd);
}

static bool
round_play(const struct scenario *s, unsigned seed, bool takes_over)
{
	bool is_of_file = s->step != names_step && s->step != contested_step;
	struct round *r = &shared->round;
	char path[PATH_MAX];

	round_init(s, seed, is_of_file);
	phase_run(PHASE_LOOK);
	phase_run(PHASE_FILL);
	if (chance(&witness, option("MODEL_REST"))) {
		usleep(REST_US);
		if (is_of_file && chance(&witness, 75))
			phase_run(PHASE_OPEN);
	}
	phase_begin(PHASE_RUN);
	if (takes_over)
		takeover_begin(s);
	phase_end();
	if (is_of_file && file_open(&witness, O_RDONLY))
		r->size = file_read(&witness, STORED, 0, FILE_MAX_BYTES);
	file_close(&witness);
	phase_run(PHASE_VERIFY);
	if (!history_is_right()) {
		if (r->crashed != NEVER)
			printf("  dfuse of node %d crashed in time %u..%u\n", r->crashed_node,
			       r->crashed, r->recovered);
		history_save();
		return false;
	}
	if (nftw(path_of(&witness, "", path), entry_remove, 4, FTW_DEPTH | FTW_PHYS) != 0)
		err(1, "removing %s", path);
	return true;
}

/* Returns the number of rounds that have failed. */
static int
scenario_play(int idx, long call_nr, time_t until, long *total_nr)
{
	int round_nr = 0, failed_nr = 0, earlier_nr = takeover_nr;
	time_t began = time(NULL);
	long made_nr = 0;

	shared->scenario_idx = idx;
	do {
		failed_nr += !round_play(&scenarios[idx], option("MODEL_SEED") + round_nr,
					 round_nr % TAKEOVER_ROUND_NR == 0);
		made_nr += shared->round.call_nr;
		round_nr++;
	} while ((failed_nr == 0 || option("MODEL_KEEP_GOING")) &&
		 (made_nr < call_nr || time(NULL) < until ||
		  (failed_nr == 0 && round_nr < TAKEOVER_ROUND_NR && !takeover_end(WNOHANG))));
	printf("%-4s %-13s %6ld calls, %d of %d rounds failed, %d takeovers, %ld s\n",
	       failed_nr == 0 ? "ok" : "FAIL", scenarios[idx].name, made_nr, failed_nr, round_nr,
	       takeover_nr - earlier_nr, (long)(time(NULL) - began));
	*total_nr += made_nr;
	return failed_nr;
}

static int
scenario_find(const char *name)
{
	for (int i = 0; i < scenario_nr; i++)
		if (strcmp(scenarios[i].name, name) == 0)
			return i;
	errx(2, "no scenario is called '%s'; README.md lists them", name);
}

/* "-NAME" leaves a scenario out. Returns a bit for each scenario. */
static unsigned
scenarios_select(char **words)
{
	unsigned with = 0, without = 0;

	for (; *words != NULL; words++)
		if (**words == '-')
			without |= 1U << scenario_find(*words + 1);
		else
			with |= 1U << scenario_find(*words);
	return (with ?: (1U << scenario_nr) - 1) & ~without;
}

static void
shared_create(const char *top)
{
	int fd = memfd_create("model", MFD_CLOEXEC);

	if (fd < 0 || dup2(fd, SHARED_FD) < 0 || ftruncate(fd, sizeof(*shared)) != 0)
		err(2, "shared memory");
	shared_map();
	snprintf(shared->top, sizeof(shared->top), "%s", top);
	shared->node_nr = option("MODEL_NODES");
	shared->process_nr = shared->node_nr * option("MODEL_PROCESSES");
	if (shared->process_nr < 1 || shared->process_nr > PROCESS_MAX)
		errx(2, "all nodes together must have 1 to %d processes", PROCESS_MAX);
	for (int i = 0; i < PATTERN_BYTES; i++)
		shared->data[i] = 1 + pick(&witness, 255);
	sem_init(&shared->done, 1, 0);
}

int
main(int argc, char **argv)
{
	time_t began = time(NULL);
	int failed_nr = 0, played_nr = 0, nr;
	unsigned selected;
	long total_nr = 0;

	if (getenv("MODEL_PROCESS") != NULL)
		return process_serve(option("MODEL_PROCESS"));
	if (argc < 2)
		errx(2, "run.sh starts this program");
	setlinebuf(stdout);
	selected = scenarios_select(argv + 2);
	nr = __builtin_popcount(selected);
	if (nr == 0)
		errx(2, "no scenario is left");
	shared_create(argv[1]);
	for (int i = 0; i < shared->process_nr; i++)
		process_start(i);
	for (int i = 0; i < scenario_nr; i++)
		if ((selected >> i & 1) != 0)
			failed_nr +=
			    scenario_play(i, howmany(option("MODEL_CALLS"), nr),
					  began + option("MODEL_SECONDS") * ++played_nr / nr,
					  &total_nr) > 0;
	takeover_end(0);
	phase_begin(PHASE_EXIT);
	while (wait(NULL) > 0)
		;
	printf("%d of %d scenarios failed in %ld calls\n", failed_nr, nr, total_nr);
	return failed_nr > 0;
}
