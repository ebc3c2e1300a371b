/*
 * Do the members of an object agree?
 *
 * The object is opened once for each witness: a set of members that can tell all of it without the
 * others (obj.h). Each replica is one. Of coded data the data members together are one, and each
 * parity member is: it is made to compute every cell from its parity or its replicas, as if that
 * cell's member were lost. What the witnesses tell is compared with the first one's: keys, extents,
 * sizes and bytes, but not epochs, which aggregation changes on each member at its own time.
 *
 * An object without redundancy is compared with itself, which verifies its checksums.
 *
 * History is not kept for this. So for the latest state each dkey is compared at an epoch of its
 * own, and again if it was changed meanwhile.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/event/event.h"
#include "client/object/obj_internal.h"
#include "client/object/obj_walk.h"

enum {
	PIECE_BYTES = 1 << 20, /* of an array, compared at once */
	TRIES_MAX = 32,        /* of a dkey that is being written */
};

/* Two witnesses. */
struct verify {
	struct op *op;
	struct obj *first, *other;
	uint64_t asked;  /* the caller's epoch; 0: the latest state */
	uint64_t epoch;  /* of the current dkey */
	int64_t akey_nr; /* of it: those of the first less those of the other */
};

/* Records of `size` bytes each, or (recx NULL) a single value. */
static int co_fn
bytes_compare(struct verify *v, const struct obj_place at[2], const daos_recx_t *recx,
	      uint64_t size)
{
	uint64_t bytes = recx != NULL ? recx->rx_nr * size : size;
	CLEANUP(freep)
	uint8_t *buf = mem_calloc(2, bytes);
	int rc = buf == NULL ? -DER_NOMEM : 0;

	for (uint32_t i = 0; rc == 0 && i < 2; i++)
		rc =
		    recx != NULL
			? obj_array_rw(v->op, &at[i], v->epoch, *recx, size, buf + i * bytes, false)
			: obj_single_read(v->op, &at[i], v->epoch, buf + i * bytes, &size);
	return rc == 0 && memcmp(buf, buf + bytes, bytes) != 0 ? -DER_MISMATCH : rc;
}

static int co_fn
extent_compare(struct verify *v, const struct obj_place at[2], daos_recx_t left, uint64_t rec_size)
{
	uint64_t most = PIECE_BYTES / (rec_size + 1) + 1;
	int rc = 0;

	while (rc == 0 && left.rx_nr > 0) {
		daos_recx_t part = {left.rx_idx, left.rx_nr < most ? left.rx_nr : most};

		rc = bytes_compare(v, at, &part, rec_size);
		left.rx_idx += part.rx_nr;
		left.rx_nr -= part.rx_nr;
	}
	return rc;
}

static bool
same_shape(const struct obj_value *a, const struct obj_value *b)
{
	return a->single == b->single && a->array.rec_size == b->array.rec_size &&
	       a->array.nr == b->array.nr &&
	       (a->array.nr == 0 ||
		memcmp(a->array.recx, b->array.recx, a->array.nr * sizeof(*a->array.recx)) == 0);
}

static int co_fn
akey_compare(void *arg, struct obj *obj, const daos_key_t *dkey, const daos_key_t *akey)
{
	struct verify *v = arg;
	struct obj_place at[2] = {{v->first, dkey, akey}, {v->other, dkey, akey}};
	struct obj_value a, b = {0};
	int rc = obj_value_get(v->op, &at[0], v->epoch, &a);

	if (rc == 0)
		rc = obj_value_get(v->op, &at[1], v->epoch, &b);
	if (rc == 0 && !same_shape(&a, &b))
		rc = -DER_MISMATCH;
	if (rc == 0 && a.single > 0)
		rc = bytes_compare(v, at, NULL, a.single);
	for (uint32_t i = 0; rc == 0 && i < a.array.nr; i++)
		rc = extent_compare(v, at, a.array.recx[i], a.array.rec_size);
	free(a.array.recx);
	free(b.array.recx);
	v->akey_nr++;
	return rc;
}

