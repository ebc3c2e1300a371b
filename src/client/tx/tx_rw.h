/*
 * Transactions: what one remembers, and what operations that joined it do instead of what they do
 * otherwise. The calls of client/object ask tx_rw_of() and hand over; below, everything goes to the
 * servers at the transaction's epoch.
 */
#ifndef CLIENT_TX_RW_H
#define CLIENT_TX_RW_H

#include "base/htable.h"
#include "client/object/obj.h"
#include "client/tx/tx.h"
#include "proto/object/tx_proto.h"

enum tx_state {
	TX_OPEN,
	TX_COMMITTING,
	TX_COMMITTED,
	TX_ABORTED,
	TX_RESTART, /* met a conflict: only a restart, an abort or the close can follow */
	TX_FAILED,  /* its commit failed for good */
};

/* A buffered change: an update, or a punch of akeys, a dkey (akey_nr 0) or the object. Keys and
 * lists are copies, in one piece of memory with the struct. */
struct tx_change {
	struct list link;
	struct obj *obj; /* counted */
	bool punch;
	bool has_dkey;
	uint16_t number;
	daos_key_t dkey;
	/* dc_tx_expect(); seen points to the caller's memory */
	uint64_t cond;
	struct obj_seen seen;
	/* update */
	uint32_t iod_nr;
	daos_iod_t *iods;
	uint64_t *sizes;
	struct iovec *iov; /* own memory, or (DAOS_TF_ZERO_COPY) the caller's */
	uint32_t iov_nr;
	uint64_t bytes;
	/* punch */
	uint32_t akey_nr;
	daos_key_t *akeys;
	bool is_short;    /* dc_tx_punch_short(): it concerns only the home group */
	uint32_t members; /* of that group, as a mask; 0: all */
};

struct tx_rw {
	struct tx tx;
	enum tx_state state;
	uint64_t flags;      /* DAOS_TF_* */
	struct list changes; /* in the order made */
	uint32_t change_nr;
	uint64_t bytes;      /* that they and the reads take in the message, at least */
	struct htable reads; /* each once */
	struct list read_list;
	uint32_t read_nr;
	struct list cursors; /* listings of what is changed here (tx_list.c) */
	uint32_t cursor_nr;
	struct co_mutex first; /* held by the read that gets the epoch */
	uint32_t restart_nr;
	uint64_t restarted_ns; /* for the first time, by the system's clock */

	const struct ctx *first_ctx; /* of the holder of first */
	pthread_mutex_t user_lock;
	const struct ctx *user_ctx; /* of the operation that has joined last, and its thread */
	pthread_t user_thread;
};

/* The transaction that an operation is part of, or NULL. */
static inline struct tx_rw *
tx_rw_of(const struct op *op)
{
	return op->tx != NULL && op->tx->kind == TX_RW ? container_of(op->tx, struct tx_rw, tx)
						       : NULL;
}

/* --- tx_rw.c --- */
/* daos_tx_open(), whose flags have been checked. */
int tx_rw_open(struct cont *cont, uint64_t flags, daos_handle_t *th);
int tx_rw_allows(const struct tx *tx, bool change);
/* Return -DER_BUSY if another thread is using the transaction. The caller has pinned th. */
int tx_rw_enter(struct tx *tx, daos_handle_t th, const struct ctx *ctx);
/* What an operation returned: a conflict ends the transaction's life until a restart. */
int tx_result(struct tx_rw *rw, int rc);
/* Forget what was read and changed. */
void tx_clear(struct tx_rw *rw);

/* --- tx_log.c: what is remembered --- */
int tx_add_update(struct tx_rw *rw, struct obj *obj, const struct obj_io *io);
int tx_add_punch(struct tx_rw *rw, struct obj *obj, const daos_key_t *dkey, uint32_t akey_nr,
		 const daos_key_t *akeys);
void tx_changes_fini(struct tx_rw *rw);
/* dkey NULL: what dkeys there are in the group; akey NULL: what akeys there are. */
int tx_add_read(struct tx_rw *rw, const struct obj *obj, uint32_t group, const daos_key_t *dkey,
		const daos_key_t *akey);
