/* Nodes: found by object id or by name, counted by the kernel's lookups and by open handles. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "base/hash.h"
#include "posix/fuse/names/gone.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pressure.h"
#include "posix/fuse/takeover/takeover.h"

struct timespec
dfuse_file_time(void)
{
	uint64_t ns = dc_clock_ns(true);

	return (struct timespec){.tv_sec = ns / 1000000000, .tv_nsec = ns % 1000000000};
}

ino_t
node_ino(const struct node *n)
{
	return (n->obj != NULL ? il_ino(n->obj->oid) : 1) ^ n->vol->ino_bits;
}

static struct shard *
id_shard(struct dfuse *d, fuse_ino_t id)
{
	return shard_of(d->ids, hash_u64(id));
}

static void
name_set_locked(struct node *n, uint64_t hash)
{
	if (n->name_hash != 0)
		shards_remove(n->vol->d->names, &n->by_name);
	n->name_hash = hash;
	if (hash != 0)
		shards_insert(n->vol->d->names, &n->by_name, hash_u64(hash));
}

void
node_table_init(struct dfuse *d)
{
	shards_init(d->ids);
	shards_init(d->names);
}

static void
node_free(struct node *n)
{
	struct volume *vol = n->vol;

	if (n->obj != NULL && S_ISDIR(n->mode))
		bypass_busy(n, -1);
	free(n->dir_name);
	if (n->obj != NULL)
		dfs_release(n->obj);
	opened_destroy(n->opened);
	record_free(n->saved);
	free(n);
	volume_put(vol);
}

static int
entry_free(struct hnode *entry, void *arg)
{
	node_free(container_of(entry, struct node, by_id));
	return 0;
}

void
node_table_fini(struct dfuse *d)
{
	for (size_t i = 0; i < SHARD_NR; i++)
		htable_walk(&d->ids[i].table, entry_free, NULL);
	shards_fini(d->ids);
	shards_fini(d->names);
}

static struct node *
with_id_locked(struct dfuse *d, fuse_ino_t id)
{
	for (struct hnode *e = htable_first(&id_shard(d, id)->table, hash_u64(id)); e != NULL;
	     e = htable_next(e))
		if (container_of(e, struct node, by_id)->id == id)
			return container_of(e, struct node, by_id);
	return NULL;
}

/* Many threads use one directory. Each remembers its last, until a node leaves that shard. */
struct node *
node_of(struct dfuse *d, fuse_ino_t id)
{
	static _Thread_local struct last_dir {
		fuse_ino_t id;
		struct node *node;
		uint64_t removal_nr;
	} last;
	struct shard *s = id_shard(d, id);
	struct node *n;

	if (id == d->root->id)
		return d->root;
	if (id == last.id && s->removal_nr == last.removal_nr)
		return last.node;
	pthread_mutex_lock(&s->lock);
	n = with_id_locked(d, id);
	if (n != NULL && S_ISDIR(n->mode))
		last = (struct last_dir){id, n, s->removal_nr};
	pthread_mutex_unlock(&s->lock);
	return n;
}

