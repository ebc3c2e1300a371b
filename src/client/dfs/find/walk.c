/*
 * dfs_walk(): a parallel walk over a tree, on one thread.
 *
 * The work is a stack of directories. A round reads one page from each of up to SCANS_MAX groups of
 * the uppermost ones, all at the same time. It then completes the entries that need more requests,
 * again in parallel, and finally hands them to the caller. Subdirectories go on top of the stack,
 * so memory grows with the depth of the tree and not with its size.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/atime/atime.h"
#include "client/dfs/core/idmap.h"
#include "client/dfs/attr/permit.h"
#include "client/dfs/find/filtered.h"

enum { SCANS_MAX = 32, COMPLETERS_MAX = 64, RAW_PAGE_NR = 128 };

struct dir {
	struct dir *parent;
	dfs_obj_t *obj;
	uint32_t refs; /* its tasks, and its subdirectories that have not ended */
	uint32_t depth;
	bool failed;
	struct dfs_found found; /* for leave() */
	uint64_t sum, raw_sum;
	size_t path_len;
	char path[];
};

/* A directory that has not been begun, or the rest of one of its groups. */
struct task {
	struct task *next;
	struct dir *dir;
	bool begun;
	uint32_t group; /* this task begins the next group too, when it is first taken */
	daos_anchor_t anchor;
};

struct scan {
	struct task *task;
	int rc;
	int entry_rc[FILTERED_MAX];
	struct measure measures[FILTERED_MAX];
	struct filtered page;
};

struct walker {
	dfs_t *dfs;
	struct dfs_walk *w;
	struct entry_filter *filter;
	struct task *stack;
	bool stopped;
	uint64_t began_ns;
	struct scan *scans[SCANS_MAX];
	uint32_t scan_nr;
	uint32_t next_scan, next_entry; /* to be completed */
	char *path;
	size_t path_room;
};

/* --- directories and tasks --- */

static void
dir_put(struct walker *k, struct dir *d)
{
	while (d != NULL && --d->refs == 0) {
		struct dir *parent = d->parent;

		d->found.failed = d->failed;
		d->found.own_sum = d->sum;
		d->found.own_raw_sum = d->raw_sum;
		if (k->w->leave != NULL && !k->stopped)
			k->w->leave(k->w, &d->found);
		if (parent != NULL) /* the top is the caller's */
			dfs_release(d->obj);
		free(d);
		d = parent;
	}
}

static void
task_push(struct walker *k, struct task *t)
{
	t->next = k->stack;
	k->stack = t;
}

static int
task_add(struct walker *k, struct dir *d, uint32_t group)
{
	struct task *t = calloc(1, sizeof(*t));

	if (t == NULL)
		return ENOMEM;
	t->dir = d;
	t->group = group;
	d->refs++;
	task_push(k, t);
	return 0;
}

static void
task_end(struct walker *k, struct task *t)
{
	dir_put(k, t->dir);
	free(t);
}

/* Begin one group of a directory, and push a task for the next group. So only one group of a
 * directory waits on the stack before it is begun, however many there are. */
static int
task_begin(struct walker *k, struct task *t)
{
	uint32_t group_nr = 0;
	int rc = dfs_obj_anchor_split(t->dir->obj, &group_nr, NULL);

	t->begun = true;
	if (rc == 0)
		rc = dfs_obj_anchor_set(t->dir->obj, t->group, &t->anchor);
	return rc == 0 && t->group + 1 < group_nr ? task_add(k, t->dir, t->group + 1) : rc;
}

/* Queue a directory. After a success the walk owns f->obj. */
static int
dir_add(struct walker *k, struct dir *parent, const struct dfs_found *f)
{
	size_t len = strlen(f->path);
	struct dir *d = malloc(sizeof(*d) + len + 1);

	if (d == NULL)
		return ENOMEM;
	*d = (struct dir){.parent = parent,
			  .obj = f->obj,
			  .depth = f->depth,
			  .sum = f->own_sum,
			  .raw_sum = f->own_raw_sum,
			  .path_len = len};
	memcpy(d->path, f->path, len + 1);
	d->found = *f;
	d->found.path = d->path;
	d->found.name = d->path + (f->name - f->path);
	if (task_add(k, d, 0) != 0) {
		free(d);
		return ENOMEM;
	}
	if (parent != NULL)
		parent->refs++;
	return 0;
}

/* --- the requests of a round --- */

static int
raw_read(dfs_t *dfs, struct task *t, struct filtered *page)
{
	struct dirent *names = calloc(RAW_PAGE_NR, sizeof(*names));
	int rc = ENOMEM;

	page->nr = RAW_PAGE_NR;
	if (names != NULL)
		rc = dfs_readdir_entries(dfs, t->dir->obj, &t->anchor, &page->nr, names,
					 page->entries, NULL);
	for (size_t i = 0; rc == 0 && i < page->nr; i++)
		page->names[i] =
		    memcpy(page->text + i * (DFS_MAX_NAME + 1), names[i].d_name, DFS_MAX_NAME + 1);
	free(names);
	return rc;
}

