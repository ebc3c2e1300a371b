/*
 * Requests to the child, and their replies.
 *
 * One thread does all I/O on the pipes, and it alone completes calls. A caller queues its call and
 * waits on an eventfd, so a slow link stalls no event loop.
 *
 * OpenSSH keeps at most 2 MiB of a session in flight, so a link with a long delay gets further
 * sessions to the same child. They carry only calls with much data. A session that fails to join
 * is dropped, but the loss of any other breaks the link and fails every call.
 */
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "mover/remote/session.h"
#include "client/lib/for_dfs.h"
#include "runtime/os_clock.h"

enum {
	TICK_NR = 8,           /* ticks in the time after which a silent session is given up */
	LOGINS_MAX = 6,        /* logins at once; by default, sshd begins to refuse at ten */
	BULK_BYTES = 16 << 10, /* a call with less data stays in the first session */
	SESSION_LOAD_BYTES = 4 << 20, /* further calls wait for the sessions that are joining */
	TRIP_MS_PER_SESSION = 5,      /* 2 MiB in this time are about what one ssh can encrypt */
	NEAR_TRIP_MS = 10,            /* a shorter round trip gets one session */
	TRIP_SAMPLES = 3,
};

struct remote {
	char host[256];
	uint32_t timeout_s;
	struct wire_hello hello;
	pthread_t thread;
	bool has_thread;
	int wake_fd;

	/* The caller sets these before wanted_nr, and the thread reads them afterwards. */
	struct remote_login login;
	uuid_t invitation;
	_Atomic uint32_t wanted_nr; /* of sessions */

	pthread_mutex_t lock; /* guards these, and the completion of a call */
	struct list queued;
	uint32_t last_id;
	bool closing;
	bool misread;        /* a caller has found its reply malformed */
	_Atomic bool broken; /* and trouble says why */
	pthread_cond_t broke;
	char trouble[768];

	/* The rest belongs to the thread. */
	struct list waiting; /* for a session */
	char silence[64];    /* the reason for giving up */
	uint32_t session_nr; /* that have been started */
	struct session sessions[WIRE_SESSIONS_MAX];
};

