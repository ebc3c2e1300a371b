/*
 * Intents to bytes and back (vos_dtx_format.h).
 *
 * Blocks and heap objects named in a body are allocated: they belong to the intent until it is
 * committed (then to the index) or dropped.
 */
#define LOG_FACILITY "vos"
#include "store/vos/dtx/vos_dtx.h"
#include "store/vos/io/vos_update.h"

#include "base/codec.h"
#include "base/coding/crc.h"
#include "base/log.h"

enum {
	BODY_BYTES_MAX = HEAP_TX_LOG_MAX,
	APART_MIN = 256, /* fewer bytes cost less in a slot */
};

void
vos_dtx_key(const struct vos_dtx_id *id, uint8_t key[VOS_DTX_KEY])
{
	uint64_t be = __builtin_bswap64(id->seq);

	memcpy(key, id->client, 16);
	memcpy(key + 16, &be, 8);
}

void
vos_dtx_id_of(const uint8_t key[VOS_DTX_KEY], struct vos_dtx_id *ret_id)
{
	uint64_t be;

	memcpy(ret_id->client, key, 16);
	memcpy(&be, key + 16, 8);
	ret_id->seq = __builtin_bswap64(be);
}

/* --- encoding --- */

static void
put_key(struct codec_wr *wr, const struct vos_key *key)
{
	codec_wr_u32(wr, key->len);
	codec_wr_bytes(wr, key->buf, key->len);
}

static void
put_piece(struct codec_wr *wr, const struct vos_piece *piece, struct vos_stored stored,
	  uint64_t base)
{
	uint32_t i;

	codec_wr_u8(wr, stored.off != 0 ? VOS_INTENT_STORED : piece->kind);
	codec_wr_u64(wr, piece->idx);
	codec_wr_u64(wr, piece->nr);
	codec_wr_u64(wr, piece->rec_size);
	codec_wr_u32(wr, piece->sum == NULL ? 0 : piece->sum_bytes);
	if (piece->sum != NULL)
		codec_wr_bytes(wr, piece->sum, piece->sum_bytes);
	if (stored.off != 0) {
		codec_wr_u64(wr, stored.off);
		codec_wr_u32(wr, stored.taken_bytes);
	} else if (piece->kind == VOS_VER_INLINE) {
		codec_wr_bytes(wr, piece->buf, piece->bytes);
	} else if (piece->kind == VOS_INTENT_CARRIED) {
		codec_wr_u64(wr, base);
	}
	if (piece->kind != VOS_VER_NVME && piece->kind != VOS_VER_LIST)
		return;
	codec_wr_u32(wr, piece->ext_nr);
	for (i = 0; i < piece->ext_nr; i++) {
		codec_wr_u64(wr, piece->ext[i].blk);
		codec_wr_u32(wr, piece->ext[i].blk_nr);
	}
}

static void
put_update(struct codec_wr *wr, const struct vos_update *up, const struct vos_stored *stored)
{
	uint32_t i, j;

	codec_wr_u32(wr, up->io.iod_nr);
	for (i = 0; i < up->io.iod_nr; i++) {
		const daos_iod_t *iod = &up->io.iods[i];
		const struct update_iod *ui = &up->iods[i];
		uint32_t recx_nr = iod->iod_type == DAOS_IOD_ARRAY ? iod->iod_nr : 0;

		put_key(wr, &ui->akey);
		codec_wr_u8(wr, iod->iod_type);
		codec_wr_u64(wr, iod->iod_size);
		codec_wr_u64(wr, iod->iod_flags);
		codec_wr_u32(wr, recx_nr);
		for (j = 0; j < recx_nr; j++) {
			codec_wr_u64(wr, iod->iod_recxs[j].rx_idx);
			codec_wr_u64(wr, iod->iod_recxs[j].rx_nr);
		}
		codec_wr_u32(wr, ui->piece_nr);
		for (j = ui->piece_first; j < ui->piece_first + ui->piece_nr; j++)
			put_piece(wr, &up->pieces[j],
				  stored != NULL ? stored[j] : (struct vos_stored){0}, up->io.base);
	}
}

