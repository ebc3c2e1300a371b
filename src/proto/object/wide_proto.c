/*
 * Encodes and decodes the requests and the stored values that arrays with many groups need
 * (wide_proto.h). A summary names the groups that an array uses, and a mark records a truncation in
 * progress (server/object/wide/README.md).
 *
 * A stored summary is, little-endian: version (4), the set's prefix and number of single groups (4
 * each), those groups (8 times 4), generation, limit and lowering (8 each), and the CRC-32C of all
 * that (4).
 *
 * A stored mark has the version and the set in the same way. Then come size, chunk_cells, last,
 * name, the two halves of client, and seq (8 each), and the CRC-32C (4).
 */
#include "proto/object/wide_proto.h"

#include <assert.h>

#include <daos_errno.h>

#include "base/coding/crc.h"
#include "proto/object/mark_defs.h"

enum { SUMMARY_VERSION = 1, MARK_VERSION = 1, CRC_BYTES = 4 };
enum spread_kind { KIND_QUERY, KIND_PUNCH, KIND_PUNCH_DKEYS, KIND_PUNCH_HOME };
enum summary_state { STATE_NONE, STATE_OPEN, STATE_CLOSED };

static void
set_store(struct codec_wr *w, const struct obj_groups *set)
{
	codec_wr_u32(w, set->prefix);
	codec_wr_u32(w, set->nr);
	for (uint32_t i = 0; i < OBJ_GROUPS_SINGLE_MAX; i++)
		codec_wr_u32(w, set->single[i]);
}

static void
set_load(struct codec_rd *rd, struct obj_groups *ret_set)
{
	ret_set->prefix = codec_rd_u32(rd);
	ret_set->nr = codec_rd_u32(rd);
	for (uint32_t i = 0; i < OBJ_GROUPS_SINGLE_MAX; i++)
		ret_set->single[i] = codec_rd_u32(rd);
}

/* --- marks --- */

void
mark_store(const struct mark *m, uint8_t ret_bytes[MARK_BYTES])
{
	struct codec_wr w;

	codec_wr_init_fixed(&w, ret_bytes, MARK_BYTES);
	codec_wr_u32(&w, MARK_VERSION);
	set_store(&w, &m->set);
	codec_wr_u64(&w, m->size);
	codec_wr_u64(&w, m->chunk_cells);
	codec_wr_u64(&w, m->last);
	codec_wr_u64(&w, m->name);
	codec_wr_u64(&w, m->client[0]);
	codec_wr_u64(&w, m->client[1]);
	codec_wr_u64(&w, m->seq);
	codec_wr_u32(&w, crc32c(0, ret_bytes, w.len));
	assert(w.len == MARK_BYTES);
}

int
mark_load(const uint8_t bytes[MARK_BYTES], struct mark *ret_m)
{
	struct mark m;
	struct codec_rd rd;
	uint32_t version;

	codec_rd_init(&rd, bytes, MARK_BYTES);
	version = codec_rd_u32(&rd);
	set_load(&rd, &m.set);
	m.size = codec_rd_u64(&rd);
	m.chunk_cells = codec_rd_u64(&rd);
	m.last = codec_rd_u64(&rd);
	m.name = codec_rd_u64(&rd);
	m.client[0] = codec_rd_u64(&rd);
	m.client[1] = codec_rd_u64(&rd);
	m.seq = codec_rd_u64(&rd);
	if (codec_rd_u32(&rd) != crc32c(0, bytes, MARK_BYTES - CRC_BYTES))
		return -DER_CSUM;
	if (version != MARK_VERSION)
		return -DER_DF_INCOMPT;
	if ((m.set.prefix != 0 ? !obj_groups_valid(&m.set) : m.set.nr != 0) || m.chunk_cells == 0 ||
	    m.name == 0 || m.seq == 0)
		return -DER_DF_INVAL;
	*ret_m = m;
	return 0;
}

/* --- summaries --- */

void
summary_store(const struct summary *s, uint8_t ret_bytes[SUMMARY_BYTES])
{
	struct codec_wr w;

	codec_wr_init_fixed(&w, ret_bytes, SUMMARY_BYTES);
	codec_wr_u32(&w, SUMMARY_VERSION);
	set_store(&w, &s->set);
	codec_wr_u64(&w, s->generation);
	codec_wr_u64(&w, s->limit);
	codec_wr_u64(&w, s->lowering);
	codec_wr_u32(&w, crc32c(0, ret_bytes, w.len));
	assert(w.len == SUMMARY_BYTES);
}

