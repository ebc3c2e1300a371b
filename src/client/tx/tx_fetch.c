/*
 * Fetch within a transaction: what the servers have at its epoch, and on top of it what the
 * transaction has changed itself.
 *
 * A dkey that is not changed here is fetched as always. Otherwise each akey is looked at by itself.
 * A value that an update of ours replaced is taken from there. Of an array the servers' part comes
 * into a buffer first, with a bit for each record that exists; the changes follow in their order,
 * those behind the last punch that hides everything before; what exists then goes to the caller.
 * The caller hears of it as of any other reply.
 */
#define LOG_FACILITY "tx"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/invariant.h"
#include "base/iov.h"
#include "base/mem.h"
#include "client/object/obj_internal.h"
#include "client/tx/tx_rw.h"

/* --- from the servers --- */

int co_fn
tx_epoch_need(struct op *op, struct obj *obj)
{
	struct tx_rw *rw = tx_rw_of(op);
	uint64_t zero = 0;
	daos_key_t dkey;
	int rc = 0;

	if (rw->tx.epoch == 0) {
		/* Nobody runs another context while this thread waits here. */
		if (rw->first.owner != NULL && rw->first_ctx != op->ctx)
			return -DER_BUSY;
		d_iov_set(&dkey, &zero, sizeof(zero));
		co_mutex_lock(&rw->first);
		rw->first_ctx = op->ctx;
		if (rw->tx.epoch == 0) {
			rc = obj_epoch_now(op, obj, &dkey);
			if (rc == 0)
				rw->tx.epoch = op->epoch;
		}
		co_mutex_unlock(&rw->first);
	}
	op->epoch = rw->tx.epoch;
	return rc;
}

static int
note_iods(struct tx_rw *rw, struct obj *obj, const struct obj_io *io)
{
	uint32_t group = obj_group_of(obj, io->dkey);
	int rc = 0;

	if (io->flags & DAOS_COND_DKEY_FETCH)
		rc = tx_add_read(rw, obj, group, io->dkey, NULL);
	for (uint32_t i = 0; rc == 0 && i < io->iod_nr; i++)
		rc = tx_add_read(rw, obj, group, io->dkey, &io->iods[i].iod_name);
	return rc;
}

int co_fn
tx_fetch_base(struct op *op, struct obj *obj, struct obj_io *io)
{
	struct tx_rw *rw = tx_rw_of(op);
	int rc = note_iods(rw, obj, io);

	if (rc != 0)
		return rc;
	/* The first read brings the epoch along, if its answer has room for one in any case, and if
	 * there is one answer. */
	if (rw->tx.epoch == 0 && io->flags == 0 && !obj_is_ec(obj) &&
	    co_mutex_trylock(&rw->first)) {
		rw->first_ctx = op->ctx;
		op->epoch = OBJ_EPOCH_NOW;
		rc = obj_fetch_plain(op, obj, io);
		INVARIANT(rw->tx.epoch == 0); /* all reads have one epoch */
		if (op->epoch != OBJ_EPOCH_NOW)
			rw->tx.epoch = op->epoch;
		op->epoch = rw->tx.epoch;
		co_mutex_unlock(&rw->first);
		return tx_result(rw, rc);
	}
	rc = tx_epoch_need(op, obj);
	if (rc == 0)
		rc = obj_fetch_plain(op, obj, io);
	return tx_result(rw, rc);
}

/* --- a reply of our own making --- */

struct grow {
	void *p;
	uint32_t nr, cap;
};

static int
grow_add(struct grow *g, const void *elem, size_t size)
{
	if (mem_grow(&g->p, NULL, &g->cap, g->nr + 1, size) != 0)
		return -DER_NOMEM;
	memcpy((uint8_t *)g->p + g->nr++ * size, elem, size);
	return 0;
}

struct merge {
	struct op *op;
	struct tx_rw *rw;
	struct obj *obj;
	struct obj_io *io;
	uint64_t *sizes;
	uint32_t *piece_nr;
	uint32_t *recx_nr;
	struct grow pieces, recxs;
	bool too_big;
};

static int
piece_add(struct merge *m, uint32_t i, uint64_t len, bool hole)
{
	uint64_t piece = len | (hole ? OBJ_PIECE_HOLE : 0);
	int rc = len == 0 ? 0 : grow_add(&m->pieces, &piece, sizeof(piece));

	m->piece_nr[i] += rc == 0 && len > 0;
	return rc;
}

