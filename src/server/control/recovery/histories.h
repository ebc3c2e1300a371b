/* Comparing the ranks' storage before a recovery. server/mgmt/recovery/README.md, "Two histories".
 */
#ifndef SERVER_CONTROL_HISTORIES_H
#define SERVER_CONTROL_HISTORIES_H

#include "server/control/recovery/survey.h"

enum { HISTORY_TEXT_LEN = 256 };

struct history {
	struct candidate newest;
	struct state *st; /* of that image */
	uint32_t *ranks;  /* that have run in it since the two parted, ascending */
	uint32_t rank_nr;
	uint64_t changed; /* the epoch of the last change by a user since then, or 0 */
};

struct histories {
	bool parted;           /* false: there is only one, and the rest means nothing */
	struct history two[2]; /* the second has begun from older storage */
	uint64_t common_to;    /* both have the writes up to this mark */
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
/* Add to the recovered state what the storage of its ranks knows about the age of the others. */
void histories_take_marks(const struct survey *s, struct state *st);

#endif
