/*
 * Stores a punch or a version that the source of a resync, rebuild or repair has sent, or finds
 * that this target has it already.
 */
#include <sys/param.h>

#include "server/rebuild/catch_apply.h"

/* The order with which copied changes are stored. They were made on other targets, so they may be
 * older than a snapshot that exists here, or than what has been aggregated here. */
const struct vos_order catch_order = {.flags =
					  VOS_ORDER_IGNORE | VOS_ORDER_REPLAY | VOS_ORDER_ANEW};

int co_fn
catch_punch(struct vos_cont *vos, const struct vos_oid *oid, const daos_key_t *dkey,
	    const daos_key_t *akey, const struct vos_epoch_op *punch, uint32_t nr)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		struct vos_op op = {
		    .kind = VOS_OP_PUNCH,
		    .op_nr = (uint16_t)punch[i].op,
		    .oid = *oid,
		    .dkey = dkey,
		    .akeys = akey,
		    .akey_nr = akey != NULL,
		};

		rc = vos_apply(vos, punch[i].epoch, &op, 1, NULL, &catch_order);
	}
	return rc;
}

static int co_fn
single_is_here(struct vos_cont *vos, const struct vos_io *io)
{
	struct vos_fetch *f;
	int rc =
	    vos_fetch_begin(vos, io, VOS_FETCH_VERSION | VOS_FETCH_EXACT | VOS_FETCH_SIZE_ONLY, &f);

	if (rc != 0)
		return rc;
	rc = vos_fetch_size(f, 0) == io->iods->iod_size ? 0 : -DER_NONEXIST;
	vos_fetch_end(f);
	return rc;
}

/* Return 0 if this target has the whole extent at that epoch. It may have been stored in several
 * pieces. */
static int co_fn
extent_is_here(struct vos_cont *vos, const struct vos_io *io)
{
	struct vos_range left = {.oid = io->oid,
				 .dkey = io->dkey,
				 .akey = &io->iods->iod_name,
				 .recx = *io->iods->iod_recxs};

	while (left.recx.rx_nr > 0) {
		struct vos_part part;
		int rc = vos_first_at(vos, &left, io->epoch, &catch_order, &part);

		if (rc != 0)
			return rc;
		if (part.hole || part.recx.rx_idx != left.recx.rx_idx ||
		    part.rec_size != io->iods->iod_size)
			return -DER_NONEXIST;
		left.recx.rx_idx += part.recx.rx_nr;
		left.recx.rx_nr -= part.recx.rx_nr;
	}
	return 0;
}

/* Every error counts as a missing value, because copying the value is right in any case. */
int co_fn
catch_value_find(const struct catch_work *a, const struct catch_change *c, const struct vos_io *io)
{
	int rc = c->single ? single_is_here(a->into->vos, io) : extent_is_here(a->into->vos, io);

	return rc == 0 ? 0 : RESYNC_MISSING;
}

/* The records of a version that have not been seen here yet. */
struct search {
	const struct vos_io *io;
	daos_recx_t left;
};

static int
version_see(const struct vos_change *ch, void *arg)
{
	struct search *s = arg;
	const uint64_t end = s->left.rx_idx + s->left.rx_nr;
	const uint64_t to = ch->single ? end : MIN(end, ch->recx.rx_idx + ch->recx.rx_nr);

	if (s->left.rx_nr == 0 || (!ch->single && ch->recx.rx_idx > s->left.rx_idx))
		return 1;
	if (ch->at.epoch == s->io->epoch && ch->at.op == s->io->op_nr && !ch->punched &&
	    ch->rec_size == s->io->iods->iod_size && to > s->left.rx_idx)
		s->left = (daos_recx_t){.rx_idx = to, .rx_nr = end - to};
	return 0;
}

/* Return whether this target has the version with that epoch and operation number. Only a listing
 * tells the versions of one epoch apart. */
static bool co_fn
version_is_here(const struct catch_work *a, const struct catch_change *c, const struct vos_io *io)
{
	const bool single = c->single;
	const struct vos_changes q = {.kind = single ? VOS_LIST_SINGLE : VOS_LIST_RECX,
				      .oid = io->oid,
				      .lo = io->epoch - 1,
				      .hi = UINT64_MAX,
				      .dkey = io->dkey,
				      .akey = &io->iods->iod_name,
				      .order = &catch_order};
	struct search s = {io, single ? (daos_recx_t){.rx_nr = 1} : c->recx};

	if (io->op_nr == 0)
		return catch_value_find(a, c, io) == 0;
	return vos_changes(a->into->vos, &q, &(struct vos_anchor){0}, version_see, &s) == 0 &&
	       s.left.rx_nr == 0;
}

/* VOS allocates space before it finds that it has a version already. So after -DER_NOSPACE, this
 * looks whether the version is here. */
int co_fn
catch_value_write(const struct catch_work *a, const struct catch_change *c, const struct vos_io *io)
{
	int rc = dtx_copy_write(a->into->vos, io, c->data);

	if (rc != -DER_NOSPACE || c->len == 0 ||
	    dtx_must_copy_again(a->into->cont, a->into->vos, io))
		return rc;
	return version_is_here(a, c, io) ? 0 : rc;
}
