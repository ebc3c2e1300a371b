/*
 * Writes to an array that never undo what another client writes (merge.h). Each chunk gets one
 * update, on the condition that its range is unchanged. Older pools and erasure-coded groups
 * without parity members refuse that condition, so a merge can also use a transaction.
 */
#define LOG_FACILITY "array"

#include "client/array/merge.h"

#include <stdlib.h>
#include <sys/param.h>

#include <daos_api.h>
#include <daos_array.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/mem.h"
#include "client/array/array.h"
#include "client/event/event.h"
#include "client/lib/for_dfs.h"
#include "client/tx/tx_rw.h"
#include "proto/object/wide_proto.h"

enum { TX_ATTEMPT_NR = 2, KEEP_ATTEMPT_NR = 4 };

struct merge {
	daos_handle_t oh, th;
	const uint8_t *data;
	/* If NULL, all of `data` is written, provided that the range is unchanged since the epoch
	 * `since`. */
	const uint8_t *original;
	uint64_t off, len, since, uncut_since;
	bool yields;
};

struct piece {
	struct obj *obj;
	uint64_t number; /* of its chunk's dkey */
	daos_recx_t recx;
	uint64_t uncut_since;
};

/* Write a piece, on the condition that it is unchanged since that epoch. With `since` 0 it fetches
 * the piece instead, and leaves the memory of holes alone. */
static int co_fn
piece_transfer(struct op *op, struct piece *p, const uint8_t *buf, uint64_t since)
{
	uint64_t bytes = p->recx.rx_nr;
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &p->recx};
	const bool has_condition = since != 0 && op->tx == NULL;
	daos_key_t dkey;
	struct obj_io io = {.flags = has_condition ? OBJ_COND_UNCHANGED : 0,
			    .unchanged_since = has_condition ? since : 0,
			    .uncut_since = has_condition ? p->uncut_since : 0,
			    .keeps_holes = true,
			    .dkey = &dkey,
			    .iod_nr = 1,
			    .iods = &iod,
			    .sizes = &bytes,
			    .iov = &(struct iovec){.iov_base = (void *)buf, .iov_len = bytes},
			    .iov_nr = 1};
	int rc;

	d_iov_set(&dkey, &p->number, sizeof(p->number));
	array_akey(&iod.iod_name);
	rc = since != 0 ? obj_update(op, p->obj, &io) : obj_fetch(op, p->obj, &io);
	return rc == -DER_NONEXIST ? -DER_AGAIN : rc;
}

/* Get the epoch of the chunk's latest write. The query leaves a read timestamp, so every write that
 * it has not seen gets a higher epoch. */
static int co_fn
piece_epoch(struct op *op, struct piece *p, uint64_t *ret_epoch)
{
	struct obj_found found = {0};
	daos_key_t dkey, akey;
	int rc;

	d_iov_set(&dkey, &p->number, sizeof(p->number));
	array_akey(&akey);
	op->epoch = OBJ_EPOCH_NOW;
	rc = obj_query(op, p->obj, DAOS_GET_MAX | DAOS_GET_RECX, &dkey, &akey, &found);
	op->epoch = 0;
	*ret_epoch = MAX(found.max_epoch, 1);
	return rc;
}

static int co_fn
piece_merge(struct op *op, struct piece *p, const uint8_t *data, const uint8_t *original,
	    bool yields)
{
	CLEANUP(freep)
	uint8_t *stored = mem_calloc(1, p->recx.rx_nr);
	uint64_t since = DAOS_EPOCH_MAX;
	int rc = stored != NULL ? 0 : -DER_NOMEM;

	if (rc == 0 && op->tx == NULL)
		rc = piece_epoch(op, p, &since);
	if (rc == 0)
		rc = piece_transfer(op, p, stored, 0);
	if (rc != 0)
		return rc;
	for (uint64_t i = 0; i < p->recx.rx_nr; i++)
		if (data[i] != original[i] && (!yields || stored[i] == original[i]))
			stored[i] = data[i];
	return piece_transfer(op, p, stored, since);
}

static int co_fn
merge_run(struct op *op, struct array *array, const struct merge *m)
{
	const uint64_t chunk_cells = atomic_load(&array->chunk_cells);
	int rc = array->cell_bytes == 1 ? obj_check_writable(array->obj) : -DER_INVAL;

	if (rc == 0)
		rc = tx_join(op, array->obj->cont, m->th, true);
	if (rc == 0 && op->tx == NULL && !obj_has_append(array->obj))
		rc = -DER_AGAIN;
	for (uint64_t done = 0; rc == 0 && done < m->len;) {
		uint64_t idx = (m->off + done) % chunk_cells;
		struct piece p = {.obj = array->obj,
				  .number = (m->off + done) / chunk_cells + 1,
				  .recx = {idx, MIN(m->len - done, chunk_cells - idx)},
				  .uncut_since = m->uncut_since};

		rc = m->original != NULL
			 ? piece_merge(op, &p, m->data + done, m->original + done, m->yields)
			 : piece_transfer(op, &p, m->data + done, MAX(m->since, 1));
		done += p.recx.rx_nr;
	}
	return rc;
}

