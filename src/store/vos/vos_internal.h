/* Private to VOS: what its files share. */
#ifndef STORE_VOS_INTERNAL_H
#define STORE_VOS_INTERNAL_H

#include <stdint.h>
#include <string.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/htable.h"
#include "base/list.h"
#include "base/mem.h"
#include "runtime/co.h"
#include "runtime/xs.h"
#include "runtime/fair.h"
#include "store/dev/dev.h"
#include "store/heap/heap.h"
#include "store/space/data.h"
#include "store/space/space.h"
#include "store/tree/btree.h"
#include "store/vos/usage/vos_usage.h"
#include "store/vos/integrity/vos_csum.h"
#include "store/vos/vos_format.h"
#include "store/vos/index/vos_krec.h"

enum {
	VOS_DATA_THRESH = 4096,
	/* Smaller values, like the attributes of a file, stay in the heap however scarce it is. */
	VOS_SCARCE_THRESH_MIN = 512,
	VOS_KEY_LEN_MAX = 65535,
	VOS_OPID_PLACES = 512,
	VOS_CACHE_SLOTS = 4096,
	VOS_CACHE_KEY = 40,
	VOS_CACHE_TX = 16,
	VOS_LONG_KEYS = 64,
	/* Largest single allocation of inline data; more is cut into several. */
	VOS_INLINE_MAX = 512 << 10,
	/* Inline bytes one update can carry: its log record must hold them. */
	VOS_UPDATE_INLINE_MAX = HEAP_TX_LOG_MAX - (320 << 10),
	/* Operations that move more than this through the NVMe tier use memory of their own. */
	VOS_VIEWED_MAX = DATA_VIEW_BLOCKS_MAX * SPACE_BLOCK,
	/* Inline data larger than this is shared when a segment is split, smaller is copied. */
	VOS_COPY_MAX = 4096,
	/* So is all once a transaction has logged this much: each of many cuts would copy the rest.
	 */
	VOS_COPY_LOG_MAX = HEAP_TX_LOG_MAX / 16,
	VOS_PIECE_BYTES_MAX = DATA_VIEW_BLOCKS_MAX * SPACE_BLOCK,
	/* Checksums of one piece, so that to cut it copies little. */
	VOS_PIECE_SUMS_MAX = 8192,
	/* Versions behind the newest one without an index (vos_hist.c). */
	VOS_HIST_LIST = 8,
	/* Records looked at between two yields of a listing. */
	VOS_LIST_TURN = 512,
};

/* Order of versions and punches. {0, 0} is before everything. */
struct vos_ord {
	uint64_t epoch;
	uint32_t op;
};

static inline int
vos_ord_cmp(struct vos_ord a, struct vos_ord b)
{
	if (a.epoch != b.epoch)
		return a.epoch < b.epoch ? -1 : 1;
	return a.op < b.op ? -1 : a.op > b.op;
}

/* --- pool and container ---------------------------------------------------------------- */

/* Finds the records of recently used objects and dkeys without walking trees (vos_cache.c). */
struct vos_cache_ent {
	uint64_t cont_id; /* 0 = empty */
	struct vos_oid oid;
	uint64_t obj;
	uint64_t dkey; /* 0: entry of the object alone */
	uint16_t key_len;
	uint8_t key[VOS_CACHE_KEY];
};

struct vos_reclaim_job;
struct vos_ts_table;
struct vos_intents;

/* A long key at which a listing stopped (vos_anchor.c). */
struct vos_long_key {
	uint64_t hash[2];
	uint8_t *buf;
	uint32_t len;
};

/* Destroyed containers with damaged metadata, which stay as far as they cannot be reached: not
 * looked at again until the pool is opened next. */
enum { VOS_LEFT_MAX = 16 };
struct vos_left {
	uint64_t off[VOS_LEFT_MAX];
	uint32_t nr;
};

/* The counters that have changed since they were last read (usage/vos_usage.c). */
enum { VOS_NOTED_NR = 8 };
struct vos_usage_notes {
	struct vos_usage_note *v;
	uint32_t nr, cap;
	uint64_t read_nr;
	bool complete;
	_Atomic bool *changed;
};

/* vos_entries_watch(), with the changes of the running transaction. */
struct vos_entry_watch {
	vos_entry_fn fn;
	void *arg;
	struct vos_entry_note {
		struct vos_oid oid;
		int64_t change;
	} * v;
	uint32_t nr, cap;
};

