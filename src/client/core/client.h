/*
 * A client: what one process (or one simulated node) is to the system. It knows where the system
 * is, holds the handles, and lends contexts.
 *
 * Context: an xstream without a thread and its rpc endpoint. Whoever waits for an operation drives
 * the context the operation runs on; there are no hidden threads. A blocking call uses the context
 * of its thread, an event queue has its own, events without a queue share one. A context is driven
 * by one thread at a time; everything in struct ctx belongs to that thread.
 *
 * Operation: a function (co_fn) that runs as a coroutine on a context. It is written once and used
 * by the blocking, the event and the task form of a call.
 *
 * After fork() the child may not touch what the parent opened: contexts and the network of another
 * fork generation are abandoned and made anew at the next use. Handles stay valid.
 */
#ifndef CLIENT_CLIENT_H
#define CLIENT_CLIENT_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <uuid/uuid.h>
#include <daos_types.h>

#include "base/htable.h"
#include "base/list.h"
#include "client/core/handle.h"
#include "client/core/hold.h"
#include "client/core/ms.h"
#include "net/rpc/rpc.h"
#include "proto/security/capability.h"
#include "runtime/xs.h"

struct client;

/* --- client --- */

struct client_conf {
	struct env *env; /* clock and randomness, not owned; NULL: the real ones */
	struct net *net; /* not owned; NULL: opened by the provider that the agent names */

	/* Where the system is. With uris given the agent is not asked: for tests and the
	 * simulator, and for programs that are part of the system. */
	const char *const *ms_uris; /* copied */
	uint32_t ms_uri_nr;
	const char *system; /* with ms_uris: its name; NULL = any */
	const char *user;   /* with ms_uris: who asks, "name@"; NULL = the process' user */
	const char *group;
	const struct mac_key
	    *agent_key; /* with ms_uris: signs the credential; not owned; or NULL */
	const struct hold_ops *hold_ops; /* with ms_uris: NULL = handles have no lease */
	void *hold_arg;
	uint32_t
	    window_pieces; /* for tests: a write's windows have so many at most; 0 = no limit */
};

int client_create(const struct client_conf *conf, struct client **ret_client);
/* Does a thread wait in a call, poll a queue or run a completion callback? */
bool client_is_in_call(struct client *client);
/* Closes what is still open here (servers are not told). No call may be under way. */
void client_destroy(struct client *client);

/*
 * The process-wide client behind the public functions, NULL before daos_init(). Tests may put one
 * of their own there; the old one is returned.
 */
struct client *client_default(void);
struct client *client_set_default(struct client *client);

struct env *client_env(const struct client *client);
uint32_t client_window_pieces(const struct client *client);
/* How long operations may take, from $DAOS_OP_TIMEOUT; 0 = for ever. */
uint64_t client_op_timeout_ns(const struct client *client);
/* Who has been silent for so long is gone, and nobody waits for him any more:
 * $DAOS_SILENCE_TIMEOUT (a minute by default), or $DAOS_OP_TIMEOUT if that is longer; UINT64_MAX:
 * never, with 0 there. */
uint64_t client_patience_ns(const struct client *client);
/* From now on as with DAOS_OP_TIMEOUT=0. */
void client_wait_without_limit(struct client *client);
/* Give up the calling thread's contexts now, as its end would. */
void client_thread_end(void);
/* Has the management service been silent for so long, whoever asked? */
bool client_service_gone(const struct client *client);
/* An engine answered a request for data: it has a lease, so the service is there. */
void client_service_there(struct client *client);
struct handle_tbl *client_handles(struct client *client); /* NULL without a client */
/*
 * Make sure the client knows the system (asks the agent the first time). system NULL or "" = the
 * default one. Blocking, not from a coroutine. -DER_AGENT_COMM, -DER_NONEXIST (another system).
 */
int client_attach(struct client *client, const char *system);
/* What the agent said; NULL before client_attach() and for clients that were given addresses. */
const Mgmt__AttachInfoRep *client_attach_info(const struct client *client);
/* Who asks: signed by the agent, or made here for clients that were given addresses. Freed with
 * mgmt__credential__free_unpacked(). Blocking. */
int client_credential(struct client *client, Mgmt__Credential **ret_cred);
/* Tell this node that the process has a handle, before it is opened. Blocking. If that fails the
 * hold is empty, and the handle works without it. */
