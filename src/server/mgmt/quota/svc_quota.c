/*
 * Serves the request that sets a quota limit, after checking the caller's rights. It also decides
 * to which owner and group a user may charge a container.
 */
#include "server/mgmt/quota/ledger.h"

#include <daos_errno.h>

#include "base/bounds.h"
#include "proto/feature.h"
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
		return m->project <= PROJECT_MAX && strlen(m->name) <= QUOTA_NAME_MAX &&
		       (m->user[0] == '\0' ||
			(principal_is_valid(m->user) &&
			 (m->name[0] != '\0' || m->project >= USER_PROJECT_MIN)));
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

/* Remove the rows of users for whom nothing is stored. Clients must have forgotten their numbers.
 * A failure only leaves the rows there. */
static void co_fn
former_users_remove(struct mgmt *mgmt, struct ms_req *req)
{
	const struct st_handle *h =
	    ms_cont_handle(mgmt, &((const Quota__SetReq *)req->msg)->cont_handle);
	const uint64_t now_ns = xs_now_fresh_ns(mgmt->xs);
	Quota__SetReq own = QUOTA__SET_REQ__INIT;
	struct ledger *l = ledger_of(mgmt);
	uuid_t pool_uuid, cont_uuid;
	struct st_limits *rows;
	Ms__Cmd cmd;

	if (h == NULL || l == NULL || !ledger_is_complete(l, h->pool))
		return;
	rows = &h->cont->limits;
	own.former = arena_alloc(&req->arena, (rows->nr + 1) * sizeof(*own.former));
	for (struct st_limit *p = rows->v; own.former != NULL && p < rows->v + rows->nr; p++) {
		if (p->told_ns == TOLD_BY_COMMAND)
			p->told_ns = now_ns;
		if (!limit_is_users(p) || p->told_ns == TOLD_NO_MORE ||
		    max_u64(p->told_ns, l->created_ns) + QUOTA_USER_LEASE_MS * 2000000ull >
			now_ns ||
		    ledger_find(l, h->cont, p->project) != NULL)
			continue;
		p->told_ns = TOLD_NO_MORE;
		own.former[own.n_former++] = p->project;
	}
	if (own.n_former == 0)
		return;
	ms_cmd_start(mgmt, &cmd, MS_CMD_QUOTA_SET);
	uuid_copy(pool_uuid, h->pool->uuid);
	uuid_copy(cont_uuid, h->cont->uuid);
	cmd.pool = msg_uuid(pool_uuid);
	cmd.cont = msg_uuid(cont_uuid);
	cmd.req.data = arena_alloc(&req->arena, quota__set_req__get_packed_size(&own));
	if (cmd.req.data == NULL)
		return;
	cmd.req.len = quota__set_req__pack(&own, cmd.req.data);
	(void)ms_commit(mgmt, &cmd, NULL);
}

/* Find the user's project, and note that a client may now use its number. Returns false if there is
 * no such project, or clients are no longer given its number. */
static bool
user_project_tell(struct mgmt *mgmt, struct st_cont *cont, const char *user, uint32_t *ret_project)
{
	struct st_limit *row = limits_user_project(&cont->limits, user, ret_project)
				   ? limits_find(&cont->limits, QUOTA_PROJECT, *ret_project, "")
				   : NULL;

	if (row == NULL || row->told_ns == TOLD_NO_MORE)
		return false;
	row->told_ns = xs_now_fresh_ns(mgmt->xs);
	return true;
}

/* Reply with the number of a user's own project, and create it if necessary. Root may name another
 * user, and so may a handle with the right that an S3 gateway needs to act for users. The owner
 * gets no project, because the whole container counts for the owner. */
static int co_fn
user_project_get(struct mgmt *mgmt, struct ms_req *req, Quota__SetRep *rep, bool has_made_room)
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
	    user_project_tell(mgmt, h->cont, own.user, &rep->project))
		return 0;
	if (!has_made_room) { /* that yields, so the handle is looked up again */
		former_users_remove(mgmt, req);
		return user_project_get(mgmt, req, rep, true);
	}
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
		return user_project_get(mgmt, req, rep, false);
	if (msg->limit != NULL && msg->limit->kind == QUOTA_PROJECT && msg->limit->project == 0)
		former_users_remove(mgmt, req);
	rc = request_is_valid(msg) ? subject_find(mgmt, req, &pool, &cont) : -DER_INVAL;
	if (rc == 0 && msg->limit->kind == QUOTA_PROJECT &&
	    (msg->limit->project == 0 || msg->limit->user[0] != '\0'))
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
