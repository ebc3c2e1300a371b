/* The requests about delegations (server/object/delegation/README.md). */
#define LOG_FACILITY "object"

#include <stdcountof.h>
#include <string.h>

#include "base/ids/dir_header.h"
#include "base/time_units.h"
#include "client/cont/cont_internal.h"
#include "client/core/clock.h"
#include "client/event/event.h"
#include "client/lib/delegation.h"
#include "client/object/obj_internal.h"
#include "proto/feature.h"
#include "proto/mgmt_defs.h"
#include "proto/object/use_proto.h"
#include "proto/opcodes.h"
#include "proto/deleg_proto.h"

enum {
	ANSWER_MS = 1500,
	CLAIM_MS = 6000, /* for a delegation without which delayed changes cannot be stored */
	MAPS_MAX = 4,
};

/* One request to one target. */
struct ask {
	struct obj_rpc rpc;
	struct obj_target target;
	uint32_t shard;
	struct deleg_req m;
	struct deleg_rep *rep;
	/* If the target does not answer, the request waits until the map changes. */
	bool waits;
};

static int
ask_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	struct ask *a = container_of(r, struct ask, rpc);

	a->m.head = *head;
	a->m.head.shard = a->shard;
	deleg_req_encode(w, &a->m);
	return 0;
}

static int
ask_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	struct ask *a = container_of(r, struct ask, rpc);

	return status != 0 ? status : deleg_rep_decode(buf, len, a->m.flags, a->rep);
}

static int co_fn
ask_send(struct op *op, struct obj *obj, uint64_t session, uint32_t map_ver, struct ask *a)
{
	int rc;

	if (a->m.user != 0) {
		a->m.flags |= DELEG_EXTENDED;
		a->m.client = cont_token(obj->cont);
	}
	a->rpc = (struct obj_rpc){.op = op,
				  .obj = obj,
				  .fixed = &a->target,
				  .fixed_ver = map_ver,
				  .opc = OPC_OBJ_DELEG,
				  .session = session,
				  .from = OBJ_FROM_ONE,
				  .no_wait = !a->waits,
				  .build = ask_build,
				  .reply = ask_reply};
	rc = obj_rpc_run(&a->rpc);
	if (rc == -DER_UNREACH)
		(void)pool_refresh(op, obj->cont->pool, map_ver);
	return rc;
}

struct call {
	daos_handle_t coh;
	daos_obj_id_t oid;
	/* The time limit of the call, or 0 if it has none of its own. */
	uint32_t ms;
	/* The work. If it returns -DER_STALE, it runs again with the new map. */
	int co_fn (*fn)(struct call *c);
	struct op *op;
	struct obj *obj;
	uint32_t map_ver;
	struct obj_layout *layout;
};

static int co_fn
call_op(struct op *op, void *arg)
{
	struct call *c = *(struct call **)arg;
	CONT_PIN(cont, op->ctx->client, c->coh);
	int rc;

	if (cont == NULL)
		return -DER_NO_HDL;
	c->op = op;
	if (c->ms != 0)
		op->deadline_ns = xs_now_fresh_ns(op->ctx->xs) + c->ms * MS_NS;
	rc = obj_open_any(cont, c->oid, DAOS_OO_RO, &c->obj);
	for (uint32_t i = 0;
	     c->obj != NULL && (i < MAPS_MAX || c->ms == 0) && (i == 0 || rc == -DER_STALE); i++) {
		rc = obj_layout_get(c->obj, &c->layout);
		if (rc != 0)
			break;
		c->map_ver = pool_map_version(obj_layout_map(c->layout));
		rc = c->fn(c);
		obj_layout_put(c->layout);
	}
	obj_unref(c->obj);
	return rc;
}

static int
call_run(struct call *c)
{
	return op_run(NULL, call_op, &c, sizeof(struct call *));
}

/* --- getting --- */

