/* Everything that an object holds at an epoch (0: the latest), key by key. All calls set op->epoch.
 */
#ifndef CLIENT_OBJ_WALK_H
#define CLIENT_OBJ_WALK_H

#include "client/object/obj.h"

/* One akey of one object. */
struct obj_place {
	struct obj *obj;
	const daos_key_t *dkey;
	const daos_key_t *akey;
};

/* Extents that hold data, ascending, neighbours joined. */
struct obj_extents {
	daos_recx_t *recx;
	uint32_t nr, max;
	uint64_t rec_size;
};

/* What an akey held at an epoch. */
struct obj_value {
	uint64_t single; /* its size, 0 = none */
	struct obj_extents array;
};

/* fn for each dkey, side by side (op_in_parts), until one returns something other than 0. */
typedef int (*obj_dkey_fn)(struct op *op, void *arg, struct obj *obj, const daos_key_t *dkey);
int co_fn obj_dkeys_each(struct op *op, struct obj *obj, uint64_t epoch, obj_dkey_fn fn, void *arg);
/* The same for the akeys of one, in turn. */
typedef int (*obj_akey_fn)(void *arg, struct obj *obj, const daos_key_t *dkey,
			   const daos_key_t *akey);
int co_fn obj_akeys_each(struct op *op, struct obj *obj, uint64_t epoch, const daos_key_t *dkey,
			 obj_akey_fn fn, void *arg);
/* 1, 0, or an error. */
int co_fn obj_dkey_exists(struct op *op, struct obj *obj, uint64_t epoch, const daos_key_t *dkey);
/* The caller frees v->array.recx, also after an error. */
int co_fn obj_value_get(struct op *op, const struct obj_place *at, uint64_t epoch,
			struct obj_value *v);
/* *size: room in buf (0: only the size is asked for), then the size of the value, 0 for none. */
int co_fn obj_single_read(struct op *op, const struct obj_place *at, uint64_t epoch, void *buf,
			  uint64_t *size);
/* Records of one extent that are there; NULL as buf: punch them. */
int co_fn obj_array_rw(struct op *op, const struct obj_place *at, uint64_t epoch, daos_recx_t recx,
		       uint64_t rec_size, void *buf, bool change);

#endif
