/*
 * The rules by which releases before 10.0.0 applied commands. They are frozen: a stored log must
 * give the same state as when it was written. They hold only for the commands before a conversion
 * or an upgrade to level 10, so no running system follows them. Like those of state.h, these
 * functions read no clock and do no I/O.
 */
#ifndef MGMT_APPLY_OLD_RULES_H
#define MGMT_APPLY_OLD_RULES_H

#include "server/mgmt/state/old_hooks.h"

/* The context in which one command is applied. */
struct ap;

/* Tell whether the system or one of its pools is below level 10. */
bool state_needs_conversion(const struct state *st);
bool state_pool_needs_conversion(const struct st_pool *pool);
/* Give the system this release's level, and raise its older pools to level 10. Their handles end.
 */
void state_convert(struct state *st);

/* Apply a command to a state that needs a conversion. These wrap fn, which applies it by the
 * present rules. In old_timing(), fn includes the effects of the time that has passed. In
 * old_apply(), fn does only what is specific to the command's kind. */
int old_timing(struct ap *a, int (*fn)(struct ap *a));
int old_apply(struct ap *a, int (*fn)(struct ap *a));

/* --- old_recovery.c --- */

/* Apply a command that changes the recovery of pools. Any other one goes to fn unchanged. */
int old_recovery_apply(struct ap *a, int (*fn)(struct ap *a));

#endif
