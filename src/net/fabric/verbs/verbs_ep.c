/*
 * Opens and closes an endpoint of the verbs fabric, with its queues and buffers. It also connects
 * the endpoint to its thread's event loop, which polls it and sleeps on it.
 */
#define LOG_FACILITY "net"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#include "base/mem.h"
#include "net/fabric/verbs/verbs_internal.h"

enum {
	POLL_MAX = 8 * VERBS_CQ_BATCH,
	BACKLOG = 1024,
};

/* How many buffers an endpoint has for receiving, for sending, and for staging, which is copying
 * the data of a transfer. A pool of buffers starts with one slab, and grows up to its maximum. */
struct sizes {
	uint32_t rx;
	uint32_t tx_slab, tx_max;
	uint32_t stage_slab, stage_max;
	uint32_t send_depth;
};

static const struct sizes server_sizes = {
    .rx = 256, .tx_slab = 128, .tx_max = 2048, .stage_slab = 16, .stage_max = 64, .send_depth = 64};
static const struct sizes client_sizes = {.rx = 64, .tx_slab = 32, .tx_max = 32, .send_depth = 16};
/* Just enough for the longest message. */
static const struct sizes least_sizes = {.rx = 4, .tx_slab = 4, .tx_max = 4, .send_depth = 4};

/* Choose the numbers of buffers for an endpoint. Once the buffers of a client's threads fill a
 * quarter of the limit on locked memory, further threads get the fewest. */
static const struct sizes *
sizes_for(const struct verbs_ep *ep)
{
	uint64_t bytes = (uint64_t)(client_sizes.rx + client_sizes.tx_max) * VERBS_SEG_BYTES;

	if (!ep->bounded)
		return &server_sizes;
	return verbs_account(ep)->pool_bytes + bytes <= ep->net->lock_max / 4 ? &client_sizes
									      : &least_sizes;
}

/* --- the event loop --- */

static void
news_tell(struct verbs_ep *ep)
{
	ep->news = false;
	list_for_each_entry (conn, struct verbs_conn, link, &ep->closed) {
		if (conn->lost)
			verbs_peers_tell_lost(conn);
		conn->lost = false;
	}
	verbs_rmas_resume(ep);
	if (ep->refused) {
		ep->refused = false;
		ep->base.events->ready(ep->base.arg);
	}
}

static uint32_t
ep_poll(struct xs_source *src)
{
	struct verbs_ep *ep = src->arg;
	uint32_t nr = verbs_cq_drain(ep, POLL_MAX);

	if (rare_poll_due(&ep->cm_poll, ep->base.xs))
		nr += verbs_cm_drain(ep);
	if (!ep->news)
		return nr;
	news_tell(ep);
	return nr + 1;
}

static bool
ep_prepare_sleep(struct xs_source *src)
{
	struct verbs_ep *ep = src->arg;
	struct ibv_cq *cq;
	void *unused;

	if (ep->news)
		return false;
	/* The queue is armed for one event at a time. */
	if (ep->lib->get_cq_event(ep->cq_channel, &cq, &unused) == 0)
		ep->lib->ack_cq_events(cq, 1);
	(void)ibv_req_notify_cq(ep->cq, 0);
	ep->cm_poll.slept = true;
	return verbs_cq_fetch(ep) == 0;
}

/* This source does nothing. Its descriptor only wakes the loop, and ep_poll() reads the connection
 * manager's events. */
static uint32_t
cm_poll(struct xs_source *src)
{
	return 0;
}

static void
ep_timer(struct xs_timer *timer)
{
	struct verbs_ep *ep = timer->arg;

	verbs_events_drain(ep->net);
	verbs_conns_settle(ep);
	(void)verbs_cq_drain(ep, ep->cq_depth);
	news_tell(ep);
	verbs_sweep(ep);
	verbs_conns_reap(ep, false);
}

void
verbs_ep_wake_in(struct verbs_ep *ep, uint64_t ns)
{
	uint64_t at_ns = xs_now_ns(ep->base.xs) + ns;

	if (ep->timer.heap_idx == 0 || at_ns < ep->timer.at_ns)
		xs_timer_arm(ep->base.xs, &ep->timer, at_ns);
}

