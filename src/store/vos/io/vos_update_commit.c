/*
 * The end of an update. It writes the blocks (durable, adjacent ones of a loop turn together), runs
 * one heap transaction that checks the conditions, enters everything into the index and publishes
 * the blocks, and waits for the log. Nothing is visible before, everything after.
 */
#include "store/vos/dtx/vos_order.h"
#include "store/vos/index/vos_carry.h"
#include "store/vos/index/vos_changed.h"
#include "store/vos/io/vos_update.h"
#include "store/vos/usage/vos_charge.h"
#include "store/vos/vos_pin.h"

enum {
	COND_DKEY = DAOS_COND_DKEY_INSERT | DAOS_COND_DKEY_UPDATE | DAOS_COND_NOT_PUNCHED,
	COND_AKEY = DAOS_COND_AKEY_INSERT | DAOS_COND_AKEY_UPDATE,
};

/* Object and dkey, as found at the beginning if nothing has changed since. */
static int
path_find(const struct vos_update *up, uint64_t *ret_obj, uint64_t *ret_dkey)
{
	return vos_path_again(up->cont, &up->io.oid, &up->dkey, &up->found, ret_obj, ret_dkey);
}

static int
check_exists(uint64_t flags, uint64_t insert, uint64_t update, int visible)
{
	if (visible < 0)
		return visible;
	if ((flags & insert) && visible)
		return -DER_EXIST;
	if ((flags & update) && !visible)
		return -DER_NONEXIST;
	return 0;
}

uint64_t
vos_update_akey_cond(const struct vos_io *io, uint32_t i)
{
	uint64_t flags =
	    io->cond_flags & DAOS_COND_PER_AKEY ? io->iods[i].iod_flags : io->cond_flags;

	return flags & COND_AKEY;
}

bool
vos_update_has_conditions(const struct vos_io *io)
{
	uint32_t i;

	if (io->cond_flags & (COND_DKEY | COND_AKEY))
		return true;
	if (io->cond_flags & DAOS_COND_PER_AKEY)
		for (i = 0; i < io->iod_nr; i++)
			if (io->iods[i].iod_flags & COND_AKEY)
				return true;
	return false;
}

int
vos_update_conditions(struct vos_tx *t, struct vos_update *up)
{
	const struct vos_io *io = &up->io;
	enum btree_kind akind = vos_akey_kind(io->oid.id);
	struct vos_ord hidden = {0};
	uint64_t obj, dkey, akey;
	struct vos_krec k;
	uint32_t i;
	int rc, seen = 0;

	if (!vos_update_has_conditions(io))
		return 0;
	rc = path_find(up, &obj, &dkey);
	if (rc == 0)
		rc = vos_readable(t->cont, io->epoch, obj, true, dkey);
	if (rc != 0)
		return rc;
	if (obj != 0) {
		rc = vos_krec_get(t->heap, obj, VOS_KEY_OBJ, &k);
		if (rc == 0)
			rc = vos_hidden(t->heap, &k, io->epoch, hidden, &hidden);
		if (rc != 0)
			return rc;
		if ((io->cond_flags & DAOS_COND_NOT_PUNCHED) && hidden.epoch != 0)
			return -DER_NONEXIST;
	}
	if (dkey != 0)
		seen = vos_dkey_visible(t->heap, dkey, akind, io->epoch, hidden);
	rc = check_exists(io->cond_flags, DAOS_COND_DKEY_INSERT, DAOS_COND_DKEY_UPDATE, seen);
	if (rc != 0)
		return rc;
	if (dkey != 0) {
		rc = vos_krec_get(t->heap, dkey, VOS_KEY_DKEY, &k);
		if (rc == 0)
			rc = vos_hidden(t->heap, &k, io->epoch, hidden, &hidden);
		if (rc != 0)
			return rc;
	}
	for (i = 0; i < io->iod_nr; i++) {
		uint64_t flags = vos_update_akey_cond(io, i);

		if (flags == 0)
			continue;
		akey = 0;
		if (dkey != 0)
			rc = vos_child_find(t->heap, dkey, VOS_KEY_DKEY, akind, &up->iods[i].akey,
					    &akey);
		if (rc != 0)
			return rc;
		seen = akey == 0 ? 0 : vos_akey_visible(t->heap, akey, io->epoch, hidden);
		rc = check_exists(flags, DAOS_COND_AKEY_INSERT, DAOS_COND_AKEY_UPDATE, seen);
		if (rc != 0)
			return rc;
	}
	return 0;
}

