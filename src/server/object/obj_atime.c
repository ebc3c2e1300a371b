/*
 * The one update that needs no right to write: saying that files were read just now. A reader can
 * neither erase a time nor store an old one, which would make a purge remove the file.
 */
#include "server/object/obj_atime.h"

#include <stdlib.h>

#include "proto/opcodes.h"

static bool
has_block_shape(const struct obj_rw *m)
{
	const daos_iod_t *iod = m->iods;

	if (m->iod_nr != 1 || m->dkey.iov_len != ATIME_DKEY_BYTES ||
	    (m->rw_flags & ~(uint32_t)OBJ_RW_SUMS) != 0 || iod->iod_type != DAOS_IOD_ARRAY ||
	    iod->iod_size != sizeof(uint64_t) || iod->iod_name.iov_len != strlen(ATIME_AKEY) ||
	    memcmp(iod->iod_name.iov_buf, ATIME_AKEY, strlen(ATIME_AKEY)) != 0)
		return false;
	for (const daos_recx_t *r = iod->iod_recxs; r < iod->iod_recxs + iod->iod_nr; r++)
		if (r->rx_idx >= ATIME_BLOCK_FILES || r->rx_nr > ATIME_BLOCK_FILES - r->rx_idx)
			return false;
	return true;
}

static bool
has_present_times(const struct obj_rw *m, uint64_t now_ns)
{
	struct codec_rd rd;

	codec_rd_init(&rd, m->inl, m->inl_len);
	for (size_t i = 0; i < m->inl_len / sizeof(uint64_t); i++)
		if (llabs((int64_t)(atime_record_ns(codec_rd_u64(&rd)) - now_ns)) >
		    ATIME_SLACK_S * 1000000000LL)
			return false;
	return true;
}

uint64_t
obj_atime_rights(const struct rpc_in *in, uint64_t rights, uint64_t now_ns)
{
	struct obj_scratch scratch;
	struct obj_rw m;
	bool is_access;

	/* Only an engine can send OPC_DTX_UPDATE, and as the leader it has checked the update. */
	if (in->opc != OPC_OBJ_UPDATE)
		return in->opc == OPC_DTX_UPDATE ? CAP_ATIME : rights;
	obj_scratch_init(&scratch);
	is_access = obj_rw_decode(in->body, in->body_len, &scratch, &m) == 0 &&
		    has_block_shape(&m) && has_present_times(&m, now_ns);
	obj_scratch_fini(&scratch);
	return is_access ? CAP_ATIME : rights;
}
