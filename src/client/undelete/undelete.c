/* The requests to the management service that list, undelete and purge destroyed containers. */
#include "client/undelete/undelete.h"

#include "client/pool/ask.h"
#include "proto/opcodes.h"

int
dc_kept_list(daos_handle_t poh, Undelete__ListReq *req, Undelete__ListRep **ret_rep)
{
	struct ms_request r = {OPC_MS_CONT_LIST_KEPT, &req->base, NULL,
			       &undelete__list_rep__descriptor, (void *)ret_rep};

	return pool_ask(poh, r, &req->pool_handle, &req->pool);
}

int
dc_kept_change(daos_handle_t poh, bool purge, Undelete__ChangeReq *req,
	       Undelete__ChangeRep **ret_rep)
{
	struct ms_request r = {purge ? OPC_MS_CONT_PURGE : OPC_MS_CONT_UNDELETE, &req->base,
			       &req->id, &undelete__change_rep__descriptor, (void *)ret_rep};

	return pool_ask(poh, r, &req->pool_handle, &req->pool);
}
