/*
 * Fetches of what lost members of an erasure-coded group keep, asked of a parity member
 * (OBJ_RW_RECONSTRUCT): server/ec finds the records, here they become a reply like that of any
 * fetch. Its checksums are made here, of what was computed from records that agreed with theirs:
 * those of the writer are with the members that are lost.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>

#include <daos_errno.h>

#include "base/coding/csum.h"
#include "base/mem.h"
#include "server/cont/cont_snaps.h"
#include "server/ec/ec_svc.h"
#include "server/ec/request/obj_ec.h"

enum { TRIES_MAX = 4 };

/* The answer to each iod, and what is made of them. */
struct answer {
	struct ec_data *data;
	struct obj_rw_rep rep;
	uint32_t piece_nr;
	struct iovec *iov; /* iov[0] is for the encoded reply */
	uint32_t iov_nr;
	uint64_t data_bytes;
	uint8_t *sum;        /* rep.sums: they, */
	uint32_t *sum_bytes; /* and those of each iod */
};

static void
answer_fini(struct answer *a, uint32_t iod_nr)
{
	for (uint32_t i = 0; a->data != NULL && i < iod_nr; i++)
		ec_data_fini(&a->data[i]);
	free(a->data);
	free(a->rep.sizes);
	free(a->rep.piece_nr);
	free(a->rep.piece_len);
	free(a->rep.recx_nr);
	free(a->rep.recxs);
	free(a->iov);
	free(a->sum);
	free(a->sum_bytes);
}

/* Whom not to ask. Who repairs something has found just that damaged. A client names whom it could
 * not reach; some may be there all the same, which is found out when it depends on them: at once,
 * if they are more than the class bears. Who is only damaged somewhere can be asked for the rest.
 */
static uint32_t
not_to_ask(struct ec_bound *b, const struct obj_rw *m, bool repair)
{
	uint32_t lost = m->members | b->away;

	if (repair)
		return lost;
	if ((m->rw_flags & OBJ_RW_DAMAGED) != 0 || __builtin_popcount(lost) > (int)b->g.l.p)
		return b->away;
	b->g.silent = lost & ~b->away;
	return lost;
}

static int co_fn
find_at(const struct ec_bound *b, const struct obj_rw *m, uint64_t epoch, uint32_t lost,
	struct ec_data *data)
{
	/* with so many away nothing is lost, but it cannot be had now */
	int rc = __builtin_popcount(b->away) > (int)b->g.l.p && (lost & 1u << b->g.me) == 0
		     ? -DER_AGAIN
		     : 0;

	for (uint32_t i = 0; rc == 0 && i < m->iod_nr; i++) {
		const daos_iod_t *iod = &m->iods[i];
		struct ec_key key = {.dkey = &m->dkey, .akey = &iod->iod_name};

		rc = ec_read(&b->g, &key, iod->iod_recxs, iod->iod_nr, epoch, lost, &data[i]);
	}
	return rc;
}

/* Of the latest state: at an epoch of now, and at a later one when that was overtaken. */
static int co_fn
find(struct obj_svc *svc, struct ec_bound *b, const struct obj_rw *m, uint32_t lost,
     struct answer *a)
{
	uint64_t epoch = m->head.epoch;
	int rc = -DER_AGAIN;

	b->g.fixed = obj_read_fixed(&m->head);
	b->g.fleeting = !b->g.fixed || !cont_snaps_has(b->cont, epoch);
	if (b->g.fixed) {
		a->rep.epoch = epoch;
		return find_at(b, m, epoch, lost, a->data);
	}
	for (int n = 0; n < TRIES_MAX && (rc == -DER_AGAIN || rc == -DER_TX_RESTART); n++) {
		for (uint32_t i = 0; i < m->iod_nr; i++)
			ec_data_fini(&a->data[i]);
		rc = obj_epoch_next(svc, &epoch);
		if (rc != 0)
			return rc;
		a->rep.epoch = epoch;
		rc = find_at(b, m, epoch, lost, a->data);
	}
	return rc == -DER_TX_RESTART ? -DER_AGAIN : rc;
}