struct node *
node_by_id(struct dfuse *d, fuse_ino_t id)
{
	struct node *n;

	pthread_mutex_lock(&id_shard(d, id)->lock);
	n = with_id_locked(d, id);
	if (n != NULL)
		n->refs++;
	pthread_mutex_unlock(&id_shard(d, id)->lock);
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

/* The node of a volume without dfs has the id of a root. */
static const daos_obj_id_t frame_oid = {.hi = FUSE_ROOT_ID};

static daos_obj_id_t
oid_of(const struct node *n)
{
	return n->obj != NULL ? n->obj->oid : frame_oid;
}

/* The two ids that the node of an object can have, and their shards in the order of locking. */
struct choices {
	fuse_ino_t ids[2];
	struct shard *low, *high;
};

static struct choices
choices_lock(const struct volume *vol, daos_obj_id_t oid)
{
	struct choices c = {.ids = {id_of(vol, oid, false), id_of(vol, oid, true)}};
	struct shard *a = id_shard(vol->d, c.ids[0]), *b = id_shard(vol->d, c.ids[1]);

	c.low = a < b ? a : b;
	c.high = a < b ? b : a;
	pthread_mutex_lock(&c.low->lock);
	if (c.high != c.low)
		pthread_mutex_lock(&c.high->lock);
	return c;
}

static void
choices_unlock(const struct choices *c)
{
	if (c->high != c->low)
		pthread_mutex_unlock(&c->high->lock);
	pthread_mutex_unlock(&c->low->lock);
}

static struct node *
find_locked(const struct volume *vol, daos_obj_id_t oid, const struct choices *c)
{
	for (int i = 0; i < 2; i++) {
		struct node *n = with_id_locked(vol->d, c->ids[i]);

		if (n != NULL && n->vol == vol && same_oid(oid_of(n), oid)) {
			n->refs++;
			return n;
		}
	}
	return NULL;
}

/* obj is NULL in a volume without dfs. No other thread sees a new node before it has its record. */
static struct node *
find_or_add(struct volume *vol, dfs_obj_t *obj)
{
	const daos_obj_id_t oid = obj != NULL ? obj->oid : frame_oid;
	const struct choices c = choices_lock(vol, oid);
	struct node *n = find_locked(vol, oid, &c);

	if (n == NULL && (n = malloc(sizeof(*n))) != NULL) {
		*n = (struct node){
		    .lock = BRIEF_LOCK,
		    .id = c.ids[c.ids[0] == 0 || with_id_locked(vol->d, c.ids[0]) != NULL],
		    .vol = vol,
		    .obj = obj,
		    .refs = 1,
		    .mode = obj != NULL ? obj->mode : S_IFDIR | 0555};
		htable_insert(&id_shard(vol->d, n->id)->table, &n->by_id, hash_u64(n->id));
		vol->refs++;
		node_save_locked(n);
		if (obj != NULL && S_ISDIR(obj->mode))
			bypass_busy(n, 1);
	}
	choices_unlock(&c);
	return n;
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

struct node *
node_by_oid(struct volume *vol, daos_obj_id_t oid)
{
	const struct choices c = choices_lock(vol, oid);
	struct node *n = find_locked(vol, oid, &c);

	choices_unlock(&c);
	return n;
}

uint64_t
name_hash(const struct node *dir, const char *name)
{
	return il_name_hash(node_ino(dir), name) | 1;
}

/* A node keeps its name for a moment after its last reference. */
static bool
ref_unless_gone(struct node *n)
{
	uint64_t old = n->refs;

	while (old > 0)
		if (atomic_compare_exchange_weak(&n->refs, &old, old + 1))
			return true;
	return false;
}

struct node *
node_by_name(const struct node *dir, const char *name)
{
	uint64_t hash = hash_u64(name_hash(dir, name));
	struct shard *s = shard_of(dir->vol->d->names, hash);
	struct hnode *e;

	pthread_mutex_lock(&s->lock);
	e = htable_first(&s->table, hash);
	while (e != NULL && !ref_unless_gone(container_of(e, struct node, by_name)))
		e = htable_next(e);
	pthread_mutex_unlock(&s->lock);
	return e != NULL ? container_of(e, struct node, by_name) : NULL;
}

/* A node has one name, but the kernel keeps those of all its hard links. No bit is ever cleared. */
enum { FORMER_NAME_NR = 1 << 20 };
static _Atomic uint64_t former_names[FORMER_NAME_NR / 64];

void
name_note_former(uint64_t hash)
{
	const uint64_t bit = hash_u64(hash) % FORMER_NAME_NR;

	former_names[bit / 64] |= 1ULL << bit % 64;
}

bool
name_may_be_former(const struct node *dir, const char *name)
{
	const uint64_t bit = hash_u64(name_hash(dir, name)) % FORMER_NAME_NR;

	return (former_names[bit / 64] >> bit % 64 & 1) != 0;
}

bool
node_name_drop(const struct node *dir, const char *name)
{
	struct node *n = node_by_name(dir, name);

	if (n == NULL)
		return false;
	node_lock(n);
	name_set_locked(n, 0);
	node_save_locked(n);
	node_unlock(n);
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

/* Exchange a reference to a directory for one to its parent, or for NULL. */
static struct node *
dir_ascend(struct node *dir, char ret_name[DFS_MAX_NAME + 1])
{
	daos_obj_id_t oid = {0};
	struct node *parent;

	node_lock(dir);
	if (dir->dir_name != NULL) {
		oid = dir->dir_name->parent;
		snprintf(ret_name, DFS_MAX_NAME + 1, "%s", dir->dir_name->text);
	}
	node_unlock(dir);
	parent = daos_obj_id_is_nil(oid) ? NULL : node_by_oid(dir->vol, oid);
	node_forget(dir, 1);
	return parent;
}

bool
node_path(struct node *dir, const char *name, char path[PATH_MAX])
{
	char *begin = path + PATH_MAX - 1, text[DFS_MAX_NAME + 1];
	bool whole = false;

	*begin = '\0';
	node_ref(dir);
	while (dir != NULL && strlen(name) < (size_t)(begin - path)) {
		begin -= strlen(name);
		memcpy(begin, name, strlen(name)); /* NOLINT(bugprone-not-null-terminated-result) */
		*--begin = '/';
		whole = same_oid(dir->obj->oid, dir->vol->dfs->root_oid);
		if (whole)
			break;
		dir = dir_ascend(dir, text);
		name = text;
	}
	if (dir != NULL)
		node_forget(dir, 1);
	memmove(path, begin, path + PATH_MAX - begin);
	return whole;
}

void
node_named(struct node *n, const struct node *dir, const char *name)
{
	uint64_t hash = dir != NULL ? name_hash(dir, name) : 0;
	struct dfs_known known = {0};

	node_lock(n);
	n->unlinked |= dir == NULL;
	if (dir != NULL) {
		n->named_ns = dfuse_now_ns();
		n->name_until_ns = MAX(n->name_until_ns, n->named_ns);
		n->name_slot = name_slot(name);
		n->name_lost = false;
		n->cleared_name = 0;
	}
	if (n->obj != NULL && !S_ISDIR(n->mode))
		dfs_obj_known(n->obj, &known);
	if (S_ISDIR(n->mode) ? n->obj != NULL && n->name_hash != hash
			     : known.e.nlink > 1 || n->dir_name != NULL)
		dir_name_set_locked(n, dir != NULL && dir->vol == n->vol ? &dir->obj->oid : NULL,
				    name);
	if (n->obj != NULL && n->name_hash != hash) {
		name_set_locked(n, hash);
		node_save_locked(n);
	}
	node_unlock(n);
}

/* That time counts from when the asking thread next runs, which kernel_cache.c takes to be within a
 * second. */
void
node_name_kept(struct node *n, double seconds)
{
	const uint64_t until_ns =
	    dfuse_now_ns() + (uint64_t)((MIN(seconds, INT32_MAX) + 1) * SECOND_NS);

	node_lock(n);
	n->name_until_ns = MAX(n->name_until_ns, until_ns);
	node_unlock(n);
}

int
node_get(struct volume *vol, dfs_obj_t *obj, struct node **ret_node)
{
	struct node *n = find_or_add(vol, obj);

	if (n == NULL || n->obj != obj)
		dfs_release(obj);
	else
		pressure_note_node(vol->d);
	*ret_node = n;
	return n != NULL ? 0 : ENOMEM;
}

int
node_of_frame(struct volume *vol, struct node **ret_node)
{
	*ret_node = find_or_add(vol, NULL);
	return *ret_node != NULL ? 0 : ENOMEM;
}

/* The kernel may have any pages and any size of the file. */
static void
resume_locked(struct node *n, struct saved_node *s)
{
	name_set_locked(n, s->name_hash);
	n->name_slot = name_slot(s->name);
	if (S_ISDIR(n->mode) && s->name[0] != '\0')
		dir_name_set_locked(n, &s->dir, s->name);
	n->saved = s;
	s->head.local = n;
	n->refs += s->lookup_nr;
	n->unlinked = s->name_hash == 0;
	n->unread = n->obj != NULL;
	n->paged = S_ISREG(n->mode);
	n->unrecorded = n->has_mappable = n->paged;
	if (n->paged)
		n->size.most = SIZE_UNKNOWN;
	n->size.is_inherited = true;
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
	if (n->saved == NULL && n->id != s->id) {
		shards_remove(vol->d->ids, &n->by_id);
		n->id = s->id;
		shards_insert(vol->d->ids, &n->by_id, hash_u64(n->id));
	}
	node_lock(n);
	if (n->saved == NULL) {
		resume_locked(n, s);
	} else {
		n->saved->lookup_nr += s->lookup_nr;
		n->refs += s->lookup_nr - 1;
	}
	node_unlock(n);
	node_name_kept(n, 1); /* by the predecessor's answers */
	return n->saved == s ? 0 : EEXIST;
}

void
node_ref(struct node *n)
{
	n->refs++;
}

/* The last reference goes under the lock of the shard, so a node that is found by id has one. */
void
node_forget(struct node *n, uint64_t nr)
{
	struct dfuse *d = n->vol->d;
	struct shard *s;
	uint64_t old;

	if (refs_drop_unless_last(&n->refs, nr) || n == d->root)
		return;
	s = id_shard(d, n->id);
	pthread_mutex_lock(&s->lock);
	old = n->refs;
	while (!atomic_compare_exchange_weak(&n->refs, &old, old > nr ? old - nr : 0))
		;
	if (old <= nr)
		htable_remove(&s->table, &n->by_id);
	s->removal_nr += old <= nr;
	pthread_mutex_unlock(&s->lock);
	if (old > nr)
		return;
	name_set_locked(n, 0);
	node_free(n);
}

void
node_reopen_locked(struct node *n)
{
	n->opened->handle_nr++;
	n->refs++;
}

int
node_open(struct node *n)
{
	bool is_open;

	node_lock(n);
	if (n->opened == NULL)
		n->opened = opened_create(n);
	is_open = n->opened != NULL;
	if (is_open)
		node_reopen_locked(n);
	node_unlock(n);
	return is_open ? 0 : ENOMEM;
}

void
node_close(struct node *n)
{
	struct opened *o;

	node_lock(n);
	o = --n->opened->handle_nr == 0 ? n->opened : NULL;
	if (o != NULL)
		n->opened = NULL;
	node_unlock(n);
	opened_destroy(o);
	node_forget(n, 1);
}

void
node_outdated_locked(struct node *n)
{
	n->changed_ns = dfuse_now_ns();
	bypass_node_changed_locked(n);
	mapping_follow_locked(n);
}

void
node_outdated(struct node *n)
{
	node_lock(n);
	node_outdated_locked(n);
	node_unlock(n);
}

static void
change_note(struct node *n, bool by_call)
{
	node_lock(n);
	node_outdated_locked(n);
	if (by_call || !n->vol->cache.delays_all)
		node_mark_unstored_locked(n);
	node_unlock(n);
}

void
node_changed(struct node *n)
{
	change_note(n, true);
}

void
node_stored(struct node *n)
{
	change_note(n, false);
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
