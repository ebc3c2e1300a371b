/* Listings and reads without pages and descriptors, for those who go through whole objects. */
#include "client/object/obj_walk.h"

#include <stdlib.h>

#include "base/mem.h"
#include "client/object/obj_internal.h"

enum {
	KEY_PAGE = 64,
	KEY_PAGE_BYTES = 8192,
	RECX_PAGE = 128,
};

/* The next keys that there were at an epoch; buf grows as needed. */
static int co_fn
keys_page(struct op *op, struct obj *obj, uint64_t epoch, const daos_key_t *dkey,
	  daos_anchor_t *anchor, daos_key_desc_t *kds, uint32_t *nr, d_iov_t *buf)
{
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = buf};
	uint32_t max = *nr;

	for (;;) {
		void *more;
		int rc;

		op->epoch = epoch;
		rc = obj_list_keys_plain(op, obj, dkey, nr, kds, &sgl, anchor);
		if (rc != -DER_KEY2BIG)
			return rc;
		more = mem_realloc(buf->iov_buf, 1, kds[0].kd_key_len);
		if (more == NULL)
			return -DER_NOMEM;
		d_iov_set(buf, more, kds[0].kd_key_len);
		*nr = max;
	}
}

/* The dkeys of an object (dkey NULL) or the akeys of one, page by page. */
struct keys {
	struct obj *obj;
	const daos_key_t *dkey;
	obj_dkey_fn dkey_fn;
	obj_akey_fn akey_fn;
	void *arg;
	daos_key_t page[KEY_PAGE];
};

static int co_fn
dkey_visit(struct op *op, uint32_t i, void *arg)
{
	const struct keys *k = arg;

	return k->dkey_fn(op, k->arg, k->obj, &k->page[i]);
}

static int co_fn
keys_each(struct op *op, uint64_t epoch, struct keys *k)
{
	daos_key_desc_t kds[KEY_PAGE];
	daos_anchor_t anchor = {0};
	d_iov_t buf;
	int rc = 0;

	d_iov_set(&buf, mem_alloc(KEY_PAGE_BYTES), KEY_PAGE_BYTES);
	if (buf.iov_buf == NULL)
		return -DER_NOMEM;
	while (rc == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		uint32_t nr = KEY_PAGE;
		size_t off = 0;

		rc = keys_page(op, k->obj, epoch, k->dkey, &anchor, kds, &nr, &buf);
		for (uint32_t i = 0; rc == 0 && i < nr; off += kds[i++].kd_key_len) {
			d_iov_set(&k->page[i], (char *)buf.iov_buf + off, kds[i].kd_key_len);
			if (k->dkey != NULL)
				rc = k->akey_fn(k->arg, k->obj, k->dkey, &k->page[i]);
		}
		if (rc == 0 && k->dkey == NULL)
			rc = op_in_parts(op, nr, dkey_visit, k);
	}
	free(buf.iov_buf);
	return rc;
}

int co_fn
obj_dkeys_each(struct op *op, struct obj *obj, uint64_t epoch, obj_dkey_fn fn, void *arg)
{
	struct keys k = {.obj = obj, .dkey_fn = fn, .arg = arg};

	return keys_each(op, epoch, &k);
}

int co_fn
obj_akeys_each(struct op *op, struct obj *obj, uint64_t epoch, const daos_key_t *dkey,
	       obj_akey_fn fn, void *arg)
{
	struct keys k = {.obj = obj, .dkey = dkey, .akey_fn = fn, .arg = arg};

	return keys_each(op, epoch, &k);
}

static int
one_key(void *arg, struct obj *obj, const daos_key_t *dkey, const daos_key_t *key)
{
	return 1;
}

int co_fn
obj_dkey_exists(struct op *op, struct obj *obj, uint64_t epoch, const daos_key_t *dkey)
{
	return obj_akeys_each(op, obj, epoch, dkey, one_key, NULL);
}

int co_fn
obj_single_read(struct op *op, const struct obj_place *at, uint64_t epoch, void *buf,
		uint64_t *size)
{
	daos_iod_t iod = {.iod_name = *at->akey, .iod_type = DAOS_IOD_SINGLE, .iod_nr = 1};
	struct iovec iov = {.iov_base = buf, .iov_len = *size};
	struct obj_io io = {
	    .dkey = at->dkey,
	    .iod_nr = 1,
	    .iods = &iod,
	    .sizes = size,
	    .iov = &iov,
	    .iov_nr = *size > 0,
	    .size_only = *size == 0,
	};
	int rc;

	op->epoch = epoch;
	rc = obj_fetch(op, at->obj, &io);
	*size = rc == 0 ? iod.iod_size : 0;
	return rc == -DER_NONEXIST ? 0 : rc;
}

static int
extents_add(struct obj_extents *x, const daos_recx_t *recx)
{
	daos_recx_t *last = x->nr > 0 ? &x->recx[x->nr - 1] : NULL;

	if (last != NULL && last->rx_idx + last->rx_nr == recx->rx_idx) {
		last->rx_nr += recx->rx_nr;
		return 0;
	}
	if (mem_grow(&x->recx, NULL, &x->max, x->nr + 1, sizeof(*x->recx)) != 0)
		return -DER_NOMEM;
	x->recx[x->nr++] = *recx;
	return 0;
}

static int co_fn
extents_get(struct op *op, const struct obj_place *at, uint64_t epoch, struct obj_extents *x)
{
	daos_recx_t recxs[RECX_PAGE];
	daos_anchor_t anchor = {0};
	int rc = 0;

	while (rc == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		uint32_t nr = RECX_PAGE;
		daos_size_t size;

		op->epoch = epoch;
		rc = obj_list_recxs_plain(op, at->obj, at->dkey, at->akey, &size, &nr, recxs,
					  &anchor);
		for (uint32_t i = 0; rc == 0 && i < nr; i++)
			rc = extents_add(x, &recxs[i]);
		if (rc == 0 && nr > 0)
			x->rec_size = size;
	}
	return rc;
}

int co_fn
obj_array_rw(struct op *op, const struct obj_place *at, uint64_t epoch, daos_recx_t recx,
	     uint64_t rec_size, void *buf, bool change)
{
	daos_iod_t iod = {
	    .iod_name = *at->akey,
	    .iod_type = DAOS_IOD_ARRAY,
	    .iod_size = buf == NULL ? 0 : rec_size,
	    .iod_nr = 1,
	    .iod_recxs = &recx,
	};
	uint64_t bytes = recx.rx_nr * iod.iod_size;
	struct iovec iov = {.iov_base = buf, .iov_len = bytes};
	struct obj_io io = {
	    .dkey = at->dkey,
	    .iod_nr = 1,
	    .iods = &iod,
	    .sizes = &bytes,
	    .iov = &iov,
	    .iov_nr = buf != NULL,
	};

	op->epoch = epoch;
	return change ? obj_update(op, at->obj, &io) : obj_fetch(op, at->obj, &io);
}

int co_fn
obj_value_get(struct op *op, const struct obj_place *at, uint64_t epoch, struct obj_value *v)
{
	int rc;

	*v = (struct obj_value){0};
	rc = extents_get(op, at, epoch, &v->array);
	if (rc != 0 || v->array.nr > 0)
		return rc;
	rc = obj_single_read(op, at, epoch, NULL, &v->single);
	return rc == -DER_INVAL ? 0 : rc; /* an array, which is empty */
}
