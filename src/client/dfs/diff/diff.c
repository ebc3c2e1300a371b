/*
 * The changes of a tree between two snapshots.
 *
 * 1. The servers report the objects that differ, and for directories the names.
 * 2. Those entries, and the inodes of hard links, are read in both snapshots. An id that has lost
 *    one name and gained another was renamed.
 * 3. An object does not know its name, so the new tree is searched, level by level, until all that
 *    were reported are found. The servers send only directories and the entries that are sought.
 *    A name that the servers have not reported is the same in both trees.
 * 4. A directory that has left or entered the tree is listed whole, because its own entries need
 *    not have changed.
 *
 * Requests run as coroutines of one thread, so the graph needs no lock.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "base/compare.h"
#include "base/hash.h"
#include "client/dfs/attr/ctime.h"
#include "client/dfs/attr/permit.h"
#include "client/dfs/diff/graph.h"
#include "client/dfs/inode/guard.h"
#include "client/dfs/core/superblock.h"
#include "client/dfs/find/filtered.h"
#include "client/object/whole/diff.h"

enum { LANES = 32 };

enum purpose { SEARCH, LIST_OLD, LIST_NEW };

struct differ {
	struct graph g;
	uint64_t entry_nr; /* the entries read so far */

	struct pointers queue; /* the directories to walk */
	enum purpose purpose;
	uint32_t walk;               /* the number of the current walk */
	struct entry_filter *filter; /* of the walk */
	daos_obj_id_t sought[FILTER_IDS_MAX];
	uint32_t sought_nr; /* 0 if the walk reads all entries */
};

/* What one coroutine reads into. */
struct lane {
	struct differ *d;
	union {
		uint8_t body[DFS_SMALL_MAX];
		struct filtered page;
	};
};

/* A part of an array of pointers, and what is done to each. */
struct work {
	struct differ *d;
	const struct pointers *items;
	uint64_t next, end;
	int (*fn)(struct lane *lane, void *item);
	int rc;
};

static int
work_lane(void *arg, uint32_t unused)
{
	struct work *w = arg;
	struct lane *lane = malloc(sizeof(*lane));
	int rc = lane == NULL ? ENOMEM : 0;

	if (lane != NULL)
		lane->d = w->d;
	while (rc == 0 && w->rc == 0 && w->next < w->end)
		rc = w->fn(lane, w->items->v[w->next++]);
	free(lane);
	if (w->rc == 0)
		w->rc = rc;
	return 0;
}

static int
work_run(struct work w)
{
	int rc = w.next < w.end ? together(min(w.end - w.next, LANES), work_lane, &w) : 0;

	return rc != 0 ? rc : w.rc;
}

static int
tell(struct differ *d, uint32_t entry_nr)
{
	const struct dfs_diff *diff = d->g.diff;

	d->entry_nr += entry_nr;
	return diff->tell != NULL ? diff->tell(diff->arg, d->entry_nr) : 0;
}

static int
diff_errno(int der)
{
	if (der == -DER_NOTSUPPORTED)
		return ENOTSUP;
	return der == -DER_TX_RESTART ? ESTALE : daos_der2errno(der);
}

/* --- 1. what the servers report --- */

static int
name_reported(struct graph *g, struct node *dir, const daos_key_t *dkey)
{
	char text[DFS_MAX_NAME + 1];

	if (dkey == NULL)
		return -DER_PROTO;
	if (dkey->iov_len > DFS_MAX_NAME)
		return 0;
	memcpy(text, dkey->iov_buf, dkey->iov_len);
	text[dkey->iov_len] = '\0';
	return name_check(text, NULL) != 0 || name_get(g, dir, text) != NULL ? 0 : -DER_NOMEM;
}