struct vos_pool {
	struct dev_dir *dir;
	struct xs *xs;
	struct dev *dev_heap;
	struct dev *dev_wal;
	struct dev *dev_data;   /* NULL without an NVMe tier, so are space and data */
	struct dev *dev_writes; /* all writes to dev_data go through it */
	uint32_t stamp_slot;    /* the block that has the heap's stamp */
	struct heap *heap;
	struct space *space;
	struct data *data;
	struct vos_pool_df *df; /* pinned */
	uint64_t df_off;
	uint64_t max_epoch; /* ever committed */
	uint32_t data_thresh;
	bool mapped;  /* views are the data device's own memory */
	bool overlap; /* small data are written beside the log record that names them */
	/* extents that aggregation merged since the pool was opened */
	uint64_t merged_nr;
	uint64_t dead_bytes, dead_ns; /* as in struct vos_backlog */
	int64_t doubled_bytes;        /* of records whose first drop will leave nothing dead */
	bool overflows;               /* vos_pool_overflow_set() */
	bool log_from_tier;
	bool read_only;
	bool data_optional;
	struct list conts; /* open containers */
	struct htable conts_by_uuid;
	struct co_waitq cont_loaded;
	struct fair_mutex big;              /* held while an operation gathers more than one view */
	struct vos_opid_place *opid_places; /* VOS_OPID_PLACES, by client */
	uint64_t opid_moves; /* how often records of request ids may have changed places */
	struct vos_cache_ent *cache;
	uint8_t cache_asked[VOS_CACHE_SLOTS]; /* a hash of what was last found for each slot */
	struct vos_cache_ent *cache_tx[VOS_CACHE_TX]; /* filled by the transaction under way */
	uint32_t cache_tx_nr;                         /* may be more than there is room for */
	struct list update_free;                      /* contexts for reuse */
	struct list fetch_free;
	struct list staged; /* vos_staged.h */
	uint64_t staged_blk_nr;
	uint32_t large_nr, overlap_pause_nr; /* of updates (vos_update_write.c) */
	uint32_t update_free_nr;
	uint32_t fetch_free_nr;
	struct vos_long_key long_keys[VOS_LONG_KEYS]; /* a ring */
	uint32_t long_key_next;
	/* read timestamps (vos_ts.c) */
	struct vos_ts_table *ts; /* NULL until something is read with an order */
	uint64_t ts_floor;       /* all below was read, as far as is known */
	uint32_t ts_entries;
	uint64_t owner_seq;
	uint64_t arrival_nr; /* intents kept since it was opened */
	uint32_t slot_low;   /* no slot below it is free (vos_slot.c) */
	bool slots_damaged;  /* new intents go to the trees */
	/* aborts that found no room for a record (vos_refusal.c) */
	struct htable refusals;
	struct list refusals_by_age;
	/* background reclamation (vos_reclaim.c) */
	struct list reclaim, reclaim_long;
	uint32_t reclaim_credit; /* the work for the first queue since a step for the second */
	uint32_t reclaim_nr;
	uint64_t reclaim_bytes; /* the memory of those jobs */
	bool reclaim_running, reclaim_urgent;
	struct vos_left left;
	struct vos_compaction *compaction; /* under way */
	bool closing;
	struct co_waitq reclaim_gathering, reclaim_done;
	void (*failed_fn)(void *arg, int rc);
	void *failed_arg;
	int failed_rc; /* a device failed */
	/* checksums of values (vos_csum.c) */
	void (*csum_fn)(const struct vos_csum_event *ev, void *arg);
	void *csum_arg;
	struct vos_csum_stats csum_stats;
	struct vos_usage_notes notes;
	struct vos_entry_watch watch;
	struct vos_strays *strays; /* NULL: no rebuild is copying here (usage/vos_strays.c) */
	char name[64];
};

/* A change that has its epoch and is not committed yet: aggregation stays below it. */
struct vos_flight {
	struct list link;
	uint64_t epoch;
};

/* An object that is made anew (vos_anew.c). */
struct vos_anew {
	bool on;
	struct vos_oid oid;
	uint64_t changes; /* that somebody tried to make to it since */
	bool closed;      /* nobody begins any more */
};

struct vos_cont {
	struct list link;
	struct hnode node; /* in the table while link is in the list */
	struct list flights;
	struct list queries; /* that have paused (vos_query.c) */
	struct vos_pool *pool;
	struct vos_cont_df *df; /* pinned */
	uint64_t df_off;
	uint64_t id;
	uuid_t uuid;
	uint32_t refs;
	bool dead;    /* destroyed while open */
	bool loading; /* its intents are not known yet */
	bool deep;    /* a segment with a long history was split, or should have been */
	uint64_t *keep;
	uint32_t keep_nr;
	struct vos_intents *intents; /* NULL = none (vos_intent.c) */
	struct vos_intents *intents_spare;
	uint32_t aborting_nr; /* aborts of intents that may not be durable yet */
	uint64_t closed;      /* changes at or below are refused (vos_cont_read_floor); volatile */
	struct vos_trim *agg; /* aggregation under way */
	bool agg_running;
	struct vos_trim *sweep; /* under way */
	bool swept;             /* one has begun since the open, and since less is kept */
	bool sweep_queued;      /* a job for the whole container waits (vos_reclaim.c) */
	struct csum csum;       /* len 0: values have no checksums */
	uint32_t csum_chunk;
	struct vos_anew anew;
	uint64_t noted[VOS_NOTED_NR]; /* some of the pool's notes, to avoid duplicates */
};

