/* The requests that dfuse has read and not answered. */
#include <string.h>
#include <sys/param.h>
#include <sys/uio.h>
#include <unistd.h>

#include "posix/fuse/serve/serve.h"
#include "posix/fuse/takeover/takeover.h"

/* Of Linux 6.9: the notification, and the mark in the id of a request that comes again. */
enum { NOTIFY_RESEND = 7 };
#define UNIQUE_RESENT (1ULL << 63)
/* The mark that turns the id of a request into that of its interrupt. */
#define UNIQUE_INTERRUPT 1ULL

enum {
	BUCKET_NR = 1024,
	STARTS_MAX = 64, /* a request that has not come again after so many was answered */
};

struct bucket {
	_Alignas(CACHE_LINE_BYTES) pthread_mutex_t lock;
	void *first; /* struct saved_request, linked by head.local */
};

static struct {
	struct bucket buckets[BUCKET_NR];
	_Atomic uint32_t nr;
} journal = {.buckets = {[0 ... BUCKET_NR - 1] = {.lock = PTHREAD_MUTEX_INITIALIZER}}};

/* The record into which this thread reads, until a request that needs an answer keeps it. */
static _Thread_local struct saved_request *arrival;

static struct bucket *
bucket_of(uint64_t unique)
{
	return &journal.buckets[unique / 2 % BUCKET_NR];
}

static bool
needs_answer(uint32_t opcode)
{
	return opcode != 0 && opcode != FUSE_FORGET && opcode != FUSE_BATCH_FORGET &&
	       opcode != FUSE_INTERRUPT && opcode != FUSE_INIT;
}

/* Nobody would hear of a failed release, and a replacement leaves those that wait for locks. The
 * state may still have a lock that a request has given up. */
static bool
is_replayed(uint32_t opcode)
{
	return opcode == FUSE_RELEASE || opcode == FUSE_RELEASEDIR || opcode == FUSE_SETLKW ||
	       opcode == FUSE_SETLK || opcode == FUSE_FLUSH;
}

static void **
link_of_locked(uint64_t unique)
{
	void **link = &bucket_of(unique)->first;
	struct saved_request *s;

	while ((s = *link) != NULL &&
	       (s->request.in.unique | UNIQUE_RESENT) != (unique | UNIQUE_RESENT))
		link = &s->head.local;
	return link;
}

/* The kernel can give up between two pages when the reader is killed, so the request lies in one.
 */
static struct saved_request *
arrival_create(void)
{
	struct saved_request *s = record_alloc(sizeof(*s));
	const size_t page_bytes = getpagesize();

	if (s == NULL)
		return NULL;
	if (record_off(&s->request) % page_bytes + sizeof(s->request) > page_bytes) {
		struct saved_request *other = arrival_create();

		record_free(s);
		return other;
	}
	s->start_nr = state_get()->start_nr;
	s->head.kind = RECORD_REQUEST;
	return s;
}

/* Read a request into buf, so that its beginning is also at head. */
static ssize_t
read_through(void *head, size_t head_bytes, char *buf, size_t bytes)
{
	const struct iovec iov[] = {{head, head_bytes}, {buf + head_bytes, bytes - head_bytes}};
	const ssize_t len = readv(state_get()->device_fd, iov, 2);

	memcpy(buf, head, head_bytes);
	return len;
}

/* A kernel that cannot resend writes the request straight into its record. Otherwise a crash right
 * after the read would lose it, and with a release the end of a lock. A full state has room only
 * for the header. */
ssize_t
journal_read(uint32_t thread_idx, void *buf, size_t bytes)
{
	struct state *state = state_get();

	if (state->resends)
		return read(state->device_fd, buf, bytes);
	if (arrival == NULL)
		arrival = arrival_create();
	if (arrival == NULL)
		return read_through(&state->arriving[thread_idx], sizeof(*state->arriving), buf,
				    bytes);
	return read_through(&arrival->request, sizeof(arrival->request), buf, bytes);
}

