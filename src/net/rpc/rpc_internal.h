/*
 * Inside of the RPC layer: who owns what, and the calls between its files.
 *
 *	rpc_ep.c     endpoint: opening, closing, taking packets apart, the tick
 *	rpc_peer.c   peers: addresses, send queues, liveness
 *	rpc_call.c   calls this side makes
 *	rpc_serve.c  requests this side handles
 *	rpc_parts.c  replies in several frames
 *	rpc_bulk.c   registered memory and transfers
 *	rpc_ahead.c  data that a caller sends behind its request
 *	rpc_credit.c the server's memory for that
 *	rpc_trust.c  proofs of a key; the bound on peers that have shown no right
 */
#ifndef NET_RPC_INTERNAL_H
#define NET_RPC_INTERNAL_H

#include "base/htable.h"
#include "base/list.h"
#include "net/fabric/fabric.h"
#include "net/rpc/rpc.h"
#include "net/rpc/rpc_credit.h"
#include "net/rpc/rpc_drop.h"
#include "net/rpc/rpc_host.h"
#include "net/rpc/wire.h"
#include "runtime/co.h"
#include "runtime/xs.h"

#define MSEC 1000000ull
#define SEC  1000000000ull

enum {
	RPC_COPY_MAX = 1024, /* bodies up to this are copied out of the receive buffer */
	RPC_RX_HELD_MAX = 6, /* receive buffers that may be kept; beyond it bodies are copied */
	RPC_TX_SMALL = 4096, /* buffer that small frames are gathered in */
	RPC_PEER_TX_MAX = 8, /* messages to one peer that the fabric works on at a time */
	RPC_PEER_QUEUE_MAX = 8 << 20,          /* bytes queued for one peer */
	RPC_PEER_IDLE_MAX = 4096,              /* peers kept, besides those in use or connected */
	RPC_PEER_TRIM_NR = 16,                 /* looked at for each new one */
	RPC_STRANGER_MAX = 256,                /* peers that are not admitted */
	RPC_STRANGER_QUEUE_MAX = 256 << 10,    /* bytes queued for one of them */
	RPC_CALL_NR_MAX = 1 << WIRE_SLOT_BITS, /* calls under way of one endpoint */
	RPC_STREAM_NR_DEFAULT = 4096,
	RPC_PING_IDS = 256,
	RPC_POOL_MAX = 256, /* idle call and request records kept */
	RPC_OPC_PAGE = 256,
	RPC_OPC_PAGES = 256,
};

/* Liveness. See rpc_peer.c. */
#define RPC_PROBE_FIRST_NS (50 * MSEC)
#define RPC_PROBE_AGAIN_NS (1 * MSEC)
#define RPC_PING_FIRST_NS  (250 * MSEC)
#define RPC_PING_EVERY_NS  (1 * SEC)
#define RPC_PING_DEAD_NS   (3 * SEC)
#define RPC_PEER_KEPT_NS   (600 * SEC) /* an idle peer whose connection has ended */
#define RPC_HASTY_FOR_NS   (2500 * MSEC)
#define RPC_HASTY_DEAD_NS  (150 * MSEC)
#define RPC_BLOCKED_NS     (1 * SEC)
#define RPC_RETRY_MIN_NS   (100000ull)
#define RPC_RETRY_MAX_NS   (10 * MSEC)
#define RPC_SETTLE_NS      (200 * MSEC)
#define RPC_DRAIN_NS       (200 * MSEC)
#define RPC_PROGRESS_NS    (10 * SEC)
#define RPC_BREAK_NS       (500 * MSEC)

struct rpc_op {
	rpc_handler_t handler;
	void *arg;
	bool once; /* rpc_register_once() */
	enum rpc_role least_role;
	uint64_t received_nr;
};

struct rpc_proof {
	uint64_t src_inc;
	uint64_t dst_inc;
	uint64_t key_id; /* key.expires_s */
	bool by_token;   /* it names the agent by its token, and not by its address */
	uint8_t mac[WIRE_PROOF_BYTES];
};

