/*
 * Checksums of values on their way through the object service.
 *
 * Those of an update come from the client and go to VOS, which stores them and, where the container
 * asks for it, compares them first. A leader hands them on to the members of its group as they
 * came. A fetch returns those that VOS has, so what the client compares with is what the writer
 * computed. Many checksums (large values in small chunks, digests) do not travel in the message but
 * at the end of the bulk.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "server/object/obj_internal.h"

int
obj_sums_begin(struct obj_sums_in *in, const struct obj_rw *m, uint64_t data_bytes)
{
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	const struct obj_sums *sums = &m->sums;
	const uint8_t *p = sums->sum;

	*in = (struct obj_sums_in){0};
	if (sums->bytes == NULL)
		return 0;
	if (sums->in_bulk) {
		if (m->bulk == NULL || rpc_bulk_desc_size(&desc) < data_bytes + sums->total)
			return -DER_INVAL;
		in->own = mem_alloc(sums->total > 0 ? sums->total : 1);
		if (in->own == NULL)
			return -DER_NOMEM;
		p = in->own;
	}
	in->bytes = sums->total;
	in->iods = in->iods_fixed;
	if (m->iod_nr > OBJ_SUMS_IN_FIXED) {
		in->iods = mem_calloc(m->iod_nr, sizeof(*in->iods));
		if (in->iods == NULL) {
			obj_sums_end(in);
			return -DER_NOMEM;
		}
	}
	for (uint32_t i = 0; i < m->iod_nr; i++) {
		in->iods[i] = (struct vos_iod_sums){.sum = p, .bytes = sums->bytes[i]};
		p += sums->bytes[i];
	}
	return 0;
}

int co_fn
obj_sums_pull(struct obj_sums_in *in, struct rpc_in *rpc, const struct obj_rw *m)
{
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	struct iovec iov = {.iov_base = in->own, .iov_len = in->bytes};

	if (in->own == NULL || in->bytes == 0)
		return 0;
	return obj_pull(rpc, &desc, rpc_bulk_desc_size(&desc) - in->bytes, &iov, 1);
}

void
obj_sums_end(struct obj_sums_in *in)
{
	if (in->iods != in->iods_fixed)
		free(in->iods);
	free(in->own);
	*in = (struct obj_sums_in){0};
}

bool
obj_sums_stored_suffice(const struct obj_rw *m, const struct vos_cont *vos)
{
	struct vos_cont_conf conf;

	vos_cont_conf_get(vos, &conf);
	return obj_sums_in_packet(conf.csum_type, m->rw_flags & OBJ_RW_BULK);
}

int
obj_sums_out(struct obj_sums_out *out, const struct obj_rw *m, struct vos_fetch *f,
	     struct obj_sums *ret_sums)
{
	uint64_t total = 0;
	uint32_t one;

	*ret_sums = (struct obj_sums){0};
	out->bytes = out->bytes_fixed;
	if (m->iod_nr > OBJ_SUMS_IN_FIXED) {
		out->bytes = mem_calloc(m->iod_nr, sizeof(*out->bytes));
		if (out->bytes == NULL)
			return -DER_NOMEM;
	}
	for (uint32_t i = 0; i < m->iod_nr; i++) {
		const uint8_t *sum = vos_fetch_sums(f, i, &one);

		if (one > 0 && total == 0)
			out->first = sum; /* those of the iods follow one another */
		out->bytes[i] = one;
		total += one;
	}
	if (total == 0)
		return 0;
	if (total > OBJ_SUMS_MAX)
		return -DER_OVERFLOW;
	*ret_sums = (struct obj_sums){
	    .bytes = out->bytes,
	    .total = (uint32_t)total,
	    .in_bulk = total > OBJ_SUMS_INLINE_MAX,
	    .sum = out->first,
	};
	return ret_sums->in_bulk && total > m->sums_room ? -DER_OVERFLOW : 0;
}

int co_fn
obj_sums_push(struct rpc_in *in, const struct obj_rw *m, const struct obj_sums *sums)
{
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	struct iovec iov = {.iov_base = (void *)sums->sum, .iov_len = sums->total};

	if (!sums->in_bulk)
		return 0;
	return rpc_bulk_push(in, &desc, rpc_bulk_desc_size(&desc) - m->sums_room, &iov, 1,
			     in->deadline_ns);
}

void
obj_sums_out_end(struct obj_sums_out *out)
{
	if (out->bytes != out->bytes_fixed)
		free(out->bytes);
}
