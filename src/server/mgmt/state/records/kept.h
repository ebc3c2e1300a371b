/*
 * Destroyed containers that are kept for an undelete (../../undelete/README.md), and containers
 * that the property `protect` guards against being destroyed. Nothing here does I/O.
 */
#ifndef MGMT_UNDELETE_KEPT_H
#define MGMT_UNDELETE_KEPT_H

#include "proto/undelete.h"
#include "server/mgmt/state/state.h"

/* Marks a container without handles as destroyed, and frees its label. -DER_NOMEM. */
int state_cont_keep(struct state *st, struct st_cont *cont, const char *user, uint64_t destroyed_ms,
		    uint64_t until_ms);
/* Tell whether `name` is the container's label, its uuid, or a uuid that its label stands for
 * (proto/cont_alias.h). */
bool state_cont_is_named(const struct st_cont *cont, const char *name);
/* Finds the destroyed container of that name and owner; owner NULL accepts any. -DER_NONEXIST;
 * -DER_NO_PERM: only others own one; -DER_MISMATCH: there are several. */
int state_kept_find(const struct st_pool *pool, const char *name, const char *owner,
		    const struct st_cont **ret_cont);
/* Postpones all purges after a recovery, whose state may lack an undelete. */
void state_kept_postpone(struct state *st, uint64_t now_ms);

bool state_cont_is_protected(const struct st_cont *cont);
/* Returns whether the pool or one of its containers has the property protect. */
bool state_pool_is_protected(const struct st_pool *pool);

#endif
