/*
 * Finding the holes of a file with the public API alone. A file of DAOS is an array object, in
 * which chunk N has the integer dkey N + 1. The first search lists those keys for the open file.
 *
 * A wrong hole would lose data, and no comparison would notice. The list therefore counts only if
 * it has the chunk of the file's last byte, from which DAOS derives the size. A file whose data is
 * stored in another way fails that test, and is read whole.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#include "base/bisect.h"
#include "base/compare.h"
#include "mover/objects_source.h"
#include "mover/remote/child/child.h"

/* The wait for another thread's listing. After it the mover reads the block instead. */
enum { LIST_WAIT_S = 1 };

/* Return the index of the first key that is not below this one. */
static size_t
key_seek(const struct chunks *c, uint64_t key)
{
	return BISECT(i, 0, c->nr, c->keys[i] < key);
}

static bool
keys_list(const struct source_object *obj, struct chunks *c)
{
	daos_anchor_t anchor = {0};
	size_t room = 0;

	while (!daos_anchor_is_eof(&anchor)) {
		daos_key_desc_t kds[KEY_PAGE];
		uint32_t nr = KEY_PAGE;
		uint64_t *keys = c->keys;
		d_iov_t buf;

		if (c->nr + KEY_PAGE > room) {
			room = 2 * room + KEY_PAGE;
			keys = reallocarray(keys, room, sizeof(*keys));
			if (keys == NULL)
				return false;
			c->keys = keys;
		}
		buf = (d_iov_t){.iov_buf = keys + c->nr, .iov_buf_len = KEY_PAGE * sizeof(*keys)};
		if (obj->source->ops->list_keys(obj, NULL, &nr, kds, &buf, &anchor) != 0)
			return false;
		for (uint32_t i = 0; i < nr; i++)
			if (kds[i].kd_key_len != sizeof(*keys))
				return false;
		c->nr += nr;
	}
	return c->nr > 0;
}

static bool
chunks_list(const struct handle *file, struct chunks *c)
{
	struct objects_source source;
	struct source_object obj;
	daos_size_t size = 0;
	daos_obj_id_t oid;
	bool is_listed = false;
	uint64_t last;

	if (dfs_get_size(file->dfs, file->obj, &size) != 0 || size == 0 ||
	    dfs_get_chunk_size(file->obj, &c->chunk_bytes) != 0 || c->chunk_bytes == 0 ||
	    dfs_obj2id(file->obj, &oid) != 0 ||
	    objects_source_init(&source, file->coh, file->parent->epoch) != 0)
		return false;
	if (source_object_open(&source, oid, &obj) == 0) {
		is_listed = keys_list(&obj, c);
		source_object_close(&obj);
	}
	objects_source_fini(&source);
	if (!is_listed)
		return false;
	qsort(c->keys, c->nr, sizeof(*c->keys), compare_u64);
	last = (size - 1) / c->chunk_bytes + 1;
	c->nr = key_seek(c, last + 1);
	return c->nr > 0 && c->keys[c->nr - 1] == last;
}

int
chunks_next_data(struct handle *file, daos_off_t *off)
{
	struct chunks *c = &file->chunks;
	const struct timespec until = {.tv_sec = time(NULL) + 1 + LIST_WAIT_S};
	size_t idx;

	/* The list of a file that the mover may write would go stale. */
	if (file->access != O_RDONLY || pthread_mutex_timedlock(&c->lock, &until) != 0)
		return ENOTSUP;
	if (!c->is_tried)
		c->is_valid = chunks_list(file, c);
	c->is_tried = true;
	pthread_mutex_unlock(&c->lock);
	if (!c->is_valid)
		return ENOTSUP;
	idx = key_seek(c, *off / c->chunk_bytes + 1);
	if (idx == c->nr)
		return ENXIO;
	*off = MAX(*off, (c->keys[idx] - 1) * c->chunk_bytes);
	return 0;
}