int
summary_load(const uint8_t bytes[SUMMARY_BYTES], struct summary *ret_s)
{
	struct summary s = {0};
	struct codec_rd rd;
	uint32_t version;

	codec_rd_init(&rd, bytes, SUMMARY_BYTES);
	version = codec_rd_u32(&rd);
	set_load(&rd, &s.set);
	s.generation = codec_rd_u64(&rd);
	s.limit = codec_rd_u64(&rd);
	s.lowering = codec_rd_u64(&rd);
	if (codec_rd_u32(&rd) != crc32c(0, bytes, SUMMARY_BYTES - CRC_BYTES))
		return -DER_CSUM;
	if (version != SUMMARY_VERSION)
		return -DER_DF_INCOMPT;
	if (!obj_groups_valid(&s.set) || s.generation == 0 || s.limit == 0)
		return -DER_DF_INVAL;
	*ret_s = s;
	return 0;
}

void
summary_req_encode(struct codec_wr *w, const struct summary_req *m)
{
	obj_head_encode(w, &m->head);
	codec_wr_u8(w, m->verb);
	codec_wr_u32(w, m->first);
	codec_wr_u32(w, m->last);
	codec_wr_u64(w, m->dkey);
	codec_wr_u64(w, m->generation);
	if (m->verb == SUMMARY_TRUNCATE) {
		codec_wr_u64(w, m->size);
		codec_wr_u64(w, m->chunk_cells);
	}
	if (m->want_truncated)
		codec_wr_bool(w, true);
}

int
summary_req_decode(const uint8_t *buf, size_t len, struct summary_req *ret_m)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	obj_head_decode(&rd, &ret_m->head);
	ret_m->verb = codec_rd_u8(&rd);
	ret_m->first = codec_rd_u32(&rd);
	ret_m->last = codec_rd_u32(&rd);
	ret_m->dkey = codec_rd_u64(&rd);
	ret_m->generation = codec_rd_u64(&rd);
	ret_m->size = ret_m->verb == SUMMARY_TRUNCATE ? codec_rd_u64(&rd) : 0;
	ret_m->chunk_cells = ret_m->verb == SUMMARY_TRUNCATE ? codec_rd_u64(&rd) : 1;
	ret_m->want_truncated = codec_rd_left(&rd) > 0;
	if (ret_m->want_truncated && !codec_rd_bool(&rd))
		codec_rd_fail(&rd);
	if (ret_m->verb >= SUMMARY_VERB_NR || ret_m->first > ret_m->last || ret_m->chunk_cells == 0)
		codec_rd_fail(&rd);
	return codec_rd_end(&rd);
}

void
summary_rep_encode(struct codec_wr *w, const struct summary *s)
{
	uint8_t bytes[SUMMARY_BYTES];

	if (s->set.prefix == 0) {
		codec_wr_u8(w, STATE_NONE);
	} else {
		summary_store(s, bytes);
		codec_wr_u8(w, s->closed ? STATE_CLOSED : STATE_OPEN);
		codec_wr_bytes(w, bytes, sizeof(bytes));
	}
	if (s->truncated != 0)
		codec_wr_u64(w, s->truncated);
}

int
summary_rep_decode(const uint8_t *buf, size_t len, struct summary *ret_s)
{
	struct codec_rd rd;
	const uint8_t *bytes;
	uint8_t state;

	*ret_s = (struct summary){0};
	codec_rd_init(&rd, buf, len);
	state = codec_rd_u8(&rd);
	if (state != STATE_NONE) {
		bytes = codec_rd_ref(&rd, SUMMARY_BYTES);
		if (state > STATE_CLOSED || bytes == NULL || summary_load(bytes, ret_s) != 0)
			codec_rd_fail(&rd);
	}
	ret_s->closed = state == STATE_CLOSED;
	if (codec_rd_left(&rd) > 0 && (ret_s->truncated = codec_rd_u64(&rd)) == 0)
		codec_rd_fail(&rd);
	return codec_rd_end(&rd);
}

/* --- the append lock --- */

void
append_lock_req_encode(struct codec_wr *w, const struct append_lock_req *m)
{
	obj_head_encode(w, &m->head);
	codec_wr_u64(w, m->owner);
	codec_wr_u32(w, m->hold_ms);
}

int
append_lock_req_decode(const uint8_t *buf, size_t len, struct append_lock_req *ret_m)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	obj_head_decode(&rd, &ret_m->head);
	ret_m->owner = codec_rd_u64(&rd);
	ret_m->hold_ms = codec_rd_u32(&rd);
	if (ret_m->owner == 0 || ret_m->hold_ms > APPEND_LOCK_MAX_MS)
		codec_rd_fail(&rd);
	return codec_rd_end(&rd);
}

