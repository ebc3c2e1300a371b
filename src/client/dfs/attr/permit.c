/*
 * The permission checks that Linux makes, for clients that do not go through the kernel.
 *
 * A check uses the inode that the mount remembers, if that is as recent as the kernel's copy on a
 * mount would be. A refusal always rests on an inode that was just read. An ACL costs a request,
 * but only for a caller who is neither the owner nor privileged.
 */
#include "client/dfs/attr/permit.h"

#include <errno.h>
#include <linux/capability.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/dfs/attr/identity.h"
#include "client/dfs/core/idmap.h"
#include "client/dfs/core/reserved.h"

enum { USUAL_ACL_BYTES = 1024 };

/* The arguments of a rule, which is a function that decides one check. */
struct request {
	dfs_t *dfs;
	struct dfs_inode *inode;
	struct dfs_entry e;
	int access;
	bool real; /* use the real ids, as access() does */
	const void *arg;
};

void
dfs_check_permissions(dfs_t *dfs)
{
	dfs->checks = true;
}

void
dfs_act_as(dfs_t *dfs, const struct dfs_identity *who)
{
	dfs->checks = true;
	dfs->identity = who;
}

static uid_t
user_uid(const dfs_t *dfs, bool real)
{
	return dfs->identity != NULL ? dfs->identity->uid : caller_uid(real);
}

static gid_t
user_gid(const dfs_t *dfs, bool real)
{
	return dfs->identity != NULL ? dfs->identity->gid : caller_gid(real);
}

static bool
user_in_group(const dfs_t *dfs, gid_t gid, bool real)
{
	const struct dfs_identity *who = dfs->identity;

	if (who == NULL)
		return caller_in_group(gid, real);
	for (uint32_t i = 0; i < who->group_nr; i++)
		if (who->groups[i] == gid)
			return true;
	return who->gid == gid;
}

static bool
user_capable(const dfs_t *dfs, int capability, bool real)
{
	const struct dfs_identity *who = dfs->identity;

	if (who != NULL && who->overrides && capability == CAP_DAC_OVERRIDE)
		return true;
	return (who == NULL || who->uid == 0) && caller_capable(capability, real);
}

/* The capabilities of a user namespace count only for the owners that it maps. */
static bool
owners_are_mapped(const struct dfs_entry *e)
{
	return dfs_id_is_mapped(ID_USER, e->uid) && dfs_id_is_mapped(ID_GROUP, e->gid);
}

/* Apply a rule to the remembered inode, and read the inode again if that is old or the rule
 * refuses. An inode that is gone is judged by what it was. */
static int
decide(struct request *r, int (*rule)(const struct request *r))
{
	uint64_t stored_ns;
	int rc;

	inode_lock(r->inode);
	r->e = r->inode->e;
	stored_ns = r->inode->stored_ns;
	inode_unlock(r->inode);
	if (stored_ns != 0 && mono_ns() - stored_ns < INODE_TRUST_MS * MS_NS && rule(r) == 0)
		return 0;
	rc = inode_read(r->dfs, r->inode, DAOS_TX_NONE, NULL, &r->e, NULL);
	return rc == 0 || rc == ENOENT ? rule(r) : rc;
}

int
inode_refusal(dfs_t *dfs, struct dfs_inode *inode, uint32_t flags)
{
	struct dfs_entry e = inode_entry(inode);

	if (entry_refusal(dfs, &e, flags) == 0)
		return 0;
	return inode_read(dfs, inode, DAOS_TX_NONE, NULL, &e, NULL)
		   ?: entry_refusal(dfs, &e, flags);
}

static bool
acts_as_owner(const dfs_t *dfs, const struct dfs_entry *e)
{
	return e->uid == user_uid(dfs, false) ||
	       (dfs_id_is_mapped(ID_USER, e->uid) && user_capable(dfs, CAP_FOWNER, false));
}

bool
may_keep_setgid(const dfs_t *dfs, gid_t gid)
{
	return !dfs->checks || user_in_group(dfs, gid, false) ||
	       user_capable(dfs, CAP_FSETID, false);
}

/* --- reading, writing and searching --- */