int co_fn
vos_update_would(struct vos_update *up, const struct vos_order *order)
{
	struct vos_ops_one one = {.up = up};
	struct vos_ops ops = {.cont = up->cont, .one = &one, .nr = 1};
	struct vos_cont *cont = up->cont;
	struct heap *heap = cont->pool->heap;
	struct vos_tx t = {.heap = heap, .pool = cont->pool, .cont = cont};
	int rc, rc2 = 0;

	t.ord.epoch = up->io.epoch;
	do {
		rc = vos_cont_check(cont);
		if (rc == 0)
			rc = vos_order_ops(&t, &ops, order);
		if (rc == 0)
			rc = vos_update_conditions(&t, up);
	} while (heap_retry(heap, &rc));
	/* a refusal tells of what was seen */
	if (rc != 0)
		rc2 = heap_wait_durable(heap, heap_seen_lsn(heap));
	return rc2 != 0 ? rc2 : rc;
}

/* Has the array records of the size that its key says, newer than this update? 1, 0 or an error. */
static int
newer_records(const struct vos_tx *t, const struct vos_krec *k)
{
	struct vos_seg_iter it;
	struct vos_seg seg;
	int rc = vos_seg_iter_init(&it, t->heap, k);

	if (rc == 0)
		rc = vos_seg_iter_from(&it, 0);
	while (rc == 0 && (rc = vos_seg_iter_get(&it, &seg)) == 0) {
		const struct vos_ver_df *ver = &seg.df.ver;

		rc = ver->kind != VOS_VER_PUNCH && ver->rec_size == k->rec_size &&
			     vos_ord_cmp(vos_ver_ord(ver), t->ord) > 0
			 ? 1
			 : vos_seg_iter_next(&it);
	}
	vos_seg_iter_fini(&it);
	return rc == -DER_NONEXIST ? 0 : rc;
}

/*
 * All records of an array have one size; it may change only when nothing older is seen any more.
 * Of a replay that was looked at elsewhere; what hides the older records may come after it, and so
 * may these.
 */
static int
check_rec_size(struct vos_tx *t, uint64_t akey, const struct vos_punches *p, uint64_t rec_size,
	       bool replay)
{
	struct vos_krec k;
	int rc, seen;

	rc = vos_krec_get(t->heap, akey, VOS_KEY_AKEY, &k);
	if (rc != 0 || rec_size == 0 || k.rec_size == rec_size)
		return rc;
	if (k.rec_size != 0 && replay) {
		seen = newer_records(t, &k);
		if (seen != 0)
			return seen < 0 ? seen : 0;
	} else if (k.rec_size != 0) {
		seen = vos_akey_visible(t->heap, akey, UINT64_MAX, vos_punch_at(p, UINT64_MAX));
		if (seen != 0)
			return seen < 0 ? seen : -DER_INVAL;
	}
	return vos_krec_set_rec_size(t, akey, rec_size);
}

static int
apply_iod(struct vos_tx *t, struct vos_update *up, uint32_t i, struct vos_path *path,
	  struct vos_punches *p)
{
	const daos_iod_t *iod = &up->io.iods[i];
	struct update_iod *ui = &up->iods[i];
	bool array = iod->iod_type == DAOS_IOD_ARRAY, done = false;
	struct vos_krec k;
	uint32_t j;
	int rc;

	if (ui->piece_nr == 0)
		return 0;
	path->akey_name = &ui->akey;
	p->level[2] = NULL;
	rc = vos_changed_akey(t, path);
	if (rc == 0 && ui->piece_nr == 1 && up->io.base == 0)
		rc = vos_fold_akey(t, path, p, array, &up->pieces[ui->piece_first], &done);
	if (rc != 0 || done)
		return rc;
	rc = vos_akey_get(t, path);
	if (rc == 0)
		rc = vos_krec_get(t->heap, path->akey, VOS_KEY_AKEY, &k);
	if (rc == 0)
		rc = vos_punches_get(t->heap, &k, &p->level[2]);
	if (rc == 0 && array)
		rc = check_rec_size(t, path->akey, p, iod->iod_size, up->replay);
	for (j = 0; rc == 0 && j < ui->piece_nr; j++) {
		struct vos_piece *piece = &up->pieces[ui->piece_first + j];

		if (piece->kind == VOS_INTENT_CARRIED)
			rc = vos_patch_carry(t, path->akey, p, piece);
		else
			rc = array ? vos_arr_write(t, path->akey, p, piece)
				   : vos_sv_write(t, path->akey, p, piece);
	}
	return rc != 0 ? rc
		       : vos_key_touch(t, path->akey, VOS_KEY_AKEY, up->io.epoch, up->io.epoch);
}

