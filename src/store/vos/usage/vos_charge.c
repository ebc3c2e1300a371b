/*
 * Keeps the usage counters of a container and of its projects (vos_charge.h). If a container is
 * older than its counters, one walk counts its directory entries.
 *
 * The walk goes by object id and by the hash of the dkey, and stores its position. A change before
 * that position is counted when it happens, and any other when the walk gets there. So writers
 * never wait for the walk, and it goes on after a restart.
 */
#define LOG_FACILITY "vos"
#include "store/vos/usage/vos_charge.h"

#include "base/log.h"

enum { STEP_RECORDS = 4096, STEP_OBJECTS = 128, DESTROY_RECORDS = 256 };

static const struct btree_conf project_tree_conf = {.kind = BTREE_UINT,
						    .val_bytes = sizeof(struct vos_project_df)};

static struct vos_usage_df *
usage_of(const struct vos_tx *t)
{
	return heap_try_df(t->heap, t->cont->df->usage, sizeof(struct vos_usage_df));
}

int
vos_usage_create(struct vos_tx *t, uint64_t cont_off, bool empty)
{
	struct vos_usage_df *df;
	uint64_t off;
	int rc = heap_alloc(t->tx, sizeof(*df), 0, &off);

	if (rc != 0)
		return rc;
	df = heap_ptr(t->heap, off);
	df->counted = df->from_start = empty;
	df->omits_stand_ins = true;
	rc = btree_create(t->tx, off + offsetof(struct vos_usage_df, projects), &project_tree_conf);
	return rc != 0 ? rc
		       : heap_tx_write(t->tx, cont_off + offsetof(struct vos_cont_df, usage), &off,
				       sizeof(off));
}

int
vos_usage_destroy(struct vos_tx *t, bool *ret_done)
{
	uint64_t off = t->cont->df->usage;
	int rc;

	*ret_done = true;
	if (off == 0)
		return 0;
	rc = btree_clear(t->tx, vos_project_tree(t->heap, off), DESTROY_RECORDS, NULL, NULL,
			 ret_done);
	if (rc != 0 || !*ret_done)
		return rc;
	rc = btree_destroy(t->tx, vos_project_tree(t->heap, off));
	return rc != 0 ? rc : heap_free(t->tx, off);
}

/* --- projects --- */

/* Add a change to a counter, without going below zero. What an object had before the counters
 * existed was never added. */
static uint64_t
add(uint64_t sum, int64_t change)
{
	return change < 0 && (uint64_t)-change > sum ? 0 : sum + change;
}

int
vos_project_add(struct vos_tx *t, uint32_t project, int64_t scm, int64_t nvme, int64_t entries)
{
	struct btree tree = vos_project_tree(t->heap, t->cont->df->usage);
	struct btree_key key = btree_key_num(project);
	int64_t before = heap_tx_net_bytes(t->tx);
	const struct vos_usage_df *usage;
	struct vos_project_df df = {0};
	uint64_t off = 0;
	int rc;

	if (scm == 0 && nvme == 0 && entries == 0)
		return 0;
	usage = usage_of(t);
	rc = usage == NULL ? HEAP_MISS : btree_lookup(tree, &key, &off);
	if (rc == 0)
		memcpy(&df, heap_ptr(t->heap, off), sizeof(df));
	else if (rc != -DER_NONEXIST)
		return rc;
	df = (struct vos_project_df){
	    .scm_used = add(df.scm_used, scm),
	    .nvme_used = add(df.nvme_used, nvme),
	    .entries = add(df.count_nr == usage->count_nr ? df.entries : 0, entries),
	    .count_nr = usage->count_nr,
	};
	if (df.scm_used == 0 && df.nvme_used == 0 && df.entries == 0)
		rc = rc == 0 ? btree_delete(t->tx, tree, &key, NULL) : 0;
	else if (rc == 0)
		rc = heap_tx_write(t->tx, off, &df, sizeof(df));
	else
		rc = btree_insert(t->tx, tree, &key, &df, NULL);
	t->shared_bytes += heap_tx_net_bytes(t->tx) - before;
	vos_usage_note(t->cont, project);
	return rc;
}

/* --- entries --- */

int
vos_entry_counts(struct heap *heap, uint64_t dkey)
{
	const struct vos_punches_df *punches;
	struct vos_krec k;
	uint64_t punched;
	int rc;

	if (dkey == 0)
		return VOS_ENTRY_NO;
	rc = vos_krec_get(heap, dkey, VOS_KEY_DKEY, &k);
	if (rc != 0 || k.child == 0)
		return rc;
	if (k.punch == 0)
		return VOS_ENTRY_YES;
	rc = vos_punches_get(heap, &k, &punches);
	if (rc != 0)
		return rc;
	punched = vos_punch_newest(punches).epoch;
	if (k.upd_epoch != punched)
		return k.upd_epoch > punched ? VOS_ENTRY_YES : VOS_ENTRY_NO;
	rc = vos_dkey_visible(heap, dkey, BTREE_HASH, UINT64_MAX, (struct vos_ord){0});
	return rc > 0 ? VOS_ENTRY_BY_ORDER : rc;
}

