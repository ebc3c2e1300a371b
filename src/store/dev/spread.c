/* Several directories or block devices as one dev_dir: see block.h. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <daos_errno.h>

#include "base/list.h"
#include "base/mem.h"
#include "store/dev/block.h"
#include "store/dev/dev_internal.h"

struct spread {
	struct dev_dir dir;
	uint32_t target_nr;
	uint32_t nr;
	struct dev_dir *parts[];
};

static struct spread *
to_spread(struct dev_dir *dir)
{
	return container_of(dir, struct spread, dir);
}

static int
is_named(const char *name, uint64_t size, void *arg)
{
	return strcmp(name, arg) == 0;
}

/* Where the file is, or would be created. */
static int co_fn
part_of(struct dev_dir *dir, const char *name, struct dev_dir **ret_part)
{
	const struct spread *s = to_spread(dir);
	const char *dot = strchr(name, '.');

	assert(s->nr > 0);
	for (uint32_t i = 0; i < s->nr; i++) {
		int rc = s->parts[i]->ops->list(s->parts[i], is_named, (void *)name);

		*ret_part = s->parts[i];
		if (rc != 0)
			return rc < 0 ? rc : 0;
	}
	*ret_part = s->parts[dot != NULL ? strtoul(dot + 1, NULL, 10) % s->nr : 0];
	return 0;
}

static int co_fn
spread_create(struct dev_dir *dir, struct xs *xs, const char *name, uint64_t size, bool zeroed,
	      struct dev **ret_dev)
{
	struct dev_dir *part;
	int rc = part_of(dir, name, &part);

	return rc != 0 ? rc : part->ops->create(part, xs, name, size, zeroed, ret_dev);
}

static int co_fn
spread_open(struct dev_dir *dir, struct xs *xs, const char *name, bool read_only,
	    struct dev **ret_dev)
{
	struct dev_dir *part;
	int rc = part_of(dir, name, &part);

	return rc != 0 ? rc : part->ops->open(part, xs, name, read_only, ret_dev);
}

static int co_fn
spread_unlink(struct dev_dir *dir, const char *name)
{
	struct dev_dir *part;
	int rc = part_of(dir, name, &part);

	return rc != 0 ? rc : part->ops->unlink(part, name);
}

/* A file stays on its part, and so can replace only a file of that part. */
static int co_fn
spread_rename(struct dev_dir *dir, const char *from, const char *to)
{
	struct dev_dir *part, *other;
	int rc = part_of(dir, from, &part);

	if (rc == 0)
		rc = part_of(dir, to, &other);
	if (rc == 0 && other != part && other->ops->list(other, is_named, (void *)to) != 0)
		rc = -DER_EXIST;
	return rc != 0 ? rc : part->ops->rename(part, from, to);
}

static int co_fn
spread_list(struct dev_dir *dir, int (*fn)(const char *name, uint64_t size, void *arg), void *arg)
{
	return dev_dirs_list(to_spread(dir)->parts, to_spread(dir)->nr, fn, arg);
}

static int
spread_space(struct dev_dir *dir, uint64_t *ret_free, uint64_t *ret_total)
{
	const struct spread *s = to_spread(dir);
	uint64_t each_free = UINT64_MAX, each_total = UINT64_MAX;

	for (uint32_t i = 0; i < s->nr && i < s->target_nr; i++) {
		uint32_t targets = s->target_nr / s->nr + (i < s->target_nr % s->nr);
		uint64_t free_bytes, total;
		int rc = s->parts[i]->ops->space(s->parts[i], &free_bytes, &total);

		if (rc != 0)
			return rc;
		if (free_bytes / targets < each_free)
			each_free = free_bytes / targets;
		if (total / targets < each_total)
			each_total = total / targets;
	}
	*ret_free = each_free * s->target_nr;
	*ret_total = each_total * s->target_nr;
	return 0;
}

static void
spread_close(struct dev_dir *dir)
{
	struct spread *s = to_spread(dir);

	while (s->nr > 0)
		dev_dir_close(s->parts[--s->nr]);
	free(s);
}

static const struct dev_dir_ops spread_ops = {
    .create = spread_create,
    .open = spread_open,
    .unlink = spread_unlink,
    .rename = spread_rename,
    .list = spread_list,
    .space = spread_space,
    .close = spread_close,
};

static int
part_open(const char *path, bool read_only, struct dev_dir **ret_dir)
{
	struct stat st;

	if (stat(path, &st) == 0 && !S_ISDIR(st.st_mode))
		return dev_dir_open_block(path, read_only, ret_dir, NULL);
	return read_only ? dev_dir_open_files_ro(path, true, ret_dir)
			 : dev_dir_open_files(path, ret_dir);
}

int
dev_dir_open_spread(const char *const *paths, uint32_t nr, uint32_t target_nr, bool read_only,
		    struct dev_dir **ret_dir, const char **ret_failed)
{
	struct spread *s;

	*ret_failed = paths[0];
	if (nr == 1)
		return part_open(paths[0], read_only, ret_dir);
	s = mem_calloc(1, sizeof(*s) + nr * sizeof(struct dev_dir *));
	if (s == NULL)
		return -DER_NOMEM;
	s->dir.ops = &spread_ops;
	s->target_nr = target_nr;
	for (; s->nr < nr; s->nr++) {
		int rc = part_open(paths[s->nr], read_only, &s->parts[s->nr]);

		if (rc != 0) {
			*ret_failed = paths[s->nr];
			spread_close(&s->dir);
			return rc;
		}
	}
	*ret_dir = &s->dir;
	return 0;
}
