/*
 * Opening and closing objects, and finding the targets of a group.
 *
 * Opening makes no request: the id says class and type, the pool map where the shards are. The
 * places of a group's shards are computed at its first use and remembered with the map they were
 * computed from; a new map starts an empty layout. A place is one word, written by whoever computes
 * it first: everybody computes the same.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <string.h>

#include "client/common/oclass.h"
#include "client/core/locks.h"
#include "client/event/event.h"
#include "client/object/obj_alias.h"
#include "client/object/obj_internal.h"
#include "client/object/obj_layout.h"
#include "client/object/obj_shards.h"
#include "base/cleanup.h"
#include "base/coding/ec.h"
#include "base/err.h"
#include "base/ids/xsf.h"
#include "base/ids/usage.h"
#include "base/log.h"
#include "client/object/class_fit.h"
#include "base/mem.h"
#include "proto/feature.h"
#include "proto/object/atime_defs.h"
#include "proto/object/obj_text.h"
#include "client/object/caller.h"

/* --- life --- */

struct obj *
obj_ref(struct obj *obj)
{
	atomic_fetch_add_explicit(&obj->refs, 1, memory_order_relaxed);
	return obj;
}

void
obj_unref(struct obj *obj)
{
	if (obj == NULL || atomic_fetch_sub_explicit(&obj->refs, 1, memory_order_acq_rel) != 1)
		return;
	obj_layout_put(obj->layout);
	ec_code_destroy(obj->code);
	if (obj->cont_pin.obj == NULL)
		cont_unref(obj->cont);
	handle_unpin(&obj->cont_pin);
	free(obj);
}

static void
obj_hdl_free(void *arg)
{
	obj_unref(arg);
}

int
obj_open_any(struct cont *cont, daos_obj_id_t oid, uint32_t mode, struct obj **ret_obj)
{
	MAP_PIN(map, cont->pool);
	struct oclass_shape shape;
	struct obj *obj;
	int rc;

	oid = xsf_stored_id(oid, cont_class_fac(cont));
	rc = oclass_shape(map, daos_obj_id2class(oid), cont->place_flags, &shape);
	if (rc != 0)
		return rc;
	obj = mem_new(struct obj);
	if (obj == NULL)
		return -DER_NOMEM;
	atomic_init(&obj->refs, 1);
	obj->lock = locks_share(LOCK_OBJ);
	obj->cont_pin = handle_pin(client_handles(cont->client), cont->hdl, DAOS_HTYPE_CO);
	obj->cont = obj->cont_pin.obj != NULL ? cont : cont_ref(cont);
	obj->oid = oid;
	obj->mode = mode;
	obj->shape = shape;
	if (shape.parity_nr > 0)
		rc = ec_layout_init(&obj->ec, &shape, cont->ec_cell_bytes);
	if (rc != 0) {
		obj_unref(obj);
		return rc;
	}
	*ret_obj = obj;
	return 0;
}

bool
obj_is_too_weak(const struct obj *obj)
{
	return obj->shape.group_size - obj->shape.data_nr < obj->cont->redun_fac;
}

/* Say why a class is refused. A container of release 9 may have empty files and directories of it.
 */
static int
class_refuse(const struct obj *obj, bool may_exist)
{
	char name[MAX_OBJ_CLASS_NAME_LEN], why[DC_REFUSAL_LEN];
	const daos_oclass_id_t stored = daos_obj_id2class(obj->oid);
	const uint64_t weak = obj->cont->weak_class;
	const bool is_new = (uint32_t)weak == stored;

	(void)oclass_to_name(is_new ? (daos_oclass_id_t)(weak >> 32) : stored, name);
	snprintf(why, sizeof(why),
		 "object class %s tolerates fewer failures than the container's rd_fac %u; choose "
		 "another class or none, or create a container with rd_fac:0%s",
		 name, obj->cont->redun_fac,
		 !may_exist || is_new ? ""
		 : usage_is_directory(obj->oid)
		     ? ". Remove a directory of this class, and make it again"
		 : daos_obj_id2type(obj->oid) == DAOS_OT_ARRAY_BYTE
		     ? ". 'daos filesystem migrate' converts a file of this class"
		     : "");
	if (!dc_refusal_give(why))
		log_every(1000, LOG_LVL_ERR, "%s: " ERR_F, why, ERR_P(-DER_INVAL));
	return -DER_INVAL;
}

