/*
 * Which groups of an object were ever used: asking, and entering groups before they are written.
 *
 * The home group of an object is that of its first chunk (dkey 1; of an array that stores its
 * description, dkey 0, and the group of the first chunk counts as used from the beginning); of an
 * object with other dkeys, group 0. Most files fit their first chunk: then nothing is stored about
 * groups, and one request to the home group says so together with the size.
 *
 * Before the first write to any other group the home group is asked to have it in its set. The
 * answer is a proof, the moment at which it was true; it goes with each update, and the group
 * refuses it if it was punched since (then a set may have been dropped) or does not remember. Then
 * the question is asked again. So nothing that is remembered here can be wrong for long enough to
 * matter, whatever other clients do. The other half of the protocol is in
 * server/object/obj_groups.c.
 *
 * An array with a summary has its set in that instead (obj_summary.c).
 */
#define LOG_FACILITY "object"

#include <endian.h>
#include <string.h>

#include "client/event/event.h"
#include "client/object/whole/losses.h"
#include "client/object/obj_internal.h"
#include "base/err.h"
#include "proto/opcodes.h"

/* --- numbers --- */

static bool
is_dense(const struct obj *obj)
{
	return daos_is_dkey_uint64(obj->oid);
}

static uint32_t
home_of(const struct obj *obj)
{
	return place_home_group(obj->oid, &obj->shape);
}

uint32_t
obj_group_at(const struct obj *obj, uint32_t number)
{
	uint32_t total = obj->shape.group_nr;

	return total == 1 ? 0 : (uint32_t)(((uint64_t)home_of(obj) + number) % total);
}

uint32_t
obj_group_number(const struct obj *obj, uint32_t group)
{
	uint32_t total = obj->shape.group_nr;

	return total == 1 ? 0 : (uint32_t)(((uint64_t)group + total - home_of(obj)) % total);
}

struct obj_groups
obj_groups_initial(const struct obj *obj)
{
	bool two = daos_obj_id2type(obj->oid) == DAOS_OT_ARRAY && obj->shape.group_nr > 1;

	/* Other redundant objects and headers keep no set: all their groups count as used. */
	if ((obj->shape.group_size > 1 && !obj_has_summary(obj)) || oid_is_dir_header(obj->oid))
		return obj_groups_first(obj->shape.group_nr);
	return obj_groups_first(two ? 2 : 1);
}

int
obj_groups_take(const struct obj *obj, const struct obj_groups *got, struct obj_groups *ret_set)
{
	*ret_set = got->prefix == 0 ? obj_groups_initial(obj) : *got;
	if (obj_groups_at(ret_set, obj_groups_nr(ret_set) - 1) >= obj->shape.group_nr)
		return -DER_PROTO;
	return 0;
}

/* --- what this client saw --- */

struct obj_groups
obj_groups_guess(struct obj *obj)
{
	struct obj_groups set;

	pthread_mutex_lock(obj->lock);
	set = obj->guess.prefix != 0 ? obj->guess : obj_groups_initial(obj);
	pthread_mutex_unlock(obj->lock);
	return set;
}

static bool
known_have(struct obj *obj, uint32_t first, uint32_t last, uint64_t *ret_proof)
{
	bool have;

	pthread_mutex_lock(obj->lock);
	have = obj->known.prefix != 0 && obj_groups_have(&obj->known, first, last);
	if (have)
		*ret_proof = obj->proof;
	pthread_mutex_unlock(obj->lock);
	return have;
}

void
obj_groups_note(struct obj *obj, const struct obj_groups *set)
{
	pthread_mutex_lock(obj->lock);
	obj->guess = *set;
	pthread_mutex_unlock(obj->lock);
}

/* A set belongs to its moment: the newest is kept whole, two are never joined. */
static void
known_set(struct obj *obj, const struct obj_groups *set, uint64_t proof)
{
	pthread_mutex_lock(obj->lock);
	if (proof > obj->proof) {
		obj->known = obj->guess = *set;
		obj->proof = proof;
	}
	pthread_mutex_unlock(obj->lock);
}

void
obj_groups_forget(struct obj *obj, uint64_t proof)
{
	obj_summary_refused(obj, proof);
	pthread_mutex_lock(obj->lock);
	if (obj->proof <= proof)
		obj->known.prefix = 0;
	pthread_mutex_unlock(obj->lock);
}

/* --- requests --- */

struct enter_rpc {
	struct obj_rpc rpc;
	uint32_t first, last;
	struct obj_enter_rep rep;
};

static int
enter_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	struct enter_rpc *e = container_of(r, struct enter_rpc, rpc);
	struct obj_enter m = {
	    .head = *head,
	    .total = r->obj->shape.group_nr,
	    .set = obj_groups_initial(r->obj),
	    .first = e->first,
	    .last = e->last,
	    .dense = is_dense(r->obj),
	    .want_truncated = obj_has_append(r->obj),
	};

	m.head.epoch = DAOS_EPOCH_MAX; /* the set as it is now, whatever the operation reads at */
	obj_enter_encode(w, &m);
	return 0;
}

