/*
 * What is known about a container: query, properties, access, object id allocation.
 */
#define LOG_FACILITY "cont"

#include <stdlib.h>
#include <string.h>

#include "client/common/acl_eval.h"
#include "client/cont/cont.h"
#include "client/cont/cont_internal.h"
#include "client/core/prop_msg.h"
#include "client/event/event.h"
#include "base/cleanup.h"
#include "base/err.h"
#include "base/mem.h"
#include "client/pool/fills.h"
#include "client/lib/cont_private.h"
#include "proto/mgmt_defs.h"
#include "proto/msg.h"
#include "proto/new_owner.h"
#include "proto/opcodes.h"

/* --- query --- */

/* Without the right to get properties, the service sends only those that a client needs. */
static bool
props_withheld(const struct cont *cont, const daos_prop_t *prop, const Mgmt__ContQueryRep *rep)
{
	if ((cont->rights & DAOS_ACL_PERM_GET_PROP) != 0)
		return false;
	for (uint32_t i = 0; i < prop->dpp_nr; i++) {
		bool sent =
		    prop->dpp_entries[i].dpe_type == PROP_CO_NEW_OWNER; /* it may be unset */

		for (size_t k = 0; k < rep->n_props; k++)
			sent |= rep->props[k]->type == prop->dpp_entries[i].dpe_type;
		if (!sent)
			return true;
	}
	return prop->dpp_nr == 0;
}

int co_fn
cont_query_send(struct op *op, struct cont *cont, Mgmt__ContQueryRep **ret_rep)
{
	Mgmt__ContQueryReq req = MGMT__CONT_QUERY_REQ__INIT;

	req.pool = msg_uuid(cont->pool->uuid);
	req.cont_handle = msg_uuid(cont->handle);
	return cont_request(op, cont,
			    &(struct ms_request){.opc = OPC_MS_CONT_QUERY,
						 .msg = &req.base,
						 .rep_desc = &mgmt__cont_query_rep__descriptor,
						 .ret_rep = ret_rep});
}

static int co_fn
cont_query(struct op *op, struct cont *cont, daos_cont_info_t *info, daos_prop_t *prop)
{
	Mgmt__ContOpenRep *opened = cont->shared && info == NULL && prop != NULL
					? atomic_exchange(&cont->opened, NULL)
					: NULL;
	Mgmt__ContQueryRep *rep = NULL;
	int rc;

	if (opened != NULL) { /* libdfs asks for the roots, before the program has the handle */
		rc = prop_from_msgs(prop, opened->props, opened->n_props, 0);
		mgmt__cont_open_rep__free_unpacked(opened, NULL);
		return rc;
	}
	rc = cont_query_send(op, cont, &rep);
	if (rc != 0)
		return rc;
	if (info != NULL && rep->info == NULL)
		rc = -DER_PROTO;
	if (rc == 0 && prop != NULL && props_withheld(cont, prop, rep))
		rc = -DER_NO_PERM;
	if (rc == 0 && prop != NULL)
		rc = prop_from_msgs(prop, rep->props, rep->n_props, 0);
	if (rc == 0 && info != NULL)
		cont_info_from_msg(rep->info, info);
	mgmt__cont_query_rep__free_unpacked(rep, NULL);
	return rc;
}

struct query_args {
	daos_handle_t coh;
	daos_cont_info_t *info;
	daos_prop_t *prop;
};

static int co_fn
cont_query_op(struct op *op, void *arg)
{
	struct query_args *args = arg;
	CONT_PIN(cont, op->ctx->client, args->coh);

	return cont != NULL ? cont_query(op, cont, args->info, args->prop) : -DER_NO_HDL;
}

int
daos_cont_query(daos_handle_t coh, daos_cont_info_t *info, daos_prop_t *cont_prop, daos_event_t *ev)
{
	struct query_args args = {.coh = coh, .info = info, .prop = cont_prop};

	return op_run(ev, cont_query_op, &args, sizeof(args));
}

struct admission_args {
	daos_handle_t coh;
	char **ret_owner;
};

