/* Nodes: found by object id or by name, counted by the kernel's lookups and by open handles. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/hash.h"
#include "posix/fuse/dfuse.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/takeover/takeover.h"

enum { BUCKETS_MIN = 1024 };

struct timespec
dfuse_file_time(void)
{
	uint64_t ns = dc_clock_ns(true);

	return (struct timespec){.tv_sec = ns / 1000000000, .tv_nsec = ns % 1000000000};
}

uint64_t
dfuse_now_ns(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return ns_of_time(ts);
}

ino_t
node_ino(const struct node *n)
{
	return (n->obj != NULL ? il_ino(n->obj->oid) : 1) ^ n->vol->ino_bits;
}

static struct node **
bucket_of(const struct dfuse *d, fuse_ino_t id)
{
	return &d->buckets[hash_u64(id) & (d->bucket_nr - 1)];
}

static struct node **
name_bucket_of(const struct dfuse *d, uint64_t hash)
{
	return &d->name_buckets[hash >> 32 & (d->bucket_nr - 1)];
}

static void
link_locked(struct dfuse *d, struct node *n)
{
	struct node **bucket = bucket_of(d, n->id);

	n->next = *bucket;
	*bucket = n;
}

static void
unlink_locked(struct dfuse *d, struct node *n)
{
	struct node **link = bucket_of(d, n->id);

	while (*link != n)
		link = &(*link)->next;
	*link = n->next;
}

static void
name_link_locked(struct dfuse *d, struct node *n)
{
	struct node **bucket = name_bucket_of(d, n->name_hash);

	n->name_next = *bucket;
	*bucket = n;
}

static void
name_unlink_locked(struct dfuse *d, struct node *n)
{
	struct node **link = name_bucket_of(d, n->name_hash);

	if (n->name_hash == 0)
		return;
	while (*link != n)
		link = &(*link)->name_next;
	*link = n->name_next;
	n->name_hash = 0;
}

/* Without memory the chains get longer. */
static int
table_resize(struct dfuse *d, size_t nr)
{
	struct node **old = d->buckets, **both = calloc(2 * nr, sizeof(struct node *));
	size_t old_nr = d->bucket_nr;

	if (both == NULL)
		return ENOMEM;
	d->buckets = both;
	d->name_buckets = both + nr;
	d->bucket_nr = nr;
	for (size_t i = 0; i < old_nr; i++) {
		for (struct node *n = old[i], *next; n != NULL; n = next) {
			next = n->next;
			link_locked(d, n);
			if (n->name_hash != 0)
				name_link_locked(d, n);
		}
	}
	free(old);
	return 0;
}

int
node_table_init(struct dfuse *d)
{
	return table_resize(d, BUCKETS_MIN);
}

static void
node_free(struct node *n)
{
	struct volume *vol = n->vol;

	if (n->obj != NULL && S_ISDIR(n->mode)) {
		bypass_busy(n, -1);
		free(n->dir_name);
	}
	if (n->obj != NULL)
		dfs_release(n->obj);
	if (n->opened != NULL)
		locks_free(n->opened->locks);
	free(n->opened);
	record_free(n->saved);
	free(n);
	volume_put(vol);
}

void
node_table_fini(struct dfuse *d)
{
	for (size_t i = 0; i < d->bucket_nr; i++) {
		for (struct node *n = d->buckets[i], *next; n != NULL; n = next) {
			next = n->next;
			node_free(n);
		}
	}
	free(d->buckets);
}

static struct node *
with_id_locked(const struct dfuse *d, fuse_ino_t id)
{
	struct node *n = *bucket_of(d, id);

	while (n != NULL && n->id != id)
		n = n->next;
	return n;
}

struct node *
node_of(struct dfuse *d, fuse_ino_t id)
{
	struct node *n;

	dfuse_lock(d);
	n = with_id_locked(d, id);
	dfuse_unlock(d);
	return n;
}

struct node *
node_by_id(struct dfuse *d, fuse_ino_t id)
{
	struct node *n;

	dfuse_lock(d);
	n = with_id_locked(d, id);
	if (n != NULL)
		n->refs++;
	dfuse_unlock(d);
	return n;
}

/* A node whose id another has, which takes 2^32 mounts or a collision of hashes, gets the second
 * choice. Its handles last only while the kernel knows it. */
static fuse_ino_t
id_of(const struct volume *vol, daos_obj_id_t oid, bool second)
{
	return (second ? hash_combine(hash_combine(oid.lo, oid.hi), vol->ino_bits) : il_ino(oid)) ^
	       vol->id_bits;
}

static struct node *
peek_locked(const struct volume *vol, daos_obj_id_t oid)
{
	for (int second = 0; second < 2; second++) {
		struct node *n = with_id_locked(vol->d, id_of(vol, oid, second));

		if (n != NULL && n->vol == vol && n->obj != NULL && same_oid(n->obj->oid, oid))
			return n;
	}
	return NULL;
}