static int
scan_read(void *arg, uint32_t i)
{
	struct walker *k = arg;
	struct scan *s = k->scans[i];
	const struct dir *d = s->task->dir;

	s->page.scanned_nr = 0;
	if (k->w->raw)
		s->rc = raw_read(k->dfs, s->task, &s->page);
	else if (d->depth >= DFS_WALK_DEPTH_MAX)
		s->rc = ELOOP;
	else if ((s->rc = may_access(k->dfs, d->obj->inode, R_OK | X_OK)) == 0)
		s->rc = filtered_read(k->dfs, d->obj->inode, k->filter, &s->task->anchor,
				      FILTERED_MAX, &s->page);
	if (s->rc != 0)
		s->page.nr = 0;
	memset(s->entry_rc, 0, s->page.nr * sizeof(*s->entry_rc));
	return 0;
}

static bool
is_measured(const struct walker *k, const struct dfs_entry *e)
{
	return (S_ISDIR(e->mode) ? k->w->measure_dirs : k->w->measure_files) &&
	       entry_is_measured(e);
}

/* Read the entry again after its size was measured. The file may have been migrated or removed
 * since the listing, and its array is then freed in whole chunks. */
static int
size_confirm(struct walker *k, struct scan *s, uint32_t i)
{
	struct dfs_entry *e = &s->page.entries[i], was;
	struct dfs_inode *inode = NULL;
	int rc = filtered_inode(k->dfs, s->task->dir->obj->inode, &s->page, i, &inode);

	while (rc == 0) {
		was = *e;
		rc = inode_read(k->dfs, inode, DAOS_TX_NONE, NULL, e, NULL);
		if (rc != 0 || same_oid(entry_array(e), entry_array(&was)))
			break;
		rc = entry_measure(k->dfs, e, &s->measures[i]);
	}
	inode_put(k->dfs, inode);
	return rc == 0 && e->nlink == 0 ? ENOENT : rc;
}

static int
entry_complete(struct walker *k, struct scan *s, uint32_t i)
{
	const struct dfs_entry *e = &s->page.entries[i];
	int rc;

	if ((e->flags & E_LINK) != 0) {
		struct dfs_inode *inode;

		rc = filtered_inode(k->dfs, s->task->dir->obj->inode, &s->page, i, &inode);
		if (rc != 0)
			return rc;
		inode_put(k->dfs, inode);
	}
	if (!is_measured(k, e))
		return 0;
	rc = entry_measure(k->dfs, e, &s->measures[i]);
	if (rc != 0 || !S_ISREG(e->mode) ||
	    s->measures[i].size % chunk_for_new(k->dfs, NULL, e->chunk_size) != 0)
		return rc;
	return k->dfs->epoch == 0 ? size_confirm(k, s, i) : 0;
}

/* Move the cursor to the next entry that needs requests. False: there is none. */
static bool
incomplete_find(struct walker *k)
{
	for (; k->next_scan < k->scan_nr; k->next_scan++, k->next_entry = 0) {
		const struct filtered *page = &k->scans[k->next_scan]->page;

		for (; k->next_entry < page->nr; k->next_entry++)
			if ((page->entries[k->next_entry].flags & E_LINK) != 0 ||
			    is_measured(k, &page->entries[k->next_entry]))
				return true;
	}
	return false;
}

static int
completer(void *arg, uint32_t worker)
{
	struct walker *k = arg;

	while (incomplete_find(k)) {
		struct scan *s = k->scans[k->next_scan];
		uint32_t i = k->next_entry++;

		s->entry_rc[i] = entry_complete(k, s, i);
	}
	return 0;
}

/* --- telling the caller --- */

/* Put the directory's path and a slash into k->path. Returns where a name goes, or NULL. */
static char *
path_begin(struct walker *k, const struct dir *d)
{
	size_t len = d->path_len, room = len + DFS_MAX_NAME + 2;

	if (room > k->path_room) {
		char *more = realloc(k->path, room);

		if (more == NULL)
			return NULL;
		k->path = more;
		k->path_room = room;
	}
	memcpy(k->path, d->path, len);
	if (len == 0 || d->path[len - 1] != '/')
		k->path[len++] = '/';
	return k->path + len;
}

/* Call visit(), and queue a directory unless it says otherwise. *ret_taken tells whether the walk
 * now owns f->obj. */
static int
found_visit(struct walker *k, struct dir *parent, struct dfs_found *f, bool *ret_taken)
{
	enum dfs_walk_next next = k->w->visit(k->w, f);
	bool descends = next == DFS_WALK_ON && S_ISDIR(f->st.st_mode);
	int rc = descends ? dir_add(k, parent, f) : 0;

	k->stopped |= next == DFS_WALK_STOP;
	*ret_taken = descends && rc == 0;
	return rc;
}

