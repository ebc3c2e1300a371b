/* Reading the usage counters, and remembering which of them have changed. */
#include "store/vos/usage/vos_charge.h"

enum { NOTES_MAX = 16384 }; /* beyond that the reader lists everything */

struct vos_usage_note {
	uuid_t cont;
	uint32_t project;
};

void
vos_usage_note_all(struct vos_pool *pool)
{
	pool->notes.complete = false;
	if (pool->notes.changed != NULL)
		atomic_store(pool->notes.changed, true);
}

void
vos_usage_note(struct vos_cont *cont, uint32_t project)
{
	struct vos_usage_notes *n = &cont->pool->notes;
	uint64_t *seen = &cont->noted[project == 0 ? 0 : 1 + project % (VOS_NOTED_NR - 1)];
	uint64_t mark = n->read_nr * (PROJECT_MAX + 1ull) + project;

	if (*seen == mark || !n->complete)
		return;
	*seen = mark;
	if (n->nr == NOTES_MAX || mem_grow(&n->v, NULL, &n->cap, n->nr + 1, sizeof(*n->v)) != 0) {
		vos_usage_note_all(cont->pool);
		return;
	}
	memcpy(n->v[n->nr].cont, cont->df->uuid, sizeof(uuid_t));
	n->v[n->nr++].project = project;
	atomic_store(n->changed, true);
}

/* Read the usage of the first project from *project on, and set *project to its number. With 0,
 * read that of the whole container. -DER_NONEXIST: there is none. */
static int
usage_read(struct vos_pool *pool, const uuid_t uuid, uint32_t *project, struct vos_usage *ret)
{
	const struct vos_usage_df *usage = NULL;
	const struct vos_project_df *p;
	const struct vos_cont_df *df;
	struct btree_key key = btree_key_num(*project);
	struct btree_cursor cur;
	uint64_t off;
	int rc = vos_cont_find(pool, uuid, &off);

	if (rc != 0)
		return rc;
	df = heap_ptr(pool->heap, off);
	if (df->usage != 0 && (usage = heap_try_df(pool->heap, df->usage, sizeof(*usage))) == NULL)
		return HEAP_MISS;
	if (*project == 0) {
		*ret = (struct vos_usage){df->scm_used, df->nvme_used,
					  usage != NULL ? usage->entries : 0,
					  usage == NULL || !usage->counted};
		return 0;
	}
	if (usage == NULL)
		return -DER_NONEXIST;
	btree_cursor_init(&cur, vos_project_tree(pool->heap, df->usage));
	rc = btree_seek(&cur, BTREE_GE, &key);
	if (rc == 0)
		rc = btree_cursor_get(&cur, &key, &off);
	btree_cursor_fini(&cur);
	if (rc != 0 || key.num < *project || key.num > PROJECT_MAX)
		return rc != 0 ? rc : -DER_CSUM;
	p = heap_ptr(pool->heap, off);
	*project = (uint32_t)key.num;
	*ret = (struct vos_usage){p->scm_used, p->nvme_used,
				  p->count_nr == usage->count_nr ? p->entries : 0,
				  *project >= USER_PROJECT_MIN && !usage->omits_stand_ins};
	return 0;
}

static int co_fn
usage_get(struct vos_pool *pool, const uuid_t uuid, uint32_t *project, struct vos_usage *ret)
{
	int rc;

	do
		rc = usage_read(pool, uuid, project, ret);
	while (heap_retry(pool->heap, &rc));
	if (rc == 0)
		vos_strays_deduct(pool, uuid, *project, ret);
	return rc;
}

struct listing {
	struct vos_pool *pool;
	vos_usage_fn fn;
	void *arg;
};

static int co_fn
list_cont(const uuid_t uuid, void *arg)
{
	const struct listing *l = arg;
	struct vos_usage usage;
	int rc = 0;

	for (uint32_t project = 0; rc == 0; project++) {
		rc = usage_get(l->pool, uuid, &project, &usage);
		if (rc != 0)
			return rc == -DER_NONEXIST || rc == -DER_CSUM ? 0 : rc;
		rc = l->fn(uuid, project, &usage, l->arg);
	}
	return rc;
}

int co_fn
vos_usage_list(struct vos_pool *pool, vos_usage_fn fn, void *arg)
{
	return vos_cont_list(pool, list_cont, &(struct listing){pool, fn, arg});
}

int co_fn
vos_usage_changes(struct vos_pool *pool, _Atomic bool *changed, vos_usage_fn fn, void *arg)
{
	struct vos_usage_notes n = pool->notes;
	int rc = n.complete ? 0 : -DER_STALE;

	pool->notes = (struct vos_usage_notes){
	    .changed = changed, .read_nr = n.read_nr + 1, .complete = true};
	for (uint32_t i = 0; rc == 0 && i < n.nr; i++) {
		uint32_t project = n.v[i].project;
		struct vos_usage usage;

		rc = usage_get(pool, n.v[i].cont, &project, &usage);
		if (rc == -DER_NONEXIST || (rc == 0 && project != n.v[i].project))
			rc = fn(n.v[i].cont, n.v[i].project, &(struct vos_usage){0}, arg);
		else if (rc == 0)
			rc = fn(n.v[i].cont, project, &usage, arg);
	}
	free(n.v);
	return rc;
}
