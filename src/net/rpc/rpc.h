/*
 * Remote procedure calls between xstreams of engines and clients.
 *
 * A request: fixed header (magic, version, opcode, request id, sender's address, tag, map version,
 * hybrid clock, lengths) plus an inline body of at most RPC_INLINE_MAX bytes. Larger data never
 * travels in a body: the client registers its memory (rpc_bulk) and the server pulls or pushes it;
 * rpc_credit.h saves the round trip of a pull.
 * The body's encoding is the business of proto/.
 *
 * One rpc_ep per xstream: it owns the fabric endpoint, the table of calls under way, the handlers
 * and the per-peer send queues. Used only from its xstream (handlers run there as coroutines).
 * Small requests and replies queued in one loop turn for the same peer leave as one message.
 *
 * Every call has a deadline, which covers time spent queued; a peer whose process is gone, or that
 * does not answer liveness pings while a call is outstanding, fails its calls with -DER_UNREACH at
 * once; callers decide about retries. rpc_call_send returns only after its buffers can no longer be
 * touched by the peer.
 */
#ifndef NET_RPC_H
#define NET_RPC_H

#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include "net/rpc/key.h"
#include "runtime/co.h"
#include "runtime/xs.h"

enum {
	RPC_INLINE_MAX = 48 * 1024, /* body bytes of a request or reply */
	RPC_REPLY_MAX = 4 << 20,    /* with rpc_reply_large() */
	RPC_URI_MAX = 96,           /* with the final zero */
	RPC_BULK_SEG_MAX = 256,     /* segments of one bulk; more are coalesced by the caller */
	RPC_DEADLINE_DEFAULT_MS = 60000,
};

/* A network: real, of one provider, or simulated. Shared by the endpoints
 * of a process. */
struct net;
struct net_conf {
	/* NULL, "ofi+tcp", "ofi+tcp;ofi_rxm", "ofi+sockets": TCP sockets. Any other name, with or
	 * without "ofi+", is libfabric's provider of that name ("ofi+net": its own TCP). */
	const char *provider;
	/* "lo", "eth0"; a comma list is refused. NULL: the one by which `toward`
	 * is reached; else the first that is up, loopback if there is no other. */
	const char *interface;
	const char *toward;      /* URI of some peer, or NULL */
	const char *domain;      /* of libfabric; NULL: that of the interface */
	const char *auth_key;    /* as text; NULL: by servers_key, or the provider's default */
	const char *servers_key; /* the auth_key of the engines, or NULL */
	bool
	    engine; /* it accepts all that auth_key allows, and may set the process's environment */
	/* TCP sockets: also between endpoints on one host, which have a shorter way. */
	bool no_local;
	/* Bound on the connections of all endpoints (fabric/tcp_bound.c); 0 = none. */
	uint32_t conn_max;
	/* With a bound, endpoints that accept calls close connections that are unused for so long.
	 * 0: 30 s. */
	uint32_t conn_idle_ms;
};
#define NET_CONN_AUTO UINT32_MAX /* the provider chooses the bound */
/* $D_CONNECTIONS_MAX, or NET_CONN_AUTO. */
uint32_t net_conn_max_from_env(void);
/* How many are open, and how many there have been. Zeros except over TCP. Any thread may ask. */
void net_connections(const struct net *net, uint64_t *ret_open_nr, uint64_t *ret_made_nr);
int net_open_fabric(const struct net_conf *conf, struct net **ret_net);
void net_close(struct net *net);
const char *net_provider(const struct net *net);
/* Endpoints that are opened afterwards prove this key to those they call, and ask for proofs from
 * those who call them. NULL: no key. */
void net_set_key(struct net *net, const struct mac_key *key);
/* New connections to other hosts use TLS, and no others are accepted (fabric/tls/tcp_tls.h). Any
 * thread may call this. -DER_NOTSUPPORTED, with a line in the log: the provider cannot do that. */
int net_encrypt(struct net *net);
bool net_encrypts(const struct net *net);
bool net_provider_encrypts(const char *provider);
/* The key with which endpoints that have no other encrypt. Any thread may replace it. */
void net_set_client_key(struct net *net, const struct fabric_key *key);