static int
akey_count_off(void *arg, struct obj *obj, const daos_key_t *dkey, const daos_key_t *akey)
{
	struct verify *v = arg;

	return --v->akey_nr < 0 ? -DER_MISMATCH : 0;
}

static int co_fn
dkey_compare_once(struct verify *v, const daos_key_t *dkey)
{
	int rc = v->asked == 0 ? obj_epoch_now(v->op, v->other, dkey) : 0;

	v->epoch = v->asked == 0 ? v->op->epoch : v->asked;
	v->akey_nr = 0;
	if (rc == 0)
		rc = obj_akeys_each(v->op, v->first, v->epoch, dkey, akey_compare, v);
	return rc != 0 ? rc : obj_akeys_each(v->op, v->other, v->epoch, dkey, akey_count_off, v);
}

static int co_fn
dkey_compare(struct op *op, void *arg, struct obj *obj, const daos_key_t *dkey)
{
	struct verify v = *(const struct verify *)arg;
	uint32_t tries = 0;
	int rc;

	v.op = op;
	do
		rc = dkey_compare_once(&v, dkey);
	while (rc == -DER_TX_RESTART && v.asked == 0 && ++tries < TRIES_MAX);
	if (rc == -DER_MISMATCH)
		log_err("object %016lx.%016lx, group %u: member %u differs from %s", obj->oid.hi,
			obj->oid.lo, obj_group_of(obj, dkey), v.other->witness,
			obj_is_ec(obj) ? "the data members" : "member 0");
	return rc;
}

/* A dkey of the other witness: compared already, unless the first one lacks it. */
static int co_fn
dkey_compare_extra(struct op *op, void *arg, struct obj *obj, const daos_key_t *dkey)
{
	struct verify *v = arg;
	int rc = obj_dkey_exists(op, v->first, v->asked, dkey);

	return rc == 0 ? dkey_compare(op, v, obj, dkey) : rc < 0 ? rc : 0;
}

static int
witness_open(struct cont *cont, daos_obj_id_t oid, uint32_t member, struct obj **ret_obj)
{
	int rc = obj_open_any(cont, oid, DAOS_OO_RO, ret_obj);

	if (rc == 0) {
		(*ret_obj)->one_witness = true;
		(*ret_obj)->witness = member;
	}
	return rc;
}

static int co_fn
witness_compare(struct verify *v, uint32_t member)
{
	int rc = witness_open(v->first->cont, v->first->oid, member, &v->other);

	if (rc != 0)
		return rc;
	rc = obj_dkeys_each(v->op, v->first, v->asked, dkey_compare, v);
	if (rc == 0)
		rc = obj_dkeys_each(v->op, v->other, v->asked, dkey_compare_extra, v);
	obj_unref(v->other);
	return rc;
}

struct verify_args {
	daos_handle_t coh;
	daos_obj_id_t oid;
	daos_epoch_t epoch;
};

static int co_fn
verify_op(struct op *op, void *arg)
{
	struct verify_args *args = arg;
	struct verify v = {.op = op, .asked = args->epoch == DAOS_EPOCH_MAX ? 0 : args->epoch};
	CONT_PIN(cont, op->ctx->client, args->coh);
	int rc;

	if (cont == NULL)
		return -DER_NO_HDL;
	rc = witness_open(cont, args->oid, 0, &v.first);
	if (rc != 0)
		return rc;
	if (v.first->shape.group_size == 1) {
		v.other = v.first;
		rc = obj_dkeys_each(op, v.first, v.asked, dkey_compare, &v);
	}
	for (uint32_t m = v.first->shape.data_nr; rc == 0 && m < v.first->shape.group_size; m++)
		rc = witness_compare(&v, m);
	obj_unref(v.first);
	return rc;
}

int
daos_obj_verify(daos_handle_t coh, daos_obj_id_t oid, daos_epoch_t epoch)
{
	struct verify_args args = {.coh = coh, .oid = oid, .epoch = epoch};

	return op_run(NULL, verify_op, &args, sizeof(args));
}
