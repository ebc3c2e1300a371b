/*
 * The origin of parity: how it came about, which tells a resync what the data members must have.
 *
 * It is stored in the version's operation number, and so is a cell that a member has computed from
 * that parity. Each origin has a range of numbers, because a repair adds one to the number of what
 * it replaces. These ranges are a stored format, and no other file knows them.
 */
#ifndef SERVER_EC_ORIGIN_H
#define SERVER_EC_ORIGIN_H

#include "store/vos/vos_modified.h"

enum ec_origin {
	/* A client has written the full stripe. The data members store their cells at that epoch.
	 */
	EC_ORIGIN_CLIENT,
	/* A delta was added. Some records are older, and an absent data member may lack them. */
	EC_ORIGIN_STREAM,
	/* EC aggregation has computed it, after each data member had confirmed its durable cell. */
	EC_ORIGIN_AGGREGATION,
	/* The same, but one parity member has computed it alone, during a copy. */
	EC_ORIGIN_LOCAL,
	/* It was computed from invalidated parity, or is about to be stored as such. */
	EC_ORIGIN_INVALID,
	/* It is invalidated and has no data. The store gives this number to every lost version. */
	EC_ORIGIN_LOST,
};

enum {
	EC_OP_STREAM = 1 << 12,
	/* The two stripes of an update differ by this, or VOS would merge their parity. */
	EC_OP_STREAM_STEP = 1 << 11,
	/* Of a hole that removes parity of a client or a stream, with all its repairs. */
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
