/* Copying one directory without its entries, and which entries a copy leaves out. */
#include <errno.h>
#include <locale.h>
#include <stdlib.h>
#include <wctype.h>

#include "mover/copy.h"
#include "mover/side.h"
#include "client/dfs/dfs_ext.h"
#include "client/duns/place.h"

static bool
is_reserved(const struct copy *c, const char *path, bool is_dir)
{
	return dfs_name_reserved(path_name(path), is_dir) == DFS_RESERVED_UNFINISHED ||
	       (c->skips_state && strcmp(path, BACKUP_DIR) == 0);
}

enum omission
copy_omits(const struct copy *c, const char *dir_path, const char *name, bool is_dir)
{
	enum omission why = OMIT_NOT;
	char *path;

	if ((c->excludes.nr == 0 && name[0] != '.') || asprintf(&path, "%s%s", dir_path, name) < 0)
		return OMIT_NOT;
	if (excludes_match(&c->excludes, path, is_dir))
		why = OMIT_EXCLUDED;
	else if (is_reserved(c, path, is_dir))
		why = OMIT_RESERVED;
	free(path);
	return why;
}

enum omission
copy_omits_path(const struct copy *c, const char *path, bool is_dir)
{
	char *above = calloc(1, strlen(path) + 1), name[NAME_MAX + 1];
	enum omission why = OMIT_NOT;

	for (size_t at = 0; above != NULL && why == OMIT_NOT && path[at] != '\0';) {
		const size_t len = strcspn(path + at, "/");
		const bool goes_on = path[at + len] == '/';

		snprintf(name, sizeof(name), "%.*s", (int)len, path + at);
		why = copy_omits(c, above, name, is_dir || goes_on);
		if (why != OMIT_NOT && goes_on)
			why = OMIT_EXCLUDED;
		memcpy(above + at, path + at, len + goes_on);
		at += len + goes_on;
	}
	free(above);
	return why;
}

int
copy_mounts_take(struct copy *c, struct side *src, bool leaves_out)
{
	struct mounts *m = &src->mounts;
	uint32_t nr = 0;
	int rc = 0;

	for (uint32_t i = 0; i < m->nr; i++) {
		char path[2 * PATH_MAX];
		struct file_id id;
		bool is_dir;

		snprintf(path, sizeof(path), "%s/%s", src->local, m->paths[i]);
		is_dir = file_id_get(AT_FDCWD, path, 0, &id) != 0 || id.is_dir;
		if (copy_omits_path(c, m->paths[i], is_dir) != OMIT_NOT) {
			free(m->paths[i]);
			continue;
		}
		snprintf(path, sizeof(path), MOUNT_PATTERN "%s", m->paths[i]);
		m->paths[nr++] = m->paths[i];
		if (leaves_out && rc == 0)
			rc = excludes_add(&c->excludes, path);
	}
	m->nr = nr;
	return rc;
}

void
copy_mounts_name(struct copy *c, const struct mounts *m, const char *text)
{
	for (uint32_t i = 0; i < m->nr; i++)
		copy_notice(c, TOP_DIR, m->paths[i], text);
}

uint64_t
dir_id_of(daos_obj_id_t oid)
{
	return hash_combine(hash_u64(oid.lo), oid.hi);
}

int
dir_describe(struct copy *c, struct copy_dir *dir, const struct record *recorded)
{
	struct record top;

	if (c->action == COPY_CHECKS && c->manifest != NULL && dir->path[0] == '\0' &&
	    manifest_find(c->manifest, 0, "", &top))
		recorded = &top;
	dir->unknown = fs_facts_of(&dir->src).unknown;
	if (recorded != NULL && S_ISDIR(recorded->type))
		dir->owner = recorded->owner;
	if (copy_has_records(c) && recorded != NULL && S_ISDIR(recorded->type)) {
		dir->id = recorded->sum;
		dir->layout = recorded->layout;
		return 0;
	}
	if (copy_backs_up(c))
		dir->id = dir_id_of(dir->src.obj->oid);
	return layout_read(c, &dir->src, &(struct stat){.st_mode = S_IFDIR}, &dir->layout);
}

void
dir_record(struct copy *c, const struct copy_dir *dir, const struct stat *st)
{
	struct record r = {.type = S_IFDIR, .sum = dir->id, .layout = dir->layout};
	const size_t len = strlen(dir->path);
	struct dfs_known known;

	r.owner = owner_to_record(&(struct attr_pair){.copy = c, .dir = dir, .st = st});
	if (len > 0) {
		const char *slash = memrchr(dir->path, '/', len - 1);
		const char *name = slash != NULL ? slash + 1 : dir->path;

		dfs_obj_known(dir->src.obj, &known);
		r.dir = dir_id_of(known.parent);
		memcpy(r.name, name, strlen(name) - 1);
	}
	FS_CALL(dir->dst.fs, version, 0, &dir->dst, NULL, r.version);
	copy_record(c, &r);
}

/* --- names that differ only in case --- */

