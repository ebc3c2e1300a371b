/*
 * What every member does for the others: give its records as they were at an epoch, hold cells and
 * let go of old ones.
 *
 * Histories are not complete at old epochs: other things of the container were dropped since. So
 * cells are read as what is kept of that epoch; that they are kept is what versions that are held
 * are for, and whoever combines cells looks afterwards whether the parity was still in force
 * (ec_gather.c).
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_internal.h"

#include "store/vos/vos_pin.h"

enum { ROUNDS_MAX = 16, IGNORE_MAX = 64 };

/* Intents in the way: have them decided. 0: look again. */
static int co_fn
have_decided(const struct ec_ops *ops, void *arg, const struct vos_conflict *conflict,
	     uint32_t *rounds)
{
	struct vos_dtx_id ignore[IGNORE_MAX];
	uint32_t nr = 0;
	int rc;

	if (++*rounds > ROUNDS_MAX)
		return -DER_AGAIN;
	rc = ops->settle(arg, conflict, ignore, &nr);
	return rc != 0 ? rc : nr > 0 ? -DER_AGAIN : 0;
}

/* size: of a record or single value; len: bytes in all. */
static int co_fn
read_once(struct vos_cont *vos, const struct vos_io *io, uint64_t size, uint64_t len, uint8_t *buf)
{
	const struct iovec *iov;
	struct vos_fetch *f;
	uint64_t done = 0;
	uint32_t nr, i;
	int rc;

	rc = vos_fetch_begin(vos, io, VOS_FETCH_VERSION | VOS_FETCH_EXACT | VOS_FETCH_PART, &f);
	if (rc != 0)
		return rc;
	if (vos_fetch_size(f, 0) != size)
		rc = -DER_NONEXIST;
	iov = vos_fetch_iov(f, 0, &nr);
	for (i = 0; rc == 0 && i < nr; i++) {
		if (iov[i].iov_base == NULL || iov[i].iov_len > len - done) {
			rc = -DER_NONEXIST;
			break;
		}
		memcpy(buf + done, iov[i].iov_base, iov[i].iov_len);
		done += iov[i].iov_len;
	}
	if (rc == 0 && done != len)
		rc = -DER_NONEXIST;
	vos_fetch_end(f);
	return rc;
}

/* The same with nothing undecided about it. io->order is set here. */
static int co_fn
read_decided(struct vos_cont *vos, struct vos_io *io, uint64_t size, uint64_t len, uint8_t *buf,
	     const struct ec_ops *ops, void *arg)
{
	struct vos_conflict conflict = {0};
	struct vos_order order = {.flags = ops == NULL ? VOS_ORDER_IGNORE : 0,
				  .conflict = &conflict};
	const daos_iod_t *iod = &io->iods[0];
	struct vos_range range = {.oid = io->oid, .dkey = io->dkey, .akey = &iod->iod_name};
	uint32_t rounds = 0;
	int rc;

	io->order = &order;
	if (iod->iod_type == DAOS_IOD_ARRAY)
		range.recx = iod->iod_recxs[0];
	do {
		rc = range.recx.rx_idx >= EC_PARITY_BIT
			 ? vos_written_at(vos, &range, io->epoch, &order)
			 : 0;
		if (rc == 0)
			rc = read_once(vos, io, size, len, buf);
		if (rc != -DER_INPROGRESS)
			break;
		rc = have_decided(ops, arg, &conflict, &rounds);
	} while (rc == 0);
	io->order = NULL;
	return rc;
}

int co_fn
ec_local_read(struct vos_cont *vos, const struct vos_oid *oid, const struct ec_key *key,
	      const daos_recx_t *recx, uint64_t epoch, uint32_t rec_size, uint8_t *buf,
	      const struct ec_ops *ops, void *arg)
{
	daos_recx_t one = *recx;
	daos_iod_t iod = {
	    .iod_name = *key->akey, .iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_recxs = &one};
	struct vos_io io = {
	    .oid = *oid, .epoch = epoch, .dkey = key->dkey, .iods = &iod, .iod_nr = 1};

	if (rec_size == 0 || recx->rx_nr == 0 || epoch == 0 || epoch == UINT64_MAX)
		return -DER_INVAL;
	return read_decided(vos, &io, rec_size, recx->rx_nr * rec_size, buf, ops, arg);
}

int co_fn
ec_local_part(struct vos_cont *vos, const struct vos_oid *oid, const struct ec_key *key,
	      uint64_t epoch, uint32_t whole, uint32_t len, uint8_t *buf, const struct ec_ops *ops,
	      void *arg)
{
	daos_iod_t iod = {.iod_name = *key->akey, .iod_type = DAOS_IOD_SINGLE, .iod_nr = 1};
	struct vos_io io = {
	    .oid = *oid, .epoch = epoch, .dkey = key->dkey, .iods = &iod, .iod_nr = 1};

	return read_decided(vos, &io, whole, len, buf, ops, arg);
}

