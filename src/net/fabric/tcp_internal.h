/*
 * The parts of the TCP fabric (fabric_tcp.c) among themselves.
 *
 * Wire format, all integers little-endian. A stream of blocks, each
 *
 *	 0 u8  type
 *	 1 u8, u16 zero
 *	 4 u32 len, of the payload
 *
 * and for the types from READ on
 *
 *	 8 u64 id of the transfer
 *	16 u64 key, or status of the answer
 *	24 u64 address
 *
 * then the payload, and behind a non-empty payload of DATA and WRITE
 *
 *	   u64 zero, or a code: the payload is void
 *
 * HELLO: first on each connection, from who made it: u64 magic, u16 port it listens on, u16
 * version, u32 zero. A client adds its secret (tcp_identity.c). Inside TLS, a client also sends it
 * on a connection that it has accepted.
 *
 * MSG: the payload is a message.
 *
 * READ: wants bytes from (key, address); the payload is their number, u32, and u32 zero.
 *
 * DATA: answers READ: a status, and the bytes if that is zero.
 *
 * WRITE: the payload is bytes for (key, address).
 *
 * DONE: answers WRITE, unless its id is 0: a status.
 *
 * SWITCH: no payload. The stream goes on in shared memory (tcp_ring.h).
 *
 * Between hosts the stream may lie inside TLS (tcp_tls.h).
 */
#ifndef NET_FABRIC_TCP_INTERNAL_H
#define NET_FABRIC_TCP_INTERNAL_H

#include <assert.h>
#include <endian.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>
#include <string.h>

#include "base/hash.h"
#include "base/htable.h"
#include "base/le.h"
#include "base/list.h"
#include "net/fabric/fabric.h"
#include "net/fabric/ip.h"
#include "net/rpc/rpc.h"
#include "runtime/watch.h"

#define TCP_MAGIC 0x31504354534f4144ull /* "DAOSTCP1" */

enum {
	TCP_VERSION = 1,
	TCP_HEAD = 8,
	TCP_HEAD_LONG = 32,
	TCP_TRAILER = 8,
	TCP_HELLO = 16,
	TCP_SECRET = 16,
	TCP_WANT = 8,
	TCP_RMA_MAX = 64 << 20, /* bytes of one transfer */
	TCP_RX_BLOCK = 64 * 1024,
	TCP_RX_READ = TCP_HEAD + FAB_MSG_MAX, /* of it per read: the largest message */
	TCP_RX_HEADS = 1024,                  /* the same while a payload is expected */
	TCP_TURN = 1 << 20,    /* bytes moved on one connection before others have their turn */
	TCP_ANSWER_MAX = 4096, /* of one connection, waiting to be sent */
	TCP_RX_KEEP = 4,       /* free blocks kept */
	TCP_RX_HELD = 32,      /* bodies that the owner may keep in blocks */
	TCP_TX_IOV = 128,      /* pieces in one send */
	TCP_TX_SMALL = 4096,
	TCP_TX_KEEP_SMALL = 64,
	TCP_TX_KEEP_LARGE = 16,
	TCP_ANSWER_KEEP = 64,
	TCP_EVENTS = 64,
	/* While rings are polled, sockets that have been quiet for long are looked at less often.
	 */
	TCP_QUIET_NS = 300000,
	TCP_EPOLL_GAP_NS = 20000,
	TCP_SKIP_NS = 50000, /* no look at the sockets is left out for longer */
	TCP_EXPECTED_MIN = 8,
	TCP_STRANGERS = 256, /* accepted connections that have shown no right */
};

enum block_type {
	BLOCK_HELLO = 1,
	BLOCK_MSG,
	BLOCK_READ,
	BLOCK_DATA,
	BLOCK_WRITE,
	BLOCK_DONE,
	BLOCK_SWITCH,
	BLOCK_END,
};

