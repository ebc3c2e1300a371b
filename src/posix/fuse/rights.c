/* See rights.h. */
#include "posix/fuse/rights.h"

struct right
right_get(const struct node *n, enum cached_part part, enum right_asking asking)
{
	const bool obtains = asking == RIGHT_OBTAIN;
	struct right r = {};

	if (part == CACHED_ARRAY || (obtains && !obj_has_flag(n->obj, E_SMALL)))
		r.generation = dfs_obj_cover(n->obj, obtains);
	switch (part) {
	case CACHED_INODE:
	case CACHED_ATTRS:
		r.is_held = dfs_obj_trust(n->obj, part == CACHED_ATTRS, &r.trust);
		break;
	case CACHED_DATA:
		r.is_held = dfs_data_trust(n->obj, &r.trust);
		break;
	case CACHED_ARRAY:
		r.is_held = r.generation != 0;
		break;
	}
	return r;
}
