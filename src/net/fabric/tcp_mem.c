/*
 * Memory of the TCP fabric that is used again and again: blocks to receive into, messages, answers;
 * and operations that have ended, whose owners hear of it when the endpoint is polled.
 */
#include <assert.h>
#include <stdlib.h>

#include "base/mem.h"
#include "net/fabric/tcp_internal.h"

struct fab_rx *
tcp_block_get(struct tcp_ep *ep)
{
	struct fab_rx *rx = list_first(&ep->rx_pool, struct fab_rx, link);

	if (rx != NULL) {
		list_del(&rx->link);
		ep->rx_pool_nr--;
	} else {
		rx = mem_alloc(sizeof(*rx));
		if (rx == NULL)
			return NULL;
		list_init(&rx->link);
	}
	rx->ref = 1;
	return rx;
}

void
tcp_block_put(struct tcp_ep *ep, struct fab_rx *rx)
{
	if (rx == NULL || --rx->ref > 0)
		return;
	if (ep->rx_pool_nr >= TCP_RX_KEEP) {
		free(rx);
		return;
	}
	list_push_front(&ep->rx_pool, &rx->link);
	ep->rx_pool_nr++;
}

void
tcp_rx_hold(struct fab_ep *base, struct fab_rx *rx)
{
	rx->ref++;
}

void
tcp_rx_put(struct fab_ep *base, struct fab_rx *rx)
{
	tcp_block_put(tcp_ep(base), rx);
}

struct fab_tx *
tcp_tx_alloc(struct fab_ep *base, uint32_t cap)
{
	struct tcp_ep *ep = tcp_ep(base);
	bool small = cap <= TCP_TX_SMALL;
	struct fab_tx *tx;

	assert(cap <= FAB_MSG_MAX);
	tx = list_first(small ? &ep->tx_small : &ep->tx_large, struct fab_tx, link);
	if (tx != NULL) {
		list_del(&tx->link);
		*(small ? &ep->tx_small_nr : &ep->tx_large_nr) -= 1;
		return tx;
	}
	cap = small ? TCP_TX_SMALL : FAB_MSG_MAX;
	tx = mem_alloc(sizeof(*tx) + cap);
	if (tx == NULL)
		return NULL;
	memset(tx, 0, sizeof(*tx));
	list_init(&tx->link);
	tx->buf = (uint8_t *)(tx + 1);
	tx->cap = cap;
	return tx;
}

void
tcp_tx_free(struct fab_ep *base, struct fab_tx *tx)
{
	struct tcp_ep *ep = tcp_ep(base);
	bool small = tx->cap <= TCP_TX_SMALL;
	uint32_t *nr = small ? &ep->tx_small_nr : &ep->tx_large_nr;

	if (*nr >= (small ? TCP_TX_KEEP_SMALL : TCP_TX_KEEP_LARGE)) {
		free(tx);
		return;
	}
	++*nr;
	list_push_front(small ? &ep->tx_small : &ep->tx_large, &tx->link);
}

void
tcp_item_init(struct tcp_item *item, enum item_kind kind)
{
	memset(item, 0, sizeof(*item));
	list_init(&item->link);
	list_init(&item->mr_link);
	item->kind = kind;
}

struct tcp_item *
tcp_item_get(struct tcp_ep *ep)
{
	struct tcp_item *item = list_first(&ep->answers, struct tcp_item, link);

	if (item != NULL) {
		list_del(&item->link);
		ep->answer_nr--;
	} else {
		item = mem_alloc(sizeof(*item));
		if (item == NULL)
			return NULL;
	}
	tcp_item_init(item, ITEM_ANSWER);
	return item;
}

void
tcp_item_put(struct tcp_ep *ep, struct tcp_item *item)
{
	list_del(&item->mr_link);
	if (ep->answer_nr >= TCP_ANSWER_KEEP) {
		free(item);
		return;
	}
	ep->answer_nr++;
	list_push_front(&ep->answers, &item->link);
}

/* --- ended operations ------------------------------------------------------------------------ */

void
tcp_tx_end(struct tcp_ep *ep, struct fab_tx *tx, int rc)
{
	struct tcp_end *end = &((struct tcp_tx_priv *)tx->priv)->end;

	*end = (struct tcp_end){.tx = tx, .rc = rc};
	list_push_back(&ep->ended, &end->link);
}

/* Nothing of the connection refers to it any more. */
void
tcp_rma_detach(struct tcp_ep *ep, struct tcp_rma_priv *p)
{
	htable_remove(&ep->rmas, &p->node);
	list_del(&p->conn_link);
	list_del(&p->item.link);
	p->state = RMA_ENDED;
}

void
tcp_rma_end(struct tcp_ep *ep, struct fab_rma *op, int rc)
{
	struct tcp_rma_priv *p = rma_priv(op);

	tcp_rma_detach(ep, p);
	p->end = (struct tcp_end){.rma = op, .rc = rc};
	list_push_back(&ep->ended, &p->end.link);
}

uint32_t
tcp_ended_report(struct tcp_ep *ep)
{
	struct tcp_end *e, end;
	uint32_t nr = 0;

	while ((e = list_pop_front(&ep->ended, struct tcp_end, link)) != NULL) {
		end = *e; /* done() may free or reuse the operation */
		nr++;
		if (end.tx != NULL)
			end.tx->done(end.tx, end.rc);
		else
			end.rma->done(end.rma, end.rc);
	}
	return nr;
}
