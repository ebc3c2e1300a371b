/* Opening by name, and creating. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos/common.h>

#include "base/hlc.h"
#include "client/array/merge.h"
#include "client/dfs/core/series.h"
#include "client/dfs/core/space.h"
#include "client/dfs/core/idmap.h"
#include "client/dfs/attr/permit.h"
#include "client/dfs/core/layout.h"
#include "client/dfs/delegation/charge.h"
#include "client/dfs/names/cont_link.h"
#include "client/dfs/names/names.h"
#include "client/dfs/core/reserved.h"
#include "client/dfs/inode/holes.h"
#include "client/dfs/inode/opens.h"
#include "client/dfs/dfs_ext.h"
#include "client/lib/placement.h"
#include "client/cont/adopt.h"
#include "client/object/class_fit.h"
#include "proto/feature.h"

/* Something new, with all that its entry will hold. */
struct creation {
	struct dfs_new what;
	daos_oclass_id_t cid;
	daos_size_t chunk;
	struct dfs_inode *dir;
	const char *name;
	const uid_t *charged; /* for whom it counts; NULL: its owner */
	uint32_t project;
	bool ignores_acl;
	struct dfs_entry e;
	struct entry_more more;
	struct value inherited; /* the directory's default ACL; buf is from malloc() */
	uint8_t *access_acl;
	struct dfs_inode *opened; /* a file that is entered, or NULL */
	struct name_change change;
};

static void
creation_fini(struct creation *c)
{
	free(c->inherited.buf);
	free(c->access_acl);
}

/* The first byte of a stored attribute is not part of it. */
static int
default_acl_get(dfs_t *dfs, const struct creation *c, struct value *v)
{
	struct dfs_entry dir;
	struct place p;
	int rc;

	v->akey = XATTR_PREFIX ACL_DEFAULT;
	rc = inode_read(dfs, c->dir, DAOS_TX_NONE, NULL, &dir, &p);
	if (rc != 0)
		return rc;
	rc = xattr_read(p.slot, DAOS_TX_NONE, v);
	place_put(dfs, &p);
	return rc;
}

static int
acl_inherit(dfs_t *dfs, struct creation *c)
{
	struct value *v = &c->inherited;
	int rc = default_acl_get(dfs, c, v);

	if (rc != 0 || v->len == 0 || !acl_valid((uint8_t *)v->buf + 1, v->len - 1))
		return rc;
	c->access_acl = malloc(v->len);
	if (c->access_acl == NULL)
		return ENOMEM;
	memcpy(c->access_acl, v->buf, v->len);
	c->e.mode = c->what.mode & (~(mode_t)0777 | acl_to_mode(c->access_acl + 1, v->len - 1));
	if (acl_is_extended(c->access_acl + 1, v->len - 1))
		c->more.values[c->more.value_nr++] =
		    (struct value){XATTR_PREFIX ACL_ACCESS, c->access_acl, v->len};
	if (S_ISDIR(c->e.mode)) {
		c->more.values[c->more.value_nr++] = *v;
		c->e.flags |= E_DEFAULT_ACL;
	}
	if (c->more.value_nr > 0)
		c->e.flags |= E_XATTRS;
	return 0;
}

static int
link_prepare(dfs_t *dfs, struct creation *c)
{
	const char *target = c->what.target;

	if (target == NULL || target[0] == '\0')
		return EINVAL;
	c->e.body_len = strlen(target);
	if (c->e.body_len >= PATH_MAX)
		return ENAMETOOLONG;
	c->e.mode |= 0777;
	c->more.body = (uint8_t *)target;
	c->more.to = c->e.body_len;
	return oid_new(dfs, c->project, false, OC_UNKNOWN, &c->e.oid);
}

