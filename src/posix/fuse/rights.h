/* What the node may cache of a file, and until when. */
#ifndef POSIX_FUSE_RIGHTS_H
#define POSIX_FUSE_RIGHTS_H

#include "posix/fuse/node.h"

enum cached_part : uint8_t {
	CACHED_INODE, /* as the mount knows it, without the size and the times of an array */
	CACHED_ATTRS, /* the same with them */
	CACHED_DATA,  /* no other client changes it */
	CACHED_ARRAY, /* the same for the array, even of a small file; it has a generation and no
			 time */
};

enum right_asking : uint8_t {
	RIGHT_IF_HELD, /* this makes no request, and does not wait */
	RIGHT_OBTAIN,  /* ask for the read delegation of the array first */
};

struct right {
	bool is_held;
	struct dfs_trust trust; /* until when, unless one of its delegations is recalled before */
	/* It stays the same while no other client can have changed the array. 0: there is none. */
	uint64_t generation;
};

struct right right_get(const struct node *n, enum cached_part part, enum right_asking asking);

#endif
