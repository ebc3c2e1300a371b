/* Extended attributes, and the ACLs among them. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "posix/fuse/delay.h"
#include "posix/fuse/names/gone.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pages/split_call.h"
#include "posix/fuse/rights.h"
#include "posix/fuse/serve/serve.h"

static bool
is_acl(const char *name)
{
	return strcmp(name, ACL_ACCESS) == 0 || strcmp(name, ACL_DEFAULT) == 0;
}

/* The kernel would ask for a file's capabilities at each write. */
static bool
is_label(const char *name)
{
	return strncmp(name, "security.", 9) == 0 && strcmp(name, "security.capability") != 0;
}

/* Other namespaces belong to the kernel or to other file systems. As in DAOS, a name needs none. */
static bool
is_storable(const char *name)
{
	return strncmp(name, "user.", 5) == 0 || strncmp(name, "trusted.", 8) == 0 ||
	       is_acl(name) || is_label(name) || strchr(name, '.') == NULL;
}

static bool
is_own_uns(const struct node *n, const char *name)
{
	return same_oid(n->obj->oid, n->vol->dfs->root_oid) && strcmp(name, DUNS_XATTR_NAME) == 0;
}

/* ACLs and labels are cached like the mode. Most files have none, and that is in their inode. */
static bool
surely_lacks(struct node *n, const char *name)
{
	struct dfs_known known;
	bool trusted;

	if (!is_acl(name) && !is_label(name))
		return !is_storable(name);
	trusted = others_may_write(n->vol) && (right_get(n, CACHED_INODE, RIGHT_IF_HELD).is_held ||
					       dfs_delay_stat(n->obj, &(struct stat){0}));
	dfs_obj_known(n->obj, &known);
	if (!others_may_write(n->vol))
		trusted = (double)(dfuse_now_ns() - known.sure_ns) / SECOND_NS < n->vol->cache.attr;
	return trusted &&
	       (known.e.flags & (strcmp(name, ACL_DEFAULT) == 0 ? E_DEFAULT_ACL : E_XATTRS)) == 0;
}

static void
reply_changed(fuse_req_t req, struct node *n, const char *name, int rc)
{
	node_changed(n);
	/* The directory leads to another container now, or no longer does. */
	if (rc == 0 && S_ISDIR(n->obj->mode) && strcmp(name, DUNS_XATTR_NAME) == 0)
		notify_name(n);
	reply_rc(req, change_result(n, rc));
}

/* cp -p sets the mode by an ACL that says no more. */
static bool
delay_acl(struct node *n, const char *name, const void *value, size_t size)
{
	struct stat st = {0};
	mode_t mode;

	if (strcmp(name, ACL_ACCESS) != 0 || !dfs_acl_is_mode(value, size, &mode) ||
	    !surely_lacks(n, name))
		return false;
	dfs_stat_known(n->obj, &st);
	dfs_delay_stat(n->obj, &st);
	st.st_mode = (st.st_mode & ~(mode_t)0777) | mode;
	return dfs_delay_setattr(n->obj, &st, DFS_SET_ATTR_MODE);
}

void
op_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value, size_t size,
	    int flags)
{
	struct node *n = request_node();
	int rc = 0;

	if (!is_storable(name) || is_own_uns(n, name)) {
		fuse_reply_err(req, is_storable(name) ? EPERM : ENOTSUP);
		return;
	}
	if (strcmp(name, ACL_ACCESS) == 0)
		rc = setgid_clear(req, n, true);
	if (rc == 0 && !delay_acl(n, name, value, size)) {
		rc = is_acl(name) ? delay_end(n) : 0;
		if (rc == 0)
			rc = dfs_setxattr(n->vol->dfs, n->obj, name, value, size, flags);
	}
	reply_changed(req, n, name, rc);
}

static void
reply_value(fuse_req_t req, int rc, const char *value, size_t len, size_t size)
{
	if (rc == 0 && size != 0 && len > size)
		rc = ERANGE;
	if (rc != 0)
		reply_rc(req, rc);
	else if (size == 0)
		fuse_reply_xattr(req, len);
	else
		fuse_reply_buf(req, value, len);
}

void
op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
	struct node *n = request_node();
	daos_size_t len = size;
	char *buf;
	int rc;

	if (strcmp(name, "security.capability") == 0) {
		zeroing_note_writer(n);
		reloads_note_writer(n);
		write_event_note(n, CAPABILITIES_ASKED);
	}
	if (strncmp(name, IL_XATTR, strlen(IL_XATTR)) == 0) {
		bypass_getxattr(req, n, name, size);
	} else if (surely_lacks(n, name)) {
		fuse_reply_err(req, ENODATA);
	} else if (is_own_uns(n, name)) {
		reply_value(req, 0, n->vol->uns_attr, strlen(n->vol->uns_attr), size);
	} else {
		buf = malloc(size + 1);
		rc = buf == NULL ? ENOMEM : dfs_getxattr(n->vol->dfs, n->obj, name, buf, &len);
		/* The kernel asks for the ACL of a file that it is about to find stale. */
		if (rc == ENOENT)
			rc = is_acl(name) ? ENODATA : gone_error(n, ENODATA);
		reply_value(req, rc, buf, len, size);
		free(buf);
	}
}

void
op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size)
{
	struct node *n = request_node();
	daos_size_t len = size;
	char *buf = malloc(size + 1);
	int rc = buf == NULL ? ENOMEM : dfs_listxattr(n->vol->dfs, n->obj, buf, &len);

	if (rc == ENOENT) {
		rc = gone_error(n, obj_has_flag(n->obj, E_XATTRS) ? ESTALE : 0);
		len = 0;
	}
	reply_value(req, rc, buf, len, size);
	free(buf);
}

void
op_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name)
{
	struct node *n = request_node();
	int rc;

	split_call_end(n, false);
	if (bypass_append_turn(req, n, name))
		return;
	if (request_is_own()) /* see inode_lock_pass() */
		rc = ENODATA;
	else if (n->vol->dfs->amode == O_RDONLY)
		rc = EROFS;
	else if (surely_lacks(n, name) && !obj_has_flag(n->obj, E_PROTECTED))
		rc = ENODATA;
	else
		rc = is_own_uns(n, name) ? EPERM : dfs_removexattr(n->vol->dfs, n->obj, name);
	/* On local file systems it is no error to remove an ACL that is not there. */
	if (rc == ENODATA)
		fuse_reply_err(req, is_acl(name) ? 0 : rc);
	else
		reply_changed(req, n, name, rc);
}
