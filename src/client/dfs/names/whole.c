/*
 * Whole files (whole.h). A small file with a new name is one conditional insert. Anything else is
 * a transaction that reads the name, so its condition also holds against other clients.
 */
#include "client/dfs/names/whole.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/dfs/atime/atime.h"
#include "client/dfs/attr/permit.h"
#include "client/dfs/core/space.h"
#include "client/dfs/delegation/charge.h"
#include "client/dfs/inode/guard.h"
#include "client/dfs/names/names.h"

enum { AKEY_BYTES = DFS_MAX_XATTR_NAME + sizeof(XATTR_PREFIX), USUAL_ATTR_BYTES = 2048 };

/* --- reading --- */

/* Read the name's entry or, if inode is not NULL, that inode. v->buf has room for one more byte. */
static int
read_with_value(dfs_t *dfs, struct slot s, struct dfs_inode *inode, uint8_t *body, struct value *v,
		struct dfs_entry *ret_e)
{
	int rc = ERANGE;

	for (v->len = USUAL_ATTR_BYTES; rc == ERANGE;) {
		struct entry_more more = {.body = body, .value_nr = 1};

		free(v->buf);
		v->buf = malloc(v->len + 1);
		if (v->buf == NULL)
			return ENOMEM;
		more.values[0] = *v;
		rc = inode != NULL ? inode_read(dfs, inode, DAOS_TX_NONE, &more, ret_e, NULL)
				   : entry_read(s, DAOS_TX_NONE, &more, ret_e);
		v->len = more.values[0].len;
	}
	return rc;
}

/* The array of a file that is not open may have been freed while it was measured. */
static int
measure(dfs_t *dfs, struct slot s, const struct dfs_entry *e, struct dfs_whole *w)
{
	bool has_array = S_ISREG(e->mode) && entry_is_measured(e);
	struct dfs_entry after;
	struct measure m;
	int rc = has_array ? entry_measure(dfs, e, &m) : 0;

	if (rc == 0 && has_array && w->file == NULL) {
		rc = entry_read(s, DAOS_TX_NONE, NULL, &after);
		if (rc == 0 && (!same_oid(after.oid, e->oid) ||
				((after.flags & E_LINK) == 0 &&
				 !same_oid(entry_array(&after), entry_array(e)))))
			rc = ESTALE;
	}
	if (rc == 0)
		entry_to_stat(dfs, e, has_array ? &m : NULL, &w->st);
	return rc;
}

/* ESTALE: the name has changed meanwhile. */
static int
get_once(dfs_t *dfs, dfs_obj_t *dir, const char *name, struct value *v, struct dfs_whole *w)
{
	struct sighting seen = {
	    .at = AT_NAME, .dir = dir->inode, .name = name, .began_ns = mono_ns()};
	struct slot s = slot_in(dir->inode, name);
	struct dfs_inode *inode;
	struct dfs_entry e;
	bool read_again;
	int rc = read_with_value(dfs, s, NULL, w->data, v, &e);

	if (rc != 0)
		return rc;
	read_again = (e.flags & (E_LINK | E_DELAYED)) != 0;
	rc = inode_of_entry(dfs, &e, &seen, NULL, &inode);
	if (rc != 0)
		return rc;
	rc = may_access(dfs, inode, R_OK);
	w->readable = rc == 0;
	if (rc == EACCES)
		rc = 0;
	/* Opening waits for the delayed writes of a mount. */
	if (w->readable && S_ISREG(e.mode) &&
	    (read_again || (w->data != NULL && (e.flags & E_SMALL) == 0)))
		rc = obj_opened(dfs, inode_ref(inode), &e, NULL, O_RDONLY | O_NOATIME, &w->file);
	if (rc == 0 && w->readable)
		atime_note(dfs, &e, w->data != NULL ? O_RDONLY : O_PATH);
	if (rc == 0 && (read_again || array_has_changed(inode, &e)))
		rc = read_with_value(dfs, s, inode, w->data, v, &e);
	inode_put(dfs, inode);
	if (rc == 0)
		rc = measure(dfs, s, &e, w);
	w->oid = e.oid;
	w->serial = e.serial;
	w->e = e;
	if (!w->readable || (e.flags & E_SMALL) == 0) {
		free(w->data);
		w->data = NULL;
	}
	return rc == ENOENT ? ESTALE : rc;
}

