/*
 * A list of findings. It needs nothing of the management service, so daos_server can also make one
 * while the service does not answer.
 */
#ifndef MGMT_HEALTH_FINDINGS_H
#define MGMT_HEALTH_FINDINGS_H

#include <stdarg.h>

#include "proto/health_defs.h"
#include "server/mgmt/arena.h"

enum { FINDINGS_MAX = 1024 }; /* of each severity; more are dropped */

/* Set the arena and zero the other fields. All memory comes from the arena. */
struct findings {
	struct arena *arena;
	Health__Finding **list; /* the worst first, and otherwise in the order of arrival */
	size_t nr, cap;
	bool failed; /* memory has run out, so the list is incomplete */
};

/* Insert a finding in the order of severity. The strings are copied; they may be NULL. */
void findings_add(struct findings *f, const Health__Finding *finding);

/* Format a text. These texts live in the arena. If memory runs out, they are "" and f->failed is
 * set. */
char *findings_text(struct findings *f, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
char *findings_vtext(struct findings *f, const char *fmt, va_list ap);
/* Format ascending ranks as in "0-2,5". */
char *findings_ranks(struct findings *f, const uint32_t *ranks, size_t nr);
/* Format "Rank 1 is down" or "Ranks 1-2 are down", if one is "is down" and many is "are down". */
char *findings_of_ranks(struct findings *f, const uint32_t *ranks, size_t nr, const char *one,
			const char *many);

/* Add the findings for ranks in these states. */
void findings_add_states(struct findings *f, Health__RankState *const *states, size_t nr);

#endif