/* Do the caller's capabilities grant the access, whatever the mode says? */
static bool
overrides(const struct request *r)
{
	bool is_dir = S_ISDIR(r->e.mode);

	if (!owners_are_mapped(&r->e))
		return false;
	if ((is_dir || (r->access & X_OK) == 0 || (r->e.mode & 0111) != 0) &&
	    user_capable(r->dfs, CAP_DAC_OVERRIDE, r->real))
		return true;
	return (r->access & (is_dir ? W_OK : W_OK | X_OK)) == 0 &&
	       user_capable(r->dfs, CAP_DAC_READ_SEARCH, r->real);
}

/* Read the ACL together with the inode, wherever that is now. ERANGE: v->len is what it needs. */
static int
acl_read(const struct request *r, struct value *v)
{
	struct entry_more more = {.value_nr = 1};
	struct dfs_entry e;
	int rc;

	free(v->buf);
	v->buf = malloc(v->len);
	if (v->buf == NULL)
		return ENOMEM;
	more.values[0] = *v;
	rc = inode_read(r->dfs, r->inode, DAOS_TX_NONE, &more, &e, NULL);
	v->len = more.values[0].len;
	return rc;
}

static bool
in_group(void *arg, gid_t gid)
{
	const struct request *r = arg;

	return user_in_group(r->dfs, gid, r->real);
}

/* Check the access by the inode's ACL. ENODATA: it has none. The first byte of a stored attribute
 * is not part of the value. */
static int
acl_rule(const struct request *r)
{
	struct value v = {.akey = XATTR_PREFIX ACL_ACCESS, .len = USUAL_ACL_BYTES};
	int rc;

	while ((rc = acl_read(r, &v)) == ERANGE)
		;
	if (rc == 0 && (v.len == 0 || !acl_valid((uint8_t *)v.buf + 1, v.len - 1)))
		rc = ENODATA;
	if (rc == 0) {
		uint8_t *acl = (uint8_t *)v.buf + 1;
		struct dfs_user user = {user_uid(r->dfs, r->real), in_group, (void *)r};

		acl_ids_map(acl, v.len - 1, id_from_stored);
		acl_from_mode(acl, v.len - 1, r->e.mode);
		rc = dfs_acl_grants(acl, v.len - 1, r->e.gid, r->access, &user) ? 0 : EACCES;
	}
	free(v.buf);
	return rc;
}

static bool
bits_grant(mode_t bits, int access)
{
	return ((mode_t)access & ~bits & 7) == 0;
}

/* Check the access by the mode and the ACL. As in Linux, an ACL does not count while its mask is
 * empty. */
static int
access_rule(const struct request *r)
{
	const mode_t mode = r->e.mode;
	bool has_acl = (r->e.flags & E_XATTRS) != 0 && (mode & S_IRWXG) != 0;
	int rc;

	if ((r->access & W_OK) != 0 && entry_refusal(r->dfs, &r->e, E_IMMUTABLE) != 0)
		return EPERM;
	if (!has_acl && bits_grant(mode & mode >> 3 & mode >> 6, r->access))
		return 0;
	if (r->e.uid == user_uid(r->dfs, r->real))
		return bits_grant(mode >> 6, r->access) || overrides(r) ? 0 : EACCES;
	if (overrides(r))
		return 0;
	rc = has_acl ? acl_rule(r) : ENODATA;
	if (rc != ENODATA)
		return rc;
	return bits_grant(user_in_group(r->dfs, r->e.gid, r->real) ? mode >> 3 : mode, r->access)
		   ? 0
		   : EACCES;
}

static int
access_of(const struct request *r, int access)
{
	struct request asked = *r;

	asked.access = access;
	return access_rule(&asked);
}

int
dfs_permits(dfs_obj_t *obj, int access, bool real)
{
	return decide(
	    &(struct request){.dfs = obj->dfs, .inode = obj->inode, .access = access, .real = real},
	    access_rule);
}

int
may_access(dfs_t *dfs, struct dfs_inode *inode, int access)
{
	if (!dfs->checks)
		return 0;
	return decide(&(struct request){.dfs = dfs, .inode = inode, .access = access}, access_rule);
}

