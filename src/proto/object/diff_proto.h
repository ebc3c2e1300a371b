/*
 * OPC_OBJ_DIFF: what differs on one target between two snapshots. The head's epoch is the newer
 * one. If its object id is not nil, the reply has the extents of that object alone.
 *
 * The reply is a sequence of differences, and then the position (OBJ_DIFF_POS_BYTES) and one byte
 * that says whether that is the end.
 */
#ifndef PROTO_DIFF_PROTO_H
#define PROTO_DIFF_PROTO_H

#include "proto/object/obj_proto.h"

enum {
	OBJ_DIFF_POS_BYTES = 2 * OBJ_ANCHOR_BYTES + 20,
	OBJ_DIFF_TAIL_BYTES = OBJ_DIFF_POS_BYTES + 1,
	OBJ_DIFF_RECX_MAX = 256,
};

struct obj_diff {
	struct obj_head head;
	uint64_t lo;        /* the epoch of the older snapshot */
	uint32_t key_types; /* a bit per enum daos_otype_t: objects whose dkeys are wanted */
	bool degraded;      /* the client leaves out targets that are down or resyncing */
	uint8_t pos[OBJ_DIFF_POS_BYTES]; /* zeros at first */
};

struct obj_difference {
	daos_obj_id_t oid;
	/* Only a parity member has reported it, so EC aggregation may be the cause. The data
	 * members report any real change. */
	bool only_parity;
	daos_key_t dkey;  /* empty: somewhere in the object */
	uint32_t recx_nr; /* 0: anywhere in the dkey */
	const daos_recx_t *recxs;
};

void obj_diff_encode(struct codec_wr *w, const struct obj_diff *m);
int obj_diff_decode(const void *buf, size_t len, struct obj_diff *ret_m);
/* Return the most that obj_difference_encode() appends. */
size_t obj_difference_bytes(const struct obj_difference *d);
void obj_difference_encode(struct codec_wr *w, const struct obj_difference *d);
/* Decode a difference. The result points into the reader's buffer and into recxs. */
int obj_difference_decode(struct codec_rd *rd, daos_recx_t recxs[OBJ_DIFF_RECX_MAX],
			  struct obj_difference *ret_d);

#endif