int
vos_entry_find(struct vos_cont *cont, const struct vos_oid *oid, const struct vos_key *name)
{
	uint64_t obj, dkey;
	int rc = vos_path_find(cont, oid, name, &obj, &dkey);

	return rc != 0 ? rc : vos_entry_counts(cont->pool->heap, dkey);
}

int co_fn
vos_entry_exists(struct vos_cont *cont, const struct vos_oid *oid, const daos_key_t *dkey,
		 bool *ret_exists)
{
	struct vos_key name;
	int rc = vos_key_check(BTREE_HASH, dkey, &name);

	if (rc != 0)
		return rc;
	do {
		rc = cont->dead ? -DER_NO_HDL : vos_entry_find(cont, oid, &name);
		*ret_exists = rc > 0;
		rc = rc > 0 ? 0 : rc;
	} while (heap_retry(cont->pool->heap, &rc));
	return rc;
}

static int
entries_add(struct vos_tx *t, struct vos_usage_df *df, const struct vos_oid *oid, int64_t nr)
{
	int64_t change = nr * vos_entry_weight(oid);
	uint64_t entries = add(df->entries, vos_counts_for_container(df, oid) ? change : 0);
	uint32_t project = project_of(oid->id);
	int rc = heap_tx_write(t->tx, t->cont->df->usage + offsetof(struct vos_usage_df, entries),
			       &entries, sizeof(entries));

	vos_usage_note(t->cont, 0);
	if (vos_is_stray(t, oid))
		vos_strays_add(t->cont, project, 0, 0, change);
	if (vos_is_stray(t, oid) && !vos_counts_for_container(df, oid))
		vos_strays_add(t->cont, 0, 0, 0, -change);
	return rc != 0 || project == 0 ? rc : vos_project_add(t, project, 0, 0, change);
}

static bool
walk_has_passed(const struct vos_usage_df *df, const struct vos_oid *oid,
		const struct vos_key *name)
{
	uint8_t key[VOS_OID_KEY];
	uint64_t hash[2];
	int c;

	vos_oid_encode(oid, key);
	c = memcmp(key, df->next_obj, sizeof(key));
	if (c != 0)
		return c < 0;
	btree_hash(0, name->buf, name->len, hash);
	return hash[0] != df->next_hash[0] ? hash[0] < df->next_hash[0]
					   : hash[1] < df->next_hash[1];
}

void
vos_entries_watch(struct vos_pool *pool, vos_entry_fn fn, void *arg)
{
	pool->watch.fn = fn;
	pool->watch.arg = arg;
}

/* Note a change for the pool's watcher, which hears of it when the transaction ends. Without memory
 * the watcher misses the change. */
static void
entry_note(struct vos_entry_watch *w, const struct vos_oid *oid, int64_t nr)
{
	if (w->fn != NULL && mem_grow(&w->v, NULL, &w->cap, w->nr + 1, sizeof(*w->v)) == 0)
		w->v[w->nr++] = (struct vos_entry_note){*oid, nr * vos_entry_weight(oid)};
}

void
vos_entries_tx_end(const struct vos_tx *t, bool committed)
{
	struct vos_entry_watch *w = &t->pool->watch;

	for (uint32_t i = 0; committed && i < w->nr; i++)
		w->fn(w->arg, t->pool, t->cont->uuid, &w->v[i].oid, w->v[i].change);
	w->nr = 0;
}

int
vos_entry_changed(struct vos_tx *t, const struct vos_oid *oid, const struct vos_key *name, int was,
		  int is)
{
	struct vos_usage_df *df;

	if (was < 0 || is < 0)
		return was < 0 ? was : is;
	if ((was == VOS_ENTRY_NO) == (is == VOS_ENTRY_NO))
		return 0;
	df = usage_of(t);
	if (df == NULL)
		return HEAP_MISS;
	if (!df->counted && !walk_has_passed(df, oid, name))
		return 0;
	entry_note(&t->pool->watch, oid, is == VOS_ENTRY_NO ? -1 : 1);
	return entries_add(t, df, oid, is == VOS_ENTRY_NO ? -1 : 1);
}

static void
count_restart(struct vos_tx *t, struct vos_usage_df *df)
{
	*df = (struct vos_usage_df){.count_nr = df->count_nr + 1,
				    .from_start = df->from_start,
				    .omits_stand_ins = true,
				    .projects = df->projects};
	vos_usage_note_all(t->pool);
}

int
vos_entries_forget(struct vos_tx *t, const struct vos_oid *oid)
{
	struct vos_usage_df *df;
	int rc;

	if (!vos_has_entries(t->cont->df, oid))
		return 0;
	df = usage_of(t);
	rc = df == NULL ? HEAP_MISS : heap_tx_add(t->tx, t->cont->df->usage, sizeof(*df));
	if (rc == 0)
		count_restart(t, df);
	return rc;
}

