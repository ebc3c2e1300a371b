/*
 * The other servers of the system, as far as this one knows them: those in mgmt_svc_replicas, and
 * those that the management service named last. They tell whether a system exists, and at which
 * addresses engines of it run. Any such engine knows where the management service is.
 *
 * Each question also describes the server that asks. The servers in mgmt_svc_replicas thus learn of
 * all others, and pass on where the service's replicas are. That is how replicas find each other
 * after a move, and how a first server with empty storage learns that a system exists. A server
 * also asks those that it has met before, which it lists in a file outside its storage
 * (toolkit/control/met.h).
 *
 * All functions are for any thread.
 */
#ifndef SERVER_CONTROL_PEERS_H
#define SERVER_CONTROL_PEERS_H

#include <jansson.h>
#include <stdint.h>
#include <uuid/uuid.h>

#include "toolkit/control/hostlist.h"
#include "net/rpc/rpc.h"
#include "server/control/config/server_conf.h"

enum { PEERS_URI_MAX = 16 };

struct peers;
/* A summary of the other servers' latest answers. */
struct peers_view {
	char uris[PEERS_URI_MAX][RPC_URI_MAX]; /* running engines that have a rank */
	uint32_t nr;
	char replicas[PEERS_URI_MAX][RPC_URI_MAX]; /* engines with a replica, ours included */
	uint32_t replica_nr;
	char member[HOST_TEXT_LEN]; /* a server whose storage belongs to a system, or "" */
	char silent[HOST_TEXT_LEN]; /* a server that did not answer, or "" */
	uint64_t features;          /* the system's features, as far as they know */
	bool has_older;             /* some server's release is too old to state features */
};

/* Resolves the names in mgmt_svc_replicas. conf must outlive the result. */
int peers_create(const struct server_conf *conf, struct peers **ret_peers);
void peers_destroy(struct peers *peers);

/* Is this server the first of mgmt_svc_replicas, the only one that may form a system? */
bool peers_first(const struct peers *peers);
/* Does mgmt_svc_replicas name this server? */
bool peers_is_listed(const struct peers *peers);
/* Ask all other servers now, and wait for a second at most. */
void peers_ask(struct peers *peers);
void peers_view(struct peers *peers, struct peers_view *ret_view);

/* How many of the other servers in mgmt_svc_replicas belong to the given system (own_nr), and how
 * many to a different one (foreign_nr). */
struct peers_votes {
	uint32_t own_nr, foreign_nr;
	const char *foreign; /* one of the latter */
};
struct peers_votes peers_votes(struct peers *peers, const uuid_t system);
/* Have the servers in mgmt_svc_replicas asked soon which system they belong to. */
void peers_check(struct peers *peers);
/* Wait until they have been asked once. */
void peers_await_check(struct peers *peers);

/* Return how much longer to wait for calls from other servers, before concluding that none
 * exist. */
uint32_t peers_listen_ms(const struct peers *peers);

/* Register a function that says what this server is, for both its questions and its answers: addr,
 * member, uuid, features, uris and replicas. The function returns a new reference. voted() is
 * called when peers_votes() may have changed. */
void peers_on_describe(struct peers *peers, json_t *(*describe)(void *arg),
		       void (*voted)(void *arg), void *arg);
/* Return the answer to a question of another server. */
json_t *peers_answer(struct peers *peers, const json_t *question);

/* Keep asking, on a thread of its own, and call found() there whenever engines are known. With
 * found NULL it stops; a call that is under way may still finish. */
void peers_search(struct peers *peers, void (*found)(const struct peers_view *view, void *arg),
		  void *arg);

/* Keep calling the first server, which may have lost its storage. */
void peers_call_first(struct peers *peers, bool on);
/* Forget the servers that this one has met, because it forms a new system. */
void peers_forget(struct peers *peers);

/* Set and get the control addresses of all ranks' servers, as a JSON array. Both copy it. */
void peers_set_servers(struct peers *peers, const json_t *servers);
json_t *peers_servers(struct peers *peers);
/* Return the addresses of the servers that have called this one. They are current after a move. */
json_t *peers_callers(struct peers *peers);

#endif
