/*
 * The child's threads and handles.
 *
 * The threads of a session take turns at its input: each reads one request, executes it and writes
 * the reply. No queue exists, so the child holds at most one request and one reply for each thread.
 */
#include <pthread.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <unistd.h>

#include "mover/remote/child/child.h"

enum { THREADS_MAX = 16, GUEST_THREADS_MAX = 3, HANDLES_MAX = 1 << 20, SLOTS_MIN = 64 };

/* A handle's number is the slot's index, with its generation in the upper half. */
struct slot {
	struct handle *handle; /* NULL if the slot is free */
	uint32_t generation, next_free;
};

/* The input and output of one session. */
struct stream {
	struct child *child;
	int out_fd;
	pthread_mutex_t out_lock;
	atomic_bool ended;
	atomic_uint idle_nr;
	uint32_t thread_max;

	pthread_mutex_t in_lock; /* guards these */
	FILE *in;
	bool malformed;
	pthread_t threads[THREADS_MAX - 1];
	uint32_t thread_nr;
};

struct child {
	const struct extras *extras;
	struct stream first;   /* when this session ends, so does the child */
	atomic_uint timeout_s; /* how long the mover may be silent, or 0 for ever */
	atomic_bool invites;
	struct invitation invitation;
	atomic_int host_fd; /* a socket to the child that this process has joined, or -1 */

	pthread_mutex_t slot_lock; /* guards the rest */
	struct slot *slots;
	uint32_t slot_nr, first_free; /* first_free equals slot_nr if none is free */
};

/* --- handles --- */

static int
handle_put(struct handle *h)
{
	int first_rc = 0;

	while (h != NULL && --h->ref_nr == 0) {
		struct handle *parent = h->parent;
		const int rc = h->release(h);

		first_rc = first_rc != 0 ? first_rc : rc;
		free(h);
		h = parent;
	}
	return first_rc;
}

/* Get a reference to the handle with this number. With `removes`, its slot is freed, and the caller
 * gets the slot's reference. */
static struct handle *
handle_get(struct child *c, uint64_t number, bool removes)
{
	const uint32_t idx = (uint32_t)number;
	struct handle *h = NULL;

	pthread_mutex_lock(&c->slot_lock);
	if (idx < c->slot_nr && c->slots[idx].generation == number >> 32)
		h = c->slots[idx].handle;
	if (h != NULL && removes) {
		c->slots[idx].handle = NULL;
		c->slots[idx].next_free = c->first_free;
		c->first_free = idx;
	} else if (h != NULL) {
		h->ref_nr++;
	}
	pthread_mutex_unlock(&c->slot_lock);
	return h;
}

static bool
slots_grow_locked(struct child *c)
{
	const uint32_t nr = c->slot_nr == 0 ? SLOTS_MIN : 2 * c->slot_nr;
	struct slot *slots = nr <= HANDLES_MAX ? realloc(c->slots, nr * sizeof(*slots)) : NULL;

	if (slots == NULL)
		return false;
	for (uint32_t i = c->slot_nr; i < nr; i++)
		slots[i] = (struct slot){.next_free = i + 1};
	c->slots = slots;
	c->slot_nr = nr;
	return true;
}

/* Give a handle a slot, and return its number, or 0 if no slot is left. */
static uint64_t
slot_take(struct child *c, struct handle *h)
{
	uint64_t number = 0;

	pthread_mutex_lock(&c->slot_lock);
	if (c->first_free < c->slot_nr || slots_grow_locked(c)) {
		struct slot *s = &c->slots[c->first_free];

		s->generation = s->generation % UINT32_MAX + 1;
		s->handle = h;
		number = (uint64_t)s->generation << 32 | c->first_free;
		c->first_free = s->next_free;
	}
	pthread_mutex_unlock(&c->slot_lock);
	return number;
}

int
handle_reply(struct request *q, struct handle *h)
{
	struct handle *copy = malloc(sizeof(*copy)), *parent = h->parent;
	uint64_t number;

	if (parent != NULL) {
		h->poh = parent->poh;
		if (parent->kind != HANDLE_POOL)
			h->coh = parent->coh;
		if (parent->dfs != NULL) {
			h->dfs = parent->dfs;
			h->access = parent->access;
		}
	}
	if (copy == NULL) {
		h->release(h);
		return ENOMEM;
	}
	memcpy(copy, h, sizeof(*copy));
	copy->ref_nr = 1;
	if (parent != NULL)
		parent->ref_nr++;
	number = slot_take(q->child, copy);
	if (number == 0) {
		handle_put(copy);
		return EMFILE;
	}
	codec_wr_u64(&q->reply, number);
	return 0;
}

