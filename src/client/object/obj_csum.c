/*
 * Checksums of values on the client's side.
 *
 * An update computes them once, in the caller's memory, before the first attempt is sent; so what
 * is stored agrees with what the caller gave, or the server (or the next reader) notices. A fetch
 * compares what arrived before the caller gets to see it: small data in the message, larger data
 * where the engine put it, piece by piece while the rest is on its way. Over which bytes a checksum
 * goes is said in base/coding/csum.h; of a fetch over what is returned, holes left out; of an
 * update of an erasure-coded array over what its members store: see struct obj_sums. The pass that
 * computes the checksums of an update also computes its parity. In a long call, that pass and the
 * comparison of a fetch are jobs for the workers.
 */
#include "client/object/obj_csum.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/invariant.h"
#include "base/iov.h"
#include "base/mem.h"
#include "base/coding/stripe.h"
#include "runtime/workers.h"

/* For less, waking a worker costs as much as the checksums. */
constexpr uint64_t JOB_BYTES_MIN = 128 << 10;

static bool
sums_on(const struct cont *cont)
{
	return csum_len(cont->csum_type) != 0 && cont->csum_chunk >= CSUM_CHUNK_MIN;
}

static int
sums_begin(struct rw_sums *s, const struct cont *cont, const struct obj_io *io)
{
	*s = (struct rw_sums){.chunk = sums_on(cont) ? cont->csum_chunk : UINT32_MAX};
	s->is_job = workers_nr() > 0 && iov_total(io->iov, (int)io->iov_nr) >= JOB_BYTES_MIN;
	s->sum = s->sum_fixed;
	s->bytes = s->bytes_fixed;
	return sums_on(cont) ? csum_init(&s->csum, cont->csum_type) : 0;
}

static void co_fn
pass_run(const struct rw_sums *s, workers_fn_t fn, void *arg)
{
	if (s->is_job)
		workers_call(fn, arg);
	else
		fn(arg);
}

void
rw_sums_fini(struct rw_sums *s)
{
	if (s->sum != s->sum_fixed)
		free(s->sum);
	if (s->bytes != s->bytes_fixed)
		free(s->bytes);
	csum_fini(&s->csum);
	s->sum = NULL;
	s->bytes = NULL;
}

/* Number of checksums of an iod with records of this size. */
static uint64_t
iod_sums(const struct rw_sums *s, const daos_iod_t *iod, uint64_t rec_size)
{
	uint64_t recs = csum_chunk_recs(s->chunk, rec_size), nr = 0;
	uint32_t i;

	if (rec_size == 0)
		return 0;
	if (iod->iod_type == DAOS_IOD_SINGLE)
		return 1;
	for (i = 0; i < iod->iod_nr; i++)
		nr += csum_chunk_nr(iod->iod_recxs[i].rx_idx, iod->iod_recxs[i].rx_nr, recs);
	return nr;
}

/* Room for s->total bytes. */
static int
sums_room(struct rw_sums *s)
{
	if (s->total <= sizeof(s->sum_fixed))
		return 0;
	s->sum = mem_alloc(s->total);
	if (s->sum != NULL)
		return 0;
	s->sum = s->sum_fixed;
	return -DER_NOMEM;
}

/* --- update --- */

/* It walks an update twice: to count the checksums, and to compute them and the parity. */
struct maker {
	struct rw_sums *s;
	const struct obj *obj;
	const struct obj_io *io;
	const struct ec_layout *ec; /* p 0: not coded */
	const struct ec_code *code; /* NULL: the update has no parity */
	bool computes;
	uint64_t nr, parity_nr; /* the next checksums of data and of parity */
	struct iov_iter data_at;
	uint8_t *parity;  /* the next cell */
	uint8_t *scratch; /* for the cells that are short or in pieces */
	uint64_t scratch_bytes;
	bool scattered;
};

static uint8_t *
sum_at(const struct maker *m, uint64_t idx)
{
	return m->s->sum + idx * m->s->csum.len;
}

static void
make_one(struct maker *m, uint64_t bytes)
{
	if (m->computes && m->s->csum.len == 0)
		iov_iter_skip(&m->data_at, bytes);
	else if (m->computes)
		csum_iov(&m->s->csum, &m->data_at, bytes, sum_at(m, m->nr));
	m->nr++;
}

static void
make_extent(struct maker *m, const daos_recx_t *recx, uint64_t rec_size)
{
	uint64_t recs = csum_chunk_recs(m->s->chunk, rec_size);
	uint64_t pos = recx->rx_idx, end = pos + recx->rx_nr, next;

	if (!m->computes) {
		m->nr += csum_chunk_nr(pos, recx->rx_nr, recs);
		return;
	}
	for (; pos < end; pos = next) {
		next = MIN(csum_chunk_end(pos, recs), end);
		make_one(m, (next - pos) * rec_size);
	}
}

