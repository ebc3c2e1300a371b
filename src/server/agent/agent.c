/*
 * Serving the socket (see agent.h). Each connection reads a length and a request, answers, and may
 * ask again. A client that sends rubbish is disconnected; one that does not read its answer loses
 * it, nobody waits for it.
 */
#define LOG_FACILITY "agent"
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/log.h"
#include "toolkit/control/host.h"
#include "toolkit/control/http.h"
#include "proto/agent.pb-c.h"
#include "proto/mgmt.pb-c.h"
#include "proto/mgmt_defs.h"
#include "proto/msg.h"
#include "server/agent/agent_internal.h"

struct client {
	int fd;
	uint64_t seen_ms;
	uint32_t got; /* bytes of buf */
	uint8_t buf[4 + AGENT_REQUEST_MAX];
};

struct agent {
	char *system;
	struct attach *attach;
	struct nics *nics;
	struct holds *holds;   /* NULL: handles get no lease */
	struct keeper *keeper; /* likewise */
	char path[108];
	char bound[108]; /* the socket's first name; empty until it has that */
	bool published;  /* it also has the name in path */
	int listen_fd;
	struct client *clients[AGENT_CLIENT_MAX];
	uint32_t client_nr;
	struct share shares[SHARE_NR];
};

/* --- requests --- */

/* passed_fd: goes with the bytes, unless it is -1. */
static ssize_t
send_with_fd(int fd, void *buf, size_t len, int passed_fd)
{
	union {
		struct cmsghdr header;
		char bytes[CMSG_SPACE(sizeof(int))];
	} control = {.bytes = {0}};
	struct iovec iov = {.iov_base = buf, .iov_len = len};
	struct msghdr msg = {.msg_iov = &iov, .msg_iovlen = 1};

	if (passed_fd >= 0) {
		control.header.cmsg_level = SOL_SOCKET;
		control.header.cmsg_type = SCM_RIGHTS;
		control.header.cmsg_len = CMSG_LEN(sizeof(int));
		memcpy(CMSG_DATA(&control.header), &passed_fd, sizeof(int));
		msg.msg_control = &control;
		msg.msg_controllen = sizeof(control);
	}
	return sendmsg(fd, &msg, MSG_NOSIGNAL | MSG_DONTWAIT);
}

static void
answer_with_fd(struct client *c, int status, const char *error, const uint8_t *body, size_t len,
	       int passed_fd)
{
	Agent__Response rep = AGENT__RESPONSE__INIT;
	uint8_t *out;
	uint32_t n;

	rep.status = status;
	rep.error = (char *)error;
	rep.body.data = (uint8_t *)body;
	rep.body.len = len;
	n = agent__response__get_packed_size(&rep);
	out = malloc(4 + n);
	if (out == NULL)
		return;
	out[0] = n;
	out[1] = n >> 8;
	out[2] = n >> 16;
	out[3] = n >> 24;
	agent__response__pack(&rep, out + 4);
	/* the socket buffer takes any answer; one that does not fit belongs to a client that is not
	 * reading */
	if (send_with_fd(c->fd, out, 4 + n, passed_fd) != (ssize_t)(4 + n))
		shutdown(c->fd, SHUT_RDWR);
	free(out);
}

static void
answer(struct client *c, int status, const char *error, const uint8_t *body, size_t len)
{
	answer_with_fd(c, status, error, body, len, -1);
}

static void
handle_hold(struct agent *agent, struct client *c, const Agent__Request *req)
{
	CLEANUP(close_fdp)
	int fd = -1;
	Agent__Hold hold = AGENT__HOLD__INIT;
	uint8_t body[32];

	if (req->handle.len != sizeof(uuid_t)) {
		answer(c, -DER_INVAL, "the handle is no uuid", NULL, 0);
		return;
	}
	if (agent->holds == NULL) {
		answer(c, -DER_NOSPACE, "it has no directory for that; see its log", NULL, 0);
		return;
	}
	fd = holds_take(agent->holds, req->handle.data, &hold.number);
	if (fd < 0) {
		log_every(10000, LOG_LVL_ERR, "cannot watch a handle: %s", strerror(-fd));
		answer(c, -DER_NOSPACE, strerror(-fd), NULL, 0);
		return;
	}
	hold.node = msg_uuid(holds_node(agent->holds));
	answer_with_fd(c, 0, "", body, agent__hold__pack(&hold, body), fd);
}

