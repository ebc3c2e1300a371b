/*
 * Merging, the bytes: what the chosen group holds is read from both tiers and compared with its
 * checksums, gets new ones, and is written to reserved blocks. The index is not changed here.
 */
#define LOG_FACILITY "vos"
#include "store/vos/aggregate/vos_merge.h"

#include "base/err.h"

/* A turn of a busy event loop writes many small extents, so one read in a turn would fall behind.
 */
enum { READERS_MAX = 16 };

/* The stored bytes that the checksums of a part cover do not agree. */
static int
damaged(struct vos_merge *m, uint32_t i, uint32_t l, uint64_t bad, uint64_t bad_nr, uint64_t span)
{
	const struct vos_trim_level *lv = m->trim->pos.level;
	const struct mver *v = group_ver(m, i, l);
	const struct vos_keybuf *dkey = &lv[VOS_TRIM_DKEY].key, *akey = &lv[VOS_TRIM_AKEY].key;
	struct vos_csum_event ev = {
	    .found = VOS_CSUM_MERGE,
	    .dkey = {.iov_buf = dkey->buf, .iov_len = dkey->len, .iov_buf_len = dkey->len},
	    .akey = {.iov_buf = akey->buf, .iov_len = akey->len, .iov_buf_len = akey->len},
	    .recx = {.rx_idx = bad, .rx_nr = bad_nr},
	    .epoch = v->df.epoch,
	    .dev_off = span + (bad - (group_seg(m, i)->start - v->pre)) * v->df.rec_size,
	};
	uint64_t addr;
	uint8_t kind;

	storage_of(v, &kind, &addr);
	ev.nvme = kind == VOS_VER_NVME;
	vos_oid_decode(lv[VOS_TRIM_OBJ].key.buf, &ev.oid);
	vos_csum_report(m->trim->cont, &ev);
	return -DER_CSUM;
}

/* Compare what is at `p`, all that the checksums of a part cover. */
static int
part_check(struct vos_merge *m, uint32_t i, uint32_t l, void *p, const uint8_t *sum, uint64_t at)
{
	struct vos_cont *cont = m->trim->cont;
	const struct mseg *s = group_seg(m, i);
	const struct mver *v = group_ver(m, i, l);
	uint64_t nr = v->pre + s->len + v->post, bad, bad_nr;
	struct iovec iov = {p, nr * v->df.rec_size};
	struct iov_iter it;

	iov_iter_init(&it, &iov, 1);
	cont->pool->csum_stats.checked_bytes += iov.iov_len;
	if (vos_sums_check(cont, s->start - v->pre, nr, v->df.rec_size, &it, sum, &bad, &bad_nr))
		return 0;
	return damaged(m, i, l, bad, bad_nr, at);
}

static uint64_t
span_bytes(const struct mver *v, uint64_t len)
{
	return (v->pre + len + v->post) * v->df.rec_size;
}

/* Copy what lies in the heap, and the checksums of what does not. One turn. */
static int
copy_inline(struct vos_merge *m)
{
	struct vos_cont *cont = m->trim->cont;
	struct heap *heap = cont->pool->heap;
	uint64_t addr, bytes, at = 0;
	struct vos_sums sums;
	uint32_t i, l;
	uint8_t kind;
	int rc = 0;

	for (l = 0; l < group_seg(m, 0)->nr; l++) {
		uint8_t *dst = m->layer[l].buf, *src;

		for (i = 0; i < m->nr; i++, dst += bytes) {
			const struct mseg *s = group_seg(m, i);
			const struct mver *v = group_ver(m, i, l);
			uint64_t before = v->pre * v->df.rec_size;

			bytes = ver_bytes(v, s->len);
			if (bytes == 0)
				continue;
			rc = vos_sums_get(heap, cont, &v->df, s->start, s->len, &sums);
			if (rc != 0)
				return rc;
			storage_of(v, &kind, &addr);
			if (kind != VOS_VER_INLINE) {
				if (sums.sum != NULL)
					memcpy(m->sums + at, sums.sum, sums.nr * cont->csum.len);
				at += sums.nr * cont->csum.len;
				continue;
			}
			addr += v->df.ext_off - before;
			src = heap_try(heap, addr, span_bytes(v, s->len));
			if (src == NULL)
				return HEAP_MISS;
			if (sums.sum != NULL)
				rc = part_check(m, i, l, src, sums.sum, addr);
			if (rc != 0)
				return rc;
			memcpy(dst, src + before, bytes);
		}
	}
	return 0;
}

