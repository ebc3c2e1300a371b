/* The requests behind quota.h and room.h. */
#include "client/quota/quota.h"

#include <stdio.h>

#include <daos_security.h>
#include <gurt/common.h>

#include "client/cont/cont.h"
#include "client/event/event.h"
#include "client/pool/ask.h"
#include "client/quota/room.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "runtime/io_thread.h"

/* A request, and the fields of it that name its handle. */
struct asking {
	daos_handle_t handle;
	struct ms_request request;
	ProtobufCBinaryData *uuid;
	bool relayed;
};

static int co_fn
cont_ask_op(struct op *op, void *arg)
{
	const struct asking *a = arg;
	CONT_PIN(cont, op->ctx->client, a->handle);

	if (cont == NULL)
		return -DER_NO_HDL;
	*a->uuid = msg_uuid(cont->handle);
	return a->relayed && pool_relay(op, cont->pool, &a->request, RELAY_SPACE_MS, NULL)
		   ? 0
		   : cont_request(op, cont, &a->request);
}

static struct ms_request
usage_request(const Quota__UsageReq *req, Quota__UsageRep **ret_rep)
{
	return (struct ms_request){.opc = OPC_MS_USAGE_QUERY,
				   .msg = &req->base,
				   .rep_desc = &quota__usage_rep__descriptor,
				   .ret_rep = ret_rep};
}

int
dc_pool_usage(daos_handle_t poh, Quota__UsageReq *req, Quota__UsageRep **ret_rep)
{
	return pool_ask(poh, usage_request(req, ret_rep), &req->pool_handle, &req->pool);
}

int
dc_cont_usage(daos_handle_t coh, Quota__UsageReq *req, Quota__UsageRep **ret_rep)
{
	struct asking a = {coh, usage_request(req, ret_rep), &req->cont_handle};

	return op_run(NULL, cont_ask_op, &a, sizeof(a));
}

int
dc_cont_quota_set(daos_handle_t coh, Quota__SetReq *req, uint32_t *ret_project)
{
	Quota__SetRep *rep = NULL;
	struct asking a = {
	    coh,
	    {OPC_MS_QUOTA_SET, &req->base, &req->id, &quota__set_rep__descriptor, &rep},
	    &req->cont_handle};
	int rc = op_run(NULL, cont_ask_op, &a, sizeof(a));

	if (rc != 0)
		return rc;
	*ret_project = rep->project;
	quota__set_rep__free_unpacked(rep, NULL);
	return 0;
}

bool
dc_cont_has_user_directories(daos_handle_t coh)
{
	CONT_PIN(cont, client_default(), coh);

	return cont != NULL && cont->has_users;
}

struct naming {
	uid_t uid;
	char name[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN];
};

/* The name is the one that the agent puts into credentials. Subordinate ids share one, because each
 * user has enough of them to use up the numbers of projects. */
static int
name_find(void *arg)
{
	enum { SUBORDINATE_MIN = 100000 };
	struct naming *n = arg;
	char *name = NULL;
	int rc = daos_acl_uid_to_principal(n->uid, &name);

	if (rc == 0 && strchr(name, '@')[1] != '\0') /* the user's own name has a domain */
		*strrchr(name, '@') = '\0';
	if (rc == 0 || n->uid >= SUBORDINATE_MIN)
		snprintf(n->name, sizeof(n->name), "%s", rc == 0 ? name : "nobody@");
	else
		snprintf(n->name, sizeof(n->name), "%u@", n->uid);
	D_FREE(name);
	return rc == -DER_NONEXIST ? 0 : rc;
}

int
dc_cont_user_project(daos_handle_t coh, uid_t uid, uint32_t *ret_project)
{
	Quota__SetReq req = QUOTA__SET_REQ__INIT;
	CONT_PIN(cont, client_default(), coh);
	struct naming n = {.uid = uid};
	uint64_t known;
	int rc;

	*ret_project = 0;
	if (cont == NULL || !cont->user_directories)
		return cont == NULL ? -DER_NO_HDL : 0;
	known = cont->user_projects[uid % CONT_USER_SLOTS];
	if (known >> 32 == uid) {
		*ret_project = (uint32_t)known;
		return 0;
	}
	req.user = n.name;
	/* A directory service may be slow. */
	rc = io_thread_call(name_find, &n) ?: dc_cont_quota_set(coh, &req, ret_project);
	if (rc == 0)
		cont->user_projects[uid % CONT_USER_SLOTS] = (uint64_t)uid << 32 | *ret_project;
	return rc;
}

int
dc_cont_handles(daos_handle_t poh, const char *cont, Quota__HandlesRep **ret_rep)
{
	Quota__HandlesReq req = QUOTA__HANDLES_REQ__INIT;
	struct ms_request r = {OPC_MS_CONT_HANDLES, &req.base, NULL,
			       &quota__handles_rep__descriptor, ret_rep};

	req.cont = (char *)cont;
	return pool_ask(poh, r, &req.pool_handle, NULL);
}

static void
tighten(struct dc_quota *q, uint64_t limit, uint64_t used)
{
	uint64_t left = limit > used ? limit - used : 0;

	if (limit != 0 && (q->limit == 0 || left < q->left))
		*q = (struct dc_quota){limit, left};
}

int
dc_cont_room(daos_handle_t coh, uint32_t project, struct dc_room *ret_room)
{
	Quota__UsageReq req = QUOTA__USAGE_REQ__INIT;
	Quota__UsageRep *rep;
	struct asking a = {coh, usage_request(&req, &rep), &req.cont_handle, .relayed = true};
	int rc;

	*ret_room = (struct dc_room){0};
	req.one_project = true;
	req.project = project;
	rc = op_run(NULL, cont_ask_op, &a, sizeof(a));
	if (rc != 0)
		return rc;
	for (size_t i = 0; i < rep->n_rows && rep->rows[i]->limit != NULL; i++) {
		const Quota__Usage *u = rep->rows[i];

		tighten(&ret_room->bytes, u->limit->bytes, u->bytes);
		tighten(&ret_room->files, u->limit->files, u->files);
		if (u->limit->kind == QUOTA_CONTAINER || u->limit->kind == QUOTA_PROJECT) {
			ret_room->file_nr = u->files;
			ret_room->has_file_nr = u->has_files;
		}
	}
	quota__usage_rep__free_unpacked(rep, NULL);
	return 0;
}
