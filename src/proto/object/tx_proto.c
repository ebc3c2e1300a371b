/*
 * The codec of transactions:
 *
 *	message: head | since 8 | who blob | v op_nr | v read_nr | u8 bits | v list_len |
 *	         [direct] | [bulk blob] | [crc 4] | without a bulk the list to the end
 *	direct:  v nr | v bytes before it, v len of each run | uri blob | bulk blob
 *	reply:   epoch 8
 *	change:  u8 kind | u16 number | body blob
 *	read:    u8 bits | oid lo, hi 8 + 8 | v shard | [dkey blob] | [akey blob]
 *
 * ("v": varint; "blob": varint length and bytes.)
 */
#include "proto/object/tx_proto.h"

#include "net/rpc/rpc.h"
#include "proto/object/blob.h"

enum { MSG_BULK = 1, MSG_DIRECT = 2, MSG_WINDOW_SHIFT = 2, MSG_ALL = 15 };
enum { READ_DKEY = 1, READ_AKEY = 2, READ_FENCE = 4, READ_ALL = 7 };

uint32_t
tx_msg_rest(const struct tx_msg *m)
{
	uint32_t rest = m->list_len;

	for (uint32_t i = 0; i < m->direct.nr; i++)
		rest -= m->direct.run[i].len;
	return rest;
}

uint32_t
tx_msg_places(const struct tx_msg *m, uint8_t *list, bool rest,
	      struct iovec ret_iov[TX_RUNS_MAX + 1])
{
	uint32_t nr = 0, end = 0;

	for (uint32_t i = 0; i < m->direct.nr; i++) {
		const struct tx_run *run = &m->direct.run[i];

		if (!rest)
			ret_iov[nr++] = (struct iovec){list + run->at, run->len};
		else if (run->at > end)
			ret_iov[nr++] = (struct iovec){list + end, run->at - end};
		end = run->at + run->len;
	}
	if (rest && m->list_len > end)
		ret_iov[nr++] = (struct iovec){list + end, m->list_len - end};
	return nr;
}

static void
wr_direct(struct codec_wr *w, const struct tx_direct *d)
{
	uint32_t end = 0;

	codec_wr_varint(w, d->nr);
	for (uint32_t i = 0; i < d->nr; i++) {
		codec_wr_varint(w, d->run[i].at - end);
		codec_wr_varint(w, d->run[i].len);
		end = d->run[i].at + d->run[i].len;
	}
	codec_wr_blob(w, d->uri, d->uri_len);
	codec_wr_blob(w, d->bulk, d->bulk_len);
}

static void
rd_direct(struct codec_rd *rd, uint32_t list_len, struct tx_direct *d)
{
	uint32_t end = 0;

	d->nr = (uint32_t)codec_rd_varint_max(rd, TX_RUNS_MAX);
	if (d->nr == 0)
		codec_rd_fail(rd);
	for (uint32_t i = 0; i < d->nr; i++) {
		struct tx_run *run = &d->run[i];

		run->at = end + (uint32_t)codec_rd_varint_max(rd, list_len - end);
		run->len = (uint32_t)codec_rd_varint_max(rd, list_len - run->at);
		if (run->len == 0)
			codec_rd_fail(rd);
		end = run->at + run->len;
	}
	d->uri = blob_decode(rd, RPC_URI_MAX - 1, &d->uri_len);
	d->bulk = blob_decode(rd, OBJ_BULK_DESC_MAX, &d->bulk_len);
}

void
tx_msg_encode(struct codec_wr *w, const struct tx_msg *m)
{
	uint8_t bits = (m->bulk != NULL ? MSG_BULK : 0) | (m->direct.nr > 0 ? MSG_DIRECT : 0);

	obj_head_encode(w, &m->head);
	codec_wr_u64(w, m->since);
	codec_wr_blob(w, m->who, m->who_len);
	codec_wr_varint(w, m->op_nr);
	codec_wr_varint(w, m->read_nr);
	codec_wr_u8(w, bits | m->window << MSG_WINDOW_SHIFT);
	codec_wr_varint(w, m->list_len);
	if (bits & MSG_DIRECT)
		wr_direct(w, &m->direct);
	if (bits & MSG_BULK)
		codec_wr_blob(w, m->bulk, m->bulk_len);
	if (bits != 0)
		codec_wr_u32(w, m->crc);
	if (m->bulk == NULL && m->list != NULL)
		codec_wr_bytes(w, m->list, tx_msg_rest(m));
}

