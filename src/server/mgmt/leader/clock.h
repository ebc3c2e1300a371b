/*
 * The leader's state for steering the system time, from which all epochs come, and what it knows of
 * the clocks of ranks and client nodes. clock.c has the rules.
 */
#ifndef MGMT_LEADER_CLOCK_H
#define MGMT_LEADER_CLOCK_H

#include <stdint.h>

#include "proto/mgmt.pb-c.h"
#include "server/mgmt/arena.h"
#include "server/mgmt/mscmd.pb-c.h"

enum {
	MS_CLOCK_WRONG_MS = 2000, /* clocks that differ by more do not agree */
	MS_CLIENT_CLOCKS = 16,
};

/* What a rank has said of its clock. Offsets are to the leader's monotonic clock. */
struct rank_clock {
	uint64_t at_ns; /* monotonic: when it reported; 0: never */
	int64_t offset_ns;
	uint64_t stored_ns;
	/* Since when all its reports have disagreed with the other clocks, by the monotonic clock,
	 * or 0. */
	uint64_t wrong_since_ns;
};

/* A client node whose clock was wrong when it last connected to a pool. */
struct client_clock {
	char machine[64];
	int64_t ahead_ms;
	uint64_t at_ns; /* monotonic; 0: the entry is free */
};

struct ms_clock {
	uint64_t epoch;    /* mgmt->epoch of the leadership for which this is valid */
	uint64_t since_ns; /* monotonic: when this leader got its first report */
	uint64_t steered_ns;
	bool served;              /* an engine may have had a lease under this leader */
	bool has_agreed;          /* agreed_offset_ns is valid */
	int64_t agreed_offset_ns; /* of the clock that most servers have */
	uint64_t behind_since_ns; /* the system time has been behind that clock since then, or 0 */
	struct client_clock clients[MS_CLIENT_CLOCKS];
};

struct mgmt;

/* Record the clock of a rank that has joined or sent a heartbeat. report is NULL if its release has
 * none. */
void ms_clock_heard(struct mgmt *mgmt, uint32_t rank, const Mgmt__ClockReport *report,
		    bool joining);
/* Tell whether engines may get leases. They may not in the first moments of a system whose time is
 * not set yet. */
bool ms_clock_serves(struct mgmt *mgmt);
/* Make the system time for a reply. NULL: there is no memory, or the replica runs without a system
 * clock. */
Mgmt__SystemTime *ms_time_msg(struct mgmt *mgmt, struct arena *a);
/* Fill in the times of a command. */
void ms_clock_stamp(struct mgmt *mgmt, Ms__Cmd *cmd);
/* Return the wall clock of most servers, in ns since 1970. */
uint64_t ms_agreed_ns(struct mgmt *mgmt);
/* Note whether the clock of the credential's node is right. */
void ms_client_clock_heard(struct mgmt *mgmt, const Mgmt__Credential *cred);

/* Return by how much a clock is ahead of that of most servers; negative: behind. 0: it agrees, or
 * has differed only for a moment, or nothing is known. */
int64_t ms_rank_clock_error_ms(struct mgmt *mgmt, uint32_t rank);
int64_t ms_client_clock_error_ms(struct mgmt *mgmt, const struct client_clock *client);
int64_t ms_system_time_error_ms(struct mgmt *mgmt);

#endif