/* Sizes, pieces and extents. */
static int
describe(const struct obj_rw *m, struct answer *a)
{
	uint32_t runs = 0, recxs = 0;
	bool too_big = false;

	for (uint32_t i = 0; i < m->iod_nr; i++)
		runs += a->data[i].nr;
	a->rep.iod_nr = m->iod_nr;
	a->rep.sizes = mem_calloc(m->iod_nr, sizeof(*a->rep.sizes));
	a->rep.piece_nr = mem_calloc(m->iod_nr, sizeof(*a->rep.piece_nr));
	a->rep.piece_len = mem_calloc(runs + 1, sizeof(*a->rep.piece_len));
	a->iov = mem_calloc(runs + 1, sizeof(*a->iov));
	a->iov_nr = 1;
	if (m->rw_flags & OBJ_RW_RECX) {
		a->rep.recx_nr = mem_calloc(m->iod_nr, sizeof(*a->rep.recx_nr));
		a->rep.recxs = mem_calloc(runs + 1, sizeof(*a->rep.recxs));
		if (a->rep.recx_nr == NULL || a->rep.recxs == NULL)
			return -DER_NOMEM;
	}
	if (a->rep.sizes == NULL || a->rep.piece_nr == NULL || a->rep.piece_len == NULL ||
	    a->iov == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < m->iod_nr; i++) {
		const struct ec_data *d = &a->data[i];
		uint64_t total = 0;

		a->rep.sizes[i] = d->rec_size;
		for (uint32_t r = 0; r < d->nr; r++) {
			const struct ec_run *run = &d->run[r];
			uint64_t len = run->recx.rx_nr * d->rec_size;
			uint64_t mark = run->data == NULL ? OBJ_PIECE_HOLE : 0;
			uint64_t *last =
			    a->rep.piece_nr[i] > 0 ? &a->rep.piece_len[a->piece_nr - 1] : NULL;

			if (a->rep.recx_nr != NULL && run->data != NULL) {
				a->rep.recxs[recxs++] = run->recx;
				a->rep.recx_nr[i]++;
			}
			if (len == 0)
				continue;
			total += len;
			if (run->data != NULL) {
				a->data_bytes += len;
				a->iov[a->iov_nr++] =
				    (struct iovec){.iov_base = run->data, .iov_len = len};
			}
			if (last != NULL && (*last & OBJ_PIECE_HOLE) == mark) {
				*last += len;
				continue;
			}
			a->rep.piece_len[a->piece_nr++] = len | mark;
			a->rep.piece_nr[i]++;
		}
		if (!(m->rw_flags & OBJ_RW_SIZE_ONLY) && total > m->data_sizes[i])
			too_big = true;
	}
	return too_big ? -DER_REC2BIG : 0;
}

/* --- checksums --- */

/* A walk over what was found, run by run. */
struct walk {
	const struct ec_data *d;
	uint32_t run;
	uint64_t at; /* records of the run that are behind us */
};

/* The next records: their checksum, holes left out (nothing but holes: zeros). */
static void
sum_records(struct csum *csum, struct walk *w, uint64_t nr, uint8_t *ret_sum)
{
	bool any = false;

	csum_begin(csum);
	while (nr > 0 && w->run < w->d->nr) {
		const struct ec_run *run = &w->d->run[w->run];
		uint64_t left = run->recx.rx_nr - w->at, n = left < nr ? left : nr;

		if (run->data != NULL) {
			csum_update(csum, run->data + w->at * w->d->rec_size, n * w->d->rec_size);
			any = true;
		}
		nr -= n;
		w->at += n;
		if (n == left) {
			w->run++;
			w->at = 0;
		}
	}
	if (any)
		csum_end(csum, ret_sum);
}

/* Those of an iod; sum NULL: only how many. */
static uint64_t
sum_iod(struct csum *csum, uint32_t chunk, const daos_iod_t *iod, const struct ec_data *d,
	uint8_t *sum)
{
	uint64_t recs = csum_chunk_recs(chunk, d->rec_size), nr = 0;
	struct walk w = {.d = d};

	for (uint32_t i = 0; d->rec_size != 0 && i < iod->iod_nr; i++) {
		uint64_t pos = iod->iod_recxs[i].rx_idx, end = pos + iod->iod_recxs[i].rx_nr, next;

		nr += csum_chunk_nr(pos, end - pos, recs);
		for (; sum != NULL && pos < end; pos = next, sum += csum->len) {
			next = csum_chunk_end(pos, recs);
			if (next > end)
				next = end;
			sum_records(csum, &w, next - pos, sum);
		}
	}
	return nr;
}

static int
sum_all(const struct obj_rw *m, struct csum *csum, uint32_t chunk, struct answer *a)
{
	uint64_t total = 0;
	uint8_t *sum;

	a->sum_bytes = mem_calloc(m->iod_nr, sizeof(*a->sum_bytes));
	if (a->sum_bytes == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < m->iod_nr; i++) {
		uint64_t nr = sum_iod(csum, chunk, &m->iods[i], &a->data[i], NULL);

		total += nr * csum->len;
		if (total > OBJ_SUMS_MAX)
			return -DER_OVERFLOW;
		a->sum_bytes[i] = (uint32_t)(nr * csum->len);
	}
	if (total == 0)
		return 0;
	sum = a->sum = mem_calloc(total, 1);
	if (sum == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < m->iod_nr; i++) {
		(void)sum_iod(csum, chunk, &m->iods[i], &a->data[i], sum);
		sum += a->sum_bytes[i];
	}
	a->rep.sums = (struct obj_sums){.bytes = a->sum_bytes,
					.total = (uint32_t)total,
					.in_bulk = total > OBJ_SUMS_INLINE_MAX,
					.sum = a->sum};
	return a->rep.sums.in_bulk && total > m->sums_room ? -DER_OVERFLOW : 0;
}

