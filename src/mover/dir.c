/* Copying one directory without its entries, and which entries a copy leaves out. */
#include <errno.h>
#include <stdlib.h>

#include "mover/s3/s3.h"
#include "mover/side.h"
#include "client/dfs/dfs_ext.h"
#include "client/duns/place.h"

static bool
is_reserved(const struct copy *c, const char *path, bool is_dir)
{
	return dfs_name_reserved(path_name(path), is_dir) == DFS_RESERVED_UNFINISHED ||
	       (c->skips_state && strcmp(path, BACKUP_DIR) == 0);
}

enum omission
copy_omits(const struct copy *c, const char *dir_path, const char *name, bool is_dir)
{
	enum omission why = OMIT_NOT;
	char *path;

	if ((c->excludes.nr == 0 && name[0] != '.') || asprintf(&path, "%s%s", dir_path, name) < 0)
		return OMIT_NOT;
	if (excludes_match(&c->excludes, path, is_dir))
		why = OMIT_EXCLUDED;
	else if (is_reserved(c, path, is_dir))
		why = OMIT_RESERVED;
	free(path);
	return why;
}

enum omission
copy_omits_path(const struct copy *c, const char *path, bool is_dir)
{
	char *above = calloc(1, strlen(path) + 1), name[NAME_MAX + 1];
	enum omission why = OMIT_NOT;

	for (size_t at = 0; above != NULL && why == OMIT_NOT && path[at] != '\0';) {
		const size_t len = strcspn(path + at, "/");
		const bool goes_on = path[at + len] == '/';

		snprintf(name, sizeof(name), "%.*s", (int)len, path + at);
		why = copy_omits(c, above, name, is_dir || goes_on);
		if (why != OMIT_NOT && goes_on)
			why = OMIT_EXCLUDED;
		memcpy(above + at, path + at, len + goes_on);
		at += len + goes_on;
	}
	free(above);
	return why;
}

int
copy_mounts_take(struct copy *c, struct side *src, bool leaves_out)
{
	struct mounts *m = &src->mounts;
	uint32_t nr = 0;
	int rc = 0;

	for (uint32_t i = 0; i < m->nr; i++) {
		char path[2 * PATH_MAX];
		struct file_id id;
		bool is_dir;

		snprintf(path, sizeof(path), "%s/%s", src->local, m->paths[i]);
		is_dir = file_id_get(AT_FDCWD, path, 0, &id) != 0 || id.is_dir;
		if (copy_omits_path(c, m->paths[i], is_dir) != OMIT_NOT) {
			free(m->paths[i]);
			continue;
		}
		snprintf(path, sizeof(path), MOUNT_PATTERN "%s", m->paths[i]);
		m->paths[nr++] = m->paths[i];
		if (leaves_out && rc == 0)
			rc = excludes_add(&c->excludes, path);
	}
	m->nr = nr;
	return rc;
}

void
copy_mounts_name(struct copy *c, const struct mounts *m, const char *text)
{
	for (uint32_t i = 0; i < m->nr; i++)
		copy_notice(c, &(struct copy_dir){.path = ""}, m->paths[i], text);
}

uint64_t
dir_id_of(daos_obj_id_t oid)
{
	return hash_combine(hash_u64(oid.lo), oid.hi);
}

int
dir_describe(struct copy *c, struct copy_dir *dir, const struct record *recorded)
{
	struct record top;

	if (c->action == COPY_CHECKS && c->manifest != NULL && dir->path[0] == '\0' &&
	    manifest_find(c->manifest, 0, "", &top))
		recorded = &top;
	if (recorded != NULL && S_ISDIR(recorded->type))
		dir->owner = recorded->owner;
	if (copy_has_records(c) && recorded != NULL && S_ISDIR(recorded->type)) {
		dir->id = recorded->sum;
		dir->layout = recorded->layout;
		return 0;
	}
	if (copy_backs_up(c))
		dir->id = dir_id_of(dir->src.obj->oid);
	if (!copy_keeps_layout(c) || (dir->src.obj == NULL && !copy_moves(c)))
		return 0;
	return layout_read(&dir->src, &(struct stat){.st_mode = S_IFDIR}, &dir->layout);
}

void
dir_record(struct copy *c, const struct copy_dir *dir)
{
	struct record r = {.type = S_IFDIR, .sum = dir->id, .layout = dir->layout};
	const size_t len = strlen(dir->path);
	struct dfs_known known;
	struct stat st;
	int rc;

	if (c->dst_fs->remote != NULL) {
		rc = dir->src.fs->ops->stat(&dir->src, NULL, &st);
		if (rc == 0)
			r.owner = owner_to_record(c, &st);
		else
			copy_fail(c, dir, "", "read its attributes", rc);
	}
	if (len > 0) {
		const char *slash = memrchr(dir->path, '/', len - 1);
		const char *name = slash != NULL ? slash + 1 : dir->path;

		dfs_obj_known(dir->src.obj, &known);
		r.dir = dir_id_of(known.parent);
		memcpy(r.name, name, strlen(name) - 1);
	}
	if (dir->dst.s3 != NULL)
		s3_version_get(&dir->dst, NULL, r.version);
	copy_record(c, &r);
}

int
dir_make(struct copy *c, const struct fs_node *parent, const char *name, struct copy_dir *dir)
{
	struct stat st = {0};
	int rc;

	if (copy_is_dry(c)) {
		rc = dir_compare(c, parent, name, dir);
		return rc != 0 ? rc : link_guard(c, dir);
	}
	/* A source that cannot be examined is reported later, when its attributes are copied. */
	if (fs_may_be_shared(parent->fs) && dir->src.fs != NULL)
		(void)dir->src.fs->ops->stat(&dir->src, NULL, &st);
	owner_restore(c, dir->owner, &st);
	rc = layout_create(parent, name, S_IFDIR, layout_fit(c, dir, "", dir->layout),
			   attrs_wanted(c, &st).st_uid, &dir->dst);
	dir->is_new = rc == 0;
	if (rc != EEXIST)
		return rc;
	rc = fs_open_permitted(parent, name, &dir->dst);
	return rc != 0 ? rc : link_guard(c, dir);
}

int
dir_attrs_copy(struct copy *c, const struct copy_dir *dir, const struct stat *st)
{
	struct stat wanted = *st;
	const struct attr_pair pair = {
	    .copy = c, .dir = dir, .name = "", .st = &wanted, .src = &dir->src, .dst = &dir->dst};
	struct fs_layout layout = dir->layout;
	int rc = 0;

	owner_restore(c, dir->owner, &wanted);
	if (copy_is_dry(c))
		return c->action == COPY_CHECKS && dir->dst.fs != NULL ? attrs_check(&pair) : 0;
	layout.oclass = 0; /* that of an existing directory cannot change */
	layout = layout_fit(c, dir, "", layout);
	if (dir->layout.oclass != 0 && dir->dst.obj != NULL)
		rc = layout_set_defaults(&dir->dst, layout);
	if (rc == 0)
		rc = attrs_copy(&pair);
	return rc != 0 ? rc : layout_set_ctime(&dir->dst, ".", layout);
}
