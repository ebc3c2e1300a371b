/*
 * Storms over the simulated cluster, many seeds.
 *
 *	test_sim_storm				the seeds of the ordinary tests
 *	test_sim_storm --seed N --load NAME	one, exactly as it was; --faults as printed with it
 *	test_sim_storm --long			until it is stopped (or for --seconds)
 *	test_sim_storm --list			the workloads, the shapes and the fault atlas
 *
 * Each seed runs in a process of its own, --jobs at a time, so one that fails does not end the
 * others. A failure prints what did not hold and the command that replays it; the first ones are
 * run again to write their traces.
 */
#include <errno.h>
#include <getopt.h>
#include <signal.h>
#include <inttypes.h>
#include <limits.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "../mixed/plan.h"
#include "storm.h"

enum {
	RUNS = 300,
	COMMAND_LEN = PATH_MAX + 2000,
	JOBS_MAX = 16,
	TRACES_MAX = 3,
	CPU_SEC_MAX = 120,  /* a storm takes one or two; with sanitizers ten times that */
	SITE_ONE_IN = 13,   /* a prime, so that it takes seeds from all others */
	REPLAY_ONE_IN = 47, /* run twice, to the same digest; a prime, so of all loads and shapes */
};

extern const struct load load_slots;
extern const struct load load_registers;
extern const struct load load_bank;
extern const struct load load_snapshots;
extern const struct load load_ec;
extern const struct load load_dfs;
extern const struct load load_names;
extern const struct load load_deaths;
extern const struct load load_mixed;
extern const struct load load_site;
const struct load *const loads[] = {&load_slots, &load_registers, &load_bank,  &load_snapshots,
				    &load_ec,    &load_dfs,       &load_names, &load_deaths,
				    &load_mixed, &load_site,      NULL};

struct options {
	struct storm_conf one;
	bool seed_given;
	uint64_t first;
	uint64_t run_nr;  /* UINT64_MAX = no end */
	uint64_t seconds; /* 0 = no limit */
	uint32_t jobs;
	bool verbose;
	bool all_pairs;  /* fail unless all features of the mixed workload meet */
	bool results;    /* print a line for each seed, as check.sh reads them */
	bool fails_fast; /* begin no seed after a failure */
	bool traces;     /* of seeds that fail */
};

/* What the children tell. */
struct shared {
	struct storm_result results[JOBS_MAX];
};

struct job {
	pid_t pid; /* 0 = none */
	struct storm_conf conf;
	FILE *said;
};

static uint64_t
real_ns(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return (uint64_t)ts.tv_sec * SC_SEC + (uint64_t)ts.tv_nsec;
}

/* Of the children that have ended, also those from before exec(). */
static double
cpu_sec(void)
{
	struct rusage use;

	getrusage(RUSAGE_CHILDREN, &use);
	return (double)(use.ru_utime.tv_sec + use.ru_stime.tv_sec) +
	       (double)(use.ru_utime.tv_usec + use.ru_stime.tv_usec) / 1e6;
}

/* Tell whether an option is given that only storms take. */
static bool
wants_storm(const struct storm_conf *conf)
{
	return conf->faults != 0 || conf->shape != NULL || conf->brief || conf->secure;
}

/* The loads of storms take turns. Two seeds of each follow each other: with copies and without. */
static const struct load *
load_of_seed(const struct storm_conf *conf)
{
	uint32_t nr = 0;

	if (conf->seed % SITE_ONE_IN == 0 && !wants_storm(conf))
		return &load_site;
	while (loads[nr] != NULL && loads[nr]->run == NULL)
		nr++;
	return loads[conf->seed / 2 % nr];
}

static void
command_of(const char *program, const struct storm_conf *c, char *buf, size_t size)
{
	int n = snprintf(buf, size, "%s --seed %#" PRIx64 " --load %s", program, c->seed,
			 c->load->name);

	if (c->shape != NULL)
		n += snprintf(buf + n, size - (size_t)n, " --shape %s", c->shape->name);
	if (c->brief)
		n += snprintf(buf + n, size - (size_t)n, " --brief");
	if (c->secure)
		n += snprintf(buf + n, size - (size_t)n, " --secure");
	if (c->with != 0) {
		n += snprintf(buf + n, size - (size_t)n, " --with ");
		plan_features_text(c->with, buf + n, size - (size_t)n);
		n = (int)strlen(buf);
	}
	if (c->without != 0) {
		n += snprintf(buf + n, size - (size_t)n, " --without ");
		plan_features_text(c->without, buf + n, size - (size_t)n);
		n = (int)strlen(buf);
	}
	if (c->faults == 0)
		return;
	n += snprintf(buf + n, size - (size_t)n, " --faults %s",
		      c->faults == FAULTS_NONE ? "none" : "");
	for (uint32_t i = 0, nr = 0; i < fault_nr; i++) {
		if (c->faults >> i & 1)
			n += snprintf(buf + n, size - (size_t)n, "%s%s", nr++ > 0 ? "," : "",
				      fault_atlas[i].name);
	}
}