static int
recx_add(struct merge *m, uint32_t i, daos_recx_t recx)
{
	int rc = grow_add(&m->recxs, &recx, sizeof(recx));

	m->recx_nr[i] += rc == 0;
	return rc;
}

/* What a fetch of one akey from the servers said. */
struct heard {
	struct merge *m;
	uint32_t i;
	uint8_t *bits; /* of the records that exist; NULL: pass it on */
	uint64_t rec_size;
	int rc;
};

static void
bits_set(uint8_t *bits, uint64_t from, uint64_t nr, bool on)
{
	for (uint64_t k = from; k < from + nr; k++) {
		if (on)
			bits[k / 8] |= (uint8_t)(1 << k % 8);
		else
			bits[k / 8] &= (uint8_t) ~(1 << k % 8);
	}
}

static bool
bit_get(const uint8_t *bits, uint64_t k)
{
	return bits[k / 8] & (1 << k % 8);
}

static bool
bits_any(const uint8_t *bits, uint64_t nr)
{
	for (uint64_t i = 0; i <= nr / 8; i++)
		if (bits[i] != 0)
			return true;
	return false;
}

static void
heard_reply(struct obj_io *io, const struct obj_rw_rep *rep)
{
	struct heard *h = io->arg;
	uint64_t off = 0;

	for (uint32_t k = 0; rep->piece_nr != NULL && h->rc == 0 && k < rep->piece_nr[0]; k++) {
		uint64_t len = rep->piece_len[k] & ~OBJ_PIECE_HOLE;
		bool hole = rep->piece_len[k] & OBJ_PIECE_HOLE;

		if (h->bits == NULL)
			h->rc = piece_add(h->m, h->i, len, hole);
		else if (!hole)
			bits_set(h->bits, off / h->rec_size, len / h->rec_size, true);
		off += len;
	}
	for (uint32_t k = 0;
	     rep->recx_nr != NULL && h->bits == NULL && h->rc == 0 && k < rep->recx_nr[0]; k++)
		h->rc = recx_add(h->m, h->i, rep->recxs[k]);
}

/* --- one akey --- */

static uint64_t
data_off(const uint64_t *sizes, uint32_t i)
{
	uint64_t off = 0;

	while (i > 0)
		off += sizes[--i];
	return off;
}

/* Straight from the servers into the caller's memory. */
static int co_fn
akey_plain(struct merge *m, uint32_t i)
{
	const struct obj_io *io = m->io;
	CLEANUP(freep)
	struct iovec *iov = mem_calloc(io->iov_nr + 1, sizeof(*iov));
	struct heard h = {.m = m, .i = i};
	daos_iod_t iod = io->iods[i];
	uint64_t size = io->sizes[i];
	struct obj_io one = *io;
	int nr = 0, rc;

	if (iov == NULL)
		return -DER_NOMEM;
	if (size > 0)
		nr = iov_slice(io->iov, (int)io->iov_nr, data_off(io->sizes, i), size, iov,
			       (int)io->iov_nr + 1);
	if (nr < 0)
		return nr;
	one.flags = 0;
	one.iod_nr = 1;
	one.iods = &iod;
	one.sizes = &size;
	one.iov = iov;
	one.iov_nr = (uint32_t)nr;
	one.on_reply = heard_reply;
	one.arg = &h;
	rc = tx_fetch_base(m->op, m->obj, &one);
	if (rc == -DER_REC2BIG) {
		m->too_big = true;
		rc = 0;
	}
	m->sizes[i] = iod.iod_size;
	return rc != 0 ? rc : h.rc;
}

/* The next iod of an update, from *j on, that is of this akey: there may be several. */
static bool
iod_next(const struct tx_change *c, const struct merge *m, const daos_key_t *akey, uint32_t *j)
{
	if (c->punch || !tx_touches(c, m->obj, m->io->dkey))
		return false;
	while (*j < c->iod_nr && !tx_key_eq(&c->iods[*j].iod_name, akey))
		++*j;
	return *j < c->iod_nr;
}