/* A credit as its holder knows it. */
struct rpc_allowance {
	uint64_t key, addr, bytes;
};

struct rpc_slot {
	struct rpc_call_state *call; /* NULL = free */
	uint64_t gen;                /* of the present or next user; never 0 */
	uint32_t next_free;
};

struct rpc_ep {
	struct xs *xs;
	struct net *net;
	struct fab_ep *fab;
	uint64_t inc; /* this endpoint's incarnation */
	bool accept_calls;
	bool closing;
	bool stuck; /* rpc_stuck.h, like the next three */
	const _Atomic bool *stuck_flag;
	void (*on_doubt)(const char *uri, void *arg);
	void *doubt_arg;
	const char *addr; /* uri without the provider */
	uint32_t addr_len;

	bool has_key;
	struct mac_key key;
	int (*least_role)(uint32_t opc);
	struct list strangers; /* peers that are not admitted, oldest first */
	uint32_t stranger_nr;

	struct htable by_uri;
	struct list peers;   /* all, least recently made idle first */
	struct list active;  /* those the tick looks after */
	struct list dirty;   /* with something to send at the end of this turn */
	struct list blocked; /* with something the fabric would not take */
	uint32_t peer_nr;

	struct rpc_slot *slots;
	uint32_t slot_nr;
	uint32_t slot_free; /* first free, UINT32_MAX = none */
	uint32_t call_nr;   /* coroutines inside rpc_call_send() */
	struct list states; /* every rpc_call_state in use */
	struct list state_pool;
	uint32_t state_pool_nr;

	struct rpc_op *ops[RPC_OPC_PAGES]; /* by opc / RPC_OPC_PAGE */
	uint32_t stream_nr;
	uint32_t stream_nr_max;
	uint64_t progress_ns; /* when a request that needs no role last succeeded */
	struct list in_pool;
	uint32_t in_pool_nr;
	uint32_t rx_held_nr;

	struct list credits; /* granted and unused, oldest first */
	uint64_t credit_bytes_max;

	struct list bulks;
	struct list unsettled; /* calls that ended without an answer, see rpc_call.c */
	uint64_t call_seq;
	uint64_t guard_nr; /* bulks that got one */

	struct co_waitq idle; /* closing: woken when stream_nr, call_nr or a queue shrinks */
	struct xs_hook hook;
	struct xs_timer tick;

	struct rpc_ep_stats stats;
	uint64_t unanswered_ns; /* first ping or failure since any peer was heard, 0 = none */
};

/*
 * A peer. Invariants: txq non-empty or calls non-empty or unsettled_nr > 0 => on ep->active;
 * fab != NULL.
 */
struct rpc_peer {
	struct rpc_ep *ep; /* NULL after the endpoint was closed under a reference */
	struct list link;
	struct list active_link;
	struct list dirty_link;
	struct list blocked_link;
	struct list stranger_link;
	struct hnode uri_node;
	uint32_t ref;
	char uri[RPC_URI_MAX];
	struct rpc_host host; /* filled in at its first use */
	struct fab_peer *fab;
	uint64_t inc;     /* 0 = nothing heard yet */
	uint64_t old_inc; /* the one before, whose stragglers are dropped */
	bool doubt;       /* given up: whoever answers next may be another incarnation */

	bool admitted;              /* this side has called it, or it has shown some right */
	enum rpc_role role;         /* of its last packet */
	struct rpc_proof proof_in;  /* the last valid one */
	struct rpc_proof proof_out; /* the last one sent */

	struct list txq; /* fab_tx not yet taken by the fabric; the last may still grow */
	uint64_t txq_bytes;
	uint32_t tx_nr; /* taken, not yet done */

