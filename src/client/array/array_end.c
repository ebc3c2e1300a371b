/*
 * Appending to an array, and growing it.
 *
 * An appender takes the append lock, finds the end, and writes there on the condition that this is
 * still the end. Within one chunk the chunk's leader checks that. Across chunks a transaction does,
 * which reads only those chunks. The condition makes an append atomic; the lock only spares
 * appenders their conflicts.
 */
#define LOG_FACILITY "array"

#include <stdckdint.h>
#include <stdlib.h>
#include <sys/param.h>

#include <daos_api.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/invariant.h"
#include "base/iov.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "client/array/array.h"
#include "client/array/known_end.h"
#include "client/event/event.h"
#include "client/lib/append_hold.h"
#include "client/lib/for_dfs.h"
#include "client/object/receipt.h"
#include "client/tx/tx_rw.h"
#include "proto/object/obj_text.h"
#include "proto/object/wide_proto.h"

enum {
	CHUNKS_AT_ONCE = 32,
	UPDATE_BYTES_MAX = 16 << 20,
	/* The lock lasts a millisecond longer for so many bytes of data. */
	LOCK_BYTES_PER_MS = 16 << 10,
	HOLD_MS = 5000, /* how long the lock lasts for a caller that keeps it */
	PAUSE_MAX_MS = 64,
	/* Asking so few groups for the end costs no more than lowering the limit of the array's
	 * chunks would. */
	FEW_GROUPS = 2,
	NEEDS_TX = 1,
};

struct append {
	struct array *array;
	uint64_t chunk_cells;
	struct sgl_vec data;
	uint64_t bytes, done;
	/* Where the append begins. It points into the caller's memory, and is set before each
	 * attempt, so that the successor of a dfuse that dies can find the write. */
	daos_off_t *first_off;
	int (*check)(daos_handle_t th, void *arg);
	void *check_arg;
	uint64_t owner;              /* of the append lock, or 0 */
	struct dc_append_hold *hold; /* may be NULL */
	uint32_t conflict_nr;
	/* The write has a name, by which dc_array_abandon() may have to stop it. That is possible
	 * only if it is a transaction. */
	bool is_named;
	/* The next part: all that is left, unless no transaction can hold that. */
	uint64_t off, len;
	struct op *op; /* of the transaction */
	daos_handle_t th;
};

static uint64_t
chunk_cells_of(const struct array *array)
{
	return atomic_load(&array->chunk_cells);
}

/* Write cells of one chunk. */
static int co_fn
chunk_write(struct op *op, struct array *array, uint64_t flags, uint64_t cell,
	    const struct iovec *iov, uint32_t iov_nr, struct obj_stored *ret_stored)
{
	uint64_t bytes = iov_total(iov, (int)iov_nr), number = cell / chunk_cells_of(array) + 1;
	daos_recx_t recx = {.rx_idx = cell % chunk_cells_of(array), .rx_nr = bytes};
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	daos_key_t dkey;
	struct obj_io io = {.flags = flags,
			    .dkey = &dkey,
			    .iod_nr = 1,
			    .iods = &iod,
			    .sizes = &bytes,
			    .iov = iov,
			    .iov_nr = iov_nr,
			    .ret_stored = ret_stored};

	/* Only a condition or a transaction keeps the write off the cells of another writer. */
	INVARIANT(flags != 0 || op->tx != NULL);
	INVARIANT(recx.rx_nr <= chunk_cells_of(array) - recx.rx_idx);
	d_iov_set(&dkey, &number, sizeof(number));
	array_akey(&iod.iod_name);
	return obj_update(op, array->obj, &io);
}

/* Where the cells of a chunk end, counted from its beginning. */
static int co_fn
chunk_end(struct op *op, struct array *array, uint64_t chunk, uint64_t *ret_end)
{
	uint64_t number = chunk + 1;
	struct obj_found found;
	daos_key_t dkey, akey;
	int rc;

	d_iov_set(&dkey, &number, sizeof(number));
	array_akey(&akey);
	rc = obj_query(op, array->obj, DAOS_GET_MAX | DAOS_GET_RECX, &dkey, &akey, &found);
	if (rc == 0)
		*ret_end = found.found ? found.recx.rx_idx + found.recx.rx_nr : 0;
	return rc;
}

