/* The leader's work on destroyed containers that are kept. See README.md. */
#ifndef MGMT_UNDELETE_H
#define MGMT_UNDELETE_H

#include "proto/undelete.pb-c.h"
#include "server/mgmt/mgmt_internal.h"

/* --- undelete.c --- */
int co_fn svc_cont_list_kept(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_undelete(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_purge(struct mgmt *mgmt, struct ms_req *req);
/* Purges some of the containers whose time is over. The leader calls it in the background. */
void co_fn ms_kept_expire(struct mgmt *mgmt);

/* --- requests/svc_cont.c --- */
/* Returns whether the user could have had a pool handle that is not read-only. */
bool ms_read_only_by_choice(const struct st_handle *pool_handle);
/* Commits a command that answers with the uuid of a container. */
int co_fn ms_commit_for_cont(struct mgmt *mgmt, const Ms__Cmd *cmd, uuid_t ret_cont);

#endif
