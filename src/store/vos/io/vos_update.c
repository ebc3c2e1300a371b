/*
 * Updates, in two steps.
 *
 * Begin cuts the data into pieces: small ones go into the heap with the commit and are gathered in
 * the context's own buffer; others get blocks of the NVMe tier and cache memory for them, into
 * which the caller receives. The second step is in vos_update_commit.c.
 */
#include "store/vos/dtx/vos_dtx_format.h"
#include "store/vos/dtx/vos_order.h"
#include "store/vos/io/vos_update.h"
#include "store/vos/aggregate/vos_merge.h"
#include "store/vos/vos_reserve.h"

enum {
	UPDATE_FREE_MAX = 256,
};

/* --- contexts --------------------------------------------------------------------------------- */

struct vos_update *
vos_update_alloc(struct vos_cont *cont)
{
	struct vos_pool *pool = cont->pool;
	struct vos_update *up;

	if (!list_empty(&pool->update_free)) {
		up = list_first(&pool->update_free, struct vos_update, link);
		list_del(&up->link);
		pool->update_free_nr--;
	} else {
		up = mem_alloc(sizeof(*up));
		if (up == NULL)
			return NULL;
		list_init(&up->link);
	}
	up->cont = cont;
	cont->refs++;
	up->replay = false;
	up->iods = up->iod_inl;
	up->pieces = up->piece_inl;
	up->exts = up->ext_inl;
	up->views = up->view_inl;
	up->iovs = up->iov_inl;
	up->buf = up->buf_inl;
	up->sums = up->sums_inl;
	up->written = false;
	up->evicts = false;
	up->owner = 0;
	up->own_iods = NULL;
	up->piece_nr = 0;
	up->piece_cap = PIECE_INL;
	up->ext_nr = 0;
	up->ext_cap = PIECE_INL;
	up->view_nr = 0;
	up->iov_nr = 0;
	up->iov_cap = IOV_INL;
	up->buf_bytes = 0;
	up->sums_bytes = 0;
	up->sums_filled = false;
	up->nvme_bytes = 0;
	up->is_large = false;
	up->overlapped = false;
	up->resv = (struct heap_resv){0};
	up->found.seq = UINT64_MAX;
	return up;
}

void
vos_update_views_put(struct vos_update *up)
{
	for (uint32_t i = 0; i < up->view_nr; i++) {
		if (up->evicts && up->written && up->views[i].own == NULL)
			data_view_evict(&up->views[i].view);
		free(up->views[i].own);
		data_view_put(&up->views[i].view);
	}
	up->view_nr = 0;
}

void
vos_update_release(struct vos_update *up)
{
	struct vos_pool *pool = up->cont->pool;
	uint32_t i, j;

	vos_update_views_put(up);
	pool->large_nr -= up->is_large;
	for (i = 0; i < up->piece_nr; i++) {
		const struct vos_piece *piece = &up->pieces[i];

		for (j = 0; j < piece->ext_nr && !piece->published && !piece->allocated; j++)
			space_cancel(pool->space, &piece->ext[j]);
	}
	heap_unreserve(pool->heap, &up->resv);
	vos_free_if_own(up->iods, up->iod_inl);
	vos_free_if_own(up->pieces, up->piece_inl);
	vos_free_if_own(up->exts, up->ext_inl);
	vos_free_if_own(up->views, up->view_inl);
	vos_free_if_own(up->iovs, up->iov_inl);
	vos_free_if_own(up->buf, up->buf_inl);
	vos_free_if_own(up->sums, up->sums_inl);
	free(up->own_iods);
	vos_cont_close(up->cont);
	if (pool->update_free_nr < UPDATE_FREE_MAX) {
		pool->update_free_nr++;
		list_push_front(&pool->update_free, &up->link);
	} else {
		free(up);
	}
}

void
vos_update_pool_fini(struct vos_pool *pool)
{
	while (!list_empty(&pool->update_free)) {
		struct vos_update *up = list_first(&pool->update_free, struct vos_update, link);

		list_del(&up->link);
		free(up);
	}
}

/* --- cutting into pieces --- */

