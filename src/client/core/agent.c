/*
 * Client side of the agent's socket. One connection per request: requests are rare, and a
 * connection kept open would have to survive fork() and restarts of the agent.
 */
#define LOG_FACILITY "agent"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "client/core/agent.h"
#include "client/core/hold_watch.h"
#include "base/cleanup.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "proto/agent.pb-c.h"
#include "proto/mgmt_defs.h"
#include "proto/msg.h"
#include "proto/hold_report.h"
#include "proto/hold_time.h"

enum {
	AGENT_VERSION = 1,
	AGENT_MSG_MAX = 16 * 1024 * 1024,
	AGENT_TIMEOUT_MS = 30000, /* the agent may have to ask a server first */
	HOLD_TIMEOUT_MS = 5000,   /* a handle works without the agent's answer too */
	FRESH_TIMEOUT_MS = 100,   /* an event loop waits; the next question gets what came late */
	TRY_TIMEOUT_MS = 250,     /* likewise */
};

int
agent_socket_path(char *buf, size_t len)
{
	const char *dir = getenv("DAOS_AGENT_DRPC_DIR");
	size_t dir_len;
	int n;

	if (dir == NULL || dir[0] == '\0')
		dir = AGENT_SOCKET_DIR_DEFAULT;
	dir_len = strlen(dir);
	n = snprintf(buf, len, "%s%s%s", dir, dir[dir_len - 1] == '/' ? "" : "/",
		     AGENT_SOCKET_NAME);
	return n < 0 || (size_t)n >= len ? -DER_EXCEEDS_PATH_LEN : 0;
}

static int
write_all(int fd, const void *buf, size_t len)
{
	const uint8_t *p = buf;

	while (len > 0) {
		ssize_t n = send(fd, p, len, MSG_NOSIGNAL);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return n < 0 ? errno : EPIPE;
		p += n;
		len -= n;
	}
	return 0;
}

/* As recv(); a descriptor that comes with the bytes goes to *passed_fd, which is -1 before. */
static ssize_t
recv_with_fd(int fd, void *buf, size_t len, int *passed_fd)
{
	union {
		struct cmsghdr align;
		char bytes[CMSG_SPACE(sizeof(int))];
	} control;
	struct iovec iov = {.iov_base = buf, .iov_len = len};
	struct msghdr msg = {.msg_iov = &iov, .msg_iovlen = 1};
	const struct cmsghdr *c;
	ssize_t n;

	if (passed_fd != NULL && *passed_fd < 0) {
		msg.msg_control = &control;
		msg.msg_controllen = CMSG_LEN(sizeof(int));
	}
	n = recvmsg(fd, &msg, MSG_CMSG_CLOEXEC);
	c = n > 0 && passed_fd != NULL ? CMSG_FIRSTHDR(&msg) : NULL;
	if (c != NULL && c->cmsg_type == SCM_RIGHTS && c->cmsg_len == CMSG_LEN(sizeof(int)))
		memcpy(passed_fd, CMSG_DATA(c), sizeof(int));
	return n;
}

static int
read_all(int fd, void *buf, size_t len, int *passed_fd)
{
	uint8_t *p = buf;

	while (len > 0) {
		ssize_t n = recv_with_fd(fd, p, len, passed_fd);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return n < 0 ? errno : ECONNRESET;
		p += n;
		len -= n;
	}
	return 0;
}

/* The agent's answer to req, or the errno value of what went wrong on the way. */
static int
agent_exchange(const char *path, const Agent__Request *req, int timeout_ms, int *passed_fd,
	       Agent__Response **ret_rep)
{
	CLEANUP(close_fdp)
	int fd = -1;
	CLEANUP(freep)
	uint8_t *buf = NULL;
	struct sockaddr_un addr = {.sun_family = AF_UNIX};
	struct timeval tv = {.tv_sec = timeout_ms / 1000, .tv_usec = timeout_ms % 1000 * 1000L};
	size_t len = agent__request__get_packed_size(req);
	uint32_t len_le = htole32((uint32_t)len);
	int err;

	if (strlen(path) >= sizeof(addr.sun_path))
		return ENAMETOOLONG;
	strcpy(addr.sun_path, path);
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return errno;
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof(tv));
	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &tv, sizeof(tv));
	while (connect(fd, (struct sockaddr *)&addr, sizeof(addr)) != 0)
		if (errno != EINTR)
			return errno;

	buf = mem_alloc(sizeof(len_le) + len);
	if (buf == NULL)
		return ENOMEM;
	memcpy(buf, &len_le, sizeof(len_le));
	agent__request__pack(req, buf + sizeof(len_le));
	err = write_all(fd, buf, sizeof(len_le) + len);
	if (err == 0)
		err = read_all(fd, &len_le, sizeof(len_le), passed_fd);
	if (err != 0)
		return err;
	len = le32toh(len_le);
	if (len > AGENT_MSG_MAX)
		return EPROTO;
	free(buf);
	buf = mem_alloc(len + 1);
	if (buf == NULL)
		return ENOMEM;
	err = read_all(fd, buf, len, NULL);
	if (err != 0)
		return err;
	*ret_rep = agent__response__unpack(NULL, len, buf);
	return *ret_rep == NULL ? EPROTO : 0;
}

