/* What works on every kind of file system: many calls at once, and walks over a tree. */
#include "cli/daos/mover/fs.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/event/event.h"

int
fs_close(struct fs_node *node)
{
	int rc = node->fs != NULL ? node->fs->ops->close(node) : 0;

	node->fs = NULL;
	return rc;
}

int
fs_open_below(const struct fs_node *top, const char *path, size_t len, struct fs_node *ret)
{
	const struct fs_ops *ops = top->fs->ops;
	struct fs_node dir = {0};
	int rc = len == 0 ? ops->open(top, ".", O_DIRECTORY, &dir) : 0;

	for (size_t at = 0; rc == 0 && at < len;) {
		const size_t name_len = strcspn(path + at, "/");
		struct fs_node parent = dir;
		char name[NAME_MAX + 1];

		snprintf(name, sizeof(name), "%.*s", (int)name_len, path + at);
		dir = (struct fs_node){0};
		rc = ops->open(at == 0 ? top : &parent, name, O_DIRECTORY, &dir);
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
	struct fs_node dir = {0};
	int rc = fs_open_below(top, path, (size_t)(path_name(path) - path), &dir);

	if (rc == 0)
		rc = top->fs->ops->stat(&dir, path_name(path), ret);
	fs_close(&dir);
	return rc;
}

void
fs_permit(const struct fs_node *node, const char *name, mode_t permissions)
{
	struct stat st;

	if (node->fs->s3 != NULL || node->fs->ops->stat(node, name, &st) != 0 ||
	    S_ISLNK(st.st_mode) || (st.st_mode & permissions) == permissions)
		return;
	st.st_mode |= permissions;
	node->fs->ops->set_attr(node, name, &st, FS_MODE);
}

struct lanes {
	uint64_t next_idx, nr;
	lane_fn *fn;
	void *arg;
	int rc;
};

static int
lane_run(void *arg, uint32_t lane)
{
	struct lanes *l = arg;

	while (l->rc == 0 && l->next_idx < l->nr) {
		int rc = l->fn(l->arg, lane, l->next_idx++);

		if (l->rc == 0)
			l->rc = rc;
	}
	return 0;
}

int
lanes_run(uint64_t nr, uint32_t lane_nr, lane_fn *fn, void *arg)
{
	struct lanes l = {.nr = nr, .fn = fn, .arg = arg};

	if (nr > 1 && lane_nr > 1)
		dc_together(nr < lane_nr ? (uint32_t)nr : lane_nr, lane_run, &l);
	lane_run(&l, 0); /* whatever is left if there are no coroutines */
	return l.rc;
}

struct level {
	struct fs_node *dir;
	const struct fs_node *twin;
	const struct fs_visitor *visitor;
	struct fs_entry entries[FS_PAGE_NR];
};

static int
level_stat(void *arg, uint32_t lane, uint64_t idx)
{
	struct level *l = arg;
	struct fs_entry *e = &l->entries[idx];
	int rc = l->dir->fs->ops->stat(l->dir, e->name, &e->st);

	if (rc != 0)
		e->st.st_mode = 0;
	return l->visitor->skip_errors ? 0 : rc;
}

static int
level_visit(void *arg, uint32_t lane, uint64_t idx)
{
	struct level *l = arg;
	const struct fs_entry *e = &l->entries[idx];

	return e->st.st_mode == 0 ? 0 : l->visitor->visit(l->visitor->arg, l->twin, e);
}

static int level_walk(struct level *l, uint32_t depth);

static int
subdir_walk(const struct level *up, const char *name, uint32_t depth)
{
	struct fs_node dir = {0}, twin = {0};
	struct level *l = malloc(sizeof(*l));
	int rc = l == NULL ? ENOMEM : depth > FS_DEPTH_MAX ? ELOOP : 0;

	if (rc == 0)
		rc = up->dir->fs->ops->open(up->dir, name, O_DIRECTORY, &dir);
	if (rc == 0 && up->twin != NULL)
		rc = up->twin->fs->ops->open(up->twin, name, O_DIRECTORY, &twin);
	if (rc == 0) {
		l->dir = &dir;
		l->twin = up->twin != NULL ? &twin : NULL;
		l->visitor = up->visitor;
		rc = level_walk(l, depth);
	} else if (up->visitor->skip_errors) {
		rc = 0;
	}
	fs_close(&twin);
	fs_close(&dir);
	free(l);
	return rc;
}

static int
level_walk(struct level *l, uint32_t depth)
{
	const uint32_t lane_nr = fs_lane_nr(l->dir->fs);

	for (;;) {
		uint32_t nr = 0;
		int rc = l->dir->fs->ops->list(l->dir, l->entries, &nr);

		if (rc != 0 || nr == 0)
			return l->visitor->skip_errors ? 0 : rc;
		rc = lanes_run(nr, lane_nr, level_stat, l);
		for (uint32_t i = 0; rc == 0 && i < nr; i++)
			if (S_ISDIR(l->entries[i].st.st_mode))
				rc = subdir_walk(l, l->entries[i].name, depth + 1);
		if (rc == 0)
			rc = lanes_run(nr, lane_nr, level_visit, l);
		if (rc != 0)
			return rc;
	}
}

int
fs_walk(struct fs_node *dir, const struct fs_node *twin, const struct fs_visitor *visitor)
{
	struct level *l = malloc(sizeof(*l));
	int rc;

	if (l == NULL)
		return ENOMEM;
	l->dir = dir;
	l->twin = twin;
	l->visitor = visitor;
	rc = level_walk(l, 0);
	free(l);
	return rc;
}

struct removal {
	struct fs_node dir;
	bool count_only;
	uint64_t *nr;
	struct fs_entry entries[FS_PAGE_NR];
};

static int
leaf_remove(void *arg, uint32_t lane, uint64_t idx)
{
	struct removal *r = arg;
	const struct fs_ops *ops = r->dir.fs->ops;
	struct fs_entry *e = &r->entries[idx];
	int rc = e->st.st_mode != 0 ? 0 : ops->stat(&r->dir, e->name, &e->st);

	if (rc != 0 || S_ISDIR(e->st.st_mode))
		return rc;
	++*r->nr;
	return r->count_only ? 0 : ops->unlink(&r->dir, e->name);
}

static int
dir_remove(const struct fs_node *parent, const char *name, bool count_only, uint64_t *nr,
	   uint32_t depth)
{
	const struct fs_ops *ops = parent->fs->ops;
	struct removal *r = depth > FS_DEPTH_MAX ? NULL : calloc(1, sizeof(*r));
	uint32_t page_nr = 1;
	int rc;

	if (r == NULL)
		return depth > FS_DEPTH_MAX ? ELOOP : ENOMEM;
	r->count_only = count_only;
	r->nr = nr;
	if (!count_only)
		fs_permit(parent, name, S_IRWXU);
	rc = ops->open(parent, name, O_DIRECTORY, &r->dir);
	while (rc == 0 && page_nr > 0) {
		memset(r->entries, 0, sizeof(r->entries));
		rc = ops->list(&r->dir, r->entries, &page_nr);
		if (rc == 0)
			rc = lanes_run(page_nr, fs_lane_nr(parent->fs), leaf_remove, r);
		for (uint32_t i = 0; rc == 0 && i < page_nr; i++)
			if (S_ISDIR(r->entries[i].st.st_mode))
				rc = dir_remove(&r->dir, r->entries[i].name, count_only, nr,
						depth + 1);
	}
	fs_close(&r->dir);
	free(r);
	return rc != 0 || count_only ? rc : ops->rmdir(parent, name);
}

int
fs_remove(const struct fs_node *dir, const char *name, bool count_only, uint64_t *nr)
{
	struct stat st;
	int rc = dir->fs->ops->stat(dir, name, &st);

	if (rc != 0)
		return rc;
	if (S_ISDIR(st.st_mode))
		return dir_remove(dir, name, count_only, nr, 0);
	++*nr;
	return count_only ? 0 : dir->fs->ops->unlink(dir, name);
}