/* What cannot be opened, being of a class that this system does not have, gets no name. */
static int
object_prepare(dfs_t *dfs, struct creation *c, const struct dfs_entry *parent)
{
	struct dfs_entry *e = &c->e;
	bool is_dir = S_ISDIR(e->mode);
	daos_oclass_id_t own = class_for_new(dfs, parent, c->cid, is_dir);
	daos_handle_t oh;
	int rc;

	rc = own == c->cid ? class_allowed(dfs->coh, c->cid) : 0;
	if (own == c->cid)
		own = dc_class_narrow(dfs->coh, own);
	/* A directory's defaults are its parent's, whatever its own class. */
	e->oclass = is_dir ? parent->oclass : own;
	e->chunk_size = is_dir ? parent->chunk_size : chunk_for_file(dfs, parent, own, c->chunk);
	if (rc == 0 && !is_dir)
		rc = chunk_announce(dfs, e->chunk_size);
	if (rc == 0)
		rc = is_dir ? oid_new(dfs, c->project, true, own, &e->oid)
			    : array_oid_new(dfs, c->project, own, false, &e->oid);
	/* The pool has shrunk below the width of the default class. */
	if (rc == EINVAL && c->cid == OC_UNKNOWN && class_is_ec(own)) {
		e->oclass = class_replicated(own);
		rc = array_oid_new(dfs, c->project, e->oclass, false, &e->oid);
	}
	if (rc == 0)
		rc = object_open(dfs, e->oid, &oh);
	if (rc != 0)
		return rc;
	daos_obj_close(oh, NULL);
	if (is_dir)
		e->flags |= E_STAMPED | E_HEADER |
			    (own == c->cid || own == parent->oclass ? E_NAMED_CLASS : 0);
	/* The entry must survive as many failures as the user has asked of the data, and count for
	 * the same project. */
	else if (!dir_is_over_budget(c->dir) && c->project == project_of(c->dir->oid) &&
		 class_failures(daos_obj_id2class(c->dir->oid)) >= class_failures(own))
		e->flags |= E_SMALL;
	e->delayer = c->what.delayer;
	if (e->delayer != 0)
		e->flags |= E_DELAYED | delay_dense_flag(dfs);
	return 0;
}

static int
entry_prepare(dfs_t *dfs, struct creation *c)
{
	const struct dfs_entry parent = inode_entry(c->dir);
	struct dfs_entry *e = &c->e;
	int rc = dfs_project_for(dfs, c->dir->oid,
				 c->charged != NULL ? *c->charged : c->what.owner.uid, &c->project);

	if (rc != 0)
		return rc;
	*e = (struct dfs_entry){.mode = c->what.mode & ~(c->what.owner.umask & 0777),
				.uid = c->what.owner.uid,
				.gid = c->what.owner.gid,
				.nlink = 1,
				.flags = E_EXTENDED};
	now(&e->mtime);
	e->atime = e->ctime = e->mtime;
	entry_advance(e);
	if (S_ISLNK(e->mode))
		return link_prepare(dfs, c);
	if (is_special(e->mode)) {
		e->chunk_size = S_ISCHR(e->mode) || S_ISBLK(e->mode) ? c->what.device : 0;
		/* Nothing is stored under the id. */
		rc = oid_new(dfs, c->project, false, OC_UNKNOWN, &e->oid);
	} else {
		rc = object_prepare(dfs, c, &parent);
	}
	return rc == 0 && (parent.flags & E_DEFAULT_ACL) != 0 && !c->ignores_acl
		   ? acl_inherit(dfs, c)
		   : rc;
}

/* --- giving it its name --- */

static int
insert_fn(dfs_t *dfs, daos_handle_t th, void *arg)
{
	const struct creation *c = arg;
	struct dfs_entry there;
	int rc = dir_there(dfs, th, c->dir);

	if (rc != 0)
		return rc;
	rc = entry_read(slot_in(c->dir, c->name), th, NULL, &there);
	if (rc != ENOENT)
		return rc == 0 ? EEXIST : rc;
	return entry_insert(slot_in(c->dir, c->name), th, &c->e, &c->more);
}

