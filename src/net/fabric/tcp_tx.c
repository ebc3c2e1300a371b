/*
 * Sending on a connection of the TCP fabric: blocks in the order in which they were queued, many in
 * one system call.
 */
#include <errno.h>
#include <sys/epoll.h>
#include <sys/param.h>

#include "net/fabric/tcp_ring.h"
#include "net/fabric/tls/tcp_tls.h"

static const uint8_t zeros[16 * 1024];

void
tcp_head_put(struct tcp_item *item, enum block_type type, uint32_t len)
{
	put32(item->head, (uint32_t)type);
	put32(item->head + 4, len);
	item->head_len = TCP_HEAD;
}

void
tcp_head_put_long(struct tcp_item *item, enum block_type type, uint32_t len, uint64_t id,
		  uint64_t key, uint64_t addr)
{
	tcp_head_put(item, type, len);
	put64(item->head + 8, id);
	put64(item->head + 16, key);
	put64(item->head + 24, addr);
	item->head_len = TCP_HEAD_LONG;
}

void
tcp_head_put_read(struct tcp_item *item, uint64_t id, uint64_t key, uint64_t addr, uint32_t len)
{
	tcp_head_put_long(item, BLOCK_READ, TCP_WANT, id, key, addr);
	put64(item->head + TCP_HEAD_LONG, len);
	item->head_len = TCP_HEAD_LONG + TCP_WANT;
}

void
tcp_conn_flush_later(struct tcp_conn *conn)
{
	if (list_empty(&conn->flush_link))
		list_push_back(&conn->ep->flush, &conn->flush_link);
}

void
tcp_conn_push(struct tcp_conn *conn, struct tcp_item *item)
{
	list_push_back(&conn->txq, &item->link);
	tcp_conn_used(conn);
	tcp_conn_flush_later(conn);
}

/* An item of our own, out of the pool. NULL: no memory, or the other end asks and asks but does not
 * read the answers; then the connection is closed. */
struct tcp_item *
tcp_conn_answer(struct tcp_conn *conn)
{
	struct tcp_item *item = NULL;

	if (conn->answer_nr < TCP_ANSWER_MAX)
		item = tcp_item_get(conn->ep);
	if (item == NULL)
		tcp_conn_close(conn, true);
	else
		conn->answer_nr++;
	return item;
}

void
tcp_conn_pollout(struct tcp_conn *conn, bool on)
{
	if (conn->pollout == on || conn->closed)
		return;
	conn->pollout = on;
	xs_watch_change(conn->ep->base.xs, conn->fd, EPOLLIN | (on ? EPOLLOUT : 0), &conn->watch);
}

/* The pieces of an item that have not left; returns how many. Its head and payload fit in max. */
static uint32_t
item_gather(struct tcp_item *item, struct iovec *iov, uint32_t max)
{
	uint64_t zero_left = item->zero_left;
	uint32_t nr = 0;
	size_t n;

	if (item->head_off < item->head_len)
		iov[nr++] = (struct iovec){.iov_base = item->head + item->head_off,
					   .iov_len = item->head_len - item->head_off};
	if (item->piece.iov_len > 0)
		iov[nr++] = item->piece;
	for (uint32_t i = 0; i < item->more_nr; i++)
		iov[nr++] = item->more[i];
	for (; zero_left > 0 && nr < max; zero_left -= n) {
		n = zero_left < sizeof(zeros) ? zero_left : sizeof(zeros);
		iov[nr++] = (struct iovec){.iov_base = (void *)zeros, .iov_len = n};
	}
	if (zero_left == 0 && item->trail_off < item->trail_len && nr < max)
		iov[nr++] = (struct iovec){.iov_base = item->trail + item->trail_off,
					   .iov_len = item->trail_len - item->trail_off};
	return nr;
}

/* n bytes of the queue have left, some of them of this item. True when it is complete. */
static bool
item_advance(struct tcp_item *item, size_t *n)
{
	if (*n > 0)
		item->started = true;
	item->head_off += (uint8_t)tcp_take(n, item->head_len - item->head_off);
	for (;;) {
		size_t m = tcp_take(n, item->piece.iov_len);

		item->piece.iov_len -= m;
		if (item->piece.iov_len > 0) {
			item->piece.iov_base = (uint8_t *)item->piece.iov_base + m;
			return false;
		}
		if (item->more_nr == 0)
			break;
		item->piece = *item->more++;
		item->more_nr--;
	}
	item->zero_left -= tcp_take(n, item->zero_left);
	if (item->zero_left > 0)
		return false;
	item->trail_off += (uint8_t)tcp_take(n, item->trail_len - item->trail_off);
	return item->head_off == item->head_len && item->trail_off == item->trail_len;
}