/* Hand out what we have of iod i: bytes in buf, records as the bits say (NULL: all). */
static int
akey_give(struct merge *m, uint32_t i, uint64_t rec_size, const uint8_t *buf, const uint8_t *bits)
{
	const struct obj_io *io = m->io;
	const daos_iod_t *iod = &io->iods[i];
	uint64_t base = data_off(io->sizes, i), k = 0;
	int rc = 0;

	for (uint32_t x = 0; rc == 0 && x < iod->iod_nr; x++) {
		uint64_t idx = iod->iod_recxs[x].rx_idx, end = k + iod->iod_recxs[x].rx_nr;

		while (rc == 0 && k < end) {
			bool on = bit_get(bits, k);
			uint64_t from = k;

			while (k < end && bit_get(bits, k) == on)
				k++;
			if (on && !io->size_only)
				iov_from_buf(io->iov, (int)io->iov_nr, base + from * rec_size,
					     buf + from * rec_size, (k - from) * rec_size);
			if (!io->size_only)
				rc = piece_add(m, i, (k - from) * rec_size, !on);
			if (rc == 0 && on && io->want_recx)
				rc = recx_add(m, i, (daos_recx_t){idx, k - from});
			idx += k - from;
		}
	}
	return rc;
}

/* rx_nr 0: they have no record in common. */
static daos_recx_t
recx_common(const daos_recx_t *a, const daos_recx_t *b)
{
	uint64_t a_end = a->rx_idx + a->rx_nr, b_end = b->rx_idx + b->rx_nr;
	uint64_t lo = a->rx_idx > b->rx_idx ? a->rx_idx : b->rx_idx;
	uint64_t hi = a_end < b_end ? a_end : b_end;

	return (daos_recx_t){.rx_idx = lo, .rx_nr = lo < hi ? hi - lo : 0};
}

/* An update of an array over what is in buf. */
static void
array_over(const struct tx_change *c, uint32_t j, const daos_iod_t *want, uint64_t rec_size,
	   uint8_t *buf, uint8_t *bits)
{
	const daos_iod_t *have = &c->iods[j];
	uint64_t src = data_off(c->sizes, j);

	for (uint32_t b = 0; b < have->iod_nr; b++) {
		const daos_recx_t *hx = &have->iod_recxs[b];
		uint64_t k = 0;

		for (uint32_t a = 0; a < want->iod_nr; a++) {
			const daos_recx_t *wx = &want->iod_recxs[a];
			daos_recx_t both = recx_common(hx, wx);
			uint64_t lo = both.rx_idx, hi = lo + both.rx_nr;

			if (lo < hi) {
				uint64_t at = k + lo - wx->rx_idx;

				bits_set(bits, at, hi - lo, have->iod_size != 0);
				if (have->iod_size != 0)
					iov_to_buf(c->iov, (int)c->iov_nr,
						   src + (lo - hx->rx_idx) * rec_size,
						   buf + at * rec_size, (hi - lo) * rec_size);
			}
			k += wx->rx_nr;
		}
		src += hx->rx_nr * have->iod_size;
	}
}

/* The change behind which everything of the akey was made here; NULL: the servers' counts. */
static struct list *
hidden_up_to(const struct merge *m, const daos_key_t *akey)
{
	struct list *l, *found = NULL;

	list_for_each (l, &m->rw->changes) {
		if (tx_hides(list_entry(l, struct tx_change, link), m->obj, m->io->dkey, akey))
			found = l;
	}
	return found;
}

/* What the servers have of the array. */
static int co_fn
array_base(struct merge *m, uint32_t i, uint64_t rec_size, uint64_t recs, uint8_t *buf,
	   uint8_t *bits)
{
	struct iovec iov = {.iov_base = buf, .iov_len = recs * rec_size};
	struct heard h = {.m = m, .i = i, .bits = bits, .rec_size = rec_size};
	daos_iod_t iod = m->io->iods[i];
	uint64_t size = iov.iov_len;
	struct obj_io one = {
	    .dkey = m->io->dkey,
	    .iod_nr = 1,
	    .iods = &iod,
	    .sizes = &size,
	    .iov = &iov,
	    .iov_nr = 1,
	    .on_reply = heard_reply,
	    .arg = &h,
	};
	int rc;

	iod.iod_size = rec_size;
	rc = tx_fetch_base(m->op, m->obj, &one);
	return rc != 0 ? rc : h.rc;
}