static void
run_again(const struct storm_conf *conf, uint64_t digest)
{
	struct storm_result again;

	(conf->load->run ?: storm_run)(conf, &again);
	if (again.digest != digest)
		sc_fail(__FILE__, __LINE__, "the same seed gave another run");
}

/* A process that has vanished may keep a lock in the tables that libdfs has for all mounts. Such a
 * run is therefore repeated by a child, which was forked before it. */
static void
run_twice(const struct storm_conf *conf, struct storm_result *ret_result)
{
	uint64_t digest;
	int fds[2], status;
	pid_t child;

	fflush(NULL);
	SC_CHECK(pipe(fds) == 0 && (child = fork()) >= 0);
	close(fds[child == 0]);
	if (child == 0) {
		if (read(fds[0], &digest, sizeof(digest)) == sizeof(digest))
			run_again(conf, digest);
		_exit(0);
	}
	(conf->load->run ?: storm_run)(conf, ret_result);
	digest = ret_result->digest;
	if (ret_result->has_vanished)
		SC_CHECK(write(fds[1], &digest, sizeof(digest)) == sizeof(digest));
	else
		run_again(conf, digest);
	close(fds[1]);
	SC_CHECK(waitpid(child, &status, 0) == child && status == 0);
	ret_result->sim_ns *= 2;
}

static void
run_one(const char *program, const struct storm_conf *conf, struct storm_result *ret_result)
{
	char command[COMMAND_LEN], hint[COMMAND_LEN + 30];

	command_of(program, conf, command, sizeof(command));
	snprintf(hint, sizeof(hint), "replay: %s", command);
	sc_fail_hint(hint);
	if (conf->seed % REPLAY_ONE_IN == 0 && conf->trace == NULL)
		run_twice(conf, ret_result);
	else
		(conf->load->run ?: storm_run)(conf, ret_result);
	ret_result->reached = sc_has_reached(conf->seed);
}

static void
start(struct job *job, struct storm_result *result, const char *program)
{
	const struct rlimit limit = {.rlim_cur = CPU_SEC_MAX, .rlim_max = CPU_SEC_MAX};

	job->said = tmpfile();
	SC_CHECK(job->said != NULL);
	fflush(NULL);
	job->pid = fork();
	SC_CHECK(job->pid >= 0);
	if (job->pid > 0)
		return;
	setrlimit(RLIMIT_CPU, &limit); /* what does not end, is told too */
	dup2(fileno(job->said), STDERR_FILENO);
	run_one(program, &job->conf, result);
	_exit(0);
}

/* Wait for one to end. Returns its index and how it ended. */
static uint32_t
reap(struct job *jobs, uint32_t nr, int *ret_status)
{
	for (;;) {
		int status;
		pid_t pid = waitpid(-1, &status, 0);

		SC_CHECK(pid > 0 || errno == EINTR);
		for (uint32_t i = 0; i < nr; i++) {
			if (pid > 0 && jobs[i].pid == pid) {
				jobs[i].pid = 0;
				*ret_status = status;
				return i;
			}
		}
	}
}

static void
tell_failure(const struct job *job, int status, const char *program)
{
	char line[1000], command[COMMAND_LEN];

	command_of(program, &job->conf, command, sizeof(command));
	printf("sim: VIOLATION, seed %#" PRIx64 ", load %s\n", job->conf.seed,
	       job->conf.load->name);
	if (WIFSIGNALED(status) && (WTERMSIG(status) == SIGXCPU || WTERMSIG(status) == SIGKILL))
		printf("  it did not end within %d s of processor time\n", CPU_SEC_MAX);
	else if (WIFSIGNALED(status) && WTERMSIG(status) != SIGABRT)
		printf("  %s\n", strsignal(WTERMSIG(status)));
	rewind(job->said);
	while (fgets(line, sizeof(line), job->said) != NULL)
		printf("  %s", line);
	printf("  %s --trace sim.trace\n", command);
}

