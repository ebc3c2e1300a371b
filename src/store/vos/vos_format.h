/*
 * Bytes of VOS in the heap (SCM tier). Everything is little-endian; offsets are heap offsets, 0 is
 * none; README.md draws the whole.
 *
 *   root area      vos_pool_df
 *   cont tree      LEX, key uuid (16), value u64 -> vos_cont_df
 *   object tree    LEX, key hi|lo|shard big-endian (20), value u64 -> vos_key_df of the object
 *   vos_key_df     object, dkey or akey; children: none, one (embedded key), or a tree
 *   vos_fold_df    a key with all that is beneath it, down to a value of one version
 *   values         chain of vos_sv_df (single values), segment map of vos_seg_df (arrays)
 */
#ifndef STORE_VOS_FORMAT_H
#define STORE_VOS_FORMAT_H

#include <assert.h>
#include <stdint.h>

#include "store/heap/heap.h"
#include "store/space/space.h"
#include "store/tree/btree.h"

#define VOS_MAGIC 0x31534f5644414f44ull /* "DOADVOS1" */
/* Version 7 knew no parts of single values; what it has is the same in 8. Version 9 adds
 * vos_usage_df, 10 the index of changes, 11 pairs of akeys and the position of aggregation, and 12
 * slots for prepared transactions. An older pool gets them only on request. */
enum {
	VOS_FORMAT_VERSION = 12,
	VOS_FORMAT_SLOTS = 12,
	VOS_FORMAT_PAIRS = 11,
	VOS_FORMAT_INDEXED = 10,
	VOS_FORMAT_COUNTED = 9,
	VOS_FORMAT_UNCOUNTED = 8,
	VOS_FORMAT_OLDEST = 7,
};

/* Order of versions and punches: epoch first, then the operation number within a transaction. */
struct vos_ord_df {
	uint64_t epoch;
	uint32_t op;
	uint32_t pad;
};
static_assert(sizeof(struct vos_ord_df) == 16, "format");

/* Where a pass of scrubbing stands. Zeros: at its beginning. Earlier releases ignore it. */
struct vos_scrub_df {
	uint32_t stage; /* the caller's */
	uint32_t page;
	uint64_t bytes;
	uint8_t cont[16];
	uint8_t obj[20]; /* a key of the object tree */
	uint32_t lost;   /* the caller's; earlier releases write 0 */
};
static_assert(sizeof(struct vos_scrub_df) == 56, "format");

/* EC aggregation has nothing left to do for keys that have not changed after an epoch. */
struct vos_folded_df {
	uint32_t epoch_hi;   /* its high half */
	uint32_t layout_ver; /* of the pool map; with another layout that says nothing */
};
static_assert(sizeof(struct vos_folded_df) == 8, "format");

struct vos_pool_df {
	uint64_t magic;
	uint32_t version;
	uint32_t csum; /* crc32c of the fields that never change: magic, version, uuid, scm_bytes,
			* nvme_bytes */
	uint8_t uuid[16];
	uint64_t scm_bytes;
	uint64_t nvme_bytes;
	uint64_t next_cont_id;
	uint64_t max_epoch; /* of containers that are gone */
	uint64_t dying;     /* list of vos_cont_df being reclaimed */
	struct btree_root_df conts;
	struct space_root_df space;
	struct vos_scrub_df scrub;
	uint64_t indexed_from; /* version 10: the trees of keys know of all changes above it */
	struct vos_folded_df folded;
};
static_assert(sizeof(struct vos_pool_df) <= HEAP_ROOT_BYTES, "root area");

/* Where a walk over a container continues after a restart. */
struct vos_walk_df {
	uint64_t cont_id;  /* 0: there is no walk */
	uint64_t retained; /* the lowest epoch that has stayed in the object so far */
	uint8_t obj[20];   /* a key of the object tree */
	uint8_t inside;    /* 0: that object is done */
	uint8_t pad;
	uint16_t dkey_len; /* 0: from the object's first dkey */
	uint8_t dkey[256];
};
static_assert(sizeof(struct vos_walk_df) == 296, "format");