static int
difference_take(const struct dc_difference *found, void *arg)
{
	const enum daos_otype_t type = daos_obj_id2type(found->oid);
	struct graph *g = arg;
	struct node *node;

	if (same_oid(found->oid, g->dfs[NEW]->super_oid) || is_orphan_object(found->oid) ||
	    type == DAOS_OT_OIT || type == DAOS_OT_OIT_V2)
		return 0;
	node = node_get(g, dir_of_header(found->oid), true);
	if (node == NULL)
		return -DER_NOMEM;
	node->touched = true;
	if (type == DAOS_OT_DKEY_LEXICAL || oid_is_dir_header(found->oid)) {
		node->in_side = true;
		return 0;
	}
	if (type != DAOS_OT_MULTI_HASHED) {
		node->written |= !found->only_parity;
		node->marked |= (found->oid.hi & OID_FMT_PLACEMENT_MARK) != 0;
		return 0;
	}
	node->oid = found->oid;
	node->type = S_IFDIR;
	return name_reported(g, node, found->dkey);
}

/* --- 2. entries --- */

static struct digest
digest_of(const struct dfs_entry *e, const uint8_t *body)
{
	const bool has_body = S_ISLNK(e->mode) || (e->flags & E_SMALL) != 0;
	const uint64_t attrs[] = {e->mode,          e->uid,     e->gid,
				  e->nlink,         e->obj_hlc, e->mtime.tv_sec,
				  e->mtime.tv_nsec, e->oclass,  e->chunk_size};
	const uint64_t shape = hash_combine(S_ISDIR(e->mode) ? 0 : e->chunk_size, has_body) +
			       e->array_hi + (e->flags & E_DENSE) + /* it may hide data */
			       ((e->flags & E_MIGRATED) != 0 ? hash_u64(e->array_lo) : 0);

	return (struct digest){
	    .data = hash_bytes(body, has_body ? min(e->body_len, DFS_SMALL_MAX) : 0, shape),
	    .attrs = hash_bytes(attrs, sizeof(attrs), 0),
	    .ctime = ns_of_time(e->ctime),
	};
}

/* Get the node of an entry, or NULL if there is no memory. */
static struct node *
node_of_entry(struct graph *g, const struct dfs_entry *e)
{
	struct node *node = node_get(g, e->oid, true);

	if (node != NULL) {
		node->oid = e->oid;
		node->type = e->mode & S_IFMT;
		node->in_side |= (e->flags & E_LINK) != 0;
	}
	return node;
}

/* Read an entry and make its digest. That includes the attribute of the S3 gateway, which changes
 * the tags of an object without a trace in its inode. */
static int
digest_read(struct lane *lane, struct slot slot, struct dfs_entry *ret_e, struct digest *ret)
{
	struct value s3 = {.akey = XATTR_PREFIX DFS_S3_XATTR};
	int rc = entry_read(slot, DAOS_TX_NONE, &(struct entry_more){.body = lane->body}, ret_e);

	if (rc != 0)
		return rc;
	*ret = digest_of(ret_e, lane->body);
	if ((ret_e->flags & E_XATTRS) != 0)
		rc = entry_value_read(slot, DAOS_TX_NONE, &s3);
	if (rc == 0 && s3.len > 0)
		ret->attrs = hash_bytes(s3.buf, s3.len, ret->attrs);
	free(s3.buf);
	return rc;
}

static int
slot_read(struct lane *lane, enum age age, daos_obj_id_t oid, const char *key,
	  struct dfs_entry *ret_e, struct digest *ret)
{
	dfs_t *dfs = lane->d->g.dfs[age];
	struct dfs_inode *dir;
	int rc = inode_get(dfs, oid, S_IFDIR, &dir);

	if (rc != 0)
		return rc;
	rc = digest_read(lane, slot_in(dir, key), ret_e, ret);
	inode_put(dfs, dir);
	return rc;
}

/* Replace the id of an extension by that of its base. The servers may have reported the names of a
 * directory under the id of its extension. */