/* Read one part; with checksums all that they cover, and compare. */
static int co_fn
read_part(struct vos_merge *m, uint32_t i, uint32_t l, uint8_t *dst, const uint8_t *sum)
{
	struct data *data = m->trim->cont->pool->data;
	const struct mver *v = group_ver(m, i, l);
	uint64_t len = group_seg(m, i)->len, before = v->pre * v->df.rec_size, addr;
	uint64_t span = span_bytes(v, len);
	bool more = v->pre + v->post != 0;
	CLEANUP(freep)
	uint8_t *own = more ? mem_alloc(span) : NULL;
	uint8_t *p = more ? own : dst, kind;
	int rc;

	if (p == NULL)
		return -DER_NOMEM;
	storage_of(v, &kind, &addr);
	addr = addr * SPACE_BLOCK + v->df.ext_off - before;
	rc = data_read(data, addr, p, span);
	if (rc == 0 && sum != NULL)
		rc = part_check(m, i, l, p, sum, addr);
	if (rc == 0 && more)
		memcpy(dst, p + before, ver_bytes(v, len));
	return rc;
}

/* The next part of a layer that no reader has taken. */
struct reading {
	struct vos_merge *m;
	uint32_t layer, seg;
	uint8_t *dst;
	const uint8_t *sum;
};

static int co_fn
reader_run(void *arg)
{
	struct reading *next = arg;
	struct vos_merge *m = next->m;
	int rc = 0;

	while (rc == 0 && next->seg < m->nr) {
		const struct reading at = *next;
		const struct mseg *s = group_seg(m, at.seg);
		const struct mver *v = group_ver(m, at.seg, at.layer);
		uint64_t addr, bytes = ver_bytes(v, s->len);
		uint8_t kind;

		next->seg++;
		next->dst += bytes;
		storage_of(v, &kind, &addr);
		if (bytes == 0 || kind != VOS_VER_NVME)
			continue;
		if (at.sum != NULL)
			next->sum += vos_sums_bytes(m->trim->cont, s->start - v->pre,
						    v->pre + s->len + v->post, v->df.rec_size);
		rc = read_part(m, at.seg, at.layer, at.dst, at.sum);
	}
	next->seg = m->nr; /* an error stops the other readers */
	return rc;
}

static int co_fn
vos_merge_read_blocks(struct vos_merge *m)
{
	struct reading next = {.m = m, .sum = m->sums};
	/* Each reader may hold two chunks beyond its part. */
	uint32_t reader_nr = m->trim->cont->csum_chunk <= MERGE_ENOUGH ? READERS_MAX : 1;
	struct co_group others;
	int rc = 0, rc2 = 0;

	for (; rc == 0 && rc2 == 0 && next.layer < group_seg(m, 0)->nr; next.layer++) {
		next.seg = 0;
		next.dst = m->layer[next.layer].buf;
		co_group_init(&others);
		for (uint32_t i = 1; i < reader_nr && i < m->nr / 2; i++)
			(void)co_group_spawn(&others, reader_run, &next);
		rc = reader_run(&next);
		rc2 = co_group_join(&others);
	}
	return rc != 0 ? rc : rc2;
}

