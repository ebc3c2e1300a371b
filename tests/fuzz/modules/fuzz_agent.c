/*
 * Fuzz target of the agent's socket. An input is what one client sends before it hangs up; the
 * agent answers or disconnects it, and serves the next one as ever.
 *
 * Built two ways: as a libFuzzer program (option fuzz), and with FUZZ_CORPUS_MAIN as an ordinary
 * test that runs every file of the directory given, each also cut short at every length and with
 * every byte disturbed.
 */
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/log.h"
#include "fuzz_corpus.h"
#include "server/agent/agent.h"

static char dir[] = "/tmp/fuzz_agent.XXXXXX";
static struct agent *agent;
static int stop_fd;
static pthread_t thread;

static void
must(bool ok)
{
	if (!ok)
		abort();
}

static void *
serve(void *arg)
{
	must(agent_serve(agent, stop_fd) == 0);
	return NULL;
}

static void
end(void)
{
	eventfd_write(stop_fd, 1);
	pthread_join(thread, NULL);
	agent_destroy(agent);
	close(stop_fd);
	rmdir(dir);
}

static void
begin(void)
{
	static const struct agent_conf conf;
	char err[CONF_ERR_LEN];

	log_set_level(LOG_LVL_NONE);
	must(mkdtemp(dir) != NULL && agent_create(&conf, dir, &agent, err) == 0);
	must(agent_publish(agent, err) == 0);
	stop_fd = eventfd(0, 0);
	must(pthread_create(&thread, NULL, serve, NULL) == 0);
	atexit(end);
}

/* Send, and take what comes until the agent hangs up; returns how much that was. */
static size_t
talk(const uint8_t *data, size_t size)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM, 0);
	uint8_t buf[4096];
	size_t all = 0;
	ssize_t n;

	snprintf(sa.sun_path, sizeof(sa.sun_path), "%s/daos_agent.sock", dir);
	must(fd >= 0 && connect(fd, (struct sockaddr *)&sa, sizeof(sa)) == 0);
	/* it may have hung up in the middle */
	if (send(fd, data, size, MSG_NOSIGNAL) >= 0)
		shutdown(fd, SHUT_WR);
	while ((n = recv(fd, buf, sizeof(buf), 0)) > 0)
		all += n;
	close(fd);
	return all;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const uint8_t credential[] = {4, 0, 0, 0, 0x08, 1, 0x10, 2};

	if (agent == NULL)
		begin();
	talk(data, size);
	must(talk(credential, sizeof(credential)) > 4);
	return 0;
}