/* Run fn in a transaction, and commit that. */
static int
in_tx(struct array *array, int (*fn)(daos_handle_t th, void *arg), void *arg)
{
	daos_handle_t th;
	int rc = tx_rw_open(array->obj->cont, DC_TF_NO_HISTORY | DAOS_TF_ZERO_COPY, &th);

	if (rc != 0)
		return rc;
	rc = fn(th, arg);
	if (rc == 0)
		rc = daos_tx_commit(th, NULL);
	daos_tx_close(th, NULL);
	return rc;
}

/* Check that an array has cells of one byte and, with `write`, may be written. `array` is NULL if
 * the handle is not open. */
static int
bytes_check(const struct array *array, bool write)
{
	if (array == NULL)
		return client_default() == NULL ? -DER_UNINIT : -DER_NO_HDL;
	return array->cell_bytes != 1 ? -DER_INVAL : write ? obj_check_writable(array->obj) : 0;
}

/* --- appending --- */

static int co_fn
data_write(struct op *op, struct append *a, uint64_t flags, uint64_t cell, uint64_t len)
{
	CLEANUP(freep)
	struct iovec *iov = mem_calloc(a->data.nr, sizeof(*iov));
	int nr = iov == NULL ? -DER_NOMEM
			     : iov_slice(a->data.iov, (int)a->data.nr, a->done + cell - a->off, len,
					 iov, (int)a->data.nr);

	return nr < 0 ? nr : chunk_write(op, a->array, flags, cell, iov, (uint32_t)nr, NULL);
}

/* How many bytes one transaction can take as the next part. Its list also needs space for keys and
 * checksums. */
static uint64_t
part_len(const struct append *a)
{
	const struct obj *obj = a->array->obj;
	uint64_t len = MIN(a->bytes - a->done, TX_BYTES_MAX / 8 * 7);
	uint64_t groups =
	    TX_PARTS_MAX / obj->shape.group_size - 2; /* for check(), and the one before */
	uint64_t chunks = obj->shape.group_nr <= groups ? TX_OPS_MAX / 2 : groups;
	uint64_t room;

	if (ckd_mul(&room, chunks, a->chunk_cells))
		return len;
	return MIN(len, room - a->off % a->chunk_cells);
}

static int co_fn
end_find(struct op *op, struct append *a, struct obj_found *ret_found)
{
	struct obj *obj = a->array->obj;
	int rc = array_last(op, a->array, &a->off, ret_found);

	if (rc != 0)
		return rc;
	if (a->done == 0 && a->first_off != NULL)
		*a->first_off = a->off;
	if (ret_found->found && ret_found->recx.rx_idx + ret_found->recx.rx_nr > a->chunk_cells) {
		log_err("array " OID_F " has chunks that are larger than its chunk size of %lu; "
			"set the size with which it was written: " ERR_F,
			OID_P(obj->oid), a->chunk_cells, ERR_P(-DER_INVAL));
		return -DER_INVAL;
	}
	if (a->bytes > 0 && ret_found->summarized && ret_found->asked_nr > FEW_GROUPS)
		rc = obj_limit_lower(op, obj, ret_found->dkey);
	return rc == -DER_NOSPACE || rc == -DER_QUOTA_LIMIT ? 0 : rc;
}

/* Take the lock, and find the end. A hold on the lock may have lapsed or been lost, so only the end
 * shows whether another writer has come in between. */
static int co_fn
end_lock(struct op *op, struct append *a, struct obj_found *ret_found)
{
	struct dc_append_hold *hold = a->hold;
	const uint64_t hold_ms = (hold != NULL ? HOLD_MS : OBJ_APPEND_LOCK_MS) +
				 MIN(a->bytes, TX_BYTES_MAX) / LOCK_BYTES_PER_MS;
	int rc = obj_append_lock(op, a->array->obj, hold_ms, &a->owner);

	if (rc == 0)
		rc = end_find(op, a, ret_found);
	if (rc != 0 || hold == NULL)
		return rc;
	hold->is_overtaken = hold->end != 0 && a->off != hold->end + a->done;
	return hold->is_overtaken ? -DER_IO : 0;
}

