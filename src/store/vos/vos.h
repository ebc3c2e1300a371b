/*
 * VOS, the versioned object store: the shard of one pool on one target.
 *
 * pool -> container -> object shard -> dkey -> akey -> single values or an array of extents. Every
 * update and punch carries an epoch (64-bit hybrid clock); reads happen at an epoch and see, per
 * value, the newest version at or below it that no punch of an ancestor hides. Late updates and
 * late punches (epochs out of order) are ordinary.
 *
 * Everything is durable when a call that changes something returns 0. A failed call changed
 * nothing. All calls are used from coroutines of the xstream that opened the pool; calls marked
 * co_fn may yield, concurrent calls are safe.
 *
 * Key kinds follow the object type in the object id (daos_obj_id2type): hashed, lexical or 64-bit
 * integer dkeys and akeys (integer keys are exactly 8 bytes: else -DER_INVAL).
 */
#ifndef STORE_VOS_H
#define STORE_VOS_H

#include <daos_types.h>
#include <daos_obj.h>
#include <uuid/uuid.h>

#include "runtime/co.h"
#include "store/dev/dev.h"
#include "store/vos/vos_log_size.h"

struct budget;
struct vos_pool;
struct vos_cont;

/* --- pool --- */
struct vos_pool_conf {
	/* device names are NAME.heap, NAME.wal, NAME.data; e.g. "<pool uuid>.<target>" */
	const char *name;
	uuid_t pool_uuid;
	uint64_t scm_bytes;   /* SCM tier: size of the heap (create) */
	uint64_t nvme_bytes;  /* NVMe tier: size of the data device (create); 0: everything lives in
				 the heap */
	uint64_t wal_bytes;   /* 0 = default */
	uint32_t data_thresh; /* see vos_pool_set_data_thresh() */
	uint64_t cache_bytes; /* bound of the read cache over the NVMe tier; 0 = default */
	/* create; VOS_LOG_FROM_TIER also at each open */
	enum vos_log_room log_room;
	/* open: if the pool is smaller than scm_bytes or nvme_bytes, it grows where it can */
	bool grow;
	/* open: bound of the heap kept in memory; 0 = all of it */
	uint64_t scm_cache_bytes;
	struct budget *budget; /* open: not NULL: a bound of both caches, shared with other pools */
	/* open: change no byte of the devices; what the log holds is replayed in memory only, what
	 * was destroyed stays as far as it was reclaimed, and every change is refused */
	bool read_only;
	bool data_optional; /* with read_only, for vos_inspect.h: the data device may be missing */
	/* open: give freed space of the NVMe tier back to the file system or device below. The pool
	 * then no longer owns all of its size: when others have taken the space, a write gets
	 * -DER_NOSPACE before the pool is full. false: it keeps what it reserved when it was
	 * created. */
	bool discard;
	uint32_t discard_ms; /* open: ... when it has been free for this long; 0 = 10 s */
	/* open: no read timestamp from before is above this (the clock's ceiling) */
	uint64_t ts_floor;
	uint32_t ts_entries; /* open: read timestamps remembered; 0 = default 4096 */
	uint64_t stamp;      /* create: its first stamp; open: the least (integrity/vos_stamp.h) */
	bool debug_shadow;   /* open: check every transaction against a replayed image (tests) */
};
[[nodiscard]] int co_fn vos_pool_create(struct dev_dir *dir, struct xs *xs,
					const struct vos_pool_conf *conf);
/* Recovers as needed. conf: uuid and sizes are not read. -DER_NONEXIST (the pool, or one of its
 * devices), -DER_DF_INVAL (not a VOS pool, or a device cut short), -DER_CSUM (rotten metadata),
 * -DER_DF_INCOMPT (format version). Which device it is goes to the log. */
int co_fn vos_pool_open(struct dev_dir *dir, struct xs *xs, const struct vos_pool_conf *conf,
			struct vos_pool **ret_pool);
/* Checkpoints and closes. All containers must be closed. */
void co_fn vos_pool_close(struct vos_pool *pool);
/* Make its devices so large, but never smaller than what it uses. It grows into them when it is
 * opened with these sizes and `grow`. -DER_NOSPACE. */
int co_fn vos_pool_reserve(struct vos_pool *pool, uint64_t scm_bytes, uint64_t nvme_bytes);
bool vos_pool_is_smaller(const struct vos_pool *pool, uint64_t scm_bytes, uint64_t nvme_bytes);
int co_fn vos_pool_destroy(struct dev_dir *dir, struct xs *xs, const char *name);
/*
 * fn is told, once, when a write to a device failed that cannot be taken back: from then on there
 * are no changes, and all calls that make or saw one that is not durable fail. Closing the pool and
 * opening it again gives all that was durable. At once if it has happened already. Must not yield.
 */
void vos_pool_on_failure(struct vos_pool *pool, void (*fn)(void *arg, int rc), void *arg);
/* Fail in that way now, because a write does not end: all who wait for the log get -DER_IO. */
void vos_pool_give_up(struct vos_pool *pool);
/* Write something, harmless, to every device of a pool that was just opened: can they be? */
int co_fn vos_pool_probe(struct vos_pool *pool);
/* Write and read a free block of the bulk tier. The pool may be serving. */
int co_fn vos_pool_probe_bulk(struct vos_pool *pool);

struct vos_space {
	/* bytes, without what is kept for giving space back: what is free can be written, in values
	 * of any size, and is less by what a write takes */
	uint64_t scm_total, scm_free;
	uint64_t nvme_total, nvme_free;
	/* exact: objects as allocated, blocks as published */
	uint64_t scm_used, nvme_used;
	uint64_t nvme_reserved; /* for updates under way */
	uint64_t nvme_freeing;  /* on their way to nvme_free */
};
void vos_pool_space(struct vos_pool *pool, struct vos_space *ret_space);
/* How the free space of the NVMe tier is cut up. Without such a tier all zeros. */
enum { VOS_FRAG_CLASS_NR = 16 };
struct vos_frag {
	uint64_t free_bytes;
	uint64_t run_nr;
	uint64_t longest_bytes; /* at most 128 MiB */
	uint64_t small_bytes;   /* in runs below 1 MiB */
	/* runs of 4 KiB << i up to less than twice that, and what they hold */
	uint64_t class_run_nr[VOS_FRAG_CLASS_NR];
	uint64_t class_bytes[VOS_FRAG_CLASS_NR];
};
int co_fn vos_pool_frag(struct vos_pool *pool, struct vos_frag *ret_frag);
/*
 * Which tier a value goes to, from now on (not stored: a setting of vos_pool_open): the NVMe tier
 * from this many bytes on, the heap below. 0: the default, 4096. VOS_THRESH_SCM: all values that
 * can stay in the heap (a single value or extent of up to 512 KiB; up to 1.7 MiB in one update).
 * Aggregation moves what merges to the tier of its new size.
 */
