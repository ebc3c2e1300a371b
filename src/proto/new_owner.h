/*
 * An administrator's change of a POSIX container's owner. The service cannot write the container's
 * top directory, so it marks the container. The next mount that may write changes the directory,
 * and clears the mark (client/dfs/names/setattr.c).
 */
#ifndef PROTO_NEW_OWNER_H
#define PROTO_NEW_OWNER_H

#include <daos_prop.h>

/* Stored from level 11 on. Its value is 0, or the flags plus a multiple of NEW_OWNER_STEP that
 * tells the changes apart. Setting the property to its present value clears it. */
#define PROP_CO_NEW_OWNER (DAOS_PROP_CO_MIN + 49)
enum { NEW_OWNER_USER = 1, NEW_OWNER_GROUP = 2, NEW_OWNER_STEP = 4 };

#endif
