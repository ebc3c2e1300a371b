/*
 * dfs_cont_check() and dfs_cont_scan(): walks over the whole namespace of a container.
 *
 * The checker has the container open exclusively. It lists the ids of all objects, marks those that
 * a directory refers to, and reports, removes or relinks the others, unless a program has stored
 * them (leak.c). It keeps the list in memory, at 24 bytes for each object. Both calls print to
 * standard output, as in DAOS.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include <daos/common.h>

#include "client/dfs/atime/prune.h"
#include "client/dfs/attr/permit.h"
#include "client/dfs/check/check.h"
#include "client/dfs/check/leak.h"
#include "client/dfs/check/links.h"
#include "client/dfs/dfs_internal.h"
#include "client/dfs/find/find.h"
#include "client/dfs/migrate/guard.h"

enum { OID_PAGE = 1024, TIME_TEXT = 32, OID_TEXT = 42, READ_BYTES = 8 << 20 };

struct object {
	daos_obj_id_t oid;
	bool named;                  /* a directory has an entry for it */
	bool walked;                 /* a directory that has been queued */
	uint16_t extension_group_nr; /* of a widened directory */
	uint8_t kind;                /* enum leak_kind, if it is leaked */
};

struct walk {
	struct dfs_walk tree; /* the first member */
	int rc;               /* that has ended it */
	const char *title;    /* of each line */
	uint64_t flags;
	time_t begin;
	daos_handle_t coh;
	dfs_t *dfs;
	daos_epoch_t epoch;     /* checker: of its snapshot */
	struct object *objects; /* checker: in the order of their ids */
	size_t object_nr;
	dfs_obj_t *dir;    /* whose entries are being visited */
	daos_obj_id_t top; /* where the walk began */
	uint64_t file_nr, link_nr, dir_nr, depth_max, bytes, bytes_max, entries_max;
	uint64_t damaged_nr, damaged_dir_nr, damaged_link_nr;
	/* The checker's. */
	struct atime_prune atimes;
	struct chunk_sizes chunk_sizes;
	daos_size_t given_chunk_size;
	const char *found_name; /* in lost+found; NULL: the time */
	dfs_obj_t *found;       /* that directory, once it is needed */
	uint64_t leaked_nr, foreign_nr, unlinked_nr;
};

static void
time_text(time_t t, char text[TIME_TEXT])
{
	struct tm tm;

	strftime(text, TIME_TEXT, "%Y-%m-%d-%H:%M:%S", localtime_r(&t, &tm));
}

static void
oid_text(daos_obj_id_t oid, char text[OID_TEXT])
{
	snprintf(text, OID_TEXT, "%" PRIu64 ".%" PRIu64, oid.hi, oid.lo);
}

static time_t
wall_s(void)
{
	return (time_t)(dc_clock_ns(true) / 1000000000);
}

static long
runtime(const struct walk *w)
{
	return (long)(wall_s() - w->begin);
}

/* --- the list of objects --- */

static int
object_cmp(const void *a, const void *b)
{
	const daos_obj_id_t *x = a, *y = b; /* the first member */

	if (x->hi != y->hi)
		return x->hi < y->hi ? -1 : 1;
	return x->lo < y->lo ? -1 : x->lo > y->lo;
}

/* NULL if nothing is stored in it. */
static struct object *
object_find(const struct walk *w, daos_obj_id_t oid)
{
	if (w->object_nr == 0)
		return NULL;
	return bsearch(&oid, w->objects, w->object_nr, sizeof(*w->objects), object_cmp);
}

static int
objects_read(struct walk *w, daos_handle_t oit)
{
	daos_anchor_t anchor = {0};
	daos_obj_id_t oids[OID_PAGE];
	size_t room = 0;

	while (!daos_anchor_is_eof(&anchor)) {
		uint32_t nr = OID_PAGE;
		int rc = daos_oit_list(oit, oids, &nr, &anchor, NULL);

		if (rc != 0)
			return daos_der2errno(rc);
		if (w->object_nr + nr > room) {
			struct object *more;

			room += room / 2 + OID_PAGE;
			more = reallocarray(w->objects, room, sizeof(*more));
			if (more == NULL)
				return ENOMEM;
			w->objects = more;
		}
		for (uint32_t i = 0; i < nr; i++)
			w->objects[w->object_nr++] = (struct object){.oid = oids[i]};
	}
	return 0;
}