static int co_fn
cont_admitted_by_op(struct op *op, void *arg)
{
	struct admission_args *args = arg;
	CONT_PIN(cont, op->ctx->client, args->coh);
	Mgmt__ContQueryRep *rep = NULL;
	int rc = cont != NULL ? cont_query_send(op, cont, &rep) : -DER_NO_HDL;

	if (rc != 0)
		return rc;
	if (rep->admitted_by[0] == '\0')
		rc = -DER_NO_PERM;
	else if ((*args->ret_owner = mem_strdup(rep->admitted_by)) == NULL)
		rc = -DER_NOMEM;
	mgmt__cont_query_rep__free_unpacked(rep, NULL);
	return rc;
}

int
dc_cont_admitted_by(daos_handle_t coh, char **ret_owner)
{
	struct admission_args args = {.coh = coh, .ret_owner = ret_owner};

	return op_run(NULL, cont_admitted_by_op, &args, sizeof(args));
}

/* --- properties --- */

static int co_fn
cont_set_props(struct op *op, struct cont *cont, Mgmt__Prop **props, size_t nr)
{
	Mgmt__PropSetReq req = MGMT__PROP_SET_REQ__INIT;
	int rc;

	req.pool = cont->pool->uuid_str;
	req.cont = cont->uuid_str;
	req.pool_handle = msg_uuid(cont->pool->handle);
	req.cont_handle = msg_uuid(cont->handle);
	req.props = props;
	req.n_props = nr;
	rc = cont_request(
	    op, cont,
	    &(struct ms_request){.opc = OPC_MS_CONT_SET_PROP, .msg = &req.base, .id = &req.id});
	return rc;
}

struct set_prop_args {
	daos_handle_t coh;
	Mgmt__Prop **props;
	size_t nr;
};

static int co_fn
cont_set_prop_op(struct op *op, void *arg)
{
	struct set_prop_args *args = arg;
	CONT_PIN(cont, op->ctx->client, args->coh);
	int rc = cont != NULL ? cont_set_props(op, cont, args->props, args->nr) : -DER_NO_HDL;

	prop_msgs_free(args->props, args->nr);
	return rc;
}

static int
set_prop_run(daos_handle_t coh, daos_prop_t *prop, daos_event_t *ev)
{
	struct set_prop_args args = {.coh = coh};
	int rc;

	if (client_default() == NULL)
		return -DER_UNINIT;
	rc = prop_to_msgs(prop, &args.props, &args.nr);
	if (rc != 0)
		return rc;
	rc = op_run(ev, cont_set_prop_op, &args, sizeof(args));
	if (rc != 0 && ev != NULL)
		prop_msgs_free(args.props, args.nr);
	return rc;
}

int
daos_cont_set_prop(daos_handle_t coh, daos_prop_t *prop, daos_event_t *ev)
{
	static const uint32_t fixed[] = {DAOS_PROP_CO_ALLOCED_OID, DAOS_PROP_CO_EC_CELL_SZ,
					 DAOS_PROP_CO_EC_PDA, DAOS_PROP_CO_RP_PDA,
					 DAOS_PROP_CO_PERF_DOMAIN};
	struct daos_prop_entry *entry;
	struct daos_co_status status;

	if (prop == NULL || prop->dpp_nr == 0)
		return -DER_INVAL;
	for (size_t i = 0; i < sizeof(fixed) / sizeof(fixed[0]); i++)
		if (daos_prop_entry_get(prop, fixed[i]) != NULL)
			return -DER_NO_PERM;
	entry = daos_prop_entry_get(prop, DAOS_PROP_CO_LABEL);
	if (entry != NULL && !daos_label_is_valid(entry->dpe_str))
		return -DER_INVAL;
	/* Only the system finds a container unclean; users declare it healthy. */
	entry = daos_prop_entry_get(prop, DAOS_PROP_CO_STATUS);
	if (entry != NULL) {
		daos_prop_val_2_co_status(entry->dpe_val, &status);
		if (status.dcs_status != DAOS_PROP_CO_HEALTHY)
			return -DER_INVAL;
	}
	return set_prop_run(coh, prop, ev);
}

