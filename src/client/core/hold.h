/*
 * A hold tells the node's agent that this process has a pool or container handle. The service keeps
 * the handle open while some node holds it (server/agent/README.md).
 *
 * A hold is a mapping of a tiny file and needs no descriptor. A child inherits it by fork(), and it
 * ends with exec or with the process.
 */
#ifndef CLIENT_HOLD_H
#define CLIENT_HOLD_H

#include <stdatomic.h>
#include <stdint.h>
#include <uuid/uuid.h>

#include "proto/agent.pb-c.h"

/* The contents of that file, which all holds of one handle on a node share. */
struct hold_file {
	/* A counter that the agent advances when the service may no longer know the handle. A
	 * client that sees it change renews its capability, and so finds out. */
	_Atomic uint8_t doubts;
	_Atomic uint32_t user_nr; /* the processes that share a pool handle (cont/share.c) */
	uint32_t hold_nr;         /* the highest hold.number so far; only the agent uses it */
};

struct hold {
	uuid_t node;
	/* Points to hold_file.doubts in the mapping. NULL: the hold is empty. */
	const _Atomic uint8_t *doubts;
	/* Tells apart the processes of a node that share the handle, so that the agent can report
	 * which of them have ended. 0: the hold has no number. */
	uint32_t number;
};

/* The calls to the agent, which the simulator replaces. take() leaves the hold empty if it
 * fails. */
struct hold_ops {
	void (*take)(void *arg, const uuid_t handle, struct hold *hold);
	/* Like take(), but with a much shorter timeout. */
	void (*try_take)(void *arg, const uuid_t handle, struct hold *hold);
	void (*drop)(void *arg, struct hold *hold);
	/* Send one of the AGENT_SHARE_* requests, by which processes share handles (cont/share.c).
	 * ret_body may be NULL; the caller frees its data. */
	int (*share)(void *arg, Agent__Request *req, ProtobufCBinaryData *ret_body);
};

/* Return hold_file.user_nr, or UINT32_MAX for an empty hold, where the count is unknown. */
static inline uint32_t
hold_user_nr(const struct hold *hold)
{
	return hold->doubts != NULL ? ((const struct hold_file *)hold->doubts)->user_nr
				    : UINT32_MAX;
}

static inline uint8_t
hold_doubts(const struct hold *hold)
{
	return hold->doubts != NULL ? atomic_load_explicit(hold->doubts, memory_order_relaxed) : 0;
}

/* Return the node's id for the request that opens the handle. */
static inline ProtobufCBinaryData
hold_node(struct hold *hold)
{
	return (ProtobufCBinaryData){.len = hold->doubts != NULL ? sizeof(uuid_t) : 0,
				     .data = hold->node};
}

/* Move a hold out of *from, which is empty afterwards. */
static inline struct hold
hold_steal(struct hold *from)
{
	struct hold hold = *from;

	*from = (struct hold){0};
	return hold;
}

#endif
