/*
 * Owners in a user namespace. A container stores the ids that the node's agent sees. In memory,
 * libdfs has those of the process. id_from_stored() and id_to_stored() are permutations, and each
 * is the inverse of the other, so an id that the namespace does not map survives a change of its
 * inode.
 */
#ifndef CLIENT_DFS_CORE_IDMAP_H
#define CLIENT_DFS_CORE_IDMAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum id_kind { ID_USER, ID_GROUP, ID_KIND_NR };

/* Read the id maps of the user namespace. Call before the process reads or writes inodes. Returns
 * an errno value. */
int idmap_init(void);
bool idmap_is_identity(void);
uint32_t id_from_stored(enum id_kind kind, uint32_t id);
uint32_t id_to_stored(enum id_kind kind, uint32_t id);
__attribute__((visibility("default"))) bool dfs_id_is_mapped(enum id_kind kind, uint32_t id);
/* Return the id as stat shows it: that of nobody if the namespace does not map it. */
uint32_t id_shown(enum id_kind kind, uint32_t id);
/* Apply one of the two permutations to the ids in a POSIX ACL (acl.c). */
void acl_ids_map(void *acl, size_t len, uint32_t (*map)(enum id_kind kind, uint32_t id));

#endif
