/*
 * The walk over the source, shared by several threads through a stack of jobs.
 *
 * A job is the next page of a directory, or one entry. The thread that has listed a page puts the
 * directory back for the others, and copies the page's small entries together. It makes jobs of
 * subdirectories and large files. The newest job is taken first, so the stack holds only a few
 * pages for each level of the tree, however many entries there are.
 *
 * The entries of a backup come from its manifest, because a listing can be incomplete. The listing
 * follows, and adds only what the manifest lacks.
 *
 * A backup below the top needs its own manifest. Its directory is put aside when its listing shows
 * that, and becomes the top of a further walk after all other jobs have ended.
 *
 * Every job holds a reference to its directory, and a directory holds one to its parent. A
 * directory gets its attributes when the last reference goes, because nothing changes it then.
 */
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/param.h>

#include "base/hash.h"
#include "base/htable.h"
#include "base/list.h"
#include "mover/copy.h"
#include "mover/side.h"
#include "client/lib/for_dfs.h"

enum {
	TICK_MS = 250,
	COUNT_AFTER_TICKS = 4, /* a copy that ends earlier needs no totals */
};

struct job {
	struct job *next;
	struct dir *dir;
	struct fs_entry *entry; /* NULL if the job is the directory's next page */
};

struct dir {
	struct copy_dir pair;
	struct dir *parent; /* NULL for the top of a walk */
	_Atomic uint64_t ref_nr;
	/* In a copy from a backup: the last name that the manifest has given, and whether it has
	 * given all. */
	char last_recorded[NAME_MAX + 1];
	bool records_ended;
	bool is_begun;    /* a page has been copied */
	bool is_backup;   /* it waits for a walk of its own */
	bool collides;    /* name_collides() holds for it, or for a directory above it */
	json_t *folded;   /* dir_names_fold(), if the destination ignores case */
	json_t *recorded; /* the folded names of the manifest, if the source ignores case */
	struct dir *next_backup;
	uint32_t depth;
	struct stat st;
	struct job page_job;
};

struct entry_job {
	struct job job;
	struct fs_entry entry;
	struct fs_node opened; /* as in struct copy_item */
};

/* A file with several names. The first one is copied, and the others wait and become links. */
struct inode {
	struct hnode node;
	struct stat st;   /* st_nlink counts down the names that are still to come */
	uint64_t version; /* version_of() what was copied */
	bool done;
	struct file_sum sum;
	/* The path of the copy, below the top, or NULL if there is no copy. */
	char *path;
	struct job *waiting; /* the jobs of the other names, until done */
};

struct tree {
	struct copy *copy;
	const struct copy_top *top;
	struct dir top_dir;
	struct stat dst_st;  /* of the top */
	enum copy_mode mode; /* of the copy, outside of the backups below the top */
	uint64_t tick_nr, total_nr, total_bytes; /* of the caller's thread */

	pthread_mutex_t lock; /* guards the rest */
	pthread_cond_t work;
	struct job *jobs;
	struct dir *backups; /* that have been put aside */
	_Atomic bool ended;
	struct htable inodes;
};

struct worker {
	struct tree *tree;
	uint8_t *buf;
	struct dir *dir;  /* of the page */
	bool is_recorded; /* the page comes from the manifest */
	struct fs_entry page[FS_PAGE_NR];
};

/* --- jobs and directories --- */

static void
job_push(struct tree *t, struct job *job)
{
	pthread_mutex_lock(&t->lock);
	job->next = t->jobs;
	t->jobs = job;
	pthread_cond_signal(&t->work);
	pthread_mutex_unlock(&t->lock);
}

/* Wait for a job. Returns NULL when all is done. */
static struct job *
job_pop(struct tree *t)
{
	struct job *job;

	pthread_mutex_lock(&t->lock);
	while (t->jobs == NULL && !t->ended)
		pthread_cond_wait(&t->work, &t->lock);
	job = t->jobs;
	if (job != NULL)
		t->jobs = job->next;
	pthread_mutex_unlock(&t->lock);
	return job;
}

/* Returns NULL without memory, and has then reported that. */
static struct job *
entry_job_create(struct tree *t, struct dir *dir, const struct fs_entry *entry)
{
	struct entry_job *j = malloc(sizeof(*j));

	if (j == NULL) {
		copy_fail(t->copy, &dir->pair, entry->name, "copy it", ENOMEM);
		return NULL;
	}
	j->entry = *entry;
	j->opened = (struct fs_node){0};
	j->job = (struct job){.dir = dir, .entry = &j->entry};
	dir->ref_nr++;
	return &j->job;
}