int
daos_cont_status_clear(daos_handle_t coh, daos_event_t *ev)
{
	struct daos_prop_entry entry = {
	    .dpe_type = DAOS_PROP_CO_STATUS,
	    .dpe_val = DAOS_PROP_CO_STATUS_VAL(DAOS_PROP_CO_HEALTHY, DAOS_PROP_CO_CLEAR, 0)};
	daos_prop_t prop = {.dpp_nr = 1, .dpp_entries = &entry};

	return set_prop_run(coh, &prop, ev);
}

/* --- access --- */

struct acl_args {
	daos_handle_t coh;
	daos_prop_t **ret_prop; /* get */
	struct daos_acl *acl;   /* change: entries to add, or of principals to remove; ours */
	uint32_t how;           /* change: enum acl_how */
};

static int co_fn
cont_get_acl(struct op *op, struct cont *cont, daos_prop_t **ret_prop)
{
	daos_prop_t *prop = daos_prop_alloc(3);
	int rc;

	if (prop == NULL)
		return -DER_NOMEM;
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_ACL;
	prop->dpp_entries[1].dpe_type = DAOS_PROP_CO_OWNER;
	prop->dpp_entries[2].dpe_type = DAOS_PROP_CO_OWNER_GROUP;
	rc = cont_query(op, cont, NULL, prop);
	/* every container has one; who may not see it does not get it */
	if (rc == 0 && !daos_prop_is_set(&prop->dpp_entries[0]))
		rc = -DER_NO_PERM;
	if (rc != 0) {
		daos_prop_free(prop);
		return rc;
	}
	*ret_prop = prop;
	return 0;
}

/* One command that names the entries: what others change at the same time is not lost. */
static int co_fn
cont_change_acl(struct op *op, struct cont *cont, const struct acl_args *args)
{
	struct daos_prop_entry entry = {.dpe_type = DAOS_PROP_CO_ACL, .dpe_val_ptr = args->acl};
	daos_prop_t prop = {.dpp_nr = 1, .dpp_entries = &entry};
	Mgmt__Prop **msgs;
	size_t nr;
	int rc = prop_to_msgs(&prop, &msgs, &nr);

	if (rc != 0)
		return rc;
	msgs[0]->how = args->how;
	rc = cont_set_props(op, cont, msgs, nr);
	prop_msgs_free(msgs, nr);
	return rc;
}

static int co_fn
cont_acl_op(struct op *op, void *arg)
{
	struct acl_args *args = arg;
	CONT_PIN(cont, op->ctx->client, args->coh);
	int rc = -DER_NO_HDL;

	if (cont != NULL)
		rc = args->ret_prop != NULL ? cont_get_acl(op, cont, args->ret_prop)
					    : cont_change_acl(op, cont, args);
	daos_acl_free(args->acl);
	return rc;
}

static int
acl_run(struct acl_args *args, daos_event_t *ev)
{
	int rc = op_run(ev, cont_acl_op, args, sizeof(*args));

	/* Otherwise the operation has freed them. */
	if (rc == -DER_UNINIT || (rc != 0 && ev != NULL))
		daos_acl_free(args->acl);
	return rc;
}

int
daos_cont_get_acl(daos_handle_t coh, daos_prop_t **acl_prop, daos_event_t *ev)
{
	struct acl_args args = {.coh = coh, .ret_prop = acl_prop};

	if (acl_prop == NULL)
		return -DER_INVAL;
	return acl_run(&args, ev);
}

int
daos_cont_overwrite_acl(daos_handle_t coh, struct daos_acl *acl, daos_event_t *ev)
{
	struct daos_prop_entry entry = {.dpe_type = DAOS_PROP_CO_ACL, .dpe_val_ptr = acl};
	daos_prop_t prop = {.dpp_nr = 1, .dpp_entries = &entry};

	if (acl == NULL || daos_acl_validate(acl) != 0)
		return -DER_INVAL;
	return set_prop_run(coh, &prop, ev);
}

