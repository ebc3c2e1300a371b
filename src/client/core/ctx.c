/*
 * Contexts and the operations that run on them.
 *
 * A shared context is driven by whoever waits on it, one thread at a time: the driver marks it busy
 * and runs the loop, other waiting threads sleep on the condition and are woken when operations
 * complete or the driver leaves. A thread that starts an operation while somebody drives posts it
 * to the mailbox, which wakes the driver's loop if it sleeps.
 *
 * Completions are delivered by the driver between turns of the loop, on its own stack, because they
 * run code of the application, which may call back into the library.
 */
#define LOG_FACILITY "client"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/bounds.h"
#include "base/os/compat.h"
#include "base/time_units.h"
#include "client/core/client_internal.h"
#include "client/core/long_call.h"
#include "client/core/ms_endpoint.h"
#include "client/core/spare.h"
#include "client/lib/changes.h"
#include "client/lib/closing.h"
#include "net/rpc/rpc_silence.h"
#include "net/rpc/rpc_attended.h"
#include "net/rpc/rpc_start.h"
#include "net/rpc/rpc_stuck.h"
#include "runtime/turn.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/invariant.h"
#include "base/log.h"
#include "base/mem.h"
#include "runtime/fork_gen.h"
#include "runtime/workers.h"

constexpr size_t SPARE_BYTES_MIN = 64 << 10;
constexpr size_t SPARES_BYTES_MAX = 8 << 20;

/* The beginning of a buffer that is not in use. */
struct spare {
	struct spare *next;
	size_t bytes;
};

struct ctx_private {
	struct ctx ctx;                     /* first, so that freeing it frees all */
	struct rpc_ep *eps[CLIENT_NET_MAX]; /* by the client's networks; ctx.ep is one of them */
	uint32_t own_idx;
	struct spare *spares;
	size_t spares_bytes;
	pthread_t driver;      /* while it is busy */
	_Atomic bool in_call;  /* its thread waits in a blocking call */
	const struct op *call; /* that call, unless it has become a long one */
	uint64_t call_bytes;   /* what it has moved */
	uint64_t check_ns;     /* when a request next looks at the links */
};
enum { LINK_CHECK_NS = 1000000000 };

struct ctx_peer {
	struct hnode node;
	uint32_t rank;
	uint32_t tag;
	struct rpc_peer *peer;
	struct rpc_ep *ep;  /* of the peer */
	uint64_t doubt_ns;  /* until then */
	uint64_t doubt_ms;  /* the length of that */
	uint64_t silent_ns; /* when it was last found silent; 0 if it answered, but did not serve */
	uint64_t pinged_ns; /* the last ping since then */
	char uri[RPC_URI_MAX]; /* of tag 0 */
};
enum { DOUBT_MS = 1000, DOUBT_MAX_MS = 32000, DOUBT_OVER_MS = 60000 };
enum { BATCH_NS = 200000, BATCH_PAUSE = 8, BATCH_LATE_MAX = 10 };
enum { LAUNCH_NS = 1000000000 };

static void ctx_sweep(struct xs_msg *msg);

int
ctx_create(struct client *client, struct ctx **ret_ctx)
{
	struct xs_conf conf = {.name = "client", .env = client_env(client), .cpu = -1};
	struct ctx *ctx = (struct ctx *)mem_new(struct ctx_private);
	int rc;

	if (ctx == NULL)
		return -DER_NOMEM;
	rc = xs_create(&conf, &ctx->xs);
	if (rc != 0) {
		free(ctx);
		return rc;
	}
	ctx->client = client;
	ctx->fork_gen = fork_gen();
	env_rand_fill(client_env(client), ctx->incarnation, sizeof(ctx->incarnation));
	list_init(&ctx->idents);
	list_init(&ctx->shared);
	list_init(&ctx->done);
	list_init(&ctx->ops);
	list_init(&ctx->ended_tasks);
	htable_init(&ctx->peers);
	co_waitq_init(&ctx->left_end);
	ctx->sweep_msg.fn = ctx_sweep;
	pthread_mutex_init(&ctx->lock, NULL);
	pthread_mutex_init(&ctx->ev_lock, NULL);
	cond_init_monotonic(&ctx->cond);
	client_ctx_link(client, ctx);
	*ret_ctx = ctx;
	return 0;
}

/* --- network --- */

static int
ep_use(struct ctx *ctx, uint32_t idx)
{
	struct rpc_ep **ep = &container_of(ctx, struct ctx_private, ctx)->eps[idx];
	struct rpc_ep_conf conf = {.xs = ctx->xs};
	int rc = 0;

	if (*ep == NULL && (rc = client_net(ctx->client, idx, &conf.net)) == 0)
		rc = rpc_ep_open(&conf, ep);
	if (rc == 0)
		ctx->ep = *ep;
	return rc;
}

