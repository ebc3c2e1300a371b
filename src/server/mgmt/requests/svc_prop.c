/*
 * Properties and attributes of pools and containers. A request names them by label or uuid; when it
 * carries a handle, that handle's rights decide.
 */
#define LOG_FACILITY "mgmt"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>
#include <daos_prop.h>
#include <daos_security.h>

#include "proto/msg.h"
#include "proto/new_owner.h"
#include "proto/object/atime_defs.h"
#include "proto/undelete.h"
#include "server/mgmt/history/history.h"
#include "server/mgmt/requests/requests.h"
#include "server/mgmt/requests/default_redundancy.h"
#include "server/mgmt/state/pools/state_exclusion.h"
#include "server/mgmt/schedule/periods.h"
#include "server/mgmt/schedule/schedule.h"
#include "server/mgmt/quota/svc.h"
#include "server/mgmt/state/pools/census.h"

struct target {
	struct st_pool *pool;
	struct st_cont *cont;           /* NULL: the pool */
	const struct st_handle *handle; /* NULL: an administrator */
};

static const struct st_handle *
handle_of(struct mgmt *mgmt, const ProtobufCBinaryData *b, int *rc)
{
	const struct st_handle *h = NULL;

	if (b->len == 0)
		return NULL;
	if (b->len == sizeof(uuid_t))
		h = state_handle(mgmt->st, b->data);
	if (h == NULL)
		*rc = -DER_NO_HDL;
	return h;
}

static int
target_of(struct mgmt *mgmt, const struct ms_req *req, const char *pool, const char *cont,
	  const ProtobufCBinaryData *ph, const ProtobufCBinaryData *ch, struct target *t)
{
	int rc = 0;

	memset(t, 0, sizeof(*t));
	t->pool = state_pool_by_name(mgmt->st, pool);
	if (t->pool == NULL || t->pool->state == POOL_ST_DESTROYING)
		return -DER_NONEXIST;
	if (cont[0] != '\0') {
		t->cont = state_cont_by_name(t->pool, cont);
		if (t->cont == NULL)
			return -DER_NONEXIST;
		t->handle = handle_of(mgmt, ch, &rc);
		if (rc != 0)
			return rc;
		if (t->handle != NULL && t->handle->cont != t->cont)
			return -DER_NO_HDL;
	} else {
		t->handle = handle_of(mgmt, ph, &rc);
		if (rc != 0)
			return rc;
		if (t->handle != NULL && (t->handle->pool != t->pool || t->handle->cont != NULL))
			return -DER_NO_HDL;
	}
	return t->handle != NULL || req->from_member ? 0 : -DER_NO_PERM;
}

static int
room_take(struct mgmt *mgmt, const Mgmt__CmdId *id, const struct target *t, uint64_t bytes)
{
	return ms_room_take(mgmt, id, t->handle != NULL ? t->pool : NULL,
			    t->cont != NULL ? &t->cont->props : NULL, bytes);
}

static bool
may(const struct target *t, uint64_t perms)
{
	return t->handle == NULL || (t->handle->rights & perms) == perms;
}

/* Attributes are data of whoever may write. */
static bool
may_write_attrs(const struct target *t)
{
	if (t->handle == NULL)
		return true;
	if (t->cont != NULL)
		return may(t, DAOS_ACL_PERM_WRITE);
	return (t->handle->flags & (DAOS_PC_RW | DAOS_PC_EX)) != 0;
}

/* --- properties ------------------------------------------------------------------------------ */

int co_fn
svc_get_prop(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__PropGetReq *msg = req->msg;
	struct target t;
	int rc;

	rc = target_of(mgmt, req, msg->pool, msg->cont, &msg->pool_handle, &msg->cont_handle, &t);
	if (rc != 0)
		return rc;
	if (t.cont != NULL && !may(&t, DAOS_ACL_PERM_GET_PROP))
		return -DER_NO_PERM;
	Mgmt__PropGetRep *rep = ms_new(req, Mgmt__PropGetRep, mgmt__prop_get_rep__init);

	if (rep == NULL)
		return -DER_NOMEM;
	rc = ms_props_msg(&req->arena, t.pool, t.cont, &rep->props, &rep->n_props);
	if (rc == 0 && t.cont != NULL && t.handle != NULL)
		ms_props_hide(t.handle->rights, rep->props, &rep->n_props);
	req->reply = &rep->base;
	return rc;
}

/* Tell whether the new schedule keeps fewer snapshots of some unit. The first one after a pause
 * could let any of the earlier snapshots expire. */
