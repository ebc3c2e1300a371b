/*
 * Making damaged values good with data from another copy.
 *
 * A value found to be damaged is written again, at its epoch and with the next operation number: so
 * every read that saw the damaged version sees the new one, and no other read does. As with any
 * overwrite, what nobody needs any more is dropped, here the damaged version's records, and they
 * get a new place. What must be so for that is checked in the transaction: the records are still
 * those of the damaged version as far as reads at the newest epoch are concerned, and no intent is
 * about to change them (else the data might be those of a change that was decided elsewhere and not
 * here). Aggregation may have passed the epoch: that is no hindrance, since what can be read does
 * not change.
 *
 * What only reads of the past see, or is held, is made good in the same way, with another epoch in
 * the place of the newest one.
 */
#define LOG_FACILITY "vos"
#include "store/vos/dtx/vos_order.h"
#include "store/vos/io/vos_update.h"

/* The akey, if it is there, and what its punches hide at epoch; *ret_found false: it is not. */
static int
damage_find(struct vos_cont *cont, const struct vos_oid *oid, const struct vos_key *dkey_name,
	    const struct vos_key *akey_name, uint64_t epoch, struct vos_krec *ret_akey,
	    struct vos_ord *ret_hidden, bool *ret_found)
{
	struct heap *heap = cont->pool->heap;
	struct vos_ord hidden = {0};
	uint64_t obj, dkey, akey = 0;
	struct vos_krec k;
	int rc;

	*ret_found = false;
	rc = vos_path_find(cont, oid, dkey_name, &obj, &dkey);
	if (rc != 0 || dkey == 0)
		return rc;
	rc = vos_krec_get(heap, obj, VOS_KEY_OBJ, &k);
	if (rc == 0)
		rc = vos_hidden(heap, &k, epoch, hidden, &hidden);
	if (rc == 0)
		rc = vos_krec_get(heap, dkey, VOS_KEY_DKEY, &k);
	if (rc == 0)
		rc = vos_hidden(heap, &k, epoch, hidden, &hidden);
	if (rc == 0)
		rc = vos_child_find(heap, dkey, VOS_KEY_DKEY, vos_akey_kind(oid->id), akey_name,
				    &akey);
	if (rc != 0 || akey == 0)
		return rc;
	rc = vos_krec_get(heap, akey, VOS_KEY_AKEY, ret_akey);
	if (rc == 0)
		rc = vos_hidden(heap, ret_akey, epoch, hidden, ret_hidden);
	*ret_found = rc == 0 && ret_akey->child != 0;
	return rc;
}

/* Calls fn for each part of [pos, end) of which a read at `at` finds the version of this epoch. */
static int
seen_parts(struct heap *heap, const struct vos_krec *akey, struct vos_ord hidden, uint64_t at,
	   uint64_t epoch, uint64_t pos, uint64_t end,
	   void (*fn)(uint64_t lo, uint64_t hi, const struct vos_ver_df *ver, void *arg), void *arg)
{
	struct vos_seg_iter it;
	struct vos_ver_df ver;
	struct vos_seg seg;
	bool found;
	int rc;

	rc = vos_seg_iter_init(&it, heap, akey);
	if (rc == 0)
		rc = vos_seg_iter_from(&it, pos);
	while (rc == 0) {
		uint64_t lo, hi;

		rc = vos_seg_iter_get(&it, &seg);
		if (rc != 0 || seg.start >= end)
			break;
		lo = seg.start > pos ? seg.start : pos;
		hi = seg.start + seg.df.len < end ? seg.start + seg.df.len : end;
		if (lo < hi) {
			rc = vos_ver_find(heap, &seg.df, at, hidden, &ver, &found);
			if (rc != 0)
				break;
			if (found && ver.epoch == epoch)
				fn(lo, hi, &ver, arg);
		}
		rc = vos_seg_iter_next(&it);
	}
	vos_seg_iter_fini(&it);
	return rc == -DER_NONEXIST ? 0 : rc;
}

/* --- what can be made good --- */

struct seen {
	struct vos_damage_seen *out;
	uint64_t end; /* of the last part */
};