/* How far a resync or a round of a rebuild has come (vos_copied.h). Zeros: nowhere. */
struct vos_copied_df {
	uint64_t context;
	uint64_t epoch;
	uint64_t work;
	uint32_t source;
	uint32_t flags;
	uint8_t cont[16];
	uint64_t obj_hi, obj_lo;
};
static_assert(sizeof(struct vos_copied_df) == 64, "format");

/* It follows the root area. Earlier releases ignore it. */
struct vos_walks_df {
	uint64_t agg_below; /* agg is valid while this is its container's agg_epoch */
	uint64_t agg_done_to;
	struct vos_walk_df agg; /* version 11 */
	uint64_t sparse_left;   /* bytes of holes that compaction could not remove */
	uint8_t compact_cont[16];
	struct vos_walk_df compact;
	struct vos_copied_df copied[2]; /* version 11: of a resync, and of a rebuild */
};
static_assert(sizeof(struct vos_walks_df) == 760, "format");

struct vos_cont_df {
	uint8_t uuid[16];
	uint64_t id;         /* never used again in this pool */
	uint64_t dying;      /* next in the pool's list of containers being reclaimed */
	uint64_t max_epoch;  /* highest epoch committed here */
	uint64_t low_epoch;  /* a read at or above it is exact for every key */
	uint64_t scm_used;   /* bytes of all heap objects of the container, this one among them */
	uint64_t nvme_used;  /* bytes of its blocks */
	uint64_t agg_epoch;  /* updates and punches at or below it are refused */
	uint64_t agg_done;   /* all was aggregated up to here with the present keep; 0 = nothing */
	uint64_t floor;      /* what reads at or above it need is kept */
	uint64_t keep;       /* vos_keep_df: further epochs whose reads are kept */
	uint16_t csum_type;  /* DAOS_PROP_CO_CSUM_*; of every value, 0 = they have none */
	uint8_t csum_verify; /* 1; with 0, releases before 10 store values unverified */
	uint8_t pad;
	uint32_t csum_chunk; /* bytes */
	uint64_t usage;      /* vos_usage_df; 0 = none yet */
	struct btree_root_df objs;
	struct btree_root_df opids;
	struct btree_root_df dtxs;
};
static_assert(sizeof(struct vos_cont_df) == 208, "format");

/* The directory entries of a container, and its projects (base/ids/usage.h). */
struct vos_usage_df {
	uint64_t entries;        /* in ENTRY_UNIT */
	uint32_t count_nr;       /* how often the count of entries has started over */
	uint8_t counted;         /* 0: entries has only those before next_obj and next_hash */
	uint8_t from_start;      /* 1: the container had no object before this record */
	uint8_t omits_stand_ins; /* 1: they count only for their projects */
	uint8_t pad[5];
	uint8_t next_obj[20]; /* a key of the object tree */
	uint64_t next_hash[2];
	struct btree_root_df projects; /* UINT, value vos_project_df */
};
static_assert(sizeof(struct vos_usage_df) == 88, "format");

/* What the objects of a project take, without their places in the object tree. */
struct vos_project_df {
	uint64_t scm_used;
	uint64_t nvme_used;
	uint64_t entries;
	uint64_t count_nr; /* entries is valid only while the container has the same */
};
static_assert(sizeof(struct vos_project_df) == 32, "format");

struct vos_keep_df {
	uint64_t nr;
	uint64_t epoch[]; /* ascending */
};

/* --- keys ----------------------------------------------------------------------------- */

/* First byte of a record. */
enum vos_key_kind {
	VOS_KEY_OBJ = 0xb1,
	VOS_KEY_DKEY = 0xb2,
	VOS_KEY_AKEY = 0xb3,
};
enum { VOS_FOLDED = 0x40 }; /* with the kind of the topmost key: vos_fold_df */

/* Low bits of vos_key_df.child; objects in the heap are aligned to 16. */
enum vos_child_tag {
	VOS_CHILD_ONE = 1,  /* keys: the only child, which carries its key; arrays: vos_seg1_df */
	VOS_CHILD_TREE = 2, /* btree_root_df: of u64 offsets of keys' records (hashed keys are in
			     * these, others in the tree), or of vos_seg_df */
	VOS_CHILD_SV = 3,   /* newest vos_sv_df of a single value */
	VOS_CHILD_PAIR = 4, /* version 11, dkeys: the older of two hashed akeys */
	VOS_CHILD_MASK = 15,
};

