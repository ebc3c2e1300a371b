/*
 * Requests to the child, and their replies.
 *
 * One thread does all I/O on the pipes, and it alone completes calls. A caller queues its call and
 * waits on an eventfd, so a slow link stalls no event loop. Nothing that arrives is trusted: the
 * first byte that does not fit the protocol breaks the link, and fails every call.
 */
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/daos/mover/remote/remote.h"
#include "client/lib/for_dfs.h"

#define MALFORMED "its reply is malformed"

enum {
	LINE_BYTES = 200, /* of the child's own words in a message */
	READ_BYTES = 64 << 10,
	SEND_CALLS_MAX = 64,
	ERRNO_MAX = 4095,
	EXIT_WAIT_MS = 10000, /* for a child that closes its handles, after which it is killed */
	EXIT_STEP_MS = 5,
	STATUS_NOT_FOUND = 127, /* of a shell */
};

struct remote {
	char host[256];
	struct remote_pipes pipes;
	struct wire_hello hello;
	pthread_t thread;
	bool has_thread;
	int wake_fd;

	pthread_mutex_t lock; /* guards these, and the completion of a call */
	struct list queued;
	uint32_t last_id;
	bool closing;
	bool misread;        /* a caller has found its reply malformed */
	_Atomic bool broken; /* and trouble says why */
	pthread_cond_t broke;
	char trouble[768];

	/* The rest belongs to the thread. */
	struct list sending, sent;
	size_t sent_bytes; /* of the first call in `sending` */
	bool greeted;      /* the magic has come */
	uint8_t head[WIRE_HEADER_BYTES];
	size_t got_bytes; /* of the magic, of head, or of the body of `filling` */
	struct remote_call *filling;
	size_t body_bytes;
	char words[LINE_BYTES]; /* the last line of the child's standard error */
	bool words_ended;
	uint8_t buf[READ_BYTES];
};

static struct remote_call *
first_call(struct list *calls)
{
	return container_of(calls->next, struct remote_call, link);
}

static void
call_complete(struct remote *r, struct remote_call *c, int status)
{
	list_del(&c->link);
	if (c->wake_fd < 0) {
		codec_wr_fini(&c->args);
		free(c->body);
		free(c);
		return;
	}
	pthread_mutex_lock(&r->lock);
	c->status = status;
	c->done = true;
	eventfd_write(c->wake_fd, 1);
	pthread_mutex_unlock(&r->lock);
}

/* --- the child's own words --- */

static void
words_add(struct remote *r, const uint8_t *bytes, size_t nr)
{
	for (size_t i = 0; i < nr; i++) {
		const bool ends = bytes[i] == '\n' || bytes[i] == '\r';
		const size_t len = r->words_ended ? 0 : strlen(r->words);

		if (!ends && len + 1 < sizeof(r->words)) {
			r->words[len] = (char)(bytes[i] >= ' ' && bytes[i] < 0x7f ? bytes[i] : '?');
			r->words[len + 1] = '\0';
		}
		r->words_ended = ends;
	}
}

/* False: nothing more is there now. */
static bool
words_read(struct remote *r)
{
	const ssize_t nr = r->pipes.err < 0 ? 0 : read(r->pipes.err, r->buf, sizeof(r->buf));

	if (nr > 0) {
		words_add(r, r->buf, (size_t)nr);
	} else if (r->pipes.err >= 0 && (nr == 0 || (errno != EAGAIN && errno != EINTR))) {
		close(r->pipes.err);
		r->pipes.err = -1;
	}
	return nr > 0;
}

/* --- sending and receiving; each returns why the link has broken, "" for its end, or NULL --- */

static size_t
call_bytes(const struct remote_call *c)
{
	return WIRE_HEADER_BYTES + c->args.len + c->data_len;
}