static bool
shape_fits(const struct obj *obj, daos_obj_id_t oid, uint8_t flags)
{
	const struct oclass_shape *shape = &obj->shape;
	const bool write = (flags & DELEG_WRITE) != 0, asks_all = (flags & DELEG_ALL_GROUPS) != 0;
	const bool may_be_wide = (!write || asks_all) && deleg_possible(oid);

	return (deleg_possible(oid) || (deleg_is_home(oid) && !write)) &&
	       !oclass_is_ec(daos_obj_id2class(oid)) && (shape->group_nr == 1 || may_be_wide) &&
	       (!write || shape->group_size <= DELEG_MEMBERS_MAX);
}

struct getting {
	struct call call;
	struct dc_deleg *deleg;
	uint64_t version;
	uint32_t shards[DELEG_MEMBERS_MAX];
	bool refused[DELEG_MEMBERS_MAX];
	int rc;
};

static int co_fn
member_ask(void *arg, uint32_t i)
{
	struct getting *g = arg;
	struct dc_deleg *deleg = g->deleg;
	struct deleg_rep rep;
	struct ask a = {
	    .target = {.rank = deleg->targets[i].rank, .index = deleg->targets[i].index},
	    .shard = g->shards[i],
	    .m = {.op = DELEG_GET,
		  .flags = deleg->flags,
		  .grant = deleg->grant,
		  .version = g->version,
		  .user = deleg->user,
		  .key = deleg->key,
		  .tag = deleg->tag},
	    .rep = &rep,
	};
	int rc;

	if (deleg->further != NULL)
		a.m.delegs = *deleg->further;
	rc = ask_send(g->call.op, g->call.obj, deleg->session, g->call.map_ver, &a);
	g->refused[i] = rc == 0 && (rep.flags & DELEG_GRANTED) == 0;
	if (rc != 0)
		deleg_unreached_add(&deleg->unreached, &a.target.rank, 1);
	/* That member has served others, so the delayed changes are lost. */
	if (g->refused[i] && (deleg->flags & DELEG_RECLAIM) != 0)
		(void)cont_session_abandon(g->call.op, g->call.obj->cont, deleg->session);
	if (rc != 0 || g->refused[i]) {
		g->rc = rc != 0 ? rc : -DER_BUSY;
		return 0;
	}
	deleg->eras[i] = rep.era;
	deleg->opened |= (rep.flags & DELEG_OPENED) != 0;
	for (uint32_t k = 0; k < rep.recalled.nr; k++)
		deleg->further_granted |= 1ull << rep.recalled.v[k].grant % DELEG_FURTHER_MAX;
	if (i == 0) {
		deleg->files = rep.files;
		deleg->unchanged_files = rep.unchanged;
		deleg->time_ns = rep.time_ns;
		deleg->version = rep.version;
		deleg->wide = (rep.flags & DELEG_WIDE) != 0;
		deleg->unchanged = (rep.flags & DELEG_UNCHANGED) != 0;
	}
	return 0;
}

/*
 * Choose the members that are asked for a delegation.
 *
 * Every change passes all members, so one of them can enforce a read delegation. Any member serves
 * reads, so all must know a write delegation, and that is not newly requested while one is absent.
 *
 * For the home of a file, only the first member grants, because writers ask it whenever it is
 * there. The next one stands in while the first is down. It does not while the first resyncs,
 * because it may hear too late that the resync has ended.
 */
static int
members_choose(struct getting *g)
{
	struct dc_deleg *deleg = g->deleg;
	const struct call *c = &g->call;
	uint32_t most = (deleg->flags & DELEG_WRITE) != 0 ? DELEG_MEMBERS_MAX : 1, nr = 0;
	bool optional = (deleg->flags & (DELEG_NEW | DELEG_RECLAIM)) == 0;
	uint32_t group = deleg->group;
	daos_key_t dkey;

	if (deleg->name != NULL) {
		d_iov_set(&dkey, (void *)deleg->name, strlen(deleg->name));
		group = obj_group_of(c->obj, &dkey);
	}
	for (uint32_t i = 0; i < c->obj->shape.group_size && nr < most; i++) {
		struct obj_target target;
		int rc = obj_layout_target(c->obj, c->layout, group, i, &target);

		if (rc != 0)
			return rc;
		if (target.absent && most > 1 && optional)
			return -DER_BUSY;
		if (target.absent && deleg_is_home(c->oid) && target.behind)
			return -DER_BUSY;
		if (target.absent)
			continue;
		if (optional && ctx_peer_doubted(c->op->ctx, target.rank, target.index + 1))
			return -DER_UNREACH;
		deleg->targets[nr] = (struct dc_deleg_target){target.rank, target.index};
		deleg->eras[nr] = 0;
		g->shards[nr++] = group * c->obj->shape.group_size + i;
	}
	deleg->target_nr = nr;
	return nr > 0 ? 0 : -DER_UNREACH;
}

