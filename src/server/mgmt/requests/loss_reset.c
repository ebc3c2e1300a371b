/*
 * Serves the requests that change a container's recorded losses.
 *
 * A lost group answers every request with an error. The checker of POSIX containers can reset such
 * groups, which makes them empty and usable again, and the service records the epoch of that reset.
 * The checker also lists the objects that programs created outside the file system.
 *
 * After a recovery has discarded one of two histories, the ranks of that history report the groups
 * that they changed in it. Those are added to the loss, as `parted_groups`.
 */
#include <sys/param.h>

#include <daos_cont.h>

#include "proto/object/reset_defs.h"
#include "server/mgmt/apply/apply.h"
#include "server/mgmt/requests/requests.h"
#include "server/mgmt/state/id_use.h"

/* --- groups that another history has changed --- */

int co_fn
svc_loss_parted(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__LossPartedReq *msg = req->msg;
	Ms__Cmd cmd;
	int rc;

	if (msg->pool.len != sizeof(uuid_t) || msg->cont.len != sizeof(uuid_t))
		return -DER_INVAL;
	ms_cmd_start(mgmt, &cmd, MS_CMD_LOSS_PARTED);
	cmd.pool = msg->pool;
	cmd.cont = msg->cont;
	loss_parted_args_set(&cmd, (struct loss_parted_args){.loss_idx = msg->loss_idx});
	cmd.marks = msg->groups;
	cmd.n_marks = msg->n_groups;
	rc = ms_commit(mgmt, &cmd, NULL);
	if (rc == 0)
		ms_map_push(mgmt, msg->pool.data);
	return rc;
}

/* --- resets --- */

static int co_fn
reset_commit(struct mgmt *mgmt, const struct st_handle *h, const Mgmt__LossResetReq *msg)
{
	uuid_t pool, cont;
	Ms__Cmd cmd;
	int rc;

	if ((h->rights & DAOS_ACL_PERM_WRITE) == 0 || (h->flags & DAOS_COO_EX) == 0)
		return -DER_NO_PERM;
	if ((msg->scopes != 0 && msg->epoch == 0) || msg->scopes > RESET_ALL)
		return -DER_INVAL;
	if (h->cont->accepted_ver < h->cont->loss_ver)
		return -DER_RF;
	uuid_copy(pool, h->pool->uuid);
	uuid_copy(cont, h->cont->uuid);
	ms_cmd_start(mgmt, &cmd, msg->scopes != 0 ? MS_CMD_LOSS_RESET : MS_CMD_LOSS_PROGRAMS);
	cmd.pool = (ProtobufCBinaryData){.data = pool, .len = sizeof(pool)};
	cmd.cont = (ProtobufCBinaryData){.data = cont, .len = sizeof(cont)};

	cmd.marks = msg->program_objects;
	cmd.n_marks = msg->n_program_objects;
	loss_reset_args_set(&cmd,
			    (struct loss_reset_args){.epoch = msg->epoch, .scopes = msg->scopes});
	cmd.known_map_version = msg->map_version;
	rc = ms_commit(mgmt, &cmd, NULL);
	if (rc == 0)
		ms_map_push(mgmt, pool);
	return rc;
}

int co_fn
svc_loss_reset(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__LossResetReq *msg = req->msg;
	const struct st_handle *h = ms_cont_handle(mgmt, &msg->cont_handle);
	Mgmt__LossResetRep *rep = ms_new(req, Mgmt__LossResetRep, mgmt__loss_reset_rep__init);
	const Mgmt__Losses *all;

	if (h == NULL)
		return -DER_NO_HDL;
	all = losses_unpack(&req->arena, h->cont);
	if (rep == NULL || all == NULL ||
	    (rep->id_use = id_use_unpack(&req->arena, h->cont)) == NULL)
		return -DER_NOMEM;
	for (size_t i = 0; i < all->n_losses; i++) {
		rep->older_to = MAX(rep->older_to, all->losses[i]->to);
		for (uint32_t scope = 0; scope < RESET_SCOPE_NR; scope++) {
			rep->pending |= (uint32_t)loss_awaits_reset(all->losses[i], scope) << scope;
			rep->epoch = MAX(rep->epoch, all->losses[i]->reset_epochs[scope]);
		}
	}
	rep->loss_ver = h->cont->loss_ver;
	rep->map_version = h->pool->map_version;
	req->reply = &rep->base;
	return (msg->scopes & rep->pending) != 0 || msg->n_program_objects > 0
		   ? reset_commit(mgmt, h, msg)
		   : 0;
}
