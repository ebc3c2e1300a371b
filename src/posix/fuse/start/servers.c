/*
 * Waiting for an agent and servers that start later than this node, as after a power cut.
 *
 * A child process opens the container until that works, or fails for another reason, which the
 * mount itself then reports. dfuse has not started the client library yet, so it can still fork,
 * and a signal from mount(8) or systemd ends the wait and leaves nothing behind.
 */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/core/advice.h"
#include "posix/fuse/start/start.h"

enum { PAUSE_MAX_S = 5 };

static bool
is_absence(int der)
{
	return der == -DER_AGENT_COMM || der == -DER_UNREACH || der == -DER_NO_SERVICE ||
	       der == -DER_TIMEDOUT || der == -DER_HLC_SYNC || der == -DER_HG;
}

/* The management service may be up before the engines that hold the superblock. */
static int
container_try(daos_handle_t poh, const char *cont)
{
	daos_handle_t coh;
	dfs_t *dfs;
	int rc = daos_cont_open(poh, cont, DAOS_COO_RO, &coh, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = dfs_mount_as_made(poh, coh, O_RDONLY, &dfs);
	if (rc == 0)
		dfs_umount(dfs);
	daos_cont_close(coh, NULL);
	return rc == EIO || rc == ETIMEDOUT || rc == EHOSTUNREACH ? -DER_TIMEDOUT : 0;
}

static int
servers_try(const struct dfuse_conf *c)
{
	daos_handle_t poh = DAOS_HDL_INVAL;
	int rc = daos_init();

	if (rc != 0)
		return rc;
	if (c->pool != NULL)
		rc = daos_pool_connect(c->pool, c->sys, DAOS_PC_RO, &poh, NULL, NULL);
	if (rc == 0 && c->cont != NULL)
		rc = container_try(poh, c->cont);
	if (daos_handle_is_valid(poh))
		daos_pool_disconnect(poh, NULL);
	daos_fini();
	return rc;
}

static void
servers_poll(const struct dfuse_conf *c)
{
	unsigned int pause_s = 0;
	int rc, reported = 0;

	advice_log_quiet();
	while (is_absence(rc = servers_try(c))) {
		if (rc != reported)
			fprintf(stderr, "dfuse: waiting to mount %s: %s%s\n", c->mountpoint,
				d_errdesc(rc), agent_advice(rc));
		reported = rc;
		pause_s += pause_s < PAUSE_MAX_S;
		sleep(pause_s);
	}
}

int
servers_await(const struct dfuse_conf *c)
{
	pid_t parent = getpid(), pid;
	int status = 0;

	if (c->wait_s == 0)
		return 0;
	signal(SIGCHLD, SIG_DFL);
	pid = fork();
	if (pid < 0)
		return start_fail("cannot wait for the servers: %s", strerror(errno));
	if (pid == 0) {
		signal(SIGALRM, SIG_DFL);
		alarm(c->wait_s == WAIT_UNLIMITED_S ? 0 : c->wait_s);
		if (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent)
			servers_poll(c);
		_exit(0);
	}
	waitpid(pid, &status, 0);
	if (WIFSIGNALED(status) && WTERMSIG(status) == SIGALRM)
		return start_fail("cannot mount %s: the agent or the servers have not answered in "
				  "%u s; start them, or wait longer with -o wait=SECONDS",
				  c->mountpoint, c->wait_s);
	return 0;
}