static void
put_op(struct codec_wr *wr, const struct vos_ops_one *one, const struct vos_stored *stored)
{
	const struct vos_punch *p = &one->punch;
	const struct vos_update *up = one->up;
	const struct vos_oid *oid = up != NULL ? &up->io.oid : &p->oid;
	uint32_t i;

	codec_wr_u8(wr, up != NULL ? VOS_OP_UPDATE : VOS_OP_PUNCH);
	codec_wr_u8(wr, up != NULL ? up->io.hold : 0);
	codec_wr_u16(wr, one->op_nr);
	codec_wr_u64(wr, oid->id.hi);
	codec_wr_u64(wr, oid->id.lo);
	codec_wr_u32(wr, oid->shard);
	codec_wr_u64(wr, up != NULL ? up->io.cond_flags : p->cond_flags);
	put_key(wr, up != NULL ? &up->dkey : &p->dkey);
	if (up != NULL) {
		put_update(wr, up, stored);
		return;
	}
	codec_wr_u32(wr, p->akey_nr);
	for (i = 0; i < p->akey_nr; i++)
		put_key(wr, &p->akeys[i]);
}

/* A single value shares its object with its version, so only extents can be taken over. */
uint32_t
vos_body_apart(const struct vos_ops *ops)
{
	const struct vos_update *up = ops->one[0].up;
	uint32_t apart = 0;

	if (up == NULL || up->buf_bytes < APART_MIN || !vos_ops_small(ops) ||
	    ops->cont->pool->df->version < VOS_FORMAT_SLOTS)
		return 0;
	for (uint32_t i = 0; i < up->io.iod_nr; i++) {
		const struct update_iod *ui = &up->iods[i];

		for (uint32_t j = ui->piece_first; j < ui->piece_first + ui->piece_nr; j++)
			if (up->io.iods[i].iod_type == DAOS_IOD_ARRAY &&
			    up->pieces[j].kind == VOS_VER_INLINE &&
			    up->pieces[j].bytes >= APART_MIN)
				apart |= 1u << j;
	}
	return apart;
}

static uint64_t
update_bytes(const struct vos_update *up, uint32_t apart)
{
	uint64_t sum = up->dkey.len;

	for (uint32_t i = 0; i < up->io.iod_nr; i++) {
		sum += VOS_INTENT_IOD + up->iods[i].akey.len;
		if (up->io.iods[i].iod_type == DAOS_IOD_ARRAY)
			sum += (uint64_t)up->io.iods[i].iod_nr * VOS_INTENT_RECX;
	}
	for (uint32_t i = 0; i < up->piece_nr; i++, apart >>= 1) {
		const struct vos_piece *piece = &up->pieces[i];

		sum += VOS_INTENT_PIECE + (piece->sum != NULL ? piece->sum_bytes : 0);
		if (piece->kind == VOS_VER_INLINE)
			sum += apart & 1 ? VOS_INTENT_OBJECT : piece->bytes;
		else if (piece->kind == VOS_INTENT_CARRIED)
			sum += sizeof(up->io.base);
		else if (piece->kind != VOS_VER_PUNCH)
			sum += sizeof(uint32_t) + (uint64_t)piece->ext_nr * VOS_INTENT_RUN;
	}
	return sum;
}

uint64_t
vos_body_bytes(const struct vos_ops *ops, uint32_t part_len, uint32_t apart)
{
	uint64_t sum = VOS_BODY_PART_AT + (uint64_t)part_len;

	for (uint32_t i = 0; i < ops->nr; i++) {
		const struct vos_ops_one *one = &ops->one[i];

		sum += VOS_INTENT_OP + (one->up != NULL ? update_bytes(one->up, i == 0 ? apart : 0)
							: one->punch.dkey.len);
		for (uint32_t k = 0; k < one->punch.akey_nr; k++)
			sum += VOS_INTENT_KEY + one->punch.akeys[k].len;
	}
	return sum;
}

static int
piece_store(struct vos_tx *t, const struct vos_piece *piece, struct vos_stored *ret_stored)
{
	int64_t before = heap_tx_net_bytes(t->tx);
	int rc = heap_alloc(t->tx, piece->bytes, 0, &ret_stored->off);

	if (rc != 0)
		return rc;
	memcpy(heap_ptr(t->heap, ret_stored->off), piece->buf, piece->bytes);
	ret_stored->taken_bytes = heap_tx_net_bytes(t->tx) - before;
	return 0;
}

