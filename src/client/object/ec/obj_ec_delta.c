/*
 * Computes the deltas of an update. A delta is the parity of a partly written stripe, with zeros
 * for its other records (server/ec/request/README.md).
 *
 * The request sends each partial stripe from a private copy. A program that changed its buffer
 * during the call could otherwise spoil parity that also protects the data of earlier calls.
 */
#include "client/object/ec/obj_ec_delta.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/coding/crc.h"
#include "base/coding/ec.h"
#include "base/iov.h"
#include "base/mem.h"
#include "client/object/obj_internal.h"
#include "proto/feature.h"

/* A short write that follows a long one gets deltas too. The kernel cuts a write to a mount after 1
 * MiB of pages, so the rest of a long call may come as a short one. */
bool
ec_deltas_wanted(struct obj *obj, const struct obj_io *io)
{
	const bool follows_long = atomic_load(&obj->wrote_long);
	daos_recx_t pieces[EC_DELTA_MAX];
	bool is_long;

	if (!ec_delta_suits(&obj->ec, io->iods, io->iod_nr))
		return false;
	is_long = MAX(io->iods->iod_recxs->rx_nr, io->call_rec) > obj->ec.cell_rec;
	if (is_long != follows_long)
		atomic_store(&obj->wrote_long, is_long);
	return (is_long || follows_long) &&
	       ec_delta_pieces(&obj->ec, io->iods->iod_recxs, pieces) > 0;
}

/* Append the next bytes of the caller's memory to the request. */
static int
memory_pass(struct ec_deltas *d, struct iov_iter *it, uint64_t bytes)
{
	int rc = 0;

	for (size_t len; rc == 0 && bytes > 0; bytes -= len) {
		void *buf;

		if (!iov_iter_next(it, bytes, &buf, &len))
			return -DER_INVAL;
		rc = sgl_vec_add(&d->vec, buf, len);
	}
	return rc;
}

/* Copy piece i into the request and encode it. d->buf[i] gets the deltas of the p parity members,
 * and then the data cells that the piece touches, padded with zeros. */
static int
piece_encode(struct ec_deltas *d, uint32_t i, const struct obj *obj, const struct ec_code *code,
	     uint64_t rec_size, struct iov_iter *it)
{
	const struct ec_layout *l = &obj->ec;
	struct obj_delta *delta = &d->msg.v[i];
	const daos_recx_t range = ec_delta_range(l, &delta->recx);
	const uint32_t first = ec_member_of(l, delta->recx.rx_idx);
	const uint32_t nr = ec_member_of(l, delta->recx.rx_idx + delta->recx.rx_nr - 1) - first + 1;
	const uint64_t width = range.rx_nr * rec_size, bytes = delta->recx.rx_nr * rec_size;
	const uint64_t lead = (delta->recx.rx_idx % l->cell_rec - range.rx_idx) * rec_size;
	const uint8_t *data[EC_DATA_MAX] = {NULL};
	uint8_t *parity[EC_PARITY_MAX], *cells;

	d->buf[i] = mem_alloc((l->p + nr) * width);
	if (d->buf[i] == NULL)
		return -DER_NOMEM;
	cells = d->buf[i] + l->p * width;
	memset(cells, 0, lead);
	iov_iter_read(it, cells + lead, bytes);
	memset(cells + lead + bytes, 0, nr * width - lead - bytes);
	for (uint32_t m = 0; m < nr; m++)
		data[first + m] = cells + m * width;
	for (uint32_t m = 0; m < l->p; m++)
		parity[m] = d->buf[i] + m * width;
	ec_encode(code, width, data, parity);
	for (uint32_t m = 0; m < l->p; m++)
		delta->crc[m] = crc32c(0, parity[m], width);
	return sgl_vec_add(&d->vec, cells + lead, bytes);
}

int
ec_deltas_add(struct ec_deltas *d, struct obj *obj, struct obj_io *io)
{
	const daos_recx_t *recx = io->iods->iod_recxs;
	const uint64_t rec_size = io->iods->iod_size;
	daos_recx_t pieces[EC_DELTA_MAX];
	uint64_t pos = recx->rx_idx;
	const struct ec_code *code;
	struct iov_iter it;
	int rc;

	*d = (struct ec_deltas){0};
	sgl_vec_init(&d->vec);
	io->deltas = &d->msg;
	if (atomic_load(&obj->overwrites)) /* the empty list asks whether that is still so */
		return 0;
	d->msg.nr = ec_delta_pieces(&obj->ec, recx, pieces);
	iov_iter_init(&it, io->iov, (int)io->iov_nr);
	rc = obj_code(obj, &code);
	for (uint32_t i = 0; rc == 0 && i < d->msg.nr; i++) {
		d->msg.v[i].recx = pieces[i];
		rc = memory_pass(d, &it, (pieces[i].rx_idx - pos) * rec_size);
		if (rc == 0)
			rc = piece_encode(d, i, obj, code, rec_size, &it);
		pos = pieces[i].rx_idx + pieces[i].rx_nr;
	}
	if (rc == 0)
		rc = memory_pass(d, &it, (recx->rx_idx + recx->rx_nr - pos) * rec_size);
	for (uint32_t i = 0; rc == 0 && i < d->msg.nr; i++) {
		uint64_t bytes = obj->ec.p * ec_delta_range(&obj->ec, &pieces[i]).rx_nr * rec_size;

		io->delta_bytes += bytes;
		rc = sgl_vec_add(&d->vec, d->buf[i], bytes);
	}
	io->iov = d->vec.iov;
	io->iov_nr = d->vec.nr;
	return rc;
}

void
ec_deltas_fini(struct ec_deltas *d)
{
	for (uint32_t i = 0; i < EC_DELTA_MAX; i++)
		free(d->buf[i]);
	sgl_vec_fini(&d->vec);
}