static int co_fn
get_fn(struct call *c)
{
	struct getting *g = container_of(c, struct getting, call);
	struct dc_deleg *deleg = g->deleg;
	uint32_t kept = 0;
	int rc = shape_fits(c->obj, c->oid, deleg->flags) ? members_choose(g) : -DER_NOSYS;

	g->rc = 0;
	deleg->unreached.nr = 0;
	if (rc == 0)
		rc = op_for_each(deleg->target_nr, deleg->target_nr, member_ask, g);
	deleg->map_ver = rc == 0 || rc == -DER_UNREACH || rc == -DER_BUSY ? c->map_ver : 0;
	if (rc == -DER_UNREACH && (deleg->flags & DELEG_RECLAIM) != 0) /* the group is down */
		(void)pool_refresh(c->op, c->obj->cont->pool, c->map_ver);
	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < deleg->target_nr; i++) {
		deleg->targets[kept] = deleg->targets[i];
		deleg->eras[kept] = deleg->eras[i];
		kept += !g->refused[i];
	}
	deleg->target_nr = kept;
	return g->rc;
}

int
dc_right_get(daos_handle_t coh, daos_obj_id_t oid, struct dc_deleg *deleg)
{
	bool claims = (deleg->flags & (DELEG_NEW | DELEG_RECLAIM)) != 0;
	struct getting g = {
	    .call = {.coh = coh, .oid = oid, .ms = claims ? CLAIM_MS : ANSWER_MS, .fn = get_fn},
	    .deleg = deleg,
	    .version = deleg->version,
	};

	deleg->target_nr = 0;
	return call_run(&g.call);
}

/* Are all members of the object's first group present? A member that returns would not know a write
 * delegation from the time of its absence. */
static bool
is_whole(struct obj *obj)
{
	struct obj_target target = {0};
	struct obj_layout *layout;
	int rc = obj_layout_get(obj, &layout);

	if (rc != 0)
		return false;
	for (uint32_t i = 0; rc == 0 && !target.absent && i < obj->shape.group_size; i++)
		rc = obj_layout_target(obj, layout, 0, i, &target);
	obj_layout_put(layout);
	return rc == 0 && !target.absent;
}

bool
dc_right_possible(daos_handle_t coh, daos_obj_id_t oid, bool write)
{
	CONT_PIN(cont, client_default(), coh);
	struct obj *obj;
	bool fits = false;

	if (cont == NULL)
		return false;
	if (obj_open_any(cont, oid, DAOS_OO_RO, &obj) == 0) {
		fits = shape_fits(obj, oid, write ? DELEG_WRITE : 0) && (!write || is_whole(obj));
		obj_unref(obj);
	}
	return fits;
}

int
dc_rights_intend(daos_handle_t coh, uint64_t kinds)
{
	CONT_PIN(cont, client_default(), coh);

	if (cont == NULL)
		return -DER_NO_HDL;
	cont->session_kinds = kinds;
	return 0;
}

uint32_t
dc_map_version(daos_handle_t coh)
{
	CONT_PIN(cont, client_default(), coh);

	return cont != NULL ? atomic_load(&cont->pool->map_ver) : 0;
}

uint64_t
dc_marks_met(daos_handle_t coh)
{
	CONT_PIN(cont, client_default(), coh);

	return cont != NULL ? cont->marks_met_nr : 0;
}

/* --- requests about all delegations on a target --- */

struct telling {
	struct call call;
	uint64_t session;
	/* For DELEG_WAIT: the map version of the previous such request. */
	uint32_t waited_ver;
	struct ask ask;
};