static uint16_t
body_version(const struct vos_ops *ops, uint32_t apart)
{
	for (uint32_t i = 0; i < ops->nr; i++)
		if (ops->one[i].up != NULL && ops->one[i].up->io.base != 0)
			return VOS_INTENT_VERSION;
	return apart != 0 ? VOS_INTENT_WITH_STORED : VOS_INTENT_OLDEST;
}

int
vos_body_encode(struct vos_tx *t, const struct vos_ops *ops, const void *part, uint32_t apart,
		struct vos_intent *in)
{
	struct codec_wr wr;
	uint32_t i;
	int rc = 0;

	for (i = 0; rc == 0 && apart >> i != 0; i++)
		if (apart >> i & 1)
			rc = piece_store(t, &ops->one[0].up->pieces[i], &in->stored[i]);
	if (rc != 0)
		return rc;
	codec_wr_init_fixed(&wr, in->body, in->body_bytes);
	codec_wr_u16(&wr, body_version(ops, apart));
	codec_wr_u16(&wr, 0);
	codec_wr_u32(&wr, ops->nr);
	codec_wr_u32(&wr, in->part_len);
	codec_wr_bytes(&wr, part, in->part_len);
	for (i = 0; i < ops->nr; i++)
		put_op(&wr, &ops->one[i], i == 0 && apart != 0 ? in->stored : NULL);
	assert(codec_wr_err(&wr) == 0 && wr.len == in->body_bytes);
	return 0;
}

/* --- decoding --- */

static int
get_key(struct codec_rd *rd, struct vos_key *key)
{
	key->len = codec_rd_u32(rd);
	key->buf = codec_rd_ref(rd, key->len);
	if (key->len == 0)
		key->buf = NULL;
	return rd->err;
}

/* A count of things of at least so many bytes each. */
static uint32_t
get_count(struct codec_rd *rd, size_t each)
{
	uint32_t nr = codec_rd_u32(rd);

	if (nr > codec_rd_left(rd) / each) {
		codec_rd_fail(rd);
		return 0;
	}
	return nr;
}

/* What an update needs of everything, found by a first pass. */
struct sizes {
	uint32_t recx_nr, piece_nr, ext_nr;
};

static void
skip_piece(struct codec_rd *rd, struct sizes *sz)
{
	uint8_t kind = codec_rd_u8(rd);
	uint64_t nr, rec_size, bytes;
	uint32_t exts;

	codec_rd_u64(rd);
	nr = codec_rd_u64(rd);
	rec_size = codec_rd_u64(rd);
	codec_rd_ref(rd, codec_rd_u32(rd));
	sz->piece_nr++;
	if (nr == 0 || kind < VOS_VER_PUNCH || kind > VOS_INTENT_CARRIED ||
	    kind == VOS_VER_COUNTED || __builtin_mul_overflow(nr, rec_size, &bytes)) {
		codec_rd_fail(rd);
		return;
	}
	if (kind == VOS_VER_INLINE)
		codec_rd_ref(rd, bytes);
	if (kind == VOS_INTENT_STORED)
		codec_rd_ref(rd, VOS_INTENT_OBJECT);
	if (kind == VOS_INTENT_CARRIED)
		codec_rd_u64(rd);
	if (kind != VOS_VER_NVME && kind != VOS_VER_LIST)
		return;
	exts = get_count(rd, VOS_INTENT_RUN);
	if (exts == 0 || (kind == VOS_VER_NVME && exts != 1))
		codec_rd_fail(rd);
	sz->ext_nr += exts;
	codec_rd_ref(rd, (size_t)exts * VOS_INTENT_RUN);
}

static void
skip_iods(struct codec_rd rd, uint32_t iod_nr, struct sizes *sz, int *ret_err)
{
	struct vos_key key;
	uint32_t i, j, nr;

	for (i = 0; i < iod_nr && rd.err == 0; i++) {
		get_key(&rd, &key);
		codec_rd_ref(&rd, VOS_INTENT_IOD_FIXED);
		nr = get_count(&rd, VOS_INTENT_RECX);
		sz->recx_nr += nr;
		codec_rd_ref(&rd, (size_t)nr * VOS_INTENT_RECX);
		nr = get_count(&rd, VOS_INTENT_PIECE);
		for (j = 0; j < nr && rd.err == 0; j++)
			skip_piece(&rd, sz);
	}
	*ret_err = rd.err;
}

