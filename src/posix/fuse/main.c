/*
 * dfuse, the program: its signals, and going to the background.
 *
 * The parent waits until the mount works or has failed, prints the reason in the latter case, and
 * exits accordingly. The fork comes before the client library starts, which a child could not use
 * otherwise.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "posix/fuse/start/start.h"
#include "posix/fuse/takeover/takeover.h"

/*
 * A scheduler sends its signals to all processes of a job, and the job still needs its mount for
 * the last checkpoint. Threads and child processes inherit the mask. Other mounts clear the mask
 * that they may have inherited, as from automount. A real fault or abort() ends the process despite
 * the mask.
 */
static void
signals_mask(bool of_job)
{
	sigset_t set;

	if (of_job)
		sigfillset(&set);
	else
		sigemptyset(&set);
	sigdelset(&set, SIGCHLD);
	sigprocmask(SIG_SETMASK, &set, NULL);
}

/* In the background: the child serves, the parent waits for one byte that says the mount works, or
 * for a reason. */
static int
run_background(const struct dfuse_conf *c, const int *inherited)
{
	char err[512] = "";
	char first;
	int ready[2], status = 1;
	ssize_t n;
	pid_t pid;
	int rc;

	if (pipe2(ready, O_CLOEXEC) != 0 || (pid = fork()) < 0)
		return start_fail("cannot go to the background: %s", strerror(errno));
	if (pid == 0) {
		int null = open("/dev/null", O_RDWR);

		close(ready[0]);
		inherited_close(inherited);
		signals_mask(c->of_job);
		dup2(null, STDIN_FILENO);
		dup2(null, STDOUT_FILENO);
		rc = dup(ready[1]); /* op_init closes the one it is given */
		if (dfuse_run(c, ready[1], err, sizeof(err)) != 0 && err[0] != '\0') {
			if (write(rc, err, strlen(err)) < 0)
				_exit(1);
			_exit(1);
		}
		_exit(0);
	}
	close(ready[1]);
	n = read(ready[0], &first, 1);
	if (n == 1 && first == 'R')
		return 0;
	if (n == 1) {
		err[0] = first;
		n = read(ready[0], err + 1, sizeof(err) - 2);
	}
	waitpid(pid, &status, 0);
	return start_fail("%s", err[0] != '\0' ? err : "the daemon ended without saying why");
}

int
main(int argc, char **argv)
{
	CLEANUP(freep)
	int *inherited = inherited_find(argv);
	struct dfuse_conf conf = {0};
	char err[512] = "";
	int rc;

	unsetenv(DFS_BUFFERED_ENV);
	if (takeover_init(argc, argv, &conf) != 0)
		return 1;
	if (conf.role == ROLE_FIRST)
		signals_mask(false);
	if (options_parse(argc, argv, &conf) != 0)
		return 1;
	if (conf.replace)
		return replace_ask(conf.mountpoint, STANDBY_INHERITS);
	if (conf.role != ROLE_FIRST) {
		conf.mountpoint = state_get()->mountpoint;
		return dfuse_run(&conf, -1, err, sizeof(err)) != 0 ? start_fail("%s", err) : 0;
	}
	if (is_supervised() || standby_name() != NULL)
		signals_mask(conf.of_job);
	if (standby_name() != NULL)
		return standby_start(&conf, inherited);
	if (supervisor_ask(&conf) != 0 || mountpoint_check(&conf) != 0 || servers_await(&conf) != 0)
		return 1;
	if (!conf.foreground)
		return run_background(&conf, inherited);
	signals_mask(conf.of_job);
	rc = dfuse_run(&conf, -1, err, sizeof(err));
	if (rc != 0)
		return start_fail("%s", err[0] != '\0' ? err : "out of memory");
	return 0;
}