static bool
is_down(const struct pool_map *map, uint32_t rank)
{
	const struct map_rank *r = pool_map_rank_find(map, rank);

	for (uint32_t i = 0; r != NULL && i < pool_map_target_nr(map); i++) {
		struct map_target t = pool_map_target(map, i);

		if (t.rank == rank && (t.state == TGT_ST_UPIN || t.state == TGT_ST_UP))
			return false;
	}
	return true;
}

bool
dc_rank_is_down(daos_handle_t coh, uint32_t rank)
{
	CONT_PIN(cont, client_default(), coh);

	if (cont == NULL)
		return false;
	MAP_PIN(map, cont->pool);
	return is_down(map, rank);
}

bool
dc_misses_working_rank(daos_handle_t coh)
{
	CONT_PIN(cont, client_default(), coh);
	uint32_t ranks[CONT_SILENT_NR];
	uint32_t nr = cont != NULL ? cont_silent_ranks(cont, dc_clock_ns(false), ranks) : 0;

	while (nr > 0 && dc_rank_is_down(coh, ranks[nr - 1]))
		nr--;
	return nr > 0;
}

static int co_fn
tell_fn(struct call *c)
{
	struct telling *t = container_of(c, struct telling, call);
	int rc;

	if (t->ask.m.op == DELEG_WAIT && c->map_ver > t->waited_ver)
		t->ask.m.flags |= DELEG_AT_ONCE;
	rc = ask_send(c->op, c->obj, t->session, c->map_ver, &t->ask);
	return rc != 0 && rc != -DER_STALE && is_down(obj_layout_map(c->layout), t->ask.target.rank)
		   ? -DER_NONEXIST
		   : rc;
}

static int
tell(daos_handle_t coh, struct dc_deleg_target target, uint32_t ms, struct telling *t)
{
	/* No group is concerned, and a target answers for an object without copies in any state. */
	t->call = (struct call){
	    .coh = coh, .oid = oid_make(DAOS_OT_DKEY_LEXICAL, OC_S1, 0), .ms = ms, .fn = tell_fn};
	t->ask.target = (struct obj_target){.rank = target.rank, .index = target.index};
	return call_run(&t->call);
}

int
dc_rights_wait(daos_handle_t coh, uint64_t session, struct dc_deleg_target target, bool at_once,
	       const struct deleg_list *kept, uint64_t last_grant, uint32_t *map_ver,
	       struct deleg_rep *ret_rep)
{
	struct telling t = {
	    .waited_ver = *map_ver,
	    .session = session,
	    .ask = {.m = {.op = DELEG_WAIT,
			  .flags = at_once ? DELEG_AT_ONCE : 0,
			  .grant = last_grant,
			  .delegs = *kept},
		    .rep = ret_rep},
	};
	int rc = tell(coh, target, DELEG_WAIT_MS + ANSWER_MS, &t);

	*map_ver = t.call.map_ver;
	return rc;
}

int
dc_rights_release(daos_handle_t coh, uint64_t session, uint64_t user, struct dc_deleg_target target,
		  const struct deleg_list *list, uint64_t up_to)
{
	struct deleg_rep rep;
	struct telling t = {
	    .session = session,
	    .ask = {.m = {.op = DELEG_RELEASE, .grant = up_to, .user = user, .delegs = *list},
		    .rep = &rep},
	};

	/* That has to work after the session has ended, too. */
	if (up_to != 0) {
		t.session = 0;
		t.ask.m.op = DELEG_CLOSE;
		t.ask.m.version = session;
	}
	return tell(coh, target, ANSWER_MS, &t);
}

int
dc_deleg_close(daos_handle_t coh, uint64_t user, struct dc_deleg_target target,
	       struct deleg_list *list)
{
	struct deleg_rep rep;
	struct telling t = {
	    .ask = {.m = {.op = DELEG_CLOSE, .user = user, .delegs = *list}, .rep = &rep}};
	int rc = tell(coh, target, ANSWER_MS, &t);

	if (rc == 0)
		*list = rep.recalled;
	return rc;
}