/*
 * The endpoint for the next attempt: on the context's own interface, or while that is down or
 * silent on the next one that works. A thread that stayed on a dead link would hold up other nodes,
 * because the other threads keep its delegations alive. Calls on the former endpoint fail, and are
 * repeated. A silent endpoint pings uri, unless that is NULL, so no call has to find out that it
 * works again.
 */
static struct rpc_ep *
ep_choose(void *arg, const char *uri)
{
	struct ctx *ctx = arg;
	struct ctx_private *p = container_of(ctx, struct ctx_private, ctx);
	const uint32_t nr = client_net_nr(ctx->client);
	struct rpc_ep *first = NULL;

	if (nr == 1 || xs_now_ns(ctx->xs) < p->check_ns)
		return ctx->ep;
	p->check_ns = xs_now_ns(ctx->xs) + LINK_CHECK_NS;
	for (uint32_t i = p->own_idx; i < p->own_idx + nr; i++) {
		if (!client_net_is_up(ctx->client, i % nr) || ep_use(ctx, i % nr) != 0)
			continue;
		if (!rpc_ep_is_silent(ctx->ep))
			return ctx->ep;
		client_net_say_silent(ctx->client, i % nr);
		if (uri != NULL)
			rpc_ep_ping(ctx->ep, uri);
		first = first != NULL ? first : ctx->ep;
	}
	if (first != NULL) /* the servers are silent, not the links */
		ctx->ep = first;
	return ctx->ep;
}

int
ctx_ep(struct ctx *ctx, struct rpc_ep **ret_ep)
{
	int rc;

	if (ctx->ep == NULL)
		container_of(ctx, struct ctx_private, ctx)->own_idx = client_net_turn(ctx->client);
	rc = ep_choose(ctx, NULL) != NULL ? 0 : ep_use(ctx, 0);
	if (rc == 0)
		*ret_ep = ctx->ep;
	else if (rc != -DER_NOMEM) /* a limit has been named */
		log_err("cannot open a network endpoint: " ERR_F, ERR_P(rc));
	return rc;
}

int
ctx_ms(struct ctx *ctx, struct ms_conn **ret_ms)
{
	struct rpc_ep *ep;
	int rc;

	if (ctx->ms == NULL) {
		rc = ctx_ep(ctx, &ep);
		if (rc == 0)
			rc = client_make_ms(ctx->client, ep, &ctx->ms);
		if (rc != 0)
			return rc;
		ms_conn_endpoint_from(ctx->ms, ep_choose, ctx);
	}
	*ret_ms = ctx->ms;
	return 0;
}

static int
peer_bind(struct ctx *ctx, struct ctx_peer *cp, const char *uri)
{
	char tag_uri[RPC_URI_MAX];
	struct rpc_peer *peer;
	struct rpc_ep *ep;
	int rc;

	if (strlen(uri) >= sizeof(cp->uri))
		return -DER_INVAL;
	rc = ctx_ep(ctx, &ep);
	if (rc == 0)
		rc = rpc_uri_of_tag(uri, cp->tag, tag_uri, sizeof(tag_uri));
	if (rc == 0)
		rc = rpc_peer_get(ep, tag_uri, &peer);
	if (rc != 0)
		return rc;
	if (cp->peer != NULL)
		rpc_peer_put(cp->peer);
	cp->peer = peer;
	cp->ep = ep;
	strcpy(cp->uri, uri);
	return 0;
}

static uint64_t
peer_hash(uint32_t rank, uint32_t tag)
{
	return hash_u64(((uint64_t)rank << 32) | tag);
}

static struct ctx_peer *
peer_find(struct ctx *ctx, uint32_t rank, uint32_t tag)
{
	return HTABLE_FIND(cp, struct ctx_peer, node, &ctx->peers, peer_hash(rank, tag),
			   cp->rank == rank && cp->tag == tag);
}

void
ctx_peer_doubt(struct ctx *ctx, uint32_t rank, uint32_t tag)
{
	struct ctx_peer *cp = peer_find(ctx, rank, tag);
	uint64_t now = xs_now_ns(ctx->xs);

	if (cp == NULL)
		return;
	if (cp->doubt_ms == 0 || now > cp->doubt_ns + DOUBT_OVER_MS * 1000000ull)
		cp->doubt_ms = DOUBT_MS;
	else if (cp->doubt_ns < now && cp->doubt_ms < DOUBT_MAX_MS)
		cp->doubt_ms *= 2;
	cp->doubt_ns = now + cp->doubt_ms * 1000000;
	/* An engine whose device hangs answers pings, so those prove nothing about it. */
	cp->silent_ns =
	    cp->peer != NULL && rpc_peer_heard_ns(cp->peer) + DOUBT_MS * MS_NS <= now ? now : 0;
}

bool
ctx_peer_doubted(struct ctx *ctx, uint32_t rank, uint32_t tag)
{
	struct ctx_peer *cp = peer_find(ctx, rank, tag);
	const uint64_t now = xs_now_ns(ctx->xs);

	if (cp == NULL || cp->doubt_ns <= now)
		return false;
	if (cp->silent_ns == 0 || cp->peer == NULL)
		return true;
	if (rpc_peer_heard_ns(cp->peer) > cp->silent_ns)
		return false;
	if (now >= max_u64(cp->silent_ns, cp->pinged_ns) + DOUBT_MS * MS_NS) {
		cp->pinged_ns = now;
		rpc_peer_greet(cp->peer);
	}
	return true;
}

