/*
 * A stream of changes (proto/catch_proto.h), entered into an object shard here: every version and
 * punch at its own epoch. What is here already stays as it is, so a stream may come twice.
 */
#define LOG_FACILITY "dtx"

#include <stdlib.h>
#include <string.h>

#include "base/iov.h"
#include "server/dtx/catch.h"

/* What comes was done elsewhere, perhaps before a snapshot that is there already. */
static const struct vos_order blind = {.flags = VOS_ORDER_IGNORE | VOS_ORDER_REPLAY};
/* It goes to an object that is made anew. */
static const struct vos_order anew = {.flags =
					  VOS_ORDER_IGNORE | VOS_ORDER_REPLAY | VOS_ORDER_ANEW};

static const struct vos_order *
order_to(const struct vos_oid *oid)
{
	return vos_anew_is(oid) ? &anew : &blind;
}

void
catch_punches_put(struct codec_wr *w, const struct vos_epoch_op *punch, uint32_t nr)
{
	codec_wr_varint(w, nr);
	for (uint32_t i = 0; i < nr; i++) {
		codec_wr_u64(w, punch[i].epoch);
		codec_wr_varint(w, punch[i].op);
	}
}

int
catch_punches_get(struct codec_rd *rd, struct vos_epoch_op **ret_punch, uint32_t *ret_nr)
{
	uint32_t nr = (uint32_t)codec_rd_varint_max(rd, CATCH_PUNCH_MAX);
	struct vos_epoch_op *punch;

	if (nr > codec_rd_left(rd) / 9) {
		codec_rd_fail(rd);
		nr = 0;
	}
	punch = mem_calloc(nr + 1, sizeof(*punch));
	if (punch == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < nr; i++) {
		punch[i].epoch = codec_rd_u64(rd);
		punch[i].op = (uint32_t)codec_rd_varint_max(rd, UINT16_MAX);
	}
	*ret_punch = punch;
	*ret_nr = nr;
	return 0;
}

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

		rc = vos_apply(vos, punch[i].epoch, &op, 1, NULL, order_to(oid));
	}
	return rc;
}

struct apply {
	struct catch_into *into;
	struct vos_cont *vos;
	const struct vos_oid *oid;
	struct codec_rd rd;
	daos_key_t dkey, akey;
};

static int co_fn
apply_key(struct apply *a, bool is_dkey)
{
	struct vos_epoch_op *punch;
	daos_key_t *key = is_dkey ? &a->dkey : &a->akey;
	size_t len = 0;
	const void *p = codec_rd_blob(&a->rd, UINT16_MAX, &len);
	uint32_t nr;
	int rc;

	if (p == NULL || len == 0 || (!is_dkey && a->dkey.iov_len == 0))
		return -DER_PROTO;
	d_iov_set(key, (void *)p, len);
	if (is_dkey)
		a->akey = (daos_key_t){0};
	rc = catch_punches_get(&a->rd, &punch, &nr);
	if (rc != 0)
		return rc;
	if (a->rd.err == 0)
		rc = catch_punch(a->vos, a->oid, &a->dkey, is_dkey ? NULL : &a->akey, punch, nr);
	free(punch);
	return rc;
}

/* A member that holds parity has a copy of this, which came with its stripe, as parity already. */
static bool co_fn
in_parity(const struct apply *a, const daos_recx_t *recx, uint64_t epoch)
{
	const struct ec_layout *l = &a->into->coded.l;
	struct vos_range range = {.oid = *a->oid, .dkey = &a->dkey, .akey = &a->akey};

	if (l->p == 0 || !ec_is_parity(l, a->into->coded.to) || recx->rx_idx >= EC_PARITY_BIT)
		return false;
	range.recx = ec_parity_recx(l, ec_stripe_of(l, recx->rx_idx));
	return vos_written_at(a->vos, &range, epoch, &blind) == 0;
}

/* As it was kept when it was new (server/object/obj_ec.c). */
static uint8_t
hold_of(const struct apply *a, enum catch_rec rec)
{
	const struct ec_layout *l = &a->into->coded.l;

	if (l->p == 0 || rec == CATCH_SINGLE || rec == CATCH_PART || rec == CATCH_LOST_SINGLE)
		return 0;
	if (!ec_is_parity(l, a->into->coded.to))
		return VOS_HOLD_HIDDEN;
	return rec == CATCH_HELD ? VOS_HOLD_PUNCHED : 0;
}

/* Is it parity of what this member has? Nothing is folded while somebody is away, and before a fold
 * every data member had its cell. */
static bool
was_folded(const struct apply *a, const struct vos_io *io)
{
	const struct catch_into *into = a->into;

	return into->was_there && io->op_nr >= EC_OP_FOLD && into->coded.l.p > 0 &&
	       !ec_is_parity(&into->coded.l, into->coded.to);
}