static pid_t
pid_of(const struct client *c)
{
	struct ucred peer = {.pid = 0};
	socklen_t peer_len = sizeof(peer);

	(void)getsockopt(c->fd, SOL_SOCKET, SO_PEERCRED, &peer, &peer_len);
	return peer.pid;
}

/* Replaces the packed info by the list of the client's interfaces. */
static void
nics_pack(struct agent *agent, const struct client *c, uint8_t **buf, size_t *len)
{
	Mgmt__AttachInfoRep *info = mgmt__attach_info_rep__unpack(NULL, *len, *buf);
	Agent__Interfaces__Interface items[NICS_MAX], *pointers[NICS_MAX];
	Agent__Interfaces list = AGENT__INTERFACES__INIT;
	struct nic nics[NICS_MAX];

	if (info != NULL && info->n_ranks > 0 && agent->nics != NULL)
		list.n_all = nics_list(agent->nics, info->ranks[0]->uri, pid_of(c), nics);
	mgmt__attach_info_rep__free_unpacked(info, NULL);
	list.all = pointers;
	for (size_t i = 0; i < list.n_all; i++) {
		agent__interfaces__interface__init(&items[i]);
		items[i].name = nics[i].interface;
		items[i].domain = (char *)nics[i].domain;
		pointers[i] = &items[i];
	}
	free(*buf);
	*buf = malloc(agent__interfaces__get_packed_size(&list) + 1);
	*len = *buf != NULL ? agent__interfaces__pack(&list, *buf) : 0;
}

/* Protobuf merges messages that follow each other, so the choice is appended to the packed info. */
static void
nic_append(struct agent *agent, const struct client *c, uint8_t **buf, size_t *len)
{
	Mgmt__AttachInfoRep *info = mgmt__attach_info_rep__unpack(NULL, *len, *buf);
	Mgmt__AttachInfoRep choice = MGMT__ATTACH_INFO_REP__INIT;
	struct nic nic;
	uint8_t *more;

	if (info != NULL && info->n_ranks > 0 && agent->nics != NULL &&
	    nics_choose(agent->nics, info->ranks[0]->uri, pid_of(c), &nic)) {
		choice.interface = nic.interface;
		choice.domain = (char *)(nic.domain != NULL ? nic.domain : "");
		more = realloc(*buf, *len + mgmt__attach_info_rep__get_packed_size(&choice));
		if (more != NULL) {
			*len += mgmt__attach_info_rep__pack(&choice, more + *len);
			*buf = more;
		}
	}
	mgmt__attach_info_rep__free_unpacked(info, NULL);
}

static void
handle(struct agent *agent, struct client *c, const Agent__Request *req)
{
	char err[HTTP_ERR_LEN + 64] = "";
	ProtobufCBinaryData offer = {0};
	struct mac_key key;
	uint8_t *buf = NULL;
	size_t len = 0;
	int rc;

	if (req->version != 1) {
		answer(c, -DER_PROTO, "this agent speaks version 1 of the protocol", NULL, 0);
		return;
	}
	if (req->system[0] != '\0' && strcmp(req->system, agent->system) != 0) {
		snprintf(err, sizeof(err), "this agent serves system '%s', not '%.32s'",
			 agent->system, req->system);
		answer(c, -DER_NONEXIST, err, NULL, 0);
		return;
	}
	switch (req->method) {
	case AGENT_ATTACH_INFO:
		if (req->fresh)
			attach_doubt(agent->attach);
		rc = attach_get(agent->attach, &buf, &len, err);
		if (rc == 0)
			(req->interfaces ? nics_pack : nic_append)(agent, c, &buf, &len);
		answer(c, rc, err, buf, len);
		free(buf);
		break;
	case AGENT_HOLD:
		handle_hold(agent, c, req);
		break;
	case AGENT_CREDENTIAL:
		rc = attach_key(agent->attach, &key, err);
		if (rc == 0)
			rc = credential_make(c->fd, key.expires_s != 0 ? &key : NULL, &buf, &len,
					     err);
		answer(c, rc, err, buf, len);
		free(buf);
		break;
	case AGENT_SHARE_FIND ... AGENT_SHARE_LEAVE:
		rc = shares_serve(agent->shares, agent->holds, c->fd, req, &offer);
		answer(c, rc, "", offer.data, offer.len);
		break;
	default:
		answer(c, -DER_NOSYS, "unknown method", NULL, 0);
	}
}

