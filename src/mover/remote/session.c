/*
 * Sending and receiving on one session, which is one login to the child process's host. Nothing
 * that arrives is trusted: the first byte that does not fit the protocol breaks the session.
 */
#include "mover/remote/session.h"

#include <errno.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
	SEND_CALLS_MAX = 64,
	ERRNO_MAX = 4095,
	EXIT_WAIT_MS = 10000, /* for a child that closes its handles, after which it is killed */
	EXIT_STEP_MS = 5,
	STATUS_NOT_FOUND = 127, /* of a shell */
};

void
session_init(struct session *s, struct remote_pipes pipes)
{
	s->pipes = pipes;
	list_init(&s->sending);
	list_init(&s->sent);
	if (pipes.err >= 0)
		fcntl(pipes.err, F_SETFL, O_NONBLOCK);
}

void
session_add(struct session *s, struct remote_call *c)
{
	s->load_bytes += call_load_bytes(c);
	list_push_back(&s->sending, &c->link);
}

/* --- the last line that the child has printed, for an error message --- */

static void
words_add(struct session *s, const uint8_t *bytes, size_t nr)
{
	for (size_t i = 0; i < nr; i++) {
		const bool ends = bytes[i] == '\n' || bytes[i] == '\r';
		const size_t len = s->words_ended ? 0 : strlen(s->words);

		if (!ends && len + 1 < sizeof(s->words)) {
			s->words[len] = (char)(bytes[i] >= ' ' && bytes[i] < 0x7f ? bytes[i] : '?');
			s->words[len + 1] = '\0';
		}
		s->words_ended = ends;
	}
}

/* Read what the child has printed on its standard error. Returns false if nothing more is there
 * now. */
static bool
words_read(struct session *s)
{
	const ssize_t nr = s->pipes.err < 0 ? 0 : read(s->pipes.err, s->buf, sizeof(s->buf));

	if (nr > 0) {
		words_add(s, s->buf, (size_t)nr);
	} else if (s->pipes.err >= 0 && (nr == 0 || (errno != EAGAIN && errno != EINTR))) {
		close(s->pipes.err);
		s->pipes.err = -1;
	}
	return nr > 0;
}

/* --- sending and receiving; each returns why the session has broken, "" for its end, or NULL ---
 */

static size_t
call_bytes(const struct remote_call *c)
{
	return WIRE_HEADER_BYTES + c->args.len + c->data_len;
}