/* An extension and its header count as a part of their base, which may be empty and so not listed.
 */
static int
extensions_fold(struct walk *w)
{
	for (size_t i = 0; i < w->object_nr; i++) {
		const daos_obj_id_t oid = w->objects[i].oid,
				    base = dir_with_groups(dir_of_header(oid), 1);
		struct object *header = object_find(w, dir_header_oid(base));
		daos_obj_id_t extension;
		int rc;

		if (!usage_is_directory(base) || dir_group_nr(oid) == 1 || header == NULL)
			continue;
		rc = dir_extension_read(w->dfs, base, &extension);
		if (rc != 0 && rc != EIO)
			return rc;
		w->objects[i].named = rc == EIO || same_oid(extension, dir_of_header(oid));
		header->extension_group_nr = dir_group_nr(extension);
	}
	return 0;
}

static daos_obj_id_t
extension_of(const struct walk *w, daos_obj_id_t dir)
{
	const struct object *header = object_find(w, dir_header_oid(dir));

	return header != NULL && header->extension_group_nr != 0
		   ? dir_with_groups(dir, header->extension_group_nr)
		   : (daos_obj_id_t){0};
}

static int
empty_bases_add(struct walk *w)
{
	size_t nr = w->object_nr;

	for (size_t i = 0; i < w->object_nr; i++) {
		const daos_obj_id_t base = dir_of_header(w->objects[i].oid);
		struct object *more;

		if (w->objects[i].extension_group_nr == 0 || object_find(w, base) != NULL)
			continue;
		more = reallocarray(w->objects, nr + 1, sizeof(*more));
		if (more == NULL)
			return ENOMEM;
		w->objects = more;
		more[nr++] = (struct object){.oid = base};
	}
	if (nr > w->object_nr)
		qsort(w->objects, w->object_nr = nr, sizeof(*w->objects), object_cmp);
	return 0;
}

static int
objects_list(struct walk *w)
{
	daos_handle_t oit;
	int rc = daos_der2errno(daos_oit_open(w->coh, w->epoch, &oit, NULL));

	if (rc != 0)
		return rc;
	rc = objects_read(w, oit);
	daos_oit_close(oit, NULL);
	if (w->object_nr > 0)
		qsort(w->objects, w->object_nr, sizeof(*w->objects), object_cmp);
	if (rc == 0)
		rc = extensions_fold(w);
	return rc == 0 ? empty_bases_add(w) : rc;
}

/* What can be known of an object that has no entry. */
static struct dfs_entry
entry_guess(const struct walk *w, daos_obj_id_t oid)
{
	bool is_file = daos_obj_id2type(oid) == DAOS_OT_ARRAY_BYTE;
	struct dfs_entry e = {
	    .mode = is_file ? S_IFREG | 0600 : S_IFDIR | 0700,
	    .oid = oid,
	    .chunk_size = is_file ? w->dfs->attr.da_chunk_size : 0,
	    .uid = geteuid(),
	    .gid = getegid(),
	    .nlink = 1,
	    .flags =
		E_EXTENDED | E_XATTRS | (daos_obj_id_is_nil(extension_of(w, oid)) ? 0 : E_STAMPED),
	};

	now(&e.mtime);
	e.atime = e.ctime = e.mtime;
	return e;
}

/* --- walking --- */

/* An I/O error is a finding. Any other error ends the walk. */
static int
note_damage(struct walk *w, int rc, const char *kind, const char *path)
{
	if (rc != EIO)
		return rc;
	printf("%s: damaged %s: %s\n", w->title, kind, path[0] != '\0' ? path : "/");
	w->damaged_nr++;
	return 0;
}

static int
verify(const struct walk *w, daos_obj_id_t oid)
{
	int rc;

	if ((w->flags & DFS_CHECK_VERIFY) == 0)
		return 0;
	rc = daos_obj_verify(w->coh, oid, w->epoch);
	if (rc == 0 && !daos_obj_id_is_nil(extension_of(w, oid)))
		rc = daos_obj_verify(w->coh, extension_of(w, oid), w->epoch);
	return rc == -DER_MISMATCH || rc == -DER_CSUM ? EIO : daos_der2errno(rc);
}