/* What iod i holds: enum vos_hold. */
static uint8_t
iod_hold(const struct vos_update *up, uint32_t i)
{
	uint8_t hold =
	    up->io.hold | (up->io.repair ? VOS_HOLD_AS_IS : 0) | (up->io.lost ? VOS_HOLD_THERE : 0);

	if (up->io.iods[i].iod_flags & VOS_IOD_PINNED)
		hold |= VOS_HOLD_WRITTEN;
	return up->io.iods[i].iod_flags & VOS_IOD_HOLDS_NOTHING
		   ? hold & ~(VOS_HOLD_HIDDEN | VOS_HOLD_PUNCHED)
		   : hold;
}

/* Is the version still there whose records a patch carries over? -DER_NONEXIST. */
static int
base_check(const struct vos_tx *t, const struct vos_update *up)
{
	const struct vos_piece *carried = &up->pieces[0];
	const daos_key_t dkey = {.iov_buf = (void *)up->dkey.buf, .iov_len = up->dkey.len};
	const daos_key_t akey = {.iov_buf = (void *)up->iods[0].akey.buf,
				 .iov_len = up->iods[0].akey.len};
	const struct vos_range extent = {up->io.oid, &dkey, &akey, {carried->idx, carried->nr}};

	return up->io.base >= t->ord.epoch
		   ? -DER_NONEXIST
		   : vos_patch_base_check(t, &extent, up->io.base, carried->rec_size,
					  &(uint64_t){0});
}

static int
index_update(struct vos_tx *t, struct vos_update *up, bool check)
{
	struct vos_punches p = {0};
	struct vos_path path = {.oid = &up->io.oid, .dkey_name = &up->dkey};
	bool done = false;
	struct vos_krec k;
	uint32_t i;
	int rc = 0;

	vos_query_disturb(t->cont, &up->io.oid);
	for (i = 0; i < up->piece_nr; i++)
		up->pieces[i].published = false;
	t->hold = iod_hold(up, 0);
	if (up->io.base != 0)
		rc = base_check(t, up);
	/* A prepared patch must commit. What has replaced its base has replaced it too. */
	if (rc != 0)
		return rc == -DER_NONEXIST && !check ? 0 : rc;
	if (check)
		rc = vos_update_conditions(t, up);
	if (rc == 0)
		rc = path_find(up, &path.obj, &path.dkey);
	if (rc == 0)
		rc = vos_changed_path(t, &path);
	if (rc == 0 && up->io.iod_nr == 1) {
		path.akey_name = &up->iods[0].akey;
		if (up->piece_nr == 1 && up->io.base == 0)
			rc = vos_fold_write(t, &path, up->io.iods[0].iod_type == DAOS_IOD_ARRAY,
					    &up->pieces[0], &done);
	}
	if (rc == 0 && !done)
		rc = vos_path_get(t, &path);
	if (rc != 0 || done)
		return rc;
	rc = vos_krec_get(t->heap, path.obj, VOS_KEY_OBJ, &k);
	if (rc == 0)
		rc = vos_punches_get(t->heap, &k, &p.level[0]);
	if (rc != 0)
		return rc;
	rc = vos_krec_get(t->heap, path.dkey, VOS_KEY_DKEY, &k);
	if (rc == 0)
		rc = vos_punches_get(t->heap, &k, &p.level[1]);
	for (i = 0; rc == 0 && i < up->io.iod_nr; i++) {
		t->hold = iod_hold(up, i);
		rc = apply_iod(t, up, i, &path, &p);
	}
	if (rc == 0)
		rc = vos_key_touch(t, path.dkey, VOS_KEY_DKEY, up->io.epoch, up->io.epoch);
	if (rc == 0)
		rc = vos_key_touch(t, path.obj, VOS_KEY_OBJ, up->io.epoch, up->io.epoch);
	return rc;
}

/* An update of a directory may add an entry. */
static int
index_entry(struct vos_tx *t, struct vos_update *up, bool check)
{
	uint64_t obj, dkey;
	int was, is, rc = path_find(up, &obj, &dkey);

	if (rc != 0)
		return rc;
	/* Spare the update the same search. */
	if (up->found.seq != heap_change_seq(t->heap))
		up->found =
		    (struct vos_found){.seq = heap_change_seq(t->heap), .obj = obj, .dkey = dkey};
	was = vos_entry_counts(t->heap, dkey);
	rc = was < 0 ? was : index_update(t, up, check);
	if (rc != 0 || was == VOS_ENTRY_YES)
		return rc;
	is = dkey == 0 && up->piece_nr > 0 ? VOS_ENTRY_YES
					   : vos_entry_find(t->cont, &up->io.oid, &up->dkey);
	return vos_entry_changed(t, &up->io.oid, &up->dkey, was, is);
}

