/* Ranks that fail again and again, or that crawl. steady.c has the rules. */
#ifndef MGMT_LEADER_STEADY_H
#define MGMT_LEADER_STEADY_H

#include <stdbool.h>
#include <stdint.h>

/* What the leader knows of one rank. Times are monotonic. */
struct rank_steady {
	uint64_t incarnation;
	uint64_t since_ns, heard_ns; /* the first and the last message of its present run */
	uint32_t failure_nr;         /* short runs in a row */
	uint64_t longest_ns;         /* of those */
	bool crawls;                 /* by its own word */
	bool kept_out;
};

enum steadiness { RANK_STEADY, RANK_FLAPS, RANK_CRAWLS };

struct mgmt;
/* Record a heartbeat or an attempt to join. False: the rank is to get no lease. */
bool ms_steady_admit(struct mgmt *mgmt, uint32_t rank, uint64_t incarnation, bool crawls);
enum steadiness ms_steadiness(struct mgmt *mgmt, uint32_t rank);

#endif
