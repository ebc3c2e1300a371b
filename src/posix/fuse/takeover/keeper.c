/* The keeper, and how a successor is started and finds its state. */
#include <dirent.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "posix/fuse/session.h"
#include "posix/fuse/start/start.h"
#include "posix/fuse/takeover/takeover.h"

#define STATE_VARIABLE "DFUSE_TAKEOVER" /* ROLE,STATE,RESERVES: the last two are descriptors */
#define OWN_PROGRAM    "/proc/self/exe"

enum {
	DEATH_SIGNAL = SIGURG, /* it does no harm if it comes again */
	THREADS_WAIT_MS = 1000,
	QUICK_TRY_NR = 3,
	GIVE_UP_S = 120,
};

/* The command line: a copy, and the memory that ps shows. */
static struct {
	char **words;
	char *shown;
	size_t shown_bytes;
} command;

static int
command_keep(int argc, char **argv)
{
	command.words = calloc(argc + 1, sizeof(char *));
	command.shown = argv[0];
	for (int i = 0; i < argc; i++) {
		if (command.words == NULL || (command.words[i] = strdup(argv[i])) == NULL)
			return ENOMEM;
		if (argv[i] == command.shown + command.shown_bytes)
			command.shown_bytes += strlen(argv[i]) + 1;
	}
	return 0;
}

/* dfuse reads the private structs of libdfs. A keeper's own program may meet a newer library. */
static int
library_check(void)
{
	if (DFS_BUILD_MATCHES())
		return 0;
	snprintf(state_get()->reason, REASON_BYTES,
		 "libdfs.so is not of the same build as dfuse " RELEASE_NAME
		 "; install the two together");
	return start_fail("%s", state_get()->reason);
}

/* The mount's first environment may preload an interception library of the old release. */
static void
preload_drop(char **argv)
{
	const char *list = getenv("LD_PRELOAD");
	char *kept = list != NULL ? calloc(1, strlen(list) + 1) : NULL;
	bool dropped = false;

	while (kept != NULL && *list != '\0') {
		size_t len = strcspn(list, ": ");
		char *item = kept + strlen(kept);

		len += list[len] != '\0';
		snprintf(item, len + 1, "%s", list);
		list += len;
		if (strstr(item, "libpil4dfs.so") != NULL || strstr(item, "libioil.so") != NULL) {
			*item = '\0';
			dropped = true;
		}
	}
	if (dropped && setenv("LD_PRELOAD", kept, 1) == 0)
		execv(OWN_PROGRAM, argv);
	free(kept);
}

int
takeover_init(int argc, char **argv, struct dfuse_conf *conf)
{
	const char *text = getenv(STATE_VARIABLE);
	char *comma;
	int rc;

	if (command_keep(argc, argv) != 0 || (text == NULL && state_create() != 0))
		return start_fail("out of memory");
	if (text == NULL) {
		if (readlink(OWN_PROGRAM, state_get()->program, PATH_MAX - 1) < 0)
			snprintf(state_get()->program, PATH_MAX, "%s", argv[0]);
		supervision_begin();
		return library_check();
	}
	preload_drop(argv);
	conf->role = strtol(text, &comma, 10) == ROLE_TRIAL ? ROLE_TRIAL : ROLE_SUCCESSOR;
	rc = *comma == ',' ? state_attach((int)strtol(comma + 1, &comma, 10)) : EBADF;
	if (rc == EPROTO) {
		snprintf(state_get()->reason, REASON_BYTES,
			 "the two releases keep their state in different formats, so the mount has "
			 "to be made again");
		return 1;
	}
	if (rc != 0)
		return start_fail(STATE_VARIABLE " is set, but names no mount; unset it");
	if (library_check() != 0)
		return 1;
	unsetenv(STATE_VARIABLE);
	prctl(PR_SET_NAME, "dfuse");
	if (conf->role == ROLE_SUCCESSOR) {
		fcntl(state_get()->device_fd, F_SETFD, FD_CLOEXEC);
		if (*comma == ',')
			reserves_attach((int)strtol(comma + 1, NULL, 10));
		supervision_begin();
		if (!state_adopt())
			return start_fail(
			    "the state of the mount is damaged, so it has to be made again");
	}
	return 0;
}

/* --- successors --- */

/* Keep only the standard descriptors, the state, the device and the reserves: now, or from the next
 * exec on. */
static void
descriptors_limit(bool now)
{
	DIR *dir = opendir("/proc/self/fd");
	const struct dirent *e;

	if (dir == NULL)
		return;
	while ((e = readdir(dir)) != NULL) {
		int fd = (int)strtol(e->d_name, NULL, 10);

		if (fd <= STDERR_FILENO || fd == state_fd() || fd == state_get()->device_fd ||
		    fd == reserves_socket())
			fcntl(fd, F_SETFD, 0);
		else if (!now)
			fcntl(fd, F_SETFD, FD_CLOEXEC);
		else if (fd != dirfd(dir))
			close(fd);
	}
	closedir(dir);
}

void
descriptors_close(void)
{
	descriptors_limit(true);
	close(state_fd());
	close(reserves_socket());
	close(state_get()->device_fd);
}

