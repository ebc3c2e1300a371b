/*
 * The properties that the original DAOS does not have, such as `protect`. Their numbers are stored.
 */
#ifndef PROTO_UNDELETE_H
#define PROTO_UNDELETE_H

#include <daos_prop.h>

#define PROP_CO_PROTECT (DAOS_PROP_CO_MIN + 51)
/* What a user creates counts for that user's quota (server/quota/README.md). */
#define PROP_CO_USER_DIRECTORIES (DAOS_PROP_CO_MIN + 54)

/* The first such property of pools. These also lie above DAOS_PROP_CO_MAX, because clients hide
 * only such numbers from a program that asks for all properties. */
#define PROP_PO_OWN_MIN        (DAOS_PROP_CO_MIN + 60)
#define PROP_PO_KEEP_DESTROYED PROP_PO_OWN_MIN /* in seconds; 0: off */
#define PROP_PO_PROTECT        (PROP_PO_OWN_MIN + 1)
#define PROP_PO_BY_RACKS       (PROP_PO_OWN_MIN + 2) /* version 3 of placement */
/* PROP_PO_OWN_MIN + 3 is private_containers of release 9, which pools may still store. */

enum { KEEP_DESTROYED_MAX_S = 3650 * 86400 };

#endif