/* Is it up, with an IP address that other hosts can use? */
bool net_interface_usable(const char *interface);

/* Returns 0, -DER_INVAL, or -DER_NOTAPPLICABLE if the provider takes no key. Only cxi takes one. */
int net_auth_key_check(const char *provider, const char *text);
/* The RDMA adapter of an interface, such as mlx5_0 or cxi0. sysfs: "/sys". False: it has none. */
bool net_adapter_of(const char *sysfs, const char *interface, char *name, size_t size);

/* --- endpoint --------------------------------------------------------------------------------- */
/* What a sender has proved. To an endpoint without a key, everybody is a member. */
enum rpc_role {
	RPC_ANYONE,
	RPC_AGENT,  /* it has an agent's key */
	RPC_MEMBER, /* it has the system key */
};
struct rpc_ep;
struct rpc_ep_conf {
	struct xs *xs;
	struct net *net;
	uint16_t port;     /* 0 = any; an engine listens on base port + tag */
	bool accept_calls; /* false: a client: only replies and bulk arrive; requests are refused */
	/* Bound on the handlers at a time, 0 = 4096. A quarter more may run for opcodes that need a
	 * role, so that clients cannot crowd out heartbeats and replication. */
	uint32_t stream_nr_max;
	/* The least enum rpc_role that may send an opcode; others get -DER_NO_PERM. Negative: the
	 * opcode cannot be registered. NULL: anyone may send any. */
	int (*least_role)(uint32_t opc);
};
int rpc_ep_open(const struct rpc_ep_conf *conf, struct rpc_ep **ret_ep);
/* Ends every outstanding call with -DER_CANCELED, refuses new ones, waits for handlers to finish.
 * The endpoint stays valid, so that coroutines which still use it get an error. */
void co_fn rpc_ep_shut(struct rpc_ep *ep);
/* The same unless it has been done, and then frees the endpoint. */
void co_fn rpc_ep_close(struct rpc_ep *ep);
/* This endpoint's own address, e.g. "ofi+net://127.0.0.1:31416". */
const char *rpc_ep_uri(const struct rpc_ep *ep);
/* NULL: it has none, as in an insecure system. */
const struct mac_key *rpc_ep_key(const struct rpc_ep *ep);
struct rpc_ep_stats {
	uint64_t packet_out_nr;
	uint64_t frame_out_nr;
	uint64_t malformed_nr; /* packets and frames dropped because they made no sense */
	uint64_t dropped_nr;   /* replies dropped because their receiver does not take them */
	uint64_t credit_bytes; /* of the credits that exist now (rpc_credit.h) */
	uint64_t ahead_bytes;  /* that pulls have found in credits */
};
void rpc_ep_stats(const struct rpc_ep *ep, struct rpc_ep_stats *ret_stats);
/* Requests with this opcode that have arrived, if it has a handler. */
uint64_t rpc_ep_received(const struct rpc_ep *ep, uint32_t opc);
/*
 * May a client's request enter a queue that holds nr of at most max? -DER_OVERLOAD_RETRY: no, and
 * other requests of clients succeed. -DER_AGAIN: no, and the endpoint may be stuck. A queue that is
 * nearly full refuses at random. Otherwise those who were just served would always get the free
 * places, because those who were refused pause.
 */
int rpc_ep_admit(const struct rpc_ep *ep, uint32_t nr, uint32_t max);
/* The address of tag t of an engine whose tag 0 is at uri: its port + t. */
int rpc_uri_of_tag(const char *uri, uint32_t tag, char *buf, size_t len);

/* Peers are cached per endpoint and reference counted. */
struct rpc_peer;
int rpc_peer_get(struct rpc_ep *ep, const char *uri, struct rpc_peer **ret_peer);
void rpc_peer_put(struct rpc_peer *peer);
const char *rpc_peer_uri(const struct rpc_peer *peer);
/* The serial of the key that an agent has proved last (key.h), or 0. */
uint32_t rpc_peer_key_serial(const struct rpc_peer *peer);
/* A handler has found that the peer has some right. An endpoint keeps only a few hundred peers that
 * have shown none, and closes the connections of the oldest. */