const char *
name_fold(const char *name, char ret[FOLDED_SIZE])
{
	static _Thread_local locale_t utf8;
	wchar_t wide[NAME_MAX + 1];
	locale_t before;
	size_t nr;

	utf8 = utf8 ?: newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);
	before = uselocale(utf8);
	nr = mbstowcs(wide, name, NAME_MAX + 1);
	snprintf(ret, FOLDED_SIZE, "/%s", name);
	for (size_t i = 0; nr <= NAME_MAX && i < nr; i++)
		wide[i] = (wchar_t)towlower((wint_t)wide[i]);
	if (nr <= NAME_MAX)
		wcstombs(ret + 1, wide, FOLDED_SIZE - 1);
	uselocale(before);
	return ret;
}

struct folding {
	struct copy *copy;
	const char *path;
	json_t *names;
};

static int
name_note(const struct fs_level *l, struct fs_entry *e)
{
	const struct folding *f = l->visitor->arg;
	char folded[FOLDED_SIZE];
	const char *first =
	    json_string_value(json_object_get(f->names, name_fold(e->name, folded) + 1));

	if (copy_omits(f->copy, f->path, e->name, false) != OMIT_NOT &&
	    copy_omits(f->copy, f->path, e->name, true) != OMIT_NOT)
		return 0;
	if (first != NULL)
		json_object_set_new_nocheck(f->names, folded, json_true());
	if (first == NULL || strcmp(e->name, first) < 0)
		return json_object_set_new_nocheck(f->names, folded + 1,
						   json_string_nocheck(e->name)) == 0
			   ? 0
			   : ENOMEM;
	return 0;
}

int
dir_names_fold(struct copy *c, const struct fs_node *src, const char *path, json_t **ret)
{
	struct folding f = {c, path, *ret = json_object()};

	return fs_walk(src, NULL, &(struct fs_visitor){.look = name_note, .arg = &f});
}

/* --- the directory itself --- */

/* Remove a temporary file that an earlier run has left. In the top directory, files no larger than
 * a number stay, because they may be the marker files of a copy. */
static int
leftover_remove(const struct fs_level *l, struct fs_entry *e)
{
	const struct attr_pair *p = l->visitor->arg;

	if (is_temp_name(e->name) && fs_look(&l->dir, e, false, NULL) == 0 &&
	    !S_ISDIR(e->st.st_mode) && time_ns(e->st.st_ctim) < time_ns(p->copy->began) &&
	    (p->dir->path[0] != '\0' || e->st.st_size > (off_t)sizeof(uint64_t)))
		fs_unlink(&l->dir, e->name);
	return 0;
}

void
dir_sweep(struct copy *c, const struct copy_dir *dir)
{
	if (c->mode <= COPY_IN_PLACE && !copy_is_dry(c) && c->failed_nr == 0 && !dir->is_new &&
	    fs_can(c->dst_fs).renames)
		(void)fs_walk(&dir->dst, NULL,
			      &(struct fs_visitor){.look = leftover_remove,
						   .arg = &(struct attr_pair){c, dir}});
}

void
dir_mode_note(struct copy_dir *dir)
{
	struct stat st;

	dir->had_mode = fs_can(dir->dst.fs).renames && fs_stat(&dir->dst, NULL, &st) == 0 &&
				(st.st_mode & (S_ISVTX | ACCESSPERMS)) != UNFINISHED_MODE
			    ? st.st_mode
			    : 0;
}

/* Does an existing directory keep its owner and ACL, and an existing top also its mode? */
static bool
spares_dirs(const struct copy *c)
{
	return c->mode == COPY_FROM_BACKUP || c->mode == COPY_FROM_SNAPSHOT;
}

/* If the owner or the ACL has to change, the group loses all rights, because then no entry of an
 * ACL counts. Failures are ignored here, and dir_attrs_copy() reports them later. */
void
dir_narrow(struct copy *c, const struct copy_dir *dir)
{
	struct stat src, now, wanted;
	const struct attr_pair p = {c, dir, "", &src, &dir->src, &dir->dst, .unknown = FS_MODE};
	mode_t closed = S_IRWXG | S_IRWXO;
	bool keeps_owner;

	if (dir->is_new || dir->unknown != 0 || copy_is_dry(c) || !fs_can(c->dst_fs).renames ||
	    (spares_dirs(c) && dir->path[0] == '\0') || fs_stat(&dir->src, NULL, &src) != 0 ||
	    fs_stat(&dir->dst, NULL, &now) != 0)
		return;
	owner_restore(c, dir->owner, &src);
	wanted = attrs_wanted(&p);
	keeps_owner = spares_dirs(c) || attrs_match(&p, &now);
	if (spares_dirs(c) || (keeps_owner && xattrs_compare(&p, now.st_mode, ACL_ACCESS) == 0))
		closed &= ~wanted.st_mode;
	wanted.st_mode = now.st_mode & ~closed;
	if (wanted.st_mode != now.st_mode)
		(void)fs_set_attr(&dir->dst, NULL, &wanted, FS_MODE);
	if (!keeps_owner)
		(void)fs_set_attr(&dir->dst, NULL, &wanted, FS_OWNER);
}

