/*
 * Listing directories. The kernel's offset is DOT_NR plus the position from which to go on
 * (client/dfs/export), so it is valid in every open of the directory on every node. An open
 * directory keeps the names of its last answers, because the kernel often goes back a little.
 * Offset 0 begins anew (rewinddir). The kernel sends one request at a time for an open directory.
 */
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "posix/fuse/ops/ops.h"
#include "posix/fuse/ops/sorted_names.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/takeover/takeover.h"

enum { PAGE_NR = 128, DOT_NR = 2, FORGET_BYTES = 16 << 10 };

struct name {
	uint64_t ino, position;
	uint16_t bytes; /* of this record */
	uint8_t type;   /* DT_* */
	uint8_t idx;    /* in its page */
	char text[];
};

struct listing {
	struct node *dir;
	daos_anchor_t anchor;
	struct sorted_names *cached; /* NULL: the servers list it */
	uint32_t cached_idx;
	char *names; /* struct name, one after the other */
	size_t used, room;
	uint64_t from, to; /* it has the names of these positions, without the last */
	size_t reply_off;  /* where the last reply began */
	/* The last page: where it begins, when it was asked for, and its objects that are left. */
	size_t page_off;
	uint64_t asked_ns;
	dfs_obj_t *objs[PAGE_NR];
};

static struct listing *
listing_of(const struct fuse_file_info *fi)
{
	return fh_object(fi->fh);
}

static struct name *
name_at(const struct listing *l, size_t at)
{
	return (struct name *)(l->names + at);
}

static void
page_drop(struct listing *l)
{
	for (int i = 0; i < PAGE_NR; i++) {
		if (l->objs[i] != NULL)
			dfs_release(l->objs[i]);
		l->objs[i] = NULL;
	}
}

static void
listing_free(struct listing *l)
{
	page_drop(l);
	sorted_names_put(l->dir, l->cached);
	node_close(l->dir);
	free(l->names);
	free(l);
}

struct listing *
listing_create(struct node *dir)
{
	struct listing *l = calloc(1, sizeof(*l));

	if (l == NULL || node_open(dir) != 0) {
		free(l);
		return NULL;
	}
	l->dir = dir;
	return l;
}

void
op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct listing *l = listing_create(request_node());

	if (!reply_opened_dir(req, ino, fi, l) && l != NULL)
		listing_free(l);
}

bool
reply_opened_dir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, void *listing)
{
	fi->fh = listing != NULL ? fh_create(listing, request_node()) : 0;
	if (fi->fh == 0)
		fuse_reply_err(req, ENOMEM);
	else if (fuse_reply_open(req, fi) != -ENOENT)
		return true;
	record_free(fh_record(fi->fh));
	return false;
}

void
op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct listing *l = listing_of(fi);

	record_free(fh_record(fi->fh));
	listing_free(l);
	fuse_reply_err(req, 0);
}

static int
names_add(struct listing *l, const struct dirent *dirs, const struct dfs_entry *entries,
	  uint32_t nr)
{
	size_t most = l->used + nr * (sizeof(struct name) + DFS_MAX_NAME + sizeof(uint64_t));

	if (most > l->room) {
		char *more = realloc(l->names, most + l->room / 2);

		if (more == NULL)
			return ENOMEM;
		l->names = more;
		l->room = most + l->room / 2;
	}
	l->page_off = l->used;
	for (uint32_t i = 0; i < nr; i++) {
		struct name *name = name_at(l, l->used);
		size_t len = strlen(dirs[i].d_name);

		name->ino = il_ino(entries[i].oid) ^ l->dir->vol->ino_bits;
		name->bytes = (offsetof(struct name, text) + len + sizeof(uint64_t)) &
			      ~(sizeof(uint64_t) - 1);
		name->position = dfs_name_position(l->dir->obj, dirs[i].d_name);
		l->to = name->position + 1;
		name->type = dirs[i].d_type;
		name->idx = i;
		memcpy(name->text, dirs[i].d_name, len + 1);
		l->used += name->bytes;
	}
	return 0;
}

/* An object that cannot be read hides no name: the kernel looks it up, and has an error for it. */
static int
page_read(struct listing *l, bool plus)
{
	struct {
		struct dirent dirs[PAGE_NR];
		struct dfs_entry entries[PAGE_NR];
	} *page = malloc(sizeof(*page));
	daos_anchor_t begin = l->anchor;
	uint32_t nr = PAGE_NR;
	int rc = ENOMEM;

	page_drop(l);
	l->asked_ns = dfuse_now_ns();
	if (l->used == 0) {
		sorted_names_put(l->dir, l->cached);
		l->cached = l->from == 0 ? sorted_names_get(l->dir) : NULL;
		l->cached_idx = 0;
	}
	if (l->cached != NULL)
		l->asked_ns = l->cached->asked_ns;
	if (plus && others_may_write(l->dir->vol)) /* else the kernel could not keep the entries */
		plus = dfs_name_trust(l->dir->obj, NULL, l->dir->obj->oid, &(struct dfs_trust){0});
	if (page != NULL && l->cached != NULL)
		rc = dfs_listing_read(l->cached->listing, &l->cached_idx, l->dir->obj, &l->anchor,
				      &nr, page->dirs, page->entries, plus ? l->objs : NULL);
	else if (page != NULL)
		rc = dfs_readdir_entries(l->dir->vol->dfs, l->dir->obj, &l->anchor, &nr, page->dirs,
					 page->entries, plus ? l->objs : NULL);
	if (rc == 0)
		rc = names_add(l, page->dirs, page->entries, nr);
	if (rc != 0) {
		l->anchor = begin;
		page_drop(l);
	} else if (daos_anchor_is_eof(&l->anchor)) {
		sorted_names_put(l->dir, l->cached);
		l->cached = NULL;
	}
	free(page);
	return rc;
}

