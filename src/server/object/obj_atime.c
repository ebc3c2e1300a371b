/*
 * Checks the only update that needs no right to write: storing that files were read just now. A
 * reader can neither erase a time nor store an old one, which would make a purge remove the file.
 *
 * The times are stored in blocks, one under each dkey. No target knows which files exist, so it
 * limits the number of blocks to bound the space that a reader can take.
 */
#include "server/object/obj_atime.h"

#include <stdlib.h>

#include "base/time_units.h"
#include "proto/opcodes.h"

enum {
	/* One block is allowed for this much of the metadata tier. A full block takes 2 KiB. */
	TIER_BYTES_PER_BLOCK = 32 << 10,
	/* The blocks are counted again after limit / COUNTS_PER_LIMIT updates, so each update pays
	 * for counting at most 4. */
	COUNTS_PER_LIMIT = 4,
	FULL_MS = 30000,
};

static const struct vos_order blind = {.flags = VOS_ORDER_IGNORE};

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
		    ATIME_SLACK_S * (int64_t)SECOND_NS)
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

static int
first_take(const struct vos_change *change, void *arg)
{
	struct vos_oid *oid = arg;

	if (oid->id.hi != 0)
		return 1;
	*oid = change->oid;
	return 0;
}

static int
key_count(const struct vos_entry *entry, void *nr)
{
	++*(uint64_t *)nr;
	return 0;
}

/* Move the anchor to the next id, of any class, that could hold access times. */
static void
anchor_skip(struct vos_anchor *anchor, uint64_t hi)
{
	uint64_t first = hi >> 32 << 32 | ATIME_FIRST_HI;

	if (hi >= first + ATIME_OBJECT_NR)
		first += 1ull << 32;
	vos_anchor_after(anchor,
			 (daos_obj_id_t){.hi = hi < first ? first - 1 : hi, .lo = UINT64_MAX});
}

static int co_fn
blocks_count(struct vos_cont *vos, uint64_t *nr)
{
	const struct vos_changes objs = {.kind = VOS_LIST_OBJ, .hi = UINT64_MAX, .order = &blind};
	struct vos_anchor anchor;
	int rc = 0;

	anchor_skip(&anchor, (uint64_t)DAOS_OT_DKEY_LEXICAL << OID_FMT_TYPE_SHIFT);
	while (rc == 0) {
		struct vos_list keys = {
		    .kind = VOS_LIST_DKEY, .epoch = UINT64_MAX, .order = &blind};

		rc = vos_changes(vos, &objs, &anchor, first_take, &keys.oid);
		if (rc != 0 || daos_obj_id2type(keys.oid.id) != DAOS_OT_DKEY_LEXICAL)
			break;
		if (oid_holds_atimes(keys.oid.id))
			rc = vos_list(vos, &keys, &(struct vos_anchor){0}, key_count, nr);
		else
			anchor_skip(&anchor, keys.oid.id.hi);
		co_yield();
	}
	return rc;
}

int co_fn
obj_atime_admit(struct cont_shard *cont)
{
	uint64_t limit = cont->pool->conf.scm_bytes / TIER_BYTES_PER_BLOCK, nr = 0;
	uint64_t now_ns = xs_now_ns(cont->tab->xs);
	struct vos_cont *vos;
	int rc;

	if (now_ns < cont->atimes_full_ns)
		return -DER_NOSPACE;
	if (cont->atimes_full_ns == 0 && ++cont->atime_update_nr < limit / COUNTS_PER_LIMIT)
		return 0;
	cont->atime_update_nr = 0;
	if (cont->atimes_full_ns != 0) /* keep other updates from counting meanwhile */
		cont->atimes_full_ns = now_ns + FULL_MS * MS_NS;
	rc = cont_vos(cont, false, &vos);
	if (rc == 0 && vos != NULL)
		rc = blocks_count(vos, &nr);
	cont->atimes_full_ns = nr >= limit ? now_ns + FULL_MS * MS_NS : 0;
	return nr >= limit ? -DER_NOSPACE : rc;
}
