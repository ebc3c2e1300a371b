/*
 * Keeps the quota limits of a pool or container in a sorted array of the replicated state, and
 * applies the command that changes one. Like all commands, it must be deterministic
 * (apply/apply.c).
 */
#define LOG_FACILITY "mgmt"

#include "server/mgmt/quota/limits.h"

#include "base/usage.h"
#include "server/mgmt/apply/apply.h"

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
	uint32_t lo = 0, hi = l->nr;

	while (lo < hi) {
		uint32_t mid = (lo + hi) / 2;

		if (limit_cmp(&l->v[mid], kind, project, name) < 0)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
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

/* NULL: there is no memory. */
static struct st_limit *
limit_add(struct st_limits *l, uint32_t kind, uint32_t project, const char *name)
{
	uint32_t pos = limit_pos(l, kind, project, name);
	char *copy = mem_strdup(name);

	if (copy == NULL || mem_grow(&l->v, NULL, &l->cap, l->nr + 1, sizeof(*l->v)) != 0) {
		free(copy);
		return NULL;
	}
	memmove(l->v + pos + 1, l->v + pos, (l->nr++ - pos) * sizeof(*l->v));
	l->v[pos] = (struct st_limit){.kind = kind, .project = project, .name = copy};
	return &l->v[pos];
}

static void
limit_remove(struct st_limits *l, struct st_limit *limit)
{
	free(limit->name);
	memmove(limit, limit + 1, (l->v + --l->nr - limit) * sizeof(*limit));
}

void
limits_fini(struct st_limits *l)
{
	for (uint32_t i = 0; i < l->nr; i++)
		free(l->v[i].name);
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
		struct st_limit *limit = limit_add(l, m->kind, m->project, m->name);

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

/* Engines hear of it with the pool's map. */
void
limits_changed(struct state *st, struct st_pool *pool)
{
	pool->limits.version = pool->changed_at = ++st->sys_version;
}

/* Take the first project number after `after` that is free. There is one, because there are fewer
 * limits than numbers. */
static uint32_t
project_choose(struct st_limits *l, uint32_t after)
{
	do
		after = after % PROJECT_MAX + 1;
	while (limits_find(l, QUOTA_PROJECT, after, "") != NULL);
	return l->last_project = after;
}

static int
limit_set(struct ap *a, struct st_limits *l, const Quota__SetReq *req)
{
	const Quota__Limit *m = req->limit;
	struct st_limit *limit = limits_find(l, m->kind, m->project, m->name);
	uint32_t project = m->project;

	if (limit == NULL && req->remove)
		return -DER_NONEXIST;
	if (limit == NULL && l->nr >= QUOTA_LIMIT_NR_MAX)
		return -DER_OVERFLOW;
	if (m->kind == QUOTA_PROJECT && project == 0)
		project = project_choose(l, quota_set_args_get(a->cmd).last_project);
	if (limit == NULL)
		limit = must(limit_add(l, m->kind, project, m->name));
	else if (m->name[0] != '\0')
		replace_str(&limit->name, m->name);
	if (!req->keep_bytes)
		limit->of[QUOTA_BYTES] = m->bytes;
	if (!req->keep_files)
		limit->of[QUOTA_FILES] = m->files;
	if (req->remove ||
	    (m->kind != QUOTA_PROJECT && (limit->of[QUOTA_BYTES] | limit->of[QUOTA_FILES]) == 0))
		limit_remove(l, limit);
	ap_reply_rep(a, project, NULL);
	return 0;
}

int
apply_quota_set(struct ap *a)
{
	struct st_pool *pool = pool_of(a);
	struct st_cont *cont = cont_of(a);
	int rc;

	if (pool == NULL || (cont == NULL && a->cmd->cont.len != 0))
		return -DER_NONEXIST;
	REQ(Quota__SetReq, quota__set_req);
	rc = req->limit == NULL ? -DER_PROTO
				: limit_set(a, cont != NULL ? &cont->limits : &pool->limits, req);
	REQ_FREE();
	if (rc == 0)
		limits_changed(a->st, pool);
	return rc;
}