struct handle *
request_handle(struct request *q, unsigned kinds)
{
	const uint64_t number = codec_rd_u64(&q->args);
	struct handle *h =
	    q->held_nr < REQUEST_HANDLES_MAX ? handle_get(q->child, number, false) : NULL;

	if (h != NULL)
		q->held[q->held_nr++] = h;
	if (h != NULL && (h->kind & kinds) != 0)
		return h;
	codec_rd_fail(&q->args);
	return NULL;
}

int
request_end(struct request *q)
{
	return codec_rd_end(&q->args) == 0 ? 0 : EPROTO;
}

/* --- requests --- */

static int
op_hello(struct request *q)
{
	const struct extras *x = q->extras;
	struct wire_hello hello = {
	    .version = WIRE_VERSION,
	    .caps = (x->check_permissions != NULL ? WIRE_CAP_OURS : 0) |
		    (x->link != NULL ? WIRE_CAP_HARD_LINKS : 0) |
		    (x->create_as != NULL ? WIRE_CAP_SPECIAL : 0) | WIRE_CAP_HOLES |
		    WIRE_CAP_READ_SPARSE | (x->create_charged != NULL ? WIRE_CAP_CHARGES : 0),
	    .uid = geteuid(),
	    .gid = getegid(),
	};
	const int group_nr = getgroups(WIRE_GROUPS_MAX, hello.groups);

	/* A later version may add arguments. */
	if (codec_rd_u32(&q->args) < WIRE_VERSION)
		return EPROTONOSUPPORT;
	if (codec_rd_left(&q->args) > 0)
		q->child->timeout_s = codec_rd_u32(&q->args);
	alarm(q->child->timeout_s);
	hello.group_nr = group_nr > 0 ? (uint32_t)group_nr : 0;
	wire_wr_hello(&q->reply, &hello);
	return 0;
}

static int
op_release(struct request *q)
{
	struct handle *h = handle_get(q->child, q->number, true);

	return h != NULL ? handle_put(h) : EPROTO;
}

static void guest_serve(struct child *c, FILE *in, int out_fd);

static int
op_invite(struct request *q)
{
	struct child *c = q->child;
	const int rc = atomic_exchange(&c->invites, true)
			   ? EALREADY
			   : invitation_open(&c->invitation, c, guest_serve);

	codec_wr_uuid(&q->reply, c->invitation.id);
	return rc;
}

/* From now on the other child reads this input, and this process only waits for its end. */
static int
op_join(struct request *q)
{
	struct child *c = q->child;
	uuid_t id;
	int fd = -1, rc = request_read(q, id);

	if (rc == 0)
		rc = invitation_follow(id, fileno(c->first.in), c->first.out_fd, &fd);
	c->host_fd = fd;
	c->first.ended = true;
	return rc;
}

static const struct child_op link_ops[] = {
    {WIRE_HELLO, op_hello, OP_MORE},   {WIRE_RELEASE, op_release, OP_NUMBER},
    {WIRE_PING, request_end, OP_MORE}, {WIRE_INVITE, op_invite},
    {WIRE_JOIN, op_join, OP_MORE},     {0},
};
static const struct child_op *const op_tables[] = {link_ops, container_ops, file_ops, move_ops};

static int
op_run(struct request *q, const struct child_op *op)
{
	const unsigned kinds = op->takes & (OP_NAME - 1);

	if (kinds != 0 && (q->at = request_handle(q, kinds)) == NULL)
		return EPROTO;
	if (op->takes & OP_NAME)
		wire_read(&q->args, &q->name);
	if (op->takes & OP_NUMBER)
		q->number = codec_rd_u64(&q->args);
	if (op->takes & OP_LEN)
		q->len = codec_rd_varint_max(&q->args, WIRE_DATA_MAX);
	if (op->takes & OP_DATA)
		q->data = wire_rd_rest(&q->args, &q->len);
	return (op->takes & OP_MORE) == 0 && request_end(q) != 0 ? EPROTO : op->fn(q);
}

/* The handles are put before the reply, so that a release which follows it is their last use. */
static int
request_run(struct request *q, uint32_t op)
{
	int rc = ENOSYS;

	for (size_t i = 0; i < countof(op_tables); i++)
		for (const struct child_op *row = op_tables[i]; row->fn != NULL; row++)
			if (row->op == op)
				rc = op_run(q, row);
	while (q->held_nr > 0)
		handle_put(q->held[--q->held_nr]);
	if (rc == 0 && codec_wr_err(&q->reply) != 0)
		rc = codec_wr_err(&q->reply) == -DER_NOMEM ? ENOMEM : E2BIG;
	return rc;
}

