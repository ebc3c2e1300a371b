/* A copy of the list of a pool's containers, for work that yields between them. */
#ifndef SERVER_POOL_CONT_LIST_H
#define SERVER_POOL_CONT_LIST_H

#include <stdint.h>
#include <uuid/uuid.h>

struct catch_conts {
	uuid_t *v; /* the caller frees it */
	uint32_t nr, cap;
};

/* Append a container to the struct catch_conts in arg. It is a callback for vos_cont_list(). */
int catch_conts_add(const uuid_t uuid, void *arg);

#endif