static void
entry_push(struct tree *t, struct dir *dir, const struct fs_entry *entry, struct fs_node *opened)
{
	struct job *job = entry_job_create(t, dir, entry);

	if (job == NULL)
		return;
	container_of(job, struct entry_job, job)->opened = *opened;
	opened->fs = NULL;
	job_push(t, job);
}

static void
page_push(struct tree *t, struct dir *dir)
{
	dir->page_job = (struct job){.dir = dir};
	dir->ref_nr++;
	job_push(t, &dir->page_job);
}

static void
dir_destroy(struct dir *dir)
{
	fs_close(&dir->pair.src);
	fs_close(&dir->pair.dst);
	json_decref(dir->folded);
	json_decref(dir->recorded);
	free(dir->pair.path);
	free(dir);
}

static void
dir_finish(struct copy *c, struct dir *dir)
{
	int rc = 0;

	if (!c->stopped && c->pass != PASS_FILES) {
		dir_sweep(c, &dir->pair);
		rc = dir_attrs_copy(c, &dir->pair, &dir->st);
	}
	if (rc != 0)
		copy_fail(c, &dir->pair, "", "set the attributes of the copy", rc);
	else if (copy_backs_up(c) && !copy_is_dry(c) && !c->stopped &&
		 c->dst_fs->ops->version != NULL)
		dir_record(c, &dir->pair, &dir->st); /* again, with the version of its object */
	c->dir_nr++;
	c->done_nr++;
	dir_destroy(dir);
}

static void
top_enter(struct copy *c, struct copy_dir *top)
{
	if (FS_CALL(top->src.fs, enter, 0, NULL, &top->src, true) == 0 &&
	    fs_facts_of(&top->src).is_later)
		copy_fail(c, top, "", "restore its attributes", ETIME);
}

static void
inner_walk_begin(struct tree *t, struct dir *dir)
{
	struct copy *c = t->copy;
	const int rc = c->stopped ? FS_PASSED : fs_rewind(&dir->pair.src);

	if (rc > 0)
		copy_fail(c, &dir->pair, "", "list it", rc);
	if (rc == 0) {
		c->backup_take(c, &dir->pair);
		top_enter(c, &dir->pair);
	}
	dir->pair.is_new &= !dir->is_begun;
	dir->records_ended = false;
	page_push(t, dir);
}

static void
inner_walk_end(struct tree *t, struct dir *dir)
{
	struct copy *c = t->copy;

	if (manifest_error(c->manifest) != 0)
		copy_fail(c, &dir->pair, BACKUP_DIR "/" MANIFEST_DIR, "verify the backup with it",
			  manifest_error(c->manifest));
	dir_finish(c, dir);
	manifest_close(c->manifest);
	c->manifest = NULL;
	c->all_recorded = false;
	c->mode = t->mode;
}

/* End the walk below `top`, and begin that of the next backup that was put aside. No job is left,
 * so this thread has the copy to itself. */
static void
walk_end(struct tree *t, struct dir *top)
{
	struct dir *next;

	if (top != &t->top_dir)
		inner_walk_end(t, top);
	pthread_mutex_lock(&t->lock);
	next = t->backups;
	if (next != NULL) {
		t->backups = next->next_backup;
	} else {
		t->ended = true;
		pthread_cond_broadcast(&t->work);
	}
	pthread_mutex_unlock(&t->lock);
	if (next != NULL)
		inner_walk_begin(t, next);
}

static void
dir_put(struct tree *t, struct dir *dir)
{
	while (--dir->ref_nr == 0) {
		struct dir *parent = dir->parent;

		if (parent == NULL) {
			walk_end(t, dir);
			return;
		}
		if (dir->is_backup) {
			dir->parent = NULL;
			pthread_mutex_lock(&t->lock);
			dir->next_backup = t->backups;
			t->backups = dir;
			pthread_mutex_unlock(&t->lock);
		} else {
			dir_finish(t->copy, dir);
		}
		dir = parent;
	}
}

/* Is this directory the destination? The source can contain that in a way that no path shows:
 * through a mount of it. */