/* Append the next part if one update can do that, and otherwise return NEEDS_TX. Returns
 * -DER_TX_RESTART if the end has moved. */
static int co_fn
part_op(struct op *op, void *arg)
{
	struct append *a = arg;
	struct obj *obj = a->array->obj;
	uint64_t pause_ns = MIN(1ull << MIN(a->conflict_nr, 16), PAUSE_MAX_MS) * MS_NS;
	uint64_t first, last;
	struct obj_found found;
	int rc =
	    a->conflict_nr > 1 ? op_sleep(op, env_rand_below(xs_env(op->ctx->xs), pause_ns)) : 0;

	if (rc == 0)
		rc = end_lock(op, a, &found);
	if (rc != 0 || a->bytes == 0)
		return rc;
	if (a->off > INT64_MAX || a->bytes - a->done > INT64_MAX - a->off)
		return -DER_OVERFLOW;
	a->len = part_len(a);
	if (a->len < a->bytes)
		receipt_mark_partial();
	first = a->off / a->chunk_cells;
	last = (a->off + a->len - 1) / a->chunk_cells;
	rc = obj_will_extend(op, obj, first + 1, last + 1);
	if (rc != 0)
		return rc;
	dc_receipt_track(true);
	/* An empty chunk does not show that the array was punched, and a punch takes the lock only
	 * if the array has a summary. Without one, an append at the start of a chunk needs a
	 * transaction. */
	if (!obj_has_append(obj) || a->check != NULL || a->is_named || first != last ||
	    a->len > UPDATE_BYTES_MAX ||
	    (a->off > 0 && a->off % a->chunk_cells == 0 && !found.summarized))
		return NEEDS_TX;
	rc = data_write(op, a, OBJ_COND_AT_END, a->off, a->len);
	return rc == -DER_NONEXIST ? -DER_TX_RESTART : rc;
}

static uint64_t
last_used_chunk(const struct append *a)
{
	return a->off > 0 ? (a->off - 1) / a->chunk_cells : 0;
}

static int co_fn
chunk_check(void *arg, uint32_t i)
{
	struct append *a = arg;
	uint64_t chunk = last_used_chunk(a) + i, end;
	int rc = chunk_end(a->op, a->array, chunk, &end);

	if (rc == 0 && end != (i == 0 ? a->off - chunk * a->chunk_cells : 0))
		return -DER_TX_RESTART;
	return rc;
}

static int co_fn
part_tx_op(struct op *op, void *arg)
{
	struct append *a = arg;
	uint64_t end = a->off + a->len;
	uint32_t chunk_nr = (end - 1) / a->chunk_cells - last_used_chunk(a) + 1;
	int rc = tx_join(op, a->array->obj->cont, a->th, true);

	a->op = op;
	if (rc == 0 && op->tx->epoch == 0) /* no earlier than the query that has found the end */
		op->tx->epoch = client_hlc(op->ctx->client);
	if (rc == 0)
		rc = op_for_each(chunk_nr, CHUNKS_AT_ONCE, chunk_check, a);
	for (uint64_t cell = a->off, len; rc == 0 && cell < end; cell += len) {
		len =
		    MIN(end - cell, MIN(a->chunk_cells - cell % a->chunk_cells, UPDATE_BYTES_MAX));
		rc = data_write(op, a, 0, cell, len);
	}
	return rc;
}

static int
part_tx(daos_handle_t th, void *arg)
{
	struct append *a = arg;
	int rc = a->check != NULL ? a->check(th, a->check_arg) : 0;

	a->th = th;
	return rc != 0 ? rc : op_run(NULL, part_tx_op, a, sizeof(*a));
}

static int co_fn
unlock_op(struct op *op, void *arg)
{
	const struct dc_append_hold *hold = arg;

	obj_append_unlock(op, hold->obj, hold->owner);
	return 0;
}

