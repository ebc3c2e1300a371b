/*
 * Fetches: whose are the blocks that the device cannot read?
 *
 * A lookup joins what follows one another on the device, and without checksums it does not note
 * which value lies where. So after a read has failed the fetch begins again and notes that of
 * everything (vos_fetch.noting). If a read fails once more its blocks are tried one by one, and the
 * values in the first bad one (dev_read_block) are damaged ones: reported, and repaired, like
 * those whose checksums do not agree. A device that reads nothing for a while has no bad blocks:
 * its data are waited for, and not given up.
 */
#define LOG_FACILITY "vos"
#include "store/vos/io/vos_fetch.h"

/* The records of c that have bytes in [at, end) of the stream, and all under their checksums. */
static daos_recx_t
records_in(const struct vos_fetch *f, const struct fetch_check *c, uint64_t at, uint64_t end)
{
	uint64_t recs = c->bare ? 1 : csum_chunk_recs(f->cont->csum_chunk, c->rec_size);
	uint64_t first = at > c->cover_at ? (at - c->cover_at) / c->rec_size : 0;
	uint64_t last = (end - 1 - c->cover_at) / c->rec_size;
	uint64_t lo = (c->idx + first) / recs * recs, hi;

	hi = csum_chunk_end(c->idx + (last < c->nr ? last : c->nr - 1), recs);
	if (lo < c->idx)
		lo = c->idx;
	if (hi > c->idx + c->nr)
		hi = c->idx + c->nr;
	return (daos_recx_t){.rx_idx = lo, .rx_nr = hi - lo};
}

/* [at, end) of the stream cannot be read. */
static int
blame(struct vos_fetch *f, uint64_t at, uint64_t end, uint64_t dev_off)
{
	int rc = -DER_IO;

	for (uint32_t i = 0; i < f->check_nr; i++) {
		const struct fetch_check *c = &f->checks[i];
		struct vos_csum_event ev = {.unreadable = true,
					    .single = c->single,
					    .epoch = c->epoch,
					    .nvme = true,
					    .dev_off = dev_off};

		if (c->cover_at >= end || c->cover_at + c->cover_len <= at)
			continue;
		ev.recx = c->single ? (daos_recx_t){.rx_nr = 1} : records_in(f, c, at, end);
		rc = vos_fetch_damaged(f, c->iod, &ev);
	}
	return rc;
}

static int co_fn
bad_block_find(struct vos_fetch *f, void *buf)
{
	struct dev *dev = f->cont->pool->dev_data;
	uint64_t at = 0, next;

	for (const struct fetch_view *v = f->views; v < f->views + f->view_nr; at += v++->len) {
		for (uint64_t off = v->off; v->failed && off < v->off + v->len; off = next) {
			int rc = dev_read_block(dev, off / SPACE_BLOCK * SPACE_BLOCK, buf);

			next = (off / SPACE_BLOCK + 1) * SPACE_BLOCK;
			if (next > v->off + v->len)
				next = v->off + v->len;
			if (rc == -DER_CSUM)
				return blame(f, at + off - v->off, at + next - v->off, off);
			if (rc != 0)
				return rc;
		}
	}
	return -DER_IO;
}

int co_fn
vos_fetch_unreadable(struct vos_fetch *f)
{
	void *buf = dev_buf_alloc(SPACE_BLOCK);
	int rc = buf != NULL ? bad_block_find(f, buf) : -DER_NOMEM;

	free(buf);
	return rc;
}