void client_hold_take(struct client *client, const uuid_t handle, struct hold *ret_hold);
/* The same two for coroutines, whose event loop waits for a fraction of a second at most. They log
 * nothing. -DER_AGENT_COMM: the agent does not answer. */
int client_try_credential(struct client *client, Mgmt__Credential **ret_cred);
int client_try_hold(struct client *client, const uuid_t handle, struct hold *ret_hold);
/* In the log, every ten seconds at most: the service does not know a handle, and what to do. */
void client_say_evicted(struct client *client);
/* As share() of struct hold_ops. Blocking. */
int client_share_ask(struct client *client, Agent__Request *req, ProtobufCBinaryData *ret_body);
/* An empty hold is fine. */
void client_hold_drop(struct client *client, struct hold *hold);
/* Where a rank is, learned from maps: it is, or knows, a replica of the management service. */
void client_learn_rank(struct client *client, const char *uri, uint32_t rank);

/* The highest clock stamp any server told us: sent with requests, so that what we were told before
 * lies in the past of what we ask for. */
uint64_t client_hlc(const struct client *client);
void client_hlc_note(struct client *client, uint64_t hlc);

/* How long a small read of a target has taken lately, if nothing held it up. 0: none was made. */
uint64_t client_round_trip_ns(const struct client *client);
void client_round_trip_note(struct client *client, uint64_t ns);

/*
 * Whom a program works for may lose interest while a blocking call waits: every GIVE_UP_MS the
 * waiting thread asks, and if the answer is yes the call ends with -DER_OP_CANCELED. To be set
 * before there are other threads; NULL: nobody is asked.
 */
enum { GIVE_UP_MS = 1000 };
void client_give_up_when(struct client *client, bool (*asked)(void));
bool client_given_up(const struct client *client);

/* --- context --- */

enum {
	CTX_BUF_BYTES = RPC_INLINE_MAX, /* message buffers, kept for reuse … */
	CTX_BUF_KEEP = 16,              /* … up to this many */
	CTX_LEFT_MAX = 16,
};

/* A copy of a container's capability. */
struct cont_cap {
	uint8_t cap[CAP_BYTES];
	uint32_t len;
	uint8_t id[16];
	uint64_t renewed_nr;
};

struct ctx {
	struct client *client;
	struct xs *xs;
	struct rpc_ep *ep;  /* opened at the first operation that needs the network */
	struct ms_conn *ms; /* likewise */
	struct list link;   /* of the client */
	uint32_t fork_gen;

	/* Identity of operations that change data (OPC_OBJ_*): one incarnation per context, so that
	 * sequences need no lock. */
	uint64_t incarnation[2];
	uint64_t seq;
	struct list idents; /* struct op_ident under way, oldest first */

	struct list shared; /* queries of several groups, for co_share() */

	struct htable peers; /* struct ctx_peer by rank and tag */
	void *bufs;          /* free message buffers, chained by their first word */
	uint32_t buf_nr;
	struct cont_cap cap; /* that cont_get_cap() has returned last */

	/* Sharing: drivers take turns; see ctx_enter(). Unused by a thread's own context. */
	pthread_mutex_t lock;
	pthread_cond_t cond;
	bool busy;
	uint32_t waiter_nr;
	pthread_mutex_t ev_lock; /* state of events without a queue, and: */
	struct list ended_tasks; /* calls made for tasks (lib/task.c) */
	struct list done;        /* operations that ended, for the driver to complete */
	struct list ops;         /* operations that have not ended */
	struct xs_msg sweep_msg;
	_Atomic bool sweeping; /* sweep_msg is posted */
	struct xs_msg kick_msg;
	_Atomic bool kicking; /* likewise */
	bool kicked;          /* it came: the driver's */
	bool stalled;         /* a launch has waited in vain, and nothing has completed since */

	struct {
		uint32_t nr;       /* operations whose requests have not left */
		uint64_t since_ns; /* of the first */
		uint32_t pause_nr; /* operations until there are batches again */
		uint32_t late_nr;  /* batches in a row that have waited too long */
	} batch;

	uint32_t left_nr;        /* operations nobody waits for: op_leave() */
	uint32_t left_waiter_nr; /* who waits for their end all the same */
	struct co_waitq left_end;
};

/* A context of its own; xs_name is for logs. */
int ctx_create(struct client *client, struct ctx **ret_ctx);
/* Ends what is under way (-DER_CANCELED) and frees; not from a coroutine. */
void ctx_destroy(struct ctx *ctx);
/* Give the operations that nobody waits for a last second, and then abort them. */
void ctx_end_left(struct ctx *ctx);