static bool
all_write(int fd, struct iovec *iov, int nr)
{
	while (nr > 0) {
		ssize_t done = writev(fd, iov, nr);

		if (done < 0 && errno == EINTR)
			continue;
		if (done < 0)
			return false;
		for (; nr > 0 && (size_t)done >= iov->iov_len; iov++, nr--)
			done -= (ssize_t)iov->iov_len;
		if (nr > 0)
			*iov = (struct iovec){(uint8_t *)iov->iov_base + done, iov->iov_len - done};
	}
	return true;
}

/* Once a reply cannot be written the mover is gone, and what it has still sent is not executed. */
static void
reply_write(struct stream *s, uint32_t id, int status, const struct codec_wr *reply)
{
	const size_t len = status == 0 ? reply->len : 0;
	uint8_t header[WIRE_HEADER_BYTES];

	wire_header_encode((struct wire_header){(uint32_t)len, id, status}, header);
	pthread_mutex_lock(&s->out_lock);
	if (!all_write(s->out_fd, (struct iovec[]){{header, sizeof(header)}, {reply->base, len}},
		       2))
		s->ended = true;
	pthread_mutex_unlock(&s->out_lock);
}

/* Returns the body, or NULL at the end. */
static void *
request_read_locked(struct stream *s, struct wire_header *ret)
{
	uint8_t header[WIRE_HEADER_BYTES];
	void *body = NULL;

	if (!s->ended && fread(header, sizeof(header), 1, s->in) == 1) {
		s->malformed = !wire_header_decode(header, ret);
		body = s->malformed ? NULL : malloc(ret->body_bytes + 1);
	}
	if (body != NULL && fread(body, 1, ret->body_bytes, s->in) == ret->body_bytes &&
	    !s->child->first.ended) {
		/* The signal ends a child whose mover is gone, even if all its threads are blocked.
		 */
		alarm(s->child->timeout_s);
		return body;
	}
	s->ended = true;
	free(body);
	return NULL;
}

static void *
thread_run(void *arg)
{
	struct stream *s = arg;

	for (;;) {
		struct request q = {.extras = s->child->extras, .child = s->child};
		struct wire_header h = {0};
		void *body;

		s->idle_nr++;
		pthread_mutex_lock(&s->in_lock);
		body = request_read_locked(s, &h);
		if (--s->idle_nr == 0 && body != NULL && h.code != WIRE_JOIN &&
		    s->thread_nr + 1 < s->thread_max &&
		    pthread_create(&s->threads[s->thread_nr], NULL, thread_run, s) == 0)
			s->thread_nr++;
		pthread_mutex_unlock(&s->in_lock);
		if (body == NULL)
			return NULL;
		codec_rd_init(&q.args, body, h.body_bytes);
		codec_wr_init(&q.reply, WIRE_BODY_MAX);
		reply_write(s, h.id, request_run(&q, (uint32_t)h.code), &q.reply);
		codec_wr_fini(&q.reply);
		free(body);
		/* Finish the work that libdfs has left for later. It would stand still while this
		 * thread waits for input. */
		if (s->child->extras->later_wait != NULL)
			s->child->extras->later_wait(0);
	}
}

static void
stream_serve(struct stream *s)
{
	pthread_mutex_init(&s->out_lock, NULL);
	pthread_mutex_init(&s->in_lock, NULL);
	thread_run(s);
	for (uint32_t i = 0; i < s->thread_nr; i++)
		pthread_join(s->threads[i], NULL);
}

/* The window of ssh admits only two large requests at a time, so a few threads are enough. */
static void
guest_serve(struct child *c, FILE *in, int out_fd)
{
	stream_serve(&(struct stream){
	    .child = c, .in = in, .out_fd = out_fd, .thread_max = GUEST_THREADS_MAX});
}

bool
child_serve(FILE *in, int out_fd, const struct extras *extras)
{
	struct child c = {
	    .extras = extras,
	    .first = {.child = &c, .in = in, .out_fd = out_fd, .thread_max = THREADS_MAX},
	    .host_fd = -1,
	    .slot_lock = PTHREAD_MUTEX_INITIALIZER,
	};

	c.first.ended =
	    !all_write(out_fd, &(struct iovec){(void *)WIRE_MAGIC, WIRE_MAGIC_BYTES}, 1);
	stream_serve(&c.first);
	invitation_close(&c.invitation);
	if (c.host_fd >= 0)
		invitation_leave(c.host_fd);
	for (uint32_t i = 0; i < c.slot_nr; i++)
		handle_put(c.slots[i].handle);
	free(c.slots);
	alarm(0);
	return !c.first.malformed;
}