/* Ask without a line in the log. *ret_body is malloced. */
static int
agent_ask(Agent__Request *req, int timeout_ms, ProtobufCBinaryData *ret_body)
{
	Agent__Response *rep;
	char path[PATH_MAX];
	int rc;

	req->version = AGENT_VERSION;
	if (agent_socket_path(path, sizeof(path)) != 0 ||
	    agent_exchange(path, req, timeout_ms, NULL, &rep) != 0)
		return -DER_AGENT_COMM;
	rc = rep->status;
	if (rc == 0 && ret_body != NULL) {
		*ret_body = rep->body;
		rep->body = (ProtobufCBinaryData){0};
	}
	agent__response__free_unpacked(rep, NULL);
	return rc;
}

/* NULL after any failure. */
static void *
agent_ask_for(Agent__Request *req, int timeout_ms, const ProtobufCMessageDescriptor *desc)
{
	ProtobufCBinaryData body;
	ProtobufCMessage *msg;

	if (agent_ask(req, timeout_ms, &body) != 0)
		return NULL;
	msg = protobuf_c_message_unpack(desc, NULL, body.len, body.data);
	free(body.data);
	return msg;
}

static int
agent_call(uint32_t method, const char *system, const ProtobufCMessageDescriptor *desc,
	   ProtobufCMessage **ret_msg)
{
	Agent__Request req = AGENT__REQUEST__INIT;
	Agent__Response *rep = NULL;
	char path[PATH_MAX];
	int err, rc;

	rc = agent_socket_path(path, sizeof(path));
	if (rc != 0)
		return rc;
	req.version = AGENT_VERSION;
	req.method = method;
	req.system = (char *)(system == NULL ? "" : system);
	err = agent_exchange(path, &req, AGENT_TIMEOUT_MS, NULL, &rep);
	if (err == EMFILE)
		return err_from_errno(err);
	if (err != 0) {
		log_err("no answer from the agent at %s: %s. Is daos_agent running, and does "
			"DAOS_AGENT_DRPC_DIR name its runtime_dir?",
			path, strerror(err));
		return -DER_AGENT_COMM;
	}
	rc = rep->status;
	if (rc != 0) {
		log_err("agent at %s: " ERR_F " %s", path, ERR_P(rc),
			rep->error == NULL ? "" : rep->error);
	} else {
		*ret_msg = protobuf_c_message_unpack(desc, NULL, rep->body.len, rep->body.data);
		if (*ret_msg == NULL) {
			log_err("agent at %s: malformed answer", path);
			rc = -DER_AGENT_COMM;
		}
	}
	agent__response__free_unpacked(rep, NULL);
	return rc;
}

int
agent_attach_info(const char *system, Mgmt__AttachInfoRep **ret_info)
{
	return agent_call(AGENT_ATTACH_INFO, system, &mgmt__attach_info_rep__descriptor,
			  (ProtobufCMessage **)ret_info);
}

Mgmt__AttachInfoRep *
agent_attach_info_fresh(const char *system)
{
	Agent__Request req = AGENT__REQUEST__INIT;

	req.method = AGENT_ATTACH_INFO;
	req.system = (char *)system;
	req.fresh = true;
	return agent_ask_for(&req, FRESH_TIMEOUT_MS, &mgmt__attach_info_rep__descriptor);
}

void
agent_interfaces(void (*fn)(void *arg, const char *name, const char *domain), void *arg)
{
	Agent__Request req = AGENT__REQUEST__INIT;
	Agent__Interfaces *list;

	req.method = AGENT_ATTACH_INFO;
	req.interfaces = true;
	list = agent_ask_for(&req, HOLD_TIMEOUT_MS, &agent__interfaces__descriptor);
	for (size_t i = 0; list != NULL && i < list->n_all; i++)
		fn(arg, list->all[i]->name,
		   list->all[i]->domain[0] != '\0' ? list->all[i]->domain : NULL);
	agent__interfaces__free_unpacked(list, NULL);
}

int
agent_credential(const char *system, Mgmt__Credential **ret_cred)
{
	return agent_call(AGENT_CREDENTIAL, system, &mgmt__credential__descriptor,
			  (ProtobufCMessage **)ret_cred);
}

int
agent_try_credential(const char *system, Mgmt__Credential **ret_cred)
{
	Agent__Request req = AGENT__REQUEST__INIT;
	ProtobufCBinaryData body;
	int rc;

	req.method = AGENT_CREDENTIAL;
	req.system = (char *)(system == NULL ? "" : system);
	rc = agent_ask(&req, TRY_TIMEOUT_MS, &body);
	if (rc != 0)
		return rc == -DER_NO_PERM ? rc : -DER_AGENT_COMM;
	*ret_cred = mgmt__credential__unpack(NULL, body.len, body.data);
	free(body.data);
	return *ret_cred != NULL ? 0 : -DER_AGENT_COMM;
}