void tx_reads_fini(struct tx_rw *rw);
struct tx_read_rec {
	struct hnode node;
	struct list link;
	struct tx_read read;
};
static inline bool
tx_key_eq(const daos_key_t *a, const daos_key_t *b)
{
	return a->iov_len == b->iov_len && memcmp(a->iov_buf, b->iov_buf, a->iov_len) == 0;
}
/* Does the change concern the dkey (NULL: anything of the object)? */
bool tx_touches(const struct tx_change *c, const struct obj *obj, const daos_key_t *dkey);
/* Does the punch hide all of the dkey, or (akey given) of the akey? */
bool tx_hides(const struct tx_change *c, const struct obj *obj, const daos_key_t *dkey,
	      const daos_key_t *akey);
bool tx_changed(const struct tx_rw *rw, const struct obj *obj, const daos_key_t *dkey);

/* --- tx_fetch.c --- */
/* Have an epoch to read at. */
int co_fn tx_epoch_need(struct op *op, struct obj *obj);
int co_fn tx_fetch(struct op *op, struct obj *obj, struct obj_io *io);
/* What the servers have, without what is buffered. */
int co_fn tx_fetch_base(struct op *op, struct obj *obj, struct obj_io *io);

/* --- tx_exists.c: conditions, with what is buffered --- */
int co_fn tx_dkey_exists(struct op *op, struct obj *obj, const daos_key_t *dkey, bool *ret);
int co_fn tx_akey_exists(struct op *op, struct obj *obj, const daos_key_t *dkey,
			 const daos_key_t *akey, bool *ret);
int co_fn tx_update(struct op *op, struct obj *obj, struct obj_io *io);
int co_fn tx_punch(struct op *op, struct obj *obj, uint64_t flags, const daos_key_t *dkey,
		   uint32_t akey_nr, const daos_key_t *akeys);
int co_fn tx_check_fetch(struct op *op, struct obj *obj, const struct obj_io *io);

/* --- tx_list.c --- */
/* Like obj_list_keys(). *ret_done false: nothing of it is changed here, the servers' listing will
 * do; it is noted as read. */
int co_fn tx_list_keys(struct op *op, struct obj *obj, const daos_key_t *dkey, uint32_t *nr,
		       daos_key_desc_t *kds, d_sg_list_t *sgl, daos_anchor_t *anchor,
		       bool *ret_done);
/* Of what is changed here: the anchor of a dkey (dkey NULL), or of an akey of one. */
int co_fn tx_list_seek(struct op *op, struct obj *obj, const daos_key_t *dkey,
		       const daos_key_t *key, daos_anchor_t *anchor);
/* Is there any key at all? */
int co_fn tx_any_key(struct op *op, struct obj *obj, const daos_key_t *dkey, bool *ret);
void tx_cursors_fini(struct tx_rw *rw);
/* The whole listing of integer keys, ascending. */
struct tx_cursor;
int co_fn tx_cursor_make(struct op *op, struct obj *obj, const daos_key_t *dkey,
			 struct tx_cursor **ret_cur);
uint32_t tx_cursor_nr(const struct tx_cursor *cur);
const daos_key_t *tx_cursor_key(const struct tx_cursor *cur, uint32_t i);
void tx_cursor_destroy(struct tx_cursor *cur);
/* Before a query or a listing of extents of what is not changed here: it is noted as read. dkey
 * NULL: of all dkeys. */
int co_fn tx_query(struct op *op, struct obj *obj, const daos_key_t *dkey, const daos_key_t *akey);

/* --- tx_query.c: of what is changed here; as obj_query() and daos_obj_list_recx() --- */
int co_fn tx_query_merged(struct op *op, struct obj *obj, uint64_t flags, const daos_key_t *dkey,
			  const daos_key_t *akey, struct obj_found *ret_found);
int co_fn tx_list_recxs(struct op *op, struct obj *obj, const daos_key_t *dkey,
			const daos_key_t *akey, daos_size_t *size, uint32_t *nr, daos_recx_t *recxs,
			daos_epoch_range_t *eprs, daos_anchor_t *anchor, bool descending);

/* --- tx_commit.c --- */
int co_fn tx_commit(struct op *op, struct tx_rw *rw);

#endif
