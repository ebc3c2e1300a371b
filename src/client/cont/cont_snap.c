/*
 * Snapshots of a container: create, list, destroy.
 *
 * The object index table of a snapshot needs nothing stored: what objects there are at an epoch is
 * asked of the engines when it is listed (object/oit.c). So asking for one while the snapshot is
 * created, or later, is granted for every snapshot that exists.
 */
#define LOG_FACILITY "cont"

#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/mem.h"
#include "client/cont/cont_snap.h"
#include "client/cont/cont.h"
#include "client/event/event.h"
#include "client/object/whole/oit.h"
#include "proto/msg.h"
#include "proto/opcodes.h"

/* --- create --- */

struct snap_create_args {
	daos_handle_t coh;
	daos_epoch_t *epoch;
	char name[DAOS_SNAPSHOT_MAX_LEN];
};

int co_fn
cont_snap_create(struct op *op, struct cont *cont, const char *name, uint64_t *ret_epoch)
{
	Mgmt__ContSnapCreateReq req = MGMT__CONT_SNAP_CREATE_REQ__INIT;
	Mgmt__ContSnapCreateRep *rep = NULL;
	int rc;

	req.pool = msg_uuid(cont->pool->uuid);
	req.cont_handle = msg_uuid(cont->handle);
	req.name = (char *)name;
	rc = cont_request(op, cont,
			  &(struct ms_request){.opc = OPC_MS_CONT_SNAP_CREATE,
					       .msg = &req.base,
					       .id = &req.id,
					       .rep_desc = &mgmt__cont_snap_create_rep__descriptor,
					       .ret_rep = &rep});
	if (rc != 0)
		return rc;
	*ret_epoch = rep->epoch;
	/* What this client writes from now on is behind it. */
	client_hlc_note(op->ctx->client, rep->epoch);
	mgmt__cont_snap_create_rep__free_unpacked(rep, NULL);
	return 0;
}

static int co_fn
snap_create_op(struct op *op, void *arg)
{
	struct snap_create_args *args = arg;
	CONT_PIN(cont, op->ctx->client, args->coh);

	return cont != NULL ? cont_snap_create(op, cont, args->name, args->epoch) : -DER_NO_HDL;
}

int
daos_cont_create_snap_opt(daos_handle_t coh, daos_epoch_t *epoch, char *name,
			  enum daos_snapshot_opts opts, daos_event_t *ev)
{
	struct snap_create_args args = {.coh = coh, .epoch = epoch};

	if (epoch == NULL || !(opts & DAOS_SNAP_OPT_CR) ||
	    (opts & ~(unsigned int)(DAOS_SNAP_OPT_CR | DAOS_SNAP_OPT_OIT)) != 0)
		return -DER_INVAL;
	if (name != NULL) {
		if (strlen(name) >= sizeof(args.name))
			return -DER_INVAL;
		strcpy(args.name, name);
	}
	return op_run(ev, snap_create_op, &args, sizeof(args));
}

int
daos_cont_create_snap(daos_handle_t coh, daos_epoch_t *epoch, char *name, daos_event_t *ev)
{
	return daos_cont_create_snap_opt(coh, epoch, name, DAOS_SNAP_OPT_CR, ev);
}

/* --- list --- */

/* Called for each, by epoch; a result other than 0 ends the listing. */
typedef int (*snap_fn)(const Mgmt__Snapshot *snap, void *arg);

static int co_fn
snap_each(struct op *op, struct cont *cont, snap_fn fn, void *arg)
{
	uint64_t after = 0;
	bool more = true;
	int rc = 0;

	while (rc == 0 && more) {
		Mgmt__ContSnapListReq req = MGMT__CONT_SNAP_LIST_REQ__INIT;
		Mgmt__ContSnapListRep *rep = NULL;

		req.pool = msg_uuid(cont->pool->uuid);
		req.cont_handle = msg_uuid(cont->handle);
		req.after = after;
		rc = cont_request(
		    op, cont,
		    &(struct ms_request){.opc = OPC_MS_CONT_SNAP_LIST,
					 .msg = &req.base,
					 .rep_desc = &mgmt__cont_snap_list_rep__descriptor,
					 .ret_rep = &rep});
		if (rc != 0)
			break;
		for (size_t i = 0; rc == 0 && i < rep->n_snaps; i++) {
			after = rep->snaps[i]->epoch;
			rc = fn(rep->snaps[i], arg);
		}
		more = rep->more && rep->n_snaps > 0;
		mgmt__cont_snap_list_rep__free_unpacked(rep, NULL);
	}
	return rc;
}

static int
epoch_take(const Mgmt__Snapshot *snap, void *epoch)
{
	*(uint64_t *)epoch = snap->epoch;
	return 0;
}

