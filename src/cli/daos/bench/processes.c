/* Starts, times and ends the processes of one phase: see processes.h. */
#include "cli/daos/bench/processes.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "cli/daos/daos_cmd.h"
#include "toolkit/cmdline/json_fields.h"

enum { POLL_MS = 10, AWAIT_MS = 500, END_MS = 5000, NUMBER_LEN = 32 };

struct child {
	pid_t pid; /* 0 if it was not started */
	int fd;    /* a socket that carries its input, output and errors */
};

/* Record an error in the job, unless it has one already. Always returns false. */
static bool __attribute__((format(printf, 2, 3)))
job_fail(struct bench_job *job, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	if (job->error[0] == '\0')
		vsnprintf(job->error, sizeof(job->error), fmt, ap);
	va_end(ap);
	return false;
}

static bool
job_goes_on(struct bench_job *job)
{
	if (end_is_deferred())
		return job_fail(job, "interrupted");
	return monotonic_ns() < job->deadline_ns || job_fail(job, BENCH_LATE_TEXT);
}

/* --- one process --- */

static void
child_exec(const char *const *argv, const char *preload, int fd, pid_t parent)
{
	setpgid(0, 0); /* Ctrl-C is for the parent, which ends its children in order */
	signal(SIGTERM, SIG_DFL);
	prctl(PR_SET_PDEATHSIG, SIGTERM);
	for (int to = STDIN_FILENO; to <= STDERR_FILENO; to++)
		dup2(fd, to);
	unsetenv("D_IL_REPORT"); /* it changes which calls the library serves */
	if (preload != NULL)
		setenv("LD_PRELOAD", preload, 1);
	else
		unsetenv("LD_PRELOAD");
	if (getppid() == parent)
		execvp(argv[0], (char *const *)argv);
	dprintf(fd, "cannot run %s: %s\n", argv[0], strerror(errno));
	_exit(1);
}

static bool
child_start(struct bench_job *job, const char *const *argv, const char *preload, struct child *ret)
{
	pid_t parent = getpid(), pid;
	int fds[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) != 0)
		return job_fail(job, "cannot start a process: %s", strerror(errno));
	pid = fork();
	if (pid == 0)
		child_exec(argv, preload, fds[1], parent);
	if (pid > 0) {
		*ret = (struct child){pid, fds[0]};
	} else {
		job_fail(job, "cannot start a process: %s", strerror(errno));
		close(fds[0]);
	}
	close(fds[1]);
	return pid > 0;
}

/* Reads up to a line that begins with `wanted`. If the child ends first, its last line is the
 * error. */
static bool
child_await(struct bench_job *job, const struct child *c, const char *wanted,
	    char line[BENCH_ERROR_LEN])
{
	size_t len = 0;
	char byte;

	snprintf(line, BENCH_ERROR_LEN, "a process has ended early");
	while (job_goes_on(job)) {
		if (poll(&(struct pollfd){.fd = c->fd, .events = POLLIN}, 1, AWAIT_MS) <= 0)
			continue;
		if (read(c->fd, &byte, 1) != 1)
			return job_fail(job, "%s", line);
		if (byte == '\n' && strncmp(line, wanted, strlen(wanted)) == 0)
			return true;
		if (byte == '\n') {
			len = 0;
		} else if (len + 1 < BENCH_ERROR_LEN) {
			line[len++] = byte;
			line[len] = '\0';
		}
	}
	return false;
}

/* Send a signal to the children unless it is 0, and wait until they have ended. Once the job has
 * failed, children that take too long are killed. */
static void
children_end(struct bench_job *job, const struct child *all, uint32_t nr, int sig)
{
	uint32_t waited_ms = 0;

	for (uint32_t i = 0; i < nr && all[i].pid > 0; i++)
		kill(all[i].pid, sig);
	for (uint32_t i = 0; i < nr && all[i].pid > 0; i++) {
		for (; waitpid(all[i].pid, NULL, WNOHANG) == 0; waited_ms += POLL_MS) {
			if (waited_ms >= END_MS && (job->error[0] != '\0' || !job_goes_on(job))) {
				kill(all[i].pid, SIGKILL);
				break;
			}
			usleep(POLL_MS * 1000);
		}
		close(all[i].fd);
	}
}

/* --- the workers --- */

