/*
 * Describes a user's request as an entry of the history of changes. history.c calls it before each
 * handler, and a table has one function for each kind of request that is recorded. A request
 * without a handle comes from a daos_server, which adds the entry itself, with the caller's
 * certificate. No entry has the value of an attribute or the uuid of a handle, because both may be
 * secrets.
 */
#include <inttypes.h>
#include <stdio.h>

#include <daos_cont.h>

#include "base/hash.h"
#include "proto/new_owner.h"
#include "proto/opcodes.h"
#include "proto/quota_defs.h"
#include "proto/undelete.pb-c.h"
#include "server/mgmt/history/history.h"
#include "server/mgmt/state/records/kept.h"

struct describing {
	struct change_record *r;
	const void *msg;
	const struct st_handle *handle;
	const char *verb;
};

static void
label_set(char name[RECORD_NAME_LEN], const char *label, const uuid_t uuid)
{
	if (label[0] != '\0')
		record_name(name, label);
	else
		uuid_unparse_lower(uuid, name);
}

static void
uuid_add(struct change_record *r, const uuid_t uuid)
{
	char text[UUID_STR_LEN];

	uuid_unparse_lower(uuid, text);
	record_detail(r, "uuid:%s", text);
}

void
history_describe_cont(struct change_record *r, const struct st_cont *cont)
{
	label_set(r->pool, cont->pool->label, cont->pool->uuid);
	label_set(r->container, cont->label, cont->uuid);
	uuid_add(r, cont->uuid);
}

/* cont is what the name stands for, or NULL. */
static void
named_cont(struct change_record *r, const struct st_cont *cont, const char *name)
{
	if (cont != NULL)
		history_describe_cont(r, cont);
	else
		record_name(r->container, name[0] != '\0' ? name : "-");
}

static bool
of_create(struct describing *d)
{
	const Mgmt__ContCreateReq *msg = d->msg;
	const Mgmt__Prop *label = prop_find(msg->props, msg->n_props, DAOS_PROP_CO_LABEL);

	if (msg->uuid.len != sizeof(uuid_t))
		return false;
	label_set(d->r->container, label != NULL ? label->str : "", msg->uuid.data);
	uuid_add(d->r, msg->uuid.data);
	for (size_t i = 0; i < msg->n_props; i++)
		if (msg->props[i] != label)
			record_prop(d->r, msg->props[i]);
	return true;
}

static bool
of_destroy(struct describing *d)
{
	const Mgmt__ContDestroyReq *msg = d->msg;
	const struct st_cont *cont = state_cont_by_name(d->handle->pool, msg->cont);

	if (msg->discard && cont == NULL) /* a tool removes what an earlier run may have left */
		return false;
	named_cont(d->r, cont, msg->cont);
	if (msg->discard)
		record_detail(d->r, "not kept");
	if (msg->force)
		record_detail(d->r, "force");
	return true;
}

static bool
of_kept(struct describing *d)
{
	const Undelete__ChangeReq *msg = d->msg;
	const struct st_cont *cont = NULL;

	(void)state_kept_find(d->handle->pool, msg->cont, d->r->user, &cont);
	named_cont(d->r, cont, msg->cont);
	if (msg->label[0] != '\0')
		record_detail(d->r, "label:%s", msg->label);
	return true;
}

static bool
of_evict(struct describing *d)
{
	const Mgmt__ContOpenReq *msg = d->msg;

	if ((msg->flags & (DAOS_COO_EVICT | DAOS_COO_EVICT_ALL)) == 0)
		return false;
	named_cont(d->r, state_cont_by_name(d->handle->pool, msg->cont), msg->cont);
	if ((msg->flags & DAOS_COO_EVICT_ALL) != 0)
		record_detail(d->r, "all");
	return true;
}