/*
 * Write a cell again with the value that it has, so that no write that is taken back can remove it.
 *
 * An attempt fails if another update has changed the cell, and that update may yet be taken back.
 * The attempt after it has found the cell written, so the cell stays. A group that cannot check the
 * condition has lost the leader that could tell what to take back.
 */
static int co_fn
cell_rewrite(struct op *op, struct array *array, uint64_t cell)
{
	static const uint8_t same;
	const struct merge m = {.data = &same, .original = &same, .off = cell, .len = 1};
	int rc = -DER_AGAIN;

	for (int i = 0; rc == -DER_AGAIN && i < KEEP_ATTEMPT_NR; i++)
		rc = merge_run(op, array, &m);
	return rc;
}

static bool
is_refused(int rc)
{
	return rc == -DER_NOSPACE || rc == -DER_QUOTA_LIMIT;
}

/*
 * A call that adds nothing has to work in a full pool. The leader that refuses the cell also stops
 * taking back its chunk. But that cell may be a hole or be gone already, so the array's last cell
 * is refused too, and a query then shows that it is still there.
 */
int co_fn
array_size_keep(struct op *op, struct array *array, uint64_t size, int rc)
{
	const int refusal = is_refused(rc) ? rc : 0;
	uint64_t kept = size, end;

	if (rc != -DER_NONEXIST && !is_refused(rc))
		return rc;
	if (op->tx != NULL || array->cell_bytes != 1 || !obj_has_append(array->obj))
		return is_refused(rc) ? rc : 0;
	for (int i = 0; i < KEEP_ATTEMPT_NR && is_refused(rc = cell_rewrite(op, array, kept - 1));
	     i++) {
		int rc2;

		op->epoch = OBJ_EPOCH_NOW;
		rc2 = array_last(op, array, &end, &(struct obj_found){0});
		op->epoch = 0;
		if (rc2 != 0 || end == kept)
			return rc2;
		if (end < size)
			break;
		kept = end;
	}
	if (rc != -DER_AGAIN)
		return rc;
	/* The cell was not written. After a refusal, the array may not even have that size. */
	rc = refusal != 0 ? array_last(op, array, &end, &(struct obj_found){0}) : 0;
	return rc == 0 && refusal != 0 && end < size ? refusal : rc;
}

static int co_fn
merge_op(struct op *op, void *arg)
{
	const struct merge *m = arg;
	ARRAY_PIN(array, op->ctx->client, m->oh);

	return array != NULL ? merge_run(op, array, m) : -DER_NO_HDL;
}

/* A transaction can have no condition on truncations, so it reads the size. */
static int
size_check(const struct merge *m)
{
	daos_size_t size;
	int rc;

	if (m->uncut_since == 0)
		return 0;
	rc = daos_array_get_size(m->oh, m->th, &size, NULL);
	return rc == 0 && size < m->off + m->len ? -DER_NONEXIST : rc;
}

static int
merge_in_tx(struct merge *m)
{
	ARRAY_PIN(array, client_default(), m->oh);
	int rc;

	if (array == NULL)
		return -DER_NO_HDL;
	rc = tx_rw_open(array->obj->cont, DC_TF_NO_HISTORY, &m->th);
	if (rc != 0)
		return rc;
	for (int attempt = 1; rc == 0; attempt++) {
		rc = size_check(m) ?: op_run(NULL, merge_op, m, sizeof(*m));
		if (rc == 0)
			rc = daos_tx_commit(m->th, NULL);
		if (rc != -DER_TX_RESTART)
			break;
		rc = attempt < TX_ATTEMPT_NR ? daos_tx_restart(m->th, NULL) : -DER_AGAIN;
	}
	daos_tx_close(m->th, NULL);
	return rc;
}

daos_epoch_t
dc_epoch_seen(void)
{
	struct client *client = client_default();

	return client != NULL ? client_hlc(client) : 0;
}

int
dc_array_write_unchanged(daos_handle_t oh, const void *data, daos_off_t off, daos_size_t len,
			 daos_epoch_t since, daos_epoch_t uncut_since)
{
	struct merge m = {.oh = oh,
			  .data = data,
			  .off = off,
			  .len = len,
			  .since = since,
			  .uncut_since = uncut_since};

	return op_run(NULL, merge_op, &m, sizeof(m));
}

int
dc_array_merge(daos_handle_t oh, const void *data, const void *original, daos_off_t off,
	       daos_size_t len, daos_epoch_t uncut_since, bool yields)
{
	struct merge m = {.oh = oh,
			  .data = data,
			  .original = original,
			  .off = off,
			  .len = len,
			  .uncut_since = uncut_since,
			  .yields = yields};
	int rc = op_run(NULL, merge_op, &m, sizeof(m));

	if (rc == -DER_AGAIN)
		rc = merge_in_tx(&m);
	/* A shorter range has fewer chunks and extents. */
	return rc == -DER_OVERFLOW || rc == -DER_REC2BIG ? -DER_AGAIN : rc;
}