/*
 * Servers know for a minute that a directory was removed, and refuse what is created in it. Who has
 * held one open for longer has to see that it is there, before and, if that took long, afterwards.
 * The minute is one of the servers' time, which can step forward while they restart.
 */
static bool
is_there(const dfs_t *dfs, const struct dfs_inode *dir, uint64_t ms)
{
	uint64_t ns;

	inode_lock(dir);
	ns = dir->sure_ns;
	inode_unlock(dir);
	return same_oid(dir->oid, dfs->root_oid) ||
	       (ns != 0 && ns >= dfs->stepped_ns && mono_ns() - ns < ms * MS_NS);
}

/* A directory that is no longer found at its place, but has something in it, was not removed. */
static int
there_check(dfs_t *dfs, struct dfs_inode *dir)
{
	uint64_t began_ns = mono_ns();
	int rc = dir_there(dfs, DAOS_TX_NONE, dir);
	bool has_names = false;

	if (rc != ENOENT && rc != ENOTSUP)
		return rc;
	rc = delegs_settle(dfs, dir->oid);
	if (rc == 0)
		rc = dir_has_names(dir, DAOS_TX_NONE, &has_names);
	if (rc != 0 || !has_names)
		return rc != 0 ? rc : ENOENT;
	inode_lock(dir);
	dir->sure_ns = began_ns;
	inode_unlock(dir);
	return 0;
}

static int
insert_one(dfs_t *dfs, struct creation *c)
{
	struct slot s = slot_in(c->dir, c->name);
	struct opening op = {0};
	int rc;

	if (c->opened != NULL)
		opening_begin(dfs, &op, &s, c->e.oid);
	slot_note(&s, &op.note, S_ISDIR(c->e.mode) ? 0 : NOTE_OF_FILES, &c->change);
	rc = entry_insert(s, DAOS_TX_NONE, &c->e, &c->more);
	op.found = rc == 0;
	if ((op.note.m.flags & NOTE_OPENS) != 0)
		opening_end(dfs, &op, c->opened);
	return rc;
}

/* A transaction gets no open delegation, and the file needs one before anybody can remove it. */
static int
insert_tx(dfs_t *dfs, struct creation *c)
{
	int rc = c->opened != NULL && !delegs_delays(dfs) ? open_announce(dfs, c->opened) : 0;

	c->change.may_delay = dfs->balanced;
	return rc == 0 ? tx_run_names(dfs, insert_fn, c, &c->change) : rc;
}

int64_t
servers_lead_ns(void)
{
	return (int64_t)(hlc_to_ns(dc_epoch_seen()) - mono_ns());
}

int
insert_confirm(dfs_t *dfs, struct dfs_inode *dir, const char *name, const struct dfs_entry *e)
{
	const int64_t lead_ns = servers_lead_ns(), grown_ms = (lead_ns - dfs->lead_ns) / 1000000;
	int rc;

	if (grown_ms > DIR_STEP_MS)
		dfs->stepped_ns = mono_ns();
	if (llabs(grown_ms) > 1000) /* threads would contend for each store */
		dfs->lead_ns = lead_ns;
	rc = is_there(dfs, dir, DIR_REMEMBERED_MS) ? 0 : dir_there(dfs, DAOS_TX_NONE, dir);
	if (rc != ENOENT)
		return rc;
	rc = entry_remove(slot_in(dir, name), DAOS_TX_NONE, e);
	/* The name has brought a time with it. */
	if (rc == 0)
		tx_run(dfs, dir_end_again, dir);
	return rc == ENOENT ? 0 : ENOENT; /* somebody else has already found and taken the name */
}

static int
insert_relaxed(dfs_t *dfs, struct creation *c)
{
	int rc = is_there(dfs, c->dir, DIR_THERE_MS) ? 0 : there_check(dfs, c->dir);

	if (rc == 0)
		rc = insert_one(dfs, c);
	/* The directory was removed. It may have come back, by a rollback to a snapshot. */
	if (rc == ENOENT)
		return insert_tx(dfs, c);
	return rc != 0 ? rc : insert_confirm(dfs, c->dir, c->name, &c->e);
}

