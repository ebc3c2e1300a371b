/*
 * A container whose creator chose its UUID, as DAOS_OPC_CONT_CREATE allows.
 *
 * The creator may destroy the container and use the UUID again at once, but the engines refuse a
 * destroyed container's UUID until its capabilities have expired. So the container gets a new UUID
 * as any other, and a label made from the chosen one. The service finds it by either UUID.
 */
#ifndef PROTO_CONT_ALIAS_H
#define PROTO_CONT_ALIAS_H

#include <string.h>
#include <uuid/uuid.h>

#define CONT_ALIAS_PREFIX "uuid."
enum { CONT_ALIAS_SIZE = sizeof(CONT_ALIAS_PREFIX) + 36 };

static inline const char *
cont_alias_label(const uuid_t chosen, char label[CONT_ALIAS_SIZE])
{
	memcpy(label, CONT_ALIAS_PREFIX, sizeof(CONT_ALIAS_PREFIX));
	uuid_unparse_lower(chosen, label + strlen(CONT_ALIAS_PREFIX));
	return label;
}

#endif
