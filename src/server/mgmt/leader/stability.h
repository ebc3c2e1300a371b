/*
 * The leader's record of ranks that fail again and again, or that run too slowly. stability.c has
 * the rules.
 */
#ifndef MGMT_LEADER_STABILITY_H
#define MGMT_LEADER_STABILITY_H

#include <stdint.h>

/* What the leader knows of one rank. Times are monotonic. */
struct rank_stability {
	uint64_t incarnation;
	uint64_t since_ns, heard_ns; /* the first and the last message of its present run */
	uint32_t failure_nr;         /* short runs in a row */
	uint64_t longest_ns;         /* the longest of those runs */
	bool too_slow;               /* as the rank reports */
	bool kept_out;
};

enum stability { RANK_STABLE, RANK_FLAPS, RANK_TOO_SLOW };

struct mgmt;
/* Record a heartbeat or an attempt to join. False: the rank is to get no lease. */
bool ms_stability_admit(struct mgmt *mgmt, uint32_t rank, uint64_t incarnation, bool too_slow);
enum stability ms_stability(struct mgmt *mgmt, uint32_t rank);

#endif
