/*
 * An object anew: one whose index is damaged is replaced by a copy.
 *
 * The copy is made beside the object, under a shard number that no shard has, out of what others
 * have. Changes go to the object meanwhile, as far as its damage lets them, and are counted: the
 * copy takes its place, in one transaction, only if there were none since its last part was asked
 * for. What was the object is then beside it, and dropped as far as it can be reached; the rest
 * stays allocated. So does a copy that a crash left half way, until the next one begins.
 *
 * What is beside an object is not listed, scrubbed or aggregated. Versions come to it below what
 * was aggregated, too; so an aggregation that is on its way begins again after the exchange.
 */
#define LOG_FACILITY "vos"
#include "store/vos/vos_copied.h"
#include "store/vos/index/vos_key.h"
#include "store/vos/aggregate/vos_trim.h"

#include "base/log.h"
#include "store/vos/index/vos_changed.h"
#include "store/vos/usage/vos_charge.h"

static struct vos_oid
beside(const struct vos_cont *cont)
{
	struct vos_oid oid = cont->anew.oid;

	oid.shard |= VOS_BESIDE;
	return oid;
}

static int
unlink_obj(struct vos_tx *t, const struct vos_oid *oid)
{
	uint8_t buf[VOS_OID_KEY];
	struct btree_key key;

	vos_oid_encode(oid, buf);
	key = btree_key_buf(buf, sizeof(buf));
	return btree_delete(t->tx,
			    btree_at(t->heap, t->cont->df_off + offsetof(struct vos_cont_df, objs)),
			    &key, NULL);
}

/* --- what is beside it goes --- */

static int
forget_tx(struct vos_tx *t, void *arg)
{
	const struct vos_oid *oid = arg;
	uint64_t off;
	int rc = vos_obj_find(t->cont, oid, &off);

	if (rc != 0 || off == 0)
		return rc;
	log_warn("pool %s: what damage hides of an object stays allocated", t->pool->name);
	vos_cache_clear(t->pool);
	rc = vos_entries_forget(t, oid);
	return rc != 0 ? rc : unlink_obj(t, oid);
}

static int co_fn
drop(struct vos_cont *cont, struct vos_oid oid)
{
	struct vos_tx_args args = {
	    .pool = cont->pool,
	    .cont = cont,
	    .flags = HEAP_RESV_TRIM,
	    .trim = true,
	    .fn = forget_tx,
	    .arg = &oid,
	};
	struct vos_trim *trim = NULL;
	bool more = true;
	int rc = vos_trim_create(cont, VOS_TRIM_ALL, 0, &trim);

	if (rc == 0)
		rc = vos_trim_scope(trim, &oid, NULL);
	while (rc == 0 && more) {
		rc = vos_trim_step(trim, &more);
		co_yield();
	}
	vos_trim_destroy(trim);
	return rc != 0 ? rc : vos_tx_run(&args);
}

int co_fn
vos_obj_drop(struct vos_cont *cont, const struct vos_oid *oid)
{
	int rc = vos_cont_check(cont);

	if (rc == 0) /* a resync must not skip the object */
		rc = vos_copied_set(cont->pool, VOS_COPY_RESYNC, (struct vos_copied_df){0});
	if (rc != 0)
		return rc;
	vos_query_disturb(cont, oid);
	return drop(cont, *oid);
}

int co_fn
vos_aggregate_again(struct vos_cont *cont)
{
	int rc = vos_cont_check(cont);

	if (rc != 0 || cont->agg_running)
		return rc != 0 ? rc : -DER_AGAIN;
	vos_trim_destroy(cont->agg);
	cont->agg = NULL;
	cont->swept = false;
	return vos_cont_set_agg_done(cont, &(uint64_t){0});
}

/* --- the exchange --- */

