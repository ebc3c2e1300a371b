/*
 * Transfers of the TCP fabric, and the registrations of memory that the other side's go to.
 *
 * Closing a registration, or cancelling a transfer, ends what is under way at once: the rest of an
 * arriving payload is thrown away, the rest of a leaving one is replaced by zeros, and the trailer
 * behind it says that it is void. The connection goes on.
 */
#include <stdlib.h>

#include <daos_errno.h>

#include "base/iov.h"
#include "base/mem.h"
#include "net/fabric/tls/tcp_tls.h"

/* --- this side's ----------------------------------------------------------------------------- */

struct fab_rma *
tcp_rma_find(struct tcp_conn *conn, uint64_t id)
{
	struct tcp_rma_priv *p =
	    HTABLE_FIND(it, struct tcp_rma_priv, node, &conn->ep->rmas, hash_u64(id),
			it->id == id && it->conn == conn && it->state == RMA_WAITING);

	return p != NULL ? rma_of_item(&p->item) : NULL;
}

int
tcp_rma(struct fab_ep *base, struct fab_peer *peer, struct fab_rma *op)
{
	uint64_t len = iov_total(op->iov, (int)op->iov_nr);
	struct tcp_rma_priv *p = rma_priv(op);
	struct tcp_ep *ep = tcp_ep(base);
	struct tcp_conn *conn;
	int rc;

	if (len == 0 || len > TCP_RMA_MAX)
		return -DER_INVAL;
	rc = tcp_peer_conn(ep, peer, !op->put, &conn);
	if (rc != 0)
		return rc;
	tcp_item_init(&p->item, ITEM_RMA);
	p->id = ++ep->next_id;
	p->conn = conn;
	p->state = RMA_QUEUED;
	if (op->put) {
		tcp_head_put_long(&p->item, BLOCK_WRITE, (uint32_t)len, op->unconfirmed ? 0 : p->id,
				  op->key, op->addr);
		p->item.more = op->iov;
		p->item.more_nr = (uint8_t)op->iov_nr;
		p->item.trail_len = TCP_TRAILER;
	} else {
		tcp_head_put_read(&p->item, p->id, op->key, op->addr, (uint32_t)len);
	}
	htable_insert(&ep->rmas, &p->node, hash_u64(p->id));
	list_push_back(&conn->rmas, &p->conn_link);
	tcp_conn_push(conn, &p->item);
	return 0;
}

/* Replace what has not left of the payload by zeros, and say so behind it. */
static void
item_void(struct tcp_item *item)
{
	item->zero_left += item->piece.iov_len + iov_total(item->more, item->more_nr);
	item->piece.iov_len = 0;
	item->more_nr = 0;
	if (item->trail_off == 0)
		item->trail[0] = 1;
}

int
tcp_rma_cancel(struct fab_ep *base, struct fab_rma *op)
{
	struct tcp_rma_priv *p = rma_priv(op);
	struct tcp_conn *conn = p->conn;
	struct tcp_ep *ep = tcp_ep(base);
	struct tcp_item *rest;

	if (p->state == RMA_QUEUED)
		tcp_conn_finish_sealing(conn);
	switch (p->state) {
	case RMA_ENDED:
		list_del(&p->end.link);
		return 0;
	case RMA_QUEUED:
		if (!p->item.started)
			break;
		/* The rest must be sent, or the connection is lost. */
		rest = tcp_conn_answer(conn);
		if (rest == NULL) {
			list_del(&p->end.link);
			return 0;
		}
		*rest = p->item;
		rest->kind = ITEM_ANSWER;
		list_init(&rest->mr_link);
		list_insert_between(&rest->link, p->item.link.prev, &p->item.link);
		item_void(rest);
		break;
	case RMA_WAITING:
		break; /* its answer will find nobody */
	case RMA_ARRIVING:
		conn->iov_nr = 0;
		conn->rx_rma = NULL;
		break;
	}
	tcp_rma_detach(ep, p);
	return 0;
}