static bool
of_props(struct describing *d)
{
	const Mgmt__PropSetReq *msg = d->msg;

	/* A mount completes an administrator's change, which has its own entry. */
	if (msg->n_props == 1 && msg->props[0]->type == PROP_CO_NEW_OWNER)
		return false;
	/* libdfs ends the creation of a container like this. */
	if (msg->n_props == 1 && msg->props[0]->type == DAOS_PROP_CO_ROOTS &&
	    d->handle->cont != NULL && d->handle->cont->oid_next <= 1)
		return false;
	for (size_t i = 0; i < msg->n_props; i++) {
		const Mgmt__Prop *p = msg->props[i];

		if (p->type == DAOS_PROP_CO_ACL)
			d->verb = p->how == ACL_UPDATE   ? "update-acl"
				  : p->how == ACL_REMOVE ? "delete-acl"
							 : "overwrite-acl";
		else if (p->type == DAOS_PROP_CO_OWNER || p->type == DAOS_PROP_CO_OWNER_GROUP)
			d->verb = "set-owner";
		record_prop(d->r, p);
	}
	return true;
}

static bool
of_attrs(struct describing *d)
{
	const Mgmt__AttrReq *msg = d->msg;

	for (size_t i = 0; i < msg->n_attrs; i++)
		record_detail(d->r, "%s", msg->attrs[i]->name);
	return true;
}

static bool
of_snap_create(struct describing *d)
{
	record_detail(d->r, "%s", ((const Mgmt__ContSnapCreateReq *)d->msg)->name);
	return true;
}

static bool
of_snap_destroy(struct describing *d)
{
	const Mgmt__ContSnapDestroyReq *msg = d->msg;
	const struct st_cont *cont = d->handle->cont;

	if (msg->lo == msg->hi)
		record_detail(d->r, "epoch:%#" PRIx64, msg->lo);
	else
		record_detail(d->r, "epochs:%#" PRIx64 "-%#" PRIx64, msg->lo, msg->hi);
	for (uint32_t i = 0; cont != NULL && i < cont->snap_nr; i++)
		if (cont->snaps[i].epoch >= msg->lo && cont->snaps[i].epoch <= msg->hi &&
		    cont->snaps[i].name[0] != '\0')
			record_detail(d->r, "%s", cont->snaps[i].name);
	return true;
}

/* Records the request as part of a rollback (returns true) only if it names no single session. A
 * client rolls back by itself. Before and after that, it has the service end all sessions. */
static bool
of_rollback(struct describing *d)
{
	d->r->msg.id = hash_u64(d->handle->opened_ms);
	return ((const Mgmt__SessionFenceReq *)d->msg)->session == 0;
}

static bool
of_mixed_state(struct describing *d)
{
	return ((const Mgmt__ContRollbackReq *)d->msg)->accepts;
}

/* Records the request (returns true) only if it names something to reset. One run of the checker
 * can make several resets. */
static bool
of_loss_reset(struct describing *d)
{
	d->r->msg.id = hash_u64(d->handle->opened_ms);
	return ((const Mgmt__LossResetReq *)d->msg)->scopes != 0;
}

static bool
of_quota(struct describing *d)
{
	const Quota__SetReq *msg = d->msg;

	if (msg->limit == NULL)
		return false;
	if (msg->remove)
		record_detail(d->r, "remove");
	if (!msg->remove && !msg->keep_bytes)
		record_detail(d->r, "bytes:%" PRIu64, msg->limit->bytes);
	if (!msg->remove && !msg->keep_files)
		record_detail(d->r, "files:%" PRIu64, msg->limit->files);
	if (msg->limit->name[0] != '\0')
		record_detail(d->r, "name:%s", msg->limit->name);
	return true;
}

