/*
 * Encodes and decodes the messages of OPC_OBJ_PIPELINE, which lists dkeys through filters
 * (pipeline_proto.h).
 */
#include "proto/pipeline/pipeline_proto.h"

#include <sys/param.h>

#include "proto/object/blob.h"

enum { ALIAS_MARK_MAX = 64 };

static void
iov_encode(struct codec_wr *w, const d_iov_t *iov)
{
	codec_wr_blob(w, iov->iov_buf, iov->iov_len);
}

uint64_t
pipeline_row_bytes(const daos_iod_t *iods, uint32_t iod_nr)
{
	uint64_t sum = 0, recx_nr = 0, bytes;

	for (uint32_t i = 0; i < iod_nr; i++) {
		if (obj_iod_bytes(&iods[i], &bytes) != 0 || bytes > PIPELINE_ROW_MAX - sum)
			return UINT64_MAX;
		sum += bytes;
		recx_nr += iods[i].iod_type == DAOS_IOD_ARRAY ? iods[i].iod_nr : 0;
	}
	return iod_nr <= PIPELINE_IOD_MAX && recx_nr <= PIPELINE_RECX_MAX ? sum : UINT64_MAX;
}

/* --- the request --- */

static void
iod_encode(struct codec_wr *w, const daos_iod_t *iod)
{
	iov_encode(w, &iod->iod_name);
	codec_wr_varint(w, iod->iod_size);
	codec_wr_bool(w, iod->iod_type == DAOS_IOD_ARRAY);
	if (iod->iod_type != DAOS_IOD_ARRAY)
		return;
	codec_wr_varint(w, iod->iod_nr);
	for (uint32_t i = 0; i < iod->iod_nr; i++) {
		codec_wr_varint(w, iod->iod_recxs[i].rx_idx);
		codec_wr_varint(w, iod->iod_recxs[i].rx_nr);
	}
}

static void
iod_decode(struct codec_rd *rd, struct pipeline_iods *mem, uint32_t *recx_nr, daos_iod_t *iod)
{
	*iod = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1};
	iov_decode(rd, OBJ_KEY_MAX, &iod->iod_name);
	iod->iod_size = codec_rd_varint(rd);
	if (!codec_rd_bool(rd))
		return;
	iod->iod_type = DAOS_IOD_ARRAY;
	iod->iod_nr = (uint32_t)codec_rd_varint_max(rd, PIPELINE_RECX_MAX - *recx_nr);
	iod->iod_recxs = mem->recxs + *recx_nr;
	*recx_nr += iod->iod_nr;
	for (daos_recx_t *r = iod->iod_recxs; r < iod->iod_recxs + iod->iod_nr; r++) {
		r->rx_idx = codec_rd_varint(rd);
		r->rx_nr = codec_rd_varint_max(rd, MIN(UINT64_MAX - r->rx_idx, PIPELINE_ROW_MAX));
		if (r->rx_nr == 0)
			codec_rd_fail(rd);
	}
}

void
pipeline_req_encode(struct codec_wr *w, const struct pipeline_req *m)
{
	obj_head_encode(w, &m->head);
	codec_wr_bytes(w, m->anchor, sizeof(m->anchor));
	codec_wr_bool(w, m->want_set);
	codec_wr_varint(w, m->max_nr);
	iov_encode(w, &m->alias_mark);
	iov_encode(w, &m->filters);
	codec_wr_varint(w, m->iod_nr);
	for (uint32_t i = 0; i < m->iod_nr; i++)
		iod_encode(w, &m->iods[i]);
}

int
pipeline_req_decode(const uint8_t *buf, size_t len, struct pipeline_iods *mem,
		    struct pipeline_req *m)
{
	uint32_t recx_nr = 0;
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	*m = (struct pipeline_req){.iods = mem->iods};
	obj_head_decode(&rd, &m->head);
	codec_rd_bytes(&rd, m->anchor, sizeof(m->anchor));
	m->want_set = codec_rd_bool(&rd);
	m->max_nr = (uint32_t)codec_rd_varint_max(&rd, UINT32_MAX);
	iov_decode(&rd, ALIAS_MARK_MAX, &m->alias_mark);
	iov_decode(&rd, FILTER_BYTES_MAX, &m->filters);
	m->iod_nr = (uint32_t)codec_rd_varint_max(&rd, PIPELINE_IOD_MAX);
	for (uint32_t i = 0; i < m->iod_nr; i++)
		iod_decode(&rd, mem, &recx_nr, &m->iods[i]);
	if (codec_rd_end(&rd) != 0 || pipeline_row_bytes(m->iods, m->iod_nr) == UINT64_MAX)
		return -DER_PROTO;
	return 0;
}

