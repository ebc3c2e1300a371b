/*
 * Requests about containers. Opening one gives a capability: a statement of what the handle may do,
 * signed with the system's key, that engines check by themselves; it is short-lived and renewed as
 * long as the handle is open.
 */
#define LOG_FACILITY "mgmt"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include <daos_cont.h>
#include <daos_errno.h>
#include <daos_obj.h>
#include <daos_prop.h>
#include <daos_security.h>

#include "base/bounds.h"
#include "base/coding/csum.h"
#include "cluster/map/map.h"
#include "proto/object/summary_defs.h"
#include "proto/security/capability.h"
#include "proto/msg.h"
#include "proto/new_owner.h"
#include "server/mgmt/history/history.h"
#include "server/mgmt/jobs/jobs.h"
#include "server/mgmt/requests/requests.h"
#include "server/mgmt/requests/default_redundancy.h"
#include "server/mgmt/schedule/schedule.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/records/limits.h"
#include "server/mgmt/quota/svc.h"
#include "server/mgmt/state/pools/state_exclusion.h"

/* --- helpers --------------------------------------------------------------------------------- */

static struct st_handle *
pool_handle_of(struct mgmt *mgmt, const ProtobufCBinaryData *pool,
	       const ProtobufCBinaryData *handle)
{
	struct st_handle *h;

	if (pool->len != sizeof(uuid_t) || handle->len != sizeof(uuid_t))
		return NULL;
	h = state_handle(mgmt->st, handle->data);
	if (h == NULL || h->cont != NULL || memcmp(h->pool->uuid, pool->data, sizeof(uuid_t)) != 0)
		return NULL;
	return h;
}

static Mgmt__ContInfo *
info_msg(struct arena *a, const struct st_cont *cont)
{
	Mgmt__ContInfo *m = arena_alloc(a, sizeof(*m));

	if (m == NULL)
		return NULL;
	mgmt__cont_info__init(m);
	m->uuid = msg_uuid(arena_dup(a, cont->uuid, sizeof(uuid_t)));
	m->label = arena_str(a, cont->label);
	m->handle_nr = cont->handle_nr;
	m->open_time = cont->open_hlc;
	m->modify_time = cont->modify_hlc;
	m->redun_fac = (uint32_t)prop_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, 0);
	m->snapshot_nr = cont->snap_nr;
	m->latest_snapshot = cont->snap_nr > 0 ? cont->snaps[cont->snap_nr - 1].epoch : 0;
	return m->uuid.data != NULL && m->label != NULL ? m : NULL;
}

/* --- create and destroy ---------------------------------------------------------------------- */

static Mgmt__Prop *
owner_prop(struct arena *a, uint32_t type, const char *name)
{
	Mgmt__Prop *p = arena_alloc(a, sizeof(*p));

	if (p == NULL)
		return NULL;
	mgmt__prop__init(p);
	p->type = type;
	p->kind = PROP_KIND_STR;
	p->str = (char *)(name != NULL && name[0] != '\0' ? name : "root@");
	return p;
}

/* Middleware finds its first object there: id 0, hashed keys, with the copies that rd_fac asks for.
 */
static int
roots_default(struct blob *props)
{
	static const uint8_t redun[DAOS_RF_MAX + 1] = {OR_RP_1, OR_RP_2, OR_RP_3, OR_RP_4, OR_RP_5};
	uint64_t copies = redun[prop_num(props, DAOS_PROP_CO_REDUN_FAC, 0)
				    ?: prop_num(props, PROP_CO_DEFAULT_RD_FAC, 0)];
	uint64_t words[8] = {0,
			     htole64(copies << OID_FMT_CLASS_SHIFT | 1ull << OID_FMT_META_SHIFT)};
	Mgmt__Prop p = MGMT__PROP__INIT, *one = &p;

	p.type = DAOS_PROP_CO_ROOTS;
	p.kind = PROP_KIND_BLOB;
	p.blob = (ProtobufCBinaryData){.data = (uint8_t *)words, .len = sizeof(words)};
	return prop_merge(props, &one, 1);
}