struct saved_request *
journal_begin(const struct fuse_in_header *in)
{
	struct saved_request *s;
	void **link;

	if (!needs_answer(in->opcode))
		return NULL;
	pthread_mutex_lock(&bucket_of(in->unique)->lock);
	link = link_of_locked(in->unique);
	s = *link;
	if (s != NULL) {
		/* Only a predecessor's request comes again. */
		INVARIANT(s->start_nr != state_get()->start_nr &&
			  s->request.in.opcode == in->opcode && s->request.in.nodeid == in->nodeid);
		s->crash_nr++;
	} else if (arrival != NULL && arrival->request.in.unique == in->unique) {
		s = *link = arrival;
		arrival = NULL;
	} else if ((s = *link = record_alloc(sizeof(*s))) != NULL) {
		memcpy(&s->request, in, MIN(in->len, sizeof(s->request)));
	}
	if (s != NULL) {
		s->start_nr = state_get()->start_nr;
		s->head.kind = RECORD_REQUEST;
		journal.nr++;
	}
	pthread_mutex_unlock(&bucket_of(in->unique)->lock);
	return s;
}

/* Only a kernel that resends tells a successor which requests it still waits for. */
void
journal_answer(uint64_t unique, int code)
{
	struct saved_request *s;

	if (state_get()->resends)
		return;
	pthread_mutex_lock(&bucket_of(unique)->lock);
	s = *link_of_locked(unique);
	if (s != NULL && is_replayed(s->request.in.opcode)) {
		s->intent.answer_code = code;
		atomic_signal_fence(memory_order_seq_cst);
		s->intent.is_answered = true;
	}
	pthread_mutex_unlock(&bucket_of(unique)->lock);
}

void
journal_end(uint64_t unique)
{
	struct saved_request *s;
	void **link;

	pthread_mutex_lock(&bucket_of(unique)->lock);
	link = link_of_locked(unique);
	s = *link;
	if (s != NULL) {
		*link = s->head.local;
		journal.nr -= s->start_nr == state_get()->start_nr;
	}
	pthread_mutex_unlock(&bucket_of(unique)->lock);
	record_free(s);
}

uint32_t
journal_nr(void)
{
	return journal.nr;
}

bool
device_send(uint64_t unique, int code, const void *body, size_t bytes)
{
	struct fuse_out_header out = {.len = sizeof(out) + bytes, .error = code, .unique = unique};
	const struct iovec iov[] = {{&out, sizeof(out)}, {(void *)body, bytes}};

	return device_write(state_get()->device_fd, iov, 2) >= 0;
}

/* The predecessor may have read the request's interrupt. After EAGAIN the kernel sends that again,
 * if there was one. */
static void
replay(const struct fuse_in_header *in)
{
	device_send(in->unique | UNIQUE_INTERRUPT, -EAGAIN, NULL, 0);
	request_replay(in);
}

/* The kernel does not know the handle of an open that has failed, so the request becomes its
 * release. False: it has opened nothing. */
static bool
release_substitute(struct saved_request *s)
{
	const struct saved_handle *opened = s->intent.fh != 0 ? fh_record(s->intent.fh) : NULL;
	const struct fuse_release_in release = {.fh = s->intent.fh};
	struct fuse_in_header *in = &s->request.in;

	if (opened == NULL)
		return false;
	memcpy(s->request.body, &release, sizeof(release));
	in->len = sizeof(*in) + sizeof(release);
	in->nodeid = opened->node_id;
	atomic_signal_fence(memory_order_seq_cst);
	in->opcode = in->opcode == FUSE_OPENDIR ? FUSE_RELEASEDIR : FUSE_RELEASE;
	return true;
}

void
journal_resume(void)
{
	struct state *state = state_get();
	struct saved_request *s = NULL;

	while ((s = record_next(s, RECORD_REQUEST)) != NULL) {
		const struct fuse_in_header *in = &s->request.in;

		if (!needs_answer(in->opcode)) {
			record_free(s);
			continue;
		}
		if (state->resends ? state->start_nr - s->start_nr > STARTS_MAX
				   : !is_replayed(in->opcode) || s->intent.is_answered) {
			const int code = s->intent.is_answered ? s->intent.answer_code : -EIO;

			if (!device_send(in->unique, code, NULL, 0) || state->resends ||
			    !release_substitute(s)) {
				record_free(s);
				continue;
			}
		}
		*link_of_locked(in->unique) = s;
		if (!state->resends)
			replay(in);
	}
	if (state->resends) {
		device_send(0, NOTIFY_RESEND, NULL, 0);
		return;
	}
	for (const struct fuse_in_header *in = state->arriving;
	     in < state->arriving + STATE_THREAD_MAX; in++)
		if (needs_answer(in->opcode) && *link_of_locked(in->unique) == NULL)
			device_send(in->unique, -EIO, NULL, 0);
}
