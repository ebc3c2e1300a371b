/* Listing a .snapshots: the snapshots in which the caller can find its directory. */
#include <stdlib.h>
#include <sys/param.h>

#include "posix/fuse/ops/ops.h"
#include "posix/fuse/snapshots/internal.h"
#include "posix/fuse/takeover/takeover.h"

enum { AT_ONCE = 16, DOT_NR = 2 };

/* The kernel's offset is an index, after "." and "..". */
struct snap_listing {
	struct snapdir *snapdir; /* the kernel keeps its node */
	struct dfs_snapshot *snaps;
	ino_t *inos; /* 0: it is left out */
	uint32_t nr;
	bool read;
};

struct search {
	struct snap_listing *listing;
	fuse_req_t req;
	uint32_t next;
	char path[PATH_MAX];
};

static struct snap_listing *
listing_of(const struct fuse_file_info *fi)
{
	return fh_object(fi->fh);
}

/* A snapshot that cannot be read at present stays in the list, so that a lookup gives the error. */
static int
search_worker(void *arg, uint32_t worker)
{
	struct search *s = arg;
	struct snap_listing *l = s->listing;

	while (s->next < l->nr) {
		uint32_t i = s->next++;
		daos_obj_id_t oid = l->snapdir->dir;
		struct snapdir *view;
		int rc = EAGAIN;

		if (s->path[0] != '\0')
			rc = snapdir_get(s->req, l->snapdir, s->path, l->snaps[i].epoch, &view);
		if (rc == 0) {
			oid = view->top->oid;
			volume_put(&view->vol);
		}
		if (rc != ENOENT && rc != EACCES)
			l->inos[i] =
			    il_ino(oid) ^ snap_ino_bits(l->snapdir->catalog, l->snaps[i].epoch);
	}
	return 0;
}

static void
listing_clear(struct snap_listing *l)
{
	free(l->snaps);
	free(l->inos);
	*l = (struct snap_listing){.snapdir = l->snapdir};
}

static int
listing_fill(fuse_req_t req, struct snap_listing *l)
{
	struct search s = {.listing = l, .req = req};
	int rc = snapdir_path(l->snapdir, s.path);

	listing_clear(l);
	if (rc == 0)
		rc = catalog_list(l->snapdir->catalog, &l->snaps, &l->nr);
	if (rc == 0 && (l->inos = calloc(l->nr + 1, sizeof(*l->inos))) == NULL)
		rc = ENOMEM;
	if (rc == 0 && dc_together(MIN(l->nr + 1, AT_ONCE), search_worker, &s) != 0)
		rc = ENOMEM;
	if (rc != 0)
		listing_clear(l);
	l->read = rc == 0;
	return rc;
}

struct snap_listing *
snap_listing_create(struct node *dir)
{
	struct snap_listing *l = calloc(1, sizeof(*l));

	if (l != NULL)
		l->snapdir = snapdir_of(dir);
	return l;
}

static void
snapdir_open(fuse_req_t req, struct node *dir, struct fuse_file_info *fi)
{
	struct snap_listing *l = snap_listing_create(dir);

	if (!reply_opened_dir(req, node_id(dir), fi, l))
		free(l);
}

static void
snapdir_release(fuse_req_t req, struct fuse_file_info *fi)
{
	listing_clear(listing_of(fi));
	free(listing_of(fi));
	record_free(fh_record(fi->fh));
	fuse_reply_err(req, 0);
}

static ino_t
ino_at(const struct snap_listing *l, off_t off)
{
	const struct snapdir *s = l->snapdir;

	if (off >= DOT_NR)
		return l->inos[off - DOT_NR];
	return off == 0 ? FUSE_ROOT_ID ^ s->vol.ino_bits
			: il_ino(s->dir) ^ s->catalog->vol->ino_bits;
}

/* No entry comes with a node, because only a lookup checks the caller. */
static void
snapdir_read(fuse_req_t req, size_t size, off_t off, struct fuse_file_info *fi, bool plus)
{
	struct snap_listing *l = listing_of(fi);
	char *buf = malloc(size);
	int rc = buf == NULL ? ENOMEM : off < 0 ? EINVAL : 0;
	size_t used = 0;

	if (rc == 0 && (off == 0 || !l->read))
		rc = listing_fill(req, l);
	for (; rc == 0 && off < (off_t)l->nr + DOT_NR; off++) {
		const char *name = off >= DOT_NR ? l->snaps[off - DOT_NR].name
				   : off == 0    ? "."
						 : "..";
		struct fuse_entry_param e = {
		    .attr = {.st_mode = S_IFDIR, .st_ino = ino_at(l, off)}};
		size_t len;

		if (e.attr.st_ino == 0)
			continue;
		len = plus
			  ? fuse_add_direntry_plus(req, buf + used, size - used, name, &e, off + 1)
			  : fuse_add_direntry(req, buf + used, size - used, name, &e.attr, off + 1);
		if (len > size - used)
			break;
		used += len;
	}
	if (rc != 0)
		reply_rc(req, rc);
	else
		fuse_reply_buf(req, buf, used);
	free(buf);
}

/* --- the FUSE operations --- */

void
any_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct node *dir = node_of(dfuse_of(req), ino);

	if (snapdir_is(dir))
		snapdir_open(req, dir, fi);
	else
		op_opendir(req, ino, fi);
}

void
any_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	if (snapdir_is(node_of(dfuse_of(req), ino)))
		snapdir_read(req, size, off, fi, false);
	else
		op_readdir(req, ino, size, off, fi);
}

void
any_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	if (snapdir_is(node_of(dfuse_of(req), ino)))
		snapdir_read(req, size, off, fi, true);
	else
		op_readdirplus(req, ino, size, off, fi);
}

void
any_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	if (snapdir_is(node_of(dfuse_of(req), ino)))
		snapdir_release(req, fi);
	else
		op_releasedir(req, ino, fi);
}