int
ctx_peer(struct ctx *ctx, uint32_t rank, const char *uri, uint32_t tag, struct rpc_peer **ret_peer)
{
	struct ctx_peer *cp = peer_find(ctx, rank, tag);
	int rc;

	if (cp == NULL) {
		cp = mem_new(struct ctx_peer);
		if (cp == NULL)
			return -DER_NOMEM;
		cp->rank = rank;
		cp->tag = tag;
		htable_insert(&ctx->peers, &cp->node, peer_hash(rank, tag));
	}
	/* A rank that came back may have another address. */
	if (cp->peer == NULL || cp->ep != ep_choose(ctx, uri) || strcmp(cp->uri, uri) != 0) {
		rc = peer_bind(ctx, cp, uri);
		if (rc != 0)
			return rc;
	}
	*ret_peer = cp->peer;
	return 0;
}

void *
ctx_buf_get(struct ctx *ctx)
{
	void *buf = ctx->bufs;

	if (buf == NULL)
		return mem_alloc(CTX_BUF_BYTES);
	ctx->bufs = *(void **)buf;
	ctx->buf_nr--;
	return buf;
}

void
ctx_buf_put(struct ctx *ctx, void *buf)
{
	if (buf == NULL)
		return;
	if (ctx->buf_nr == CTX_BUF_KEEP) {
		free(buf);
		return;
	}
	*(void **)buf = ctx->bufs;
	ctx->bufs = buf;
	ctx->buf_nr++;
}

static struct spare *
spare_pop(struct ctx *ctx)
{
	struct ctx_private *p = container_of(ctx, struct ctx_private, ctx);
	struct spare *s = p->spares;

	if (s != nullptr) {
		p->spares = s->next;
		p->spares_bytes -= s->bytes;
	}
	return s;
}

/* One of another size goes, so the spares follow what the program writes. */
void *
ctx_spare_get(struct ctx *ctx, size_t bytes)
{
	struct spare *s = bytes >= SPARE_BYTES_MIN ? spare_pop(ctx) : nullptr;

	if (s != nullptr && s->bytes == bytes)
		return s;
	free(s);
	return mem_alloc(bytes);
}

void
ctx_spare_put(struct ctx *ctx, void *buf, size_t bytes)
{
	struct ctx_private *p = container_of(ctx, struct ctx_private, ctx);
	struct spare *s = buf;

	if (bytes < SPARE_BYTES_MIN || p->spares_bytes + bytes > SPARES_BYTES_MAX) {
		free(buf);
		return;
	}
	*s = (struct spare){.next = p->spares, .bytes = bytes};
	p->spares = s;
	p->spares_bytes += bytes;
}

/* --- destruction --- */

static int
ctx_close_net(void *arg)
{
	struct ctx *ctx = arg;
	struct rpc_ep **eps = container_of(ctx, struct ctx_private, ctx)->eps;

	htable_for_each (cp, struct ctx_peer, node, &ctx->peers) {
		htable_remove(&ctx->peers, &cp->node);
		if (cp->peer != NULL)
			rpc_peer_put(cp->peer);
		free(cp);
	}
	ms_conn_destroy(ctx->ms);
	for (uint32_t i = 0; i < CLIENT_NET_MAX; i++)
		if (eps[i] != NULL)
			rpc_ep_close(eps[i]);
	return 0;
}

static bool
ctx_no_ops(void *arg)
{
	const struct ctx *ctx = arg;

	return list_empty(&ctx->ops);
}

static bool
ctx_none_left(void *arg)
{
	const struct ctx *ctx = arg;

	return ctx->left_nr == 0;
}

void
ctx_end_left(struct ctx *ctx)
{
	if (ctx->left_nr == 0 || ctx->fork_gen != fork_gen() ||
	    xs_run_until(ctx->xs, ctx_none_left, ctx, xs_now_fresh_ns(ctx->xs) + 1000000000) == 0)
		return;
	list_for_each_entry (op, struct op, link, &ctx->ops)
		if (op->left)
			atomic_store(&op->aborted, true);
	ctx_sweep(&ctx->sweep_msg);
	xs_run_until(ctx->xs, ctx_none_left, ctx, 0);
}

static void ctx_complete(struct ctx *ctx);

bool
ctx_is_driven(struct ctx *ctx)
{
	bool busy;

	if (ctx->fork_gen != fork_gen())
		return false;
	pthread_mutex_lock(&ctx->lock);
	busy = ctx->busy;
	pthread_mutex_unlock(&ctx->lock);
	return busy || container_of(ctx, struct ctx_private, ctx)->in_call;
}