#define VOS_THRESH_SCM UINT32_MAX
void vos_pool_set_data_thresh(struct vos_pool *pool, uint32_t bytes);
/* The threshold at this moment. It is lower than the one that was set while the heap is scarce. */
uint32_t vos_pool_data_thresh(const struct vos_pool *pool);
/* When the log of the metadata tier is made short again, from now on (not stored either): as for
 * heap_set_ckpt(). */
#define VOS_CKPT_NEVER UINT32_MAX
void vos_pool_set_ckpt(struct vos_pool *pool, uint32_t idle_ms, uint32_t fill_pct);
/* Record from now on where keys change, so that aggregation, vos_changes() and vos_diff() need not
 * look at the others. A release before format 10 cannot open the pool afterwards. */
int co_fn vos_pool_index_changes(struct vos_pool *pool);
void vos_pool_uuid(const struct vos_pool *pool, uuid_t ret_uuid);
/* The highest epoch ever committed or aggregated here (restart floor of the engine's clock). */
uint64_t vos_pool_max_epoch(struct vos_pool *pool);

/* --- containers --- */
/* What is decided when a container is made and holds for its life. */
struct vos_cont_conf {
	uint32_t csum_type;  /* DAOS_PROP_CO_CSUM_*: each value is stored with checksums */
	uint32_t csum_chunk; /* bytes under one checksum of an array, at least CSUM_CHUNK_MIN */
};
/* conf NULL: no checksums. -DER_EXIST; -DER_INVAL: no such type, or too small a chunk. */
[[nodiscard]] int co_fn vos_cont_create_with(struct vos_pool *pool, const uuid_t uuid,
					     const struct vos_cont_conf *conf);
static inline int co_fn
vos_cont_create(struct vos_pool *pool, const uuid_t uuid)
{
	return vos_cont_create_with(pool, uuid, NULL);
}
void vos_cont_conf_get(const struct vos_cont *cont, struct vos_cont_conf *ret_conf);
int co_fn vos_cont_open(struct vos_pool *pool, const uuid_t uuid,
			struct vos_cont **ret_cont); /* refcounted */
void vos_cont_close(struct vos_cont *cont);
/* What it uses, its index included: exact, in bytes as vos_pool_space() counts them. */
struct vos_cont_space {
	uint64_t scm_used, nvme_used;
};
void vos_cont_space(const struct vos_cont *cont, struct vos_cont_space *ret_space);
/* Instant to the caller; space comes back in the background. Open handles get -DER_NO_HDL... from
 * then on. */
[[nodiscard]] int co_fn vos_cont_destroy(struct vos_pool *pool, const uuid_t uuid);
int co_fn vos_cont_list(struct vos_pool *pool, int (*fn)(const uuid_t uuid, void *arg), void *arg);

/* --- order and transactions: what operations may ask for ---
 *
 * Plain operations pass no struct vos_order; they see every intent and raise no read timestamps. */

/* A distributed transaction: who began it (incarnation, random) and which of theirs it is. The same
 * identity as that of struct vos_opid. */
struct vos_dtx_id {
	uint64_t client[2];
	uint64_t seq; /* > 0 */
};

/* One attempt at it. Attempts of one id are ordered by (map_ver, attempt). */
struct vos_dtx_ref {
	struct vos_dtx_id id;
	uint64_t attempt;
	uint64_t epoch;
	uint32_t map_ver; /* the leader's pool map version */
	uint32_t pad;
};

/* Why an operation was refused. */
enum { VOS_CONFLICT_MAX = 8 };
struct vos_conflict {
	uint64_t min_epoch; /* -DER_TX_RESTART: the lowest epoch that would do; 0 = none is known */
	uint32_t dtx_nr;    /* -DER_INPROGRESS: intents that must be decided first ... */
	bool more;          /* ... and there are more than fit */
	struct vos_dtx_ref dtx[VOS_CONFLICT_MAX];
	uint64_t next_arrival; /* for vos_order.ignore_from: of the next intent to come */
};

enum vos_order_flags {
	VOS_ORDER_READ = 1 << 0, /* what is read, conditions included, raises read timestamps */
	/* Writes: refuse (-DER_TX_RESTART) an epoch at or below a read timestamp, a committed
	 * change or an intent of what is written. */
	VOS_ORDER_WRITE = 1 << 1,
	/* Do not see intents at all. */
	VOS_ORDER_IGNORE = 1 << 2,
	/* Writes: refuse an epoch at or below a read timestamp only. Costs nothing as long as
	 * nobody reads with VOS_ORDER_READ. */
	VOS_ORDER_LATE = 1 << 3,
	/* A copy of what was done elsewhere: it may come below the container's read floor, and
	 * beside records of another size, which other copies will hide. */
	VOS_ORDER_REPLAY = 1 << 4,
	/* ... and below what was aggregated, to an object that nobody reads yet. */
	VOS_ORDER_ANEW = 1 << 5,
	/* Listings and vos_since(): do not wait until what was seen is durable. The caller calls
	 * vos_dtx_sync() before it tells anybody. */
	VOS_ORDER_UNSYNCED = 1 << 9,
};

/* How an operation stands towards others. Lives as long as the operation. */
struct vos_order {
	uint32_t flags;
	uint32_t ignore_nr;
	const struct vos_dtx_id *self;   /* on behalf of: own intents and reads do not count */
	const struct vos_dtx_id *ignore; /* further transactions whose intents are not seen */
	uint64_t ignore_from;            /* reads: nor those of this arrival or later; 0: none */
	struct vos_conflict *conflict;   /* out; may be NULL */
};

/* --- object I/O --- */
struct vos_oid {
	daos_obj_id_t id;
	uint32_t shard; /* one target may hold several shards of an object */
	uint32_t pad;
};

/*
 * Identity of a client's operation, so that a repeated request (reply lost, engine restarted) is
 * answered, not executed again. Recorded in the same transaction as the change it names: a second
 * vos_update_end() or vos_punch() with the same (client, seq) returns -DER_ALREADY and changes
 * nothing. Records below low_seq of the same client are forgotten; records of clients that were
 * silent for long are dropped by aggregation.
 */
struct vos_opid {
	uint64_t client[2]; /* incarnation, random */
	uint64_t seq;       /* > 0 */
	uint64_t low_seq;   /* lowest sequence the client has not been answered for */
};

