/*
 * Messages of a target that catches up, to a member that has what it missed (catch_*.c in
 * server/dtx). Compact codec, bounds-checked, as in obj_proto.h.
 *
 * OPC_CATCH: one request, several verbs. What is asked for goes into the memory that the request
 * names (bulk), as a stream; the reply says how long it is and where to go on. Streams, integers
 * little-endian:
 *
 *	CONTS, CHANGED	uuid 16 each
 *	OBJS	object: hi 8, lo 8, shard 4, v nr of punches, (epoch 8, v op) each
 *	IDS	client 8 + 8, window 8, record 64 (struct vos_ids)
 *	PULL	records: u8 enum catch_rec, then
 *		  DKEY, AKEY: blob key, v nr of punches, (epoch 8, v op) each
 *		  SINGLE: epoch 8, v op, v bytes, data; bytes 0: punched
 *		  RECX: epoch 8, v op, index 8, v nr, v record size, data; size 0: punched
 *		  HELD: the same; a punch that members with parity remember (VOS_HOLD_PUNCHED)
 *		  PARITY: the same without data: parity was written here at this epoch
 *		  SHORT_PARITY: as PARITY, then a blob with its extent list
 *		  PART: as SINGLE, without data: a value of so many bytes was written, of which
 *		  each member keeps a part of its own
 *		  LOST, LOST_SINGLE: as RECX and SINGLE, without data: it is damaged here
 *		  PINNING: as RECX, with an epoch 8 before the data: this write has dropped no cell
 *		  for parity up to that epoch. Only in a group that uses older copies
 *		  MODIFIED: epoch 8, of the shard's last change. It ends a stream from epoch 0
 *		AKEY lies below the last DKEY, values below the last AKEY. A value whose op is an
 *		encoding (vos_modified.h) has the modification epoch 8 before its data or blob.
 *	HEADS	the same, and
 *		  HEAD, HEAD_SINGLE: as RECX and SINGLE with op 0, without data
 *
 * OPC_MOVE_OFFER: struct move_offer. The reply has only a status. 0: the future owner has stored
 * all of it durably. -DER_INPROGRESS: it is copying, ask again. -DER_AGAIN: it has not begun.
 */
#ifndef PROTO_CATCH_PROTO_H
#define PROTO_CATCH_PROTO_H

#include <uuid/uuid.h>
#include <daos_types.h>
#include <daos_obj.h>

#include "base/codec.h"

enum catch_verb {
	CATCH_OBJS = 3, /* object shards that changed since lo */
	CATCH_PULL,     /* what changed of one */
	CATCH_IDS,      /* identities of operations */
	CATCH_WAS,      /* was a value written at lo, of which something is left? (found) */
	CATCH_SETTLE,   /* have everything up to lo decided, and folds of the object */
	CATCH_HEADS,    /* as CATCH_PULL, but without the data */
	/* These go through the containers by uuid; pos is the last one of the page before. */
	CATCH_CLEAN_ALL, /* is nothing undecided that is older than up_ver? -DER_AGAIN: it is */
	CATCH_CHANGED,   /* the containers that changed since lo */
	CATCH_VERB_END,
};
enum catch_rec {
	CATCH_DKEY = 1,
	CATCH_AKEY,
	CATCH_SINGLE,
	CATCH_RECX,
	CATCH_HELD,
	CATCH_PARITY,
	CATCH_PART,
	CATCH_LOST,
	CATCH_LOST_SINGLE,
	CATCH_HEAD,
	CATCH_HEAD_SINGLE,
	CATCH_PINNING,
	CATCH_SHORT_PARITY,
	CATCH_MODIFIED,
};
enum { CATCH_POS_MAX = 512, CATCH_BULK_DESC_MAX = 1024, CATCH_KEYS_MAX = 16 * 1024 };

struct catch_req {
	uint8_t verb;
	uuid_t pool;
	uuid_t cont;
	uint32_t up_ver; /* map version at which the asking target came back */
	uint64_t lo;     /* changes after this epoch */
	daos_obj_id_t oid;
	uint32_t shard;
	uint32_t to;         /* PULL, coded data: the member for whom it is */
	const uint8_t *dkey; /* WAS */
	const uint8_t *akey;
	uint32_t dkey_len, akey_len;
	const uint8_t *pos; /* from the last reply; none: from the beginning */
	uint32_t pos_len;
	const uint8_t *bulk;
	uint32_t bulk_len;
	/* OBJS, PULL, HEADS: the asker has the versions above it. For OBJS, `to` is then the
	 * asker's id. 0 is no bound, and is not sent. */
	uint64_t hi;
};
struct catch_rep {
	bool more;
	uint64_t len;  /* of the stream */
	uint32_t crc;  /* its CRC-32C: it does not come in this message */
	uint64_t need; /* it does not fit into less memory than this; nothing was given */
	bool found;    /* WAS */
	/* PULL, and OBJS with hi: reads there at epochs below it may miss versions. CLEAN: later
	 * versions are above it. CHANGED: no version is above it yet. */
	uint64_t exact_from;
	const uint8_t *pos;
	uint32_t pos_len;
};

enum { MOVE_OFFER_BYTES = 32 * 1024 }; /* of objs */
struct move_offer {
	uuid_t pool;
	uuid_t cont;
	uint32_t map_ver;
	uint32_t source_id;
	const uint8_t *objs; /* a stream as for OBJS; empty: the offer is of the request ids */
	uint32_t objs_len;
	bool busy; /* only engines of 4.0 and before set and read it */
};

/* A measure of the time that copying takes, from the space that it takes in the two tiers. A byte
 * of the metadata tier stands for keys and small values, which are copied one by one. */
static inline uint64_t
move_work(uint64_t scm_bytes, uint64_t nvme_bytes)
{
	return 32 * scm_bytes + nvme_bytes;
}

void move_offer_encode(struct codec_wr *w, const struct move_offer *m);
int move_offer_decode(const uint8_t *buf, size_t len, struct move_offer *ret_m);
void catch_req_encode(struct codec_wr *w, const struct catch_req *m);
int catch_req_decode(const uint8_t *buf, size_t len, struct catch_req *ret_m);
void catch_rep_encode(struct codec_wr *w, const struct catch_rep *m);
int catch_rep_decode(const uint8_t *buf, size_t len, struct catch_rep *ret_m);

/* What a rebuild of failed targets leaves free of a tier of this size. */
static inline uint64_t
move_writers_reserve(uint64_t total_bytes)
{
	return total_bytes / 50;
}

#endif