/* Shard numbers from here on are of objects that stand beside others (vos_anew.c). Not the highest:
 * that is an ordinary shard (proto/object/obj_groups.h). */
enum { VOS_BESIDE = 1u << 31 };
static inline bool
vos_is_beside(const struct vos_oid *oid)
{
	return oid->shard >= VOS_BESIDE && oid->shard != UINT32_MAX;
}

/* Is there a copy of it in the making? */
static inline bool
vos_anew_of(const struct vos_cont *cont, const struct vos_oid *oid)
{
	const struct vos_oid *anew = &cont->anew.oid;

	return cont->anew.on && oid->id.lo == anew->id.lo && oid->id.hi == anew->id.hi &&
	       oid->shard == anew->shard;
}

/* Something of an object may change: queries that paused in it begin again. */
void vos_query_disturb(struct vos_cont *cont, const struct vos_oid *oid);

/* -DER_NO_HDL for a handle whose container was destroyed. */
static inline int
vos_cont_check(const struct vos_cont *cont)
{
	return cont->dead ? -DER_NO_HDL : 0;
}

/* Is it too late for a change at this epoch? */
static inline bool
vos_epoch_closed(const struct vos_cont *cont, uint64_t epoch, const struct vos_order *order)
{
	if (epoch <= cont->df->agg_epoch)
		return order == NULL || !(order->flags & VOS_ORDER_ANEW);
	return epoch <= cont->closed && (order == NULL || !(order->flags & VOS_ORDER_REPLAY));
}

/* Does a value of this size stay in the heap? Only what fits one allocation can. */
static inline bool
vos_goes_inline(const struct vos_cont *cont, uint64_t bytes)
{
	return cont->pool->space == NULL ||
	       (bytes < cont->pool->data_thresh && bytes <= VOS_INLINE_MAX &&
		(bytes < VOS_SCARCE_THRESH_MIN || bytes < vos_pool_data_thresh(cont->pool)));
}

static inline void
vos_flight_begin(struct vos_cont *cont, struct vos_flight *flight, uint64_t epoch)
{
	flight->epoch = epoch;
	list_push_back(&cont->flights, &flight->link);
}

static inline void
vos_flight_end(struct vos_flight *flight)
{
	list_del(&flight->link);
}

/* --- transactions ----------------------------------------------------------------------- */

/* A heap transaction of one operation and what it learned on the way. */
struct vos_tx {
	struct heap_tx *tx;
	struct heap *heap;
	struct vos_pool *pool;
	struct vos_cont *cont;
	struct vos_ord ord;   /* of the operation */
	uint64_t low_epoch;   /* history below was dropped */
	uint8_t hold;         /* enum vos_hold */
	int64_t shared_bytes; /* of what it has taken: in trees that many objects share */
	int64_t dead_bytes;   /* of the records that it drops, less the storage that it frees */
	int64_t
	    doubled_bytes; /* of the records that it gives a second version, in the same storage */
	/* Trimming only: aggregation below this epoch; 0 = by the container's floor. */
	uint64_t below;
};

/* Would a read that must still be answered see a version of epoch `ver` that is hidden from `next`
 * on? */
bool vos_needed(const struct vos_tx *t, uint64_t ver, uint64_t next);
/* Note that something of epoch `ver`, hidden from `next` on, was dropped: reads in between no
 * longer find it. */
static inline void
vos_dropped(struct vos_tx *t, uint64_t ver, uint64_t next)
{
	if (next > ver && next > t->low_epoch)
		t->low_epoch = next;
}

/*
 * The frame of every change: reserve, begin, fn, commit; on a missing page abort, load, again; when
 * the log reservation was too small, again with the largest. fn must not yield. Epochs are recorded
 * in the container. cont may be NULL. resv: heap space reserved earlier (used up), or NULL. On an
 * error waits until what fn saw is durable, so that the caller may tell of it.
 */
struct vos_tx_args {
	struct vos_pool *pool;
	struct vos_cont *cont;
	struct vos_ord ord;
	uint64_t log_bytes; /* 0 = default */
	uint64_t heap_bytes;
	uint32_t flags; /* heap_resv_flags */
	struct heap_resv *resv;
	bool trim;      /* reclamation: leaves max_epoch alone */
	uint64_t below; /* as in struct vos_tx */
	int (*fn)(struct vos_tx *t, void *arg);
	void *arg;
	bool wait;      /* until durable */
	bool certain;   /* see heap_tx_certain() */
	bool committed; /* out: true also when waiting failed */
	bool too_big;   /* out: -DER_NOSPACE because one log record cannot hold it */
	uint64_t lsn;   /* out, when committed */
};
int co_fn vos_tx_run(struct vos_tx_args *args);
/* The same as a whole call: refused when the container is gone, which is held meanwhile. */
int co_fn vos_tx_call(struct vos_tx_args *args);
/* The end of a call that looked, or changed something without waiting: what it tells must not be
 * taken back, so all that it may have seen becomes durable; lets go of the container, of which the
 * call was a user. rc: the call's result so far, which comes first. */
