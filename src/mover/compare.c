/*
 * --dry-run and --check: comparing an entry with its copy and reporting the differences, instead of
 * writing.
 */
#include <errno.h>

#include "mover/copy.h"

int
dir_compare(struct copy *c, const struct fs_node *parent, const char *name, struct copy_dir *dir)
{
	struct stat st;
	int rc = parent->fs != NULL ? fs_stat(parent, name, &st) : ENOENT;

	if (rc == 0 && S_ISDIR(st.st_mode))
		return fs_open(parent, name, O_DIRECTORY, &dir->dst);
	if (rc == 0 && !copy_backs_up(c))
		return ENOTDIR;
	if (rc != 0 && rc != ENOENT)
		return rc;
	copy_finding(c, c->action == COPY_CHECKS ? "missing" : "create", dir->path, "");
	return 0;
}

int
attrs_check(const struct attr_pair *p)
{
	int rc = p->copy->ignore_unsupported ? 0 : attrs_compare(p);

	if (rc == 0 && S_ISDIR(p->st->st_mode) && owner_differs(p->dir->owner, p->st))
		rc = EBADMSG;
	if (rc == EBADMSG)
		copy_finding(p->copy, "altered", p->dir->path, p->name);
	return rc == EBADMSG ? 0 : rc;
}

/* Compare the type, size and contents of an entry with its copy. Returns EBADMSG if they differ.
 * Both stay open in *pair, but symbolic links are opened only for a move. */
static int
contents_compare(struct file_pair *pair, const struct stat *there, const char *target)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *src = &item->dir->src, *dst = &item->dir->dst;
	const struct stat *st = &item->entry->st;
	const int flags = S_ISREG(st->st_mode) ? O_RDONLY : O_PATH;
	char old[PATH_MAX];
	int rc;

	if (((st->st_mode ^ there->st_mode) & S_IFMT) != 0 || st->st_size != there->st_size)
		return EBADMSG;
	if (S_ISLNK(st->st_mode)) {
		rc = fs_read_link(dst, item->dst_name, old);
		if (rc == 0 && strcmp(old, target) != 0)
			return EBADMSG;
		if (rc != 0 || !copy_moves(item->copy))
			return rc;
	}
	rc = pair->src.fs != NULL ? 0 : fs_open(src, item->entry->name, flags, &pair->src);
	if (rc == 0)
		rc = fs_open(dst, item->dst_name, flags, &pair->dst);
	return rc == 0 && S_ISREG(st->st_mode) ? data_compare(pair) : rc;
}

static int
item_check(struct file_pair *pair, const struct stat *there, const char *target)
{
	const struct copy_item *item = pair->item;
	struct copy *c = item->copy;
	const struct attr_pair attrs = item_attrs(pair);
	int rc = contents_compare(pair, there, target);

	if (rc == EBADMSG) {
		copy_finding(c, "damaged", item->dir->path, item->entry->name);
		return 0;
	}
	if (rc == 0 && c->manifest != NULL && manifest_error(c->manifest) == 0 &&
	    (item->record == NULL || (rc = item_verify(pair)) == EUCLEAN)) {
		copy_finding(c, "unlisted", item->dir->path, item->entry->name);
		return 0;
	}
	if (rc == 0 &&
	    (inode_is_shared(c, &item->entry->st, there) ||
	     (item->record != NULL && owner_differs(item->record->owner, &item->entry->st)))) {
		copy_finding(c, "altered", item->dir->path, item->entry->name);
		return 0;
	}
	return rc != 0 || pair->dst.fs == NULL ? rc : attrs_check(&attrs);
}

int
item_compare(struct file_pair *pair, const char *target)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *dst = &item->dir->dst;
	const struct stat *st = &item->entry->st;
	struct copy *c = item->copy;
	struct stat there = pair->there != NULL ? pair->there->st : (struct stat){0};
	int rc = copy_has_records(c) && c->verify ? item_verify(pair) : 0;

	if (rc != 0)
		return rc;
	pair->step = "compare it";
	if (pair->there == NULL)
		rc = dst->fs != NULL ? fs_stat(dst, item->dst_name, &there) : ENOENT;
	if (rc == 0 && c->action == COPY_CHECKS)
		return item_check(pair, &there, target);
	if (rc == ENOENT && c->action == COPY_CHECKS && c->ignore_unsupported &&
	    item->record == NULL && !S_ISREG(st->st_mode))
		return 0;
	if (rc == 0 && S_ISDIR(there.st_mode) && !copy_backs_up(c))
		return EISDIR;
	if (rc == 0 && !looks_copied(dst->fs, st, &there))
		rc = EBADMSG;
	if (rc == 0 &&
	    (c->verify || item_is_doubted(item) || S_ISLNK(st->st_mode) ||
	     (c->base_ns != 0 && time_ns(st->st_ctim) > c->base_ns) || item_has_other_etag(pair)))
		rc = contents_compare(pair, &there, target);
	c->unchanged_nr += rc == 0;
	if (rc != ENOENT && rc != EBADMSG)
		return rc;
	copy_finding(c, c->action == COPY_CHECKS ? "missing" : "copy", item->dir->path,
		     item->entry->name);
	return 0;
}