static bool
is_destination(const struct tree *t, const struct fs_node *parent, const struct fs_entry *e)
{
	if (parent->fs->epoch != 0 || t->top->dir.dst.fs == NULL ||
	    e->st.st_ino != t->dst_st.st_ino)
		return false;
	if (t->copy->dst_fs->dfs != NULL && fs_can(parent->fs).has_mounts)
		return side_is_mounted_at(t->copy->dst_fs, parent, e->name);
	if (parent->fs->dfs != NULL && fs_can(t->copy->dst_fs).has_mounts)
		return side_is_mounted_at(parent->fs, &t->top->dir.dst, ".");
	return e->st.st_dev == t->dst_st.st_dev;
}

static const struct record *
record_find(const struct copy *c, const struct dir *dir, const char *name, struct record *buf)
{
	return c->manifest != NULL && dir->pair.id != 0 &&
		       manifest_find(c->manifest, dir->pair.id, name, buf)
		   ? buf
		   : NULL;
}

static int
subdir_describe(struct copy *c, struct dir *dir, const char *name)
{
	struct record buf;
	const struct record *r = record_find(c, dir->parent, name, &buf);
	int rc = dir_describe(c, &dir->pair, r);

	if (copy_has_records(c) && r != NULL && !S_ISDIR(r->type))
		copy_fail(c, &dir->parent->pair, name, "restore it", EUCLEAN);
	return rc != 0 ? rc : link_notice(c, &dir->pair, "", &dir->pair.src);
}

/* Open a subdirectory. A listing that tells types gives no attributes, so they are read here. */
static int
subdir_open(struct copy *c, struct dir *dir, struct fs_entry *e)
{
	const struct copy_dir *parent = &dir->parent->pair;
	const struct fs_ops *ops = parent->src.fs->ops;
	struct fs_facts facts;
	struct record buf;
	bool is_recorded;
	int rc = fs_open(&parent->src, e->name, O_DIRECTORY, &dir->pair.src);

	if (rc != 0 || !ops->traits.lists_types)
		return rc;
	is_recorded = record_find(c, dir->parent, e->name, &buf) != NULL;
	rc = ops->enter(&parent->src, &dir->pair.src, is_recorded)
		 ?: fs_stat(&dir->pair.src, NULL, &dir->st);
	if (rc == EREMOTE)
		copy_left_out(c, parent, e->name, NOTE_LINK);
	if (rc != 0)
		return rc == EREMOTE ? FS_PASSED : rc;
	facts = fs_facts_of(&dir->pair.src);
	if (facts.is_later || (is_recorded && c->all_recorded && !facts.is_copy))
		copy_fail(c, parent, e->name, "restore its attributes",
			  facts.is_later ? ETIME : ENOLINK);
	return 0;
}

/* Decide about an entry of a complete backup that its manifest lacks, and tell the user. Returns
 * false if it is not to be copied: an earlier run has stored it, and a listing has hidden it from
 * the run that should have removed it. */
static bool
unrecorded_admit(struct copy *c, const struct dir *dir, const char *name,
		 const struct fs_node *node)
{
	struct record buf;

	if (!c->all_recorded || strcmp(name, BACKUP_DIR) == 0 ||
	    (dir->pair.id == 0 && dir->parent != NULL) || record_find(c, dir, name, &buf) != NULL ||
	    manifest_error(c->manifest) != 0)
		return true;
	if (fs_facts_of(node).is_copy && dir->pair.id != 0) {
		if (c->pass != PASS_DIRS)
			copy_notice(c, &dir->pair, name,
				    "it is no part of the last backup, so it is not copied");
		return false;
	}
	if (c->pass != PASS_DIRS)
		copy_notice(c, &dir->pair, name,
			    "no backup has stored it, so it is copied without verification");
	return true;
}

/* Does the destination take the name of another entry for this one? */
static bool
name_collides(const struct dir *dir, const char *name)
{
	char folded[FOLDED_SIZE];

	return dir->folded != NULL && json_object_get(dir->folded, name_fold(name, folded)) != NULL;
}

