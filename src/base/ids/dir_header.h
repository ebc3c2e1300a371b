/*
 * The header of a directory: an object with the directory's placement, which holds a few values in
 * each of its groups (client/dfs/FORMAT.md). Its id is the directory's with the highest bit set.
 * Placement, VOS, targets and clients all recognize it by that id.
 */
#ifndef BASE_DIR_HEADER_H
#define BASE_DIR_HEADER_H

#include <stdint.h>

#include <daos_obj.h>

#define DIR_HEADER_BIT (1ull << 63)

enum dir_key_kind { DIR_KEY_LAYOUT = 'l', DIR_KEY_TIME = 't' };

/* A dkey of a header: its kind, and the number of the group that stores it. */
struct dir_key {
	uint8_t kind;
	uint8_t group[2]; /* little-endian */
};

static inline daos_obj_id_t
dir_header_oid(daos_obj_id_t dir)
{
	return (daos_obj_id_t){.lo = dir.lo, .hi = dir.hi | DIR_HEADER_BIT};
}

static inline daos_obj_id_t
dir_of_header(daos_obj_id_t header)
{
	return (daos_obj_id_t){.lo = header.lo, .hi = header.hi & ~DIR_HEADER_BIT};
}

static inline bool
oid_is_dir_header(daos_obj_id_t oid)
{
	return (oid.hi & DIR_HEADER_BIT) != 0 &&
	       daos_obj_id2type(dir_of_header(oid)) == DAOS_OT_MULTI_HASHED;
}

/* Make a dkey of a directory's header. The result points to *key. */
static inline daos_key_t
dir_key_make(struct dir_key *key, enum dir_key_kind kind, uint32_t group)
{
	*key = (struct dir_key){.kind = kind, .group = {group & 0xff, group >> 8 & 0xff}};
	return (daos_key_t){.iov_buf = key, .iov_buf_len = sizeof(*key), .iov_len = sizeof(*key)};
}

static inline uint32_t
dir_key_group(const struct dir_key *key)
{
	return key->group[0] | (uint32_t)key->group[1] << 8;
}

#endif
