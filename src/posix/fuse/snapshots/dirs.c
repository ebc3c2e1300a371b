/*
 * DIR/.snapshots and DIR/.snapshots/NAME.
 *
 * Each of them is a volume. The kernel lets a directory have only one name, so a/.snapshots/NAME/b
 * and a/b/.snapshots/NAME need different nodes for the same object.
 */
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/hash.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/snapshots/internal.h"
#include "posix/fuse/takeover/takeover.h"

enum { NAME_SECONDS = 1 }; /* the kernel keeps these names no longer */

static void
snapdir_free(struct volume *vol)
{
	struct snapdir *s = container_of(vol, struct snapdir, vol);
	struct catalog *c = s->catalog;

	if (s->top != NULL)
		dfs_release(s->top);
	if (s->mount != NULL)
		snap_mount_put(c, s->mount);
	free(s);
	volume_put(c->vol);
}

bool
snapdir_is(const struct node *n)
{
	return n->obj == NULL && n->vol->free == snapdir_free;
}

struct snapdir *
snapdir_of(const struct node *n)
{
	return container_of(n->vol, struct snapdir, vol);
}

/* --- the volumes --- */

static struct list *
bucket_of(struct catalog *c, daos_obj_id_t dir)
{
	return &c->snapdirs[(il_ino(dir) * 0x9e3779b97f4a7c15ULL >> 32) % SNAPDIR_BUCKET_NR];
}

static struct snapdir *
find_locked(struct catalog *c, daos_obj_id_t dir, const char *path, daos_epoch_t epoch)
{
	struct list *pos;

	list_for_each (pos, bucket_of(c, dir)) {
		struct snapdir *s = list_entry(pos, struct snapdir, vol.link);

		if (same_oid(s->dir, dir) &&
		    (s->mount != NULL ? s->mount->dfs->epoch : 0) == epoch &&
		    strcmp(s->path, path) == 0) {
			s->vol.refs++;
			return s;
		}
	}
	return NULL;
}

static struct snapdir *
snapdir_new(struct catalog *c, daos_obj_id_t dir, const char *path)
{
	struct snapdir *s = calloc(1, sizeof(*s) + strlen(path) + 1);
	struct volume *base = c->vol;

	if (s == NULL)
		return NULL;
	s->vol = (struct volume){.d = base->d,
				 .refs = 1,
				 .poh = base->poh,
				 .coh = base->coh,
				 .cache = base->cache,
				 .ino_bits = snap_ino_bits(c, UINT64_MAX) ^ il_ino(dir),
				 .free = snapdir_free};
	s->vol.cache.write_behind = false;
	list_init(&s->vol.link);
	s->catalog = c;
	s->dir = dir;
	memcpy(s->path, path, strlen(path) + 1);
	base->refs++;
	return s;
}

/* A symbolic link that had one of the names is not followed. */
static int
path_walk(dfs_t *dfs, char *path, dfs_obj_t **ret_dir)
{
	dfs_obj_t *dir = NULL;
	char *rest = NULL;
	int rc = dfs_lookup(dfs, "/", O_PATH, &dir, NULL, NULL);

	for (char *name = strtok_r(path, "/", &rest); rc == 0 && name != NULL;
	     name = strtok_r(NULL, "/", &rest)) {
		dfs_obj_t *parent = dir;

		rc = dfs_lookup_rel(dfs, parent, name, O_PATH | O_NOFOLLOW, &dir, NULL, NULL);
		dfs_release(parent);
		if (rc == 0 && !S_ISDIR(dir->mode)) {
			dfs_release(dir);
			rc = ENOENT;
		}
	}
	if (rc == 0)
		*ret_dir = dir;
	return rc;
}

static int
view_open(struct snapdir *s, daos_epoch_t epoch)
{
	char *path = strdup(s->path);
	struct stat st;
	int rc = path == NULL ? ENOMEM : snap_mount_get(s->catalog, epoch, &s->mount);

	if (rc == 0) {
		s->vol.dfs = s->mount->dfs;
		s->vol.ino_bits = snap_ino_bits(s->catalog, epoch);
		rc = path_walk(s->vol.dfs, path, &s->top);
	}
	free(path);
	if (rc == 0)
		rc = dfs_ostat(s->vol.dfs, s->top, &st);
	return rc == ERESTART ? ENOENT : rc; /* the snapshot has just been destroyed */
}

static void
snapdir_save(struct snapdir *s)
{
	struct saved_volume *saved =
	    s->vol.d->resuming ? NULL : volume_record(&s->vol, s->path, strlen(s->path) + 1);

	if (saved == NULL)
		return;
	saved->base = record_off(s->catalog->vol->saved);
	saved->dir = s->dir;
	saved->head.kind = RECORD_VOLUME;
	s->vol.saved = saved;
}

/* epoch 0: .snapshots itself. The caller puts the volume. */
static int
volume_get(struct catalog *c, daos_obj_id_t dir, const char *path, daos_epoch_t epoch,
	   struct snapdir **ret_s)
{
	struct dfuse *d = c->vol->d;
	struct snapdir *fresh;
	int rc;

