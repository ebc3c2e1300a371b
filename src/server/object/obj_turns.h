/*
 * Busy users take turns on a target.
 *
 * While more than one user sends requests, each may begin only a few in one turn of the event loop.
 * The turns are then short, and a new request never waits behind the backlog of somebody else. Only
 * the beginning of a request is limited, so one that waits for something holds nobody up.
 */
#ifndef SERVER_OBJ_TURNS_H
#define SERVER_OBJ_TURNS_H

#include <stdint.h>

#include "runtime/co.h"
#include "runtime/xs.h"

enum {
	TURNS_SLOTS = 64,       /* users share them by their number */
	TURNS_REQUESTS = 4,     /* of one user in one turn */
	TURNS_SHARED_MS = 1000, /* the limit applies for this long after the user has changed */
};

struct turns_slot {
	struct co_mutex line; /* its holder waits for the next turn */
	uint64_t turn;        /* in which ... */
	uint32_t begun_nr;    /* ... so many requests have begun */
};

struct obj_turns {
	uint32_t last_user; /* 0: none yet */
	uint64_t shared_until_ns;
	uint64_t turn;           /* counts the turns in which a request was limited */
	struct xs_hook turn_end; /* added for such a turn; arg is then the xstream */
	struct turns_slot slots[TURNS_SLOTS];
};

void obj_turns_init(struct obj_turns *t);
/* Returns when a request of the user may begin. user: cap_user(); 0, for an unknown one, does not
 * wait. */
void co_fn obj_turns_wait(struct obj_turns *t, uint32_t user);

#endif
