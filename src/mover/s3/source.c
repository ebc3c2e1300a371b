/*
 * A bucket as the source of a walk (tree.c). The listing or the manifest tells each entry's type
 * and size. So a directory of another program takes no request, a small object takes one for its
 * attributes and its data, and one that the destination already has takes none.
 */
#include <errno.h>

#include "mover/s3/s3_internal.h"
#include "client/lib/for_dfs.h"

enum { FETCHED_BYTES_PER_THREAD = 16 << 20, ROOM_WAIT_NS = 1000000 };

static int
dir_prepare(const struct s3_node *parent, struct fs_node *dir, bool recorded)
{
	struct s3_node *n = dir->s3;
	int rc = index_take(dir->fs->s3, parent, n);

	n->is_source = true;
	if (rc == ENOENT && !recorded)
		return S3_PASSED;
	if (rc != 0 && rc != ENOENT)
		return rc;
	rc = dir_head(dir->fs->s3, n->key,
		      !recorded && index_lacks(n, DIR_OBJECT) ? NULL : n->version, &n->head);
	n->is_foreign = rc == ENOENT;
	n->has_head = rc == 0 || rc == ENOENT;
	return n->has_head ? 0 : rc;
}

void
s3_top_prepare(struct copy *c, struct copy_dir *top)
{
	if (dir_prepare(NULL, &top->src, true) == 0 && top->src.s3->head.is_later)
		copy_fail(c, top, "", "restore its attributes", ETIME);
}

int
s3_dir_open(struct copy *c, const struct copy_dir *parent, struct fs_entry *e, bool recorded,
	    struct fs_node *ret)
{
	int rc = s3_ops.open(&parent->src, e->name, O_DIRECTORY, ret);

	if (rc == 0)
		rc = dir_prepare(parent->src.s3, ret, recorded);
	if (rc != 0)
		return rc;
	e->st = ret->s3->head.st;
	if (recorded && ret->s3->is_foreign && c->all_recorded)
		copy_fail(c, parent, e->name, "restore its attributes", ENOLINK);
	else if (ret->s3->head.is_later)
		copy_fail(c, parent, e->name, "restore its attributes", ETIME);
	return 0;
}

void
s3_later_report(const struct copy_item *item, const struct fs_node *object)
{
	if (object->fs != NULL && object->s3 != NULL && object->s3->head.is_later)
		copy_fail(item->copy, item->dir, item->entry->name, "restore its attributes",
			  ETIME);
}

bool
s3_etag_differs(const struct copy_item *item, const struct fs_node *object)
{
	const struct fs_node *dir = &item->dir->dst;
	struct fs_node copy = {0};
	char etag[ETAG_SIZE] = "";
	size_t size = sizeof(etag) - 1;
	bool is_same;

	if (!head_needs_etag(&object->s3->head))
		return false;
	is_same = dir->fs->ops->open(dir, item->dst_name, O_RDONLY, &copy) == 0 &&
		  dir->fs->ops->get_xattr(&copy, ETAG_XATTR, etag, &size) == 0 &&
		  strcmp(etag, object->s3->head.etag) == 0;
	fs_close(&copy);
	return !is_same;
}

/* The lanes that hold data wait for nothing that holds none, so room always comes. */
static int
open_fetched(struct copy *c, const struct copy_dir *dir, const struct fs_entry *e,
	     struct fs_node *ret)
{
	const uint64_t size = (uint64_t)e->st.st_size;
	struct s3 *s3 = dir->src.fs->s3;
	int rc;

	while (atomic_fetch_add(&s3->fetched_bytes, size) + size >
	       (uint64_t)c->thread_nr * FETCHED_BYTES_PER_THREAD) {
		s3->fetched_bytes -= size;
		dc_sleep(ROOM_WAIT_NS);
	}
	rc = object_open(&dir->src, e->name, size, true, ret);
	s3->fetched_bytes -= size;
	return rc;
}

int
s3_entry_open(struct copy *c, const struct copy_dir *dir, struct fs_entry *e, struct fs_node *ret)
{
	const bool is_foreign = dir->src.s3->is_foreign;
	const bool compares = c->verify || copy_restores(c);
	struct stat there = {0};
	int rc;

	/* Only our own metadata has hard links, which the parts divide in another way. */
	e->st.st_nlink = 1;
	if (c->part_nr > 1 && is_foreign && !entry_has_part(c, dir->path, e))
		return S3_PASSED;
	if (!compares && !dir->is_new && dir->dst.fs != NULL &&
	    dir->dst.fs->ops->stat(&dir->dst, e->name, &there) == 0 && is_foreign &&
	    looks_copied(&e->st, &there)) {
		c->unchanged_nr++;
		c->file_nr++;
		c->done_nr++;
		return S3_PASSED;
	}
	if (e->st.st_size > 0 && there.st_size != e->st.st_size && (!copy_is_dry(c) || c->verify) &&
	    !file_is_large(c->dst_fs, &e->st) && (c->part_nr <= 1 || is_foreign))
		rc = open_fetched(c, dir, e, ret);
	else
		rc = object_open(&dir->src, e->name, 0, false, ret);
	if (rc != 0)
		return rc;
	/* Only a listing has the fraction of a second, which tells two quick versions apart. */
	if (is_foreign && !ret->s3->head.has_mtime && ret->s3->head.stored == e->st.st_mtime)
		ret->s3->head.st.st_mtim = e->st.st_mtim;
	e->st = ret->s3->head.st;
	if (c->part_nr > 1 && is_foreign)
		e->st.st_nlink = 1;
	return S_ISDIR(e->st.st_mode) ? EPROTO : 0;
}