void rpc_peer_admit(struct rpc_peer *peer);

/* --- bulk ------------------------------------------------------------------------------------- */
enum rpc_bulk_access {
	RPC_BULK_READ = 1,  /* the peer may read it (writes by the application) */
	RPC_BULK_WRITE = 2, /* the peer may write it */
	/* It is for one call, which names it in rpc_call.bulk. The server then need not wait for
	 * its pushes to arrive before it replies: the caller counts what has come. */
	RPC_BULK_COUNTED = 16,
	/* The caller can have the peer write into one buffer of its own instead. -DER_OVERFLOW
	 * then asks for that if it saves registrations. */
	RPC_BULK_OR_COPY = 32,
	/* -DER_OVERFLOW if rpc_bulk_watch() would tell nothing. The caller then uses a buffer of
	   its own. */
	RPC_BULK_WATCHED = 64,
};
struct rpc_bulk; /* local registered memory */
/* What travels: produced by rpc_bulk_describe(), opaque bytes inside a body. */
struct rpc_bulk_desc {
	const uint8_t *bytes;
	uint32_t len;
};
/* Memory that is only read must hold its data already, because the peer may get a copy.
 * -DER_AGAIN: the process may lock no more memory until another bulk is destroyed. */
int rpc_bulk_create(struct rpc_ep *ep, const struct iovec *iov, uint32_t iov_nr, uint32_t access,
		    struct rpc_bulk **ret_bulk);
/* Have fn told of each piece that a peer writes, in the event loop, as soon as it is there: for who
 * wants to look at it while it is in the processor's cache. fn must not call anything here. Some
 * networks tell nothing. */
void rpc_bulk_watch(struct rpc_bulk *bulk, void (*fn)(void *arg, const void *buf, size_t len),
		    void *arg);
/* Closes the registration: after return no pull succeeds, and no peer touches the memory
 * (README.md, invariant 4). */
void rpc_bulk_destroy(struct rpc_bulk *bulk);
struct rpc_bulk_desc rpc_bulk_describe(const struct rpc_bulk *bulk);
uint64_t rpc_bulk_desc_size(const struct rpc_bulk_desc *desc); /* total bytes, 0 if malformed */
/* May the server hand the description, or so many ranges of it, to a third party? Only if no late
 * read can harm its owner: that has nobody but the server to wait for. */
bool rpc_bulk_desc_shareable(const struct rpc_bulk_desc *desc, uint32_t range_nr);
struct rpc_bulk_range {
	uint64_t off, len;
};
/* Describe these ranges of a shareable bulk, which do not overlap, as one bulk. ret_desc->bytes is
 * to be freed. -DER_INVAL: they do not lie in it. */
int rpc_bulk_desc_slice(const struct rpc_bulk_desc *desc, const struct rpc_bulk_range *ranges,
			uint32_t range_nr, struct rpc_bulk_desc *ret_desc);

/* --- calling ---------------------------------------------------------------------------------- */
/* Zero what is not set. May be sent again, with or without rpc_call_fini() between. */
/* Why a server has held a request back. The reply tells for how long, to a tenth of a ms. */
enum { RPC_HELD_RECALL, RPC_HELD_LIMIT, RPC_HELD_NR };

struct rpc_call {
	/* in */
	uint32_t opc;
	uint32_t map_ver;
	uint64_t hlc;             /* sender's hybrid clock, 0 = none */
	const struct iovec *body; /* pieces of the request body, copied or sent before return */
	uint32_t body_nr;
	uint64_t deadline_ns;  /* monotonic; 0 = RPC_DEADLINE_DEFAULT_MS from now */
	struct rpc_bulk *bulk; /* with RPC_BULK_COUNTED or RPC_BULK_AHEAD, or NULL */
	/* out */
	int status; /* the handler's code, valid when rpc_call_send returned 0 */
	uint32_t reply_map_ver;
	uint64_t reply_hlc;
	uint64_t held_ns[RPC_HELD_NR];
	const uint8_t *reply; /* body of the reply, owned by the call until rpc_call_fini */
	uint32_t reply_len;
	void *priv; /* the RPC layer's */
};
/* Send and wait for the reply. Returns 0 when a reply came (look at status), else the transport's
 * error: -DER_TIMEDOUT, -DER_UNREACH, -DER_CANCELED, -DER_INVAL (too large), -DER_PROTO,
 * -DER_NOMEM (also: no descriptor for a connection). */