static int
data_read(dfs_t *dfs, dfs_obj_t *file, daos_size_t size)
{
	d_iov_t iov = {.iov_buf_len = MIN(size, READ_BYTES), .iov_len = MIN(size, READ_BYTES)};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got;
	int rc = (iov.iov_buf = malloc(iov.iov_len)) == NULL ? ENOMEM : 0;

	for (daos_off_t off = 0; rc == 0 && off < size; off += READ_BYTES) {
		if (off > 0)
			rc = dfs_seek(dfs, file, off, SEEK_DATA, &off);
		if (rc == 0)
			rc = dfs_read(dfs, file, &sgl, off, &got, NULL);
	}
	free(iov.iov_buf);
	return rc == ENXIO ? 0 : rc;
}

/* Read a file as a program would, but for its holes. */
static int
file_probe(dfs_t *dfs, dfs_obj_t *dir, const char *name)
{
	dfs_obj_t *file;
	struct stat st;
	int rc = dfs_lookup_rel(dfs, dir, name, O_NOATIME | O_NOFOLLOW, &file, NULL, &st);

	if (rc != 0)
		return rc;
	if (S_ISREG(st.st_mode) && st.st_size > 0)
		rc = data_read(dfs, file, st.st_size);
	dfs_release(file);
	return rc;
}

static void
mark(const struct walk *w, daos_obj_id_t oid)
{
	struct object *obj = object_find(w, oid);

	if (obj != NULL)
		obj->named = true;
}

static void
array_mark(const struct walk *w, const struct dfs_entry *e)
{
	mark(w, entry_array(e));
	mark(w, side_oid(w->dfs->super_oid, entry_array(e)));
}

static int
visit_file(struct walk *w, const struct dfs_entry *e, const char *path)
{
	struct measure m;
	int rc = entry_measure(w->dfs, e, &m);
	uint64_t size = m.size + e->body_len;

	array_mark(w, e);
	w->file_nr++;
	w->bytes += size;
	if (size > w->bytes_max)
		w->bytes_max = size;
	if (rc == 0 && size > 0 && (w->flags & DFS_CHECK_READ) != 0)
		rc = file_probe(w->dfs, w->dir, strrchr(path, '/') + 1);
	return note_damage(w, rc != 0 ? rc : verify(w, entry_array(e)), "file", path);
}

/* A link whose inode is missing counts as damaged. */
static int
visit_link(struct walk *w, const struct dfs_entry *link, const char *path)
{
	struct dfs_entry e;
	struct place side;
	int rc = place_side(w->dfs, link->oid, &side);

	if (rc == 0)
		rc = entry_read(side.slot, DAOS_TX_NONE, NULL, &e);
	place_put(w->dfs, &side);
	w->damaged_link_nr += rc == EIO;
	return rc == 0 ? visit_file(w, &e, path)
		       : note_damage(w, rc == ENOENT ? EIO : rc, "file", path);
}

static int
visit_entry(struct walk *w, const struct dfs_entry *e, const char *path)
{
	if (S_ISREG(e->mode) || S_ISDIR(e->mode))
		chunk_sizes_add(&w->chunk_sizes, e->chunk_size);
	if (S_ISLNK(e->mode)) {
		w->link_nr++;
		return 0;
	}
	/* One directory of a detached cycle must stay without a name. */
	if (!same_oid(e->oid, w->top))
		mark(w, e->oid);
	if (S_ISDIR(e->mode))
		return 0;
	return (e->flags & E_LINK) != 0 ? visit_link(w, e, path) : visit_file(w, e, path);
}

static enum dfs_walk_next
visit(struct dfs_walk *tree, struct dfs_found *f)
{
	struct walk *w = (struct walk *)tree;
	struct object *dir = S_ISDIR(f->st.st_mode) ? object_find(w, f->oid) : NULL;

	mark(w, side_oid(w->dfs->super_oid, f->oid));
	if (S_ISDIR(f->st.st_mode))
		mark(w, dir_header_oid(f->oid));
	atime_prune_keep(&w->atimes, f->oid);
	link_report(w->title, f);
	if (w->rc == 0 && f->entry != NULL) {
		++*f->sum;
		w->dir = f->parent;
		w->rc = visit_entry(w, f->entry, f->path);
	}
	if (w->rc != 0)
		return DFS_WALK_STOP;
	if (dir != NULL && dir->walked)
		return DFS_WALK_PRUNE;
	if (dir != NULL)
		dir->walked = true;
	return DFS_WALK_ON;
}