/* Handle the requests complete in the buffer; false: disconnect. */
static bool
requests(struct agent *agent, struct client *c)
{
	while (c->got >= 4) {
		uint32_t n =
		    c->buf[0] | c->buf[1] << 8 | c->buf[2] << 16 | (uint32_t)c->buf[3] << 24;
		Agent__Request *req;

		if (n > AGENT_REQUEST_MAX)
			return false;
		if (c->got < 4 + n)
			return true;
		req = agent__request__unpack(NULL, n, c->buf + 4);
		if (req == NULL)
			return false;
		handle(agent, c, req);
		agent__request__free_unpacked(req, NULL);
		c->got -= 4 + n;
		memmove(c->buf, c->buf + 4 + n, c->got);
	}
	return true;
}

static bool
client_read(struct agent *agent, struct client *c)
{
	ssize_t n = recv(c->fd, c->buf + c->got, sizeof(c->buf) - c->got, MSG_DONTWAIT);

	if (n < 0)
		return errno == EAGAIN || errno == EINTR;
	if (n == 0)
		return false;
	c->got += n;
	c->seen_ms = monotonic_ms();
	return requests(agent, c);
}

static void
client_drop(struct agent *agent, uint32_t i)
{
	close(agent->clients[i]->fd);
	free(agent->clients[i]);
	agent->clients[i] = agent->clients[--agent->client_nr];
}

static void
client_accept(struct agent *agent)
{
	int fd = accept4(agent->listen_fd, NULL, NULL, SOCK_CLOEXEC);
	struct client *c;

	if (fd < 0)
		return;
	c = calloc(1, sizeof(*c));
	if (c == NULL || agent->client_nr == AGENT_CLIENT_MAX) {
		free(c);
		close(fd);
		return;
	}
	c->fd = fd;
	c->seen_ms = monotonic_ms();
	agent->clients[agent->client_nr++] = c;
}

int
agent_serve(struct agent *agent, int stop_fd)
{
	static_assert(AGENT_CLIENT_MAX <= 4096, "the poll set is on the stack");
	struct pollfd fds[2 + AGENT_CLIENT_MAX];
	uint32_t i;

	for (;;) {
		uint32_t nr = agent->client_nr;

		fds[0] = (struct pollfd){.fd = stop_fd, .events = POLLIN};
		fds[1] = (struct pollfd){.fd = nr < AGENT_CLIENT_MAX ? agent->listen_fd : -1,
					 .events = POLLIN};
		for (i = 0; i < nr; i++)
			fds[2 + i] = (struct pollfd){.fd = agent->clients[i]->fd, .events = POLLIN};
		if (poll(fds, 2 + nr, nr == 0 ? -1 : AGENT_IDLE_MS) < 0 && errno != EINTR)
			return -DER_IO;
		if (fds[0].revents != 0)
			return 0;
		/* from the end, because dropping moves the last one here */
		for (i = nr; i > 0; i--) {
			struct client *c = agent->clients[i - 1];
			bool keep = true;

			if (fds[1 + i].revents != 0)
				keep = client_read(agent, c);
			else if (monotonic_ms() - c->seen_ms > AGENT_IDLE_MS)
				keep = false;
			if (!keep)
				client_drop(agent, i - 1);
		}
		if (fds[1].revents != 0)
			client_accept(agent);
	}
}

void
agent_reload(struct agent *agent)
{
	attach_reload(agent->attach);
}

/* --- life --- */

static bool
is_served(const char *path)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	bool served;

	memcpy(sa.sun_path, path, strlen(path) + 1);
	served = fd >= 0 && connect(fd, (struct sockaddr *)&sa, sizeof(sa)) == 0;
	if (fd >= 0)
		close(fd);
	return served;
}

static int
socket_open(struct agent *agent, const char *dir, char err[CONF_ERR_LEN])
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	int rc = host_dir_make(dir, 0755);

	if (rc != 0) {
		snprintf(err, CONF_ERR_LEN, "runtime_dir %s: cannot create it: %s", dir,
			 strerror(-rc));
		return -DER_NO_PERM;
	}
	if (snprintf(agent->path, sizeof(agent->path), "%s/daos_agent.sock", dir) >=
	    (int)sizeof(sa.sun_path)) {
		snprintf(err, CONF_ERR_LEN,
			 "runtime_dir %s: the path is too long for a socket (at most %zu bytes)",
			 dir, sizeof(sa.sun_path) - sizeof("/daos_agent.sock"));
		return -DER_INVAL;
	}
	/* A path of the greatest length has no room for the suffix, and so appears at once. */
	snprintf(sa.sun_path, sizeof(sa.sun_path), "%s0", agent->path);
	if (is_served(agent->path) || is_served(sa.sun_path)) {
		snprintf(err, CONF_ERR_LEN, "another agent is serving %s", agent->path);
		return -DER_BUSY;
	}
	agent->listen_fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	unlink(agent->path);
	unlink(sa.sun_path);
	if (agent->listen_fd >= 0 &&
	    bind(agent->listen_fd, (struct sockaddr *)&sa, sizeof(sa)) == 0)
		memcpy(agent->bound, sa.sun_path, sizeof(agent->bound));
	if (agent->bound[0] == '\0' || chmod(agent->bound, 0666) != 0 ||
	    listen(agent->listen_fd, 1024) != 0) {
		snprintf(err, CONF_ERR_LEN, "cannot listen on %s: %s", agent->path,
			 strerror(errno));
		return -DER_NO_PERM;
	}
	return 0;
}

