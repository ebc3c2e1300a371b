/*
 * A table of the destination's files with hard links that a copy keeps, each with the source that
 * it stands for. If the hard links of equal files have been regrouped in the source, one file of
 * the destination could otherwise be mistaken for the copy of several.
 */
#include <stdlib.h>

#include "base/list.h"
#include "mover/copy.h"

struct kept {
	struct hnode node;
	dev_t dev, src_dev;
	ino_t ino, src_ino;
};

/* Note that the kept file `there` is the copy of `src`. Returns false if it already stands for
 * another source. */
static bool
claim_locked(struct htable *table, const struct stat *src, const struct stat *there)
{
	const uint64_t hash = hash_combine(there->st_dev, there->st_ino);
	struct kept *k;

	k = HTABLE_FIND(it, struct kept, node, table, hash,
			it->dev == there->st_dev && it->ino == there->st_ino);
	if (k != NULL)
		return k->src_dev == src->st_dev && k->src_ino == src->st_ino;
	k = malloc(sizeof(*k));
	if (k == NULL)
		return false;
	*k = (struct kept){.dev = there->st_dev,
			   .ino = there->st_ino,
			   .src_dev = src->st_dev,
			   .src_ino = src->st_ino};
	htable_insert(table, &k->node, hash);
	return true;
}

bool
inode_is_shared(struct copy *c, const struct stat *src, const struct stat *there)
{
	bool is_shared;

	if (there->st_nlink <= 1 || !fs_can(c->dst_fs).renames)
		return false;
	pthread_mutex_lock(&c->report_lock);
	is_shared = !claim_locked(&c->kept, src, there);
	pthread_mutex_unlock(&c->report_lock);
	return is_shared;
}

void
inodes_fini(struct copy *c)
{
	if (c->kept.buckets == NULL) /* copy_init() has failed */
		return;
	htable_for_each (kept, struct kept, node, &c->kept)
		free(kept);
	htable_fini(&c->kept);
}
