/*
 * Receiving on a connection of the TCP fabric.
 *
 * Bytes are read into a block shared by the endpoint's connections and taken apart there; a message
 * that lies in it whole is handed on in place. One that does not, and payloads, are read straight
 * to where they belong.
 */
#include <errno.h>
#include <string.h>
#include <sys/uio.h>

#include <daos_errno.h>

#include "base/iov.h"
#include "net/fabric/tcp_ring.h"
#include "net/fabric/tcp_sock.h"
#include "net/fabric/tls/tcp_tls.h"

static void
rx_head_next(struct tcp_conn *conn)
{
	conn->rx = RX_HEAD;
	conn->head_nr = 0;
}

static void
hello_take(struct tcp_conn *conn)
{
	union ip_addr sin;
	uint32_t word = get32(conn->head + 16);
	bool has_secret = get32(conn->head + 4) > TCP_HELLO;

	if (conn->known || get64(conn->head + 8) != TCP_MAGIC || word >> 16 != TCP_VERSION ||
	    (word & 0xffff) == 0 || get32(conn->head + 20) != 0 ||
	    (has_secret && conn->ep->is_client) ||
	    tcp_sock_peer(conn->fd, &conn->ep->sin, &sin) != 0) {
		tcp_conn_bad(conn, "not one of ours");
		return;
	}
	ip_set_port(&sin, (uint16_t)word);
	tcp_sock_known(conn->fd, &conn->ep->sin, &sin);
	tcp_conn_identify(conn, &sin,
			  has_secret ? tcp_token_of(conn->head + TCP_HEAD + TCP_HELLO) : 0);
	rx_head_next(conn);
}

static void
proof_take(struct tcp_conn *conn)
{
	if (get32(conn->head + 4) == TCP_HELLO ||
	    tcp_token_of(conn->head + TCP_HEAD + TCP_HELLO) != conn->token) {
		tcp_conn_bad(conn, "another program has the port of that client");
		return;
	}
	conn->unproven = false;
	tcp_conn_flush_later(conn);
	rx_head_next(conn);
}

static void
data_begin(struct tcp_conn *conn, uint32_t len)
{
	struct fab_rma *op = tcp_rma_find(conn, get64(conn->head + 8));
	uint64_t status = get64(conn->head + 16);

	if (op != NULL && op->put)
		op = NULL;
	if ((status != 0) != (len == 0)) {
		tcp_conn_bad(conn, "answer with both status and data");
		return;
	}
	if (op != NULL && len != 0 && len != iov_total(op->iov, (int)op->iov_nr)) {
		tcp_conn_bad(conn, "answer of another length");
		return;
	}
	if (len == 0) {
		if (op != NULL)
			tcp_rma_end(conn->ep, op, -DER_CANCELED);
		rx_head_next(conn);
		return;
	}
	conn->rx = RX_PAYLOAD;
	conn->left = len;
	conn->iov_idx = 0;
	conn->iov_nr = 0;
	conn->rx_rma = op;
	if (op == NULL)
		return;
	rma_priv(op)->state = RMA_ARRIVING;
	memcpy(conn->iov, op->iov, op->iov_nr * sizeof(op->iov[0]));
	conn->iov_nr = op->iov_nr;
}

static void
write_begin(struct tcp_conn *conn, uint32_t len)
{
	struct tcp_mr *mr;

	mr = tcp_mr_find(conn->ep, get64(conn->head + 16), get64(conn->head + 24), len,
			 FAB_REMOTE_WRITE);
	conn->rx = RX_PAYLOAD;
	conn->left = len;
	conn->iov_idx = 0;
	conn->iov_nr = 0;
	conn->rx_mr = mr;
	conn->rx_rc = mr != NULL ? 0 : -DER_CANCELED;
	if (mr == NULL)
		return;
	conn->iov[0] = (struct iovec){.iov_base = mr->buf + get64(conn->head + 24), .iov_len = len};
	conn->iov_nr = 1;
	list_push_back(&mr->conns, &conn->mr_link);
}

static void
done_take(struct tcp_conn *conn)
{
	struct fab_rma *op = tcp_rma_find(conn, get64(conn->head + 8));

	if (op != NULL && op->put)
		tcp_rma_end(conn->ep, op, get64(conn->head + 16) == 0 ? 0 : -DER_CANCELED);
	rx_head_next(conn);
}

