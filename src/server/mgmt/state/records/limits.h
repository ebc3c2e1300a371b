/* The quota limits in the state of a pool or a container. Nothing here does I/O or yields. */
#ifndef MGMT_QUOTA_LIMITS_H
#define MGMT_QUOTA_LIMITS_H

#include "proto/quota_defs.h"
#include "server/mgmt/state/state.h"

struct st_limit {
	uint32_t kind; /* enum quota_kind */
	uint32_t project;
	char *name;
	char *user;                 /* the user for whom a project also counts, or NULL */
	uint64_t of[QUOTA_UNIT_NR]; /* as in Quota.Limit */
	/* Only for a user's own project, and not replicated: when the leader last gave the
	 * project's number to a client. It can also be 0, or one of the two values below. */
	uint64_t told_ns;
};
#define TOLD_BY_COMMAND UINT64_MAX       /* the leader has not noted a time yet */
#define TOLD_NO_MORE    (UINT64_MAX - 1) /* a command is about to remove the row */

/* Find a limit, or return NULL. name identifies a user or group, and project a project. */
struct st_limit *limits_find(const struct st_limits *l, uint32_t kind, uint32_t project,
			     const char *name);
/* Get the limits that apply, including the pool's default for users. 0 means no limit. Returns
 * whether the default supplied one of them. */
bool limits_of(const struct st_limits *l, uint32_t kind, uint32_t project, const char *name,
	       uint64_t ret[QUOTA_UNIT_NR]);
/* Tell whether the row is a user's own project, which counts what that user has created. Such a row
 * has no path, and only the leader removes it. */
static inline bool
limit_is_users(const struct st_limit *limit)
{
	return limit != NULL && limit->user != NULL && limit->name[0] == '\0';
}

/* Get the number that the user's own project has, or would get. Returns whether it exists. */
bool limits_user_project(const struct st_limits *l, const char *user, uint32_t *ret_project);
/* Tell whether the container has the property user_directories, or has charged users under it. */
bool cont_has_users(const struct st_cont *cont);
/* Tell whether the container counts for its owner. A container of root's does not if it counts for
 * its users, because the pool's default limit would then apply to all of them together. */
bool cont_counts_for_owner(const struct st_cont *cont);
/* Add a limit, or return NULL without memory. user may be empty. */
struct st_limit *limit_add(struct st_limits *l, uint32_t kind, uint32_t project, const char *name,
			   const char *user);
void limit_remove(struct st_limits *l, struct st_limit *limit);
/* Record a change of whom the container is charged to, or of a limit in its pool. */
void limits_changed(struct state *st, struct st_pool *pool);

/* Pack the limits as a Quota.Limits for a snapshot. The caller frees the result, which is empty
 * without limits. */
int limits_pack(const struct st_limits *l, ProtobufCBinaryData *ret);
int limits_unpack(const ProtobufCBinaryData *packed, struct st_limits *l);
void limits_fini(struct st_limits *l);

#endif