/* Members of erasure-coded objects (README.md, "Pinned versions"). */
enum vos_hold {
	/* a part of a stripe: array versions that this update hides stay if parity refers to them:
	 * those that were written without it, or are older than a vos_hold_at(), until
	 * vos_release() */
	VOS_HOLD_HIDDEN = 1 << 0,
	VOS_HOLD_PUNCHED = 1 << 1, /* aggregation leaves the extents that this update punches */
	VOS_HOLD_AS_IS = 1 << 2,   /* set by VOS for repairs: what was held is, and nothing else */
	VOS_HOLD_THERE = 1 << 3,   /* that very version stays if it is here; set for what is lost */
	VOS_HOLD_WRITTEN = 1 << 4, /* what it writes is pinned at once; not for prepared updates */
};
/* In iod_flags of an update: VOS_HOLD_HIDDEN and VOS_HOLD_PUNCHED are not meant for this one. */
#define VOS_IOD_HOLDS_NOTHING (1ull << 63)
/* In iod_flags of an update of a single value: what is stored is a part of a value of so many
 * bytes, below 2^31. Whoever asks for sizes is told that of the whole. */
static inline uint64_t
vos_iod_part_of(uint64_t whole)
{
	return whole << 32;
}
static inline uint32_t
vos_iod_whole(const daos_iod_t *iod)
{
	return (uint32_t)((iod->iod_flags & ~VOS_IOD_HOLDS_NOTHING) >> 32);
}
/* Extents of arrays from this record on (parity) keep the epochs they were written at: only those
 * of one epoch merge. */
#define VOS_EXACT_IDX (1ull << 63)

/* Checksums of one iod, in the order of its extents and their chunks (base/coding/csum.h). */
struct vos_iod_sums {
	const uint8_t *sum;
	uint32_t bytes; /* 0 = none */
};

/* Names one dkey and what to do with akeys below it. Everything pointed to stays the caller's and
 * must live until the matching _end. iods: iod_type SINGLE or ARRAY, iod_size, iod_nr, iod_recxs as
 * in daos_obj.h. */
struct vos_io {
	struct vos_oid oid;
	uint64_t epoch;      /* update: the version, 0 and UINT64_MAX are none; fetch: read at,
				UINT64_MAX = latest */
	uint64_t cond_flags; /* DAOS_COND_*, applied as documented for daos_obj_update/fetch */
	const daos_key_t *dkey;
	const daos_iod_t *iods;
	uint32_t iod_nr;
	const struct vos_opid *opid; /* updates: NULL = not recorded */
	/* updates: checksums that came with the data, for each iod; NULL = none. What is missing
	 * is computed if the container wants it; what it does not want is ignored. */
	const struct vos_iod_sums *sums;
	uint16_t op_nr; /* updates: number of the operation within its transaction, below 2^14;
			   orders versions of one epoch */
	uint8_t hold;   /* updates: enum vos_hold; 0 = nothing */
	/* updates: records of a damaged version, again, at its epoch and a higher op_nr
	 * (vos_damage_look); one iod, checksums that are given are compared. What is held beneath
	 * stays. -DER_NONEXIST: that version is not seen there any more; -DER_INPROGRESS: an intent
	 * is about to change it. A part of a single value may be removed instead (iod_size 0). */
	bool repair;
	uint64_t repair_at; /* the epoch at which that version is seen; 0: the newest */
	uint64_t
	    base; /* updates: not 0 makes it a patch of the version of this epoch (vos_patch.h) */
	/* updates: may take what is kept for giving space back: when it is entered, more is free */
	bool gives_back;
	/* updates: nobody knows the bytes that belong here. Where that version is not here already,
	 * it is stored as a damaged value, and reported as one: repairs may find them later.
	 * Without checksums it replaces that version, and fetches get -DER_DATA_LOSS. */
	bool lost;
	/* updates: one of many that are held at a time, and together too large for the cache */
	bool uncached;
	bool stages; /* updates: it will be staged, and stored later or never (vos_staged.h) */
	const struct vos_order *order; /* NULL = plain */
};

/*
 * Update in two steps, so that data can be pulled from the client straight into its destination:
 * begin checks arguments and reserves space (-DER_NOSPACE), and yields buffers to fill; end writes,
 * commits and waits until durable, checking conditions (-DER_EXIST / -DER_NONEXIST) at commit. Of
 * the heap only data of 16 KiB and more are reserved: others can still meet -DER_NOSPACE at the
 * end. Abandon with vos_update_cancel. An iod with iod_size 0 punches the value or the extents and
 * has no buffer.
 */
struct vos_update;
int co_fn vos_update_begin(struct vos_cont *cont, const struct vos_io *io,
			   struct vos_update **ret_up);
/* Buffers of iod i in the order of its records; total length = sum of its extents * iod_size. */
const struct iovec *vos_update_iov(struct vos_update *up, uint32_t iod_idx, uint32_t *ret_nr);
/* Replace the epoch given at begin: for callers that choose it when the data has arrived. Before
 * end. */
void vos_update_set_epoch(struct vos_update *up, uint64_t epoch);
/* The data are there: compare them now, not in vos_update_end(), with the checksums that came with
 * them. -DER_CSUM as there; the update is still the caller's. */
int co_fn vos_update_check(struct vos_update *up);
/* -DER_CSUM: the data do not agree with the checksums that came with them. -DER_REC2BIG: it would
 * change more than one log record can hold, as README.md says under "Limits"; -DER_AGAIN: only
 * until a snapshot is taken. */
[[nodiscard]] int co_fn vos_update_end(struct vos_update *up); /* frees up in every case */
void vos_update_cancel(struct vos_update *up);
/* Would the conditions hold at its epoch? Nothing is changed or remembered by that. 0, -DER_EXIST,
 * -DER_NONEXIST; -DER_INPROGRESS: an intent decides that (order: without flags, to learn which). */
int co_fn vos_update_would(struct vos_update *up, const struct vos_order *order);

/*
 * Fetch: begin finds the data visible at the epoch and has it in memory; the pieces stay pinned
 * until end. Piece with iov_base == NULL: a hole (nothing written, or punched), iov_len its length.
 */
struct vos_fetch;
enum {
	VOS_FETCH_SIZE_ONLY = 1, /* no data, only record sizes */
	VOS_FETCH_NEED_RECX = 2, /* also report the extents that exist */
	VOS_FETCH_NEED_SUMS = 4, /* also give checksums of what is returned */
	VOS_FETCH_VERSION = 8,   /* what is kept, whether or not history is complete there */
	VOS_FETCH_DISTRUST =
	    16,              /* what memory holds of the device is not believed: read it again */
	VOS_FETCH_PART = 32, /* of single values of which a part is kept: that; else no data */
	VOS_FETCH_HINT = 64, /* what is seen may still get lost: nothing is waited for */
	/* With VOS_FETCH_NEED_SUMS: only the writer's, zeros for others; none if all would be. */
	VOS_FETCH_STORED_SUMS = 128,
	/* Before it looks, others may run while the processor fetches its part of the index. The
	 * caller's handle of the container must stay open meanwhile. */
	VOS_FETCH_ASIDE = 256,
	/* A single value counts only if it is of that very epoch. An older one is not read. */
	VOS_FETCH_EXACT = 512,
	/* With VOS_FETCH_NEED_SUMS: whoever gets the data compares it, and asks again with
	 * VOS_FETCH_DISTRUST if it differs. VOS then leaves to it the blocks that come with
	 * the writer's checksums. */
	VOS_FETCH_READER_CHECKS = 1024,
};
/* -DER_CSUM: a value is damaged or its blocks cannot be read; it is reported (vos_pool_on_csum).
 * -DER_OVERFLOW: the extents of an iod have more bytes than 64 bits count; of VOS_FETCH_SIZE_ONLY
 * they may. */
