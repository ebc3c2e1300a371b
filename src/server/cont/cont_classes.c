/*
 * Finds objects by their class. The index is ordered by object id, which begins with the type and
 * the redundancy, so one lookup skips all objects of a class that is of no interest.
 */
#include "server/cont/cont_classes.h"

#include "cluster/map/class_shape.h"

static const struct vos_order ignore_prepared = {.flags = VOS_ORDER_IGNORE};

struct cursor {
	struct vos_anchor anchor;
	struct vos_oid oid;
	bool found;
};

static int
object_take(const struct vos_change *change, void *arg)
{
	struct cursor *c = arg;

	if (c->found)
		return 1;
	c->oid = change->oid;
	c->found = true;
	return 0;
}

/* Move to the next shard that has a record, even a punched one. At the end, `found` is false. */
static int co_fn
cursor_next(struct vos_cont *vos, struct cursor *c)
{
	const struct vos_changes all = {
	    .kind = VOS_LIST_OBJ, .hi = UINT64_MAX, .order = &ignore_prepared};
	int rc = 0;

	c->found = false;
	while (rc == 0 && !c->found && c->anchor.state != VOS_ANCHOR_END)
		rc = vos_changes(vos, &all, &c->anchor, object_take, c);
	return rc;
}

static void
cursor_skip_class(struct cursor *c)
{
	const uint64_t below_class = (1ull << OID_FMT_CLASS_SHIFT) - 1;

	vos_anchor_after(&c->anchor,
			 (daos_obj_id_t){.hi = c->oid.id.hi | below_class, .lo = UINT64_MAX});
}

int co_fn
cont_widest_class(struct vos_cont *vos, daos_oclass_id_t *ret_cid)
{
	daos_oclass_id_t widest = 0;
	struct cursor c = {0};
	int rc;

	while ((rc = cursor_next(vos, &c)) == 0 && c.found) {
		if (oclass_width(daos_obj_id2class(c.oid.id)) > oclass_width(widest))
			widest = daos_obj_id2class(c.oid.id);
		cursor_skip_class(&c);
	}
	*ret_cid = widest;
	return rc;
}