/* The node of a volume without dfs has the id of a root. */
static daos_obj_id_t
oid_of(const struct node *n)
{
	return n->obj != NULL ? n->obj->oid : (daos_obj_id_t){.hi = FUSE_ROOT_ID};
}

static void
insert_locked(struct node *n)
{
	struct dfuse *d = n->vol->d;

	n->id = id_of(n->vol, oid_of(n), false);
	if (n->id == 0 || with_id_locked(d, n->id) != NULL)
		n->id = id_of(n->vol, oid_of(n), true);
	if (++d->node_nr > 2 * d->bucket_nr)
		table_resize(d, 2 * d->bucket_nr);
	link_locked(d, n);
	n->vol->refs++;
	node_save_locked(n);
}

struct fuse_entry_param
node_entry(struct node *n)
{
	uint32_t generation =
	    hash_combine(hash_combine(oid_of(n).lo, oid_of(n).hi), n->vol->generation_bits);

	export_note(n);
	node_lookups_add(n, 1);
	return (struct fuse_entry_param){.ino = n->id,
					 .generation = n->id != FUSE_ROOT_ID ? generation : 0};
}

static struct node *
find_locked(const struct volume *vol, daos_obj_id_t oid)
{
	struct node *n = peek_locked(vol, oid);

	if (n != NULL)
		n->refs++;
	return n;
}

struct node *
node_by_oid(struct volume *vol, daos_obj_id_t oid)
{
	struct node *n;

	dfuse_lock(vol->d);
	n = find_locked(vol, oid);
	dfuse_unlock(vol->d);
	return n;
}

static uint64_t
name_hash(const struct node *dir, const char *name)
{
	return il_name_hash(node_ino(dir), name) | 1;
}

struct node *
node_by_name(const struct node *dir, const char *name)
{
	struct dfuse *d = dir->vol->d;
	uint64_t hash = name_hash(dir, name);
	struct node *n;

	dfuse_lock(d);
	for (n = *name_bucket_of(d, hash); n != NULL && n->name_hash != hash; n = n->name_next)
		;
	if (n != NULL)
		n->refs++;
	dfuse_unlock(d);
	return n;
}

bool
node_name_drop(const struct node *dir, const char *name)
{
	struct node *n = node_by_name(dir, name);

	if (n == NULL)
		return false;
	dfuse_lock(n->vol->d);
	name_unlink_locked(n->vol->d, n);
	node_save_locked(n);
	dfuse_unlock(n->vol->d);
	node_forget(n, 1);
	return true;
}

static void
dir_name_set_locked(struct node *n, const daos_obj_id_t *dir, const char *name)
{
	free(n->dir_name);
	n->dir_name = dir != NULL ? malloc(sizeof(*n->dir_name) + strlen(name) + 1) : NULL;
	if (n->dir_name != NULL) {
		n->dir_name->parent = *dir;
		memcpy(n->dir_name->text, name, strlen(name) + 1);
	}
}

bool
node_path(const struct node *dir, const char *name, char path[PATH_MAX])
{
	struct volume *vol = dir->vol;
	char *begin = path + PATH_MAX - 1;
	bool whole = false;

	*begin = '\0';
	dfuse_lock(vol->d);
	while (dir != NULL && strlen(name) < (size_t)(begin - path)) {
		begin -= strlen(name);
		memcpy(begin, name, strlen(name)); /* NOLINT(bugprone-not-null-terminated-result) */
		*--begin = '/';
		whole = same_oid(dir->obj->oid, vol->dfs->root_oid);
		if (whole || dir->dir_name == NULL)
			break;
		name = dir->dir_name->text;
		dir = peek_locked(vol, dir->dir_name->parent);
	}
	dfuse_unlock(vol->d);
	memmove(path, begin, path + PATH_MAX - begin);
	return whole;
}

void
node_named(struct node *n, const struct node *dir, const char *name)
{
	struct dfuse *d = n->vol->d;
	uint64_t hash = dir != NULL ? name_hash(dir, name) : 0;

	dfuse_lock(d);
	n->unlinked |= dir == NULL;
	if (dir != NULL)
		n->name_slot = name_slot(name);
	if (n->obj != NULL && n->name_hash != hash) {
		name_unlink_locked(d, n);
		n->name_hash = hash;
		if (S_ISDIR(n->mode))
			dir_name_set_locked(
			    n, dir != NULL && dir->vol == n->vol ? &dir->obj->oid : NULL, name);
		if (hash != 0)
			name_link_locked(d, n);
		node_save_locked(n);
	}
	dfuse_unlock(d);
}

int
node_get(struct volume *vol, dfs_obj_t *obj, struct node **ret_node)
{
	struct dfuse *d = vol->d;
	struct node *n;

	dfuse_lock(d);
	n = find_locked(vol, obj->oid);
	if (n == NULL && (n = malloc(sizeof(*n))) != NULL) {
		*n = (struct node){.vol = vol, .obj = obj, .refs = 1, .mode = obj->mode};
		insert_locked(n);
		if (S_ISDIR(n->mode))
			bypass_busy(n, 1);
	}
	dfuse_unlock(d);
	if (n == NULL || n->obj != obj)
		dfs_release(obj);
	*ret_node = n;
	return n != NULL ? 0 : ENOMEM;
}

