/*
 * Updates of erasure-coded objects: computing parity.
 *
 * An update goes to the leader of its dkey as a whole, which gives every member its part. For the
 * whole stripes in it the client computes the parity cells and sends them behind the data, in the
 * order of iods, extents, stripes and parity members. Parts of stripes get their parity later, from
 * the engines. A large single value is cut into parts and gets parity as a stripe does.
 *
 * Extents that might name a record twice (not ascending, or an akey that occurs twice) get no
 * parity: then what a data member makes of them in the end may not be what was encoded.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <string.h>

#include "client/object/obj_internal.h"
#include "base/cleanup.h"
#include "base/ec.h"
#include "base/err.h"
#include "base/iov.h"
#include "base/mem.h"

enum { IOV_FIXED = 16 };

int
obj_code(struct obj *obj, const struct ec_code **ret_code)
{
	int rc = 0;

	pthread_mutex_lock(obj->lock);
	if (obj->code == NULL)
		rc = ec_code_create(obj->ec.k, obj->ec.p, &obj->code);
	*ret_code = obj->code;
	pthread_mutex_unlock(obj->lock);
	return rc;
}

/* Everything that encoding one update needs. */
struct encoder {
	const struct ec_layout *ec;
	const struct ec_code *code;
	const struct obj_io *io;
	uint8_t *out;     /* next parity cell */
	uint8_t *scratch; /* k cells, for data that is in pieces */
};

/* The next `bytes` as one stripe; what is missing in the last cell counts as zeros. */
static void
encode_stripe(struct encoder *e, struct iov_iter *it, uint64_t cell_bytes, uint64_t bytes)
{
	const uint8_t *data[EC_DATA_MAX];
	uint8_t *parity[EC_PARITY_MAX];

	for (uint32_t c = 0; c < e->ec->k; c++) {
		uint64_t part = bytes < cell_bytes ? bytes : cell_bytes;
		struct iov_iter at = *it;
		uint8_t *own;
		void *buf;
		size_t len;

		bytes -= part;
		if (iov_iter_next(&at, part, &buf, &len) && len == cell_bytes) {
			data[c] = buf;
			*it = at;
			continue;
		}
		own = e->scratch + c * cell_bytes;
		data[c] = own;
		iov_iter_read(it, own, part);
		memset(own + part, 0, cell_bytes - part);
	}
	for (uint32_t p = 0; p < e->ec->p; p++, e->out += cell_bytes)
		parity[p] = e->out;
	ec_encode(e->code, cell_bytes, data, parity);
}

static void
encode_all(struct encoder *e)
{
	const struct obj_io *io = e->io;
	struct iov_iter it;

	iov_iter_init(&it, io->iov, (int)io->iov_nr);
	for (uint32_t i = 0; i < io->iod_nr; i++) {
		const daos_iod_t *iod = &io->iods[i];

		if (iod->iod_type != DAOS_IOD_ARRAY) {
			if (ec_single_cut(e->ec, io->sizes[i]))
				encode_stripe(e, &it, ec_part_max(e->ec, io->sizes[i]),
					      io->sizes[i]);
			else
				iov_iter_skip(&it, io->sizes[i]);
			continue;
		}
		for (uint32_t r = 0; r < iod->iod_nr; r++) {
			daos_recx_t head, whole, tail;

			ec_split(e->ec, &iod->iod_recxs[r], &head, &whole, &tail);
			iov_iter_skip(&it, head.rx_nr * iod->iod_size);
			for (uint64_t n = whole.rx_nr / ec_stripe_rec(e->ec); n > 0; n--)
				encode_stripe(e, &it, e->ec->cell_rec * iod->iod_size,
					      ec_stripe_rec(e->ec) * iod->iod_size);
			iov_iter_skip(&it, tail.rx_nr * iod->iod_size);
		}
	}
}

/* The update with its parity behind the data. */
static int co_fn
update_encoded(struct op *op, struct obj *obj, struct obj_io *io, uint64_t parity_bytes,
	       uint64_t cell_max)
{
	struct iovec iov_fixed[IOV_FIXED];
	CLEANUP(freep)
	struct iovec *iov_own = NULL;
	CLEANUP(freep)
	uint8_t *parity = mem_alloc(parity_bytes);
	CLEANUP(freep)
	uint8_t *scratch = NULL;
	bool scattered = io->iov_nr > 1;
	struct encoder e = {.ec = &obj->ec, .io = io, .out = parity};
	struct obj_io full = *io;
	struct iovec *iov = iov_fixed;
	int rc;

	if (io->iov_nr + 1 > IOV_FIXED)
		iov = iov_own = mem_calloc(io->iov_nr + 1, sizeof(*iov));
	for (uint32_t i = 0; i < io->iod_nr; i++)
		scattered |= io->iods[i].iod_type == DAOS_IOD_SINGLE;
	if (scattered)
		scratch = mem_alloc(cell_max * obj->ec.k);
	if (parity == NULL || iov == NULL || (scattered && scratch == NULL))
		return -DER_NOMEM;
	rc = obj_code(obj, &e.code);
	if (rc != 0)
		return rc;
	e.scratch = scratch;
	encode_all(&e);
	memcpy(iov, io->iov, io->iov_nr * sizeof(*iov));
	iov[io->iov_nr] = (struct iovec){.iov_base = parity, .iov_len = parity_bytes};
	full.iov = iov;
	full.iov_nr = io->iov_nr + 1;
	full.parity_bytes = parity_bytes;
	return obj_rw_send(op, obj, &full, true);
}

int co_fn
obj_ec_update(struct op *op, struct obj *obj, struct obj_io *io)
{
	uint64_t parity = 0, cell_max = 0;

	for (uint32_t i = 0; i < io->iod_nr; i++) {
		const daos_iod_t *iod = &io->iods[i];
		uint64_t cell = obj->ec.cell_rec * iod->iod_size, first;

		if (iod->iod_type == DAOS_IOD_SINGLE && ec_single_cut(&obj->ec, iod->iod_size)) {
			cell = ec_part_max(&obj->ec, iod->iod_size);
			parity += obj->ec.p * cell;
			cell_max = cell > cell_max ? cell : cell_max;
		}
		for (uint32_t r = 0; iod->iod_type == DAOS_IOD_ARRAY && r < iod->iod_nr; r++) {
			uint64_t nr;

			if (!ec_recx_ok(&iod->iod_recxs[r]))
				return -DER_INVAL;
			nr = ec_whole_stripes(&obj->ec, &iod->iod_recxs[r], &first);
			if (nr == 0 || iod->iod_size == 0)
				continue;
			parity += nr * obj->ec.p * cell;
			cell_max = cell > cell_max ? cell : cell_max;
		}
	}
	if (parity == 0 || !ec_iods_plain(io->iods, io->iod_nr))
		return obj_rw_send(op, obj, io, true);
	return update_encoded(op, obj, io, parity, cell_max);
}
