/*
 * The leader's part in the history, which records who has made which administrative change
 * (README.md).
 */
#ifndef MGMT_HISTORY_H
#define MGMT_HISTORY_H

#include "server/mgmt/history/record.h"
#include "server/mgmt/leader/leader.h"

/* --- history.c --- */

/* Runs the handler of a request, and records it if a user asks for an administrative change. */
int co_fn ms_history_handle(struct mgmt *mgmt, struct ms_req *req);
/* Appends a word to the details of the request's entry, and marks that entry as destructive. */
void ms_history_warn(struct ms_req *req, const char *word);
/* Makes the command carry the entry of the request, so that both are committed together. */
void ms_history_attach(struct ms_req *req, Ms__Cmd *cmd);
/* Records a change that the service makes by itself with this command, and commits the command. */
int co_fn ms_history_commit(struct mgmt *mgmt, const Ms__Cmd *cmd, struct change_record *r);
int co_fn svc_history_add(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_history_list(struct mgmt *mgmt, struct ms_req *req);

/* --- describe.c --- */

/* Describes a request before its handler runs. Returns false if the history leaves it out. */
bool history_describe(const struct state *st, const struct ms_req *req, struct change_record *r);
/* Describes a request to open a pool or a container for changes, after the ACL has refused it. */
bool history_describe_denied(const struct state *st, const struct ms_req *req,
			     struct change_record *r);
/* Names the container and its pool, and adds its uuid to the details. */
void history_describe_cont(struct change_record *r, const struct st_cont *cont);

#endif