void
dc_append_hold_end(struct dc_append_hold *hold)
{
	if (hold->owner != 0)
		(void)op_run(NULL, unlock_op, hold, sizeof(*hold));
	if (hold->obj != NULL)
		obj_unref(hold->obj);
	*hold = (struct dc_append_hold){0};
}

static int
parts_append(struct append *a)
{
	int rc;

	do {
		rc = op_run(NULL, part_op, a, sizeof(*a));
		if (rc == NEEDS_TX)
			rc = in_tx(a->array, part_tx, a);
		dc_receipt_track(false);
		a->done += rc == 0 ? a->len : 0;
		a->conflict_nr = rc == 0 ? 0 : a->conflict_nr + 1;
	} while (rc == -DER_TX_RESTART || (rc == 0 && a->done < a->bytes));
	return rc;
}

/* After a failure, the list shows the parts that were stored, as it shows the result of a fetch. */
static void
sgl_cut(d_sg_list_t *sgl, uint64_t bytes)
{
	for (sgl->sg_nr_out = 0; bytes > 0; sgl->sg_nr_out++) {
		d_iov_t *iov = &sgl->sg_iovs[sgl->sg_nr_out];

		iov->iov_len = MIN(iov->iov_len, bytes);
		bytes -= iov->iov_len;
	}
}

static int
append_run(daos_handle_t oh, d_sg_list_t *sgl, struct append *a, struct dc_append_hold *hold)
{
	ARRAY_PIN(array, client_default(), oh);
	int rc = bytes_check(array, true);

	if (rc != 0)
		return rc;
	a->array = array;
	a->bytes = sgl_data_bytes(sgl);
	a->chunk_cells = chunk_cells_of(array);
	a->is_named = array_write_name() != 0;
	a->owner = hold->owner;
	sgl_vec_init(&a->data);
	rc = sgl_to_vec(sgl, false, a->bytes, &a->data);
	if (rc == 0)
		rc = parts_append(a);
	if (rc != 0)
		sgl_cut(sgl, a->done);
	sgl_vec_fini(&a->data);
	hold->owner = a->owner;
	if (hold->obj == NULL)
		hold->obj = obj_ref(array->obj);
	return rc;
}

int
dc_array_append(daos_handle_t oh, d_sg_list_t *sgl, int (*check)(daos_handle_t th, void *arg),
		void *arg, daos_off_t *ret_off)
{
	struct append a = {.first_off = ret_off, .check = check, .check_arg = arg};
	struct dc_append_hold hold = {0};
	const int rc = append_run(oh, sgl, &a, &hold);

	dc_append_hold_end(&hold);
	return rc;
}

int
dc_array_append_held(daos_handle_t oh, d_sg_list_t *sgl, struct dc_append_hold *hold,
		     daos_off_t *ret_off)
{
	return append_run(oh, sgl, &(struct append){.first_off = ret_off, .hold = hold}, hold);
}

/* --- appending at a known end --- */

struct known_end {
	struct array *array;
	struct sgl_vec data;
	uint64_t size;
	struct obj_stored stored;
};

static int co_fn
known_end_op(struct op *op, void *arg)
{
	struct known_end *k = arg;
	const uint64_t number = k->size / chunk_cells_of(k->array) + 1;
	int rc = obj_will_extend(op, k->array->obj, number, number);

	if (rc != 0)
		return rc;
	dc_receipt_track(true);
	rc = chunk_write(op, k->array, OBJ_COND_AT_END, k->size, k->data.iov, k->data.nr,
			 &k->stored);
	return rc == -DER_NONEXIST ? -DER_TX_RESTART : rc;
}

/* An append at the start of a chunk is refused, because an empty chunk would not show that the
 * array has been shortened. */
