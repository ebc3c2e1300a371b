/* The helpers of fs.h that work on every kind of file system, such as walks over a tree. */
#include "mover/fs.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/time_units.h"
#include "client/dfs/dfs_types.h"
#include "client/duns/place.h"
#include "toolkit/target/target.h"

uid_t
fs_uid(const struct fs *fs)
{
	return fs_can(fs).has_account ? fs->account : geteuid();
}

int
fs_create(const struct fs_node *dir, const char *name, mode_t mode, struct fs_node *ret)
{
	return dir->fs->ops->create(dir, name, &(struct fs_new){mode, fs_uid(dir->fs)}, ret);
}

int
fs_look(const struct fs_node *dir, struct fs_entry *e, bool with_data, struct fs_node *ret)
{
	e->is_bare = false;
	return FS_CALL(dir->fs, look, fs_stat(dir, e->name, &e->st), dir, e, with_data, ret);
}

/* The step is guessed from the zeros at the end of the times. Nobody can choose a ctime, so it has
 * all the digits that its file system keeps. */
long
fs_time_step(const struct fs *fs, const struct stat *st)
{
	long step = fs_can(fs).has_exact_times ? 1 : (long)SECOND_NS;

	while (st->st_ctim.tv_nsec % step != 0 || st->st_mtim.tv_nsec % step != 0)
		step /= 10;
	return step;
}

/* A hard link that is added or removed changes only the ctime, so the ctime is ignored if the
 * number of links differs. */
bool
fs_same_version(const struct stat *a, const struct stat *b)
{
	return a->st_ino == b->st_ino && a->st_size == b->st_size && a->st_mode == b->st_mode &&
	       a->st_uid == b->st_uid && a->st_gid == b->st_gid &&
	       time_ns(a->st_mtim) == time_ns(b->st_mtim) &&
	       (time_ns(a->st_ctim) == time_ns(b->st_ctim) || a->st_nlink != b->st_nlink);
}

int
fs_is_still(const struct fs_node *file, const struct stat *seen)
{
	struct stat now;
	size_t len = 0;
	int rc;

	if (file->fs->epoch != 0 || fs_can(file->fs).lists_types)
		return 0;
	rc = fs_stat(file, NULL, &now);
	/* In a container, a file moves when its number of links changes, and its extended
	 * attributes can be missed meanwhile. */
	if (rc == 0 && now.st_nlink != seen->st_nlink && fs_is_container(file->fs))
		rc = fs_list_xattr(file, NULL, &len);
	return rc == ENOENT || (rc == 0 && (len > 0 || !fs_same_version(seen, &now))) ? ESTALE : rc;
}

const char *
temp_name(const char *name, char temp[TEMP_NAME_SIZE])
{
	snprintf(temp, TEMP_NAME_SIZE, TEMP_PREFIX "%016" PRIx64,
		 hash_bytes(name, strlen(name), 0));
	return temp;
}

bool
is_temp_name(const char *name)
{
	return strncmp(name, TEMP_PREFIX, strlen(TEMP_PREFIX)) == 0 &&
	       strlen(name) == TEMP_NAME_SIZE - 1;
}

/* The temporary name must still be that of our file. A container needs no such check, because
 * setting the attributes of a replaced file has failed already. */
int
fs_commit(const struct fs_node *dir, const char *name, struct fs_node *file)
{
	char temp[TEMP_NAME_SIZE];
	struct stat ours, named;
	int rc = 0;

	temp_name(name, temp);
	if (file->fs != NULL && !fs_is_container(dir->fs))
		rc = fs_stat(file, NULL, &ours) ?: fs_stat(dir, temp, &named) ?: fs_same_inode(&ours, &named) ? 0 : ENOENT;
	return rc ?: fs_close(file) ?: fs_rename(dir, temp, dir, name);
}