static int
piece_add(struct vos_update *up, uint8_t kind, uint64_t idx, uint64_t nr, uint64_t rec_size)
{
	struct vos_piece *piece;
	int rc;

	rc = mem_grow(&up->pieces, up->piece_inl, &up->piece_cap, up->piece_nr + 1,
		      sizeof(*up->pieces));
	if (rc != 0)
		return rc;
	piece = &up->pieces[up->piece_nr++];
	*piece = (struct vos_piece){
	    .idx = idx,
	    .nr = nr,
	    .bytes = nr * rec_size,
	    .rec_size = rec_size,
	    .kind = kind,
	};
	if (kind == VOS_VER_INLINE) {
		up->buf_bytes += piece->bytes;
		if (up->buf_bytes > VOS_UPDATE_INLINE_MAX)
			return -DER_REC2BIG;
	}
	return 0;
}

/* One update carries only so much of it: then the rest goes to the other tier, if there is one. */
static bool
goes_inline(const struct vos_update *up, uint64_t bytes)
{
	const struct vos_cont *cont = up->cont;

	return (up->overflows || vos_goes_inline(cont, bytes)) &&
	       (cont->pool->space == NULL || up->buf_bytes + bytes <= VOS_UPDATE_INLINE_MAX);
}

/* Tell whether the newest piece is of a kind that aggregation will not merge with its neighbours
 * (vos_merge_plan.c), and that is too short to be read efficiently alone. That is a call of medium
 * size, or what the border of a chunk or a cell has cut off an unaligned one. */
static bool
is_of_stream(const struct vos_update *up)
{
	const struct vos_piece *piece = &up->pieces[up->piece_nr - 1];
	const uint64_t from = piece->idx * piece->rec_size, to = from + piece->bytes;

	if (piece->bytes >= MERGE_SMALL)
		return piece->bytes < MERGE_ENOUGH;
	return piece->bytes % SPACE_BLOCK != 0 &&
	       (from % MERGE_SMALL == 0 || to % MERGE_SMALL == 0);
}

static int
blocks_reserve(const struct vos_update *up, uint64_t blk_nr, uint32_t flags,
	       struct space_ext *ret_ext)
{
	const struct vos_io *io = &up->io;
	struct space *space = up->cont->pool->space;
	int rc = -DER_NONEXIST;

	if (io->gives_back)
		flags |= SPACE_RECLAIM;
	if (flags == SPACE_CONTIG && is_of_stream(up))
		rc = space_reserve_stream(space,
					  hash_bytes(io->dkey->iov_buf, io->dkey->iov_len,
						     hash_combine(io->oid.id.hi, io->oid.id.lo)),
					  blk_nr, ret_ext);
	return rc == -DER_NONEXIST ? space_reserve(space, blk_nr, 0, flags, ret_ext) : rc;
}

/* Reserve blocks and attach them to the newest piece. last: there is no smaller wish to fall back
 * to. */
static int co_fn
ext_add(struct vos_update *up, uint64_t blk_nr, uint32_t flags, bool last, uint32_t *ret_got)
{
	struct vos_pool *pool = up->cont->pool;
	struct space_ext ext;
	uint32_t tries = 0;
	int rc;

	rc = mem_grow(&up->exts, up->ext_inl, &up->ext_cap, up->ext_nr + 1, sizeof(*up->exts));
	if (rc != 0)
		return rc;
	do {
		do
			rc = blocks_reserve(up, blk_nr, flags, &ext);
		while (heap_retry(pool->heap, &rc));
	} while (rc == -DER_NOSPACE && last &&
		 (vos_staged_make_room(pool) || vos_space_comes(pool, &tries)));
	if (rc != 0)
		return rc;
	up->exts[up->ext_nr++] = ext;
	up->pieces[up->piece_nr - 1].ext_nr++;
	*ret_got = ext.blk_nr;
	return 0;
}

/* A single value in the NVMe tier: as few runs of blocks as free space allows. */
static int co_fn
single_reserve(struct vos_update *up, uint64_t bytes)
{
	uint64_t left = vos_blocks_of(bytes);
	uint32_t got;
	int rc;

	rc = piece_add(up, VOS_VER_NVME, 0, 1, bytes);
	while (rc == 0 && left != 0) {
		rc = ext_add(up, left < SPACE_EXT_BLOCKS_MAX ? left : SPACE_EXT_BLOCKS_MAX, 0, true,
			     &got);
		if (rc == 0)
			left -= got;
	}
	if (rc == 0 && up->pieces[up->piece_nr - 1].ext_nr > 1)
		up->pieces[up->piece_nr - 1].kind = VOS_VER_LIST;
	up->nvme_bytes += bytes;
	return rc;
}