/* Something to send: a block, in the order head, payload, zeros, trailer. */
enum item_kind {
	ITEM_MSG,    /* inside a fab_tx */
	ITEM_RMA,    /* inside a fab_rma: READ or WRITE */
	ITEM_ANSWER, /* by itself: HELLO, DATA, DONE, or what is left of a cancelled RMA */
};
struct tcp_item {
	struct list link;      /* conn->txq, or ep->answers */
	struct list mr_link;   /* DATA: mr->items */
	struct fab_mr *mr;     /* while it is in that list */
	struct tcp_conn *conn; /* likewise */
	uint32_t mr_bytes;
	enum item_kind kind;
	uint8_t head_len;
	uint8_t head_off;
	uint8_t more_nr;
	uint8_t trail_len;
	uint8_t trail_off;
	bool started;             /* some of it has left */
	uint64_t zero_left;       /* zeros in place of the payload that was taken back */
	struct iovec piece;       /* of the payload: what has not left of the current one */
	const struct iovec *more; /* those behind it, in the fab_rma */
	uint8_t head[TCP_HEAD_LONG + TCP_HELLO];
	uint8_t trail[TCP_TRAILER];
};

/* An operation that has ended and whose done() is due. */
struct tcp_end {
	struct list link;  /* ep->ended */
	struct fab_tx *tx; /* one of the two */
	struct fab_rma *rma;
	int rc;
};

struct tcp_tx_priv {
	struct tcp_item item;
	struct tcp_end end;
};
static_assert(sizeof(struct tcp_tx_priv) <= FAB_PRIV_WORDS * 8, "fits");

enum rma_state {
	RMA_QUEUED,   /* item in conn->txq */
	RMA_WAITING,  /* for its answer */
	RMA_ARRIVING, /* READ: bytes are being received */
	RMA_ENDED,
};
struct tcp_rma_priv {
	struct tcp_item item;
	struct tcp_end end;
	struct tcp_conn *conn;
	struct list conn_link; /* conn->rmas, until ended */
	struct hnode node;     /* ep->rmas, until ended */
	uint64_t id;
	enum rma_state state;
};

static_assert(sizeof(struct tcp_rma_priv) <= FAB_PRIV_WORDS * 8, "fits");

struct fab_rx {
	struct list link; /* ep->rx_pool */
	uint32_t ref;
	_Alignas(16) uint8_t bytes[TCP_RX_BLOCK];
};

struct tcp_mr {
	struct fab_mr mr;
	struct hnode node;
	uint8_t *buf;
	size_t len;
	uint32_t access;
	struct list items; /* DATA being sent from it */
	struct list conns; /* WRITE being received into it */
};

enum rx_state {
	RX_HEAD,
	RX_MSG,     /* the rest of a message, into msg */
	RX_PAYLOAD, /* into iov, or thrown away */
	RX_TRAILER,
};

struct tcp_conn {
	struct list link;  /* ep->conns, then ep->dead */
	struct hnode node; /* ep->by_sin, if known */
	struct list flush_link;
	struct tcp_ep *ep;
	struct xs_watch watch;
	int fd;
	bool closed;
	bool connecting;
	bool accepted;
	bool known;            /* HELLO has been sent or received */
	bool stranger;         /* counts in ep->stranger_nr */
	bool trusted;          /* it does lead to the owner of its address */
	bool pollout;          /* EPOLLOUT is asked for */
	uint64_t token;        /* of a client at the other end, else 0 */
	char uri[FAB_URI_MAX]; /* of sin and token */
	uint64_t used_ns;      /* of the last send or receive */
	union ip_addr sin;     /* the listening address of the other end; valid if known */
	struct fab_peer *peer; /* NULL: nobody has opened that address */
	struct list txq;
	uint32_t answer_nr; /* ITEM_ANSWER in it */
	struct list rmas;

	bool local;                /* fd is a Unix socket */
	bool rx_shared, tx_shared; /* that direction goes through the rings */
	struct tcp_rings *rings;
	uint32_t read_nr; /* of the socket, since reads_since_ns */
	uint64_t reads_since_ns;

	struct tcp_tls *tls; /* NULL: plain */
	bool undecided; /* the first byte from the other end will tell whether it stays plain */
	bool held;      /* until then only ITEM_ANSWER leaves */
	bool unproven;  /* likewise, until the client that was called has sent its HELLO */
	uint8_t proof[MAC_BYTES]; /* local and undecided: nothing leaves until this has arrived */

