/*
 * A change is executed once, also if its group moves to other targets between two attempts.
 *
 * A rebuild gives a target's request ids to the new owners of its objects. That covers every
 * request of the last minute, because a target keeps even a deleted object for so long. An older
 * request may have lost its object, and only its client still knows where it went. Such a client
 * asks the former members, which keep their ids. If one has executed the change, the client has the
 * new leader record the id, and the attempt then gets the usual reply to a repetition.
 *
 * The former members cannot change their answer: a rebuild decides all older attempts before it
 * moves a group, and a target refuses attempts with an older map.
 */
#include "client/object/obj_moved.h"

#include "base/cleanup.h"
#include "base/time_units.h"
#include "proto/leases.h"
#include "proto/mgmt_defs.h"
#include "proto/object/executed.h"
#include "proto/opcodes.h"

#define OLD_NS (MOVED_REPEAT_MS * MS_NS)

struct asking {
	struct obj_rpc rpc;
	const struct op_ident *ident;
	enum executed_verb verb;
};

static int
ask_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	const struct asking *a = container_of(r, struct asking, rpc);
	struct obj_query m = {.head = *head, .query_flags = a->verb};

	m.head.epoch = 0;
	m.head.view = false;
	m.head.client[0] = a->ident->client[0];
	m.head.client[1] = a->ident->client[1];
	m.head.seq = a->ident->seq;
	obj_query_encode(w, &m);
	return 0;
}

static int
ask_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	return status;
}

static int co_fn
ask(const struct obj_rpc *r, const struct op_ident *ident, enum executed_verb verb,
    const struct pool_map *map, const struct obj_target *target)
{
	struct asking a = {.rpc = {.op = r->op,
				   .obj = r->obj,
				   .group = r->group,
				   .session = r->session,
				   .fixed = target,
				   .fixed_ver = pool_map_version(map),
				   .opc = OPC_OBJ_EXECUTED,
				   .from = OBJ_FROM_ONE,
				   .no_wait = true,
				   .build = ask_build,
				   .reply = ask_reply},
			   .ident = ident,
			   .verb = verb};

	return obj_rpc_run(&a.rpc);
}

int co_fn
obj_executed_ask(const struct obj_rpc *r, const struct op_ident *ident, const struct pool_map *map,
		 const struct obj_target *target)
{
	return ask(r, ident, EXECUTED_ASK, map, target);
}

/* Is the request so old that a rebuild may not have passed its id on? It looks at the real time
 * too, because the monotonic clock stands still while a machine is suspended. */
static bool
is_old(const struct obj_rpc *r, const struct op_ident *ident, const struct obj_sent *sent)
{
	struct xs *xs = r->op->ctx->xs;

	return xs_now_fresh_ns(xs) > ident->begin_ns + OLD_NS ||
	       env_real_ns(xs_env(xs)) > sent->first_real_ns + OLD_NS;
}

/* Does the request's group have other members now than then? A layout that cannot be computed
 * counts as different. */
static bool
group_has_moved(const struct obj_rpc *r, struct obj_layout *then, struct obj_layout *now)
{
	if (pool_map_move(obj_layout_map(now))->layout_ver <=
	    pool_map_version(obj_layout_map(then)))
		return false;
	for (uint32_t m = 0; m < r->obj->shape.group_size; m++) {
		struct obj_target a, b;

		if (obj_layout_target(r->obj, then, r->group, m, &a) != 0 ||
		    obj_layout_target(r->obj, now, r->group, m, &b) != 0 || a.rank != b.rank ||
		    a.index != b.index || a.absent != b.absent)
			return true;
	}
	return false;
}

/* Find a target in the map. Returns false unless it is there and serves requests. */
static bool
serving_find(const struct pool_map *map, const struct obj_target *who, struct map_target *ret_t)
{
	for (uint32_t i = 0; i < pool_map_target_nr(map); i++) {
		*ret_t = pool_map_target(map, i);
		if (ret_t->rank == who->rank && ret_t->index == who->index)
			return ret_t->state == TGT_ST_UPIN || ret_t->state == TGT_ST_DRAIN;
	}
	return false;
}

/*
 * Ask the former members whether they have executed the change, and set sent->executed. Returns
 * -DER_UNREACH if their answers do not decide that.
 *
 * More members record a change than the class may lose, so "no" from as many members as the class
 * needs for its data is a final answer. A member that was down and has left the layout has never
 * resynced. Its "no" counts only if all members say so, and none can have got new storage after the
 * move.
 */
static int co_fn
former_members_ask(struct obj_rpc *r, const struct op_ident *ident, struct obj_sent *sent,
		   const struct pool_map *map)
{
	const struct oclass_shape *shape = &r->obj->shape;
	uint32_t no_nr = 0, unaware_nr = 0;

	for (uint32_t m = 0; m < shape->group_size && !sent->executed; m++) {
		struct obj_target former;
		struct map_target t;
		int rc = obj_layout_target(r->obj, sent->layout, r->group, m, &former);

		if (rc != 0)
			return rc;
		if (!serving_find(map, &former, &t))
			continue;
		former.absent = former.behind = false;
		rc = ask(r, ident, EXECUTED_ASK, map, &former);
		if (rc != 0 && rc != -DER_NONEXIST && rc != -DER_UNREACH && rc != -DER_CSUM &&
		    rc != -DER_IO)
			return rc;
		sent->executed = rc == 0;
		no_nr += rc == -DER_NONEXIST && (shape->group_size == 1 || t.role == TGT_ROLE_IN ||
						 t.up_ver <= sent->first_ver);
		unaware_nr += rc == -DER_NONEXIST && t.up_ver < pool_map_move(map)->layout_ver;
	}
	if (unaware_nr == shape->group_size)
		return 0;
	return sent->executed || no_nr >= shape->data_nr ? 0 : -DER_UNREACH;
}

int co_fn
obj_moved_check(struct obj_rpc *r, const struct op_ident *ident, struct obj_sent *sent,
		struct obj_layout **layout, const struct obj_target *to)
{
	const struct pool_map *map = obj_layout_map(*layout);
	int rc = 0;

	if (sent->layout == NULL) {
		sent->first_ver = pool_map_version(map);
		sent->first_real_ns = env_real_ns(xs_env(r->op->ctx->xs));
	} else if (!sent->executed && is_old(r, ident, sent) &&
		   group_has_moved(r, sent->layout, *layout)) {
		rc = former_members_ask(r, ident, sent, map);
	}
	if (rc == 0 && sent->executed)
		rc = ask(r, ident, EXECUTED_NOTE, map, to);
	if (rc != 0)
		return rc;
	obj_layout_put(sent->layout);
	sent->layout = steal_ptr(*layout);
	return 0;
}