static const char *
calls_send(struct remote *r)
{
	struct iovec iov[3 * SEND_CALLS_MAX];
	struct msghdr msg = {.msg_iov = iov};
	size_t skip = r->sent_bytes;
	ssize_t nr;

	for (struct list *at = r->sending.next;
	     at != &r->sending && msg.msg_iovlen + 3 <= sizeof(iov) / sizeof(*iov); at = at->next) {
		struct remote_call *c = container_of(at, struct remote_call, link);
		const struct iovec parts[] = {{c->header, WIRE_HEADER_BYTES},
					      {c->args.base, c->args.len},
					      {(void *)c->data, c->data_len}};

		for (int i = 0; i < 3; i++) {
			if (skip < parts[i].iov_len)
				iov[msg.msg_iovlen++] = (struct iovec){
				    (uint8_t *)parts[i].iov_base + skip, parts[i].iov_len - skip};
			skip -= MIN(skip, parts[i].iov_len);
		}
	}
	nr = sendmsg(r->pipes.in, &msg, MSG_NOSIGNAL | MSG_DONTWAIT);
	if (nr < 0)
		return errno == EAGAIN || errno == EINTR ? NULL : "";
	r->sent_bytes += (size_t)nr;
	while (!list_empty(&r->sending) && r->sent_bytes >= call_bytes(first_call(&r->sending))) {
		struct remote_call *c = first_call(&r->sending);

		r->sent_bytes -= call_bytes(c);
		list_del(&c->link);
		list_push_back(&r->sent, &c->link);
	}
	return NULL;
}

/* Replies come nearly in the order of their requests, so the search is short. */
static const char *
reply_begin(struct remote *r)
{
	struct wire_header h;

	if (!wire_header_decode(r->head, &h) || h.code > ERRNO_MAX)
		return MALFORMED;
	for (struct list *at = r->sent.next; at != &r->sent; at = at->next) {
		struct remote_call *c = container_of(at, struct remote_call, link);

		if (c->id != h.id)
			continue;
		c->body = malloc(h.body_bytes + 1);
		if (c->body == NULL)
			return "there is no memory for its reply";
		codec_rd_init(&c->reply, c->body, h.body_bytes);
		c->status = h.code;
		r->filling = c;
		r->body_bytes = h.body_bytes;
		return NULL;
	}
	return MALFORMED;
}

static const char *
bytes_take(struct remote *r, const uint8_t *bytes, size_t nr)
{
	while (nr > 0 || (r->filling != NULL && r->body_bytes == 0)) {
		uint8_t *into = r->filling != NULL ? r->filling->body : r->head;
		const size_t want = r->filling != NULL ? r->body_bytes
				    : r->greeted       ? WIRE_HEADER_BYTES
						       : WIRE_MAGIC_BYTES;
		const size_t len = MIN(nr, want - r->got_bytes);
		const char *why = NULL;

		if (!r->greeted && memcmp(bytes, &WIRE_MAGIC[r->got_bytes], len) != 0) {
			r->words_ended = true;
			words_add(r, bytes, strcspn((const char *)bytes, "\n\177"));
			return "something else than daos_remote has printed text; the login "
			       "scripts "
			       "there must print nothing when there is no terminal";
		}
		memcpy(into + r->got_bytes, bytes, len);
		bytes += len;
		nr -= len;
		r->got_bytes += len;
		if (r->got_bytes < want)
			break;
		r->got_bytes = 0;
		if (r->filling != NULL) {
			call_complete(r, r->filling, r->filling->status);
			r->filling = NULL;
		} else if (r->greeted) {
			why = reply_begin(r);
		}
		r->greeted = true;
		if (why != NULL)
			return why;
	}
	return NULL;
}

static const char *
replies_read(struct remote *r)
{
	const ssize_t nr = read(r->pipes.out, r->buf, sizeof(r->buf) - 1);
	size_t blank_nr = 0; /* an empty line would make a message that quotes nothing */

	if (nr <= 0)
		return nr < 0 && (errno == EAGAIN || errno == EINTR) ? NULL : "";
	r->buf[nr] = '\0';
	if (!r->greeted && r->got_bytes == 0)
		blank_nr = strspn((const char *)r->buf, "\r\n");
	return bytes_take(r, r->buf + blank_nr, (size_t)nr - blank_nr);
}

/* --- the end --- */

