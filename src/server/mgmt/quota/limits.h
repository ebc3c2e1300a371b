/* The limits that the service stores for a pool or a container. Pure, like state/state.h. */
#ifndef MGMT_QUOTA_LIMITS_H
#define MGMT_QUOTA_LIMITS_H

#include "proto/quota_defs.h"
#include "server/mgmt/state/state.h"

struct st_limit {
	uint32_t kind; /* enum quota_kind */
	uint32_t project;
	char *name;
	uint64_t of[QUOTA_UNIT_NR]; /* as in Quota.Limit */
};

/* name identifies a user or group, and project a project. NULL: there is none. */
struct st_limit *limits_find(const struct st_limits *l, uint32_t kind, uint32_t project,
			     const char *name);
/* What applies, with the pool's default; 0 is no limit. Returns whether the default gave one. */
bool limits_of(const struct st_limits *l, uint32_t kind, uint32_t project, const char *name,
	       uint64_t ret[QUOTA_UNIT_NR]);
/* Whom the container is charged to has changed, or a limit in its pool. */
void limits_changed(struct state *st, struct st_pool *pool);

/* For snapshots: a packed Quota.Limits, which the caller frees. Empty without any. */
int limits_pack(const struct st_limits *l, ProtobufCBinaryData *ret);
int limits_unpack(const ProtobufCBinaryData *packed, struct st_limits *l);
void limits_fini(struct st_limits *l);

#endif
