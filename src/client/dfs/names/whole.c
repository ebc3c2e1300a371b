/*
 * Reading, storing and removing whole files without opening them (whole.h). A small file with a new
 * name is one conditional insert. Anything else is one transaction, which also writes the array of
 * a larger file. So a client that dies leaves nothing behind.
 *
 * A reader does not open the file. Freeing an array only makes holes, and ids are never used again,
 * so data without a hole is the file's.
 */
#include "client/dfs/names/whole.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "base/cleanup.h"
#include "client/array/dense.h"
#include "client/array/listed.h"
#include "client/dfs/atime/atime.h"
#include "client/dfs/attr/permit.h"
#include "client/dfs/core/layout.h"
#include "client/dfs/core/space.h"
#include "client/dfs/delegation/charge.h"
#include "client/dfs/inode/guard.h"
#include "client/dfs/names/cont_link.h"
#include "client/dfs/names/names.h"

enum { AKEY_BYTES = DFS_MAX_XATTR_NAME + sizeof(XATTR_PREFIX), USUAL_ATTR_BYTES = 2048 };

static int
array_open(dfs_t *dfs, const struct dfs_entry *e, unsigned int mode, daos_handle_t *ret_oh)
{
	return daos_array_open_with_attr(dfs->coh, entry_array(e), DAOS_TX_NONE,
					 mode | DC_OO_STORED_SIZE, 1,
					 chunk_for_new(dfs, NULL, e->chunk_size), ret_oh, NULL);
}

/* --- reading --- */

struct getting {
	dfs_t *dfs;
	const struct dfs_whole_ask *ask;
	struct slot slot;
	daos_handle_t th; /* if valid, the entry is read in it */
	struct value attr;
	struct measure m;
	bool is_measured, is_trusted; /* m is filled; its array cannot have been freed */
	struct dfs_whole *w;
};

/* Read the name's entry or, if inode is not NULL, that inode. */
static int
read_with_value(struct getting *g, struct dfs_inode *inode)
{
	struct value *v = &g->attr;
	int rc = ERANGE;

	for (v->len = USUAL_ATTR_BYTES; rc == ERANGE;) {
		struct entry_more more = {.body = g->w->data, .value_nr = v->akey != NULL};

		free(v->buf);
		v->buf = calloc(1, v->len + 1);
		if (v->buf == NULL)
			return ENOMEM;
		more.values[0] = *v;
		rc = inode != NULL ? inode_read(g->dfs, inode, DAOS_TX_NONE, &more, &g->w->e, NULL)
				   : entry_read(g->slot, g->th, &more, &g->w->e);
		v->len = more.value_nr > 0 ? more.values[0].len : 0;
	}
	return rc;
}

/* Return the file's data if it has the size in g->m and no hole, and otherwise NULL. Errors are not
 * reported, because the caller then opens the file and gets them there. */
static uint8_t *
array_read(struct getting *g, daos_handle_t th, daos_size_t len)
{
	uint8_t *data = g->m.size > 0 && g->m.size <= g->ask->data_max ? malloc(len) : NULL;
	daos_handle_t oh;
	int rc = data != NULL ? array_open(g->dfs, &g->w->e, DAOS_OO_RO, &oh) : ENOMEM;

	if (rc == 0) {
		rc = dc_array_read_first(oh, th, data, &len);
		daos_array_close(oh, NULL);
	}
	if (rc == 0 && len == g->m.size)
		return data;
	free(data);
	return NULL;
}

/* Has nobody written since the entry was read and measured? A writer first clears E_SETTLED. */
static bool
is_unchanged(struct getting *g)
{
	const struct dfs_entry *e = &g->w->e;
	struct dfs_entry now;
	struct measure m;

	if (!time_is_final(g->dfs, e))
		return entry_measure(g->dfs, e, &m) == 0 && m.size == g->m.size &&
		       m.changed == g->m.changed;
	return entry_read(g->slot, DAOS_TX_NONE, NULL, &now) == 0 && same_oid(now.oid, e->oid) &&
	       now.serial == e->serial;
}

/* Get the size and, if possible, the data of a file with an array. If a transaction has found the
 * file settled, it can read the data as of that moment, because all of it is older than the
 * entry. */
