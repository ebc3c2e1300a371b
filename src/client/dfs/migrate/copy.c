/* Copying a file's data to its new array, in windows of whole stripes. Holes stay holes. */
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "base/compare.h"
#include "client/array/listed.h"
#include "client/dfs/migrate/transfer.h"
#include "client/dfs/core/layout.h"

enum { WINDOW_BYTES = 4 << 20, LANES = 4, KEY_PAGE = 256, EXTENT_PAGE = 128 };

struct ranges {
	daos_range_t *v;
	size_t nr, room;
};

struct copier {
	struct transfer *t;
	daos_handle_t from_object, from, to; /* without `to`, the data is only counted */
	uint64_t size, chunk_bytes, window_bytes;
	struct ranges chunks; /* the bytes of the old chunks that exist */
	size_t next_idx;      /* in those */
	uint64_t next_off, data_bytes;
	int rc;
};

static uint64_t
end_of(daos_range_t rg)
{
	return rg.rg_idx + rg.rg_len;
}

/* Add the range [from, to), unless it is empty. */
static int
range_add(struct ranges *r, uint64_t from, uint64_t to)
{
	if (from >= to)
		return 0;
	if (r->nr == r->room) {
		daos_range_t *more = reallocarray(r->v, 2 * r->room + 16, sizeof(*more));

		if (more == NULL)
			return ENOMEM;
		r->v = more;
		r->room = 2 * r->room + 16;
	}
	r->v[r->nr++] = (daos_range_t){.rg_idx = from, .rg_len = to - from};
	return 0;
}

static void
ranges_merge(struct ranges *r)
{
	daos_range_t *last = r->v;

	if (r->nr == 0)
		return;
	qsort(r->v, r->nr, sizeof(*r->v), compare_u64);
	for (size_t i = 1; i < r->nr; i++) {
		if (r->v[i].rg_idx > end_of(*last))
			*++last = r->v[i];
		else
			last->rg_len = max(end_of(*last), end_of(r->v[i])) - last->rg_idx;
	}
	r->nr = last - r->v + 1;
}

/* --- where the data is --- */

/* The dkey of a chunk is its number, counted from 1. */
static int
chunks_list(struct copier *c)
{
	daos_key_desc_t kds[KEY_PAGE];
	uint64_t numbers[KEY_PAGE];
	daos_anchor_t anchor = {0};
	int rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = KEY_PAGE;
		d_iov_t iov;
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

		d_iov_set(&iov, numbers, sizeof(numbers));
		rc = daos_der2errno(daos_obj_list_dkey(c->from_object, DAOS_TX_NONE, &nr, kds, &sgl,
						       &anchor, NULL));
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			const uint64_t off = (numbers[i] - 1) * c->chunk_bytes;

			if (numbers[i] != 0 && off < c->size)
				rc = range_add(&c->chunks, off,
					       off + min(c->chunk_bytes, c->size - off));
		}
	}
	ranges_merge(&c->chunks);
	return rc;
}

/* Add the extents that a chunk has in the window. *next becomes the first byte of data behind it,
 * if that is lower. */
static int
extents_add(const struct copier *c, uint64_t idx, daos_range_t window, struct ranges *r,
	    uint64_t *next)
{
	uint64_t number = idx + 1, base = idx * c->chunk_bytes;
	daos_recx_t recxs[EXTENT_PAGE];
	daos_anchor_t anchor = {0};
	daos_key_t dkey, akey;
	int rc = 0;

	d_iov_set(&dkey, &number, sizeof(number));
	d_iov_set(&akey, "0", 1);
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = EXTENT_PAGE;
		daos_size_t cell_bytes = 0;

		rc = daos_der2errno(daos_obj_list_recx(c->from_object, DAOS_TX_NONE, &dkey, &akey,
						       &cell_bytes, &nr, recxs, NULL, &anchor, true,
						       NULL));
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			const uint64_t from = base + recxs[i].rx_idx, to = from + recxs[i].rx_nr;

			rc = range_add(r, max(from, window.rg_idx), min(to, end_of(window)));
			if (to > end_of(window))
				*next = min(*next, max(from, end_of(window)));
		}
	}
	return rc == ENOENT ? 0 : rc;
}

/* List the extents of data in the window. If a hole follows the window in a long chunk, c->next_off
 * skips it. */
static int
extents_list(struct copier *c, daos_range_t window, struct ranges *r)
{
	const uint64_t last = (end_of(window) - 1) / c->chunk_bytes, base = last * c->chunk_bytes;
	uint64_t next = base + min(c->chunk_bytes, c->size - base);
	int rc = 0;

	r->nr = 0;
	for (uint64_t idx = window.rg_idx / c->chunk_bytes; rc == 0 && idx <= last; idx++)
		rc = extents_add(c, idx, window, r, &next);
	ranges_merge(r);
	if (rc == 0)
		c->next_off = max(c->next_off, next);
	return rc;
}