/* Length of the fixed part of a block, 0 if there is no such block. */
static uint32_t
head_len(const uint8_t *head)
{
	uint32_t len = get32(head + 4);

	switch (get32(head)) {
	case BLOCK_HELLO:
		return len == TCP_HELLO || len == TCP_HELLO + TCP_SECRET ? TCP_HEAD + len : 0;
	case BLOCK_MSG:
		return len > 0 && len <= FAB_MSG_MAX ? TCP_HEAD : 0;
	case BLOCK_READ:
		return len == TCP_WANT ? TCP_HEAD_LONG + TCP_WANT : 0;
	case BLOCK_DATA:
		return len <= TCP_RMA_MAX ? TCP_HEAD_LONG : 0;
	case BLOCK_WRITE:
		return len > 0 && len <= TCP_RMA_MAX ? TCP_HEAD_LONG : 0;
	case BLOCK_DONE:
		return len == 0 ? TCP_HEAD_LONG : 0;
	case BLOCK_SWITCH:
		return len == 0 ? TCP_HEAD : 0;
	default:
		return 0;
	}
}

/* The fixed part of a block is complete. */
static void
head_take(struct tcp_conn *conn)
{
	uint32_t type = get32(conn->head);
	uint32_t len = get32(conn->head + 4);
	uint32_t want;

	if ((!conn->known || conn->unproven) && type != BLOCK_HELLO) {
		tcp_conn_bad(conn, "no introduction");
		return;
	}
	switch (type) {
	case BLOCK_HELLO:
		if (conn->unproven)
			proof_take(conn);
		else
			hello_take(conn);
		break;
	case BLOCK_MSG:
		if (conn->ep->is_client && conn->accepted) {
			tcp_conn_bad(conn, "a message to a client that did not call");
			return;
		}
		conn->rx = RX_MSG;
		conn->msg_len = len;
		conn->msg_nr = 0;
		break;
	case BLOCK_READ:
		want = get32(conn->head + TCP_HEAD_LONG);
		if (want == 0 || want > TCP_RMA_MAX || get32(conn->head + TCP_HEAD_LONG + 4) != 0) {
			tcp_conn_bad(conn, "request for too much");
			return;
		}
		rx_head_next(conn);
		tcp_read_serve(conn, get64(conn->head + 8), get64(conn->head + 16),
			       get64(conn->head + 24), want);
		break;
	case BLOCK_DATA:
		data_begin(conn, len);
		break;
	case BLOCK_WRITE:
		write_begin(conn, len);
		break;
	case BLOCK_SWITCH:
		rx_head_next(conn);
		tcp_ring_switch_received(conn);
		break;
	default:
		done_take(conn);
		break;
	}
}

/* What of the fixed part is in p; returns the bytes used. */
static size_t
head_read(struct tcp_conn *conn, const uint8_t *p, size_t n)
{
	uint32_t need = conn->head_nr < TCP_HEAD ? TCP_HEAD : head_len(conn->head);
	size_t m = n < need - conn->head_nr ? n : need - conn->head_nr;

	memcpy(conn->head + conn->head_nr, p, m);
	conn->head_nr += (uint32_t)m;
	if (conn->head_nr < need)
		return m;
	need = head_len(conn->head);
	if (need == 0)
		tcp_conn_bad(conn, "unknown block");
	else if (conn->head_nr == need)
		head_take(conn);
	return m;
}

static void
msg_deliver(struct tcp_conn *conn, struct fab_rx *rx, const uint8_t *msg, uint32_t len)
{
	struct fab_ep *base = &conn->ep->base;

	rx_head_next(conn);
	conn->ep->receiving = conn;
	base->events->recv(base->arg, rx, msg, len);
	conn->ep->receiving = NULL;
}

static void
msg_complete(struct tcp_conn *conn)
{
	struct tcp_ep *ep = conn->ep;
	struct fab_rx *rx = conn->msg;

	conn->msg = NULL;
	msg_deliver(conn, rx, rx->bytes, conn->msg_len);
	tcp_block_put(ep, rx);
}

/* A message in the block, or a part of one. */
static size_t
msg_read(struct tcp_conn *conn, const uint8_t *p, size_t n)
{
	size_t m = n < conn->msg_len - conn->msg_nr ? n : conn->msg_len - conn->msg_nr;

	if (conn->msg == NULL && m == conn->msg_len) {
		msg_deliver(conn, conn->ep->rx, p, conn->msg_len);
		return m;
	}
	if (conn->msg == NULL)
		conn->msg = tcp_block_get(conn->ep);
	if (conn->msg == NULL) {
		tcp_conn_close(conn, true);
		return m;
	}
	memcpy(conn->msg->bytes + conn->msg_nr, p, m);
	conn->msg_nr += (uint32_t)m;
	if (conn->msg_nr == conn->msg_len)
		msg_complete(conn);
	return m;
}

