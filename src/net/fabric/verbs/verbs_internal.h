/*
 * The fabric on libibverbs and librdmacm. README.md has the design and the invariants.
 *
 *	verbs_net.c   the libraries and the adapter
 *	verbs_mem.c   registered memory and its limit
 *	verbs_ep.c    an endpoint: its queues, polling and sleeping
 *	verbs_conn.c  making and ending connections
 *	verbs_peer.c  which connection leads to a peer; the bound on connections
 *	verbs_events.c what the adapter reports besides completions
 *	verbs_io.c    messages, transfers and their completions
 *	verbs_place.c transfers that need no copy
 */
#ifndef NET_FABRIC_VERBS_INTERNAL_H
#define NET_FABRIC_VERBS_INTERNAL_H

#include <stdatomic.h>

#include <infiniband/verbs.h>
#include <rdma/rdma_cma.h>

#include "base/htable.h"
#include "base/time_units.h"
#include "net/fabric/fabric.h"
#include "net/fabric/ofi_address.h"
#include "net/fabric/verbs/verbs_wire.h"
#include "runtime/fork_gen.h"
#include "runtime/pinnable.h"

enum {
	VERBS_STAGE_BYTES = 1 << 20, /* of a staging buffer, and so the longest transfer */
	VERBS_CONN_RMA_MAX = 8,      /* transfers posted to one connection */
	VERBS_SGE_MAX = 6,           /* the most pieces of a transfer without a copy */
	VERBS_CQ_BATCH = 32,
	VERBS_SERVED_AUTO = 1 << 17, /* the default bound on an engine's connections */
	VERBS_IDLE_MS = 30000,
	VERBS_CONNS_AUTO = 8192, /* the same for a client; they take no descriptors */
};

/* clang-format off */
#define VERBS_FUNCTIONS(X) \
	X(ibv_, fork_init) X(ibv_, open_device) X(ibv_, close_device) X(ibv_, query_device) \
	X(ibv_, alloc_pd) X(ibv_, dealloc_pd) X(ibv_, reg_mr_iova2) X(ibv_, dereg_mr) \
	X(ibv_, create_comp_channel) X(ibv_, destroy_comp_channel) X(ibv_, create_cq) \
	X(ibv_, destroy_cq) X(ibv_, get_cq_event) X(ibv_, ack_cq_events) X(ibv_, create_srq) \
	X(ibv_, destroy_srq) X(ibv_, create_qp) X(ibv_, modify_qp) X(ibv_, destroy_qp) \
	X(ibv_, get_async_event) X(ibv_, ack_async_event) X(ibv_, event_type_str) \
	X(ibv_, wc_status_str) X(rdma_, set_option) \
	X(rdma_, create_event_channel) X(rdma_, destroy_event_channel) X(rdma_, create_id) \
	X(rdma_, destroy_id) X(rdma_, bind_addr) X(rdma_, listen) X(rdma_, resolve_addr) \
	X(rdma_, resolve_route) X(rdma_, connect) X(rdma_, accept) X(rdma_, reject) \
	X(rdma_, establish) X(rdma_, init_qp_attr) X(rdma_, get_cm_event) X(rdma_, ack_cm_event)
/* clang-format on */

#define VERBS_POINTER(prefix, name) __typeof__(prefix##name) *(name);
struct verbs_lib {
	VERBS_FUNCTIONS(VERBS_POINTER)
};

/* A bound identifier of the connection manager, with a channel for its events. */
struct verbs_port {
	struct rdma_event_channel *channel;
	struct rdma_cm_id *id;
};

/* The network on one adapter, which the threads of a process share. */
struct verbs_net {
	struct net net;
	struct verbs_lib lib;
	union ip_addr addr; /* of the interface */
	struct verbs_port anchor;
	struct ibv_context *context;
	struct ibv_device_attr device;
	uint32_t fork_gen;
	int tos; /* the type of service of connections; -1: the kernel's default */

	uint64_t lock_max;              /* bytes that the process may lock */
	_Atomic uint64_t pool_bytes;    /* locked by the pools of buffers */
	_Atomic uint64_t exposed_bytes; /* locked by registrations that are open to peers */
	_Atomic uint64_t exposed_ns;    /* when that last changed */

