/* A bounded set of bytes of a file. It has every byte that was added, and beyond its bound also
 * some that lie between them. */
#ifndef POSIX_FUSE_PAGES_RANGE_SET_H
#define POSIX_FUSE_PAGES_RANGE_SET_H

#include "proto/deleg_defs.h"

enum { RANGE_SET_MAX = 32 };

struct range_set {
	uint32_t nr;
	struct deleg_range v[RANGE_SET_MAX + 1]; /* ascending; no two touch */
};

#define RANGE_ALL ((struct deleg_range){0, UINT64_MAX})

void range_set_add(struct range_set *set, struct deleg_range range);
/* Return the first range that ends behind off, or an empty one. */
struct deleg_range range_set_next(const struct range_set *set, uint64_t off);
bool range_set_has(const struct range_set *set, struct deleg_range range);
bool range_set_meets(const struct range_set *set, struct deleg_range range);
uint64_t range_set_bytes(const struct range_set *set);

#endif
