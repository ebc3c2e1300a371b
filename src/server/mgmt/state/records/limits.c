/* Keeps the quota limits of a pool or container in a sorted array of the replicated state. */
#include "server/mgmt/state/records/limits.h"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/bisect.h"
#include "base/ids/usage.h"
#include "base/mem.h"
#include "proto/feature.h"
#include "proto/undelete.h"
#include "server/mgmt/state/prop.h"

static int
limit_cmp(const struct st_limit *l, uint32_t kind, uint32_t project, const char *name)
{
	if (l->kind != kind)
		return l->kind < kind ? -1 : 1;
	if (kind == QUOTA_USER || kind == QUOTA_GROUP)
		return strcmp(l->name, name);
	return l->project < project ? -1 : l->project > project;
}

/* Return the index at which the limit is, or would be inserted. */
static uint32_t
limit_pos(const struct st_limits *l, uint32_t kind, uint32_t project, const char *name)
{
	return BISECT(i, 0, l->nr, limit_cmp(&l->v[i], kind, project, name) < 0);
}

struct st_limit *
limits_find(const struct st_limits *l, uint32_t kind, uint32_t project, const char *name)
{
	uint32_t pos = limit_pos(l, kind, project, name);

	return pos < l->nr && limit_cmp(&l->v[pos], kind, project, name) == 0 ? &l->v[pos] : NULL;
}

bool
limits_of(const struct st_limits *l, uint32_t kind, uint32_t project, const char *name,
	  uint64_t ret[QUOTA_UNIT_NR])
{
	const struct st_limit *own = limits_find(l, kind, project, name);
	const struct st_limit *all =
	    kind == QUOTA_USER ? limits_find(l, QUOTA_DEFAULT_USER, 0, "") : NULL;
	bool by_default = false;

	for (int u = 0; u < QUOTA_UNIT_NR; u++) {
		ret[u] = own != NULL ? own->of[u] : 0;
		if (ret[u] == 0 && all != NULL && all->of[u] != 0) {
			ret[u] = all->of[u];
			by_default = true;
		}
		if (ret[u] == QUOTA_UNLIMITED)
			ret[u] = 0;
	}
	return by_default;
}

static bool
is_of_user(const struct st_limit *row, const char *user)
{
	return limit_is_users(row) && strcmp(row->user, user) == 0;
}

/* The search begins at a hash of the name, so that a user who returns mostly gets the same number.
 * Removed users leave free numbers, so the user's row may also lie beyond a free one. */
bool
limits_user_project(const struct st_limits *l, const char *user, uint32_t *ret_project)
{
	enum { NR = PROJECT_MAX + 1 - USER_PROJECT_MIN };
	const uint64_t hash = state_label_hash(user);

	for (uint32_t i = 0; i < NR; i++) {
		const struct st_limit *row;

		*ret_project = USER_PROJECT_MIN + (hash + i) % NR;
		row = limits_find(l, QUOTA_PROJECT, *ret_project, "");
		if (is_of_user(row, user))
			return true;
		if (row == NULL)
			break;
	}
	for (const struct st_limit *row = l->v; row < l->v + l->nr; row++) {
		if (is_of_user(row, user)) {
			*ret_project = row->project;
			return true;
		}
	}
	return false;
}

bool
cont_has_users(const struct st_cont *cont)
{
	for (uint32_t i = cont->limits.nr; i-- > 0;)
		if (cont->limits.v[i].user != NULL)
			return true;
	return prop_num(&cont->props, PROP_CO_USER_DIRECTORIES, 0) != 0;
}

bool
cont_counts_for_owner(const struct st_cont *cont)
{
	size_t len;
	const char *owner = prop_chars(&cont->props, DAOS_PROP_CO_OWNER, &len);

	return len != strlen("root@") || memcmp(owner, "root@", len) != 0 || !cont_has_users(cont);
}

struct st_limit *
limit_add(struct st_limits *l, uint32_t kind, uint32_t project, const char *name, const char *user)
{
	uint32_t pos = limit_pos(l, kind, project, name);
	char *copy = mem_strdup(name), *user_copy = user[0] != '\0' ? mem_strdup(user) : NULL;

	if (copy == NULL || (user_copy == NULL && user[0] != '\0') ||
	    mem_grow(&l->v, NULL, &l->cap, l->nr + 1, sizeof(*l->v)) != 0) {
		free(user_copy);
		free(copy);
		return NULL;
	}
	memmove(l->v + pos + 1, l->v + pos, (l->nr++ - pos) * sizeof(*l->v));
	l->v[pos] =
	    (struct st_limit){.kind = kind, .project = project, .name = copy, .user = user_copy};
	return &l->v[pos];
}

void
limit_remove(struct st_limits *l, struct st_limit *limit)
{
	free(limit->name);
	free(limit->user);
	memmove(limit, limit + 1, (l->v + --l->nr - limit) * sizeof(*limit));
}

void
limits_fini(struct st_limits *l)
{
	for (uint32_t i = 0; i < l->nr; i++) {
		free(l->v[i].name);
		free(l->v[i].user);
	}
	free(l->v);
}

int
limits_pack(const struct st_limits *l, ProtobufCBinaryData *ret)
{
	Quota__Limits all = QUOTA__LIMITS__INIT;
	Quota__Limit *msgs;

	*ret = (ProtobufCBinaryData){0};
	if (l->nr == 0 && l->version == 0 && l->last_project == 0)
		return 0;
	msgs = mem_calloc(l->nr + 1, sizeof(*msgs));
	all.limits = mem_calloc(l->nr + 1, sizeof(Quota__Limit *));
	all.last_project = l->last_project;
	all.version = l->version;
	for (uint32_t i = 0; msgs != NULL && all.limits != NULL && i < l->nr; i++) {
		quota__limit__init(&msgs[i]);
		msgs[i].kind = l->v[i].kind;
		msgs[i].project = l->v[i].project;
		msgs[i].name = l->v[i].name;
		msgs[i].user = l->v[i].user ?: msgs[i].user;
		msgs[i].bytes = l->v[i].of[QUOTA_BYTES];
		msgs[i].files = l->v[i].of[QUOTA_FILES];
		all.limits[all.n_limits++] = &msgs[i];
	}
	if (all.n_limits == l->nr)
		ret->data = mem_alloc(quota__limits__get_packed_size(&all));
	if (ret->data != NULL)
		ret->len = quota__limits__pack(&all, ret->data);
	free(all.limits);
	free(msgs);
	return ret->data != NULL ? 0 : -DER_NOMEM;
}

int
limits_unpack(const ProtobufCBinaryData *packed, struct st_limits *l)
{
	Quota__Limits *all = quota__limits__unpack(NULL, packed->len, packed->data);
	int rc = 0;

	if (all == NULL)
		return -DER_DF_INVAL;
	l->last_project = all->last_project;
	l->version = all->version;
	for (size_t i = 0; rc == 0 && i < all->n_limits; i++) {
		const Quota__Limit *m = all->limits[i];
		struct st_limit *limit = limit_add(l, m->kind, m->project, m->name, m->user);

		if (limit == NULL) {
			rc = -DER_NOMEM;
			continue;
		}
		limit->of[QUOTA_BYTES] = m->bytes;
		limit->of[QUOTA_FILES] = m->files;
	}
	quota__limits__free_unpacked(all, NULL);
	return rc;
}

/* --- the command --- */

/* Engines hear of the change with the pool's map. */
void
limits_changed(struct state *st, struct st_pool *pool)
{
	pool->limits.version = pool->changed_at = ++st->sys_version;
}