	/* The bound on the connections of all endpoints with `bounded`, or 0 for none. The next two
	 * count those connections and endpoints. */
	uint32_t conn_max;
	_Atomic uint32_t conn_nr;
	_Atomic uint32_t ep_nr;
	/* The bound on the connections of all other endpoints, or 0 for none. Each gets an equal
	 * share. */
	uint32_t served_max;
	_Atomic uint32_t server_nr;
	uint64_t idle_ns;
};

/* A received message. */
struct fab_rx {
	uint32_t ref;
	bool allocated; /* the start of a struct verbs_msg, else part of a struct verbs_buf */
};

/* A message that was copied out of the receive buffers. */
struct verbs_msg {
	struct fab_rx rx;
	uint64_t id;
	uint32_t len;
	uint32_t filled;
	_Alignas(16) uint8_t bytes[];
};

/* A registered buffer. It carries one work request at a time. */
struct verbs_buf {
	struct list link; /* pool->free or conn->posted */
	struct verbs_pool *pool;
	uint8_t *mem;
	uint32_t lkey;
	struct fab_tx *tx;   /* the message that ends with this request, or NULL */
	struct fab_rma *rma; /* the transfer that ends with this request, or NULL */
	/* The registered memory of a transfer without a copy, which leaves `mem` unused. */
	struct verbs_unit
	    *units[VERBS_SGE_MAX]; /* of a transfer in place, which leaves mem unused */
	uint32_t unit_nr;
	struct fab_rx rx;
};

/* Buffers of one size. A pool grows by slabs and never shrinks. */
struct verbs_pool {
	uint32_t buf_bytes;
	uint32_t slab_buf_nr;
	uint32_t max;
	uint32_t nr;
	uint32_t free_nr;
	struct list free; /* the most recently used first */
	struct list slabs;
};

enum verbs_state {
	VERBS_RESOLVING, /* this side connects, and has sent nothing yet */
	VERBS_REQUESTED,
	VERBS_ACCEPTED,
	VERBS_READY,
	VERBS_CLOSED, /* its queue pair waits to be destroyed */
};

struct verbs_conn {
	struct list link;       /* ep->conns or ep->closed */
	struct hnode addr_node; /* in ep->conns_by_addr if `indexed` */
	struct hnode qp_node;   /* in ep->conns_by_qp if qp is set */
	struct verbs_ep *ep;
	union ip_addr addr; /* where the other endpoint listens */
	struct verbs_hello theirs;
	enum verbs_state state;
	bool indexed;  /* false once closed, and for the accepting end of a connection to itself */
	bool lost;     /* closed, and the owner is still to be told */
	bool checking; /* a message waits until the events show that it is still open */
	bool used;     /* it has carried a message */
	uint64_t used_ns;
	uint64_t serial;
	uint64_t since_ns; /* when it entered this state */
	struct rdma_cm_id *id;
	struct ibv_qp *qp;
	atomic_bool receives; /* qp may still take a receive buffer; any thread clears this */
	bool settled;         /* closed, and its last completion is in the queue */

	struct list posted; /* verbs_buf, in the order of their completions */
	uint32_t posted_nr;
	uint32_t rma_nr; /* how many of those are transfers */
	/* When the last request completed, or when one was posted to the idle connection. */
	uint64_t progress_ns;
	uint64_t msg_nr;
	struct verbs_msg *partial;
};

struct fab_peer {
	struct hnode node;       /* in ep->peers if `located` */
	struct list lookup_link; /* in ep->lookups if lookup_fd is open */
	void *arg;
	union ip_addr addr;      /* where it listens */
	union ip_addr publisher; /* where to look addr up, if `published` */
	bool published;
	bool located; /* addr is set */
	bool refused; /* an attempt to connect has failed, which nobody has been told yet */
	int lookup_fd;
	uint64_t lookup_ns; /* when the last lookup began or succeeded */
	bool fresh;         /* that lookup has succeeded */
};