static const char *
calls_send(struct session *s)
{
	struct iovec iov[3 * SEND_CALLS_MAX];
	struct msghdr msg = {.msg_iov = iov};
	size_t skip = s->sent_bytes;
	ssize_t nr;

	for (struct list *at = s->sending.next;
	     at != &s->sending && msg.msg_iovlen + 3 <= countof(iov); at = at->next) {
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
	nr = sendmsg(s->pipes.in, &msg, MSG_NOSIGNAL | MSG_DONTWAIT);
	if (nr < 0)
		return errno == EAGAIN || errno == EINTR ? NULL : "";
	s->sent_bytes += (size_t)nr;
	while (!list_empty(&s->sending) && s->sent_bytes >= call_bytes(first_call(&s->sending))) {
		struct remote_call *c = first_call(&s->sending);

		s->sent_bytes -= call_bytes(c);
		list_del(&c->link);
		list_push_back(&s->sent, &c->link);
	}
	return NULL;
}

/* Find the call to which a reply's header belongs. Replies come nearly in the order of their
 * requests, so the search is short. */
static const char *
reply_begin(struct session *s)
{
	struct wire_header h;

	if (!wire_header_decode(s->head, &h) || h.code > ERRNO_MAX)
		return MALFORMED;
	for (struct list *at = s->sent.next; at != &s->sent; at = at->next) {
		struct remote_call *c = container_of(at, struct remote_call, link);

		if (c->id != h.id)
			continue;
		c->body = malloc(h.body_bytes + 1);
		if (c->body == NULL)
			return "there is no memory for its reply";
		codec_rd_init(&c->reply, c->body, h.body_bytes);
		c->status = h.code;
		s->filling = c;
		s->body_bytes = h.body_bytes;
		return NULL;
	}
	return MALFORMED;
}

static const char *
bytes_take(struct session *s, const uint8_t *bytes, size_t nr)
{
	while (nr > 0 || (s->filling != NULL && s->body_bytes == 0)) {
		uint8_t *into = s->filling != NULL ? s->filling->body : s->head;
		const size_t want = s->filling != NULL ? s->body_bytes
				    : s->greeted       ? WIRE_HEADER_BYTES
						       : WIRE_MAGIC_BYTES;
		const size_t len = MIN(nr, want - s->got_bytes);
		const char *why = NULL;

		if (!s->greeted && memcmp(bytes, &WIRE_MAGIC[s->got_bytes], len) != 0) {
			s->words_ended = true;
			words_add(s, bytes, strcspn((const char *)bytes, "\n\177"));
			return "something else than daos_remote has printed text; the login "
			       "scripts "
			       "there must print nothing when there is no terminal";
		}
		memcpy(into + s->got_bytes, bytes, len);
		bytes += len;
		nr -= len;
		s->got_bytes += len;
		if (s->got_bytes < want)
			break;
		s->got_bytes = 0;
		if (s->filling != NULL) {
			if (s->state == SESSION_JOINING && s->filling->status != 0)
				return "it cannot join the first session";
			s->state = SESSION_READY;
			s->load_bytes -= call_load_bytes(s->filling);
			remote_call_complete(s->filling, s->filling->status);
			s->filling = NULL;
		} else if (s->greeted) {
			why = reply_begin(s);
		}
		s->greeted = true;
		if (why != NULL)
			return why;
	}
	return NULL;
}

static const char *
replies_read(struct session *s)
{
	const ssize_t nr = read(s->pipes.out, s->buf, sizeof(s->buf) - 1);
	size_t blank_nr = 0; /* an empty line would make a message that quotes nothing */

	if (nr <= 0)
		return nr < 0 && (errno == EAGAIN || errno == EINTR) ? NULL : "";
	s->buf[nr] = '\0';
	s->silent_nr = 0;
	if (!s->greeted && s->got_bytes == 0)
		blank_nr = strspn((const char *)s->buf, "\r\n");
	return bytes_take(s, s->buf + blank_nr, (size_t)nr - blank_nr);
}

/* A failure to send does not end the session at once, because what the child has printed still says
 * why. */
void
session_send(struct session *s, struct pollfd fds[SESSION_FDS])
{
	if (!s->cannot_send && !list_empty(&s->sending))
		s->cannot_send = calls_send(s) != NULL;
	fds[0] = (struct pollfd){.fd = s->pipes.out, .events = POLLIN};
	fds[1] = (struct pollfd){.fd = s->pipes.err, .events = POLLIN};
	fds[2] = (struct pollfd){.fd = s->cannot_send || list_empty(&s->sending) ? -1 : s->pipes.in,
				 .events = POLLOUT};
}

const char *
session_receive(struct session *s, const struct pollfd fds[SESSION_FDS])
{
	if (fds[1].revents != 0)
		words_read(s);
	return fds[0].revents != 0 ? replies_read(s) : NULL;
}

/* --- the end --- */

/* The child ends when its input does. */
int
session_end(struct session *s, bool kills)
{
	int status = -1;

	close(s->pipes.in);
	close(s->pipes.out);
	if (kills && s->pipes.pid != 0) {
		kill(s->pipes.pid, SIGTERM);
		kill(s->pipes.pid, SIGCONT);
	}
	for (int ms = 0; s->pipes.pid != 0 && waitpid(s->pipes.pid, &status, WNOHANG) == 0;
	     ms += EXIT_STEP_MS) {
		if (ms == EXIT_WAIT_MS)
			kill(s->pipes.pid, SIGKILL);
		if (!kills)
			words_read(s);
		poll(NULL, 0, EXIT_STEP_MS);
	}
	if (!kills)
		words_read(s);
	if (s->pipes.err >= 0)
		close(s->pipes.err);
	s->state = SESSION_UNUSED;
	return status;
}

void
session_describe(const struct session *s, const char *host, const char *why, int status, char *text,
		 size_t size)
{
	char end[128] = "it has ended";

	if (status != -1 && WIFSIGNALED(status))
		snprintf(end, sizeof(end), "it was ended by signal %d", WTERMSIG(status));
	else if (status != -1 && !s->greeted && WEXITSTATUS(status) == STATUS_NOT_FOUND)
		snprintf(end, sizeof(end),
			 "a program was not found; install daos_remote there, or check --rsh and "
			 "--remote-program");
	else if (status != -1)
		snprintf(end, sizeof(end), "it has ended with status %d", WEXITSTATUS(status));
	snprintf(text, size, "%s daos_remote on %s: %s%s%s%s",
		 s->greeted ? "lost the connection to" : "cannot start", host,
		 why[0] != '\0' ? why : end, s->words[0] != '\0' ? " (\"" : "", s->words,
		 s->words[0] != '\0' ? "\")" : "");
}
