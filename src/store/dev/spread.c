/*
 * Combines several directories or block devices, the parts, into one dev_dir (spread.h). Each file
 * lies whole on one part, which follows from the role and the target in its name. A part can be
 * detached and attached while the engine runs. The same code joins an engine's two tiers.
 */
#include "store/dev/spread.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/list.h"
#include "base/mem.h"
#include "store/dev/block.h"
#include "store/dev/dev_internal.h"

enum { DETACH_POLL_NS = 10000000, DETACH_POLL_NR = 200 };

struct part {
	struct dev_dir *dir; /* NULL: the part is absent */
	uint32_t user_nr;    /* calls under way */
	/* A directory that was detached while a call to it hung. The last call closes it. */
	struct dev_dir *abandoned;
};

struct spread {
	struct dev_dir dir;
	pthread_mutex_t lock; /* guards the parts; never held across a call to one */
	uint32_t target_nr;
	uint32_t nr;
	struct dev_roles roles;
	uint32_t bulk_roles; /* not 0: the parts are two tiers, and the second has these roles */
	struct part parts[];
};

/* A reference to a part, which keeps it from being closed until use_end(). */
struct use {
	struct spread *s;
	uint32_t idx;
	struct dev_dir *dir; /* NULL: the part is absent */
};

static struct spread *
to_spread(struct dev_dir *dir)
{
	return container_of(dir, struct spread, dir);
}

static struct use
use_begin(struct spread *s, uint32_t idx)
{
	struct use use = {.s = s, .idx = idx};

	pthread_mutex_lock(&s->lock);
	use.dir = s->parts[idx].dir;
	s->parts[idx].user_nr += use.dir != NULL;
	pthread_mutex_unlock(&s->lock);
	return use;
}

static void co_fn
use_end(struct use *use)
{
	struct part *part = &use->s->parts[use->idx];
	struct dev_dir *abandoned = NULL;

	pthread_mutex_lock(&use->s->lock);
	if (use->dir != NULL && --part->user_nr == 0)
		abandoned = steal_ptr(part->abandoned);
	pthread_mutex_unlock(&use->s->lock);
	dev_dir_close(abandoned);
}

/* --- files --- */

static int
is_named(const char *name, uint64_t size, void *arg)
{
	return strcmp(name, arg) == 0;
}

static bool co_fn
holds(const struct use *use, const char *name)
{
	return use->dir != NULL && use->dir->ops->list(use->dir, is_named, (void *)name) == 1;
}

/* Return the part on which the file is, or would be created. The part that its name selects is
 * asked first, because others may hang. */
static struct use co_fn
part_of(struct dev_dir *dir, const char *name)
{
	struct spread *s = to_spread(dir);
	const char *dot = strchr(name, '.');
	uint32_t target = dot != NULL ? strtoul(dot + 1, NULL, 10) : 0;
	uint32_t own = dev_roles_device(&s->roles, dev_role_of(name), target);

	if (s->bulk_roles != 0)
		return use_begin(s, (dev_role_of(name) & s->bulk_roles) != 0);
	assert(s->nr > 0);
	if (own == s->nr)
		own = target % s->nr;
	for (uint32_t i = 0; s->nr > 1 && i < s->nr; i++) {
		struct use use = use_begin(s, (own + i) % s->nr);

		if (holds(&use, name))
			return use;
		use_end(&use);
	}
	return use_begin(s, own);
}

static int co_fn
spread_create(struct dev_dir *dir, struct xs *xs, const char *name, uint64_t size, bool zeroed,
	      struct dev **ret_dev)
{
	CLEANUP(use_end)
	struct use part = part_of(dir, name);

	return part.dir == NULL ? -DER_IO
				: part.dir->ops->create(part.dir, xs, name, size, zeroed, ret_dev);
}

static int co_fn
spread_open(struct dev_dir *dir, struct xs *xs, const char *name, bool read_only,
	    struct dev **ret_dev)
{
	CLEANUP(use_end)
	struct use part = part_of(dir, name);

	return part.dir == NULL ? -DER_IO
				: part.dir->ops->open(part.dir, xs, name, read_only, ret_dev);
}

static int co_fn
spread_unlink(struct dev_dir *dir, const char *name)
{
	CLEANUP(use_end)
	struct use part = part_of(dir, name);

	return part.dir == NULL ? -DER_NONEXIST : part.dir->ops->unlink(part.dir, name);
}

/* A file stays on its part, and so can replace only a file of that part. */
static int co_fn
spread_rename(struct dev_dir *dir, const char *from, const char *to)
{
	CLEANUP(use_end)
	struct use part = part_of(dir, from);
	CLEANUP(use_end)
	struct use other = part_of(dir, to);

	if (part.dir == NULL)
		return -DER_IO;
	if (other.idx != part.idx && part.s->bulk_roles != 0)
		return -DER_INVAL;
	if (other.idx != part.idx && holds(&other, to))
		return -DER_EXIST;
	return part.dir->ops->rename(part.dir, from, to);
}

