/* Arrays of the double. */
#include "client/object/multi/multi_size.h"
#include "client/array/dense.h"
#include "client/array/known_end.h"
#include "client/array/merge.h"
#include "client/lib/for_dfs.h"
#include "memdaos_internal.h"
#include "client/lib/writes.h"

/* --- arrays: chunk c is dkey c + 1, akey "0" --- */

static struct akey *
chunk_locked(struct object *o, uint64_t chunk, bool make)
{
	uint64_t n = chunk + 1;
	char zero[] = "0";
	d_iov_t dk, ak;
	struct akey *a;

	d_iov_set(&dk, &n, sizeof(n));
	d_iov_set(&ak, zero, 1);
	a = akey_locked(dkey_locked(o, &dk, make), &ak, make);
	if (a != NULL && make) {
		a->type = DAOS_IOD_ARRAY;
		a->size = 1;
	}
	return a;
}

uint64_t
array_size_locked(struct object *o, uint64_t chunk)
{
	uint64_t end = 0;
	struct dkey *d;

	for (d = o == NULL ? NULL : o->dkeys; d != NULL; d = d->next) {
		const struct ext *e;
		uint64_t n;

		memcpy(&n, d->name.iov_buf, sizeof(n));
		for (e = d->akeys->exts; n > 0 && e != NULL; e = e->next)
			if ((n - 1) * chunk + e->idx + e->nr > end)
				end = (n - 1) * chunk + e->idx + e->nr;
	}
	return end;
}

static void
array_bytes_locked(struct object *o, uint64_t chunk, uint64_t at, uint8_t *buf, uint64_t len,
		   enum mem_op op)
{
	while (len > 0) {
		uint64_t idx = at % chunk;
		uint64_t n = chunk - idx < len ? chunk - idx : len;
		struct akey *a = chunk_locked(o, at / chunk, op == MEM_OP_ARRAY_WRITE);
		const struct ext *e;

		if (op == MEM_OP_ARRAY_WRITE) {
			exts_write(a, idx, n, buf);
		} else if (op == MEM_OP_ARRAY_PUNCH) {
			if (a != NULL)
				exts_punch(a, idx, n);
		} else {
			memset(buf, 0, n);
			for (e = a == NULL ? NULL : a->exts; e != NULL; e = e->next) {
				uint64_t lo = e->idx > idx ? e->idx : idx;
				uint64_t hi = e->idx + e->nr < idx + n ? e->idx + e->nr : idx + n;

				if (lo < hi)
					memcpy(buf + lo - idx, e->data + lo - e->idx, hi - lo);
			}
		}
		at += n;
		len -= n;
		buf = buf == NULL ? NULL : buf + n;
	}
}

int
array_io_locked(struct handle *h, const struct call *c)
{
	bool read = c->op == MEM_OP_ARRAY_READ, punch = c->op == MEM_OP_ARRAY_PUNCH;
	struct object *o = view_locked(h, c->th, !read);
	uint64_t size = array_size_locked(o, h->chunk);
	uint64_t total = 0, off = 0, past = 0, i;
	daos_array_iod_t *iod = c->iod;
	uint8_t zero = 0;

	for (i = 0; i < iod->arr_nr; i++)
		total += iod->arr_rgs[i].rg_len;
	if (!punch && total != sgl_bytes(c->sgls, false))
		return -DER_INVAL;
	for (i = 0; i < iod->arr_nr; i++) {
		daos_range_t *rg = &iod->arr_rgs[i];
		uint64_t n = rg->rg_len;
		uint8_t *buf = punch || n == 0 ? NULL : mem_must(malloc(n));

		if (read || punch) {
			n = rg->rg_idx >= size               ? 0
			    : size - rg->rg_idx < rg->rg_len ? size - rg->rg_idx
							     : rg->rg_len;
			past += rg->rg_len - n;
		} else if (!punch && n > 0) {
			sgl_copy(c->sgls, false, off, buf, n, true);
		}
		array_bytes_locked(o, h->chunk, rg->rg_idx, buf, n, c->op);
		if (read && n > 0)
			sgl_copy(c->sgls, false, off, buf, n, false);
		off += rg->rg_len;
		free(buf);
	}
	if (read) {
		iod->arr_nr_short_read = past;
		iod->arr_nr_read = total - past;
		return 0;
	}
	if (punch && array_size_locked(o, h->chunk) < size)
		array_bytes_locked(o, h->chunk, size - 1, &zero, 1, MEM_OP_ARRAY_WRITE);
	if (total > 0)
		changed_locked(o, daos_handle_is_valid(c->th));
	prune_locked(o);
	return 0;
}

