/*
 * Sends and receives messages, makes transfers (RDMA reads and writes), and handles the completions
 * of both.
 *
 * A message is copied into segments. A transfer takes one staging buffer, and is copied through it
 * unless it can be made in place (verbs_place.c). A connection completes its requests in order, so
 * a completion only has to name the connection.
 */
#define LOG_FACILITY "net"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "base/iov.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "net/fabric/verbs/verbs_internal.h"

enum {
	STALL_MS = 3000,
	STALL_POLL_MS = 500,
	/* With fewer receive buffers than this, messages are copied out of them, because the layer
	 * above may hold a message for long. */
	IN_PLACE_RX_NR = 16,
};

/* The state of a transfer. It is stored in fab_rma.priv. */
struct transfer {
	struct list link; /* in ep->waiting */
	struct fab_rma *rma;
	struct verbs_conn *conn;
	struct verbs_buf *buf; /* its staging buffer; NULL while it waits for one */
};
static_assert(sizeof(struct transfer) <= FAB_PRIV_WORDS * sizeof(uint64_t), "a transfer fits");

/* --- work requests --- */

/* The id of a receive request is the address of its buffer, and therefore even. */
static uint64_t
wr_id_of(const struct verbs_conn *conn)
{
	return conn->serial << 1 | 1;
}

/* Post a work request. The buffer then belongs to the connection. That is also so if the adapter
 * refuses the request, which then ends with the connection. */
static void
request_post(struct verbs_conn *conn, struct verbs_buf *buf, struct ibv_send_wr *wr, size_t len)
{
	struct ibv_sge sge = {.addr = (uintptr_t)buf->mem, .length = len, .lkey = buf->lkey};
	struct ibv_send_wr *bad;

	wr->wr_id = wr_id_of(conn);
	if (wr->num_sge == 0) {
		wr->sg_list = &sge;
		wr->num_sge = 1;
	}
	list_push_back(&conn->posted, &buf->link);
	if (conn->posted_nr++ == 0)
		conn->progress_ns = xs_now_ns(conn->ep->base.xs);
	conn->rma_nr += buf->pool == &conn->ep->stage;
	if (conn->state == VERBS_READY && ibv_post_send(conn->qp, wr, &bad) != 0)
		verbs_conn_close(conn, true);
	wr->sg_list = NULL; /* sge is a local variable */
}

static void
request_end(struct verbs_conn *conn, int rc, bool tell)
{
	struct verbs_buf *buf = list_entry(conn->posted.next, struct verbs_buf, link);
	struct fab_rma *rma = tell ? buf->rma : NULL;
	struct verbs_ep *ep = conn->ep;
	struct fab_tx *tx = buf->tx;

	if (rma != NULL && rc == 0 && !rma->put && buf->unit_nr == 0)
		iov_from_buf(rma->iov, (int)rma->iov_nr, 0, buf->mem,
			     iov_total(rma->iov, (int)rma->iov_nr));
	verbs_place_end(ep, buf);
	list_del(&buf->link);
	conn->posted_nr--;
	conn->rma_nr -= buf->pool == &ep->stage;
	conn->progress_ns = xs_now_ns(ep->base.xs);
	verbs_buf_put(buf);
	ep->news |= ep->refused || !list_empty(&ep->waiting);
	if (rma != NULL)
		rma->done(rma, rc);
	if (tx != NULL && tell)
		tx->done(tx, rc);
	else
		free(tx);
}

void
verbs_requests_end(struct verbs_conn *conn, bool tell)
{
	while (conn->posted_nr > 0)
		request_end(conn, -DER_UNREACH, tell);
}

/* Close the connections that make no progress. This is called when buffers have run out. A dead
 * machine holds the buffers of its connection until the adapter gives up, and a stopped process
 * holds them for ever. */
