/*
 * Serves the request that sets a quota limit, after checking the caller's rights. It also decides
 * to which owner and group a user may charge a container.
 */
#include "server/mgmt/quota/ledger.h"

#include <daos_errno.h>

#include "proto/msg.h"
#include "proto/undelete.h"
#include "server/mgmt/history/history.h"

static bool
is_of_container(uint32_t kind)
{
	return kind == QUOTA_CONTAINER || kind == QUOTA_PROJECT;
}

static bool
value_is_valid(uint32_t kind, uint64_t value)
{
	return value <= QUOTA_MAX || (value == QUOTA_UNLIMITED && kind == QUOTA_USER);
}

static bool
principal_is_valid(const char *name)
{
	return name[0] != '@' && strchr(name, '@') != NULL &&
	       strlen(name) <= DAOS_ACL_MAX_PRINCIPAL_LEN;
}

static bool
request_is_valid(const Quota__SetReq *msg)
{
	const Quota__Limit *m = msg->limit;

	if (m == NULL || m->kind < QUOTA_CONTAINER || m->kind > QUOTA_DEFAULT_USER ||
	    !value_is_valid(m->kind, m->bytes) || !value_is_valid(m->kind, m->files))
		return false;
	if (m->kind == QUOTA_PROJECT)
		return m->project <= PROJECT_MAX && strlen(m->name) <= QUOTA_NAME_MAX;
	if (m->project != 0 || msg->remove)
		return false;
	if (m->kind != QUOTA_USER && m->kind != QUOTA_GROUP)
		return m->name[0] == '\0';
	return principal_is_valid(m->name);
}

/* Return the number after which a new project gets its own. It skips numbers that have usage,
 * because a cloned container has projects of which the service has no record. */
static uint32_t
project_after(const struct ledger *l, const struct st_cont *cont)
{
	uint32_t after = cont->limits.last_project;

	for (uint32_t i = 0;
	     i < PROJECT_MAX && ledger_find(l, cont, after % PROJECT_MAX + 1) != NULL; i++)
		after = after % PROJECT_MAX + 1;
	return after;
}

/* Find the pool or container of the limit, and check the caller's rights. The owning group may set
 * properties by default, so the right to change the ACL is needed too. */
static int
subject_find(struct mgmt *mgmt, const struct ms_req *req, const struct st_pool **ret_pool,
	     const struct st_cont **ret_cont)
{
	static const uint64_t rights = DAOS_ACL_PERM_SET_PROP | DAOS_ACL_PERM_SET_ACL;
	const Quota__SetReq *msg = req->msg;
	const struct st_handle *h = ms_cont_handle(mgmt, &msg->cont_handle);

	if (!is_of_container(msg->limit->kind)) {
		*ret_cont = NULL;
		*ret_pool = state_pool_by_name(mgmt->st, msg->pool);
		if (!req->from_member)
			return -DER_NO_PERM;
		return *ret_pool == NULL || (*ret_pool)->state != POOL_ST_READY ? -DER_NONEXIST : 0;
	}
	if (h == NULL)
		return -DER_NO_HDL;
	*ret_pool = h->pool;
	*ret_cont = h->cont;
	return (h->rights & rights) == rights ? 0 : -DER_NO_PERM;
}

/* Commit a Quota.SetReq, and reply with the project's number. cont may be NULL. */
static int co_fn
set_commit(struct mgmt *mgmt, struct ms_req *req, const struct st_pool *pool,
	   const struct st_cont *cont, ProtobufCBinaryData packed)
{
	const Quota__SetReq *msg = req->msg;
	const struct ledger *l = ledger_of(mgmt);
	uuid_t pool_uuid, cont_uuid;
	uint64_t project = 0;
	Ms__Cmd cmd;
	int rc;

	if (l == NULL)
		return -DER_NOMEM;
	ms_cmd_start(mgmt, &cmd, MS_CMD_QUOTA_SET);
	ms_cmd_ident(&cmd, msg->id);
	ms_history_attach(req, &cmd);
	uuid_copy(pool_uuid, pool->uuid);
	cmd.pool = msg_uuid(pool_uuid);
	if (cont != NULL) {
		uuid_copy(cont_uuid, cont->uuid);
		cmd.cont = msg_uuid(cont_uuid);
		quota_set_args_set(&cmd,
				   (struct quota_set_args){.last_project = project_after(l, cont)});
	}
	cmd.req = packed;
	rc = ms_commit_number(mgmt, &cmd, &project);
	if (rc == 0)
		ms_map_push(mgmt, pool_uuid); /* the others hear of it with a heartbeat */
	((Quota__SetRep *)req->reply)->project = (uint32_t)project;
	return rc;
}