static int
create_props(const struct state *st, struct arena *a, const Mgmt__ContCreateReq *msg,
	     const struct st_handle *ph, const char **ret_label, struct blob *ret_props)
{
	Mgmt__Prop **props = arena_alloc(a, (msg->n_props + 2) * sizeof(*props));
	size_t nr = 0;
	size_t i;
	int rc;

	*ret_label = "";
	if (props == NULL)
		return -DER_NOMEM;
	rc = prop_check_all(msg->props, msg->n_props, true, PROP_AT_CREATE);
	if (rc != 0)
		return rc;
	for (i = 0; i < msg->n_props; i++) {
		Mgmt__Prop *p = msg->props[i];

		if (p->type == DAOS_PROP_CO_LABEL) {
			if (strcmp(p->str, DAOS_PROP_CO_LABEL_DEFAULT) != 0)
				*ret_label = p->str;
			continue;
		}
		if (p->type == DAOS_PROP_CO_STATUS)
			continue; /* a new one is healthy */
		if (p->type == DAOS_PROP_CO_ENCRYPT && p->num != DAOS_PROP_CO_ENCRYPT_OFF)
			p->num = PROP_ENCRYPT_KEPT;
		if (p->type == DAOS_PROP_CO_ALLOCED_OID && p->num > 0)
			p->num--; /* told is the next free id, stored the last one given */
		props[nr++] = p;
	}
	if (prop_find(props, nr, DAOS_PROP_CO_OWNER) == NULL)
		props[nr++] = owner_prop(a, DAOS_PROP_CO_OWNER, ph->user);
	if (prop_find(props, nr, DAOS_PROP_CO_OWNER_GROUP) == NULL)
		props[nr++] = owner_prop(a, DAOS_PROP_CO_OWNER_GROUP, ph->group);
	for (i = 0; i < nr; i++)
		if (props[i] == NULL)
			return -DER_NOMEM;
	rc = prop_complete(props, nr, true, &ph->pool->props, ret_props);
	if (rc == 0 && prop_num(ret_props, DAOS_PROP_CO_CSUM, 0) != DAOS_PROP_CO_CSUM_OFF)
		rc = prop_set_num(ret_props, DAOS_PROP_CO_CSUM_SERVER_VERIFY,
				  DAOS_PROP_CO_CSUM_SV_ON);
	if (rc == 0)
		rc = cont_rd_fac_choose(st, ph->pool, msg, ret_props);
	if (rc == 0) /* a copy brings its own rule */
		rc = prop_set_num(ret_props, PROP_CO_CLASS_RULE,
				  prop_num(ret_props, PROP_CO_CLASS_RULE, CLASS_RULE_10));
	if (rc == 0 && prop_find(props, nr, DAOS_PROP_CO_ROOTS) == NULL)
		rc = roots_default(ret_props);
	if (rc == 0)
		rc = prop_set_num(ret_props, DAOS_PROP_CO_OBJ_VERSION, PLACE_2_OBJ_VERSION);
	if (rc == 0)
		rc = prop_set_num(
		    ret_props, DAOS_PROP_CO_STATUS,
		    DAOS_PROP_CO_STATUS_VAL(DAOS_PROP_CO_HEALTHY, 0, ph->pool->map_version));
	return rc;
}

/* The reply is empty unless the container has got a lower rd_fac than it asked for or inherited. */
static void
narrowed_reply(struct ms_req *req, const struct st_pool *pool, const struct blob *props)
{
	const Mgmt__ContCreateReq *msg = req->msg;
	const Mgmt__Prop *asked = prop_find(msg->props, msg->n_props, DAOS_PROP_CO_REDUN_FAC);
	const uint64_t rd_fac = prop_num(props, DAOS_PROP_CO_REDUN_FAC, 0);
	Mgmt__ContInfo *rep;

	if (rd_fac ==
	    (asked != NULL ? asked->num : prop_num(&pool->props, DAOS_PROP_PO_REDUN_FAC, 0)))
		return;
	rep = ms_new(req, Mgmt__ContInfo, mgmt__cont_info__init);
	if (rep == NULL)
		return;
	rep->uuid = msg->uuid;
	rep->redun_fac = (uint32_t)rd_fac;
	req->reply = &rep->base;
}

