/*
 * Keeps a pool's staged updates, whose data is written but not yet in any index, and drops the
 * oldest when their blocks are needed (vos_staged.h).
 */
#include "store/vos/vos_staged.h"

#include "store/vos/io/vos_update.h"

static size_t
description_bytes(const struct vos_io *io)
{
	size_t bytes = sizeof(*io->dkey) + io->dkey->iov_len;

	for (const daos_iod_t *iod = io->iods; iod < io->iods + io->iod_nr; iod++)
		bytes += sizeof(*iod) + iod->iod_nr * sizeof(daos_recx_t) + iod->iod_name.iov_len;
	return bytes;
}

/* Copy bytes to *next, advance that, and return the copy. */
static void *
append(uint8_t **next, const void *from, size_t bytes)
{
	void *copy = *next;

	memcpy(copy, from, bytes);
	*next += bytes;
	return copy;
}

/* Give the update its own copy of its keys and extents. The keys come last, because their lengths
 * would misalign the rest. */
static int
description_copy(struct vos_update *up)
{
	struct vos_io *io = &up->io;
	uint8_t *next = mem_alloc(description_bytes(io));
	daos_key_t *dkey;
	daos_iod_t *iods;
	int rc;

	if (next == NULL)
		return -DER_NOMEM;
	up->own_iods = next;
	dkey = append(&next, io->dkey, sizeof(*dkey));
	iods = append(&next, io->iods, io->iod_nr * sizeof(*iods));
	for (daos_iod_t *iod = iods; iod < iods + io->iod_nr; iod++)
		if (iod->iod_type == DAOS_IOD_ARRAY && iod->iod_nr > 0)
			iod->iod_recxs =
			    append(&next, iod->iod_recxs, iod->iod_nr * sizeof(daos_recx_t));
	dkey->iov_buf = append(&next, dkey->iov_buf, dkey->iov_len);
	for (daos_iod_t *iod = iods; iod < iods + io->iod_nr; iod++)
		iod->iod_name.iov_buf = append(&next, iod->iod_name.iov_buf, iod->iod_name.iov_len);
	io->dkey = dkey;
	io->iods = iods;
	io->sums = NULL;
	io->opid = NULL;
	io->order = NULL;

	rc = vos_key_check(vos_dkey_kind(io->oid.id), dkey, &up->dkey);
	for (uint32_t i = 0; rc == 0 && i < io->iod_nr; i++)
		rc = vos_key_check(vos_akey_kind(io->oid.id), &iods[i].iod_name, &up->iods[i].akey);
	return rc;
}

int co_fn
vos_update_detach(struct vos_update *up)
{
	const int rc = vos_update_write(up);

	if (rc != 0)
		return rc;
	vos_update_views_put(up);
	heap_reserve_less(up->cont->pool->heap, &up->resv, 0);
	up->found.seq = UINT64_MAX;
	return description_copy(up);
}

void
vos_staged_add(struct vos_staged *staged, struct vos_update *up)
{
	struct vos_pool *pool = up->cont->pool;

	staged->up = up;
	staged->cont = up->cont;
	staged->blk_nr = 0;
	for (uint32_t i = 0; i < up->ext_nr; i++)
		staged->blk_nr += up->exts[i].blk_nr;
	staged->memory_bytes = sizeof(*up) + description_bytes(&up->io) + up->buf_bytes +
			       up->sums_bytes + up->piece_nr * sizeof(*up->pieces);
	list_push_back(&pool->staged, &staged->link);
	pool->staged_blk_nr += staged->blk_nr;
}

struct vos_update *
vos_staged_take(struct vos_staged *staged)
{
	list_del(&staged->link);
	staged->up->cont->pool->staged_blk_nr -= staged->blk_nr;
	return staged->up;
}

static void
drop(struct vos_staged *staged)
{
	vos_update_release(vos_staged_take(staged));
	staged->dropped(staged);
}

void
vos_staged_drop(struct vos_cont *cont, uint64_t owner)
{
	list_for_each_entry_safe (staged, struct vos_staged, link, &cont->pool->staged)
		if (staged->cont == cont && (owner == 0 || staged->owner == owner))
			drop(staged);
}

bool
vos_staged_make_room(struct vos_pool *pool)
{
	list_for_each_entry (staged, struct vos_staged, link, &pool->staged) {
		if (staged->blk_nr > 0) {
			drop(staged);
			return true;
		}
	}
	return false;
}

const struct vos_io *
vos_update_io(const struct vos_update *up)
{
	return &up->io;
}
