/*
 * Commands that change containers: their creation and destruction, handles, properties, object ids,
 * snapshots. The rules of apply.c hold.
 */
#define LOG_FACILITY "mgmt"

#include <string.h>

#include <daos_cont.h>
#include <daos_errno.h>
#include <daos_prop.h>

#include "proto/feature.h"
#include "proto/new_owner.h"
#include "proto/undelete.h"
#include "server/mgmt/state/id_use.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/pools/state_cost.h"
#include "server/mgmt/state/pools/state_exclusion.h"
#include "server/mgmt/apply/apply.h"
#include "server/mgmt/state/records/limits.h"
#include "server/mgmt/state/records/kept.h"
#include "server/mgmt/state/old_hooks.h"

/* --- containers ------------------------------------------------------------------------------ */

static const char *
user_of(const struct state *st, const ProtobufCBinaryData *handle)
{
	uuid_t uuid;
	const struct st_handle *h = uuid_of(handle, uuid) ? state_handle(st, uuid) : NULL;

	if (h != NULL && h->cont != NULL)
		h = h->up;
	return h != NULL && h->user != NULL ? h->user : "";
}

int
apply_cont_create(struct ap *a)
{
	struct st_pool *pool = pool_of(a);
	struct st_cont *cont;
	uuid_t uuid;

	if (pool == NULL || pool->state != POOL_ST_READY)
		return -DER_NONEXIST;
	REQ(Mgmt__ContCreateReq, mgmt__cont_create_req);
	if (!uuid_of(&req->uuid, uuid) || uuid_is_null(uuid))
		return -DER_INVAL;
	if (state_cont(pool, uuid) != NULL)
		return -DER_EXIST;
	/* The label: the leader took it out of the properties. */
	if (a->cmd->name[0] != '\0' && state_cont_by_label(pool, a->cmd->name) != NULL)
		return -DER_EXIST;
	cont = must(state_cont_new(pool, uuid));
	must0(blob_set(&cont->props, a->cmd->blob.data, a->cmd->blob.len));
	/* A copy of another container goes on behind the ids given out there. */
	cont->oid_next = prop_num(&cont->props, DAOS_PROP_CO_ALLOCED_OID, 0) + 1;
	cont->modify_hlc = a->cmd->now_hlc;
	/* Placement would put some of its objects on the excluded targets. */
	if (state_exclusions_affect(a->st, cont)) {
		if (state_exclusions_refuse(a->st, pool, user_of(a->st, &req->pool_handle),
					    STEP_CREATE)) {
			state_cont_free(a->st, cont);
			return -DER_BUSY;
		}
		state_exclusions_complete(a->st, pool);
	}
	must0(state_cont_link(cont));
	state_cont_set_label(cont, a->cmd->name);
	return 0;
}

int
apply_cont_wide(struct ap *a)
{
	struct st_cont *cont = any_cont_of(a);

	if (cont == NULL)
		return -DER_NONEXIST;
	cont->wide = true;
	cont->widened = a->cmd->widened;
	return 0;
}

/* Replaces the record by a tombstone, which makes the ranks delete the data. */
static void
cont_remove(struct ap *a, struct st_cont *cont)
{
	struct st_tomb *tomb = must(mem_new(struct st_tomb));
	struct state *st = a->st;

	uuid_copy(tomb->pool, cont->pool->uuid);
	uuid_copy(tomb->cont, cont->uuid);
	tomb->died_ms = a->cmd->now_ms;
	tomb->changed_at = ++st->sys_version;
	must0(u32s_copy(&tomb->pending, &tomb->pending_nr, cont->pool->ranks, cont->pool->rank_nr));
	state_drop_removed(a->st, tomb->pending, &tomb->pending_nr);
	list_push_back(&st->tombs, &tomb->link);
	st->tomb_nr++;
	state_cont_free(st, cont);
}

/* For the ranks and the clients, this is an eviction of all handles. */
static void
cont_keep(struct ap *a, struct st_cont *cont, uint64_t keep_s)
{
	state_handles_free(a->st, &cont->handles);
	ap_lapsed_evict_cont(a->st, cont, NULL);
	cont->revoked_at = ++a->st->sys_version;
	must0(state_cont_keep(a->st, cont, a->cmd->user, a->cmd->now_ms,
			      a->cmd->now_ms + keep_s * 1000));
}