static int
base_find(struct lane *lane, void *item)
{
	struct node *node = item;
	const daos_obj_id_t base = dir_with_groups(node->oid, 1);

	for (enum age age = OLD; age < AGES && S_ISDIR(node->type) && !same_oid(node->oid, base);
	     age++) {
		daos_obj_id_t extension;
		int rc = dir_extension_read(lane->d->g.dfs[age], base, &extension);

		if (rc != 0)
			return rc;
		if (!daos_obj_id_is_nil(extension))
			node->oid = base;
	}
	return 0;
}

static int
reported_read(struct lane *lane, void *item)
{
	struct graph *g = &lane->d->g;
	struct name *name = item;

	for (enum age age = OLD; age < AGES; age++) {
		struct dfs_entry e;
		struct node *node;
		struct digest digest;
		int rc = slot_read(lane, age, name->dir->oid, name->text, &e, &digest);

		if (rc == ENOENT)
			continue;
		if (rc != 0)
			return rc;
		node = node_of_entry(g, &e);
		if (node == NULL)
			return ENOMEM;
		if ((e.flags & E_LINK) == 0)
			node->digest[age] = digest;
		name_bind(g, name, age, node);
	}
	return tell(lane->d, 1);
}

/* What has happened to the array of a migrated file counts for that file. */
static int
owner_read(struct lane *lane, void *item)
{
	struct graph *g = &lane->d->g;
	struct node *array = item, *owner;
	struct dfs_entry e;
	struct place p;
	int rc;

	if (!array->marked || array->type != 0)
		return 0;
	rc = place_side_key(g->dfs[NEW], array->oid, OWNER_DKEY, &p);
	if (rc == 0)
		rc = entry_fetch(p.slot, DAOS_TX_NONE, NULL, &e);
	place_put(g->dfs[NEW], &p);
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	owner = node_get(g, e.oid, true);
	if (owner == NULL)
		return ENOMEM;
	owner->touched = true;
	owner->written |= array->written;
	array->touched = false;
	return 0;
}

static int
side_read(struct lane *lane, void *item)
{
	const struct graph *g = &lane->d->g;
	struct node *node = item;

	if (!node->in_side || node->side_read || S_ISDIR(node->type))
		return 0;
	node->side_read = true;
	for (enum age age = OLD; age < AGES; age++) {
		struct dfs_entry e;
		struct digest digest;
		struct place side;
		int rc = place_side(g->dfs[age], node->oid, &side);

		if (rc != 0)
			return rc;
		rc = digest_read(lane, side.slot, &e, &digest);
		place_put(g->dfs[age], &side);
		if (rc != 0 && rc != ENOENT)
			return rc;
		if (rc != 0 || (e.flags & (E_LINK | E_FORWARD)) != 0)
			continue;
		node->digest[age] = digest;
		node->nlink = age == NEW ? e.nlink : 0;
	}
	return tell(lane->d, 1);
}

/* --- 3. and 4. walks --- */

static int
dir_queue(struct differ *d, struct node *dir)
{
	if (dir == NULL || !S_ISDIR(dir->type) || dir->walk == d->walk)
		return 0;
	if (d->purpose != SEARCH) {
		if ((d->purpose == LIST_OLD ? dir->listed_old : dir->listed_new) ||
		    !dir_in_tree(&d->g, dir, d->purpose == LIST_OLD ? OLD : NEW) ||
		    dir_survives(&d->g, dir))
			return 0;
		dir->listed_old |= d->purpose == LIST_OLD;
		dir->listed_new |= d->purpose == LIST_NEW;
	}
	dir->walk = d->walk;
	return pointers_add(&d->queue, dir);
}

static int
entry_meet(struct differ *d, struct node *dir, const char *text, const struct dfs_entry *e)
{
	struct graph *g = &d->g;
	struct node *node;
	struct name *name;

	if (d->purpose == SEARCH && !S_ISDIR(e->mode) && node_get(g, e->oid, false) == NULL)
		return 0;
	if (name_check(text, NULL) != 0)
		return 0;
	node = node_of_entry(g, e);
	name = node != NULL ? name_get(g, dir, text) : NULL;
	if (name == NULL)
		return ENOMEM;
	if (name->node[OLD] == NULL && name->node[NEW] == NULL) {
		name_bind(g, name, OLD, node);
		name_bind(g, name, NEW, node);
	}
	return dir_queue(d, node);
}

