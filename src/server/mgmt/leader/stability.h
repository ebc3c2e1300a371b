/*
 * The leader's record of ranks that fail again and again, or that run too slowly. stability.c has
 * the rules.
 */
#ifndef MGMT_LEADER_STABILITY_H
#define MGMT_LEADER_STABILITY_H

#include <stdint.h>

/* What the leader knows of one rank. A run is a period in which one process of the rank has kept
 * sending heartbeats. Times are monotonic. */
struct rank_stability {
	uint64_t incarnation;
	uint64_t since_ns, heard_ns; /* the first and the last message of its present run */
	uint32_t failure_nr;         /* the number of short runs in a row */
	uint64_t longest_ns;         /* the longest of those runs */
	bool too_slow;               /* as the rank reports */
	bool kept_out;               /* the leader is refusing it a lease */
};

enum stability { RANK_STABLE, RANK_FLAPS, RANK_TOO_SLOW };

struct mgmt;
/* Record a heartbeat or an attempt to join. Returns false if the rank must not get a lease. */
bool ms_stability_admit(struct mgmt *mgmt, uint32_t rank, uint64_t incarnation, bool too_slow);
enum stability ms_stability(struct mgmt *mgmt, uint32_t rank);

#endif