static int co_fn
apply_computed(struct apply *a, const struct vos_io *io)
{
	struct dtx_svc *svc = a->into->svc;
	int rc;

	if (svc->stopping || svc->compute == NULL || a->into->coded.l.p == 0)
		return -DER_AGAIN;
	a->into->from_others = true;
	rc = svc->compute(svc->compute_arg, a->into->cont, io);
	a->into->computed = a->into->computed || rc == DTX_COMPUTED;
	return rc == DTX_COMPUTED ? 0 : rc;
}

static int co_fn
apply_value(struct apply *a, enum catch_rec rec)
{
	bool single = rec == CATCH_SINGLE || rec == CATCH_PART || rec == CATCH_LOST_SINGLE;
	bool lost = rec == CATCH_LOST || rec == CATCH_LOST_SINGLE;
	daos_recx_t recx = {.rx_nr = 1};
	daos_iod_t iod = {.iod_name = a->akey,
			  .iod_type = single ? DAOS_IOD_SINGLE : DAOS_IOD_ARRAY,
			  .iod_nr = 1,
			  .iod_recxs = single ? NULL : &recx};
	struct vos_io io = {
	    .oid = *a->oid,
	    .dkey = &a->dkey,
	    .iods = &iod,
	    .iod_nr = 1,
	    .lost = lost,
	    .order = order_to(a->oid),
	};
	const struct iovec *iov;
	const uint8_t *data = NULL;
	struct vos_update *up;
	uint32_t iov_nr;
	uint64_t len;
	int rc;

	io.epoch = codec_rd_u64(&a->rd);
	io.op_nr = (uint16_t)codec_rd_varint_max(&a->rd, UINT16_MAX);
	if (!single) {
		recx.rx_idx = codec_rd_u64(&a->rd);
		recx.rx_nr = codec_rd_varint(&a->rd);
	}
	iod.iod_size = codec_rd_varint(&a->rd);
	io.hold = hold_of(a, rec);
	if (a->akey.iov_len > 0 && a->rd.err == 0 && (rec == CATCH_PARITY || rec == CATCH_PART))
		return rec == CATCH_PARITY && was_folded(a, &io) ? 0 : apply_computed(a, &io);
	if (a->akey.iov_len == 0 || (rec == CATCH_HELD && iod.iod_size != 0) ||
	    __builtin_mul_overflow(iod.iod_size, single ? 1 : recx.rx_nr, &len))
		return -DER_PROTO;
	if (lost && (len == 0 || len > CATCH_BUF_MAX))
		return -DER_PROTO;
	if (lost && vos_anew_is(a->oid))
		return -DER_CSUM; /* the object that it would replace may still have that */
	if (!lost)
		data = codec_rd_ref(&a->rd, len);
	if (a->rd.err != 0)
		return -DER_PROTO;
	if (!single && iod.iod_size > 0 && in_parity(a, &recx, io.epoch))
		return 0;
	rc = vos_update_begin(a->vos, &io, &up);
	if (rc != 0)
		return rc;
	iov = vos_update_iov(up, 0, &iov_nr);
	for (uint32_t i = 0; lost && i < iov_nr; i++)
		memset(iov[i].iov_base, 0, iov[i].iov_len);
	if (iod.iod_size > 0 && !lost)
		iov_from_buf(iov, (int)iov_nr, 0, data, len);
	return vos_update_end(up);
}

int co_fn
catch_apply(struct catch_into *into, const uint8_t *buf, uint64_t len)
{
	struct apply a = {.into = into, .vos = into->vos, .oid = &into->oid};
	int rc = 0;

	codec_rd_init(&a.rd, buf, len);
	while (rc == 0 && codec_rd_left(&a.rd) > 0 && a.rd.err == 0) {
		uint8_t rec = codec_rd_u8(&a.rd);

		switch (rec) {
		case CATCH_DKEY:
		case CATCH_AKEY:
			rc = apply_key(&a, rec == CATCH_DKEY);
			break;
		case CATCH_SINGLE:
		case CATCH_RECX:
		case CATCH_HELD:
		case CATCH_PARITY:
		case CATCH_PART:
		case CATCH_LOST:
		case CATCH_LOST_SINGLE:
			rc = apply_value(&a, rec);
			/* What was removed makes room, and may be told of later. */
			if (rc == -DER_NOSPACE && !vos_anew_is(a.oid)) {
				into->full = true;
				rc = 0;
			}
			break;
		default:
			rc = -DER_PROTO;
		}
	}
	return rc != 0 ? rc : codec_rd_end(&a.rd);
}
