/*
 * Enforces the rate limits of users and jobs on one engine. Each limit is a token bucket that all
 * of the engine's targets draw from. The management service sets its rate (README.md, "Limits").
 */
#ifndef SERVER_SHARE_BUCKETS_H
#define SERVER_SHARE_BUCKETS_H

#include <pthread.h>
#include <stdatomic.h>

#include "proto/metrics/load.h"
#include "server/share/share.h"

struct share_limits {
	_Atomic uint32_t version; /* changes with the set of limited users and jobs */
	_Atomic bool closed;      /* the engine stops, so nobody may wait */
	pthread_mutex_t lock;     /* guards the rest; only limited requests take it */
	uint32_t nr;
	struct share_limit *all;
};

void share_limits_init(struct share_limits *l);
void share_limits_fini(struct share_limits *l);
/* Replaces all limits. -DER_NOMEM. */
int share_limits_set(struct share_limits *l, Mgmt__Rate *const *rates, size_t nr, uint64_t now_ns);
/* Return what was used since the last call, in one allocation; or NULL. */
Mgmt__Rate **share_limits_report(struct share_limits *l, size_t *ret_nr);

/* Tell whether a limit applies to this user or job (cap_who()). */
bool share_limits_cover(struct share_limits *l, uint64_t who);

/* Wait until the buckets have earned the tokens for a change that has been made, and free
 * req->debt. */
void co_fn share_limits_repay(struct share_limits *l, struct share_request *req);

/* --- for admit.c --- */
/* Charge a request to its limits, and wait until the buckets have the tokens. A change does not
 * wait here, but gets a debt that delays its reply. If it were made late, it could undo the work of
 * a killed program's successor. -DER_OVERLOAD_RETRY, -DER_NOMEM. */
int co_fn share_limits_await(struct share_limits *l, struct share_request *req, uint64_t who,
			     uint64_t deadline_ns, enum share_urgency urgency);
/* Gives back what a request with req->charged has not used. */
void share_limits_settle(struct share_limits *l, const struct share_request *req, uint64_t who,
			 uint64_t bytes);

#endif