/* --- holds --- */

static bool (*hold_watcher)(const void *hold, int fd);
static _Atomic bool hold_missed;

bool
dc_holds_missed(void)
{
	return hold_missed;
}

void
dc_holds_watch(bool (*fn)(const void *hold, int fd))
{
	hold_watcher = fn;
}

/* The mapping keeps the file open and locked after the descriptor is closed. */
static int
hold_map(const Agent__Response *rep, int fd, struct hold *hold)
{
	Agent__Hold *msg = agent__hold__unpack(NULL, rep->body.len, rep->body.data);
	void *map = MAP_FAILED;
	int err = fd < 0 ? EMFILE : EPROTO;

	if (msg == NULL)
		return EPROTO;
	if (fd >= 0 && msg->node.len == sizeof(uuid_t)) {
		map = mmap(NULL, sizeof(struct hold_file), PROT_READ, MAP_SHARED, fd, 0);
		err = map == MAP_FAILED ? errno : 0;
	}
	if (map != MAP_FAILED) {
		uuid_copy(hold->node, msg->node.data);
		hold->doubts = map;
		hold->number = msg->number <= HOLD_NUMBER_MAX ? msg->number : 0;
	}
	agent__hold__free_unpacked(msg, NULL);
	return err;
}

/* Replace the mapping by one that keeps no lock. Only the agent can open the file again. */
static void
hold_map_unlocked(const char *path, const Agent__Request *req, const struct hold *hold)
{
	CLEANUP(close_fdp)
	int fd = -1;
	Agent__Response *rep = NULL;

	if (agent_exchange(path, req, TRY_TIMEOUT_MS, &fd, &rep) == 0 && fd >= 0 &&
	    fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_UNLCK}) == 0)
		(void)mmap((void *)hold->doubts, sizeof(struct hold_file), PROT_READ,
			   MAP_SHARED | MAP_FIXED, fd, 0);
	agent__response__free_unpacked(rep, NULL);
}

static void
hold_ask(const uuid_t handle, bool only_try, struct hold *hold)
{
	CLEANUP(close_fdp)
	int fd = -1;
	Agent__Request req = AGENT__REQUEST__INIT;
	Agent__Response *rep = NULL;
	char path[PATH_MAX];
	int err;

	if (agent_socket_path(path, sizeof(path)) != 0)
		return;
	req.version = AGENT_VERSION;
	req.method = AGENT_HOLD;
	req.handle = msg_uuid(handle);
	err = agent_exchange(path, &req, only_try ? TRY_TIMEOUT_MS : HOLD_TIMEOUT_MS, &fd, &rep);
	if (err == 0 && rep->status == 0)
		err = hold_map(rep, fd, hold);
	if (err == 0 && rep->status == 0 && hold_watcher != NULL &&
	    hold_watcher((const void *)hold->doubts, fd))
		hold_map_unlocked(path, &req, hold);
	if (err != 0 && !only_try)
		hold_missed = true;
	if (!only_try && (err != 0 || rep->status != 0))
		log_warn("the agent at %s does not watch a handle of this process: %s", path,
			 err != 0 ? strerror(err) : rep->error);
	agent__response__free_unpacked(rep, NULL);
}

int
agent_hold_reserve(const uuid_t handle, uint32_t seconds)
{
	Agent__Request req = AGENT__REQUEST__INIT;
	Agent__Response *rep = NULL;
	char path[PATH_MAX];
	int fd = -1;

	req.version = AGENT_VERSION;
	req.method = AGENT_HOLD;
	req.handle = msg_uuid(handle);
	if (agent_socket_path(path, sizeof(path)) == 0)
		(void)agent_exchange(path, &req, TRY_TIMEOUT_MS, &fd, &rep);
	agent__response__free_unpacked(rep, NULL);
	if (fd < 0 || hold_reserve_set(fd, seconds))
		return fd;
	close(fd);
	return -1;
}

static void
agent_hold_take(void *arg, const uuid_t handle, struct hold *hold)
{
	hold_ask(handle, false, hold);
}

static void
agent_hold_try(void *arg, const uuid_t handle, struct hold *hold)
{
	hold_ask(handle, true, hold);
}

static void
agent_hold_drop(void *arg, struct hold *hold)
{
	if (hold_watcher != NULL)
		hold_watcher((const void *)hold->doubts, -1);
	munmap((void *)hold->doubts, sizeof(struct hold_file));
}

static int
agent_share(void *arg, Agent__Request *req, ProtobufCBinaryData *ret_body)
{
	return agent_ask(req, HOLD_TIMEOUT_MS, ret_body);
}

const struct hold_ops agent_hold_ops = {agent_hold_take, agent_hold_try, agent_hold_drop,
					agent_share};