struct verbs_ep {
	struct fab_ep base;
	struct verbs_net *net;
	const struct verbs_lib *lib;
	bool bounded;
	uint32_t instance;
	uint32_t send_depth; /* of a connection */
	uint32_t range;      /* the address range of the last registration (verbs_mem.c) */

	struct ibv_pd *pd;
	struct ibv_comp_channel *cq_channel;
	struct ibv_cq *cq;
	struct ibv_srq *srq;
	struct verbs_pool rx, tx, stage;
	struct htable units; /* struct verbs_unit by address */
	struct pinner pinner;
	uint64_t unit_retry_ns;
	uint32_t sge_max;
	uint32_t cq_depth;
	struct ibv_wc wc[VERBS_CQ_BATCH]; /* taken from the queue and not handled yet */
	uint32_t wc_nr;

	struct verbs_port port;
	union ip_addr addr; /* the address of that port */
	struct ofi_publisher publisher;
	struct xs_source cq_source, cm_source;
	bool polled; /* the sources are in the event loop */
	struct rare_poll cm_poll;
	uint64_t cm_empty_ns; /* when the connection manager last had no event left */
	struct xs_timer timer;

	struct list conns;  /* the least recently used first */
	struct list closed; /* the oldest first */
	uint32_t conn_nr;
	uint64_t conn_serial;
	uint64_t full_ns; /* the last turn in which no connection was idle */
	struct htable conns_by_addr, conns_by_qp, peers;
	struct list lookups; /* the oldest first */
	uint32_t lookup_nr;

	struct list waiting; /* transfers that have no buffer yet */
	uint64_t stall_poll_ns;
	bool news;    /* a connection was closed or a buffer freed since the last poll */
	bool refused; /* the owner waits for ready() */
};

static inline struct verbs_ep *
verbs_ep(struct fab_ep *base)
{
	return container_of(base, struct verbs_ep, base);
}

/* Return the network that counts the locked memory of the process. */
static inline struct verbs_net *
verbs_account(const struct verbs_ep *ep)
{
	struct net *first = ep->net->net.first;

	return first != NULL ? container_of(first, struct verbs_net, net) : ep->net;
}

/* Is this the child of a fork? Then the adapter's objects are the parent's and must be left
 * alone. */
static inline bool
verbs_inherited(const struct verbs_net *net)
{
	return net->fork_gen != fork_gen();
}

/* --- verbs_net.c --- */
/* Logs that `what` failed with errno, names the limit behind that, and returns the code. */
int verbs_failed(const struct verbs_net *net, const char *what);
void verbs_fd_adopt(int *fd);
/* Open a port. Returns 0 or -errno. Call verbs_port_close() even after a failure. */
int verbs_port_open(struct verbs_net *net, struct verbs_port *port);
void verbs_port_close(struct verbs_net *net, struct verbs_port *port);

/* --- verbs_mem.c --- */
/* Raises the soft limit on locked memory to the hard one, and returns what applies. */
uint64_t verbs_lock_limit(void);
void verbs_pool_init(struct verbs_pool *pool, uint32_t buf_bytes, uint32_t slab_buf_nr,
		     uint32_t max);
int verbs_pool_grow(struct verbs_ep *ep, struct verbs_pool *pool);
void verbs_pool_fini(struct verbs_ep *ep, struct verbs_pool *pool);
/* Tell whether nr buffers are free, after growing the pool if that is needed and allowed. */
bool verbs_pool_has(struct verbs_ep *ep, struct verbs_pool *pool, uint32_t nr);
struct verbs_buf *verbs_buf_get(struct verbs_pool *pool);
void verbs_buf_put(struct verbs_buf *buf);
int verbs_mr_open(struct fab_ep *base, void *buf, size_t len, uint32_t access,
		  struct fab_mr **ret_mr);
void verbs_mr_close(struct fab_ep *base, struct fab_mr *mr);

/* --- verbs_place.c --- */
void verbs_place_init(struct verbs_ep *ep);
void verbs_place_fini(struct verbs_ep *ep);
/* Prepare a transfer without a copy: describe the memory of buf->rma in buf->unit_nr elements of
 * sges. unit_nr stays 0 if the transfer needs a copy. */