int co_fn vos_fetch_begin(struct vos_cont *cont, const struct vos_io *io, uint32_t flags,
			  struct vos_fetch **ret_f);
/* Record size of iod i: 0 = nothing there. For SINGLE the value's size. */
uint64_t vos_fetch_size(const struct vos_fetch *f, uint32_t iod_idx);
/* Epoch of the version of a single value; 0 = nothing there. */
uint64_t vos_fetch_epoch(const struct vos_fetch *f, uint32_t iod_idx);
const struct iovec *vos_fetch_iov(const struct vos_fetch *f, uint32_t iod_idx, uint32_t *ret_nr);
const daos_recx_t *vos_fetch_recxs(const struct vos_fetch *f, uint32_t iod_idx, uint32_t *ret_nr);
/* With VOS_FETCH_NEED_SUMS: one checksum for each chunk that each extent asked for touches, over
 * what of it is returned, holes left out (all holes: zeros); a single value has one. *ret_bytes 0:
 * the container has none. Those made by who wrote the value are passed on where an extent asked for
 * has the whole of what they cover; the others are computed from data that were checked, at the
 * first call. Those of the iods lie one behind the other. */
const uint8_t *vos_fetch_sums(struct vos_fetch *f, uint32_t iod_idx, uint32_t *ret_bytes);
/* Compute them before that; yield: letting others run in between, who may send the data meanwhile.
 */
void co_fn vos_fetch_sums_make(struct vos_fetch *f, bool yield);
void vos_fetch_end(struct vos_fetch *f);

/* Punch an object shard (dkey NULL), a dkey (akey_nr 0) or akeys. cond_flags: DAOS_COND_PUNCH.
 * Later updates revive. */
[[nodiscard]] int co_fn vos_punch(struct vos_cont *cont, const struct vos_oid *oid, uint64_t epoch,
				  uint64_t cond_flags, const daos_key_t *dkey,
				  const daos_key_t *akeys, uint32_t akey_nr,
				  const struct vos_opid *opid);

/* The same with an order (NULL = plain). */
[[nodiscard]] int co_fn vos_punch_ordered(struct vos_cont *cont, const struct vos_oid *oid,
					  uint64_t epoch, uint64_t cond_flags,
					  const daos_key_t *dkey, const daos_key_t *akeys,
					  uint32_t akey_nr, const struct vos_opid *opid,
					  const struct vos_order *order);
/* As vos_update_would(). */
int co_fn vos_punch_would(struct vos_cont *cont, const struct vos_oid *oid, uint64_t epoch,
			  uint64_t cond_flags, const daos_key_t *dkey, const daos_key_t *akeys,
			  uint32_t akey_nr, const struct vos_order *order);

/* --- listing --- */
enum vos_list_kind {
	VOS_LIST_OBJ,    /* objects of the container */
	VOS_LIST_DKEY,   /* of one object shard */
	VOS_LIST_AKEY,   /* of one dkey */
	VOS_LIST_RECX,   /* extents of one akey, ascending (or descending) by index */
	VOS_LIST_SINGLE, /* the visible single value of one akey */
};
struct vos_entry {
	struct vos_oid oid; /* OBJ */
	const void *key;    /* DKEY, AKEY: valid during the callback */
	uint32_t key_len;
	daos_recx_t recx;  /* RECX */
	uint64_t rec_size; /* RECX, SINGLE */
	uint64_t epoch;    /* of the version shown, or newest update for keys */
};
/* Position of a listing: opaque, survives concurrent changes, portable between calls and processes
 * (goes to the client inside daos_anchor_t). All zeros = start. */
struct vos_anchor {
	uint8_t state; /* 0 start, 1 inside, 2 end */
	uint8_t len;
	uint8_t bytes[94];
};
enum { VOS_ANCHOR_START = 0, VOS_ANCHOR_INSIDE = 1, VOS_ANCHOR_END = 2 };
/* A position of VOS_LIST_RECX: from record idx on (descending: below it). */
void vos_anchor_set_u64(struct vos_anchor *anchor, uint64_t idx);
/* For VOS_LIST_OBJ: behind all shards of an object; id 0 = the start. */
void vos_anchor_after(struct vos_anchor *anchor, daos_obj_id_t id);
struct vos_list {
	enum vos_list_kind kind;
	struct vos_oid oid;            /* not for OBJ */
	uint64_t epoch;                /* read at, UINT64_MAX = latest */
	const daos_key_t *dkey;        /* AKEY, RECX, SINGLE */
	const daos_key_t *akey;        /* RECX, SINGLE */
	bool descending;               /* RECX only */
	const struct vos_order *order; /* NULL = plain */
	uint64_t skip_to;              /* keys that have not changed after it may be left out */
};
/* Calls fn for each visible entry after the anchor, in a stable order; fn returning non-zero stops
 * before consuming that entry (1: stop, return 0; negative: returned). Updates the anchor. fn must
 * not yield. A key that does not fit the anchor (long lexical keys) is kept by hash + prefix as
 * described in vos/README.md. */
int co_fn vos_list(struct vos_cont *cont, const struct vos_list *list, struct vos_anchor *anchor,
		   int (*fn)(const struct vos_entry *entry, void *arg), void *arg);

/*
 * For those who put listings of DKEY or AKEY of several shards together: the order in which keys
 * are shown, and the position behind a key, whether or not that is here. A position is good for
 * every shard, but for one behind a long lexical key, which a shard without that key does not find:
 * for such a one *ret_key is the key, if it was met here lately (its buffer to be freed), for
 * others it is empty.
 */
int vos_list_cmp(const struct vos_list *list, const daos_key_t *a, const daos_key_t *b);
int vos_anchor_behind(struct vos_cont *cont, const struct vos_list *list, const daos_key_t *key,
		      struct vos_anchor *ret_anchor);
int vos_anchor_long_key(const struct vos_cont *cont, const struct vos_list *list,
			const struct vos_anchor *anchor, daos_key_t *ret_key);