static void
dir_leave(struct dfs_walk *tree, const struct dfs_found *dir)
{
	struct walk *w = (struct walk *)tree;

	w->dir_nr++;
	w->depth_max = MAX(w->depth_max, dir->depth);
	w->entries_max = MAX(w->entries_max, dir->own_sum);
	if (w->rc == 0 && !dir->failed)
		w->rc = note_damage(w, verify(w, dir->oid), "directory", dir->path);
}

static void
dir_fail(struct dfs_walk *tree, const char *path, int rc)
{
	struct walk *w = (struct walk *)tree;

	w->damaged_dir_nr += rc == EIO;
	if (w->rc == 0)
		w->rc = note_damage(w, rc, "directory", path);
}

static int
walk_from(struct walk *w, daos_obj_id_t top, const char *path)
{
	struct dfs_inode *inode;
	dfs_obj_t *obj;
	int rc = inode_get(w->dfs, top, S_IFDIR, &inode);

	w->top = top;
	w->tree =
	    (struct dfs_walk){.raw = true, .visit = visit, .leave = dir_leave, .fail = dir_fail};
	if (rc == 0)
		rc = obj_new(w->dfs, inode, O_RDONLY, &obj);
	if (rc != 0) {
		dir_fail(&w->tree, path, rc);
		return w->rc;
	}
	rc = dfs_walk(w->dfs, obj, path, &w->tree);
	dfs_release(obj);
	return rc != 0 ? rc : w->rc;
}

static int
walk_begin(struct walk *w, daos_handle_t poh, const char *cont, unsigned flags)
{
	char text[TIME_TEXT];
	int rc = daos_der2errno(daos_cont_open(poh, cont, flags, &w->coh, NULL, NULL));

	if (rc != 0)
		return rc;
	rc = dfs_mount_as_made(poh, w->coh, flags == DAOS_COO_RO ? O_RDONLY : O_RDWR, &w->dfs);
	if (rc != 0) {
		daos_cont_close(w->coh, NULL);
		return rc;
	}
	w->begin = wall_s();
	time_text(w->begin, text);
	printf("%s: Start (%s)\n", w->title, text);
	return 0;
}

static int
walk_end(struct walk *w, int rc)
{
	if (w->damaged_nr > 0)
		printf("%s: Number of damaged files and directories = %" PRIu64 "\n", w->title,
		       w->damaged_nr);
	fflush(stdout);
	free(w->objects);
	dfs_umount(w->dfs);
	daos_cont_close(w->coh, NULL);
	return rc == 0 && w->damaged_nr > 0 ? EIO : rc;
}

/* --- the checker --- */

static bool
is_leaked(const struct walk *w, const struct object *obj)
{
	return !obj->named && !same_oid(obj->oid, w->dfs->root_oid) &&
	       !same_oid(obj->oid, w->dfs->super_oid);
}

static int
leaks_judge(struct walk *w)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < w->object_nr; i++) {
		enum leak_kind kind = LEAK_FOREIGN;

		if (is_leaked(w, &w->objects[i]))
			rc = leak_kind_of(w->dfs, w->objects[i].oid, &kind);
		w->objects[i].kind = kind;
	}
	return rc;
}

/* Of a detached tree only its top gets a new name. */
static int
mark_detached(struct walk *w)
{
	char text[OID_TEXT];
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < w->object_nr; i++) {
		const struct object *obj = &w->objects[i];

		oid_text(obj->oid, text);
		if (is_leaked(w, obj) && obj->kind == LEAK_DIRECTORY)
			rc = walk_from(w, obj->oid, text);
	}
	return rc;
}

static int
lost_found_open(struct walk *w, const char *name, dfs_obj_t **ret_dir)
{
	char text[TIME_TEXT];
	dfs_obj_t *top;
	int rc = dfs_open(w->dfs, NULL, "lost+found", S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL,
			  &top);

	if (rc == EEXIST)
		rc = dfs_open(w->dfs, NULL, "lost+found", S_IFDIR, O_RDWR, 0, 0, NULL, &top);
	if (rc != 0)
		return rc;
	time_text(w->begin, text);
	name = name != NULL ? name : text;
	rc = dfs_open(w->dfs, top, name, S_IFDIR | 0755, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL,
		      ret_dir);
	dfs_release(top);
	if (rc == 0)
		printf("%s: Leaked OIDs will be inserted in /lost+found/%s\n", w->title, name);
	return rc;
}

