/*
 * Serves the requests that list, undelete and purge destroyed containers, and purges those whose
 * time is over in the background. A command names a container together with its destruction, so a
 * delayed command cannot affect a container that was undeleted and destroyed again.
 */
#include "server/mgmt/undelete/undelete.h"

#include <sys/param.h>

#include <daos_errno.h>

#include "base/time_units.h"
#include "proto/msg.h"
#include "server/mgmt/history/history.h"
#include "server/mgmt/requests/requests.h"
#include "server/mgmt/schedule/schedule.h"
#include "server/mgmt/state/records/kept.h"

enum { EXPIRE_BATCH_NR = 32 };

struct asker {
	const struct st_pool *pool;
	const struct st_handle *handle; /* NULL: an administrator */
	const char *user;               /* NULL: an administrator */
};

static int
asker_find(struct mgmt *mgmt, const struct ms_req *req, const char *pool,
	   const ProtobufCBinaryData *handle, struct asker *ret)
{
	*ret = (struct asker){.pool = state_pool_by_name(mgmt->st, pool)};
	if (ret->pool == NULL || ret->pool->state != POOL_ST_READY)
		return -DER_NONEXIST;
	if (handle->len == 0 && req->from_member)
		return 0;
	if (handle->len == sizeof(uuid_t))
		ret->handle = state_handle(mgmt->st, handle->data);
	if (ret->handle == NULL || ret->handle->pool != ret->pool || ret->handle->cont != NULL)
		return -DER_NO_HDL;
	ret->user = ret->handle->user ?: "";
	return 0;
}

/* Describe a container. The message points into the state, and is packed before anything yields. */
static Undelete__Container *
cont_msg(struct ms_req *req, const struct st_cont *cont, const char *user)
{
	Undelete__Container *m = ms_new(req, Undelete__Container, undelete__container__init);
	size_t len;
	const char *chars = prop_chars(&cont->props, DAOS_PROP_CO_OWNER, &len);
	char *owner = arena_alloc(&req->arena, len + 1), *destroyer = cont->destroyed_by ?: "";

	if (m == NULL || owner == NULL)
		return NULL;
	m->uuid = msg_uuid(cont->uuid);
	m->label = (char *)cont->label;
	m->destroyed_ms = cont->destroyed_ms;
	m->kept_until_ms = cont->kept_until_ms;
	m->snapshot_nr = cont->snap_nr;
	if (user == NULL || strcmp(user, destroyer) == 0 || access_is_owner(&cont->props, user)) {
		m->owner = memcpy(owner, chars, len);
		m->destroyed_by = destroyer;
	}
	return m;
}

static bool
is_listed(const Undelete__ListReq *msg, const struct st_cont *cont)
{
	if (msg->old_acls)
		return !st_cont_is_destroyed(cont) && access_has_old_default(&cont->props, true);
	return (msg->protected_ones ? state_cont_is_protected(cont) : st_cont_is_destroyed(cont)) &&
	       (msg->cont[0] == '\0' || state_cont_is_named(cont, msg->cont));
}

int co_fn
svc_cont_list_kept(struct mgmt *mgmt, struct ms_req *req)
{
	enum { PAGE_NR = 1024 };
	const Undelete__ListReq *msg = req->msg;
	Undelete__ListRep *rep = ms_new(req, Undelete__ListRep, undelete__list_rep__init);
	Undelete__Container **page = (Undelete__Container **)arena_alloc(
	    &req->arena, PAGE_NR * sizeof(Undelete__Container *));
	struct asker asker;
	bool found = false;
	uint32_t pos = 0;
	int rc = asker_find(mgmt, req, msg->pool, &msg->pool_handle, &asker);

	if (rc != 0 || rep == NULL || page == NULL)
		return rc != 0 ? rc : -DER_NOMEM;
	if (msg->after.len == sizeof(uuid_t))
		pos = uvec_pos(&asker.pool->conts, msg->after.data, &found);
	for (pos += found; pos < asker.pool->conts.nr && rep->n_conts < PAGE_NR; pos++) {
		if (!is_listed(msg, asker.pool->conts.v[pos]))
			continue;
		page[rep->n_conts] = cont_msg(req, asker.pool->conts.v[pos], asker.user);
		if (page[rep->n_conts++] == NULL)
			return -DER_NOMEM;
	}
	rep->conts = page;
	rep->more = pos < asker.pool->conts.nr;
	req->reply = &rep->base;
	return 0;
}

/* A destroyed container, as a command names it. */
struct kept_id {
	uuid_t pool, cont;
	uint64_t revoked_at; /* tells this destruction from a later one */
};

static struct kept_id
kept_id_of(const struct st_cont *cont)
{
	struct kept_id id = {.revoked_at = cont->revoked_at};

	uuid_copy(id.pool, cont->pool->uuid);
	uuid_copy(id.cont, cont->uuid);
	return id;
}

static void
cmd_start(struct mgmt *mgmt, Ms__Cmd *cmd, uint32_t kind, const struct kept_id *id)
{
	ms_cmd_start(mgmt, cmd, kind);
	cmd->pool = msg_uuid(id->pool);
	cmd->cont = msg_uuid(id->cont);
	cont_kept_args_set(cmd, (struct cont_kept_args){.revoked_at = id->revoked_at});
}

