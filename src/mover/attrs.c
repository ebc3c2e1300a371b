/*
 * The owner, mode, times and extended attributes of a copy. It gets exactly those that its source
 * knows. An existing entry keeps the others, and a new one inherits them.
 */
#include <endian.h>
#include <errno.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <unistd.h>

#include <daos_uns.h>

#include "base/cleanup.h"
#include "mover/copy.h"
#include "client/dfs/core/idmap.h"
#include "client/dfs/dfs_types.h"
#include "toolkit/s3_wire/text.h"

#define CAPABILITY_XATTR "security.capability"

enum { GROUPS_MAX = 1024, XATTRS_BYTES_MAX = 16 << 20 };

/* --- the owner and the mode --- */

/* Replace the owner and group in *st by those that this process can give a file. Only root gives
 * files away, and only to owners that its user namespace maps. group_member() is not used, because
 * it needs more stack than a coroutine has. */
static void
local_owner_fit(struct stat *st)
{
	gid_t groups[GROUPS_MAX];
	bool is_member = geteuid() == 0 || st->st_gid == getegid();

	for (int i = is_member ? 0 : getgroups(GROUPS_MAX, groups); i > 0; i--)
		is_member |= groups[i - 1] == st->st_gid;
	if (geteuid() != 0 || !dfs_id_is_mapped(ID_USER, st->st_uid))
		st->st_uid = geteuid();
	if (!is_member || !dfs_id_is_mapped(ID_GROUP, st->st_gid))
		st->st_gid = getegid();
}

/* A set-id bit is kept only if the copy keeps that owner or group. If the copy gets another group,
 * that group gets no more rights than everybody has. */
struct stat
attrs_wanted(const struct attr_pair *p)
{
	const struct copy *c = p->copy;
	struct stat st = *p->st;

	if (copy_moves(c) || !fs_can(c->dst_fs).renames)
		return st;
	FS_CALL(c->dst_fs, fit_owner, local_owner_fit(&st), c->dst_fs, &st);
	if (st.st_uid != p->st->st_uid)
		st.st_mode &= ~S_ISUID;
	if (st.st_gid != p->st->st_gid)
		st.st_mode &= ~(S_ISGID | (c->checks_older ? 0 : S_IRWXG & ~(st.st_mode << 3)));
	if (S_ISREG(st.st_mode) && (st.st_mode & (S_ISUID | S_ISGID)) != 0 &&
	    privileges_are_withheld(p))
		st.st_mode &= ~(S_ISUID | S_ISGID);
	if (copy_backs_up(c) && S_ISDIR(st.st_mode) && p->dir->path[0] == '\0')
		st.st_mode &= ~(S_IRWXG | S_IRWXO) | c->top_mode;
	if (copy_backs_up(c) && fs_can(c->dst_fs).has_account && fs_uid(c->dst_fs) != 0)
		st.st_mode |= S_ISDIR(st.st_mode) ? S_IRUSR | S_IXUSR : S_IRUSR; /* for a restore */
	return st;
}

/* If a backup has not kept an entry's mode, the entry may have been private. So only a plain copy
 * gives such an entry the default mode. */
mode_t
attrs_first_mode(const struct attr_pair *p, const struct fs_node *parent, mode_t own)
{
	const mode_t all = S_ISDIR(own) ? S_IFDIR | ACCESSPERMS : (own & S_IFMT) | DEFFILEMODE;

	if ((p->unknown & FS_MODE) == 0 || !fs_can(parent->fs).renames)
		return own;
	if (p->copy->mode != COPY_PLAIN)
		return own & ~S_ISVTX;
	return fs_get_xattr(parent, ACL_DEFAULT, NULL, &(size_t){0}) == 0 ? all
									  : all & ~p->copy->umask;
}

static bool
access_equal(const struct stat *a, const struct stat *b, int unknown)
{
	return ((unknown & FS_MODE) != 0 || S_ISLNK(a->st_mode) || a->st_mode == b->st_mode) &&
	       ((unknown & FS_OWNER) != 0 || (a->st_uid == b->st_uid && a->st_gid == b->st_gid));
}

