/*
 * Object I/O messages: one compact little-endian codec, bounds-checked, fuzzed. No struct is ever
 * cast from a buffer.
 *
 * Every request starts with struct obj_head. An engine remembers capabilities it has verified by
 * their id; a request names the id only, and carries the whole capability after the engine answered
 * -DER_NO_HDL ("not known here").
 *
 * Data: up to OBJ_INLINE_MAX bytes travel in the body, if what is beside them there leaves room
 * (obj_rw_fits()), in the order of iods and records; above that the client names a bulk (net/rpc)
 * whose bytes are the same concatenation, and the engine pulls (update) or pushes (fetch).
 *
 * What an engine answers (RPC status) beside the result of the operation itself. Every reply
 * carries the engine's map version and clock in its header.
 *
 * -DER_NO_HDL: only the capability's id was sent: send it whole. It was sent whole: expired or
 * revoked, or the pool or container is gone: ask the management service for a new one
 * (OPC_MS_CONT_RENEW).
 *
 * -DER_NO_PERM: the capability is forged, or does not cover this operation.
 *
 * -DER_STALE: the request's map version is older than the engine's: get the map
 * (OPC_MS_POOL_MAP_GET), find the target again.
 *
 * -DER_AGAIN: not now (starting, no lease, too many requests). The operation may have been
 * executed: repeat after a pause with the same identity.
 *
 * -DER_EP_OLD (update): the proof that the home group knows of this group is too old: enter the
 * group again (OPC_OBJ_GROUPS), repeat with the new proof.
 *
 * -DER_HLC_SYNC: the request's clock is more than a second ahead.
 *
 * -DER_OVERFLOW: the reply would not fit into a message (hundreds of pieces beside data, thousands
 * without): name a bulk, or ask for less at once.
 *
 * -DER_CSUM (update): the data that came do not agree with their checksums: send them again.
 * (fetch): this copy of the value is damaged, and will be repaired: another member of the group may
 * have it whole.
 *
 * -DER_REC2BIG (fetch): a value does not fit data_sizes[]; the body is a reply with all sizes and
 * no data.
 *
 * Decoded keys and pointers refer to the message; arrays come from the decoder's scratch (struct
 * obj_scratch), valid until obj_scratch_fini().
 */
#ifndef PROTO_OBJ_PROTO_H
#define PROTO_OBJ_PROTO_H

#include <stdint.h>
#include <stddef.h>
#include <daos_types.h>
#include <daos_obj.h>
#include <daos_prop.h>

#include "base/codec.h"
#include "base/ids/usage.h"
#include "proto/object/dir_defs.h"
#include "proto/object/obj_groups.h"
#include "proto/caller.h"
#include "proto/deleg_note.h"

enum {
	OBJ_INLINE_MAX = 46 * 1024, /* data bytes in a body */
	OBJ_IOD_MAX = 1024,   /* iods of one request; the client splits larger calls where it may */
	OBJ_RECX_MAX = 16384, /* extents of one request */
	OBJ_IO_BYTES_MAX =
	    64 * 1024 * 1024,    /* data bytes of one request; the client splits larger ones */
	OBJ_KEY_MAX = 16 * 1024, /* bytes of one dkey or akey */
	OBJ_CAP_ID_BYTES = 16,
	OBJ_ANCHOR_BYTES = 96,          /* struct vos_anchor as opaque bytes */
	OBJ_BULK_DESC_MAX = 16 * 1024,  /* bytes of an encoded bulk */
	OBJ_LIST_MAX = 4096,            /* entries of one listing reply */
	OBJ_SUMS_INLINE_MAX = 8 * 1024, /* bytes of checksums in a body; more are in the bulk */
	OBJ_SEEN_MAX = 128,             /* bytes of struct obj_seen */
	OBJ_VALUE_MAX = 1024,           /* bytes of a value in a listing */
	OBJ_SUMS_MAX = 64 * 1024 * 1024,
};

/* Reads: the engine chooses an epoch, reads there and says in its reply which it was, as if the
 * client had named it: what a transaction reads first. */
