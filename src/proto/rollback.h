/*
 * A rollback of a container to a snapshot needs exclusive use of it
 * (server/mgmt/clients/svc_rollback.c).
 *
 * While PROP_CO_ROLLBACK is set, the service answers -DER_ROLLING_BACK to every open of the
 * container's present state and to every new snapshot. It also keeps the snapshot that the property
 * names.
 */
#ifndef PROTO_ROLLBACK_H
#define PROTO_ROLLBACK_H

#include <daos_errno.h>
#include <daos_prop.h>

#define DER_ROLLING_BACK DER_INPROGRESS

/* The snapshot of a rollback that has begun and not ended, or 0. */
#define PROP_CO_ROLLBACK (DAOS_PROP_CO_MIN + 59)

/* A flag of daos_cont_open() and of the service's handles: the handle does not use the present
 * state, so a rollback leaves it alone. DAOS_COO_FORCE gives such a handle during a rollback. */
#define COO_SNAPSHOTS (1u << 16)

#endif
