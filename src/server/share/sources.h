/*
 * Counts a target's recent requests by their source, for `dmg system top`. A source is one job on
 * one client node in one container.
 */
#ifndef SERVER_SHARE_SOURCES_H
#define SERVER_SHARE_SOURCES_H

#include <string.h>

#include "net/rpc/rpc_host.h"
#include "proto/caller.h"
#include "proto/security/capability.h"
#include "server/share/share.h"

enum {
	SOURCE_PERIOD_SHIFT = 31, /* a period of counting is 2^31 ns, about 2 s */
	/* From this many sources on, a new one stands for all nodes of its job. */
	SOURCE_NODES_MAX = 10240,
	SOURCE_MAX = 10752, /* from this many on, a new one replaces the oldest idle one */
	SOURCE_NODE_LEN = 43,
};

/* The requests under way of a pool, of a user in it, or of a job of that user. It exists while it
 * has sources. */
struct share_account {
	struct hnode node;
	struct share_account *parent;
	uint32_t ref_nr, held_nr;
};

struct share_counts {
	uint32_t request_nr, put_off_nr;
	uint64_t bytes, wait_ns;
};

/* The requests of one job from one node to one container. */
struct share_source {
	struct hnode node; /* source_hash() is its only key */
	struct list age;
	struct share_account *job;
	char *job_name; /* NULL unless a request has stated it */
	uint64_t who, owner;
	uint32_t held_nr, period;
	struct share_counts now, before; /* in `period`, and in the period before it */
	uint32_t limits_version; /* the version of the limits for which `limited` is valid */
	bool limited;
	uuid_t pool, cont;
	char host[SOURCE_NODE_LEN];   /* empty: several nodes */
	char caller[CALLER_NAME_LEN]; /* a name that the management service may not know */
};

static inline uint64_t
uuid_fold(const uuid_t uuid)
{
	uint64_t words[2];

	memcpy(words, uuid, sizeof(words));
	return words[0] * 0x9e3779b97f4a7c15ull + words[1];
}

static inline uint64_t
source_hash(const uuid_t pool, const uuid_t cont, uint64_t who, uint64_t host)
{
	uint64_t sum = (uuid_fold(pool) * 3 + uuid_fold(cont) + host) ^ who * 0xbf58476d1ce4e5b9ull;

	return sum ^ sum >> 32;
}

uint64_t source_owner(const uuid_t pool, uint64_t who);
/* Add a source whose source_hash() the table lacks. NULL: no memory. */
struct share_source *source_add(struct share_target *t, const uuid_t pool, const uuid_t cont,
				uint64_t who, const struct rpc_host *host);
/* Advance the source's counts to a later period. */
void source_renew(struct share_target *t, struct share_source *s, uint32_t period);

#endif