/* n bytes of the payload have been dealt with. */
static void
payload_advance(struct tcp_conn *conn, size_t n)
{
	struct iovec *v;
	size_t m;

	conn->left -= n;
	while (n > 0 && conn->iov_idx < conn->iov_nr) {
		v = &conn->iov[conn->iov_idx];
		m = tcp_take(&n, v->iov_len);
		if (conn->rx_mr != NULL && conn->rx_mr->mr.wrote != NULL)
			conn->rx_mr->mr.wrote(conn->rx_mr->mr.arg, v->iov_base, m);
		v->iov_base = (uint8_t *)v->iov_base + m;
		v->iov_len -= m;
		if (v->iov_len == 0)
			conn->iov_idx++;
	}
	if (conn->left > 0)
		return;
	conn->rx = RX_TRAILER;
	conn->trail_nr = 0;
}

/* Ask the owner of a registration with FAB_PLACED where the next bytes go. */
static void
payload_place(struct tcp_conn *conn)
{
	const struct tcp_mr *mr = conn->rx_mr;

	if (conn->rx != RX_PAYLOAD || mr == NULL || mr->mr.place == NULL || conn->iov_nr == 0)
		return;
	conn->iov_idx = 0;
	conn->iov_nr =
	    mr->mr.place(mr->mr.arg, get64(conn->head + 24) + get32(conn->head + 4) - conn->left,
			 conn->left, conn->iov);
}

static size_t
payload_read(struct tcp_conn *conn, const uint8_t *p, size_t n)
{
	size_t m = n < conn->left ? n : conn->left;

	payload_place(conn);
	if (conn->iov_idx < conn->iov_nr)
		m = iov_from_buf(conn->iov + conn->iov_idx, (int)(conn->iov_nr - conn->iov_idx), 0,
				 p, m);
	payload_advance(conn, m);
	return m;
}

static void
trailer_take(struct tcp_conn *conn)
{
	bool is_void = get64(conn->trail) != 0;
	uint64_t id = get64(conn->head + 8);
	struct fab_rma *op = conn->rx_rma;

	rx_head_next(conn);
	if (get32(conn->head) == BLOCK_DATA) {
		conn->rx_rma = NULL;
		if (op != NULL)
			tcp_rma_end(conn->ep, op, is_void ? -DER_CANCELED : 0);
		return;
	}
	if (conn->rx_mr != NULL && !is_void)
		conn->rx_mr->mr.written += get32(conn->head + 4);
	if (conn->rx_mr != NULL && conn->rx_mr->mr.put_ended != NULL)
		conn->rx_mr->mr.put_ended(conn->rx_mr->mr.arg);
	list_del(&conn->mr_link);
	conn->rx_mr = NULL;
	if (!is_void && id != 0)
		tcp_write_answer(conn, id, conn->rx_rc);
}

static size_t
trailer_read(struct tcp_conn *conn, const uint8_t *p, size_t n)
{
	size_t m = n < TCP_TRAILER - conn->trail_nr ? n : TCP_TRAILER - conn->trail_nr;

	memcpy(conn->trail + conn->trail_nr, p, m);
	conn->trail_nr += (uint32_t)m;
	if (conn->trail_nr == TCP_TRAILER)
		trailer_take(conn);
	return m;
}

/* Bytes behind SWITCH were only meant to wake this side. */
void
tcp_conn_parse(struct tcp_conn *conn, const uint8_t *p, size_t n)
{
	bool shared = conn->rx_shared;
	size_t m = 0;

	tcp_conn_used(conn);
	while (n > 0 && !conn->closed && conn->rx_shared == shared) {
		switch (conn->rx) {
		case RX_HEAD:
			m = head_read(conn, p, n);
			break;
		case RX_MSG:
			m = msg_read(conn, p, n);
			break;
		case RX_PAYLOAD:
			m = payload_read(conn, p, n);
			break;
		case RX_TRAILER:
			m = trailer_read(conn, p, n);
			break;
		}
		p += m;
		n -= m;
	}
}

