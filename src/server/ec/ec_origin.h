/*
 * The origin of parity says who computed it, which tells a resync what the data members must have.
 *
 * Each stored version has an operation number, which encodes the origin. A cell that a member has
 * computed from parity carries the same origin. Each origin has a range of numbers, because a
 * repair stores the old number plus one. These ranges are a stored format, and no other file knows
 * them.
 */
#ifndef SERVER_EC_ORIGIN_H
#define SERVER_EC_ORIGIN_H

#include "store/vos/vos_modified.h"

enum ec_origin {
	/* A client has written the full stripe. The data members store their cells at that epoch.
	 */
	EC_ORIGIN_CLIENT,
	/* A client's partial write was added to the parity as a delta. Some records are older, and
	 * an absent data member may lack them. */
	EC_ORIGIN_STREAM,
	/* EC aggregation has computed it, after each data member had confirmed its durable cell. */
	EC_ORIGIN_AGGREGATION,
	/* One parity member has computed it alone, during a resync or rebuild. */
	EC_ORIGIN_LOCAL,
	/* It was computed from invalidated parity, or is about to be stored as such. */
	EC_ORIGIN_INVALID,
	/* It is invalidated and has no data. The store gives this number to every lost version. */
	EC_ORIGIN_LOST,
};

enum {
	EC_OP_STREAM = 1 << 12,
	/* If an update has deltas for two stripes, their numbers differ by this. Otherwise VOS
	 * would merge their parity. */
	EC_OP_STREAM_STEP = 1 << 11,
	/* The number of a hole that removes parity of the first two origins. It is above those of
	 * all their repairs. */
	EC_OP_REMOVAL = (1 << 13) - 1,
	EC_OP_AGGREGATED_MIN = 1 << 13, /* older releases wrote this one */
	EC_OP_INVALID = (1 << 14) - 2,
};

static inline enum ec_origin
ec_origin_of(uint32_t op)
{
	if (op >= EC_OP_INVALID)
		return op == EC_OP_INVALID ? EC_ORIGIN_INVALID : EC_ORIGIN_LOST;
	if (op >= VOS_OP_ENCODING_APART && op < VOS_OP_ENCODING_END)
		return EC_ORIGIN_LOCAL;
	if (op >= EC_OP_AGGREGATED_MIN)
		return EC_ORIGIN_AGGREGATION;
	return op >= EC_OP_STREAM && op < EC_OP_REMOVAL ? EC_ORIGIN_STREAM : EC_ORIGIN_CLIENT;
}

/* Return the operation number with which a version of that origin is written. */
static inline uint16_t
ec_origin_op(enum ec_origin origin)
{
	static const uint16_t ops[] = {[EC_ORIGIN_STREAM] = EC_OP_STREAM,
				       [EC_ORIGIN_AGGREGATION] = VOS_OP_ENCODING,
				       [EC_ORIGIN_LOCAL] = VOS_OP_ENCODING_APART,
				       [EC_ORIGIN_INVALID] = EC_OP_INVALID,
				       [EC_ORIGIN_LOST] = EC_OP_INVALID};

	return ops[origin];
}

/* Tell whether parity with this number may not match its cells. */
static inline bool
ec_op_is_invalid(uint32_t op)
{
	return ec_origin_of(op) >= EC_ORIGIN_INVALID;
}

#endif
