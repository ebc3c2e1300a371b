/* The size and the other attributes, and dfuse's notifications. */
#include <string.h>
#include <sys/param.h>

#include "inode.h"

/* --- attributes --- */

/* fuse_write_update_attr() */
void
size_extend(uint64_t size)
{
	inode.version = ++inode.last_version;
	inode.size = MAX(inode.size, size);
	inode.valid_ns = 0;
}

/* fuse_change_attributes_common() */
void
attrs_store(const struct fuse_attr *attr, uint64_t valid_s, uint32_t valid_ns)
{
	inode.version = ++inode.last_version;
	inode.valid_ns = dfuse_now_ns() + valid_s * SECOND_NS + valid_ns;
	inode.mtime_ns = attr->mtime * SECOND_NS + attr->mtimensec;
	inode.size = attr->size;
	inode.lacks_capabilities = false;
}

/* fuse_change_attributes(). version is that of the connection before the request. */
void
attrs_change(const struct fuse_attr *attr, uint64_t valid_s, uint32_t valid_ns, uint64_t version)
{
	const uint64_t old_size = inode.size, old_mtime_ns = inode.mtime_ns;

	if (inode.version > version || inode.is_size_unstable)
		return;
	attrs_store(attr, valid_s, valid_ns);
	if (old_size == inode.size && old_mtime_ns == inode.mtime_ns)
		return;
	preempt(AT_NEW_SIZE);
	if (old_size != attr->size)
		pages_truncate(attr->size);
	pages_invalidate_range(0, FILE_PAGE_NR);
}

int
inode_lookup(const char *name)
{
	const uint64_t version = inode.last_version;
	struct fuse_entry_out out;
	const ssize_t rc = request_call(FUSE_LOOKUP, FUSE_ROOT_ID, name, strlen(name) + 1, NULL, 0,
					&out, sizeof(out));

	if (rc < 0)
		return (int)rc;
	kernel.node_id = out.nodeid;
	kernel.ino = out.attr.ino;
	attrs_change(&out.attr, out.attr_valid, out.attr_valid_nsec, version);
	return 0;
}

/* fuse_do_getattr() */
int
inode_getattr(const struct file *f, uint64_t *ret_size)
{
	const struct fuse_getattr_in in = {.getattr_flags = f != NULL ? FUSE_GETATTR_FH : 0,
					   .fh = f != NULL ? f->fh : 0};
	const uint64_t version = inode.last_version;
	struct fuse_attr_out out;
	const ssize_t rc =
	    request_call(FUSE_GETATTR, kernel.node_id, &in, sizeof(in), NULL, 0, &out, sizeof(out));

	if (rc < 0)
		return (int)rc;
	attrs_change(&out.attr, out.attr_valid, out.attr_valid_nsec, version);
	*ret_size = out.attr.size;
	return 0;
}

/* fuse_update_get_attr() */
int
attrs_update(const struct file *f, uint64_t *ret_size)
{
	*ret_size = inode.size;
	return dfuse_now_ns() < inode.valid_ns ? 0 : inode_getattr(f, ret_size);
}

/* file_remove_privs() */
void
capabilities_ask(void)
{
	static const char name[] = "security.capability";

	if (!inode.lacks_capabilities)
		request_call(FUSE_GETXATTR, kernel.node_id, &(struct fuse_getxattr_in){},
			     sizeof(struct fuse_getxattr_in), name, sizeof(name), NULL, 0);
}

/* --- notifications --- */

/* fuse_reverse_inval_inode() */
void
inode_invalidate(int64_t off, int64_t len)
{
	size_extend(0);
	if (off >= 0)
		pages_invalidate_range(MIN(off / PAGE_BYTES, FILE_PAGE_NR),
				       len > 0 ? pages_of((uint64_t)off + len) : FILE_PAGE_NR);
}

/* fuse_notify_store() */
void
inode_store_nothing(uint64_t off)
{
	if (off + 1 > inode.size)
		size_extend(off + 1);
	if (off / PAGE_BYTES < FILE_PAGE_NR)
		bit_unlock(&page_lock(off / PAGE_BYTES, true)->is_locked);
}