static bool
shortens_schedule(const struct st_cont *cont, uint64_t schedule)
{
	uint64_t old = prop_num(&cont->props, PROP_CO_SNAP_SCHEDULE, 0);

	for (uint32_t unit = 0; unit < SCHEDULE_UNIT_NR; unit++)
		if (schedule_count(schedule, unit) < schedule_count(old, unit))
			return true;
	return old == 0 && schedule != 0 && schedule_newest(cont) != 0;
}

/* Rights for what is to be changed. */
static bool
may_set(const struct target *t, const Mgmt__PropSetReq *msg)
{
	size_t i;

	if (t->handle == NULL)
		return true;
	if (t->cont == NULL)
		return false; /* pools are changed by administrators */
	for (i = 0; i < msg->n_props; i++) {
		uint64_t need = DAOS_ACL_PERM_SET_PROP;

		if (msg->props[i]->type == DAOS_PROP_CO_ACL)
			need = DAOS_ACL_PERM_SET_ACL;
		if (msg->props[i]->type == DAOS_PROP_CO_OWNER ||
		    msg->props[i]->type == DAOS_PROP_CO_OWNER_GROUP)
			need = DAOS_ACL_PERM_SET_OWNER;
		if (msg->props[i]->type == PROP_CO_NEW_OWNER)
			need = DAOS_ACL_PERM_WRITE;
		if (msg->props[i]->type == PROP_CO_SNAP_SCHEDULE) /* it destroys snapshots */
			need |= DAOS_ACL_PERM_WRITE;
		if (msg->props[i]->type == PROP_CO_SNAP_SCHEDULE &&
		    shortens_schedule(t->cont, msg->props[i]->num) &&
		    !access_may_destroy(t->handle))
			return false;
		if (msg->props[i]->type == PROP_CO_PROTECT ||
		    msg->props[i]->type == PROP_CO_USER_DIRECTORIES)
			need |= DAOS_ACL_PERM_SET_ACL; /* older ACLs give the group SET_PROP */
		if (!may(t, need))
			return false;
	}
	return ms_may_charge(t->pool, t->handle->up, msg->props, msg->n_props);
}

static bool
is_or_becomes_member(const void *arg, const struct st_target *t)
{
	return t->goal == TGT_ROLE_IN;
}

/* With too few fault domains, the pool's new containers could not hold an object. */
static bool
carries_rd_fac(const struct state *st, const struct st_pool *pool, const Mgmt__PropSetReq *msg)
{
	const Mgmt__Prop *p = prop_find(msg->props, msg->n_props, DAOS_PROP_PO_REDUN_FAC);

	return p == NULL || p->num <= prop_num(&pool->props, DAOS_PROP_PO_REDUN_FAC, 0) ||
	       p->num < state_census(st, pool, BY_DOMAIN, is_or_becomes_member, NULL);
}

/* Engines keep the answers to processes that join a handle. A revocation ends those answers. */
static bool
concerns_joining(const Mgmt__PropSetReq *msg)
{
	static const uint32_t types[] = {
	    DAOS_PROP_PO_LABEL,       DAOS_PROP_PO_ACL,         DAOS_PROP_PO_OWNER,
	    DAOS_PROP_PO_OWNER_GROUP, DAOS_PROP_CO_LABEL,       DAOS_PROP_CO_ACL,
	    DAOS_PROP_CO_OWNER,       DAOS_PROP_CO_OWNER_GROUP, PROP_CO_USER_DIRECTORIES};

	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++)
		if (prop_find(msg->props, msg->n_props, types[i]) != NULL)
			return true;
	return false;
}

