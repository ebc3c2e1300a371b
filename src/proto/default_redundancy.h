/*
 * Redundancy that nobody has asked for.
 *
 * A pool that is created without rd_fac gets one by its fault domains, and its containers inherit
 * that. Such a container also accepts weaker classes. Before a client stores the first object of
 * such a class, it has the service set the container's rd_fac to 0, so nothing else in the system
 * needs to know where an rd_fac came from.
 */
#ifndef PROTO_DEFAULT_REDUNDANCY_H
#define PROTO_DEFAULT_REDUNDANCY_H

#include <stdint.h>

#include "proto/undelete.h"

/* In a request to create a pool, it replaces pool_default_rd_fac(). In a pool, it equals rd_fac
 * until an administrator sets that, and is 0 from then on. */
#define PROP_PO_DEFAULT_RD_FAC (PROP_PO_OWN_MIN + 4)
/* If it is not 0, a writer may set rd_fac to 0. It never changes, and clients choose classes by it,
 * because a program that generates an object id again must get the same one. */
#define PROP_CO_DEFAULT_RD_FAC (DAOS_PROP_CO_MIN + 52)
/* It is not stored. The reply to an open has it if the system has NARROW_CLASSES_ATTR. */
#define PROP_CO_NARROWS (DAOS_PROP_CO_MIN + 53)

/* The system attribute that "daos-local start --narrow" sets. A class or rd_fac that is too wide
 * for its pool is then replaced instead of refused. */
#define NARROW_CLASSES_ATTR "local_narrow_classes"

/* daos-local and daos-deploy predict the result, so they have the same rule. */
static inline uint32_t
pool_default_rd_fac(uint32_t domain_nr)
{
	return (domain_nr >= 2) + (domain_nr >= 5) + (domain_nr >= 7);
}

#endif