static int
take_tx(struct vos_tx *t, void *arg)
{
	struct vos_cont *cont = t->cont;
	struct vos_oid copy = beside(cont);
	static const uint64_t never = 0;
	uint64_t was, is;
	int rc;

	if (cont->anew.changes != *(const uint64_t *)arg || cont->agg_running)
		return -DER_AGAIN;
	rc = vos_obj_find(cont, &cont->anew.oid, &was);
	if (rc == 0)
		rc = vos_obj_find(cont, &copy, &is);
	if (rc != 0 || was == 0)
		return rc;
	if (is != 0) {
		rc = vos_obj_replace(t, &cont->anew.oid, is);
		if (rc == 0)
			rc = vos_obj_replace(t, &copy, was);
	} else { /* elsewhere nothing is left of it */
		rc = unlink_obj(t, &cont->anew.oid);
		if (rc == 0)
			rc = vos_obj_attach(t, &copy, was);
	}
	if (rc == 0)
		rc = vos_changed_obj(t, &cont->anew.oid, cont->df->max_epoch);
	if (rc == 0)
		rc = vos_changed_obj(t, &copy, cont->df->max_epoch);
	if (rc == 0)
		rc = vos_folded_write(t, &(struct vos_folded_df){0});
	if (rc == 0)
		rc = vos_entries_forget(t, &copy);
	if (rc == 0)
		rc = vos_agg_forget(t);
	vos_cache_clear(t->pool);
	if (rc != 0)
		return rc;
	vos_query_disturb(cont, &cont->anew.oid);
	return heap_tx_write(t->tx, cont->df_off + offsetof(struct vos_cont_df, agg_done), &never,
			     sizeof(never));
}

int co_fn
vos_anew_take(struct vos_cont *cont, uint64_t changes)
{
	struct vos_tx_args args = {
	    .pool = cont->pool,
	    .cont = cont,
	    .flags = HEAP_RESV_RECLAIM,
	    .trim = true,
	    .fn = take_tx,
	    .arg = &changes,
	};
	int rc = vos_tx_run(&args);

	if (rc != 0)
		return rc;
	/* no yield since the commit */
	vos_trim_destroy(cont->agg);
	cont->agg = NULL;
	cont->swept = false; /* passes leave out what stands beside */
	return heap_wait_durable(cont->pool->heap, args.lsn);
}

/* --- begin and end --- */

int co_fn
vos_anew_begin(struct vos_cont *cont, const struct vos_oid *oid, struct vos_oid *ret_beside)
{
	int rc = vos_cont_check(cont);

	if (rc != 0)
		return rc;
	if (oid->shard >= VOS_BESIDE)
		return -DER_INVAL;
	if (cont->anew.on)
		return -DER_BUSY;
	cont->anew = (struct vos_anew){.on = true, .oid = *oid};
	cont->refs++;
	*ret_beside = beside(cont);
	rc = drop(cont, beside(cont));
	if (rc != 0) {
		cont->anew.on = false;
		vos_cont_close(cont);
	}
	return rc;
}

bool
vos_anew_is(const struct vos_oid *oid)
{
	return vos_is_beside(oid);
}

uint32_t
vos_anew_shard(const struct vos_oid *oid)
{
	return vos_is_beside(oid) ? oid->shard & ~(uint32_t)VOS_BESIDE : oid->shard;
}

uint64_t
vos_anew_changes(const struct vos_cont *cont)
{
	return cont->anew.changes;
}

void
vos_anew_close(struct vos_cont *cont)
{
	cont->anew.closed = true;
}

void co_fn
vos_anew_end(struct vos_cont *cont)
{
	int rc;

	cont->anew.closed = false; /* what is left to delete is in nobody's way */
	rc = cont->dead ? 0 : drop(cont, beside(cont));
	if (rc != 0)
		log_every(60000, LOG_LVL_WARN, "pool %s: leftovers of an object stay for now",
			  cont->pool->name);
	cont->anew.on = false;
	vos_cont_close(cont);
}
