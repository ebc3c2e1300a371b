/*
 * Conditions: does a key exist, for the servers at the transaction's epoch and with what is
 * buffered here? And the changes that depend on them. What was asked is noted as read, so a
 * condition that held when the change was made holds when the transaction commits.
 *
 * Going back through the changes, the first one that settles it counts; if none does the servers
 * are asked. An array of which extents were punched here exists if any are left.
 */
#define LOG_FACILITY "tx"

#include <string.h>

#include "client/object/obj_internal.h"
#include "client/tx/tx_rw.h"

enum settled { NO, YES, OPEN, HOLED };

static enum settled
akey_settled(const struct tx_rw *rw, const struct obj *obj, const daos_key_t *dkey,
	     const daos_key_t *akey)
{
	for (struct list *l = rw->changes.prev; l != &rw->changes; l = l->prev) {
		const struct tx_change *c = list_entry(l, struct tx_change, link);

		if (tx_hides(c, obj, dkey, akey))
			return NO;
		if (c->punch || !tx_touches(c, obj, dkey))
			continue;
		for (uint32_t j = c->iod_nr; j-- > 0;) {
			if (!tx_key_eq(&c->iods[j].iod_name, akey))
				continue;
			if (c->iods[j].iod_size != 0)
				return YES;
			return c->iods[j].iod_type == DAOS_IOD_SINGLE ? NO : HOLED;
		}
	}
	return OPEN;
}

/* A fetch that fails with -DER_NONEXIST when the key is not there. */
static int co_fn
ask(struct op *op, struct obj *obj, const daos_key_t *dkey, const daos_key_t *akey, bool *ret)
{
	uint64_t zero = 0, size = 0;
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1};
	struct obj_io io = {
	    .flags = akey != NULL ? DAOS_COND_AKEY_FETCH : DAOS_COND_DKEY_FETCH,
	    .dkey = dkey,
	    .iod_nr = 1,
	    .iods = &iod,
	    .sizes = &size,
	    .size_only = true,
	};
	int rc;

	d_iov_set(&iod.iod_name, &zero, sizeof(zero));
	if (akey != NULL)
		iod.iod_name = *akey;
	rc = tx_fetch_base(op, obj, &io);
	*ret = rc == 0;
	return rc == -DER_NONEXIST ? 0 : rc;
}

static int co_fn
any_extent(struct op *op, struct obj *obj, const daos_key_t *dkey, const daos_key_t *akey,
	   bool *ret)
{
	daos_anchor_t anchor = {0};
	uint32_t nr = 1;
	int rc = tx_list_recxs(op, obj, dkey, akey, NULL, &nr, NULL, NULL, &anchor, false);

	*ret = nr > 0;
	return tx_result(tx_rw_of(op), rc);
}

int co_fn
tx_akey_exists(struct op *op, struct obj *obj, const daos_key_t *dkey, const daos_key_t *akey,
	       bool *ret)
{
	enum settled s = akey_settled(tx_rw_of(op), obj, dkey, akey);

	if (s == HOLED)
		return any_extent(op, obj, dkey, akey, ret);
	*ret = s == YES;
	return s == OPEN ? ask(op, obj, dkey, akey, ret) : 0;
}

int co_fn
tx_dkey_exists(struct op *op, struct obj *obj, const daos_key_t *dkey, bool *ret)
{
	const struct tx_rw *rw = tx_rw_of(op);
	bool akeys = false; /* some were punched or emptied: the servers' answer does not do */
	int rc;

	for (struct list *l = rw->changes.prev; l != &rw->changes; l = l->prev) {
		const struct tx_change *c = list_entry(l, struct tx_change, link);

		if (!tx_touches(c, obj, dkey))
			continue;
		if (!c->punch) {
			for (uint32_t j = 0; !akeys && j < c->iod_nr; j++) {
				if (akey_settled(rw, obj, dkey, &c->iods[j].iod_name) == YES) {
					*ret = true;
					return 0;
				}
			}
			akeys = true;
		} else if (c->akey_nr == 0) {
			if (!akeys) {
				*ret = false;
				return 0;
			}
			break;
		} else {
			akeys = true;
		}
	}
	rc = akeys ? tx_any_key(op, obj, dkey, ret) : ask(op, obj, dkey, NULL, ret);
	/* which akeys there are: also for those that come */
	return rc != 0 ? rc : tx_add_read(tx_rw_of(op), obj, obj_group_of(obj, dkey), dkey, NULL);
}