int co_fn
svc_cont_create(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__ContCreateReq *msg = req->msg;
	const struct st_handle *ph = pool_handle_of(mgmt, &msg->pool, &msg->pool_handle);
	struct blob props = {0};
	const char *label;
	bool encrypted;
	Ms__Cmd cmd;
	int rc;

	if (ph == NULL)
		return -DER_NO_HDL;
	if ((ph->rights & DAOS_ACL_PERM_CREATE_CONT) == 0 ||
	    !ms_may_charge(ph->pool, ph, msg->props, msg->n_props))
		return -DER_NO_PERM;
	rc = create_props(mgmt->st, &req->arena, msg, ph, &label, &props);
	if (rc == 0 &&
	    state_exclusions_affect(mgmt->st, &(struct st_cont){.pool = ph->pool, .props = props}))
		ms_history_warn(req, "accept-exclusion");
	encrypted = rc == 0 && prop_num(&props, DAOS_PROP_CO_ENCRYPT, 0) == PROP_ENCRYPT_KEPT;
	if (encrypted)
		rc = ms_encryption_check_ranks(mgmt);
	if (rc == 0)
		rc = ms_room_take(mgmt, msg->id, ph->pool, &props,
				  ROOM_CONT_BYTES + strlen(label) + props.len +
				      room_of_schedule(&props));
	if (rc == 0) {
		narrowed_reply(req, ph->pool, &props);
		ms_cmd_start(mgmt, &cmd, MS_CMD_CONT_CREATE);
		ms_history_attach(req, &cmd);
		ms_cmd_ident(&cmd, msg->id);
		cmd.pool = msg->pool;
		cmd.name = (char *)label;
		cmd.blob.data = props.data;
		cmd.blob.len = props.len;
		cmd.req.data = (uint8_t *)req->body;
		cmd.req.len = req->body_len;
		mgmt->encrypted_create_nr += encrypted;
		rc = ms_commit(mgmt, &cmd, NULL);
		mgmt->encrypted_create_nr -= encrypted;
	}
	if (rc == 0 && msg->uuid.len == sizeof(uuid_t))
		ms_schedule_changed(mgmt, msg->pool.data, msg->uuid.data, msg->props, msg->n_props);
	blob_fini(&props);
	return rc;
}

/* Ranks that do not answer now are asked again in the background. */
static int co_fn
destroyed_tell(struct mgmt *mgmt, const uuid_t pool, const uuid_t cont)
{
	uint64_t since_ns = xs_now_fresh_ns(mgmt->xs);
	const struct st_pool *record = state_pool(mgmt->st, pool);

	if (record != NULL && state_cont(record, cont) != NULL) /* it is kept */
		return ms_revoke(mgmt, pool, cont);
	ms_cont_reap(mgmt, pool, cont);
	list_for_each_entry (tomb, const struct st_tomb, link, &mgmt->st->tombs)
		if (uuid_compare(tomb->cont, cont) == 0 && uuid_compare(tomb->pool, pool) == 0)
			return ms_leases_await_expiry(mgmt, tomb->pending, tomb->pending_nr,
						      since_ns);
	return 0;
}

/* A read-only handle destroys nothing, unless the pool's ACL gives its user no other kind. */
bool
ms_read_only_by_choice(const struct st_handle *ph)
{
	uint64_t rights;

	return (ph->flags & (DAOS_PC_RW | DAOS_PC_EX)) == 0 &&
	       access_connect_rights(ph->pool, access_who_of(ph), DAOS_PC_RW, &rights) == 0;
}

int co_fn
ms_commit_for_cont(struct mgmt *mgmt, const Ms__Cmd *cmd, uuid_t ret_cont)
{
	struct blob packed = {0};
	int rc = ms_commit(mgmt, cmd, &packed);
	Ms__CmdRep *rep = rc == 0 ? ms__cmd_rep__unpack(NULL, packed.len, packed.data) : NULL;

	if (rep != NULL && rep->uuid.len == sizeof(uuid_t))
		uuid_copy(ret_cont, rep->uuid.data);
	ms__cmd_rep__free_unpacked(rep, NULL);
	blob_fini(&packed);
	return rc;
}