/* How many of n records to try next when n did not fit in one run: about half, by whole blocks. */
static uint64_t
half(uint64_t n, uint64_t rec_size)
{
	uint64_t bytes = n * rec_size / 2 / SPACE_BLOCK * SPACE_BLOCK;
	uint64_t h = bytes / rec_size;

	return h != 0 ? h : n / 2;
}

/* n of the nr records left go into one piece: fewer, so that it has whole chunks. */
static uint64_t
piece_cut(const struct vos_update *up, uint64_t idx, uint64_t n, uint64_t nr, uint64_t rec_size)
{
	const struct vos_cont *cont = up->cont;

	if (n == nr && vos_sums_bytes(cont, idx, n, rec_size) <= VOS_PIECE_SUMS_MAX)
		return n;
	return vos_sums_cut(cont, idx, n, rec_size);
}

/* An extent in the NVMe tier: pieces that are contiguous, cut at records. */
static int co_fn
extent_reserve(struct vos_update *up, uint64_t idx, uint64_t nr, uint64_t rec_size)
{
	uint64_t max = VOS_PIECE_BYTES_MAX / rec_size, n;
	uint32_t got;
	int rc;

	for (; nr != 0; idx += n, nr -= n) {
		n = max == 0 ? 1 : nr < max ? nr : max;
		n = piece_cut(up, idx, n, nr, rec_size);
		if (n * rec_size > (uint64_t)SPACE_EXT_BLOCKS_MAX * SPACE_BLOCK)
			return -DER_REC2BIG;
		rc = piece_add(up, VOS_VER_NVME, idx, n, rec_size);
		if (rc != 0)
			return rc;
		for (;;) {
			uint64_t blks = vos_blocks_of(n * rec_size);
			bool last = n == 1 || blks == 1;

			rc = ext_add(up, blks, SPACE_CONTIG, last, &got);
			if (rc != -DER_NOSPACE || last)
				break;
			n = piece_cut(up, idx, half(n, rec_size), nr, rec_size);
			up->pieces[up->piece_nr - 1].nr = n;
			up->pieces[up->piece_nr - 1].bytes = n * rec_size;
		}
		if (rc != 0)
			return rc;
		up->nvme_bytes += n * rec_size;
	}
	return 0;
}

static int co_fn
extent_pieces(struct vos_update *up, const daos_recx_t *recx, uint64_t rec_size)
{
	uint64_t idx = recx->rx_idx, nr = recx->rx_nr, bytes, n, max;
	int rc = 0;

	if (nr == 0)
		return 0;
	if (idx + nr < idx)
		return -DER_INVAL;
	if (rec_size == 0)
		return piece_add(up, VOS_VER_PUNCH, idx, nr, 0);
	if (__builtin_mul_overflow(nr, rec_size, &bytes) || bytes > UINT32_MAX)
		return -DER_REC2BIG;
	if (!goes_inline(up, bytes))
		return extent_reserve(up, idx, nr, rec_size);
	if (rec_size > VOS_INLINE_MAX)
		return -DER_REC2BIG;
	max = VOS_INLINE_MAX / rec_size;
	for (; rc == 0 && nr != 0; idx += n, nr -= n) {
		n = piece_cut(up, idx, nr < max ? nr : max, nr, rec_size);
		rc = piece_add(up, VOS_VER_INLINE, idx, n, rec_size);
	}
	return rc;
}

static int co_fn
single_piece(struct vos_update *up, uint64_t size)
{
	if (size == 0)
		return piece_add(up, VOS_VER_PUNCH, 0, 1, 0);
	if (!goes_inline(up, size))
		return size > UINT32_MAX ? -DER_REC2BIG : single_reserve(up, size);
	if (size > HEAP_ALLOC_MAX - sizeof(struct vos_sv_df))
		return -DER_REC2BIG;
	return piece_add(up, VOS_VER_INLINE, 0, 1, size);
}

/* The first iod of a patch. */
static int
carried_piece(struct vos_update *up, const daos_iod_t *iod)
{
	const daos_recx_t *recx = iod->iod_recxs;
	int rc;

	if (iod->iod_nr != 1 || iod->iod_size == 0 || recx->rx_idx + recx->rx_nr <= recx->rx_idx ||
	    recx->rx_nr > UINT32_MAX || up->io.hold & ~VOS_HOLD_PUNCHED || up->io.repair ||
	    up->io.lost)
		return -DER_INVAL;
	rc = piece_add(up, VOS_INTENT_CARRIED, recx->rx_idx, recx->rx_nr, iod->iod_size);
	if (rc == 0)
		up->pieces[0].bytes = 0;
	return rc;
}

