/* A target's table of revoked capabilities and fenced sessions (cont_revoked.h). */
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/mem.h"
#include "proto/security/capability.h"
#include "server/cont/cont_revoked.h"

struct scope {
	uuid_t pool;
	uuid_t cont;      /* zero: all containers */
	uint64_t session; /* 0: all sessions */
};

struct entry {
	struct hnode node;
	struct list age;
	struct scope scope;
	uint64_t version;
	uint64_t forget_ms;
};

static struct scope
scope_of(const uuid_t pool, const uint8_t *cont, uint64_t session)
{
	struct scope scope = {.session = session};

	uuid_copy(scope.pool, pool);
	if (cont != NULL)
		uuid_copy(scope.cont, cont);
	return scope;
}

static struct entry *
entry_find(const struct cont_revoked *all, struct scope scope)
{
	return HTABLE_FIND(e, struct entry, node, &all->by_uuid,
			   hash_bytes(&scope, sizeof(scope), 0),
			   memcmp(&e->scope, &scope, sizeof(scope)) == 0);
}

static void
expire(struct cont_revoked *all, uint64_t now_ms)
{
	struct entry *e;

	while ((e = list_first(&all->by_age, struct entry, age)) != NULL && e->forget_ms < now_ms) {
		htable_remove(&all->by_uuid, &e->node);
		list_del(&e->age);
		free(e);
	}
}

void
cont_revoked_init(struct cont_revoked *all)
{
	htable_init(&all->by_uuid);
	list_init(&all->by_age);
}

void
cont_revoked_fini(struct cont_revoked *all)
{
	expire(all, UINT64_MAX);
	htable_fini(&all->by_uuid);
}

int
cont_revoked_add(struct cont_revoked *all, const uuid_t pool, const uint8_t *cont, uint64_t session,
		 uint64_t version, uint64_t now_ms)
{
	struct scope scope = scope_of(pool, cont, session);
	struct entry *e;

	expire(all, now_ms);
	e = entry_find(all, scope);
	if (e != NULL) {
		list_del(&e->age);
	} else {
		e = mem_new(struct entry);
		if (e == NULL)
			return -DER_NOMEM;
		e->scope = scope;
		htable_insert(&all->by_uuid, &e->node, hash_bytes(&scope, sizeof(scope), 0));
	}
	if (version > e->version)
		e->version = version;
	e->forget_ms = now_ms + REVOKED_KEEP_MS;
	list_push_back(&all->by_age, &e->age);
	return 0;
}

uint64_t
cont_revoked_below(const struct cont_revoked *all, const uuid_t pool, const uuid_t cont)
{
	const struct entry *of_pool = entry_find(all, scope_of(pool, NULL, 0));
	const struct entry *of_cont = entry_find(all, scope_of(pool, cont, 0));
	uint64_t version = of_pool != NULL ? of_pool->version : 0;

	return of_cont != NULL && of_cont->version > version ? of_cont->version : version;
}

bool
cont_revoked_session(const struct cont_revoked *all, const uuid_t pool, const uuid_t cont,
		     uint64_t session)
{
	return session != 0 && entry_find(all, scope_of(pool, cont, session)) != NULL;
}