int co_fn
svc_cont_destroy(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__ContDestroyReq *msg = req->msg;
	const struct st_handle *ph = pool_handle_of(mgmt, &msg->pool, &msg->pool_handle);
	const struct st_cont *cont;
	uuid_t cont_uuid = {0};
	Ms__Cmd cmd;
	int rc;

	if (ph == NULL)
		return -DER_NO_HDL;
	cont = state_cont_by_name(ph->pool, msg->cont);
	if (cont != NULL) {
		if (ms_read_only_by_choice(ph) || !access_may_delete(cont, access_who_of(ph)))
			return -DER_NO_PERM;
		uuid_copy(cont_uuid, cont->uuid);
	}
	/* Not found: perhaps a repetition, whose result is kept under its identity. */
	ms_cmd_start(mgmt, &cmd, MS_CMD_CONT_DESTROY);
	ms_history_attach(req, &cmd);
	ms_cmd_ident(&cmd, msg->id);
	cmd.pool = msg->pool;
	cmd.cont = msg_uuid(cont_uuid);
	cmd.req.data = (uint8_t *)req->body;
	cmd.req.len = req->body_len;
	cont_destroy_args_set(&cmd, (struct cont_destroy_args){
					.discard = msg->discard && cont != NULL &&
						   access_is_owner(&cont->props, ph->user ?: "")});
	cmd.user = ph->user ?: "";
	rc = ms_commit_for_cont(mgmt, &cmd, cont_uuid);
	return rc != 0 ? rc : destroyed_tell(mgmt, msg->pool.data, cont_uuid);
}

/* --- handles --------------------------------------------------------------------------------- */

static bool
is_unclean(const struct st_cont *cont)
{
	struct daos_co_status status;

	daos_prop_val_2_co_status(prop_num(&cont->props, DAOS_PROP_CO_STATUS, 0), &status);
	return status.dcs_status == DAOS_PROP_CO_UNCLEAN;
}

/* Any one of these rights shows the property. */
static uint64_t
rights_to_see(uint32_t type)
{
	switch (type) {
	case DAOS_PROP_CO_ACL:
		return DAOS_ACL_PERM_GET_ACL;
	case DAOS_PROP_CO_OWNER:
	case DAOS_PROP_CO_OWNER_GROUP:
		return DAOS_ACL_PERM_GET_ACL | DAOS_ACL_PERM_GET_PROP;
	/* A client needs these to use the container at all. */
	case DAOS_PROP_CO_LABEL:
	case DAOS_PROP_CO_STATUS:
	case DAOS_PROP_CO_LAYOUT_TYPE:
	case DAOS_PROP_CO_LAYOUT_VER:
	case DAOS_PROP_CO_ROOTS:
	case DAOS_PROP_CO_REDUN_FAC:
	case PROP_CO_DEFAULT_RD_FAC:
	case PROP_CO_CLASS_RULE:
	case PROP_CO_RD_FAC_FIXED:
	case PROP_CO_ROLLBACK:
	case PROP_CO_NEW_OWNER:
	case DAOS_PROP_CO_REDUN_LVL:
	case DAOS_PROP_CO_CSUM:
	case DAOS_PROP_CO_CSUM_CHUNK_SIZE:
	case DAOS_PROP_CO_EC_CELL_SZ:
	case DAOS_PROP_CO_OBJ_VERSION:
		return DAOS_ACL_PERM_CONT_ALL;
	default:
		return DAOS_ACL_PERM_GET_PROP;
	}
}

void
ms_props_hide(uint64_t rights, Mgmt__Prop **props, size_t *nr)
{
	size_t i, kept = 0;

	for (i = 0; i < *nr; i++)
		if ((rights & rights_to_see(props[i]->type)) != 0)
			props[kept++] = props[i];
	*nr = kept;
}

static int
narrows_add(struct arena *a, Mgmt__ContOpenRep *rep)
{
	Mgmt__Prop **props = arena_alloc(a, (rep->n_props + 1) * sizeof(*props));
	Mgmt__Prop on = MGMT__PROP__INIT;

	on.type = PROP_CO_NARROWS;
	on.kind = PROP_KIND_NUM;
	on.num = 1;
	if (props == NULL || (props[rep->n_props] = arena_dup(a, &on, sizeof(on))) == NULL)
		return -DER_NOMEM;
	rep->props = memcpy(props, rep->props, rep->n_props++ * sizeof(*props));
	return 0;
}

