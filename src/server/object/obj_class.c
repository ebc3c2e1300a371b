/*
 * Refuses the updates of objects that tolerate fewer failures than their container demands with its
 * property rd_fac. Every target that would store a part of such an update does that by itself.
 *
 * A capability that release 10 has signed just before it raised the pool to level 10 may state more
 * than the container's rd_fac, so the management service has the last word.
 */
#include <daos_errno.h>

#include "cluster/map/class_shape.h"
#include "server/object/obj_internal.h"

int co_fn
obj_class_admit(struct obj_svc *svc, struct cont_shard *cont, daos_obj_id_t oid)
{
	const uint32_t map_ver = cont->pool->map_ver;
	uint32_t tolerance;
	int rc = 0;

	if (cont->rd_fac_max == 0)
		return 0;
	tolerance = oclass_tolerance(daos_obj_id2class(oid));
	if (tolerance >= cont->rd_fac_max || cont->admitted_ver == map_ver)
		return 0;
	co_mutex_lock(&cont->admitting);
	if (cont->admitted_ver != map_ver)
		rc = svc->ops->admit(svc->ops_arg, cont, tolerance);
	if (rc == 0)
		cont->admitted_ver = map_ver;
	co_mutex_unlock(&cont->admitting);
	if (rc == -DER_INVAL)
		return rc;
	return rc == 0 && cont->pool->map_ver == map_ver && svc->ops->may_serve(svc->ops_arg)
		   ? 0
		   : -DER_AGAIN;
}

int co_fn
obj_class_admit_update(struct obj_svc *svc, struct cont_shard *cont, const struct obj_rw *m)
{
	for (uint32_t i = 0; i < m->iod_nr; i++)
		if (m->iods[i].iod_size != 0)
			return obj_class_admit(svc, cont, m->head.oid);
	return 0;
}