	struct list calls; /* rpc_call_state waiting for this peer, oldest first */
	struct list ins;   /* requests of this peer being handled */
	uint32_t unsettled_nr;
	/* For each slot of this incarnation the greatest id that came for an operation that is
	 * served once, 0 = none. At most RPC_CALL_NR_MAX. */
	uint64_t *seen;
	uint32_t seen_nr;

	struct list credits;              /* granted to it and unused, oldest first */
	uint64_t credit_bytes;            /* also of those in use */
	struct rpc_allowance *allowances; /* granted by it, oldest first */
	uint32_t allowance_nr, allowance_room;

	uint64_t put_ns;         /* when its last reference went */
	uint64_t heard_ns;       /* last time anything came from it */
	uint64_t moved_ns;       /* last time a piece of its bulk data was transferred */
	uint64_t ping_ns;        /* last ping sent, 0 = none */
	uint64_t ping_silent_ns; /* first ping since it was last heard, 0 = none */
	uint64_t given_up_ns;    /* first time for its silence since it was last heard, 0 = none */
	uint64_t ping_seq, pong_seq;
	uint64_t pong_due_ns; /* see rpc_caller_probe(); 0: nothing is due */
	struct co_waitq ponged;
	bool ping_now;     /* something looks wrong: do not wait for the usual time */
	uint64_t probe_ns; /* next probe, 0 = not in a quiet period */
	uint64_t probe_gap_ns;
	uint64_t blocked_ns; /* since when the fabric has refused, 0 = it does not */
	uint64_t retry_ns;
	uint64_t retry_gap_ns;
};

struct rpc_call_state {
	struct list link; /* ep->states or ep->state_pool */
	struct list peer_link;
	struct rpc_ep *ep; /* NULL after the endpoint was closed */
	struct rpc_peer *peer;
	struct rpc_call *call;
	struct co *waiter;
	uint64_t id;
	uint64_t seq;
	uint64_t inc; /* whom it was meant for, 0 = whoever is there */
	uint64_t sent_ns;
	uint64_t deadline_ns;
	int rc;
	bool done;
	bool credited;
	bool greeting;           /* not sent before the peer has proved its key */
	struct rpc_parts *parts; /* of a large reply, while they arrive */
	struct fab_rx *rx;       /* holds the reply, or */
	uint8_t *heap;           /* owns the reply, or neither: copy */
	uint8_t copy[RPC_COPY_MAX];
};

/* A request being handled. */
struct rpc_in_state {
	struct rpc_in in; /* first */
	struct list link; /* peer->ins or ep->in_pool */
	uint64_t id;
	bool once; /* no other copy of it is served */
	bool needs_role;
	bool replied;
	bool cancelled;    /* the caller gave up: no new transfers */
	bool cut_off;      /* its connection has broken, or its caller was replaced */
	bool cancel_ack;   /* tell it when the last transfer is over */
	uint32_t rma_nr;   /* pieces of transfers under way */
	struct list xfers; /* its transfers, see rpc_bulk.c */
	uint32_t pushed;   /* bytes that nobody has confirmed */
	struct rpc_credit *credit;
	uint64_t ahead_bytes;  /* of its bulk with RPC_BULK_AHEAD, once a pull has begun */
	uint64_t pulled_bytes; /* from that bulk */
	uint32_t reply_map_ver;
	uint64_t reply_hlc;
	struct fab_rx *rx;
	uint8_t *heap;
	uint8_t copy[RPC_COPY_MAX];
};

/* A call that ended without an answer while memory was registered. */
struct rpc_unsettled {
	struct list link;
	struct rpc_peer *peer; /* referenced */
	uint64_t id;
	uint64_t seq;
	struct co_future *settled; /* of the coroutine still inside rpc_call_send(), NULL = left */
};