static const struct change_kind {
	uint32_t opc;
	bool destructive;
	const char *verb;
	bool (*describe)(struct describing *d); /* false: this request changes nothing of note */
} kinds[] = {
    {OPC_MS_CONT_CREATE, false, "create", of_create},
    {OPC_MS_CONT_DESTROY, true, "destroy", of_destroy},
    {OPC_MS_CONT_UNDELETE, false, "undelete", of_kept},
    {OPC_MS_CONT_PURGE, true, "purge", of_kept},
    {OPC_MS_CONT_OPEN, false, "evict", of_evict},
    {OPC_MS_CONT_SET_PROP, false, "set-prop", of_props},
    {OPC_MS_CONT_ATTR_SET, false, "set-attr", of_attrs},
    {OPC_MS_CONT_ATTR_DEL, false, "del-attr", of_attrs},
    {OPC_MS_POOL_ATTR_SET, false, "set-attr", of_attrs},
    {OPC_MS_POOL_ATTR_DEL, false, "del-attr", of_attrs},
    {OPC_MS_CONT_SNAP_CREATE, false, "create-snap", of_snap_create},
    {OPC_MS_CONT_SNAP_DESTROY, true, "destroy-snap", of_snap_destroy},
    {OPC_MS_SESSION_FENCE, true, "rollback", of_rollback},
    {OPC_MS_CONT_ROLLBACK, true, "accept-mixed", of_mixed_state},
    {OPC_MS_LOSS_RESET, true, "repair", of_loss_reset},
    {OPC_MS_QUOTA_SET, false, "set-quota", of_quota},
    {0},
};

/* The handle whose rights decide, or NULL. A request with both kinds is about the container only
 * if it names one. */
static const struct st_handle *
handle_of(const struct state *st, const struct ms_req *req)
{
	const ProtobufCBinaryData *handle = ms_req_field(req, "cont_handle");
	const char *const *cont = (const char *const *)ms_req_field(req, "cont");

	if (handle == NULL || (cont != NULL && (*cont)[0] == '\0'))
		handle = ms_req_field(req, "pool_handle");
	return handle != NULL && handle->len == sizeof(uuid_t) ? state_handle(st, handle->data)
							       : NULL;
}

static void
record_begin(struct change_record *r, const struct st_handle *h)
{
	record_init(r);
	label_set(r->pool, h->pool->label, h->pool->uuid);
	if (h->cont != NULL)
		label_set(r->container, h->cont->label, h->cont->uuid);
	if (h->up != NULL)
		h = h->up;
	record_name(r->user, h->user);
	record_name(r->node, h->machine);
	record_name(r->job, h->job);
}

bool
history_describe(const struct state *st, const struct ms_req *req, struct change_record *r)
{
	struct describing d = {.r = r, .msg = req->msg};
	const struct change_kind *kind = kinds;

	while (kind->opc != 0 && kind->opc != req->row->opc)
		kind++;
	d.handle = kind->opc != 0 ? handle_of(st, req) : NULL;
	if (d.handle == NULL)
		return false;
	record_begin(r, d.handle);
	d.verb = kind->verb;
	if (!kind->describe(&d))
		return false;
	snprintf(r->operation, sizeof(r->operation), "%s %s",
		 r->container[0] != '\0' ? "container" : "pool", d.verb);
	r->msg.destructive = kind->destructive;
	return true;
}

static bool
connect_denied(const struct state *st, const Mgmt__PoolConnectReq *msg, struct change_record *r)
{
	const struct st_pool *pool = state_pool_by_name(st, msg->pool);

	if (pool == NULL || msg->cred == NULL || (msg->flags & (DAOS_PC_RW | DAOS_PC_EX)) == 0)
		return false;
	record_init(r);
	label_set(r->pool, pool->label, pool->uuid);
	record_name(r->user, msg->cred->user);
	record_name(r->node, msg->cred->machine);
	record_name(r->job, msg->job);
	record_name(r->operation, "pool connect");
	record_detail(r, "for changes");
	return true;
}

static bool
open_denied(const struct st_handle *h, const Mgmt__ContOpenReq *msg, struct change_record *r)
{
	const struct st_cont *cont = h != NULL ? state_cont_by_name(h->pool, msg->cont) : NULL;

	if (cont == NULL || (msg->flags & (DAOS_COO_RW | DAOS_COO_EX)) == 0)
		return false;
	record_begin(r, h);
	label_set(r->container, cont->label, cont->uuid);
	record_name(r->operation, "container open");
	record_detail(r, "for changes");
	return true;
}

bool
history_describe_denied(const struct state *st, const struct ms_req *req, struct change_record *r)
{
	if (req->row->opc == OPC_MS_POOL_CONNECT)
		return connect_denied(st, req->msg, r);
	return req->row->opc == OPC_MS_CONT_OPEN && open_denied(handle_of(st, req), req->msg, r);
}