int
dc_deleg_renew(daos_handle_t coh, uint64_t user, struct dc_deleg_target target,
	       uint32_t *ret_age_ms)
{
	struct deleg_rep rep;
	struct telling t = {.ask = {.m = {.op = DELEG_RENEW, .user = user}, .rep = &rep}};
	int rc = tell(coh, target, ANSWER_MS, &t);

	if (rc == 0)
		*ret_age_ms = rep.age_ms;
	return rc;
}

struct succession {
	struct call call;
	uint64_t user;
	uint32_t nr;
	int rc;
};

static int co_fn
former_close_at(void *arg, uint32_t i)
{
	struct succession *s = arg;
	struct map_target t = pool_map_target(obj_layout_map(s->call.layout), i);
	struct deleg_rep rep;
	struct ask a = {.target = {.rank = t.rank, .index = t.index},
			.m = {.op = DELEG_CLOSE, .user = s->user, .tag = s->nr},
			.rep = &rep};
	int rc = map_role_has_shards(t.role) && t.state != TGT_ST_DOWN
		     ? ask_send(s->call.op, s->call.obj, 0, s->call.map_ver, &a)
		     : 0;

	s->rc = rc != 0 ? rc : s->rc;
	return 0;
}

static int co_fn
former_close_fn(struct call *c)
{
	enum { AT_ONCE = 16 };
	struct succession *s = container_of(c, struct succession, call);
	int rc;

	s->rc = 0;
	rc =
	    op_for_each(pool_map_target_nr(obj_layout_map(c->layout)), AT_ONCE, former_close_at, s);
	return rc != 0 ? rc : s->rc;
}

int
dc_deleg_close_former(daos_handle_t coh, uint64_t user, uint32_t nr)
{
	struct succession s = {.call = {.coh = coh,
					.oid = oid_make(DAOS_OT_DKEY_LEXICAL, OC_S1, 0),
					.fn = former_close_fn},
			       .user = user,
			       .nr = nr};

	return call_run(&s.call);
}

/* --- requests of any user about one file or directory --- */

struct asking {
	struct call call;
	struct dc_deleg_call *q;
	struct ask ask;
	struct deleg_rep rep;
};

/* Repeat FREE or EXECUTORS for as long as some of the users that the target names have ended. A
 * silent node keeps its open files, but loses the protection of its programs. */
static int co_fn
users_sift(struct asking *g)
{
	const bool frees = g->q->op == DELEG_FREE;
	const struct call *c = &g->call;
	struct deleg_list *ended = &g->ask.m.delegs;
	int rc = 0;

	while (rc == 0 && g->rep.recalled.nr > 0) {
		struct use_clients clients = {0};
		uint32_t silent_ms[USE_CLIENTS_MAX];

		for (; clients.nr < USE_CLIENTS_MAX && clients.nr < g->rep.recalled.nr;
		     clients.nr++)
			clients.tokens[clients.nr] = g->rep.recalled.v[clients.nr].grant;
		if (frees && clients.nr == 1 && clients.tokens[0] == g->ask.m.client)
			break;
		rc = cont_silences(c->op, c->obj->cont, &clients, silent_ms, g->q->machines);
		ended->nr = 0;
		for (uint32_t i = 0; rc == 0 && i < clients.nr; i++)
			if (silent_ms[i] >= (frees ? DC_CLIENT_ENDED : SESSION_SILENT_MS))
				ended->v[ended->nr++] =
				    (struct deleg_ref){.grant = clients.tokens[i]};
		if (ended->nr == 0 || (!frees && g->q->tag != DELEG_FOR_WRITER))
			break;
		rc = ask_send(c->op, c->obj, 0, c->map_ver, &g->ask);
	}
	return rc;
}