#define OBJ_EPOCH_NOW (UINT64_MAX - 1)

/* A condition of a change beside those of its flags, without which it does not count: records of
 * one byte of an array in its dkey are still what the client saw. Else -DER_NONEXIST. */
struct obj_seen {
	daos_key_t akey;
	uint64_t idx;
	const uint8_t *bytes;
	uint32_t len; /* 0: no such condition */
};

struct obj_head {
	uint8_t cap_id[OBJ_CAP_ID_BYTES];
	const uint8_t
	    *cap; /* whole capability (proto/security/capability.h), NULL if only the id is sent */
	uint32_t cap_len;
	daos_obj_id_t oid;
	uint32_t shard;
	uint64_t epoch; /* fetch, list, query: read at, UINT64_MAX latest; updates: 0 (the engine
			   chooses) */
	uint64_t flags; /* DAOS_COND_* */
	bool view; /* a read or a commit: reads may come at its epoch, whatever is written meanwhile
		    */
	struct obj_seen seen;
	struct dir_view dir;
	uint64_t holder; /* the session whose rights this request does not recall, or 0 */
	bool relies;     /* a commit of changes that were delayed under its rights */
	enum quota_excess excess;
	/* Not 0: a read or the commit of a transaction that has been restarting since then, by the
	 * system's clock. */
	uint64_t waits_since_ns;
	struct deleg_note note;
	struct obj_caller caller; /* it counts only with CAP_CALLERS or CAP_JOBS */
	uint64_t client[2];       /* operation identity, 0 when not recorded */
	uint64_t seq;
	uint64_t low_seq;
};

enum obj_rw_flags {
	OBJ_RW_BULK = 1,      /* data is in the bulk, not inline */
	OBJ_RW_SIZE_ONLY = 2, /* fetch: sizes, no data */
	OBJ_RW_RECX = 4,      /* fetch: report existing extents (daos_iom_t) */
	OBJ_RW_PROOF = 8,     /* update of a group that is not the home group: see proof */
	/* Erasure-coded objects (cluster/map/ec_layout.h). Update: behind the data follow parity
	 * cells: for each array iod that stores, each extent, each whole stripe in it: p cells; for
	 * each single value that is to be cut (ec_single_cut()): the parity of its parts. */
	OBJ_RW_PARITY = 16,
	/* Fetch, to a parity member: records of members that cannot be asked; see members */
	OBJ_RW_RECONSTRUCT = 32,
	OBJ_RW_PARTS = 64, /* update, from the leader: only some members take part; see members */
	/* Update, from the leader: what it hides (data members), or the holes that it makes (parity
	 * members), are needed beside the parity of their stripes. */
	OBJ_RW_HOLD = 128,
	OBJ_RW_HOLD_HOLES = 1 << 10,
	/* Update: the data's checksums come along. Fetch: they are wanted. */
	OBJ_RW_SUMS = 1 << 8,
	/* Fetch: what a member of the group returned did not agree with its checksums: look at the
	 * device again, not at memory. */
	OBJ_RW_DISTRUST = 1 << 9,
	/* With RECONSTRUCT: these members are there, but some of what they keep is damaged. */
	OBJ_RW_DAMAGED = 1 << 11,
	/* Fetch: tell how new each extent is; see newest */
	OBJ_RW_NEWEST = 1 << 12,
	/* Fetch: of single values that are cut the part that is here. Without this only the size of
	 * the whole is told, and there are no pieces of data. */
	OBJ_RW_PART = 1 << 13,
	/* Update, from the leader: the bulk is the client's; see origin */
	OBJ_RW_DIRECT = 1 << 14,
	/* Update of one array: sizes[0] of the reply is its former end. */
	OBJ_RW_FORMER_END = 1 << 15,
	/* With FORMER_END: the leader remembers the reply under `name`. */
	OBJ_RW_NAMED = 1 << 16,
	/* With NAMED: it changes nothing. The leader refuses that update from now on, and repeats
	 * its reply; the epoch is 0 if it knows of none. */
	OBJ_RW_ABANDON = 1 << 17,
	/* Update of one extent of an erasure-coded array: see struct obj_deltas. */
	OBJ_RW_DELTAS = 1 << 24,
	/* Update from a client of release 10: see struct obj_tickets. */
	OBJ_RW_ORDERED = 1 << 25,
	OBJ_RW_UNCUT = 1 << 26, /* only in the encoding: uncut_since follows */
	OBJ_RW_STAGE = 1 << 27, /* only in the encoding: stage follows */
};
/* Whose memory a member pulls from, if not its leader's. */
struct obj_origin {
	const uint8_t *uri;
	uint32_t uri_len;
	bool compare; /* others keep the same bytes: ... */
	uint32_t crc; /* ... crc32c of those that the leader got */
};
/*
 * Checksums of the data, of the container's type and grid (base/coding/csum.h): those of each iod,
 * one behind the other, in the order of its extents and their chunks. Of an update they are the
 * client's; of an erasure-coded array those of each cell or part of one that an extent has, and
 * then, with OBJ_RW_PARITY, those of the parity cells, at the records where they are stored; of a
 * single value that is cut those of its parts and of their parity. Of a fetch they are over what is
 * returned, holes left out, and come in the form of vos_fetch_sums(). Up to OBJ_SUMS_INLINE_MAX
 * bytes are in the body, more are the last bytes of the bulk (of a fetch: its last sums_room bytes
 * begin with them).
 */