void verbs_place_begin(struct verbs_ep *ep, struct verbs_buf *buf, struct ibv_sge *sges);
void verbs_place_end(struct verbs_ep *ep, struct verbs_buf *buf);

/* --- verbs_ep.c --- */
int verbs_ep_open(struct net *net, const struct fab_ep_conf *conf, struct fab_ep **ret_ep);
/* Have the endpoint's timer run within that time. */
void verbs_ep_wake_in(struct verbs_ep *ep, uint64_t ns);

/* --- verbs_conn.c --- */
struct verbs_conn *verbs_conn_to(struct verbs_ep *ep, const union ip_addr *addr);
struct verbs_conn *verbs_conn_of_qp(struct verbs_ep *ep, uint32_t qp_num);
int verbs_connect(struct verbs_ep *ep, const union ip_addr *addr);
void verbs_conn_ready(struct verbs_conn *conn);
void verbs_conn_used(struct verbs_conn *conn);
/* Close a connection, without any callback. With `lost`, the owner has not asked for that, and is
 * told at the next poll. */
void verbs_conn_close(struct verbs_conn *conn, bool lost);
/* Marks the closed connections that the adapter has finished with. */
void verbs_conns_settle(struct verbs_ep *ep);
/* Destroy the marked connections, once the completion queue has been drained. With `all`, destroy
 * all closed ones. */
void verbs_conns_reap(struct verbs_ep *ep, bool all);
/* Handles the events of the connection manager; returns how many. */
uint32_t verbs_cm_drain(struct verbs_ep *ep);

/* --- verbs_events.c --- */
void verbs_events_drain(struct verbs_net *net);

/* --- verbs_peer.c --- */
int verbs_peer_open(struct fab_ep *base, const char *uri, void *arg, struct fab_peer **ret_peer);
void verbs_peer_close(struct fab_ep *base, struct fab_peer *peer);
int verbs_peer_probe(struct fab_ep *base, struct fab_peer *peer);
int verbs_peer_reset(struct fab_ep *base, struct fab_peer *peer);
void verbs_peer_renew(struct fab_ep *base, struct fab_peer *peer);
/* Get the connection that is ready for the peer. Results as fab_send(). */
int verbs_peer_conn(struct verbs_ep *ep, struct fab_peer *peer, struct verbs_conn **ret_conn);
/* Close a server's idle connections and those beyond its share, and set its timer. */
void verbs_sweep(struct verbs_ep *ep);
void verbs_peers_refused(const struct verbs_conn *conn);
void verbs_peers_tell_lost(const struct verbs_conn *conn);

/* --- verbs_io.c --- */
struct fab_tx *verbs_tx_alloc(struct fab_ep *base, uint32_t cap);
void verbs_tx_free(struct fab_ep *base, struct fab_tx *tx);
int verbs_send(struct fab_ep *base, struct fab_peer *peer, struct fab_tx *tx);
int verbs_rx_post(struct verbs_ep *ep, struct verbs_buf *buf);
void verbs_rx_hold(struct fab_ep *base, struct fab_rx *rx);
void verbs_rx_put(struct fab_ep *base, struct fab_rx *rx);
int verbs_rma(struct fab_ep *base, struct fab_peer *peer, struct fab_rma *rma);
int verbs_rma_cancel(struct fab_ep *base, struct fab_rma *rma);
/* Starts the transfers that wait, or ends them if their connection is closed. */
void verbs_rmas_resume(struct verbs_ep *ep);
/* End the requests of a connection whose queue pair is gone. With `tell`, call their owners
 * back. */
void verbs_requests_end(struct verbs_conn *conn, bool tell);
/* Move completions from the queue to ep->wc, unless that has some already. Returns how many it
 * has. */
uint32_t verbs_cq_fetch(struct verbs_ep *ep);
/* Handles up to max completions, rounded up to a batch; returns how many. */
uint32_t verbs_cq_drain(struct verbs_ep *ep, uint32_t max);

#endif