int
dfs_whole_get(dfs_t *dfs, dfs_obj_t *dir, const char *name, const char *attr_name, bool with_data,
	      struct dfs_whole *ret_whole)
{
	char akey[AKEY_BYTES];
	struct value v = {.akey = akey};
	int rc = name_check(name, NULL);

	*ret_whole = (struct dfs_whole){0};
	snprintf(akey, sizeof(akey), XATTR_PREFIX "%s", attr_name);
	if (rc == 0)
		rc = may_access(dfs, dir->inode, X_OK);
	if (rc != 0)
		return rc;
	do {
		dfs_whole_fini(ret_whole);
		if (with_data && (ret_whole->data = malloc(DFS_SMALL_MAX)) == NULL)
			rc = ENOMEM;
		else
			rc = get_once(dfs, dir, name, &v, ret_whole);
	} while (rc == ESTALE);
	if (rc == 0 && ret_whole->readable && v.len > 0) {
		ret_whole->attr = memmove(v.buf, (char *)v.buf + 1, v.len - 1);
		ret_whole->attr[v.len - 1] = '\0';
	} else {
		free(v.buf);
	}
	return rc;
}

void
dfs_whole_fini(struct dfs_whole *whole)
{
	if (whole->file != NULL)
		dfs_release(whole->file);
	free(whole->attr);
	free(whole->data);
	*whole = (struct dfs_whole){0};
}

/* --- writing --- */

/* A stored attribute begins with a zero byte. */
static int
value_make(const char *attr_name, const char *attr, char akey[AKEY_BYTES], struct value *ret_v)
{
	size_t len = strlen(attr);

	if (len > DFS_MAX_XATTR_LEN)
		return E2BIG;
	snprintf(akey, AKEY_BYTES, XATTR_PREFIX "%s", attr_name);
	*ret_v = (struct value){.akey = akey, .buf = calloc(1, len + 2), .len = len + 1};
	if (ret_v->buf == NULL)
		return ENOMEM;
	memcpy((char *)ret_v->buf + 1, attr, len + 1);
	return 0;
}

/* Who may use a file. */
struct access {
	mode_t mode;
	uid_t uid;
	gid_t gid;
	struct value acl; /* its len is 0 if the mode says everything */
};

struct putting {
	const struct dfs_whole_new *file;
	struct dfs_inode *dir;
	const char *name;
	struct dfs_new what; /* with the owner and group that the directory gives */
	struct dfs_entry staged, e;
	struct entry_more more;
	struct access given, kept; /* by the directory; from the replaced file */
	struct dropped replaced;
	struct name_change change;
};

static void
access_apply(struct putting *p, const struct access *a)
{
	p->e.mode = a->mode;
	p->e.uid = a->uid;
	p->e.gid = a->gid;
	p->e.flags |= a->acl.len > 0 ? E_XATTRS : 0;
	p->more.value_nr = p->file->attr != NULL;
	if (a->acl.len > 0)
		p->more.values[p->more.value_nr++] = a->acl;
}

/* Fill p->kept from the file that has the entry e. */
static int
access_keep(dfs_t *dfs, daos_handle_t th, struct putting *p, struct dfs_entry e)
{
	struct place place = {.slot = slot_in(p->dir, p->name)};
	bool keeps_owner = false;
	int rc = 0;

	free(p->kept.acl.buf);
	p->kept.acl = (struct value){.akey = XATTR_PREFIX ACL_ACCESS};
	if ((e.flags & E_LINK) != 0 && (rc = place_side(dfs, e.oid, &place)) == 0)
		rc = entry_read(place.slot, th, NULL, &e);
	if (rc == 0 && (e.flags & E_XATTRS) != 0)
		rc = entry_value_read(place.slot, th, &p->kept.acl);
	place_put(dfs, &place);
	if (rc == 0)
		rc = may_replace(dfs, p->dir, p->name, &e, p->kept.acl.len > 0, &keeps_owner);
	p->kept.mode = S_IFREG | (e.mode & 0777);
	p->kept.uid = keeps_owner ? e.uid : p->given.uid;
	p->kept.gid = keeps_owner ? e.gid : p->given.gid;
	return rc;
}