/* Memory for the checksums that are stored, and those that will be. */
static int
sums_alloc(struct vos_merge *m)
{
	const struct vos_cont *cont = m->trim->cont;
	uint64_t stored = 0, nr = 0;
	uint32_t i, l;

	for (i = 0; i < m->nr; i++)
		nr += group_seg(m, i)->len;
	for (l = 0; l < group_seg(m, 0)->nr; l++) {
		struct layer *ly = &m->layer[l];

		if (ly->kind == VOS_VER_PUNCH)
			continue;
		for (i = 0; i < m->nr; i++) {
			const struct mseg *s = group_seg(m, i);
			const struct mver *v = group_ver(m, i, l);

			stored += vos_sums_bytes(cont, s->start - v->pre, v->pre + s->len + v->post,
						 v->df.rec_size);
		}
		ly->sum_bytes = vos_sums_bytes(cont, group_seg(m, 0)->start, nr, ly->rec_size);
		ly->sum = mem_alloc(ly->sum_bytes);
		if (ly->sum == NULL)
			return -DER_NOMEM;
	}
	m->sums = stored == 0 ? NULL : mem_alloc(stored);
	return stored != 0 && m->sums == NULL ? -DER_NOMEM : 0;
}

/* Checksums of the layers as they will be. */
static void
vos_merge_sums_make(struct vos_merge *m)
{
	struct vos_cont *cont = m->trim->cont;
	uint32_t l;

	for (l = 0; l < group_seg(m, 0)->nr; l++) {
		struct layer *ly = &m->layer[l];
		struct iovec iov = {ly->buf, ly->bytes};
		struct iov_iter it;

		if (ly->sum == NULL)
			continue;
		iov_iter_init(&it, &iov, 1);
		cont->pool->csum_stats.made_bytes += ly->bytes;
		vos_sums_make(cont, group_seg(m, 0)->start, ly->bytes / ly->rec_size, ly->rec_size,
			      &it, ly->sum);
	}
}

int co_fn
vos_merge_reserve_blocks(struct vos_merge *m)
{
	struct vos_pool *pool = m->trim->cont->pool;
	uint32_t l;
	int rc = 0;

	for (l = 0; rc == 0 && l < group_seg(m, 0)->nr; l++) {
		struct layer *ly = &m->layer[l];

		if (ly->kind != VOS_VER_NVME)
			continue;
		do
			rc = space_reserve(pool->space, vos_blocks_of(ly->bytes), 0,
					   SPACE_CONTIG | SPACE_RECLAIM, &ly->ext);
		while (heap_retry(pool->heap, &rc));
		ly->reserved = rc == 0;
	}
	return rc;
}

int co_fn
vos_merge_gather(struct vos_merge *m)
{
	struct vos_pool *pool = m->trim->cont->pool;
	struct space_hold hold;
	uint32_t l;
	int rc;

	for (l = 0; l < group_seg(m, 0)->nr; l++) {
		struct layer *ly = &m->layer[l];

		if (ly->kind == VOS_VER_PUNCH)
			continue;
		ly->buf = mem_alloc(vos_blocks_of(ly->bytes) * SPACE_BLOCK);
		if (ly->buf == NULL)
			return -DER_NOMEM;
	}
	rc = m->trim->cont->csum.len == 0 ? 0 : sums_alloc(m);
	if (rc != 0)
		return rc;
	if (pool->space != NULL)
		space_hold(pool->space, &hold);
	rc = copy_inline(m);
	if (rc == 0)
		rc = vos_merge_read_blocks(m);
	if (pool->space != NULL)
		space_release(pool->space, &hold);
	if (rc == 0)
		vos_merge_sums_make(m);
	return rc;
}

int co_fn
vos_merge_write_blocks(struct vos_merge *m)
{
	struct vos_pool *pool = m->trim->cont->pool;
	uint32_t l;
	int rc = 0;

	for (l = 0; rc == 0 && l < group_seg(m, 0)->nr; l++) {
		struct layer *ly = &m->layer[l];
		struct iovec iov = {ly->buf, ly->bytes};

		if (ly->kind == VOS_VER_NVME)
			rc = data_write(pool->data, ly->ext.blk, &iov, 1);
	}
	return rc;
}
