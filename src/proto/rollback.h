/*
 * A rollback has its container to itself (server/mgmt/clients/svc_rollback.c).
 *
 * While a container has the mark of a rollback, the service answers -DER_ROLLING_BACK to every open
 * of its present state and to every new snapshot, and keeps the snapshot that the mark names.
 */
#ifndef PROTO_ROLLBACK_H
#define PROTO_ROLLBACK_H

#include <daos_errno.h>
#include <daos_prop.h>

#define DER_ROLLING_BACK DER_INPROGRESS

/* The mark: the snapshot of a rollback that has begun and not ended, or 0. */
#define PROP_CO_ROLLBACK (DAOS_PROP_CO_MIN + 59)

/* A flag of daos_cont_open() and of the service's handles: the handle does not use the present
 * state, so a rollback leaves it alone. DAOS_COO_FORCE gives such a handle during a rollback. */
#define COO_SNAPSHOTS (1u << 16)

#endif