/* Take the next window that may hold data. Returns false if none is left. */
static bool
window_take(struct copier *c, daos_range_t *ret_window)
{
	uint64_t off;

	while (c->next_idx < c->chunks.nr && end_of(c->chunks.v[c->next_idx]) <= c->next_off)
		c->next_idx++;
	if (c->next_idx == c->chunks.nr)
		return false;
	off = max(c->next_off, c->chunks.v[c->next_idx].rg_idx);
	*ret_window = (daos_range_t){
	    .rg_idx = off, .rg_len = min(c->window_bytes - off % c->window_bytes, c->size - off)};
	c->next_off = end_of(*ret_window);
	return true;
}

/* --- copying --- */

/* Copy the extents from the array `from`, which may be NULL if buf has the bytes already. */
static int
extents_copy(struct copier *c, const daos_handle_t *from, const struct ranges *r, uint8_t *buf)
{
	daos_array_iod_t iod = {.arr_nr = r->nr, .arr_rgs = r->v};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	uint64_t len = 0;
	int rc = 0;

	for (size_t i = 0; i < r->nr; i++)
		len += r->v[i].rg_len;
	c->data_bytes += len;
	if (len == 0 || daos_handle_is_inval(c->to))
		return 0;
	d_iov_set(&iov, buf, len);
	if (from != NULL)
		rc = daos_der2errno(daos_array_read(*from, DAOS_TX_NONE, &iod, &sgl, NULL));
	if (rc == 0 && from != NULL && iod.arr_nr_read != len)
		return EBUSY; /* it was truncated */
	d_iov_set(&iov, buf, len);
	if (rc == 0)
		rc = daos_der2errno(daos_array_write(c->to, DAOS_TX_NONE, &iod, &sgl, NULL));
	c->t->m->copied_bytes += len;
	return rc;
}

static int
lane_run(void *arg, uint32_t lane)
{
	struct copier *c = arg;
	uint8_t *buf = malloc(min(c->window_bytes, c->size));
	struct ranges extents = {0};
	daos_range_t window;
	int rc = buf == NULL ? ENOMEM : 0;

	while (rc == 0 && c->rc == 0 && window_take(c, &window)) {
		rc = extents_list(c, window, &extents);
		if (rc == 0)
			rc = extents_copy(c, &c->from, &extents, buf);
		if (rc == 0)
			rc = transfer_tick(c->t);
	}
	free(extents.v);
	free(buf);
	if (c->rc == 0)
		c->rc = rc;
	return 0;
}

static int
array_open(dfs_t *dfs, const struct dfs_entry *e, unsigned int mode, daos_handle_t *ret_oh)
{
	return open_errno(daos_array_open_with_attr(
	    dfs->coh, entry_array(e), DAOS_TX_NONE, mode | DC_OO_STORED_SIZE, 1,
	    chunk_for_new(dfs, NULL, e->chunk_size), ret_oh, NULL));
}

static int
array_copy(struct copier *c, uint32_t chunk_nr)
{
	const uint64_t lane_nr = (c->size - 1) / c->window_bytes + 1;
	int rc = object_open(c->t->dfs, entry_array(&c->t->old), &c->from_object);

	if (rc != 0)
		return rc;
	rc = chunk_nr > (c->size - 1) / c->chunk_bytes ? range_add(&c->chunks, 0, c->size)
						       : chunks_list(c);
	if (rc == 0)
		rc = array_open(c->t->dfs, &c->t->old, DAOS_OO_RO, &c->from);
	if (rc == 0) {
		rc = together(min(lane_nr, LANES), lane_run, c);
		daos_array_close(c->from, NULL);
	}
	daos_obj_close(c->from_object, NULL);
	free(c->chunks.v);
	if (rc != 0 || c->rc != 0 || daos_handle_is_inval(c->to))
		return rc != 0 ? rc : c->rc;
	return daos_der2errno(dc_array_grow(c->to, c->size));
}

int
transfer_copy(struct transfer *t, const struct measure *m, bool only_count)
{
	const uint64_t stripe = dfs_stripe_bytes(t->dfs->coh, t->e.oclass);
	const uint64_t unit = t->e.chunk_size <= WINDOW_BYTES ? t->e.chunk_size : max(stripe, 1);
	struct copier c = {.t = t,
			   .size = m->size,
			   .chunk_bytes = chunk_for_new(t->dfs, NULL, t->old.chunk_size),
			   .window_bytes = max(WINDOW_BYTES / unit, 1) * unit};
	daos_range_t body = {.rg_len = t->old.body_len};
	int rc = only_count ? 0 : array_open(t->dfs, &t->e, DAOS_OO_RW, &c.to);

	if (rc != 0)
		return rc;
	if ((t->old.flags & E_SMALL) != 0)
		rc = extents_copy(&c, NULL, &(struct ranges){.v = &body, .nr = 1}, t->body);
	else if (c.size > 0)
		rc = array_copy(&c, m->chunk_nr);
	if (!only_count)
		daos_array_close(c.to, NULL);
	if (rc == 0)
		t->result.bytes = c.data_bytes;
	return rc;
}