static void
stalled_close(struct verbs_ep *ep)
{
	uint64_t now = xs_now_ns(ep->base.xs);

	if (now < ep->stall_poll_ns)
		return;
	ep->stall_poll_ns = now + STALL_POLL_MS * MS_NS;
	list_for_each_entry_safe (conn, struct verbs_conn, link, &ep->conns)
		if (conn->posted_nr > 0 && now >= conn->progress_ns + STALL_MS * MS_NS)
			verbs_conn_close(conn, true);
}

/* --- sending --- */

struct fab_tx *
verbs_tx_alloc(struct fab_ep *base, uint32_t cap)
{
	struct fab_tx *tx = mem_alloc(sizeof(*tx) + cap);

	assert(cap <= FAB_MSG_MAX);
	if (tx == NULL)
		return NULL;
	memset(tx, 0, offsetof(struct fab_tx, priv));
	list_init(&tx->link);
	tx->buf = (uint8_t *)(tx + 1);
	tx->cap = cap;
	return tx;
}

void
verbs_tx_free(struct fab_ep *base, struct fab_tx *tx)
{
	free(tx);
}

/* Return 0 if the connection can send seg_nr segments now. -DER_AGAIN: it must wait for its own
 * messages. -DER_BUSY: only other peers hold the buffers. */
static int
room_for(struct verbs_conn *conn, uint32_t seg_nr)
{
	struct verbs_ep *ep = conn->ep;
	uint32_t msg_posted = conn->posted_nr - conn->rma_nr;
	uint32_t msg_depth = ep->send_depth - (ep->stage.max > 0 ? VERBS_CONN_RMA_MAX : 0);

	if (msg_posted + seg_nr > msg_depth)
		return -DER_AGAIN;
	if (verbs_pool_has(ep, &ep->tx, seg_nr))
		return 0;
	stalled_close(ep);
	return msg_posted > 0 ? -DER_AGAIN : -DER_BUSY;
}

int
verbs_send(struct fab_ep *base, struct fab_peer *peer, struct fab_tx *tx)
{
	uint32_t seg_nr = tx->len > 0 ? (tx->len - 1) / VERBS_SEG_DATA + 1 : 1;
	struct verbs_ep *ep = verbs_ep(base);
	struct verbs_seg seg = {.msg_len = tx->len};
	struct verbs_conn *conn;
	int rc = verbs_peer_conn(ep, peer, &conn);

	if (rc == 0)
		rc = room_for(conn, seg_nr);
	if (rc != 0) {
		ep->refused = true;
		return rc;
	}
	verbs_conn_used(conn);
	seg.msg_id = conn->msg_nr++;
	for (uint32_t i = 1; i <= seg_nr; i++, seg.off += seg.len) {
		struct verbs_buf *buf = verbs_buf_get(&ep->tx);

		seg.len = i < seg_nr ? VERBS_SEG_DATA : tx->len - seg.off;
		verbs_seg_encode(buf->mem, conn->theirs.index, &seg);
		memcpy(buf->mem + VERBS_SEG_HEAD, tx->buf + seg.off, seg.len);
		buf->tx = i == seg_nr ? tx : NULL;
		request_post(conn, buf, &(struct ibv_send_wr){.opcode = IBV_WR_SEND},
			     VERBS_SEG_HEAD + seg.len);
	}
	return 0;
}

/* --- receiving --- */

int
verbs_rx_post(struct verbs_ep *ep, struct verbs_buf *buf)
{
	struct ibv_sge sge = {
	    .addr = (uintptr_t)buf->mem, .length = VERBS_SEG_BYTES, .lkey = buf->lkey};
	struct ibv_recv_wr wr = {.wr_id = (uintptr_t)buf, .sg_list = &sge, .num_sge = 1}, *bad;
	int err = ibv_post_srq_recv(ep->srq, &wr, &bad);

	if (err == 0)
		return 0;
	errno = err;
	return verbs_failed(ep->net, "post an RDMA receive buffer");
}

void
verbs_rx_hold(struct fab_ep *base, struct fab_rx *rx)
{
	rx->ref++;
}