static int co_fn
iod_pieces(struct vos_update *up, const daos_iod_t *iod, struct update_iod *ui)
{
	const bool is_carried = up->io.base != 0 && iod == up->io.iods;
	uint32_t i;
	int rc;

	ui->piece_first = up->piece_nr;
	rc = vos_key_check(vos_akey_kind(up->io.oid.id), &iod->iod_name, &ui->akey);
	if (rc != 0)
		return rc;
	switch (iod->iod_type) {
	case DAOS_IOD_SINGLE:
		if (iod->iod_nr > 1 || is_carried)
			return -DER_INVAL;
		rc = single_piece(up, iod->iod_size);
		if (rc == 0 && iod->iod_size != 0)
			up->pieces[up->piece_nr - 1].whole = vos_iod_whole(iod);
		break;
	case DAOS_IOD_ARRAY:
		if (iod->iod_size > UINT32_MAX || (iod->iod_nr != 0 && iod->iod_recxs == NULL))
			return -DER_INVAL;
		if (is_carried)
			rc = carried_piece(up, iod);
		for (i = 0; rc == 0 && !is_carried && i < iod->iod_nr; i++)
			rc = extent_pieces(up, &iod->iod_recxs[i], iod->iod_size);
		break;
	default:
		return -DER_INVAL;
	}
	ui->piece_nr = up->piece_nr - ui->piece_first;
	return rc;
}

void
vos_update_link(struct vos_update *up)
{
	uint8_t *buf = up->buf, *sum = up->sums;
	uint32_t i, ext = 0;

	for (i = 0; i < up->piece_nr; i++) {
		struct vos_piece *piece = &up->pieces[i];

		piece->ext = &up->exts[ext];
		ext += piece->ext_nr;
		if (piece->kind == VOS_VER_INLINE) {
			piece->buf = buf;
			buf += piece->bytes;
		}
		if (piece->sum_bytes != 0) {
			piece->sum = sum;
			sum += piece->sum_bytes;
		}
	}
}

/* --- memory to receive into --- */

/* One view for at most VOS_PIECE_BYTES_MAX of a run, so that a long run takes several. */
static uint32_t
views_of(const struct space_ext *ext)
{
	return (ext->blk_nr + DATA_VIEW_BLOCKS_MAX - 1) / DATA_VIEW_BLOCKS_MAX;
}

static int co_fn
view_get(struct vos_update *up, struct update_view *v, uint64_t blk, uint32_t blk_nr)
{
	*v = (struct update_view){.ext = {.blk = blk, .blk_nr = blk_nr}, .up = up};
	if ((up->nvme_bytes > VOS_VIEWED_MAX || up->io.uncached) && !up->cont->pool->mapped) {
		v->own = mem_aligned(SPACE_BLOCK, (size_t)blk_nr * SPACE_BLOCK);
		return v->own == NULL ? -DER_NOMEM : 0;
	}
	return data_view_alloc(up->cont->pool->data, blk, blk_nr, &v->view);
}

static int co_fn
views_get(struct vos_update *up)
{
	struct vos_pool *pool = up->cont->pool;
	uint32_t i, nr = 0, done;
	bool big;
	int rc = 0;

	for (i = 0; i < up->ext_nr; i++)
		nr += views_of(&up->exts[i]);
	if (nr > VIEW_INL) {
		up->views = mem_calloc(nr, sizeof(*up->views));
		if (up->views == NULL) {
			up->views = up->view_inl;
			return -DER_NOMEM;
		}
	}
	/* one gatherer at a time: all others hold what they need and will end */
	big = nr > 1 && up->nvme_bytes <= VOS_VIEWED_MAX;
	if (big)
		fair_mutex_lock(&pool->big, up->nvme_bytes);
	for (i = 0; rc == 0 && i < up->ext_nr; i++) {
		const struct space_ext *ext = &up->exts[i];

		for (done = 0; rc == 0 && done < ext->blk_nr;) {
			uint32_t n = ext->blk_nr - done;

			if (n > DATA_VIEW_BLOCKS_MAX)
				n = DATA_VIEW_BLOCKS_MAX;
			rc = view_get(up, &up->views[up->view_nr], ext->blk + done, n);
			if (rc == 0)
				up->view_nr++;
			done += n;
		}
	}
	if (big)
		fair_mutex_unlock(&pool->big);
	return rc;
}