/* The position from which a key comes next, or what follows it if it is not there. A shard that
 * neither has nor remembers a long lexical key goes on at the first one with the same beginning. */
int vos_anchor_at(struct vos_cont *cont, const struct vos_list *list, const daos_key_t *key,
		  struct vos_anchor *ret_anchor);

/* Min/max queries as daos_obj_query_key: flags DAOS_GET_MAX/MIN | DAOS_GET_DKEY | AKEY | RECX.
 * Keys that are asked for must be integers, those that are named may be of any type.
 * -DER_NONEXIST when there is none. Without flags: only max_epoch. */
struct vos_query {
	struct vos_oid oid;
	uint64_t epoch;
	uint64_t flags;
	const daos_key_t *dkey;          /* unless DKEY is asked for */
	const daos_key_t *akey;          /* for RECX, unless AKEY is asked for */
	uint64_t found_dkey, found_akey; /* out, if asked for */
	daos_recx_t recx;                /* out */
	uint64_t max_epoch;              /* out: newest update of the object shard */
	const struct vos_order *order;   /* NULL = plain */
	/* Out if count_dkeys: the dkeys that have a value. UINT32_MAX: too many to count, or they
	 * are no integers. */
	uint64_t dkey_nr;
	bool count_dkeys;
};
int co_fn vos_query_key(struct vos_cont *cont, struct vos_query *q);
/* Newest epoch that changed the object shard (file mtime); intents are not looked at.
 * -DER_NONEXIST. */
int co_fn vos_obj_max_epoch(struct vos_cont *cont, const struct vos_oid *oid, uint64_t *ret_epoch);

/*
 * What reads must still find: everything visible at `floor` or later, and at each epoch of keep[]
 * (snapshots). Durable. A new container has floor UINT64_MAX and no keep: only the latest version
 * stays. A read at an epoch whose history is gone gets -DER_TX_RESTART, never wrong data. Lowering
 * the floor brings nothing back. What is set already costs nothing.
 */
[[nodiscard]] int co_fn vos_cont_set_keep(struct vos_cont *cont, uint64_t floor,
					  const uint64_t *keep, uint32_t keep_nr);

/* --- history --- */
/* Merge versions and reclaim space of everything not needed by a read at an epoch in keep[] or at
 * or above `below`, tombstones included; incremental: returns after about budget_ns with *ret_more
 * = true when there is more to do (call again with the same arguments). The caller vouches that
 * nothing at or below `below` is still to come: such updates and punches are refused with
 * -DER_TX_RESTART from then on (those that were in vos_update_end or vos_punch when the pass began
 * are not: it stays below them). keep[] replaces that of vos_cont_set_keep. */
int co_fn vos_aggregate(struct vos_cont *cont, uint64_t below, const uint64_t *keep,
			uint32_t keep_nr, uint64_t budget_ns, bool *ret_more);
/* The `below` of a pass that has begun and is not over; 0: there is none. */
uint64_t vos_aggregate_unfinished(const struct vos_cont *cont);
/* Drop the versions that were kept and that floor and keep[] of vos_cont_set_keep need no longer,
 * whatever their age: as if they had never been kept. Unlike aggregation it closes no epoch,
 * merges nothing and leaves tombstones. Incremental in the same way; costs nothing if these have
 * not changed since the last one, and the container stayed open. */
int co_fn vos_sweep(struct vos_cont *cont, uint64_t budget_ns, bool *ret_more);

/* --- checksums of values --- */
/* A value that does not agree with its checksum. Pointers are valid during the call. */
enum vos_csum_found {
	VOS_CSUM_UPDATE,
	VOS_CSUM_FETCH,
	VOS_CSUM_MERGE,
	VOS_CSUM_SCRUB,
	VOS_CSUM_INDEX, /* scrubbed: metadata of the object; no value is named */
};
struct vos_csum_event {
	enum vos_csum_found found; /* UPDATE: it came so; nothing is stored */
	uuid_t cont;
	struct vos_oid oid;
	daos_key_t dkey, akey;
	bool unreadable;  /* the device refuses a block of it; else its checksum does not agree */
	bool single;      /* a single value; else recx */
	daos_recx_t recx; /* records under the checksum */
	uint64_t epoch;   /* of the version; UPDATE: 0 */
	bool nvme;        /* where it lies: a byte of the data device, or an offset of the heap */
	uint64_t dev_off;
};
/* A key for a log line: what cannot be printed as \xNN, cut off where it is long. */
const char *vos_key_text(const daos_key_t *key, char *text, size_t max);
/* fn is called, besides a log line, for each find. It must not yield. */
void vos_pool_on_csum(struct vos_pool *pool, void (*fn)(const struct vos_csum_event *ev, void *arg),
		      void *arg);
struct vos_csum_stats {
	uint64_t made_bytes;    /* of data whose checksums were computed */
	uint64_t checked_bytes; /* compared, scrubbing aside */
	uint64_t trusted_bytes; /* read from cache memory that had been checked */
	uint64_t bad_nr;        /* finds, scrubbing aside */
	uint64_t scrub_bytes, scrub_sum_nr, scrub_bad_nr;
};
void vos_pool_csum_stats(const struct vos_pool *pool, struct vos_csum_stats *ret_stats);

/* What of a damaged value can be made good: records that a read finds in that very version. */
#define VOS_DAMAGE_KEPT UINT64_MAX
struct vos_damage { /* as in the event */
	struct vos_oid oid;
	daos_key_t dkey, akey;
	bool single;
	daos_recx_t recx;
	uint64_t epoch;
	/* Of the read. 0: the newest epoch. VOS_DAMAGE_KEPT: the first kept one from the version's
	 * on, which sees the most of it. At any other it finds what is held there. */
	uint64_t at;
};
enum { VOS_DAMAGE_PARTS_MAX = 16 };
struct vos_damage_seen {
	uint32_t nr;                             /* 0: nothing; a single value: 1 */
	daos_recx_t recxs[VOS_DAMAGE_PARTS_MAX]; /* not of a single value */
	bool more;                               /* there are more parts */
	uint64_t rec_size;                       /* or of the single value */
	uint32_t whole;                          /* that is a part of one of so many bytes */
	uint16_t op_nr;                          /* the highest of them */
	uint64_t at;                             /* for vos_io.repair_at */
};
int co_fn vos_damage_look(struct vos_cont *cont, const struct vos_damage *d,
			  struct vos_damage_seen *ret_seen);
/* Are these the records that an array had at epoch, some of which are damaged here? Of those under
 * one checksum either all that are given agree with what is stored, or with them the checksum does.
 * -DER_CSUM: no. -DER_NONEXIST: that cannot be told, or not all of them are here. */
struct vos_range;
int co_fn vos_damage_agrees(struct vos_cont *cont, const struct vos_range *range, uint64_t epoch,
			    uint32_t rec_size, const uint8_t *data);

