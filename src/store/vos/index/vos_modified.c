/*
 * Keeps the epoch of each object's last modification, which does not count encodings
 * (vos_modified.h). That is normally the chg_epoch of the object's record. If the newest change is
 * an encoding, the record is marked VOS_OBJ_ENCODED, and has the modification epoch in upd_epoch.
 */
#include "store/vos/vos_modified.h"

#include <sys/param.h>

#include "store/vos/index/vos_changed.h"
#include "store/vos/index/vos_key.h"

int
vos_modified_touch(struct vos_tx *t, uint64_t off, struct vos_key_df *obj, uint64_t upd_epoch,
		   uint64_t chg_epoch)
{
	int rc = heap_tx_add(t->tx, off, VOS_KREC_HEAD);

	if (rc != 0)
		return rc;
	if (vos_op_is_encoding(t->ord.op)) {
		if (obj->rec_size != VOS_OBJ_ENCODED)
			obj->upd_epoch = obj->chg_epoch;
		obj->rec_size = VOS_OBJ_ENCODED;
	} else if (chg_epoch < obj->chg_epoch) {
		obj->upd_epoch = MAX(obj->upd_epoch, chg_epoch);
	} else {
		obj->upd_epoch = MAX(obj->chg_epoch, upd_epoch);
		obj->rec_size = 0;
	}
	obj->chg_epoch = MAX(obj->chg_epoch, chg_epoch);
	return 0;
}

/* Read an object's record. A missing object gives a record of zeros. */
static int
obj_read(struct vos_cont *cont, const struct vos_oid *oid, struct vos_krec *obj)
{
	uint64_t off = 0;
	int rc = vos_cont_check(cont);

	*obj = (struct vos_krec){0};
	if (rc == 0)
		rc = vos_obj_find(cont, oid, &off);
	return rc != 0 || off == 0 ? rc : vos_krec_get(cont->pool->heap, off, VOS_KEY_OBJ, obj);
}

int co_fn
vos_modified_get(struct vos_cont *cont, const struct vos_oid *oid, uint64_t *ret_epoch)
{
	struct vos_krec obj;
	int rc;

	cont->refs++;
	do
		rc = obj_read(cont, oid, &obj);
	while (heap_retry(cont->pool->heap, &rc));
	vos_cont_close(cont);
	if (rc == 0)
		*ret_epoch = vos_obj_is_encoded(&obj) ? obj.upd_epoch : obj.chg_epoch;
	return rc;
}

struct raise {
	const struct vos_oid *oid;
	uint64_t epoch;
};

static int
raise_tx(struct vos_tx *t, void *arg)
{
	const struct raise *r = arg;
	struct vos_krec obj;
	int rc = obj_read(t->cont, r->oid, &obj);

	if (rc != 0 || !vos_obj_is_encoded(&obj))
		return rc;
	return vos_key_touch(t, obj.off, VOS_KEY_OBJ, 0, MIN(r->epoch, obj.chg_epoch));
}

static int
change_tx(struct vos_tx *t, void *arg)
{
	const struct raise *r = arg;
	struct vos_path path = {.oid = r->oid};
	int rc = vos_obj_find(t->cont, r->oid, &path.obj);

	if (rc != 0 || path.obj == 0)
		return rc;
	rc = vos_path_get(t, &path); /* a compact record has only the epoch of its value */
	if (rc == 0)
		rc = vos_changed_path(t, &path);
	return rc != 0 ? rc : vos_key_touch(t, path.obj, VOS_KEY_OBJ, 0, r->epoch);
}

static int co_fn
raise_run(struct vos_cont *cont, const struct vos_oid *oid, uint64_t epoch, bool is_change)
{
	struct raise r = {.oid = oid, .epoch = epoch};
	struct vos_tx_args args = {.pool = cont->pool,
				   .cont = cont,
				   .ord.epoch = is_change ? epoch : 0,
				   .flags = HEAP_RESV_TRIM,
				   .trim = !is_change,
				   .fn = is_change ? change_tx : raise_tx,
				   .arg = &r};
	uint64_t present;
	int rc;

	cont->refs++;
	rc = vos_modified_get(cont, oid, &present);
	if (rc == 0 && present < epoch)
		rc = vos_tx_run(&args);
	vos_cont_close(cont);
	return rc;
}

int co_fn
vos_modified_raise(struct vos_cont *cont, const struct vos_oid *oid, uint64_t epoch)
{
	return raise_run(cont, oid, epoch, false);
}

int co_fn
vos_modified_note(struct vos_cont *cont, const struct vos_oid *oid, uint64_t epoch)
{
	return raise_run(cont, oid, epoch, true);
}