static struct stripe
stripe_begin(struct maker *m, uint64_t cell_bytes, bool needs_scratch)
{
	if (needs_scratch)
		m->scratch_bytes = MAX(m->scratch_bytes, cell_bytes * m->ec->k);
	return (struct stripe){.code = m->code,
			       .csum = &m->s->csum,
			       .k = m->ec->k,
			       .p = m->ec->p,
			       .cell_bytes = cell_bytes};
}

/* What a short cell lacks counts as zeros. */
static uint8_t *
data_cell_take(struct maker *m, uint32_t member, uint64_t cell_bytes, uint64_t bytes)
{
	struct iov_iter at = m->data_at;
	uint8_t *own;
	void *buf;
	size_t len;

	if (iov_iter_next(&at, bytes, &buf, &len) && len == cell_bytes) {
		m->data_at = at;
		return buf;
	}
	own = m->scratch + member * cell_bytes;
	iov_iter_read(&m->data_at, own, bytes);
	memset(own + bytes, 0, cell_bytes - bytes);
	return own;
}

/* Give a cell of so many bytes its memory, and the places of its checksums. */
static void
cell_place(struct maker *m, struct stripe *st, uint32_t member, uint64_t bytes, uint64_t sum_nr)
{
	uint64_t *next = member < st->k ? &m->nr : &m->parity_nr;
	struct stripe_cell *cell = &st->cells[member];

	*next += sum_nr;
	if (!m->computes)
		return;
	cell->sums = sum_at(m, *next - sum_nr);
	cell->sum_bytes = st->csum->len != 0 ? bytes : 0;
	if (member < st->k) {
		cell->buf = data_cell_take(m, member, st->cell_bytes, bytes);
	} else {
		cell->buf = m->parity;
		m->parity += st->cell_bytes;
	}
}

static void
make_stripe(struct maker *m, uint64_t first_rec, uint64_t rec_size)
{
	const struct ec_layout *ec = m->ec;
	uint64_t recs = csum_chunk_recs(m->s->chunk, rec_size);
	uint64_t parity_rec = ec_parity_recx(ec, first_rec / ec_stripe_rec(ec)).rx_idx;
	struct stripe st = stripe_begin(m, ec->cell_rec * rec_size, m->scattered);

	st.chunk_bytes = recs * rec_size;
	for (uint32_t n = 0; n < ec->k + ec->p; n++) {
		uint64_t idx = n < ec->k ? first_rec + (uint64_t)n * ec->cell_rec : parity_rec;

		st.cells[n].first_bytes = (csum_chunk_end(idx, recs) - idx) * rec_size;
		cell_place(m, &st, n, st.cell_bytes, csum_chunk_nr(idx, ec->cell_rec, recs));
	}
	if (m->computes)
		stripe_encode(&st);
}

static void
make_cells(struct maker *m, daos_recx_t left, uint64_t rec_size)
{
	uint64_t stripe_rec = ec_stripe_rec(m->ec);
	daos_recx_t cell;
	uint32_t member;

	while (left.rx_nr > 0) {
		if (m->code != NULL && left.rx_idx % stripe_rec == 0 && left.rx_nr >= stripe_rec) {
			make_stripe(m, left.rx_idx, rec_size);
			left.rx_idx += stripe_rec;
			left.rx_nr -= stripe_rec;
		} else if (ec_next_cell(m->ec, &left, &member, &cell)) {
			make_extent(m, &cell, rec_size);
		}
	}
}

/* A large single value is one stripe, with one checksum for each part. */
static void
make_parts(struct maker *m, uint64_t size)
{
	struct stripe st = stripe_begin(m, ec_part_max(m->ec, size), true);

	for (uint32_t n = 0; n < st.k + st.p; n++) {
		st.cells[n].first_bytes = st.cell_bytes;
		cell_place(m, &st, n, ec_part_bytes(m->ec, size, n), 1);
	}
	if (m->computes)
		stripe_encode(&st);
}

static void
make_iod(struct maker *m, const daos_iod_t *iod)
{
	if (iod->iod_size == 0)
		return;
	if (iod->iod_type == DAOS_IOD_SINGLE) {
		if (m->code != NULL && ec_single_cut(m->ec, iod->iod_size))
			make_parts(m, iod->iod_size);
		else
			make_one(m, iod->iod_size);
		return;
	}
	for (uint32_t i = 0; i < iod->iod_nr; i++) {
		if (m->ec->p > 0)
			make_cells(m, iod->iod_recxs[i], iod->iod_size);
		else
			make_extent(m, &iod->iod_recxs[i], iod->iod_size);
	}
}