void
verbs_rx_put(struct fab_ep *base, struct fab_rx *rx)
{
	struct verbs_ep *ep = verbs_ep(base);

	if (--rx->ref > 0)
		return;
	if (rx->allocated)
		free(rx);
	else if (!verbs_inherited(ep->net))
		(void)verbs_rx_post(ep, container_of(rx, struct verbs_buf, rx));
}

/* Returns the message that this segment completes, or NULL. */
static struct verbs_msg *
seg_collect(struct verbs_conn *conn, const struct verbs_seg *seg, const uint8_t *data)
{
	struct verbs_msg *msg = conn->partial;

	conn->partial = NULL;
	if (seg->off == 0) {
		free(msg);
		msg = mem_alloc(sizeof(*msg) + seg->msg_len);
		if (msg != NULL)
			*msg = (struct verbs_msg){.rx = {.ref = 1, .allocated = true},
						  .id = seg->msg_id,
						  .len = seg->msg_len};
	}
	if (msg == NULL || msg->id != seg->msg_id || msg->len != seg->msg_len ||
	    msg->filled != seg->off) {
		free(msg);
		verbs_conn_close(conn, true); /* so that both sides learn of the loss */
		return NULL;
	}
	memcpy(msg->bytes + seg->off, data, seg->len);
	msg->filled += seg->len;
	if (msg->filled == msg->len)
		return msg;
	conn->partial = msg;
	return NULL;
}

static void
seg_take(struct verbs_conn *conn, struct verbs_buf *buf, uint32_t len)
{
	const uint8_t *data = buf->mem + VERBS_SEG_HEAD;
	struct fab_ep *base = &conn->ep->base;
	struct verbs_msg *msg;
	struct verbs_seg seg;

	if (verbs_seg_decode(buf->mem, len, &seg) != 0) {
		log_every(1000, LOG_LVL_WARN, "%u bytes arrived that are no segment", len);
		verbs_conn_close(conn, true);
		return;
	}
	if (conn->state == VERBS_ACCEPTED) /* the message has overtaken the confirmation */
		verbs_conn_ready(conn);
	verbs_conn_used(conn);
	if (seg.len == seg.msg_len && conn->ep->rx.nr >= IN_PLACE_RX_NR) {
		base->events->recv(base->arg, &buf->rx, data, seg.len);
		return;
	}
	msg = seg_collect(conn, &seg, data);
	if (msg == NULL)
		return;
	base->events->recv(base->arg, &msg->rx, msg->bytes, msg->len);
	verbs_rx_put(base, &msg->rx);
}

/* --- transfers --- */

static bool
transfer_start(struct transfer *t)
{
	struct fab_rma *rma = t->rma;
	struct verbs_ep *ep = t->conn->ep;
	size_t len = iov_total(rma->iov, (int)rma->iov_nr);
	struct ibv_sge sges[VERBS_SGE_MAX];
	struct ibv_send_wr wr = {.sg_list = sges,
				 .opcode = rma->put ? IBV_WR_RDMA_WRITE : IBV_WR_RDMA_READ,
				 .wr.rdma = {.remote_addr = rma->addr, .rkey = (uint32_t)rma->key}};

	if (t->conn->rma_nr == VERBS_CONN_RMA_MAX || !verbs_pool_has(ep, &ep->stage, 1))
		return false;
	list_del(&t->link);
	t->buf = verbs_buf_get(&ep->stage);
	t->buf->rma = rma;
	verbs_place_begin(ep, t->buf, sges);
	wr.num_sge = (int)t->buf->unit_nr;
	if (rma->put && wr.num_sge == 0)
		iov_to_buf(rma->iov, (int)rma->iov_nr, 0, t->buf->mem, len);
	request_post(t->conn, t->buf, &wr, len);
	return true;
}