/*
 * Scrubbing: compares all that a container stores, old versions included, with its checksums; what
 * is in blocks is read from the device, not from the cache. Finds are reported as above and do not
 * end it, nor do damaged metadata: what is beneath them is passed over. (-DER_CSUM: those are of
 * the container itself.) A step compares about max_bytes (at least one value) and leaves the loop
 * to others between reads; the caller sleeps between steps as its rate demands. *ret_more false:
 * the walk is over; another step begins a new one. Holds a reference to the container.
 */
struct vos_scrub;
int vos_scrub_create(struct vos_cont *cont, struct vos_scrub **ret_scrub);
int co_fn vos_scrub_step(struct vos_scrub *scrub, uint64_t max_bytes, uint64_t *ret_bytes,
			 bool *ret_more);
void vos_scrub_destroy(struct vos_scrub *scrub);
/* The object that it has come to, and for a new one the object to begin with. */
struct vos_oid vos_scrub_at(const struct vos_scrub *scrub);
int vos_scrub_seek(struct vos_scrub *scrub, const struct vos_oid *oid);
/* A position that the pool stores for its caller. Zeros at first. */
struct vos_scrub_pos {
	uint32_t stage, page, lost;
	uint64_t bytes;
	uuid_t cont;
	struct vos_oid oid;
};
void vos_scrub_pos_get(const struct vos_pool *pool, struct vos_scrub_pos *ret_pos);
int co_fn vos_scrub_pos_set(struct vos_pool *pool, const struct vos_scrub_pos *pos);
/*
 * The same for the pages of the metadata tier: about max_bytes of them, from *pos (0 at first) on.
 * What is damaged there and whole in memory is written again; *ret_bad_nr: damaged pages that are
 * not. *pos 0: it was the last step.
 */
int co_fn vos_pool_scrub(struct vos_pool *pool, uint64_t max_bytes, uint32_t *pos,
			 uint64_t *ret_bytes, uint32_t *ret_bad_nr);
/* fn is told each time that somebody, scrubbing too, meets such a page. Must not yield. */
void vos_pool_on_damage(struct vos_pool *pool, void (*fn)(void *arg), void *arg);
/* Can all metadata be read that more than one object needs? -DER_CSUM: no. It takes a lookup for
 * each object; -DER_CANCELED when wanted(), which is asked now and then, says false. */
int co_fn vos_common_check(struct vos_pool *pool, bool (*wanted)(void *arg), void *arg);

/*
 * An object shard with a damaged index, replaced by a copy of what others have:
 *
 *	vos_anew_begin()		*ret_beside: where the copy is written, with VOS_ORDER_ANEW
 *	changes = vos_anew_changes()	then have in it all that the object has by now
 *	vos_anew_take(changes)		-DER_AGAIN: it was changed meanwhile, the copy needs more
 *	vos_anew_close()		it is changed all the time: from now on nobody begins a
 *					change of it (-DER_AGAIN of vos_dtx_prepare())
 *	vos_anew_end()			in every case
 *
 * -DER_BUSY: one at a time in a container. Meanwhile nothing of the object can be held
 * (vos_hold_at).
 */
int co_fn vos_anew_begin(struct vos_cont *cont, const struct vos_oid *oid,
			 struct vos_oid *ret_beside);
bool vos_anew_is(const struct vos_oid *beside);
/* The object's own shard, also of what stands beside it. */
uint32_t vos_anew_shard(const struct vos_oid *oid);
uint64_t vos_anew_changes(const struct vos_cont *cont);
int co_fn vos_anew_take(struct vos_cont *cont, uint64_t changes);
void vos_anew_close(struct vos_cont *cont);
void co_fn vos_anew_end(struct vos_cont *cont);
/* Delete an object shard with all its history, whatever snapshots keep. Nobody may use the shard or
 * aggregate the container meanwhile. A crash leaves a part of it. */
int co_fn vos_obj_drop(struct vos_cont *cont, const struct vos_oid *oid);
/* Versions were entered below what was aggregated (VOS_ORDER_ANEW): the next pass looks at
 * everything again. Nobody may aggregate the container meanwhile. */
int co_fn vos_aggregate_again(struct vos_cont *cont);
/* Can all of the object's index be read? -DER_CSUM: no. */
int co_fn vos_obj_check(struct vos_cont *cont, const struct vos_oid *oid);

/* --- transactions over several keys --- */

enum vos_op_kind { VOS_OP_UPDATE, VOS_OP_PUNCH };

/* One change of a transaction. Those of one transaction have one epoch and are ordered by op_nr;
 * conditions see what operations before them in the array did. */
struct vos_op {
	enum vos_op_kind kind;
	uint16_t op_nr;
	/* UPDATE: from vos_update_begin, filled. Its epoch, op_nr, opid and order are not looked
	 * at. Freed, and NULL, when the call returns 0, and perhaps when the log has failed;
	 * otherwise still the caller's, to try again or to cancel. */
	struct vos_update *up;
	/* An intent of the one who decides (vos_dtx_prepare). Reads of the latest state pass over
	 * it until vos_dtx_unled(). `up` stays the caller's, to be canceled when nobody needs its
	 * buffers any more. */
	bool led;
	/* PUNCH: as for vos_punch */
	struct vos_oid oid;
	uint64_t cond_flags;
	const daos_key_t *dkey;
	const daos_key_t *akeys;
	uint32_t akey_nr;
};

/* Do all of them, or none, at one epoch. opid and order may be NULL. */
[[nodiscard]] int co_fn vos_apply(struct vos_cont *cont, uint64_t epoch, struct vos_op *ops,
				  uint32_t op_nr, const struct vos_opid *opid,
				  const struct vos_order *order);

/* What a transaction read: an object shard (dkey NULL: its dkeys), a dkey (no akeys) or akeys. */
struct vos_read {
	struct vos_oid oid;
	const daos_key_t *dkey;
	const daos_key_t *akeys;
	uint32_t akey_nr;
	bool fence; /* another replica looks for changes: here only timestamps and intents count */
};
/*
 * Would reads that were done at `since` see the same at `at`, and is it certain to stay so? Raises
 * read timestamps to `at` in the name of order->self. -DER_TX_RESTART: something changed (or that
 * cannot be told any more); -DER_INPROGRESS: an intent at or below `at` stands in the way.
 */
int co_fn vos_unchanged(struct vos_cont *cont, const struct vos_read *reads, uint32_t nr,
			uint64_t since, uint64_t at, const struct vos_order *order);

/* --- intents ---
 *
 * An intent is a transaction that is durable here, with its data, and not decided. It is kept
 * beside the index: what reads see is the index alone, and a read, listing, query or condition that
 * an intent at or below its epoch could change gets -DER_INPROGRESS, which names it. */