/* Record size at the servers; 0: nothing there. */
static int co_fn
base_size(struct merge *m, uint32_t i, uint64_t *ret_size)
{
	daos_iod_t iod = m->io->iods[i];
	uint64_t size = 0;
	struct obj_io one = {
	    .dkey = m->io->dkey, .iod_nr = 1, .iods = &iod, .sizes = &size, .size_only = true};
	int rc;

	iod.iod_size = DAOS_REC_ANY;
	rc = tx_fetch_base(m->op, m->obj, &one);
	*ret_size = rc == 0 ? iod.iod_size : 0;
	return rc;
}

/* Size and extents alone, of more records than a buffer holds: from a listing. */
static int co_fn
array_look(struct merge *m, uint32_t i)
{
	enum { PAGE = 1024 };
	const daos_iod_t *want = &m->io->iods[i];
	CLEANUP(freep)
	daos_recx_t *have = mem_calloc(PAGE, sizeof(*have));
	daos_anchor_t anchor = {0};
	int rc = have == NULL ? -DER_NOMEM : 0;

	m->sizes[i] = 0;
	while (rc == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		uint32_t nr = PAGE;
		daos_size_t size;

		rc = tx_list_recxs(m->op, m->obj, m->io->dkey, &want->iod_name, &size, &nr, have,
				   NULL, &anchor, false);
		for (uint32_t b = 0; rc == 0 && b < nr; b++) {
			for (uint32_t a = 0; rc == 0 && a < want->iod_nr; a++) {
				daos_recx_t both = recx_common(&have[b], &want->iod_recxs[a]);

				if (both.rx_nr == 0)
					continue;
				m->sizes[i] = size;
				rc = m->io->want_recx ? recx_add(m, i, both) : 0;
			}
		}
	}
	return tx_result(m->rw, rc);
}

static int co_fn
akey_array(struct merge *m, uint32_t i, struct list *hidden)
{
	const daos_iod_t *want = &m->io->iods[i];
	CLEANUP(freep)
	uint8_t *buf = NULL;
	CLEANUP(freep)
	uint8_t *bits = NULL;
	struct list *l = hidden != NULL ? hidden->next : m->rw->changes.next;
	uint64_t base = 0, rec_size, recs = 0;
	struct list *at;
	uint32_t j;
	int rc = 0;

	for (uint32_t x = 0; x < want->iod_nr; x++)
		if (__builtin_add_overflow(recs, want->iod_recxs[x].rx_nr, &recs))
			return -DER_OVERFLOW;
	if (hidden == NULL)
		rc = base_size(m, i, &base);
	rec_size = base;
	for (at = l; at != &m->rw->changes; at = at->next) {
		struct tx_change *c = list_entry(at, struct tx_change, link);

		for (j = 0; iod_next(c, m, &want->iod_name, &j); j++)
			if (c->iods[j].iod_size != 0)
				rec_size = c->iods[j].iod_size;
	}
	if (rc != 0 || rec_size == 0)
		return rc;
	m->sizes[i] = rec_size;
	if (recs > OBJ_IO_BYTES_MAX / rec_size)
		return m->io->size_only ? array_look(m, i) : -DER_REC2BIG;
	if (!m->io->size_only && m->io->sizes[i] < recs * rec_size) {
		m->too_big = true;
		return 0;
	}
	buf = mem_alloc(recs * rec_size);
	bits = mem_calloc(1, recs / 8 + 1);
	if (buf == NULL || bits == NULL)
		return -DER_NOMEM;
	if (base != 0 && base == rec_size)
		rc = array_base(m, i, rec_size, recs, buf, bits);
	for (at = l; rc == 0 && at != &m->rw->changes; at = at->next) {
		struct tx_change *c = list_entry(at, struct tx_change, link);

		for (j = 0; iod_next(c, m, &want->iod_name, &j); j++)
			if (c->iods[j].iod_type == DAOS_IOD_ARRAY)
				array_over(c, j, want, rec_size, buf, bits);
	}
	if (!bits_any(bits, recs)) {
		m->sizes[i] = 0;
		return rc;
	}
	return rc != 0 ? rc : akey_give(m, i, rec_size, buf, bits);
}