struct obj_sums {
	uint32_t *bytes; /* per iod; NULL: there are none */
	uint32_t total;  /* their sum; set by the decoder */
	bool in_bulk;
	const uint8_t *sum; /* total bytes, unless in_bulk */
};

/* Does the CRC-32C of its packet cover a fetch's data as well as checksums that the engine computed
 * would? Then the reply has only those of the writer, and zeros for the others, or none at all. */
static inline bool
obj_sums_in_packet(uint32_t csum_type, bool bulk)
{
	return !bulk && csum_type == DAOS_PROP_CO_CSUM_CRC32;
}

/* The cells of an array that a call of several requests writes or truncates. Until
 * all of them have arrived, it leaves holes there (server/object/wide/README.md). */
struct obj_span {
	uint64_t first, end; /* end 0: there is none */
};

/* A client of release 10 asks the leaders to order the pieces of a write by these. The leaders
 * refuse a piece that would have to wait, and the client then sends its pieces one by one. */
struct obj_tickets {
	uint64_t own;
	uint64_t before, before_dkey; /* of the piece that it follows; 0: it follows none */
};

/* What names the staged data of a piece (server/object/window/README.md). It needs level 11. */
struct obj_stage {
	uint64_t id;    /* random, from the client; 0: the update is an ordinary one */
	uint64_t epoch; /* from the leader: its clock when it began to stage the piece */
};

/*
 * The parity of the parts of stripes that an update writes (cluster/map/ec_delta.h). A client puts
 * the bytes between the data and the parity of whole stripes: for each delta those of each parity
 * member. It sends an empty list if it only wants to learn `overwrites`. The leader sends a parity
 * member the deltas that it must use, and a data member an empty list.
 */
enum { OBJ_DELTA_MAX = 2, OBJ_DELTA_PARTS = 4 };
struct obj_deltas {
	uint32_t nr;
	struct obj_delta {
		daos_recx_t recx;              /* the records that are written */
		uint32_t crc[OBJ_DELTA_PARTS]; /* CRC-32C of each parity member's part */
		uint64_t state;                /* from the leader: a hash of the stripe's state */
	} v[OBJ_DELTA_MAX];
	/* From the leader: the member's parts, at this client or else at the leader. */
	const uint8_t *bulk, *uri;
	uint32_t bulk_len, uri_len;
	bool overwrites; /* not sent; the leader sets it for its reply */
};