static int co_fn
member_call(struct asking *g, const struct obj_target *target, uint32_t shard)
{
	const struct call *c = &g->call;
	struct dc_deleg_call *q = g->q;
	int rc;

	g->ask.target = *target;
	g->ask.shard = shard;
	g->ask.m.delegs.nr = 0;
	if (q->ranges != NULL)
		g->ask.m.delegs = *q->ranges;
	q->sent = true;
	q->target = (struct dc_deleg_target){target->rank, target->index};
	rc = ask_send(c->op, c->obj, 0, c->map_ver, &g->ask);
	/* A target that is starting, or reopening a device, has not gone away with its table. */
	if (!g->ask.waits && rc != 0 && rc != -DER_UNREACH && rc != -DER_STALE) {
		g->ask.waits = true;
		rc = ask_send(c->op, c->obj, 0, c->map_ver, &g->ask);
		g->ask.waits = false;
	}
	if (rc == 0 && (q->op == DELEG_FREE || q->op == DELEG_EXECUTORS))
		rc = users_sift(g);
	if (rc == 0) {
		q->flags = g->rep.flags;
		q->time_ns = g->rep.time_ns;
		q->age_ms = g->rep.age_ms;
		q->number = g->rep.version;
		q->exclusive = g->rep.exclusive;
		q->files &= g->rep.files;
	}
	return rc;
}

/* Is a member of the group only down, and not excluded? It may then return with its record of who
 * uses the file. */
static bool
group_may_return(const struct call *c, uint32_t group)
{
	const struct pool_map *map = obj_layout_map(c->layout);
	struct place_shard members[PLACE_SHARD_MAX];

	if (place_group(map, c->obj->oid, &c->obj->shape, group, members) != 0)
		return true;
	for (uint32_t i = 0; i < c->obj->shape.group_size; i++)
		if (!members[i].vacant &&
		    pool_map_target_find(map, members[i].target_id).role == TGT_ROLE_IN)
			return true;
	return false;
}

/* Send a request about one object or entry. The first member in service answers it. Some requests
 * go to all members, because any of them may have the open delegation of an entry, or the read
 * delegation of a directory. */
static int co_fn
ask_fn(struct call *c)
{
	struct asking *g = container_of(c, struct asking, call);
	const char *name = g->q->name;
	bool asks_all = name != NULL || (g->q->op == DELEG_CHANGE && deleg_possible(c->oid));
	uint32_t size = c->obj->shape.group_size, group = 0;
	int rc = -DER_NONEXIST;

	if (name != NULL) {
		daos_key_t dkey;

		d_iov_set(&dkey, (void *)name, strlen(name));
		group = obj_group_of(c->obj, &dkey);
		g->ask.m.key = deleg_key(&dkey);
	}
	for (uint32_t i = 0; i < size; i++) {
		struct obj_target target;
		int rc2 = obj_layout_target(c->obj, c->layout, group, i, &target);

		if (rc2 != 0)
			return rc2;
		if (target.absent)
			continue;
		rc = member_call(g, &target, group * size + i);
		if (rc != 0 || !asks_all || (g->q->flags & DELEG_OPENED) != 0)
			break;
	}
	if (rc != -DER_NONEXIST || g->q->op != DELEG_FREE || !group_may_return(c, group))
		return rc;
	g->q->flags = DELEG_OPENED | DELEG_UNSURE;
	g->q->files = 0;
	return 0;
}

static int co_fn
shard_mark(void *arg, uint32_t shard)
{
	const struct asking *g = arg;
	const struct call *c = &g->call;
	const uint32_t size = c->obj->shape.group_size;
	struct deleg_rep rep;
	struct ask a = {.shard = shard, .m = {.op = DELEG_MARK, .user = g->q->user}, .rep = &rep};
	const int rc = obj_layout_target(c->obj, c->layout, shard / size, shard % size, &a.target);

	return rc != 0 || a.target.absent ? rc : ask_send(c->op, c->obj, 0, c->map_ver, &a);
}

static int co_fn
mark_fn(struct call *c)
{
	enum { AT_ONCE = 64 };

	return op_for_each(c->obj->shape.group_nr * c->obj->shape.group_size, AT_ONCE, shard_mark,
			   container_of(c, struct asking, call));
}

int
dc_deleg_call(daos_handle_t coh, struct dc_deleg_call *q)
{
	const bool of_holder = q->op == DELEG_HEARD || q->op == DELEG_MARK;
	struct asking g = {
	    .call = {.coh = coh,
		     .oid = q->oid,
		     .ms = of_holder ? DELEG_LEASE_MS : 0,
		     .fn = q->op == DELEG_MARK ? mark_fn : ask_fn},
	    .q = q,
	    .ask = {.m = {.op = q->op,
			  .user = q->user,
			  .grant = q->grant,
			  .key = q->key,
			  .version = q->files,
			  .tag = q->tag},
		    .rep = &g.rep,
		    .waits = q->op != DELEG_OPEN},
	};

	return call_run(&g.call);
}

