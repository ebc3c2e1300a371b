/* What `daos filesystem query`, `evict` and `unmount` ask of dfuse, by getxattr() on its paths. */
#ifndef CLIENT_DUNS_USAGE_H
#define CLIENT_DUNS_USAGE_H

#include <stdint.h>

#define USAGE_XATTR       "system.daos.usage."
#define USAGE_XATTR_EVICT USAGE_XATTR "evict" /* the kernel drops what it has of the path */
#define USAGE_XATTR_END   USAGE_XATTR "end"   /* dfuse unmounts and ends, if open_nr is 0 */
/* After USAGE_XATTR may also stand an inode number, or 0. The value is always this: */
struct dfuse_usage {
	uint64_t pool_nr, cont_nr, inode_nr, open_nr;
	uint64_t resident; /* 1 if dfuse knows that inode */
	uint64_t loss_nr;  /* how often delayed changes were lost; earlier releases lack it */
};

#endif