int
apply_cont_destroy(struct ap *a)
{
	struct st_cont *cont = cont_of(a);
	uint64_t keep_s;

	if (cont == NULL)
		return -DER_NONEXIST;
	if (state_cont_is_protected(cont))
		return -DER_NO_PERM;
	REQ(Mgmt__ContDestroyReq, mgmt__cont_destroy_req);
	if (cont->handle_nr > 0 && !req->force)
		return -DER_BUSY;
	cont->pool->cont_destroy_nr++;
	ap_reply_rep(a, 0, cont->uuid);
	keep_s = prop_num(&cont->pool->props, PROP_PO_KEEP_DESTROYED, 0);
	if (keep_s != 0 &&
	    !cont_destroy_args_get(a->cmd).discard) /* otherwise its owner discards it */
		cont_keep(a, cont, keep_s);
	else
		cont_remove(a, cont);
	return 0;
}

static struct st_cont *
kept_of(struct ap *a)
{
	struct st_cont *cont = any_cont_of(a);

	return cont != NULL && st_cont_is_destroyed(cont) &&
		       cont->revoked_at == cont_kept_args_get(a->cmd).revoked_at
		   ? cont
		   : NULL;
}

int
apply_cont_undelete(struct ap *a)
{
	struct st_cont *cont = kept_of(a);
	const char *label;

	if (cont == NULL)
		return -DER_NONEXIST;
	label = a->cmd->name[0] != '\0' ? a->cmd->name : cont->label;
	if (state_cont_by_label(cont->pool, label) != NULL)
		return -DER_EXIST;
	state_cont_set_label(cont, label);
	free(cont->destroyed_by);
	cont->destroyed_by = NULL;
	cont->destroyed_ms = cont->kept_until_ms = 0;
	cont->modify_hlc = a->cmd->now_hlc;
	ap_reply_rep(a, 0, cont->uuid);
	return 0;
}

int
apply_cont_purge(struct ap *a)
{
	struct st_cont *cont = kept_of(a);

	if (cont == NULL)
		return -DER_NONEXIST;
	ap_reply_rep(a, 0, cont->uuid);
	cont_remove(a, cont);
	return 0;
}

static struct st_tomb *
tomb_of(struct ap *a)
{
	list_for_each_entry (tomb, struct st_tomb, link, &a->st->tombs)
		if (a->cmd->cont.len == sizeof(uuid_t) &&
		    memcmp(tomb->cont, a->cmd->cont.data, sizeof(uuid_t)) == 0)
			return tomb;
	return NULL;
}

int
apply_cont_reaped(struct ap *a)
{
	struct st_tomb *tomb = tomb_of(a);
	size_t i;

	if (tomb == NULL)
		return 0;
	for (i = 0; i < a->cmd->n_ranks; i++)
		u32s_remove(tomb->pending, &tomb->pending_nr, a->cmd->ranks[i]);
	return 0;
}

int
apply_cont_forget(struct ap *a)
{
	list_for_each_entry_safe (tomb, struct st_tomb, link, &a->st->tombs)
		if (tomb->pending_nr == 0 &&
		    tomb->died_ms < cont_forget_args_get(a->cmd).ended_before_ms)
			state_tomb_free(a->st, tomb);
	return 0;
}

static bool
same_user(const struct st_handle *x, const struct st_handle *y)
{
	const char *u = x->up != NULL ? x->up->user : NULL;
	const char *v = y != NULL ? y->user : NULL;

	return u != NULL && v != NULL && strcmp(u, v) == 0;
}

/* A client resumes a read-only handle to say what it reads. The present state is final, because
 * several threads and processes may use the handle, and their requests come in any order. */
static int
handle_use_set(struct st_handle *h, const Mgmt__ContOpenReq *req)
{
	enum { USES_PRESENT = COO_SNAPSHOTS << 1 };

	if (!req->resume || old_pool_rule(h->pool, OLD_POOL_OF_RELEASE_9) ||
	    (h->flags & (DAOS_COO_RO | USES_PRESENT)) != DAOS_COO_RO)
		return 0;
	if ((req->flags & COO_SNAPSHOTS) != 0)
		h->flags |= COO_SNAPSHOTS;
	else if (cont_rollback_epoch(h->cont) != 0)
		return -DER_ROLLING_BACK;
	else
		h->flags = (h->flags & ~(uint64_t)COO_SNAPSHOTS) | USES_PRESENT;
	return 0;
}