struct obj_rw { /* OPC_OBJ_UPDATE, OPC_OBJ_FETCH request */
	struct obj_head head;
	uint32_t rw_flags;
	daos_key_t dkey;
	uint32_t iod_nr;
	daos_iod_t *iods; /* iod_name, type, size, nr, recxs, flags */
	/* Fetch: room the client has per iod. In a bulk the data of iod i begins after the rooms of
	 * the iods before it; inline data has no gaps. A value that does not fit: -DER_REC2BIG. */
	uint64_t *data_sizes;
	/* Update: inline data, the last bytes of the body. To encode: inl NULL with inl_len > 0
	 * writes only the length, and the caller sends that many bytes as further pieces of the
	 * body (no copy into the writer). */
	const uint8_t *inl;
	uint32_t inl_len;
	const uint8_t *bulk; /* rpc_bulk_desc bytes */
	uint32_t bulk_len;
	struct obj_origin origin; /* OBJ_RW_DIRECT */
	/* OBJ_RW_PROOF: when the home group said that it has this group in its set. */
	uint64_t proof;
	/* Mask of members of the group. RECONSTRUCT: which cannot be asked; PARTS: which take part,
	 * the leader included. */
	uint32_t members;
	struct obj_span span; /* update: what its call writes without a gap, up to this request */
	uint64_t name;        /* OBJ_RW_NAMED: of that call */
	struct obj_tickets tickets; /* OBJ_RW_ORDERED; else zeros */
	/* From a client: stage the update if OBJ_COND_INSIDE fails; the reply's epoch is then 0.
	 * From a leader: stage it. In a transaction: it has no data, and stands for what is staged.
	 */
	struct obj_stage stage;
	/* Update of an array. If not 0, each member refuses it with -DER_NONEXIST
	 * if a truncation may have ended after this epoch. */
	uint64_t uncut_since;
	struct obj_deltas *deltas; /* OBJ_RW_DELTAS; else NULL */
	struct obj_sums sums;      /* update, OBJ_RW_SUMS */
	uint64_t sums_room; /* fetch, OBJ_RW_SUMS: bytes in the bulk for checksums; 0 = none */
};
/* Is there room in a request's body for so much data, beside its keys, extents and checksums? */
bool obj_rw_fits(uint64_t data_bytes, const daos_key_t *dkey, const daos_iod_t *iods,
		 uint32_t iod_nr, uint64_t sums_bytes);
struct obj_rw_rep {     /* update: epoch only (iod_nr 0) */
	uint64_t epoch; /* the version written; fetch: epoch read at */
	uint32_t iod_nr;
	uint64_t *sizes; /* fetch: record size per iod, 0 = nothing there */
	/* fetch: what each iod's data consists of, in order: pieces of data and holes. Inline or
	 * pushed data contains only the data pieces when inline, and lands at its place in the bulk
	 * (holes untouched). */
	uint32_t *piece_nr;  /* per iod */
	uint64_t *piece_len; /* all iods: bytes; top bit (OBJ_PIECE_HOLE) marks a hole */
	uint32_t *recx_nr;   /* per iod, when OBJ_RW_RECX */
	daos_recx_t *recxs;
	const uint8_t *inl; /* as in struct obj_rw: may be left to the caller when encoding */
	uint32_t inl_len;
	struct obj_sums sums; /* fetch, OBJ_RW_SUMS */
	/* fetch, OBJ_RW_NEWEST: for each extent of each array the epoch of its newest version or
	 * punch, at or below the epoch read at; 0: none, UINT64_MAX: not decided. Looked at after
	 * the data. For each single value the epoch of the version that was found. */
	uint64_t *newest;
	uint32_t newest_nr;
	bool overwrites; /* update, OBJ_RW_DELTAS: it has ended in records that existed */
	enum dir_advice dir_advice;
	uint8_t fill; /* not 0: that of this target (proto/fill_defs.h) */
	uint32_t target_id;
};
#define OBJ_PIECE_HOLE (1ull << 63)

