/*
 * Detects a split brain before a recovery of the management service. If replicas were restored from
 * old storage and formed a majority, the ranks can belong to two diverged histories, and the
 * recovery must keep only one. See server/mgmt/recovery/README.md, "Two histories".
 */
#ifndef SERVER_CONTROL_HISTORIES_H
#define SERVER_CONTROL_HISTORIES_H

#include "server/control/recovery/survey.h"

enum { HISTORY_TEXT_LEN = 256 };

struct history {
	struct candidate newest; /* the newest copy of the service's state in this history */
	struct state *st;        /* that copy, decoded */
	/* The ranks that have run in this history since the two diverged, in ascending order. */
	uint32_t *ranks;
	uint32_t rank_nr;
	uint64_t changed; /* the epoch of the last change by a user since then, or 0 */
};

struct histories {
	bool parted;           /* false: there is only one history, and the rest means nothing */
	struct history two[2]; /* the second has begun from older storage */
	uint64_t common_to;    /* both have the writes up to this epoch */
};

/* Find out whether the ranks are of two histories. h is zero at first, and needs histories_fini()
 * whatever the result. */
int histories_find(struct survey *s, struct histories *h);
void histories_fini(struct histories *h);
/* Describe a history as in "ranks 1-2 (last changed at ...)". */
const char *history_text(const struct history *one, char text[HISTORY_TEXT_LEN]);
/* Record in the recovered state that the ranks of this history are outdated. */
void history_give_up(const struct survey *s, const struct histories *h, const struct history *one,
		     struct state *st);
/* Add to the recovered state the storage marks that the ranks know of each other. */
void histories_take_marks(const struct survey *s, struct state *st);

#endif
