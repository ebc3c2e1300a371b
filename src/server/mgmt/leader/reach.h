/*
 * The leader's records of ranks that send heartbeats, but cannot reach each other or cannot serve.
 * To remove such a fault, the leader bars some ranks: it grants them no lease and refuses their
 * joins, so they are marked down. reach.c has the steps.
 */
#ifndef MGMT_LEADER_REACH_H
#define MGMT_LEADER_REACH_H

#include "server/mgmt/leader/leader.h"

enum {
	REACH_FAULT_S = 2, /* probes that fail for so long are a fault */
	/* The leader acts on a fault when it has known it for so long. By then the other ranks have
	 * probed both ends, and a rank that has died has lost its lease. */
	REACH_CONFIRM_MS = 4000,
	REACH_COVER_MAX = 64, /* the most ranks that one choice can bar */
};

/* A target that a rank cannot reach. */
struct reach_fault {
	uint32_t rank, target;
	uint32_t failing_s; /* how long the probes have been failing */
	bool only_large, in_use;
	/* Since when the leader has known the fault, with both ranks in service. */
	uint64_t known_ns;
};

/* A rank that has reported a fault, or that is or was barred. */
struct reach_rank {
	uint32_t rank;
	uint64_t heard_ns; /* its last heartbeat or attempt to join */
	uint32_t fault_nr;
	struct reach_fault faults[UNREACHED_MAX];
	/* Since when the rank has been saying that it has no lease, although it was granted one; or
	 * 0. */
	uint64_t unleased_ns;
	uint64_t granted_ns;       /* when it was last granted a lease */
	uint64_t unleased_version; /* the sys_version that it knew then */
	uint64_t bar_id;           /* 0: it is not barred */
	uint64_t bar_ns;           /* when it was barred, or last let in; 0 = never */
	uint64_t quiet_ns;         /* while it is barred: since when it has had no fault */
	uint32_t probation_ms;     /* it may join after so long without a fault */
};

/* What this leader knows. Nothing of it is replicated. */
struct reach {
	uint64_t epoch;
	struct reach_rank *ranks;
	uint32_t nr;
	struct {
		uint32_t rank, target;
	} suspects[UNREACHED_MAX];
	uint32_t suspect_nr;
	uint64_t refused_ns; /* when the faults last needed more ranks than the pools can spare */
	uint64_t handed_ns;  /* the last attempt to pass the leadership on */
};

/* --- reach.c --- */

/* Return this leader's reports of unreachable ranks, or NULL if there are none. */
struct reach *ms_reach(struct mgmt *mgmt);
bool ms_reach_in_service(struct mgmt *mgmt, uint32_t rank);
/* Is it barred, and does it still try to join? r may be NULL. */
bool ms_reach_tries_to_join(struct mgmt *mgmt, const struct reach_rank *r);
/* Record a heartbeat's report. Returns true if the rank is barred; rep then says so. */
bool ms_reach_heartbeat(struct mgmt *mgmt, const Mgmt__HeartbeatReq *msg, Mgmt__HeartbeatRep *rep);
/* Record that the answer grants a lease. */
int ms_reach_grant(struct mgmt *mgmt, struct ms_req *req, Mgmt__HeartbeatRep *rep);
/* Record the report of a joining rank. -DER_OOG: the rank is barred. */
int ms_reach_join(struct mgmt *mgmt, uint32_t rank, const Mgmt__JoinReq *msg);
/* Review the reports and bar ranks, in the leader's background. False: there is nothing to watch
 * until a report wakes it. */
bool co_fn ms_reach_poll(struct mgmt *mgmt);
void ms_reach_forget(struct mgmt *mgmt);

/* --- reach_choose.c --- */

struct reach_choice {
	uint32_t ranks[REACH_COVER_MAX]; /* barring these ranks leaves no fault */
	uint32_t nr;
	bool confirmed; /* some fault has lasted for REACH_CONFIRM_MS */
	bool allowed;   /* all pools can do without all of these ranks */
};
/* Choose the ranks to bar. With `all`, faults that block no request count too. After an error the
 * choice is empty. */
int ms_reach_choose(struct mgmt *mgmt, bool all, struct reach_choice *ret_choice);

#endif
