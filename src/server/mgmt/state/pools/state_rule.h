/*
 * The service's copy of a pool's rules and gaps (cluster/map/rule.h). A rule is an entry of the
 * pool map that applies to only some groups of a target. A gap is a further record of a returned
 * target, for the groups whose resync waits. The gaps follow the targets in pool->targets, so
 * adding one can move that array.
 */
#ifndef MGMT_STATE_RULE_H
#define MGMT_STATE_RULE_H

#include "server/mgmt/state/state.h"

/* A departure is a change of roles by which targets leave the layout. A rule belongs to a finished
 * departure, or with out_seq 0 to the next one. */
enum rules_age { RULES_PAST, RULES_NEXT };
enum { RULE_ANY = 0 };

/* Has the target left the layout, and is it to enter again? */
static inline bool
st_target_rejoins(const struct st_target *t)
{
	return t->goal == TGT_ROLE_IN && t->role != TGT_ROLE_IN && t->role != TGT_ROLE_NEW;
}

bool state_rules_have(const struct st_pool *pool, uint32_t kind, enum rules_age age);
/* Tell whether a RULE_SKIP has left a group with a vacant member. A RULE_SKIP within a batch does
 * not, because the member stays on its target there. */
bool state_rules_leave_vacant(const struct st_pool *pool);
/* Add a rule for the next departure. It merges with the last rule if that is for the preceding
 * targets. */
void state_rule_add(struct st_pool *pool, struct map_rule rule);
/* Remove the next departure's rules of this kind. */
void state_rules_cancel(struct st_pool *pool, uint32_t kind);
/* Give the next departure its out_seq, which makes its rules past ones. Returns that number. */
uint32_t state_rules_depart(struct st_pool *pool);
/* Write the rules for a reintegration while other targets stay down: which ones stay, and in which
 * order they failed. Without `any`, remove those rules. Returns whether the rules have changed. */
bool state_rules_rejoin(struct st_pool *pool, bool any);
/* Replace all rules by those of a pool map message. */
int state_rules_load(struct st_pool *pool, const uint32_t *words, size_t nr);

/* Return a number that no gap of the pool has. */
uint32_t state_gap_number(const struct st_pool *pool);
/* Return a waiting gap of the same target that lacks the same writes, so that it can take further
 * groups. NULL: there is none. */
struct st_target *state_gap_to_share(const struct st_pool *pool, const struct st_target *t);
/* Move the waiting groups of the record with this index into the gap that state_gap_to_share()
 * finds, or else into a new gap with this number. */
void state_gap_open(struct st_pool *pool, uint32_t idx, uint32_t gap);
/* Split off a new gap that takes over the resync of the target with this index. */
void state_gap_resyncing(struct st_pool *pool, uint32_t idx, uint32_t gap);
/* Save the record of each target that is about to be reintegrated as a gap, because groups that
 * stay in an earlier layout still need it. */
void state_gaps_rejoin(struct st_pool *pool, uint32_t in_seq);
/* Remove the gaps that have resynced. When none is left, remove the rules about gaps too. */
void state_gaps_close(struct st_pool *pool);

#endif
