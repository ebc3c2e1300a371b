/*
 * The summary of an array: which groups it has used, and its last dkey if that is known.
 * server/object/wide/README.md has the protocol.
 *
 * A summary is a value of a hidden object, whose id is the array's with the highest bit set.
 * Placement puts that value in the array's home group, and gives it the leader of the whole array.
 * Replication, resync, rebuild and snapshots treat it like any other value.
 *
 * The mark of a truncation (mark_defs.h) is placed in the same way. Its object also has the next
 * bit set, so a target finds all marks at the end of a container's objects.
 */
#ifndef PROTO_SUMMARY_DEFS_H
#define PROTO_SUMMARY_DEFS_H

#include <stdint.h>

#include <daos_obj.h>

#include "proto/object/obj_groups.h"

#define SUMMARY_OID_BIT   (1ull << 63)
#define MARK_OID_BITS     (3ull << 62)
#define SUMMARY_DKEY      "s"
#define SUMMARY_AKEY      "summary"
#define SUMMARY_OPEN_AKEY "open" /* one byte; a punch removes it, which needs no space */
#define SUMMARY_NO_LIMIT  UINT64_MAX

enum {
	SUMMARY_BYTES = 72,      /* of the stored value */
	SUMMARY_OBJ_VERSION = 2, /* of a container in which all arrays have kept summaries */
};

struct summary {
	/* The used groups; prefix 0: no summary is stored, and the rest is 0. */
	struct obj_groups set;
	uint64_t generation; /* an epoch that grows with every change; writers carry it as proof */
	uint64_t limit;      /* the highest dkey outside the home group that this proof covers */
	uint64_t lowering;   /* not 0: proofs below this generation may cover more than limit */
	bool closed;         /* a punch of the array has begun */
	uint64_t truncated; /* only in a reply: when the leader's last truncation has ended, or 0 */
};

static inline bool
summary_possible(daos_obj_id_t array)
{
	enum daos_otype_t type = daos_obj_id2type(array);

	return type == DAOS_OT_ARRAY_BYTE || type == DAOS_OT_ARRAY_ATTR;
}

static inline daos_obj_id_t
summary_oid(daos_obj_id_t array)
{
	return (daos_obj_id_t){.lo = array.lo, .hi = array.hi | SUMMARY_OID_BIT};
}

static inline daos_obj_id_t
summary_array(daos_obj_id_t summary)
{
	return (daos_obj_id_t){.lo = summary.lo, .hi = summary.hi & ~MARK_OID_BITS};
}

/* Tell whether this is the hidden object of a summary, or of a mark. */
static inline bool
oid_is_summary(daos_obj_id_t oid)
{
	return (oid.hi & SUMMARY_OID_BIT) != 0 && summary_possible(summary_array(oid));
}

static inline daos_obj_id_t
mark_oid(daos_obj_id_t array)
{
	return (daos_obj_id_t){.lo = array.lo, .hi = array.hi | MARK_OID_BITS};
}

static inline bool
oid_is_mark(daos_obj_id_t oid)
{
	return (oid.hi & MARK_OID_BITS) == MARK_OID_BITS && oid_is_summary(oid);
}

/* May the holder of this summary's proof write these groups, up to this dkey? */
static inline bool
summary_covers(const struct summary *s, uint32_t first, uint32_t last, uint64_t dkey)
{
	return s->set.prefix != 0 && !s->closed && dkey <= s->limit &&
	       obj_groups_have(&s->set, first, last);
}

#endif