void
ctx_end_ops(struct ctx *ctx)
{
	if (ctx->fork_gen != fork_gen())
		return;
	list_for_each_entry (op, struct op, link, &ctx->ops)
		atomic_store(&op->aborted, true);
	if (ctx->ms != NULL)
		ms_conn_cancel(ctx->ms);
	ctx_sweep(&ctx->sweep_msg);
	if (!list_empty(&ctx->ops))
		xs_run_until(ctx->xs, ctx_no_ops, ctx, 0);
	ctx_complete(ctx);
}

void
ctx_destroy(struct ctx *ctx)
{
	client_ctx_unlink(ctx->client, ctx);
	if (ctx->fork_gen != fork_gen()) {
		/* The parent's: its descriptors, rings and connections are not ours to close. */
		xs_destroy(ctx->xs);
		free(ctx);
		return;
	}
	ctx_end_ops(ctx);
	xs_call(ctx->xs, ctx_close_net, ctx);
	htable_fini(&ctx->peers);
	while (ctx->bufs != NULL) {
		void *buf = ctx->bufs;

		ctx->bufs = *(void **)buf;
		free(buf);
	}
	for (struct spare *s; (s = spare_pop(ctx)) != nullptr;)
		free(s);
	xs_destroy(ctx->xs);
	pthread_mutex_destroy(&ctx->lock);
	pthread_mutex_destroy(&ctx->ev_lock);
	pthread_cond_destroy(&ctx->cond);
	free(ctx);
}

/* --- operations --- */

void
op_prepare(struct op *op)
{
	uint64_t timeout_ns = client_op_timeout_ns(op->ctx->client);

	co_waitq_init(&op->sleepq);
	list_init(&op->calls);
	list_init(&op->ms_calls);
	list_push_back(&op->ctx->ops, &op->link);
	op->ended = false;
	if (timeout_ns != 0 && op->deadline_ns == 0)
		op->deadline_ns = xs_now_fresh_ns(op->ctx->xs) + timeout_ns;
}

static void
op_end(struct op *op)
{
	list_del(&op->link);
	if (op->complete != NULL)
		list_push_back(&op->ctx->done, &op->link);
	op->ended = true; /* from here on a blocking caller may return and op be gone */
}

static void
op_entry(void *arg)
{
	struct op *op = arg;
	struct op *outer = co_local();

	if (outer == NULL)
		co_local_set(op);
	op->rc = op->fn(op, op->args);
	co_local_set(outer);
	if (op->tx != NULL)
		handle_put(client_handles(op->ctx->client), op->tx_pin);
	op_end(op);
}

static bool
op_has_ended(void *arg)
{
	const struct op *op = arg;

	return op->ended;
}

/* Nobody wants to know any more what this thread waits for. */
static void
ctx_give_up(struct ctx *ctx)
{
	list_for_each_entry (op, struct op, link, &ctx->ops)
		if (!op->left)
			op_abort(op);
}

static _Thread_local volatile bool in_call;

bool
dc_call_is_interrupted(void)
{
	return in_call || turn_is_running();
}

/* call NULL: the blocking call returns. */
static void
in_call_set(struct ctx *ctx, const struct op *call)
{
	struct ctx_private *p = container_of(ctx, struct ctx_private, ctx);

	if (call == NULL)
		workers_end(ctx->xs);
	in_call = call != NULL;
	p->call = call;
	p->call_bytes = 0;
	atomic_store_explicit(&p->in_call, call != NULL, memory_order_release);
}

/* Operations that only share the loop of the call do not count, such as the requests of dfuse. */
void
long_call_count(struct op *op, uint64_t bytes, uint64_t call_bytes)
{
	struct ctx_private *p = container_of(op->ctx, struct ctx_private, ctx);

	while (op->whole != NULL)
		op = op->whole;
	if (op != p->call)
		return;
	p->call_bytes += bytes;
	if (p->call_bytes < LONG_CALL_BYTES && call_bytes < LONG_CALL_BYTES)
		return;
	p->call = NULL;
	workers_begin(p->ctx.xs, client_worker_max(p->ctx.client));
}

static int
op_wait(struct client *client, op_fn_t fn, void *args)
{
	struct op op = {.fn = fn, .args = args};
	struct op *outer = co_self() != NULL ? co_local() : NULL;
	int rc;

	if (outer != NULL) { /* a job (client/event/job.c) */
		op.ctx = outer->ctx;
		op.whole = outer;
		op.left = outer->left;
		op_prepare(&op);
		atomic_store(&op.aborted, atomic_load(&outer->aborted));
		op_entry(&op);
		return op.rc;
	}
	rc = client_thread_ctx(client, &op.ctx);
	if (rc != 0)
		return rc;
	if (co_self() == NULL && container_of(op.ctx, struct ctx_private, ctx)->in_call)
		return -DER_BUSY; /* a signal handler has interrupted that call */
	op_prepare(&op);
	if (co_self() != NULL) { /* a scenario of the simulator that calls public functions */
		assert(co_xs() == op.ctx->xs);
		op_entry(&op);
		return op.rc;
	}
	in_call_set(op.ctx, &op);
	rc = co_spawn(op.ctx->xs, op_entry, &op);
	if (rc != 0) {
		in_call_set(op.ctx, NULL);
		list_del(&op.link);
		return rc;
	}
	while (!op.ended) {
		rc = xs_run_until(op.ctx->xs, op_has_ended, &op, client_ask_ns(client));
		if (rc == -DER_TIMEDOUT) {
			if (client_given_up(client))
				ctx_give_up(op.ctx);
			continue;
		}
		/* The simulator found that nothing can ever happen again: a bug. */
		assert(op.ended || rc == 0 || client_env(client)->sim == NULL);
	}
	in_call_set(op.ctx, NULL);
	return op.rc;
}