static int
iov_add(struct vos_update *up, void *base, size_t len)
{
	int rc;

	rc = mem_grow(&up->iovs, up->iov_inl, &up->iov_cap, up->iov_nr + 1, sizeof(*up->iovs));
	if (rc == 0)
		up->iovs[up->iov_nr++] = (struct iovec){.iov_base = base, .iov_len = len};
	return rc;
}

/* The first `bytes` of a view; what is behind them in its last block is zeroed. */
static int
iov_add_view(struct vos_update *up, struct update_view *v, uint64_t bytes)
{
	struct iovec whole = {.iov_base = v->own, .iov_len = (size_t)v->ext.blk_nr * SPACE_BLOCK};
	const struct iovec *iov = v->own != NULL ? &whole : v->view.iov;
	uint32_t i, nr = v->own != NULL ? 1 : v->view.iov_nr;
	int rc;

	v->data_bytes = (uint32_t)bytes;
	for (i = 0; i < nr; i++) {
		size_t n = iov[i].iov_len < bytes ? iov[i].iov_len : bytes;

		if (n != 0) {
			rc = iov_add(up, iov[i].iov_base, n);
			if (rc != 0)
				return rc;
		}
		memset((uint8_t *)iov[i].iov_base + n, 0, iov[i].iov_len - n);
		bytes -= n;
	}
	return 0;
}

static int
iovs_build(struct vos_update *up)
{
	struct update_view *v = up->views;
	uint32_t i, j, k, e;
	int rc = 0;

	for (i = 0; i < up->io.iod_nr; i++) {
		struct update_iod *ui = &up->iods[i];

		ui->iov_first = up->iov_nr;
		for (j = 0; rc == 0 && j < ui->piece_nr; j++) {
			struct vos_piece *piece = &up->pieces[ui->piece_first + j];
			uint64_t left = piece->bytes;

			if (piece->kind == VOS_VER_INLINE)
				rc = iov_add(up, piece->buf, piece->bytes);
			for (e = 0; e < piece->ext_nr; e++) {
				for (k = views_of(&piece->ext[e]); rc == 0 && k > 0; k--, v++) {
					uint64_t room = (uint64_t)v->ext.blk_nr * SPACE_BLOCK;
					uint64_t n = left < room ? left : room;

					rc = iov_add_view(up, v, n);
					left -= n;
				}
			}
		}
		ui->iov_nr = up->iov_nr - ui->iov_first;
	}
	return rc;
}

/* --- begin --- */

static int
io_check(const struct vos_io *io)
{
	if (io->epoch == 0 || io->epoch == UINT64_MAX || io->iods == NULL || io->iod_nr == 0 ||
	    io->op_nr & VOS_VER_BITS)
		return -DER_INVAL;
	return 0;
}

uint64_t
vos_update_usual_bytes(const struct vos_update *up)
{
	uint64_t sums = up->sums_bytes == 0 ? 0 : up->sums_bytes + 2 * VOS_PIECE_SUMS_MAX;

	return up->buf_bytes + sums + up->piece_nr * 512ull + up->io.iod_nr * 256ull + 1024 +
	       2 * up->dkey.len;
}

uint64_t
vos_update_heap_bytes(const struct vos_update *up)
{
	return vos_update_usual_bytes(up) + (15 << 10); /* new nodes on all levels of all trees */
}

uint64_t
vos_update_log_bytes(const struct vos_update *up)
{
	return up->buf_bytes + 2 * up->sums_bytes + up->piece_nr * 1024ull +
	       up->io.iod_nr * 512ull + 8192 + 2 * up->dkey.len;
}

/*
 * Promises of heap space are in slabs of their own, for the worst case: three of them for the
 * smallest update. Held until the commit, those of many updates under way would refuse a pool that
 * has room for all of them. So what is small only has to fit at the beginning, and takes what it
 * needs when it is committed; what is large keeps its promise, for its data are on their way.
 */
enum { PROMISE_MIN = 16 << 10 };