/* --- rpc_ep.c --------------------------------------------------------------------------------- */
/* Have the tick run at t or earlier. */
void rpc_ep_tick_by(struct rpc_ep *ep, uint64_t t);
void rpc_ep_idle_check(struct rpc_ep *ep);
/* Keep a body beyond the recv callback: copy is used for small ones. NULL: no memory. */
const uint8_t *rpc_body_keep(struct rpc_ep *ep, struct fab_rx *rx, const uint8_t *body,
			     uint32_t len, uint8_t *copy, struct fab_rx **ret_rx,
			     uint8_t **ret_heap);
void rpc_body_drop(struct rpc_ep *ep, struct fab_rx **rx, uint8_t **heap);

/* --- rpc_peer.c ------------------------------------------------------------------------------- */
/* Its URI without the provider. */
const char *rpc_peer_addr(const struct rpc_peer *peer);
void rpc_peer_forget_seen(struct rpc_peer *peer);
void rpc_peer_set_inc(struct rpc_peer *peer, uint64_t inc);
void rpc_peer_hold(struct rpc_peer *peer);
bool rpc_peer_has_room(const struct rpc_peer *peer, uint32_t body_len);
/* Queue a frame; body pieces are copied. */
int rpc_peer_queue(struct rpc_peer *peer, const struct wire_frame *frame, const struct iovec *body,
		   uint32_t body_nr);
void rpc_peer_doubted(const struct rpc_peer *peer);
/* Nothing is under way with the peer, and only the caller's references hold it. */
bool rpc_peer_is_idle(const struct rpc_peer *peer, uint32_t own_refs);
void rpc_peer_heard(struct rpc_peer *peer);
/* Something went wrong on the way to the peer: find out now whether it is there. */
void rpc_peer_suspect(struct rpc_peer *peer);
void rpc_peer_activate(struct rpc_peer *peer);
/* A call has its reply. When none is left, the endpoint's tick needs not wake anyone. */
void rpc_peer_answered(struct rpc_peer *peer);
/* fab_peer_reset() and what follows from it. */
int rpc_peer_break(struct rpc_peer *peer);
/* Liveness of one active peer; returns when to look again. */
uint64_t rpc_peer_check(struct rpc_peer *peer, uint64_t now);
/* Hand the peer's messages to the fabric now. */
void rpc_peer_flush(struct rpc_peer *peer);
void rpc_peers_flush(struct rpc_ep *ep);
void rpc_peers_retry(struct rpc_ep *ep);
void rpc_peer_pong(struct rpc_peer *peer, const struct wire_frame *frame);
void rpc_peers_close(struct rpc_ep *ep);

/* --- rpc_call.c ------------------------------------------------------------------------------- */
void rpc_call_reply(struct rpc_peer *peer, const struct wire_frame *frame, struct fab_rx *rx);
void rpc_call_credit(struct rpc_peer *peer, const struct wire_frame *frame);
/* The peer has proved its key: send the calls that waited for that. */
void rpc_calls_resume(struct rpc_peer *peer);
void rpc_call_end(struct rpc_call_state *st, int rc);
void rpc_call_unknown(struct rpc_peer *peer, uint64_t id);
void rpc_call_cancelled(struct rpc_peer *peer, uint64_t id);
/* Nothing of this peer can touch local memory any more. */
void rpc_unsettled_clear(struct rpc_peer *peer);
void rpc_calls_close(struct rpc_ep *ep);
void rpc_calls_fini(struct rpc_ep *ep);

/* --- rpc_serve.c ------------------------------------------------------------------------------ */
void rpc_serve_request(struct rpc_peer *peer, const struct wire_frame *frame, enum rpc_role role,
		       struct fab_rx *rx);
void rpc_serve_refuse(struct rpc_peer *peer, uint64_t id, int status);
void rpc_alive_pong(struct rpc_peer *peer, uint64_t seq);
void rpc_alive_cut_off(struct rpc_peer *peer);
void rpc_serve_cancel(struct rpc_peer *peer, uint64_t id);
/* A ping has named the request. False: it is unknown. */
bool rpc_serve_pinged(const struct rpc_peer *peer, uint64_t id);
void rpc_serve_settle(struct rpc_in_state *is);
/* Closing: end the transfers of all handlers. */
void rpc_serve_close(struct rpc_ep *ep);
void rpc_serve_fini(struct rpc_ep *ep);