/* A thread that is cancelled inside its loop would leave an operation that lies on its stack. */
int
op_call(struct client *client, op_fn_t fn, void *args)
{
	int state, rc;

	if (co_self() != NULL)
		return op_wait(client, fn, args);
	pthread_testcancel();
	pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &state);
	rc = op_wait(client, fn, args);
	pthread_setcancelstate(state, NULL);
	return rc;
}

static void
left_entry(void *arg)
{
	struct op *op = arg;
	struct ctx *ctx = op->ctx;

	co_local_set(op);
	op->fn(op, op->args);
	list_del(&op->link);
	free(op->args);
	free(op);
	ctx->left_nr--;
	co_waitq_wake_all(&ctx->left_end);
}

int co_fn
op_leave(struct op *op, op_fn_t fn, void *args)
{
	struct ctx *ctx = op->ctx;
	struct op *left = mem_new(struct op);
	int rc = left == NULL ? -DER_NOMEM : 0;

	ctx->left_waiter_nr++;
	while (ctx->left_nr >= CTX_LEFT_MAX)
		co_waitq_wait(&ctx->left_end, 0);
	ctx->left_waiter_nr--;
	if (rc == 0) {
		left->ctx = ctx;
		left->fn = fn;
		left->args = args;
		left->left = true;
		op_prepare(left);
		rc = co_spawn(ctx->xs, left_entry, left);
	}
	if (rc == 0) {
		ctx->left_nr++;
		return 0;
	}
	if (left != NULL)
		list_del(&left->link);
	free(left);
	free(args);
	return rc;
}

void co_fn
op_left_wait(struct op *op, uint64_t deadline_ns)
{
	op->ctx->left_waiter_nr++;
	while (op->ctx->left_nr > 0 && co_waitq_wait(&op->ctx->left_end, deadline_ns) == 0)
		;
	op->ctx->left_waiter_nr--;
}

static void
op_spawn(struct op *op)
{
	op_prepare(op);
	op->rc = co_spawn(op->ctx->xs, op_entry, op);
	if (op->rc != 0)
		op_end(op);
}

static void
op_start_msg(struct xs_msg *msg)
{
	op_spawn(container_of(msg, struct op, msg));
}

static void
driver_set_locked(struct ctx *ctx)
{
	ctx->busy = true;
	container_of(ctx, struct ctx_private, ctx)->driver = pthread_self();
}

static bool
ctx_try_enter(struct ctx *ctx)
{
	bool entered;

	pthread_mutex_lock(&ctx->lock);
	entered = !ctx->busy;
	if (entered)
		driver_set_locked(ctx);
	pthread_mutex_unlock(&ctx->lock);
	return entered;
}

static void
ctx_leave(struct ctx *ctx)
{
	pthread_mutex_lock(&ctx->lock);
	ctx->busy = false;
	if (ctx->waiter_nr > 0)
		pthread_cond_broadcast(&ctx->cond);
	pthread_mutex_unlock(&ctx->lock);
}

static bool
batch_is_late(const struct ctx *ctx)
{
	return xs_now_ns(ctx->xs) - ctx->batch.since_ns > BATCH_NS;
}

/* One turn. A program that computes between its calls has kept a batch waiting, and gets none for
 * a while. */
static void
ctx_step(struct ctx *ctx)
{
	if (ctx->batch.nr > 0 && batch_is_late(ctx)) {
		ctx->batch.pause_nr = BATCH_PAUSE << ctx->batch.late_nr;
		ctx->batch.late_nr += ctx->batch.late_nr < BATCH_LATE_MAX;
	} else if (ctx->batch.nr > 0) {
		ctx->batch.late_nr = 0;
	}
	ctx->batch.nr = 0;
	xs_step(ctx->xs);
}

static bool
batch_takes(struct ctx *ctx, uint32_t batch_nr)
{
	if (ctx->batch.pause_nr > 0) {
		ctx->batch.pause_nr--;
		return false;
	}
	if (ctx->batch.nr + 1 >= batch_nr || (ctx->batch.nr > 0 && batch_is_late(ctx)))
		return false;
	if (ctx->batch.nr++ == 0)
		ctx->batch.since_ns = xs_now_ns(ctx->xs);
	return true;
}

