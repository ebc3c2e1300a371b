/* How the jobs share one target: see README.md. Everything runs on the target's xstream. */
#ifndef SERVER_SHARE_H
#define SERVER_SHARE_H

#include <string.h>
#include <uuid/uuid.h>

#include "net/rpc/rpc.h"
#include "runtime/fair.h"

enum {
	/* Ordinary requests at a time. The endpoint's other handlers are for the awaited ones. */
	SHARE_REQUESTS_MAX = 3072,
	SHARE_TURN_NR =
	    4, /* requests that begin in one turn of the event loop, for each busy user */
};

enum share_urgency {
	SHARE_ORDINARY,
	/* A mount has acknowledged these, and a recall may wait for them. */
	SHARE_DELAYED,   /* a new limit lets it pass */
	SHARE_PRESSING,  /* likewise, and no limit delays it for long */
	SHARE_IMMEDIATE, /* likewise, and a limit only charges it */
	SHARE_AWAITED,   /* others wait for it: it begins at once, and is not counted */
};

struct share_target {
	struct xs *xs;
	struct share_limits *limits; /* the engine sets it */
	struct htable sources, accounts;
	struct list sources_by_age; /* by the period of their last request */
	uint32_t held_nr;           /* ordinary requests under way */
	uint64_t put_off_nr;
	/* Changes that are spaced out because of a backlog. */
	struct fair_mutex pace;
	uint64_t pace_ns; /* when the next one may begin */
	uint64_t paced_nr;
	/* Turns of the event loop. */
	struct fair_queue waiters;
	uint64_t last_owner;
	uint64_t jobs_until_ns, users_until_ns; /* until then several count as busy */
	uint32_t begun_nr;                      /* in this turn; not 0: the hook is added */
	struct xs_hook turn_end;
};

/* It starts as all zero. */
struct share_request {
	uint64_t bytes;       /* before share_enter(): at most so many of the program's will move */
	const char *caller;   /* likewise: obj_caller.name if `who` is that user, or NULL */
	const char *job_name; /* likewise: obj_caller.job_name, or NULL */
	uint64_t who;         /* likewise */
	bool changes;         /* likewise: it does not only read */
	uint32_t gap_ns;      /* likewise: the time until the next request with a gap may begin */
	uint64_t moved_bytes; /* before share_leave(), like status */
	int status;
	uint8_t charged, ahead; /* a bit for each limit; for those at which it has overtaken */
	bool modest;            /* it may overtake; the caller of share_enter() can say so too */
	struct share_source *source; /* not NULL: share_leave() is due, whatever the result was */
	uint64_t begin_ns;
	struct share_debt *debt; /* not NULL: share_limits_repay() is due before the reply */
	uint64_t alive_ns;       /* when its client last answered a ping; 0: none was sent */
};

void share_target_init(struct share_target *t, struct xs *xs);
void share_target_fini(struct share_target *t);
/* Makes the job the owner of this coroutine, and waits until its request may begin. who: cap_who().
 * Any error tells the client to come again. */
int co_fn share_enter(struct share_target *t, struct share_request *req, const struct rpc_in *in,
		      const uuid_t pool, const uuid_t cont, uint64_t who,
		      enum share_urgency urgency);
void share_leave(struct share_target *t, const struct share_request *req);

/* Does the caller still want a change that has waited? Ask before it gets its epoch. If not, it
 * must be put off (invariant 9). */
bool co_fn share_change_is_wanted(const struct share_target *t, struct share_request *req,
				  const struct rpc_in *in);

#endif