static int co_fn
spread_resize(struct dev_dir *dir, const char *name, uint64_t size)
{
	CLEANUP(use_end)
	struct use part = part_of(dir, name);

	return part.dir == NULL ? -DER_IO : dev_dir_resize(part.dir, name, size);
}

int
dev_names_add(const char *name, uint64_t size, void *arg)
{
	struct dev_names *n = arg;
	const size_t len = strnlen(name, sizeof(n->names->text) - 1);

	if (mem_grow(&n->names, NULL, &n->cap, n->nr + 1, sizeof(*n->names)) != 0)
		return -DER_NOMEM;
	memcpy(n->names[n->nr].text, name, len);
	n->names[n->nr].text[len] = '\0';
	n->names[n->nr++].size = size;
	return 0;
}

static int
names_cmp(const void *a, const void *b)
{
	return strcmp(((const struct dev_name *)a)->text, ((const struct dev_name *)b)->text);
}

static int co_fn
spread_list(struct dev_dir *dir, int (*fn)(const char *name, uint64_t size, void *arg), void *arg)
{
	struct spread *s = to_spread(dir);
	struct dev_names n = {0};
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < s->nr; i++) {
		CLEANUP(use_end)
		struct use part = use_begin(s, i);

		if (part.dir != NULL)
			rc = part.dir->ops->list(part.dir, dev_names_add, &n);
	}
	if (rc == 0 && n.nr > 0)
		qsort(n.names, n.nr, sizeof(*n.names), names_cmp);
	for (size_t i = 0; rc == 0 && i < n.nr; i++)
		rc = fn(n.names[i].text, n.names[i].size, arg);
	free(n.names);
	return rc;
}

int co_fn
dev_spread_part_space(struct dev_dir *dir, uint32_t idx, uint64_t *ret_free, uint64_t *ret_total)
{
	CLEANUP(use_end)
	struct use part = use_begin(to_spread(dir), idx);

	return part.dir == NULL ? -DER_NONEXIST
				: part.dir->ops->space(part.dir, ret_free, ret_total);
}

void co_fn
dev_spread_space(struct dev_dir *dir, uint32_t role, uint64_t *ret_free, uint64_t *ret_total)
{
	struct spread *s = to_spread(dir);
	uint64_t each_free = UINT64_MAX, each_total = UINT64_MAX;

	for (uint32_t i = 0; i < s->nr; i++) {
		uint32_t targets = dev_roles_load(&s->roles, i, role, s->target_nr);
		uint64_t free_bytes, total;

		if (targets == 0)
			continue;
		if (dev_spread_part_space(dir, i, &free_bytes, &total) != 0) {
			each_free = 0;
			continue;
		}
		if (free_bytes / targets < each_free)
			each_free = free_bytes / targets;
		if (total / targets < each_total)
			each_total = total / targets;
	}
	*ret_free = each_free != UINT64_MAX ? each_free * s->target_nr : 0;
	*ret_total = each_total != UINT64_MAX ? each_total * s->target_nr : 0;
}

static int co_fn
spread_space(struct dev_dir *dir, uint64_t *ret_free, uint64_t *ret_total)
{
	dev_spread_space(dir, DEV_ROLE_DATA, ret_free, ret_total);
	return 0;
}

static int co_fn
spread_verify(struct dev_dir *dir, dev_lost_fn *lost, void *arg)
{
	struct spread *s = to_spread(dir);

	for (uint32_t i = 0; i < s->nr; i++) {
		CLEANUP(use_end)
		struct use part = use_begin(s, i);

		if (part.dir != NULL) /* the errors of one part must not hide the others */
			(void)dev_dir_verify(part.dir, lost, arg);
	}
	return 0;
}

static void
spread_close(struct dev_dir *dir)
{
	struct spread *s = to_spread(dir);

	while (s->nr > 0)
		dev_dir_close(s->parts[--s->nr].dir);
	pthread_mutex_destroy(&s->lock);
	free(s);
}

static const struct dev_dir_ops spread_ops = {
    .create = spread_create,
    .open = spread_open,
    .unlink = spread_unlink,
    .rename = spread_rename,
    .resize = spread_resize,
    .list = spread_list,
    .space = spread_space,
    .verify = spread_verify,
    .close = spread_close,
};

/* --- parts --- */

int
dev_spread_create(uint32_t nr, uint32_t target_nr, struct dev_dir **ret_dir)
{
	struct spread *s = mem_calloc(1, sizeof(*s) + nr * sizeof(struct part));

	if (s == NULL)
		return -DER_NOMEM;
	s->dir.ops = &spread_ops;
	pthread_mutex_init(&s->lock, NULL);
	s->target_nr = target_nr;
	s->nr = nr;
	s->roles = dev_roles_parse("", nr);
	*ret_dir = &s->dir;
	return 0;
}