void
remote_call_complete(struct remote_call *c, int status)
{
	struct remote *r = c->remote;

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

static void
calls_fail(struct list *calls)
{
	while (!list_empty(calls))
		remote_call_complete(first_call(calls), ETIMEDOUT);
}

static void
call_frame_locked(struct remote_call *c, uint32_t op)
{
	c->id = ++c->remote->last_id;
	wire_header_encode(
	    (struct wire_header){(uint32_t)(c->args.len + c->data_len), c->id, (int32_t)op},
	    c->header);
}

/* --- sessions --- */

/* Send WIRE_PING or WIRE_JOIN, for which nobody waits. Without memory the session times out. */
static void
session_ask(struct remote *r, struct session *s, uint32_t op)
{
	struct remote_call *c = malloc(sizeof(*c));

	if (c == NULL)
		return;
	*c = remote_call_of(r);
	if (op == WIRE_JOIN)
		codec_wr_uuid(&c->args, r->invitation);
	pthread_mutex_lock(&r->lock);
	call_frame_locked(c, op);
	pthread_mutex_unlock(&r->lock);
	session_add(s, c);
}

static uint32_t
joining_nr(const struct remote *r)
{
	uint32_t nr = 0;

	for (uint32_t i = 1; i < r->session_nr; i++)
		nr += r->sessions[i].state == SESSION_JOINING;
	return nr;
}

/* Start the further sessions that are wanted. The second session starts alone, so that a server
 * which wants a password sees only one attempt. */
static void
sessions_start(struct remote *r)
{
	while (r->session_nr < r->wanted_nr && r->sessions[1].state != SESSION_JOINING &&
	       joining_nr(r) < LOGINS_MAX) {
		struct session *s = &r->sessions[r->session_nr];
		struct remote_pipes pipes;

		if (r->login.spawn(r->login.mover, r->host, true, &pipes) != 0) {
			r->wanted_nr = 0;
			return;
		}
		r->session_nr++;
		session_init(s, pipes);
		s->state = SESSION_JOINING;
		session_ask(r, s, WIRE_JOIN);
	}
}

/* End a session other than the first. Its remote shell leads a process group of its own. */
static int
session_drop(struct session *s, bool kills)
{
	if (kills || s->state == SESSION_JOINING)
		kill(-s->pipes.pid, SIGKILL);
	return session_end(s, false);
}

static void
calls_assign(struct remote *r)
{
	const bool more_come = joining_nr(r) > 0;

	for (struct list *at = r->waiting.next; at != &r->waiting;) {
		struct remote_call *c = container_of(at, struct remote_call, link);
		const bool is_bulk = call_load_bytes(c) >= BULK_BYTES;
		struct session *best = &r->sessions[0];

		at = at->next;
		for (uint32_t i = 1; is_bulk && i < r->session_nr; i++)
			if (r->sessions[i].state == SESSION_READY &&
			    r->sessions[i].load_bytes <= best->load_bytes)
				best = &r->sessions[i];
		if (is_bulk && more_come && best->load_bytes >= SESSION_LOAD_BYTES)
			continue;
		list_del(&c->link);
		session_add(best, c);
	}
}

/* Ping a session, and return why it is given up, or NULL. Silence is counted in ticks, so the time
 * for which this process was stopped does not count. */
static const char *
session_tick(struct remote *r, struct session *s)
{
	if (++s->silent_nr == TICK_NR)
		return r->silence;
	if (s->cannot_send && s->silent_nr > 1)
		return "it reads no requests";
	if (s->state == SESSION_READY && s->greeted)
		session_ask(r, s, WIRE_PING);
	return NULL;
}

/* Wait for the sessions, and serve them. Returns the one that breaks the link, or NULL. */
static struct session *
sessions_serve(struct remote *r, uint64_t *tick_ms, const char **ret_why)
{
	struct pollfd fds[1 + WIRE_SESSIONS_MAX * SESSION_FDS] = {{r->wake_fd, POLLIN}};
	const uint64_t before_ms = monotonic_ms();
	eventfd_t count;
	nfds_t nr = 1;
	bool ticks;

	for (struct session *s = r->sessions; s < r->sessions + r->session_nr; s++)
		if (s->state != SESSION_UNUSED) {
			session_send(s, fds + nr);
			nr += SESSION_FDS;
		}
	poll(fds, nr, *tick_ms > before_ms ? (int)(*tick_ms - before_ms) : 0);
	if (fds[0].revents != 0)
		eventfd_read(r->wake_fd, &count);
	ticks = monotonic_ms() >= *tick_ms;
	if (ticks)
		*tick_ms = monotonic_ms() + r->timeout_s * 1000ULL / TICK_NR;
	nr = 1;
	for (struct session *s = r->sessions; s < r->sessions + r->session_nr; s++) {
		if (s->state == SESSION_UNUSED)
			continue;
		*ret_why = session_receive(s, fds + nr);
		nr += SESSION_FDS;
		if (*ret_why == NULL && ticks)
			*ret_why = session_tick(r, s);
		if (*ret_why != NULL && s->state == SESSION_READY)
			return s;
		if (*ret_why != NULL) {
			session_drop(s, true);
			r->wanted_nr = 0;
		}
	}
	return NULL;
}

/* End all sessions, and fail all calls. The child ends only after all its sessions, so the first
 * one is closed last. `broken` is NULL if a caller has ended the link. */
static void
link_break(struct remote *r, struct session *broken, const char *why)
{
	struct session *first = &r->sessions[0];
	const bool kills = why[0] != '\0';
	int status = -1, first_status;

	for (struct session *s = first + 1; s < first + r->session_nr; s++)
		if (s->state != SESSION_UNUSED) /* so that they all end in one round trip */
			shutdown(s->pipes.in, SHUT_WR);
	for (struct session *s = first + 1; s < first + r->session_nr; s++)
		if (s == broken)
			status = session_drop(s, kills);
		else if (s->state != SESSION_UNUSED)
			session_drop(s, kills || broken != NULL);
	first_status = session_end(first, kills);
	broken = broken != NULL ? broken : first;
	session_describe(broken, r->host, why, broken == first ? first_status : status, r->trouble,
			 sizeof(r->trouble));
	pthread_mutex_lock(&r->lock);
	r->broken = true;
	pthread_cond_broadcast(&r->broke);
	list_splice_back(&r->waiting, &r->queued);
	pthread_mutex_unlock(&r->lock);
	calls_fail(&r->waiting);
	for (struct session *s = first; s < first + r->session_nr; s++) {
		calls_fail(&s->sent);
		calls_fail(&s->sending);
	}
}

static void *
link_run(void *arg)
{
	struct remote *r = arg;
	uint64_t tick_ms = monotonic_ms() + r->timeout_s * 1000ULL / TICK_NR;
	struct session *broken = NULL;
	const char *why = NULL;

	while (broken == NULL) {
		pthread_mutex_lock(&r->lock);
		list_splice_back(&r->waiting, &r->queued);
		why = r->misread ? MALFORMED : r->closing ? "" : NULL;
		pthread_mutex_unlock(&r->lock);
		if (why != NULL)
			break;
		sessions_start(r);
		calls_assign(r);
		broken = sessions_serve(r, &tick_ms, &why);
	}
	link_break(r, broken, why);
	return NULL;
}

/* --- calls --- */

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
		call_frame_locked(c, op);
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
	*c = remote_call_of(r, handle);
	if (call_queue(c, WIRE_RELEASE) != 0) {
		codec_wr_fini(&c->args);
		free(c);
	}
}