static int
entry_visit(struct walker *k, struct scan *s, uint32_t i, struct dfs_found *f)
{
	const struct dfs_entry *e = &s->page.entries[i];
	struct dir *d = s->task->dir;
	struct dfs_inode *inode;
	bool taken;
	int rc = 0;

	f->obj = NULL;
	if (S_ISDIR(e->mode)) {
		rc = k->w->raw ? inode_get(k->dfs, e->oid, S_IFDIR, &inode)
			       : filtered_inode(k->dfs, d->obj->inode, &s->page, i, &inode);
		if (rc == 0)
			rc = obj_new(k->dfs, inode, O_RDONLY | O_PATH, &f->obj);
		if (rc != 0)
			return rc;
	}
	f->oid = e->oid;
	f->entry = e;
	f->has_xattrs = (e->flags & E_XATTRS) != 0;
	f->own_sum = f->own_raw_sum = 0;
	entry_to_stat(k->dfs, e, is_measured(k, e) ? &s->measures[i] : NULL, &f->st);
	if (k->w->read_atimes && f->obj == NULL &&
	    (rc = atime_read(k->dfs, e, k->began_ns, &f->st.st_atim)) != 0)
		return rc;
	rc = found_visit(k, d, f, &taken);
	if (f->obj != NULL && !taken)
		dfs_release(f->obj);
	return rc;
}

/* An entry that has vanished meanwhile is left out. */
static int
scan_visit(struct walker *k, struct scan *s)
{
	struct dir *d = s->task->dir;
	char *name = path_begin(k, d);
	struct dfs_found f = {.path = k->path,
			      .name = name,
			      .depth = d->depth + 1,
			      .parent = d->obj,
			      .sum = &d->sum,
			      .raw_sum = &d->raw_sum};

	if (name == NULL)
		return ENOMEM;
	k->w->scanned_nr += s->page.scanned_nr;
	if (s->rc != 0 && !d->failed)
		k->w->fail(k->w, d->path, s->rc);
	d->failed |= s->rc != 0;
	for (uint32_t i = 0; i < s->page.nr && !k->stopped; i++) {
		int rc = s->entry_rc[i];

		strcpy(name, s->page.names[i]);
		if (rc == 0)
			rc = entry_visit(k, s, i, &f);
		if (rc != 0 && rc != ENOENT)
			k->w->fail(k->w, f.path, rc);
	}
	return 0;
}

/* --- rounds --- */

static int
round_fill(struct walker *k)
{
	int rc = 0;

	for (k->scan_nr = 0; rc == 0 && k->scan_nr < SCANS_MAX && k->stack != NULL;) {
		struct scan **s = &k->scans[k->scan_nr];

		if (*s == NULL)
			*s = malloc(sizeof(**s));
		if (*s == NULL)
			return ENOMEM;
		(*s)->task = k->stack;
		k->stack = k->stack->next;
		k->scan_nr++;
		if (!(*s)->task->begun && !k->w->raw)
			rc = task_begin(k, (*s)->task);
	}
	return rc;
}

static int
round_run(struct walker *k)
{
	int rc = round_fill(k);

	if (rc == 0)
		rc = together(k->scan_nr, scan_read, k);
	k->next_scan = k->next_entry = 0;
	if (rc == 0 && !k->w->raw && incomplete_find(k))
		rc = together(COMPLETERS_MAX, completer, k);
	for (uint32_t i = k->scan_nr; i-- > 0;) {
		struct scan *s = k->scans[i];
		bool goes_on = rc == 0 && s->rc == 0 && !daos_anchor_is_eof(&s->task->anchor);

		if (goes_on)
			task_push(k, s->task);
		if (rc == 0 && !k->stopped)
			rc = scan_visit(k, s);
		k->stopped |= rc != 0;
		if (!goes_on)
			task_end(k, s->task);
	}
	if (k->w->progress != NULL)
		k->w->progress(k->w);
	return rc;
}

static int
top_visit(struct walker *k, dfs_obj_t *top, const char *path)
{
	struct dfs_found f = {
	    .path = path, .name = path, .oid = top->oid, .obj = top, .st.st_mode = top->mode};
	const struct dfs_entry e = inode_entry(top->inode);
	bool taken;
	int rc = k->w->raw ? 0 : dfs_ostat(k->dfs, top, &f.st);

	if (rc == 0 && k->w->read_atimes)
		rc = atime_read(k->dfs, &e, k->began_ns, &f.st.st_atim);
	return rc != 0 ? rc : found_visit(k, NULL, &f, &taken);
}

int
dfs_walk(dfs_t *dfs, dfs_obj_t *top, const char *path, struct dfs_walk *w)
{
	struct walker k = {.dfs = dfs, .w = w, .began_ns = mono_ns()};
	/* The servers would compare other ids than those of a user namespace. */
	int rc =
	    w->raw ? 0 : entry_filter_create(idmap_is_identity() ? w->cond : NULL, true, &k.filter);

	if (rc == E2BIG)
		rc = entry_filter_create(NULL, true, &k.filter);
	if (rc == 0)
		rc = top_visit(&k, top, path);
	while (rc == 0 && !k.stopped && !w->reads_no_more && k.stack != NULL)
		rc = round_run(&k);
	k.stopped = true;
	while (k.stack != NULL) {
		struct task *t = k.stack;

		k.stack = t->next;
		task_end(&k, t);
	}
	for (uint32_t i = 0; i < SCANS_MAX; i++)
		free(k.scans[i]);
	free(k.path);
	entry_filter_destroy(k.filter);
	return rc;
}