int
tx_msg_decode(const uint8_t *buf, size_t len, struct tx_msg *ret_m)
{
	struct tx_msg *m = ret_m;
	struct codec_rd rd;
	uint8_t bits;

	*m = (struct tx_msg){0};
	codec_rd_init(&rd, buf, len);
	obj_head_decode(&rd, &m->head);
	m->since = codec_rd_u64(&rd);
	m->who = blob_decode(&rd, TX_WHO_MAX, &m->who_len);
	m->op_nr = (uint32_t)codec_rd_varint_max(&rd, TX_OPS_MAX);
	m->read_nr = (uint32_t)codec_rd_varint_max(&rd, TX_READS_MAX);
	bits = codec_rd_u8(&rd);
	if ((bits & ~MSG_ALL) != 0)
		codec_rd_fail(&rd);
	m->window = bits >> MSG_WINDOW_SHIFT;
	bits &= MSG_BULK | MSG_DIRECT;
	m->list_len = (uint32_t)codec_rd_varint_max(&rd, TX_BYTES_MAX);
	if (bits & MSG_DIRECT)
		rd_direct(&rd, m->list_len, &m->direct);
	if (bits & MSG_BULK)
		m->bulk = blob_decode(&rd, OBJ_BULK_DESC_MAX, &m->bulk_len);
	if (bits != 0)
		m->crc = codec_rd_u32(&rd);
	if (!(bits & MSG_BULK))
		m->list = codec_rd_ref(&rd, tx_msg_rest(m));
	return codec_rd_end(&rd);
}

void
tx_rep_encode(struct codec_wr *w, const struct tx_rep *m)
{
	codec_wr_u64(w, m->epoch);
}

int
tx_rep_decode(const uint8_t *buf, size_t len, struct tx_rep *ret_m)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	ret_m->epoch = codec_rd_u64(&rd);
	return codec_rd_end(&rd);
}

void
tx_op_encode(struct codec_wr *w, const struct tx_op *op)
{
	codec_wr_u8(w, op->kind);
	codec_wr_u16(w, op->number);
	codec_wr_varint(w, op->len);
	if (op->body != NULL)
		codec_wr_bytes(w, op->body, op->len);
}

void
tx_read_encode(struct codec_wr *w, const struct tx_read *read)
{
	codec_wr_u8(w,
		    (uint8_t)((read->has_dkey ? READ_DKEY : 0) | (read->has_akey ? READ_AKEY : 0) |
			      (read->fence ? READ_FENCE : 0)));
	codec_wr_u64(w, read->oid.lo);
	codec_wr_u64(w, read->oid.hi);
	codec_wr_varint(w, read->shard);
	if (read->has_dkey)
		codec_wr_blob(w, read->dkey.iov_buf, read->dkey.iov_len);
	if (read->has_akey)
		codec_wr_blob(w, read->akey.iov_buf, read->akey.iov_len);
}

static void
rd_op(struct codec_rd *rd, struct tx_op *op)
{
	op->kind = codec_rd_u8(rd);
	if (op->kind < TX_OP_UPDATE || op->kind >= TX_OP_END)
		codec_rd_fail(rd);
	op->number = codec_rd_u16(rd);
	op->body = blob_decode(rd, TX_BYTES_MAX, &op->len);
}

static void
rd_read(struct codec_rd *rd, struct tx_read *read)
{
	uint8_t bits = codec_rd_u8(rd);

	*read = (struct tx_read){
	    .has_dkey = (bits & READ_DKEY) != 0,
	    .has_akey = (bits & READ_AKEY) != 0,
	    .fence = (bits & READ_FENCE) != 0,
	};
	if ((bits & ~READ_ALL) != 0 || (read->has_akey && !read->has_dkey))
		codec_rd_fail(rd);
	read->oid.lo = codec_rd_u64(rd);
	read->oid.hi = codec_rd_u64(rd);
	read->shard = (uint32_t)codec_rd_varint_max(rd, UINT32_MAX);
	if (read->has_dkey)
		iov_decode(rd, OBJ_KEY_MAX, &read->dkey);
	if (read->has_akey)
		iov_decode(rd, OBJ_KEY_MAX, &read->akey);
}

int
tx_list_decode(const uint8_t *buf, size_t len, uint32_t op_nr, struct tx_op *ret_ops,
	       uint32_t read_nr, struct tx_read *ret_reads)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	for (uint32_t i = 0; i < op_nr && rd.err == 0; i++)
		rd_op(&rd, &ret_ops[i]);
	for (uint32_t i = 0; i < read_nr && rd.err == 0; i++)
		rd_read(&rd, &ret_reads[i]);
	return codec_rd_end(&rd);
}