static void
seen_part(uint64_t lo, uint64_t hi, const struct vos_ver_df *ver, void *arg)
{
	struct seen *s = arg;
	struct vos_damage_seen *out = s->out;

	if (vos_ver_ord(ver).op == VOS_OP_LOST) /* no repair has a higher number */
		return;
	if (vos_ver_ord(ver).op > out->op_nr)
		out->op_nr = vos_ver_ord(ver).op;
	out->rec_size = ver->rec_size;
	if (out->nr > 0 && s->end == lo) {
		out->recxs[out->nr - 1].rx_nr += hi - lo;
	} else if (out->nr == VOS_DAMAGE_PARTS_MAX) {
		out->more = true;
		return;
	} else {
		out->recxs[out->nr++] = (daos_recx_t){.rx_idx = lo, .rx_nr = hi - lo};
	}
	s->end = hi;
}

/* 0: none. */
static uint64_t
kept_from(const struct vos_cont *cont, uint64_t epoch)
{
	uint32_t nr;
	const uint64_t *kept = vos_cont_kept(cont, &nr);

	for (uint32_t i = 0; i < nr; i++)
		if (kept[i] >= epoch)
			return kept[i];
	return 0;
}

static int
damage_look(struct vos_cont *cont, const struct vos_damage *d, const struct vos_key *dkey,
	    const struct vos_key *akey, struct vos_damage_seen *out)
{
	struct heap *heap = cont->pool->heap;
	struct seen s = {.out = out};
	struct vos_ord hidden;
	struct vos_krec k;
	struct vos_sv sv;
	uint64_t at = d->at == VOS_DAMAGE_KEPT ? kept_from(cont, d->epoch) : d->at;
	bool found;
	int rc;

	*out = (struct vos_damage_seen){.at = at};
	if (at == 0 && d->at != 0)
		return 0;
	if (at == 0)
		at = UINT64_MAX;
	rc = damage_find(cont, &d->oid, dkey, akey, at, &k, &hidden, &found);
	if (rc != 0 || !found || d->single != (k.tag == VOS_CHILD_SV))
		return rc;
	if (!d->single)
		return seen_parts(heap, &k, hidden, at, d->epoch, d->recx.rx_idx,
				  d->recx.rx_idx + d->recx.rx_nr, seen_part, &s);
	rc = vos_sv_find(heap, &k, at, hidden, &sv);
	if (rc != 0 || sv.off == 0 || sv.epoch != d->epoch)
		return rc;
	out->nr = 1;
	out->rec_size = sv.size;
	out->whole = sv.whole;
	out->op_nr = sv.op;
	return 0;
}

int co_fn
vos_damage_look(struct vos_cont *cont, const struct vos_damage *d, struct vos_damage_seen *ret_seen)
{
	struct vos_key dkey, akey;
	int rc;

	rc = vos_cont_check(cont);
	if (rc == 0)
		rc = vos_key_check(vos_dkey_kind(d->oid.id), &d->dkey, &dkey);
	if (rc == 0)
		rc = vos_key_check(vos_akey_kind(d->oid.id), &d->akey, &akey);
	if (rc != 0)
		return rc;
	do
		rc = damage_look(cont, d, &dkey, &akey, ret_seen);
	while (heap_retry(cont->pool->heap, &rc));
	return rc;
}

/* --- is this what it was? --- */

struct proof {
	struct vos_cont *cont;
	const struct vos_range *range;
	struct vos_key dkey, akey;
	uint64_t epoch;
	uint32_t rec_size;
	uint64_t lo, hi;   /* the next records of the range, of one version */
	uint64_t idx, end; /* all that their checksums cover */
	uint64_t recs;     /* under one checksum */
	uint64_t addr;     /* of record idx on the device; stored is still to be read */
	bool nvme;
	bool partial; /* stored has zeros for blocks that cannot be read */
	uint8_t *stored, *sum;
	/* Of each record from idx on: is it given, and of that version? What was written over may
	 * have left several pieces of it under one checksum, any of them damaged. */
	uint8_t *given;
	struct vos_ord ver;
};

static void
given_part(uint64_t lo, uint64_t hi, const struct vos_ver_df *ver, void *arg)
{
	struct proof *p = arg;

	if (vos_ord_cmp(vos_ver_ord(ver), p->ver) >= 0) /* or what a repair has put in its place */
		memset(p->given + lo - p->idx, 1, hi - lo);
}

static int
given_find(struct proof *p, const struct vos_krec *akey, struct vos_ord hidden)
{
	uint64_t lo = p->range->recx.rx_idx, hi = lo + p->range->recx.rx_nr;
	int rc;

	p->given = mem_calloc(p->end - p->idx, 1);
	if (p->given == NULL)
		return -DER_NOMEM;
	rc = seen_parts(p->cont->pool->heap, akey, hidden, p->epoch, p->ver.epoch,
			lo > p->idx ? lo : p->idx, hi < p->end ? hi : p->end, given_part, p);
	if (rc != 0) {
		free(p->given);
		p->given = NULL;
	}
	return rc;
}