bool
attrs_match(const struct attr_pair *p, const struct stat *now)
{
	const struct stat wanted = attrs_wanted(p);

	return access_equal(&wanted, now, p->unknown) || access_equal(p->st, now, p->unknown);
}

/* --- extended attributes --- */

/* Is this extended attribute copied? The others describe the file's place in its own file system,
 * such as its stripes or its SELinux label. */
static bool
xattr_travels(const char *name)
{
	static const char *const local[] = {"security.selinux", "trusted.lov",  "trusted.lma",
					    "trusted.lmv",      "trusted.link", "trusted.som"};

	for (size_t i = 0; i < countof(local); i++)
		if (strcmp(name, local[i]) == 0)
			return false;
	return starts_with(name, "user.") || starts_with(name, "trusted.") ||
	       starts_with(name, "security.") || starts_with(name, "system.posix_acl_") ||
	       strchr(name, '.') == NULL;
}

/* Make an ACL agree with the mode that the copy gets. Setting an ACL also sets the mode, so the ACL
 * must not grant more. */
static void
acl_fit(uint8_t *acl, size_t size, mode_t mode)
{
	struct posix_acl_xattr_entry *v = (void *)(acl + sizeof(struct posix_acl_xattr_header));
	const size_t nr =
	    size < sizeof(*v) ? 0 : (size - sizeof(struct posix_acl_xattr_header)) / sizeof(*v);

	if (nr < 3) /* the last but one is the mask, or else the group */
		return;
	v[0].e_perm = htole16(mode >> 6 & 7);
	v[nr - 2].e_perm = htole16(mode >> 3 & 7);
	v[nr - 1].e_perm = htole16(mode & 7);
}

/* Append to `to` those extended attributes of a node that a copy with this mode gets. Returns
 * ENOTSUP if the node cannot list them. A link to a container that would hide files is left out,
 * except by a restore in place, which gives back both the link and the files beneath it. */
static int
xattrs_read(const struct attr_pair *p, const struct fs_node *node, mode_t mode, struct codec_wr *to)
{
	CLEANUP(freep)
	char *value = NULL;
	size_t len = 0;
	char *names;
	int rc = node->fs != NULL ? fs_list_xattr(node, NULL, &len) : 0;

	if (rc != 0 || len == 0)
		return rc == EBADF ? ENOTSUP : rc; /* an unreadable directory, already reported */
	value = malloc(XATTR_SIZE_MAX + len);
	if (value == NULL)
		return ENOMEM;
	names = value + XATTR_SIZE_MAX;
	rc = fs_list_xattr(node, names, &len);
	for (char *name = names; rc == 0 && name < names + len; name += strlen(name) + 1) {
		size_t size = XATTR_SIZE_MAX;

		if ((!copy_moves(p->copy) && !xattr_travels(name)) ||
		    (node != p->dst && !copy_is_in_place(p->copy) && link_would_hide(node, name)))
			continue;
		rc = fs_get_xattr(node, name, value, &size);
		if (rc == 0 && strcmp(name, ACL_ACCESS) == 0)
			acl_fit((uint8_t *)value, size, mode);
		if (rc == 0) {
			codec_wr_str(to, name);
			codec_wr_blob(to, value, size);
		}
		rc = rc == ENODATA ? 0 : rc;
	}
	return rc == 0 && codec_wr_err(to) != 0 ? E2BIG : rc;
}

static struct codec_rd
xattrs_of(const struct codec_wr *list)
{
	return list->len > 0 ? (struct codec_rd){list->base, list->base + list->len}
			     : (struct codec_rd){0};
}

/* Has the list this name, and with_value also this value? */
static bool
xattrs_have(const struct codec_wr *list, const struct xattr *wanted, bool with_value)
{
	struct xattr x;

	for (struct codec_rd rd = xattrs_of(list); xattr_next(&rd, &x) == 0;)
		if (strcmp(x.name, wanted->name) == 0)
			return !with_value ||
			       (x.size == wanted->size &&
				(x.size == 0 || memcmp(x.value, wanted->value, x.size) == 0));
	return false;
}

static bool
xattr_is_withheld(const struct attr_pair *p, const struct xattr *x)
{
	return strcmp(x->name, CAPABILITY_XATTR) == 0 && privileges_are_withheld(p);
}