int
obj_open(struct cont *cont, daos_obj_id_t oid, uint32_t mode, struct obj **ret_obj)
{
	struct obj *obj;
	int rc = obj_open_any(cont, oid, mode, &obj);

	if (rc != 0)
		return rc;
	if (!obj_is_too_weak(obj) || cont->default_fac != 0) { /* see obj_check_writable() */
		*ret_obj = obj;
		return 0;
	}
	rc = class_refuse(obj, false);
	obj_unref(obj);
	return rc;
}

int
obj_check_removable(const struct obj *obj)
{
	bool cont_rw =
	    (obj->cont->flags & (DAOS_COO_RW | DAOS_COO_EX)) != 0 || oid_holds_atimes(obj->oid);

	return cont_rw && (obj->mode & DAOS_OO_RO) == 0 ? 0 : -DER_NO_PERM;
}

int
obj_check_writable(const struct obj *obj)
{
	return obj_check_removable(obj) ?: obj_is_too_weak(obj) ? class_refuse(obj, true) : 0;
}

int
obj_hdl_open(daos_handle_t coh, daos_obj_id_t oid, uint32_t mode, uint32_t type, daos_handle_t *oh,
	     daos_event_t *ev)
{
	struct client *client = client_default();
	CONT_PIN(cont, client, coh);
	struct obj *obj;
	int rc;

	if (client == NULL)
		return -DER_UNINIT;
	if (oh == NULL)
		return -DER_INVAL;
	if (type == DAOS_HTYPE_KV && !daos_is_kv(oid))
		return op_done(ev, -DER_INVAL);
	if (cont == NULL)
		return op_done(ev, -DER_NO_HDL);
	rc = obj_open(cont, oid, mode, &obj);
	if (rc == 0) {
		rc = handle_add(client_handles(client), type, obj, obj_hdl_free, oh);
		if (rc != 0)
			obj_unref(obj);
	}
	return op_done(ev, rc);
}

int
daos_obj_open(daos_handle_t coh, daos_obj_id_t oid, unsigned int mode, daos_handle_t *oh,
	      daos_event_t *ev)
{
	return obj_hdl_open(coh, oid, mode, DAOS_HTYPE_OBJ, oh, ev);
}

int
daos_obj_close(daos_handle_t oh, daos_event_t *ev)
{
	return op_close(ev, oh, DAOS_HTYPE_OBJ);
}

/* --- layout --- */

struct obj_layout {
	_Atomic uint32_t refs;
	struct pool_map *map;
	struct pin map_pin;
	_Atomic uint64_t places[]; /* per shard, 0 = not computed */
};

/* A computed place: rank, target index within the rank, and flags. */
#define PLACE_SET           1ull
#define PLACE_ABSENT        2ull
#define PLACE_BEHIND        4ull
#define PLACE_OF(rank, idx) (((uint64_t)(rank) << 32) | ((uint64_t)(idx) << 3) | PLACE_SET)

struct pool_map *
obj_layout_map(const struct obj_layout *layout)
{
	return layout->map;
}

void
obj_layout_put(struct obj_layout *layout)
{
	if (layout == NULL ||
	    atomic_fetch_sub_explicit(&layout->refs, 1, memory_order_acq_rel) != 1)
		return;
	handle_unpin(&layout->map_pin);
	free(layout);
}

static int
layout_create(struct obj *obj, struct obj_layout **ret_layout)
{
	size_t shard_nr = (size_t)obj->shape.group_nr * obj->shape.group_size;
	struct obj_layout *layout =
	    mem_calloc(1, sizeof(*layout) + shard_nr * sizeof(layout->places[0]));

	if (layout == NULL)
		return -DER_NOMEM;
	atomic_init(&layout->refs, 1);
	layout->map_pin = pool_map_pin(obj->cont->pool);
	layout->map = layout->map_pin.obj;
	*ret_layout = layout;
	return 0;
}

int
obj_layout_get(struct obj *obj, struct obj_layout **ret_layout)
{
	uint32_t ver = atomic_load_explicit(&obj->cont->pool->map_ver, memory_order_acquire);
	struct obj_layout *layout, *made;
	int rc = 0;

	pthread_mutex_lock(obj->lock);
	layout = obj->layout;
	if (layout == NULL || pool_map_version(layout->map) < ver) {
		rc = layout_create(obj, &made);
		if (rc == 0) {
			obj->layout = made;
			obj_layout_put(layout);
			layout = made;
		}
	}
	if (rc == 0) {
		atomic_fetch_add_explicit(&layout->refs, 1, memory_order_relaxed);
		*ret_layout = layout;
	}
	pthread_mutex_unlock(obj->lock);
	return rc;
}

