/*
 * OPC_OBJ_RESERVE: a client sets space and quota aside on one target, for the updates that it will
 * make in one container (server/quota/README.md). Each request may be repeated. It renews the
 * reservation for RESERVE_LEASE_MS, for the updates that have the `client` of its head.
 */
#ifndef PROTO_RESERVE_PROTO_H
#define PROTO_RESERVE_PROTO_H

#include "proto/grant_defs.h"
#include "proto/object/obj_proto.h"

enum { RESERVE_LEASE_MS = 30000, RESERVE_ACCOUNT_MAX = 128 };

enum reserve_op : uint8_t {
	/* Begin a reservation of this space, in place of the container's earlier one.
	 * -DER_NOSPACE. */
	RESERVE_SPACE,
	/* Add these accounts, if any. -DER_NONEXIST: the target has no such reservation. */
	RESERVE_QUOTA,
	RESERVE_END,
	/* Ask for a grant (grant_defs.h) for the delayed changes of the session whose capability
	 * the request carries. The id in the head names the project. The reply is the struct
	 * grant_amount for further changes. -DER_QUOTA_LIMIT: the caller has a rate limit, and the
	 * grant is unchanged. */
	RESERVE_GRANT,
	RESERVE_OP_NR,
};

/* An amount of space. It is also the reply to RESERVE_SPACE and RESERVE_QUOTA: what is left of the
 * reservation, or after -DER_NOSPACE what is free. */
struct reserve_space {
	uint64_t heap_bytes;
	uint64_t large_bytes; /* for the bulk tier, if the pool has one */
};

/* The quota to reserve in one account. It is for the updates that this target leads, on all members
 * together. */
struct reserve_account {
	uint32_t project; /* 0: the whole container */
	uint64_t bytes, file_nr;
};

/* The request. RESERVE_SPACE and RESERVE_QUOTA can also end with -DER_QUOTA_LIMIT, or with
 * -DER_BUSY if the quotas were not decided in time. */
struct obj_reserve {
	struct obj_head head;
	uint64_t id; /* of the reservation; random */
	enum reserve_op op;
	struct reserve_space space;
	uint32_t account_nr;
	struct reserve_account accounts[RESERVE_ACCOUNT_MAX];
	struct grant_ask grant; /* RESERVE_GRANT */
};

void obj_reserve_encode(struct codec_wr *w, const struct obj_reserve *m);
int obj_reserve_decode(const uint8_t *buf, size_t len, struct obj_reserve *ret_m);

void reserve_space_encode(struct codec_wr *w, const struct reserve_space *space);
void reserve_space_decode(struct codec_rd *rd, struct reserve_space *ret_space);
void grant_amount_encode(struct codec_wr *w, const struct grant_amount *amount);
void grant_amount_decode(struct codec_rd *rd, struct grant_amount *ret_amount);

#endif