int co_fn vos_call_end(struct vos_cont *cont, int rc);
/* The same, unless order has VOS_ORDER_UNSYNCED. */
int co_fn vos_read_end(struct vos_cont *cont, const struct vos_order *order, int rc);
/* Last in a transaction that does without this frame: the container's record follows what it did.
 * max_epoch: as committed by it, or 0. */
int vos_cont_follow(struct vos_tx *t, uint64_t max_epoch);

/* --- containers (vos_cont.c) ------------------------------------------------------------ */

/* The offset of its record, which is in memory then. */
int vos_cont_find(struct vos_pool *pool, const uuid_t uuid, uint64_t *ret_off);
int co_fn vos_max_epoch_load(struct vos_pool *pool);
/* Checksum of the fields that do not change as long as the format does not. */
uint32_t vos_root_csum(const struct vos_pool_df *df);
/* A pass has ended that looked at everything up to *epoch, which may fall until the commit. */
int co_fn vos_cont_set_agg_done(struct vos_cont *cont, uint64_t *epoch);
/* Aggregation begins: refuse what is not above below, remember keep. */
int co_fn vos_cont_set_aggregated(struct vos_cont *cont, uint64_t below, const uint64_t *keep,
				  uint32_t keep_nr);

struct vos_piece;
struct vos_punches;
struct vos_seg;
struct vos_sv;

/* --- keys (vos_key.c) ------------------------------------------------------------------- */

static inline int
vos_key_check(enum btree_kind kind, const daos_key_t *in, struct vos_key *ret_key)
{
	if (in == NULL || in->iov_buf == NULL || in->iov_len == 0)
		return -DER_INVAL;
	if (in->iov_len > VOS_KEY_LEN_MAX)
		return -DER_KEY2BIG;
	if (kind == BTREE_UINT && in->iov_len != sizeof(uint64_t))
		return -DER_INVAL;
	ret_key->buf = in->iov_buf;
	ret_key->len = in->iov_len;
	return 0;
}

static inline struct btree_key
vos_tree_key(enum btree_kind kind, const struct vos_key *key)
{
	struct btree_key bk = {0};

	if (kind == BTREE_UINT) {
		memcpy(&bk.num, key->buf, sizeof(bk.num));
	} else {
		bk.buf = key->buf;
		bk.len = key->len;
	}
	return bk;
}

/* In the order of the tree. */
int vos_key_cmp(enum btree_kind kind, const struct vos_key *a, const struct vos_key *b);

static inline enum btree_kind
vos_dkey_kind(daos_obj_id_t id)
{
	return daos_is_dkey_uint64(id)    ? BTREE_UINT
	       : daos_is_dkey_lexical(id) ? BTREE_LEX
					  : BTREE_HASH;
}

static inline enum btree_kind
vos_akey_kind(daos_obj_id_t id)
{
	return daos_is_akey_uint64(id)    ? BTREE_UINT
	       : daos_is_akey_lexical(id) ? BTREE_LEX
					  : BTREE_HASH;
}

int vos_krec_set_child(struct vos_tx *t, uint64_t off, enum vos_key_kind kind, uint64_t child,
		       enum vos_child_tag tag);
int vos_krec_set_punch(struct vos_tx *t, uint64_t off, enum vos_key_kind kind, uint64_t punch);
int vos_krec_set_rec_size(struct vos_tx *t, uint64_t akey, uint32_t rec_size);

/* The tree of a key's children. */
struct btree vos_key_tree(struct heap *heap, uint64_t root);
/* *ret_off = 0 when there is no such child. */
int vos_child_find(struct heap *heap, uint64_t parent, enum vos_key_kind parent_kind,
		   enum btree_kind kind, const struct vos_key *key, uint64_t *ret_off);
/* Must not exist. */
int vos_child_add(struct vos_tx *t, uint64_t parent, enum vos_key_kind parent_kind,
		  enum btree_kind kind, const struct vos_key *key, uint64_t *ret_off);
/* Unlink and free a child that has nothing beneath. */
int vos_child_del(struct vos_tx *t, uint64_t parent, enum vos_key_kind parent_kind,
		  enum btree_kind kind, const struct vos_key *key);

