/* A table of slots by identity; the latest one wins. */
#include "server/dtx/refused.h"

#include <daos_errno.h>

#include "base/hash.h"

static uint64_t
slot_of(const struct obj_head *head)
{
	return hash_combine(hash_combine(head->client[0], head->client[1]), head->seq) %
	       REFUSED_SLOTS;
}

static struct refused_entry
entry_of(const struct refused *r, const struct obj_head *head)
{
	const struct refused_entry *e = &r->slots[slot_of(head)];

	return head->seq != 0 && e->seq == head->seq && e->client[0] == head->client[0] &&
		       e->client[1] == head->client[1]
		   ? *e
		   : (struct refused_entry){0};
}

int
refused_find(const struct refused *r, const struct obj_head *head)
{
	return entry_of(r, head).rc;
}

uint32_t
refused_begun_after(const struct refused *r, const struct obj_head *head)
{
	return entry_of(r, head).loss_ver;
}

void
refused_note_begun(struct refused *r, const struct obj_head *head, uint32_t loss_ver)
{
	r->slots[slot_of(head)] = (struct refused_entry){
	    .client = {head->client[0], head->client[1]}, .seq = head->seq, .loss_ver = loss_ver};
}

void
refused_note(struct refused *r, const struct obj_head *head, int rc)
{
	if (head->seq == 0 || !refused_is_final(rc))
		return;
	r->slots[slot_of(head)] = (struct refused_entry){
	    .client = {head->client[0], head->client[1]}, .seq = head->seq, .rc = rc};
}