struct obj_punch { /* OPC_OBJ_PUNCH: object (no dkey), one dkey (no akeys), or akeys of a dkey */
	struct obj_head head;
	bool has_dkey;
	daos_key_t dkey;
	uint32_t akey_nr;
	daos_key_t *akeys;
	uint8_t groups;   /* enum obj_punch_groups: of an object */
	uint64_t seen;    /* OBJ_PUNCH_LAST, OBJ_PUNCH_REVOKE */
	uint32_t members; /* of an object, from its leader: the participants; 0 = all */
};
/* An object of several groups is punched in the groups of its set, the home group last. */
enum obj_punch_groups {
	OBJ_PUNCH_PLAIN,  /* one group is all */
	OBJ_PUNCH_ALONE,  /* home group: only if no set and no summary is stored */
	OBJ_PUNCH_MEMBER, /* another group: no proof from before this moment counts any more */
	OBJ_PUNCH_LAST,   /* home group, after all others: the set goes too, if no group was entered
			     since it was seen */
	OBJ_PUNCH_REVOKE, /* of an array with a summary: proofs up to `seen` count no longer */
};
struct obj_punch_rep {
	uint64_t epoch;
	bool done;      /* ALONE: false when a set is stored, which follows */
	bool set_stays; /* LAST: a group was entered meanwhile */
	uint64_t seen;  /* ALONE, not done */
	struct obj_groups set;
};
struct obj_list { /* OPC_OBJ_LIST */
	struct obj_head head;
	uint8_t kind; /* enum obj_list_kind */
	bool descending;
	uint32_t max_nr;    /* entries wanted */
	uint32_t max_bytes; /* key bytes wanted (keys travel inline; bounded by RPC_INLINE_MAX) */
	daos_key_t dkey;    /* AKEY, RECX, SINGLE */
	daos_key_t akey;    /* RECX, SINGLE, VALUE */
	uint32_t value_len; /* VALUE */
	uint8_t anchor[OBJ_ANCHOR_BYTES];
	bool want_set; /* home group */
};
enum obj_list_kind {
	OBJ_LIST_OBJ,
	OBJ_LIST_DKEY,
	OBJ_LIST_AKEY,
	OBJ_LIST_RECX,
	OBJ_LIST_SINGLE,
	/* dkeys, and of each the first value_len records of one byte of an array */
	OBJ_LIST_VALUE,
};
struct obj_list_rep {
	uint8_t anchor[OBJ_ANCHOR_BYTES];
	bool eof;
	uint64_t epoch;
	uint32_t nr;
	daos_key_t *keys; /* DKEY, AKEY, VALUE */
	/* VALUE: as many as keys. Each ends at the first record that the array lacks. */
	d_iov_t *values;
	daos_recx_t *recxs;    /* RECX */
	uint64_t *rec_sizes;   /* RECX, SINGLE */
	uint64_t *epochs;      /* RECX, SINGLE, OBJ */
	daos_obj_id_t *oids;   /* OBJ */
	uint32_t *shards;      /* OBJ */
	uint64_t key2big;      /* > 0: the next key needs this many bytes, nr is 0 */
	struct obj_groups set; /* prefix 0: not asked for, or none is stored */
};
struct obj_query { /* OPC_OBJ_QUERY_KEY */
	struct obj_head head;
	uint64_t query_flags; /* DAOS_GET_* */
	daos_key_t dkey;      /* empty unless named */
	daos_key_t akey;      /* the same */
	bool want_set;        /* home group */
	bool want_dkey_nr;
	bool want_summary; /* home group: the set and the limit of the array's summary */
	uint64_t revoke;   /* not 0: the members first refuse proofs up to this one */
	bool want_span;
	bool punches;         /* the client is about to punch cells, so earlier spans end */
	struct obj_span span; /* with punches: that of a truncation */
	uint64_t truncation;  /* with punches: its random name, or 0 */
};
struct obj_query_rep {
	uint64_t dkey;
	uint64_t akey;
	daos_recx_t recx;
	uint64_t max_epoch; /* newest change of the object shard */
	uint64_t dkey_nr;   /* if wanted: as in struct vos_query */
	bool found;
	uint64_t seen;         /* with the set: the moment it was looked at */
	struct obj_groups set; /* prefix 0: not asked for, or none is stored */
	uint64_t limit;        /* not 0: no other group has a higher dkey */
	struct obj_span span; /* if wanted: of a recent call that has left this dkey the last one */
	uint64_t punch_stamp; /* if wanted: it changes with every query that has `punches` */
};
struct obj_enter { /* OPC_OBJ_GROUPS, to the home group: have these groups in the set */
	struct obj_head head;
	uint32_t total;        /* groups of the object */
	struct obj_groups set; /* what it has from the beginning */
	uint32_t first, last;
	bool dense;
	bool want_truncated;
};
struct obj_enter_rep {
	uint64_t proof; /* that all of the set were in it at this moment */
	struct obj_groups set;
	uint64_t truncated; /* as in struct summary */
};