static bool
is_switch(const struct tcp_item *item)
{
	return item->head[0] == BLOCK_SWITCH;
}

static void
item_sent(struct tcp_conn *conn, struct tcp_item *item)
{
	list_del(&item->link);
	switch (item->kind) {
	case ITEM_MSG:
		tcp_tx_end(conn->ep, tx_of_item(item), 0);
		break;
	case ITEM_RMA:
		((struct tcp_rma_priv *)item)->state = RMA_WAITING;
		if (rma_of_item(item)->unconfirmed)
			tcp_rma_end(conn->ep, rma_of_item(item), 0);
		break;
	case ITEM_ANSWER:
		if (is_switch(item))
			tcp_ring_switch_sent(conn);
		if (!list_empty(&item->mr_link))
			item->mr->unread -= MIN(item->mr->unread, item->mr_bytes);
		conn->answer_nr--;
		tcp_item_put(conn->ep, item);
		break;
	}
}

/* n bytes of the queue have left. */
static void
queue_advance(struct tcp_conn *conn, size_t n)
{
	struct tcp_item *item;

	while ((item = list_first(&conn->txq, struct tcp_item, link)) != NULL &&
	       item_advance(item, &n))
		item_sent(conn, item);
}

bool
tcp_conn_finish_sealing(struct tcp_conn *conn)
{
	const size_t taken = conn->tls != NULL ? tcp_tls_finish_sealing(conn) : 0;

	queue_advance(conn, taken);
	return taken > 0 || conn->closed;
}

/* The pieces that are to leave next; returns how many. */
static uint32_t
queue_gather(struct tcp_conn *conn, struct iovec iov[TCP_TX_IOV])
{
	uint32_t nr = 0;

	list_for_each_entry (item, struct tcp_item, link, &conn->txq) {
		if (nr + FAB_RMA_IOV_MAX + 2 > TCP_TX_IOV ||
		    ((conn->held || conn->unproven) && item->kind != ITEM_ANSWER))
			break;
		nr += item_gather(item, iov + nr, TCP_TX_IOV - nr);
		if (is_switch(item))
			break;
	}
	return nr;
}

void
tcp_conn_flush(struct tcp_conn *conn)
{
	struct iovec iov[TCP_TX_IOV];
	uint32_t nr;
	size_t total = 0;
	ssize_t sent;

	list_del(&conn->flush_link);
	if (conn->connecting || (conn->local && conn->undecided))
		return;
	for (;;) {
		if (conn->tls != NULL && !tcp_tls_flush(conn))
			return;
		nr = queue_gather(conn, iov);
		if (nr == 0)
			break;
		if (total >= TCP_TURN) {
			tcp_conn_flush_later(conn);
			return;
		}
		sent = conn->tls != NULL ? tcp_tls_write(conn, iov, nr)
					 : tcp_stream_write(conn, iov, nr);
		if (sent == 0 && conn->tls != NULL) /* workers have the next bytes */
			break;
		if (sent < 0 && errno == EINTR)
			continue;
		if (sent < 0) {
			if (errno == EAGAIN || errno == ENOBUFS || errno == ENOMEM)
				tcp_conn_pollout(conn, !conn->tx_shared);
			else
				tcp_conn_close(conn, true);
			return;
		}
		if (!conn->closed)
			conn->ep->expected = conn;
		total += (size_t)sent;
		queue_advance(conn, (size_t)sent);
	}
	tcp_conn_pollout(conn, false);
}

uint32_t
tcp_flush(struct tcp_ep *ep)
{
	struct tcp_conn *conn;
	struct list todo; /* one that is not finished comes again at the next poll */
	uint32_t nr = 0;

	list_init(&todo);
	list_splice_back(&todo, &ep->flush);
	while ((conn = list_first(&todo, struct tcp_conn, flush_link)) != NULL) {
		tcp_conn_flush(conn);
		nr++;
	}
	return nr;
}
