/*
 * Can what objects have in common be read?
 *
 * An object with a damaged index can be replaced alone (vos_anew.c). All else in the heap serves
 * many: the list of containers, and of each its record, its usage, its intents, its trees of
 * objects, of attempts and of identities; the maps of the NVMe tier. This walks all of that. Of the
 * objects it reads only the records of those without redundancy, because every listing needs them
 * and no copy can replace them.
 */
#define LOG_FACILITY "vos"
#include "base/ids/usage.h"
#include "store/vos/dtx/vos_dtx.h"

enum { TURN_RECORDS = 1024 }; /* without a yield */

struct walk {
	struct vos_pool *pool;
	bool (*wanted)(void *arg);
	void *arg;
};

static int
object_read(struct heap *heap, const struct btree_key *key, uint64_t val)
{
	const struct vos_punches_df *punches;
	struct vos_oid oid = {0};
	struct vos_krec k;

	if (key->len != VOS_OID_KEY)
		return -DER_CSUM;
	vos_oid_decode(key->buf, &oid);
	if (vos_is_beside(&oid) || usage_replica_nr(oid.id) != 1)
		return 0;
	return vos_krec_get(heap, *(uint64_t *)heap_ptr(heap, val), VOS_KEY_OBJ, &k)
		   ?: vos_punches_get(heap, &k, &punches);
}

/* To the next record; and to it from the root, whose way has keys of its own. */
static int
step(struct heap *heap, struct btree_cursor *cur, bool of_objects, bool *moved)
{
	struct btree_key key;
	uint64_t val;
	int rc = *moved ? 0 : cur->valid ? btree_next(cur) : btree_seek(cur, BTREE_FIRST, NULL);

	if (rc != 0)
		return rc;
	*moved = true;
	rc = btree_cursor_get(cur, &key, of_objects ? &val : NULL);
	if (rc == 0 && of_objects)
		rc = object_read(heap, &key, val);
	if (rc == 0)
		rc = btree_lookup(cur->bt, &key, NULL);
	return rc == -DER_NONEXIST ? 0 : rc; /* deleted while a page came in */
}

static int co_fn
walk_tree(const struct walk *w, struct vos_cont *cont, uint64_t root_off)
{
	const bool of_objects = root_off == cont->df_off + offsetof(struct vos_cont_df, objs);
	struct btree_cursor cur;
	int rc = 0;

	btree_cursor_init(&cur, btree_at(w->pool->heap, root_off));
	for (uint64_t nr = 1; rc == 0; nr++) {
		bool moved = false;

		do
			rc = cont->dead ? -DER_NONEXIST
					: step(w->pool->heap, &cur, of_objects, &moved);
		while (heap_retry(w->pool->heap, &rc));
		if (rc == 0 && nr % TURN_RECORDS == 0) {
			co_yield();
			rc = w->wanted(w->arg) ? 0 : -DER_CANCELED;
		}
	}
	btree_cursor_fini(&cur);
	return rc == -DER_NONEXIST ? 0 : rc;
}

static int co_fn
walk_usage(const struct walk *w, struct vos_cont *cont)
{
	struct heap *heap = w->pool->heap;
	uint64_t off = cont->df->usage;
	int rc;

	do
		rc = heap_try_df(heap, off, sizeof(struct vos_usage_df)) == NULL ? HEAP_MISS : 0;
	while (heap_retry(heap, &rc));
	return rc != 0 ? rc : walk_tree(w, cont, off + offsetof(struct vos_usage_df, projects));
}

static int co_fn
walk_slots(struct vos_cont *cont)
{
	struct vos_slot_df df;
	uint64_t off = 0;
	int rc;

	do
		rc = vos_slot_next(cont->pool, cont->id, &off, &df);
	while (rc == 0 || heap_retry(cont->pool->heap, &rc));
	return rc == -DER_NONEXIST ? 0 : rc;
}

static int co_fn
walk_cont(const uuid_t uuid, void *arg)
{
	static const size_t roots[] = {offsetof(struct vos_cont_df, dtxs),
				       offsetof(struct vos_cont_df, opids),
				       offsetof(struct vos_cont_df, objs)};
	const struct walk *w = arg;
	struct vos_cont *cont;
	int rc = vos_cont_open(w->pool, uuid, &cont); /* that reads its intents */

	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	rc = walk_slots(cont);
	for (size_t i = 0; rc == 0 && i < sizeof(roots) / sizeof(roots[0]); i++)
		rc = walk_tree(w, cont, cont->df_off + roots[i]);
	if (rc == 0 && !cont->dead && cont->df->usage != 0)
		rc = walk_usage(w, cont);
	vos_cont_close(cont);
	return rc;
}

int co_fn
vos_common_check(struct vos_pool *pool, bool (*wanted)(void *arg), void *arg)
{
	struct walk w = {.pool = pool, .wanted = wanted, .arg = arg};
	struct space_frag frag;
	int rc = pool->space == NULL ? 0 : space_frag(pool->space, &frag);

	return rc != 0 ? rc : vos_cont_list(pool, walk_cont, &w);
}