/* Read the entry that is to go. Its mode is 0 if there is none. */
static int
replaced_read(dfs_t *dfs, daos_handle_t th, struct putting *p, struct dfs_entry *ret_old)
{
	const daos_obj_id_t *replaces = p->file->replaces;
	int rc = entry_read(slot_in(p->dir, p->name), th, NULL, ret_old);

	p->replaced.e.mode = 0;
	if (rc == ENOENT) {
		ret_old->mode = 0;
		return replaces == NULL || daos_obj_id_is_nil(*replaces) ? 0 : EEXIST;
	}
	if (rc != 0)
		return rc;
	if (!S_ISREG(ret_old->mode))
		return S_ISDIR(ret_old->mode) ? EISDIR : ELOOP;
	if (replaces != NULL && !same_oid(*replaces, ret_old->oid))
		return EEXIST;
	return may_remove(dfs, p->dir, p->name);
}

static int
staged_take(dfs_t *dfs, daos_handle_t th, struct putting *p)
{
	struct slot s = slot_in(p->file->staged_dir->inode, p->file->staged_name);
	struct dfs_entry found;
	int rc = entry_read(s, th, NULL, &found);

	if (rc == 0 && !same_oid(found.oid, p->staged.oid))
		rc = ENOENT;
	if (rc != 0)
		return rc;
	if (!same_oid(entry_array(&found), entry_array(&p->staged)))
		return EAGAIN; /* it was migrated */
	p->e.serial = found.serial;
	entry_advance(&p->e);
	rc = entry_remove(s, th, &found);
	return rc == 0 ? forward_write(dfs, th, &p->e, p->dir, p->name) : rc;
}

/* EEXIST: the condition does not hold. */
static int
put_tx(dfs_t *dfs, daos_handle_t th, void *arg)
{
	struct putting *p = arg;
	struct slot s = slot_in(p->dir, p->name);
	struct dfs_entry old;
	int rc = dir_there(dfs, th, p->dir) ?: replaced_read(dfs, th, p, &old);

	if (rc == 0 && old.mode != 0)
		rc = access_keep(dfs, th, p, old)
			 ?: name_drop(dfs, th, &p->change, s, &old, &p->replaced);
	if (rc != 0)
		return rc;
	access_apply(p, old.mode != 0 ? &p->kept : &p->given);
	if (p->file->staged_dir != NULL)
		rc = staged_take(dfs, th, p);
	return rc == 0 ? entry_insert(s, th, &p->e, &p->more) : rc;
}

static int
new_attrs_take(dfs_t *dfs, dfs_obj_t *obj, struct putting *p)
{
	struct stat st = *p->file->attrs;
	int flags = p->file->attr_flags;
	const int rc = may_set_attrs(dfs, obj, &st, &flags);

	p->e.uid = (flags & DFS_SET_ATTR_UID) != 0 ? st.st_uid : p->e.uid;
	p->e.gid = (flags & DFS_SET_ATTR_GID) != 0 ? st.st_gid : p->e.gid;
	p->e.mode =
	    (flags & DFS_SET_ATTR_MODE) != 0 ? S_IFREG | (st.st_mode & ALLPERMS) : p->e.mode;
	p->e.atime = (flags & DFS_SET_ATTR_ATIME) != 0 ? st.st_atim : p->e.atime;
	p->e.mtime = (flags & DFS_SET_ATTR_MTIME) != 0 ? st.st_mtim : p->e.mtime;
	return rc;
}

static int
small_prepare(dfs_t *dfs, dfs_obj_t *dir, struct putting *p)
{
	const struct dfs_whole_new *f = p->file;
	dfs_obj_t *obj;
	struct stat st;
	int rc = dfs_create_prepare(dfs, dir, p->name, &p->what, &p->e, &obj, &st);

	if (rc != 0)
		return rc;
	rc = f->attrs != NULL ? new_attrs_take(dfs, obj, p) : 0;
	dfs_release(obj);
	if (rc != 0)
		return rc;
	if (f->size > ((p->e.flags & E_SMALL) != 0 ? DFS_SMALL_MAX : 0))
		return ENOTSUP;
	p->e.body_len = p->more.to = f->size;
	p->more.body = (uint8_t *)f->data;
	return 0;
}

