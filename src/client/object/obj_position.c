/*
 * Converting between the dkeys of an object, their positions in its listing, and anchors
 * (obj_position.h).
 */
#include "client/object/obj_position.h"

#include <string.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "client/object/obj_internal.h"

/* The engines' anchor among hashed keys: a state, a length, the hash with its high half first, and
 * how many keys of that hash to skip (store/vos/io/vos_anchor.c). */
enum { ANCHOR_INSIDE = 1, ANCHOR_HASHED_BYTES = 18 };

static uint32_t
hash_bits(const struct obj *obj)
{
	uint32_t last = obj->shape.group_nr - 1;

	return OBJ_POSITION_BITS - (last == 0 ? 0 : 32 - __builtin_clz(last));
}

uint64_t
dc_obj_position(daos_handle_t oh, const void *dkey, size_t len)
{
	const daos_key_t key = {.iov_buf = (void *)dkey, .iov_buf_len = len, .iov_len = len};
	OBJ_PIN(obj, client_default(), oh);

	if (obj == NULL)
		return 0;
	return (uint64_t)obj_group_number(obj, obj_group_of(obj, &key)) << hash_bits(obj) |
	       XXH3_128bits(dkey, len).high64 >> (64 - hash_bits(obj));
}

daos_anchor_t
dc_obj_anchor_at(daos_handle_t oh, uint64_t position)
{
	OBJ_PIN(obj, client_default(), oh);
	daos_anchor_t anchor = {.da_type = DAOS_ANCHOR_TYPE_KEY,
				.da_buf = {ANCHOR_INSIDE, ANCHOR_HASHED_BYTES}};
	uint64_t hash;

	if (obj == NULL)
		return anchor; /* the listing reports the handle */
	hash = position << (64 - hash_bits(obj));
	memcpy(anchor.da_buf + 2, &hash, sizeof(hash));
	if (position >> hash_bits(obj) < obj->shape.group_nr)
		anchor.da_shard = position >> hash_bits(obj);
	else
		anchor.da_type = DAOS_ANCHOR_TYPE_EOF;
	return anchor;
}