static int
array_get(struct getting *g, uint8_t **ret_data)
{
	const struct dfs_entry *e = &g->w->e;
	int rc;

	g->m = (struct measure){.chunk_nr = UINT32_MAX};
	if (g->ask->size_of != NULL && g->attr.len > 0 && time_is_final(g->dfs, e))
		g->m.size = g->ask->size_of((char *)g->attr.buf + 1, e);
	*ret_data = daos_handle_is_valid(g->th) ? array_read(g, g->th, g->m.size + 1) : NULL;
	g->is_measured = true;
	g->is_trusted = *ret_data != NULL || (g->m.size > 0 && g->ask->data_max == 0);
	if (g->is_trusted)
		return 0;
	rc = entry_measure(g->dfs, e, &g->m);
	*ret_data = rc == 0 ? array_read(g, DAOS_TX_NONE, g->m.size) : NULL;
	g->is_trusted = *ret_data != NULL && (g->dfs->epoch != 0 || is_unchanged(g));
	if (*ret_data != NULL && !g->is_trusted) {
		free(*ret_data);
		*ret_data = NULL;
		g->is_measured = false;
	}
	return rc;
}

/* Fill w->st. The file is not open, so its array may have been freed meanwhile, in whole chunks. If
 * the size is a multiple of the chunk size, the entry is therefore read again. */
static int
stat_get(struct getting *g)
{
	struct dfs_whole *w = g->w;
	const struct dfs_entry *e = &w->e;
	const bool has_array = S_ISREG(e->mode) && entry_is_measured(e);
	struct dfs_entry after;
	int rc = has_array && !g->is_measured ? entry_measure(g->dfs, e, &g->m) : 0;

	if (rc == 0)
		entry_to_stat(g->dfs, e, has_array ? &g->m : NULL, &w->st);
	if (rc != 0 || !has_array || g->is_trusted || w->file != NULL ||
	    w->st.st_size % w->st.st_blksize != 0)
		return rc;
	rc = entry_read(g->slot, DAOS_TX_NONE, NULL, &after);
	if (rc == 0 &&
	    (!same_oid(after.oid, e->oid) ||
	     ((after.flags & E_LINK) == 0 && !same_oid(entry_array(&after), entry_array(e)))))
		rc = ESTALE;
	return rc;
}

/* One attempt to read the file. Returns ESTALE if the name has changed meanwhile. */
static int
get_once(struct getting *g)
{
	struct sighting seen = {
	    .at = AT_NAME, .dir = g->slot.dir, .name = g->slot.key, .began_ns = mono_ns()};
	struct dfs_whole *w = g->w;
	struct dfs_entry *e = &w->e;
	struct dfs_inode *inode;
	uint8_t *data = NULL;
	dfs_t *dfs = g->dfs;
	const daos_obj_id_t routed = slot_object(g->slot);
	bool read_again;
	int rc = read_with_value(g, NULL);

	/* After a widening, the epoch may be that of another server, whose clock is behind. */
	if (daos_handle_is_valid(g->th) && !same_oid(routed, slot_object(g->slot)))
		return ESTALE;
	w->is_linked = (e->flags & E_LINK) != 0;
	read_again = (e->flags & (E_LINK | E_DELAYED)) != 0;
	if (rc != 0 || (rc = inode_of_entry(dfs, e, &seen, NULL, &inode)) != 0)
		return rc == ERESTART && daos_handle_is_valid(g->th) ? ESTALE : rc;
	rc = may_access(dfs, inode, R_OK);
	w->readable = rc == 0;
	if (rc == EACCES)
		rc = 0;
	if (w->readable && S_ISREG(e->mode) && !read_again &&
	    (e->flags & (E_SMALL | E_MIGRATING | E_HANDED_OUT)) == 0)
		rc = array_get(g, &data);
	/* Opening waits for the delayed writes of a mount. */
	if (rc == 0 && w->readable && S_ISREG(e->mode) &&
	    (read_again || (w->data != NULL && data == NULL && (e->flags & E_SMALL) == 0)))
		rc = obj_opened(dfs, inode_ref(inode), e, NULL, O_RDONLY | O_NOATIME, &w->file);
	if (rc == 0 && w->readable)
		atime_note(dfs, e, w->data != NULL ? O_RDONLY : O_PATH);
	if (rc == 0 && data == NULL && (read_again || array_has_changed(inode, e))) {
		g->is_measured = g->is_trusted = false;
		rc = read_with_value(g, inode);
	}
	inode_put(dfs, inode);
	if (data != NULL || !w->readable || (e->flags & E_SMALL) == 0) {
		free(w->data);
		w->data = data;
	}
	w->oid = e->oid;
	w->serial = e->serial;
	rc = rc ?: stat_get(g);
	return rc == ENOENT ? ESTALE : rc;
}

int
dfs_whole_get(dfs_t *dfs, dfs_obj_t *dir, const char *name, const struct dfs_whole_ask *ask,
	      struct dfs_whole *ret_whole)
{
	struct getting g = {
	    .dfs = dfs, .ask = ask, .slot = slot_in(dir->inode, name), .w = ret_whole};
	char akey[AKEY_BYTES];
	int rc = name_check(name, NULL) ?: may_access(dfs, dir->inode, X_OK);

