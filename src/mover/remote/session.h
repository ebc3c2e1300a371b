/* One login to the other system: the pipes of its remote shell, and the calls that use them. */
#ifndef MOVER_REMOTE_SESSION_H
#define MOVER_REMOTE_SESSION_H

#include <poll.h>

#include "mover/remote/remote.h"

#define MALFORMED "its reply is malformed"

enum {
	LINE_BYTES = 200, /* the longest line of the child's that a message quotes */
	READ_BYTES = 64 << 10,
	SESSION_FDS = 3,
};

/* Only the link's thread uses it. */
struct session {
	struct remote_pipes pipes;
	enum { SESSION_UNUSED, SESSION_JOINING, SESSION_READY } state;
	bool cannot_send;
	uint32_t silent_nr;  /* ticks since its last byte */
	uint64_t load_bytes; /* the bytes of data that its calls send and expect */

	/* The calls that have yet to be sent, and those that wait for their replies. */
	struct list sending, sent;
	size_t sent_bytes; /* of the first call in `sending` */
	bool greeted;      /* WIRE_MAGIC has arrived */
	uint8_t head[WIRE_HEADER_BYTES];
	size_t got_bytes; /* of the magic, of head, or of the body of `filling` */
	/* The call whose reply is being read. */
	struct remote_call *filling;
	size_t body_bytes;
	char words[LINE_BYTES]; /* the last line of the child's standard error */
	bool words_ended;
	uint8_t buf[READ_BYTES];
};

/* Take over the pipes. The session must be zeroed. */
void session_init(struct session *s, struct remote_pipes pipes);
void session_add(struct session *s, struct remote_call *c);
/* Send what the pipe takes, and fill in what to wait for. */
void session_send(struct session *s, struct pollfd fds[SESSION_FDS]);
/* Read what poll() has found. Returns NULL while the session works, "" if it has ended, and
 * otherwise why it has broken. */
const char *session_receive(struct session *s, const struct pollfd fds[SESSION_FDS]);
/* Close the pipes, and wait for the remote shell. Returns the status of waitpid(), or -1. */
int session_end(struct session *s, bool kills);
/* Write the message for a session that has ended with this status. */
void session_describe(const struct session *s, const char *host, const char *why, int status,
		      char *text, size_t size);

/* Take a call off its list, and wake its caller. link.c defines it. */
void remote_call_complete(struct remote_call *c, int status);

static inline struct remote_call *
first_call(struct list *calls)
{
	return container_of(calls->next, struct remote_call, link);
}

static inline size_t
call_load_bytes(const struct remote_call *c)
{
	return c->data_len + c->expected_bytes;
}

#endif