static bool
walk_is_over(const struct differ *d)
{
	return d->purpose == SEARCH && d->g.lacks_nr == 0;
}

static int
dir_walk(struct lane *lane, void *item)
{
	struct differ *d = lane->d;
	dfs_t *dfs = d->g.dfs[d->purpose == LIST_OLD ? OLD : NEW];
	daos_anchor_t anchor = {0};
	struct node *dir = item;
	struct filtered *page = &lane->page;
	struct dfs_inode *inode;
	int rc;

	if (walk_is_over(d))
		return 0;
	rc = inode_get(dfs, dir->oid, S_IFDIR, &inode);
	if (rc != 0)
		return rc;
	rc = may_access(dfs, inode, R_OK);
	while (rc == 0 && !walk_is_over(d) && !daos_anchor_is_eof(&anchor)) {
		rc = filtered_read(dfs, inode, d->filter, &anchor, FILTERED_MAX, page);
		for (uint32_t i = 0; rc == 0 && i < page->nr; i++)
			rc = entry_meet(d, dir, page->names[i], &page->entries[i]);
		if (rc == 0)
			rc = tell(d, (uint32_t)page->scanned_nr);
	}
	inode_put(dfs, inode);
	return rc;
}

static void
walk_begin(struct differ *d, enum purpose purpose)
{
	d->purpose = purpose;
	d->walk++;
	d->queue.nr = 0;
}

/* Make the filter of a walk. A search for too many nodes reads all entries. */
static int
walk_filter_create(struct differ *d)
{
	const struct graph *g = &d->g;

	d->sought_nr = 0;
	if (d->purpose != SEARCH || g->lacks_nr > FILTER_IDS_MAX)
		return entry_filter_create(NULL, true, &d->filter);
	for (uint64_t i = 0; i < g->nodes.nr; i++) {
		const struct node *node = g->nodes.v[i];

		if (node->lacks_nr > 0)
			d->sought[d->sought_nr++] = node->oid;
	}
	return entry_filter_of_ids(d->sought, d->sought_nr, &d->filter);
}

/* How many ids one mount has given out from the first to the second, or UINT32_MAX. */
static uint32_t
ids_between(daos_obj_id_t first, daos_obj_id_t second)
{
	const uint32_t step_inverse = 1552434753u; /* of the step of daos_obj_oid_cycle() */

	return first.lo == second.lo ? (uint32_t)(second.hi - first.hi) * step_inverse : UINT32_MAX;
}

static int
distance_cmp(const void *a, const void *b)
{
	const struct node *x = *(void *const *)a, *y = *(void *const *)b;

	return (x->distance > y->distance) - (x->distance < y->distance);
}

/* Sort the directories of one level for a search. A file is often in a directory that its creator
 * made shortly before, so those come first. */
static void
level_sort(const struct differ *d, void **dirs, uint64_t nr)
{
	for (uint64_t i = 0; i < nr; i++) {
		struct node *dir = dirs[i];

		dir->distance = UINT32_MAX;
		for (uint32_t k = 0; k < d->sought_nr; k++)
			dir->distance = min(dir->distance, ids_between(dir->oid, d->sought[k]));
	}
	qsort(dirs, nr, sizeof(*dirs), distance_cmp);
}

static int
walk_run(struct differ *d)
{
	struct work level = {.d = d, .items = &d->queue, .fn = dir_walk};
	int rc;

	if (walk_is_over(d))
		return 0;
	rc = walk_filter_create(d);
	if (rc != 0)
		return rc;
	for (; rc == 0 && level.next < d->queue.nr && !walk_is_over(d); level.next = level.end) {
		level.end = d->queue.nr;
		level_sort(d, d->queue.v + level.next, level.end - level.next);
		rc = work_run(level);
	}
	entry_filter_destroy(d->filter);
	return rc;
}