static int co_fn
akey_single(struct merge *m, uint32_t i, struct list *hidden)
{
	const struct obj_io *io = m->io;
	const struct tx_change *last = NULL;
	struct list *l = hidden != NULL ? hidden->next : m->rw->changes.next;
	CLEANUP(freep)
	uint8_t *buf = NULL;
	uint32_t j, last_j = 0;
	uint64_t size;

	for (; l != &m->rw->changes; l = l->next) {
		const struct tx_change *c = list_entry(l, struct tx_change, link);

		for (j = 0; iod_next(c, m, &io->iods[i].iod_name, &j); j++) {
			last = c;
			last_j = j;
		}
	}
	if (last == NULL)
		return hidden != NULL ? 0 : akey_plain(m, i);
	size = last->iods[last_j].iod_size;
	if (io->size_only && last->iods[last_j].iod_type == DAOS_IOD_ARRAY)
		size = 0;
	m->sizes[i] = size;
	if (size == 0 || io->size_only)
		return 0;
	if (io->sizes[i] < size) {
		m->too_big = true;
		return 0;
	}
	buf = mem_alloc(size);
	if (buf == NULL)
		return -DER_NOMEM;
	iov_to_buf(last->iov, (int)last->iov_nr, data_off(last->sizes, last_j), buf, size);
	iov_from_buf(io->iov, (int)io->iov_nr, data_off(io->sizes, i), buf, size);
	return piece_add(m, i, size, false);
}

static int co_fn
akey_merge(struct merge *m, uint32_t i)
{
	const daos_iod_t *iod = &m->io->iods[i];
	struct list *hidden = hidden_up_to(m, &iod->iod_name);

	if (iod->iod_type == DAOS_IOD_SINGLE)
		return akey_single(m, i, hidden);
	if (hidden != NULL)
		return akey_array(m, i, hidden);
	list_for_each_entry (change, struct tx_change, link, &m->rw->changes) {
		uint32_t j = 0;

		if (iod_next(change, m, &iod->iod_name, &j))
			return akey_array(m, i, NULL);
	}
	return akey_plain(m, i);
}

static void
merge_reply(struct merge *m)
{
	struct obj_io *io = m->io;
	struct obj_rw_rep rep = {
	    .epoch = m->rw->tx.epoch,
	    .iod_nr = io->iod_nr,
	    .sizes = m->sizes,
	    .piece_nr = io->size_only ? NULL : m->piece_nr,
	    .piece_len = m->pieces.p,
	    .recx_nr = io->want_recx ? m->recx_nr : NULL,
	    .recxs = m->recxs.p,
	};

	if (io->on_reply != NULL)
		io->on_reply(io, &rep);
}

static int co_fn
fetch_merged(struct op *op, struct obj *obj, struct obj_io *io)
{
	struct merge m = {
	    .op = op,
	    .rw = tx_rw_of(op),
	    .obj = obj,
	    .io = io,
	    .sizes = mem_calloc(io->iod_nr, sizeof(uint64_t)),
	    .piece_nr = mem_calloc(io->iod_nr, sizeof(uint32_t)),
	    .recx_nr = mem_calloc(io->iod_nr, sizeof(uint32_t)),
	};
	int rc = 0;

	if (m.sizes == NULL || m.piece_nr == NULL || m.recx_nr == NULL)
		rc = -DER_NOMEM;
	for (uint32_t i = 0; rc == 0 && i < io->iod_nr; i++)
		rc = akey_merge(&m, i);
	for (uint32_t i = 0; rc == 0 && i < io->iod_nr; i++)
		io->iods[i].iod_size = m.sizes[i];
	if (rc == 0 && m.too_big)
		rc = -DER_REC2BIG;
	if (rc == 0)
		merge_reply(&m);
	free(m.sizes);
	free(m.piece_nr);
	free(m.recx_nr);
	free(m.pieces.p);
	free(m.recxs.p);
	return rc;
}

int co_fn
tx_fetch(struct op *op, struct obj *obj, struct obj_io *io)
{
	int rc;

	if (!tx_changed(tx_rw_of(op), obj, io->dkey))
		return tx_fetch_base(op, obj, io);
	rc = tx_check_fetch(op, obj, io);
	return rc != 0 ? rc : fetch_merged(op, obj, io);
}