static void
subdir_begin(struct tree *t, struct dir *parent, struct fs_entry *e)
{
	const struct fs_node *src = &parent->pair.src;
	struct dir *dir = calloc(1, sizeof(*dir));
	const char *step = "open it";
	char *path = NULL;
	int rc = 0;

	if (dir == NULL || asprintf(&path, "%s%s/", parent->pair.path, e->name) < 0) {
		copy_fail(t->copy, &parent->pair, e->name, step, ENOMEM);
		free(dir);
		return;
	}
	*dir = (struct dir){
	    .pair.path = path, .parent = parent, .depth = parent->depth + 1, .st = e->st};
	dir->collides = parent->collides || name_collides(parent, e->name);
	if (copy_has_records(t->copy) && t->copy->pass != PASS_DIRS && parent->parent != NULL &&
	    strcmp(e->name, BACKUP_DIR) == 0)
		copy_notice(t->copy, &parent->pair, "", INNER_BACKUP);
	if (is_destination(t, src, e)) {
		step = "copy it into itself";
		rc = EINVAL;
	}
	if (rc == 0)
		rc = dir->depth > FS_DEPTH_MAX ? ENAMETOOLONG : subdir_open(t->copy, dir, e);
	if (rc == 0)
		rc = unrecorded_admit(t->copy, parent, e->name, &dir->pair.src)
			 ? subdir_describe(t->copy, dir, e->name)
			 : FS_PASSED;
	if (rc == 0) {
		step = "create the copy";
		rc = dir_make(t->copy, &parent->pair.dst, e->name, &dir->pair);
	}
	if (rc != 0) {
		if (rc != FS_PASSED)
			copy_fail(t->copy, &parent->pair, e->name, step, rc);
		dir_destroy(dir);
		return;
	}
	dir_narrow(t->copy, &dir->pair);
	if (copy_backs_up(t->copy) && !copy_is_dry(t->copy) && copy_has_part(t->copy, e->st.st_ino))
		dir_record(t->copy, &dir->pair, &dir->st);
	parent->ref_nr++;
	page_push(t, dir);
}

/* --- files with several names --- */

static struct inode *
inode_find_locked(struct tree *t, const struct stat *st, bool *ret_first)
{
	uint64_t hash = hash_combine(st->st_dev, st->st_ino);
	struct inode *inode =
	    HTABLE_FIND(it, struct inode, node, &t->inodes, hash, fs_same_inode(&it->st, st));

	if (inode != NULL)
		return inode;
	*ret_first = true;
	inode = calloc(1, sizeof(*inode));
	if (inode != NULL) {
		inode->st = *st;
		htable_insert(&t->inodes, &inode->node, hash);
	}
	return inode;
}

static int
inode_destroy(struct hnode *n, void *arg)
{
	struct inode *inode = container_of(n, struct inode, node);

	htable_remove(arg, n);
	free(inode->path);
	free(inode);
	return 0;
}

static void
inode_done(struct tree *t, struct inode *inode, char *path)
{
	struct job *job, *next;

	pthread_mutex_lock(&t->lock);
	inode->done = true;
	inode->path = path;
	inode->st.st_nlink--;
	job = inode->waiting;
	pthread_mutex_unlock(&t->lock);
	for (; job != NULL; job = next) {
		next = job->next;
		job_push(t, job);
	}
}

static uint64_t
version_of(const struct stat *st)
{
	const uint64_t v[] = {st->st_ino,           (uint64_t)st->st_size,
			      time_ns(st->st_mtim), st->st_mode,
			      st->st_uid,           st->st_gid};

	return hash_bytes(v, sizeof(v), 0);
}

/* Can this name be a link to the copy that the inode has? A new file can get the number of a
 * deleted one, and damage to a backup can join the names of different files. So can the objects of
 * different runs, unless a manifest says that they agree. */
static bool
inode_fits(const struct inode *inode, struct copy_item *item)
{
	const struct stat *st = &item->entry->st;
	const struct record *r = item->record;

	item->may_be_other = fs_can(item->dir->src.fs).lists_types
				 ? r == NULL
				 : time_ns(st->st_ctim) != time_ns(inode->st.st_ctim);
	if (!copy_has_records(item->copy) || r == NULL)
		return inode->version == version_of(st);
	return inode->sum.known && inode->sum.value == r->sum &&
	       (uint64_t)inode->st.st_size == r->size && (inode->st.st_mode & S_IFMT) == r->type;
}