static void
tell_result(const struct storm_conf *conf, bool passed)
{
	char command[COMMAND_LEN];

	command_of("tests/sim/run", conf, command, sizeof(command));
	if (!passed)
		printf("repeat %s\n", command);
	printf("%s seed %#" PRIx64 "\n", passed ? "ok" : "fail", conf->seed);
}

static void
trace_failure(const struct job *failed, struct storm_result *result, const char *program)
{
	const char *dir = getenv("TMPDIR");
	struct job job = {.conf = failed->conf};
	char path[PATH_MAX];
	int fd;

	snprintf(path, sizeof(path), "%s/sim-%#" PRIx64 "-XXXXXX.trace", dir != NULL ? dir : "/tmp",
		 job.conf.seed);
	fd = mkstemps(path, strlen(".trace"));
	if (fd < 0) {
		printf("  no trace: %s: %s\n", path, strerror(errno));
		return;
	}
	close(fd);
	job.conf.trace = path;
	start(&job, result, program);
	while (waitpid(job.pid, NULL, 0) < 0 && errno == EINTR)
		;
	fclose(job.said);
	printf("  its trace: %s\n", path);
}

/* How far it is, and how long it takes at this pace. */
static void
tell_progress(const struct options *o, uint64_t done_nr, uint64_t bad_nr, double spent_s)
{
	double left_s = spent_s / (double)done_nr * (double)(o->run_nr - done_nr);

	printf("sim: %" PRIu64 " seeds done, %" PRIu64 " violations, %.0f s", done_nr, bad_nr,
	       spent_s);
	if (o->seconds != 0 && left_s > (double)o->seconds - spent_s)
		left_s = (double)o->seconds - spent_s;
	if (o->run_nr != UINT64_MAX || o->seconds != 0)
		printf(", %.0f s left", left_s < 0 ? 0 : left_s);
	printf("\n");
}