static struct maker
maker_count(struct rw_sums *s, const struct obj *obj, const struct obj_io *io, uint32_t first,
	    uint32_t nr)
{
	struct maker m = {.s = s,
			  .obj = obj,
			  .io = io,
			  .ec = &obj->ec,
			  .code = io->parity_bytes > 0 ? obj->code : NULL,
			  .scattered = io->iov_nr > 2};

	for (uint32_t i = first; i < first + nr; i++)
		make_iod(&m, &io->iods[i]);
	return m;
}

uint64_t
rw_sums_bytes(const struct obj *obj, const struct obj_io *io)
{
	struct rw_sums s = {.chunk = obj->cont->csum_chunk};
	struct maker m = maker_count(&s, obj, io, 0, sums_on(obj->cont) ? io->iod_nr : 0);

	return (m.nr + m.parity_nr) * csum_len(obj->cont->csum_type);
}

/* In each iod the checksums of the parity follow those of all data. */
static void
make_all(void *arg)
{
	struct maker *m = arg;
	const struct obj_io *io = m->io;

	iov_iter_init(&m->data_at, io->iov, (int)io->iov_nr);
	m->parity = m->code != NULL ? io->iov[io->iov_nr - 1].iov_base : NULL;
	m->computes = true;
	m->nr = 0;
	for (uint32_t i = 0; i < io->iod_nr; i++) {
		uint64_t first = m->nr;

		m->parity_nr = first + maker_count(m->s, m->obj, io, i, 1).nr;
		make_iod(m, &io->iods[i]);
		m->nr = m->parity_nr;
		m->s->bytes[i] = (uint32_t)((m->nr - first) * m->s->csum.len);
	}
	assert(m->nr * m->s->csum.len == m->s->total);
	/* Every whole stripe has got its parity, and nothing else has. */
	INVARIANT(m->code == NULL ||
		  m->parity == (uint8_t *)io->iov[io->iov_nr - 1].iov_base + io->parity_bytes);
}

int co_fn
rw_sums_make(struct rw_sums *s, const struct obj *obj, const struct obj_io *io)
{
	struct maker m;
	uint64_t total;
	int rc = sums_begin(s, obj->cont, io);

	if (rc != 0 || (s->csum.len == 0 && io->parity_bytes == 0))
		return rc;
	if (io->iod_nr > RW_SUMS_IOD_FIXED) {
		s->bytes = mem_calloc(io->iod_nr, sizeof(*s->bytes));
		if (s->bytes == NULL)
			return -DER_NOMEM;
	}
	m = maker_count(s, obj, io, 0, io->iod_nr);
	total = (m.nr + m.parity_nr) * s->csum.len;
	if (total > OBJ_SUMS_MAX)
		return -DER_OVERFLOW;
	s->total = (uint32_t)total;
	s->in_bulk = total > OBJ_SUMS_INLINE_MAX;
	rc = sums_room(s);
	if (rc != 0)
		return rc;
	if (m.scratch_bytes > 0 && (m.scratch = mem_alloc(m.scratch_bytes)) == NULL)
		return -DER_NOMEM;
	pass_run(s, make_all, &m);
	free(m.scratch);
	return 0;
}

/* --- fetch --- */

/* At most so many come for an iod. Of an array of unknown record size only the room is known. */
static uint64_t
iod_expect(const struct rw_sums *s, const daos_iod_t *iod, uint64_t room)
{
	if (iod->iod_type == DAOS_IOD_SINGLE)
		return 1;
	if (iod->iod_size != DAOS_REC_ANY)
		return iod_sums(s, iod, iod->iod_size);
	/* a chunk has at least half of its bytes, or one record that is larger */
	return room / (s->chunk / 2) + 2ull * iod->iod_nr;
}

int
rw_sums_expect(struct rw_sums *s, const struct cont *cont, const struct obj_io *io)
{
	uint64_t nr = 0, total;
	uint32_t i;
	int rc;

	rc = sums_begin(s, cont, io);
	if (rc != 0 || s->csum.len == 0)
		return rc;
	for (i = 0; i < io->iod_nr; i++)
		nr += iod_expect(s, &io->iods[i], io->sizes[i]);
	total = nr * s->csum.len;
	if (total > OBJ_SUMS_MAX)
		return -DER_OVERFLOW;
	s->in_bulk = total > OBJ_SUMS_INLINE_MAX;
	if (!s->in_bulk)
		return 0;
	s->total = (uint32_t)total;
	return sums_room(s);
}