/* The endpoint and the connection to the management service. In a coroutine of the context; the
 * client must be attached. */
int ctx_ep(struct ctx *ctx, struct rpc_ep **ret_ep);
int ctx_ms(struct ctx *ctx, struct ms_conn **ret_ms);
/* Peer for tag of the rank whose tag 0 is at uri; borrowed until the next yield. */
int ctx_peer(struct ctx *ctx, uint32_t rank, const char *uri, uint32_t tag,
	     struct rpc_peer **ret_peer);

/* Nobody answered there just now: for a second, and twice as long each time that it happens again
 * within a minute, whoever has a choice had better ask elsewhere. A peer that was silent is pinged
 * while somebody asks about it, and its answer ends the doubt. */
void ctx_peer_doubt(struct ctx *ctx, uint32_t rank, uint32_t tag);
bool ctx_peer_doubted(struct ctx *ctx, uint32_t rank, uint32_t tag);

/* A buffer of CTX_BUF_BYTES; NULL without memory. */
void *ctx_buf_get(struct ctx *ctx);
void ctx_buf_put(struct ctx *ctx, void *buf);

/* --- operation --- */

struct op;
struct tx;
typedef int (*op_fn_t)(struct op *op, void *args); /* co_fn */

/* Where the data of an asynchronous write is. */
enum op_data {
	OP_DATA_GONE,  /* on its way, or there is none */
	OP_DATA_LATER, /* the operation has to make other updates first */
	OP_DATA_NEXT,  /* its next update carries the data */
};

struct op {
	struct ctx *ctx;
	op_fn_t fn;
	void *args;
	uint64_t deadline_ns;             /* monotonic, 0 = none: where the user asked for one */
	uint64_t epoch;                   /* reads are done at it; 0 = the latest */
	uint64_t session;                 /* of an outermost operation: dc_session_bind() */
	const struct obj_caller *caller;  /* the same: dc_caller_bind() */
	const struct dc_urgency *urgency; /* the same: dc_urgency_bind() */
	struct dc_deputy *deputy;         /* the same: dc_deputy_run() */
	struct dc_note *notes;            /* the same: dc_noted() */
	struct dc_receipt *receipt;       /* the same: dc_receipt_bind() */
	bool impatient;                   /* the same: dc_impatient() */
	struct tx *tx;                    /* client/tx: what it is part of, or NULL; */
	daos_handle_t tx_pin;             /* pinned by this handle until the end */
	int rc;
	bool ended;
	enum op_data data;      /* of an outermost operation */
	bool left;              /* nobody waits for it: op_leave() */
	_Atomic bool aborted;   /* the caller wants it to end: no more retries */
	struct co_waitq sleepq; /* where retries sleep; woken by an abort */
	struct list calls;      /* struct op_rpc_call: requests under way */
	struct list ms_calls;   /* struct ms_handle: requests to the management service */
	/* In the event and task forms: told by the driver, outside any coroutine, when ended. */
	void (*complete)(struct op *op);
	struct list link; /* ctx->ops, then ctx->done */
	struct xs_msg msg;
	struct op *whole; /* op_in_parts(): the caller's operation that it is a part of, or NULL */
	uint32_t part_nr; /* of this one, under way */
};

/* How often a call of this process has paused for a server or an agent that did not serve. */
extern _Atomic uint32_t client_absence_nr;
/* See dc_waits() and dc_thread_request_nr(). */
extern _Atomic uint64_t client_held_ns[RPC_HELD_NR], client_absence_ns;
extern _Thread_local uint64_t client_thread_request_nr;

/* Enter a new operation, whose ctx is set, in the list of its context. */
void op_prepare(struct op *op);
/* Run fn on the calling thread's context and wait. From a coroutine of that context it is called
 * directly. */
int op_call(struct client *client, op_fn_t fn, void *args);

/*
 * Start op (ctx, fn, args, complete set; the rest zero) on its shared context. complete() is called
 * by whoever drives the context, never before op_start() returned… unless op_start() itself ran it
 * to the end: then it is called by the next driver.
 * The requests of up to batch_nr operations leave together, at the latest with the next driver.
 * It runs the context until op->data is OP_DATA_GONE, unless the servers do not answer.
 */