/* The parts of an operation follow it in the list. */
static bool
data_is_gone(void *arg)
{
	const struct op *op = arg;

	if (op->ended || op->data != OP_DATA_GONE)
		return op->ended;
	for (const struct list *pos = &op->link; pos != &op->ctx->ops; pos = pos->next) {
		const struct op *part = list_entry(pos, struct op, link);

		if (part != op && part->whole != op)
			continue;
		list_for_each_entry (call, struct op_rpc_call, link, &part->calls)
			if (rpc_peer_is_connecting(call->peer))
				return false;
	}
	return true;
}

/* It also holds if the context has other operations, which a wait would hold up. */
static bool
bulks_are_gone(void *arg)
{
	const struct op *op = arg;
	const struct list *cpos;
	bool gone = true;

	list_for_each_entry (part, const struct op, link, &op->ctx->ops) {
		if (part != op && part->whole != op && !part->left)
			return true;
		list_for_each (cpos, &part->calls) {
			const struct rpc_call *call =
			    list_entry(cpos, struct op_rpc_call, link)->call;

			gone &= call->bulk == NULL || !rpc_bulk_needs_owner(call->bulk);
		}
	}
	return gone || op->ended;
}

/* No thread runs the context until the program polls, so the launch makes the requests that have to
 * precede the data. Such a launch also lets the servers pull the data. Silent servers must not turn
 * it into a blocking call. */
static void
data_await(struct op *op)
{
	struct ctx *ctx = op->ctx;
	uint64_t until_ns;

	if (data_is_gone(op) || ctx->stalled || co_self() != NULL)
		return;
	until_ns = xs_now_fresh_ns(ctx->xs) + LAUNCH_NS;
	ctx->stalled = xs_run_until(ctx->xs, data_is_gone, op, until_ns) != 0 ||
		       xs_run_until(ctx->xs, bulks_are_gone, op, until_ns) != 0;
	ctx_step(ctx);
}

void
op_start(struct op *op, uint32_t batch_nr)
{
	struct ctx *ctx = op->ctx;
	const bool writes = op->data != OP_DATA_GONE;

	if (!ctx_try_enter(ctx)) {
		op->msg.fn = op_start_msg;
		xs_post(ctx->xs, &op->msg);
		return;
	}
	op_spawn(op);
	if (batch_takes(ctx, batch_nr))
		xs_step_ready(ctx->xs);
	else
		ctx_step(ctx);
	if (writes)
		data_await(op);
	ctx_leave(ctx);
}

/* On the driver's thread: what was marked as aborted stops waiting. */
static void
ctx_sweep(struct xs_msg *msg)
{
	struct ctx *ctx = container_of(msg, struct ctx, sweep_msg);

	atomic_store(&ctx->sweeping, false);
	list_for_each_entry (op, struct op, link, &ctx->ops) {
		if (op->whole != NULL && atomic_load(&op->whole->aborted))
			atomic_store(&op->aborted, true);
		if (!atomic_load(&op->aborted))
			continue;
		list_for_each_entry (call, struct op_rpc_call, link, &op->calls)
			rpc_call_cancel(call->call);
		list_for_each_entry (handle, struct ms_handle, link, &op->ms_calls)
			ms_cancel(handle);
		co_waitq_wake_all(&op->sleepq);
	}
}

void
op_abort(struct op *op)
{
	struct ctx *ctx = op->ctx;

	atomic_store(&op->aborted, true);
	if (!atomic_exchange(&ctx->sweeping, true))
		xs_post(ctx->xs, &ctx->sweep_msg);
}

/* --- driving --- */

/* Those who wait beside a driver look again. Is there one? */
static bool
waiters_wake(struct ctx *ctx)
{
	bool driven;

	pthread_mutex_lock(&ctx->lock);
	driven = ctx->busy;
	if (ctx->waiter_nr > 0)
		pthread_cond_broadcast(&ctx->cond);
	pthread_mutex_unlock(&ctx->lock);
	return driven;
}

/* Deliver what has ended. */
static void
ctx_complete(struct ctx *ctx)
{
	bool any = false;

	while (!list_empty(&ctx->done)) {
		struct op *op = list_first(&ctx->done, struct op, link);

		list_del(&op->link);
		op->complete(op);
		ctx->stalled = false;
		any = true;
	}
	ctx->kicked = false;
	if (any)
		waiters_wake(ctx);
}

static void
ctx_kicked(struct xs_msg *msg)
{
	struct ctx *ctx = container_of(msg, struct ctx, kick_msg);

	atomic_store(&ctx->kicking, false);
	ctx->kicked = true;
}

void
ctx_kick(struct ctx *ctx)
{
	if (waiters_wake(ctx) && !atomic_exchange(&ctx->kicking, true)) {
		ctx->kick_msg.fn = ctx_kicked;
		xs_post(ctx->xs, &ctx->kick_msg);
	}
}

static bool
ctx_has_news(void *arg)
{
	const struct ctx *ctx = arg;

	return !list_empty(&ctx->done) || ctx->kicked;
}

