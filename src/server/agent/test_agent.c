/* The agent's socket: who asks gets an answer, whatever others do. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>
#include <cmocka.h>

#include "proto/agent.pb-c.h"
#include "proto/mgmt.pb-c.h"
#include "proto/mgmt_defs.h"
#include "server/agent/agent.h"

static char dir[] = "/tmp/test_agent.XXXXXX";

struct served {
	struct agent *agent;
	int stop_fd;
	pthread_t thread;
};

static void *
serve(void *arg)
{
	struct served *s = arg;

	agent_serve(s->agent, s->stop_fd);
	return NULL;
}

static int
setup(void **state)
{
	static const struct agent_conf conf = {0};
	struct served *s = calloc(1, sizeof(*s));
	char err[CONF_ERR_LEN];

	assert_non_null(s);
	assert_non_null(mkdtemp(dir));
	assert_int_equal(agent_create(&conf, dir, &s->agent, err), 0);
	assert_int_equal(agent_publish(s->agent, err), 0);
	s->stop_fd = eventfd(0, 0);
	assert_int_equal(pthread_create(&s->thread, NULL, serve, s), 0);
	*state = s;
	return 0;
}

static int
teardown(void **state)
{
	struct served *s = *state;

	eventfd_write(s->stop_fd, 1);
	pthread_join(s->thread, NULL);
	agent_destroy(s->agent);
	close(s->stop_fd);
	free(s);
	return rmdir(dir);
}

static int
connected(void)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	struct timeval patience = {.tv_sec = 20};
	int fd = socket(AF_UNIX, SOCK_STREAM, 0);

	snprintf(sa.sun_path, sizeof(sa.sun_path), "%s/daos_agent.sock", dir);
	assert_int_equal(connect(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience));
	return fd;
}

static size_t
ask(uint8_t buf[64])
{
	Agent__Request req = AGENT__REQUEST__INIT;
	size_t len;

	req.version = 1;
	req.method = AGENT_CREDENTIAL;
	len = agent__request__pack(&req, buf + 4);
	memcpy(buf, (uint8_t[]){len, 0, 0, 0}, 4);
	return 4 + len;
}

static void
test_credential(void **state)
{
	uint8_t buf[65536], *at = buf + 4;
	Agent__Response *rep;
	Mgmt__Credential *cred;
	int fd = connected();
	size_t len = ask(buf);

	assert_int_equal(send(fd, buf, len, 0), len);
	assert_int_equal(recv(fd, buf, 4, MSG_WAITALL), 4);
	len = buf[0] | buf[1] << 8 | buf[2] << 16;
	assert_true(len <= sizeof(buf) - 4);
	assert_int_equal(recv(fd, at, len, MSG_WAITALL), len);
	rep = agent__response__unpack(NULL, len, at);
	assert_non_null(rep);
	assert_int_equal(rep->status, 0);
	cred = mgmt__credential__unpack(NULL, rep->body.len, rep->body.data);
	assert_non_null(cred);
	assert_int_equal(cred->uid, getuid());
	mgmt__credential__free_unpacked(cred, NULL);
	agent__response__free_unpacked(rep, NULL);
	close(fd);
}

/* One that asks on and on and reads nothing is disconnected, and keeps nobody waiting. */
static void
test_deaf(void **state)
{
	uint8_t buf[64];
	int fd = connected();
	size_t len = ask(buf);

	while (send(fd, buf, len, MSG_NOSIGNAL) > 0)
		;
	assert_int_not_equal(errno, EAGAIN); /* disconnected */
	test_credential(state);
	close(fd);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_credential),
	    cmocka_unit_test(test_deaf),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
