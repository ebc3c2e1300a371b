/*
 * Replacing an object class that is too wide for the pool by the nearest one that fits. The system
 * attribute NARROW_CLASSES_ATTR turns that on.
 */
#include <stdcountof.h>
#include <stdio.h>
#include <sys/param.h>

#include "client/common/oclass.h"
#include "client/object/class_fit.h"
#include "client/object/obj_internal.h"

static bool
pool_holds(const struct cont *cont, const struct pool_map *map, daos_oclass_id_t cid)
{
	struct oclass_shape shape;

	return oclass_shape(map, cid, cont->place_flags, &shape) == 0;
}

/* Choose a class that fits the pool in place of cid. It tolerates as many failures if the pool
 * allows that, and has as many groups or all that fit. */
static daos_oclass_id_t
class_narrowed(const struct cont *cont, const struct pool_map *map, daos_oclass_id_t cid)
{
	const daos_oclass_id_t all_groups = cid | MAX_NUM_GROUPS;
	struct oclass_env env = {
	    .rule = cont->class_rule,
	    .domain_nr = pool_map_usable_domain_nr(map, cont->redun_lvl == DAOS_PROP_CO_REDUN_RANK),
	    .target_nr = pool_map_member_nr(map)};
	struct daos_oclass_attr attr;
	daos_oclass_id_t other;

	if (cid == OC_RP_XSF || oclass_attr(cid, &attr) != 0 || pool_holds(cont, map, cid))
		return cid;
	if (pool_holds(cont, map, all_groups))
		return all_groups;
	env.rd_fac = MIN(MIN(attr.ca_resil_degree, env.domain_nr - 1), DAOS_RF_MAX);
	if (env.rd_fac < MIN(attr.ca_resil_degree, cont->redun_fac) ||
	    oclass_choose(&env, DAOS_OT_ARRAY_BYTE,
			  attr.ca_resil == DAOS_RES_EC ? 0 : DAOS_OCH_RDD_RP, &other) != 0)
		return cid;
	other = (other & ~(daos_oclass_id_t)MAX_NUM_GROUPS) | attr.ca_grp_nr;
	return pool_holds(cont, map, other) ? other : other | MAX_NUM_GROUPS;
}

/* Should the user be told that this class is narrowed? Each process tells of the first few classes
 * once. */
static bool
is_first_narrowing(daos_oclass_id_t cid)
{
	static _Atomic daos_oclass_id_t told[16];

	for (size_t i = 0; i < countof(told); i++) {
		daos_oclass_id_t found = OC_UNKNOWN;

		if (atomic_compare_exchange_strong(&told[i], &found, cid))
			return true;
		if (found == cid)
			break;
	}
	return false;
}

daos_oclass_id_t
dc_class_narrow(daos_handle_t coh, daos_oclass_id_t cid)
{
	struct client *client = cid != OC_UNKNOWN ? client_default() : NULL;
	CONT_PIN(cont, client, coh);
	char names[2][MAX_OBJ_CLASS_NAME_LEN];
	daos_oclass_id_t narrowed = cid;

	if (cont == NULL)
		return cid;
	if (cont->narrows) {
		MAP_PIN(map, cont->pool);

		narrowed = class_narrowed(cont, map, cid);
	}
	if (narrowed != cid && is_first_narrowing(cid)) {
		(void)oclass_to_name(cid, names[0]);
		(void)oclass_to_name(narrowed, names[1]);
		fprintf(
		    stderr,
		    "NOTICE: object class %s is too wide for this pool, so it is narrowed to %s.\n",
		    names[0], names[1]);
	}
	return narrowed;
}