	enum rx_state rx;
	uint8_t head[TCP_HEAD_LONG + TCP_HELLO];
	uint32_t head_nr; /* bytes of it read */
	struct fab_rx *msg;
	uint32_t msg_len;
	uint32_t msg_nr;
	uint64_t left; /* of the payload */
	struct iovec iov[FAB_RMA_IOV_MAX];
	uint32_t iov_nr; /* 0: throw the payload away */
	uint32_t iov_idx;
	int32_t rx_rc;        /* what the answer to WRITE will say */
	struct tcp_mr *rx_mr; /* WRITE: where it goes */
	struct list mr_link;
	struct fab_rma *rx_rma; /* DATA: whose it is */
	uint8_t trail[TCP_TRAILER];
	uint32_t trail_nr;
};

struct fab_peer {
	struct hnode node; /* ep->peers */
	union ip_addr sin;
	uint64_t token;
	void *arg;
	struct tcp_conn *tx; /* messages leave here, NULL = not connected */
	int probe_fd;
	bool waits_for_room; /* the last attempt to connect was put off (tcp_bound.c) */
	bool wants_tls;      /* it has refused the last connection, which was plain */
	uint64_t tls_retry_ns;
	struct list lost_link;
};

/* The bound on the connections of a process (tcp_bound.c). */
struct tcp_budget {
	uint32_t max; /* as net_conf.conn_max */
	uint64_t idle_ns;
	_Atomic uint32_t ep_nr;
};

/* What the endpoints of a process share for TLS. */
struct tcp_keys {
	pthread_mutex_t lock;
	struct fabric_key client_key; /* under the lock; none if its name is empty */
	uint64_t records_per_key;
	_Atomic bool lost; /* a client's plain connection has broken */
};

struct tcp_net {
	struct net net;
	union ip_addr ip;
	bool no_local;
	bool beside_server; /* net_conf.toward is on this host */
	struct tcp_budget budget;
	struct tcp_keys keys;
};

/* What the connections of an endpoint share for TLS. */
struct tcp_tls_ep {
	uint8_t *in, *out;   /* NULL before the first connection with TLS */
	struct list spare;   /* struct tls_batch */
	uint32_t batch_nr;   /* spare or not */
	struct list waiting; /* struct tls_queue */
};

struct tcp_ep {
	struct fab_ep base;
	struct tcp_net *net;
	bool has_key; /* the network's, when this endpoint was opened */
	struct mac_key key;
	struct tcp_tls_ep tls;
	union ip_addr sin;
	int listen_fd;
	int local_fd; /* listens for those on this host; -1: TCP for them, too */
	int proof_fd; /* likewise, for those that want a proof of the system key; or -1 */
	struct xs_source src;
	struct xs_watch listen_watch;
	bool src_added;
	uint32_t fork_gen; /* of its opening */
	struct list conns; /* oldest first; if bounded and admitted, by their last use */
	struct list dead;  /* closed, to be freed */
	struct list flush; /* connections with something new to send */
	struct list ended; /* struct tcp_end */
	struct list lost;  /* peers */
	struct list awake; /* rings that are polled */
	uint32_t ring_nr;  /* created here */
	uint32_t
	    handled_nr; /* events since the last poll; that of another endpoint may handle them */
	uint64_t epoll_ns, look_ns; /* the last look at all sockets, and at any */
	uint64_t socket_event_ns;
	bool epoll_busy;           /* the last look found several sockets ready */
	struct tcp_conn *expected; /* the last one that was sent on, or NULL */
	uint32_t expected_nr;      /* events in a row that were on that connection */
	uint32_t skip_nr;          /* turns that need no look */
	struct htable peers;
	struct htable by_sin; /* connections, newest first */
	struct htable mrs;
	uint32_t writable_nr; /* of them */
	struct htable rmas;
	uint64_t next_id;
	struct memory_keys memory_keys;
	uint32_t stranger_nr;
	bool is_client; /* fab_ep_conf.bounded */
	uint8_t secret[TCP_SECRET];
	struct tcp_conn *receiving; /* during recv() */
	struct tcp_budget *budget;  /* NULL: not bounded */
	uint32_t conn_nr;
	uint64_t full_ns; /* the last turn in which no connection was idle */
	bool accept_off;  /* out of descriptors: the timer takes it up again */
	struct xs_timer accept_timer;
	struct xs_timer sweep_timer;
	struct fab_rx *rx; /* what bytes are read into */
	struct list rx_pool;
	uint32_t rx_pool_nr;
	struct list tx_small;
	struct list tx_large;
	uint32_t tx_small_nr;
	uint32_t tx_large_nr;
	struct list answers; /* free ITEM_ANSWER */
	uint32_t answer_nr;
};

