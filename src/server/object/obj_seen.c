/*
 * Conditions on a value: a change is made only while some bytes of an array are what its client saw
 * (struct obj_seen). libdfs tells a name's object by them.
 *
 * They are read as a transaction reads, at the epoch just below that of the change: what is
 * undecided there is waited for, and nothing comes at or below it later. So the answer is that of
 * the moment when the change happens, whatever enters the index in between.
 */
#define LOG_FACILITY "object"

#include <string.h>

#include <daos_errno.h>

#include "server/object/obj_internal.h"

static bool
same(const struct vos_fetch *f, const struct obj_seen *seen)
{
	uint32_t nr, off = 0;
	const struct iovec *iov = vos_fetch_iov(f, 0, &nr);

	for (uint32_t i = 0; i < nr; off += (uint32_t)iov[i++].iov_len)
		if (iov[i].iov_base == NULL || iov[i].iov_len > seen->len - off ||
		    memcmp(iov[i].iov_base, seen->bytes + off, iov[i].iov_len) != 0)
			return false;
	return off == seen->len;
}

int co_fn
obj_seen_compare(struct vos_cont *vos, const struct obj_head *head, const daos_key_t *dkey,
		 uint64_t epoch, const struct vos_order *order, uint32_t fetch_flags,
		 bool *ret_same)
{
	daos_recx_t recx = {.rx_idx = head->seen.idx, .rx_nr = head->seen.len};
	daos_iod_t iod = {
	    .iod_name = head->seen.akey,
	    .iod_type = DAOS_IOD_ARRAY,
	    .iod_size = 1,
	    .iod_nr = 1,
	    .iod_recxs = &recx,
	};
	struct vos_io io = {.oid = obj_oid(head),
			    .epoch = epoch,
			    .dkey = dkey,
			    .iods = &iod,
			    .iod_nr = 1,
			    .order = order};
	struct vos_fetch *f;
	int rc = vos_fetch_begin(vos, &io, fetch_flags, &f);

	if (rc != 0)
		return rc;
	*ret_same = same(f, &head->seen);
	vos_fetch_end(f);
	return 0;
}

int co_fn
obj_unless_committed(struct cont_shard *cont, const struct obj_head *head, int refusal)
{
	const struct vos_dtx_id self = {.client = {head->client[0], head->client[1]},
					.seq = head->seq};
	struct vos_dtx_info info;
	struct vos_cont *vos;
	int rc = cont_vos(cont, true, &vos);

	if (rc == 0)
		rc = vos_dtx_status(vos, &self, &info);
	if (rc != 0)
		return rc;
	return info.state == VOS_DTX_COMMITTED ? 0 : refusal;
}

int co_fn
obj_seen_holds(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
	       const struct obj_head *head, const daos_key_t *dkey, uint64_t epoch)
{
	const struct vos_dtx_id self = {.client = {head->client[0], head->client[1]},
					.seq = head->seq};
	const struct obj_head read = {.epoch = epoch - 1};
	struct obj_read_order ro;
	struct vos_cont *vos;
	bool holds = false;
	int rc;

	if (head->seen.len == 0)
		return 0;
	if (dkey == NULL || obj_is_ec(head->oid))
		return -DER_NOSYS;
	rc = cont_vos(cont, true, &vos);
	if (rc != 0)
		return rc;
	obj_read_order(&ro, in, &read);
	ro.order.self = &self; /* an earlier attempt of its own is none of them */
	do {
		rc = obj_seen_compare(vos, head, dkey, epoch - 1, &ro.order, 0, &holds);
	} while (obj_read_again(svc, cont, &ro, &rc));
	if (rc != 0)
		return rc;
	if (holds)
		return obj_delegs_refuse(svc, in, cont, head, head->oid, dkey) ? -DER_EXIST : 0;
	/* It may be this very change that has changed it, and its answer was lost. */
	return obj_unless_committed(cont, head, -DER_NONEXIST);
}
