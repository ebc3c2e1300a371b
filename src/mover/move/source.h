/*
 * The calls by which `daos pool move` reads the old system, beyond those of ../remote. A child
 * process makes them there. Results are 0 or -DER_*, and -DER_UNREACH if the link to the child is
 * broken.
 */
#ifndef MOVER_MOVE_SOURCE_H
#define MOVER_MOVE_SOURCE_H

#include "toolkit/target/target.h"
#include "mover/objects_source.h"
#include "mover/remote/remote.h"

/* A pool or container that the child has open. */
struct source_handle {
	struct remote *remote;
	uint64_t id; /* 0: none */
};

struct source_info {
	uint32_t handle_nr;
	uint64_t opened_hlc; /* changes whenever somebody opens the container */
};

/* Does the other system run this project's software, and not the original DAOS? */
static inline bool
source_is_ours(const struct remote *r)
{
	return (remote_hello(r)->caps & WIRE_CAP_OURS) != 0;
}

/* Get the pool's uuid and its containers. Free *ret, which must be NULL, in every case. */
int source_containers(const struct source_handle *pool, uuid_t ret_pool,
		      struct daos_pool_cont_info **ret, uint64_t *ret_nr);
int source_query(const struct source_handle *cont, struct source_info *ret);
/* Get the properties of these types, or with type_nr 0 all public ones. Those that are unset or
 * hidden from the user are absent. */
int source_props(const struct source_handle *cont, const uint32_t *types, uint32_t type_nr,
		 daos_prop_t **ret);
/* Get the settings of a POSIX container. In *ret a class is 0 if it is the automatic one.
 * *ret_usual has the classes of directories and files in any case. */
int source_defaults(const struct source_handle *cont, dfs_attr_t *ret, struct fs_layout *ret_usual);
/* attr_fetch() for a struct source_handle. */
int source_attr_fetch(const void *handle, const char *name, d_iov_t *ret);
/* Take a snapshot. With `indexed`, its objects can be listed. */
int source_snapshot_create(const struct source_handle *cont, bool indexed, daos_epoch_t *ret_epoch);
int source_snapshot_destroy(const struct source_handle *cont, daos_epoch_t epoch);
/* Does the mount of one of our systems use this object, although no entry has its id? */
int source_object_is_internal(const struct fs *mount, daos_obj_id_t oid, bool *ret_is);
/* Return a source for the objects of a snapshot. cont must outlive it. */
struct objects_source source_objects(const struct source_handle *cont, daos_epoch_t epoch);

#endif