/* Become the driver. 0; 1: done() became true while waiting for another driver. */
static int
ctx_enter(struct ctx *ctx, bool (*done)(void *arg), void *arg, uint64_t deadline_ns, bool poll_once)
{
	struct timespec ts = {
	    .tv_sec = (time_t)(deadline_ns / 1000000000ull),
	    .tv_nsec = (long)(deadline_ns % 1000000000ull),
	};
	int rc = 0;

	pthread_mutex_lock(&ctx->lock);
	while (ctx->busy && rc == 0) {
		if (done(arg)) {
			rc = 1;
		} else if (poll_once) {
			rc = -DER_TIMEDOUT;
		} else if (deadline_ns == 0 &&
			   pthread_equal(container_of(ctx, struct ctx_private, ctx)->driver,
					 pthread_self())) {
			rc = -DER_BUSY; /* a callback or a signal handler would wait for itself */
		} else {
			int err = 0;

			ctx->waiter_nr++;
			if (deadline_ns == 0)
				pthread_cond_wait(&ctx->cond, &ctx->lock);
			else
				err = pthread_cond_timedwait(&ctx->cond, &ctx->lock, &ts);
			ctx->waiter_nr--;
			if (err == ETIMEDOUT)
				rc = -DER_TIMEDOUT;
		}
	}
	if (rc == 0)
		driver_set_locked(ctx);
	pthread_mutex_unlock(&ctx->lock);
	return rc;
}

int
ctx_drive(struct ctx *ctx, bool (*done)(void *arg), void *arg, uint64_t deadline_ns, bool poll_once)
{
	int rc = ctx_enter(ctx, done, arg, deadline_ns, poll_once);

	if (rc != 0)
		return rc == 1 ? 0 : rc;
	ctx_step(ctx);
	ctx_complete(ctx);
	while (!done(arg)) {
		if (poll_once || rc == -DER_TIMEDOUT) {
			rc = -DER_TIMEDOUT;
			break;
		}
		rc = xs_run_until(ctx->xs, ctx_has_news, ctx, deadline_ns);
		ctx_complete(ctx);
	}
	if (rc != -DER_TIMEDOUT || done(arg))
		rc = 0;
	ctx_leave(ctx);
	return rc;
}

/* --- inside operations --- */

int co_fn
op_rpc(struct op *op, struct rpc_peer *peer, struct rpc_call *call)
{
	struct op_rpc_call oc = {.call = call, .peer = peer};
	int rc;

	if (atomic_load_explicit(&op->aborted, memory_order_relaxed))
		return -DER_OP_CANCELED;
	if (op->deadline_ns != 0 && (call->deadline_ns == 0 || op->deadline_ns < call->deadline_ns))
		call->deadline_ns = op->deadline_ns;
	list_push_back(&op->calls, &oc.link);
	client_thread_request_nr++;
	rc = rpc_call_send(op->ctx->ep, peer, call);
	list_del(&oc.link);
	for (int i = 0; rc == 0 && i < RPC_HELD_NR; i++)
		if (call->held_ns[i] != 0)
			client_held_ns[i] += call->held_ns[i];
	return rc == -DER_CANCELED && atomic_load(&op->aborted) ? -DER_OP_CANCELED : rc;
}

int co_fn
op_ms_call_until(struct op *op, uint32_t opc, const ProtobufCMessage *req,
		 const ProtobufCMessageDescriptor *rep_desc, ProtobufCMessage **ret_rep,
		 uint64_t deadline_ns)
{
	struct ms_handle handle = {0};
	struct ms_conn *ms;
	int rc = ctx_ms(op->ctx, &ms);

	if (rc != 0)
		return rc;
	if (atomic_load(&op->aborted))
		return -DER_OP_CANCELED;
	list_push_back(&op->ms_calls, &handle.link);
	rc = ms_call_cancelable(ms, opc, req, rep_desc, ret_rep, deadline_ns, &handle);
	list_del(&handle.link);
	if (rc == -DER_NO_SERVICE || (rc == -DER_TIMEDOUT && deadline_ns == op->deadline_ns))
		client_say_silent(op->ctx->client, ms);
	return rc == -DER_CANCELED && handle.canceled ? -DER_OP_CANCELED : rc;
}

int co_fn
op_ms_call(struct op *op, uint32_t opc, const ProtobufCMessage *req,
	   const ProtobufCMessageDescriptor *rep_desc, ProtobufCMessage **ret_rep)
{
	return op_ms_call_until(op, opc, req, rep_desc, ret_rep, op->deadline_ns);
}

int co_fn
op_ms_cmd(struct op *op, uint32_t opc, const ProtobufCMessage *req, Mgmt__CmdId **id,
	  const ProtobufCMessageDescriptor *rep_desc, ProtobufCMessage **ret_rep)
{
	struct ms_conn *ms;
	struct ms_cmd cmd;
	int rc = ctx_ms(op->ctx, &ms);

	if (rc != 0)
		return rc;
	ms_cmd_begin(ms, &cmd);
	*id = &cmd.id;
	rc = op_ms_call(op, opc, req, rep_desc, ret_rep);
	ms_cmd_end(&cmd);
	return rc;
}

