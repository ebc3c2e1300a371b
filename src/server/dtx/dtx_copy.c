/*
 * Stores a version that this member missed, with its original epoch and outside any transaction.
 * The version comes from a source (server/rebuild) or is computed from other members' cells
 * (server/ec). Both call this file in a resync, rebuild or repair.
 */
#include <string.h>

#include "server/dtx/dtx.h"
#include "store/vos/vos_reserve.h"

/* Write a version in one VOS transaction. A lost version has no data. It is stored as zeros, and
 * VOS flags it as corrupt. */
static int co_fn
write_once(struct vos_cont *vos, const struct vos_io *io, const uint8_t *data)
{
	const struct iovec *iov;
	struct vos_update *up;
	uint32_t nr;
	int rc = vos_copy_begin(vos, io, &up);

	if (rc != 0)
		return rc;
	iov = vos_update_iov(up, 0, &nr);
	for (uint64_t i = 0, off = 0; io->iods->iod_size > 0 && i < nr; off += iov[i++].iov_len) {
		if (io->lost)
			memset(iov[i].iov_base, 0, iov[i].iov_len);
		else
			memcpy(iov[i].iov_base, data + off, iov[i].iov_len);
	}
	return vos_update_end(up);
}

/* An extent that overlaps too many others for one VOS transaction is split in halves. */
int co_fn
dtx_copy_write(struct vos_cont *vos, const struct vos_io *io, const uint8_t *data)
{
	int rc = write_once(vos, io, data);
	daos_iod_t iod = *io->iods;
	struct vos_io half_io = *io;
	daos_recx_t half;

	if (rc != -DER_REC2BIG || iod.iod_type != DAOS_IOD_ARRAY || iod.iod_recxs->rx_nr < 2)
		return rc;
	half = (daos_recx_t){.rx_idx = iod.iod_recxs->rx_idx, .rx_nr = iod.iod_recxs->rx_nr / 2};
	iod.iod_recxs = &half;
	half_io.iods = &iod;
	rc = dtx_copy_write(vos, &half_io, data);
	if (rc != 0)
		return rc;
	if (data != NULL)
		data += half.rx_nr * iod.iod_size;
	half.rx_idx += half.rx_nr;
	half.rx_nr = io->iods->iod_recxs->rx_nr - half.rx_nr;
	return dtx_copy_write(vos, &half_io, data);
}

/* Tell whether a version must be copied although the index has it. If it is newer than the shard's
 * last stamp (server/pool/README.md), the data file may lack its bytes. Without checksums, no read
 * would notice that. */
bool
dtx_must_copy_again(const struct cont_shard *cont, struct vos_cont *vos, const struct vos_io *io)
{
	struct vos_cont_conf conf;

	if (io->epoch <= cont->pool->unstamped_from || io->epoch > cont->pool->unstamped_to ||
	    vos_anew_is(&io->oid))
		return false;
	vos_cont_conf_get(vos, &conf);
	return conf.csum_type == DAOS_PROP_CO_CSUM_OFF;
}
