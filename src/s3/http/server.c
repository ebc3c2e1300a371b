/*
 * Connections. The main thread accepts them and deals them out to the workers. A worker runs
 * libmicrohttpd as one more source of its client context's event loop, and each request as a job.
 * A connection is suspended while it has to wait for its job.
 */
#include <ctype.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <sys/socket.h>

#include <linux/tcp.h>
#include <microhttpd.h>

#include "base/list.h"
#include "base/time_units.h"
#include "s3/http/certificate.h"
#include "s3/http/request.h"

enum {
	CONNECTION_BYTES = 128 << 10, /* libmicrohttpd's buffer */
	HEADERS_MAX = 256,
	SEND_BYTES = 256 << 10,
	DISCARD_MAX = 1 << 20, /* of the body of a stranger's request */
	BYTES_PER_S_MIN = 1024,
	END_S = 10,
	LONG_SLEEP_S = DAY_S,
};

struct worker {
	struct gateway *gw;
	void (*handle)(struct request *r);
	struct MHD_Daemon *daemon;
	int pipe[2]; /* accepted sockets */
	_Atomic uint32_t piped_nr, connection_nr;
	struct list connections; /* in the order of their last request */
	struct dc_job *watchdog;
	int work_nr; /* callbacks in this turn of the loop */
};

struct connection {
	struct list link;
	struct worker *worker;
	struct MHD_Connection *mhd;
	struct request *request; /* NULL: it is idle, or sends headers */
	char *target;
	bool suspended, closing;
	uint64_t since_ns, moved_bytes; /* the present period of the timeout */
	uint64_t acked_bytes;           /* when connection_drains() last looked */
};

/* --- between a request's job and its connection --- */

static void
period_begin(struct connection *c)
{
	c->since_ns = monotonic_ns();
	c->moved_bytes = 0;
}

static void
connection_moved(struct connection *c, bool sent, size_t bytes)
{
	struct gateway *gw = c->worker->gw;

	metrics_count_bytes(gw, sent, bytes);
	c->moved_bytes += bytes;
	if (c->moved_bytes >= (uint64_t)BYTES_PER_S_MIN * gw->conf.timeout_s)
		period_begin(c);
}

static enum MHD_Result
connection_suspend(struct connection *c)
{
	if (!c->suspended)
		MHD_suspend_connection(c->mhd);
	c->suspended = true;
	return MHD_YES;
}

static void
connection_resume(struct connection *c)
{
	if (c == NULL || !c->suspended)
		return;
	c->suspended = false;
	period_begin(c);
	MHD_resume_connection(c->mhd);
}

/* A sleep inside libdfs must not end early. */
static void
job_wake(struct request *r)
{
	if (r->waiting)
		dc_job_wake(r->job);
}

void
request_resume(struct request *r)
{
	connection_resume(r->conn);
}

void
request_wait(struct request *r)
{
	connection_resume(r->conn);
	r->waiting = true;
	dc_sleep(LONG_SLEEP_S * SECOND_NS);
	r->waiting = false;
}

/* libdfs moves the chunks of one block in parallel. Few transfers therefore get large blocks, and
 * many get small ones, which bounds the memory. user_max is for every eight threads. */
static const struct {
	size_t bytes;
	uint64_t transfer_bytes_min;
	uint32_t user_max;
} block_sizes[BLOCK_SIZES] = {
    {8 << 20, 32 << 20, 6},
    {1 << 20, 256 << 10, 48},
    {256 << 10, 0, UINT32_MAX},
};

size_t
request_block_bytes(struct request *r, uint64_t transfer_bytes)
{
	const uint32_t scale = max(r->gw->conf.thread_nr / 8, 1);

	for (uint32_t i = 0; r->block_users == NULL; i++) {
		if (transfer_bytes < block_sizes[i].transfer_bytes_min ||
		    atomic_load(&r->gw->block_users[i]) / scale >= block_sizes[i].user_max)
			continue;
		r->block_bytes = block_sizes[i].bytes;
		r->block_users = &r->gw->block_users[i];
		atomic_fetch_add(r->block_users, 1);
	}
	return min(transfer_bytes, r->block_bytes);
}