/* A payload that lands in the block is copied once more, so a read is short where one is likely. */
static size_t
block_room(const struct tcp_conn *conn, bool first)
{
	bool expects = !list_empty(&conn->rmas) || conn->ep->writable_nr > 0 || conn->rx_mr != NULL;

	return expects && (conn->rx == RX_PAYLOAD ? conn->iov_nr > 0 : first) ? TCP_RX_HEADS
									      : TCP_RX_READ;
}

uint64_t
tcp_conn_wanted(const struct tcp_conn *conn, bool first)
{
	const size_t room = block_room(conn, first);

	if (conn->rx == RX_MSG)
		return conn->msg_len - conn->msg_nr + room;
	return conn->rx == RX_PAYLOAD ? conn->left + room : room;
}

uint32_t
tcp_conn_places(struct tcp_conn *conn, struct iovec iov[FAB_RMA_IOV_MAX])
{
	uint32_t nr = 0;

	payload_place(conn);
	if (conn->rx == RX_MSG && conn->msg != NULL)
		iov[nr++] = (struct iovec){.iov_base = conn->msg->bytes + conn->msg_nr,
					   .iov_len = conn->msg_len - conn->msg_nr};
	for (uint32_t i = conn->iov_idx; conn->rx == RX_PAYLOAD && i < conn->iov_nr; i++)
		iov[nr++] = conn->iov[i];
	return nr;
}

struct iovec
tcp_conn_fixed_place(const struct tcp_conn *conn)
{
	if (conn->rx != RX_PAYLOAD || conn->rx_mr == NULL || conn->rx_mr->mr.place != NULL)
		return (struct iovec){};
	return conn->iov[0];
}

/* Where the next bytes go without passing through the block; what follows them goes into it. */
static uint32_t
rx_gather(struct tcp_conn *conn, size_t room, struct iovec *iov, size_t *ret_direct)
{
	uint32_t nr = tcp_conn_places(conn, iov);

	*ret_direct = iov_total(iov, (int)nr);
	iov[nr++] = (struct iovec){.iov_base = conn->ep->rx->bytes, .iov_len = room};
	return nr;
}

void
tcp_conn_placed(struct tcp_conn *conn, size_t n)
{
	if (n == 0)
		return;
	if (conn->rx == RX_PAYLOAD) {
		payload_advance(conn, n);
		return;
	}
	conn->msg_nr += (uint32_t)n;
	if (conn->msg_nr == conn->msg_len)
		msg_complete(conn);
}

/* The block is fresh unless the owner kept a message in it. */
bool
tcp_block_ready(struct tcp_ep *ep)
{
	if (ep->rx != NULL && ep->rx->ref > 1) {
		tcp_block_put(ep, ep->rx);
		ep->rx = NULL;
	}
	if (ep->rx == NULL)
		ep->rx = tcp_block_get(ep);
	return ep->rx != NULL;
}

bool
tcp_conn_pauses(struct tcp_conn *conn)
{
	const bool pauses = !conn->closed && conn->rx_mr != NULL && conn->rx_mr->mr.pauses;

	if (pauses)
		conn->rx_mr->mr.pauses = false;
	return pauses;
}

/* Read what there is, within bounds; returns the number of reads that brought something. */
uint32_t
tcp_conn_read(struct tcp_conn *conn)
{
	struct iovec iov[FAB_RMA_IOV_MAX + 1];
	size_t direct, n, total = 0;
	uint32_t nr, reads = 0;
	ssize_t got;

	if (conn->undecided && !tcp_tls_decide(conn))
		return 1;
	if (conn->tls != NULL)
		return tcp_tls_read(conn);
	while (total < TCP_TURN && !conn->closed && tcp_block_ready(conn->ep)) {
		size_t room = block_room(conn, reads == 0);

		nr = rx_gather(conn, room, iov, &direct);
		got = tcp_stream_read(conn, iov, nr);
		if (got < 0 && errno == EINTR)
			continue;
		if (got < 0 && errno == EAGAIN)
			break;
		reads++;
		if (got <= 0 || conn->closed) {
			tcp_conn_close(conn, true);
			break;
		}
		n = (size_t)got < direct ? (size_t)got : direct;
		tcp_conn_placed(conn, n);
		if (!conn->closed)
			tcp_conn_parse(conn, conn->ep->rx->bytes, (size_t)got - n);
		total += (size_t)got;
		/* Less than asked for: there is no more at present. */
		if (tcp_conn_pauses(conn) || (size_t)got < direct + room)
			break;
	}
	return reads;
}