/* Low bit of the offset of a pair's second akey: it is the first one in the order of keys. */
enum { VOS_PAIR_REVERSED = 1 };

/* Version 12, in rec_size of an object: upd_epoch is its modification epoch (vos_modified.h). */
enum { VOS_OBJ_ENCODED = 1 };

/* One object, dkey or akey. */
struct vos_key_df {
	uint8_t kind;       /* vos_key_kind */
	uint8_t second_hi;  /* PAIR: the second akey is at second_hi << 32 | rec_size */
	uint16_t key_len;   /* bytes in key[]; 0 when only the parent's tree has the key */
	uint32_t rec_size;  /* akey with an array: bytes per record of the newest write */
	uint64_t upd_epoch; /* newest version written beneath (punched extents included) */
	uint64_t chg_epoch; /* newest change beneath or of it: versions and punches */
	uint64_t child;     /* offset | vos_child_tag; 0 = nothing beneath */
	uint64_t punch;     /* vos_punches_df, 0 = never punched */
	uint8_t key[];
};
static_assert(sizeof(struct vos_key_df) == 40, "format");

enum vos_fold_flags {
	VOS_FOLD_ARRAY = 1 << 0, /* else a single value */
	VOS_FOLD_START = 1 << 1, /* the array does not begin with record 0 */
	VOS_FOLD_NVME = 1 << 2,  /* the value is in blocks */
	VOS_FOLD_SUM = 1 << 3,   /* the value has checksums */
	VOS_FOLD_FLAGS = 15,
};

/* An object, dkey or akey whose only descendants are one dkey, one akey and one version of a value,
 * all in one: vos_fold.c. epoch is the version's and that of all keys. */
struct vos_fold_df {
	uint8_t kind;      /* VOS_FOLDED | vos_key_kind of the topmost key */
	uint8_t flags;     /* vos_fold_flags */
	uint16_t op;       /* of the version */
	uint16_t dkey_len; /* 0 when that key is in a tree, or above the topmost */
	uint16_t akey_len;
	uint64_t epoch;
	uint32_t bytes;    /* of the value */
	uint32_t rec_size; /* ARRAY: bytes per record, a divisor of bytes */
	uint8_t rest[];    /* START: u64 first record; dkey; akey; then the value, or, from the next
			    * multiple of 8 on, its vos_run_df; SUM: u8 length of the checksums, which
			    * follow (an array's are at most 4 bytes) */
};
static_assert(sizeof(struct vos_fold_df) == 24, "format");

/* Epochs at which a key was punched, newest first. */
struct vos_punches_df {
	uint32_t nr;
	uint32_t cap;
	struct vos_ord_df ord[];
};
static_assert(sizeof(struct vos_punches_df) == 8, "format");

/* --- values --------------------------------------------------------------------------- */

enum vos_ver_kind {
	VOS_VER_PUNCH = 1,   /* nothing there as of this version */
	VOS_VER_INLINE = 2,  /* bytes in the heap */
	VOS_VER_NVME = 3,    /* blocks of the data device */
	VOS_VER_COUNTED = 4, /* arrays: part of a vos_ext_df */
	VOS_VER_LIST = 5,    /* single values: several runs of blocks */
};

/* Where a version says what is older: the next older version, or (this bit set, and only in the
 * newest one) a vos_hist_df. */
enum { VOS_OLDER_HIST = 4 };

/* Long histories: the versions behind the newest one of a value, as a list, and an index of them.
 */
struct vos_hist_df {
	uint32_t magic;
	uint32_t nr;
	uint64_t first;             /* the newest of them */
	struct btree_root_df index; /* LEX, key epoch (8) | operation (4), big-endian; value u64 */
};
static_assert(sizeof(struct vos_hist_df) == 48, "format");
enum { VOS_HIST_MAGIC = 0x74736948 };