/* --- fetch --- */

int co_fn
tx_check_fetch(struct op *op, struct obj *obj, const struct obj_io *io)
{
	bool there = true;
	int rc = 0;

	if (io->flags & DAOS_COND_DKEY_FETCH)
		rc = tx_dkey_exists(op, obj, io->dkey, &there);
	for (uint32_t i = 0; rc == 0 && there && i < io->iod_nr; i++) {
		uint64_t flags = io->flags & DAOS_COND_PER_AKEY ? io->iods[i].iod_flags : io->flags;

		if (flags & DAOS_COND_AKEY_FETCH)
			rc = tx_akey_exists(op, obj, io->dkey, &io->iods[i].iod_name, &there);
	}
	return rc == 0 && !there ? -DER_NONEXIST : rc;
}

/* --- update --- */

static int co_fn
check_akey(struct op *op, struct obj *obj, const struct obj_io *io, uint32_t i)
{
	uint64_t flags = io->flags & DAOS_COND_PER_AKEY ? io->iods[i].iod_flags : io->flags;
	bool there;
	int rc;

	if (!(flags & (DAOS_COND_AKEY_INSERT | DAOS_COND_AKEY_UPDATE)))
		return 0;
	rc = tx_akey_exists(op, obj, io->dkey, &io->iods[i].iod_name, &there);
	if (rc != 0)
		return rc;
	if (there && (flags & DAOS_COND_AKEY_INSERT))
		return -DER_EXIST;
	return !there && (flags & DAOS_COND_AKEY_UPDATE) ? -DER_NONEXIST : 0;
}

int co_fn
tx_update(struct op *op, struct obj *obj, struct obj_io *io)
{
	struct tx_rw *rw = tx_rw_of(op);
	bool there;
	int rc = 0;

	if (io->flags & (DAOS_COND_DKEY_INSERT | DAOS_COND_DKEY_UPDATE)) {
		rc = tx_dkey_exists(op, obj, io->dkey, &there);
		if (rc == 0 && there && (io->flags & DAOS_COND_DKEY_INSERT))
			rc = -DER_EXIST;
		if (rc == 0 && !there && (io->flags & DAOS_COND_DKEY_UPDATE))
			rc = -DER_NONEXIST;
	}
	for (uint32_t i = 0; rc == 0 && i < io->iod_nr; i++)
		rc = check_akey(op, obj, io, i);
	return rc != 0 ? rc : tx_add_update(rw, obj, io);
}

/* --- punch --- */

int co_fn
tx_punch(struct op *op, struct obj *obj, uint64_t flags, const daos_key_t *dkey, uint32_t akey_nr,
	 const daos_key_t *akeys)
{
	bool there = true;
	int rc = 0;

	if (flags & DAOS_COND_PUNCH) {
		if (dkey == NULL)
			rc = tx_any_key(op, obj, NULL, &there);
		else if (akey_nr == 0)
			rc = tx_dkey_exists(op, obj, dkey, &there);
		for (uint32_t i = 0; rc == 0 && there && i < akey_nr; i++)
			rc = tx_akey_exists(op, obj, dkey, &akeys[i], &there);
	}
	if (rc == 0 && !there)
		rc = -DER_NONEXIST;
	return rc != 0 ? rc : tx_add_punch(tx_rw_of(op), obj, dkey, akey_nr, akeys);
}