static int
open_reply(struct mgmt *mgmt, struct ms_req *req, const ProtobufCBinaryData *handle)
{
	const struct st_handle *h = ms_cont_handle(mgmt, handle);
	Mgmt__ContOpenRep *rep = ms_new(req, Mgmt__ContOpenRep, mgmt__cont_open_rep__init);
	struct arena *a = &req->arena;
	int rc;

	if (rep == NULL)
		return -DER_NOMEM;
	if (h == NULL)
		return -DER_NO_HDL;
	rep->info = info_msg(a, h->cont);
	if (rep->info == NULL)
		return -DER_NOMEM;
	rep->cap_expire_ms = CAP_LIFE_MS;
	rep->time = ms_time_msg(mgmt, &req->arena);
	rep->rights = h->rights;
	rep->mixed = (h->flags & COO_SNAPSHOTS) != 0 &&
		     !((const Mgmt__ContOpenReq *)req->msg)->for_snapshots;
	rc = ms_capability(mgmt, a, h, &rep->capability);
	if (rc == 0)
		rc = ms_props_msg(a, h->pool, h->cont, &rep->props, &rep->n_props);
	if (rc == 0)
		ms_props_hide(h->rights, rep->props, &rep->n_props);
	if (rc == 0 && system_narrows(mgmt->st))
		rc = narrows_add(a, rep);
	req->reply = &rep->base;
	return rc;
}

/* Tell whether new handles for these names would equal the two that a process wants to join. */
static bool
may_join(struct mgmt *mgmt, const Mgmt__ContOpenReq *msg, const struct st_cont *cont,
	 const struct st_handle *ph, uint64_t rights)
{
	const struct st_handle *h = ms_cont_handle(mgmt, &msg->handle);

	return h != NULL && h->up == ph && h->cont == cont && h->rights == rights &&
	       ((h->flags & COO_SNAPSHOTS) != 0) == msg->for_snapshots &&
	       state_pool_by_name(mgmt->st, msg->join_pool) == ph->pool &&
	       access_connect_rights(ph->pool, access_who_of(ph), ph->flags, &rights) == 0 &&
	       ph->rights == rights;
}

int co_fn
svc_cont_open(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__ContOpenReq *msg = req->msg;
	Mgmt__ContOpenReq flagged = *msg;
	const struct st_handle *ph;
	const struct st_cont *cont;
	uint64_t rights;
	uuid_t uuid;
	Ms__Cmd cmd;
	int rc;

	if (msg->join_pool[0] != '\0' && ms_confirm(mgmt, false) != 0)
		return -DER_NOTLEADER;
	ph = pool_handle_of(mgmt, &msg->pool, &msg->pool_handle);
	if (ph == NULL)
		return -DER_NO_HDL;
	if (msg->handle.len != sizeof(uuid_t))
		return -DER_INVAL;
	cont = state_cont_by_name(ph->pool, msg->cont);
	if (cont == NULL)
		return -DER_NONEXIST;
	if (is_unclean(cont) && (msg->flags & DAOS_COO_FORCE) == 0)
		return -DER_RF;
	rc = access_open_rights(cont, access_who_of(ph), msg->flags, &rights);
	if (rc == 0)
		rc = ms_release_check_client(mgmt, ph->pool, "a client", ph->machine, msg->release);
	if (rc != 0)
		return rc;
	if (msg->join_pool[0] != '\0')
		return may_join(mgmt, msg, cont, ph, rights) ? open_reply(mgmt, req, &msg->handle)
							     : -DER_NO_HDL;
	uuid_copy(uuid, cont->uuid);
	ms_cmd_start(mgmt, &cmd, MS_CMD_CONT_OPEN);
	ms_history_attach(req, &cmd);
	ms_cmd_ident(&cmd, msg->id);
	cmd.pool = msg->pool;
	cmd.cont = msg_uuid(uuid);
	cont_open_args_set(&cmd, (struct cont_open_args){.rights = rights});
	/* Replicas store the flags as they come. */
	flagged.flags |= msg->for_snapshots ? COO_SNAPSHOTS : 0;
	cmd.req.data = arena_alloc(&req->arena, mgmt__cont_open_req__get_packed_size(&flagged));
	if (cmd.req.data == NULL)
		return -DER_NOMEM;
	cmd.req.len = mgmt__cont_open_req__pack(&flagged, cmd.req.data);
	cmd.revoke = (msg->flags & (DAOS_COO_EX | DAOS_COO_EVICT)) != 0;
	cmd.features = release_features(msg->release);
	rc = ms_commit_for_node(mgmt, &cmd, &msg->node);
	if (rc == 0 && cmd.revoke)
		rc = ms_revoke(mgmt, msg->pool.data, uuid);
	return rc != 0 ? rc : open_reply(mgmt, req, &msg->handle);
}

