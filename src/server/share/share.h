/*
 * Admits the clients' requests to one target, in fair order of their pools, users and jobs, and
 * within their rate limits (README.md). Everything runs on the target's xstream.
 */
#ifndef SERVER_SHARE_H
#define SERVER_SHARE_H

#include <string.h>
#include <uuid/uuid.h>

#include "net/rpc/rpc.h"
#include "runtime/fair.h"

enum {
	/* The most ordinary requests at a time. The endpoint's other handlers are for
	 * SHARE_AWAITED. */
	SHARE_REQUESTS_MAX = 3072,
	/* How many requests begin in one turn of the event loop, for each busy user. */
	SHARE_TURN_NR =
	    4, /* requests that begin in one turn of the event loop, for each busy user */
};

enum share_urgency {
	SHARE_ORDINARY,
	/* The next three are changes that a mount has already acknowledged, so a recall may wait
	 * for them. */
	SHARE_DELAYED,   /* a limit that is new does not delay it */
	SHARE_PRESSING,  /* in addition, no limit delays it for long */
	SHARE_IMMEDIATE, /* in addition, a limit only charges it */
	SHARE_AWAITED,   /* others wait for it: it begins at once, and is not counted */
};

struct share_target {
	struct xs *xs;
	struct share_limits *limits; /* the engine sets it */
	struct htable sources, accounts;
	struct list sources_by_age; /* by the period of their last request */
	uint32_t held_nr;           /* ordinary requests under way */
	uint64_t put_off_nr;        /* requests whose clients were told to try again */
	/* The changes that are slowed down because background work lags
	 * (server/engine/backlog.h). */
	struct fair_mutex pace;
	uint64_t pace_ns; /* when the next of them may begin */
	uint64_t paced_nr;
	/* The requests that wait for a turn of the event loop. */
	struct fair_queue waiters;
	uint64_t last_owner;
	/* Until then, several jobs or users count as busy. */
	uint64_t jobs_until_ns, users_until_ns;
	uint32_t begun_nr; /* requests begun in this turn; if not 0, turn_end is registered */
	struct xs_hook turn_end;
};

/* One request. Initialize it with zeros, and set the fields from `bytes` to gap_ns before
 * share_enter(). */
struct share_request {
	uint64_t bytes;       /* the most bytes of the program's data that it will transfer */
	const char *caller;   /* obj_caller.name if `who` is that user, or NULL */
	const char *job_name; /* obj_caller.job_name, or NULL */
	uint64_t who;         /* its user and job, as in cap_who() */
	bool changes;         /* it changes data */
	uint32_t gap_ns;      /* how long the next request with a gap_ns must wait after it */
	uint64_t moved_bytes; /* set this and `status` before share_leave() */
	int status;
	/* Masks of the limits that it was charged to, and of those at which it has overtaken other
	 * requests. */
	uint8_t charged, ahead;
	/* Its caller has few requests in flight, so it may overtake. The caller of share_enter()
	 * may set this too. */
	bool modest;
	struct share_source *source; /* if not NULL, call share_leave(), whatever the result */
	uint64_t begin_ns;
	struct share_debt *debt; /* if not NULL, call share_limits_repay() before replying */
	uint64_t alive_ns;       /* when its client last answered a ping; 0: none was sent */
};

void share_target_init(struct share_target *t, struct xs *xs);
void share_target_fini(struct share_target *t);
/* Make this coroutine work for the request's job, and wait until the request may begin. `who` is
 * its cap_who(). After any error, tell the client to try again. */
int co_fn share_enter(struct share_target *t, struct share_request *req, const struct rpc_in *in,
		      const uuid_t pool, const uuid_t cont, uint64_t who,
		      enum share_urgency urgency);
void share_leave(struct share_target *t, const struct share_request *req);

/* Tell whether the client still wants a change that has waited. Ask before the change gets its
 * epoch. If the result is false, tell the client to try again (README.md, invariant 9). */
bool co_fn share_change_is_wanted(const struct share_target *t, struct share_request *req,
				  const struct rpc_in *in);

#endif