int
vos_update_apply(struct vos_tx *t, struct vos_update *up, bool check)
{
	struct vos_charge charge = vos_charge_begin(t, &up->io.oid);
	int rc = vos_has_entries(t->cont->df, &up->io.oid) ? index_entry(t, up, check)
							   : index_update(t, up, check);

	/* The storage of a prepared transaction was allocated earlier, and is charged now. */
	for (uint32_t i = 0; (charge.project != 0 || charge.stray) && i < up->piece_nr; i++) {
		const struct vos_piece *piece = &up->pieces[i];

		if (piece->published)
			charge.scm -= piece->stored.taken_bytes;
		for (uint32_t j = 0; piece->allocated && piece->published && j < piece->ext_nr; j++)
			charge.blk -= piece->ext[j].blk_nr;
	}
	return vos_charge_end(t, &charge, rc);
}

/* Does an undecided punch stand over it? */
static bool
is_hidden(const struct vos_tx *t, struct vos_update *up)
{
	struct vos_ops_one one = {.up = up};
	struct vos_ops ops = {.cont = t->cont, .one = &one, .nr = 1};

	return vos_order_hidden(t, &ops, up->io.order) != 0;
}

static int
update_apply(struct vos_tx *t, void *arg)
{
	struct vos_update *up = arg;
	int rc;

	if (up->io.opid != NULL) {
		rc = vos_opid_record(t, up->io.opid);
		if (rc != 0)
			return rc;
	}
	if (up->io.repair) {
		rc = vos_repair_check(t, up);
	} else {
		rc = vos_order_needed_at(t->cont, up->io.order, up->io.epoch)
			 ? vos_order_update(t, up)
			 : 0;
		if (rc == 0 && vos_epoch_closed(t->cont, up->io.epoch, up->io.order))
			rc = -DER_TX_RESTART;
	}
	if (rc != 0)
		return rc;
	rc = vos_update_apply(t, up, true);
	/* records of another size may come when the punch of those there is decided */
	if (rc == -DER_INVAL && !up->io.repair && !up->replay && is_hidden(t, up))
		return -DER_INPROGRESS;
	return rc == 0 && up->overlapped ? vos_update_depend(t, up) : rc;
}

/* Whoever repairs damage is to hear of what was stored as lost: it is found by reading it. */
static void co_fn
lost_find(const struct vos_update *up)
{
	struct vos_io io = up->io;
	struct vos_fetch *f;

	if (vos_fetch_begin(up->cont, &io, VOS_FETCH_VERSION | VOS_FETCH_PART, &f) == 0)
		vos_fetch_end(f);
}

static int co_fn
update_commit(struct vos_update *up, struct vos_tx_args *args)
{
	int rc;

	args->wait = up->ext_nr != 0 || up->io.lost;
	args->too_big = false;
	up->overlapped = false;
	if (vos_update_overlaps(up)) {
		rc = vos_update_commit_overlapped(up, args);
	} else {
		rc = vos_update_write(up);
		if (rc == 0)
			rc = vos_tx_run(args);
	}
	/* an aborted attempt may have left marks */
	for (uint32_t i = 0; !args->committed && i < up->piece_nr; i++)
		up->pieces[i].published = false;
	return rc;
}

int co_fn
vos_update_end(struct vos_update *up)
{
	struct vos_tx_args args = {
	    .pool = up->cont->pool,
	    .cont = up->cont,
	    .ord = {.epoch = up->io.epoch, .op = up->io.op_nr},
	    .log_bytes = vos_update_log_bytes(up),
	    .resv = &up->resv,
	    .fn = update_apply,
	    .arg = up,
	};
	struct vos_flight flight;
	int rc;

	if (args.log_bytes > HEAP_TX_LOG_MAX)
		args.log_bytes = HEAP_TX_LOG_MAX;
	vos_flight_begin(up->cont, &flight, up->io.epoch);
	rc = update_commit(up, &args);
	if (args.too_big) {
		rc = vos_shorten(up->cont, &up->io.oid, &up->dkey);
		if (rc == 0)
			rc = update_commit(up, &args);
		if (rc == -DER_NOSPACE && args.too_big)
			rc = vos_too_big(up->cont);
	}
	if (rc == 0 && up->io.lost)
		lost_find(up);
	/* One whose data are in the heap waits without its context: the next update finds that in
	 * the processor's cache, however many are waiting. */
	args.cont->refs++;
	vos_update_release(up);
	if (rc == 0)
		rc = heap_wait_durable(args.pool->heap, args.lsn);
	vos_flight_end(&flight);
	vos_cont_close(args.cont);
	return rc;
}
