/* Destroyed and protected containers: exported by libdaos for `daos`. Both functions fill in the
 * pool and the handle of req. The caller frees *ret_rep with protobuf_c_message_free_unpacked(). */
#ifndef CLIENT_UNDELETE_H
#define CLIENT_UNDELETE_H

#include <daos_types.h>

#include "proto/undelete.pb-c.h"

#pragma GCC visibility push(default)

/* Gets one page of the list. */
int dc_kept_list(daos_handle_t poh, Undelete__ListReq *req, Undelete__ListRep **ret_rep);
/* Undeletes a container, or purges it. */
int dc_kept_change(daos_handle_t poh, bool purge, Undelete__ChangeReq *req,
		   Undelete__ChangeRep **ret_rep);

#pragma GCC visibility pop

#endif
