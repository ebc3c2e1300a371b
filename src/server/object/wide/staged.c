/*
 * The members' half of staging: the data of an update that has no epoch yet.
 *
 * The handler of OPC_DTX_STAGE receives the data, writes it to the drive, and stays until a prepare
 * has used it or the leader has left. No index or log names that data. A prepare uses it only if
 * the two messages are equal behind their heads, and otherwise gets its data as always.
 */
#include <string.h>

#include <daos_errno.h>

#include "net/rpc/rpc_alive.h"
#include "server/object/wide/cut.h"
#include "server/object/wide/order.h"
#include "store/vos/vos_stream.h"

enum { LOOK_MS = 50, KEEP_MS = 4000 };

struct message {
	struct obj_head head;
	const uint8_t *rest;
	size_t rest_len;
	bool is_only_head;
};

struct staged {
	struct list link; /* until a prepare takes it */
	struct message message;
	struct cont_shard *cont;
	struct vos_update *up;     /* NULL: the data has not come */
	struct co_future received; /* or that has failed */
	struct co_future used;
};

static struct message
message_of(const uint8_t *body, size_t len)
{
	struct message m;
	struct codec_rd rd;

	codec_rd_init(&rd, body, len);
	obj_head_decode(&rd, &m.head);
	m.rest = rd.p;
	m.rest_len = codec_rd_left(&rd);
	m.is_only_head = codec_rd_end(&rd) == 0;
	return m;
}

static bool
has_same_head(const struct message *a, const struct message *b)
{
	return a->head.seq == b->head.seq && a->head.client[0] == b->head.client[0] &&
	       a->head.client[1] == b->head.client[1] && a->head.oid.hi == b->head.oid.hi &&
	       a->head.oid.lo == b->head.oid.lo && a->head.shard == b->head.shard;
}

static bool
is_same(const struct message *a, const struct message *b)
{
	return has_same_head(a, b) && a->rest_len == b->rest_len &&
	       memcmp(a->rest, b->rest, a->rest_len) == 0;
}

struct staged *co_fn
obj_staged_get(struct obj_svc *svc, const struct cont_shard *cont, const uint8_t *body, size_t len,
	       struct vos_update **ret_up)
{
	struct message message;
	struct list *pos;

	if (list_empty(&svc->wide.staged))
		return NULL;
	message = message_of(body, len);
	list_for_each (pos, &svc->wide.staged) {
		struct staged *s = list_entry(pos, struct staged, link);

		if (!is_same(&s->message, &message))
			continue;
		list_del(&s->link);
		(void)co_future_wait(&s->received, 0);
		if (s->up == NULL || s->cont != cont) {
			obj_staged_put(s);
			return NULL;
		}
		*ret_up = s->up;
		s->up = NULL;
		return s;
	}
	return NULL;
}

void
obj_staged_put(struct staged *staged)
{
	co_future_complete(&staged->used, 0);
}

/* End a stage after its transfer. */
static void co_fn
stage_drop(struct obj_svc *svc, const struct message *message)
{
	list_for_each_entry (s, struct staged, link, &svc->wide.staged) {
		if (has_same_head(&s->message, message)) {
			list_del(&s->link);
			(void)co_future_wait(&s->received, 0);
			obj_staged_put(s);
			return;
		}
	}
}

static bool
is_awaited(const struct staged *s, const struct rpc_in *in)
{
	return s->up != NULL && !rpc_caller_has_left(in) && !s->cont->dead &&
	       s->cont->pool->state == POOL_SHARD_OPEN;
}

/* A prepare that has taken it relies on this coroutine's memory, so that is always waited for. */
static void co_fn
use_await(struct obj_svc *svc, const struct rpc_in *in, struct staged *s)
{
	const uint64_t until_ns = xs_now_ns(svc->xs) + KEEP_MS * MS_NS;

	co_future_complete(&s->received, 0);
	while (!list_empty(&s->link) && is_awaited(s, in) && xs_now_ns(svc->xs) < until_ns)
		(void)co_future_wait(&s->used, xs_now_ns(svc->xs) + LOOK_MS * MS_NS);
	if (list_empty(&s->link))
		(void)co_future_wait(&s->used, 0);
	list_del(&s->link);
}

void
obj_stage_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct obj_scratch scratch;
	struct obj_sums_in sums;
	struct staged s = {.message = message_of(in->body, in->body_len)};
	uint64_t bytes, taken;
	struct obj_rw m;
	uint8_t hold;
	int rc;

	if (s.message.is_only_head) {
		stage_drop(svc, &s.message);
		rpc_reply(in, 0, NULL, 0);
		return;
	}
	obj_scratch_init(&scratch);
	list_init(&s.link);
	co_future_init(&s.received);
	co_future_init(&s.used);
	rc = obj_rw_decode(in->body, in->body_len, &scratch, &m);
	if (rc == 0 && (m.deltas != NULL || m.bulk == NULL))
		rc = -DER_INVAL;
	if (rc != 0) {
		obj_scratch_fini(&scratch);
		rpc_reply(in, rc, NULL, 0);
		return;
	}
	list_push_back(&svc->wide.staged, &s.link);
	rc = obj_keep_check(&m, &hold, &bytes)
		 ?: obj_begin_cont(svc, in, &m.head, CAP_WRITE, &s.cont);
	if (rc == 0 && obj_order_room_take(svc, bytes)) {
		taken = byte_sem_get(&svc->member_bufs, bytes);
		rc = obj_keep_receive(svc, in, &m, s.cont, bytes, hold, &sums, &s.up);
		if (rc == 0)
			vos_update_write_ahead(s.up);
		use_await(svc, in, &s);
		vos_update_cancel(s.up);
		if (rc == 0)
			obj_sums_end(&sums);
		byte_sem_put(&svc->member_bufs, taken);
		obj_order_room_put(svc, bytes);
	} else {
		use_await(svc, in, &s);
	}
	obj_scratch_fini(&scratch);
	obj_finish(svc, in, s.cont, rc, NULL);
}