/* It ends when both the job and the connection are done with it. */
static void
request_release(struct request *r)
{
	if (r->job != NULL || r->conn != NULL)
		return;
	if (r->block_users != NULL)
		atomic_fetch_sub(r->block_users, 1);
	atomic_fetch_sub(&r->gw->request_nr, 1);
	body_fini(&r->body);
	pairs_fini(&r->headers);
	pairs_fini(&r->query);
	pairs_fini(&r->reply.headers);
	pairs_fini(&r->reply.cors);
	text_fini(&r->reply.body);
	free(r->bucket_name);
	free(r->path);
	free(r->target);
	free(r);
}

static int
request_run(void *arg)
{
	struct request *r = arg;

	if (r->conn != NULL)
		r->conn->worker->handle(r);
	r->body.wanted = false;
	reply_finish(r);
	connection_resume(r->conn);
	body_hasher_wait(&r->body);
	bucket_putp(&r->bucket);
	r->job = NULL;
	request_release(r);
	return 0;
}

/* --- libmicrohttpd's callbacks --- */

static struct connection *
connection_of(struct MHD_Connection *mhd)
{
	return MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

/* libmicrohttpd would decode the target by rules of its own. */
static void *
on_target(void *arg, const char *target, struct MHD_Connection *mhd)
{
	struct connection *c = connection_of(mhd);

	free(c->target);
	c->target = must(strdup(or_empty(target)));
	return NULL;
}

static enum MHD_Result
on_header(void *arg, enum MHD_ValueKind kind, const char *name, const char *value)
{
	CLEANUP(freep)
	char *lower = lower_case(must(strdup(name)));
	CLEANUP(freep)
	char *trimmed = must(strdup(or_empty(value)));
	struct request *r = arg;
	size_t len = strlen(trimmed);

	while (len > 0 && isblank((uint8_t)trimmed[len - 1]))
		trimmed[--len] = '\0';
	r->header_bytes += strlen(name) + len + 4;
	for (uint32_t i = 0; i < r->headers.nr; i++) {
		struct text joined = {0};

		if (!equal(r->headers.v[i].name, lower))
			continue;
		text_printf(&joined, "%s,%s", r->headers.v[i].value, trimmed);
		free(r->headers.v[i].value);
		r->headers.v[i].value = joined.s;
		return MHD_YES;
	}
	pairs_add(&r->headers, lower, trimmed);
	return MHD_YES;
}

static struct request *
request_begin(struct connection *c, const char *method)
{
	struct request *r = must(calloc(1, sizeof(*r)));

	r->gw = c->worker->gw;
	r->began_ns = r->reply.spoke_ns = monotonic_ns();
	r->target = steal_ptr(c->target);
	r->header_bytes = strlen(r->target);
	r->key = "";
	r->reply.status = MHD_HTTP_OK;
	snprintf(r->method, sizeof(r->method), "%s", method);
	snprintf(r->id, sizeof(r->id), "%016" PRIX64, dc_random());
	if (MHD_get_connection_values(c->mhd, MHD_HEADER_KIND, NULL, NULL) > HEADERS_MAX)
		r->header_bytes = SIZE_MAX;
	else
		MHD_get_connection_values(c->mhd, MHD_HEADER_KIND, on_header, r);
	if (header(r, "transfer-encoding") != NULL || r->header_bytes == SIZE_MAX)
		r->body.size = SIZE_UNKNOWN;
	else
		decimal_parse(header(r, "content-length"), &r->body.size);
	r->body.present = r->body.size != 0;
	r->expects_continue = header(r, "expect") != NULL;
	atomic_fetch_add(&r->gw->request_nr, 1);
	if (dc_job_spawn(request_run, r, &r->job) != 0) {
		request_release(r);
		return NULL;
	}
	r->conn = c;
	period_begin(c);
	return r;
}

static ssize_t
on_read(void *arg, uint64_t pos, char *buf, size_t room)
{
	struct request *r = arg;
	struct reply *reply = &r->reply;
	size_t len = min(room, reply->block_len);

	r->conn->worker->work_nr++;
	if (reply->broken)
		return MHD_CONTENT_READER_END_WITH_ERROR;
	if (len == 0 && reply->ended)
		return reply->size == SIZE_UNKNOWN ? MHD_CONTENT_READER_END_OF_STREAM
						   : MHD_CONTENT_READER_END_WITH_ERROR;
	if (len == 0) {
		connection_suspend(r->conn);
		return 0;
	}
	memcpy(buf, reply->block, len);
	reply->block += len;
	reply->block_len -= len;
	connection_moved(r->conn, true, len);
	if (reply->block_len == 0)
		job_wake(r);
	return (ssize_t)len;
}

static enum MHD_Result
reply_queue(struct request *r)
{
	struct reply *reply = &r->reply;
	struct MHD_Response *response;
	enum MHD_Result result;

	if (reply->queued)
		return MHD_YES;
	if (reply->streamed)
		response = MHD_create_response_from_callback(
		    reply->size, min(reply->size, SEND_BYTES - 1) + 1, on_read, r, NULL);
	else
		response = MHD_create_response_from_buffer(reply->body.len, reply->body.s,
							   MHD_RESPMEM_PERSISTENT);
	if (response == NULL)
		return MHD_NO;
	if (!reply->streamed)
		connection_moved(r->conn, true, reply->body.len);
	MHD_add_response_header(response, "x-amz-request-id", r->id);
	pairs_copy(&reply->headers, &reply->cors, "");
	/* libmicrohttpd refuses an empty value, and one with a line break. */
	for (const struct pair *h = reply->headers.v; h < reply->headers.v + reply->headers.nr; h++)
		MHD_add_response_header(response, h->name, *h->value != '\0' ? h->value : " ");
	result = MHD_queue_response(r->conn->mhd, reply->status, response);
	MHD_destroy_response(response);
	reply->queued = true;
	period_begin(r->conn);
	return result;
}

/* A reply before the body closes the connection, and a client that is still sending may miss it. */
static enum MHD_Result
headers_answer(struct request *r)
{
	if (r->reply.ready && r->fault.status != 0 &&
	    (r->expects_continue || (!r->authenticated && r->body.size > DISCARD_MAX)))
		return reply_queue(r);
	r->admitted = !r->body.present || r->body.wanted || r->reply.ready;
	return r->admitted ? MHD_YES : connection_suspend(r->conn);
}

static enum MHD_Result
on_request(void *arg, struct MHD_Connection *mhd, const char *url, const char *method,
	   const char *version, const char *data, size_t *len, void **state)
{
	struct connection *c = connection_of(mhd);
	struct request *r;
	size_t taken;

	c->worker->work_nr++;
	if (c->request == NULL && (c->request = request_begin(c, method)) == NULL)
		return MHD_NO;
	r = c->request;
	if (!r->admitted)
		return headers_answer(r);
	if (data == NULL) {
		if (!r->body.received && r->body.wanted)
			job_wake(r);
		r->body.received = true;
		return r->reply.ready ? reply_queue(r) : connection_suspend(c);
	}
	taken = r->body.wanted ? body_feed(&r->body, data, *len) : *len;
	connection_moved(c, false, taken);
	*len -= taken;
	if (r->body.wanted && body_has_block(&r->body))
		job_wake(r);
	return *len > 0 ? connection_suspend(c) : MHD_YES;
}

static void
request_detach(struct connection *c)
{
	struct request *r = steal_ptr(c->request);

	if (r == NULL)
		return;
	r->conn = NULL;
	job_wake(r);
	request_release(r);
}

static void
on_completed(void *arg, struct MHD_Connection *mhd, void **state,
	     enum MHD_RequestTerminationCode why)
{
	struct connection *c = connection_of(mhd);

	request_detach(c);
	period_begin(c);
	list_del(&c->link);
	list_push_back(&c->worker->connections, &c->link);
}

static void
count_closed(struct worker *w)
{
	atomic_fetch_sub(&w->connection_nr, 1);
	atomic_fetch_sub(&w->gw->connection_nr, 1);
}

static void
on_connection(void *arg, struct MHD_Connection *mhd, void **context,
	      enum MHD_ConnectionNotificationCode code)
{
	struct connection *c = *context;
	struct worker *w = arg;

	if (code == MHD_CONNECTION_NOTIFY_STARTED) {
		c = *context = must(calloc(1, sizeof(*c)));
		c->worker = w;
		c->mhd = mhd;
		period_begin(c);
		if (list_empty(&w->connections) && w->watchdog != NULL)
			dc_job_wake(w->watchdog);
		list_push_back(&w->connections, &c->link);
		atomic_fetch_add(&w->connection_nr, 1);
		atomic_fetch_add(&w->gw->connection_nr, 1);
		return;
	}
	request_detach(c);
	list_del(&c->link);
	count_closed(w);
	free(c->target);
	free(c);
}

/* --- workers --- */

static int
connection_fd(const struct connection *c)
{
	return MHD_get_connection_info(c->mhd, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
}

/* The socket's buffer hides the progress of a client that reads a reply slowly. */
static bool
connection_drains(struct connection *c)
{
	uint64_t before = c->acked_bytes;
	struct tcp_info info = {0};
	socklen_t len = sizeof(info);

	if (c->request == NULL || !c->request->reply.queued ||
	    getsockopt(connection_fd(c), IPPROTO_TCP, TCP_INFO, &info, &len) != 0)
		return false;
	c->acked_bytes = info.tcpi_bytes_acked;
	return c->acked_bytes - before >= (uint64_t)BYTES_PER_S_MIN * c->worker->gw->conf.timeout_s;
}

static void
connection_close(struct connection *c)
{
	c->closing = true;
	shutdown(connection_fd(c), SHUT_RDWR);
}

/* libmicrohttpd misses the end of a stream that arrives together with the last data. The shutdown
 * makes epoll report the socket again, and loses no data. */
static void
connection_notice_end(const struct connection *c)
{
	struct pollfd p = {.fd = connection_fd(c), .events = POLLRDHUP};

	if (!c->suspended && poll(&p, 1, 0) > 0)
		shutdown(p.fd, SHUT_RD);
}

/* libmicrohttpd's own timeout would let a client stay by sending a byte now and then. */
static int
watchdog_run(void *arg)
{
	struct worker *w = arg;

	while (dc_sleep((list_empty(&w->connections) ? LONG_SLEEP_S : 1) * SECOND_NS) == 0) {
		list_for_each_entry (c, struct connection, link, &w->connections) {
			connection_notice_end(c);
			if (c->suspended || c->closing ||
			    monotonic_ns() - c->since_ns <= w->gw->conf.timeout_s * SECOND_NS)
				continue;
			if (connection_drains(c))
				period_begin(c);
			else
				connection_close(c);
		}
	}
	return 0;
}

/* At the limit, the connection that has been without a request for longest gives way. */
static bool
room_make(struct worker *w)
{
	if (atomic_load(&w->gw->connection_nr) <= w->gw->conf.connection_max)
		return true;
	list_for_each_entry (c, struct connection, link, &w->connections) {
		if (c->request == NULL && !c->closing) {
			connection_close(c);
			return true;
		}
	}
	return false;
}

static int
pipe_poll(void *arg)
{
	struct sockaddr_storage peer;
	socklen_t len = sizeof(peer);
	struct worker *w = arg;
	int fd;

	if (atomic_load(&w->piped_nr) == 0 || read(w->pipe[0], &fd, sizeof(fd)) != sizeof(fd))
		return 0;
	atomic_fetch_sub(&w->piped_nr, 1);
	if (getpeername(fd, (struct sockaddr *)&peer, &len) == 0 && room_make(w))
		MHD_add_connection(w->daemon, fd, (struct sockaddr *)&peer, len);
	else
		close(fd);
	count_closed(w); /* as a socket in the pipe */
	return 1;
}

static int
pipe_watch(void *arg)
{
	struct worker *w = arg;

	return dc_job_watch(w->pipe[0], pipe_poll, w);
}

static int
daemon_poll(void *arg)
{
	struct worker *w = arg;
	MHD_UNSIGNED_LONG_LONG wait_ms;

	w->work_nr = 0;
	MHD_run(w->daemon);
	return w->work_nr + (MHD_get_timeout(w->daemon, &wait_ms) == MHD_YES && wait_ms == 0);
}

static int
worker_job(void *arg)
{
	struct worker *w = arg;
	int rc = dc_job_spawn(watchdog_run, w, &w->watchdog);

	if (rc == 0)
		rc = dc_job_spawn(pipe_watch, w, NULL);
	if (rc == 0)
		rc =
		    dc_job_watch(MHD_get_daemon_info(w->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd,
				 daemon_poll, w);
	return rc;
}

static void *
worker_run(void *arg)
{
	say("a thread cannot serve: %s", d_errdesc(dc_job_launch(NULL, worker_job, arg)));
	_exit(1);
}

static int
worker_start(struct worker *w)
{
	const struct settings *conf = &w->gw->conf;
	unsigned int flags = MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME;
	struct MHD_OptionItem tls[] = {
	    {MHD_OPTION_HTTPS_CERT_CALLBACK, 0, (void *)certificate_give},
	    {MHD_OPTION_HTTPS_PRIORITIES, 0, "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2"},
	    {MHD_OPTION_END},
	};
	pthread_t thread;

	list_init(&w->connections);
	w->daemon = MHD_start_daemon(
	    conf->cert != NULL ? flags | MHD_USE_TLS : flags, 0, NULL, NULL, on_request, w,
	    MHD_OPTION_CONNECTION_LIMIT, 2 * conf->connection_max + 64,
	    MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)CONNECTION_BYTES,
	    MHD_OPTION_URI_LOG_CALLBACK, on_target, w, MHD_OPTION_NOTIFY_COMPLETED, on_completed, w,
	    MHD_OPTION_NOTIFY_CONNECTION, on_connection, w, MHD_OPTION_ARRAY,
	    conf->cert != NULL ? tls : tls + 2, MHD_OPTION_END);
	if (w->daemon == NULL)
		return ENOMEM;
	if (pipe2(w->pipe, O_CLOEXEC | O_NONBLOCK) != 0)
		return errno;
	return pthread_create(&thread, NULL, worker_run, w);
}

/* --- the main thread --- */

static void
socket_deal(struct gateway *gw, struct worker *workers, int fd)
{
	struct worker *w = workers;

	for (uint32_t i = 1; i < gw->conf.thread_nr; i++)
		if (atomic_load(&workers[i].connection_nr) < atomic_load(&w->connection_nr))
			w = &workers[i];
	atomic_fetch_add(&w->connection_nr, 1);
	atomic_fetch_add(&gw->connection_nr, 1);
	atomic_fetch_add(&w->piped_nr, 1);
	if (write(w->pipe[1], &fd, sizeof(fd)) != sizeof(fd)) {
		atomic_fetch_sub(&w->piped_nr, 1);
		count_closed(w);
		close(fd);
	}
}

int
server_start(struct gateway *gw, void (*handle)(struct request *r))
{
	int rc = 0;

	gw->workers = must(calloc(gw->conf.thread_nr, sizeof(*gw->workers)));
	for (uint32_t i = 0; rc == 0 && i < gw->conf.thread_nr; i++) {
		gw->workers[i].gw = gw;
		gw->workers[i].handle = handle;
		rc = worker_start(&gw->workers[i]);
	}
	return rc;
}

/* False: the signal ends the gateway. */
static bool
signal_take(const struct settings *conf, int fd)
{
	CLEANUP(text_fini)
	struct text why = {0};
	struct signalfd_siginfo info;

	if (read(fd, &info, sizeof(info)) != sizeof(info) || info.ssi_signo != SIGHUP)
		return false;
	if (conf->cert == NULL)
		say("SIGHUP: there is no certificate to read");
	else if (certificate_load(conf, &why))
		say("SIGHUP: new connections get the certificate in %s", conf->cert);
	else
		say("SIGHUP: the old certificate stays: %s", why.s);
	return true;
}

int
server_run(struct gateway *gw, int listener, const sigset_t *signals)
{
	struct pollfd fds[2] = {{.fd = listener, .events = POLLIN}, {.events = POLLIN}};

	fds[1].fd = signalfd(-1, signals, SFD_CLOEXEC);
	if (fds[1].fd < 0)
		return errno;
	while (poll(fds, 2, -1) < 0 || fds[1].revents == 0 || signal_take(&gw->conf, fds[1].fd)) {
		int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

		if (fd >= 0)
			socket_deal(gw, gw->workers, fd);
		else if (errno != EAGAIN)
			poll(NULL, 0, 10); /* until descriptors are free again */
	}
	close(listener);
	atomic_store(&gw->ending, true);
	for (int i = 0; i < END_S * 100 && atomic_load(&gw->request_nr) > 0; i++)
		poll(NULL, 0, 10);
	return 0;
}