int
apply_cont_open(struct ap *a)
{
	REQ(Mgmt__ContOpenReq, mgmt__cont_open_req);
	struct st_cont *cont = cont_of(a);
	struct state *st = a->st;
	bool evict_all = (req->flags & DAOS_COO_EVICT_ALL) != 0;
	bool evict_mine = (req->flags & DAOS_COO_EVICT) != 0;
	struct st_handle *up = NULL;
	struct st_handle *h;
	uuid_t uuid;
	uuid_t up_uuid;

	if (cont == NULL)
		return -DER_NONEXIST;
	if (!uuid_of(&req->handle, uuid) || uuid_is_null(uuid))
		return -DER_INVAL;
	if (uuid_of(&req->pool_handle, up_uuid))
		up = state_handle(st, up_uuid);
	if (up == NULL || up->pool != cont->pool || up->cont != NULL)
		return -DER_NO_HDL;
	h = state_handle_or_session(st, uuid);
	if (h != NULL)
		return h->cont == cont ? handle_use_set(h, req) : -DER_EXIST;
	if (req->resume && ap_handle_may_resume(st, uuid, cont->pool, cont, up->user) != 0)
		return -DER_NO_HDL;
	if (cont_rollback_epoch(cont) != 0 && (req->flags & COO_SNAPSHOTS) == 0 &&
	    (req->resume || (req->flags & DAOS_COO_FORCE) == 0))
		return req->resume ? -DER_NO_HDL : -DER_ROLLING_BACK;
	list_for_each_entry (other, const struct st_handle, link, &cont->handles) {
		bool goes = evict_all || (evict_mine && same_user(other, up));

		if (!goes && ((req->flags | other->flags) & DAOS_COO_EX) != 0)
			return -DER_BUSY;
	}
	list_for_each_entry_safe (other, struct st_handle, link, &cont->handles)
		if (evict_all || (evict_mine && same_user(other, up)))
			state_handle_free(st, other);
	if (evict_all || (evict_mine && up->user != NULL))
		ap_lapsed_evict_cont(st, cont, evict_all ? NULL : up->user);
	if (a->cmd->revoke)
		cont->revoked_at = ++st->sys_version;
	h = must(state_handle_new(uuid));
	if (req->resume)
		ap_handle_resumed(st, h);
	h->pool = cont->pool;
	h->cont = cont;
	h->up = up;
	h->flags = req->flags | (cont_rollback_epoch(cont) != 0 ? COO_SNAPSHOTS : 0);
	(void)handle_use_set(h, req);
	h->rights = cont_open_args_get(a->cmd).rights;
	h->opened_ms = a->cmd->now_ms;
	h->features = a->cmd->features;
	state_handle_link(st, h);
	ap_handle_lease(a, h);
	if (!ap_handle_recheck(st, h)) /* the ACL has changed since the leader has checked it */
		return -DER_NO_PERM;
	if ((req->flags & DAOS_COO_RO_MDSTATS) == 0)
		cont->open_hlc = a->cmd->now_hlc;
	return 0;
}

int
apply_cont_close(struct ap *a)
{
	struct st_handle *h;
	uuid_t uuid;

	if (!uuid_of(&a->cmd->handle, uuid))
		return -DER_INVAL;
	h = state_handle(a->st, uuid);
	if (h == NULL)
		return 0; /* gone already */
	if (h->cont == NULL)
		return -DER_NO_HDL;
	if ((h->flags & DAOS_COO_RO_MDSTATS) == 0)
		h->cont->modify_hlc = a->cmd->now_hlc;
	state_handle_free(a->st, h);
	return 0;
}

/* A change of the owner without a handle leaves the top directory to a mount. */
static void
new_owner_mark(const struct state *st, struct st_cont *cont, const Mgmt__PropSetReq *req)
{
	uint64_t flags = 0;

	if (prop_find(req->props, req->n_props, DAOS_PROP_CO_OWNER) != NULL)
		flags |= NEW_OWNER_USER;
	if (prop_find(req->props, req->n_props, DAOS_PROP_CO_OWNER_GROUP) != NULL)
		flags |= NEW_OWNER_GROUP;
	if (flags == 0 || req->cont_handle.len != 0 || (st->features & FEAT_LEVEL_11) == 0 ||
	    prop_num(&cont->props, DAOS_PROP_CO_LAYOUT_TYPE, 0) != DAOS_PROP_CO_LAYOUT_POSIX)
		return;
	flags |= prop_num(&cont->props, PROP_CO_NEW_OWNER, 0) % NEW_OWNER_STEP;
	must0(prop_set_num(&cont->props, PROP_CO_NEW_OWNER,
			   st->sys_version * NEW_OWNER_STEP + flags));
}

