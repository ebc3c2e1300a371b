/*
 * Decodes a source's stream of changes (proto/object/catch_proto.h), and cuts it into runs. A run
 * is a sequence of changes that must be applied in order. It ends at the next dkey at the latest.
 */
#include <stdckdint.h>

#include "server/ec/ec_extents.h"
#include "server/rebuild/catch_apply.h"
#include "store/vos/vos_modified.h"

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

static int
key_read(struct catch_reader *r, struct catch_change *c)
{
	size_t len = 0;
	const void *p = codec_rd_blob(&r->rd, UINT16_MAX, &len);
	int rc;

	if (p == NULL || len == 0 || (c->rec == CATCH_AKEY && r->dkey.iov_len == 0))
		return -DER_PROTO;
	if (c->rec == CATCH_DKEY)
		*r = (struct catch_reader){.rd = r->rd};
	d_iov_set(c->rec == CATCH_DKEY ? &r->dkey : &r->akey, (void *)p, len);
	rc = catch_punches_get(&r->rd, &c->punch, &c->punch_nr);
	r->punched |= c->punch_nr > 0;
	return rc;
}

static int
value_read(struct catch_reader *r, struct catch_change *c)
{
	c->epoch = codec_rd_u64(&r->rd);
	c->op_nr = (uint16_t)codec_rd_varint_max(&r->rd, UINT16_MAX);
	if (!c->single) {
		c->recx.rx_idx = codec_rd_u64(&r->rd);
		c->recx.rx_nr = codec_rd_varint(&r->rd);
	}
	c->size = codec_rd_varint(&r->rd);
	if (c->rec == CATCH_PINNING)
		c->pins_to = codec_rd_u64(&r->rd);
	if (vos_op_is_encoding(c->op_nr))
		c->modified = codec_rd_u64(&r->rd);
	if (r->akey.iov_len == 0 || (c->rec == CATCH_HELD && c->size != 0))
		return -DER_PROTO;
	if (c->rec == CATCH_SHORT_PARITY) {
		c->rec = CATCH_PARITY;
		c->data = codec_rd_blob(&r->rd, EC_EXTENTS_BYTES_MAX, &c->list_len);
	}
	if (c->computed)
		return 0;
	if (ckd_mul(&c->len, c->size, c->recx.rx_nr))
		return -DER_PROTO;
	if (c->head)
		return c->len == 0 || c->epoch == 0 ? -DER_PROTO : 0;
	if (c->lost)
		return c->len == 0 || c->len > CATCH_BUF_MAX ? -DER_PROTO : 0;
	c->data = codec_rd_ref(&r->rd, c->len);
	return 0;
}

static int
modified_read(struct catch_reader *r, struct catch_change *c)
{
	c->epoch = codec_rd_u64(&r->rd);
	return c->epoch != 0 && c->epoch != UINT64_MAX ? 0 : -DER_PROTO;
}

int
catch_change_read(struct catch_reader *r, struct catch_change *c)
{
	const enum catch_rec rec = codec_rd_u8(&r->rd);
	int rc = -DER_PROTO;

	*c = (struct catch_change){.rec = rec,
				   .key = rec == CATCH_DKEY || rec == CATCH_AKEY,
				   .single = rec == CATCH_SINGLE || rec == CATCH_PART ||
					     rec == CATCH_LOST_SINGLE || rec == CATCH_HEAD_SINGLE,
				   .head = rec == CATCH_HEAD || rec == CATCH_HEAD_SINGLE,
				   .lost = rec == CATCH_LOST || rec == CATCH_LOST_SINGLE,
				   .computed = rec == CATCH_PARITY || rec == CATCH_SHORT_PARITY ||
					       rec == CATCH_PART,
				   .recx.rx_nr = 1};
	if (c->key)
		rc = key_read(r, c);
	else if (c->rec == CATCH_MODIFIED)
		rc = modified_read(r, c);
	else if (c->single || c->lost || c->computed || c->head || c->rec == CATCH_RECX ||
		 c->rec == CATCH_PINNING || c->rec == CATCH_HELD)
		rc = value_read(r, c);
	return rc == 0 && r->rd.err != 0 ? -DER_PROTO : rc;
}

int
catch_run_take(struct catch_reader *stream, bool copies, struct catch_reader *ret_run)
{
	struct catch_change c;
	int rc;

	*ret_run = *stream;
	do {
		rc = catch_change_read(stream, &c);
		free(c.punch);
	} while (rc == 0 && codec_rd_left(&stream->rd) > 0 && *stream->rd.p != CATCH_DKEY &&
		 (c.key || stream->punched || !copies));
	ret_run->rd.end = stream->rd.p;
	return rc;
}