/* Returns the status of waitpid(), or -1. The child ends when its input does. */
static int
child_end(struct remote *r, bool kills)
{
	int status = -1;

	close(r->pipes.in);
	close(r->pipes.out);
	if (r->pipes.pid == 0)
		return -1;
	if (kills)
		kill(r->pipes.pid, SIGTERM);
	for (int ms = 0; waitpid(r->pipes.pid, &status, WNOHANG) == 0; ms += EXIT_STEP_MS) {
		if (ms == EXIT_WAIT_MS)
			kill(r->pipes.pid, SIGKILL);
		if (!kills)
			words_read(r);
		poll(NULL, 0, EXIT_STEP_MS);
	}
	if (!kills)
		words_read(r);
	return status;
}

static void
trouble_describe(struct remote *r, const char *why, int status)
{
	char end[128] = "it has ended";

	if (status != -1 && WIFSIGNALED(status))
		snprintf(end, sizeof(end), "it was ended by signal %d", WTERMSIG(status));
	else if (status != -1 && !r->greeted && WEXITSTATUS(status) == STATUS_NOT_FOUND)
		snprintf(end, sizeof(end),
			 "a program was not found; install daos_remote there, or check --rsh and "
			 "--remote-program");
	else if (status != -1)
		snprintf(end, sizeof(end), "it has ended with status %d", WEXITSTATUS(status));
	snprintf(r->trouble, sizeof(r->trouble), "%s daos_remote on %s: %s%s%s%s",
		 r->greeted ? "lost the connection to" : "cannot start", r->host,
		 why[0] != '\0' ? why : end, r->words[0] != '\0' ? " (\"" : "", r->words,
		 r->words[0] != '\0' ? "\")" : "");
}

static void
link_break(struct remote *r, const char *why)
{
	trouble_describe(r, why, child_end(r, why[0] != '\0'));
	pthread_mutex_lock(&r->lock);
	r->broken = true;
	pthread_cond_broadcast(&r->broke);
	list_splice_back(&r->sent, &r->queued);
	pthread_mutex_unlock(&r->lock);
	list_splice_back(&r->sent, &r->sending);
	while (!list_empty(&r->sent))
		call_complete(r, first_call(&r->sent), ETIMEDOUT);
}

/* After a failure to send, what the child has printed still says why. */
static void *
link_run(void *arg)
{
	struct remote *r = arg;
	const char *why = NULL;
	bool sends = true;

	while (why == NULL) {
		struct pollfd fds[] = {{.fd = r->wake_fd, .events = POLLIN},
				       {.fd = r->pipes.out, .events = POLLIN},
				       {.fd = r->pipes.err, .events = POLLIN},
				       {.fd = -1, .events = POLLOUT}};
		eventfd_t count;

		pthread_mutex_lock(&r->lock);
		list_splice_back(&r->sending, &r->queued);
		why = r->misread ? MALFORMED : r->closing ? "" : NULL;
		pthread_mutex_unlock(&r->lock);
		if (why != NULL)
			break;
		if (sends && !list_empty(&r->sending))
			sends = calls_send(r) == NULL;
		if (sends && !list_empty(&r->sending))
			fds[3].fd = r->pipes.in;
		if (poll(fds, sizeof(fds) / sizeof(*fds), sends ? -1 : EXIT_WAIT_MS) == 0)
			why = "it reads no requests";
		if (fds[0].revents != 0)
			eventfd_read(r->wake_fd, &count);
		if (fds[2].revents != 0)
			words_read(r);
		if (fds[1].revents != 0)
			why = replies_read(r);
	}
	link_break(r, why);
	return NULL;
}

/* --- calls --- */

void
remote_call_init(struct remote_call *c, struct remote *r)
{
	*c = (struct remote_call){.remote = r, .wake_fd = -1};
	codec_wr_init(&c->args, WIRE_BODY_MAX);
}

static int
call_queue(struct remote_call *c, uint32_t op)
{
	struct remote *r = c->remote;
	const size_t body_bytes = c->args.len + c->data_len;
	bool wakes = false, broken;

	if (codec_wr_err(&c->args) != 0 || body_bytes > WIRE_BODY_MAX)
		return codec_wr_err(&c->args) == -DER_NOMEM ? ENOMEM : E2BIG;
	pthread_mutex_lock(&r->lock);
	broken = r->broken;
	if (!broken) {
		c->id = ++r->last_id;
		wire_header_encode((struct wire_header){(uint32_t)body_bytes, c->id, (int32_t)op},
				   c->header);
		wakes = list_empty(&r->queued);
		list_push_back(&r->queued, &c->link);
	}
	pthread_mutex_unlock(&r->lock);
	if (wakes)
		eventfd_write(r->wake_fd, 1);
	return broken ? ETIMEDOUT : 0;
}