int
apply_cont_prop_set(struct ap *a)
{
	REQ(Mgmt__PropSetReq, mgmt__prop_set_req);
	struct st_cont *cont = cont_of(a);
	const Mgmt__Prop *label = prop_find(req->props, req->n_props, DAOS_PROP_CO_LABEL);
	const Mgmt__Prop *settled = prop_find(req->props, req->n_props, PROP_CO_NEW_OWNER);
	const bool accepts_loss = prop_find(req->props, req->n_props, DAOS_PROP_CO_STATUS) != NULL;
	int rc;

	if (cont == NULL)
		return -DER_NONEXIST;
	if (prop_find(req->props, req->n_props, DAOS_PROP_CO_REDUN_FAC) != NULL)
		return ap_rd_fac_drop(a, cont); /* below level 9 */
	if (settled != NULL) {
		if (settled->num == prop_num(&cont->props, PROP_CO_NEW_OWNER, 0))
			must0(prop_set_num(&cont->props, PROP_CO_NEW_OWNER, 0));
		return 0;
	}
	if (accepts_loss && state_exclusions_affect(a->st, cont) &&
	    state_exclusions_refuse(a->st, cont->pool, user_of(a->st, &req->cont_handle),
				    STEP_ACCEPT))
		return -DER_BUSY;
	if (label != NULL) {
		const struct st_cont *other = state_cont_by_label(cont->pool, label->str);

		if (other != NULL && other != cont)
			return -DER_EXIST;
	}
	rc = ap_props_set(&cont->props, req);
	if (rc == 0 && cont->pool->limits.nr > 0 &&
	    (prop_find(req->props, req->n_props, DAOS_PROP_CO_OWNER) != NULL ||
	     prop_find(req->props, req->n_props, DAOS_PROP_CO_OWNER_GROUP) != NULL ||
	     prop_find(req->props, req->n_props, PROP_CO_USER_DIRECTORIES) != NULL))
		limits_changed(a->st, cont->pool);
	if (rc == 0 && a->cmd->revoke) {
		ap_handles_recheck(a->st, &cont->handles, &req->cont_handle);
		cont->revoked_at = ++a->st->sys_version;
	}
	if (rc == 0)
		new_owner_mark(a->st, cont, req);
	if (rc == 0 && accepts_loss)
		state_loss_accept(a->st, cont);
	if (rc == 0 && label != NULL)
		state_cont_set_label(
		    cont, strcmp(label->str, DAOS_PROP_CO_LABEL_DEFAULT) != 0 ? label->str : "");
	if (rc == 0)
		cont->modify_hlc = a->cmd->now_hlc;
	return rc;
}

int
apply_cont_alloc_oids(struct ap *a)
{
	struct st_cont *cont = cont_of(a);
	Mgmt__ContAllocOidsRep rep = MGMT__CONT_ALLOC_OIDS_REP__INIT;

	if (cont == NULL)
		return -DER_NONEXIST;
	if (alloc_oids_args_get(a->cmd).oid_nr == 0)
		return -DER_INVAL;
	if (cont->loss_ver != 0 && !old_system_rule(a->st, OLD_RELEASE_9) &&
	    prop_num(&cont->props, DAOS_PROP_CO_LAYOUT_TYPE, 0) == DAOS_PROP_CO_LAYOUT_POSIX)
		id_use_leap(cont);
	if (cont->oid_next > UINT64_MAX - alloc_oids_args_get(a->cmd).oid_nr)
		return -DER_NOSPACE;
	REQ(Mgmt__ContAllocOidsReq,
	    mgmt__cont_alloc_oids_req); /* empty: it says nothing of their use */
	rep.chunk_max = id_use_note(cont, req);
	rep.first = cont->oid_next;
	cont->oid_next += alloc_oids_args_get(a->cmd).oid_nr;
	ap_reply_msg(a, &rep.base);
	return 0;
}