static inline struct tcp_ep *
tcp_ep(struct fab_ep *base)
{
	return container_of(base, struct tcp_ep, base);
}

/* Can the endpoint at sin be reached through a local socket? */
static inline bool
tcp_is_neighbour(const struct tcp_ep *ep, const union ip_addr *sin)
{
	return ep->local_fd >= 0 && ip_same_host(&ep->sin, sin);
}

static inline struct tcp_rma_priv *
rma_priv(struct fab_rma *op)
{
	return (struct tcp_rma_priv *)op->priv;
}

static inline struct fab_rma *
rma_of_item(struct tcp_item *item)
{
	return (struct fab_rma *)((char *)item - offsetof(struct fab_rma, priv));
}

static inline struct fab_tx *
tx_of_item(struct tcp_item *item)
{
	return (struct fab_tx *)((char *)item - offsetof(struct fab_tx, priv));
}

/* Up to max of *n. */
static inline size_t
tcp_take(size_t *n, size_t max)
{
	size_t m = *n < max ? *n : max;

	*n -= m;
	return m;
}

/* tcp_mem.c */
struct fab_rx *tcp_block_get(struct tcp_ep *ep);
void tcp_block_put(struct tcp_ep *ep, struct fab_rx *rx);
void tcp_rx_hold(struct fab_ep *base, struct fab_rx *rx);
void tcp_rx_put(struct fab_ep *base, struct fab_rx *rx);
struct fab_tx *tcp_tx_alloc(struct fab_ep *base, uint32_t cap);
void tcp_tx_free(struct fab_ep *base, struct fab_tx *tx);
void tcp_item_init(struct tcp_item *item, enum item_kind kind);
struct tcp_item *tcp_item_get(struct tcp_ep *ep);
void tcp_item_put(struct tcp_ep *ep, struct tcp_item *item);
void tcp_tx_end(struct tcp_ep *ep, struct fab_tx *tx, int rc);
void tcp_rma_detach(struct tcp_ep *ep, struct tcp_rma_priv *p);
void tcp_rma_end(struct tcp_ep *ep, struct fab_rma *op, int rc);
uint32_t tcp_ended_report(struct tcp_ep *ep);

/* tcp_conn.c */
void tcp_conn_close(struct tcp_conn *conn, bool lost);
void tcp_dead_free(struct tcp_ep *ep);
void tcp_conn_bad(struct tcp_conn *conn, const char *what);
/* The same for what is to be expected while a system changes its settings. */
void tcp_conn_refuse(struct tcp_conn *conn, const char *why);
uint32_t tcp_lost_report(struct tcp_ep *ep);
struct tcp_conn *tcp_conn_new(struct tcp_ep *ep, int fd, bool accepted);
int tcp_hello_push(struct tcp_conn *conn);
/* reads: the connection is only to read the peer's memory. */
int tcp_peer_conn(struct tcp_ep *ep, struct fab_peer *peer, bool reads, struct tcp_conn **ret_conn);
void tcp_conn_connected(struct tcp_conn *conn);
void tcp_listen_watch(struct tcp_ep *ep, bool on);
void tcp_accept_again(struct xs_timer *t);
uint32_t tcp_accept(struct tcp_ep *ep);
void tcp_conn_ready(struct xs_watch *watch, uint32_t events);

/* tcp_identity.c */
uint64_t tcp_token_of(const uint8_t secret[TCP_SECRET]);
int tcp_uri_parse(const char *uri, union ip_addr *ret_sin, uint64_t *ret_token);
/* It is known now whom the other end claims to be. */
void tcp_conn_identify(struct tcp_conn *conn, const union ip_addr *sin, uint64_t token);
bool tcp_conn_is_of(const struct tcp_conn *conn, const struct fab_peer *peer);
/* Make it the peer's "tx" if it is fit for that and better than the present one. */
void tcp_conn_offer(struct tcp_conn *conn);
void tcp_conn_admit(struct tcp_conn *conn);
const char *tcp_sender(struct fab_ep *base);
void tcp_sender_proven(struct fab_ep *base);
void tcp_peer_admit(struct fab_ep *base, struct fab_peer *peer);