uint64_t co_fn
cont_snap_newest(struct op *op, struct cont *cont)
{
	uint64_t epoch = 0;

	return snap_each(op, cont, epoch_take, &epoch) == 0 ? epoch : 0;
}

struct snap_list_args {
	daos_handle_t coh;
	int *nr;
	daos_epoch_t *epochs;
	char **names;
	daos_anchor_t *anchor;
	/* while listing */
	int room;
	int found;
};

static int
snap_take(const Mgmt__Snapshot *snap, void *arg)
{
	struct snap_list_args *args = arg;
	int i = args->found;

	if (i < args->room) {
		args->epochs[i] = snap->epoch;
		if (args->names != NULL && args->names[i] != NULL)
			snprintf(args->names[i], DAOS_SNAPSHOT_MAX_LEN, "%s", snap->name);
		else if (args->names != NULL && snap->name[0] != '\0') {
			args->names[i] = mem_strdup(snap->name);
			if (args->names[i] == NULL)
				return -DER_NOMEM;
		}
	}
	args->found++;
	return 0;
}

static int co_fn
snap_list_op(struct op *op, void *arg)
{
	struct snap_list_args *args = arg;
	CONT_PIN(cont, op->ctx->client, args->coh);
	int rc;

	if (cont == NULL)
		return -DER_NO_HDL;
	args->room = args->epochs != NULL && *args->nr > 0 ? *args->nr : 0;
	args->found = 0;
	rc = snap_each(op, cont, snap_take, args);
	if (rc != 0)
		return rc;
	*args->nr = args->found;
	if (args->anchor != NULL)
		args->anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
	return 0;
}

int
daos_cont_list_snap(daos_handle_t coh, int *nr, daos_epoch_t *epochs, char **names,
		    daos_anchor_t *anchor, daos_event_t *ev)
{
	struct snap_list_args args = {
	    .coh = coh, .nr = nr, .epochs = epochs, .names = names, .anchor = anchor};

	if (nr == NULL)
		return -DER_INVAL;
	return op_run(ev, snap_list_op, &args, sizeof(args));
}

/* --- destroy --- */

struct snap_destroy_args {
	daos_handle_t coh;
	daos_epoch_range_t epr;
};

int co_fn
cont_snap_destroy(struct op *op, struct cont *cont, daos_epoch_range_t range)
{
	Mgmt__ContSnapDestroyReq req = MGMT__CONT_SNAP_DESTROY_REQ__INIT;

	req.pool = msg_uuid(cont->pool->uuid);
	req.cont_handle = msg_uuid(cont->handle);
	req.lo = range.epr_lo;
	req.hi = range.epr_hi;
	return cont_request(
	    op, cont,
	    &(struct ms_request){.opc = OPC_MS_CONT_SNAP_DESTROY, .msg = &req.base, .id = &req.id});
}

static int co_fn
snap_destroy_op(struct op *op, void *arg)
{
	struct snap_destroy_args *args = arg;
	CONT_PIN(cont, op->ctx->client, args->coh);

	return cont != NULL ? cont_snap_destroy(op, cont, args->epr) : -DER_NO_HDL;
}

int
daos_cont_destroy_snap(daos_handle_t coh, daos_epoch_range_t epr, daos_event_t *ev)
{
	struct snap_destroy_args args = {.coh = coh, .epr = epr};

	if (epr.epr_lo > epr.epr_hi || epr.epr_hi == 0)
		return -DER_INVAL;
	return op_run(ev, snap_destroy_op, &args, sizeof(args));
}

/* --- the table of objects of a snapshot --- */

struct snap_oit_args {
	daos_handle_t coh;
	daos_epoch_t epoch;
};

static int
snap_is(const Mgmt__Snapshot *snap, void *arg)
{
	return snap->epoch == *(const uint64_t *)arg ? 1 : 0;
}

int co_fn
cont_snap_find(struct op *op, struct cont *cont, uint64_t epoch)
{
	int rc = snap_each(op, cont, snap_is, &epoch);

	return rc == 1 ? 0 : rc == 0 ? -DER_NONEXIST : rc;
}

static int co_fn
snap_oit_create_op(struct op *op, void *arg)
{
	struct snap_oit_args *args = arg;
	CONT_PIN(cont, op->ctx->client, args->coh);

	return cont != NULL ? cont_snap_find(op, cont, args->epoch) : -DER_NO_HDL;
}

int
daos_cont_snap_oit_create(daos_handle_t coh, daos_epoch_t epoch, char *name, daos_event_t *ev)
{
	struct snap_oit_args args = {.coh = coh, .epoch = epoch};

	return op_run(ev, snap_oit_create_op, &args, sizeof(args));
}