/* --- closing --- */

static void
queues_close(struct verbs_ep *ep)
{
	if (ep->srq != NULL)
		ep->lib->destroy_srq(ep->srq);
	if (ep->cq != NULL)
		ep->lib->destroy_cq(ep->cq);
	if (ep->cq_channel != NULL)
		ep->lib->destroy_comp_channel(ep->cq_channel);
	verbs_place_fini(ep);
	verbs_pool_fini(ep, &ep->rx);
	verbs_pool_fini(ep, &ep->tx);
	verbs_pool_fini(ep, &ep->stage);
	if (ep->pd != NULL)
		ep->lib->dealloc_pd(ep->pd);
}

static void
ep_close(struct fab_ep *base)
{
	struct verbs_ep *ep = verbs_ep(base);

	if (ep->polled) {
		xs_source_del(base->xs, &ep->cq_source);
		xs_source_del(base->xs, &ep->cm_source);
	}
	list_del(&ep->pinner.link);
	ofi_publisher_close(&ep->publisher);
	if (verbs_inherited(ep->net))
		return;
	while (!list_empty(&ep->conns))
		verbs_conn_close(list_first(&ep->conns, struct verbs_conn, link), false);
	verbs_conns_reap(ep, true);
	xs_timer_cancel(&ep->timer);
	verbs_port_close(ep->net, &ep->port);
	queues_close(ep);
	htable_fini(&ep->conns_by_addr);
	htable_fini(&ep->conns_by_qp);
	htable_fini(&ep->peers);
	ep->net->ep_nr -= ep->bounded;
	ep->net->server_nr -= !ep->bounded;
	free(ep);
}

static const struct fab_ops verbs_ops = {
    .ep_close = ep_close,
    .peer_open = verbs_peer_open,
    .peer_close = verbs_peer_close,
    .peer_probe = verbs_peer_probe,
    .peer_reset = verbs_peer_reset,
    .peer_renew = verbs_peer_renew,
    .tx_alloc = verbs_tx_alloc,
    .tx_free = verbs_tx_free,
    .send = verbs_send,
    .rx_hold = verbs_rx_hold,
    .rx_put = verbs_rx_put,
    .mr_open = verbs_mr_open,
    .mr_close = verbs_mr_close,
    .rma = verbs_rma,
    .rma_cancel = verbs_rma_cancel,
};

/* --- opening --- */

/* Create the endpoint's queues. Every work request has a buffer, so a completion queue with one
 * entry for each buffer cannot overflow. */
static int
queues_open(struct verbs_ep *ep)
{
	struct ibv_srq_init_attr srq = {.attr = {.max_wr = ep->rx.max, .max_sge = 1}};
	struct ibv_context *context = ep->net->context;

	ep->cq_depth = ep->rx.max + ep->tx.max + ep->stage.max;
	ep->pd = ep->lib->alloc_pd(context);
	if (ep->pd != NULL)
		ep->cq_channel = ep->lib->create_comp_channel(context);
	if (ep->cq_channel != NULL) {
		verbs_fd_adopt(&ep->cq_channel->fd);
		(void)fcntl(ep->cq_channel->fd, F_SETFL, O_NONBLOCK);
		ep->cq =
		    ep->lib->create_cq(context, (int)ep->cq_depth, NULL, ep->cq_channel,
				       (int)(ep->instance % (uint32_t)context->num_comp_vectors));
	}
	if (ep->cq != NULL)
		ep->srq = ep->lib->create_srq(ep->pd, &srq);
	return ep->srq != NULL ? 0 : verbs_failed(ep->net, "create the RDMA queues of a thread");
}

static int
buffers_open(struct verbs_ep *ep)
{
	int rc = verbs_pool_grow(ep, &ep->rx);

	if (rc == 0)
		rc = verbs_pool_grow(ep, &ep->tx);
	if (rc == 0 && ep->stage.max > 0)
		rc = verbs_pool_grow(ep, &ep->stage);
	while (rc == 0 && ep->rx.free_nr > 0)
		rc = verbs_rx_post(ep, verbs_buf_get(&ep->rx));
	return rc;
}

