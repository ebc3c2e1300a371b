/*
 * Object ids and classes.
 *
 * The library's part of an id says type, redundancy and number of groups, so that nothing but the
 * id is needed to find an object again. Therefore "as many groups as there is room for" is resolved
 * here, by the pool of today.
 */
#define LOG_FACILITY "object"

#include <sys/param.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/oclass.h"
#include "client/event/event.h"
#include "client/object/class_fit.h"
#include "client/object/obj_internal.h"
#include "cluster/map/racks.h"
#include "base/err.h"
#include "base/ids/xsf.h"
#include "base/log.h"
#include "proto/default_class.h"

/* The part of a class id that counts groups. */
#define CLASS_GROUPS ((daos_oclass_id_t)MAX_NUM_GROUPS)

daos_obj_id_t
oid_make(enum daos_otype_t type, daos_oclass_id_t class, uint64_t lo)
{
	return (daos_obj_id_t){
	    .hi = (uint64_t)type << OID_FMT_TYPE_SHIFT |
		  (uint64_t)(class >> OC_REDUN_SHIFT) << OID_FMT_CLASS_SHIFT |
		  (uint64_t)(class & OID_FMT_META_MAX) << OID_FMT_META_SHIFT,
	    .lo = lo,
	};
}

daos_oclass_id_t
oid_class_bearing(uint32_t failure_nr)
{
	static const daos_oclass_id_t classes[] = {
	    OC_S1, OC_RP_2G1, OC_RP_3G1, OC_RP_4G1, OC_RP_5G1, OC_RP_6G1,
	};
	uint32_t nr = sizeof(classes) / sizeof(classes[0]);

	return classes[failure_nr < nr ? failure_nr : nr - 1];
}

/* Targets to leave out of the count, from the environment; 0 = by the rule. Every new file needs
 * it, so it is read only once. */
static uint32_t
gx_reserved(void)
{
	static _Atomic int64_t reserved = -1;

	if (reserved < 0)
		reserved = (uint32_t)strtoul(getenv("D_GX_RESERVED") ?: "0", nullptr, 10);
	return reserved;
}

static struct oclass_env
env_of(const struct cont *cont, const struct pool_map *map)
{
	bool rank_level = cont->redun_lvl == DAOS_PROP_CO_REDUN_RANK;
	uint32_t rd_fac = cont_class_fac(cont);

	return (struct oclass_env){
	    .rd_fac = rd_fac,
	    .rule = cont->class_rule,
	    .domain_nr = pool_map_usable_domain_nr(map, rank_level),
	    .target_nr = pool_map_member_nr(map),
	    .rack_width = pool_map_rack_width(map, rd_fac > 0 ? rd_fac : 1, rank_level),
	};
}

/* A class that this pool can hold, with its groups counted. */
static int
oid_class(const struct cont *cont, const struct pool_map *map, enum daos_otype_t type,
	  daos_oclass_hints_t hints, daos_oclass_id_t *cid)
{
	bool rank_level = cont->redun_lvl == DAOS_PROP_CO_REDUN_RANK;
	struct oclass_env env = env_of(cont, map);
	struct oclass_shape shape;
	uint32_t group_nr;
	int rc;

	if (xsf_is_stored_class(*cid))
		return -DER_INVAL;
	if (*cid == OC_RP_XSF)
		*cid = oclass_most_copies(env.domain_nr, env.rd_fac);
	if (*cid == OC_UNKNOWN) {
		rc = oclass_choose(&env, type, hints, cid);
		if (rc != 0)
			return rc;
	}
	if ((*cid & CLASS_GROUPS) == MAX_NUM_GROUPS) {
		rc = oclass_max_groups(map, *cid, rank_level, env.rd_fac, gx_reserved(), &group_nr);
		if (rc != 0)
			return rc;
		/* Unused targets would not help to rebuild a server that none can replace. */
		if (env.rule >= CLASS_RULE_10 && gx_reserved() == 0 &&
		    oclass_group_size(*cid) == pool_map_member_domain_nr(map, rank_level))
			group_nr = MIN(env.target_nr / oclass_group_size(*cid), MAX_NUM_GROUPS - 1);
		*cid = (*cid & ~CLASS_GROUPS) | group_nr;
	}
	return oclass_shape(map, *cid, cont->place_flags, &shape);
}

static char *kept_refusal;

void
dc_refusals_keep(char text[DC_REFUSAL_LEN])
{
	kept_refusal = text;
}

bool
dc_refusal_give(const char *reason)
{
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

	if (kept_refusal == NULL)
		return false;
	pthread_mutex_lock(&lock);
	snprintf(kept_refusal, DC_REFUSAL_LEN, "%s", reason);
	pthread_mutex_unlock(&lock);
	return true;
}

/* Names a class that tolerates as many failures as `cid`, or as many as the pool allows. */
static void
fitting_text(struct oclass_env env, enum daos_otype_t type, daos_oclass_id_t cid, char *text,
	     size_t len)
{
	const uint32_t most = env.domain_nr > 0 ? env.domain_nr - 1 : 0;
	const bool too_high = env.rd_fac > most;
	char name[MAX_OBJ_CLASS_NAME_LEN];
	struct daos_oclass_attr attr;
	uint32_t wanted = 0;

	if (oclass_attr(cid, &attr) == 0)
		wanted = attr.ca_resil == DAOS_RES_EC ? attr.u.ec.e_p : attr.u.rp.r_num - 1;
	env.rd_fac = wanted > env.rd_fac ? wanted : env.rd_fac;
	env.rd_fac = env.rd_fac < most ? env.rd_fac : most;
	if (oclass_choose(&env, type, 0, &cid) != 0 || oclass_to_name(cid, name) != 0)
		text[0] = '\0';
	else if (too_high)
		snprintf(text, len, "; rd_fac:%u with the class %s fits", env.rd_fac, name);
	else
		snprintf(text, len, "; the class %s fits", name);
}