	*ret_whole = (struct dfs_whole){0};
	if (rc != 0)
		return rc;
	if (ask->attr_name != NULL) {
		snprintf(akey, sizeof(akey), XATTR_PREFIX "%s", ask->attr_name);
		g.attr.akey = akey;
	}
	if (ask->size_of == NULL || ask->data_max == 0 || dfs->epoch != 0 ||
	    daos_tx_open(dfs->coh, &g.th, DC_TF_NO_HISTORY, NULL) != 0)
		g.th = DAOS_TX_NONE;
	do {
		dfs_whole_fini(ret_whole);
		g.is_measured = g.is_trusted = false;
		if (ask->data_max > 0 && (ret_whole->data = malloc(DFS_SMALL_MAX)) == NULL)
			rc = ENOMEM;
		else
			rc = get_once(&g);
		if (daos_handle_is_valid(g.th))
			daos_tx_close(g.th, NULL);
		g.th = DAOS_TX_NONE;
	} while (rc == ESTALE);
	if (rc == 0 && ret_whole->readable && g.attr.len > 0)
		ret_whole->attr = memmove(g.attr.buf, (char *)g.attr.buf + 1, g.attr.len);
	else
		free(g.attr.buf);
	return rc;
}

int
dfs_whole_load(dfs_t *dfs, dfs_obj_t *dir, const char *name, void **ret_data, daos_size_t *ret_size,
	       dfs_obj_t **ret_obj)
{
	struct dfs_whole w;
	int rc =
	    dfs_whole_get(dfs, dir, name, &(struct dfs_whole_ask){.data_max = DFS_WHOLE_MAX}, &w);

	if (rc == 0 && w.data != NULL) {
		*ret_size = w.st.st_size;
		*ret_data = steal_ptr(w.data);
	} else if (rc == 0 && w.file != NULL) {
		*ret_obj = steal_ptr(w.file);
	} else if (rc == 0) {
		rc = dfs_lookup_rel(dfs, dir, name, O_RDONLY, ret_obj, NULL, NULL);
	}
	dfs_whole_fini(&w);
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

/* Make the stored form of an extended attribute, which begins with a zero byte. */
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
	/* What the directory gives a new file, and what is kept from a replaced one. */
	struct access given, kept;
	daos_handle_t array; /* valid if the transaction writes it */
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
	if (rc == 0 && p->file->own_only &&
	    (e.uid != p->given.uid || e.gid != p->given.gid || (e.mode & S_IWUSR) == 0))
		rc = ENOTSUP;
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
	int rc = name_read(&p->change, slot_in(p->dir, p->name), th, NULL, ret_old);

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
	p->e.flags = (p->e.flags & ~E_RENAMED) | (found.flags & (E_SIDE | E_RENAMED));
	entry_advance(&p->e);
	return entry_remove(s, th, &found) ?: trace_write(th, &p->e, s, slot_in(p->dir, p->name));
}

static int
array_write(struct putting *p, daos_handle_t th)
{
	const daos_size_t size = p->file->size;
	daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &(daos_range_t){.rg_len = size}};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){(void *)p->file->data, size, size}};

	return daos_der2errno(daos_array_write(p->array, th, &iod, &sgl, NULL));
}

/* The transaction that stores the file. Returns EEXIST if the condition in file->replaces does not
 * hold. */