/* Reply with the number of a user's own project, and create it if necessary. Root may name another
 * user, and so may a handle with the right that an S3 gateway needs to act for users. The owner
 * gets no project, because the whole container counts for the owner. */
static int co_fn
user_project_get(struct mgmt *mgmt, struct ms_req *req, Quota__SetRep *rep)
{
	const Quota__SetReq *msg = req->msg;
	const struct st_handle *h = ms_cont_handle(mgmt, &msg->cont_handle);
	Quota__SetReq own = QUOTA__SET_REQ__INIT;
	ProtobufCBinaryData packed;
	const char *owner;
	size_t len;

	if (h == NULL || h->up == NULL)
		return -DER_NO_HDL;
	if ((h->rights & DAOS_ACL_PERM_WRITE) == 0)
		return -DER_NO_PERM;
	own.user = strcmp(h->up->user, "root@") == 0 || (h->rights & DAOS_ACL_PERM_GET_ACL) != 0
		       ? msg->user
		       : h->up->user;
	if (!principal_is_valid(own.user))
		return -DER_INVAL;
	owner = prop_chars(&h->cont->props, DAOS_PROP_CO_OWNER, &len);
	if (prop_num(&h->cont->props, PROP_CO_USER_DIRECTORIES, 0) == 0 ||
	    (len == strlen(own.user) && memcmp(owner, own.user, len) == 0) ||
	    limits_user_project(&h->cont->limits, own.user, &rep->project))
		return 0;
	packed.data = arena_alloc(&req->arena, quota__set_req__get_packed_size(&own));
	if (packed.data == NULL)
		return -DER_NOMEM;
	packed.len = quota__set_req__pack(&own, packed.data);
	return set_commit(mgmt, req, h->pool, h->cont, packed);
}

int co_fn
svc_quota_set(struct mgmt *mgmt, struct ms_req *req)
{
	const Quota__SetReq *msg = req->msg;
	Quota__SetRep *rep = ms_new(req, Quota__SetRep, quota__set_rep__init);
	const struct st_pool *pool;
	const struct st_cont *cont;
	int rc;

	if (rep == NULL)
		return -DER_NOMEM;
	req->reply = &rep->base;
	if (msg->limit == NULL && msg->user[0] != '\0')
		return user_project_get(mgmt, req, rep);
	rc = request_is_valid(msg) ? subject_find(mgmt, req, &pool, &cont) : -DER_INVAL;
	if (rc == 0 && msg->limit->kind == QUOTA_PROJECT && msg->limit->project == 0)
		rc = ms_room_take(mgmt, msg->id, pool, cont != NULL ? &cont->props : NULL,
				  req->body_len);
	if (rc != 0)
		return rc;
	return set_commit(
	    mgmt, req, pool, cont,
	    (ProtobufCBinaryData){.data = (uint8_t *)req->body, .len = req->body_len});
}

static bool
is_in_group(const struct st_handle *h, const char *group)
{
	for (uint32_t i = 0; i < h->group_nr; i++)
		if (strcmp(h->groups[i], group) == 0)
			return true;
	return strcmp(h->group, group) == 0;
}

bool
ms_may_charge(const struct st_pool *pool, const struct st_handle *h, Mgmt__Prop *const *props,
	      size_t nr)
{
	const Mgmt__Prop *user = prop_find(props, nr, DAOS_PROP_CO_OWNER);
	const Mgmt__Prop *group = prop_find(props, nr, DAOS_PROP_CO_OWNER_GROUP);

	if (pool->limits.nr == 0 || (user == NULL && group == NULL))
		return true;
	return h != NULL && h->user != NULL && (user == NULL || strcmp(user->str, h->user) == 0) &&
	       (group == NULL || is_in_group(h, group->str));
}