int
node_of_frame(struct volume *vol, struct node **ret_node)
{
	dfuse_lock(vol->d);
	if (vol->frame == NULL && (vol->frame = malloc(sizeof(struct node))) != NULL) {
		*vol->frame = (struct node){.vol = vol, .mode = S_IFDIR | 0555};
		insert_locked(vol->frame);
	}
	*ret_node = vol->frame;
	if (vol->frame != NULL)
		vol->frame->refs++;
	dfuse_unlock(vol->d);
	return *ret_node != NULL ? 0 : ENOMEM;
}

/* The kernel may have any pages and any size of the file. */
static void
resume_locked(struct node *n, struct saved_node *s)
{
	struct dfuse *d = n->vol->d;

	unlink_locked(d, n);
	n->id = s->id;
	link_locked(d, n);
	n->name_hash = s->name_hash;
	n->name_slot = name_slot(s->name);
	if (n->name_hash != 0)
		name_link_locked(d, n);
	if (S_ISDIR(n->mode) && s->name[0] != '\0')
		dir_name_set_locked(n, &s->dir, s->name);
	n->saved = s;
	s->head.local = n;
	n->refs += s->lookup_nr;
	n->unlinked = s->name_hash == 0;
	n->unread = n->obj != NULL;
	n->unrecorded = n->paged = S_ISREG(n->mode);
	if (n->paged)
		n->size.most = SIZE_UNKNOWN;
	n->told = UINT64_MAX;
}

int
node_resume(struct volume *vol, struct saved_node *s)
{
	dfs_obj_t *obj = NULL;
	struct node *n;
	int rc =
	    vol->dfs != NULL ? dfs_obj_at(vol->dfs, s->oid, s->mode, s->dir, s->name, &obj) : 0;

	if (rc == 0)
		rc = obj != NULL ? node_get(vol, obj, &n) : node_of_frame(vol, &n);
	if (rc != 0)
		return rc;
	dfuse_lock(vol->d);
	if (n->saved == NULL) {
		resume_locked(n, s);
		n->own_ns = s->own_ns;
	} else {
		n->saved->lookup_nr += s->lookup_nr;
		n->refs += s->lookup_nr - 1;
	}
	dfuse_unlock(vol->d);
	return n->saved == s ? 0 : EEXIST;
}

void
node_ref(struct node *n)
{
	dfuse_lock(n->vol->d);
	n->refs++;
	dfuse_unlock(n->vol->d);
}

void
node_forget(struct node *n, uint64_t nr)
{
	struct dfuse *d = n->vol->d;
	bool gone;

	dfuse_lock(d);
	n->refs -= nr < n->refs ? nr : n->refs;
	gone = n->refs == 0 && n != d->root;
	if (gone && n->obj == NULL)
		n->vol->frame = NULL;
	if (gone) {
		unlink_locked(d, n);
		name_unlink_locked(d, n);
		d->node_nr--;
	}
	dfuse_unlock(d);
	if (gone)
		node_free(n);
}

int
node_open(struct node *n)
{
	int rc = ENOMEM;

	dfuse_lock(n->vol->d);
	if (n->opened == NULL && (n->opened = calloc(1, sizeof(*n->opened))) != NULL) {
		list_init(&n->opened->turns);
		list_init(&n->opened->zeroings);
		list_init(&n->opened->raises);
	}
	if (n->opened != NULL) {
		n->opened->handle_nr++;
		n->refs++;
		rc = 0;
	}
	dfuse_unlock(n->vol->d);
	return rc;
}

void
node_close(struct node *n)
{
	struct opened *o;

	dfuse_lock(n->vol->d);
	o = --n->opened->handle_nr == 0 ? n->opened : NULL;
	if (o != NULL)
		n->opened = NULL;
	dfuse_unlock(n->vol->d);
	if (o != NULL) {
		locks_free(o->locks);
		zeroings_free(o);
	}
	free(o);
	node_forget(n, 1);
}

void
node_outdated(struct node *n)
{
	uint64_t now_ns = dfuse_now_ns();

	dfuse_lock(n->vol->d);
	n->changed_ns = now_ns;
	bypass_node_changed_locked(n);
	dfuse_unlock(n->vol->d);
}

void
node_changed(struct node *n)
{
	session_note_change(n);
	node_outdated(n);
	node_mark_unstored(n);
}

fuse_ino_t
node_parent_id(struct node *n, char name[DFS_MAX_NAME + 1])
{
	struct node *dir;
	dfs_obj_t *parent;
	fuse_ino_t id;

	if (n->obj == NULL || dfs_obj_parent(n->obj, &parent, name) != 0)
		return 0;
	dir = node_by_oid(n->vol, parent->oid);
	dfs_release(parent);
	if (dir == NULL)
		return 0;
	id = node_id(dir);
	node_forget(dir, 1);
	return id;
}