/* What there is at record lo, without a yield. */
static int
proof_find(struct proof *p)
{
	uint64_t end = p->range->recx.rx_idx + p->range->recx.rx_nr, last, bytes;
	struct heap *heap = p->cont->pool->heap;
	uint32_t len = p->cont->csum.len;
	struct vos_ver_df ver;
	struct vos_sums sums;
	struct vos_span span;
	struct vos_ord hidden;
	struct vos_krec k;
	struct vos_seg seg;
	bool found;
	int rc;

	rc =
	    damage_find(p->cont, &p->range->oid, &p->dkey, &p->akey, p->epoch, &k, &hidden, &found);
	if (rc != 0 || !found || k.tag == VOS_CHILD_SV)
		return rc != 0 ? rc : -DER_NONEXIST;
	rc = vos_seg_find(heap, &k, BTREE_LE, p->lo, &seg);
	if (rc == 0 && p->lo >= seg.start + seg.df.len)
		rc = -DER_NONEXIST;
	if (rc == 0)
		rc = vos_ver_find(heap, &seg.df, p->epoch, hidden, &ver, &found);
	if (rc == 0 && (!found || ver.rec_size != p->rec_size || !vos_sums_has(&ver)))
		rc = -DER_NONEXIST;
	if (rc == 0)
		rc = vos_sums_get(heap, p->cont, &ver, seg.start, seg.df.len, &sums);
	if (rc == 0)
		rc = vos_span_get(heap, &ver, seg.start, seg.df.len, &sums, &span);
	if (rc != 0)
		return rc;
	p->hi = seg.start + seg.df.len < end ? seg.start + seg.df.len : end;
	p->recs = csum_chunk_recs(p->cont->csum_chunk, ver.rec_size);
	last = csum_chunk_end(p->hi - 1, p->recs);
	p->idx = p->lo / p->recs * p->recs > span.idx ? p->lo / p->recs * p->recs : span.idx;
	p->end = last < span.idx + span.nr ? last : span.idx + span.nr;
	p->addr = span.addr + (p->idx - span.idx) * ver.rec_size;
	p->nvme = span.kind == VOS_VER_NVME;
	bytes = (p->end - p->idx) * ver.rec_size;
	if (!p->nvme && heap_try(heap, p->addr, bytes) == NULL)
		return HEAP_MISS;
	p->ver = vos_ver_ord(&ver);
	rc = given_find(p, &k, hidden);
	if (rc != 0)
		return rc;
	p->sum = mem_dup(sums.sum + (p->idx / p->recs - span.idx / p->recs) * len,
			 csum_chunk_nr(p->idx, p->end - p->idx, p->recs) * len);
	p->stored = p->nvme ? mem_alloc(bytes) : mem_dup(heap_ptr(heap, p->addr), bytes);
	return p->sum == NULL || p->stored == NULL ? -DER_NOMEM : 0;
}

static int co_fn
proof_read(struct proof *p)
{
	uint64_t bytes = (p->end - p->idx) * p->rec_size, n;
	int rc = data_read(p->cont->pool->data, p->addr, p->stored, bytes);

	p->partial = rc == -DER_IO;
	if (!p->partial)
		return rc;
	for (uint64_t at = 0; at < bytes; at += n) {
		n = SPACE_BLOCK - (p->addr + at) % SPACE_BLOCK;
		if (n > bytes - at)
			n = bytes - at;
		rc = data_read(p->cont->pool->data, p->addr + at, p->stored + at, n);
		if (rc == -DER_IO)
			memset(p->stored + at, 0, n);
		else if (rc != 0)
			return rc;
	}
	return 0;
}

/* data: of the range's first record. */
static int
proof_compare(struct proof *p, const uint8_t *data)
{
	uint64_t first = p->range->recx.rx_idx, size = p->rec_size;
	const uint8_t *sum = p->sum;
	uint8_t got[CSUM_LEN_MAX];

	for (uint64_t a = p->idx, b; a < p->end; a = b, sum += p->cont->csum.len) {
		uint64_t lo = a > p->lo ? a : p->lo, hi;

		b = csum_chunk_end(a, p->recs) < p->end ? csum_chunk_end(a, p->recs) : p->end;
		hi = b < p->hi ? b : p->hi;
		if (!p->partial && memcmp(p->stored + (lo - p->idx) * size,
					  data + (lo - first) * size, (hi - lo) * size) == 0)
			continue;
		for (uint64_t i = a; i < b; i++)
			if (p->given[i - p->idx])
				memcpy(p->stored + (i - p->idx) * size, data + (i - first) * size,
				       size);
		csum_buf(&p->cont->csum, p->stored + (a - p->idx) * size, (b - a) * size, got);
		if (memcmp(got, sum, p->cont->csum.len) != 0)
			return -DER_CSUM;
	}
	return 0;
}