enum vos_dtx_state {
	VOS_DTX_UNKNOWN = 0,
	VOS_DTX_PREPARED = 1,
	VOS_DTX_COMMITTED = 2, /* or recorded as done by a plain operation with this identity */
	VOS_DTX_ABORTED = 3,
	VOS_DTX_FORGOTTEN = 4, /* below the client's mark: it has had its answer */
};

/*
 * Check the operations (order as with VOS_ORDER_WRITE, conditions with VOS_ORDER_READ, room for the
 * commit) and keep them as an intent; durable when it returns 0. part: what the caller wants to
 * find again (participants). low_seq: the client's mark, as in struct vos_opid. An older attempt of
 * the same id is replaced. conflict may be NULL. -DER_TX_RESTART, -DER_INPROGRESS: see *conflict;
 * -DER_EXIST, -DER_NONEXIST: conditions; -DER_ALREADY: this attempt is prepared, or the transaction
 * committed; -DER_STALE: a newer attempt is known, this one was aborted, or it is below the mark.
 */
[[nodiscard]] int co_fn vos_dtx_prepare(struct vos_cont *cont, const struct vos_dtx_ref *ref,
					uint64_t low_seq, const void *part, uint32_t part_len,
					struct vos_op *ops, uint32_t op_nr,
					struct vos_conflict *conflict);
/* Turn a prepared attempt into a newer one at another epoch; its data stay. As a fresh prepare;
 * -DER_NONEXIST: `from` is not prepared. */
int co_fn vos_dtx_move(struct vos_cont *cont, const struct vos_dtx_ref *from,
		       const struct vos_dtx_ref *to, struct vos_conflict *conflict);
/*
 * Enter a prepared attempt into the index, at ref->epoch (0 = that of the intent; not below it: the
 * caller then vouches for conditions and order). Never fails for want of space. The same
 * transaction records the id as done, like the identity of a plain operation; that is all that is
 * remembered. 0 too when the id is recorded so already. -DER_NONEXIST: unknown; -DER_MISMATCH:
 * another attempt is prepared, or it was aborted; -DER_STALE: below the mark, and nothing is
 * prepared.
 */
[[nodiscard]] int co_fn vos_dtx_commit(struct vos_cont *cont, const struct vos_dtx_ref *ref);
/* The same, but returns when readers see it: for who knows that it cannot get lost any more, since
 * everybody holds it, or has committed it. After a crash the intent may be there again. */
int co_fn vos_dtx_enter(struct vos_cont *cont, const struct vos_dtx_ref *ref);
/* Wait until nothing that was entered so far comes back as an intent. */
[[nodiscard]] int co_fn vos_dtx_sync(struct vos_cont *cont);
/* Nobody is deciding it any more, if it is still there (struct vos_op, led). */
void vos_dtx_unled(struct vos_cont *cont, const struct vos_dtx_id *id);
/* Drop attempts up to this one and refuse them from now on, whether one is prepared here or not. 0
 * too when a newer attempt is prepared, which stays. -DER_MISMATCH: committed. Never fails for want
 * of space: in a full heap it is refused for 20 s at least, while the pool is open; -DER_AGAIN if
 * there are too many of those, and nothing is prepared. */
[[nodiscard]] int co_fn vos_dtx_abort(struct vos_cont *cont, const struct vos_dtx_ref *ref);

/* What an intent touches. */
struct vos_dtx_key {
	struct vos_oid oid;
	const void *dkey; /* NULL: the object is punched */
	uint32_t dkey_len;
	uint32_t akey_len;
	const void *akey; /* NULL: the dkey is punched */
	bool punch;
	uint32_t recx_nr; /* 0: all of the value */
	const daos_recx_t *recx;
	uint64_t rec_size; /* 0: nothing is written into an array */
};
struct vos_dtx_info {
	struct vos_dtx_ref ref; /* epoch: of the intent, or the time of the abort */
	enum vos_dtx_state state;
	/* PREPARED; in callbacks only */
	const void *part;
	uint32_t part_len;
	uint32_t key_nr;
	const struct vos_dtx_key *keys;
	bool given_up; /* by vos_dtx_unled(), since the container was opened */
};
/* UNKNOWN is an answer, not an error. */
int co_fn vos_dtx_status(struct vos_cont *cont, const struct vos_dtx_id *id,
			 struct vos_dtx_info *ret_info);
/* What is prepared and what was aborted, after *after (NULL or zeros: all) in order of ids; states:
 * a mask of 1 << state, 0 = both. fn as in vos_list; *after follows. */
int co_fn vos_dtx_list(struct vos_cont *cont, uint32_t states, struct vos_dtx_id *after,
		       int (*fn)(const struct vos_dtx_info *info, void *arg), void *arg);
/* Epoch of the oldest intent; UINT64_MAX = none. */
uint64_t vos_dtx_oldest(const struct vos_cont *cont);
/* From now on changes at or below epoch are refused in this container (-DER_TX_RESTART), as if all
 * of it had been read there (snapshots): those with an order, those without, and those that had
 * their epoch already and were on their way. Commits of intents and replays are not. Volatile. */
void vos_cont_read_floor(struct vos_cont *cont, uint64_t epoch);

/* Below this epoch versions may have been dropped: reads are answered only where nothing changed
 * since. A copy is told of its origin's. */
uint64_t vos_cont_exact_from(const struct vos_cont *cont);
int co_fn vos_cont_set_exact_from(struct vos_cont *cont, uint64_t epoch);
/* The highest epoch that was committed in the container, or 0. */
uint64_t vos_cont_newest(const struct vos_cont *cont);
/* Has everything here been aggregated, with nothing written since? (Also across restarts.) */
bool vos_cont_settled(const struct vos_cont *cont);

/* --- changes between epochs, for copies elsewhere --- */

struct vos_epoch_op {
	uint64_t epoch;
	uint32_t op; /* number within a transaction */
};
/* What to report: changes in (lo, hi]; lo 0: everything there is, hi UINT64_MAX: up to now. Levels
 * as in vos_list. */