static int
put_tx(dfs_t *dfs, daos_handle_t th, void *arg)
{
	struct putting *p = arg;
	struct slot s = slot_in(p->dir, p->name);
	struct dfs_entry old;
	int rc = replaced_read(dfs, th, p, &old);

	p->change.of_files = true;
	if (rc == 0 && old.mode == 0) /* else the old name keeps the directory there */
		rc = dir_there(dfs, th, p->dir);
	else if (rc == 0)
		rc = access_keep(dfs, th, p, old)
			 ?: name_drop(dfs, th, &p->change, s, &old, &p->replaced);
	if (rc != 0)
		return rc;
	access_apply(p, old.mode != 0 ? &p->kept : &p->given);
	if (p->file->staged_dir != NULL)
		rc = staged_take(dfs, th, p);
	if (rc == 0)
		rc = entry_insert(s, th, &p->e, &p->more);
	return rc == 0 && daos_handle_is_valid(p->array) ? array_write(p, th) : rc;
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

/* May the transaction write the array too? Not a full stripe, which it would store as replicas
 * first. Nor an array that is easier to lose than the directory, because the transaction's decision
 * must not wait for that. */
static bool
array_fits_tx(dfs_t *dfs, const struct putting *p)
{
	const daos_oclass_id_t class = daos_obj_id2class(p->e.oid);
	const daos_size_t size = p->file->size;

	return size <= min(DFS_WHOLE_MAX, chunk_for_new(dfs, NULL, p->e.chunk_size)) &&
	       (!class_is_ec(class) || size < dfs_stripe_bytes(dfs->coh, class)) &&
	       class_failures(class) >= class_failures(daos_obj_id2class(p->dir->oid));
}

static int
new_prepare(dfs_t *dfs, struct putting *p)
{
	const struct dfs_whole_new *f = p->file;
	dfs_obj_t *obj;
	int rc = file_draft(dfs, p->dir, p->name, &p->what, &p->e, &obj);

	if (rc != 0)
		return rc;
	rc = f->attrs != NULL ? new_attrs_take(dfs, obj, p) : 0;
	dfs_release(obj);
	if (rc != 0)
		return rc;
	if (f->size <= ((p->e.flags & E_SMALL) != 0 ? DFS_SMALL_MAX : 0)) {
		p->e.body_len = p->more.to = f->size;
		p->more.body = (uint8_t *)f->data;
		return 0;
	}
	entry_promote(&p->e);
	p->e.flags |= E_SETTLED; /* the epoch of the write is not known yet */
	return array_fits_tx(dfs, p) ? open_errno(array_open(dfs, &p->e, DAOS_OO_RW, &p->array))
				     : ENOTSUP;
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
	p->e.obj_hlc = m.changed != 0 ? m.changed : 1;
	if ((p->e.flags & E_SMALL) == 0 && file_settles(&p->e))
		p->e.flags |= E_SETTLED;
	p->more.to = p->e.body_len;
	return 0;
}

static int
put(dfs_t *dfs, struct putting *p)
{
	const struct dfs_whole_new *f = p->file;
	struct sighting seen = {.at = AT_NAME, .dir = p->dir, .name = p->name, .own = true};
	struct slot s = slot_in(p->dir, p->name);
	struct dc_note note;
	int rc = EEXIST;

	p->change =
	    (struct name_change){.time_ns = dir_time_next(dfs, p->dir), .conditional = true};
	slot_note(&s, &note, NOTE_OF_FILES, &p->change);
	p->e.flags |= f->attr != NULL ? E_XATTRS : 0;
	if (f->attrs == NULL)
		p->e.atime = p->e.mtime = p->e.ctime = f->time;
	p->given = (struct access){p->e.mode, p->e.uid, p->e.gid, p->given.acl};
	access_apply(p, &p->given);
	/* Servers refuse the insert if the directory was removed within the last minute. */
	if (f->staged_dir == NULL && daos_handle_is_inval(p->array) && !dfs->balanced &&
	    !name_has_stand_in(p->dir, p->e.oid) &&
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

/* Check that the directory still exists. No request is needed if it was seen so recently that the
 * servers would still know of its removal. */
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
		rc = may_create(dfs, p.dir, name, &p.what) ?: cont_link_refusal(p.dir, name);
	if (rc == 0 && file->staged_dir == NULL) {
		rc = new_prepare(dfs, &p);
	} else if (rc == 0) {
		p.more.body = body = malloc(DFS_SMALL_MAX);
		rc = body == NULL ? ENOMEM : staged_prepare(dfs, &p);
	}
	if (rc == 0 && (inode_entry(p.dir).flags & E_DEFAULT_ACL) != 0)
		rc = file->attrs != NULL ? ENOTSUP : acl_apply(dfs, &p);
	if (rc == EEXIST) /* the name exists in a directory that the caller may not write */
		rc = inode_refusal(dfs, p.dir, E_IMMUTABLE) ?: EACCES;
	if (rc == 0)
		rc = put(dfs, &p);
	if (daos_handle_is_valid(p.array))
		daos_array_close(p.array, NULL);
	free(body);
	if (file->attr != NULL)
		free(p.more.values[0].buf);
	free(p.given.acl.buf);
	free(p.kept.acl.buf);
	return rc;
}

/* An append-only directory is refused for files of any size, because the hidden name of a larger
 * file could not be removed from it. */
int
dfs_whole_store(dfs_t *dfs, dfs_obj_t *dir, const char *name, mode_t mode, bool exclusive,
		const void *data, daos_size_t size)
{
	struct dfs_whole_new file = {
	    .what = {.mode = S_IFREG | mode, .owner.umask = caller_umask()},
	    .size = size,
	    .data = data,
	    .replaces = exclusive ? &(daos_obj_id_t){0} : NULL,
	    .own_only = true};
	int rc = inode_refusal(dfs, dir->inode, E_PROTECTED);

	now(&file.time);
	rc = rc ?: dfs_whole_put(dfs, dir, name, &file);
	return rc == ESTALE ? EEXIST : rc;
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