/* Walk over the children of a key. Only between two yields and without changes in between. */
struct vos_iter {
	struct heap *heap;
	enum btree_kind kind;
	enum vos_key_kind child_kind;
	uint64_t one;    /* the child under it, or 0: a tree (or nothing) */
	uint64_t few[2]; /* without a tree: the first child and the last */
	bool none;
	bool on; /* on that child */
	uint64_t num;
	struct btree_cursor cur;
};
int vos_iter_init(struct vos_iter *it, struct heap *heap, uint64_t parent,
		  enum vos_key_kind parent_kind, enum btree_kind kind);
void vos_iter_fini(struct vos_iter *it);
/* -DER_NONEXIST at the end, here and below. */
int vos_iter_seek(struct vos_iter *it, enum btree_seek how, const struct vos_key *key);
int vos_iter_seek_hash(struct vos_iter *it, const uint64_t hash[2]);
int vos_iter_next(struct vos_iter *it);
int vos_iter_prev(struct vos_iter *it);
/* As btree_skip_unchanged(). */
int vos_iter_skip_unchanged(struct vos_iter *it, uint64_t after);
/* ret_hash only for BTREE_HASH; any may be NULL. */
int vos_iter_get(struct vos_iter *it, struct vos_key *ret_key, uint64_t ret_hash[2],
		 uint64_t *ret_off);

/* Objects. *ret_off = 0 when there is none. */
enum { VOS_OID_KEY = 20 };
void vos_oid_encode(const struct vos_oid *oid, uint8_t key[VOS_OID_KEY]);
void vos_oid_decode(const uint8_t key[VOS_OID_KEY], struct vos_oid *ret_oid);
int vos_obj_find(struct vos_cont *cont, const struct vos_oid *oid, uint64_t *ret_off);
int vos_obj_del(struct vos_tx *t, const struct vos_oid *oid, uint64_t off);
/* Object and dkey, through the cache. */
int vos_path_find(struct vos_cont *cont, const struct vos_oid *oid, const struct vos_key *dkey,
		  uint64_t *ret_obj, uint64_t *ret_dkey);
/* The way to a value: names, and the heap offsets found so far. */
struct vos_path {
	const struct vos_oid *oid;
	const struct vos_key *dkey_name; /* NULL: the object only */
	const struct vos_key *akey_name; /* NULL: not beyond the dkey */
	uint64_t obj, dkey, akey;
};
/* For changes: find object and dkey, create what is missing; both then have records of their own.
 * An akey named is only a hint, see vos_akey_get. */
int vos_path_get(struct vos_tx *t, struct vos_path *path);
/* The same for the akey beneath path->dkey. */
int vos_akey_get(struct vos_tx *t, struct vos_path *path);
/* Raise the epochs of a key. */
int vos_key_touch(struct vos_tx *t, uint64_t off, enum vos_key_kind kind, uint64_t upd_epoch,
		  uint64_t chg_epoch);

/* --- folded records (vos_fold.c) ---------------------------------------------------------- */

/* Write one value or extent as, or into, a folded record, if that is possible. path has the object
 * and the dkey as vos_path_find() gives them. */
int vos_fold_write(struct vos_tx *t, struct vos_path *path, bool array, struct vos_piece *piece,
		   bool *ret_done);
/* The same for an akey beneath a dkey with a record of its own. */
int vos_fold_akey(struct vos_tx *t, const struct vos_path *path, const struct vos_punches *p,
		  bool array, struct vos_piece *piece, bool *ret_done);

/* --- cache (vos_cache.c) ----------------------------------------------------------------- */

/* A transaction begins; it is aborted. */
void vos_cache_begin(struct vos_pool *pool);
void vos_cache_abort(struct vos_pool *pool);
void vos_cache_clear(struct vos_pool *pool);

/* --- punches and visibility (vos_visible.c) ------------------------------------------------ */

/* The punches that apply to a value: those of its object, dkey and akey (NULL: none). */
struct vos_punches {
	const struct vos_punches_df *level[3];
};

int vos_punches_get(struct heap *heap, const struct vos_krec *k,
		    const struct vos_punches_df **ret_list);
/* Latest punch at or below epoch; {0, 0} = none. */
struct vos_ord vos_punch_at(const struct vos_punches *p, uint64_t epoch);
/* Earliest punch after ord; false = none. */
bool vos_punch_after(const struct vos_punches *p, struct vos_ord ord, struct vos_ord *ret_ord);
/* Newest punch of one list; {0, 0} = none. */
struct vos_ord vos_punch_newest(const struct vos_punches_df *list);
/* Record a punch of the key at off; superseded ones that nobody needs go. */
int vos_punch_add(struct vos_tx *t, uint64_t off, enum vos_key_kind kind, struct vos_ord ord);
/* Remove those of the list for which drop() says so. */
int vos_punches_filter(struct vos_tx *t, uint64_t off, enum vos_key_kind kind,
		       bool (*drop)(struct vos_tx *t, const struct vos_punches_df *list, uint32_t i,
				    void *arg),
		       void *arg);

