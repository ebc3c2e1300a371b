/*
 * Object ids of the class RP_XSF. In the original DAOS, such an id does not say how many replicas
 * the object has. Here it has one more than its container's redundancy factor, and the client
 * stores it under an id whose redundancy code says so. No public class has those codes, so a stored
 * id never collides with a public one.
 */
#ifndef BASE_IDS_XSF_H
#define BASE_IDS_XSF_H

#include <daos_obj.h>

enum { OR_XSF_1 = 24, OR_XSF_2, OR_XSF_3, OR_XSF_4, OR_XSF_5 };

static inline bool
xsf_is_stored_class(daos_oclass_id_t cid)
{
	return cid >> OC_REDUN_SHIFT >= OR_XSF_1 && cid >> OC_REDUN_SHIFT <= OR_XSF_5;
}

static inline daos_obj_id_t
xsf_with_class(daos_obj_id_t oid, uint64_t code, uint64_t group_nr)
{
	oid.hi &= ~(OID_FMT_CLASS_MASK | OID_FMT_META_MASK);
	oid.hi |= code << OID_FMT_CLASS_SHIFT | group_nr << OID_FMT_META_SHIFT;
	return oid;
}

/* Convert between the public and the stored id of an RP_XSF object. Both functions return any other
 * id as it is. */
static inline daos_obj_id_t
xsf_stored_id(daos_obj_id_t oid, uint32_t rd_fac)
{
	return daos_obj_id2class(oid) == OC_RP_XSF ? xsf_with_class(oid, OR_XSF_1 + rd_fac, 1)
						   : oid;
}

static inline daos_obj_id_t
xsf_public_id(daos_obj_id_t oid)
{
	return xsf_is_stored_class(daos_obj_id2class(oid)) ? xsf_with_class(oid, 0, OC_RP_XSF)
							   : oid;
}

#endif