/* The directory's default ACL becomes the file's access ACL, and takes the place of the umask. */
static int
acl_apply(dfs_t *dfs, struct putting *p)
{
	struct value *v = &p->given.acl;
	struct dfs_entry dir;
	struct place place;
	const uint8_t *acl;
	int rc = inode_read(dfs, p->dir, DAOS_TX_NONE, NULL, &dir, &place);

	if (rc != 0)
		return rc;
	v->akey = XATTR_PREFIX ACL_DEFAULT;
	rc = entry_value_read(place.slot, DAOS_TX_NONE, v);
	place_put(dfs, &place);
	if (rc != 0 || v->len == 0)
		return rc;
	acl = (uint8_t *)v->buf + 1;
	v->akey = XATTR_PREFIX ACL_ACCESS;
	if (acl_valid(acl, v->len - 1))
		p->e.mode = p->what.mode & (~(mode_t)0777 | acl_to_mode(acl, v->len - 1));
	if (!acl_valid(acl, v->len - 1) || !acl_is_extended(acl, v->len - 1))
		v->len = 0;
	return 0;
}

static int
staged_prepare(dfs_t *dfs, struct putting *p)
{
	const struct dfs_whole_new *f = p->file;
	struct measure m;
	int rc = f->size > 0 && f->size <= DFS_SMALL_MAX &&
			 (dir_is_over_budget(p->dir) ||
			  leaves_account(dfs, f->staged_dir->inode, p->dir))
		     ? name_promote(dfs, f->staged_dir->inode, f->staged_name)
		     : 0;

	if (rc == 0)
		rc = entry_read(slot_in(f->staged_dir->inode, f->staged_name), DAOS_TX_NONE,
				&(struct entry_more){.body = p->more.body}, &p->staged);
	if (rc == 0)
		rc = entry_measure(dfs, &p->staged, &m);
	if (rc != 0)
		return rc;
	if (dfs_project_of(dfs, p->staged.oid) != dfs_project_of(dfs, p->dir->oid))
		return EXDEV;
	if (!S_ISREG(p->staged.mode) || (p->staged.flags & (E_LINK | E_DELAYED | E_LOCKS)) != 0 ||
	    f->size != (entry_is_measured(&p->staged) ? m.size : p->staged.body_len))
		return EIO;
	if (p->staged.uid != p->what.owner.uid) /* it is about to get a new mode */
		return EACCES;
	p->e = p->staged;
	p->e.mode = p->what.mode & ~(p->what.owner.umask & 0777);
	p->e.uid = p->what.owner.uid;
	p->e.gid = p->what.owner.gid;
	p->e.flags |= E_SIDE;
	p->e.obj_hlc = m.changed != 0 ? m.changed : 1;
	if ((p->e.flags & E_SMALL) == 0 && file_settles(&p->e))
		p->e.flags |= E_SETTLED;
	p->more.to = p->e.body_len;
	return (inode_entry(p->dir).flags & E_DEFAULT_ACL) != 0 ? acl_apply(dfs, p) : 0;
}

static int
put(dfs_t *dfs, struct putting *p)
{
	const struct dfs_whole_new *f = p->file;
	struct sighting seen = {.at = AT_NAME, .dir = p->dir, .name = p->name, .own = true};
	struct slot s = slot_in(p->dir, p->name);
	struct dc_note note;
	int rc = EEXIST;

	p->change.time_ns = dir_time_next(dfs, p->dir);
	slot_note(&s, &note, NOTE_OF_FILES, &p->change);
	p->e.flags |= f->attr != NULL ? E_XATTRS : 0;
	if (f->attrs == NULL)
		p->e.atime = p->e.mtime = p->e.ctime = f->time;
	p->given = (struct access){p->e.mode, p->e.uid, p->e.gid, p->given.acl};
	access_apply(p, &p->given);
	/* Servers refuse the insert if the directory was removed within the last minute. */
	if (f->staged_dir == NULL && !dfs->balanced && !name_has_stand_in(p->dir, p->e.oid) &&
	    (f->replaces == NULL || daos_obj_id_is_nil(*f->replaces)))
		rc = entry_insert(s, DAOS_TX_NONE, &p->e, &p->more);
	if (rc == 0)
		rc = insert_confirm(dfs, p->dir, p->name, &p->e);
	if (rc == EEXIST || rc == ENOENT)
		rc = tx_run_names(dfs, put_tx, p, &p->change);
	if (rc != 0)
		return rc == EEXIST ? ESTALE : rc;
	if (f->staged_dir != NULL) {
		seen.began_ns = mono_ns();
		inode_note_by_id(dfs, &p->e, &p->staged, &seen);
	}
	if (p->replaced.e.mode != 0)
		dropped_finish(dfs, &p->replaced);
	dir_stamp_at(dfs, p->dir, p->change.time_ns);
	dir_grown(p->dir);
	return 0;
}

