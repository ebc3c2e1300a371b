/* The users of a target's arrays (obj_users.c). */
#ifndef SERVER_OBJ_USERS_H
#define SERVER_OBJ_USERS_H

#include "base/htable.h"
#include "base/list.h"
#include "net/rpc/rpc.h"

struct obj_users {
	struct htable objects; /* struct used */
	struct htable users;   /* struct user */
	struct list by_age;    /* struct user, the least recently renewed first */
};

void obj_users_init(struct obj_users *t);
void obj_users_fini(struct obj_users *t);
void obj_use_handle(struct rpc_in *in, void *arg);

#endif
