/*
 * Which mounts use an array. In a container of layout 3, a mount that delays the writes of a file
 * learns here that another client wants them (client/dfs/behind/README.md).
 *
 * The leader of the array's first chunk keeps the list, in memory. A restart or a new leader loses
 * the list, so the users keep renewing their entries.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "proto/object/use_proto.h"
#include "server/object/obj_internal.h"

enum {
	TRANSIT_MS = 1000,   /* added to the age that a request states */
	USERS_MAX = 1 << 18, /* beyond this, the target forgets the least recently renewed user */
};

struct used {
	struct hnode node;
	uuid_t cont;
	daos_obj_id_t oid;
	struct list users; /* never empty */
};

struct user {
	struct hnode node;
	struct list of_object, by_age;
	struct used *object;
	uint64_t id;
	uint64_t since_ns;
	uint8_t doubts; /* USE_NEW_MAP, as it was at since_ns */
};

static uint64_t
mix(uint64_t a, uint64_t b)
{
	uint64_t x = (a * 0x9e3779b97f4a7c15ULL ^ b) * 0xff51afd7ed558ccdULL;

	return x ^ x >> 32;
}

static uint64_t
object_hash(const uuid_t cont, daos_obj_id_t oid)
{
	return mix(mix(client_token(cont, NULL), oid.lo), oid.hi);
}

static struct used *
used_find(const struct obj_users *t, const uuid_t cont, daos_obj_id_t oid)
{
	return HTABLE_FIND(o, struct used, node, &t->objects, object_hash(cont, oid),
			   o->oid.lo == oid.lo && o->oid.hi == oid.hi &&
			       uuid_compare(o->cont, cont) == 0);
}

static struct user *
user_find(const struct obj_users *t, const struct used *o, uint64_t id)
{
	if (o == NULL)
		return NULL;
	return HTABLE_FIND(u, struct user, node, &t->users, mix(o->node.hash, id),
			   u->object == o && u->id == id);
}

/* The object's record is freed with its last user. */
static void
user_drop(struct obj_users *t, struct user *u)
{
	struct used *o = u->object;

	htable_remove(&t->users, &u->node);
	list_del(&u->of_object);
	list_del(&u->by_age);
	free(u);
	if (!list_empty(&o->users))
		return;
	htable_remove(&t->objects, &o->node);
	free(o);
}

static struct user *
user_add(struct obj_users *t, const uuid_t cont, const struct obj_use *m)
{
	struct user *u = mem_new(struct user);
	struct used *o;

	if (u == NULL)
		return NULL;
	if (htable_nr(&t->users) >= USERS_MAX)
		user_drop(t, list_entry(t->by_age.next, struct user, by_age));
	o = used_find(t, cont, m->head.oid);
	if (o == NULL) {
		o = mem_new(struct used);
		if (o == NULL) {
			free(u);
			return NULL;
		}
		uuid_copy(o->cont, cont);
		o->oid = m->head.oid;
		list_init(&o->users);
		htable_insert(&t->objects, &o->node, object_hash(cont, o->oid));
	}
	*u = (struct user){.object = o, .id = m->user};
	htable_insert(&t->users, &u->node, mix(o->node.hash, u->id));
	list_push_back(&o->users, &u->of_object);
	list_push_back(&t->by_age, &u->by_age);
	return u;
}

static bool
within(uint64_t now_ns, uint64_t then_ns, uint64_t ms)
{
	return then_ns != 0 && (now_ns - then_ns) / 1000000 <= ms;
}

static int
use_begin(struct obj_users *t, const struct cont_shard *cont, const struct obj_use *m,
	  uint64_t now_ns, struct obj_use_rep *rep)
{
	struct user *u = user_find(t, used_find(t, cont->uuid, m->head.oid), m->user);
	uint64_t age_ms = m->age_ms < UINT32_MAX ? m->age_ms + TRANSIT_MS : UINT64_MAX;

	if (u == NULL) {
		u = user_add(t, cont->uuid, m);
		if (u == NULL)
			return -DER_NOMEM;
		u->since_ns = now_ns;
		if (within(now_ns, cont->pool->map_ns, age_ms))
			u->doubts |= USE_NEW_MAP;
	}
	/* The first reply may have been lost. */
	if (within(now_ns, u->since_ns, age_ms))
		rep->flags |= u->doubts;
	list_del(&u->by_age);
	list_push_back(&t->by_age, &u->by_age);
	if (u->of_object.next != u->of_object.prev)
		rep->flags |= USE_OTHERS;
	return 0;
}

static void
use_end(struct obj_users *t, const struct cont_shard *cont, const struct obj_use *m)
{
	struct user *u = user_find(t, used_find(t, cont->uuid, m->head.oid), m->user);

	if (u != NULL)
		user_drop(t, u);
}

void
obj_use_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct cont_shard *cont = NULL;
	struct obj_use_rep rep = {0};
	uint8_t buf[USE_REP_BYTES];
	struct codec_wr wr;
	struct obj_use m;
	int rc = obj_use_decode(in->body, in->body_len, &m);

	if (rc == 0)
		rc = obj_begin_cont(svc, in, &m.head, CAP_READ, &cont);
	if (rc == 0 && m.op == USE_BEGIN)
		rc = use_begin(&svc->users, cont, &m, xs_now_ns(svc->xs), &rep);
	else if (rc == 0)
		use_end(&svc->users, cont, &m);
	codec_wr_init_fixed(&wr, buf, sizeof(buf));
	obj_use_rep_encode(&wr, &rep);
	obj_finish(svc, in, cont, rc, &wr);
}

void
obj_users_init(struct obj_users *t)
{
	htable_init(&t->objects);
	htable_init(&t->users);
	list_init(&t->by_age);
}

void
obj_users_fini(struct obj_users *t)
{
	struct list *pos, *next;

	list_for_each_safe (pos, next, &t->by_age)
		user_drop(t, list_entry(pos, struct user, by_age));
	htable_fini(&t->users);
	htable_fini(&t->objects);
}