int
array_set_size_locked(struct handle *h, uint64_t size)
{
	struct object *o = object_locked(h->cont, h->oid, true);
	uint64_t cur = array_size_locked(o, h->chunk);
	uint8_t zero = 0;
	struct dkey *d;

	if (size == cur)
		return 0;
	for (d = o->dkeys; d != NULL; d = d->next) {
		uint64_t n, first;

		memcpy(&n, d->name.iov_buf, sizeof(n));
		first = (n - 1) * h->chunk;
		if (first + h->chunk > size)
			exts_punch(d->akeys, size > first ? size - first : 0,
				   h->chunk - (size > first ? size - first : 0));
	}
	if (size > 0 && array_size_locked(o, h->chunk) < size)
		array_bytes_locked(o, h->chunk, size - 1, &zero, 1, MEM_OP_ARRAY_WRITE);
	changed_locked(o, false);
	prune_locked(o);
	return 0;
}

/* --- the interface: arrays --- */

int
daos_array_open_with_attr(daos_handle_t coh, daos_obj_id_t oid, daos_handle_t th, unsigned int mode,
			  daos_size_t cell_size, daos_size_t chunk_size, daos_handle_t *oh,
			  daos_event_t *ev)
{
	if (cell_size != 1 || chunk_size == 0 || daos_obj_id2type(oid) != DAOS_OT_ARRAY_BYTE)
		return -DER_INVAL;
	return mem_object_open(coh, DAOS_HTYPE_ARRAY, oid, mode & (DAOS_OO_RO | DAOS_OO_RW),
			       cell_size, chunk_size, oh);
}

int
daos_array_close(daos_handle_t oh, daos_event_t *ev)
{
	return handle_close(oh, DAOS_HTYPE_ARRAY);
}

int
daos_array_read(daos_handle_t oh, daos_handle_t th, daos_array_iod_t *iod, d_sg_list_t *sgl,
		daos_event_t *ev)
{
	struct call c = {MEM_OP_ARRAY_READ, .oh = oh, .th = th, .iod = iod, .sgls = sgl};

	return mem_run(&c, ev);
}

int
daos_array_write(daos_handle_t oh, daos_handle_t th, daos_array_iod_t *iod, d_sg_list_t *sgl,
		 daos_event_t *ev)
{
	struct call c = {MEM_OP_ARRAY_WRITE, .oh = oh, .th = th, .iod = iod, .sgls = sgl};

	return mem_run(&c, ev);
}

int
daos_array_punch(daos_handle_t oh, daos_handle_t th, daos_array_iod_t *iod, daos_event_t *ev)
{
	struct call c = {MEM_OP_ARRAY_PUNCH, .oh = oh, .iod = iod};

	return mem_run(&c, ev);
}

int
daos_array_get_size(daos_handle_t oh, daos_handle_t th, daos_size_t *size, daos_event_t *ev)
{
	struct call c = {MEM_OP_ARRAY_SIZE, .oh = oh, .th = th, .size = size};

	return mem_run(&c, ev);
}

int
daos_array_stat(daos_handle_t oh, daos_handle_t th, daos_array_stbuf_t *stbuf, daos_event_t *ev)
{
	struct call c = {MEM_OP_ARRAY_SIZE, .oh = oh, .stbuf = stbuf};

	return mem_run(&c, ev);
}

int
dc_array_stat(daos_handle_t oh, daos_size_t *ret_size, daos_epoch_t *ret_epoch,
	      uint64_t *ret_chunk_nr)
{
	daos_array_stbuf_t st = {0};
	int rc = daos_array_stat(oh, DAOS_TX_NONE, &st, NULL);
	const struct object *o;

	*ret_size = st.st_size;
	*ret_epoch = st.st_max_epoch;
	*ret_chunk_nr = 0;
	pthread_mutex_lock(&mem.lock);
	o = rc != 0 ? NULL : view_locked(handle_locked(oh, DAOS_HTYPE_ARRAY), DAOS_TX_NONE, false);
	for (const struct dkey *d = o == NULL ? NULL : o->dkeys; d != NULL; d = d->next)
		++*ret_chunk_nr;
	pthread_mutex_unlock(&mem.lock);
	return rc;
}

/* Like a target that is away, it omits every third array. A hook sees only single queries. */
void
dc_array_multi_size(daos_handle_t coh, const daos_obj_id_t *oids, uint32_t nr,
		    struct dc_array_size *ret_sizes)
{
	const daos_size_t chunk_bytes = 1ULL << 30; /* so a second chunk gives a larger size */

	for (uint32_t i = 0; i < nr; i++) {
		struct dc_array_size *size = &ret_sizes[i];
		uint64_t chunk_nr = 0;
		daos_handle_t oh;

		*size = (struct dc_array_size){};
		if (i % 3 == 2 || mem.hook != NULL ||
		    daos_array_open_with_attr(coh, oids[i], DAOS_TX_NONE, DAOS_OO_RO, 1,
					      chunk_bytes, &oh, NULL) != 0)
			continue;
		if (dc_array_stat(oh, &size->bytes, &size->changed, &chunk_nr) != 0 ||
		    size->bytes > chunk_bytes)
			size->bytes = 0;
		daos_array_close(oh, NULL);
	}
}