int
fs_store_in_steps(const struct fs_node *dir, struct fs_file *f)
{
	const struct fs_ops *ops = dir->fs->ops;
	const struct fs_new what = {(f->what & FS_MODE) != 0 ? S_IFREG | 0600 : f->st.st_mode,
				    (f->what & FS_OWNER) != 0 ? f->st.st_uid : fs_uid(dir->fs),
				    f->layout};
	struct fs_node file = {0};
	char temp[TEMP_NAME_SIZE];
	size_t len = 0;
	int rc = ops->create(dir, temp_name(f->name, temp), &what, &file);

	if (rc == EEXIST && (rc = fs_unlink(dir, temp)) == 0)
		rc = ops->create(dir, temp, &what, &file);
	if (rc != 0)
		return rc;
	if ((f->what & FS_XATTRS) != 0 && fs_list_xattr(&file, NULL, &len) == 0 && len > 0)
		rc = fs_set_xattr(&file, ACL_ACCESS, NULL, 0);
	if (rc == ENODATA)
		rc = 0;
	if (rc == 0 && f->st.st_size > 0)
		rc = ops->write(&file,
				(struct fs_range){(void *)f->data, 0, (uint64_t)f->st.st_size});
	if (rc == 0)
		rc = fs_set_attr(&file, NULL, &f->st, f->what);
	if ((rc == EPERM || rc == ENOTSUP || rc == ENOSYS) && f->what == FS_MODE)
		rc = 0; /* a file of the mover's own, where there are no modes */
	rc = rc ?: (f->is_durable ? ops->sync(&file) : 0) ?: fs_commit(dir, f->name, &file);
	fs_close(&file);
	if (rc != 0 && rc != ENOENT && rc != ETIMEDOUT)
		fs_unlink(dir, temp);
	else if (rc == 0 && f->is_durable && (rc = ops->sync(dir)) == EINVAL)
		rc = 0; /* not every file system can sync a directory */
	return rc;
}

int
xattr_next(struct codec_rd *rd, struct xattr *ret)
{
	if (codec_rd_left(rd) == 0)
		return ENODATA;
	codec_rd_str(rd, ret->name, sizeof(ret->name));
	ret->value = codec_rd_blob(rd, XATTR_SIZE_MAX, &ret->size);
	return rd->err != 0 || ret->name[0] == '\0' ? EPROTO : 0;
}

int
fs_close(struct fs_node *node)
{
	int rc = node->fs != NULL ? node->fs->ops->close(node) : 0;

	node->fs = NULL;
	return rc;
}

int
fs_read(const struct fs_node *file, struct fs_range range)
{
	static const uint8_t zeros[FS_SUM_BYTES];
	uint64_t value = 0;
	int rc = file->fs->ops->read(file, range);

	if (rc != 0 || file->sum == NULL)
		return rc;
	for (uint64_t at = 0; at < range.len; at += FS_SUM_BYTES) {
		const uint8_t *block = (uint8_t *)range.buf + at;
		const uint64_t len = MIN(FS_SUM_BYTES, range.len - at);

		if (memcmp(block, zeros, len) != 0)
			value += hash_combine(hash_bytes(block, len, 0), range.off + at);
	}
	file->sum->value += value;
	file->sum->bytes += range.len;
	if (range.off % FS_SUM_BYTES != 0)
		file->sum->unaligned = true;
	return 0;
}

int
fs_open_below(const struct fs_node *top, const char *path, size_t len, struct fs_node *ret)
{
	struct fs_node dir = {0};
	int rc = len == 0 ? fs_open(top, ".", O_DIRECTORY, &dir) : 0;

	for (size_t at = 0; rc == 0 && at < len;) {
		const size_t name_len = strcspn(path + at, "/");
		struct fs_node parent = dir;
		char name[NAME_MAX + 1];

		snprintf(name, sizeof(name), "%.*s", (int)name_len, path + at);
		dir = (struct fs_node){0};
		rc = fs_open(at == 0 ? top : &parent, name, O_DIRECTORY, &dir);
		fs_close(&parent);
		at += name_len + 1;
	}
	if (rc == 0)
		*ret = dir;
	return rc;
}

int
fs_stat_below(const struct fs_node *top, const char *path, struct stat *ret)
{
	scoped_node dir = {0};
	int rc = fs_open_above(top, path, &dir);

	return rc != 0 ? rc : fs_stat(&dir, path_name(path), ret);
}

int
fs_rewind(struct fs_node *dir)
{
	scoped_node old = *dir;
	const int rc = fs_open_below(&old, "", 0, dir);

	if (rc != 0)
		old.fs = NULL;
	return rc;
}

uint32_t
fs_first_page(const struct fs_node *dir, struct fs_entry **ret)
{
	scoped_node own = {0};
	uint32_t nr = 0;

	*ret = calloc(FS_PAGE_NR, sizeof(**ret));
	return *ret != NULL && fs_open_below(dir, "", 0, &own) == 0 &&
		       own.fs->ops->list(&own, *ret, &nr) == 0
		   ? nr
		   : 0;
}