/* --- rpc_trust.c ------------------------------------------------------------------------------ */
/* False: drop the packet. Otherwise *ret_role counts for its requests. */
bool rpc_trust_packet(struct rpc_peer *peer, const struct wire_pkt *pkt, enum rpc_role *ret_role);
bool rpc_trust_may_call(const struct rpc_peer *peer);
/* Tell whether packets to the peer start with a proof. */
bool rpc_trust_proves(const struct rpc_peer *peer);
/* Write that frame. */
void rpc_trust_prove(struct rpc_peer *peer, uint64_t dst_inc, void *frame_buf);
/* A packet came from the peer. May give up another one that is not admitted. */
void rpc_stranger_note(struct rpc_peer *peer);
void rpc_stranger_forget(struct rpc_peer *peer);

/* --- rpc_parts.c ------------------------------------------------------------------------------ */
int rpc_parts_queue(struct rpc_peer *peer, const struct wire_frame *reply, const uint8_t *body);
/* *so_far is NULL before the first part. 0: the reply is whole, and *ret_body is the caller's;
 * -DER_INPROGRESS: parts are missing. */
int rpc_parts_add(struct rpc_parts **so_far, const struct wire_frame *frame, uint8_t **ret_body,
		  uint32_t *ret_len);
void rpc_parts_destroy(struct rpc_parts *parts);

/* --- rpc_bulk.c ------------------------------------------------------------------------------- */
/* Bytes that peers have written; bulk may be NULL. */
uint64_t rpc_bulk_written(const struct rpc_bulk *bulk);
/* Return the size of a bulk that is to be sent ahead, or else 0; bulk may be NULL. */
uint64_t rpc_bulk_ahead_bytes(const struct rpc_bulk *bulk);
void rpc_bulk_send_ahead(struct rpc_bulk *bulk, struct rpc_peer *peer, struct rpc_allowance to);
void rpc_bulks_fini(struct rpc_ep *ep);
/* End the transfers made for a request with rc. */
void rpc_bulk_wake(struct rpc_in_state *is, int rc);

/* --- rpc_ahead.c ------------------------------------------------------------------------------ */
void rpc_allowance_add(struct rpc_peer *peer, const struct wire_frame *frame);
/* Take a credit for so many bytes. Its size is 0 if there is none. */
struct rpc_allowance rpc_allowance_take(struct rpc_peer *peer, uint64_t bytes);
void rpc_allowances_forget(struct rpc_peer *peer);
/* Write iov into the credit. The transfers are in puts until they have left. */
void rpc_puts_start(struct rpc_peer *peer, struct rpc_allowance to, const struct iovec *iov,
		    uint32_t iov_nr, struct list *puts);
void rpc_puts_cancel(struct list *puts);

/* --- rpc_credit.c. A credit may be NULL. ------------------------------------------------------ */
/* Give a request the credit that it names. NULL: it has been withdrawn. */
struct rpc_credit *rpc_credit_take(struct rpc_peer *peer, uint32_t id);
/* Fill iov with the bytes from off on. False: they must be pulled. */
bool co_fn rpc_credit_pull(struct rpc_credit *c, uint64_t off, const struct iovec *iov,
			   uint32_t iov_nr, uint64_t deadline_ns);
void rpc_credit_stop(struct rpc_credit *c);
/* No more bytes will arrive. */
void rpc_credit_overtaken(struct rpc_credit *c);
void rpc_credit_end(struct rpc_credit *c);
/* Before a reply: end the request's credit, and grant a new one if that is of use. */
void rpc_credit_renew(struct rpc_in_state *is);
/* End the peer's unused credits. */
void rpc_credits_withdraw(struct rpc_peer *peer);

#endif