/* Is anything beneath visible at this epoch? hidden: what ancestors' punches hide. 1, 0 or an
 * error. */
int vos_akey_visible(struct heap *heap, uint64_t akey, uint64_t epoch, struct vos_ord hidden);
int vos_dkey_visible(struct heap *heap, uint64_t dkey, enum btree_kind akey_kind, uint64_t epoch,
		     struct vos_ord hidden);
int vos_obj_visible(struct heap *heap, uint64_t obj, enum btree_kind dkey_kind,
		    enum btree_kind akey_kind, uint64_t epoch);
int vos_hidden_by_punches(struct heap *heap, const struct vos_krec *k, uint64_t epoch,
			  struct vos_ord *hidden);

/* What the punches of this key and of those above (hidden) hide at epoch. */
static inline int
vos_hidden(struct heap *heap, const struct vos_krec *k, uint64_t epoch, struct vos_ord hidden,
	   struct vos_ord *ret_hidden)
{
	*ret_hidden = hidden;
	return k->punch == 0 ? 0 : vos_hidden_by_punches(heap, k, epoch, ret_hidden);
}

/* Can a read at epoch be answered exactly, as far as history kept goes? obj, dkey: 0 = does not
 * exist. with_dkey false: about the object as a whole. -DER_TX_RESTART if not. */
int vos_readable(struct vos_cont *cont, uint64_t epoch, uint64_t obj, bool with_dkey,
		 uint64_t dkey);

/* --- values (vos_value.c) ------------------------------------------------------------------ */

/* A heap object in which an intent keeps the bytes of an extent, for the index to take over. */
struct vos_stored {
	uint64_t off; /* 0: none */
	uint32_t taken_bytes;
};

/* New data on its way into the index. */
struct vos_piece {
	uint64_t idx; /* arrays: first record */
	uint64_t nr;  /* records; single value: 1 */
	uint64_t bytes;
	uint64_t rec_size;
	uint32_t whole; /* single value: as in struct vos_sv_df */
	uint8_t kind;   /* VOS_VER_PUNCH, INLINE, NVME, LIST (single values); VOS_INTENT_CARRIED */
	uint8_t *buf;   /* INLINE; NULL: they must not be copied out of stored */
	struct vos_stored stored;
	uint8_t *sum; /* checksums, one for each chunk it touches; NULL = none */
	uint32_t sum_bytes;
	uint32_t ext_nr; /* NVME, LIST: number of runs */
	const struct space_ext *ext;
	bool published; /* the transaction under way took the blocks, or stored */
	bool allocated; /* they are allocated already: those of an intent */
};

/* The transaction takes the piece's blocks for good. */
int vos_piece_publish(struct vos_tx *t, struct vos_piece *piece);
int vos_sv_write(struct vos_tx *t, uint64_t akey, const struct vos_punches *p,
		 struct vos_piece *piece);
/* A version of a single value. */
struct vos_sv {
	uint64_t off;   /* of the version; 0 = none */
	uint64_t older; /* next older one, 0 = none */
	uint64_t epoch;
	uint64_t size;  /* bytes of the value */
	uint32_t whole; /* as in struct vos_sv_df */
	uint16_t op;
	uint8_t kind;        /* vos_ver_kind */
	uint32_t cap;        /* INLINE: bytes data can take; LIST: number of runs */
	const uint8_t *data; /* as in struct vos_sv_df */
	uint8_t sum_len;
	const uint8_t *sum; /* checksum of the value; NULL = none */
};
/* The version at off (child of the akey, or an older one). HEAP_MISS, -DER_CSUM. */
int vos_sv_get(struct heap *heap, const struct vos_krec *akey, uint64_t off, struct vos_sv *ret_sv);
/* Newest version at or below epoch that hidden does not hide; ret_sv->off 0 = nothing there. */
int vos_sv_find(struct heap *heap, const struct vos_krec *akey, uint64_t epoch,
		struct vos_ord hidden, struct vos_sv *ret_sv);
/* Link the versions `off` (0 = none) behind the version `newer` or, if that is 0, to the akey. */
int vos_sv_link(struct vos_tx *t, uint64_t akey, uint64_t newer, uint64_t off);
/* The value in a folded record. */
int vos_fold_sv(struct heap *heap, uint64_t off, struct vos_sv *ret_sv);
int vos_fold_seg(struct heap *heap, uint64_t off, struct vos_seg *ret_seg);
int vos_sv_free(struct vos_tx *t, uint64_t off);
/* Free blocks of the NVMe tier, and what the cache holds of them. */
int vos_blocks_free(struct vos_tx *t, const struct space_ext *ext);
/* Runs of blocks of an NVME or LIST version. */
const struct vos_run_df *vos_sv_runs(const struct vos_sv *sv, uint32_t *ret_nr);

