/*
 * The superblock and the default classes of a container, for the code that creates a container and
 * the code that mounts it. ../FORMAT.md has the stored values.
 */
#ifndef CLIENT_DFS_CORE_SUPERBLOCK_H
#define CLIENT_DFS_CORE_SUPERBLOCK_H

#include "client/dfs/core/core.h"

#define SB_DKEY       "DFS_SB_METADATA"
#define SB_MAGIC      0xda05df50da05df50ull
#define ROOT_NAME     "/"
#define ORPHAN_PREFIX "orphan "
enum { SB_VERSION = 2, LAYOUT_VERSION = 4, SB_NR = 13 };
/* A flag that is set while the checker repairs directories. It is in sb_version, so that earlier
 * releases do not mount the container either. */
enum { SB_UNDER_REPAIR = 1 << 15 };
enum { ORPHAN_FIRST_HI = 2, ORPHAN_OBJECTS_MAX = 4096 };

static inline bool
is_orphan_object(daos_obj_id_t oid)
{
	return daos_obj_id2type(oid) == DAOS_OT_DKEY_LEXICAL && oid.lo == 0 &&
	       (uint32_t)oid.hi >= ORPHAN_FIRST_HI;
}

struct sb {
	uint64_t magic;
	uint16_t sb_version, layout_version;
	uint64_t chunk_size;
	uint32_t oclass, dir_oclass, file_oclass, mode;
	char hints[DAOS_CONT_HINT_MAX_LEN];
	uint32_t orphan_object_nr;
	uint64_t atimes_since_ns;
	uint8_t dir_class_named;
	uint8_t automatic; /* enum dfs_automatic */
};

/* --- layout.c --- */

/* Return the value of dfs.automatic for this superblock. */
uint8_t automatic_of(daos_handle_t coh, const struct sb *sb);

/* --- class.c --- */

/* Is the automatic class of files as wide as the pool? */
bool hints_want_widest(const char *hints);
bool hints_want_narrow_dirs(const char *hints);
uint32_t class_data_cells(daos_oclass_id_t cid); /* 0: it has no parity */
/* Find the class that the automatic choice gives in this container, by asking for an object id. */
int class_resolve(daos_handle_t coh, bool dir, daos_oclass_id_t cid, const char *hints,
		  daos_oclass_id_t *ret);
/* Get the ids of the superblock and the root, which may be nil. EINVAL: it is no POSIX container.
 */
int cont_roots_get(daos_handle_t coh, struct daos_prop_co_roots *ret, bool *ret_has_new_owner);
/* Return the default chunk size of a class. With an erasure code it is whole stripes, and at least
 * 1 MiB. */
uint64_t chunk_default(daos_oclass_id_t file_class, uint64_t cell);

#endif