/* A version of a single value; the chain is ordered newest first. */
struct vos_sv_df {
	uint64_t epoch;
	uint64_t older; /* see VOS_OLDER_HIST */
	uint32_t size;  /* bytes of the value */
	uint32_t whole; /* they are a part of a value of so many bytes; 0: they are all of it */
	uint16_t op;
	uint8_t kind;
	uint8_t csum_len; /* bytes of the checksum, which follows the payload; 0 = none */
	uint32_t cap;     /* INLINE: bytes data[] can take; LIST: number of runs */
	uint8_t data[];   /* INLINE: the value; NVME: vos_run_df; LIST: vos_run_df[cap] */
};
static_assert(sizeof(struct vos_sv_df) == 32, "format");

struct vos_run_df {
	uint64_t blk;
	uint64_t blk_nr;
};
static_assert(sizeof(struct vos_run_df) == 16, "format");

/* A version of an array segment. The bytes of its records are [ext_off, ext_off + len * rec_size)
 * of what addr names. INLINE: a heap object. NVME: blocks from addr on, owned alone. COUNTED: a
 * vos_ext_df. Checksums cover these records and perhaps some before and behind them, which are in
 * the storage too; the first covered byte of NVME is in the first block. csum_tag, low two bits: 0
 * no checksums, 1 they are csum itself, 2 vos_csum_df at (csum | (csum_tag >> 2) << 32) * 16. */
struct vos_ver_df {
	uint64_t epoch;
	uint64_t addr;
	uint64_t older; /* next older version of the same segment; see VOS_OLDER_HIST */
	uint32_t ext_off;
	uint32_t rec_size;
	uint16_t op_kept; /* operation number and VOS_VER_*: README.md, "What is held" */
	uint8_t kind;
	uint8_t csum_tag;
	uint32_t csum;
};
static_assert(sizeof(struct vos_ver_df) == 40, "format");
enum { VOS_VER_KEPT = 1 << 15, VOS_VER_PART = 1 << 14, VOS_VER_BITS = 3 << 14 };

/* Checksums of a version of a segment: one for each chunk of the container's grid that the covered
 * records touch, over those of its records that are covered. */
struct vos_csum_df {
	uint32_t pre;  /* records covered in front of the segment, fewer than in a chunk */
	uint32_t post; /* and behind it */
	uint8_t sum[];
};
static_assert(sizeof(struct vos_csum_df) == 8, "format");

/* Segment of an array: [start, start + len), start being the key. Segments do not overlap; all
 * versions of a segment cover all of it. */
struct vos_seg_df {
	uint64_t len;
	struct vos_ver_df ver; /* the newest */
};
static_assert(sizeof(struct vos_seg_df) == 48, "format");
static_assert(sizeof(struct vos_seg_df) <= BTREE_VAL_MAX, "format");

/* The only segment of an array. */
struct vos_seg1_df {
	uint64_t start;
	struct vos_seg_df seg;
};
static_assert(sizeof(struct vos_seg1_df) == 56, "format");

/* Storage shared by versions of several segments; returns with the last of them. */
struct vos_ext_df {
	uint32_t refs;
	uint8_t kind; /* VOS_VER_INLINE or VOS_VER_NVME */
	uint8_t pad[3];
	uint64_t addr;
	uint64_t blk_nr; /* NVME: blocks; INLINE: bytes */
};
static_assert(sizeof(struct vos_ext_df) == 24, "format");

/* --- identities of operations --------------------------------------------------------- */

/* Tree of a container: LEX, key client (16) | window number big-endian (8). The window ~0 is the
 * client's own record; window w holds one bit for each sequence number w * 512 ... w * 512 + 511.
 */
enum { VOS_OPID_WINDOW = 512, VOS_OPID_KEY = 24 };
union vos_opid_df {
	uint64_t bits[VOS_OPID_WINDOW / 64];
	struct {
		uint64_t low_window; /* windows below are forgotten */
		uint64_t last_epoch; /* of an operation of this client, about */
	} client;
};
static_assert(sizeof(union vos_opid_df) == 64, "format");
static_assert(sizeof(union vos_opid_df) <= BTREE_VAL_MAX, "format");

#endif