static int
call_poll(void *arg)
{
	const struct remote_call *c = arg;

	return c->done ? -1 : 0;
}

int
remote_call(struct remote_call *c, uint32_t op)
{
	eventfd_t count;
	int rc;

	c->wake_fd = eventfd(0, EFD_CLOEXEC);
	if (c->wake_fd < 0)
		return errno;
	rc = call_queue(c, op);
	if (rc == 0 && dc_job_self() != NULL)
		dc_job_watch(c->wake_fd, call_poll, c);
	while (rc == 0 && !c->done)
		eventfd_read(c->wake_fd, &count);
	pthread_mutex_lock(&c->remote->lock); /* until the thread has written to wake_fd */
	pthread_mutex_unlock(&c->remote->lock);
	close(c->wake_fd);
	return rc != 0 ? rc : c->status;
}

int
remote_call_end(struct remote_call *c, int rc)
{
	struct remote *r = c->remote;

	if (rc == 0 && codec_rd_end(&c->reply) != 0) {
		pthread_mutex_lock(&r->lock);
		r->misread = true;
		eventfd_write(r->wake_fd, 1);
		while (!r->broken)
			pthread_cond_wait(&r->broke, &r->lock);
		pthread_mutex_unlock(&r->lock);
		rc = ETIMEDOUT;
	}
	codec_wr_fini(&c->args);
	free(c->body);
	return rc;
}

/* Without memory the child keeps the handle until it ends. */
void
remote_release_later(struct remote *r, uint64_t handle)
{
	struct remote_call *c = malloc(sizeof(*c));

	if (c == NULL)
		return;
	remote_call_init(c, r);
	codec_wr_u64(&c->args, handle);
	if (call_queue(c, WIRE_RELEASE) != 0) {
		codec_wr_fini(&c->args);
		free(c);
	}
}

/* --- the link --- */

static int
greet(struct remote *r)
{
	struct remote_call c;
	int rc;

	remote_call_init(&c, r);
	codec_wr_u32(&c.args, WIRE_VERSION);
	rc = remote_call(&c, WIRE_HELLO);
	if (rc == 0)
		wire_rd_hello(&c.reply, &r->hello);
	rc = remote_call_end(&c, rc);
	return rc < 0 || (rc == 0 && r->hello.version != WIRE_VERSION) ? EPROTONOSUPPORT : rc;
}

int
remote_attach(const char *host, struct remote_pipes pipes, struct remote **ret)
{
	struct remote *r = calloc(1, sizeof(*r));
	int rc;

	*ret = r;
	if (r == NULL)
		return ENOMEM;
	snprintf(r->host, sizeof(r->host), "%s", host);
	r->pipes = pipes;
	pthread_mutex_init(&r->lock, NULL);
	pthread_cond_init(&r->broke, NULL);
	list_init(&r->queued);
	list_init(&r->sending);
	list_init(&r->sent);
	if (pipes.err >= 0)
		fcntl(pipes.err, F_SETFL, O_NONBLOCK);
	r->wake_fd = eventfd(0, EFD_CLOEXEC);
	rc = r->wake_fd < 0 ? errno : pthread_create(&r->thread, NULL, link_run, r);
	r->has_thread = rc == 0;
	return rc != 0 ? rc : greet(r);
}

void
remote_close(struct remote *r)
{
	if (r == NULL)
		return;
	pthread_mutex_lock(&r->lock);
	r->closing = true;
	pthread_mutex_unlock(&r->lock);
	if (r->has_thread) {
		eventfd_write(r->wake_fd, 1);
		pthread_join(r->thread, NULL);
	} else {
		child_end(r, true);
	}
	if (r->wake_fd >= 0)
		close(r->wake_fd);
	if (r->pipes.err >= 0)
		close(r->pipes.err);
	free(r);
}

const char *
remote_trouble(const struct remote *r)
{
	return r != NULL && r->broken ? r->trouble : NULL;
}

const struct wire_hello *
remote_hello(const struct remote *r)
{
	return &r->hello;
}