/* Memory for decoded arrays. Zero-initialise, or obj_scratch_init() (which leaves the fixed part
 * alone); fini after use. */
struct obj_scratch {
	void *blocks; /* chain of allocations */
	uint32_t used;
	uint64_t fixed[128];
};
static inline void
obj_scratch_init(struct obj_scratch *s)
{
	s->blocks = NULL;
	s->used = 0;
}
void obj_scratch_fini(struct obj_scratch *s);

/* Bytes of all records of an iod: iod_size for a single value, records * iod_size for an array.
 * -DER_OVERFLOW. */
int obj_iod_bytes(const daos_iod_t *iod, uint64_t *ret_bytes);

/* The head alone, for messages of other kinds that begin with it. */
void obj_head_encode(struct codec_wr *w, const struct obj_head *head);
void obj_head_decode(struct codec_rd *rd, struct obj_head *ret_head);

/* Encoders append to a growable writer; decoders return -DER_PROTO for anything malformed or beyond
 * the limits (also: an extent of no records, or one that ends beyond 2^64 - 1), -DER_NOMEM. */
void obj_rw_encode(struct codec_wr *w, const struct obj_rw *m);
int obj_rw_decode(const uint8_t *buf, size_t len, struct obj_scratch *s, struct obj_rw *ret_m);
void obj_rw_rep_encode(struct codec_wr *w, const struct obj_rw_rep *m);
int obj_rw_rep_decode(const uint8_t *buf, size_t len, struct obj_scratch *s,
		      struct obj_rw_rep *ret_m);
void obj_punch_encode(struct codec_wr *w, const struct obj_punch *m);
int obj_punch_decode(const uint8_t *buf, size_t len, struct obj_scratch *s,
		     struct obj_punch *ret_m);
void obj_list_encode(struct codec_wr *w, const struct obj_list *m);
int obj_list_decode(const uint8_t *buf, size_t len, struct obj_list *ret_m);
void obj_list_rep_encode(struct codec_wr *w, uint8_t kind, const struct obj_list_rep *m);
int obj_list_rep_decode(const uint8_t *buf, size_t len, uint8_t kind, struct obj_scratch *s,
			struct obj_list_rep *ret_m);
void obj_query_encode(struct codec_wr *w, const struct obj_query *m);
int obj_query_decode(const uint8_t *buf, size_t len, struct obj_query *ret_m);
void obj_query_rep_encode(struct codec_wr *w, const struct obj_query_rep *m);
int obj_query_rep_decode(const uint8_t *buf, size_t len, struct obj_query_rep *ret_m);
void obj_punch_rep_encode(struct codec_wr *w, const struct obj_punch_rep *m);
int obj_punch_rep_decode(const uint8_t *buf, size_t len, struct obj_punch_rep *ret_m);
void obj_enter_encode(struct codec_wr *w, const struct obj_enter *m);
int obj_enter_decode(const uint8_t *buf, size_t len, struct obj_enter *ret_m);
void obj_enter_rep_encode(struct codec_wr *w, const struct obj_enter_rep *m);
int obj_enter_rep_decode(const uint8_t *buf, size_t len, struct obj_enter_rep *ret_m);

#endif
