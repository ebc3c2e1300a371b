/* What works on both kinds of file system: many calls at once, and a walk over a tree. */
#include "cli/daos/mover/fs.h"

#include <errno.h>
#include <stdlib.h>

#include "client/event/event.h"

int
fs_close(struct fs_node *node)
{
	int rc = node->fs != NULL ? node->fs->ops->close(node) : 0;

	node->fs = NULL;
	return rc;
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
	const uint32_t lane_nr = l->dir->fs->dfs != NULL ? FS_LANE_NR : 1;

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