/* --- notes --- */

struct noted {
	struct dc_note *note;
	dc_job_fn_t fn;
	void *arg;
};

/* Run n->fn with a note that is attached to its requests. The notes form a list, because several
 * coroutines of one job may have one each. */
static int
noted_run(void *arg)
{
	const struct noted *n = arg;
	struct op *outermost = co_local();
	struct dc_note **link;
	int rc;

	n->note->co_id = co_self_id();
	n->note->next = outermost->notes;
	outermost->notes = n->note;
	rc = n->fn(n->arg);
	for (link = &outermost->notes; *link != n->note; link = &(*link)->next)
		;
	*link = n->note->next;
	return rc;
}

int
dc_noted(struct dc_note *note, dc_job_fn_t fn, void *arg)
{
	return dc_job_launch(NULL, noted_run, &(struct noted){.note = note, .fn = fn, .arg = arg});
}

static bool
note_fits(const struct dc_note *note, const struct obj_rpc *r)
{
	if ((note->m.flags & NOTE_COVERED) != 0)
		return !r->change && note->co_id == co_self_id() &&
		       r->obj->oid.lo == note->oid.lo &&
		       dir_of_header(r->obj->oid).hi == note->oid.hi;
	if (note->name == NULL || r->opc == OPC_TX_COMMIT)
		return note->name == NULL && r->opc == OPC_TX_COMMIT && note->co_id == co_self_id();
	return r->dkey != NULL && r->obj->oid.lo == note->oid.lo &&
	       r->obj->oid.hi == note->oid.hi && r->dkey->iov_len == strlen(note->name) &&
	       memcmp(r->dkey->iov_buf, note->name, r->dkey->iov_len) == 0;
}

static struct dc_note *
note_of(const struct obj_rpc *r)
{
	const struct op *outermost = co_local();
	struct dc_note *note = outermost != NULL ? outermost->notes : NULL;

	while (note != NULL && !note_fits(note, r))
		note = note->next;
	return note;
}

bool
obj_read_is_covered(const struct obj_rpc *r)
{
	const struct dc_note *note = r->change ? NULL : note_of(r);

	return note != NULL && (note->m.flags & NOTE_COVERED) != 0;
}

void
obj_note_put_off(const struct obj_rpc *r)
{
	struct dc_note *note = note_of(r);

	if (note != NULL)
		note->has_waited = true;
}

/* Give a note the present time if its request has had to wait, because another change may have
 * given the directory a later time meanwhile. A request whose outcome is unknown keeps its time,
 * which some member may have stored. */
static void
note_time_renew(struct dc_note *note, struct client *client)
{
	if (note->ret_time_ns != NULL && note->m.time_ns != 0 && note->has_waited) {
		const uint64_t now_ns = client_time_ns(client);

		if (now_ns > note->m.time_ns)
			*note->ret_time_ns = note->m.time_ns = now_ns;
	}
	note->has_waited = false;
}

static void
note_target_set(struct dc_note *note, struct dc_deleg_target target)
{
	uint32_t i = 0;

	while (i < note->former_nr && memcmp(&note->former[i], &target, sizeof(target)) != 0)
		i++;
	if (note->sent && memcmp(&note->target, &target, sizeof(target)) != 0 &&
	    i < countof(note->former)) {
		note->former_nr += i == note->former_nr;
		note->former[i] = note->target;
	}
	note->sent = true;
	note->target = target;
}

void
obj_note_fill(const struct obj_rpc *r, uint32_t rank, uint32_t index, struct deleg_note *ret_note)
{
	struct dc_note *note = note_of(r);

	if (note == NULL)
		return;
	note_time_renew(note, r->op->ctx->client);
	*ret_note = note->m;
	if ((note->m.flags & NOTE_OPENS) != 0)
		ret_note->client = cont_token(r->obj->cont);
	note_target_set(note, (struct dc_deleg_target){rank, index});
}