struct vos_changes {
	enum vos_list_kind kind;
	struct vos_oid oid; /* not for OBJ */
	uint64_t lo, hi;
	const daos_key_t *dkey; /* AKEY, RECX, SINGLE */
	const daos_key_t *akey; /* RECX, SINGLE */
	const struct vos_order *order;
	uint64_t until_ns; /* not 0: the call may return then, before its anchor is at the end */
	uint64_t skip_to;  /* above lo: keys that have not changed after it may be left out */
};
/* One of them; pointers are valid during the callback. */
struct vos_change {
	struct vos_oid oid;
	const void *key; /* DKEY, AKEY */
	uint32_t key_len;
	uint32_t punch_nr; /* OBJ, DKEY, AKEY: its punches, newest first */
	const struct vos_epoch_op *punch;
	uint64_t chg_epoch;     /* OBJ, DKEY, AKEY: of the newest change, also if above hi */
	bool single, array;     /* AKEY: what it holds (neither: nothing); SINGLE, RECX */
	bool punched;           /* SINGLE, RECX: nothing is there from this version on */
	struct vos_epoch_op at; /* SINGLE, RECX: of the version */
	bool kept;              /* RECX: held until vos_release() */
	bool pins;              /* RECX: written with VOS_HOLD_HIDDEN */
	uint64_t kept_below; /* RECX: the epoch of the next older version if that is kept, or 0 */
	daos_recx_t recx;    /* RECX */
	uint64_t rec_size;   /* SINGLE: bytes of the value; RECX: of a record */
	uint32_t whole;      /* SINGLE: not 0: they are a part of a value of so many bytes */
};
/*
 * Calls fn for each key that changed in the range (those that did not are passed over without a
 * look at what is beneath) or for each version of a value in it; fn and anchor as in vos_list. All
 * of it, done elsewhere in any order as updates and punches of these epochs and numbers, gives what
 * is here at hi. Data: vos_fetch_begin with VOS_FETCH_VERSION at the version's epoch.
 * -DER_TX_RESTART: an aggregation has passed lo (only everything, lo = 0, can be reported), or hi
 * cannot be read any more.
 */
int co_fn vos_changes(struct vos_cont *cont, const struct vos_changes *q, struct vos_anchor *anchor,
		      int (*fn)(const struct vos_change *change, void *arg), void *arg);

/* --- data members of erasure-coded objects (README.md, "Pinned versions") --- */

/* Records [idx, idx + nr) of an array. */
struct vos_range {
	struct vos_oid oid;
	const daos_key_t *dkey;
	const daos_key_t *akey;
	daos_recx_t recx;
};
/*
 * Parity will be computed from the range as it is at epoch: updates with VOS_HOLD_HIDDEN leave that
 * from now on. Nothing at or below epoch may still come. Durable. -DER_AGAIN: something there is
 * newer already, and what it has hidden may be gone; or the object is made anew. Extents beside a
 * hole in the range are pinned at once, so that they do not merge with later writes.
 */
int co_fn vos_hold_at(struct vos_cont *cont, const struct vos_range *range, uint64_t epoch);
/*
 * Of what updates with `hold` have hidden in the range, release all that is hidden at epoch and
 * was not the newest version at one of needed[] (ascending): from then on it is kept as long as
 * floor and keep need it, like everything else, and goes at once if they do not. Extents that reach
 * beyond the range are left alone. Durable.
 */
int co_fn vos_release(struct vos_cont *cont, const struct vos_range *range, uint64_t epoch,
		      const uint64_t *needed, uint32_t needed_nr);

/* Could vos_release() find a pinned version there? It says yes where it would have to read the
 * disk. */
bool vos_has_older(struct vos_cont *cont, const struct vos_range *range);

/* A part of a range, as large as possible, with one newest version. */
struct vos_part {
	daos_recx_t recx;
	uint64_t epoch; /* of the version, or of the punch */
	uint64_t rec_size;
	uint32_t op; /* of its first record; only from vos_since() */
	bool hole;   /* punched, as an extent or with a key above it */
};
/*
 * The parts of a range whose newest version (or punch) at or below hi is newer than lo, ascending;
 * what is missing between them has not changed since lo. At most max_nr of them (0: all), then more
 * may follow behind the last. *ret_parts: to be freed. order as in vos_fetch_begin.
 * -DER_TX_RESTART: hi cannot be read any more.
 */
int co_fn vos_since(struct vos_cont *cont, const struct vos_range *range, uint64_t lo, uint64_t hi,
		    uint32_t max_nr, const struct vos_order *order, struct vos_part **ret_parts,
		    uint32_t *ret_nr);
/* The first of these records that were written or punched at that very epoch, if that is still kept
 * (whether or not the history around it is). -DER_NONEXIST. */
int co_fn vos_first_at(struct vos_cont *cont, const struct vos_range *range, uint64_t epoch,
		       const struct vos_order *order, struct vos_part *ret_part);
/* All such parts. *ret_parts: to be freed. */
int co_fn vos_all_at(struct vos_cont *cont, const struct vos_range *range, uint64_t epoch,
		     const struct vos_order *order, struct vos_part **ret_parts, uint32_t *ret_nr);
/* Were all these records written by one update at epoch, and is that still kept (whether or not the
 * history around it is)? -DER_NONEXIST. */
int co_fn vos_written_at(struct vos_cont *cont, const struct vos_range *range, uint64_t epoch,
			 const struct vos_order *order);
/* The epochs of vos_cont_set_keep or vos_aggregate, ascending; good until the next yield. */
const uint64_t *vos_cont_kept(const struct vos_cont *cont, uint32_t *ret_nr);
/* An epoch that a pool with the index of changes stores for EC aggregation. It is 0 for another
 * layout and after vos_anew_take(), and it stays below all intents. */
uint64_t vos_pool_folded(const struct vos_pool *pool, uint32_t layout_ver);
int co_fn vos_pool_set_folded(struct vos_pool *pool, uint32_t layout_ver, uint64_t epoch);
/* The floor of vos_cont_set_keep. */
uint64_t vos_cont_floor(const struct vos_cont *cont);

/* --- identities, for copies elsewhere --- */

/* Some identities of a client, as they are stored (vos_opid.c). */
struct vos_ids {
	uint64_t client[2];
	uint64_t window;
	uint8_t record[64];
};
enum { VOS_IDS_POS = 24 };
/* The next ones after pos (zeros: from the beginning), at most max; 0 of them: that was all. */
int co_fn vos_ids_list(struct vos_cont *cont, uint8_t pos[VOS_IDS_POS], struct vos_ids *ids,
		       uint32_t max, uint32_t *ret_nr);
/* Take them for done here too, but those that are here as intents. epoch: of about now. Not waited
 * for until durable: what is made durable later comes after it. */
int co_fn vos_ids_merge(struct vos_cont *cont, const struct vos_ids *ids, uint64_t epoch);
/* An operation that changes nothing here was done at epoch. Durable on return. -DER_ALREADY. */
int co_fn vos_ids_note(struct vos_cont *cont, const struct vos_opid *id, uint64_t epoch);

/* --- checks --- */
/* Check every invariant of everything in the pool, and that heap and blocks hold exactly what is
 * referenced. No update may be under way. 0, or -DER_CSUM with a logged line for each finding. */
int co_fn vos_pool_verify(struct vos_pool *pool);
/* Wait until the background has nothing left to reclaim. */
void co_fn vos_pool_settle(struct vos_pool *pool);

#endif
