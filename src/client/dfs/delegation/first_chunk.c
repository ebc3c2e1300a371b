/*
 * A cache of the first bytes of files. The lookup of an open() fetches them together with the
 * file's size, and they stay until the program reads them, or for about a second. They are valid
 * for as long as that size is.
 */
#include "client/dfs/core/cache_size.h"
#include "client/dfs/delegation/table.h"

enum { CHUNKS_BYTES = 16 << 20, KEPT_MS = 1000 };

struct first_chunk {
	struct list link;
	daos_obj_id_t oid;
	uint64_t asked_ns;
	size_t len;
	char *data;
};

static void
chunk_free_locked(struct delegs *r, struct first_chunk *k)
{
	list_del(&k->link);
	r->first_chunk_bytes -= FIRST_CHUNK_BYTES;
	free(k->data);
	free(k);
}

void
first_chunks_trim(struct delegs *r, bool all)
{
	const uint64_t now_ns = mono_ns();
	struct first_chunk *k;

	pthread_mutex_lock(&r->use_lock);
	while ((k = list_first(&r->first_chunks, struct first_chunk, link)) != NULL &&
	       (all || r->first_chunk_bytes > dfs_cache_bytes(CHUNKS_BYTES) ||
		now_ns > k->asked_ns + KEPT_MS * MS_NS))
		chunk_free_locked(r, k);
	pthread_mutex_unlock(&r->use_lock);
}

bool
first_chunk_is_wanted(const dfs_t *dfs)
{
	const struct delegs *r = dfs->delegs;

	return r != NULL && r->ops->opens_to_read != NULL && r->ops->opens_to_read(r->host);
}

void
first_chunk_keep(struct dfs_inode *inode, uint64_t asked_ns, char *data, size_t len)
{
	struct delegs *r = inode->dfs->delegs;
	struct first_chunk *k = len > 0 ? malloc(sizeof(*k)) : NULL;

	if (k == NULL) {
		free(data);
		return;
	}
	*k =
	    (struct first_chunk){.oid = inode->oid, .asked_ns = asked_ns, .len = len, .data = data};
	pthread_mutex_lock(&r->use_lock);
	list_push_back(&r->first_chunks, &k->link);
	r->first_chunk_bytes += FIRST_CHUNK_BYTES;
	pthread_mutex_unlock(&r->use_lock);
	if (r->first_chunk_bytes > dfs_cache_bytes(CHUNKS_BYTES))
		first_chunks_trim(r, false);
}

/* Return when the mount asked for the file's size, or 0 if the file may have changed since. */
static uint64_t
measured_ns(const struct dfs_inode *inode)
{
	const uint64_t generation = delegs_generation(inode->dfs, inode->oid, GENERATION_KNOWN);
	uint64_t ns;

	inode_lock(inode);
	ns = generation != 0 && inode->measure.generation == generation ? inode->measure.asked_ns
									: 0;
	inode_unlock(inode);
	return ns;
}

bool
dfs_read_first_chunk(dfs_obj_t *obj, void *buf, size_t len, uint64_t off)
{
	struct delegs *r = obj->dfs->delegs;
	struct first_chunk *k = NULL;
	uint64_t asked_ns;
	struct list *pos;

	if (r == NULL || r->first_chunk_bytes == 0 || off >= FIRST_CHUNK_BYTES ||
	    (asked_ns = measured_ns(obj->inode)) == 0)
		return false;
	pthread_mutex_lock(&r->use_lock);
	list_for_each (pos, &r->first_chunks) {
		struct first_chunk *one = list_entry(pos, struct first_chunk, link);

		if (same_oid(one->oid, obj->oid) && one->asked_ns == asked_ns &&
		    off + len <= one->len)
			k = one;
	}
	if (k != NULL)
		memcpy(buf, k->data + off, len);
	if (k != NULL && off + len == k->len)
		chunk_free_locked(r, k);
	pthread_mutex_unlock(&r->use_lock);
	return k != NULL;
}