	dfuse_lock(d);
	*ret_s = find_locked(c, dir, path, epoch);
	dfuse_unlock(d);
	if (*ret_s != NULL)
		return 0;
	fresh = snapdir_new(c, dir, path);
	if (fresh == NULL)
		return ENOMEM;
	fresh->vol.id_bits =
	    hash_combine(hash_combine(il_name_hash(il_ino(dir), path), epoch), c->vol->id_bits);
	fresh->vol.generation_bits = hash_combine(c->vol->generation_bits, epoch);
	rc = epoch != 0 ? view_open(fresh, epoch) : 0;
	if (rc == 0) {
		dfuse_lock(d);
		*ret_s = find_locked(c, dir, path, epoch);
		if (*ret_s == NULL) {
			*ret_s = fresh;
			snapdir_save(fresh);
			list_push_back(bucket_of(c, dir), &fresh->vol.link);
		}
		dfuse_unlock(d);
	}
	if (*ret_s != fresh)
		volume_put(&fresh->vol);
	return rc;
}

struct volume *
snapdir_resume(struct volume *base, struct saved_volume *saved)
{
	struct snapdir *s;

	if (base->catalog == NULL ||
	    volume_get(base->catalog, saved->dir, saved->data, saved->epoch, &s) != 0)
		return NULL;
	s->vol.saved = saved;
	return &s->vol;
}

int
snapdir_get(fuse_req_t req, const struct snapdir *s, const char *path, daos_epoch_t epoch,
	    struct snapdir **ret_view)
{
	int rc = volume_get(s->catalog, s->dir, path, epoch, ret_view);

	if (rc == 0 && (rc = ancestors_permit(req, (*ret_view)->top, s->catalog->vol, path)) != 0)
		volume_put(&(*ret_view)->vol);
	return rc;
}

int
snapdir_path(const struct snapdir *s, char path[PATH_MAX])
{
	struct node *dir = node_by_oid(s->catalog->vol, s->dir);
	bool known = dir != NULL && node_path(dir, "", path);

	if (dir != NULL)
		node_forget(dir, 1);
	if (!known)
		return ENOENT;
	*strrchr(path, '/') = '\0';
	return 0;
}

/* --- requests --- */

/* ENODATA for the link to a container would let libduns take the path for one of the present. */
static int
xattr_refusal(const char *name)
{
	static const char *const of_mount[] = {IL_XATTR_MOUNT, IL_XATTR_POOL, IL_XATTR_CONT,
					       IL_XATTR_DFS};

	for (size_t i = 0; i < countof(of_mount); i++)
		if (strncmp(name, of_mount[i], strlen(of_mount[i])) == 0)
			return 0;
	return strcmp(name, DUNS_XATTR_NAME) == 0 ? EXDEV : ENODATA;
}

int
snapdir_refusal(const struct fuse_in_header *in)
{
	switch (in->opcode) {
	case FUSE_OPENDIR:
	case FUSE_READDIR:
	case FUSE_READDIRPLUS:
	case FUSE_RELEASEDIR:
	case FUSE_FSYNCDIR:
		return 0;
	case FUSE_GETXATTR:
		return xattr_refusal((const char *)(in + 1) + sizeof(struct fuse_getxattr_in));
	case FUSE_LISTXATTR:
		return ENOTSUP;
	case FUSE_IOCTL:
		return ENOTTY;
	default:
		return EROFS;
	}
}

/* The kernel gets the reference to n. It remembers no missing name, since a snapshot may come. */
static void
reply_node(fuse_req_t req, int rc, struct node *dir, const char *name, struct node *n,
	   double seconds)
{
	struct fuse_entry_param e;

	if (rc != 0) {
		reply_rc(req, rc);
		return;
	}
	node_count(n);
	entry_fill(dir, name, n, request_began_ns(), &e);
	e.entry_timeout = MIN(e.entry_timeout, seconds);
	if (fuse_reply_entry(req, &e) == -ENOENT)
		node_forget(n, 1);
}

bool
snapdir_reply(fuse_req_t req, struct node *dir, const char *name)
{
	struct catalog *c = dir->vol->catalog;
	struct node *n = NULL;
	struct snapdir *s;
	daos_epoch_t any;
	int rc;

	if (c == NULL || strcmp(name, c->dir_name) != 0)
		return false;
	rc = catalog_find(c, NULL, &any);
	if (rc == 0)
		rc = volume_get(c, dir->obj->oid, "", 0, &s);
	if (rc == 0) {
		rc = node_of_frame(&s->vol, &n);
		volume_put(&s->vol);
	}
	reply_node(req, rc, dir, name, n, NAME_SECONDS);
	return true;
}

/* The kernel shares its names among users, and knows nothing of the directories that were above
 * this one. With several users it must therefore ask for the name on each walk. */
void
snapdir_lookup(fuse_req_t req, struct node *dir, const char *name)
{
	struct snapdir *s = snapdir_of(dir), *view;
	struct node *n = NULL;
	char path[PATH_MAX];
	daos_epoch_t epoch;
	dfs_obj_t *top;
	int rc = catalog_find(s->catalog, name, &epoch);

	if (rc == 0)
		rc = snapdir_path(s, path);
	if (rc == 0)
		rc = snapdir_get(req, s, path, epoch, &view);
	if (rc == 0) {
		rc = dfs_dup(view->vol.dfs, view->top, O_PATH, &top);
		if (rc == 0)
			rc = node_get(&view->vol, top, &n);
		volume_put(&view->vol);
	}
	reply_node(req, rc, dir, name, n, dfuse_of(req)->conf.multi_user ? 0 : NAME_SECONDS);
}
