/*
 * Restoring the times of files after a clone or a rollback. libdfs takes the times of a large file
 * from the newest write to its object. A clone and a rollback write objects, so they set the times
 * afterwards. An S3 object would otherwise lose its headers and its ETag.
 */
#include <errno.h>
#include <stdlib.h>

#include "mover/copy.h"
#include "mover/side.h"
#include "client/dfs/find/find.h"

static int
entry_times_copy(const struct fs_node *src, const struct fs_node *dst, const char *name,
		 const struct stat *st, bool only_objects)
{
	scoped_node node = {0};
	struct fs_layout layout;
	int rc = fs_open(src, name, O_PATH, &node);

	if (rc == 0)
		rc = fs_container_ops.layout(&node, st, &layout);
	if (rc != 0 || (only_objects && layout.ctime_ns == 0))
		return rc;
	rc = fs_set_attr(dst, name, st, FS_TIMES);
	return rc != 0 ? rc : layout_set_ctime(dst, name, layout);
}

/* --- a clone --- */

static int
clone_examine(const struct fs_level *l, struct fs_entry *e)
{
	int rc = end_is_deferred() ? ECANCELED : fs_stat(&l->dir, e->name, &e->st);

	if (rc == 0 && S_ISDIR(e->st.st_mode))
		return FS_LATER;
	return rc == 0 && S_ISREG(e->st.st_mode)
		   ? entry_times_copy(&l->dir, &l->twin, e->name, &e->st, false)
		   : rc;
}

static int
clone_enter(const struct fs_level *l, const struct fs_entry *e)
{
	int rc = fs_walk_into(l, e);

	return rc != 0 ? rc : entry_times_copy(&l->dir, &l->twin, e->name, &e->st, false);
}

int
times_clone(const struct fs *from, const struct fs *to)
{
	scoped_node src = {0}, dst = {0};
	struct stat st;
	int rc = fs_open_path(from, "/", &src);

	if (rc == 0)
		rc = fs_open_path(to, "/", &dst);
	if (rc == 0)
		rc = fs_walk(&src, &dst,
			     &(struct fs_visitor){.look = clone_examine, .later = clone_enter});
	if (rc == 0)
		rc = fs_stat(&src, NULL, &st);
	return rc != 0 ? rc : fs_set_attr(&dst, NULL, &st, FS_TIMES);
}

/* --- a rollback --- */

struct rollback {
	struct dfs_walk walk; /* over the snapshot; the first member */
	struct fs_node then, now;
	uint64_t end_ns; /* a file that is newer has had another writer */
	char *paths[FS_PAGE_NR];
	uint32_t nr;
	int rc; /* an error that ends the walk */
	/* The error of one file or directory. The walk goes on, so that the others get their
	 * times. */
	int skipped_rc;
};

static void
rollback_fail(struct dfs_walk *w, const char *path, int rc)
{
	struct rollback *r = (struct rollback *)w;

	if (rc == ETIMEDOUT)
		r->rc = rc;
	else
		r->skipped_rc = rc;
}

static int
object_restore(void *arg, uint32_t lane, uint64_t idx)
{
	struct rollback *r = arg;
	const char *path = r->paths[idx], *name = path_name(path);
	scoped_node then = {0}, now = {0};
	struct stat was, is;
	int rc = fs_open_above(&r->then, path, &then);

	if (rc == 0)
		rc = fs_open_above(&r->now, path, &now);
	if (rc == 0)
		rc = fs_stat(&then, name, &was);
	if (rc == 0)
		rc = fs_stat(&now, name, &is);
	if (rc == 0 && is.st_ino == was.st_ino && is.st_size == was.st_size &&
	    time_ns(is.st_ctim) != time_ns(was.st_ctim) && time_ns(is.st_ctim) < r->end_ns)
		rc = entry_times_copy(&then, &now, name, &was, true);
	if (rc != 0 && rc != ENOENT)
		rollback_fail(&r->walk, path, rc);
	return r->rc;
}

static void
objects_restore(struct rollback *r)
{
	if (r->rc == 0)
		r->rc = lanes_run(r->nr, FS_LANE_NR, object_restore, r);
	while (r->nr > 0)
		free(r->paths[--r->nr]);
}

/* Collect the files that may be S3 objects with an array. The walk does not measure files, so those
 * with an array have the size 0. */
static enum dfs_walk_next
rollback_visit(struct dfs_walk *w, struct dfs_found *f)
{
	struct rollback *r = (struct rollback *)w;

	if (S_ISREG(f->st.st_mode) && f->has_xattrs && f->st.st_size == 0 &&
	    (r->paths[r->nr++] = strdup(f->path + 1)) == NULL)
		r->rc = ENOMEM;
	if (r->nr == FS_PAGE_NR)
		objects_restore(r);
	return r->rc == 0 ? DFS_WALK_ON : DFS_WALK_STOP;
}

static int
rollback_walk(const struct fs *then, const struct fs *now)
{
	struct rollback r = {.walk = {.visit = rollback_visit, .fail = rollback_fail}};
	int rc = dfs_rollback_time(now->dfs, &r.end_ns);

	if (rc == 0)
		rc = fs_open_path(then, "/", &r.then);
	if (rc == 0)
		rc = fs_open_path(now, "/", &r.now);
	if (rc == 0)
		rc = dfs_walk(then->dfs, r.then.obj, "/", &r.walk);
	objects_restore(&r);
	fs_close(&r.then);
	fs_close(&r.now);
	return rc ?: r.rc ?: r.skipped_rc;
}

int
times_roll_back(struct ui *ui, const struct target *t, daos_epoch_t epoch)
{
	struct side s = {.text = t->cont, .t = *t};
	struct fs then = {0};
	int rc;

	if (!cont_is_posix(t->coh))
		return 0;
	rc = side_mount(ui, &s, O_RDWR, 0);
	if (rc == 0) {
		s.fs.dfs->ignores_protection = true;
		rc = side_mount_into(ui, &s, O_RDONLY, epoch, &then);
	}
	if (rc == 0 && (rc = rollback_walk(&then, &s.fs)) != 0)
		rc = ui_fail_errno(ui, rc,
				   "container %s is rolled back, but its S3 objects lack their "
				   "old times; repeat the command",
				   t->cont);
	fs_unmount(&then);
	fs_unmount(&s.fs);
	return rc;
}