/* The double does not tell holes from zeros, so its callers always take their other way. */
int
dc_array_read_first(daos_handle_t oh, daos_handle_t th, void *buf, daos_size_t *inout_len)
{
	*inout_len = 0;
	return -DER_NOSYS;
}

int
dc_array_read_dense(daos_handle_t oh, void *buf, daos_size_t size)
{
	return -DER_MISMATCH;
}

static int
write_at(daos_handle_t oh, daos_handle_t th, daos_off_t off, d_sg_list_t *sgl)
{
	daos_range_t range = {.rg_idx = off};

	for (uint32_t i = 0; i < sgl->sg_nr; i++)
		range.rg_len += sgl->sg_iovs[i].iov_len;
	if (off + range.rg_len > INT64_MAX)
		return -DER_OVERFLOW;
	return daos_array_write(oh, th, &(daos_array_iod_t){.arr_nr = 1, .arr_rgs = &range}, sgl,
				NULL);
}

/* Write sgl at the end, or if size is not 0 as the last byte of an array that is shorter. */
static int
end_change(daos_handle_t oh, d_sg_list_t *sgl, daos_size_t size,
	   int (*check)(daos_handle_t th, void *arg), void *arg, daos_off_t *ret_end)
{
	daos_handle_t th;
	int rc = mem_tx_open(oh, DAOS_HTYPE_ARRAY, &th);

	if (rc != 0)
		return rc;
	do {
		rc = check != NULL ? check(th, arg) : 0;
		if (rc == 0)
			rc = daos_array_get_size(oh, th, ret_end, NULL);
		if (rc == 0 && (size == 0 || size > *ret_end))
			rc = write_at(oh, th, size == 0 ? *ret_end : size - 1, sgl);
		if (rc == 0)
			rc = daos_tx_commit(th, NULL);
	} while (rc == -DER_TX_RESTART && (rc = daos_tx_restart(th, NULL)) == 0);
	daos_tx_close(th, NULL);
	return rc;
}

/* The double keeps no record of truncations, like a pool of level 9. */
int
dc_array_write_uncut(daos_handle_t oh, daos_array_iod_t *iod, d_sg_list_t *sgl, daos_epoch_t since,
		     bool *has_stored)
{
	return daos_array_write(oh, DAOS_TX_NONE, iod, sgl, NULL);
}

/* The double has no delegations, so nobody knows an end. */
int
dc_array_append_at(daos_handle_t oh, d_sg_list_t *sgl, daos_size_t size, daos_epoch_t *ret_epoch)
{
	return -DER_TX_RESTART;
}

int
dc_array_append(daos_handle_t oh, d_sg_list_t *sgl, int (*check)(daos_handle_t th, void *arg),
		void *arg, daos_off_t *ret_off)
{
	return end_change(oh, sgl, 0, check, arg, ret_off);
}

int
dc_array_punch_end(daos_handle_t oh, daos_range_t range)
{
	daos_size_t size;
	const int rc = daos_array_get_size(oh, DAOS_TX_NONE, &size, NULL);

	if (rc != 0 || range.rg_idx >= size)
		return rc;
	return range.rg_len >= size - range.rg_idx
		   ? daos_array_set_size(oh, DAOS_TX_NONE, range.rg_idx, NULL)
		   : daos_array_punch(oh, DAOS_TX_NONE,
				      &(daos_array_iod_t){.arr_nr = 1, .arr_rgs = &range}, NULL);
}

/* Every write is atomic here. */
int
dc_array_abandon(daos_handle_t oh, const struct dc_dead_write *writes, uint32_t nr,
		 struct dc_cut *cut)
{
	cut->has_shortened = cut->is_longer = false;
	return 0;
}

int
dc_array_grow(daos_handle_t oh, daos_size_t size)
{
	d_iov_t zero = {.iov_buf = "", .iov_buf_len = 1, .iov_len = 1};

	return end_change(oh, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &zero}, size, NULL, NULL,
			  &(daos_off_t){0});
}

int
dc_array_fence(daos_handle_t oh, daos_epoch_t *ret_epoch)
{
	return dc_array_stat(oh, &(daos_size_t){0}, ret_epoch, &(uint64_t){0});
}

int
dc_array_end_guard(daos_handle_t oh, daos_handle_t th)
{
	return daos_array_get_size(oh, th, &(daos_size_t){0}, NULL);
}

int
daos_array_set_size(daos_handle_t oh, daos_handle_t th, daos_size_t size, daos_event_t *ev)
{
	struct call c = {MEM_OP_ARRAY_SET_SIZE, .oh = oh, .new_size = size};

	return mem_run(&c, ev);
}
