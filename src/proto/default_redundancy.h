/*
 * The default redundancy of pools and containers, and the properties that record where an rd_fac
 * came from.
 *
 * A pool that is created without rd_fac gets one by its number of fault domains, and its containers
 * inherit that. A container's rd_fac is binding and never changes, wherever it came from. Release 9
 * lowered a default rd_fac to 0 when a program stored a less redundant object, and such containers
 * remain.
 */
#ifndef PROTO_DEFAULT_REDUNDANCY_H
#define PROTO_DEFAULT_REDUNDANCY_H

#include <stdint.h>

#include "proto/undelete.h"

/* In a request to create a pool, it replaces pool_default_rd_fac(). In a pool, it equals rd_fac
 * until an administrator sets that, and is 0 from then on. */
#define PROP_PO_DEFAULT_RD_FAC (PROP_PO_OWN_MIN + 4)
/* 1: an administrator has chosen the pool's rd_fac or its default, so growth does not raise it. */
#define PROP_PO_RD_FAC_CHOSEN (PROP_PO_OWN_MIN + 5)
/* The pool's default rd_fac before an extension first raised it. When servers are removed, the
 * default does not fall below this. */
#define PROP_PO_FIRST_RD_FAC (PROP_PO_OWN_MIN + 6)
/* The default rd_fac that a container got, or 0. If it is not 0, rd_fac is either this value or 0.
 * It never changes, and clients choose classes by it, because a program that generates an object id
 * again must get the same one. */
#define PROP_CO_DEFAULT_RD_FAC (DAOS_PROP_CO_MIN + 52)
/* It is not stored. The reply to an open has it if the system has NARROW_CLASSES_ATTR. */
#define PROP_CO_NARROWS (DAOS_PROP_CO_MIN + 53)

/* The enum class_rule by which clients choose classes. It never changes, for the same reason. */
#define PROP_CO_CLASS_RULE (DAOS_PROP_CO_MIN + 55)
/* 1: release 9 was told not to lower this container's rd_fac. */
#define PROP_CO_RD_FAC_FIXED (DAOS_PROP_CO_MIN + 56)
/* The epoch at which release 9 has lowered rd_fac, and for which user. */
#define PROP_CO_WEAKENED_AT (DAOS_PROP_CO_MIN + 57)
#define PROP_CO_WEAKENED_BY (DAOS_PROP_CO_MIN + 58)

/* The system attribute that "daos-local start --narrow" sets. A class or rd_fac that is too wide
 * for its pool is then replaced instead of refused. */
#define NARROW_CLASSES_ATTR "local_narrow_classes"

/* Return the default rd_fac for this many fault domains. It becomes 3 only at eight, where that has
 * an erasure code, so that a further server never lowers the usable space below that of six
 * servers. */
static inline uint32_t
pool_default_rd_fac(uint32_t domain_nr)
{
	return (domain_nr >= 2) + (domain_nr >= 5) + (domain_nr >= 8);
}

#endif