static void
linked_copy(struct tree *t, struct dir *dir, struct copy_item *item)
{
	const struct fs_entry *e = item->entry;
	bool first = false, waits = false;
	struct inode *inode;
	struct stat stored;
	char *path = NULL;

	pthread_mutex_lock(&t->lock);
	inode = inode_find_locked(t, &e->st, &first);
	if (!first && !inode->done) {
		struct job *job = entry_job_create(t, dir, e);

		waits = true;
		if (job != NULL) {
			job->next = inode->waiting;
			inode->waiting = job;
		}
	} else if (!first) {
		path = inode->path != NULL && inode_fits(inode, item) ? strdup(inode->path) : NULL;
		if (copy_backs_up(t->copy))
			*item->sum = inode->sum;
		if (--inode->st.st_nlink == 0)
			inode_destroy(&inode->node, &t->inodes);
	}
	pthread_mutex_unlock(&t->lock);
	if (waits)
		return;
	if (!first || inode == NULL) {
		item->same_path = path;
		item_copy(item);
		free(path);
		return;
	}
	item->stored = &stored;
	if (!item_copy(item) || asprintf(&path, "%s%s", dir->pair.path, item->dst_name) < 0)
		path = NULL;
	inode->sum = *item->sum;
	inode->version = version_of(&stored);
	item->stored = NULL;
	inode_done(t, inode, path);
}

/* --- the threads --- */

/* Copy an entry that is no directory. It uses lane_nr of the worker's buffers, from that of `lane`
 * on. */
static void
entry_copy(struct worker *w, struct dir *dir, const struct fs_entry *e, struct fs_node *opened,
	   uint32_t lane, uint32_t lane_nr)
{
	struct tree *t = w->tree;
	struct file_sum sum = {0};
	struct record buf;
	struct copy_item item = {
	    .copy = t->copy,
	    .dir = &dir->pair,
	    .entry = e,
	    .dst_name = t->top->only != NULL ? t->top->only_dst_name : e->name,
	    .buf = w->buf + (size_t)lane * FS_BUFFER_BYTES,
	    .lane_nr = lane_nr,
	    .same_top = &t->top_dir.pair.dst,
	    .record = record_find(t->copy, dir, e->name, &buf),
	    .sum = &sum,
	    .opened = opened,
	};

	item.differs = name_collides(dir, e->name);
	item.collides = item.differs || dir->collides;
	if (item.record == NULL && !unrecorded_admit(t->copy, dir, e->name, opened))
		return;
	if (e->st.st_nlink > 1 && !item.collides)
		linked_copy(t, dir, &item);
	else
		item_copy(&item);
}

/* Open an entry whose size and time a listing has told. If another program has written it and the
 * destination already has it, that takes no request. Returns FS_PASSED in that case, and if the
 * entry belongs to another part. */
static int
listed_open(struct copy *c, const struct copy_dir *dir, struct fs_entry *e, struct fs_node *ret)
{
	const bool is_foreign = dir->unknown != 0;
	struct stat there = {0};
	int rc;

	/* Only our own metadata has hard links, which the parts divide in another way. */
	e->st.st_nlink = 1;
	if (is_foreign && !entry_has_part(c, dir->path, e))
		return FS_PASSED;
	if (!c->verify && c->mode == COPY_PLAIN && !dir->is_new && dir->dst.fs != NULL &&
	    fs_stat(&dir->dst, e->name, &there) == 0 && is_foreign &&
	    looks_copied(dir->dst.fs, &e->st, &there)) {
		c->unchanged_nr++;
		c->file_nr++;
		c->done_nr++;
		return FS_PASSED;
	}
	rc = fs_look(&dir->src, e,
		     e->st.st_size > 0 && there.st_size != e->st.st_size &&
			 (!copy_is_dry(c) || c->verify) && !file_is_large(c->dst_fs, &e->st) &&
			 (c->part_nr <= 1 || is_foreign),
		     ret);
	if (c->part_nr > 1 && is_foreign)
		e->st.st_nlink = 1;
	return rc;
}

/* Is the copy of this file missing or outdated after all parts have run? A file that has got or
 * lost a link or a name between two parts may have belonged to neither. */
static bool
parts_have_missed(const struct copy *c, const struct copy_dir *dir, const struct fs_entry *e)
{
	struct stat there;

	return dir->src.fs->epoch == 0 && !fs_can(dir->src.fs).lists_types &&
	       (S_ISREG(e->st.st_mode) || !c->ignore_unsupported) &&
	       (fs_stat(&dir->dst, e->name, &there) != 0 ||
		(c->mode == COPY_PLAIN && !looks_copied(dir->dst.fs, &e->st, &there)) ||
		(c->mode == COPY_PLAIN && there.st_ctime != 0 &&
		 time_ns(e->st.st_ctim) > time_ns(there.st_ctim)));
}

