/*
 * OPC_OBJ_LOCK, which goes to the leader of a file's entry. server/object/locks/README.md explains
 * the protocol. -DER_NONEXIST: the entry is not that file's, or has changed.
 */
#ifndef PROTO_LOCK_PROTO_H
#define PROTO_LOCK_PROTO_H

#include "proto/object/lock_defs.h"
#include "proto/object/obj_proto.h"

enum { LOCK_INLINE_MAX = 1024 }; /* records in a body */

struct obj_lock {
	struct obj_head head;
	daos_key_t dkey;
	struct lock_req req; /* without its records */
	/* The records. If there are more than LOCK_INLINE_MAX, it is the description of a bulk that
	 * has them. */
	const uint8_t *data;
	size_t data_len;
};

void obj_lock_encode(struct codec_wr *w, const struct obj_lock *m);
int obj_lock_decode(const uint8_t *buf, size_t len, struct obj_lock *ret_m);
void lock_rep_encode(struct codec_wr *w, const struct lock_rep *m);
int lock_rep_decode(const uint8_t *buf, size_t len, struct lock_rep *ret_m);

#endif