static void
get_piece(struct codec_rd *rd, struct vos_update *up, bool of_array)
{
	struct vos_piece *piece = &up->pieces[up->piece_nr++];
	uint32_t i;

	*piece = (struct vos_piece){.kind = codec_rd_u8(rd)};
	piece->idx = codec_rd_u64(rd);
	piece->nr = codec_rd_u64(rd);
	piece->rec_size = codec_rd_u64(rd);
	piece->bytes = piece->nr * piece->rec_size;
	piece->sum_bytes = codec_rd_u32(rd);
	piece->sum = (uint8_t *)codec_rd_ref(rd, piece->sum_bytes);
	if (piece->sum_bytes == 0)
		piece->sum = NULL;
	up->sums_bytes += piece->sum_bytes;
	if (piece->kind == VOS_VER_INLINE) {
		piece->buf = (uint8_t *)codec_rd_ref(rd, piece->bytes);
		up->buf_bytes += piece->bytes;
	} else if (piece->kind == VOS_INTENT_STORED) {
		piece->kind = VOS_VER_INLINE;
		piece->allocated = true;
		piece->stored.off = codec_rd_u64(rd);
		piece->stored.taken_bytes = codec_rd_u32(rd);
		up->buf_bytes += piece->bytes;
		if (!of_array || up->piece_nr > VOS_SMALL_PIECES || piece->stored.off == 0 ||
		    piece->bytes == 0 || piece->bytes > piece->stored.taken_bytes)
			codec_rd_fail(rd);
	} else if (piece->kind == VOS_INTENT_CARRIED) {
		piece->bytes = 0;
		up->io.base = codec_rd_u64(rd);
		if (!of_array || up->piece_nr != 1 || up->iods[0].piece_nr != 1 || up->io.base == 0)
			codec_rd_fail(rd);
	}
	if (piece->kind != VOS_VER_NVME && piece->kind != VOS_VER_LIST)
		return;
	piece->allocated = true;
	piece->ext_nr = codec_rd_u32(rd);
	piece->ext = &up->exts[up->ext_nr];
	for (i = 0; i < piece->ext_nr; i++) {
		struct space_ext *ext = &up->exts[up->ext_nr++];

		ext->blk = codec_rd_u64(rd);
		ext->blk_nr = codec_rd_u32(rd);
	}
}

/* The sizes were found, so nothing runs over. */
static void
get_iods(struct codec_rd *rd, struct vos_update *up, daos_iod_t *iods, daos_recx_t *recx)
{
	uint32_t i, j, nr;

	for (i = 0; i < up->io.iod_nr; i++) {
		struct update_iod *ui = &up->iods[i];
		daos_iod_t *iod = &iods[i];

		*ui = (struct update_iod){.piece_first = up->piece_nr};
		if (get_key(rd, &ui->akey) == 0 && ui->akey.len == 0)
			codec_rd_fail(rd);
		iod->iod_type = codec_rd_u8(rd);
		iod->iod_size = codec_rd_u64(rd);
		iod->iod_flags = codec_rd_u64(rd);
		nr = codec_rd_u32(rd);
		iod->iod_nr = iod->iod_type == DAOS_IOD_ARRAY ? nr : 1;
		iod->iod_recxs = recx;
		for (j = 0; j < nr; j++, recx++) {
			recx->rx_idx = codec_rd_u64(rd);
			recx->rx_nr = codec_rd_u64(rd);
		}
		ui->piece_nr = codec_rd_u32(rd);
		for (j = 0; j < ui->piece_nr; j++) {
			get_piece(rd, up, iod->iod_type == DAOS_IOD_ARRAY);
			if (iod->iod_type == DAOS_IOD_SINGLE && iod->iod_size != 0)
				up->pieces[up->piece_nr - 1].whole = vos_iod_whole(iod);
		}
	}
}