static bool
worker_start(struct bench_job *job, uint32_t idx, const char *mount, struct child *ret)
{
	CLEANUP(freep)
	char *program =
	    mem_printf("%s/" LIBDIR "/daos/bench_%s", job->prefix, mount != NULL ? "posix" : "dfs");
	CLEANUP(freep)
	char *library = mem_printf("%s" BENCH_LIBRARY_PATH, job->prefix);
	CLEANUP(freep)
	char *dir = mem_printf("%s/%u", job->dir + (mount != NULL), idx);
	char seconds[NUMBER_LEN], count[NUMBER_LEN];
	const char *argv[] = {program,
			      job->phase,
			      dir,
			      seconds,
			      count,
			      mount ?: job->pool,
			      mount != NULL ? NULL : job->cont,
			      NULL};

	if (program == NULL || library == NULL || dir == NULL)
		return job_fail(job, "out of memory");
	/* The loader would only warn, and the mount would be measured twice. */
	if (job->way == BENCH_LIBRARY &&
	    (access(library, R_OK) != 0 || strpbrk(library, " :") != NULL))
		return job_fail(job, "cannot preload %s", library);
	snprintf(seconds, sizeof(seconds), "%f", job->seconds);
	snprintf(count, sizeof(count), "%" PRIu64, job->counts[idx]);
	return child_start(job, argv, job->way == BENCH_LIBRARY ? library : NULL, ret);
}

static void
workers_run(struct bench_job *job, const char *mount)
{
	struct child workers[BENCH_PROCESS_MAX] = {0};
	const uint32_t nr = job->process_nr;
	char line[BENCH_ERROR_LEN];
	uint64_t begin_ns;
	bool ok = true;

	for (uint32_t i = 0; ok && i < nr; i++)
		ok = worker_start(job, i, mount, &workers[i]);
	for (uint32_t i = 0; ok && i < nr; i++)
		ok = child_await(job, &workers[i], "ready ", line);
	begin_ns = monotonic_ns();
	for (uint32_t i = 0; ok && i < nr; i++)
		(void)send(workers[i].fd, "\n", 1, MSG_NOSIGNAL);
	job->cpu_s = 0;
	for (uint32_t i = 0; ok && i < nr; i++) {
		json_auto_t *result = NULL;

		ok = child_await(job, &workers[i], "{\"name\"", line);
		result = json_loads(line, 0, NULL);
		job->counts[i] = json_u64(result, "ops");
		job->cpu_s += json_number_value(json_object_get(result, "cpu_s"));
	}
	job->wall_s = (double)(monotonic_ns() - begin_ns) / SECOND_NS;
	children_end(job, workers, nr, ok ? 0 : SIGTERM);
}

/* --- the mount --- */

static bool
mount_start(struct bench_job *job, const char *dir, struct child *ret)
{
	CLEANUP(freep)
	char *program = mem_printf("%s/bin/dfuse", job->prefix);
	const char *argv[] = {program,   "--foreground", "--mountpoint", dir, "--pool",
			      job->pool, "--container",  job->cont,      NULL};
	char line[BENCH_ERROR_LEN];
	struct stat before;
	struct statx now;

	if (program == NULL || stat(dir, &before) != 0)
		return job_fail(job, "%s: %s", dir, strerror(errno));
	if (!child_start(job, argv, NULL, ret))
		return false;
	while (job_goes_on(job)) {
		if (poll(&(struct pollfd){.fd = ret->fd, .events = POLLRDHUP}, 1, POLL_MS) > 0)
			return child_await(job, ret, "\n", line); /* no line matches */
		/* stat() would wait for the servers. */
		if (statx(AT_FDCWD, dir, AT_STATX_DONT_SYNC, 0, &now) == 0 &&
		    makedev(now.stx_dev_major, now.stx_dev_minor) != before.st_dev)
			return true;
	}
	return false;
}

static void
mounted_run(struct bench_job *job)
{
	const char *tmp = getenv("TMPDIR") ?: "/tmp";
	CLEANUP(freep)
	char *dir = mem_printf("%s/daos-bench.XXXXXX", tmp);
	struct child dfuse = {0}, unmount = {0};

	if (dir == NULL || mkdtemp(dir) == NULL) {
		job_fail(job, "cannot create a mount point in %s: %s; set TMPDIR", tmp,
			 strerror(errno));
		return;
	}
	if (mount_start(job, dir, &dfuse))
		workers_run(job, dir);
	children_end(job, &dfuse, 1, SIGTERM);
	if (rmdir(dir) == 0)
		return;
	child_start(job, (const char *[]){"fusermount3", "-uz", dir, NULL}, NULL, &unmount);
	children_end(job, &unmount, 1, 0);
	if (rmdir(dir) != 0)
		fprintf(stderr, "A mount is left; remove it with: fusermount3 -uz %s\n", dir);
}

void
bench_job_run(struct bench_job *job)
{
	job->error[0] = '\0';
	if (job->way == BENCH_LIBDFS || job->mounted != NULL)
		workers_run(job, job->mounted);
	else
		mounted_run(job);
}