/* Find the container that the request names. A repeated request needs none, because it gets the
 * recorded result. */
static int
subject_find(struct mgmt *mgmt, const struct ms_req *req, struct kept_id *ret_id)
{
	const Undelete__ChangeReq *msg = req->msg;
	const struct st_cont *cont = NULL;
	struct asker asker;
	int rc = asker_find(mgmt, req, msg->pool, &msg->pool_handle, &asker);

	if (rc != 0)
		return rc;
	*ret_id = (struct kept_id){0};
	uuid_copy(ret_id->pool, asker.pool->uuid);
	if (state_result_known(mgmt->st, msg->id))
		return 0;
	if (msg->label[0] != '\0' && (!daos_label_is_valid(msg->label) ||
				      strcmp(msg->label, DAOS_PROP_CO_LABEL_DEFAULT) == 0))
		return -DER_INVAL;
	if (asker.handle != NULL && ms_read_only_by_choice(asker.handle))
		return -DER_NO_PERM;
	rc = state_kept_find(asker.pool, msg->cont, asker.user, &cont);
	if (rc == 0)
		*ret_id = kept_id_of(cont);
	return rc;
}

static int co_fn
change(struct mgmt *mgmt, struct ms_req *req, uint32_t kind, struct kept_id *ret_id)
{
	const Undelete__ChangeReq *msg = req->msg;
	Undelete__ChangeRep *rep = ms_new(req, Undelete__ChangeRep, undelete__change_rep__init);
	char *uuid = arena_alloc(&req->arena, UUID_STR_LEN);
	int rc = rep != NULL && uuid != NULL ? subject_find(mgmt, req, ret_id) : -DER_NOMEM;
	Ms__Cmd cmd;

	if (rc != 0)
		return rc;
	cmd_start(mgmt, &cmd, kind, ret_id);
	ms_cmd_ident(&cmd, msg->id);
	ms_history_attach(req, &cmd);
	cmd.name = msg->label;
	rc = ms_commit_for_cont(mgmt, &cmd, ret_id->cont);
	uuid_unparse_lower(ret_id->cont, uuid);
	rep->uuid = uuid;
	req->reply = &rep->base;
	return rc;
}

int co_fn
svc_cont_undelete(struct mgmt *mgmt, struct ms_req *req)
{
	struct kept_id id;
	int rc = change(mgmt, req, MS_CMD_CONT_UNDELETE, &id);

	if (rc == 0)
		ms_schedule_resume(mgmt, id.pool, id.cont);
	return rc;
}

int co_fn
svc_cont_purge(struct mgmt *mgmt, struct ms_req *req)
{
	struct kept_id id;
	int rc = change(mgmt, req, MS_CMD_CONT_PURGE, &id);

	if (rc == 0) /* ms_reap() repeats this for the ranks that do not answer */
		(void)ms_cont_reap(mgmt, id.pool, id.cont);
	return rc;
}

/* --- expiry --- */

/* List containers whose time is over, and compute purge_due_ms again. The listed ones count for it
 * too, because their purge may fail. */
static uint32_t
expired_list(struct state *st, uint64_t now_ms, struct kept_id ids[EXPIRE_BATCH_NR])
{
	uint32_t nr = 0;

	st->purge_due_ms = UINT64_MAX;
	uvec_for_each (pool, const struct st_pool, &st->pools) {
		uvec_for_each (cont, const struct st_cont, &pool->conts) {
			if (!st_cont_is_destroyed(cont))
				continue;
			st->purge_due_ms = MIN(st->purge_due_ms, cont->kept_until_ms);
			if (cont->kept_until_ms <= now_ms && nr < EXPIRE_BATCH_NR)
				ids[nr++] = kept_id_of(cont);
		}
	}
	return nr;
}

static int co_fn
expired_purge(struct mgmt *mgmt, const struct kept_id *id)
{
	const struct st_pool *pool = state_pool(mgmt->st, id->pool);
	const struct st_cont *cont = pool != NULL ? state_cont(pool, id->cont) : NULL;
	struct change_record r;
	Ms__Cmd cmd;

	if (cont == NULL)
		return 0;
	record_init(&r);
	record_name(r.operation, "container purge");
	history_describe_cont(&r, cont);
	record_detail(&r, "expired");
	cmd_start(mgmt, &cmd, MS_CMD_CONT_PURGE, id);
	return ms_history_commit(mgmt, &cmd, &r);
}

void co_fn
ms_kept_expire(struct mgmt *mgmt)
{
	uint64_t now_ms = env_real_ns(xs_env(mgmt->xs)) / MS_NS;
	struct kept_id ids[EXPIRE_BATCH_NR];
	uint32_t nr = now_ms >= mgmt->st->purge_due_ms ? expired_list(mgmt->st, now_ms, ids) : 0;

	for (uint32_t i = 0; i < nr; i++)
		if (expired_purge(mgmt, &ids[i]) != 0)
			return;
	if (nr == EXPIRE_BATCH_NR)
		ms_kick(mgmt);
}
