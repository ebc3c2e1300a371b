/*
 * Sending the files, links and special files that have changed between a backup's two snapshots.
 * Threads take them in batches, like the pages of a directory in tree.c. One coroutine handles all
 * names of a file with hard links.
 *
 * Only what differs is sent if the base's manifest has the file and the destination's copy has that
 * size and time.
 */
#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "mover/backup/backup.h"

/* Changes that belong to one file. */
struct file_changes {
	const struct dfs_change **names;
	uint32_t nr;
	bool is_large; /* it waits until it can have all lanes */
};

struct sender {
	struct backup *b;
	const struct dfs_change **names;
	uint64_t name_nr;
	struct file_changes *groups;
	uint64_t group_nr, batch_nr;
	_Atomic uint64_t next;
};

struct worker {
	struct sender *sender;
	uint8_t *buf;
	struct file_changes *batch;
	struct cursor cursors[FS_LANE_NR];
};

/* The older version of a file, in the old snapshot and in the destination. */
struct older {
	struct fs_node src_dir, dst_dir;
	struct fs_patch patch;
	daos_range_t *ranges;
	uint64_t sum; /* first that of the older version, then that of the file */
};

static daos_range_t
blocks_of(uint64_t off, uint64_t end)
{
	off -= off % FS_SUM_BYTES;
	return (daos_range_t){.rg_idx = off, .rg_len = roundup(end, FS_SUM_BYTES) - off};
}

/* Update the checksum of the older version: subtract the old contents of the blocks that differ,
 * and add the new ones. */
static int
sum_patch(struct older *o, const struct copy_item *item, const struct fs_node *was,
	  const struct fs_node *is)
{
	const uint64_t size = (uint64_t)item->entry->st.st_size, common = MIN(size, o->patch.size);
	daos_range_t *v = calloc(o->patch.range_nr + 1, sizeof(*v));
	struct fs_patch blocks = {.ranges = v};
	uint64_t lost = 0, gained = 0;
	int rc;

	if (v == NULL)
		return ENOMEM;
	for (uint64_t i = 0; i < o->patch.range_nr && o->ranges[i].rg_idx < common; i++)
		v[blocks.range_nr++] =
		    blocks_of(o->ranges[i].rg_idx, o->ranges[i].rg_idx + o->ranges[i].rg_len);
	if (size != o->patch.size)
		v[blocks.range_nr++] = blocks_of(common, MAX(size, o->patch.size));
	rc = data_sum(item, was, o->patch.size, &blocks, &lost);
	if (rc == 0)
		rc = data_sum(item, is, size, &blocks, &gained);
	o->sum += gained - lost;
	free(v);
	return rc;
}

static int
ranges_get(struct older *o, const struct copy_item *item, const char *old_name)
{
	const uint64_t size = (uint64_t)item->entry->st.st_size;
	scoped_node was = {0}, is = {0};
	int rc = fs_open(&o->src_dir, old_name, O_RDONLY, &was);

	if (rc == 0)
		rc = fs_open(&item->dir->src, item->entry->name, O_RDONLY, &is);
	if (rc == 0)
		rc = dfs_diff_ranges(was.obj, is.obj, size, &o->ranges, &o->patch.range_nr);
	if (rc == 0)
		rc = o->patch.range_nr == 1 && o->ranges[0].rg_len == size
			 ? ENOTSUP
			 : sum_patch(o, item, &was, &is);
	o->patch.ranges = o->ranges;
	return rc;
}

/* Has this run already stored another file under the old key? That can happen in a destination
 * without renames. The inode number alone does not tell, because an object that the run has not
 * stored can have any number, such as one of a lost container. */
static bool
key_is_reused(const struct backup *b, const struct dfs_change *c, const struct stat *was,
	      const struct stat *there)
{
	struct stat is;
	int rc = c->kind == DFS_STAYED ? ENOENT : fs_stat_below(&b->new_top, c->old_path, &is);

	return rc != 0 ? !is_absence(rc) : is.st_ino == there->st_ino && !fs_same_inode(&is, was);
}

/* Find the older version of a file in the destination, and the ranges that differ. After any error
 * the file is copied whole, which meets the error again if it matters. */
static int
older_find(const struct backup *b, const struct dfs_change *c, const struct copy_item *item,
	   struct older *o)
{
	const char *old_name = path_name(c->old_path);
	const size_t dir_len = (size_t)(old_name - c->old_path);
	struct stat was, there;
	int rc = fs_open_below(&b->old_top, c->old_path, dir_len, &o->src_dir);

