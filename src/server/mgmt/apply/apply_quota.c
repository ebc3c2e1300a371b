/* Applies the command that changes a quota limit, or the projects of a container's users. */
#define LOG_FACILITY "mgmt"

#include "base/ids/usage.h"
#include "server/mgmt/apply/apply.h"
#include "server/mgmt/state/old_hooks.h"
#include "server/mgmt/state/records/limits.h"

/* Take the first project number after `after` that is free. There is one, because there are fewer
 * limits than numbers. */
static uint32_t
project_choose(struct st_cont *cont, uint32_t after)
{
	const bool has_users = cont_has_users(cont);
	struct st_limits *l = &cont->limits;

	do
		after = after % (has_users ? USER_PROJECT_MIN - 1 : PROJECT_MAX) + 1;
	while (limits_find(l, QUOTA_PROJECT, after, "") != NULL);
	return l->last_project = after;
}

static int
user_project_add(struct ap *a, struct st_limits *l, const char *user)
{
	uint32_t project;

	if (!limits_user_project(l, user, &project)) {
		if (l->nr >= QUOTA_LIMIT_NR_MAX)
			return -DER_OVERFLOW;
		must(limit_add(l, QUOTA_PROJECT, project, "", user));
	}
	limits_find(l, QUOTA_PROJECT, project, "")->told_ns = TOLD_BY_COMMAND;
	ap_reply_rep(a, project, NULL);
	return 0;
}

static int
users_forget(struct st_limits *l, const Quota__SetReq *req)
{
	for (size_t i = 0; i < req->n_former; i++) {
		struct st_limit *row = limits_find(l, QUOTA_PROJECT, req->former[i], "");

		if (limit_is_users(row))
			limit_remove(l, row);
	}
	return 0;
}

static int
limit_set(struct ap *a, struct st_limits *l, const Quota__SetReq *req)
{
	const Quota__Limit *m = req->limit;
	struct st_limit *limit = limits_find(l, m->kind, m->project, m->name);
	const struct st_limit *within = limits_find(l, QUOTA_PROJECT, req->within, "");
	const char *user = within != NULL && within->user != NULL ? within->user : "";
	uint32_t project = m->project;

	if (user[0] == '\0' && m->kind == QUOTA_PROJECT && !old_system_rule(a->st, OLD_RELEASE_8))
		user = m->user;
	if (limit_is_users(limit))
		return -DER_INVAL;
	if (limit == NULL && req->remove)
		return -DER_NONEXIST;
	if (limit == NULL && l->nr >= QUOTA_LIMIT_NR_MAX)
		return -DER_OVERFLOW;
	if (m->kind == QUOTA_PROJECT && project == 0)
		project = project_choose(cont_of(a), quota_set_args_get(a->cmd).last_project);
	if (limit == NULL)
		limit = must(limit_add(l, m->kind, project, m->name, user));
	else if (m->name[0] != '\0')
		replace_str(&limit->name, m->name);
	limit->told_ns = TOLD_BY_COMMAND;
	if (!req->keep_bytes)
		limit->of[QUOTA_BYTES] = m->bytes;
	if (!req->keep_files)
		limit->of[QUOTA_FILES] = m->files;
	if (req->remove ||
	    (m->kind != QUOTA_PROJECT && (limit->of[QUOTA_BYTES] | limit->of[QUOTA_FILES]) == 0))
		limit_remove(l, limit);
	ap_reply_rep(a, project, NULL);
	return 0;
}

int
apply_quota_set(struct ap *a)
{
	struct st_pool *pool = pool_of(a);
	struct st_cont *cont = cont_of(a);
	bool is_needed;
	int rc;

	if (pool == NULL || (cont == NULL && a->cmd->cont.len != 0))
		return -DER_NONEXIST;
	REQ(Quota__SetReq, quota__set_req);
	if (req->limit != NULL)
		rc = limit_set(a, cont != NULL ? &cont->limits : &pool->limits, req);
	else if (cont != NULL && req->n_former > 0)
		return users_forget(&cont->limits, req);
	else
		rc = cont != NULL ? user_project_add(a, &cont->limits, req->user) : -DER_PROTO;
	/* A new user must not make the updates of a pool without limits ask for allowances. */
	is_needed = req->limit != NULL || pool->limits.version != 0;
	if (rc == 0 && is_needed)
		limits_changed(a->st, pool);
	return rc;
}
