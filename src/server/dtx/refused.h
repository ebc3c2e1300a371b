/*
 * Changes that were refused, by identity: a late copy of one (doubled by the network, or sent again
 * by its client before the answer came) must not succeed when its condition has come to hold
 * meanwhile, or there is room. What was done is remembered with the change (struct vos_opid).
 *
 * Volatile: no message from before a restart reaches the engine after it. The latest refusal of
 * each slot is kept, so one is forgotten only after about REFUSED_SLOTS others.
 */
#ifndef SERVER_REFUSED_H
#define SERVER_REFUSED_H

#include <stdint.h>

#include <daos_errno.h>

#include "proto/object/obj_proto.h"

enum { REFUSED_SLOTS = 2048 };

struct refused {
	struct refused_entry {
		uint64_t client[2];
		uint64_t seq;
		int rc;
		uint32_t loss_ver;
	} slots[REFUSED_SLOTS];
};

/* What it was told, 0 if it was not refused. */
int refused_find(const struct refused *r, const struct obj_head *head);
/* Remembers rc if it is the refusal of a condition, or for want of space. */
void refused_note(struct refused *r, const struct obj_head *head, int rc);
/* Remember that an attempt begins after this loss of data, and return that version or 0. */
void refused_note_begun(struct refused *r, const struct obj_head *head, uint32_t loss_ver);
uint32_t refused_begun_after(const struct refused *r, const struct obj_head *head);

static inline bool
refused_for_room(int rc)
{
	return rc == -DER_NOSPACE || rc == -DER_QUOTA_LIMIT;
}

static inline bool
refused_is_final(int rc)
{
	return rc == -DER_EXIST || rc == -DER_NONEXIST || rc == -DER_REC2BIG ||
	       refused_for_room(rc);
}

#endif
