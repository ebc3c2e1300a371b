/* The variants of container calls that libdaos exports for libdfs and the commands. */
#ifndef CLIENT_LIB_CONT_PRIVATE_H
#define CLIENT_LIB_CONT_PRIVATE_H

#include <daos_types.h>

#pragma GCC visibility push(default)

/* Allocate one `lo` for the file system, and announce that files get chunks of up to *chunk_bytes.
 * That becomes the size up to which no further announcement is needed. */
int dc_cont_alloc_file_ids(daos_handle_t coh, uint64_t *chunk_bytes, uint64_t *ret_lo);
/* Return the container's owner, which the caller frees. -DER_NO_PERM: no entry of the ACL names the
 * handle's user, or an administrator has made that entry. */
int dc_cont_admitted_by(daos_handle_t coh, char **ret_owner);
/* Destroy a temporary or half-made container. The pool does not keep it if the caller owns it. */
int dc_cont_discard(daos_handle_t poh, const char *name, bool force);

struct dc_connection {
	const char *pool, *sys, *cont;
	unsigned int pool_flags, cont_flags;
	daos_handle_t poh, coh;
};
/* Join the equal connection of another process of this user and node. If there is none, open()
 * sets both handles, and others may join them. Close the container handle first. Both functions
 * return an errno value. */
int dc_connect_shared(struct dc_connection *c, int (*open)(struct dc_connection *c, void *arg),
		      void *arg);

#pragma GCC visibility pop

#endif