/* Must this attribute of the copy be removed, because the source lacks it? A plain copy removes no
 * link to a container. */
static bool
xattr_is_extra(const struct attr_pair *p, const struct xattr *x, const struct codec_wr *wanted)
{
	return !xattrs_have(wanted, x, false) &&
	       (p->copy->mode != COPY_PLAIN || strcmp(x->name, DUNS_XATTR_NAME) != 0);
}

int
xattrs_compare(const struct attr_pair *p, mode_t mode, const char *prefix)
{
	CLEANUP(codec_wr_fini)
	struct codec_wr ours, theirs;
	bool prunes = (p->unknown & FS_XATTRS) == 0;
	struct xattr x;
	int rc;

	codec_wr_init(&ours, XATTRS_BYTES_MAX);
	codec_wr_init(&theirs, XATTRS_BYTES_MAX);
	rc = xattrs_read(p, p->src, mode, &ours);
	prunes &= rc != ENOTSUP;
	if (rc == 0 || rc == ENOTSUP)
		rc = xattrs_read(p, p->dst, mode, &theirs);
	if (rc != 0 && rc != ENOTSUP)
		return rc;
	for (struct codec_rd rd = xattrs_of(&ours); xattr_next(&rd, &x) == 0;)
		if (starts_with(x.name, prefix) && !xattrs_have(&theirs, &x, true) &&
		    !xattr_is_withheld(p, &x))
			return EBADMSG;
	for (struct codec_rd rd = xattrs_of(&theirs); xattr_next(&rd, &x) == 0;)
		if (prunes && starts_with(x.name, prefix) && xattr_is_extra(p, &x, &ours))
			return EBADMSG;
	return 0;
}

int
attrs_compare(const struct attr_pair *p)
{
	struct stat st;
	int rc = fs_stat(p->dst, NULL, &st);

	if (rc != 0)
		return rc;
	st.st_size = p->st->st_size;
	return looks_copied(p->dst->fs, p->st, &st) && attrs_match(p, &st)
		   ? xattrs_compare(p, st.st_mode, "")
		   : EBADMSG;
}

/* --- setting them --- */

int
attrs_take(const struct attr_pair *p, struct fs_file *f)
{
	const mode_t lost = S_ISREG(p->st->st_mode) ? p->st->st_mode & (S_ISUID | S_ISGID) : 0;
	int rc = 0;

	f->st = attrs_wanted(p);
	f->what = (FS_OWNER | FS_TIMES | FS_XATTRS | FS_MODE) & ~p->unknown;
	if (lost != 0 && privileges_are_withheld(p))
		copy_notice(p->copy, p->dir, p->name, "the copy gets no set-id bits" SET_ID_ADVICE);
	codec_wr_init(&f->xattrs, XATTRS_BYTES_MAX);
	/* The owner must be able to write until the last attribute is set. */
	const mode_t mode = f->st.st_mode | (fs_can(p->copy->dst_fs).renames ? S_IWUSR : 0);

	if (p->replaced != NULL) /* the later of two values counts */
		rc = xattrs_read(p, p->replaced, mode, &f->xattrs);
	if (rc == 0 || rc == ENOTSUP)
		rc = xattrs_read(p, p->src, mode, &f->xattrs);
	if (rc == ENOTSUP)
		f->what &= ~FS_XATTRS;
	return rc == ENOTSUP ? 0 : rc;
}

/* Does the error mean that the file system or the user's rights rule the step out, rather than that
 * something has failed? */
static bool
is_refusal(int err)
{
	return err == ENOTSUP || err == EPERM || err == ENOSYS || err == EINVAL || err == E2BIG ||
	       err == ERANGE;
}

/* Reduce *mode so that, without the ACL, it gives nobody more than the ACL did. */
static void
acl_fold(const struct xattr *acl, mode_t *mode)
{
	struct posix_acl_xattr_entry e;

	for (size_t at = sizeof(struct posix_acl_xattr_header); at + sizeof(e) <= acl->size;
	     at += sizeof(e)) {
		memcpy(&e, (const uint8_t *)acl->value + at, sizeof(e));
		if ((le16toh(e.e_tag) & (ACL_USER | ACL_GROUP_OBJ | ACL_GROUP)) != 0)
			*mode &= ~((~le16toh(e.e_perm) & 7U) *
				   (le16toh(e.e_tag) == ACL_GROUP_OBJ ? 010 : 011));
	}
}