/* The name appears. EEXIST. */
static int
insert(dfs_t *dfs, struct creation *c)
{
	int rc;

	if (c->what.chosen_oid != NULL)
		*c->what.chosen_oid = c->e.oid;
	c->more.born = true;
	c->change.time_ns = dir_time_next(dfs, c->dir);
	rc = dfs->balanced || name_has_stand_in(c->dir, c->e.oid) ? insert_tx(dfs, c)
								  : insert_relaxed(dfs, c);
	if (rc == 0)
		dir_stamp_at(dfs, c->dir, c->change.time_ns);
	/* Nobody can have freed it yet: the request has its open delegation, or the directory's
	 * has. */
	if (rc == 0 && c->opened != NULL)
		c->opened->open->kept = true;
	if (rc == 0)
		dir_grown(c->dir);
	return rc;
}

static int
obj_of_new(dfs_t *dfs, const struct creation *c, int flags, dfs_obj_t **ret_obj)
{
	struct sighting seen = {.at = AT_NAME,
				.dir = c->dir,
				.name = c->name,
				.body = c->more.body,
				.began_ns = mono_ns(),
				.own = true};
	struct dfs_inode *inode;
	int rc = inode_get(dfs, c->e.oid, c->e.mode, &inode);

	if (rc != 0)
		return rc;
	inode_note(dfs, inode, &c->e, NULL, &seen);
	return obj_new(dfs, inode, flags, ret_obj);
}

static int
file_begin(dfs_obj_t *obj, bool delayed)
{
	int rc = obj_enter(obj, true, NULL, NULL);

	if (rc != 0)
		return rc;
	obj->inode->open->delaying = delayed;
	obj->inode->open->created = true;
	return 0;
}

/* The first write reports an error of the write delegation. */
static int
insert_or_ask(void *arg, uint32_t i)
{
	struct creation *c = arg;

	if (i == 0)
		return insert(c->dir->dfs, c);
	(void)write_begin(c->dir->dfs, c->opened);
	return 0;
}

/* A delegation that the mount had before the file got its name vouches that the array is empty. */
static void
empty_note(struct dfs_inode *inode, uint64_t generation)
{
	inode_lock(inode);
	if (!inode->measure.told)
		inode->measure =
		    (struct measure){.told = true,
				     .generation = generation_of_locked(
					 inode, (struct generation_probe){generation, 0})};
	inode_unlock(inode);
}

/* ret_obj may be NULL. */
static int
create(dfs_t *dfs, struct creation *c, int flags, dfs_obj_t **ret_obj)
{
	dfs_obj_t *obj = NULL;
	uint64_t generation = 0;
	bool large = false;
	int rc = may_create(dfs, c->dir, c->name, &c->what) ?: cont_link_refusal(c->dir, c->name);

	if (rc == 0)
		rc = entry_prepare(dfs, c);
	if (rc == 0 && ret_obj != NULL && (c->e.flags & (E_SMALL | E_DELAYED)) == E_SMALL &&
	    (large = series_take(c->dir)))
		c->e.flags = (c->e.flags & ~E_SMALL) | series_flags(dfs, &c->e);
	if (rc == 0 && ret_obj != NULL)
		rc = obj_of_new(dfs, c, flags, &obj);
	if (rc == 0 && obj != NULL && S_ISREG(c->e.mode)) {
		c->opened = obj->inode;
		obj->inode->is_known_writer = (c->e.flags & E_SMALL) == 0;
		rc = file_begin(obj, c->what.delayer != 0);
	}
	if (rc == 0 && c->opened != NULL && (c->e.flags & (E_SMALL | E_DELAYED)) == 0)
		generation = delegs_generation(dfs, c->e.oid, GENERATION_KNOWN);
	if (rc == 0)
		rc = large && !dfs->helps ? together(2, insert_or_ask, c) : insert(dfs, c);
	if (rc == 0 && generation != 0)
		empty_note(c->opened, generation);
	creation_fini(c);
	if (rc != 0 && obj != NULL)
		dfs_release(obj);
	else if (obj != NULL)
		*ret_obj = obj;
	return rc;
}

