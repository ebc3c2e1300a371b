/*
 * Grants credits and receives their data, on the server (rpc_credit.h).
 *
 * A credit is a registered buffer that serves one request. Its bytes arrive in order. Those for
 * which a pull already waits go straight to that pull's memory, and only the others use the buffer.
 * After anything unusual the credit is *stopped*: it takes no more bytes, and pulls go to the
 * caller.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "base/codec.h"
#include "base/iov.h"
#include "base/mem.h"
#include "net/rpc/rpc_internal.h"

enum { CREDIT_BYTES_MIN = 128 << 10 };

/* An unused credit may be withdrawn for another one only after this time. */
#define CREDIT_KEPT_NS SEC

struct rpc_credit {
	struct list link;      /* ep->credits, until a request uses it */
	struct list peer_link; /* peer->credits, likewise */
	struct rpc_peer *peer;
	struct fab_mr *mr;
	uint8_t *buf;
	uint64_t bytes;
	uint64_t granted_ns;

	uint64_t arrived;   /* the bytes that have arrived */
	uint64_t confirmed; /* those of them that the caller has not taken back */
	uint64_t claimed;   /* where the last pull ends */
	bool overtaken;     /* no further bytes will arrive */
	bool stopped;
	struct list pulls; /* the pulls that wait, in the order of their ranges */
	struct co_waitq wq;
};

struct pull {
	struct list link;
	uint64_t off, end;
	const struct iovec *iov;
	uint32_t iov_nr;
};

void
rpc_ep_set_credit(struct rpc_ep *ep, uint64_t bytes)
{
	ep->credit_bytes_max = bytes;
}

/* --- arriving bytes --- */

void
rpc_credit_stop(struct rpc_credit *c)
{
	if (c == NULL)
		return;
	c->stopped = true;
	co_waitq_wake_all(&c->wq);
}

void
rpc_credit_overtaken(struct rpc_credit *c)
{
	if (c == NULL)
		return;
	c->overtaken = true;
	co_waitq_wake_all(&c->wq);
}

static uint32_t
pull_place(const struct pull *p, uint64_t off, uint64_t len, struct iovec *iov)
{
	struct iov_iter it;
	uint32_t nr = 0;

	iov_iter_init(&it, p->iov, (int)p->iov_nr);
	iov_iter_skip(&it, off - p->off);
	while (nr < FAB_RMA_IOV_MAX && len > 0 &&
	       iov_iter_next(&it, len, &iov[nr].iov_base, &iov[nr].iov_len))
		len -= iov[nr++].iov_len;
	return nr;
}

static uint32_t
credit_place(void *arg, uint64_t off, uint64_t len, struct iovec *iov)
{
	struct rpc_credit *c = arg;

	if (off != c->arrived)
		rpc_credit_stop(c);
	if (c->stopped)
		return 0;
	list_for_each_entry (p, const struct pull, link, &c->pulls) {
		if (off >= p->off && off < p->end)
			return pull_place(p, off, len, iov);
		if (off < p->off)
			len = MIN(len, p->off - off);
	}
	iov[0] = (struct iovec){c->buf + off, len};
	return 1;
}

static void
credit_wrote(void *arg, const void *buf, size_t len)
{
	((struct rpc_credit *)arg)->arrived += len;
}

static void
credit_put_ended(void *arg)
{
	struct rpc_credit *c = arg;

	c->stopped |= c->mr->written != c->arrived;
	if (!c->stopped)
		c->confirmed = c->arrived;
	co_waitq_wake_all(&c->wq);
}

bool co_fn
rpc_credit_pull(struct rpc_credit *c, uint64_t off, const struct iovec *iov, uint32_t iov_nr,
		uint64_t deadline_ns)
{
	struct pull p = {
	    .off = off, .end = off + iov_total(iov, (int)iov_nr), .iov = iov, .iov_nr = iov_nr};

	if (c == NULL || c->stopped || off < c->claimed || p.end > c->bytes)
		return false;
	c->claimed = p.end;
	if (c->arrived > off)
		iov_from_buf(iov, (int)iov_nr, 0, c->buf + off, MIN(c->arrived, p.end) - off);
	list_push_back(&c->pulls, &p.link);
	while (c->confirmed < p.end && !c->stopped)
		if (c->overtaken || co_waitq_wait(&c->wq, deadline_ns) != 0)
			rpc_credit_stop(c);
	list_del(&p.link);
	return !c->stopped;
}

bool
rpc_in_has_data(const struct rpc_in *in)
{
	const struct rpc_in_state *is = (const struct rpc_in_state *)in;

	return in->peer != NULL && is->credit != NULL && !is->credit->stopped;
}

