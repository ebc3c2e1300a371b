/*
 * The context of an update: its pieces, where its data are, and what was reserved for it. Private
 * to VOS: vos_update.c fills it, vos_update_commit.c commits it, transactions (vos_apply.c,
 * vos_dtx*.c) take it over.
 */
#ifndef STORE_VOS_UPDATE_H
#define STORE_VOS_UPDATE_H

#include "store/dev/queue.h"
#include "store/vos/index/vos_early.h"

/* What a context holds without further allocations. */
enum {
	IOD_INL = 2,
	PIECE_INL = 4,
	VIEW_INL = 2,
	IOV_INL = 8,
	BUF_INL = 2048,
	SUMS_INL = 64,
};

struct update_iod {
	struct vos_key akey;
	uint32_t piece_first, piece_nr;
	uint32_t iov_first, iov_nr;
};

/* Memory of one piece in the NVMe tier. */
struct update_view {
	struct data_view view; /* cache memory ... */
	uint8_t *own;          /* ... or private memory, of an update too large for the cache */
	struct space_ext ext;
	uint32_t data_bytes; /* zeros fill the rest of the last block */
	struct vos_update *up;
	/* written beside its transaction: */
	struct data_write write;
	uint32_t crc;
	bool depended; /* the transaction depends on it */
};

struct vos_update {
	struct list link;
	struct vos_cont *cont;
	struct vos_io io;
	struct vos_key dkey;
	bool replay;    /* VOS_ORDER_REPLAY */
	bool overflows; /* its values go to the heap, whatever their size */
	bool written;   /* the data are on the device */
	bool evicts;    /* vos_update_evict() */
	uint64_t owner; /* of read timestamps, with io.order */
	void *own_iods; /* iods and extents of an update that was decoded; else the caller's */
	struct update_iod *iods;
	struct vos_piece *pieces;
	struct space_ext *exts;
	struct update_view *views;
	struct iovec *iovs;
	uint8_t *buf;  /* inline data */
	uint8_t *sums; /* checksums */
	uint32_t piece_nr, piece_cap;
	uint32_t ext_nr, ext_cap;
	uint32_t view_nr;
	uint32_t iov_nr, iov_cap;
	uint64_t buf_bytes;
	uint64_t sums_bytes;
	bool sums_filled; /* the checksums of the pieces are there */
	uint64_t nvme_bytes;
	struct heap_resv resv;
	struct vos_found found;
	/* written beside its transaction (vos_update_write.c): */
	bool is_large; /* it counts in its pool's large_nr */
	bool overlapped;
	struct dev_ticket ticket;
	uint32_t writes_left;
	int write_rc;
	uint64_t dep_lsn; /* committed, heap_dep_done() to come; 0: neither */
	struct heap_tx_hook hook;
	struct co_future writes_done;
	struct update_iod iod_inl[IOD_INL];
	struct vos_piece piece_inl[PIECE_INL];
	struct space_ext ext_inl[PIECE_INL];
	struct update_view view_inl[VIEW_INL];
	struct iovec iov_inl[IOV_INL];
	uint8_t buf_inl[BUF_INL];
	uint8_t sums_inl[SUMS_INL];
};

struct vos_update *vos_update_alloc(struct vos_cont *cont);
/* Give everything back: memory, and blocks that no transaction took. */
void vos_update_release(struct vos_update *up);
/* Give back only the memory of its data in the NVMe tier. */
void vos_update_views_put(struct vos_update *up);
/* Drop the oldest staged update that has blocks. False: there is none. */
bool vos_staged_make_room(struct vos_pool *pool);
/* The arrays have their final sizes: let the pieces point into them. */
void vos_update_link(struct vos_update *up);
/* Room for the checksums of all pieces; vos_update_check() fills them in when the data are there.
 */
int vos_update_sums_prepare(struct vos_update *up);
/* Set the CRC of each view, after the checksums are filled in. */
void vos_update_views_crc(struct vos_update *up);
/* Of an update that repairs: may it still (vos_repair.c)? */
int vos_repair_check(struct vos_tx *t, const struct vos_update *up);
/* Heap space its commit may need, and what it needs when hardly a node of a tree is split. */
uint64_t vos_update_heap_bytes(const struct vos_update *up);
uint64_t vos_update_usual_bytes(const struct vos_update *up);
/* Log space, about; a transaction asks for more when it turns out to be short. */
uint64_t vos_update_log_bytes(const struct vos_update *up);
/* Fill in the checksums and bring the data to the device, once. */
int co_fn vos_update_write(struct vos_update *up);
/* Note an update that has begun, for vos_update_overlaps(). */
void vos_update_count(struct vos_update *up);
/*
 * Whether its data are to be written beside the transaction that names them. Then: start the
 * writes, which fills in the checksums; run the transaction, with vos_update_depend() in it; if it
 * is committed, settle and wait for its record. End in any case; the data are written then, if that
 * returns 0.
 */
bool vos_update_overlaps(const struct vos_update *up);
int co_fn vos_update_write_start(struct vos_update *up);
int vos_update_depend(struct vos_tx *t, struct vos_update *up);
/* When all writes have ended and the transaction is committed, it is as durable as its record. */
void vos_update_settle(struct vos_update *up);
int co_fn vos_update_write_end(struct vos_update *up);
/* All of that for an update of its own. */
int co_fn vos_update_commit_overlapped(struct vos_update *up, struct vos_tx_args *args);
/* Enter it into the index at t->ord, conditions first (unless they were checked before). */
int vos_update_apply(struct vos_tx *t, struct vos_update *up, bool check);
int vos_update_conditions(struct vos_tx *t, struct vos_update *up);
/* DAOS_COND_AKEY_* that hold for iod i. */
uint64_t vos_update_akey_cond(const struct vos_io *io, uint32_t i);
bool vos_update_has_conditions(const struct vos_io *io);

#endif