int
dir_make(struct copy *c, const struct fs_node *parent, const char *name, struct copy_dir *dir)
{
	struct stat st = {0};
	const struct attr_pair attrs = {.copy = c, .dir = dir, .st = &st, .unknown = dir->unknown};
	struct fs_new what;
	int rc;

	if (copy_is_dry(c))
		return dir_compare(c, parent, name, dir) ?: link_guard(c, dir);
	/* A source that cannot be examined is reported later, when its attributes are copied. */
	if (fs_may_be_shared(parent->fs) && dir->src.fs != NULL)
		(void)fs_stat(&dir->src, NULL, &st);
	owner_restore(c, dir->owner, &st);
	what = (struct fs_new){attrs_first_mode(&attrs, parent, S_IFDIR | UNFINISHED_MODE),
			       attrs_wanted(&attrs).st_uid, layout_fit(c, dir, "", dir->layout)};
	rc = parent->fs->ops->create(parent, name, &what, &dir->dst);
	dir->is_new = rc == 0;
	if (rc != EEXIST || (rc = fs_open(parent, name, O_DIRECTORY, &dir->dst)) != 0)
		return rc;
	dir_mode_note(dir);
	if (dir->had_mode != 0 && (dir->had_mode & S_IRWXU) != S_IRWXU &&
	    (dir->unknown & FS_MODE) == 0) {
		fs_close(&dir->dst);
		rc = fs_open_permitted(parent, name, &dir->dst);
	}
	return rc ?: link_guard(c, dir);
}

/* Limit the attributes that a restore gives an existing directory. It lets nobody in who could not
 * enter before, and leaves a top directory that was in use as it is. Returns false if the caller
 * must set nothing more. */
static bool
access_limit(const struct attr_pair *p, struct stat *wanted)
{
	const struct copy_dir *dir = p->dir;
	const mode_t had = dir->had_mode,
		     narrow = (wanted->st_mode & (had | ~ACCESSPERMS)) | (had & S_ISVTX);
	const bool is_top = dir->path[0] == '\0';
	struct attr_pair owners = *p;
	struct stat now;
	bool is_same;

	if (had == 0 || dir->unknown != 0 || !spares_dirs(p->copy))
		return true;
	owners.unknown = FS_MODE;
	is_same = fs_stat(&dir->dst, NULL, &now) == 0 && attrs_match(&owners, &now) &&
		  xattrs_compare(p, had, "system.") == 0;
	now.st_mode = had;
	is_same &= !is_top || attrs_match(p, &now);
	if (!is_same || (!is_top && narrow != wanted->st_mode))
		copy_notice(p->copy, dir, "",
			    is_top ? "the destination was not empty, so it keeps its owner, mode "
				     "and ACL, which differ from the restored ones"
				   : "the directory exists with another owner, mode or ACL, and "
				     "the restore gives nobody more access to it");
	wanted->st_mode = is_top ? had : is_same ? narrow : had & (narrow | ~(S_IRWXG | S_IRWXO));
	if (!is_same || is_top)
		fs_set_attr(&dir->dst, NULL, wanted,
			    (is_top && !is_same ? 0 : FS_TIMES) |
				((had | S_IRWXU) != wanted->st_mode ? FS_MODE : 0));
	return is_same && !is_top;
}

int
dir_attrs_copy(struct copy *c, const struct copy_dir *dir, const struct stat *st)
{
	struct stat wanted = *st, now;
	const struct attr_pair pair = {.copy = c,
				       .dir = dir,
				       .name = "",
				       .st = &wanted,
				       .src = &dir->src,
				       .dst = &dir->dst,
				       .unknown = dir->unknown};
	struct fs_layout layout = dir->layout;
	int rc = 0;

	/* If the source's mode has changed during the copy, the copy gets only the rights that both
	 * modes give. It may have secrets from either time. */
	if (c->mode == COPY_PLAIN && dir->src.fs->epoch == 0 && !fs_can(dir->src.fs).lists_types &&
	    fs_stat(&dir->src, NULL, &now) == 0) {
		wanted = now;
		wanted.st_atim = st->st_atim;
		wanted.st_mode &= st->st_mode | ~ACCESSPERMS;
	}
	owner_restore(c, dir->owner, &wanted);
	if (copy_is_dry(c))
		return c->action == COPY_CHECKS && dir->dst.fs != NULL ? attrs_check(&pair) : 0;
	layout.oclass = 0; /* that of an existing directory cannot change */
	layout = layout_fit(c, dir, "", layout);
	if (dir->layout.oclass != 0 && dir->dst.obj != NULL &&
	    (c->mode != COPY_FROM_BACKUP || dir->had_mode == 0 || layout.default_oclass != 0 ||
	     layout.chunk_bytes != 0))
		rc = layout_set_defaults(&dir->dst, layout);
	if (rc != 0 || !access_limit(&pair, &wanted))
		return rc;
	return attrs_copy(&pair) ?: layout_set_ctime(&dir->dst, ".", layout);
}