/* Compute the places of a whole group. */
static int
layout_fill(const struct obj *obj, struct obj_layout *layout, uint32_t group)
{
	struct place_shard shards[PLACE_SHARD_MAX];
	uint32_t size = obj->shape.group_size;
	int rc;

	rc = place_group(layout->map, obj->oid, &obj->shape, group, shards);
	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < size; i++) {
		struct map_target target = pool_map_target_find(layout->map, shards[i].target_id);
		uint64_t place;

		if (target.id == MAP_NO_TARGET)
			return -DER_NONEXIST;
		place = PLACE_OF(target.rank, target.index);
		if (shards[i].absent)
			place |= PLACE_ABSENT | (shards[i].behind ? PLACE_BEHIND : 0);
		atomic_store_explicit(&layout->places[group * size + i], place,
				      memory_order_relaxed);
	}
	return 0;
}

int
obj_layout_target(const struct obj *obj, struct obj_layout *layout, uint32_t group, uint32_t member,
		  struct obj_target *ret_target)
{
	_Atomic uint64_t *at = &layout->places[group * obj->shape.group_size + member];
	uint64_t place = atomic_load_explicit(at, memory_order_relaxed);

	if (place == 0) {
		int rc = layout_fill(obj, layout, group);

		if (rc != 0)
			return rc;
		place = atomic_load_explicit(at, memory_order_relaxed);
	}
	ret_target->rank = (uint32_t)(place >> 32);
	ret_target->index = (uint32_t)place >> 3;
	ret_target->absent = (place & PLACE_ABSENT) != 0;
	ret_target->behind = (place & PLACE_BEHIND) != 0;
	return 0;
}

static int
shards_make(const struct obj *obj, struct obj_layout *layout, struct obj_shards **ret_shards)
{
	uint32_t size = obj->shape.group_size, nr = obj->shape.group_nr * size;
	struct obj_shards *s = mem_alloc(sizeof(*s) + nr * sizeof(s->shard[0]));

	if (s == NULL)
		return -DER_NOMEM;
	s->map_ver = pool_map_version(layout->map);
	s->group_nr = obj->shape.group_nr;
	s->group_size = size;
	for (uint32_t i = 0; i < nr; i++) {
		struct obj_target target;
		int rc = obj_layout_target(obj, layout, i / size, i % size, &target);

		if (rc != 0) {
			free(s);
			return rc;
		}
		s->shard[i] = (struct obj_shard){.rank = target.rank, .target = target.index};
	}
	*ret_shards = s;
	return 0;
}

int
dc_obj_shards(daos_handle_t oh, struct obj_shards **ret_shards)
{
	struct client *client = client_default();
	struct obj_layout *layout = NULL;
	OBJ_PIN(obj, client, oh);
	int rc;

	if (client == NULL)
		return -DER_UNINIT;
	if (obj == NULL)
		return -DER_NO_HDL;
	rc = obj_layout_get(obj, &layout);
	if (rc == 0)
		rc = shards_make(obj, layout, ret_shards);
	obj_layout_put(layout);
	return rc;
}

/* --- keys --- */

uint32_t
obj_group_of(const struct obj *obj, const daos_key_t *dkey)
{
	if (obj->shape.group_nr == 1)
		return 0;
	return place_dkey_group(obj->oid, &obj->shape, dkey->iov_buf, dkey->iov_len);
}

uint32_t
obj_leader_of(const struct obj *obj, const daos_key_t *dkey)
{
	return place_leader(obj->oid, &obj->shape, dkey != NULL ? dkey->iov_buf : NULL,
			    dkey != NULL ? dkey->iov_len : 0);
}

static int
check_key(const daos_key_t *key, bool integer)
{
	if (key == NULL || key->iov_buf == NULL || key->iov_len == 0)
		return -DER_INVAL;
	if (key->iov_len > KEY_LONG_MAX)
		return -DER_KEY2BIG;
	return integer && key->iov_len != sizeof(uint64_t) ? -DER_INVAL : 0;
}

int
obj_check_dkey(const struct obj *obj, const daos_key_t *dkey)
{
	return check_key(dkey, daos_is_dkey_uint64(obj->oid));
}

int
obj_check_akey(const struct obj *obj, const daos_key_t *akey)
{
	return check_key(akey, daos_is_akey_uint64(obj->oid));
}