static int
run_many(const char *program, const struct options *o)
{
	struct shared *sh =
	    mmap(NULL, sizeof(*sh), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	struct job jobs[JOBS_MAX] = {0};
	uint64_t begin = real_ns(), next = o->first, sim_ns = 0;
	uint64_t done_nr = 0, bad_nr = 0, told = begin;
	double cpu_before = cpu_sec();
	struct meetings meetings = {0};
	uint32_t running = 0;
	bool reached = false;

	SC_CHECK(sh != MAP_FAILED);
	for (;;) {
		uint32_t i;
		int status;

		while (!reached && !(o->fails_fast && bad_nr > 0) && running < o->jobs &&
		       next - o->first < o->run_nr &&
		       (o->seconds == 0 || real_ns() - begin < o->seconds * SC_SEC)) {
			for (i = 0; jobs[i].pid != 0; i++)
				;
			jobs[i].conf = o->one;
			jobs[i].conf.seed = next;
			if (o->one.load == NULL)
				jobs[i].conf.load = load_of_seed(&jobs[i].conf);
			start(&jobs[i], &sh->results[i], program);
			next++;
			running++;
		}
		if (running == 0)
			break;
		i = reap(jobs, o->jobs, &status);
		running--;
		done_nr++;
		if (o->results)
			tell_result(&jobs[i].conf, status == 0);
		if (status != 0) {
			bad_nr++;
			tell_failure(&jobs[i], status, program);
			if (o->traces && bad_nr <= TRACES_MAX)
				trace_failure(&jobs[i], &sh->results[i], program);
		} else {
			reached |= sh->results[i].reached;
			meetings_add(&meetings, sh->results[i].features);
			sim_ns += sh->results[i].sim_ns;
			if (o->verbose)
				printf("sim: seed %#" PRIx64 " %s: %s\n", jobs[i].conf.seed,
				       jobs[i].conf.load->name, sh->results[i].text);
		}
		fclose(jobs[i].said);
		/* every 10 s; every minute of a run of hours */
		if (!o->results &&
		    real_ns() - told > (told - begin < 600 * SC_SEC ? 10 : 60) * SC_SEC) {
			told = real_ns();
			tell_progress(o, done_nr, bad_nr, (double)(told - begin) / 1e9);
		}
	}
	printf("sim: %" PRIu64 " seeds, %" PRIu64 " violations, %" PRIu64
	       " s simulated in %.1f s, %.0f times as fast; per second of CPU %.0f s (goal 100)\n",
	       done_nr, bad_nr, (uint64_t)(sim_ns / SC_SEC), (double)(real_ns() - begin) / 1e9,
	       (double)sim_ns / (double)(real_ns() - begin),
	       (double)sim_ns / 1e9 / (cpu_sec() - cpu_before));
	if (o->one.load == &load_mixed && !o->fails_fast && meetings_print(&meetings) > 0 &&
	    o->all_pairs)
		bad_nr++;
	munmap(sh, sizeof(*sh));
	sc_check_reached(reached);
	return bad_nr == 0 ? 0 : 1;
}

static void
show_list(void)
{
	printf("Workloads:\n");
	for (uint32_t i = 0; loads[i] != NULL; i++)
		printf("  %-16s %s\n", loads[i]->name, loads[i]->what);
	printf("Shapes:\n");
	for (const struct shape *s = storm_shapes; s->name != NULL; s++)
		printf("  %-16s %s\n", s->name, s->what);
	printf("Faults, and the limit of each:\n");
	for (uint32_t i = 0; i < fault_nr; i++)
		printf("  %-16s %s\n", fault_atlas[i].name, fault_atlas[i].limit);
}

static const struct load *
load_find(const char *name)
{
	for (uint32_t i = 0; loads[i] != NULL; i++) {
		if (strcmp(loads[i]->name, name) == 0)
			return loads[i];
	}
	fprintf(stderr, "no workload \"%s\"; the workloads are:", name);
	for (uint32_t i = 0; loads[i] != NULL; i++)
		fprintf(stderr, " %s", loads[i]->name);
	fprintf(stderr, "\n");
	exit(2);
}

static const struct shape *
shape_find(const char *name)
{
	for (const struct shape *s = storm_shapes; s->name != NULL; s++) {
		if (strcmp(s->name, name) == 0)
			return s;
	}
	fprintf(stderr, "no shape \"%s\"; the shapes are:", name);
	for (const struct shape *s = storm_shapes; s->name != NULL; s++)
		fprintf(stderr, " %s", s->name);
	fprintf(stderr, "\n");
	exit(2);
}

static uint64_t
faults_parse(char *names)
{
	uint64_t mask = 0;
	char *save = NULL;

	if (strcmp(names, "none") == 0)
		return FAULTS_NONE;
	for (char *n = strtok_r(names, ",", &save); n != NULL; n = strtok_r(NULL, ",", &save)) {
		uint32_t i = 0;

		while (i < fault_nr && strcmp(fault_atlas[i].name, n) != 0)
			i++;
		if (i == fault_nr) {
			fprintf(stderr, "no fault \"%s\"; the faults are:", n);
			for (i = 0; i < fault_nr; i++)
				fprintf(stderr, " %s", fault_atlas[i].name);
			fprintf(stderr, "\n");
			exit(2);
		}
		mask |= 1ull << i;
	}
	return mask;
}

static void
object_parse(const char *text, struct storm_conf *conf)
{
	if (sscanf(text, "%" SCNx64 ".%" SCNx64, &conf->trace_oid_hi, &conf->trace_oid_lo) != 2) {
		fprintf(stderr, "\"%s\" is no object: HI.LO in hexadecimal digits\n", text);
		exit(2);
	}
}

static void
options_parse(int argc, char **argv, struct options *o)
{
	static const struct option longs[] = {
	    {"seed", required_argument, NULL, 's'},    {"load", required_argument, NULL, 'l'},
	    {"shape", required_argument, NULL, 'S'},   {"faults", required_argument, NULL, 'f'},
	    {"first", required_argument, NULL, '1'},   {"runs", required_argument, NULL, 'n'},
	    {"jobs", required_argument, NULL, 'j'},    {"seconds", required_argument, NULL, 't'},
	    {"long", no_argument, NULL, 'L'},          {"brief", no_argument, NULL, 'b'},
	    {"trace", required_argument, NULL, 'T'},   {"object", required_argument, NULL, 'o'},
	    {"verbose", no_argument, NULL, 'v'},       {"list", no_argument, NULL, 'i'},
	    {"no-traces", no_argument, NULL, 'N'},     {"results", no_argument, NULL, 'r'},
	    {"without", required_argument, NULL, 'w'}, {"all-pairs", no_argument, NULL, 'p'},
	    {"secure", no_argument, NULL, 'k'},        {"fail-fast", no_argument, NULL, 'F'},
	    {"with", required_argument, NULL, 'W'},    {NULL, 0, NULL, 0},
	};
	int c;

	while ((c = getopt_long(argc, argv, "s:l:f:n:j:v", longs, NULL)) != -1) {
		switch (c) {
		case 's':
			o->one.seed = sc_number("--seed", optarg);
			o->seed_given = true;
			break;
		case 'l':
			o->one.load = load_find(optarg);
			break;
		case 'S':
			o->one.shape = shape_find(optarg);
			break;
		case 'f':
			o->one.faults = faults_parse(optarg);
			break;
		case '1':
			o->first = strcmp(optarg, "random") == 0
				       ? (uint64_t)time(NULL) << 16
				       : sc_number("--first, unless it is \"random\",", optarg);
			break;
		case 'n':
			o->run_nr = sc_number("--runs", optarg);
			break;
		case 'j':
			o->jobs = (uint32_t)sc_number("--jobs", optarg);
			break;
		case 't':
			o->seconds = sc_number("--seconds", optarg);
			break;
		case 'L':
			o->run_nr = UINT64_MAX;
			break;
		case 'b':
			o->one.brief = true;
			break;
		case 'k':
			o->one.secure = true;
			break;
		case 'T':
			o->one.trace = optarg;
			break;
		case 'o':
			object_parse(optarg, &o->one);
			break;
		case 'v':
			o->verbose = true;
			break;
		case 'r':
			o->results = true;
			break;
		case 'W':
			o->one.with = plan_features_parse(optarg);
			break;
		case 'w':
			o->one.without = plan_features_parse(optarg);
			break;
		case 'p':
			o->all_pairs = true;
			break;
		case 'F':
			o->fails_fast = true;
			break;
		case 'N':
			o->traces = false;
			break;
		case 'i':
			show_list();
			exit(0);
		default:
			fprintf(
			    stderr,
			    "usage: %s [--seed N [--trace FILE [--object HI.LO]]] "
			    "[--load NAME] [--shape NAME] [--faults A,B] [--brief] [--secure]\n"
			    "       [--with FEATURE,...] [--without FEATURE,...] [--all-pairs]\n"
			    "       [--first N|random] [--runs N] [--jobs N] "
			    "[--seconds N] [--long] [--verbose] [--results] [--no-traces] "
			    "[--fail-fast] [--list]\n",
			    argv[0]);
			exit(2);
		}
	}
	if (optind < argc) {
		fprintf(stderr, "\"%s\" is no option; use --seed N or --load NAME\n", argv[optind]);
		exit(2);
	}
	if (o->seed_given ? o->first != 1 || o->run_nr != RUNS || o->seconds != 0 || o->all_pairs
			  : o->one.trace != NULL) {
		fprintf(stderr, "only --seed takes --trace; only a series takes --first, --runs, "
				"--long, --seconds and --all-pairs\n");
		exit(2);
	}
	if (o->one.load == &load_mixed ? o->one.shape != NULL || o->one.brief || o->one.secure
				       : (o->one.with | o->one.without) != 0 || o->all_pairs) {
		fprintf(stderr, "only --load mixed takes --with, --without and --all-pairs; "
				"only the others take --shape, --brief and --secure\n");
		exit(2);
	}
	if (o->one.load == &load_site && wants_storm(&o->one)) {
		fprintf(stderr,
			"--load site takes none of --faults, --shape, --brief and --secure\n");
		exit(2);
	}
	if (o->jobs == 0 || o->jobs > JOBS_MAX || o->run_nr == 0) {
		fprintf(stderr, "--jobs: 1 to %d; --runs: 1 or more\n", JOBS_MAX);
		exit(2);
	}
}

int
main(int argc, char **argv)
{
	struct options o = {.first = 1, .run_nr = RUNS, .jobs = 2, .traces = true};
	struct storm_result result = {0};

	/* Large buffers come and go all the time: they stay in the process. */
	mallopt(M_MMAP_THRESHOLD, 1 << 25);
	mallopt(M_TRIM_THRESHOLD, 1 << 30);
	sc_logs_begin();
	options_parse(argc, argv, &o);
	if (!o.seed_given)
		return run_many(argv[0], &o);
	if (o.one.load == NULL)
		o.one.load = load_of_seed(&o.one);
	run_one(argv[0], &o.one, &result);
	printf("sim: seed %#" PRIx64 " %s: %s\nsim: digest %#" PRIx64 "\n", o.one.seed,
	       o.one.load->name, result.text, result.digest);
	sc_check_reached(result.reached);
	if (result.has_vanished) /* no handler may wait for such a process, or count its memory */
		_exit(0);
	return 0;
}