int
dc_array_append_at(daos_handle_t oh, d_sg_list_t *sgl, daos_size_t size, daos_epoch_t *ret_epoch)
{
	ARRAY_PIN(array, client_default(), oh);
	struct known_end k = {.array = array, .size = size};
	const uint64_t bytes = sgl_data_bytes(sgl);
	int rc = bytes_check(array, true);

	if (rc != 0)
		return rc;
	if (!obj_has_append(array->obj) || bytes > UPDATE_BYTES_MAX || size > INT64_MAX - bytes ||
	    size % chunk_cells_of(array) == 0 ||
	    bytes > chunk_cells_of(array) - size % chunk_cells_of(array))
		return -DER_TX_RESTART;
	sgl_vec_init(&k.data);
	rc = sgl_to_vec(sgl, false, bytes, &k.data) ?: op_run(NULL, known_end_op, &k, sizeof(k));
	dc_receipt_track(false);
	if (rc != 0 && rc != -DER_TX_RESTART)
		sgl_cut(sgl, 0);
	sgl_vec_fini(&k.data);
	*ret_epoch = k.stored.epoch;
	return rc;
}

/* --- growing: a zero in the last cell, unless its chunk has that cell or a later one --- */

struct end_args {
	struct array *array;
	daos_handle_t th;
	uint64_t size;
};

static int co_fn
zero_write(struct op *op, const struct end_args *e, uint64_t flags)
{
	static const char zero;

	return chunk_write(op, e->array, flags, e->size - 1,
			   &(struct iovec){.iov_base = (void *)&zero, .iov_len = 1}, 1, NULL);
}

static int co_fn
grow_op(struct op *op, void *arg)
{
	const struct end_args *e = arg;
	uint64_t number = (e->size - 1) / chunk_cells_of(e->array) + 1;
	int rc = obj_will_extend(op, e->array->obj, number, number);

	if (rc == 0)
		rc = zero_write(op, e, OBJ_COND_PAST_END);
	return array_size_keep(op, e->array, e->size, rc);
}

static int co_fn
grow_tx_op(struct op *op, void *arg)
{
	const struct end_args *e = arg;
	uint64_t chunk_cells = chunk_cells_of(e->array), end;
	int rc = tx_join(op, e->array->obj->cont, e->th, true);

	if (rc == 0)
		rc = chunk_end(op, e->array, (e->size - 1) / chunk_cells, &end);
	return rc != 0 || end > (e->size - 1) % chunk_cells ? rc : zero_write(op, e, 0);
}

static int
grow_tx(daos_handle_t th, void *arg)
{
	struct end_args *e = arg;

	e->th = th;
	return op_run(NULL, grow_tx_op, e, sizeof(*e));
}

int
dc_array_grow(daos_handle_t oh, daos_size_t size)
{
	ARRAY_PIN(array, client_default(), oh);
	struct end_args e = {.array = array, .size = size};
	int rc = bytes_check(array, true);

	if (rc != 0)
		return rc;
	if (size > 0 && obj_has_append(e.array->obj))
		rc = op_run(NULL, grow_op, &e, sizeof(e));
	else if (size > 0)
		while ((rc = in_tx(e.array, grow_tx, &e)) == -DER_TX_RESTART)
			;
	return rc;
}

/* --- keeping appends out of a transaction --- */

/* Make the transaction read the last chunk and the one after it, because the next append changes
 * one of them. */
static int co_fn
guard_op(struct op *op, void *arg)
{
	struct end_args *e = arg;
	uint64_t chunk_cells = chunk_cells_of(e->array), last, end;
	int rc = array_last(op, e->array, &e->size, &(struct obj_found){0});

	if (rc == 0)
		rc = tx_join(op, e->array->obj->cont, e->th, false);
	if (rc != 0)
		return rc;
	last = e->size > 0 ? (e->size - 1) / chunk_cells : 0;
	rc = chunk_end(op, e->array, last + 1, &end);
	if (rc == 0 && end == 0)
		rc = chunk_end(op, e->array, last, &end);
	else if (rc == 0)
		rc = tx_result(tx_rw_of(op), -DER_TX_RESTART);
	return rc;
}

int
dc_array_end_guard(daos_handle_t oh, daos_handle_t th)
{
	ARRAY_PIN(array, client_default(), oh);
	struct end_args e = {.array = array, .th = th};
	int rc = bytes_check(array, false);

	return rc != 0 ? rc : op_run(NULL, guard_op, &e, sizeof(e));
}