/* --- the other side's ------------------------------------------------------------------------ */

int
tcp_mr_open(struct fab_ep *base, void *buf, size_t len, uint32_t access, struct fab_mr **ret_mr)
{
	struct tcp_ep *ep = tcp_ep(base);
	struct tcp_mr *mr = mem_new(struct tcp_mr);

	if (mr == NULL || !memory_key_next(&ep->memory_keys, &mr->mr.key)) {
		free(mr);
		return -DER_NOMEM;
	}
	mr->mr.unread = len;
	mr->buf = buf;
	mr->len = len;
	mr->access = access;
	list_init(&mr->items);
	list_init(&mr->conns);
	htable_insert(&ep->mrs, &mr->node, hash_u64(mr->mr.key));
	ep->writable_nr += (access & (FAB_REMOTE_WRITE | FAB_PLACED)) == FAB_REMOTE_WRITE;
	*ret_mr = &mr->mr;
	return 0;
}

void
tcp_mr_close(struct fab_ep *base, struct fab_mr *fmr)
{
	struct tcp_mr *mr = container_of(fmr, struct tcp_mr, mr);
	struct tcp_item *item;
	struct tcp_conn *conn;

	while ((item = list_first(&mr->items, struct tcp_item, mr_link)) != NULL) {
		if (tcp_conn_finish_sealing(item->conn))
			continue;
		list_del(&item->mr_link);
		item_void(item);
	}
	while ((conn = list_pop_front(&mr->conns, struct tcp_conn, mr_link)) != NULL) {
		if (conn->tls != NULL)
			tcp_tls_erase_unreported(conn);
		conn->iov_nr = 0;
		conn->rx_mr = NULL;
		conn->rx_rc = -DER_CANCELED;
	}
	htable_remove(&tcp_ep(base)->mrs, &mr->node);
	tcp_ep(base)->writable_nr -=
	    (mr->access & (FAB_REMOTE_WRITE | FAB_PLACED)) == FAB_REMOTE_WRITE;
	free(mr);
}

/* The registration that allows this, or NULL. */
struct tcp_mr *
tcp_mr_find(const struct tcp_ep *ep, uint64_t key, uint64_t addr, uint64_t len, uint32_t access)
{
	struct tcp_mr *mr =
	    HTABLE_FIND(it, struct tcp_mr, node, &ep->mrs, hash_u64(key), it->mr.key == key);

	if (mr == NULL || (mr->access & access) == 0 || addr > mr->len || len > mr->len - addr)
		return NULL;
	return mr;
}

void
tcp_read_serve(struct tcp_conn *conn, uint64_t id, uint64_t key, uint64_t addr, uint32_t want)
{
	struct tcp_mr *mr = tcp_mr_find(conn->ep, key, addr, want, FAB_REMOTE_READ);
	struct tcp_item *item = tcp_conn_answer(conn);

	if (item == NULL)
		return;
	if (mr == NULL) {
		tcp_head_put_long(item, BLOCK_DATA, 0, id, (uint64_t)DER_CANCELED, 0);
	} else {
		tcp_head_put_long(item, BLOCK_DATA, want, id, 0, 0);
		item->piece = (struct iovec){.iov_base = mr->buf + addr, .iov_len = want};
		item->trail_len = TCP_TRAILER;
		item->mr = &mr->mr;
		item->conn = conn;
		item->mr_bytes = want;
		list_push_back(&mr->items, &item->mr_link);
		tcp_conn_admit(conn);
	}
	tcp_conn_push(conn, item);
}

void
tcp_write_answer(struct tcp_conn *conn, uint64_t id, int rc)
{
	struct tcp_item *item = tcp_conn_answer(conn);

	if (item == NULL)
		return;
	tcp_head_put_long(item, BLOCK_DONE, 0, id, (uint64_t)-rc, 0);
	tcp_conn_push(conn, item);
}
