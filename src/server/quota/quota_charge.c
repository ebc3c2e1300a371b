/*
 * Charges updates against a quota. A target holds a part of its engine's allowance, which is the
 * amount that the engine may use up without asking the management service. The usual case is one
 * lookup and one subtraction. Otherwise the target draws more from its engine, with a message to
 * the engine's thread.
 */
#include "server/quota/quota_slot.h"

#include <sys/param.h>

#include <daos_errno.h>

#include "base/mem.h"

struct quota_slot *
quota_slot_get(struct quota_target *qt, const struct quota_key *key)
{
	struct quota_slot *slot = quota_node_find(&qt->slots, key);

	if (slot != NULL || (slot = mem_new(struct quota_slot)) == NULL)
		return slot;
	list_init(&slot->active);
	list_init(&slot->uncounted);
	quota_node_insert(&qt->slots, &slot->node, key);
	return slot;
}

static bool
covers(const struct quota_slot *slot, uint64_t version, const uint64_t need[QUOTA_UNIT_NR])
{
	for (int u = 0; u < QUOTA_UNIT_NR; u++)
		if (!slot->unlimited[u] && slot->left[u] < need[u])
			return false;
	return slot->version >= version;
}

static int co_fn
draw_more(struct quota_target *qt, struct quota_slot *slot, struct quota_draw *draw)
{
	int rc = qt->ops->draw(qt->ops_arg, draw);

	if (rc != 0)
		return rc;
	for (int u = 0; u < QUOTA_UNIT_NR; u++) {
		if (slot->version < draw->version) {
			slot->stale[u] += slot->left[u];
			slot->left[u] = 0;
		}
		slot->unlimited[u] = draw->got[u] == QUOTA_UNLIMITED;
		slot->left[u] += slot->unlimited[u] ? 0 : draw->got[u];
		slot->owed[u] += slot->unlimited[u] ? 0 : draw->got[u];
	}
	slot->version = draw->version;
	slot->blocked = draw->blocked;
	return 0;
}

int co_fn
quota_take(struct quota_target *qt, const struct cont_shard *cont, uint32_t project,
	   const uint64_t need[QUOTA_UNIT_NR], uint64_t deadline_ns,
	   struct quota_ticket *ret_ticket)
{
	struct quota_key key = quota_key_of(cont->pool->uuid, cont->uuid, project);
	uint64_t version = cont->pool->settings.quota_version;
	struct quota_slot *slot = quota_slot_get(qt, &key);
	int rc = 0;

	if (slot == NULL)
		return -DER_AGAIN;
	if (list_empty(&slot->active))
		list_push_back(&qt->active, &slot->active);
	slot->refs++;
	if (!covers(slot, version, need))
		rc = draw_more(qt, slot,
			       &(struct quota_draw){.key = key,
						    .version = version,
						    .need = {need[QUOTA_BYTES], need[QUOTA_FILES]},
						    .deadline_ns = deadline_ns});
	if (rc == 0 && slot->blocked && need[QUOTA_BYTES] == 0)
		rc = -DER_QUOTA_LIMIT;
	if (rc != 0) {
		slot->refs--;
		return rc;
	}
	ret_ticket->slot = slot;
	for (int u = 0; u < QUOTA_UNIT_NR; u++) {
		ret_ticket->taken[u] = slot->unlimited[u] ? 0 : need[u];
		slot->left[u] -= ret_ticket->taken[u];
	}
	return 0;
}

void
quota_put(struct quota_ticket *ticket, bool begun)
{
	struct quota_slot *slot = ticket->slot;

	if (slot == NULL)
		return;
	for (int u = 0; u < QUOTA_UNIT_NR; u++)
		(begun ? slot->spent : slot->left)[u] += ticket->taken[u];
	slot->refs--;
	*ticket = (struct quota_ticket){0};
}

int co_fn
quota_take_spare(struct quota_target *qt, const struct cont_shard *cont, uint32_t project,
		 uint64_t deadline_ns, struct quota_ticket *ticket, uint64_t amount[QUOTA_UNIT_NR])
{
	struct quota_draw draw = {.key = quota_key_of(cont->pool->uuid, cont->uuid, project),
				  .version = cont->pool->settings.quota_version,
				  .deadline_ns = deadline_ns,
				  .spare = true};
	int rc = -DER_AGAIN;

	if (ticket->slot == NULL && (ticket->slot = quota_slot_get(qt, &draw.key)) != NULL) {
		if (list_empty(&ticket->slot->active))
			list_push_back(&qt->active, &ticket->slot->active);
		ticket->slot->refs++;
	}
	for (int u = 0; u < QUOTA_UNIT_NR; u++)
		draw.need[u] = amount[u] - MIN(amount[u], ticket->taken[u]);
	if (ticket->slot != NULL)
		rc = qt->ops->draw(qt->ops_arg, &draw);
	for (int u = 0; u < QUOTA_UNIT_NR; u++) {
		if (rc == 0 && draw.got[u] == QUOTA_UNLIMITED)
			continue;
		if (rc == 0) {
			ticket->taken[u] += draw.got[u];
			ticket->slot->owed[u] += draw.got[u];
		}
		amount[u] = MIN(amount[u], ticket->taken[u]);
	}
	return rc;
}

void
quota_trim(struct quota_ticket *ticket, const uint64_t keep[QUOTA_UNIT_NR],
	   const uint64_t unused[QUOTA_UNIT_NR])
{
	for (int u = 0; ticket->slot != NULL && u < QUOTA_UNIT_NR; u++) {
		uint64_t rest = ticket->taken[u] - MIN(ticket->taken[u], keep[u]);

		ticket->taken[u] -= rest;
		ticket->slot->stale[u] += MIN(rest, unused[u]);
		ticket->slot->spent[u] += rest - MIN(rest, unused[u]);
	}
}