/* --- the life of a credit --- */

void
rpc_credit_end(struct rpc_credit *c)
{
	struct rpc_ep *ep;

	if (c == NULL)
		return;
	ep = c->peer->ep;
	ep->stats.credit_bytes -= c->bytes;
	c->peer->credit_bytes -= c->bytes;
	list_del(&c->link);
	list_del(&c->peer_link);
	fab_mr_close(ep->fab, c->mr);
	free(c->buf);
	free(c);
}

void
rpc_credits_withdraw(struct rpc_peer *peer)
{
	struct rpc_credit *c;

	while ((c = list_first(&peer->credits, struct rpc_credit, peer_link)) != NULL)
		rpc_credit_end(c);
}

struct rpc_credit *
rpc_credit_take(struct rpc_peer *peer, uint32_t id)
{
	list_for_each_entry (c, struct rpc_credit, peer_link, &peer->credits) {
		if (wire_credit_id(c->mr->key) != id)
			continue;
		list_del(&c->link);
		list_del(&c->peer_link);
		c->mr->pauses = true;
		return c;
	}
	return NULL;
}

static bool
is_forfeit(const struct rpc_credit *c)
{
	return c != NULL && xs_now_ns(c->peer->ep->xs) - c->granted_ns >= CREDIT_KEPT_NS;
}

/* Withdraw unused credits until a new one fits, and return whether it does. A caller whose credit
 * is withdrawn sends its data twice, so that must stay rare. */
static bool
room_make(struct rpc_peer *peer, uint64_t bytes)
{
	struct rpc_ep *ep = peer->ep;

	while (peer->credit_bytes + bytes > RPC_CREDIT_PEER_BYTES) {
		struct rpc_credit *c = list_first(&peer->credits, struct rpc_credit, peer_link);

		if (c == NULL || (c->bytes >= bytes && !is_forfeit(c)))
			return false;
		rpc_credit_end(c);
	}
	while (ep->stats.credit_bytes + bytes > ep->credit_bytes_max) {
		struct rpc_credit *c = list_first(&ep->credits, struct rpc_credit, link);

		if (!is_forfeit(c))
			return false;
		rpc_credit_end(c);
	}
	return true;
}

static struct rpc_credit *
credit_new(struct rpc_peer *peer, uint64_t bytes)
{
	struct rpc_ep *ep = peer->ep;
	struct rpc_credit *c = mem_new(struct rpc_credit);

	if (c == NULL)
		return NULL;
	c->buf = mem_alloc(bytes);
	if (c->buf == NULL ||
	    fab_mr_open(ep->fab, c->buf, bytes, FAB_REMOTE_WRITE | FAB_PLACED, &c->mr) != 0) {
		free(c->buf);
		free(c);
		return NULL;
	}
	c->mr->place = credit_place;
	c->mr->wrote = credit_wrote;
	c->mr->put_ended = credit_put_ended;
	c->mr->arg = c;
	c->peer = peer;
	c->bytes = bytes;
	c->granted_ns = xs_now_ns(ep->xs);
	list_init(&c->pulls);
	co_waitq_init(&c->wq);
	list_push_back(&ep->credits, &c->link);
	list_push_back(&peer->credits, &c->peer_link);
	ep->stats.credit_bytes += bytes;
	peer->credit_bytes += bytes;
	return c;
}

void
rpc_credit_renew(struct rpc_in_state *is)
{
	struct wire_frame frame = {
	    .type = WIRE_CREDIT, .id = is->id, .body_len = WIRE_CREDIT_BYTES};
	uint64_t bytes = is->credit != NULL ? is->credit->bytes : CREDIT_BYTES_MIN;
	struct rpc_peer *peer = is->in.peer;
	uint8_t body[WIRE_CREDIT_BYTES];
	struct rpc_credit *c;
	struct codec_wr wr;

	rpc_credit_end(is->credit);
	is->credit = NULL;
	if (is->ahead_bytes == 0 || is->ahead_bytes > RPC_CREDIT_PEER_BYTES ||
	    is->pulled_bytes < is->ahead_bytes || is->cancelled || is->cut_off)
		return;
	while (bytes < is->ahead_bytes)
		bytes *= 2;
	if (!room_make(peer, bytes) || (c = credit_new(peer, bytes)) == NULL)
		return;
	codec_wr_init_fixed(&wr, body, sizeof(body));
	codec_wr_u64(&wr, c->mr->key);
	codec_wr_u64(&wr, c->mr->addr);
	codec_wr_u64(&wr, bytes);
	if (rpc_peer_queue(peer, &frame, &(struct iovec){body, sizeof(body)}, 1) != 0)
		rpc_credit_end(c);
}