/* Get the attributes of an entry. Returns false if it is left out, or an error has been
 * reported. */
static bool
entry_examine(struct worker *w, struct fs_entry *e, struct fs_node *ret_opened)
{
	struct copy *c = w->tree->copy;
	const struct copy_dir *dir = &w->dir->pair;
	const bool is_listed = fs_can(dir->src.fs).lists_types;
	const bool is_dir = (is_listed || w->is_recorded) && S_ISDIR(e->st.st_mode);
	const bool fetches =
	    dir->is_new && !copy_is_dry(c) && c->part_nr <= 1 && c->excludes.nr == 0;
	int rc = is_listed ? 0 : fs_look(&dir->src, e, fetches, ret_opened);
	const enum omission why =
	    copy_omits(c, dir->path, e->name, rc == 0 ? S_ISDIR(e->st.st_mode) : is_dir);
	char folded[FOLDED_SIZE];

	if (why == OMIT_RESERVED)
		copy_left_out(c, dir, e->name, NOTE_RESERVED);
	if (why != OMIT_NOT ||
	    (c->pass == PASS_DIRS &&
	     (rc != 0 || (!S_ISDIR(e->st.st_mode) && !parts_have_missed(c, dir, e)))))
		return false;
	if (w->dir->folded != NULL && strcmp(json_string_value(json_object_get(
						 w->dir->folded, name_fold(e->name, folded) + 1))
						 ?: e->name,
					     e->name) != 0) {
		copy_fail(c, dir, e->name, "name the copy", ENOTUNIQ);
		return false;
	}
	if (is_listed && !is_dir)
		rc = listed_open(c, dir, e, ret_opened);
	c->seen_nr += rc == 0 && !S_ISDIR(e->st.st_mode);
	if (rc == ENOENT && w->is_recorded)
		copy_fail(c, dir, e->name, "restore it", ENOLINK);
	else if (rc != 0 && rc != FS_PASSED)
		copy_fail(c, dir, e->name, "read its attributes", rc);
	return rc == 0;
}

/* The record of a name that a mount covers can have an older owner or mode than the other names of
 * its file. Such names count as different files, so their copies neither become nor stay links. */
static void
links_split_by_owner(const struct copy *c, const struct dir *dir, struct fs_entry *e)
{
	struct record r;

	if (copy_has_records(c) && !copy_is_in_place(c) && !S_ISDIR(e->st.st_mode) &&
	    e->st.st_nlink > 1 && record_find(c, dir, e->name, &r) != NULL && r.owner.known)
		e->st.st_dev ^= hash_combine(hash_combine(r.owner.uid, r.owner.gid), r.owner.mode);
}

static int
page_entry(void *arg, uint32_t lane, uint64_t idx)
{
	struct worker *w = arg;
	struct copy *c = w->tree->copy;
	struct fs_entry *e = &w->page[idx];
	scoped_node opened = {0};
	char folded[FOLDED_SIZE];
	struct record buf;

	if (c->stopped || (!w->is_recorded && strcmp(e->name, w->dir->last_recorded) <= 0 &&
			   record_find(c, w->dir, e->name, &buf) != NULL))
		return 0;
	if (!w->is_recorded && w->dir->recorded != NULL &&
	    json_object_get(w->dir->recorded, name_fold(e->name, folded)) != NULL)
		return 0;
	if (entry_examine(w, e, &opened) &&
	    (S_ISDIR(e->st.st_mode) || entry_has_part(c, w->dir->pair.path, e))) {
		links_split_by_owner(c, w->dir, e);
		if (S_ISDIR(e->st.st_mode) || file_is_large(c->dst_fs, &e->st))
			entry_push(w->tree, w->dir, e, &opened);
		else
			entry_copy(w, w->dir, e, &opened, lane, 1);
	}
	return 0;
}

/* Get the next page of a directory, from the manifest first and then from a listing. Only one
 * thread at a time has that job. */