int co_fn
op_sleep(struct op *op, uint64_t ns)
{
	uint64_t until = xs_now_ns(op->ctx->xs) + ns;

	if (op->deadline_ns != 0 && op->deadline_ns < until)
		until = op->deadline_ns;
	if (!atomic_load(&op->aborted))
		co_waitq_wait(&op->sleepq, until);
	if (atomic_load(&op->aborted))
		return -DER_OP_CANCELED;
	if (op->deadline_ns != 0 && xs_now_ns(op->ctx->xs) >= op->deadline_ns)
		return -DER_TIMEDOUT;
	return 0;
}

void
op_ident_begin(struct op *op, struct op_ident *id)
{
	memcpy(id->client, op->ctx->incarnation, sizeof(id->client));
	id->seq = ++op->ctx->seq;
	id->begin_ns = xs_now_ns(op->ctx->xs);
	id->open = false;
	list_push_back(&op->ctx->idents, &id->link);
}

static bool
ident_current(const struct ctx *ctx, const struct op_ident *id)
{
	return memcmp(id->client, ctx->incarnation, sizeof(id->client)) == 0;
}

uint64_t
op_ident_low(const struct op *op, const struct op_ident *id)
{
	const struct ctx *ctx = op->ctx;
	const struct op_ident *oldest = list_first(&ctx->idents, struct op_ident, link);

	if (!ident_current(ctx, id))
		return 0;
	/* Members take a request below the mark for committed. */
	INVARIANT(oldest != NULL && oldest->seq <= id->seq);
	return oldest != NULL ? oldest->seq : ctx->seq + 1;
}

void
op_ident_answered(const struct op *op, struct op_ident *id)
{
	id->open = xs_now_ns(op->ctx->xs) - id->begin_ns >= IDENT_LONG_MS * 1000000ull;
}

/* Odd once it has been read. Until then, threads need not write to it. */
static _Atomic uint64_t change_count;

uint64_t
dc_change_count(void)
{
	return atomic_fetch_or(&change_count, 1) / 2;
}

void
op_ident_end(struct op *op, struct op_ident *id)
{
	struct ctx *ctx = op->ctx;

	if (change_count % 2 == 1)
		change_count++;
	list_del(&id->link);
	if (!id->open || !ident_current(ctx, id))
		return;
	env_rand_fill(client_env(ctx->client), ctx->incarnation, sizeof(ctx->incarnation));
	ctx->seq = 0;
	/* The others belong to the old incarnation, and op_ident_low() has no use for them. */
	while (!list_empty(&ctx->idents))
		list_del(ctx->idents.next);
}

struct each {
	uint32_t nr;
	uint32_t next;
	int rc;
	int (*fn)(void *arg, uint32_t i);
	void *arg;
};

static int co_fn
each_worker(void *arg)
{
	struct each *each = arg;

	while (each->rc == 0 && each->next < each->nr) {
		int rc = each->fn(each->arg, each->next++);

		if (rc != 0 && each->rc == 0)
			each->rc = rc;
	}
	return 0;
}

int co_fn
op_for_each(uint32_t nr, uint32_t par, int (*fn)(void *arg, uint32_t i), void *arg)
{
	struct each each = {.nr = nr, .fn = fn, .arg = arg};
	struct co_group group;
	uint32_t i;
	int rc = 0;

	if (nr == 1)
		return fn(arg, 0);
	co_group_init(&group);
	/* The caller is one of the workers. */
	for (i = 1; i < par && i < nr && rc == 0; i++)
		rc = co_group_spawn(&group, each_worker, &each);
	each_worker(&each); /* without memory for more coroutines it does all the work */
	co_group_join(&group);
	return each.rc;
}

struct parts {
	struct op *whole;
	op_part_fn_t fn;
	void *arg;
};

static int co_fn
part_run(void *arg, uint32_t i)
{
	const struct parts *parts = arg;
	struct op *whole = parts->whole;
	struct op part = {.ctx = whole->ctx, .deadline_ns = whole->deadline_ns, .whole = whole};
	int rc;

	if (atomic_load(&whole->aborted))
		return -DER_OP_CANCELED;
	op_prepare(&part);
	whole->part_nr++;
	rc = parts->fn(&part, i, parts->arg);
	whole->part_nr--;
	op_end(&part);
	return rc;
}

int co_fn
op_in_parts(struct op *op, uint32_t nr, op_part_fn_t fn, void *arg)
{
	struct parts parts = {.whole = op->whole != NULL ? op->whole : op, .fn = fn, .arg = arg};
	uint32_t busy = parts.whole->part_nr;

	assert(op->tx == NULL);
	return op_for_each(nr, busy < OP_PARTS ? OP_PARTS - busy : 1, part_run, &parts);
}