static int
get_update(struct codec_rd *rd, struct vos_update *up)
{
	struct sizes sz = {0};
	daos_iod_t *iods;
	int err;

	up->written = true;
	up->io.iod_nr = get_count(rd, VOS_INTENT_IOD);
	skip_iods(*rd, up->io.iod_nr, &sz, &err);
	if (err != 0 || up->io.iod_nr == 0) {
		codec_rd_fail(rd);
		up->io.iod_nr = 0;
		return 0;
	}
	iods = mem_calloc(1, up->io.iod_nr * sizeof(*iods) + sz.recx_nr * sizeof(daos_recx_t));
	up->own_iods = iods;
	if (iods == NULL)
		return -DER_NOMEM;
	up->io.iods = iods;
	if (up->io.iod_nr > IOD_INL)
		up->iods = mem_calloc(up->io.iod_nr, sizeof(*up->iods));
	if (sz.piece_nr > PIECE_INL)
		up->pieces = mem_calloc(sz.piece_nr, sizeof(*up->pieces));
	if (sz.ext_nr > PIECE_INL)
		up->exts = mem_calloc(sz.ext_nr, sizeof(*up->exts));
	if (up->iods == NULL || up->pieces == NULL || up->exts == NULL)
		return -DER_NOMEM; /* release frees NULL and the others */
	get_iods(rd, up, iods, (daos_recx_t *)(iods + up->io.iod_nr));
	return 0;
}

static int
get_op(struct codec_rd *rd, struct vos_cont *cont, struct vos_ops_one *one)
{
	uint8_t kind = codec_rd_u8(rd), hold = codec_rd_u8(rd);
	struct vos_oid oid = {0};
	struct vos_key dkey;
	uint64_t cond;
	uint32_t i;

	one->op_nr = codec_rd_u16(rd);
	oid.id.hi = codec_rd_u64(rd);
	oid.id.lo = codec_rd_u64(rd);
	oid.shard = codec_rd_u32(rd);
	cond = codec_rd_u64(rd);
	get_key(rd, &dkey);
	if (rd->err != 0 || kind > VOS_OP_PUNCH || hold > (VOS_HOLD_HIDDEN | VOS_HOLD_PUNCHED) ||
	    (kind == VOS_OP_UPDATE && dkey.len == 0)) {
		codec_rd_fail(rd);
		return 0;
	}
	if (kind == VOS_OP_UPDATE) {
		one->up = vos_update_alloc(cont);
		if (one->up == NULL)
			return -DER_NOMEM;
		one->owned = true;
		one->up->io = (struct vos_io){.oid = oid, .cond_flags = cond, .hold = hold};
		one->up->dkey = dkey;
		return get_update(rd, one->up);
	}
	one->punch = (struct vos_punch){.oid = oid, .cond_flags = cond, .dkey = dkey};
	one->punch.akey_nr = get_count(rd, VOS_INTENT_KEY);
	if (one->punch.akey_nr == 0)
		return 0;
	one->punch.akeys = mem_calloc(one->punch.akey_nr, sizeof(*one->punch.akeys));
	if (one->punch.akeys == NULL)
		return -DER_NOMEM;
	for (i = 0; i < one->punch.akey_nr; i++)
		if (get_key(rd, &one->punch.akeys[i]) == 0 && one->punch.akeys[i].len == 0)
			codec_rd_fail(rd);
	if (dkey.len == 0)
		codec_rd_fail(rd);
	return 0;
}

int
vos_body_decode(struct vos_cont *cont, const uint8_t *body, uint32_t bytes, struct vos_ops *ret_ops,
		const void **ret_part, uint32_t *ret_part_len)
{
	const void *part;
	struct codec_rd rd;
	uint32_t i, nr, part_len, version;
	int rc;

	codec_rd_init(&rd, body, bytes);
	version = codec_rd_u16(&rd);
	if (version < VOS_INTENT_OLDEST || version > VOS_INTENT_VERSION)
		codec_rd_fail(&rd);
	codec_rd_u16(&rd);
	nr = codec_rd_u32(&rd);
	part_len = codec_rd_u32(&rd);
	part = codec_rd_ref(&rd, part_len);
	if (nr == 0 || nr > codec_rd_left(&rd) / VOS_INTENT_OP)
		codec_rd_fail(&rd);
	rc = vos_ops_init(ret_ops, cont, rd.err == 0 ? nr : 0);
	for (i = 0; rc == 0 && rd.err == 0 && i < nr; i++) {
		ret_ops->nr = i + 1;
		rc = get_op(&rd, cont, &ret_ops->one[i]);
	}
	if (rc == 0 && codec_rd_end(&rd) != 0) {
		log_err("pool %s: an intent of %u bytes makes no sense", cont->pool->name, bytes);
		rc = -DER_CSUM;
	}
	if (rc != 0) {
		vos_ops_fini(ret_ops);
		return rc;
	}
	if (ret_part != NULL) {
		*ret_part = part;
		*ret_part_len = part_len;
	}
	return 0;
}