/* --- spread requests --- */

void
spread_req_encode(struct codec_wr *w, const struct spread_req *m)
{
	codec_wr_u8(w, !m->is_punch       ? KIND_QUERY
		       : m->home_seq != 0 ? KIND_PUNCH_HOME
		       : m->dkeys == NULL ? KIND_PUNCH
					  : KIND_PUNCH_DKEYS);
	codec_wr_u16(w, (uint16_t)m->nr);
	codec_wr_bytes(w, m->groups, m->nr * sizeof(uint16_t));
	if (m->dkeys != NULL)
		codec_wr_bytes(w, m->dkeys, m->nr * sizeof(uint64_t));
	if (m->home_seq != 0)
		codec_wr_u64(w, m->home_seq);
	if (m->is_punch)
		obj_punch_encode(w, &m->punch);
	else
		obj_query_encode(w, &m->query);
}

int
spread_req_decode(const uint8_t *buf, size_t len, struct spread_req *ret_m)
{
	struct obj_scratch scratch;
	struct codec_rd rd;
	uint8_t kind;
	int rc;

	codec_rd_init(&rd, buf, len);
	kind = codec_rd_u8(&rd);
	*ret_m = (struct spread_req){.is_punch = kind != KIND_QUERY};
	ret_m->nr = codec_rd_u16(&rd);
	ret_m->groups = codec_rd_ref(&rd, ret_m->nr * sizeof(uint16_t));
	if (kind == KIND_PUNCH_DKEYS)
		ret_m->dkeys = codec_rd_ref(&rd, ret_m->nr * sizeof(uint64_t));
	if (kind == KIND_PUNCH_HOME)
		ret_m->home_seq = codec_rd_u64(&rd);
	if (rd.err != 0 || ret_m->nr == 0 || kind > KIND_PUNCH_HOME)
		return -DER_PROTO;
	if (!ret_m->is_punch)
		return obj_query_decode(rd.p, codec_rd_left(&rd), &ret_m->query);
	obj_scratch_init(&scratch);
	rc = obj_punch_decode(rd.p, codec_rd_left(&rd), &scratch, &ret_m->punch);
	obj_scratch_fini(&scratch);
	return rc == 0 && ret_m->punch.has_dkey ? -DER_PROTO : rc;
}

void
spread_rep_encode(struct codec_wr *w, const struct spread_rep *m)
{
	codec_wr_u16(w, (uint16_t)m->nr);
	codec_wr_bytes(w, m->states, m->nr);
	obj_query_rep_encode(w, &m->found);
}

int
spread_rep_decode(const uint8_t *buf, size_t len, struct spread_rep *ret_m)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	ret_m->nr = codec_rd_u16(&rd);
	ret_m->states = codec_rd_ref(&rd, ret_m->nr);
	if (rd.err != 0)
		return -DER_PROTO;
	for (uint32_t i = 0; i < ret_m->nr; i++)
		if (ret_m->states[i] > SPREAD_NONEXIST)
			return -DER_PROTO;
	return obj_query_rep_decode(rd.p, codec_rd_left(&rd), &ret_m->found);
}

static bool
is_further_out(const struct obj_query_rep *a, const struct obj_query_rep *b, bool min)
{
	if (a->dkey != b->dkey)
		return min ? a->dkey < b->dkey : a->dkey > b->dkey;
	if (a->akey != b->akey)
		return min ? a->akey < b->akey : a->akey > b->akey;
	return min ? a->recx.rx_idx < b->recx.rx_idx
		   : a->recx.rx_idx + a->recx.rx_nr > b->recx.rx_idx + b->recx.rx_nr;
}

void
obj_query_rep_merge(struct obj_query_rep *all, const struct obj_query_rep *one,
		    uint64_t query_flags)
{
	if (one->max_epoch > all->max_epoch)
		all->max_epoch = one->max_epoch;
	all->dkey_nr += one->dkey_nr;
	all->punch_stamp += one->punch_stamp;
	if (one->set.prefix != 0) {
		all->set = one->set;
		all->limit = one->limit;
	}
	if (!one->found ||
	    (all->found && !is_further_out(one, all, (query_flags & DAOS_GET_MIN) != 0)))
		return;
	all->found = true;
	all->dkey = one->dkey;
	all->akey = one->akey;
	all->recx = one->recx;
	all->span = one->span;
}
