/*
 * Checksums that came with an update of an erasure-coded object (struct obj_sums), looked at by the
 * leader before it gives each member its part of them: are there as many as there should be, and,
 * where the container asks for it, do they agree with the data? What does not must be sent again by
 * the client, who is told so; members only say no.
 */
#define LOG_FACILITY "object"

#include <string.h>

#include <daos_errno.h>

#include "base/coding/csum.h"
#include "base/log.h"
#include "cluster/map/ec_layout.h"
#include "server/ec/request/obj_ec.h"

enum { TURN_BYTES = 4 << 20 }; /* summed up between two yields, about */

struct check {
	const struct ec_layout *ec;
	const struct vos_cont_conf *conf;
	struct csum csum;
	const uint8_t *sum; /* of the iod: the next one */
	uint64_t left;      /* bytes of them */
	const uint8_t *data, *parity;
	uint64_t turn;
	bool only_count;
};

/* The next `bytes` of data, under the next checksum. */
static int co_fn
check_one(struct check *c, const uint8_t **data, uint64_t bytes)
{
	uint8_t got[CSUM_LEN_MAX];

	if (c->left < c->csum.len)
		return -DER_INVAL;
	if (!c->only_count) {
		csum_buf(&c->csum, *data, bytes, got);
		if (memcmp(got, c->sum, c->csum.len) != 0)
			return -DER_CSUM;
		c->turn += bytes;
	}
	if (c->turn >= TURN_BYTES) {
		co_yield();
		c->turn = 0;
	}
	*data += bytes;
	c->sum += c->csum.len;
	c->left -= c->csum.len;
	return 0;
}

static int co_fn
check_extent(struct check *c, const daos_recx_t *recx, uint64_t rec_size, const uint8_t **data)
{
	uint64_t recs = csum_chunk_recs(c->conf->csum_chunk, rec_size);
	uint64_t pos = recx->rx_idx, end = pos + recx->rx_nr, next;
	int rc = 0;

	for (; rc == 0 && pos < end; pos = next) {
		next = csum_chunk_end(pos, recs);
		if (next > end)
			next = end;
		rc = check_one(c, data, (next - pos) * rec_size);
	}
	return rc;
}

static int co_fn
check_single(struct check *c, const daos_iod_t *iod, bool parity)
{
	int rc = 0;

	if (!parity || !ec_single_cut(c->ec, iod->iod_size))
		return check_one(c, &c->data, iod->iod_size);
	for (uint32_t n = 0; rc == 0 && n < c->ec->k + c->ec->p; n++)
		rc = check_one(c, ec_is_parity(c->ec, n) ? &c->parity : &c->data,
			       ec_part_bytes(c->ec, iod->iod_size, n));
	return rc;
}

static int co_fn
check_array(struct check *c, const daos_iod_t *iod, bool parity)
{
	daos_recx_t cell;
	uint32_t member;
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < iod->iod_nr; i++) {
		daos_recx_t left = iod->iod_recxs[i];

		while (rc == 0 && ec_next_cell(c->ec, &left, &member, &cell))
			rc = check_extent(c, &cell, iod->iod_size, &c->data);
	}
	for (uint32_t i = 0; rc == 0 && parity && i < iod->iod_nr; i++) {
		uint64_t first, nr = ec_whole_stripes(c->ec, &iod->iod_recxs[i], &first);

		for (uint64_t n = 0; rc == 0 && n < nr * c->ec->p; n++) {
			cell = ec_parity_recx(c->ec, first + n / c->ec->p);
			rc = check_extent(c, &cell, iod->iod_size, &c->parity);
		}
	}
	return rc;
}

int co_fn
obj_ec_sums_check(const struct ec_layout *ec, const struct vos_cont_conf *conf,
		  const struct obj_rw *m, const struct obj_sums_in *sums, const uint8_t *data,
		  uint64_t data_bytes, bool only_count)
{
	struct check c = {.ec = ec,
			  .conf = conf,
			  .data = data,
			  .parity = data + data_bytes,
			  .only_count = only_count};
	int rc = csum_init(&c.csum, conf->csum_type);

	for (uint32_t i = 0; rc == 0 && i < m->iod_nr; i++) {
		const daos_iod_t *iod = &m->iods[i];

		c.sum = sums->iods[i].sum;
		c.left = sums->iods[i].bytes;
		if (iod->iod_size != 0)
			rc = iod->iod_type == DAOS_IOD_SINGLE
				 ? check_single(&c, iod, m->rw_flags & OBJ_RW_PARITY)
				 : check_array(&c, iod, m->rw_flags & OBJ_RW_PARITY);
		if (rc == 0 && c.left != 0)
			rc = -DER_INVAL;
	}
	csum_fini(&c.csum);
	if (rc == -DER_CSUM)
		log_every(1000, LOG_LVL_WARN, "object %016lx.%016lx: an update arrived damaged",
			  m->head.oid.hi, m->head.oid.lo);
	return rc;
}
