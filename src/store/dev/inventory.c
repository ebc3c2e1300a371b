/* Notices when a file in use has been deleted, replaced or truncated (inventory.h). */
#include "store/dev/inventory.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/hash.h"

struct item {
	struct hnode node;
	uint64_t serial; /* tells it from a later item of the same name */
	ino_t ino;
	off_t size;
	char name[64];
};

static uint64_t
name_hash(const char *name)
{
	return hash_bytes(name, strlen(name), 0);
}

static struct item *
find_locked(struct inventory *inv, const char *name)
{
	return HTABLE_FIND(i, struct item, node, &inv->files, name_hash(name),
			   strcmp(i->name, name) == 0);
}

static void
remove_locked(struct inventory *inv, struct item *item)
{
	if (item != NULL)
		htable_remove(&inv->files, &item->node);
	free(item);
}

void
inventory_init(struct inventory *inv, int dir_fd)
{
	*inv = (struct inventory){.dir_fd = dir_fd};
	pthread_mutex_init(&inv->lock, NULL);
	htable_init(&inv->files);
}

void
inventory_fini(struct inventory *inv)
{
	htable_for_each (item, struct item, node, &inv->files)
		remove_locked(inv, item);
	htable_fini(&inv->files);
	pthread_mutex_destroy(&inv->lock);
}

void
inventory_add(struct inventory *inv, const char *name)
{
	struct stat st;
	struct item *item = fstatat(inv->dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0
				? malloc(sizeof(*item))
				: NULL;

	if (item == NULL)
		return;
	pthread_mutex_lock(&inv->lock);
	remove_locked(inv, find_locked(inv, name));
	*item = (struct item){.serial = ++inv->serial, .ino = st.st_ino, .size = st.st_size};
	snprintf(item->name, sizeof(item->name), "%s", name);
	htable_insert(&inv->files, &item->node, name_hash(name));
	pthread_mutex_unlock(&inv->lock);
}

void
inventory_remove(struct inventory *inv, const char *name)
{
	pthread_mutex_lock(&inv->lock);
	remove_locked(inv, find_locked(inv, name));
	pthread_mutex_unlock(&inv->lock);
}

/* Tell whether the file is missing, inaccessible, replaced or truncated. An I/O error proves none
 * of that. */
static bool
is_lost(const struct inventory *inv, const struct item *item)
{
	struct stat st;

	if (fstatat(inv->dir_fd, item->name, &st, AT_SYMLINK_NOFOLLOW) != 0 ||
	    faccessat(inv->dir_fd, item->name, R_OK | W_OK, 0) != 0)
		return errno == ENOENT || errno == EACCES || errno == EPERM || errno == ESTALE;
	return st.st_ino != item->ino || st.st_size < item->size;
}

int
inventory_verify(struct inventory *inv, dev_lost_fn *lost, void *arg)
{
	struct item *copies, *end;

	pthread_mutex_lock(&inv->lock);
	copies = end = calloc(htable_nr(&inv->files) + 1, sizeof(*copies));
	if (copies != NULL)
		htable_for_each (item, const struct item, node, &inv->files)
			*end++ = *item;
	pthread_mutex_unlock(&inv->lock);
	if (copies == NULL)
		return -DER_NOMEM;
	for (const struct item *copy = copies; copy < end; copy++) {
		struct item *item;

		if (!is_lost(inv, copy))
			continue;
		pthread_mutex_lock(&inv->lock);
		item = find_locked(inv, copy->name);
		if (item != NULL && item->serial == copy->serial && lost(item->name, arg))
			remove_locked(inv, item);
		pthread_mutex_unlock(&inv->lock);
	}
	free(copies);
	return 0;
}