int
daos_cont_update_acl(daos_handle_t coh, struct daos_acl *acl, daos_event_t *ev)
{
	struct acl_args args = {.coh = coh, .how = ACL_UPDATE};

	if (acl == NULL || daos_acl_validate(acl) != 0)
		return -DER_INVAL;
	args.acl = daos_acl_dup(acl);
	if (args.acl == NULL)
		return -DER_NOMEM;
	return acl_run(&args, ev);
}

int
daos_cont_delete_acl(daos_handle_t coh, enum daos_acl_principal_type type, d_string_t name,
		     daos_event_t *ev)
{
	struct acl_args args = {.coh = coh, .how = ACL_REMOVE};
	struct daos_ace *ace = daos_ace_create(type, name);

	if (ace == NULL)
		return -DER_INVAL;
	ace->dae_access_types = DAOS_ACL_ACCESS_ALLOW; /* an entry has one */
	args.acl = daos_acl_create(&ace, 1);
	daos_ace_free(ace);
	if (args.acl == NULL)
		return -DER_NOMEM;
	return acl_run(&args, ev);
}

int
daos_cont_set_owner_no_check(daos_handle_t coh, d_string_t user, d_string_t group, daos_event_t *ev)
{
	struct daos_prop_entry entries[2] = {{0}};
	daos_prop_t prop = {.dpp_entries = entries};

	if ((user == NULL && group == NULL) ||
	    (user != NULL && !daos_acl_principal_is_valid(user)) ||
	    (group != NULL && !daos_acl_principal_is_valid(group)))
		return -DER_INVAL;
	if (user != NULL) {
		entries[prop.dpp_nr].dpe_type = DAOS_PROP_CO_OWNER;
		entries[prop.dpp_nr++].dpe_str = user;
	}
	if (group != NULL) {
		entries[prop.dpp_nr].dpe_type = DAOS_PROP_CO_OWNER_GROUP;
		entries[prop.dpp_nr++].dpe_str = group;
	}
	return set_prop_run(coh, &prop, ev);
}

int
daos_cont_set_owner(daos_handle_t coh, d_string_t user, d_string_t group, daos_event_t *ev)
{
	uid_t uid;
	gid_t gid;
	int rc = 0;

	if (user != NULL)
		rc = daos_acl_principal_to_uid(user, &uid);
	if (rc == 0 && group != NULL)
		rc = daos_acl_principal_to_gid(group, &gid);
	return rc != 0 ? rc : daos_cont_set_owner_no_check(coh, user, group, ev);
}

/* --- permissions of somebody --- */

struct who {
	struct acl_who who;
	char *user;
	char **groups;
	size_t group_nr;
};

static void
who_fini(struct who *w)
{
	size_t i;

	for (i = 0; i < w->group_nr; i++)
		free(w->groups[i]);
	free(w->groups);
	free(w->user);
}

static int
who_init(struct who *w, uid_t uid, const gid_t *gids, size_t nr)
{
	size_t i;
	int rc;

	rc = daos_acl_uid_to_principal(uid, &w->user);
	if (rc != 0)
		return rc;
	w->groups = mem_calloc(nr + 1, sizeof(*w->groups));
	if (w->groups == NULL)
		return -DER_NOMEM;
	for (i = 0; i < nr; i++) {
		rc = daos_acl_gid_to_principal(gids[i], &w->groups[i]);
		if (rc != 0)
			return rc;
		w->group_nr++;
	}
	w->who.user = w->user;
	w->who.groups = (const char *const *)w->groups;
	w->who.group_nr = w->group_nr;
	return 0;
}

static int
get_perms(daos_prop_t *prop, uint32_t acl_type, uint32_t owner_type, uint32_t group_type,
	  uint64_t (*eval)(const struct daos_acl *, const char *, const char *,
			   const struct acl_who *),
	  uid_t uid, const gid_t *gids, size_t nr, uint64_t *perms)
{
	struct daos_prop_entry *acl, *owner, *group;
	CLEANUP(who_fini)
	struct who w = {0};
	int rc;

	if (prop == NULL || perms == NULL || (gids == NULL && nr > 0))
		return -DER_INVAL;
	acl = daos_prop_entry_get(prop, acl_type);
	owner = daos_prop_entry_get(prop, owner_type);
	group = daos_prop_entry_get(prop, group_type);
	if (acl == NULL || owner == NULL || group == NULL || owner->dpe_str == NULL ||
	    group->dpe_str == NULL)
		return -DER_INVAL;
	if (acl->dpe_val_ptr != NULL && daos_acl_validate(acl->dpe_val_ptr) != 0)
		return -DER_INVAL;
	rc = who_init(&w, uid, gids, nr);
	if (rc != 0)
		return rc;
	*perms = eval(acl->dpe_val_ptr, owner->dpe_str, group->dpe_str, &w.who);
	return 0;
}