static int
page_list(struct worker *w, struct dir *dir, uint32_t *ret_nr)
{
	const struct copy *c = w->tree->copy;

	if (copy_has_records(c) && dir->pair.id != 0 && !dir->records_ended)
		*ret_nr = manifest_list(c->manifest, dir->pair.id, dir->last_recorded, w->page);
	w->is_recorded = *ret_nr > 0;
	if (w->is_recorded) {
		char folded[FOLDED_SIZE];

		if (dir->recorded == NULL && fs_ignores_case(&dir->pair.src, false))
			dir->recorded = json_object();
		for (uint32_t i = 0; dir->recorded != NULL && i < *ret_nr; i++)
			json_object_set_new_nocheck(
			    dir->recorded, name_fold(w->page[i].name, folded), json_true());
		memcpy(dir->last_recorded, w->page[*ret_nr - 1].name, sizeof(dir->last_recorded));
		return 0;
	}
	dir->records_ended = true;
	return dir->pair.src.fs->ops->list(&dir->pair.src, w->page, ret_nr);
}

/* Is this directory the top of a backup? No file of a backup may be copied without its manifest, so
 * if the listing has further pages, BACKUP_DIR is looked up. A listing that tells types is sorted,
 * and has usually passed that name. */
static bool
page_shows_backup(const struct worker *w, const struct dir *dir, uint32_t nr)
{
	const struct copy *c = w->tree->copy;
	const struct fs_node *src = &dir->pair.src;

	if (c->backup_take == NULL || copy_has_records(c) || dir->parent == NULL)
		return false;
	for (uint32_t i = 0; i < nr; i++)
		if (strcmp(w->page[i].name, BACKUP_DIR) == 0)
			return true;
	return !dir->is_begun &&
	       (fs_can(src->fs).lists_types
		    ? nr > FS_PAGE_NR / 2 && strcmp(w->page[nr - 1].name, BACKUP_DIR) < 0
		: src->obj != NULL ? src->ahead != NULL
				   : nr == FS_PAGE_NR) &&
	       fs_stat(src, BACKUP_DIR, &(struct stat){0}) == 0;
}

static void
page_copy(struct worker *w, struct dir *dir)
{
	struct copy *c = w->tree->copy;
	uint32_t nr = 0;
	int rc = page_list(w, dir, &nr);

	if (rc == 0 && nr > 0 && !dir->is_begun && dir->folded == NULL &&
	    dir->pair.dst.fs != NULL && fs_ignores_case(&dir->pair.dst, !copy_is_dry(c)))
		rc = dir_names_fold(c, &dir->pair.src, dir->pair.path, &dir->folded);
	if (rc != 0)
		copy_fail(c, &dir->pair, "", "list it", rc);
	if (rc != 0 || nr == 0)
		return;
	dir->is_backup = page_shows_backup(w, dir, nr);
	if (dir->is_backup)
		return;
	dir->is_begun = true;
	page_push(w->tree, dir);
	w->dir = dir;
	lanes_run(nr, c->makes_room ? 1 : c->lane_nr, page_entry, w);
}

static void
entry_job_run(struct worker *w, struct entry_job *j)
{
	if (!w->tree->copy->stopped && S_ISDIR(j->entry.st.st_mode))
		subdir_begin(w->tree, j->job.dir, &j->entry);
	else if (!w->tree->copy->stopped)
		entry_copy(w, j->job.dir, &j->entry, &j->opened, 0, w->tree->copy->lane_nr);
	fs_close(&j->opened);
	free(j);
}

static void
worker_run(void *arg, uint8_t *buf)
{
	struct worker *w = &(struct worker){.tree = arg, .buf = buf};
	struct job *job;

	while ((job = job_pop(w->tree)) != NULL) {
		struct dir *dir = job->dir;

		if (job->entry != NULL)
			entry_job_run(w, container_of(job, struct entry_job, job));
		else if (!w->tree->copy->stopped)
			page_copy(w, dir);
		dir_put(w->tree, dir);
	}
}

struct thread {
	pthread_t id;
	void (*work)(void *arg, uint8_t *buf);
	void *arg;
	uint8_t *buf;
	int end_fd; /* counts the threads that have ended */
};

static void *
thread_run(void *arg)
{
	const struct thread *t = arg;

	t->work(t->arg, t->buf);
	eventfd_write(t->end_fd, 1);
	return NULL;
}