static int
enter_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	struct enter_rpc *e = container_of(r, struct enter_rpc, rpc);
	struct obj_groups set;
	int rc;

	if (status != 0)
		return status;
	rc = obj_enter_rep_decode(buf, len, &e->rep);
	if (rc == 0)
		rc = obj_groups_take(r->obj, &e->rep.set, &set);
	if (rc == 0 && !obj_groups_have(&set, e->first, e->last))
		rc = -DER_PROTO;
	return rc;
}

static int co_fn
set_enter(struct op *op, struct obj *obj, uint32_t first, uint32_t last, uint64_t *ret_proof)
{
	struct enter_rpc e = {
	    .rpc =
		{
		    .op = op,
		    .obj = obj,
		    .group = obj_group_at(obj, 0),
		    .opc = OPC_OBJ_GROUPS,
		    .build = enter_build,
		    .reply = enter_reply,
		},
	    .first = first,
	    .last = last,
	};
	struct obj_groups initial = obj_groups_initial(obj);
	int rc;

	*ret_proof = 0;
	if (obj_groups_have(&initial, first, last) || known_have(obj, first, last, ret_proof))
		return 0;
	rc = obj_rpc_run(&e.rpc);
	if (rc == 0) {
		obj_truncated_note(obj, e.rep.truncated);
		known_set(obj, &e.rep.set, e.rep.proof);
		*ret_proof = e.rep.proof;
	}
	return rc;
}

int co_fn
obj_groups_enter(struct op *op, struct obj *obj, const daos_key_t *dkey, uint64_t *ret_proof)
{
	uint32_t number = obj_group_number(obj, obj_group_of(obj, dkey));
	uint64_t key;

	if (!obj_has_summary(obj))
		return set_enter(op, obj, number, number, ret_proof);
	memcpy(&key, dkey->iov_buf, sizeof(key));
	return obj_summary_enter(op, obj, SUMMARY_ENTER, le64toh(key), le64toh(key), ret_proof);
}

/* Naming all groups would expose a short array to the loss of any target. */
static int co_fn
chunks_cover(struct op *op, struct obj *obj)
{
	const struct obj_groups all = obj_groups_first(obj->shape.group_nr);
	uint64_t last;
	int rc = obj_query_revoking(op, obj, &all, 0, &last);

	return rc == 0 && last > 1 ? obj_will_extend(op, obj, 1, last) : rc;
}

int co_fn
obj_groups_use_all(struct op *op, struct obj *obj)
{
	if (summary_possible(obj->oid))
		return chunks_cover(op, obj);
	return set_enter(op, obj, 0, obj->shape.group_nr - 1, &(uint64_t){0});
}

static uint32_t
number_of(const struct obj *obj, uint64_t dkey)
{
	uint64_t key = htole64(dkey);

	return obj_group_number(obj, place_dkey_group(obj->oid, &obj->shape, &key, sizeof(key)));
}

void
obj_groups_span(const struct obj *obj, uint64_t first, uint64_t last, uint32_t *ret_from,
		uint32_t *ret_to)
{
	uint32_t total = obj->shape.group_nr;

	*ret_from = number_of(obj, first);
	*ret_to = number_of(obj, last);
	if (last - first >= total - 1 || *ret_from > *ret_to) { /* over the end of the circle */
		*ret_from = 0;
		*ret_to = total - 1;
	}
}

bool
obj_is_in_home_group(const struct obj *obj, uint64_t dkey)
{
	return number_of(obj, dkey) == 0;
}

bool
obj_found_has(const struct obj *obj, const struct obj_found *found, uint64_t dkey)
{
	uint32_t number = number_of(obj, dkey);

	return found->set.prefix == 0 || obj_groups_have(&found->set, number, number);
}

int co_fn
obj_will_write(struct op *op, struct obj *obj, uint64_t first, uint64_t last)
{
	uint32_t from, to;
	uint64_t proof;

	if (obj_has_summary(obj))
		return obj_summary_enter(op, obj, SUMMARY_ENTER, first, last, &proof);
	obj_groups_span(obj, first, last, &from, &to);
	return set_enter(op, obj, from, to, &proof);
}

struct look_rpc {
	struct obj_rpc rpc;
	struct obj_query_rep rep;
};

static int
look_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	struct obj_query m = {.head = *head, .want_set = true};

	obj_query_encode(w, &m);
	return 0;
}

static int
look_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	struct look_rpc *look = container_of(r, struct look_rpc, rpc);

	return status != 0 ? status : obj_query_rep_decode(buf, len, &look->rep);
}

int co_fn
obj_groups_get(struct op *op, struct obj *obj, struct obj_groups *ret_set, uint64_t *ret_seen)
{
	struct look_rpc look = {
	    .rpc =
		{
		    .op = op,
		    .obj = obj,
		    .group = obj_group_at(obj, 0),
		    .opc = OPC_OBJ_QUERY_KEY,
		    .build = look_build,
		    .reply = look_reply,
		},
	};
	int rc = obj_has_summary(obj) ? obj_summary_fetch(op, obj, &look.rep.set)
				      : obj_rpc_run(&look.rpc);

	if (rc == 0)
		rc = obj_groups_take(obj, &look.rep.set, ret_set);
	if (rc == 0)
		*ret_seen = look.rep.seen;
	return rc;
}