/* How many new names of a node the search has to find. One that has lost its only name needs
 * none. */
static uint32_t
names_needed(const struct graph *g, const struct node *node)
{
	if (node->nlink > 0)
		return node->nlink;
	return node->touched && node != g->top && node->names[OLD] == NULL;
}

/* Search the new tree for the names that nodes lack. The nodes before `first` are skipped, because
 * the whole tree has been searched for them already. */
static int
search(struct differ *d, uint64_t first)
{
	struct graph *g = &d->g;
	int rc = work_run(
	    (struct work){.d = d, .items = &g->nodes, .end = g->nodes.nr, .fn = side_read});

	g->lacks_nr = 0;
	for (uint64_t i = 0; i < g->nodes.nr; i++) {
		struct node *node = g->nodes.v[i];
		const uint32_t needed = i >= first ? names_needed(g, node) : 0;

		node->lacks_nr = needed > node->name_nr ? needed - node->name_nr : 0;
		g->lacks_nr += node->lacks_nr;
	}
	walk_begin(d, SEARCH);
	if (rc == 0)
		rc = dir_queue(d, g->top);
	return rc != 0 ? rc : walk_run(d);
}

/* List the directories that have left or entered the tree. A listing can show that further
 * directories were in the tree, so this repeats. */
static int
strays_list(struct differ *d, enum purpose purpose)
{
	int rc = 0;

	do {
		walk_begin(d, purpose);
		for (uint64_t i = 0; rc == 0 && i < d->g.nodes.nr; i++)
			rc = dir_queue(d, d->g.nodes.v[i]);
		if (rc == 0)
			rc = walk_run(d);
	} while (rc == 0 && d->queue.nr > 0);
	return rc;
}

static int
graph_build(struct differ *d)
{
	struct graph *g = &d->g;
	const struct dfs_entry tops[AGES] = {inode_entry(g->diff->old_top->inode),
					     inode_entry(g->diff->new_top->inode)};
	const struct dc_diff ask = {.lo = g->dfs[OLD]->epoch,
				    .hi = g->dfs[NEW]->epoch,
				    .key_types = 1 << DAOS_OT_MULTI_HASHED,
				    .fn = difference_take,
				    .arg = g};
	uint64_t searched_nr;
	int rc;

	g->top = node_of_entry(g, &tops[NEW]);
	if (g->top == NULL)
		return ENOMEM;
	for (enum age age = OLD; age < AGES; age++)
		g->top->digest[age] = digest_of(&tops[age], (const uint8_t *)"");
	if (ask.lo == ask.hi)
		return 0;
	rc = diff_errno(dc_cont_diff(g->dfs[NEW]->coh, &ask));
	if (rc == 0)
		rc = work_run(
		    (struct work){.d = d, .items = &g->nodes, .end = g->nodes.nr, .fn = base_find});
	if (rc == 0)
		rc = work_run((struct work){
		    .d = d, .items = &g->names, .end = g->names.nr, .fn = reported_read});
	if (rc == 0)
		rc = work_run((struct work){
		    .d = d, .items = &g->nodes, .end = g->nodes.nr, .fn = owner_read});
	if (rc == 0)
		rc = search(d, 0);
	searched_nr = g->lacks_nr > 0 ? g->nodes.nr : 0;
	if (rc == 0)
		rc = strays_list(d, LIST_OLD);
	if (rc == 0)
		rc = strays_list(d, LIST_NEW);
	/* Files that were met on the way may have further names. */
	return rc != 0 ? rc : search(d, searched_nr);
}

int
dfs_diff(struct dfs_diff *diff)
{
	struct differ d = {.g = {.diff = diff, .dfs = {diff->old_top->dfs, diff->new_top->dfs}}};
	int rc;

	if (!same_oid(diff->old_top->oid, diff->new_top->oid))
		return EXDEV;
	htable_init(&d.g.node_table);
	htable_init(&d.g.name_table);
	rc = graph_build(&d);
	if (rc == 0)
		rc = graph_changes(&d.g);
	free(d.queue.v);
	graph_fini(&d.g);
	return rc == ERESTART ? ESTALE : rc;
}