int
fs_path_link(const struct fs *fs, const char *path, char target[PATH_MAX])
{
	const char *name = path_name(path);
	scoped_node dir = {0};
	struct stat st;
	int rc;

	snprintf(target, PATH_MAX, "%.*s.", (int)(name - path), path);
	rc = fs_open_path(fs, target, &dir) ?: fs_stat(&dir, name, &st);
	target[0] = '\0';
	return rc != 0 ? rc : S_ISLNK(st.st_mode) ? fs_read_link(&dir, name, target) : EINVAL;
}

int
fs_path_resolve(const struct fs *fs, const char *path, char ret[PATH_MAX])
{
	char rest[PATH_MAX], target[PATH_MAX], name[NAME_MAX + 1];
	const char *at = rest;
	int rc = 0, link_nr = 0;

	snprintf(rest, sizeof(rest), "%s", path);
	ret[0] = '\0';
	while (*(at += strspn(at, "/")) != '\0') {
		const size_t len = strcspn(at, "/"), ret_len = strlen(ret);

		snprintf(name, sizeof(name), "%.*s", (int)len, at);
		at += len;
		target[0] = '\0';
		if (strcmp(name, "..") == 0 && ret_len > 0)
			*strrchr(ret, '/') = '\0';
		if (!name_is_safe(name))
			continue;
		snprintf(ret + ret_len, PATH_MAX - ret_len, "/%s", name);
		rc = *at == '/' ? fs_path_link(fs, ret, target) : 0;
		rc = rc == EINVAL ? 0 : target[0] == '/' ? EXDEV : rc;
		if (rc != 0)
			return rc;
		if (ret_len + len + strlen(target) + strlen(at) + 2 > PATH_MAX ||
		    link_nr > MAXSYMLINKS)
			return ELOOP;
		if (target[0] == '\0')
			continue;
		ret[ret_len] = '\0';
		memcpy(target + strlen(target), at, strlen(at) + 1);
		at = memcpy(rest, target, strlen(target) + 1);
		link_nr++;
	}
	if (ret[0] == '\0')
		memcpy(ret, "/", 2);
	return rc;
}

void
fs_permit(const struct fs_node *node, const char *name, mode_t permissions)
{
	struct stat st;

	if (!fs_can(node->fs).renames || fs_stat(node, name, &st) != 0 || S_ISLNK(st.st_mode) ||
	    (st.st_mode & permissions) == permissions)
		return;
	st.st_mode |= permissions;
	fs_set_attr(node, name, &st, FS_MODE);
}

int
fs_open_permitted(const struct fs_node *parent, const char *name, struct fs_node *ret)
{
	const struct fs_ops *ops = parent->fs->ops;
	int rc = fs_open(parent, name, O_DIRECTORY, ret);

	if (rc == 0)
		fs_permit(parent, name, S_IRWXU);
	if (rc != 0 || fs_is_container(parent->fs) || !ops->traits.renames)
		return rc;
	fs_close(ret); /* it may have been open only as a path */
	return fs_open(parent, name, O_DIRECTORY, ret);
}

struct page {
	struct fs_level level;
	struct fs_entry entries[FS_PAGE_NR];
	bool later[FS_PAGE_NR];
};

static int
page_examine(void *arg, uint32_t lane, uint64_t idx)
{
	struct page *p = arg;
	int rc = p->level.visitor->look(&p->level, &p->entries[idx]);

	p->later[idx] = rc == FS_LATER;
	return rc == FS_LATER ? 0 : rc;
}

static int
pages_walk(struct page *p)
{
	struct fs_level *l = &p->level;
	const uint32_t lane_nr = l->twin.fs != NULL ? FS_LANE_NR : fs_can(l->dir.fs).lane_nr;
	uint32_t nr = 1;
	int rc = l->visitor->enter != NULL ? l->visitor->enter(l) : 0;

	while (rc == 0 && nr > 0) {
		memset(p->entries, 0, nr * sizeof(*p->entries));
		rc = l->dir.fs->ops->list(&l->dir, p->entries, &nr);
		if (rc == 0)
			rc = lanes_run(nr, lane_nr, page_examine, p);
		for (uint32_t i = 0; rc == 0 && i < nr; i++)
			if (p->later[i])
				rc = l->visitor->later(l, &p->entries[i]);
	}
	if (rc == 0 && l->visitor->leave != NULL)
		l->visitor->leave(l);
	return rc;
}

