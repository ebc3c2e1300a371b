/*
 * The requests to the management service about usage, quotas, projects and open handles (quota.h,
 * room.h).
 */
#include "client/quota/quota.h"

#include <stdio.h>

#include <daos_security.h>
#include <gurt/common.h>

#include "base/ids/usage.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "client/cont/cont.h"
#include "client/event/event.h"
#include "client/pool/ask.h"
#include "client/quota/room.h"
#include "proto/feature.h"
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

/* Find the name under which a user is charged, which is the one that the agent puts into
 * credentials. Subordinate ids share one name, because each user has enough of them to use up the
 * numbers of projects. */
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
dc_user_name(uid_t uid, char **ret_name)
{
	struct naming n = {.uid = uid};
	const int rc = io_thread_call(name_find, &n);

	return rc != 0 || (*ret_name = mem_strdup(n.name)) != NULL ? rc : -DER_NOMEM;
}

/* Forget the cached projects of users when their lease has ended. The service may give the number
 * of a user without files to another user. */
static void
users_expire(struct cont *cont)
{
	const uint64_t now_ns = env_mono_ns(client_env(cont->client));

	if (now_ns < cont->users_until_ns)
		return;
	for (uint32_t i = 0; i < CONT_USER_SLOTS; i++)
		cont->user_projects[i] = 0;
	cont->users_until_ns = now_ns + QUOTA_USER_LEASE_MS * MS_NS;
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
	users_expire(cont);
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

void
dc_cont_exceed(daos_handle_t coh, uint32_t excess)
{
	CONT_PIN(cont, client_default(), coh);

	if (cont != NULL)
		cont->excess = (uint8_t)excess;
}

/* Handle one row of the usage. The rows of project directories come first, and fill `paths`, which
 * has an entry for each project. For a user's row it calls fn with each project. */
static int
row_visit(const Quota__Usage *u, char **paths, dc_user_fn *fn, void *arg)
{
	const Quota__Limit *limit = u->limit;
	int rc = 0;

	if (limit->kind == QUOTA_PROJECT && limit->project <= PROJECT_MAX) {
		free(paths[limit->project]);
		return (paths[limit->project] = mem_strdup(limit->name)) != NULL ? 0 : -DER_NOMEM;
	}
	for (size_t i = 0; rc == 0 && limit->kind == QUOTA_USER && i < u->n_projects; i++)
		rc = u->projects[i] <= PROJECT_MAX
			 ? fn(u->projects[i], limit->name, paths[u->projects[i]] ?: "", arg)
			 : -DER_PROTO;
	return rc;
}

int
dc_cont_users_each(daos_handle_t coh, dc_user_fn *fn, void *arg)
{
	char **paths = mem_calloc(PROJECT_MAX + 1, sizeof(*paths));
	Quota__UsageReq req = QUOTA__USAGE_REQ__INIT;
	int rc = paths != NULL ? 0 : -DER_NOMEM;
	Quota__UsageRep *rep;

	req.all_users = true;
	for (bool more = true; more && rc == 0 && (rc = dc_cont_usage(coh, &req, &rep)) == 0;) {
		for (size_t i = 0; rc == 0 && i < rep->n_rows; i++, req.skip++)
			rc = rep->rows[i]->limit != NULL ? row_visit(rep->rows[i], paths, fn, arg)
							 : 0;
		more = rep->more && rep->n_rows > 0;
		quota__usage_rep__free_unpacked(rep, NULL);
	}
	for (uint32_t i = 0; paths != NULL && i <= PROJECT_MAX; i++)
		free(paths[i]);
	free(paths);
	return rc;
}

int
dc_cont_user_add(daos_handle_t coh, uint32_t project, const char *user, const char *path)
{
	Quota__SetReq req = QUOTA__SET_REQ__INIT;
	Quota__Limit limit = QUOTA__LIMIT__INIT;
	uint32_t given;

	limit.kind = QUOTA_PROJECT;
	limit.project = project;
	limit.name = (char *)path;
	limit.user = req.user = (char *)user;
	req.limit = &limit;
	return dc_cont_quota_set(coh, &req, &given);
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