/* --- the calls --- */

static int
type_check(const struct dfs_entry *e, mode_t mode)
{
	if ((e->mode & S_IFMT) == (mode & S_IFMT))
		return 0;
	if (S_ISDIR(e->mode))
		return EISDIR;
	return S_ISDIR(mode) ? ENOTDIR : EINVAL;
}

static int
open_existing(dfs_t *dfs, struct dfs_inode *dir, const char *name, mode_t mode, int flags,
	      dfs_obj_t **obj)
{
	/* Every read asks the servers, so only a write, a buffered mount or a snapshot has a use
	 * for the data. */
	struct for_open *open = for_open_create(!S_ISREG(mode) || (flags & O_ACCMODE) != O_RDONLY ||
						dfs->buffered || !dfs_delegates(dfs));
	int rc = open == NULL ? ENOMEM : ESTALE;

	while (rc == ESTALE) { /* the file was freed right after the lookup */
		struct dfs_inode *inode;
		struct dfs_entry e;

		rc = inode_lookup(dfs, dir, name, open, &e, &inode);
		if (rc != 0)
			break;
		rc = type_check(&e, mode);
		if (rc == 0)
			rc = may_open(dfs, inode, flags);
		if (rc == 0)
			rc = obj_opened(dfs, inode, &e, open, flags, obj);
		else
			inode_put(dfs, inode);
	}
	for_open_destroy(dfs, open);
	return rc;
}

static struct dfs_owner
own_identity(const dfs_t *dfs)
{
	return (struct dfs_owner){.uid = geteuid(),
				  .gid = getegid(),
				  .umask = dfs != NULL && dfs->checks ? caller_umask() : 0};
}

static int
open_or_create(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode, int flags,
	       daos_oclass_id_t cid, daos_size_t chunk_size, const char *value, dfs_obj_t **obj)
{
	int rc;

	rc = name_check(name, NULL);
	if (rc == 0)
		rc = open_flags_check(dfs, flags);
	if (rc != 0)
		return rc;
	if (!S_ISREG(mode) && !S_ISDIR(mode) && !S_ISLNK(mode) && !is_special(mode))
		return (mode & S_IFMT) == 0 ? EINVAL : ENOTSUP;
	parent = dir_or_root(dfs, parent);
	if (!S_ISDIR(parent->mode))
		return ENOTDIR;
	flags &= ~O_PATH;
	for (;;) {
		if ((flags & O_CREAT) != 0) {
			struct creation c = {
			    .what = {.mode = mode, .owner = own_identity(dfs), .target = value},
			    .cid = cid,
			    .chunk = chunk_size,
			    .dir = parent->inode,
			    .name = name};

			rc = create(dfs, &c, flags, obj);
			if (rc != EEXIST || (flags & O_EXCL) != 0 || S_ISLNK(mode))
				return rc;
		}
		rc = open_existing(dfs, parent->inode, name, mode, flags, obj);
		/* removed meanwhile: then it is ours to create */
		if (rc != ENOENT || (flags & O_CREAT) == 0)
			return rc;
	}
}

int
dfs_open(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode, int flags,
	 daos_oclass_id_t cid, daos_size_t chunk_size, const char *value, dfs_obj_t **obj)
{
	dfs_obj_t *opened = NULL;
	int rc;

	if (dfs == NULL || obj == NULL)
		return EINVAL;
	rc = open_or_create(dfs, parent, name, mode, flags, cid, chunk_size, value, &opened);
	if (rc == 0)
		*obj = opened;
	else if (!obj_is_live(*obj)) /* a program may go on with the object that it had there */
		*obj = NULL;
	return rc;
}