static bool
changed_since(struct node *n, uint64_t ns)
{
	bool changed;

	node_lock(n);
	changed = n->changed_ns >= ns;
	node_unlock(n);
	return changed;
}

/* The node of a name, with a reference for the kernel. NULL: the kernel has to look it up. */
static struct node *
name_node(struct listing *l, const struct name *name)
{
	dfs_obj_t *obj = (char *)name >= l->names + l->page_off ? l->objs[name->idx] : NULL;
	double age = (double)(dfuse_now_ns() - l->asked_ns) / SECOND_NS;
	struct node *n;

	if (obj == NULL || changed_since(l->dir, l->asked_ns) ||
	    (age > l->dir->vol->cache.dentry && !others_may_write(l->dir->vol)))
		return NULL;
	if (S_ISDIR(obj->mode) && obj_has_flag(obj, E_XATTRS))
		return NULL; /* it may link to another container */
	l->objs[name->idx] = NULL;
	if (node_get(l->dir->vol, obj, &n) != 0)
		return NULL;
	if (!changed_since(n, l->asked_ns) && !size_is_falling(n))
		return n;
	node_forget(n, 1);
	return NULL;
}

/* The kernel's offset after a name. If two share a position, one may come twice but none is lost.
 */
static off_t
offset_after(const struct listing *l, const struct name *name)
{
	size_t next = (const char *)name - l->names + name->bytes;
	bool shared = next < l->used && name_at(l, next)->position == name->position;

	return (off_t)name->position + DOT_NR + !shared;
}

/* off is a cursor: DOT_NR plus a place in the names. Returns the bytes that the entry needs, also
 * if it does not fit. */
static size_t
entry_add(fuse_req_t req, struct listing *l, off_t off, bool plus, char *buf, size_t room,
	  off_t *ret_next)
{
	const struct name *name = off < DOT_NR ? NULL : name_at(l, off - DOT_NR);
	off_t after = name != NULL ? offset_after(l, name) : off + 1;
	const char *text = name != NULL ? name->text : off == 0 ? "." : "..";
	struct fuse_entry_param e = {.attr = {.st_mode = S_IFDIR, .st_ino = node_ino(l->dir)}};
	struct dfs_known known;
	struct node *n;

	*ret_next = off + (name != NULL ? name->bytes : 1);
	if (name != NULL) {
		e.attr = (struct stat){.st_mode = DTTOIF(name->type), .st_ino = name->ino};
	} else if (off == 1) {
		dfs_obj_known(l->dir->obj, &known);
		if (!daos_obj_id_is_nil(known.parent))
			e.attr.st_ino = il_ino(known.parent) ^ l->dir->vol->ino_bits;
	}
	if (!plus)
		return fuse_add_direntry(req, buf, room, text, &e.attr, after);
	if (name != NULL && fuse_add_direntry_plus(req, NULL, 0, text, NULL, 0) <= room &&
	    (n = name_node(l, name)) != NULL)
		entry_fill(l->dir, text, n, l->asked_ns, &e);
	return fuse_add_direntry_plus(req, buf, room, text, &e, after);
}

/* Forget the names before the last answer. */
static void
names_forget(struct listing *l)
{
	const size_t bytes = l->reply_off;

	if (bytes < FORGET_BYTES || bytes >= l->used)
		return;
	l->from = name_at(l, bytes)->position;
	l->used -= bytes;
	memmove(l->names, l->names + bytes, l->used);
	l->page_off -= MIN(l->page_off, bytes);
	l->reply_off = 0;
}

/* Returns the cursor of the first name at or after the kernel's offset, which may be anything. */
static off_t
listing_seek(struct listing *l, off_t off)
{
	uint64_t position = off > DOT_NR ? off - DOT_NR : 0;
	size_t at = 0;

	if (off == 0 || position < l->from || position > l->to) {
		page_drop(l);
		l->anchor = dfs_anchor_at(l->dir->obj, position);
		l->used = l->page_off = l->reply_off = 0;
		l->from = l->to = position;
	}
	if (off < DOT_NR)
		return off;
	if (l->reply_off < l->used && name_at(l, l->reply_off)->position < position) {
		names_forget(l);
		at = l->reply_off;
	}
	while (at < l->used && name_at(l, at)->position < position)
		at += name_at(l, at)->bytes;
	l->reply_off = at;
	return (off_t)at + DOT_NR;
}

static void
list(fuse_req_t req, size_t size, off_t off, struct listing *l, bool plus)
{
	char *buf = malloc(size);
	int rc = buf == NULL ? ENOMEM : off < 0 ? EINVAL : 0;
	size_t used = 0;

	off = listing_seek(l, off);
	for (bool asked = false; rc == 0;) {
		size_t len;
		off_t next;

		if (off >= DOT_NR && (size_t)off - DOT_NR >= l->used) {
			/* what is there already goes out before more is asked for */
			if (daos_anchor_is_eof(&l->anchor) || (asked && used > 0) ||
			    *request_cache_entries() != NULL)
				break;
			rc = page_read(l, plus && l->dir->vol->cache.dentry > 0);
			asked = true;
			continue;
		}
		len = entry_add(req, l, off, plus, buf + used, size - used, &next);
		if (len > size - used)
			break;
		used += len;
		off = next;
	}
	if (rc != 0 && used == 0)
		reply_rc(req, rc);
	else
		fuse_reply_buf(req, buf, used);
	free(buf);
}

void
op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	list(req, size, off, listing_of(fi), false);
}

void
op_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	list(req, size, off, listing_of(fi), true);
}