	o->patch = (struct fs_patch){.dir = &item->dir->dst, .name = item->dst_name};
	if (rc == 0 && !backup_renames(b)) {
		o->patch = (struct fs_patch){.dir = &o->dst_dir, .name = old_name};
		rc = fs_open_below(&b->dst_top, c->old_path, dir_len, &o->dst_dir);
	}
	if (rc == 0)
		rc = fs_stat(&o->src_dir, old_name, &was);
	if (rc == 0)
		rc = fs_stat(o->patch.dir, o->patch.name, &there);
	if (rc != 0)
		return rc;
	if (!looks_copied(&b->dst.fs, &was, &there) ||
	    (!backup_renames(b) && key_is_reused(b, c, &was, &there)))
		return ESTALE;
	/* The copy that a mount has kept can be older than the base, and its other names must not
	 * change with this one. */
	if ((b->old_manifest != NULL && covered_before(b->old_manifest, c->old_path)) ||
	    (c->data && there.st_nlink > 1 && b->src.mounts.nr > 0 && fs_is_container(&b->dst.fs)))
		return ESTALE;
	o->patch.ino = there.st_ino;
	o->patch.size = (uint64_t)was.st_size;
	if (c->data)
		return ranges_get(o, item, old_name);
	return was.st_size == item->entry->st.st_size ? 0 : ESTALE;
}

static bool
item_send(struct backup *b, const struct dfs_change *c, struct copy_item *item)
{
	struct older o = {0};
	struct record r = {0};
	bool sent;
	int rc = ENOENT;

	item->differs = !b->resumes;
	if (item->record == NULL && item->same_path == NULL && c->old_path != NULL &&
	    S_ISREG(c->type) &&
	    (b->old_manifest == NULL ||
	     manifest_find(b->old_manifest, dir_id_of(c->old_dir), path_name(c->old_path), &r))) {
		o.sum = r.sum;
		rc = older_find(b, c, item, &o);
	}
	item->unrecorded = b->old_manifest == NULL;
	if (rc == 0 && !item->unrecorded)
		*item->sum = (struct file_sum){.known = true, .value = o.sum};
	item->patch = rc == 0 ? &o.patch : NULL;
	sent = item_copy(item);
	item->patch = NULL;
	b->renamed_nr += sent && c->kind == DFS_RENAMED && !backup_renames(b);
	fs_close(&o.src_dir);
	fs_close(&o.dst_dir);
	free(o.ranges);
	return sent;
}

static int
entry_read(struct backup *b, struct cursor *at, const char *path, struct fs_entry *ret)
{
	int rc = cursor_seek(b, at, path);

	snprintf(ret->name, sizeof(ret->name), "%s", path_name(path));
	if (rc == 0)
		rc = fs_look(&at->dir.src, ret, false, NULL);
	/* With a doubt, the walk that follows makes the directory. */
	if (rc != 0 && !(at->dst_failed && b->state.doubt != DOUBT_NONE))
		backup_fail(
		    b, path,
		    at->dst_failed ? "open the directory of its copy" : "read its attributes", rc);
	return rc;
}

/* Send all names of one file. It uses lane_nr of the worker's buffers, from that of `lane` on. */
static void
group_send(struct worker *w, struct file_changes *g, uint32_t lane, uint32_t lane_nr)
{
	struct backup *b = w->sender->b;
	const char *same_path = NULL;
	struct file_sum sum = {0};
	struct record sent; /* by an interrupted run */

	for (uint32_t i = 0; i < g->nr && !b->copy.stopped; i++) {
		struct fs_entry entry;
		struct copy_item item = {
		    .copy = &b->copy,
		    .dir = &w->cursors[lane].dir,
		    .entry = &entry,
		    .dst_name = entry.name,
		    .buf = w->buf + (size_t)lane * FS_BUFFER_BYTES,
		    .lane_nr = lane_nr,
		    .same_path = same_path,
		    .same_top = &b->dst_top,
		    .sum = &sum,
		};

		if (entry_read(b, &w->cursors[lane], g->names[i]->path, &entry) != 0)
			continue;
		if (lane_nr == 1 && file_is_large(&b->dst.fs, &entry.st)) {
			*g = (struct file_changes){
			    .names = g->names + i, .nr = g->nr - i, .is_large = true};
			return;
		}
		if (b->resumes && manifest_find(b->copy.manifest, item.dir->id, entry.name, &sent))
			item.record = &sent;
		if (item_send(b, g->names[i], &item) && same_path == NULL)
			same_path = g->names[i]->path;
	}
}

