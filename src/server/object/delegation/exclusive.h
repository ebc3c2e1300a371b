/* The exclusive pages of a file. The set has every byte that was added and not removed, and beyond
 * its bound also some that lie between them. */
#ifndef SERVER_OBJ_DELEGS_EXCLUSIVE_H
#define SERVER_OBJ_DELEGS_EXCLUSIVE_H

#include "proto/deleg_defs.h"

enum { EXCLUSIVE_EXTENTS_MAX = 64 };

struct exclusive_set {
	uint32_t nr;
	struct exclusive_extent {
		struct deleg_range range;
		uint32_t take_nr; /* in a row that have found no store */
	} v[EXCLUSIVE_EXTENTS_MAX + 2];
};

/* The range is not empty. */
void exclusive_add(struct exclusive_set *set, struct deleg_range range);
void exclusive_remove(struct exclusive_set *set, struct deleg_range range);
/* Return the first extent that meets the range, or NULL. The set may be NULL. */
struct exclusive_extent *exclusive_find(struct exclusive_set *set, struct deleg_range range);

#endif