/* --- the reply --- */

static void
set_encode(struct codec_wr *w, const struct obj_groups *set)
{
	codec_wr_varint(w, set->prefix);
	codec_wr_varint(w, set->nr);
	for (uint32_t i = 0; i < set->nr; i++)
		codec_wr_varint(w, set->single[i]);
}

static void
set_decode(struct codec_rd *rd, struct obj_groups *set)
{
	*set = (struct obj_groups){.prefix = (uint32_t)codec_rd_varint_max(rd, UINT32_MAX)};
	set->nr = (uint32_t)codec_rd_varint_max(rd, set->prefix > 0 ? OBJ_GROUPS_SINGLE_MAX : 0);
	for (uint32_t i = 0; i < set->nr; i++)
		set->single[i] = (uint32_t)codec_rd_varint_max(rd, UINT32_MAX);
	if (set->prefix > 0 && !obj_groups_valid(set))
		codec_rd_fail(rd);
}

void
pipeline_rep_encode(struct codec_wr *w, const struct pipeline_rep *m)
{
	codec_wr_bytes(w, m->anchor, sizeof(m->anchor));
	codec_wr_bool(w, m->eof);
	set_encode(w, &m->set);
	codec_wr_varint(w, m->scanned_nr);
	codec_wr_varint(w, m->totals.row_nr);
	codec_wr_varint(w, m->aggr_nr);
	for (uint32_t i = 0; i < m->aggr_nr; i++) {
		uint64_t bits;

		memcpy(&bits, &m->totals.v[i], sizeof(bits));
		codec_wr_u64(w, bits);
	}
	codec_wr_varint(w, m->row_nr);
	iov_encode(w, &m->rows);
}

int
pipeline_rep_decode(const uint8_t *buf, size_t len, struct pipeline_rep *m)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	codec_rd_bytes(&rd, m->anchor, sizeof(m->anchor));
	m->eof = codec_rd_bool(&rd);
	set_decode(&rd, &m->set);
	m->scanned_nr = codec_rd_varint(&rd);
	m->totals.row_nr = codec_rd_varint(&rd);
	m->aggr_nr = (uint32_t)codec_rd_varint_max(&rd, FILTER_AGGR_MAX);
	for (uint32_t i = 0; i < m->aggr_nr; i++) {
		uint64_t bits = codec_rd_u64(&rd);

		memcpy(&m->totals.v[i], &bits, sizeof(bits));
	}
	m->row_nr = (uint32_t)codec_rd_varint_max(&rd, PIPELINE_ROWS_BYTES);
	iov_decode(&rd, PIPELINE_ROWS_BYTES, &m->rows);
	return codec_rd_end(&rd);
}

void
pipeline_row_encode(struct codec_wr *w, const struct filter_row *row)
{
	iov_encode(w, &row->dkey);
	for (uint32_t i = 0; i < row->iod_nr; i++) {
		codec_wr_varint(w, row->fields[i].rec_size);
		codec_wr_blob(w, row->fields[i].data, row->fields[i].len);
	}
}

void
pipeline_row_decode(struct codec_rd *rd, uint32_t iod_nr, daos_key_t *ret_dkey,
		    struct filter_field *ret_fields)
{
	iov_decode(rd, OBJ_KEY_MAX, ret_dkey);
	for (uint32_t i = 0; i < iod_nr; i++) {
		size_t len;

		ret_fields[i].rec_size = codec_rd_varint(rd);
		ret_fields[i].data = codec_rd_blob(rd, PIPELINE_ROW_MAX, &len);
		ret_fields[i].len = len;
	}
}