int co_fn
svc_set_prop(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__PropSetReq *msg = req->msg;
	Mgmt__PropSetReq copy = *msg;
	struct target t;
	bool accepts_loss = false;
	Ms__Cmd cmd;
	uuid_t pool;
	uuid_t cont;
	size_t i;
	int rc;

	rc = target_of(mgmt, req, msg->pool, msg->cont, &msg->pool_handle, &msg->cont_handle, &t);
	if (rc != 0)
		return rc;
	if (msg->n_props == 0)
		return -DER_INVAL;
	rc = prop_check_all(msg->props, msg->n_props, t.cont != NULL, PROP_AT_SET);
	if (rc != 0)
		return rc;
	/* Only a mark that exists can be cleared, so no log below level 11 has that property. */
	if (prop_find(msg->props, msg->n_props, PROP_CO_NEW_OWNER) != NULL &&
	    (t.cont == NULL || msg->n_props > 1 ||
	     prop_num(&t.cont->props, PROP_CO_NEW_OWNER, 0) == 0))
		return -DER_INVAL;
	if (!may_set(&t, msg))
		return -DER_NO_PERM;
	if (t.cont == NULL && !carries_rd_fac(mgmt->st, t.pool, msg) && !system_narrows(mgmt->st))
		return -DER_DOMAIN;
	rc = room_take(mgmt, msg->id, &t,
		       room_of_props(t.cont != NULL ? &t.cont->props : &t.pool->props, msg->props,
				     msg->n_props));
	if (rc != 0)
		return rc;
	/* Declared healthy: failures count from the present map on. */
	copy.props = arena_alloc(&req->arena, msg->n_props * sizeof(*copy.props));
	if (copy.props == NULL)
		return -DER_NOMEM;
	for (i = 0; i < msg->n_props; i++) {
		copy.props[i] = msg->props[i];
		if (t.cont != NULL && msg->props[i]->type == DAOS_PROP_CO_STATUS) {
			Mgmt__Prop *p = arena_dup(&req->arena, msg->props[i], sizeof(*p));

			if (p == NULL)
				return -DER_NOMEM;
			p->num =
			    DAOS_PROP_CO_STATUS_VAL(DAOS_PROP_CO_HEALTHY, 0, t.pool->map_version);
			copy.props[i] = p;
			accepts_loss = t.cont->accepted_ver < t.cont->loss_ver ||
				       state_exclusions_affect(mgmt->st, t.cont);
		}
	}
	if (accepts_loss && state_exclusions_affect(mgmt->st, t.cont))
		ms_history_warn(req, "accept-exclusion");
	ms_cmd_start(mgmt, &cmd, t.cont != NULL ? MS_CMD_CONT_PROP_SET : MS_CMD_POOL_PROP_SET);
	ms_cmd_ident(&cmd, msg->id);
	ms_history_attach(req, &cmd);
	uuid_copy(pool, t.pool->uuid);
	cmd.pool = msg_uuid(pool);
	if (t.cont != NULL) {
		uuid_copy(cont, t.cont->uuid);
		cmd.cont = msg_uuid(cont);
	}
	cmd.req.len = mgmt__prop_set_req__get_packed_size(&copy);
	cmd.req.data = arena_alloc(&req->arena, cmd.req.len);
	if (cmd.req.data == NULL)
		return -DER_NOMEM;
	mgmt__prop_set_req__pack(&copy, cmd.req.data);
	cmd.revoke = concerns_joining(msg);
	rc = ms_commit(mgmt, &cmd, NULL);
	if (t.cont != NULL)
		ms_schedule_changed(mgmt, pool, cont, msg->props, msg->n_props);
	/* those it does not reach learn of it with a heartbeat */
	if (rc == 0 && t.cont == NULL &&
	    (prop_for_engines(msg->props, msg->n_props) ||
	     prop_find(msg->props, msg->n_props, DAOS_PROP_PO_SPACE_RB) != NULL))
		ms_map_push(mgmt, pool);
	if (rc == 0 && accepts_loss)
		ms_map_push(mgmt, pool);
	return rc == 0 && cmd.revoke ? ms_revoke(mgmt, pool, t.cont != NULL ? cont : NULL) : rc;
}

/* --- attributes ------------------------------------------------------------------------------ */

static int
attr_copy(struct arena *a, const Mgmt__Attr *src, bool names_only, Mgmt__Attr **ret)
{
	Mgmt__Attr *m = arena_alloc(a, sizeof(*m));

	if (m == NULL)
		return -DER_NOMEM;
	mgmt__attr__init(m);
	m->name = arena_str(a, src->name);
	if (!names_only) {
		m->value.data = arena_dup(a, src->value.data, src->value.len);
		m->value.len = src->value.len;
		if (m->value.data == NULL)
			return -DER_NOMEM;
	}
	*ret = m;
	return m->name != NULL ? 0 : -DER_NOMEM;
}

/* The attributes that the request names and that are there (names_only: all names) from a packed
 * list. */
int
svc_attrs_reply(struct ms_req *req, const struct blob *list, bool names_only)
{
	const Mgmt__AttrReq *msg = req->msg;
	Mgmt__AttrRep *rep = ms_new(req, Mgmt__AttrRep, mgmt__attr_rep__init);
	Mgmt__AttrRep *all = mgmt__attr_rep__unpack(NULL, list->len, list->data);
	size_t want = names_only || msg->n_attrs == 0 ? 0 : msg->n_attrs;
	size_t i;
	int rc = 0;

	if (rep == NULL || all == NULL) {
		mgmt__attr_rep__free_unpacked(all, NULL);
		return -DER_NOMEM;
	}
	rep->attrs = arena_alloc(&req->arena, (want + all->n_attrs) * sizeof(*rep->attrs));
	if (rep->attrs == NULL)
		rc = -DER_NOMEM;
	for (i = 0; rc == 0 && i < want; i++) {
		const Mgmt__Attr *attr = attr_find(all->attrs, all->n_attrs, msg->attrs[i]->name);

		if (attr != NULL)
			rc = attr_copy(&req->arena, attr, false, &rep->attrs[rep->n_attrs++]);
	}
	for (i = 0; rc == 0 && want == 0 && i < all->n_attrs; i++)
		rc = attr_copy(&req->arena, all->attrs[i], names_only, &rep->attrs[rep->n_attrs++]);
	mgmt__attr_rep__free_unpacked(all, NULL);
	req->reply = &rep->base;
	return rc;
}