/* --- the walk --- */

/* Count an object's entries from df->next_hash on. If *budget is 0 afterwards, the object is not
 * done, and next_hash says where to go on. */
static int
count_object(struct vos_tx *t, struct vos_usage_df *df, const struct vos_oid *oid, uint64_t obj,
	     uint32_t *budget)
{
	uint64_t hash[2], last[2] = {0}, dkey;
	struct vos_iter it;
	int64_t nr = 0;
	int rc = vos_iter_init(&it, t->heap, obj, VOS_KEY_OBJ, BTREE_HASH);

	if (rc == 0)
		rc = vos_iter_seek_hash(&it, df->next_hash);
	while (rc == 0 && (rc = vos_iter_get(&it, NULL, hash, &dkey)) == 0) {
		/* Keys with one hash stay together. */
		if (*budget == 1 && memcmp(hash, last, sizeof(hash)) != 0) {
			memcpy(df->next_hash, hash, sizeof(hash));
			*budget = 0;
			break;
		}
		memcpy(last, hash, sizeof(hash));
		*budget -= *budget > 1;
		rc = vos_entry_counts(t->heap, dkey);
		nr += rc > 0;
		if (rc >= 0)
			rc = vos_iter_next(&it);
	}
	vos_iter_fini(&it);
	/* The repair of a corrupt object starts the count over. */
	if (rc != 0 && rc != -DER_NONEXIST && rc != -DER_CSUM)
		return rc;
	return nr == 0 ? 0 : entries_add(t, df, oid, nr);
}

static int
count_objects(struct vos_tx *t, struct vos_usage_df *df, struct btree_cursor *cur)
{
	struct btree_key key = btree_key_buf(df->next_obj, sizeof(df->next_obj));
	uint32_t budget = STEP_RECORDS;
	int rc = btree_seek(cur, BTREE_GE, &key);

	for (uint32_t nr = 0; rc == 0; nr++) {
		struct vos_oid oid;
		uint64_t val;

		rc = btree_cursor_get(cur, &key, &val);
		if (rc != 0 || key.len != VOS_OID_KEY)
			return rc != 0 ? rc : -DER_CSUM;
		vos_oid_decode(key.buf, &oid);
		if (daos_obj_id2type(oid.id) != DAOS_OT_MULTI_HASHED)
			return -DER_NONEXIST; /* objects of that type come first, so all are done */
		if (memcmp(df->next_obj, key.buf, VOS_OID_KEY) != 0) {
			memcpy(df->next_obj, key.buf, VOS_OID_KEY);
			memset(df->next_hash, 0, sizeof(df->next_hash));
		}
		if (nr == STEP_OBJECTS)
			return 0;
		if (vos_has_entries(t->cont->df, &oid))
			rc =
			    count_object(t, df, &oid, *(uint64_t *)heap_ptr(t->heap, val), &budget);
		if (rc != 0 || budget == 0)
			return rc;
		rc = btree_next(cur);
	}
	return rc;
}

static int
count_tx(struct vos_tx *t, void *arg)
{
	struct btree objs = btree_at(t->heap, t->cont->df_off + offsetof(struct vos_cont_df, objs));
	struct btree_cursor cur;
	struct vos_usage_df *df;
	bool *more = arg, empty;
	int rc = 0;

	if (t->cont->df->usage == 0) {
		rc = btree_is_empty(objs, &empty);
		if (rc == 0)
			rc = vos_usage_create(t, t->cont->df_off, empty);
	}
	if (rc != 0)
		return rc;
	df = usage_of(t);
	rc = df == NULL ? HEAP_MISS : heap_tx_add(t->tx, t->cont->df->usage, sizeof(*df));
	if (rc != 0)
		return rc;
	if (!df->omits_stand_ins)
		count_restart(t, df);
	btree_cursor_init(&cur, objs);
	if (!df->counted)
		rc = count_objects(t, df, &cur);
	btree_cursor_fini(&cur);
	if (rc == -DER_NONEXIST) {
		df->counted = true;
		rc = 0;
	}
	*more = !df->counted;
	vos_usage_note(t->cont, 0);
	return rc;
}

int co_fn
vos_usage_count(struct vos_pool *pool, const uuid_t uuid, bool *ret_more)
{
	struct vos_tx_args args = {.pool = pool,
				   .flags = HEAP_RESV_RECLAIM,
				   .trim = true,
				   .fn = count_tx,
				   .arg = ret_more};
	int rc = vos_pool_index_changes(pool);

	if (rc == 0)
		rc = vos_cont_open(pool, uuid, &args.cont);
	if (rc != 0)
		return rc;
	rc = vos_tx_run(&args);
	vos_cont_close(args.cont);
	return rc;
}
