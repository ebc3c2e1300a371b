/*
 * The calls about directories that libdaos exports for libdfs. client/dfs/widen/README.md explains
 * layouts and extensions, and proto/object/dir_defs.h has the definitions. Results are DER codes.
 */
#ifndef CLIENT_LIB_DIRECTORY_H
#define CLIENT_LIB_DIRECTORY_H

#include "proto/object/dir_defs.h"

#pragma GCC visibility push(default)

/*
 * Set the layout that the handle expects its directory to have. Call it before the handle is used.
 * If the directory has another layout, a listing and a fetch that finds nothing fail with
 * -DER_MISMATCH, an insert with -DER_NONEXIST, and a commit with -DER_TX_RESTART. The requests of a
 * client that is widening the directory also recall the delegations of its own process.
 */
void dc_dir_view_set(daos_handle_t oh, struct dir_view view);
/* Take the enum dir_advice that replies have brought since the last call. */
uint8_t dc_dir_advice(daos_handle_t oh);
/*
 * Choose the extension of a directory, and store the generation in all its groups. It waits for no
 * server. -DER_NOSYS: the pool is too small. -DER_UNREACH: a group is out of service.
 */
int dc_dir_extension_create(daos_handle_t coh, daos_obj_id_t dir, uint32_t generation,
			    daos_obj_id_t *ret_extension);
/* Undo that, as far as the servers answer. */
void dc_dir_extension_drop(daos_handle_t coh, daos_obj_id_t extension, uint32_t generation);

/*
 * Make the commit depend on the state that a directory's dkey had before the transaction. It must
 * have held these bytes, as for dc_obj_update_seen(), or with seen NULL must not have existed. The
 * transaction must have changed the dkey already; otherwise this returns -DER_TX_RESTART. seen's
 * akey and the bytes must stay valid until the commit. A condition on bytes may also concern
 * another replicated object.
 */
int dc_tx_expect(daos_handle_t th, daos_handle_t oh, const daos_key_t *dkey, const daos_iod_t *seen,
		 const void *bytes);

#pragma GCC visibility pop

#endif
