/*
 * OPC_OBJ_DELEG: the delegations of files and directories. server/object/delegation/README.md
 * explains the protocol.
 *
 * GET, WAIT and RELEASE carry the capability of a session. Every other request of its process names
 * the session in obj_head.holder, and so does not recall the session's own delegations.
 */
#ifndef PROTO_DELEG_PROTO_H
#define PROTO_DELEG_PROTO_H

#include "proto/object/obj_proto.h"
#include "proto/deleg_defs.h"

struct deleg_req {
	struct obj_head head;
	uint8_t op;
	uint8_t flags; /* enum deleg_req_flags */
	/* GET, OPEN, CHANGE: the number of this grant. RELEASE, CLOSE: the session's delegations up
	 * to this number go too. WAIT: the homes of the list have no later grant. RANGES: that of
	 * the page delegation. */
	uint64_t grant;
	uint64_t version; /* GET: what the holder has a copy of, or 0. CLOSE: its session */
	/* RELEASE, CLOSE. WAIT: recalled homes, with the files that the holder keeps as grants.
	 * FREE, EXECUTORS: as grants, the tokens of clients that no longer count. GET: further
	 * objects to read, with the versions of the copies as grants; the reply lists those that
	 * are granted, with their positions. RANGES: see deleg_ref_of_range(). */
	struct deleg_list delegs;
	/* With DELEG_EXTENDED: */
	uint64_t user, client; /* as in struct deleg_note, like tag */
	uint64_t key;          /* the number of a file in its home, or deleg_key() of an entry */
	/* CLOSE: also end the open delegations of so many predecessors of the user. GET: 0,
	 * DELEG_AHEAD, DELEG_FOR_PAGES or DELEG_IN_TURN. RANGES: a later list has a higher one. */
	uint32_t tag;
};

/* The key of a whole object. */
#define DELEG_KEY_ALL UINT64_MAX

uint64_t deleg_key(const daos_key_t *dkey);
void deleg_req_encode(struct codec_wr *w, const struct deleg_req *m);
int deleg_req_decode(const uint8_t *buf, size_t len, struct deleg_req *ret_m);
/* Encode and decode a reply. flags are those of the request. */
void deleg_rep_encode(struct codec_wr *w, uint8_t flags, const struct deleg_rep *m);
int deleg_rep_decode(const uint8_t *buf, size_t len, uint8_t flags, struct deleg_rep *ret_m);

#endif