int
verbs_rma(struct fab_ep *base, struct fab_peer *peer, struct fab_rma *rma)
{
	struct transfer *t = (struct transfer *)rma->priv;
	struct verbs_ep *ep = verbs_ep(base);
	bool first = list_empty(&ep->waiting);
	int rc;

	if (ep->stage.max == 0 || iov_total(rma->iov, (int)rma->iov_nr) > VERBS_STAGE_BYTES)
		return -DER_INVAL;
	*t = (struct transfer){.rma = rma};
	rc = verbs_peer_conn(ep, peer, &t->conn);
	if (rc != 0)
		return rc == -DER_BUSY ? -DER_AGAIN : rc;
	list_push_back(&ep->waiting, &t->link);
	if (!first || !transfer_start(t))
		ep->news = true;
	return 0;
}

/* A write that has been posted ends only with its connection. The peer may rely on that. So
 * does a read in place, because the adapter has its memory. */
int
verbs_rma_cancel(struct fab_ep *base, struct fab_rma *rma)
{
	struct transfer *t = (struct transfer *)rma->priv;

	if (t->buf == NULL)
		list_del(&t->link);
	else if (rma->put || t->buf->unit_nr > 0)
		return -DER_NOSYS;
	else
		t->buf->rma = NULL;
	return 0;
}

void
verbs_rmas_resume(struct verbs_ep *ep)
{
	struct list *pos, *tmp, ended;
	struct transfer *t;

	list_init(&ended);
	list_for_each_safe (pos, tmp, &ep->waiting) {
		t = list_entry(pos, struct transfer, link);
		if (t->conn->state == VERBS_CLOSED) {
			list_del(pos);
			list_push_back(&ended, pos);
		} else {
			(void)transfer_start(t);
		}
	}
	while ((t = list_pop_front(&ended, struct transfer, link)) != NULL)
		t->rma->done(t->rma, -DER_UNREACH);
	if (list_empty(&ep->waiting))
		return;
	if (ep->stage.free_nr == 0)
		stalled_close(ep);
	verbs_ep_wake_in(ep, STALL_POLL_MS * MS_NS);
}

/* --- completions --- */

static void
completion_take(struct verbs_ep *ep, const struct ibv_wc *wc)
{
	struct verbs_conn *conn = verbs_conn_of_qp(ep, wc->qp_num);
	bool good = wc->status == IBV_WC_SUCCESS, sent = (wc->wr_id & 1) != 0;
	struct verbs_buf *buf;

	if (sent && (conn == NULL || wc->wr_id != wr_id_of(conn) || conn->posted_nr == 0))
		return; /* the completion is of a connection that was destroyed */
	if (conn != NULL && !good && conn->state != VERBS_CLOSED) {
		log_info("an RDMA request has failed: %s", ep->lib->wc_status_str(wc->status));
		verbs_conn_close(conn, true);
	}
	if (sent) {
		request_end(conn, good ? 0 : -DER_UNREACH, true);
		return;
	}
	buf = (struct verbs_buf *)(uintptr_t)wc->wr_id; /* NOLINT(performance-no-int-to-ptr) */
	buf->rx.ref = 1;
	if (conn != NULL && conn->state != VERBS_CLOSED)
		seg_take(conn, buf, wc->byte_len);
	verbs_rx_put(&ep->base, &buf->rx);
}

uint32_t
verbs_cq_fetch(struct verbs_ep *ep)
{
	if (ep->wc_nr == 0) {
		int nr = ibv_poll_cq(ep->cq, VERBS_CQ_BATCH, ep->wc);

		ep->wc_nr = nr > 0 ? (uint32_t)nr : 0;
	}
	return ep->wc_nr;
}

uint32_t
verbs_cq_drain(struct verbs_ep *ep, uint32_t max)
{
	uint32_t nr = 0;

	while (nr < max && verbs_cq_fetch(ep) > 0) {
		for (uint32_t i = 0; i < ep->wc_nr; i++)
			completion_take(ep, &ep->wc[i]);
		nr += ep->wc_nr;
		ep->wc_nr = 0;
	}
	return nr;
}