/* A client listens too: the members of a group connect to it to pull its data. */
static int
listener_open(struct verbs_ep *ep, uint16_t port)
{
	const char *provider = ep->net->net.provider;
	struct ofi_address address = {.len = ip_len(&ep->net->addr)};
	union ip_addr at = ep->net->addr;
	int rc;

	errno = -verbs_port_open(ep->net, &ep->port);
	if (errno != 0 || ep->lib->listen(ep->port.id, BACKLOG) != 0)
		return verbs_failed(ep->net, "listen for RDMA connections");
	memcpy(&ep->addr, rdma_get_local_addr(ep->port.id), address.len);
	memcpy(address.bytes, &ep->addr, address.len);
	if (port == 0)
		return ofi_address_uri(provider, &address, ep->base.uri, sizeof(ep->base.uri));
	ip_set_port(&at, port);
	rc = ofi_publisher_open(&ep->publisher, ep->base.xs, &at, &address);
	return rc != 0 ? rc : ip_uri(provider, &at, ep->base.uri, sizeof(ep->base.uri));
}

static int
sources_add(struct verbs_ep *ep)
{
	int rc;

	ep->cq_source = (struct xs_source){.fd = ep->cq_channel->fd,
					   .poll = ep_poll,
					   .prepare_sleep = ep_prepare_sleep,
					   .arg = ep};
	ep->cm_source = (struct xs_source){.fd = ep->port.channel->fd, .poll = cm_poll};
	rc = xs_source_add(ep->base.xs, &ep->cq_source);
	if (rc != 0)
		return rc;
	rc = xs_source_add(ep->base.xs, &ep->cm_source);
	if (rc != 0)
		xs_source_del(ep->base.xs, &ep->cq_source);
	ep->polled = rc == 0;
	return rc;
}

static void
ep_init(struct verbs_ep *ep, struct verbs_net *net, const struct fab_ep_conf *conf)
{
	uint64_t random = env_rand_u64(xs_env(conf->xs));
	const struct sizes *sizes;

	ep->base = (struct fab_ep){.ops = &verbs_ops,
				   .xs = conf->xs,
				   .events = conf->events,
				   .arg = conf->arg,
				   .revokes = true,
				   .registers = true,
				   .rma_iov_max = FAB_RMA_IOV_MAX};
	ep->net = net;
	ep->lib = &net->lib;
	ep->bounded = conf->bounded;
	ep->instance = (uint32_t)random % UINT32_MAX + 1;
	ep->range = (uint32_t)(random >> 32);
	net->ep_nr += ep->bounded;
	net->server_nr += !ep->bounded;
	sizes = sizes_for(ep);
	ep->send_depth = sizes->send_depth;
	verbs_pool_init(&ep->rx, VERBS_SEG_BYTES, sizes->rx, sizes->rx);
	verbs_pool_init(&ep->tx, VERBS_SEG_BYTES, sizes->tx_slab, sizes->tx_max);
	verbs_pool_init(&ep->stage, VERBS_STAGE_BYTES, sizes->stage_slab, sizes->stage_max);
	verbs_place_init(ep);
	xs_timer_init(&ep->timer, ep_timer, ep);
	list_init(&ep->conns);
	list_init(&ep->closed);
	list_init(&ep->lookups);
	list_init(&ep->waiting);
	htable_init(&ep->conns_by_addr);
	htable_init(&ep->conns_by_qp);
	htable_init(&ep->peers);
}

int
verbs_ep_open(struct net *net, const struct fab_ep_conf *conf, struct fab_ep **ret_ep)
{
	struct verbs_ep *ep = mem_new(struct verbs_ep);
	int rc;

	if (ep == NULL)
		return -DER_NOMEM;
	ep_init(ep, container_of(net, struct verbs_net, net), conf);
	rc = queues_open(ep);
	if (rc == 0)
		rc = buffers_open(ep);
	if (rc == 0)
		rc = listener_open(ep, conf->port);
	if (rc == 0)
		rc = sources_add(ep);
	if (rc != 0) {
		ep_close(&ep->base);
		return rc;
	}
	*ret_ep = &ep->base;
	return 0;
}
