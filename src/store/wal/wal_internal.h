/* Private parts of the log. */
#ifndef STORE_WAL_INTERNAL_H
#define STORE_WAL_INTERNAL_H

#include "store/wal/wal.h"
#include "runtime/fair.h"
#include "runtime/xs.h"
#include "store/wal/wal_format.h"

enum {
	WAL_FIRST_READ = 64 << 10, /* an idle log has little more */
	WAL_WRITER_NR = 4,         /* writes in flight */
	WAL_BUF_BYTES = 256 << 10, /* ordinary batch; a larger record gets a larger one */
	WAL_BUF_CACHE = 5,         /* ordinary buffers kept for reuse */
	/* Beside another write, one starts with so much, or when the latest has taken so long. */
	WAL_EAGER_BYTES = 16 << 10,
	WAL_CROWD_BYTES = 64 << 10, /* instead, while it has less than half of those who wait */
	WAL_EAGER_NS = 150000,
	WAL_LINGER_NS = 250000000, /* what nobody waits for is written after this at the latest */
	/* Read at a time during replay: what stays in the processor's cache; where batches are too
	 * large for that, at least WAL_BATCH_MAX. */
	WAL_WINDOW_SMALL = 1 << 20,
	WAL_WINDOW_BYTES = 8 << 20,
	WAL_SEARCH_BYTES = 256 << 10, /* and behind the end, where only headers are looked for */
	/* Written behind a batch that is not durable yet. With one more batch that is the most that
	 * can be unproven; a window holds it and the batch that proves it. */
	WAL_AHEAD_MAX = 3 << 20,
	/* Zeroing in the first lap: where it begins, its step, and how far ahead of the end it is.
	 */
	WAL_ZEROED_BYTES = 32 << 20,
	WAL_ZERO_STEP = 1 << 20,
	WAL_ZERO_AHEAD = 8 << 20,
};

/* A batch being filled, waiting for a writer, or being written. Order of wal.batches: by lsn. */
struct wal_batch {
	struct list link;
	uint64_t lsn;
	uint32_t len_bytes; /* header and records so far */
	uint32_t cap_bytes;
	uint32_t rec_nr;
	uint32_t lazy_nr, lazy_bytes; /* of wal_rec_end_lazy() */
	uint32_t hold_nr;
	uint64_t knew_lsn; /* durable_lsn in its header */
	enum wal_batch_state {
		WAL_BATCH_OPEN,
		WAL_BATCH_CLOSED,
		WAL_BATCH_WRITING,
		WAL_BATCH_WRITTEN,
	} state;
	uint8_t *buf;
};

struct wal {
	struct wal_conf conf;
	struct dev *dev;
	uint64_t ring_bytes;
	uint64_t super_seq;
	uint32_t inc;
	uint32_t tail_inc;
	uint64_t note;
	uint64_t inc_lsn; /* where this incarnation's batches begin */
	uint64_t tail_lsn;
	uint64_t end_lsn; /* start of the next batch to be opened */
	uint64_t durable_lsn;
	uint64_t proven_lsn;
	uint64_t reserved_bytes;
	uint32_t prev_crc;
	int rc; /* sticky error */

	struct list batches; /* wal_batch; the last may be open */
	struct wal_batch *open;
	uint64_t open_ns;       /* when it got its first record */
	uint64_t wanted_lsn;    /* up to here somebody waits for it */
	struct xs_timer linger; /* armed: for the open batch, or an earlier one */
	uint64_t zeroed_lsn;    /* zeroing goes on from here */
	bool zeroing;           /* no batch is written beyond zeroed_lsn meanwhile */
	uint32_t writing_nr;
	uint32_t sleeper_nr;               /* in wal_wait() */
	uint64_t write_start_ns;           /* of the latest write */
	uint8_t *own_bufs;                 /* WAL_BUF_CACHE buffers in one mapping */
	uint8_t *buf_cache[WAL_BUF_CACHE]; /* those of them that are free */
	uint32_t buf_cache_nr;

	struct list cbs;           /* durable_cb, by lsn */
	struct list space_waiters; /* reserve_waiter */
	struct co_waitq work;      /* idle writers */
	struct co *called; /* the writer woken last that has not taken a batch since, or NULL */
	struct co_group writers;
	bool stopping;
	bool cut;     /* recovery refused the batch at end_lsn, which is whole */
	bool pressed; /* pressure() was called since the last trim */

	struct fair_mutex turn; /* its holder waits for the window, and for space in the ring */
	struct list of_writing; /* in dev_logs.writing, while writing_nr is not 0 */
	struct wal_stats stats;
};

/* wal_turn.c, for a log whose device has a queue */
/* Waits until fair_self() may append. True: the caller holds wal->turn. */
bool co_fn wal_turn_begin(struct wal *wal, uint64_t cost);
/* Around a write, while writing_nr does not count it. Returns whether it is the only one. */
bool wal_turn_writing(struct wal *wal);
void wal_turn_written(struct wal *wal, uint32_t bytes, bool alone, uint64_t took_ns);

/* wal_zero.c */
/* Zeroes one step of the ring ahead of the log's end, if that is due. */
void co_fn wal_zero_ahead(struct wal *wal);

/* wal_replay.c */
uint32_t wal_super_crc(const struct wal_super_df *super);
uint32_t wal_batch_crc(const struct wal_batch_df *hdr, const uint8_t *recs, uint32_t recs_len);
int co_fn wal_super_read(struct dev *dev, struct wal_super_df *ret_super);
[[nodiscard]] int co_fn wal_super_write(struct dev *dev, struct wal_super_df *super);
/* Reads [lsn, lsn + len) of the ring. */
int co_fn wal_ring_read(struct wal *wal, uint64_t lsn, uint8_t *buf, uint64_t len);
/* From wal->tail_lsn; sets end_lsn, durable_lsn, prev_crc, inc_lsn. */
int co_fn wal_replay(struct wal *wal);

#endif
