/*
 * chattr +i and +a, and lsattr. The kernel passes the flags on but does not enforce them on FUSE,
 * so libdfs does, and dfuse for what only it knows of: opens, and writes that do not append.
 */
#include "posix/fuse/ops/protection.h"

#include <linux/fs.h>
#include <string.h>

#include "posix/fuse/callers/idmap.h"
#include "posix/fuse/delay.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/serve/serve.h"

/* How one pair of ioctls passes the flags, which are the first word of its argument. */
struct form {
	uint32_t immutable, append;
	size_t bytes;
};

static void
flags_get(fuse_req_t req, struct node *n, struct form f)
{
	struct fsxattr x = {0};
	const int rc = dfs_obj_check(n->obj);

	x.fsx_xflags = (obj_has_flag(n->obj, E_IMMUTABLE) ? f.immutable : 0) |
		       (obj_has_flag(n->obj, E_APPEND) ? f.append : 0);
	if (rc != 0 && rc != ENOENT)
		reply_rc(req, rc);
	else
		fuse_reply_ioctl(req, 0, &x, f.bytes);
}

/* Before Linux 5.13 the kernel does not check the caller. */
static int
flags_set(fuse_req_t req, struct node *n, struct form f, const struct fsxattr *x)
{
	const uint32_t flags = ((x->fsx_xflags & f.immutable) != 0 ? E_IMMUTABLE : 0) |
			       ((x->fsx_xflags & f.append) != 0 ? E_APPEND : 0);
	struct dfs_known known;
	int rc;

	if ((x->fsx_xflags & ~(f.immutable | f.append)) != 0 ||
	    (f.bytes == sizeof(*x) && (x->fsx_extsize | x->fsx_projid | x->fsx_cowextsize) != 0))
		return EOPNOTSUPP;
	if (n->vol->dfs->amode == O_RDONLY)
		return EROFS;
	rc = dfs_obj_check(n->obj);
	dfs_obj_known(n->obj, &known);
	if (rc != 0 || (known.e.flags & E_PROTECTED) == flags)
		return rc;
	if (caller_of(req).uid != 0 || caller_is_stranger(req))
		return EPERM;
	rc = delay_end(n) ?: dfs_protect(n->obj, flags);
	node_changed(n);
	node_attrs_drop(n);
	return rc;
}

void
any_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned int cmd, void *arg, struct fuse_file_info *fi,
	  unsigned flags, const void *in_buf, size_t in_bytes, size_t out_bytes)
{
	const struct form f =
	    _IOC_TYPE(cmd) == 'f'
		? (struct form){FS_IMMUTABLE_FL, FS_APPEND_FL, sizeof(uint32_t)}
		: (struct form){FS_XFLAG_IMMUTABLE, FS_XFLAG_APPEND, sizeof(struct fsxattr)};
	struct node *n = request_node();
	const bool stored = n != NULL && n->obj != NULL;
	struct fsxattr x = {0};
	int rc;

	if (stored && (cmd == FS_IOC_GETFLAGS || cmd == FS_IOC_FSGETXATTR) &&
	    out_bytes >= f.bytes) {
		flags_get(req, n, f);
	} else if (stored && (cmd == FS_IOC_SETFLAGS || cmd == FS_IOC_FSSETXATTR) &&
		   in_bytes >= f.bytes) {
		rc = flags_set(req, n, f, memcpy(&x, in_buf, f.bytes));
		if (rc != 0)
			reply_rc(req, rc);
		else
			fuse_reply_ioctl(req, 0, NULL, 0);
	} else {
		op_ioctl(req, ino, cmd, arg, fi, flags, in_buf, in_bytes, out_bytes);
	}
}