static int co_fn
update_prepare(struct vos_update *up)
{
	struct vos_pool *pool = up->cont->pool;
	uint32_t i, tries = 0, flags;
	uint64_t heap_bytes;
	int rc;

	rc = vos_key_check(vos_dkey_kind(up->io.oid.id), up->io.dkey, &up->dkey);
	if (rc != 0)
		return rc;
	vos_early_path(up->cont, &up->io.oid, &up->dkey, &up->found);
	if (up->io.iod_nr > IOD_INL) {
		up->iods = mem_calloc(up->io.iod_nr, sizeof(*up->iods));
		if (up->iods == NULL) {
			up->iods = up->iod_inl;
			return -DER_NOMEM;
		}
	}
	for (i = 0; i < up->io.iod_nr; i++) {
		rc = iod_pieces(up, &up->io.iods[i], &up->iods[i]);
		if (rc != 0)
			return rc;
	}
	/* holes alone: a punch like any other */
	if (up->buf_bytes == 0 && up->ext_nr == 0)
		up->io.gives_back = true;
	flags = up->io.gives_back ? HEAP_RESV_RECLAIM : 0;
	if (up->buf_bytes > BUF_INL) {
		up->buf = mem_alloc(up->buf_bytes);
		if (up->buf == NULL) {
			up->buf = up->buf_inl;
			return -DER_NOMEM;
		}
	}
	rc = vos_update_sums_prepare(up);
	if (rc != 0)
		return rc;
	vos_update_link(up);
	/* the heap space of the commit; log space is asked for then, so a slow client holds none */
	heap_bytes = vos_update_heap_bytes(up);
	do
		rc = heap_reserve(pool->heap, HEAP_LOG_LATER, heap_bytes, flags, &up->resv);
	while (rc == -DER_NOSPACE && vos_space_comes(pool, &tries));
	/* No promise, but there may be holes of the right sizes: the commit will say. */
	if (rc == -DER_NOSPACE)
		rc = heap_reserve(pool->heap, HEAP_LOG_LATER, 0, flags, &up->resv);
	if (rc == 0 && up->buf_bytes < PROMISE_MIN)
		heap_reserve_less(pool->heap, &up->resv, 0);
	if (rc == 0)
		rc = views_get(up);
	if (rc != 0)
		return rc;
	if (up->view_nr > 0 && up->io.iods[0].iod_type == DAOS_IOD_ARRAY)
		vos_early_segment(pool->heap, &up->found, up->pieces[0].idx);
	return iovs_build(up);
}

static int co_fn
update_begin(struct vos_cont *cont, const struct vos_io *io, bool overflows,
	     struct vos_update **ret_up)
{
	struct vos_update *up;
	int rc;

	rc = vos_cont_check(cont);
	if (rc == 0)
		rc = io_check(io);
	if (rc != 0)
		return rc;
	up = vos_update_alloc(cont);
	if (up == NULL)
		return -DER_NOMEM;
	up->io = *io;
	up->overflows = overflows;
	if (io->lost && cont->csum.len == 0)
		up->io.op_nr = VOS_OP_LOST;
	up->owner = vos_order_owner(cont, io->order);
	up->replay = io->order != NULL && (io->order->flags & VOS_ORDER_REPLAY);
	rc = update_prepare(up);
	if (rc != 0) {
		vos_update_link(up);
		vos_update_release(up);
		return rc;
	}
	vos_update_count(up);
	*ret_up = up;
	return 0;
}

int co_fn
vos_update_begin(struct vos_cont *cont, const struct vos_io *io, struct vos_update **ret_up)
{
	return update_begin(cont, io, false, ret_up);
}

void
vos_pool_overflow_set(struct vos_pool *pool, bool on)
{
	pool->overflows = on && pool->space != NULL;
}

int co_fn
vos_copy_begin(struct vos_cont *cont, const struct vos_io *io, struct vos_update **ret_up)
{
	int rc = vos_update_begin(cont, io, ret_up);
	uint64_t free_bytes, total;

	if (rc != -DER_NOSPACE || !cont->pool->overflows)
		return rc;
	free_bytes = heap_free_bytes(cont->pool->heap, &total);
	if (free_bytes <= total / 2)
		return rc;
	rc = update_begin(cont, io, true, ret_up);
	return rc == -DER_REC2BIG ? -DER_NOSPACE : rc;
}

const struct iovec *
vos_update_iov(struct vos_update *up, uint32_t iod_idx, uint32_t *ret_nr)
{
	assert(iod_idx < up->io.iod_nr);
	*ret_nr = up->iods[iod_idx].iov_nr;
	return &up->iovs[up->iods[iod_idx].iov_first];
}

void
vos_update_set_epoch(struct vos_update *up, uint64_t epoch)
{
	assert(epoch != 0 && epoch != UINT64_MAX);
	up->io.epoch = epoch;
}

void
vos_update_cancel(struct vos_update *up)
{
	if (up != NULL)
		vos_update_release(up);
}
