/*
 * Talking to the management service: one connection per rpc endpoint that knows the replicas, finds
 * the leader by asking any of them, follows hints, and retries until the deadline. Used by the
 * client library, engines (join, heartbeat), daos_server and tests. Like its endpoint, it is used
 * only on the endpoint's xstream.
 */
#ifndef CLIENT_MS_H
#define CLIENT_MS_H

#include <stdatomic.h>
#include <stdint.h>
#include <protobuf-c/protobuf-c.h>

#include "base/list.h"
#include "net/rpc/rpc.h"
#include "proto/mgmt.pb-c.h"

struct ms_conn;

enum {
	MS_URI_MAX = 64,         /* addresses a connection remembers */
	MS_BACKOFF_MIN_MS = 5,   /* pause after a round of all addresses without a leader … */
	MS_BACKOFF_MAX_MS = 500, /* … doubled each time up to this */
};

/* uris: tag-0 addresses of ranks that are, or know, replicas. Copied. */
int ms_conn_create(struct rpc_ep *ep, const char *const *uris, uint32_t uri_nr,
		   struct ms_conn **ret_conn);
/* No call may be under way. Accepts NULL. */
void ms_conn_destroy(struct ms_conn *conn);
/* Make the calls under way return -DER_CANCELED soon, and later ones at once. */
void ms_conn_cancel(struct ms_conn *conn);
/* Learn addresses; known ones stay, up to MS_URI_MAX. */
int ms_conn_set_uris(struct ms_conn *conn, const char *const *uris, uint32_t uri_nr);
/* Return the number by which a request names its system, in place of a pool map's version. It is 0
 * without a UUID, and any system answers then. */
uint32_t ms_system_tag(const uint8_t *uuid, size_t len);
/* Name the system in all calls. A replica of another one refuses them, and counts as silent. */
void ms_conn_set_system(struct ms_conn *conn, uint32_t tag);
/* Learn an address, and ask there next. */
void ms_conn_prefer(struct ms_conn *conn, const char *uri);
uint32_t ms_conn_uri_nr(const struct ms_conn *conn);
/*
 * Since when the service does not answer; shared by the connections of a process, from any thread.
 * Only time counts in which somebody asked: after MS_UNASKED_MS without a question it begins anew.
 */
struct ms_silence {
	_Atomic uint64_t since_ns; /* the first question without an answer; 0 = it answers */
	_Atomic uint64_t asked_ns; /* the last one */
};
enum { MS_UNASKED_MS = 20000 };
bool ms_silent_for(const struct ms_silence *silence, uint64_t now_ns, uint64_t ns);
/* Somebody knows from elsewhere that it is there. */
void ms_silence_over(struct ms_silence *silence);
/* Calls end with -DER_NO_SERVICE when the service has been silent for so long and all addresses
 * were tried once more; without this they wait for ever. */
void ms_conn_give_up_after(struct ms_conn *conn, struct ms_silence *silence, uint64_t ns);
/* Call fn whenever no address has answered in a round. It may add some (ms_conn_set_uris()). */
void ms_conn_on_lost(struct ms_conn *conn, void (*fn)(struct ms_conn *conn, void *arg), void *arg);
/* For people, one sentence: which ranks of the service do not answer, and what to do. rank_of()
 * knows who is at an address, or says MGMT_RANK_NONE. */
enum { MS_MISSING_LEN = 512 };
void ms_conn_missing(const struct ms_conn *conn, uint32_t (*rank_of)(void *arg, const char *uri),
		     void *arg, char text[MS_MISSING_LEN]);
/* Who answered last as the leader; NULL: nobody is known to lead. Belongs to the connection. */
const char *ms_conn_leader(const struct ms_conn *conn);

/*
 * One request to the leader. req may be NULL (empty body); rep_desc NULL when the reply has no
 * body. On 0 the caller frees *ret_rep with protobuf_c_message_free_unpacked(). deadline_ns:
 * monotonic, 0 = none (one log line says what is being waited for). Returns the service's status,
 * or -DER_TIMEDOUT / -DER_CANCELED / -DER_NO_SERVICE (ms_conn_give_up_after()). Because a repeated
 * request may already have been executed, requests that change state carry a CmdId (ms_cmd_begin).
 */
int co_fn ms_call(struct ms_conn *conn, uint32_t opc, const ProtobufCMessage *req,
		  const ProtobufCMessageDescriptor *rep_desc, ProtobufCMessage **ret_rep,
		  uint64_t deadline_ns);

/* As ms_call(), but another coroutine of the xstream can end it: ms_cancel() while it is under way
 * makes it return -DER_CANCELED soon. Zero-initialise; used for one call. */
struct ms_handle {
	struct list link; /* the caller's */
	bool canceled;
	uint32_t unknown_nr;   /* answers that the opcode is unknown */
	struct rpc_call *call; /* the attempt under way */
	struct co_waitq pause;
};
int co_fn ms_call_cancelable(struct ms_conn *conn, uint32_t opc, const ProtobufCMessage *req,
			     const ProtobufCMessageDescriptor *rep_desc, ProtobufCMessage **ret_rep,
			     uint64_t deadline_ns, struct ms_handle *handle);
void ms_cancel(struct ms_handle *handle);

/*
 * Identity of a command that changes state, constant over its retries:
 *	struct ms_cmd cmd;
 *	ms_cmd_begin(conn, &cmd);  req.id = &cmd.id;  ms_call(...);  ms_cmd_end(&cmd);
 * The first begin draws the connection's incarnation from the randomness of the xstream, so it must
 * run in a coroutine.
 */
struct ms_cmd {
	struct list link; /* of the commands under way, oldest first */
	Mgmt__CmdId id;
};
void ms_cmd_begin(struct ms_conn *conn, struct ms_cmd *cmd);
void ms_cmd_end(struct ms_cmd *cmd);

#endif