int
may_open(dfs_t *dfs, struct dfs_inode *inode, int flags)
{
	int mode = flags & O_ACCMODE;

	if ((flags & O_PATH) != 0 || S_ISLNK(inode->type))
		return 0;
	if (S_ISDIR(inode->type))
		return may_access(dfs, inode, R_OK);
	return may_access(dfs, inode,
			  (mode != O_WRONLY ? R_OK : 0) |
			      (mode != O_RDONLY || (flags & O_TRUNC) != 0 ? W_OK : 0));
}

int
may_list(dfs_t *dfs, dfs_obj_t *dir, bool with_attrs)
{
	int access;

	if (dfs == NULL || dir == NULL || !S_ISDIR(dir->mode))
		return 0; /* the listing reports that */
	access = ((dir->flags & O_PATH) != 0 ? R_OK : 0) | (with_attrs ? X_OK : 0);
	return access == 0 ? 0 : may_access(dfs, dir->inode, access);
}

/* --- names --- */

int
inode_lookup(dfs_t *dfs, struct dfs_inode *dir, const char *name, struct for_open *open,
	     struct dfs_entry *ret_e, struct dfs_inode **ret_inode)
{
	int rc = may_access(dfs, dir, X_OK);

	return rc != 0 ? rc : inode_of_name(dfs, dir, name, open, ret_e, ret_inode);
}

static int
entry_of(dfs_t *dfs, struct dfs_inode *dir, const char *name, struct dfs_entry *ret_e)
{
	struct dfs_inode *inode;
	int rc = inode_lookup(dfs, dir, name, NULL, ret_e, &inode);

	if (rc == 0)
		inode_put(dfs, inode);
	return rc;
}

/* Check the permission to add a name. A name that is taken is reported before a directory that is
 * not writable. The hidden name of an unfinished file could never leave an append-only directory,
 * so its writer is refused at once. */
static int
may_add(dfs_t *dfs, struct dfs_inode *dir, const char *name)
{
	struct dfs_entry e;
	int rc = may_access(dfs, dir, W_OK | X_OK) ?: inode_refusal(dfs, dir, E_IMMUTABLE);

	if (name != NULL && dfs_name_reserved(name, false) == DFS_RESERVED_UNFINISHED &&
	    inode_refusal(dfs, dir, E_PROTECTED) != 0)
		return EPERM;
	return (rc == EACCES || rc == EPERM) && name != NULL && entry_of(dfs, dir, name, &e) == 0
		   ? EEXIST
		   : rc;
}

int
may_create(dfs_t *dfs, struct dfs_inode *dir, const char *name, struct dfs_new *what)
{
	const mode_t runs_as_group = S_ISGID | S_IXGRP;
	struct dfs_entry parent;
	int rc = may_add(dfs, dir, name);

	if (rc != 0 || !dfs->checks)
		return rc;
	if ((S_ISCHR(what->mode) || S_ISBLK(what->mode)) && !user_capable(dfs, CAP_MKNOD, false))
		return EPERM;
	parent = inode_entry(dir);
	what->owner.uid = user_uid(dfs, false);
	what->owner.gid = (parent.mode & S_ISGID) != 0 ? parent.gid : user_gid(dfs, false);
	if (S_ISDIR(what->mode))
		what->mode = (what->mode & ~(mode_t)(S_ISUID | S_ISGID)) | (parent.mode & S_ISGID);
	else if ((what->mode & runs_as_group) == runs_as_group &&
		 !may_keep_setgid(dfs, what->owner.gid))
		what->mode &= ~(mode_t)S_ISGID;
	return 0;
}

/* Check the permission to make a hard link, as Linux does with the usual setting of
 * fs.protected_hardlinks. */
static int
link_rule(const struct request *r)
{
	const mode_t runs_as_group = S_ISGID | S_IXGRP;
	int rc;

	if (acts_as_owner(r->dfs, &r->e))
		return 0;
	if (!S_ISREG(r->e.mode) || (r->e.mode & S_ISUID) != 0 ||
	    (r->e.mode & runs_as_group) == runs_as_group)
		return EPERM;
	rc = access_of(r, R_OK | W_OK);
	return rc == EACCES ? EPERM : rc;
}