static int
found_insert(struct walk *w, const struct dfs_entry *e)
{
	char text[OID_TEXT];
	int rc = w->found == NULL ? lost_found_open(w, w->found_name, &w->found) : 0;

	oid_text(e->oid, text);
	return rc != 0 ? rc : entry_insert(slot_in(w->found->inode, text), DAOS_TX_NONE, e, NULL);
}

static void
leak_count(struct walk *w, daos_obj_id_t oid)
{
	char text[OID_TEXT];

	oid_text(oid, text);
	if ((w->flags & DFS_CHECK_PRINT) != 0)
		printf("oid[%" PRIu64 "]: %s\n", w->leaked_nr, text);
	w->leaked_nr++;
}

/* A file that has had hard links keeps its whole inode in its side object. */
static int
side_relink(struct walk *w, daos_obj_id_t oid)
{
	struct slot side = {.key = "i"};
	struct dfs_entry old, e;
	int rc = object_open(w->dfs, oid, &side.oh);

	if (rc != 0)
		return rc;
	rc = entry_read(side, DAOS_TX_NONE, NULL, &old);
	if (rc == 0 && (old.flags & E_FORWARD) == 0) {
		e = old;
		e.nlink = 1;
		entry_advance(&e);
		rc = entry_store_over(side, DAOS_TX_NONE, &old, &e, NULL);
		if (rc == 0)
			rc = found_insert(w, &(struct dfs_entry){.oid = e.oid,
								 .mode = e.mode & S_IFMT,
								 .flags = E_EXTENDED | E_LINK});
		mark(w, e.oid);
		array_mark(w, &e);
		leak_count(w, e.oid);
	} else if (rc == ENOENT || rc == EIO) {
		rc = 0;
	}
	daos_obj_close(side.oh, NULL);
	return rc;
}

/* The array of a migrated file becomes a file of its own. */
static int
array_relink(struct walk *w, const struct dfs_entry *e)
{
	struct dfs_entry owner;
	struct place p;
	int rc = place_side_key(w->dfs, e->oid, OWNER_DKEY, &p);

	if (rc == 0 && entry_fetch(p.slot, DAOS_TX_NONE, NULL, &owner) == 0)
		rc = entry_punch(p.slot, DAOS_TX_NONE, &owner);
	place_put(w->dfs, &p);
	return rc == 0 ? found_insert(w, e) : rc;
}

/* With a wrong chunk size the file would have wrong contents. */
static int
leak_relink(struct walk *w, const struct object *obj)
{
	struct dfs_entry e = entry_guess(w, obj->oid);
	struct chunk_guess guess = {0};
	char text[OID_TEXT];
	int rc =
	    obj->kind == LEAK_FILE ? leak_chunk_guess(w->dfs, e.oid, &w->chunk_sizes, &guess) : 0;

	if (obj->kind != LEAK_FILE)
		return found_insert(w, &e);
	oid_text(e.oid, text);
	if (rc == EIO)
		printf("%s: File %s is not relinked: it has lost a part\n", w->title, text);
	if (rc != 0)
		return rc == EIO ? 0 : rc;
	e.chunk_size = guess.size != 0 ? guess.size : w->given_chunk_size;
	if (e.chunk_size >= guess.least && e.chunk_size != 0)
		return array_relink(w, &e);
	printf("%s: File %s is not relinked: its chunk size is unknown, and at least %" PRIu64
	       " (the container's is %" PRIu64 ")\n",
	       w->title, text, guess.least, w->chunk_sizes.v[0]);
	w->unlinked_nr++;
	return 0;
}

/* Without a condition, which the lost part of an object could not answer. */
static int
object_remove(struct walk *w, daos_obj_id_t oid, bool has_names)
{
	daos_handle_t oh;
	int rc = daos_der2errno(daos_obj_open(w->coh, oid, DAOS_OO_RW, &oh, NULL));

	if (rc != 0)
		return rc;
	if (has_names)
		rc = leak_names_remove(w->dfs, oid);
	if (rc == 0 || rc == EIO)
		rc = daos_der2errno(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL));
	daos_obj_close(oh, NULL);
	return rc;
}