int co_fn rpc_call_send(struct rpc_ep *ep, struct rpc_peer *peer, struct rpc_call *call);
/* From another coroutine: make rpc_call_send of this call return -DER_CANCELED soon. */
void rpc_call_cancel(struct rpc_call *call);
void rpc_call_fini(struct rpc_call *call);

/* --- serving ---------------------------------------------------------------------------------- */
struct rpc_in { /* a request being handled */
	struct rpc_ep *ep;
	uint32_t opc;
	uint32_t map_ver;
	uint64_t hlc;
	const uint8_t *body;
	uint32_t body_len;
	struct rpc_peer *peer; /* where the reply and bulk go */
	enum rpc_role role;    /* of the sender */
	uint64_t deadline_ns;  /* the caller waits no longer than this (monotonic) */
	void *priv;            /* the handler's */
	uint64_t held_ns[RPC_HELD_NR];
};
/* Runs in a coroutine of its own. Must call rpc_reply exactly once (or return without: then
 * -DER_MISC is sent). Registered again, the new handler gets all requests of which none has begun.
 */
typedef void (*rpc_handler_t)(struct rpc_in *in, void *arg);
int rpc_register(struct rpc_ep *ep, uint32_t opc, rpc_handler_t handler, void *arg);
/* For a handler that pushes, which no other may: of a request that the network doubles it gets one
 * copy. Two would leave the caller with the reply of one and the bytes of the other. */
int rpc_register_once(struct rpc_ep *ep, uint32_t opc, rpc_handler_t handler, void *arg);
/* body pieces are copied or sent before return. After it, in->body may no longer be used. */
void rpc_reply(struct rpc_in *in, int status, const struct iovec *body, uint32_t body_nr);
/* The same for a body of up to RPC_REPLY_MAX bytes. The caller gets it like any other. */
void rpc_reply_large(struct rpc_in *in, int status, const void *body, size_t len);
/* False: so much is queued for the caller that a reply of this size would be dropped now. */
bool rpc_reply_has_room(const struct rpc_in *in, uint32_t body_len);
void rpc_reply_set(struct rpc_in *in, uint32_t map_ver,
		   uint64_t hlc); /* header fields of the reply, before rpc_reply */

/* Move data between local memory and the caller's bulk, starting at remote_off. Fails with
 * -DER_TIMEDOUT when the client does not make progress until deadline_ns (0 = 60 s). */
int co_fn rpc_bulk_pull(struct rpc_in *in, const struct rpc_bulk_desc *desc, uint64_t remote_off,
			const struct iovec *local, uint32_t local_nr, uint64_t deadline_ns);
int co_fn rpc_bulk_push(struct rpc_in *in, const struct rpc_bulk_desc *desc, uint64_t remote_off,
			const struct iovec *local, uint32_t local_nr, uint64_t deadline_ns);
/* Pull until the request's deadline, but fail with -DER_TIMEDOUT as soon as none of the caller's
 * transfers has advanced for silence_ns. So a slow caller has time, and a suspended one has not. */
int co_fn rpc_bulk_pull_unless_silent(struct rpc_in *in, const struct rpc_bulk_desc *desc,
				      uint64_t remote_off, const struct iovec *local,
				      uint32_t local_nr, uint64_t silence_ns);
/* Pull from the start of a bulk that the caller has handed on: it belongs to the endpoint at uri.
 */
int co_fn rpc_bulk_pull_from(struct rpc_in *in, const char *uri, const struct rpc_bulk_desc *desc,
			     const struct iovec *local, uint32_t local_nr, uint64_t deadline_ns);

#endif