/* --- punches of keys (vos_punch.c) --------------------------------------------------------- */

struct vos_punch {
	struct vos_oid oid;
	struct vos_key dkey; /* buf NULL: the object */
	struct vos_key *akeys;
	uint32_t akey_nr;
	uint64_t cond_flags;
};

/* Check and take over the names; akeys is allocated. */
int vos_punch_check(struct vos_punch *p, const daos_key_t *dkey, const daos_key_t *akeys,
		    uint32_t akey_nr);
int vos_punch_conditions(struct vos_tx *t, const struct vos_punch *p);
/* Punch at t->ord, conditions first (unless they were checked before). */
int vos_punch_apply(struct vos_tx *t, const struct vos_punch *p, bool check);

/* --- histories (vos_hist.c) --------------------------------------------------------------- */

/* The versions behind the newest one: a list, with an index when it is long. */
struct vos_hist {
	struct heap *heap;
	const struct vos_krec *akey; /* of a single value; NULL: versions of a segment */
	uint64_t older; /* as the newest version has it; who changes it there is the caller */
};

static inline bool
vos_hist_indexed(uint64_t older)
{
	return older & VOS_OLDER_HIST;
}
/* The first of them, given what the newest version (or any) has as `older`; 0 = none. The others
 * follow by their own `older`. */
int vos_hist_first(struct heap *heap, uint64_t older, uint64_t *ret_off);
/* The newest at or before ord (0 = none), and the next newer one of the list (0 = none: there only
 * is the one that is not in the list). ret_newer may be NULL. */
int vos_hist_near(const struct vos_hist *h, struct vos_ord ord, uint64_t *ret_newer,
		  uint64_t *ret_off);
/* The order of the oldest one; only with an index. */
int vos_hist_oldest(const struct vos_hist *h, struct vos_ord *ret_ord);
/* Put a version between two neighbours (0 = none) as vos_hist_near found them. */
int vos_hist_insert(struct vos_tx *t, struct vos_hist *h, uint64_t newer, uint64_t next,
		    uint64_t off);
/* Unlink; the version itself stays. newer: its neighbour, 0 = it is the first. */
int vos_hist_remove(struct vos_tx *t, struct vos_hist *h, uint64_t newer, uint64_t off);
/* Give a list that was linked by hand its index if it is long enough. */
int vos_hist_index(struct vos_tx *t, struct vos_hist *h);
/* Check list against index; fn sees the heap objects of the index. */
int vos_hist_verify(const struct vos_hist *h, int (*fn)(void *arg, uint64_t off), void *arg);

/* --- arrays (vos_array.c) ------------------------------------------------------------------ */

struct vos_seg {
	uint64_t start;
	uint64_t off; /* of the vos_seg_df */
	struct vos_seg_df df;
};

int vos_arr_write(struct vos_tx *t, uint64_t akey, const struct vos_punches *p,
		  struct vos_piece *piece);
/* The segment at this place: BTREE_EQ, LE, GE, GT, LT, FIRST, LAST. -DER_NONEXIST. */
int vos_seg_find(struct heap *heap, const struct vos_krec *akey, enum btree_seek how, uint64_t pos,
		 struct vos_seg *ret_seg);
/* Without a cursor: the last segment that begins at or before pos, if btree_near_num() finds it.
 * leaf: that of pos, if it is known; else NULL. */
int vos_seg_near(struct heap *heap, const struct vos_krec *akey, uint64_t pos,
		 const struct btree_leaf *leaf, struct vos_seg *ret_seg);
int vos_seg_put(struct vos_tx *t, uint64_t akey, const struct vos_seg *seg);
int vos_seg_del(struct vos_tx *t, uint64_t akey, uint64_t start);
/* When one segment is left in a tree, do without the tree. */
int vos_seg_fold(struct vos_tx *t, uint64_t akey);

/* Walk over segments; like struct vos_iter. */
struct vos_seg_iter {
	struct heap *heap;
	uint64_t one;
	bool folded; /* one is a folded record */
	bool none;
	bool on;
	struct btree_cursor cur;
};
int vos_seg_iter_init(struct vos_seg_iter *it, struct heap *heap, const struct vos_krec *akey);
void vos_seg_iter_fini(struct vos_seg_iter *it);
int vos_seg_iter_seek(struct vos_seg_iter *it, enum btree_seek how, uint64_t pos);
/* Where a walk upwards from pos begins; that segment may end before pos. */
int vos_seg_iter_from(struct vos_seg_iter *it, uint64_t pos);
int vos_seg_iter_next(struct vos_seg_iter *it);
int vos_seg_iter_prev(struct vos_seg_iter *it);
int vos_seg_iter_get(struct vos_seg_iter *it, struct vos_seg *ret_seg);