int
dfs_create_as(dfs_t *dfs, dfs_obj_t *parent, const char *name, const struct dfs_new *what,
	      dfs_obj_t **obj, struct stat *stbuf)
{
	struct creation c = {.what = *what, .name = name};
	int rc = name_prepare(dfs, &parent, name);

	if (rc != 0)
		return rc;
	c.dir = parent->inode;
	rc = create(dfs, &c, O_RDWR, obj);
	if (rc == 0)
		entry_to_stat(dfs, &c.e, NULL, stbuf);
	return rc;
}

int
dfs_create_charged(dfs_t *dfs, dfs_obj_t *parent, const char *name, const struct dfs_charged *what,
		   dfs_obj_t **ret_obj)
{
	struct creation c = {.what = {.mode = what->mode,
				      .owner = own_identity(NULL),
				      .target = what->target,
				      .device = what->device},
			     .cid = what->oclass,
			     .chunk = what->chunk_size,
			     .name = name,
			     .charged = &what->uid};
	int rc = name_prepare(dfs, &parent, name);

	if (rc != 0)
		return rc;
	c.dir = parent->inode;
	return create(dfs, &c, O_RDWR, ret_obj);
}

int
file_draft(dfs_t *dfs, struct dfs_inode *dir, const char *name, const struct dfs_new *what,
	   struct dfs_entry *ret_e, dfs_obj_t **ret_obj)
{
	struct creation c = {.what = *what, .dir = dir, .name = name, .ignores_acl = true};
	const int rc = entry_prepare(dfs, &c) ?: obj_of_new(dfs, &c, O_RDWR, ret_obj);

	*ret_e = c.e;
	return rc;
}

static int
unnamed_tx(dfs_t *dfs, daos_handle_t th, void *arg)
{
	const struct creation *c = arg;
	struct place p;
	int rc = place_orphan(dfs, c->e.oid, &p);

	if (rc == 0)
		rc = entry_insert(p.slot, th, &c->e, &c->more);
	place_put(dfs, &p);
	return rc;
}

/* The file is open at its home before a sweep can find it. */
int
dfs_create_unnamed(dfs_t *dfs, dfs_obj_t *parent, const struct dfs_new *what, dfs_obj_t **ret_obj)
{
	struct creation c = {.what = *what, .name = "unnamed"};
	struct sighting seen = {.at = AT_ORPHAN, .began_ns = mono_ns(), .own = true};
	struct dfs_inode *inode;
	dfs_obj_t *obj = NULL;
	int rc = name_prepare(dfs, &parent, c.name);

	if (rc != 0)
		return rc;
	c.dir = parent->inode;
	rc = may_create(dfs, c.dir, NULL, &c.what);
	if (rc == 0)
		rc = entry_prepare(dfs, &c);
	c.e.nlink = 0;
	c.e.flags |= E_LINKABLE;
	if (rc == 0 && (rc = inode_get(dfs, c.e.oid, c.e.mode, &inode)) == 0) {
		inode_note(dfs, inode, &c.e, NULL, &seen);
		rc = obj_new(dfs, inode, O_RDWR, &obj);
	}
	if (rc == 0 && (rc = file_begin(obj, false)) == 0 &&
	    (rc = open_announce(dfs, inode)) == 0) {
		inode->open->kept = true;
		rc = tx_run(dfs, unnamed_tx, &c);
	}
	creation_fini(&c);
	if (rc != 0 && obj != NULL)
		dfs_release(obj);
	else if (rc == 0)
		*ret_obj = obj;
	return rc;
}

int
dfs_mkdir(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode, daos_oclass_id_t cid)
{
	struct creation c = {.what = {.mode = S_IFDIR | (mode & 07777), .owner = own_identity(dfs)},
			     .cid = cid,
			     .name = name};
	int rc = name_prepare(dfs, &parent, name);

	if (rc != 0)
		return rc;
	c.dir = parent->inode;
	return create(dfs, &c, O_RDWR, NULL);
}