int
may_link(dfs_t *dfs, struct dfs_inode *inode, struct dfs_inode *dir, const char *name)
{
	int rc = may_add(dfs, dir, name);

	if (rc != 0 || !dfs->checks)
		return rc;
	return decide(&(struct request){.dfs = dfs, .inode = inode}, link_rule);
}

/* Check the permission to remove a name. The inode is the directory, and arg the name. A name that
 * does not exist is no obstacle. */
static int
removal_rule(const struct request *r)
{
	struct dfs_entry e;
	int rc = access_of(r, W_OK | X_OK);

	if (rc != 0 || (r->e.mode & S_ISVTX) == 0 || acts_as_owner(r->dfs, &r->e))
		return rc;
	rc = entry_of(r->dfs, r->inode, r->arg, &e);
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	return acts_as_owner(r->dfs, &e) ? 0 : EPERM;
}

static int
may_vacate(dfs_t *dfs, struct dfs_inode *dir, const char *name)
{
	return decide(&(struct request){.dfs = dfs, .inode = dir, .arg = name}, removal_rule);
}

/* A name that is missing is reported before a directory that is not writable. */
int
may_remove(dfs_t *dfs, struct dfs_inode *dir, const char *name)
{
	struct dfs_entry e;
	int rc = dfs->checks ? may_vacate(dfs, dir, name) : 0;

	if (rc == 0)
		rc = inode_refusal(dfs, dir, E_PROTECTED);
	return (rc == EACCES || rc == EPERM) && entry_of(dfs, dir, name, &e) == ENOENT ? ENOENT
										       : rc;
}

/* Whoever may write the file could also store the new contents in place, under its owner. */
int
may_replace(dfs_t *dfs, struct dfs_inode *dir, const char *name, const struct dfs_entry *e,
	    bool has_acl, bool *ret_keeps_owner)
{
	const mode_t others = e->mode & S_IRWXO;
	struct dfs_inode *inode;
	struct dfs_entry again;
	int rc;

	*ret_keeps_owner = true;
	if (!dfs->checks || e->uid == user_uid(dfs, false))
		return 0;
	rc = inode_lookup(dfs, dir, name, NULL, &again, &inode);
	if (rc != 0)
		return rc;
	rc = same_oid(again.oid, e->oid) ? may_access(dfs, inode, W_OK) : ENOENT;
	inode_put(dfs, inode);
	if (rc != EACCES)
		return rc;
	*ret_keeps_owner = false;
	return !has_acl && (e->mode & 0777) == others * 0111 ? 0 : EKEYREJECTED;
}

/* A directory that gets another parent must be writable, as if it had an entry "..". */
static int
may_leave(dfs_t *dfs, struct dfs_inode *dir, const char *name)
{
	struct dfs_inode *inode;
	struct dfs_entry e;
	int rc = inode_lookup(dfs, dir, name, NULL, &e, &inode);

	if (rc != 0)
		return rc;
	rc = S_ISDIR(e.mode) ? may_access(dfs, inode, W_OK) : 0;
	inode_put(dfs, inode);
	return rc;
}

int
may_rename(dfs_t *dfs, struct dfs_inode *dir, const char *name, struct dfs_inode *new_dir,
	   const char *new_name, unsigned int flags)
{
	int rc = may_remove(dfs, dir, name) ?: inode_refusal(dfs, new_dir, E_IMMUTABLE);

	if (rc != 0 || !dfs->checks)
		return rc;
	rc = may_vacate(dfs, new_dir, new_name);
	if (rc == 0 && dir != new_dir)
		rc = may_leave(dfs, dir, name);
	if (rc == 0 && dir != new_dir && flags == RENAME_EXCHANGE)
		rc = may_leave(dfs, new_dir, new_name);
	return rc;
}

/* --- attributes --- */

static int
owner_or_writer_rule(const struct request *r)
{
	return acts_as_owner(r->dfs, &r->e) ? 0 : access_of(r, W_OK);
}

struct new_attrs {
	const struct stat *st;
	int flags;
};