/* --- objects in the heap --- */

void
vos_body_put(struct vos_body_df *df, const uint8_t *body, uint32_t bytes)
{
	*df = (struct vos_body_df){.len = bytes, .csum = crc32c(0, body, bytes)};
	memcpy(df->bytes, body, bytes);
}

int
vos_body_store(struct vos_tx *t, const uint8_t *body, uint32_t bytes, uint64_t *ret_off)
{
	uint64_t next = 0, off;
	uint32_t rest = bytes;
	int rc;

	/* from the end, so that each knows its successor */
	while (rest != 0) {
		uint32_t len = rest % VOS_BODY_MAX != 0 ? rest % VOS_BODY_MAX : VOS_BODY_MAX;
		struct vos_body_df *df;

		rc = heap_alloc(t->tx, sizeof(*df) + len, 0, &off);
		if (rc != 0)
			return rc;
		rest -= len;
		df = heap_ptr(t->heap, off);
		vos_body_put(df, body + rest, len);
		df->next = next;
		next = off;
	}
	*ret_off = next;
	return 0;
}

/* One object of a body, whole. */
static int
body_at(struct heap *heap, uint64_t off, const struct vos_body_df **ret_df)
{
	const struct vos_body_df *df = heap_try_df(heap, off, sizeof(*df));

	if (df == NULL)
		return HEAP_MISS;
	if (df->len == 0 || df->len > VOS_BODY_MAX) {
		log_err("heap offset %#llx: not an intent", (unsigned long long)off);
		return -DER_CSUM;
	}
	if (heap_try(heap, off, sizeof(*df) + df->len) == NULL)
		return HEAP_MISS;
	if (crc32c(0, df->bytes, df->len) != df->csum) {
		log_err("heap offset %#llx: intent is damaged", (unsigned long long)off);
		return -DER_CSUM;
	}
	*ret_df = df;
	return 0;
}

int
vos_body_load(struct heap *heap, uint64_t off, uint32_t bytes, uint8_t **ret_body)
{
	const struct vos_body_df *df;
	uint32_t at = 0;
	uint8_t *body;
	int rc = 0;

	if (bytes == 0 || bytes > BODY_BYTES_MAX)
		return -DER_CSUM;
	body = mem_alloc(bytes);
	if (body == NULL)
		return -DER_NOMEM;
	for (; rc == 0 && off != 0; off = df->next) {
		rc = body_at(heap, off, &df);
		if (rc != 0)
			break;
		if (df->len > bytes - at) {
			rc = -DER_CSUM;
			break;
		}
		memcpy(body + at, df->bytes, df->len);
		at += df->len;
	}
	if (rc == 0 && at != bytes)
		rc = -DER_CSUM;
	if (rc != 0) {
		free(body);
		return rc;
	}
	*ret_body = body;
	return 0;
}

int
vos_body_free(struct vos_tx *t, uint64_t off)
{
	const struct vos_body_df *df;
	uint64_t next;
	int rc = 0;

	if (vos_slots_contain(t->pool, off))
		return 0;
	for (; rc == 0 && off != 0; off = next) {
		df = heap_try_df(t->heap, off, sizeof(*df));
		if (df == NULL)
			return HEAP_MISS;
		next = df->next;
		rc = heap_free(t->tx, off);
	}
	return rc;
}

int
vos_body_walk(struct heap *heap, uint64_t off, int (*fn)(void *arg, uint64_t off), void *arg)
{
	const struct vos_body_df *df;
	int rc = 0;

	for (; rc == 0 && off != 0; off = df->next) {
		rc = body_at(heap, off, &df);
		if (rc == 0)
			rc = fn(arg, off);
	}
	return rc;
}
