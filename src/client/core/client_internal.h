/* Between the files of client/core and client/event. */
#ifndef CLIENT_INTERNAL_H
#define CLIENT_INTERNAL_H

#include "client/core/client.h"

/* A client has a network for each interface that it uses: one, until dc_use_all_interfaces(). */
enum { CLIENT_NET_MAX = 16 };
uint32_t client_net_nr(const struct client *client);
/* The index of the one whose turn it is. */
uint32_t client_net_turn(struct client *client);
/* Only if there are several. It asks the kernel. */
bool client_net_is_up(const struct client *client, uint32_t idx);
void client_net_say_silent(const struct client *client, uint32_t idx);
/* Opens the first one if need be. */
int client_net(struct client *client, uint32_t idx, struct net **ret_net);
/* A connection to the management service over ep. -DER_NOTATTACH before client_attach(). */
int client_make_ms(struct client *client, struct rpc_ep *ep, struct ms_conn **ret_ms);
/* In the log, every ten seconds at most: who of the service does not answer, and what to do. */
void client_say_silent(struct client *client, const struct ms_conn *ms);
void client_ctx_link(struct client *client, struct ctx *ctx);
void client_ctx_unlink(struct client *client, struct ctx *ctx);
/* The context of events without a queue. */
int client_shared_ctx(struct client *client, struct ctx **ret_ctx);
/* The calling thread's context. */
int client_thread_ctx(struct client *client, struct ctx **ret_ctx);

/* For workers_begin(), from $DAOS_WORKER_THREADS. */
uint32_t client_worker_max(const struct client *client);

/* When a wait is to be interrupted for client_given_up(), monotonic; 0 = never. */
uint64_t client_ask_ns(const struct client *client);

/* A request of an operation on its way, so that it can be cancelled. */
struct op_rpc_call {
	struct list link; /* op->calls */
	struct rpc_call *call;
	const struct rpc_peer *peer;
};

/* See client_is_in_call(). */
bool ctx_is_driven(struct ctx *ctx);
/* The first part of ctx_destroy(): abort the operations, and complete them. */
void ctx_end_ops(struct ctx *ctx);

#endif