static int
leak_remove(struct walk *w, const struct object *obj)
{
	const daos_obj_id_t extension = extension_of(w, obj->oid);
	const bool is_dir = obj->kind == LEAK_DIRECTORY;
	int rc = 0;

	if (is_dir && !daos_obj_id_is_nil(extension) &&
	    (rc = object_remove(w, extension, true)) == 0)
		rc = object_remove(w, dir_header_oid(extension), false);
	return rc == 0 ? object_remove(w, obj->oid, is_dir) : rc;
}

static int
leak_handle(struct walk *w, const struct object *obj)
{
	const bool foreign = obj->kind == LEAK_FOREIGN;

	if (foreign && (w->flags & DFS_CHECK_FOREIGN) == 0) {
		w->foreign_nr++;
		return 0;
	}
	if (obj->kind != LEAK_SIDE) /* that is no file */
		leak_count(w, obj->oid);
	if ((w->flags & DFS_CHECK_REMOVE) != 0)
		return leak_remove(w, obj);
	return (w->flags & DFS_CHECK_RELINK) != 0 && !foreign && obj->kind != LEAK_SIDE
		   ? leak_relink(w, obj)
		   : 0;
}

static int
leaks_handle(struct walk *w)
{
	const struct object *end = w->objects + w->object_nr;
	int rc = 0;

	for (const struct object *obj = w->objects; rc == 0 && obj < end; obj++)
		if ((w->flags & DFS_CHECK_RELINK) != 0 && is_leaked(w, obj) &&
		    obj->kind == LEAK_SIDE && !oid_is_dir_header(obj->oid))
			rc = side_relink(w, obj->oid);
	for (const struct object *obj = w->objects; rc == 0 && obj < end; obj++)
		if (is_leaked(w, obj))
			rc = leak_handle(w, obj);
	if (w->found != NULL)
		dfs_release(w->found);
	return rc;
}

static int
check(struct walk *w)
{
	int rc = objects_list(w);

	if (rc != 0)
		return rc;
	chunk_sizes_add(&w->chunk_sizes, chunk_for_new(w->dfs, NULL, 0));
	atime_prune_begin(&w->atimes, w->dfs);
	printf("DFS checker: Iterating namespace and marking objects\n");
	rc = walk_from(w, w->dfs->root_oid, "");
	if (rc != 0)
		return rc;
	printf("DFS checker: marked %" PRIu64 " files/directories (runtime: %ld sec))\n",
	       w->file_nr + w->link_nr + w->dir_nr, runtime(w));
	printf("DFS checker: Checking unmarked OIDs (Pass 1)\n");
	if (w->damaged_dir_nr + w->damaged_link_nr > 0 && (w->flags & DFS_CHECK_REMOVE) != 0) {
		printf("DFS checker: Nothing is removed: the objects may belong to a damaged "
		       "%s\n",
		       w->damaged_dir_nr > 0 ? "directory" : "file with hard links");
		w->flags &= ~(uint64_t)DFS_CHECK_REMOVE;
	}
	rc = leaks_judge(w);
	if (rc == 0 && (w->flags & DFS_CHECK_RELINK) != 0)
		rc = mark_detached(w);
	if (rc == 0)
		rc = leaks_handle(w);
	if (rc != 0)
		return rc;
	printf("DFS checker: Done! (runtime: %ld sec)\n", runtime(w));
	printf("DFS checker: Number of leaked OIDs in namespace = %" PRIu64 "\n", w->leaked_nr);
	if (w->foreign_nr > 0)
		printf("DFS checker: Objects of programs, which are left alone = %" PRIu64 "\n",
		       w->foreign_nr);
	return w->unlinked_nr > 0 ? ENODATA : 0;
}

int
dfs_cont_check(daos_handle_t poh, const char *cont, uint64_t flags, const char *name)
{
	return dfs_cont_check_with(
	    poh, cont, flags & ~(uint64_t)(DFS_CHECK_FOREIGN | DFS_CHECK_READ), name, 0);
}

