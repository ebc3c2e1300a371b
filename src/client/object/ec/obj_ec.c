/*
 * Updates of erasure-coded objects: deciding what gets parity, which obj_csum.c computes.
 *
 * An update goes to the leader of its dkey as a whole, which gives every member its part. For the
 * whole stripes in it the client computes the parity cells and sends them behind the data, in the
 * order of iods, extents, stripes and parity members. Parts of stripes get deltas if the call is
 * longer than a cell (obj_ec_delta.c), and else get their parity later, from the engines. A large
 * single value is cut into parts and gets parity as a stripe does.
 *
 * Extents that might name a record twice (not ascending, or an akey that occurs twice) get no
 * parity: then what a data member makes of them in the end may not be what was encoded.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <string.h>

#include "client/core/spare.h"
#include "client/object/ec/obj_ec_delta.h"
#include "client/object/obj_internal.h"
#include "base/cleanup.h"
#include "base/coding/ec.h"
#include "base/err.h"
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

/* The update with room for its parity behind the data. */
static int co_fn
update_encoded(struct op *op, struct obj *obj, struct obj_io *io, uint64_t parity_bytes)
{
	struct iovec iov_fixed[IOV_FIXED];
	CLEANUP(freep)
	struct iovec *iov_own = NULL;
	uint8_t *parity;
	const struct ec_code *code;
	struct obj_io full = *io;
	struct iovec *iov = iov_fixed;
	int rc;

	if (io->iov_nr + 1 > IOV_FIXED)
		iov = iov_own = mem_calloc(io->iov_nr + 1, sizeof(*iov));
	rc = iov == NULL ? -DER_NOMEM : obj_code(obj, &code);
	if (rc != 0)
		return rc;
	parity = ctx_spare_get(op->ctx, parity_bytes);
	if (parity == NULL)
		return -DER_NOMEM;
	memcpy(iov, io->iov, io->iov_nr * sizeof(*iov));
	iov[io->iov_nr] = (struct iovec){.iov_base = parity, .iov_len = parity_bytes};
	full.iov = iov;
	full.iov_nr = io->iov_nr + 1;
	full.parity_bytes = parity_bytes;
	rc = obj_rw_send(op, obj, &full, true);
	ctx_spare_put(op->ctx, parity, parity_bytes);
	return rc;
}

static int co_fn
update_with_deltas(struct op *op, struct obj *obj, const struct obj_io *io, uint64_t parity_bytes)
{
	struct obj_io full = *io;
	struct ec_deltas deltas;
	int rc = ec_deltas_add(&deltas, obj, &full);

	if (rc == 0)
		rc = parity_bytes > 0 ? update_encoded(op, obj, &full, parity_bytes)
				      : obj_rw_send(op, obj, &full, true);
	ec_deltas_fini(&deltas);
	return rc;
}

int co_fn
obj_ec_update(struct op *op, struct obj *obj, struct obj_io *io)
{
	uint64_t parity = 0;

	for (uint32_t i = 0; i < io->iod_nr; i++) {
		const daos_iod_t *iod = &io->iods[i];
		uint64_t cell = obj->ec.cell_rec * iod->iod_size, first;

		if (iod->iod_type == DAOS_IOD_SINGLE && ec_single_cut(&obj->ec, iod->iod_size)) {
			cell = ec_part_max(&obj->ec, iod->iod_size);
			parity += obj->ec.p * cell;
		}
		for (uint32_t r = 0; iod->iod_type == DAOS_IOD_ARRAY && r < iod->iod_nr; r++) {
			uint64_t nr;

			if (!ec_recx_ok(&iod->iod_recxs[r]))
				return -DER_INVAL;
			nr = ec_whole_stripes(&obj->ec, &iod->iod_recxs[r], &first);
			if (nr == 0 || iod->iod_size == 0)
				continue;
			parity += nr * obj->ec.p * cell;
		}
	}
	if (ec_deltas_wanted(obj, io) && io->stage_id == 0)
		return update_with_deltas(op, obj, io, parity);
	if (parity == 0 || !ec_iods_plain(io->iods, io->iod_nr))
		return obj_rw_send(op, obj, io, true);
	return update_encoded(op, obj, io, parity);
}
