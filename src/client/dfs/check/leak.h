/*
 * Finding out what a leaked object is: one to which no name leads. Its keys tell that. Results are
 * errno values.
 */
#ifndef DFS_LEAK_H
#define DFS_LEAK_H

#include "client/dfs/names/names.h"

enum leak_kind : uint8_t {
	LEAK_FILE,
	LEAK_DIRECTORY,
	LEAK_SIDE,    /* a side object, or an orphan object */
	LEAK_FOREIGN, /* a program has stored it beside the file system */
};

/* Tell an object's kind from its keys. EIO: it has lost a part, and *ret_kind follows from the type
 * in its id. */
int leak_kind_of(dfs_t *dfs, daos_obj_id_t oid, enum leak_kind *ret_kind);

/* Punch the names of a directory one by one. After a punch of the whole directory, names that a
 * snapshot keeps would count as files. */
int leak_names_remove(dfs_t *dfs, daos_obj_id_t dir);

#define CELL_AKEY "0"

typedef int key_fn(daos_handle_t oh, daos_key_t *dkey, void *arg);
/* Call fn for each dkey until it returns something but 0. With fn NULL this only tests the listing.
 * E2BIG: a key is longer than a name. */
int dkeys_each(dfs_t *dfs, daos_obj_id_t oid, key_fn *fn, void *arg);
/* The same for one group, counted from the home group. */
int group_dkeys_each(dfs_t *dfs, daos_obj_id_t oid, uint32_t group, key_fn *fn, void *arg);
/* The same for all groups that can be listed. fn may get a key twice. EIO: fn has got the keys of
 * those groups, but others could not be listed. */
int dkeys_left_each(dfs_t *dfs, daos_obj_id_t oid, key_fn *fn, void *arg);
/* Find where the bytes under the akey `name` end. ENOENT: there are none. */
int bytes_end(daos_handle_t oh, daos_key_t *dkey, const char *name, uint64_t *ret_end);

#endif
