/* Whether the objects of a pool fit the fault domains that a drain leaves. */
#ifndef MGMT_REQUESTS_DRAIN_CLASSES_H
#define MGMT_REQUESTS_DRAIN_CLASSES_H

#include "server/mgmt/leader/leader.h"

/* Ask the engines for a class that would make a drain fail, and describe it with its remedy in
 * text. Returns false if none is found. `stays` tells which targets have shards afterwards. */
bool co_fn drain_meets_class(struct mgmt *mgmt, const struct st_pool *pool,
			     bool (*stays)(const void *arg, const struct st_target *t),
			     const void *arg, char *text, size_t len);

#endif