/* The first name stays if it can: /proc/net/unix shows only that, and prologues look there. */
int
agent_publish(struct agent *agent, char err[CONF_ERR_LEN])
{
	if (strcmp(agent->bound, agent->path) != 0 && link(agent->bound, agent->path) != 0 &&
	    (errno == EEXIST || rename(agent->bound, agent->path) != 0)) {
		snprintf(err, CONF_ERR_LEN, "cannot create %s: %s", agent->path, strerror(errno));
		return -DER_NO_PERM;
	}
	agent->published = true;
	return 0;
}

/* Without a directory for its holds the agent still serves clients. */
static int
leases_start(struct agent *agent, const struct agent_conf *conf, const char *runtime_dir,
	     char err[CONF_ERR_LEN])
{
	CLEANUP(freep)
	char *dir = realpath(runtime_dir, NULL);
	CLEANUP(freep)
	char *key = NULL;
	const char *parent = conf->handles_dir;
	int rc;

	if (asprintf(&key, "%s %u %s", agent->system,
		     conf->port != NULL ? *conf->port : CONF_PORT_DEFAULT,
		     dir != NULL ? dir : runtime_dir) < 0) {
		key = NULL;
		return -DER_NOMEM;
	}
	if (parent == NULL)
		parent = holds_parent(runtime_dir, key);
	rc = holds_open(parent, key, &agent->holds);
	if (rc != 0 && conf->handles_dir != NULL) {
		snprintf(err, CONF_ERR_LEN, "handles_dir %s: cannot make a directory there: %s",
			 parent, strerror(-rc));
		return -DER_NO_PERM;
	}
	if (rc != 0) {
		log_err("cannot make a directory in %s: %s. Handles of killed programs will stay "
			"open until they are evicted",
			parent, strerror(-rc));
		return 0;
	}
	rc = keeper_start(conf, agent->attach, agent->holds, &agent->keeper);
	if (rc != 0)
		snprintf(err, CONF_ERR_LEN, "cannot start to renew the lease: " ERR_F, ERR_P(rc));
	return rc;
}

int
agent_create(const struct agent_conf *conf, const char *runtime_dir, struct agent **ret_agent,
	     char err[CONF_ERR_LEN])
{
	struct agent *agent = calloc(1, sizeof(*agent));
	int rc = -DER_NOMEM;

	if (agent == NULL)
		return rc;
	agent->listen_fd = -1;
	agent->nics = nics_create(conf);
	agent->system = strdup(conf->name != NULL ? conf->name : CONF_SYSTEM_NAME_DEFAULT);
	if (agent->system == NULL)
		goto fail;
	rc = attach_create(conf, agent->system, runtime_dir, &agent->attach);
	if (rc == 0)
		rc = socket_open(agent, runtime_dir, err);
	if (rc == 0)
		rc = leases_start(agent, conf, runtime_dir, err);
	if (rc != 0)
		goto fail;
	*ret_agent = agent;
	return 0;
fail:
	agent_destroy(agent);
	return rc;
}

void
agent_destroy(struct agent *agent)
{
	if (agent == NULL)
		return;
	while (agent->client_nr > 0)
		client_drop(agent, agent->client_nr - 1);
	for (uint32_t i = 0; i < SHARE_NR; i++)
		free(agent->shares[i].offer.data);
	/* before the socket goes, so that the next agent finds the directory of the holds free */
	keeper_stop(agent->keeper);
	holds_close(agent->holds);
	if (agent->bound[0] != '\0')
		unlink(agent->bound);
	if (agent->published)
		unlink(agent->path);
	if (agent->listen_fd >= 0)
		close(agent->listen_fd);
	attach_destroy(agent->attach);
	nics_destroy(agent->nics);
	free(agent->system);
	free(agent);
}