static int
add_sums(const struct obj_rw *m, const struct vos_cont *vos, struct answer *a)
{
	struct vos_cont_conf conf;
	struct csum csum;
	int rc;

	vos_cont_conf_get(vos, &conf);
	if (csum_len(conf.csum_type) == 0 || obj_sums_stored_suffice(m, vos))
		return 0;
	rc = csum_init(&csum, conf.csum_type);
	if (rc == 0)
		rc = sum_all(m, &csum, conf.csum_chunk, a);
	csum_fini(&csum);
	return rc;
}

static int co_fn
push(struct rpc_in *in, const struct obj_rw *m, const struct answer *a)
{
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	uint64_t room = 0;
	int rc = 0;

	for (uint32_t i = 0; i < m->iod_nr; i++) {
		const struct ec_data *d = &a->data[i];
		uint64_t off = room;

		for (uint32_t r = 0; rc == 0 && r < d->nr; r++) {
			struct iovec iov = {.iov_base = d->run[r].data,
					    .iov_len = d->run[r].recx.rx_nr * d->rec_size};

			if (iov.iov_base != NULL)
				rc = rpc_bulk_push(in, &desc, off, &iov, 1, in->deadline_ns);
			off += iov.iov_len;
		}
		room += m->data_sizes[i];
	}
	return rc;
}

static int
check(const struct obj_rw *m)
{
	if (!obj_is_ec(m->head.oid) || m->members == 0 || m->head.flags != 0)
		return -DER_INVAL;
	for (uint32_t i = 0; i < m->iod_nr; i++)
		if (m->iods[i].iod_type != DAOS_IOD_ARRAY)
			return -DER_INVAL; /* parity members have them whole: asked for plainly */
	return 0;
}

void co_fn
obj_ec_fetch_serve(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m,
		   struct cont_shard *cont)
{
	bool plain = m->rw_flags & OBJ_RW_SIZE_ONLY, inl;
	struct answer a = {0};
	struct ec_bound b;
	struct codec_wr wr;
	bool bound = false;
	int rc = check(m);

	a.data = mem_calloc(m->iod_nr, sizeof(*a.data));
	if (rc == 0 && a.data == NULL)
		rc = -DER_NOMEM;
	if (rc == 0)
		rc = ec_bind(svc->ec, cont, m->head.oid, m->head.shard, in->deadline_ns, &b);
	bound = rc == 0;
	if (rc == 0 && obj_of_remains(in)) /* replicas only */
		rc = find(svc, &b, m, (1u << (b.g.l.k + b.g.l.p)) - 1, &a);
	else if (rc == 0)
		rc = find(svc, &b, m, not_to_ask(&b, m, in->opc == OPC_OBJ_COPY), &a);
	else if (rc == -DER_NONEXIST) /* nothing was ever written */
		rc = 0;
	/* by a map that did not know who is back */
	if (bound && rc == -DER_DATA_LOSS &&
	    (b.map_ver < cont->pool->map_ver || b.map_ver < in->map_ver))
		rc = -DER_AGAIN;
	if (rc == 0)
		rc = describe(m, &a);
	if (rc == 0 && obj_of_remains(in))
		rc = obj_remains_check(m, a.rep.piece_nr, a.rep.piece_len);
	plain = plain || rc == -DER_REC2BIG;
	if (rc == 0 && !plain && bound && (m->rw_flags & OBJ_RW_SUMS))
		rc = add_sums(m, b.g.vos, &a);
	if (rc == 0 && !plain && (m->rw_flags & OBJ_RW_BULK))
		rc = push(in, m, &a);
	if (rc == 0 && !plain)
		rc = obj_sums_push(in, m, &a.rep.sums);
	inl = rc == 0 && !plain && !(m->rw_flags & OBJ_RW_BULK);
	if (inl && a.data_bytes > OBJ_INLINE_MAX)
		rc = -DER_INVAL; /* such a client must name a bulk */
	rc = obj_read_damaged(svc, cont, &m->head, rc);
	if (rc != 0 && rc != -DER_REC2BIG) {
		obj_reply(svc, in, cont, rc, NULL, 0);
		answer_fini(&a, m->iod_nr);
		return;
	}
	if (plain) {
		free(a.rep.piece_nr);
		free(a.rep.piece_len);
		a.rep.piece_nr = NULL;
		a.rep.piece_len = NULL;
	}
	if (inl)
		a.rep.inl_len = (uint32_t)a.data_bytes;
	codec_wr_init(&wr, RPC_INLINE_MAX);
	obj_rw_rep_encode(&wr, &a.rep);
	if (codec_wr_err(&wr) != 0 || wr.len + a.rep.inl_len > RPC_INLINE_MAX) {
		obj_reply(svc, in, cont, -DER_OVERFLOW, NULL, 0);
	} else {
		a.iov[0] = (struct iovec){.iov_base = wr.base, .iov_len = wr.len};
		obj_reply(svc, in, cont, rc, a.iov, inl ? a.iov_nr : 1);
	}
	if (rc == 0)
		obj_count_bytes(in, cont, a.data_bytes);
	codec_wr_fini(&wr);
	answer_fini(&a, m->iod_nr);
}