void
dev_spread_set_roles(struct dev_dir *dir, const char *digits)
{
	to_spread(dir)->roles = dev_roles_parse(digits, to_spread(dir)->nr);
}

const struct dev_roles *
dev_spread_roles(struct dev_dir *dir)
{
	return &to_spread(dir)->roles;
}

int co_fn
dev_spread_call(struct dev_dir *dir, uint32_t idx, int co_fn (*fn)(struct dev_dir *part, void *arg),
		void *arg)
{
	CLEANUP(use_end)
	struct use part = use_begin(to_spread(dir), idx);

	return part.dir == NULL ? -DER_IO : fn(part.dir, arg);
}

void
dev_spread_attach(struct dev_dir *dir, uint32_t idx, struct dev_dir *part)
{
	struct spread *s = to_spread(dir);

	pthread_mutex_lock(&s->lock);
	assert(s->parts[idx].dir == NULL);
	s->parts[idx].dir = part;
	pthread_mutex_unlock(&s->lock);
}

void co_fn
dev_spread_detach(struct dev_dir *dir, uint32_t idx)
{
	struct spread *s = to_spread(dir);
	struct dev_dir *part;

	pthread_mutex_lock(&s->lock);
	part = steal_ptr(s->parts[idx].dir);
	for (uint32_t i = 0; part != NULL && s->parts[idx].user_nr > 0; i++) {
		if (i >= DETACH_POLL_NR && s->parts[idx].abandoned == NULL)
			s->parts[idx].abandoned = steal_ptr(part);
		pthread_mutex_unlock(&s->lock);
		co_sleep_ns(DETACH_POLL_NS);
		pthread_mutex_lock(&s->lock);
	}
	pthread_mutex_unlock(&s->lock);
	dev_dir_close(part);
}

bool
dev_spread_has(struct dev_dir *dir, uint32_t idx)
{
	struct spread *s = to_spread(dir);
	bool has;

	pthread_mutex_lock(&s->lock);
	has = s->parts[idx].dir != NULL;
	pthread_mutex_unlock(&s->lock);
	return has;
}

int
dev_dir_open_part(const char *path, bool read_only, struct dev_dir **ret_dir)
{
	struct stat st;

	if (stat(path, &st) == 0 && !S_ISDIR(st.st_mode))
		return dev_dir_open_block(path, read_only, ret_dir);
	return read_only ? dev_dir_open_files_ro(path, true, ret_dir)
			 : dev_dir_open_files(path, ret_dir);
}

int
dev_dir_open_spread(const char *const *paths, uint32_t nr, uint32_t target_nr, bool read_only,
		    struct dev_dir **ret_dir, const char **ret_failed)
{
	struct dev_dir *dir;
	int rc = dev_spread_create(nr, target_nr, &dir);

	*ret_failed = paths[0];
	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < nr; i++) {
		rc = dev_dir_open_part(paths[i], read_only, &to_spread(dir)->parts[i].dir);
		if (rc != 0) {
			*ret_failed = paths[i];
			spread_close(dir);
			return rc;
		}
	}
	*ret_dir = dir;
	return 0;
}

/* --- the two tiers of an engine --- */

static int co_fn
tiers_space(struct dev_dir *dir, uint64_t *ret_free, uint64_t *ret_total)
{
	return dev_spread_part_space(dir, DEV_TIER_META, ret_free, ret_total);
}

static void
tiers_close(struct dev_dir *dir)
{
	to_spread(dir)->nr = 0; /* their owners close the parts */
	spread_close(dir);
}

int
dev_dir_tiers(struct dev_dir *scm, struct dev_dir *nvme, struct dev_dir **ret_dir)
{
	static const struct dev_dir_ops ops = {
	    .create = spread_create,
	    .open = spread_open,
	    .unlink = spread_unlink,
	    .rename = spread_rename,
	    .resize = spread_resize,
	    .list = spread_list,
	    .space = tiers_space,
	    .close = tiers_close,
	};
	int rc = dev_spread_create(DEV_TIER_NR, 0, ret_dir);

	if (rc != 0)
		return rc;
	(*ret_dir)->ops = &ops;
	dev_spread_attach(*ret_dir, DEV_TIER_META, scm);
	dev_spread_attach(*ret_dir, DEV_TIER_BULK, nvme);
	dev_tiers_set_roles(*ret_dir, DEV_ROLE_DATA);
	return 0;
}

void
dev_tiers_set_roles(struct dev_dir *dir, uint32_t mask)
{
	to_spread(dir)->bulk_roles = mask;
}