static int
batch_lane(void *arg, uint32_t lane, uint64_t idx)
{
	struct worker *w = arg;

	group_send(w, &w->batch[idx], lane, 1);
	return 0;
}

static void
worker_run(void *arg, uint8_t *buf)
{
	struct sender *s = arg;
	struct worker *w = &(struct worker){.sender = s, .buf = buf};
	uint64_t first;

	while ((first = atomic_fetch_add(&s->next, s->batch_nr)) < s->group_nr) {
		const uint64_t nr = MIN(s->batch_nr, s->group_nr - first);

		w->batch = s->groups + first;
		lanes_run(nr, s->b->copy.makes_room ? 1 : FS_LANE_NR, batch_lane, w);
		for (uint64_t i = 0; i < nr; i++)
			if (w->batch[i].is_large)
				group_send(w, &w->batch[i], 0, FS_LANE_NR);
	}
	for (uint32_t i = 0; i < FS_LANE_NR; i++)
		cursor_close(&w->cursors[i]);
}

static int
file_cmp(const struct dfs_change *a, const struct dfs_change *b)
{
	return memcmp(&a->oid, &b->oid, sizeof(a->oid));
}

/* Files with one name stay in the order of their paths. Of several names, one that the destination
 * already has comes first. */
static int
name_cmp(const void *a, const void *b)
{
	const struct dfs_change *x = *(const struct dfs_change *const *)a;
	const struct dfs_change *y = *(const struct dfs_change *const *)b;

	if (x->linked != y->linked)
		return x->linked - y->linked;
	if (x->linked && file_cmp(x, y) != 0)
		return file_cmp(x, y);
	if (x->linked && x->kind != y->kind)
		return y->kind - x->kind;
	return (x > y) - (x < y);
}

/* Group this part's changes by file. In a destination without renames, every name is an object of
 * its own, and so a group of its own. */
static void
groups_make(struct sender *s)
{
	const struct backup *b = s->b;

	for (uint64_t i = 0; i < b->diff.nr; i++) {
		const struct dfs_change *c = &b->diff.changes[i];

		if (c->kind != DFS_REMOVED && !S_ISDIR(c->type) &&
		    copy_has_part(&b->copy, oid_ino(c->oid)))
			s->names[s->name_nr++] = c;
	}
	qsort(s->names, s->name_nr, sizeof(struct dfs_change *), name_cmp);
	for (uint64_t i = 0; i < s->name_nr; i++) {
		if (i > 0 && file_cmp(s->names[i], s->names[i - 1]) == 0 && backup_renames(b))
			s->groups[s->group_nr - 1].nr++;
		else
			s->groups[s->group_nr++] =
			    (struct file_changes){.names = &s->names[i], .nr = 1};
	}
	s->batch_nr = MIN(howmany(s->group_nr, 2 * (uint64_t)b->copy.thread_nr), FS_PAGE_NR);
}

static void
watch(void *arg)
{
	const struct sender *s = arg;

	copy_progress(&s->b->copy, s->name_nr, 0);
}

int
changes_send(struct backup *b)
{
	struct sender s = {
	    .b = b,
	    .names = calloc(b->diff.nr + 1, sizeof(struct dfs_change *)),
	    .groups = calloc(b->diff.nr + 1, sizeof(struct file_changes)),
	};
	int rc = s.names == NULL || s.groups == NULL ? ENOMEM : 0;

	if (rc == 0)
		groups_make(&s);
	if (s.group_nr > 0)
		rc = copy_threads_run(&b->copy, (uint32_t)MIN(b->copy.thread_nr, s.group_nr),
				      worker_run, watch, &s);
	free(s.names);
	free(s.groups);
	return rc;
}

int
tree_send(struct backup *b)
{
	struct stat st;
	const bool is_first = !b->resumes && b->copy.part_nr == 1 && b->state.base == 0 &&
			      b->state.doubt == DOUBT_NONE;
	struct copy_top top = {.dir = {.dst = b->dst_top, .path = "", .is_new = is_first}};
	int rc = fs_open_below(&b->new_top, "", 0, &top.dir.src);

	b->copy.seen_nr = 0;
	if (rc == 0)
		rc = dir_describe(&b->copy, &top.dir, NULL);
	if (rc == 0 && !copy_is_dry(&b->copy) && (rc = fs_stat(&b->new_top, NULL, &st)) == 0) {
		fs_permit(&b->dst_top, NULL, S_IRWXU);
		dir_record(&b->copy, &top.dir, &st);
	}
	if (rc == 0)
		rc = tree_copy(&b->copy, &top);
	fs_close(&top.dir.src);
	return rc;
}