int
dfs_cont_check_with(daos_handle_t poh, const char *cont, uint64_t flags, const char *name,
		    daos_size_t chunk_size)
{
	const uint64_t either = DFS_CHECK_REMOVE | DFS_CHECK_RELINK;
	unsigned evict = (flags & DFS_CHECK_EVICT_ALL) != 0 ? DAOS_COO_EVICT_ALL : 0;
	struct walk w = {.title = "DFS checker",
			 .flags = flags,
			 .given_chunk_size = chunk_size,
			 .found_name = name};
	size_t len;
	int rc, rc2;

	if (cont == NULL || (flags & either) == either ||
	    (name != NULL && name_check(name, &len) != 0))
		return EINVAL;
	rc = walk_begin(&w, poh, cont, DAOS_COO_EX | evict);
	if (rc != 0)
		return rc;
	orphans_sweep(w.dfs, true); /* nobody else has the container open */
	printf("DFS checker: Create OIT table\n");
	rc = daos_cont_create_snap_opt(w.coh, &w.epoch, NULL, DAOS_SNAP_OPT_CR | DAOS_SNAP_OPT_OIT,
				       NULL);
	if (rc != 0)
		return walk_end(&w, daos_der2errno(rc));
	rc = check(&w);
	rc2 = daos_cont_destroy_snap(w.coh, (daos_epoch_range_t){w.epoch, w.epoch}, NULL);
	/* Otherwise the walk may have missed files. Records that stay do no harm. */
	if (rc == 0 && w.leaked_nr + w.damaged_nr == 0)
		(void)atime_prune_run(&w.atimes, w.dfs);
	free(w.atimes.blocks);
	return walk_end(&w, rc != 0 ? rc : daos_der2errno(rc2));
}

/* The query asks every group of the directory. */
static int
dir_probe(dfs_t *dfs, daos_obj_id_t oid)
{
	struct dfs_entry e = {.oid = oid, .mode = S_IFDIR};
	struct measure m;
	int rc = entry_measure(dfs, &e, &m);

	if (rc == 0)
		rc = dir_extension_read(dfs, oid, &e.oid);
	return rc == 0 && !daos_obj_id_is_nil(e.oid) ? entry_measure(dfs, &e, &m) : rc;
}

int
dfs_unlink_damaged(dfs_t *dfs, dfs_obj_t *parent, const char *name)
{
	struct dfs_entry e;
	int rc = name_prepare(dfs, &parent, name);

	if (rc == 0)
		rc = may_remove(dfs, parent->inode, name);
	if (rc == 0)
		rc = entry_read(slot_in(parent->inode, name), DAOS_TX_NONE, NULL, &e);
	if (rc != 0)
		return rc;
	rc = S_ISDIR(e.mode) ? dir_probe(dfs, e.oid) : file_probe(dfs, parent, name);
	if (rc != EIO)
		return rc != 0 ? rc : EEXIST;
	rc = entry_remove(slot_in(parent->inode, name), DAOS_TX_NONE, &e);
	if (rc == 0)
		dir_stamp(dfs, parent->inode);
	return rc;
}

/* --- the scanner --- */

static void
scan_print(const struct walk *w)
{
	const struct {
		uint64_t value;
		const char *what;
	} rows[] = {
	    {w->file_nr + w->link_nr + w->dir_nr, "scanned objects"},
	    {w->file_nr, "files"},
	    {w->link_nr, "symlinks"},
	    {w->dir_nr, "directories"},
	    {w->depth_max, "max tree depth"},
	    {w->bytes, "bytes of total data"},
	    {w->file_nr != 0 ? w->bytes / w->file_nr : 0, "bytes per file on average"},
	    {w->bytes_max, "bytes is largest file size"},
	    {w->entries_max, "entries in the largest directory"},
	};

	printf("DFS scanner: Done! (runtime: %ld sec)\n", runtime(w));
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		printf("DFS scanner: %" PRIu64 " %s\n", rows[i].value, rows[i].what);
}

int
dfs_cont_scan(daos_handle_t poh, const char *cont, uint64_t flags, const char *name)
{
	struct walk w = {.title = "DFS scanner"};
	dfs_obj_t *top;
	int rc;

	if (cont == NULL)
		return EINVAL;
	rc = walk_begin(&w, poh, cont, DAOS_COO_RO);
	if (rc != 0)
		return rc;
	rc = dfs_lookup(w.dfs, name != NULL ? name : "/", O_RDONLY, &top, NULL, NULL);
	if (rc != 0)
		return walk_end(&w, rc);
	rc = S_ISDIR(top->mode)
		 ? walk_from(&w, top->oid, name != NULL && strcmp(name, "/") != 0 ? name : "")
		 : ENOTDIR;
	dfs_release(top);
	if (rc == 0)
		scan_print(&w);
	return walk_end(&w, rc);
}