/* Was the directory seen so recently that the servers would still know of its removal? */
static int
dir_confirm(dfs_t *dfs, dfs_obj_t *dir)
{
	enum { RECENT_MS = 10000 };
	struct dfs_known known;

	dfs_obj_known(dir, &known);
	if (known.sure_ns != 0 && mono_ns() - known.sure_ns < RECENT_MS * MS_NS)
		return 0;
	return dir_there(dfs, DAOS_TX_NONE, dir->inode);
}

int
dfs_whole_put(dfs_t *dfs, dfs_obj_t *dir, const char *name, const struct dfs_whole_new *file)
{
	struct putting p = {.file = file, .name = name, .what = file->what};
	char akey[AKEY_BYTES];
	uint8_t *body = NULL;
	int rc = name_prepare(dfs, &dir, name);

	if (rc != 0)
		return rc;
	p.dir = dir->inode;
	rc = file->attr != NULL ? value_make(file->attr_name, file->attr, akey, &p.more.values[0])
				: 0;
	if (rc == 0)
		rc = dir_confirm(dfs, dir);
	if (rc == 0)
		rc = may_create(dfs, p.dir, name, &p.what);
	if (rc == 0 && file->staged_dir == NULL) {
		rc = small_prepare(dfs, dir, &p);
	} else if (rc == 0) {
		p.more.body = body = malloc(DFS_SMALL_MAX);
		rc = body == NULL ? ENOMEM : staged_prepare(dfs, &p);
	}
	if (rc == EEXIST) /* the name exists in a directory that the caller may not write */
		rc = inode_refusal(dfs, p.dir, E_IMMUTABLE) ?: EACCES;
	if (rc == 0)
		rc = put(dfs, &p);
	free(body);
	if (file->attr != NULL)
		free(p.more.values[0].buf);
	free(p.given.acl.buf);
	free(p.kept.acl.buf);
	return rc;
}

struct setting {
	const struct dfs_whole *seen;
	struct value value;
};

static int
set_fn(struct edit *ed, void *arg)
{
	const struct setting *s = arg;

	if (!same_oid(ed->e.oid, s->seen->oid) || ed->e.serial != s->seen->serial)
		return ESTALE;
	ed->more.values[0] = s->value;
	ed->more.value_nr = 1;
	ed->e.flags |= E_XATTRS;
	return entry_refusal(ed->dfs, &ed->e, E_PROTECTED);
}

int
dfs_whole_set_attr(dfs_t *dfs, dfs_obj_t *dir, const char *name, const struct dfs_whole *seen,
		   const char *attr_name, const char *attr)
{
	struct setting s = {.seen = seen};
	struct dfs_inode *inode = NULL;
	char akey[AKEY_BYTES];
	struct dfs_entry e;
	int rc = name_prepare(dfs, &dir, name);

	if (rc == 0)
		rc = value_make(attr_name, attr, akey, &s.value);
	if (rc == 0)
		rc = inode_lookup(dfs, dir->inode, name, NULL, &e, &inode);
	if (rc == 0)
		rc = may_use_xattr(dfs, inode, attr_name, W_OK);
	if (rc == 0)
		rc = inode_edit(dfs, inode, 0, set_fn, &s);
	inode_put(dfs, inode);
	free(s.value.buf);
	return rc;
}

static int
remove_tx(dfs_t *dfs, daos_handle_t th, void *arg)
{
	struct putting *p = arg;
	struct dfs_entry old;
	int rc = replaced_read(dfs, th, p, &old);

	return rc != 0 || old.mode == 0
		   ? rc
		   : name_drop(dfs, th, &p->change, slot_in(p->dir, p->name), &old, &p->replaced);
}

int
dfs_whole_remove(dfs_t *dfs, dfs_obj_t *dir, const char *name, daos_obj_id_t oid)
{
	struct dfs_whole_new none = {.replaces = &oid};
	struct putting p = {.file = &none, .name = name};
	int rc = name_prepare(dfs, &dir, name);

	if (rc != 0)
		return rc;
	p.dir = dir->inode;
	p.change.time_ns = dir_time_next(dfs, p.dir);
	rc = tx_run_names(dfs, remove_tx, &p, &p.change);
	if (rc != 0)
		return rc == EEXIST || rc == EISDIR || rc == ELOOP ? ESTALE : rc;
	if (p.replaced.e.mode != 0)
		dropped_finish(dfs, &p.replaced);
	dir_stamp_at(dfs, p.dir, p.change.time_ns);
	return 0;
}