void
command_exec(const char *program)
{
	execv(program, command.words);
}

void
successor_exec(const char *program, enum dfuse_role role)
{
	char text[48];

	descriptors_limit(false);
	if (role == ROLE_TRIAL) {
		close(state_get()->device_fd);
		close(reserves_socket());
	}
	snprintf(text, sizeof(text), "%d,%d,%d", role, state_fd(), reserves_socket());
	if (setenv(STATE_VARIABLE, text, 1) == 0)
		command_exec(program);
	snprintf(state_get()->reason, REASON_BYTES, "cannot run %.300s: %s", program,
		 strerror(errno));
}

static void __attribute__((noreturn))
successor_exit(const struct dfuse *d, const char *reason, int status)
{
	char text[2 * REASON_BYTES];

	snprintf(text, sizeof(text), "a new dfuse cannot take over: %s", reason);
	if (strcmp(reason, state_get()->reason) != 0)
		user_tell(d, text);
	snprintf(state_get()->reason, REASON_BYTES, "%s", reason);
	_exit(status);
}

void
successor_fail(const struct dfuse *d, const char *reason)
{
	successor_exit(d, reason, 1);
}

void
successor_give_up(const struct dfuse *d, const char *reason)
{
	successor_exit(d, reason, EXIT_ENDED);
}

/* --- the keeper --- */

/* Scripts that look for dfuse by its command line must find one process. */
void
title_set(const char *name)
{
	prctl(PR_SET_NAME, name);
	memset(command.shown, 0, command.shown_bytes);
	snprintf(command.shown, command.shown_bytes, "%s%c%s", name, '\0', state_get()->mountpoint);
}

static void
death_await(pid_t parent)
{
	siginfo_t info = {0};
	sigset_t all, before;

	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, &before);
	prctl(PR_SET_PDEATHSIG, DEATH_SIGNAL);
	while (getppid() == parent &&
	       (sigwaitinfo(&all, &info) != DEATH_SIGNAL || info.si_pid != parent))
		;
	prctl(PR_SET_PDEATHSIG, 0);
	sigprocmask(SIG_SETMASK, &before, NULL);
}

static void
threads_await(pid_t parent)
{
	for (int ms = 0; parent != 0 && getppid() == parent && ms < THREADS_WAIT_MS; ms++)
		poll(NULL, 0, 1);
}

static bool
is_needed(bool hard, bool is_planned)
{
	struct state *state = state_get();
	struct pollfd unmounted = {.fd = state->device_fd};
	bool failing;

	if (state->keeper != getpid() || state->ending || state->init.in.len == 0)
		return false;
	if (is_planned)
		return poll(&unmounted, 1, 0) <= 0;
	if (state->failure_nr++ == 0)
		state->failing_ns = dfuse_now_ns();
	else if (supervisor_takes_over())
		return false;
	failing = state->failure_nr > QUICK_TRY_NR;
	if (failing && !hard && dfuse_now_ns() - state->failing_ns > GIVE_UP_S * SECOND_NS)
		return false;
	return poll(&unmounted, 1, failing ? 1000 : 0) <= 0;
}

/* The installed program fits the installed libraries. The keeper's own is the other chance, and the
 * first after a failed replacement. */
static const char *
program_choose(void)
{
	const struct state *state = state_get();

	return (state->failure_nr + (state->replace_unique != 0)) % 2 == 1 ? state->program
									   : OWN_PROGRAM;
}

/* parent 0: it has ended already. */
static void
keep(pid_t parent, bool hard, const char *planned)
{
	const char *program = NULL;
	pid_t next = 0;

	while (next == 0) {
		if (parent != 0)
			death_await(parent);
		threads_await(parent);
		if (!is_needed(hard, planned != NULL))
			return;
		program = planned != NULL ? planned : program_choose();
		planned = NULL;
		parent = getpid();
		next = fork();
	}
	state_get()->keeper = next > 0 ? next : 0;
	if (state_get()->replace_unique == 0) /* dfuse may have died during a trial */
		state_get()->version = STATE_VERSION;
	successor_exec(program, ROLE_SUCCESSOR);
}

pid_t
keeper_fork(const struct dfuse_conf *conf, const char *planned)
{
	pid_t parent = getpid(), pid = state_fd() >= 0 ? fork() : -1;

	if (pid != 0)
		return pid > 0 ? pid : 0;
	title_set("dfuse-keeper");
	if (!conf->foreground) {
		setsid();
		dup2(STDOUT_FILENO, STDERR_FILENO);
	}
	holds_map();
	descriptors_limit(true);
	keep(parent, conf->hard, planned);
	_exit(1);
}

void
keeper_become(const struct dfuse_conf *conf)
{
	title_set("dfuse-keeper");
	descriptors_limit(true);
	state_get()->keeper = getpid();
	state_get()->failure_nr = 0;
	keep(0, conf->hard, NULL);
}

void
keeper_appoint(pid_t pid)
{
	pid_t former = atomic_exchange(&state_get()->keeper, pid);

	if (former > 0 && waitpid(former, NULL, WNOHANG) == 0 && kill(former, SIGKILL) == 0)
		waitpid(former, NULL, 0);
}