int
copy_threads_run(struct copy *c, uint32_t nr, void (*work)(void *arg, uint8_t *buf),
		 void (*watch)(void *arg), void *arg)
{
	struct pollfd end = {.fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK), .events = POLLIN};
	struct thread threads[MOVER_THREADS_MAX];
	uint32_t started = 0;
	int rc = end.fd < 0 ? errno : 0;

	/* libdfs frees the files that this thread has removed only while this thread calls it. */
	if (c->makes_room)
		(void)dc_later_wait(0);
	while (rc == 0 && started < MIN(nr, MOVER_THREADS_MAX)) {
		struct thread *t = &threads[started];

		*t = (struct thread){.work = work, .arg = arg, .end_fd = end.fd};
		t->buf = aligned_alloc(FS_BUFFER_BYTES, (size_t)c->lane_nr * FS_BUFFER_BYTES);
		rc = t->buf == NULL ? ENOMEM : pthread_create(&t->id, NULL, thread_run, t);
		if (rc == 0)
			started++;
		else
			free(t->buf);
	}
	for (eventfd_t ended = 0, more; ended < started; watch(arg))
		if (poll(&end, 1, TICK_MS) > 0 && eventfd_read(end.fd, &more) == 0)
			ended += more;
	for (uint32_t i = 0; i < started; i++) {
		pthread_join(threads[i].id, NULL);
		free(threads[i].buf);
	}
	close_fdp(&end.fd);
	progress_clear(&c->progress);
	return started > 0 ? 0 : rc;
}

/* --- the caller's thread: totals and progress --- */

static int
count_entry(const struct fs_level *l, struct fs_entry *e)
{
	struct tree *t = l->visitor->arg;
	struct copy *c = t->copy;

	if (t->ended)
		return ECANCELED;
	if (fs_stat(&l->dir, e->name, &e->st) != 0 ||
	    copy_omits(c, l->path, e->name, S_ISDIR(e->st.st_mode)) != OMIT_NOT ||
	    (!S_ISDIR(e->st.st_mode) && (c->pass == PASS_DIRS || !entry_has_part(c, l->path, e))))
		return 0;
	t->total_bytes += S_ISREG(e->st.st_mode) ? (uint64_t)e->st.st_size : 0;
	return ++t->total_nr % FS_PAGE_NR == 0 || S_ISDIR(e->st.st_mode) ? FS_LATER : 0;
}

/* Errors are ignored here, because the copy reports what cannot be read. */
static int
count_later(const struct fs_level *l, const struct fs_entry *e)
{
	const struct tree *t = l->visitor->arg;

	copy_progress(t->copy, 0, 0);
	return S_ISDIR(e->st.st_mode) && fs_walk_into(l, e) == ECANCELED ? ECANCELED : 0;
}

static void
count(struct tree *t)
{
	const struct copy_top *top = t->top;
	const struct fs_visitor visitor = {.look = count_entry, .later = count_later, .arg = t};

	if (top->only != NULL) {
		t->total_nr = 1;
		t->total_bytes = (uint64_t)top->only->st.st_size;
	} else if (!fs_can(top->dir.src.fs).lists_types) { /* counting would double the requests */
		fs_walk(&top->dir.src, NULL, &visitor);
	}
}

static void
watch(void *arg)
{
	struct tree *t = arg;

	if (++t->tick_nr == COUNT_AFTER_TICKS && t->copy->progress.out != NULL && !t->ended)
		count(t);
	copy_progress(t->copy, t->total_nr, t->total_bytes);
}

int
tree_copy(struct copy *c, struct copy_top *top)
{
	struct tree t = {
	    .copy = c,
	    .top = top,
	    .top_dir = {.pair = top->dir, .ref_nr = 1},
	    .mode = c->mode,
	    .lock = PTHREAD_MUTEX_INITIALIZER,
	    .work = PTHREAD_COND_INITIALIZER,
	};
	int rc = top->dir.dst.fs != NULL ? fs_stat(&top->dir.dst, NULL, &t.dst_st) : 0;

	if (top->only == NULL)
		top_enter(c, &t.top_dir.pair);
	htable_init(&t.inodes);
	if (rc == 0) {
		if (top->only != NULL)
			entry_push(&t, &t.top_dir, top->only, &(struct fs_node){0});
		else
			page_push(&t, &t.top_dir);
		dir_put(&t, &t.top_dir);
		rc = copy_threads_run(c, top->only != NULL ? 1 : c->thread_nr, worker_run, watch,
				      &t);
	}
	if (top->only != NULL) /* its job is left if no thread has started */
		free(t.jobs);
	json_decref(t.top_dir.folded);
	json_decref(t.top_dir.recorded);
	top->dir = t.top_dir.pair; /* with the state of its listing */
	htable_walk(&t.inodes, inode_destroy, &t.inodes);
	htable_fini(&t.inodes);
	return rc;
}