int co_fn
svc_cont_close(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__ContCloseReq *msg = req->msg;
	const struct st_handle *h = ms_cont_handle(mgmt, &msg->handle);
	Ms__Cmd cmd;

	if (msg->unless_imported && h != NULL && h->nodes.nr > 1)
		return -DER_BUSY;
	ms_cmd_start(mgmt, &cmd, MS_CMD_CONT_CLOSE);
	ms_cmd_ident(&cmd, msg->id);
	cmd.handle = msg->handle;
	return ms_commit(mgmt, &cmd, NULL);
}

int co_fn
svc_cont_renew(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__ContRenewReq *msg = req->msg;
	const struct st_handle *h = ms_cont_handle(mgmt, &msg->cont_handle);
	Mgmt__ContRenewRep *rep = ms_new(req, Mgmt__ContRenewRep, mgmt__cont_renew_rep__init);

	if (rep == NULL)
		return -DER_NOMEM;
	if (h == NULL)
		return -DER_NO_HDL;
	rep->cap_expire_ms = CAP_LIFE_MS;
	rep->time = ms_time_msg(mgmt, &req->arena);
	rep->fills = ms_fills_msg(mgmt, &req->arena, h->pool->uuid);
	req->reply = &rep->base;
	return ms_capability(mgmt, &req->arena, h, &rep->capability);
}

/* One loss in each answer: each has a whole pool map. */
static int
conf_loss(struct arena *a, const struct st_cont *cont, uint32_t idx, Mgmt__ContConfRep *rep)
{
	ProtobufCAllocator in_arena = {
	    .alloc = arena_pb_alloc, .free = arena_pb_free, .allocator_data = a};
	Mgmt__Losses *all = mgmt__losses__unpack(&in_arena, cont->losses.len, cont->losses.data);

	if (all == NULL)
		return -DER_NOMEM;
	rep->loss_ver = cont->pool->move.loss_ver;
	rep->accepted_ver = cont->accepted_ver;
	rep->loss_nr = (uint32_t)all->n_losses;
	rep->loss = idx < all->n_losses ? all->losses[idx] : NULL;
	return 0;
}

int co_fn
svc_cont_conf(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__ContConfReq *msg = req->msg;
	Mgmt__ContConfRep *rep = ms_new(req, Mgmt__ContConfRep, mgmt__cont_conf_rep__init);
	const struct st_pool *pool;
	const struct st_cont *cont;
	struct capability cap = {0};

	if (rep == NULL)
		return -DER_NOMEM;
	if (msg->pool.len != sizeof(uuid_t) || msg->cont.len != sizeof(uuid_t))
		return -DER_INVAL;
	pool = state_pool(mgmt->st, msg->pool.data);
	cont = pool != NULL ? state_cont(pool, msg->cont.data) : NULL;
	if (cont == NULL)
		return -DER_NONEXIST;
	capability_conf(cont, &cap);
	rep->csum_type = cap.csum_type;
	rep->csum_chunk = cap.csum_chunk;
	rep->rank_level = cap.rank_level;
	rep->placement_2 = cap.placement_2;
	rep->ec_cell = cap.ec_cell;
	rep->scrub_disabled = prop_num(&cont->props, DAOS_PROP_CO_SCRUBBER_DISABLED, 0) != 0;
	req->reply = &rep->base;
	return conf_loss(&req->arena, cont, msg->loss_idx, rep);
}

/* --- query, list, ids ------------------------------------------------------------------------ */

int co_fn
svc_cont_query(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__ContQueryReq *msg = req->msg;
	const struct st_handle *h = ms_cont_handle(mgmt, &msg->cont_handle);
	Mgmt__ContQueryRep *rep = ms_new(req, Mgmt__ContQueryRep, mgmt__cont_query_rep__init);
	const Mgmt__Prop *owner;
	int rc;

	if (rep == NULL)
		return -DER_NOMEM;
	if (h == NULL)
		return -DER_NO_HDL;
	rep->info = info_msg(&req->arena, h->cont);
	if (rep->info == NULL)
		return -DER_NOMEM;
	req->reply = &rep->base;
	rc = ms_props_msg(&req->arena, h->pool, h->cont, &rep->props, &rep->n_props);
	if (rc != 0)
		return rc;
	owner = prop_find(rep->props, rep->n_props, DAOS_PROP_CO_OWNER);
	if (owner != NULL && h->up != NULL && access_owner_admits(&h->cont->props, h->up->user))
		rep->admitted_by = owner->str;
	ms_props_hide(h->rights, rep->props, &rep->n_props);
	return 0;
}

