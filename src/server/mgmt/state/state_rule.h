/* A pool's gaps and rules (cluster/map/rule.h). Like state.h, all of this is pure. */
#ifndef MGMT_STATE_RULE_H
#define MGMT_STATE_RULE_H

#include "server/mgmt/state/state.h"

/* A rule is of a departure in the present layout, or of the next one. */
enum rules_age { RULES_PAST, RULES_NEXT };
enum { RULE_ANY = 0 };

/* Has the target left the layout, and is it to enter again? */
static inline bool
st_target_rejoins(const struct st_target *t)
{
	return t->goal == TGT_ROLE_IN && t->role != TGT_ROLE_IN && t->role != TGT_ROLE_NEW;
}

bool state_rules_have(const struct st_pool *pool, uint32_t kind, enum rules_age age);
/* Has a RULE_SKIP left members vacant? In a part it leaves them where they are. */
bool state_rules_leave_vacant(const struct st_pool *pool);
/* Add a rule for the next departure. It merges with the last rule if that is for the preceding
 * targets. */
void state_rule_add(struct st_pool *pool, struct map_rule rule);
/* Remove those of the next departure that have this kind. */
void state_rules_cancel(struct st_pool *pool, uint32_t kind);
/* Carry out the next departure. Returns its out_seq. */
uint32_t state_rules_depart(struct st_pool *pool);
/* State which targets stay absent while others enter again, or that none enter. Returns whether
 * that has changed the rules. */
bool state_rules_rejoin(struct st_pool *pool, bool any);
/* Replace all by the words of a message. */
int state_rules_load(struct st_pool *pool, const uint32_t *words, size_t nr);

/* Return a number that no gap of the pool has. */
uint32_t state_gap_number(const struct st_pool *pool);
/* Return a gap of the same absence that waits, and can take further groups of the record; or
 * NULL. */
struct st_target *state_gap_to_share(const struct st_pool *pool, const struct st_target *t);
/* Split the record with this index into that gap, or into a new one with this number. */
void state_gap_open(struct st_pool *pool, uint32_t idx, uint32_t gap);
/* Split off a new gap that takes over the resync of the target with this index. */
void state_gap_resyncing(struct st_pool *pool, uint32_t idx, uint32_t gap);
/* Keep the records of the targets that are about to enter again, for the earlier layouts. */
void state_gaps_rejoin(struct st_pool *pool, uint32_t in_seq);
/* Remove the gaps that have resynced, and their rules with the last one. */
void state_gaps_close(struct st_pool *pool);

#endif