/* The next chunk; none: left is 0. */
static void
live_next(struct rw_sums *s)
{
	struct rw_live *l = &s->live;
	uint64_t recs = csum_chunk_recs(s->chunk, l->rec_size), pos = l->next, end;

	while (l->recx_nr > 0 && pos == l->recx->rx_idx + l->recx->rx_nr) {
		l->recx++;
		pos = --l->recx_nr > 0 ? l->recx->rx_idx : 0;
	}
	l->left = 0;
	if (l->recx_nr == 0)
		return;
	end = l->recx->rx_idx + l->recx->rx_nr;
	l->next = csum_chunk_end(pos, recs);
	if (l->next > end)
		l->next = end;
	l->left = (l->next - pos) * l->rec_size;
	csum_begin(&s->csum);
}

void
rw_sums_arrived(struct rw_sums *s, const void *buf, size_t len)
{
	struct rw_live *l = &s->live;
	const uint8_t *p = buf;

	while (l->rec_size != 0 && len > 0) {
		void *at = NULL;
		size_t n;

		if (!iov_iter_next(&l->at, len < l->left ? len : l->left, &at, &n) || at != p) {
			l->nr = 0;
			l->left = 0;
			return;
		}
		csum_update(&s->csum, p, n);
		p += n;
		len -= n;
		l->left -= n;
		if (l->left == 0) {
			csum_end(&s->csum, s->sum + (uint64_t)l->nr++ * s->csum.len);
			live_next(s);
		}
	}
}

void
rw_sums_follow(struct rw_sums *s, const struct obj_io *io, const struct iovec *iov, uint32_t iov_nr)
{
	const daos_iod_t *iod = io->iods;
	uint64_t total;

	s->live = (struct rw_live){0};
	if (s->csum.len == 0 || s->in_bulk || s->is_job || io->iod_nr != 1 ||
	    iod->iod_type != DAOS_IOD_ARRAY || iod->iod_size == DAOS_REC_ANY)
		return;
	total = iod_sums(s, iod, iod->iod_size) * s->csum.len;
	if (s->total == 0) {
		s->total = (uint32_t)total;
		if (sums_room(s) != 0)
			s->total = 0;
	}
	if (s->total < total)
		return; /* no memory: they are taken at the end */
	s->live.recx = iod->iod_recxs;
	s->live.recx_nr = iod->iod_nr;
	s->live.rec_size = iod->iod_size;
	s->live.next = iod->iod_recxs[0].rx_idx;
	iov_iter_init(&s->live.at, iov, (int)iov_nr);
	live_next(s);
}

/* The data of an iod in the order of its records, as pieces of data and holes. */
struct answer {
	struct iov_iter it;
	bool inl;              /* holes take no room in it */
	const uint64_t *piece; /* the current one, and how much of it is behind us */
	uint32_t piece_nr;
	uint64_t used;
};

/* Are the next bytes data, without a hole? */
static bool
answer_whole(const struct answer *a, uint64_t bytes)
{
	return a->piece_nr > 0 && (*a->piece & OBJ_PIECE_HOLE) == 0 && *a->piece - a->used >= bytes;
}

/* Step over bytes, with the checksum of what is there (csum NULL: without). False: there is no
 * data, only holes. */
static bool
answer_sum(struct csum *csum, struct answer *a, uint64_t bytes, uint8_t *ret_sum)
{
	bool any = false;

	while (bytes > 0 && a->piece_nr > 0) {
		bool hole = (*a->piece & OBJ_PIECE_HOLE) != 0;
		uint64_t len = (*a->piece & ~OBJ_PIECE_HOLE) - a->used;
		uint64_t n = len < bytes ? len : bytes, left = n;
		void *p;
		size_t part;

		if (hole ? !a->inl : csum == NULL)
			iov_iter_skip(&a->it, n);
		if (csum != NULL && !hole && !any)
			csum_begin(csum);
		any = any || !hole;
		while (csum != NULL && !hole && left > 0 &&
		       iov_iter_next(&a->it, left, &p, &part)) {
			csum_update(csum, p, part);
			left -= part;
		}
		bytes -= n;
		a->used += n;
		if (n == len) {
			a->piece++;
			a->piece_nr--;
			a->used = 0;
		}
	}
	if (csum != NULL && any)
		csum_end(csum, ret_sum);
	return any;
}