void op_start(struct op *op, uint32_t batch_nr);
/*
 * From an operation: begin another one on its context that nobody waits for. It goes on whenever
 * somebody waits for something else there, at the latest when the context is destroyed. args: from
 * the heap, freed at the end. More than CTX_LEFT_MAX: waits until one has ended.
 */
int co_fn op_leave(struct op *op, op_fn_t fn, void *args);
/* Wait until all of them have ended; deadline_ns: monotonic, 0 = as long as it takes. */
void co_fn op_left_wait(struct op *op, uint64_t deadline_ns);
/* Thread-safe: ask op to end soon with -DER_OP_CANCELED. complete() must not have been called yet.
 */
void op_abort(struct op *op);

/*
 * Drive a shared context until done(arg) is true (asked after each batch of completions), or the
 * deadline (monotonic ns, 0 = none): -DER_TIMEDOUT. poll_once: one turn, no waiting. When another
 * thread is driving, wait for it.
 */
int ctx_drive(struct ctx *ctx, bool (*done)(void *arg), void *arg, uint64_t deadline_ns,
	      bool poll_once);
/* Let the driver, and who waits beside it, look again at their conditions. */
void ctx_kick(struct ctx *ctx);

/* A request with op's deadline and abort. As rpc_call_send(). */
int co_fn op_rpc(struct op *op, struct rpc_peer *peer, struct rpc_call *call);
/* A request to the management service, see ms_call(), with op's abort and deadline.
 * -DER_NO_SERVICE: it has been silent for as long as the client waits; the log names who is. */
int co_fn op_ms_call(struct op *op, uint32_t opc, const ProtobufCMessage *req,
		     const ProtobufCMessageDescriptor *rep_desc, ProtobufCMessage **ret_rep);
/* The same for a command, which changes state: *id, a field of req, says which one it is. */
int co_fn op_ms_cmd(struct op *op, uint32_t opc, const ProtobufCMessage *req, Mgmt__CmdId **id,
		    const ProtobufCMessageDescriptor *rep_desc, ProtobufCMessage **ret_rep);
/* As op_ms_call() with an earlier deadline. */
int co_fn op_ms_call_until(struct op *op, uint32_t opc, const ProtobufCMessage *req,
			   const ProtobufCMessageDescriptor *rep_desc, ProtobufCMessage **ret_rep,
			   uint64_t deadline_ns);
/* Sleep between retries: 0, -DER_OP_CANCELED after an abort, -DER_TIMEDOUT at op's deadline. */
int co_fn op_sleep(struct op *op, uint64_t ns);

/*
 * Identity of one change of data, constant over retries: an incarnation of the context and a
 * sequence number. What is below the mark that requests carry has been answered: its fate is known.
 * A change that is given up without an answer must never fall below a mark, so from then on the
 * context goes by a new incarnation, and nothing of the old one moves that one's mark any more. The
 * same for one that is answered after a long time: an engine that went away meanwhile may hold an
 * older attempt at it, and would take what the others have forgotten for committed.
 */
enum { IDENT_LONG_MS = 5000 }; /* below server/mgmt: MS_LACKS_MS, clocks that differ included */
struct op_ident {
	struct list link;
	uint64_t client[2];
	uint64_t seq;
	uint64_t begin_ns;
	bool open; /* sent, and it is not certain for everybody what became of it */
};
void op_ident_begin(struct op *op, struct op_ident *id);
/* The lowest sequence of this incarnation that is still unanswered; 0 = do not move the mark. */
uint64_t op_ident_low(const struct op *op, const struct op_ident *id);
/* A final answer has come. */
void op_ident_answered(const struct op *op, struct op_ident *id);
void op_ident_end(struct op *op, struct op_ident *id);

/*
 * Run fn(arg, i) for i in [0, nr) with at most par at a time, as coroutines when there is more than
 * one; the first non-zero result ends the handing-out and is returned.
 */
int co_fn op_for_each(uint32_t nr, uint32_t par, int (*fn)(void *arg, uint32_t i), void *arg);
/*
 * The same where each needs an operation, for an epoch of its own. These parts end with op, by its
 * deadline or an abort. Calls may nest: one begins so many at a time that OP_PARTS are under way
 * in all, at least one. Not in transactions.
 */
enum { OP_PARTS = 16 };
typedef int (*op_part_fn_t)(struct op *part, uint32_t i, void *arg); /* co_fn */
int co_fn op_in_parts(struct op *op, uint32_t nr, op_part_fn_t fn, void *arg);

#endif