static int
xattr_set(const struct attr_pair *p, const struct xattr *x, mode_t *mode)
{
	int rc = 0;

	if (xattr_is_withheld(p, x))
		copy_notice(p->copy, p->dir, p->name,
			    "the copy gets no capabilities" SET_ID_ADVICE);
	else if (link_would_hide(p->dst, x->name) && !link_would_hide(p->src, x->name))
		copy_notice(p->copy, p->dir, p->name,
			    "the link is not copied, because it would hide the files that the "
			    "destination has there");
	else
		rc = fs_set_xattr(p->dst, x->name, x->value ?: "", x->size);
	if (is_refusal(rc) && strcmp(x->name, ACL_ACCESS) == 0)
		acl_fold(x, mode);
	/* Without its ETag, the next copy compares the data. */
	if (is_refusal(rc) && strcmp(x->name, ETAG_XATTR) != 0)
		copy_unsupported(p->copy, p->dir, p->name,
				 starts_with(x->name, "system.") ? "keep its ACL"
								 : "keep an extended attribute",
				 rc);
	return is_refusal(rc) ? 0 : rc;
}

/* Remove the extended attributes that only the copy has. A security label that the destination does
 * not let us remove stays. */
static int
xattrs_prune(const struct attr_pair *p, const struct fs_file *f)
{
	CLEANUP(codec_wr_fini)
	struct codec_wr had;
	struct xattr x;
	int rc;

	codec_wr_init(&had, XATTRS_BYTES_MAX);
	rc = xattrs_read(p, p->dst, f->st.st_mode, &had);
	for (struct codec_rd rd = xattrs_of(&had); xattr_next(&rd, &x) == 0;)
		if (rc == 0 && xattr_is_extra(p, &x, &f->xattrs) &&
		    is_refusal(rc = fs_set_xattr(p->dst, x.name, NULL, 0)) &&
		    starts_with(x.name, "security."))
			rc = 0;
	return rc == ENOTSUP ? 0 : rc;
}

static int
attrs_set(const struct attr_pair *p, struct stat *st, int what)
{
	const struct fs_node *node = p->special != NULL ? &p->dir->dst : p->dst;
	int rc = what != 0 ? fs_set_attr(node, p->special, st, what) : 0;

	if (!is_refusal(rc))
		return rc;
	copy_unsupported(p->copy, p->dir, p->name, "keep its owner, mode and times", rc);
	st->st_mode &= ~(S_ISUID | S_ISGID);
	if (what & FS_OWNER) /* the rest may be possible */
		fs_set_attr(node, p->special, st, what & ~FS_OWNER);
	return 0;
}

int
attrs_copy(const struct attr_pair *p)
{
	struct fs_file f = {0};
	struct xattr x;
	int rc, what;

	if (p->special == NULL && fs_is_protected(p->dst, NULL) && attrs_compare(p) == 0)
		return 0;
	rc = attrs_take(p, &f);
	what = f.what & (FS_OWNER | FS_TIMES | (S_ISLNK(f.st.st_mode) ? 0 : FS_MODE));
	if (rc == 0 && !fs_can(p->copy->dst_fs).renames) { /* a directory */
		rc = p->dst->fs->ops->store(p->dst, &f);
		codec_wr_fini(&f.xattrs);
		return rc;
	}
	if (rc == 0 && (f.what & FS_XATTRS) != 0)
		rc = xattrs_prune(p, &f);
	/* A change of owner drops capabilities, and the mode may forbid setting attributes. */
	if (rc == 0 && f.xattrs.len > 0) {
		rc = attrs_set(p, &f.st, what & FS_OWNER);
		what &= ~FS_OWNER;
	}
	for (struct codec_rd rd = xattrs_of(&f.xattrs); xattr_next(&rd, &x) == 0;)
		rc = rc ?: xattr_set(p, &x, &f.st.st_mode);
	codec_wr_fini(&f.xattrs);
	return rc ?: attrs_set(p, &f.st, what);
}
