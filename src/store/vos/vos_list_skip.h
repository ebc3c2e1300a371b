/* Listing objects beyond one whose index is corrupt. */
#ifndef STORE_VOS_LIST_SKIP_H
#define STORE_VOS_LIST_SKIP_H

#include "store/vos/vos.h"

/* Move the anchor of a VOS_LIST_OBJ at the newest epoch past the next shard, without reading that
 * shard. -DER_CSUM: the list of objects itself is corrupt. */
int co_fn vos_list_skip(struct vos_cont *cont, const struct vos_list *list,
			struct vos_anchor *anchor);

#endif