/* The version of a segment seen at epoch; *ret_found false = a hole. */
int vos_ver_find(struct heap *heap, const struct vos_seg_df *seg, uint64_t epoch,
		 struct vos_ord hidden, struct vos_ver_df *ret_ver, bool *ret_found);

/* --- their storage (vos_ver.c) -------------------------------------------------------------- */

/* The storage of new data. */
int vos_ver_make(struct vos_tx *t, struct vos_piece *piece, struct vos_ver_df *ver);
/* New inline data in place of those of an inline version of the same size. */
int vos_ver_rewrite(struct vos_tx *t, struct vos_piece *piece, struct vos_ver_df *ver);
/* Give the storage of `len` records of a version back (the vos_ver_df itself is the caller's). */
int vos_ver_free(struct vos_tx *t, const struct vos_ver_df *ver, uint64_t len);
/* Of a version of [start, start + len) keep the first `a` records as *left and those from `b` on as
 * *right, both not empty; what is between is given up. Epochs and the chain are copied as they are.
 */
int vos_ver_cut(struct vos_tx *t, const struct vos_ver_df *ver, uint64_t start, uint64_t len,
		uint64_t a, uint64_t b, struct vos_ver_df *left, struct vos_ver_df *right);
/* Keep only the first `keep` records; only what follows the first `cut`. */
int vos_ver_trim_tail(struct vos_tx *t, struct vos_ver_df *ver, uint64_t start, uint64_t len,
		      uint64_t keep);
int vos_ver_trim_head(struct vos_tx *t, struct vos_ver_df *ver, uint64_t start, uint64_t len,
		      uint64_t cut);

static inline struct vos_ord
vos_sv_ord(const struct vos_sv *sv)
{
	return (struct vos_ord){.epoch = sv->epoch, .op = sv->op};
}

/* The operation number of a value without checksums whose bytes nobody knows (vos_io.lost). */
enum { VOS_OP_LOST = (1 << 14) - 1 };

static inline struct vos_ord
vos_ver_ord(const struct vos_ver_df *ver)
{
	return (struct vos_ord){.epoch = ver->epoch, .op = ver->op_kept & ~(uint32_t)VOS_VER_BITS};
}

/* --- aborted attempts (vos_refusal.c) --------------------------------------------------------- */

void vos_refusal_init(struct vos_pool *pool);
void vos_refusal_fini(struct vos_pool *pool);

/* --- identities of operations (vos_opid.c) --------------------------------------------------- */

/* Where the records of a client were last found. */
struct vos_opid_place {
	_Alignas(64) uint64_t moves; /* valid while this is the pool's opid_moves */
	uint64_t cont_id, client[2], window;
	uint64_t client_off, window_off; /* 0: not known */
};

/* Record id; -DER_ALREADY when it is there, -DER_STALE when the client has already been answered.
 */
int vos_opid_record(struct vos_tx *t, const struct vos_opid *id);
/* 0: not recorded; -DER_ALREADY, -DER_STALE as above. */
int vos_opid_known(const struct vos_cont *cont, const uint64_t client[2], uint64_t seq);

/* --- reclamation (vos_trim.c, vos_reclaim.c) -------------------------------------------------- */

struct vos_trim;
/* A change beneath this dkey does not fit a log record. If a long history may be why, what nobody
 * needs of it is dropped: 0, try again. Else -DER_REC2BIG. */
int co_fn vos_shorten(struct vos_cont *cont, const struct vos_oid *oid, const struct vos_key *dkey);
/* ... and then it does not fit all the same: -DER_AGAIN if that history is only needed for a moment
 * (a snapshot is being taken). */
int vos_too_big(const struct vos_cont *cont);
void vos_trim_destroy(struct vos_trim *trim);
/* Something was punched: drop what is beneath in the background. */
struct vos_punch;
void vos_reclaim_punched(struct vos_cont *cont, const struct vos_punch *punch);
/* After -DER_NOSPACE: is space about to come free? Waits a little, for a bounded number of times;
 * false: no, give up. *tries starts as 0. */
bool co_fn vos_space_comes(struct vos_pool *pool, uint32_t *tries);
void vos_reclaim_dying(struct vos_pool *pool);
/* Ends the background work; waits for the running step. */
void co_fn vos_reclaim_stop(struct vos_pool *pool);

/* Contexts kept for reuse. */
void vos_update_pool_fini(struct vos_pool *pool);
void vos_fetch_pool_fini(struct vos_pool *pool);

static inline uint64_t
vos_blocks_of(uint64_t bytes)
{
	return (bytes + SPACE_BLOCK - 1) / SPACE_BLOCK;
}

/* Frees a list that mem_grow() has moved out of the room in its owner. */
static inline void
vos_free_if_own(void *p, const void *inl)
{
	if (p != inl)
		free(p);
}

#endif