int co_fn
vos_damage_agrees(struct vos_cont *cont, const struct vos_range *range, uint64_t epoch,
		  uint32_t rec_size, const uint8_t *data)
{
	struct proof p = {.cont = cont,
			  .range = range,
			  .epoch = epoch,
			  .rec_size = rec_size,
			  .lo = range->recx.rx_idx};
	uint64_t end;
	int rc = vos_cont_check(cont);

	if (rc == 0 && (rec_size == 0 || __builtin_add_overflow(p.lo, range->recx.rx_nr, &end)))
		rc = -DER_INVAL;
	if (rc == 0)
		rc = vos_key_check(vos_dkey_kind(range->oid.id), range->dkey, &p.dkey);
	if (rc == 0)
		rc = vos_key_check(vos_akey_kind(range->oid.id), range->akey, &p.akey);
	if (rc != 0)
		return rc;
	cont->refs++;
	for (; rc == 0 && p.lo < end; p.lo = p.hi) {
		do
			rc = proof_find(&p);
		while (heap_retry(cont->pool->heap, &rc));
		p.partial = false;
		if (rc == 0 && p.nvme)
			rc = proof_read(&p);
		if (rc == 0)
			rc = proof_compare(&p, data);
		free(p.stored);
		free(p.sum);
		free(p.given);
		p.stored = p.sum = p.given = NULL;
	}
	return vos_call_end(cont, rc);
}

/* --- in the transaction --- */

struct tally {
	struct vos_ord below;
	uint64_t nr; /* records that the damaged version still shows */
};

static void
count_part(uint64_t lo, uint64_t hi, const struct vos_ver_df *ver, void *arg)
{
	struct tally *c = arg;

	if (vos_ord_cmp(vos_ver_ord(ver), c->below) < 0)
		c->nr += hi - lo;
}

int
vos_repair_check(struct vos_tx *t, const struct vos_update *up)
{
	const struct vos_io *io = &up->io;
	const daos_iod_t *iod = &io->iods[0];
	bool single = iod->iod_type == DAOS_IOD_SINGLE;
	struct vos_scope scope = {
	    .oid = &io->oid,
	    .dkey = &up->dkey,
	    .akey = &up->iods[0].akey,
	    .recx = single ? NULL : iod->iod_recxs,
	    .recx_nr = single ? 0 : iod->iod_nr,
	};
	struct tally c = {.below = t->ord};
	struct vos_ord hidden;
	struct vos_krec k;
	uint64_t want = 0, at = io->repair_at != 0 ? io->repair_at : UINT64_MAX;
	struct vos_sv sv;
	uint32_t i;
	bool found;
	int rc;

	if (io->iod_nr != 1 || io->op_nr == 0)
		return -DER_INVAL;
	rc = vos_order_read(t->cont, &scope, at, NULL);
	if (rc == 0)
		rc = damage_find(t->cont, &io->oid, &up->dkey, &up->iods[0].akey, at, &k, &hidden,
				 &found);
	if (rc != 0)
		return rc;
	if (!found || single != (k.tag == VOS_CHILD_SV))
		return -DER_NONEXIST;
	if (single) {
		rc = vos_sv_find(t->heap, &k, at, hidden, &sv);
		if (rc != 0)
			return rc;
		if (sv.off == 0 || sv.epoch != io->epoch || sv.op >= io->op_nr)
			return -DER_NONEXIST;
		if (iod->iod_size == 0)
			return sv.whole != 0 ? 0 : -DER_NONEXIST;
		return sv.size == iod->iod_size && sv.whole == vos_iod_whole(iod) ? 0
										  : -DER_NONEXIST;
	}
	for (i = 0; rc == 0 && i < iod->iod_nr; i++) {
		const daos_recx_t *r = &iod->iod_recxs[i];

		want += r->rx_nr;
		rc = seen_parts(t->heap, &k, hidden, at, io->epoch, r->rx_idx, r->rx_idx + r->rx_nr,
				count_part, &c);
	}
	if (rc != 0)
		return rc;
	return c.nr == want && k.rec_size == iod->iod_size ? 0 : -DER_NONEXIST;
}