int co_fn
ec_local_settle(struct vos_cont *vos, const struct vos_range *range, uint64_t epoch, uint32_t flags,
		const struct ec_ops *ops, void *arg)
{
	struct vos_conflict conflict = {0};
	struct vos_order order = {.flags = flags, .conflict = &conflict};
	struct vos_part *parts;
	uint32_t nr, rounds = 0;
	int rc;

	do {
		rc = vos_since(vos, range, 0, epoch, 1, &order, &parts, &nr);
		if (rc == 0)
			free(parts);
		if (rc != -DER_INPROGRESS)
			break;
		rc = have_decided(ops, arg, &conflict, &rounds);
	} while (rc == 0);
	return rc;
}

int co_fn
ec_local_hold(struct vos_cont *vos, const struct vos_oid *oid, const struct ec_key *key,
	      const daos_recx_t *cell, uint64_t epoch, const struct ec_ops *ops, void *arg)
{
	struct vos_range range = {.oid = *oid, .dkey = key->dkey, .akey = key->akey, .recx = *cell};
	/* up to the epoch of the parity: another coordinator may draw that very one */
	int rc = ec_local_settle(vos, &range, epoch + 1, VOS_ORDER_READ, ops, arg);

	if (rc == 0)
		rc = vos_hold_at(vos, &range, epoch);
	return rc == -DER_TX_RESTART ? -DER_AGAIN : rc;
}

struct ec_interval
ec_interval_of(const struct vos_cont *vos, uint64_t epoch)
{
	uint32_t nr, i = 0;
	const uint64_t *kept = vos_cont_kept(vos, &nr);

	while (i < nr && kept[i] < epoch)
		i++;
	return (struct ec_interval){.after = i > 0 ? kept[i - 1] : 0,
				    .until = i < nr ? kept[i] : UINT64_MAX};
}

int co_fn
ec_local_vouch(struct vos_cont *vos, const struct vos_range *range, uint64_t epoch)
{
	const struct ec_interval in = ec_interval_of(vos, epoch);
	struct vos_successor fold = {
	    .older_to = in.after, .until = in.until, .op_min = EC_OP_AGGREGATED_MIN};
	int rc = vos_successor_find(vos, range, epoch, &fold);

	return rc == 0 && fold.found ? -DER_NONEXIST : rc;
}

int co_fn
ec_local_parts(struct vos_cont *vos, const struct vos_range *range, uint64_t epoch,
	       struct vos_part **ret_parts, uint32_t *ret_nr)
{
	static const struct vos_order blind = {.flags = VOS_ORDER_IGNORE};
	uint64_t hi = ec_interval_of(vos, epoch).until == epoch ? epoch : UINT64_MAX;
	CLEANUP(freep)
	struct vos_part *parts = NULL;
	uint32_t nr;
	int rc = vos_since(vos, range, 0, hi, 0, &blind, &parts, &nr);

	if (rc != 0)
		return rc == -DER_TX_RESTART ? -DER_AGAIN : rc;
	for (uint32_t i = 0; i < nr; i++)
		if (parts[i].epoch > epoch)
			return -DER_AGAIN;
	if (ret_parts != NULL) {
		*ret_parts = steal_ptr(parts);
		*ret_nr = nr;
	}
	return 0;
}

int co_fn
ec_local_pin(const struct ec_group *g, const struct vos_range *cell, uint64_t epoch, uint32_t flags)
{
	int rc = ec_local_settle(g->vos, cell, epoch, VOS_ORDER_READ, g->ops, g->arg);

	if (ec_interval_of(g->vos, epoch).until == epoch)
		flags |= VOS_PIN_HIDDEN;
	if (rc == 0)
		rc = vos_pin(g->vos, cell, epoch, flags);
	return rc == -DER_TX_RESTART ? -DER_AGAIN : rc;
}

int co_fn
ec_local_release(struct vos_cont *vos, const struct vos_oid *oid, const struct ec_key *key,
		 const daos_recx_t *cell, uint64_t epoch, const uint64_t *needed,
		 uint32_t needed_nr, const struct ec_ops *ops, void *arg)
{
	struct vos_range range = {.oid = *oid, .dkey = key->dkey, .akey = key->akey, .recx = *cell};

	/* A punch whose commit has not arrived yet would pin the cell afterwards. */
	if (ops != NULL)
		(void)ec_local_settle(vos, &range, UINT64_MAX, 0, ops, arg);
	return vos_release(vos, &range, epoch, needed, needed_nr);
}
