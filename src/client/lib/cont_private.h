/* The variants of container calls that libdaos exports for libdfs and the commands. */
#ifndef CLIENT_LIB_CONT_PRIVATE_H
#define CLIENT_LIB_CONT_PRIVATE_H

#include <daos_types.h>

#pragma GCC visibility push(default)

/* Allocate one value for the `lo` half of libdfs's object ids, and announce that files get chunks
 * of up to *chunk_bytes. On return, *chunk_bytes is the size up to which no further announcement is
 * needed. */
int dc_cont_alloc_file_ids(daos_handle_t coh, uint64_t *chunk_bytes, uint64_t *ret_lo);
/* Get the container's owner, if its ACL admits the handle's user by name. The caller frees it.
 * -DER_NO_PERM: no entry of the ACL names that user, or an administrator has made the entry. */
int dc_cont_admitted_by(daos_handle_t coh, char **ret_owner);
/* Destroy a temporary or half-made container. If the caller owns it, the pool does not keep it for
 * an undelete. */
int dc_cont_discard(daos_handle_t poh, const char *name, bool force);

struct dc_connection {
	const char *pool, *sys, *cont;
	unsigned int pool_flags, cont_flags;
	daos_handle_t poh, coh;
};
/* Share the handles of another process of this user and node that has connected with the same
 * arguments. If there is none, open() sets both handles, and others may then share them. Close the
 * container handle first. Both functions return an errno value. */
int dc_connect_shared(struct dc_connection *c, int (*open)(struct dc_connection *c, void *arg),
		      void *arg);

#pragma GCC visibility pop

#endif