/* Say why oid_class() refused. cid: as far as it was decided. */
static void
refused_log(const struct cont *cont, const struct pool_map *map, enum daos_otype_t type,
	    daos_oclass_hints_t hints, daos_oclass_id_t cid, int rc)
{
	const char *level = cont->redun_lvl == DAOS_PROP_CO_REDUN_RANK ? "ranks" : "nodes";
	struct oclass_env env = env_of(cont, map);
	uint32_t size = oclass_group_size(cid);
	char name[MAX_OBJ_CLASS_NAME_LEN], fitting[80], why[DC_REFUSAL_LEN];
	daos_oclass_id_t unhinted;

	(void)oclass_to_name(cid, name);
	fitting_text(env, type, cid, fitting, sizeof(fitting));
	if (cid == OC_UNKNOWN && oclass_choose(&env, type, 0, &unhinted) == 0)
		snprintf(why, sizeof(why), "object class hints %#x contradict each other", hints);
	else if (cid == OC_UNKNOWN)
		snprintf(why, sizeof(why),
			 "rd_fac %u needs %u fault domains (%s); the pool has %u%s", env.rd_fac,
			 env.rd_fac + 1, level, env.domain_nr, fitting);
	else if (size == 0)
		snprintf(why, sizeof(why), "there is no object class %#x", cid);
	else if (size > env.domain_nr)
		snprintf(why, sizeof(why),
			 "object class %s needs %u fault domains (%s); the pool has %u%s", name,
			 size, level, env.domain_nr, fitting);
	else
		snprintf(why, sizeof(why), "object class %s needs %u targets; the pool has %u%s",
			 name, size * (cid & CLASS_GROUPS), env.target_nr, fitting);
	if (dc_refusal_give(why))
		return;
	if (size > env.domain_nr)
		log_every(1000, LOG_LVL_ERR, "%s: " ERR_F, why, ERR_P(rc));
	else
		log_err("%s: " ERR_F, why, ERR_P(rc));
}

int
daos_obj_generate_oid2(daos_handle_t coh, daos_obj_id_t *oid, enum daos_otype_t type,
		       daos_oclass_id_t cid, daos_oclass_hints_t hints, uint32_t args)
{
	struct client *client = client_default();
	CONT_PIN(cont, client, coh);
	const daos_oclass_id_t named = cid;
	struct oclass_shape shape;
	int rc;

	if (client == NULL)
		return -DER_UNINIT;
	if (oid == NULL || !daos_otype_t_is_valid(type))
		return -DER_INVAL;
	if (cont == NULL)
		return -DER_NO_HDL;
	cid = cont->narrows ? dc_class_narrow(coh, cid) : cid;
	MAP_PIN(map, cont->pool);
	rc = oid_class(cont, map, type, hints, &cid);
	if (rc == 0 && named != OC_UNKNOWN && cont->redun_fac > 0 &&
	    oclass_shape(map, cid, cont->place_flags, &shape) == 0 &&
	    shape.group_size - shape.data_nr < cont->redun_fac)
		cont->weak_class = (uint64_t)named << 32 | cid;
	if (rc != 0)
		refused_log(cont, map, type, hints, cid, rc);
	if (rc == 0)
		oid->hi = (uint32_t)oid->hi | oid_make(type, cid, 0).hi;
	return rc;
}

#undef daos_obj_generate_oid
__attribute__((weak, alias("daos_obj_generate_oid2"), visibility("default"))) int
daos_obj_generate_oid(daos_handle_t coh, daos_obj_id_t *oid, enum daos_otype_t type,
		      daos_oclass_id_t cid, daos_oclass_hints_t hints, uint32_t args);

/* --- classes --- */

bool
dc_class_fits(daos_handle_t coh, daos_oclass_id_t cid)
{
	CONT_PIN(cont, client_default(), coh);
	struct oclass_shape shape;

	if (cont == NULL)
		return false;
	MAP_PIN(map, cont->pool);
	return oid_class(cont, map, DAOS_OT_ARRAY_BYTE, 0, &cid) == 0 &&
	       oclass_shape(map, cid, cont->place_flags, &shape) == 0 &&
	       shape.group_size - shape.data_nr >= cont->redun_fac;
}

int
daos_oclass_name2id(const char *name)
{
	return name == NULL ? OC_UNKNOWN : (int)oclass_from_name(name);
}

int
daos_oclass_id2name(daos_oclass_id_t oc_id, char *name)
{
	return name == NULL ? -DER_INVAL : oclass_to_name(oc_id, name);
}

ssize_t
daos_oclass_names_list(size_t size, char *str)
{
	return oclass_names(size, str);
}

int
daos_oclass_nr(int opts)
{
	return oclass_names_nr();
}

/* There are no classes but the registered ones, and nobody can add to them. */

int
daos_obj_register_class(daos_handle_t coh, daos_oclass_id_t cid, struct daos_oclass_attr *attr,
			daos_event_t *ev)
{
	return op_done(ev, -DER_NOSYS);
}

int
daos_obj_query_class(daos_handle_t coh, daos_oclass_id_t cid, struct daos_oclass_attr *attr,
		     daos_event_t *ev)
{
	return op_done(ev, -DER_NOSYS);
}

int
daos_obj_list_class(daos_handle_t coh, struct daos_oclass_list *list, daos_anchor_t *anchor,
		    daos_event_t *ev)
{
	return op_done(ev, -DER_NOSYS);
}