/* --- the link --- */

static int
greet(struct remote *r)
{
	/* With twice its own timeout, the mover is the first to give up. */
	struct remote_call c = remote_call_of(r, (uint32_t)WIRE_VERSION, 2 * r->timeout_s);
	int rc = remote_call(&c, WIRE_HELLO);

	if (rc == 0)
		wire_rd_hello(&c.reply, &r->hello);
	rc = remote_call_end(&c, rc);
	return rc < 0 || (rc == 0 && r->hello.version != WIRE_VERSION) ? EPROTONOSUPPORT : rc;
}

int
remote_attach(const char *host, struct remote_pipes pipes, uint32_t timeout_s, struct remote **ret)
{
	struct remote *r = calloc(1, sizeof(*r));
	int rc;

	*ret = r;
	if (r == NULL)
		return ENOMEM;
	snprintf(r->host, sizeof(r->host), "%s", host);
	snprintf(r->silence, sizeof(r->silence), "it has not answered within %u seconds",
		 timeout_s);
	r->timeout_s = timeout_s;
	pthread_mutex_init(&r->lock, NULL);
	pthread_cond_init(&r->broke, NULL);
	list_init(&r->queued);
	list_init(&r->waiting);
	session_init(&r->sessions[r->session_nr++], pipes);
	r->sessions[0].state = SESSION_READY;
	r->wake_fd = eventfd(0, EFD_CLOEXEC);
	rc = r->wake_fd < 0 ? errno : pthread_create(&r->thread, NULL, link_run, r);
	r->has_thread = rc == 0;
	return rc != 0 ? rc : greet(r);
}

/* A busy machine delays some replies, so the shortest round trip counts. */
static uint64_t
trip_measure_ms(struct remote *r)
{
	uint64_t trip_ms = UINT64_MAX;

	for (int i = 0; i < TRIP_SAMPLES && trip_ms >= NEAR_TRIP_MS; i++) {
		const uint64_t sent_ms = monotonic_ms();
		uint64_t took_ms;

		if (remote_ask(r, WIRE_PING, (), ()) != 0)
			return 0;
		took_ms = monotonic_ms() - sent_ms;
		trip_ms = MIN(trip_ms, took_ms);
	}
	return trip_ms;
}

void
remote_sessions_add(struct remote *r, struct remote_login login)
{
	const uint64_t trip_ms = login.session_max > 1 ? trip_measure_ms(r) : 0;
	const uint32_t nr = (uint32_t)MIN(1 + trip_ms / TRIP_MS_PER_SESSION, login.session_max);

	if (trip_ms < NEAR_TRIP_MS || remote_ask(r, WIRE_INVITE, (), (r->invitation)) != 0)
		return;
	r->login = login;
	r->wanted_nr = nr;
	eventfd_write(r->wake_fd, 1);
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
		session_end(&r->sessions[0], true);
	}
	if (r->wake_fd >= 0)
		close(r->wake_fd);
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