int
daos_cont_get_perms(daos_prop_t *cont_prop, uid_t uid, gid_t *gids, size_t nr_gids, uint64_t *perms)
{
	return get_perms(cont_prop, DAOS_PROP_CO_ACL, DAOS_PROP_CO_OWNER, DAOS_PROP_CO_OWNER_GROUP,
			 acl_cont_perms, uid, gids, nr_gids, perms);
}

int
daos_pool_get_perms(daos_prop_t *pool_prop, uid_t uid, gid_t *gids, size_t nr_gids, uint64_t *perms)
{
	return get_perms(pool_prop, DAOS_PROP_PO_ACL, DAOS_PROP_PO_OWNER, DAOS_PROP_PO_OWNER_GROUP,
			 acl_pool_perms, uid, gids, nr_gids, perms);
}

/* --- object ids --- */

struct oids_args {
	daos_handle_t coh;
	daos_size_t nr;
	uint64_t *first;
	uint64_t *chunk_bytes; /* NULL: a program asks */
};

static int co_fn
cont_alloc_oids_op(struct op *op, void *arg)
{
	struct oids_args *args = arg;
	Mgmt__ContAllocOidsReq req = MGMT__CONT_ALLOC_OIDS_REQ__INIT;
	Mgmt__ContAllocOidsRep *rep = NULL;
	struct ms_request r = {.opc = OPC_MS_CONT_ALLOC_OIDS,
			       .msg = &req.base,
			       .id = &req.id,
			       .rep_desc = &mgmt__cont_alloc_oids_rep__descriptor,
			       .ret_rep = &rep};
	CONT_PIN(cont, op->ctx->client, args->coh);
	int rc = 0;

	if (cont == NULL)
		return -DER_NO_HDL;
	req.pool = msg_uuid(cont->pool->uuid);
	req.cont_handle = msg_uuid(cont->handle);
	req.nr = args->nr;
	req.for_program = args->chunk_bytes == NULL;
	req.chunk_bytes = req.for_program ? 0 : *args->chunk_bytes;
	/* An engine's range would be wasted on a single process, and inode numbers are finite. */
	if (!cont->from_global || (cont->shared && hold_user_nr(&cont->pool->hold) == 1) ||
	    !pool_relay(op, cont->pool, &r, RELAY_LASTING_MS, NULL))
		rc = cont_request(op, cont, &r);
	if (rc == 0) {
		*args->first = rep->first;
		if (args->chunk_bytes != NULL)
			*args->chunk_bytes = rep->chunk_max != 0 ? rep->chunk_max : UINT64_MAX;
		pool_fills_take(cont->pool, rep->fills);
		mgmt__cont_alloc_oids_rep__free_unpacked(rep, NULL);
	}
	return rc;
}

int
daos_cont_alloc_oids(daos_handle_t coh, daos_size_t num_oids, uint64_t *oid, daos_event_t *ev)
{
	struct oids_args args = {.coh = coh, .nr = num_oids, .first = oid};

	if (num_oids == 0 || oid == NULL)
		return -DER_INVAL;
	return op_run(ev, cont_alloc_oids_op, &args, sizeof(args));
}

int
dc_cont_alloc_file_ids(daos_handle_t coh, uint64_t *chunk_bytes, uint64_t *ret_lo)
{
	struct oids_args args = {.coh = coh, .nr = 1, .first = ret_lo, .chunk_bytes = chunk_bytes};

	return op_run(NULL, cont_alloc_oids_op, &args, sizeof(args));
}
