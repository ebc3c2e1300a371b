/*
 * The sizes of the files that dfs_readdir_with_filter() has returned. Programs such as pfind open
 * those files as arrays and ask for their sizes, but a small file has its data in its directory.
 */
#ifndef CLIENT_ARRAY_LISTED_H
#define CLIENT_ARRAY_LISTED_H

#include <stdint.h>
#include <uuid/uuid.h>

#include <daos_types.h>

/* An open mode for the arrays of libdfs itself: their size is always what they store, and never a
 * listed one. */
#define DC_OO_STORED_SIZE (1u << 30)

/* Record the sizes of files that libdfs has listed. They apply as long as the arrays have never
 * been written. */
__attribute__((visibility("default"))) int
dc_array_listed(daos_handle_t coh, uint32_t nr, const daos_obj_id_t *oids, const uint32_t *sizes);

/* Get the size of an array that was never written. It is 0 unless the file was listed.
 * -DER_NONEXIST: it may have been listed, but the size has been forgotten since. */
int listed_size(const uuid_t cont, daos_obj_id_t oid, uint64_t *ret_size);
/* Forget those sizes. The last daos_fini() calls this. */
void listed_forget_all(void);

#endif
