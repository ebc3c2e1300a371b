/*
 * OPC_OBJ_RIGHT: the rights of sessions to directories. server/object/rights/README.md explains
 * the protocol.
 *
 * The request carries the capability of the session. Every other request of its process names the
 * session in obj_head.holder, and so does not recall the session's own rights.
 */
#ifndef PROTO_RIGHT_PROTO_H
#define PROTO_RIGHT_PROTO_H

#include "proto/object/obj_proto.h"
#include "proto/right_defs.h"

enum right_op {
	RIGHT_GET,
	RIGHT_WAIT, /* renew the session's rights on this target, and wait for a recall */
	RIGHT_RELEASE,
	RIGHT_OP_NR,
};

struct right_req {
	struct obj_head head;
	uint8_t op;
	uint8_t flags; /* enum right_req_flags */
	/* GET: the number of this grant. RELEASE: the rights up to this number go too. */
	uint64_t grant;
	uint64_t version;         /* GET: what the holder has a copy of, or 0 */
	struct right_list rights; /* RELEASE */
};

void right_req_encode(struct codec_wr *w, const struct right_req *m);
int right_req_decode(const uint8_t *buf, size_t len, struct right_req *ret_m);
void right_rep_encode(struct codec_wr *w, const struct right_rep *m);
int right_rep_decode(const uint8_t *buf, size_t len, struct right_rep *ret_m);

#endif