/* --- the bytes of one file --- */

struct ranges {
	uint64_t chunk_bytes, size;
	daos_range_t *v;
	uint64_t nr, room;
};

static void
ranges_merge(struct ranges *r)
{
	uint64_t last = 0;

	if (r->nr == 0)
		return;
	qsort(r->v, r->nr, sizeof(*r->v), compare_u64);
	for (uint64_t i = 1; i < r->nr; i++) {
		daos_range_t *kept = &r->v[last];

		if (r->v[i].rg_idx > kept->rg_idx + kept->rg_len)
			r->v[++last] = r->v[i];
		else
			kept->rg_len =
			    max(kept->rg_len, r->v[i].rg_idx + r->v[i].rg_len - kept->rg_idx);
	}
	r->nr = last + 1;
}

static int
range_add(struct ranges *r, uint64_t chunk, daos_recx_t recx)
{
	const uint64_t base = chunk * r->chunk_bytes;
	const uint64_t end = min(recx.rx_idx + recx.rx_nr, min(r->chunk_bytes, r->size - base));

	if (recx.rx_idx >= end)
		return 0;
	if (r->nr == r->room) {
		daos_range_t *v;

		ranges_merge(r);
		v = reallocarray(r->v, r->nr * 2 + 64, sizeof(*v));
		if (v == NULL)
			return -DER_NOMEM;
		r->v = v;
		r->room = r->nr * 2 + 64;
	}
	r->v[r->nr++] = (daos_range_t){.rg_idx = base + recx.rx_idx, .rg_len = end - recx.rx_idx};
	return 0;
}

/* The dkey of a chunk is its number, counted from 1. */
static int
chunk_take(const struct dc_difference *found, void *arg)
{
	struct ranges *r = arg;
	uint64_t number = 0;
	int rc = 0;

	if (found->dkey != NULL && found->dkey->iov_len == sizeof(number))
		memcpy(&number, found->dkey->iov_buf, sizeof(number));
	if (number == 0)
		return -DER_NOTSUPPORTED;
	if (r->size == 0 || number - 1 > (r->size - 1) / r->chunk_bytes)
		return 0;
	if (found->recx_nr == 0)
		return range_add(r, number - 1, (daos_recx_t){.rx_nr = r->chunk_bytes});
	for (uint32_t i = 0; rc == 0 && i < found->recx_nr; i++)
		rc = range_add(r, number - 1, found->recxs[i]);
	return rc;
}

int
dfs_diff_ranges(dfs_obj_t *old_file, dfs_obj_t *new_file, daos_size_t size,
		daos_range_t **ret_ranges, uint64_t *ret_nr)
{
	const struct dfs_entry was = inode_entry(old_file->inode),
			       is = inode_entry(new_file->inode);
	struct ranges r = {.chunk_bytes = chunk_for_new(new_file->dfs, NULL, is.chunk_size),
			   .size = size};
	const struct dc_diff ask = {.lo = old_file->dfs->epoch,
				    .hi = new_file->dfs->epoch,
				    .oid = entry_array(&is),
				    .fn = chunk_take,
				    .arg = &r};
	int rc;

	if (!same_oid(entry_array(&was), entry_array(&is)) ||
	    ((was.flags | is.flags) & E_SMALL) != 0 || (was.flags & E_DENSE) != 0 ||
	    r.chunk_bytes != chunk_for_new(old_file->dfs, NULL, was.chunk_size))
		return ENOTSUP;
	rc = diff_errno(dc_cont_diff(new_file->dfs->coh, &ask));
	if (rc != 0) {
		free(r.v);
		return rc;
	}
	ranges_merge(&r);
	*ret_ranges = r.v;
	*ret_nr = r.nr;
	return 0;
}