/* The n-th chunk's data against its checksum; nothing but a hole needs none. */
static bool
chunk_agrees(struct rw_sums *s, struct answer *a, uint64_t n, uint64_t bytes, const uint8_t *sum)
{
	static const uint8_t left_out[CSUM_LEN_MAX];
	uint8_t got[CSUM_LEN_MAX];

	if (obj_sums_in_packet(s->csum.type, !a->inl) && memcmp(sum, left_out, s->csum.len) == 0) {
		answer_sum(NULL, a, bytes, NULL);
		return true;
	}
	if (n < s->live.nr && answer_whole(a, bytes)) {
		answer_sum(NULL, a, bytes, NULL);
		return memcmp(s->sum + n * s->csum.len, sum, s->csum.len) == 0;
	}
	return !answer_sum(&s->csum, a, bytes, got) || memcmp(got, sum, s->csum.len) == 0;
}

static bool
iod_agrees(struct rw_sums *s, const daos_iod_t *iod, uint64_t rec_size, struct answer *a,
	   const uint8_t *sum)
{
	uint64_t recs = csum_chunk_recs(s->chunk, rec_size), n = 0;
	uint32_t i;

	if (iod->iod_type == DAOS_IOD_SINGLE)
		return chunk_agrees(s, a, 0, rec_size, sum);
	for (i = 0; i < iod->iod_nr; i++) {
		uint64_t pos = iod->iod_recxs[i].rx_idx, end = pos + iod->iod_recxs[i].rx_nr, next;

		for (; pos < end; pos = next, sum += s->csum.len) {
			next = csum_chunk_end(pos, recs);
			if (next > end)
				next = end;
			if (!chunk_agrees(s, a, n++, (next - pos) * rec_size, sum))
				return false;
		}
	}
	return true;
}

/* Bytes of checksums that belong to what is returned. */
static uint64_t
iod_wanted(const struct rw_sums *s, const daos_iod_t *iod, uint64_t rec_size, uint32_t piece_nr)
{
	if (iod->iod_type == DAOS_IOD_SINGLE && piece_nr == 0)
		return 0;
	return iod_sums(s, iod, rec_size) * s->csum.len;
}

static bool
iods_agree(struct rw_sums *s, const struct obj_io *io, const struct obj_rw_rep *rep,
	   const struct iovec *iov, uint32_t iov_nr)
{
	struct iovec inl = {.iov_base = (void *)rep->inl, .iov_len = rep->inl_len};
	const uint8_t *sum = rep->sums.in_bulk ? s->sum : rep->sums.sum;
	struct answer a = {.inl = iov == NULL, .piece = rep->piece_len};
	uint64_t base = 0;
	uint32_t i, j;

	if (rep->sums.in_bulk && (!s->in_bulk || rep->sums.total > s->total))
		return false;
	iov_iter_init(&a.it, &inl, 1);
	if (iov == NULL || rep->sizes[0] != s->live.rec_size)
		s->live.nr = 0; /* of another grid */
	for (i = 0; i < io->iod_nr; i++) {
		uint64_t rec_size = rep->sizes[i] != 0 ? rep->sizes[i] : io->iods[i].iod_size;
		const uint64_t *next = a.piece;
		uint64_t len = 0;

		a.piece_nr = rep->piece_nr[i];
		a.used = 0;
		for (j = 0; j < rep->piece_nr[i]; j++)
			len += *next++ & ~OBJ_PIECE_HOLE;
		if (iov != NULL) {
			iov_iter_init(&a.it, iov, (int)iov_nr);
			iov_iter_skip(&a.it, base);
		}
		if (len > 0 && rec_size != 0) {
			if (rep->sums.bytes[i] !=
				iod_wanted(s, &io->iods[i], rec_size, rep->piece_nr[i]) ||
			    !iod_agrees(s, &io->iods[i], rec_size, &a, sum))
				return false;
		}
		a.piece = next;
		base += io->sizes[i];
		sum += rep->sums.bytes[i];
	}
	return true;
}

struct comparison {
	struct rw_sums *s;
	const struct obj_io *io;
	const struct obj_rw_rep *rep;
	const struct iovec *iov;
	uint32_t iov_nr;
	bool agrees;
};

static void
compare(void *arg)
{
	struct comparison *c = arg;

	c->agrees = iods_agree(c->s, c->io, c->rep, c->iov, c->iov_nr);
}

bool co_fn
rw_sums_agree(struct rw_sums *s, const struct obj_io *io, const struct obj_rw_rep *rep,
	      const struct iovec *iov, uint32_t iov_nr)
{
	struct comparison c = {s, io, rep, iov, iov_nr, .agrees = true};

	if (s->csum.len != 0 && rep->sums.bytes != NULL && rep->piece_nr != NULL)
		pass_run(s, compare, &c);
	return c.agrees;
}