static int
attrs_rule(const struct request *r)
{
	const struct new_attrs *a = r->arg;
	bool allowed = true;

	if ((a->flags & DFS_SET_ATTR_UID) != 0)
		allowed = a->st->st_uid == r->e.uid;
	if ((a->flags & DFS_SET_ATTR_GID) != 0 && a->st->st_gid != r->e.gid)
		allowed = allowed && user_in_group(r->dfs, a->st->st_gid, false);
	if ((a->flags & (DFS_SET_ATTR_UID | DFS_SET_ATTR_GID)) != 0 &&
	    !(allowed && r->e.uid == user_uid(r->dfs, false)) &&
	    !(owners_are_mapped(&r->e) && user_capable(r->dfs, CAP_CHOWN, false)))
		return EPERM;
	if ((a->flags & (DFS_SET_ATTR_MODE | DFS_SET_ATTR_ATIME | DFS_SET_ATTR_MTIME)) == 0)
		return 0;
	if ((a->flags & (DFS_SET_ATTR_MODE | DFS_SET_ATTR_NOW)) == DFS_SET_ATTR_NOW)
		return owner_or_writer_rule(r);
	return acts_as_owner(r->dfs, &r->e) ? 0 : EPERM;
}

int
may_set_attrs(dfs_t *dfs, dfs_obj_t *obj, struct stat *st, int *flags)
{
	struct request r = {
	    .dfs = dfs, .inode = obj->inode, .arg = &(struct new_attrs){.st = st, .flags = *flags}};
	int rc = 0;

	if (!dfs->checks)
		return 0;
	if ((*flags & DFS_SET_ATTR_SIZE) != 0 && (obj->flags & O_PATH) != 0)
		rc = may_access(dfs, obj->inode, W_OK);
	if (rc == 0)
		rc = decide(&r, attrs_rule);
	if (rc != 0)
		return rc;
	if ((*flags & DFS_SET_ATTR_MODE) != 0 && (st->st_mode & S_ISGID) != 0 &&
	    !may_keep_setgid(dfs, (*flags & DFS_SET_ATTR_GID) != 0 ? st->st_gid : r.e.gid))
		st->st_mode &= ~(mode_t)S_ISGID;
	if ((*flags & DFS_SET_ATTR_SIZE) != 0 && (r.e.mode & (S_ISUID | S_ISGID)) != 0)
		*flags |= DFS_SET_ATTR_KILL_SUID;
	if ((*flags & DFS_SET_ATTR_KILL_SUID) != 0 && user_capable(dfs, CAP_FSETID, false))
		*flags &= ~DFS_SET_ATTR_KILL_SUID;
	if ((*flags & (DFS_SET_ATTR_UID | DFS_SET_ATTR_GID)) != 0 && !S_ISDIR(r.e.mode))
		*flags |= DFS_SET_ATTR_KILL_SUID;
	return 0;
}

int
may_set_defaults(dfs_t *dfs, struct dfs_inode *dir)
{
	return dfs->checks
		   ? decide(&(struct request){.dfs = dfs, .inode = dir}, owner_or_writer_rule)
		   : 0;
}

static bool
has_prefix(const char *name, const char *prefix)
{
	return strncmp(name, prefix, strlen(prefix)) == 0;
}

static int
xattr_rule(const struct request *r)
{
	const char *name = r->arg;
	bool writes = r->access == W_OK;

	if (has_prefix(name, "trusted.") || (writes && has_prefix(name, "security.")))
		return user_capable(r->dfs, CAP_SYS_ADMIN, false) ? 0 : writes ? EPERM : ENODATA;
	if (has_prefix(name, "security.") || has_prefix(name, "system."))
		return !writes || acts_as_owner(r->dfs, &r->e) ? 0 : EPERM;
	if (writes && S_ISDIR(r->e.mode) && (r->e.mode & S_ISVTX) != 0 &&
	    !acts_as_owner(r->dfs, &r->e))
		return EPERM;
	return access_rule(r);
}

int
may_use_xattr(dfs_t *dfs, struct dfs_inode *inode, const char *name, int access)
{
	if (!dfs->checks)
		return 0;
	return decide(&(struct request){.dfs = dfs, .inode = inode, .access = access, .arg = name},
		      xattr_rule);
}