int co_fn
svc_cont_list(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__ContListReq *msg = req->msg;
	const struct st_pool *pool = state_pool_by_name(mgmt->st, msg->pool);
	Mgmt__ContListRep *rep = ms_new(req, Mgmt__ContListRep, mgmt__cont_list_rep__init);
	struct arena *a = &req->arena;
	uint32_t pos = 0;
	size_t bytes = 0;
	bool found;

	if (rep == NULL)
		return -DER_NOMEM;
	if (pool == NULL || pool->state != POOL_ST_READY)
		return -DER_NONEXIST;
	if (!ms_may_see_pool(mgmt, req, pool, &msg->pool_handle))
		return -DER_NO_HDL;
	if (msg->after.len == sizeof(uuid_t)) {
		pos = uvec_pos(&pool->conts, msg->after.data, &found);
		if (found)
			pos++;
	}
	rep->conts = arena_alloc(a, (pool->conts.nr - pos) * sizeof(*rep->conts));
	rep->layouts = arena_alloc(a, (pool->conts.nr - pos) * sizeof(*rep->layouts));
	if (rep->conts == NULL || rep->layouts == NULL)
		return -DER_NOMEM;
	for (; pos < pool->conts.nr; pos++) {
		const struct st_cont *cont = pool->conts.v[pos];
		Mgmt__ContInfo *info;

		if (st_cont_is_destroyed(cont))
			continue;
		info = info_msg(a, cont);
		if (info == NULL)
			return -DER_NOMEM;
		bytes += mgmt__cont_info__get_packed_size(info) + 8;
		if (bytes > MS_REPLY_MAX && rep->n_conts > 0) {
			rep->more = true;
			break;
		}
		rep->conts[rep->n_conts++] = info;
		rep->layouts[rep->n_layouts++] =
		    (uint32_t)prop_num(&cont->props, DAOS_PROP_CO_LAYOUT_TYPE, 0);
	}
	req->reply = &rep->base;
	return 0;
}

int co_fn
svc_cont_alloc_oids(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__ContAllocOidsReq *msg = req->msg;
	const struct st_handle *h = ms_cont_handle(mgmt, &msg->cont_handle);
	struct blob rep = {0};
	uuid_t pool;
	uuid_t cont;
	Ms__Cmd cmd;
	int rc;

	if (h == NULL)
		return -DER_NO_HDL;
	if ((h->rights & DAOS_ACL_PERM_WRITE) == 0)
		return -DER_NO_PERM;
	if (msg->nr == 0)
		return -DER_INVAL;
	uuid_copy(pool, h->pool->uuid);
	uuid_copy(cont, h->cont->uuid);
	ms_cmd_start(mgmt, &cmd, MS_CMD_CONT_ALLOC_OIDS);
	ms_cmd_ident(&cmd, msg->id);
	cmd.pool = msg_uuid(pool);
	cmd.cont = msg_uuid(cont);
	alloc_oids_args_set(&cmd, (struct alloc_oids_args){.oid_nr = msg->nr});
	if (prop_num(&h->cont->props, DAOS_PROP_CO_LAYOUT_TYPE, 0) == DAOS_PROP_CO_LAYOUT_POSIX)
		cmd.req = (ProtobufCBinaryData){.data = (uint8_t *)req->body, .len = req->body_len};
	rc = ms_commit(mgmt, &cmd, &rep);
	if (rc == 0) {
		Mgmt__ContAllocOidsRep *got =
		    mgmt__cont_alloc_oids_rep__unpack(NULL, rep.len, rep.data);
		Mgmt__ContAllocOidsRep *out =
		    ms_new(req, Mgmt__ContAllocOidsRep, mgmt__cont_alloc_oids_rep__init);

		if (got != NULL)
			ms_copies_note_oids(mgmt, got->first, msg->nr);
		if (got != NULL && out != NULL) {
			out->first = got->first;
			out->chunk_max = got->chunk_max;
			out->fills = ms_fills_msg(mgmt, &req->arena, pool);
			req->reply = &out->base;
		} else {
			rc = -DER_NOMEM;
		}
		mgmt__cont_alloc_oids_rep__free_unpacked(got, NULL);
	}
	blob_fini(&rep);
	return rc;
}