/* tcp_bound.c */
void tcp_budget_init(struct tcp_budget *budget, const struct net_conf *conf);
/* Close idle connections as the budget demands. False: a client has no room for a new one. */
bool tcp_make_room(struct tcp_ep *ep);
/* The process has no descriptor left. False: no connection of this endpoint is idle. */
bool tcp_free_descriptor(struct tcp_ep *ep);
void tcp_conn_opened(struct tcp_conn *conn);
void tcp_conn_closed(struct tcp_conn *conn);
void tcp_conn_used(struct tcp_conn *conn);
/* Before a send: close it if the other end has done so while it was unused. */
void tcp_conn_revalidate(struct tcp_conn *conn);
void tcp_sweep(struct xs_timer *timer);

/* tcp_tx.c */
void tcp_head_put(struct tcp_item *item, enum block_type type, uint32_t len);
void tcp_head_put_long(struct tcp_item *item, enum block_type type, uint32_t len, uint64_t id,
		       uint64_t key, uint64_t addr);
void tcp_head_put_read(struct tcp_item *item, uint64_t id, uint64_t key, uint64_t addr,
		       uint32_t len);
void tcp_conn_flush_later(struct tcp_conn *conn);
void tcp_conn_push(struct tcp_conn *conn, struct tcp_item *item);
struct tcp_item *tcp_conn_answer(struct tcp_conn *conn);
void tcp_conn_pollout(struct tcp_conn *conn, bool on);
void tcp_conn_flush(struct tcp_conn *conn);
/* Call this before queued bytes are taken back. True: items may have been completed, or the
 * connection closed. */
bool tcp_conn_finish_sealing(struct tcp_conn *conn);
uint32_t tcp_flush(struct tcp_ep *ep);

/* tcp_rma.c */
struct fab_rma *tcp_rma_find(struct tcp_conn *conn, uint64_t id);
int tcp_rma(struct fab_ep *base, struct fab_peer *peer, struct fab_rma *op);
int tcp_rma_cancel(struct fab_ep *base, struct fab_rma *op);
int tcp_mr_open(struct fab_ep *base, void *buf, size_t len, uint32_t access,
		struct fab_mr **ret_mr);
void tcp_mr_close(struct fab_ep *base, struct fab_mr *fmr);
struct tcp_mr *tcp_mr_find(const struct tcp_ep *ep, uint64_t key, uint64_t addr, uint64_t len,
			   uint32_t access);
void tcp_read_serve(struct tcp_conn *conn, uint64_t id, uint64_t key, uint64_t addr, uint32_t want);
void tcp_write_answer(struct tcp_conn *conn, uint64_t id, int rc);

/* tcp_rx.c */
uint32_t tcp_conn_read(struct tcp_conn *conn);
/* Make ep->rx a block that may be overwritten. False: no memory. */
bool tcp_block_ready(struct tcp_ep *ep);
/* Take apart the next bytes of the stream, which lie in ep->rx. */
void tcp_conn_parse(struct tcp_conn *conn, const uint8_t *p, size_t n);
/* Find where the next bytes of the stream belong, if they continue a payload or a message. Returns
 * the number of pieces. */
uint32_t tcp_conn_places(struct tcp_conn *conn, struct iovec iov[FAB_RMA_IOV_MAX]);
/* Return the place of the rest of a payload, if only tcp_mr_close() can change it. Otherwise the
 * length is 0. */
struct iovec tcp_conn_fixed_place(const struct tcp_conn *conn);
/* The next n bytes are in their places. */
void tcp_conn_placed(struct tcp_conn *conn, size_t n);
/* Return how many bytes the next read should ask for. first: it is the first read of this turn. */
uint64_t tcp_conn_wanted(const struct tcp_conn *conn, bool first);
/* Should the turn end, so that the owner of the payload can say where it goes? True only once. */
bool tcp_conn_pauses(struct tcp_conn *conn);

#endif