static int
attr_target(struct mgmt *mgmt, const struct ms_req *req, struct target *t)
{
	const Mgmt__AttrReq *msg = req->msg;

	return target_of(mgmt, req, msg->pool, msg->cont, &msg->pool_handle, &msg->cont_handle, t);
}

/* A reader whose access times find no space must be able to stop a purge. Like those times, the
 * value can only be the present. */
static bool
reports_atime_gap(struct mgmt *mgmt, const struct target *t, const Mgmt__AttrReq *msg)
{
	uint64_t now_s = env_real_ns(xs_env(mgmt->xs)) / 1000000000, said_s;
	char text[21] = "";

	if (t->cont == NULL || !may(t, DAOS_ACL_PERM_READ) || msg->n_attrs != 1 ||
	    strcmp(msg->attrs[0]->name, ATIME_GAP_ATTR) != 0 || msg->attrs[0]->value.len == 0 ||
	    msg->attrs[0]->value.len >= sizeof(text))
		return false;
	memcpy(text, msg->attrs[0]->value.data, msg->attrs[0]->value.len);
	said_s = strtoull(text, NULL, 10) / 1000000000;
	return said_s + ATIME_SLACK_S >= now_s && said_s <= now_s + ATIME_SLACK_S;
}

static int co_fn
attr_change(struct mgmt *mgmt, struct ms_req *req, bool del)
{
	const Mgmt__AttrReq *msg = req->msg;
	struct target t;
	Ms__Cmd cmd;
	uuid_t pool;
	uuid_t cont;
	size_t i;
	int rc;

	rc = attr_target(mgmt, req, &t);
	if (rc != 0)
		return rc;
	if (!may_write_attrs(&t) && (del || !reports_atime_gap(mgmt, &t, msg)))
		return -DER_NO_PERM;
	if (msg->n_attrs == 0)
		return -DER_INVAL;
	for (i = 0; i < msg->n_attrs; i++) {
		size_t len = strlen(msg->attrs[i]->name);

		if (len == 0 || len > ST_ATTR_NAME_MAX ||
		    msg->attrs[i]->value.len > ST_ATTR_VALUE_MAX)
			return -DER_INVAL;
	}
	rc = del ? 0 : room_take(mgmt, msg->id, &t, req->body_len);
	if (rc != 0 && room_attrs_grow(t.cont != NULL ? &t.cont->attrs : &t.pool->attrs, msg->attrs,
				       msg->n_attrs))
		return rc;
	if (t.cont != NULL)
		ms_cmd_start(mgmt, &cmd, del ? MS_CMD_CONT_ATTR_DEL : MS_CMD_CONT_ATTR_SET);
	else
		ms_cmd_start(mgmt, &cmd, del ? MS_CMD_POOL_ATTR_DEL : MS_CMD_POOL_ATTR_SET);
	ms_cmd_ident(&cmd, msg->id);
	ms_history_attach(req, &cmd);
	uuid_copy(pool, t.pool->uuid);
	cmd.pool = msg_uuid(pool);
	if (t.cont != NULL) {
		uuid_copy(cont, t.cont->uuid);
		cmd.cont = msg_uuid(cont);
	}
	cmd.req.data = (uint8_t *)req->body;
	cmd.req.len = req->body_len;
	return ms_commit(mgmt, &cmd, NULL);
}

int co_fn
svc_attr_set(struct mgmt *mgmt, struct ms_req *req)
{
	return attr_change(mgmt, req, false);
}

int co_fn
svc_attr_del(struct mgmt *mgmt, struct ms_req *req)
{
	return attr_change(mgmt, req, true);
}

static int
attr_read(struct mgmt *mgmt, struct ms_req *req, bool names_only)
{
	struct target t;
	int rc = attr_target(mgmt, req, &t);

	if (rc != 0)
		return rc;
	if (t.cont != NULL && !may(&t, DAOS_ACL_PERM_READ))
		return -DER_NO_PERM;
	return svc_attrs_reply(req, t.cont != NULL ? &t.cont->attrs : &t.pool->attrs, names_only);
}

int co_fn
svc_attr_get(struct mgmt *mgmt, struct ms_req *req)
{
	return attr_read(mgmt, req, false);
}

int co_fn
svc_attr_list(struct mgmt *mgmt, struct ms_req *req)
{
	return attr_read(mgmt, req, true);
}