int
fs_walk_into(const struct fs_level *up, const struct fs_entry *e)
{
	struct page *p = up->depth <= FS_DEPTH_MAX ? calloc(1, sizeof(*p)) : NULL;
	struct fs_level *l;
	int rc;

	if (p == NULL)
		return up->depth <= FS_DEPTH_MAX ? ENOMEM : ELOOP;
	l = &p->level;
	*l = (struct fs_level){.visitor = up->visitor, .depth = up->depth + 1};
	if (up->path == NULL)
		l->path = strdup("");
	else if (asprintf(&l->path, "%s%s/", up->path, e->name) < 0)
		l->path = NULL;
	rc = l->path == NULL ? ENOMEM : fs_open(&up->dir, e->name, O_DIRECTORY, &l->dir);
	if (rc == 0 && up->twin.fs != NULL)
		rc = fs_open(&up->twin, e->name, O_DIRECTORY, &l->twin);
	if (rc == 0)
		rc = pages_walk(p);
	fs_close(&l->twin);
	fs_close(&l->dir);
	json_decref(l->names);
	free(l->path);
	free(p);
	return rc;
}

int
fs_walk(const struct fs_node *dir, const struct fs_node *twin, const struct fs_visitor *visitor)
{
	struct fs_level above = {.visitor = visitor, .dir = *dir};

	if (twin != NULL)
		above.twin = *twin;
	return fs_walk_into(&above, &(struct fs_entry){.name = "."});
}

static int
stranger_find(const struct fs_level *l, struct fs_entry *e)
{
	return strcmp(e->name, BACKUP_DIR) == 0 || strcmp(e->name, "lost+found") == 0 ||
		       is_temp_name(e->name)
		   ? 0
		   : ENOTEMPTY;
}

int
fs_is_empty(const struct fs_node *dir, bool *ret_empty)
{
	const int rc = fs_walk(dir, NULL, &(struct fs_visitor){.look = stranger_find});

	*ret_empty = rc == 0;
	return rc == ENOTEMPTY ? 0 : rc;
}

struct removal {
	bool count_only;
	uint64_t nr;
};

static int
leaf_remove(const struct fs_level *l, struct fs_entry *e)
{
	struct removal *r = l->visitor->arg;
	int rc = e->st.st_mode != 0 ? 0 : fs_stat(&l->dir, e->name, &e->st);

	if (rc != 0 || S_ISDIR(e->st.st_mode))
		return rc != 0 ? rc : FS_LATER;
	r->nr++;
	return r->count_only ? 0 : fs_unlink(&l->dir, e->name);
}

static bool
is_mount_point(const struct fs_node *dir, const char *name)
{
	struct file_id above, id;

	return fs_can(dir->fs).has_mounts && file_id_get(dir->fd, "", AT_EMPTY_PATH, &above) == 0 &&
	       file_id_get(dir->fd, name, AT_SYMLINK_NOFOLLOW, &id) == 0 && id.mount != above.mount;
}

static int
dir_remove(const struct fs_level *l, const struct fs_entry *e)
{
	const struct removal *r = l->visitor->arg;
	int rc;

	if (is_mount_point(&l->dir, e->name))
		return r->count_only ? 0 : EBUSY;
	if (!r->count_only)
		fs_permit(&l->dir, e->name, S_IRWXU);
	rc = fs_walk_into(l, e);
	return rc != 0 || r->count_only ? rc : l->dir.fs->ops->rmdir(&l->dir, e->name);
}

int
fs_remove(const struct fs_node *dir, const char *name, bool count_only, uint64_t *nr)
{
	struct removal r = {.count_only = count_only};
	const struct fs_visitor visitor = {.look = leaf_remove, .later = dir_remove, .arg = &r};
	const struct fs_level above = {.visitor = &visitor, .dir = *dir};
	struct fs_entry e = {0};
	int rc;

	snprintf(e.name, sizeof(e.name), "%s", name);
	rc = leaf_remove(&above, &e);
	if (rc == FS_LATER)
		rc = dir_remove(&above, &e);
	*nr += r.nr;
	return rc;
}