/* --- snapshots ------------------------------------------------------------------------------- */

int
apply_cont_snap_create(struct ap *a)
{
	Mgmt__ContSnapCreateRep rep = MGMT__CONT_SNAP_CREATE_REP__INIT;
	struct st_cont *cont = cont_of(a);
	int rc;

	if (a->cmd->rc != 0)
		return a->cmd->rc; /* it could not be taken: what its creator hears */
	if (cont == NULL)
		return -DER_NONEXIST;
	if (cont_rollback_epoch(cont) != 0)
		return -DER_ROLLING_BACK;
	rc = state_snap_add(cont, snap_create_args_get(a->cmd).epoch, a->cmd->name,
			    prop_num(&cont->props, DAOS_PROP_CO_SNAPSHOT_MAX, 0));
	must0(rc);
	if (rc != 0)
		return rc;
	if (a->cmd->user[0] != '\0')
		cont->snaps[cont->snap_nr - 1].taker = must(mem_strdup(a->cmd->user));
	cont->snaps_at = ++a->st->sys_version;
	cont->modify_hlc = a->cmd->now_hlc;
	state_absences_confirm(cont->pool, 1);
	rep.epoch = snap_create_args_get(a->cmd).epoch;
	ap_reply_msg(a, &rep.base);
	return 0;
}

int
apply_cont_snap_scheduled(struct ap *a)
{
	struct st_cont *cont = cont_of(a);
	int rc;

	if (cont == NULL)
		return -DER_NONEXIST;
	if (cont_rollback_epoch(cont) != 0)
		return -DER_ROLLING_BACK;
	rc = state_snap_add_scheduled(cont, snap_create_args_get(a->cmd).epoch, a->cmd->name,
				      prop_num(&cont->props, DAOS_PROP_CO_SNAPSHOT_MAX, 0),
				      a->cmd->expired, a->cmd->n_expired);
	must0(rc);
	if (rc != 0)
		return rc;
	cont->snaps_at = ++a->st->sys_version;
	state_absences_confirm(cont->pool, 1);
	return 0;
}

int
apply_cont_snap_destroy(struct ap *a)
{
	struct st_cont *cont = cont_of(a);

	if (cont == NULL)
		return -DER_NONEXIST;
	REQ(Mgmt__ContSnapDestroyReq, mgmt__cont_snap_destroy_req);
	/* The command names only a user who lacks the permission d. */
	if (a->cmd->user[0] != '\0' && !state_snaps_are_own(cont, req->lo, req->hi, a->cmd->user))
		return -DER_NO_PERM;
	if (cont_rollback_epoch(cont) >= (req->lo ?: 1) && cont_rollback_epoch(cont) <= req->hi)
		return -DER_ROLLING_BACK;
	if (state_snap_del(cont, req->lo, req->hi) == 0)
		return req->lo == req->hi ? -DER_NONEXIST : 0;
	cont->snaps_at = ++a->st->sys_version;
	cont->modify_hlc = a->cmd->now_hlc;
	return 0;
}

int
apply_cont_rollback(struct ap *a)
{
	REQ(Mgmt__ContRollbackReq, mgmt__cont_rollback_req);
	struct st_cont *cont = cont_of(a);
	uuid_t uuid;
	struct st_handle *h = uuid_of(&req->cont_handle, uuid) ? state_handle(a->st, uuid) : NULL;
	bool found = false;

	if (cont == NULL || h == NULL || h->cont != cont)
		return -DER_NO_HDL;
	for (uint32_t i = 0; i < cont->snap_nr; i++)
		found |= cont->snaps[i].epoch == req->epoch;
	if (req->epoch != 0 ? !found : cont_rollback_epoch(cont) == 0)
		return -DER_NONEXIST;
	list_for_each_entry_safe (other, struct st_handle, link, &cont->handles) {
		if (other == h || (other->flags & COO_SNAPSHOTS) != 0)
			continue;
		if (!req->force)
			return -DER_BUSY;
		state_handle_free(a->st, other);
	}
	ap_lapsed_evict_cont(a->st, cont, NULL);
	h->flags &= ~(uint64_t)COO_SNAPSHOTS;
	must0(prop_set_num(&cont->props, PROP_CO_ROLLBACK, req->epoch));
	cont->revoked_at = ++a->st->sys_version;
	cont->modify_hlc = a->cmd->now_hlc;
	return 0;
}
